/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_CONF_MW_H
#define CONFORMANCE_CONF_MW_H 1

/* What the cases on memory windows share. */

#include "conformance/harness/conf.h"
#include "verbs/mw.h"

#define GUARD 0xa6
#define RIGHTS (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ)
#define REGION (64 << 10)
#define AT 1000                 /* Where in the region windows begin... */
#define SIZE 5000               /* ...and how long they are. */

/* A pair of which 'b' has a region that may be bound to, without remote
 * rights of its own, and a window. */
struct windowed {
    struct conf_pair p;
    struct mr *mr;
    struct mw *mw;
};

bool conf_windowed_open(struct windowed *, enum qp_type, enum mw_type);
int conf_post_bind(struct qp *, struct mw *, const struct mr *, uint64_t addr,
                   uint64_t length, uint32_t access, uint64_t wr_id);
bool conf_bind_usual(struct windowed *, uint32_t access);
int conf_post_rdma(struct conf_ep *, struct qp *, enum wr_opcode,
                   uint32_t size, uint64_t addr, uint32_t key,
                   uint64_t wr_id);

#endif /* tests/conformance/harness/conf-mw.h */
