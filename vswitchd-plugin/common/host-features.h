/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_HOST_FEATURES_H
#define COMMON_HOST_FEATURES_H 1

/* Keys of Host:features that tell what an agent knows.
 * ====================================================
 *
 * A port option that the last release lacks names a key, which the agent then
 * reports by itself.  One release later that key joins the list below.
 *
 * Place: the table of port options; cluster-rows.c; pvrdma-ctl. */

/* Release 0.9.0 takes an agent without this key for an outdated one. */
#define HOST_FEATURE_HANDOVER "gateway-handover"

/* The last release lacks these. */
#define HOST_FEATURE_COMPANION_IP "companion-ip"
#define HOST_FEATURE_IDS "port-ids"
#define HOST_FEATURE_ROUTES "dhcp-routes"
#define HOST_FEATURE_RULES "network-rules"

/* Release 0.8.0 tests for these. */
#define HOST_FEATURES_OF_ALL                                            \
    HOST_FEATURE_HANDOVER, "definitions", "dhcp", "fail-fast",          \
    "hca-transport", "keeps-ports", "nvme-gateway", "peer-groups",      \
    "ports-in-use", "turns"

#endif /* common/host-features.h */
