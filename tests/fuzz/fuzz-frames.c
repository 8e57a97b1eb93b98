/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* chan_frame_check(): each part of a frame that passes lies within the frame,
 * or within the payload that it offers.  The input is the frame's head. */

#include "fuzz/fuzz.h"

#include <sys/param.h>

#include "wire/chan-frames.h"

static void
check_records(const struct chan_frame *frame, const uint8_t *bytes,
              uint32_t size)
{
    struct chan_record record = chan_frame_begin(frame);
    unsigned int n = 0;

    for (; chan_frame_next(frame, bytes, &record); n++) {
        uint64_t w0 = record.hdr.w0;

        FUZZ_CHECK(record.ext + chan_ext_size(chan_op(w0), chan_flags(w0))
                   <= frame->head_size);
        FUZZ_CHECK(chan_length(w0) <= CHAN_MAX_SEGMENT);
        if (frame->kind == CHAN_FRAME_OFFER
            && record.next == frame->head_size) {
            FUZZ_CHECK(record.payload == size
                       && chan_length(w0) == frame->payload_size);
        } else {
            FUZZ_CHECK((uint64_t) record.payload + chan_length(w0) <= size);
        }
    }
    FUZZ_CHECK((n > 0) == (frame->kind >= CHAN_FRAME_DATA));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    struct chan_frame frame;

    fuzz_bytes(&in, &frame, sizeof frame);

    uint32_t sent = frame.reserved ? size
                    : MIN(chan_frame_size(&frame), 2 * CHAN_MAX_SEGMENT);
    uint8_t *bytes = calloc(1, MAX(sent, 1));

    memcpy(bytes, data, MIN(sent, size));
    if (chan_frame_check(bytes, sent, &frame)) {
        check_records(&frame, bytes, sent);
    }
    free(bytes);
    return 0;
}
