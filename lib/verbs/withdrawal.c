/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/withdrawal.h"

#include "base/clock.h"
#include "base/tcp-abort.h"
#include "wire/chan-msg.h"

/* A QP has stopped.  Returns the ticket for withdrawal_is_done(). */
uint32_t
withdrawal_begin(struct withdrawal *w, uint64_t now_ns)
{
    if (!withdrawal_is_open(w) && !w->is_cut) {
        w->since_ns = now_ns;
    }
    return ++w->n_begun;
}

static bool
has_waited(const struct withdrawal *w, uint64_t ms, uint64_t now_ns)
{
    return now_ns >= w->since_ns + ms * CLOCK_NS_PER_MS;
}

/* Returns what the caller is to do now. */
enum withdrawal_action
withdrawal_step(struct withdrawal *w, struct withdrawal_facts facts,
                uint64_t now_ns)
{
    if (!withdrawal_is_open(w) || !facts.holds) {
        w->n_done = w->n_begun;
        return WITHDRAWAL_WAIT;
    }
    if (w->is_cut) {
        if (!has_waited(w, TCP_ABORT_RELEASE_MS, now_ns)) {
            return WITHDRAWAL_WAIT;
        }
        w->n_done = w->n_begun;
        return WITHDRAWAL_GAVE_UP;
    }

    /* A peer that reads nothing is awaited once, and not on each stream. */
    if (facts.is_stuck || (w->follows_cut && !facts.has_heard)
        || has_waited(w, WITHDRAWAL_PATIENCE_MS, now_ns)) {
        w->is_cut = true;
        w->since_ns = now_ns;
        return WITHDRAWAL_CUT;
    }
    return w->awaits_echo ? WITHDRAWAL_WAIT : WITHDRAWAL_PROBE;
}

/* The numbers differ, since the echo of a probe may come by a later stream. */
uint8_t
withdrawal_next_probe(const struct withdrawal *w)
{
    return w->probe % CHAN_MAX_BINDING + 1;
}

/* The transport has accepted the probe withdrawal_next_probe(). */
void
withdrawal_probed(struct withdrawal *w)
{
    w->probe = withdrawal_next_probe(w);
    w->n_probed = w->n_begun;
    w->awaits_echo = true;
}

/* The peer has taken all messages up to the probe with that number. */
void
withdrawal_echoed(struct withdrawal *w, unsigned int peer_probe,
                  uint64_t now_ns)
{
    if (w->awaits_echo && peer_probe == w->probe) {
        w->awaits_echo = false;
        if (!withdrawal_is_done(w, w->n_probed)) {
            w->n_done = w->n_probed;
            w->since_ns = w->is_cut ? w->since_ns : now_ns;
        }
    }
}

/* The transport has aborted its stream, for another one or for good. */
void
withdrawal_end_stream(struct withdrawal *w)
{
    w->n_done = w->n_begun;
    w->follows_cut = w->is_cut;
    w->is_cut = w->awaits_echo = false;
}
