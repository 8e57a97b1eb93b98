/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Many moves at once, on streams that break at any step.
 *
 * The fake agent connects two endpoints.  From then on one thread plays both
 * progress threads, the agent and the clock, in an order that a seed fixes. */

#include <CUnit/Basic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "endpoint/endpoint.h"
#include "path/channel.h"
#include "path/qp-move.h"
#include "progress/blockage.h"
#include "progress/cq-poll.h"
#include "progress/progress.h"
#include "rc/requester.h"
#include "support/cunit-run.h"
#include "support/fake-agent/fake-agent.h"
#include "support/poke.h"
#include "verbs/cq.h"
#include "verbs/mr.h"

#define N_QPS 12                /* Each fourth is of type UC. */
#define N_LANES 3
#define DEPTH 4
#define N_RECVS 512
#define N_SEEDS 150
#define N_STEPS 1500
#define KEY 0x77aa01U

#define MUST(CONDITION) CU_ASSERT_FATAL(CONDITION)

struct flow {
    struct qp *qp;
    uint64_t n_posted, n_done;  /* SENDs, each of which has its number. */
    uint64_t next;              /* The number that the peer is to send next. */
    uint64_t n_received;
    uint64_t out[DEPTH], in[N_RECVS];
};

static struct end {
    struct device *device;
    struct pd *pd;
    struct mr *mr;
    struct cq *cq;
    struct channel *channel;
    struct flow flows[N_QPS];
    int streams[N_LANES];       /* Each lane's next stream, or -1. */
} ends[2];

static struct fake_agent *agent;
static uint32_t generation;
static unsigned int dice;
static _Thread_local uint64_t fake_ns;  /* 0 for the real clock. */

int real_clock(clockid_t, struct timespec *) __asm__("__real_clock_gettime");
int fake_clock(clockid_t, struct timespec *) __asm__("__wrap_clock_gettime");

/* Each reading takes time, since a poller pauses by the clock. */
int
fake_clock(clockid_t clock, struct timespec *ts)
{
    fake_ns += fake_ns ? 100 : 0;
    *ts = (struct timespec) { (time_t) (fake_ns / CLOCK_NS_PER_S),
                              (long int) (fake_ns % CLOCK_NS_PER_S) };
    return fake_ns ? 0 : real_clock(clock, ts);
}

static unsigned int
roll(unsigned int n)
{
    return (unsigned int) rand_r(&dice) % n;
}

/* --- Steps --- */

static void
post_recv(struct flow *f, uint64_t i)
{
    spin_lock(&f->qp->rq->lock);
    struct rwqe *wqe = rq_next(f->qp->rq);
    wqe->wr_id = (uintptr_t) f;
    wqe->n_sge = 1;
    wqe->length = 8;
    wqe->sge[0] = (struct sge) { (uintptr_t) &f->in[i % N_RECVS], 8, KEY };
    rq_commit(f->qp->rq);
    spin_unlock(&f->qp->rq->lock);
}

static void
post_send(struct flow *f)
{
    uint64_t *data = &f->out[f->n_posted % DEPTH];

    if (f->n_posted - f->n_done < DEPTH) {
        *data = f->n_posted++;
        qp_lock(f->qp);
        struct swqe *wqe = sq_next(f->qp);
        wqe->wr_id = (uintptr_t) f;
        wqe->opcode = WR_SEND;
        wqe->flags = WR_SIGNALED;
        wqe->n_sge = 1;
        wqe->length = 8;
        wqe->sge[0] = (struct sge) { (uintptr_t) data, 8, KEY };
        CU_ASSERT(!sq_commit(f->qp));
        qp_unlock(f->qp);
    }
}

static void
serve(const struct end *e, unsigned int number)
{
    struct lane *lane = e->channel->lanes[number];

    spin_lock(&lane->lock);
    lane_progress(lane, NULL);
    lane_flush(lane);
    lane_unlock(lane);
}

static void
control(struct end *e)
{
    pthread_mutex_lock(&e->device->mutex);
    device_read_agent(e->device);
    qp_move_run(e->device, fake_ns);
    channel_ask_again(e->device, fake_ns);
    blockage_run(e->device, fake_ns);
    pthread_mutex_unlock(&e->device->mutex);
    for (int i = 0; i < N_QPS; i++) {
        qp_lock(e->flows[i].qp);
        requester_timer(e->flows[i].qp, fake_ns);
        qp_unlock(e->flows[i].qp);
    }
}

static int
move(const struct end *e, unsigned int i, unsigned int lane)
{
    pthread_mutex_lock(&e->device->mutex);
    int error = qp_move_start(e->flows[i].qp, lane, fake_ns);
    pthread_mutex_unlock(&e->device->mutex);
    return error;
}

/* Gives 'e' the stream that waits for it.  The old one's rest is lost. */
static void
take_stream(struct end *e, unsigned int lane)
{
    const struct port_msg_stream msg = {
        .channel = e->channel->id, .lane = lane, .generation = ++generation,
    };

    if (e->streams[lane] >= 0) {
        pthread_mutex_lock(&e->device->mutex);
        channel_handle_stream(e->device, &msg, e->streams[lane]);
        pthread_mutex_unlock(&e->device->mutex);
        e->streams[lane] = -1;
    }
}

static void
make_stream(unsigned int lane)
{
    int fds[2];

    MUST(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds));
    for (int i = 0; i < 2; i++) {
        take_stream(&ends[i], lane);
        ends[i].streams[lane] = fds[i];
    }
}

/* UC may lose messages with a stream, but never repeats or reorders one. */
static void
take_completions(struct end *e)
{
    struct wc wc;

    while (cq_poll(e->cq, 1, &wc) == 1) {
        struct flow *f = &e->flows[(wc.wr_id - (uintptr_t) e->flows)
                                   / sizeof *f];

        MUST(wc.status == WC_SUCCESS);
        if (wc.opcode == WC_SEND) {
            f->n_done++;
            continue;
        }

        uint64_t number = f->in[f->n_received % N_RECVS];
        MUST(number == f->next || (f->qp->type == QP_UC && number > f->next));
        f->next = number + 1;
        post_recv(f, f->n_received++);
    }
}

static void
take_random_step(bool breaks)
{
    struct end *e = &ends[roll(2)];
    unsigned int lane = roll(N_LANES);
    unsigned int kind = roll(100);

    fake_ns += 100 * CLOCK_NS_PER_US;
    if (kind < 20) {
        post_send(&e->flows[roll(N_QPS)]);
    } else if (kind < 40) {
        move(e, roll(N_QPS), lane);
    } else if (kind < 65) {
        serve(e, lane);
    } else if (kind < 80) {
        control(e);
    } else if (kind < 83) {
        take_completions(e);
    } else if (kind < 96) {
        take_stream(e, lane);
    } else if (breaks) {
        make_stream(lane);
    }
}

/* Gives 'e' all that it waits for.  Returns true if it has nothing to do. */
static bool
run_all(struct end *e)
{
    bool is_idle = true;

    for (int lane = 0; lane < N_LANES; lane++) {
        take_stream(e, lane);
        serve(e, lane);
    }
    control(e);
    take_completions(e);
    for (int i = 0; i < N_QPS; i++) {
        is_idle = is_idle && e->flows[i].n_done == e->flows[i].n_posted
                  && qp_move(e->flows[i].qp)->state == QP_MOVE_NONE;
    }
    return is_idle;
}

/* Returns true if all requests and moves end within 5 s. */
static bool
settle(void)
{
    int n_idle = 0;

    for (int i = 0; i < 5000 && n_idle < 20; i++) {
        fake_ns += CLOCK_NS_PER_MS;
        n_idle = run_all(&ends[i % 2]) ? n_idle + 1 : 0;
    }
    return n_idle == 20;
}

/* --- The bed --- */

static void
open_end(struct end *e, unsigned int port)
{
    static const struct device_ops device_ops;
    static const struct cq_ops cq_ops;
    struct mr_extent extent = { (uint8_t *) e->flows, sizeof e->flows };

    *e = (struct end) { .streams = { -1, -1, -1 } };
    MUST(!device_open(fake_agent_dir(agent, port), &device_ops, NULL,
                      &e->device));
    MUST(!pd_alloc(e->device, NULL, &e->pd));
    MUST(!mr_reg(e->pd, &extent, 1, (uintptr_t) e->flows, ACCESS_LOCAL_WRITE,
                 KEY, NULL, &e->mr));
    MUST(!cq_create(e->device, 4096, &cq_ops, NULL, &e->cq));
    for (int i = 0; i < N_QPS; i++) {
        const struct qp_init init = {
            .type = i % 4 == 3 ? QP_UC : QP_RC,
            .send_cq = e->cq, .max_send_wr = DEPTH, .max_send_sge = 1,
            .recv_cq = e->cq, .max_recv_wr = N_RECVS, .max_recv_sge = 1,
        };

        MUST(!qp_create(e->pd, &init, &e->flows[i].qp));
    }
}

static void
connect_flow(struct flow *f, unsigned int port, uint32_t qpn)
{
    uint32_t rc = f->qp->type == QP_RC ? UINT32_MAX : 0;
    const uint32_t masks[] = {
        QP_PKEY_INDEX | QP_PORT | QP_ACCESS_FLAGS,
        QP_AV | QP_PATH_MTU | QP_DEST_QPN | QP_RQ_PSN
        | (rc & (QP_MAX_DEST_RD_ATOMIC | QP_MIN_RNR_TIMER)),
        QP_SQ_PSN | (rc & (QP_TIMEOUT | QP_RETRY_CNT | QP_RNR_RETRY
                           | QP_MAX_QP_RD_ATOMIC)),
    };
    struct qp_attr attr = { .port = 1, .path_mtu = 5, .dest_qpn = qpn,
                            .has_grh = true, .timeout = 10, .retry_cnt = 7 };

    fake_agent_gid(port, attr.dgid);
    for (int i = 0; i < 3; i++) {
        attr.state = QPS_INIT + i;
        MUST(!qp_modify(f->qp, &attr, QP_STATE | masks[i]));
    }
    for (int i = 0; i < N_RECVS; i++) {
        post_recv(f, i);
    }
}

static void
open_bed(void)
{
    fake_ns = 0;
    agent = fake_agent_create();
    fake_agent_set_streams(agent, FAKE_UNIX);
    for (int side = 0; side < 2; side++) {
        open_end(&ends[side], side);
        background_stop(ends[side].device);
    }
    for (int i = 0; i < 2 * N_QPS; i++) {
        connect_flow(&ends[i % 2].flows[i / 2], !(i % 2),
                     ends[!(i % 2)].flows[i / 2].qp->qpn);
    }
    fake_agent_catch_up(agent);
    fake_ns = clock_now_ns();
    for (int side = 0; side < 2; side++) {
        control(&ends[side]);
        ends[side].channel = qp_lane(ends[side].flows[N_QPS - 1].qp)->owner;
        MUST(ends[side].channel != NULL);
    }
    fake_agent_stop(agent);
    for (int lane = 0; lane < N_LANES; lane++) {
        make_stream(lane);
        take_stream(&ends[0], lane);
        take_stream(&ends[1], lane);
    }
}

static void
close_bed(void)
{
    fake_ns = 0;
    for (struct end *e = ends; e < ends + 2; e++) {
        for (int i = 0; i < N_QPS; i++) {
            CU_ASSERT(!qp_destroy(e->flows[i].qp));
        }
        CU_ASSERT(!cq_destroy(e->cq) && !mr_dereg(e->mr)
                  && !pd_dealloc(e->pd));
        device_close(e->device);
    }
    fake_agent_destroy(agent);
}

/* --- Cases --- */

static void
run_seeds(bool breaks)
{
    open_bed();
    for (unsigned int seed = 1; seed <= N_SEEDS; seed++) {
        dice = seed;
        for (int i = 0; i < N_STEPS; i++) {
            take_random_step(breaks);
        }
        if (!settle()) {
            printf("seed %u hangs ... ", seed);
            CU_FAIL("all requests end");
            break;
        }
        for (int i = 0; i < 2 * N_QPS; i++) {
            const struct flow *f = &ends[i % 2].flows[i / 2];
            const struct flow *peer = &ends[!(i % 2)].flows[i / 2];

            MUST(qp_lane(f->qp)->number == qp_lane(peer->qp)->number);
            MUST(f->n_received == peer->n_posted
                 || (breaks && f->qp->type == QP_UC));
        }
    }
    CU_ASSERT(ends[0].device->paths->n_moved > 10 * N_SEEDS);
    close_bed();
}

static void
test_moves_lose_nothing(void)
{
    run_seeds(false);
}

static void
test_moves_survive_breaks(void)
{
    run_seeds(true);
}

/* Lets 'ms' pass, in which only 'lane' is served. */
static void
run_lane(unsigned int lane, int ms)
{
    for (int i = 0; i < ms; i++) {
        fake_ns += CLOCK_NS_PER_MS;
        serve(&ends[i % 2], lane);
        control(&ends[i % 2]);
    }
}

/* Leaves an AGREE unread on lane 0, and a request behind it on lane 1. */
static void
overtake_answer(void)
{
    open_bed();
    MUST(!move(&ends[0], 0, 1));
    serve(&ends[1], 0);
    control(&ends[1]);
    post_send(&ends[1].flows[0]);
}

static void
test_moves_report_blocked_lane(void)
{
    overtake_answer();

    const struct counters_blockage *b
        = counters_blockage(atomic_load(&ends[0].device->counters));
    run_lane(1, 3500);
    CU_ASSERT(b->seconds == 3 && b->lane == 1);
    CU_ASSERT(b->qpn == ends[0].flows[0].qp->qpn);
    CU_ASSERT(settle());
    run_lane(1, 500);
    CU_ASSERT(!b->seconds);
    close_bed();
}

/* The peer's first QP fails after the agents' time, and not before. */
static void
expect_late_failure(unsigned int lane)
{
    run_lane(lane, PORT_PATIENCE_MS - 100);
    CU_ASSERT(!ends[0].channel->lanes[lane]->held_up);
    CU_ASSERT(ends[1].flows[0].qp->state == QPS_RTS);
    run_lane(lane, 500);
    CU_ASSERT(ends[1].flows[0].qp->state == QPS_ERR);
    close_bed();
}

static void
test_moves_answer_never_comes(void)
{
    overtake_answer();
    make_stream(0);
    take_stream(&ends[0], 0);
    take_stream(&ends[1], 0);
    expect_late_failure(1);
}

/* Gives the first QP of side 0 a BOUND for 'channel'; 0 makes it wait. */
static void
bind_first(uint32_t channel)
{
    const struct qp *qp = ends[0].flows[0].qp;
    const struct port_msg_bound msg = {
        .qpn = qp->qpn, .peer_qpn = qp->peer_qpn, .channel = channel,
        .peer_binding = qp->binding.peer,
    };

    pthread_mutex_lock(&qp->device->mutex);
    channel_handle_bound(qp->device, &msg);
    pthread_mutex_unlock(&qp->device->mutex);
}

static void
test_moves_bound_is_late(void)
{
    open_bed();
    bind_first(0);
    post_send(&ends[1].flows[0]);
    run_lane(0, 5000);
    bind_first(ends[0].channel->id);
    CU_ASSERT(settle() && ends[0].flows[0].n_received == 1);

    bind_first(0);
    post_send(&ends[1].flows[0]);
    expect_late_failure(0);
}

/* A message about a move that end 0 has not made itself. */
struct forgery {
    uint32_t qpn;
    uint8_t binding;
    struct chan_move msg;
};
#define SET(MEMBER, VALUE) POKE(forgery, MEMBER, VALUE)
#define PAST SET(binding, CHAN_MAX_BINDING)

/* Returns the number of the lane that the first QP of end 1 is then on. */
static unsigned int
forge(enum chan_op op, uint32_t seq, const struct poke pokes[N_POKES])
{
    const struct qp *own = ends[0].flows[0].qp;
    struct lane *lane = ends[0].channel->lanes[0];
    struct forgery f = { own->peer_qpn, own->binding.peer,
                         { .seq = seq, .from = own->qpn, .target = 1 } };

    poke_all(&f, pokes);
    const struct chan_hdr hdr = {
        chan_w0(op, 0, CHAN_FIRST | CHAN_LAST, f.qpn),
        chan_w1(0, f.binding, 0),
    };
    spin_lock(&lane->lock);
    CU_ASSERT(!lane->transport->ops->send(lane->transport, hdr, &f.msg,
                                          sizeof f.msg, NULL, 0, 0));
    lane->transport->ops->flush(lane->transport);
    lane_unlock(lane);
    for (int i = 0; i < 3; i++) {
        fake_ns += CLOCK_NS_PER_MS;
        serve(&ends[1], 0);
        control(&ends[1]);
    }
    return qp_lane(ends[1].flows[0].qp)->number;
}

static void
test_moves_check_questions(void)
{
    static const struct poke none[N_POKES], rows[][N_POKES] = {
        { SET(qpn, 0xffffff) }, { PAST }, { SET(msg.from, 0) },
        { SET(msg.target, 0) }, { SET(msg.target, N_LANES) },
        { SET(msg.target, PORT_CHANNEL_MAX_LANES) },
        { SET(msg.target, CHAN_MOVE_GOAL) },
        { SET(msg.target, CHAN_MOVE_DEVICE) },
        { SET(msg.psn, 1) }, { SET(msg.seq, 1) },
    };

    open_bed();
    struct qp *qp = ends[1].flows[0].qp;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        CHECK_ROW(i, forge(CHAN_OP_MOVE_ASK, i + 1, rows[i]), 0);
        CHECK_ROW(i, qp_move(qp)->state, QP_MOVE_NONE);
    }
    atomic_store(&qp->state, QPS_SQE);
    CU_ASSERT(!forge(CHAN_OP_MOVE_ASK, 50, none));
    atomic_store(&qp->state, QPS_RTS);

    /* The QP has a goal, but not the one that is named. */
    struct channel other = { .id = 7 };
    struct lane goal = { .owner = &other };
    goal.transport = ends[1].channel->lanes[1]->transport;
    other.lanes[0] = &goal;
    qp->goal = &other;
    CU_ASSERT(!forge(CHAN_OP_MOVE_ASK, 60, (struct poke[N_POKES]) {
        SET(msg.target, CHAN_MOVE_GOAL) }) && qp_lane(qp) != &goal);
    CU_ASSERT(qp_move(qp)->state == QP_MOVE_NONE);
    goal.offload = (void *) &goal;
    for (int i = 0; i < 2; i++) {
        forge(CHAN_OP_MOVE_ASK, 61 + i, (struct poke[N_POKES]) {
            SET(msg.target, i ? CHAN_MOVE_DEVICE : CHAN_MOVE_GOAL),
            SET(msg.goal, other.id) });
        CHECK_ROW(i, qp_move(qp)->answer, CHAN_OP_MOVE_DECLINE);
    }
    qp->goal = NULL;

    ends[1].channel->loop = true;
    CU_ASSERT(!forge(CHAN_OP_MOVE_ASK, 63, none));
    ends[1].channel->loop = false;

    /* The target has lost its stream. */
    struct lane *target = ends[1].channel->lanes[1];
    struct transport_lane *transport = target->transport;
    target->transport = NULL;
    CU_ASSERT(!forge(CHAN_OP_MOVE_ASK, 71, none)
              && qp_move(qp)->state == QP_MOVE_NONE);
    target->transport = transport;
    CU_ASSERT(forge(CHAN_OP_MOVE_ASK, 72, none) == 1);
    close_bed();
}

static void
test_moves_check_answers(void)
{
    static const struct poke none[N_POKES], rows[][N_POKES] = {
        { SET(qpn, 0xffffff) }, { PAST }, { SET(msg.from, 0) },
        { SET(msg.seq, 0) },
    };

    open_bed();
    const struct qp_move *m = qp_move(ends[1].flows[0].qp);
    CU_ASSERT(!move(&ends[1], 0, 1));
    CU_ASSERT(!forge(CHAN_OP_MOVE_DECLINE, m->seq, none) && m->declined);
    CU_ASSERT(!forge(CHAN_OP_MOVE_AGREE, m->seq, none));
    CU_ASSERT(!move(&ends[1], 0, 1));
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        CHECK_ROW(i, forge(CHAN_OP_MOVE_AGREE, m->seq, rows[i]), 0);
    }
    CU_ASSERT(forge(CHAN_OP_MOVE_AGREE, m->seq, none) == 1);
    close_bed();
}

/* A question may come before the QP is bound. */
static void
test_moves_check_early_questions(void)
{
    enum { STRANGER, TRAVELLER, OLD_STREAM, OTHER_LANE, VALID };

    open_bed();
    struct qp *qp = ends[1].flows[0].qp;
    for (int i = 0; i <= VALID; i++) {
        qp->bound = 0;
        qp->travels = i == TRAVELLER;
        forge(CHAN_OP_MOVE_ASK, 1, (struct poke[N_POKES]) {
            SET(msg.from, qp->peer_qpn + (i == STRANGER)) });
        CHECK_ROW(i, !qp_move(qp)->early_on, i <= TRAVELLER);
        qp->bound = QP_BOUND;
        qp_move(qp)->early_on = i == OTHER_LANE ? NULL : qp_move(qp)->early_on;
        qp_move(qp)->early_epoch -= i == OLD_STREAM;
        qp_move_bound(qp, fake_ns);
        CHECK_ROW(i, qp_move(qp)->asked, i == VALID);
    }
    close_bed();
}

int
main(void)
{
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("moves", NULL, NULL);
    CU_ADD_TEST(suite, test_moves_lose_nothing);
    CU_ADD_TEST(suite, test_moves_survive_breaks);
    CU_ADD_TEST(suite, test_moves_report_blocked_lane);
    CU_ADD_TEST(suite, test_moves_answer_never_comes);
    CU_ADD_TEST(suite, test_moves_bound_is_late);
    CU_ADD_TEST(suite, test_moves_check_questions);
    CU_ADD_TEST(suite, test_moves_check_answers);
    CU_ADD_TEST(suite, test_moves_check_early_questions);
    return cunit_run();
}
