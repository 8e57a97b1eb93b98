/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Direct copies against a model, which every other path must match too. */

#include <string.h>

#include "conformance/harness/conf.h"
#include "verbs/device-private.h"

#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                | ACCESS_REMOTE_ATOMIC)

/* The target starts and ends within pages, and ops reach both edges. */
#define TARGET_OFS 1000
#define TARGET_SIZE (700 * 1000)
#define MAX_LENGTH (400 * 1000)
#define BATCH 8
#define BUFFER_SIZE ((BATCH + 1) * (size_t) MAX_LENGTH)

struct model {
    struct conf_pair p;
    struct mr *target;          /* In the buffer of 'p.b'. */
    uint64_t random;
    uint8_t a[BUFFER_SIZE];     /* A source, then a slot for each op. */
    uint8_t b[TARGET_OFS + TARGET_SIZE + 4096];
};

/* The completions that a batch must give. */
struct expected {
    struct wc sends[BATCH];
    struct wc receives[BATCH];
    size_t n_sends;
    size_t n_receives;
};

static uint32_t
draw(struct model *m, uint32_t n)
{
    m->random = m->random * UINT64_C(6364136223846793005) + 1;
    return (uint32_t) (m->random >> 33) % n;
}

static struct conf_wr
write_to(const struct conf_pair *p, const struct mr *mr, size_t offset)
{
    return (struct conf_wr) {
        .opcode = WR_RDMA_WRITE, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { conf_sge(p->a, p->a->buf, 8) },
        .remote_addr = mr->iova + offset, .rkey = mr->key,
    };
}

/* Writes to the middle of 'mr' until that is a direct copy. */
static bool
becomes_direct(struct conf_pair *p, const struct mr *mr)
{
    uint64_t end_ns = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    const struct conf_wr wr = write_to(p, mr, mr->size / 2);
    uint64_t before = conf_count_direct(p->a);

    while (conf_count_direct(p->a) == before) {
        if (clock_now_ns() > end_ns || conf_post(p->qa, &wr)
            || !conf_expect(p->a, 0, WC_SUCCESS)) {
            return false;
        }
    }
    return true;
}

/* Gives 'wr' one to three SGEs for the 'length' bytes at 'offset' of the
 * initiator's buffer. */
static void
scatter(struct model *m, struct conf_wr *wr, size_t offset, uint32_t length)
{
    wr->n_sge = draw(m, 4) ? 1 : 2 + draw(m, 2);
    for (uint32_t i = 0; i < wr->n_sge; i++) {
        uint32_t size = i + 1 < wr->n_sge ? draw(m, length + 1) : length;

        wr->sge[i] = conf_sge(m->p.a, m->p.a->buf + offset, size);
        offset += size;
        length -= size;
    }
}

static void
model_atomic(struct model *m, struct conf_wr *wr, size_t at, size_t slot)
{
    uint64_t value = 0;

    memcpy(&value, m->b + at, sizeof value);
    memcpy(m->a + slot, &value, sizeof value);
    wr->n_sge = 1;
    wr->sge[0] = conf_sge(m->p.a, m->p.a->buf + slot, sizeof value);
    wr->compare_add = value + draw(m, 2);
    wr->swap = m->random;
    value = wr->opcode == WR_ATOMIC_FETCH_AND_ADD ? value + wr->compare_add
            : value == wr->compare_add ? wr->swap : value;
    memcpy(m->b + at, &value, sizeof value);
}

/* Posts a random request as number 'i' of a batch, and applies it to the
 * model.  Returns its opcode, or -1 if posting fails. */
static int
post_random(struct model *m, unsigned int i, unsigned int flags,
            struct expected *expected)
{
    static const enum wr_opcode opcodes[] = {
        WR_RDMA_WRITE, WR_RDMA_WRITE, WR_RDMA_WRITE, WR_RDMA_READ,
        WR_RDMA_READ, WR_SEND, WR_SEND_WITH_IMM, WR_RDMA_WRITE_WITH_IMM,
        WR_ATOMIC_CMP_AND_SWP, WR_ATOMIC_FETCH_AND_ADD,
    };
    static const uint32_t lengths[] = { 9, 65, 5000, 70000, MAX_LENGTH };
    enum wr_opcode opcode = opcodes[draw(m, sizeof opcodes / sizeof *opcodes)];
    bool is_atomic = opcode > WR_RDMA_READ;
    bool is_send = opcode == WR_SEND || opcode == WR_SEND_WITH_IMM;
    uint32_t length = is_atomic ? 8 : draw(m, lengths[draw(m, 5)]);
    uint32_t room = TARGET_SIZE - length;
    size_t at = TARGET_OFS + (draw(m, 8) ? draw(m, room) : draw(m, 2) * room);
    size_t slot = (i + 1) * (size_t) MAX_LENGTH;
    struct conf_wr wr = { .wr_id = i, .opcode = opcode, .imm = draw(m, 1000),
                          .flags = flags, .rkey = m->target->key };

    at -= is_atomic ? at % 8 : 0;
    wr.remote_addr = (uintptr_t) m->p.b->buf + at;
    if (is_atomic) {
        model_atomic(m, &wr, at, slot);
    } else if (opcode == WR_RDMA_READ) {
        scatter(m, &wr, slot, length);
        memcpy(m->a + slot, m->b + at, length);
    } else {
        size_t from = draw(m, MAX_LENGTH - length);

        scatter(m, &wr, from, length);
        memcpy(m->b + at, m->a + from, length);
        wr.flags |= length < 65 && !conf_mode->vm && draw(m, 2)
                    ? WR_INLINE : 0;
    }
    if (is_send || opcode == WR_RDMA_WRITE_WITH_IMM) {
        expected->receives[expected->n_receives++] = (struct wc) {
            .wr_id = i, .byte_len = length,
            .opcode = is_send ? WC_RECV : WC_RECV_RDMA_WITH_IMM,
            .imm = opcode == WR_SEND ? 0 : wr.imm,
        };
        if (conf_recv(m->p.qb, i, m->p.b->buf + at, is_send ? length : 0)) {
            return -1;
        }
    }
    if (flags & WR_SIGNALED) {
        expected->sends[expected->n_sends++] = (struct wc) {
            .wr_id = i, .byte_len = length,
            .opcode = is_send ? WC_SEND
                      : opcode == WR_RDMA_READ ? WC_RDMA_READ
                      : opcode == WR_ATOMIC_CMP_AND_SWP ? WC_COMP_SWAP
                      : is_atomic ? WC_FETCH_ADD : WC_RDMA_WRITE,
        };
    }
    return conf_post(m->p.qa, &wr) ? -1 : (int) opcode;
}

static bool
completes_as(struct conf_ep *ep, const struct wc *wanted, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct wc wc;

        if (!conf_wait(ep, &wc, conf_ms(4000)) || wc.status
            || wc.wr_id != wanted[i].wr_id || wc.opcode != wanted[i].opcode
            || wc.byte_len != wanted[i].byte_len
            || (wc.wc_flags & WC_WITH_IMM ? wc.imm : 0) != wanted[i].imm) {
            return false;
        }
    }
    return true;
}

static bool
run_batch(struct model *m)
{
    struct expected expected = { .n_sends = 0 };
    unsigned int n = 1 + draw(m, BATCH);
    unsigned int fence = 0;

    for (unsigned int i = 0; i < n; i++) {
        bool signaled = i + 1 == n || draw(m, 2);
        int opcode = post_random(m, i, fence | (signaled ? WR_SIGNALED : 0),
                                 &expected);
        if (opcode < 0) {
            return false;
        }
        /* Without a fence a READ may see a later WRITE. */
        fence = opcode == WR_RDMA_READ ? WR_FENCE : 0;
    }
    return completes_as(m->p.a, expected.sends, expected.n_sends)
           && completes_as(m->p.b, expected.receives, expected.n_receives)
           && !memcmp(m->a, m->p.a->buf, (n + 1) * (size_t) MAX_LENGTH)
           && !memcmp(m->b, m->p.b->buf, sizeof m->b);
}

static bool
open_model(struct model *m)
{
    struct conf_opts opts = conf_default_opts();

    opts.access = RIGHTS;
    opts.rd_atomic = opts.dest_rd_atomic = 4;
    if (!conf_pair_open(&m->p, &opts)) {
        return false;
    }
    m->target = conf_mr(m->p.b, m->p.b->buf + TARGET_OFS, TARGET_SIZE, RIGHTS);
    if (!m->target
        || (conf_mode->direct_ports && !becomes_direct(&m->p, m->target))) {
        return false;
    }
    m->random = 26;
    conf_fill(m->a, sizeof m->a, 1);
    conf_fill(m->b, sizeof m->b, 2);
    memcpy(m->p.a->buf, m->a, sizeof m->a);
    memcpy(m->p.b->buf, m->b, sizeof m->b);
    return true;
}

static struct model model;

static void
test_direct_matches_model(void)
{
    int n_batches = conf_is_long() ? 3000 : conf_is_sanitized() ? 40 : 200;

    REQUIRE(open_model(&model));
    for (int i = 0; i < n_batches; i++) {
        REQUIRE(run_batch(&model));
    }
    if (conf_mode->direct_ports) {
        CU_ASSERT(conf_count_direct(model.p.a) > (uint64_t) n_batches / 2);
    } else {
        CU_ASSERT_EQUAL(conf_count_direct(model.p.a), 0);
    }
}

/* The path changes to tcp or hca and back between and under requests. */
static void
test_direct_path_changes(void)
{
    static const enum fake_streams paths[] = { FAKE_TCP, FAKE_NO_STREAMS,
                                               FAKE_HCA, FAKE_NO_STREAMS };

    REQUIRE(open_model(&model));
    for (int i = 0; i < 4; i++) {
        uint64_t end_ns = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;

        fake_agent_change_path(conf_agent, paths[i]);
        do {
            REQUIRE(run_batch(&model) && clock_now_ns() < end_ns);
        } while (!fake_agent_end_old_paths(conf_agent));
        REQUIRE(run_batch(&model));
        if (i == 1) {
            REQUIRE(becomes_direct(&model.p, model.target));
            memcpy(model.b, model.p.b->buf, sizeof model.b);
        }
    }
}

/* Each WRITE of two pieces takes the place in the send queue that the last one
 * had, as it does after 2^32 requests. */
static void
test_direct_copy_starts_anew(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL) && becomes_direct(&p, p.b->mr));
    for (uint32_t i = 1; i <= 3; i++) {
        struct conf_wr wr = write_to(&p, p.b->mr, 0);
        size_t size = (size_t) i * 8192;

        wr.n_sge = 2;
        wr.sge[1] = conf_sge(p.a, p.a->buf + 8, size - 8);
        conf_fill(p.a->buf, size, i);
        REQUIRE(!conf_post(p.qa, &wr) && conf_expect(p.a, 0, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf, size, i));
        qp_lock(p.qa);
        p.qa->sq.head = p.qa->sq.sent = --p.qa->sq.tail;
        qp_unlock_idle(p.qa);
    }
}

/* The receiver copies a large SEND from the sender's region. */
static void
test_direct_large_send(void)
{
    uint64_t end_ns = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    const size_t size = 1000 * 1000;
    struct conf_pair p;

    SKIP_IF(conf_mode->ring_owners, "the sender offers no memory");
    REQUIRE(conf_pair_open(&p, NULL));
    for (uint32_t seed = 1; conf_count_direct(p.b) < 64; seed++) {
        conf_fill(p.a->buf + 5, size, seed);
        REQUIRE(!conf_recv(p.qb, 1, p.b->buf + 3, size));
        REQUIRE(!conf_send(p.qa, 2, p.a->buf + 5, size));
        REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
        REQUIRE(conf_expect(p.a, 2, WC_SUCCESS));
        REQUIRE(conf_is_filled(p.b->buf + 3, size, seed));
        REQUIRE(clock_now_ns() < end_ns);
    }
}

/* A SEND that waits for a receive names a region that then goes away. */
static void
test_direct_stale_reference(void)
{
    const size_t size = 256 << 10;
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL) && becomes_direct(&p, p.b->mr));

    struct mr *mr = conf_mr(p.a, p.a->buf, size, RIGHTS);
    REQUIRE(mr != NULL);
    REQUIRE(!conf_post(p.qa, &(struct conf_wr) {
        .wr_id = 2, .opcode = WR_SEND, .flags = WR_SIGNALED, .n_sge = 1,
        .sge = { { (uintptr_t) p.a->buf, size, mr->key } } }));
    REQUIRE(!conf_mr_dereg(p.a, mr));
    memset(p.a->buf, 0x11, size);
    REQUIRE(!conf_recv(p.qb, 1, p.b->buf, size));

    struct wc wc;
    REQUIRE(conf_wait(p.a, &wc, conf_ms(2000)));
    CU_ASSERT(conf_is_byte(p.b->buf, size, 0));
}

/* Has 'change' take something from the target, and returns the status of the
 * next WRITE, which must leave the memory alone. */
static int
write_after(bool (*change)(struct conf_pair *, struct mr *))
{
    struct conf_pair p;
    struct wc wc;

    if (!conf_pair_open(&p, NULL)) {
        return -1;
    }
    struct mr *mr = conf_mr(p.b, p.b->buf, 1 << 20, RIGHTS);
    if (!mr || !becomes_direct(&p, mr)) {
        return -1;
    }
    const struct conf_wr wr = write_to(&p, mr, 0);
    memset(p.a->buf, 0x77, 8);
    return change(&p, mr) && !conf_post(p.qa, &wr)
           && conf_wait(p.a, &wc, conf_ms(4000))
           && conf_is_byte(p.b->buf, 8, 0) ? (int) wc.status : -1;
}

static bool
deregister(struct conf_pair *p, struct mr *mr)
{
    return !conf_mr_dereg(p->b, mr);
}

static bool
take_right(struct conf_pair *p, struct mr *mr)
{
    const struct qp_attr attr = { .access = ACCESS_REMOTE_READ };

    return !conf_modify(p->qb, &attr, QP_ACCESS_FLAGS);
}

static bool
fail_qp(struct conf_pair *p, struct mr *mr)
{
    const struct qp_attr attr = { .state = QPS_ERR };

    return !conf_modify(p->qb, &attr, QP_STATE);
}

static bool
destroy_qp(struct conf_pair *p, struct mr *mr)
{
    conf_qp_destroy(p->b, p->qb);
    return true;
}

static void
test_direct_ends_with_its_rights(void)
{
    CU_ASSERT_EQUAL(write_after(deregister), WC_REM_ACCESS_ERR);
    CU_ASSERT_EQUAL(write_after(take_right), WC_REM_ACCESS_ERR);
    CU_ASSERT_EQUAL(write_after(fail_qp), WC_RETRY_EXC_ERR);
    CU_ASSERT_EQUAL(write_after(destroy_qp), WC_RETRY_EXC_ERR);
}

static void
test_direct_keeps_to_the_domain(void)
{
    struct pd *pd = NULL;
    struct mr *mr = NULL;
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL) && becomes_direct(&p, p.b->mr));

    const struct mr_extent extent = { p.b->buf, 1 << 20 };
    REQUIRE(!pd_alloc(p.b->device, NULL, &pd));
    REQUIRE(!mr_reg(pd, &extent, 1, (uintptr_t) extent.base, RIGHTS, 0, NULL,
                    &mr));

    const struct conf_wr wr = write_to(&p, mr, 0);
    CU_ASSERT(!conf_post(p.qa, &wr) && conf_expect(p.a, 0, WC_REM_ACCESS_ERR));
    CU_ASSERT(!mr_dereg(mr) && !pd_dealloc(pd));
}

const struct conf_case direct_cases[] = {
    CASE(test_direct_matches_model, NOT_LOSSY | NOT_RELOADED),
    CASE_NOT_VM(test_direct_path_changes, ON_DIRECT, "the path suite has it"),
    CASE_NOT_VM(test_direct_copy_starts_anew, ON_DIRECT, VM_CALLS_CORE),
    CASE(test_direct_large_send, ON_DIRECT | NOT_RELOADED),
    CASE(test_direct_stale_reference, ON_DIRECT | NOT_RELOADED),
    CASE(test_direct_ends_with_its_rights, ON_DIRECT | NOT_RELOADED),
    CASE_NOT_VM(test_direct_keeps_to_the_domain, ON_DIRECT, VM_CALLS_CORE),
    { NULL },
};
