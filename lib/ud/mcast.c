/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "ud/mcast.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "ud/ud.h"
#include "verbs/ah.h"
#include "verbs/answer.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/refusal.h"

/* Returns the list that has the members of 'mgid', and others. */
struct list *
mcast_bucket(struct device *device, const uint8_t mgid[16])
{
    uint64_t low;

    memcpy(&low, mgid + 8, sizeof low);
    return &device->ud->mcast[low * UINT64_C(0x9e3779b97f4a7c15) >> 32
                          & (MCAST_N_BUCKETS - 1)];
}

/* Returns the attachment of 'qp' to 'mgid', or NULL.  The mutex is held. */
static struct mcast_entry *
find(const struct qp *qp, const uint8_t mgid[16])
{
    struct list *bucket = mcast_bucket(qp->device, mgid);

    LIST_FOR_EACH (struct mcast_entry, e, node, bucket) {
        if (e->qp == qp && !memcmp(e->mgid, mgid, sizeof e->mgid)) {
            return e;
        }
    }
    return NULL;
}

static void
remove_entry(struct mcast_entry *e)
{
    struct device *device = e->qp->device;

    spin_lock(&device->ud->mcast_lock);
    list_remove(&e->node);
    spin_unlock(&device->ud->mcast_lock);
    device->ud->n_attached--;
    e->qp->ud->n_attached--;
    free(e);
}

static struct mcast_entry *
add_entry(struct qp *qp, const uint8_t mgid[16])
{
    struct device *device = qp->device;
    struct mcast_entry *e = malloc(sizeof *e);

    if (e) {
        e->qp = qp;
        memcpy(e->mgid, mgid, sizeof e->mgid);
        spin_lock(&device->ud->mcast_lock);
        list_push_back(mcast_bucket(device, mgid), &e->node);
        spin_unlock(&device->ud->mcast_lock);
        device->ud->n_attached++;
        qp->ud->n_attached++;
    }
    return e;
}

/* Tells the agent, if it is there and knows the QP; the answer is for who has
 * 'cookie', 0 for nobody.  Returns whether one will come. */
static bool
tell(struct qp *qp, enum port_msg_type type, const uint8_t mgid[16],
     uintptr_t cookie)
{
    struct device *device = qp->device;

    if (device->attach.state != ATTACH_UP
        || !session_owns_qpn(device, qp->qpn)) {
        return false;           /* See mcast_attach_again(). */
    }
    attach_group(&device->attach, type, qp->qpn, mgid, cookie);
    session_sent(device);
    return true;
}

/* The same, waiting for the answer.  The mutex is held, and released
 * meanwhile.  Returns what it is; 0 if the agent is away, or went; EAGAIN if
 * it does not answer. */
static int
tell_and_wait(struct qp *qp, enum port_msg_type type, const uint8_t mgid[16])
{
    struct device *device = qp->device;
    struct answer answer;

    answer_expect(device, &answer);
    if (!tell(qp, type, mgid, answer.cookie)) {
        list_remove(&answer.node);
        return 0;
    }
    return answer_wait(device, &answer);
}

/* Attaches 'qp' to the group 'guest_mgid'.  When this returns, its senders
 * have been told, unless the agent is away: then they will be.
 *
 * Returns 0, also if it is attached already; EINVAL if 'qp' is no UD QP or
 * the GID is no group's; ENOMEM, also at the device's limits; EAGAIN if the
 * agent does not answer; EIO. */
int
mcast_attach(struct qp *qp, const uint8_t guest_mgid[16])
{
    struct device *device = qp->device;
    uint8_t mgid[16];
    int error = 0;

    gid_normalize(mgid, guest_mgid);
    if (!device_usable(device)) {
        return EIO;
    }
    if (!qp->ud || !gid_is_multicast(mgid)) {
        return EINVAL;
    }
    pthread_mutex_lock(&device->mutex);
    if (!find(qp, mgid)) {
        if (device->ud->n_attached >= PORT_MAX_ATTACHED
            || !add_entry(qp, mgid)) {
            error = ENOMEM;
        } else {
            error = tell_and_wait(qp, PORT_MSG_ATTACH, mgid);
        }
        if (error == ENOMEM) {
            refusal_report(device, REFUSAL_GROUPS,
                           "a context can attach %d times, to %d multicast "
                           "groups; detach from some, or open another context",
                           PORT_MAX_ATTACHED, PORT_MAX_GROUPS);
        }
        struct mcast_entry *e = error ? find(qp, mgid) : NULL;
        if (e) {
            remove_entry(e);
            if (error == EAGAIN) {
                tell(qp, PORT_MSG_DETACH, mgid, 0);
            }
        }
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}

/* Detaches 'qp' from the group 'guest_mgid'.  Returns 0, EINVAL if it is not
 * attached, or EIO. */
int
mcast_detach(struct qp *qp, const uint8_t guest_mgid[16])
{
    struct device *device = qp->device;
    uint8_t mgid[16];

    gid_normalize(mgid, guest_mgid);
    if (!device_usable(device)) {
        return EIO;
    }
    pthread_mutex_lock(&device->mutex);
    struct mcast_entry *e = qp->ud ? find(qp, mgid) : NULL;
    if (e) {
        remove_entry(e);
        tell(qp, PORT_MSG_DETACH, mgid, 0);
    }
    pthread_mutex_unlock(&device->mutex);
    return e ? 0 : EINVAL;
}

/* Is 'qp' attached to any group? */
bool
mcast_has(const struct qp *qp)
{
    return qp->ud
           && atomic_load_explicit(&qp->ud->n_attached, memory_order_relaxed);
}

/* Detaches 'qp' from all its groups.  The mutex is held. */
void
mcast_leave(struct qp *qp)
{
    struct device *device = qp->device;

    for (int i = 0; i < MCAST_N_BUCKETS && qp->ud->n_attached; i++) {
        for (struct list *node = device->ud->mcast[i].next, *next;
             node != &device->ud->mcast[i]; node = next) {
            struct mcast_entry *e = LIST_ELEMENT(node, struct mcast_entry,
                                                 node);
            next = node->next;
            if (e->qp == qp) {
                tell(qp, PORT_MSG_DETACH, e->mgid, 0);
                remove_entry(e);
            }
        }
    }
}

/* Tells a new agent of all attachments.  The mutex is held. */
void
mcast_attach_again(struct device *device)
{
    for (int i = 0; i < MCAST_N_BUCKETS; i++) {
        LIST_FOR_EACH (struct mcast_entry, e, node, &device->ud->mcast[i]) {
            tell(e->qp, PORT_MSG_ATTACH, e->mgid, 0);
        }
    }
}
