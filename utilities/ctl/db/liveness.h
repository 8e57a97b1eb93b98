/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DB_LIVENESS_H
#define CTL_DB_LIVENESS_H 1

/* Whether hosts are alive.
 * ========================
 *
 * The age of a heartbeat by this machine's clock may be wrong by any amount,
 * so it only makes a host suspect (common/host-verdict.h).  This module asks
 * each suspect host through the database (common/heartbeat.h).  A caller that
 * may not write the question connects to the agent's control port instead.
 * For the guard, the question also asks for the host's connections.
 *
 * Place: pvrdma-ctl.c and the doctor call liveness_ask() outside transactions,
 * before they use the verdicts.
 *
 * Trust: any host can write reports.  A false one causes a question, or keeps
 * a silent host alive until an honest witness reports it. */

#include <stdint.h>

/* How long an agent may take to answer. */
#define LIVENESS_ANSWER_MS 5000

struct ovsdb_idl;
struct pvrec_host_private;

bool liveness_doubt(const char *name);
bool liveness_has_new_doubts(void);
void liveness_ask(struct ovsdb_idl *, int timeout_ms);

void liveness_want_connections(void);
bool liveness_ask_for_use(const char *host);
const char *liveness_why_unreported(const struct pvrec_host_private *);

bool liveness_is_current(const char *host);
int64_t liveness_get_age_ms(const char *host);
int64_t liveness_get_skew_ms(const char *host);

#endif /* ctl/db/liveness.h */
