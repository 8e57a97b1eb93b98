/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef ATTACH_SOCKETS_H
#define ATTACH_SOCKETS_H 1

/* The endpoint's part in wire/port-msg-socket.h.
 *
 * Place: attach.c.  There is no state, and no call blocks. */

struct port_msg_socket;

int sockets_make(const struct port_msg_socket *, int listener);

#endif /* lib/attach/sockets.h */
