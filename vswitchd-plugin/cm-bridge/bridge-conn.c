/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Connections: cm/conn.h on one side, whose peer is a session of the port, and
 * an id of librdmacm on the other.
 *
 * The kernel repeats messages and times out on the native side.  A connection
 * is forgotten as soon as it ends; the session learns of a lost REJ or DREQ
 * from the REJ that answers its next repeat or KEEP. */

#include "cm-bridge/bridge.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* For the peer's MAC address.  The kernel's neighbour probes take 3 s. */
#define RESOLVE_MS 4000

/* Native endpoints' requests that no session has acknowledged. */
#define MAX_UNHEARD 1024

struct conn {
    /* It stands for the native endpoint: 'own_gid' is that one's address, and
     * 'peer_gid' the port's. */
    struct cm_conn cm;
    struct rdma_cm_id *id;      /* Its 'context' is this structure. */
    bool unheard;               /* It counts in 'n_unheard'. */
};

static uint32_t n_conns;
static uint32_t n_unheard;

static uint8_t
at_most(int value, int limit)
{
    return (uint8_t) (value < limit ? value : limit);
}

static struct conn *
conn_cast(struct cm_conn *cm)
{
    return LIST_ELEMENT(cm, struct conn, cm);
}

static bool
is_datagram(uint32_t service)
{
    return service >> 16 == RDMA_PS_UDP;
}

static void
set_unheard(struct conn *conn, bool unheard)
{
    n_unheard += unheard - conn->unheard;
    conn->unheard = unheard;
}

/* Returns a connection of zeros, or NULL at the port's limit. */
static struct conn *
conn_create(void)
{
    if (n_conns >= bridge_config.max_conns) {
        bridge_note("has %u rdma_cm connections to native endpoints, as many "
                    "as options:max-qp; end some or raise that", n_conns);
        return NULL;
    }

    struct conn *conn = calloc(1, sizeof *conn);
    n_conns += conn != NULL;
    bridge_want_tick();
    return conn;
}

/* The kernel sends the peer the REJ, DREQ or DREP that the state calls for. */
static void
conn_destroy(struct conn *conn)
{
    if (conn->id) {
        rdma_destroy_id(conn->id);
    }
    set_unheard(conn, false);
    n_conns--;
    cm_table_remove(&conn->cm);
    free(conn);
}

/* Ends 'conn' for 'error', and not by the native endpoint's word. */
static void
conn_fail(struct conn *conn, int error)
{
    cm_conn_reject(&conn->cm, &(struct cm_msg) { .reason = CM_REJ_TIMEOUT,
                                                 .error = htonl(error) });
    conn_destroy(conn);
}

/* The agent exchanges messages with the bridge as the session sees them. */
static void
swap_gids(struct port_msg_cm *msg)
{
    uint8_t gid[16];

    memcpy(gid, msg->own_gid, sizeof gid);
    memcpy(msg->own_gid, msg->peer_gid, sizeof gid);
    memcpy(msg->peer_gid, gid, sizeof gid);
}

static void
send_to_session(struct cm_table *table, struct port_msg_cm *msg)
{
    const struct bridge_session *session
        = LIST_ELEMENT(table, struct bridge_session, table);

    swap_gids(msg);
    memcpy(msg->own, session->name, sizeof msg->own);
    port_cm_set_native(msg->peer);
    bridge_send(BRIDGE_CM, msg);
}

/* Translation. */

static void
put_private_data(struct cm_msg *msg, const struct rdma_cm_event *event)
{
    /* 'param.ud' starts with the same two members. */
    if (event->param.conn.private_data) {
        msg->private_size = event->param.conn.private_data_len;
        memcpy(msg->private_data, event->param.conn.private_data,
               msg->private_size);
    }
}

/* Does the kernel connect 'conn' by the uplink's GID for the port's VLAN?  The
 * address alone does not tell: the host may have it on several VLANs, and a
 * device may have it for both versions of RoCE.  'ah' is NULL if unknown. */
static bool
is_on_uplink(const struct conn *conn, const struct ibv_ah_attr *ah)
{
    const struct bridge_gid *gid = bridge_find_gid(conn->cm.peer_gid);

    if (gid && conn->id->verbs
        && !strcmp(ibv_get_device_name(conn->id->verbs->device), gid->device)
        && (!ah || (ah->grh.sgid_index == gid->index
                    && !memcmp(ah->grh.dgid.raw, conn->cm.own_gid, 16)))) {
        return true;
    }
    bridge_note("refused rdma_cm with a native endpoint: the kernel chose "
                "another device, VLAN or RoCE version than the port's; keep "
                "the port's address on one interface, and see cma_roce_mode");
    return false;
}

/* Makes '*msg' the native endpoint's REQ or REP of 'event', with the
 * attributes that the kernel has chosen for the QP.  Returns 0 or a positive
 * errno. */
static int
translate_event(const struct conn *conn, const struct rdma_cm_event *event,
                struct cm_msg *msg)
{
    const struct rdma_conn_param *param = &event->param.conn;
    struct ibv_qp_attr rtr = { .qp_state = IBV_QPS_RTR };
    struct ibv_qp_attr rts = { .qp_state = IBV_QPS_RTS };
    int mask = 0;

    *msg = (struct cm_msg) { .qp_type = conn->id->qp_type,
                             .port = rdma_get_dst_port(conn->id) };
    put_private_data(msg, event);
    if (is_datagram(conn->cm.service)) {
        msg->qpn = htonl(event->param.ud.qp_num);
        msg->qkey = htonl(event->param.ud.qkey);
        return is_on_uplink(conn, NULL) ? 0 : EADDRNOTAVAIL;
    }
    if (rdma_init_qp_attr(conn->id, &rtr, &mask)
        || rdma_init_qp_attr(conn->id, &rts, &mask)) {
        return errno;
    }
    msg->qpn = htonl(rtr.dest_qp_num);
    msg->psn = htonl(rtr.rq_psn & 0xffffff);
    msg->send_psn = htonl(rts.sq_psn & 0xffffff);
    msg->path_mtu = rtr.path_mtu;
    msg->ack_timeout = rts.timeout;
    msg->traffic_class = rtr.ah_attr.grh.traffic_class;
    msg->retry_count = param->retry_count;
    msg->rnr_retry_count = param->rnr_retry_count;
    msg->flow_control = param->flow_control;
    msg->srq = param->srq;

    /* An event has these from the receiver's side, a message from the
     * sender's. */
    msg->responder_resources = param->initiator_depth;
    msg->initiator_depth = param->responder_resources;
    return is_on_uplink(conn, &rtr.ah_attr) ? 0 : EADDRNOTAVAIL;
}

/* Returns the parameters of the session's REQ or REP, to which they point.  A
 * port may offer more READs than the device, which librdmacm would refuse. */
static struct rdma_conn_param
translate_heard(const struct conn *conn)
{
    const struct cm_msg *msg = &conn->cm.heard;
    struct ibv_device_attr attr = { .max_qp_rd_atom = 0 };

    ibv_query_device(conn->id->verbs, &attr);
    return (struct rdma_conn_param) {
        .private_data = msg->private_data,
        .private_data_len = msg->private_size,
        .responder_resources = at_most(msg->responder_resources,
                                       attr.max_qp_rd_atom),
        .initiator_depth = at_most(msg->initiator_depth,
                                   attr.max_qp_init_rd_atom),
        .flow_control = msg->flow_control,
        .retry_count = msg->retry_count,
        .rnr_retry_count = msg->rnr_retry_count,
        .srq = msg->srq,
        .qp_num = ntohl(msg->qpn),
    };
}

/* Events of librdmacm.  They are acknowledged copies. */

/* Passes the CONNECT_REQUEST 'event' for 'service' to 'session'. */
void
bridge_conn_handle_request(struct bridge_session *session, uint32_t service,
                           const struct rdma_cm_event *event)
{
    struct conn *conn = n_unheard < MAX_UNHEARD ? conn_create() : NULL;
    struct cm_msg req;

    if (!conn) {
        rdma_reject(event->id, NULL, 0);
        rdma_destroy_id(event->id);
        return;
    }
    conn->id = event->id;
    conn->id->context = conn;
    conn->cm.number = cm_table_new_number(&session->table);
    conn->cm.request_key = conn->cm.number;
    conn->cm.service = service;
    bridge_addr_to_gid(rdma_get_local_addr(conn->id), conn->cm.peer_gid);
    bridge_addr_to_gid(rdma_get_peer_addr(conn->id), conn->cm.own_gid);
    if (translate_event(conn, event, &req)) {
        conn_destroy(conn);
        return;
    }
    set_unheard(conn, true);
    cm_conn_request(&session->table, &conn->cm, &req);
}

/* Returns 0 or a positive errno. */
static int
send_request(struct conn *conn)
{
    if (!is_on_uplink(conn, NULL)) {
        return EADDRNOTAVAIL;
    }

    struct rdma_conn_param param = translate_heard(conn);
    return rdma_connect(conn->id, &param) ? errno : 0;
}

/* Passes the native endpoint's REP on.  Returns 0 or a positive errno. */
static int
handle_response(struct conn *conn, const struct rdma_cm_event *event)
{
    struct cm_msg rep;
    int error = translate_event(conn, event, &rep);

    if (!error) {
        cm_conn_reply(&conn->cm, &rep);
    }
    return error;
}

/* Handles an event that reports a failure.  Returns its positive errno, or 0
 * after passing on the native endpoint's reason. */
static int
handle_failure(struct conn *conn, const struct rdma_cm_event *event)
{
    if (event->status <= 0) {
        return event->status ? -event->status : EIO;
    }

    struct cm_msg rej = {
        .reason = conn->cm.datagram ? cm_reason_of(event->status)
                                    : at_most(event->status, UINT8_MAX),
    };
    put_private_data(&rej, event);
    cm_conn_reject(&conn->cm, &rej);
    return 0;
}

/* Handles 'event' of a connection's id. */
void
bridge_conn_handle_event(const struct rdma_cm_event *event)
{
    struct conn *conn = event->id->context;
    struct cm_conn *cm = &conn->cm;
    int error = 0;

    switch (event->event) {
    case RDMA_CM_EVENT_ADDR_RESOLVED:
        error = rdma_resolve_route(conn->id, RESOLVE_MS) ? errno : 0;
        break;
    case RDMA_CM_EVENT_ROUTE_RESOLVED:
        error = send_request(conn);
        break;
    case RDMA_CM_EVENT_CONNECT_RESPONSE:
        error = handle_response(conn, event);
        break;
    case RDMA_CM_EVENT_ESTABLISHED:
        if (cm->datagram) {
            error = handle_response(conn, event);
        } else if (cm->state == CM_REP_RECEIVED) {
            cm_conn_confirm(cm);
        }
        break;
    case RDMA_CM_EVENT_DISCONNECTED:
        if (cm->state == CM_DREQ_RECEIVED) {
            cm_conn_finish(cm, -event->status);
        } else {
            cm_conn_disconnect(cm);
        }
        break;
    default:
        error = handle_failure(conn, event);
        break;
    }
    if (error) {
        conn_fail(conn, error);
    } else if (cm->state == CM_CLOSED || cm->state == CM_DREQ_SENT) {
        conn_destroy(conn);
    }
}

/* Messages from the session. */

/* Starts to resolve the native endpoint's address.  Returns 0 or a positive
 * errno. */
static int
resolve(struct conn *conn)
{
    const struct cm_conn *cm = &conn->cm;
    const struct bridge_gid *gid = bridge_find_gid(cm->peer_gid);
    uint8_t timeout = cm->heard.ack_timeout;
    uint8_t tos = cm->heard.traffic_class;
    union bridge_addr dst;

    int error = gid ? bridge_id_create(cm->service, conn, &conn->id)
                    : EADDRNOTAVAIL;
    if (error) {
        return error;
    }

    /* The peer sees the session's port number if the host has it free. */
    if (bridge_id_bind(conn->id, cm->peer_gid, ntohs(cm->heard.port))) {
        error = bridge_id_bind(conn->id, cm->peer_gid, 0);
        if (error) {
            return error;
        }
    }
    tos = tos ? tos : gid->traffic_class;
    if (tos) {
        rdma_set_option(conn->id, RDMA_OPTION_ID, RDMA_OPTION_ID_TOS, &tos,
                        sizeof tos);
    }
    if (!cm->datagram) {
        rdma_set_option(conn->id, RDMA_OPTION_ID, RDMA_OPTION_ID_ACK_TIMEOUT,
                        &timeout, sizeof timeout);
    }
    bridge_addr_from_gid(&dst, cm->own_gid, (uint16_t) cm->service,
                         cm->peer_gid);
    return rdma_resolve_addr(conn->id, NULL, &dst.sa, RESOLVE_MS) ? errno : 0;
}

static struct cm_conn *
handle_session_request(struct cm_table *table, const struct port_msg_cm *in,
                       const struct cm_msg *req)
{
    if (!bridge_carries(in->service)
        || req->qp_type != (is_datagram(in->service) ? CM_QPT_UD
                                                     : CM_QPT_RC)) {
        bridge_note("rdma_cm reaches native endpoints only in the port spaces "
                    "RDMA_PS_TCP and RDMA_PS_UDP; use one of those");
        cm_table_refuse(table, in, req, CM_REJ_INVALID_TRANSPORT, 0);
        return NULL;
    }

    struct conn *conn = conn_create();
    if (!conn) {
        cm_table_refuse(table, in, req, CM_REJ_TIMEOUT, ENOMEM);
        return NULL;
    }
    cm_conn_admit(table, &conn->cm, cm_table_new_number(table), in, req);

    int error = resolve(conn);
    if (error) {
        conn_fail(conn, error);
        return NULL;
    }
    return &conn->cm;
}

/* The session disconnects 'conn' in the state 'was'.  It gets its DREP when
 * the kernel has one.  Returns 0 or a positive errno. */
static int
disconnect(struct conn *conn, enum cm_state was)
{
    if (was == CM_REP_SENT && rdma_establish(conn->id)) {
        return errno;
    } else if (was == CM_REP_RECEIVED) {
        /* The session has seen data before the kernel has seen the RTU. */
        rdma_notify(conn->id, IBV_EVENT_COMM_EST);
    }
    if (was < CM_REP_SENT || rdma_disconnect(conn->id)) {
        cm_conn_finish(&conn->cm, 0);
    }
    return 0;
}

static void
handle_session_event(struct cm_conn *cm, const struct cm_event *event)
{
    struct conn *conn = conn_cast(cm);
    const struct cm_msg *rej = event->rej;
    int error = 0;

    set_unheard(conn, false);
    if (event->kind == CM_EVENT_REPLY) {
        struct rdma_conn_param param = translate_heard(conn);

        error = rdma_accept(conn->id, &param) ? errno : 0;
    } else if (event->kind == CM_EVENT_ESTABLISHED) {
        error = rdma_establish(conn->id) ? errno : 0;
    } else if (event->kind == CM_EVENT_DREQ) {
        error = disconnect(conn, event->was);
    } else if (rej && (event->was == CM_REQ_SENT
                       || event->was == CM_REP_SENT)) {
        /* These are the two reasons that the kernel lets a process give. */
        if (rej->reason == CM_REJ_VENDOR_OPTION) {
            rdma_reject_ece(conn->id, rej->private_data, rej->private_size);
        } else {
            rdma_reject(conn->id, rej->private_data, rej->private_size);
        }
    }
    if (error) {
        conn_fail(conn, error);
    } else if (cm->state == CM_CLOSED) {
        conn_destroy(conn);
    }
}

void
bridge_conn_init(struct bridge_session *session)
{
    static const struct cm_ops ops = { .send = send_to_session,
                                       .request = handle_session_request,
                                       .event = handle_session_event,
                                       .repeat_ticks = 1 };

    cm_table_init(&session->table, &ops);
}

/* Handles 'msg', which 'session' has sent or the agent has returned. */
void
bridge_conn_handle_msg(struct bridge_session *session, struct port_msg_cm *msg)
{
    swap_gids(msg);
    memcpy(msg->peer, session->name, sizeof msg->peer);
    cm_table_receive(&session->table, msg);
}

/* Ends the connections of 'session' to the native endpoint at 'gid', or all if
 * that is NULL.  Only the native endpoints are told. */
void
bridge_conn_end_all(struct bridge_session *session, const uint8_t gid[16])
{
    CM_TABLE_FOR_EACH (cm, &session->table) {
        if (!gid || !memcmp(cm->own_gid, gid, 16)) {
            conn_destroy(conn_cast(cm));
        }
    }
}

/* Repeats what 'session' has not answered, after a tick or for a
 * 'new_agent'. */
void
bridge_conn_repeat(struct bridge_session *session, bool new_agent)
{
    CM_TABLE_FOR_EACH (cm, &session->table) {
        bridge_want_tick();
        if (new_agent) {
            cm_conn_resume(cm);
        } else {
            cm_conn_tick(cm);
        }
    }
}
