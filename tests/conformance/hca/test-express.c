/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What goes express on path hca (hca/express.h) is no less checked, and no
 * less in order, than what does not.
 *
 * Each case first makes the QP warm, by a WRITE that is like the next, and
 * then does something that must be noticed. */

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "conformance/harness/hca-ends.h"
#include "support/cunit-run.h"
#include "support/fake-ibverbs/fake.h"

#undef ibv_create_comp_channel
#undef ibv_create_cq
#undef ibv_modify_qp
#undef ibv_dereg_mr
#undef ibv_destroy_qp
#undef ibv_destroy_cq
#undef ibv_get_cq_event
struct ibv_comp_channel *ibv_create_comp_channel(struct ibv_context *);
struct ibv_cq *ibv_create_cq(struct ibv_context *, int, void *,
                             struct ibv_comp_channel *, int);
int ibv_modify_qp(struct ibv_qp *, struct ibv_qp_attr *, int);
int ibv_dereg_mr(struct ibv_mr *);
int ibv_destroy_qp(struct ibv_qp *);
int ibv_get_cq_event(struct ibv_comp_channel *, struct ibv_cq **, void **);

#define DEADLINE_S 10

static struct hca_end ends[2];
static uint64_t next_id = 1000;

/* A request and its piece. */
struct request {
    struct ibv_sge sge;
    struct ibv_send_wr wr;
};

static void
init_write(struct request *q, const struct ibv_mr *from, size_t offset,
           uint32_t length, const struct ibv_mr *to, size_t to_offset)
{
    q->sge = (struct ibv_sge) { (uintptr_t) from->addr + offset, length,
                                from->lkey };
    q->wr = (struct ibv_send_wr) {
        .wr_id = next_id++, .opcode = IBV_WR_RDMA_WRITE,
        .send_flags = IBV_SEND_SIGNALED, .sg_list = &q->sge, .num_sge = 1,
        .wr.rdma = { (uintptr_t) to->addr + to_offset, to->rkey },
    };
}

static int
post(struct ibv_qp *qp, struct request *q)
{
    struct ibv_send_wr *bad = NULL;
    int error = ibv_post_send(qp, &q->wr, &bad);

    CU_ASSERT(!error || bad == &q->wr);
    return error;
}

/* Polls 'cq' until 'n' completions came, or it has taken too long.  Returns
 * how many. */
static int
poll_n(struct ibv_cq *cq, int n, struct ibv_wc *wc)
{
    time_t end = time(NULL) + DEADLINE_S;
    int got = 0;

    while (got < n && time(NULL) < end) {
        int more = ibv_poll_cq(cq, n - got, &wc[got]);
        got += more;
        if (!more) {
            hca_wait();
        }
    }
    return got;
}

/* Is there one completion, of 'q' on 'qp', with 'status'? */
static bool
completes(struct ibv_qp *qp, const struct request *q, int status)
{
    struct ibv_wc wc;
    bool ok = poll_n(qp->send_cq, 1, &wc) == 1 && wc.wr_id == q->wr.wr_id
              && (int) wc.status == status && wc.qp_num == qp->qp_num;

    return ok && !ibv_poll_cq(qp->send_cq, 1, &wc);
}

/* Writes 'length' bytes and looks whether they are there. */
static void
write_ok(struct ibv_qp *qp, const struct ibv_mr *from, size_t offset,
         uint32_t length, const struct ibv_mr *to, size_t to_offset)
{
    uint8_t *src = (uint8_t *) from->addr + offset;
    uint8_t *dst = (uint8_t *) to->addr + to_offset;
    struct request q;

    for (uint32_t i = 0; i < length; i++) {
        src[i] = next_id + i;
    }
    memset(dst, 0xaa, length);
    init_write(&q, from, offset, length, to, to_offset);
    CU_ASSERT_EQUAL(post(qp, &q), 0);
    CU_ASSERT(completes(qp, &q, IBV_WC_SUCCESS));
    CU_ASSERT(!memcmp(src, dst, length));
}

/* A pair of QPs of its own, warm, with a region at each end. */
struct fixture {
    struct ibv_qp *qp, *peer;
    struct ibv_mr *mr, *other, *remote;
    uint8_t *bytes;
};

#define REGION 2048

static void
set_up(struct fixture *f, int sig_all)
{
    f->qp = hca_end_add_qp(&ends[0], ends[0].cq, sig_all);
    f->peer = hca_end_add_qp(&ends[1], ends[1].cq, 0);
    hca_ends_connect(f->qp, f->peer);
    f->bytes = calloc(3, REGION);
    f->mr = hca_end_register(&ends[0], f->bytes, REGION);
    f->other = hca_end_register(&ends[0], f->bytes + REGION, REGION);
    f->remote = hca_end_register(&ends[1], f->bytes + 2 * REGION, REGION);
    for (int i = 0; i < 3; i++) {
        write_ok(f->qp, f->mr, 8 * i, 8, f->remote, 8);
    }
}

static void
tear_down(struct fixture *f)
{
    CU_ASSERT_EQUAL(ibv_destroy_qp(f->qp), 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(f->peer), 0);
    struct ibv_mr *mrs[] = { f->mr, f->other, f->remote };
    for (int i = 0; i < 3; i++) {
        CU_ASSERT(!mrs[i] || !ibv_dereg_mr(mrs[i]));
    }
    free(f->bytes);
}

/* Lengths and addresses, keys and opcodes that differ from the last ones. */
static void
test_express_follows(void)
{
    struct fixture f;
    struct request q;

    set_up(&f, 0);
    write_ok(f.qp, f.mr, 0, 1024, f.remote, 1024);      /* One packet. */
    write_ok(f.qp, f.mr, 0, REGION, f.remote, 0);       /* Two. */
    write_ok(f.qp, f.mr, REGION - 1, 1, f.remote, REGION - 1);
    for (int i = 0; i < 6; i++) {
        write_ok(f.qp, i % 2 ? f.mr : f.other, i, 16, f.remote, 64 * i);
    }
    for (int i = 0; i < 6; i++) {
        write_ok(f.qp, f.mr, i, 16, i % 3 ? ends[1].mr : f.remote, 64 * i);
    }
    init_write(&q, f.mr, 0, 8, f.remote, 0);
    f.bytes[0] = 1;
    f.bytes[2 * REGION] = 2;
    q.wr.opcode = IBV_WR_RDMA_READ;
    CU_ASSERT_EQUAL(post(f.qp, &q), 0);
    CU_ASSERT(completes(f.qp, &q, IBV_WC_SUCCESS));
    CU_ASSERT_EQUAL(f.bytes[0], 2);
    init_write(&q, f.mr, 0, 0, f.remote, 0);
    CU_ASSERT_EQUAL(post(f.qp, &q), 0);
    CU_ASSERT(completes(f.qp, &q, IBV_WC_SUCCESS));
    struct ibv_send_wr *bad;
    CU_ASSERT_EQUAL(ibv_post_send(f.qp, NULL, &bad), 0);
    write_ok(f.qp, f.mr, 0, 8, f.remote, 0);
    tear_down(&f);
}

/* One request that 'change'd makes wrong fails with 'status'. */
static void
check_refused(void (*change)(struct fixture *, struct request *), int status)
{
    struct fixture f;
    struct request q;

    set_up(&f, 0);
    init_write(&q, f.mr, 0, 8, f.remote, 8);
    change(&f, &q);
    CU_ASSERT_EQUAL(post(f.qp, &q), 0);
    CU_ASSERT(completes(f.qp, &q, status));
    tear_down(&f);
}

static void
too_long(struct fixture *f, struct request *q)
{
    (void) f;
    q->sge.addr += REGION - 7;
}

static void
too_low(struct fixture *f, struct request *q)
{
    (void) f;
    q->sge.addr -= 1;
}

static void
wrong_lkey(struct fixture *f, struct request *q)
{
    (void) f;
    q->sge.lkey ^= 1;
}

static void
wrong_rkey(struct fixture *f, struct request *q)
{
    (void) f;
    q->wr.wr.rdma.rkey ^= 1;
}

static void
lkey_gone(struct fixture *f, struct request *q)
{
    (void) q;
    CU_ASSERT_EQUAL(ibv_dereg_mr(f->mr), 0);
    f->mr = NULL;
}

static void
rkey_gone(struct fixture *f, struct request *q)
{
    (void) q;
    CU_ASSERT_EQUAL(ibv_dereg_mr(f->remote), 0);
    f->remote = NULL;
}

static void
test_express_refuses(void)
{
    check_refused(too_long, IBV_WC_LOC_PROT_ERR);
    check_refused(too_low, IBV_WC_LOC_PROT_ERR);
    check_refused(wrong_lkey, IBV_WC_LOC_PROT_ERR);
    check_refused(lkey_gone, IBV_WC_LOC_PROT_ERR);
    check_refused(wrong_rkey, IBV_WC_REM_ACCESS_ERR);
    check_refused(rkey_gone, IBV_WC_REM_ACCESS_ERR);
}

/* A full queue says so, and its completions come in order, many at once;
 * those that the program does not want to hear of do not.  The wire is cut
 * while the queue fills, or the progress thread could keep making room. */
static void
check_full(int sig_all)
{
    enum { MOST = 64 * HCA_ENDS_DEPTH };
    static struct ibv_wc wc[MOST];
    struct fixture f;
    struct request q;

    set_up(&f, sig_all);
    for (int round = 0; round < 4; round++) {
        uint64_t first = next_id;
        int posted = 0, error = 0;
        fake_set_wire(FAKE_WIRE_CUT);
        while (!error && posted < MOST) {
            init_write(&q, f.mr, 0, 8, f.remote,
                       8 * (posted % HCA_ENDS_DEPTH));
            q.wr.send_flags = posted % 3 ? 0 : IBV_SEND_SIGNALED;
            error = post(f.qp, &q);
            posted += !error;
        }
        fake_set_wire(FAKE_WIRE_UP);
        CU_ASSERT_EQUAL(error, ENOMEM);
        CU_ASSERT(posted >= HCA_ENDS_DEPTH);
        int n = sig_all ? posted : (posted + 2) / 3;
        CU_ASSERT_EQUAL(poll_n(f.qp->send_cq, n, wc), n);
        for (int i = 0; i < n; i++) {
            CU_ASSERT_EQUAL(wc[i].wr_id, first + (sig_all ? i : 3 * i));
            CU_ASSERT_EQUAL(wc[i].status, IBV_WC_SUCCESS);
        }
        CU_ASSERT_EQUAL(ibv_poll_cq(f.qp->send_cq, 1, wc), 0);
    }
    tear_down(&f);
}

static void
test_express_full_queue(void)
{
    check_full(0);
    check_full(1);
}

static void
to_state(struct ibv_qp *qp, enum ibv_qp_state state)
{
    struct ibv_qp_attr attr = { .qp_state = state };
    CU_ASSERT_EQUAL(ibv_modify_qp(qp, &attr, IBV_QP_STATE), 0);
}

/* In SQD requests wait; in ERR they are flushed; in RESET, refused. */
static void
test_express_states(void)
{
    struct fixture f;
    struct request q;
    struct ibv_wc wc;

    set_up(&f, 0);
    to_state(f.qp, IBV_QPS_SQD);
    init_write(&q, f.mr, 0, 8, f.remote, 8);
    CU_ASSERT_EQUAL(post(f.qp, &q), 0);
    for (int i = 0; i < 20; i++) {
        CU_ASSERT_EQUAL(ibv_poll_cq(f.qp->send_cq, 1, &wc), 0);
        hca_wait();
    }
    to_state(f.qp, IBV_QPS_RTS);
    CU_ASSERT(completes(f.qp, &q, IBV_WC_SUCCESS));
    write_ok(f.qp, f.mr, 0, 8, f.remote, 0);
    write_ok(f.qp, f.mr, 0, 8, f.remote, 0);
    to_state(f.qp, IBV_QPS_ERR);
    init_write(&q, f.mr, 0, 8, f.remote, 8);
    CU_ASSERT_EQUAL(post(f.qp, &q), 0);
    CU_ASSERT(completes(f.qp, &q, IBV_WC_WR_FLUSH_ERR));
    to_state(f.qp, IBV_QPS_RESET);
    CU_ASSERT_EQUAL(post(f.qp, &q), EINVAL);
    tear_down(&f);
}

/* What the device does not take waits until it does. */
static void
test_express_device_is_full(void)
{
    struct ibv_wc wc[3];
    struct fixture f;
    struct request q;

    set_up(&f, 0);
    uint64_t first = next_id;
    fake_break(FAKE_BREAK_POST_SEND);
    for (int i = 0; i < 3; i++) {
        f.bytes[i] = i + 1;
        init_write(&q, f.mr, i, 1, f.remote, i);
        CU_ASSERT_EQUAL(post(f.qp, &q), 0);
    }
    CU_ASSERT_EQUAL(ibv_poll_cq(f.qp->send_cq, 3, wc), 0);
    fake_break(FAKE_BREAK_NONE);
    CU_ASSERT_EQUAL(poll_n(f.qp->send_cq, 3, wc), 3);
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(wc[i].wr_id, first + i);
        CU_ASSERT_EQUAL(wc[i].status, IBV_WC_SUCCESS);
    }
    CU_ASSERT(!memcmp(f.bytes, f.bytes + 2 * REGION, 3));
    write_ok(f.qp, f.mr, 0, 8, f.remote, 0);
    tear_down(&f);
}

/* Completions of two QPs, of one lane and one CQ there, go each to its own
 * CQ, and an armed one fires. */
static void
test_express_cqs(void)
{
    struct ibv_comp_channel *channel
        = ibv_create_comp_channel(ends[0].context);
    CU_ASSERT_FATAL(channel != NULL);
    struct ibv_cq *cq = ibv_create_cq(ends[0].context, 64, NULL, channel, 0);
    CU_ASSERT_FATAL(cq != NULL);
    struct ibv_qp *qp = hca_end_add_qp(&ends[0], cq, 0);
    struct ibv_qp *peer = hca_end_add_qp(&ends[1], ends[1].cq, 0);
    struct fixture f;
    struct request a[4], b[4];
    struct ibv_wc wc[4];

    set_up(&f, 0);
    hca_ends_connect(qp, peer);
    write_ok(qp, f.mr, 0, 8, f.remote, 0);
    for (int i = 0; i < 4; i++) {
        init_write(&a[i], f.mr, 0, 8, f.remote, 8);
        init_write(&b[i], f.mr, 0, 8, f.remote, 16);
        CU_ASSERT_EQUAL(post(f.qp, &a[i]), 0);
        CU_ASSERT_EQUAL(post(qp, &b[i]), 0);
    }
    CU_ASSERT_EQUAL(poll_n(f.qp->send_cq, 4, wc), 4);
    for (int i = 0; i < 4; i++) {
        CU_ASSERT_EQUAL(wc[i].wr_id, a[i].wr.wr_id);
    }
    CU_ASSERT_EQUAL(poll_n(cq, 4, wc), 4);
    for (int i = 0; i < 4; i++) {
        CU_ASSERT_EQUAL(wc[i].wr_id, b[i].wr.wr_id);
        CU_ASSERT_EQUAL(wc[i].qp_num, qp->qp_num);
    }
    CU_ASSERT_EQUAL(ibv_req_notify_cq(cq, 0), 0);
    CU_ASSERT_EQUAL(post(qp, &b[0]), 0);
    struct pollfd pfd = { .fd = channel->fd, .events = POLLIN };
    CU_ASSERT_EQUAL(poll(&pfd, 1, DEADLINE_S * 1000), 1);
    CU_ASSERT(completes(qp, &b[0], IBV_WC_SUCCESS));
    write_ok(qp, f.mr, 0, 8, f.remote, 0);
    tear_down(&f);
    CU_ASSERT_EQUAL(ibv_destroy_qp(qp), 0);
    CU_ASSERT_EQUAL(ibv_destroy_qp(peer), 0);
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "test_express_follows", test_express_follows },
        { "test_express_refuses", test_express_refuses },
        { "test_express_full_queue", test_express_full_queue },
        { "test_express_states", test_express_states },
        { "test_express_device_is_full", test_express_device_is_full },
        { "test_express_cqs", test_express_cqs },
        CU_TEST_INFO_NULL,
    };

    hca_ends_open(ends);
    return cunit_run_and_exit("express", tests);
}
