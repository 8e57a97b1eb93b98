/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_SERVER_H
#define VERBS_SERVER_H 1

/* Which thread serves a lane.
 * ===========================
 *
 * Any thread that holds a lane may take its messages.  This state says which
 * thread the others rely on.  Only the progress thread gives a lane to the
 * program, at one of its checks.  Any thread can hand the lane back.
 *
 *                  polled              sleep
 *         THREAD -----------> POLLER <-------> SLEEPER
 *         SHARED <-----------    |     wake       |
 *            ^       idle        | hand over      |
 *            |                   v                |
 *            +------------- RECALLED <------------+
 *               any check
 *
 * A recall outweighs the polls before it, so that a program which polls and
 * then arms its CQ does not get the lane at the next check.
 *
 * Place: lane_change_server() and lane_hand_over() apply the changes.  This
 * module has no I/O and no clock. */

enum server {
    /* The progress thread serves the lane, and may sleep without a limit. */
    SERVER_THREAD,
    SERVER_THREAD_RECALLED,

    /* The progress thread serves the lane, and pollers visit too. */
    SERVER_SHARED,
    SERVER_SHARED_RECALLED,

    /* The program serves the lane. */
    SERVER_POLLER,
    SERVER_SLEEPER,             /* A thread is blocked on the lane. */
};

enum server_event {
    /* Of the program's threads. */
    SERVER_HAND_OVER,
    SERVER_SLEEP,
    SERVER_WAKE,

    /* The checks of the progress thread. */
    SERVER_CHECK_POLLED,
    SERVER_CHECK_IDLE,
    SERVER_CHECK_EARLY,         /* Pollers have had no time since the last. */
};

/* Why a lane is handed to the progress thread. */
enum hand_over_cause {
    HAND_OVER_ARMED,            /* A CQ was armed. */
    HAND_OVER_SILENCE,          /* A waiting thread stops serving. */
    HAND_OVER_CONTENDED,        /* Several threads wait on the lane. */
    HAND_OVER_POSTED,           /* There is work that the sleeper misses. */
    HAND_OVER_VOLLEY,           /* The poller now waits for a WRITE. */
    HAND_OVER_N_CAUSES
};

static inline bool
server_is_program(enum server server)
{
    return server >= SERVER_POLLER;
}

/* Returns true if pollers come.  The progress thread then checks by a timer,
 * since nothing tells it when they stop. */
static inline bool
server_has_visitors(enum server server)
{
    return server >= SERVER_SHARED;
}

static inline bool
server_is_recalled(enum server server)
{
    return server == SERVER_THREAD_RECALLED
           || server == SERVER_SHARED_RECALLED;
}

static inline enum server
server_next(enum server now, enum server_event event)
{
    switch (event) {
    case SERVER_HAND_OVER:
        return server_has_visitors(now) ? SERVER_SHARED_RECALLED
                                        : SERVER_THREAD_RECALLED;
    case SERVER_SLEEP:
        return now == SERVER_POLLER ? SERVER_SLEEPER : now;
    case SERVER_WAKE:
        return now == SERVER_SLEEPER ? SERVER_POLLER : now;
    case SERVER_CHECK_POLLED:
        return server_is_recalled(now) ? SERVER_SHARED
               : server_is_program(now) ? now : SERVER_POLLER;
    case SERVER_CHECK_EARLY:
        return !server_is_recalled(now) ? now
               : server_has_visitors(now) ? SERVER_SHARED : SERVER_THREAD;
    case SERVER_CHECK_IDLE:
        break;
    }
    return SERVER_THREAD;
}

#endif /* lib/verbs/server.h */
