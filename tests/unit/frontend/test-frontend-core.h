/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TEST_FRONTEND_CORE_H
#define TEST_FRONTEND_CORE_H 1

/* The front end's tests run on the real core, with the tests' agent.
 *
 * Their QPs have no peer, so requests stay in the queues, where a test looks
 * at them.  Completions and events come when a test calls fake_complete() and
 * fake_event().  Connection messages end at test-frontend-cm-core.c. */

#include "frontend.h"
#include "support/fake-agent/fake-agent.h"
#include "wire/port-msg-cm.h"

extern struct fake_agent *agent;

/* Connection messages. */
struct fake_cm {
    struct device *device;      /* That was heard of last. */
    struct {
        const struct device *device;
        uint32_t number;
        bool listens;
    } services[16];             /* To be had. */
    unsigned int n_services;
    unsigned int n_refused;     /* Services, from now on. */
    struct port_msg_cm said;    /* Last. */
    unsigned int n_said;
};

extern struct fake_cm fake_cm;

void fake_complete(struct ibv_cq *, const struct wc *);
void fake_cm_say(struct device *, const struct port_msg_cm *);
bool fake_cm_look(void);
void fake_event(struct ibv_context *, enum device_event, void *core_object);

/* test-frontend-main.c */
struct ibv_context *test_open(void);
void test_raise_qp(struct ibv_qp *, enum ibv_qp_state);
uint32_t test_n_posted(struct ibv_qp *);
bool test_lane_is_held(struct ibv_qp *);

/* Suites. */
void test_add_objects(void);
void test_add_events(void);
void test_add_post(void);
void test_add_mw(void);
void test_add_extended(void);
void test_add_ud(void);
void test_add_cm(void);
void test_add_cm_kernel(void);
void test_add_cm_listen(void);

#endif /* tests/unit/frontend/test-frontend-core.h */
