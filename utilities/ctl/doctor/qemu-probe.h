/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DOCTOR_QEMU_PROBE_H
#define CTL_DOCTOR_QEMU_PROBE_H 1

/* One QMP command to a QEMU that is started for it.
 * =================================================
 *
 * The QEMU is stopped (-S), has no disk, network or display, and has its
 * monitor on its standard input and output.  It is killed, with its process
 * group, as soon as it has answered.
 *
 * QEMU registers a device's migration blockers when it creates the device, and
 * creates a vfio-user device only if a server answers.  So the probe can serve
 * an empty PCI function, with the server of pvrdma-vm, on a socket in a
 * directory of its own.  It touches no port and no socket of a VM.
 *
 * Place: doctor-qemu.c.
 *
 * Thread-safety: none; one probe at a time.
 *
 * Trust: the program is the user's choice and runs with the user's rights.  It
 * may be no QEMU at all: its time and its output are bounded, and the results
 * are any JSON. */

struct json;

enum qemu_probe_machine {
    QEMU_PROBE_EMPTY,           /* No board and no device. */
    QEMU_PROBE_VFIO_USER,       /* The default board, and a vfio-user-pci. */
    QEMU_PROBE_PLAIN_VFIO_USER, /* The same, without x-own-migration. */
};

struct qemu_probe {
    char *error;                /* Why there is no 'result', or NULL. */
    struct json *version;       /* "version" of QMP's greeting, or NULL. */
    struct json *result;        /* What the command has returned, or NULL. */
};

void qemu_probe_run(struct qemu_probe *, const char *program,
                    enum qemu_probe_machine, const char *command,
                    long long int deadline_ms);
void qemu_probe_uninit(struct qemu_probe *);

#endif /* ctl/doctor/qemu-probe.h */
