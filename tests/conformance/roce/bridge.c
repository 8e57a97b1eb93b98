/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/roce/bridge.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define BRIDGE "br0"
#define MTU 4200

static bool
add_tap(int control, int fd, int queue_length)
{
    struct ifreq tap = { .ifr_flags = IFF_TAP | IFF_NO_PI };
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

/* Moves the calling thread to a new namespace, and makes the taps there.  The
 * caller owns 'fds'.  Returns false if it lacks the privileges. */
bool
bridge_open_taps(int queue_length, int fds[2])
{
    struct ifreq bridge = { .ifr_name = BRIDGE, .ifr_flags = IFF_UP };

    if (unshare(CLONE_NEWNET)) {
        return false;
    }
    int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool ok = !ioctl(control, SIOCBRADDBR, BRIDGE);
    for (int i = 0; ok && i < 2; i++) {
        fds[i] = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
        ok = add_tap(control, fds[i], queue_length);
    }
    ok = ok && !ioctl(control, SIOCSIFFLAGS, &bridge);
    close(control);
    return ok;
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
