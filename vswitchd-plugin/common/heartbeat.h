/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_HEARTBEAT_H
#define COMMON_HEARTBEAT_H 1

/* What agents and pvrdma-ctl write about a host's heartbeat.
 * ==========================================================
 *
 * Host_Private:alive_at is a time of the host's own wall clock, so a reader
 * cannot tell its age.  Two things in the database do not depend on clocks:
 *
 *   - The question.  pvrdma-ctl writes HEARTBEAT_ASKED into Host_Private:cfg.
 *     A running agent of any release restores its own value at once.
 *
 *   - Reports of witnesses, in their Host:features.  A witness times another
 *     host's heartbeat on its own monotonic clock.  A report names the value
 *     of alive_at, and is void once that has changed.
 *
 * Place: the observers of host-verdict.h. */

/* Between two heartbeats, give or take a fifth. */
#define HEARTBEAT_MS 60000

/* A host that has promised fast heartbeats is reported overdue after this
 * long without one. */
#define HEARTBEAT_OVERDUE_MS 15000

/* A host without a heartbeat for this long is reported dead. */
#define HEARTBEAT_DEAD_MS 150000

/* Values of Host_Private:cfg.  Those of agents are not negative. */
#define HEARTBEAT_ASKED (-1)
#define HEARTBEAT_UNANSWERED (-2)       /* Nobody needs to wait again. */

/* Keys of Host:features.  The name of the watched host follows a slash. */
#define HEARTBEAT_WITNESS "witness"     /* "true": the agent reports. */
#define HEARTBEAT_DEAD "dead/"          /* "ALIVE_AT": unchanged for
                                         * HEARTBEAT_DEAD_MS. */
#define HEARTBEAT_LATE "late/"          /* "ALIVE_AT SECONDS": its age when a
                                         * question got no answer. */

#endif /* common/heartbeat.h */
