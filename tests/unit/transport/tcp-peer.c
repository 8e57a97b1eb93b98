/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "unit/transport/tcp-peer.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "unit/test-core.h"

struct transport_lane *lane;
int lane_fd, peer;
uint8_t *bytes, *out;
uint32_t offset;

int
open_lane(void)
{
    int fds[2];

    bytes = malloc(MAX_MESSAGE);
    out = malloc(MAX_MESSAGE);
    if (!bytes || !out
        || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds)
        || tcp_lane_open(fds[0], &lane)) {
        return -1;
    }
    lane_fd = fds[0];
    peer = fds[1];
    offset = 0;
    return 0;
}

void
close_lane(void)
{
    lane->ops->close(lane);
    close(peer);
    free(bytes);
    free(out);
}

/* Puts 'n' bytes at 'p' that show what they belong to, by 'first'. */
static void
fill(uint8_t *p, uint32_t n, uint32_t first)
{
    for (uint32_t i = 0; i < n; i++) {
        p[i] = first + i * 7;
    }
}

/* Puts a message with 'length' bytes of payload at 'p', the next to be sent.
 * Returns its size. */
size_t
put_message(uint8_t *p, unsigned int op, unsigned int flags, uint32_t length,
            uint32_t psn)
{
    struct chan_hdr hdr = { chan_w0(op, length, flags, 0x123456),
                            chan_w1(psn, 0x60, 0x654321) };
    uint32_t ext_size = chan_ext_size(op, flags);
    uint32_t head_size = sizeof hdr + ext_size;

    memcpy(p, &hdr, sizeof hdr);
    fill(p + sizeof hdr, ext_size, psn);
    while (length >= CHAN_STREAM_ALIGN_FROM
           && (offset + head_size) % CHAN_STREAM_ALIGN) {
        p[head_size++] = 0;
    }
    fill(p + head_size, length, psn + 1);
    offset += head_size + length;
    return head_size + length;
}

/* Looks as the core does, once. */
int
look(struct transport_rx *rx)
{
    lane->fresh = true;
    return lane->ops->peek(lane, rx);
}

/* Takes a payload in pieces of up to 'most' bytes.  Returns whether all of it
 * was there. */
bool
take(const struct transport_rx *rx, uint32_t most)
{
    for (uint32_t at = rx->taken; at < rx->length; ) {
        uint32_t n = rx->length - at < most ? rx->length - at : most;
        uint32_t m = lane->ops->copy(lane, rx, at, out + at, n);
        CU_ASSERT(m <= n && (m == n || n > TRANSPORT_TAIL || !m));
        if (m < n) {
            return false;
        }
        at += n;
    }
    return true;
}

void
check_message(const struct transport_rx *rx, unsigned int op,
              unsigned int flags, uint32_t length, uint32_t psn)
{
    uint32_t ext_size = chan_ext_size(op, flags);

    CU_ASSERT_EQUAL(chan_op(rx->hdr.w0), op);
    CU_ASSERT_EQUAL(chan_flags(rx->hdr.w0), flags);
    CU_ASSERT_EQUAL(chan_psn(rx->hdr.w1), psn);
    CU_ASSERT_EQUAL(rx->length, length);
    fill(bytes, ext_size, psn);
    CU_ASSERT(!memcmp(rx->ext, bytes, ext_size));
    fill(bytes, length, psn + 1);
    CU_ASSERT(!memcmp(out, bytes, length));
}

/* As open_lane(), over TCP, with a socket as the agent hands it over, whose
 * 'congestion' control is that. */
int
open_tcp_lane(const char *congestion)
{
    struct sockaddr_in sin = { .sin_family = AF_INET,
                               .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof sin;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int fd = -1, timeout_ms = 5000;

    bytes = malloc(MAX_MESSAGE);
    out = malloc(MAX_MESSAGE);
    peer = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (bytes && out
        && !setsockopt(listener, IPPROTO_TCP, TCP_CONGESTION, congestion,
                       strlen(congestion))
        && !setsockopt(peer, IPPROTO_TCP, TCP_CONGESTION, congestion,
                       strlen(congestion))
        && !bind(listener, (struct sockaddr *) &sin, sizeof sin)
        && !listen(listener, 1)
        && !getsockname(listener, (struct sockaddr *) &sin, &size)
        && !connect(peer, (struct sockaddr *) &sin, sizeof sin)) {
        fd = accept(listener, NULL, NULL);
    }
    close(listener);
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms,
               sizeof timeout_ms);
    setsockopt(peer, IPPROTO_TCP, TCP_NODELAY, &(int) { 1 }, sizeof(int));
    lane_fd = fd;
    offset = 0;
    if (fd < 0 || tcp_lane_open(fd, &lane)) {
        close(peer);
        free(bytes);
        free(out);
        return -1;
    }
    return fd;
}

void
send_all(const uint8_t *p, size_t size)
{
    CU_ASSERT(send(peer, p, size, 0) == (ssize_t) size);
}
