/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* UD in native mode: a QP that talks to ports and, by the device, to plain
 * verbs.  Port 0 is in native mode. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conformance/verbs/ud.h"
#include "hca/qp/shadow-qp.h"
#include "hca/ud/shadow-ud.h"
#include "support/fake-ibverbs/fake.h"
#include "verbs/ah.h"
#include "wire/counters.h"

#define DEPTH 512
#define SIZE 2048               /* Of a receive of the peer's. */

/* A program that knows nothing of us. */
struct peer {
    struct ibv_context *context;
    struct ibv_pd *pd;
    struct ibv_mr *mr;
    struct ibv_cq *cq;
    struct ibv_qp *qp;
    uint8_t buf[DEPTH][SIZE];
};

static const uint8_t native_gid[16] = FAKE_NATIVE_GID;
static struct peer peer;
static struct fake_counts before;

static void
close_peer(void)
{
    ibv_destroy_qp(peer.qp);
    ibv_destroy_cq(peer.cq);
    ibv_dereg_mr(peer.mr);
    ibv_dealloc_pd(peer.pd);
    ibv_close_device(peer.context);
}

static void
open_peer(void)
{
    struct ibv_device **list = ibv_get_device_list(NULL);
    peer.context = ibv_open_device(list[0]);
    ibv_free_device_list(list);
    peer.pd = ibv_alloc_pd(peer.context);
    peer.mr = ibv_reg_mr_iova(peer.pd, peer.buf, sizeof peer.buf,
                              (uintptr_t) peer.buf, IBV_ACCESS_LOCAL_WRITE);
    peer.cq = ibv_create_cq(peer.context, 4 * DEPTH, NULL, NULL, 0);
    struct ibv_qp_init_attr init = {
        .send_cq = peer.cq, .recv_cq = peer.cq, .qp_type = IBV_QPT_UD,
        .cap = { .max_send_wr = DEPTH, .max_recv_wr = DEPTH,
                 .max_send_sge = 1, .max_recv_sge = 1 },
    };
    peer.qp = ibv_create_qp(peer.pd, &init);
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_RTS, .qkey = UD_QKEY };
    ibv_modify_qp(peer.qp, &attr, IBV_QP_STATE | IBV_QP_QKEY);
}

/* The peer's receive 'i', in place 'i' of its buffer. */
static void
peer_recv(uint32_t i)
{
    struct ibv_sge sge = { (uintptr_t) peer.buf[i], SIZE, peer.mr->lkey };
    struct ibv_recv_wr *bad, wr = { .wr_id = i, .sg_list = &sge,
                                    .num_sge = 1 };
    CU_ASSERT(!fake_post_recv(peer.qp, &wr, &bad));
}

/* Sends 'size' bytes of place 'i' to QP 'qpn' at 'dgid'. */
static void
peer_send(uint32_t i, uint32_t size, const uint8_t dgid[16], uint32_t qpn,
          uint32_t qkey)
{
    struct ibv_sge sge = { (uintptr_t) peer.buf[i], size, peer.mr->lkey };
    struct ibv_ah_attr attr = { .is_global = 1, .port_num = 1,
                                .grh = { .hop_limit = 9 } };
    memcpy(attr.grh.dgid.raw, dgid, 16);
    struct ibv_ah *ah = ibv_create_ah(peer.pd, &attr);
    struct ibv_send_wr *bad, wr = {
        .sg_list = &sge, .num_sge = 1, .opcode = IBV_WR_SEND_WITH_IMM,
        .send_flags = IBV_SEND_SIGNALED, .imm_data = i,
        .wr.ud = { ah, qpn, qkey },
    };
    CU_ASSERT(!fake_post_send(peer.qp, &wr, &bad));
    ibv_destroy_ah(ah);
}

/* Waits for the peer's next receive. */
static bool
peer_wait(struct ibv_wc *wc)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    while (clock_now_ns() < deadline) {
        if (fake_poll_cq(peer.cq, 1, wc) == 1) {
            return !wc->status;
        }
        conf_pump();
        usleep(20);
    }
    return false;
}

/* Opens both ports, the first in native mode, and the peer; once this was
 * called close_all() has to be. */
static bool
open_all(struct ud_pair *p)
{
    before = fake_count();
    fake_agent_set_native(conf_agent, true);
    open_peer();
    return ud_open(p) && p->qa->native;
}

/* Nothing of ours stays on the device. */
static void
close_all(void)
{
    struct fake_counts now;

    conf_cleanup();
    close_peer();
    now = fake_count();
    CU_ASSERT_EQUAL(now.n_ahs, before.n_ahs);
    CU_ASSERT_EQUAL(now.n_qps, before.n_qps);
    CU_ASSERT_EQUAL(now.n_mrs, before.n_mrs);
    CU_ASSERT_EQUAL(now.n_pds, before.n_pds);
    CU_ASSERT_EQUAL(now.pinned, before.pinned);
    CU_ASSERT_EQUAL(now.n_contexts, before.n_contexts);
}

/* Runs 'test' between the two. */
static void
with_peer(void (*test)(struct ud_pair *))
{
    struct ud_pair p;
    bool ok = open_all(&p);

    CU_ASSERT(ok);
    if (ok) {
        test(&p);
    }
    close_all();
}

static struct wr_address
to_peer(void)
{
    struct wr_address to = { .qpn = peer.qp->qp_num, .qkey = UD_QKEY,
                             .hop_limit = 7 };
    memcpy(to.dgid, native_gid, sizeof to.dgid);
    return to;
}

/* Our QP has the device's number; the peer answers to where the datagram came
 * from, and we to where that did. */
static void
ping_pong(struct ud_pair *p)
{
    static const uint32_t sizes[] = { 0, 1, 100, 1000, 1024 };
    struct wr_address to = to_peer();
    uint8_t *src = p->a->buf, *dst = p->a->buf + 65536;
    struct ibv_wc wc;
    struct wc ours;
    struct grh grh;

    REQUIRE(p->qa->qpn == p->qa->native->hca_qpn);
    for (uint32_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        conf_fill(src, sizes[i], i);
        peer_recv(i);
        REQUIRE(!conf_recv(p->qa, 5, dst, 2000));
        REQUIRE(!ud_send(p->qa, 6, src, sizes[i], &to));
        REQUIRE(conf_expect(p->a, 6, WC_SUCCESS));
        REQUIRE(peer_wait(&wc) && wc.wr_id == i
                && wc.byte_len == GRH_SIZE + sizes[i]
                && wc.src_qp == p->qa->qpn);
        REQUIRE(conf_is_filled(peer.buf[i] + GRH_SIZE, sizes[i], i));
        REQUIRE(grh_decode(peer.buf[i], &grh) && grh.hop_limit == 7);
        peer_send(i, sizes[i], grh.sgid, wc.src_qp, UD_QKEY);
        REQUIRE(peer_wait(&wc));        /* It is sent. */

        REQUIRE(conf_wait(p->a, &ours, conf_ms(2000)));
        REQUIRE(!ours.status && ours.wr_id == 5 && ours.imm == i
                && ours.byte_len == GRH_SIZE + sizes[i]
                && ours.src_qp == peer.qp->qp_num && ours.qp_num == p->qa->qpn
                && ours.wc_flags == (WC_GRH | WC_WITH_IMM));
        REQUIRE(!memcmp(dst + GRH_SIZE, peer.buf[i], sizes[i]));
        REQUIRE(grh_decode(dst, &grh)
                && !memcmp(grh.sgid, native_gid, sizeof native_gid));
    }
}

static void
test_native_ping_pong(void)
{
    with_peer(ping_pong);
}

/* One QP, one receive at a time: whoever comes first gets it. */
static void
mix(struct ud_pair *p)
{
    const struct wr_address native = to_peer();
    const struct wr_address port = ud_to(1, p->qb->qpn, UD_QKEY);
    const struct wr_address back = ud_to(0, p->qa->qpn, UD_QKEY);
    uint8_t gid[16];
    struct ibv_wc wc;
    struct wc ours;

    fake_agent_gid(0, gid);
    for (uint32_t i = 0; i < 60; i++) {
        bool by_device = i % 3 == 0;
        REQUIRE(!conf_recv(p->qa, i, p->a->buf + 4096, 200));
        if (by_device) {
            peer_send(0, 10, gid, p->qa->qpn, UD_QKEY);
            REQUIRE(peer_wait(&wc));
        } else {
            REQUIRE(!ud_send(p->qb, 1, p->b->buf, 20, &back));
            REQUIRE(conf_expect(p->b, 1, WC_SUCCESS));
        }
        REQUIRE(conf_wait(p->a, &ours, conf_ms(2000)));
        REQUIRE(!ours.status && ours.wr_id == i
                && ours.byte_len == GRH_SIZE + (by_device ? 10 : 20));
        REQUIRE(ours.src_qp == (by_device ? peer.qp->qp_num : p->qb->qpn));

        peer_recv(0);
        REQUIRE(!conf_recv(p->qb, 2, p->b->buf + 4096, 200));
        REQUIRE(!ud_send(p->qa, 3, p->a->buf, 30, &native));
        REQUIRE(!ud_send(p->qa, 4, p->a->buf, 40, &port));
        REQUIRE(conf_expect(p->a, 3, WC_SUCCESS));
        REQUIRE(conf_expect(p->a, 4, WC_SUCCESS));
        REQUIRE(conf_expect(p->b, 2, WC_SUCCESS));
        REQUIRE(peer_wait(&wc) && wc.byte_len == GRH_SIZE + 30);
    }
}

static void
test_native_and_ports_mixed(void)
{
    with_peer(mix);
}

/* More than the device has room for, in order, to somebody who posts receives
 * for all. */
static void
flood(struct ud_pair *p)
{
    struct wr_address to = to_peer();
    struct ibv_wc wc;
    uint32_t n = DEPTH;

    _Static_assert(DEPTH > 2 * SHADOW_UD_MAX_WR, "queues fill");
    for (uint32_t i = 0; i < n; i++) {
        peer_recv(i);
    }
    for (uint32_t i = 0, got = 0; i < n; i++) {
        memcpy(p->a->buf + 8 * i, &i, sizeof i);
        while (ud_send(p->qa, i, p->a->buf + 8 * i, 8, &to)) {
            REQUIRE(conf_expect(p->a, got++, WC_SUCCESS));
        }
    }
    for (uint32_t i = 0; i < n; i++) {
        REQUIRE(peer_wait(&wc) && wc.wr_id == i);
        REQUIRE(!memcmp(peer.buf[i] + GRH_SIZE, &i, sizeof i));
    }
}

static void
test_native_flood(void)
{
    with_peer(flood);
}

/* The depth does not divide 2^32, which a count passes in mode "wrap-hca". */
static void
flood_odd_queue(struct ud_pair *p)
{
    struct conf_opts opts = conf_default_opts();

    opts.max_send_wr = 7;
    p->qa = ud_qp(p->a, &opts, UD_QKEY);
    REQUIRE(p->qa && p->qa->native);
    flood(p);
}

static void
test_native_odd_depth(void)
{
    with_peer(flood_odd_queue);
}

/* Does the peer's datagram reach our receive? */
static bool
arrives(struct ud_pair *p, const uint8_t gid[16], uint32_t qkey)
{
    struct ibv_wc wc;
    struct wc ours;

    peer_send(0, 10, gid, p->qa->qpn, qkey);
    return peer_wait(&wc) && conf_wait(p->a, &ours, conf_ms(50))
           && !ours.status;
}

/* The device asks for the Q_Key that the QP has now, and for a GID of the
 * port's; a reset QP takes nothing, and a new beginning is one. */
static void
keep_out(struct ud_pair *p)
{
    static const uint8_t other_gid[16] = { [10] = 0xff, 0xff, 192, 0, 2, 1 };
    struct qp_attr attr = { .qkey = 77 };
    uint8_t gid[16];

    fake_agent_gid(0, gid);
    REQUIRE(!conf_recv(p->qa, 1, p->a->buf, 200));
    REQUIRE(!arrives(p, other_gid, UD_QKEY));
    REQUIRE(!arrives(p, gid, 77));
    REQUIRE(!qp_modify(p->qa, &attr, QP_QKEY));
    REQUIRE(!arrives(p, gid, UD_QKEY));
    REQUIRE(arrives(p, gid, 77));

    attr.state = QPS_RESET;
    REQUIRE(!qp_modify(p->qa, &attr, QP_STATE));
    REQUIRE(!arrives(p, gid, 77));
    attr = (struct qp_attr) { .state = QPS_INIT, .port = 1, .qkey = 78 };
    REQUIRE(!qp_modify(p->qa, &attr, QP_STATE | QP_PKEY_INDEX | QP_PORT
                                     | QP_QKEY));
    REQUIRE(!conf_recv(p->qa, 1, p->a->buf, 200));
    REQUIRE(!arrives(p, gid, 78));
    attr.state = QPS_RTR;
    REQUIRE(!qp_modify(p->qa, &attr, QP_STATE));
    REQUIRE(arrives(p, gid, 78));
}

static void
test_native_keeps_others_out(void)
{
    with_peer(keep_out);
}

/* A device that refuses a datagram loses it; then it goes on. */
static void
fail_device(struct ud_pair *p)
{
    struct wr_address to = to_peer();
    struct ibv_wc wc;

    for (int i = 0; i < 3; i++) {
        fake_break(FAKE_BREAK_POST_SEND);
        REQUIRE(!ud_send(p->qa, 1, p->a->buf, 8, &to));
        REQUIRE(conf_expect(p->a, 1, WC_SUCCESS));
        fake_break(FAKE_BREAK_NONE);
        REQUIRE(ud_drops_reach(&p->qa->row->tx_drops, i + 1));
        peer_recv(0);
        do {
            REQUIRE(!ud_send(p->qa, 2, p->a->buf, 8, &to));
            REQUIRE(conf_expect(p->a, 2, WC_SUCCESS));
        } while (fake_poll_cq(peer.cq, 1, &wc) != 1);
        while (fake_poll_cq(peer.cq, 1, &wc) == 1) {
            continue;
        }
    }
}

static void
test_native_device_fails(void)
{
    with_peer(fail_device);
}

/* The device also refuses the QP's restart, once. */
static void
refuse_restart(struct ud_pair *p)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    struct wr_address to = to_peer();
    struct ibv_wc wc;

    fake_limits.n_refused_rts = 1;
    fake_break(FAKE_BREAK_POST_SEND);
    REQUIRE(!ud_send(p->qa, 1, p->a->buf, 8, &to));
    REQUIRE(conf_expect(p->a, 1, WC_SUCCESS));
    fake_break(FAKE_BREAK_NONE);

    /* Another thread restarts the QP.  Until then datagrams still pass. */
    while (fake_limits.n_refused_rts) {
        REQUIRE(clock_now_ns() < deadline);
        conf_pump();
        usleep(50);
    }
    peer_recv(0);
    do {
        REQUIRE(clock_now_ns() < deadline);
        REQUIRE(!ud_send(p->qa, 2, p->a->buf, 8, &to));
        REQUIRE(conf_expect(p->a, 2, WC_SUCCESS));
    } while (fake_poll_cq(peer.cq, 1, &wc) != 1);
    CU_ASSERT_EQUAL(wc.status, IBV_WC_SUCCESS);
}

static void
test_native_restart_refused(void)
{
    with_peer(refuse_restart);
}

/* A port that may not is told so, and its QP goes on to others. */
static void
refuse(struct ud_pair *p)
{
    struct wr_address to = to_peer(), back = ud_to(0, p->qa->qpn, UD_QKEY);
    struct qp_attr attr = { .state = QPS_RTS };
    struct wc wc;

    REQUIRE(!p->qb->native);
    REQUIRE(!ud_send(p->qb, 1, p->b->buf, 8, &to));
    REQUIRE(conf_wait(p->b, &wc, conf_ms(2000)));
    REQUIRE(wc.status == WC_LOC_QP_OP_ERR && wc.vendor_err == EOPNOTSUPP);
    REQUIRE(conf_state(p->qb) == QPS_SQE);
    REQUIRE(!qp_modify(p->qb, &attr, QP_STATE));
    REQUIRE(!conf_recv(p->qa, 2, p->a->buf, 200));
    REQUIRE(!ud_send(p->qb, 3, p->b->buf, 8, &back));
    REQUIRE(conf_expect(p->b, 3, WC_SUCCESS));
    REQUIRE(conf_expect(p->a, 2, WC_SUCCESS));
}

static void
test_native_refused(void)
{
    with_peer(refuse);
}

/* Somebody else may have the peer's address by now: a new handle finds out. */
static void
renew(struct ud_pair *p)
{
    struct wr_address to = to_peer();
    struct fake_counts counts;
    uint64_t n_made;

    REQUIRE(!ud_send(p->qa, 1, p->a->buf, 8, &to));
    REQUIRE(conf_expect(p->a, 1, WC_SUCCESS));
    counts = fake_count();
    n_made = counts.n_ahs_made;
    usleep(1100 * 1000);
    REQUIRE(!ud_send(p->qa, 2, p->a->buf, 8, &to));
    REQUIRE(conf_expect(p->a, 2, WC_SUCCESS));
    REQUIRE(conf_quiet(p->a, 20));
    counts = fake_count();
    REQUIRE(counts.n_ahs_made == n_made);

    to.serial++;
    REQUIRE(!ud_send(p->qa, 3, p->a->buf, 8, &to));
    REQUIRE(conf_expect(p->a, 3, WC_SUCCESS));
    CONF_WHILE (conf_ms(2000), counts.n_ahs_made == n_made) {
        conf_pump();
        counts = fake_count();
    }
    REQUIRE(counts.n_ahs_made == n_made + 1);
}

static void
test_native_new_handle(void)
{
    with_peer(renew);
}

/* A QP that was made before the port had an uplink has nothing there, and says
 * so; one that is made after has. */
static void
test_native_made_before(void)
{
    struct ud_pair p;
    struct wc wc;

    open_peer();
    REQUIRE(ud_open(&p) && !p.qa->native);
    struct wr_address to = to_peer();
    fake_agent_set_native(conf_agent, true);
    fake_agent_send_changed(conf_agent);
    struct qp *later = NULL;
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    while ((!later || !later->native) && clock_now_ns() < deadline) {
        later = ud_qp(p.a, NULL, UD_QKEY);
        usleep(1000);
    }
    REQUIRE(later && later->native);
    REQUIRE(!ud_send(later, 1, p.a->buf, 8, &to));
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS));
    REQUIRE(!ud_send(p.qa, 2, p.a->buf, 8, &to));
    REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
    REQUIRE(wc.status == WC_LOC_QP_OP_ERR && wc.vendor_err == ENXIO);
    conf_cleanup();
    close_peer();
}

/* Where a QP cannot be used again a new one can be. */
static void
test_native_without_reuse(void)
{
    fake_break(FAKE_BREAK_REUSE);
    with_peer(ping_pong);
}

/* A datagram has the uplink's service level and traffic class, whatever its
 * handle asks for. */
static void
classify(struct ud_pair *p)
{
    static const struct {
        uint8_t sl, traffic_class, sent_sl, sent_class;
    } cases[] = { { 0, 0, 3, 106 }, { 5, 0, 3, 106 }, { 0, 32, 3, 106 } };
    struct fake_counts counts;
    struct ibv_wc wc;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct ah_attr attr = {
            .dgid = FAKE_NATIVE_GID, .sl = cases[i].sl,
            .traffic_class = cases[i].traffic_class,
        };
        struct ah *ah;

        REQUIRE(!ah_create(p->a->pd, &attr, NULL, &ah));
        struct wr_address to = ah->to;
        ah_destroy(ah);
        to.qpn = peer.qp->qp_num;
        to.qkey = UD_QKEY;
        peer_recv(0);
        REQUIRE(!ud_send(p->qa, 1, p->a->buf, 8, &to));
        REQUIRE(conf_expect(p->a, 1, WC_SUCCESS) && peer_wait(&wc));
        counts = fake_count();
        CU_ASSERT_EQUAL(counts.last_ah.sl, cases[i].sent_sl);
        CU_ASSERT_EQUAL(counts.last_ah.grh.traffic_class, cases[i].sent_class);
    }
}

static void
test_native_qos(void)
{
    fake_agent_set_qos(conf_agent, port_hca_qos(106, 3));
    with_peer(classify);
}

/* Nothing for a management QP or with a controlled Q_Key reaches the wire. */
static void
refuse_management(struct ud_pair *p)
{
    const uint32_t gsi_qkey = 0x80010000;
    const uint32_t ordinary = peer.qp->qp_num;
    const struct {
        uint32_t qpn, qkey, own_qkey;
        bool allowed;
    } cases[] = {
        { ordinary, UD_QKEY, gsi_qkey, true },
        { 1, gsi_qkey, gsi_qkey, false },
        { 1, UD_QKEY, UD_QKEY, false },
        { 0, UD_QKEY, UD_QKEY, false },
        { ordinary, 0x80000000, gsi_qkey, false },
        { ordinary, UINT32_MAX, 0x80000000, false },
        { ordinary, gsi_qkey, UD_QKEY, true },  /* Means the QP's own. */
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct qp_attr attr = { .state = QPS_RTS,
                                      .qkey = cases[i].own_qkey };
        struct wr_address to = to_peer();
        struct fake_counts old, now;
        struct ibv_wc got;
        struct wc wc;

        to.qpn = cases[i].qpn;
        to.qkey = cases[i].qkey;
        old = fake_count();
        peer_recv(i);
        REQUIRE(!qp_modify(p->qa, &attr, QP_STATE | QP_QKEY));
        REQUIRE(!ud_send(p->qa, 1, p->a->buf, 256, &to));
        REQUIRE(conf_wait(p->a, &wc, conf_ms(2000)));
        CU_ASSERT(cases[i].allowed ? !wc.status && peer_wait(&got)
                                   : wc.status == WC_LOC_QP_OP_ERR
                                     && wc.vendor_err == EPERM);
        now = fake_count();
        CU_ASSERT_EQUAL(now.n_datagrams - old.n_datagrams, cases[i].allowed);
    }
}

static void
test_native_management(void)
{
    with_peer(refuse_management);
}

const struct conf_case ud_native_cases[] = {
    CASE(test_native_ping_pong, ON_MEMCPY),
    CASE(test_native_and_ports_mixed, ON_MEMCPY),
    CASE(test_native_flood, ON_MEMCPY),
    CASE(test_native_odd_depth, ON_MEMCPY),
    CASE(test_native_keeps_others_out, ON_MEMCPY),
    CASE(test_native_device_fails, ON_MEMCPY),
    CASE(test_native_restart_refused, ON_MEMCPY),
    CASE(test_native_refused, ON_MEMCPY),
    CASE(test_native_new_handle, ON_MEMCPY),
    CASE(test_native_made_before, ON_MEMCPY),
    CASE(test_native_without_reuse, ON_MEMCPY),
    CASE(test_native_qos, ON_MEMCPY),
    CASE(test_native_management, ON_MEMCPY),
    { NULL, NULL, ON_ALL },
};
