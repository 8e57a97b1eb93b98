/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The causes of failed work requests and of error events, for the log.
 *
 * The guest gets only a status or an event number, and its provider drops even
 * the vendor's error code.  Nothing here is in the data path. */

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "frontend/vm/vm-private.h"
#include "verbs/qp.h"

#define N_OF(ARRAY) (sizeof (ARRAY) / sizeof (ARRAY)[0])

/* Logs why a work request of 'qp' cannot be executed.  Returns false. */
bool
vm_explain_malformed(const struct vm_qp *qp, const char *format, ...)
{
    char cause[VM_PROBLEM_SIZE];
    va_list args;

    va_start(args, format);
    vsnprintf(cause, sizeof cause, format, args);
    va_end(args);
    vm_log_guest_error(qp->up.dev, "QP %#"PRIx32": refusing a work request: "
                       "%s", vm_qp_number(qp), cause);
    return false;
}

/* The same for a send with an 'opcode' that the device does not execute. */
bool
vm_explain_opcode(const struct vm_qp *qp, uint32_t opcode)
{
    static const char *const of_programs[] = {
        [ABI_PROGRAM_WR_LOCAL_INV] = " (IBV_WR_LOCAL_INV)",
        [ABI_PROGRAM_WR_BIND_MW] = " (IBV_WR_BIND_MW)",
    };
    const char *name = qp->up.context && opcode < N_OF(of_programs)
                       ? of_programs[opcode] : NULL;

    return vm_explain_malformed(qp, "%s has no opcode %"PRIu32"%s",
                                qp->type != ABI_QP_RC ? "a datagram QP"
                                : qp->up.context ? "a program's QP"
                                : "the device", opcode, name ? name : "");
}

/* The core has refused 'wqe', which the device had decoded for 'qp'. */
void
vm_explain_refused_send(const struct vm_qp *qp, const struct swqe *wqe)
{
    uint64_t length = 0;

    for (uint32_t i = 0; i < wqe->n_sge; i++) {
        length += wqe->sge[i].length;
    }
    if (qp->type == ABI_QP_UD && wqe->to.qpn > CHAN_QPN_MASK) {
        vm_explain_malformed(qp, "its remote QP number %#"PRIx32" has more "
                             "than 24 bits", wqe->to.qpn);
    } else if (length < sizeof(uint64_t)) {
        vm_explain_malformed(qp, "an atomic operation needs 8 bytes for its "
                             "result, and its SGEs have %"PRIu64, length);
    } else {
        vm_explain_malformed(qp, "its %"PRIu64" bytes exceed the port's %s",
                             length, qp->type == ABI_QP_UD ? "active_mtu"
                                                           : "max_msg_sz");
    }
}

/* Logs 'event' of 'object' if it reports an error that no completion does. */
void
vm_explain_event(const struct vm_object *object, enum device_event event)
{
    if (event == EVENT_CQ_ERR) {
        vm_log_guest_error(object->dev, "CQ %"PRIu32": it has overflowed, or "
                           "its ring has an impossible index or no memory; "
                           "its QPs are in the error state", object->handle);
    } else if (event == EVENT_SRQ_ERR) {
        vm_log_guest_error(object->dev, "SRQ %"PRIu32": its ring has an "
                           "impossible index or no memory; its QPs fail",
                           object->handle);
    }
}
