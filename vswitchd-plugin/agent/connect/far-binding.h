/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_BINDING_H
#define AGENT_FAR_BINDING_H 1

/* What agents say to each other of the binding of two QPs to a channel: the
 * messages of far-wish.h and far-move.h have one form.  Of an end
 * the other host learns, although the connection may be lost meanwhile. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/util/ticket.h"
#include "openvswitch/json.h"

struct channel;
struct wish;

void far_binding_send(const struct wish *, const char *method,
                      const struct channel *, const char *reason);
void far_binding_send_for(const struct wish *, const char *method,
                          const struct channel *, uint32_t number);
void far_binding_refute(const char *host, const uint8_t uuid[TICKET_ID_SIZE],
                        uint32_t qpn, uint32_t far_qpn);
void far_binding_send_await(const char *host,
                            const uint8_t uuid[TICKET_ID_SIZE], uint32_t qpn,
                            uint32_t far_qpn);
void far_binding_send_end(const char *host, const char *method,
                          const struct channel *, struct json *params);
void far_binding_send_close(const struct channel *, const char *reason,
                            bool peer_gone);
void far_binding_host_up(const char *host);
void far_binding_clear(void);

/* Handles a message about the binding of one of our wishes to a channel. */
typedef void far_binding_handler(struct wish *, struct channel *,
                                 const struct json *params);
struct wish *far_binding_find(const struct channel *, const struct json *);

#endif /* agent/connect/far-binding.h */
