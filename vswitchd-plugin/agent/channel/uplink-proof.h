/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_UPLINK_PROOF_H
#define AGENT_CHANNEL_UPLINK_PROOF_H 1

/* What is known of the fabric between this host's uplink and another host's.
 * ==========================================================================
 *
 * Endpoints send the probes (far-transport.h), because the agent opens no
 * adapter.  A result holds until either uplink changes, or a QP loses its peer
 * on the fabric.
 *
 *     UNKNOWN --- a probe passes ---> PASSED
 *        |  ^------ a QP fails ---------+ ^
 *        +--- a probe fails ---> FAILED --+ a later one passes
 *
 * Offloaded QPs leave the adapters at once, and return after a delay of a
 * second, doubled for each departure in a row, up to 16 s.  So an uplink
 * that comes and goes does not keep pausing them.
 *
 * Place: far-transport.c writes it; agent/connect/ and the reports read it.
 *
 * Life cycle: a pointer is good until uplink_proof_recheck(). */

#include <stdint.h>

struct json;

#define UPLINK_PROOF_FAILURE \
    "the uplinks do not reach each other (pvrdma-ctl doctor)"

enum uplink_proof_state {
    UPLINK_PROOF_UNKNOWN,
    UPLINK_PROOF_PASSED,
    UPLINK_PROOF_FAILED,
};

/* These outlast a change of the uplinks. */
struct uplink_departures {
    unsigned int n;             /* In a row. */
    long long int expires_at;   /* time_msec() when 'n' counts no more. */
    bool has_returned;          /* A QP has returned since the last
                                 * departure. */
};

struct uplink_proof {
    char *bridge;
    char *host;
    uint32_t digest;            /* Of both uplinks. */
    uint16_t full_mtu;          /* The path MTU that both uplinks have. */
    uint16_t mtu;               /* The one that passed, or is tried next. */

    enum uplink_proof_state state;
    long long int since;        /* time_msec() of the last result; 0: void. */
    unsigned int n_failures;    /* In a row. */
    long long int next_probe;   /* time_msec(); unless it has PASSED. */

    long long int return_at;    /* The end of the delay; 0: none has begun. */
    long long int recheck_at;   /* When waiting QPs are decided on, or 0. */
    struct uplink_departures departures;
};

struct uplink_proof *uplink_proof_get(const char *bridge, const char *host);
enum uplink_proof_state uplink_proof_get_state(const char *bridge,
                                               const char *host);
void uplink_proof_note(struct uplink_proof *, int error, uint16_t mtu);
void uplink_proof_doubt(const char *bridge, const char *host);
void uplink_proof_recheck(void);
void uplink_proof_clear(void);

void uplink_proof_note_move(const char *bridge, const char *host, bool leaves);
bool uplink_proof_may_return(struct uplink_proof *);
void uplink_proof_run(void);
void uplink_proof_wait(void);

const char *uplink_proof_check_ipsec(const char *bridge, const char *host,
                                     bool for_offload);
char *uplink_proof_describe(const struct uplink_proof *);
struct json *uplink_proof_report(void);

#endif /* agent/channel/uplink-proof.h */
