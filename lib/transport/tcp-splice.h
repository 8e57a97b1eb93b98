/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_TCP_SPLICE_H
#define TRANSPORT_TCP_SPLICE_H 1

/* Sending from pages of our own.
 * ==============================
 *
 * For send() the kernel allocates pages, on many systems clears them, copies,
 * and frees them again, which is most of what a sender's processor does.  Here
 * the copy goes to a ring that is used again and again, and the socket gets
 * references to its pages, through a pipe.  The program's own pages are never
 * given away: see "Splicing" in Documentation/topics/tcp.rst.
 *
 * The byte at offset N of the stream lies at N % TCP_SPLICE_RING_SIZE.  A
 * peer on the same kernel reads it there, however late, so its place is free
 * again only when the peer's receipt (wire/chan-stream.h) says so.  Nobody
 * waits for that: what finds no place is sent as ever.
 *
 * Place: between tcp-tx.c and the socket.
 *
 * Life cycle: one serves one stream.  Its pages stay the kernel's, with what
 * is in them, for as long as that needs them.
 *
 * Thread-safety: each belongs to the holder of its lane.
 *
 * Trust: a peer whose receipts are wrong garbles what it gets itself, with
 * later bytes of the same stream.  Nothing else is ever in the ring. */

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#define TCP_SPLICE_RING_SIZE (8u << 20)

/* So many exist in a process at most, each with its ring and two descriptors.
 */
#define TCP_SPLICE_MAX 4

struct tcp_splice;

struct tcp_splice *tcp_splice_create(int fd, uint32_t packet);
void tcp_splice_destroy(struct tcp_splice *);

uint32_t tcp_splice_begun(const struct tcp_splice *);
uint32_t tcp_splice_room(uint64_t sent, uint64_t read, uint32_t size);
ssize_t tcp_splice_send(struct tcp_splice *, uint64_t sent,
                        const struct iovec *, uint32_t size, bool more);

#endif /* lib/transport/tcp-splice.h */
