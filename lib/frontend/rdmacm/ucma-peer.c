/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Connections: what their other ends say.  See wire/cm-msg.h.
 *
 * Nothing is lost between two live endpoints but when an agent or the way
 * between hosts goes; so what is not answered is said again after a while, by
 * ucma_say_again(), and whoever hears it twice knows that. */

#include "ucma.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* A connection says that it is there at each such look at it. */
#define KEEP_LOOKS 8

/* So many messages in a row may not arrive while a host is away, or REQs have
 * no answer... */
#define MAX_FAILED 15

/* ...but so often is a DREQ said, and then it is good. */
#define MAX_DREQS 4

/* Why there is no QP number for datagrams (IBTA 16.8.4.2). */
#define SIDR_UNSUPPORTED 1
#define SIDR_REJECT 2

static void
post(struct ucma_id *id, enum ucma_event_type event, int status)
{
    ucma_event_post(ucma_event_new(id, event, status));
}

/* Is the endpoint that sent 'in' to 'port' the other end of 'id'? */
static bool
is_from_peer(const struct ucma_id *id, const struct ucma_port *port,
             const struct port_msg_cm *in)
{
    return id->port == port && !memcmp(id->dgid, in->peer_gid, sizeof id->dgid)
           && !memcmp(id->peer, in->peer, sizeof id->peer);
}

/* Returns the id that the REQ 'msg' made when it came before, or NULL. */
static struct ucma_id *
find_request(const struct ucma_port *port, const struct port_msg_cm *in,
             const struct cm_msg *msg)
{
    struct list *all = ucma_id_all();

    LIST_FOR_EACH (struct ucma_id, id, node, all) {
        if (id->heard.kind == CM_MSG_REQ && id->heard.from == msg->from
            && id->heard.psn == msg->psn && is_from_peer(id, port, in)) {
            return id;
        }
    }
    return NULL;
}

/* Answers 'msg', which came as 'in', for an id that is not there, or not any
 * more. */
static void
answer(struct ucma_port *port, const struct port_msg_cm *in,
       const struct cm_msg *msg, enum cm_msg_kind kind, uint8_t reason)
{
    struct port_msg_cm out = *in;
    struct cm_msg back = { .version = CM_MSG_VERSION, .kind = kind,
                           .reason = reason, .from = msg->to,
                           .to = msg->from };

    out.service = 0;
    out.size = sizeof back;
    memcpy(out.data, &back, sizeof back);
    ucma_say(port, &out);
}

/* Notes what the other end of 'id' says of itself: 'msg', which came as
 * 'in'. */
static void
hear(struct ucma_id *id, const struct port_msg_cm *in,
     const struct cm_msg *msg)
{
    memcpy(id->peer, in->peer, sizeof id->peer);
    id->heard = *msg;
    id->heard.retry_count = msg->kind == CM_MSG_REQ
                            ? ucma_clamp_retries(msg->retry_count) : 0;
    id->heard.rnr_retry_count = ucma_clamp_retries(msg->rnr_retry_count);
    id->responder_resources = msg->initiator_depth;
    id->initiator_depth = msg->responder_resources;
    if (msg->kind == CM_MSG_REQ) {
        id->retry_count = id->heard.retry_count;
        id->path_timeout = msg->ack_timeout && msg->ack_timeout <= 31
                           ? msg->ack_timeout : UCMA_ACK_TIMEOUT;
        id->traffic_class = msg->traffic_class;
    }
    if (port_cm_is_native(in->peer) && !ucma_is_datagram(id)) {
        id->psn = ntohl(msg->send_psn);
        id->traffic_class = msg->traffic_class;
    }
}

/* Is 'id' no connection any more? */
static bool
is_over(const struct ucma_id *id)
{
    return id->state == UCMA_CLOSED && !ucma_is_datagram(id);
}

/* A listener without a QP type takes every type that there is. */
static bool
takes_qp_type(const struct ucma_id *listener, uint8_t qp_type)
{
    return listener->qp_type
           ? listener->qp_type == qp_type
           : qp_type >= IBV_QPT_RC && qp_type <= IBV_QPT_UD;
}

static void
handle_req(struct ucma_port *port, const struct port_msg_cm *in,
           const struct cm_msg *msg)
{
    bool any_listener;
    struct ucma_id *listener = ucma_find_listener(port, in, &any_listener);
    struct ucma_id *id = find_request(port, in, msg);

    if (id) {                           /* What was it answered? */
        if (is_over(id) && id->sent.kind != CM_MSG_REJ) {
            answer(port, in, msg, CM_MSG_REJ, REJ_CONSUMER);
        } else if (id->sent.kind == CM_MSG_REP
                   || id->sent.kind == CM_MSG_REJ) {
            ucma_send(id, &id->sent);
        }
        return;
    } else if (msg->to) {               /* That is gone. */
        answer(port, in, msg, CM_MSG_REJ, REJ_CONSUMER);
        return;
    } else if (!listener || !takes_qp_type(listener, msg->qp_type)) {
        answer(port, in, msg, CM_MSG_REJ,
               any_listener ? REJ_CONSUMER : REJ_INVALID_SERVICE_ID);
        return;
    }
    if (listener->n_requests < listener->backlog) {
        id = ucma_id_new(listener->channel, 0, listener->port_space,
                         msg->qp_type);
    }
    /* It counts for the listener, and brings the new id. */
    struct ucma_event *event
        = id ? ucma_event_new(listener, UCMA_CONNECT_REQUEST, 0)
             : NULL;
    if (!event) {
        if (id) {
            ucma_id_destroy(id);
        }
        return;                         /* It asks again, as with the
                                         * kernel. */
    }
    listener->n_requests++;
    event->request = id;
    event->resp.id = id->number;
    id->state = UCMA_REQ_RECEIVED;
    id->port = port;
    memcpy(id->sgid, in->own_gid, sizeof id->sgid);
    memcpy(id->dgid, in->peer_gid, sizeof id->dgid);
    ucma_addr_from_gid(&id->src, in->own_gid, ucma_addr_port(&listener->src));
    ucma_addr_from_gid(&id->dst, in->peer_gid, msg->port);
    id->resolved = id->routed = true;
    hear(id, in, msg);
    ucma_post_heard(event, id);
    /* The program may take its time, and listen no longer. */
    ucma_send_kind(id, CM_MSG_KEEP);
}

static void
handle_rep(struct ucma_id *id, const struct port_msg_cm *in,
           const struct cm_msg *msg)
{
    bool over = ucma_is_datagram(id);

    if (id->state == UCMA_ESTABLISHED) {
        ucma_send_kind(id, CM_MSG_RTU);         /* It has not heard. */
    } else if (id->state == UCMA_REQ_SENT) {
        hear(id, in, msg);
        id->state = over ? UCMA_CLOSED : UCMA_REP_RECEIVED;
        ucma_post_heard(ucma_event_new(id, over ? UCMA_CONNECTED
                                                : UCMA_CONNECT_RESPONSE, 0),
                        id);
    }
}

/* The other end of 'id' is there. */
static void
handle_keep(struct ucma_id *id, const struct port_msg_cm *in,
            const struct cm_msg *msg)
{
    if (id->state == UCMA_REQ_SENT) {
        /* It thinks.  From now on we speak to it, not to who listens. */
        memcpy(id->peer, in->peer, sizeof id->peer);
        id->heard.from = msg->from;
    } else {
        ucma_established(id);
    }
}

/* 'id' is no connection, or no more; 'event' and 'status' tell why if it was
 * about to become one.  'rej' is the peer's REJ, or NULL. */
static void
end(struct ucma_id *id, enum ucma_event_type event, int status,
    const struct cm_msg *rej)
{
    if (event == UCMA_REJECTED && ucma_is_datagram(id)) {
        event = UCMA_UNREACHABLE;
        status = status == REJ_INVALID_SERVICE_ID ? SIDR_UNSUPPORTED
                                                  : SIDR_REJECT;
    }
    switch (id->state) {
    case UCMA_REQ_SENT:
    case UCMA_REP_RECEIVED:
    case UCMA_REP_SENT:
        id->state = UCMA_CLOSED;
        ucma_post_refusal(id, event, status, rej);
        break;
    case UCMA_ESTABLISHED:
    case UCMA_DREQ_SENT:
        id->state = UCMA_CLOSED;
        id->timewait = id->fresh = true;
        post(id, UCMA_DISCONNECTED, event == UCMA_DISCONNECTED ? status : 0);
        break;
    case UCMA_REQ_RECEIVED:
        id->state = UCMA_CLOSED;        /* Who accepts it finds out. */
        break;
    default:
        break;
    }
}

/* The endpoint that sent 'in' is no more. */
static void
handle_gone(const struct ucma_port *port, const struct port_msg_cm *in)
{
    static const uint8_t nobody[PORT_CM_ID_SIZE];
    struct list *all = ucma_id_all();

    LIST_FOR_EACH (struct ucma_id, id, node, all) {
        if (is_from_peer(id, port, in) && in->error == ENODEV) {
            id->state = UCMA_CLOSED;
            if (id->uid) {      /* The kernel, too, omits unaccepted ids. */
                post(id, UCMA_DEVICE_REMOVAL, 0);
            }
        } else if (is_from_peer(id, port, in)) {
            end(id, UCMA_REJECTED, REJ_CONSUMER, NULL);
        } else if (id->port == port && id->state == UCMA_REQ_SENT
                   && !memcmp(id->dgid, in->peer_gid, sizeof id->dgid)
                   && !memcmp(id->peer, nobody, sizeof nobody)) {
            ucma_send(id, &id->sent);   /* It may have had our REQ. */
        }
    }
}

/* Says again to the other ends of the connections of 'port' what they have not
 * answered; and, now and then, and to a new agent, that the others are there.
 * Returns true if it is to be called again after a while. */
bool
ucma_say_again(struct ucma_port *port, bool new_agent)
{
    bool keep = new_agent || ++port->n_looks % KEEP_LOOKS == 0;
    struct list *all = ucma_id_all();
    bool any = false;

    LIST_FOR_EACH (struct ucma_id, id, node, all) {
        bool waits = id->state == UCMA_REQ_SENT || id->state == UCMA_REP_SENT
                     || id->state == UCMA_DREQ_SENT;
        if (id->port != port
            || (!waits && id->state != UCMA_ESTABLISHED && !id->timewait)) {
            continue;
        }
        bool fresh = id->fresh;
        any = true;
        id->fresh = false;
        if (id->timewait) {
            /* As in the kernel, the wait begins when both ends have
             * disconnected.  It lasts one whole interval between looks. */
            if (id->disconnects && !fresh) {
                ucma_exit_timewait(id);
            }
        } else if (waits && (new_agent || !fresh)) {
            if (id->state == UCMA_DREQ_SENT && ++id->n_failed == MAX_DREQS) {
                end(id, UCMA_DISCONNECTED, -ETIMEDOUT, NULL);
                continue;
            } else if (id->state == UCMA_REQ_SENT && !id->heard.from
                       && ++id->n_failed == MAX_FAILED) {
                end(id, UCMA_UNREACHABLE, -ETIMEDOUT, NULL);
                continue;
            }
            ucma_send(id, &id->sent);
        } else if (!waits && keep) {
            ucma_send_kind(id, CM_MSG_KEEP);
        }
    }
    return any;
}

/* 'msg', which we sent as 'in', could not be delivered. */
static void
handle_failure(struct ucma_id *id, const struct port_msg_cm *in,
               const struct cm_msg *msg)
{
    bool asked = id->state == UCMA_REQ_SENT;
    bool heard = id->heard.from != 0;   /* It thinks, at the least. */

    if (in->error == ENOBUFS            /* Another time, perhaps. */
        || (msg->kind == CM_MSG_REQ && !asked)) {
        return;
    }
    if (asked && in->error == ECONNREFUSED) {
        end(id, UCMA_REJECTED, REJ_INVALID_SERVICE_ID, NULL);
    } else if (!heard || in->error == ECONNREFUSED
               || id->state == UCMA_DREQ_SENT
               || ++id->n_failed == MAX_FAILED) {
        end(id, UCMA_UNREACHABLE, -(int) in->error, NULL);
    }
}

/* 'msg' came as 'in' for no id of ours, or not from its other end. */
static void
handle_stray(struct ucma_port *port, const struct port_msg_cm *in,
             const struct cm_msg *msg)
{
    if (in->error) {
        return;
    } else if (msg->kind == CM_MSG_DREQ) {
        answer(port, in, msg, CM_MSG_DREP, 0);
    } else if (msg->kind == CM_MSG_REP || msg->kind == CM_MSG_RTU
               || msg->kind == CM_MSG_KEEP) {
        answer(port, in, msg, CM_MSG_REJ, REJ_CONSUMER);
    }
}

/* Handles 'in', which came for 'port'. */
void
ucma_handle(struct ucma_port *port, const struct port_msg_cm *in)
{
    struct cm_msg msg;

    if (in->hdr.flags & PORT_CM_GONE) {
        handle_gone(port, in);
        return;
    }
    memcpy(&msg, in->data, sizeof msg);
    if (!cm_msg_check(&msg, in->size)) {
        return;
    } else if (msg.kind == CM_MSG_REQ && !in->error) {
        handle_req(port, in, &msg);
        return;
    }

    struct ucma_id *id = ucma_id_find(ntohl(in->error ? msg.from : msg.to));
    bool known = id && id->heard.kind && is_from_peer(id, port, in)
                 && id->heard.from == msg.from;
    bool asked = id && id->state == UCMA_REQ_SENT && id->port == port
                 && !memcmp(id->dgid, in->peer_gid, sizeof id->dgid);
    if (in->error && id && id->port == port
        && !memcmp(id->dgid, in->peer_gid, sizeof id->dgid)) {
        handle_failure(id, in, &msg);
        return;
    } else if (in->error || (!known && !asked)) {
        handle_stray(port, in, &msg);
        return;
    }
    if (is_over(id) && msg.kind != CM_MSG_REJ) {
        handle_stray(port, in, &msg);
        return;
    }
    int error = port_cm_is_native(in->peer) ? (int) ntohl(msg.error) : 0;
    id->n_failed = 0;
    switch (msg.kind) {
    case CM_MSG_REP:
        handle_rep(id, in, &msg);
        break;
    case CM_MSG_REJ:
        if (error) {
            end(id, UCMA_UNREACHABLE, -error, NULL);
        } else {
            end(id, UCMA_REJECTED, msg.reason, &msg);
        }
        break;
    case CM_MSG_KEEP:
        handle_keep(id, in, &msg);
        break;
    case CM_MSG_RTU:
        ucma_established(id);
        break;
    case CM_MSG_DREQ:
        ucma_send_kind(id, CM_MSG_DREP);
        ucma_established(id);
        end(id, UCMA_DISCONNECTED, 0, NULL);
        break;
    case CM_MSG_DREP:
        if (id->state == UCMA_DREQ_SENT) {
            end(id, UCMA_DISCONNECTED, -error, NULL);
        }
        break;
    default:
        break;
    }
}
