/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cm/bridge-link.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/util/helper.h"
#include "agent/util/programs.h"
#include "base/fd-msg.h"
#include "dirs.h"
#include "util.h"

/* A bridge that falls this many messages behind counts as gone. */
#define MAX_QUEUED 8192

struct bridge_packet {
    struct bridge_packet *next; /* The next newer one, or NULL. */
    int fd;                     /* Owned, or -1. */
    struct bridge_msg msg;
};

BUILD_ASSERT_DECL(BRIDGE_LISTEN_FD == HELPER_LISTEN_FD);
BUILD_ASSERT_DECL(BRIDGE_FILE_FD == HELPER_FILE_FD);

/* Messages. */

/* Returns false if the socket has no room.  After any other failure the
 * bridge is gone, which the next read shows. */
static bool
try_send(const struct bridge_link *link, const struct bridge_msg *msg, int fd)
{
    struct fd_msg m;

    fd_msg_out(&m, msg, sizeof *msg, &fd, fd >= 0);
    if (sendmsg(link->socket.fd, &m.hdr, MSG_DONTWAIT | MSG_NOSIGNAL) < 0) {
        if (errno == EAGAIN) {
            return false;
        }
        shutdown(link->socket.fd, SHUT_RDWR);
    }
    return true;
}

static void
drop_first(struct bridge_link *link)
{
    struct bridge_packet *packet = link->first;

    link->first = packet->next;
    link->n_queued--;
    if (packet->fd >= 0) {
        close(packet->fd);
    }
    free(packet);
}

/* Sends 'msg', and 'fd' unless that is -1.  'fd' stays the caller's. */
void
bridge_link_send(struct bridge_link *link, const struct bridge_msg *msg,
                 int fd)
{
    if (!link->n_queued && try_send(link, msg, fd)) {
        return;
    }
    if (link->n_queued >= MAX_QUEUED) {
        shutdown(link->socket.fd, SHUT_RDWR);
        return;
    }

    struct bridge_packet *packet = xzalloc(sizeof *packet);
    packet->fd = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
    packet->msg = *msg;
    *(link->first ? &link->last->next : &link->first) = packet;
    link->last = packet;
    link->n_queued++;
    events_modify(&link->socket, EPOLLIN | EPOLLOUT);
}

static void
flush(struct bridge_link *link)
{
    while (link->first) {
        if (!try_send(link, &link->first->msg, link->first->fd)) {
            return;
        }
        drop_first(link);
    }
    events_modify(&link->socket, EPOLLIN);
}

/* Reads one message in each round, as a session's socket does. */
static void
socket_ready(struct event_source *source, uint32_t events OVS_UNUSED)
{
    struct bridge_link *link = CONTAINER_OF(source, struct bridge_link,
                                            socket);
    struct bridge_msg msg;

    flush(link);

    ssize_t size = recv(source->fd, &msg, sizeof msg,
                        MSG_DONTWAIT | MSG_TRUNC);
    if (size == sizeof msg && msg.version == BRIDGE_MSG_VERSION) {
        link->cb(link, &msg);
    } else if (size >= 0 || (errno != EAGAIN && errno != EINTR)) {
        link->cb(link, NULL);
    }
}

/* Life cycle. */

/* Connects 'link' to the bridge of 'port'.  If none runs and 'start' is true,
 * starts one.  Returns 0 or a positive errno. */
int
bridge_link_open(struct bridge_link *link, const char *port, bool start,
                 bridge_link_cb *cb)
{
    *link = (struct bridge_link) {
        .socket.fd = -1,
        .cb = cb,
        .path = xasprintf("%s/pvrdma-cm.%s.sock", ovs_rundir(), port),
    };

    int fd = helper_connect(link->path);
    if (fd < 0 && start) {
        char *argv[] = { programs_find("ovs-pvrdma-cm"),
                         CONST_CAST(char *, port), NULL };

        fd = helper_start(link->path, argv, -1, &link->pid);
        free(argv[0]);
    }

    int error = fd < 0 ? -fd : events_add(&link->socket, fd, EPOLLIN,
                                          socket_ready);
    if (error) {
        bridge_link_close(link, fd >= 0);
        if (fd >= 0) {
            close(fd);
        }
    }
    return error;
}

/* Closes 'link'.  Without 'end_bridge' the bridge waits for the next agent. */
void
bridge_link_close(struct bridge_link *link, bool end_bridge)
{
    int fd = link->socket.fd;

    if (end_bridge) {
        unlink(link->path);
    }
    if (fd >= 0) {
        events_remove(&link->socket);
        close(fd);
    }
    while (link->first) {
        drop_first(link);
    }
    free(link->path);
    helper_release(link->pid);
}
