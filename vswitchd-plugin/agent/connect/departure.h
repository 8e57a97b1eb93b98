/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONNECT_DEPARTURE_H
#define AGENT_CONNECT_DEPARTURE_H 1

/* Channels to other hosts whose VM goes on in another session.
 * ============================================================
 *
 * The peer's agent may miss the "await" of each QP.  So the VM's agent closes
 * the channel with "travels", and remembers that for as long as a VM may
 * travel.  It repeats the "close" on a new control connection, and answers
 * each later question about the channel.  The peer's agent then makes all QPs
 * of the channel wait.
 *
 * far-wish.c covers the loss of this record, by the wishes of the VM's next
 * session.
 *
 * Place: observers.c reports ended channels, and far.c brings the messages. */

#include "agent/channel/far-channel.h"

/* The VM's host. */
bool departure_close(const struct channel *, const char *reason);
bool departure_answer(const char *host, const char *method,
                      const struct json *params);
void departure_host_up(const char *host);
void departure_clear(void);

/* The peer's host. */
far_channel_handler departure_handle_close;

#endif /* agent/connect/departure.h */
