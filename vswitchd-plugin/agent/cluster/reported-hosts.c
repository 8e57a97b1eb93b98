/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/reported-hosts.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/replica.h"
#include "agent/util/history.h"
#include "common/heartbeat.h"
#include "common/nqn-owners.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_reported_hosts);

/* A host that a report names. */
struct reported {
    /* From the last reading of the database. */
    bool is_named;              /* By a report, which may be void. */
    bool stands;                /* A report has the present heartbeat. */
    bool dial;                  /* The verdict is needed in advance. */
    const struct pvrec_host_private *row;       /* During a reading only. */

    /* The deleted ports whose NQNs it claims, in the last complete view. */
    struct sset deleted_ports;

    bool answers;               /* Its agent is connected to this one. */
    long long int alive_until;  /* time_msec(); it has answered lately. */
    bool dead;                  /* The verdict. */
};

static struct shash reported = SHASH_INITIALIZER(&reported);    /* By name. */

/* Returns the host that the feature 'key' reports dead, or NULL. */
static const char *
parse_key(const char *key)
{
    size_t n = strlen(HEARTBEAT_DEAD);

    return strncmp(key, HEARTBEAT_DEAD, n) ? NULL : key + n;
}

static void
read_report(const char *name, const char *value)
{
    struct reported *r = shash_find_data(&reported, name);

    if (!r) {
        r = xzalloc(sizeof *r);
        sset_init(&r->deleted_ports);
        shash_add(&reported, name, r);
    }
    r->is_named = true;
    r->stands |= r->row && strtoll(value, NULL, 10) == r->row->alive_at;
}

static void
read_reports(struct ovsdb_idl *idl)
{
    struct sset hosts = SSET_INITIALIZER(&hosts);
    const struct pvrec_host *row = NULL;

    PVREC_HOST_FOR_EACH (row, idl) {
        sset_add(&hosts, row->name);
    }
    PVREC_HOST_FOR_EACH (row, idl) {
        const struct smap_node *node = NULL;

        SMAP_FOR_EACH (node, &row->features) {
            const char *name = parse_key(node->key);

            if (name && sset_contains(&hosts, name)) {
                read_report(name, node->value);
            }
        }
    }
    sset_destroy(&hosts);
}

static void
find_deleted_ports(const struct replica *db)
{
    const struct pvrec_host *row = NULL;

    PVREC_HOST_FOR_EACH (row, db->idl) {
        struct reported *r = shash_find_data(&reported, row->name);

        if (r) {
            sset_clear(&r->deleted_ports);
            nqn_find_deleted_ports(db->idl, row, db->switches,
                                   &r->deleted_ports);
        }
    }
}

static void
forget(struct shash_node *node)
{
    struct reported *r = node->data;

    sset_destroy(&r->deleted_ports);
    free(r);
    shash_delete(&reported, node);
}

/* Takes in the reports in 'idl'.  The caller then sets the conditions.  A new
 * report stands from the next reading on, which has the host's heartbeat. */
void
reported_hosts_read(struct ovsdb_idl *idl)
{
    size_t n_known = shash_count(&reported);
    const struct pvrec_host_private *row = NULL;
    struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &reported) {
        struct reported *r = node->data;

        r->is_named = r->stands = false;
        r->row = NULL;
    }
    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        struct reported *r = shash_find_data(&reported, row->host);

        if (r) {
            r->row = row;
        }
    }
    read_reports(idl);
    if (shash_count(&reported) > n_known) {
        cluster_read_again();   /* The heartbeat may be there already. */
    }
    if (!shash_is_empty(&reported) && cluster_get_replica()) {
        find_deleted_ports(cluster_get_replica());
    }
    SHASH_FOR_EACH_SAFE (node, &reported) {
        struct reported *r = node->data;

        /* A guest may ask for such an NQN only once. */
        r->dial = !sset_is_empty(&r->deleted_ports);
        if (r->dead && !r->stands) {
            r->dead = false;
            cluster_read_again();
        }
        if (!r->is_named) {
            forget(node);
        }
    }
}

/* Has the database send the heartbeats of the hosts that reports name. */
void
reported_hosts_add_conditions(struct ovsdb_idl_condition *host_private)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &reported) {
        pvrec_host_private_add_clause_host(host_private, OVSDB_F_EQ,
                                           node->name);
    }
}

static void
judge(const char *name, struct reported *r, dead_hosts_probe *probe)
{
    bool answered = r->answers;
    bool silent = false;

    r->answers = probe(name, r->stands && r->dial, &silent);
    if (r->answers || answered) {
        r->alive_until = time_msec() + dead_hosts_scale(HOST_SILENCE_MS);
    }

    const struct host_evidence evidence = {
        .report = r->stands ? HOST_REPORTED_DEAD : HOST_UNREPORTED,
        .contact = r->answers ? HOST_ANSWERS
                   : silent ? HOST_UNREACHABLE : HOST_UNTRIED,
        .answered_lately = time_msec() < r->alive_until,
        .is_cut_off = !cluster_is_connected(),
        .was_dead = r->dead,
    };
    bool dead = dead_hosts_judge(&evidence) == HOST_DEAD;
    if (dead && !r->dead) {
        VLOG_INFO("host %s is dead, as its witnesses report", name);
        history_add("host %s is dead, as its witnesses report", name);
    }
    if (dead != r->dead) {
        r->dead = dead;
        cluster_read_again();
    }
}

void
reported_hosts_run(dead_hosts_probe *probe)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &reported) {
        judge(node->name, node->data, probe);
    }
}

void
reported_hosts_wait(void)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &reported) {
        const struct reported *r = node->data;

        if (r->stands && !r->answers && time_msec() < r->alive_until) {
            poll_timer_wait_until(r->alive_until);
        }
    }
}

void
reported_hosts_clear(void)
{
    struct shash_node *node = NULL;

    SHASH_FOR_EACH_SAFE (node, &reported) {
        forget(node);
    }
}

/* Has the host 'name' dialed, until the next reading, and returns true, if it
 * is reported.  Other hosts get a verdict only while a QP makes the agent dial
 * them. */
bool
reported_hosts_dial(const char *name)
{
    struct reported *r = shash_find_data(&reported, name);

    if (r) {
        r->dial = true;
    }
    return r;
}

bool
reported_hosts_is_dead(const char *name)
{
    const struct reported *r = shash_find_data(&reported, name);

    return r && r->dead;
}

/* Is the host 'name' dead, and 'claimant' a port of it that was deleted? */
bool
reported_hosts_has_void_claim(const char *name, const char *claimant)
{
    const struct reported *r = shash_find_data(&reported, name);

    return r && r->dead && sset_contains(&r->deleted_ports, claimant);
}
