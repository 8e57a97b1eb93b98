/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The proxy ends both protocols: it is the remote CM for the guest and an
 * endpoint for the peer.  It repeats unanswered messages on both sides, and
 * answers repeated ones from what it has recorded.  Its unit of time is the
 * tick, one call of cm_proxy_again(). */

#include "frontend/vm/cm-proxy.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "frontend/vm/cm-mad.h"
#include "wire/cm-msg.h"
#include "wire/port-msg-cm.h"

_Static_assert(CM_PROXY_MAD_SIZE == CM_MAD_SIZE, "one size");

#define KEEP_TICKS 8            /* Between two KEEPs of a connection. */
#define ANSWER_TICKS 15         /* For any answer to a REQ or a REP. */
#define DREQ_TICKS 4            /* For a DREP. */
#define CLOSED_TICKS 8          /* A closed connection answers repeats. */

/* A guest that waits repeats its message, after an MRA every 70 s.  It gives
 * up without a word, so this much silence ends the attempt. */
#define ABANDONED_TICKS 60

/* Undelivered messages in a row that end a connection. */
#define MAX_FAILED 15

/* For a REQ that names neither: 1024 bytes, which every Ethernet carries, and
 * 67 ms.  A process names its own time-out, by default 2.1 s. */
#define DEFAULT_MTU 3
#define MAX_MTU 5
#define DEFAULT_ACK_TIMEOUT 14

#define QPT_RC 2                /* As enum ibv_qp_type. */
#define QPT_UD 4
#define MASK_24 0xffffffu       /* Of a QPN or a PSN. */

enum conn_state {
    CONN_GUEST_REQ,             /* The peer has to answer the guest's REQ. */
    CONN_PEER_REP,              /* The guest has to answer the peer's REP. */
    CONN_PEER_REQ,              /* The guest has to answer the peer's REQ. */
    CONN_GUEST_REP,             /* The peer has to answer the guest's REP. */
    CONN_ESTABLISHED,
    CONN_GUEST_DREQ,            /* The peer has to answer the guest's DREQ. */
    CONN_PEER_DREQ,             /* The guest has to answer a DREQ. */
    CONN_CLOSED,
};

/* A connection, or the resolution of a UD service. */
struct conn {
    /* Immutable after creation. */
    struct list node;           /* In the proxy's 'conns'. */
    struct cm_proxy *proxy;     /* Owner. */
    uint32_t number;            /* The proxy's ID towards guest and peer. */
    bool active;                /* The guest sent the request. */
    bool datagram;              /* SIDR instead of a connection. */
    uint8_t own_gid[16];        /* The guest's address. */
    uint8_t peer_gid[16];       /* The peer's address. */
    uint64_t service_id;        /* What the request asks for. */
    uint64_t tid;               /* Transaction ID of the request. */

    enum conn_state state;
    unsigned int n_ticks;       /* Ticks in this state. */
    unsigned int n_silent;      /* Ticks since then without a MAD. */
    unsigned int n_failed;      /* Undelivered since the peer was heard. */

    /* The guest's end.  Each member is 0 until the guest has named it. */
    uint32_t guest_id;          /* Communication ID. */
    uint32_t guest_qpn;         /* QP number. */
    uint32_t guest_psn;         /* Receive PSN that the guest chose. */

    /* The peer's end.  Each member is 0 until the peer has named it. */
    uint8_t peer[PORT_CM_ID_SIZE];      /* Name of its session. */
    uint32_t peer_id;           /* Its number of the connection. */
    uint32_t peer_qpn;          /* QP number. */
    uint32_t peer_psn;          /* PSN of its first request. */
    uint8_t native_mtu;         /* A native endpoint's, as enum ibv_mtu. */

    /* What a repeat consists of. */
    struct cm_mad mad;          /* Last REQ, REP, REJ or DREQ to the guest. */
    struct cm_msg msg;          /* Last REQ, REP, REJ or DREQ to the peer. */
};

struct cm_proxy {
    const struct cm_proxy_ops *ops;     /* Moves the messages. */
    void *aux;                  /* For 'ops'. */
    struct list conns;          /* Contains "struct conn"s, oldest first. */
    size_t n_conns;             /* At most CM_PROXY_MAX_CONNS. */
    uint32_t last_number;       /* Of the newest connection. */
};

/* Iterates over the connections of PROXY.  The body may destroy CONN. */
#define FOR_EACH_CONN(CONN, PROXY)                                      \
    for (struct conn *(CONN) = conn_after(PROXY, &(PROXY)->conns), *next_; \
         (CONN) && (next_ = conn_after(PROXY, &(CONN)->node), true);    \
         (CONN) = next_)

/* The table. */

static struct conn *
conn_after(const struct cm_proxy *proxy, const struct list *node)
{
    return node->next == &proxy->conns
           ? NULL : LIST_ELEMENT(node->next, struct conn, node);
}

static bool
same(const uint8_t a[16], const uint8_t b[16])
{
    return !memcmp(a, b, 16);
}

static bool
conn_joins(const struct conn *conn, const uint8_t own_gid[16],
           const uint8_t peer_gid[16])
{
    return same(conn->own_gid, own_gid) && same(conn->peer_gid, peer_gid);
}

static struct conn *
conn_find(const struct cm_proxy *proxy, uint64_t number)
{
    FOR_EACH_CONN (conn, proxy) {
        if (conn->number == number) {
            return conn;
        }
    }
    return NULL;
}

static void
conn_destroy(struct conn *conn)
{
    conn->proxy->n_conns--;
    list_remove(&conn->node);
    free(conn);
}

/* Returns a new connection, or NULL if the table or the memory is full.  The
 * oldest closed connection makes room in a full table. */
static struct conn *
conn_create(struct cm_proxy *proxy, const uint8_t own_gid[16],
            const uint8_t peer_gid[16])
{
    do {
        proxy->last_number++;
    } while (!proxy->last_number || conn_find(proxy, proxy->last_number));

    FOR_EACH_CONN (old, proxy) {
        if (proxy->n_conns < CM_PROXY_MAX_CONNS) {
            break;
        } else if (old->state == CONN_CLOSED) {
            conn_destroy(old);
        }
    }

    struct conn *conn = proxy->n_conns < CM_PROXY_MAX_CONNS
                        ? calloc(1, sizeof *conn) : NULL;
    if (conn) {
        conn->proxy = proxy;
        conn->number = proxy->last_number;
        memcpy(conn->own_gid, own_gid, sizeof conn->own_gid);
        memcpy(conn->peer_gid, peer_gid, sizeof conn->peer_gid);
        list_push_back(&proxy->conns, &conn->node);
        proxy->n_conns++;
    }
    return conn;
}

static void
conn_enter(struct conn *conn, enum conn_state state)
{
    conn->state = state;
    conn->n_ticks = 0;
    conn->n_silent = 0;
}

/* Returns the CA GUID under which the guest knows the peer of 'conn'.
 *
 * The guest takes a second connection with the same GUID and QPN for a sign
 * that the first is stale, and ends both.  A GUID for each connection lets a
 * peer reuse a QPN at once, and keeps it from ending another's connection. */
static uint64_t
conn_guid(const struct conn *conn)
{
    return UINT64_C(0x02) << 56 | conn->number;
}

static bool
conn_knows_peer(const struct conn *conn)
{
    static const uint8_t nobody[PORT_CM_ID_SIZE];

    return !same(conn->peer, nobody);
}

/* Messages to the guest. */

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
                             .local_id = conn->number,
                             .remote_id = conn->guest_id,
                             .service_id = conn->service_id };
}

/* Sends the guest a MAD that has only IDs: an RTU, or an MRA for a REQ. */
static void
tell_guest(const struct conn *conn, enum cm_mad_kind kind)
{
    struct cm_mad mad = conn_mad(conn, kind);

    send_mad(conn->proxy, &mad, conn->own_gid, conn->peer_gid);
}

static void
repeat_to_guest(const struct conn *conn)
{
    send_mad(conn->proxy, &conn->mad, conn->own_gid, conn->peer_gid);
}

/* Answers 'mad' without a connection: a DREQ with a DREP, and a request or a
 * REP with a rejection for 'reason'. */
static void
answer_guest(const struct cm_proxy *proxy, const struct cm_mad *mad,
             const uint8_t own_gid[16], const uint8_t peer_gid[16],
             enum cm_mad_reason reason)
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
        back.reason = CM_MAD_SIDR_UNSUPPORTED;
    }
    send_mad(proxy, &back, own_gid, peer_gid);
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

static uint8_t
at_most(uint8_t value, uint8_t limit)
{
    return value < limit ? value : limit;
}

/* Records the peer's REQ or REP 'msg' in 'conn', and makes 'conn->mad' its
 * translation, of 'kind'.  Returns false if the private data do not fit. */
static bool
translate_to_guest(struct conn *conn, enum cm_mad_kind kind,
                   const struct cm_msg *msg)
{
    struct cm_mad *mad = &conn->mad;

    conn->peer_qpn = ntohl(msg->qpn) & MASK_24;
    conn->peer_psn = ntohl(msg->psn) & MASK_24;

    *mad = conn_mad(conn, kind);
    mad->guid = conn_guid(conn);
    mad->qpn = conn->peer_qpn;
    mad->qkey = ntohl(msg->qkey);
    mad->psn = conn->active ? conn->guest_psn : conn->peer_psn;
    mad->port = ntohs(msg->port);
    mad->responder_resources = msg->responder_resources;
    mad->initiator_depth = msg->initiator_depth;
    mad->retry_count = at_most(msg->retry_count, 7);
    mad->rnr_retry_count = at_most(msg->rnr_retry_count, 7);
    mad->flow_control = msg->flow_control != 0;
    mad->srq = msg->srq != 0;
    mad->traffic_class = msg->traffic_class;
    mad->path_mtu = msg->path_mtu ? at_most(msg->path_mtu, MAX_MTU)
                                  : DEFAULT_MTU;
    mad->ack_timeout = msg->ack_timeout ? at_most(msg->ack_timeout, 31)
                                        : DEFAULT_ACK_TIMEOUT;
    if (port_cm_is_native(conn->peer) && !conn->datagram) {
        mad->psn = ntohl(msg->send_psn) & MASK_24;
        conn->native_mtu = mad->path_mtu;
    }
    return copy_private_data(mad, msg);
}

/* Closes 'conn', which is not established, and tells the guest 'reason' and
 * the private data of 'rej', which may be NULL. */
static void
reject_guest(struct conn *conn, uint8_t reason, const struct cm_msg *rej)
{
    struct cm_mad *mad = &conn->mad;
    enum conn_state state = conn->state;

    conn_enter(conn, CONN_CLOSED);
    if (conn->datagram && !conn->active) {
        return;                 /* A SIDR_REQ cannot be withdrawn. */
    }

    /* The guest looks up a REJ for a time-out by the sender's GUID and ID, and
     * any other by its own ID.  It learns the former from a REQ or a REP, and
     * the proxy learns the latter from one. */
    *mad = conn_mad(conn, conn->datagram ? CM_MAD_SIDR_REP : CM_MAD_REJ);
    if (conn->datagram) {
        mad->reason = reason == CM_MAD_REJ_INVALID_SERVICE_ID
                      ? CM_MAD_SIDR_UNSUPPORTED : CM_MAD_SIDR_REJECT;
    } else if (state == CONN_GUEST_REQ) {
        mad->subject = CM_MAD_ABOUT_REQ;
        mad->reason = reason == CM_MAD_REJ_TIMEOUT ? CM_MAD_REJ_CONSUMER
                                                   : reason;
    } else {
        mad->subject = state == CONN_GUEST_REP ? CM_MAD_ABOUT_REP
                                               : CM_MAD_ABOUT_OTHER;
        mad->reason = state == CONN_PEER_REQ ? CM_MAD_REJ_TIMEOUT : reason;
        mad->guid = mad->reason == CM_MAD_REJ_TIMEOUT ? conn_guid(conn) : 0;
    }
    if (rej) {
        copy_private_data(mad, rej);
    }
    repeat_to_guest(conn);
}

static void
disconnect_guest(struct conn *conn)
{
    conn_enter(conn, CONN_PEER_DREQ);
    conn->mad = conn_mad(conn, CM_MAD_DREQ);
    conn->mad.qpn = conn->guest_qpn;
    repeat_to_guest(conn);
}

/* Answers the guest's DREQ. */
static void
finish_disconnect(struct conn *conn)
{
    conn_enter(conn, CONN_CLOSED);
    repeat_to_guest(conn);
}

/* Ends the guest's side of 'conn', whose peer has rejected it or is gone.
 * 'reason' and 'rej' are as for reject_guest(). */
static void
end_guest(struct conn *conn, uint8_t reason, const struct cm_msg *rej)
{
    if (conn->state == CONN_ESTABLISHED) {
        disconnect_guest(conn);
    } else if (conn->state == CONN_GUEST_DREQ) {
        finish_disconnect(conn);
    } else if (conn->state != CONN_PEER_DREQ && conn->state != CONN_CLOSED) {
        reject_guest(conn, reason, rej);
    }
}

/* Messages to the peer. */

/* Sends 'msg' to the peer of 'conn'.  Only a REQ can go to a peer whose name
 * is unknown; such a peer is told when it answers. */
static void
send_msg(const struct conn *conn, struct cm_msg msg)
{
    struct port_msg_cm out = { .size = sizeof msg };

    if (msg.kind == CM_MSG_REQ) {
        out.service = conn->service_id;
    } else if (!conn_knows_peer(conn)) {
        return;
    }
    msg.version = CM_MSG_VERSION;
    msg.from = htonl(conn->number);
    msg.to = htonl(conn->peer_id);
    memcpy(out.own_gid, conn->own_gid, sizeof out.own_gid);
    memcpy(out.peer_gid, conn->peer_gid, sizeof out.peer_gid);
    memcpy(out.peer, conn->peer, sizeof out.peer);
    memcpy(out.data, &msg, sizeof msg);
    conn->proxy->ops->to_peer(conn->proxy->aux, &out);
}

static void
tell_peer(const struct conn *conn, enum cm_msg_kind kind)
{
    send_msg(conn, (struct cm_msg) { .kind = kind });
}

/* Answers 'msg', which came in 'in', without a connection: a DREQ with a DREP,
 * and anything else with a REJ for 'reason'. */
static void
answer_peer(const struct cm_proxy *proxy, const struct port_msg_cm *in,
            const struct cm_msg *msg, enum cm_mad_reason reason)
{
    bool dreq = msg->kind == CM_MSG_DREQ;
    struct cm_msg back = { .version = CM_MSG_VERSION,
                           .kind = dreq ? CM_MSG_DREP : CM_MSG_REJ,
                           .reason = dreq ? 0 : reason,
                           .from = msg->to, .to = msg->from };
    struct port_msg_cm out = { .size = sizeof back };

    memcpy(out.own_gid, in->own_gid, sizeof out.own_gid);
    memcpy(out.peer_gid, in->peer_gid, sizeof out.peer_gid);
    memcpy(out.peer, in->peer, sizeof out.peer);
    memcpy(out.data, &back, sizeof back);
    proxy->ops->to_peer(proxy->aux, &out);
}

/* Records the guest's request or reply 'mad' in 'conn', and sends the peer its
 * translation, of 'kind'. */
static void
translate_to_peer(struct conn *conn, enum cm_msg_kind kind,
                  const struct cm_mad *mad)
{
    conn->guest_id = mad->local_id;
    conn->guest_qpn = mad->qpn;
    conn->guest_psn = mad->psn;
    conn->msg = (struct cm_msg) {
        .kind = kind,
        .qp_type = conn->datagram ? QPT_UD : QPT_RC,
        .qpn = htonl(mad->qpn),
        .psn = htonl(conn->active ? conn->guest_psn : conn->peer_psn),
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
    };
    if (!conn->proxy->ops->is_native_qp(conn->proxy->aux, mad->qpn)) {
        conn->msg.flags = CM_MSG_QPN_VIRTUAL;
    }
    memcpy(conn->msg.private_data, mad->private_data, conn->msg.private_size);
    send_msg(conn, conn->msg);
}

/* Tells the peer of 'conn' 'reason' and the private data of 'rej', which may
 * be NULL. */
static void
reject_peer(struct conn *conn, uint64_t reason, const struct cm_mad *rej)
{
    conn->msg = (struct cm_msg) {
        .kind = CM_MSG_REJ,
        .reason = reason && reason <= UINT8_MAX ? reason : CM_MAD_REJ_CONSUMER,
    };
    if (rej) {
        conn->msg.private_size = cm_mad_private_size(rej->kind);
        memcpy(conn->msg.private_data, rej->private_data,
               conn->msg.private_size);
    }
    send_msg(conn, conn->msg);
}

/* Messages from the guest. */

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

    FOR_EACH_CONN (conn, proxy) {
        if ((mad->remote_id
             ? conn->number == mad->remote_id
             : conn->active && conn->guest_id == mad->local_id)
            && conn->datagram == datagram
            && conn_joins(conn, own_gid, peer_gid)) {
            return conn;
        }
    }
    return NULL;
}

static void
handle_guest_request(struct cm_proxy *proxy, const struct cm_mad *mad,
                     const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    enum cm_mad_reason reason = CM_MAD_REJ_NO_RESOURCES;
    struct conn *conn = NULL;

    if (!is_ip_service(mad->service_id)
        || (mad->ip_version != 4 && mad->ip_version != 6)) {
        reason = CM_MAD_REJ_INVALID_SERVICE_ID;
    } else if (mad->transport != CM_MAD_TRANSPORT_RC) {
        reason = CM_MAD_REJ_INVALID_TRANSPORT;
    } else {
        conn = conn_create(proxy, own_gid, peer_gid);
    }
    if (!conn) {
        answer_guest(proxy, mad, own_gid, peer_gid, reason);
        return;
    }
    conn->active = true;
    conn->datagram = mad->kind == CM_MAD_SIDR_REQ;
    conn->service_id = mad->service_id;
    conn->tid = mad->tid;
    conn_enter(conn, CONN_GUEST_REQ);
    translate_to_peer(conn, CM_MSG_REQ, mad);
}

/* The guest repeats the request of 'conn', so it has missed any answer. */
static void
handle_guest_repeat(struct conn *conn)
{
    if (conn->state == CONN_GUEST_REQ) {
        if (conn_knows_peer(conn) && !conn->datagram) {
            tell_guest(conn, CM_MAD_MRA);
        }
    } else if (conn->state == CONN_PEER_REP
               || conn->mad.kind == CM_MAD_SIDR_REP) {
        repeat_to_guest(conn);
    } else if (conn->state == CONN_CLOSED || conn->state == CONN_PEER_DREQ) {
        if (conn->mad.kind != CM_MAD_REJ
            || conn->mad.subject != CM_MAD_ABOUT_REQ) {
            conn_enter(conn, CONN_GUEST_REQ);
            reject_guest(conn, CM_MAD_REJ_CONSUMER, NULL);
        } else {
            repeat_to_guest(conn);
        }
    }
}

static void
handle_guest_rep(struct conn *conn, const struct cm_mad *mad)
{
    if (conn->state == CONN_PEER_REQ) {
        conn_enter(conn, CONN_GUEST_REP);
        translate_to_peer(conn, CM_MSG_REP, mad);
    } else if (conn->state == CONN_CLOSED || conn->active
               || conn->guest_id != mad->local_id) {
        answer_guest(conn->proxy, mad, conn->own_gid, conn->peer_gid,
                     CM_MAD_REJ_CONSUMER);
    } else if (conn->state == CONN_ESTABLISHED) {
        tell_guest(conn, CM_MAD_RTU);
    }
}

static void
handle_guest_sidr_rep(struct conn *conn, const struct cm_mad *mad)
{
    if (conn->state != CONN_PEER_REQ) {
        return;
    }
    conn_enter(conn, CONN_CLOSED);
    if (mad->reason == CM_MAD_SIDR_SUCCESS) {
        translate_to_peer(conn, CM_MSG_REP, mad);
    } else {
        reject_peer(conn, mad->reason == CM_MAD_SIDR_UNSUPPORTED
                          ? CM_MAD_REJ_INVALID_SERVICE_ID
                          : CM_MAD_REJ_CONSUMER, mad);
    }
}

static void
handle_guest_rtu(struct conn *conn)
{
    if (conn->state == CONN_PEER_REP) {
        conn_enter(conn, CONN_ESTABLISHED);
        tell_peer(conn, CM_MSG_RTU);
    } else if (conn->active && (conn->state == CONN_PEER_DREQ
                                || conn->state == CONN_CLOSED)) {
        /* The guest ignores a DREQ until it has sent its RTU. */
        disconnect_guest(conn);
    }
}

static void
handle_guest_dreq(struct conn *conn, const struct cm_mad *mad)
{
    if (conn->state == CONN_ESTABLISHED || conn->state == CONN_GUEST_REP
        || conn->state == CONN_PEER_REP) {
        conn_enter(conn, CONN_GUEST_DREQ);
        conn->mad = conn_mad(conn, CM_MAD_DREP);        /* For later. */
        conn->mad.tid = mad->tid;
        conn->msg = (struct cm_msg) { .kind = CM_MSG_DREQ };
        send_msg(conn, conn->msg);
    } else if (conn->state != CONN_GUEST_DREQ) {
        answer_guest(conn->proxy, mad, conn->own_gid, conn->peer_gid, 0);
    }
}

/* Handles 'raw', which the guest has sent from 'own_gid' to QP 1 of
 * 'peer_gid'.  MADs of other classes, and LAP and APR, are dropped. */
void
cm_proxy_from_guest(struct cm_proxy *proxy,
                    const uint8_t raw[CM_PROXY_MAD_SIZE],
                    const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    struct cm_mad mad;

    if (!cm_mad_decode(raw, &mad)) {
        return;
    }

    struct conn *conn = find_by_mad(proxy, &mad, own_gid, peer_gid);
    if (!conn) {
        if (mad.kind == CM_MAD_REQ || mad.kind == CM_MAD_SIDR_REQ) {
            handle_guest_request(proxy, &mad, own_gid, peer_gid);
        } else if (mad.kind == CM_MAD_REP || mad.kind == CM_MAD_DREQ) {
            answer_guest(proxy, &mad, own_gid, peer_gid, CM_MAD_REJ_CONSUMER);
        }
        return;
    }

    conn->n_silent = 0;
    switch (mad.kind) {
    case CM_MAD_REQ:
    case CM_MAD_SIDR_REQ:
        handle_guest_repeat(conn);
        break;
    case CM_MAD_REP:
        handle_guest_rep(conn, &mad);
        break;
    case CM_MAD_SIDR_REP:
        handle_guest_sidr_rep(conn, &mad);
        break;
    case CM_MAD_RTU:
        handle_guest_rtu(conn);
        break;
    case CM_MAD_REJ:
        if (conn->state != CONN_CLOSED) {
            conn_enter(conn, CONN_CLOSED);
            reject_peer(conn, mad.reason, &mad);
        }
        break;
    case CM_MAD_DREQ:
        handle_guest_dreq(conn, &mad);
        break;
    case CM_MAD_DREP:
        if (conn->state == CONN_PEER_DREQ) {
            conn_enter(conn, CONN_CLOSED);
        }
        break;
    default:                    /* An MRA is only a sign of life. */
        break;
    }
}

/* Messages from peers. */

/* The peer repeats the request of 'conn', so it has missed any answer. */
static void
handle_peer_repeat(const struct conn *conn, const struct port_msg_cm *in,
                   const struct cm_msg *msg)
{
    if (conn->state == CONN_PEER_REQ) {
        tell_peer(conn, CM_MSG_KEEP);
    } else if (conn->state == CONN_GUEST_REP || conn->msg.kind == CM_MSG_REJ
               || (conn->datagram && conn->msg.kind == CM_MSG_REP)) {
        send_msg(conn, conn->msg);
    } else if (conn->state == CONN_CLOSED) {
        answer_peer(conn->proxy, in, msg, CM_MAD_REJ_CONSUMER);
    }
}

static void
handle_peer_req(struct cm_proxy *proxy, const struct port_msg_cm *in,
                const struct cm_msg *msg)
{
    size_t n_pending = 0;
    size_t n_from_gid = 0;

    FOR_EACH_CONN (old, proxy) {
        if (!old->active && old->peer_id == ntohl(msg->from)
            && old->peer_psn == (ntohl(msg->psn) & MASK_24)
            && same(old->peer, in->peer)
            && conn_joins(old, in->own_gid, in->peer_gid)) {
            handle_peer_repeat(old, in, msg);
            return;
        } else if (old->state == CONN_PEER_REQ
                   || old->state == CONN_GUEST_REP) {
            n_pending++;
            n_from_gid += same(old->peer_gid, in->peer_gid);
        }
    }
    if (msg->to) {              /* A repeat for a forgotten connection. */
        answer_peer(proxy, in, msg, CM_MAD_REJ_CONSUMER);
        return;
    } else if (!is_ip_service(in->service)) {
        answer_peer(proxy, in, msg, CM_MAD_REJ_INVALID_SERVICE_ID);
        return;
    } else if (msg->qp_type != QPT_RC && msg->qp_type != QPT_UD) {
        answer_peer(proxy, in, msg, CM_MAD_REJ_INVALID_TRANSPORT);
        return;
    } else if (n_pending >= CM_PROXY_MAX_PENDING
               || n_from_gid >= CM_PROXY_MAX_PENDING_PER_GID) {
        return;                 /* The peer repeats it, as for a backlog. */
    }

    struct conn *conn = conn_create(proxy, in->own_gid, in->peer_gid);
    if (!conn) {
        answer_peer(proxy, in, msg, CM_MAD_REJ_NO_RESOURCES);
        return;
    }
    conn->datagram = msg->qp_type == QPT_UD;
    conn->service_id = in->service;
    conn->tid = conn->number;
    conn->peer_id = ntohl(msg->from);
    memcpy(conn->peer, in->peer, sizeof conn->peer);
    if (translate_to_guest(conn, conn->datagram ? CM_MAD_SIDR_REQ : CM_MAD_REQ,
                           msg)) {
        conn_enter(conn, CONN_PEER_REQ);
        tell_peer(conn, CM_MSG_KEEP);
        repeat_to_guest(conn);
    } else {
        conn_enter(conn, CONN_CLOSED);
        reject_peer(conn, CM_MAD_REJ_UNSUPPORTED, NULL);
    }
}

static void
handle_peer_rep(struct conn *conn, const struct cm_msg *msg)
{
    if (conn->state == CONN_ESTABLISHED && conn->active) {
        tell_peer(conn, CM_MSG_RTU);
    } else if (conn->state != CONN_GUEST_REQ) {
        return;
    } else if (translate_to_guest(conn, conn->datagram ? CM_MAD_SIDR_REP
                                                       : CM_MAD_REP, msg)) {
        conn_enter(conn, conn->datagram ? CONN_CLOSED : CONN_PEER_REP);
        repeat_to_guest(conn);
    } else {
        reject_peer(conn, CM_MAD_REJ_UNSUPPORTED, NULL);
        reject_guest(conn, CM_MAD_REJ_UNSUPPORTED, NULL);
    }
}

/* The peer has accepted the guest's REP, if one is unanswered.  KEEP and DREQ
 * imply that as well as RTU says it. */
static void
establish(struct conn *conn)
{
    if (conn->state == CONN_GUEST_REP) {
        conn_enter(conn, CONN_ESTABLISHED);
        tell_guest(conn, CM_MAD_RTU);
    }
}

static void
handle_peer_dreq(struct conn *conn)
{
    tell_peer(conn, CM_MSG_DREP);
    establish(conn);
    if (conn->state == CONN_PEER_REP) {
        disconnect_guest(conn);
    } else {
        end_guest(conn, CM_MAD_REJ_CONSUMER, NULL);
    }
}

/* The agent has returned 'msg' of 'conn' with 'error'. */
static void
handle_failure(struct conn *conn, const struct cm_msg *msg, uint32_t error)
{
    if (error == ENOBUFS
        || (msg->kind == CM_MSG_REQ && conn->state != CONN_GUEST_REQ)) {
        return;
    } else if (error == ECONNREFUSED) {
        end_guest(conn, conn_knows_peer(conn) ? CM_MAD_REJ_CONSUMER
                                              : CM_MAD_REJ_INVALID_SERVICE_ID,
                  NULL);
    } else if (!conn_knows_peer(conn) || conn->state == CONN_GUEST_DREQ
               || ++conn->n_failed >= MAX_FAILED) {
        end_guest(conn, CM_MAD_REJ_INVALID_GID, NULL);
    }
}

/* Returns true if the sender of 'msg', which came in 'in', is the peer of
 * 'conn'.  The first session that answers a request becomes its peer. */
static bool
admit_peer(struct conn *conn, const struct port_msg_cm *in,
           const struct cm_msg *msg)
{
    if (conn->state == CONN_GUEST_REQ && !conn_knows_peer(conn)
        && (msg->kind == CM_MSG_KEEP || msg->kind == CM_MSG_REP
            || msg->kind == CM_MSG_REJ)) {
        memcpy(conn->peer, in->peer, sizeof conn->peer);
        conn->peer_id = ntohl(msg->from);
    }
    return same(conn->peer, in->peer) && conn->peer_id == ntohl(msg->from);
}

/* Handles 'in', which the agent has delivered or returned. */
void
cm_proxy_from_peer(struct cm_proxy *proxy, const struct port_msg_cm *in)
{
    struct cm_msg msg;

    if (in->hdr.flags & PORT_CM_GONE) {
        FOR_EACH_CONN (conn, proxy) {
            if (same(conn->peer, in->peer)
                && same(conn->peer_gid, in->peer_gid)) {
                end_guest(conn, CM_MAD_REJ_CONSUMER, NULL);
            }
        }
        return;
    }
    memcpy(&msg, in->data, sizeof msg);
    if (!cm_msg_check(&msg, in->size)) {
        return;
    } else if (msg.kind == CM_MSG_REQ && !in->error) {
        handle_peer_req(proxy, in, &msg);
        return;
    }

    struct conn *conn = conn_find(proxy, ntohl(in->error ? msg.from : msg.to));
    bool live = conn && conn->state != CONN_CLOSED
                && conn->state != CONN_PEER_DREQ
                && conn_joins(conn, in->own_gid, in->peer_gid);
    if (in->error) {
        /* The answer to a stranger bears the number that the stranger chose,
         * so its return must not count for that connection. */
        if (live && (msg.kind == CM_MSG_REQ || same(conn->peer, in->peer))) {
            handle_failure(conn, &msg, in->error);
        }
        return;
    } else if (!live || !admit_peer(conn, in, &msg)) {
        if (msg.kind != CM_MSG_REJ && msg.kind != CM_MSG_DREP) {
            answer_peer(proxy, in, &msg, CM_MAD_REJ_CONSUMER);
        }
        return;
    }

    conn->n_failed = 0;
    if (msg.kind == CM_MSG_REP) {
        handle_peer_rep(conn, &msg);
    } else if (msg.kind == CM_MSG_REJ) {
        bool silent = port_cm_is_native(in->peer) && msg.error;

        end_guest(conn, silent ? CM_MAD_REJ_INVALID_GID : msg.reason, &msg);
    } else if (msg.kind == CM_MSG_DREQ) {
        handle_peer_dreq(conn);
    } else if (msg.kind == CM_MSG_DREP) {
        if (conn->state == CONN_GUEST_DREQ) {
            finish_disconnect(conn);
        }
    } else if (conn->state != CONN_GUEST_REQ) {
        establish(conn);
    } else if (msg.kind == CM_MSG_KEEP && !conn->datagram) {
        tell_guest(conn, CM_MAD_MRA);
    }
}

/* Time. */

/* Ends 'conn' if it has waited too long, which may destroy it.  Otherwise
 * repeats its unanswered message, once that is a whole tick old. */
static void
conn_tick(struct conn *conn)
{
    bool due = ++conn->n_ticks > 1;

    conn->n_silent++;
    switch (conn->state) {
    case CONN_GUEST_REQ:
    case CONN_GUEST_REP:
        if (!conn_knows_peer(conn) && conn->n_ticks > ANSWER_TICKS) {
            reject_guest(conn, CM_MAD_REJ_INVALID_GID, NULL);
        } else if (conn->n_silent > ABANDONED_TICKS) {
            reject_peer(conn, CM_MAD_REJ_TIMEOUT, NULL);
            reject_guest(conn, CM_MAD_REJ_TIMEOUT, NULL);
        } else if (due) {
            send_msg(conn, conn->msg);
        }
        break;
    case CONN_PEER_REQ:
    case CONN_PEER_REP:
        if (conn->n_silent > ANSWER_TICKS) {
            reject_peer(conn, CM_MAD_REJ_TIMEOUT, NULL);
            reject_guest(conn, CM_MAD_REJ_TIMEOUT, NULL);
        } else if (due) {
            repeat_to_guest(conn);
        }
        break;
    case CONN_ESTABLISHED:
        if (conn->n_ticks % KEEP_TICKS == 0) {
            tell_peer(conn, CM_MSG_KEEP);
        }
        break;
    case CONN_GUEST_DREQ:
        if (conn->n_ticks > DREQ_TICKS) {
            finish_disconnect(conn);
        } else if (due) {
            send_msg(conn, conn->msg);
        }
        break;
    case CONN_PEER_DREQ:
        if (conn->n_ticks > ANSWER_TICKS) {
            conn_enter(conn, CONN_CLOSED);
        } else if (due) {
            repeat_to_guest(conn);
        }
        break;
    case CONN_CLOSED:
        if (conn->n_ticks > CLOSED_TICKS) {
            conn_destroy(conn);
        }
        break;
    }
}

/* Repeats what is unanswered and ends what has expired.  To be called about
 * every 2 s while it returns true, and again after any message to a peer.
 *
 * With 'new_agent' no time has passed: the proxy repeats what the old agent
 * may have lost, and makes its connections known to the new one. */
bool
cm_proxy_again(struct cm_proxy *proxy, bool new_agent)
{
    FOR_EACH_CONN (conn, proxy) {
        if (!new_agent) {
            conn_tick(conn);
        } else if (conn->state == CONN_ESTABLISHED) {
            tell_peer(conn, CM_MSG_KEEP);
        } else if (conn->state == CONN_GUEST_REQ
                   || conn->state == CONN_GUEST_REP
                   || conn->state == CONN_GUEST_DREQ) {
            send_msg(conn, conn->msg);
        }
    }
    return proxy->n_conns != 0;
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

    FOR_EACH_CONN (conn, proxy) {
        bool named = conn->guest_qpn == qpn
                     && conn->guest_psn == (rtr->rq_psn & MASK_24)
                     && (conn->state == CONN_PEER_REP
                         || conn->state == CONN_GUEST_REP
                         || conn->state == CONN_ESTABLISHED);

        /* A passive guest may go to RTR before its REP names the QP. */
        if ((named || conn->state == CONN_PEER_REQ) && !conn->datagram
            && conn->peer_qpn == dest_qpn && same(conn->peer_gid, peer_gid)) {
            newest = conn;
        }
    }
    if (newest) {
        rtr->rq_psn = newest->peer_psn;
        if (newest->native_mtu) {
            rtr->path_mtu = newest->native_mtu;
        }
    }
}

/* Life cycle. */

/* Returns a new proxy, or NULL without memory.  'ops' must outlive it. */
struct cm_proxy *
cm_proxy_create(const struct cm_proxy_ops *ops, void *aux)
{
    struct cm_proxy *proxy = calloc(1, sizeof *proxy);

    if (proxy) {
        proxy->ops = ops;
        proxy->aux = aux;
        list_init(&proxy->conns);
    }
    return proxy;
}

/* The guest's CM is gone: tells the peers and forgets all connections. */
void
cm_proxy_reset(struct cm_proxy *proxy)
{
    FOR_EACH_CONN (conn, proxy) {
        if (conn->state == CONN_ESTABLISHED || conn->state == CONN_GUEST_REP
            || conn->state == CONN_GUEST_DREQ) {
            tell_peer(conn, CM_MSG_DREQ);
        } else if (conn->state != CONN_PEER_DREQ
                   && conn->state != CONN_CLOSED) {
            reject_peer(conn, CM_MAD_REJ_CONSUMER, NULL);
        }
        conn_destroy(conn);
    }
}

/* Frees 'proxy', which may be NULL, and sends nothing: the agent tells the
 * peers when the session ends. */
void
cm_proxy_destroy(struct cm_proxy *proxy)
{
    if (proxy) {
        FOR_EACH_CONN (conn, proxy) {
            conn_destroy(conn);
        }
        free(proxy);
    }
}
