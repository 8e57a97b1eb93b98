/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TEST_FRONTEND_CM_H
#define TEST_FRONTEND_CM_H 1

/* What the suites of rdma_cm have in common: see test-frontend-cm.c. */

#include "test-frontend-core.h"

#include <stddef.h>
#include <stdint.h>

#include <rdma/rdma_user_cm.h>

#include "wire/cm-msg.h"
#include "wire/port-msg-cm.h"

#define SERVICE (RDMA_PS_TCP << 16 | 7000)
#define PEER_NUMBER 77

/* As enum rdma_cm_event_type. */
enum { ADDR_RESOLVED, ROUTE_RESOLVED = 2, CONNECT_REQUEST = 4,
       CONNECT_RESPONSE, UNREACHABLE = 7, REJECTED, ESTABLISHED,
       DISCONNECTED, MULTICAST_JOIN = 12, TIMEWAIT_EXIT = 15, USER = 18 };

int open_channel(void);
int command(int fd, uint32_t number, const void *cmd, size_t size, size_t out);
uint32_t create_id(int fd, uint64_t uid);
uint32_t destroy_id(int fd, uint32_t id);
struct rdma_ucm_event_resp take_event(int fd, uint32_t event);
struct rdma_ucm_query_route_resp query_route(int fd, uint32_t id);
void assert_no_event(int fd);
void resolve_route(int fd, uint32_t id);
struct port_msg_cm make_msg(enum cm_msg_kind, uint32_t number);
struct cm_msg last_said(void);

#endif /* tests/unit/frontend/test-frontend-cm.h */
