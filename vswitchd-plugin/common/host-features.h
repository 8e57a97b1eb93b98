/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_HOST_FEATURES_H
#define COMMON_HOST_FEATURES_H 1

/* Keys of Host:features that tell which options an agent knows.
 * =============================================================
 *
 * Each option that came after release 0.2.0 names one.  A released agent
 * reports no key for most of its options, so those take a key that is of the
 * same release.  A new port option takes its own name, which the agent then
 * reports by itself.
 *
 * Place: the tables of options; realise.c; pvrdma-ctl's guard. */

#define HOST_FEATURE_SINCE_0_3 "keeps-ports"
#define HOST_FEATURE_SINCE_0_4 "dhcp"
#define HOST_FEATURE_SINCE_0_6 "fail-fast"
#define HOST_FEATURE_GATEWAY "nvme-gateway"
#define HOST_FEATURE_HANDOVER "gateway-handover"
#define HOST_FEATURE_IDS "port-ids"
#define HOST_FEATURE_TRANSPORT "hca-transport"

#endif /* common/host-features.h */
