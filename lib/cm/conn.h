/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CM_CONN_H
#define CM_CONN_H 1

/* The state machine of rdma_cm connections.
 * =========================================
 *
 * It speaks wire/cm-msg.h with the other end of each connection.  Messages are
 * lost only while an agent or the way between hosts is away, so it repeats
 * what is unanswered and recognizes what it hears twice.  Its unit of time is
 * the tick, about 2 s.
 *
 * Place: an adapter owns a table, embeds a connection in each of its own
 * objects, and translates for a program (frontend/rdmacm/ucma-conn.c), a
 * guest's MADs (frontend/vm/net/cm-proxy.c) or the host's librdmacm
 * (cm-bridge/bridge-conn.c).  This module does no I/O and allocates nothing.
 *
 * Thread-safety: none; the adapter serializes all calls for a table.
 *
 * Trust: as wire/cm-msg.h. */

#include <stdint.h>

#include "base/list.h"
#include "wire/cm-msg.h"
#include "wire/port-msg-cm.h"

enum cm_state {
    CM_IDLE,
    CM_LISTENING,               /* Set by an adapter; in no table. */
    CM_REQ_SENT,
    CM_REQ_RECEIVED,
    CM_REP_SENT,
    CM_REP_RECEIVED,
    CM_ESTABLISHED,
    CM_DREQ_SENT,
    CM_DREQ_RECEIVED,
    CM_CLOSED,
};

enum cm_index { CM_BY_NUMBER, CM_BY_REQUEST, CM_N_INDEXES };

/* A connection, or the resolution of a UD service.  All zeros is CM_IDLE. */
struct cm_conn {
    /* Its place, which cm_table_add() derives from the rest. */
    struct cm_table *table;     /* NULL: none. */
    struct list node;           /* In the table's 'conns'. */
    struct cm_conn *next[CM_N_INDEXES];         /* In its buckets. */
    struct list peer_node;      /* In one of the table's 'by_peer'. */

    /* The rest is plain data.  This part is fixed by the request. */
    uint32_t number;            /* This end's: not 0, unique in the table. */
    uint32_t request_key;       /* See cm_table_first_request(). */
    uint32_t service;           /* What the request asks for. */
    uint8_t own_gid[16];        /* This end's address. */
    uint8_t peer_gid[16];       /* The other end's. */
    bool active;                /* This end sent the request. */
    bool datagram;              /* It ends with the REP. */

    uint8_t state;              /* enum cm_state. */
    bool owes_keep;             /* At the next tick: a sum was wrong, or its
                                 * KEEP has come back. */
    uint8_t n_failed;           /* Undelivered since the peer was heard. */
    uint32_t n_ticks;           /* Spent in 'state', or since its last sum. */
    struct cm_msg sent;         /* The last REQ, REP, REJ or DREQ. */

    /* Zeros until the other end has named them. */
    uint8_t peer[PORT_CM_ID_SIZE];      /* Its session. */
    uint32_t peer_number;       /* Its 'number'. */
    struct cm_msg heard;        /* Its REQ or REP, each field within range. */
};

/* What the other end, or the lack of one, has done to a connection. */
enum cm_event_kind {
    CM_EVENT_WAIT,              /* It has the REQ and asks for patience. */
    CM_EVENT_REPLY,             /* 'heard' is its REP. */
    CM_EVENT_ESTABLISHED,
    CM_EVENT_DREQ,              /* Answer with cm_conn_finish(). */

    /* These leave the connection closed. */
    CM_EVENT_DISCONNECTED,      /* Our DREQ is answered, or timed out. */
    CM_EVENT_REJECTED,
    CM_EVENT_UNREACHABLE,
    CM_EVENT_GONE,              /* Its session has ended; also if closed. */
};

struct cm_event {
    enum cm_event_kind kind;
    enum cm_state was;          /* The state before. */
    int error;                  /* A positive errno, or 0. */
    const struct cm_msg *rej;   /* CM_EVENT_REJECTED: the message. */
};

struct cm_ops {
    /* Sends a message as cm_send() does. */
    void (*send)(struct cm_table *, struct port_msg_cm *);

    /* A new REQ 'msg' has come in 'in'.  Returns the connection that it has
     * passed to cm_conn_admit().  Returns NULL after cm_table_refuse(), or to
     * have the peer ask again. */
    struct cm_conn *(*request)(struct cm_table *, const struct port_msg_cm *in,
                               const struct cm_msg *msg);

    /* May call any function for the connection, and may remove and free it. */
    void (*event)(struct cm_conn *, const struct cm_event *);

    /* Between two repeats of a message; it scales the time-outs too. */
    unsigned int repeat_ticks;
};

#define CM_N_BUCKETS 256

struct cm_table {
    const struct cm_ops *ops;   /* The adapter. */
    struct list conns;          /* Contains "struct cm_conn"s, oldest first. */
    uint32_t n_conns;           /* Length of 'conns'. */
    uint32_t n_expecting;       /* Those with cm_expects_channel(). */
    uint32_t last_number;       /* Of cm_table_new_number(). */
    struct cm_conn *buckets[CM_N_INDEXES][CM_N_BUCKETS];
    struct list by_peer[CM_N_BUCKETS];
};

/* Runs CONN over the connections of TABLE.  The body may remove CONN. */
#define CM_TABLE_FOR_EACH(CONN, TABLE) \
    LIST_FOR_EACH_SAFE (struct cm_conn, CONN, node, &(TABLE)->conns)

/* table.c */
void cm_table_init(struct cm_table *, const struct cm_ops *);
uint32_t cm_table_new_number(struct cm_table *);
void cm_table_add(struct cm_table *, struct cm_conn *);
void cm_table_remove(struct cm_conn *);
struct cm_conn *cm_table_find(const struct cm_table *, uint32_t number);
struct cm_conn *cm_table_first_request(const struct cm_table *, uint32_t key);
struct list *cm_table_by_peer(struct cm_table *,
                              const uint8_t peer[PORT_CM_ID_SIZE]);

/* conn.c: what this end says. */
void cm_conn_request(struct cm_table *, struct cm_conn *,
                     const struct cm_msg *req);
void cm_conn_admit(struct cm_table *, struct cm_conn *, uint32_t number,
                   const struct port_msg_cm *in, const struct cm_msg *req);
void cm_conn_reply(struct cm_conn *, const struct cm_msg *rep);
void cm_conn_confirm(struct cm_conn *);
void cm_conn_reject(struct cm_conn *, const struct cm_msg *rej);
void cm_conn_disconnect(struct cm_conn *);
void cm_conn_finish(struct cm_conn *, int error);
void cm_conn_enter(struct cm_conn *, enum cm_state);
void cm_table_refuse(struct cm_table *, const struct port_msg_cm *in,
                     const struct cm_msg *, enum cm_reason, int error);

/* conn.c: what happens to it. */
void cm_table_receive(struct cm_table *, const struct port_msg_cm *);
void cm_conn_tick(struct cm_conn *);
void cm_conn_resume(struct cm_conn *);

bool cm_conn_joins(const struct cm_conn *, const uint8_t own_gid[16],
                   const uint8_t peer_gid[16]);

/* Is the passive end of 'conn' a gateway? */
static inline bool
cm_conn_is_redirected(const struct cm_conn *conn)
{
    return (conn->active ? conn->sent.flags : conn->heard.flags)
           & CM_MSG_REDIRECTED;
}

/* Does 'conn' need no cm_conn_tick() for now?  See CM_MSG_REDIRECTED. */
static inline bool
cm_conn_rests(const struct cm_conn *conn)
{
    return conn->state == CM_ESTABLISHED && cm_conn_is_redirected(conn)
           && !conn->owes_keep;
}

/* Is a connection in 'state' being set up? */
static inline bool
cm_is_connecting(enum cm_state state)
{
    return state >= CM_REQ_SENT && state <= CM_REP_RECEIVED;
}

/* May a channel be about to arrive for a connection in 'state'? */
static inline bool
cm_expects_channel(enum cm_state state)
{
    return cm_is_connecting(state) && state != CM_REQ_RECEIVED;
}

#endif /* lib/cm/conn.h */
