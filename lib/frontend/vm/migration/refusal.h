/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_REFUSAL_H
#define FRONTEND_VM_MIGRATION_REFUSAL_H 1

/* Why a VM cannot be saved or loaded, or its device reloaded.
 * ===========================================================
 *
 * Place: life-cycle.c and the actions of vm-life.c return these.  They are not
 * stored or sent; wire/port-msg-vm.h has the agent's answers.
 *
 * Thread-safety: no state. */

enum refusal {
    REFUSAL_NONE,
    REFUSAL_PENDING,            /* The agent has yet to answer (quiesce.h). */

    /* The agent's answers. */
    REFUSAL_NATIVE,
    REFUSAL_NO_AGENT,
    REFUSAL_OLD_AGENT,
    REFUSAL_NEW_AGENT,
    REFUSAL_QP_BUSY,
    REFUSAL_PEER_AWAY,
    REFUSAL_OVER_QUOTA,
    REFUSAL_NO_DATABASE,
    REFUSAL_PORT_IN_USE,
    REFUSAL_PORT_DOWN,
    REFUSAL_NO_ROCE,
    REFUSAL_HOST_UNFIT,
    REFUSAL_OTHER_TERMS,
    REFUSAL_NO_RETURN,

    /* The state of the life cycle. */
    REFUSAL_MIGRATING,
    REFUSAL_NO_DRIVER,
    REFUSAL_NOT_STOPPED,
    REFUSAL_OCCUPIED,

    /* The device's own. */
    REFUSAL_NO_JOURNAL,
    REFUSAL_REPLACED,
    REFUSAL_IOMMU,
    REFUSAL_NO_LOG,
    REFUSAL_NO_QTEST,
    REFUSAL_VECTOR_CHANGES,
    REFUSAL_TOO_LARGE,
    REFUSAL_NO_MEMORY,
    REFUSAL_LACKS_RAM,
    REFUSAL_IMAGE,              /* image.c has logged what is wrong. */

    N_VM_REFUSALS
};

enum refusal refusal_of_answer(int answer);
bool refusal_has_detail(enum refusal);
const char *refusal_explain(enum refusal);

#endif /* lib/frontend/vm/migration/refusal.h */
