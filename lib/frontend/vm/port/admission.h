/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_PORT_ADMISSION_H
#define FRONTEND_VM_PORT_ADMISSION_H 1

/* The native endpoints that a VM may exchange frames with.
 * ========================================================
 *
 * Assembles the agent's ROCE_LINK messages into a list of ranges.  A zeroed
 * structure admits nobody.
 *
 * Place: roce-link.c owns one, and guards it.
 *
 * Trust: the messages are the agent's, and are checked against a version
 * skew. */

#include "wire/port-msg-roce.h"

struct admission {
    struct port_gid_range *ranges;      /* In force, ascending. */
    uint32_t n_ranges;                  /* Of 'ranges'. */
    struct port_gid_range *next;        /* Being received, or NULL. */
    uint32_t n_next;                    /* Room in 'next'. */
    uint32_t n_received;                /* Filled in 'next'. */
};

void admission_uninit(struct admission *);
bool admission_update(struct admission *, const struct port_msg_roce_link *);
bool admission_has(const struct admission *, const uint8_t gid[16]);

#endif /* lib/frontend/vm/port/admission.h */
