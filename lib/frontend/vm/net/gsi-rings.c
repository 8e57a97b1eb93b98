/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/gsi-rings.h"

#include <string.h>

#include "frontend/vm/net/cm-proxy.h"
#include "wire/grh.h"

#define HOP_LIMIT 64

void
gsi_complete(struct vm_cq *cq, struct wc result)
{
    result.qp_num = VM_GSI;
    cq_push(cq->core, NULL, &result, result.status != WC_SUCCESS);
}

/* Copies 'size' bytes between 'data' and the SGEs of a request on 'qp'.
 * Returns the status of the completion. */
enum wc_status
gsi_copy(const struct vm_qp *qp, const struct sge *sge, uint32_t n_sge,
         uint8_t *data, size_t size, bool to_guest)
{
    const struct bus *bus = &qp->up.dev->memory.bus;

    for (uint32_t i = 0; i < n_sge && size; i++) {
        size_t n = sge[i].length < size ? sge[i].length : size;

        if (!qp->pd->dma_key || sge[i].lkey != qp->pd->dma_key
            || !(to_guest ? guest_memory_write(bus, sge[i].addr, data, n)
                          : guest_memory_read(bus, sge[i].addr, data, n))) {
            return WC_LOC_PROT_ERR;
        }
        data += n;
        size -= n;
    }
    return size ? WC_LOC_LEN_ERR : WC_SUCCESS;
}

/* Gives 'mad' to the guest.  It is lost if no receive is posted. */
void
gsi_deliver(void *dev_, const uint8_t *mad, const uint8_t own_gid[16],
            const uint8_t peer_gid[16])
{
    static const uint8_t ipv4[12] = { [10] = 0xff, [11] = 0xff };
    struct vm_device *dev = dev_;
    struct vm_qp *qp = vm_table_get(&dev->qps, VM_GSI);
    uint8_t data[GRH_SIZE + CM_PROXY_MAD_SIZE];
    union gsi_wqe wqe;

    if (!qp || qp->attr.state < QPS_RTR || qp->attr.state == QPS_ERR) {
        return;
    }
    uint32_t max_sge = qp->attr.cap.max_recv_sge;
    if (vm_wqe_pull_recv(&qp->rq, max_sge, &wqe.recv) <= 0) {
        return;
    }

    struct grh grh = { .v2 = dev->caps.gid_types == ABI_GID_ROCE_V2,
                       .hop_limit = HOP_LIMIT };
    memcpy(grh.sgid, peer_gid, sizeof grh.sgid);
    memcpy(grh.dgid, own_gid, sizeof grh.dgid);
    grh_encode(data, &grh, CM_PROXY_MAD_SIZE, false);
    memcpy(data + GRH_SIZE, mad, CM_PROXY_MAD_SIZE);
    dev->gsi.network = !grh.v2 ? ABI_NETWORK_ROCE_V1
                       : memcmp(peer_gid, ipv4, sizeof ipv4) != 0
                       ? ABI_NETWORK_IPV6 : ABI_NETWORK_IPV4;

    uint32_t n_sge = wqe.recv.n_sge <= max_sge ? wqe.recv.n_sge : 0;
    gsi_complete(qp->recv_cq, (struct wc) {
        .wr_id = wqe.recv.wr_id,
        .status = gsi_copy(qp, wqe.recv.sge, n_sge, data, sizeof data, true),
        .opcode = WC_RECV,
        .byte_len = sizeof data,
        .src_qp = VM_GSI,
        .wc_flags = WC_GRH,
    });
}
