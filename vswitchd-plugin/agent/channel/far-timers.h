/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_FAR_TIMERS_H
#define AGENT_CHANNEL_FAR_TIMERS_H 1

/* When the main loop visits a channel to another host.
 * ====================================================
 *
 * The channels are in a heap by their next deadline, so an idle one costs a
 * round nothing.  Code that gives a channel an earlier deadline calls
 * far_timers_wake().  All channels are visited when a fact changes that they
 * share: the switch, IPsec, or the state of a tunnel or of the uplinks.
 *
 * Place: far-visit.c makes the visits. */

struct channel;
struct session;

void far_timers_add(struct channel *);
void far_timers_remove(struct channel *);
void far_timers_wake(const struct channel *);
void far_timers_wake_session(const struct session *);
void far_timers_wake_all(void);

struct channel *far_timers_get_due(long long int now);
void far_timers_set(const struct channel *, long long int due);
void far_timers_wait(void);

#endif /* agent/channel/far-timers.h */
