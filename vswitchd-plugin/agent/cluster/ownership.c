/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/ownership.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "agent/util/port-map.h"
#include "common/port-terms.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "util.h"

static struct port_map all = PORT_MAP_INITIALIZER(&all);
static size_t n_with_standby;   /* Of 'all'. */

static void
ownership_destroy(void *o_)
{
    struct ownership *o = o_;

    n_with_standby -= o->has_standby;
    free(o->holder);
    free(o->loss_elsewhere);
    free(o->loss_here);
    sset_destroy(&o->destinations);
    free(o);
}

void
ownership_forget(const struct scope *scope)
{
    port_map_drop(&all, scope, ownership_destroy);
}

static struct turn
parse_turn(const struct smap *options)
{
    return (struct turn) {
        .number = claims_get_turn(options),
        .image = smap_get_ullong(options, "image", 0),
        .in_use = smap_get_bool(options, "in-use", false),
        .wanted = smap_get_bool(options, "wanted", false),
        .moving = smap_get_bool(options, "moving", false),
    };
}

static void
put_flag(struct smap *options, const char *key, bool value)
{
    if (value) {
        smap_add(options, key, "true");
    }
}

static void
turn_format(const struct turn *turn, struct smap *binding_options)
{
    if (!turn->number) {
        return;
    }
    smap_add_format(binding_options, "turn", "%"PRIu64, turn->number);
    if (turn->image) {
        smap_add_format(binding_options, "image", "%"PRIu64, turn->image);
    }
    put_flag(binding_options, "in-use", turn->in_use);
    put_flag(binding_options, "wanted", turn->wanted);
    put_flag(binding_options, "moving", turn->moving);
}

/* A port that is faulty on a host takes no VM there. */
static void
compare_terms(struct ownership *o, const struct pvrec_port_binding *own,
              const struct pvrec_port_binding *other, bool is_holder)
{
    if (is_holder) {
        o->loss_here = port_terms_find_loss(other, own);
    }
    if (smap_get(&other->options, PORT_TERMS_FAULTY)) {
        o->is_faulty_elsewhere = true;
    } else if (o->holder_is_own) {
        sset_add(&o->destinations, other->host);
        if (!o->loss_elsewhere) {
            o->loss_elsewhere = port_terms_find_loss(own, other);
        }
    }
}

/* Notes the 'n' > 0 'bindings' of one port, and stores their turns in the
 * corresponding 'claims'.  Returns the holder's claim, or NULL. */
const struct claim *
ownership_read(const struct pvrec_port_binding *const bindings[],
               struct claim claims[], size_t n, const char *requested_host,
               const char *own_name)
{
    const struct pvrec_port_binding *own = NULL;
    struct ownership *o = xzalloc(sizeof *o);

    sset_init(&o->destinations);
    port_map_add(&all, bindings[0]->switch_, bindings[0]->port, o);
    for (size_t i = 0; i < n; i++) {
        claims[i].turn = claims_get_turn(&bindings[i]->options);
    }

    const struct claim *holder = claims_get_latest(claims, n, requested_host);
    for (size_t i = 0; i < n; i++) {
        struct turn turn = parse_turn(&bindings[i]->options);
        bool is_own = !strcmp(claims[i].host, own_name);

        if (is_own) {
            own = bindings[i];
            o->own = turn;
            o->own_counts = !claims[i].unfit;
        } else if (turn.wanted && !claims[i].unfit && !claims[i].dead) {
            o->wanted_elsewhere = true;
        }
        if (&claims[i] == holder) {
            o->holder = xstrdup(holder->host);
            o->holder_is_own = is_own;
            o->holder_is_dead = holder->dead;
            o->holder_has_saved = smap_get(&bindings[i]->options, "saved");
            o->latest = turn;
        }
    }
    for (size_t i = 0; own && i < n; i++) {
        if (bindings[i] != own && !claims[i].unfit
            && (!claims[i].dead || &claims[i] == holder)) {
            compare_terms(o, own, bindings[i], &claims[i] == holder);
        }
    }
    o->has_standby = o->own.in_use && n > 1;
    n_with_standby += o->has_standby;
    return holder;
}

/* Has this host a port in use that another one could take over? */
bool
ownership_has_standbys(void)
{
    return n_with_standby;
}

/* Returns all zeros for a port that does not follow its VM, or is unbound. */
const struct ownership *
ownership_lookup(const char *bridge, const char *port)
{
    static const struct ownership none;
    const struct ownership *o = port_map_find(&all, bridge, port);

    return o ? o : &none;
}

static bool
may_take(const struct ownership *o, const struct turn *own)
{
    if (o->holder_is_own && own->number < CLAIMS_FIRST_TURN) {
        return true;
    }
    return o->own_counts && own->wanted && turn_is_over(own)
           && !(own->is_early && ownership_awaits_image(o))
           && (!o->holder || o->holder_is_own || o->holder_is_dead
               || turn_is_over(&o->latest));
}

/* Lets the transaction fail if a binding of 'port' has changed its turn. */
static void
verify_turns(const struct ovsdb_idl *idl, const char *bridge, const char *port)
{
    const struct pvrec_port_binding *row = NULL;

    PVREC_PORT_BINDING_FOR_EACH (row, idl) {
        if (!strcmp(row->port, port) && !strcmp(row->switch_, bridge)) {
            pvrec_port_binding_verify_options(row);
        }
    }
}

/* Lets the transaction fail if 'host' has written another heartbeat. */
static void
verify_heartbeat(const struct ovsdb_idl *idl, const char *host)
{
    const struct pvrec_host_private *row = NULL;

    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        if (!strcmp(row->host, host)) {
            pvrec_host_private_verify_alive_at(row);
        }
    }
}

/* Changes '*own', which is what this host knows, to what it is to write, and
 * adds that to 'options', which have all other keys.  The open transaction of
 * 'idl' must then write those to this host's 'binding'. */
void
ownership_write(const struct ovsdb_idl *idl,
                const struct pvrec_port_binding *binding, struct turn *own,
                struct smap *options)
{
    const struct ownership *o = ownership_lookup(binding->switch_,
                                                 binding->port);

    own->number = MAX(own->number, o->own.number);
    if (may_take(o, own)) {
        verify_turns(idl, binding->switch_, binding->port);
        if (o->holder_is_dead) {
            verify_heartbeat(idl, o->holder);
        }
        own->number = (MAX(own->number, o->latest.number) | 1) + 1;
    }
    if (!turn_is_over(own)) {
        own->wanted = own->moving = false;
    }
    turn_format(own, options);

    /* A new agent may read from a server that lags, and must not lower a turn
     * that its predecessor took. */
    if (own->number && !smap_equal(options, &binding->options)) {
        pvrec_port_binding_verify_options(binding);
    }
}
