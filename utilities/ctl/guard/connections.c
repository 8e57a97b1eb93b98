/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/guard/connections.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/report/live-connections.h"
#include "common/roce-options.h"
#include "common/value.h"
#include "ctl/db/liveness.h"
#include "ctl/db/pvctl.h"
#include "ctl/guard/change.h"
#include "ctl/guard/forecast.h"
#include "openvswitch/dynamic-string.h"
#include "packets.h"
#include "util.h"

/* Further pairs of ports without a report are not judged, but doubted. */
#define MAX_GUESSED_PAIRS 100000

/* The connections that have one outlook. */
struct loss {
    enum finding kind;
    char *cause;
    struct sset ports;          /* Names. */
    struct sset pairs;          /* "A and B". */
};

struct check {
    struct change *change;
    const struct sset *touched; /* Names of ports. */
    const struct sset *gone;    /* Those that leave their hosts. */
    struct forecast *forecast;
    struct shash losses;        /* Contains "struct loss"es, by cause. */
};

/* Returns the port 'name' if a live host has it before the change, or NULL. */
static const struct port_state *
find_bound(const struct change *c, const char *name)
{
    const struct port_state *port = shash_find_data(&c->old->ports, name);

    return port && port->holder ? port : NULL;
}

/* Returns the name of 'port', or for a gateway that of its VM's. */
static const char *
get_owner(const struct port_state *port)
{
    return port->gateway_for ? port->gateway_for : port->name;
}

static bool
is_among(const struct sset *names, const struct port_state *port)
{
    return port && (sset_contains(names, port->name)
                    || sset_contains(names, get_owner(port)));
}

/* Returns why the connections of 'port' are not known, or NULL. */
static const char *
why_unknown(const struct change *c, const struct port_state *port)
{
    const char *why = smap_get(&c->before->unreported, port->holder);

    return why ? why : port->is_moving ? "is migrating a VM" : NULL;
}

/* Asking. */

static bool
has_ports_in_use(const char *host)
{
    const struct pvrec_host_private *row = pvctl_host_private_find(host);

    return row && row->n_ports_in_use;
}

/* Has liveness_ask() ask the hosts that know of the connections of the ports
 * in 'touched'.  Returns true if some have yet to be asked.
 *
 * A host that reports no use may have begun one within the last second.  That
 * is worth a question only where it can cause a refusal. */
bool
connections_ask(struct change *c, const struct sset *touched)
{
    const struct pvrec_live_connection *row = NULL;
    const struct shash_node *node = NULL;
    bool is_new = false, asks_all = false;

    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *port = node->data;

        if (port->holder && is_among(touched, port)
            && (c->protects || has_ports_in_use(port->holder))) {
            is_new |= liveness_ask_for_use(port->holder);
            asks_all |= port->in_use && why_unknown(c, port);
        }
    }
    if (is_new) {
        return true;
    }

    /* Only their own reports rule ports out as peers of an unknown one. */
    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *port = node->data;

        if (asks_all && port->in_use) {
            is_new |= liveness_ask_for_use(port->holder);
        }
    }
    PVREC_LIVE_CONNECTION_FOR_EACH (row, c->ctx->idl) {
        const struct port_state *peer = find_bound(c, row->peer);

        if (peer && !strcmp(row->switch_, c->old->name)
            && sset_contains(touched, row->port)
            && !smap_get(&c->before->unreported, row->host)) {
            is_new |= liveness_ask_for_use(peer->holder);
        }
    }
    return is_new;
}

/* Findings. */

/* Takes 'cause'.  'peer' is NULL for the native endpoint 'peer_gid', which may
 * be NULL too if the loss has no pair. */
static void
add_loss(struct check *check, enum finding kind, char *cause,
         const struct port_state *port, const struct port_state *peer,
         const struct in6_addr *peer_gid)
{
    struct loss *loss = shash_find_data(&check->losses, cause);
    char address[INET6_ADDRSTRLEN];

    if (loss) {
        free(cause);
    } else {
        loss = xmalloc(sizeof *loss);
        *loss = (struct loss) { .kind = kind, .cause = cause };
        sset_init(&loss->ports);
        sset_init(&loss->pairs);
        shash_add(&check->losses, cause, loss);
    }
    sset_add(&loss->ports, get_owner(port));
    if (peer) {
        bool is_first = strcmp(port->name, peer->name) < 0;

        sset_add(&loss->ports, get_owner(peer));
        sset_add_and_free(&loss->pairs, xasprintf(
            "%s and %s", (is_first ? port : peer)->name,
            (is_first ? peer : port)->name));
    } else if (peer_gid) {
        value_format_ip(peer_gid, address);
        sset_add_and_free(&loss->pairs, xasprintf("%s and %s", port->name,
                                                  address));
    }
}

/* Turns 'loss' into findings, and destroys it. */
static void
take_loss(struct change *c, struct loss *loss)
{
    struct ds cause = DS_EMPTY_INITIALIZER;
    size_t n = sset_count(&loss->pairs);
    const char *port = NULL;

    if (n) {
        const char **pairs = sset_sort(&loss->pairs);

        ds_put_format(&cause, "%sno path between %s",
                      loss->kind == FINDING_ENDS ? "" : "perhaps ", pairs[0]);
        if (n > 1) {
            ds_put_format(&cause, ", nor for %"PRIuSIZE" more", n - 1);
        }
        free((void *) pairs);
    }
    ds_put_format(&cause, n ? " (%s)" : "%s", loss->cause);
    SSET_FOR_EACH (port, &loss->ports) {
        change_find(c, loss->kind, port, "%s", ds_cstr(&cause));
    }
    ds_destroy(&cause);
    free(loss->cause);
    sset_destroy(&loss->ports);
    sset_destroy(&loss->pairs);
}

static bool
matters(const struct check *check, const struct port_state *port,
        const struct port_state *peer)
{
    return (is_among(check->touched, port) || is_among(check->touched, peer))
           && !is_among(check->gone, port) && !is_among(check->gone, peer);
}

/* Ports without a report. */

static void
doubt(struct check *check, const struct port_state *unknown,
      const struct port_state *port)
{
    if (!unknown->gateway_for && why_unknown(check->change, port)) {
        unknown = port;         /* So that one sentence names each port. */
    }
    add_loss(check, FINDING_MAY_END,
             xasprintf("the connections are not known, since host %s %s",
                       unknown->holder, why_unknown(check->change, unknown)),
             port, NULL, NULL);
}

/* Judges a connection that the port 'unknown' may have. */
static void
guess(struct check *check, const struct port_state *unknown,
      const struct connection *k)
{
    struct outlook outlook = forecast_judge(check->forecast, k);

    if (outlook.verdict == OUTLOOK_ENDS || outlook.verdict == OUTLOOK_UNSURE) {
        doubt(check, unknown, k->port);
        if (k->peer) {
            doubt(check, unknown, k->peer);
        }
    }
}

/* Judges traffic of 'kind' from 'port' to each address of 'peer'. */
static void
guess_traffic(struct check *check, enum connection_kind kind,
              const struct port_state *port, const struct port_state *peer)
{
    struct connection k = { .kind = kind, .port = port, .peer = peer,
                            .host = port->holder };
    const char *gid = NULL;

    SSET_FOR_EACH (gid, &peer->bound_gids) {
        if (inet_pton(AF_INET6, gid, &k.peer_gid) == 1) {
            guess(check, port, &k);
        }
    }
}

/* Judges 'k', which lacks the uplink, by a tap and by each uplink. */
static void
guess_native(struct check *check, const struct port_state *unknown,
             struct connection k)
{
    const struct host_state *host = shash_find_data(
        &check->change->old->host_states, unknown->holder);
    const struct shash_node *node = NULL;

    if (k.kind != CONNECTION_NVME) {
        guess(check, unknown, &k);
    }
    SHASH_FOR_EACH (node, &host->reported) {
        k.uplink = node->name;
        if (!unknown->gateway_uplink
            || !strcmp(unknown->gateway_uplink, k.uplink)) {
            guess(check, unknown, &k);
        }
    }
}

static void
guess_natives(struct check *check, const struct port_state *unknown)
{
    const struct change *c = check->change;
    const struct shash_node *node = NULL;
    struct connection k = {
        .kind = unknown->gateway_for ? CONNECTION_NVME : CONNECTION_QP,
        .port = find_bound(c, get_owner(unknown)), .host = unknown->holder,
        .peer_gid.s6_addr = { 1 },      /* 100::, which is never admitted. */
    };

    if (!k.port || !matters(check, k.port, NULL)
        || !(unknown->gateway_for || unknown->native_ids
             || smap_get(&unknown->bound_options, ROCE_TYPE))) {
        return;
    }
    guess_native(check, unknown, k);
    SHASH_FOR_EACH (node, &c->old->natives) {
        const struct native_state *native = node->data;

        if (native->path.vlan == k.port->bound_vlan) {
            memcpy(&k.peer_gid, native->path.gid, sizeof k.peer_gid);
            if (k.kind == CONNECTION_NVME) {
                k.gid = k.peer_gid;     /* Only the family counts. */
                k.wire_vlan = native->path.has_wire_vlan
                              ? native->path.wire_vlan : native->path.vlan;
            }
            guess_native(check, unknown, k);
        }
    }
}

/* A port with a report names all of its peers, so only the others remain. */
static void
guess_unreported(struct check *check)
{
    const struct change *c = check->change;
    const struct port_state **ports = (const struct port_state **) xcalloc(
        shash_count(&c->old->ports), sizeof *ports);
    const struct shash_node *node = NULL;
    size_t n = 0, n_pairs = 0;

    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *port = node->data;

        if (port->holder && (port->in_use || port->is_moving)
            && why_unknown(c, port) && !is_among(check->gone, port)) {
            ports[n++] = port;
        }
    }
    for (size_t i = 0; i < n; i++) {
        const struct port_state *a = ports[i];

        guess_natives(check, a);
        for (size_t j = 0; j < n && is_among(check->touched, a); j++) {
            const struct port_state *b = ports[j];

            if (a->bound_vlan != b->bound_vlan) {
                continue;
            }
            if (n_pairs++ > MAX_GUESSED_PAIRS) {
                doubt(check, a, a);
                break;
            }
            guess_traffic(check, CONNECTION_QP, a, b);
            guess_traffic(check, CONNECTION_DATAGRAMS, a, b);
            if (!is_among(check->touched, b)) {
                guess_traffic(check, CONNECTION_QP, b, a);
            }
        }
    }
    free((void *) ports);
}

/* Reports. */

static void
judge(struct check *check, const struct connection *k)
{
    struct outlook outlook = forecast_judge(check->forecast, k);

    if (outlook.verdict != OUTLOOK_LASTS) {
        add_loss(check,
                 outlook.verdict == OUTLOOK_ENDS ? FINDING_ENDS
                                                 : FINDING_MAY_END,
                 outlook.verdict == OUTLOOK_IMPOSSIBLE
                 ? xasprintf("an earlier change is under way, or hosts keep "
                             "a setting that \"pvrdma-ctl status\" names: %s",
                             outlook.cause)
                 : xstrdup(outlook.cause), k->port, k->peer, &k->peer_gid);
    }
}

static void
check_row(struct check *check, const struct pvrec_live_connection *row)
{
    const struct change *c = check->change;
    struct connection k = {
        .kind = !strcmp(row->kind, LIVE_KIND_QP) ? CONNECTION_QP
                : !strcmp(row->kind, LIVE_KIND_NVME) ? CONNECTION_NVME
                : CONNECTION_DATAGRAMS,
        .port = find_bound(c, row->port), .peer = find_bound(c, row->peer),
        .host = row->host, .uplink = row->uplink[0] ? row->uplink : NULL,
        .wire_vlan = (uint16_t) row->wire_vlan,
        .lacks_adapter = row->lacks_adapter,
    };

    if (!k.port || (row->peer[0] && !k.peer) || !matters(check, k.port, k.peer)
        || (k.kind == CONNECTION_NVME
            ? !shash_find(&c->old->host_states, row->host)
            : strcmp(row->host, k.port->holder) != 0)) {
        return;
    }
    inet_pton(AF_INET6, row->gid, &k.gid);
    inet_pton(AF_INET6, row->peer_gid, &k.peer_gid);
    if (strcmp(row->kind, LIVE_KIND_CHANNEL) != 0) {
        judge(check, &k);
    }
    if (k.peer && !k.peer->gateway_for && !k.port->gateway_for
        && why_unknown(c, k.peer)) {
        guess_traffic(check, CONNECTION_DATAGRAMS, k.peer, k.port);
    }
}

static bool
is_any_used(const struct change *c, const struct sset *touched)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &c->old->ports) {
        const struct port_state *port = node->data;

        if ((port->in_use || port->is_moving) && is_among(touched, port)) {
            return true;
        }
    }
    return false;
}

/* Finds the connections of the ports in 'touched' that end, except with the
 * ports in 'gone'. */
void
connections_check(struct change *c, const struct sset *touched,
                  const struct sset *gone)
{
    if (!is_any_used(c, touched)) {
        return;
    }

    struct check check = { .change = c, .touched = touched, .gone = gone,
                           .forecast = forecast_create(c) };
    const struct pvrec_live_connection *row = NULL;
    const struct shash_node *node = NULL;

    shash_init(&check.losses);
    PVREC_LIVE_CONNECTION_FOR_EACH (row, c->ctx->idl) {
        if (!strcmp(row->switch_, c->old->name)
            && strcmp(row->kind, LIVE_KIND_VM) != 0
            && !smap_get(&c->before->unreported, row->host)) {
            check_row(&check, row);
        }
    }
    guess_unreported(&check);
    SHASH_FOR_EACH (node, &check.losses) {
        take_loss(c, node->data);
    }
    shash_destroy_free_data(&check.losses);
    forecast_destroy(check.forecast);
}
