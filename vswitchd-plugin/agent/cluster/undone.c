/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/undone.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/definitions.h"
#include "base/text.h"
#include "common/roce-options.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "util.h"
#include "vswitch-idl.h"

struct undone {
    char *bridge;               /* The switch of the port or uplink. */
    char *sentence;             /* The warning. */
};

/* "struct undone"s by name. */
static struct shash ports = SHASH_INITIALIZER(&ports);
static struct shash uplinks = SHASH_INITIALIZER(&uplinks);

static void
undone_destroy(struct undone *u)
{
    if (u) {
        free(u->bridge);
        free(u->sentence);
        free(u);
    }
}

/* Appends 'before', and then 'word' as a shell needs it. */
static void
put_word(struct ds *ds, const char *before, const char *word)
{
    ds_put_format(ds, "%s%s", before, SHELL_WORD(word));
}

/* Appends the settings of 'typed' that differ from those of 'defined'. */
static void
put_settings(struct ds *ds, const struct smap *typed,
             const struct smap *defined)
{
    const struct smap_node **nodes = smap_sort(typed);

    for (size_t i = 0; i < smap_count(typed); i++) {
        if (!nullable_string_is_equal(smap_get(defined, nodes[i]->key),
                                      nodes[i]->value)) {
            put_word(ds, " ", nodes[i]->key);
            put_word(ds, "=", nodes[i]->value);
        }
    }
    free((void *) nodes);
}

/* Appends the command 'verb' if it has 'arguments', and clears those. */
static void
put_port_command(struct ds *ds, const char *verb, const struct definition *d,
                 struct ds *arguments)
{
    if (arguments->length) {
        put_word(ds, ds->length ? " -- " : "", verb);
        put_word(ds, " ", d->bridge);
        put_word(ds, " ", d->name);
        ds_put_cstr(ds, ds_cstr(arguments));
        ds_clear(arguments);
    }
}

static void
put_port_commands(struct ds *ds, const struct definition *d,
                  const struct smap *options, const struct ovsrec_port *port)
{
    const struct ovsrec_interface *iface = port->interfaces[0];
    const char *path = smap_get(&iface->other_config, "pvrdma-path");
    int64_t vlan = port->n_tag ? *port->tag : 0;
    struct ds arguments = DS_EMPTY_INITIALIZER;
    const struct smap_node *node;

    put_settings(&arguments, &iface->options, options);
    if (!nullable_string_is_equal(path, d->path)) {
        put_word(&arguments, " path=", path ? path : "auto");
    }
    if (vlan != d->vlan) {
        ds_put_format(&arguments, " vlan=%"PRId64, vlan);
    }
    put_port_command(ds, "port-set", d, &arguments);

    SMAP_FOR_EACH (node, options) {
        if (!smap_get(&iface->options, node->key)) {
            put_word(&arguments, " ", node->key);
        }
    }
    put_port_command(ds, "port-unset", d, &arguments);
    ds_destroy(&arguments);
}

/* uplink-add replaces all options. */
static void
put_uplink_command(struct ds *ds, const struct definition *d,
                   const struct smap *typed)
{
    const char *device = (strcmp(d->type, ROCE_TYPE) != 0
                          ? smap_get_def(typed, "device", "DEVICE")
                          : "type=" ROCE_TYPE);
    const struct smap given = SMAP_CONST1(&given, "device", device);

    put_word(ds, "--may-exist uplink-add ", d->bridge);
    put_word(ds, " ", definitions_get()->host);
    put_word(ds, " ", device);
    put_word(ds, " name=", d->name);
    put_settings(ds, typed, &given);
}

/* Notes the settings in which 'port' has left 'd', which was in place with
 * 'options'. */
void
undone_note(const struct definition *d, const struct smap *options,
            const struct ovsrec_port *port)
{
    const struct smap *typed = &port->interfaces[0]->options;
    bool is_port = !strcmp(d->type, "pvrdma");
    struct ds command = DS_EMPTY_INITIALIZER;

    if (is_port) {
        put_port_commands(&command, d, options, port);
    } else if (!smap_equal(typed, options)) {
        put_uplink_command(&command, d, typed);
    }
    if (command.length) {
        struct undone *u = xmalloc(sizeof *u);

        u->bridge = xstrdup(d->bridge);
        u->sentence = xasprintf(
            "a change by hand was undone, because %s is defined centrally; "
            "make it with \"pvrdma-ctl %s\"", d->name, ds_cstr(&command));
        undone_destroy(shash_replace(is_port ? &ports : &uplinks, d->name, u));
    }
    ds_destroy(&command);
}

/* Forgets the settings of 'name', whose definition is no longer in place. */
void
undone_forget(const char *name)
{
    undone_destroy(shash_find_and_delete(&ports, name));
    undone_destroy(shash_find_and_delete(&uplinks, name));
}

static void
put_sentence(const struct undone *u, const char *bridge, struct ds *ds)
{
    if (u && !strcmp(u->bridge, bridge)) {
        ds_put_format(ds, "%s%s", ds->length ? ".  " : "", u->sentence);
    }
}

/* Appends the sentences that concern 'port' of 'bridge'. */
void
undone_put_warning(const char *bridge, const char *port, struct ds *ds)
{
    const struct shash_node *node;

    put_sentence(shash_find_data(&ports, port), bridge, ds);
    SHASH_FOR_EACH (node, &uplinks) {
        put_sentence(node->data, bridge, ds);
    }
}
