/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The verbs core above the memcpy path, with a peer that puts any messages and
 * words where the core looks next: two honest ends (hostile.h) work
 * meanwhile.  No byte may change but those that were granted. */

#include "fuzz/fuzz.h"

#include <sched.h>
#include <stdatomic.h>
#include <sys/mman.h>

#include "conformance/hostile/hostile.h"
#include "verbs/device-private.h"
#include "wire/chan-msg.h"

#define CONNECT_MS 20000

static struct hostile_end ends[2];

/* What the ends' harness asserts, without CUnit around it. */
CU_BOOL
CU_assertImplementation(CU_BOOL value, unsigned int line,
                        const char *condition, const char *file,
                        const char *function, CU_BOOL fatal)
{
    FUZZ_CHECK(value);
    return value;
}

static void
at_end(void)
{
    hostile_end_close(&ends[0]);
    hostile_end_close(&ends[1]);
    fake_agent_destroy(conf_agent);
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    static const struct conf_mode mode = { .name = "memcpy" };

    conf_mode = &mode;
    conf_is_busy = true;        /* libFuzzer looks for leaks at any time. */
    conf_shm_hook = hostile_keep_shm;
    conf_agent = fake_agent_create();
    fake_agent_set_max_lanes(conf_agent, 1);
    FUZZ_CHECK(hostile_end_open(&ends[0], 0));
    FUZZ_CHECK(hostile_end_open(&ends[1], 1));
    atexit(at_end);
    return 0;
}

/* Connects the ends, if they are not, or failed before.  Those that did not
 * are used again: connecting takes much longer than an input. */
static void
connect_ends(void)
{
    static bool connected;
    uint64_t deadline = clock_now_ns() + CONNECT_MS * CLOCK_NS_PER_MS;

    if (connected && !hostile_end_failed(&ends[0])
        && !hostile_end_failed(&ends[1])) {
        return;
    }
    connected = true;

    if (hostile_end_is_dead(&ends[0]) || hostile_end_is_dead(&ends[1])) {
        hostile_end_close(&ends[1]);
        hostile_drop_shm();
        FUZZ_CHECK(hostile_end_open(&ends[1], 1));
    }
    FUZZ_CHECK(hostile_ends_connect(ends));
    while ((!hostile_end_is_bound(&ends[0])
            || !hostile_end_is_bound(&ends[1]))
           && !hostile_end_failed(&ends[0])
           && !hostile_end_failed(&ends[1])) {
        FUZZ_CHECK(clock_now_ns() < deadline);
        sched_yield();
    }
}

static uint64_t
some_address(const struct hostile_end *end, struct fuzz_input *in,
             uint32_t *keyp)
{
    const struct mr *mrs[] = { end->granted_mr, end->granted_mr,
                               end->readable_mr, end->local_mr[0],
                               end->local_mr[1], NULL };
    const struct mr *mr = mrs[fuzz_u8(in) % 6];

    if (!mr) {
        *keyp = fuzz_u32(in);
        return fuzz_u64(in);
    }
    *keyp = mr->key;
    return mr->iova + (int16_t) fuzz_u32(in);
}

/* What stands before the payload of a datagram: right, but for a word that the
 * input may have otherwise. */
static void
some_deth(const struct hostile_end *end, struct fuzz_input *in, uint8_t how,
          uint32_t length, uint64_t ext[6])
{
    struct chan_deth deth;

    hostile_end_deth(end, how & 128, &deth);
    memcpy(ext, &deth, sizeof deth);
    ext[5] = length % CHAN_POOL_GRANULES;
    if (how & 16) {
        uint8_t i = fuzz_u8(in) % 6;
        ext[i] = fuzz_u64(in);
    }
}

/* Puts a message where 'victim' looks next; its numbers are those expected, as
 * far as the input does not want others. */
static void
put_message(const struct hostile_end *end, const struct qp *victim,
            struct fuzz_input *in)
{
    uint64_t ext[6] = { 0 }, phase;
    _Atomic uint64_t *slot = hostile_end_next(end, victim, &phase);
    uint8_t op = fuzz_u8(in), how = fuzz_u8(in), flags = fuzz_u8(in);
    uint32_t length = fuzz_u32(in), key;

    if (!slot) {
        return;
    }
    length %= how & 1 ? 1u << 24 : 400;
    flags = how & 2 ? flags : (flags & (CHAN_SOLICITED | CHAN_POOL
                                        | CHAN_ACK_REQ))
                              | CHAN_FIRST | CHAN_LAST;
    op %= how & 4 ? 128 : CHAN_OP_ATOMIC_RESP + 1;
    if (victim->ud) {
        op = how & 4 ? op : CHAN_OP_UD + op % 2;
        some_deth(end, in, how, length, ext);
    } else {
        ext[0] = some_address(end, in, &key);
        ext[1] = (uint64_t) (how & 8 ? fuzz_u32(in) : length) << 32 | key;
        ext[2] = how & 16 ? fuzz_u64(in) : length % CHAN_POOL_GRANULES;
        ext[3] = how & 16 ? fuzz_u64(in) : 0;
    }
    for (unsigned int i = 0; i < 6; i++) {
        atomic_store(slot + 2 + i, ext[i]);
    }
    uint32_t psn = op >= CHAN_OP_ACK ? victim->sq.acked + 1
                                     : victim->resp.psn;
    uint32_t acked = victim->sq.acked;
    uint8_t syndrome = op == CHAN_OP_ACK ? 0 : binding_own(&victim->binding);
    if (op == CHAN_OP_ACK) {
        psn = binding_own(&victim->binding);
    }
    if (how & 32) {
        psn += fuzz_u8(in) - 8;
        acked += fuzz_u8(in) - 8;
        syndrome = fuzz_u8(in);
    }
    atomic_store(slot + 1, chan_w1(psn & CHAN_PSN_MASK, syndrome,
                                   acked & CHAN_PSN_MASK));
    atomic_store(slot, (chan_w0(op, length & 0xffffff, flags,
                                how & 64 ? fuzz_u32(in) & CHAN_QPN_MASK
                                : victim->ud && how & 128 ? CHAN_QPN_MCAST
                                : victim->qpn)
                        & ~(UINT64_C(1) << 63)) | phase);
}

static void
put_word(const struct hostile_end *end, const struct qp *victim,
         struct fuzz_input *in)
{
    uint64_t phase;
    _Atomic uint64_t *word = hostile_end_next(end, victim, &phase);
    uint8_t how = fuzz_u8(in);
    struct chan_dir *dir = &atomic_load(&hostile_shm)->dir[how & 1];

    if (how & 2) {
        atomic_store(&dir->consumed, fuzz_u64(in));
    } else if (how & 4) {
        atomic_store(&dir->asleep, fuzz_u32(in));
    } else if (word) {
        word += how / 8;
        if ((uint8_t *) word < (uint8_t *) (atomic_load(&hostile_shm) + 1)) {
            atomic_store(word, fuzz_u64(in));
        }
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };

    connect_ends();
    for (unsigned int steps = 0; in.left && steps < 200; steps++) {
        uint8_t op = fuzz_u8(&in);
        struct hostile_end *end = &ends[op & 1];
        const struct qp *victim = end->qps[op / 2 % HOSTILE_QPS];

        switch (op / 8 % 8) {
        case 0: case 1: case 2:
            put_message(end, victim, &in);
            break;
        case 3:
            put_word(end, victim, &in);
            break;
        default:
            hostile_end_work(end, &ends[!(op & 1)], fuzz_u64(&in));
            break;
        }
        if (op & 128) {         /* Else several lie there at once. */
            conf_pump();
        }
    }
    conf_pump();
    FUZZ_CHECK(hostile_end_is_intact(&ends[0]));
    FUZZ_CHECK(hostile_end_is_intact(&ends[1]));
    return 0;
}
