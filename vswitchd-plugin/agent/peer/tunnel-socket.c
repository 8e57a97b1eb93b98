/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/tunnel-socket.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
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

/* Payload of segments is to be a multiple of this.  See align_segments(). */
#define SEGMENT_ALIGN 32

/* The most, for devices with large packets, such as loopback: three fill one
 * of Linux, which has 64 KiB at most, and TCP_MAXSEG takes no more than 32767.
 * With two, all packets would be a multiple of 64. */
#define SEGMENT_MAX (679 * SEGMENT_ALIGN)

/* Bytes that the timestamps of RFC 7323 take in each segment.  Linux sends
 * them unless told otherwise; then segments are not aligned. */
#define TIMESTAMPS_SIZE 12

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

/* Returns the MTU on the way to 'target', or 0. */
static int
path_mtu(const struct sockaddr_storage *target)
{
    bool is_v6 = target->ss_family == AF_INET6;
    int fd = socket(target->ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    int mtu = 0;
    socklen_t size = sizeof mtu;

    if (fd < 0) {
        return 0;
    }
    /* Sends nothing. */
    if (connect(fd, (const struct sockaddr *) target, ss_length(target))
        || getsockopt(fd, is_v6 ? IPPROTO_IPV6 : IPPROTO_IP,
                      is_v6 ? IPV6_MTU : IP_MTU, &mtu, &size)) {
        mtu = 0;
    }
    close(fd);
    return mtu;
}

/* Has segments of 'fd', which is to be connected to 'target', carry a multiple
 * of SEGMENT_ALIGN bytes, in both directions.
 *
 * The kernel copies what is sent to pages of its own, and begins a new one
 * rather than put less than 32 bytes in the old one's end when a packet is
 * full.  With 1448 bytes in a segment that happens after some hundred MiB, and
 * moves all that follows against the cache lines that it is copied from. */
static void
align_segments(int fd, const struct sockaddr_storage *target)
{
    int headers = (target->ss_family == AF_INET6 ? sizeof(struct ip6_hdr)
                   : sizeof(struct iphdr))
                  + sizeof(struct tcphdr) + TIMESTAMPS_SIZE;
    int payload = MIN(ROUND_DOWN(path_mtu(target) - headers, SEGMENT_ALIGN),
                      SEGMENT_MAX);

    if (payload > 0) {
        int mss = payload + TIMESTAMPS_SIZE;
        /* It works without, if slower. */
        ovs_ignore(setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &mss, sizeof mss));
    }
}

/* Opens a socket that connects to 'target', without waiting for it.  Returns
 * it, or a negative errno. */
int
tunnel_socket_dial(const struct sockaddr_storage *target)
{
    int fd = socket(target->ss_family,
                    SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    tunnel_socket_set_options(fd);
    align_segments(fd, target);
    if (connect(fd, (const struct sockaddr *) target, ss_length(target))
        && errno != EINPROGRESS) {
        int error = errno;
        close(fd);
        return -error;
    }
    return fd;
}
