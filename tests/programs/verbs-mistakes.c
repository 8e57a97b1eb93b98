/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Makes the mistakes of people who write verbs programs.  Each must have its
 * status within the retry budget, and its cause on stderr.
 *
 * usage: PVRDMA_DEBUG=1 verbs-mistakes
 *
 * The requester is on the first device, and the responder on the last.  stderr
 * goes to the file mistakes.log. */

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "programs/verbs-tour.h"
#include "support/qp-states.h"

#define REFUSED (-1)            /* In the place of a status: a verb fails. */

/* A correct WRITE from 'a' to 'b', until a mistake changes it. */
static struct plan {
    enum ibv_qp_type type;
    struct ibv_qp_attr mine, peers;
    enum ibv_qp_state peer_state;
    struct ibv_sge sge;
    struct ibv_send_wr wr;
    struct ibv_sge receive;     /* Posted if it has a length. */
    struct ibv_mr *other;
} p;

static int log_fd = -1;

static struct ibv_mr *
register_other(struct ibv_pd *pd, int access)
{
    p.other = ibv_reg_mr(pd, b.buffer, SIZE, access);
    CHECK(p.other != NULL);
    return p.other;
}

static void
use_atomic(uint64_t addr)
{
    p.wr.opcode = IBV_WR_ATOMIC_FETCH_AND_ADD;
    p.wr.wr.atomic.remote_addr = addr;
    p.wr.wr.atomic.rkey = b.mr->rkey;
    p.peers.qp_access_flags |= IBV_ACCESS_REMOTE_ATOMIC;
}

static void
use_send(uint32_t room, uint32_t lkey)
{
    p.wr.opcode = IBV_WR_SEND;
    p.receive = (struct ibv_sge) { (uintptr_t) b.buffer, room, lkey };
}

static void
use_datagram(enum ibv_wr_opcode opcode, uint32_t length)
{
    p.type = IBV_QPT_UD;
    p.sge.length = length;
    p.wr.opcode = opcode;
    p.wr.wr.ud.ah = ibv_create_ah(a.pd, &p.mine.ah_attr);
    p.wr.wr.ud.remote_qpn = b.qp->qp_num;
}

static void
use_deregistered(void)
{
    p.wr.wr.rdma.rkey = register_other(b.pd, 0)->rkey;
    CHECK(!ibv_dereg_mr(p.other));
    p.other = NULL;
}

/* NAME, the mistake, the status, and words of the cause. */
#define MISTAKES(X)                                                           \
    X(none, (void) 0, IBV_WC_SUCCESS, "")                                     \
    X(lkey, p.sge.lkey += 1 << 20, IBV_WC_LOC_PROT_ERR,                       \
      "WRITE (wr_id 0x7, 256 bytes at")                                       \
    X(stale_lkey, p.sge.lkey ^= 1, IBV_WC_LOC_PROT_ERR, "is stale")           \
    X(local_range, p.sge.addr += SIZE - 8, IBV_WC_LOC_PROT_ERR,               \
      "leave the region of lkey")                                             \
    X(rkey, p.wr.wr.rdma.rkey += 1 << 20, IBV_WC_REM_ACCESS_ERR,              \
      "names no region")                                                      \
    X(deregistered, use_deregistered(), IBV_WC_REM_ACCESS_ERR,                \
      "was deregistered")                                                     \
    X(remote_range, p.wr.wr.rdma.remote_addr += SIZE - 8,                     \
      IBV_WC_REM_ACCESS_ERR, "which has 65536 bytes at")                      \
    X(region_right, p.wr.wr.rdma.rkey = register_other(b.pd, 0)->rkey,        \
      IBV_WC_REM_ACCESS_ERR, "lacks IBV_ACCESS_REMOTE_WRITE")                 \
    X(other_pd,                                                               \
      p.wr.wr.rdma.rkey = register_other(ibv_alloc_pd(b.context), 0)->rkey,   \
      IBV_WC_REM_ACCESS_ERR, "is of another protection domain")               \
    X(qp_right,                                                               \
      (p.wr.opcode = IBV_WR_RDMA_READ, p.peers.qp_access_flags = 0),          \
      IBV_WC_REM_ACCESS_ERR, "qp_access_flags lack IBV_ACCESS_REMOTE_READ")   \
    X(atomic_right, use_atomic((uintptr_t) b.buffer), IBV_WC_REM_ACCESS_ERR,  \
      "lacks IBV_ACCESS_REMOTE_ATOMIC")                                       \
    X(unaligned, use_atomic((uintptr_t) b.buffer + 1),                        \
      IBV_WC_REM_INV_REQ_ERR, "multiple of 8")                                \
    X(read_depth,                                                             \
      (p.wr.opcode = IBV_WR_RDMA_READ, p.peers.max_dest_rd_atomic = 0),       \
      IBV_WC_REM_INV_REQ_ERR, "max_dest_rd_atomic")                           \
    X(no_receive, (use_send(0, 0), p.mine.rnr_retry = 1),                     \
      IBV_WC_RNR_RETRY_EXC_ERR, "has posted no receive")                      \
    X(short_receive, use_send(100, b.mr->lkey), IBV_WC_REM_INV_REQ_ERR,       \
      "room for 100 bytes, and the message needs at least 256")               \
    X(receive_right, use_send(SIZE, register_other(b.pd, 0)->lkey),           \
      IBV_WC_REM_OP_ERR, "lacks IBV_ACCESS_LOCAL_WRITE")                      \
    X(qpn, p.mine.dest_qp_num += 999, IBV_WC_RETRY_EXC_ERR, "no such QP")     \
    X(peer_in_init, p.peer_state = IBV_QPS_INIT, IBV_WC_RETRY_EXC_ERR,        \
      "is not in RTR")                                                        \
    X(peer_names_other, p.peers.dest_qp_num += 999, IBV_WC_RETRY_EXC_ERR,     \
      "connected to another QP")                                              \
    X(uc_peer_in_init, (p.type = IBV_QPT_UC, p.peer_state = IBV_QPS_INIT),    \
      IBV_WC_SUCCESS, "its requests are lost")                                \
    X(psn_ahead, p.mine.sq_psn = 0x1000, IBV_WC_RETRY_EXC_ERR,                \
      "expects PSN 0, and not 0x1000")                                        \
    X(psn_behind, p.peers.rq_psn = 0x1000, IBV_WC_RETRY_EXC_ERR,              \
      "expects PSN 0x1000, and not 0")                                        \
    X(atomic_psn_behind, (use_atomic(0), p.peers.rq_psn = 0x1000),            \
      IBV_WC_RETRY_EXC_ERR, "expects PSN 0x1000")                             \
    X(long_datagram, use_datagram(IBV_WR_SEND, 4097), IBV_WC_LOC_LEN_ERR,     \
      "at most the port's active_mtu")                                        \
    X(ud_read, use_datagram(IBV_WR_RDMA_READ, 8), IBV_WC_LOC_QP_OP_ERR,       \
      "takes only SENDs")                                                     \
    X(no_grh, p.mine.ah_attr.is_global = 0, REFUSED, "is_global")             \
    X(gid_index, p.mine.ah_attr.grh.sgid_index = 9, REFUSED, "sgid_index")    \
    X(too_inline, (p.wr.send_flags |= IBV_SEND_INLINE, p.sge.length = 4096),  \
      REFUSED, "4096 inline bytes exceed max_inline_data")                    \
    X(opcode, p.wr.opcode = IBV_WR_TSO, REFUSED, "this opcode")

#define DEFINE(NAME, MISTAKE, STATUS, WORDS) \
    static void make_##NAME(void) { MISTAKE; }
MISTAKES(DEFINE)

static const struct mistake {
    const char *name;
    void (*make)(void);
    int status;
    const char *words;
} mistakes[] = {
#define LIST(NAME, MISTAKE, STATUS, WORDS) \
    { #NAME, make_##NAME, STATUS, WORDS },
    MISTAKES(LIST)
};

/* Returns what has come on stderr since the last call. */
static const char *
read_log(void)
{
    static char text[4096];
    static off_t offset;
    ssize_t n = pread(log_fd, text, sizeof text - 1, offset);

    CHECK(n >= 0);
    offset += n;
    text[n] = '\0';
    return text;
}

/* Returns false, and prints the log, unless it has 'words'; or, without any,
 * unless it blames nothing. */
static bool
was_said(const char *name, const char *words)
{
    const char *text = read_log();
    bool ok = *words ? strstr(text, words) != NULL
                     : !strstr(text, "QP") && !strstr(text, "qp");

    if (!ok) {
        printf("%s: expected \"%s\", got:\n%s", name, words, text);
    }
    return ok;
}

static void
await_words(const char *words)
{
    for (int i = 0; !strstr(read_log(), words); i++) {
        if (i >= 3000) {
            tour_fail(words, __FILE__, __LINE__);
        }
        usleep(10000);
    }
}

static void
make_plan(enum ibv_qp_type type)
{
    make_qp(&a, type, NULL);
    make_qp(&b, type, NULL);
    p = (struct plan) {
        .type = type,
        .mine = qp_usual_attr(b.gid, b.qp->qp_num),
        .peers = qp_usual_attr(a.gid, a.qp->qp_num),
        .peer_state = IBV_QPS_RTS,
        .sge = { (uintptr_t) a.buffer, 256, a.mr->lkey },
        .wr = { .wr_id = 7, .sg_list = &p.sge, .num_sge = 1,
                .opcode = IBV_WR_RDMA_WRITE, .send_flags = IBV_SEND_SIGNALED,
                .wr.rdma = { (uintptr_t) b.buffer, b.mr->rkey } },
    };
    p.peers.qp_access_flags = ALL_REMOTE;
    p.mine.retry_cnt = 2;
}

/* Returns the status of the plan's request. */
static int
run_plan(void)
{
    struct ibv_recv_wr receive = { .sg_list = &p.receive, .num_sge = 1 };
    struct ibv_recv_wr *bad_receive = NULL;
    struct ibv_send_wr *bad = NULL;

    if (qp_raise(a.qp, p.mine, IBV_QPS_INIT, IBV_QPS_RTS)) {
        return REFUSED;
    }
    CHECK(!qp_raise(b.qp, p.peers, IBV_QPS_INIT, p.peer_state));
    CHECK(!p.receive.length || !ibv_post_recv(b.qp, &receive, &bad_receive));
    return ibv_post_send(a.qp, &p.wr, &bad) ? REFUSED
                                            : (int) next_wc(&a, 7).status;
}

static bool
try(const struct mistake *mistake)
{
    make_plan(IBV_QPT_RC);
    mistake->make();
    if (p.type != IBV_QPT_RC) {
        disconnect_ends();
        make_plan(p.type);
        mistake->make();
    }
    int status = run_plan();
    if (status != mistake->status) {
        printf("%s: status %d, not %d\n", mistake->name, status,
               mistake->status);
    }
    disconnect_ends();
    CHECK(!p.other || !ibv_dereg_mr(p.other));
    return was_said(mistake->name, mistake->words)
           && status == mistake->status;
}

/* A peer that reaches RTR within the retry budget is no mistake. */
static bool
try_late_peer(void)
{
    struct ibv_send_wr *bad = NULL;

    make_plan(IBV_QPT_RC);
    p.mine.timeout = 18;
    p.mine.retry_cnt = 7;
    CHECK(!qp_raise(b.qp, p.peers, IBV_QPS_INIT, IBV_QPS_INIT));
    CHECK(!qp_raise(a.qp, p.mine, IBV_QPS_INIT, IBV_QPS_RTS));
    CHECK(!ibv_post_send(a.qp, &p.wr, &bad));
    usleep(100000);
    CHECK(!qp_raise(b.qp, p.peers, IBV_QPS_RTR, IBV_QPS_RTR));
    expect(&a, 7, IBV_WC_SUCCESS);
    disconnect_ends();
    return was_said("late_peer", "");
}

/* A SEND that may retry without a limit waits for its receive, and says so. */
static bool
try_late_receive(void)
{
    struct ibv_recv_wr receive = { .sg_list = &p.receive, .num_sge = 1 };
    struct ibv_recv_wr *bad_receive = NULL;
    struct ibv_send_wr *bad = NULL;

    make_plan(IBV_QPT_RC);
    use_send(SIZE, b.mr->lkey);
    p.mine.rnr_retry = 7;
    CHECK(!qp_raise(b.qp, p.peers, IBV_QPS_INIT, IBV_QPS_RTS));
    CHECK(!qp_raise(a.qp, p.mine, IBV_QPS_INIT, IBV_QPS_RTS));
    CHECK(!ibv_post_send(a.qp, &p.wr, &bad));
    await_words("no receive yet");
    CHECK(!ibv_post_recv(b.qp, &receive, &bad_receive));
    expect(&a, 7, IBV_WC_SUCCESS);
    expect(&b, 0, IBV_WC_SUCCESS);
    disconnect_ends();
    return was_said("late_receive", "");
}

/* Sends a datagram that is dropped, as 'words' have to say. */
static void
try_datagram(uint32_t room, uint32_t qkey, uint32_t qpn_offset,
             const char *words)
{
    make_plan(IBV_QPT_UD);
    use_send(room, b.mr->lkey);
    p.wr.wr.ud.ah = ibv_create_ah(a.pd, &p.mine.ah_attr);
    p.wr.wr.ud.remote_qpn = b.qp->qp_num + qpn_offset;
    p.wr.wr.ud.remote_qkey = qkey;
    CHECK(run_plan() == IBV_WC_SUCCESS);
    await_words(words);
    disconnect_ends();
}

static void *
acknowledge_late(void *cq)
{
    await_words("ibv_destroy_cq waits");
    ibv_ack_cq_events(cq, 1);
    return NULL;
}

static void
try_unacknowledged_event(void)
{
    struct ibv_comp_channel *channel = ibv_create_comp_channel(a.context);
    struct end end = a;
    pthread_t thread = 0;
    void *aux = NULL;

    end.cq = ibv_create_cq(a.context, 1, NULL, channel, 0);
    make_qp(&end, IBV_QPT_RC, NULL);
    CHECK(!qp_raise(end.qp, p.mine, IBV_QPS_INIT, IBV_QPS_INIT));
    CHECK(!ibv_req_notify_cq(end.cq, 0));
    post_recv(&end, 0);
    set_state(&end, IBV_QPS_ERR);
    CHECK(!ibv_get_cq_event(channel, &end.cq, &aux));
    CHECK(!pthread_create(&thread, NULL, acknowledge_late, end.cq));
    CHECK(!ibv_destroy_qp(end.qp) && !ibv_destroy_cq(end.cq));
    pthread_join(thread, NULL);
}

static bool
try_verbs(void)
{
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_INIT };
    struct ibv_recv_wr receive = { .num_sge = 0 };
    struct ibv_recv_wr *bad = NULL;
    bool ok = true;

#define TRY(FAILS, WORDS) (CHECK(FAILS), ok = was_said(#FAILS, WORDS) && ok)
    make_qp(&a, IBV_QPT_RC, NULL);
    TRY(ibv_modify_qp(a.qp, &attr, IBV_QP_STATE), "lacks IBV_QP_ACCESS_FLAGS");
    attr.qp_state = IBV_QPS_RESET;
    TRY(ibv_modify_qp(a.qp, &attr, IBV_QP_STATE | IBV_QP_QKEY),
        "has IBV_QP_QKEY");
    TRY(ibv_post_recv(a.qp, &receive, &bad), "is in RESET");
    TRY(ibv_destroy_cq(a.cq), "a QP still uses");
    TRY(ibv_dealloc_pd(a.pd), "the PD still has");
    TRY(!ibv_create_cq(a.context, 0, NULL, NULL, 0), "cqe is from 1 to");
    TRY(!ibv_reg_mr(a.pd, a.buffer, 1, IBV_ACCESS_REMOTE_WRITE),
        "need IBV_ACCESS_LOCAL_WRITE");
    TRY(!ibv_reg_mr(a.pd, NULL, 1, 0), "are mapped and readable");
    TRY(ibv_query_gid(a.context, 0, 0, &(union ibv_gid) { 0 }), "only port 1");
    TRY(!ibv_import_pd(a.context, 1), "does not offer ibv_import_pd");

    struct ibv_qp_ex *ex = ibv_qp_to_qp_ex(a.qp);
    ibv_wr_start(ex);
    ibv_wr_send(ex);
    TRY(ibv_wr_complete(ex), "has not reached RTS");
    return ok;
}

int
main(void)
{
    int n_devices = 0;
    struct ibv_device **devices = ibv_get_device_list(&n_devices);

    CHECK(n_devices > 0);
    open_end(&a, devices[0]);
    open_end(&b, devices[n_devices - 1]);

    log_fd = open("mistakes.log", O_RDWR | O_CREAT | O_TRUNC | O_APPEND, 0600);
    CHECK(log_fd >= 0 && dup2(log_fd, STDERR_FILENO) >= 0);

    bool ok = try_late_peer();  /* It also waits for the hosts to meet. */
    for (size_t i = 0; i < sizeof mistakes / sizeof *mistakes; i++) {
        ok = try(&mistakes[i]) && ok;
    }
    ok = try_late_receive() && ok;
    try_datagram(0, 0, 0, "dropped: no receive");
    try_datagram(256, 0, 0, "dropped: the receive is too short");
    try_datagram(SIZE, 1, 0, "dropped: the sender's remote_qkey");
    try_datagram(SIZE, 0, 999, "no UD QP");
    try_unacknowledged_event();
    return try_verbs() && ok ? 0 : 1;
}
