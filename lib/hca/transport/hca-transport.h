/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_TRANSPORT_HCA_TRANSPORT_H
#define HCA_TRANSPORT_HCA_TRANSPORT_H 1

/* An adapter as the transport of a tcp channel's lane.
 * ====================================================
 *
 * On the agent's word (wire/port-msg-transport.h) an endpoint connects QPs to
 * its peer's, sends a probe, and may then put an hca-lane.h in the place of
 * the lane's TCP transport.  The TCP stream stays open, and idle.
 *
 *     MADE --> CONNECTING --> PROBING --> SWITCHING --> CARRIES
 *                                |
 *                                +------> PROVED
 *
 * Any state can end.  From SWITCHING on, that breaks the lane's stream, and
 * the core repeats its requests on the next one.
 *
 * Place: an engine (verbs/engine.h).  path/channel.c and the progress thread
 * call the functions below.
 *
 * Thread-safety: the caller holds the device's mutex and no lane. */

struct channel;
struct device;
struct port_msg_transport;

extern const struct engine hca_transport_engine;

void hca_transport_handle(void *device, const struct port_msg_transport *);
void hca_transport_end(struct channel *, unsigned int lane);
void hca_transport_tell_again(struct device *);

bool hca_transport_handle_event(void *epoll_ptr);
int hca_transport_timeout_ms(const struct device *);

#endif /* lib/hca/transport/hca-transport.h */
