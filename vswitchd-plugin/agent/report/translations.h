/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_TRANSLATIONS_H
#define AGENT_TRANSLATIONS_H 1

/* Which number a guest's QP has on the device that carries it.
 * ============================================================
 *
 * Guests see numbers of their port's namespace; on path hca the wire carries
 * the device's.  Who needs a translation is told of it by the channel that it
 * is for (agent/channel/far-hca.h); here is what operators see: pvrdma/ids and
 * Interface:status, and the table Translation, of which a host fills no more
 * than TRANSLATIONS_MAX rows.  All have the entries of qp-ids.h.
 *
 * Place: report.c and agent/cluster/cluster-rows.c ask; the main loop runs it.
 *
 * Life cycle: translations_run() and translations_wait() in each round.  What
 * changes is written once a second at most. */

#include <stdbool.h>
#include <stddef.h>

#define TRANSLATIONS_MAX 256

struct json;
struct ovsdb_idl;
struct ovsdb_idl_txn;
struct port;

bool translations_run(void);
void translations_wait(void);
void translations_sync(struct ovsdb_idl *, struct ovsdb_idl_txn *,
                       const char *host);
void translations_report(const struct port *, struct json *object);
void translations_put_status(const struct port *, struct json *status);

#endif /* agent/report/translations.h */
