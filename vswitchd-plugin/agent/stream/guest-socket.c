/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/stream/guest-socket.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/crypto.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "socket-util.h"
#include "util.h"

#define MAX_ERRNO 4095

/* More than a jumbo frame, and less than a new socket's buffer. */
#define MAX_PROBE_SIZE 10240

static struct hmap asked = HMAP_INITIALIZER(&asked);

/* Initializes 'gs', and sends 'request' to 's', with a copy of 'listener'
 * unless that is -1.  The request's header and serial number are set here. */
void
guest_socket_ask(struct guest_socket *gs, struct session *s,
                 const struct port_msg_socket *request, int listener,
                 guest_socket_func *made)
{
    static uint32_t last_serial;
    struct port_msg_socket msg = *request;

    *gs = (struct guest_socket) { .session = s->id, .made = made, .fd = -1,
                                  .source.fd = -1 };
    msg.serial = ++last_serial;
    hmap_insert(&asked, &gs->node, msg.serial);
    port_msg_init(&msg.hdr, PORT_MSG_SOCKET, sizeof msg, 0);
    session_send(s, &msg, sizeof msg, &listener, listener >= 0);
}

static int
get_option(int fd, int name)
{
    socklen_t size = sizeof(int);
    int value = -1;

    getsockopt(fd, SOL_SOCKET, name, &value, &size);
    return value;
}

static bool
is_tcp(int fd)
{
    int family = get_option(fd, SO_DOMAIN);

    return (family == AF_INET || family == AF_INET6)
           && get_option(fd, SO_TYPE) == SOCK_STREAM
           && get_option(fd, SO_PROTOCOL) == IPPROTO_TCP;
}

/* SOCKET.  An answer that nothing awaits has come too late. */
void
guest_socket_handle(struct session *s, const struct port_msg_hdr *hdr,
                    int fds[])
{
    const struct port_msg_socket *msg = (const void *) hdr;
    struct guest_socket *gs = NULL;

    if (!msg->error && !is_tcp(fds[0])) {
        session_violation(s, "it passes something else for a TCP socket");
        return;
    }
    s->owes_socket = false;
    HMAP_FOR_EACH_WITH_HASH (gs, node, msg->serial, &asked) {
        if (gs->session == s->id) {
            guest_socket_func *made = gs->made;

            hmap_remove(&asked, &gs->node);
            gs->made = NULL;
            if (!msg->error) {
                gs->fd = fds[0];
                fds[0] = -1;
            }
            made(gs, (int) MIN(msg->error, MAX_ERRNO));
            return;
        }
    }
}

static void
handle_events(struct event_source *source, uint32_t events)
{
    struct guest_socket *gs = CONTAINER_OF(source, struct guest_socket,
                                           source);

    gs->ready(gs, events & (EPOLLERR | EPOLLHUP) ? ECONNRESET : 0);
}

/* Has 'ready' called while the socket has 'events', or has failed.  Returns 0
 * or a positive errno, as do the functions below. */
int
guest_socket_watch(struct guest_socket *gs, uint32_t events,
                   guest_socket_func *ready)
{
    guest_socket_unwatch(gs);
    gs->ready = ready;
    return events_add(&gs->source, gs->fd, events, handle_events);
}

void
guest_socket_unwatch(struct guest_socket *gs)
{
    events_remove(&gs->source);
}

/* Initializes 'gs' with 'fd', which it takes over, or with -1. */
void
guest_socket_adopt(struct guest_socket *gs, int fd)
{
    *gs = (struct guest_socket) { .fd = fd, .source.fd = -1 };
}

/* Returns the descriptor, which is the caller's now. */
int
guest_socket_steal(struct guest_socket *gs)
{
    int fd = gs->fd;

    guest_socket_unwatch(gs);
    gs->fd = -1;
    return fd;
}

/* Ends the socket, also for an endpoint that has kept a copy. */
void
guest_socket_uninit(struct guest_socket *gs)
{
    int fd = guest_socket_steal(gs);

    if (fd >= 0) {
        shutdown(fd, SHUT_RDWR);
        close(fd);
    }
    if (gs->made) {
        struct session *s = session_lookup(gs->session);

        if (s) {
            s->owes_socket = true;
        }
        hmap_remove(&asked, &gs->node);
    }
}

/* Returns why a connection has failed. */
int
guest_socket_get_error(const struct guest_socket *gs)
{
    return get_option(gs->fd, SO_ERROR);
}

int
guest_socket_get_address(const struct guest_socket *gs, bool of_peer,
                         struct in6_addr *ip, uint16_t *portp)
{
    struct sockaddr_storage ss;
    socklen_t size = sizeof ss;

    if ((of_peer ? getpeername : getsockname)(gs->fd, (struct sockaddr *) &ss,
                                              &size)) {
        return errno;
    }
    *ip = ss_get_address(&ss);
    *portp = ss_get_port(&ss);
    return 0;
}

/* --- The greeting --- */

/* MSG_EOR keeps TCP from joining the segment with the next one. */
static int
send_segment(const struct guest_socket *gs, const void *data, size_t size)
{
    return send(gs->fd, data, size, MSG_DONTWAIT | MSG_NOSIGNAL | MSG_EOR)
           == (ssize_t) size ? 0 : ECONNRESET;
}

int
guest_socket_send_secret(const struct guest_socket *gs, const uint8_t *secret)
{
    return send_segment(gs, secret, sizeof gs->secret);
}

/* For a socket that is readable.  Returns EAGAIN if more is to come. */
int
guest_socket_receive_secret(struct guest_socket *gs)
{
    ssize_t n = recv(gs->fd, gs->secret + gs->n_received,
                     sizeof gs->secret - gs->n_received, MSG_DONTWAIT);

    if (n <= 0) {
        return ECONNRESET;
    }
    gs->n_received = (gs->n_received + n) % sizeof gs->secret;
    return gs->n_received ? EAGAIN : 0;
}

bool
guest_socket_has_secret(const struct guest_socket *gs, const uint8_t *secret)
{
    return !CRYPTO_memcmp(gs->secret, secret, sizeof gs->secret);
}

/* Sends a probe that fills a segment, or an empty one.  It is never longer,
 * since virtual links pass a batch of segments whatever their MTU is. */
int
guest_socket_send_probe(const struct guest_socket *gs, bool is_full)
{
    static ovs_be16 probe[MAX_PROBE_SIZE / sizeof(ovs_be16)];
    socklen_t length = sizeof(int);
    const int one = 1;
    int mss = 0;

    if (is_full
        && (setsockopt(gs->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one)
            || getsockopt(gs->fd, IPPROTO_TCP, TCP_MAXSEG, &mss, &length))) {
        return errno;
    }

    size_t size = MAX(MIN((size_t) mss, sizeof probe), sizeof probe[0]);
    probe[0] = htons(size - sizeof probe[0]);
    return send_segment(gs, probe, size);
}

/* For a socket that is readable.  Returns EAGAIN if more is to come.  Reads
 * nothing behind the probe, which is the endpoint's. */
int
guest_socket_receive_probe(struct guest_socket *gs)
{
    static uint8_t discarded[UINT16_MAX];
    const size_t head = sizeof gs->probe_size;

    for (int i = 0; i < 2; i++) {
        ssize_t n = gs->n_received < head
                    ? recv(gs->fd, (char *) &gs->probe_size + gs->n_received,
                           head - gs->n_received, MSG_DONTWAIT)
                    : recv(gs->fd, discarded,
                           head + ntohs(gs->probe_size) - gs->n_received,
                           MSG_DONTWAIT);

        if (n <= 0) {
            return i ? EAGAIN : ECONNRESET;
        }
        gs->n_received += n;
        if (gs->n_received == head + ntohs(gs->probe_size)) {
            gs->n_received = 0;
            return 0;
        }
    }
    return EAGAIN;
}
