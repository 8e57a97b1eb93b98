/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_STREAM_STREAM_MACHINE_H
#define AGENT_STREAM_STREAM_MACHINE_H 1

/* The state machine of a lane's stream to another host.
 * =====================================================
 *
 * stream_choose() says which kind of stream a lane is to have, and a table
 * leads there.  Both agents have a machine for the lane.  The driver's starts
 * each attempt; the follower's answers, and reports what it wants replaced.
 *
 *     CLOSED --> OPENING --> UP <--> UPGRADING   to a direct stream
 *                 |   ^      | ^ <-> PROBING     of the adapters
 *                 v   |      v |
 *                 WANTED   REPLACING <--> DOWN
 *
 * The stream carries traffic during UPGRADING and PROBING, and stays if they
 * fail.  Retry budgets may run during REPLACING, so that takes the tunnel,
 * which needs nothing of the endpoints.
 *
 * Place: agent/channel/far-stream.c supplies the facts and carries the actions
 * out.  far-transport.c reports on the adapters.
 *
 * Thread-safety: no I/O, no clock and no global state.  Times are those of
 * time_msec(). */

#include <limits.h>

#define STREAM_NEVER LLONG_MAX

/* The longest attempt, and the longest pause before the next one. */
#define STREAM_ATTEMPT_MS 10000
#define STREAM_MAX_BACKOFF_MS 32000

enum stream_kind {
    STREAM_NONE,
    STREAM_TUNNEL,              /* The endpoint holds the agent's socket. */
    STREAM_RELAYED,             /* The relay holds that socket. */
    STREAM_DIRECT,              /* The endpoints have made their sockets. */
    STREAM_ADAPTER,             /* QPs on the uplinks. */
};

enum stream_state {
    STREAM_CLOSED,              /* The endpoint does not have the lane. */
    STREAM_WANTED,              /* A pause between attempts at OPENING. */
    STREAM_OPENING,             /* The first stream is being made. */
    STREAM_UP,
    STREAM_UPGRADING,
    STREAM_PROBING,
    STREAM_DOWN,                /* The stream is broken or outdated. */
    STREAM_REPLACING,
    N_STREAM_STATES
};

enum stream_event {
    STREAM_NO_EVENT,

    /* From stream_machine_poll(). */
    STREAM_TIMEOUT,
    STREAM_OUTDATED,            /* The kind in use is no longer allowed. */
    STREAM_WANTS_DIRECT,
    STREAM_WANTS_ADAPTER,       /* To a follower, from the driver. */

    STREAM_WANTS_LANE,
    STREAM_ASKED,               /* The driver makes a stream. */
    STREAM_ASKED_UPGRADE,       /* The same, but the old one may stay. */
    STREAM_MADE,                /* For stream_machine_set_socket() only. */
    STREAM_FAILED,              /* The attempt has come to nothing. */
    STREAM_DIAL_FAILED,         /* The driver could not make a direct
                                 * stream. */
    STREAM_PROBED,              /* The adapters carry the lane, or do not. */
    STREAM_BROKEN,              /* An endpoint has reported the stream's
                                 * end. */
    STREAM_HOST_UP,             /* Messages between the agents may be lost. */
    N_STREAM_EVENTS
};

enum stream_action {
    STREAM_NO_ACTION,
    STREAM_ASK,                 /* Send "open" for stream_choose(). */
    STREAM_CANCEL,              /* Tell the follower that the stream stays. */
    STREAM_REPORT,              /* Send "broken". */
    STREAM_REPORT_CURRENT,      /* The same, whatever the generation is. */
    STREAM_START_PROBE,
    STREAM_END_PROBE,
};

enum stream_adapter {
    STREAM_ADAPTER_UNUSED,
    STREAM_ADAPTER_CARRIES,
    STREAM_ADAPTER_OUTDATED,    /* It is to stop. */
};

/* What the rest of the agent knows at the moment. */
struct stream_facts {
    bool may_hold_tunnel;       /* The endpoint needs no relay. */
    bool may_be_direct;         /* This host's settings allow a direct
                                 * stream. */
    bool direct_may_work;       /* Nothing is known to defeat an attempt. */
    bool tunnel_fails;          /* The tunnel's probes fail. */
    enum stream_adapter adapter;
    long long int adapter_at;   /* From when an attempt is wanted. */
};

/* The back-off between attempts to replace a working stream by one kind. */
struct stream_backoff {
    unsigned int n_failures;    /* In a row. */
    long long int tried_at;     /* The start of the last attempt. */
    long long int retry_at;     /* The earliest start of the next one. */
};

/* All zeros is a follower's lane that is closed. */
struct stream_machine {
    bool drives;                /* Immutable. */
    enum stream_state state;
    long long int deadline;     /* Of the state, if it has a TIMEOUT. */
    enum stream_kind socket;    /* What the endpoint was given last. */
    unsigned int n_pauses;      /* Since then. */
    unsigned int n_repeats;     /* Of a report, without another event. */
    struct stream_backoff direct;
    struct stream_backoff adapter;
};

enum stream_kind stream_choose(const struct stream_machine *,
                               const struct stream_facts *, long long int now);
bool stream_is_outdated(const struct stream_machine *,
                        const struct stream_facts *);

enum stream_action stream_machine_step(struct stream_machine *,
                                       enum stream_event, long long int now);
bool stream_machine_accepts(const struct stream_machine *, enum stream_event);
bool stream_machine_is_attempting(const struct stream_machine *);
void stream_machine_set_socket(struct stream_machine *, enum stream_kind,
                               long long int now);
enum stream_event stream_machine_poll(const struct stream_machine *,
                                      const struct stream_facts *,
                                      long long int now);
long long int stream_machine_next_poll(const struct stream_machine *,
                                       const struct stream_facts *);

long long int stream_backoff_ms(unsigned int n_failures);
void stream_backoff_fail(struct stream_backoff *, long long int now);
const char *stream_kind_name(enum stream_kind);

#endif /* agent/stream/stream-machine.h */
