/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TESTS_SYSTEM_LIB_CM_ECHO_H
#define TESTS_SYSTEM_LIB_CM_ECHO_H 1

/* An echo service over librdmacm's synchronous endpoints.
 *
 * The endpoints use librdmacm's own context and PD.  Every function ends the
 * process with status 1 and a message if a call fails. */

#include <stdbool.h>
#include <stdint.h>

#include <rdma/rdma_cma.h>

#define CHECK(CONDITION) echo_check(CONDITION, #CONDITION, __FILE__, __LINE__)
void echo_check(bool ok, const char *text, const char *file, int line);

/* One end of a connection. */
struct echo {
    struct rdma_cm_id *id;      /* With its QP and CQs. */
    struct ibv_mr *mr;          /* Of 'received'. */
    uint64_t received;          /* The last message. */
};

struct rdma_cm_id *echo_listen(const char *ip, const char *port,
                               enum ibv_qp_type);
void *echo_serve(void *listener);

struct echo *echo_connect(const char *ip, const char *port, enum ibv_qp_type);
void echo_ping(struct echo *);
void echo_close(struct echo *);

#endif /* tests/system/lib/cm-echo.h */
