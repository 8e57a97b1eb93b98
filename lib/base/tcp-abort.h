/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_TCP_ABORT_H
#define BASE_TCP_ABORT_H 1

/* Ending a TCP stream so that nothing of it arrives later.
 * ========================================================
 *
 * After close(), the kernel goes on delivering a socket's bytes for minutes.
 * A lane's requests must not outlive it like that (verbs/withdrawal.h).
 *
 * An abort drops the socket's own queue.  It cannot recall a packet that waits
 * below TCP, as for an answer to ARP.  The caller waits for those.
 *
 * Place: the tcp transport, and the relay.
 *
 * Thread-safety: no state.  No function blocks. */

/* By default Linux keeps a packet for an unresolved neighbour for 3 s. */
#define TCP_ABORT_RELEASE_MS 3500

void tcp_abort_on_close(int fd);
bool tcp_abort(int fd);
bool tcp_abort_has_packets(int fd);

#endif /* lib/base/tcp-abort.h */
