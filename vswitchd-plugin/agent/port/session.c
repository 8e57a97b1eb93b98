/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/session.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/config/vm-user.h"
#include "agent/port/counters-page.h"
#include "agent/port/pins.h"
#include "base/fd-msg.h"
#include "hash.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "wire/port-msg-socket.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_session);

/* A packet that waits for room in the socket. */
struct session_packet {
    struct ovs_list node;
    struct backlog_account *account;    /* NULL for the session's own. */
    size_t size;
    size_t n_fds;
    int fds[PORT_MSG_MAX_FDS];  /* Ours. */
    uint8_t data[];
};

/* Connections beyond a port's max-sessions that may wait for a polite
 * refusal. */
#define SLACK_SESSIONS 16

const struct port_observer *port_observer;

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

static struct hmap all_sessions = HMAP_INITIALIZER(&all_sessions);
static struct ovs_list dead_sessions
    = OVS_LIST_INITIALIZER(&dead_sessions);
static uint32_t last_id;

/* Contains the overdrawn "struct backlog_account"s. */
static struct ovs_list floods = OVS_LIST_INITIALIZER(&floods);

static void update_events(struct session *);
static void socket_ready(struct event_source *, uint32_t events);

/* Life cycle. */

/* The process 'pid' connects again, so its end is not to be awaited: see
 * lose_socket(). */
static void
kill_lingering(const struct port *port, pid_t pid)
{
    struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->socket.fd < 0 && s->pid == pid) {
            session_kill(s);
        }
    }
}

static void
session_create(struct port *port, int fd)
{
    struct session *s = xzalloc(sizeof *s);
    struct ucred cred = { .pid = 0 };
    socklen_t cred_len = sizeof cred;

    s->port = port;
    s->since = time_msec();
    s->process.fd = -1;
    s->pins_slot = -1;
    ovs_list_init(&s->queue);
    ovs_list_init(&s->ends);
    hmap_init(&s->wishes);
    hmapx_init(&s->presented);
    hmap_init(&s->resolves);
    hmap_init(&s->resolves_by_qpn);
    ovs_list_init(&s->resolve_ages);
    ovs_list_init(&s->group_ages);
    ovs_list_init(&s->mcast_roles);
    ovs_strlcpy(s->comm, "?", sizeof s->comm);
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &cred_len)
        || events_group_add(&port->calls_group, &s->socket, fd, EPOLLIN,
                            socket_ready)) {
        hmap_destroy(&s->wishes);
        hmapx_destroy(&s->presented);
        hmap_destroy(&s->resolves);
        hmap_destroy(&s->resolves_by_qpn);
        free(s);
        close(fd);
        return;
    }
    if (port->gateway_for) {
        kill_lingering(port, cred.pid);
    }
    s->pid = cred.pid;
    s->uid = cred.uid;
    do {
        s->id = ++last_id;
    } while (!s->id || session_lookup(s->id));
    hmap_insert(&all_sessions, &s->id_node, hash_int(s->id, 0));
    ovs_list_push_back(&port->sessions, &s->node);
    port->n_sessions++;
    port->n_accepted++;
}

/* Frees the first packet that waits for 's'. */
static void
drop_packet(struct session *s)
{
    struct session_packet *packet
        = CONTAINER_OF(ovs_list_pop_front(&s->queue), struct session_packet,
                       node);

    for (size_t i = 0; i < packet->n_fds; i++) {
        close(packet->fds[i]);
    }
    s->n_queued--;
    if (packet->account) {
        backlog_refund(&s->port->backlog, packet->account,
                       sizeof *packet + packet->size, packet->n_fds);
    } else {
        s->n_own--;
        s->port->queued_bytes -= sizeof *packet + packet->size;
        s->port->queued_fds -= packet->n_fds;
    }
    free(packet);
}

static void
drop_queue(struct session *s)
{
    while (s->n_queued) {
        drop_packet(s);
    }
}

static void
close_source(struct event_source *source)
{
    int fd = source->fd;

    if (fd >= 0) {
        events_remove(source);
        close(fd);
    }
}

static void
session_destroy(struct session *s)
{
    port_observer->session_gone(s);
    counters_page_uninit(s);
    pins_leave(s);
    close_source(&s->socket);
    close_source(&s->process);
    drop_queue(s);
    hmap_destroy(&s->wishes);
    hmapx_destroy(&s->presented);
    hmap_remove(&all_sessions, &s->id_node);
    ovs_list_remove(&s->node);
    s->port->n_sessions--;
    free(s);
}

/* Ends 's' as soon as the main loop comes round.  It sends and receives
 * nothing any more. */
void
session_kill(struct session *s)
{
    if (!s->dead) {
        s->dead = true;
        ovs_list_push_back(&dead_sessions, &s->reap_node);
        poll_immediate_wake();
    }
}

/* The socket of 's' has failed.  A gateway's peers take the end of its session
 * for the end of its QPs on the adapter.  The kernel may close those after the
 * socket, so that session lasts until its process has ended. */
static void
lose_socket(struct session *s)
{
    if (s->port->gateway_for && s->process.fd >= 0) {
        close_source(&s->socket);
    } else {
        session_kill(s);
    }
}

/* Ends 's' once it has been sent what is queued for it. */
void
session_close(struct session *s)
{
    s->closing = true;
    if (s->n_queued) {
        update_events(s);
    } else {
        session_kill(s);
    }
}

/* Ends 's' because its guest broke the rules, as the arguments say. */
void
session_violation(struct session *s, const char *format, ...)
{
    if (s->dead) {
        return;
    }
    s->port->n_violations++;
    if (!VLOG_DROP_WARN(&rl)) {
        struct ds ds = DS_EMPTY_INITIALIZER;
        va_list args;

        va_start(args, format);
        ds_put_format_valist(&ds, format, args);
        va_end(args);
        VLOG_WARN("%s: closing session %"PRIu32" of pid %ld (%s): %s",
                  s->port->name, s->id, (long int) s->pid, s->comm,
                  ds_cstr(&ds));
        ds_destroy(&ds);
    }
    s->closing = true;
    session_kill(s);
}

/* Destroys the sessions that were killed, those too that die of it. */
void
session_reap(void)
{
    struct session *s;

    LIST_FOR_EACH_POP (s, reap_node, &dead_sessions) {
        session_destroy(s);
    }
}

/* Notes how the program calls itself. */
void
session_set_comm(struct session *s, const char guest_comm[16])
{
    for (size_t i = 0; i < sizeof s->comm - 1; i++) {
        unsigned char c = guest_comm[i];

        s->comm[i] = isgraph(c) || !c ? c : '_';
        if (!c) {
            break;
        }
    }
    s->comm[sizeof s->comm - 1] = '\0';
    if (!s->comm[0]) {
        strcpy(s->comm, "?");
    }
}

/* A pod chooses its own user, so that user proves nothing. */
static bool
has_vm_user(const struct session *s)
{
    return s->uid != VM_USER_NONE && s->uid == vm_user_get()
           && !port_is_of_pod(s->port);
}

/* May 's' hold a socket of the host's network, or does it get a relay? */
bool
session_may_hold_tcp(const struct session *s)
{
    const struct port_options *o = &s->port->options;

    return o->trust_host || (!o->trust_none && has_vm_user(s));
}

/* Returns whether 's' is the device of a VM, by its claim and by its user. */
bool
session_is_trusted_vm(const struct session *s)
{
    return s->vm && has_vm_user(s);
}

static bool
is_trusted_with_hca(const struct session *s)
{
    return s->port->options.hca_trusted
           || (session_is_trusted_vm(s) && port_lends_hca_to_vm(s->port));
}

/* Returns whether the operator lets 's' offload QPs to an HCA. */
bool
session_may_use_hca(const struct session *s)
{
    return !s->port->limit.rate && is_trusted_with_hca(s);
}

/* Returns whether 's' can and may use an HCA as a transport, where it keeps to
 * a rate limit. */
bool
session_may_use_transport(const struct session *s)
{
    return s->hca && is_trusted_with_hca(s);
}

/* Returns why 's' cannot use an HCA even if its port may, a constant, or NULL
 * if it can. */
const char *
session_why_no_hca(const struct session *s)
{
    if (!s->hca) {
        return s->vm ? "the device of the VM cannot open RDMA devices (it "
                       "needs libibverbs and a kernel with Landlock)"
                     : "the guest's program cannot open RDMA devices";
    }
    return port_may_use_hca(s->port) && !session_may_use_hca(s)
           ? "only the port's VM may use the HCA (options:hca=trusted lets "
             "its programs)" : NULL;
}

size_t
session_count(void)
{
    return hmap_count(&all_sessions);
}

struct session *
session_lookup(uint32_t id)
{
    struct session *s;

    HMAP_FOR_EACH_WITH_HASH (s, id_node, hash_int(id, 0), &all_sessions) {
        if (s->id == id) {
            return s;
        }
    }
    return NULL;
}

/* Accepting. */

/* Kept open so that a connection can be accepted, and refused with a reason,
 * when the agent has no other descriptor. */
static int spare_fd = -1;

/* Answers the HELLO of the new connection 'fd' with 'error' without waiting
 * for it, and closes 'fd'.  An endpoint's first request has xid 1. */
static void
refuse_connection(struct port *port, int fd, int error)
{
    struct port_msg_hdr reply;
    char byte;

    port->n_refused++;
    port_msg_init(&reply, PORT_MSG_HELLO, sizeof reply, 1);
    reply.status = error;

    /* An unread packet would make close() reset the connection. */
    shutdown(fd, SHUT_RD);
    recv(fd, &byte, 1, MSG_DONTWAIT);
    send(fd, &reply, sizeof reply, MSG_DONTWAIT | MSG_NOSIGNAL);
    close(fd);
}

/* Refuses a connection to 'port', which accept() could not take for want of
 * descriptors.  Returns false if even the spare one does not help. */
static bool
refuse_with_spare(struct port *port)
{
    if (spare_fd < 0) {
        return false;
    }
    close(spare_fd);

    int fd = accept4(port->listen_source.fd, NULL, NULL,
                     SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) {
        port_count_call(port);
        refuse_connection(port, fd, EMFILE);
    }
    spare_fd = eventfd(0, EFD_CLOEXEC);
    return fd >= 0;
}

/* Sets a descriptor aside for refusals, unless there is one. */
void
session_keep_spare(void)
{
    if (spare_fd < 0) {
        spare_fd = eventfd(0, EFD_CLOEXEC);
    }
}

/* Callback of a port's listening socket: accepts one connection. */
void
session_accept(struct event_source *listen_source,
               uint32_t events OVS_UNUSED)
{
    struct port *port = CONTAINER_OF(listen_source, struct port,
                                     listen_source);
    int fd = accept4(listen_source->fd, NULL, NULL,
                     SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (fd >= 0) {
        port_count_call(port);
        if (port->n_sessions >= port->options.max_sessions + SLACK_SESSIONS) {
            refuse_connection(port, fd, EUSERS);
        } else {
            session_create(port, fd);
        }
    } else if (errno == EMFILE || errno == ENFILE || errno == ENOMEM
               || errno == ENOBUFS) {
        VLOG_WARN_RL(&rl, "%s: accept: %s", port->name, ovs_strerror(errno));
        if (!refuse_with_spare(port)) {
            events_modify(listen_source, 0);
            port->accept_after = time_msec() + 500;
        }
    }
}

/* Sending. */

static void
update_events(struct session *s)
{
    bool read = !s->n_queued && !s->closing;

    events_modify(&s->socket, ((read ? EPOLLIN : 0)
                               | (s->n_queued || s->awaited ? EPOLLOUT : 0)));
}

/* Returns 0 or a positive errno, EAGAIN if there is no room. */
static int
send_packet(int fd, const void *packet, size_t size, const int fds[],
            size_t n_fds)
{
    struct fd_msg m;

    fd_msg_out(&m, packet, size, fds, n_fds);
    for (;;) {
        if (sendmsg(fd, &m.hdr, MSG_DONTWAIT | MSG_NOSIGNAL) >= 0) {
            return 0;
        } else if (errno != EINTR) {
            return errno == ENOBUFS || errno == ENOMEM ? EAGAIN : errno;
        }
    }
}

static void
flush_queue(struct session *s)
{
    while (s->n_queued && !s->dead) {
        struct session_packet *packet
            = CONTAINER_OF(ovs_list_front(&s->queue), struct session_packet,
                           node);
        int error = send_packet(s->socket.fd, packet->data, packet->size,
                                packet->fds, packet->n_fds);
        if (error == EAGAIN) {
            break;
        } else if (error) {
            lose_socket(s);
            return;
        }
        drop_packet(s);
    }
    if (!s->n_queued && s->closing) {
        session_kill(s);
    }
    update_events(s);
}

/* Precedes a verdict on a limit: sessions may have read meanwhile. */
static void
flush_port(struct port *port)
{
    struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->n_queued) {
            flush_queue(s);
        }
    }
}

/* Ends the session of 'port' for which most of its own packets wait. */
static void
end_most_silent(struct port *port)
{
    struct session *most = NULL;
    struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (!most || s->n_own > most->n_own) {
            most = s;
        }
    }
    session_violation(most, "%"PRIuSIZE" messages wait, more than for others "
                      "of its port, which is at its limit", most->n_own);
    drop_queue(most);
}

static bool
is_full(const struct port *port, size_t n_fds)
{
    return port->queued_bytes > SESSION_MAX_QUEUED_BYTES
           || port->queued_fds + n_fds > SESSION_MAX_QUEUED_FDS;
}

static size_t
get_queue_limit(const struct session *s)
{
    return SESSION_MAX_QUEUE + SESSION_QUEUE_PER_WISH * hmap_count(&s->wishes);
}

/* Lets one more packet of its own, with 'n_fds', wait for 's'.  May end 's' or
 * another session of its port. */
static void
make_room(struct session *s, size_t n_fds)
{
    if (s->n_own >= get_queue_limit(s)) {
        session_violation(s, "%"PRIuSIZE" messages wait and it does not read",
                          s->n_own);
    }
    if (is_full(s->port, n_fds)) {
        flush_port(s->port);
    }
    while (is_full(s->port, n_fds)) {
        end_most_silent(s->port);
    }
}

/* Returns the packet, which the caller must charge. */
static struct session_packet *
enqueue(struct session *s, const void *data, size_t size, const int fds[],
        size_t n_fds)
{
    struct session_packet *packet = xmalloc(sizeof *packet + size);

    packet->account = NULL;
    packet->size = size;
    packet->n_fds = 0;
    memcpy(packet->data, data, size);
    for (size_t i = 0; i < n_fds; i++) {
        int fd = fcntl(fds[i], F_DUPFD_CLOEXEC, 0);
        if (fd < 0) {
            VLOG_WARN_RL(&rl, "%s: session %"PRIu32": no descriptor left for "
                         "its channel: %s", s->port->name, s->id,
                         ovs_strerror(errno));
            session_kill(s);
            break;
        }
        packet->fds[packet->n_fds++] = fd;
    }
    ovs_list_push_back(&s->queue, &packet->node);
    s->n_queued++;
    update_events(s);
    return packet;
}

/* Returns false if 'packet' has to wait. */
static bool
try_send(struct session *s, const void *packet, size_t size, const int fds[],
         size_t n_fds)
{
    int error = s->dead ? 0
                : s->n_queued ? EAGAIN
                : send_packet(s->socket.fd, packet, size, fds, n_fds);

    if (error && error != EAGAIN) {
        lose_socket(s);
    }
    return error != EAGAIN;
}

/* Sends the 'size' bytes at 'data' with the 'n_fds' descriptors in 'fds',
 * which stay the caller's, now or when there is room.  Too many such packets
 * end 's', so no peer may be able to cause them at will. */
void
session_send(struct session *s, const void *data, size_t size,
             const int fds[], size_t n_fds)
{
    if (try_send(s, data, size, fds, n_fds)) {
        return;
    }
    make_room(s, n_fds);
    if (!s->dead) {
        struct session_packet *packet = enqueue(s, data, size, fds, n_fds);

        s->n_own++;
        s->port->queued_bytes += sizeof *packet + size;
        s->port->queued_fds += packet->n_fds;
    }
}

/* Sends as session_send() does, but too many packets end the subject of
 * 'cause' in place of 's'.  Without a subject, the caller must bound them. */
void
session_send_for(struct session *s, struct backlog_cause cause,
                 const void *data, size_t size, const int fds[], size_t n_fds)
{
    struct backlog *backlog = &s->port->backlog;

    if (s->n_queued && backlog_is_overdrawn(backlog, cause.gid)) {
        flush_port(s->port);
    }
    if (try_send(s, data, size, fds, n_fds)) {
        return;
    }

    bool is_overdrawn = backlog_is_overdrawn(backlog, cause.gid);
    struct session_packet *packet = enqueue(s, data, size, fds, n_fds);
    struct backlog_account *account = backlog_charge(
        backlog, s->id, cause, sizeof *packet + size, packet->n_fds);

    packet->account = account;
    if ((is_overdrawn || account->usage.n_packets > get_queue_limit(s))
        && ovs_list_is_empty(&account->flood_node)) {
        ovs_list_push_back(&floods, &account->flood_node);
    }
}

/* Returns true if 'peer_gid' may give 's' a further channel or lane. */
bool
session_has_room(const struct session *s, const uint8_t peer_gid[16])
{
    if (s->n_queued && !backlog_has_room(&s->port->backlog, peer_gid)) {
        flush_port(s->port);
    }
    return !s->n_queued || backlog_has_room(&s->port->backlog, peer_gid);
}

/* Returns true if 's' takes a packet of 'cause' that the caller could drop or
 * refuse.  It takes none while 'max_packets' of that cause wait. */
bool
session_takes(const struct session *s, struct backlog_cause cause,
              size_t max_packets)
{
    return backlog_count(&s->port->backlog, s->id, cause) < max_packets
           && session_has_room(s, cause.gid);
}

/* Returns a session for which too much of '*causep' waits, or NULL.  The
 * caller must end that subject. */
struct session *
session_take_flood(struct backlog_cause *causep)
{
    if (ovs_list_is_empty(&floods)) {
        return NULL;
    }

    struct backlog_account *account = CONTAINER_OF(
        ovs_list_pop_front(&floods), struct backlog_account, flood_node);
    ovs_list_init(&account->flood_node);
    *causep = account->cause;
    return session_lookup(account->session);
}

/* Answers 'request' with the positive errno 'error'. */
void
session_send_error(struct session *s, const struct port_msg_hdr *request,
                   int error)
{
    struct port_msg_hdr reply;

    port_msg_init(&reply, request->type, sizeof reply, request->xid);
    reply.status = error;
    session_send(s, &reply, sizeof reply, NULL, 0);
}

/* Has 's' much to read?  Then it catches up once it has. */
bool
session_is_behind(struct session *s)
{
    bool behind = s->n_queued >= SESSION_MAX_BEHIND;

    s->awaited = s->awaited || behind;
    return behind;
}

/* Receiving. */

/* Has the endpoint of 's' sent a message that still waits for its turn? */
bool
session_has_unread(const struct session *s)
{
    struct pollfd pollfd = { .fd = s->socket.fd, .events = POLLIN };

    return poll(&pollfd, 1, 0) > 0 && pollfd.revents & POLLIN;
}

/* Returns true if the endpoint of 's' has taken each packet sent to it. */
bool
session_has_read_all(const struct session *s)
{
    int n_bytes = 0;

    return !s->n_queued
           && (ioctl(s->socket.fd, TIOCOUTQ, &n_bytes) || !n_bytes);
}

/* Receives one packet, if there is one, and has it handled. */
static void
receive(struct session *s)
{
    union {
        struct port_msg_hdr hdr;
        char bytes[PORT_MSG_MAX_SIZE];
        uint64_t align;
    } packet;
    int fds[PORT_MSG_MAX_FDS] = { -1 };         /* A HELLO may have none. */
    struct fd_msg m;

    fd_msg_in(&m, &packet, sizeof packet, PORT_MSG_MAX_FDS);
    ssize_t size = recvmsg(s->socket.fd, &m.hdr,
                           MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (size < 0) {
        if (errno != EAGAIN && errno != EINTR) {
            lose_socket(s);
        }
        return;
    }
    port_count_call(s->port);

    /* 0 is the end, or an empty packet: even that can bring descriptors. */
    size_t n_fds = fd_msg_take(&m, fds);
    int error = (!size ? 0
                 : m.hdr.msg_flags & MSG_TRUNC ? EMSGSIZE
                 : m.hdr.msg_flags & MSG_CTRUNC ? EBADF
                 : port_msg_validate(&packet, size, n_fds,
                                     PORT_MSG_FROM_ENDPOINT));
    if (m.hdr.msg_flags & MSG_CTRUNC && !n_fds && !s->greeted
        && size == sizeof(struct port_msg_hello)
        && packet.hdr.type == PORT_MSG_HELLO) {
        /* The agent had no room for the pidfd. */
        s->port->n_refused++;
        VLOG_WARN_RL(&rl, "%s: refusing pid %ld: %s", s->port->name,
                     (long int) s->pid, ovs_strerror(EMFILE));
        session_send_error(s, &packet.hdr, EMFILE);
        session_close(s);
    } else if (m.hdr.msg_flags & MSG_CTRUNC && !n_fds
               && size == sizeof(struct port_msg_socket)
               && packet.hdr.type == PORT_MSG_SOCKET) {
        VLOG_WARN_RL(&rl, "%s: no direct stream: %s", s->port->name,
                     ovs_strerror(EMFILE));
    } else if (error) {
        session_violation(s, "malformed message of %"PRIdSIZE" bytes with "
                          "%"PRIuSIZE" descriptors (%s)", size, n_fds,
                          ovs_strerror(error));
    } else if (size) {
        port_observer->message(s, &packet.hdr, fds);
    } else {
        lose_socket(s);
    }
    for (size_t i = 0; i < n_fds; i++) {
        if (fds[i] >= 0) {
            close(fds[i]);
        }
    }
}

/* Callback of a session's socket. */
static void
socket_ready(struct event_source *source, uint32_t events)
{
    struct session *s = CONTAINER_OF(source, struct session, socket);

    if (s->dead) {
        return;
    }
    if (events & (EPOLLHUP | EPOLLERR)) {
        lose_socket(s);
        return;
    }
    if (events & EPOLLOUT) {
        flush_queue(s);
    }
    if (s->awaited && !s->n_queued && !s->dead) {
        s->awaited = false;
        update_events(s);
        port_observer->caught_up(s);
    }
    if (events & EPOLLIN && !s->dead && !s->closing && !s->n_queued) {
        receive(s);
    }
}

void
session_wait(void)
{
    session_keep_spare();
    if (!ovs_list_is_empty(&dead_sessions) || !ovs_list_is_empty(&floods)) {
        poll_immediate_wake();
    }
}
