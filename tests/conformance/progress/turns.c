/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Who shares a lane has as many bytes of it.
 *
 * What is checked follows from the order of sending, not from time: of two
 * that always have something to send none is ever ahead of the other by three
 * turns, however long they do. */

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/wrap.h"
#include "conformance/verbs/ud.h"
#include "progress/progress.h"
#include "rc/requester.h"
#include "verbs/device-private.h"
#include "verbs/turn.h"

#define MAX_FLOWS 8
#define BUF_SIZE (17u << 20)
#define LONG (8u << 20)

/* What each is to send, in bytes, and what of it is watched at least: the
 * first of it fills the lane, when others may not be there yet. */
#define ALL (10u << 20)
#define ENOUGH (5u << 20)

/* Ahead by three turns. */
#define BOUND (3 * (int64_t) TURN_BYTES)

/* Posted at a time by who posts again when something is complete. */
#define EAGER_DEPTH 16
#define EAGER_SIZE 65536

struct flow {
    struct qp *qp, *peer;
    enum wr_opcode opcode;
    uint32_t size;
    struct wr_address to;       /* UD. */

    uint32_t posted, done;
    uint32_t first_psn;         /* READ: of its responses. */
    int64_t before;             /* charged() when the watch began. */
};

/* Flows on the same lane or, the even ones on another than the odd ones, on
 * two.  All but the last have everything posted from the start. */
struct scene {
    struct flow flows[MAX_FLOWS];
    unsigned int n;
    unsigned int n_lanes;
};

static bool
is_read(const struct flow *f)
{
    return f->opcode == WR_RDMA_READ;
}

/* Has 'f' something that waits to be sent? */
static bool
is_backlogged(const struct flow *f)
{
    return is_read(f) ? f->peer->resp.n_replies
                      : f->qp->sq.sent != f->qp->sq.head;
}

/* Returns what 'f' has sent, as turns count it. */
static int64_t
charged(const struct flow *f)
{
    const struct send_queue *r = &f->qp->sq;
    const struct reply_queue *q = &qp_rc(f->peer)->replies;

    if (is_read(f)) {
        return (int64_t) TURN_BYTES
               * chan_psn_diff(q->ring[q->first].psn, f->first_psn);
    }
    int64_t n_sent = r->sent - wrap_first_count(WRAP_STEPS);
    int64_t n_segments = n_sent * chan_n_segments(f->size)
                         + r->sent_ofs / CHAN_MAX_SEGMENT;
    return n_sent * f->size + r->sent_ofs + n_segments * TURN_MESSAGE;
}

/* Posts to 'f', with 'wr_id', its number.  What comes by two lanes is not for
 * one place.  The lane of READs is held. */
static bool
post(struct flow *f, unsigned int wr_id)
{
    const struct conf_ep *ep = conf_ep_of(f->qp), *to = conf_ep_of(f->peer);
    struct conf_wr wr = {
        .wr_id = wr_id, .opcode = f->opcode, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(ep, ep->buf, f->size) },
        .remote_addr = (uintptr_t) to->buf + wr_id % 2 * LONG,
        .rkey = to->mr->key, .to = f->to,
    };

    f->posted++;
    if (!is_read(f)) {
        return !conf_post(f->qp, &wr);
    }
    struct swqe *wqe = sq_next(f->qp);
    *wqe = (struct swqe) { .wr_id = wr_id, .opcode = f->opcode,
                           .flags = WR_SIGNALED, .n_sge = 1,
                           .length = f->size, .rkey = wr.rkey,
                           .remote_addr = wr.remote_addr };
    wqe->sge[0] = wr.sge[0];
    return !sq_commit(f->qp);
}

/* Fills 'lanes' with those that bytes go out on or, at the other end, come in
 * from.  Datagrams go the way of the first flow. */
static void
find_lanes(const struct scene *s, bool out, struct lane *lanes[])
{
    for (unsigned int i = 0; i < s->n_lanes; i++) {
        const struct flow *f = &s->flows[i];
        struct qp *qp = is_read(f) == out ? f->peer : f->qp;
        lanes[i] = atomic_load(&qp->lane);
    }
}

/* Locks the lanes that 's' takes bytes from, so that nobody does, or unlocks
 * them. */
static void
hold_receivers(const struct scene *s, bool hold) PV_NO_ANALYSIS
{
    struct lane *lanes[MAX_FLOWS];

    find_lanes(s, false, lanes);
    for (unsigned int i = 0; i < s->n_lanes; i++) {
        (hold ? spin_lock : spin_unlock)(&lanes[i]->lock);
    }
}

/* Lets the receivers, which are held, take some messages. */
static void
receive_some(const struct scene *s)
{
    struct lane *lanes[MAX_FLOWS];

    find_lanes(s, false, lanes);
    for (unsigned int i = 0; i < s->n_lanes; i++) {
        lane_progress(lanes[i], NULL);
    }
}

/* Posts what there is.  The receivers are held. */
static bool
begin(struct scene *s)
{
    bool ok = true;

    for (unsigned int i = 0; i < s->n; i++) {
        struct flow *f = &s->flows[i];
        uint32_t n = i == s->n - 1 ? EAGER_DEPTH : ALL / f->size + 1;

        if (is_read(f)) {
            qp_lock(f->peer);
            f->first_psn = f->peer->resp.psn;
            qp_unlock(f->peer);
        }
        while (ok && f->posted < n) {
            ok = post(f, i);
        }
        if (is_read(f)) {
            requester_run(f->qp, NULL);
            lane_push(atomic_load(&f->qp->lane));
        }
    }
    return ok;
}

/* Looks at all flows at one moment: fills 'now' with what they have sent.
 * Returns whether all but the last wait to send more. */
static bool
look(const struct scene *s, int64_t now[]) PV_NO_ANALYSIS
{
    struct lane *lanes[MAX_FLOWS];
    bool all = true;

    for (unsigned int i = 0; i < s->n; i++) {
        if (s->flows[i].qp->type == QP_UD) {
            qp_lock(s->flows[i].qp);
        }
    }
    find_lanes(s, true, lanes);
    for (unsigned int i = 0; i < s->n_lanes; i++) {
        spin_lock(&lanes[i]->lock);
    }
    for (unsigned int i = 0; i < s->n; i++) {
        all = all && (i == s->n - 1 || is_backlogged(&s->flows[i]));
        now[i] = charged(&s->flows[i]);
    }
    for (unsigned int i = 0; i < s->n_lanes; i++) {
        spin_unlock(&lanes[i]->lock);
    }
    for (unsigned int i = 0; i < s->n; i++) {
        if (s->flows[i].qp->type == QP_UD) {
            qp_unlock(s->flows[i].qp);
        }
    }
    return all;
}

/* Is no flow too far ahead of one that waits, on the same lane?  Stores in
 * '*leastp' what the one that sent least has sent, on the lane where that is
 * more. */
static bool
is_even(const struct scene *s, const int64_t now[], int64_t *leastp)
{
    int64_t least[MAX_FLOWS];
    bool even = true;

    *leastp = 0;
    for (unsigned int i = s->n - 1; i-- > 0; ) {
        int64_t sent = now[i] - s->flows[i].before;
        bool last = i + s->n_lanes >= s->n - 1;
        least[i] = last || sent < least[i + s->n_lanes]
                   ? sent : least[i + s->n_lanes];
        if (i < s->n_lanes && least[i] > *leastp) {
            *leastp = least[i];
        }
        for (unsigned int j = i % s->n_lanes; j < s->n; j += s->n_lanes) {
            even = even && now[j] - s->flows[j].before - sent < BOUND;
        }
    }
    if (!even) {
        for (unsigned int i = 0; i < s->n; i++) {
            fprintf(stderr, "  of %u: %lld\n", s->flows[i].size,
                    (long long) (now[i] - s->flows[i].before));
        }
    }
    return even;
}

/* Takes the completions at 'ep', and posts to the last flow what it got done,
 * unless it is the 'end'. */
static bool
take(struct scene *s, struct conf_ep *ep, bool end)
{
    struct wc wc;

    while (ep->head != ep->tail) {
        if (!conf_wait(ep, &wc, 0) || wc.status) {
            return false;
        }
        s->flows[wc.wr_id].done++;
        if (!end && wc.wr_id == s->n - 1
            && !post(&s->flows[s->n - 1], wc.wr_id)) {
            return false;
        }
    }
    return true;
}

static bool
is_done(const struct scene *s)
{
    for (unsigned int i = 0; i < s->n; i++) {
        if (s->flows[i].done != s->flows[i].posted) {
            return false;
        }
    }
    return true;
}

/* Do those that are answered READs have something to send? */
static bool
responses_wait(const struct scene *s)
{
    int64_t now[MAX_FLOWS];

    CONF_WHILE (conf_ms(2000), !look(s, now)) {
        conf_pump();
    }
    return look(s, now);
}

/* Lets the flows send, and checks that they share their lanes as long as all
 * have something to send: so long nobody but us receives, some messages
 * between two looks. */
static bool
share(struct scene *s)
{
    struct conf_ep *a = conf_ep_of(s->flows[0].qp);
    struct conf_ep *b = conf_ep_of(s->flows[0].peer);
    int64_t now[MAX_FLOWS], least = 0;

    hold_receivers(s, true);
    bool ok = begin(s) && responses_wait(s);
    ok = ok && look(s, now);
    for (unsigned int i = 0; i < s->n; i++) {
        s->flows[i].before = now[i];
    }
    uint64_t end = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;
    while (ok && look(s, now)) {
        ok = is_even(s, now, &least) && take(s, a, false)
             && take(s, b, false) && clock_now_ns() < end;
        receive_some(s);
        conf_pump();
    }
    hold_receivers(s, false);
    while (ok && !is_done(s)) {
        conf_pump();
        ok = take(s, a, true) && take(s, b, true) && clock_now_ns() < end;
    }
    return ok && least >= ENOUGH;
}

/* Leaves the sockets of the lane of 'qp', if it has one, little room. */
static void
make_narrow(struct qp *qp)
{
    int fd = atomic_load(&qp->lane)->stream.fd, size = 65536;

    if (fd >= 0) {
        CU_ASSERT(!setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size));
        CU_ASSERT(!setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size));
    }
}

/* Opens endpoints, and a pair on them. */
static bool
open_ends(struct conf_pair *on, const struct conf_opts *opts)
{
    return conf_pair_open_sized(on, opts, BUF_SIZE) && conf_roundtrip(on);
}

static struct conf_opts
flow_opts(void)
{
    struct conf_opts opts = conf_default_opts();

    opts.max_send_wr = ALL / 4096 + 1;
    opts.timeout = 0;           /* For ever. */
    opts.rd_atomic = opts.dest_rd_atomic = 4;
    return opts;
}

/* Adds a flow with a QP pair of its own to 's'. */
static bool
add_flow(struct scene *s, const struct conf_pair *on, enum wr_opcode opcode,
         uint32_t size)
{
    struct conf_opts opts = flow_opts();
    struct conf_pair p;

    if (!conf_pair_more(on, &p, &opts) || !conf_roundtrip(&p)
        || !conf_stays(&p) || !conf_settled(&p)
        || !conf_moved(&p, s->n % s->n_lanes)) {
        return false;
    }
    make_narrow(p.qa);
    make_narrow(p.qb);
    s->flows[s->n++] = (struct flow) { .qp = p.qa, .peer = p.qb,
                                       .opcode = opcode, .size = size };
    return true;
}

/* Messages of 8 MiB, of a segment and of less. */
static void
test_turns_large_and_small(void)
{
    static const uint32_t sizes[] = { LONG, 65536, 4096, 100000, 40000,
                                      EAGER_SIZE };
    struct conf_opts opts = flow_opts();
    struct scene s = { .n_lanes = 1 };
    struct conf_pair on;

    REQUIRE(open_ends(&on, &opts));
    for (unsigned int i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        REQUIRE(add_flow(&s, &on, WR_RDMA_WRITE, sizes[i]));
    }
    REQUIRE(share(&s));
}

/* Who is answered READs and who WRITEs in the same direction. */
static void
test_turns_responses(void)
{
    struct conf_opts opts = flow_opts();
    struct scene s = { .n_lanes = 1 };
    struct conf_pair on;

    REQUIRE(open_ends(&on, &opts));
    const struct conf_pair back = { .a = on.b, .b = on.a };
    REQUIRE(add_flow(&s, &on, WR_RDMA_READ, LONG));
    REQUIRE(add_flow(&s, &on, WR_RDMA_READ, LONG / 2));
    REQUIRE(add_flow(&s, &back, WR_RDMA_WRITE, LONG));
    REQUIRE(add_flow(&s, &back, WR_RDMA_WRITE, 16384));
    REQUIRE(add_flow(&s, &back, WR_RDMA_WRITE, EAGER_SIZE));
    REQUIRE(share(&s));
}

/* Datagrams are no exception. */
static void
test_turns_datagrams(void)
{
    struct conf_opts opts = flow_opts();
    struct scene s = { .n_lanes = 1 };
    struct conf_pair on;

    REQUIRE(open_ends(&on, &opts));
    REQUIRE(add_flow(&s, &on, WR_RDMA_WRITE, LONG));
    REQUIRE(add_flow(&s, &on, WR_RDMA_WRITE, 16384));
    struct flow *f = &s.flows[s.n++];
    *f = (struct flow) { .qp = ud_qp(on.a, &opts, UD_QKEY),
                         .peer = ud_qp(on.b, NULL, UD_QKEY),
                         .opcode = WR_SEND, .size = 4096 };
    REQUIRE(f->qp && f->peer);
    f->to = ud_to(1, f->peer->qpn, UD_QKEY);
    REQUIRE(!ud_send(f->qp, 9, on.a->buf, 8, &f->to));
    REQUIRE(conf_expect(on.a, 9, WC_SUCCESS));
    REQUIRE(add_flow(&s, &on, WR_RDMA_WRITE, EAGER_SIZE));
    REQUIRE(share(&s));
}

/* Each lane is shared by those that are on it. */
static void
test_turns_two_lanes(void)
{
    struct conf_opts opts = flow_opts();
    struct scene s = { .n_lanes = 2 };
    struct conf_pair on;

    REQUIRE(open_ends(&on, &opts) && conf_stays(&on)
            && conf_lanes_become(&on, 2, true));
    for (unsigned int i = 0; i < 6; i++) {
        REQUIRE(add_flow(&s, &on, WR_RDMA_WRITE, LONG >> i));
    }
    REQUIRE(add_flow(&s, &on, WR_RDMA_WRITE, EAGER_SIZE));
    REQUIRE(share(&s));
}

const struct conf_case turn_cases[] = {
    CASE(test_turns_large_and_small, ON_MEMCPY | NOT_DIRECT),
    CASE(test_turns_large_and_small, ON_STREAM),
    CASE(test_turns_responses, ON_MEMCPY | NOT_DIRECT),
    CASE(test_turns_responses, ON_STREAM),
    CASE(test_turns_datagrams, ON_MEMCPY | NOT_DIRECT),
    CASE(test_turns_datagrams, ON_STREAM),
    CASE(test_turns_two_lanes, ON_MEMCPY | NOT_DIRECT),
    { 0 },
};
