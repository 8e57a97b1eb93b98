/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_STREAM_RELAY_CAUSE_H
#define AGENT_STREAM_RELAY_CAUSE_H 1

/* Why a stream between hosts is not a direct one.
 * ===============================================
 *
 * A stream is direct only if neither agent has a cause.  Otherwise it takes
 * the tunnel, with a relay at each end that may not hold the host's socket.
 *
 * Place: agent/channel/far-stream.c decides by it, and agent/report/ explains.
 *
 * Thread-safety: one thread. */

struct host_config;
struct port;
struct session;

/* The agents exchange these numbers. */
enum relay_cause {
    RELAY_NO_CAUSE = 0,
    RELAY_OLD_AGENT = 1,
    /* 2 is no longer sent. */
    RELAY_VM = 3,
    RELAY_TRUSTED_PEER = 4,
    RELAY_TRUST_NONE = 5,
    RELAY_RATE = 6,
    RELAY_SETTING = 7,
    RELAY_IPSEC = 8,
    RELAY_IPSEC_UNKNOWN = 9,
    RELAY_NO_ADDRESS = 10,
    RELAY_NO_PORT = 11,
    RELAY_NO_SOCKET = 12,
    RELAY_SLOW = 13,
    RELAY_UNREACHABLE = 14,
    RELAY_RESUMED = 15,
    RELAY_MTU = 16,
    RELAY_NO_ROUTE = 17,
    N_RELAY_CAUSES
};

struct relay_explanation {
    const char *cause;
    const char *remedy;         /* NULL if the relay is the operator's wish. */
};

const struct relay_explanation *relay_cause_explain(enum relay_cause);
bool relay_cause_passes(enum relay_cause);
enum relay_cause relay_cause_from_errno(int error);

void relay_cause_configure(const struct host_config *);
enum relay_cause relay_cause_of_ipsec(const char *name);
enum relay_cause relay_cause_of_port(const struct port *, const char *host);
enum relay_cause relay_cause_of_session(const struct session *,
                                        const char *host);

/* A port of this host, and the port 'peer' of another 'host'. */
struct relay_pair_name {
    const char *port;
    const char *host;
    const char *peer;
};

void relay_cause_note_attempt(struct relay_pair_name, enum relay_cause);
enum relay_cause relay_cause_of_pair(struct relay_pair_name);
bool relay_cause_claim_retry(struct relay_pair_name);
void relay_cause_forget(void);

#endif /* agent/stream/relay-cause.h */
