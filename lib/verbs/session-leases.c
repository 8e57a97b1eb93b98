/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the agent grants to a session: QP numbers, and quotas of the rest.  The
 * device's mutex is held. */

#include <errno.h>
#include <stdlib.h>

#include "verbs/device-private.h"

/* How much is asked for at a time; at first a quarter, as others come too. */
static const uint32_t lease_counts[N_LEASE_KINDS] = {
    [PORT_LEASE_QP] = LEASE_MAX_QPNS,
    [PORT_LEASE_CQ] = 64,
    [PORT_LEASE_MR] = 256,
};

/* QPs that are to be destroyed before the number of one is used again. */
#define MIN_REST 256

/* Asks for more of 'kind', unless that was done already. */
void
session_ask(struct device *device, enum port_lease_kind kind)
{
    struct quota *quota = &device->quotas[kind];

    if (!quota->asked && device->attach.state == ATTACH_UP) {
        quota->asked = true;
        quota->n_asked = lease_counts[kind] / (quota->granted ? 1 : 4);
        attach_lease(&device->attach, kind, 0, quota->n_asked, kind);
        session_sent(device);
    }
}

/* Asks for the quotas, and with 'qpns' the QP numbers, that are about to run
 * out, so that no operation has to wait for them.  Not for those of which the
 * port has few, since its other sessions may need them.  Takes the mutex. */
void
control_lease_ahead(struct device *device, bool qpns)
{
    pthread_mutex_lock(&device->mutex);
    const uint32_t limits[N_LEASE_KINDS] = {
        [PORT_LEASE_QP] = qpns ? device->attr.max_qp : 0,
        [PORT_LEASE_CQ] = device->attr.max_cq,
        [PORT_LEASE_MR] = device->attr.max_mr,
    };
    for (unsigned int kind = 0; kind < N_LEASE_KINDS; kind++) {
        const struct quota *quota = &device->quotas[kind];

        if (limits[kind] > lease_counts[kind] && !quota->scarce
            && quota->granted < quota->used + lease_counts[kind] / 8) {
            session_ask(device, kind);
        }
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Shows the agent how many CQs there are. */
static void
show_cqs(struct device *device)
{
    struct counters_head *counters = atomic_load(&device->counters);

    if (counters) {
        atomic_store(&counters->n_cqs,
                     device->quotas[PORT_LEASE_CQ].used);
    }
}

/* Takes over 'lease', which the agent has granted. */
void
session_add_lease(struct device *device, struct lease *lease)
{
    list_push_back(&device->leases, &lease->node);
    list_push_back(&device->quotas[lease->kind].open, &lease->open_node);
    device->quotas[lease->kind].granted += lease->count;
    if (lease->kind == PORT_LEASE_QP) {
        lease->qpns.start = lease->first;
        lease->qpns.end = (uintptr_t) lease->first + lease->count;
        range_tree_insert(&device->qp_leases, &lease->qpns);
    }
}

/* Gives 'lease', of which nothing is in use, back to the agent. */
static void
release_lease(struct device *device, struct lease *lease)
{
    struct port_msg_release msg = { .kind = lease->kind,
                                    .first = lease->first,
                                    .count = lease->count };

    if (!lease->lost) {
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_RELEASE,
                      sizeof msg);
        session_sent(device);
        device->quotas[lease->kind].granted -= lease->count;
    }
    if (lease->kind == PORT_LEASE_QP) {
        range_tree_remove(&device->qp_leases, &lease->qpns);
    }
    list_remove(&lease->node);
    list_remove(&lease->open_node);
    free(lease);
}

/* Is the agent neither away nor about to be told what we have? */
static bool
is_at_peace(const struct device *device)
{
    return device->attach.state == ATTACH_UP && !device->down
           && !device->n_resuming;
}

/* Gives one lease of 'kind' back, if there are so many that at least one
 * more would stay idle, or if the port has few left.  Not while the agent is
 * away, or about to be told what we have. */
static void
release_idle(struct device *device, enum port_lease_kind kind)
{
    const struct quota *quota = &device->quotas[kind];
    uint32_t keep = quota->scarce ? 0 : 2 * lease_counts[kind] - 1;

    if (!is_at_peace(device) || quota->granted <= quota->used + keep) {
        return;
    }
    LIST_FOR_EACH (struct lease, lease, open_node, &quota->open) {
        if (!lease->used
            && (lease->lost
                || lease->count <= quota->granted - quota->used)) {
            release_lease(device, lease);
            return;
        }
    }
}

static void
put_quota(struct device *device, enum port_lease_kind kind)
{
    device->quotas[kind].used--;
    show_cqs(device);
    release_idle(device, kind);
    if (!list_is_empty(&device->waiting)) {
        device_kick(device);    /* See control_collect(). */
    }
}

/* Gives a unit of quota back.  Without the mutex. */
void
device_put_quota(struct device *device, enum port_lease_kind kind)
{
    pthread_mutex_lock(&device->mutex);
    put_quota(device, kind);
    pthread_mutex_unlock(&device->mutex);
}

/* A range_visitor that keeps the oldest lease in 'aux'. */
static bool
keep_oldest(struct range_node *node, void *aux)
{
    struct lease *lease = LIST_ELEMENT(node, struct lease, qpns);
    struct lease **oldest = aux;

    if (!*oldest || lease->serial < (*oldest)->serial) {
        *oldest = lease;
    }
    return false;
}

/* A lease that was lost may overlap a later one. */
static struct lease *
find_qp_lease(const struct device *device, uint32_t qpn)
{
    struct lease *lease = NULL;

    range_tree_visit(&device->qp_leases, qpn, (uintptr_t) qpn + 1, keep_oldest,
                     (void *) &lease);
    return lease;
}

/* Takes 'qpn' of 'lease' if it is free. */
static bool
take_qpn_of(struct device *device, struct lease *lease, uint32_t qpn)
{
    uint32_t i = qpn - lease->first;
    uint64_t bit = UINT64_C(1) << (i % 64);

    if (lease->bitmap[i / 64] & bit) {
        return false;
    }
    lease->bitmap[i / 64] |= bit;
    if (++lease->used == lease->count) {
        list_remove(&lease->open_node);
    }
    device->quotas[PORT_LEASE_QP].used++;
    return true;
}

/* Returns how many numbers were freed since the 'i'th of 'lease' was: 0 if it
 * is in use, UINT32_MAX if it was never used. */
static uint32_t
get_rest(const struct device *device, const struct lease *lease, uint32_t i)
{
    return lease->bitmap[i / 64] >> (i % 64) & 1 ? 0
           : !lease->freed[i] ? UINT32_MAX
           : device->n_freed - lease->freed[i] + 1;
}

/* Takes the number that has been free for longest: of a QP's predecessor by
 * number there may be something under way yet.  Asks for more if that is not
 * long. */
static bool
take_any_qpn(struct device *device, uint32_t *qpnp)
{
    struct lease *best = NULL;
    uint32_t best_i = 0, longest = 0;

    LIST_FOR_EACH (struct lease, lease, open_node,
                   &device->quotas[PORT_LEASE_QP].open) {
        if (longest == UINT32_MAX) {
            break;
        } else if (lease->lost) {
            continue;
        }
        for (uint32_t i = 0; i < lease->count && longest != UINT32_MAX; i++) {
            uint32_t rest = get_rest(device, lease, i);
            if (rest > longest) {
                longest = rest;
                best = lease;
                best_i = i;
            }
        }
    }
    if (!best) {
        return false;
    }
    if (longest < MIN_REST && !device->quotas[PORT_LEASE_QP].scarce) {
        session_ask(device, PORT_LEASE_QP);
    }
    *qpnp = best->first + best_i;
    return take_qpn_of(device, best, *qpnp);
}

/* Gives 'qpn' back. */
void
session_put_qpn(struct device *device, uint32_t qpn)
{
    struct lease *lease = find_qp_lease(device, qpn);

    if (lease) {
        uint32_t i = qpn - lease->first;
        lease->bitmap[i / 64] &= ~(UINT64_C(1) << (i % 64));
        lease->freed[i] = ++device->n_freed;
        if (lease->used-- == lease->count) {
            list_push_back(&device->quotas[PORT_LEASE_QP].open,
                           &lease->open_node);
        }
        device->quotas[PORT_LEASE_QP].used--;
        if (lease->wanted && !lease->used && is_at_peace(device)) {
            /* Its numbers may go elsewhere, see export.h. */
            release_lease(device, lease);
        } else {
            release_idle(device, PORT_LEASE_QP);
        }
    }
}

/* Takes the QP number that 'op' wants, or any. */
static int
take_qpn(struct device *device, struct control_op *op)
{
    if (!op->id) {
        return take_any_qpn(device, &op->id) ? 0 : EAGAIN;
    }
    struct lease *lease = find_qp_lease(device, op->id);
    return !lease ? EAGAIN
           : !lease->lost && take_qpn_of(device, lease, op->id) ? 0 : EEXIST;
}

/* Takes what 'op' needs: a unit of quota, or a QP number.  Returns 0; EAGAIN
 * if the agent has to be asked for more; EEXIST if the wanted number is in
 * use. */
int
session_take(struct device *device, struct control_op *op)
{
    struct quota *quota = &device->quotas[op->kind];

    if (op->kind == PORT_LEASE_QP) {
        return take_qpn(device, op);
    } else if (quota->used >= quota->granted) {
        return EAGAIN;
    }
    quota->used++;
    show_cqs(device);
    return 0;
}

/* Gives back what session_take() took for 'op'. */
void
session_put_back(struct device *device, const struct control_op *op)
{
    if (op->kind == PORT_LEASE_QP) {
        session_put_qpn(device, op->id);
    } else {
        put_quota(device, op->kind);
    }
}

/* Does the agent know that 'qpn' is ours?  It closes the session of who speaks
 * of another's. */
bool
session_owns_qpn(const struct device *device, uint32_t qpn)
{
    const struct lease *lease = find_qp_lease(device, qpn);
    return !device->down && lease && !lease->lost;
}

/* Returns the counters row of 'qpn', never NULL. */
struct counters_row *
session_row(struct device *device, uint32_t qpn)
{
    struct counters_head *counters = atomic_load(&device->counters);
    struct lease *lease = find_qp_lease(device, qpn);
    uint32_t row = lease && !lease->lost ? lease->row + (qpn - lease->first)
                                         : UINT32_MAX;

    if (!counters || row >= device->n_rows) {
        return &device->spare_row;
    }
    return (struct counters_row *) (void *)
           ((char *) counters + COUNTERS_HEAD_SIZE) + row;
}

/* Returns the word for the execution mark of the QP that has 'row', a result
 * of session_row(). */
_Atomic uint64_t *
session_mark(struct device *device, const struct counters_row *row)
{
    struct counters_head *counters = atomic_load(&device->counters);

    if (row == &device->spare_row) {
        return &device->spare_mark;
    }
    size_t offset = (const char *) row - (char *) counters;
    return &counters_marks(counters, device->n_rows)
                [(offset - COUNTERS_HEAD_SIZE) / sizeof *row];
}
