/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_NATIVE_CHANNEL_H
#define AGENT_NATIVE_CHANNEL_H 1

/* A session's channel to native endpoints; see agent/connect/native.h.
 *
 * Life cycle: native_offer() when the endpoint asks what its port looks like,
 * or by native_recheck() when the uplink comes later; the channel ends with
 * the session, the device, or the port's right to use it. */

#include <stdint.h>

struct channel;
struct port;
struct session;

/* What a guest is told if native_find_way() fails. */
#define NATIVE_UNREACHABLE "this port cannot reach native endpoints"

void native_offer(struct session *);
void native_resumed(struct channel *);
void native_recheck(void);
struct channel *native_find(const struct session *);
const struct hca_gid *native_find_gid(const struct port *,
                                      const uint8_t gid[16],
                                      const struct channel *);
int native_find_way(const struct port *, const uint8_t gid[16],
                    const struct channel *, uint8_t *indexp,
                    const char **reasonp);

#endif /* agent/channel/native-channel.h */
