/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Batches, as the kernel's segmentation leaves them behind a Linux bridge. */

#include <poll.h>
#include <sched.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "conformance/roce/bridge.h"
#include "conformance/roce/test-roce.h"

#define SIZE ((size_t) 128 << 10)
#define PRIORITY 3

static bool is_tagged;
static unsigned int n_writes;

/* Reads the next RoCE frame without its tag.  Returns its size, or 0. */
static size_t
capture(uint8_t frame[PEER_MAX_FRAME])
{
    for (int i = 0; i < 100; i++) {
        poll(&(struct pollfd) { .fd = peer.fd, .events = POLLIN }, 1,
             (int) conf_ms(20000));

        ssize_t size = read(peer.fd, frame, PEER_MAX_FRAME);
        if (size <= 0) {
            break;
        }
        if (memcmp(frame, peer_mac, 6) != 0) {
            continue;
        }
        if (!is_tagged) {
            return size;
        }
        bool ok = peer_field(frame + 12, 4) == (0x81000000 | PRIORITY << 13);
        memmove(frame + 12, frame + 16, size - 16);
        return ok ? size - 4 : 0;
    }
    return 0;
}

/* Checks the ICRC and both checksums of the next packet, and then its other
 * bytes as those of a packet without offload. */
static bool
receive_segment(void)
{
    uint8_t frame[PEER_MAX_FRAME], sealed[PEER_MAX_FRAME];
    size_t udp = peer.v6 ? 54 : 34;
    size_t size = capture(frame);

    if (size < udp + 24) {
        return false;
    }

    uint64_t sum = 17 + size - udp;
    for (size_t i = peer.v6 ? 22 : 26; i < size; i += 2) {
        sum += peer_field(frame + i, 2);
    }
    peer_seal(&peer, memcpy(sealed, frame, size), size);
    if (memcmp(sealed, frame, size) != 0
        || (peer_field(frame + udp + 6, 2) && sum % 0xffff)) {
        return false;
    }
    memset(frame + udp + 6, 0, 2);
    if (!peer.v6) {
        memset(frame + 18, 0, 2);
    }
    peer_seal(&peer, frame, size);
    return peer_decode(&peer, frame, size, &got);
}

/* Expects the first 'length' bytes of the buffer, from packet 'seq' on. */
static bool
receive_message(uint32_t seq, size_t length)
{
    size_t mtu = 128U << peer.path_mtu;
    bool ok = true;

    for (size_t at = 0; ok && at < length; at += mtu) {
        size_t n = length - at < mtu ? length - at : mtu;

        ok = receive_segment() && got.seq == seq++ && got.size >= n
             && !memcmp(got.data + got.size - n, peer.ep->buf + at, n);
    }
    return ok;
}

/* Did the packets since the last call take at most 'n' writes?  Before Linux
 * 6.2 the first batch is refused, and no other is tried. */
static bool
took_writes(unsigned int n)
{
    bool refused = COUNTER(TX_BATCH_ERRORS) == 1;
    unsigned int before = n_writes;
    struct utsname name;

    n_writes = bridge_count_writes();
    return refused ? !uname(&name) && strverscmp(name.release, "6.2") < 0
                   : n_writes > before && n_writes - before <= n;
}

static bool
open_offload(uint8_t path_mtu, bool has_vlan)
{
    static int taps[2];

    peer.taps = taps;
    peer.path_mtu = path_mtu;
    is_tagged = has_vlan;
    n_writes = 0;
    if (!bridge_open_offload_taps(1024, taps) || !peer_open(&peer)) {
        return false;
    }
    bridge_configure(peer.ep, (struct packet_settings) {
        .may_batch = true, .has_vlan = has_vlan, .service_level = 8 + PRIORITY,
    });
    conf_fill(peer.ep->buf, SIZE, 7);
    return true;
}

static void
test_offload_takes_four_writes(void)
{
    struct peer_packet request = { .opcode = OP_READ };
    uint8_t frame[PEER_MAX_FRAME];

    SKIP_IF(unshare(CLONE_NEWNET), "no network namespaces");
    SKIP_IF(access("/dev/net/tun", R_OK | W_OK), "no access to /dev/net/tun");
    REQUIRE(open_offload(5, false));
    REQUIRE(post(WR_RDMA_WRITE, SIZE) && receive_message(0, SIZE));
    REQUIRE(took_writes(3));
    REQUIRE(post(WR_RDMA_WRITE_WITH_IMM, SIZE) && receive_message(32, SIZE));
    REQUIRE(took_writes(4));
    REQUIRE(post(WR_SEND, SIZE - 5) && receive_message(64, SIZE - 5));
    REQUIRE(took_writes(3));

    peer_add(&request, 8, (uintptr_t) peer.ep->buf);
    peer_add(&request, 4, peer.ep->mr->key);
    peer_add(&request, 4, SIZE);
    REQUIRE(write(peer.fd, frame, peer_encode(&peer, &request, frame)) > 0);
    REQUIRE(receive_message(0, SIZE) && took_writes(4));
    REQUIRE(COUNTER(TX_PACKETS) == 128);
}

/* The window of 128 packets ends within the message and within a batch. */
static void
test_offload_tags_and_keeps_nothing_back(void)
{
    SKIP_IF(unshare(CLONE_NEWNET), "no network namespaces");
    SKIP_IF(access("/dev/net/tun", R_OK | W_OK), "no access to /dev/net/tun");
    REQUIRE(open_offload(1, true));
    REQUIRE(post(WR_SEND, 9) && receive_message(0, 9));
    REQUIRE(post(WR_RDMA_WRITE, SIZE) && receive_message(1, 127 * 256UL));
    REQUIRE(took_writes(4));
}

CU_TestInfo offload_tests[] = {
    TEST(test_offload_takes_four_writes),
    TEST(test_offload_tags_and_keeps_nothing_back),
    CU_TEST_INFO_NULL,
};
