/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_UD_H
#define CONFORMANCE_UD_H 1

/* What the cases of UD share. */

#include "conformance/harness/conf.h"
#include "wire/grh.h"

#define UD_QKEY 0x11223344u

/* Ports 0 and 1 with a UD QP each, ready to send. */
struct ud_pair {
    struct conf_ep *a, *b;
    struct qp *qa, *qb;
};

bool ud_ready(struct qp *, uint32_t qkey);
struct qp *ud_qp(struct conf_ep *, const struct conf_opts *, uint32_t qkey);
bool ud_open(struct ud_pair *);
struct wr_address ud_to(unsigned int port, uint32_t qpn, uint32_t qkey);
int ud_send(struct qp *, uint64_t wr_id, const void *, size_t,
            const struct wr_address *);
void ud_expected_grh(uint8_t grh[GRH_SIZE], unsigned int from,
                     unsigned int to, size_t payload, bool imm);
bool ud_drops_reach(const _Atomic uint64_t *, uint64_t at_least);

#endif /* tests/conformance/verbs/ud.h */
