/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The greeting of a direct stream: a secret and then probes, in any pieces.
 * Each part must end exactly where its size says, since the next byte may be
 * the endpoint's. */

#include <config.h>

#include "fuzz/fuzz.h"

#include <errno.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "agent/stream/guest-socket.h"
#include "util.h"

static size_t
count_unread(int fd)
{
    int n = 0;

    FUZZ_CHECK(!ioctl(fd, FIONREAD, &n));
    return n;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    size_t piece = 1 + fuzz_u8(&in);
    size_t end = GUEST_SOCKET_SECRET_SIZE;      /* Of the present part. */
    struct guest_socket gs;
    int fds[2];

    FUZZ_CHECK(!socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
    guest_socket_adopt(&gs, fds[0]);
    for (size_t n_sent = 0; n_sent < in.left;) {
        size_t n = MIN(piece, in.left - n_sent);

        FUZZ_CHECK(write(fds[1], in.p + n_sent, n) == (ssize_t) n);
        n_sent += n;
        while (count_unread(gs.fd)) {
            int error = end == GUEST_SOCKET_SECRET_SIZE
                        ? guest_socket_receive_secret(&gs)
                        : guest_socket_receive_probe(&gs);
            size_t n_read = n_sent - count_unread(gs.fd);

            FUZZ_CHECK(error ? error == EAGAIN && n_read < end
                       : n_read == end && guest_socket_has_secret(&gs, in.p));
            if (!error) {
                end += 2 + (end + 2 <= in.left
                            ? in.p[end] << 8 | in.p[end + 1] : 0);
            }
        }
    }
    close(fds[1]);
    guest_socket_uninit(&gs);
    return 0;
}
