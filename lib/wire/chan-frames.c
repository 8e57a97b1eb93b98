/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "wire/chan-frames.h"

#include <string.h>

#include "wire/chan-stream.h"

/* Returns the place before the first record of 'frame'. */
struct chan_record
chan_frame_begin(const struct chan_frame *frame)
{
    return (struct chan_record) {
        .next = sizeof *frame,
        .payloads_end = chan_frame_align(frame->head_size),
    };
}

/* Advances '*record' in 'frame', which lies at 'bytes'.  Returns false, and
 * leaves '*record' as it is, at the end. */
bool
chan_frame_next(const struct chan_frame *frame, const uint8_t *bytes,
                struct chan_record *record)
{
    if (record->next + sizeof record->hdr > frame->head_size) {
        return false;
    }
    memcpy(&record->hdr, bytes + record->next, sizeof record->hdr);

    uint64_t w0 = record->hdr.w0;
    record->ext = record->next + sizeof record->hdr;
    record->next = record->ext + chan_ext_size(chan_op(w0), chan_flags(w0));
    if (chan_length(w0) <= CHAN_FRAME_INLINE) {
        record->payload = record->next;
        record->next += chan_length(w0);
    } else {
        record->payload = chan_frame_align(record->payloads_end);
        record->payloads_end = record->payload + chan_length(w0);
    }
    return true;
}

static bool
check_records(const struct chan_frame *frame, const uint8_t *bytes)
{
    struct chan_record record = chan_frame_begin(frame);
    uint32_t start = record.payloads_end;

    while (chan_frame_next(frame, bytes, &record)) {
        if (chan_stream_check(record.hdr) || chan_stream_more(record.hdr.w1)) {
            return false;
        }
    }
    return record.ext && record.next == frame->head_size
           && record.payloads_end == start + frame->payload_size
           && (frame->kind == CHAN_FRAME_DATA
               || (frame->payload_size
                   && chan_length(record.hdr.w0) == frame->payload_size));
}

/* Returns true, and copies the header to '*frame', if the 'size' bytes at
 * 'bytes' are a valid frame. */
bool
chan_frame_check(const uint8_t *bytes, uint32_t size, struct chan_frame *frame)
{
    if (size < sizeof *frame) {
        return false;
    }
    memcpy(frame, bytes, sizeof *frame);
    if (frame->version != CHAN_FRAME_VERSION
        || frame->head_size > CHAN_FRAME_MAX_HEAD
        || frame->payload_size > CHAN_FRAME_MAX_PAYLOAD
        || chan_frame_size(frame) != size) {
        return false;
    }
    switch (frame->kind) {
    case CHAN_FRAME_HELLO:
    case CHAN_FRAME_SWITCH:
    case CHAN_FRAME_CONTROL:
        return frame->head_size == sizeof *frame && !frame->payload_size;
    case CHAN_FRAME_PROBE:
        return frame->head_size == sizeof *frame
               && frame->payload_size == CHAN_FRAME_PROBE_PAYLOAD;
    case CHAN_FRAME_DATA:
    case CHAN_FRAME_OFFER:
        return check_records(frame, bytes);
    default:
        return false;
    }
}
