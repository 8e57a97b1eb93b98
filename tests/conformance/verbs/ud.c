/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Unreliable datagrams: what arrives, where, and what stands before it. */

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "conformance/verbs/ud.h"
#include "ud/ud.h"
#include "verbs/ah.h"
#include "verbs/device-private.h"
#include "verbs/srq.h"
#include "wire/chan-msg.h"
#include "wire/counters.h"

#define GUARD 0xa5
#define TCLASS 0x58             /* Path roce clears the two ECN bits. */
#define FLOW 0x12345
#define HOPS 33

/* Brings 'qp', which is in RESET, to RTS with 'qkey'. */
bool
ud_ready(struct qp *qp, uint32_t qkey)
{
    struct qp_attr attr = { .state = QPS_INIT, .port = 1, .qkey = qkey };

    if (conf_modify(qp, &attr, QP_STATE | QP_PKEY_INDEX | QP_PORT | QP_QKEY)) {
        return false;
    }
    attr.state = QPS_RTR;
    if (conf_modify(qp, &attr, QP_STATE)) {
        return false;
    }
    attr.state = QPS_RTS;
    return !conf_modify(qp, &attr, QP_STATE | QP_SQ_PSN);
}

/* Makes a UD QP of 'ep' in RTS with 'qkey', or returns NULL. */
struct qp *
ud_qp(struct conf_ep *ep, const struct conf_opts *opts_, uint32_t qkey)
{
    struct conf_opts opts = opts_ ? *opts_ : conf_default_opts();
    opts.type = QP_UD;
    struct qp *qp = conf_qp_create(ep, &opts);

    return qp && ud_ready(qp, qkey) ? qp : NULL;
}

bool
ud_open(struct ud_pair *p)
{
    *p = (struct ud_pair) { .a = conf_ep_open(0, 4 << 20),
                            .b = conf_ep_open(1, 4 << 20) };
    if (!p->a || !p->b) {
        return false;
    }
    p->qa = ud_qp(p->a, NULL, UD_QKEY);
    p->qb = ud_qp(p->b, NULL, UD_QKEY);
    return p->qa && p->qb;
}

struct wr_address
ud_to(unsigned int port, uint32_t qpn, uint32_t qkey)
{
    struct wr_address to = { .qpn = qpn, .qkey = qkey, .hop_limit = HOPS,
                             .class_flow = TCLASS << 20 | FLOW };
    fake_agent_gid(port, to.dgid);
    return to;
}

/* Posts a signaled datagram. */
int
ud_send(struct qp *qp, uint64_t wr_id, const void *p, size_t size,
        const struct wr_address *to)
{
    return conf_post(qp, &(struct conf_wr) {
        .wr_id = wr_id, .opcode = WR_SEND, .flags = WR_SIGNALED, .to = *to,
        .sge = { conf_sge(conf_ep_of(qp), p, size) }, .n_sge = size != 0 });
}

/* Writes what must stand in front of a datagram between the ports' GIDs,
 * byte by byte. */
void
ud_expected_grh(uint8_t grh[GRH_SIZE], unsigned int from, unsigned int to,
                size_t payload, bool imm)
{
    /* UDP, BTH, DETH, immediate, padded payload, ICRC. */
    size_t length = 8 + 12 + 8 + (imm ? 4 : 0) + (payload + 3) / 4 * 4 + 4;
    uint8_t head[8] = { 0x60 | TCLASS >> 4,
                        (uint8_t) (TCLASS << 4) | FLOW >> 16,
                        FLOW >> 8 & 0xff, FLOW & 0xff,
                        length >> 8, length & 0xff, 17, HOPS };
    memcpy(grh, head, sizeof head);
    fake_agent_gid(from, grh + 8);
    fake_agent_gid(to, grh + 24);
}

/* Does the counter reach 'at_least' soon? */
bool
ud_drops_reach(const _Atomic uint64_t *counter, uint64_t at_least)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    while (atomic_load(counter) < at_least) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        conf_pump();
        usleep(50);
    }
    return true;
}

/* Sends 'size' bytes from 'qa' of 'a' to 'qb' of 'b', and checks all that
 * comes of it. */
static bool
exchange(struct conf_ep *a, struct qp *qa, struct conf_ep *b, struct qp *qb,
         uint32_t size, unsigned int flags, uint32_t imm)
{
    uint8_t grh[GRH_SIZE];
    struct wc wc;
    uint8_t *src = a->buf, *dst = b->buf + 65536;

    conf_fill(src, size, size + 1);
    memset(dst, GUARD, 8192);
    if (conf_recv(qb, 7, dst, GRH_SIZE + size)
        || conf_post(qa, &(struct conf_wr) {
               .wr_id = 8, .opcode = imm ? WR_SEND_WITH_IMM : WR_SEND,
               .flags = WR_SIGNALED | flags, .imm = imm,
               .to = ud_to(b->port, qb->qpn, UD_QKEY),
               .sge = { conf_sge(a, src, size) }, .n_sge = size != 0 })) {
        return false;
    }
    bool sent = false, got = false;
    while (!sent || !got) {
        struct conf_ep *ep = sent || (a == b && !got) ? b : a;
        if (!conf_wait(ep, &wc, conf_ms(2000)) || wc.status) {
            return false;
        }
        if (wc.wr_id == 8) {
            sent = wc.opcode == WC_SEND && wc.qp_num == qa->qpn;
        } else {
            got = wc.wr_id == 7 && wc.opcode == WC_RECV
                  && wc.byte_len == GRH_SIZE + size && wc.qp_num == qb->qpn
                  && wc.src_qp == qa->qpn && !wc.slid
                  && wc.sl == GRH_TYPE_IPV6
                  && wc.wc_flags == (WC_GRH | (imm ? WC_WITH_IMM : 0))
                  && wc.imm == imm;
            if (!got) {
                return false;
            }
        }
    }
    ud_expected_grh(grh, a->port, b->port, size, imm);
    return !memcmp(dst, grh, GRH_SIZE)
           && conf_is_filled(dst + GRH_SIZE, size, size + 1)
           && conf_is_byte(dst + GRH_SIZE + size, 1000, GUARD);
}

static void
test_ud_data_with_grh(void)
{
    static const uint32_t sizes[] = { 0, 1, 8, 9, 47, 100, 232, 233, 1000,
                                      4095, 4096 };
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        REQUIRE(exchange(p.a, p.qa, p.b, p.qb, sizes[i], 0, 0));
        REQUIRE(exchange(p.b, p.qb, p.a, p.qa, sizes[i], 0, 77));
        if (sizes[i] <= WR_MAX_INLINE && !conf_mode->vm) {
            REQUIRE(exchange(p.a, p.qa, p.b, p.qb, sizes[i], WR_INLINE, 5));
        }
    }
}

/* The receive's pieces end anywhere, also within the GRH. */
static void
test_ud_scatter_gather(void)
{
    uint8_t grh[GRH_SIZE];
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    conf_fill(p.a->buf, 3000, 1);
    for (uint32_t cut = 1; cut < 120; cut += 13) {
        struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
        struct sge rsge[3] = {
            conf_sge(p.b, p.b->buf + 10000, cut),
            conf_sge(p.b, p.b->buf + 20000, 57),
            conf_sge(p.b, p.b->buf + 30000, 4000),
        };
        memset(p.b->buf, GUARD, 40000);
        REQUIRE(!conf_post_recv(p.qb, 1, rsge, 3));
        REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
            .wr_id = 2, .opcode = WR_SEND, .flags = WR_SIGNALED, .to = to,
            .sge = { conf_sge(p.a, p.a->buf, 5),
                     conf_sge(p.a, p.a->buf + 5, 995),
                     conf_sge(p.a, p.a->buf + 1000, 2000) }, .n_sge = 3 }));
        REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
        static uint8_t all[GRH_SIZE + 3000];
        memcpy(all, p.b->buf + 10000, cut);
        memcpy(all + cut, p.b->buf + 20000, 57);
        memcpy(all + cut + 57, p.b->buf + 30000, sizeof all - cut - 57);
        ud_expected_grh(grh, 0, 1, 3000, false);
        REQUIRE(!memcmp(all, grh, GRH_SIZE));
        REQUIRE(conf_is_filled(all + GRH_SIZE, 3000, 1));
        REQUIRE(p.b->buf[10000 + cut] == GUARD);
        REQUIRE(p.b->buf[20057] == GUARD);
    }
}

static void
test_ud_solicited(void)
{
    struct ud_pair p;
    REQUIRE(ud_open(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    for (int i = 0; i < 3; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf, 4096));
    }
    REQUIRE(!ud_send(p.qa, 1, p.a->buf, 8, &to));
    REQUIRE(conf_expect(p.b, 0, WC_SUCCESS));
    REQUIRE(!conf_arm(p.b, p.b->cq, true));
    REQUIRE(!ud_send(p.qa, 2, p.a->buf, 8, &to));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    REQUIRE(!atomic_load(&p.b->n_events));
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 3, .opcode = WR_SEND, .flags = WR_SOLICITED, .to = to }));
    REQUIRE(conf_until(&p.b->n_events, 1, conf_ms(2000)));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
}

/* What stands before a datagram leads back to its sender. */
static void
test_ud_answer_from_completion(void)
{
    struct ah_attr attr = { .hop_limit = 1 };
    struct ud_pair p;
    struct grh grh;
    struct wc wc;
    struct ah *ah;

    REQUIRE(ud_open(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, 4096));
    REQUIRE(!conf_recv(p.qa, 2, p.a->buf + 8192, 4096));
    REQUIRE(!ud_send(p.qa, 3, p.a->buf, 8, &to));
    REQUIRE(conf_expect(p.a, 3, WC_SUCCESS));
    REQUIRE(conf_wait(p.b, &wc, conf_ms(2000)));
    REQUIRE(!wc.status && grh_decode(p.b->buf, &grh));
    REQUIRE(grh.v2 && grh.hop_limit == HOPS);
    REQUIRE(grh.class_flow == (TCLASS << 20 | FLOW));

    memcpy(attr.dgid, grh.sgid, 16);
    REQUIRE(!ah_create(p.b->pd, &attr, NULL, &ah));
    REQUIRE(pd_dealloc(p.b->pd) == EBUSY);
    to = ah->to;
    to.qpn = wc.src_qp;
    to.qkey = UD_QKEY;
    conf_fill(p.b->buf, 100, 9);
    REQUIRE(!ud_send(p.qb, 4, p.b->buf, 100, &to));
    REQUIRE(!ah_destroy(ah));
    REQUIRE(conf_expect(p.b, 4, WC_SUCCESS));
    REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
    REQUIRE(conf_is_filled(p.a->buf + 8192 + GRH_SIZE, 100, 9));

    attr.sgid_index = 1;
    REQUIRE(ah_create(p.b->pd, &attr, NULL, &ah) == EINVAL);
}

/* To itself, to another QP of the process, to another process's (endpoint's)
 * of the same port. */
static void
test_ud_loops(void)
{
    struct conf_ep *a = conf_ep_open(0, 1 << 20);
    struct conf_ep *b = conf_ep_open(0, 1 << 20);
    REQUIRE(a && b);
    struct qp *qa = ud_qp(a, NULL, UD_QKEY), *qa2 = ud_qp(a, NULL, UD_QKEY);
    struct qp *qb = ud_qp(b, NULL, UD_QKEY);
    REQUIRE(qa && qa2 && qb);
    for (int i = 0; i < 20; i++) {
        REQUIRE(exchange(a, qa, a, qa, 10 + i * 100, 0, 0));
        REQUIRE(exchange(a, qa, a, qa2, 10 + i * 100, 0, 0));
        REQUIRE(exchange(a, qa2, a, qa, 10 + i * 100, 0, 3));
        REQUIRE(exchange(a, qa, b, qb, 10 + i * 100, 0, 0));
        REQUIRE(exchange(b, qb, a, qa2, 10 + i * 100, 0, 0));
    }
}

/* More than a QP remembers: the first are found again. */
static void
test_ud_many_destinations(void)
{
    enum { N = UD_OWN_DESTS + 60, N_QPS = 1000 };
    struct conf_opts opts = conf_default_opts();
    struct ud_pair p;
    struct wc wc;

    REQUIRE(ud_open(&p));
    atomic_fetch_add(&p.a->device->ud->n_dests, UD_MAX_DESTS);  /* Others'. */
    opts.max_send_wr = opts.max_recv_wr = 4;
    opts.max_sge = 1;
    for (int i = 0; i < N_QPS; i++) {
        REQUIRE(ud_qp(p.b, &opts, UD_QKEY) != NULL);
    }
    for (uint32_t round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < N; i++) {
            struct qp *qp = p.b->qps[1 + i % N_QPS];
            struct wr_address to = ud_to(1, qp->qpn, UD_QKEY);
            to.hop_limit = 1 + i / N_QPS;       /* Makes it another one. */
            REQUIRE(!conf_recv(qp, i, p.b->buf + i * 64, 64));
            memcpy(p.a->buf, &i, sizeof i);
            REQUIRE(!ud_send(p.qa, i, p.a->buf, sizeof i, &to));
            REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
            REQUIRE(conf_wait(p.b, &wc, conf_ms(2000)));
            REQUIRE(!wc.status && wc.wr_id == i && wc.qp_num == qp->qpn);
            REQUIRE(!memcmp(p.b->buf + i * 64 + GRH_SIZE, &i, sizeof i));
        }
    }
    REQUIRE(p.qa->ud->n_dests == UD_OWN_DESTS);
    REQUIRE(p.qa->ud->n_replaced < 5 * 60);
}

/* A stream of numbered datagrams: none comes twice, and where nothing gets
 * lost on the way, all come. */
static void
test_ud_none_doubled(void)
{
    const uint32_t n = 4000, window = 100;
    uint32_t posted = 0, completed = 0, received = 0;
    static uint8_t seen[4000];
    struct ud_pair p;
    struct wc wc;

    REQUIRE(ud_open(&p));
    memset(seen, 0, sizeof seen);
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    for (uint32_t i = 0; i < 512; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * 4608, 4136));
    }
    uint64_t deadline = clock_now_ns() + conf_ms(5000) * CLOCK_NS_PER_MS;
    uint64_t idle_ns = 0;
    while (clock_now_ns() < deadline) {
        while (posted < n && posted - completed < window
               && posted - received < 400) {
            uint8_t *src = p.a->buf + posted % window * 4096;
            conf_fill(src, 4096, posted);
            memcpy(src, &posted, sizeof posted);
            REQUIRE(!ud_send(p.qa, posted, src, posted % 4093 + 4, &to));
            posted++;
        }
        conf_pump();
        while (p.a->head != p.a->tail) {
            REQUIRE(conf_expect(p.a, completed++, WC_SUCCESS));
        }
        bool any = p.b->head != p.b->tail;
        while (p.b->head != p.b->tail) {
            REQUIRE(conf_wait(p.b, &wc, 1));
            uint8_t *at = p.b->buf + wc.wr_id * 4608;
            uint32_t i;
            memcpy(&i, at + GRH_SIZE, sizeof i);
            REQUIRE(!wc.status && i < n && !seen[i]++);
            REQUIRE(wc.byte_len == GRH_SIZE + i % 4093 + 4);
            received++;
            REQUIRE(!conf_recv(p.qb, wc.wr_id, at, 4136));
        }
        if (conf_mode->drop_per_mille && !any && posted < n) {
            received = posted;  /* Lost ones must not stop us. */
        }
        if (completed < n || any || !idle_ns) {
            idle_ns = clock_now_ns();
        } else if (clock_now_ns() - idle_ns > 20 * CLOCK_NS_PER_MS
                   && (received >= n || conf_mode->drop_per_mille)) {
            break;
        }
    }
    uint32_t n_seen = 0;
    for (uint32_t i = 0; i < n; i++) {
        n_seen += seen[i];
    }
    REQUIRE(completed == n);
    REQUIRE(conf_mode->drop_per_mille ? n_seen > n / 2 : n_seen == n);
}

/* Several QPs share receives; also ones that are posted late. */
static void
test_ud_shared_receive_queue(void)
{
    struct conf_opts opts = conf_default_opts();
    struct ud_pair p;
    struct srq *srq;
    struct wc wc;

    REQUIRE(ud_open(&p));
    srq = conf_srq(p.b, 64, 2);
    REQUIRE(srq != NULL);
    opts.srq = srq;
    struct qp *qs[2] = { ud_qp(p.b, &opts, UD_QKEY),
                         ud_qp(p.b, &opts, UD_QKEY) };
    REQUIRE(qs[0] && qs[1]);
    conf_fill(p.a->buf, 500, 3);
    for (uint32_t i = 0; i < 40; i++) {
        struct wr_address to = ud_to(1, qs[i % 2]->qpn, UD_QKEY);
        struct sge sge = conf_sge(p.b, p.b->buf + i * 1024, 540);
        REQUIRE(!conf_post_srq(p.b, srq, i, &sge, 1));
        srq_posted(srq);
        REQUIRE(!ud_send(p.qa, i, p.a->buf, 500, &to));
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        REQUIRE(conf_wait(p.b, &wc, conf_ms(2000)));
        REQUIRE(!wc.status && wc.wr_id == i);
        REQUIRE(wc.qp_num == qs[i % 2]->qpn);
        REQUIRE(conf_is_filled(p.b->buf + i * 1024 + GRH_SIZE, 500, 3));
    }
    conf_qp_destroy(p.b, qs[0]);
    conf_qp_destroy(p.b, qs[1]);
    REQUIRE(!conf_srq_destroy(p.b, srq));
}

/* A receiver that takes nothing costs the sender time, never a datagram. */
static void
test_ud_waits_for_room(void) PV_NO_ANALYSIS     /* It locks in loops. */
{
    const uint32_t n = 300;     /* More than a ring's memory holds. */
    struct conf_opts opts = conf_default_opts();
    struct ud_pair p;

    opts.max_send_wr = 512;
    REQUIRE(ud_open(&p));
    struct qp *qa = ud_qp(p.a, &opts, UD_QKEY);
    REQUIRE(qa != NULL);
    REQUIRE(exchange(p.a, qa, p.b, p.qb, 8, 0, 0));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * 4608, 4136));
    }
    const struct cq_lanes *lanes = atomic_load(&p.b->cq->lanes);
    p.b->deaf = true;
    for (uint32_t i = 0; i < lanes->n; i++) {
        spin_lock(&atomic_load(&lanes->entries[i].lane)->lock);
    }
    for (uint32_t i = 0; i < n; i++) {
        conf_fill(p.a->buf + i * 4096, 4096, i);
        if (ud_send(qa, i, p.a->buf + i * 4096, 4096, &to)) {
            CU_FAIL("post");
        }
    }
    bool stuck = qa->sq.sent != qa->sq.head;
    for (uint32_t i = 0; i < lanes->n; i++) {
        spin_unlock(&atomic_load(&lanes->entries[i].lane)->lock);
    }
    p.b->deaf = false;
    REQUIRE(stuck);
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
    }
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf + i * 4608 + GRH_SIZE, 4096, i));
    }
}

/* What waits to hear where it goes is not touched by what its memory is used
 * for next, which UCX does not put off. */
static void
test_ud_keeps_payload(void)
{
    enum { N = 3, SIZE = 1000 };
    struct ud_pair p;

    REQUIRE(ud_open(&p));
    struct wr_address to = ud_to(1, p.qb->qpn, UD_QKEY);
    for (uint32_t i = 0; i < N; i++) {
        REQUIRE(!conf_recv(p.qb, i, p.b->buf + i * 4096, GRH_SIZE + SIZE));
    }
    for (uint32_t i = 0; i < N; i++) {
        conf_fill(p.a->buf, SIZE, i);
        REQUIRE(!ud_send(p.qa, i, p.a->buf, SIZE, &to));
        memset(p.a->buf, GUARD, SIZE);
    }
    for (uint32_t i = 0; i < N; i++) {
        REQUIRE(conf_expect(p.a, i, WC_SUCCESS));
        REQUIRE(conf_expect(p.b, i, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf + i * 4096 + GRH_SIZE, SIZE, i));
    }
}

const struct conf_case ud_cases[] = {
    CASE(test_ud_data_with_grh, NOT_LOSSY),
    CASE(test_ud_scatter_gather, NOT_LOSSY),
    CASE_NOT_POLLED(test_ud_solicited, NOT_LOSSY, VM_ALWAYS_ARMED),
    CASE_NOT_VM(test_ud_answer_from_completion, NOT_LOSSY, VM_CALLS_CORE),
    CASE(test_ud_loops, NOT_LOSSY),
    CASE(test_ud_many_destinations, ON_MEMCPY | NOT_RELOADED),
    CASE(test_ud_none_doubled, ON_ALL | NOT_RELOADED | NOT_ROCE),
    CASE(test_ud_shared_receive_queue, NOT_LOSSY),
    CASE_NOT_VM(test_ud_waits_for_room, ON_MEMCPY, VM_HOLDS_LANE),
    CASE_NOT_VM(test_ud_keeps_payload, NOT_LOSSY,
                "a guest's request is read after the post has returned"),
    { 0 },
};
