/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/host-routes.h"

#include <errno.h>
#include <limits.h>
#include <linux/rtnetlink.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/path/path.h"
#include "hash.h"
#include "netlink-socket.h"
#include "netlink.h"
#include "openvswitch/ofpbuf.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

/* Between two rounds of questions, on a host whose routes keep changing. */
#define REST_MS 200

#define MAX_EVENTS 1024         /* That one call reads. */
#define MAX_ENTRIES 4096        /* Then those of past arrays are dropped. */
#define IPV4_OFFSET 12          /* In a GID. */

struct question {
    uint8_t from[16], to[16];
    int ifindex;                /* The device that has 'from'; 0: unknown. */
};

struct entry {
    struct hmap_node node;      /* In 'entries', by 'question'. */
    struct question question;
    struct path_route route;
};

/* The kernel's answer to RTM_GETROUTE. */
struct answer {
    uint8_t type;               /* RTN_UNSPEC if there is no route. */
    uint8_t prefix_len;
    int ifindex;                /* 0 for a route with several next hops. */
    uint8_t source[16];
};

static struct hmap entries = HMAP_INITIALIZER(&entries);
static int watch_fd = -1;
static long long int rest_until;        /* In time_msec(). */

static size_t
get_offset(const uint8_t gid[16])
{
    static const uint8_t ipv4[IPV4_OFFSET] = { [10] = 0xff, [11] = 0xff };

    return memcmp(gid, ipv4, sizeof ipv4) ? 0 : IPV4_OFFSET;
}

static void
parse_answer(const struct ofpbuf *reply, size_t offset, struct answer *a)
{
    const size_t start = NLMSG_HDRLEN + sizeof(struct rtmsg);
    const struct rtmsg *header = ofpbuf_at(reply, NLMSG_HDRLEN,
                                           sizeof *header);
    if (!header) {
        return;
    }

    const struct nlattr *device = nl_attr_find(reply, start, RTA_OIF);
    const struct nlattr *source = nl_attr_find(reply, start, RTA_PREFSRC);
    a->type = header->rtm_type;
    a->prefix_len = header->rtm_dst_len;
    if (device && nl_attr_get_size(device) == sizeof(uint32_t)) {
        a->ifindex = (int) nl_attr_get_u32(device);
    }
    if (source && nl_attr_get_size(source) == sizeof a->source - offset) {
        memcpy(a->source + offset, nl_attr_get(source),
               sizeof a->source - offset);
    }
}

/* As "ip route get TO [from FROM oif IFINDEX] [fibmatch]". */
static struct answer
ask(const uint8_t to[16], const uint8_t *from, int ifindex, bool fib_match)
{
    size_t offset = get_offset(to), size = 16 - offset;
    const struct rtmsg header = {
        .rtm_family = offset ? AF_INET : AF_INET6,
        .rtm_dst_len = CHAR_BIT * size,
        .rtm_src_len = from ? CHAR_BIT * size : 0,
        .rtm_flags = fib_match ? RTM_F_FIB_MATCH : 0,
    };
    struct answer answer = { .type = RTN_UNSPEC };
    struct ofpbuf *reply = NULL;
    struct ofpbuf request;

    ofpbuf_init(&request, 0);
    nl_msg_put_nlmsghdr(&request, sizeof header, RTM_GETROUTE, NLM_F_REQUEST);
    nl_msg_put(&request, &header, sizeof header);
    nl_msg_put_unspec(&request, RTA_DST, to + offset, size);
    if (from) {
        nl_msg_put_unspec(&request, RTA_SRC, from + offset, size);
        nl_msg_put_u32(&request, RTA_OIF, ifindex);
    }
    memcpy(answer.source, to, offset);
    if (!nl_transact(NETLINK_ROUTE, &request, &reply)) {
        parse_answer(reply, offset, &answer);
    }
    ofpbuf_uninit(&request);
    ofpbuf_delete(reply);
    return answer;
}

static struct path_route
find(const struct question *q)
{
    struct path_route route = { .prefix_len = -1 };
    int ifindex = q->ifindex;

    if (!ifindex) {
        struct answer own = ask(q->from, NULL, 0, true);

        ifindex = own.type == RTN_LOCAL ? own.ifindex : 0;
    }
    if (!ifindex) {
        return route;
    }

    struct answer bound = ask(q->to, q->from, ifindex, true);
    if ((bound.type == RTN_UNICAST || bound.type == RTN_LOCAL)
        && (!bound.ifindex || bound.ifindex == ifindex)) {
        struct answer free_ = ask(q->to, NULL, 0, false);
        struct answer unbound = ask(q->to, q->from, 0, true);

        route.prefix_len = bound.prefix_len;
        route.is_hidden = unbound.ifindex && unbound.ifindex != ifindex;
        route.is_hosts_device = free_.ifindex == ifindex;
        route.is_hosts_source = !memcmp(free_.source, q->from, sizeof q->from);
    }
    return route;
}

/* A device that goes down takes IPv4 routes with it, and tells only of
 * itself.  Without the socket, the answers stay as they are. */
static void
start_watching(void)
{
    const struct sockaddr_nl address = {
        .nl_family = AF_NETLINK,
        .nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV4_ROUTE
                     | RTMGRP_IPV4_RULE | RTMGRP_IPV6_ROUTE
                     | 1U << (RTNLGRP_IPV6_RULE - 1),
    };

    watch_fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
                      NETLINK_ROUTE);
    if (watch_fd >= 0 && bind(watch_fd, (const struct sockaddr *) &address,
                              sizeof address)) {
        close(watch_fd);
        watch_fd = -1;
    }
}

static void
forget_all(void)
{
    struct entry *e = NULL;

    HMAP_FOR_EACH_SAFE (e, node, &entries) {
        free(e);
    }
    hmap_destroy(&entries);
    hmap_init(&entries);
}

/* 'from' and 'to' are of one family. */
void
host_routes_find(const struct hca_gid *from, const uint8_t to[16],
                 struct path_route *route)
{
    struct question q = { .ifindex = from->ifindex };
    struct entry *e = NULL;

    memcpy(q.from, from->raw, sizeof q.from);
    memcpy(q.to, to, sizeof q.to);

    uint32_t hash = hash_bytes(&q, sizeof q, 0);
    HMAP_FOR_EACH_WITH_HASH (e, node, hash, &entries) {
        if (!memcmp(&e->question, &q, sizeof q)) {
            *route = e->route;
            return;
        }
    }
    if (watch_fd < 0) {
        start_watching();
    }
    if (hmap_count(&entries) >= MAX_ENTRIES) {
        forget_all();
    }
    e = xmalloc(sizeof *e);
    e->question = q;
    e->route = *route = find(&q);
    hmap_insert(&entries, &e->node, hash);
}

/* Returns true if the kernel has told of a change, or has lost one. */
static bool
read_events(void)
{
    int n = 0;

    while (n < MAX_EVENTS && (recv(watch_fd, &(char) { 0 }, 1, 0) >= 0
                              || errno == ENOBUFS)) {
        n++;
    }
    return n > 0;
}

/* Returns true if an answer of host_routes_find() has changed. */
bool
host_routes_run(void)
{
    struct entry *e = NULL;
    bool changed = false;

    if (watch_fd < 0 || time_msec() < rest_until || !read_events()) {
        return false;
    }
    rest_until = time_msec() + REST_MS;
    HMAP_FOR_EACH (e, node, &entries) {
        struct path_route route = find(&e->question);

        changed = changed || route.prefix_len != e->route.prefix_len
                  || route.is_hidden != e->route.is_hidden
                  || route.is_hosts_device != e->route.is_hosts_device
                  || route.is_hosts_source != e->route.is_hosts_source;
        e->route = route;
    }
    return changed;
}

void
host_routes_wait(void)
{
    if (watch_fd >= 0 && time_msec() < rest_until) {
        poll_timer_wait_until(rest_until);
    } else if (watch_fd >= 0) {
        poll_fd_wait(watch_fd, POLLIN);
    }
}

void
host_routes_destroy(void)
{
    forget_all();
    if (watch_fd >= 0) {
        close(watch_fd);
        watch_fd = -1;
    }
}
