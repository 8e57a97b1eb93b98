/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/roce/bridge.h"

#include <fcntl.h>
#include <ifaddrs.h>
#include <linux/if_link.h>
#include <linux/if_tun.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sched.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "transport/roce/roce.h"
#include "verbs/device-private.h"

#define BRIDGE "br0"
#define MTU 4200

static bool
add_tap(int control, int fd, int queue_length, int flags)
{
    struct ifreq tap = { .ifr_flags = (short) (IFF_TAP | IFF_NO_PI | flags) };
    struct ifreq bridge = { .ifr_name = BRIDGE };
    bool ok = !ioctl(fd, TUNSETIFF, &tap);

    tap.ifr_mtu = MTU;
    ok = ok && !ioctl(control, SIOCSIFMTU, &tap);
    tap.ifr_qlen = queue_length;
    ok = ok && !ioctl(control, SIOCSIFTXQLEN, &tap);
    tap.ifr_flags = IFF_UP;
    ok = ok && !ioctl(control, SIOCSIFFLAGS, &tap);
    bridge.ifr_ifindex = (int) if_nametoindex(tap.ifr_name);
    return ok && !ioctl(control, SIOCBRADDIF, &bridge);
}

static bool
open_taps(int queue_length, int first_flags, int fds[2])
{
    struct ifreq bridge = { .ifr_name = BRIDGE, .ifr_flags = IFF_UP };

    if (unshare(CLONE_NEWNET)) {
        return false;
    }
    int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool ok = !ioctl(control, SIOCBRADDBR, BRIDGE);
    for (int i = 0; ok && i < 2; i++) {
        fds[i] = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
        ok = add_tap(control, fds[i], queue_length, i ? 0 : first_flags);
    }
    ok = ok && !ioctl(control, SIOCSIFFLAGS, &bridge);
    close(control);
    return ok;
}

/* Moves the calling thread to a new namespace, and makes the taps there.  The
 * caller owns 'fds'.  Returns false if it lacks the privileges. */
bool
bridge_open_taps(int queue_length, int fds[2])
{
    return open_taps(queue_length, 0, fds);
}

/* The fake agent does not say which taps have virtio-net headers. */
static int
open_lane(int fd, const struct packet_link *told, struct packet_lane **lanep)
{
    struct packet_link link = *told;
    struct ifreq tap = { .ifr_flags = 0 };

    link.has_vnet_hdr = !ioctl(fd, TUNGETIFF, &tap)
                        && tap.ifr_flags & IFF_VNET_HDR;
    return roce_lane_open(fd, &link, lanep);
}

/* As bridge_open_taps().  The first tap has virtio-net headers. */
bool
bridge_open_offload_taps(int queue_length, int fds[2])
{
    conf_tap_ops.open = open_lane;
    return open_taps(queue_length, IFF_VNET_HDR, fds);
}

/* Returns the kernel's count of the writes to the first tap. */
unsigned int
bridge_count_writes(void)
{
    struct ifaddrs *all = NULL;
    unsigned int n = 0;

    if (getifaddrs(&all)) {
        return 0;
    }
    for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
        if (i->ifa_addr && i->ifa_addr->sa_family == AF_PACKET
            && !strcmp(i->ifa_name, "tap0")) {
            n = ((const struct rtnl_link_stats *) i->ifa_data)->rx_packets;
        }
    }
    freeifaddrs(all);
    return n;
}

/* Applies 'settings' to the tap of 'ep', as the agent's ROCE_LINK does. */
void
bridge_configure(const struct conf_ep *ep, struct packet_settings settings)
{
    pthread_mutex_lock(&ep->device->mutex);
    tap_configure(ep->device, &settings);
    pthread_mutex_unlock(&ep->device->mutex);
}

/* As conf_pair_open(), over the taps 'fds', which become the endpoints'. */
bool
bridge_open_pair(const int fds[2], struct conf_pair *pair)
{
    const struct conf_opts opts = conf_patient_opts();

    fake_agent_set_streams(conf_agent, FAKE_ROCE);
    fake_agent_give_tap(conf_agent, fds[0], MTU);
    pair->a = conf_ep_open(0, 16 << 20);
    fake_agent_give_tap(conf_agent, fds[1], MTU);
    pair->b = conf_ep_open(1, 16 << 20);
    return pair->a && pair->b && conf_pair_more(pair, pair, &opts)
           && conf_roundtrip(pair);
}
