/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_SNAPSHOT_H
#define AGENT_REPORT_SNAPSHOT_H 1

/* Long listings, written by a child process.
 * ==========================================
 *
 * A listing of 20,000 QPs takes a second and 100 MB.  A child has the agent's
 * state of one moment, so its listing is consistent while the main loop goes
 * on, and its memory is returned.  What the writer changes is lost.
 *
 * Place: commands.c. */

struct unixctl_conn;

/* Returns the text of a reply, malloc()ed. */
typedef char *snapshot_writer(const void *aux);

void snapshot_reply(struct unixctl_conn *, snapshot_writer *, const void *aux);

#endif /* agent/report/snapshot.h */
