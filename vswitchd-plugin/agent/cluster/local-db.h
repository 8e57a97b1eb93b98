/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_LOCAL_DB_H
#define AGENT_LOCAL_DB_H 1

/* A host's own Pvrdma database, served by the local ovsdb-server.
 * ===============================================================
 *
 * "pvrdma-ctl init-local" makes its file and has it served; ovsdb-server
 * forgets it when it restarts, and then the agent asks for it again, by the
 * server's control socket.  It never makes a file.  If the served schema is
 * older than the agent's, the agent has that command convert it.
 *
 * Place: agent/cluster/cluster.c calls it in each round.
 *
 * Thread-safety: one thread.  Nothing here waits for an answer.
 *
 * Trust: the server is the host's own. */

#include <stdbool.h>

bool local_db_run(const char *remote, bool connected);
void local_db_convert(void);
void local_db_wait(const char *remote, bool connected);
void local_db_destroy(void);

#endif /* agent/cluster/local-db.h */
