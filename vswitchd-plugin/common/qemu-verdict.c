/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "common/qemu-verdict.h"

#include <string.h>

static enum vm_qemu
judge(bool is_installed, struct qemu_facts facts)
{
    switch (facts.host) {
    case HOST_QEMU_MIGRATES:
        return VM_QEMU_FREE;
    case HOST_QEMU_LIFTS:
    case HOST_QEMU_BLOCKS:
        return !is_installed ? VM_QEMU_DOUBTFUL
               : facts.host == HOST_QEMU_LIFTS && facts.repeats
               ? VM_QEMU_FREE : VM_QEMU_BLOCKED;
    case HOST_QEMU_UNTRIED:
        return is_installed ? VM_QEMU_NEW : VM_QEMU_FOUND;
    case HOST_QEMU_UNKNOWN:
    case HOST_QEMU_USELESS:
    default:
        return VM_QEMU_FOUND;
    }
}

/* Returns what 'vm' becomes by 'facts'. */
enum vm_qemu
qemu_verdict_step(enum vm_qemu vm, struct qemu_facts facts)
{
    return !facts.is_connected ? VM_QEMU_NONE
           : vm == VM_QEMU_NONE || vm == VM_QEMU_NEW ? judge(true, facts)
           : vm == VM_QEMU_UNSEEN || vm == VM_QEMU_FOUND ? judge(false, facts)
           : vm;
}

/* Port_Binding:qemu and the port's memory store these. */
static const char *const names[N_VM_QEMUS] = {
    [VM_QEMU_UNSEEN] = "unseen",
    [VM_QEMU_NONE] = "none",
    [VM_QEMU_NEW] = "new",
    [VM_QEMU_FOUND] = "found",
    [VM_QEMU_FREE] = "free",
    [VM_QEMU_DOUBTFUL] = "doubtful",
    [VM_QEMU_BLOCKED] = "blocked",
};

const char *
qemu_verdict_format(enum vm_qemu vm)
{
    return names[vm];
}

/* Returns VM_QEMU_UNSEEN for NULL or an unknown 'name'. */
enum vm_qemu
qemu_verdict_from_string(const char *name)
{
    for (enum vm_qemu vm = 0; name && vm < N_VM_QEMUS; vm++) {
        if (!strcmp(name, names[vm])) {
            return vm;
        }
    }
    return VM_QEMU_UNSEEN;
}

/* These two take a 'vm' that is stuck. */

const char *
qemu_verdict_explain(enum vm_qemu vm)
{
    return vm == VM_QEMU_BLOCKED
           ? "the VM can neither migrate nor be saved, since the QEMU that it "
             "started on blocks that"
           : "the VM started before the agent watched its QEMU, which may "
             "block migration and saving";
}

/* 'host_blocks': the QEMU that is installed now blocks too. */
const char *
qemu_verdict_get_remedy(enum vm_qemu vm, bool host_blocks)
{
#define RESTART "shut the VM down and start it again"
#define UNLESS "if QEMU's \"info migrate\" names a blocker, "
    return vm == VM_QEMU_BLOCKED
           ? host_blocks ? QEMU_REMEDY "; then " RESTART : RESTART
           : host_blocks ? UNLESS QEMU_REMEDY "; then " RESTART
           : UNLESS RESTART;
#undef UNLESS
#undef RESTART
}
