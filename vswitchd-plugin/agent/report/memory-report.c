/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/memory-report.h"

#include <errno.h>
#include <inttypes.h>

#include "agent/port/port.h"
#include "agent/port/session.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "util.h"
#include "wire/counters.h"

/* Returns the cause and the remedy of 'error', from watch_start(). */
static const char *
explain_unwatched(uint32_t error)
{
    switch (error) {
    case ECANCELED:
        return "PVRDMA_USERFAULTFD is off; unset it";
    case EPERM:
    case EACCES:
    case ENOSYS:
        return "userfaultfd is forbidden; allow it in the program's seccomp "
               "profile";
    case EBUSY:
        return "the program has its own userfaultfd on that memory";
    case EINVAL:
    case EOPNOTSUPP:
        return "the kernel lacks userfaultfd write protection, or /proc is "
               "not mounted";
    case EAGAIN:
        return "the program lacks a thread, or never paused unmapping";
    default:
        return "the program lacks descriptors or memory; raise its limits";
    }
}

static const struct {
    enum counters_not_direct kind;
    const char *key;
    const char *text;         /* The cause and, if there is one, the remedy. */
} reasons[] = {
    { NOT_DIRECT_KIND, "kind",
      "not in a shared memfd; allocate buffers in a sealed one" },
    { NOT_DIRECT_LIMIT, "limit",
      "too many regions or files; register fewer, larger ones" },
    { NOT_DIRECT_RESOURCES, "resources",
      "memory or descriptors are lacking; raise the limits" },
    { NOT_DIRECT_FILE, "file",
      "not in one sealed file; seal the memfd and keep it open, or give a VM "
      "memory-backend-memfd" },
    { NOT_DIRECT_HCA, "hca", "an HCA executes the atomic operations" },
    { NOT_DIRECT_STOPPED, "stopped",
      "a peer stopped during a copy; restart that peer" },
};

static void
put_number(struct json *object, const char *key, uint64_t n)
{
    json_object_put(object, key, json_integer_create((long long int) n));
}

static struct json *
direct_to_json(const struct session *s, struct counters_memory *memory)
{
    struct json *json = json_object_create();
    struct json *ring = json_object_create();
    uint64_t n_copies = 0;

    for (size_t i = 0; i < COUNTERS_N_DIRECT; i++) {
        n_copies += atomic_load(&memory->direct[i].n_copies);
    }
    for (size_t i = 0; i < ARRAY_SIZE(reasons); i++) {
        put_number(ring, reasons[i].key,
                   atomic_load(&memory->n_not_direct[reasons[i].kind]));
    }
    json_object_put_string(json, "group", s->port->options.direct_group);
    json_object_put(json, "enabled", json_boolean_create(s->direct));
    put_number(json, "regions", atomic_load(&memory->n_direct));
    put_number(json, "copies", n_copies);
    json_object_put(json, "ring", ring);
    return json;
}

/* Adds members for 's' to the object 'json'. */
void
memory_report_put(struct json *json, const struct session *s)
{
    struct counters_memory *memory = s->counters ? counters_memory(s->counters)
                                                 : NULL;
    uint32_t error = memory ? atomic_load(&memory->unwatched) : 0;

    if (error) {
        json_object_put_string(json, "unwatched", explain_unwatched(error));
    }
    if (memory && s->port->options.direct_group) {
        json_object_put(json, "direct", direct_to_json(s, memory));
    }
}

static const struct json *
get(const struct json *object, const char *key)
{
    return shash_find_data(json_object(object), key);
}

static void
format_direct(struct ds *ds, const struct json *direct)
{
    if (!json_boolean(get(direct, "enabled"))) {
        ds_put_cstr(ds, "    direct: off; PVRDMA_DIRECT is off\n");
        return;
    }
    ds_put_format(ds, "    direct: regions %"PRId64" copies %"PRId64"\n",
                  json_integer(get(direct, "regions")),
                  json_integer(get(direct, "copies")));
    for (size_t i = 0; i < ARRAY_SIZE(reasons); i++) {
        int64_t n = json_integer(get(get(direct, "ring"), reasons[i].key));

        if (n) {
            ds_put_format(ds, "    by the ring: %"PRId64" (%s)\n", n,
                          reasons[i].text);
        }
    }
}

/* Appends lines for what memory_report_put() added to 'session'. */
void
memory_report_format(struct ds *ds, const struct json *session)
{
    if (get(session, "unwatched")) {
        ds_put_format(ds, "    regions are not protected against free(): %s\n",
                      json_string(get(session, "unwatched")));
    }
    if (get(session, "direct")) {
        format_direct(ds, get(session, "direct"));
    }
}
