/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/host-claim.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster-rows.h"
#include "agent/config/host-config.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_host_claim);

#define ANSWER_MS 5000          /* A live owner answers within that. */
#define ASK_AGAIN_MS 30000
#define RIVAL_MS 90000          /* Without its asking, it is gone. */

#define REMEDY "give one of the two another name (ovs-vsctl set " \
               "Open_vSwitch . external_ids:system-id=NAME, and write it " \
               "to /etc/openvswitch/system-id.conf if that exists)"

static enum {
    CLAIM_UNKNOWN,              /* Not looked yet. */
    CLAIM_OURS,
    CLAIM_TO_ASK,
    CLAIM_ASKED,                /* An answer may come until 'deadline'. */
    CLAIM_LOST,                 /* To be asked again at 'deadline'. */
} claim;
static bool seen;               /* Has our question been in the row? */
static long long int deadline;  /* msec. */
static char *held;              /* The name that is, or was last, ours. */
static bool doubted;            /* Has a name of ours been another's? */
static char *loss;              /* Who has our name, or NULL. */
static char *rival;             /* Who else wants it, or NULL. */
static long long int rival_until;

void
host_claim_reset(void)
{
    claim = CLAIM_UNKNOWN;
    free(loss);
    free(rival);
    loss = rival = NULL;
}

/* May this host write the rows of its name? */
bool
host_claim_is_ours(void)
{
    return claim == CLAIM_OURS;
}

/* May this host speak to others as 'name'?  Unlike its right to write rows,
 * this one outlives the connection to the database; and an agent that has just
 * started has it until it hears of a doubt: its host's programs wait. */
bool
host_claim_holds(const char *name)
{
    return held ? !strcmp(held, name) : !doubted;
}

/* Returns a sentence about the host that has our name, or NULL. */
const char *
host_claim_get_loss(void)
{
    return loss;
}

/* Returns a sentence about another host that wants our name, or NULL. */
const char *
host_claim_get_rival(void)
{
    return rival;
}

bool
host_claim_must_ask(void)
{
    return claim == CLAIM_TO_ASK;
}

/* What the asker puts into the row: its instance, then what it is. */
static char *
format_question(const struct host_config *hc, const char *instance)
{
    return xasprintf("%s %s%s%s", instance, hc->hostname,
                     hc->has_encap ? " at " : "",
                     hc->has_encap ? hc->encap_ip_string : "");
}

/* Puts the question into the row, as part of the transaction under way. */
void
host_claim_ask(struct ovsdb_idl *idl, const struct host_config *hc,
               const char *instance)
{
    const struct pvrec_host *row = cluster_rows_find_host(idl, hc->name);
    char *question = format_question(hc, instance);

    if (row) {
        pvrec_host_update_features_setkey(row, "rival", question);
    }
    free(question);
}

/* The database has the question. */
void
host_claim_asked(void)
{
    claim = CLAIM_ASKED;
    deadline = time_msec() + ANSWER_MS;
}

static void
set_lost(const struct pvrec_host *row, const struct host_config *hc)
{
    char *s = xasprintf("host %s%s%s has this host's name, %s: "REMEDY,
                        row->hostname, row->encap_ip[0] ? " at " : "",
                        row->encap_ip, hc->name);

    if (!nullable_string_is_equal(s, loss)) {
        VLOG_WARN("%s", s);
    }
    free(loss);
    loss = s;
    claim = CLAIM_LOST;
    deadline = time_msec() + ASK_AGAIN_MS;
}

static void
set_ours(const struct host_config *hc)
{
    if (claim == CLAIM_ASKED) {
        VLOG_INFO("the name %s was another host's, which does not answer: "
                  "taking it", hc->name);
    }
    claim = CLAIM_OURS;
    if (!nullable_string_is_equal(held, hc->name)) {
        free(held);
        held = xstrdup(hc->name);
    }
    free(loss);
    loss = NULL;
}

/* Another's row is in the way. */
static void
run_foreign(const struct pvrec_host *row, const struct host_config *hc,
            const char *instance)
{
    const char *asker = smap_get_def(&row->features, "rival", "");
    bool is_ours = !strncmp(asker, instance, strlen(instance));

    doubted = true;
    switch (claim) {
    case CLAIM_UNKNOWN:
    case CLAIM_OURS:
        claim = CLAIM_TO_ASK;
        seen = false;
        free(held);
        held = NULL;
        break;

    case CLAIM_ASKED:
        seen = seen || is_ours;
        if (!is_ours && (seen || time_msec() >= deadline)) {
            set_lost(row, hc);
        } else if (time_msec() >= deadline) {
            set_ours(hc);
        }
        break;

    case CLAIM_LOST:
        if (time_msec() >= deadline) {
            claim = CLAIM_TO_ASK;
            seen = false;
        }
        break;

    case CLAIM_TO_ASK:
        break;
    }
}

/* Takes note of who asks for the name that is ours.  The question goes when
 * the row is written. */
static void
run_own(const struct pvrec_host *row, const struct host_config *hc,
        const char *instance)
{
    const char *asker = row ? smap_get(&row->features, "rival") : NULL;

    if (asker && strncmp(asker, instance, strlen(instance))) {
        const char *who = strchr(asker, ' ');
        char *s = xasprintf("host%.200s has this host's name, %s, too, and "
                            "is kept out: "REMEDY, who ? who : " (unknown)",
                            hc->name);

        if (!nullable_string_is_equal(s, rival)) {
            VLOG_WARN("%s", s);
        }
        free(rival);
        rival = s;
        rival_until = time_msec() + RIVAL_MS;
    }
}

/* Looks whose the name of this host is.  Returns true if something about that
 * has changed. */
bool
host_claim_run(struct ovsdb_idl *idl, const struct host_config *hc,
               const char *instance)
{
    const struct pvrec_host *row = cluster_rows_find_host(idl, hc->name);
    bool was_lost = loss != NULL;
    bool was_ours = host_claim_is_ours();

    if (rival && time_msec() >= rival_until) {
        free(rival);
        rival = NULL;
    }
    if (row && row->instance[0] && strcmp(row->instance, instance)) {
        run_foreign(row, hc, instance);
    } else {
        set_ours(hc);
        run_own(row, hc, instance);
    }
    return was_lost != (loss != NULL) || was_ours != host_claim_is_ours();
}

void
host_claim_wait(void)
{
    if (claim == CLAIM_ASKED || claim == CLAIM_LOST) {
        poll_timer_wait_until(deadline);
    }
    if (rival) {
        poll_timer_wait_until(rival_until);
    }
}
