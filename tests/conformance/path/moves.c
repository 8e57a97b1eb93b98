/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QP pairs move from lane to lane, with traffic, and with trouble. */

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "conformance/harness/conf.h"
#include "path/channel.h"
#include "path/qp-move.h"
#include "progress/progress.h"
#include "verbs/device-private.h"

#define ALL_ACCESS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                    | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC)

/* Is 'lane' the only one that pollers of 'cq' serve? */
static bool
polls_only(struct cq *cq, const struct lane *lane)
{
    const struct cq_lanes *lanes = atomic_load(&cq->lanes);

    return atomic_load(&lanes->n) == 1
           && atomic_load(&lanes->entries[0].lane) == lane;
}

static void
test_move_there_and_back(void)
{
    struct conf_pair p;
    REQUIRE(conf_open_wide(&p, NULL));
    static const unsigned int way[] = { 1, 3, 2, 0, 1, 0 };
    for (size_t i = 0; i < sizeof way / sizeof way[0]; i++) {
        REQUIRE(conf_moved(&p, way[i]));
        REQUIRE(conf_count_arriving(p.qa) + conf_count_arriving(p.qb) == 0);
        REQUIRE(polls_only(p.a->cq, atomic_load(&p.qa->lane)));
        REQUIRE(polls_only(p.b->cq, atomic_load(&p.qb->lane)));
        REQUIRE(conf_roundtrip(&p));
    }
    REQUIRE(conf_move(p.qa, 0) == ENOENT);
    REQUIRE(conf_move(p.qa, PORT_CHANNEL_MAX_LANES) == ENOENT);
}

/* Traffic of all kinds in both directions, checked to the byte, while the
 * pair changes its lane all the time. */
struct traffic {
    struct conf_pair *p;
    struct mr *atomics[2];      /* A counter at the end of each buffer. */
    uint32_t posted[2], done[2];        /* Per end... */
    uint32_t received[2];
    uint64_t added[2];          /* Results seen of the peer's counter. */
};

#define DEPTH 16
#define N_KINDS 5
#define SLOT 8192               /* Per request in flight. */

/* What the request 'i' of a side is. */
static uint32_t
size_of(uint32_t i)
{
    return i % 17 == 3 ? 0 : i * 2654435761u % SLOT;
}

static struct conf_ep *
end_of(const struct traffic *t, int side)
{
    return side ? t->p->b : t->p->a;
}

/* Places in the buffer of an end: what it sends, what it receives, what its
 * peer writes, what it reads, what atomics return, the counter. */
static uint8_t *
place(const struct traffic *t, int side, unsigned int area, uint32_t i)
{
    return end_of(t, side)->buf + area * DEPTH * SLOT + i % DEPTH * SLOT;
}

static int
post_one(struct traffic *t, int side)
{
    uint32_t i = t->posted[side];
    struct conf_ep *ep = end_of(t, side), *peer = end_of(t, !side);
    struct qp *qp = side ? t->p->qb : t->p->qa;
    struct conf_wr wr = { .wr_id = i, .flags = WR_SIGNALED, .n_sge = 1,
                          .rkey = peer->mr->key };
    uint32_t size = size_of(i);
    uint8_t *local = place(t, side, 0, i);

    conf_fill(local, size, i + side);
    wr.sge[0] = conf_sge(ep, local, size);
    switch (i % N_KINDS) {
    case 0:
    case 1:
        wr.opcode = WR_SEND_WITH_IMM;
        wr.imm = i;
        break;
    case 2:
        wr.opcode = WR_RDMA_WRITE;
        wr.remote_addr = (uintptr_t) place(t, !side, 2, i);
        break;
    case 3:
        wr.opcode = WR_RDMA_READ;       /* What the peer sends from. */
        wr.sge[0] = conf_sge(ep, place(t, side, 3, i), 64);
        wr.remote_addr = (uintptr_t) place(t, !side, 5, 1);
        break;
    default:
        wr.opcode = WR_ATOMIC_FETCH_AND_ADD;
        wr.sge[0] = conf_sge(ep, place(t, side, 4, i), 8);
        wr.remote_addr = (uintptr_t) place(t, !side, 5, 0);
        wr.rkey = t->atomics[!side]->key;
        wr.compare_add = 1;
        break;
    }
    int error = conf_post(qp, &wr);
    t->posted[side] += !error;
    return error;
}

/* Receives as many as there may be SENDs. */
static int
post_recv(struct traffic *t, int side, uint32_t i)
{
    return conf_recv(side ? t->p->qb : t->p->qa, 1000000 + i,
                     place(t, side, 1, i), SLOT);
}

/* Returns the index of the 'n'th SEND of an end. */
static uint32_t
nth_send(uint32_t n)
{
    return n / 2 * N_KINDS + n % 2;
}

/* Checks one completion of 'side'. */
static bool
check_wc(struct traffic *t, int side, const struct wc *wc)
{
    if (wc->status) {
        return false;
    }
    if (wc->wr_id >= 1000000) {
        uint32_t n = t->received[side]++;
        uint32_t i = nth_send(n);
        return wc->wr_id == 1000000 + n && wc->imm == i
               && wc->byte_len == size_of(i)
               && conf_is_filled(place(t, side, 1, n), size_of(i),
                                 i + !side)
               && !post_recv(t, side, n + DEPTH);
    }
    uint32_t i = t->done[side]++;
    uint64_t result;
    if (wc->wr_id != i) {
        return false;
    }
    switch (i % N_KINDS) {
    case 2:
        return conf_is_filled(place(t, !side, 2, i), size_of(i), i + side);
    case 3:
        return conf_is_filled(place(t, side, 3, i), 64, 77);
    case 4:
        memcpy(&result, place(t, side, 4, i), sizeof result);
        return result == t->added[side]++;
    default:
        return true;
    }
}

/* How often has the first end of 'p' moved? */
static uint64_t
count_moves(const struct conf_pair *p)
{
    pthread_mutex_lock(&p->a->device->mutex);
    uint64_t n = p->a->device->paths->n_moved;
    pthread_mutex_unlock(&p->a->device->mutex);
    return n;
}

/* Has each end completed 'n' requests, and received what of the other's are
 * SENDs? */
static bool
is_done(const struct traffic *t, uint32_t n)
{
    uint32_t sends = n / N_KINDS * 2;

    return t->done[0] >= n && t->done[1] >= n && t->received[0] >= sends
           && t->received[1] >= sends;
}

/* Runs until each end completed 'n' requests or more and moved some times, and
 * calls 'step' now and then. */
static bool
run_traffic(struct traffic *t, uint32_t n, void (*step)(struct conf_pair *))
{
    uint64_t deadline = clock_now_ns() + conf_ms(6000) * CLOCK_NS_PER_MS;

    for (int side = 0; side < 2; side++) {
        memset(place(t, side, 5, 0), 0, 8);
        conf_fill(place(t, side, 5, 1), 64, 77);
        for (uint32_t i = 0; i < DEPTH; i++) {
            if (post_recv(t, side, i)) {
                return false;
            }
        }
    }
    for (uint32_t round = 0; ; round++) {
        if (is_done(t, n)) {
            if (count_moves(t->p) >= 5) {
                return true;
            }
            n += 20 * N_KINDS;
        }
        for (int side = 0; side < 2; side++) {
            struct conf_ep *ep = end_of(t, side);
            struct wc wc;
            while (t->posted[side] < n
                   && t->posted[side] - t->done[side] < DEPTH) {
                if (post_one(t, side)) {
                    return false;
                }
            }
            conf_pump();
            while (ep->head != ep->tail) {
                wc = ep->queue[ep->tail++ % CONF_QUEUE];
                if (!check_wc(t, side, &wc)) {
                    fprintf(stderr, "  side %d: wr_id %llu status %d\n",
                            side, (unsigned long long) wc.wr_id, wc.status);
                    return false;
                }
            }
        }
        if (round % 16 == 0) {
            step(t->p);
            if (clock_now_ns() > deadline) {
                return false;
            }
        }
    }
}

static struct conf_opts
all_opts(void)
{
    struct conf_opts opts = conf_default_opts();
    opts.access = ALL_ACCESS;
    opts.rd_atomic = opts.dest_rd_atomic = 4;
    return opts;
}

static void
traffic_init(struct traffic *t, struct conf_pair *p)
{
    *t = (struct traffic) { .p = p };
    for (int side = 0; side < 2; side++) {
        t->atomics[side] = conf_mr(end_of(t, side), place(t, side, 5, 0), 8,
                                   ALL_ACCESS);
    }
}

static uint32_t n_steps;

static void
step_a(struct conf_pair *p)
{
    conf_move(p->qa, ++n_steps % PORT_CHANNEL_MAX_LANES);
}

static void
step_both(struct conf_pair *p)
{
    n_steps++;
    conf_move(p->qa, n_steps % PORT_CHANNEL_MAX_LANES);
    conf_move(p->qb, n_steps / 3 % PORT_CHANNEL_MAX_LANES);
}

static void
traffic_moves(void (*step)(struct conf_pair *))
{
    struct conf_opts opts = all_opts();
    struct conf_pair p;
    struct traffic t;
    REQUIRE(conf_open_wide(&p, &opts));
    traffic_init(&t, &p);
    REQUIRE(run_traffic(&t, conf_mode->drop_per_mille ? 1000 : 2000, step));
    REQUIRE(conf_settled(&p));
    REQUIRE(conf_lane(p.qa) == conf_lane(p.qb));
    REQUIRE(conf_count_arriving(p.qa) + conf_count_arriving(p.qb) == 0);
    REQUIRE(conf_quiet(p.a, 1) && conf_quiet(p.b, 1));
}

static void
test_move_under_traffic(void)
{
    traffic_moves(step_a);
}

static void
test_move_asked_for_by_both(void)
{
    traffic_moves(step_both);
}

/* Streams end meanwhile, at any byte: also those that an answer is on. */
static void
test_move_while_streams_break(void)
{
    fake_agent_cut_after(conf_agent, 1 << 20);
    traffic_moves(step_both);
}

/* Both at exactly the same time, to different lanes. */
static void
test_move_asked_for_at_once(void)
{
    struct conf_pair p;
    REQUIRE(conf_open_wide(&p, NULL));
    for (unsigned int i = 0; i < 20; i++) {
        struct device *a = p.a->device, *b = p.b->device;
        unsigned int at = conf_lane(p.qa);
        uint64_t now = clock_now_ns();
        pthread_mutex_lock(&a->mutex);
        pthread_mutex_lock(&b->mutex);
        int error = qp_move_start(p.qa, (at + 1) % 4, now);
        if (!error) {
            error = qp_move_start(p.qb, (at + 2) % 4, now);
        }
        pthread_mutex_unlock(&b->mutex);
        pthread_mutex_unlock(&a->mutex);
        REQUIRE(!error);
        REQUIRE(conf_settled(&p));
        REQUIRE(conf_lane(p.qa) == conf_lane(p.qb));
        REQUIRE(conf_roundtrip(&p));
        REQUIRE(conf_moved(&p, i % 4));
    }
}

/* A long message, stopped in its middle, goes on on the new lane. */
static void
test_move_within_a_message(void)
{
    enum { SIZE = 2 << 20 };
    struct conf_pair p;
    REQUIRE(conf_open_wide(&p, NULL));
    conf_fill(p.a->buf, SIZE, 5);
    for (uint32_t i = 0; i < 20; i++) {
        memset(p.b->buf, 0, SIZE);
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, SIZE));
        REQUIRE(!conf_send(p.qa, i, p.a->buf, SIZE));
        REQUIRE(!conf_move(i & 1 ? p.qa : p.qb, (conf_lane(p.qa) + 1) % 4));
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf, SIZE, 5));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        REQUIRE(conf_settled(&p));
        REQUIRE(conf_lane(p.qa) == conf_lane(p.qb));
    }
}

/* Makes '*q' another pair of QPs, not connected yet, between the ends of 'p'.
 * Returns whether both are there. */
static bool
create_another(const struct conf_pair *p, struct conf_pair *q,
               const struct conf_opts *opts)
{
    *q = (struct conf_pair) { .a = p->a, .b = p->b,
                              .qa = conf_qp_create(p->a, opts),
                              .qb = conf_qp_create(p->b, opts) };
    return q->qa && q->qb;
}

/* Who comes to RTS while it waits for the answer sends nothing before. */
static void
test_move_before_rts(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p, q;
    REQUIRE(conf_open_wide(&p, &opts));
    REQUIRE(create_another(&p, &q, &opts));
    REQUIRE(!conf_qp_init(q.qa, &opts));
    REQUIRE(!conf_qp_rtr(q.qa, 1, q.qb->qpn, &opts));
    REQUIRE(conf_connect(q.qb, 0, q.qa->qpn, &opts));
    REQUIRE(!conf_recv(q.qa, 1, p.a->buf, 64));
    REQUIRE(!conf_send(q.qb, 2, p.b->buf, 64));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(conf_stays(&q) && !conf_recv(q.qb, 3, p.b->buf, 64));

    pthread_mutex_lock(&p.b->device->mutex);    /* So it does not answer. */
    int error = conf_move(q.qa, (conf_lane(q.qa) + 1) % 4);
    error = error ? error : conf_qp_rts(q.qa, &opts);
    error = error ? error : conf_send(q.qa, 4, p.a->buf, 64);
    bool sent = q.qa->sq.sent != q.qa->sq.tail;
    pthread_mutex_unlock(&p.b->device->mutex);
    REQUIRE(!error && !sent);
    REQUIRE(conf_expect(p.a, 4, WC_SUCCESS));
    REQUIRE(conf_expect(p.b, 3, WC_SUCCESS));
    REQUIRE(conf_settled(&q));
    REQUIRE(conf_lane(q.qa) == conf_lane(q.qb));
}

/* A question that comes before our own binding is answered as soon as that is
 * there: the peer does not have to ask again, for which it takes its time. */
static void
test_move_asked_for_early(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p, q;
    REQUIRE(conf_open_wide(&p, &opts));
    REQUIRE(create_another(&p, &q, &opts));
    REQUIRE(conf_connect(q.qb, 0, q.qa->qpn, &opts));
    struct device *a = p.a->device, *b = p.b->device;
    struct lane *lane = atomic_load(&p.qb->lane);

    pthread_mutex_lock(&b->mutex);      /* So it hears of no binding. */
    bool connected = conf_connect(q.qa, 1, q.qb->qpn, &opts);
    for (int i = 0; connected && conf_move(q.qa, 1) && i < 2000; i++) {
        usleep(1000);                   /* Until it is bound. */
    }
    pthread_mutex_lock(&a->mutex);
    bool asked = qp_move(q.qa)->state == QP_MOVE_ASKED;
    qp_move(q.qa)->again_ns = UINT64_MAX;   /* Never again. */
    pthread_mutex_unlock(&a->mutex);
    for (int i = 0; asked && !qp_move(q.qb)->early_on && i < 2000; i++) {
        spin_lock(&lane->lock);
        lane_progress(lane, NULL);
        lane_unlock(lane);
        qp_move_run(b, clock_now_ns());
        usleep(1000);
    }
    bool early = qp_move(q.qb)->early_on != NULL;
    pthread_mutex_unlock(&b->mutex);
    REQUIRE(asked && early);
    REQUIRE(conf_settled(&q));
    REQUIRE(conf_lane(q.qa) == conf_lane(q.qb) && conf_lane(q.qa));
    REQUIRE(conf_roundtrip(&q));
}

/* UC loses nothing on the way, and nothing overtakes. */
static void
test_move_uc(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;
    struct wc wc;
    opts.type = QP_UC;
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(conf_uc_reach(p.qa, p.qb));
    REQUIRE(conf_lanes_become(&p, PORT_CHANNEL_MAX_LANES, true));
    uint32_t posted = 0, received = 0;
    for (uint32_t i = 0; i < 64; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * 4096, 4096));
    }
    for (uint32_t round = 0; received < 3000; round++) {
        if (posted < 3000 && posted - received < 64) {
            memcpy(p.a->buf + posted % 64 * 4096, &posted, sizeof posted);
            REQUIRE(!conf_send(p.qa, posted,
                               p.a->buf + posted % 64 * 4096, 4096));
            posted++;
        }
        if (round % 40 == 0) {
            conf_move(round % 80 ? p.qa : p.qb, round / 40 % 4);
        }
        conf_pump();
        while (p.a->head != p.a->tail) {
            REQUIRE(!p.a->queue[p.a->tail++ % CONF_QUEUE].status);
        }
        while (p.b->head != p.b->tail) {
            uint32_t stamp;
            wc = p.b->queue[p.b->tail++ % CONF_QUEUE];
            memcpy(&stamp, p.b->buf + received % 64 * 4096, sizeof stamp);
            REQUIRE(!wc.status && wc.wr_id == received % 64);
            REQUIRE(stamp == received);
            received++;
            REQUIRE(!conf_recv(p.qb, wc.wr_id, p.b->buf + wc.wr_id * 4096,
                               4096));
        }
    }
    REQUIRE(conf_settled(&p));
    REQUIRE(count_moves(&p) >= 1);
}

const struct conf_case move_cases[] = {
    CASE(test_move_there_and_back, ON_ALL),
    CASE(test_move_under_traffic, ON_ALL),
    CASE(test_move_asked_for_by_both, ON_ALL),
    CASE(test_move_while_streams_break, ON_STREAM),
    CASE(test_move_asked_for_at_once, ON_ALL),
    CASE(test_move_within_a_message, ON_ALL),
    CASE(test_move_before_rts, ON_ALL),
    CASE(test_move_asked_for_early, NOT_LOSSY),
    CASE(test_move_uc, NOT_LOSSY),
    { 0 },
};
