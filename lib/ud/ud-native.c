/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Native endpoints as destinations of a UD QP.
 *
 * The agent says that an address is one, and by which GID of the uplink's
 * device it is reached.  Then the device's address handle is made, by the
 * background thread, since the kernel may have to ask the network; requests
 * wait for it.  A program that makes a new handle of its own for an address
 * wants to know where that is now: so the device's is made anew, too. */

#include <errno.h>
#include <string.h>

#include "base/clock.h"
#include "hca/shadow-ud.h"
#include "ud/ud-private.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"

/* How long a destination that the kernel does not find is not looked for. */
#define RETRY_NS (1000 * UINT64_C(1000000))

/* How long an address handle is good at least. */
#define FRESH_NS (1000 * UINT64_C(1000000))

/* Sends 'wqe' of 'qp', whose home is held, to 'dest', which is native and
 * READY.  Returns as send_by(); 'held' is the lane that the caller holds, or
 * NULL.  The analysis cannot follow a lock that depends on 'held'. */
int
ud_native_send(struct qp *qp, const struct swqe *wqe, struct ud_dest *dest,
               struct lane *held) PV_NO_ANALYSIS
{
    struct lane *lane = dest->route.lane;

    if (PV_UNLIKELY(wqe->to.serial != dest->serial)) {
        dest->serial = wqe->to.serial;
        if (dest->ah && clock_now_ns() - dest->ah_ns > FRESH_NS) {
            dest->wants_ah = true;      /* The old one serves until then. */
            ud_work(qp->device);
        }
    }
    if (PV_UNLIKELY(!dest->ah)
        || (held && held != lane && !spin_trylock(&lane->lock))) {
        ud_work(qp->device);    /* It will run us again. */
        return EAGAIN;
    } else if (!held) {
        spin_lock(&lane->lock);
    }
    int error = lane->offload && lane->epoch == dest->route.epoch
                ? shadow_ud_send(qp, lane, wqe, dest->ah) : ENOTCONN;
    if (held != lane) {
        spin_unlock(&lane->lock);
    }
    return error;
}

/* Finds a destination of 'ud' that needs an address handle: stores it in '*to'
 * and '*gid_index'.  Returns false if there is none. */
static bool
find_wanting(struct ud *ud, struct wr_address *to, uint8_t *gid_index)
{
    bool found = false;

    spin_lock(&ud->home.lock);
    for (struct list *node = ud->dests.next; node != &ud->dests && !found;
         node = node->next) {
        struct ud_dest *dest = LIST_ELEMENT(node, struct ud_dest, node);
        if (dest->wants_ah) {
            dest->wants_ah = false;
            *to = dest->to;
            *gid_index = dest->gid_index;
            found = true;
        }
    }
    spin_unlock(&ud->home.lock);
    return found;
}

/* 'ah' is what 'to' is on the device; NULL: there is none, for 'error'. */
static void
set_ah(struct ud *ud, const struct wr_address *to, struct shadow_ah *ah,
       int error)
{
    spin_lock(&ud->home.lock);
    struct ud_dest *dest = ud_dest_lookup(ud, to);
    bool wanted = dest && dest->is_native && dest->state == UD_DEST_READY;
    if (wanted && ah) {
        struct shadow_ah *old = dest->ah;
        dest->ah = ah;
        dest->ah_ns = clock_now_ns();
        ah = old;
    } else if (wanted && !dest->ah) {
        dest->state = UD_DEST_NONE;
        dest->error = error == ENXIO ? ENXIO : 0;
        dest->retry_ns = clock_now_ns() + RETRY_NS;
    }
    spin_unlock(&ud->home.lock);
    shadow_ah_put(ah);
}

/* Makes the address handles that destinations of 'ud' need.  The device's
 * mutex is held, and nothing else. */
void
ud_native_run(struct ud *ud)
{
    struct wr_address to;
    uint8_t gid_index;

    while (find_wanting(ud, &to, &gid_index)) {
        struct shadow_ah *ah;
        int error = shadow_ah_make(ud->qp, &to, gid_index, &ah);
        if (error) {
            device_log(ud->qp->device, "qp %#x to native qp %#x: %s",
                       (unsigned) ud->qp->qpn, (unsigned) to.qpn,
                       error == ENXIO ? "made before the port had the uplink"
                                      : strerror(error));
        }
        set_ah(ud, &to, ah, error);
    }
}
