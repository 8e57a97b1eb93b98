/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_HCA_RELAY_H
#define AGENT_HCA_RELAY_H 1

/* QPs and keys on channels of path hca (agent/channel/far-hca.h).
 *
 * What the endpoints have to say to each other of QPs and keys goes by
 * the agents ("hca-qp", "hca-key"), who look at whom it is about and pass it
 * on.  What cannot be carried by the HCA comes back as a QP that failed: both
 * agents then bind it anew, to another path.
 *
 * Trust: what comes from the other host, or from the endpoint, is checked for
 * its form, and passed on only for a QP that is bound to a QP of the other
 * end, or for a channel that both are at. */

#include "agent/channel/far-channel.h"
#include "agent/port/session.h"
#include "wire/port-msg-hca.h"

session_handler hca_relay_handle_qp;
session_handler hca_relay_handle_key;

/* Only for open channels of path hca. */
far_channel_handler hca_relay_take_qp, hca_relay_take_key,
    hca_relay_take_stale;

#endif /* agent/connect/hca-relay.h */
