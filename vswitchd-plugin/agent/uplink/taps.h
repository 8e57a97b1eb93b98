/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UPLINK_TAPS_H
#define AGENT_UPLINK_TAPS_H 1

/* The taps of VMs, as ports of their bridges.
 * ===========================================
 *
 * Each tap has a Port and an Interface in the Open_vSwitch database, marked by
 * ROCE_TAP_MARK.  Removing them cuts the tap's holder off.  Marked rows that
 * no VM claims are removed too, once VMs have had time to find a new agent.
 *
 * Place: agent/channel/roce-channel.c says which taps it wants.
 *
 * Life cycle: a round is taps_begin(), taps_want() for each tap, taps_run().
 * A tap that was not wanted loses its rows, and is closed after that. */

#include "agent/uplink/tap-device.h"

struct ovsdb_idl;
struct scope;

struct tap_config {
    struct tap_request device;  /* Used when the tap is made. */
    const char *port;           /* The pvrdma port that it serves. */
    const char *bridge;         /* That port's. */
    uint16_t vlan;              /* 0: untagged. */
    uint16_t mtu;               /* The least that it needs. */
    bool is_protected;          /* Port:protected. */
};

struct tap {
    char name[IFNAMSIZ];        /* Immutable. */
    struct tap_config config;   /* Owns its strings. */
    bool wanted;                /* In this round. */
    int fd;                     /* -1: it could not be made. */
    unsigned int ifindex;       /* Tells it from earlier ones of its name. */
    uint32_t queue_length;      /* In force, in frames. */
    bool is_cut;                /* The kernel has refused a longer queue. */
    bool has_vnet_hdr;          /* Its frames have a virtio-net header. */
    bool in_kernel;             /* Its bridge has the kernel's datapath. */
    bool attached;              /* The switch forwards its frames. */
    char *problem;              /* Why it is not made or attached, or NULL. */
    int64_t widest_mtu;         /* Of the bridge's other devices; 0: none. */
};

void taps_init(struct ovsdb_idl *);
void taps_begin(void);
const struct tap *taps_want(const struct tap_config *);
const struct tap *taps_lookup(const uint8_t id[TAP_ID_SIZE]);
bool taps_adopt(const uint8_t id[TAP_ID_SIZE], int fd);
void taps_follow(const struct scope *);
bool taps_run(void);
void taps_wait(void);
struct json *taps_report_nics(void);

#endif /* agent/uplink/taps.h */
