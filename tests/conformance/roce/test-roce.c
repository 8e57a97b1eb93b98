/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Path roce against a played peer, and over networks with faults.  Link with
 * --wrap for malloc and calloc. */

#include "conformance/roce/test-roce.h"

#include <signal.h>
#include <stdio.h>

#include "support/cunit-run.h"

struct conf_mode mode;
struct peer peer;
struct peer_packet got;
_Atomic unsigned int n_allocations;

void *wrap_malloc(size_t size) __asm__("__wrap_malloc");
void *real_malloc(size_t size) __asm__("__real_malloc");
void *wrap_calloc(size_t n, size_t size) __asm__("__wrap_calloc");
void *real_calloc(size_t n, size_t size) __asm__("__real_calloc");

void *
wrap_malloc(size_t size)
{
    n_allocations++;
    return real_malloc(size);
}

void *
wrap_calloc(size_t n, size_t size)
{
    n_allocations++;
    return real_calloc(n, size);
}

/* Returns true if the next packet is this one, with 'size' bytes behind its
 * BTH. */
bool
expect(enum peer_opcode opcode, uint32_t seq, size_t size)
{
    bool valid = peer_receive(&peer, &got);

    if (valid && got.opcode == opcode && got.seq == (seq & CHAN_PSN_MASK)
        && got.size == size && got.qpn == PEER_QPN) {
        return true;
    }
    printf("got %s: opcode %u, seq %u, %zu bytes\n",
           valid ? "another packet" : "no valid packet", got.opcode, got.seq,
           got.size);
    return false;
}

bool
expect_ack(uint32_t seq, uint32_t msn)
{
    return expect(OP_ACK, seq, 4) && got.data[0] == ACK
           && peer_field(got.data + 1, 3) == msn;
}

bool
expect_nak(uint32_t seq, uint8_t syndrome)
{
    return expect(OP_ACK, seq, 4) && got.data[0] == syndrome;
}

/* Each payload is conf_fill()'s pattern for the packet's 'seq'. */
static bool
fill_and_send(struct peer_packet *packet, size_t length)
{
    conf_fill(packet->data + packet->size, length, packet->seq);
    packet->size += length;
    return peer_send(&peer, packet);
}

/* Sends a packet that has only a payload. */
bool
send_data(enum peer_opcode opcode, uint32_t seq, size_t length)
{
    struct peer_packet packet = { .opcode = opcode, .seq = seq };

    return fill_and_send(&packet, length);
}

/* Sends the first packet of a READ or WRITE of the endpoint's buffer. */
bool
send_rdma(enum peer_opcode opcode, uint32_t seq, uint32_t rkey, size_t offset,
          size_t length)
{
    struct peer_packet packet = { .opcode = opcode, .seq = seq };

    peer_add(&packet, 8, (uintptr_t) peer.ep->buf + offset);
    peer_add(&packet, 4, rkey);
    peer_add(&packet, 4, length);
    return fill_and_send(&packet, opcode == OP_READ ? 0
                                  : length < MTU ? length : MTU);
}

/* Sends a packet that has an AETH. */
bool
send_answer(enum peer_opcode opcode, uint32_t seq, uint8_t syndrome,
            size_t length)
{
    struct peer_packet packet = { .opcode = opcode, .seq = seq };

    peer_add(&packet, 4, (uint32_t) syndrome << 24);
    return fill_and_send(&packet, length);
}

/* Posts a signaled request with id 0 for the start of the buffer. */
bool
post(enum wr_opcode opcode, size_t length)
{
    return !conf_post(peer.qp, &(struct conf_wr) {
        .opcode = opcode, .flags = WR_SIGNALED, .imm = FAR_KEY,
        .sge = { conf_sge(peer.ep, peer.ep->buf, length) }, .n_sge = 1,
        .remote_addr = FAR_ADDRESS, .rkey = FAR_KEY, .compare_add = 5,
        .swap = 6 });
}

static struct tap_ops default_tap_ops;

static void
set_up(void)
{
    mode = (struct conf_mode) { .name = "roce" };
    peer = (struct peer) { 0 };
    conf_tap_ops = default_tap_ops;
    conf_agent = fake_agent_create();
}

static void
set_up_v6(void)
{
    set_up();
    peer.v6 = true;
}

static void
tear_down(void)
{
    peer_close(&peer);
    conf_cleanup();
    fake_agent_destroy(conf_agent);
}

int
main(void)
{
    CU_SuiteInfo suites[] = {
        { "requester", NULL, NULL, set_up, tear_down, requester_tests },
        { "responder", NULL, NULL, set_up, tear_down, responder_tests },
        { "link-ipv4", NULL, NULL, set_up, tear_down, link_tests },
        { "link-ipv6", NULL, NULL, set_up_v6, tear_down, link_tests },
        { "network", NULL, NULL, set_up, tear_down, network_tests },
        { "adapter", NULL, NULL, set_up, tear_down, adapter_tests },
        { "small-mtu", NULL, NULL, set_up, tear_down, small_mtu_tests },
        { "offload-ipv4", NULL, NULL, set_up, tear_down, offload_tests },
        { "offload-ipv6", NULL, NULL, set_up_v6, tear_down, offload_tests },
        CU_SUITE_INFO_NULL,
    };

    signal(SIGPIPE, SIG_IGN);
    conf_mode = &mode;
    default_tap_ops = conf_tap_ops;
    return CU_initialize_registry() || CU_register_suites(suites)
           ? EXIT_FAILURE : cunit_run();
}
