/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/port.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "agent/cluster/last-policy.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/undone.h"
#include "agent/config/complaints.h"
#include "agent/config/ovs-view.h"
#include "agent/config/vm-user.h"
#include "agent/port/active-ports.h"
#include "agent/port/port-memory.h"
#include "agent/port/port-socket.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/uplink/uplinks.h"
#include "base/fnv.h"
#include "base/text.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "simap.h"
#include "timeval.h"
#include "util.h"
#include "wire/port-msg-vm.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_port);

#define CALL_TOKENS 1000        /* Of the bucket, for one message. */
#define MEND_MS 1000            /* Between two attempts at a socket. */

static void port_ready(struct event_source *, uint32_t events);

/* The number of ports on each switch that has any. */
static struct simap switches = SIMAP_INITIALIZER(&switches);

/* Adds the names of the switches that have ports here to 'names'. */
void
port_add_switches(struct sset *names)
{
    const struct simap_node *node;

    SIMAP_FOR_EACH (node, &switches) {
        sset_add(names, node->name);
    }
}

/* Takes 'port' off its switch, if it has one. */
static void
leave_switch(struct port *port)
{
    struct simap_node *node = simap_find(&switches, port->bridge);

    if (node && !--node->data) {
        simap_delete(&switches, node);
    }
    free(port->bridge);
}

/* Creates an unconfigured port; its QP numbers begin at 'first_qpn'. */
struct port *
port_create(const char *name, uint32_t first_qpn)
{
    struct port *port = xzalloc(sizeof *port);

    port->name = xstrdup(name);
    port->bridge = xstrdup("");

    struct port_memory memory = { 0 };
    char *bad_name = port_name_check(name);     /* It is to be a file's. */
    if (!bad_name) {
        port_memory_load(name, &memory);
    }
    free(bad_name);
    port->refused = memory.refused;
    port->for_vm = memory.for_vm;
    port->stuck.qemu = memory.qemu;
    port->told_id = memory.id;
    port->former_id = memory.former_id;
    port->host_nqns = memory.host_nqns;
    port->mobility.turn.number = memory.turn;
    port->mobility.turn.image = memory.image;
    if (memory.image) {
        port->vm_due = time_msec() + MOBILITY_ARRIVAL_MS;
    }
    staleness_init(port);
    separation_init(&port->separation);
    port->separation.reprieve.is_surveying = memory.is_surveying;
    if (memory.kept_peers) {
        sset_from_delimited_string(&port->separation.reprieve.peers,
                                   memory.kept_peers, ",");
        free(memory.kept_peers);
    }
    port->companion = memory.companion;
    port->has_companion_mac = memory.companion;
    port->companion_mac = memory.companion_mac;
    port->listen_fd = -1;
    port->listen_source.fd = -1;
    port->calls_group.source.fd = -1;
    ovs_list_init(&port->sessions);
    sset_init(&port->policy.allowed_peers);
    lease_space_init(&port->qps, first_qpn);
    backlog_init(&port->backlog);
    smap_init(&port->gateway_keys);
    shash_init(&port->arrays.watches);
    smap_init(&port->arrays.lost);
    sset_init(&port->health.live_arrays);
    sset_init(&port->health.slow_arrays);
    return port;
}

/* Tells the next agent what this one knows. */
void
port_remember(struct port *port)
{
    const struct reprieve *reprieve = &port->separation.reprieve;
    char *kept = sset_join(&reprieve->peers, ",", "");

    port->forgetful = port_memory_save(port->name, &(struct port_memory) {
        .refused = port->refused,
        .for_vm = port->for_vm,
        .qemu = port->stuck.qemu,
        .turn = port->mobility.turn.number,
        .image = port->mobility.turn.image,
        .id = port->told_id,
        .former_id = port->former_id,
        .host_nqns = port->host_nqns,
        .is_surveying = reprieve->is_surveying,
        .kept_peers = kept[0] ? kept : NULL,
        .companion = port->has_companion_mac ? port->companion : NULL,
        .companion_mac = port->companion_mac });
    free(kept);
}

static void
close_socket(struct port *port)
{
    if (port->listen_fd >= 0) {
        events_remove(&port->listen_source);
        close(port->listen_fd);
        port->listen_fd = -1;
    }
}

/* Destroys 'port', which has no session any more.  'remove_socket': also
 * takes its directory away. */
void
port_destroy(struct port *port, bool remove_socket)
{
    if (!port) {
        return;
    }
    ovs_assert(!port->n_sessions);
    active_ports_remove(port);
    close_socket(port);
    events_group_uninit(&port->calls_group);
    if (remove_socket && port->configured) {
        port_socket_remove(port->name);
        port_memory_save(port->name, &(struct port_memory) { 0 });
        staleness_forget(port);
    }
    lease_space_uninit(&port->qps);
    backlog_uninit(&port->backlog);
    port_options_uninit(&port->options);
    policy_uninit(&port->policy);
    mobility_uninit(&port->mobility);
    staleness_uninit(port);
    rate_limit_uninit(&port->limit);
    separation_uninit(&port->separation);
    shash_destroy_free_data(&port->arrays.watches);
    smap_destroy(&port->arrays.lost);
    sset_destroy(&port->health.live_arrays);
    sset_destroy(&port->health.slow_arrays);
    free(port->mark);
    free(port->host_nqns);
    free(port->options_key);
    free(port->companion);
    free(port->config_error);
    free(port->problem);
    free(port->no_tap);
    free(port->socket_error);
    free(port->conflict);
    free(port->loss);
    free(port->gateway_for);
    smap_destroy(&port->gateway_keys);
    leave_switch(port);
    free(port->name);
    free(port);
}

static char *
options_to_key(const struct port_config *config)
{
    const struct smap *options = &config->options;
    const struct smap_node **nodes = smap_sort(options);
    struct ds ds = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; i < smap_count(options); i++) {
        ds_put_format(&ds, "%s=%s\n", nodes[i]->key, nodes[i]->value);
    }
    ds_put_cstr(&ds, config->options_error ? config->options_error : "");
    free(nodes);
    return ds_steal_cstr(&ds);
}

static bool
same_string(const char *a, const char *b)
{
    return a && b ? !strcmp(a, b) : a == b;
}

/* Returns true if that is something else than before: what the port's state
 * borrows is gone then. */
static bool
set_socket_error(struct port *port, char *error)
{
    if (same_string(error, port->socket_error)) {
        free(error);
        return false;
    }
    if (error) {
        VLOG_WARN("%s: %s", port->name, error);
    }
    free(port->socket_error);
    port->socket_error = error;
    active_ports_add(port);
    return true;
}

/* Makes the socket and has it listened to.  Returns NULL or a malloc()ed
 * sentence. */
static char *
open_socket(struct port *port)
{
    int err = 0;

    if (port->calls_group.source.fd < 0) {
        err = events_group_init(&port->calls_group, port_ready);
    }
    char *error = (err ? NULL
                   : port_socket_open(port->name, port->options.socket_owner,
                                      port_is_of_pod(port), &port->listen_fd));
    if (!err && !error) {
        err = events_group_add(&port->calls_group, &port->listen_source,
                               port->listen_fd, EPOLLIN, session_accept);
    }
    if (err) {
        close_socket(port);
        error = xasprintf("epoll: %s", ovs_strerror(err));
    }
    return error;
}

/* Makes the socket if there is none yet, or gives it to its new owner.
 * Returns as set_socket_error(). */
static bool
update_socket(struct port *port, bool owner_changed)
{
    const char *owner = port->options.socket_owner;
    char *error;

    if (port->listen_fd < 0) {
        error = open_socket(port);
    } else if (owner_changed) {
        error = port_socket_set_owner(port->name, owner);
    } else {
        return false;
    }
    port->vm_user = vm_user_get();
    if (port->listen_fd >= 0 && !port_is_of_pod(port)) {
        char *acl_error = port_socket_admit_vm_user(port->name, owner);

        if (error) {
            free(acl_error);
        } else {
            error = acl_error;
        }
    }
    return set_socket_error(port, error);
}

/* Takes the options of 'config' in force if they are all right.  Returns
 * true if the owner of the socket changed. */
static bool
update_options(struct port *port, const struct port_config *config)
{
    char *key = options_to_key(config);
    struct port_options options;
    bool owner_changed = false;

    if (same_string(key, port->options_key)) {
        free(key);
        return false;
    }
    free(port->options_key);
    port->options_key = key;
    free(port->config_error);

    port->config_error = port_name_check(port->name);
    if (!port->config_error) {
        port->config_error = port_options_parse(port->name, &config->options,
                                                &options);
        if (port->config_error) {
            port_options_uninit(&options);
        } else {
            owner_changed = !same_string(options.socket_owner,
                                         port->options.socket_owner);
            port_options_uninit(&port->options);
            port->options = options;
            port->configured = true;
            port->config_error = nullable_xstrdup(config->options_error);
            pins_set_limit(&port->pins, options.max_pinned);
        }
    }
    if (port->config_error) {
        VLOG_WARN("%s", port->config_error);
    }
    return owner_changed;
}

/* Takes the MAC of the port's companion.  After a restart of ovsdb-server it
 * takes a moment to be there: until then the old one counts, which may be one
 * that an earlier agent heard. */
static void
follow_companion(struct port *port, const struct port_config *config)
{
    const char *companion = port->options.companion;
    bool other = !same_string(companion, port->companion);

    if (!other && (config->awaits_companion_mac
                   || (config->has_companion_mac == port->has_companion_mac
                       && eth_addr_equals(config->companion_mac,
                                          port->companion_mac)))) {
        return;
    }
    port->has_companion_mac = config->has_companion_mac;
    port->companion_mac = config->companion_mac;
    if (other) {
        free(port->companion);
        port->companion = nullable_xstrdup(companion);
    }
    port_remember(port);
}

/* Has the cluster a later definition of the name of 'port'?  The port is about
 * to be removed then, and must get nothing of that definition. */
bool
port_is_superseded(const struct port *port)
{
    return logical_port_supersedes(
        logical_port_lookup(port->bridge, port->name), port->port_id,
        port->mark);
}

/* A port that is made by hand has no definition.  One that is made again for
 * the same tenant has the same switch, VLAN and addresses. */
static uint64_t
derive_id(const struct port *port)
{
    const uint64_t parts[] = {
        fnv_hash(port->bridge, strlen(port->bridge)), port->vlan,
        fnv_hash(port->id.gids, port->id.n_gids * sizeof *port->id.gids),
    };

    return fnv_hash(parts, sizeof parts) | PORT_VM_ID_BY_HAND;
}

/* What a VM's device is told of the options of its port. */
struct offer {
    uint32_t doorbells, max_pause_us, fail_fast;
    uint32_t hw_version, max_qp, max_cq, max_mr;
};

static struct offer
get_offer(const struct port_options *o)
{
    return (struct offer) {
        o->doorbells, o->max_pause_us, o->fail_fast,
        o->hw_version, o->shown_max_qp, o->shown_max_cq, o->max_mr,
    };
}

/* Puts a centrally defined 'port' into the VLAN that the cluster has for it,
 * without waiting for its tag.  Ports that change their VLAN together thus
 * never lose each other.  Returns true if that is another VLAN. */
bool
port_follow_vlan(struct port *port)
{
    const struct logical_port *lp
        = port->defined ? logical_port_lookup(port->bridge, port->name) : NULL;

    if (!lp || lp->vlan < 0 || lp->vlan == port->vlan
        || port_is_superseded(port)) {
        return false;
    }
    port->vlan = lp->vlan;
    return true;
}

/* Makes 'port' what 'config' wants.  Returns true if guests would see a
 * difference in its attributes, apart from its state; see
 * port_update_state(). */
bool
port_configure(struct port *port, const struct port_config *config,
               const struct host_key *key)
{
    struct identity old_id = port->id;
    uint16_t old_vlan = port->vlan;
    bool moved = strcmp(port->bridge, config->bridge) != 0;
    const struct offer old_offer = get_offer(&port->options);
    uint64_t old_port_id = port->port_id;
    char *old_group = nullable_xstrdup(port->options.direct_group);
    bool owner_changed = update_options(port, config);
    bool regrouped = !nullable_string_is_equal(old_group,
                                               port->options.direct_group);

    free(old_group);
    if (port_is_of_pod(port) != pod_name_is_set(&config->policy.pod)
        || (port_is_of_pod(port) && owner_changed)) {
        close_socket(port);     /* The next socket has another mode. */
    }
    if (moved) {
        leave_switch(port);
        port->bridge = xstrdup(config->bridge);
        simap_increase(&switches, port->bridge, 1);
        port->namespace_id = host_key_namespace(key, port->bridge,
                                                port->name);
        /* Its programs stay when it moves to another bridge, and so do their
         * tickets: names are unique in a host. */
        host_key_port_id(key, "", port->name, port->ticket_id);
    }
    port->defined = config->defined;
    port->port_id = config->definition_id;
    free(port->mark);
    port->mark = nullable_xstrdup(config->mark);
    port->is_disabled = config->is_disabled;
    port->separation.has_rules = config->has_rules;
    port->separation.has_iface_id = config->has_iface_id;
    port->tunnel = config->tunnel;
    port->vlan = config->vlan;
    port_follow_vlan(port);
    free(port->problem);
    port->problem = nullable_xstrdup(config->problem);
    free(port->no_tap);
    port->no_tap = nullable_xstrdup(config->no_tap);
    policy_uninit(&port->policy);
    policy_clone(&port->policy, &config->policy);
    port->policing = config->policing;
    port->companion_policing = config->companion_policing;

    if (port->configured) {
        uint32_t rate = port->options.calls_per_second;
        uint32_t burst = MAX(rate / 10, 64) * CALL_TOKENS;

        follow_companion(port, config);
        if (port->forgetful) {
            port_remember(port);
        }
        identity_init(&port->id, port->bridge, port->name, &port->options,
                      port->has_companion_mac
                      && port_options_get_own_tap(&port->options)
                      ? &port->companion_mac : NULL);
        port->port_id = port->defined ? port->port_id : derive_id(port);
        if (port->calls.burst) {
            token_bucket_set(&port->calls, rate, burst);
        } else {
            token_bucket_init(&port->calls, rate, burst);
        }
        update_socket(port, owner_changed);
    }

    const struct offer offer = get_offer(&port->options);
    return (moved || regrouped || port->vlan != old_vlan
            || port->port_id != old_port_id
            || memcmp(&old_offer, &offer, sizeof offer)
            || memcmp(&old_id, &port->id, sizeof old_id));
}

/* Says who else has one of the GIDs of 'port', or, with NULL, that nobody
 * has.  Takes 'conflict'. */
void
port_set_conflict(struct port *port, char *conflict)
{
    if (conflict && !same_string(conflict, port->conflict)) {
        VLOG_WARN("%s: %s", port->name, conflict);
    }
    free(port->conflict);
    port->conflict = conflict;
}

/* Notes whether 'port' had to leave an address to another one, for the next
 * time that addresses are given. */
void
port_set_refused(struct port *port, bool refused)
{
    if (refused != port->refused) {
        port->refused = refused;
        port_remember(port);
    }
}

/* Says why another host serves the port instead of this one, or, with NULL,
 * that none does. */
void
port_set_loss(struct port *port, const char *loss)
{
    /* A host that is taken off a defined port's list is about to delete it. */
    if (loss && !nullable_string_is_equal(loss, port->loss)
        && !(port->defined && port->mobility.holder)) {
        VLOG_WARN("%s: %s", port->name, loss);
    }
    if (!nullable_string_is_equal(loss, port->loss)) {
        free(port->loss);
        port->loss = nullable_xstrdup(loss);
    }
}

/* Notes whether a session of 'port' is a trusted VM.  The answer outlasts the
 * session, since a device attaches anew for each QEMU, and the agent, whose
 * restart must not take QPs off their HCAs.  Returns true if it changed. */
bool
port_check_vm(struct port *port)
{
    if (port->for_vm == vm_session_any_trusted(port)) {
        return false;
    }
    port->for_vm = !port->for_vm;
    port_remember(port);
    return true;
}

/* Derives the port's state from all that can keep it down.  'host' is this
 * one and must outlive the port's path.  Returns true if the port's rate limit
 * has changed. */
bool
port_update_state(struct port *port, const struct path_host *host)
{
    const char *reason = (!port->configured ? port->config_error
                          : port->problem ? port->problem
                          : port->separation.reason ? port->separation.reason
                          : port->listen_fd < 0 && port->socket_error
                          ? port->socket_error
                          : port->conflict ? port->conflict
                          : port->loss ? port->loss
                          : port->mobility.reason ? port->mobility.reason
                          : port->no_tap);
    const struct logical_port *lp = logical_port_lookup(port->bridge,
                                                        port->name);
    const struct switch_pin *pin = switch_pin_lookup(port->bridge);

    if (port->n_vms) {
        port_check_vm(port);    /* The VM user may have changed. */
    }

    bool limit_changed = rate_limit_update(port);
    port->path = (struct path_port) {
        .name = port->name,
        .bridge = port->bridge,
        .vlan = port->vlan,
        .up = !reason,
        .reason = reason,
        .moving = reason == port->mobility.reason
                  && port->mobility.turn.moving,
        .gids = (const uint8_t (*)[16]) port->id.gids,
        .n_gids = port->id.n_gids,
        .hw_version = port->options.hw_version,
        .native_ids = port->options.ids == PORT_IDS_NATIVE,
        .native_any = port->policy.native_any,
        .roce_v1 = port->id.gid_type == PORT_GID_ROCE_V1,
        .hca_trusted = port_may_use_hca(port),
        .hca_limited = port->limit.rate && port_is_trusted_with_hca(port),
        .is_limited = port->limit.rate != 0,
        .pin = pin ? pin->path : port->policy.pin,
        .pinned_by = pin ? pin->by : port->policy.pinned_by,
        .allowed_peers = (port->policy.restricted
                          ? &port->policy.allowed_peers : NULL),
        .cluster_peers = logical_port_get_peers(lp),
        .group = lp ? lp->group : NULL,
        .pod_namespace = port->policy.pod.namespace,
        .network_policy = port->policy.network_policy,
        .defined = port->defined,
        .is_protected = port->policy.is_protected,
        .has_companion = port->options.companion,
        .nic = { port->options.companion_ip, port->companion_mac },
        .is_ruled = separation_is_ruled(port)
                    && !port->separation.reprieve.is_surveying,
        .kept_peers = &port->separation.reprieve.peers,
        .ignores_rules = port->policy.ignores_rules,
        .hca_off = port->options.hca_off,
        .for_vm = port->for_vm || logical_port_follows_vm(lp),
        .gateway_for = port->gateway_for,
        .hold = last_policy_get_hold(port->bridge),
        .host = host,
    };
    roce_port_describe(port);
    vm_session_check_port(port);
    return limit_changed;
}

/* Adds "warning" to 'object' if there are complaints about 'port' or its
 * separation, if its new connections are held, if its VM is stale, if its rate
 * limit does not hold, if an endpoint is too old, or if a setting was undone.
 */
void
port_put_warning(const struct port *port, struct json *object)
{
    char *complaints = complaints_of_port(port->bridge, port->name);
    const char *parts[] = {
        port->path.hold, port->staleness.refusal, port->separation.warning,
        complaints,
        time_msec() < port->outdated_until ? port->outdated : NULL,
    };
    struct ds ds = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        if (parts[i]) {
            ds_put_format(&ds, "%s%s", ds.length ? ".  " : "", parts[i]);
        }
    }
    rate_limit_put_warning(port, &ds);
    undone_put_warning(port->bridge, port->name, &ds);
    if (ds.length) {
        json_object_put_string(object, "warning", ds_cstr(&ds));
    }
    ds_destroy(&ds);
    free(complaints);
}

/* Returns what 'port' shows as its MTU, 'mtu' but for the device: what
 * programs agree on with native endpoints has to fit on its wire. */
static uint16_t
limit_mtu(const struct port *port, uint16_t mtu)
{
    const struct uplink *uplink = (port_is_native(port)
                                   ? uplinks_get_active(port->bridge) : NULL);

    return uplink ? MIN(mtu, uplink->state.mtu) : mtu;
}

/* Fills '*reply', but for its header, with what an endpoint shows. */
void
port_get_attrs(const struct port *port, struct port_msg_attrs_reply *reply)
{
    const struct port_options *o = &port->options;

    text_copy(reply->port, port->name, sizeof reply->port);
    text_copy(reply->bridge, port->bridge, sizeof reply->bridge);
    memcpy(reply->mac, &port->id.mac, sizeof reply->mac);
    reply->vlan = port->vlan;
    memcpy(reply->guid, port->id.guid, sizeof reply->guid);
    reply->up = port->path.up;
    reply->link_layer = 2;
    reply->active_mtu = limit_mtu(port, PORT_MTU);
    reply->hw_version = o->hw_version;
    reply->max_msg_size = PORT_MAX_MSG_SIZE;
    reply->max_inline = PORT_MAX_INLINE;
    reply->max_sge = PORT_MAX_SGE;
    reply->max_qp_wr = PORT_MAX_QP_WR;
    reply->max_cqe = PORT_MAX_CQE;
    reply->max_qp = o->shown_max_qp;
    reply->max_cq = o->shown_max_cq;
    reply->max_mr = o->max_mr;
    reply->n_gids = port->id.n_gids;
    for (size_t i = 0; i < port->id.n_gids; i++) {
        memcpy(reply->gids[i].raw, port->id.gids[i], 16);
        reply->gids[i].type = port->id.gid_type;
    }
}

/* Budget. */

/* Is there budget for a message? */
static bool
may_call(struct port *port)
{
    if (!token_bucket_withdraw(&port->calls, CALL_TOKENS)) {
        return false;
    }
    port->calls.tokens += CALL_TOKENS;
    return true;
}

/* A message of a guest, or a new connection, was served: it comes out of the
 * port's budget. */
void
port_count_call(struct port *port)
{
    token_bucket_withdraw(&port->calls, CALL_TOKENS);
    events_group_count(&port->calls_group);
}

/* A message gave as much work as 'n_calls' do: that, too.  What it does not
 * have is taken out of what it is to get. */
void
port_charge(struct port *port, size_t n_calls)
{
    token_bucket_withdraw(&port->calls, UINT_MAX);      /* Fills it. */
    size_t cost = n_calls * CALL_TOKENS;
    size_t paid = MIN(port->calls.tokens, cost);

    port->calls.tokens -= paid;
    if (cost > paid && port->calls.rate) {
        port->calls.last_fill = time_msec()
                                + (cost - paid) / port->calls.rate;
    }
}

/* Callback of the group of the port's sockets. */
static void
port_ready(struct event_source *source, uint32_t events OVS_UNUSED)
{
    struct port *port = CONTAINER_OF(source, struct port, calls_group.source);

    active_ports_add(port);     /* For a session, or for a pause. */
    if (may_call(port)) {
        events_group_run(&port->calls_group);
    } else {
        port->throttled = true;
        events_group_pause(&port->calls_group, true);
    }
}

/* Resumes what waits for time: budget, or descriptors. */
void
port_run(struct port *port)
{
    if (port->throttled && may_call(port)) {
        port->throttled = false;
        events_group_pause(&port->calls_group, false);
    }
    if (port->accept_after && time_msec() >= port->accept_after) {
        port->accept_after = 0;
        events_modify(&port->listen_source, EPOLLIN);
    }
}

/* Tries again what could not be done with the socket, and follows a change of
 * the VM user.  Returns true if the port's state has to be derived anew. */
bool
port_mend_socket(struct port *port)
{
    bool other_user = port->listen_fd >= 0 && port->vm_user != vm_user_get();

    if (!other_user && (!port->socket_error || time_msec() < port->mend_at)) {
        return false;
    }
    port->mend_at = time_msec() + MEND_MS;
    return update_socket(port, true);
}

/* Gives the socket to the owner that the options name. */
void
port_restore_socket(struct port *port)
{
    if (port->listen_fd >= 0) {
        update_socket(port, true);
    }
}

void
port_wait(struct port *port)
{
    mobility_wait(port);
    if (port->socket_error) {
        poll_timer_wait_until(port->mend_at);
    }
    if (port->throttled) {
        token_bucket_wait(&port->calls, CALL_TOKENS);
    }
    if (port->accept_after) {
        poll_timer_wait_until(port->accept_after);
    }
}
