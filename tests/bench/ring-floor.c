/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The least that an RC SEND can cost in shared memory.
 *
 * usage: ring-floor latency|rate SIZE COUNT
 *
 * A prototype with the obligations of verbs and nothing else: it checks keys
 * and ranges, matches receives, makes both completions, and completes a SEND
 * only after the peer has placed it.  It has one QP, no locks, no errors and
 * no sleeping.  Two threads on processors 0 and 1 make the calls of
 * ib_send_lat or ib_send_bw, with COUNT messages of SIZE bytes.  Prints half a
 * round trip in nanoseconds, or millions of messages a second. */

#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/copy.h"
#include "base/spinlock.h"

#define N_SLOTS 512
#define SLOT_BODY 48
#define MAX_SIZE 256
#define DEPTH 128               /* Of both work queues. */
#define BATCH 16                /* Completions of one poll in a stream. */
#define ACK_EVERY 32
#define SIGNAL_EVERY 100        /* In a stream, as in ib_send_bw. */
#define N_PARTS 15              /* The result is the median of these. */
#define KEY 0x107

/* A message takes consecutive slots, and is published by the first one. */
struct slot {
    _Alignas(64) _Atomic uint32_t number;   /* Its position plus 1. */
    uint32_t length;            /* Of the message. */
    uint32_t acked;             /* Messages that the sender has placed. */
    uint8_t body[SLOT_BODY];
};

/* One direction. */
struct ring {
    struct slot slots[N_SLOTS];

    /* The consumer's: messages in the upper half, slots in the lower. */
    _Alignas(128) _Atomic uint64_t consumed;
};

struct request {
    uint64_t wr_id;
    uint8_t *address;
    uint32_t length;
    uint32_t key;
    bool signaled;
};

struct completion {
    uint64_t wr_id;
    uint32_t status;
    uint32_t length;
};

/* A QP with its region.  All counters are free-running. */
struct end {
    _Alignas(128) struct ring *tx;
    uint32_t head;              /* Slots written. */
    uint32_t freed;             /* Slots known to be consumed. */
    uint32_t sq_head, sq_tail;  /* SENDs posted, and retired. */
    uint32_t acked;             /* SENDs known to be placed. */
    bool sent_last;             /* Nothing came since the last SEND. */

    struct ring *rx;
    uint32_t tail;              /* Slots consumed. */
    uint32_t rq_head, rq_tail;  /* Receives posted, and filled. */
    uint32_t told;              /* 'rq_tail' as last published. */

    struct request sq[DEPTH], rq[DEPTH];
    uint32_t key;               /* Of 'region'. */
    uint8_t region[2 * MAX_SIZE];       /* To send from; to receive into. */
};

static struct ring rings[2];
static struct end ends[2];
static bool is_latency;
static uint32_t size;
static uint32_t part_count;     /* Messages in each of N_PARTS. */

static _Noreturn void
fail(const char *message)
{
    fprintf(stderr, "ring-floor: %s\n", message);
    _Exit(EXIT_FAILURE);
}

static inline void
check_region(const struct end *e, const struct request *r, uint32_t length)
{
    uintptr_t offset = (uintptr_t) r->address - (uintptr_t) e->region;

    if (r->key != e->key || length > r->length || offset > sizeof e->region
        || length > sizeof e->region - offset) {
        fail("a request is outside its region");
    }
}

static inline void
note_acked(struct end *e, uint32_t acked)
{
    if ((int32_t) (acked - e->acked) > 0) {
        e->acked = acked;
    }
}

static inline void
read_consumed(struct end *e)
{
    /* Acquire: pairs with the release in acknowledge(). */
    uint64_t word = atomic_load_explicit(&e->tx->consumed,
                                         memory_order_acquire);

    e->freed = word;
    note_acked(e, word >> 32);
}

static inline void
acknowledge(struct end *e)
{
    e->told = e->rq_tail;
    /* Release: pairs with the acquire in read_consumed(). */
    atomic_store_explicit(&e->rx->consumed, (uint64_t) e->told << 32 | e->tail,
                          memory_order_release);
}

static inline void
post_recv(struct end *e)
{
    e->rq[e->rq_head % DEPTH] = (struct request) {
        .wr_id = e->rq_head, .address = e->region + MAX_SIZE,
        .length = MAX_SIZE, .key = KEY,
    };
    e->rq_head++;
}

/* The payload begins with the low byte of the message's number. */
static inline void
post_send(struct end *e, bool signaled)
{
    const struct request r = { e->sq_head, e->region, size, KEY, signaled };
    struct slot *first = &e->tx->slots[e->head % N_SLOTS];
    uint32_t number = e->head + 1;

    e->region[0] = e->sq_head;
    check_region(e, &r, r.length);
    while (e->head - e->freed > N_SLOTS - MAX_SIZE / SLOT_BODY - 1) {
        read_consumed(e);
    }
    for (uint32_t at = 0; at < r.length; at += SLOT_BODY) {
        copy_small(e->tx->slots[e->head++ % N_SLOTS].body, r.address + at,
                   r.length - at < SLOT_BODY ? r.length - at : SLOT_BODY);
    }
    first->length = r.length;
    first->acked = e->rq_tail;
    /* Release: pairs with the acquire in poll_recv(). */
    atomic_store_explicit(&first->number, number, memory_order_release);
    prefetch_write(&e->tx->slots[(e->head + 6) % N_SLOTS]);
    e->sq[e->sq_head++ % DEPTH] = r;
    e->sent_last = true;
}

/* Stores up to 'n' receive completions in 'wc'.  Returns their number. */
static inline int
poll_recv(struct end *e, struct completion *wc, int n)
{
    int got = 0;

    for (; got < n && e->rq_tail != e->rq_head; got++) {
        const struct slot *first = &e->rx->slots[e->tail % N_SLOTS];

        /* Acquire: pairs with the release in post_send(). */
        if (atomic_load_explicit(&first->number, memory_order_acquire)
            != e->tail + 1) {
            break;
        }
        if (e->sent_last) {
            e->sent_last = false;
            prefetch_write(&e->tx->slots[e->head % N_SLOTS]);
        }
        const struct request *r = &e->rq[e->rq_tail++ % DEPTH];
        uint32_t length = first->length;

        check_region(e, r, length);
        note_acked(e, first->acked);
        for (uint32_t at = 0; at < length; at += SLOT_BODY) {
            copy_small(r->address + at, e->rx->slots[e->tail++ % N_SLOTS].body,
                       length - at < SLOT_BODY ? length - at : SLOT_BODY);
        }
        if (r->address[0] != (uint8_t) r->wr_id) {
            fail("a message arrived out of order");
        }
        wc[got] = (struct completion) { .wr_id = r->wr_id, .length = length };
        if (e->rq_tail - e->told >= ACK_EVERY) {
            acknowledge(e);
        }
    }
    if (!got) {
        spin_pause();
    }
    return got;
}

/* Retires acknowledged SENDs up to the next signaled one.  Returns true if
 * there was one, whose completion it stores in '*wc'. */
static inline bool
poll_send(struct end *e, struct completion *wc)
{
    if (e->sq_tail == e->acked) {
        read_consumed(e);
    }
    while (e->sq_tail != e->acked) {
        const struct request *r = &e->sq[e->sq_tail++ % DEPTH];

        if (r->signaled) {
            *wc = (struct completion) { .wr_id = r->wr_id,
                                        .length = r->length };
            return true;
        }
    }
    return false;
}

/* Takes 'count' messages, and in a ping-pong answers each. */
static void
serve(struct end *e, uint32_t count)
{
    struct completion wc[BATCH];

    while (e->rq_tail != count) {
        int n = poll_recv(e, wc, is_latency ? 1 : BATCH);

        if (n && is_latency) {
            post_send(e, true);
            if (e->sq_tail != e->acked) {
                poll_send(e, wc);
            }
        } else if (!n && !is_latency && e->told != e->rq_tail) {
            acknowledge(e);
        }
        for (; n; n--) {
            post_recv(e);
        }
    }
    acknowledge(e);
}

static void
ping(struct end *e)
{
    struct completion wc;

    for (uint32_t i = 0; i < part_count; i++) {
        post_send(e, true);
        while (!poll_recv(e, &wc, 1)) {
            continue;
        }
        post_recv(e);
        if (!poll_send(e, &wc)) {
            fail("an answer carried no acknowledgement");
        }
    }
}

static void
stream(struct end *e)
{
    uint32_t end = e->sq_head + part_count;
    struct completion wc;

    while (e->sq_tail != end) {
        while (e->sq_head != end && e->sq_head - e->sq_tail < DEPTH) {
            post_send(e, (end - e->sq_head) % SIGNAL_EVERY == 1);
        }
        while (!poll_send(e, &wc)) {
            spin_pause();
        }
    }
}

/* Moves the calling thread to processor 'side', and returns its end. */
static struct end *
open_end(int side)
{
    struct end *e = &ends[side];
    cpu_set_t set;

    CPU_ZERO(&set);
    CPU_SET(side, &set);
    if (sched_setaffinity(0, sizeof set, &set)) {
        fail("processors 0 and 1 are needed");
    }
    e->tx = &rings[side];
    e->rx = &rings[!side];
    e->key = KEY;
    for (int i = 0; i < DEPTH; i++) {
        post_recv(e);
    }
    return e;
}

static void *
run_server(void *unused)
{
    serve(open_end(0), N_PARTS * part_count);
    return unused;
}

static int
compare_times(const void *a_, const void *b_)
{
    const uint64_t *a = a_;
    const uint64_t *b = b_;

    return (*a > *b) - (*a < *b);
}

/* Returns 'text' as a number from 1 to 'max', or 0 if it is none. */
static uint32_t
parse_number(const char *text, uint32_t max)
{
    char *rest;
    unsigned long n = strtoul(text, &rest, 10);

    return *rest || n > max ? 0 : n;
}

int
main(int argc, char *argv[])
{
    uint64_t times_ns[N_PARTS];
    pthread_t thread;

    if (argc == 4) {
        is_latency = !strcmp(argv[1], "latency");
        size = parse_number(argv[2], MAX_SIZE);
        part_count = parse_number(argv[3], INT32_MAX) / N_PARTS;
    }
    if (!size || !part_count
        || (!is_latency && strcmp(argv[1], "rate") != 0)) {
        fail("usage: ring-floor latency|rate SIZE COUNT, with a SIZE of 1 to "
             "256 and a COUNT of at least 15");
    }
    if (pthread_create(&thread, NULL, run_server, NULL)) {
        fail("cannot create a thread");
    }

    struct end *e = open_end(1);
    for (int i = 0; i < N_PARTS; i++) {
        uint64_t start_ns = clock_now_ns();

        (is_latency ? ping : stream)(e);
        times_ns[i] = clock_now_ns() - start_ns;
    }
    pthread_join(thread, NULL);

    qsort(times_ns, N_PARTS, sizeof *times_ns, compare_times);
    uint64_t median_ns = times_ns[N_PARTS / 2];
    double each_ns = (double) median_ns / part_count;
    printf("%.6g\n", is_latency ? each_ns / 2 : 1000 / each_ns);
    return 0;
}
