/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A network of the tests' own, which they may take down. */

#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conformance/harness/conf.h"

bool conf_own_network;

/* Gives the process a network namespace, if it may have one. */
void
conf_enter_network(void)
{
    conf_own_network = !unshare(CLONE_NEWNET) && conf_set_loopback(true);
}

/* Takes the loopback interface of our network namespace down, or up. */
bool
conf_set_loopback(bool up)
{
    struct ifreq ifr = { .ifr_name = "lo" };
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool ok = !ioctl(fd, SIOCGIFFLAGS, &ifr);

    ifr.ifr_flags = up ? ifr.ifr_flags | IFF_UP : ifr.ifr_flags & ~IFF_UP;
    ok = ok && !ioctl(fd, SIOCSIFFLAGS, &ifr);
    close(fd);
    return ok;
}
