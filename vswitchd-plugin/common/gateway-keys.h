/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_GATEWAY_KEYS_H
#define COMMON_GATEWAY_KEYS_H 1

/* The keys in the cluster's database that concern NVMe gateways.
 * ==============================================================
 *
 * ovsdb/pvrdma.xml describes their values.
 *
 * Place: the agent and pvrdma-ctl. */

/* In Native_Endpoint:external_ids. */
#define GATEWAY_WIRE_VLAN "wire-vlan"

/* In Host:external_ids, while the host is drained. */
#define GATEWAY_DRAIN_ENDS_TRAFFIC "drain-ends-traffic"

/* In Port_Binding:options.  All of these begin with the first. */
#define GATEWAY_KEY_PREFIX "gateway-"

/* Of a gateway's port. */
#define GATEWAY_KEY_FOR "gateway-for"
#define GATEWAY_KEY_UPLINK "gateway-uplink"
#define GATEWAY_KEY_PATHS "gateway-paths"
#define GATEWAY_KEY_RETIRES "gateway-retires"

/* Of a VM's port.  A gateway's name follows GATEWAY_KEY_END. */
#define GATEWAY_KEY_OFF "gateway-off"
#define GATEWAY_KEY_END "gateway-end-"
#define GATEWAY_KEY_HANDOVER "gateway-handover"

#endif /* common/gateway-keys.h */
