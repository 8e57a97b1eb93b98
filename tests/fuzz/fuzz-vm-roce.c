/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a VM's device parses on path roce, apart from packets.  Each input is
 * taken as an ARP, ND or MLD frame, as a MAD, and as lists of peers. */

#include "fuzz/fuzz.h"

#include "frontend/vm/net/cm-mad.h"
#include "frontend/vm/net/mld.h"
#include "frontend/vm/port/admission.h"
#include "wire/solicit.h"

/* What is decoded must survive being written anew. */
static void
fuzz_frame(const uint8_t *data, size_t size)
{
    uint8_t frame[SOLICIT_MAX_ANSWER], gid[2][16], mac[2][6];
    struct solicit in, out;

    if (solicit_decode(data, size, &in)) {
        FUZZ_CHECK(solicit_decode(frame, solicit_encode(&in, frame), &out));
        FUZZ_CHECK(!memcmp(&in, &out, sizeof in));
    }
    if (solicit_decode_probe(data, size, &in)) {
        size_t n = solicit_encode_defence(&in, in.sender_mac, frame);

        FUZZ_CHECK(solicit_decode_claim(frame, n, gid[0], mac[0]));
        FUZZ_CHECK(!memcmp(gid[0], in.target, 16));
    }
    if (solicit_decode_claim(data, size, gid[0], mac[0])) {
        size = solicit_encode_announcement(gid[0], mac[0], frame);
        FUZZ_CHECK(solicit_decode_claim(frame, size, gid[1], mac[1]));
        FUZZ_CHECK(!memcmp(gid[0], gid[1], 16) && !memcmp(mac[0], mac[1], 6));
    }
}

/* A report must not draw further reports. */
static void
fuzz_query(const uint8_t *data, size_t size)
{
    static const uint8_t source[16] = { 0xfe, 0x80 };
    uint8_t frame[MLD_MAX_REPORT];
    struct mld_query query;

    if (mld_decode_query(data, size, &query)
        && mld_asks_for(&query, query.group)) {
        size = mld_encode_report(query.is_v1 ? MLD_V1 : MLD_LISTENING,
                                 query.group, source, data, frame);
        FUZZ_CHECK(!mld_decode_query(frame, size, &query));
    }
}

static void
fuzz_mad(struct fuzz_input in)
{
    static const uint8_t zeros[16];
    uint8_t mad[CM_MAD_SIZE];

    fuzz_bytes(&in, mad, sizeof mad);
    if (cm_mad_is_from(mad, zeros, zeros, zeros)) {
        uint8_t timeout = fuzz_u8(&in);

        cm_mad_adjust_req(mad, timeout, fuzz_u8(&in));
        FUZZ_CHECK(cm_mad_is_from(mad, zeros, zeros, zeros));
    }
}

static void
fuzz_lists(struct fuzz_input in)
{
    struct admission admission = { .ranges = NULL };

    while (in.left) {
        struct port_msg_roce_link msg = { .n_ranges = fuzz_u8(&in) };

        msg.n_ranges <<= fuzz_u8(&in) % 32;
        msg.offset = fuzz_u8(&in);
        fuzz_bytes(&in, msg.ranges, sizeof *msg.ranges);
        admission_update(&admission, &msg);
        FUZZ_CHECK(!admission_has(&admission, msg.ranges[0].first)
                   || admission.n_ranges);
    }
    admission_uninit(&admission);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    fuzz_frame(data, size);
    fuzz_query(data, size);
    fuzz_mad((struct fuzz_input) { data, size });
    fuzz_lists((struct fuzz_input) { data, size });
    return 0;
}
