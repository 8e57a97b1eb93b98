/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The state of the guest's rdma_cm connections. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "endpoint/cm.h"
#include "frontend/vm/net/cm-proxy-private.h"
#include "frontend/vm/state/state.h"

void
state_put_connections(struct record_writer *w, const struct cm_proxy *proxy)
{
    uint64_t age = 0;

    CM_TABLE_FOR_EACH (cm, &proxy->table) {
        state_put_connection(w, conn_cast(cm), age++);
    }
}

/* May a session have 'name'? */
bool
state_is_cm_name(const uint8_t name[PORT_CM_ID_SIZE])
{
    static const uint8_t nobody[PORT_CM_ID_SIZE];

    return !port_cm_is_native(name)
           && memcmp(name, nobody, sizeof nobody) != 0;
}

int
state_load_connection(struct cm_proxy *proxy,
                      const struct state_record *record)
{
    const struct state_connection *saved = record_payload(record,
                                                          sizeof *saved);

    if (!saved || proxy->table.n_conns >= CM_PROXY_MAX_CONNS || !saved->number
        || cm_table_find(&proxy->table, saved->number)
        || saved->state < CM_REQ_SENT || saved->state > CM_CLOSED
        || (saved->mad.kind && (saved->mad.kind < CM_MAD_REQ
                                || saved->mad.kind > CM_MAD_SIDR_REP))) {
        return EBADMSG;
    }
    struct conn *conn = malloc(sizeof *conn);
    if (!conn) {
        return ENOMEM;
    }
    *conn = (struct conn) {
        .cm = {
            .number = saved->number, .request_key = saved->request_key,
            .service = saved->service, .active = saved->active != 0,
            .datagram = saved->datagram != 0, .state = saved->state,
            .n_failed = saved->n_failed, .n_ticks = saved->n_ticks,
            .sent = saved->sent, .peer_number = saved->peer_number,
            .heard = saved->heard,
        },
        .tid = saved->tid, .n_silent = saved->n_silent,
        .owes_drep = saved->owes_drep != 0, .guest_id = saved->guest_id,
        .guest_qpn = saved->guest_qpn, .guest_psn = saved->guest_psn,
        .mad = saved->mad,
    };
    memcpy(conn->cm.own_gid, saved->own_gid, sizeof saved->own_gid);
    memcpy(conn->cm.peer_gid, saved->peer_gid, sizeof saved->peer_gid);
    memcpy(conn->cm.peer, saved->peer, sizeof saved->peer);

    const struct state_redirected *all = record_payload(record, sizeof *all);
    list_init(&conn->pending_node);
    list_init(&conn->fence.node);
    if (all) {
        conn->is_redirected = true;
        memcpy(conn->target, all->target, sizeof all->target);
        cm_fence_load(proxy, &conn->fence,
                      saved->state >= CM_DREQ_SENT ? saved->fence_ms
                      : saved->state >= CM_REP_RECEIVED ? CM_FENCE_MS : 0,
                      clock_now_ms());
    }
    if (!conn->cm.active) {
        list_push_back(&proxy->pending, &conn->pending_node);
    }
    cm_table_add(&proxy->table, &conn->cm);
    return 0;
}

/* Gives 'dev', whose QPs will fail, the connections to gateways in 'records'.
 * Those know the device by its old name.  Leaves a damaged record out. */
void
state_load_fences(struct vm_device *dev, const struct records *records)
{
    const struct state_live_device *old
        = record_payload(records_find(records, STATE_LIVE_DEVICE, 0),
                         sizeof *old);

    if (!old || !state_is_cm_name(old->cm_name)) {
        return;
    }
    for (size_t i = 0; i < records->n; i++) {
        const struct state_record *record = records->all[i];

        if (record->kind == STATE_CONNECTION
            && record_payload(record, sizeof(struct state_redirected))
            && !state_load_connection(dev->gsi.proxy, record)) {
            cm_set_name(dev->core, old->cm_name);
        }
    }
}
