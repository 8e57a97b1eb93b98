/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QP 1, on which the guest's connection manager talks.
 *
 * It is no QP of the core.  The device reads its MADs itself and gives them to
 * the proxy (cm-proxy.h), which reaches peers through the agents.  Linux names
 * the buffers of QP 1 by the DMA region of its domain; no other key is
 * taken. */

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "endpoint/cm.h"
#include "frontend/vm/net/cm-proxy.h"
#include "frontend/vm/vm-private.h"
#include "verbs/cq.h"
#include "verbs/qp.h"
#include "wire/grh.h"
#include "wire/port-msg-cm.h"

/* Peers' messages that may wait for the main loop.  Peers repeat those that
 * are dropped. */
#define MAX_INBOX 1024

#define HOP_LIMIT 64

/* Offsets in a MAD's header (IBTA 13.4.3). */
#define MAD_CLASS 1
#define MAD_ATTRIBUTE 16

#define GSI_DUE_AGAIN 1U
#define GSI_DUE_NEW_AGENT 2U
#define GSI_DUE_DOORBELL 4U

struct gsi_message {
    struct list node;           /* In the inbox. */
    struct port_msg_cm msg;
};

/* A work request with room for its SGEs. */
union gsi_wqe {
    struct swqe send;
    struct rwqe recv;
    uint8_t room[sizeof(struct swqe) + WR_MAX_SGE * sizeof(struct sge)];
};

static void
complete(struct vm_cq *cq, struct wc result)
{
    result.qp_num = VM_GSI;
    cq_push(cq->core, NULL, &result, result.status != WC_SUCCESS);
}

/* Copies 'size' bytes between 'data' and the SGEs of a request on 'qp'.
 * Returns the status of the completion. */
static enum wc_status
copy_sges(const struct vm_qp *qp, const struct sge *sge, uint32_t n_sge,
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

/* Returns the guest's GID that the port has at 'index', or NULL. */
static const uint8_t *
own_gid_of(const struct vm_device *dev, uint8_t index)
{
    for (uint32_t i = 0; i < VM_N_GIDS; i++) {
        if (vm_port_gid(dev, i) == index) {
            return dev->gids[i];
        }
    }
    return NULL;
}

static void
send_mad(struct vm_qp *qp, const struct swqe *wqe)
{
    struct vm_device *dev = qp->up.dev;
    uint8_t mad[CM_PROXY_MAD_SIZE];
    enum wc_status status = qp->attr.state == QPS_ERR ? WC_WR_FLUSH_ERR
                            : wqe->opcode != WR_SEND ? WC_LOC_QP_OP_ERR
                            : copy_sges(qp, wqe->sge, wqe->n_sge, mad,
                                        sizeof mad, false);

    if (status || qp->sig_all || wqe->flags & WR_SIGNALED) {
        complete(qp->send_cq, (struct wc) { .wr_id = wqe->wr_id,
                                            .status = status,
                                            .opcode = WC_SEND });
    }
    const uint8_t *own_gid = status ? NULL
                                    : own_gid_of(dev, wqe->to.sgid_index);
    if (own_gid && wqe->to.qpn != VM_GSI) {
        vm_explain_malformed(qp, "a MAD goes to QP 1, and not to QP %#"PRIx32,
                             wqe->to.qpn);
    } else if (own_gid && !vm_roce_send_mad(dev, wqe, own_gid, mad)
               && !cm_proxy_from_guest(dev->gsi.proxy, mad, own_gid,
                                       wqe->to.dgid)) {
        vm_explain_malformed(qp, "the device carries no MAD of class %u with "
                             "attribute %#x", mad[MAD_CLASS],
                             mad[MAD_ATTRIBUTE] << 8 | mad[MAD_ATTRIBUTE + 1]);
    }
}

/* Executes the sends of QP 1, or flushes both queues in the error state. */
void
gsi_doorbell(struct vm_qp *qp)
{
    union gsi_wqe wqe;

    for (uint32_t i = 0; qp->attr.state >= QPS_RTS && i < qp->sq.n_entries
                         && vm_wqe_pull_send(qp, &wqe.send) > 0; i++) {
        send_mad(qp, &wqe.send);
    }
    for (uint32_t i = 0; qp->attr.state == QPS_ERR && i < qp->rq.n_entries
                         && vm_wqe_pull_recv(&qp->rq, 0, &wqe.recv) > 0; i++) {
        complete(qp->recv_cq, (struct wc) { .wr_id = wqe.recv.wr_id,
                                            .status = WC_WR_FLUSH_ERR,
                                            .opcode = WC_RECV });
    }
}

/* Has the main loop call gsi_doorbell().  Any thread may call. */
void
gsi_ring(struct vm_device *dev)
{
    atomic_fetch_or(&dev->gsi.due, GSI_DUE_DOORBELL);
    vm_device_wake(dev);
}

/* Changes the attributes of QP 1.  The guest's kernel checks its own
 * transitions.  Returns 0 or EINVAL. */
int
gsi_modify(struct vm_qp *qp, const struct abi_qp_attr *guest, uint32_t mask)
{
    if (mask & QP_STATE
        && command_check_limit(qp->up.dev, "qp_state", guest->state,
                               QPS_ERR)) {
        return EINVAL;
    }
    if (mask & QP_QKEY) {
        qp->attr.qkey = guest->qkey;
    }
    if (mask & QP_STATE) {
        qp->attr.state = guest->state;
        atomic_store(&qp->up.dev->gsi.flushing, guest->state == QPS_ERR);
    }
    qp->attr.port = 1;
    gsi_doorbell(qp);
    return 0;
}

/* QP 1 goes, and with it all connections of the guest. */
void
gsi_destroy(struct vm_qp *qp)
{
    qp->attr.state = QPS_RESET;
    cm_proxy_reset(qp->up.dev->gsi.proxy);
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
    complete(qp->recv_cq, (struct wc) {
        .wr_id = wqe.recv.wr_id,
        .status = copy_sges(qp, wqe.recv.sge, n_sge, data, sizeof data, true),
        .opcode = WC_RECV,
        .byte_len = sizeof data,
        .src_qp = VM_GSI,
        .wc_flags = WC_GRH,
    });
}

static void
to_peer(void *dev_, struct port_msg_cm *msg)
{
    struct vm_device *dev = dev_;

    atomic_store(&dev->gsi.wants_again, true);
    cm_send(dev->core, msg);
}

static bool
is_native_qp(void *dev_, uint32_t qpn)
{
    const struct vm_device *dev = dev_;
    const struct vm_qp *qp = id_table_lookup(&dev->qps_by_qpn, qpn);

    return qp && qp->core && qp_is_native(qp->core);
}

/* The core's callbacks run in its progress thread, with its mutex held, and
 * leave the work to gsi_run(). */

void
gsi_handle_message(void *dev_, const struct port_msg_cm *msg)
{
    struct vm_device *dev = dev_;
    struct vm_gsi *gsi = &dev->gsi;

    pthread_mutex_lock(&gsi->lock);
    struct gsi_message *m = gsi->n_inbox < MAX_INBOX ? malloc(sizeof *m)
                                                     : NULL;
    if (m) {
        m->msg = *msg;
        list_push_back(&gsi->inbox, &m->node);
        gsi->n_inbox++;
    }
    pthread_mutex_unlock(&gsi->lock);
    vm_device_wake(dev);
}

bool
gsi_handle_again(void *dev_, bool new_agent)
{
    struct vm_device *dev = dev_;

    atomic_fetch_or(&dev->gsi.due,
                    new_agent ? GSI_DUE_NEW_AGENT : GSI_DUE_AGAIN);
    vm_device_wake(dev);
    return atomic_load(&dev->gsi.wants_again);
}

static struct gsi_message *
take_message(struct vm_gsi *gsi)
{
    struct gsi_message *m = NULL;

    pthread_mutex_lock(&gsi->lock);
    if (gsi->n_inbox) {
        m = LIST_ELEMENT(gsi->inbox.next, struct gsi_message, node);
        list_remove(&m->node);
        gsi->n_inbox--;
    }
    pthread_mutex_unlock(&gsi->lock);
    return m;
}

/* Gives the proxy what the core's callbacks have left. */
void
gsi_run(struct vm_device *dev)
{
    struct vm_gsi *gsi = &dev->gsi;
    struct gsi_message *m = NULL;

    for (int i = 0; i < MAX_INBOX && (m = take_message(gsi)); i++) {
        cm_proxy_from_peer(gsi->proxy, &m->msg);
        free(m);
    }
    vm_roce_run(dev);
    unsigned int due = atomic_exchange(&gsi->due, 0);
    struct vm_qp *qp = vm_table_get(&dev->qps, VM_GSI);
    if (due & GSI_DUE_DOORBELL && qp) {
        gsi_doorbell(qp);
    }
    if (due & ~GSI_DUE_DOORBELL) {
        atomic_store(&gsi->wants_again,
                     cm_proxy_again(gsi->proxy, due & GSI_DUE_NEW_AGENT));
    }
}

/* Returns 0 or ENOMEM.  gsi_uninit() follows in either case. */
int
gsi_init(struct vm_device *dev)
{
    static const struct cm_proxy_ops ops = { gsi_deliver, to_peer,
                                             is_native_qp };

    pthread_mutex_init(&dev->gsi.lock, NULL);
    list_init(&dev->gsi.inbox);
    dev->gsi.proxy = cm_proxy_create(&ops, dev);
    return dev->gsi.proxy ? 0 : ENOMEM;
}

/* The core is closed. */
void
gsi_uninit(struct vm_device *dev)
{
    struct gsi_message *m = NULL;

    while ((m = take_message(&dev->gsi))) {
        free(m);
    }
    cm_proxy_destroy(dev->gsi.proxy);
    pthread_mutex_destroy(&dev->gsi.lock);
}
