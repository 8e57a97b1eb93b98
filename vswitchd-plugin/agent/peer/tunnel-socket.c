/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/tunnel-socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "common/ovs-compat.h"
#include "openvswitch/vlog.h"
#include "socket-util.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_tunnel_socket);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* How long a stream may be unable to deliver before the kernel gives it up.
 * That is for the handshake: endpoints and relays undo it, since it also ends
 * streams to who does not read (base/tcp-silence.h). */
#define USER_TIMEOUT_MS 5000
#define KEEPALIVE_S 2

/* Every IP network passes segments of this size. */
#define NARROW_MSS 536

/* Bounds how long it takes until a dead stream is known to be dead. */
void
tunnel_socket_set_options(int fd)
{
    static const struct {
        int level, name, value;
    } options[] = {
        { IPPROTO_TCP, TCP_NODELAY, 1 },
        { SOL_SOCKET, SO_KEEPALIVE, 1 },
        { IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_S },
        { IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_S },
        { IPPROTO_TCP, TCP_KEEPCNT, 3 },
        { IPPROTO_TCP, TCP_USER_TIMEOUT, USER_TIMEOUT_MS },
    };

    for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
        if (setsockopt(fd, options[i].level, options[i].name,
                       &options[i].value, sizeof options[i].value)) {
            VLOG_WARN_RL(&rl, "setsockopt: %s", ovs_strerror(errno));
        }
    }
}

/* Opens a socket that connects to 'target', without waiting for it.  With
 * 'is_narrow' both ends send small segments.  Returns the socket, or a
 * negative errno. */
int
tunnel_socket_dial(const struct sockaddr_storage *target, bool is_narrow)
{
    int fd = socket(target->ss_family,
                    SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    tunnel_socket_set_options(fd);
    if (is_narrow) {
        setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &(int) { NARROW_MSS },
                   sizeof(int));
    }
    if (connect(fd, (const struct sockaddr *) target, ss_length(target))
        && errno != EINPROGRESS) {
        int error = errno;
        close(fd);
        return -error;
    }
    return fd;
}
