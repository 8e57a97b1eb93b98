/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CM_H
#define AGENT_CM_H 1

/* Connection messages.
 * ====================
 *
 * Carries what programs say to each other by rdma_cm, from session to session
 * and from host to host, along any path that the switch allows their ports;
 * see wire/port-msg-cm.h.  Keeps who takes part, which services are to be had
 * at a port, and who has exchanged messages with whom: a session that ends is
 * gone for its partners, too, who may have nothing else by which to know.
 * When a control connection breaks or returns, sessions ask their partners on
 * that host what they have missed (PORT_CM_RESUME).
 *
 * Place: agent/handlers.c and agent/far.c bring messages.  The main loop runs
 * it after the gateways.
 *
 * Trust: a guest speaks by GIDs of its own port alone, and a host for ports
 * that it holds; the sender's endpoint is taken from what the session said of
 * itself.  What is inside is the endpoints' to check. */

#include <stdbool.h>

#include "openvswitch/json.h"

struct port_msg_hdr;
struct session;

void cm_handle_listen(struct session *, const struct port_msg_hdr *,
                      int fds[]);
void cm_handle_lookup(struct session *, const struct port_msg_hdr *,
                      int fds[]);
void cm_handle_message(struct session *, const struct port_msg_hdr *,
                       int fds[]);
void cm_session_gone(struct session *);

struct json *cm_services_to_json(const struct session *);

void cm_handle_far(const char *host, const struct json *params);
void cm_handle_failed(const char *host, const struct json *params);
void cm_host_up(const char *host);
void cm_host_down(const char *host);
void cm_recheck(void);
void cm_run(bool has_new_gateway);
void cm_wait(void);

#endif /* agent/cm/cm.h */
