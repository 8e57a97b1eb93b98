/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Mode "translated": peers know what a region is on the device when it is
 * made, and do not ask. */

#include "conformance/harness/conf.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

#include "hca/memory/shadow-memory.h"
#include "support/fake-ibverbs/fake.h"
#include "wire/port-msg-hca.h"

#define REMOTE (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE)

/* As lib/hca/memory/shadow-key.c has it. */
#define HEAR_MS 1000
#define MAX_KEYS (1U << 20)

static unsigned int
count(enum port_hca_key_op op)
{
    return fake_agent_n_keys(conf_agent, op);
}

/* Does it become 'n' in time? */
static bool
comes_to(enum port_hca_key_op op, unsigned int n)
{
    CONF_WHILE (conf_ms(2000), count(op) != n) {
        usleep(100);
    }
    return count(op) == n;
}

/* Connects the endpoints of '*p'; ports have this mode. */
static bool
open_pair(struct conf_pair *p, bool translated)
{
    fake_agent_set_translated(conf_agent, translated);
    return conf_pair_open(p, NULL) && conf_roundtrip(p);
}

/* Writes 64 bytes of 'value' to the region 'mr' of 'p->b', which begins with
 * its buffer.  Returns how that ends. */
static enum wc_status
write_to(struct conf_pair *p, uint32_t key, uint8_t value)
{
    struct wc wc;

    memset(p->a->buf, value, 64);
    if (conf_post(p->qa, &(struct conf_wr) {
            .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
            .sge = { conf_sge(p->a, p->a->buf, 64) },
            .remote_addr = (uintptr_t) p->b->buf, .rkey = key })
        || !conf_wait(p->a, &wc, conf_ms(2000))) {
        return WC_GENERAL_ERR;
    }
    return wc.status;
}

static void
test_keys_are_told_when_made(void)
{
    struct conf_pair p, q;

    REQUIRE(open_pair(&p, true) && conf_pair_more(&p, &q, NULL)
            && conf_roundtrip(&q));
    unsigned int asked = count(PORT_HCA_KEY_ASK);
    unsigned int told = count(PORT_HCA_KEY_TOLD);
    struct mr *mr = conf_mr(p.b, p.b->buf, 4096, REMOTE);
    REQUIRE(mr != NULL);
    REQUIRE(count(PORT_HCA_KEY_TOLD) == told + 1);
    REQUIRE(write_to(&p, mr->key, 0x11) == WC_SUCCESS);
    REQUIRE(conf_is_byte(p.b->buf, 64, 0x11));
    REQUIRE(count(PORT_HCA_KEY_ASK) == asked);

    /* Nobody may use what is taken back. */
    uint32_t key = mr->key;
    unsigned int confirmed = count(PORT_HCA_KEY_INVALIDATED);
    REQUIRE(!conf_mr_dereg(p.b, mr));
    REQUIRE(write_to(&p, key, 0x22) == WC_REM_ACCESS_ERR);
    REQUIRE(conf_is_byte(p.b->buf, 64, 0x11));
    REQUIRE(comes_to(PORT_HCA_KEY_INVALIDATED, confirmed + 1));

    /* Local ones are nobody's business. */
    told = count(PORT_HCA_KEY_TELL);
    REQUIRE(conf_mr(p.b, p.b->buf, 4096, ACCESS_LOCAL_WRITE) != NULL);
    REQUIRE(count(PORT_HCA_KEY_TELL) == told);
}

/* In other modes, and without a peer, nothing is told. */
static void
test_keys_are_told_to_peers_alone(void)
{
    struct conf_pair p;

    unsigned int told = count(PORT_HCA_KEY_TELL);
    REQUIRE(open_pair(&p, false));
    struct mr *mr = conf_mr(p.b, p.b->buf, 4096, REMOTE);
    REQUIRE(mr != NULL && write_to(&p, mr->key, 0x11) == WC_SUCCESS);
    fake_agent_set_translated(conf_agent, true);
    struct conf_ep *alone = conf_ep_open(2, 4096);
    REQUIRE(alone && conf_mr(alone, alone->buf, 4096, REMOTE));
    REQUIRE(count(PORT_HCA_KEY_TELL) == told);
}

/* Returns how long it takes to register a region of 'ep', in milliseconds;
 * stores its key. */
static uint64_t
register_timed(struct conf_ep *ep, uint32_t *keyp)
{
    uint64_t start_ns = clock_now_ns();
    struct mr *mr = conf_mr(ep, ep->buf, 4096, REMOTE);

    *keyp = mr ? mr->key : 0;
    return (clock_now_ns() - start_ns) / CLOCK_NS_PER_MS;
}

/* A peer that does not hear is waited for once, and told nothing then. */
static void
test_keys_of_a_deaf_peer(void)
{
    struct conf_pair p;
    uint32_t key;

    REQUIRE(open_pair(&p, true));
    fake_agent_lose_keys(conf_agent, 1u << PORT_HCA_KEY_TELL);
    uint64_t ms = register_timed(p.b, &key);
    REQUIRE(key && ms >= HEAR_MS && ms < 5 * HEAR_MS);
    unsigned int told = count(PORT_HCA_KEY_TELL);
    fake_agent_lose_keys(conf_agent, 0);
    REQUIRE(register_timed(p.b, &key) < HEAR_MS && key);
    REQUIRE(count(PORT_HCA_KEY_TELL) == told);
    REQUIRE(write_to(&p, key, 0x33) == WC_SUCCESS);
    REQUIRE(conf_is_byte(p.b->buf, 64, 0x33));
}

/* A region ends while the device registers it for a peer that has just asked:
 * who is told now would never hear that it is over. */
static void
test_keys_of_a_region_that_ends(void)
{
    struct conf_pair p;

    REQUIRE(open_pair(&p, false));
    struct mr *mr = conf_mr(p.b, p.b->buf, 4096, REMOTE);
    REQUIRE(mr != NULL);
    uint32_t key = mr->key;
    unsigned int asked = count(PORT_HCA_KEY_ASK);
    fake_set_slow(true);
    memset(p.b->buf, 0x11, 64);
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(p.a, p.a->buf, 64) },
        .remote_addr = (uintptr_t) p.b->buf, .rkey = key }));
    bool ok = comes_to(PORT_HCA_KEY_ASK, asked + 1);
    usleep(5000);
    ok = ok && !conf_mr_dereg(p.b, mr);
    fake_set_slow(false);
    REQUIRE(ok && conf_expect(p.a, 1, WC_REM_ACCESS_ERR));
    REQUIRE(conf_is_byte(p.b->buf, 64, 0x11));

    struct lane *lane = atomic_load(&p.qa->lane);
    spin_lock(&lane->lock);
    const struct shadow_key *known = shadow_key_find(&lane->shadow->keys, key);
    ok = !known || known->state != SHADOW_KEY_KNOWN;
    spin_unlock(&lane->lock);
    REQUIRE(ok);
}

static uint64_t
cpu_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return t.tv_sec * 1000 + t.tv_nsec / CLOCK_NS_PER_MS;
}

/* Opens a pair with short retries whose ends do not hear what they ask of each
 * other's keys. */
static bool
open_deaf_pair(struct conf_pair *p)
{
    struct conf_opts opts = conf_default_opts();

    opts.timeout = 14;
    opts.retry_cnt = 2;
    opts.rd_atomic = opts.dest_rd_atomic = 1;
    opts.access |= ACCESS_REMOTE_READ;
    bool ok = conf_pair_open(p, &opts) && conf_roundtrip(p);
    fake_agent_lose_keys(conf_agent, 1u << PORT_HCA_KEY_ANSWER);
    return ok;
}

/* A peer that is asked for a key says nothing: it is waited for, without
 * haste, as long as its device answers. */
static void
test_keys_of_a_silent_peer(void)
{
    struct conf_pair p;

    REQUIRE(open_deaf_pair(&p));
    p.a->buf[0] = 0x44;
    REQUIRE(!conf_write(p.qa, 1, p.a->buf, 1, p.b, p.b->buf));
    uint64_t before = cpu_ms();
    usleep(400000);
    REQUIRE(cpu_ms() - before < 200);
    REQUIRE(conf_quiet(p.a, 400));
    fake_agent_lose_keys(conf_agent, 0);
    fake_agent_say_again(conf_agent);
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS) && p.b->buf[0] == 0x44);
    REQUIRE(conf_roundtrip(&p));
}

/* Nor does its device say anything: the QP leaves ours, as if it had sent.
 * With 'late' the key is told after all, while that is found out. */
static void
leave_unreachable_peer(enum wr_opcode opcode, bool late)
{
    struct conf_pair p;

    REQUIRE(open_deaf_pair(&p));
    fake_set_wire(FAKE_WIRE_CUT);
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = opcode, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(p.a, p.a->buf, 1) },
        .remote_addr = (uintptr_t) p.b->buf, .rkey = p.b->mr->key }));
    if (late) {
        REQUIRE(conf_quiet(p.a, 150));
        fake_agent_lose_keys(conf_agent, 0);
        fake_agent_say_again(conf_agent);
    }
    for (int i = 0; i < 100 && !shadow_is_leaving(p.qa); i++) {
        REQUIRE(conf_quiet(p.a, conf_ms(20)));
    }
    REQUIRE(shadow_is_leaving(p.qa));
    fake_agent_change_path(conf_agent, FAKE_UNIX);
    REQUIRE(conf_expect(p.a, 1, WC_SUCCESS) && conf_roundtrip(&p));
}

static void
test_keys_of_an_unreachable_peer(void)
{
    leave_unreachable_peer(WR_RDMA_WRITE, false);
}

static void
test_keys_to_read_an_unreachable_peer(void)
{
    leave_unreachable_peer(WR_RDMA_READ, false);
}

static void
test_keys_told_too_late(void)
{
    leave_unreachable_peer(WR_RDMA_WRITE, true);
}

/* Hands 'msg' to the endpoint of 'qp'.  Returns the key on the peer's device
 * that the endpoint then has for 'msg.rkey', or 0. */
static uint32_t
hear(struct qp *qp, struct port_msg_hca_key msg)
{
    const struct lane *lane = qp_lane(qp);

    pthread_mutex_lock(&qp->device->mutex);
    msg.channel += lane->owner->id;
    shadow_key_receive(qp->device, &msg);

    const struct shadow_key *e = shadow_key_find(&lane->shadow->keys,
                                                 msg.rkey);
    uint32_t rkey = e && e->state == SHADOW_KEY_KNOWN ? e->rkey : 0;
    pthread_mutex_unlock(&qp->device->mutex);
    return rkey;
}

#define HEAR(OP, ...)                                                   \
    hear(p.qa, (struct port_msg_hca_key) { .op = PORT_HCA_KEY_##OP,     \
                                           __VA_ARGS__ })

static void
test_keys_of_a_lying_peer(void)
{
    struct conf_pair p;

    REQUIRE(open_pair(&p, false));
    struct shadow_keys *keys = &qp_lane(p.qa)->shadow->keys;
    uint32_t n = keys->n;

    HEAR(TELL, .rkey = 7, .hca_rkey = 1, .channel = 100);
    HEAR(TELL, .rkey = 7, .hca_rkey = 1, .error = EIO);
    CU_ASSERT(!HEAR(TELL, .rkey = 0, .hca_rkey = 1));
    HEAR(ANSWER, .rkey = 7, .hca_rkey = 1);
    HEAR(INVALIDATE, .rkey = 7);
    HEAR(TOLD, .rkey = 7);
    HEAR(TOLD, .rkey = p.a->mr->key);
    CU_ASSERT(keys->n == n);
    CU_ASSERT(HEAR(TELL, .rkey = 7, .hca_rkey = 1) == 1);
    CU_ASSERT(HEAR(ANSWER, .rkey = 7, .hca_rkey = 2) == 1);

    /* A question outlasts the withdrawal of an earlier region's key. */
    qp_lock(p.qa);
    shadow_key_add(keys, 6)->state = SHADOW_KEY_ASKED;
    qp_unlock_idle(p.qa);
    HEAR(INVALIDATE, .rkey = 6);
    CU_ASSERT(HEAR(ANSWER, .rkey = 6, .hca_rkey = 3) == 3);

    /* A question pins no region that peers may not use. */
    const struct mr *local = conf_mr(p.a, p.a->buf, 8, ACCESS_LOCAL_WRITE);
    const struct fake_counts before = fake_count();
    HEAR(ASK, .rkey = local->key);
    CU_ASSERT(fake_count().n_mrs == before.n_mrs);

    qp_lock(p.qa);
    for (uint32_t key = 100; keys->n < MAX_KEYS / 4 - 1; key++) {
        shadow_key_add(keys, key << 8)->state = SHADOW_KEY_KNOWN;
    }
    qp_unlock_idle(p.qa);
    CU_ASSERT(HEAR(TELL, .rkey = 8, .hca_rkey = 1) == 1);
    CU_ASSERT(HEAR(TELL, .rkey = 9, .hca_rkey = 1) == 0);
    CU_ASSERT(write_to(&p, p.b->mr->key, 1) == WC_SUCCESS);

    /* Nor do the keys of a guest's requests fill the memory. */
    qp_lock(p.qa);
    struct shadow_key *e = NULL;
    for (uint32_t key = MAX_KEYS;
         key < 2 * MAX_KEYS && (e = shadow_key_add(keys, key << 8)); key++) {
        e->state = SHADOW_KEY_REFUSED;
    }
    qp_unlock_idle(p.qa);
    CU_ASSERT(!e);
}

const struct conf_case hca_key_cases[] = {
    CASE(test_keys_of_a_lying_peer, ON_HCA),
    CASE(test_keys_are_told_when_made, ON_HCA),
    CASE(test_keys_are_told_to_peers_alone, ON_HCA),
    CASE(test_keys_of_a_deaf_peer, ON_HCA),
    CASE(test_keys_of_a_region_that_ends, ON_HCA),
    CASE(test_keys_of_a_silent_peer, ON_HCA),
    CASE(test_keys_of_an_unreachable_peer, ON_HCA),
    CASE(test_keys_to_read_an_unreachable_peer, ON_HCA),
    CASE(test_keys_told_too_late, ON_HCA),
    { 0 },
};
