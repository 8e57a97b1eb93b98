/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_TUNNEL_SOCKET_H
#define AGENT_TUNNEL_SOCKET_H 1

/* Sockets of the streams between hosts.
 *
 * Place: agent/peer/tunnel.c makes streams of them. */

#include <stdbool.h>
#include <sys/socket.h>

void tunnel_socket_set_options(int fd);
int tunnel_socket_dial(const struct sockaddr_storage *target, bool is_narrow);

#endif /* vswitchd-plugin/agent/peer/tunnel-socket.h */
