/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_CHANNEL_H
#define AGENT_FAR_CHANNEL_H 1

/* Channels to endpoints of other hosts.
 * =====================================
 *
 * Both agents have a record of the channel, by one UUID; each has its own
 * session at one end.  The agent whose host's name sorts first drives:
 *
 *     driver                                    other agent
 *        open {channel, lane, generation, ends} ->  checks, makes a ticket
 *        <------------------ opened {ticket}        (or refused, unknown)
 *        tunnel_dial() =========================>   tunnel_expect()
 *        CHANNEL, LANE or STREAM to its endpoint    the same to its endpoint
 *
 * The same again, with a larger generation, when a stream broke: whose
 * endpoint noticed says so ("broken"), and the driver opens a new one until
 * that succeeds or the channel is closed.  "close" ends it at both ends.
 *
 * For datagrams either end may want a channel: the one that does not drive
 * asks the driver ("want", "unwanted").
 *
 * A guest that may not hold the host's socket gets a direct stream instead
 * (far-direct.h), or one end of a relay (agent/peer/relay.h).
 *
 * Place: far-wish.c asks for channels; channel.c for what differs
 * where the other end is far.  Talks by peers.h and agent/peer/tunnel.h.
 *
 * Trust: the other host may speak for the ports that it holds, and for its
 * ends of channels.  The rest of what it says is refused and logged. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-held.h"
#include "agent/path/path.h"
#include "agent/peer/far-json.h"
#include "agent/util/ticket.h"

struct channel;

struct channel *far_channel_find(const struct session *, const char *host,
                                 const uint8_t session[TICKET_ID_SIZE],
                                 enum port_path);
char *far_channel_get(struct session *, const uint8_t gid[16],
                      const struct far_end *, enum port_path,
                      struct channel **, enum channel_limit *);
struct session *far_find_session(const uint8_t id[TICKET_ID_SIZE]);
void far_channel_tell_gids(void);
void far_channel_tell_of_host(struct channel *);
bool far_channel_lacks_tunnel(const struct channel *);
bool far_channel_drives(const char *host);
void far_channel_set_own_host(const char *name);
bool far_channel_awaits(struct channel *);
void far_channel_host_up(const char *host);
void far_channel_replace_streams(const char *host);
void far_channel_let_go(void);

/* Handles a message about a channel that has an end at the sending host. */
typedef void far_channel_handler(struct channel *, const struct json *params);
struct channel *far_channel_lookup_uuid(const char *host,
                                        const uint8_t uuid[TICKET_ID_SIZE]);
struct channel *far_channel_lookup(const char *host, const struct json *);
far_handler far_channel_handle_open, far_channel_handle_want,
    far_channel_handle_broken;
far_channel_handler far_channel_handle_opened, far_channel_handle_later,
    far_channel_handle_want_lane, far_channel_handle_close;

/* For agent/channel/channel.c and channel-stream.c. */
bool far_channel_is_open(const struct channel *);
bool far_channel_is_relayed(const struct channel *);
const char *far_channel_get_port(const struct channel *);
const char *far_channel_get_host(const struct channel *);
const uint8_t *far_channel_get_session(const struct channel *);
unsigned int far_channel_count_fds(const struct channel *);
void far_channel_fill_ticket(const struct channel *, struct ticket_body *);
void far_channel_resume(struct channel *, const struct ticket_body *,
                        uint16_t flags);
void far_channel_uninit(struct channel *);
void far_channel_decide(const struct channel *, struct path_decision *);

#endif /* agent/channel/far-channel.h */
