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

#include "agent/util/guest-pair.h"
#include "agent/util/programs.h"
#include "base/fd-msg.h"
#include "common/ovs-compat.h"
#include "dirs.h"
#include "openvswitch/vlog.h"
#include "relay/jail.h"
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

static int relay_fd = -1;       /* Connected to the relay. */

/* Connects to a relay that runs.  Returns 0 or a positive errno. */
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
        error = connect(fd, (struct sockaddr *) &sun, sizeof sun) ? errno : 0;
    }
    if (error) {
        close(fd);
        return error;
    }
    relay_fd = fd;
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

static int
find_relay(void)
{
    char *path = xasprintf("%s/pvrdma-relay.sock", ovs_rundir());
    int error = connect_relay(path);

    if (error == ENOENT || error == ECONNREFUSED) {
        error = spawn_relay(path);
        if (!error) {
            error = connect_relay(path);
        }
    }
    free(path);
    return error;
}

/* Hands both to the relay.  Returns 0 or a positive errno. */
static int
send_pair(int stream_fd, int unix_fd)
{
    const int fds[2] = { stream_fd, unix_fd };
    struct fd_msg m;

    return sendmsg(relay_fd, fd_msg_out(&m, "", 1, fds, 2),
                   MSG_NOSIGNAL | MSG_DONTWAIT) < 0 ? errno : 0;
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
 * end, the caller's to close, in '*guest_fd'.  Returns 0 or a positive
 * errno. */
int
relay_start(int stream_fd, int *guest_fd)
{
    int pair[2];

    int error = guest_pair_create(pair);
    if (error) {
        return error;
    }
    widen(pair[0]);
    widen(pair[1]);
    error = relay_fd < 0 ? find_relay() : 0;
    if (!error) {
        error = send_pair(stream_fd, pair[1]);
        if (error == EPIPE || error == ECONNRESET) {
            relay_close();      /* It died: another one. */
            error = find_relay();
            error = error ? error : send_pair(stream_fd, pair[1]);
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
