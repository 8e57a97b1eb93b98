/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_HCA_ENDS_H
#define CONFORMANCE_HCA_ENDS_H 1

/* Two ends of an RC connection by a device, over shared memory or over TCP,
 * through the front end.
 *
 * Both are in this process, as are a small agent and a libibverbs without a
 * device.  What fails on the way ends the process. */

#include <infiniband/verbs.h>
#include <stdint.h>

#define HCA_ENDS_DEPTH 16       /* Requests. */

struct hca_end {
    struct ibv_context *context;
    struct ibv_pd *pd;
    struct ibv_mr *mr;          /* Of 'buf'. */
    struct ibv_cq *cq;
    struct ibv_qp *qp;
    uint8_t buf[16384];
};

struct fake_agent *hca_ends_get_agent(void);
uint64_t hca_ends_n_sends(void);
void hca_check(int ok, const char *what);
void hca_ends_open(struct hca_end[2]);
void shm_ends_open(struct hca_end[2]);
void direct_ends_open(struct hca_end[2]);
void tcp_ends_open(struct hca_end[2]);
struct ibv_qp *hca_end_add_qp(struct hca_end *, struct ibv_cq *, int sig_all);
struct ibv_qp *hca_end_add_qp_cqs(struct hca_end *, struct ibv_cq *send_cq,
                                  struct ibv_cq *recv_cq, int sig_all);
void hca_ends_connect(struct ibv_qp *, struct ibv_qp *);
struct ibv_mr *hca_end_register(struct hca_end *, void *, size_t);
void hca_wait(void);

#endif /* tests/conformance/harness/hca-ends.h */
