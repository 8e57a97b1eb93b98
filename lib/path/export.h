/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_EXPORT_H
#define VERBS_EXPORT_H 1

/* Moving one end of a live QP pair to another device.
 * ====================================================
 *
 *     old device                          new device
 *     qp_freeze()
 *     qp_export()  ---- bytes ---->       qp_import_init()
 *     qp_destroy()                        qp_create(), or _async
 *                                         qp_import()
 *                                         qp_thaw()
 *
 * A frozen QP is off its lane, at rest: nothing is sent, nothing comes in.
 * What was sent and not acknowledged is still in its queue and will be sent
 * again; so will the peer's, when the agent tells it that the QP is to be
 * found elsewhere (BOUND with another channel).  PSNs, the message under way,
 * and the results of atomic operations travel along, so nothing is lost,
 * doubled or reordered.  Replies to READs that were waiting do not: they are
 * asked for again.
 *
 * A QP that is thawed where it was goes on as well.
 *
 * Meanwhile the peer waits, off its lane too: freezing tells the agent, which
 * tells it.  Its retry budget does not run, but the agent waits no longer than
 * a minute.
 *
 * Keys and memory are the front end's to move: regions are registered in the
 * new device with the keys that they had (mr_reg()'s 'key').  Completions
 * that were not polled move with their CQ by cq_export(), cq_import().  What
 * a front end's own rings hold (pull.h) is the front end's.  UD QPs are
 * frozen only with their whole endpoint (endpoint/handover.h).  Not offered:
 * QPs on a device, and memory windows.
 *
 * The bytes are part of a saved VM: see frontend/vm/state/format.h.
 *
 * Thread-safety: a QP is frozen, exported, imported by one thread; others must
 * not post to it from qp_export() on, nor before qp_import().
 *
 * Trust: imported bytes are a stranger's, checked as a guest's requests are;
 * what they say of a QP harms nobody but its owner. */

#include <stddef.h>

struct cq;
struct qp;
struct qp_init;
struct srq;

int qp_freeze(struct qp *);
int qp_thaw(struct qp *);
int qp_export(struct qp *, void *, size_t size, size_t *usedp);
int qp_import_init(const void *, size_t size, struct qp_init *);
int qp_import(struct qp *, const void *, size_t size);

int srq_export(struct srq *, void *, size_t size, size_t *usedp);
int srq_import(struct srq *, const void *, size_t size);

int cq_export(struct cq *, void *, size_t size, size_t *usedp);
int cq_import(struct cq *, const void *, size_t size);

#endif /* lib/path/export.h */
