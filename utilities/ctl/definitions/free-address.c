/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/free-address.h"

#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/inherit.h"
#include "packets.h"
#include "sset.h"
#include "svec.h"
#include "util.h"

struct network {
    struct in6_addr base;       /* IPv4 as ::ffff:a.b.c.d. */
    struct in6_addr mask;
    unsigned int length;        /* Of the prefix, as it was typed. */
};

/* Returns false unless 'word' is an address without a host part.  A /31 or a
 * /127 has no such address. */
static bool
parse_network(const char *word, struct network *net)
{
    ovs_be32 ip4 = 0;
    char *error = ip_parse_cidr(word, &ip4, &net->length);
    unsigned int n_fixed = 0;

    if (error) {
        free(error);
        error = ipv6_parse_cidr(word, &net->base, &net->length);
        n_fixed = net->length;
    } else {
        net->base = in6_addr_mapped_ipv4(ip4);
        n_fixed = 96 + net->length;
    }
    if (error || n_fixed >= 127) {
        free(error);
        return false;
    }
    net->mask = ipv6_create_mask((int) n_fixed);

    struct in6_addr masked = ipv6_addr_bitand(&net->base, &net->mask);
    return ipv6_addr_equals(&masked, &net->base);
}

static bool
is_in(const struct network *net, const struct in6_addr *ip)
{
    struct in6_addr masked = ipv6_addr_bitand(ip, &net->mask);

    return ipv6_addr_equals(&masked, &net->base);
}

static struct in6_addr
successor(struct in6_addr ip)
{
    for (int i = 15; i >= 0 && !++ip.s6_addr[i]; i--) {
        /* The carry goes on. */
    }
    return ip;
}

/* Returns false unless 'word' is the address of one host. */
static bool
parse_host(const char *word, struct in6_addr *ip)
{
    char *error = value_parse_ip(word, ip);
    bool ok = !error;

    free(error);
    return ok;
}

/* Adds the addresses among the words of 'list' to 'taken'. */
static void
take(struct sset *taken, const char *list)
{
    const char *word = NULL;
    struct sset words;

    sset_from_delimited_string(&words, list, VALUE_SEPARATORS);
    SSET_FOR_EACH (word, &words) {
        char text[INET6_ADDRSTRLEN];
        struct in6_addr ip;

        if (parse_host(word, &ip)) {
            value_format_ip(&ip, text);
            sset_add(taken, text);
        }
    }
    sset_destroy(&words);
}

static void
take_all(struct sset *taken, char *const lists[], size_t n)
{
    for (size_t i = 0; i < n; i++) {
        take(taken, lists[i]);
    }
}

/* A port gets its group's VLAN only at the end of the transaction. */
static int64_t
get_vlan(const struct pvrec_port *port)
{
    const struct pvrec_port_group *group
        = port->port_group && !inherit_owns_vlan(port)
          ? pvctl_group_find(port->switch_, port->port_group) : NULL;

    return group ? group->vlan : port->n_vlan ? *port->vlan : 0;
}

/* Adds the addresses that 'port' may not get to 'taken'. */
static void
find_taken(const struct ovsdb_idl *idl, const struct pvrec_port *port,
           struct sset *taken)
{
    const struct pvrec_native_endpoint *native = NULL;
    const struct pvrec_port_group *group = NULL;
    const struct pvrec_port_gid *gid = NULL;
    const struct pvrec_port *other = NULL;
    int64_t vlan = get_vlan(port);

    PVCTL_FOR_EACH_PORT_OF (other, port->switch_) {
        if (get_vlan(other) == vlan) {
            take(taken, smap_get_def(&other->options, "ip", ""));
            take_all(taken, other->allowed_gids, other->n_allowed_gids);
            take_all(taken, other->allowed_peers, other->n_allowed_peers);
        }
    }
    PVCTL_FOR_EACH_GROUP_OF (group, port->switch_) {
        if (group->vlan == vlan) {
            take_all(taken, group->allowed_peers, group->n_allowed_peers);
        }
    }
    PVCTL_FOR_EACH_NATIVE_OF (native, port->switch_) {
        if (native->vlan == vlan) {
            take(taken, native->gid);
        }
    }
    PVREC_PORT_GID_FOR_EACH (gid, idl) {        /* Of ports made by hand. */
        if (gid->vlan == vlan && !strcmp(gid->switch_, port->switch_)) {
            take(taken, gid->gid);
        }
    }
}

/* Stores the lowest address of 'net' that is not in 'taken' in 'text'.
 * Returns false if there is none.  IPv4's last address is for broadcasts. */
static bool
find_free(const struct network *net, const struct sset *taken,
          char text[INET6_ADDRSTRLEN])
{
    for (struct in6_addr ip = successor(net->base); is_in(net, &ip);
         ip = successor(ip)) {
        struct in6_addr next = successor(ip);

        value_format_ip(&ip, text);
        if (!sset_contains(taken, text)) {
            return !IN6_IS_ADDR_V4MAPPED(&ip) || is_in(net, &next);
        }
    }
    return false;
}

static void
split(const char *list, struct svec *words)
{
    char *copy = xstrdup(list);
    char *save = NULL;

    for (char *word = strtok_r(copy, VALUE_SEPARATORS, &save); word;
         word = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        svec_add(words, word);
    }
    free(copy);
}

/* Stores the first address of 'net' that is in 'old' but not in 'listed' in
 * 'text'.  Returns false if there is none. */
static bool
find_old(const struct network *net, const struct svec *old,
         const struct sset *listed, char text[INET6_ADDRSTRLEN])
{
    for (size_t i = 0; i < old->n; i++) {
        struct in6_addr ip;

        if (parse_host(old->names[i], &ip) && is_in(net, &ip)) {
            value_format_ip(&ip, text);
            if (!sset_contains(listed, text)) {
                return true;
            }
        }
    }
    return false;
}

/* Replaces each network in the option "ip" of 'port' by one of its addresses:
 * that in 'old_ips', the option's former value, or else the next free one.
 * Sets ctx->error if a network is full. */
void
free_address_assign(struct ctl_context *ctx, const struct pvrec_port *port,
                    const char *old_ips)
{
    struct svec words = SVEC_EMPTY_INITIALIZER, old = SVEC_EMPTY_INITIALIZER;
    struct sset listed = SSET_INITIALIZER(&listed);
    struct sset taken = SSET_INITIALIZER(&taken);
    bool has_network = false;

    split(smap_get_def(&port->options, "ip", ""), &words);
    take_all(&listed, words.names, words.n);
    split(old_ips, &old);
    for (size_t i = 0; i < words.n && !ctx->error; i++) {
        char text[INET6_ADDRSTRLEN];
        struct network net = { .length = 0 };

        if (!parse_network(words.names[i], &net)) {
            continue;
        }
        if (!has_network) {
            find_taken(ctx->idl, port, &taken);
            has_network = true;
        }
        if (find_old(&net, &old, &listed, text)
            || find_free(&net, &taken, text)) {
            sset_add(&listed, text);
            sset_add(&taken, text);
            free(words.names[i]);
            words.names[i] = xasprintf("%s/%u", text, net.length);
        } else {
            ctl_error(ctx, "port %s: the network %s has no free address on "
                      "VLAN %"PRId64" of switch %s; give a larger network, or "
                      "delete a port", port->name, words.names[i],
                      get_vlan(port), port->switch_);
        }
    }
    if (has_network && !ctx->error) {
        struct smap options;

        smap_clone(&options, &port->options);
        smap_replace_nocopy(&options, "ip", svec_join(&words, ",", ""));
        pvrec_port_set_options(port, &options);
        smap_destroy(&options);
    }
    sset_destroy(&taken);
    sset_destroy(&listed);
    svec_destroy(&old);
    svec_destroy(&words);
}
