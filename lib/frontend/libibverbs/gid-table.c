/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gid-table.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "verbs/device.h"

#define ROCE_IPV4_INDEX 3

static const uint8_t ipv4_prefix[12] = { [10] = 0xff, [11] = 0xff };

static bool
is_ipv4(const struct device_gid *gid)
{
    return !memcmp(gid->raw, ipv4_prefix, sizeof ipv4_prefix);
}

/* Returns the entry of 'attr' that a program means by 'index'.  An unused
 * index 3 repeats the IPv4 address, or else the first address. */
uint32_t
gid_table_resolve(const struct device_attr *attr, uint32_t index)
{
    uint32_t n = attr->n_gids;

    if (index != ROCE_IPV4_INDEX || n > index || n < 2) {
        return index;
    }
    return !is_ipv4(&attr->gids[1]) && is_ipv4(&attr->gids[n - 1]) ? n - 1 : 1;
}

static bool
is_address_of(const struct sockaddr *sa, const struct device_gid *gid)
{
    const struct sockaddr_in6 *in6 = (const void *) sa;
    const struct sockaddr_in *in = (const void *) sa;

    return sa && (is_ipv4(gid)
                  ? sa->sa_family == AF_INET
                    && !memcmp(&in->sin_addr, gid->raw + sizeof ipv4_prefix, 4)
                  : sa->sa_family == AF_INET6
                    && !memcmp(&in6->sin6_addr, gid->raw, sizeof gid->raw));
}

static const struct ifaddrs *
find_address(const struct ifaddrs *list, const struct device_gid *gid)
{
    while (list && !is_address_of(list->ifa_addr, gid)) {
        list = list->ifa_next;
    }
    return list;
}

/* Finds the interface, in the caller's network, that has GID 'index' of 'attr'
 * as an address.  If no interface has GID 0, that GID counts as the
 * first that has one.  Returns its index and stores its 'name', or returns 0.
 * Preserves errno. */
unsigned int
gid_table_find_interface(const struct device_attr *attr, uint32_t index,
                         char name[IF_NAMESIZE])
{
    const struct ifaddrs *found = NULL;
    struct ifaddrs *list = NULL;
    unsigned int ifindex = 0;
    int saved_errno = errno;

    if (index < attr->n_gids && !getifaddrs(&list)) {
        found = find_address(list, &attr->gids[index]);
        for (uint32_t i = 1; !index && !found && i < attr->n_gids; i++) {
            found = find_address(list, &attr->gids[i]);
        }
        if (found) {            /* An address's label may follow the name. */
            snprintf(name, IF_NAMESIZE, "%.*s",
                     (int) strcspn(found->ifa_name, ":"), found->ifa_name);
            ifindex = if_nametoindex(name);
        }
        freeifaddrs(list);
    }
    errno = saved_errno;
    return ifindex;
}
