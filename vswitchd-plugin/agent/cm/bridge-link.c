/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cm/bridge-link.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/util/programs.h"
#include "base/fd-msg.h"
#include "dirs.h"
#include "fatal-signal.h"
#include "socket-util.h"
#include "util.h"

/* A bridge that falls this many messages behind counts as gone. */
#define MAX_QUEUED 8192

struct bridge_packet {
    struct bridge_packet *next; /* The next newer one, or NULL. */
    int fd;                     /* Owned, or -1. */
    struct bridge_msg msg;
};

/* Bridges that were told to end and have not been waited for. */
static pid_t *children;
static size_t n_children, allocated_children;

/* Starting. */

/* Returns a socket that is connected to a process of our user at 'path', or a
 * negative errno. */
static int
connect_to(const char *path)
{
    int fd = make_unix_socket(SOCK_SEQPACKET | SOCK_CLOEXEC, true, NULL, path);
    struct ucred cred;
    socklen_t size = sizeof cred;

    if (fd >= 0 && (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &size)
                    || cred.uid != geteuid())) {
        close(fd);
        return -EPERM;
    }
    return fd;
}

/* Runs the bridge of 'port' with 'listen_fd'.  Returns 0 or a positive
 * errno. */
static int
spawn(struct bridge_link *link, const char *port, int listen_fd)
{
    char *program = programs_find("ovs-pvrdma-cm");
    char *argv[] = { program, CONST_CAST(char *, port), NULL };
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;

    posix_spawnattr_init(&attr);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, listen_fd, BRIDGE_LISTEN_FD);
    posix_spawn_file_actions_addopen(&actions, BRIDGE_FILE_FD, link->path,
                                     O_PATH | O_NOFOLLOW, 0);
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", O_RDWR, 0);
    }

    int error = posix_spawn(&link->pid, program, &actions, &attr, argv,
                            environ);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attr);
    free(program);
    return error;
}

/* Returns a socket that is connected to a new bridge, or a negative errno.
 * The connection waits in the backlog until the bridge has started. */
static int
start_bridge(struct bridge_link *link, const char *port)
{
    int listen_fd = make_unix_socket(SOCK_SEQPACKET | SOCK_CLOEXEC, true,
                                     link->path, NULL);
    if (listen_fd < 0) {
        return listen_fd;
    }
    fatal_signal_remove_file_to_unlink(link->path);

    int fd = listen(listen_fd, 4) ? -errno : connect_to(link->path);
    int error = fd < 0 ? -fd : spawn(link, port, listen_fd);
    close(listen_fd);
    if (!error) {
        return fd;
    }
    if (fd >= 0) {
        close(fd);
    }
    unlink(link->path);
    return -error;
}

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

    int fd = access(link->path, F_OK) ? -ENOENT : connect_to(link->path);
    if (fd < 0 && start) {
        fd = start_bridge(link, port);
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
    if (link->pid > 0) {
        if (n_children >= allocated_children) {
            children = x2nrealloc(children, &allocated_children,
                                  sizeof *children);
        }
        children[n_children++] = link->pid;
    }
}

/* Collects the bridges that have exited. */
void
bridge_link_reap(void)
{
    for (size_t i = n_children; i-- > 0;) {
        if (waitpid(children[i], NULL, WNOHANG)) {
            children[i] = children[--n_children];
        }
    }
}
