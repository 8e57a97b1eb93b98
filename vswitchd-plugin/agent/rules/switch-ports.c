/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/switch-ports.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "flow.h"
#include "hash.h"
#include "ovsdb-idl.h"
#include "packets.h"
#include "smap.h"
#include "sset.h"
#include "svec.h"
#include "util.h"
#include "vlan-bitmap.h"
#include "vswitch-idl.h"

/* Monitors the columns that only this module reads.  They are read afresh each
 * time, so their changes need not be noticed. */
void
switch_ports_add_columns(struct ovsdb_idl *idl)
{
    static const struct ovsdb_idl_column *const columns[] = {
        &ovsrec_bridge_col_mirrors,
        &ovsrec_mirror_col_output_port,
        &ovsrec_port_col_cvlans,
        &ovsrec_interface_col_link_state,
        &ovsrec_interface_col_lacp_current,
        &ovsrec_interface_col_status,
    };

    for (size_t i = 0; i < ARRAY_SIZE(columns); i++) {
        ovsdb_idl_add_column(idl, columns[i]);
        ovsdb_idl_omit_alert(idl, columns[i]);
    }
}

static bool
has_nic_type(const char *type)
{
    return !strcmp(type, "system") || !strcmp(type, "dpdk")
           || !strncmp(type, "afxdp", 5) || !strncmp(type, "dummy", 5);
}

static uint32_t
hash_port(const char *bridge, ofp_port_t ofport)
{
    return hash_string(bridge, ofp_to_u16(ofport));
}

/* Copies the value of 'key', which ends in "=", if 'line' has it. */
static bool
scan_setting(const char *line, const char *key, char value[64])
{
    const char *s = strstr(line, key);

    return s && ovs_scan(s + strlen(key), "%63[^,)]", value);
}

/* 'line' is "NAME OFPORT/NUMBER: (TYPE: SETTINGS)". */
static void
add_port(struct switch_ports *ports, struct switch_bridge *bridge,
         const char *line)
{
    struct switch_port *port = xzalloc(sizeof *port);
    char number[16], type[16], value[64];
    uint16_t ofport;

    if (!ovs_scan(line, "%63s %"SCNu16"/%15[^:]: (%15[^:)]", port->name,
                  &ofport, number, type)
        || !shash_add_once(&ports->by_name, port->name, port)) {
        free(port);
        return;
    }
    port->bridge = bridge;
    port->ofport = u16_to_ofp(ofport);
    if (!ovs_scan(number, "%"SCNu32, &port->number)) {
        scan_setting(line, " peer=", port->peer);
    } else if (scan_setting(line, " remote_ip=", value)) {
        bool has_port;

        port->kind = SWITCH_PORT_TUNNEL;
        free(value_parse_ip(value, &port->remote));
        has_port = scan_setting(line, " dst_port=", value);
        snprintf(port->tunnel_kind, sizeof port->tunnel_kind, "%s%s%.5s", type,
                 has_port ? ":" : "", has_port ? value : "");
    } else if (has_nic_type(type)) {
        port->kind = SWITCH_PORT_NIC;
    }
    ovs_list_push_back(&bridge->ports, &port->list_node);
    hmap_insert(&ports->by_ofport, &port->node,
                hash_port(bridge->name, port->ofport));
}

/* The lines of datapaths, bridges and ports differ in their indentation. */
void
switch_ports_init(struct switch_ports *ports, const char *dpif_show)
{
    struct switch_bridge *bridge = NULL;
    char *copy = xstrdup(dpif_show);
    const char *datapath = "";
    char *save = NULL;

    memset(ports, 0, sizeof *ports);
    shash_init(&ports->bridges);
    shash_init(&ports->by_name);
    hmap_init(&ports->by_ofport);
    for (char *line = strtok_r(copy, "\n", &save); line;
         line = strtok_r(NULL, "\n", &save)) {
        size_t indent = strspn(line, " ");

        if (!indent) {
            datapath = strsep(&line, "@");
        } else if (indent == 2) {
            line[strlen(line) - 1] = '\0';
            bridge = xzalloc(sizeof *bridge);
            ovs_strlcpy(bridge->name, line + indent, sizeof bridge->name);
            ovs_strlcpy(bridge->datapath, datapath, sizeof bridge->datapath);
            ovs_list_init(&bridge->ports);
            shash_add(&ports->bridges, bridge->name, bridge);
        } else if (bridge) {
            add_port(ports, bridge, line + indent);
        }
    }
    free(copy);
}

void
switch_ports_uninit(struct switch_ports *ports)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &ports->by_name) {
        bitmap_free(((struct switch_port *) node->data)->vlans);
    }
    hmap_destroy(&ports->by_ofport);
    shash_destroy_free_data(&ports->by_name);
    shash_destroy_free_data(&ports->bridges);
}

static void
demote(struct switch_ports *ports, const char *name,
       enum switch_port_kind kind)
{
    struct switch_port *port = shash_find_data(&ports->by_name, name);

    if (port) {
        port->kind = MIN(port->kind, kind);
    }
}

/* Follows "vlan_mode" of ovs-vswitchd.conf.db(5). */
static void
describe_vlans(struct switch_port *port, const struct ovsrec_port *row)
{
    const char *mode = row->vlan_mode ? row->vlan_mode
                       : row->n_tag ? "access" : "trunk";
    bool is_native = !strncmp(mode, "native", 6);
    bool is_trunk = !strcmp(mode, "trunk");

    port->is_switched = true;
    port->adds_tag = !strcmp(mode, "dot1q-tunnel");
    port->is_trunk = (row->n_trunks && is_trunk)
                     || !strcmp(mode, "native-tagged");
    port->native_vlan = row->n_tag && !is_trunk ? *row->tag & VLAN_VID_MASK
                                                : 0;
    port->untagged_vlan = strcmp(mode, "native-tagged") ? port->native_vlan
                                                        : 0;
    bitmap_free(port->vlans);
    port->vlans = is_native || is_trunk
                  ? vlan_bitmap_from_array(row->trunks, row->n_trunks)
                  : bitmap_allocate(VLAN_VID_MASK + 1);

    /* The customers' VLANs are sorted, and a traced frame has none. */
    if (port->vlans && !is_trunk
        && !(port->adds_tag && row->n_cvlans && row->cvlans[0])) {
        bitmap_set1(port->vlans, port->native_vlan);
    }
}

static void
describe_interface(struct switch_ports *ports, const struct ovsrec_port *row,
                   const struct ovsrec_interface *iface)
{
    struct switch_port *port = shash_find_data(&ports->by_name, iface->name);
    const char *driver = smap_get_def(&iface->status, "driver_name", "");

    if (!strcmp(iface->type, "pvrdma")) {
        char *companion = value_trim(smap_get_def(&iface->options,
                                                  "companion", ""));

        demote(ports, companion, SWITCH_PORT_LOCAL);
        free(companion);
    }
    if (!port) {
        return;
    }
    describe_vlans(port, row);
    port->is_bonded = row->n_interfaces > 1;
    port->is_live = nullable_string_is_equal(iface->link_state, "up")
                    && (!iface->n_lacp_current || iface->lacp_current[0]);
    if (!strcmp(driver, "tun") || !strcmp(driver, "dummy")
        || !strcmp(iface->type, "internal")
        || smap_get(&iface->external_ids, "iface-id")
        || smap_get(&iface->external_ids, "attached-mac")) {
        demote(ports, iface->name, SWITCH_PORT_LOCAL);
    } else if (!strcmp(driver, "veth")) {
        demote(ports, iface->name, SWITCH_PORT_VETH);
    }
}

/* Beside a real NIC, a veth is a container's. */
static void
demote_veths(struct switch_bridge *bridge)
{
    struct switch_port *port;
    bool has_nic = false;

    LIST_FOR_EACH (port, list_node, &bridge->ports) {
        has_nic = has_nic || port->kind == SWITCH_PORT_NIC;
    }
    LIST_FOR_EACH (port, list_node, &bridge->ports) {
        if (has_nic && port->kind == SWITCH_PORT_VETH) {
            port->kind = SWITCH_PORT_LOCAL;
        }
    }
}

/* Adds what the database has about the ports of 'br'. */
void
switch_ports_describe(struct switch_ports *ports,
                      const struct ovsrec_bridge *br)
{
    struct switch_bridge *bridge = shash_find_data(&ports->bridges, br->name);
    const char *started = smap_get(&br->external_ids, "ovn-startup-ts");

    for (size_t i = 0; i < br->n_ports; i++) {
        for (size_t j = 0; j < br->ports[i]->n_interfaces; j++) {
            describe_interface(ports, br->ports[i],
                               br->ports[i]->interfaces[j]);
        }
    }
    for (size_t i = 0; i < br->n_mirrors; i++) {
        const struct ovsrec_port *to = br->mirrors[i]->output_port;

        for (size_t j = 0; to && j < to->n_interfaces; j++) {
            struct switch_port *port = shash_find_data(
                &ports->by_name, to->interfaces[j]->name);

            if (port) {
                port->is_mirrors_nic |= port->kind == SWITCH_PORT_NIC;
                port->kind = SWITCH_PORT_LOCAL;
                port->is_switched = false;
            }
        }
    }
    if (bridge) {
        demote_veths(bridge);
    }
    ports->controllers += started ? hash_string(started, 0) : 0;
}

/* 'name' may be NULL. */
const struct switch_port *
switch_ports_lookup(const struct switch_ports *ports, const char *name)
{
    return name && name[0] ? shash_find_data(&ports->by_name, name) : NULL;
}

const struct switch_port *
switch_ports_find(const struct switch_ports *ports, const char *bridge,
                  ofp_port_t ofport)
{
    const struct switch_port *port;

    HMAP_FOR_EACH_WITH_HASH (port, node, hash_port(bridge, ofport),
                             &ports->by_ofport) {
        if (port->ofport == ofport && !strcmp(port->bridge->name, bridge)) {
            return port;
        }
    }
    return NULL;
}

/* Returns the port by which a packet enters the bridge 'to', if it leaves the
 * bridge 'from' by 'ofport'.  That may be OFPP_ALL.  Returns NULL unless there
 * is exactly one. */
const struct switch_port *
switch_ports_find_entry(const struct switch_ports *ports, const char *from,
                        ofp_port_t ofport, const char *to)
{
    const struct switch_bridge *bridge = shash_find_data(&ports->bridges,
                                                         from);
    const struct switch_port *port, *entry = NULL;
    size_t n = 0;

    if (!bridge) {
        return NULL;
    }
    LIST_FOR_EACH (port, list_node, &bridge->ports) {
        const struct switch_port *peer
            = ofport == OFPP_ALL || ofport == port->ofport
              ? switch_ports_lookup(ports, port->peer) : NULL;

        if (peer && !strcmp(peer->bridge->name, to)) {
            entry = peer;
            n++;
        }
    }
    return n == 1 ? entry : NULL;
}

bool
switch_ports_have_tunnel(const struct switch_ports *ports,
                         const struct in6_addr *remote)
{
    const struct switch_port *port;

    HMAP_FOR_EACH (port, node, &ports->by_ofport) {
        if (port->kind == SWITCH_PORT_TUNNEL
            && (!ipv6_addr_is_set(&port->remote)
                || ipv6_addr_equals(&port->remote, remote))) {
            return true;
        }
    }
    return false;
}

/* Is a port that passes 'test' on 'bridge', or behind its patch ports?  The
 * way does not lead back through 'entry', which may be OFPP_NONE. */
bool
switch_ports_lead_to(const struct switch_ports *ports, const char *bridge,
                     ofp_port_t entry, switch_port_test *test, const void *aux)
{
    const struct switch_port *barred = switch_ports_find(ports, bridge, entry);
    struct svec queue = SVEC_EMPTY_INITIALIZER;
    struct sset known = SSET_INITIALIZER(&known);
    bool found = false;

    svec_add(&queue, bridge);
    sset_add(&known, bridge);
    for (size_t i = 0; i < queue.n && !found; i++) {
        const struct switch_bridge *br = shash_find_data(&ports->bridges,
                                                         queue.names[i]);
        const struct switch_port *port;

        if (!br) {
            continue;
        }
        LIST_FOR_EACH (port, list_node, &br->ports) {
            const struct switch_port *peer = switch_ports_lookup(ports,
                                                                 port->peer);

            found = found || test(port, aux);
            if (peer && port != barred
                && sset_add(&known, peer->bridge->name)) {
                svec_add(&queue, peer->bridge->name);
            }
        }
    }
    svec_destroy(&queue);
    sset_destroy(&known);
    return found;
}
