/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_CONTROL_SOCKET_H
#define COMMON_CONTROL_SOCKET_H 1

/* The control socket of another daemon of this host.
 * ==================================================
 *
 * It is found as ovs-appctl finds it, by the daemon's pidfile in the run
 * directory.  The file's text counts and not its lock, so the daemon may be in
 * another container.  Nothing here blocks. */

struct jsonrpc;

char *control_socket_open(const char *daemon, struct jsonrpc **);

#endif /* common/control-socket.h */
