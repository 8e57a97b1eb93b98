/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UNIT_TCP_PEER_H
#define UNIT_TCP_PEER_H 1

/* A lane over a stream, with a test at its other end. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "transport/transport-provider.h"
#include "wire/chan-stream.h"

#define MAX_MESSAGE (sizeof(struct chan_hdr) + CHAN_MAX_EXT \
                     + CHAN_STREAM_ALIGN + CHAN_MAX_SEGMENT)

/* What precedes each payload of CHAN_MAX_SEGMENT bytes if all are such. */
#define LARGE_HEAD CHAN_STREAM_ALIGN

extern struct transport_lane *lane;
extern int lane_fd;             /* The socket of the lane, which owns it. */
extern int peer;                /* The other end of its stream. */
extern uint8_t *bytes, *out;    /* MAX_MESSAGE bytes each; what is taken comes
                                 * to 'out'. */

extern uint32_t offset;         /* Of what put_message() makes next, from the
                                 * stream's beginning. */

int open_lane(void);
int open_tcp_lane(const char *congestion);
void close_lane(void);

size_t put_message(uint8_t *, unsigned int op, unsigned int flags,
                   uint32_t length, uint32_t psn);
void send_all(const uint8_t *, size_t);
int look(struct transport_rx *);
bool take(const struct transport_rx *, uint32_t most);
void check_message(const struct transport_rx *, unsigned int op,
                   unsigned int flags, uint32_t length, uint32_t psn);

#endif /* tests/unit/transport/tcp-peer.h */
