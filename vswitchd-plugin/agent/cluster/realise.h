/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CLUSTER_REALISE_H
#define AGENT_CLUSTER_REALISE_H 1

/* Realisation of central definitions.
 * ===================================
 *
 * Keeps this host's Open_vSwitch database what agent/cluster/definitions.h
 * says.  It compares what has changed in either, and nothing else.
 * The rest of the agent then finds the new rows as it finds any others.
 *
 * Place: cluster.c runs it after reading the cluster database and before
 * writing to it.  It shares the IDL of ovs-view.c, so the registry has
 * seen the rows of a transaction by the time that its outcome is known here.
 *
 * Life cycle: realise_init() before the IDL first runs; realise_run() and
 * realise_wait() in each round; realise_destroy() before the IDL's end.
 *
 * Thread-safety: one thread. */

struct ovsdb_idl;
struct scope;
struct smap;

void realise_init(struct ovsdb_idl *ovs_idl);
void realise_destroy(void);
void realise_follow(const struct scope *);
bool realise_run(struct scope *compared);
void realise_wait(void);

bool realise_is_busy(void);
void realise_add_features(struct smap *features);
bool realise_has_failed(const char *bridge, const char *name);
const char *realise_get_note(const char *port);

#endif /* agent/cluster/realise.h */
