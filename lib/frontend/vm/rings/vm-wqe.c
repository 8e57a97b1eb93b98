/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Work requests, from the guest's rings to the core's form.
 *
 * The header of an entry is copied once and translated from the copy.  The
 * SGEs are copied straight to the core's entry, where verbs/pull.h checks
 * them. */

#include <inttypes.h>
#include <string.h>

#include "base/copy.h"
#include "frontend/vm/vm-private.h"
#include "verbs/wr.h"

/* An entry has no inline data: with that flag it still has SGEs. */
#define SEND_FLAGS (WR_FENCE | WR_SIGNALED | WR_SOLICITED)
#define CLASS_FLOW_MASK 0xfffffffU
#define CLASS_SHIFT 20

/* Returns the oldest entry of 'ring' in '*entryp', and 1; 0 if there is none;
 * RING_ABSENT; or RING_BROKEN. */
static PV_INLINE int
peek(struct vm_ring *ring, const struct abi_indices *indices,
     const uint8_t **entryp)
{
    int n = indices ? vm_ring_count_at(ring, indices, true) : RING_ABSENT;

    if (n <= 0) {
        return n;
    }
    *entryp = vm_ring_entry(ring, false);
    return *entryp ? 1 : RING_BROKEN;
}

static inline void
copy_sges(struct sge *dst, const uint8_t *src, uint32_t n_sge)
{
    for (uint32_t i = 0; i < n_sge; i++) {
        copy_once(&dst[i], src + i * sizeof *dst, sizeof *dst);
    }
}

static bool
decode_datagram(const struct vm_qp *qp, const struct abi_send *send,
                struct swqe *wqe)
{
    const struct abi_av *av = &send->ud.av;

    wqe->opcode = send->opcode;
    wqe->to = (struct wr_address) {
        .class_flow = av->sl_class_flow & CLASS_FLOW_MASK,
        .sgid_index = vm_port_gid(qp->up.dev, av->sgid_index),
        .hop_limit = av->hop_limit,
        .qpn = send->ud.qpn,
        .qkey = send->ud.qkey,
    };
    memcpy(wqe->to.dgid, av->dgid, sizeof av->dgid);
    memcpy(wqe->dmac, av->dmac, sizeof av->dmac);
    if (PV_UNLIKELY(atomic_load(&qp->up.dev->roce.traffic_class))) {
        wqe->to.class_flow |= vm_roce_traffic_class(
            &qp->up.dev->roce, wqe->to.dgid,
            wqe->to.class_flow >> CLASS_SHIFT) << CLASS_SHIFT;
    }
    if (send->opcode != WR_SEND && send->opcode != WR_SEND_WITH_IMM) {
        return vm_explain_opcode(qp, send->opcode);
    }
    return wqe->to.sgid_index != VM_NO_GID
           || vm_explain_malformed(qp, "its address handle has GID index %u, "
                                   "which is no GID of the port",
                                   av->sgid_index);
}

/* Decodes an opcode beyond the atomics on a program's QP.
 *
 * The provider drops the key of a SEND with invalidate, so that becomes a
 * plain SEND.  The peer's completion then reports no invalidation, and a peer
 * that offered the key, such as Linux's NVMe host, invalidates it itself. */
static PV_NOINLINE bool
decode_program_extension(const struct vm_qp *qp, uint32_t opcode,
                         struct swqe *wqe)
{
    struct vm_device *dev = qp->up.dev;

    if (opcode != ABI_PROGRAM_WR_SEND_WITH_INV) {
        return vm_explain_opcode(qp, opcode);
    }
    wqe->opcode = WR_SEND;
    if (!atomic_load_explicit(&dev->told_of_lost_key, memory_order_relaxed)
        && !atomic_exchange(&dev->told_of_lost_key, true)) {
        vm_device_log(dev, "QP %#"PRIx32": a program's SEND with invalidate "
                      "goes as a plain SEND, because the guest's provider "
                      "drops the key; the peer has to invalidate the key "
                      "itself (logged once)", vm_qp_number(qp));
    }
    return true;
}

/* The same on a QP of the guest's kernel. */
static inline bool
decode_kernel_extension(const struct vm_qp *qp, const struct abi_send *send,
                        struct swqe *wqe)
{
    switch (send->opcode) {
    case ABI_WR_SEND_WITH_INV:
        wqe->opcode = WR_SEND_WITH_INV;
        return true;
    case ABI_WR_LOCAL_INV:
        wqe->opcode = WR_LOCAL_INV;
        wqe->n_sge = 0;
        return true;
    case ABI_WR_REG_MR:
        wqe->opcode = WR_REG_MR;
        wqe->n_sge = 0;
        wqe->rkey = send->reg.key;
        wqe->remote_addr = send->reg.iova;
        wqe->mw_length = send->reg.length;
        wqe->page_list = send->reg.directory;
        wqe->imm = send->reg.n_pages;
        wqe->page_shift = ABI_PAGE_SHIFT;
        wqe->reg_access = send->reg.access;
        return send->reg.page_shift == ABI_PAGE_SHIFT
               || vm_explain_malformed(qp, "a fast registration has page "
                                       "shift %"PRIu32" instead of %d",
                                       send->reg.page_shift, ABI_PAGE_SHIFT);
    default:
        return vm_explain_opcode(qp, send->opcode);
    }
}

static inline bool
decode_request(const struct vm_qp *qp, const struct abi_send *send,
               struct swqe *wqe)
{
    wqe->opcode = send->opcode;
    switch (send->opcode) {
    case WR_SEND:
    case WR_SEND_WITH_IMM:
        return true;
    case WR_RDMA_WRITE:
    case WR_RDMA_WRITE_WITH_IMM:
    case WR_RDMA_READ:
        wqe->remote_addr = send->rdma.addr;
        wqe->rkey = send->rdma.rkey;
        return true;
    case WR_ATOMIC_CMP_AND_SWP:
    case WR_ATOMIC_FETCH_AND_ADD:
        wqe->remote_addr = send->atomic.addr;
        wqe->rkey = send->atomic.rkey;
        wqe->compare_add = send->atomic.compare_add;
        wqe->swap = send->atomic.swap;
        return true;
    default:
        return qp->up.context ? decode_program_extension(qp, send->opcode, wqe)
                              : decode_kernel_extension(qp, send, wqe);
    }
}

/* Moves the oldest send of 'qp' to '*wqe'; one that cannot be executed becomes
 * WR_MALFORMED, and is logged.  Returns as peek(). */
PV_FLATTEN int
vm_wqe_pull_send(struct vm_qp *qp, struct swqe *wqe)
{
    const uint8_t *entry = NULL;
    struct abi_send send;
    struct abi_indices *indices = vm_ring_indices(&qp->sq);
    int n = peek(&qp->sq, indices, &entry);

    if (n <= 0) {
        return n;
    }
    copy_once(&send, entry, sizeof send);
    wqe->wr_id = send.wr_id;
    wqe->flags = send.flags & SEND_FLAGS;
    wqe->imm = send.imm;
    wqe->length = 0;
    wqe->n_sge = send.n_sge < UINT16_MAX ? send.n_sge : UINT16_MAX;

    bool valid = qp->type == ABI_QP_RC ? decode_request(qp, &send, wqe)
                                       : decode_datagram(qp, &send, wqe);
    if (valid && wqe->n_sge > qp->attr.cap.max_send_sge) {
        valid = vm_explain_malformed(qp, "it has %"PRIu32" SGEs, and the QP's "
                                     "max_send_sge is %"PRIu32, send.n_sge,
                                     qp->attr.cap.max_send_sge);
    }
    if (!valid) {
        wqe->opcode = WR_MALFORMED;
        wqe->n_sge = 0;
    }
    copy_sges(wqe->sge, entry + sizeof send, wqe->n_sge);
    vm_ring_advance(&qp->sq, indices, true);
    return 1;
}

/* Moves the oldest receive of 'ring' to '*wqe', which has room for 'max_sge'
 * SGEs.  Its 'n_sge' may be larger; then none is copied.  Returns as
 * peek(). */
PV_FLATTEN int
vm_wqe_pull_recv(struct vm_ring *ring, uint32_t max_sge, struct rwqe *wqe)
{
    const uint8_t *entry = NULL;
    struct abi_recv recv;
    struct abi_indices *indices = vm_ring_indices(ring);
    int n = peek(ring, indices, &entry);

    if (n <= 0) {
        return n;
    }
    copy_once(&recv, entry, sizeof recv);
    wqe->wr_id = recv.wr_id;
    wqe->n_sge = recv.n_sge;
    copy_sges(wqe->sge, entry + sizeof recv,
              recv.n_sge <= max_sge ? recv.n_sge : 0);
    vm_ring_advance(ring, indices, true);
    return 1;
}
