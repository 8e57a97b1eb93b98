/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_QEMU_VERDICT_H
#define COMMON_QEMU_VERDICT_H 1

/* Whether a QEMU lets its VM leave the host.
 * ==========================================
 *
 * From 11.1.5 on, QEMU blocks the migration of every vfio-user device, and
 * tells the device nothing of that.  Only a trial of the installed program
 * shows it.  A VM keeps the QEMU that it started on, so it gets the verdict of
 * that moment, and keeps it until its device has no QEMU.
 *
 * Place: agent/port/stuck-vms.c applies the rule.  The agent and pvrdma-ctl
 * take their words from here.
 *
 * Thread-safety: no state. */

#define QEMU_REMEDY "run \"pvrdma-ctl qemu-build\" on that host"

/* What the installed QEMU does with a vfio-user device.  All but the last are
 * the exit statuses of "pvrdma-ctl qemu-check". */
enum host_qemu {
    HOST_QEMU_MIGRATES = 0,     /* It has no blocker. */
    HOST_QEMU_UNKNOWN = 1,      /* There is none, or its trial has failed. */
    HOST_QEMU_LIFTS = 3,        /* The device's x-own-migration lifts it. */
    HOST_QEMU_BLOCKS = 4,
    HOST_QEMU_USELESS = 5,      /* It has no such device. */
    HOST_QEMU_UNTRIED,          /* Its trial is under way. */
};

/* The QEMU that has a port's device. */
enum vm_qemu {
    VM_QEMU_UNSEEN,             /* No device has reported yet. */
    VM_QEMU_NONE,               /* The device has none. */
    VM_QEMU_NEW,                /* The installed one, which is untried. */
    VM_QEMU_FOUND,              /* It may differ from the installed one, which
                                 * has no verdict yet. */
    VM_QEMU_FREE,
    VM_QEMU_DOUBTFUL,           /* It was FOUND beside one with a blocker. */
    VM_QEMU_BLOCKED,
    N_VM_QEMUS
};

struct qemu_facts {
    enum host_qemu host;
    bool is_connected;          /* The device has a QEMU. */
    bool repeats;               /* The device repeats x-own-migration. */
};

enum vm_qemu qemu_verdict_step(enum vm_qemu, struct qemu_facts);

/* Is the operator to hear of this VM? */
static inline bool
qemu_verdict_is_stuck(enum vm_qemu vm)
{
    return vm == VM_QEMU_BLOCKED || vm == VM_QEMU_DOUBTFUL;
}

const char *qemu_verdict_format(enum vm_qemu);
enum vm_qemu qemu_verdict_from_string(const char *);
const char *qemu_verdict_explain(enum vm_qemu);
const char *qemu_verdict_get_remedy(enum vm_qemu, bool host_blocks);

#endif /* common/qemu-verdict.h */
