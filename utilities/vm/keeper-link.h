/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_KEEPER_LINK_H
#define UTILITIES_VM_KEEPER_LINK_H 1

/* What a worker says to a keeper that may be stopped or dead.
 * ===========================================================
 *
 * The link has its own duplicate of each descriptor that the keeper should
 * hold.  So the device need not wait for a keeper that does not read, and
 * without a keeper the worker can hand the VM to itself, as after a migration
 * that was cancelled.
 *
 * Place: worker.c.  Each 'slots' has VM_N_SLOTS descriptors, or -1.
 *
 * Thread-safety: the worker's main thread. */

#include "vm/keeper-msg.h"

void keeper_link_init(int sock);
void keeper_link_adopt(const int slots[]);
void keeper_link_release(int slots[]);
void keeper_link_keep(unsigned int slot, int fd);
bool keeper_link_tell(enum keeper_msg_type);

#endif /* utilities/vm/keeper-link.h */
