/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's list of findings, to which every check adds. */

#include <config.h>

#include <stdarg.h>

#include "ctl/doctor/doctor.h"
#include "openvswitch/json.h"
#include "util.h"

/* Adds a finding of the kind 'check'.  'remedy' is dropped for DOCTOR_OK, and
 * is NULL if the message includes it. */
void
doctor_report(struct doctor *doctor, enum doctor_status status,
              const char *check, const char *remedy, const char *format, ...)
{
    static const char *const names[] = { "ok", "skip", "warn", "fail" };
    struct json *json = json_object_create();
    va_list args;

    va_start(args, format);
    json_object_put(json, "message",
                    json_string_create_nocopy(xvasprintf(format, args)));
    va_end(args);
    json_object_put_string(json, "check", check);
    json_object_put_string(json, "status", names[status]);
    if (remedy && status != DOCTOR_OK) {
        json_object_put_string(json, "remedy", remedy);
    }
    json_array_add(doctor->findings, json);
    doctor->failed = doctor->failed || status == DOCTOR_FAIL;
}
