/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A guest as in fuzz-vm-driver.c with a tap, on which any frames arrive:
 * neighbour discovery, MADs, and packets for its QPs.
 *
 * An input is a series of steps. */

#include "fuzz/vm-guest.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "conformance/roce/peer.h"
#include "support/vm-mad.h"

#define MAX_STEPS 64
#define GSI_QKEY 0x80010000

/* Sends a frame, and gives the device some time to take it. */
static void
deliver(const struct peer *wire, const uint8_t *frame, size_t size)
{
    int n_unread = 0;

    send(wire->fd, frame, size, MSG_NOSIGNAL);
    for (int i = 0; i < 100 && !ioctl(wire->fd, SIOCOUTQ, &n_unread)
                    && n_unread; i++) {
        usleep(20);
    }
}

static struct peer_packet
make_mad(const struct guest *array, struct fuzz_input *in)
{
    struct peer_packet packet = { .opcode = OP_UD, .qpn = 1 };

    peer_add(&packet, 4, GSI_QKEY);
    peer_add(&packet, 4, 1);
    guest_make_mad(array, in, &packet.data[packet.size]);
    packet.size += DRV_MAD_SIZE;
    return packet;
}

static struct peer_packet
make_request(const struct guest *g, struct fuzz_input *in)
{
    struct peer_packet packet = { .opcode = fuzz_u8(in) };
    uint32_t length = fuzz_edge(in);

    packet.qpn = g->qps[fuzz_u8(in) % N_QPS].qpn;
    packet.seq = fuzz_u8(in) % 8 - PEER_PSN;
    peer_add(&packet, 8, (uintptr_t) g->buf->va + fuzz_edge(in));
    peer_add(&packet, 4, g->mrs[fuzz_u8(in) % N_MRS].rkey);
    peer_add(&packet, 4, length);
    packet.size = (size_t) fuzz_u8(in) % 8 * 4 + length % 2048;
    return packet;
}

static void
run_step(struct guest *g, const struct peer *wire, struct fuzz_input *in)
{
    uint8_t frame[PEER_MAX_FRAME];
    uint8_t step = fuzz_u8(in) % 4;

    if (step == 1) {
        size_t size = 1 + fuzz_u8(in);

        fuzz_bytes(in, frame, size);
        deliver(wire, frame, size);
    } else if (step) {
        const struct peer_packet packet = step == 2 ? make_mad(g->peer, in)
                                                    : make_request(g, in);
        size_t size = peer_encode(wire, &packet, frame);

        fuzz_damage(in, frame, size);
        peer_seal(wire, frame, size);
        deliver(wire, frame, size);
    } else {
        guest_operate(g, in, 1);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct conf_ep port_0;
    struct fuzz_input in = { data, size };
    struct guest g;
    int fds[2];

    FUZZ_CHECK(!socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, fds));
    fake_agent_give_tap(guest_agent, fds[1], 1500);
    guest_boot(&g, 0, FAKE_HW_VERSION - 13);

    struct peer wire = { .v6 = true, .fd = fds[0], .ep = &port_0 };
    struct guest array = g;
    array.peer = &g;
    fake_agent_gid(1, array.gid);
    fake_agent_gid(1, wire.gid);
    fake_agent_gid(0, wire.ep_gid);
    guest_connect(&g, &array);
    fake_agent_catch_up(guest_agent);
    for (int i = 0; i < MAX_STEPS && in.left; i++) {
        run_step(&g, &wire, &in);
    }
    guest_close(&g);
    close(fds[0]);
    return 0;
}
