/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/uplink-options.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "smap.h"
#include "util.h"

/* A device's name is also that of a directory in sysfs. */
static bool
is_device_name(const char *s)
{
    size_t n = strlen(s);

    if (!n || n >= UPLINK_DEVICE_SIZE || s[0] == '.') {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (!isalnum((unsigned char) s[i]) && !strchr("_-.:", s[i])) {
            return false;
        }
    }
    return true;
}

/* Is 's' a decimal number from 'min' to 'max'?  Then stores it. */
static bool
parse_number(const char *s, unsigned int min, unsigned int max,
             unsigned int *np)
{
    return isdigit((unsigned char) s[0]) && strlen(s) <= 5
           && str_to_uint(s, 10, np) && *np >= min && *np <= max;
}

/* Stores option 'key' = 'value'.  Returns NULL, or a half sentence, constant,
 * that says what it must be; "" if there is no such option. */
static const char *
parse_option(const char *key, const char *value, struct uplink_options *o)
{
    unsigned int n;

    if (!strcmp(key, "device")) {
        if (!is_device_name(value)) {
            return "must name an RDMA device, as \"rdma link\" shows them";
        }
        ovs_strlcpy(o->device, value, sizeof o->device);
    } else if (!strcmp(key, "port")) {
        if (!parse_number(value, 1, 255, &n)) {
            return "must be a number from 1 to 255";
        }
        o->port = n;
    } else if (!strcmp(key, "gid-index")) {
        if (value_is_word(value, "auto")) {
            o->gid_index = UPLINK_GID_AUTO;
        } else if (parse_number(value, 0, 255, &n)) {
            o->gid_index = n;
        } else {
            return "must be auto or a number from 0 to 255";
        }
    } else if (!strcmp(key, "priority")) {
        if (!parse_number(value, 0, UINT16_MAX, &n)) {
            return "must be a number from 0 to 65535";
        }
        o->priority = n;
    } else {
        return "";
    }
    return NULL;
}

/* Fills '*o' from 'args', the options of the uplink so named.  Returns NULL,
 * or a malloc()ed sentence about the first mistake found. */
char *
uplink_options_parse(const char *uplink, const struct smap *args,
                     struct uplink_options *o)
{
    const struct smap_node **nodes = smap_sort(args);
    size_t n = smap_count(args);
    char *error = NULL;

    *o = (struct uplink_options) { .port = 1,
                                   .gid_index = UPLINK_GID_AUTO };
    for (size_t i = 0; i < n && !error; i++) {
        char *value = value_trim(nodes[i]->value);
        const char *must = parse_option(nodes[i]->key, value, o);

        free(value);
        if (must && must[0]) {
            error = xasprintf("%s: options:%s %s, not \"%s\"", uplink,
                              nodes[i]->key, must, nodes[i]->value);
        } else if (must) {
            error = xasprintf("%s: unknown option \"%s\"; an hca port takes "
                              "device, port, gid-index, priority", uplink,
                              nodes[i]->key);
        }
    }
    free(nodes);
    return error;
}
