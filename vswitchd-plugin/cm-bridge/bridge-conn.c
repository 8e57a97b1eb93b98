/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Connections: wire/cm-msg.h on one side, an id of librdmacm on the other.
 *
 * The kernel repeats messages and times out on the native side.  On the other
 * side messages are lost only while the agent is away.  A connection is
 * forgotten as soon as it ends; the session learns of a lost REJ or DREQ from
 * the REJ that answers its next repeat or KEEP. */

#include "cm-bridge/bridge.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/id-table.h"
#include "wire/cm-msg.h"

/* For the peer's MAC address.  The kernel's neighbour probes take 3 s. */
#define RESOLVE_MS 4000

/* Native endpoints' requests that no session has acknowledged: how many there
 * may be, and for how many ticks each is repeated. */
#define MAX_UNHEARD 1024
#define UNHEARD_TICKS 15

#define REJ_TIMEOUT 4           /* IBTA 12.6.7.2. */
#define REJ_INVALID_SERVICE_ID 8
#define REJ_INVALID_TRANSPORT 9
#define REJ_CONSUMER 28
#define REJ_VENDOR_OPTION 35
#define SIDR_UNSUPPORTED 1      /* IBTA 16.8.4.2. */

enum conn_state {
    CONN_CONNECTING,            /* The peer has to answer the session's REQ. */
    CONN_PEER_REP,              /* The session has to answer the peer's REP. */
    CONN_UNHEARD,               /* The session has to acknowledge a REQ. */
    CONN_PEER_REQ,              /* The session has to answer that REQ. */
    CONN_ACCEPTED,              /* The peer has to answer the session's REP. */
    CONN_ESTABLISHED,
    CONN_DISCONNECTING,         /* The peer has to answer a DREQ. */
};

struct conn {
    /* Immutable after creation. */
    struct list node;           /* In the session's 'conns'. */
    struct bridge_session *session;     /* Owner. */
    uint32_t number;            /* The bridge's, a key of 'numbers'. */
    uint32_t service;           /* What the request asks for. */
    uint8_t own_gid[16];        /* The port's address. */
    uint8_t peer_gid[16];       /* The native endpoint's address. */
    struct rdma_cm_id *id;      /* Its 'context' is this structure. */

    enum conn_state state;
    unsigned int n_ticks;       /* Spent in CONN_UNHEARD. */
    uint32_t session_number;    /* The session's, in network order; or 0. */

    /* The session's REQ while CONNECTING, later the peer's REQ or REP. */
    struct cm_msg msg;
};

static struct id_table numbers;
static uint32_t n_conns;
static uint32_t n_unheard;

static uint8_t
at_most(int value, int limit)
{
    return (uint8_t) (value < limit ? value : limit);
}

static bool
is_datagram(const struct conn *conn)
{
    return conn->service >> 16 == RDMA_PS_UDP;
}

static void
conn_enter(struct conn *conn, enum conn_state state)
{
    n_unheard -= conn->state == CONN_UNHEARD;
    n_unheard += state == CONN_UNHEARD;
    conn->state = state;
}

/* Returns a connection without an id, or NULL at the port's limit. */
static struct conn *
conn_create(struct bridge_session *session, uint32_t service)
{
    if (!numbers.next_new) {
        id_table_init(&numbers);
    }
    if (n_conns >= bridge_config.max_conns) {
        bridge_note("has %u rdma_cm connections to native endpoints, as many "
                    "as options:max-qp; end some or raise that", n_conns);
        return NULL;
    }

    struct conn *conn = calloc(1, sizeof *conn);
    if (!conn || id_table_add(&numbers, conn, &conn->number)) {
        free(conn);
        return NULL;
    }
    conn->session = session;
    conn->service = service;
    list_push_back(&session->conns, &conn->node);
    n_conns++;
    return conn;
}

/* The kernel sends the peer the REJ, DREQ or DREP that the state calls for. */
static void
conn_destroy(struct conn *conn)
{
    if (conn->id) {
        rdma_destroy_id(conn->id);
    }
    n_unheard -= conn->state == CONN_UNHEARD;
    n_conns--;
    id_table_remove(&numbers, conn->number >> 8);
    list_remove(&conn->node);
    free(conn);
}

/* Messages to the session. */

static void
send_msg(const struct conn *conn, struct cm_msg msg)
{
    struct port_msg_cm out = {
        .service = msg.kind == CM_MSG_REQ ? conn->service : 0,
        .size = sizeof msg,
    };

    msg.version = CM_MSG_VERSION;
    msg.from = htonl(conn->number);
    msg.to = conn->session_number;
    memcpy(out.own, conn->session->name, sizeof out.own);
    memcpy(out.own_gid, conn->own_gid, sizeof out.own_gid);
    memcpy(out.peer_gid, conn->peer_gid, sizeof out.peer_gid);
    memcpy(out.data, &msg, sizeof msg);
    bridge_send(BRIDGE_CM, &out);
}

static void
send_kind(const struct conn *conn, enum cm_msg_kind kind)
{
    send_msg(conn, (struct cm_msg) { .kind = kind });
}

/* Sends 'back' in answer to 'msg', which came in 'in' and has no
 * connection. */
static void
answer(const struct port_msg_cm *in, const struct cm_msg *msg,
       struct cm_msg back)
{
    struct port_msg_cm out = *in;

    back.version = CM_MSG_VERSION;
    back.from = msg->to;
    back.to = msg->from;
    out.service = 0;
    memcpy(out.data, &back, sizeof back);
    bridge_send(BRIDGE_CM, &out);
}

/* Returns the REJ for an attempt that ended with 'error' and not by the peer's
 * word. */
static struct cm_msg
failure(int error)
{
    return (struct cm_msg) { .kind = CM_MSG_REJ, .reason = REJ_TIMEOUT,
                             .error = htonl(error) };
}

/* Sends the session 'last' and destroys 'conn'. */
static void
conn_end(struct conn *conn, struct cm_msg last)
{
    send_msg(conn, last);
    conn_destroy(conn);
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
    const struct bridge_gid *gid = bridge_find_gid(conn->own_gid);

    if (gid && conn->id->verbs
        && !strcmp(ibv_get_device_name(conn->id->verbs->device), gid->device)
        && (!ah || (ah->grh.sgid_index == gid->index
                    && !memcmp(ah->grh.dgid.raw, conn->peer_gid, 16)))) {
        return true;
    }
    bridge_note("refused rdma_cm with a native endpoint: the kernel chose "
                "another device, VLAN or RoCE version than the port's; keep "
                "the port's address on one interface, and see cma_roce_mode");
    return false;
}

/* Makes 'conn->msg' the peer's REQ or REP of 'event', with the attributes that
 * the kernel has chosen for the QP.  Returns 0 or a positive errno. */
static int
translate_event(struct conn *conn, enum cm_msg_kind kind,
                const struct rdma_cm_event *event)
{
    const struct rdma_conn_param *param = &event->param.conn;
    struct ibv_qp_attr rtr = { .qp_state = IBV_QPS_RTR };
    struct ibv_qp_attr rts = { .qp_state = IBV_QPS_RTS };
    struct cm_msg *msg = &conn->msg;
    int mask = 0;

    *msg = (struct cm_msg) { .kind = kind, .qp_type = conn->id->qp_type,
                             .port = rdma_get_dst_port(conn->id) };
    put_private_data(msg, event);
    if (is_datagram(conn)) {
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

/* Returns the parameters of the session's REQ or REP 'msg', to which they
 * point.  A port may offer more READs than the device, which librdmacm would
 * refuse. */
static struct rdma_conn_param
translate_msg(const struct conn *conn, const struct cm_msg *msg)
{
    struct ibv_device_attr attr = { .max_qp_rd_atom = 0 };

    ibv_query_device(conn->id->verbs, &attr);
    return (struct rdma_conn_param) {
        .private_data = msg->private_data,
        .private_data_len = msg->private_size,
        .responder_resources = at_most(msg->responder_resources,
                                       attr.max_qp_rd_atom),
        .initiator_depth = at_most(msg->initiator_depth,
                                   attr.max_qp_init_rd_atom),
        .flow_control = msg->flow_control != 0,
        .retry_count = at_most(msg->retry_count, 7),
        .rnr_retry_count = at_most(msg->rnr_retry_count, 7),
        .srq = msg->srq != 0,
        .qp_num = ntohl(msg->qpn) & 0xffffff,
    };
}

/* Events of librdmacm.  They are acknowledged copies. */

/* Passes the CONNECT_REQUEST 'event' for 'service' to 'session'. */
void
bridge_conn_handle_request(struct bridge_session *session, uint32_t service,
                           const struct rdma_cm_event *event)
{
    struct conn *conn = n_unheard < MAX_UNHEARD ? conn_create(session, service)
                                                : NULL;
    if (!conn) {
        rdma_reject(event->id, NULL, 0);
        rdma_destroy_id(event->id);
        return;
    }
    conn->id = event->id;
    conn->id->context = conn;
    bridge_addr_to_gid(rdma_get_local_addr(conn->id), conn->own_gid);
    bridge_addr_to_gid(rdma_get_peer_addr(conn->id), conn->peer_gid);
    if (translate_event(conn, CM_MSG_REQ, event)) {
        conn_destroy(conn);
        return;
    }
    conn_enter(conn, CONN_UNHEARD);
    send_msg(conn, conn->msg);
    bridge_want_tick();
}

/* Returns 0 or a positive errno. */
static int
send_request(struct conn *conn)
{
    if (!is_on_uplink(conn, NULL)) {
        return EADDRNOTAVAIL;
    }

    struct rdma_conn_param param = translate_msg(conn, &conn->msg);
    return rdma_connect(conn->id, &param) ? errno : 0;
}

/* Passes the peer's REP on.  Returns 0 or a positive errno. */
static int
handle_response(struct conn *conn, const struct rdma_cm_event *event)
{
    int error = translate_event(conn, CM_MSG_REP, event);

    if (error) {
        return error;
    }
    conn_enter(conn, CONN_PEER_REP);
    send_msg(conn, conn->msg);
    if (is_datagram(conn)) {
        conn_destroy(conn);
    }
    return 0;
}

/* Ends 'conn' after an event that reports a failure.  A positive status is the
 * peer's reason. */
static void
handle_failure(struct conn *conn, const struct rdma_cm_event *event)
{
    struct cm_msg rej = { .kind = CM_MSG_REJ, .reason = REJ_CONSUMER };

    if (event->status <= 0) {
        conn_end(conn, failure(event->status ? -event->status : EIO));
        return;
    }
    if (!is_datagram(conn)) {
        rej.reason = at_most(event->status, UINT8_MAX);
    } else if (event->status == SIDR_UNSUPPORTED) {
        rej.reason = REJ_INVALID_SERVICE_ID;
    }
    put_private_data(&rej, event);
    conn_end(conn, rej);
}

/* Handles 'event' of a connection's id. */
void
bridge_conn_handle_event(const struct rdma_cm_event *event)
{
    struct conn *conn = event->id->context;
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
        if (is_datagram(conn)) {
            error = handle_response(conn, event);
        } else if (conn->state == CONN_ACCEPTED) {
            conn_enter(conn, CONN_ESTABLISHED);
            send_kind(conn, CM_MSG_RTU);
        }
        break;
    case RDMA_CM_EVENT_DISCONNECTED:
        conn_end(conn, (struct cm_msg) {
            .kind = conn->state == CONN_DISCONNECTING ? CM_MSG_DREP
                                                      : CM_MSG_DREQ,
            .error = htonl(-event->status),
        });
        break;
    default:
        handle_failure(conn, event);
        break;
    }
    if (error) {
        conn_end(conn, failure(error));
    }
}

/* Messages from the session. */

/* Starts to resolve the peer's address.  Returns 0 or a positive errno. */
static int
resolve(struct conn *conn)
{
    const struct bridge_gid *gid = bridge_find_gid(conn->own_gid);
    uint8_t timeout = at_most(conn->msg.ack_timeout, 31);
    uint8_t tos = conn->msg.traffic_class;
    union bridge_addr dst;

    int error = gid ? bridge_id_create(conn->service, conn, &conn->id)
                    : EADDRNOTAVAIL;
    if (error) {
        return error;
    }

    /* The peer sees the session's port number if the host has it free. */
    if (bridge_id_bind(conn->id, conn->own_gid, ntohs(conn->msg.port))) {
        error = bridge_id_bind(conn->id, conn->own_gid, 0);
        if (error) {
            return error;
        }
    }
    tos = tos ? tos : gid->traffic_class;
    if (tos) {
        rdma_set_option(conn->id, RDMA_OPTION_ID, RDMA_OPTION_ID_TOS, &tos,
                        sizeof tos);
    }
    if (timeout && !is_datagram(conn)) {
        rdma_set_option(conn->id, RDMA_OPTION_ID, RDMA_OPTION_ID_ACK_TIMEOUT,
                        &timeout, sizeof timeout);
    }
    bridge_addr_from_gid(&dst, conn->peer_gid, (uint16_t) conn->service,
                         conn->own_gid);
    return rdma_resolve_addr(conn->id, NULL, &dst.sa, RESOLVE_MS) ? errno : 0;
}

static void
handle_new_req(struct bridge_session *session, const struct port_msg_cm *in,
               const struct cm_msg *msg)
{
    uint8_t qp_type = in->service >> 16 == RDMA_PS_UDP ? IBV_QPT_UD
                                                       : IBV_QPT_RC;

    if (!bridge_carries(in->service) || msg->qp_type != qp_type) {
        bridge_note("rdma_cm reaches native endpoints only in the port spaces "
                    "RDMA_PS_TCP and RDMA_PS_UDP; use one of those");
        answer(in, msg, (struct cm_msg) { .kind = CM_MSG_REJ,
                                          .reason = REJ_INVALID_TRANSPORT });
        return;
    }

    struct conn *conn = conn_create(session, in->service);
    if (!conn) {
        answer(in, msg, failure(ENOMEM));
        return;
    }
    memcpy(conn->own_gid, in->own_gid, sizeof conn->own_gid);
    memcpy(conn->peer_gid, in->peer_gid, sizeof conn->peer_gid);
    conn->session_number = msg->from;
    conn->msg = *msg;

    int error = resolve(conn);
    if (error) {
        conn_end(conn, failure(error));
    } else {
        send_kind(conn, CM_MSG_KEEP);
    }
}

static void
handle_rep(struct conn *conn, const struct cm_msg *msg)
{
    if (conn->state == CONN_ESTABLISHED) {
        send_kind(conn, CM_MSG_RTU);
    } else if (conn->state == CONN_PEER_REQ) {
        struct rdma_conn_param param = translate_msg(conn, msg);

        if (rdma_accept(conn->id, &param)) {
            conn_end(conn, failure(errno));
        } else if (is_datagram(conn)) {
            conn_destroy(conn);
        } else {
            conn_enter(conn, CONN_ACCEPTED);
        }
    }
}

static void
handle_rej(struct conn *conn, const struct cm_msg *msg)
{
    if (conn->state == CONN_PEER_REQ || conn->state == CONN_PEER_REP) {
        /* These are the two reasons that the kernel lets a process give. */
        if (msg->reason == REJ_VENDOR_OPTION) {
            rdma_reject_ece(conn->id, msg->private_data, msg->private_size);
        } else {
            rdma_reject(conn->id, msg->private_data, msg->private_size);
        }
    }
    conn_destroy(conn);
}

/* Handles RTU, KEEP and DREQ, each of which implies that the session has
 * accepted the peer's REP. */
static void
handle_progress(struct conn *conn, bool dreq)
{
    if (conn->state == CONN_PEER_REP) {
        if (rdma_establish(conn->id)) {
            conn_end(conn, failure(errno));
            return;
        }
        conn_enter(conn, CONN_ESTABLISHED);
    }
    if (!dreq || conn->state == CONN_DISCONNECTING) {
        return;
    }
    if (conn->state == CONN_ACCEPTED) {
        /* The session has seen data before the kernel has seen the RTU. */
        rdma_notify(conn->id, IBV_EVENT_COMM_EST);
    } else if (conn->state != CONN_ESTABLISHED) {
        conn_end(conn, (struct cm_msg) { .kind = CM_MSG_DREP });
        return;
    }
    conn_enter(conn, CONN_DISCONNECTING);
    if (rdma_disconnect(conn->id)) {
        conn_end(conn, (struct cm_msg) { .kind = CM_MSG_DREP });
    }
}

static bool
conn_joins(const struct conn *conn, const struct port_msg_cm *in)
{
    return !memcmp(conn->own_gid, in->own_gid, sizeof conn->own_gid)
           && !memcmp(conn->peer_gid, in->peer_gid, sizeof conn->peer_gid);
}

/* Returns the connection of 'session' that 'msg' belongs to, or NULL. */
static struct conn *
conn_find(const struct bridge_session *session, const struct port_msg_cm *in,
          const struct cm_msg *msg)
{
    uint32_t number = ntohl(in->error ? msg->from : msg->to);

    if (!number && msg->kind == CM_MSG_REQ) {   /* KEEP may have been lost. */
        LIST_FOR_EACH (struct conn, conn, node, &session->conns) {
            if (conn->state <= CONN_PEER_REP
                && conn->session_number == msg->from && conn_joins(conn, in)) {
                return conn;
            }
        }
        return NULL;
    }

    struct conn *conn = id_table_lookup(&numbers, number >> 8);
    return (conn && conn->number == number && conn->session == session
            && conn_joins(conn, in)
            && (in->error || conn->state == CONN_UNHEARD
                || conn->session_number == msg->from)) ? conn : NULL;
}

/* Handles 'in', which 'session' has sent or the agent has returned. */
void
bridge_conn_handle_msg(struct bridge_session *session,
                       const struct port_msg_cm *in)
{
    struct cm_msg msg;

    memcpy(&msg, in->data, sizeof msg);
    if (!cm_msg_check(&msg, in->size)) {
        return;
    }

    struct conn *conn = conn_find(session, in, &msg);
    if (in->error) {
        if (conn) {
            handle_rej(conn, &(struct cm_msg) { .kind = CM_MSG_REJ });
        }
        return;
    }
    if (!conn) {
        if (msg.kind == CM_MSG_REQ && !msg.to) {
            handle_new_req(session, in, &msg);
        } else if (msg.kind == CM_MSG_DREQ) {
            answer(in, &msg, (struct cm_msg) { .kind = CM_MSG_DREP });
        } else if (msg.kind != CM_MSG_REJ && msg.kind != CM_MSG_DREP) {
            answer(in, &msg, (struct cm_msg) { .kind = CM_MSG_REJ,
                                               .reason = REJ_CONSUMER });
        }
        return;
    }
    if (conn->state == CONN_UNHEARD) {
        conn->session_number = msg.from;
        conn_enter(conn, CONN_PEER_REQ);
    }
    if (msg.kind == CM_MSG_REQ) {
        if (conn->state == CONN_CONNECTING) {
            send_kind(conn, CM_MSG_KEEP);
        } else if (conn->state == CONN_PEER_REP) {
            send_msg(conn, conn->msg);
        }
    } else if (msg.kind == CM_MSG_REP) {
        handle_rep(conn, &msg);
    } else if (msg.kind == CM_MSG_REJ) {
        handle_rej(conn, &msg);
    } else if (msg.kind != CM_MSG_DREP) {
        handle_progress(conn, msg.kind == CM_MSG_DREQ);
    }
}

/* Ends the connections of 'session' to 'peer_gid', or all if that is NULL.
 * Only the peers are told. */
void
bridge_conn_end_all(struct bridge_session *session, const uint8_t peer_gid[16])
{
    for (struct list *node = session->conns.next; node != &session->conns;) {
        struct conn *conn = LIST_ELEMENT(node, struct conn, node);

        node = node->next;
        if (!peer_gid || !memcmp(conn->peer_gid, peer_gid, 16)) {
            conn_destroy(conn);
        }
    }
}

/* Repeats the requests that 'session' has not acknowledged, as after a full
 * backlog.  With 'new_agent' it also asks after the other connections, whose
 * end the old agent may not have passed on. */
void
bridge_conn_repeat(struct bridge_session *session, bool new_agent)
{
    for (struct list *node = session->conns.next; node != &session->conns;) {
        struct conn *conn = LIST_ELEMENT(node, struct conn, node);

        node = node->next;
        if (conn->state == CONN_UNHEARD) {
            if (++conn->n_ticks > UNHEARD_TICKS) {
                conn_destroy(conn);
            } else {
                send_msg(conn, conn->msg);
                bridge_want_tick();
            }
        } else if (!new_agent) {
            continue;
        } else if (conn->state == CONN_PEER_REQ
                   || conn->state == CONN_PEER_REP) {
            send_msg(conn, conn->msg);
        } else if (conn->state == CONN_ESTABLISHED) {
            send_kind(conn, CM_MSG_KEEP);
        }
    }
}
