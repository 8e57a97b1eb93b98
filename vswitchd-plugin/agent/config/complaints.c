/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/complaints.h"

#include <stdlib.h>
#include <string.h>

#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_config);

/* Limits what a database full of wrong keys makes of a status. */
#define MAX_PER_SUBJECT 16

/* Each maps a subject, as make_subject() names it, to a "struct sset". */
static struct shash complaints[N_COMPLAINT_SOURCES] = {
    SHASH_INITIALIZER(&complaints[0]), SHASH_INITIALIZER(&complaints[1]),
    SHASH_INITIALIZER(&complaints[2]),
};
static struct shash previous = SHASH_INITIALIZER(&previous);
static struct shash *current;   /* Between begin and end. */

static char *
make_subject(const char *bridge, const char *port)
{
    return xasprintf("%s\t%s", bridge ? bridge : "", port ? port : "");
}

void
complaints_begin(enum complaint_source source)
{
    current = &complaints[source];
    shash_swap(current, &previous);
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
    const struct sset *old = shash_find_data(&previous, subject);
    struct sset *set = shash_find_data(current, subject);

    if (!set) {
        set = xmalloc(sizeof *set);
        sset_init(set);
        shash_add(current, subject, set);
    }
    if (sset_count(set) < MAX_PER_SUBJECT && sset_add(set, sentence)
        && !(old && sset_contains(old, sentence))) {
        VLOG_WARN_RL(&rl, "%s", sentence);
    }
    free(subject);
    free(sentence);
}

void
complaints_end(void)
{
    struct shash_node *node;

    SHASH_FOR_EACH (node, &previous) {
        sset_destroy(node->data);
    }
    shash_clear_free_data(&previous);
    current = NULL;
}

/* Adds the complaints of all sources about one subject to 'all'. */
static void
gather(const char *bridge, const char *port, struct sset *all)
{
    char *subject = make_subject(bridge, port);

    for (size_t i = 0; i < N_COMPLAINT_SOURCES; i++) {
        const struct sset *set = shash_find_data(&complaints[i], subject);
        const char *sentence;

        if (set) {
            SSET_FOR_EACH (sentence, set) {
                sset_add(all, sentence);
            }
        }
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
