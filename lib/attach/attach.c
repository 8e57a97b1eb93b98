/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "attach/attach.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "attach/sockets.h"
#include "base/fd-msg.h"
#include "base/high-fd.h"
#include "base/reserve.h"
#include "base/syscalls.h"
#include "base/tools.h"
#include "wire/port-msg-socket.h"

struct attach_request {
    struct list node;
    uint32_t xid;
    uint16_t type;
    uintptr_t cookie;
};

struct attach_packet {
    struct list node;
    int fd;                     /* To go along, owned; -1: none. */
    size_t size;
    uint8_t data[];
};

/* Prepares '*attach' for the port whose directory is 'port_dir'.  Returns 0,
 * ENAMETOOLONG or ENOMEM. */
int
attach_init(struct attach *attach, const char *port_dir,
            const struct attach_ops *ops, void *aux)
{
    struct sockaddr_un un;

    *attach = (struct attach) { .ops = ops, .aux = aux, .fd = -1,
                                .next_xid = 1 };
    list_init(&attach->requests);
    list_init(&attach->output);
    if (strlen(port_dir) + strlen("/sock") >= sizeof un.sun_path) {
        return ENAMETOOLONG;
    }
    if (asprintf(&attach->path, "%s/sock", port_dir) < 0) {
        attach->path = NULL;
        return ENOMEM;
    }
    return 0;
}

static void
free_packet(struct attach_packet *packet)
{
    list_remove(&packet->node);
    if (packet->fd >= 0) {
        close(packet->fd);
    }
    reserve_free(packet);
}

/* Closes the connection, tells those who wait for an answer, and the user. */
static void
attach_down(struct attach *attach)
{
    if (attach->fd < 0) {
        return;
    }
    close(attach->fd);
    attach->fd = -1;
    attach->state = ATTACH_DOWN;
    attach->vm_state_due = attach->direct_agreed = false;
    while (!list_is_empty(&attach->output)) {
        free_packet(LIST_ELEMENT(attach->output.next, struct attach_packet,
                                 node));
    }
    LIST_FOR_EACH_POP (struct attach_request, rq, node, &attach->requests) {
        if (rq->type == PORT_MSG_LEASE || rq->type == PORT_MSG_RESUME) {
            attach->ops->leased(attach->aux, rq->cookie, ECONNRESET, NULL);
        } else if (rq->type != PORT_MSG_HELLO && rq->type != PORT_MSG_ATTRS) {
            attach->ops->answered(attach->aux, rq->cookie, ECONNRESET);
        }
        reserve_free(rq);
    }
    attach->ops->down(attach->aux);
}

/* Closes the connection without a word to the user and frees what 'attach'
 * holds. */
void
attach_uninit(struct attach *attach)
{
    static const struct attach_ops quiet;

    if (attach->fd >= 0) {
        close(attach->fd);
        attach->fd = -1;
    }
    attach->ops = &quiet;
    while (!list_is_empty(&attach->output)) {
        free_packet(LIST_ELEMENT(attach->output.next, struct attach_packet,
                                 node));
    }
    LIST_FOR_EACH_POP (struct attach_request, rq, node, &attach->requests) {
        reserve_free(rq);
    }
    free(attach->path);
    attach->path = NULL;
}

/* Sends one packet.  Returns 0 or a positive errno. */
static int
send_packet(int sock, const struct attach_packet *packet)
{
    struct fd_msg m;
    ssize_t n;

    fd_msg_out(&m, packet->data, packet->size, &packet->fd, packet->fd >= 0);
    do {
        n = sys_sendmsg(sock, &m.hdr, MSG_DONTWAIT | MSG_NOSIGNAL);
    } while (n < 0 && errno == EINTR);
    return n < 0 ? errno : 0;
}

static void
flush_output(struct attach *attach)
{
    while (!list_is_empty(&attach->output)) {
        struct attach_packet *packet
            = LIST_ELEMENT(attach->output.next, struct attach_packet, node);
        int error = send_packet(attach->fd, packet);
        if (error == EAGAIN || error == ENOBUFS) {
            return;
        }
        if (error) {
            return;             /* attach_run() will see the end. */
        }
        free_packet(packet);
    }
}

/* Sends, now or when there is room, the 'size' bytes at 'data' and, unless it
 * is -1, 'fd', which becomes ours. */
static void
attach_send(struct attach *attach, const void *data, size_t size, int fd)
{
    struct attach_packet *packet
        = attach->fd >= 0 ? reserve_alloc(sizeof *packet + size) : NULL;

    if (!packet) {
        if (fd >= 0) {
            close(fd);
        }
        return;
    }
    packet->fd = fd;
    packet->size = size;
    memcpy(packet->data, data, size);
    list_push_back(&attach->output, &packet->node);
    flush_output(attach);
}

/* Sends the notice of 'size' bytes that begins with '*hdr', whose header is
 * filled here.  Lost if the agent is down: its successor is told everything
 * anew. */
void
attach_notify(struct attach *attach, struct port_msg_hdr *hdr,
              enum port_msg_type type, size_t size)
{
    port_msg_init(hdr, type, size, 0);
    attach_send(attach, hdr, size, -1);
}

/* The same, with a duplicate of 'fd' unless that is -1.  Lost, too, if the
 * process has no room for the duplicate. */
void
attach_notify_fd(struct attach *attach, struct port_msg_hdr *hdr,
                 enum port_msg_type type, size_t size, int fd)
{
    int copy = fd >= 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;

    if (copy >= 0 || fd < 0) {
        port_msg_init(hdr, type, size, 0);
        attach_send(attach, hdr, size, copy);
    }
}

/* As attach_notify(), with 'flags'. */
void
attach_notify_flags(struct attach *attach, struct port_msg_hdr *hdr,
                    enum port_msg_type type, size_t size, uint16_t flags)
{
    port_msg_init(hdr, type, size, 0);
    hdr->flags = flags;
    attach_send(attach, hdr, size, -1);
}

static void
attach_request(struct attach *attach, struct port_msg_hdr *hdr,
               enum port_msg_type type, size_t size, int fd,
               uintptr_t cookie)
{
    struct attach_request *rq = reserve_alloc(sizeof *rq);
    uint16_t flags = hdr->flags;

    if (!rq) {
        if (fd >= 0) {
            close(fd);
        }
        return;
    }
    rq->xid = attach->next_xid++;
    if (!attach->next_xid) {
        attach->next_xid = 1;
    }
    rq->type = type;
    rq->cookie = cookie;
    list_push_back(&attach->requests, &rq->node);
    port_msg_init(hdr, type, size, rq->xid);
    hdr->flags = flags;
    attach_send(attach, hdr, size, fd);
}

/* Stores a pidfd of this process in '*fdp', or -1 where there are none, as in
 * valgrind.  Returns 0 or a positive errno. */
int
attach_open_pidfd(int *fdp)
{
    *fdp = -1;
    if (tools_in_valgrind()) {
        return 0;
    }
    *fdp = (int) syscall(SYS_pidfd_open, getpid(), 0);
    if (*fdp < 0 && errno == EMFILE) {
        *fdp = high_fd_create(SYS_pidfd_open, getpid(), 0, 0);
    }
    return *fdp >= 0 || errno == ENOSYS || errno == EPERM ? 0 : errno;
}

static uint16_t
get_hello_flags(const struct attach *attach)
{
    return (attach->can_hca ? PORT_HELLO_HCA : 0)
           | (attach->can_roce ? PORT_HELLO_ROCE : 0)
           | (attach->can_direct ? PORT_HELLO_DIRECT : 0)
           | (attach->makes_sockets ? PORT_HELLO_SOCKETS : 0)
           | (attach->is_vm ? PORT_HELLO_VM : 0)
           | (attach->was_up ? PORT_HELLO_RESUMES : 0);
}

/* Connects to the agent and says hello; the rest happens in attach_run().
 * Returns 0 or a positive errno: ENOENT or ECONNREFUSED if no agent serves
 * the port, EACCES if we may not use it, EAGAIN if too many others wait for
 * an agent that is busy, or stopped. */
int
attach_connect(struct attach *attach)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };

    if (attach->fd >= 0) {
        return 0;
    }
    if (attach->has_left) {
        return ENOENT;
    }
    const int type = SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK;
    int fd = socket(AF_UNIX, type, 0);
    if (fd < 0 && errno == EMFILE) {
        fd = high_fd_create(SYS_socket, AF_UNIX, type, 0);
    }
    if (fd < 0) {
        return errno;
    }
    memcpy(un.sun_path, attach->path, strlen(attach->path) + 1);
    if (connect(fd, (struct sockaddr *) &un, sizeof un)) {
        int error = errno;
        close(fd);
        return error;
    }
    fd = high_fd_move(fd);
    int pidfd = -1;
    int error = attach_open_pidfd(&pidfd);
    if (error) {
        close(fd);
        return error;
    }

    struct port_msg_hello hello = {
        .hdr.flags = get_hello_flags(attach),
        .magic = PORT_MSG_MAGIC,
        .version_min = PORT_MSG_VERSION_OLDEST,
        .version_max = PORT_MSG_VERSION_STALE,
    };
    prctl(PR_GET_NAME, hello.comm);
    attach->fd = fd;
    attach->state = ATTACH_HELLO;
    attach_request(attach, &hello.hdr, PORT_MSG_HELLO, sizeof hello, pidfd,
                   0);
    return 0;
}

/* Ends the session, as if the port were removed, and begins no other. */
void
attach_leave(struct attach *attach)
{
    attach->has_left = true;
    attach->ops->removed(attach->aux);
    attach_down(attach);
}

/* Is there output that waits for the socket to become writable? */
bool
attach_wants_write(const struct attach *attach)
{
    return !list_is_empty(&attach->output) || attach->vm_state_due;
}

/* Has the agent yet to read something that it was sent? */
bool
attach_is_backlogged(const struct attach *attach)
{
    int n_bytes = 0;

    return attach->state == ATTACH_UP
           && !ioctl(attach->fd, TIOCOUTQ, &n_bytes) && n_bytes;
}

/* Asks for the MAC of the port that has 'gid'; if there is one, the answer
 * goes to ops->neighbour.  The question is dropped if the agent is away or
 * behind: a guest repeats it, and must not fill the queue. */
void
attach_ask_neighbour(struct attach *attach, const uint8_t gid[16])
{
    struct port_msg_neighbour msg = { .reserved = { 0 } };

    if (attach->is_vm && attach_is_greeted(attach)
        && !attach_wants_write(attach)) {
        memcpy(msg.gid, gid, sizeof msg.gid);
        attach_notify(attach, &msg.hdr, PORT_MSG_NEIGHBOUR, sizeof msg);
    }
}

/* The same for a guest's 'question'.  The answer goes to ops->vm_disks. */
void
attach_ask_disks(struct attach *attach, const struct disks_question *question)
{
    struct port_msg_vm_disks_question msg = { .question = *question };

    if (attach->is_vm && attach->state == ATTACH_UP && attach->stale_agreed
        && !attach_wants_write(attach)) {
        attach_notify(attach, &msg.hdr, PORT_MSG_VM_DISKS, sizeof msg);
    }
}

/* Sends the latest report once nothing else waits, so that at most one is
 * queued however many a guest causes. */
static void
send_vm_state(struct attach *attach)
{
    /* Another's port must not hear that a VM runs on it. */
    if (attach->vm_state_due && list_is_empty(&attach->output)
        && (attach->state == ATTACH_UP || !attach->port_id)) {
        struct port_msg_vm_state msg = attach->vm_state;

        attach->vm_state_due = false;
        attach_notify_flags(attach, &msg.hdr, PORT_MSG_VM_STATE, sizeof msg,
                            attach->vm_flags);
        attach->vm_flags &= ~PORT_VM_CRASHED;
    }
}

/* Reports the 'device_version' of a VM and its 'problem', or NULL, to this
 * agent and to its successors. */
void
attach_report_vm(struct attach *attach, uint32_t device_version,
                 const char *problem)
{
    struct port_msg_vm_state *state = &attach->vm_state;

    *state = (struct port_msg_vm_state) { .device_version = device_version,
                                          .presence = state->presence };
    snprintf(state->problem, sizeof state->problem, "%s",
             problem ? problem : "");
    attach->vm_state_due = attach->is_vm && attach_is_greeted(attach);
    send_vm_state(attach);
}

/* Sends 'is_stale' to an agent that knows VM_STALE. */
void
attach_report_stale(struct attach *attach)
{
    struct port_msg_vm_stale msg = { .is_stale = attach->is_stale };

    if (attach_is_greeted(attach) && attach->stale_agreed) {
        attach_notify(attach, &msg.hdr, PORT_MSG_VM_STALE, sizeof msg);
    }
}

/* Asks for a lease; of QP numbers, if 'first' is not 0, for those from
 * 'first' on.  The answer goes to ops->leased with 'cookie'. */
void
attach_lease(struct attach *attach, enum port_lease_kind kind, uint32_t first,
             uint32_t count, uintptr_t cookie)
{
    struct port_msg_lease msg = { .kind = kind, .first = first,
                                  .count = count };
    attach_request(attach, &msg.hdr, PORT_MSG_LEASE, sizeof msg, -1, cookie);
}

/* Attaches QP 'qpn' to the multicast group 'mgid' (PORT_MSG_ATTACH), or
 * detaches it (PORT_MSG_DETACH); the answer goes to ops->answered with
 * 'cookie'. */
void
attach_group(struct attach *attach, enum port_msg_type type, uint32_t qpn,
             const uint8_t mgid[16], uintptr_t cookie)
{
    struct port_msg_attach msg = { .qpn = qpn };

    memcpy(msg.mgid, mgid, sizeof msg.mgid);
    attach_request(attach, &msg.hdr, type, sizeof msg, -1, cookie);
}

/* Says that connection messages for 'own' are to come here, and what 'use' is
 * made of 'service', unless it is 0.  The answer goes to ops->answered with
 * 'cookie'. */
void
attach_listen(struct attach *attach, const uint8_t own[PORT_CM_ID_SIZE],
              uint32_t service, enum port_cm_use use, uintptr_t cookie)
{
    struct port_msg_cm_listen msg = { .service = service, .on = use };

    memcpy(msg.own, own, sizeof msg.own);
    attach_request(attach, &msg.hdr, PORT_MSG_CM_LISTEN, sizeof msg, -1,
                   cookie);
}

/* Asks what the switch knows of 'gid'; the answer goes to ops->answered with
 * 'cookie'. */
void
attach_look_up(struct attach *attach, const uint8_t gid[16], uintptr_t cookie)
{
    struct port_msg_cm_lookup msg = { .hdr.flags = 0 };

    memcpy(msg.gid, gid, sizeof msg.gid);
    attach_request(attach, &msg.hdr, PORT_MSG_CM_LOOKUP, sizeof msg, -1,
                   cookie);
}

/* Presents '*ticket', with PORT_RESUME_* 'flags'; the answer goes to
 * ops->leased with 'cookie'. */
void
attach_resume(struct attach *attach, const struct port_ticket *ticket,
              uint16_t flags, uintptr_t cookie)
{
    struct port_msg_resume msg = { .hdr.flags = flags, .ticket = *ticket };

    attach_request(attach, &msg.hdr, PORT_MSG_RESUME, sizeof msg, -1, cookie);
}

static struct attach_request *
find_request(struct attach *attach, const struct port_msg_hdr *hdr)
{
    LIST_FOR_EACH (struct attach_request, rq, node, &attach->requests) {
        if (rq->xid == hdr->xid && rq->type == hdr->type) {
            return rq;
        }
    }
    return NULL;
}

static void
handle_attrs(struct attach *attach, const struct port_msg_attrs_reply *reply)
{
    attach->state = ATTACH_UP;
    attach->was_up = true;
    attach->max_qp = reply->max_qp;
    attach->max_cq = reply->max_cq;
    attach->max_mr = reply->max_mr;
    send_vm_state(attach);
    attach->ops->attrs(attach->aux, reply);
}

/* Returns 0, or ENODEV if this is another port than before. */
static int
handle_port(struct attach *attach, const struct port_msg_vm_port *msg)
{
    if (attach->port_id && msg->id && attach->port_id != msg->id
        && attach->port_id != msg->former_id) {
        attach->has_left = true;
        attach->refused = ENODEV;
        attach->ops->removed(attach->aux);
        return ENODEV;
    }
    attach->port_id = msg->id ? msg->id : attach->port_id;
    return 0;
}

/* Handles the reply to one of our requests.  Returns 0, or EPROTO if there
 * was no such request or the agent does not want us: then 'fds' are not
 * taken. */
static int
handle_reply(struct attach *attach, const struct port_msg_hdr *hdr,
             const int *fds)
{
    struct attach_request *rq = find_request(attach, hdr);
    if (!rq) {
        return EPROTO;
    }
    uintptr_t cookie = rq->cookie;
    list_remove(&rq->node);
    reserve_free(rq);

    switch (hdr->type) {
    case PORT_MSG_HELLO: {
        struct port_msg_attrs attrs = { .hdr = { 0 } };
        attach->refused = hdr->status < 4096 ? hdr->status : EPROTO;
        if (hdr->status || attach->state != ATTACH_HELLO) {
            return EPROTO;
        }
        attach->state = ATTACH_ATTRS;

        const struct port_msg_hello_reply *hello = (const void *) hdr;
        attach->stale_agreed = hello->version >= PORT_MSG_VERSION_STALE;
        if (attach->is_stale) {
            attach_report_stale(attach);
        }
        attach->vm_detail[0] = '\0';
        attach->vm_state_due = attach->is_vm;
        send_vm_state(attach);
        attach->ops->hello(attach->aux, (const void *) hdr, fds);
        attach_request(attach, &attrs.hdr, PORT_MSG_ATTRS, sizeof attrs, -1,
                       0);
        return 0;
    }
    case PORT_MSG_ATTRS:
        if (hdr->status) {
            return EPROTO;
        }
        handle_attrs(attach, (const void *) hdr);
        return 0;

    case PORT_MSG_ATTACH:
    case PORT_MSG_DETACH:
    case PORT_MSG_CM_LISTEN:
    case PORT_MSG_CM_LOOKUP:
        attach->ops->answered(attach->aux, cookie, hdr->status);
        return 0;

    default:
        attach->ops->leased(attach->aux, cookie, hdr->status,
                            hdr->status ? NULL : (const void *) hdr);
        return 0;
    }
}

/* Answers SOCKET.  Returns false, and leaves 'listener' open, if this endpoint
 * has not offered that. */
static bool
send_socket(struct attach *attach, const void *packet, int listener)
{
    struct port_msg_socket msg;

    if (!attach->makes_sockets) {
        return false;
    }
    memcpy(&msg, packet, sizeof msg);

    int fd = sockets_make(&msg, listener);
    msg.error = fd < 0 ? -fd : 0;
    attach_send(attach, &msg, sizeof msg, fd < 0 ? -1 : fd);
    return true;
}

static int
handle_packet(struct attach *attach, const struct port_msg_hdr *hdr,
              const int *fds)
{
    if (hdr->xid) {
        return handle_reply(attach, hdr, fds);
    }
    switch (hdr->type) {
    case PORT_MSG_CHANNEL:
        attach->ops->channel(attach->aux, (const void *) hdr, fds);
        break;
    case PORT_MSG_LANE:
        attach->ops->lane(attach->aux, (const void *) hdr, fds[0]);
        break;
    case PORT_MSG_STREAM:
        attach->ops->stream(attach->aux, (const void *) hdr, fds[0]);
        break;
    case PORT_MSG_SOCKET:
        return send_socket(attach, hdr, fds[0]) ? 0 : EPROTO;
    case PORT_MSG_HOST_LOST:
        attach->ops->host_lost(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_BOUND:
        attach->ops->bound(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_ANSWER:
        attach->ops->answer(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_REVOKE:
        attach->ops->revoke(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_RESOLVED:
        attach->ops->resolved(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_HCA_CHANNEL:
        attach->ops->hca_channel(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_HCA_QP:
        attach->ops->hca_qp(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_HCA_KEY:
        attach->ops->hca_key(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_HCA_AGAIN:
        attach->ops->hca_again(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_TRANSPORT:
        attach->ops->transport(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_PEER_GIDS:
        attach->ops->peer_gids(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_MEMBERS:
        attach->ops->members(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_CM:
        attach->ops->cm(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_MARKS:
        attach->ops->marks(attach->aux, (const void *) hdr);
        break;
    case PORT_MSG_DIRECT_GROUP:
    case PORT_MSG_DIRECT_SHARE:
    case PORT_MSG_DIRECT_UNSHARE:
        if (!attach->can_direct) {
            return EPROTO;
        }
        attach->direct_agreed = true;
        attach->ops->direct(attach->aux, (const void *) hdr,
                            hdr->type == PORT_MSG_DIRECT_SHARE ? fds[0] : -1);
        break;
    case PORT_MSG_RATE:
        attach->ops->rate(attach->aux, (const void *) hdr, fds[0]);
        break;
    case PORT_MSG_ROCE_LINK:
        if (attach->can_roce) {
            attach->ops->roce_link(attach->aux, (const void *) hdr);
        }
        break;
    case PORT_MSG_NEIGHBOUR:
        if (attach->is_vm) {
            attach->ops->neighbour(attach->aux, (const void *) hdr);
        }
        break;
    case PORT_MSG_VM_LEAVE:
        if (attach->is_vm) {
            attach->ops->vm_leave(attach->aux, (const void *) hdr);
        }
        break;
    case PORT_MSG_VM_STALE:
        if (attach->is_vm) {
            attach->is_stale
                = ((const struct port_msg_vm_stale *) hdr)->is_stale != 0;
            attach->ops->vm_stale(attach->aux);
        }
        break;
    case PORT_MSG_VM_PORT:
        return handle_port(attach, (const void *) hdr);
    case PORT_MSG_VM_DETAIL:
        memcpy(attach->vm_detail, hdr + 1, sizeof attach->vm_detail - 1);
        break;
    case PORT_MSG_VM_SETTINGS:
        if (attach->is_vm) {
            attach->ops->vm_settings(attach->aux, (const void *) hdr);
        }
        break;
    case PORT_MSG_VM_DHCP:
        if (attach->is_vm) {
            attach->ops->vm_dhcp(attach->aux, (const void *) hdr);
        }
        break;
    case PORT_MSG_VM_ROUTES:
        if (attach->is_vm) {
            attach->ops->vm_routes(attach->aux, (const void *) hdr);
        }
        break;
    case PORT_MSG_VM_DISKS:
        if (attach->is_vm) {
            attach->ops->vm_disks(attach->aux, (const void *) hdr);
        }
        break;
    case PORT_MSG_CHANGED: {
        struct port_msg_attrs attrs = { .hdr = { 0 } };

        if (hdr->flags & PORT_CHANGED_REMOVED) {
            attach->ops->removed(attach->aux);
            break;
        }
        attach_request(attach, &attrs.hdr, PORT_MSG_ATTRS, sizeof attrs, -1,
                       0);
        break;
    }
    }
    return 0;
}

/* Says that the channel with 'id' could not be opened. */
void
attach_refuse_channel(struct attach *attach, uint32_t id)
{
    struct port_msg_broken msg = { .channel = id, .error = EMFILE };
    attach_notify(attach, &msg.hdr, PORT_MSG_BROKEN, sizeof msg);
}

/* The descriptors of 'packet', 'size' bytes, found no room in this process,
 * which is no reason to lose all that it has.  A channel is refused: others
 * may have wanted it.  A further lane, a peer's memory or the port's bucket
 * can be done without, and a stream is said to be over.  Returns false for
 * anything else. */
static bool
lose_descriptors(struct attach *attach, const void *packet, size_t size)
{
    struct port_msg_channel channel;
    struct port_msg_stream stream;
    struct port_msg_lane lane;
    struct port_msg_rate rate;
    struct port_msg_hdr hdr;

    memcpy(&hdr, packet, sizeof hdr);
    if (hdr.type == PORT_MSG_CHANNEL && size == sizeof channel) {
        memcpy(&channel, packet, sizeof channel);
        attach_refuse_channel(attach, channel.channel);
        if (attach->ops->no_room) {
            attach->ops->no_room(attach->aux);
        }
    } else if (hdr.type == PORT_MSG_HELLO && attach->state == ATTACH_HELLO) {
        attach->refused = ATTACH_NO_ROOM;
        return false;
    } else if (hdr.type == PORT_MSG_STREAM && size == sizeof stream) {
        memcpy(&stream, packet, sizeof stream);
        attach->ops->stream(attach->aux, &stream, -1);
    } else if (hdr.type == PORT_MSG_LANE && size == sizeof lane) {
        memcpy(&lane, packet, sizeof lane);
        attach->ops->lane(attach->aux, &lane, -1);
    } else if (hdr.type == PORT_MSG_RATE && size == sizeof rate) {
        memcpy(&rate, packet, sizeof rate);
        attach->ops->rate(attach->aux, &rate, -1);
    } else if (hdr.type == PORT_MSG_SOCKET
               && size == sizeof(struct port_msg_socket)) {
        return send_socket(attach, packet, -1);
    } else if (hdr.type != PORT_MSG_DIRECT_SHARE) {
        return false;
    }
    return true;
}

/* Receives one packet and handles it.  Returns 0, EAGAIN if there is none, or
 * another errno if the connection is over. */
static int
receive_packet(struct attach *attach)
{
    union {
        struct port_msg_hdr hdr;
        uint8_t bytes[PORT_MSG_MAX_SIZE];
        uint64_t align;
    } packet;
    struct fd_msg m;

    fd_msg_in(&m, &packet, sizeof packet, PORT_MSG_MAX_FDS);
    ssize_t n = high_fd_recvmsg(attach->fd, &m.hdr,
                                MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (n < 0) {
        /* An agent that dies over unread packets causes one ECONNRESET.  Its
         * own last packets follow, and its successor will not repeat them. */
        return errno == EINTR || errno == ECONNRESET ? 0 : errno;
    }

    /* 0 is the end, or an empty packet: even that can bring descriptors. */
    int fds[PORT_MSG_MAX_FDS] = { -1, -1, -1, -1 };
    unsigned int n_fds = fd_msg_take(&m, fds);
    int error = !n ? ECONNRESET
                : m.hdr.msg_flags & (MSG_TRUNC | MSG_CTRUNC) ? EMSGSIZE : 0;
    if (!error) {
        error = port_msg_validate(&packet, n, n_fds, PORT_MSG_FROM_AGENT);
    }
    if (!error) {
        error = handle_packet(attach, &packet.hdr, fds);
    }
    for (unsigned int i = 0; i < n_fds && error; i++) {
        close(fds[i]);
    }
    if (m.hdr.msg_flags & MSG_CTRUNC && n >= (ssize_t) sizeof packet.hdr
        && lose_descriptors(attach, &packet, n)) {
        return 0;
    }
    return error == EAGAIN ? EPROTO : error;
}

/* Sends what waits and handles everything that the agent has sent. */
void
attach_run(struct attach *attach)
{
    if (attach->fd < 0) {
        return;
    }
    flush_output(attach);
    send_vm_state(attach);
    for (;;) {
        int error = receive_packet(attach);
        if (error == EAGAIN) {
            return;
        }
        attach->n_received++;
        if (error) {
            attach_down(attach);
            return;
        }
    }
}
