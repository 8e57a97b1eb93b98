/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "cm/conn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>

#define KEEP_TICKS 8            /* Between two KEEPs of a connection. */
#define MAX_REQS 15             /* That nobody acknowledges. */
#define MAX_DREQS 4             /* That are not answered. */
#define MAX_FAILED 15           /* Undelivered messages in a row. */

static bool
same(const uint8_t a[16], const uint8_t b[16])
{
    return !memcmp(a, b, 16);
}

static const uint8_t nobody[PORT_CM_ID_SIZE];

static bool
knows_peer(const struct cm_conn *conn)
{
    return !same(conn->peer, nobody);
}

bool
cm_conn_joins(const struct cm_conn *conn, const uint8_t own_gid[16],
              const uint8_t peer_gid[16])
{
    return same(conn->own_gid, own_gid) && same(conn->peer_gid, peer_gid);
}

/* Changes the state of 'conn' without a word to the peer. */
void
cm_conn_enter(struct cm_conn *conn, enum cm_state state)
{
    if (conn->table) {
        conn->table->n_expecting += cm_expects_channel(state)
                                    - cm_expects_channel(conn->state);
    }
    conn->state = state;
    conn->n_ticks = 0;
}

/* What this end says. */

/* Only a REQ can go to a peer whose name is unknown; such a peer is told when
 * it answers. */
static void
send_msg(const struct cm_conn *conn, struct cm_msg msg)
{
    struct port_msg_cm out = { .size = sizeof msg };

    if (msg.kind == CM_MSG_REQ) {
        out.service = conn->service;
    } else if (!knows_peer(conn)) {
        return;
    }
    msg.version = CM_MSG_VERSION;
    msg.from = htonl(conn->number);
    msg.to = htonl(conn->peer_number);
    memcpy(out.own_gid, conn->own_gid, sizeof out.own_gid);
    memcpy(out.peer_gid, conn->peer_gid, sizeof out.peer_gid);
    memcpy(out.peer, conn->peer, sizeof out.peer);
    memcpy(out.data, &msg, sizeof msg);
    conn->table->ops->send(conn->table, &out);
}

static void
send_kind(const struct cm_conn *conn, enum cm_msg_kind kind)
{
    send_msg(conn, (struct cm_msg) { .kind = kind });
}

/* Enters 'state' and sends 'msg' as one of 'kind', which may be repeated. */
static void
say(struct cm_conn *conn, enum cm_state state, enum cm_msg_kind kind,
    const struct cm_msg *msg)
{
    cm_conn_enter(conn, state);
    conn->sent = *msg;
    conn->sent.kind = kind;
    send_msg(conn, conn->sent);
}

/* Adds 'conn' to 'table' and sends 'req'.  The caller has set 'number',
 * 'request_key', 'service' and both GIDs. */
void
cm_conn_request(struct cm_table *table, struct cm_conn *conn,
                const struct cm_msg *req)
{
    conn->active = true;
    conn->datagram = req->qp_type == CM_QPT_UD;
    cm_table_add(table, conn);
    say(conn, CM_REQ_SENT, CM_MSG_REQ, req);
}

/* Accepts the request of 'conn'. */
void
cm_conn_reply(struct cm_conn *conn, const struct cm_msg *rep)
{
    say(conn, conn->datagram ? CM_CLOSED : CM_REP_SENT, CM_MSG_REP, rep);
}

/* Accepts the reply of 'conn'. */
void
cm_conn_confirm(struct cm_conn *conn)
{
    cm_conn_enter(conn, CM_ESTABLISHED);
    send_kind(conn, CM_MSG_RTU);
}

/* Closes 'conn', in any state. */
void
cm_conn_reject(struct cm_conn *conn, const struct cm_msg *rej)
{
    say(conn, CM_CLOSED, CM_MSG_REJ, rej);
}

void
cm_conn_disconnect(struct cm_conn *conn)
{
    say(conn, CM_DREQ_SENT, CM_MSG_DREQ, &(struct cm_msg) { .kind = 0 });
}

/* Answers the peer's DREQ.  'error' is for native endpoints, otherwise 0. */
void
cm_conn_finish(struct cm_conn *conn, int error)
{
    cm_conn_enter(conn, CM_CLOSED);
    send_msg(conn, (struct cm_msg) { .kind = CM_MSG_DREP,
                                     .error = htonl(error) });
}

static void
send_back(struct cm_table *table, const struct port_msg_cm *in,
          struct cm_msg back)
{
    struct port_msg_cm out = { .size = sizeof back };

    memcpy(out.own_gid, in->own_gid, sizeof out.own_gid);
    memcpy(out.peer_gid, in->peer_gid, sizeof out.peer_gid);
    memcpy(out.peer, in->peer, sizeof out.peer);
    memcpy(out.data, &back, sizeof back);
    table->ops->send(table, &out);
}

/* Answers 'msg', which came in 'in', without a connection: a DREQ with a DREP,
 * and anything else with a REJ.  'error' is as for cm_conn_finish(). */
void
cm_table_refuse(struct cm_table *table, const struct port_msg_cm *in,
                const struct cm_msg *msg, enum cm_reason reason, int error)
{
    bool dreq = msg->kind == CM_MSG_DREQ;
    struct cm_msg back = { .version = CM_MSG_VERSION,
                           .kind = dreq ? CM_MSG_DREP : CM_MSG_REJ,
                           .reason = dreq ? 0 : reason,
                           .from = msg->to, .to = msg->from,
                           .error = htonl(error) };

    send_back(table, in, back);
}

/* Events.  The adapter may free the connection, so each is its function's last
 * step. */

static void
report(struct cm_conn *conn, enum cm_state state, struct cm_event event)
{
    event.was = conn->state;
    if (state != conn->state) {
        cm_conn_enter(conn, state);
    }
    conn->table->ops->event(conn, &event);
}

static void
end(struct cm_conn *conn, enum cm_event_kind kind, int error)
{
    report(conn, CM_CLOSED,
           (struct cm_event) { .kind = kind, .error = error });
}

/* What the other end says. */

static uint32_t
mask_24(uint32_t network)
{
    return network & htonl(0xffffff);
}

static void
hear(struct cm_conn *conn, const struct cm_msg *msg)
{
    struct cm_msg *heard = &conn->heard;

    *heard = *msg;
    heard->qpn = mask_24(msg->qpn);
    heard->psn = mask_24(msg->psn);
    heard->retry_count = msg->kind == CM_MSG_REQ
                         ? cm_clamp_retries(msg->retry_count) : 0;
    heard->rnr_retry_count = cm_clamp_retries(msg->rnr_retry_count);
    heard->flow_control = msg->flow_control != 0;
    heard->srq = msg->srq != 0;
    if (!msg->ack_timeout || msg->ack_timeout > 31) {
        heard->ack_timeout = CM_ACK_TIMEOUT;
    }
}

static uint32_t
request_key(const struct port_msg_cm *in, const struct cm_msg *req)
{
    uint32_t name;

    memcpy(&name, in->peer, sizeof name);
    return name ^ ntohl(req->from) ^ ntohl(mask_24(req->psn));
}

/* Adds 'conn', all zeros, to 'table' with 'number', for the REQ 'req' that
 * came in 'in'. */
void
cm_conn_admit(struct cm_table *table, struct cm_conn *conn, uint32_t number,
              const struct port_msg_cm *in, const struct cm_msg *req)
{
    conn->number = number;
    conn->request_key = request_key(in, req);
    conn->service = in->service;
    conn->datagram = req->qp_type == CM_QPT_UD;
    memcpy(conn->own_gid, in->own_gid, sizeof conn->own_gid);
    memcpy(conn->peer_gid, in->peer_gid, sizeof conn->peer_gid);
    memcpy(conn->peer, in->peer, sizeof conn->peer);
    conn->peer_number = ntohl(req->from);
    hear(conn, req);
    cm_conn_enter(conn, CM_REQ_RECEIVED);
    cm_table_add(table, conn);
}

/* Returns the connection that 'req' made when it came before, or NULL.  The
 * PSN tells apart two requests of a peer that reuses its numbers. */
static struct cm_conn *
find_request(const struct cm_table *table, const struct port_msg_cm *in,
             const struct cm_msg *req)
{
    struct cm_conn *conn = cm_table_first_request(table, request_key(in, req));

    while (conn && (conn->active || conn->peer_number != ntohl(req->from)
                    || conn->heard.psn != mask_24(req->psn)
                    || !same(conn->peer, in->peer)
                    || !cm_conn_joins(conn, in->own_gid, in->peer_gid))) {
        conn = conn->next[CM_BY_REQUEST];
    }
    return conn;
}

static void
handle_req(struct cm_table *table, const struct port_msg_cm *in,
           const struct cm_msg *req)
{
    struct cm_conn *conn = find_request(table, in, req);

    if (!conn && !req->to) {
        conn = table->ops->request(table, in, req);
        if (conn && conn->state == CM_REQ_RECEIVED) {
            send_msg(conn, (struct cm_msg) { .kind = CM_MSG_KEEP,
                                             .flags = CM_MSG_FIRST });
        }
    } else if (conn && conn->state == CM_REQ_RECEIVED) {
        send_kind(conn, CM_MSG_KEEP);
    } else if (conn && (conn->state == CM_REP_SENT
                        || conn->sent.kind == CM_MSG_REJ
                        || (conn->datagram
                            && conn->sent.kind == CM_MSG_REP))) {
        send_msg(conn, conn->sent);
    } else if (!conn || conn->state == CM_CLOSED) {
        cm_table_refuse(table, in, req, CM_REJ_CONSUMER, 0);
    }
}

static void
handle_rep(struct cm_conn *conn, const struct cm_msg *rep)
{
    if (conn->state == CM_ESTABLISHED && conn->active) {
        send_kind(conn, CM_MSG_RTU);
    } else if (conn->state == CM_REQ_SENT) {
        hear(conn, rep);
        report(conn, conn->datagram ? CM_CLOSED : CM_REP_RECEIVED,
               (struct cm_event) { .kind = CM_EVENT_REPLY });
    }
}

/* Handles 'msg', which the peer of 'conn' has sent. */
static void
handle_msg(struct cm_conn *conn, const struct cm_msg *msg)
{
    int error = port_cm_is_native(conn->peer) ? (int) ntohl(msg->error) : 0;
    enum cm_state state = conn->state;

    conn->n_failed = 0;
    if (msg->kind == CM_MSG_REP) {
        handle_rep(conn, msg);
    } else if (msg->kind == CM_MSG_REJ && error) {
        end(conn, CM_EVENT_UNREACHABLE, error);
    } else if (msg->kind == CM_MSG_REJ) {
        report(conn, CM_CLOSED,
               (struct cm_event) { .kind = CM_EVENT_REJECTED, .rej = msg });
    } else if (msg->kind == CM_MSG_DREQ) {
        if (state != CM_DREQ_RECEIVED) {
            report(conn, CM_DREQ_RECEIVED,
                   (struct cm_event) { .kind = CM_EVENT_DREQ });
        }
    } else if (msg->kind == CM_MSG_DREP) {
        if (state == CM_DREQ_SENT) {
            end(conn, CM_EVENT_DISCONNECTED, error);
        }
    } else if (state == CM_REP_SENT) {  /* KEEP implies a lost RTU. */
        report(conn, CM_ESTABLISHED,
               (struct cm_event) { .kind = CM_EVENT_ESTABLISHED });
    } else if (state == CM_REQ_SENT && msg->kind == CM_MSG_KEEP) {
        report(conn, state, (struct cm_event) { .kind = CM_EVENT_WAIT });
    }
}

/* Returns true if the sender of 'msg', which came in 'in', is the peer of
 * 'conn'.  The first session that answers a request becomes its peer. */
static bool
is_from_peer(struct cm_conn *conn, const struct port_msg_cm *in,
             const struct cm_msg *msg)
{
    if (conn->state == CM_REQ_SENT && !knows_peer(conn)
        && (msg->kind == CM_MSG_KEEP || msg->kind == CM_MSG_REP
            || msg->kind == CM_MSG_REJ)) {
        memcpy(conn->peer, in->peer, sizeof conn->peer);
        conn->peer_number = ntohl(msg->from);
        list_remove(&conn->peer_node);
        list_push_back(cm_table_by_peer(conn->table, conn->peer),
                       &conn->peer_node);
    }
    return same(conn->peer, in->peer) && conn->peer_number == ntohl(msg->from);
}

/* The agent has returned 'msg', with the number of 'conn', in 'in'. */
static void
handle_failure(struct cm_conn *conn, const struct port_msg_cm *in,
               const struct cm_msg *msg)
{
    /* The answer to a stranger bears the number that the stranger chose, so
     * its return must not count for that connection. */
    bool counts = msg->kind == CM_MSG_REQ ? conn->state == CM_REQ_SENT
                                          : same(conn->peer, in->peer);
    bool has_no_keeps = conn->state == CM_ESTABLISHED
                        && cm_conn_is_redirected(conn);
    bool asks_again = has_no_keeps
                      || (conn->state == CM_ESTABLISHED && in->error == ENOBUFS
                          && !(msg->flags & CM_MSG_SUM));

    if (!counts) {
        return;
    }
    if (asks_again && in->error != ECONNREFUSED
        && !(in->hdr.flags & PORT_CM_NO_PORT)) {
        conn->owes_keep = true;         /* The peer may have ended. */
    } else if (in->error != ENOBUFS
               && (in->error == ECONNREFUSED || !knows_peer(conn)
                   || conn->state == CM_DREQ_SENT || has_no_keeps
                   || ++conn->n_failed >= MAX_FAILED)) {
        end(conn, CM_EVENT_UNREACHABLE, (int) in->error);
    }
}

#define FOR_EACH_BY_PEER(CONN, LIST) \
    LIST_FOR_EACH_SAFE (struct cm_conn, CONN, peer_node, LIST)

static void
handle_gone(struct cm_table *table, const struct port_msg_cm *in)
{
    struct list *its = cm_table_by_peer(table, in->peer);
    struct list *unanswered = cm_table_by_peer(table, nobody);

    FOR_EACH_BY_PEER (conn, its) {
        if (same(conn->peer_gid, in->peer_gid) && same(conn->peer, in->peer)) {
            end(conn, CM_EVENT_GONE, (int) in->error);
        }
    }
    FOR_EACH_BY_PEER (conn, unanswered) {
        if (same(conn->peer_gid, in->peer_gid) && conn->state == CM_REQ_SENT
            && !knows_peer(conn)) {
            send_msg(conn, conn->sent);         /* It may have had the REQ. */
        }
    }
}

static void
handle_resume(struct cm_table *table, const struct port_msg_cm *in)
{
    struct list *its = cm_table_by_peer(table, in->peer);

    FOR_EACH_BY_PEER (conn, its) {
        if (same(conn->peer_gid, in->peer_gid) && same(conn->peer, in->peer)) {
            cm_conn_resume(conn);
        }
    }
}

/* Sums. */

static bool
is_summed(const struct cm_conn *conn, const uint8_t peer[PORT_CM_ID_SIZE],
          const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    return conn->state == CM_ESTABLISHED && same(conn->peer, peer)
           && cm_conn_joins(conn, own_gid, peer_gid);
}

/* Sends one KEEP for 'first' and the other connections with its peer. */
static void
send_sum(struct cm_conn *first)
{
    struct list *list = cm_table_by_peer(first->table, first->peer);
    uint32_t n = 0, sum = 0;

    FOR_EACH_BY_PEER (conn, list) {
        if (is_summed(conn, first->peer, first->own_gid, first->peer_gid)) {
            n++;
            sum += cm_msg_term(conn->number, conn->peer_number);
            conn->n_ticks = 0;
        }
    }
    send_msg(first, (struct cm_msg) { .kind = CM_MSG_KEEP,
                                      .flags = n > 1 ? CM_MSG_SUM : 0,
                                      .qpn = htonl(n), .psn = htonl(sum) });
}

/* Handles the peer's sum, its answer to ours, or the return of either. */
static void
handle_sum(struct cm_table *table, const struct port_msg_cm *in,
           const struct cm_msg *msg)
{
    struct list *list = cm_table_by_peer(table, in->peer);
    bool differs = msg->flags & CM_MSG_SUM_DIFFERS;
    uint32_t n = 0, sum = 0;

    FOR_EACH_BY_PEER (conn, list) {
        if (!is_summed(conn, in->peer, in->own_gid, in->peer_gid)) {
            continue;
        }
        if (in->error) {
            handle_failure(conn, in, msg);
        } else {
            n++;
            sum += cm_msg_term(conn->peer_number, conn->number);
            conn->n_failed = 0;
            conn->owes_keep |= differs;
        }
    }
    if (!in->error && !differs
        && (n != ntohl(msg->qpn) || sum != ntohl(msg->psn))) {
        send_back(table, in, (struct cm_msg) {
            .version = CM_MSG_VERSION, .kind = CM_MSG_KEEP,
            .flags = CM_MSG_SUM_DIFFERS,
            .from = msg->to, .to = msg->from,
        });
    }
}

/* Handles 'in', which the agent has delivered or returned. */
void
cm_table_receive(struct cm_table *table, const struct port_msg_cm *in)
{
    struct cm_msg msg;

    memcpy(&msg, in->data, sizeof msg);
    if (in->hdr.flags & PORT_CM_GONE) {
        handle_gone(table, in);
        return;
    } else if (in->hdr.flags & PORT_CM_RESUME) {
        handle_resume(table, in);
        return;
    } else if (!cm_msg_check(&msg, in->size)) {
        return;
    } else if (msg.kind == CM_MSG_REQ && !in->error) {
        handle_req(table, in, &msg);
        return;
    } else if (msg.kind == CM_MSG_KEEP
               && msg.flags & (CM_MSG_SUM | CM_MSG_SUM_DIFFERS)) {
        handle_sum(table, in, &msg);
        return;
    }

    struct cm_conn *conn = cm_table_find(table,
                                         ntohl(in->error ? msg.from : msg.to));
    bool live = conn && conn->state != CM_CLOSED
                && cm_conn_joins(conn, in->own_gid, in->peer_gid);
    if (in->error) {
        if (live) {
            handle_failure(conn, in, &msg);
        }
    } else if (live && is_from_peer(conn, in, &msg)) {
        handle_msg(conn, &msg);
    } else if (msg.kind != CM_MSG_REJ && msg.kind != CM_MSG_DREP) {
        cm_table_refuse(table, in, &msg, CM_REJ_CONSUMER, 0);
    }
}

/* Time. */

static bool
awaits_answer(const struct cm_conn *conn)
{
    return conn->state == CM_REQ_SENT || conn->state == CM_REP_SENT
           || conn->state == CM_DREQ_SENT;
}

static void
keep(struct cm_conn *conn)
{
    bool is_due = conn->n_ticks % KEEP_TICKS == 0;

    if (is_due && !conn->owes_keep) {
        send_sum(conn);
    } else if (is_due || conn->owes_keep) {
        conn->owes_keep = false;
        send_kind(conn, CM_MSG_KEEP);
    }
}

/* The pause between repeats doubles twice.  It stays for a message that may be
 * in no queue: one that came back undelivered, and a REQ that a listener with
 * a full backlog may have dropped. */
static bool
is_repeat_due(const struct cm_conn *conn, unsigned int n_periods)
{
    unsigned int pause = n_periods < 4 ? 1 : n_periods < 8 ? 2 : 4;

    return conn->n_failed || !knows_peer(conn) || n_periods % pause == 0;
}

/* Repeats the unanswered message of 'conn', once that is a whole tick old, or
 * gives up.  A peer that has acknowledged a request may take its time. */
void
cm_conn_tick(struct cm_conn *conn)
{
    unsigned int period = conn->table->ops->repeat_ticks;

    conn->n_ticks++;
    if (conn->state == CM_ESTABLISHED && !cm_conn_rests(conn)) {
        keep(conn);
    }
    if (!awaits_answer(conn) || conn->n_ticks < 2
        || (conn->n_ticks - 2) % period) {
        return;
    }

    unsigned int n_sent = 1 + (conn->n_ticks - 2) / period;
    if (conn->state == CM_DREQ_SENT && n_sent >= MAX_DREQS) {
        end(conn, CM_EVENT_DISCONNECTED, ETIMEDOUT);
    } else if (!knows_peer(conn) && n_sent >= MAX_REQS) {
        end(conn, CM_EVENT_UNREACHABLE, ETIMEDOUT);
    } else if (is_repeat_due(conn, n_sent)) {
        send_msg(conn, conn->sent);
    }
}

/* Repeats what an agent or a control connection may have lost, and makes
 * 'conn' known to a new agent.  A peer that has ended 'conn' answers a KEEP
 * with a REJ. */
void
cm_conn_resume(struct cm_conn *conn)
{
    if (conn->state == CM_ESTABLISHED) {
        send_kind(conn, CM_MSG_KEEP);
    } else if (awaits_answer(conn)) {
        send_msg(conn, conn->sent);
    }
}
