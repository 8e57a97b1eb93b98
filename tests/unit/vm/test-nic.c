/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The back end of an RDMA-only vmxnet3, and the frames that it knows.  The
 * test stands in for the device. */

#include <CUnit/Basic.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "frontend/vm/net/nic.h"
#include "support/cunit-run.h"
#include "verbs/device.h"
#include "wire/disks.h"
#include "wire/solicit.h"

#define GUEST_MAC 0x52, 0x54, 0, 0, 0, 1
#define PEER_MAC 2, 0, 0, 0, 0, 2
#define FD09(LAST) 0xfd, 9, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, LAST

static const uint8_t peer_mac[6] = { PEER_MAC };
static const uint8_t peer_ip4[16] = { [10] = 0xff, 0xff, 10, 9, 0, 2 };
static const uint8_t peer_ip6[16] = { FD09(2) };

static const uint8_t arp_request[42] = {
    0xff, 0xff, 0xff, 0xff, 0xff, 0xff, GUEST_MAC, 8, 6, 0, 1, 8, 0, 6, 4,
    0, 1, GUEST_MAC, 10, 9, 0, 1, 0, 0, 0, 0, 0, 0, 10, 9, 0, 2,
};
static const uint8_t arp_reply[60] = {
    GUEST_MAC, PEER_MAC, 8, 6, 0, 1, 8, 0, 6, 4,
    0, 2, PEER_MAC, 10, 9, 0, 2, GUEST_MAC, 10, 9, 0, 1,
};

/* These two lack their checksums: see set_checksum(). */
static uint8_t solicitation[86] = {
    0x33, 0x33, 0xff, 0, 0, 2, GUEST_MAC, 0x86, 0xdd,
    0x60, 0, 0, 0, 0, 32, 58, 255, FD09(1),
    0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, 0, 0, 2,
    135, 0, 0, 0, 0, 0, 0, 0, FD09(2), 1, 1, GUEST_MAC,
};
static uint8_t advertisement[86] = {
    GUEST_MAC, PEER_MAC, 0x86, 0xdd,
    0x60, 0, 0, 0, 0, 32, 58, 255, FD09(2), FD09(1),
    136, 0, 0, 0, 0x40, 0, 0, 0, FD09(2), 2, 1, PEER_MAC,
};

static struct nic *nic;
static int qemu;                /* The other end of its socket. */
static unsigned int n_asked;
static uint8_t asked[16];       /* The latest address. */

void
device_ask_neighbour(struct device *device, const uint8_t gid[16])
{
    (void) device;
    n_asked++;
    memcpy(asked, gid, sizeof asked);
}

/* An agent that repeats the NQN, and names one address. */
void
device_ask_disks(struct device *device, const struct disks_question *question)
{
    struct disks_answer answer = { .n_addresses = 1, .addresses[0][15] = 7 };

    (void) device;
    memcpy(answer.nqn, question->nqn, sizeof answer.nqn);
    nic_tell_disks(nic, &answer);
}

static void
set_checksum(uint8_t frame[86])
{
    unsigned int sum = 32 + 58;

    frame[56] = frame[57] = 0;
    for (int i = 22; i < 86; i += 2) {
        sum += frame[i] * 256U + frame[i + 1];
    }
    sum = 0xffff - sum % 0xffff;
    frame[56] = (uint8_t) (sum >> 8);
    frame[57] = (uint8_t) sum;
}

static void
set_up(void)
{
    int fds[2];

    if (socketpair(AF_UNIX, SOCK_STREAM, 0, fds)) {
        abort();
    }
    nic = nic_create(NULL, fds[0]);
    qemu = fds[1];
    n_asked = 0;
    set_checksum(solicitation);
    set_checksum(advertisement);
}

static void
tear_down(void)
{
    nic_destroy(nic);
    close(qemu);
}

/* Hands 'size' bytes to the back end, 'step' at a time. */
static void
feed(const uint8_t *data, size_t size, size_t step)
{
    for (size_t i = 0; i < size; i += step) {
        size_t n = size - i < step ? size - i : step;

        CU_ASSERT_FATAL(write(qemu, &data[i], n) == (ssize_t) n);
        CU_ASSERT_FATAL(!nic_run(nic));
    }
}

static void
send_frame(const uint8_t *frame, size_t size, size_t step)
{
    const uint8_t prefix[4] = { 0, (uint8_t) (size >> 16),
                                (uint8_t) (size >> 8), (uint8_t) size };

    feed(prefix, sizeof prefix, step);
    feed(frame, size, step);
}

/* Is 'frame' the next thing that QEMU reads? */
static bool
receives(const uint8_t *frame, size_t size)
{
    uint8_t got[4 + NIC_MAX_ANSWER];

    return recv(qemu, got, 4 + size, MSG_DONTWAIT) == (ssize_t) (4 + size)
           && !got[0] && !got[1] && got[2] * 256U + got[3] == size
           && !memcmp(&got[4], frame, size);
}

static bool
is_silent(void)
{
    uint8_t byte;

    return recv(qemu, &byte, 1, MSG_DONTWAIT) < 0;
}

static void
test_nic_answers(void)
{
    for (size_t step = 1; step <= sizeof solicitation; step++) {
        send_frame(arp_request, sizeof arp_request, step);
        CU_ASSERT(!memcmp(asked, peer_ip4, 16));
        send_frame(solicitation, sizeof solicitation, step);
        send_frame(solicitation, sizeof solicitation, step);
        CU_ASSERT(!memcmp(asked, peer_ip6, 16));
        CU_ASSERT_EQUAL(n_asked, 3 * step);
        CU_ASSERT(is_silent());

        nic_answer(nic, peer_ip6, peer_mac);
        nic_answer(nic, peer_ip6, peer_mac);
        CU_ASSERT(receives(advertisement, sizeof advertisement));
        CU_ASSERT(is_silent());
        nic_answer(nic, peer_ip4, peer_mac);
        CU_ASSERT(receives(arp_reply, sizeof arp_reply));
    }
}

static void
test_nic_disks(void)
{
    enum { AT_VERSION = 21, AT_N = 22, AT_NQN = 30, AT_ADDRESSES = 254 };
    uint8_t frame[1278] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2, 0, 0, 0, 0,
                            0, 0x88, 0xb5, 'p', 'v', 'r', 'd', 'm', 'a', 0, 2,
                            [AT_NQN] = 'n' };

    send_frame(frame, AT_ADDRESSES, 100);
    frame[AT_VERSION] = 1;
    send_frame(frame, AT_ADDRESSES - 1, 100);
    CU_ASSERT(is_silent());

    send_frame(frame, AT_ADDRESSES, 100);
    frame[AT_N] = 1;
    frame[AT_ADDRESSES + 15] = 7;
    CU_ASSERT(receives(frame, sizeof frame));
}

static void
test_nic_skips_other_frames(void)
{
    static uint8_t large[69632];

    memcpy(large, arp_request, sizeof arp_request);
    send_frame(large, sizeof large, 4096);
    send_frame(large, SOLICIT_MAX_FRAME + 1, 100);
    send_frame(large, 0, 4);
    send_frame(arp_reply, sizeof arp_reply, 100);
    CU_ASSERT_EQUAL(n_asked, 0);
    send_frame(large, SOLICIT_MAX_FRAME, 100);
    CU_ASSERT_EQUAL(n_asked, 1);
}

static void
test_nic_tells_vlans(void)
{
    static const struct {
        uint8_t tag[4];
        size_t size;            /* Of the frame. */
        uint16_t vlan;          /* That is told. */
    } table[] = {
        { { 0x81, 0, 0, 20 }, 46, 20 },
        { { 0x81, 0, 0x60, 20 }, 46, 0 },       /* Told already. */
        { { 0x81, 0, 0x60, 0 }, 46, 0 },        /* Only a priority. */
        { { 0x88, 0xa8, 0xff, 0xfe }, 46, 4094 },
        { { 0x81, 0, 0, 21 }, 15, 0 },
        { { 8, 0, 0x45, 0 }, 46, 0 },
    };
    uint8_t frame[46];

    memcpy(frame, arp_request, 12);
    memcpy(frame + 16, arp_request + 12, 30);
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        memcpy(frame + 12, table[i].tag, 4);
        send_frame(frame, table[i].size, 100);
        CU_ASSERT_EQUAL(nic_take_vlan(nic), table[i].vlan);
    }
    CU_ASSERT_EQUAL(n_asked, 0);
}

static void
test_nic_ends(void)
{
    CU_ASSERT_EQUAL(nic_run(nic), 0);
    CU_ASSERT(!shutdown(qemu, SHUT_WR));
    CU_ASSERT_EQUAL(nic_run(nic), ECONNRESET);
}

static void
test_nic_wrong_framing(void)
{
    CU_ASSERT_EQUAL(write(qemu, "\0\1\x10\1", 4), 4);
    CU_ASSERT_EQUAL(nic_run(nic), EPROTO);
}

/* A QEMU that does not read loses whole answers, and holds nobody up. */
static void
test_nic_full_socket(void)
{
    unsigned int n = 0;

    for (int i = 0; i < 20000; i++) {
        send_frame(arp_request, sizeof arp_request, 100);
        nic_answer(nic, peer_ip4, peer_mac);
    }
    while (receives(arp_reply, sizeof arp_reply)) {
        n++;
    }
    CU_ASSERT(n > 0 && n < 20000 && is_silent());
    send_frame(solicitation, sizeof solicitation, 100);
    nic_answer(nic, peer_ip6, peer_mac);
    CU_ASSERT(receives(arp_reply, sizeof arp_reply));   /* It was kept. */
    CU_ASSERT(receives(advertisement, sizeof advertisement));
}

/* Questions that are never answered do not keep a new one out. */
static void
test_nic_scan(void)
{
    uint8_t frame[sizeof arp_request];

    memcpy(frame, arp_request, sizeof frame);
    for (int i = 256; i < 2000; i++) {
        frame[40] = (uint8_t) (i >> 8);
        frame[41] = (uint8_t) i;
        send_frame(frame, sizeof frame, 100);
    }
    send_frame(arp_request, sizeof arp_request, 100);
    nic_answer(nic, peer_ip4, peer_mac);
    CU_ASSERT(receives(arp_reply, sizeof arp_reply));
}

static void
test_solicit_refuses(void)
{
    static const struct {
        bool ip6;
        uint8_t at, n, value;   /* Sets 'n' bytes. */
    } changes[] = {
        { false, 28, 4, 0 },    /* A probe. */
        { false, 41, 1, 1 },    /* An announcement. */
        { false, 38, 1, 224 },  /* For a group. */
        { false, 22, 1, 1 },    /* From a group. */
        { false, 12, 1, 0x81 }, /* Another Ethernet type. */
        { false, 18, 1, 8 },    /* Another length of MACs. */
        { true, 22, 16, 0 },    /* Duplicate address detection. */
        { true, 77, 1, 1 },     /* For the sender's own address. */
        { true, 62, 1, 0xff },  /* For a group. */
        { true, 21, 1, 254 },   /* Through a router. */
        { true, 55, 1, 1 },     /* Another code. */
        { true, 79, 1, 0 },     /* An option without length. */
        { true, 79, 1, 2 },     /* An option beyond the end. */
    };
    struct solicit solicit;
    uint8_t frame[86];

    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        size_t size = changes[i].ip6 ? sizeof frame : sizeof arp_request;

        memcpy(frame, changes[i].ip6 ? solicitation : arp_request, size);
        CU_ASSERT(solicit_decode(frame, size, &solicit));
        CU_ASSERT(!solicit_decode(frame, size - 1, &solicit));
        memset(&frame[changes[i].at], changes[i].value, changes[i].n);
        if (changes[i].ip6) {
            set_checksum(frame);
        }
        CU_ASSERT(!solicit_decode(frame, size, &solicit));
    }
    memcpy(frame, solicitation, sizeof frame);
    frame[57] ^= 1;
    CU_ASSERT(!solicit_decode(frame, sizeof frame, &solicit));
}

static void
test_solicit_answers(void)
{
    uint8_t gid[16];

    CU_ASSERT(solicit_decode_answer(arp_reply, sizeof arp_reply, gid)
              && !memcmp(gid, peer_ip4, 16));
    CU_ASSERT(solicit_decode_answer(advertisement, sizeof advertisement, gid)
              && !memcmp(gid, peer_ip6, 16));
    CU_ASSERT(!solicit_decode_answer(arp_request, sizeof arp_request, gid));
    CU_ASSERT(!solicit_decode_answer(solicitation, sizeof solicitation, gid));
}

/* A saved position lies beyond its frame. */
static void
test_nic_wrong_position(void)
{
    for (uint32_t n = 13; n <= 14; n++) {
        nic_set_position(nic, (struct nic_position) { n, { 0, 0, 0, 10 } });
        CU_ASSERT_EQUAL(nic_get_position(nic).n_received, n % 14);
    }
}

/* The NIC keeps only the start of such a frame. */
static void
test_nic_jumbo_frame(void)
{
    uint8_t frame[4 + 2048] = { 0, 0, 8, 0, [16] = 0x81, 0, 0, 5 };

    feed(frame, sizeof frame, 100);
    CU_ASSERT(!nic_take_vlan(nic));
}

int
main(void)
{
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }
    CU_pSuite suite = CU_add_suite_with_setup_and_teardown("nic", NULL, NULL,
                                                           set_up, tear_down);
    CU_ADD_TEST(suite, test_nic_answers);
    CU_ADD_TEST(suite, test_nic_disks);
    CU_ADD_TEST(suite, test_nic_skips_other_frames);
    CU_ADD_TEST(suite, test_nic_tells_vlans);
    CU_ADD_TEST(suite, test_nic_ends);
    CU_ADD_TEST(suite, test_nic_wrong_framing);
    CU_ADD_TEST(suite, test_nic_full_socket);
    CU_ADD_TEST(suite, test_nic_scan);
    CU_ADD_TEST(suite, test_solicit_refuses);
    CU_ADD_TEST(suite, test_solicit_answers);
    CU_ADD_TEST(suite, test_nic_wrong_position);
    CU_ADD_TEST(suite, test_nic_jumbo_frame);
    return cunit_run();
}
