/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/vm-kernel.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <time.h>

#define N_MADS 32               /* Buffers for each direction. */
#define MAD_STRIDE ((size_t) 512)
#define MAD_GRH_SIZE 40
#define GSI_QKEY 0x80010000U
#define PORT_SPACE_TCP 0x106

/* What Linux chooses on an Ethernet with an MTU of 1500. */
#define ACK_TIMEOUT 18
#define RETRIES 7

#define DRAIN_WR_ID UINT64_MAX
#define DRAIN_TIMEOUT_MS 30000

uint8_t vm_kernel_path_mtu = 3;
uint8_t vm_kernel_traffic_class;

int64_t
vm_kernel_now_ms(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * INT64_C(1000) + now.tv_nsec / 1000000;
}

/* QP 1. */

static struct pvrdma_sge
mad_sge(const struct vm_kernel *k, size_t index, uint32_t size)
{
    return (struct pvrdma_sge) {
        .addr = vm_ram_bus_addr(&k->driver->ram,
                                k->mads->va + index * MAD_STRIDE),
        .length = size, .lkey = k->dma.lkey,
    };
}

static int
post_mad_buffer(struct vm_kernel *k, size_t index)
{
    const struct pvrdma_sge sge = mad_sge(k, index,
                                          MAD_GRH_SIZE + DRV_MAD_SIZE);

    return vm_driver_post_recv(&k->gsi, index, &sge, 1);
}

/* There is no ARP: a peer's MAC follows from the last byte of its address. */
static void
find_mac(const uint8_t gid[16], uint8_t mac[6])
{
    memcpy(mac, (const uint8_t[6]) { 0x52, 0x54, [5] = gid[15] }, 6);
}

static int
send_mad(struct vm_kernel *k, const struct drv_mad *mad, const uint8_t gid[16])
{
    size_t index = N_MADS + k->n_sent++ % N_MADS;
    const struct pvrdma_sge sge = mad_sge(k, index, DRV_MAD_SIZE);
    struct pvrdma_sq_wqe_hdr send = {
        .wr_id = index, .num_sge = 1, .opcode = PVRDMA_WR_SEND,
        .send_flags = IBV_SEND_SIGNALED,
        .wr.ud = {
            .remote_qpn = 1, .remote_qkey = GSI_QKEY, .av.hop_limit = 64,
        },
    };

    memcpy(send.wr.ud.av.dgid, gid, sizeof send.wr.ud.av.dgid);
    find_mac(gid, send.wr.ud.av.dmac);
    vm_mad_encode(mad, k->mads->va + index * MAD_STRIDE);
    return vm_driver_post_send(&k->gsi, &send, &sge);
}

static int
start_gsi(struct vm_kernel *k)
{
    const struct drv_qp_init init = {
        .type = DRV_QP_GSI, .send_cq = &k->gsi_cq, .recv_cq = &k->gsi_cq,
        .max_send_wr = N_MADS, .max_recv_wr = N_MADS,
    };
    struct drv_qp_attr attr = { .qkey = GSI_QKEY };

    k->mads = vm_ram_alloc(&k->driver->ram, MAD_STRIDE * 2 * N_MADS);

    int error = k->mads ? vm_driver_create_cq(&k->driver->kernel, 4 * N_MADS,
                                              &k->gsi_cq)
                        : ENOMEM;
    if (!error) {
        error = vm_driver_create_qp(&k->pd, &init, &k->gsi);
    }
    for (attr.state = IBV_QPS_INIT; !error && attr.state <= IBV_QPS_RTS;
         attr.state++) {
        error = vm_driver_modify_qp(&k->gsi, &attr,
                                    IBV_QP_STATE | IBV_QP_QKEY);
    }
    for (size_t i = 0; !error && i < N_MADS; i++) {
        error = post_mad_buffer(k, i);
    }
    return error ? error : vm_driver_arm(&k->gsi_cq, false);
}

/* Initializes 'k' on the probed 'driver', whose port has 'gid'.  After a reset
 * of the device, this forgets all earlier links. */
int
vm_kernel_start(struct vm_kernel *k, struct vm_driver *driver,
                const uint8_t gid[16])
{
    *k = (struct vm_kernel) { .driver = driver,
                              .last_id = (uint32_t) vm_kernel_now_ms() };
    memcpy(k->gid, gid, sizeof k->gid);

    int error = vm_driver_bind(driver, 0, gid);
    if (!error) {
        error = vm_driver_create_pd(&driver->kernel, &k->pd);
    }
    if (!error) {
        error = vm_driver_create_dma_mr(&k->pd, &k->dma);
    }
    return error ? error : start_gsi(k);
}

/* Links. */

static int
set_state(struct vm_link *link, enum ibv_qp_state state, uint32_t access)
{
    const struct drv_qp_attr attr = { .state = state, .access = access,
                                      .port = 1 };
    uint32_t mask = state == IBV_QPS_INIT
                    ? IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS
                    : 0;

    return vm_driver_modify_qp(&link->qp, &attr, IBV_QP_STATE | mask);
}

static uint32_t
receive_psn(const struct vm_link *link)
{
    return link->id * 2654435761U >> 8;
}

/* Makes '*link', with a QP of 'pd' that takes receives. */
int
vm_link_create(struct vm_kernel *k, const struct drv_pd *pd,
               const struct vm_link_init *init, struct vm_link *link)
{
    const struct drv_qp_init qp_init = {
        .type = DRV_QP_RC, .send_cq = &link->cq, .recv_cq = &link->cq,
        .max_send_wr = init->max_send_wr + 1,   /* For the drain. */
        .max_recv_wr = init->max_recv_wr + 1,
        .max_send_sge = init->max_sge, .max_recv_sge = init->max_sge,
    };

    *link = (struct vm_link) { .complete = init->complete,
                               .id = ++k->last_id };

    int error = vm_driver_create_cq(
        pd->context, qp_init.max_send_wr + qp_init.max_recv_wr, &link->cq);
    if (error) {
        return error;
    }
    error = vm_driver_create_qp(pd, &qp_init, &link->qp);
    if (error) {
        vm_driver_destroy_cq(&link->cq);
        return error;
    }
    link->kernel = k;
    link->next = k->links;
    k->links = link;
    error = vm_driver_arm(&link->cq, false);
    return error ? error : set_state(link, IBV_QPS_INIT, 0);
}

/* Returns a MAD of 'kind' from 'link', with 'size' bytes of private 'data'. */
static struct drv_mad
link_mad(const struct vm_link *link, enum drv_mad_kind kind, const void *data,
         size_t size)
{
    struct drv_mad mad = {
        .kind = kind, .tid = link->id, .local_id = link->id,
        .remote_id = link->peer_id, .psn = receive_psn(link),
        .qpn = kind == DRV_MAD_DREQ ? link->peer_qpn : link->qp.qpn,
        .flow_control = 1, .rnr_retry_count = RETRIES,
        .reason = DRV_REJ_CONSUMER,
    };

    for (size_t i = 0; i < sizeof mad.guid; i++) {
        mad.guid = mad.guid << 8
                   | link->kernel->driver->shared->caps.node_guid[i];
    }
    if (size) {
        memcpy(mad.private_data, data, size);
    }
    return mad;
}

static int
tell_peer(const struct vm_link *link, enum drv_mad_kind kind)
{
    const struct drv_mad mad = link_mad(link, kind, NULL, 0);

    return send_mad(link->kernel, &mad, link->peer_gid);
}

/* Brings the QP of 'link' to RTS, as the peer's REQ or REP 'mad' asks. */
static int
ready_qp(struct vm_link *link, const struct drv_mad *mad)
{
    bool req = mad->kind == DRV_MAD_REQ;
    struct drv_qp_attr attr = {
        .state = IBV_QPS_RTR,
        .path_mtu = req ? mad->path_mtu : vm_kernel_path_mtu,
        .rq_psn = receive_psn(link), .sq_psn = mad->psn, .dest_qpn = mad->qpn,
        .max_rd_atomic = mad->responder_resources,
        .max_dest_rd_atomic = mad->initiator_depth,
        .timeout = req ? mad->ack_timeout : ACK_TIMEOUT,
        .retry_cnt = req ? mad->retry_count : RETRIES,
        .rnr_retry = mad->rnr_retry_count,
        .ah = { .hop_limit = 64, .flags = DRV_AH_GRH, .port = 1 },
    };
    uint32_t reads = mad->initiator_depth
                     ? IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_ATOMIC : 0;

    link->peer_id = mad->local_id;
    link->peer_qpn = mad->qpn;
    memcpy(attr.ah.dgid, link->peer_gid, sizeof attr.ah.dgid);
    find_mac(link->peer_gid, attr.ah.dmac);

    int error = set_state(link, IBV_QPS_INIT, IBV_ACCESS_REMOTE_WRITE | reads);
    if (!error) {
        error = vm_driver_modify_qp(
            &link->qp, &attr, IBV_QP_STATE | IBV_QP_AV | IBV_QP_PATH_MTU
            | IBV_QP_DEST_QPN | IBV_QP_RQ_PSN | IBV_QP_MAX_DEST_RD_ATOMIC
            | IBV_QP_MIN_RNR_TIMER);
    }
    if (!error) {
        attr.state = IBV_QPS_RTS;
        error = vm_driver_modify_qp(
            &link->qp, &attr, IBV_QP_STATE | IBV_QP_SQ_PSN | IBV_QP_TIMEOUT
            | IBV_QP_RETRY_CNT | IBV_QP_RNR_RETRY | IBV_QP_MAX_QP_RD_ATOMIC);
    }
    if (error) {
        link->state = VM_LINK_REFUSED;
    }
    return error;
}

/* Asks the listener on 'port' of 'gid' for a connection, in which only the
 * listener issues READs. */
int
vm_link_connect(struct vm_link *link, const uint8_t gid[16], uint16_t port,
                const void *data, size_t size)
{
    struct drv_mad req = link_mad(link, DRV_MAD_REQ, data, size);

    req.service_id = PORT_SPACE_TCP << 16 | port;
    req.port = 32768 + link->id % 16384;
    req.responder_resources =
        link->kernel->driver->shared->caps.max_qp_rd_atom;
    req.retry_count = RETRIES;
    req.path_mtu = vm_kernel_path_mtu;
    req.ack_timeout = ACK_TIMEOUT;
    req.traffic_class = vm_kernel_traffic_class;
    memcpy(req.sgid, link->kernel->gid, sizeof req.sgid);
    memcpy(req.dgid, gid, sizeof req.dgid);
    memcpy(link->peer_gid, gid, sizeof link->peer_gid);
    link->state = VM_LINK_CONNECTING;
    return send_mad(link->kernel, &req, gid);
}

/* Answers 'req', which has come from 'gid'. */
int
vm_link_accept(struct vm_link *link, const struct drv_mad *req,
               const uint8_t gid[16], const void *data, size_t size)
{
    memcpy(link->peer_gid, gid, sizeof link->peer_gid);

    int error = ready_qp(link, req);
    if (error) {
        return error;
    }

    struct drv_mad rep = link_mad(link, DRV_MAD_REP, data, size);
    rep.tid = req->tid;
    rep.responder_resources = req->initiator_depth;
    rep.initiator_depth = req->responder_resources;
    link->state = VM_LINK_CONNECTING;
    return send_mad(link->kernel, &rep, gid);
}

/* Waits until both queues of 'link' are flushed, as ib_drain_qp() does. */
static int
drain(struct vm_link *link)
{
    const struct pvrdma_sq_wqe_hdr marker = {
        .wr_id = DRAIN_WR_ID, .opcode = PVRDMA_WR_RDMA_WRITE,
    };
    int64_t deadline = vm_kernel_now_ms() + DRAIN_TIMEOUT_MS;

    link->n_draining = 2;

    int error = set_state(link, IBV_QPS_ERR, 0);
    if (!error) {
        error = vm_driver_post_send(&link->qp, &marker, NULL);
    }
    if (!error) {
        error = vm_driver_post_recv(&link->qp, DRAIN_WR_ID, NULL, 0);
    }
    while (!error && link->n_draining) {
        vm_kernel_run(link->kernel, -1, 100);
        error = vm_kernel_now_ms() > deadline ? ETIMEDOUT : 0;
    }
    return error;
}

/* Destroys 'link', if it exists, without a word and without a drain. */
int
vm_link_abandon(struct vm_link *link)
{
    if (!link->kernel) {
        return 0;
    }
    for (struct vm_link **p = &link->kernel->links; *p; p = &(*p)->next) {
        if (*p == link) {
            *p = link->next;
            break;
        }
    }
    link->kernel = NULL;

    int error = vm_driver_destroy_qp(&link->qp);
    return error ? error : vm_driver_destroy_cq(&link->cq);
}

/* Disconnects, drains and destroys 'link', if it exists. */
int
vm_link_destroy(struct vm_link *link)
{
    int error = 0;

    if (!link->kernel) {
        return 0;
    }
    if (link->state == VM_LINK_ESTABLISHED) {
        error = tell_peer(link, DRV_MAD_DREQ);
    } else if (link->state == VM_LINK_CONNECTING) {
        error = tell_peer(link, DRV_MAD_REJ);
    }
    link->state = VM_LINK_DISCONNECTED;
    if (!error) {
        error = drain(link);
    }

    int destroy_error = vm_link_abandon(link);
    return error ? error : destroy_error;
}

/* Interrupts. */

#define FOR_EACH_LINK(LINK, K) \
    for ((LINK) = (K)->links; (LINK); (LINK) = (LINK)->next)

static void
handle_request(struct vm_kernel *k, const struct drv_mad *req,
               const uint8_t gid[16])
{
    const struct drv_mad rej = {
        .kind = DRV_MAD_REJ, .tid = req->tid, .remote_id = req->local_id,
        .reason = DRV_REJ_INVALID_SERVICE_ID,
    };
    struct vm_link *link = NULL;

    FOR_EACH_LINK (link, k) {
        if (link->peer_id == req->local_id) {
            return;             /* A repeat. */
        }
    }
    if (!k->request || !k->request(k, req, gid)) {
        send_mad(k, &rej, gid);
    }
}

static void
handle_answer(struct vm_link *link, const struct drv_mad *mad)
{
    bool connecting = link->state == VM_LINK_CONNECTING;

    if (mad->kind == DRV_MAD_REP && connecting) {
        memcpy(link->peer_data, mad->private_data, sizeof link->peer_data);
        link->state = VM_LINK_ESTABLISHED;
        tell_peer(link, ready_qp(link, mad) ? DRV_MAD_REJ : DRV_MAD_RTU);
    } else if (mad->kind == DRV_MAD_RTU && connecting) {
        link->state = VM_LINK_ESTABLISHED;
    } else if (mad->kind == DRV_MAD_REJ) {
        memcpy(link->peer_data, mad->private_data, sizeof link->peer_data);
        link->reason = mad->reason;
        link->state = VM_LINK_REJECTED;
    } else if (mad->kind == DRV_MAD_DREQ) {
        link->state = VM_LINK_DISCONNECTED;
        tell_peer(link, DRV_MAD_DREP);
    }
}

static void
handle_mad(struct vm_kernel *k, const struct pvrdma_cqe *cqe)
{
    struct vm_link *link = NULL;
    struct drv_mad mad;

    if (cqe->wr_id >= N_MADS || cqe->status) {
        return;
    }

    const uint8_t *raw = k->mads->va + cqe->wr_id * MAD_STRIDE + MAD_GRH_SIZE;
    if (!vm_mad_decode(raw, &mad)) {
        /* Another class. */
    } else if (mad.kind == DRV_MAD_REQ) {
        handle_request(k, &mad, mad.sgid);
    } else {
        FOR_EACH_LINK (link, k) {
            if (mad.remote_id ? link->id == mad.remote_id
                              : link->peer_id == mad.local_id) {
                handle_answer(link, &mad);
            }
        }
    }
    post_mad_buffer(k, cqe->wr_id);
}

/* Empties and arms 'cq', which is that of 'link', or of QP 1 for NULL. */
static void
process_cq(struct vm_kernel *k, struct drv_cq *cq, struct vm_link *link)
{
    struct pvrdma_cqe cqe;

    do {
        while (vm_driver_poll(cq, 1, &cqe)) {
            if (!link) {
                handle_mad(k, &cqe);
            } else if (cqe.wr_id == DRAIN_WR_ID) {
                link->n_draining--;
            } else if (!link->n_draining) {
                link->complete(link, &cqe);
            }
        }
        vm_driver_arm(cq, false);
    } while (atomic_load(cq->ring.head) != atomic_load(cq->ring.tail));
}

/* Waits up to 'timeout_ms' for interrupts and handles them.  Returns true,
 * without waiting longer, if 'fd' is readable; 'fd' may be -1. */
bool
vm_kernel_run(struct vm_kernel *k, int fd, int timeout_ms)
{
    struct vm_driver *d = k->driver;
    struct pollfd fds[] = {
        { .fd = fd, .events = POLLIN },
        { .fd = d->irq_fds[DRV_VECTOR_CQ], .events = POLLIN },
        { .fd = d->irq_fds[DRV_VECTOR_ASYNC], .events = POLLIN },
    };
    struct vm_link *link = NULL;
    struct drv_event event;
    uint32_t handle = 0;

    if (poll(fds, sizeof fds / sizeof *fds, timeout_ms) <= 0) {
        return false;
    }
    if (fds[2].revents && vm_driver_wait_irq(d, DRV_VECTOR_ASYNC, 0)) {
        while (vm_driver_consume(&d->async_ring, &event)) {
            k->n_events++;
        }
    }
    if (fds[1].revents && vm_driver_wait_irq(d, DRV_VECTOR_CQ, 0)) {
        /* A busy link refills the ring, so take only what is there now. */
        uint32_t tail = atomic_load(d->notice_ring.tail);

        while (atomic_load(d->notice_ring.head) != tail
               && vm_driver_consume(&d->notice_ring, &handle)) {
            if (handle == k->gsi_cq.handle) {
                process_cq(k, &k->gsi_cq, NULL);
            }
            FOR_EACH_LINK (link, k) {
                if (handle == link->cq.handle) {
                    process_cq(k, &link->cq, link);
                }
            }
        }
    }
    return fds[0].revents != 0;
}
