/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_BACK_H
#define AGENT_FAR_BACK_H 1

/* When bound pairs go from tcp to an HCA.
 * =======================================
 *
 * A pair leaves an HCA at once, since it must, and goes to one when that has
 * been possible for a while: for a second, and for twice as long each time
 * that it left one, up to a minute.  So an uplink that comes and goes does not
 * move QPs to and fro.  Who stayed for five minutes begins anew.
 *
 *                     hca decided          for so long
 *     stays by tcp ---------------> waits -------------> moves
 *          ^                          |                    |
 *          +------- tcp decided ------+        left, or    |
 *          +------------------------------- not taken -----+
 *
 * Place: far-move.c asks; the agent's main loop runs it.  Both ends'
 * agents count; the driver's (see agent/channel/far-channel.h) is the word. */

#include <stdbool.h>

struct wish;

/* Of a wish. */
struct far_back {
    long long int at;           /* time_msec() when it may go; 0: does not
                                 * wait. */
    unsigned int n_left;        /* Times that it left, in a row. */
    bool lost;                  /* It left by itself: until 'at' no HCA can
                                 * carry it. */
};

bool far_back_is_due(struct wish *);
void far_back_stop(struct wish *);
void far_back_note_left(struct wish *);
void far_back_note_lost(struct wish *);
void far_back_run(void);
void far_back_wait(void);

#endif /* agent/connect/far-back.h */
