/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/definition.h"

#include <stdlib.h>

#include "common/port-options.h"
#include "common/setting.h"
#include "common/value.h"
#include "smap.h"
#include "util.h"

/* Initializes 'options' with the Interface options that result from 'group',
 * which may be NULL, and 'port'.  Returns the path, which points into one of
 * the two, or NULL if the rules choose it. */
const char *
definition_merge(const struct smap *group, const struct smap *port,
                 struct smap *options)
{
    const char *path = smap_get(port, "path");
    const struct smap_node *node;

    smap_clone(options, port);
    if (group) {
        SMAP_FOR_EACH (node, group) {
            smap_add_once(options, node->key, node->value);
        }
        path = path ? path : smap_get(group, "path");
    }
    smap_remove(options, "path");
    return path && !value_is_word(path, "auto") ? path : NULL;
}

/* Checks the result of definition_merge() for the port or group 'name'.
 * Returns NULL, or a malloc()ed sentence about the first mistake. */
char *
definition_check(const char *name, const struct smap *options,
                 const char *path)
{
    struct port_options parsed;
    const char *clean;

    char *must = path ? setting_parse_path(path, &clean) : NULL;
    if (must) {
        free(must);
        return xasprintf("%s: path must be memcpy, hca, tcp or auto, not "
                         "\"%s\"", name, path);
    }
    char *error = port_options_parse(name, options, &parsed);
    port_options_uninit(&parsed);
    return error;
}
