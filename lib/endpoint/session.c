/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The session with the agent: how it begins, and how what was granted is
 * presented to the agent's successor.  The device's mutex is held. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/clock.h"
#include "direct/direct.h"
#include "endpoint/cm.h"
#include "endpoint/endpoint.h"
#include "endpoint/handover.h"
#include "endpoint/roce-session.h"
#include "hca/shadow.h"
#include "hca/transport/hca-transport.h"
#include "rc/marks.h"
#include "ud/ud.h"
#include "verbs/answer.h"
#include "verbs/failure.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"
#include "verbs/refusal.h"
#include "verbs/strict.h"

/* Lets 'qp', whose lane is held, count in 'row' from now on. */
static void
qp_set_row(struct qp *qp, struct counters_row *row)
{
    if (qp->ud) {
        spin_lock(&qp->ud->rx_lock);
        qp->row = row;
        spin_unlock(&qp->ud->rx_lock);
    } else {
        qp->row = row;
    }
}

/* Lets 'qp' count where the present session has its row; from zero. */
static void
move_row(struct device *device, struct qp *qp)
{
    struct counters_row *row = session_row(device, qp->qpn);
    struct lane *lane = atomic_load(&qp->lane);

    spin_lock(&lane->lock);
    qp_set_row(qp, row);
    marks_set_word(qp, session_mark(device, row));
    qp_set_state(qp, atomic_load(&qp->state));
    spin_unlock(&lane->lock);
}

static void
handle_hello(void *device_, const struct port_msg_hello_reply *reply,
             const int fds[2])
{
    struct device *device = device_;
    size_t size = counters_size_with_marks(reply->counters_rows);
    void *p = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fds[0],
                   0);

    close(fds[0]);
    device->session = reply->session;
    roce_session_greeted(device);
    shadow_pins_open(device, fds[1], reply->pins_slot);
    if (p == MAP_FAILED) {
        device_log(device, "no counters: mmap: %s", strerror(errno));
        return;
    }

    struct counters_head *new = p;
    struct counters_head *old = atomic_load(&device->counters);
    size_t old_size = device->counters_size;
    atomic_store(&device->counters, NULL);
    refusal_set_page(device, new);
    failure_change_page(device, new);
    for (struct list *node = device->qp_list.next;
         node != &device->qp_list; node = node->next) {
        move_row(device, LIST_ELEMENT(node, struct qp, device_node));
    }
    if (old) {
        atomic_store(&new->n_mrs, atomic_load(&old->n_mrs));
        atomic_store(&new->mr_bytes, atomic_load(&old->mr_bytes));
        atomic_store(&new->n_qps, atomic_load(&old->n_qps));
        atomic_store(&new->n_cqs, atomic_load(&old->n_cqs));
        memcpy(counters_memory(new), counters_memory(old),
               sizeof(struct counters_memory));
        device_pass_lanes(device);      /* Engines may cache addresses. */
        munmap(old, old_size);
    }
    device->counters_size = size;
    device->n_rows = reply->counters_rows;
    atomic_store(&device->counters, new);
}

/* Takes over what a port keeps for as long as somebody is attached. */
static void
set_constants(struct device_attr *attr,
              const struct port_msg_attrs_reply *msg)
{
    memcpy(attr->port, msg->port, sizeof attr->port);
    attr->port[sizeof attr->port - 1] = '\0';
    attr->link_layer = msg->link_layer;
    attr->active_mtu = strict_has(STRICT_PORT_MTU) ? STRICT_MTU
                                                   : msg->active_mtu;
    attr->max_msg_size = msg->max_msg_size;
    attr->max_inline = msg->max_inline < WR_MAX_INLINE ? msg->max_inline
                                                       : WR_MAX_INLINE;
    attr->max_sge = msg->max_sge < WR_MAX_SGE ? msg->max_sge : WR_MAX_SGE;
    attr->max_qp_wr = msg->max_qp_wr;
    attr->max_cqe = msg->max_cqe;
    attr->max_qp = msg->max_qp;
    attr->max_cq = msg->max_cq;
    attr->max_mr = msg->max_mr;
}

/* Lets 'device', which is new, go on without a session.  It has the sizes that
 * every port has, and each limit's lowest value. */
void
session_begin_without(struct device *device)
{
    static const struct port_msg_attrs_reply none = {
        .link_layer = 2, .active_mtu = PORT_MTU,
        .max_msg_size = PORT_MAX_MSG_SIZE, .max_inline = PORT_MAX_INLINE,
        .max_sge = PORT_MAX_SGE, .max_qp_wr = PORT_MAX_QP_WR,
        .max_cqe = PORT_MAX_CQE, .max_qp = 1, .max_cq = 1, .max_mr = 1,
    };

    set_constants(&device->attr, &none);
    device->down = true;
}

/* Takes the GIDs over.  Returns whether they are others than before. */
static bool
set_gids(struct device_attr *attr, const struct port_msg_attrs_reply *msg)
{
    uint32_t n = msg->n_gids < DEVICE_MAX_GIDS ? msg->n_gids
                                               : DEVICE_MAX_GIDS;
    bool changed = attr->n_gids != n;

    for (uint32_t i = 0; i < n; i++) {
        struct device_gid *gid = &attr->gids[i];
        changed = changed || gid->type != msg->gids[i].type
                  || memcmp(gid->raw, msg->gids[i].raw, sizeof gid->raw);
        memcpy(gid->raw, msg->gids[i].raw, sizeof gid->raw);
        gid->type = msg->gids[i].type;
    }
    attr->n_gids = n;
    return changed;
}

/* Tells the user if the port was 'was_up' and is not, or the reverse. */
static void
show_port_state(struct device *device, bool was_up)
{
    bool up = device->attr.up;

    if (device->has_thread && was_up != up) {
        device_event(device, up ? EVENT_PORT_ACTIVE : EVENT_PORT_ERR, NULL);
    }
}

static void
tell_port_changed(void *device_)
{
    struct device *device = device_;

    if (device->ops && device->ops->port_changed) {
        device->ops->port_changed(device->aux);
    }
}

/* The port was taken off the switch.  What was bound was revoked before. */
static void
handle_removed(void *device_)
{
    struct device *device = device_;
    bool was_up = device->attr.up;

    device_log(device, "the port was removed from the switch");
    device->attr.up = false;
    show_port_state(device, was_up);
    cm_handle_removed(device);
    tell_port_changed(device);
}

/* Tells a new agent of the wish, or the binding, of every QP. */
static void
wish_everything(struct device *device)
{
    hca_transport_tell_again(device);
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        move_row(device, qp);
        if (qp->wished) {
            channel_wish(device, qp);
        }
    }
    mcast_attach_again(device);
    ud_resolve_again(device);
    cm_tell_again(device);
}

static void
finish_resuming(struct device *device)
{
    device->down = false;
    device->resumed_ns = clock_now_ns();
    wish_everything(device);
}

static void
handle_attrs(void *device_, const struct port_msg_attrs_reply *msg)
{
    struct device *device = device_;
    struct device_attr *attr = &device->attr;
    bool was_up = attr->up;
    bool gids_changed;

    memcpy(attr->guid, msg->guid, sizeof attr->guid);
    memcpy(attr->mac, msg->mac, sizeof attr->mac);
    attr->hw_version = msg->hw_version;
    attr->up = msg->up;
    atomic_store_explicit(&device->fails_fast,
                          msg->hdr.flags & PORT_ATTRS_FAIL_FAST,
                          memory_order_relaxed);
    if (!attr->n_gids) {        /* The first time: they are read unlocked. */
        set_constants(attr, msg);
    }
    gids_changed = set_gids(attr, msg);
    if (device->has_thread && gids_changed) {
        device_event(device, EVENT_GID_CHANGE, NULL);
    }
    ud_update_gids(device);
    show_port_state(device, was_up);
    tell_port_changed(device);

    if (!device->down || device->n_resuming) {
        return;                 /* The agent that we know: only CHANGED. */
    }
    device_agent_is_there();
    /* To an agent's successor: what its predecessor granted. */
    LIST_FOR_EACH (struct lease, lease, node, &device->leases) {
        device->n_resuming++;
        attach_resume(&device->attach, &lease->ticket, 0, lease->serial);
    }
    channel_close_hung_up(device);      /* Since then. */
    LIST_FOR_EACH (struct channel, channel, node, &device->channels) {
        device->n_resuming++;
        attach_resume(&device->attach, &channel->ticket,
                      channel_get_resume_flags(channel), channel->serial);
    }
    if (!device->n_resuming) {
        finish_resuming(device);
    }
}

static void
handle_new_lease(struct device *device, enum port_lease_kind kind,
                 uint32_t wanted, int error,
                 const struct port_msg_lease_reply *reply)
{
    struct quota *quota = &device->quotas[kind];

    if (!wanted) {
        quota->asked = false;
        quota->scarce = (reply ? reply->count < quota->n_asked
                         : error == ENOMEM);
    }
    if (error) {
        control_refused(device, kind, wanted, error);
    }
    uint32_t n_qpns = reply && kind == PORT_LEASE_QP ? reply->count : 0;
    struct lease *lease = reply && n_qpns <= LEASE_MAX_QPNS
                          ? calloc(1, sizeof *lease
                                      + n_qpns * sizeof lease->freed[0])
                          : NULL;
    if (lease) {
        lease->serial = device->next_serial++;
        lease->kind = kind;
        lease->first = reply->first;
        lease->count = reply->count;
        lease->row = reply->row;
        lease->ticket = reply->ticket;
        lease->wanted = wanted != 0;
        session_add_lease(device, lease);
    }
    if (!list_is_empty(&device->waiting)) {
        device_kick(device);    /* See control_collect(). */
    }
}

static struct lease *
find_lease(const struct device *device, uintptr_t serial)
{
    LIST_FOR_EACH (struct lease, lease, node, &device->leases) {
        if (lease->serial == serial) {
            return lease;
        }
    }
    return NULL;
}

/* The agent resumed 'lease', or, without a 'reply', refused: then what was
 * taken of it goes on as it is, unknown to the agent. */
static void
resumed_lease(struct device *device, struct lease *lease,
              const struct port_msg_lease_reply *reply)
{
    if (lease->lost == !reply) {
        /* As before. */
    } else if (reply) {
        device->quotas[lease->kind].granted += lease->count;
    } else {
        device->quotas[lease->kind].granted -= lease->count;
    }
    lease->lost = !reply;
    if (reply) {
        lease->row = reply->row;
    }
}

static void
handle_leased(void *device_, uintptr_t cookie, int error,
              const struct port_msg_lease_reply *reply)
{
    struct device *device = device_;

    /* LEASE has its kind, or the wanted number, as a cookie; RESUME a serial
     * number, which begin with N_LEASE_KINDS. */
    if (cookie < N_LEASE_KINDS) {
        handle_new_lease(device, cookie, 0, error, reply);
        return;
    } else if (cookie & SESSION_COOKIE_WANTED) {
        handle_new_lease(device, PORT_LEASE_QP,
                         cookie & ~SESSION_COOKIE_WANTED,
                         error, reply);
        return;
    }
    struct lease *lease = find_lease(device, cookie);
    struct channel *channel = channel_find_serial(device, cookie);
    if (channel && channel->is_tap && error && error != ECONNRESET) {
        roce_session_refused(device, channel);
    } else if (channel) {
        channel_set_id(device, channel, reply ? reply->first : 0);
        channel_show_streams(device, channel);
    } else if (lease && error != ECONNRESET) {
        resumed_lease(device, lease, reply);
    }
    if (error && error != ECONNRESET) {
        device_log(device, "agent did not resume: %s", strerror(error));
    }
    if (device->n_resuming && !--device->n_resuming
        && error != ECONNRESET) {
        finish_resuming(device);
    }
}

static void
handle_neighbour(void *device_, const struct port_msg_neighbour *msg)
{
    struct device *device = device_;

    if (device->ops->neighbour) {
        device->ops->neighbour(device->aux, msg->gid, msg->mac);
    }
}

static void
handle_vm_settings(void *device_, const struct port_msg_vm_settings *msg)
{
    struct device *device = device_;

    if (device->ops->settings) {
        device->ops->settings(device->aux, msg->doorbells, msg->max_pause_us);
    }
}

static void
handle_vm_dhcp(void *device_, const struct port_msg_vm_dhcp *msg)
{
    struct device *device = device_;

    if (device->ops->dhcp) {
        device->ops->dhcp(device->aux, msg);
    }
}

static void
handle_vm_disks(void *device_, const struct port_msg_vm_disks *msg)
{
    struct device *device = device_;

    if (device->ops->disks) {
        device->ops->disks(device->aux, &msg->answer);
    }
}

static void
handle_vm_routes(void *device_, const struct port_msg_vm_routes *msg)
{
    struct device *device = device_;

    if (device->ops->routes) {
        device->ops->routes(device->aux, msg);
    }
}

static void
handle_no_room(void *device)
{
    refusal_report_resource(device, "open a channel to a peer", EMFILE);
}

static void
handle_down(void *device_)
{
    struct device *device = device_;

    device->down = true;
    device->n_resuming = 0;
    for (int i = 0; i < N_LEASE_KINDS; i++) {
        device->quotas[i].asked = false;
    }
    pthread_cond_broadcast(&device->cond);      /* Who waits for its word. */
}

const struct attach_ops session_attach_ops = {
    .hello = handle_hello,
    .attrs = handle_attrs,
    .leased = handle_leased,
    .channel = channel_handle_new,
    .no_room = handle_no_room,
    .lane = channel_lanes_handle_new,
    .stream = channel_handle_stream,
    .host_lost = channel_handle_host_lost,
    .bound = channel_handle_bound,
    .answer = channel_handle_answer,
    .revoke = channel_handle_revoke,
    .removed = handle_removed,
    .resolved = ud_handle_resolved,
    .hca_channel = shadow_handle_channel,
    .hca_qp = shadow_handle_qp,
    .hca_key = shadow_handle_key,
    .hca_again = shadow_handle_again,
    .transport = hca_transport_handle,
    .peer_gids = ud_handle_peer_gids,
    .members = ud_handle_members,
    .answered = answer_handle,
    .cm = cm_handle,
    .marks = channel_handle_marks,
    .neighbour = handle_neighbour,
    .vm_settings = handle_vm_settings,
    .vm_dhcp = handle_vm_dhcp,
    .vm_routes = handle_vm_routes,
    .vm_disks = handle_vm_disks,
    .vm_leave = handover_handle_answer,
    .vm_stale = tell_port_changed,
    .roce_link = roce_session_handle_link,
    .direct = direct_handle,
    .rate = pacer_handle_rate,
    .down = handle_down,
};

/* Frees what the session left. */
void
session_uninit(struct device *device)
{
    while (!list_is_empty(&device->channels)) {
        channel_close(device, LIST_ELEMENT(device->channels.next,
                                           struct channel, node));
    }
    channel_reap(device);
    pacer_lift(device);
    LIST_FOR_EACH_POP (struct lease, lease, node, &device->leases) {
        free(lease);
    }
}
