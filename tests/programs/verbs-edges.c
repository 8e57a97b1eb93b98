/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Uses what conformance suites use and ordinary programs do not.
 *
 * usage: verbs-edges */

#include <dlfcn.h>
#include <errno.h>
#include <string.h>

#include "programs/verbs-tour.h"

static void
post_local(struct end *end, struct ibv_send_wr wr, enum ibv_wc_status status)
{
    struct ibv_send_wr *bad = NULL;

    wr.send_flags = IBV_SEND_SIGNALED;
    CHECK(!ibv_post_send(end->qp, &wr, &bad));
    expect(end, 0, status);
}

/* Binds with only the key's low byte, and returns the whole key. */
static uint32_t
bind_by_byte(struct ibv_mw *mw, uint8_t byte)
{
    post_local(&b, (struct ibv_send_wr) {
        .opcode = IBV_WR_BIND_MW,
        .bind_mw = { mw, byte, { b.mr, (uintptr_t) b.buffer, SIZE,
                                 IBV_ACCESS_REMOTE_WRITE } },
    }, IBV_WC_SUCCESS);
    return (mw->rkey & ~0xffU) | byte;
}

static void
write_through(uint32_t rkey, uint8_t byte, enum ibv_wc_status status)
{
    a.buffer[0] = byte;
    post_write(&a, 1, 1, (uintptr_t) b.buffer, rkey);
    expect(&a, 1, status);
    CHECK((b.buffer[0] == byte) == (status == IBV_WC_SUCCESS));
}

/* As on Soft-RoCE, any QP of the PD invalidates. */
static void
check_windows(void)
{
    struct ibv_mw *mw = ibv_alloc_mw(b.pd, IBV_MW_TYPE_2);
    struct end other = b;

    CHECK(mw != NULL);
    connect_ends(IBV_QPT_RC);
    make_qp(&other, IBV_QPT_RC, NULL);
    to_rtr(&other, &other);
    to_rts(&other);

    uint32_t first = bind_by_byte(mw, 17);
    write_through(first, 1, IBV_WC_SUCCESS);
    post_local(&other, (struct ibv_send_wr) { .opcode = IBV_WR_LOCAL_INV,
                                              .invalidate_rkey = first },
               IBV_WC_SUCCESS);
    write_through(bind_by_byte(mw, 18), 2, IBV_WC_SUCCESS);
    write_through(first, 3, IBV_WC_REM_ACCESS_ERR);
    CHECK(!ibv_destroy_qp(other.qp) && !ibv_dealloc_mw(mw));
    disconnect_ends();
}

static void
check_empty_region(void)
{
    struct ibv_mr *mr = ibv_reg_mr(b.pd, b.buffer, 0,
                                   IBV_ACCESS_LOCAL_WRITE | ALL_REMOTE);

    CHECK(mr && !mr->length);
    connect_ends(IBV_QPT_RC);
    post_write(&a, 1, 0, (uintptr_t) b.buffer, mr->rkey);
    expect(&a, 1, IBV_WC_SUCCESS);
    write_through(mr->rkey, 4, IBV_WC_REM_ACCESS_ERR);
    CHECK(!ibv_dereg_mr(mr));
    disconnect_ends();
}

/* The headers of this build may be older than these verbs. */
static void
check_buffers(void)
{
    void *(*alloc_buf)(struct ibv_pd *, size_t, void **)
        = dlvsym(RTLD_DEFAULT, "ibv_alloc_buf", "IBVERBS_1.17");
    struct ibv_mr *(*reg_buf_mr)(struct ibv_pd *, void *, void *, size_t, int)
        = dlvsym(RTLD_DEFAULT, "ibv_reg_buf_mr", "IBVERBS_1.17");
    void (*free_buf)(void *)
        = dlvsym(RTLD_DEFAULT, "ibv_free_buf", "IBVERBS_1.17");
    const int access = IBV_ACCESS_LOCAL_WRITE | ALL_REMOTE;
    void *buf = NULL;
    uint8_t *bytes = alloc_buf(b.pd, 5000, &buf);

    CHECK(bytes && !((uintptr_t) bytes % 4096));
    CHECK(!reg_buf_mr(b.pd, buf, bytes + 1, 5000, access) && errno == EINVAL);
    CHECK(!reg_buf_mr(a.pd, buf, bytes, 5000, access) && errno == EINVAL);

    struct ibv_mr *mr = reg_buf_mr(b.pd, buf, bytes + 1, 4999, access);
    CHECK(mr != NULL);
    connect_ends(IBV_QPT_RC);
    memset(a.buffer, 5, 4999);
    post_write(&a, 1, 4999, (uintptr_t) bytes + 1, mr->rkey);
    expect(&a, 1, IBV_WC_SUCCESS);
    CHECK(!bytes[0] && !memcmp(bytes + 1, a.buffer, 4999));
    CHECK(!ibv_dereg_mr(mr));
    free_buf(buf);
    disconnect_ends();
}

static void
check_reg_mr_ex(void)
{
    enum { IOVA = 1, ADDR = 2, FD = 4 };
    struct {
        size_t length;
        int access;
        uint64_t comp_mask, iova;
        void *addr;
    } attr = { SIZE, IBV_ACCESS_LOCAL_WRITE | ALL_REMOTE, FD, 4096, b.buffer };
    struct ibv_mr *(*reg_mr_ex)(struct ibv_pd *, void *)
        = dlvsym(RTLD_DEFAULT, "ibv_reg_mr_ex", "IBVERBS_1.15");

    CHECK(!reg_mr_ex(b.pd, &attr) && errno == EOPNOTSUPP);
    attr.comp_mask = IOVA | ADDR;

    struct ibv_mr *mr = reg_mr_ex(b.pd, &attr);
    CHECK(mr != NULL);
    connect_ends(IBV_QPT_RC);
    a.buffer[0] = 6;
    post_write(&a, 1, 1, 4096 + 9, mr->rkey);
    expect(&a, 1, IBV_WC_SUCCESS);
    CHECK(b.buffer[9] == 6 && !ibv_dereg_mr(mr));
    disconnect_ends();
}

static void *
make_pd(struct ibv_pd *pd)
{
    return ibv_alloc_pd(pd->context);
}

static void *
make_cq(struct ibv_pd *pd)
{
    return ibv_create_cq(pd->context, 1, NULL, NULL, 0);
}

static void *
make_srq(struct ibv_pd *pd)
{
    return ibv_create_srq(pd, &(struct ibv_srq_init_attr) { .attr = { 1 } });
}

static void *
make_ah(struct ibv_pd *pd)
{
    return ibv_create_ah(pd, &(struct ibv_ah_attr) {
        .is_global = 1, .port_num = 1, .grh.dgid = b.gid });
}

static void
check_limit(void *(*make)(struct ibv_pd *), struct ibv_pd *pd, int limit)
{
    for (int i = 0; i < limit; i++) {
        CHECK(make(pd) != NULL);
    }
    CHECK(!make(pd) && errno == ENOMEM);
}

/* The limits that are no quotas of the port; limits.at has those. */
static void
check_limits(struct ibv_device *device)
{
    struct ibv_context *context = ibv_open_device(device);
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_device_attr attr;

    CHECK(!ibv_query_device(context, &attr));
    check_limit(make_pd, pd, attr.max_pd - 1);
    check_limit(make_cq, pd, attr.max_cq);
    check_limit(make_srq, pd, attr.max_srq);
    check_limit(make_ah, pd, attr.max_ah);
    CHECK(!ibv_close_device(context));
}

int
main(void)
{
    struct ibv_device **devices = ibv_get_device_list(NULL);

    CHECK(devices && devices[0]);
    open_end(&a, devices[0]);
    open_end(&b, devices[0]);
    check_windows();
    check_empty_region();
    check_buffers();
    check_reg_mr_ex();
    check_limits(devices[0]);
    return 0;
}
