/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_SERVER_CERTIFICATES_H
#define AGENT_CLUSTER_SERVER_CERTIFICATES_H 1

/* The certificates of the database's servers.
 * ===========================================
 *
 * The agent is connected to one server, perhaps for longer than a certificate
 * lasts.  So it fetches the certificate of each "ssl:" server in
 * external_ids:pvrdma-remote now and then (common/expiry.h), and whenever it
 * has connected or read its keys.  A server that is down keeps its last
 * result.
 *
 * Place: cluster.c runs it; the metrics, pvrdma/show and outage.c read it.
 *
 * Life cycle: server_certificates_configure() for each new remote;
 * server_certificates_run() and server_certificates_wait() in each round.
 *
 * Thread-safety: main thread only. */

#include <stddef.h>

struct expiry_chain;

void server_certificates_configure(const char *remote);
void server_certificates_run(bool connected);
void server_certificates_wait(void);

const struct expiry_chain *server_certificates_get(size_t i,
                                                   const char **serverp);
const char *server_certificates_get_problem(void);

#endif /* agent/cluster/server-certificates.h */
