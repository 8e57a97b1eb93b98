/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* lib/wire/grh: headers byte by byte, and back. */

#include <string.h>

#include "unit/test-core.h"
#include "wire/grh.h"

static struct grh
ipv6(bool v2)
{
    return (struct grh) {
        .v2 = v2, .class_flow = 0xab << 20 | 0xcdef1, .hop_limit = 7,
        .sgid = { 0xfe, 0x80, [15] = 1 }, .dgid = { 0xfe, 0x80, [15] = 2 },
    };
}

static struct grh
ipv4(void)
{
    return (struct grh) {
        .v2 = true, .class_flow = 0x10 << 20, .hop_limit = 64,
        .sgid = { [10] = 0xff, 0xff, 192, 168, 0, 1 },
        .dgid = { [10] = 0xff, 0xff, 192, 168, 0, 199 },
    };
}

static bool
is_equal(const struct grh *a, const struct grh *b)
{
    return a->v2 == b->v2 && a->class_flow == b->class_flow
           && a->hop_limit == b->hop_limit && !memcmp(a->sgid, b->sgid, 16)
           && !memcmp(a->dgid, b->dgid, 16);
}

static void
test_grh_ipv6(void)
{
    uint8_t p[GRH_SIZE];
    struct grh grh = ipv6(true), back;

    grh_encode(p, &grh, 5, true);       /* 8 + 12 + 8 + 4 + 8 + 4 bytes. */
    static const uint8_t v2[8] = { 0x6a, 0xbc, 0xde, 0xf1, 0, 44, 17, 7 };
    CU_ASSERT(!memcmp(p, v2, 8));
    CU_ASSERT(!memcmp(p + 8, grh.sgid, 16) && !memcmp(p + 24, grh.dgid, 16));
    CU_ASSERT(grh_decode(p, &back) && is_equal(&grh, &back));

    grh.v2 = false;
    CU_ASSERT_EQUAL(grh_get_type(&grh), 0);
    grh_encode(p, &grh, 8, false);      /* 12 + 8 + 8 + 4. */
    static const uint8_t v1[8] = { 0x6a, 0xbc, 0xde, 0xf1, 0, 32, 27, 7 };
    CU_ASSERT(!memcmp(p, v1, 8));
    CU_ASSERT(grh_decode(p, &back) && is_equal(&grh, &back));
}

/* The header with this checksum is one that others have computed. */
static void
test_grh_ipv4(void)
{
    uint8_t p[GRH_SIZE];
    struct grh grh = ipv4(), back;

    grh_encode(p, &grh, 63, false);     /* 20 + 8 + 12 + 8 + 64 + 4 = 116. */
    static const uint8_t expected[GRH_SIZE] = {
        [20] = 0x45, 0x10, 0, 116, 0, 0, 0x40, 0, 64, 17, 0xb8, 0x50,
        192, 168, 0, 1, 192, 168, 0, 199,
    };
    CU_ASSERT(!memcmp(p, expected, GRH_SIZE));
    CU_ASSERT(grh_decode(p, &back) && is_equal(&grh, &back));

    CU_ASSERT_EQUAL(grh_get_type(&grh), 2);

    /* With a wrong checksum it is not taken for one. */
    p[30] ^= 1;
    CU_ASSERT(!grh_decode(p, &back));
    grh_set_checksum(p);
    CU_ASSERT(!memcmp(p, expected, GRH_SIZE));

    /* RoCEv1 has no IPv4 header. */
    grh.v2 = false;
    grh_encode(p, &grh, 0, false);
    CU_ASSERT(p[0] >> 4 == 6 && p[6] == GRH_NEXT_IBA);
    CU_ASSERT(grh_decode(p, &back) && is_equal(&grh, &back));

    /* A GID may look like the start of one. */
    grh.sgid[12] = 0x45;
    grh_encode(p, &grh, 0, false);
    grh_set_checksum(p);
    CU_ASSERT(grh_decode(p, &back) && is_equal(&grh, &back));
}

void
test_add_grh(void)
{
    CU_pSuite suite = CU_add_suite("grh", NULL, NULL);
    CU_ADD_TEST(suite, test_grh_ipv6);
    CU_ADD_TEST(suite, test_grh_ipv4);
}
