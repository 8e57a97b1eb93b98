/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_POD_NAME_H
#define COMMON_POD_NAME_H 1

/* The name of a Kubernetes pod.
 * =============================
 *
 * A port belongs to a pod if its Interface has other_config:pvrdma-pod, with
 * the value NAMESPACE/POD.  The port's host repeats the value in its binding.
 *
 * Place: the agent, for lists of peers and reports, and pvrdma-ctl.
 *
 * Thread-safety: pure functions. */

/* Both members are empty for a port that belongs to no pod. */
struct pod_name {
    char namespace[64];         /* A DNS label. */
    char name[254];             /* A DNS subdomain. */
};

bool pod_name_from_string(const char *, struct pod_name *);
bool pod_name_is_namespace(const char *);

static inline bool
pod_name_is_set(const struct pod_name *pod)
{
    return pod->name[0] != '\0';
}

#endif /* common/pod-name.h */
