/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_ROCE_ROCE_H
#define TRANSPORT_ROCE_ROCE_H 1

/* RoCEv2 on a tap.
 * ================
 *
 * A packet transport (transport/packet.h) that writes and reads Ethernet
 * frames.  Documentation/topics/roce.rst has the design.
 *
 * Place: a front end names roce_lane_open() in its struct tap_ops.  Only such
 * a program links with this folder, and so with libdeflate.
 *
 * Thread-safety and trust: see transport/packet.h. */

#include "transport/packet.h"

int roce_lane_open(int fd, const struct packet_link *, struct packet_lane **);

#endif /* lib/transport/roce/roce.h */
