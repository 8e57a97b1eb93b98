/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/ipsec.h"

#include <errno.h>
#include <netinet/in.h>
#include <linux/xfrm.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/value.h"
#include "netlink.h"
#include "openvswitch/hmap.h"
#include "openvswitch/ofpbuf.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "packets.h"
#include "simap.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_ipsec);

#define RECEIVE_BUFFER_SIZE (16 << 20)
#define MAX_DATAGRAM_SIZE 65536

/* A policy for outgoing TCP. */
struct policy {
    struct hmap_node node;      /* Hashed by XFRM's index. */
    struct xfrm_selector selector;
    uint32_t priority;          /* The lowest number wins. */
    bool is_conditional;        /* Needs a mark, a device or an if_id too. */
    bool requires_esp;
};

static int fd = -1;
static bool known;              /* 'policies' has all. */
static unsigned int seqno;      /* Grows with each change. */
static struct simap answers = SIMAP_INITIALIZER(&answers);  /* A cache. */

/* The policies that transform packets, and those that do not. */
static struct hmap policies = HMAP_INITIALIZER(&policies);
static struct hmap exemptions = HMAP_INITIALIZER(&exemptions);

static void
remove_node(struct hmap *map, struct hmap_node *node)
{
    if (node) {
        hmap_remove(map, node);
        free(CONTAINER_OF(node, struct policy, node));
    }
}

static void
remove_policy(uint32_t index)
{
    remove_node(&policies, hmap_first_with_hash(&policies, index));
    remove_node(&exemptions, hmap_first_with_hash(&exemptions, index));
}

static void
remove_all(struct hmap *map)
{
    while (!hmap_is_empty(map)) {
        remove_node(map, hmap_first(map));
    }
}

static bool
requires_esp(const struct nlattr *templates)
{
    const struct xfrm_user_tmpl *all = nl_attr_get(templates);

    for (size_t i = 0; i < nl_attr_get_size(templates) / sizeof *all; i++) {
        if (all[i].id.proto == IPPROTO_ESP && !all[i].optional) {
            return true;
        }
    }
    return false;
}

static void
add_policy(struct ofpbuf *body)
{
    const void *data = ofpbuf_try_pull(body,
                                       sizeof(struct xfrm_userpolicy_info));
    struct xfrm_userpolicy_info info;

    if (!data) {
        return;
    }
    memcpy(&info, data, sizeof info);
    remove_policy(info.index);
    if (info.dir == XFRM_POLICY_OUT
        && (!info.sel.proto || info.sel.proto == IPPROTO_TCP)) {
        const struct nlattr *templates = nl_attr_find(body, 0, XFRMA_TMPL);
        struct policy *policy = xmalloc(sizeof *policy);

        policy->selector = info.sel;
        policy->priority = info.priority;
        policy->is_conditional = (info.sel.ifindex
                                  || nl_attr_find(body, 0, XFRMA_IF_ID)
                                  || nl_attr_find(body, 0, XFRMA_MARK));
        policy->requires_esp = templates && requires_esp(templates);
        hmap_insert(templates ? &policies : &exemptions, &policy->node,
                    info.index);
    }
}

/* Copies the attribute 'type' of 'body', if that has it with 'size' bytes. */
static bool
get_attribute(const struct ofpbuf *body, uint16_t type, void *data,
              size_t size)
{
    const struct nlattr *attr = nl_attr_find(body, 0, type);

    return attr && nl_attr_get_size(attr) >= size
           && memcpy(data, nl_attr_get(attr), size);
}

/* Returns 0, or a positive errno if the kernel has refused the dump. */
static int
handle_message(uint16_t type, struct ofpbuf *body)
{
    struct xfrm_userpolicy_type flushed = { .type = XFRM_POLICY_TYPE_MAIN };
    struct xfrm_userpolicy_info info;

    simap_clear(&answers);
    seqno++;
    if (type == XFRM_MSG_NEWPOLICY || type == XFRM_MSG_UPDPOLICY) {
        add_policy(body);
    } else if (type == XFRM_MSG_DELPOLICY
               && ofpbuf_try_pull(body, sizeof(struct xfrm_userpolicy_id))
               && get_attribute(body, XFRMA_POLICY, &info, sizeof info)) {
        remove_policy(info.index);
    } else if (type == XFRM_MSG_FLUSHPOLICY) {
        get_attribute(body, XFRMA_POLICY_TYPE, &flushed, sizeof flushed);
        if (flushed.type == XFRM_POLICY_TYPE_MAIN) {
            remove_all(&policies);
            remove_all(&exemptions);
        }
    } else if (type == NLMSG_DONE) {
        known = true;
    }
    return type == NLMSG_ERROR ? EPERM : 0;
}

/* Handles one datagram.  Returns 0 or a positive errno. */
static int
receive(void)
{
    static uint64_t buffer[MAX_DATAGRAM_SIZE / 8];
    ssize_t n = recv(fd, buffer, sizeof buffer, 0);
    int error = n < 0 ? errno : 0;
    struct ofpbuf datagram = ofpbuf_const_initializer(buffer, MAX(n, 0));
    const struct nlmsghdr *hdr = NULL;
    struct ofpbuf msg;

    while (!error && (hdr = nl_msg_next(&datagram, &msg))) {
        ofpbuf_pull(&msg, NLMSG_HDRLEN);
        error = handle_message(hdr->nlmsg_type, &msg);
    }
    return error;
}

static void
give_up(int error)
{
    VLOG_INFO("the IPsec policies are unknown (%s), so direct streams need "
              "external_ids:pvrdma-direct-streams=true", ovs_strerror(error));
    known = false;
    if (fd >= 0) {
        close(fd);
        fd = -1;
    }
}

void
ipsec_init(void)
{
    const struct sockaddr_nl address = {
        .nl_family = AF_NETLINK, .nl_groups = 1U << (XFRMNLGRP_POLICY - 1),
    };
    const struct {
        struct nlmsghdr hdr;
        struct xfrm_userpolicy_id id;
    } dump = { .hdr = { .nlmsg_len = sizeof dump,
                        .nlmsg_type = XFRM_MSG_GETPOLICY,
                        .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP } };

    fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK,
                NETLINK_XFRM);
    if (fd < 0 && errno == EPROTONOSUPPORT
        && access("/proc/net/pfkey", F_OK)) {
        known = true;           /* The kernel has no interface for policies. */
    } else if (fd < 0
               || bind(fd, (const struct sockaddr *) &address, sizeof address)
               || send(fd, &dump, sizeof dump, 0) < 0) {
        give_up(errno);
    } else {
        setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE,
                   &(int) { RECEIVE_BUFFER_SIZE }, sizeof(int));
        ipsec_run();
    }
}

/* Returns true if the policies may have changed. */
bool
ipsec_run(void)
{
    int error = fd < 0 ? EAGAIN : 0;
    unsigned int old_seqno = seqno;
    bool was_known = known;

    while (!error) {
        error = receive();
    }
    if (error != EAGAIN) {
        give_up(error);
    }
    return seqno != old_seqno || known != was_known;
}

void
ipsec_wait(void)
{
    if (fd >= 0) {
        poll_fd_wait(fd, POLLIN);
    }
}

bool
ipsec_is_known(void)
{
    return known;
}

bool
ipsec_is_unused(void)
{
    return known && hmap_is_empty(&policies);
}

/* Returns a number that changes with the policies, or 0 if none is known. */
unsigned int
ipsec_get_seqno(void)
{
    return hmap_is_empty(&policies) ? 0 : seqno;
}

static bool
has_address(const struct xfrm_selector *sel, bool is_source,
            const struct in6_addr *ip)
{
    const xfrm_address_t *address = is_source ? &sel->saddr : &sel->daddr;
    int prefix = is_source ? sel->prefixlen_s : sel->prefixlen_d;
    bool is_v4 = sel->family == AF_INET;
    struct in6_addr mask = ipv6_create_mask(MIN(prefix + 96 * is_v4, 128));
    struct in6_addr net = is_v4 ? in6_addr_mapped_ipv4(address->a4)
                                : address->in6;
    struct in6_addr difference = ipv6_addr_bitxor(&net, ip);

    difference = ipv6_addr_bitand(&difference, &mask);
    return is_v4 == IN6_IS_ADDR_V4MAPPED(ip) && ipv6_is_zero(&difference);
}

/* One end of a stream has the tunnel's port, and the other any. */
static bool
has_ports(const struct xfrm_selector *sel, uint16_t own, uint16_t peer)
{
    return (!((sel->sport ^ htons(own)) & sel->sport_mask)
            && sel->dport_mask != UINT16_MAX)
           || (!((sel->dport ^ htons(peer)) & sel->dport_mask)
               && sel->sport_mask != UINT16_MAX);
}

/* Returns true if a known policy covers the tunnel to the host 'peer_ip'. */
bool
ipsec_covers(const char *peer_ip, uint16_t own_port, uint16_t peer_port)
{
    char *key = xasprintf("%s %d %d", peer_ip, own_port, peer_port);
    const struct simap_node *answer = simap_find(&answers, key);
    bool covers = answer && answer->data;

    if (!answer) {
        const struct policy *policy = NULL;
        struct in6_addr ip;
        char *error = value_parse_ip(peer_ip, &ip);

        HMAP_FOR_EACH (policy, node, &policies) {
            covers |= error || (has_address(&policy->selector, false, &ip)
                                && has_ports(&policy->selector, own_port,
                                             peer_port));
        }
        simap_put(&answers, key, covers);
        free(error);
    }
    free(key);
    return covers;
}

static bool
selects(const struct policy *policy, const struct in6_addr *own,
        const struct in6_addr *peer, const uint16_t ports[2])
{
    const struct xfrm_selector *sel = &policy->selector;

    return has_address(sel, true, own) && has_address(sel, false, peer)
           && !((sel->sport ^ htons(ports[0])) & sel->sport_mask)
           && !((sel->dport ^ htons(ports[1])) & sel->dport_mask);
}

/* Returns true if a known policy selects TCP from 'own' to 'peer'.  'ports'
 * are in that order; 0 stands for one that the kernel has yet to choose. */
bool
ipsec_selects(const struct in6_addr *own, const struct in6_addr *peer,
              const uint16_t ports[2])
{
    const struct policy *policy = NULL;

    HMAP_FOR_EACH (policy, node, &policies) {
        if (selects(policy, own, peer, ports)) {
            return true;
        }
    }
    return false;
}

/* As ipsec_selects(), but true only if no packet can leave without ESP. */
bool
ipsec_encrypts(const struct in6_addr *own, const struct in6_addr *peer,
               const uint16_t ports[2])
{
    const struct hmap *maps[] = { &policies, &exemptions };
    uint64_t first_sure = UINT64_MAX, first_clear = UINT64_MAX;
    const struct policy *policy = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(maps); i++) {
        HMAP_FOR_EACH (policy, node, maps[i]) {
            if (!selects(policy, own, peer, ports)) {
                continue;
            }
            if (!policy->requires_esp) {
                first_clear = MIN(first_clear, policy->priority);
            } else if (!policy->is_conditional) {
                first_sure = MIN(first_sure, policy->priority);
            }
        }
    }
    return first_sure < first_clear;
}
