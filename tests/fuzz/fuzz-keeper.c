/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a worker that its guest has taken over can send to the keeper.  Only
 * the slots may keep descriptors.
 *
 * An input is a series of a byte with a size and a number of descriptors, and
 * that many bytes. */

#include "fuzz/fuzz.h"

#include <sys/socket.h>

#include "base/fd-msg.h"
#include "vm/keeper-msg.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const int passed[3] = { STDERR_FILENO, STDERR_FILENO,
                                   STDERR_FILENO };
    struct fuzz_input in = { data, size };
    uint64_t fds = fuzz_open_fds();
    int slots[KEEPER_N_SLOTS], link[2];

    memset(slots, -1, sizeof slots);
    FUZZ_CHECK(!socketpair(AF_UNIX, SOCK_SEQPACKET, 0, link));
    for (int i = 0; i < 16 && in.left; i++) {
        uint8_t how = fuzz_u8(&in), bytes[16];
        size_t n = how % sizeof bytes;
        struct fd_msg m;

        fuzz_bytes(&in, bytes, n);
        FUZZ_CHECK(sendmsg(link[0], fd_msg_out(&m, bytes, n, passed,
                                               how / 16 % 4), 0) >= 0);
        FUZZ_CHECK(!keeper_msg_receive(link[1], how & 64 ? NULL : slots)
                   || n >= sizeof(struct keeper_msg));
    }
    keeper_close_slots(slots, KEEPER_N_SLOTS);
    keeper_close_slots(link, 2);
    FUZZ_CHECK(fuzz_fds_are(fds));
    return 0;
}
