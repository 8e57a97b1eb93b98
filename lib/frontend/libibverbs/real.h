/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_REAL_H
#define FRONTEND_LIBIBVERBS_REAL_H 1

/* The real libibverbs, behind us.
 * ===============================
 *
 * REAL_FUNCTIONS lists what this front end interposes, each with the version
 * that it has in libibverbs; libibverbs.map says the same to the linker, and
 * a check compares the result (check-exports.sh).  We are not linked against
 * libibverbs: it is looked up behind us in the program, and loaded if nobody
 * has, once, when the first call needs it.
 *
 * Example:
 *
 *     return REAL_CALL(ibv_dealloc_pd, EOPNOTSUPP, pd); */

#include "frontend.h"

#define REAL_SONAME "libibverbs.so.1"

/* Of rdma-core 59 to 65: the headers that we are built with may not have
 * them. */
struct ibv_buf;
struct ibv_comp_cntr;
struct ibv_comp_cntr_caps;
struct ibv_comp_cntr_init_attr;
struct ibv_dmah_init_attr;
struct ibv_mr_init_attr;
struct ibv_qp_attach_comp_cntr_attr;
struct ibv_dmah *ibv_alloc_dmah(struct ibv_context *,
                                struct ibv_dmah_init_attr *);
struct ibv_mr *ibv_reg_mr_ex(struct ibv_pd *, struct ibv_mr_init_attr *);
int ibv_query_port_speed(struct ibv_context *, uint32_t port_num,
                         uint64_t *speed);
void *ibv_alloc_buf(struct ibv_pd *, size_t size, struct ibv_buf **);
void ibv_free_buf(struct ibv_buf *);
int ibv_export_buf_dmabuf_fd(struct ibv_buf *);
struct ibv_mr *ibv_reg_buf_mr(struct ibv_pd *, struct ibv_buf *, void *,
                              size_t length, int access);
int _ibv_query_comp_cntr_caps(struct ibv_context *,
                              struct ibv_comp_cntr_caps *, size_t size);
struct ibv_comp_cntr *ibv_create_comp_cntr(struct ibv_context *,
                                           struct ibv_comp_cntr_init_attr *);
int ibv_qp_attach_comp_cntr(struct ibv_qp *, struct ibv_comp_cntr *,
                            struct ibv_qp_attach_comp_cntr_attr *);

#define REAL_FUNCTIONS \
    REAL(ibv_create_comp_channel, "IBVERBS_1.0") \
    REAL(ibv_destroy_comp_channel, "IBVERBS_1.0") \
    REAL(ibv_ack_async_event, "IBVERBS_1.1") \
    REAL(ibv_ack_cq_events, "IBVERBS_1.1") \
    REAL(ibv_alloc_pd, "IBVERBS_1.1") \
    REAL(ibv_attach_mcast, "IBVERBS_1.1") \
    REAL(ibv_close_device, "IBVERBS_1.1") \
    REAL(ibv_create_ah, "IBVERBS_1.1") \
    REAL(ibv_create_ah_from_wc, "IBVERBS_1.1") \
    REAL(ibv_create_cq, "IBVERBS_1.1") \
    REAL(ibv_create_qp, "IBVERBS_1.1") \
    REAL(ibv_create_srq, "IBVERBS_1.1") \
    REAL(ibv_dealloc_pd, "IBVERBS_1.1") \
    REAL(ibv_dereg_mr, "IBVERBS_1.1") \
    REAL(ibv_destroy_ah, "IBVERBS_1.1") \
    REAL(ibv_destroy_cq, "IBVERBS_1.1") \
    REAL(ibv_destroy_qp, "IBVERBS_1.1") \
    REAL(ibv_destroy_srq, "IBVERBS_1.1") \
    REAL(ibv_detach_mcast, "IBVERBS_1.1") \
    REAL(ibv_fork_init, "IBVERBS_1.1") \
    REAL(ibv_free_device_list, "IBVERBS_1.1") \
    REAL(ibv_get_async_event, "IBVERBS_1.1") \
    REAL(ibv_get_cq_event, "IBVERBS_1.1") \
    REAL(ibv_get_device_guid, "IBVERBS_1.1") \
    REAL(ibv_get_device_list, "IBVERBS_1.1") \
    REAL(ibv_get_device_name, "IBVERBS_1.1") \
    REAL(ibv_init_ah_from_wc, "IBVERBS_1.1") \
    REAL(ibv_modify_qp, "IBVERBS_1.1") \
    REAL(ibv_modify_srq, "IBVERBS_1.1") \
    REAL(ibv_open_device, "IBVERBS_1.1") \
    REAL(ibv_query_device, "IBVERBS_1.1") \
    REAL(ibv_query_gid, "IBVERBS_1.1") \
    REAL(ibv_query_pkey, "IBVERBS_1.1") \
    REAL(ibv_query_port, "IBVERBS_1.1") \
    REAL(ibv_query_qp, "IBVERBS_1.1") \
    REAL(ibv_query_srq, "IBVERBS_1.1") \
    REAL(ibv_reg_mr, "IBVERBS_1.1") \
    REAL(ibv_rereg_mr, "IBVERBS_1.1") \
    REAL(ibv_resize_cq, "IBVERBS_1.1") \
    REAL(ibv_resolve_eth_l2_from_gid, "IBVERBS_1.1") \
    REAL(ibv_get_pkey_index, "IBVERBS_1.5") \
    REAL(ibv_qp_to_qp_ex, "IBVERBS_1.6") \
    REAL(ibv_reg_mr_iova, "IBVERBS_1.7") \
    REAL(ibv_reg_mr_iova2, "IBVERBS_1.8") \
    REAL(ibv_get_device_index, "IBVERBS_1.9") \
    REAL(ibv_import_mr, "IBVERBS_1.10") \
    REAL(ibv_import_pd, "IBVERBS_1.10") \
    REAL(ibv_query_ece, "IBVERBS_1.10") \
    REAL(ibv_set_ece, "IBVERBS_1.10") \
    REAL(ibv_unimport_mr, "IBVERBS_1.10") \
    REAL(ibv_unimport_pd, "IBVERBS_1.10") \
    REAL(_ibv_query_gid_ex, "IBVERBS_1.11") \
    REAL(_ibv_query_gid_table, "IBVERBS_1.11") \
    REAL(ibv_reg_dmabuf_mr, "IBVERBS_1.12") \
    REAL(ibv_import_dm, "IBVERBS_1.13") \
    REAL(ibv_is_fork_initialized, "IBVERBS_1.13") \
    REAL(ibv_unimport_dm, "IBVERBS_1.13") \
    REAL(ibv_query_qp_data_in_order, "IBVERBS_1.14") \
    REAL(ibv_alloc_dmah, "IBVERBS_1.15") \
    REAL(ibv_reg_mr_ex, "IBVERBS_1.15") \
    REAL(ibv_query_port_speed, "IBVERBS_1.16") \
    REAL(ibv_alloc_buf, "IBVERBS_1.17") \
    REAL(ibv_free_buf, "IBVERBS_1.17") \
    REAL(ibv_reg_buf_mr, "IBVERBS_1.17") \
    REAL(_ibv_query_comp_cntr_caps, "IBVERBS_1.18") \
    REAL(ibv_create_comp_cntr, "IBVERBS_1.18") \
    REAL(ibv_export_buf_dmabuf_fd, "IBVERBS_1.18") \
    REAL(ibv_qp_attach_comp_cntr, "IBVERBS_1.18") \
    /* IBVERBS_PRIVATE_nn, another nn in each release: any will do. */ \
    REAL(ibv_query_gid_type, NULL)

/* A pointer to each function; NULL if the real library lacks it. */
struct real {
#define REAL(NAME, VERSION) __typeof__(NAME) *NAME;
    REAL_FUNCTIONS
#undef REAL
};

const struct real *real_get(void);
void *real_dlopen(const char *file, int mode);  /* See fe-dlopen.c. */

/* Calls the real NAME with the further arguments.  Its value is that of
 * MISSING if there is no such function. */
#define REAL_CALL(NAME, MISSING, ...) \
    (fe_errno_counts = true, \
     real_get()->NAME ? real_get()->NAME(__VA_ARGS__) : (MISSING))

#endif /* lib/frontend/libibverbs/real.h */
