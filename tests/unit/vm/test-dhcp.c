/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The DHCP server, against frames that are written out from RFC 2131. */

#include <string.h>

#include "frontend/vm/net/dhcp.h"
#include "support/cunit-run.h"

#define BYTES(...) (const uint8_t[]) { __VA_ARGS__ }, \
                   sizeof((const uint8_t[]) { __VA_ARGS__ })
#define HAS(AT, ...) (!memcmp(&answer[AT], BYTES(__VA_ARGS__)))
#define MAC 2, 0, 0, 0, 0, 7
#define TIMES 51, 4, 0x01, 0xe1, 0x33, 0x80, 58, 4, 0, 0, 2, 88, \
              59, 4, 0, 0, 4, 176

/* Offsets in a frame without IP options. */
enum { IP = 14, DST = 30, UDP = 34, MSG = 42, FLAGS = 52, CIADDR = 54,
       YIADDR = 58, CHADDR = 70, COOKIE = 278, OPTIONS = 282 };

static const struct dhcp_lease lease = { 0x0a010205, 23, 0, { 0 } };
static uint8_t frame[1514], answer[DHCP_MAX_ANSWER];
static size_t size;             /* Of 'frame'. */

static void
make(const uint8_t *options, size_t n)
{
    size = OPTIONS + n;
    memset(frame, 0, sizeof frame);
    memcpy(frame, BYTES(255, 255, 255, 255, 255, 255, MAC, 8, 0,
                        0x45, 0, (size - IP) >> 8, (size - IP) & 255, 0, 0,
                        0x40, 0, 64, 17, 0, 0, 0, 0, 0, 0, 255, 255, 255, 255,
                        0, 68, 0, 67, (size - UDP) >> 8, (size - UDP) & 255,
                        0, 0, 1, 1, 6, 0, 0xde, 0xad, 0xbe, 0xef));
    memcpy(&frame[CHADDR], BYTES(MAC));
    memcpy(&frame[COOKIE], BYTES(99, 130, 83, 99));
    memcpy(&frame[OPTIONS], options, n);
}

/* Returns false if 'frame' gets no answer. */
static bool
ask(const struct dhcp_lease *offered)
{
    struct dhcp_request request;
    unsigned int sum = 0;

    if (!dhcp_decode(frame, size, &request)) {
        return false;
    }
    CU_ASSERT_EQUAL(dhcp_encode_answer(&request, offered, answer), 342);
    for (int i = IP; i < UDP; i += 2) {
        sum += answer[i] * 256U + answer[i + 1];
    }
    CU_ASSERT_EQUAL(sum % 0xffff, 0);
    CU_ASSERT(HAS(12, 8, 0, 0x45, 0, 1, 72));
    CU_ASSERT(HAS(UDP, 0, 67, 0, 68, 1, 52, 0, 0, 2, 1, 6, 0, 0xde, 0xad, 0xbe,
                  0xef));
    CU_ASSERT(HAS(CHADDR, MAC) && HAS(COOKIE, 99, 130, 83, 99));
    return true;
}

/* The client asks for a router and a name server in vain. */
static void
test_dhcp_offer(void)
{
    make(BYTES(55, 3, 1, 3, 6, 0, 0, 53, 1, 1, 50, 4, 10, 9, 9, 9, 255));
    CU_ASSERT(ask(&lease));
    CU_ASSERT(HAS(0, MAC) && HAS(DST - 4, 10, 1, 2, 0, 10, 1, 2, 5));
    CU_ASSERT(HAS(YIADDR, 10, 1, 2, 5));
    CU_ASSERT(HAS(OPTIONS, 53, 1, 2, 54, 4, 10, 1, 2, 0, TIMES,
                  1, 4, 255, 255, 254, 0, 255));

    frame[FLAGS] = 0x80;
    CU_ASSERT(ask(&(struct dhcp_lease) { 0x0a010204, 31, 4200, { 0 } }));
    CU_ASSERT(HAS(0, 255, 255, 255, 255, 255, 255) && HAS(FLAGS, 0x80, 0)
              && HAS(DST, 255, 255, 255, 255));
    CU_ASSERT(HAS(OPTIONS, 53, 1, 2, 54, 4, 10, 1, 2, 5, TIMES,
                  1, 4, 255, 255, 255, 254, 26, 2, 0x10, 0x68, 255));
}

/* An array in the subnet needs no route. */
static void
test_dhcp_routes(void)
{
    struct dhcp_lease full = { 0x0a010205, 23, 4200,
                               { 0x0a010332, 0xc0000232 } };
    struct dhcp_request request;

    make(BYTES(53, 1, 1, 255));
    CU_ASSERT(ask(&full));
    CU_ASSERT(HAS(OPTIONS + 37, 121, 9, 32, 192, 0, 2, 50, 0, 0, 0, 0, 255));

    for (size_t i = 0; i < DHCP_MAX_ROUTES; i++) {
        full.routes[i] = 0xc0000201 + i;
    }
    CU_ASSERT_FATAL(dhcp_decode(frame, size, &request));
    CU_ASSERT_EQUAL(dhcp_encode_answer(&request, &full, answer), 574);
    CU_ASSERT(HAS(IP + 2, 2, 48) && HAS(UDP + 4, 2, 28));
    CU_ASSERT(HAS(OPTIONS + 37, 121, 252));
    CU_ASSERT(HAS(564, 32, 192, 0, 2, 28, 0, 0, 0, 0, 255));
}

static void
test_dhcp_request(void)
{
    make(BYTES(53, 1, 3, 50, 4, 10, 1, 2, 5));
    CU_ASSERT(ask(&lease) && HAS(OPTIONS, 53, 1, 5));
    CU_ASSERT(HAS(CIADDR, 0, 0, 0, 0, 10, 1, 2, 5));

    make(BYTES(53, 1, 3, 50, 4, 10, 1, 2, 6, 50, 5, 10, 1, 2, 5, 0));
    CU_ASSERT(ask(&lease) && HAS(OPTIONS, 53, 1, 6, 54, 4, 10, 1, 2, 0, 255));
    CU_ASSERT(HAS(DST, 255, 255, 255, 255) && HAS(YIADDR, 0, 0, 0, 0));
}

static void
test_dhcp_renewal(void)
{
    make(BYTES(53, 1, 3, 255));
    memcpy(&frame[CIADDR], BYTES(10, 1, 2, 5));
    CU_ASSERT(ask(&lease) && HAS(OPTIONS, 53, 1, 5) && HAS(DST, 10, 1, 2, 5));
    CU_ASSERT(HAS(CIADDR, 10, 1, 2, 5, 10, 1, 2, 5));

    frame[CIADDR + 3] = 6;
    CU_ASSERT(ask(&lease) && HAS(OPTIONS, 53, 1, 6));
    CU_ASSERT(HAS(0, MAC) && HAS(DST, 10, 1, 2, 6));

    frame[OPTIONS + 2] = 8;     /* INFORM gets no lease. */
    CU_ASSERT(ask(&lease) && HAS(YIADDR, 0, 0, 0, 0));
    CU_ASSERT(HAS(OPTIONS, 53, 1, 5, 54, 4, 10, 1, 2, 0,
                  1, 4, 255, 255, 254, 0, 255));
}

static void
test_dhcp_ip_options(void)
{
    make(BYTES(53, 1, 1));
    memmove(&frame[UDP + 4], &frame[UDP], size - UDP);
    memset(&frame[UDP], 1, 4);
    frame[IP] = 0x46;
    frame[IP + 3] += 4;
    size += 4;
    CU_ASSERT(ask(&lease));
}

static void
test_dhcp_ignores(void)
{
    static const struct {
        size_t at;
        uint8_t value;
    } changes[] = {
        { 12, 0x81 },           /* A VLAN tag. */
        { IP, 0x65 },           /* Another version. */
        { IP, 0x44 },           /* A header that is too short. */
        { IP + 3, 0 },          /* A packet that ends in the datagram. */
        { IP + 6, 0x20 },       /* The first fragment. */
        { IP + 7, 1 },          /* A later one. */
        { IP + 9, 6 },          /* TCP. */
        { UDP + 3, 68 },        /* For a client. */
        { UDP + 4, 1 },         /* A datagram longer than its packet. */
        { UDP + 5, 7 },         /* One that is shorter than its header. */
        { UDP + 5, 247 },       /* One that ends in the cookie. */
        { MSG, 2 },             /* A reply. */
        { MSG + 1, 32 },        /* InfiniBand. */
        { MSG + 2, 16 },        /* Another length of MACs. */
        { MSG + 24, 10 },       /* From a relay. */
        { COOKIE, 0 },
        { OPTIONS, 255 },       /* BOOTP, which has no type. */
        { OPTIONS + 1, 3 },     /* A type of three bytes. */
        { OPTIONS + 2, 4 },     /* DECLINE. */
        { OPTIONS + 2, 7 },     /* RELEASE. */
        { OPTIONS + 4, 1 },     /* An option beyond the end. */
    };

    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        make(BYTES(53, 1, 1, 12, 0));
        CU_ASSERT(ask(&lease));
        frame[changes[i].at] = changes[i].value;
        CU_ASSERT(!ask(&lease));
    }
    make(BYTES(53, 1, 1, 12));  /* An option without a length. */
    CU_ASSERT(!ask(&lease));
    for (make(BYTES(53, 1, 1)); size--;) {
        CU_ASSERT(!ask(&lease));
    }
}

static void
test_dhcp_arp(void)
{
    uint8_t arp[] = { 255, 255, 255, 255, 255, 255, MAC, 8, 6, 0, 1, 8, 0, 6,
                      4, 0, 1, MAC, 10, 1, 2, 5, 0, 0, 0, 0, 0, 0,
                      10, 1, 2, 0 };

    CU_ASSERT_EQUAL(dhcp_answer_arp(arp, sizeof arp, &lease, answer), 60);
    CU_ASSERT(HAS(20, 0, 2, 2, 0, 10, 1, 2, 0, 10, 1, 2, 0, MAC, 10, 1, 2, 5));

    /* A peer's address is left to the agent, also if it is the server's. */
    arp[sizeof arp - 1] = 4;
    CU_ASSERT(!dhcp_answer_arp(arp, sizeof arp, &lease, answer));
    CU_ASSERT(!dhcp_answer_arp(arp, sizeof arp,
                               &(struct dhcp_lease) { .address = 0x0a010205,
                                                      .prefix = 31 },
                               answer));
}

int
main(void)
{
    static CU_TestInfo tests[] = {
        { "offer", test_dhcp_offer },
        { "routes", test_dhcp_routes },
        { "request", test_dhcp_request },
        { "renewal", test_dhcp_renewal },
        { "ip_options", test_dhcp_ip_options },
        { "ignores", test_dhcp_ignores },
        { "arp", test_dhcp_arp },
        CU_TEST_INFO_NULL,
    };

    return cunit_run_and_exit("dhcp", tests);
}
