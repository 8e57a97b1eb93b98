/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GUEST_PAIR_H
#define AGENT_GUEST_PAIR_H 1

/* Pairs of Unix streams, to hand to guests.
 * =========================================
 *
 * A socket is more than a stream, whoever made it.  From these a guest gets no
 * more than that:
 *
 * - Nobody sends descriptors on them.  Guests could hold up the process at the
 *   other end with some, see common/stall-guard.h.  Since Linux 6.16 an end
 *   can refuse them: who sends one gets EPERM.  Earlier kernels do not know
 *   the option.
 *
 * - Nobody can bind them.  A name without a path would be one of the host's
 *   network namespace, where the sockets were made, and taken from the host's
 *   own programs.  So they have names already, which the kernel chose.
 *
 * Place: channel.c, agent/channel/channel-stream.c, agent/peer/relay.c. */

int guest_pair_create(int fds[2]);

#endif /* agent/util/guest-pair.h */
