/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_UPLINK_DEVICE_H
#define COMMON_UPLINK_DEVICE_H 1

/* The device of an uplink that has no options:device.
 * ===================================================
 *
 * It is the RDMA device that the uplink is named after, or else the host's
 * only one, or else the first one that has options:address.  Devices are read
 * from sysfs, or from $PVRDMA_SYSFS.
 *
 * Place: the switch, for Interface:error, and agent/uplink/uplinks.c.
 *
 * Thread-safety: no state. */

struct uplink_options;

char *uplink_device_find(const char *uplink, struct uplink_options *);

#endif /* common/uplink-device.h */
