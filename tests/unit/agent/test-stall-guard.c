/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/stall-guard.h"
#include "test-agent.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/fd-msg.h"
#include "util.h"

#define LINGER_S 20

/* Makes a TCP socket that lingers, with more unsent than its peer, '*peerp',
 * takes. */
static int
make_weapon(int *peerp)
{
    const struct linger linger = { 1, LINGER_S };
    struct sockaddr_in sin = { .sin_family = AF_INET };
    socklen_t len = sizeof sin;
    static char bytes[1 << 16];
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    sin.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    CU_ASSERT_FATAL(!bind(listener, (struct sockaddr *) &sin, sizeof sin)
                    && !listen(listener, 1)
                    && !getsockname(listener, (struct sockaddr *) &sin, &len)
                    && !connect(fd, (struct sockaddr *) &sin, sizeof sin));
    *peerp = accept(listener, NULL, NULL);
    close(listener);
    while (send(fd, bytes, sizeof bytes, MSG_DONTWAIT) > 0) {
        continue;
    }
    CU_ASSERT_FATAL(!setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger,
                                sizeof linger));
    return fd;
}

/* Sends 'fd' with a byte, and closes it. */
static void
send_fd(int stream, int fd)
{
    struct fd_msg m;

    CU_ASSERT_EQUAL(sendmsg(stream, fd_msg_out(&m, "", 1, &fd, 1), 0), 1);
    close(fd);
}

/* Sockets that linger do so for a moment only, closed by us or dropped by the
 * kernel. */
static void
test_stall_guard_linger(void)
{
    int peers[2], stream[2];
    char byte;

    CU_ASSERT_FATAL(!socketpair(AF_UNIX, SOCK_STREAM, 0, stream));
    CU_ASSERT_EQUAL(stall_guard_init(), 0);
    stall_guard_rest();
    int fd = make_weapon(&peers[0]);
    send_fd(stream[0], make_weapon(&peers[1]));
    stall_guard_work();
    stall_guard_rang();

    uint64_t start_ns = clock_now_ns();
    close(fd);
    CU_ASSERT_TRUE(stall_guard_rang());
    CU_ASSERT_EQUAL(recv(stream[1], &byte, 1, 0), 1);
    CU_ASSERT_TRUE(stall_guard_rang());
    CU_ASSERT(clock_now_ns() - start_ns < LINGER_S / 2 * 1000000000ull);

    stall_guard_rest();
    for (int i = 0; i < 2; i++) {
        close(peers[i]);
        close(stream[i]);
    }
}

CU_TestInfo stall_guard_tests[] = {
    { "sockets that linger", test_stall_guard_linger },
    CU_TEST_INFO_NULL,
};
