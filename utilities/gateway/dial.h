/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_DIAL_H
#define GATEWAY_DIAL_H 1

/* The steps of rdma_cm towards an array.
 * ======================================
 *
 * Place: connections.c takes them for a guest, and probe.c for an operator. */

#include <rdma/rdma_cma.h>

#include "gateway/nvme.h"
#include "wire/gateway-msg.h"

#define DIAL_RESOLVE_MS 10000
#define DIAL_MAX_RETRIES 7
#define DIAL_TEXT_SIZE 160

/* For the strerror() of dial_begin(). */
#define DIAL_BEGIN_FAILURE \
    "cannot use the adapter's address (%s); load rdma_ucm, and let the VMs' " \
    "user open /dev/infiniband/*"

union dial_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

union dial_address dial_make_address(const uint8_t gid[16], uint16_t port);
int dial_begin(struct rdma_cm_id *, const struct gateway_route *,
               uint16_t port, uint8_t traffic_class);
int dial_connect(struct rdma_cm_id *, const uint8_t data[NVME_PRIVATE_SIZE]);
const char *dial_explain(const struct rdma_cm_event *,
                         char text[DIAL_TEXT_SIZE]);

#endif /* gateway/dial.h */
