/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The framing of a tcp lane.  The peer sends any headers and cuts the stream
 * anywhere; the core copies payloads in any pieces, or skips them.  The lane
 * must show each message as it was sent, in order, and as soon as its head has
 * arrived.  It must stop at the first invalid header. */

#include "fuzz/fuzz.h"

#include <errno.h>
#include <sys/ioctl.h>

#include "transport/tcp-private.h"

#define MAX_MESSAGES 64
#define MAX_STEPS 400
#define STREAM_SIZE (3u << 20)

/* Offsets count from the stream's start. */
struct message {
    struct chan_hdr hdr;        /* As peek() must report it. */
    bool valid;                 /* False: peek() must return EPROTO. */
    uint32_t ext_at;            /* Offset of the extension. */
    uint32_t ext_size;          /* Bytes of the extension. */
    uint32_t payload_at;        /* Offset of the payload. */
    uint32_t shown_at;          /* Bytes of the stream that peek() needs. */
};

static uint8_t noise[STREAM_SIZE];      /* Source of all but the headers. */
static uint8_t stream[STREAM_SIZE];
static struct transport_lane *lane;
static int peer_fd;

/* The progress of one input. */
static struct {
    struct message messages[MAX_MESSAGES];
    size_t n_messages;          /* Elements of 'messages' in use. */
    size_t n_consumed;          /* Messages that the core has consumed. */
    uint32_t taken;             /* Bytes copied of the next one's payload. */
    uint32_t size;              /* Bytes of 'stream' in use. */
    uint32_t sent;              /* Bytes that the socket has accepted. */
    bool ended;                 /* Has the peer shut the stream down? */
} run;

/* Stores one end of a new stream in 'peer_fd' and returns the other. */
static int
connect_peer(void)
{
    int fds[2];

    FUZZ_CHECK(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds));
    peer_fd = fds[1];
    return fds[0];
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    for (size_t i = 0; i < STREAM_SIZE; i++) {
        noise[i] = i * i * UINT64_C(0x9e3779b97f4a7c15) >> 56;
    }
    FUZZ_CHECK(!tcp_lane_open(connect_peer(), &lane));
    return 0;
}

/* Returns a size that is small, or close to a power of two up to 1 MiB.  All
 * thresholds of the format and of the receive buffer are such powers. */
static uint32_t
some_size(struct fuzz_input *in)
{
    unsigned int bits = fuzz_u8(in) % 16;
    uint32_t n = fuzz_u8(in);

    return bits < 4 ? n : (32u << bits) + n - 128;
}

/* Appends a message to the stream. */
static void
add_message(struct fuzz_input *in)
{
    unsigned int op = fuzz_u8(in) % 128;
    unsigned int flags = fuzz_u8(in) % 4;
    struct chan_hdr hdr = { chan_w0(op, some_size(in), flags, run.size % 251),
                            run.n_messages };

    fuzz_damage(in, &hdr, sizeof hdr);
    op = chan_op(hdr.w0);

    struct message m = { .hdr = hdr, .valid = !chan_stream_check(hdr) };
    uint32_t length = m.valid ? chan_length(hdr.w0) : 0;

    m.hdr.w1 &= ~(UINT64_C(0xff) << 24);
    m.ext_at = run.size + sizeof hdr;
    m.ext_size = m.valid ? chan_ext_size(op, chan_flags(hdr.w0)) : 0;
    m.payload_at = m.ext_at + m.ext_size;
    if (length >= CHAN_STREAM_ALIGN_FROM) {
        m.payload_at = (m.payload_at + CHAN_STREAM_ALIGN - 1)
                       / CHAN_STREAM_ALIGN * CHAN_STREAM_ALIGN;
    }
    m.shown_at = m.payload_at + (length <= TRANSPORT_WHOLE ? length : 0);

    uint32_t end = m.payload_at + length;
    if (run.n_messages < MAX_MESSAGES && end <= STREAM_SIZE) {
        memcpy(&stream[run.size], &hdr, sizeof hdr);
        memcpy(&stream[m.ext_at], &noise[m.ext_at], end - m.ext_at);
        run.size = end;
        run.messages[run.n_messages++] = m;
    }
}

/* Sends up to 'size' further bytes of the stream. */
static void
deliver(uint32_t size)
{
    uint32_t left = run.size - run.sent;
    ssize_t n = send(peer_fd, &stream[run.sent], size < left ? size : left,
                     MSG_NOSIGNAL);

    run.sent += n > 0 ? n : 0;
}

/* Copies up to 'size' further bytes of the payload of 'rx', which is 'm'. */
static void
copy_payload(const struct message *m, const struct transport_rx *rx,
             uint32_t size)
{
    uint32_t at = m->payload_at + run.taken;
    uint8_t *dst = malloc(size);

    FUZZ_CHECK(dst);
    uint32_t n = lane->ops->copy(lane, rx, run.taken, dst, size);
    FUZZ_CHECK(n <= size && at + n <= run.sent);
    FUZZ_CHECK(n == size || (rx->length > TRANSPORT_WHOLE
                             && (!n || size > TRANSPORT_TAIL)));
    FUZZ_CHECK(!memcmp(dst, &stream[at], n));
    run.taken += n;
    free(dst);
}

/* Peeks at the next message and copies up to 'size' bytes of it.  Consumes it
 * if that completes it, or if 'skip'.  Returns the result of peek(). */
static int
take_message(uint32_t size, bool skip)
{
    const struct message *m = &run.messages[run.n_consumed];
    bool is_due = run.n_consumed < run.n_messages && run.sent >= m->shown_at;
    struct transport_rx rx = { .taken = 0 };
    int error = lane->ops->peek(lane, &rx);
    int n_unread;

    if (error == EPROTO) {
        FUZZ_CHECK(is_due && !m->valid);
        return error;
    } else if (error) {
        FUZZ_CHECK(error == EAGAIN || (error == ECONNRESET && run.ended));
        FUZZ_CHECK(!ioctl(tcp_lane_cast(lane)->fd, FIONREAD, &n_unread));
        FUZZ_CHECK(!is_due
                   || (error == EAGAIN ? n_unread > 0
                       : run.sent < m->payload_at + chan_length(m->hdr.w0)));
        return error;
    }
    FUZZ_CHECK(is_due && m->valid);
    FUZZ_CHECK(rx.hdr.w0 == m->hdr.w0 && rx.hdr.w1 == m->hdr.w1);
    FUZZ_CHECK(!memcmp(rx.ext, &stream[m->ext_at], m->ext_size));
    FUZZ_CHECK(rx.length == chan_length(m->hdr.w0));
    FUZZ_CHECK(rx.length <= TRANSPORT_WHOLE || rx.taken == run.taken);

    uint32_t left = rx.length - run.taken;
    if (size && left) {
        copy_payload(m, &rx, size < left ? size : left);
    }
    if (skip || run.taken == rx.length) {
        lane->ops->consume(lane, &rx);
        run.n_consumed++;
        run.taken = 0;
    }
    return 0;
}

static void
send_ack(void)
{
    const struct chan_hdr hdr = {
        chan_w0(CHAN_OP_ACK, 0, CHAN_FIRST | CHAN_LAST, 0), 0
    };

    lane->ops->send(lane, hdr, NULL, 0, NULL, 0, 0);
    lane->ops->push(lane);
}

/* Ends the stream, after all its bytes unless 'cut', and reads to the end. */
static void
finish(bool cut)
{
    int error = 0;

    for (uint32_t i = 0; !error || error == EAGAIN; i++) {
        FUZZ_CHECK(i < STREAM_SIZE / sizeof(struct chan_hdr));
        if (!cut && run.sent < run.size) {
            deliver(STREAM_SIZE);
        } else if (!run.ended) {
            FUZZ_CHECK(!shutdown(peer_fd, SHUT_WR));
            run.ended = true;
        }
        lane->fresh = true;
        error = take_message(STREAM_SIZE, false);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    bool cut = fuzz_u8(&in) & 1;

    memset(&run, 0, sizeof run);
    close(peer_fd);
    FUZZ_CHECK(!lane->ops->resume(lane, connect_peer()));
    for (int i = 0; in.left && i < MAX_STEPS; i++) {
        uint8_t op = fuzz_u8(&in);

        lane->fresh = lane->fresh || !(op & 8);     /* A new visit. */
        switch (op % 8) {
        case 0: case 1:
            add_message(&in);
            break;
        case 2: case 3:
            deliver(some_size(&in));
            break;
        case 4: case 5: case 6:
            take_message(some_size(&in), op % 8 == 6);
            break;
        default:
            lane->ops->set_asleep(lane, true);
            send_ack();
            break;
        }
    }
    finish(cut);
    return 0;
}
