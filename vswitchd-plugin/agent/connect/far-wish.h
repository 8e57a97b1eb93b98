/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_WISH_H
#define AGENT_FAR_WISH_H 1

/* Wishes that reach across hosts.
 * ===============================
 *
 * Each agent tells the other's of its wishes ("wish", "unwish"), and is told
 * whether the target exists ("answer").  This module keeps the wishes of other
 * hosts, and turns their messages into the events of binding-machine.h.  When
 * two wishes match, the driver (see far-channel.h) has the channel opened if
 * there is none yet, and sends "bind".
 *
 * "bind" and "bound" have the number of the receiver's wish, so that a QP that
 * was reset meanwhile ignores them.
 *
 * Place: agent/connect/connect.c gives wishes whose target is on another host.
 *
 * Trust: a far wish counts only as long as the database says that its host
 * holds its port and GID. */

#include <stdbool.h>

#include "agent/channel/far-channel.h"
#include "agent/connect/binding-machine.h"
#include "agent/connect/far-binding.h"

void far_wish_evaluate(struct wish *, const struct path_decision *,
                       bool asked);
void far_wish_send(struct wish *);
void far_wish_send_resumed(struct wish *);
void far_wish_renew_offer(struct wish *);
bool far_wish_follow_peer(struct wish *, const struct path_decision *);
void far_wish_gone(const struct wish *);
void far_wish_run(void);
struct binding_peer far_wish_describe_peer(const struct wish *);
bool far_wish_peer_is_resuming(const struct wish *);
bool far_wish_peer_can_hca(const struct wish *);
const char *far_wish_check_ipsec(const struct wish *);
bool far_wish_can_transport(const struct wish *);
struct path_obstacles far_wish_get_obstacles(const struct wish *);
void far_wish_decide(const struct wish *, struct path_decision *);

far_handler far_wish_handle_wish, far_wish_handle_unwish,
    far_wish_handle_answer;
far_binding_handler far_wish_handle_bind, far_wish_handle_bound,
    far_wish_handle_await, far_wish_handle_unbind;
bool far_wish_wants(const struct session *, const struct far_end *,
                    enum port_path, bool *awaits_wish);
void far_wish_host_up(const char *host);
void far_wish_host_down(const char *host);
void far_wish_channel_open(const struct channel *);
void far_wish_clear(void);

#endif /* agent/connect/far-wish.h */
