/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/cm-fence.h"

#include <limits.h>
#include <string.h>
#include <sys/param.h>

#include "frontend/vm/net/cm-proxy-private.h"

/* A stop that waits looks at the other QPs this often.  A gateway that answers
 * sooner costs no look. */
#define LOOK_MS 100

/* A QP is stalled if it has a request this long after the guest's last post.
 * A gateway probes each second, so all are found within 1.5 s. */
#define STALL_MS 300

/* In the private data of an I/O queue's request. */
#define CONTROLLER_ID_OFS 8

#define FOR_EACH_OPEN(CONN, PROXY, QPN)                                     \
    LIST_FOR_EACH_SAFE (struct conn, CONN, fence.node, &(PROXY)->fences)    \
        if ((QPN) == CM_FENCE_ALL || (CONN)->guest_qpn == (QPN))

/* Opens the fence of 'conn'.  A DREQ will replace its request, so this copies
 * what tells its controller. */
void
cm_fence_open(struct cm_proxy *proxy, struct conn *conn)
{
    const uint8_t *data = conn->cm.sent.private_data;
    struct cm_fence *f = &conn->fence;
    struct cm_msg_target target;

    memcpy(&target, &data[CM_MSG_TARGET_OFS], sizeof target);
    f->service = target.service;
    f->is_io_queue = !is_admin_queue(&conn->cm);
    memcpy(&f->controller_id, &data[CONTROLLER_ID_OFS],
           sizeof f->controller_id);
    list_push_back(&proxy->fences, &f->node);
}

/* Returns a connection of the QP 'qpn' whose fence is open, or NULL. */
const struct conn *
cm_fence_find(const struct cm_proxy *proxy, uint32_t qpn)
{
    FOR_EACH_OPEN (conn, proxy, qpn) {
        return conn;
    }
    return NULL;
}

/* Will cm_fence_stop() compare the PSN of 'qpn' with an earlier one? */
bool
cm_fence_needs_psn(const struct cm_proxy *proxy, uint32_t qpn)
{
    const struct conn *conn = cm_fence_find(proxy, qpn);

    return conn && conn->fence.has_psn && !conn->fence.is_stopped;
}

/* Returns true if the QP may have had a request since the last call. */
static bool
note_psn(const struct cm_proxy *proxy, struct conn *conn, int64_t now_ms)
{
    struct cm_fence *f = &conn->fence;
    uint32_t psn = 0;
    bool has_psn = proxy->ops->get_rq_psn(proxy->aux, conn->guest_qpn, &psn);
    bool has_moved = !has_psn || !f->has_psn || psn != f->psn;

    if (has_moved) {
        f->quiet_ms = now_ms;
    }
    f->has_psn = has_psn;
    f->psn = psn;
    return has_moved;
}

static void
stop(const struct cm_proxy *proxy, struct conn *conn, int64_t now_ms)
{
    if (!conn->fence.is_stopped) {
        note_psn(proxy, conn, now_ms);
        conn->fence.is_stopped = true;
    }
    if (conn->cm.state < CM_DREQ_SENT) {
        cm_conn_disconnect(&conn->cm);
    }
}

/* The QP 'qpn' executes nothing any more.  Asks its gateway to leave the
 * array.  A further call for the QP changes nothing. */
void
cm_fence_stop(struct cm_proxy *proxy, uint32_t qpn, int64_t now_ms)
{
    FOR_EACH_OPEN (conn, proxy, qpn) {
        stop(proxy, conn, now_ms);
    }
}

/* Notes what the QP of 'conn' has done.  Returns true if it is stalled. */
static bool
look_at(const struct cm_proxy *proxy, struct conn *conn, int64_t now_ms)
{
    struct cm_fence *f = &conn->fence;
    bool has_request = note_psn(proxy, conn, now_ms);
    uint32_t index = proxy->ops->get_sq_index(proxy->aux, conn->guest_qpn);

    if (index != f->sq_index || now_ms - f->looked_ms > CM_FENCE_MS) {
        f->posted_ms = now_ms;
    }

    bool is_stalled = has_request && f->looked_ms - f->posted_ms >= STALL_MS;
    f->sq_index = index;
    f->looked_ms = now_ms;
    return is_stalled;
}

/* Is 'io' an I/O queue of the controller of 'queue', as far as their requests
 * tell? */
static bool
is_sibling(const struct conn *io, const struct conn *queue)
{
    const struct cm_fence *f = &queue->fence;

    return io->fence.is_io_queue && io->cm.state >= CM_ESTABLISHED
           && cm_conn_joins(&io->cm, queue->cm.own_gid, queue->cm.peer_gid)
           && !memcmp(io->target, queue->target, sizeof io->target)
           && (!f->service || f->service == io->fence.service)
           && (!f->is_io_queue || f->controller_id == io->fence.controller_id);
}

/* The stop of 'late' waits. */
static void
look_at_others(struct cm_proxy *proxy, const struct conn *late, int64_t now_ms)
{
    proxy->looked_ms = now_ms;
    FOR_EACH_OPEN (conn, proxy, CM_FENCE_ALL) {
        if (!conn->fence.is_stopped && look_at(proxy, conn, now_ms)
            && is_sibling(conn, late)) {
            proxy->ops->fail_qp(proxy->aux, conn->guest_qpn);
            stop(proxy, conn, now_ms);
        }
    }
}

/* Returns 0 if the stop of 'qpn' is complete, which cm_fence_stop() has begun.
 * Otherwise returns the milliseconds until the next call is due.  Sets
 * '*gave_upp' if it closes a fence without the gateway's word. */
int
cm_fence_run(struct cm_proxy *proxy, uint32_t qpn, int64_t now_ms,
             bool *gave_upp)
{
    int64_t due_ms = INT_MAX;

    FOR_EACH_OPEN (conn, proxy, qpn) {
        struct cm_fence *f = &conn->fence;
        int64_t left_ms = f->quiet_ms + CM_FENCE_MS - now_ms;
        int64_t look_ms = MAX(f->quiet_ms, proxy->looked_ms) + LOOK_MS;

        if (left_ms <= 0) {
            list_remove(&f->node);
            *gave_upp = true;
            continue;
        }
        if (now_ms >= look_ms) {
            look_at_others(proxy, conn, now_ms);
            look_ms = now_ms + LOOK_MS;
        }
        due_ms = MIN(due_ms, MIN(left_ms, look_ms - now_ms));
    }
    return due_ms == INT_MAX ? 0 : (int) due_ms;
}

/* Returns how long a stop may still have to wait; 0 if 'f' is closed. */
uint32_t
cm_fence_save(const struct cm_fence *f, int64_t now_ms)
{
    return !cm_fence_is_open(f) ? 0
           : !f->is_stopped ? CM_FENCE_MS
           : MAX(f->quiet_ms + CM_FENCE_MS - now_ms, 1);
}

/* Makes 'f', which is closed, what cm_fence_save() has described. */
void
cm_fence_load(struct cm_proxy *proxy, struct cm_fence *f, uint32_t left_ms,
              int64_t now_ms)
{
    if (left_ms) {
        cm_fence_open(proxy, LIST_ELEMENT(f, struct conn, fence));
        f->is_stopped = left_ms < CM_FENCE_MS;
        f->quiet_ms = now_ms - CM_FENCE_MS + MIN(left_ms, CM_FENCE_MS);
    }
}
