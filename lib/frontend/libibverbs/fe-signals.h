/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_FE_SIGNALS_H
#define FRONTEND_LIBIBVERBS_FE_SIGNALS_H 1

/* A thread that serves lanes within a waiting call blocks its signals.  A
 * handler would otherwise run without ending the wait. */

#include <signal.h>

struct fe_signals {
    bool blocked;
    sigset_t before;            /* The program's mask. */
};

/* Blocks all signals but those of faults, for which the kernel would end the
 * process. */
static inline void
fe_signals_block(struct fe_signals *signals)
{
    static const int faults[] = { SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS,
                                  SIGTRAP };
    sigset_t set;

    sigfillset(&set);
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        sigdelset(&set, faults[i]);
    }
    pthread_sigmask(SIG_BLOCK, &set, &signals->before);
    signals->blocked = true;
}

static inline void
fe_signals_unblock(struct fe_signals *signals)
{
    if (signals->blocked) {
        pthread_sigmask(SIG_SETMASK, &signals->before, NULL);
        signals->blocked = false;
    }
}

#endif /* lib/frontend/libibverbs/fe-signals.h */
