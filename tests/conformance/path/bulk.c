/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QPs with bulk data get streams of their own, also those of a VM. */

#include <string.h>

#include "conformance/harness/conf.h"

#define N_BULK 8
#define LARGE (128U << 10)
#define SMALL 64
#define PATIENCE_MS conf_ms(20000)

/* Pair 0 only ever has small messages. */
struct bed {
    struct conf_pair pairs[1 + N_BULK];
    uint32_t n_rounds;
};

static bool
open_bed(struct bed *bed)
{
    const struct conf_opts opts = conf_patient_opts();
    bool ok = conf_pair_open(&bed->pairs[0], &opts);

    for (int i = 1; ok && i <= N_BULK; i++) {
        ok = conf_pair_more(&bed->pairs[0], &bed->pairs[i], &opts);
    }
    bed->n_rounds = 0;
    return ok;
}

/* Each pair copies to one place twice, and the later request has to win. */
static bool
run_round(struct bed *bed, enum wr_opcode opcode, uint32_t size)
{
    struct conf_ep *a = bed->pairs[0].a, *b = bed->pairs[0].b;
    bool reads = opcode == WR_RDMA_READ, ok = true;
    uint8_t *from = reads ? b->buf : a->buf, *to = reads ? a->buf : b->buf;
    struct wc wc;

    memset(from, 0, size);
    conf_fill(from + LARGE, size, ++bed->n_rounds);
    for (size_t i = 0; ok && i <= 2 * N_BULK + 1; i++) {
        uint8_t *source = from + i % 2 * LARGE, *target = to + i / 2 * LARGE;

        ok = !conf_post(bed->pairs[i / 2].qa, &(struct conf_wr) {
            .opcode = opcode, .flags = WR_SIGNALED, .n_sge = 1,
            .sge = { conf_sge(a, reads ? target : source,
                              i / 2 ? size : SMALL) },
            .remote_addr = (uintptr_t) (reads ? source : target),
            .rkey = b->mr->key });
    }
    for (int i = 0; ok && i <= 2 * N_BULK + 1; i++) {
        ok = conf_wait(a, &wc, PATIENCE_MS) && !wc.status;
    }
    for (size_t i = 0; ok && i <= N_BULK; i++) {
        ok = !memcmp(to + i * LARGE, from + LARGE, i ? size : SMALL);
    }
    return ok;
}

/* Returns a bit for each lane that carries one of the pairs from 1 on. */
static unsigned int
get_lanes(const struct bed *bed)
{
    unsigned int lanes = 0;

    for (int i = 1; i <= N_BULK; i++) {
        lanes |= 1U << conf_lane(bed->pairs[i].qa);
    }
    return lanes;
}

/* Runs rounds until those pairs are on the 'lanes', and pair 0 is on 0. */
static bool
run_until(struct bed *bed, enum wr_opcode opcode, uint32_t size,
          unsigned int lanes)
{
    CONF_WHILE (PATIENCE_MS, run_round(bed, opcode, size)) {
        if (get_lanes(bed) == lanes) {
            return run_round(bed, opcode, size)
                   && !conf_lane(bed->pairs[0].qa);
        }
    }
    return false;
}

static void
test_bulk_writes_take_three_streams(void)
{
    struct bed bed;

    REQUIRE(open_bed(&bed));
    REQUIRE(run_until(&bed, WR_RDMA_WRITE, LARGE, 0xe));
}

static void
test_bulk_reads_take_three_streams(void)
{
    struct bed bed;

    REQUIRE(open_bed(&bed));
    REQUIRE(run_until(&bed, WR_RDMA_READ, LARGE, 0xe));
}

/* The QPs share the only further lane that the agent gives.  With small
 * messages they come back, but for one that then has that lane to itself. */
static void
test_bulk_with_two_lanes_and_back(void)
{
    int n_away = N_BULK;
    struct bed bed;

    REQUIRE(open_bed(&bed));
    fake_agent_set_max_lanes(conf_agent, 2);
    bool has_left = run_until(&bed, WR_RDMA_WRITE, LARGE, 0x2);
    CONF_WHILE (PATIENCE_MS,
                n_away > 1 && run_round(&bed, WR_RDMA_WRITE, SMALL)) {
        n_away = 0;
        for (int i = 1; i <= N_BULK; i++) {
            n_away += conf_lane(bed.pairs[i].qa) != 0;
        }
    }
    fake_agent_set_max_lanes(conf_agent, PORT_CHANNEL_MAX_LANES);
    REQUIRE(has_left && n_away <= 1);
}

const struct conf_case bulk_cases[] = {
    CASE(test_bulk_writes_take_three_streams, ON_TCP | NOT_RELOADED),
    CASE(test_bulk_reads_take_three_streams, ON_TCP | NOT_RELOADED),
    CASE(test_bulk_with_two_lanes_and_back, ON_TCP | NOT_RELOADED),
    { 0 },
};
