/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_POLICY_H
#define AGENT_POLICY_H 1

/* What an operator demands of a port's paths.
 * ===========================================
 *
 * Read from 'other_config' of the Interface, and where that is silent of the
 * Bridge:
 *
 *     pvrdma-path=memcpy|hca|tcp      only this path
 *     pvrdma-allowed-peers=vm2,fe80::2    only these ports and GIDs, or
 *                                         "nobody", or "everybody"; empty:
 *                                         nobody (Interface only)
 *     pvrdma-pod=NAMESPACE/POD        the port's pod (Interface only)
 *     pvrdma-network-policy=NAMES     what has narrowed that pod's peers
 *     pvrdma-rules=enforce|warn       what a drop by the network's rules does
 *                                     (Bridge only)
 *
 * Place: ovs-view.c reads it, port.c keeps it, agent/path/path-rules.c
 * acts on it.
 *
 * Life cycle: policy_init() fills, policy_uninit() frees. */

#include <stdbool.h>

#include "common/pod-name.h"
#include "sset.h"
#include "wire/port-msg.h"

struct smap;

#define POLICY_RULES_KEY "pvrdma-rules"

/* Release 0.8.0 stored "true" here for what is now "warn". */
#define POLICY_BYPASS_KEY "pvrdma-bypass-ovn"

struct policy {
    enum port_path pin;         /* PORT_PATH_NONE: the rules choose. */
    char *pinned_by;            /* "Interface vm1" or "Bridge dvs0". */
    bool native_any;            /* Is every GID that is no port's that of a
                                 * native endpoint?  (Bridge only.) */
    bool ignores_rules;         /* Is pvrdma-rules "warn"? */
    bool is_protected;          /* Port:protected, or its companion's. */
    bool restricted;            /* Does 'allowed_peers' count? */
    bool is_copy;               /* Is that the definition's list? */
    struct sset allowed_peers;  /* As in common/peer-list.h. */
    char *network_policy;       /* That made the list, or NULL. */
    struct pod_name pod;        /* The pod that the port belongs to. */
};

enum port_path policy_path_from_string(const char *);
char *policy_init(struct policy *, const char *interface,
                  const struct smap *interface_config, const char *bridge,
                  const struct smap *bridge_config);
void policy_set_peers(struct policy *, const char *);
void policy_uninit(struct policy *);
void policy_clone(struct policy *, const struct policy *);

#endif /* agent/config/policy.h */
