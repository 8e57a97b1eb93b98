/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_GATEWAY_ROWS_H
#define AGENT_GATEWAY_GATEWAY_ROWS_H 1

/* The table Gateway_Path: the paths of gateways whose VMs are elsewhere.
 * ======================================================================
 *
 * Place: agent/observers.c has the rows written and read.  handover.c and the
 * reports ask for another host's paths.
 *
 * Trust: a row counts only for a gateway of the host that has written it. */

#include <stddef.h>

struct gateway_path;
struct ovsdb_idl;
struct ovsdb_idl_txn;
struct remote_port;

void gateway_rows_sync(struct ovsdb_idl *, struct ovsdb_idl_txn *,
                       const char *host);
void gateway_rows_read(const struct ovsdb_idl *);
size_t gateway_rows_find(const struct remote_port *gateway,
                         struct gateway_path **);

#endif /* agent/gateway/gateway-rows.h */
