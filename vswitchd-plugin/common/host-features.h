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

/* The last release lacks this. */
#define HOST_FEATURE_COMPANION_IP "companion-ip"

/* Release 0.9.0 tests for the first four, and its manual names others. */
#define HOST_FEATURES_OF_ALL                                            \
    "dhcp-routes", "gateway-handover", "network-rules", "port-ids",     \
    "definitions", "dhcp", "fail-fast", "hca-transport", "keeps-ports", \
    "nvme-gateway", "peer-groups", "ports-in-use", "turns"

#endif /* common/host-features.h */
