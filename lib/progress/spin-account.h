/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRESS_SPIN_ACCOUNT_H
#define PROGRESS_SPIN_ACCOUNT_H 1

/* Whether spinning pays.
 * ======================
 *
 * A spin costs its time, and saves a wake-up for each piece of work that it
 * finds.  A thread keeps an account of both, and spins unless that is in debt:
 *
 *     balance = balance + worth for each piece of work - time of the spin
 *
 * So a thread never spins for long at more than the worth of a wake-up for
 * each, whatever the rate of its work.  On a host without idle processors the
 * peers wait for their turn, so spins find nothing, and come to an end.
 *
 * Two threads that wait for each other are both slow while they sleep, and
 * neither can tell that spinning would pay.  So each silence without a spin
 * repays a little of the debt, until the thread tries again.
 *
 * Place: waiter.h has one for a thread that may block, and a VM's poller one
 * for each thing that it waits for (pace.h).  Pure. */

#include <stdint.h>

struct spin_terms {
    uint32_t worth_ns;          /* Of a wake-up: its work, and its delay. */
    uint32_t limit_ns;          /* The longest spin. */
};

/* In spins of the longest kind. */
#define SPIN_MAX_CREDIT 64
#define SPIN_MAX_DEBT 8

/* The silences that repay one such spin. */
#define SPIN_SKIPS_PER_TRY 64

/* All zeros is a new account. */
struct spin_account {
    int32_t balance_ns;
};

/* Is the next silence to begin with a spin? */
static inline bool
spin_account_pays(const struct spin_account *account)
{
    return account->balance_ns >= 0;
}

/* A silence begins.  Returns true if the thread is to spin. */
static inline bool
spin_account_begin(struct spin_account *account, struct spin_terms terms)
{
    if (spin_account_pays(account)) {
        return true;
    }
    account->balance_ns += (int32_t) (terms.limit_ns / SPIN_SKIPS_PER_TRY);
    return false;
}

/* A spin has taken 'spent_ns', and found 'n' pieces of work.  Any host stalls
 * a thread now and then, so no single spin takes a whole credit. */
static inline void
spin_account_end(struct spin_account *account, struct spin_terms terms,
                 uint64_t spent_ns, uint32_t n)
{
    const int64_t most = (int64_t) SPIN_MAX_CREDIT * terms.limit_ns;
    const int64_t least = -(int64_t) SPIN_MAX_DEBT * terms.limit_ns;
    int64_t ns = account->balance_ns + (int64_t) n * terms.worth_ns
                 - (spent_ns < (uint64_t) most / 2 ? (int64_t) spent_ns
                                                   : most / 2);

    account->balance_ns = (int32_t) (ns < least ? least : ns > most ? most
                                                                    : ns);
}

#endif /* lib/progress/spin-account.h */
