/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_EXPORT_H
#define VERBS_EXPORT_H 1

/* The live state of a QP or an SRQ, as bytes.
 * ===========================================
 *
 *     old endpoint                        new endpoint
 *                                         qp_create(), srq_create()
 *     handover_freeze()                   handover_freeze()
 *     qp_export()   ----- bytes ---->     qp_import()
 *     srq_export()  ----- bytes ---->     srq_import()
 *     device_close()                      handover_thaw(), by qp_thaw()
 *
 * The QPs of a frozen endpoint (endpoint/handover.h) are on no lane.  A
 * request that was sent and not acknowledged is still in its queue, and is
 * sent again after the thaw; so are the peer's.  The bytes have the PSNs, the
 * message under way and the results of atomic operations, so nothing is lost,
 * doubled or reordered.  They lack the replies to READs that were waiting: the
 * peer asks for those again.
 *
 * The front end moves the rest.  It creates each QP with its old number, type
 * and limits, registers each region with its old key, and keeps the
 * completions and its own rings (pull.h).  Memory windows do not move.
 *
 * Place: frontend/vm/state/live.c calls this, and the bytes are part of a
 * saved VM (frontend/vm/journal/format.h).
 *
 * Thread-safety: one thread exports or imports a QP.  No thread may post to
 * the QP from qp_export() on, nor before qp_import().
 *
 * Trust: imported bytes are a stranger's, checked as a guest's requests are;
 * what they say of a QP harms nobody but its owner. */

#include <stddef.h>

struct qp;
struct srq;

int qp_thaw(struct qp *);
int qp_export(struct qp *, void *, size_t size, size_t *usedp);
[[nodiscard]] int qp_import(struct qp *, const void *, size_t size);

int srq_export(struct srq *, void *, size_t size, size_t *usedp);
[[nodiscard]] int srq_import(struct srq *, const void *, size_t size);

#endif /* lib/path/export.h */
