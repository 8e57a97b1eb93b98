/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The state of the guest's rdma_cm connections. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "frontend/vm/net/cm-proxy-private.h"
#include "frontend/vm/state/state.h"

static void
describe(const struct conn *conn, struct state_connection *saved)
{
    const struct cm_conn *cm = &conn->cm;

    *saved = (struct state_connection) {
        .tid = conn->tid, .number = cm->number, .request_key = cm->request_key,
        .service = cm->service, .peer_number = cm->peer_number,
        .guest_id = conn->guest_id, .guest_qpn = conn->guest_qpn,
        .guest_psn = conn->guest_psn, .n_ticks = cm->n_ticks,
        .n_silent = conn->n_silent, .state = cm->state,
        .n_failed = cm->n_failed, .active = cm->active,
        .datagram = cm->datagram, .sent = cm->sent, .heard = cm->heard,
        .owes_drep = conn->owes_drep, .mad = conn->mad,
    };
    memcpy(saved->own_gid, cm->own_gid, sizeof saved->own_gid);
    memcpy(saved->peer_gid, cm->peer_gid, sizeof saved->peer_gid);
    memcpy(saved->peer, cm->peer, sizeof saved->peer);
}

void
state_put_connections(struct record_writer *w, const struct cm_proxy *proxy)
{
    uint64_t age = 0;

    CM_TABLE_FOR_EACH (cm, &proxy->table) {
        const struct conn *conn = conn_cast(cm);
        struct state_redirected all;
        size_t size = conn->is_redirected ? sizeof all : sizeof all.up;
        void *saved = record_add(w, STATE_CONNECTION, age++, size);

        if (saved) {
            describe(conn, &all.up);
            memcpy(all.target, conn->target, sizeof all.target);
            memcpy(saved, &all, size);
        }
    }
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
    if (all) {
        conn->is_redirected = true;
        memcpy(conn->target, all->target, sizeof all->target);
    }
    list_init(&conn->pending_node);
    if (!conn->cm.active) {
        list_push_back(&proxy->pending, &conn->pending_node);
    }
    cm_table_add(&proxy->table, &conn->cm);
    return 0;
}
