/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/stream/stream-machine.h"

#include "util.h"

/* Between two attempts at a stream that a lane lacks. */
#define MIN_PAUSE_MS 50
#define MAX_PAUSE_MS 1000

/* The pause of a follower whose report stays unanswered doubles this often.
 * The lane may be in the driver's queue. */
#define MAX_REPORT_DOUBLINGS 3

#define MAX_DOUBLINGS 7

/* A stream that has lasted so long is not one that flaps. */
#define CALM_MS 60000

/* --- The choice --- */

static bool
works(const struct stream_machine *m)
{
    return m->state == STREAM_UP || m->state == STREAM_UPGRADING
           || m->state == STREAM_PROBING;
}

static enum stream_kind
get_tunnel(const struct stream_facts *f)
{
    return f->may_hold_tunnel ? STREAM_TUNNEL : STREAM_RELAYED;
}

/* Returns true if the endpoint has a stream that it must not have, or a relay
 * that it does not need. */
bool
stream_is_outdated(const struct stream_machine *m,
                   const struct stream_facts *f)
{
    if (m->socket == STREAM_NONE || m->socket == STREAM_ADAPTER) {
        return false;
    }
    return f->adapter == STREAM_ADAPTER_OUTDATED
           || (m->socket == STREAM_DIRECT ? !f->may_be_direct
                                          : m->socket != get_tunnel(f));
}

/* Returns the time from which a direct stream is to replace a working one. */
static long long int
get_direct_at(const struct stream_machine *m, const struct stream_facts *f)
{
    return m->socket == STREAM_RELAYED && f->may_be_direct
           && f->direct_may_work ? m->direct.retry_at : STREAM_NEVER;
}

static long long int
get_adapter_at(const struct stream_machine *m, const struct stream_facts *f)
{
    return m->drives ? MAX(f->adapter_at, m->adapter.retry_at) : STREAM_NEVER;
}

/* Returns the kind that the lane is to have next, which may be the one that it
 * has. */
enum stream_kind
stream_choose(const struct stream_machine *m, const struct stream_facts *f,
              long long int now)
{
    if (!works(m) || stream_is_outdated(m, f)) {
        return f->may_be_direct && f->direct_may_work
               && (m->socket == STREAM_NONE || f->tunnel_fails)
               ? STREAM_DIRECT : get_tunnel(f);
    }
    if (f->adapter || now >= get_adapter_at(m, f)) {
        return STREAM_ADAPTER;
    }
    return now >= get_direct_at(m, f) ? STREAM_DIRECT : m->socket;
}

/* --- The tables --- */

/* An event without a cell changes nothing. */
struct cell {
    bool exists;
    enum stream_state next;
    enum stream_action action;
};

#define ON(EVENT, NEXT, ACTION) \
    [STREAM_##EVENT] = { true, STREAM_##NEXT, STREAM_##ACTION }

#define DRIVER_WORKS ON(BROKEN, REPLACING, ASK), ON(OUTDATED, REPLACING, ASK)

static const struct cell driver[N_STREAM_STATES][N_STREAM_EVENTS] = {
    [STREAM_CLOSED] = {
        ON(WANTS_LANE, OPENING, ASK),
        ON(MADE, UP, NO_ACTION),
    },
    [STREAM_WANTED] = {
        ON(TIMEOUT, OPENING, ASK),
        ON(HOST_UP, OPENING, ASK),
        ON(MADE, UP, NO_ACTION),
    },
    [STREAM_OPENING] = {
        ON(MADE, UP, NO_ACTION),
        ON(FAILED, WANTED, NO_ACTION),
        ON(DIAL_FAILED, OPENING, ASK),
        ON(TIMEOUT, OPENING, ASK),
        ON(HOST_UP, OPENING, ASK),
    },
    [STREAM_UP] = {
        DRIVER_WORKS,
        ON(WANTS_DIRECT, UPGRADING, ASK),
        ON(WANTS_ADAPTER, PROBING, START_PROBE),
    },
    [STREAM_UPGRADING] = {
        DRIVER_WORKS,
        ON(MADE, UP, NO_ACTION),
        ON(FAILED, UP, NO_ACTION),
        ON(DIAL_FAILED, UP, CANCEL),
        ON(TIMEOUT, UP, NO_ACTION),
        ON(HOST_UP, UP, NO_ACTION),
    },
    [STREAM_PROBING] = {
        DRIVER_WORKS,
        ON(PROBED, UP, NO_ACTION),
        ON(TIMEOUT, UP, END_PROBE),
    },
    [STREAM_DOWN] = {
        ON(BROKEN, REPLACING, ASK),
        ON(TIMEOUT, REPLACING, ASK),
        ON(HOST_UP, REPLACING, ASK),
    },
    [STREAM_REPLACING] = {
        ON(MADE, UP, NO_ACTION),
        ON(FAILED, DOWN, NO_ACTION),
        ON(DIAL_FAILED, REPLACING, ASK),
        ON(TIMEOUT, REPLACING, ASK),
        ON(HOST_UP, REPLACING, ASK),
    },
};

#define FOLLOWER_WORKS                                              \
    ON(BROKEN, DOWN, REPORT), ON(OUTDATED, DOWN, REPORT_CURRENT),   \
    ON(ASKED, REPLACING, NO_ACTION), ON(ASKED_UPGRADE, UPGRADING, NO_ACTION)
#define FOLLOWER_LACKS(NEXT) \
    ON(ASKED, NEXT, NO_ACTION), ON(ASKED_UPGRADE, NEXT, NO_ACTION)

static const struct cell follower[N_STREAM_STATES][N_STREAM_EVENTS] = {
    [STREAM_CLOSED] = {
        FOLLOWER_LACKS(OPENING),
        ON(MADE, UP, NO_ACTION),
    },
    [STREAM_OPENING] = {
        FOLLOWER_LACKS(OPENING),
        ON(MADE, UP, NO_ACTION),
        ON(FAILED, CLOSED, NO_ACTION),
        ON(TIMEOUT, CLOSED, NO_ACTION),
    },
    [STREAM_UP] = {
        FOLLOWER_WORKS,
        ON(WANTS_DIRECT, DOWN, REPORT_CURRENT),
        ON(WANTS_ADAPTER, PROBING, NO_ACTION),
    },
    [STREAM_UPGRADING] = {
        FOLLOWER_WORKS,
        ON(MADE, UP, NO_ACTION),
        ON(FAILED, UP, NO_ACTION),
        ON(TIMEOUT, UP, NO_ACTION),
    },
    [STREAM_PROBING] = {
        FOLLOWER_WORKS,
        ON(PROBED, UP, NO_ACTION),
        ON(TIMEOUT, UP, END_PROBE),
    },
    [STREAM_DOWN] = {
        FOLLOWER_LACKS(REPLACING),
        ON(BROKEN, DOWN, REPORT),
        ON(TIMEOUT, DOWN, REPORT_CURRENT),
        ON(HOST_UP, DOWN, REPORT),
    },
    [STREAM_REPLACING] = {
        FOLLOWER_LACKS(REPLACING),
        ON(MADE, UP, NO_ACTION),
        ON(FAILED, DOWN, NO_ACTION),
        ON(TIMEOUT, DOWN, REPORT_CURRENT),
        ON(HOST_UP, DOWN, REPORT),
    },
};

static const struct cell *
get_cell(const struct stream_machine *m, enum stream_event event)
{
    return &(m->drives ? driver : follower)[m->state][event];
}

/* Returns true if 'event' means something in the present state. */
bool
stream_machine_accepts(const struct stream_machine *m, enum stream_event event)
{
    return get_cell(m, event)->exists;
}

/* Is a TCP stream being made? */
bool
stream_machine_is_attempting(const struct stream_machine *m)
{
    return m->state == STREAM_OPENING || m->state == STREAM_REPLACING
           || m->state == STREAM_UPGRADING;
}

/* Returns how long the state that 'cell' leads to may last. */
static long long int
take_time_ms(struct stream_machine *m, const struct cell *cell)
{
    if (cell->next != STREAM_WANTED && cell->next != STREAM_DOWN) {
        return STREAM_ATTEMPT_MS;
    }

    int pause_ms = MIN_PAUSE_MS << m->n_pauses;
    if (cell->action || pause_ms >= MAX_PAUSE_MS) {
        return MAX_PAUSE_MS << MIN(m->n_repeats / 2, MAX_REPORT_DOUBLINGS);
    }
    m->n_pauses++;
    return pause_ms;
}

/* Follows 'event', and returns what the caller is to do. */
enum stream_action
stream_machine_step(struct stream_machine *m, enum stream_event event,
                    long long int now)
{
    const struct cell *cell = get_cell(m, event);

    if (!cell->exists) {
        return STREAM_NO_ACTION;
    }
    if (event == STREAM_WANTS_ADAPTER) {
        m->adapter.tried_at = now;
    } else if (event == STREAM_WANTS_DIRECT) {
        m->direct.tried_at = now;
    } else if (m->drives && m->state == STREAM_UPGRADING
               && event != STREAM_MADE) {
        stream_backoff_fail(&m->direct, now);
    }
    m->n_repeats = event == STREAM_TIMEOUT && cell->next == STREAM_DOWN
                   ? m->n_repeats + 1 : 0;
    m->state = cell->next;
    m->deadline = now + take_time_ms(m, cell);
    return cell->action;
}

/* The endpoint gets a 'socket'.  The machine must take STREAM_MADE. */
void
stream_machine_set_socket(struct stream_machine *m, enum stream_kind socket,
                          long long int now)
{
    /* A network may end each direct stream soon after its start. */
    if (m->drives && socket != STREAM_DIRECT
        && (m->socket == STREAM_DIRECT || m->state == STREAM_UPGRADING)) {
        stream_backoff_fail(&m->direct, now);
    }
    stream_machine_step(m, STREAM_MADE, now);
    m->socket = socket;
    m->n_pauses = 0;
}

/* --- Time --- */

/* Returns from when stream_machine_poll() has an event, if 'f' stays. */
long long int
stream_machine_next_poll(const struct stream_machine *m,
                         const struct stream_facts *f)
{
    if (works(m) && stream_is_outdated(m, f)) {
        return 0;
    }
    if (m->state == STREAM_UP && !f->adapter) {
        return MIN(get_direct_at(m, f), get_adapter_at(m, f));
    }
    return stream_machine_accepts(m, STREAM_TIMEOUT) ? m->deadline
                                                     : STREAM_NEVER;
}

/* Returns the event that the time or the facts call for, if any. */
enum stream_event
stream_machine_poll(const struct stream_machine *m,
                    const struct stream_facts *f, long long int now)
{
    if (now < stream_machine_next_poll(m, f)) {
        return STREAM_NO_EVENT;
    }
    if (works(m) && stream_is_outdated(m, f)) {
        return STREAM_OUTDATED;
    }
    return m->state != STREAM_UP ? STREAM_TIMEOUT
           : stream_choose(m, f, now) == STREAM_ADAPTER ? STREAM_WANTS_ADAPTER
           : STREAM_WANTS_DIRECT;
}

/* Returns the pause after a failure that follows 'n_failures' others. */
long long int
stream_backoff_ms(unsigned int n_failures)
{
    return STREAM_MAX_BACKOFF_MS
           >> (MAX_DOUBLINGS - MIN(n_failures, MAX_DOUBLINGS));
}

/* The last attempt has failed, or the stream that it made has ended. */
void
stream_backoff_fail(struct stream_backoff *b, long long int now)
{
    if (now - b->tried_at > CALM_MS) {
        b->n_failures = 0;
    }
    b->retry_at = now + stream_backoff_ms(b->n_failures++);
}

const char *
stream_kind_name(enum stream_kind kind)
{
    static const char *const names[] = {
        [STREAM_NONE] = "none",
        [STREAM_TUNNEL] = "tunnel",
        [STREAM_RELAYED] = "relayed",
        [STREAM_DIRECT] = "direct",
        [STREAM_ADAPTER] = "adapter",
    };

    return names[kind];
}
