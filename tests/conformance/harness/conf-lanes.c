/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Lanes, and moving between them. */

#include <unistd.h>

#include "conformance/harness/conf.h"
#include "path/channel.h"
#include "path/qp-move.h"
#include "verbs/device-private.h"

/* Returns how many lanes the channel of 'qp', which is bound, has. */
unsigned int
conf_count_lanes(struct qp *qp)
{
    unsigned int n = 0;

    pthread_mutex_lock(&qp->device->mutex);
    const struct channel *channel = atomic_load(&qp->lane)->owner;
    for (int i = 0; channel && i < PORT_CHANNEL_MAX_LANES; i++) {
        n += channel->lanes[i] != NULL;
    }
    pthread_mutex_unlock(&qp->device->mutex);
    return n;
}

/* Asks for a lane more, unless the channel of 'qp' has 'n'. */
void
conf_want_lanes(struct qp *qp, unsigned int n)
{
    struct device *device = qp->device;

    pthread_mutex_lock(&device->mutex);
    struct channel *channel = atomic_load(&qp->lane)->owner;
    if (channel && channel->n_lanes < n) {
        channel_lanes_want(device, channel, clock_now_ns());
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Waits until the channel of 'p' has at least 'n' lanes at both ends; asks for
 * them if 'ask'.  Threads that meet on a lane ask for another too. */
bool
conf_lanes_become(struct conf_pair *p, unsigned int n, bool ask)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    while (conf_count_lanes(p->qa) < n || conf_count_lanes(p->qb) < n) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        if (ask) {
            conf_want_lanes(p->qa, n);
            conf_want_lanes(p->qb, n);
        }
        conf_pump();
        usleep(100);
    }
    return true;
}

/* Returns the number of the lane that 'qp' is bound to. */
unsigned int
conf_lane(struct qp *qp)
{
    pthread_mutex_lock(&qp->device->mutex);
    unsigned int number = atomic_load(&qp->lane)->number;
    pthread_mutex_unlock(&qp->device->mutex);
    return number;
}

/* Begins to move 'qp'.  Returns what qp_move_start() says. */
int
conf_move(struct qp *qp, unsigned int number)
{
    pthread_mutex_lock(&qp->device->mutex);
    int error = qp_move_start(qp, number, clock_now_ns());
    pthread_mutex_unlock(&qp->device->mutex);
    return error;
}

/* Sees to it that 'p', which is bound, moves only when a case wants it to.
 * Returns true. */
bool
conf_stays(struct conf_pair *p)
{
    struct qp *const qps[] = { p->qa, p->qb };

    for (int i = 0; i < 2; i++) {
        pthread_mutex_lock(&qps[i]->device->mutex);
        qps[i]->spread.n_moves = UINT8_MAX;
        pthread_mutex_unlock(&qps[i]->device->mutex);
    }
    return true;
}

/* Is 'qp' on its way? */
bool
conf_is_moving(struct qp *qp)
{
    pthread_mutex_lock(&qp->device->mutex);
    bool moving = qp_move(qp)->state != QP_MOVE_NONE;
    pthread_mutex_unlock(&qp->device->mutex);
    return moving;
}

/* Waits until neither end of 'p' moves. */
bool
conf_settled(struct conf_pair *p)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    while (conf_is_moving(p->qa) || conf_is_moving(p->qb)) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        conf_pump();
        usleep(50);
    }
    return true;
}

/* Moves 'p', 'qa' asking, to lane 'number', again and again until that comes
 * about. */
bool
conf_moved(struct conf_pair *p, unsigned int number)
{
    uint64_t deadline = clock_now_ns() + conf_ms(2000) * CLOCK_NS_PER_MS;

    while (conf_lane(p->qa) != number || conf_lane(p->qb) != number) {
        if (clock_now_ns() > deadline) {
            return false;
        }
        conf_move(p->qa, number);
        if (!conf_settled(p)) {
            return false;
        }
    }
    return true;
}

/* How many QPs does any lane of the device of 'qp' wait for? */
unsigned int
conf_count_arriving(struct qp *qp)
{
    struct device *device = qp->device;
    unsigned int n = 0;

    pthread_mutex_lock(&device->mutex);
    for (size_t i = 0; i < device->n_lanes; i++) {
        spin_lock(&device->lanes[i]->lock);
        n += device->lanes[i]->n_arriving;
        spin_unlock(&device->lanes[i]->lock);
    }
    pthread_mutex_unlock(&device->mutex);
    return n;
}

/* Opens 'p', with 'opts', on a channel with all the lanes that there may be;
 * it moves only when a case wants it to. */
bool
conf_open_wide(struct conf_pair *p, const struct conf_opts *opts)
{
    return conf_pair_open(p, opts) && conf_roundtrip(p) && conf_stays(p)
           && conf_lanes_become(p, PORT_CHANNEL_MAX_LANES, true);
}
