/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QP 1, on which the guest's connection manager talks.
 *
 * It is no QP of the core.  The device reads its MADs itself and gives them to
 * the proxy (cm-proxy.h), which reaches peers through the agents. */

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "endpoint/cm.h"
#include "frontend/vm/net/cm-proxy.h"
#include "frontend/vm/net/gsi-rings.h"
#include "frontend/vm/vm-private.h"
#include "verbs/qp.h"
#include "wire/port-msg-cm.h"

/* Peers' messages that may wait for the main loop.  Peers repeat those that
 * are dropped. */
#define MAX_INBOX 1024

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
                            : gsi_copy(qp, wqe->sge, wqe->n_sge, mad,
                                       sizeof mad, false);

    if (status || qp->sig_all || wqe->flags & WR_SIGNALED) {
        gsi_complete(qp->send_cq, (struct wc) { .wr_id = wqe->wr_id,
                                                .status = status,
                                                .opcode = WC_SEND });
    }
    const uint8_t *own_gid = status ? NULL
                                    : own_gid_of(dev, wqe->to.sgid_index);
    if (own_gid && wqe->to.qpn != VM_GSI) {
        vm_explain_malformed(qp, "a MAD goes to QP 1, and not to QP %#"PRIx32,
                             wqe->to.qpn);
    } else if (own_gid
               && (cm_proxy_is_redirected(dev->gsi.proxy, mad, own_gid,
                                          wqe->to.dgid)
                   || !vm_roce_send_mad(dev, wqe, own_gid, mad))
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
        gsi_complete(qp->recv_cq, (struct wc) { .wr_id = wqe.recv.wr_id,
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

static bool
get_rq_psn(void *dev_, uint32_t qpn, uint32_t *psnp)
{
    const struct vm_device *dev = dev_;
    const struct vm_qp *qp = id_table_lookup(&dev->qps_by_qpn, qpn);

    return qp && qp->core && qp_get_rq_psn(qp->core, psnp);
}

static uint32_t
get_sq_index(void *dev_, uint32_t qpn)
{
    const struct vm_device *dev = dev_;
    const struct vm_qp *qp = id_table_lookup(&dev->qps_by_qpn, qpn);
    const struct abi_indices *indices = qp ? vm_ring_indices(&qp->sq) : NULL;

    return indices ? __atomic_load_n(&indices->tail, __ATOMIC_RELAXED) : 0;
}

static void
fail_qp(void *dev_, uint32_t qpn)
{
    struct vm_device *dev = dev_;
    const struct vm_qp *qp = id_table_lookup(&dev->qps_by_qpn, qpn);

    if (qp && qp->core && vm_qp_state(qp) != QPS_ERR) {
        qp_stop(qp->core, QPS_ERR);
        interrupt_event(dev, EVENT_QP_FATAL, qp->up.handle);
    }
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

/* Takes the requests for all services, since the guest does not tell where it
 * listens.  Returns as cm_listen(). */
int
gsi_listen(struct vm_device *dev)
{
    int error = cm_open(dev->core);

    return error ? error
                 : cm_listen(dev->core, CM_SERVICE_ANY, PORT_CM_LISTENING);
}

/* Returns 0 or ENOMEM.  gsi_uninit() follows in either case. */
int
gsi_init(struct vm_device *dev)
{
    static const struct cm_proxy_ops ops = {
        gsi_deliver, to_peer, is_native_qp, get_rq_psn, get_sq_index, fail_qp,
    };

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
