/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/refusal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/complain.h"
#include "verbs/device-private.h"

/* Counts a refusal of 'kind' that the caller's caller explains. */
void
refusal_count(struct device *device, enum counters_refusal kind)
{
    spin_lock(&device->refusals_lock);
    if (device->refusals_page) {
        atomic_fetch_add_explicit(&device->refusals_page->n_refusals[kind], 1,
                                  memory_order_relaxed);
    }
    spin_unlock(&device->refusals_lock);
}

/* Counts in 'page' from now on.  The previous page may then be unmapped. */
void
refusal_set_page(struct device *device, struct counters_head *page)
{
    spin_lock(&device->refusals_lock);
    device->refusals_page = page;
    spin_unlock(&device->refusals_lock);
}

/* Reports a refusal of 'kind', with the formatted cause and remedy. */
void
refusal_report(struct device *device, enum counters_refusal kind,
               const char *format, ...)
{
    char text[400];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    refusal_count(device, kind);
    complain(device->attr.port, "%s", text);
    if (kind == REFUSAL_PINNED) {
        refusal_set_hca_problem(device, text);
    }
}

/* Whether the front end passes on what refusal_set_hca_problem() gets. */
bool
refusal_hears_hca_problems(const struct device *device)
{
    return device->ops && device->ops->hca_problem;
}

/* Tells the front end what keeps the endpoint from using the HCA fully.  An
 * empty 'text' withdraws that. */
void
refusal_set_hca_problem(struct device *device, const char *text)
{
    if (refusal_hears_hca_problems(device)) {
        device->ops->hca_problem(device->aux, text);
    }
}

/* Reports that 'action' failed because the process lacks the resource that
 * 'error' stands for. */
void
refusal_report_resource(struct device *device, const char *action, int error)
{
    refusal_count(device, error == EMFILE || error == ENFILE
                          ? REFUSAL_DESCRIPTORS : REFUSAL_MEMORY);
    complain_resource(device->attr.port, action, error);
}

/* Reports that an object that needs a lease of 'kind' was not created: 'error'
 * is ENOMEM if the agent refused the lease, EAGAIN if it did not answer.  The
 * device's mutex is held. */
void
refusal_report_lease(struct device *device, uint32_t kind, int error)
{
    static const struct {
        enum counters_refusal refusal;
        const char *objects;
        const char *option;
    } limits[N_LEASE_KINDS] = {
        [PORT_LEASE_QP] = { REFUSAL_QPS, "queue pairs", "max-qp" },
        [PORT_LEASE_CQ] = { REFUSAL_CQS, "completion queues", "max-cq" },
        [PORT_LEASE_MR] = { REFUSAL_MRS, "memory regions and windows",
                            "max-mr" },
    };

    if (error == EAGAIN) {
        refusal_report(device, limits[kind].refusal,
                       "cannot create more %s: the agent does not answer; "
                       "check that ovs-pvrdmad runs", limits[kind].objects);
    } else if (kind == PORT_LEASE_QP
               && device->quotas[kind].granted + LEASE_MAX_QPNS
                  > device->n_rows
               && device->n_rows >= COUNTERS_MAX_ROWS) {
        refusal_report(device, REFUSAL_QPS,
                       "a context can have %u queue pairs; destroy some, or "
                       "%s", (unsigned int) device->n_rows,
                       device->attach.is_vm
                       ? "upgrade ovs-pvrdmad, which then gives a VM more"
                       : "open another context");
    } else {
        refusal_report(device, limits[kind].refusal,
                       "the port's programs have as many %s as they may; "
                       "destroy some, or raise options:%s of its Interface",
                       limits[kind].objects, limits[kind].option);
    }
}

/* Reports that a QP has no path to its peer, for the agent's 'reason', of at
 * most PORT_MSG_REASON_SIZE bytes.  The device's mutex is held. */
void
refusal_report_path(struct device *device, const char *reason)
{
    const int size = PORT_MSG_REASON_SIZE;

    if (port_reason_is_limit(reason)) {
        refusal_report(device, REFUSAL_CHANNELS,
                       "cannot reach a peer: %.*s%s", size, reason,
                       strncmp(reason, PORT_REASON_PEER_FULL, size) ? ""
                       : "; the peer's process is out of descriptors or "
                         "memory: raise its limits (\"ulimit -n\")");
    } else if (!device->attr.up) {
        refusal_report(device, REFUSAL_PATHS, REFUSAL_PORT_DOWN);
    } else {
        refusal_report(device, REFUSAL_PATHS,
                       "cannot reach a peer: %.*s; \"ovs-appctl -t "
                       "ovs-pvrdmad pvrdma/trace\" names the rule", size,
                       reason);
    }
}
