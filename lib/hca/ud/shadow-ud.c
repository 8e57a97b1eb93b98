/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/ud/shadow-ud.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/copy.h"
#include "base/pages.h"
#include "base/wrap.h"
#include "hca/memory/shadow-memory.h"
#include "hca/state/shadow-state.h"
#include "transport/transport-provider.h"
#include "verbs/qp-private.h"
#include "wire/grh.h"

/* Of one datagram, with what stands in front of it. */
#define BUFFER_SIZE ((GRH_SIZE + CHAN_MAX_DATAGRAM + 63) / 64 * 64)

struct shadow_ud {
    /* Immutable. */
    uint8_t *buffers;           /* 'max_recv' of them, then 'max_send'. */
    uint64_t size;              /* Bytes: pinned. */
    struct hca_mr *mr;
    struct offload_ah **ahs;     /* Of what is being sent, by its buffer;
                                 * lane's, as what follows. */
    uint64_t sent, done;        /* Datagrams.  'max_send' need not divide 2^32,
                                 * so these must not wrap. */
    bool in_slot;
    bool runs;                  /* The device takes and brings datagrams. */
    bool broken;                /* It failed: see shadow_ud_mend(). */
    bool wants_room;            /* The requester waits for a buffer. */
};

struct offload_ah {
    struct device *device;      /* Immutable. */
    struct hca_ah *hca;         /* NULL: its device is gone; the mutex's. */
    struct list node;           /* In the lane's 'ahs'; the mutex's. */
    _Atomic uint32_t n_users;   /* The destination, and datagrams. */
    struct list reap_node;      /* In device's 'dead_ahs'. */
};

static uint8_t *
recv_buffer(const struct shadow_qp *s, uint32_t i)
{
    return s->ud->buffers + (size_t) i * BUFFER_SIZE;
}

static uint8_t *
send_buffer(const struct shadow_qp *s, uint64_t i)
{
    return recv_buffer(s, s->max_recv + i % s->max_send);
}

/* Life cycle. */

static int
register_buffers(struct shadow_qp *s)
{
    struct shadow_link *link = s->sl->link;
    struct shadow_ud *u = s->ud;
    struct hca_pd *pd;

    int error = shadow_pd_get(s->qp->pd, link, &pd);
    if (!error) {
        error = shadow_pin(link, u->size);
    }
    if (error) {
        return error;
    }
    error = hca_mr_reg(pd, u->buffers, u->size, (uintptr_t) u->buffers,
                       ACCESS_LOCAL_WRITE, &u->mr);
    if (error) {
        shadow_unpin(link, u->size);
    }
    return error;
}

/* Makes what 's', of a UD QP, which is new, needs beside others.  Returns 0 or
 * a positive errno; ENOMEM also if the port may not have so much pinned. */
int
shadow_ud_make(struct shadow_qp *s)
{
    struct shadow_ud *u = calloc(1, sizeof *u);

    if (!u) {
        return ENOMEM;
    }
    s->ud = u;
    u->sent = u->done = wrap_first_count(WRAP_STEPS);
    u->size = pages_round_up((size_t) (s->max_recv + s->max_send)
                             * BUFFER_SIZE);
    u->buffers = pages_map(u->size);
    u->ahs = calloc(s->max_send, sizeof *u->ahs);
    int error = u->buffers && u->ahs ? register_buffers(s) : ENOMEM;
    if (error) {
        shadow_ud_unmake(s);
    }
    return error;
}

/* What was being sent is forgotten. */
static void
forget_sends(struct shadow_qp *s)
{
    struct shadow_ud *u = s->ud;

    while (u->done != u->sent) {
        shadow_ah_put(u->ahs[u->done++ % s->max_send]);
    }
}

/* Takes that back.  No completion is of 's' any more. */
void
shadow_ud_unmake(struct shadow_qp *s)
{
    struct shadow_ud *u = s->ud;

    if (!u) {
        return;
    }
    if (u->mr) {
        forget_sends(s);
        if (hca_mr_dereg(u->mr)) {
            device_log(s->sl->device, "device: cannot deregister buffers");
            return;             /* It may still write there. */
        }
        shadow_unpin(s->sl->link, u->size);
    }
    pages_unmap(u->buffers, u->size);
    free(u->ahs);
    free(u);
    s->ud = NULL;
}

/* Gives the device buffer 'i' for a datagram.  The lane is held. */
static int
post_recv(struct shadow_qp *s, uint32_t i)
{
    struct hca_sge sge = { (uintptr_t) recv_buffer(s, i), BUFFER_SIZE,
                           hca_mr_lkey(s->ud->mr) };
    struct hca_recv_wr *bad, wr = {
        .wr_id = s->wr_id | SHADOW_RECV | i, .sg_list = &sge, .num_sge = 1,
    };
    return hca_post_recv(s->hca, &wr, &bad);
}

/* Ends all that is under way on 's'.  The lane is held. */
static void
halt(struct shadow_qp *s)
{
    struct shadow_ud *u = s->ud;

    u->runs = u->broken = false;
    forget_sends(s);
    if (u->in_slot) {
        shadow_leave_slot(s);
        u->in_slot = false;
    }
}

/* Makes completions of 's' find it, and gives the device all buffers. */
static int
get_ready(struct shadow_qp *s)
{
    int error = shadow_enter_slot(s->sl, s);

    if (!error) {
        s->ud->in_slot = true;
        s->sl->express[s->slot] = express_nobody;
    }
    for (uint32_t i = 0; i < s->max_recv && !error; i++) {
        error = post_recv(s, i);
    }
    return error;
}

/* Lets the device take datagrams for 'qp'. */
[[nodiscard]] static int
start(struct qp *qp)
{
    struct shadow_qp *s = qp->native;
    struct lane *lane = s->sl->lane;

    spin_lock(&lane->lock);
    halt(s);
    spin_unlock(&lane->lock);
    int error = hca_ud_reset(s->hca);
    if (!error) {
        error = hca_ud_init(s->hca, qp->attr.qkey);
    }
    if (!error) {
        spin_lock(&lane->lock);
        error = lane->shadow ? get_ready(s) : ENODEV;
        spin_unlock(&lane->lock);
    }
    if (!error) {
        error = hca_ud_start(s->hca);
    }
    spin_lock(&lane->lock);
    s->ud->runs = !error;
    spin_unlock(&lane->lock);
    if (error) {
        device_log(qp->device, "qp %#x: device: %s", (unsigned) qp->qpn,
                   strerror(error));
    }
    return error;
}

/* 'qp', a UD QP, takes no datagrams any more. */
void
shadow_ud_stop(struct qp *qp)
{
    struct shadow_qp *s = qp->native;

    if (s) {
        spin_lock(&s->sl->lane->lock);
        halt(s);
        spin_unlock(&s->sl->lane->lock);
        if (hca_ud_reset(s->hca)) {
            hca_qp_to_err(s->hca);      /* It must send nothing more. */
        }
    }
}

/* 'qp', a UD QP, went from state 'from' to 'to', with the attributes 'mask'.
 * Returns 0 or, if the device does not follow, a positive errno. */
int
shadow_ud_modify(struct qp *qp, uint8_t from, uint8_t to, uint32_t mask)
{
    if (!qp->native) {
        return 0;
    } else if (to == QPS_RESET || to == QPS_ERR) {
        shadow_ud_stop(qp);
        return 0;
    } else if (from == QPS_INIT && to == QPS_RTR) {
        return start(qp);
    }
    return mask & QP_QKEY && to >= QPS_RTR
           ? hca_ud_set_qkey(qp->native->hca, qp->attr.qkey) : 0;
}

/* If the device failed 'qp', lets it begin anew: what was on its way is lost,
 * as datagrams are.  If the device refuses that, the next datagram that the QP
 * sends to it causes another attempt. */
void
shadow_ud_mend(struct qp *qp)
{
    struct shadow_qp *s = qp->native;

    if (!s) {
        return;
    }
    spin_lock(&s->sl->lane->lock);
    bool broken = s->ud->broken;
    s->ud->broken = false;
    spin_unlock(&s->sl->lane->lock);
    uint8_t state = atomic_load(&qp->state);
    if (broken && state >= QPS_RTR && state != QPS_ERR) {
        device_log(qp->device, "qp %#x: the device failed it: begins anew",
                   (unsigned) qp->qpn);
        if (start(qp)) {
            spin_lock(&s->sl->lane->lock);
            s->ud->broken = true;
            spin_unlock(&s->sl->lane->lock);
        }
    }
}

/* 'sl', which is held, has lost its device. */
void
shadow_ud_died(struct shadow_lane *sl)
{
    for (uint32_t i = 0; i < sl->n_slots; i++) {
        if (sl->slots[i] && sl->slots[i]->ud) {
            struct qp *qp = sl->slots[i]->qp;

            halt(sl->slots[i]);
            qp->engine->resume(qp, NULL);       /* No buffer will come. */
        }
    }
}

/* Address handles. */

/* Makes an address handle of the device for 'to', which 'qp' sends to from the
 * device's GID 'gid_index'.  Returns 0; ENXIO if the QP has nothing there; or
 * what the kernel says, which may ask the network for a second. */
int
shadow_ah_make(struct qp *qp, const struct wr_address *to, uint8_t gid_index,
               struct offload_ah **ahp)
{
    struct shadow_qp *s = qp->native;
    struct offload_ah *ah = s ? calloc(1, sizeof *ah) : NULL;
    struct hca_ah_attr attr = {
        .gid_index = gid_index, .hop_limit = to->hop_limit,
        .flow_label = to->class_flow & 0xfffff,
    };
    struct hca_pd *pd;

    *ahp = NULL;
    if (!ah) {
        return s ? ENOMEM : ENXIO;
    }
    memcpy(attr.gid, to->dgid, sizeof attr.gid);
    attr.traffic_class = shadow_traffic_class(s->sl, to->class_flow >> 20);
    attr.sl = shadow_service_level(s->sl, to->class_flow >> 28);
    int error = shadow_pd_get(qp->pd, s->sl->link, &pd);
    if (!error) {
        error = hca_ah_create(pd, &attr, &ah->hca);
    }
    if (error) {
        free(ah);
        return error;
    }
    ah->device = qp->device;
    atomic_init(&ah->n_users, 1);
    list_push_back(&s->sl->ahs, &ah->node);
    *ahp = ah;
    return 0;
}

/* Takes one use back; takes NULL. */
void
shadow_ah_put(struct offload_ah *ah)
{
    if (ah && atomic_fetch_sub(&ah->n_users, 1) == 1) {
        spin_lock(&ah->device->hca->lock);
        list_push_back(&ah->device->hca->dead_ahs, &ah->reap_node);
        spin_unlock(&ah->device->hca->lock);
    }
}

/* Destroys what nobody uses any more. */
void
shadow_ah_reap(struct device *device)
{
    for (;;) {
        struct offload_ah *ah = NULL;

        spin_lock(&device->hca->lock);
        if (!list_is_empty(&device->hca->dead_ahs)) {
            ah = LIST_ELEMENT(device->hca->dead_ahs.next, struct offload_ah,
                              reap_node);
            list_remove(&ah->reap_node);
        }
        spin_unlock(&device->hca->lock);
        if (!ah) {
            return;
        }
        hca_ah_destroy(ah->hca);
        list_remove(&ah->node);
        free(ah);
    }
}

/* 'sl' ends, and its QPs on the device are gone. */
void
shadow_ah_end(struct shadow_lane *sl)
{
    while (!list_is_empty(&sl->ahs)) {
        struct offload_ah *ah = LIST_ELEMENT(sl->ahs.next, struct offload_ah,
                                            node);
        hca_ah_destroy(ah->hca);
        ah->hca = NULL;
        list_remove(&ah->node);
    }
}

/* Datagrams. */

/* Sends 'wqe' of 'qp' by the device of 'lane', to the QP that it names at
 * 'ah'.  As 'send_datagram' in engine.h. */
int
shadow_ud_send(struct qp *qp, const struct lane *lane, const struct swqe *wqe,
               uint32_t qkey, struct offload_ah *ah,
               const struct transport_iov *iov, size_t n_iov)
{
    struct shadow_qp *s = qp->native;
    struct shadow_ud *u = s && s->sl == lane->shadow ? s->ud : NULL;

    if (u && !u->runs && u->broken) {
        qp->engine->resume(qp, NULL);
    }
    if (!u || !u->runs || wqe->length > 128u << s->sl->mtu) {
        return ENETUNREACH;     /* Too long is no error: IBTA C10-93.1.1. */
    } else if (u->sent - u->done == s->max_send) {
        u->wants_room = true;
        return EAGAIN;
    } else if (!iov) {
        return EACCES;
    }
    uint8_t *buffer = send_buffer(s, u->sent);
    for (size_t i = 0, at = 0; i < n_iov; at += iov[i++].size) {
        copy_large(buffer + at, iov[i].base, iov[i].size);
    }
    const struct hca_datagram d = {
        .wr_id = s->wr_id | (uint32_t) u->sent,
        .sge = { (uintptr_t) buffer, wqe->length, hca_mr_lkey(u->mr) },
        .ah = ah->hca, .qpn = wqe->to.qpn, .qkey = qkey,
        .has_imm = wqe->opcode == WR_SEND_WITH_IMM, .imm = wqe->imm,
        .solicited = wqe->flags & WR_SOLICITED,
    };
    if (hca_post_datagram(s->hca, &d)) {
        u->broken = true;
        qp->engine->resume(qp, NULL);
        return ENETUNREACH;
    }
    atomic_fetch_add(&ah->n_users, 1);
    u->ahs[u->sent++ % s->max_send] = ah;
    return 0;
}

/* As 'has_datagrams' in engine.h. */
bool
shadow_ud_is_sending(const struct qp *qp, const struct lane *lane)
{
    const struct shadow_qp *s = qp->native;

    return s && s->sl == lane->shadow && s->ud && s->ud->runs
           && s->ud->sent != s->ud->done;
}

static void
received(struct shadow_qp *s, const struct hca_wc *wc,
         struct cq_poller *poller)
{
    uint32_t i = (uint32_t) wc->wr_id;

    if (i >= s->max_recv) {
        return;                 /* None of ours. */
    }
    if (wc->byte_len >= GRH_SIZE && wc->byte_len <= BUFFER_SIZE) {
        const struct wc got = { .byte_len = wc->byte_len, .imm = wc->imm,
                                .src_qp = wc->src_qp,
                                .wc_flags = wc->wc_flags };
        s->qp->engine->receive_datagram(s->qp, recv_buffer(s, i), &got,
                                        poller);
    }
    if (post_recv(s, i)) {
        s->ud->broken = true;
        s->qp->engine->resume(s->qp, NULL);
    }
}

/* Does what the completion '*wc' of 's' asks for. */
void
shadow_ud_completed(struct shadow_qp *s, const struct hca_wc *wc,
                    struct cq_poller *poller)
{
    struct shadow_ud *u = s->ud;
    uint32_t i = (uint32_t) wc->wr_id;

    if (PV_UNLIKELY(wc->status && u->runs)) {
        u->runs = false;
        u->broken = true;
        s->qp->engine->resume(s->qp, NULL);
    }
    if (wc->wr_id & SHADOW_RECV) {
        if (!wc->status) {
            received(s, wc, poller);
        }
    } else if (i - (uint32_t) u->done < u->sent - u->done) {
        while ((uint32_t) u->done != i + 1) {
            shadow_ah_put(u->ahs[u->done++ % s->max_send]);
        }
        if (PV_UNLIKELY(u->wants_room)) {
            u->wants_room = false;
            s->qp->engine->resume(s->qp, s->sl->lane);
        }
    }
}
