/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The Internet checksum, against a sum that is taken byte by byte. */

#include <CUnit/Basic.h>

#include "support/cunit-run.h"
#include "wire/checksum.h"

static uint16_t
slow_checksum(uint32_t sum, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        sum += i % 2 ? bytes[i] : bytes[i] * 256U;
        sum -= sum > UINT16_MAX ? UINT16_MAX : 0;
    }
    return UINT16_MAX - sum;
}

/* The example of RFC 1071, section 3. */
static void
test_checksum_example(void)
{
    static const uint8_t bytes[] = { 0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6,
                                     0xf7, 0x22, 0x0d };

    CU_ASSERT_EQUAL(checksum_of(bytes, 8), 0x220d);
    CU_ASSERT_EQUAL(checksum_of(bytes, 10), 0);
}

static void
test_checksum_any_size_and_offset(void)
{
    static uint8_t bytes[UINT16_MAX + 4];
    uint32_t state = 1;

    memset(bytes, 0xff, sizeof bytes);      /* The most carries. */
    CU_ASSERT_EQUAL(checksum_of(bytes, UINT16_MAX),
                    slow_checksum(0, bytes, UINT16_MAX));
    for (size_t i = 0; i < sizeof bytes; i++) {
        state = state * 1103515245 + 12345;
        bytes[i] = state >> 16;
    }
    for (size_t size = 0; size < 300; size++) {
        const uint8_t *p = bytes + size * 7;
        uint64_t pseudo = checksum_pseudo(p, 16, IPPROTO_ICMPV6, size);

        CU_ASSERT_EQUAL(checksum_of(p, size), slow_checksum(0, p, size));
        CU_ASSERT_EQUAL(checksum_finish(checksum_add(pseudo, p + 32, size)),
                        slow_checksum(IPPROTO_ICMPV6 + size, p, 32 + size));
    }
}

int
main(void)
{
    if (CU_initialize_registry()) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("checksum", NULL, NULL);
    CU_ADD_TEST(suite, test_checksum_example);
    CU_ADD_TEST(suite, test_checksum_any_size_and_offset);
    return cunit_run();
}
