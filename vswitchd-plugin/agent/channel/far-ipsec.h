/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_FAR_IPSEC_H
#define AGENT_CHANNEL_FAR_IPSEC_H 1

/* The streams in use, held against the IPsec policies.
 * ====================================================
 *
 * An outdated stream usually carries data until its successor is there.  One
 * that goes round a new policy ends at once, because that successor may wait
 * for keys.
 *
 * Place: far-visit.c. */

struct channel;

void far_ipsec_check(struct channel *);

#endif /* agent/channel/far-ipsec.h */
