/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/cluster.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster-rows.h"
#include "agent/cluster/conditions.h"
#include "agent/cluster/dead-hosts.h"
#include "agent/cluster/definitions.h"
#include "agent/cluster/host-claim.h"
#include "agent/cluster/kept-policy.h"
#include "agent/cluster/last-policy.h"
#include "agent/cluster/last-view.h"
#include "agent/cluster/local-db.h"
#include "agent/cluster/outage.h"
#include "agent/cluster/ownership.h"
#include "agent/cluster/realise.h"
#include "agent/cluster/grace-period.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cluster/replica.h"
#include "agent/cluster/reported-hosts.h"
#include "agent/cluster/server-certificates.h"
#include "agent/cluster/unused-rows.h"
#include "agent/cluster/witness.h"
#include "agent/config/host-config.h"
#include "agent/config/state-writer.h"
#include "agent/port/port.h"
#include "agent/util/ticket.h"
#include "base/text.h"
#include "common/heartbeat.h"
#include "common/schema-age.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"
#include "random.h"
#include "timeval.h"
#include "util.h"
#include "uuid.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_cluster);

const struct cluster_source *cluster_source;

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 5);

/* Between two attempts at a transaction that the server refused. */
#define BACKOFF_MS 1000
#define RETRY_MS 100            /* The first time: another host may have been
                                 * the first with something. */

/* How long the rows' withdrawal may take. */
#define WITHDRAW_MS 3000

static struct ovsdb_idl *idl;
static struct replica db;       /* Of 'idl'. */
static char *idl_remote;
static bool has_remote;         /* Is 'idl_remote' a cluster's? */
static char *own_name;          /* As last read and written. */
static char *instance;          /* Of all that have ever had it. */
static bool monitor_all;
static unsigned int seqno;      /* Last one that was read. */
static unsigned int wanted_condition;   /* From which on all is seen. */
static struct ovsdb_idl_txn *txn;       /* Under way, or NULL. */
static bool asking;             /* Is it about this host's name? */
static bool dirty;              /* Do the rows have to be compared? */
static bool ports_changed;
static bool read_again;         /* Somebody died, or came back. */
static long long int not_before;        /* Of the next transaction, msec. */
static unsigned int n_refused;  /* Transactions, in a row. */
static long long int alive_after;       /* Of the next sign of life. */
static bool unproven;           /* See distrust_server(). */
static bool undecided;          /* Others' changes were seen in part. */
static bool unread;             /* The definitions may have changed. */
static bool had_kept;           /* Kept rules may have held ports here. */
static int64_t seen_cfg;        /* Global:cfg when rows were read last. */
static int64_t acted_cfg;       /* The last one that was acted on. */
static bool registered;         /* See cluster_is_starting(). */
static char *problem;           /* What keeps our rows from being true. */

/* The switches whose rows the conditions ask for. */
static struct sset monitored = SSET_INITIALIZER(&monitored);

/* What has changed since the definitions were read, since the last transaction
 * began, and before that one. */
static struct scope undefined = SCOPE_INITIALIZER(&undefined, true);
static struct scope unwritten = SCOPE_INITIALIZER(&unwritten, true);
static struct scope in_txn = SCOPE_INITIALIZER(&in_txn, false);

static void
set_problem(char *problem_)
{
    if (problem_ && !nullable_string_is_equal(problem, problem_)) {
        VLOG_WARN_RL(&rl, "%s", problem_);
    }
    free(problem);
    problem = problem_;
}

/* Returns what is wrong with the cluster database, or NULL. */
const char *
cluster_get_problem(void)
{
    return problem;
}

/* Returns the external_ids:pvrdma-remote in use, or "". */
const char *
cluster_get_remote(void)
{
    return has_remote && idl_remote ? idl_remote : "";
}

/* Returns this host's Host:instance, or "" before the first run. */
const char *
cluster_get_instance(void)
{
    return instance ? instance : "";
}

bool
cluster_is_connected(void)
{
    return idl && ovsdb_idl_is_connected(idl);
}

/* Returns true while the database that this host has does not answer. */
bool
cluster_is_away(void)
{
    return !cluster_is_connected()
           && (has_remote || host_config_has_own_database());
}

/* Returns true until this agent has first stored its ports in the database, if
 * the host has one.  No saved VM gets its port back before that. */
bool
cluster_is_starting(void)
{
    return !registered
           && (!idl || has_remote || host_config_has_own_database());
}

/* Has the database stored this host's binding of 'port' on 'bridge' as up? */
bool
cluster_has_port(const char *bridge, const char *port)
{
    const struct pvrec_port_binding *row;

    if (idl && host_claim_is_ours()) {
        SELECTION_FOR_EACH (row, replica_find(&db, REPLICA_BINDINGS, port)) {
            if (!strcmp(row->switch_, bridge) && host_claim_holds(row->host)) {
                return row->up;
            }
        }
    }
    return false;
}

/* Returns NULL until all that concerns this host has been seen once. */
const struct replica *
cluster_get_replica(void)
{
    return cluster_is_complete() ? &db : NULL;
}

/* Has all that concerns this host been seen once? */
bool
cluster_is_complete(void)
{
    return idl && ovsdb_idl_has_ever_connected(idl)
           && ovsdb_idl_get_condition_seqno(idl) >= wanted_condition;
}

/* Will it be, some time soon?  Not where no database is configured. */
bool
cluster_is_awaited(void)
{
    return idl && !cluster_is_complete();
}

/* This host's ports in 'scope', or their states, are not what they were. */
void
cluster_ports_changed(const struct scope *scope)
{
    scope_add(&unwritten, scope);
    ports_changed = true;
}

void
cluster_port_changed(const char *name)
{
    sset_add(&unwritten.ports, name);
    ports_changed = true;
}

/* Has this host's own row written anew. */
void
cluster_host_changed(void)
{
    ports_changed = true;
}

static void
drop_idl(void)
{
    if (txn) {
        ovsdb_idl_txn_destroy(txn);
        txn = NULL;
    }
    scope_uninit(&undefined);
    scope_uninit(&unwritten);
    scope_uninit(&in_txn);
    undefined.all = unwritten.all = true;
    ovsdb_idl_destroy(idl);
    idl = NULL;
    free(idl_remote);
    idl_remote = NULL;
    free(own_name);
    own_name = NULL;
    host_claim_reset();
    unproven = false;
    conditions_clear();
    unused_rows_clear();
    witness_clear();
    reported_hosts_clear();
    server_certificates_configure(NULL);
}

static void
add_interests(struct ovsdb_idl *rows, const char *host, struct sset *switches,
              struct ovsdb_idl_condition *host_private)
{
    cluster_rows_add_own_switches(switches);
    definitions_add_switches(rows, host, switches);
    unused_rows_add_switches(rows, host, switches);
    kept_policy_add_switches(switches);
    if (!sset_equals(switches, &monitored)) {
        sset_destroy(&monitored);
        sset_clone(&monitored, switches);
        last_policy_follow_switches();
    }
    dead_hosts_add_conditions(host_private);
    witness_add_conditions(host_private);
    reported_hosts_add_conditions(host_private);
}

static void
update_conditions(void)
{
    wanted_condition = conditions_update(idl, own_name, monitor_all,
                                         add_interests);
}

static void
connect_to(const struct host_config *hc)
{
    if (has_remote && !hc->has_remote) {
        /* The host has left.  No database may ever replace what was read. */
        definitions_clear();
        realise_follow(&scope_of_all);
        set_problem(NULL);
        read_again = true;
    }
    has_remote = hc->has_remote;
    if (idl && !strcmp(idl_remote, hc->remote)
        && !strcmp(own_name, hc->name) && monitor_all == hc->monitor_all) {
        return;
    }
    drop_idl();
    outage_reset();
    idl_remote = xstrdup(hc->remote);
    own_name = xstrdup(hc->name);
    monitor_all = hc->monitor_all;
    server_certificates_configure(idl_remote);
    last_view_configure(own_name, instance, idl_remote);
    idl = ovsdb_idl_create_unconnected(&pvrec_idl_class, false);
    cluster_rows_add_columns(idl);
    replica_init(&db, idl, &monitored);
    ovsdb_idl_set_leader_only(idl, false);
    update_conditions();
    ovsdb_idl_set_remote(idl, idl_remote, true);
    seqno = ovsdb_idl_get_seqno(idl);
    dirty = true;
    alive_after = 0;
    VLOG_INFO("host %s, database %s", own_name, idl_remote);
}

/* Replaces the connection to a server on the network, and keeps the rows.
 * ovsdb_idl_force_reconnect() would first wait for a second or more. */
void
cluster_reconnect(void)
{
    if (idl && strncmp(idl_remote, "unix:", 5) != 0) {
        ovsdb_idl_set_remote(idl, NULL, true);
        ovsdb_idl_set_remote(idl, idl_remote, true);
        poll_immediate_wake();
    }
}

static char *
describe_refusal(const char *error)
{
    return xasprintf("the cluster database refused this host's rows; %s: %s",
                     strstr(error, "I/O error")
                     ? "its server cannot write, so make room on that disk"
                     : "check that system-id is the name in its certificate, "
                       "and that the schema is current", error);
}

/* Takes the outcome of the transaction under way. */
static void
finish_txn(void)
{
    enum ovsdb_idl_txn_status status = ovsdb_idl_txn_commit(txn);

    if (status == TXN_INCOMPLETE) {
        return;
    }
    if (status == TXN_SUCCESS || status == TXN_ERROR) {
        outage_end();
        read_again = read_again || unproven;
        unproven = false;
    }
    if (status == TXN_SUCCESS || status == TXN_UNCHANGED) {
        set_problem(NULL);
        scope_uninit(&in_txn);
        n_refused = 0;
        if (asking) {
            host_claim_asked();
        }
    } else {
        scope_move(&unwritten, &in_txn);
        dirty = true;
        alive_after = 0;        /* That was not said. */
        if (status == TXN_TRY_AGAIN || !n_refused++) {
            not_before = time_msec() + RETRY_MS;    /* The server may be
                                                     * away. */
        } else {
            not_before = time_msec() + BACKOFF_MS;
            set_problem(describe_refusal(ovsdb_idl_txn_get_error(txn)));
        }
    }
    ovsdb_idl_txn_destroy(txn);
    txn = NULL;
}

/* Returns the name of this life of the host, malloc()ed: of its run directory,
 * since the machine was booted.  A copy of the machine, which may have a copy
 * of the directory, has another. */
static char *
get_instance(void)
{
    char boot_id[64] = "";
    struct uuid uuid;

    FILE *f = fopen("/proc/sys/kernel/random/boot_id", "r");
    if (f) {
        if (!fgets(boot_id, sizeof boot_id, f)) {
            boot_id[0] = '\0';
        }
        fclose(f);
    }
    host_key_port_id(cluster_source->key, boot_id, "instance",
                     (uint8_t *) &uuid);
    return xasprintf(UUID_FMT, UUID_ARGS(&uuid));
}

/* Is this host to promise fast heartbeats?  Other hosts can then time its
 * silence before they want its ports; see dead-hosts.h. */
static bool
promises_fast_signs(void)
{
    return ownership_has_standbys()
           && ovsdb_idl_server_has_column(idl,
                                          &pvrec_host_private_col_fast_at);
}

/* Returns when this host has to say again that it is alive. */
static long long int
get_next_sign(void)
{
    long long int ms = (remote_ports_has_rivals() || promises_fast_signs()
                        ? dead_hosts_get_sign_ms()
                        : dead_hosts_scale(HEARTBEAT_MS));

    return time_msec() + ms * 4 / 5 + random_range(ms * 2 / 5);
}

/* Has the database a sign of this host's life?  One that was made anew has
 * none, pvrdma-ctl may have asked for a new one, and a promise may be due. */
static bool
has_sign(void)
{
    const struct pvrec_host_private *row;

    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        if (!strcmp(row->host, own_name)) {
            return row->cfg >= 0
                   && (row->fast_at == row->alive_at
                       || !promises_fast_signs());
        }
    }
    return false;
}

/* Adds what this host's rows should be to the transaction. */
static void
fill_txn(const struct host_config *hc, bool alive)
{
    if (unproven) {
        cluster_rows_sync_alive(idl, txn, hc->name, time_wall_msec(), false);
        return;
    }
    scope_move(&in_txn, &unwritten);
    cluster_rows_sync(&db, txn, hc, instance, &in_txn);
    if (alive) {
        cluster_rows_sync_alive(idl, txn, hc->name, time_wall_msec(),
                                promises_fast_signs());
        alive_after = get_next_sign();
    }
    cluster_rows_sync_cfg(idl, hc->name, acted_cfg);
    cluster_rows_sync_kept(idl, hc->name);
    dirty = false;
}

/* Is all there that a transaction takes?  What it writes is put together only
 * then: with many ports that is work. */
static bool
may_write(void)
{
    return cluster_is_connected() && cluster_is_complete()
           && !schema_is_refused(idl);
}

static void
begin_txn(const struct host_config *hc)
{
    bool ours = host_claim_is_ours();
    bool alive = time_msec() >= alive_after;

    /* Ports that are about to change are not published first. */
    dirty = dirty || time_msec() >= unused_rows_get_due();
    if (txn || time_msec() < not_before || !may_write()
        || (ours && !alive && realise_is_busy())
        || !(ours ? dirty || alive : host_claim_must_ask())) {
        return;
    }
    asking = !ours;
    txn = ovsdb_idl_txn_create(idl);
    ovsdb_idl_txn_add_comment(txn, "ovs-pvrdmad of %s", hc->name);
    if (asking) {
        host_claim_ask(idl, hc, instance);
    } else {
        fill_txn(hc, alive);
    }
    finish_txn();
}

/* Who holds what is to be decided anew. */
void
cluster_read_again(void)
{
    read_again = true;
}

/* Has the database show what concerns this host now. */
static void
follow_ports(void)
{
    if (ports_changed) {
        ports_changed = false;
        dirty = true;
        update_conditions();
    }
}

/* Takes the server's messages.  Conditions that had to wait may follow. */
static void
run_idl(void)
{
    unsigned int rows = ovsdb_idl_get_seqno(idl);
    unsigned int condition = ovsdb_idl_get_condition_seqno(idl);

    ovsdb_idl_run(idl);
    if (!cluster_is_complete()
        && (rows != ovsdb_idl_get_seqno(idl)
            || condition != ovsdb_idl_get_condition_seqno(idl))) {
        update_conditions();
    }
}

/* Has the Open_vSwitch database follow the definitions.  They are read only
 * from a complete view, and not by a host that has another's name. */
static void
follow_definitions(void)
{
    if (unread && may_write() && host_claim_is_ours()) {
        unread = false;
        if (definitions_read(&db, own_name, &undefined) || had_kept) {
            realise_follow(&undefined);
        }
        had_kept = kept_policy_count();
        scope_uninit(&undefined);
    }
    dirty = realise_run(&unwritten) || dirty;
}

/* Is there a Global:cfg to be acknowledged whose definitions are realised, and
 * whose policy would survive a reboot? */
static bool
may_acknowledge(void)
{
    return acted_cfg != seen_cfg && !unread && !realise_is_busy()
           && !state_writer_is_behind();
}

static void
save_view(bool at_once)
{
    if (cluster_is_complete() && host_claim_is_ours()
        && seqno == ovsdb_idl_get_seqno(idl)) {
        last_view_run(idl, at_once);
    }
}

/* The IDL shuns a clustered server whose log is shorter than one that it has
 * seen, and so each server of a cluster that was restored.  This lifts that
 * for an outage.  A server that merely lags must not undo a definition, so
 * none is read until it has answered a write, which goes through the
 * leader. */
static void
distrust_server(void)
{
    ovsdb_idl_reset_min_index(idl);
    unproven = host_claim_is_ours();
}

static void
check_schema(const struct host_config *hc)
{
    if (!cluster_is_connected() || !ovsdb_idl_has_ever_connected(idl)) {
        return;
    }
    if (!hc->has_remote && !schema_is_present(idl)) {
        local_db_convert();
    }
    if (schema_is_refused(idl)) {
        set_problem(xasprintf("%s: " SCHEMA_REFUSAL, idl_remote));
    }
}

/* Adds the ports that are on the switches in 'scope' but have no rows yet. */
static void
add_own_members(struct scope *scope)
{
    const struct port *port;

    if (!scope->all && !sset_is_empty(&scope->switches)) {
        HMAP_FOR_EACH (port, node, cluster_source->ports) {
            if (sset_contains(&scope->switches, port->bridge)) {
                sset_add(&scope->ports, port->name);
            }
        }
    }
}

/* Takes in the rows that have changed, and says in 'scope' what that did. */
static void
read_changes(const struct host_config *hc, struct scope *scope)
{
    if (seqno != ovsdb_idl_get_seqno(idl)) {
        grace_period_read(idl, own_name);
    }
    scope->all |= read_again;
    read_again = false;
    seqno = ovsdb_idl_get_seqno(idl);
    replica_take_changes(&db, own_name, scope);
    add_own_members(scope);
    unused_rows_read(&db, own_name, scope);
    dead_hosts_read(idl);
    witness_read(idl, own_name);
    reported_hosts_read(idl);
    remote_ports_update(&db, own_name, instance, scope);
    cluster_source->read(&db, scope);
    dead_hosts_watch();
    if (hc->has_remote) {
        last_view_changed();
    }
    scope_add(&undefined, scope);
    unread = true;
    cluster_ports_changed(scope);       /* Somebody may have touched ours. */
    follow_ports();             /* Nothing is decided before they are heard. */
    alive_after = has_sign() ? MIN(alive_after, get_next_sign()) : 0;
    seen_cfg = cluster_rows_get_cfg(idl);
    if (seen_cfg < acted_cfg) {
        acted_cfg = 0;          /* The database was restored. */
    }
}

/* Reads and writes what there is to.  Only to be called when this host's ports
 * are known: those that are not there lose their rows.  Returns true if what
 * is known of other hosts has changed. */
bool
cluster_run(const struct host_config *hc, struct scope *scope)
{
    if (!instance) {
        instance = get_instance();
    }
    connect_to(hc);
    follow_ports();
    dirty = cluster_source->run() || dirty;
    if (may_acknowledge()) {
        acted_cfg = seen_cfg;   /* One round of the main loop ago. */
        dirty = true;
    }
    run_idl();
    if (local_db_run(idl_remote, cluster_is_connected())) {
        drop_idl();             /* It may be asleep for long. */
        connect_to(hc);
    }
    check_schema(hc);
    if (txn) {
        finish_txn();
    }
    read_again = grace_period_run(cluster_is_connected()) || read_again;

    if (seqno != ovsdb_idl_get_seqno(idl) && may_write() && !unproven) {
        outage_end();
    }
    if (outage_run(idl, hc) && !txn) {
        alive_after = 0;        /* A sign of life gets an answer. */
    }
    server_certificates_run(cluster_is_connected()
                            && ovsdb_idl_has_ever_connected(idl));
    if (outage_is_reported() && !cluster_is_connected()) {
        distrust_server();
    }
    if (unproven && seqno != ovsdb_idl_get_seqno(idl)) {
        read_again = false;     /* finish_txn() will set it. */
        dirty = realise_run(&unwritten) || dirty;
        begin_txn(hc);
        return false;
    }
    if (outage_is_reported() && !ovsdb_idl_has_ever_connected(idl)) {
        read_again = false;
        dirty = realise_run(&unwritten) || dirty;
        return scope->all = last_view_load();
    }

    bool changed = (read_again || seqno != ovsdb_idl_get_seqno(idl)
                    || last_policy_is_stale());
    if (changed) {
        read_changes(hc, scope);
    }
    if (cluster_is_complete() && !txn && host_claim_run(idl, hc, instance)) {
        changed = scope->all = true;
    }
    /* What is decided by others' rows waits until all are there. */
    changed = changed || (undecided && cluster_is_complete());
    undecided = !cluster_is_complete();
    witness_run();
    save_view(false);
    follow_definitions();
    begin_txn(hc);
    registered |= may_write() && host_claim_is_ours() && !txn && !dirty;
    return changed;
}

void
cluster_wait(void)
{
    if (!idl) {
        return;
    }
    ovsdb_idl_wait(idl);
    cluster_source->wait();
    if (txn) {
        ovsdb_idl_txn_wait(txn);
    } else if (may_write()
               && (host_claim_is_ours() || host_claim_must_ask())) {
        bool busy = realise_is_busy();
        long long int next = busy ? alive_after
                             : MIN(alive_after, unused_rows_get_due());

        poll_timer_wait_until((dirty && !busy) || host_claim_must_ask()
                              ? not_before : MAX(next, not_before));
    }
    host_claim_wait();
    witness_wait();
    outage_wait();
    server_certificates_wait();
    grace_period_wait();
    last_view_wait();
    realise_wait();
    local_db_wait(idl_remote, cluster_is_connected());
    if (ports_changed || read_again || may_acknowledge()) {
        poll_immediate_wake();
    }
}

/* Commits 'txn', and destroys it.  Returns how that ended, TXN_INCOMPLETE if
 * the server did not answer until 'deadline'. */
static enum ovsdb_idl_txn_status
commit_until(long long int deadline)
{
    enum ovsdb_idl_txn_status status;

    while ((status = ovsdb_idl_txn_commit(txn)) == TXN_INCOMPLETE
           && time_msec() < deadline) {
        ovsdb_idl_run(idl);
        ovsdb_idl_wait(idl);
        ovsdb_idl_txn_wait(txn);
        poll_timer_wait_until(deadline);
        poll_block();
    }
    ovsdb_idl_txn_destroy(txn);
    txn = NULL;
    return status;
}

/* Takes this host's rows away, as far as the server answers in time. */
void
cluster_withdraw(void)
{
    long long int deadline = time_msec() + WITHDRAW_MS;
    enum ovsdb_idl_txn_status status = TXN_TRY_AGAIN;

    if (!cluster_is_connected() || !host_claim_is_ours()) {
        return;
    }
    if (txn) {
        commit_until(deadline);         /* What it adds is to go, too. */
    }
    while (status == TXN_TRY_AGAIN && cluster_is_connected()
           && time_msec() < deadline) {
        ovsdb_idl_run(idl);
        txn = ovsdb_idl_txn_create(idl);
        cluster_rows_delete(idl, own_name);
        if (cluster_is_complete()) {
            unused_rows_collect(&db, own_name, &scope_of_all, true);
        }
        status = commit_until(deadline);
    }
    if (status != TXN_SUCCESS && status != TXN_UNCHANGED) {
        VLOG_WARN("this host's rows are still in the cluster database "
                  "(pvrdma-ctl host-del %s)", SHELL_WORD(own_name));
    }
}

void
cluster_destroy(void)
{
    if (idl) {
        save_view(true);
        drop_idl();
    }
    last_view_destroy();
    local_db_destroy();
    outage_reset();
    realise_destroy();
    remote_ports_clear();
    sset_clear(&monitored);
    set_problem(NULL);
    free(instance);
    instance = NULL;
}
