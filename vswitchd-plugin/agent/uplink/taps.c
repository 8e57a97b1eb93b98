/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/taps.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/config/ovs-names.h"
#include "base/text.h"
#include "common/roce-options.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"
#include "vswitch-idl.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_taps);

/* Before a failed step is repeated.  It is also the time that the switch gets
 * to let go of a tap, since it warns of a device that vanishes. */
#define RETRY_MS 1000

/* How long the rows of an earlier agent's taps wait for their VMs. */
#define CLAIM_MS 30000

static struct shash taps = SHASH_INITIALIZER(&taps);
static struct ovsdb_idl *idl;
static struct ovsdb_idl_txn *txn;       /* Under way, or NULL. */
static bool stale;              /* Is a comparison due? */
static bool has_rows;           /* Did the last one find rows of taps? */
static bool changed;            /* For taps_run() to return. */
static long long int retry_at = LLONG_MAX;
static long long int claims_end;        /* 0: no comparison yet. */

void
taps_init(struct ovsdb_idl *ovs_idl)
{
    idl = ovs_idl;
    ovsdb_idl_track_add_column(idl, &ovsrec_interface_col_ofport);
    ovsdb_idl_track_add_column(idl, &ovsrec_interface_col_mtu);
    ovsdb_idl_track_add_column(idl, &ovsrec_bridge_col_datapath_type);
}

static void
retry_later(void)
{
    retry_at = MIN(retry_at, time_msec() + RETRY_MS);
}

/* Takes 'problem' over, which may be NULL. */
static void
set_state(struct tap *tap, bool attached, char *problem)
{
    bool is_news = !nullable_string_is_equal(problem, tap->problem);

    if (problem && is_news) {
        VLOG_WARN("%s: %s", tap->config.port, problem);
    }
    changed = changed || is_news || attached != tap->attached;
    tap->attached = attached;
    free(tap->problem);
    tap->problem = problem;
}

/* Returns the tap with 'id', or NULL.  It is valid until taps_run(). */
const struct tap *
taps_lookup(const uint8_t id[TAP_ID_SIZE])
{
    char name[IFNAMSIZ];

    tap_device_format_name(id, name);
    return shash_find_data(&taps, name);
}

static struct tap *
find_or_add(const uint8_t id[TAP_ID_SIZE])
{
    struct tap *tap = CONST_CAST(struct tap *, taps_lookup(id));

    if (!tap) {
        tap = xzalloc(sizeof *tap);
        tap->fd = -1;
        tap_device_format_name(id, tap->name);
        shash_add(&taps, tap->name, tap);
    }
    stale = true;
    return tap;
}

static void
free_config(struct tap *tap)
{
    free(CONST_CAST(char *, tap->config.port));
    free(CONST_CAST(char *, tap->config.bridge));
}

void
taps_begin(void)
{
    struct shash_node *node;

    SHASH_FOR_EACH (node, &taps) {
        ((struct tap *) node->data)->wanted = false;
        stale = true;
    }
}

static void
create_device(struct tap *tap)
{
    const struct tap_request *request = &tap->config.device;

    set_state(tap, false, tap_device_create(request, &tap->fd));
    tap->ifindex = if_nametoindex(tap->name);
    tap->queue_length = tap_device_get_queue_length(tap->name);
    tap->has_vnet_hdr = request->vnet_hdr;
    tap->is_cut = tap->fd >= 0 && tap->queue_length < request->queue_length;
    if (tap->is_cut) {
        VLOG_WARN("%s: the kernel refuses a queue of %"PRIu32" frames, so the "
                  "tap has %"PRIu32"; lower the uplink's options:queue-length",
                  tap->config.port, request->queue_length, tap->queue_length);
    }
}

/* Returns the tap of 'config', which it makes if there is none or it was
 * deleted.  It is valid until taps_run(). */
const struct tap *
taps_want(const struct tap_config *config)
{
    struct tap *tap = find_or_add(config->device.id);

    free_config(tap);
    tap->config = *config;
    tap->config.port = xstrdup(config->port);
    tap->config.bridge = xstrdup(config->bridge);
    tap->wanted = true;
    if (tap->fd >= 0 && !tap_device_is_named(tap->fd, tap->name)) {
        close(tap->fd);
        tap->fd = -1;
    }
    if (tap->fd < 0) {
        create_device(tap);
    } else {
        tap->queue_length = tap_device_get_queue_length(tap->name);
    }
    if (tap->fd < 0) {
        retry_later();
    }
    return tap;
}

/* Takes 'fd' over and returns true, if it is the tap with 'id' and an earlier
 * agent has made it. */
bool
taps_adopt(const uint8_t id[TAP_ID_SIZE], int fd)
{
    struct tap *tap = find_or_add(id);

    if (tap->fd >= 0 || !tap_device_is_named(fd, tap->name)) {
        return false;
    }
    tap->fd = fd;
    tap->has_vnet_hdr = tap_device_has_vnet_hdr(fd);
    tap->ifindex = if_nametoindex(tap->name);
    set_state(tap, false, NULL);
    return true;
}

/* Rows. */

/* The MTUs of a bridge's devices other than taps; 0 if it has none. */
struct mtus {
    int64_t least, widest;
};

static const char *
get_mark(const struct ovsrec_port *port)
{
    return port->n_interfaces == 1
           ? smap_get(&port->interfaces[0]->external_ids, ROCE_TAP_MARK)
           : NULL;
}

static char *
format_mark(const struct tap *tap)
{
    return xasprintf("%s/%u", tap->config.port, tap->ifindex);
}

static struct mtus
find_mtus(const struct ovsrec_bridge *br)
{
    struct mtus mtus = { 0, 0 };

    for (size_t i = 0; i < br->n_ports; i++) {
        const struct ovsrec_port *port = br->ports[i];

        for (size_t j = 0; !get_mark(port) && j < port->n_interfaces; j++) {
            const struct ovsrec_interface *iface = port->interfaces[j];
            int64_t mtu = iface->n_mtu ? *iface->mtu : 0;

            if (mtu && strcmp(iface->type, "internal") != 0) {
                mtus.least = mtus.least ? MIN(mtus.least, mtu) : mtu;
                mtus.widest = MAX(mtus.widest, mtu);
            }
        }
    }
    return mtus;
}

static void
put_nics(struct json *object, const struct ovsrec_bridge *br)
{
    for (size_t i = 0; i < br->n_ports; i++) {
        for (size_t j = 0; j < br->ports[i]->n_interfaces; j++) {
            const struct ovsrec_interface *iface = br->ports[i]->interfaces[j];

            if (!iface->type[0] || !strcmp(iface->type, "system")) {
                json_object_put_string(object, iface->name, br->name);
            }
        }
    }
}

/* Returns an object with the bridge of each device of the kernel. */
struct json *
taps_report_nics(void)
{
    struct json *object = json_object_create();
    const struct ovsrec_bridge *br = NULL;

    OVSREC_BRIDGE_FOR_EACH (br, idl) {
        put_nics(object, br);
    }
    return object;
}

/* A bridge's internal ports take its least MTU, which a tap must not lower. */
static void
write_settings(struct tap *tap, const struct ovsrec_port *port,
               struct mtus mtus)
{
    const struct ovsrec_interface *iface = port->interfaces[0];
    int64_t mtu = MAX(tap->config.mtu, mtus.least);
    int64_t vlan = tap->config.vlan;

    tap->widest_mtu = mtus.widest;
    if (!port->n_tag || *port->tag != vlan) {
        ovsrec_port_set_tag(port, &vlan, 1);
    }
    if (port->protected_ != tap->config.is_protected) {
        ovsrec_port_set_protected_(port, tap->config.is_protected);
    }
    if (!iface->n_mtu_request || *iface->mtu_request != mtu) {
        ovsrec_interface_set_mtu_request(iface, &mtu, 1);
    }
}

static const struct ovsrec_port *
insert_rows(const struct tap *tap, const struct ovsrec_bridge *br)
{
    struct ovsrec_interface *iface = ovsrec_interface_insert(txn);
    const struct ovsrec_port *port = ovsrec_port_insert(txn);
    char *mark = format_mark(tap);
    const struct smap ids = SMAP_CONST1(&ids, ROCE_TAP_MARK, mark);

    ovsrec_interface_set_name(iface, tap->name);
    ovsrec_interface_set_external_ids(iface, &ids);
    ovsrec_port_set_name(port, tap->name);
    ovsrec_port_set_interfaces(port, &iface, 1);
    ovsrec_bridge_update_ports_addvalue(br, port);
    free(mark);
    return port;
}

static bool
belongs_on(const struct tap *tap, const struct ovsrec_bridge *br)
{
    return tap && tap->wanted && tap->fd >= 0
           && !strcmp(tap->config.bridge, br->name);
}

/* Updates or removes the marked 'port' of 'br'. */
static void
sync_port(const struct ovsrec_bridge *br, const struct ovsrec_port *port,
          struct mtus mtus)
{
    const struct ovsrec_interface *iface = port->interfaces[0];
    struct tap *tap = shash_find_data(&taps, port->name);
    char *mark = belongs_on(tap, br) ? format_mark(tap) : NULL;
    int64_t ofport = iface->n_ofport ? *iface->ofport : 0;

    if (mark && !strcmp(mark, get_mark(port))) {
        bool in_kernel = !br->datapath_type[0]
                         || !strcmp(br->datapath_type, "system");

        changed = changed || in_kernel != tap->in_kernel;
        tap->in_kernel = in_kernel;
        write_settings(tap, port, mtus);
        set_state(tap, ofport > 0, ofport >= 0 ? NULL : xasprintf(
            "the switch refuses the port's tap; see \"ovs-vsctl get Interface "
            "%s error\"", SHELL_WORD(tap->name)));
    } else if (!tap && time_msec() < claims_end
               && if_nametoindex(port->name)) {
        retry_later();
    } else {
        ovsrec_bridge_update_ports_delvalue(br, port);
    }
    free(mark);
}

static void
sync_bridge(const struct ovsrec_bridge *br)
{
    struct sset present = SSET_INITIALIZER(&present);
    struct mtus mtus = find_mtus(br);
    struct shash_node *node;

    for (size_t i = 0; i < br->n_ports; i++) {
        if (get_mark(br->ports[i])) {
            has_rows = true;
            sset_add(&present, br->ports[i]->name);
            sync_port(br, br->ports[i], mtus);
        }
    }
    SHASH_FOR_EACH (node, &taps) {
        struct tap *tap = node->data;

        if (belongs_on(tap, br) && !sset_contains(&present, tap->name)) {
            set_state(tap, false, NULL);
            write_settings(tap, insert_rows(tap, br), mtus);
        } else if (!tap->wanted) {
            set_state(tap, false, NULL);
        }
    }
    sset_destroy(&present);
}

static void
finish_txn(void)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(1, 1);
    enum ovsdb_idl_txn_status status = ovsdb_idl_txn_commit(txn);

    if (status == TXN_INCOMPLETE) {
        return;
    }
    if (status == TXN_ERROR) {
        VLOG_WARN_RL(&rl, "the Open_vSwitch database refuses the rows of "
                     "taps: %s", ovsdb_idl_txn_get_error(txn));
    }
    if (status != TXN_UNCHANGED) {
        retry_at = time_msec() + RETRY_MS;
    }
    ovsdb_idl_txn_destroy(txn);
    txn = NULL;
}

/* Closes the unwanted taps if that 'is_due', and else sees that it will be. */
static void
close_unwanted(bool is_due)
{
    struct shash_node *node;

    SHASH_FOR_EACH_SAFE (node, &taps) {
        struct tap *tap = node->data;

        if (!tap->wanted && !is_due) {
            retry_later();
        } else if (!tap->wanted) {
            if (tap->fd >= 0) {
                close(tap->fd);
            }
            free_config(tap);
            free(tap->problem);
            free(tap);
            shash_delete(&taps, node);
        }
    }
}

static void
compare(bool is_retry)
{
    const struct ovsrec_bridge *br;

    claims_end = claims_end ? claims_end : time_msec() + CLAIM_MS;
    stale = has_rows = false;
    if (is_retry) {
        retry_at = LLONG_MAX;
        changed = true;
    }
    txn = ovsdb_idl_txn_create(idl);
    ovsdb_idl_txn_add_comment(txn, "ovs-pvrdmad: taps");
    OVSREC_BRIDGE_FOR_EACH (br, idl) {
        sync_bridge(br);
    }
    finish_txn();
    close_unwanted(is_retry && !txn);
}

/* The rows in 'scope' have changed.  Any row can change a tap's MTU. */
void
taps_follow(const struct scope *scope)
{
    const struct ovs_name *n;

    stale |= scope->all || has_rows || !shash_is_empty(&taps);
    SELECTION_FOR_EACH (n, ovs_names_select(scope)) {
        stale |= n->rows.port && get_mark(n->rows.port);
    }
}

/* Makes the rows follow the taps.  Returns true if another round is needed,
 * because the state of a tap has changed or a step is to be repeated. */
bool
taps_run(void)
{
    if (txn) {
        finish_txn();
    }

    bool is_retry = time_msec() >= retry_at;
    if (!txn && ovsdb_idl_has_ever_connected(idl) && (stale || is_retry)) {
        compare(is_retry);
    }

    bool result = changed;
    changed = false;
    return result;
}

void
taps_wait(void)
{
    if (txn) {
        ovsdb_idl_txn_wait(txn);
    } else if (retry_at != LLONG_MAX) {
        poll_timer_wait_until(retry_at);
    }
}
