/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check of a node of Kubernetes. */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <string.h>

#define CHECK "admin-policy"
#define UNKNOWN                                                         \
    "whether the cluster has an AdminNetworkPolicy, which RDMA would not obey"

/* The doctor has no token for the API server, so it repeats what the node's
 * plugin has found (pvrdma_kubernetes/admin.py). */
void
doctor_check_admin_policies(struct doctor *doctor)
{
    const char *found = doctor->admin_policies;

    if (!doctor->in_pod && !doctor->has_pods) {
        return;
    }
    if (!strcmp(found, "none")) {
        doctor_report(doctor, DOCTOR_OK, CHECK, NULL,
                      "the cluster has no AdminNetworkPolicy, "
                      "BaselineAdminNetworkPolicy or ClusterNetworkPolicy");
    } else if (strchr(found, '/')) {
        doctor_report(doctor, DOCTOR_WARN, CHECK,
                      "deny the same traffic by a NetworkPolicy, or keep the "
                      "pods in different tenants; see "
                      "Documentation/howto/kubernetes.rst",
                      "RDMA between pods does not obey %s", found);
    } else if (!strcmp(found, "forbidden")) {
        doctor_report(doctor, DOCTOR_WARN, CHECK,
                      "apply this release's ovs-pvrdma.yaml, for its "
                      "ClusterRole ovs-pvrdma-node",
                      "the node's plugin may not ask " UNKNOWN);
    } else {
        doctor_report(doctor, DOCTOR_WARN, CHECK,
                      "read the log of the container \"plugin\", and check "
                      "that its image is of this release",
                      "the node's plugin has not found out " UNKNOWN);
    }
}
