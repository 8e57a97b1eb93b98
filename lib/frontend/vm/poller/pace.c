/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/poller/pace.h"

#include <sys/param.h>

#define SILENCE_PER_PAUSE 8
#define PAUSES_PER_SEND 3
#define STEPS_PER_GAP 8
#define MAX_USUAL_NS (200 * CLOCK_NS_PER_US)

/* From this median time between sends on, a sleep is cheaper than pauses. */
#define RARE_NS (4 * MAX_USUAL_NS)

/* Pauses for so long cost as much as the second sleep that they may save. */
#define ANSWER_NS (5 * PACE_ANSWER_PAUSE_NS)

#define LONG_SILENCE_NS (SILENCE_PER_PAUSE * PACE_SLEEP_NS)
#define MAX_VAIN_SLEEPS 8

/* A missed event costs a wake-up or two, and half a pause. */
static const struct spin_terms for_kernel = {
    .worth_ns = 60 * CLOCK_NS_PER_US, .limit_ns = 120 * CLOCK_NS_PER_US,
};
static const struct spin_terms for_programs = {
    .worth_ns = 500 * CLOCK_NS_PER_US, .limit_ns = 500 * CLOCK_NS_PER_US,
};

/* About what a whole I/O costs without spinning. */
static const struct spin_terms for_throughout = {
    .worth_ns = 80 * CLOCK_NS_PER_US, .limit_ns = 500 * CLOCK_NS_PER_US,
};

/* Makes 'pace' that of a device which has been silent for long. */
void
pace_init(struct pace *pace, bool is_polled)
{
    *pace = (struct pace) {
        .is_polled = is_polled, .terms = is_polled ? for_programs : for_kernel,
        .gap_ns = PACE_MIN_PAUSE_NS,
    };
}

/* A step toward each gap finds the median, which no stall moves much. */
static void
note_send(struct pace *pace, uint64_t now_ns)
{
    uint64_t step_ns = pace->gap_ns / STEPS_PER_GAP;

    pace->gap_ns = now_ns - pace->sent_ns < pace->gap_ns
                   ? MAX(pace->gap_ns - step_ns, PACE_MIN_PAUSE_NS)
                   : MIN(pace->gap_ns + step_ns, 2 * RARE_NS);
    pace->sent_ns = now_ns;
}

/* Ends the spin, if it has found 'n' events or is too long. */
static void
judge_spin(struct pace *pace, const struct pace_look *look, uint32_t n)
{
    uint32_t limit_ns = spin_account_pays(&pace->throughout)
                        ? for_throughout.limit_ns : pace->terms.limit_ns;
    uint64_t ns = look->now_ns - pace->look_ns;
    uint64_t lost_ns = MIN(look->lost_ns, ns);

    pace->spent_ns += (n || look->has_traffic ? 0 : ns - lost_ns)
                      + (pace->is_polled ? lost_ns : 0);
    if (n || pace->spent_ns >= limit_ns) {
        spin_account_end(&pace->after[pace->event], pace->terms,
                         pace->spent_ns, n);
        pace->is_spinning = false;
    }
}

void
pace_note_look(struct pace *pace, const struct pace_look *look)
{
    uint32_t n = look->n_answers + look->has_sent;

    /* A loss is not charged, and its answers show nothing about spinning. */
    if (!look->lost_ns || pace->is_polled) {
        spin_account_end(&pace->throughout, for_throughout,
                         look->now_ns - pace->look_ns, look->n_answers);
    }
    if (pace->is_spinning) {
        judge_spin(pace, look, n);
    }
    if (n) {
        pace->event = look->has_sent ? PACE_SEND : PACE_ANSWER;
        pace->is_spinning = spin_account_pays(&pace->throughout)
                            || spin_account_begin(&pace->after[pace->event],
                                                  pace->terms);
        pace->spent_ns = pace->n_vain_sleeps = 0;
    }
    if (look->has_sent) {
        note_send(pace, look->now_ns);
    }
    if (n || look->is_woken) {
        pace->heard_ns = look->now_ns;
    }
    pace->look_ns = look->now_ns;
}

/* Returns how long to pause, at most 'max_ns', or 0 to spin. */
uint64_t
pace_pause(const struct pace *pace, uint64_t max_ns)
{
    uint64_t usual_ns = pace->gap_ns >= RARE_NS && pace->event == PACE_SEND
                        ? PACE_ANSWER_PAUSE_NS
                        : MIN(pace->gap_ns / PAUSES_PER_SEND, MAX_USUAL_NS);
    uint64_t share_ns = (pace->look_ns - pace->heard_ns) / SILENCE_PER_PAUSE;
    uint64_t ns = MAX(MAX(usual_ns, share_ns), PACE_MIN_PAUSE_NS);

    return pace->is_spinning ? 0 : MIN(ns, max_ns);
}

/* Should the thread sleep instead of a pause of at most 'max_ns'?  After a
 * send it waits a while for the answer, at which the guest would wake it. */
bool
pace_should_sleep(const struct pace *pace, uint64_t max_ns)
{
    uint64_t after_ns = pace->n_vain_sleeps || pace->gap_ns < RARE_NS
                        ? LONG_SILENCE_NS << pace->n_vain_sleeps
                        : pace->event == PACE_SEND ? ANSWER_NS
                        : 0;

    return !pace->is_spinning && max_ns >= PACE_SLEEP_NS
           && pace->look_ns - pace->heard_ns >= after_ns;
}

/* The thread has slept from 'start_ns' until now. */
void
pace_note_sleep(struct pace *pace, uint64_t start_ns, uint64_t now_ns)
{
    pace->n_vain_sleeps = now_ns - start_ns >= LONG_SILENCE_NS ? 0
                          : MIN(pace->n_vain_sleeps + 1, MAX_VAIN_SLEEPS);
    pace->heard_ns = now_ns;
}
