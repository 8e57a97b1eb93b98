/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/tcp-stats.h"

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "netlink.h"
#include "socket-util.h"
#include "util.h"

static bool
ask_socket(int fd, struct tcp_info *info)
{
    socklen_t size = sizeof *info;

    return !getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, &size);
}

static struct inet_diag_req_v2
make_request(const struct tcp_stats *s)
{
    bool is_v4 = IN6_IS_ADDR_V4MAPPED(&s->ips[0]);
    size_t size = is_v4 ? sizeof(struct in_addr) : sizeof(struct in6_addr);
    size_t start = sizeof(struct in6_addr) - size;
    struct inet_diag_req_v2 request = {
        .sdiag_family = is_v4 ? AF_INET : AF_INET6,
        .sdiag_protocol = IPPROTO_TCP,
        .idiag_ext = 1 << (INET_DIAG_INFO - 1),
        .id = { .idiag_sport = htons(s->ports[0]),
                .idiag_dport = htons(s->ports[1]),
                .idiag_cookie = { (uint32_t) s->cookie, s->cookie >> 32 } },
    };

    memcpy(request.id.idiag_src, &s->ips[0].s6_addr[start], size);
    memcpy(request.id.idiag_dst, &s->ips[1].s6_addr[start], size);
    return request;
}

/* The kernel answers within send(). */
static bool
ask_by_addresses(const struct tcp_stats *s, struct tcp_info *info)
{
    const struct {
        struct nlmsghdr hdr;
        struct inet_diag_req_v2 body;
    } request = {
        { .nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY,
          .nlmsg_flags = NLM_F_REQUEST },
        make_request(s),
    };
    struct {
        struct nlmsghdr hdr;
        struct inet_diag_msg body;
        struct nlattr attrs[512];
    } reply;
    const ssize_t head = sizeof reply - sizeof reply.attrs;
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);

    if (fd < 0) {
        return false;
    }

    ssize_t n = send(fd, &request, sizeof request, 0) < 0
                ? -1 : recv(fd, &reply, sizeof reply, MSG_DONTWAIT);
    close(fd);
    if (n < head || reply.hdr.nlmsg_type != SOCK_DIAG_BY_FAMILY) {
        return false;
    }

    const struct nlattr *attr = nl_attr_find__(reply.attrs, n - head,
                                               INET_DIAG_INFO);
    if (attr) {
        memcpy(info, nl_attr_get(attr),
               MIN(nl_attr_get_size(attr), sizeof *info));
    }
    return attr != NULL;
}

/* Begins with the connection 'fd'.  Returns false if that is none of TCP. */
bool
tcp_stats_init(struct tcp_stats *s, int fd)
{
    struct tcp_stats found = { .cookie = 0 };
    socklen_t size = sizeof found.cookie;
    struct tcp_info info;

    *s = found;
    if (!ask_socket(fd, &info)
        || getsockopt(fd, SOL_SOCKET, SO_COOKIE, &found.cookie, &size)) {
        return false;
    }
    for (int i = 0; i < 2; i++) {
        struct sockaddr_storage ss = { .ss_family = AF_UNSPEC };

        size = sizeof ss;
        if ((i ? getpeername : getsockname)(fd, (struct sockaddr *) &ss, &size)
            || (ss.ss_family != AF_INET && ss.ss_family != AF_INET6)) {
            return false;
        }
        found.ips[i] = ss_get_address(&ss);
        found.ports[i] = ss_get_port(&ss);
    }
    found.rtt_us = info.tcpi_rtt;
    found.n_retransmissions = info.tcpi_total_retrans;
    *s = found;
    return true;
}

/* Reads the figures from 'fd', or with -1 from the connection in the agent's
 * network.  Returns the number of new retransmissions. */
uint32_t
tcp_stats_update(struct tcp_stats *s, int fd)
{
    uint32_t before = s->n_retransmissions;
    struct tcp_info info = { .tcpi_rtt = 0 };

    /* An endpoint's abort clears the socket's figures. */
    if (s->cookie
        && (fd >= 0 ? ask_socket(fd, &info) : ask_by_addresses(s, &info))
        && info.tcpi_total_retrans >= before) {
        s->rtt_us = info.tcpi_rtt;
        s->n_retransmissions = info.tcpi_total_retrans;
    }
    return s->n_retransmissions - before;
}
