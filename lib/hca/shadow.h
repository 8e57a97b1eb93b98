/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SHADOW_H
#define VERBS_SHADOW_H 1

/* Path hca: an endpoint's objects and their shadows on a real device.
 * ===================================================================
 *
 * The endpoint opens the uplink's device itself and makes a physical object
 * there for each virtual one, when a QP first needs it:
 *
 *     virtual            shadow              made
 *     channel, lane      shadow_lane         with HCA_CHANNEL: the device's
 *                                            context, a completion channel
 *     QP                 shadow_qp           with BOUND
 *     (CQ)               shadow_cq           one for several of a lane's QPs
 *     PD                 pd->shadows         with the first QP or MR in it
 *     MR                 mr->shadows         when a request or a peer's key
 *                                            lookup needs it first
 *
 * Work requests are translated (lkeys by the MR's shadow, rkeys by what the
 * peer told) and posted; completions go into the virtual CQs.  Every request
 * stays in its virtual queue until it completed, so that it can be repeated
 * elsewhere.  Receives are lent: they stay in the virtual queue, too.
 *
 *     run   -> shadow-send.c: translate, post
 *     poll  -> shadow-poll.c: complete, lend more
 *     lend  -> shadow-recv.c
 *     keys of peers and for them -> shadow-key.c
 *     devices, PDs, MRs -> shadow-mr.c
 *     atomic operations that come by other paths -> shadow-atomic.c
 *     made, connected, ended -> shadow-qp.c
 *     lanes -> shadow.c
 *     live QPs leave for a software path -> shadow-leave.c
 *     they come from one -> shadow-join.c
 *     with peers that are no ports -> shadow-native.c
 *     datagrams to and from these -> shadow-ud.h
 *
 * Layers, from the top: shadow.c; qp/ and transport/; ud/; memory/, which also
 * opens devices; state/; ibv/.
 *
 * Place: an offload (engine.h).  The agent's messages HCA_CHANNEL, HCA_QP
 * and HCA_KEY come in here, see wire/port-msg-hca.h.
 *
 * Thread-safety: what a lane has is its holder's.  What makes system calls
 * that may take long (opening, registering) is left to who holds the
 * device's mutex and no lane: a request that needs it waits in its queue,
 * and those after it with it.  A guest's memory is pinned without the mutex
 * (shadow-pinner.h).
 *
 * Trust: numbers and keys of peers are numbers on the device, which checks
 * what they may do.  A process on this path holds the device itself:
 * options:hca=trusted says so. */

#include <stdbool.h>
#include <stdint.h>

#include "wire/port-msg-hca.h"

struct channel;
struct device;
struct lane;
struct mr;
struct pd;
struct qp;
struct srq;

extern const struct engine hca_engine;

bool shadow_is_possible(void);

/* With the device's mutex held. */
void shadow_pins_open(struct device *, int fd, uint32_t slot);
void shadow_handle_channel(void *device, const struct port_msg_hca_channel *);
void shadow_handle_qp(void *device, const struct port_msg_hca_qp *);
void shadow_handle_key(void *device, const struct port_msg_hca_key *);
void shadow_handle_again(void *device, const struct port_msg_hca_again *);
int shadow_bind(struct device *, struct qp *, struct lane *,
                uint8_t gid_index);
void shadow_tell_failed(struct device *, const struct qp *,
                        const struct channel *, int error);
void shadow_channel_event(struct channel *);
bool shadow_is_link(const struct device *, const void *ptr);
void shadow_channel_closed(struct device *, const struct channel *);
void shadow_run_device(struct device *);
bool shadow_ask_again(struct device *, uint64_t now_ns);
bool shadow_is_waiting(const struct qp *);
void shadow_bound_again(struct qp *);
bool shadow_is_leaving(const struct qp *);
bool shadow_evict(struct qp *);
bool shadow_go(struct qp *, uint64_t now_ns);
bool shadow_join(struct qp *, struct lane *target, uint64_t now_ns);
int shadow_join_number(const struct qp *, bool peer);
void shadow_join_end(struct qp *);
void shadow_join_end_channel(struct device *, const struct channel *);
void shadow_reap(struct device *);
bool shadow_is_used(const struct device *);
bool shadow_is_native(const struct device *);
bool shadow_any_leaving(const struct device *);
void shadow_native_answered(struct qp *);
int shadow_native_has_path(const struct qp *);

/* Without it. */
int shadow_bury(struct mr *, bool *usedp);
void shadow_forget_mr(struct mr *);
void shadow_forget_srq(struct srq *);
void shadow_srq_posted(struct srq *);
int shadow_native_make(struct qp *, uint32_t *qpnp);
void shadow_native_unmake(struct qp *);
int shadow_native_register(struct mr *);
void shadow_announce(struct mr *);
void shadow_await_heard(struct mr *);

/* With the mutex held, the QP's lane, and the one that it goes to. */
int shadow_reserve(struct qp *, const struct lane *);
void shadow_unreserve(struct qp *);
void shadow_enter(struct qp *);

/* With a lane held. */
int shadow_atomic(const struct mr *, uint32_t opcode, uint64_t addr,
                  uint64_t compare_add, uint64_t swap, uint64_t *resultp);

#endif /* lib/hca/shadow.h */
