/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A peer that scribbles on the memory it shares with us.
 *
 * Victims are processes of their own.  In each, two honest ends (hostile.h)
 * work over one channel, while words of the channel's memory are overwritten:
 * between their steps, or by a thread at any time.  QPs may fail and the
 * channel may end; both are then made anew.  But no byte outside what was
 * granted may change, the process must not crash (nor a sanitizer have
 * anything to say), and a witness, another process that one of the two ends
 * exchanges messages with all the time over a channel of its own, must not
 * notice.
 *
 * What is written comes from a fixed seed: a sweep over each word of rings,
 * control lines and pools, with 0, all ones, a flipped bit and any value; and
 * words, or whole messages, where the victim looks next. */

#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "conformance/hostile/hostile.h"
#include "verbs/device-private.h"
#include "wire/chan-msg.h"

#define N_VICTIMS 4             /* Processes, one after the other... */
#define N_VICTIMS_FULL 50
#define PER_VICTIM 36000        /* ...and scribbles in each. */
#define PER_VICTIM_FULL 200000
#define STEPS 4                 /* Of the ends, and then... */
#define BURST 4                 /* ...so many scribbles. */
#define BURST_FULL 16
#define ROUNDS 32               /* With a thread: for each of its bursts... */
#define MAX_AHEAD 256           /* ...and so many more or less. */
#define VICTIM_MS 600000        /* None of them may take longer. */

/* What the victim's process and ours know of each other. */
struct shared {
    _Atomic uint32_t ready;     /* The victim's end of its witness' pair. */
    uint32_t victim_qpn, witness_qpn;
    uint32_t n_witnessed;       /* Messages that the victim received. */
    _Atomic uint64_t n_scribbles;
    _Atomic uint32_t n_channels;        /* That came to their end. */
    _Atomic uint32_t n_good;    /* Requests and receives that completed. */
    uint64_t n_wanted, seed;
    uint64_t sweep;             /* Where the sweep goes on, and went to. */
    bool thread;                /* Scribbles come at any time. */
};

/* Scribbling. */

struct scribbler {
    uint64_t seed;
    uint64_t sweep;             /* Words done. */
    struct hostile_end *ends;   /* Both. */
    struct shared *shared;

    /* With a thread. */
    _Atomic bool stop;
    _Atomic uint64_t n_rounds;          /* Of the ends... */
    _Atomic uint64_t n_bursts;          /* ...and of the thread's. */
};

static uint64_t
rnd(uint64_t *seed)
{
    *seed ^= *seed << 13;
    *seed ^= *seed >> 7;
    *seed ^= *seed << 17;
    return *seed;
}

static void
scribble(struct scribbler *s, _Atomic uint64_t *word, uint64_t value)
{
    atomic_store(word, value);
    atomic_fetch_add(&s->shared->n_scribbles, 1);
}

/* Words of a direction: of ring and control line, and of its pool. */
#define N_HEAD ((offsetof(struct chan_dir, asleep) + 8) / sizeof(uint64_t))
#define N_POOL (CHAN_POOL_SIZE / sizeof(uint64_t))

/* The long run is made once, where a sanitizer sees each stray access. */
static bool
is_thorough(void)
{
    return conf_is_full() && conf_is_sanitized() && !conf_mode->direct_ports;
}

/* Of so many words of a sweep the last one is of a pool: in a short run, the
 * sweep gets round rings and control lines; with --full round pools, too. */
static unsigned int
words_per_pool_word(void)
{
    return is_thorough() ? 4 : 16;
}

/* Was each word there is to be swept? */
static bool
is_swept(uint64_t sweep)
{
    uint64_t n_rounds = sweep / 8 / words_per_pool_word();

    return n_rounds * (words_per_pool_word() - 1) >= N_HEAD
           && (!is_thorough() || n_rounds >= N_POOL);
}

/* The next word of the sweep, of either direction in turn; each four times,
 * with another kind of value. */
static void
scribble_sweep(struct scribbler *s)
{
    uint64_t k = s->sweep++;
    struct chan_dir *dir = &atomic_load(&hostile_shm)->dir[k / 4 % 2];
    _Atomic uint64_t *words = (_Atomic uint64_t *) (void *) dir;
    unsigned int per_round = words_per_pool_word();
    size_t round = k / 8 / per_round, i = k / 8 % per_round;
    _Atomic uint64_t *word = i == per_round - 1
        ? (_Atomic uint64_t *) (void *) dir->pool + round * 7919 % N_POOL
        : words + (round * (per_round - 1) + i) % N_HEAD;
    uint64_t live = atomic_load(word);

    scribble(s, word, k % 4 == 0 ? 0 : k % 4 == 1 ? UINT64_MAX
                      : k % 4 == 2 ? live ^ UINT64_C(1) << rnd(&s->seed) % 64
                      : rnd(&s->seed));
}

/* An address and a key, which may or may not be ones that a peer may use. */
static uint64_t
some_address(const struct hostile_end *end, uint64_t r, uint32_t *keyp)
{
    const struct mr *mrs[] = { end->granted_mr, end->granted_mr,
                               end->granted_mr, end->readable_mr,
                               end->local_mr[0], end->local_mr[1] };
    const struct mr *mr = mrs[r % 6];
    uint64_t at = r / 64 % 4 ? r / 256 % HOSTILE_AREA
                  : r / 256 % 2 ? HOSTILE_AREA - r / 512 % 300
                  : -(r / 512 % 300);

    *keyp = r / 8 % 8 ? mr->key : r >> 32;
    return (uint64_t) (uintptr_t) mr->iova + at;
}

/* Extensions as they may follow a header: of a WRITE, READ or atomic. */
static void
some_ext(struct scribbler *s, const struct hostile_end *end,
         uint32_t length, uint64_t ext[4])
{
    uint64_t r = rnd(&s->seed);
    uint32_t key;

    ext[0] = some_address(end, rnd(&s->seed), &key);
    ext[0] &= r % 4 ? ~UINT64_C(7) : UINT64_MAX;
    ext[1] = (uint64_t) (r / 4 % 4 ? length : r / 16 % (3 * HOSTILE_AREA))
             << 32 | key;
    ext[2] = rnd(&s->seed);
    ext[3] = rnd(&s->seed);
}

/* The same for a datagram, which 'head' begins: mostly right. */
static void
some_deth(struct scribbler *s, const struct hostile_end *end, uint64_t *head,
          uint64_t ext[5])
{
    uint64_t r = rnd(&s->seed);
    struct chan_deth deth;

    hostile_end_deth(end, r % 8 == 0, &deth);
    memcpy(ext, &deth, sizeof deth);
    *head |= r % 8 ? 0 : CHAN_QPN_MCAST;
    if (r / 8 % 4 == 0) {
        ext[r / 32 % 5] = rnd(&s->seed);
    }
}

static uint64_t
some_head(struct scribbler *s, const struct qp *victim, uint32_t *lengthp)
{
    static const uint8_t ops[] = {
        CHAN_OP_SEND, CHAN_OP_SEND_IMM, CHAN_OP_SEND_INV, CHAN_OP_WRITE,
        CHAN_OP_WRITE_IMM, CHAN_OP_READ_REQ, CHAN_OP_CMP_SWP,
        CHAN_OP_FETCH_ADD, CHAN_OP_ACK, CHAN_OP_NO_QP, CHAN_OP_READ_RESP,
        CHAN_OP_ATOMIC_RESP, 0, 9, 15, 20, 127,
    };
    static const uint32_t lengths[] = {
        0, 1, 8, 31, 32, 48, 49, 272, 273, 4096, 65535, 65536, 0xffffff,
    };
    uint64_t r = rnd(&s->seed);
    uint32_t qpn = r % 16 ? victim->qpn : r >> 40 & CHAN_QPN_MASK;
    uint8_t op = victim->ud && r >> 61 ? CHAN_OP_UD + r / 16 % 2
                                       : ops[r / 16 % sizeof ops];

    *lengthp = lengths[r / 256 % (sizeof lengths / sizeof lengths[0])];
    return chan_w0(op, *lengthp,
                   (r / 8192 % 8 ? CHAN_FIRST | CHAN_LAST : r >> 32 & 7)
                   | (*lengthp > 272 || r / 65536 % 16 == 0 ? CHAN_POOL : 0),
                   qpn);
}

/* The acknowledgement half of a header, near to what is expected. */
static uint64_t
some_tail(struct scribbler *s, const struct qp *victim, bool answer)
{
    uint64_t r = rnd(&s->seed);
    uint32_t psn = answer ? victim->sq.acked + 1 : victim->resp.psn;
    unsigned int binding = r >> 40 & 1 ? binding_own(&victim->binding) : 0;

    psn += r % 4 ? 0 : r / 8 % 8 - 4;
    return chan_w1(psn & CHAN_PSN_MASK,
                   r / 64 % 4 ? binding : r / 256 % 128,
                   (victim->sq.acked + (r >> 32) % 4) & CHAN_PSN_MASK);
}

/* A whole message, right in most respects, where 'victim' looks next. */
static void
scribble_message(struct scribbler *s, const struct hostile_end *end,
                 const struct qp *victim)
{
    uint64_t ext[6] = { 0 }, phase;
    _Atomic uint64_t *slot = hostile_end_next(end, victim, &phase);
    uint32_t length;

    if (!slot) {
        return;
    }
    uint64_t head = some_head(s, victim, &length);
    bool answer = chan_op(head) >= CHAN_OP_ACK;
    uint32_t ext_size = chan_ext_size(chan_op(head), chan_flags(head));

    some_ext(s, end, length, ext);
    if (ext_size == sizeof(struct chan_deth)) {
        some_deth(s, end, &head, ext);
    }
    if (chan_flags(head) & CHAN_POOL) {
        uint32_t granule = rnd(&s->seed) % (CHAN_POOL_GRANULES + 4);
        memcpy((uint8_t *) ext + ext_size, &granule, sizeof granule);
    }
    for (unsigned int i = 0; i < 6; i++) {
        scribble(s, slot + 2 + i, ext[i]);
    }
    uint64_t tail = some_tail(s, victim, answer);
    if (chan_op(head) == CHAN_OP_ACK && rnd(&s->seed) % 4) {
        tail = chan_w1(binding_own(&victim->binding),
                       rnd(&s->seed) % 4 ? CHAN_ACK : chan_syndrome(tail),
                       chan_acked(tail));
    }
    scribble(s, slot + 1, tail);
    scribble(s, slot, head | phase);
}

/* One word near to where 'victim' looks next, or of a control line. */
static void
scribble_near(struct scribbler *s, const struct hostile_end *end,
              const struct qp *victim)
{
    uint64_t r = rnd(&s->seed), phase;
    _Atomic uint64_t *word = hostile_end_next(end, victim, &phase);
    struct chan_shm *view = atomic_load(&hostile_shm);
    uint32_t unused;

    if (r % 8 == 0 || !word) {
        struct chan_dir *dir = &view->dir[r / 8 % 2];
        word = r / 16 % 2 ? &dir->consumed : (void *) &dir->asleep;
    } else {
        word += r / 8 % 24;
        if ((uint8_t *) word >= (uint8_t *) (view + 1)) {
            return;
        }
    }
    uint64_t live = atomic_load(word);
    const uint64_t values[] = {
        0, UINT64_MAX, live ^ UINT64_C(1) << (r >> 32) % 64, rnd(&s->seed),
        live + 1, live - (r >> 40), some_tail(s, victim, r >> 50 & 1),
        some_head(s, victim, &unused) | phase,
        some_address(end, rnd(&s->seed), &unused),
    };
    scribble(s, word, values[r / 1024 % (sizeof values / sizeof values[0])]);
}

static void
scribble_some(struct scribbler *s)
{
    uint64_t r = rnd(&s->seed);
    const struct hostile_end *end = &s->ends[r % 2];
    const struct qp *victim = end->qps[r / 2 % HOSTILE_QPS];

    switch (r / 8 % 16) {
    case 0:
        scribble_message(s, end, victim);
        break;
    case 1: case 2:
        scribble_near(s, end, victim);
        break;
    default:
        scribble_sweep(s);
        break;
    }
}

static void
scribble_burst(struct scribbler *s)
{
    unsigned int burst = is_thorough() ? BURST_FULL : BURST;

    for (unsigned int i = 0; i < burst; i++) {
        scribble_some(s);
    }
}

/* Scribbles beside the ends, at any time.  Neither gets far ahead of the
 * other, or on a busy machine most of the time would go into work that nobody
 * scribbles on. */
static void *
scribbler_main(void *scribbler)
{
    struct scribbler *s = scribbler;

    while (!atomic_load(&s->stop)) {
        if (atomic_load(&s->n_bursts) * ROUNDS
            > atomic_load(&s->n_rounds) + MAX_AHEAD) {
            sched_yield();
            continue;
        }
        scribble_burst(s);
        atomic_fetch_add(&s->n_bursts, 1);
    }
    return NULL;
}

/* Victims. */

/* Connects both ends, and waits until they are, or one has failed already of
 * what lay in the ring: the other one's QP has no target then. */
static bool
connect_ends(struct hostile_end ends[2])
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;
    bool ok;

    conf_shm_hook = atomic_load(&hostile_shm) ? NULL : hostile_keep_shm;
    ok = hostile_ends_connect(ends);
    while (ok && (!hostile_end_is_bound(&ends[0])
                  || !hostile_end_is_bound(&ends[1]))
           && !hostile_end_failed(&ends[0])
           && !hostile_end_failed(&ends[1])) {
        ok = clock_now_ns() < deadline;
        sched_yield();
    }
    conf_shm_hook = NULL;
    return ok && atomic_load(&hostile_shm);
}

/* Lets both ends do something, and tells the witness. */
static void
run_round(struct scribbler *s, struct witness *w, bool threaded)
{
    for (unsigned int i = 0; i < STEPS; i++) {
        uint64_t r = rnd(&s->seed);
        hostile_end_work(&s->ends[i % 2], &s->ends[!(i % 2)], r);
        witness_run(w, true);
    }
    if (!threaded) {
        scribble_burst(s);
        return;
    }
    uint64_t n = atomic_fetch_add(&s->n_rounds, 1);
    for (unsigned int i = 0; i < 1000; i++) {
        if (n <= atomic_load(&s->n_bursts) * ROUNDS + MAX_AHEAD) {
            break;
        }
        sched_yield();
    }
}

/* Scribbles on one channel until that has ended, or there were enough.
 * Returns false if the ends cannot be connected. */
static bool
run_channel(struct scribbler *s, struct witness *w)
{
    struct shared *shared = s->shared;
    unsigned int n_failed = 0;
    pthread_t thread;
    bool ok = connect_ends(s->ends);

    atomic_store(&s->stop, false);
    atomic_store(&s->n_rounds, 0);
    atomic_store(&s->n_bursts, 0);
    bool threaded = ok && shared->thread
                    && !pthread_create(&thread, NULL, scribbler_main, s);
    while (ok && atomic_load(&shared->n_scribbles) < shared->n_wanted
           && !hostile_end_is_dead(&s->ends[0])
           && !hostile_end_is_dead(&s->ends[1])) {
        run_round(s, w, threaded);
        if (!threaded && (hostile_end_failed(&s->ends[0])
                          || hostile_end_failed(&s->ends[1]))
            && ++n_failed % 16 == 0) {
            ok = connect_ends(s->ends);         /* Anew. */
        }
    }
    if (threaded) {
        atomic_store(&s->stop, true);
        pthread_join(thread, NULL);
    }
    hostile_drop_shm();
    atomic_fetch_add(&shared->n_channels, 1);
    return ok;
}

/* Scribbles as much as is wanted, on one channel after the other. */
static int
scribble_all(struct scribbler *s, struct witness *w)
{
    struct shared *shared = s->shared;
    struct hostile_end *ends = s->ends;
    int status = 0;

    while (!status
           && atomic_load(&shared->n_scribbles) < shared->n_wanted) {
        if (!hostile_end_open(&ends[1], 1)) {
            return 2;
        }
        status = !run_channel(s, w) ? 3
                 : !hostile_end_is_intact(&ends[0])
                   || !hostile_end_is_intact(&ends[1]) ? 4
                 : w->failed ? 5 : 0;
        atomic_fetch_add(&shared->n_good, ends[1].n_done[0]);
        hostile_end_close(&ends[1]);
    }
    return status;
}

/* Exchanges messages with the witness until there were 'n' in all, and nothing
 * is under way.  Returns false if that takes too long. */
static bool
witness_until(struct witness *w, uint32_t n)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    while ((w->n_received < n || w->n_under_way) && !w->failed
           && clock_now_ns() < deadline) {
        witness_run(w, w->n_received < n);
        sched_yield();
    }
    return w->n_received >= n && !w->n_under_way && !w->failed;
}

static int
victim_main(void *shared_)
{
    static struct hostile_end ends[2];
    static struct witness w;
    struct shared *shared = shared_;
    struct scribbler s = { .seed = shared->seed, .ends = ends,
                           .sweep = shared->sweep, .shared = shared };

    /* The witness' QP is one of the first end's device.  Its channel is there
     * before we look for the one to scribble on. */
    if (!hostile_end_open(&ends[0], 0)
        || !witness_open(&w, ends[0].ep, true)) {
        return 1;
    }
    shared->victim_qpn = w.qp->qpn;
    atomic_store(&shared->ready, 1);
    if (!conf_connect(w.qp, 2, shared->witness_qpn, NULL)
        || !witness_until(&w, 10)) {
        return 1;
    }
    int status = scribble_all(&s, &w);
    if (!status && !witness_until(&w, w.n_received + 10)) {
        status = w.failed ? 5 : 6;
    }
    atomic_fetch_add(&shared->n_good, ends[0].n_done[0]);
    shared->sweep = s.sweep;
    shared->n_witnessed = w.n_received;
    hostile_end_close(&ends[0]);
    return status;
}

/* Runs one victim, whose witness we are.  Returns how it exited, -1 if not by
 * itself. */
static int
run_victim(struct shared *shared)
{
    static struct witness w;
    uint64_t deadline = clock_now_ns() + VICTIM_MS * CLOCK_NS_PER_MS;
    struct conf_ep *ep = conf_ep_open(2, 4096);
    int status = -1;

    if (!ep || !witness_open(&w, ep, false)) {
        return -1;
    }
    shared->witness_qpn = w.qp->qpn;
    pid_t pid = conf_fork(victim_main, shared);
    if (!conf_until(&shared->ready, 1, conf_ms(2000))
        || !conf_connect(w.qp, 0, shared->victim_qpn, NULL)) {
        conf_kill(pid);
        return -1;
    }
    witness_listen(&w);
    while (waitpid(pid, &status, WNOHANG) != pid) {
        witness_run(&w, false);
        sched_yield();
        if (clock_now_ns() > deadline) {
            conf_kill(pid);
            return -1;
        }
    }
    conf_cleanup();
    return !WIFEXITED(status) ? -1
           : WEXITSTATUS(status) ? WEXITSTATUS(status)
           : w.failed || w.n_received != shared->n_witnessed ? 8 : 0;
}

static void
test_scribbles_harm_nobody(void)
{
    unsigned int n = is_thorough() ? N_VICTIMS_FULL : N_VICTIMS;
    uint64_t per_victim = is_thorough() ? PER_VICTIM_FULL : PER_VICTIM;
    uint64_t n_scribbles = 0, n_channels = 0, n_good = 0, sweep = 0;

    for (unsigned int i = 0; i < n; i++) {
        struct shared *shared = conf_shared(sizeof *shared);
        REQUIRE(shared);
        shared->n_wanted = per_victim;
        shared->seed = UINT64_C(88172645463325252) + i;
        shared->sweep = sweep;
        shared->thread = i % 2;
        int status = run_victim(shared);
        if (status) {
            fprintf(stderr, "  victim %u: status %d after %llu scribbles\n",
                    i, status,
                    (unsigned long long) atomic_load(&shared->n_scribbles));
        }
        REQUIRE(!status);
        n_scribbles += atomic_load(&shared->n_scribbles);
        n_channels += atomic_load(&shared->n_channels);
        n_good += atomic_load(&shared->n_good);
        sweep = shared->sweep;
        munmap(shared, sizeof *shared);
    }
    printf("(%llu scribbles, %llu channels, %llu completions) ",
           (unsigned long long) n_scribbles, (unsigned long long) n_channels,
           (unsigned long long) n_good);
    REQUIRE(n_scribbles >= n * per_victim);
    REQUIRE(is_swept(sweep));
    REQUIRE(n_good > n_channels);
}

const struct conf_case hostile_cases[] = {
    CASE(test_scribbles_harm_nobody, ON_MEMCPY),
    { .name = NULL },
};
