/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A gateway's queue between a guest and an array that both send anything.
 * Unless it names a violation, it answers each command. */

#include "fuzz/fuzz.h"
#include "unit/gateway/queue-bed.h"

static void
send_command(struct fuzz_input *in, uint8_t how)
{
    static const uint8_t types[] = { 0x40, 0x4f, 1, 0x31 };
    uint8_t command[64] = { [2] = bed.n_sent, [39] = types[how % 4], 1 };

    fuzz_bytes(in, command, 2);
    fuzz_bytes(in, command + 32, 3);
    command[34] %= 9;
    fuzz_damage(in, command, sizeof command);
    bed_send(command, how & 4 ? fuzz_u32(in) % (NVME_MAX_CAPSULE + 1) : 64);
}

static void
step(struct fuzz_input *in)
{
    uint8_t op = fuzz_u8(in), how = op / 8;

    switch (op % 8) {
    case 0: case 1:
        send_command(in, how);
        break;
    case 2:
        bed_run_guest();
        break;
    case 3:
        bed_run_array();
        break;
    case 4:
        bed_reply(how % 8, how & 8, how & 16);
        break;
    case 5:
        bed_reply_raw(fuzz_u32(in), how & 2, NVME_RESPONSE_SIZE - how % 2);
        break;
    case 6:
        bed.now_ns += how * QUEUE_LEASE_NS / 16;
        bed_watch();
        break;
    default:
        if (how == 31) {
            bed_add_segment();
        } else if (how >= 28) {
            bed.window = POOL_PAGE << 4 * (how - 28);
        }
        bed_settle();
        break;
    }
}

static void
run_queue(struct fuzz_input in)
{
    while (in.left && !bed.violation) {
        step(&in);
    }
    for (bed_settle(); bed.n_held && !bed.violation; bed_settle()) {
        bed_reply(0, 2, true);
    }

    /* The first of two fused commands waits for the next command. */
    bool is_waiting = bed.n_unpassed == 1 && bed.sent[0].number == bed.n_sent
                      && bed.sent[0].command[1] % 4 == 1;
    FUZZ_CHECK(bed.violation || bed.n_responses + is_waiting == bed.n_sent);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct fuzz_input in = { data, size };
    struct nvme_request request;

    FUZZ_CHECK(nvme_decode_request(data, size, &request)
               || (request.depth > 1 && request.depth <= NVME_MAX_DEPTH));
    if (size >= NVME_COMMAND_SIZE) {
        nvme_judge_ana(data, data + NVME_COMMAND_SIZE,
                       size - NVME_COMMAND_SIZE);
    }
    bed_start();
    run_queue(in);
    bed_start_io();
    bed_allow_inline(size % 3 * POOL_PAGE);
    run_queue(in);
    return 0;
}
