/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/vm-session.h"

#include <stdlib.h>
#include <string.h>

#include "agent/port/session.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_vm);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Returns what the options of 'port' promise and a VM does not get, or
 * NULL. */
const char *
vm_session_get_port_problem(const struct port *port)
{
    return port->options.ids != PORT_IDS_NATIVE ? NULL
           : "options:ids=native has no effect for a VM, which reaches ports "
             "but no native endpoints; remove the option";
}

/* Logs that problem if 'port' has a VM. */
void
vm_session_check_port(const struct port *port)
{
    const char *problem = vm_session_get_port_problem(port);

    if (problem && port->n_vms) {
        VLOG_WARN_RL(&rl, "%s: %s", port->name, problem);
    }
}

/* Notes that 's' is the device of a VM. */
void
vm_session_begin(struct session *s)
{
    s->vm = xzalloc(sizeof *s->vm);
    s->port->n_vms++;
    vm_session_check_port(s->port);
}

/* Frees what 's', which need not be a VM's, reported. */
void
vm_session_end(struct session *s)
{
    if (s->vm) {
        free(s->vm);
        s->vm = NULL;
        s->port->n_vms--;
    }
}

/* Handles VM_STATE from 's'. */
void
vm_session_handle_state(struct session *s, const struct port_msg_hdr *hdr,
                        int fds[] OVS_UNUSED)
{
    const struct port_msg_vm_state *msg
        = (const struct port_msg_vm_state *) hdr;
    char problem[PORT_VM_PROBLEM_SIZE] = "";

    if (!s->vm) {
        session_violation(s, "vm-state, though its hello named no VM");
        return;
    }

    /* The text goes to the log, to terminals and into JSON. */
    for (size_t i = 0; i < sizeof problem - 1 && msg->problem[i]; i++) {
        problem[i] = msg->problem[i];
        if (problem[i] < ' ' || problem[i] > '~') {
            problem[i] = '?';
        }
    }
    if (problem[0] && strcmp(problem, s->vm->problem) != 0) {
        VLOG_WARN_RL(&rl, "%s: the VM of pid %ld reports: %s", s->port->name,
                     (long int) s->pid, problem);
    }
    s->vm->device_version = msg->device_version;
    memcpy(s->vm->problem, problem, sizeof problem);
}
