/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The command "ping": tries the way of a port, without its guest.  The agent
 * decides the path, and has the gateway try an array. */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <stdlib.h>
#include <string.h>

#include "common/path-causes.h"
#include "ctl/base/probe.h"
#include "ctl/base/pvctl-options.h"
#include "db-ctl-base.h"
#include "util.h"

#define MAX_PROBE_MS 60000      /* The agent's limit. */

static void
report_array(struct doctor *doctor, const struct json *steps)
{
    const struct json *step = NULL;

    for (size_t i = 0; (step = probe_get_element(steps, i)); i++) {
        doctor_report(doctor, probe_get(step, "ok", JSON_TRUE) ? DOCTOR_OK
                                                               : DOCTOR_FAIL,
                      probe_get_string(step, "step"), NULL, "%s",
                      probe_get_string(step, "message"));
    }
}

static void
report_far_peer(struct doctor *doctor, const struct json *trace)
{
    const char *uplinks = probe_get_string(trace, "uplinks");

    doctor_check_peer(doctor, probe_get_string(trace, "host"));
    if (uplinks[0]) {
        doctor_report(doctor,
                      probe_get(trace, "uplinks_work", JSON_TRUE) ? DOCTOR_OK
                      : probe_get(trace, "uplinks_work", JSON_FALSE)
                      ? DOCTOR_FAIL : DOCTOR_SKIP, "uplinks", NULL, "%s",
                      uplinks);
    }
}

static void
report_trace(struct doctor *doctor, const struct json *trace)
{
    const char *path = probe_get_string(trace, "path");

    if (probe_get_string(trace, "destination_down")[0]) {
        doctor_report(doctor, DOCTOR_FAIL, "rules", NULL,
                      "the destination is down: %s",
                      probe_get_string(trace, "destination_down"));
        return;
    }
    if (probe_get(trace, "guest_reason", JSON_STRING)) {
        doctor_report(doctor, DOCTOR_FAIL, "rules", NULL, "%s",
                      probe_get_string(trace, "reason"));
        return;
    }
    if (probe_get(trace, "kept", JSON_TRUE)) {
        doctor_report(doctor, DOCTOR_WARN, "rules", "give the ports a list of "
                      "peers", "open, by %s, only because it was in use "
                      "before the upgrade", path);
    } else {
        doctor_report(doctor, DOCTOR_OK, "rules", NULL, "allowed, by %s%s",
                      path, probe_get(trace, "untraced", JSON_TRUE)
                      ? "; the bridge's OpenFlow rules were not asked, since "
                        "they cannot see this pair" : "");
    }
    if (probe_get(trace, "probe", JSON_ARRAY)) {
        report_array(doctor, probe_get(trace, "probe", JSON_ARRAY));
    } else if (probe_get(trace, "host", JSON_STRING)) {
        report_far_peer(doctor, trace);
    } else if (strcmp(path, "memcpy") != 0) {
        doctor_report(doctor, DOCTOR_SKIP, "connect", "run rping in the guest",
                      "only an array behind a gateway can be tried");
    }
}

/* An array that takes connections may still refuse the guest its disk. */
static void
report_loss(struct doctor *doctor, const struct json *trace)
{
    const char *name = probe_get_string(trace, "lost_cause");

    if (name[0]) {
        const struct path_cause_words *cause
            = &path_causes[path_cause_from_string(name)];

        doctor_report(doctor, DOCTOR_FAIL, "path",
                      doctor->failed ? NULL : cause->remedy,
                      "%s has lost its path to %s: %s",
                      probe_get_string(trace, "port"),
                      probe_get_string(trace, "lost_array"), cause->text);
    }
}

static void
ping(struct doctor *doctor, void *words_)
{
    int probe_ms = MIN(3 * doctor->timeout_ms, MAX_PROBE_MS);
    struct json *words = words_;
    struct probe trace;

    json_array_add(words, json_string_create("--format=json"));
    json_array_add(words, json_string_create_nocopy(
                       xasprintf("--probe=%d", probe_ms)));

    char *params = json_to_string(words, 0);
    probe_start_appctl(&trace, "ovs-pvrdmad", "pvrdma/trace", params);
    probe_run(&trace, 1, probe_ms + doctor->timeout_ms);
    probe_parse_text(&trace, JSON_OBJECT);
    if (trace.error) {
        doctor_report(doctor, DOCTOR_FAIL, "ovs-pvrdmad",
                      trace.refusal ? NULL : "run this command as root on the "
                      "port's host, and start the agent", "%s",
                      probe_strerror(&trace));
    } else {
        report_trace(doctor, trace.result);
        report_loss(doctor, trace.result);
    }
    probe_uninit(&trace);
    free(params);
}

/* As doctor_main(). */
int
doctor_ping_main(int argc, char *argv[], const char *db)
{
    struct json *words = json_array_create_empty();
    int n_names = 0;

    for (int i = 1; i < argc; i++) {
        if (!pvctl_options_take_format(argv[i])) {
            json_array_add(words, json_string_create(argv[i]));
            n_names += argv[i][0] != '-';
        }
    }
    if (n_names != 2) {
        ctl_fatal("ping: the arguments are a port, and an address or another "
                  "port");
    }

    int status = doctor_run(argv[0], db, ping, words);
    json_destroy(words);
    return status;
}
