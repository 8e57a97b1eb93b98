/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/remote-natives.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/policy-rules.h"
#include "agent/path/path.h"
#include "agent/util/scope.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "util.h"

static struct path_native *natives;
static size_t n_natives;

void
remote_natives_clear(void)
{
    for (size_t i = 0; i < n_natives; i++) {
        free(CONST_CAST(char *, natives[i].bridge));
        free(CONST_CAST(char *, natives[i].description));
        free(CONST_CAST(char *, natives[i].array));
    }
    free(natives);
    natives = NULL;
    n_natives = 0;
}

static int
compare_natives(const void *a, const void *b)
{
    return memcmp(((const struct path_native *) a)->gid,
                  ((const struct path_native *) b)->gid, sizeof natives->gid);
}

static void
read_rules(const struct json *rules)
{
    const struct shash_node *node;
    size_t allocated = 0;

    SHASH_FOR_EACH (node, json_object(rules)) {
        struct policy_native found;
        struct policy_rule rule;

        policy_rule_init(&rule, node->name);
        if (policy_rule_get_native(&rule, node->data, &found)) {
            if (n_natives == allocated) {
                natives = x2nrealloc(natives, &allocated, sizeof *natives);
            }
            struct path_native *native = &natives[n_natives++];
            native->bridge = xstrdup(rule.bridge);
            native->is_nvme = !strcmp(found.protocol, "nvme");
            native->vlan = found.vlan;
            native->has_wire_vlan = found.has_wire_vlan;
            native->wire_vlan = found.wire_vid;
            native->description = xstrdup(found.description);
            native->array = xstrdup(found.array);
            memcpy(native->gid, &found.gid, sizeof native->gid);
        }
        policy_rule_uninit(&rule);
    }
    if (n_natives) {
        qsort(natives, n_natives, sizeof *natives, compare_natives);
    }
}

/* Reads all anew from 'policy', a set of rules, or with NULL from 'db'. */
void
remote_natives_read(const struct json *policy, const struct replica *db)
{
    struct json *rules = json_nullable_clone(policy);

    if (!rules) {
        rules = json_object_create();
        policy_rules_collect_switches(db, &scope_of_all, rules);
    }
    read_rules(rules);
    json_destroy(rules);
}

/* Returns all '*n', in the order of their addresses. */
const struct path_native *
remote_natives_get(size_t *n)
{
    *n = n_natives;
    return natives;
}

/* Adds all to 'view', which must be made anew after each reading. */
void
remote_natives_add_to_view(struct path_view *view)
{
    for (size_t i = 0; i < n_natives; i++) {
        path_view_add_native(view, &natives[i]);
    }
}
