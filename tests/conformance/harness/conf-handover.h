/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_CONF_HANDOVER_H
#define CONFORMANCE_CONF_HANDOVER_H 1

/* An endpoint with one QP that goes on in a new session, by the calls that a
 * VM's device makes (endpoint/handover.h).  Its struct conf_ep, its buffer,
 * its region's key and the completions that were not asked for stay. */

#include "conformance/harness/conf.h"

struct conf_saved {
    struct qp_init init;        /* The QP's number, type and limits. */
    uint8_t bytes[65536];       /* From qp_export()... */
    size_t size;                /* ...this many. */
};

struct conf_ep *conf_handover_open(unsigned int port, size_t size);
struct qp *conf_hand_over(struct conf_ep *);

/* The first steps of conf_hand_over(). */
bool conf_handover_save(struct conf_ep *, struct conf_saved *);
struct qp *conf_handover_create_qp(struct conf_ep *, struct conf_saved *);

#endif /* tests/conformance/harness/conf-handover.h */
