/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The initiator: copies to and from the peer's memory.  The QP's lane is held.
 * Everything in the peer's table is untrusted. */

#include "direct/direct-private.h"

#include <errno.h>
#include <stdckdint.h>

#include "base/copy.h"
#include "verbs/bus.h"
#include "verbs/cursor.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"

/* The most bytes of one step, which an owner may have to wait for. */
#define STEP_SIZE (4 * CHAN_MAX_SEGMENT)

/* A checked range of the peer's memory. */
struct remote {
    const struct direct_view *file;
    uint64_t offset;           /* In the file, or from the first of 'pages'. */
    const volatile uint64_t *peer_pages;        /* NULL: contiguous. */
};

/* What stays the same from enter() to leave(). */
struct stay {
    const struct direct_link *link;
    const struct direct_table *table;
    struct direct_users *users;
    _Atomic uint32_t *word;     /* This lane's in 'users'. */
    uint32_t count;             /* Its value; odd. */
    const struct direct_gate *gate;     /* Of the peer's QP. */
    uint64_t gate_word;         /* As it was at first. */
    uint32_t epoch;             /* The same of the users'. */

    /* Of the region that find() has found. */
    const struct direct_region *region;
    uint32_t access;
    uint64_t before, after;     /* Its bytes around the address. */
};

#define PEER_READ(OBJECT) __atomic_load_n(&(OBJECT), __ATOMIC_RELAXED)

/* Ends a stay.  Returns false if the peer has not waited for its end. */
static PV_INLINE bool
leave(const struct stay *stay)
{
    atomic_exchange(stay->word, stay->count + 1);
    return !atomic_load(&stay->users->revoked);
}

/* Begins a stay at the peer of 'qp'.  Returns false, without a stay, unless
 * that QP's gate is open and has 'rights'. */
static PV_INLINE bool
enter(struct stay *stay, const struct direct_link *link, const struct qp *qp,
      uint32_t rights)
{
    uint32_t serial = atomic_load_explicit(&link->peer_serial,
                                           memory_order_acquire);
    if (PV_UNLIKELY(!serial)) {
        return false;
    }
    stay->link = link;
    stay->table = (const void *) link->views[DIRECT_SLOT_TABLE].base;
    stay->users = (void *) link->views[DIRECT_SLOT_USERS].base;
    stay->word = &stay->users->lanes[qp_lane(qp)->number].word;
    stay->gate = &stay->table->gates[qp->peer_qpn % DIRECT_N_GATES];
    stay->count = atomic_load_explicit(stay->word, memory_order_relaxed) | 1;
    atomic_exchange(stay->word, stay->count);
    stay->epoch = atomic_load(&stay->users->epoch);     /* Before all else. */
    stay->gate_word = atomic_load(&stay->gate->word);

    uint64_t wanted = direct_gate_name(serial, qp->peer_qpn, qp->binding.peer)
                      | rights;
    if (PV_UNLIKELY((stay->gate_word & (rights | ~DIRECT_GATE_RIGHTS))
                    != wanted)) {
        leave(stay);
        return false;
    }
    return true;
}

/* Finds the 'length' bytes at 'address' of the peer's region with 'key'.
 * Returns false unless they are shared with 'rights' in the gate's domain. */
static PV_INLINE bool
find(struct stay *stay, uint32_t key, uint64_t address, uint32_t length,
     uint32_t rights, struct remote *remote)
{
    uint32_t index = (key >> 8) % DIRECT_N_REGIONS;
    const struct direct_region *peer = &stay->table->regions[index];
    uint64_t left = 0;

    if (PV_UNLIKELY(atomic_load(&peer->key) != key)) {
        return false;
    }
    stay->region = peer;
    stay->access = PEER_READ(peer->access);
    if (PV_UNLIKELY((stay->access & rights) != rights
                    || PEER_READ(peer->domain) != stay->gate->domain)) {
        return false;
    }
    uint64_t offset = address - PEER_READ(peer->iova);
    const struct direct_view *file
        = &stay->link->views[PEER_READ(peer->slot) % DIRECT_N_SLOTS];
    uint32_t serial = atomic_load_explicit(&file->serial,
                                           memory_order_acquire);
    if (PV_UNLIKELY(ckd_sub(&left, PEER_READ(peer->size), offset)
                    || !key || !serial
                    || serial != PEER_READ(peer->serial)
                    || file == &stay->link->views[DIRECT_SLOT_TABLE])) {
        return false;
    }
    *remote = (struct remote) { file, PEER_READ(peer->offset) + offset, NULL };

    uint64_t limit = file->size;
    if (PV_UNLIKELY(PEER_READ(peer->has_pages))) {
        const struct direct_view *table
            = &stay->link->views[DIRECT_SLOT_TABLE];

        if (table->size < direct_pages_at(index + 1)) {
            return false;
        }
        remote->peer_pages = (const void *) (table->base
                                             + direct_pages_at(index));
        limit = (uint64_t) DIRECT_MAX_PAGES * DIRECT_PAGE_SIZE;
    }
    if (ckd_sub(&stay->after, limit, remote->offset)) {
        return false;
    }
    stay->before = offset < remote->offset ? offset : remote->offset;
    stay->after = left < stay->after ? left : stay->after;
    return length <= stay->after;
}

/* Returns the size of the next piece of 'remote', at most 'max' > 0 bytes, and
 * stores its location in '*basep'.  Returns 0 for a page beyond the file. */
static PV_INLINE uint32_t
remote_next(struct remote *remote, uint32_t max, uint8_t **basep)
{
    uint64_t at = remote->offset;
    uint64_t size = max;

    if (PV_UNLIKELY(remote->peer_pages != NULL)) {
        const volatile uint64_t *page = remote->peer_pages
                                        + at / DIRECT_PAGE_SIZE;
        uint64_t in_page = at % DIRECT_PAGE_SIZE;

        at = *page + in_page;
        size = DIRECT_PAGE_SIZE - in_page;
        while (size < max && *++page == at + size) {
            size += DIRECT_PAGE_SIZE;
        }
        size = size < max ? size : max;
        if (at > remote->file->size || size > remote->file->size - at) {
            return 0;
        }
    }
    *basep = remote->file->base + at;
    remote->offset += size;
    return size;
}

/* Copies 'size' > 0 bytes, the last ones last: programs spin on them. */
static PV_INLINE void
place(uint8_t *to, const uint8_t *from, uint32_t size)
{
    size_t body = size - copy_tail_size(to, size);

    if (body > CHAN_SLOT_SIZE) {
        copy_large(to, from, body);
    } else if (body) {
        copy_small(to, from, body);
    }
    copy_tail(to + body, from + body, size - body);
}

/* Copies 'size' bytes between 'cursor' and 'remote', to the cursor if it has
 * the right to write.  Returns 0, or EACCES or ESTALE for a fault of the one
 * or the other. */
static int
transfer(struct cursor *cursor, struct remote *remote, uint32_t size)
{
    uint8_t *local = NULL;
    uint8_t *far = NULL;

    for (uint32_t n_local = 0, n; size; size -= n, n_local -= n, local += n) {
        n_local = n_local ? n_local : cursor_next(cursor, size, &local);
        n = n_local ? remote_next(remote, n_local, &far) : 0;
        if (!n) {
            return n_local ? ESTALE : EACCES;
        }
        uint8_t *to = cursor->access ? local : far;
        const uint8_t *from = cursor->access ? far : local;
        if (!cursor->access) {
            bus_map_ahead(far, n);
        }
        if (n == size) {
            place(to, from, n);
        } else {
            copy_large(to, from, n);
        }
    }
    return 0;
}

/* Executes the next step of 'wqe', a WRITE or READ of any shape. */
static PV_NOINLINE enum bypass_result
copy_step(struct qp *qp, const struct swqe *wqe, struct remote remote)
{
    uint32_t access = wqe->opcode == WR_RDMA_READ ? ACCESS_LOCAL_WRITE : 0;
    uint32_t done = sq_bypassed(&qp->sq);
    uint32_t size = wqe->length - done < STEP_SIZE ? wqe->length - done
                                                   : STEP_SIZE;
    struct mr_holds holds;
    struct cursor cursor;

    if (wqe->flags & WR_INLINE
        || (!done && !cursor_check(qp->pd, wqe->sge, wqe->n_sge, access))) {
        return BYPASS_NO;
    }
    remote.offset += done;
    mr_holds_init(&holds);
    cursor_init(&cursor, qp->pd, wqe->sge, wqe->n_sge, done, access, &holds);

    int error = transfer(&cursor, &remote, size);
    mr_holds_release(&holds);
    sq_set_bypassed(&qp->sq,
                    error || done + size == wqe->length ? 0 : done + size);
    if (wqe->length > TRANSPORT_WHOLE) {
        turn_charge(&qp->sq.turn, size);       /* Shorter ones have no turn. */
    }
    return error ? BYPASS_NO
           : done + size == wqe->length ? BYPASS_DONE : BYPASS_PART;
}

/* Executes 'wqe', an atomic operation, if its target is aligned and its result
 * goes to one piece. */
static PV_NOINLINE enum bypass_result
execute_atomic(struct qp *qp, const struct swqe *wqe, struct remote remote)
{
    uint64_t result = wqe->compare_add;
    uint8_t *local = NULL;
    uint8_t *far = NULL;

    if (wqe->n_sge != 1 || wqe->remote_addr % sizeof result
        || !mr_span(qp_lane(qp), qp->pd, wqe->sge, sizeof result,
                    ACCESS_LOCAL_WRITE, &local)
        || remote_next(&remote, sizeof result, &far) != sizeof result
        || (uintptr_t) far % sizeof result) {
        return BYPASS_NO;
    }
    uint64_t *target = (void *) far;
    if (wqe->opcode == WR_ATOMIC_FETCH_AND_ADD) {
        result = __atomic_fetch_add(target, wqe->compare_add,
                                    __ATOMIC_SEQ_CST);
    } else {
        __atomic_compare_exchange_n(target, &result, wqe->swap, false,
                                    __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
    }
    memcpy(local, &result, sizeof result);
    return BYPASS_DONE;
}

static PV_INLINE enum bypass_result
execute(struct qp *qp, const struct swqe *wqe, struct remote remote)
{
    uint8_t *local = (uint8_t *) wqe->data;
    bool reads = wqe->opcode == WR_RDMA_READ;

    if (PV_UNLIKELY(wqe->opcode > WR_RDMA_READ)) {
        return execute_atomic(qp, wqe, remote);
    }
    if (PV_UNLIKELY(remote.peer_pages || wqe->n_sge > 1
                    || wqe->length > TRANSPORT_WHOLE
                    || (wqe->n_sge
                        && !mr_span(qp_lane(qp), qp->pd, wqe->sge, wqe->length,
                                    reads ? ACCESS_LOCAL_WRITE : 0,
                                    &local)))) {
        return copy_step(qp, wqe, remote);
    }
    uint8_t *far = remote.file->base + remote.offset;
    place(reads ? local : far, reads ? far : local, wqe->length);
    return BYPASS_DONE;
}

/* Counts a copy for pvrdma/show, and returns the counter or NULL.  Threads on
 * other lanes may lose a count. */
static PV_INLINE _Atomic uint64_t *
count_copy(const struct direct_link *link, const struct qp *qp)
{
    struct counters_head *head = atomic_load_explicit(&qp->device->counters,
                                                      memory_order_acquire);
    uint32_t index = (link->users_serial + qp_lane(qp)->number)
                     % COUNTERS_N_DIRECT;

    if (PV_UNLIKELY(!head)) {
        return NULL;
    }
    counters_add(&counters_memory(head)->direct[index].n_copies, 1);
    return &counters_memory(head)->direct[index].n_copies;
}

/* Counts the copy 'wqe', and makes its region the lane's target. */
static PV_INLINE void
note_copy(struct direct_lane *lane, const struct qp *qp,
          const struct swqe *wqe, const struct stay *stay,
          const struct remote *remote)
{
    _Atomic uint64_t *n_copies = count_copy(lane->link, qp);
    uint32_t access = stay->access & stay->gate_word;
    uint64_t size = stay->before + stay->after;

    if (n_copies && !remote->peer_pages) {
        lane->target = (struct direct_target) {
            .qp = qp,
            .key = wqe->rkey,
            .iova = wqe->remote_addr - stay->before,
            .readable = access & ACCESS_REMOTE_READ ? size : 0,
            .writable = access & ACCESS_REMOTE_WRITE ? size : 0,
            .base = remote->file->base + remote->offset - stay->before,
            .users = stay->users,
            .word = stay->word,
            .epoch = stay->epoch,
            .n_copies = n_copies,
        };
    }
}

/* As struct bypass has it. */
enum bypass_result
copy_execute(struct bypass *bypass, struct qp *qp, const struct swqe *wqe,
             bool may_start)
{
    const struct direct_link *link = direct_link_of(bypass);
    uint32_t right = wqe->opcode == WR_RDMA_WRITE ? ACCESS_REMOTE_WRITE
                     : wqe->opcode == WR_RDMA_READ ? ACCESS_REMOTE_READ
                     : ACCESS_REMOTE_ATOMIC;
    struct remote remote;
    struct stay stay;

    if (PV_UNLIKELY(!enter(&stay, link, qp, right))) {
        return BYPASS_NO;
    }
    enum bypass_result result
        = !find(&stay, wqe->rkey, wqe->remote_addr, wqe->length, right,
                &remote) ? BYPASS_NO
          : may_start ? execute(qp, wqe, remote)
          : PEER_READ(stay.region->is_fast) ? BYPASS_ANY_TIME : BYPASS_LATER;

    if (PV_UNLIKELY(!leave(&stay))) {
        return result >= BYPASS_PART ? BYPASS_LOST : BYPASS_NO;
    }
    if (PV_LIKELY(result == BYPASS_DONE)) {
        note_copy(direct_lane_of(bypass), qp, wqe, &stay, &remote);
    }
    return result;
}

/* As struct bypass has it.  This endpoint is the owner here.  A fast region
 * may be invalidated as soon as its SEND has left. */
bool
copy_can_refer(struct bypass *bypass, const struct qp *qp,
               const struct chan_reth *reference)
{
    const struct direct_link *link = direct_link_of(bypass);
    const struct direct_owner *owner = qp->device->direct->owner;
    const struct direct_region *entry
        = &owner->table->regions[(reference->rkey >> 8) % DIRECT_N_REGIONS];

    if (atomic_load(&entry->key) != reference->rkey
        || mr_fast_is_key(qp->device, reference->rkey)
        || owner->keepers[qp->qpn % DIRECT_N_GATES].qp != qp) {
        return false;
    }
    uint64_t offset = reference->va - entry->iova;
    return offset <= entry->size && reference->length <= entry->size - offset
           && link->users->mapped[entry->slot] == entry->serial;
}

/* As struct bypass has it. */
int
copy_fetch(struct bypass *bypass, const struct qp *qp,
           const struct chan_reth *peer_reference, struct cursor *cursor)
{
    const struct direct_link *link = direct_link_of(bypass);
    struct remote remote;
    struct stay stay;

    if (!enter(&stay, link, qp, DIRECT_GATE_OPEN)) {
        return ESTALE;
    }
    int error = find(&stay, peer_reference->rkey, peer_reference->va,
                     peer_reference->length, 0, &remote)
                ? transfer(cursor, &remote, peer_reference->length) : ESTALE;

    /* A sender that has failed meanwhile may have reused its buffer. */
    if (!leave(&stay) || atomic_load(&stay.gate->word) != stay.gate_word) {
        return ESTALE;
    }
    if (!error) {
        count_copy(link, qp);
    }
    return error;
}

/* Requests to a lane's target. */

/* Returns whether the 'length' bytes of 'wqe' are inline, or in one piece of a
 * region that the lane has cached, and stores their location in '*basep'. */
static PV_INLINE bool
find_local(const struct qp *qp, const struct swqe *wqe, uint32_t length,
           uint32_t access, uint8_t **basep)
{
    if (PV_UNLIKELY(wqe->n_sge != 1)) {
        *basep = (uint8_t *) wqe->data;
        return !wqe->n_sge;
    }
    return mr_span_cached(qp_lane(qp), qp->pd, wqe->sge, length, access,
                          basep);
}

/* Completes the lone request of 'qp' with 'status', and releases the lane. */
static PV_NOINLINE int
report(struct qp *qp, const struct swqe *wqe, enum wc_status status)
    PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(status)) {
        sq_fail(qp, status, ETIMEDOUT, NULL);
        return qp_release(qp, 0);
    }
    sq_report(qp, wqe, WC_SUCCESS, 0, NULL);
    spin_unlock(&qp_lane(qp)->lock);
    return 0;
}

/* As struct bypass has it.  A QP that changes its state or its lane is no
 * target's any more, so it is in RTS. */
int
copy_post(struct qp *qp, uint32_t n_under_way, struct bypass *bypass,
          bypass_post_func *post) PV_NO_ANALYSIS
{
    const struct direct_target *target = &direct_lane_of(bypass)->target;
    const struct send_queue *sq = &qp->sq;

    if (target->qp != qp || sq->head - sq->tail != 1
        || PV_UNLIKELY(qp->bound != QP_BOUND) || PV_UNLIKELY(sq->unusual)
        || PV_UNLIKELY(sq->source_left)
        || PV_UNLIKELY(sq->psn != sq->psn_high)) {
        return post(qp, n_under_way);
    }
    const struct swqe *wqe = sq_entry(qp, sq->tail);
    bool reads = wqe->opcode == WR_RDMA_READ;
    uint32_t length = wqe->length;
    uint64_t offset = wqe->remote_addr - target->iova;
    uint8_t *local = NULL;
    uint64_t end = 0;

    if ((!reads && wqe->opcode != WR_RDMA_WRITE)
        || length - 1 >= TRANSPORT_WHOLE
        || PV_UNLIKELY(wqe->rkey != target->key)
        || PV_UNLIKELY(ckd_add(&end, offset, length))
        || PV_UNLIKELY(end > (reads ? target->readable : target->writable))
        || !find_local(qp, wqe, length, reads ? ACCESS_LOCAL_WRITE : 0,
                       &local)) {
        return post(qp, 0);
    }

    const struct direct_users *users = target->users;
    _Atomic uint32_t *word = target->word;
    uint32_t count = atomic_load_explicit(word, memory_order_relaxed) | 1;
    uint8_t *far = target->base + offset;

    atomic_exchange(word, count);
    if (PV_UNLIKELY(atomic_load(&users->epoch) != target->epoch)) {
        atomic_store(word, count + 1);
        return post(qp, 0);
    }
    place(reads ? local : far, reads ? far : local, length);
    atomic_exchange(word, count + 1);
    if (PV_UNLIKELY(atomic_load(&users->revoked))) {
        return report(qp, wqe, WC_REM_OP_ERR);
    }

    qp->sq.tail = qp->sq.sent = qp->sq.head;
    counters_add(target->n_copies, 1);
    qp_count_copy(qp, reads, length);
    if (wqe->flags & WR_SIGNALED || qp->sig_all) {
        return report(qp, wqe, WC_SUCCESS);
    }
    spin_unlock(&qp_lane(qp)->lock);
    return 0;
}
