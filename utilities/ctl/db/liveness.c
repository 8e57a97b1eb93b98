/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/db/liveness.h"

#include <stdlib.h>
#include <string.h>

#include "agent/report/live-connections.h"
#include "common/heartbeat.h"
#include "common/host-verdict.h"
#include "ctl/base/probe.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/pvctl.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

/* What this process has found out by asking a host. */
struct question {
    int64_t alive_at;           /* The host's heartbeat before the question. */
    long long int at;           /* time_msec() of the question. */
    bool answered;              /* By the host's agent. */
    bool is_cut_off;            /* That agent does not reach the database. */
    bool is_stored;             /* Has the database taken the question? */
    bool has_connections;       /* Has a complete list been seen since? */
};

static struct shash questions = SHASH_INITIALIZER(&questions);  /* By host. */

/* Hosts, as a command names them, that are asked whatever their heartbeats. */
static struct sset doubted = SSET_INITIALIZER(&doubted);
static bool has_new_doubts;

static bool wants_connections;  /* Does each question ask for them? */

/* From the reports that are not void. */
static struct sset reported_dead = SSET_INITIALIZER(&reported_dead);
static struct shash reported_late = SHASH_INITIALIZER(&reported_late);
                                /* By host, an int64_t: the age in ms. */

/* Returns the age of the heartbeat in 'row' by this machine's clock. */
static int64_t
get_apparent_age(const struct pvrec_host_private *row)
{
    return time_wall_msec() - MAX(row->alive_at, 0);
}

/* Rows that were written by hand have no agent that could answer. */
static bool
has_agent(const char *name)
{
    const struct pvrec_host *host = pvctl_host_find(name);

    return host && host->instance[0];
}

/* Returns the last question to 'name' unless it is too old to tell. */
static const struct question *
find_question(const char *name)
{
    const struct question *q = shash_find_data(&questions, name);

    return q && time_msec() - q->at < HEARTBEAT_DEAD_MS ? q : NULL;
}

static enum host_contact
get_contact(const struct pvrec_host_private *row)
{
    const struct question *q = find_question(row->host);

    if (!q) {
        return has_agent(row->host) ? HOST_UNTRIED : HOST_UNREACHABLE;
    }
    return (q->answered || (row->alive_at != q->alive_at && row->cfg >= 0)
            ? HOST_ANSWERS : HOST_UNREACHABLE);
}

/* Returns the verdict on the host of 'row'; 'is_late' says whether to count a
 * witness's report that its heartbeat is recent. */
static enum host_verdict
judge(const struct pvrec_host_private *row, bool is_late)
{
    const struct host_evidence evidence = {
        .apparent_age_ms = get_apparent_age(row),
        .report = (sset_contains(&reported_dead, row->host)
                   ? HOST_REPORTED_DEAD
                   : is_late ? HOST_REPORTED_LATE : HOST_UNREPORTED),
        .contact = get_contact(row),
        .has_open_question = row->cfg == HEARTBEAT_UNANSWERED,
    };

    return host_verdict(&evidence, HOST_SILENCE_MS);
}

/* If 'node' is a report of the kind 'prefix' that is not void, returns the row
 * that it is about and stores the rest of its value in '*restp'. */
static const struct pvrec_host_private *
parse_report(const struct smap_node *node, const char *prefix, char **restp)
{
    const struct pvrec_host_private *row
        = (strncmp(node->key, prefix, strlen(prefix)) ? NULL
           : pvctl_host_private_find(node->key + strlen(prefix)));

    return (row && strtoll(node->value, restp, 10) == row->alive_at ? row
            : NULL);
}

static void
read_late_reports(const struct pvrec_host *witness)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, &witness->features) {
        char *rest;
        const struct pvrec_host_private *row
            = parse_report(node, HEARTBEAT_LATE, &rest);

        if (row && !sset_contains(&reported_dead, row->host)) {
            long long int seconds = strtoll(rest, NULL, 10);
            int64_t age = MIN(MAX(seconds, 0), HEARTBEAT_DEAD_MS / 1000 - 1)
                          * 1000;

            free(shash_replace(&reported_late, row->host,
                               xmemdup(&age, sizeof age)));
        }
    }
}

/* Takes in what witnesses report now. */
static void
read_reports(const struct ovsdb_idl *idl)
{
    const struct pvrec_host_private *row;
    const struct pvrec_host *witness;
    const struct smap_node *node;
    char *rest;

    sset_clear(&reported_dead);
    shash_clear_free_data(&reported_late);
    PVREC_HOST_FOR_EACH (witness, idl) {
        SMAP_FOR_EACH (node, &witness->features) {
            row = parse_report(node, HEARTBEAT_DEAD, &rest);
            if (row) {
                sset_add(&reported_dead, row->host);
            }
        }
    }
    PVREC_HOST_FOR_EACH (witness, idl) {
        row = pvctl_host_private_find(witness->name);
        if (row && judge(row, false) != HOST_DEAD) {
            read_late_reports(witness);
        }
    }
}

/* Asking. */

/* Waits for news from the database.  Returns false at 'deadline', or if the
 * connection is gone. */
static bool
wait_for_news(struct ovsdb_idl *idl, long long int deadline)
{
    if (time_msec() >= deadline || !ovsdb_idl_is_alive(idl)) {
        return false;
    }
    ovsdb_idl_wait(idl);
    poll_timer_wait_until(deadline);
    poll_block();
    ovsdb_idl_run(idl);
    return true;
}

/* Writes 'cfg' into the rows of 'hosts'.  Returns true if that was stored. */
static bool
write_cfg(struct ovsdb_idl *idl, const struct sset *hosts, int64_t cfg,
          long long int deadline)
{
    struct ovsdb_idl_txn *txn = ovsdb_idl_txn_create(idl);
    enum ovsdb_idl_txn_status status;
    const char *name;

    ovsdb_idl_txn_add_comment(txn, "pvrdma-ctl: are these hosts alive?");
    SSET_FOR_EACH (name, hosts) {
        const struct pvrec_host_private *row = pvctl_host_private_find(name);

        if (row && cfg == HEARTBEAT_UNANSWERED) {
            /* The answer may be under way. */
            pvrec_host_private_verify_alive_at(row);
            pvrec_host_private_verify_cfg(row);
        }
        if (row) {
            pvrec_host_private_set_cfg(row, cfg);
        }
        if (row && row->connections_state && wants_connections
            && cfg == HEARTBEAT_ASKED) {
            pvrec_host_private_set_connections_state(row,
                                                     LIVE_CONNECTIONS_ASKED);
        }
    }
    do {
        status = ovsdb_idl_txn_commit(txn);
    } while (status == TXN_INCOMPLETE && wait_for_news(idl, deadline));
    ovsdb_idl_txn_destroy(txn);
    return status == TXN_SUCCESS || status == TXN_UNCHANGED;
}

static void
note_answer(const char *name, bool is_cut_off)
{
    struct question *q = shash_find_data(&questions, name);

    q->answered = true;
    q->is_cut_off = is_cut_off;
}

static bool
has_connections_state(const struct pvrec_host_private *row, const char *state)
{
    return nullable_string_is_equal(row->connections_state, state);
}

/* Removes from 'silent' each host that answers its question by 'deadline'. */
static void
collect_answers(struct ovsdb_idl *idl, struct sset *silent,
                long long int deadline)
{
    const char *name;

    do {
        SSET_FOR_EACH_SAFE (name, silent) {
            const struct pvrec_host_private *row
                = pvctl_host_private_find(name);

            if (!row || row->cfg >= 0) {
                note_answer(name, false);
                sset_delete(silent, SSET_NODE_FROM_NAME(name));
            }
        }
    } while (!sset_is_empty(silent) && wait_for_news(idl, deadline));
}

/* A transaction that an agent began before the question can seem to answer it,
 * but lacks the connections.  Waits for those of 'hosts'. */
static void
collect_connections(struct ovsdb_idl *idl, const struct sset *hosts,
                    long long int deadline)
{
    bool waits = false;

    do {
        const char *name = NULL;

        waits = false;
        SSET_FOR_EACH (name, hosts) {
            const struct pvrec_host_private *row
                = pvctl_host_private_find(name);
            struct question *q = shash_find_data(&questions, name);

            q->is_stored = true;
            if (row && q->answered && !q->has_connections) {
                q->has_connections = has_connections_state(
                    row, LIVE_CONNECTIONS_COMPLETE);
                waits |= has_connections_state(row, LIVE_CONNECTIONS_ASKED);
            }
        }
    } while (wants_connections && waits && wait_for_news(idl, deadline));
}

/* Asks 'hosts' at their agents' control ports. */
static void
ask_directly(const struct sset *hosts, int timeout_ms)
{
    const char **names = sset_array(hosts);
    size_t n = sset_count(hosts);
    struct probe *probes = xcalloc(n, sizeof *probes);

    for (size_t i = 0; i < n; i++) {
        const struct pvrec_host *host = pvctl_host_find(names[i]);

        if (host) {
            probe_start_agent(&probes[i], host->encap_ip, host->encap_port);
        }
    }
    probe_run(probes, n, timeout_ms);
    for (size_t i = 0; i < n; i++) {
        if (!strcmp(probe_get_string(probes[i].result, "host"), names[i])) {
            note_answer(names[i],
                        probe_get(probes[i].result, "cut_off", JSON_TRUE));
        }
        probe_uninit(&probes[i]);
    }
    free(probes);
    free((void *) names);
}

/* Has the next liveness_ask() ask the host that a command calls 'name'.
 * Returns false if it was in doubt already. */
bool
liveness_doubt(const char *name)
{
    bool is_new = sset_add(&doubted, name) != NULL;

    has_new_doubts = has_new_doubts || is_new;
    return is_new;
}

/* Has a host come into doubt since the last liveness_ask()? */
bool
liveness_has_new_doubts(void)
{
    return has_new_doubts;
}

/* Asks the hosts that are in doubt, and waits for at most 'timeout_ms' for
 * their answers.  Does nothing if no command has asked for Host_Private. */
void
liveness_ask(struct ovsdb_idl *idl, int timeout_ms)
{
    struct sset silent = SSET_INITIALIZER(&silent);
    struct sset named = SSET_INITIALIZER(&named);
    const struct pvrec_host_private *row;
    const char *name = NULL;

    has_new_doubts = false;
    if (!pvctl_indexes.host_private) {
        return;
    }
    SSET_FOR_EACH (name, &doubted) {
        sset_add(&named, hostnames_look_up(idl, name));
    }
    read_reports(idl);
    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        enum host_verdict verdict = judge(row, false);

        if (verdict == HOST_SUSPECT
            || (verdict != HOST_DEAD && sset_contains(&named, row->host)
                && !find_question(row->host))) {
            const struct question q = { .alive_at = row->alive_at,
                                        .at = time_msec() };

            free(shash_replace(&questions, row->host, xmemdup(&q, sizeof q)));
            sset_add(&silent, row->host);
        }
    }
    if (sset_is_empty(&silent)) {
        /* The usual case. */
    } else if (write_cfg(idl, &silent, HEARTBEAT_ASKED,
                         time_msec() + timeout_ms)) {
        long long int deadline = time_msec() + timeout_ms;
        struct sset asked;

        sset_clone(&asked, &silent);
        collect_answers(idl, &silent, deadline);
        collect_connections(idl, &asked, deadline);
        sset_destroy(&asked);
        if (!sset_is_empty(&silent) && timeout_ms >= LIVENESS_ANSWER_MS
            && ovsdb_idl_is_connected(idl)
            && !write_cfg(idl, &silent, HEARTBEAT_UNANSWERED,
                          time_msec() + timeout_ms)) {
            collect_answers(idl, &silent, 0);
        }
    } else {
        ask_directly(&silent, timeout_ms);
    }
    read_reports(idl);
    sset_destroy(&silent);
    sset_destroy(&named);
}

/* Connections. */

/* Must precede the first liveness_ask(). */
void
liveness_want_connections(void)
{
    wants_connections = true;
}

/* Has the next liveness_ask() bring the report of what is in use on 'host' up
 * to date.  Returns false if that has been tried, or would be in vain. */
bool
liveness_ask_for_use(const char *host)
{
    const struct pvrec_host_private *row = pvctl_host_private_find(host);

    return row && has_agent(host) && row->cfg != HEARTBEAT_UNANSWERED
           && !find_question(host) && liveness_doubt(host);
}

/* Returns NULL if Live_Connection has all connections of the host of 'row', as
 * of this command.  Otherwise returns why not, as a predicate to the host. */
const char *
liveness_why_unreported(const struct pvrec_host_private *row)
{
    const struct question *q = find_question(row->host);

    if (!row->connections_state) {
        return "or the database is too old to report them";
    }
    if (has_agent(row->host) && q && !q->is_stored) {
        return "could not be asked";
    }
    if (q && q->has_connections
        && time_msec() - q->at < LIVE_CONNECTIONS_KEEP_MS
        && has_connections_state(row, LIVE_CONNECTIONS_ASKED)) {
        return NULL;            /* Another command has asked meanwhile. */
    }
    if ((has_agent(row->host) && !q)
        || has_connections_state(row, LIVE_CONNECTIONS_ASKED)) {
        return "has not answered";
    }
    return has_connections_state(row, LIVE_CONNECTIONS_COMPLETE) ? NULL
           : "has just restarted its agent, or has too many to report";
}

/* Verdicts. */

/* Are the rows of 'host' known to be up to date, after liveness_doubt()? */
bool
liveness_is_current(const char *host)
{
    const struct question *q = find_question(host);

    return q && q->answered && !q->is_cut_off;
}

/* Returns the age of the last sign of life of 'host', or -1 if it never gave
 * one.  It is HEARTBEAT_DEAD_MS or more if and only if the host is dead. */
int64_t
liveness_get_age_ms(const char *host)
{
    const struct pvrec_host_private *row = pvctl_host_private_find(host);

    if (!row) {
        return -1;
    }
    if (!has_agent(host)) {
        return MAX(get_apparent_age(row), 0);
    }

    const int64_t *late = shash_find_data(&reported_late, host);
    const struct question *q = find_question(host);
    int64_t age = get_apparent_age(row);

    if (judge(row, late != NULL) == HOST_DEAD) {
        return MAX(age, HEARTBEAT_DEAD_MS);
    }
    if (q && get_contact(row) == HOST_ANSWERS) {
        return time_msec() - q->at;
    }
    return (late && judge(row, false) == HOST_DEAD ? *late
            : MIN(MAX(age, 0), HEARTBEAT_DEAD_MS - 1));
}

/* Returns how far at least the clock of 'host' is ahead of this machine's, or
 * if negative behind, as far as its heartbeat shows. */
int64_t
liveness_get_skew_ms(const char *host)
{
    const struct pvrec_host_private *row = pvctl_host_private_find(host);
    const struct question *q = find_question(host);
    int64_t age = row ? get_apparent_age(row) : 0;

    if (age <= 0) {
        return -age;
    }
    if (!q || !q->answered) {
        return 0;
    }
    return MIN(time_msec() - q->at - age, 0);
}
