/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_EVENTS_H
#define AGENT_EVENTS_H 1

/* Many descriptors in one poll loop.
 * ==================================
 *
 * Open vSwitch's poll loop builds an array of all descriptors in each round;
 * with thousands of sessions that costs more than the work.  So all of them
 * are in one epoll descriptor, and only that one is in the poll loop.
 *
 * Place: listening sockets (agent/port/port-socket.c), sessions' sockets and
 * pidfds (agent/port/session.c).
 *
 * Life cycle: a source is embedded in its owner and registered between
 * events_add() and events_remove().  A callback may remove any source, and
 * free its memory at once.
 *
 * Fairness: a port's descriptors that its guests can make ready at will are a
 * group, with an epoll descriptor of its own inside the one of all.  A group
 * that is ready gets one turn in each round, in which one of its sources is
 * called back, the next one in the next round.  So a guest that floods, on
 * however many sockets, has one call served for each of another port's that
 * waits.  The groups count that: see 'n_overtaken'. */

#include <stdbool.h>
#include <stdint.h>

struct event_source {
    int fd;                     /* -1: not registered. */
    int epoll_fd;               /* That it is in. */
    bool is_group;              /* Of a struct event_group? */
    uint32_t events;            /* EPOLLIN...; what is asked for now. */
    void (*ready)(struct event_source *, uint32_t events);
};

struct event_group {
    struct event_source source; /* Its 'fd' is the group's epoll descriptor,
                                 * -1: none. */
    uint64_t n_served;          /* events_group_count()s. */
    uint64_t n_overtaken;       /* The others' in the rounds in which this
                                 * group had something waiting. */
    uint64_t n_before;          /* 'n_served' before this round. */
};

int events_init(void);
[[nodiscard]] int events_add(struct event_source *, int fd, uint32_t events,
                             void (*ready)(struct event_source *,
                                           uint32_t events));
void events_modify(struct event_source *, uint32_t events);
void events_remove(struct event_source *);

int events_group_init(struct event_group *,
                      void (*ready)(struct event_source *, uint32_t events));
void events_group_uninit(struct event_group *);
int events_group_add(struct event_group *, struct event_source *, int fd,
                     uint32_t events,
                     void (*ready)(struct event_source *, uint32_t events));
void events_group_pause(struct event_group *, bool pause);
void events_group_run(struct event_group *);
void events_group_count(struct event_group *);

void events_run(void);
void events_wait(void);

#endif /* agent/util/events.h */
