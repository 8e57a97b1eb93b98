/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/outage.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/server-certificates.h"
#include "agent/config/certificate.h"
#include "agent/config/host-config.h"
#include "agent/util/history.h"
#include "common/host-keys.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "ovsdb-idl.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_outage);

/* How long an outage lasts before it is reported: after a failed attempt, and
 * while a server may merely be slow. */
#define FAILED_MS 1500
#define SILENT_MS 6000

#define SET_REMOTE "correct external_ids:pvrdma-remote"

static long long int began = LLONG_MAX;     /* time_msec(), if under way. */
static long long int due = LLONG_MAX;       /* Of the report. */
static int last_error;          /* Of this outage's attempts, or 0. */
static bool accepted;           /* A server accepted one of them. */
static char *problem;           /* As reported, or NULL. */

/* Forgets the outage, if there is one. */
void
outage_reset(void)
{
    began = due = LLONG_MAX;
    last_error = 0;
    accepted = false;
    free(problem);
    problem = NULL;
}

/* The database has answered. */
void
outage_end(void)
{
    if (problem) {
        VLOG_INFO("the cluster database answers again");
        history_add("the cluster database answers again");
    }
    outage_reset();
}

/* Returns the cause of the outage and its remedy. */
static const char *
diagnose(const struct host_config *hc, bool connected)
{
    bool tls = strstr(hc->remote, "ssl:") != NULL;

    if (!hc->has_remote) {
        return "the local ovsdb-server does not serve it; start that, or run "
               "\"pvrdma-ctl init-local\"";
    }
    switch (last_error) {
    case EAFNOSUPPORT:
    case EINVAL:
        return "this is no address to connect to; " SET_REMOTE " to "
               "tcp:IP:PORT or ssl:IP:PORT";
    case ENOPROTOOPT:
        return "this host has no usable keys for ssl:; run \"pvrdma-cluster "
               "keys HOST\" where the authority is, and name the files in "
               HOST_KEYS_SETTINGS;
    case ECONNREFUSED:
    case ENOENT:
        return "no server listens there; start it (pvrdma-cluster start), "
               "or " SET_REMOTE;
    case EACCES:
        return "the agent may not connect to it; check the socket's owner and "
               "mode";
    case EHOSTUNREACH:
    case ENETUNREACH:
        return "there is no route to it; check the network, or " SET_REMOTE;
    case EPROTO:
    case EIO:
    case EPIPE:
    case ECONNRESET:
    case EOF:
        if (tls && (certificate_get_problem()
                    || server_certificates_get_problem())) {
            return (certificate_get_problem() ? certificate_get_problem()
                    : server_certificates_get_problem());
        }
        return (tls ? "the TLS session fails; check that the server listens "
                      "with pssl: and that one CA signed both certificates "
                      "(pvrdma-ctl doctor), or " SET_REMOTE
                : "the server closes the connection; if it listens with "
                  "pssl:, " SET_REMOTE " to ssl:, else see its log");
    default:
        return (accepted && !connected
                ? "the server has no database Pvrdma, or no quorum; see "
                  "\"pvrdma-cluster status\" there, or " SET_REMOTE
                : "the server does not answer; check that it runs and that no "
                  "firewall is in the way, or " SET_REMOTE);
    }
}

static void
report(const struct host_config *hc, bool connected)
{
    bool is_first = !problem;

    free(problem);
    problem = xasprintf("the cluster database %s is not reached, so changes "
                        "of other hosts and of policy are not seen: %s",
                        hc->remote, diagnose(hc, connected));
    if (is_first) {
        VLOG(hc->has_remote ? VLL_WARN : VLL_INFO, "%s", problem);
        history_add("%s", problem);
    }
}

/* Follows the connection of 'idl'.  Returns true during an outage: the caller
 * then has to ask the database something, so that it answers. */
bool
outage_run(const struct ovsdb_idl *idl, const struct host_config *hc)
{
    bool connected = ovsdb_idl_is_connected(idl);
    bool ever = ovsdb_idl_has_ever_connected(idl);

    if (began == LLONG_MAX) {
        /* A host that is alone needs no database. */
        if (ever ? connected : !hc->has_remote) {
            return false;
        }
        began = time_msec();
    }
    accepted = accepted || connected;
    if (!connected) {
        last_error = ovsdb_idl_get_last_error(idl);
    }
    due = began + (last_error || (accepted && !connected) ? FAILED_MS
                   : SILENT_MS);
    if (problem || time_msec() >= due) {
        due = LLONG_MAX;
        report(hc, connected);
    }
    return true;
}

void
outage_wait(void)
{
    if (due != LLONG_MAX) {
        poll_timer_wait_until(due);
    }
}

bool
outage_is_reported(void)
{
    return problem != NULL;
}

/* Returns a sentence about the outage, or NULL. */
const char *
outage_get_problem(void)
{
    return problem;
}
