/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/complaints.h"

#include <stdlib.h>
#include <string.h>

#include "agent/util/scope.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_config);

/* Limits what a database full of wrong keys makes of a status. */
#define MAX_PER_SUBJECT 16

struct complaint {
    char *bridge, *port;        /* Its cause; either may be NULL. */
    bool is_due;                /* It goes unless it is stated again. */
};

/* Each maps a subject, as make_subject() names it, to a shash of
 * "struct complaint"s by sentence. */
static struct shash complaints[N_COMPLAINT_SOURCES] = {
    SHASH_INITIALIZER(&complaints[0]), SHASH_INITIALIZER(&complaints[1]),
    SHASH_INITIALIZER(&complaints[2]),
};
static uint64_t seqno;

/* Between begin and end. */
static struct shash *current;
static const char *cause_bridge, *cause_port;

static char *
make_subject(const char *bridge, const char *port)
{
    return xasprintf("%s\t%s", bridge ? bridge : "", port ? port : "");
}

void
complaints_begin(enum complaint_source source, const struct scope *scope)
{
    const struct shash_node *subject, *node;

    current = &complaints[source];
    complaints_set_cause(NULL, NULL);
    SHASH_FOR_EACH (subject, current) {
        SHASH_FOR_EACH (node, (const struct shash *) subject->data) {
            struct complaint *c = node->data;

            c->is_due = c->port ? scope_has_port(scope, c->port)
                        : !c->bridge || scope_has_switch(scope, c->bridge);
        }
    }
}

/* The next complaints are caused by the rows of 'port', or without one by
 * those of 'bridge'.  The names are borrowed until the next call. */
void
complaints_set_cause(const char *bridge, const char *port)
{
    cause_bridge = bridge;
    cause_port = port;
}

/* Adds 'sentence', which is taken over and may be NULL, about 'port' of
 * 'bridge'; without 'port' about all ports of 'bridge'; without both about
 * the host. */
void
complaints_add(const char *bridge, const char *port, char *sentence)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(120, 120);

    if (!sentence) {
        return;
    }

    char *subject = make_subject(bridge, port);
    struct shash *sentences = shash_find_data(current, subject);

    if (!sentences) {
        sentences = xmalloc(sizeof *sentences);
        shash_init(sentences);
        shash_add(current, subject, sentences);
    }

    struct complaint *c = shash_find_data(sentences, sentence);
    if (!c) {
        c = xzalloc(sizeof *c);
        shash_add(sentences, sentence, c);
        seqno++;
        if (shash_count(sentences) <= MAX_PER_SUBJECT) {
            VLOG_WARN_RL(&rl, "%s", sentence);
        }
    }
    free(c->bridge);
    free(c->port);
    *c = (struct complaint) { .bridge = nullable_xstrdup(cause_bridge),
                              .port = nullable_xstrdup(cause_port) };
    free(subject);
    free(sentence);
}

static void
drop_due(struct shash *sentences)
{
    struct shash_node *node;

    SHASH_FOR_EACH_SAFE (node, sentences) {
        struct complaint *c = node->data;

        if (c->is_due) {
            free(c->bridge);
            free(c->port);
            free(c);
            shash_delete(sentences, node);
            seqno++;
        }
    }
}

void
complaints_end(void)
{
    struct shash_node *subject;

    SHASH_FOR_EACH_SAFE (subject, current) {
        drop_due(subject->data);
        if (shash_is_empty(subject->data)) {
            shash_destroy(subject->data);
            free(subject->data);
            shash_delete(current, subject);
        }
    }
    current = NULL;
}

/* Returns a number that grows when a complaint comes or goes. */
uint64_t
complaints_get_seqno(void)
{
    return seqno;
}

/* Adds the complaints of all sources about one subject to 'all'. */
static void
gather(const char *bridge, const char *port, struct sset *all)
{
    char *subject = make_subject(bridge, port);

    for (size_t i = 0; i < N_COMPLAINT_SOURCES; i++) {
        const struct shash *some = shash_find_data(&complaints[i], subject);
        const struct shash_node **sorted = some ? shash_sort(some) : NULL;
        size_t n = some ? MIN(shash_count(some), MAX_PER_SUBJECT) : 0;

        for (size_t j = 0; j < n; j++) {
            sset_add(all, sorted[j]->name);
        }
        free((void *) sorted);
    }
    free(subject);
}

/* Returns all that concerns 'port' or its 'bridge' as one malloc()ed line, or
 * NULL. */
char *
complaints_of_port(const char *bridge, const char *port)
{
    struct sset all = SSET_INITIALIZER(&all);
    struct ds line = DS_EMPTY_INITIALIZER;

    gather(bridge, port, &all);
    gather(bridge, NULL, &all);

    const char **sorted = sset_sort(&all);
    for (size_t i = 0; i < sset_count(&all); i++) {
        ds_put_format(&line, "%s%s", i ? ".  " : "", sorted[i]);
    }
    free((void *) sorted);
    sset_destroy(&all);
    return line.length ? ds_steal_cstr(&line) : NULL;
}

/* Appends {"problem": ...} to 'array' for each complaint about the host. */
void
complaints_report(struct json *array)
{
    struct sset all = SSET_INITIALIZER(&all);

    gather(NULL, NULL, &all);

    const char **sorted = sset_sort(&all);
    for (size_t i = 0; i < sset_count(&all); i++) {
        struct json *json = json_object_create();

        json_object_put_string(json, "problem", sorted[i]);
        json_array_add(array, json);
    }
    free((void *) sorted);
    sset_destroy(&all);
}
