/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What an RDMA device does otherwise than the software paths, or beside
 * them. */

#include <arpa/inet.h>
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "conformance/harness/conf-mw.h"
#include "hca/shadow-private.h"
#include "support/fake-ibverbs/fake.h"
#include "verbs/device-private.h"

#define ALL_ACCESS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                    | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC)

/* By shared memory, by a stream and by the device. */
#define N_PATHS 3

/* Gives 'b' a QP for each path, and an endpoint with 'size' bytes that reaches
 * it so. */
static bool
open_by_all_paths(struct conf_ep *b, size_t size, const struct conf_opts *opts,
                  struct conf_pair pairs[N_PATHS])
{
    static const enum fake_streams by[N_PATHS] = { FAKE_NO_STREAMS, FAKE_TCP,
                                                   FAKE_HCA };
    static const enum port_path path[N_PATHS] = {
        PORT_PATH_MEMCPY, PORT_PATH_TCP, PORT_PATH_HCA,
    };

    for (int i = 0; i < N_PATHS; i++) {
        struct conf_pair ends = { .a = conf_ep_open(1 + i, size), .b = b };
        fake_agent_set_streams(conf_agent, by[i]);
        if (!ends.a || !conf_pair_more(&ends, &pairs[i], opts)
            || !conf_roundtrip(&pairs[i])
            || atomic_load(&pairs[i].qa->lane)->path != path[i]) {
            fprintf(stderr, "  path %d of %d\n", i, N_PATHS);
            return false;
        }
    }
    return true;
}

/* Adds by several paths to one counter, at the same time. */
#define PER_ADDER 1500
#define WINDOW 8

struct adder {
    pthread_t thread;
    struct conf_pair p;
    uint32_t rkey;
    uint64_t *target;
    uint64_t deadline_ns;
    uint32_t n_done, n_bad;
};

static void *
adder_main(void *adder_)
{
    struct adder *a = adder_;
    uint64_t *results = (uint64_t *) (void *) a->p.a->buf;
    uint32_t n_posted = 0;

    while (a->n_done < PER_ADDER && !a->n_bad
           && clock_now_ns() < a->deadline_ns) {
        struct wc wc[WINDOW];
        while (n_posted < PER_ADDER && n_posted - a->n_done < WINDOW) {
            a->n_bad += conf_post(a->p.qa, &(struct conf_wr) {
                .wr_id = n_posted, .opcode = WR_ATOMIC_FETCH_AND_ADD,
                .flags = WR_SIGNALED, .compare_add = 1, .n_sge = 1,
                .sge = { conf_sge(a->p.a, &results[n_posted], 8) },
                .remote_addr = (uintptr_t) a->target, .rkey = a->rkey }) != 0;
            n_posted++;
        }
        int n = cq_poll(a->p.a->cq, WINDOW, wc);
        for (int i = 0; i < n; i++) {
            a->n_bad += wc[i].status != WC_SUCCESS;
            a->n_done++;
        }
        if (!n) {
            sched_yield();
        }
    }
    return NULL;
}

/* Did the adders get each of the values that there were once? */
static bool
is_exact(struct adder adders[N_PATHS])
{
    static bool seen[N_PATHS * PER_ADDER];

    memset(seen, 0, sizeof seen);
    for (int i = 0; i < N_PATHS; i++) {
        const uint64_t *results = (uint64_t *) (void *) adders[i].p.a->buf;
        for (int j = 0; j < PER_ADDER; j++) {
            if (results[j] >= sizeof seen || seen[results[j]]) {
                fprintf(stderr, "  adder %d, add %d: got %llu\n", i, j,
                        (unsigned long long) results[j]);
                return false;
            }
            seen[results[j]] = true;
        }
    }
    return true;
}

/* The device begins when the others are at it. */
static void
test_atomics_by_all_paths_add_up(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *b = conf_ep_open(0, 4096);
    struct adder adders[N_PATHS];
    struct conf_pair pairs[N_PATHS];

    REQUIRE(b != NULL);
    struct mr *mr = conf_mr(b, b->buf, 4096, ALL_ACCESS);
    REQUIRE(mr != NULL);
    opts.access = ALL_ACCESS;
    opts.rd_atomic = opts.dest_rd_atomic = WINDOW;
    REQUIRE(open_by_all_paths(b, 65536, &opts, pairs));
    for (int i = 0; i < N_PATHS; i++) {
        adders[i] = (struct adder) {
            .p = pairs[i], .rkey = mr->key,
            .target = (uint64_t *) (void *) (b->buf + 1024),
            .deadline_ns = clock_now_ns() + conf_ms(20000) * CLOCK_NS_PER_MS,
        };
    }
    for (int i = 0; i < N_PATHS; i++) {
        REQUIRE(!pthread_create(&adders[i].thread, NULL, adder_main,
                                &adders[i]));
    }
    for (int i = 0; i < N_PATHS; i++) {
        pthread_join(adders[i].thread, NULL);
    }
    for (int i = 0; i < N_PATHS; i++) {
        REQUIRE(adders[i].n_done == PER_ADDER && !adders[i].n_bad);
    }
    REQUIRE(*adders[0].target == N_PATHS * PER_ADDER);
    REQUIRE(is_exact(adders));
    REQUIRE(atomic_load(&mr->executor) != NULL);
}

/* Adds 1 to the first word of 'b'. */
static bool
post_addition(const struct conf_pair *p, const struct mr *mr)
{
    return !conf_post(p->qa, &(struct conf_wr) {
        .wr_id = 1, .opcode = WR_ATOMIC_FETCH_AND_ADD, .flags = WR_SIGNALED,
        .compare_add = 1, .n_sge = 1, .sge = { conf_sge(p->a, p->a->buf, 8) },
        .remote_addr = (uintptr_t) p->b->buf, .rkey = mr->key });
}

/* The device that executes for all paths stops: those that are by others wait
 * for it, and go on without it when it is gone. */
static void
test_atomics_outlive_the_device(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *b = conf_ep_open(0, 4096);
    struct conf_pair pairs[N_PATHS];

    SKIP_ON_REAL_HCA();
    REQUIRE(b != NULL);
    const _Atomic uint64_t *sum = (const void *) b->buf;
    struct mr *mr = conf_mr(b, b->buf, 4096, ALL_ACCESS);
    REQUIRE(mr != NULL);
    opts.access = ALL_ACCESS;
    opts.rd_atomic = opts.dest_rd_atomic = WINDOW;
    REQUIRE(open_by_all_paths(b, 4096, &opts, pairs));
    REQUIRE(post_addition(&pairs[2], mr));
    REQUIRE(conf_expect(pairs[2].a, 1, WC_SUCCESS));
    REQUIRE(atomic_load(&mr->executor) != NULL);

    fake_set_wire(FAKE_WIRE_CUT);
    REQUIRE(post_addition(&pairs[0], mr));
    REQUIRE(conf_quiet(pairs[0].a, 600));
    fake_set_wire(FAKE_WIRE_UP);
    REQUIRE(conf_expect(pairs[0].a, 1, WC_SUCCESS));
    REQUIRE(atomic_load(sum) == 2);

    fake_set_wire(FAKE_WIRE_CUT);
    fake_break(FAKE_BREAK_MODIFY_QP);
    fake_raise(IBV_EVENT_DEVICE_FATAL);
    for (int i = 0; i < 100 && atomic_load(&mr->executor); i++) {
        REQUIRE(conf_quiet(b, conf_ms(5)));     /* It has to hear of it. */
    }
    for (int i = 0; i < 2; i++) {
        REQUIRE(post_addition(&pairs[i], mr));
        REQUIRE(conf_expect(pairs[i].a, 1, WC_SUCCESS));
        REQUIRE(atomic_load(sum) == 3u + i);
    }
}

/* Endpoints of no port may be adding from when they know the region's key,
 * which is the device's own: it also executes for ports, from the start. */
static void
test_atomics_on_a_native_region(void)
{
    struct conf_opts opts = conf_default_opts();
    struct fake_counts before, after;
    struct conf_pair p;

    fake_agent_set_native(conf_agent, true);
    fake_agent_set_streams(conf_agent, FAKE_NO_STREAMS);
    opts.access = ALL_ACCESS;
    opts.rd_atomic = opts.dest_rd_atomic = WINDOW;
    REQUIRE(conf_pair_open(&p, &opts) && conf_roundtrip(&p));
    struct conf_pair back = { .a = p.b, .b = p.a, .qa = p.qb, .qb = p.qa };
    struct mr *mr = conf_mr(p.a, p.a->buf, 8, ALL_ACCESS);
    REQUIRE(p.a->device->hca->native && mr);
    *(uint64_t *) (void *) p.a->buf = 41;
    before = fake_count();
    REQUIRE(post_addition(&back, mr));
    REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
    after = fake_count();
    REQUIRE(*(uint64_t *) (void *) p.a->buf == 42);
    if (!getenv("PVRDMA_TEST_HCA")) {
        REQUIRE(after.n_sends == before.n_sends + 1);
        /* What it refuses is not asked for again, and again. */
        fake_break(FAKE_BREAK_ATOMIC);
        REQUIRE(post_addition(&back, mr));
        REQUIRE(conf_expect(p.b, 1, WC_REM_OP_ERR));
    }
}

/* SENDs by several paths to one completion queue, at the same time. */
#define AT_LEAST 400
#define N_SLOTS 16
#define SLOT 16384

struct sender {
    pthread_t thread;
    struct conf_pair p;
    uint32_t seed;              /* Of its data. */
    uint64_t deadline_ns;
    uint32_t n_posted, n_bad;
    _Atomic uint32_t n_received;
    _Atomic bool is_enough, has_ended;
};

/* Of the SEND with this number: most are short, some take several packets. */
static uint32_t
size_of(uint32_t number)
{
    return number % 4 ? number * 37 % 256 : number * 977 % SLOT;
}

static uint8_t *
recv_slot(const struct sender *s, uint32_t number)
{
    return s->p.b->buf + (s->seed * N_SLOTS + number % N_SLOTS) * SLOT;
}

static void
send_next(struct sender *s)
{
    uint32_t i = s->n_posted++;
    uint8_t *p = s->p.a->buf + i % N_SLOTS * SLOT;

    conf_fill(p, size_of(i), s->seed + i * N_PATHS);
    s->n_bad += conf_post(s->p.qa, &(struct conf_wr) {
        .wr_id = i, .opcode = WR_SEND_WITH_IMM, .imm = i,
        .flags = WR_SIGNALED, .n_sge = size_of(i) != 0,
        .sge = { conf_sge(s->p.a, p, size_of(i)) } }) != 0;
}

/* Sends until it is told that it is enough, and never more than there are
 * receives for. */
static void *
sender_main(void *sender_)
{
    struct sender *s = sender_;
    uint32_t n_done = 0;

    while (!s->n_bad && clock_now_ns() < s->deadline_ns) {
        struct wc wc;
        bool is_enough = atomic_load(&s->is_enough);
        if (is_enough && n_done == s->n_posted) {
            break;
        }
        if (!is_enough && s->n_posted - n_done < N_SLOTS
            && s->n_posted - atomic_load(&s->n_received) < N_SLOTS) {
            send_next(s);
        }
        if (cq_poll(s->p.a->cq, 1, &wc)) {
            s->n_bad += wc.status != WC_SUCCESS || wc.wr_id != n_done++;
        } else {
            sched_yield();
        }
    }
    atomic_store(&s->has_ended, true);
    return NULL;
}

/* Is this what its QP has to receive next? */
static bool
take_received(struct sender senders[N_PATHS], const struct wc *wc)
{
    struct sender *s = senders;

    while (s < &senders[N_PATHS] && s->p.qb->qpn != wc->qp_num) {
        s++;
    }
    if (s == &senders[N_PATHS]) {
        return false;
    }
    uint32_t i = atomic_load(&s->n_received);
    uint8_t *p = recv_slot(s, i);
    if (wc->status || wc->opcode != WC_RECV || wc->wr_id != i || wc->imm != i
        || wc->byte_len != size_of(i)
        || !conf_is_filled(p, wc->byte_len, s->seed + i * N_PATHS)
        || conf_recv(s->p.qb, i + N_SLOTS, p, SLOT)) {
        fprintf(stderr, "  path %u: %u came as %llu, status %u\n", s->seed, i,
                (unsigned long long) wc->wr_id, wc->status);
        return false;
    }
    atomic_store(&s->n_received, i + 1);
    return true;
}

/* Takes all that is sent.  Nobody stops before everybody has sent enough: a
 * path that is fast must not keep the others out of the queue. */
static bool
receive_all(struct sender senders[N_PATHS])
{
    struct wc wc;

    for (;;) {
        bool is_enough = true, is_over = true;
        for (int i = 0; i < N_PATHS; i++) {
            struct sender *s = &senders[i];
            uint32_t n = atomic_load(&s->n_received);
            is_enough = is_enough && n >= AT_LEAST;
            is_over = is_over && atomic_load(&s->has_ended)
                      && n == s->n_posted;
        }
        for (int i = 0; is_enough && i < N_PATHS; i++) {
            atomic_store(&senders[i].is_enough, true);
        }
        if (is_over) {
            return is_enough;
        }
        if (conf_wait(senders[0].p.b, &wc, 1)
            ? !take_received(senders, &wc)
            : clock_now_ns() > senders[0].deadline_ns) {
            return false;
        }
    }
}

static void
test_one_cq_for_all_paths(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_ep *b = conf_ep_open(0, N_PATHS * N_SLOTS * SLOT);
    struct conf_pair pairs[N_PATHS];
    struct sender senders[N_PATHS];

    REQUIRE(b && open_by_all_paths(b, N_SLOTS * SLOT, &opts, pairs));
    for (uint32_t i = 0; i < N_PATHS; i++) {
        senders[i] = (struct sender) {
            .p = pairs[i], .seed = i,
            .deadline_ns = clock_now_ns() + conf_ms(20000) * CLOCK_NS_PER_MS,
        };
        pairs[i].a->deaf = true;        /* Its thread polls it. */
        for (uint32_t j = 0; j < N_SLOTS; j++) {
            REQUIRE(!conf_recv(pairs[i].qb, j, recv_slot(&senders[i], j),
                               SLOT));
        }
    }
    for (int i = 0; i < N_PATHS; i++) {
        REQUIRE(!pthread_create(&senders[i].thread, NULL, sender_main,
                                &senders[i]));
    }
    bool is_right = receive_all(senders);
    for (int i = 0; i < N_PATHS; i++) {
        pthread_join(senders[i].thread, NULL);
        CU_ASSERT(!senders[i].n_bad);
    }
    REQUIRE(is_right && conf_quiet(b, 20));
}

static bool
post_key(struct windowed *w, uint64_t wr_id, enum wr_opcode opcode,
         uint32_t imm)
{
    return !conf_recv(w->p.qb, wr_id, w->p.b->buf, 64)
           && !conf_post(w->p.qa, &(struct conf_wr) {
               .wr_id = wr_id, .opcode = opcode, .imm = imm,
               .flags = WR_SIGNALED, .n_sge = 1,
               .sge = { conf_sge(w->p.a, w->p.a->buf, 32) } });
}

/* Does 'w''s receive 'wr_id' complete so? */
static bool
got_key(struct windowed *w, uint64_t wr_id, uint32_t flags, uint32_t imm)
{
    struct wc wc;

    return conf_expect(w->p.a, wr_id, WC_SUCCESS)
           && conf_wait(w->p.b, &wc, conf_ms(4000)) && wc.wr_id == wr_id
           && !wc.status && wc.opcode == WC_RECV && wc.byte_len == 32
           && wc.wc_flags == flags && wc.imm == imm;
}

static bool
is_on_device(const struct conf_pair *p)
{
    return conf_path(p->qa) == PORT_PATH_HCA
           && conf_path(p->qb) == PORT_PATH_HCA;
}

/* A SEND with invalidate takes its pair off the offload, in order. */
static void
test_send_with_invalidate_leaves(void)
{
    struct windowed w;
    uint32_t key = 0;

    REQUIRE(conf_windowed_open(&w, QP_RC, MW_TYPE_2));
    for (int i = 0; i < 5; i++) {
        REQUIRE(conf_bind_usual(&w, RIGHTS));   /* Free again, if i. */
        key = mw_key(w.mw);
        REQUIRE(post_key(&w, 1, WR_SEND_WITH_IMM, htonl(key)));
        REQUIRE(post_key(&w, 2, WR_SEND_WITH_INV, key));
        REQUIRE(post_key(&w, 3, WR_SEND_WITH_IMM, htonl(key)));
        REQUIRE(got_key(&w, 1, WC_WITH_IMM, htonl(key)));
        REQUIRE(got_key(&w, 2, WC_WITH_INV, key));
        REQUIRE(got_key(&w, 3, WC_WITH_IMM, htonl(key)));
    }
    REQUIRE(conf_path(w.p.qa) == PORT_PATH_TCP);
    REQUIRE(!conf_post_rdma(w.p.a, w.p.qa, WR_RDMA_WRITE, 8,
                            (uintptr_t) w.p.b->buf + AT, key, 4));
    REQUIRE(conf_expect(w.p.a, 4, WC_REM_ACCESS_ERR));
    REQUIRE(conf_mr_dereg(w.p.b, w.mr) == 0);
}

/* Do all QPs of the device send as 'opts' say? */
static bool
device_has_class(const struct conf_opts *opts)
{
    uint32_t n = 0, n_right = 0;

    pthread_mutex_lock(&fake_mutex);
    for (size_t i = 0; i < FAKE_MAX_QPS; i++) {
        if (fake_qps[i]) {
            const struct ibv_ah_attr *ah = &fake_qps[i]->attr.ah_attr;
            n++;
            n_right += ah->sl == opts->sl
                       && ah->grh.traffic_class == opts->traffic_class
                       && ah->grh.flow_label == opts->flow_label;
        }
    }
    pthread_mutex_unlock(&fake_mutex);
    return n >= 2 && n_right == n;
}

/* Switches tell by it which packets they must not drop. */
static void
test_traffic_class_reaches_the_device(void)
{
    static const enum qp_type types[] = { QP_RC, QP_UC };

    SKIP_ON_REAL_HCA();
    for (int i = 0; i < 2; i++) {
        struct conf_opts opts = conf_default_opts();
        struct conf_pair p;

        opts.type = types[i];
        opts.sl = 3;
        opts.traffic_class = 106;
        opts.flow_label = 0xfedcb;
        REQUIRE(conf_pair_open(&p, &opts) && conf_uc_reach(p.qa, p.qb));
        REQUIRE(is_on_device(&p) && device_has_class(&opts));
        conf_cleanup();
    }
}

const struct conf_case hca_cases[] = {
    CASE(test_traffic_class_reaches_the_device, ON_HCA),
    CASE(test_send_with_invalidate_leaves, ON_HCA),
    CASE(test_atomics_by_all_paths_add_up, ON_HCA),
    CASE(test_atomics_outlive_the_device, ON_HCA),
    CASE(test_atomics_on_a_native_region, ON_HCA),
    CASE(test_one_cq_for_all_paths, ON_HCA),
    { NULL, NULL, ON_ALL },
};
