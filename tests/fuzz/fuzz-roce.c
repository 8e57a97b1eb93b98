/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Frames from the wire, for the parser and for the QPs behind it.  Whatever
 * arrives, the endpoint stays within its region, and sends only well-formed
 * frames to its peer.  Most frames get a right ICRC, or nothing would pass. */

#include "fuzz/fuzz.h"

#include "conformance/roce/peer.h"
#include "progress/progress.h"
#include "rc/flow.h"
#include "transport/roce/bth.h"
#include "transport/roce/frame.h"

#define MTU 256
#define REGION_SIZE (300 * MTU)
#define MAX_STEPS 64

/* One endpoint for each family of IP. */
static struct target {
    struct peer peer;
    struct qp *ud;
    struct sge region;          /* The sanitizer guards its bounds. */
} targets[2];

static void
remove_agent(void)
{
    fake_agent_destroy(conf_agent);
}

static void
set_up(void)
{
    static const struct conf_mode mode = { .name = "roce" };

    conf_mode = &mode;
    conf_agent = fake_agent_create();
    atexit(remove_agent);
    for (int i = 0; i < 2; i++) {
        struct target *t = &targets[i];
        void *memory = calloc(REGION_SIZE / MTU, MTU);

        t->peer = (struct peer) { .v6 = i, .path_mtu = 1, .timeout = 20,
                                  .retry_cnt = 2 };
        FUZZ_CHECK(peer_open(&t->peer));
        t->ud = peer_open_ud(&t->peer);
        const struct mr *mr = conf_mr(t->peer.ep, memory, (size_t) REGION_SIZE,
                                      conf_patient_opts().access);
        FUZZ_CHECK(t->ud && mr);
        t->region = (struct sge) { (uintptr_t) memory, REGION_SIZE, mr->key };
    }
}

/* Here the sanitizer sees the end of the frame. */
static void
parse(const uint8_t *data, size_t size)
{
    struct packet_flow flow;
    struct frame_body body;
    struct transport_rx rx;

    if (frame_decode(data, size, data, &flow, &body) == FRAME_ROCE) {
        FUZZ_CHECK(body.data + body.size < data + size);
    }
    if (size >= BTH_SIZE
        && bth_decode(data, size, &flow, &rx) == BTH_MESSAGE) {
        FUZZ_CHECK(rx.payload + rx.length <= data + size);
    }
}

static uint32_t
take_length(struct fuzz_input *in)
{
    uint32_t x = fuzz_u8(in);

    return x < 64 ? x : x < 128 ? x % 4 * MTU
           : x < 192 ? REGION_SIZE - (x - 128) : fuzz_u32(in);
}

static void
send_packet(struct target *t, struct fuzz_input *in, unsigned int how)
{
    static const uint8_t sizes[] = { 0, 4, 8, 12, 16, 20, 28, 1 };
    struct peer_packet packet = { .opcode = fuzz_u8(in), .ack_req = how & 1 };
    uint8_t frame[PEER_MAX_FRAME];

    packet.opcode %= how & 2 ? 256 : 24;
    packet.seq = fuzz_u8(in) % 8 - 4;
    qp_lock(t->peer.qp);
    if (packet.opcode >= OP_UD) {
        packet.qpn = t->ud->qpn;
        peer_add(&packet, 4, PEER_QKEY);
    } else if (packet.opcode >= OP_DATA_FIRST && packet.opcode < OP_CMP_SWAP) {
        packet.seq += t->peer.qp->sq.acked + 1 - PEER_PSN;
        peer_add(&packet, 1, fuzz_u8(in));
    } else {
        packet.seq += t->peer.qp->resp.psn - PEER_PSN;
        peer_add(&packet, 8, t->region.addr + take_length(in));
        peer_add(&packet, 4, t->region.lkey);
        peer_add(&packet, 4, take_length(in));
    }
    qp_unlock(t->peer.qp);
    packet.tos = how & 4 ? 3 : 0;
    packet.size = sizes[fuzz_u8(in) % 8];
    packet.size = (packet.size + take_length(in)) % sizeof packet.data;

    /* A CNP would go to the damaged source of a marked datagram. */
    size_t size = peer_encode(&t->peer, &packet, frame);
    if (how & 8 && !packet.qpn && !packet.tos) {
        fuzz_damage(in, frame, size);
        peer_seal(&t->peer, frame, size);
    }
    FUZZ_CHECK(write(t->peer.fd, frame, size) > 0);
}

static void
post(struct target *t, struct fuzz_input *in, unsigned int how)
{
    struct sge sge = t->region;

    sge.length = take_length(in) % REGION_SIZE;
    sge.addr += REGION_SIZE - sge.length;
    if (how % 8 <= WR_ATOMIC_FETCH_AND_ADD) {
        conf_post(t->peer.qp, &(struct conf_wr) {
            .opcode = how % 8, .flags = how & 8 ? WR_FENCE : WR_SIGNALED,
            .sge = { sge }, .n_sge = 1 });
    } else {
        conf_post_recv(how & 8 ? t->ud : t->peer.qp, 0, &sge, 1);
    }
}

/* Serves the endpoint with a clock that is 'ahead_ms' fast, and checks what it
 * sends. */
static void
serve(struct target *t, uint64_t ahead_ms)
{
    struct peer_packet packet;
    uint8_t frame[PEER_MAX_FRAME];
    struct wc wc[MAX_STEPS];
    ssize_t size = 0;

    cq_poll(t->peer.ep->cq, MAX_STEPS, wc);
    qp_lock(t->peer.qp);
    lane_progress(qp_lane(t->peer.qp), NULL);
    flow_run_timer(t->peer.qp, clock_now_ns() + ahead_ms * CLOCK_NS_PER_MS);
    while ((size = read(t->peer.fd, frame, sizeof frame)) > 0) {
        FUZZ_CHECK(peer_decode(&t->peer, frame, size, &packet));
    }
    qp_unlock(t->peer.qp);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    struct target *t = &targets[fuzz_u8(&in) % 2];

    if (!conf_agent) {
        set_up();
    }
    parse(data, size);
    FUZZ_CHECK(peer_connect(&t->peer));
    for (int i = 0; i < MAX_STEPS && in.left; i++) {
        unsigned int step = fuzz_u8(&in);

        if (step < 160) {
            send_packet(t, &in, step);
        } else if (step < 240) {
            post(t, &in, step);
        }
        serve(t, step < 240 ? 0 : 1U << step % 16);
    }
    return 0;
}
