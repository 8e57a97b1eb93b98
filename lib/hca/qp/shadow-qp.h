/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_QP_SHADOW_QP_H
#define HCA_QP_SHADOW_QP_H 1

/* Queue pairs on a device.  See hca/shadow.h. */

#include "hca/state/shadow-state.h"

/* shadow-qp.c */
int shadow_qp_make(struct qp *, struct shadow_lane *, struct shadow_qp **);
void shadow_qp_destroy(struct shadow_qp *);
struct hca_qp_attr shadow_qp_attr(const struct shadow_qp *);
bool shadow_begin(struct shadow_qp *);
void shadow_tell_qp(struct device *, struct shadow_qp *, uint32_t state);
void shadow_tell_again(struct device *, struct shadow_qp *);
void shadow_tell_ready(struct shadow_qp *);
void shadow_seal(struct qp *, struct cq_poller *);
void shadow_leave(struct qp *);
void shadow_fail_all(struct shadow_lane *, struct cq_poller *);
void shadow_fail(struct shadow_qp *, struct cq_poller *);

/* shadow-poll.c */
void shadow_run_events(struct device *);
void shadow_forget_events(struct shadow_link *, uint32_t hca_qpn);
bool shadow_explain(struct shadow_qp *);
bool shadow_is_flushed(struct shadow_qp *);
void shadow_established(struct shadow_qp *);
void shadow_dispatch(struct shadow_lane *, const struct hca_wc *,
                     struct cq_poller *);
void shadow_look_around(struct shadow_lane *);
unsigned int shadow_progress(struct lane *, struct cq_poller *);
unsigned int shadow_poll_all(struct shadow_lane *, struct cq_poller *);
void shadow_poll_dry(struct shadow_lane *, struct cq_poller *);
int shadow_prepare_sleep(struct lane *, bool polled);

/* shadow-leave.c */
bool shadow_needs_device(const struct shadow_qp *);
bool shadow_settle(struct shadow_qp *);
bool shadow_failed_itself(const struct shadow_qp *);
void shadow_leave_tell(struct shadow_qp *);
void shadow_leave_heard(struct shadow_qp *, const struct port_msg_hca_qp *);
void shadow_leave_repeat(struct qp *, const struct channel *);
void shadow_leave_run(struct device *);
void shadow_leave_end(struct shadow_qp *);
void shadow_unfit(struct shadow_qp *, int why);
void shadow_unfit_tell(struct shadow_qp *);
void shadow_unfit_run(struct device *);

/* shadow-join.c */
void shadow_join_heard(struct device *, const struct port_msg_hca_qp *);
void shadow_join_repeat(struct qp *, const struct channel *);
void shadow_join_run(struct device *);

/* shadow-native.c */
int shadow_native_take(struct qp *, struct shadow_lane *, uint8_t gid_index,
                       struct shadow_qp **);
int shadow_native_connect(struct qp *);
void shadow_native_end(struct shadow_lane *);

/* shadow-send.c */
int shadow_translate(struct qp *, const struct swqe *, struct hca_send_wr *,
                     struct hca_sge *);
void shadow_run(struct qp *, struct cq_poller *);
void shadow_piece_run(struct shadow_qp *);
void shadow_piece_done(struct shadow_qp *);

/* shadow-recv.c */
void shadow_lend(struct qp *);
int shadow_lend_all(struct shadow_qp *);
void shadow_cannot_lend(struct shadow_qp *, int error);
void shadow_received(struct shadow_qp *, const struct hca_wc *,
                     struct cq_poller *);
void shadow_take_back(struct shadow_qp *);
void shadow_complete_recv(struct shadow_qp *, const struct hca_wc *,
                          uint64_t wr_id, struct cq_poller *);
uint32_t shadow_recv_n_sge(const struct shadow_link *, const struct rwqe *);
int shadow_translate_recv(const struct pd *, struct shadow_link *,
                          const struct rwqe *, struct hca_sge *);

/* shadow-srq.c */
int shadow_srq_get(struct srq *, struct shadow_link *, struct shadow_srq **);
void shadow_srq_sealed(struct shadow_srq *, bool stuck);
void shadow_srq_put(struct shadow_srq *, bool sealed);
struct hca_srq *shadow_srq_hca(const struct shadow_srq *);
int shadow_srq_lend(struct shadow_srq *);
unsigned int shadow_srq_needs(struct shadow_srq *, struct sge *);
void shadow_srq_received(struct shadow_qp *, const struct hca_wc *,
                         struct cq_poller *);

/* shadow-express.c */
void express_begin(struct qp *);
void express_warm(struct qp *);
void express_expect(struct qp *);

#endif /* lib/hca/qp/shadow-qp.h */
