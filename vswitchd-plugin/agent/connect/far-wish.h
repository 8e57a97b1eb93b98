/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_WISH_H
#define AGENT_FAR_WISH_H 1

/* Wishes that reach across hosts.
 * ===============================
 *
 * As connect.h has it for one host: two QPs that name each other are
 * bound to one channel.  Each agent tells the other's of its wishes ("wish",
 * "unwish"), is told whether the target exists ("answer"), and when two wishes
 * name each other, the driver (see far-channel.h) has the channel opened
 * if there is none yet and then binds:
 *
 *     driver                              other agent
 *        bind {channel, qpn, peer_qpn} ---->  joins its wish, tells BOUND
 *        <----------------------------------  bound, or unbind
 *        joins its wish, tells BOUND
 *
 * "unbind" takes a binding back; "await" says that the QP goes on in another
 * session, perhaps of another host, for which the other end is to wait.  A
 * lost "await" shows in the wishes, which are repeated: one end travels while
 * the other claims a channel.  Either agent then makes the claiming end wait.
 *
 * What crosses on the way may bind a QP that has just connected to one that
 * was reset meanwhile, and "unbind" then makes an orphan of it.  The "wish"
 * that follows calls it back, see agent/connect/connect.h.  An orphan that has
 * received a message does not follow that call, so a "bind" names the wish
 * that it answers, and a later wish of that QP ignores it.
 *
 * Place: agent/connect/connect.c gives wishes whose target is on another host.
 *
 * Trust: a far wish counts only as long as the database says that its host
 * holds its port and GID. */

#include <stdbool.h>

#include "agent/channel/far-channel.h"
#include "agent/connect/far-binding.h"

void far_wish_evaluate(struct wish *, const struct path_decision *,
                       bool asked);
void far_wish_send(struct wish *);
void far_wish_renew_offer(struct wish *);
void far_wish_await(struct wish *);
bool far_wish_follow_peer(struct wish *, const struct path_decision *);
void far_wish_gone(const struct wish *);
void far_wish_unbound(const struct wish *, const char *reason, bool travels);
void far_wish_run(void);
bool far_wish_is_being_bound(const struct wish *);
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
