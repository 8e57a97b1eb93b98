/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_PRIVATE_H
#define AGENT_CHANNEL_PRIVATE_H 1

/* What channels are made with; for channel.c, channel-stream.c and
 * far-channel.c alone. */

#include "agent/channel/channel.h"

struct port;

struct channel *channel_alloc(const uint8_t uuid[TICKET_ID_SIZE],
                              uint64_t shm_size);
void channel_set_end(struct channel *, int side, struct session *);
void channel_account(struct channel *, int side, bool add);
char *channel_check_limits(const struct port *, uint64_t shm_size,
                           enum channel_limit *);
char *channel_check_peer(const struct session *, const uint8_t peer_gid[16],
                         uint64_t shm_size, enum channel_limit *);
void channel_make_ticket(const struct channel *, int side,
                         struct port_ticket *);
void channel_send(struct channel *, int side, const int fds[], size_t n_fds);
void channel_send_lane(struct channel *, int side,
                       const struct port_msg_lane *, int fd);

/* channel-stream.c */
char *channel_stream_add(struct channel *);

#endif /* agent/channel/channel-private.h */
