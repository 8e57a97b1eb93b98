/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/array-probe.h"

#include "agent/gateway/gateways.h"
#include "common/escape.h"
#include "common/ovs-compat.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "random.h"
#include "timeval.h"
#include "util.h"

/* Takes 'message'. */
static void
add_step(struct json *steps, const char *name, bool is_ok, char *message)
{
    struct json *step = json_object_create();

    json_object_put_string(step, "step", name);
    json_object_put(step, "ok", json_boolean_create(is_ok));
    json_object_put(step, "message", json_string_create_nocopy(message));
    json_array_add(steps, step);
}

static char *
explain_silence(const struct gateway *g)
{
    const struct gateway_process *p = &g->process;

    return !p->status->listens
           ? xasprintf("%s has not started: %s", g->name,
                       p->failure ? p->failure : "see the agent's log")
           : xasprintf("%s is stopped, or busy with another probe; try again",
                       g->name);
}

static void
add_progress(struct json *steps, const struct gateway_progress *progress)
{
    static const char *const names[] = { "address", "route", "connect" };
    static const char *const results[] = { "resolved", "resolved",
                                           "accepted" };

    for (uint32_t i = 0; i < GATEWAY_N_STEPS && i <= progress->n_done; i++) {
        add_step(steps, names[i], i < progress->n_done,
                 i < progress->n_done
                 ? xasprintf("%s in %.1f ms", results[i],
                             progress->step_us[i] / 1e3)
                 : xstrdup(progress->failure[0] ? progress->failure
                           : "no answer in time; check the array and the "
                             "uplink's network"));
    }
}

/* Returns an array of the steps up to the first that failed, or NULL if there
 * is more to come.  The path decision must have chosen a gateway. */
struct json *
array_probe_run(struct array_probe *probe, const struct port *vm,
                const uint8_t array[16], uint16_t port)
{
    if (!probe->request.serial) {
        probe->request.serial = random_uint32() | 1;
        probe->request.port = port;
        memcpy(probe->request.array, array, sizeof probe->request.array);
    }

    const struct gateway *g = gateways_probe(vm, &probe->request);
    const struct gateway_progress *progress = &g->process.status->progress;
    bool has_begun = progress->serial == probe->request.serial;
    bool is_over = has_begun && (progress->failure[0]
                                 || progress->n_done == GATEWAY_N_STEPS);
    if (!is_over && time_msec() < probe->deadline) {
        return NULL;
    }

    struct json *steps = json_array_create_empty();
    add_step(steps, "gateway", has_begun,
             has_begun ? xasprintf("%s, by uplink %s", g->name, g->uplink)
                       : explain_silence(g));
    if (has_begun) {
        add_progress(steps, progress);
    }
    return steps;
}

void
array_probe_end(struct array_probe *probe)
{
    if (probe->request.serial) {
        gateways_end_probe(probe->request.serial);
    }
}

void
array_probe_format(const struct json *steps, struct ds *ds)
{
    for (size_t i = 0; i < json_array_size(steps); i++) {
        const struct shash *step = json_object(json_array_at(steps, i));

        escape_format(ds, "probe: %s%s: %s\n",
                      json_string(shash_find_data(step, "step")),
                      json_boolean(shash_find_data(step, "ok")) ? ""
                                                                : " fails",
                      json_string(shash_find_data(step, "message")));
    }
}
