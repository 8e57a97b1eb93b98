/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The back end of an RDMA-only vmxnet3: whatever QEMU's stream holds, and
 * however it is cut, each question gets one well-formed answer.  The first
 * byte of an input says how much is written at a time. */

#include "fuzz/fuzz.h"

#include <sys/socket.h>

#include "frontend/vm/net/nic.h"
#include "verbs/device.h"
#include "wire/disks.h"
#include "wire/solicit.h"

static struct nic *nic;
static int qemu;                /* The other end of its socket. */

/* Plays an agent that knows every address, and QEMU reading the answer. */
void
device_ask_neighbour(struct device *device, const uint8_t gid[16])
{
    static const uint8_t mac[6] = { 2, 0, 0, 0, 0, 2 };
    uint8_t got[2 * (4 + SOLICIT_MAX_ANSWER)];
    uint8_t target[16];

    (void) device;
    nic_answer(nic, gid, mac);

    ssize_t n = recv(qemu, got, sizeof got, MSG_DONTWAIT);
    FUZZ_CHECK(n > 4 && !got[0] && !got[1] && !got[2] && got[3] == n - 4);
    FUZZ_CHECK(solicit_decode_answer(&got[4], got[3], target));
    FUZZ_CHECK(!memcmp(target, gid, sizeof target));
}

/* The same for a question for disks. */
void
device_ask_disks(struct device *device, const struct disks_question *question)
{
    struct disks_answer answer = { .n_addresses = 1 };
    uint8_t got[2 * (4 + NIC_MAX_ANSWER)];

    (void) device;
    memcpy(answer.nqn, question->nqn, sizeof answer.nqn);
    nic_tell_disks(nic, &answer);

    ssize_t n = recv(qemu, got, sizeof got, MSG_DONTWAIT);
    FUZZ_CHECK(n > 4 && (got[2] << 8 | got[3]) == n - 4);
    FUZZ_CHECK(!memcmp(&got[n - sizeof answer], &answer, sizeof answer));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    size_t step = 1 + (size_t) fuzz_u8(&in) * 4;
    struct solicit solicit;
    int fds[2];

    /* Here the sanitizer sees the end of the frame. */
    if (in.left >= 4) {
        solicit_decode(in.p + 4, in.left - 4, &solicit);
        solicit_decode_answer(in.p + 4, in.left - 4, solicit.target);
    }

    FUZZ_CHECK(!socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
    nic = nic_create(NULL, fds[0]);
    qemu = fds[1];
    FUZZ_CHECK(nic);
    for (int error = 0; in.left && !error;) {
        size_t n = in.left < step ? in.left : step;

        FUZZ_CHECK(write(qemu, in.p, n) == (ssize_t) n);
        in.p += n;
        in.left -= n;
        error = nic_run(nic);
        FUZZ_CHECK(nic_take_vlan(nic) < 4096);
    }
    nic_destroy(nic);
    close(qemu);
    return 0;
}
