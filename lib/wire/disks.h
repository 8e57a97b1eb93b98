/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_DISKS_H
#define WIRE_DISKS_H 1

/* A guest's question for its NVMe arrays.
 * =======================================
 *
 * The guest sends an Ethernet frame of the type DISKS_ETH_TYPE on its vmxnet3,
 * and gets one back.  The payload is DISKS_MAGIC, and then the question or the
 * answer.  A question gets no answer while the agent is away, so the guest
 * repeats it.
 *
 * On a vmxnet3 that is a bridge's tap, any neighbour could answer.  So a guest
 * asks only if the PVRDMA function has DISKS_MAGIC at DISKS_CONFIG_OFFSET of
 * its configuration space.  That says that the device is the NIC's back end.
 *
 * utilities/guest/disks has the guest's side.  Guests are upgraded at their
 * own pace, so another layout needs another last byte of DISKS_MAGIC.
 *
 * Trust: a question is the guest's, and concerns only its own port. */

#include <stdint.h>

#define DISKS_ETH_TYPE 0x88b5           /* IEEE 802's local experimental. */
#define DISKS_MAGIC { 'p', 'v', 'r', 'd', 'm', 'a', 0, 1 }
#define DISKS_MAGIC_SIZE 8
#define DISKS_CONFIG_OFFSET 0xf8

#define DISKS_NQN_SIZE 224              /* With nulls up to the end. */
#define DISKS_MAX_ADDRESSES 64

struct disks_question {
    uint8_t is_stopping;        /* The guest shuts down; a truth value. */
    uint8_t reserved[7];
    char nqn[DISKS_NQN_SIZE];   /* The host NQN that it would use, if any. */
};

struct disks_answer {
    uint8_t n_addresses;
    uint8_t reserved[7];
    char nqn[DISKS_NQN_SIZE];   /* The one that it is to use, if any. */
    uint8_t addresses[DISKS_MAX_ADDRESSES][16];         /* As GIDs. */
};

#endif /* lib/wire/disks.h */
