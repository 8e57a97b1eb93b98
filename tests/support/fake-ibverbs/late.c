/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Completions that come late.
 *
 * An adapter keeps the order of one QP's completions, and no order between
 * QPs.  So each completion waits here for a random time, behind the earlier
 * ones of its QP.  fake_push() and fake_release() need the lock. */

#include <stdatomic.h>
#include <stdlib.h>

#include "support/fake-ibverbs/fake.h"

#define MAX_DELAY_NS 40000

struct late {
    struct late *next;
    uint64_t due_ns;
    struct fake_cq *cq;
    struct ibv_wc wc;
    bool solicited;
};

static _Atomic bool is_prompt;
static struct late *waiting;    /* By 'due_ns'. */
static _Atomic unsigned int lost_ack_ms;

/* Makes no completion late, for a caller that counts its polls. */
void
fake_be_prompt(void)
{
    is_prompt = true;
}

/* Makes the next SEND of at least a page complete 'ms' late. */
void
fake_lose_ack(unsigned int ms)
{
    lost_ack_ms = ms;
}

/* Puts the completions that are due at 'now_ns' into their CQs. */
void
fake_release(uint64_t now_ns)
{
    while (waiting && waiting->due_ns <= now_ns) {
        struct late *late = waiting;

        waiting = late->next;
        fake_push_now(late->cq, &late->wc, late->solicited);
        free(late);
    }
}

static uint64_t
choose_delay_ns(const struct ibv_wc *wc)
{
    static unsigned int seed;

    if (lost_ack_ms && wc->opcode == IBV_WC_SEND && wc->byte_len >= 4096) {
        return atomic_exchange(&lost_ack_ms, 0) * UINT64_C(1000000);
    }
    return rand_r(&seed) % MAX_DELAY_NS;
}

/* Completes something.  An error is not late, and nor is anything in a
 * benchmark. */
void
fake_push(struct fake_cq *cq, const struct ibv_wc *wc, bool solicited)
{
    struct late *late = wc->status || fake_costs_nothing || is_prompt
                        ? NULL : malloc(sizeof *late);

    if (!late) {
        fake_release(UINT64_MAX);
        fake_push_now(cq, wc, solicited);
        return;
    }

    struct fake_qp *qp = fake_qps[wc->qp_num];
    uint64_t due_ns = fake_now_ns() + choose_delay_ns(wc);
    struct late **nextp = &waiting;

    qp->due_ns = due_ns > qp->due_ns ? due_ns : qp->due_ns;
    fake_release(fake_now_ns());
    while (*nextp && (*nextp)->due_ns <= qp->due_ns) {
        nextp = &(*nextp)->next;
    }
    *late = (struct late) { *nextp, qp->due_ns, cq, *wc, solicited };
    *nextp = late;
}
