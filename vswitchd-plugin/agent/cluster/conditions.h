/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONDITIONS_H
#define AGENT_CONDITIONS_H 1

/* Limits what the database server sends to what concerns this host: its own
 * rows, and those of its switches.
 *
 * The IDL gets one change at a time.  That of Open vSwitch 3.1 aborts if a
 * second change is waiting when a server resigns and then answers the first.
 *
 * Place: agent/cluster/cluster.c. */

struct ovsdb_idl;
struct ovsdb_idl_condition;
struct sset;

/* Adds the switches that concern 'host', and a clause for each other host
 * whose heartbeat does. */
typedef void conditions_interests(struct ovsdb_idl *, const char *host,
                                  struct sset *switches,
                                  struct ovsdb_idl_condition *host_private);

unsigned int conditions_update(struct ovsdb_idl *, const char *host, bool all,
                               conditions_interests *);
void conditions_clear(void);

#endif /* agent/cluster/conditions.h */
