/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_INSTALLED_QEMU_H
#define AGENT_CONFIG_INSTALLED_QEMU_H 1

/* Whether the host's installed QEMU blocks migration.
 * ===================================================
 *
 * The agent runs "pvrdma-ctl qemu-check" at its start and whenever QEMU's file
 * has changed, and does not wait for it.  A trial that fails, as it may while
 * packages are unpacked, is repeated after ever longer pauses.
 *
 * $PVRDMA_QEMU names the program.  If that is empty, no QEMU is tried; if it
 * is unset, the doctor's default is.
 *
 * Place: agent/port/stuck-vms.c runs it; the reports read the verdict.
 *
 * Trust: the program is the host's, and runs with the agent's confinement.
 * Only the exit status of pvrdma-ctl counts. */

#include "common/qemu-verdict.h"

void installed_qemu_look(void);
void installed_qemu_run(void);
void installed_qemu_wait(void);
void installed_qemu_destroy(void);

enum host_qemu installed_qemu_get(void);
bool installed_qemu_blocks(void);

#endif /* agent/config/installed-qemu.h */
