/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* many.h by the tests' driver of a pvrdma-vm. */

#include <errno.h>
#include <string.h>

#include "programs/many/many.h"
#include "support/vm-driver.h"
#include "support/vm-monitor.h"

#define RAM_SIZE (256 << 20)

static struct vm_driver *driver;
static struct drv_context context;
static struct drv_pd pd;
static struct drv_cq cq;
static struct drv_srq srq;
static uint32_t qpns[UINT16_MAX + 1];   /* By handle. */

static struct {
    struct drv_qp qp;
    bool is_ud;
    uint32_t peer_qpn;
    union ibv_gid peer;
} qps[MAX_QPS];

int
nic_open(const union ibv_gid *own, const char *socket_name)
{
    int fd = -1;

    must(vm_client_connect(socket_name, &fd), socket_name);
    must(vm_driver_open(fd, &(struct drv_config) { RAM_SIZE, true }, &driver),
         "open");
    must(vm_driver_bind(driver, 0, own->raw), "GID");
    must(vm_driver_create_context(driver, &context), "context");
    must(vm_driver_create_pd(&context, &pd), "PD");
    must(vm_driver_create_cq(&context, CQ_DEPTH, &cq), "CQ");
    must(vm_driver_create_srq(&pd, 2 * N_SHARED, 1, &srq), "SRQ");
    return driver->irq_fds[DRV_VECTOR_CQ];
}

struct region
nic_register(size_t size)
{
    const struct vm_buffer *buffer = vm_ram_alloc(&driver->ram, size);
    uint8_t *bytes = buffer ? buffer->va : NULL;
    struct drv_mr mr = { .lkey = 0 };

    must(bytes ? vm_driver_create_mr(&pd, bytes, size, RIGHTS, &mr) : ENOMEM,
         "MR");
    return (struct region) { bytes, mr.lkey, mr.rkey };
}

uint32_t
nic_create_qp(int i, enum qp_kind kind)
{
    const struct drv_qp_init init = {
        .type = kind == KIND_UD ? DRV_QP_UD : DRV_QP_RC, .send_cq = &cq,
        .recv_cq = &cq, .srq = kind == KIND_SRQ ? &srq : NULL,
        .max_send_wr = 2 * DEPTH, .max_recv_wr = 2 * DEPTH,
    };
    struct drv_qp *qp = &qps[i].qp;

    qps[i].is_ud = kind == KIND_UD;
    if (vm_driver_create_qp(&pd, &init, qp)) {
        return 0;
    }
    qpns[(uint16_t) qp->handle] = qp->qpn;
    return qp->qpn;
}

void
nic_connect(int i, const union ibv_gid *gid, uint32_t qpn)
{
    static const uint32_t masks[] = {
        IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_QKEY, 0, IBV_QP_SQ_PSN,
    };

    qps[i].peer = *gid;
    qps[i].peer_qpn = qpn;
    if (!qps[i].is_ud) {
        must(vm_driver_connect(&qps[i].qp, gid->raw, qpn), "connect");
    }
    for (int step = 0; qps[i].is_ud && step < 3; step++) {
        const struct drv_qp_attr attr = { .state = IBV_QPS_INIT + step,
                                          .port = 1, .qkey = QKEY };

        must(vm_driver_modify_qp(&qps[i].qp, &attr,
                                 IBV_QP_STATE | masks[step]), "connect");
    }
}

void
nic_fail_qp(int i)
{
    const struct drv_qp_attr attr = { .state = IBV_QPS_ERR };

    must(vm_driver_modify_qp(&qps[i].qp, &attr, IBV_QP_STATE), "fail");
}

void
nic_destroy_qp(int i)
{
    must(vm_driver_destroy_qp(&qps[i].qp), "destroy");
}

void
nic_post_send(int i, struct ibv_send_wr *wr)
{
    const struct pvrdma_sge sge = { wr->sg_list->addr, wr->sg_list->length,
                                    wr->sg_list->lkey };
    struct pvrdma_sq_wqe_hdr send = {
        .wr_id = wr->wr_id, .num_sge = 1, .opcode = wr->opcode,
        .send_flags = wr->send_flags,
    };

    if (qps[i].is_ud) {
        send.wr.ud.remote_qpn = qps[i].peer_qpn;
        send.wr.ud.remote_qkey = QKEY;
        send.wr.ud.av.hop_limit = 64;
        memcpy(send.wr.ud.av.dgid, qps[i].peer.raw, sizeof qps[i].peer.raw);
    } else if (wr->opcode == IBV_WR_ATOMIC_FETCH_AND_ADD) {
        send.wr.atomic.remote_addr = wr->wr.atomic.remote_addr;
        send.wr.atomic.rkey = wr->wr.atomic.rkey;
        send.wr.atomic.compare_add = wr->wr.atomic.compare_add;
    } else {
        send.wr.rdma.remote_addr = wr->wr.rdma.remote_addr;
        send.wr.rdma.rkey = wr->wr.rdma.rkey;
    }
    must(vm_driver_post_send(&qps[i].qp, &send, &sge), "send");
}

void
nic_post_recv(int i, uint64_t id, struct ibv_sge sge)
{
    const struct pvrdma_sge its = { sge.addr, sge.length, sge.lkey };

    must(i < 0 ? vm_driver_post_srq(&srq, id, &its, 1)
               : vm_driver_post_recv(&qps[i].qp, id, &its, 1), "receive");
}

void
nic_arm(void)
{
    struct drv_event event;

    vm_driver_wait_irq(driver, DRV_VECTOR_CQ, 0);
    while (vm_driver_consume(&driver->notice_ring, &event)
           || vm_driver_consume(&driver->async_ring, &event)) {
        continue;
    }
    must(vm_driver_arm(&cq, false), "arm");
}

bool
nic_poll(struct ibv_wc *wc)
{
    struct pvrdma_cqe cqe;

    if (!vm_driver_consume(&cq.ring, &cqe)) {
        return false;
    }
    *wc = (struct ibv_wc) { .wr_id = cqe.wr_id, .status = cqe.status,
                            .byte_len = cqe.byte_len,
                            .qp_num = qpns[(uint16_t) cqe.qp] };
    return true;
}

bool
nic_execute(char *line)
{
    return vm_monitor_execute(driver, line);
}
