/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/refusal.h"

#include "wire/port-msg-vm.h"

/* Returns the refusal that 'answer', an enum port_vm_answer, stands for. */
enum refusal
refusal_of_answer(int answer)
{
    switch (answer) {
    case PORT_VM_AGREED:
        return REFUSAL_NONE;
    case PORT_VM_NATIVE:
        return REFUSAL_NATIVE;
    case PORT_VM_NO_AGENT:
        return REFUSAL_NO_AGENT;
    case PORT_VM_OLD_AGENT:
        return REFUSAL_OLD_AGENT;
    case PORT_VM_QP_BUSY:
        return REFUSAL_QP_BUSY;
    case PORT_VM_PEER_AWAY:
        return REFUSAL_PEER_AWAY;
    case PORT_VM_OVER_QUOTA:
        return REFUSAL_OVER_QUOTA;
    case PORT_VM_NO_DATABASE:
    case PORT_VM_STORING:
        return REFUSAL_NO_DATABASE;
    case PORT_VM_PORT_IN_USE:
        return REFUSAL_PORT_IN_USE;
    case PORT_VM_PORT_DOWN:
        return REFUSAL_PORT_DOWN;
    case PORT_VM_NO_ROCE:
        return REFUSAL_NO_ROCE;
    case PORT_VM_HOST_UNFIT:
        return REFUSAL_HOST_UNFIT;
    case PORT_VM_OTHER_TERMS:
        return REFUSAL_OTHER_TERMS;
    case PORT_VM_NO_RETURN:
        return REFUSAL_NO_RETURN;
    default:
        return REFUSAL_NEW_AGENT;
    }
}

/* Does the agent name a QP, peer, host or cause with its answer? */
bool
refusal_has_detail(enum refusal refusal)
{
    return refusal == REFUSAL_QP_BUSY || refusal == REFUSAL_PEER_AWAY
           || refusal == REFUSAL_PORT_IN_USE || refusal == REFUSAL_HOST_UNFIT
           || refusal == REFUSAL_OTHER_TERMS || refusal == REFUSAL_NO_RETURN;
}

static const char *const explanations[N_VM_REFUSALS] = {
    [REFUSAL_NONE] = "nothing is refused",
    [REFUSAL_NATIVE] =
        "in native mode the HCA owns its QP numbers and keys; shut the VM "
        "down first",
    [REFUSAL_NO_AGENT] = "the agent does not answer; start ovs-pvrdmad",
    [REFUSAL_OLD_AGENT] =
        "the agent is too old; restart ovs-pvrdmad after its upgrade",
    [REFUSAL_NEW_AGENT] =
        "the agent refuses for a reason that this release does not know; see "
        "its log",
    [REFUSAL_QP_BUSY] =
        "a QP cannot leave its HCA, or is changing its path; see pvrdma/show, "
        "and pvrdma/trace for a software path",
    [REFUSAL_PEER_AWAY] =
        "a peer could not be reached again; start the agent of its host and "
        "the cluster database, and pin no pair to hca",
    [REFUSAL_OVER_QUOTA] =
        "the port's max-qp, max-cq or max-mr is below what was granted "
        "already; raise it",
    [REFUSAL_NO_DATABASE] = "the cluster database does not answer; start it",
    [REFUSAL_PORT_IN_USE] =
        "its port is in use on another host, or that host's agent or the "
        "cluster database is away; see pvrdma-ctl show, and stop any other "
        "copy of the VM",
    [REFUSAL_PORT_DOWN] =
        "its port is down here; see pvrdma/show, and name both hosts with "
        "\"pvrdma-ctl port-set SWITCH PORT host=h1,h2\"",
    [REFUSAL_NO_ROCE] =
        "it would lose path roce; give this host a roce uplink with the "
        "source's MTU, and run pvrdma-vm as the VMs' user",
    [REFUSAL_HOST_UNFIT] =
        "this host cannot serve its connections; mend that, or choose another "
        "host",
    [REFUSAL_OTHER_TERMS] =
        "it would lose a setting of its port; make that on all of the port's "
        "hosts, or with \"pvrdma-ctl port-set\"",
    [REFUSAL_NO_RETURN] = "it could not leave its destination again",
    [REFUSAL_PENDING] = "the agent has yet to answer; wait",
    [REFUSAL_MIGRATING] = "the VM is being migrated; reload after that",
    [REFUSAL_NO_DRIVER] =
        "the guest has no driver on the vhost-user-fs device; run \"modprobe "
        "virtiofs\" in it",
    [REFUSAL_NOT_STOPPED] =
        "QEMU has not stopped the VM; report this as a bug",
    [REFUSAL_OCCUPIED] =
        "this QEMU's device cannot take a state now; load the VM into a new "
        "QEMU",
    [REFUSAL_NO_JOURNAL] = "it has no journal; shut the VM down first",
    [REFUSAL_REPLACED] =
        "its device was replaced meanwhile; let the VM run, and try again",
    [REFUSAL_IOMMU] =
        "it has a virtual IOMMU, or no shared RAM; boot the guest with "
        "iommu=pt or without the IOMMU",
    [REFUSAL_NO_LOG] =
        "the device has no dirty log for what it wrote before the guest "
        "loaded virtiofs; try again",
    [REFUSAL_NO_QTEST] =
        "QEMU has no qtest connection to the device; start it with all that "
        "--print --migratable gives",
    [REFUSAL_VECTOR_CHANGES] =
        "the guest was changing or had masked an interrupt vector, and QEMU "
        "left no time to read it; try again, or set the capability "
        "pause-before-switchover, or stop the VM first",
    [REFUSAL_TOO_LARGE] =
        "its state and what peers wrote during its pause exceed 2 GiB; try "
        "again with less traffic",
    [REFUSAL_NO_MEMORY] =
        "the host has no memory for its state; free some, and try again",
    [REFUSAL_LACKS_RAM] =
        "it lacks shared RAM that it had; give QEMU the same memory, with "
        "share=on",
    [REFUSAL_IMAGE] = "its state does not fit this device",
};

/* Returns cause and remedy. */
const char *
refusal_explain(enum refusal refusal)
{
    return explanations[refusal];
}
