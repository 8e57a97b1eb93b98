/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/hca-watch.h"

#include <errno.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_hca_watch);

/* Per round and socket, so that a flood of events keeps nothing else from its
 * turn. */
#define MAX_EVENTS 64

static struct source {
    int protocol;
    uint32_t groups;
    const char *word;           /* In those that count; NULL: all do. */
    int fd;
} sources[] = {
    /* What the kernel itself says of devices; udev's group is another.
     * "remove@/devices/virtual/infiniband/rxe0", and more strings. */
    { NETLINK_KOBJECT_UEVENT, 1, "/infiniband", -1 },
    /* Links and addresses: a RoCE port's state and its GIDs follow them. */
    { NETLINK_ROUTE, RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR,
      NULL, -1 },
};

static void
open_source(struct source *s)
{
    struct sockaddr_nl address = { .nl_family = AF_NETLINK,
                                   .nl_groups = s->groups };

    s->fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
                   s->protocol);
    if (s->fd < 0
        || bind(s->fd, (struct sockaddr *) &address, sizeof address)) {
        VLOG_DBG("no events about devices (netlink %d): %s", s->protocol,
                 ovs_strerror(errno));
        if (s->fd >= 0) {
            close(s->fd);
            s->fd = -1;
        }
    }
}

void
hca_watch_init(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++) {
        open_source(&sources[i]);
    }
}

void
hca_watch_destroy(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++) {
        if (sources[i].fd >= 0) {
            close(sources[i].fd);
            sources[i].fd = -1;
        }
    }
}

/* Takes what 's' has.  Returns true if any of it counts, or may have. */
static bool
drain(const struct source *s)
{
    bool hint = false;

    for (int i = 0; s->fd >= 0 && i < MAX_EVENTS; i++) {
        char event[2048];
        ssize_t n = recv(s->fd, event, sizeof event - 1, MSG_DONTWAIT);

        if (n < 0) {
            /* ENOBUFS: events were lost. */
            return hint || (errno != EAGAIN && errno != EINTR);
        }
        event[n] = '\0';
        hint = hint || !s->word || strstr(event, s->word);
    }
    return hint;
}

/* Returns true if something happened to RDMA or to network devices, or may
 * have. */
bool
hca_watch_run(void)
{
    bool hint = false;

    for (size_t i = 0; i < ARRAY_SIZE(sources); i++) {
        hint = drain(&sources[i]) || hint;
    }
    return hint;
}

void
hca_watch_wait(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++) {
        if (sources[i].fd >= 0) {
            poll_fd_wait(sources[i].fd, POLLIN);
        }
    }
}
