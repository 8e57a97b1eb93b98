/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Connections: the program's events for what their other ends say.  See
 * cm/conn.h. */

#include "ucma.h"

#include <errno.h>
#include <string.h>

#include "verbs/explain.h"

/* The room for private data in each message: that of the kernel's
 * include/rdma/ib_cm.h, less rdma_cm's header.  A sender may not exceed it.  A
 * receiver is given all of it, padded with zeros. */
#define REQ_DATA 56
#define REP_DATA 196
#define REJ_DATA 148
#define SIDR_REQ_DATA 180
#define SIDR_REP_DATA 136

static struct ucma_id *
id_cast(struct cm_conn *conn)
{
    return LIST_ELEMENT(conn, struct ucma_id, conn);
}

static struct ucma_port *
port_cast(struct cm_table *table)
{
    return LIST_ELEMENT(table, struct ucma_port, conns);
}

static void
post(struct ucma_id *id, enum ucma_event_type event, int status)
{
    ucma_event_post(ucma_event_new(id, event, status));
}

/* Tells the program, once, that the device of 'id' is gone.  The kernel, too,
 * omits ids that were not accepted. */
void
ucma_report_removal(struct ucma_id *id)
{
    if (id->uid && !id->removed) {
        id->removed = true;
        post(id, UCMA_DEVICE_REMOVAL, 0);
    }
}

/* Returns the room for private data in a message of 'kind' of 'id'. */
uint8_t
ucma_data_size(const struct ucma_id *id, enum cm_msg_kind kind)
{
    if (ucma_is_datagram(id)) {
        return kind == CM_MSG_REQ ? SIDR_REQ_DATA : SIDR_REP_DATA;
    }
    return kind == CM_MSG_REQ ? REQ_DATA
           : kind == CM_MSG_REP ? REP_DATA : REJ_DATA;
}

/* Puts the private data of 'msg' into 'event' of 'id', as far as 'id' has room
 * for it.  A gateway gets the target too, which is behind that room. */
static void
put_private_data(struct ucma_event *event, const struct ucma_id *id,
                 const struct cm_msg *msg)
{
    struct rdma_ucm_conn_param *conn = &event->resp.param.conn;
    struct rdma_ucm_ud_param *ud = &event->resp.param.ud;
    uint8_t size = msg->flags & CM_MSG_REDIRECTED
                   ? msg->private_size : ucma_data_size(id, msg->kind);
    uint8_t n = size < msg->private_size ? size : msg->private_size;

    if (ucma_is_datagram(id)) {
        ud->private_data_len = size;
        memcpy(ud->private_data, msg->private_data, n);
    } else {
        conn->private_data_len = size;
        memcpy(conn->private_data, msg->private_data, n);
    }
}

/* Posts an event of 'type' that says why 'id' did not become a connection.  A
 * positive 'status' is a refusal by the peer and comes with private data: that
 * of 'rej', or zeros if 'rej' is NULL. */
static void
post_refusal(struct ucma_id *id, enum ucma_event_type type, int status,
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
static void
post_heard(struct ucma_event *event, const struct ucma_id *id)
{
    const struct cm_msg *msg = &id->conn.heard;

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

/* Takes the attributes of the QP of 'id' from its peer's REQ or REP. */
static void
hear(struct ucma_id *id)
{
    const struct cm_msg *msg = &id->conn.heard;

    id->responder_resources = msg->initiator_depth;
    id->initiator_depth = msg->responder_resources;
    if (msg->kind == CM_MSG_REQ) {
        id->retry_count = msg->retry_count;
        id->path_timeout = msg->ack_timeout;
        id->traffic_class = msg->traffic_class;
    }
    if (port_cm_is_native(id->conn.peer) && !ucma_is_datagram(id)) {
        id->psn = ntohl(msg->send_psn);
        id->traffic_class = msg->traffic_class;
    }
}

/* A listener without a QP type takes every type that there is. */
static bool
takes_qp_type(const struct ucma_id *listener, uint8_t qp_type)
{
    return listener->qp_type
           ? listener->qp_type == qp_type
           : qp_type >= IBV_QPT_RC && qp_type <= IBV_QPT_UD;
}

static struct cm_conn *
handle_request(struct cm_table *table, const struct port_msg_cm *in,
               const struct cm_msg *req)
{
    struct ucma_port *port = port_cast(table);
    bool any_listener;
    struct ucma_id *listener = ucma_find_listener(port, in, &any_listener);
    struct ucma_id *id = NULL;

    if (!listener || !takes_qp_type(listener, req->qp_type)) {
        cm_table_refuse(table, in, req, any_listener
                        ? CM_REJ_CONSUMER : CM_REJ_INVALID_SERVICE_ID, 0);
        return NULL;
    }
    if (listener->n_requests < listener->backlog) {
        id = ucma_id_new(listener->channel, 0, listener->port_space,
                         req->qp_type);
    }
    /* It counts for the listener, and brings the new id. */
    struct ucma_event *event
        = id ? ucma_event_new(listener, UCMA_CONNECT_REQUEST, 0) : NULL;
    if (!event) {
        if (id) {
            ucma_id_destroy(id);
        }
        return NULL;            /* It asks again, as with the kernel. */
    }
    listener->n_requests++;
    event->request = id;
    event->resp.id = id->number;
    id->port = port;
    memcpy(id->sgid, in->own_gid, sizeof id->sgid);
    memcpy(id->dgid, in->peer_gid, sizeof id->dgid);
    ucma_addr_from_gid(&id->src, in->own_gid, ucma_addr_port(&listener->src));
    ucma_addr_from_gid(&id->dst, in->peer_gid, req->port);
    id->resolved = id->routed = true;
    cm_conn_admit(table, &id->conn, id->number, in, req);
    hear(id);
    post_heard(event, id);
    return &id->conn;
}

/* The passive 'id' has become established.
 *
 * Data can overtake the RTU, so the program may have served the connection and
 * called rdma_disconnect() already.  That call takes effect now. */
void
ucma_established(struct ucma_id *id)
{
    post(id, UCMA_CONNECTED, 0);
    if (id->disconnects) {
        cm_conn_disconnect(&id->conn);
    }
}

/* 'id' was closed in the state 'was'.  'event' and 'status' tell why if it was
 * about to become a connection.  'rej' is the peer's REJ, or NULL.  A request
 * that the program has not accepted ends without an event. */
static void
end(struct ucma_id *id, enum cm_state was, enum ucma_event_type event,
    int status, const struct cm_msg *rej)
{
    if (event == UCMA_REJECTED && status == CM_REJ_INVALID_SERVICE_ID
        && id->port && id->port->device) {
        explain(id->port->device, "rdma_cm: nobody listens on port %d of the "
                "peer", ntohs(ucma_addr_port(&id->dst)));
    }
    if (event == UCMA_REJECTED && ucma_is_datagram(id)) {
        event = UCMA_UNREACHABLE;
        status = cm_sidr_status_of(status);
    }
    if (was == CM_ESTABLISHED || was == CM_DREQ_SENT) {
        id->timewait = true;
        post(id, UCMA_DISCONNECTED, event == UCMA_DISCONNECTED ? status : 0);
    } else if (cm_is_connecting(was) && was != CM_REQ_RECEIVED) {
        post_refusal(id, event, status, rej);
    }
}

static void
handle_event(struct cm_conn *conn, const struct cm_event *event)
{
    struct ucma_id *id = id_cast(conn);
    enum cm_state was = event->was;

    /* However a gateway's connection ends, no DREP may leave before the
     * gateway has called rdma_disconnect().  See CM_MSG_FENCES. */
    bool owes_drep = cm_conn_is_redirected(conn) && conn->state > CM_DREQ_SENT
                     && (was == CM_REP_SENT || was == CM_ESTABLISHED
                         || was == CM_DREQ_RECEIVED);
    if (owes_drep) {
        cm_conn_enter(conn, CM_DREQ_RECEIVED);
    }

    switch (event->kind) {
    case CM_EVENT_WAIT:
        break;
    case CM_EVENT_REPLY:
        hear(id);
        post_heard(ucma_event_new(id, conn->datagram
                                  ? UCMA_CONNECTED : UCMA_CONNECT_RESPONSE, 0),
                   id);
        break;
    case CM_EVENT_ESTABLISHED:
        ucma_established(id);
        break;
    case CM_EVENT_DREQ:
        if (!owes_drep) {
            cm_conn_finish(conn, 0);
        }
        if (was == CM_REP_SENT) {
            post(id, UCMA_CONNECTED, 0);
            was = CM_ESTABLISHED;
        }
        end(id, was, UCMA_DISCONNECTED, 0, NULL);
        break;
    case CM_EVENT_DISCONNECTED:
        end(id, was, UCMA_DISCONNECTED, -event->error, NULL);
        break;
    case CM_EVENT_REJECTED:
        end(id, was, UCMA_REJECTED, event->rej->reason, event->rej);
        break;
    case CM_EVENT_UNREACHABLE:
        if (was == CM_REQ_SENT && event->error == ECONNREFUSED) {
            end(id, was, UCMA_REJECTED, CM_REJ_INVALID_SERVICE_ID, NULL);
        } else {
            end(id, was, UCMA_UNREACHABLE, -event->error, NULL);
        }
        break;
    case CM_EVENT_GONE:
        if (event->error != ENODEV) {
            end(id, was, UCMA_REJECTED, CM_REJ_CONSUMER, NULL);
        } else {
            ucma_report_removal(id);
        }
        break;
    }
}

static void
send_msg(struct cm_table *table, struct port_msg_cm *msg)
{
    ucma_say(port_cast(table), msg);
}

/* Leaves 'port' without connections. */
void
ucma_init_conns(struct ucma_port *port)
{
    static const struct cm_ops ops = { .send = send_msg,
                                       .request = handle_request,
                                       .event = handle_event,
                                       .repeat_ticks = 2 };

    cm_table_init(&port->conns, &ops);
}

/* Repeats what the connections of 'port' have had no answer to, after a tick
 * or for a 'new_agent'.  Returns true if there is need of another tick. */
bool
ucma_say_again(struct ucma_port *port, bool new_agent)
{
    bool any = false;

    CM_TABLE_FOR_EACH (conn, &port->conns) {
        struct ucma_id *id = id_cast(conn);

        any = any || id->timewait
              || (conn->state != CM_CLOSED && !cm_conn_rests(conn));
        if (new_agent) {
            cm_conn_resume(conn);
        } else {
            cm_conn_tick(conn);
        }

        /* As in the kernel, the wait begins when both ends have disconnected.
         * It lasts one whole tick. */
        if (id->disconnects && conn->n_ticks > 1) {
            ucma_exit_timewait(id);
        }
    }
    return any;
}
