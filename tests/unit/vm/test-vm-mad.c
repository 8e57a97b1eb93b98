/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The checks of MADs on path roce.  Offsets are those of IBTA 12.6. */

#include <string.h>

#include "frontend/vm/net/cm-mad.h"
#include "support/cunit-run.h"

#define BODY 24
#define NVME_SERVICE 0x1061144

static const uint8_t own[16] = { [10] = 0xff, 0xff, 10, 0, 0, 1 };
static const uint8_t peer[16] = { [10] = 0xff, 0xff, 10, 0, 0, 50 };
static const uint8_t guid[8] = { [7] = 9 };

static void
test_mad_names_only_its_sender(void)
{
    static const struct {
        enum cm_mad_kind kind;
        size_t offset;
    } forgeries[] = {
        { CM_MAD_REQ, 1 },                      /* Management class. */
        { CM_MAD_REQ, 17 },                     /* Attribute. */
        { CM_MAD_REQ, BODY + 23 },              /* CA GUID. */
        { CM_MAD_REQ, BODY + 71 },              /* Local GID. */
        { CM_MAD_REQ, BODY + 87 },              /* Remote GID. */
        { CM_MAD_REQ, BODY + 115 },             /* Alternate local GID. */
        { CM_MAD_REQ, BODY + 141 },             /* IP version. */
        { CM_MAD_REQ, BODY + 159 },             /* Source address. */
        { CM_MAD_REQ, BODY + 175 },             /* Destination address. */
        { CM_MAD_SIDR_REQ, BODY + 35 },         /* Source address. */
        { CM_MAD_REP, BODY + 35 },              /* CA GUID. */
        { CM_MAD_REJ, BODY + 19 },              /* CA GUID of a time-out. */
    };

    for (size_t i = 0; i < sizeof forgeries / sizeof *forgeries; i++) {
        const struct cm_mad mad = { .kind = forgeries[i].kind, .guid = 9,
                                    .service_id = NVME_SERVICE, .reason = 4 };
        uint8_t raw[CM_MAD_SIZE];

        cm_mad_encode(&mad, own, peer, raw);
        CU_ASSERT(cm_mad_is_from(raw, own, peer, guid));
        raw[forgeries[i].offset] ^= 0x20;
        CU_ASSERT(!cm_mad_is_from(raw, own, peer, guid));
    }
}

static void
test_mad_of_ipoib_names_only_its_sender(void)
{
    const struct cm_mad mad = { CM_MAD_SIDR_REQ, .service_id = 0x21144 };
    uint8_t raw[CM_MAD_SIZE];

    cm_mad_encode(&mad, own, peer, raw);
    CU_ASSERT(cm_mad_is_from(raw, own, peer, guid));
    raw[BODY + 35] ^= 0x20;
    CU_ASSERT(!cm_mad_is_from(raw, own, peer, guid));
}

static void
expect_adjusted(struct cm_mad mad, uint8_t timeout, uint8_t traffic_class)
{
    uint8_t raw[CM_MAD_SIZE], expected[CM_MAD_SIZE];

    cm_mad_encode(&mad, own, peer, raw);
    cm_mad_adjust_req(raw, 20, 104);
    mad.ack_timeout = timeout;
    mad.traffic_class = traffic_class;
    cm_mad_encode(&mad, own, peer, expected);
    CU_ASSERT(!memcmp(raw, expected, sizeof raw));
}

static void
test_mad_timeout_is_only_raised(void)
{
    expect_adjusted((struct cm_mad) { CM_MAD_REQ, .ack_timeout = 17 }, 20,
                    104);
    expect_adjusted((struct cm_mad) { CM_MAD_REQ, .ack_timeout = 21 }, 21,
                    104);
    expect_adjusted((struct cm_mad) { CM_MAD_REQ, .traffic_class = 8 }, 0, 8);
    expect_adjusted((struct cm_mad) { .kind = CM_MAD_REP }, 0, 0);
}

int
main(void)
{
    if (CU_initialize_registry()) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("mad", NULL, NULL);
    CU_ADD_TEST(suite, test_mad_names_only_its_sender);
    CU_ADD_TEST(suite, test_mad_of_ipoib_names_only_its_sender);
    CU_ADD_TEST(suite, test_mad_timeout_is_only_raised);
    return cunit_run();
}
