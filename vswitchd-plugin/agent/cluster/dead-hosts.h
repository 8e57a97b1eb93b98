/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_DEAD_HOSTS_H
#define AGENT_DEAD_HOSTS_H 1

/* Which hosts are dead?
 * =====================
 *
 * A port that several hosts have bound goes over when its holder dies, and
 * back when that one lives again.  A host is *missed* when its agent does not
 * answer this one.  But that has other causes, too: a firewall between the
 * two, no address, an agent that is being upgraded; and its guests work on.
 * So only a missed host that gives no sign of life in the cluster database
 * either, for half a minute, is *dead*.
 *
 * The sign is Host_Private:alive_at, which an agent writes more often while
 * others want a port of its host.  All who see that two have one port read it
 * from then on, so that they know how long a host has been silent when they
 * come to miss it.  What counts is that it changes, not the time in it: that
 * is another's clock.
 *
 * A VM that restarts after its host's crash is not to wait for that timing.
 * So a host with such a VM promises the fast heartbeat at all times, and its
 * witnesses report it *overdue* when it misses one.  The other hosts of the
 * VM's port then time and dial it in advance.  The report proves nothing, and
 * the verdict still waits until a host wants the port.
 *
 * An agent that begins has seen nobody's silence.  What its predecessor took
 * over from a dead host it keeps until that one answers or gives a sign of
 * life.
 *
 * Who is cut off from the database himself takes nobody for dead.
 *
 * Place: agent/far.c runs it; remote-ports.c asks; cluster.c shows
 * it the database. */

#include <stdbool.h>

#include "common/host-verdict.h"

struct ovsdb_idl;
struct ovsdb_idl_condition;

/* Returns whether the agent of 'host' is connected, after asking for that if
 * 'dial' is true.  Stores in '*silentp' whether it was dialed in vain. */
typedef bool dead_hosts_probe(const char *host, bool dial, bool *silentp);

void dead_hosts_init(void);
void dead_hosts_run(dead_hosts_probe *);
void dead_hosts_wait(void);
void dead_hosts_clear(void);

enum host_verdict dead_hosts_judge(const struct host_evidence *);
bool dead_hosts_contains(const char *name);
int dead_hosts_get_sign_ms(void);
long long int dead_hosts_scale(int ms);
void dead_hosts_read(struct ovsdb_idl *);
void dead_hosts_watch(void);
void dead_hosts_add_conditions(struct ovsdb_idl_condition *host_private);

#endif /* agent/cluster/dead-hosts.h */
