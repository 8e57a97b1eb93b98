/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The commands about what mix.h has: a part of verbs-peer. */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "programs/verbs-peer.h"
#include "support/sealed.h"

static void
make_target(struct peer *p, bool is_sealed)
{
    size_t size = DEPTH * MAX_SIZE + sizeof(uint64_t);

    if (!p->target) {
        int fd = -1;

        p->target = is_sealed ? sealed_map(size, &fd) : calloc(1, size);
        p->target_mr = ibv_reg_mr(pd, p->target, size,
                                  IBV_ACCESS_LOCAL_WRITE
                                  | IBV_ACCESS_REMOTE_WRITE
                                  | IBV_ACCESS_REMOTE_READ
                                  | IBV_ACCESS_REMOTE_ATOMIC);
    }
    if (p->target_mr) {
        printf("ok addr=%llu rkey=%u\n",
               (unsigned long long) (uintptr_t) p->target, p->target_mr->rkey);
    } else {
        printf("error %s\n", strerror(errno));
    }
}

static int
post_mixed(struct peer *p, struct mix *mix)
{
    static const enum ibv_wr_opcode opcodes[MIX_KINDS] = {
        [MIX_SEND] = IBV_WR_SEND,
        [MIX_WRITE] = IBV_WR_RDMA_WRITE,
        [MIX_READ] = IBV_WR_RDMA_READ,
        [MIX_ADD] = IBV_WR_ATOMIC_FETCH_AND_ADD,
    };
    uint8_t *data = slot(p, false, mix->n_posted);
    struct mix_request next = mix_next(mix, data);
    struct ibv_sge sge = { (uintptr_t) data, next.length, p->mr->lkey };
    struct ibv_send_wr wr = { .wr_id = mix->n_posted++, .sg_list = &sge,
                              .num_sge = 1, .opcode = opcodes[next.kind],
                              .send_flags = IBV_SEND_SIGNALED }, *bad;

    if (next.kind == MIX_ADD) {
        wr.wr.atomic.remote_addr = next.remote_addr;
        wr.wr.atomic.rkey = mix->rkey;
        wr.wr.atomic.compare_add = 1;
    } else {
        wr.wr.rdma.remote_addr = next.remote_addr;
        wr.wr.rdma.rkey = mix->rkey;
    }
    p->n_sent += next.kind == MIX_SEND;
    return ibv_post_send(p->qp, &wr, &bad);
}

/* With PVRDMA_PEER_BURSTS, DEPTH requests are followed by a rest of twice the
 * time that they took.  An emulated machine whose rdma_rxe is never idle has
 * no time left for its daemons. */
struct bursts {
    uint64_t n_allowed;         /* Requests until the next rest. */
    uint64_t start;             /* Of the present burst, in now_ms(). */
};

static bool
may_post(const struct mix *mix, struct bursts *bursts)
{
    uint64_t now = now_ms();

    if (mix->n_done == bursts->n_allowed) {
        bursts->n_allowed += DEPTH;
        bursts->start = now + 2 * (now - bursts->start);
    }
    return mix_under_way(mix) < DEPTH && mix->n_posted < bursts->n_allowed
           && now >= bursts->start;
}

static void
run_mix(struct peer *p, struct mix *mix, uint64_t ms)
{
    enum ibv_wc_status status = IBV_WC_SUCCESS;
    uint64_t start = now_ms();
    struct bursts bursts = {
        .n_allowed = getenv("PVRDMA_PEER_BURSTS") ? DEPTH : UINT64_MAX,
        .start = start,
    };
    int error = 0;

    while (status == IBV_WC_SUCCESS && !error) {
        struct ibv_wc wc;

        if (now_ms() - start < ms && had_enough()) {
            ms = now_ms() - start;
        }
        bool more = now_ms() - start < ms;

        if (more && may_post(mix, &bursts)) {
            error = post_mixed(p, mix);
        } else if (!more && !mix_under_way(mix)) {
            break;
        } else if (now_ms() - start > ms + DRAIN_MS) {
            puts(DRAIN_ERROR);
            return;
        }
        if (ibv_poll_cq(p->cq, 1, &wc) > 0) {
            status = wc.wr_id == mix->n_done ? wc.status : IBV_WC_GENERAL_ERR;
            if (status == IBV_WC_SUCCESS) {
                p->n_acked += mix->n_done % MIX_KINDS == MIX_SEND;
                mix_executed(mix, slot(p, false, mix->n_done));
            }
        } else {
            idle();
        }
    }
    if (error) {
        printf("error post: %s\n", strerror(error));
        return;
    }
    printf("ok");
    mix_print(mix);
    printf(" status=%d ms=%llu\n", status,
           (unsigned long long) (now_ms() - start));
}

/* Takes the commands "target", "mix" and "verify". */
void
peer_run_mix_command(struct peer *p, const char *line)
{
    unsigned long long n, ms, addr;
    unsigned int size, rkey, more = 0;

    if (!strncmp(line, "target ", 7)) {
        make_target(p, strstr(line, " sealed"));
    } else if (sscanf(line, "mix %*u %u %llu %llu %u", &size, &ms, &addr,
                      &rkey) == 4
               && size >= sizeof(uint64_t) && size <= MAX_SIZE) {
        struct mix mix = { .size = size, .addr = addr, .rkey = rkey,
                           .first_send = p->n_sent };

        run_mix(p, &mix, ms);
    } else if (sscanf(line, "verify %*u %llu %u %u", &n, &size, &more) >= 2
               && size >= sizeof(uint64_t) && size <= MAX_SIZE && p->target) {
        mix_verify(p->target, n, size, more);
    } else {
        puts("error no such command");
    }
}
