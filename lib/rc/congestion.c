/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/congestion.h"

#include <sys/param.h>

#define MIN_BUDGET 8U

/* Ends a tick. */
void
congestion_tick(struct congestion *c)
{
    c->rate = MAX(c->n_sent, c->rate - howmany(c->rate, 8));
    if (c->n_cnps) {
        uint32_t rate = c->budget ? MIN(c->budget, c->rate) : c->rate;
        uint32_t cut = MIN(c->n_cnps * CONGESTION_CUT, rate / 2);

        c->budget = MAX(rate - cut, MIN_BUDGET);
    } else if (c->budget && c->n_sent) {
        c->budget += MIN_BUDGET + c->budget / 8;
        if (c->budget > 4 * c->rate) {
            c->budget = 0;
        }
    }
    c->n_sent = c->n_cnps = 0;
}
