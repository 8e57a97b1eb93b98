/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_FE_TESTED_H
#define FRONTEND_LIBIBVERBS_FE_TESTED_H 1

/* Posting and polling under --strict and --fail.
 * ==============================================
 *
 * A process with a board (testing/board.h) gets other operations for its
 * contexts, extended QPs and extended CQs.  The usual ones test nothing.
 *
 * Thread-safety: as the verbs. */

#include <infiniband/verbs.h>

#include "base/list.h"

struct fe_qp;

/* What a struct fe_qp keeps for these options. */
struct tested_qp {
    uint32_t reaped;            /* Lane's.  Polled completions have freed the
                                 * send queue's entries before this one. */
    struct list late_node;      /* See testing/late.c. */
    uint64_t name;              /* See testing/checks.c; 0: unconnected. */
    _Atomic uint64_t peer_name;
};

extern const struct ibv_context_ops tested_ops;

uint32_t tested_get_room(const struct fe_qp *);
int tested_begin_post(struct fe_qp *);
void tested_end_post(struct fe_qp *, uint32_t first);
int tested_begin_poll(void);
void tested_take_completion(struct ibv_cq *, struct ibv_wc *);
void tested_note_modified(struct fe_qp *);
void tested_forget_qp(struct fe_qp *);

#endif /* lib/frontend/libibverbs/fe-tested.h */
