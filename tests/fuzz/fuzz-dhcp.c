/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The DHCP server: any frame of a guest.  An answer gives no address but the
 * lease's, and has no option that could bring a router or a name server.  The
 * first byte of an input chooses the prefix length. */

#include "fuzz/fuzz.h"

#include "frontend/vm/net/dhcp.h"

#define AT_YIADDR 58
#define AT_OPTIONS 282

static void
check_answer(const uint8_t *answer)
{
    static const uint8_t allowed[] = { 1, 26, 51, 53, 54, 58, 59, 121 };

    FUZZ_CHECK(!memcmp(&answer[AT_YIADDR], "\12\0\0\1", 4)
               || !memcmp(&answer[AT_YIADDR], "\0\0\0\0", 4));
    for (size_t at = AT_OPTIONS; answer[at] != 255;) {
        FUZZ_CHECK(memchr(allowed, answer[at], sizeof allowed));
        at += 2 + answer[at + 1];
        FUZZ_CHECK(at < DHCP_MAX_ANSWER - 1);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    struct dhcp_lease lease = { .address = 0x0a000001, .mtu = 4200,
                                .prefix = 1 + fuzz_u8(&in) % 31 };
    uint8_t answer[DHCP_MAX_ANSWER];
    struct dhcp_request request;

    for (size_t i = 0; i < DHCP_MAX_ROUTES; i++) {
        lease.routes[i] = lease.address ^ 2U << i;
    }
    FUZZ_CHECK(dhcp_answer_arp(in.p, in.left, &lease, answer)
               <= sizeof answer);
    if (dhcp_decode(in.p, in.left, &request)) {
        dhcp_encode_answer(&request, &lease, answer);
        check_answer(answer);
        FUZZ_CHECK(!dhcp_decode(answer, sizeof answer, &request));
    }
    return 0;
}
