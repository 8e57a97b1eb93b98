/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef ENDPOINT_ROCE_SESSION_H
#define ENDPOINT_ROCE_SESSION_H 1

/* The endpoint's side of wire/port-msg-roce.h.
 *
 * Place: session.c calls the first three with the device's mutex held.  The
 * front end calls the last, without it. */

#include <stdint.h>

struct channel;
struct device;
struct port_msg_roce_link;

void roce_session_greeted(struct device *);
void roce_session_refused(struct device *, struct channel *);
void roce_session_handle_link(void *device, const struct port_msg_roce_link *);

void roce_session_report_denied(struct device *, const uint8_t gid[16]);

#endif /* lib/endpoint/roce-session.h */
