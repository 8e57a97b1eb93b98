/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/stuck-vms.h"

#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/replica.h"
#include "agent/config/installed-qemu.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "common/escape.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_stuck_vms);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(30, 60);

/* Fills in what the devices of 'port' have said.  Returns false if none has
 * said yet whether it has a QEMU. */
static bool
ask_devices(const struct port *port, struct qemu_facts *facts)
{
    const struct session *s = NULL;
    bool is_known = false;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->vm && s->vm->waking != PORT_VM_WAKING_UNKNOWN) {
            facts->is_connected = true;
            facts->repeats = s->vm->takes_stale;    /* The same release. */
            return true;
        }
        is_known = is_known || (s->vm && s->vm->presence == PORT_VM_ABSENT);
    }
    return is_known;
}

static void
set_verdict(struct port *port, enum vm_qemu qemu)
{
    port->stuck.qemu = qemu;
    port->stuck.is_allowed = port->stuck.is_allowed && qemu != VM_QEMU_NONE;
    port_remember(port);
    if (qemu_verdict_is_stuck(qemu)) {
        VLOG_INFO_RL(&rl, "%s: %s", port->name, qemu_verdict_explain(qemu));
        history_add("%s: %s", port->name, qemu_verdict_explain(qemu));
    }
}

/* Follows a change of the sessions of 'port', or of their reports. */
void
stuck_vms_update(struct port *port)
{
    struct qemu_facts facts = { .is_connected = false };
    struct stuck_vm *vm = &port->stuck;

    if (port->n_vms && ask_devices(port, &facts)) {
        if (facts.is_connected && vm->qemu == VM_QEMU_NONE) {
            installed_qemu_look();
        }
        facts.host = installed_qemu_get();

        enum vm_qemu qemu = qemu_verdict_step(vm->qemu, facts);
        if (qemu != vm->qemu) {
            set_verdict(port, qemu);
        }
    }

    const char *shown = qemu_verdict_is_stuck(vm->qemu) && port->n_vms
                        ? qemu_verdict_format(vm->qemu) : NULL;
    if (shown != vm->shown) {
        vm->shown = shown;
        cluster_port_changed(port->name);
    }
}

/* Handles VM_STATE from 's'.  Each one counts, since the next may already tell
 * of another QEMU. */
void
stuck_vms_handle_state(struct session *s, const struct port_msg_hdr *hdr,
                       int fds[])
{
    vm_session_handle_state(s, hdr, fds);
    stuck_vms_update(s->port);
}

/* Follows the installed QEMU.  A trial that stuck_vms_update() has caused may
 * end at once with the last verdict, and VMs then wait for it all the same. */
void
stuck_vms_run(void)
{
    static enum host_qemu last = HOST_QEMU_UNKNOWN;
    enum host_qemu before = installed_qemu_get();
    struct port *port = NULL;

    installed_qemu_run();
    if (installed_qemu_get() != last || before != last) {
        last = installed_qemu_get();
        cluster_host_changed();
        REGISTRY_FOR_EACH_PORT (port) {
            stuck_vms_update(port);
        }
    }
}

/* Lets the present VM of 'port' migrate to a QEMU that it cannot leave.
 * Returns NULL or a malloc()ed error. */
char *
stuck_vms_allow(struct port *port)
{
    struct qemu_facts facts = { .is_connected = false };

    if (!ask_devices(port, &facts) || !facts.is_connected
        || port_stands_by(port)) {
        return xasprintf("port %s has no VM on this host, and no permission "
                         "is kept for later; run this command on the host "
                         "that the VM is to leave", port->name);
    }
    port->stuck.is_allowed = true;
    history_add("%s: an operator has allowed the VM to migrate to a QEMU that "
                "it cannot leave", port->name);
    return NULL;
}

/* Does a QEMU that blocks migration wait for the VM of 'port' on another host,
 * without the operator's permission?  If so, puts that into 'detail'. */
bool
stuck_vms_refuse_migration(const struct port *port, struct ds *detail)
{
    const struct ownership *o = ownership_lookup(port->bridge, port->name);
    const struct replica *db = cluster_get_replica();
    const struct pvrec_port_binding *b = NULL;

    if (!db || !o->holder_is_own || port->stuck.is_allowed) {
        return false;
    }
    SELECTION_FOR_EACH (b, replica_find(db, REPLICA_BINDINGS, port->name)) {
        if (qemu_verdict_from_string(b->qemu) == VM_QEMU_BLOCKED
            && !strcmp(b->switch_, port->bridge)
            && sset_contains(&o->destinations, b->host)) {
            ds_put_format(detail, "the QEMU that waits on host %s blocks "
                          "migration; " QEMU_REMEDY ", or run \"pvrdma-ctl "
                          "allow-stuck %s\" on the VM's host", b->host,
                          SHELL_WORD(port->name));
            return true;
        }
    }
    return false;
}
