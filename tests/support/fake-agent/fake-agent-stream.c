/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake agent's streams: TCP connections over the loopback interface, or
 * Unix sockets, end to end or through a relay that cuts them after so many
 * bytes. */

#include "support/fake-agent/fake-agent-private.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "attach/sockets.h"
#include "wire/port-msg-socket.h"

#define SMALL_BUFFER (128 << 10)

static void
die(const char *what)
{
    perror(what);
    abort();
}

static void
limit_buffers(int fd)
{
    int size = SMALL_BUFFER;

    if (setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size)
        || setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size)) {
        die("setsockopt");
    }
}

static int
make_socket(enum port_socket_op op, uint16_t port, int listener)
{
    struct port_msg_socket msg = {
        .op = op, .first_port = port, .last_port = port, .n_addresses = 1,
    };

    inet_pton(AF_INET6, "::ffff:127.0.0.1", msg.addresses);

    int fd = sockets_make(&msg, listener);
    if (fd < 0) {
        errno = -fd;
        die("sockets_make");
    }
    limit_buffers(fd);
    return fd;
}

/* The library makes the sockets, as it does for a direct stream. */
static void
tcp_pair(int fds[2])
{
    int listener = make_socket(PORT_SOCKET_LISTEN, 0, -1);
    struct sockaddr_in sin = { 0 };

    if (getsockname(listener, (struct sockaddr *) &sin,
                    &(socklen_t) { sizeof sin })
        || fcntl(listener, F_SETFL, 0)) {
        die("listener");
    }
    fds[0] = make_socket(PORT_SOCKET_CONNECT, ntohs(sin.sin_port), -1);
    fds[1] = make_socket(PORT_SOCKET_ACCEPT, 0, listener);
    for (int i = 0, on = 1; i < 2; i++) {
        if (setsockopt(fds[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on)) {
            die("TCP_NODELAY");
        }
    }
}

static void
stream_pair(enum fake_streams kind, int fds[2])
{
    if (kind != FAKE_UNIX) {
        tcp_pair(fds);
    } else if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds)) {
        die("socketpair");
    }
}

/* Relay. */

struct relay {
    struct fake_agent *agent;
    int fds[2];
    struct {                    /* From fds[i] to fds[!i]. */
        uint32_t left;          /* Bytes until the cut. */
        size_t start, end;      /* Of what is in 'buf'. */
        char buf[65536];
    } dir[2];
};

/* Moves bytes in one direction.  Returns false when the stream is over. */
static bool
relay_move(struct relay *r, int i)
{
    size_t room = r->dir[i].left < sizeof r->dir[i].buf
                  ? r->dir[i].left : sizeof r->dir[i].buf;

    if (r->dir[i].start == r->dir[i].end) {
        ssize_t n = recv(r->fds[i], r->dir[i].buf, room, MSG_DONTWAIT);
        if (n <= 0) {
            return n < 0 && errno == EAGAIN;
        }
        r->dir[i].start = 0;
        r->dir[i].end = n;
        r->dir[i].left -= n;
    }
    ssize_t n = send(r->fds[!i], r->dir[i].buf + r->dir[i].start,
                     r->dir[i].end - r->dir[i].start,
                     MSG_DONTWAIT | MSG_NOSIGNAL);
    if (n < 0) {
        return errno == EAGAIN;
    }
    r->dir[i].start += n;
    return r->dir[i].left || r->dir[i].start != r->dir[i].end;
}

static void *
relay_main(void *relay_)
{
    struct relay *r = relay_;
    bool ok = true;

    while (ok) {
        struct pollfd pfds[2];
        for (int i = 0; i < 2; i++) {
            bool in = r->dir[i].start == r->dir[i].end;
            bool out = r->dir[!i].start != r->dir[!i].end;
            pfds[i] = (struct pollfd) {
                r->fds[i], (in ? POLLIN : 0) | (out ? POLLOUT : 0), 0
            };
        }
        poll(pfds, 2, -1);
        ok = relay_move(r, 0) && relay_move(r, 1);
    }
    close(r->fds[0]);
    close(r->fds[1]);
    atomic_fetch_sub(&r->agent->n_relays, 1);
    free(r);
    return NULL;
}

/* Where a stream is to be cut: some within the first few messages.
 *
 * A relay on a processor of its own reaches the cut before any reply has come
 * back, so no request would ever complete.  Some streams therefore carry more
 * than the tests have outstanding. */
static uint32_t
random_budget(struct fake_agent *agent)
{
    enum { LONG_EVERY = 16, LONG_FACTOR = 12 };
    uint32_t r = rand_r(&agent->seed);

    if (!(agent->n_streams % LONG_EVERY)) {
        return LONG_FACTOR * agent->cut_after;
    }
    return r % 4 ? r % (2 * agent->cut_after) + 1 : r / 4 % 200 + 1;
}

/* Puts a relay between fds[0] and fds[1]. */
static void
relay_start(struct fake_agent *agent, int fds[2])
{
    struct relay *r = calloc(1, sizeof *r);
    pthread_t thread;
    int other[2];

    if (!r) {
        die("calloc");
    }
    stream_pair(agent->streams, other);
    r->agent = agent;
    r->fds[0] = fds[1];
    r->fds[1] = other[0];
    fds[1] = other[1];
    for (int i = 0; i < 2; i++) {
        r->dir[i].left = random_budget(agent);
    }
    atomic_fetch_add(&agent->n_relays, 1);
    if (pthread_create(&thread, NULL, relay_main, r)) {
        die("pthread_create");
    }
    pthread_detach(thread);
}

/* Waits until all relays are gone, which they are soon after the endpoints. */
void
fake_relays_wait(struct fake_agent *agent)
{
    while (atomic_load(&agent->n_relays)) {
        sched_yield();
    }
}

/* Channels. */

/* 'c' has no stream yet. */
void
fake_streams_init(struct fake_channel *c)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        c->streams[i].fds[0] = c->streams[i].fds[1] = -1;
    }
}

/* Forgets the stream 's', if it is one; 'shut': it is over, else it runs on
 * without us. */
static void
stream_end(struct fake_stream *s, bool shut)
{
    for (int i = 0; i < 2; i++) {
        if (s->fds[i] >= 0) {
            if (shut) {
                shutdown(s->fds[i], SHUT_RDWR);
            }
            close(s->fds[i]);
            s->fds[i] = -1;
        }
    }
}

/* The same for all of 'c'. */
void
fake_streams_end(struct fake_channel *c, bool shut)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        stream_end(&c->streams[i], shut);
    }
}

/* Makes 's' a new stream; the agent keeps a copy of each end. */
void
fake_stream_make(struct fake_agent *agent, struct fake_stream *s)
{
    stream_pair(agent->streams, s->fds);
    if (agent->cut_after) {
        relay_start(agent, s->fds);
    }
    s->broken = false;
    agent->n_streams++;
}

static void
replace(struct fake_agent *agent, struct fake_channel *c, unsigned int lane)
{
    struct fake_stream *s = &c->streams[lane];
    struct port_msg_stream msg = { .channel = c->id, .lane = lane,
                                   .generation = ++s->generation };

    stream_end(s, true);
    fake_stream_make(agent, s);
    port_msg_init(&msg.hdr, PORT_MSG_STREAM, sizeof msg, 0);
    for (int side = 0; side < 2; side++) {
        if (c->ends[side] && !c->ends[side]->dead) {
            fake_session_send(c->ends[side], &msg, sizeof msg, &s->fds[side],
                              1);
        }
    }
    fake_transport_start(agent, c, lane);
}

/* BROKEN. */
void
fake_stream_handle_broken(struct fake_agent *agent, struct fake_session *s,
                          const struct port_msg_broken *msg)
{
    for (struct list *node = agent->channels.next; node != &agent->channels;
         node = node->next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        if (c->id != msg->channel || (c->ends[0] != s && c->ends[1] != s)) {
            continue;
        }
        struct fake_stream *stream = &c->streams[msg->lane];
        if (msg->error == EPROTO || msg->error == EFAULT) {
            fake_revoke(c, false);
        } else if (msg->generation >= stream->generation) {
            stream->generation = msg->generation;
            stream->broken = true;
            if (!agent->hold_streams) {
                replace(agent, c, msg->lane);
            }
        }
        return;
    }
}

/* From now on channels between different endpoints are of 'kind'. */
void
fake_agent_set_streams(struct fake_agent *agent, enum fake_streams kind)
{
    pthread_mutex_lock(&agent->mutex);
    agent->streams = kind;
    agent->cut_after = 0;
    agent->hold_streams = false;
    pthread_mutex_unlock(&agent->mutex);
}

/* Streams that are made from now on break after 'mean' bytes in one direction,
 * at random; 0: they do not. */
void
fake_agent_cut_after(struct fake_agent *agent, uint32_t mean)
{
    pthread_mutex_lock(&agent->mutex);
    agent->cut_after = mean;
    agent->seed = mean;
    pthread_mutex_unlock(&agent->mutex);
}

/* Breaks all streams now. */
void
fake_agent_cut_streams(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    for (struct list *node = agent->channels.next; node != &agent->channels;
         node = node->next) {
        fake_streams_end(LIST_ELEMENT(node, struct fake_channel, node), true);
    }
    pthread_mutex_unlock(&agent->mutex);
}

/* Broken streams are not replaced while they are held. */
void
fake_agent_hold_streams(struct fake_agent *agent, bool hold)
{
    pthread_mutex_lock(&agent->mutex);
    agent->hold_streams = hold;
    for (struct list *node = agent->channels.next;
         !hold && node != &agent->channels; node = node->next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
            if (c->streams[i].broken) {
                replace(agent, c, i);
            }
        }
    }
    pthread_mutex_unlock(&agent->mutex);
}

/* Returns how many streams were made in the agent's life. */
unsigned int
fake_agent_n_streams(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    unsigned int n = agent->n_streams;
    pthread_mutex_unlock(&agent->mutex);
    return n;
}

/* Puts 'size' bytes at 'p' into the first channel's stream, as if its end 0
 * had sent them.  Returns whether there was one. */
bool
fake_agent_inject(struct fake_agent *agent, const void *p, size_t size)
{
    bool ok = false;

    pthread_mutex_lock(&agent->mutex);
    if (!list_is_empty(&agent->channels)) {
        struct fake_channel *c = LIST_ELEMENT(agent->channels.next,
                                              struct fake_channel, node);
        ok = c->stream && send(c->streams[0].fds[0], p, size,
                               MSG_NOSIGNAL) == (ssize_t) size;
    }
    pthread_mutex_unlock(&agent->mutex);
    return ok;
}
