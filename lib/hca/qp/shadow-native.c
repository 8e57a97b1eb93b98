/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Native mode: a guest that sees the device's own numbers and keys.
 *
 * The agent gives such an endpoint one channel for all peers that are no
 * ports, before it makes anything, or when there is a device.  Each QP has its
 * shadow there from the start, and its number; each region its registration,
 * and its key.  With peers that are ports they talk as any other: the shadow
 * only keeps the number taken, and is used when the QP is bound to this lane.
 *
 *     shadow_native_make()        INIT, the number is known
 *     shadow_native_take()        INIT again, with what the program says
 *     shadow_native_connect()     receives, RTR; RTS when the virtual one is
 *     shadow_leave()              ERR, until it is taken again
 *     shadow_native_unmake()
 *
 * (A UD QP's is never bound: see shadow-ud.h.)
 *
 * Nothing is asked of the peer, and it is waited for by nobody: it does not
 * know of us.  So the change to RTR waits for the agent's word: when it
 * returns the device takes what the peer sends.  Of HCA_QP messages FAILED
 * alone is sent, where the device refuses: then the agent refuses the wish. */

#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/complain.h"
#include "hca/memory/shadow-fast.h"
#include "hca/memory/shadow-map.h"
#include "hca/ud/shadow-ud.h"
#include "verbs/mr-private.h"
#include "verbs/qp-private.h"
#include "verbs/refusal.h"

/* Registrations made in search of a key that is free here. */
#define MAX_KEYS_TRIED 16

/* Are the QP numbers and keys of 'device' an HCA's?  The mutex is held. */
bool
shadow_is_native(const struct device *device)
{
    return device->hca->native != NULL;
}

/* Makes the shadow of 'qp', which is new, and stores its number in '*qpnp'; if
 * that has one, or the device is not in native mode, nothing.  Returns 0 or a
 * positive errno. */
int
shadow_native_make(struct qp *qp, uint32_t *qpnp)
{
    struct device *device = qp->device;
    int error = 0;

    if (*qpnp) {
        return 0;
    }
    pthread_mutex_lock(&device->mutex);
    struct shadow_lane *sl = device->hca->native;
    if (sl) {
        error = shadow_qp_make(qp, sl, &qp->native);
    }
    if (qp->native) {
        list_push_back(&sl->natives, &qp->native->native_node);
        *qpnp = qp->native->hca_qpn;
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}

/* Destroys the shadow that 'qp', which is on no lane any more, has had since
 * it was made, if it has one.  The mutex is not held. */
void
shadow_native_unmake(struct qp *qp)
{
    if (qp->native) {
        pthread_mutex_lock(&qp->device->mutex);
        if (qp->native) {
            list_remove(&qp->native->native_node);
            shadow_qp_destroy(qp->native);
            qp->native = NULL;
        }
        pthread_mutex_unlock(&qp->device->mutex);
    }
}

/* 'sl' ends, and so do all numbers there. */
void
shadow_native_end(struct shadow_lane *sl)
{
    if (sl->device->hca->native == sl) {
        sl->device->hca->native = NULL;
    }
    LIST_FOR_EACH_POP (struct shadow_qp, s, native_node, &sl->natives) {
        s->qp->native = NULL;
        shadow_qp_destroy(s);
    }
    shadow_ah_end(sl);
}

/* Prepares the shadow of 'qp', which is to be bound to 'sl', for use with the
 * GID 'gid_index', and stores it in '*sp'.  The mutex is held, and no lane.
 * Returns 0; ENXIO if the QP was made without one; what the device says. */
int
shadow_native_take(struct qp *qp, struct shadow_lane *sl, uint8_t gid_index,
                   struct shadow_qp **sp)
{
    struct shadow_qp *s = qp->native;

    if (!s || s->sl != sl) {
        return ENXIO;
    }
    s->rtr = s->in_rts = s->rts = s->peer_ready = s->peer_gone = false;
    s->sealed = s->silent = s->blamed = s->unexplained = s->told = false;
    s->failed = s->refused = s->flushed = s->piece_out = false;
    s->leave = s->unfit = s->piece_left = 0;
    s->over_set = false;
    s->n_lent = 0;
    s->gid_index = gid_index;
    shadow_fast_end_qp(s);
    shadow_forget_events(sl->link, s->hca_qpn);
    *sp = s;
    return hca_qp_to_init(s->hca, qp->attr.access & SHADOW_QP_ACCESS);
}

/* Lets the shadow of 'qp', which was bound, take requests.  The mutex is held,
 * and no lane.  Returns 0 or, if the device does not know how to reach the
 * peer, a positive errno. */
int
shadow_native_connect(struct qp *qp)
{
    struct shadow_qp *s = qp->shadow;
    struct lane *lane = s->sl->lane;
    struct hca_address peer = {
        .qpn = qp->attr.dest_qpn, .psn = qp->attr.rq_psn,
        .gid_index = s->gid_index,
    };
    const struct hca_qp_attr attr = shadow_qp_attr(s);

    memcpy(peer.gid, qp->attr.dgid, sizeof peer.gid);
    spin_lock(&lane->lock);
    shadow_lend(qp);            /* Before the first message comes. */
    spin_unlock(&lane->lock);
    int error = s->sealed ? 0 : hca_qp_to_rtr(s->hca, &peer, &attr);
    if (error) {
        qp_detach(qp);
        return error;
    }
    spin_lock(&lane->lock);
    s->rtr = s->peer_ready = true;
    shadow_run(qp, NULL);
    spin_unlock(&lane->lock);
    return 0;
}

/* The agent said how it stands with the path of 'qp'.  The mutex is held. */
void
shadow_native_answered(struct qp *qp)
{
    if (qp->native) {
        device_kick(qp->device);        /* See control_collect(). */
    }
}

/* Returns EAGAIN until the agent has answered the request of 'qp' for a path,
 * and the device has the receives that were posted; then 0, or the errno for
 * which it was refused.  The mutex is held. */
int
shadow_native_has_path(const struct qp *qp)
{
    const struct device *device = qp->device;

    return qp->shadow && qp->shadow->recv_waits ? EAGAIN
           : qp->bound ? 0
           : qp->wished && !qp->answered && !device->down
             && device->attach.state == ATTACH_UP ? EAGAIN
           : qp->refused_error;
}

/* Gives 'mr' the key of its registration on 'link' if that is free here.
 * Otherwise sets the registration aside, so that the next has another key. */
static void
take_key(struct mr *mr, struct shadow_link *link)
{
    struct device *device = mr->pd->device;
    struct shadow_mr *s = atomic_load(&mr->shadows);
    /* Without remote rights some devices give no rkey. */
    uint32_t key = s->rkey ? s->rkey : s->lkey;

    spin_lock(&device->keys_lock);
    bool is_free = key >> 8 && !id_table_lookup(&device->keys, key >> 8);
    spin_unlock(&device->keys_lock);
    if (is_free) {
        mr->key = key;
    } else {
        atomic_store(&mr->shadows, s->next);
        list_remove(&s->node);
        list_push_back(&link->new_mrs, &s->node);
    }
}

/* Registers 'mr', which is new, with a key that is free here, and gives it
 * that.  The mutex is held, but released while a guest's region is pinned.  If
 * the native lane ends meanwhile, the region is left without a key. */
static int
make_key(struct mr *mr)
{
    struct device *device = mr->pd->device;
    int n_tried = 0;
    int error = 0;

    while (!mr->key && !error && device->hca->native) {
        struct shadow_link *link = device->hca->native->link;

        error = n_tried < MAX_KEYS_TRIED ? shadow_mr_make(mr, link, true)
                                         : ENOMEM;
        if (error == EINPROGRESS) {
            shadow_pinner_wait(device, SHADOW_PINNER_NO_DEADLINE);
            error = 0;
        } else if (!error) {
            take_key(mr, link);
            n_tried++;
        }
    }
    shadow_mr_end_new(mr);
    if (error == ENOMEM && !mr->bus) {
        refusal_report(device, REFUSAL_PINNED,
                       "cannot pin a region for the HCA; deregister some, or "
                       "raise options:max-pinned of the Interface and "
                       "RLIMIT_MEMLOCK (\"ulimit -l\")");
    }
    return error;
}

/* Tells the operator, once for 'sl', if the host's pages behind 'bus' are too
 * large for native mode.  A guest's kernel makes its first region at boot, so
 * this comes before anything has failed.  The mutex is held. */
static void
check_page_size(struct shadow_lane *sl, const struct bus *bus)
{
    size_t size = sl->told_page_size ? 0 : shadow_map_largest_page(bus);
    char text[256];

    if (size > MR_PAGE_SIZE) {
        snprintf(text, sizeof text, "native mode: the VM's RAM has host pages "
                 "of %zu KiB, so the HCA cannot take scattered guest pages "
                 "and most regions and I/O fail; give the VM memory with "
                 "4 KiB pages, not hugetlbfs", size / 1024);
        complain(sl->device->attr.port, "%s", text);
        refusal_set_hca_problem(sl->device, text);
        sl->told_page_size = true;
    }
}

/* Registers 'mr', which is new, on the device, whose key becomes its own; if
 * the device is not in native mode nothing.  A region that no device can have
 * (none of it, or of several pieces) gets a key of ours.  Returns 0, or what
 * registering says. */
int
shadow_native_register(struct mr *mr)
{
    struct device *device = mr->pd->device;
    int error = 0;

    if (mr->key || !(mr->bus || shadow_mr_is_possible(mr))) {
        return 0;
    }
    pthread_mutex_lock(&device->mutex);
    if (device->hca->native && mr->bus) {
        check_page_size(device->hca->native, mr->bus);
    }
    if (device->hca->native && mr->fast) {
        error = shadow_fast_make_native(mr, device->hca->native);
    } else if (device->hca->native && shadow_mr_is_possible(mr)) {
        error = make_key(mr);
        /* Nobody asks for a key that endpoints can use as it is: the device
         * may be adding there any time. */
        if (mr->key) {
            error = shadow_atomic_take(mr, device->hca->native->link);
        }
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}
