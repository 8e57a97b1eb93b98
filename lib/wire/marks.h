/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_MARKS_H
#define WIRE_MARKS_H 1

/* Execution marks.
 * ================
 *
 * An RC responder delays its acknowledgements, so a process may end with one
 * unsent.  The responder therefore stores the last PSN that it executed, the
 * mark, in memory that outlives the process:
 *
 *   - On path memcpy in the lane's shared memory (chan-shm.h), where the
 *     requester reads it.
 *
 *   - On path tcp in the session's counters page (counters.h).  The agent
 *     reads it when the session ends and sends MARKS to the requester's
 *     endpoint, ahead of the REVOKE.
 *
 * A mark is one word, 0 if there is none:
 *
 *      63     56 55           32 31    24 23            0
 *     +---------+---------------+--------+---------------+
 *     |    0    | responder QPN | binding|      PSN      |
 *     +---------+---------------+--------+---------------+
 *
 * 'binding' is the requester's binding number (chan-msg.h), or 0.
 *
 * Trust: a mark is the responder's claim, as an acknowledgement is, and the
 * requester checks it in the same way. */

#include <stdint.h>

#include "wire/chan-msg.h"
#include "wire/port-msg.h"

static inline uint64_t
mark_encode(uint32_t qpn, uint8_t binding, uint32_t psn)
{
    return (uint64_t) qpn << 32 | (uint32_t) binding << 24
           | (psn & CHAN_PSN_MASK);
}

static inline uint32_t
mark_qpn(uint64_t mark)
{
    return mark >> 32;
}

static inline uint32_t
mark_psn(uint64_t mark)
{
    return mark & CHAN_PSN_MASK;
}

static inline unsigned int
mark_binding(uint64_t mark)
{
    return mark >> 24 & CHAN_MAX_BINDING;
}

/* Returns binding number and PSN of 'mark', as struct port_mark has them. */
static inline uint32_t
mark_position(uint64_t mark)
{
    return mark_binding(mark) << 24 | mark_psn(mark);
}

#define PORT_MSG_MAX_MARKS 128

/* The mark of one responder. */
struct port_mark {
    uint32_t requester_qpn;
    uint32_t responder_qpn;
    uint32_t psn;               /* See mark_position(). */
};

/* MARKS, a notice in both directions.  The agent passes an endpoint's marks to
 * the other end of the channel. */
struct port_msg_marks {
    struct port_msg_hdr hdr;
    uint32_t channel;           /* A tcp channel, by the id on this socket. */
    uint32_t n_marks;           /* 1 ... PORT_MSG_MAX_MARKS. */
    struct port_mark marks[PORT_MSG_MAX_MARKS];
};

static_assert(sizeof(struct port_msg_marks) == 1560, "wire format");

#endif /* lib/wire/marks.h */
