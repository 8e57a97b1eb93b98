/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/realise.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/definitions.h"
#include "agent/cluster/ovs-rows.h"
#include "agent/cluster/undone.h"
#include "agent/config/host-backup.h"
#include "common/port-options.h"
#include "coverage.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "ovsdb-idl.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_realise);

/* Comparisons of the definitions with the Open_vSwitch database. */
COVERAGE_DEFINE(realise_compare);

/* Before a transaction that failed is repeated, if no row changes. */
#define RETRY_MS 1000

#define KEPT "ports that another database or host name defined are kept; " \
             "define them again, or delete them (ovs-vsctl del-port)"

static struct ovsdb_idl *idl;   /* Of the Open_vSwitch database. */
static bool stale;              /* Is a comparison due? */
static long long int retry_at = LLONG_MAX;      /* In time_msec(). */
static struct ovsdb_idl_txn *txn;       /* Under way, or NULL. */
static bool unwritten;          /* The last comparison found a difference. */
static char *refusal;           /* Why the server refused it, or NULL. */
static struct svec changes, repairs;    /* What 'txn' does. */
static struct shash outcomes = SHASH_INITIALIZER(&outcomes);    /* By name. */
static struct shash reporting = SHASH_INITIALIZER(&reporting);  /* Of those. */

/* What has changed since the rows last were as they are defined. */
static struct scope unequal = SCOPE_INITIALIZER(&unequal, true);

/* Until a new agent knows the definitions, a marked row counts as defined.  A
 * comparison removes it later if it is not. */
static bool
is_defined(const char *bridge, const char *name, const struct smap *ids)
{
    const struct definitions *definitions = definitions_get();

    return !definitions->is_known
           || ovs_rows_would_keep(definitions, bridge, name, ids);
}

void
realise_init(struct ovsdb_idl *ovs_idl)
{
    idl = ovs_idl;
    host_backup_set_judge(is_defined);
    ovs_rows_add_columns(idl);
}

static void
end_txn(void)
{
    if (txn) {
        ovsdb_idl_txn_destroy(txn);
        txn = NULL;
    }
    svec_destroy(&changes);
    svec_destroy(&repairs);
    svec_init(&changes);
    svec_init(&repairs);
}

/* Replaces the outcomes in 'unequal' by those in 'new', which it empties. */
static void
replace_outcomes(struct shash *new)
{
    struct shash_node *node;

    SELECTION_FOR_EACH (node, scope_select(&unequal, &unequal.ports,
                                           &outcomes)) {
        const struct outcome *now = shash_find_data(new, node->name);
        struct outcome *old = node->data;

        if (!now || !now->is_in_place || now->hash != old->hash) {
            undone_forget(node->name);
        }
        shash_find_and_delete(&reporting, node->name);
        outcome_destroy(old);
        shash_delete(&outcomes, node);
    }
    SHASH_FOR_EACH (node, new) {
        const struct outcome *now = node->data;

        shash_add(&outcomes, node->name, now);
        if (now->kept_on || !smap_is_empty(&now->reports)) {
            shash_add(&reporting, node->name, now);
        }
    }
    shash_destroy(new);
}

void
realise_destroy(void)
{
    struct shash none = SHASH_INITIALIZER(&none);

    end_txn();
    scope_uninit(&unequal);
    unequal.all = true;
    replace_outcomes(&none);
    definitions_clear();
    free(refusal);
    refusal = NULL;
    idl = NULL;
}

/* Returns true while rows are to be written and the server has not refused
 * them. */
bool
realise_is_busy(void)
{
    return txn || (unwritten && !refusal) || host_backup_is_repairing();
}

static void
add_reports(const struct outcome *outcome, struct smap *features)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, &outcome->reports) {
        smap_add_once(features, node->key, node->value);
    }
    if (outcome->kept_on) {
        char *key = xasprintf("bridge/%s", outcome->kept_on);

        smap_replace(features, key, KEPT);
        free(key);
    }
}

/* Adds what became of the definitions to 'features', for Host:features. */
void
realise_add_features(struct smap *features)
{
    const struct shash_node *node;
    const char *bridge;

    for (size_t i = 0; port_option_name(i); i++) {
        const char *feature = port_option_feature(port_option_name(i));

        if (feature) {
            smap_replace(features, feature, "true");
        }
    }
    SHASH_FOR_EACH (node, &reporting) {
        add_reports(node->data, features);
    }
    SSET_FOR_EACH (bridge, &definitions_get()->bridges) {
        if (refusal) {
            char *key = xasprintf("failed/%s", bridge);

            smap_replace(features, key, refusal);
            free(key);
        }
    }
}

/* Is the port or uplink 'name' of 'bridge', or with NULL the bridge itself,
 * defined for this host and not realised? */
bool
realise_has_failed(const char *bridge, const char *name)
{
    char *key = xasprintf("failed/%s%s%s", bridge, name ? "/" : "",
                          name ? name : "");
    const struct outcome *o = shash_find_data(&outcomes, name ? name : bridge);
    bool failed = refusal || (o && smap_get(&o->reports, key));

    free(key);
    return failed;
}

/* Returns what of the definition of 'port' is not in force, or NULL. */
const char *
realise_get_note(const char *port)
{
    const struct outcome *outcome = shash_find_data(&outcomes, port);

    return outcome ? outcome->note : NULL;
}

/* Logs the entries of 'new' that 'old', which may be NULL, does not have. */
static void
log_reports(const struct smap *new, const struct smap *old)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, new) {
        const char *slash = strchr(node->key, '/');
        bool is_remark = !strncmp(node->key, "bridge/", strlen("bridge/"));

        if (node->value[0]
            && !(old && nullable_string_is_equal(node->value,
                                                 smap_get(old, node->key)))) {
            VLOG(is_remark ? VLL_INFO : VLL_WARN, "%s: %s",
                 slash ? slash + 1 : node->key, node->value);
        }
    }
}

/* Logs what is new in the outcomes 'new'. */
static void
log_news(const struct shash *new)
{
    struct sset keepers = SSET_INITIALIZER(&keepers);
    const struct shash_node *node;

    SHASH_FOR_EACH (node, new) {
        const struct outcome *old = shash_find_data(&outcomes, node->name);
        const struct outcome *now = node->data;

        log_reports(&now->reports, old ? &old->reports : NULL);
        if (now->note
            && !(old && nullable_string_is_equal(now->note, old->note))) {
            VLOG_WARN("%s: %s", node->name, now->note);
        }
        if (now->kept_on && !(old && old->kept_on)
            && sset_add(&keepers, now->kept_on)) {
            VLOG_INFO("%s: " KEPT, now->kept_on);
        }
    }
    sset_destroy(&keepers);
}

static void
log_written(void)
{
    const char *sentence;
    size_t i;

    SVEC_FOR_EACH (i, sentence, &changes) {
        VLOG_INFO("%s", sentence);
    }
    SVEC_FOR_EACH (i, sentence, &repairs) {
        VLOG_WARN("%s", sentence);
    }
}

/* Takes the outcome of 'txn', if it has one. */
static void
finish_txn(void)
{
    enum ovsdb_idl_txn_status status = ovsdb_idl_txn_commit(txn);

    if (status == TXN_INCOMPLETE) {
        return;
    }
    if (status == TXN_SUCCESS) {
        log_written();
        stale = true;           /* Emptied bridges go in a second step. */
    } else {
        retry_at = time_msec() + RETRY_MS;
    }
    if (status == TXN_ERROR) {
        char *sentence = xasprintf("the host's Open_vSwitch database refused "
                                   "the defined rows: %s",
                                   ovsdb_idl_txn_get_error(txn));

        if (!refusal) {
            VLOG_WARN("%s", sentence);
        }
        free(refusal);
        refusal = sentence;
    }
    end_txn();
}

static void
compare(struct scope *compared)
{
    struct ovs_rows_result result = {
        .outcomes = SHASH_INITIALIZER(&result.outcomes),
    };

    COVERAGE_INC(realise_compare);
    stale = false;
    retry_at = LLONG_MAX;

    txn = ovsdb_idl_txn_create(idl);
    ovsdb_idl_txn_add_comment(txn, "ovs-pvrdmad: central definitions");
    ovs_rows_sync(idl, txn, definitions_get(), &outcomes, &unequal, &result);
    log_news(&result.outcomes);
    replace_outcomes(&result.outcomes);
    scope_add(compared, &unequal);
    changes = result.changes;
    repairs = result.repairs;

    unwritten = !svec_is_empty(&changes) || !svec_is_empty(&repairs);
    if (unwritten) {
        finish_txn();
    } else {
        end_txn();
        scope_uninit(&unequal);
        free(refusal);
        refusal = NULL;
    }
}

/* The definitions or the rows in 'scope' have changed. */
void
realise_follow(const struct scope *scope)
{
    scope_add(&unequal, scope);
    stale = true;
}

/* Does what there is to do.  Returns true if the reports may have changed, and
 * adds the ports whose notes may have to 'compared'. */
bool
realise_run(struct scope *compared)
{
    bool had_txn = txn != NULL;

    if (txn) {
        finish_txn();
    }
    if (host_backup_get_hold() || host_backup_is_repairing()) {
        retry_at = LLONG_MAX;   /* The hold ends with a change. */
    } else if (idl && !txn && (stale || time_msec() >= retry_at)) {
        compare(compared);
        return true;
    }
    return had_txn && !txn;
}

void
realise_wait(void)
{
    if (txn) {
        ovsdb_idl_txn_wait(txn);
    } else if (retry_at != LLONG_MAX) {
        poll_timer_wait_until(retry_at);
    }
}
