/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The proxy is the remote CM for the guest, and leaves the peer to cm/conn.h.
 * It repeats MADs that the guest has not answered, and answers repeated ones
 * from what it has recorded.  A tick is one call of cm_proxy_again(). */

#include "frontend/vm/net/cm-proxy.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "frontend/vm/net/cm-proxy-private.h"

static_assert(CM_PROXY_MAD_SIZE == CM_MAD_SIZE, "one size");

#define ANSWER_TICKS 15         /* For the guest's answer to a MAD. */
#define CLOSED_TICKS 8          /* A closed connection answers repeats. */

/* A guest that waits repeats its message, after an MRA every 70 s.  It gives
 * up without a word, so this much silence ends the attempt. */
#define ABANDONED_TICKS 60

/* For a REQ that names none: 1024 bytes, which every Ethernet carries. */
#define DEFAULT_MTU 3
#define MAX_MTU 5

#define MASK_24 0xffffffu       /* Of a PSN. */

static struct cm_proxy *
proxy_cast(const struct cm_table *table)
{
    return LIST_ELEMENT(table, struct cm_proxy, table);
}

static void
conn_destroy(struct conn *conn)
{
    cm_table_remove(&conn->cm);
    list_remove(&conn->pending_node);
    list_remove(&conn->fence.node);
    free(conn);
}

/* Returns a new connection, or NULL if the table or the memory is full.  The
 * oldest closed connection makes room in a full table. */
static struct conn *
conn_create(struct cm_proxy *proxy)
{
    CM_TABLE_FOR_EACH (old, &proxy->table) {
        if (proxy->table.n_conns < CM_PROXY_MAX_CONNS) {
            break;
        } else if (old->state == CM_CLOSED && !conn_cast(old)->owes_drep
                   && !cm_fence_is_open(&conn_cast(old)->fence)) {
            conn_destroy(conn_cast(old));
        }
    }

    struct conn *conn = proxy->table.n_conns < CM_PROXY_MAX_CONNS
                        ? calloc(1, sizeof *conn) : NULL;
    if (conn) {
        list_init(&conn->pending_node);
        list_init(&conn->fence.node);
    }
    return conn;
}

/* Returns the CA GUID under which the guest knows the peer of 'conn'.
 *
 * The guest takes a second connection with the same GUID and QPN for a sign
 * that the first is stale, and ends both.  A GUID for each connection lets a
 * peer reuse a QPN at once, and keeps it from ending another's connection. */
static uint64_t
conn_guid(const struct conn *conn)
{
    return UINT64_C(0x02) << 56 | conn->cm.number;
}

/* Returns the GID under which the guest knows the peer of 'conn'. */
static const uint8_t *
conn_gid(const struct conn *conn)
{
    return conn->is_redirected ? conn->target : conn->cm.peer_gid;
}

static bool
conn_joins(const struct conn *conn, const uint8_t own_gid[16],
           const uint8_t peer_gid[16])
{
    return !memcmp(conn->cm.own_gid, own_gid, 16)
           && !memcmp(conn_gid(conn), peer_gid, 16);
}

/* Messages to the guest, and rejections. */

static void
send_mad(const struct cm_proxy *proxy, const struct cm_mad *mad,
         const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    uint8_t raw[CM_MAD_SIZE];

    cm_mad_encode(mad, peer_gid, own_gid, raw);
    proxy->ops->to_guest(proxy->aux, raw, own_gid, peer_gid);
}

/* Returns a MAD of 'kind' for the guest's end of 'conn'. */
static struct cm_mad
conn_mad(const struct conn *conn, enum cm_mad_kind kind)
{
    return (struct cm_mad) { .kind = kind, .tid = conn->tid,
                             .local_id = conn->cm.number,
                             .remote_id = conn->guest_id,
                             .service_id = conn->cm.service };
}

/* Sends the guest a MAD that has only IDs: an RTU, or an MRA for a REQ. */
static void
tell_guest(const struct conn *conn, enum cm_mad_kind kind)
{
    struct cm_mad mad = conn_mad(conn, kind);

    send_mad(proxy_cast(conn->cm.table), &mad, conn->cm.own_gid,
             conn_gid(conn));
}

static void
repeat_to_guest(const struct conn *conn)
{
    send_mad(proxy_cast(conn->cm.table), &conn->mad, conn->cm.own_gid,
             conn_gid(conn));
}

/* Answers 'mad' without a connection: a DREQ with a DREP, and a request or a
 * REP with a rejection for 'reason'. */
static void
answer_guest(const struct cm_proxy *proxy, const struct cm_mad *mad,
             const uint8_t own_gid[16], const uint8_t peer_gid[16],
             enum cm_reason reason)
{
    struct cm_mad back = {
        .kind = mad->kind == CM_MAD_DREQ ? CM_MAD_DREP : CM_MAD_REJ,
        .tid = mad->tid,
        .local_id = mad->remote_id,
        .remote_id = mad->local_id,
        .service_id = mad->service_id,
        .subject = mad->kind == CM_MAD_REP ? CM_MAD_ABOUT_REP
                                           : CM_MAD_ABOUT_REQ,
        .reason = reason,
    };

    if (mad->kind == CM_MAD_SIDR_REQ) {
        back.kind = CM_MAD_SIDR_REP;
        back.reason = CM_SIDR_UNSUPPORTED;
    }
    send_mad(proxy, &back, own_gid, peer_gid);
}

/* Closes 'conn' and tells its peer 'reason' and the private data of 'rej',
 * which may be NULL. */
static void
reject_peer(struct conn *conn, uint64_t reason, const struct cm_mad *rej)
{
    struct cm_msg msg = {
        .reason = reason && reason <= UINT8_MAX ? reason : CM_REJ_CONSUMER,
    };

    if (rej) {
        msg.private_size = cm_mad_private_size(rej->kind);
        memcpy(msg.private_data, rej->private_data, msg.private_size);
    }
    if (cm_is_connecting(conn->cm.state)) {
        list_remove(&conn->fence.node); /* The guest has sent no command. */
    }
    cm_conn_reject(&conn->cm, &msg);
}

/* Copies the private data of 'msg' into 'mad', as far as they fit.  Returns
 * false if that lost a byte other than 0. */
static bool
copy_private_data(struct cm_mad *mad, const struct cm_msg *msg)
{
    size_t room = cm_mad_private_size(mad->kind);

    for (size_t i = 0; i < msg->private_size; i++) {
        if (i < room) {
            mad->private_data[i] = msg->private_data[i];
        } else if (msg->private_data[i]) {
            return false;
        }
    }
    return true;
}

/* Returns the path MTU that the peer of 'conn' has named. */
static uint8_t
peer_mtu(const struct conn *conn)
{
    uint8_t mtu = conn->cm.heard.path_mtu;

    return !mtu ? DEFAULT_MTU : mtu < MAX_MTU ? mtu : MAX_MTU;
}

/* Returns the PSN of the guest's first request, as the proxy chooses it. */
static uint32_t
send_psn(const struct conn *conn)
{
    return conn->cm.active ? conn->guest_psn : ntohl(conn->cm.heard.psn);
}

/* Sends the guest the peer's REQ or REP as a MAD of 'kind'.  Returns false,
 * after rejecting the peer, if the private data do not fit. */
static bool
translate_to_guest(struct conn *conn, enum cm_mad_kind kind)
{
    const struct cm_msg *msg = &conn->cm.heard;
    struct cm_mad *mad = &conn->mad;

    *mad = conn_mad(conn, kind);
    mad->guid = conn_guid(conn);
    mad->qpn = ntohl(msg->qpn);
    mad->qkey = ntohl(msg->qkey);
    mad->psn = port_cm_is_native(conn->cm.peer) && !conn->cm.datagram
               ? ntohl(msg->send_psn) & MASK_24 : send_psn(conn);
    mad->port = ntohs(msg->port);
    mad->responder_resources = msg->responder_resources;
    mad->initiator_depth = msg->initiator_depth;
    mad->retry_count = msg->retry_count;
    mad->rnr_retry_count = msg->rnr_retry_count;
    mad->flow_control = msg->flow_control;
    mad->srq = msg->srq;
    mad->traffic_class = msg->traffic_class;
    mad->path_mtu = peer_mtu(conn);
    mad->ack_timeout = msg->ack_timeout;
    if (!copy_private_data(mad, msg)) {
        reject_peer(conn, CM_REJ_UNSUPPORTED, NULL);
        return false;
    }
    repeat_to_guest(conn);
    return true;
}

/* Tells the guest that 'conn' ended in the state 'was', before it was
 * established, with 'reason' and the private data of 'rej', which may be
 * NULL. */
static void
reject_guest(struct conn *conn, enum cm_state was, uint8_t reason,
             const struct cm_msg *rej)
{
    struct cm_mad *mad = &conn->mad;

    if (conn->cm.datagram && !conn->cm.active) {
        return;                 /* A SIDR_REQ cannot be withdrawn. */
    }

    /* The guest looks up a REJ for a time-out by the sender's GUID and ID, and
     * any other by its own ID.  It learns the former from a REQ or a REP, and
     * the proxy learns the latter from one. */
    *mad = conn_mad(conn, conn->cm.datagram ? CM_MAD_SIDR_REP : CM_MAD_REJ);
    if (conn->cm.datagram) {
        mad->reason = cm_sidr_status_of(reason);
    } else if (was == CM_REQ_SENT) {
        mad->subject = CM_MAD_ABOUT_REQ;
        mad->reason = reason == CM_REJ_TIMEOUT ? CM_REJ_CONSUMER : reason;
    } else {
        mad->subject = was == CM_REP_SENT ? CM_MAD_ABOUT_REP
                                          : CM_MAD_ABOUT_OTHER;
        mad->reason = was == CM_REQ_RECEIVED ? CM_REJ_TIMEOUT : reason;
        mad->guid = mad->reason == CM_REJ_TIMEOUT ? conn_guid(conn) : 0;
    }
    if (rej) {
        copy_private_data(mad, rej);
    }
    repeat_to_guest(conn);
}

static void
await_drep(struct conn *conn, bool owed)
{
    cm_conn_enter(&conn->cm, CM_CLOSED);
    conn->owes_drep = owed;
}

/* The next whole tick sends the guest a DREQ. */
static void
disconnect_guest_later(struct conn *conn)
{
    await_drep(conn, true);
    conn->mad = conn_mad(conn, CM_MAD_DREQ);
    conn->mad.qpn = conn->guest_qpn;
}

static void
disconnect_guest(struct conn *conn)
{
    disconnect_guest_later(conn);
    repeat_to_guest(conn);
}

/* Ends the guest's side of 'conn', whose peer has closed it in the state
 * 'was'.  'reason' and 'rej' are as for reject_guest(). */
static void
end_guest(struct conn *conn, enum cm_state was, uint8_t reason,
          const struct cm_msg *rej)
{
    if (was == CM_ESTABLISHED) {
        disconnect_guest(conn);
    } else if (was == CM_DREQ_SENT && conn->mad.kind == CM_MAD_DREP) {
        repeat_to_guest(conn);
    } else if (was == CM_DREQ_SENT) {
        /* The guest has stopped the QP, and its own DREQ is about to come. */
        disconnect_guest_later(conn);
    } else if (cm_is_connecting(was)) {
        reject_guest(conn, was, reason, rej);
    }
}

/* Messages from the guest. */

/* Records the guest's request or reply 'mad' in 'conn', and returns its
 * translation. */
static struct cm_msg
translate_to_peer(const struct cm_proxy *proxy, struct conn *conn,
                  const struct cm_mad *mad)
{
    conn->guest_id = mad->local_id;
    conn->guest_qpn = mad->qpn;
    conn->guest_psn = mad->psn;

    struct cm_msg msg = {
        .qp_type = mad->kind >= CM_MAD_SIDR_REQ ? CM_QPT_UD : CM_QPT_RC,
        .qpn = htonl(mad->qpn),
        .psn = htonl(send_psn(conn)),
        .qkey = htonl(mad->qkey),
        .port = htons(mad->port),
        .responder_resources = mad->responder_resources,
        .initiator_depth = mad->initiator_depth,
        .retry_count = mad->retry_count,
        .rnr_retry_count = mad->rnr_retry_count,
        .flow_control = mad->flow_control,
        .srq = mad->srq,
        .traffic_class = mad->traffic_class,
        .path_mtu = mad->path_mtu,
        .ack_timeout = mad->ack_timeout,
        .private_size = cm_mad_private_size(mad->kind),
        .flags = proxy->ops->is_native_qp(proxy->aux, mad->qpn)
                 ? 0 : CM_MSG_QPN_VIRTUAL,
    };
    memcpy(msg.private_data, mad->private_data, msg.private_size);
    return msg;
}

/* Returns true if 'service_id' is a port number in one of rdma_cm's port
 * spaces: IPoIB, TCP, UDP or IB. */
static bool
is_ip_service(uint64_t service_id)
{
    uint64_t space = service_id >> 16;

    return space == 0x2 || space == 0x106 || space == 0x111 || space == 0x13f;
}

/* Returns the connection that 'mad' belongs to, or NULL.  The guest names the
 * proxy's number once it has seen a REQ or a REP. */
static struct conn *
find_by_mad(const struct cm_proxy *proxy, const struct cm_mad *mad,
            const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    bool datagram = mad->kind >= CM_MAD_SIDR_REQ;

    if (mad->remote_id) {
        struct cm_conn *cm = cm_table_find(&proxy->table, mad->remote_id);

        return cm && cm->datagram == datagram
               && conn_joins(conn_cast(cm), own_gid, peer_gid)
               ? conn_cast(cm) : NULL;
    }

    struct cm_conn *cm = cm_table_first_request(&proxy->table, mad->local_id);
    while (cm && (!cm->active || cm->request_key != mad->local_id
                  || cm->datagram != datagram
                  || !conn_joins(conn_cast(cm), own_gid, peer_gid))) {
        cm = cm->next[CM_BY_REQUEST];
    }
    return conn_cast(cm);
}

static void
handle_guest_request(struct cm_proxy *proxy, const struct cm_mad *mad,
                     const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    enum cm_reason reason = CM_REJ_NO_RESOURCES;
    struct conn *conn = NULL;

    if (!is_ip_service(mad->service_id)
        || (mad->ip_version != 4 && mad->ip_version != 6)) {
        reason = CM_REJ_INVALID_SERVICE_ID;
    } else if (mad->transport != CM_MAD_TRANSPORT_RC) {
        reason = CM_REJ_INVALID_TRANSPORT;
    } else {
        conn = conn_create(proxy);
    }
    if (!conn) {
        answer_guest(proxy, mad, own_gid, peer_gid, reason);
        return;
    }
    conn->tid = mad->tid;
    conn->cm.active = true;
    conn->cm.number = cm_table_new_number(&proxy->table);
    conn->cm.request_key = mad->local_id;
    conn->cm.service = mad->service_id;
    memcpy(conn->cm.own_gid, own_gid, sizeof conn->cm.own_gid);
    memcpy(conn->cm.peer_gid, peer_gid, sizeof conn->cm.peer_gid);

    struct cm_msg req = translate_to_peer(proxy, conn, mad);
    req.flags |= CM_MSG_FOLLOWS;
    cm_conn_request(&proxy->table, &conn->cm, &req);
}

/* The guest repeats the request of 'conn', so it has missed any answer. */
static void
handle_guest_repeat(struct conn *conn)
{
    enum cm_state state = conn->cm.state;

    if (state == CM_REQ_SENT) {
        if (conn->cm.peer_number && !conn->cm.datagram) {
            tell_guest(conn, CM_MAD_MRA);
        }
    } else if (state == CM_REP_RECEIVED || conn->mad.kind == CM_MAD_SIDR_REP
               || (conn->mad.kind == CM_MAD_REJ
                   && conn->mad.subject == CM_MAD_ABOUT_REQ)) {
        repeat_to_guest(conn);
    } else if (state == CM_CLOSED) {
        await_drep(conn, false);
        reject_guest(conn, CM_REQ_SENT, CM_REJ_CONSUMER, NULL);
    }
}

/* Handles a REP or a SIDR_REP. */
static void
handle_guest_rep(const struct cm_proxy *proxy, struct conn *conn,
                 const struct cm_mad *mad)
{
    struct cm_conn *cm = &conn->cm;

    if (cm->state == CM_REQ_RECEIVED && cm->datagram && mad->reason) {
        reject_peer(conn, cm_reason_of(mad->reason), mad);
    } else if (cm->state == CM_REQ_RECEIVED) {
        struct cm_msg rep = translate_to_peer(proxy, conn, mad);

        cm_conn_reply(cm, &rep);
    } else if (cm->datagram) {
        return;
    } else if ((cm->state == CM_CLOSED && !conn->owes_drep) || cm->active
               || conn->guest_id != mad->local_id) {
        answer_guest(proxy, mad, cm->own_gid, conn_gid(conn), CM_REJ_CONSUMER);
    } else if (cm->state == CM_ESTABLISHED) {
        tell_guest(conn, CM_MAD_RTU);
    }
}

static void
handle_guest_dreq(const struct cm_proxy *proxy, struct conn *conn,
                  const struct cm_mad *mad)
{
    struct cm_conn *cm = &conn->cm;

    if (cm->state < CM_REP_SENT || cm->state > CM_DREQ_SENT) {
        conn->owes_drep = false;
        answer_guest(proxy, mad, cm->own_gid, conn_gid(conn), 0);
        return;
    }
    conn->mad = conn_mad(conn, CM_MAD_DREP);            /* For later. */
    conn->mad.tid = mad->tid;
    if (cm->state != CM_DREQ_SENT) {
        cm_conn_disconnect(cm);
    }
}

static void
handle_guest_mad(const struct cm_proxy *proxy, struct conn *conn,
                 const struct cm_mad *mad)
{
    enum cm_state state = conn->cm.state;

    conn->n_silent = 0;         /* All that an MRA does. */
    if (mad->kind == CM_MAD_REQ || mad->kind == CM_MAD_SIDR_REQ) {
        handle_guest_repeat(conn);
    } else if (mad->kind == CM_MAD_REP || mad->kind == CM_MAD_SIDR_REP) {
        handle_guest_rep(proxy, conn, mad);
    } else if (mad->kind == CM_MAD_DREQ) {
        handle_guest_dreq(proxy, conn, mad);
    } else if (mad->kind == CM_MAD_RTU && state == CM_REP_RECEIVED) {
        cm_conn_confirm(&conn->cm);
    } else if (mad->kind == CM_MAD_RTU && state == CM_CLOSED
               && conn->cm.active) {
        /* The guest ignores a DREQ until it has sent its RTU. */
        disconnect_guest(conn);
    } else if (mad->kind == CM_MAD_REJ && state != CM_CLOSED) {
        reject_peer(conn, mad->reason, mad);
    } else if ((mad->kind == CM_MAD_DREP || mad->kind == CM_MAD_REJ)
               && conn->owes_drep) {
        await_drep(conn, false);
    }
}

/* Handles 'raw', which the guest has sent from 'own_gid' to QP 1 of
 * 'peer_gid'.  Drops MADs of other classes, and LAP and APR, and then returns
 * false. */
bool
cm_proxy_from_guest(struct cm_proxy *proxy,
                    const uint8_t raw[CM_PROXY_MAD_SIZE],
                    const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    struct cm_mad mad;

    if (!cm_mad_decode(raw, &mad)) {
        return false;
    }

    struct conn *conn = find_by_mad(proxy, &mad, own_gid, peer_gid);
    if (conn) {
        handle_guest_mad(proxy, conn, &mad);
    } else if (mad.kind == CM_MAD_REQ || mad.kind == CM_MAD_SIDR_REQ) {
        handle_guest_request(proxy, &mad, own_gid, peer_gid);
    } else if (mad.kind == CM_MAD_REP || mad.kind == CM_MAD_DREQ) {
        answer_guest(proxy, &mad, own_gid, peer_gid, CM_REJ_CONSUMER);
    }
    return true;
}

/* Returns true if such a MAD belongs to a redirected connection.  On a VM's
 * next host, other MADs for that peer may take path roce. */
bool
cm_proxy_is_redirected(const struct cm_proxy *proxy,
                       const uint8_t raw[CM_PROXY_MAD_SIZE],
                       const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    struct cm_mad mad;
    const struct conn *conn = !cm_mad_decode(raw, &mad) ? NULL
                              : find_by_mad(proxy, &mad, own_gid, peer_gid);

    return conn && conn->is_redirected;
}

/* Peers. */

static void
send_to_peer(struct cm_table *table, struct port_msg_cm *msg)
{
    const struct cm_proxy *proxy = proxy_cast(table);

    proxy->ops->to_peer(proxy->aux, msg);
}

/* May the peer at 'gid' have another request that is not established? */
static bool
has_backlog_room(struct cm_proxy *proxy, const uint8_t gid[16])
{
    size_t n_pending = 0;
    size_t n_from_gid = 0;

    LIST_FOR_EACH_SAFE (struct conn, conn, pending_node, &proxy->pending) {
        if (cm_is_connecting(conn->cm.state)) {
            n_pending++;
            n_from_gid += !memcmp(conn->cm.peer_gid, gid, 16);
        } else {
            list_remove(&conn->pending_node);
        }
    }
    return n_pending < CM_PROXY_MAX_PENDING
           && n_from_gid < CM_PROXY_MAX_PENDING_PER_GID;
}

static struct cm_conn *
handle_peer_request(struct cm_table *table, const struct port_msg_cm *in,
                    const struct cm_msg *req)
{
    struct cm_proxy *proxy = proxy_cast(table);
    enum cm_reason reason = CM_REJ_NO_RESOURCES;
    struct conn *conn = NULL;

    if (!is_ip_service(in->service)) {
        reason = CM_REJ_INVALID_SERVICE_ID;
    } else if (req->qp_type != CM_QPT_RC && req->qp_type != CM_QPT_UD) {
        reason = CM_REJ_INVALID_TRANSPORT;
    } else if (!has_backlog_room(proxy, in->peer_gid)) {
        return NULL;
    } else {
        conn = conn_create(proxy);
    }
    if (!conn) {
        cm_table_refuse(table, in, req, reason, 0);
        return NULL;
    }
    cm_conn_admit(table, &conn->cm, cm_table_new_number(table), in, req);
    conn->tid = conn->cm.number;
    list_push_back(&proxy->pending, &conn->pending_node);
    translate_to_guest(conn, conn->cm.datagram ? CM_MAD_SIDR_REQ : CM_MAD_REQ);
    return &conn->cm;
}

static void
handle_peer_dreq(struct conn *conn, enum cm_state was)
{
    cm_conn_finish(&conn->cm, 0);
    if (was == CM_REP_SENT) {
        tell_guest(conn, CM_MAD_RTU);
    }
    if (was == CM_REP_SENT || was == CM_REP_RECEIVED) {
        disconnect_guest(conn);
    } else {
        end_guest(conn, was, CM_REJ_CONSUMER, NULL);
    }
}

/* Does 'event' show that the gateway has left the array?  The library of a
 * gateway without CM_MSG_FENCES answers a DREQ before the gateway knows. */
static bool
closes_fence(const struct cm_conn *cm, const struct cm_event *event)
{
    return event->kind == CM_EVENT_DREQ || event->kind == CM_EVENT_REJECTED
           || event->kind == CM_EVENT_GONE || event->error == ECONNREFUSED
           || (event->kind == CM_EVENT_DISCONNECTED && !event->error
               && cm->heard.flags & CM_MSG_FENCES);
}

static void
handle_peer_event(struct cm_conn *cm, const struct cm_event *event)
{
    struct conn *conn = conn_cast(cm);

    if (event->kind == CM_EVENT_REPLY && conn->is_redirected) {
        cm_fence_open(proxy_cast(cm->table), conn);
    } else if (closes_fence(cm, event)) {
        list_remove(&conn->fence.node);
    }
    switch (event->kind) {
    case CM_EVENT_WAIT:
        if (!cm->datagram) {
            tell_guest(conn, CM_MAD_MRA);
        }
        break;
    case CM_EVENT_REPLY:
        conn->n_silent = 0;
        if (!translate_to_guest(conn, cm->datagram ? CM_MAD_SIDR_REP
                                                   : CM_MAD_REP)) {
            reject_guest(conn, event->was, CM_REJ_UNSUPPORTED, NULL);
        }
        break;
    case CM_EVENT_ESTABLISHED:
        tell_guest(conn, CM_MAD_RTU);
        break;
    case CM_EVENT_DREQ:
        handle_peer_dreq(conn, event->was);
        break;
    case CM_EVENT_REJECTED:
        end_guest(conn, event->was, event->rej->reason, event->rej);
        break;
    case CM_EVENT_UNREACHABLE:
        end_guest(conn, event->was,
                  event->error != ECONNREFUSED ? CM_REJ_INVALID_GID
                  : cm->peer_number ? CM_REJ_CONSUMER
                  : CM_REJ_INVALID_SERVICE_ID, NULL);
        break;
    case CM_EVENT_DISCONNECTED:
    case CM_EVENT_GONE:
        end_guest(conn, event->was, CM_REJ_CONSUMER, NULL);
        break;
    }
}

/* Returns the newest admin queue to the target of the request 'io', or NULL.
 * After a migration its gateway is not the one that the agent names. */
static const struct conn *
find_admin_queue(const struct cm_proxy *proxy, const struct cm_conn *io)
{
    const struct conn *newest = NULL;

    LIST_FOR_EACH (const struct conn, conn, fence.node, &proxy->fences) {
        if (conn->cm.state <= CM_ESTABLISHED && is_admin_queue(&conn->cm)
            && !memcmp(&conn->cm.sent.private_data[CM_MSG_TARGET_OFS],
                       &io->sent.private_data[CM_MSG_TARGET_OFS],
                       sizeof(struct cm_msg_target))) {
            newest = conn;
        }
    }
    return newest;
}

/* Sends the request that the agent has returned in 'in' to a gateway. */
static void
follow_redirect(struct cm_proxy *proxy, const struct port_msg_cm *in)
{
    struct cm_msg req;

    memcpy(&req, in->data, sizeof req);

    struct cm_conn *cm = cm_table_find(&proxy->table, ntohl(req.from));
    struct conn *conn = conn_cast(cm);
    if (!cm || cm->state != CM_REQ_SENT || cm->peer_number
        || conn->is_redirected) {
        return;
    }

    struct cm_msg_target target = { .service = htonl(cm->service) };
    memcpy(target.gid, cm->peer_gid, sizeof target.gid);
    memcpy(&cm->sent.private_data[CM_MSG_TARGET_OFS], &target, sizeof target);
    cm->sent.private_size = CM_MSG_TARGET_OFS + sizeof target;
    cm->sent.flags |= CM_MSG_REDIRECTED;
    conn->is_redirected = true;
    memcpy(conn->target, target.gid, sizeof conn->target);

    const struct conn *admin = is_admin_queue(cm)
                               ? NULL : find_admin_queue(proxy, cm);
    memcpy(cm->peer_gid, admin ? admin->cm.peer_gid : in->peer,
           sizeof cm->peer_gid);
    cm->service = in->service;
    cm_conn_resume(cm);
}

/* Handles 'in', which the agent has delivered or returned. */
void
cm_proxy_from_peer(struct cm_proxy *proxy, const struct port_msg_cm *in)
{
    if (in->hdr.flags & PORT_CM_REDIRECT) {
        follow_redirect(proxy, in);
    } else {
        cm_table_receive(&proxy->table, in);
    }
}

/* Time. */

/* Ends 'conn' if the guest has been silent for too long, or destroys it after
 * its end.  Otherwise repeats what is unanswered, once that is a whole tick
 * old. */
static void
conn_tick(struct conn *conn)
{
    struct cm_conn *cm = &conn->cm;
    enum cm_state was = cm->state;
    bool asked = was == CM_REQ_RECEIVED || was == CM_REP_RECEIVED;

    if (cm_is_connecting(was)
        && ++conn->n_silent > (asked ? ANSWER_TICKS : ABANDONED_TICKS)) {
        reject_peer(conn, CM_REJ_TIMEOUT, NULL);
        reject_guest(conn, was, CM_REJ_TIMEOUT, NULL);
        return;
    }
    cm_conn_tick(cm);
    if (conn->owes_drep && cm->n_ticks > ANSWER_TICKS) {
        await_drep(conn, false);
    } else if ((asked || conn->owes_drep) && cm->n_ticks > 1) {
        repeat_to_guest(conn);
    } else if (cm->state == CM_CLOSED && cm->n_ticks > CLOSED_TICKS
               && !cm_fence_is_open(&conn->fence)) {
        conn_destroy(conn);
    }
}

/* Repeats what is unanswered and ends what has expired.  To be called about
 * every 2 s while it returns true, and again after any message to a peer.
 *
 * With 'new_agent' no time has passed: see cm_conn_resume(). */
bool
cm_proxy_again(struct cm_proxy *proxy, bool new_agent)
{
    CM_TABLE_FOR_EACH (cm, &proxy->table) {
        if (new_agent) {
            cm_conn_resume(cm);
        } else {
            conn_tick(conn_cast(cm));
        }
    }
    return proxy->table.n_conns != 0;
}

/* Corrects '*rtr', with which the guest takes its QP 'qpn' to RTR with
 * 'dest_qpn' at 'peer_gid', if the proxy is connecting that QP.  See "PSNs" in
 * cm-proxy.h. */
void
cm_proxy_correct_rtr(const struct cm_proxy *proxy, uint32_t qpn,
                     const uint8_t peer_gid[16], uint32_t dest_qpn,
                     struct cm_proxy_rtr *rtr)
{
    const struct conn *newest = NULL;

    for (const struct list *node = proxy->table.conns.prev;
         node != &proxy->table.conns && !newest; node = node->prev) {
        const struct cm_conn *cm = LIST_ELEMENT(node, struct cm_conn, node);
        const struct conn *conn = conn_cast(cm);
        bool named = conn->guest_qpn == qpn
                     && conn->guest_psn == (rtr->rq_psn & MASK_24)
                     && cm->state >= CM_REP_SENT
                     && cm->state <= CM_ESTABLISHED;

        /* A passive guest may go to RTR before its REP names the QP. */
        if ((named || cm->state == CM_REQ_RECEIVED) && !cm->datagram
            && ntohl(cm->heard.qpn) == dest_qpn
            && !memcmp(conn_gid(conn), peer_gid, 16)) {
            newest = conn;
        }
    }
    if (newest) {
        rtr->rq_psn = ntohl(newest->cm.heard.psn);
        rtr->gateway = newest->is_redirected ? newest->cm.peer_gid : NULL;
        if (port_cm_is_native(newest->cm.peer)) {
            rtr->path_mtu = peer_mtu(newest);
        }
    }
}

/* Life cycle. */

/* Returns a new proxy, or NULL without memory.  'ops' must outlive it. */
struct cm_proxy *
cm_proxy_create(const struct cm_proxy_ops *ops, void *aux)
{
    static const struct cm_ops cm_ops = { .send = send_to_peer,
                                          .request = handle_peer_request,
                                          .event = handle_peer_event,
                                          .repeat_ticks = 1 };
    struct cm_proxy *proxy = calloc(1, sizeof *proxy);

    if (proxy) {
        proxy->ops = ops;
        proxy->aux = aux;
        cm_table_init(&proxy->table, &cm_ops);
        list_init(&proxy->pending);
        list_init(&proxy->fences);

        /* conn_guid() must differ from those that the guest knows by its other
         * devices, and by a predecessor that has crashed. */
        (void) !getrandom(&proxy->table.last_number,
                          sizeof proxy->table.last_number, 0);
    }
    return proxy;
}

/* The guest's CM is gone: tells the peers, and forgets all connections but
 * those with an open fence. */
void
cm_proxy_reset(struct cm_proxy *proxy)
{
    CM_TABLE_FOR_EACH (cm, &proxy->table) {
        if (cm->state == CM_ESTABLISHED || cm->state == CM_REP_SENT
            || cm->state == CM_DREQ_SENT) {
            cm_conn_disconnect(cm);
        } else if (cm->state != CM_CLOSED) {
            reject_peer(conn_cast(cm), CM_REJ_CONSUMER, NULL);
        }
        if (!cm_fence_is_open(&conn_cast(cm)->fence)) {
            conn_destroy(conn_cast(cm));
        }
    }
}

/* Forgets all connections, and sends nothing. */
void
cm_proxy_forget(struct cm_proxy *proxy)
{
    CM_TABLE_FOR_EACH (cm, &proxy->table) {
        conn_destroy(conn_cast(cm));
    }
}

/* Frees 'proxy', which may be NULL, and sends nothing: the agent tells the
 * peers when the session ends. */
void
cm_proxy_destroy(struct cm_proxy *proxy)
{
    if (proxy) {
        cm_proxy_forget(proxy);
        free(proxy);
    }
}
