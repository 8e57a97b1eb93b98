/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_UPLINK_OPTIONS_H
#define COMMON_UPLINK_OPTIONS_H 1

/* Options of a port of type "hca", an uplink.
 * ===========================================
 *
 *     options:device=rxe0        the RDMA device, as "rdma link" names it;
 *                                without it, see common/uplink-device.h
 *     options:port=1             its port
 *     options:gid-index=auto     the GID that RoCE packets come from
 *     options:address=SUBNET     the same, chosen by its address
 *     options:priority=0         of several uplinks that are up, the one with
 *                                the largest number is used
 *     options:traffic-class=0    if not 0, replaces that of the application
 *     options:service-level=0    likewise
 *     options:bypass-ipsec=true  it may carry what IPsec covers on the tunnel
 *
 * Place: the switch checks them when they are set, the agent when it acts on
 * them.
 *
 * Trust: the operator's; mistakes are answered with a sentence. */

#include <sys/types.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/setting.h"

struct smap;

/* For messages. */
#define UPLINK_OPTION_NAMES \
    "port, address, gid-index, priority, bypass-ipsec, traffic-class, " \
    "service-level"

#define UPLINK_DEVICE_SIZE 64           /* With the final null. */
#define UPLINK_GID_AUTO (-1)

struct uplink_options {
    char device[UPLINK_DEVICE_SIZE];
    uint8_t port;               /* 1 ... 255. */
    int gid_index;              /* 0 ... 255, or UPLINK_GID_AUTO. */
    bool has_address;
    struct in6_addr address;    /* IPv4 is mapped. */
    uint8_t prefix;             /* Bits of 'address' that count, of 128. */
    enum setting_choice bypass_ipsec;
    uint16_t priority;
    uint8_t traffic_class;      /* The IP header's byte: DSCP << 2 | ECN. */
    uint8_t service_level;      /* 0 ... 15. */
};

char *uplink_options_parse(const char *uplink, const struct smap *,
                           struct uplink_options *);
bool uplink_options_match(const struct uplink_options *,
                          const uint8_t gid[16]);

#endif /* common/uplink-options.h */
