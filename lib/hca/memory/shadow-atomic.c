/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* One executor for all atomic operations on a region.
 *
 * A device's atomic operations are atomic among each other, not with the
 * processor's (atomic_cap IBV_ATOMIC_HCA).  So from when a peer is told the
 * device's key of a region with that right, atomic operations that come by
 * other paths are given to the device, too, by a QP that is connected to
 * itself:
 *
 *     peer by hca -----------------------> QP -----.
 *     peer by memcpy, tcp -> responder -> own QP --+-> device -> memory
 *
 * In native mode a region's key is the device's own, and nobody has to be
 * told: there it begins with the registration.
 *
 * The responder waits for the result, with its lane held: what comes after may
 * depend on it, and a device that works answers in microseconds.  Where it
 * does not, what was not executed is asked for again, as if there were no
 * receive, until the device works or is gone: then the processor executes. */

#include "hca/memory/shadow-memory.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/pages.h"
#include "verbs/wr.h"

/* How long a device may take for one. */
#define EXECUTE_NS (500 * CLOCK_NS_PER_MS)

#define MTU_256 1               /* As enum ibv_mtu; 8 bytes are enough. */

/* Ends what 'a' has on its device, but for the memory. */
static void
end_queues(struct shadow_atomic *a)
{
    hca_qp_destroy(a->qp);
    hca_cq_destroy(a->cq);
    a->qp = NULL;
    a->cq = NULL;
}

static void
destroy(struct shadow_atomic *a)
{
    end_queues(a);
    hca_mr_dereg(a->mr);
    pages_unmap(a->result, sizeof *a->result);
    free(a);
}

/* Makes the queues of 'a', in 'pd' of 'link'.  Returns 0 or a positive
 * errno. */
static int
make_queues(struct shadow_atomic *a, struct hca_pd *pd,
            struct shadow_link *link)
{
    const struct hca_attr *hca = hca_get_attr(link->hca);
    const struct hca_qp_init init = {
        .type = QP_RC, .max_send_wr = 1, .max_recv_wr = 1,
        .max_send_sge = 1, .max_recv_sge = 1, .access = ACCESS_REMOTE_ATOMIC,
    };
    const struct hca_qp_attr attr = {
        .access = ACCESS_REMOTE_ATOMIC, .path_mtu = MTU_256,
        .max_rd_atomic = 1, .max_dest_rd_atomic = 1, .min_rnr_timer = 12,
        .timeout = 14, .retry_cnt = 7, .rnr_retry = 7,
    };
    struct hca_address self = { .lid = hca->lid,
                                .gid_index = hca->gid_index };

    int error = hca_query_gid(link->hca, self.gid);
    if (!error) {
        error = hca_cq_create(link->hca, 2, NULL, &a->cq);
    }
    if (!error) {
        error = hca_qp_create(pd, a->cq, &init, &a->qp);
    }
    if (!error) {
        self.qpn = hca_qp_number(a->qp);
        error = hca_qp_to_rtr(a->qp, &self, &attr);
    }
    if (!error) {
        error = hca_qp_to_rts(a->qp, self.psn, &attr);
    }
    a->psn = self.psn;
    if (error) {
        end_queues(a);
    }
    return error;
}

/* Makes what executes for the regions of 's'.  Returns 0 or a positive
 * errno. */
static int
make(struct shadow_pd *s)
{
    struct shadow_atomic *a = calloc(1, sizeof *a);
    size_t size = pages_round_up(sizeof *a->result);

    if (!a) {
        return ENOMEM;
    }
    spin_init(&a->lock);
    a->result = pages_map(size);
    int error = !a->result ? ENOMEM
                : hca_mr_reg(s->pd, a->result, size, (uintptr_t) a->result,
                             ACCESS_LOCAL_WRITE, &a->mr);
    if (!error) {
        error = make_queues(a, s->pd, s->link);
    }
    if (error) {
        destroy(a);
        return error;
    }
    a->link = s->link;
    s->atomic = a;
    return 0;
}

/* Ends what executed for 's', which nobody uses any more. */
void
shadow_atomic_end(struct shadow_pd *s)
{
    struct shadow_atomic *a = s->atomic;

    if (a) {
        destroy(a);
        s->atomic = NULL;
    }
}

/* Makes anew what failed for 's'.  The mutex is held, and no lane. */
void
shadow_atomic_mend(struct shadow_pd *s)
{
    struct shadow_atomic *a = s->atomic;

    if (!a || s->link->gone || !atomic_load(&a->broken)) {
        return;
    }
    spin_lock(&a->lock);
    end_queues(a);
    int error = make_queues(a, s->pd, s->link);
    /* Release: pairs with the acquire in shadow_atomic(). */
    atomic_store_explicit(&a->broken, error != 0, memory_order_release);
    spin_unlock(&a->lock);
    if (error) {
        device_log(s->link->device, "device: atomic operations: %s",
                   strerror(error));
    }
}

/* A peer is about to be told what 'mr', which has a shadow on 'link', is
 * there: makes the device execute all atomic operations on it.  When it
 * returns nobody else does any more.  The mutex is held, and no lane.
 *
 * Returns 0; EOPNOTSUPP if another device does already; what making the queues
 * for it says. */
int
shadow_atomic_take(struct mr *mr, struct shadow_link *link)
{
    const struct hca_attr *attr = hca_get_attr(link->hca);
    const struct shadow_mr *old = atomic_load(&mr->executor);
    struct shadow_pd *pd = mr->pd->shadows;
    int error = 0;

    if (!(mr->access & ACCESS_REMOTE_ATOMIC) || !attr->has_atomics
        || attr->atomics_are_global || link->gone
        || (old && old->link == link)) {
        return 0;
    } else if (old && !old->link->gone) {
        return EOPNOTSUPP;
    }
    while (pd->link != link) {
        pd = pd->next;          /* It has a region there. */
    }
    if (!pd->atomic) {
        error = make(pd);
    }
    if (!error) {
        struct shadow_mr *s = (struct shadow_mr *) shadow_mr_find(mr, link);
        s->atomic = pd->atomic;
        ENGINES_CALL(link->device, objects.mr_offloading, mr);
        /* Release: pairs with the acquire in reply.c. */
        atomic_store_explicit(&mr->executor, s, memory_order_release);
        device_pass_lanes(link->device);
    }
    return error;
}

/* Returns 0; ETIMEDOUT if there is no answer; EIO if the device refused. */
static int
wait_for(struct shadow_atomic *a)
{
    uint64_t deadline = clock_now_ns() + EXECUTE_NS;
    struct hca_wc wc;
    int n;

    for (unsigned int i = 1; !(n = hca_poll(a->cq, 1, &wc)); i++) {
        if (i % 128) {
            spin_pause();
        } else if (clock_now_ns() > deadline) {
            return ETIMEDOUT;
        } else {
            sched_yield();
        }
    }
    return n < 0 ? EIO : wc.status == WC_RETRY_EXC_ERR ? ETIMEDOUT
           : wc.status ? EIO : 0;
}

/* No QP is on devices that are gone any more: nobody can be executing there,
 * and the processor does.  The mutex is held, and no lane. */
void
shadow_atomic_give_up(struct device *device)
{
    LIST_FOR_EACH (struct shadow_link, link, node, &device->hca->links) {
        for (struct list *n = link->mrs.next; link->gone && n != &link->mrs;
             n = n->next) {
            struct shadow_mr *s = LIST_ELEMENT(n, struct shadow_mr, node);
            if (atomic_load(&s->owner->executor) == s) {
                atomic_store(&s->owner->executor, NULL);
            }
        }
    }
}

/* 'a' did not say that its request was executed: was it?  In doubt it was. */
static bool
was_executed(struct shadow_atomic *a)
{
    uint32_t psn;

    return hca_qp_to_err(a->qp) || hca_qp_rq_psn(a->qp, &psn)
           || (psn & CHAN_PSN_MASK) != a->psn;
}

/* Has the device execute '*wr'.  Returns as shadow_atomic(): what it refuses
 * it would refuse again. */
static int
execute(struct shadow_atomic *a, struct hca_send_wr *wr)
{
    struct hca_send_wr *bad;
    int error = hca_post_send(a->qp, wr, &bad) ? ETIMEDOUT : wait_for(a);

    if (error) {
        bool executed = was_executed(a);
        atomic_store(&a->broken, true);
        return executed || error != ETIMEDOUT ? EIO : EAGAIN;
    }
    a->psn = (a->psn + 1) & CHAN_PSN_MASK;
    return 0;
}

/* Executes 'opcode', an atomic operation, on the 8 bytes at 'addr' of the
 * region whose shadow 's' is.  A lane is held.  Returns 0 and the value before
 * in '*resultp'; EAGAIN if it was not executed, and may be later; EIO if it
 * may have been. */
int
shadow_atomic(const struct mr *mr, uint32_t opcode, uint64_t addr,
              uint64_t compare_add, uint64_t swap, uint64_t *resultp)
{
    /* Acquire: pairs with the release in shadow_atomic_take(). */
    const struct shadow_mr *s = atomic_load_explicit(&mr->executor,
                                                     memory_order_acquire);
    if (!s) {
        return EAGAIN;          /* The device has just given the region up. */
    }
    struct shadow_atomic *a = s->atomic;
    struct hca_sge sge = { .length = sizeof *a->result };
    struct hca_send_wr wr = {
        .sg_list = &sge, .num_sge = 1, .opcode = opcode,
        .send_flags = WR_SIGNALED, .remote_addr = addr,
        .compare_add = compare_add, .swap = swap, .atomic_rkey = s->rkey,
    };
    int error = EAGAIN;

    spin_lock(&a->lock);
    if (!atomic_load_explicit(&a->broken, memory_order_acquire)) {
        sge.addr = (uintptr_t) a->result;
        sge.lkey = hca_mr_lkey(a->mr);
        error = execute(a, &wr);
        *resultp = *a->result;
    }
    spin_unlock(&a->lock);
    if (error) {
        atomic_store(&a->link->device->hca->event_due, true);
        device_kick(a->link->device);
    }
    return error;
}
