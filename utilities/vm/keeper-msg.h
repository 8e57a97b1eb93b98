/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_KEEPER_MSG_H
#define UTILITIES_VM_KEEPER_MSG_H 1

/* Messages between the keeper and a worker.
 * =========================================
 *
 *     old worker           keeper            new worker
 *                            | <------------------ READY
 *         | <-------- LEAVE  |
 *         | LEFT ----------> |
 *                            | SLOT, ..., TRY ---> |
 *                            | <---------------- SERVING
 *
 * If the new worker exits instead, the old one gets SLOT, ..., SERVE.  The
 * keeper outlives upgrades, so its side of this can never change. */

#include <stddef.h>
#include <stdint.h>

#include "frontend/vm/vm-device.h"

enum keeper_msg_type {
    KEEPER_SLOT = 1,            /* Either way: 'slot' has the descriptor that
                                 * comes along, or none. */

    /* From the keeper. */
    KEEPER_SERVE,               /* Take over, however long that takes. */
    KEEPER_TRY,                 /* Take over without loss, or exit. */
    KEEPER_LEAVE,

    /* From a worker. */
    KEEPER_READY,               /* It is confined, and waits. */
    KEEPER_SERVING,
    KEEPER_LEFT,                /* It has no session, and waits. */
    KEEPER_STAYS,               /* It has logged why. */
    KEEPER_LINGERS,             /* After the signal to stop: it has left the
                                 * port, and ends with QEMU. */
};

/* The slots below these are the device's: enum vm_slot. */
enum keeper_slot {
    KEEPER_SLOT_WATCHDOG = 1016,        /* Hangs up when that process dies.
                                         * 0.5.0 leaves the slot empty. */
    KEEPER_SLOT_DOORBELLS = 1017,       /* These two are of doorbell-server.h,
                                         * which 0.3.0 does not have. */
    KEEPER_SLOT_ALARM,
    KEEPER_SLOT_CARRIER = 1019, /* These four listen. */
    KEEPER_SLOT_QTEST,
    KEEPER_SLOT_LISTENER,
    KEEPER_SLOT_NIC_LISTENER,
    KEEPER_SLOT_INSPECTOR,
    KEEPER_N_SLOTS
};

/* One packet on a SOCK_SEQPACKET socket. */
struct keeper_msg {
    uint32_t type;              /* enum keeper_msg_type. */
    uint32_t slot;
};

/* The released layout and numbers. */
static_assert(sizeof(struct keeper_msg) == 8
              && offsetof(struct keeper_msg, slot) == 4, "released");
static_assert(KEEPER_SLOT == 1 && KEEPER_SERVE == 2 && KEEPER_TRY == 3
              && KEEPER_LEAVE == 4 && KEEPER_READY == 5 && KEEPER_SERVING == 6
              && KEEPER_LEFT == 7 && KEEPER_STAYS == 8, "released");
static_assert(VM_SLOT_JOURNAL == 0 && VM_SLOT_CLIENT == 1 && VM_SLOT_NIC == 2
              && VM_SLOT_UAR == 3 && VM_SLOT_CARRIER == 4
              && VM_SLOT_QTEST == 5 && VM_SLOT_VECTORS == 6
              && VM_SLOT_FILES == 9, "released");
static_assert(KEEPER_SLOT_CARRIER == 1019 && KEEPER_SLOT_QTEST == 1020
              && KEEPER_SLOT_LISTENER == 1021
              && KEEPER_SLOT_NIC_LISTENER == 1022
              && KEEPER_SLOT_INSPECTOR == 1023 && KEEPER_N_SLOTS == 1024,
              "released");

bool keeper_msg_send(int sock, enum keeper_msg_type, uint32_t slot, int fd);
uint32_t keeper_msg_receive(int sock, int slots[KEEPER_N_SLOTS]);
void keeper_close_slots(int slots[], unsigned int n);

#endif /* utilities/vm/keeper-msg.h */
