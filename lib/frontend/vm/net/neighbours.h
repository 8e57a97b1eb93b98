/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_NEIGHBOURS_H
#define FRONTEND_VM_NET_NEIGHBOURS_H 1

/* The port as a host of its VLAN, on path roce.
 * =============================================
 *
 * Answers ARP, neighbour solicitations and MLD queries for the guest's
 * addresses, announces them, and keeps the guest's table of MACs current.
 *
 * Place: vm-roce.c decodes the frames, checks admission and calls this.
 *
 * Life cycle: a zeroed structure is ready.  Nothing is saved.
 *
 * Thread-safety: the main loop owns it.
 *
 * Trust: any host of the VLAN may ask, so the rate of answers is bounded.  The
 * guest hears only of admitted endpoints. */

#include <stdint.h>

struct mld_query;
struct packet_flow;
struct solicit;
struct vm_device;

#define NEIGHBOURS_N_KNOWN 256
#define NEIGHBOURS_N_BUCKETS 16

/* Each has buckets of its own, so that a flood does not silence the others. */
enum neighbours_class {
    NEIGHBOURS_ADMITTED,        /* Answers to admitted endpoints. */
    NEIGHBOURS_STRANGER,        /* Answers to other addresses. */
    NEIGHBOURS_PROBE,           /* Answers to hosts without an address. */
    NEIGHBOURS_CHECK,           /* The device's own questions. */
    NEIGHBOURS_N_CLASSES
};

struct neighbour {
    uint8_t gid[16];            /* An admitted endpoint; zeros: none. */
    uint8_t mac[6];             /* The MAC that the guest was told last. */
};

struct neighbours {
    struct neighbour known[NEIGHBOURS_N_KNOWN];         /* A ring. */
    unsigned int next_known;    /* The slot to be replaced next. */

    /* The time at which each token bucket is full again. */
    uint64_t full_ns[NEIGHBOURS_N_CLASSES][NEIGHBOURS_N_BUCKETS];

    unsigned int n_announcements;       /* Still to be sent. */
    uint64_t announce_ns;       /* When the next one is due. */
    uint64_t report_ns;         /* When a query is to be answered, or 0. */
    uint64_t reported_ns;       /* When one was answered last. */
    uint64_t v1_until_ns;       /* Reports have version 1 until then. */
};

void neighbours_handle_question(struct vm_device *, const struct solicit *,
                                enum neighbours_class);
void neighbours_handle_claim(struct vm_device *, const uint8_t gid[16],
                             const uint8_t mac[6]);
void neighbours_handle_query(struct vm_device *, const struct mld_query *);
void neighbours_check_source(struct vm_device *, const struct packet_flow *);
void neighbours_check_next_hop(struct vm_device *, const struct packet_flow *);

void neighbours_announce(struct neighbours *);
int neighbours_run_timer(struct vm_device *, int timeout_ms);

#endif /* lib/frontend/vm/net/neighbours.h */
