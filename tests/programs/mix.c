/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "programs/mix.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* WRITEs between one and the READ that fetches it.  DEPTH requests are under
 * way at most, of which a quarter are WRITEs: it was executed by then, and the
 * next one to its place is not on its way. */
#define READ_AFTER (DEPTH / 2)

/* The bytes of WRITE number 'number': the number, then what follows from
 * it. */
static void
fill_write(uint8_t *data, uint32_t size, uint64_t number)
{
    for (uint32_t i = 0; i < size; i++) {
        data[i] = number * 7 + i;
    }
    memcpy(data, &number, sizeof number);
}

/* Are the 'size' bytes at 'data' those of WRITE number 'number'? */
static bool
is_write(const uint8_t *data, uint32_t size, uint64_t number)
{
    bool is = !memcmp(data, &number, sizeof number);

    for (uint32_t i = sizeof number; i < size; i++) {
        is = is && data[i] == (uint8_t) (number * 7 + i);
    }
    return is;
}

/* Returns the next request of 'm', whose buffer is 'data'.  Who posts it
 * counts it in 'n_posted'. */
struct mix_request
mix_next(const struct mix *m, uint8_t *data)
{
    uint64_t round = m->n_posted / MIX_KINDS;
    struct mix_request next = { m->n_posted % MIX_KINDS, m->size, 0 };

    switch (next.kind) {
    case MIX_SEND:
        for (uint32_t i = 0; i < m->size; i++) {
            data[i] = m->first_send + round + i;
        }
        break;
    case MIX_WRITE:
        next.remote_addr = m->addr + round % DEPTH * MAX_SIZE;
        fill_write(data, m->size, round);
        break;
    case MIX_READ:
        next.remote_addr = m->addr + (round + READ_AFTER) % DEPTH * MAX_SIZE;
        break;
    default:
        next.remote_addr = m->addr + DEPTH * MAX_SIZE;
        next.length = sizeof(uint64_t);
        break;
    }
    return next;
}

/* The oldest request of 'm', whose buffer is 'data', was executed. */
void
mix_executed(struct mix *m, const uint8_t *data)
{
    enum mix_kind kind = m->n_done % MIX_KINDS;
    uint64_t round = m->done[kind];

    if (kind == MIX_READ && round >= READ_AFTER) {
        m->n_wrong += !is_write(data, m->size, round - READ_AFTER);
    } else if (kind == MIX_ADD) {
        uint64_t found;

        memcpy(&found, data, sizeof found);
        if (!round) {
            m->first_add = found;
        }
        m->n_wrong += found != m->first_add + round;
    }
    m->done[kind]++;
    m->n_done++;
}

/* Says what 'm' came to, as a part of an answer. */
void
mix_print(const struct mix *m)
{
    printf(" sends=%llu writes=%llu adds=%llu posted=%llu wrong=%llu",
           (unsigned long long) m->done[MIX_SEND],
           (unsigned long long) m->done[MIX_WRITE],
           (unsigned long long) m->done[MIX_ADD],
           (unsigned long long) m->n_posted,
           (unsigned long long) m->n_wrong);
}

/* Answers how many of the last of 'n' WRITEs to 'target' are bad, of those
 * that are still there if 'more' came after them, and the counter. */
void
mix_verify(const uint8_t *target, uint64_t n, uint32_t size, uint32_t more)
{
    uint64_t counter, bad = 0;

    for (uint64_t i = n + more > DEPTH ? n + more - DEPTH : 0; i < n; i++) {
        bad += !is_write(target + i % DEPTH * MAX_SIZE, size, i);
    }
    memcpy(&counter, target + DEPTH * MAX_SIZE, sizeof counter);
    printf("ok bad=%llu counter=%llu\n", (unsigned long long) bad,
           (unsigned long long) counter);
}
