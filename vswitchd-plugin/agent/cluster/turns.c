/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/turns.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "util.h"

static struct shash all = SHASH_INITIALIZER(&all);      /* By make_key(). */

static char *
make_key(const char *bridge, const char *port)
{
    return xasprintf("%s\t%s", bridge, port);
}

void
turns_clear(void)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &all) {
        free(((struct turns *) node->data)->holder);
    }
    shash_clear_free_data(&all);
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

void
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

/* Notes the 'n' > 0 'bindings' of one port.  'claims' correspond to them, and
 * 'holder' is one of those or NULL. */
void
turns_read(const struct pvrec_port_binding *const bindings[],
           const struct claim claims[], size_t n, const struct claim *holder,
           const char *own_name)
{
    struct turns *t = xzalloc(sizeof *t);

    for (size_t i = 0; i < n; i++) {
        struct turn turn = parse_turn(&bindings[i]->options);
        bool is_own = !strcmp(claims[i].host, own_name);

        if (is_own) {
            t->own = turn;
            t->own_counts = !claims[i].unfit;
        } else if (turn.wanted && !claims[i].unfit && !claims[i].dead) {
            t->wanted_elsewhere = true;
        }
        if (&claims[i] == holder) {
            t->holder = xstrdup(holder->host);
            t->holder_is_own = is_own;
            t->holder_is_dead = holder->dead;
            t->latest = turn;
        }
    }
    shash_add_nocopy(&all, make_key(bindings[0]->switch_, bindings[0]->port),
                     t);
}

/* Returns all zeros for a port that does not follow its VM, or is unbound. */
const struct turns *
turns_lookup(const char *bridge, const char *port)
{
    static const struct turns none;

    if (shash_is_empty(&all)) {
        return &none;
    }
    char *key = make_key(bridge, port);
    const struct turns *t = shash_find_data(&all, key);

    free(key);
    return t ? t : &none;
}

static bool
may_take(const struct turns *t, const struct turn *own)
{
    if (t->holder_is_own && own->number < CLAIMS_FIRST_TURN) {
        return true;
    }
    return t->own_counts && own->wanted && turn_is_over(own)
           && (!t->holder || t->holder_is_own || t->holder_is_dead
               || turn_is_over(&t->latest));
}

/* Changes '*own', which is what this host knows, to what it is to write.
 * Returns true if that takes the port. */
bool
turns_next(const struct turns *t, struct turn *own)
{
    own->number = MAX(own->number, t->own.number);

    bool takes = may_take(t, own);
    if (takes) {
        own->number = (MAX(own->number, t->latest.number) | 1) + 1;
    }
    if (!turn_is_over(own)) {
        own->wanted = own->moving = false;
    }
    return takes;
}
