/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/gateway-paths.h"

#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "util.h"
#include "wire/gateway-msg.h"

static const char *const state_names[] = {
    [GATEWAY_PATH_ADMIN] = "admin", [GATEWAY_PATH_PARTIAL] = "partial",
    [GATEWAY_PATH_LIVE] = "live", [GATEWAY_PATH_UNKNOWN] = "unknown",
};

/* A queue names its subsystem only in its first command.  So one that is not
 * live yet may belong to each path to that address. */
static enum gateway_path_state
judge(const struct gateway_status *status, const struct gateway_path *path)
{
    bool has_admin = false, has_io = false, is_growing = false;

    for (uint32_t i = 0; i < status->n_links; i++) {
        const struct gateway_link *link = &status->links[i];
        bool is_its = link->subsystem == path->subsystem;

        if (!memcmp(link->route.array, &path->array, sizeof path->array)) {
            has_admin = has_admin || (is_its && !link->queue);
            has_io = has_io || (is_its && link->queue);
            is_growing = is_growing || (link->queue && !link->is_live
                                        && (is_its || !link->subsystem));
        }
    }
    return status->version == 1 ? GATEWAY_PATH_UNKNOWN
           : !has_io ? GATEWAY_PATH_ADMIN
           : has_admin && !is_growing ? GATEWAY_PATH_LIVE
           : GATEWAY_PATH_PARTIAL;
}

/* Stores the malloc()ed paths of 'status', whose links have the present
 * layout, in '*pathsp'.  Returns their number. */
size_t
gateway_paths_find(const struct gateway_status *status,
                   struct gateway_path **pathsp)
{
    struct gateway_path *paths = xcalloc(status->n_links + 1, sizeof *paths);
    size_t n = 0;

    for (uint32_t i = 0; i < status->n_links; i++) {
        struct gateway_path *path = &paths[n];
        size_t j = 0;

        memcpy(&path->array, status->links[i].route.array, sizeof path->array);
        path->subsystem = status->links[i].subsystem;
        while (paths[j].subsystem != path->subsystem
               || !IN6_ARE_ADDR_EQUAL(&paths[j].array, &path->array)) {
            j++;
        }
        if (j == n) {
            path->state = judge(status, path);
            n++;
        }
    }
    *pathsp = paths;
    return n;
}

/* Appends the word for 'path' to 'ds', after a blank unless 'ds' is empty. */
void
gateway_path_format(const struct gateway_path *path, struct ds *ds)
{
    char address[INET6_ADDRSTRLEN];

    value_format_ip(&path->array, address);
    ds_put_format(ds, "%s%s/%016"PRIx64"/%s", ds->length ? " " : "", address,
                  path->subsystem, state_names[path->state]);
}

/* A state of a later release counts as unknown. */
static bool
parse_word(const char *word, struct gateway_path *path)
{
    char address[INET6_ADDRSTRLEN], state[16];

    if (!ovs_scan(word, "%45[0-9a-f.:]/%16"SCNx64"/%15s", address,
                  &path->subsystem, state)) {
        return false;
    }

    char *problem = value_parse_ip(address, &path->array);
    if (problem) {
        free(problem);
        return false;
    }
    path->state = GATEWAY_PATH_UNKNOWN;
    for (size_t i = 0; i < ARRAY_SIZE(state_names); i++) {
        path->state = strcmp(state, state_names[i]) ? path->state : i;
    }
    return true;
}

/* As gateway_paths_find(), from the words in 'text'.  Skips bad ones. */
size_t
gateway_paths_parse(const char *text, struct gateway_path **pathsp)
{
    char *copy = xstrdup(text), *rest = NULL;
    size_t n = 0, allocated = 0;

    *pathsp = NULL;
    for (const char *word = strtok_r(copy, " ", &rest);
         word && n < GATEWAY_MAX_LINKS; word = strtok_r(NULL, " ", &rest)) {
        if (n == allocated) {
            *pathsp = x2nrealloc(*pathsp, &allocated, sizeof **pathsp);
        }
        n += parse_word(word, &(*pathsp)[n]);
    }
    free(copy);
    return n;
}
