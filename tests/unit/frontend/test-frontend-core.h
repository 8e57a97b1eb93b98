/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TEST_FRONTEND_CORE_H
#define TEST_FRONTEND_CORE_H 1

/* A verbs core that only takes notes, for the front end's tests.
 *
 * It holds objects, carries nothing, and does as 'fake' says.  Completions
 * and events come when a test calls fake_complete() and fake_event(). */

#include "frontend.h"
#include "wire/port-msg-cm.h"

struct fake {
    int open_error;             /* What device_open() returns. */
    int n_open;                 /* Devices open now. */
    int n_pds, n_mrs, n_mws, n_ahs;     /* Objects now... */
    int n_cqs, n_qps, n_srqs;
    int n_attached;             /* mcast_attach() less mcast_detach(). */
    uint32_t n_committed;       /* Requests that were posted. */
    uint32_t n_rq_posted;       /* rq_posted() calls. */
    uint32_t modify_mask;       /* Of the last qp_modify(). */
    uint64_t bad_wr_id;         /* That sq_check() refuses; 0: none. */
};

extern struct fake fake;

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

void fake_set_forked(struct ibv_context *, bool);
bool fake_lane_is_held(void);

#endif /* tests/unit/frontend/test-frontend-core.h */
