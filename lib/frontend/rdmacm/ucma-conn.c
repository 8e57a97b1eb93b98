/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Connections: what the program has us say.  See wire/cm-msg.h. */

#include "ucma.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <infiniband/verbs.h>

/* The room for private data in each message: that of the kernel's
 * include/rdma/ib_cm.h, less rdma_cm's header.  A sender may not exceed it.  A
 * receiver is given all of it, padded with zeros. */
#define REQ_DATA 56
#define REP_DATA 196
#define REJ_DATA 148
#define SIDR_REQ_DATA 180
#define SIDR_REP_DATA 136

/* Sends '*msg' to the other end of 'id', or, if that is not known, to whoever
 * has its service. */
void
ucma_send(struct ucma_id *id, struct cm_msg *msg)
{
    static const uint8_t nobody[PORT_CM_ID_SIZE];
    struct port_msg_cm out = { .size = sizeof *msg };

    if (!id->port || (msg->kind != CM_MSG_REQ
                      && !memcmp(id->peer, nobody, sizeof nobody))) {
        return;
    }
    msg->version = CM_MSG_VERSION;
    msg->from = htonl(id->number);
    msg->to = id->heard.from;
    memcpy(out.own_gid, id->sgid, sizeof out.own_gid);
    memcpy(out.peer_gid, id->dgid, sizeof out.peer_gid);
    memcpy(out.peer, id->peer, sizeof out.peer);
    if (msg->kind == CM_MSG_REQ) {
        out.service = ucma_service(id->port_space, ucma_addr_port(&id->dst));
    }
    memcpy(out.data, msg, sizeof *msg);
    ucma_say(id->port, &out);
    id->fresh = true;
}

/* Sends a message that has only a kind. */
void
ucma_send_kind(struct ucma_id *id, enum cm_msg_kind kind)
{
    struct cm_msg msg = { .kind = kind };

    ucma_send(id, &msg);
}

/* Sends REQ or REP with what the program says, and keeps it. */
static void
send_params(struct ucma_id *id, enum cm_msg_kind kind,
            const struct rdma_ucm_conn_param *param,
            const struct rdma_ucm_ece *ece)
{
    struct cm_msg_ece wire_ece = { htonl(ece->vendor_id & 0xffffff),
                                   htonl(ece->attr_mod) };
    struct cm_msg *msg = &id->sent;

    *msg = (struct cm_msg) {
        .kind = kind,
        .qp_type = id->qp_type,
        .qpn = htonl(param->qp_num & 0xffffff),
        .psn = htonl(id->psn),
        .qkey = htonl(UCMA_QKEY),
        .port = ucma_addr_port(&id->src),
        .responder_resources = param->responder_resources,
        .initiator_depth = param->initiator_depth,
        .rnr_retry_count = ucma_clamp_retries(param->rnr_retry_count),
        .flow_control = param->flow_control & 1,
        .srq = param->srq != 0,
        .traffic_class = id->traffic_class,
        .private_size = param->private_data_len,
    };
    memcpy(msg->private_data, param->private_data, msg->private_size);
    memcpy(msg->private_data + CM_MSG_ECE_OFS, &wire_ece, sizeof wire_ece);
    id->responder_resources = param->responder_resources;
    id->initiator_depth = param->initiator_depth;
    if (kind == CM_MSG_REQ) {
        id->retry_count = ucma_clamp_retries(param->retry_count);
        msg->retry_count = id->retry_count;
        msg->ack_timeout = id->path_timeout;
    }
    ucma_send(id, msg);
}

/* Returns the room for private data in a message of 'kind' of 'id'. */
static uint8_t
data_size(const struct ucma_id *id, enum cm_msg_kind kind)
{
    if (ucma_is_datagram(id)) {
        return kind == CM_MSG_REQ ? SIDR_REQ_DATA : SIDR_REP_DATA;
    }
    return kind == CM_MSG_REQ ? REQ_DATA
           : kind == CM_MSG_REP ? REP_DATA : REJ_DATA;
}

/* Puts the private data of 'msg' into 'event' of 'id'.  A peer with an older
 * library may have sent more than there is room for; all of it is kept. */
static void
put_private_data(struct ucma_event *event, const struct ucma_id *id,
                 const struct cm_msg *msg)
{
    struct rdma_ucm_conn_param *conn = &event->resp.param.conn;
    struct rdma_ucm_ud_param *ud = &event->resp.param.ud;
    uint8_t size = data_size(id, msg->kind);

    size = size > msg->private_size ? size : msg->private_size;
    if (ucma_is_datagram(id)) {
        ud->private_data_len = size;
        memcpy(ud->private_data, msg->private_data, msg->private_size);
    } else {
        conn->private_data_len = size;
        memcpy(conn->private_data, msg->private_data, msg->private_size);
    }
}

/* Posts an event of 'type' that says why 'id' did not become a connection.  A
 * positive 'status' is a refusal by the peer and comes with private data: that
 * of 'rej', or zeros if 'rej' is NULL. */
void
ucma_post_refusal(struct ucma_id *id, enum ucma_event_type type, int status,
                  const struct cm_msg *rej)
{
    static const struct cm_msg empty = { .kind = CM_MSG_REJ };
    struct ucma_event *event = ucma_event_new(id, type, status);

    if (event && (rej || status > 0)) {
        put_private_data(event, id, rej ? rej : &empty);
    }
    ucma_event_post(event);
}

/* Puts what the other end of 'id' said into 'event' (no-op for NULL), and
 * posts that. */
void
ucma_post_heard(struct ucma_event *event, const struct ucma_id *id)
{
    const struct cm_msg *msg = &id->heard;

    if (!event) {
        return;
    }
    put_private_data(event, id, msg);
    if (msg->private_size <= CM_MSG_ECE_OFS) {
        struct cm_msg_ece ece;

        memcpy(&ece, msg->private_data + CM_MSG_ECE_OFS, sizeof ece);
        event->resp.ece.vendor_id = ntohl(ece.vendor_id);
        event->resp.ece.attr_mod = ntohl(ece.attr_mod);
    }
    if (ucma_is_datagram(id)) {
        struct rdma_ucm_ud_param *ud = &event->resp.param.ud;
        ud->qp_num = ntohl(msg->qpn);
        ud->qkey = ntohl(msg->qkey);
        ucma_fill_ah(id, id->dgid, &ud->ah_attr);
    } else {
        struct rdma_ucm_conn_param *conn = &event->resp.param.conn;
        conn->qp_num = ntohl(msg->qpn);
        /* Each end names them as it sees them. */
        conn->responder_resources = msg->initiator_depth;
        conn->initiator_depth = msg->responder_resources;
        conn->retry_count = msg->retry_count;
        conn->rnr_retry_count = msg->rnr_retry_count;
        conn->flow_control = msg->flow_control;
        conn->srq = msg->srq;
        conn->valid = 1;
    }
    ucma_event_post(event);
}

/* The program's commands.  They return 0 or a positive errno. */

int
ucma_connect(struct ucma_id *id, const struct rdma_ucm_conn_param *param,
             const struct rdma_ucm_ece *ece)
{
    if (!param->valid || id->state != UCMA_IDLE || !id->routed
        || id->qp_type < IBV_QPT_RC || id->qp_type > IBV_QPT_UD
        || param->private_data_len > data_size(id, CM_MSG_REQ)) {
        return EINVAL;
    }
    int no_room = ucma_reserve_channel(id);
    if (no_room) {
        return no_room;
    }
    id->state = UCMA_REQ_SENT;
    send_params(id, CM_MSG_REQ, param, ece);
    return 0;
}

/* Is 'id' becoming a connection, in a state in which it can send REJ? */
static bool
can_reject(const struct ucma_id *id)
{
    return ucma_is_datagram(id)
           ? id->state == UCMA_REQ_RECEIVED
           : id->state >= UCMA_REQ_SENT && id->state <= UCMA_REP_RECEIVED;
}

/* Closes 'id' and sends REJ with 'size' bytes of 'private_data'. */
static void
send_reject(struct ucma_id *id, uint8_t reason, const void *private_data,
            uint8_t size)
{
    id->sent = (struct cm_msg) { .kind = CM_MSG_REJ, .private_size = size,
                                 .reason = reason };
    if (size) {
        memcpy(id->sent.private_data, private_data, size);
    }
    ucma_send(id, &id->sent);
    id->state = UCMA_CLOSED;
}

/* Accepts a request or, without valid 'param', the answer to our own.  A
 * failure rejects the peer, as in the kernel's rdma_accept(). */
int
ucma_accept(struct ucma_id *id, uint64_t uid,
            const struct rdma_ucm_conn_param *param,
            const struct rdma_ucm_ece *ece)
{
    if (id->state == UCMA_REP_RECEIVED && !param->valid) {
        id->state = UCMA_ESTABLISHED;
        ucma_send_kind(id, CM_MSG_RTU);
        return 0;
    } else if (id->state != UCMA_REQ_RECEIVED
               || (!param->valid && !ucma_is_datagram(id))
               || param->private_data_len > data_size(id, CM_MSG_REP)) {
        if (can_reject(id)) {
            send_reject(id, REJ_CONSUMER, NULL, 0);
        }
        return EINVAL;
    }
    int no_room = ucma_reserve_channel(id);
    if (no_room) {
        send_reject(id, REJ_CONSUMER, NULL, 0);
        return no_room;
    }
    id->uid = uid ? uid : id->uid;
    /* What datagrams need is known; nothing more is said. */
    id->state = ucma_is_datagram(id) ? UCMA_CLOSED : UCMA_REP_SENT;
    send_params(id, CM_MSG_REP, param, ece);
    return 0;
}

int
ucma_reject(struct ucma_id *id, const void *private_data, uint8_t size,
            uint8_t reason)
{
    reason = reason ? reason : REJ_CONSUMER;
    if ((reason != REJ_CONSUMER && reason != REJ_VENDOR_OPTION)
        || !can_reject(id) || size > data_size(id, CM_MSG_REJ)) {
        return EINVAL;
    }
    send_reject(id, reason, private_data, size);
    return 0;
}

static void
send_dreq(struct ucma_id *id)
{
    id->state = UCMA_DREQ_SENT;
    id->n_failed = 0;
    id->sent = (struct cm_msg) { .kind = CM_MSG_DREQ };
    ucma_send(id, &id->sent);
}

/* Only an established connection has anything to do here.  In the other states
 * after a request the kernel succeeds, too. */
int
ucma_disconnect(struct ucma_id *id)
{
    if (id->state == UCMA_IDLE || !id->port) {
        return EINVAL;
    } else if (id->state == UCMA_ESTABLISHED) {
        send_dreq(id);
    }
    if (!id->disconnects
        && (id->state == UCMA_REP_SENT || id->state > UCMA_ESTABLISHED)) {
        id->disconnects = true;
        id->fresh = true;
    }
    return 0;
}

/* The other end is there: it said so, or a message came by the QP.
 *
 * Data can overtake the RTU, so the program may have served the connection and
 * called rdma_disconnect() already.  That call takes effect now. */
void
ucma_established(struct ucma_id *id)
{
    if (id->state == UCMA_REP_SENT) {
        id->state = UCMA_ESTABLISHED;
        ucma_event_post(ucma_event_new(id, UCMA_CONNECTED, 0));
        if (id->disconnects) {
            send_dreq(id);
        }
    }
}

/* rdma_notify() of 'event', an enum ibv_event_type. */
int
ucma_notify(struct ucma_id *id, uint32_t event)
{
    if (event == IBV_EVENT_COMM_EST && id->state == UCMA_REP_SENT) {
        ucma_established(id);
        return 0;
    } else if (id->state != UCMA_ESTABLISHED) {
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
    if (id->state == UCMA_LISTENING || id->held) {
        ucma_listen_no_more(id);
    }
    if (can_reject(id)) {
        send_reject(id, id->state == UCMA_REQ_SENT ? REJ_TIMEOUT
                                                   : REJ_CONSUMER, NULL, 0);
    } else if (id->state == UCMA_ESTABLISHED) {
        send_dreq(id);
    }
    id->state = UCMA_CLOSED;
}
