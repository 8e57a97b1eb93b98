/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_GSI_RINGS_H
#define FRONTEND_VM_NET_GSI_RINGS_H 1

/* The rings and buffers of QP 1.
 * ==============================
 *
 * Place: gsi.c takes the guest's MADs from here.  The proxy and vm-roce.c
 * deliver those of peers.
 *
 * Thread-safety: the device's thread.
 *
 * Trust: Linux names the buffers of QP 1 by the DMA region of its domain; no
 * other key is taken. */

#include "frontend/vm/vm-private.h"
#include "verbs/cq.h"
#include "verbs/qp.h"

/* A work request with room for its SGEs. */
union gsi_wqe {
    struct swqe send;
    struct rwqe recv;
    uint8_t room[sizeof(struct swqe) + WR_MAX_SGE * sizeof(struct sge)];
};

void gsi_complete(struct vm_cq *, struct wc result);
enum wc_status gsi_copy(const struct vm_qp *, const struct sge *,
                        uint32_t n_sge, uint8_t *data, size_t size,
                        bool to_guest);
void gsi_deliver(void *dev, const uint8_t *mad, const uint8_t own_gid[16],
                 const uint8_t peer_gid[16]);

#endif /* lib/frontend/vm/net/gsi-rings.h */
