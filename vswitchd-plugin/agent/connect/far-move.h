/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_MOVE_H
#define AGENT_FAR_MOVE_H 1

/* Pairs of QPs between hosts change their path as they run.
 * =========================================================
 *
 * An uplink goes, or policy changes: what is bound to a channel of path hca is
 * to go on by tcp; and by hca when an uplink has come, see uplink-proof.h.
 * The driver (see agent/channel/far-channel.h) has the other channel
 * opened, if there is none yet, and then binds both ends to it:
 *
 *     driver                              other agent
 *        move {channel, qpn, peer_qpn} ---->  BOUND, move
 *        <----------------------------------  moved
 *        BOUND, move
 *
 * The endpoints do the rest, and say by CONNECT when they are there.  What
 * they have to tell each other of it goes by the channel that they leave, so
 * that is kept until all have: also where its device is gone already, but then
 * for 10 s at most.
 *
 * Place: connect.c, when it looks at bindings and channels anew. */

#include <stdbool.h>

#include "agent/connect/far-binding.h"
#include "agent/path/path.h"

bool far_move_pair(struct wish *, const struct path_decision *);
void far_move_again(struct wish *);
void far_move_follow(struct wish *, const struct channel *);
void far_move_record(struct wish *, const struct channel *,
                     const char *failure);
bool far_move_suits(const struct wish *, const struct channel *);
bool far_move_peer_is_leaving(const struct wish *);
void far_move_repeat(const struct wish *);
const struct channel *far_move_get_way_back(const struct wish *);
bool far_move_recheck(struct channel *);
void far_move_channel_open(const struct channel *);
far_binding_handler far_move_handle_move, far_move_handle_moved;

#endif /* agent/connect/far-move.h */
