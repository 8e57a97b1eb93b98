/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/handlers.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "agent/channel/channel.h"
#include "agent/channel/direct.h"
#include "agent/channel/far-hca.h"
#include "agent/channel/far-statistics.h"
#include "agent/channel/far-transport.h"
#include "agent/channel/native-channel.h"
#include "agent/channel/roce-channel.h"
#include "agent/cm/cm.h"
#include "agent/connect/connect.h"
#include "agent/connect/far-move.h"
#include "agent/connect/hca-relay.h"
#include "agent/connect/marks.h"
#include "agent/gateway/vm-arrays.h"
#include "agent/port/counters-page.h"
#include "agent/port/outdated.h"
#include "agent/port/pins.h"
#include "agent/port/refusals.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/stuck-vms.h"
#include "agent/port/vm-session.h"
#include "agent/report/qp-failures.h"
#include "agent/stream/guest-socket.h"
#include "agent/ud/mcast.h"
#include "agent/ud/neighbour.h"
#include "agent/ud/resolve.h"
#include "openvswitch/vlog.h"
#include "util.h"
#include "wire/direct.h"
#include "uuid.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_handlers);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* HELLO. */

/* Returns 0 if 'fd' is a pidfd of process 'pid', EPERM if it is not, or why
 * that cannot be found out.  Others are not asked: some have so much to say of
 * themselves that it takes the kernel a second. */
static int
check_pidfd(int fd, pid_t pid)
{
    char name[32] = "", link[32];

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, name, sizeof name - 1) < 0
        || (strcmp(name, "anon_inode:[pidfd]")
            && strncmp(name, "pidfd:[", 7))) {  /* Since Linux 6.9. */
        return EPERM;
    }
    char *path = xasprintf("/proc/self/fdinfo/%d", fd);
    FILE *stream = fopen(path, "re");
    int error = stream ? EPERM : errno;
    bool match = false;
    char line[128];
    long int n;

    while (!match && stream && fgets(line, sizeof line, stream)) {
        match = sscanf(line, "Pid: %ld", &n) == 1 && n > 0 && n == pid;
    }
    if (stream) {
        fclose(stream);
    }
    free(path);
    return match ? 0 : error;
}

/* Returns true if 'port' has as many programs as it may.  Connections that
 * have not said hello and readers of sysfs are limited when they are accepted,
 * and must not take a program's place. */
static bool
is_full(const struct port *port)
{
    const struct session *s;
    size_t n = 0;

    if (port->n_sessions <= port->options.max_sessions) {
        return false;
    }
    LIST_FOR_EACH (s, node, &port->sessions) {
        n += s->greeted && !s->reader;
    }
    return n >= port->options.max_sessions;
}

/* Returns 0 if 's' may have the session that 'msg' asks for, else what its
 * guest is told. */
static int
check_hello(const struct session *s, const struct port_msg_hello *msg,
            int pidfd)
{
    if (msg->magic != PORT_MSG_MAGIC) {
        return EPROTO;
    }
    if (msg->version_min > PORT_MSG_VERSION_STALE
        || outdated_refuses_hello(s, msg)) {
        return EPROTONOSUPPORT;
    }
    int error = pidfd < 0 ? 0 : check_pidfd(pidfd, s->pid);
    if (error) {
        return error;
    }
    if (!(msg->hdr.flags & PORT_HELLO_TRAFFIC) && is_full(s->port)) {
        return EUSERS;
    }
    return 0;
}

static void
process_ended(struct event_source *source, uint32_t events OVS_UNUSED)
{
    session_kill(CONTAINER_OF(source, struct session, process));
}

static void
handle_hello(struct session *s, const struct port_msg_hdr *hdr, int fds[])
{
    const struct port_msg_hello *msg = (const struct port_msg_hello *) hdr;
    struct uuid uuid;
    int pages[2];

    if (s->greeted) {
        session_violation(s, "a second hello");
        return;
    }
    session_set_comm(s, msg->comm);
    int error = check_hello(s, msg, fds[0]);
    if (!error && fds[0] >= 0) {
        error = events_add(&s->process, fds[0], EPOLLIN, process_ended);
    }
    if (!error) {
        fds[0] = -1;
        error = pins_join(s);
    }
    if (!error) {
        error = counters_page_init(s, hdr->flags & PORT_HELLO_VM, &pages[0]);
    }
    if (error) {
        s->port->n_refused++;
        VLOG_INFO_RL(&rl, "%s: refusing pid %ld (%s): %s", s->port->name,
                     (long int) s->pid, s->comm, ovs_strerror(error));
        session_send_error(s, hdr, error);
        session_close(s);
        return;
    }

    s->greeted = true;
    s->hca = (hdr->flags & PORT_HELLO_HCA) != 0;
    s->resumes = (hdr->flags & PORT_HELLO_RESUMES) != 0;
    uuid_generate(&uuid);
    memcpy(s->ticket_id, &uuid, sizeof s->ticket_id);
    struct port_msg_hello_reply reply = {
        .magic = PORT_MSG_MAGIC,
        .version = MIN(msg->version_max, PORT_MSG_VERSION_STALE),
        .pins_slot = s->pins_slot,
        .session = s->id,
        .counters_rows = s->n_rows,
        .namespace_id = s->port->namespace_id,
    };
    port_msg_init(&reply.hdr, PORT_MSG_HELLO, sizeof reply, hdr->xid);
    if (hdr->flags & PORT_HELLO_VM) {
        vm_session_begin(s);
        s->vm->takes_stale = msg->version_max >= PORT_MSG_VERSION_STALE;
        stuck_vms_update(s->port);
    }
    if (s->vm && hdr->flags & PORT_HELLO_ROCE) {
        s->roce = xzalloc(sizeof *s->roce);
    }
    if (port_check_vm(s->port)) {
        registry_refresh_port_soon(s->port->name);
    }
    s->direct = (hdr->flags & PORT_HELLO_DIRECT) != 0;
    s->makes_sockets = (hdr->flags & PORT_HELLO_SOCKETS) != 0;
    s->reader = (hdr->flags & PORT_HELLO_TRAFFIC) != 0;
    pages[1] = s->port->pins.fd;
    session_send(s, &reply, sizeof reply, pages, 2);
    close(pages[0]);
    VLOG_DBG("%s: session %"PRIu32" of pid %ld (%s)", s->port->name, s->id,
             (long int) s->pid, s->comm);
}

static void
handle_attrs(struct session *s, const struct port_msg_hdr *hdr,
             int fds[] OVS_UNUSED)
{
    struct port_msg_attrs_reply reply;

    if (!s->reader && !rate_limit_tell(s)) {
        return;
    }
    memset(&reply, 0, sizeof reply);
    port_msg_init(&reply.hdr, PORT_MSG_ATTRS, sizeof reply, hdr->xid);
    reply.hdr.flags = s->port->options.fail_fast ? PORT_ATTRS_FAIL_FAST : 0;
    port_get_attrs(s->port, &reply);
    native_offer(s);
    direct_tell_session(s);
    vm_session_tell_settings(s);
    session_send(s, &reply, sizeof reply, NULL, 0);
    roce_channel_offer(s);
}

/* Rows of counters pages whose reading costs as much as one message. */
#define ROWS_PER_CALL 256

static void
handle_traffic(struct session *s, const struct port_msg_hdr *hdr,
               int fds[] OVS_UNUSED)
{
    struct port *port = s->port;
    struct traffic paths[N_TRAFFIC], sum = { 0 };
    struct session *each;

    memcpy(paths, port->past, sizeof paths);
    LIST_FOR_EACH (each, node, &port->sessions) {
        counters_page_sample(each, paths);
    }
    port_charge(port, (port->qps.n_qpns + port->n_sessions) / ROWS_PER_CALL);
    for (size_t i = 0; i < N_TRAFFIC; i++) {
        traffic_add(&sum, &paths[i]);
    }

    struct port_msg_traffic_reply reply = {
        .tx_bytes = sum.tx_bytes,
        .tx_messages = sum.tx_messages,
        .rx_bytes = sum.rx_bytes,
        .rx_messages = sum.rx_messages,
        .retries = sum.retries,
        .rnr_naks = sum.rnr_naks,
        .tx_drops = sum.tx_drops,
        .rx_drops = sum.rx_drops,
    };
    port_msg_init(&reply.hdr, PORT_MSG_TRAFFIC, sizeof reply, hdr->xid);
    session_send(s, &reply, sizeof reply, NULL, 0);
}

/* LEASE. */

/* How many of 'count' are granted where 'room' are left of a port's limit: not
 * all to the first who asks for a large block. */
static uint32_t
fair_share(uint32_t count, uint32_t room)
{
    return MIN(count, MIN(room, MAX(1, room / 8)));
}

/* Leases QP numbers to 's' and stores the lease into '*lease'.  'exact': all
 * of 'count' or nothing.  Returns 0 or a positive errno. */
static int
lease_qps(struct session *s, uint32_t first, uint32_t count, bool exact,
          struct lease *lease)
{
    struct port *port = s->port;
    uint32_t max_qp = port->options.max_qp;
    uint32_t room = max_qp > port->qps.n_qpns ? max_qp - port->qps.n_qpns : 0;
    uint32_t granted = (exact ? MIN(count, room)
                        : MIN(fair_share(count, room), LEASE_MAX_BLOCK));
    struct lease *l;

    if (!count) {
        return EINVAL;
    }
    if (!granted || (exact && granted != count)) {
        return ENOMEM;
    }
    int error = lease_take(&port->qps, first, granted, s, &l);
    if (error) {
        return error;
    }
    if (!counters_page_take_rows(s, l)) {
        lease_release(&port->qps, l->first, s);
        return ENOMEM;
    }
    s->n_qps += granted;
    *lease = *l;
    return 0;
}

/* The same for quota, of which 'used' is leased over all sessions. */
static int
lease_quota(uint32_t *port_used, uint32_t *session_used, uint32_t max,
            uint32_t count, bool exact, struct lease *lease)
{
    uint32_t room = max > *port_used ? max - *port_used : 0;
    uint32_t granted = exact ? MIN(count, room) : fair_share(count, room);

    if (!count) {
        return EINVAL;
    }
    if (!granted || (exact && granted != count)) {
        return ENOMEM;
    }
    *port_used += granted;
    *session_used += granted;
    *lease = (struct lease) { .count = granted };
    return 0;
}

static int
take_lease(struct session *s, uint32_t kind, uint32_t first, uint32_t count,
           bool exact, struct lease *lease)
{
    struct port *port = s->port;

    switch (kind) {
    case PORT_LEASE_QP:
        return lease_qps(s, first, count, exact, lease);
    case PORT_LEASE_CQ:
        return lease_quota(&port->n_cqs, &s->n_cqs, port->options.max_cq,
                           count, exact, lease);
    case PORT_LEASE_MR:
        return lease_quota(&port->n_mrs, &s->n_mrs, port->options.max_mr,
                           count, exact, lease);
    default:
        return EINVAL;
    }
}

/* Returns a number that no agent of this host gave a ticket before: less than
 * 2^20 are made in a millisecond. */
static uint64_t
next_serial(void)
{
    static uint64_t n;

    return (registry_get_generation() << 20) + n++;
}

static void
send_lease(struct session *s, const struct port_msg_hdr *request,
           uint32_t kind, const struct lease *lease)
{
    struct port_msg_lease_reply reply = {
        .kind = kind,
        .first = lease->first,
        .count = lease->count,
        .row = lease->row,
    };
    struct ticket_body body = {
        .version = TICKET_VERSION,
        .kind = TICKET_LEASE,
        .lease_kind = kind,
        .vlan = s->port->vlan,
        .first = lease->first,
        .count = lease->count,
        .generation = registry_get_generation(),
        .namespace_id = s->port->namespace_id,
        .serial = next_serial(),
    };
    bool is_first = !s->granted;

    memcpy(body.port, s->port->ticket_id, TICKET_ID_SIZE);
    memcpy(body.session, s->ticket_id, TICKET_ID_SIZE);
    s->granted = true;
    port_msg_init(&reply.hdr, request->type, sizeof reply, request->xid);
    ticket_make(registry_get_key(), &body, &reply.ticket);
    session_send(s, &reply, sizeof reply, NULL, 0);
    if (s->resumes && is_first) {
        roce_channel_offer(s);
    }
}

static void
handle_lease(struct session *s, const struct port_msg_hdr *hdr,
             int fds[] OVS_UNUSED)
{
    const struct port_msg_lease *msg = (const struct port_msg_lease *) hdr;
    struct lease lease;
    int error = take_lease(s, msg->kind, msg->first, msg->count,
                           msg->first != 0, &lease);
    if (error) {
        session_send_error(s, hdr, error);
    } else {
        send_lease(s, hdr, msg->kind, &lease);
    }
}

static void
release_qps(struct session *s, uint32_t first)
{
    struct lease *lease = lease_lookup(&s->port->qps, first);

    if (!lease || lease->first != first || lease->owner != s) {
        session_violation(s, "release of QP numbers from 0x%x, which it "
                          "does not have", first);
        return;
    }
    for (uint32_t i = 0; i < lease->count; i++) {
        resolve_qp_gone(s, lease->first + i);
    }
    connect_lease_gone(s, lease);
    counters_page_release_rows(s, lease);
    s->n_qps -= lease->count;
    lease_release(&s->port->qps, first, s);
}

static void
release_quota(struct session *s, uint32_t *port_used, uint32_t *session_used,
              uint32_t count)
{
    if (count > *session_used) {
        session_violation(s, "release of %"PRIu32" objects' quota, more than "
                          "the %"PRIu32" it has", count, *session_used);
        return;
    }
    *session_used -= count;
    *port_used -= count;
}

static void
handle_release(struct session *s, const struct port_msg_hdr *hdr,
               int fds[] OVS_UNUSED)
{
    const struct port_msg_release *msg
        = (const struct port_msg_release *) hdr;

    switch (msg->kind) {
    case PORT_LEASE_QP:
        release_qps(s, msg->first);
        break;
    case PORT_LEASE_CQ:
        release_quota(s, &s->port->n_cqs, &s->n_cqs, msg->count);
        break;
    case PORT_LEASE_MR:
        release_quota(s, &s->port->n_mrs, &s->n_mrs, msg->count);
        break;
    default:
        session_violation(s, "release of an unknown kind");
        break;
    }
}

/* RESUME. */

/* Makes 's' the heir of the session that 'body' was granted to.  All tickets
 * of a session must be of one. */
static int
adopt_ticket_id(struct session *s, const struct ticket_body *body)
{
    const struct session *other;

    if (!memcmp(s->ticket_id, body->session, TICKET_ID_SIZE)) {
        return 0;
    }
    if (s->granted) {
        return EACCES;
    }
    LIST_FOR_EACH (other, node, &s->port->sessions) {
        if (other != s
            && !memcmp(other->ticket_id, body->session, TICKET_ID_SIZE)) {
            return EEXIST;
        }
    }
    memcpy(s->ticket_id, body->session, TICKET_ID_SIZE);
    return 0;
}

static int
check_ticket(struct session *s, const struct port_msg_resume *msg,
             struct ticket_body *body)
{
    const struct port *port = s->port;
    int error = ticket_open(registry_get_key(), &msg->ticket, body);

    if (error) {
        return error;
    }
    if (memcmp(body->port, port->ticket_id, TICKET_ID_SIZE)) {
        return EACCES;
    }
    /* A central change of VLAN keeps connections, whose tickets then have the
     * old one.  The path decision checks the pair's present VLANs. */
    if (body->kind == TICKET_CHANNEL && body->vlan != port->vlan
        && !port->defined) {
        return ENETUNREACH;
    }
    return adopt_ticket_id(s, body);
}

/* Takes back what the ticket that says 'body' was for.  Returns 0 or a
 * positive errno. */
static int
resume_lease(struct session *s, const struct port_msg_hdr *hdr,
             const struct ticket_body *body)
{
    void *serial = (void *) (uintptr_t) body->serial;
    struct lease lease;

    if (hmapx_contains(&s->presented, serial)) {
        return EEXIST;
    } else if (hmapx_count(&s->presented) > UINT16_MAX) {
        return ENOSPC;          /* No program has so many. */
    }
    int error = take_lease(s, body->lease_kind, body->first, body->count,
                           true, &lease);
    if (!error) {
        hmapx_add(&s->presented, serial);
        send_lease(s, hdr, body->lease_kind, &lease);
    }
    return error;
}

static int
resume_channel(struct session *s, const struct port_msg_resume *msg,
               const struct ticket_body *body)
{
    struct channel *c;
    int error = channel_resume(s, body, msg->hdr.flags, &c);

    if (!error) {
        struct port_msg_lease_reply reply = { .kind = 0, .first = c->id,
                                              .count = 1 };

        s->granted = true;
        port_msg_init(&reply.hdr, msg->hdr.type, sizeof reply, msg->hdr.xid);
        reply.ticket = msg->ticket;
        session_send(s, &reply, sizeof reply, NULL, 0);
        channel_send_peer_gids(c);
        far_channel_tell_of_host(c);
        far_hca_send_again(c);
        if (c->path == PORT_PATH_HCA) {
            far_move_recheck(c);        /* The uplink may be gone, and 'c'. */
        }
    }
    return error;
}

/* Says no to a ticket.  One that is forged or was another's is worth a
 * warning; others are out of date at worst. */
static void
refuse_ticket(struct session *s, const struct port_msg_hdr *hdr, int error)
{
    enum vlog_level level = error == EACCES ? VLL_WARN : VLL_INFO;

    s->port->n_tickets_refused++;
    roce_channel_ticket_refused(s);
    VLOG_RL(&rl, level, "%s: session %"PRIu32" of pid %ld (%s) cannot resume: "
            "%s", s->port->name, s->id, (long int) s->pid, s->comm,
            error == EACCES ? "the ticket is forged, or another's"
            : error == EEXIST ? "the ticket was used already"
            : ovs_strerror(error));
    session_send_error(s, hdr, error);
}

static void
handle_resume(struct session *s, const struct port_msg_hdr *hdr,
              int fds[] OVS_UNUSED)
{
    const struct port_msg_resume *msg = (const struct port_msg_resume *) hdr;
    struct ticket_body body;
    int error = check_ticket(s, msg, &body);

    if (!error) {
        error = (body.kind == TICKET_CHANNEL ? resume_channel(s, msg, &body)
                 : body.kind == TICKET_LEASE ? resume_lease(s, hdr, &body)
                 : EINVAL);
    }
    if (error) {
        refuse_ticket(s, hdr, error);
    }
}

/* Connecting. */

static void
handle_disconnect(struct session *s, const struct port_msg_hdr *hdr,
                  int fds[] OVS_UNUSED)
{
    const struct port_msg_disconnect *msg = (const void *) hdr;

    qp_failures_collect(s);     /* While the wish still has its reason. */
    resolve_qp_gone(s, msg->qpn);
    connect_handle_disconnect(s, msg);
}

/* Multicast. */

static void
handle_attach(struct session *s, const struct port_msg_hdr *hdr,
              int fds[] OVS_UNUSED)
{
    const struct port_msg_attach *msg = (const struct port_msg_attach *) hdr;
    const struct lease *lease = lease_lookup(&s->port->qps, msg->qpn);

    if (!lease || lease->owner != s) {
        session_violation(s, "%s of QP 0x%x, which it does not have",
                          port_msg_type_name(hdr->type), msg->qpn);
        return;
    }
    session_send_error(s, hdr, (msg->mgid[0] != 0xff ? EINVAL
                                : hdr->type == PORT_MSG_ATTACH
                                ? mcast_attach(s, msg->mgid)
                                : mcast_detach(s, msg->mgid)));
}

/* The table. */

static const struct handler {
    uint16_t type;
    session_handler *handle;
} handlers[] = {
    { PORT_MSG_HELLO, handle_hello },
    { PORT_MSG_ATTRS, handle_attrs },
    { PORT_MSG_TRAFFIC, handle_traffic },
    { PORT_MSG_LEASE, handle_lease },
    { PORT_MSG_RESUME, handle_resume },
    { PORT_MSG_ATTACH, handle_attach },
    { PORT_MSG_DETACH, handle_attach },
    { PORT_MSG_RELEASE, handle_release },
    { PORT_MSG_CONNECT, connect_handle_connect },
    { PORT_MSG_DISCONNECT, handle_disconnect },
    { PORT_MSG_BROKEN, channel_handle_broken },
    { PORT_MSG_FAILED, qp_failures_handle },
    { PORT_MSG_HELD_STREAM, far_statistics_handle_held },
    { PORT_MSG_SOCKET, guest_socket_handle },
    { PORT_MSG_RESOLVE, resolve_handle },
    { PORT_MSG_WANT_LANE, channel_handle_want_lane },
    { PORT_MSG_HCA_QP, hca_relay_handle_qp },
    { PORT_MSG_HCA_KEY, hca_relay_handle_key },
    { PORT_MSG_TRANSPORT, far_transport_handle },
    { PORT_MSG_CM_LISTEN, cm_handle_listen },
    { PORT_MSG_CM_LOOKUP, cm_handle_lookup },
    { PORT_MSG_CM, cm_handle_message },
    { PORT_MSG_MARKS, marks_handle },
    { PORT_MSG_DIRECT_SHARE, direct_handle },
    { PORT_MSG_DIRECT_UNSHARE, direct_handle },
    { PORT_MSG_ROCE_DENIED, roce_channel_handle_denied },
    { PORT_MSG_ROCE_TAP, roce_channel_handle_tap },
    { PORT_MSG_VM_STATE, stuck_vms_handle_state },
    { PORT_MSG_VM_STALE, vm_session_handle_stale },
    { PORT_MSG_VM_DISKS, vm_arrays_handle_question },
    { PORT_MSG_NEIGHBOUR, neighbour_handle },
    { PORT_MSG_VM_LEAVE, connect_handle_vm_leave },
};

/* Handles a message of valid form from 's'. */
void
handlers_handle(struct session *s, const struct port_msg_hdr *hdr, int fds[])
{
    if (!s->greeted && hdr->type != PORT_MSG_HELLO) {
        session_violation(s, "%s before hello",
                          port_msg_type_name(hdr->type));
        return;
    }
    if (s->reader && hdr->type != PORT_MSG_ATTRS
        && hdr->type != PORT_MSG_TRAFFIC) {
        session_violation(s, "%s from a reader of sysfs",
                          port_msg_type_name(hdr->type));
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(handlers); i++) {
        if (handlers[i].type == hdr->type) {
            handlers[i].handle(s, hdr, fds);
            return;
        }
    }
    session_violation(s, "no handler for %s", port_msg_type_name(hdr->type));
}

/* 's' is about to be destroyed: what it leased is free again. */
void
handlers_session_gone(struct session *s)
{
    counters_page_sample(s, s->port->past);
    refusals_session_gone(s);
    lease_release_all(&s->port->qps, s);
    s->port->n_cqs -= s->n_cqs;
    s->port->n_mrs -= s->n_mrs;
    vm_session_end(s);
    stuck_vms_update(s->port);
}
