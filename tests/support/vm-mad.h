/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_VM_MAD_H
#define SUPPORT_VM_MAD_H 1

/* The played kernel's CM MADs.
 * ============================
 *
 * The messages of an RC connection by rdma_cm (IBTA 12.6 and A11.4), without
 * the device's encoder.
 *
 * Place: below vm-kernel.h. */

#include <stdbool.h>
#include <stdint.h>

#define DRV_MAD_SIZE 256
#define DRV_MAD_MAX_PRIVATE 196

#define DRV_REJ_INVALID_SERVICE_ID 8
#define DRV_REJ_CONSUMER 28

enum drv_mad_kind {
    DRV_MAD_REQ = 0x10,
    DRV_MAD_REJ = 0x12,
    DRV_MAD_REP = 0x13,
    DRV_MAD_RTU = 0x14,
    DRV_MAD_DREQ = 0x15,
    DRV_MAD_DREP = 0x16,
};

/* A message in host byte order. */
struct drv_mad {
    /* All kinds; a REQ has no 'remote_id'. */
    uint64_t kind, tid, local_id, remote_id;

    /* REQ and REP.  A DREQ has the receiver's 'qpn'. */
    uint64_t guid, qpn, psn, responder_resources, initiator_depth;
    uint64_t flow_control, rnr_retry_count;

    /* REQ. */
    uint64_t service_id, port, retry_count, path_mtu, ack_timeout;
    uint64_t traffic_class;
    uint8_t sgid[16], dgid[16];

    /* REJ. */
    uint64_t reason;

    /* REQ, REP and REJ: the consumer's data. */
    uint8_t private_data[DRV_MAD_MAX_PRIVATE];
};

void vm_mad_encode(const struct drv_mad *, uint8_t raw[DRV_MAD_SIZE]);
bool vm_mad_decode(const uint8_t raw[DRV_MAD_SIZE], struct drv_mad *);

#endif /* tests/support/vm-mad.h */
