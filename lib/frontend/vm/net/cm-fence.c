/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/cm-fence.h"

#include <limits.h>
#include <sys/param.h>

#include "frontend/vm/net/cm-proxy-private.h"

/* A gateway that answers within this time costs no look at the other QPs. */
#define LATE_MS 100

#define FOR_EACH_OPEN(CONN, PROXY, QPN)                                     \
    LIST_FOR_EACH_SAFE (struct conn, CONN, fence.node, &(PROXY)->fences)    \
        if ((QPN) == CM_FENCE_ALL || (CONN)->guest_qpn == (QPN))

/* Returns a connection of the QP 'qpn' whose fence is open, or NULL. */
const struct conn *
cm_fence_find(const struct cm_proxy *proxy, uint32_t qpn)
{
    FOR_EACH_OPEN (conn, proxy, qpn) {
        return conn;
    }
    return NULL;
}

static void
note_psn(const struct cm_proxy *proxy, struct conn *conn, int64_t now_ms)
{
    struct cm_fence *f = &conn->fence;
    uint32_t psn = 0;
    bool has_psn = proxy->ops->get_rq_psn(proxy->aux, conn->guest_qpn, &psn);

    if (!has_psn || !f->has_psn || psn != f->psn) {
        f->quiet_ms = now_ms;
    }
    f->has_psn = has_psn;
    f->psn = psn;
}

/* The QP 'qpn' executes nothing any more.  Asks its gateway to leave the
 * array.  A further call for the QP changes nothing. */
void
cm_fence_stop(struct cm_proxy *proxy, uint32_t qpn, int64_t now_ms)
{
    FOR_EACH_OPEN (conn, proxy, qpn) {
        if (!conn->fence.is_stopped) {
            note_psn(proxy, conn, now_ms);
            conn->fence.is_stopped = true;
        }
        if (conn->cm.state < CM_DREQ_SENT) {
            cm_conn_disconnect(&conn->cm);
        }
    }
}

static void
note_other_psns(const struct cm_proxy *proxy, int64_t now_ms)
{
    FOR_EACH_OPEN (conn, proxy, CM_FENCE_ALL) {
        if (conn->fence.is_stopped) {
            conn->fence.is_late = true;
        } else {
            note_psn(proxy, conn, now_ms);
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
        int64_t waited_ms = now_ms - f->quiet_ms;

        if (waited_ms >= CM_FENCE_MS) {
            list_remove(&f->node);
            *gave_upp = true;
            continue;
        }
        if (waited_ms >= LATE_MS && !f->is_late) {
            note_other_psns(proxy, now_ms);
        }
        due_ms = MIN(due_ms, (f->is_late ? CM_FENCE_MS : LATE_MS) - waited_ms);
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
        list_push_back(&proxy->fences, &f->node);
        f->is_stopped = left_ms < CM_FENCE_MS;
        f->quiet_ms = now_ms - CM_FENCE_MS + MIN(left_ms, CM_FENCE_MS);
    }
}
