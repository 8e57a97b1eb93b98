/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of NVMe gateways. */

#include <config.h>

#include <stdlib.h>
#include <unistd.h>

#include "ctl/base/probe.h"
#include "ctl/doctor/doctor.h"
#include "openvswitch/json.h"

#define RDMA_CM_DEVICE "/dev/infiniband/rdma_cm"

static void
check_arrays(struct doctor *doctor, const char *name,
             const struct shash *arrays)
{
    const struct shash_node **nodes = shash_sort(arrays);

    for (size_t i = 0; i < shash_count(arrays); i++) {
        const struct json *lack = nodes[i]->data;

        if (lack->type == JSON_STRING && json_string(lack)[0]) {
            doctor_report(doctor, DOCTOR_FAIL, "gateway", NULL,
                          "%s cannot reach the array %s: %s", name,
                          nodes[i]->name, json_string(lack));
        } else {
            doctor_report(doctor, DOCTOR_OK, "gateway", NULL,
                          "%s may reach the array %s", name, nodes[i]->name);
        }
    }
    if (access(RDMA_CM_DEVICE, F_OK)) {
        doctor_report(doctor, DOCTOR_WARN, "gateway", "modprobe rdma_ucm, and "
                      "restart the agent", "%s: the host has no "
                      RDMA_CM_DEVICE, name);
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
    for (size_t i = 0; (g = probe_get_element(gateways, i)); i++) {
        if (probe_get_string(g, "host")[0]) {
            doctor_report(doctor, DOCTOR_WARN, "gateway",
                          "\"nvme reset\" in the guest takes this host's",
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
