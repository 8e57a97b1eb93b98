/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/tap-device.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd-msg.h"
#include "netlink-socket.h"
#include "netlink.h"
#include "openvswitch/ofpbuf.h"
#include "socket-util.h"
#include "timeval.h"
#include "util.h"

#define TUN_FILE "/dev/net/tun"

/* The maker may have to wait for the kernel's lock on all network devices. */
#define MAKER_TIMEOUT_MS 30000

#define NO_MAKER "ovs-pvrdmad cannot make taps; restart it with " \
                 "CAP_NET_ADMIN, and allow seccomp()"

static int maker_fd = -1;
static bool had_maker;

/* 'fd' is the socket to the maker, or -1. */
void
tap_device_set_maker(int fd)
{
    maker_fd = fd;
    had_maker = fd >= 0;
}

/* Returns cause and remedy if the maker has ended, otherwise NULL.  The agent
 * has given up the capability that a new maker would need. */
const char *
tap_device_get_problem(void)
{
    struct pollfd hangup = { .fd = maker_fd };

    return had_maker && (maker_fd < 0 || poll(&hangup, 1, 0) > 0)
           ? "ovs-pvrdma-tap has died, so no further VM gets path roce; "
             "restart ovs-pvrdmad, which keeps all connections" : NULL;
}

static char *
explain_tun_error(void)
{
    return xasprintf(TUN_FILE ": %s; load the module tun, and restart "
                     "ovs-pvrdmad with access to that file",
                     ovs_strerror(errno));
}

/* Returns NULL if taps can be made, otherwise as tap_device_create(). */
char *
tap_device_check(void)
{
    int fd = open(TUN_FILE, O_RDWR | O_CLOEXEC);

    if (fd < 0) {
        return explain_tun_error();
    }
    close(fd);
    return nullable_xstrdup(had_maker ? tap_device_get_problem() : NO_MAKER);
}

void
tap_device_format_name(const uint8_t id[TAP_ID_SIZE], char name[IFNAMSIZ])
{
    snprintf(name, IFNAMSIZ, TAP_PREFIX "%02x%02x%02x%02x%02x%02x", id[0],
             id[1], id[2], id[3], id[4], id[5]);
}

/* Returns the maker's answer, or ECHILD if it gives none. */
static int
ask_maker(const struct tap_request *request, int fd)
{
    long long int deadline = time_msec() + MAKER_TIMEOUT_MS;
    struct pollfd answer = { .fd = maker_fd, .events = POLLIN };
    struct fd_msg m;
    int error = 0;

    fd_msg_out(&m, request, sizeof *request, &fd, 1);
    if (sendmsg(maker_fd, &m.hdr, MSG_DONTWAIT | MSG_NOSIGNAL) < 0) {
        return maker_fd < 0 || errno == EPIPE ? ECHILD : errno;
    }
    while (poll(&answer, 1, MAKER_TIMEOUT_MS) < 0 && time_msec() < deadline) {
        /* The stall guard's signal has interrupted it. */
    }
    if (recv(maker_fd, &error, sizeof error, MSG_DONTWAIT) != sizeof error) {
        close(maker_fd);
        maker_fd = -1;
        return ECHILD;
    }
    return error;
}

/* Makes a tap that is up, and stores its descriptor in '*fdp'.  Returns NULL,
 * or a malloc()ed sentence with cause and remedy. */
char *
tap_device_create(const struct tap_request *request, int *fdp)
{
    int fd = open(TUN_FILE, O_RDWR | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0) {
        return explain_tun_error();
    }

    int error = ask_maker(request, fd);
    if (!error) {
        *fdp = fd;
        return NULL;
    }
    close(fd);
    return error == ECHILD || error == EPERM ? xstrdup(NO_MAKER)
           : error == EBUSY
           ? xstrdup("another process holds the port's tap; end the earlier "
                     "pvrdma-vm")
           : xasprintf("the kernel makes no tap: %s", ovs_strerror(error));
}

/* Is 'fd', which may be any file, the tap 'name'? */
bool
tap_device_is_named(int fd, const char *name)
{
    struct ifreq ifr = { .ifr_flags = 0 };
    struct stat file, tun;

    return !fstat(fd, &file) && !stat(TUN_FILE, &tun) && S_ISCHR(file.st_mode)
           && file.st_rdev == tun.st_rdev && !ioctl(fd, TUNGETIFF, &ifr)
           && !strncmp(ifr.ifr_name, name, IFNAMSIZ);
}

/* Do the frames of the tap 'fd' have a virtio-net header? */
bool
tap_device_has_vnet_hdr(int fd)
{
    struct ifreq ifr = { .ifr_flags = 0 };

    return !ioctl(fd, TUNGETIFF, &ifr) && ifr.ifr_flags & IFF_VNET_HDR;
}

/* Returns the number of frames that tap 'name' can queue, or 0. */
uint32_t
tap_device_get_queue_length(const char *name)
{
    struct ifreq ifr = { .ifr_qlen = 0 };

    return af_inet_ifreq_ioctl(name, &ifr, SIOCGIFTXQLEN, "SIOCGIFTXQLEN")
           ? 0 : ifr.ifr_qlen;
}

/* Returns the number of frames that found the queue of tap 'name' full. */
uint64_t
tap_device_count_drops(const char *name)
{
    const size_t header_size = NLMSG_HDRLEN + sizeof(struct ifinfomsg);
    struct rtnl_link_stats64 stats = { .tx_dropped = 0 };
    struct ofpbuf request, *reply = NULL;

    ofpbuf_init(&request, 0);
    nl_msg_put_nlmsghdr(&request, 0, RTM_GETLINK, NLM_F_REQUEST);
    ofpbuf_put_zeros(&request, sizeof(struct ifinfomsg));
    nl_msg_put_string(&request, IFLA_IFNAME, name);
    if (!nl_transact(NETLINK_ROUTE, &request, &reply)
        && reply->size >= header_size) {
        const struct nlattr *a = nl_attr_find(reply, header_size,
                                              IFLA_STATS64);

        if (a) {
            memcpy(&stats, nl_attr_get(a),
                   MIN(sizeof stats, nl_attr_get_size(a)));
        }
    }
    ofpbuf_delete(reply);
    ofpbuf_uninit(&request);
    return stats.tx_dropped;
}
