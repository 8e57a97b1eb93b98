/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_EXPIRY_H
#define COMMON_EXPIRY_H 1

/* The validity periods of certificates.
 * =====================================
 *
 * An open TLS session outlives its certificates, so their expiry shows only at
 * the next restart.  This module reads the periods from a file, or from a
 * server by a handshake that carries no data.  It does not use Open vSwitch's
 * streams, which hide the peer's certificate.
 *
 * Place: "pvrdma-ctl doctor"; agent/config/certificate.c and
 * agent/cluster/server-certificates.c.
 *
 * Life cycle of a probe: expiry_probe_start(); expiry_probe_run() and
 * expiry_probe_wait() in a poll loop until the former returns false; or
 * expiry_probe_cancel().
 *
 * Thread-safety: one thread for each probe.
 *
 * Trust: a probe does not authenticate the server, since an expired
 * certificate would fail that.  Its result serves diagnosis only. */

#include <stdint.h>

/* From when on the doctor warns. */
#define EXPIRY_WARNING_S (14LL * 24 * 3600)

struct ssl_ctx_st;
struct ssl_st;

/* Of one certificate, in seconds of the wall clock. */
struct expiry {
    bool known;                 /* If not, the others are 0. */
    int64_t not_before;         /* Valid from then on. */
    int64_t not_after;          /* Expired from then on. */
};

int64_t expiry_get_remaining_s(const struct expiry *);
bool expiry_is_invalid(const struct expiry *);
char *expiry_format(const struct expiry *);

struct expiry_chain {
    struct expiry leaf;         /* A host's or a server's certificate. */
    struct expiry ca;           /* The one of its issuers that ends first. */
};

void expiry_read(const char *file, const char *ca_file, struct expiry_chain *);

struct expiry_probe {
    struct expiry_chain chain;  /* The outcome; unknown without a handshake. */

    /* While it runs. */
    struct ssl_st *ssl;         /* The session; NULL if the probe has ended. */
    char *ca_file;              /* Where the issuers are, or NULL. */
    int fd;                     /* The socket. */
    short int events;           /* What it waits for: POLLIN or POLLOUT. */
    bool closing;               /* The handshake has succeeded. */
    long long int deadline;     /* In time_msec(). */
};

void expiry_probe_start(struct expiry_probe *, struct ssl_ctx_st *,
                        const char *target, const char *ca_file,
                        int timeout_ms);
bool expiry_probe_run(struct expiry_probe *);
void expiry_probe_wait(const struct expiry_probe *);
void expiry_probe_cancel(struct expiry_probe *);

#endif /* common/expiry.h */
