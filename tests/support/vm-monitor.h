/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_VM_MONITOR_H
#define SUPPORT_VM_MONITOR_H 1

/* Commands that give a played guest to another device.
 * ====================================================
 *
 * The program plays the vfio-user clients of both QEMUs of a migration, on one
 * RAM.  played_qemu.py plays the rest of them.
 *
 *     plug SOCKET   connects a spare device
 *     swap          exchanges the guest's device and the spare one
 *     unplug        closes the spare one
 *     pause         takes only these commands from standard input...
 *     cont          ...up to this one */

#include <stdbool.h>

struct vm_driver;

bool vm_monitor_execute(struct vm_driver *, char *line);

#endif /* tests/support/vm-monitor.h */
