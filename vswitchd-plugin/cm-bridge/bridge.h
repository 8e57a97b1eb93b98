/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CM_BRIDGE_BRIDGE_H
#define CM_BRIDGE_BRIDGE_H 1

/* The bridge between a port's rdma_cm and the host's.
 * ===================================================
 *
 * The host's kernel owns QP 1 of an uplink, so only it can talk to the
 * connection manager of a native endpoint.  The bridge ends the protocol of
 * wire/cm-msg.h as a session would, and makes each connection again with
 * librdmacm, for a QP that it never sees.
 *
 *     session -- agent -- ovs-pvrdma-cm.c --> bridge-conn.c   -- librdmacm
 *                                         '-> bridge-listen.c -- librdmacm
 *
 * Place: one process for each port that needs it; agent/cm/bridge-link.h
 * starts it.  The agent decides who may connect.
 *
 * Thread-safety: one thread.
 *
 * Trust: see bridge-msg.h.  The process has no capabilities. */

#include <rdma/rdma_cma.h>
#include <stdint.h>

#include "base/list.h"
#include "cm-bridge/bridge-msg.h"
#include "cm/conn.h"

/* A session of the port. */
struct bridge_session {
    struct list node;           /* In the list of all. */
    uint8_t name[PORT_CM_ID_SIZE];      /* As in port_msg_cm. */
    int pidfd;                  /* Of its process. */
    struct cm_table table;      /* Owned by bridge-conn.c. */
};

/* ovs-pvrdma-cm.c */
extern struct bridge_config bridge_config;
void bridge_send(enum bridge_msg_type, const struct port_msg_cm *);
void bridge_note(const char *format, ...)
    __attribute__((format(printf, 1, 2)));
void bridge_want_tick(void);

/* bridge-id.c */
union bridge_addr {
    struct sockaddr sa;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
};

extern struct rdma_event_channel *bridge_channel;
const struct bridge_gid *bridge_find_gid(const uint8_t raw[16]);
void bridge_addr_from_gid(union bridge_addr *, const uint8_t gid[16],
                          uint16_t port, const uint8_t own_gid[16]);
void bridge_addr_to_gid(const struct sockaddr *, uint8_t gid[16]);
bool bridge_carries(uint32_t service);
int bridge_id_create(uint32_t service, void *context, struct rdma_cm_id **);
int bridge_id_bind(struct rdma_cm_id *, const uint8_t gid[16], uint16_t port);

/* bridge-listen.c */
int bridge_listen(struct bridge_session *, uint32_t service);
void bridge_unlisten(const struct bridge_session *, uint32_t service);
void bridge_listen_refresh(void);
void bridge_listen_handle_request(const struct rdma_cm_event *);

/* bridge-conn.c */
void bridge_conn_init(struct bridge_session *);
void bridge_conn_handle_request(struct bridge_session *, uint32_t service,
                                const struct rdma_cm_event *);
void bridge_conn_handle_event(const struct rdma_cm_event *);
void bridge_conn_handle_msg(struct bridge_session *, struct port_msg_cm *);
void bridge_conn_end_all(struct bridge_session *, const uint8_t gid[16]);
void bridge_conn_repeat(struct bridge_session *, bool new_agent);

#endif /* cm-bridge/bridge.h */
