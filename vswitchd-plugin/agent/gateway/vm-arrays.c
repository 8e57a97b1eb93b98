/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/vm-arrays.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/host-nqns.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/remote-natives.h"
#include "agent/cluster/reported-hosts.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "common/nqn.h"
#include "util.h"

/* Appends the addresses of the array 'name' to the 'n' in 'found', and returns
 * the new number.  Those of one GID are neighbours in remote_natives_get(). */
static size_t
add_array(const struct port *vm, const char *name, bool on_any_vlan,
          const struct path_native *found[DISKS_MAX_ADDRESSES], size_t n)
{
    size_t n_natives = 0;
    const struct path_native *natives = remote_natives_get(&n_natives);

    for (size_t i = 0; i < n_natives && n < DISKS_MAX_ADDRESSES; i++) {
        const struct path_native *native = &natives[i];

        if ((on_any_vlan || native->vlan == vm->vlan)
            && !strcmp(native->array, name)
            && !strcmp(native->bridge, vm->bridge)
            && (!n || memcmp(found[n - 1]->gid, native->gid,
                             sizeof native->gid) != 0)) {
            found[n++] = native;
        }
    }
    return n;
}

/* Stores the addresses that 'vm' declares, and returns their number.  They are
 * valid until the database is read again. */
size_t
vm_arrays_find(const struct port *vm,
               const struct path_native *found[DISKS_MAX_ADDRESSES])
{
    const struct logical_port *lp = logical_port_lookup(vm->bridge, vm->name);
    const char *name = NULL;
    size_t n = 0;

    if (lp) {
        SSET_FOR_EACH (name, &lp->arrays) {
            size_t more = add_array(vm, name, false, found, n);

            n = more > n ? more : add_array(vm, name, true, found, n);
        }
    }
    return n;
}

/* Returns the malloc()ed host NQN for a guest of 'vm' that would use 'own',
 * which may be empty.  A clone comes with the NQN of its original. */
static char *
choose_nqn(const struct port *vm, const char *own)
{
    const struct logical_port *lp = logical_port_lookup(vm->bridge, vm->name);

    if (vm->options.host_nqns) {
        char *clean = nqn_clean(own);
        bool is_listed = clean[0] && nqn_find(vm->options.host_nqns, clean);

        free(clean);
        return xstrdup(is_listed ? own : vm->options.first_host_nqn);
    }

    char *refusal = host_nqns_check(cluster_source->ports, vm->bridge,
                                    vm->name, own,
                                    reported_hosts_has_void_claim);
    bool stays = (own[0] && !refusal) || !lp || !lp->domain;

    free(refusal);
    return stays ? xstrdup(own) : xasprintf(NQN_UUID_PREFIX "%s", lp->domain);
}

/* Handles VM_DISKS from 's'. */
void
vm_arrays_handle_question(struct session *s, const struct port_msg_hdr *hdr,
                          int fds[] OVS_UNUSED)
{
    const struct disks_question *question
        = &((const struct port_msg_vm_disks_question *) hdr)->question;
    const struct path_native *found[DISKS_MAX_ADDRESSES];
    struct port_msg_vm_disks msg = {};

    if (!s->vm) {
        session_violation(s, "vm-disks, though its hello named no VM");
        return;
    }
    if (s->vm->is_stopping != !!question->is_stopping) {
        s->vm->is_stopping = question->is_stopping;
        registry_refresh_port_soon(s->port->name);
    }

    msg.answer.n_addresses = vm_arrays_find(s->port, found);
    for (size_t i = 0; i < msg.answer.n_addresses; i++) {
        memcpy(msg.answer.addresses[i], found[i]->gid, sizeof found[i]->gid);
    }
    if (msg.answer.n_addresses) {
        char *own = xmemdup0(question->nqn, sizeof question->nqn - 1);
        char *nqn = choose_nqn(s->port, own);

        ovs_strzcpy(msg.answer.nqn, nqn, sizeof msg.answer.nqn);
        free(nqn);
        free(own);
    } else if (cluster_is_awaited()) {
        return;                 /* This agent may not know them yet. */
    }
    port_msg_init(&msg.hdr, PORT_MSG_VM_DISKS, sizeof msg, 0);
    session_send(s, &msg, sizeof msg, NULL, 0);
}
