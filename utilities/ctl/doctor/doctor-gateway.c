/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of NVMe gateways. */

#include <config.h>

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/path-causes.h"
#include "ctl/base/probe.h"
#include "ctl/doctor/doctor.h"
#include "openvswitch/json.h"

#define RDMA_CM_DEVICE "/dev/infiniband/rdma_cm"

static void
check_way(struct doctor *doctor, const char *name, const char *array,
          const struct json *way)
{
    if (probe_get(way, "routed", JSON_TRUE)) {
        doctor_report(doctor, DOCTOR_OK, "gateway", NULL,
                      "%s may reach the array %s, by uplink %s from %s", name,
                      array, probe_get_string(way, "uplink"),
                      probe_get_string(way, "source"));
    } else {
        doctor_report(doctor, DOCTOR_WARN, "gateway", "add a route by an "
                      "uplink that is up (ip route add)", "%s may reach the "
                      "array %s only as a neighbour of %s on uplink %s, "
                      "because no route to it leaves by an uplink", name,
                      array, probe_get_string(way, "source"),
                      probe_get_string(way, "uplink"));
    }
}

static void
check_arrays(struct doctor *doctor, const char *name,
             const struct shash *arrays)
{
    const struct json *ways = probe_get(
        probe_get(doctor->health, "array_sources", JSON_OBJECT), name,
        JSON_OBJECT);
    const struct shash_node **nodes = shash_sort(arrays);

    for (size_t i = 0; i < shash_count(arrays); i++) {
        const struct json *lack = nodes[i]->data;

        if (lack->type == JSON_STRING && json_string(lack)[0]) {
            doctor_report(doctor, DOCTOR_FAIL, "gateway", NULL,
                          "%s cannot reach the array %s: %s", name,
                          nodes[i]->name, json_string(lack));
        } else {
            check_way(doctor, name, nodes[i]->name,
                      probe_get(ways, nodes[i]->name, JSON_OBJECT));
        }
    }
    if (access(RDMA_CM_DEVICE, F_OK)) {
        doctor_report(doctor, DOCTOR_WARN, "gateway", "modprobe rdma_ucm, and "
                      "restart the agent", "%s: the host has no "
                      RDMA_CM_DEVICE, name);
    }
    free((void *) nodes);
}

static void
check_paths(struct doctor *doctor, const char *name, const struct json *port)
{
    const struct json *causes = probe_get(port, "lost_causes", JSON_OBJECT);
    const struct json *paths = probe_get(port, "paths", JSON_OBJECT);
    const struct shash_node **nodes = shash_sort(json_object(paths));

    for (size_t i = 0; i < shash_count(json_object(paths)); i++) {
        const char *array = nodes[i]->name;

        if (strcmp(probe_get_string(paths, array), "live") != 0) {
            const struct path_cause_words *cause = &path_causes[
                path_cause_from_string(probe_get_string(causes, array))];

            doctor_report(doctor, DOCTOR_FAIL, "gateway", cause->remedy,
                          "%s has lost its path to the array %s: %s", name,
                          array, cause->text);
        } else {
            doctor_report(doctor, DOCTOR_OK, "gateway", NULL,
                          "%s has a live path to the array %s", name, array);
        }
    }
    free((void *) nodes);
}

/* Checks the port 'name', which the agent shows as 'port'.  Returns true if
 * the port is to reach an array by a gateway. */
bool
doctor_check_gateways(struct doctor *doctor, const char *name,
                      const struct json *port)
{
    const struct json *gateways = probe_get(port, "gateways", JSON_ARRAY);
    const struct json *arrays = probe_get(
        probe_get(doctor->health, "arrays", JSON_OBJECT), name, JSON_OBJECT);
    bool has_arrays = arrays && !shash_is_empty(json_object(arrays));
    const struct json *g = NULL;

    if (has_arrays) {
        check_arrays(doctor, name, json_object(arrays));
    }
    if (probe_get(port, "paths", JSON_OBJECT)) {
        check_paths(doctor, name, port);
    }
    if (probe_get_string(port, "handover")[0]) {
        doctor_report(doctor, DOCTOR_WARN, "gateway", NULL,
                      "%s is handing its NVMe paths over: %s", name,
                      probe_get_string(port, "handover"));
    }
    for (size_t i = 0; (g = probe_get_element(gateways, i)); i++) {
        if (probe_get_string(g, "host")[0]) {
            doctor_report(doctor, DOCTOR_WARN, "gateway",
                          "\"pvrdma-ctl host-drain\" of that host hands the "
                          "paths over",
                          "%s still uses its gateway on host %s", name,
                          probe_get_string(g, "host"));
        } else if (probe_get_string(g, "failure")[0]) {
            doctor_report(doctor, DOCTOR_WARN, "gateway", NULL,
                          "%s, %lld s ago: %s", name,
                          probe_get_integer(g, "failure_age_s"),
                          probe_get_string(g, "failure"));
        }
    }
    return has_arrays;
}
