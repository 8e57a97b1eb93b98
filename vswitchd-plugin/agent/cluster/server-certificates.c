/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/server-certificates.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/outage.h"
#include "agent/config/certificate.h"
#include "agent/config/tls-versions.h"
#include "common/expiry.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "stream-ssl.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_server_certificates);

#define PROBE_MS 5000           /* For one handshake. */

/* Between two probes of a server: usually; while a renewal is due; and at
 * first while the agent has no database, if the certificate may be the
 * cause. */
#define USUAL_MS 600000
#define RENEWAL_MS 60000
#define OUTAGE_MS 3000

struct server {
    char *name;                 /* "ssl:10.0.0.1:6647". */
    struct expiry_chain chain;  /* From the last handshake. */
    struct expiry_probe probe;  /* The last one. */
    long long int probed_at;    /* time_msec() of its start. */
    int outage_ms;              /* Doubles with each probe in an outage. */
    bool stale;                 /* It is to be probed at once. */
};

static struct server *servers;
static size_t n_servers;
static bool was_connected;      /* In the last round. */
static uint64_t keys_seqno;     /* certificate_get_seqno() then. */
static char *problem;           /* As last returned. */

/* Follows the servers in the list 'remote' from now on; with NULL, none. */
void
server_certificates_configure(const char *remote)
{
    struct sset names;
    const char *name;

    for (size_t i = 0; i < n_servers; i++) {
        expiry_probe_cancel(&servers[i].probe);
        free(servers[i].name);
    }
    free(servers);
    sset_from_delimited_string(&names, remote ? remote : "", ",");
    servers = xcalloc(sset_count(&names), sizeof *servers);
    n_servers = 0;
    SSET_FOR_EACH (name, &names) {
        if (!strncmp(name, "ssl:", 4)) {
            servers[n_servers++] = (struct server) { .name = xstrdup(name),
                                                     .stale = true };
        }
    }
    sset_destroy(&names);
}

static bool
ends_soon(const struct expiry *e)
{
    return !e->known || expiry_get_remaining_s(e) < EXPIRY_WARNING_S;
}

/* Returns when to start the next probe of 's', in time_msec(). */
static long long int
get_due(const struct server *s)
{
    if (s->probe.ssl || !stream_ssl_is_configured()
        || (!was_connected && !outage_is_reported())) {
        return LLONG_MAX;
    }
    if (s->stale) {
        return 0;
    }
    if (ends_soon(&s->chain.leaf) || ends_soon(&s->chain.ca)
        || (!was_connected && !s->probe.chain.leaf.known)) {
        return s->probed_at + (was_connected ? RENEWAL_MS : s->outage_ms);
    }
    return s->probed_at + (was_connected ? USUAL_MS : RENEWAL_MS);
}

/* 'connected': the agent has a connection to the database. */
void
server_certificates_run(bool connected)
{
    /* An outage has connections that fail a moment later. */
    connected = connected && !outage_is_reported();

    bool stale = (connected != was_connected
                  || keys_seqno != certificate_get_seqno());
    was_connected = connected;
    keys_seqno = certificate_get_seqno();
    for (size_t i = 0; i < n_servers; i++) {
        struct server *s = &servers[i];

        s->stale = s->stale || stale;
        if (time_msec() >= get_due(s)) {
            s->outage_ms = s->stale ? OUTAGE_MS
                                    : MIN(2 * s->outage_ms, RENEWAL_MS);
            s->stale = false;
            s->probed_at = time_msec();
            expiry_probe_start(&s->probe, tls_versions_get_context(), s->name,
                               certificate_get_ca_file(), PROBE_MS);
        }
        if (s->probe.ssl && !expiry_probe_run(&s->probe)
            && s->probe.chain.leaf.known) {
            s->chain = s->probe.chain;
            server_certificates_get_problem();
        }
    }
}

void
server_certificates_wait(void)
{
    for (size_t i = 0; i < n_servers; i++) {
        expiry_probe_wait(&servers[i].probe);
        poll_timer_wait_until(get_due(&servers[i]));
    }
}

/* Returns what is known of server 'i' and stores its name in '*serverp', or
 * returns NULL if there are not so many. */
const struct expiry_chain *
server_certificates_get(size_t i, const char **serverp)
{
    if (i >= n_servers) {
        return NULL;
    }
    *serverp = servers[i].name;
    return &servers[i].chain;
}

/* Returns a sentence about a server whose certificate this host refuses for
 * its period, or NULL, and logs a new one.  It is good until the next call. */
const char *
server_certificates_get_problem(void)
{
    char *found = NULL;

    for (size_t i = 0; i < n_servers && !found; i++) {
        const struct expiry_chain *chain = &servers[i].chain;
        bool is_ca = expiry_is_invalid(&chain->ca);

        if (is_ca || expiry_is_invalid(&chain->leaf)) {
            char *state = expiry_format(is_ca ? &chain->ca : &chain->leaf);

            found = xasprintf("the %scertificate of the database server %s "
                              "%s, so no agent can connect to it: issue a new "
                              "one and restart the server, or correct the "
                              "clock", is_ca ? "CA's " : "", servers[i].name,
                              state);
            free(state);
        }
    }
    if (found && !nullable_string_is_equal(found, problem)) {
        VLOG_WARN("%s", found);
    }
    free(problem);
    problem = found;
    return problem;
}
