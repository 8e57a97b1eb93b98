/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/dead-hosts.h"

#include <stdint.h>
#include <stdlib.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cluster/reported-hosts.h"
#include "agent/port/port.h"
#include "agent/util/history.h"
#include "agent/util/scope.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_dead_hosts);

/* A host with a port that another one has bound, too. */
struct watched {
    bool is_contender;          /* If not, it is only overdue. */
    bool is_fast;               /* 'alive_at' promises a fast heartbeat. */
    int64_t alive_at;           /* As last read; 0: not yet. */
    long long int since;        /* time_msec() of the last sign of life. */
    bool answers;               /* Is its agent connected to this one? */
    bool missed;                /* It was dialed in vain. */
    bool dead;
    bool unheard;               /* Since before this agent. */
};

static struct shash watched = SHASH_INITIALIZER(&watched);   /* By name. */
static struct sset overdue = SSET_INITIALIZER(&overdue);
static bool fresh = true;       /* Until the database was seen once. */
static long long int last_run;
static int dead_ms = HOST_SILENCE_MS;

/* Is 'own', this host's binding of a port or NULL, up since before this agent?
 * The row alone does not say that: what is written may be older than what was
 * read. */
static bool
is_kept(const struct pvrec_port_binding *own)
{
    const struct port *port = (own && own->up
                               ? cluster_source->find_port(own->port) : NULL);

    return port && !port->loss;
}

/* Asked by the claims.  Who was not in the way of a port of ours for this
 * agent's predecessor, or is not in another host's, is as dead as it was for
 * that one, as long as nothing is heard of it. */
static bool
is_dead(const char *name, const struct pvrec_port_binding *own, bool is_lost)
{
    const struct watched *w = shash_find_data(&watched, name);

    return (w && w->dead)
           || ((w && w->is_contender ? w->unheard : fresh)
               && (is_lost || is_kept(own)));
}

/* Is the host 'name' dead, by this agent's timing or by its witnesses'? */
bool
dead_hosts_contains(const char *name)
{
    const struct watched *w = shash_find_data(&watched, name);

    return (w && w->dead) || reported_hosts_is_dead(name);
}

void
dead_hosts_init(void)
{
    const char *other = getenv("PVRDMA_DEAD_MS");

    if (other && atoi(other) > 0) {
        dead_ms = atoi(other);
    }
    remote_ports_set_is_dead(is_dead);
}

/* Returns how often a host is to give a sign of life while another one wants
 * a port of its. */
int
dead_hosts_get_sign_ms(void)
{
    return dead_ms / 3;
}

/* Returns 'ms', a time that concerns heartbeats, as PVRDMA_DEAD_MS has it. */
long long int
dead_hosts_scale(int ms)
{
    return MAX((long long int) ms * dead_ms / HOST_SILENCE_MS, 10);
}

/* Returns host_verdict() with the times of PVRDMA_DEAD_MS. */
enum host_verdict
dead_hosts_judge(const struct host_evidence *evidence)
{
    return host_verdict(evidence, dead_ms);
}

static void
note(const char *name, const char *state)
{
    VLOG_INFO("host %s is %s", name, state);
    history_add("host %s is %s", name, state);
    cluster_read_again();
}

/* 'name' has given a sign of life. */
static void
hear(const char *name, struct watched *w)
{
    w->since = time_msec();
    if (w->dead) {
        note(name, "alive");
    } else if (w->unheard) {
        cluster_read_again();
    }
    w->dead = w->unheard = false;
}

/* Finds the hosts that are reported overdue, and that use a port which this
 * host has too. */
static void
read_overdue(const struct ovsdb_idl *idl)
{
    struct sset reported = SSET_INITIALIZER(&reported);
    const struct pvrec_port_binding *binding = NULL;
    const struct pvrec_host *host = NULL;

    sset_clear(&overdue);
    PVREC_HOST_FOR_EACH (host, idl) {
        sset_add_array(&reported, host->overdue, host->n_overdue);
    }
    if (!sset_is_empty(&reported)) {
        PVREC_PORT_BINDING_FOR_EACH (binding, idl) {
            if (sset_contains(&reported, binding->host)
                && remote_host_lookup(binding->host)
                && smap_get(&binding->options, "in-use")
                && cluster_source->find_port(binding->port)) {
                sset_add(&overdue, binding->host);
            }
        }
    }
    sset_destroy(&reported);
}

/* Takes in the signs of life in 'idl'. */
void
dead_hosts_read(struct ovsdb_idl *idl)
{
    const struct pvrec_host_private *row;

    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        struct watched *w = shash_find_data(&watched, row->host);

        if (w && w->alive_at != row->alive_at) {
            if (w->alive_at) {  /* The first one may be of any age. */
                hear(row->host, w);
            }
            w->alive_at = row->alive_at;
            w->is_fast = row->fast_at == row->alive_at;
        }
    }
    read_overdue(idl);
}

/* Has the database show the rows of those that are watched. */
void
dead_hosts_add_conditions(struct ovsdb_idl_condition *host_private)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &watched) {
        pvrec_host_private_add_clause_host(host_private, OVSDB_F_EQ,
                                           node->name);
    }
}

/* Could signs of life have been overlooked since the last round?  While
 * somebody is watched there is one for each sign that is due, unless this
 * agent was stopped. */
static bool
was_blind(void)
{
    long long int before = last_run;

    last_run = time_msec();
    return !cluster_is_connected() || last_run - before > dead_ms / 2;
}

static void
watch(const char *name, bool is_contender)
{
    struct watched *w = shash_find_data(&watched, name);

    if (!w) {
        w = xzalloc(sizeof *w);
        w->since = time_msec();
        shash_add(&watched, name, w);
        cluster_ports_changed(&scope_of_all);
    }
    if (is_contender == w->is_contender) {
        return;
    }
    if (!is_contender) {
        w->dead = false;
        cluster_read_again();
    } else if (!w->is_fast) {
        w->since = time_msec();         /* Its silence so far means nothing. */
    }
    w->unheard = is_contender && fresh;
    w->is_contender = is_contender;
}

/* Begins to watch those hosts that are to be, and ends with others. */
void
dead_hosts_watch(void)
{
    const struct sset *names = remote_ports_get_contenders();
    struct shash_node *node;
    const char *name;

    SHASH_FOR_EACH_SAFE (node, &watched) {
        if (!sset_contains(names, node->name)
            && !sset_contains(&overdue, node->name)) {
            free(node->data);
            shash_delete(&watched, node);
            cluster_read_again();       /* Without its verdict and row. */
        }
    }
    SSET_FOR_EACH (name, names) {
        watch(name, true);
    }
    SSET_FOR_EACH (name, &overdue) {
        watch(name, sset_contains(names, name));
    }
    fresh = fresh && !cluster_is_complete();
}

/* Looks whether 'name' answers.  Whoever has bound a port of its dials it, and
 * everybody who misses it. */
static void
look_after(const char *name, struct watched *w, dead_hosts_probe *probe)
{
    bool answered = w->answers;
    bool silent;

    w->answers = probe(name, remote_ports_is_rival(name) || w->missed
                             || !w->is_contender, &silent);
    w->missed = !w->answers && (w->missed || silent);
    if (w->answers || answered) {
        hear(name, w);
    }
}

void
dead_hosts_run(dead_hosts_probe *probe)
{
    bool blind = was_blind();
    struct shash_node *node;

    dead_hosts_watch();
    SHASH_FOR_EACH (node, &watched) {
        struct watched *w = node->data;

        look_after(node->name, w, probe);
        if (blind) {
            w->since = time_msec();
        }

        const struct host_evidence evidence = {
            .unchanged_ms = time_msec() - w->since,
            .is_contested = true,
            .contact = w->answers ? HOST_ANSWERS
                       : w->missed ? HOST_UNREACHABLE : HOST_UNTRIED,
            .is_cut_off = blind,
        };
        if (w->is_contender && !w->dead
            && dead_hosts_judge(&evidence) == HOST_DEAD) {
            w->dead = true;
            note(node->name, "dead");
        }
    }
}

void
dead_hosts_wait(void)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &watched) {
        const struct watched *w = node->data;

        poll_timer_wait(dead_hosts_get_sign_ms());
        if (w->is_contender && w->missed && !w->dead) {
            poll_timer_wait_until(w->since + dead_ms);
        }
    }
}

void
dead_hosts_clear(void)
{
    shash_clear_free_data(&watched);
    sset_clear(&overdue);
}
