/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_HCA_STATE_H
#define AGENT_HCA_STATE_H 1

/* The state of one port of an RDMA device.
 * ========================================
 *
 * Read from sysfs, where every kernel has it: nothing is opened, so the agent
 * keeps no device from going away, and needs no right to use one.  VLANs come
 * from link-vlan.h.
 *
 * Place: agent/uplink/uplinks.c asks, again and again.
 *
 * Thread-safety: pure, but for the files that it reads. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "common/uplink-options.h"

enum hca_link_layer {
    HCA_LINK_ETHERNET,
    HCA_LINK_INFINIBAND,
};

/* Only uplinks of one kind reach each other. */
enum hca_fabric {
    HCA_FABRIC_IPV6,
    HCA_FABRIC_IPV4,
    HCA_FABRIC_INFINIBAND,
};

/* The VLAN of a GID whose Ethernet device cannot be asked.  No port has it. */
#define HCA_VLAN_UNKNOWN UINT16_MAX

/* One of a device's GIDs. */
struct hca_gid {
    uint8_t raw[16];
    uint8_t index;              /* In the device's table. */
    bool v2;                    /* RoCE v2; else v1. */
    uint16_t vlan;              /* Of its Ethernet device; 0: none. */
    int ifindex;                /* Of that device; 0: none, or unknown. */
};

/* An address handle names its GID by 8 bits, so larger indexes are useless. */
#define HCA_MAX_GIDS 256

struct hca_state {
    bool present;               /* Is there such a device, with that port,
                                 * for programs to open? */
    char firmware[64];
    char guid[32];              /* Of the node, as the kernel writes it. */
    char rate[64];              /* "100 Gb/sec (4X EDR)". */
    char netdev[32];            /* Its Ethernet device, or empty. */
    enum hca_link_layer link_layer;
    uint16_t lid;               /* InfiniBand. */
    uint16_t mtu;               /* Path MTU, bytes: 256 ... 4096. */
    bool has_gid;
    uint8_t gid_index;
    uint8_t gid[16];
    char gid_type[32];          /* "RoCE v2", "IB/RoCE v1". */

    /* The last routable GID that was chosen, also while it is gone.  An
     * automatic choice stays with it, or else with its Ethernet device and its
     * address family.  Zeros if there is none. */
    struct {
        uint8_t gid[16];
        char netdev[32];
    } home;

    /* The table's entries that are in use. */
    struct hca_gid gids[HCA_MAX_GIDS];
    size_t n_gids;
};

char *hca_state_read(const char *sysfs, const struct uplink_options *,
                     const struct hca_state *last, unsigned int turn,
                     struct hca_state *);
uint16_t hca_state_roce_mtu(unsigned int netdev_mtu);

static inline enum hca_fabric
hca_fabric_of(enum hca_link_layer link_layer, const uint8_t gid[16])
{
    static const uint8_t ipv4[12] = { [10] = 0xff, [11] = 0xff };

    return link_layer == HCA_LINK_INFINIBAND ? HCA_FABRIC_INFINIBAND
           : memcmp(gid, ipv4, sizeof ipv4) ? HCA_FABRIC_IPV6
           : HCA_FABRIC_IPV4;
}

#endif /* agent/uplink/hca-state.h */
