/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/relay.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/port/port.h"
#include "agent/util/guest-pair.h"
#include "agent/util/programs.h"
#include "base/fd-msg.h"
#include "common/ovs-compat.h"
#include "dirs.h"
#include "openvswitch/vlog.h"
#include "relay/jail.h"
#include "relay/relay-msg.h"
#include "timeval.h"
#include "util.h"
#include "wire/chan-stream.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_relay);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* How long a relay may take to start. */
#define START_MS 2000

/* SO_SNDBUF of a guest's stream, of which Linux makes twice as much: two of
 * the largest segments.  Unlike TCP's buffers it does not grow by itself. */
#define GUEST_BUFFER_SIZE CHAN_STREAM_MAX_SEGMENT

/* A port with more channels gets the kernel's smaller buffers. */
#define MAX_WIDE_CHANNELS 256

static int relay_fd = -1;       /* Connected to the relay. */

/* The LIMITS message for the ports as they are, and whether a relay may have
 * other limits. */
static struct relay_msg limits = { .hdr.type = RELAY_MSG_LIMITS };
static size_t n_limits;
static bool limits_are_due = true;

/* Is the relay at the other end of 'fd' of this version? */
static bool
is_current(int fd)
{
    struct sockaddr_un sun = { .sun_family = AF_UNIX };
    socklen_t size = sizeof sun - 1;

    if (getpeername(fd, (struct sockaddr *) &sun, &size)) {
        return false;
    }

    const char *suffix = strrchr(sun.sun_path, '.');
    return suffix && !strcmp(suffix, RELAY_VERSION_SUFFIX);
}

/* Connects to a relay that runs.  Returns 0 or a positive errno; ECONNREFUSED
 * also for a relay of another version. */
static int
connect_relay(const char *path)
{
    struct sockaddr_un sun = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    int error = 0;

    if (fd < 0) {
        return errno;
    }
    if (strlen(path) >= sizeof sun.sun_path) {
        error = ENAMETOOLONG;
    } else {
        ovs_strlcpy(sun.sun_path, path, sizeof sun.sun_path);
        error = connect(fd, (struct sockaddr *) &sun, sizeof sun) ? errno
                : is_current(fd) ? 0 : ECONNREFUSED;
    }
    if (error) {
        close(fd);
        return error;
    }
    relay_fd = fd;
    limits_are_due = true;
    return 0;
}

/* Starts a relay.  It makes itself independent of us, so its first process
 * ends at once. */
static int
spawn_relay(const char *path)
{
    char *program = programs_find("ovs-pvrdma-relay");
    char *argv[] = { program, CONST_CAST(char *, path), NULL };
    pid_t pid;
    int status;

    int error = posix_spawn(&pid, program, NULL, NULL, argv, environ);
    if (!error) {
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
            continue;
        }
        if (WIFEXITED(status) && WEXITSTATUS(status) == JAIL_EXIT_INCOMPLETE) {
            VLOG_WARN_RL(&rl, "%s: runs, but could not confine itself fully; "
                         "allow seccomp(), and start the agent as an ordinary "
                         "user or with CAP_SETUID, CAP_SETGID and CAP_SETPCAP",
                         program);
        } else if (!WIFEXITED(status) || WEXITSTATUS(status)) {
            error = ECHILD;
        }
    }
    if (error) {
        VLOG_WARN_RL(&rl, "%s: %s; ports without options:trust=host reach no "
                     "other host", program, ovs_strerror(error));
    }
    free(program);
    return error;
}

/* Connects to the relay, and with 'may_spawn' starts one if there is none.
 * Returns 0 or a positive errno. */
static int
find_relay(bool may_spawn)
{
    char *path = xasprintf("%s/pvrdma-relay.sock", ovs_rundir());
    int error = connect_relay(path);

    if (may_spawn && (error == ENOENT || error == ECONNREFUSED)) {
        error = spawn_relay(path);
        if (!error) {
            error = connect_relay(path);
        }
    }
    free(path);
    return error;
}

/* Returns the relay's name for 'port', which each agent of the host finds. */
static uint64_t
port_key(const struct port *port)
{
    uint64_t key;

    BUILD_ASSERT(sizeof port->ticket_id >= sizeof key);
    memcpy(&key, port->ticket_id, sizeof key);
    return key;
}

/* Sends the limits, if the relay may lack them.  Returns 0 or a positive
 * errno. */
static int
send_limits(void)
{
    size_t size = sizeof limits.hdr + n_limits * sizeof limits.limits[0];

    if (limits_are_due
        && send(relay_fd, &limits, size, MSG_NOSIGNAL | MSG_DONTWAIT) < 0) {
        return errno;
    }
    limits_are_due = false;
    return 0;
}

/* Hands both to the relay.  Returns 0 or a positive errno. */
static int
send_pair(int stream_fd, int unix_fd, const struct port *port)
{
    const struct relay_msg_hdr msg = { .type = RELAY_MSG_PAIR,
                                       .port = port_key(port) };
    const int fds[2] = { stream_fd, unix_fd };
    struct fd_msg m;

    int error = send_limits();
    if (error) {
        return error;
    }
    return sendmsg(relay_fd, fd_msg_out(&m, &msg, sizeof msg, fds, 2),
                   MSG_NOSIGNAL | MSG_DONTWAIT) < 0 ? errno : 0;
}

/* Makes 'limits' say what 'ports' have now. */
static void
collect_limits(const struct hmap *ports)
{
    const struct port *port;
    size_t n = 0;

    HMAP_FOR_EACH (port, node, ports) {
        const struct relay_limit limit = { port_key(port), port->limit.rate,
                                           port->limit.burst_ns };

        if (limit.rate && n < RELAY_MAX_LIMITS) {
            limits_are_due |= memcmp(&limits.limits[n], &limit, sizeof limit);
            limits.limits[n++] = limit;
        }
    }
    limits_are_due |= n != n_limits;
    n_limits = n;
}

/* Tells the relay, if one runs, of changes to the rate limits of 'ports',
 * which contains "struct port"s.  A relay that does not read gets them with
 * the next change of the switch, or the next stream. */
void
relay_follow_limits(const struct hmap *ports)
{
    collect_limits(ports);
    if (relay_fd >= 0) {
        send_limits();
    } else if (limits_are_due && !find_relay(false)) {
        send_limits();
        relay_close();          /* It is an earlier agent's, and may end. */
    } else {
        limits_are_due = false; /* connect_relay() sets it again. */
    }
}

/* Gives what is sent by 'fd' room.  Without privileges it gets as much as
 * net.core.wmem_max allows: that works, if slower. */
static void
widen(int fd)
{
    const int size = GUEST_BUFFER_SIZE;

    if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size)) {
        ovs_ignore(setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size));
    }
}

/* Returns true if the buffers of relayed streams are larger than
 * net.core.wmem_max, so that setting them takes CAP_NET_ADMIN.  It asks a
 * socket because not every network namespace shows that setting. */
bool
relay_exceeds_wmem_max(void)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int size = GUEST_BUFFER_SIZE;
    socklen_t len = sizeof size;

    if (fd < 0) {
        return true;
    }
    bool exceeds = (setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, len)
                    || getsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, &len)
                    || size / 2 < (int) GUEST_BUFFER_SIZE);
    close(fd);
    return exceeds;
}

/* Has 'stream_fd', which stays the caller's, relayed, and stores the guest's
 * end, the caller's to close, in '*guest_fd'.  The guest is on 'port'.
 * Returns 0 or a positive errno. */
int
relay_start(int stream_fd, const struct port *port, int *guest_fd)
{
    int pair[2];

    int error = guest_pair_create(pair);
    if (error) {
        return error;
    }
    if (port->n_channels <= MAX_WIDE_CHANNELS) {
        widen(pair[0]);
        widen(pair[1]);
    }
    error = relay_fd < 0 ? find_relay(true) : 0;
    if (!error) {
        error = send_pair(stream_fd, pair[1], port);
        if (error == EPIPE || error == ECONNRESET) {
            relay_close();      /* It died: another one. */
            error = find_relay(true);
            error = error ? error : send_pair(stream_fd, pair[1], port);
        }
    }
    close(pair[1]);
    if (error) {
        close(pair[0]);
    } else {
        *guest_fd = pair[0];
    }
    return error;
}

/* Leaves the relay to itself: it ends when what it relays does. */
void
relay_close(void)
{
    if (relay_fd >= 0) {
        close(relay_fd);
        relay_fd = -1;
    }
}
