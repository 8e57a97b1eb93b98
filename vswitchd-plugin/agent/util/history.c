/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/history.h"

#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>

#include "common/escape.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "timeval.h"
#include "util.h"

struct history_entry {
    long long int when;         /* time_wall_msec(). */
    char *text;
};

static struct history_entry entries[HISTORY_SIZE];
static uint64_t n_entries;      /* Ever added. */

/* Adds one line, which may push the oldest one out. */
void
history_add(const char *format, ...)
{
    struct history_entry *e = &entries[n_entries++ % HISTORY_SIZE];
    va_list args;

    free(e->text);
    e->when = time_wall_msec();
    va_start(args, format);
    char *raw = xvasprintf(format, args);
    va_end(args);
    e->text = escape_string(raw, TEXT_LINE);
    free(raw);
}

static uint64_t
first_entry(void)
{
    return n_entries > HISTORY_SIZE ? n_entries - HISTORY_SIZE : 0;
}

/* Appends a line for each entry, oldest first. */
void
history_format(struct ds *ds)
{
    for (uint64_t i = first_entry(); i < n_entries; i++) {
        const struct history_entry *e = &entries[i % HISTORY_SIZE];
        char *when = xastrftime_msec("%Y-%m-%dT%H:%M:%S.###Z", e->when, true);

        ds_put_format(ds, "%s %s\n", when, e->text);
        free(when);
    }
}

struct json *
history_to_json(void)
{
    struct json *array = json_array_create_empty();

    for (uint64_t i = first_entry(); i < n_entries; i++) {
        const struct history_entry *e = &entries[i % HISTORY_SIZE];
        struct json *json = json_object_create();

        json_object_put(json, "when_ms", json_integer_create(e->when));
        json_object_put_string(json, "text", e->text);
        json_array_add(array, json);
    }
    return array;
}

void
history_clear(void)
{
    for (size_t i = 0; i < HISTORY_SIZE; i++) {
        free(entries[i].text);
        entries[i].text = NULL;
    }
    n_entries = 0;
}
