/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A VM's device goes on in another session: VM_LEAVE of wire/port-msg-vm.h.
 *
 * The agent says which QPs travel, because a BOUND may be on its way to the
 * device, and a QP there may have lost its peer without knowing.
 *
 * A QP whose peer's host is silent keeps the device where it is, because the
 * connection may still work, and could not be bound again.  Once that host is
 * dead the QP fails instead. */

#include <config.h>

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/dead-hosts.h"
#include "agent/cluster/replica.h"
#include "agent/connect/connect-private.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/wish-answer.h"
#include "agent/connect/wish.h"
#include "agent/path/path.h"
#include "agent/peer/peer-listener.h"
#include "agent/peer/peers.h"
#include "agent/peer/tunnel.h"
#include "agent/port/port.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/uplink/tap-device.h"
#include "agent/util/history.h"
#include "base/text.h"
#include "common/heartbeat.h"
#include "common/host-names.h"
#include "common/port-arrival.h"
#include "hash.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "packets.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_vm_leave);

/* Bindings that one question ends.  Each queues a packet for both endpoints,
 * which can read them between two questions. */
#define BATCH 128

/* Refusals that a good move meets for a moment are logged after this time.  A
 * question after a pause as long begins another attempt. */
#define PASSING_MS 1000

/* How long a VM waits for a peer on this host, which may be stopped, to read
 * that the VM leaves. */
#define READ_MS 250

static bool
may_migrate(const struct wish *w)
{
    /* No "bind" is under way for a wish that has been refused. */
    const struct binding_peer p = w->answer == PORT_ANSWER_WAITING
                                  ? far_wish_describe_peer(w)
                                  : (struct binding_peer) { .is_pair = false };

    return binding_may_migrate(&w->binding, &p);
}

static bool
leads_to_dead_host(const struct channel *c)
{
    return c && c->far && dead_hosts_contains(far_channel_get_host(c));
}

/* Names the QP of 'w', its peer and the peer's host in 'detail'. */
static void
put_peer(const struct wish *w, struct ds *detail)
{
    const struct channel *c = wish_get_channel(w);
    const char *host = c ? far_channel_get_host(c) : w->far_host;
    const char *port = c && c->far ? far_channel_get_port(c)
                       : wish_peer_port(w);
    char address[INET6_ADDRSTRLEN] = "";
    struct in6_addr gid;

    memcpy(&gid, w->peer_gid, sizeof gid);
    ipv6_string_mapped(address, &gid);
    ds_put_format(detail, "QP 0x%"PRIx32" has its peer at %s", w->qpn,
                  address);
    if (port[0] && strcmp(port, "?") != 0) {
        ds_put_format(detail, " (%s)", port);
    }
    if (host) {
        ds_put_format(detail, " on host %s", host);
    } else if (!c || !c->native) {
        ds_put_cstr(detail, " on this host");
    }
}

/* Returns true if the last agent may have ended after it took the QP of 'w'
 * off a channel within this host, and before the peer heard of that. */
static bool
may_have_left_alone(const struct wish *w)
{
    const struct channel_end *end = NULL;

    if (wish_is(w, BINDING_MIGRATING) && !w->far_host
        && registry_is_resuming()) {
        LIST_FOR_EACH (end, node, &w->session->ends) {
            const struct channel *c = end->channel;

            if (c->resumed && !c->far && !c->native && !c->loop) {
                return true;
            }
        }
    }
    return false;
}

/* Returns PORT_VM_AGREED if the QP of 'w' would lose nothing, or has lost its
 * peer already.  For PORT_VM_PEER_AWAY, puts the cause into 'detail'. */
static enum port_vm_answer
check_wish(const struct wish *w, struct ds *detail)
{
    const struct channel *c = wish_get_channel(w);
    const char *host = c ? far_channel_get_host(c) : NULL;
    struct path_decision d;

    if (leads_to_dead_host(c)) {
        return PORT_VM_AGREED;
    }
    if (host && !peers_is_up(host)) {
        put_peer(w, detail);
        ds_put_format(detail, ", whose agent does not answer; a host counts "
                      "as dead after %lld s without a heartbeat",
                      dead_hosts_scale(HEARTBEAT_DEAD_MS) / 1000);
        return PORT_VM_PEER_AWAY;
    }
    if (!wish_is(w, BINDING_BOUND)) {
        return !may_migrate(w) || may_have_left_alone(w) ? PORT_VM_QP_BUSY
                                                         : PORT_VM_AGREED;
    }
    if (far_wish_peer_is_resuming(w)) {
        put_peer(w, detail);
        ds_put_cstr(detail, ", whose agent has just started, and has not "
                    "heard from that QP yet");
        return PORT_VM_PEER_AWAY;
    }
    path_decide_qp(registry_get_view(), &w->session->port->path, w->peer_gid,
                   w->qp_type, "its device is handed over", &d);
    if (d.path == PORT_PATH_NONE || d.held_path) {
        put_peer(w, detail);
        ds_put_format(detail, ": %s", d.reason);
        return PORT_VM_PEER_AWAY;
    }
    return !may_migrate(w) || far_move_peer_is_leaving(w) ? PORT_VM_QP_BUSY
                                                          : PORT_VM_AGREED;
}

static enum port_vm_answer
check_session(const struct session *s, struct ds *detail)
{
    const struct port *port = s->port;
    const struct wish *busy = NULL;
    const struct wish *w = NULL;

    if (port->qps.n_qpns > port->options.max_qp
        || port->n_cqs > port->options.max_cq
        || port->n_mrs > port->options.max_mr) {
        return PORT_VM_OVER_QUOTA;
    }
    HMAP_FOR_EACH (w, node, &s->wishes) {
        enum port_vm_answer answer = check_wish(w, detail);

        if (answer == PORT_VM_QP_BUSY) {
            busy = w;
        } else if (answer) {
            return answer;
        }
    }
    if (busy) {
        put_peer(busy, detail);
    }
    return busy ? PORT_VM_QP_BUSY : PORT_VM_AGREED;
}

/* Revokes 'c', which leads from 's' to a dead host. */
static void
fail_channel(struct session *s, struct channel *c)
{
    char *reason = xasprintf("host %s is dead", far_channel_get_host(c));

    VLOG_INFO("%s: the VM's QPs to port %s fail: %s", s->port->name,
              far_channel_get_port(c), reason);
    channel_revoke(c, "the peer's host is dead", reason, false);
    free(reason);
}

/* Fails QPs of 's' whose peers are on dead hosts, or with 'only_hca' those of
 * them that an HCA carries.  Returns true if none is left. */
static bool
fail_dead_peers(struct session *s, bool only_hca)
{
    unsigned int n_channels = 0;
    struct channel_end *end = NULL;

    LIST_FOR_EACH_SAFE (end, node, &s->ends) {
        struct channel *c = end->channel;

        if (leads_to_dead_host(c) && (!only_hca || c->path == PORT_PATH_HCA)) {
            if (n_channels++ >= BATCH) {
                return false;
            }
            fail_channel(s, c);
        }
    }
    return true;
}

/* Ends wishes of 's'.  Returns true if none is left. */
static bool
end_wishes(struct session *s)
{
    unsigned int n_bindings = 0;
    struct wish *w = NULL;

    HMAP_FOR_EACH_SAFE (w, node, &s->wishes) {
        if (wish_is(w, BINDING_BOUND) && may_migrate(w)) {
            if (n_bindings++ >= BATCH) {
                continue;
            }
            s->vm->held_at = time_msec();
            wish_send_hold(w);
            wish_apply(w, BINDING_MIGRATE, NULL, WISH_MIGRATES);
        }
        wish_destroy(w, "the peer disconnected");
    }
    return hmap_is_empty(&s->wishes);
}

/* Returns true if the peers of 's' on this host know that their QPs wait.
 * They would otherwise fail when 's' hangs up, or when this agent ends. */
static bool
peers_have_read(const struct session *s)
{
    const struct channel_end *end = NULL;

    LIST_FOR_EACH (end, node, &s->ends) {
        const struct channel *c = end->channel;
        const struct session *peer = c->ends[!channel_side(c, s)].session;

        if (peer && !vm_session_leaves(peer) && !session_has_read_all(peer)) {
            return time_msec() >= s->vm->held_at + READ_MS;
        }
    }
    return true;
}

static enum port_vm_answer
check(struct session *s, const struct port_msg_vm_leave *msg,
      struct ds *detail)
{
    enum port_vm_answer answer
        = msg->step == PORT_VM_RELOAD ? PORT_VM_AGREED
          : stuck_vms_refuse_migration(s->port, detail) ? PORT_VM_NO_RETURN
          : mobility_prepare_save(s->port, msg->image, detail);

    return answer ? answer : check_session(s, detail);
}

static const struct pvrec_port_binding *
find_binding(const struct replica *db, const struct port *port,
             const char *host)
{
    const struct pvrec_port_binding *row = NULL, *found = NULL;

    SELECTION_FOR_EACH (row, replica_find(db, REPLICA_BINDINGS, port->name)) {
        if (!strcmp(row->switch_, port->bridge) && !strcmp(row->host, host)) {
            found = row;
        }
    }
    return found;
}

/* Would one of the other hosts of 'port' refuse its VM after the save?  If so,
 * puts the cause into 'detail'.  Other terms are left to check(). */
static bool
foresees_refusal(const struct port *port, struct ds *detail)
{
    const struct ownership *o = ownership_lookup(port->bridge, port->name);
    const struct replica *db = cluster_get_replica();
    const struct pvrec_port_binding *own
        = db && o->holder_is_own ? find_binding(db, port, o->holder) : NULL;
    const struct pvrec_port_binding *other = NULL;
    char *obstacle = NULL;

    if (!own || o->loss_elsewhere) {
        return false;
    }
    if (o->is_faulty_elsewhere && sset_is_empty(&o->destinations)
        && port->path.up) {
        obstacle = xasprintf("port %s is down on each of its other hosts, for "
                             "a reason that pvrdma/show has there",
                             port->name);
    }
    SELECTION_FOR_EACH (other, replica_find(db, REPLICA_BINDINGS, own->port)) {
        if (!obstacle && !strcmp(other->switch_, own->switch_)
            && sset_contains(&o->destinations, other->host)) {
            obstacle = port_arrival_find_obstacle(db->idl, own, other,
                                                  port->path.native_any);
        }
    }
    ds_put_cstr(detail, obstacle ? obstacle : "");
    free(obstacle);
    return detail->length;
}

/* The device logs writes from now on, and cannot see those of an HCA.  A QP
 * leaves its HCA only with its peer, so one with a dead peer fails now. */
static enum port_vm_answer
prepare(struct session *s, const struct port_msg_vm_leave *msg,
        struct ds *detail)
{
    enum port_vm_answer answer = foresees_refusal(s->port, detail)
                                 ? PORT_VM_OTHER_TERMS : check(s, msg, detail);

    return answer || fail_dead_peers(s, true) ? answer : PORT_VM_ASK_AGAIN;
}

static enum port_vm_answer
leave(struct session *s, const struct port_msg_vm_leave *msg,
      struct ds *detail)
{
    if (!s->vm->leaves) {
        enum port_vm_answer answer = check(s, msg, detail);

        if (answer) {
            return answer;
        }
        s->vm->leaves = true;
        s->port->vm_due = time_msec() + WISH_TRAVEL_MS;
        history_add("%s: the VM%s", s->port->name,
                    msg->step == PORT_VM_SAVE ? " is saved, or moves"
                                              : "'s device is handed over");
    }
    if (!fail_dead_peers(s, false) || !end_wishes(s) || !peers_have_read(s)) {
        return PORT_VM_ASK_AGAIN;
    }
    if (msg->step == PORT_VM_SAVE) {
        mobility_note_saved(s->port);
        staleness_note_saved(s->port, msg->image);
    }
    return PORT_VM_AGREED;
}

/* Can this host serve the connections of the VM that another host has on
 * 'port'?  If not, puts the cause into 'detail'. */
static bool
is_fit_for(const struct port *port, struct ds *detail)
{
    char *no_tap = roce_port_get_arriving_mtu(port) ? tap_device_check()
                                                    : NULL;
    const char *const problems[] = {
        no_tap, peer_listener_get_problem(), tunnel_get_problem(),
    };

    for (size_t i = 0; i < ARRAY_SIZE(problems) && !detail->length; i++) {
        ds_put_cstr(detail, problems[i] ? problems[i] : "");
    }
    free(no_tap);
    return !detail->length;
}

static enum port_vm_answer
arrive(const struct session *s, uint64_t image, struct ds *detail)
{
    struct port *port = s->port;
    enum port_vm_answer answer = mobility_check_arrival(port, image, detail);

    if (!answer && !port->path.up
        && !ownership_lookup(port->bridge, port->name)->holder_is_own
        && !is_fit_for(port, detail)) {
        return PORT_VM_HOST_UNFIT;
    }
    if (!answer) {
        port->vm_due = time_msec() + WISH_TRAVEL_MS;
    }
    return !answer || answer == PORT_VM_STALE
           ? staleness_judge_arrival(s, image, answer) : answer;
}

/* Logs the refusal 'msg' with its 'detail', once for each attempt. */
static void
log_refusal(struct session *s, const struct port_msg_vm_leave *msg,
            const char *detail)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(10, 20);
    struct vm_session *vm = s->vm;
    uint32_t hash = hash_string(detail, msg->error);
    long long int now = time_msec();

    if (now - vm->refused_at > PASSING_MS) {
        vm->refused_since = now;
        vm->logged = 0;
    }
    vm->refused_at = now;
    if (vm->logged == hash
        || (msg->error != PORT_VM_PEER_AWAY
            && msg->error != PORT_VM_OTHER_TERMS
            && msg->error != PORT_VM_NO_RETURN
            && now - vm->refused_since < PASSING_MS)) {
        return;
    }
    vm->logged = hash;

    const char *what = msg->step == PORT_VM_RELOAD
                       ? "the VM's device cannot be reloaded"
                       : msg->step == PORT_VM_ARRIVE ? "the VM cannot arrive"
                       : "the VM cannot be moved or saved";
    VLOG_INFO_RL(&rl, "%s: %s: %s", s->port->name, what, detail);
    history_add("%s: %s: %s", s->port->name, what, detail);
}

static void
send_detail(struct session *s, const char *detail)
{
    struct port_msg_vm_detail msg = { .text = "" };
    char *text = host_names_apply(xstrdup(detail));

    port_msg_init(&msg.hdr, PORT_MSG_VM_DETAIL, sizeof msg, 0);
    text_copy(msg.text, text, sizeof msg.text);
    free(text);
    session_send(s, &msg, sizeof msg, NULL, 0);
}

void
connect_handle_vm_leave(struct session *s, const struct port_msg_hdr *hdr,
                        int fds[] OVS_UNUSED)
{
    struct port_msg_vm_leave msg = *(const struct port_msg_vm_leave *) hdr;
    struct ds detail = DS_EMPTY_INITIALIZER;

    if (!s->vm) {
        session_violation(s, "vm-leave, though its hello named no VM");
        return;
    }
    msg.error = msg.step == PORT_VM_RELOAD || msg.step == PORT_VM_SAVE
                ? leave(s, &msg, &detail)
                : msg.step == PORT_VM_PREPARE ? prepare(s, &msg, &detail)
                : msg.step == PORT_VM_ARRIVE
                ? arrive(s, msg.image, &detail) : PORT_VM_OLD_AGENT;
    if (detail.length) {
        log_refusal(s, &msg, ds_cstr(&detail));
    }
    send_detail(s, ds_cstr(&detail));
    ds_destroy(&detail);
    port_msg_init(&msg.hdr, PORT_MSG_VM_LEAVE, sizeof msg, 0);
    session_send(s, &msg, sizeof msg, NULL, 0);
}
