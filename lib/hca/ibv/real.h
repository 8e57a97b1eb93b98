/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_HCA_REAL_H
#define TRANSPORT_HCA_REAL_H 1

/* The functions of the real libibverbs that the hca transport calls.
 *
 * They are looked up in the library itself, not behind us in the program: our
 * own front end has functions of the same names. */

#include <errno.h>
#include <infiniband/verbs.h>
#include <stdlib.h>

#include "hca/ibv/hca.h"

/* verbs.h has macros of some of these names. */
#undef ibv_reg_mr
#undef ibv_reg_mr_iova
#undef ibv_query_port

#define HCA_FUNCTIONS \
    HCA(struct ibv_device **, ibv_get_device_list, (int *)) \
    HCA(void, ibv_free_device_list, (struct ibv_device **)) \
    HCA(const char *, ibv_get_device_name, (struct ibv_device *)) \
    HCA(struct ibv_context *, ibv_open_device, (struct ibv_device *)) \
    HCA(int, ibv_close_device, (struct ibv_context *)) \
    HCA(int, ibv_query_device, \
        (struct ibv_context *, struct ibv_device_attr *)) \
    HCA(int, ibv_query_port, \
        (struct ibv_context *, uint8_t, struct _compat_ibv_port_attr *)) \
    HCA(int, ibv_query_gid, \
        (struct ibv_context *, uint8_t, int, union ibv_gid *)) \
    HCA(int, ibv_get_async_event, \
        (struct ibv_context *, struct ibv_async_event *)) \
    HCA(void, ibv_ack_async_event, (struct ibv_async_event *)) \
    HCA(struct ibv_pd *, ibv_alloc_pd, (struct ibv_context *)) \
    HCA(int, ibv_dealloc_pd, (struct ibv_pd *)) \
    HCA(struct ibv_mr *, ibv_reg_mr_iova, \
        (struct ibv_pd *, void *, size_t, uint64_t, int)) \
    HCA(int, ibv_dereg_mr, (struct ibv_mr *)) \
    HCA(struct ibv_comp_channel *, ibv_create_comp_channel, \
        (struct ibv_context *)) \
    HCA(int, ibv_destroy_comp_channel, (struct ibv_comp_channel *)) \
    HCA(struct ibv_cq *, ibv_create_cq, \
        (struct ibv_context *, int, void *, struct ibv_comp_channel *, int)) \
    HCA(int, ibv_destroy_cq, (struct ibv_cq *)) \
    HCA(int, ibv_get_cq_event, \
        (struct ibv_comp_channel *, struct ibv_cq **, void **)) \
    HCA(void, ibv_ack_cq_events, (struct ibv_cq *, unsigned int)) \
    HCA(struct ibv_srq *, ibv_create_srq, \
        (struct ibv_pd *, struct ibv_srq_init_attr *)) \
    HCA(int, ibv_destroy_srq, (struct ibv_srq *)) \
    HCA(struct ibv_qp *, ibv_create_qp, \
        (struct ibv_pd *, struct ibv_qp_init_attr *)) \
    HCA(int, ibv_modify_qp, (struct ibv_qp *, struct ibv_qp_attr *, int)) \
    HCA(int, ibv_query_qp, \
        (struct ibv_qp *, struct ibv_qp_attr *, int, \
         struct ibv_qp_init_attr *)) \
    HCA(int, ibv_destroy_qp, (struct ibv_qp *)) \
    HCA(struct ibv_ah *, ibv_create_ah, \
        (struct ibv_pd *, struct ibv_ah_attr *)) \
    HCA(int, ibv_destroy_ah, (struct ibv_ah *))

struct hca_real {
#define HCA(TYPE, NAME, ARGS) TYPE (*NAME) ARGS;
    HCA_FUNCTIONS
#undef HCA
};

const struct hca_real *hca_real_get(void);

struct hca {
    struct hca_attr attr;       /* First: immutable. */
    const struct hca_real *real;
    struct ibv_context *context;
    _Atomic unsigned int n_refs;        /* One for each hca_pd_ref(). */
    _Atomic bool has_windows;   /* Of type 2, as far as is known. */
    bool is_rxe;                /* The kernel's software device. */
};

/* 'object' was ended on its device, which said 'error'.  One that is gone has
 * nothing any more, but says so.  Returns 0 or a positive errno; in that case
 * the object stays. */
static inline int
hca_ended(void *object, int error)
{
    if (error && error != EIO && error != ENODEV) {
        return error;
    }
    free(object);
    return 0;
}

struct hca_pd {
    struct hca *hca;
    struct ibv_pd *ibv;
    _Atomic unsigned int n_refs;        /* One for each hca_pd_ref(). */
};

struct hca_mr {
    struct hca *hca;
    struct ibv_mr *ibv;
    struct hca_pd *pd;
    struct hca_mr *next;        /* For unpinner.c. */
};

struct hca_ah {
    struct hca *hca;
    struct ibv_ah *ibv;
};

struct hca_channel {
    struct hca *hca;
    struct ibv_comp_channel *ibv;
};

struct hca_cq {
    struct hca *hca;
    struct ibv_cq *ibv;
    unsigned int n_events;      /* Got and not acknowledged. */
};

struct hca_srq {
    struct hca *hca;
    struct ibv_srq *ibv;
};

struct hca_qp {
    struct hca *hca;
    struct ibv_qp *ibv;
    bool fresh;                 /* Still as it was made, see
                                 * hca_qp_to_init(). */
};

/* Returns errno, or EIO where a function that failed has not set it. */
int hca_errno(void);

#endif /* lib/hca/ibv/real.h */
