/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <CUnit/Basic.h>

#include "support/cunit-run.h"
#include "support/qp-states.h"
#include "test-frontend-core.h"
#include "verbs/device-private.h"

struct fake_agent *agent;

/* Opens the first of our devices.  Does not return on failure: the tests
 * would have nothing to test. */
struct ibv_context *
test_open(void)
{
    struct ibv_device **list = ibv_get_device_list(NULL);
    struct ibv_context *context = list ? ibv_open_device(list[0]) : NULL;

    if (!context) {
        abort();
    }
    ibv_free_device_list(list);
    return context;
}

/* Takes 'qp' on to 'state'.  A connected one waits for ever for its peer, and
 * in IBV_QPS_SQD none executes a request. */
void
test_raise_qp(struct ibv_qp *qp, enum ibv_qp_state state)
{
    union ibv_gid gid;

    fake_agent_gid(FAKE_AGENT_PORTS - 1, gid.raw);
    struct ibv_qp_attr attr = qp_usual_attr(gid, 0x1234);
    attr.timeout = 0;
    CU_ASSERT_FATAL(!qp_raise(qp, attr, qp->state + 1, state));
}

uint32_t
test_n_posted(struct ibv_qp *qp)
{
    return fe_qp(qp)->core->sq.head;
}

/* The progress thread holds it for moments only. */
bool
test_lane_is_held(struct ibv_qp *qp)
{
    const struct lane *lane = atomic_load(&fe_qp(qp)->core->lane);

    for (int i = 0; i < 5000; i++) {
        if (!atomic_load(&lane->lock.taken)) {
            return false;
        }
        usleep(1000);
    }
    return true;
}

void
fake_complete(struct ibv_cq *cq, const struct wc *wc)
{
    cq_push(fe_cq(cq)->core, NULL, wc, false);
}

/* 'event' happens to 'object', of the core. */
void
fake_event(struct ibv_context *context, enum device_event event, void *object)
{
    device_event(fe_context(context)->core, event, object);
}

int
main(void)
{
    char *ports;

    agent = fake_agent_create();
    fake_agent_use_ipv4(agent);
    if (asprintf(&ports, "%s:relative:%s", fake_agent_dir(agent, 0),
                 fake_agent_dir(agent, 1)) < 0) {
        return EXIT_FAILURE;
    }
    setenv("PVRDMA_PORTS", ports, 1);
    free(ports);
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }
    test_add_objects();
    test_add_events();
    test_add_post();
    test_add_mw();
    test_add_extended();
    test_add_ud();
    test_add_cm();
    test_add_cm_kernel();
    test_add_cm_listen();
    int status = cunit_run();
    fake_agent_destroy(agent);
    return status;
}
