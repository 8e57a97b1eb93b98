/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/memory-report.h"

#include <errno.h>

#include "agent/port/session.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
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

/* Adds members for 's' to the object 'json'. */
void
memory_report_put(struct json *json, const struct session *s)
{
    uint32_t error = s->counters
                     ? atomic_load(&counters_memory(s->counters)->unwatched)
                     : 0;

    if (error) {
        json_object_put_string(json, "unwatched", explain_unwatched(error));
    }
}

/* Appends lines for what memory_report_put() added to 'session'. */
void
memory_report_format(struct ds *ds, const struct json *session)
{
    const struct json *why = shash_find_data(json_object(session), "unwatched");

    if (why) {
        ds_put_format(ds, "    regions are not protected against free(): %s\n",
                      json_string(why));
    }
}
