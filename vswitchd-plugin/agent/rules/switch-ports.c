/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/switch-ports.h"

#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "hash.h"
#include "ovsdb-idl.h"
#include "packets.h"
#include "smap.h"
#include "sset.h"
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
        &ovsrec_mirror_col_output_vlan,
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

/* 'line' is "NAME OFPORT/NUMBER: (TYPE: SETTINGS)".  '*port' has its bridge
 * and datapath. */
static void
add_port(struct switch_ports *ports, struct switch_port *port,
         const char *line)
{
    const char *remote = strstr(line, " remote_ip=");
    char number[16], type[32], address[INET6_ADDRSTRLEN];

    if (!ovs_scan(line, "%63s %"SCNu32"/%15[^:]: (%31[^:)]", port->name,
                  &port->ofport, number, type)
        || shash_find(&ports->by_name, port->name)) {
        return;
    }
    port->is_patch = !ovs_scan(number, "%"SCNu32, &port->number);
    port->kind = remote ? SWITCH_PORT_TUNNEL
                 : has_nic_type(type) ? SWITCH_PORT_NIC : SWITCH_PORT_LOCAL;
    port = xmemdup(port, sizeof *port);
    if (remote && ovs_scan(remote, " remote_ip=%45[^,)]", address)) {
        free(value_parse_ip(address, &port->remote));
    }
    shash_add(&ports->by_name, port->name, port);
    if (!port->is_patch) {
        hmap_insert(&ports->by_number, &port->node, hash_int(port->number, 0));
    }
}

/* The lines of datapaths, bridges and ports differ in their indentation. */
void
switch_ports_init(struct switch_ports *ports, const char *dpif_show)
{
    struct switch_port port = { .ofport = 0 };
    char *copy = xstrdup(dpif_show);
    char *save = NULL;

    memset(ports, 0, sizeof *ports);
    shash_init(&ports->by_name);
    hmap_init(&ports->by_number);
    for (char *line = strtok_r(copy, "\n", &save); line;
         line = strtok_r(NULL, "\n", &save)) {
        size_t indent = strspn(line, " ");

        if (!indent) {
            ovs_scan(line, "%31[^@]", port.datapath);
        } else if (indent == 2) {
            line[strlen(line) - 1] = '\0';
            ovs_strlcpy(port.bridge, line + indent, sizeof port.bridge);
        } else {
            add_port(ports, &port, line + indent);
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
    hmap_destroy(&ports->by_number);
    shash_destroy_free_data(&ports->by_name);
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

    port->native_vlan = row->n_tag && !is_trunk ? *row->tag & VLAN_VID_MASK
                                                : 0;
    port->untagged_vlan = strcmp(mode, "native-tagged") ? port->native_vlan
                                                        : 0;
    bitmap_free(port->vlans);
    port->vlans = is_native || is_trunk
                  ? vlan_bitmap_from_array(row->trunks, row->n_trunks)
                  : bitmap_allocate(VLAN_VID_MASK + 1);
    if (port->vlans && !is_trunk) {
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
    port->is_trunk = row->n_trunks && !row->n_tag;
    port->is_bonded = row->n_interfaces > 1;
    port->is_live = nullable_string_is_equal(iface->link_state, "up")
                    && (!iface->n_lacp_current || iface->lacp_current[0]);
    if (!strcmp(driver, "tun") || !strcmp(iface->type, "internal")
        || smap_get(&iface->external_ids, "iface-id")
        || smap_get(&iface->external_ids, "attached-mac")) {
        demote(ports, iface->name, SWITCH_PORT_LOCAL);
    } else if (!strcmp(driver, "veth")) {
        demote(ports, iface->name, SWITCH_PORT_VETH);
    }
}

/* Beside a real NIC, a veth is a container's. */
static void
demote_veths(struct switch_ports *ports, const char *bridge)
{
    struct switch_port *port;
    bool has_nic = false;

    HMAP_FOR_EACH (port, node, &ports->by_number) {
        has_nic = has_nic || (port->kind == SWITCH_PORT_NIC
                              && !strcmp(port->bridge, bridge));
    }
    HMAP_FOR_EACH (port, node, &ports->by_number) {
        if (has_nic && port->kind == SWITCH_PORT_VETH
            && !strcmp(port->bridge, bridge)) {
            port->kind = SWITCH_PORT_LOCAL;
        }
    }
}

/* Adds what the database has about the ports of 'br'. */
void
switch_ports_describe(struct switch_ports *ports,
                      const struct ovsrec_bridge *br)
{
    const char *started = smap_get(&br->external_ids, "ovn-startup-ts");

    for (size_t i = 0; i < br->n_ports; i++) {
        for (size_t j = 0; j < br->ports[i]->n_interfaces; j++) {
            describe_interface(ports, br->ports[i],
                               br->ports[i]->interfaces[j]);
        }
    }

    /* A mirror gets its copy even of a packet that the flows drop. */
    for (size_t i = 0; i < br->n_mirrors; i++) {
        const struct ovsrec_mirror *mirror = br->mirrors[i];
        const struct ovsrec_port *to = mirror->output_port;

        for (size_t j = 0; to && j < to->n_interfaces; j++) {
            demote(ports, to->interfaces[j]->name, SWITCH_PORT_LOCAL);
        }
        if (mirror->n_output_vlan) {
            uint16_t vlan = mirror->output_vlan[0] & VLAN_VID_MASK;

            ports->mirror_vlans[vlan / 8] |= 1 << vlan % 8;
        }
    }
    demote_veths(ports, br->name);
    ports->controllers += started ? hash_string(started, 0) : 0;
}

/* Returns the port with 'number', or NULL.  Of the tunnels that share it, the
 * one to 'remote' is meant. */
const struct switch_port *
switch_ports_find(const struct switch_ports *ports, const char *datapath,
                  uint32_t number, const struct in6_addr *remote)
{
    const struct switch_port *port, *open = NULL;

    HMAP_FOR_EACH_WITH_HASH (port, node, hash_int(number, 0),
                             &ports->by_number) {
        if (port->number != number || strcmp(port->datapath, datapath) != 0) {
            continue;
        }
        if (ipv6_addr_equals(&port->remote, remote)) {
            return port;
        }
        open = ipv6_addr_is_set(&port->remote) ? open : port;
    }
    return open;
}

/* Returns a member of a bond on one of 'bridges', live if possible, or NULL.
 */
const struct switch_port *
switch_ports_find_bond(const struct switch_ports *ports,
                       const struct sset *bridges)
{
    const struct switch_port *port, *best = NULL;

    HMAP_FOR_EACH (port, node, &ports->by_number) {
        if (port->is_bonded && port->kind != SWITCH_PORT_LOCAL
            && sset_contains(bridges, port->bridge)
            && (!best || port->is_live > best->is_live)) {
            best = port;
        }
    }
    return best;
}

bool
switch_ports_have_tunnel(const struct switch_ports *ports,
                         const struct in6_addr *remote)
{
    const struct switch_port *port;

    HMAP_FOR_EACH (port, node, &ports->by_number) {
        if (port->kind == SWITCH_PORT_TUNNEL
            && (!ipv6_addr_is_set(&port->remote)
                || ipv6_addr_equals(&port->remote, remote))) {
            return true;
        }
    }
    return false;
}

/* Is 'vlan' the output_vlan of a mirror? */
bool
switch_ports_mirror_to(const struct switch_ports *ports, uint16_t vlan)
{
    return ports->mirror_vlans[vlan / 8] & 1 << vlan % 8;
}
