/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_COUNTERS_PAGE_H
#define AGENT_COUNTERS_PAGE_H 1

/* The agent's side of a session's counters page (lib/wire/counters.h).
 * ====================================================================
 *
 * Makes it, hands rows to leases, and reads what the endpoint claims.
 *
 * Place: a part of struct session; agent/handlers.c gives rows out,
 * agent/connect/connect.c asks for a QP's state, agent/status.c for sums.
 *
 * Trust: the endpoint writes any word at any time; each is read once.  The
 * memfd is sealed, so reading never faults. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/port/port.h"
#include "wire/port-msg.h"

struct channel;
struct counters_row;
struct lease;
struct session;

/* One QP as its endpoint shows it. */
struct counters_qp {
    uint32_t qpn;
    unsigned int state, type;   /* As verbs count; 0...15, unchecked. */
};

int counters_page_init(struct session *, bool is_vm, int *fdp);
void counters_page_uninit(struct session *);

bool counters_page_take_rows(struct session *, struct lease *);
void counters_page_release_rows(struct session *, const struct lease *);

bool counters_page_get_qp(const struct session *, const struct lease *,
                          uint32_t qpn, struct counters_qp *,
                          struct traffic *);
uint64_t counters_page_get_mark(const struct session *, uint32_t qpn);
bool counters_page_is_alive(const struct counters_qp *);
void counters_page_set_channel(struct session *, uint32_t qpn,
                               const struct channel *);
void counters_page_sample(struct session *, struct traffic sums[N_TRAFFIC]);
void counters_page_get_objects(const struct session *, uint32_t *n_qps,
                               uint32_t *n_cqs, uint32_t *n_mrs);

void add_saturating(uint64_t *sum, uint64_t n);
void traffic_add(struct traffic *, const struct traffic *);

#endif /* agent/port/counters-page.h */
