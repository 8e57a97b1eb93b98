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

#include <stdbool.h>
#include <stdint.h>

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
};

/* The slots below these are the device's: enum vm_slot. */
enum keeper_slot {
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

bool keeper_msg_send(int sock, enum keeper_msg_type, uint32_t slot, int fd);
uint32_t keeper_msg_receive(int sock, int slots[KEEPER_N_SLOTS]);
void keeper_close_slots(int slots[], unsigned int n);

#endif /* utilities/vm/keeper-msg.h */
