/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_LIBIBVERBS_LOOP_H
#define FRONTEND_LIBIBVERBS_LOOP_H 1

/* An event loop that serves its lanes while it waits.
 * ===================================================
 *
 * A thread's lanes are those of the CQs from which it has lately taken events.
 * So a wait costs the same for any number of channels and of silent peers,
 * which stay with the progress thread.
 *
 * A wait serves those lanes (progress/await.h) for DEFERRAL_SERVE_NS, and
 * then makes the program's call.  Every result comes from that call, since an
 * event makes the channel's descriptor readable, whichever thread causes it.
 *
 * Signals and cancellation take effect only while the thread sleeps.  It then
 * holds nothing, so a handler may jump out, or close the device.
 *
 * Place: libc/fe-poll.c passes every call of a thread that has lanes, whatever
 * its descriptors.  A channel can be behind a copy of one, or a nested set.
 *
 * Thread-safety: each thread has its own loop. */

#include <poll.h>
#include <signal.h>
#include <stdint.h>

struct cq;

#define LOOP_MAX_FDS 256
#define LOOP_FOR_EVER UINT64_MAX

/* A waiting call of the program. */
struct loop_call {
    /* Makes the call with these arguments, and returns its result. */
    int (*run)(const struct loop_call *, uint64_t timeout_ns,
               const sigset_t *mask);

    struct pollfd *fds;         /* One is ready if the call has a result. */
    nfds_t n_fds;               /* At most LOOP_MAX_FDS. */
    uint64_t timeout_ns;
    const sigset_t *mask;       /* NULL: the thread's. */
};

void loop_enable(void);
void loop_note_event(const struct cq *, uint64_t now_ns);
bool loop_has_lanes(void);
int loop_wait(const struct loop_call *);
void loop_forget(void);
void loop_forget_all(void);

#endif /* lib/frontend/libibverbs/loop.h */
