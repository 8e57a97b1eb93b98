/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/registry.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/host-claim.h"
#include "agent/cluster/last-policy.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/remote-ports.h"
#include "agent/config/ovs-view.h"
#include "agent/config/vm-user.h"
#include "agent/peer/peers.h"
#include "agent/port/active-ports.h"
#include "agent/port/down-list.h"
#include "agent/port/gid-sharers.h"
#include "agent/port/port-memory.h"
#include "agent/port/port-socket.h"
#include "agent/port/session.h"
#include "agent/uplink/host-routes.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "coverage.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "random.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_registry);

/* How often ports were checked anew, and how many: coverage/show. */
COVERAGE_DEFINE(registry_refresh);
COVERAGE_DEFINE(registry_port_checked);

static uint64_t seqno;          /* See registry_get_seqno(). */

/* Is registry_run() to refresh, and what? */
static bool refresh_due;
static struct scope due = SCOPE_INITIALIZER(&due, false);

/* What was refreshed while the cluster's rows were known only in part. */
static struct scope undecided = SCOPE_INITIALIZER(&undecided, true);

static struct hmap ports = HMAP_INITIALIZER(&ports);
static struct path_view view;
static struct path_host own_host = { .name = "this host", .local = true };
static char *own_name;
static struct host_key host_key;
static uint64_t generation;
static long long int started;   /* time_msec(). */
static bool fresh;              /* No agent ran here before. */
static bool random_qpns;
static bool reconciled;         /* Were stale directories removed? */

/* Prepares the run directory and the host's key.  Returns NULL or a
 * malloc()ed sentence. */
char *
registry_init(const char *rundir)
{
    char *dir;
    int error = port_socket_init(rundir, &dir);

    port_memory_init(dir);
    down_list_init(dir);
    path_view_init(&view);
    generation = time_wall_msec();
    started = time_msec();
    if (error) {
        return xasprintf("%s: %s", dir, ovs_strerror(error));
    }

    char *key_path = xasprintf("%s/host.key", dir);
    char *problem = NULL;
    error = host_key_load(key_path, port_socket_get_switch_user(), &host_key,
                          &fresh);
    if (error) {
        problem = xasprintf(
            "%s: %s%s", key_path, ovs_strerror(error),
            error == EPERM ? " (it must belong to this daemon's user and be "
            "accessible to nobody else)"
            : error == EINVAL ? " (it is no key: remove it, and restart the "
            "programs that use RDMA)" : "");
    }
    free(key_path);
    return problem;
}

const struct host_key *
registry_get_key(void)
{
    return &host_key;
}

/* Returns what tells this agent's tickets from another's. */
uint64_t
registry_get_generation(void)
{
    return generation;
}

/* Returns how long this agent has run, since it knows its ports. */
long long int
registry_get_age_ms(void)
{
    return time_msec() - started;
}

/* Did an agent run here before, and does this one perhaps not know yet what
 * that knew? */
bool
registry_is_resuming(void)
{
    return !fresh && registry_get_age_ms() < REGISTRY_RESUME_MS;
}

static bool
is_database_unread(void)
{
    return registry_is_resuming() && cluster_is_awaited();
}

const struct path_view *
registry_get_view(void)
{
    return &view;
}

const struct hmap *
registry_get_ports(void)
{
    return &ports;
}

struct port *
registry_lookup(const char *name)
{
    struct port *port;

    HMAP_FOR_EACH_WITH_HASH (port, node, hash_string(name, 0), &ports) {
        if (!strcmp(port->name, name)) {
            return port;
        }
    }
    return NULL;
}

/* The same for an operator: stores the port, or NULL, in '*portp'.  Returns
 * NULL or a malloc()ed sentence. */
char *
registry_find(const char *name, const struct port **portp)
{
    *portp = registry_lookup(name);
    return *portp ? NULL
           : !reconciled
           ? xstrdup("the agent has not yet seen the Open_vSwitch database: "
                     "is ovsdb-server running?")
           : xasprintf("no pvrdma port named %s on this host; pvrdma/show "
                       "lists them", name);
}

static int
compare_ports(const void *a_, const void *b_)
{
    const struct port *const *a = a_;
    const struct port *const *b = b_;

    return strcmp((*a)->name, (*b)->name);
}

/* Selects the "struct port"s in 'scope'. */
struct selection
registry_select(const struct scope *scope)
{
    struct selection s = { .n = 0 };
    const struct port *port;
    const char *name;

    if (scope->all) {
        HMAP_FOR_EACH (port, node, &ports) {
            selection_add(&s, port);
        }
    } else {
        SSET_FOR_EACH (name, &scope->ports) {
            selection_add(&s, registry_lookup(name));
        }
    }
    return s;
}

/* Consumes 's'.  Returns its '*n' ports by name, in an array that the caller
 * frees. */
const struct port **
registry_sort(struct selection s, size_t *n)
{
    if (s.n) {
        qsort((void *) s.items, s.n, sizeof *s.items, compare_ports);
    }
    *n = s.n;
    return (const struct port **) s.items;
}

/* Likewise for all ports. */
const struct port **
registry_get_sorted(size_t *n)
{
    return registry_sort(registry_select(&scope_of_all), n);
}

static void
kill_sessions(const struct port *port)
{
    struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        session_kill(s);
    }
}

/* Tells the guests of 'port', and their peers, that it is no more: unlike
 * the end of a guest, that fails QPs which only wait, too. */
static void
withdraw_port(const struct port *port)
{
    struct port_msg_changed msg;
    struct session *s;

    port_msg_init(&msg.hdr, PORT_MSG_CHANGED, sizeof msg, 0);
    msg.hdr.flags = PORT_CHANGED_REMOVED;
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->greeted) {
            port_observer->withdrawn(s);
            session_send(s, &msg, sizeof msg, NULL, 0);
        }
    }
}

static void
remove_port(struct port *port, bool remove_socket)
{
    kill_sessions(port);
    session_reap();
    hmap_remove(&ports, &port->node);
    port_destroy(port, remove_socket);
}

/* Ends everything.  'remove_sockets': endpoints are not to come back. */
void
registry_destroy(bool remove_sockets)
{
    struct port *port;

    down_list_uninit(remove_sockets);

    /* All at once, so that none is told that another has ended: their
     * channels outlive the agent. */
    HMAP_FOR_EACH (port, node, &ports) {
        kill_sessions(port);
    }
    HMAP_FOR_EACH_SAFE (port, node, &ports) {
        remove_port(port, remove_sockets);
    }
    /* Peers that are still to be told goodbye look at them. */
    hmap_destroy(&ports);
    hmap_init(&ports);
    undecided.all = true;
    gid_sharers_update(&undecided, registry_select(&undecided));
    path_view_uninit(&view);
    path_view_init(&view);
    free(own_name);
    own_name = NULL;
    own_host.name = "this host";
    history_clear();
}

/* Makes the QP numbers of each later port begin at a random one. */
void
registry_randomize_qpns(void)
{
    random_qpns = true;
}

static struct port *
add_port(const char *name)
{
    /* Endpoints that survived an earlier agent hold QP numbers and come back
     * for them: begin where theirs hardly are. */
    uint32_t first = (fresh && !random_qpns ? LEASE_QPN_FIRST
                      : LEASE_QPN_FIRST + random_range(LEASE_QPN_MAX / 2));
    struct port *port = port_create(name, first);

    hmap_insert(&ports, &port->node, hash_string(name, 0));
    return port;
}

/* Duplicate GIDs. */

/* Who has a GID on a switch and VLAN: "bridge/vlan/gid" to port. */
static char *
claim_key(const struct port *port, size_t i)
{
    char gid[INET6_ADDRSTRLEN];

    inet_ntop(AF_INET6, port->id.gids[i], gid, sizeof gid);
    return xasprintf("%s/%u/%s", port->bridge, port->vlan, gid);
}

static void
claim_gids(struct port *port, struct shash *claims)
{
    char *conflict = NULL;

    for (size_t i = 0; i < port->id.n_gids && !conflict; i++) {
        char *key = claim_key(port, i);
        const struct port *owner = shash_find_data(claims, key);

        if (owner) {
            conflict = xasprintf("port %s on the same switch and VLAN has "
                                 "gid %s: give one of them another address",
                                 owner->name, strrchr(key, '/') + 1);
        }
        free(key);
    }
    for (size_t i = 0; i < port->id.n_gids && !conflict; i++) {
        char *key = claim_key(port, i);

        shash_add_once(claims, key, port);
        free(key);
    }
    port_set_conflict(port, conflict);
}

/* Ports claim GIDs in this order: one that keeps the GIDs it had, then one
 * that has 'changed' ones, then the others.  Among those a faulty one is
 * behind, and then one that had to stand back before: so after a restart each
 * has what it had.  Last are those that the cluster denies them.  (That
 * another host has a GID is no reason: that follows from the claims here, and
 * the ports would take turns.) */
#define N_CLAIM_RANKS 10
static int
claim_rank(const struct port *port, const struct sset *changed)
{
    return port->has_gids ? sset_contains(changed, port->name)
           : 2 + port_is_faulty(port) + 2 * port->refused + 4 * port->denied;
}

static void
resolve_gids(const struct port **sorted, size_t n, const struct sset *changed)
{
    struct shash claims = SHASH_INITIALIZER(&claims);

    for (int rank = 0; rank < N_CLAIM_RANKS; rank++) {
        for (size_t i = 0; i < n; i++) {
            struct port *port = CONST_CAST(struct port *, sorted[i]);

            if (claim_rank(port, changed) != rank) {
                continue;
            }
            if (port_wants_gids(port)) {
                claim_gids(port, &claims);
            } else {
                port_set_conflict(port, NULL);
            }
        }
    }
    for (size_t i = 0; i < n; i++) {
        if (port_wants_gids(sorted[i])) {
            port_set_refused(CONST_CAST(struct port *, sorted[i]),
                             sorted[i]->conflict);
        }
    }
    shash_destroy(&claims);
}

/* Following the database. */

static void
notify_sessions(const struct port *port)
{
    struct port_msg_changed msg;
    struct session *s;

    port_msg_init(&msg.hdr, PORT_MSG_CHANGED, sizeof msg, 0);
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->greeted) {
            session_send(s, &msg, sizeof msg, NULL, 0);
        }
    }
}

static void
reconcile_directories(const struct shash *configs)
{
    struct sset names = SSET_INITIALIZER(&names);
    const struct port *port;
    struct shash_node *node;

    HMAP_FOR_EACH (port, node, &ports) {
        sset_add(&names, port->name);   /* Those of gateways. */
    }
    SHASH_FOR_EACH (node, configs) {
        sset_add(&names, node->name);
    }
    port_socket_reconcile(&names);
    port_memory_reconcile(&names);
    sset_destroy(&names);
    reconciled = true;
}

/* Adds, removes and configures the ports in 'scope'.  Adds those whose guests
 * must be told to 'changed'. */
static void
configure_ports(const struct shash *configs, const struct scope *scope,
                struct sset *changed)
{
    struct shash_node *node;
    struct port *port;

    /* All sessions first: they have to do with each other, and 'view' still
     * shows their ports. */
    SELECTION_FOR_EACH (port, registry_select(scope)) {
        if (!port->gateway_for && !shash_find(configs, port->name)) {
            VLOG_INFO("%s: port removed", port->name);
            history_add("port %s removed", port->name);
            withdraw_port(port);
            kill_sessions(port);
        }
    }
    session_reap();
    SELECTION_FOR_EACH (port, registry_select(scope)) {
        if (!port->gateway_for && !shash_find(configs, port->name)) {
            remove_port(port, true);
        }
    }
    SHASH_FOR_EACH (node, configs) {
        port = registry_lookup(node->name);
        port = port ? port : add_port(node->name);
        if (port_configure(port, node->data, &host_key)) {
            sset_add(changed, port->name);
        }
    }
}

/* Finds out whether this host is to have 'port', as the cluster has it. */
static void
update_loss(struct port *port)
{
    const struct logical_port *lp = logical_port_lookup(port->bridge,
                                                        port->name);
    const uint8_t (*gids)[16] = (const uint8_t (*)[16]) port->id.gids;
    char *denial = !lp ? NULL
                   : port_is_superseded(port)
                   ? xstrdup("it was deleted, and another port has its name")
                   : logical_port_check(lp, port->name, port->vlan, gids,
                                        port->id.n_gids);

    /* After a restart the port's list of hosts may come after its bindings. */
    bool too_early = port->mobility.turn.number
                     && !logical_port_follows_vm(lp);

    port_set_loss(port, host_claim_get_loss() ? host_claim_get_loss()
                  : denial ? denial
                  : too_early ? NULL
                  : remote_ports_get_loss(port->bridge, port->name));
    port->denied = denial;
    free(denial);
}

static void
clear_view(const struct scope *scope)
{
    const char *name;

    if (scope->all) {
        path_view_uninit(&view);
        path_view_init(&view);
    }
    SSET_FOR_EACH (name, &scope->ports) {
        path_view_remove(&view, name);
    }
}

static void
list_down_ports(void)
{
    struct selection s = { .n = 0 };
    const struct port *port;
    size_t n;

    HMAP_FOR_EACH (port, node, &ports) {
        selection_add(&s, port->path.up ? NULL : port);
    }

    const struct port **down = registry_sort(s, &n);
    down_list_update(down, n);
    free((void *) down);
}

/* Derives the states of the ports in 'scope', which it widens, and their part
 * of the view for path decisions. */
static void
update_states(struct scope *scope, struct sset *changed)
{
    size_t n;

    gid_sharers_update(scope, registry_select(scope));

    const struct port **sorted = registry_sort(registry_select(scope), &n);
    COVERAGE_ADD(registry_port_checked, n);
    own_host.uplinks = uplinks_get_paths(&own_host.n_uplinks);
    for (size_t i = 0; i < n; i++) {
        struct port *port = CONST_CAST(struct port *, sorted[i]);

        if (separation_update(port)) {
            port_remember(port);
        }
    }
    resolve_gids(sorted, n, changed);
    clear_view(scope);
    for (size_t i = 0; i < n; i++) {
        struct port *port = CONST_CAST(struct port *, sorted[i]);
        bool was_up = port->path.up;
        bool was_held = port->path.hold;
        bool had_gids = port->has_gids;
        bool was_denied = port->denied;

        port->n_refreshes++;
        active_ports_add(port);
        mobility_update(port, own_host.name);
        update_loss(port);
        bool limit_changed = port_update_state(port, &own_host);
        port->has_gids = port_wants_gids(port) && !port->conflict
                         && !port->loss;
        if ((had_gids && !port->has_gids) || was_denied != port->denied) {
            registry_refresh_port_soon(port->name);     /* Its rank is new. */
        }
        path_view_add(&view, &port->path);
        if (limit_changed || (was_held && !port->path.hold)) {
            sset_add(changed, port->name);
        }
        if (port->path.up != was_up) {
            VLOG_INFO("%s: %s%s%s", port->name, port->path.up ? "up" : "down",
                      port->path.up ? "" : ": ",
                      port->path.up ? "" : port->path.reason);
            history_add("port %s %s%s%s", port->name,
                        port->path.up ? "up" : "down",
                        port->path.up ? "" : ": ",
                        port->path.up ? "" : port->path.reason);
            sset_add(changed, port->name);
        }
    }
    if (reconciled) {
        list_down_ports();
    }
    peers_refresh_reachability();
    remote_ports_add_to_view(&view, scope);
    view.is_unread = is_database_unread;
    view.find_route = host_routes_find;
    free(sorted);
}

static bool
is_cluster_known(void)
{
    return cluster_is_complete() && !last_policy_is_stale();
}

static void
follow_logical_port(struct port *port, struct sset *changed)
{
    const struct logical_port *lp = logical_port_lookup(port->bridge,
                                                        port->name);

    if (lp && lp->namespace_id) {
        port->namespace_id = lp->namespace_id;
    }
    if (port_follow_vlan(port)) {
        sset_add(changed, port->name);
    }
}

/* Takes in what changed of the ports in 'some', here or elsewhere, and tells
 * the guests of those that are in 'changed', which it destroys. */
static void
refresh(const struct scope *some, struct sset *changed)
{
    struct scope scope = SCOPE_INITIALIZER(&scope, false);
    struct port *port;
    const char *name;

    COVERAGE_INC(registry_refresh);
    seqno++;
    scope_add(&scope, some);
    if (is_cluster_known()) {
        scope_move(&scope, &undecided);
    }
    SELECTION_FOR_EACH (port, registry_select(&scope)) {
        follow_logical_port(port, changed);
    }
    update_states(&scope, changed);
    port_observer->switch_changed();
    SSET_FOR_EACH (name, changed) {
        notify_sessions(registry_lookup(name));
        port_observer->port_changed(registry_lookup(name));
    }
    cluster_ports_changed(&scope);
    if (!is_cluster_known()) {
        scope_add(&undecided, &scope);
    }
    scope_uninit(&scope);
    sset_destroy(changed);
}

/* Something has changed that the ports in 'scope' depend on, here or on other
 * hosts.  Whatever 'scope' is, all connections are looked at again. */
void
registry_refresh(const struct scope *scope)
{
    struct sset changed = SSET_INITIALIZER(&changed);

    refresh(scope, &changed);
}

static void
refresh_port(const char *name, struct sset *changed)
{
    struct scope scope = SCOPE_INITIALIZER(&scope, false);

    sset_add(&scope.ports, name);
    refresh(&scope, changed);
    scope_uninit(&scope);
}

void
registry_refresh_port(const char *name)
{
    struct sset changed = SSET_INITIALIZER(&changed);

    refresh_port(name, &changed);
}

/* Has only the connections looked at again. */
void
registry_recheck(void)
{
    struct scope none = SCOPE_INITIALIZER(&none, false);

    registry_refresh(&none);
}

/* These two leave that to registry_run(), for a caller that is handling a
 * session. */

void
registry_recheck_soon(void)
{
    refresh_due = true;
    poll_immediate_wake();
}

void
registry_refresh_port_soon(const char *name)
{
    sset_add(&due.ports, name);
    registry_recheck_soon();
}

/* Sets the name under which others know this host. */
void
registry_set_host_name(const char *name)
{
    free(own_name);
    own_name = xstrdup(name);
    own_host.name = own_name;
}

void
registry_set_judge(path_judge *judge)
{
    own_host.judge = judge;
}

/* No agent has run here yet, or the last one was of release 0.9.0. */
static void
take_over(void)
{
    struct port *port;

    HMAP_FOR_EACH (port, node, &ports) {
        if (!fresh && separation_take_over(port)) {
            port_remember(port);
        }
    }
    port_memory_mark();
}

/* Makes the ports in 'scope' what 'configs', "struct port_config"s by name,
 * want.  The first scope must be everything. */
void
registry_update(const struct shash *configs, const struct scope *scope)
{
    struct sset changed = SSET_INITIALIZER(&changed);
    bool is_first = !reconciled;

    if (is_first) {
        reconcile_directories(configs);
        started = time_msec();
    }
    /* Who loses a session tells its partners, by some path. */
    own_host.uplinks = uplinks_get_paths(&own_host.n_uplinks);
    configure_ports(configs, scope, &changed);
    if (is_first && !port_memory_is_marked()) {
        take_over();
    }
    if (port_socket_reclaim()) {
        struct port *port;

        HMAP_FOR_EACH (port, node, &ports) {
            port_restore_socket(port);
        }
        scope = &scope_of_all;
    }
    refresh(scope, &changed);
}

/* Adds the port of the NVMe gateway of the port 'vm'.  registry_refresh_port()
 * or the first registry_update() must follow. */
struct port *
registry_add_gateway(const struct port_config *config, const char *vm)
{
    struct port *port = add_port(config->name);

    port->gateway_for = xstrdup(vm);
    port_configure(port, config, &host_key);
    return port;
}

/* Gives the port of a gateway another 'config'. */
void
registry_change_gateway(struct port *port, const struct port_config *config)
{
    struct sset changed = SSET_INITIALIZER(&changed);

    if (port_configure(port, config, &host_key)) {
        sset_add(&changed, port->name);
    }
    refresh_port(port->name, &changed);
}

void
registry_remove_gateway(struct port *port)
{
    char *name = xstrdup(port->name);

    withdraw_port(port);
    remove_port(port, true);
    registry_refresh_port(name);
    free(name);
}

/* Resumes ports that waited for time. */
void
registry_run(void)
{
    static uid_t vm_user = VM_USER_NONE;
    struct scope scope = SCOPE_INITIALIZER(&scope, false);
    struct port *port;

    if (vm_user != vm_user_get()) {
        vm_user = vm_user_get();
        HMAP_FOR_EACH (port, node, &ports) {
            active_ports_add(port);
        }
    }
    ACTIVE_PORT_FOR_EACH (port) {
        port_run(port);
        if (port_mend_socket(port)) {
            sset_add(&due.ports, port->name);
        }
    }
    if (refresh_due || !sset_is_empty(&due.ports)) {
        refresh_due = false;
        scope_move(&scope, &due);
        registry_refresh(&scope);
        scope_uninit(&scope);
    }
}

void
registry_wait(void)
{
    struct port *port;

    ACTIVE_PORT_FOR_EACH (port) {
        port_wait(port);
    }
}

/* Returns a number that grows whenever ports may have been added or removed,
 * or have changed their configuration or state. */
uint64_t
registry_get_seqno(void)
{
    return seqno;
}
