/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Gates: which QPs take direct copies, and waiting for copies in progress. */

#include "direct/direct-private.h"

#include <poll.h>

#include "base/clock.h"

/* How long an initiator may take for one segment.  QEMU waits five seconds for
 * a VM's device. */
#define PATIENCE_NS (4000 * CLOCK_NS_PER_MS)

/* Returns the low bits of the gate of 'qp'. */
static uint32_t
rights_of(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    uint32_t answered = ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC;
    uint32_t allowed = qp->device->sole_writer ? ACCESS_REMOTE_READ
                                               : UINT32_MAX;

    if (qp->type != QP_RC || state < QPS_RTR || state > QPS_SQD) {
        return 0;
    }
    return DIRECT_GATE_OPEN
           | (qp->attr.access & allowed
              & (ACCESS_REMOTE_WRITE
                 | (qp->attr.max_dest_rd_atomic ? answered : 0)));
}

/* As struct bypass has it.  A QP whose gate another one has takes the ring. */
void
gate_update(struct lane *lane, const struct qp *qp, bool is_on_lane)
{
    const struct direct_link *link = direct_link_of(lane->bypass);
    struct direct_device *direct = qp->device->direct;
    uint32_t index = qp->qpn % DIRECT_N_GATES;
    struct direct_keeper *keeper = &direct->owner->keepers[index];
    struct direct_gate *gate = &direct->owner->table->gates[index];
    uint32_t rights = is_on_lane && !link->is_revoked ? rights_of(qp) : 0;
    const struct qp *other = NULL;

    direct_lane_of(lane->bypass)->target.qp = NULL;
    if (rights && (atomic_compare_exchange_strong(&keeper->qp, &other, qp)
                   || other == qp)) {
        uint64_t word = direct_gate_name(link->users_serial, qp->qpn,
                                         binding_own(&qp->binding)) | rights;

        keeper->lane = lane;
        atomic_store(&gate->domain, direct_domain(qp->pd));
        if (atomic_exchange(&gate->word, word) & ~word) {
            atomic_store(&direct->gate_closed, true);
        }
    } else if (atomic_load(&keeper->qp) == qp && keeper->lane == lane) {
        /* A QP that moves is on its new lane before it leaves the old one. */
        atomic_store(&gate->word, 0);
        atomic_store(&direct->gate_closed, true);
        atomic_store(&keeper->qp, NULL);
    }
    atomic_fetch_add(&link->users->epoch, 1);
}

/* Lets the lanes of 'link' use it and opens their QPs' gates, or the reverse.
 * The mutex is held. */
void
gate_update_link(struct direct_link *link, bool is_open)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        struct lane *lane = link->channel->lanes[i];

        if (lane) {
            spin_lock(&lane->lock);
            lane->bypass = &link->lanes[i].bypass;
            for (uint32_t j = 0; j <= lane->map.mask; j++) {
                if (lane->map.slots[j]) {
                    gate_update(lane, lane->map.slots[j], is_open);
                }
            }
            lane->bypass = is_open ? lane->bypass : NULL;
            spin_unlock(&lane->lock);
        }
    }
}

/* Makes all gates agree with the device's 'sole_writer', and waits for the
 * copies that have passed them. */
void
direct_update_gates(struct device *device)
{
    LIST_FOR_EACH (struct direct_link, link, node, &device->direct->links) {
        gate_update_link(link, !link->is_shut);
    }
    offer_await_users(device);
}

/* Returns whether the peer of 'channel' has ended, or has closed the channel,
 * which it does after its last copy. */
static bool
peer_is_gone(const struct channel *channel)
{
    struct pollfd pollfd = { .fd = channel->doorbell, .events = POLLRDHUP };
    const struct timespec now = { 0 };

    return !channel->loop
           && (channel->hung_up
               || syscall(SYS_ppoll, &pollfd, 1, &now, NULL, 0) > 0);
}

/* Waits until the word at 'peer_word' has left the copy that it shows, or the
 * peer of 'link' is gone.  Returns false if neither happens by 'end_ns'. */
static bool
await_word(const struct direct_link *link, const _Atomic uint32_t *peer_word,
           uint64_t end_ns)
{
    uint32_t first = atomic_load(peer_word);

    for (unsigned int round = 1; first & 1 && atomic_load(peer_word) == first;
         round++) {
        spin_back_off(round);
        if (round % 128 == 0) {
            if (peer_is_gone(link->channel)) {
                break;
            }
            if (clock_now_ns() > end_ns) {
                return false;
            }
        }
    }
    return true;
}

/* Waits for the copies that the peer of 'link' has begun.  If they do not end
 * in time, revokes the link and returns false.  'links_lock' is held. */
bool
gate_await_users(struct direct_link *link)
{
    uint64_t end_ns = clock_now_ns() + PATIENCE_NS;

    atomic_fetch_add(&link->users->epoch, 1);
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES && !link->is_revoked; i++) {
        if (!await_word(link, &link->users->lanes[i].word, end_ns)) {
            atomic_store(&link->users->revoked, 1);
            atomic_store(&link->is_revoked, true);
            return false;
        }
    }
    return true;
}
