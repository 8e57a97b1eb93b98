/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Connections: what the program has us say.  See cm/conn.h. */

#include "ucma.h"

#include <errno.h>
#include <string.h>

#include <infiniband/verbs.h>

/* Returns the REQ or REP of 'id' with what the program says. */
static struct cm_msg
make_msg(struct ucma_id *id, const struct rdma_ucm_conn_param *param,
         const struct rdma_ucm_ece *ece)
{
    struct cm_msg_ece wire_ece = { htonl(ece->vendor_id & 0xffffff),
                                   htonl(ece->attr_mod) };
    struct cm_msg msg = {
        .qp_type = id->qp_type,
        .qpn = htonl(param->qp_num & 0xffffff),
        .psn = htonl(id->psn),
        .qkey = htonl(UCMA_QKEY),
        .port = ucma_addr_port(&id->src),
        .responder_resources = param->responder_resources,
        .initiator_depth = param->initiator_depth,
        .rnr_retry_count = cm_clamp_retries(param->rnr_retry_count),
        .flow_control = param->flow_control & 1,
        .srq = param->srq != 0,
        .traffic_class = id->traffic_class,
        .private_size = param->private_data_len,
    };

    memcpy(msg.private_data, param->private_data, msg.private_size);
    memcpy(msg.private_data + CM_MSG_ECE_OFS, &wire_ece, sizeof wire_ece);
    id->responder_resources = param->responder_resources;
    id->initiator_depth = param->initiator_depth;
    return msg;
}

/* The program's commands.  They return 0 or a positive errno. */

int
ucma_connect(struct ucma_id *id, const struct rdma_ucm_conn_param *param,
             const struct rdma_ucm_ece *ece)
{
    if (!param->valid || id->conn.state != CM_IDLE || !id->routed
        || id->qp_type < IBV_QPT_RC || id->qp_type > IBV_QPT_UD
        || param->private_data_len > ucma_data_size(id, CM_MSG_REQ)) {
        return EINVAL;
    }
    int no_room = ucma_reserve_channel(id);
    if (no_room) {
        return no_room;
    }

    struct cm_conn *conn = &id->conn;
    struct cm_msg req = make_msg(id, param, ece);
    req.retry_count = id->retry_count = cm_clamp_retries(param->retry_count);
    req.ack_timeout = id->path_timeout;
    conn->number = conn->request_key = id->number;
    conn->service = ucma_service(id->port_space, ucma_addr_port(&id->dst));
    memcpy(conn->own_gid, id->sgid, sizeof conn->own_gid);
    memcpy(conn->peer_gid, id->dgid, sizeof conn->peer_gid);
    cm_conn_request(&id->port->conns, conn, &req);
    return 0;
}

/* Is 'id' becoming a connection, in a state in which it can send REJ? */
static bool
can_reject(const struct ucma_id *id)
{
    return ucma_is_datagram(id) ? id->conn.state == CM_REQ_RECEIVED
                                : cm_is_connecting(id->conn.state);
}

/* Closes 'id' and sends REJ with 'size' bytes of 'private_data'. */
static void
send_reject(struct ucma_id *id, uint8_t reason, const void *private_data,
            uint8_t size)
{
    struct cm_msg rej = { .private_size = size, .reason = reason };

    if (size) {
        memcpy(rej.private_data, private_data, size);
    }
    cm_conn_reject(&id->conn, &rej);
}

/* Accepts a request or, without valid 'param', the answer to our own.  A
 * failure rejects the peer, as in the kernel's rdma_accept(). */
int
ucma_accept(struct ucma_id *id, uint64_t uid,
            const struct rdma_ucm_conn_param *param,
            const struct rdma_ucm_ece *ece)
{
    if (id->conn.state == CM_REP_RECEIVED && !param->valid) {
        cm_conn_confirm(&id->conn);
        return 0;
    } else if (id->conn.state != CM_REQ_RECEIVED
               || (!param->valid && !ucma_is_datagram(id))
               || param->private_data_len > ucma_data_size(id, CM_MSG_REP)) {
        if (can_reject(id)) {
            send_reject(id, CM_REJ_CONSUMER, NULL, 0);
        }
        return EINVAL;
    }
    int no_room = ucma_reserve_channel(id);
    if (no_room) {
        send_reject(id, CM_REJ_CONSUMER, NULL, 0);
        return no_room;
    }
    id->uid = uid ? uid : id->uid;

    struct cm_msg rep = make_msg(id, param, ece);
    rep.flags = cm_conn_is_redirected(&id->conn) ? CM_MSG_FENCES : 0;
    cm_conn_reply(&id->conn, &rep);
    return 0;
}

int
ucma_reject(struct ucma_id *id, const void *private_data, uint8_t size,
            uint8_t reason)
{
    reason = reason ? reason : CM_REJ_CONSUMER;
    if ((reason != CM_REJ_CONSUMER && reason != CM_REJ_VENDOR_OPTION)
        || !can_reject(id) || size > ucma_data_size(id, CM_MSG_REJ)) {
        return EINVAL;
    }
    send_reject(id, reason, private_data, size);
    return 0;
}

/* Only an established connection, or one that owes its DREP, has anything to
 * do here.  In the other states after a request the kernel succeeds, too. */
int
ucma_disconnect(struct ucma_id *id)
{
    if (id->conn.state == CM_IDLE || !id->port) {
        return EINVAL;
    } else if (id->conn.state == CM_ESTABLISHED) {
        cm_conn_disconnect(&id->conn);
    } else if (id->conn.state == CM_DREQ_RECEIVED) {
        cm_conn_finish(&id->conn, 0);
    }
    if (!id->disconnects
        && (id->conn.state == CM_REP_SENT
            || id->conn.state > CM_ESTABLISHED)) {
        id->disconnects = true;
        if (id->timewait) {
            cm_conn_enter(&id->conn, CM_CLOSED);        /* The wait begins. */
        }
    }
    return 0;
}

/* rdma_notify() of 'event', an enum ibv_event_type. */
int
ucma_notify(struct ucma_id *id, uint32_t event)
{
    if (event == IBV_EVENT_COMM_EST && id->conn.state == CM_REP_SENT) {
        cm_conn_enter(&id->conn, CM_ESTABLISHED);
        ucma_established(id);
        return 0;
    } else if (id->conn.state != CM_ESTABLISHED) {
        return EINVAL;
    }
    return event == IBV_EVENT_COMM_EST ? EISCONN
           : event == IBV_EVENT_PATH_MIG ? 0 : EINVAL;
}

/* Posts TIMEWAIT_EXIT if 'id' is owed one. */
void
ucma_exit_timewait(struct ucma_id *id)
{
    if (id->timewait) {
        id->timewait = false;
        ucma_event_post(ucma_event_new(id, UCMA_TIMEWAIT_EXIT, 0));
    }
}

/* 'id' is about to go: its other end is to know. */
void
ucma_leave(struct ucma_id *id)
{
    if (id->conn.state == CM_LISTENING || id->held) {
        ucma_listen_no_more(id);
    }
    if (can_reject(id)) {
        send_reject(id, id->conn.state == CM_REQ_SENT ? CM_REJ_TIMEOUT
                                                   : CM_REJ_CONSUMER, NULL, 0);
    } else if (id->conn.state == CM_ESTABLISHED) {
        cm_conn_disconnect(&id->conn);
    } else if (id->conn.state == CM_DREQ_RECEIVED) {
        cm_conn_finish(&id->conn, 0);
    }
    cm_conn_enter(&id->conn, CM_CLOSED);
    cm_table_remove(&id->conn);
}
