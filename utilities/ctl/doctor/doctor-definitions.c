/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check of the central definitions. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "common/peer-list.h"
#include "common/port-arrival.h"
#include "common/port-terms.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/liveness.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/bare-names.h"
#include "ctl/definitions/outcome.h"
#include "ctl/doctor/doctor.h"
#include "openvswitch/poll-loop.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

struct review {
    struct ctl_context ctx;     /* For outcome.c. */
    struct doctor *doctor;
    size_t n_seen;              /* Definitions that concern the check. */
    size_t n_wrong;             /* Those of them that were reported. */
};

static bool
is_asked_for(const struct doctor *doctor, const char *switch_,
             const char *kind, const char *name)
{
    return !doctor->port
           || (!strcmp(kind, "port") && !strcmp(name, doctor->port)
               && (!doctor->bridge || !strcmp(doctor->bridge, switch_)));
}

static void
check_outcome(struct ctl_context *ctx, const struct pvrec_switch *sw,
              struct outcome *o)
{
    struct review *r = CONTAINER_OF(ctx, struct review, ctx);
    bool failed = !strcmp(o->state, "failed");

    /* check_hosts() has the ports whose host was not added. */
    if (!is_asked_for(r->doctor, sw->name, o->kind, o->name)
        || (!strcmp(o->kind, "port") && !pvctl_is_member(sw, o->host))) {
        return;
    }
    if (r->doctor->summarize && pvctl_host_find(o->host)
        && !pvctl_host_alive(o->host)) {
        return;                 /* The host has one line for all. */
    }
    r->n_seen++;
    if (failed || o->note) {
        doctor_report(r->doctor, DOCTOR_FAIL, "definition", NULL,
                      "%s %s of switch %s %s: %s", o->kind, o->name, sw->name,
                      failed ? "is not realised" : "lacks an option",
                      failed ? ds_cstr(&o->detail) : o->note);
        r->n_wrong++;
    }
}

/* Does 'port' wait for an agent to create it, on a host that will not? */
static bool
is_stray(const struct pvrec_switch *sw, const struct pvrec_port *port)
{
    if (port->created_by[0] || !port->requested_host
        || pvctl_is_member(sw, port->requested_host)) {
        return false;
    }

    const struct pvrec_port_binding *holder = pvctl_port_holder(port);
    if (holder) {
        /* A port that has followed its VM no longer needs its first host. */
        return (smap_get(&holder->options, "defined")
                && !(port->n_hosts && pvctl_is_member(sw, holder->host)));
    }
    return sw->n_hosts || port->port_group || !smap_is_empty(&port->options);
}

static void
check_hosts(struct review *r, const struct pvrec_switch *sw)
{
    const struct pvrec_port *port;

    PVCTL_FOR_EACH_PORT_OF (port, sw->name) {
        if (is_stray(sw, port)
            && is_asked_for(r->doctor, sw->name, "port", port->name)) {
            doctor_report(r->doctor, DOCTOR_FAIL, "definition",
                          "correct its host with \"pvrdma-ctl port-set\", or "
                          "add that one with \"switch-add-host\"",
                          "port %s: host %s was not added to switch %s",
                          port->name, port->requested_host, sw->name);
            r->n_wrong++;
        }
    }
}

/* 'row' is that of the port or port group 'name'. */
static void
check_bare_names(struct review *r, const struct ovsdb_idl_row *row,
                 const char *kind, const char *switch_, const char *name)
{
    struct sset names;
    const char *peer;

    bare_names_get(row, &names);
    SSET_FOR_EACH (peer, &names) {
        char *remedy = xasprintf("set the peers again, with %s%s or port/%s",
                                 bare_names_group_prefix(switch_), peer, peer);

        doctor_report(r->doctor, DOCTOR_WARN, "definition", remedy,
                      "the peer %s of %s %s of switch %s stands for a whole "
                      "port group%s", peer, kind, name, switch_,
                      pvctl_port_find(switch_, peer)
                      ? ", although a port has that name" : "");
        free(remedy);
    }
    sset_destroy(&names);
}

static void
check_peers(struct review *r, const struct pvrec_switch *sw)
{
    const struct pvrec_port_group *group;
    const struct pvrec_port *port;

    PVCTL_FOR_EACH_GROUP_OF (group, sw->name) {
        if (!r->doctor->port) {
            check_bare_names(r, &group->header_, "port group", sw->name,
                             group->name);
        }
    }
    PVCTL_FOR_EACH_PORT_OF (port, sw->name) {
        if (is_asked_for(r->doctor, sw->name, "port", port->name)) {
            check_bare_names(r, &port->header_, "port", sw->name, port->name);
        }
    }
}

static void
review(struct review *r)
{
    const char *host = r->doctor->host;
    const struct pvrec_switch *sw;
    bool is_added = false;

    PVREC_SWITCH_FOR_EACH (sw, r->ctx.idl) {
        outcome_visit(&r->ctx, sw, check_outcome);
        check_hosts(r, sw);
        check_peers(r, sw);
        is_added = is_added || (host && pvctl_is_member(sw, host));
    }
    if (r->n_seen && !r->n_wrong && !r->doctor->summarize) {
        doctor_report(r->doctor, DOCTOR_OK, "definition", NULL,
                      "%"PRIuSIZE" defined, and none has failed", r->n_seen);
    }
    if (host && !is_added && outcome_hosts_define(r->ctx.idl)) {
        doctor_report(r->doctor, DOCTOR_WARN, "definition",
                      "pvrdma-ctl switch-add-host SWITCH HOST",
                      "host %s was not added to any switch, so it creates no "
                      "defined port", host);
    }
}

static char *
make_key(const char *switch_, int64_t vlan, const char *gid)
{
    return xasprintf("%s\t%"PRId64"\t%s", switch_, vlan, gid);
}

static void
check_addresses(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    struct sset natives = SSET_INITIALIZER(&natives);
    const struct pvrec_native_endpoint *native = NULL;
    const struct pvrec_port_gid *g = NULL;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, idl) {
        sset_add_and_free(&natives, make_key(native->switch_, native->vlan,
                                             native->gid));
    }
    PVREC_PORT_GID_FOR_EACH (g, idl) {
        char *key = make_key(g->switch_, g->vlan, g->gid);

        if (is_asked_for(doctor, g->switch_, "port", g->port)
            && sset_find_and_delete(&natives, key)) {
            doctor_report(doctor, DOCTOR_WARN, "definition", "give the port "
                          "another address, or use \"pvrdma-ctl native-del\"",
                          "port %s has the address %s of a native endpoint, "
                          "which gets the traffic for that address", g->port,
                          g->gid);
        }
        free(key);
    }
    sset_destroy(&natives);
}

static void
check_terms(struct doctor *doctor, const struct ovsdb_idl *idl,
            const struct pvrec_port *port)
{
    const struct pvrec_port_binding *holder = pvctl_port_holder(port);
    const struct pvrec_port_binding *b = NULL;
    char *loss = NULL, *obstacle = NULL;

    if (!holder || !pvctl_port_follows_vm(port)) {
        return;
    }

    struct pvrec_port_binding *target = pvctl_bindings_of(port->switch_,
                                                          port->name);
    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        if (!loss && b != holder && !pvctl_binding_is_unfit(port, b)
            && !smap_get(&b->options, PORT_TERMS_FAULTY)
            && pvctl_host_alive(b->host)) {
            loss = port_terms_find_loss(holder, b);
            obstacle = obstacle ? obstacle
                       : port_arrival_find_obstacle(idl, holder, b, false);
        }
    }
    pvrec_port_binding_index_destroy_row(target);
    if (loss) {
        doctor_report(doctor, DOCTOR_WARN, "definition", "make the setting on "
                      "each host, or with \"pvrdma-ctl port-set\"",
                      "a VM can neither migrate nor be saved: %s", loss);
    } else if (obstacle) {
        doctor_report(doctor, DOCTOR_WARN, "definition", "mend that host, or "
                      "take it off the port's list", "a VM cannot migrate: %s",
                      obstacle);
    }
    free(loss);
    free(obstacle);
}

/* Earlier releases left the names of deleted ports and groups on lists. */
static void
check_absent_peers(struct doctor *doctor, const struct pvrec_port *port)
{
    for (size_t i = 0; i < port->n_allowed_peers; i++) {
        const char *peer = port->allowed_peers[i];
        const char *group = peer_list_get_group(peer);

        if (group ? !pvctl_group_find(port->switch_, group)
            : peer_list_is_port(peer)
              && !pvctl_port_find(port->switch_, peer)) {
            doctor_report(doctor, DOCTOR_WARN, "definition",
                          "take it off the list, or define it",
                          "the peer %s of port %s matches nothing, so whoever "
                          "gets that name is admitted", peer, port->name);
        }
    }
}

/* The checks that "status" leaves out. */
static void
check_ports(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    const struct pvrec_port *port = NULL;

    check_addresses(doctor, idl);
    PVREC_PORT_FOR_EACH_BYINDEX (port, pvctl_indexes.port) {
        if (is_asked_for(doctor, port->switch_, "port", port->name)) {
            check_terms(doctor, idl, port);
            check_absent_peers(doctor, port);
        }
    }
}

/* Checks the definitions of all hosts, or that of the port that was named.
 * 'server' has just answered. */
void
doctor_check_definitions(struct doctor *doctor, const char *server)
{
    struct ovsdb_idl *idl = ovsdb_idl_create(server, &pvrec_idl_class, false,
                                             false);
    struct review r = { .ctx = { .idl = idl }, .doctor = doctor };
    long long int deadline = time_msec() + doctor->timeout_ms;

    ovsdb_idl_set_leader_only(idl, false);
    hostnames_pre(idl);
    outcome_pre(&r.ctx);
    pvctl_pre(&r.ctx, &pvrec_table_port_gid, &pvrec_table_native_endpoint);
    for (ovsdb_idl_run(idl);
         !ovsdb_idl_has_ever_connected(idl) && ovsdb_idl_is_alive(idl)
         && time_msec() < deadline; ovsdb_idl_run(idl)) {
        ovsdb_idl_wait(idl);
        poll_timer_wait_until(deadline);
        poll_block();
    }
    if (ovsdb_idl_has_ever_connected(idl)) {
        liveness_ask(idl, MIN(doctor->timeout_ms, LIVENESS_ANSWER_MS));
        hostnames_read(idl);
        doctor_read_heartbeats(doctor, idl);
        review(&r);
        if (doctor->summarize) {
            doctor->summarize(doctor, idl);
        } else {
            check_ports(doctor, idl);
            doctor_check_upgrade(doctor, idl);
        }
    } else {
        doctor_report(doctor, doctor->summarize ? DOCTOR_FAIL : DOCTOR_SKIP,
                      "definition", "check that most of the servers run, or "
                      "give a longer --timeout", "%s did not send them",
                      server);
    }

    /* The rows stay, as pvctl_indexes does: freeing them takes as long as
     * reading them. */
    ovsdb_idl_set_remote(idl, NULL, false);
}
