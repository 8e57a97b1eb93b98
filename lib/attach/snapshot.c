/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "attach/snapshot.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "attach/attach.h"
#include "base/clock.h"
#include "base/fd-msg.h"
#include "base/syscalls.h"

/* Time that a stopped or busy agent gets for the whole session. */
#define TIMEOUT_NS (2000 * CLOCK_NS_PER_MS)

struct query {
    int fd;                     /* The port's socket. */
    uint64_t deadline_ns;       /* When to give up. */
};

/* Sends 'request', with descriptor 'extra_fd' unless that is negative. */
static int
send_request(const struct query *q, struct port_msg_hdr *request, int extra_fd)
{
    struct fd_msg m;

    fd_msg_out(&m, request, request->size, &extra_fd, extra_fd >= 0);
    return sendmsg(q->fd, &m.hdr, MSG_NOSIGNAL) < 0 ? errno : 0;
}

/* Stores the next reply, which must have 'type' and 'size' bytes, in 'reply'.
 * Skips notices.  The kernel closes the descriptors that come along. */
static int
receive_reply(const struct query *q, enum port_msg_type type, void *reply,
              size_t size)
{
    for (uint64_t now = clock_now_ns(); now < q->deadline_ns;
         now = clock_now_ns()) {
        struct pollfd pollfd = { .fd = q->fd, .events = POLLIN };
        struct port_msg_hdr hdr;

        sys_poll(&pollfd, 1,
                 (int) ((q->deadline_ns - now) / CLOCK_NS_PER_MS + 1));
        ssize_t n = recv(q->fd, reply, size, MSG_TRUNC);
        if (n < 0 && errno == EAGAIN) {
            continue;
        }
        if (n < (ssize_t) sizeof hdr) {
            return ECONNRESET;
        }
        memcpy(&hdr, reply, sizeof hdr);
        if (hdr.xid) {
            return (hdr.status ? EBUSY
                    : hdr.type != type || (size_t) n != size ? EPROTO : 0);
        }
    }
    return ETIMEDOUT;
}

/* Makes a request of 'type' that is a bare header. */
static int
ask(const struct query *q, enum port_msg_type type, void *reply, size_t size)
{
    struct port_msg_hdr request;

    port_msg_init(&request, type, sizeof request, type);
    int error = send_request(q, &request, -1);
    return error ? error : receive_reply(q, type, reply, size);
}

static int
greet(const struct query *q)
{
    struct port_msg_hello hello = {
        .magic = PORT_MSG_MAGIC,
        .version_min = PORT_MSG_VERSION_OLDEST,
        .version_max = PORT_MSG_VERSION_OLDEST,
    };
    struct port_msg_hello_reply reply = { 0 };
    int pidfd = -1;
    int error = attach_open_pidfd(&pidfd);

    if (error) {
        return error;
    }
    port_msg_init(&hello.hdr, PORT_MSG_HELLO, sizeof hello, PORT_MSG_HELLO);
    hello.hdr.flags = PORT_HELLO_TRAFFIC;
    prctl(PR_GET_NAME, hello.comm);
    error = send_request(q, &hello.hdr, pidfd);
    if (pidfd >= 0) {
        close(pidfd);
    }
    if (!error) {
        error = receive_reply(q, PORT_MSG_HELLO, &reply, sizeof reply);
    }
    return error;
}

/* Fills '*s' for the port in 'port_dir'.  Returns 0, EBUSY if the agent
 * refuses another session, or another positive errno. */
int
snapshot_take(const char *port_dir, struct snapshot *s)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    struct query q = { .deadline_ns = clock_now_ns() + TIMEOUT_NS };

    memset(s, 0, sizeof *s);
    if (snprintf(un.sun_path, sizeof un.sun_path, "%s/sock", port_dir)
        >= (int) sizeof un.sun_path) {
        return ENAMETOOLONG;
    }
    q.fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (q.fd < 0) {
        return errno;
    }

    int error = (connect(q.fd, (struct sockaddr *) &un, sizeof un) ? errno
                 : greet(&q));
    if (!error) {
        error = ask(&q, PORT_MSG_ATTRS, &s->attrs, sizeof s->attrs);
    }
    if (!error) {
        error = ask(&q, PORT_MSG_TRAFFIC, &s->traffic, sizeof s->traffic);
    }
    close(q.fd);
    s->attrs.port[sizeof s->attrs.port - 1] = '\0';
    s->attrs.bridge[sizeof s->attrs.bridge - 1] = '\0';
    return error;
}
