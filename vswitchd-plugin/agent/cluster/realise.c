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

static struct ovsdb_idl *idl;   /* Of the Open_vSwitch database. */
static unsigned int seqno;      /* Of 'idl' at the last comparison. */
static bool stale;              /* Have the definitions changed since? */
static long long int retry_at = LLONG_MAX;      /* In time_msec(). */
static struct ovsdb_idl_txn *txn;       /* Under way, or NULL. */
static bool unwritten;          /* The last comparison found a difference. */
static char *refusal;           /* Why the server refused it, or NULL. */
static struct ovs_rows_result *result;  /* Of the last comparison, or NULL. */

void
realise_init(struct ovsdb_idl *ovs_idl)
{
    idl = ovs_idl;
    ovs_rows_add_columns(idl);
}

static void
set_result(struct ovs_rows_result *new)
{
    if (result) {
        ovs_rows_result_uninit(result);
        free(result);
    }
    result = new;
}

static void
end_txn(void)
{
    if (txn) {
        ovsdb_idl_txn_destroy(txn);
        txn = NULL;
    }
}

void
realise_destroy(void)
{
    end_txn();
    set_result(NULL);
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
    return txn || (unwritten && !refusal);
}

/* Adds what became of the definitions to 'features', for Host:features. */
void
realise_add_features(struct smap *features)
{
    const struct smap_node *node;
    const char *bridge;

    for (size_t i = 0; port_option_name(i); i++) {
        const char *feature = port_option_feature(port_option_name(i));

        if (feature) {
            smap_replace(features, feature, "true");
        }
    }
    if (!result) {
        return;
    }
    SMAP_FOR_EACH (node, &result->reports) {
        smap_add(features, node->key, node->value);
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
    bool failed = refusal || (result && smap_get(&result->reports, key));

    free(key);
    return failed;
}

/* Returns what of the definition of 'port' is not in force, or NULL. */
const char *
realise_get_note(const char *port)
{
    return result ? smap_get(&result->notes, port) : NULL;
}

/* Logs the entries of 'new' that 'old', which may be NULL, does not have. */
static void
log_news(const struct smap *new, const struct smap *old)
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

static void
log_written(void)
{
    const char *sentence;
    size_t i;

    SVEC_FOR_EACH (i, sentence, &result->changes) {
        VLOG_INFO("%s", sentence);
    }
    SVEC_FOR_EACH (i, sentence, &result->repairs) {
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
compare(void)
{
    static const struct simap none = SIMAP_INITIALIZER(&none);
    struct ovs_rows_result *new = xmalloc(sizeof *new);

    COVERAGE_INC(realise_compare);
    seqno = ovsdb_idl_get_seqno(idl);
    stale = false;
    retry_at = LLONG_MAX;

    txn = ovsdb_idl_txn_create(idl);
    ovsdb_idl_txn_add_comment(txn, "ovs-pvrdmad: central definitions");
    ovs_rows_result_init(new);
    ovs_rows_sync(idl, txn, definitions_get(),
                  result ? &result->in_place : &none, new);
    log_news(&new->reports, result ? &result->reports : NULL);
    log_news(&new->notes, result ? &result->notes : NULL);
    undone_expire(&new->in_place);
    set_result(new);

    unwritten = !svec_is_empty(&new->changes) || !svec_is_empty(&new->repairs);
    if (unwritten) {
        finish_txn();
    } else {
        end_txn();
        free(refusal);
        refusal = NULL;
    }
}

/* Does what there is to do.  Returns true if the reports or notes may have
 * changed. */
bool
realise_run(bool definitions_changed)
{
    bool had_txn = txn != NULL;

    stale = stale || definitions_changed;
    if (txn) {
        finish_txn();
    }
    if (host_backup_get_hold()) {
        retry_at = LLONG_MAX;   /* The hold ends with a new 'seqno'. */
    } else if (idl && !txn && (stale || seqno != ovsdb_idl_get_seqno(idl)
                               || time_msec() >= retry_at)) {
        compare();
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
