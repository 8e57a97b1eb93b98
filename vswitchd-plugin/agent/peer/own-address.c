/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/own-address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/config/host-config.h"
#include "agent/util/history.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_own_address);

#define MAX_NOTIFICATIONS 256   /* Read in one round. */

static int netlink_fd = -1;     /* Notifies of all changes of addresses. */
static char *address;           /* external_ids:pvrdma-encap-ip, or NULL. */
static struct in6_addr parsed;  /* The same. */
static char *problem;           /* Not NULL if the host lacks 'address'. */
static bool changed;            /* Since own_address_run() returned true. */

/* Earlier values of 'address' that the host still has. */
static struct sset formers = SSET_INITIALIZER(&formers);

/* Returns false if the host is known to lack 'ip'.  bind() alone does not
 * tell, because of the setting ip_nonlocal_bind.  No packet is sent. */
static bool
is_local(const char *ip)
{
    struct sockaddr_in6 v6 = { .sin6_family = AF_INET6, .sin6_port = 1 };
    struct sockaddr_in v4 = { .sin_family = AF_INET };
    bool is_v4 = inet_pton(AF_INET, ip, &v4.sin_addr) == 1;
    int fd = socket(is_v4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool local;

    if (fd < 0) {
        return errno != EAFNOSUPPORT;
    }
    if (is_v4) {
        local = !bind(fd, (struct sockaddr *) &v4, sizeof v4);
        v4.sin_port = 1;
        local = local && !connect(fd, (struct sockaddr *) &v4, sizeof v4);
    } else {
        /* The kernel prefers the destination as the source (RFC 6724). */
        struct sockaddr_in6 source = { .sin6_family = AF_INET6 };
        socklen_t size = sizeof source;

        local = (inet_pton(AF_INET6, ip, &v6.sin6_addr) == 1
                 && !connect(fd, (struct sockaddr *) &v6, sizeof v6)
                 && !getsockname(fd, (struct sockaddr *) &source, &size)
                 && IN6_ARE_ADDR_EQUAL(&source.sin6_addr, &v6.sin6_addr));
    }
    close(fd);
    return local;
}

static void
check_addresses(void)
{
    bool present = !address || is_local(address);
    const char *former;

    SSET_FOR_EACH_SAFE (former, &formers) {
        if (!is_local(former)) {
            sset_delete(&formers, SSET_NODE_FROM_NAME(former));
            changed = true;
        }
    }
    if (present && problem) {
        free(problem);
        problem = NULL;
        changed = true;
    } else if (!present && !problem) {
        problem = xasprintf(
            "external_ids:pvrdma-encap-ip is %s, but this host does not have "
            "that address, so other hosts cannot reach it: add the address, "
            "or correct the setting (ovs-vsctl set Open_vSwitch . "
            "external_ids:pvrdma-encap-ip=ADDRESS)", address);
        VLOG_INFO("%s", problem);
        history_add("%s", problem);
    }
}

static void
subscribe(void)
{
    const struct sockaddr_nl groups = {
        .nl_family = AF_NETLINK,
        .nl_groups = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR,
    };
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
                    NETLINK_ROUTE);

    if (fd >= 0
        && !bind(fd, (const struct sockaddr *) &groups, sizeof groups)) {
        netlink_fd = fd;
        return;
    }
    VLOG_WARN("rtnetlink: %s, so a change of this host's addresses is noticed "
              "late: allow the agent AF_NETLINK", ovs_strerror(errno));
    if (fd >= 0) {
        close(fd);
    }
}

void
own_address_configure(const struct host_config *hc)
{
    if (nullable_string_is_equal(address, hc->encap_ip_string)) {
        return;
    }
    if (address) {
        sset_add_and_free(&formers, address);
        changed = true;
    }
    parsed = hc->encap_ip;
    address = nullable_xstrdup(hc->encap_ip_string);
    free(problem);
    problem = NULL;
    if (address) {
        sset_find_and_delete(&formers, address);
    }
    if (netlink_fd < 0) {
        subscribe();
    }
    check_addresses();
}

/* Returns true if the connections with other machines have to be replaced. */
bool
own_address_run(void)
{
    int n = 0;
    char byte;

    /* The contents do not matter.  ENOBUFS stands for lost notifications. */
    while (netlink_fd >= 0 && n < MAX_NOTIFICATIONS
           && (recv(netlink_fd, &byte, 1, 0) >= 0 || errno == ENOBUFS)) {
        n++;
    }
    if (n) {
        check_addresses();
    }
    if (!changed || !address || problem) {
        return false;
    }
    changed = false;
    VLOG_INFO("this host is at %s now: replacing its connections", address);
    history_add("this host is at %s now", address);
    return true;
}

void
own_address_wait(void)
{
    if (netlink_fd >= 0) {
        poll_fd_wait(netlink_fd, POLLIN);
    }
}

void
own_address_destroy(void)
{
    if (netlink_fd >= 0) {
        close(netlink_fd);
        netlink_fd = -1;
    }
    sset_clear(&formers);
    free(address);
    free(problem);
    address = problem = NULL;
}

/* Returns the configured address if the host has it, otherwise NULL. */
const struct in6_addr *
own_address_get(void)
{
    return address && !problem ? &parsed : NULL;
}

/* Returns a sentence about an address that the host lacks, or NULL. */
const char *
own_address_get_problem(void)
{
    return problem;
}
