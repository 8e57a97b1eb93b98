/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/probe.h"

#include <errno.h>
#include <stdio.h>

#include "base/clock.h"
#include "gateway/dial.h"

/* Each is NULL unless an attempt has come so far. */
static struct rdma_cm_id *id;
static struct ibv_pd *pd;
static struct ibv_cq *cq;

static uint64_t began_ns;       /* Of the present step. */

static void
stop(void)
{
    if (id && id->qp) {
        rdma_disconnect(id);
        rdma_destroy_qp(id);
    }
    if (cq) {
        ibv_destroy_cq(cq);
    }
    if (pd) {
        ibv_dealloc_pd(pd);
    }
    if (id) {
        rdma_destroy_id(id);
    }
    id = NULL;
    pd = NULL;
    cq = NULL;
}

/* Ends the last attempt, and begins that of 'probe', if any, by 'route'. */
void
probe_start(struct rdma_event_channel *channel,
            const struct gateway_probe *probe,
            const struct gateway_route *route,
            struct gateway_progress *progress)
{
    stop();
    *progress = (struct gateway_progress) { .serial = probe->serial };
    began_ns = clock_now_ns();
    if (!probe->serial) {
        return;
    }
    if (!route) {
        snprintf(progress->failure, sizeof progress->failure,
                 "the gateway has no route to it; see pvrdma/trace");
    } else if (rdma_create_id(channel, &id, NULL, RDMA_PS_TCP)
               || dial_begin(id, route, probe->port, 0)) {
        snprintf(progress->failure, sizeof progress->failure,
                 DIAL_BEGIN_FAILURE, strerror(errno));
        stop();
    }
}

bool
probe_owns(const struct rdma_cm_id *other)
{
    return other == id;
}

/* Returns nonzero with errno set if it fails. */
static int
connect_queue(void)
{
    uint8_t data[NVME_PRIVATE_SIZE];

    pd = ibv_alloc_pd(id->verbs);
    cq = pd ? ibv_create_cq(id->verbs, 2, NULL, NULL, 0) : NULL;

    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC,
        .cap = { .max_send_wr = 1, .max_recv_wr = 1, .max_send_sge = 1,
                 .max_recv_sge = 1 },
    };
    nvme_encode_admin_request(data);
    return !cq || rdma_create_qp(id, pd, &init) || dial_connect(id, data);
}

void
probe_handle_event(const struct rdma_cm_event *event,
                   struct gateway_progress *progress)
{
    static const enum rdma_cm_event_type successes[GATEWAY_N_STEPS] = {
        RDMA_CM_EVENT_ADDR_RESOLVED, RDMA_CM_EVENT_ROUTE_RESOLVED,
        RDMA_CM_EVENT_ESTABLISHED,
    };
    uint64_t now_ns = clock_now_ns();

    if (event->event != successes[progress->n_done]) {
        dial_explain(event, progress->failure);
        stop();
        return;
    }
    progress->step_us[progress->n_done++]
        = (now_ns - began_ns) / CLOCK_NS_PER_US;
    began_ns = now_ns;
    if (progress->n_done == GATEWAY_N_STEPS) {
        stop();
    } else if (progress->n_done == GATEWAY_STEP_ROUTE
               ? rdma_resolve_route(id, DIAL_RESOLVE_MS) : connect_queue()) {
        snprintf(progress->failure, sizeof progress->failure,
                 "the adapter refuses the step: %s", strerror(errno));
        stop();
    }
}
