/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_QEMU_PROGRAM_H
#define COMMON_QEMU_PROGRAM_H 1

/* Where the host's QEMU is.
 *
 * Place: the doctor, and agent/config/installed-qemu.c. */

char *qemu_program_find(void);

#endif /* common/qemu-program.h */
