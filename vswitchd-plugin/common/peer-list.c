/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/peer-list.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

#include "common/pod-name.h"
#include "common/setting.h"
#include "common/value.h"
#include "packets.h"
#include "openvswitch/dynamic-string.h"
#include "sset.h"
#include "util.h"

#define IPV4_OFFSET 96          /* Bits of a GID before its IPv4 address. */

struct subnet {
    struct in6_addr address;    /* IPv4 as ::ffff:a.b.c.d. */
    unsigned int length;        /* Bits of 'address' that count. */
};

/* An IPv6 subnet has no IPv4 address, however short its prefix is. */
static bool
subnet_contains(const struct subnet *outer, const struct subnet *inner)
{
    struct in6_addr mask = ipv6_create_mask((int) outer->length);
    struct in6_addr network = ipv6_addr_bitand(&inner->address, &mask);

    return outer->length <= inner->length
           && ipv6_addr_equals(&network, &outer->address)
           && (IN6_IS_ADDR_V4MAPPED(&outer->address)
               == IN6_IS_ADDR_V4MAPPED(&inner->address));
}

/* Parses ADDRESS/LENGTH without host bits. */
static bool
parse_subnet(const char *s, struct subnet *subnet)
{
    const char *slash = strchr(s, '/');
    char address[INET6_ADDRSTRLEN];
    ovs_be32 ip4;

    if (!slash || (size_t) (slash - s) >= sizeof address
        || !str_to_uint(slash + 1, 10, &subnet->length)
        || subnet->length > 128) {
        return false;
    }
    ovs_strlcpy(address, s, slash - s + 1);
    if (inet_pton(AF_INET, address, &ip4) == 1) {
        subnet->address = in6_addr_mapped_ipv4(ip4);
        subnet->length += IPV4_OFFSET;
    } else if (inet_pton(AF_INET6, address, &subnet->address) != 1) {
        return false;
    }
    return subnet->length <= 128 && subnet_contains(subnet, subnet);
}

/* Returns the malloc()ed clean form of the subnet 's', or NULL. */
char *
peer_list_clean_subnet(const char *s)
{
    char address[INET6_ADDRSTRLEN];
    struct subnet subnet;

    if (!parse_subnet(s, &subnet)) {
        return NULL;
    }
    value_format_ip(&subnet.address, address);
    return xasprintf("%s/%u", address, IN6_IS_ADDR_V4MAPPED(&subnet.address)
                     ? subnet.length - IPV4_OFFSET : subnet.length);
}

/* If the clean 'item' is an address or a subnet, stores its first and its last
 * GID and returns true. */
bool
peer_list_get_range(const char *item, uint8_t first[16], uint8_t last[16])
{
    struct subnet subnet = { .length = 128 };

    if (inet_pton(AF_INET6, item, &subnet.address) != 1
        && !parse_subnet(item, &subnet)) {
        return false;
    }

    struct in6_addr mask = ipv6_create_mask((int) subnet.length);
    for (size_t i = 0; i < 16; i++) {
        first[i] = subnet.address.s6_addr[i];
        last[i] = first[i] | ~mask.s6_addr[i];
    }
    return true;
}

/* Returns the name of the port group that 'item' stands for, or NULL. */
const char *
peer_list_get_group(const char *item)
{
    size_t n = strlen(PEER_LIST_GROUP);

    return !strncasecmp(item, PEER_LIST_GROUP, n) && item[n]
           && !strpbrk(item + n, "/" VALUE_SEPARATORS) ? item + n : NULL;
}

/* Returns the Kubernetes namespace that 'item' stands for, or NULL. */
const char *
peer_list_get_namespace(const char *item)
{
    size_t n = strlen(PEER_LIST_NAMESPACE);

    return !strncasecmp(item, PEER_LIST_NAMESPACE, n)
           && pod_name_is_namespace(item + n) ? item + n : NULL;
}

/* Is the clean 'item' the name of a port? */
bool
peer_list_is_port(const char *item)
{
    struct in6_addr ip;

    return !strchr(item, '/') && inet_pton(AF_INET6, item, &ip) != 1
           && strcmp(item, SETTING_NOBODY) != 0
           && strcmp(item, SETTING_EVERYBODY) != 0;
}

static bool
has_subnet_of(const struct sset *list, const struct subnet *inner)
{
    struct subnet outer;
    const char *item;

    SSET_FOR_EACH (item, list) {
        if (parse_subnet(item, &outer) && subnet_contains(&outer, inner)) {
            return true;
        }
    }
    return false;
}

/* Does 'list' have the clean 'item', or a subnet that contains it?  A null
 * 'list' stands for everybody, here and below. */
bool
peer_list_covers(const struct sset *list, const char *item)
{
    struct subnet inner = { .length = 128 };

    return !list || sset_contains(list, item)
           || ((inet_pton(AF_INET6, item, &inner.address) == 1
                || parse_subnet(item, &inner))
               && has_subnet_of(list, &inner));
}

static bool
has_item(const struct sset *list, const char *prefix, const char *name)
{
    if (!name || !name[0]) {
        return false;
    }

    char *item = xasprintf("%s%s", prefix, name);
    bool found = sset_contains(list, item);

    free(item);
    return found;
}

bool
peer_list_admits(const struct sset *list, const struct peer_identity *peer)
{
    /* Another host may write any name into its binding. */
    if (!list
        || (peer->name && sset_contains(list, peer->name)
            && !strchr(peer->name, '/'))
        || has_item(list, PEER_LIST_GROUP, peer->group)
        || has_item(list, PEER_LIST_NAMESPACE, peer->namespace)) {
        return true;
    }
    for (size_t i = 0; i < peer->n_gids; i++) {
        char gid[INET6_ADDRSTRLEN];

        inet_ntop(AF_INET6, peer->gids[i], gid, sizeof gid);
        if (peer_list_covers(list, gid)) {
            return true;
        }
    }
    return false;
}

/* The same for packets of the address 'family', AF_INET or AF_INET6.  'peer'
 * must have such an address.  A link-local one does not count, since every
 * port has one. */
bool
peer_list_admits_by(const struct sset *list, const struct peer_identity *peer,
                    int family)
{
    struct peer_identity one = *peer;

    one.n_gids = 1;
    for (size_t i = 0; i < peer->n_gids; i++) {
        struct in6_addr ip;

        memcpy(&ip, peer->gids[i], sizeof ip);
        one.gids = &peer->gids[i];
        if (family == (IN6_IS_ADDR_V4MAPPED(&ip) ? AF_INET : AF_INET6)
            && !IN6_IS_ADDR_LINKLOCAL(&ip) && peer_list_admits(list, &one)) {
            return true;
        }
    }
    return false;
}

/* Returns 'list' as an operator would type it, sorted and malloc()ed. */
char *
peer_list_format(const struct sset *list)
{
    static const char ipv4[] = "::ffff:";
    struct ds text = DS_EMPTY_INITIALIZER;
    const char **items = sset_sort(list);

    for (size_t i = 0; i < sset_count(list); i++) {
        bool is_ipv4 = !strncmp(items[i], ipv4, strlen(ipv4));

        ds_put_format(&text, "%s%s", i ? "," : "",
                      items[i] + (is_ipv4 ? strlen(ipv4) : 0));
    }
    free((void *) items);
    return ds_steal_cstr(&text);
}
