/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_PAIRS_H
#define AGENT_RULES_PAIRS_H 1

/* The pairs of addresses that have a verdict.
 * ===========================================
 *
 * A pair exists while a path decision on either host has asked for it lately.
 * This host finds one half of each direction, by a probe that is repeated; the
 * other host's agent sends the other two.
 *
 * Place: rules.c looks pairs up, tracer.c runs their probes, and far-rules.c
 * exchanges the findings.
 *
 * Life cycle: pairs_follow_ports() after each change of the ports, which a
 * pair knows only by name.  A pair outlasts the move of either port. */

#include <netinet/in.h>

#include "agent/rules/half.h"
#include "agent/rules/verdict.h"
#include "heap.h"
#include "openvswitch/hmap.h"
#include "openvswitch/list.h"

struct pair_end {
    char *port;
    char *host;                 /* NULL: this one. */
    struct in6_addr address;
    struct eth_addr mac;
    bool has_companion;
    bool is_up;
};

/* These take turns, so a guest that asks for many forbidden peers cannot delay
 * the end of others' connections by much. */
enum probe_queue {
    PROBE_URGENT,               /* New pairs, and drops to be confirmed. */
    PROBE_ROUTINE,
    PROBE_DENIED,               /* The routine of denied pairs. */
    N_PROBE_QUEUES,
};

/* This host's half of one direction. */
struct probe {
    struct pair *pair;
    int sender;                 /* Index of its end. */
    struct half half;
    struct drop_timer timer;

    struct heap_node node;
    struct heap *queue;         /* NULL while the switch is asked. */
    long long int due;
    long long int not_before;   /* It pays for a very long answer. */

    struct walk *walk;          /* The one under way, or NULL. */
    bool is_second_look;        /* The walk before it has found a new drop. */
};

struct pair {
    struct hmap_node node;      /* In all pairs, by bridge and ports. */
    char *bridge;
    struct pair_end ends[2];    /* In the order of the ports' names. */
    struct verdict verdict;
    char why[200];              /* The worst finding, and whose it is. */
    enum cause cause;           /* Of that finding. */

    struct probe probes[2];     /* By the sending end. */
    bool has_departure;
    struct departure departure; /* The last one that passed. */

    long long int used_at;      /* By a path decision. */
    bool is_wanted;             /* That was lately. */

    /* What the other host has said. */
    bool is_heard;
    bool peer_wants;
    struct half peer_halves[2]; /* By the sending end. */
    bool has_crossing;
    struct crossing crossing;   /* The last one that passed. */

    struct ovs_list news_node;  /* In those with news for it, or empty. */
};

/* Returns the index of the end of 'pair' on another host, or -1. */
static inline int
pair_get_far_end(const struct pair *pair)
{
    return pair->ends[0].host ? 0 : pair->ends[1].host ? 1 : -1;
}

struct pair *pairs_lookup(const char *bridge, const char *const ports[2],
                          const struct in6_addr addresses[2]);
struct pair *pair_create(const char *bridge, const char *const ports[2],
                         const struct in6_addr addresses[2]);
void pair_destroy(struct pair *);
const struct hmap *pairs_get_all(void);

void pair_use(struct pair *);
void pair_update(struct pair *);
void pair_inherit_pass(struct pair *);
void pair_forget_peer(struct pair *);

void pairs_follow_ports(void);
void pairs_age(long long int used_since);
bool pairs_take_change(void);

void pair_note_news(struct pair *);
struct pair *pairs_take_news(void);

void probe_schedule(struct probe *, enum probe_queue, long long int due);
void probe_restart(struct probe *);
struct probe *probes_take(enum probe_queue, long long int now);
long long int probes_get_due(enum probe_queue);

long long int pairs_end_asking(void);

#endif /* agent/rules/pairs.h */
