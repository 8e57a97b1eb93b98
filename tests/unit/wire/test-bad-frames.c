/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Each parser of frames with a valid one, with each shorter one, and with one
 * wrong member.  Checksums are made right afterwards, so that they do not
 * answer for another check. */

#include <sys/mman.h>
#include <stdlib.h>

#include <CUnit/Basic.h>

#include "frontend/vm/net/dhcp.h"
#include "frontend/vm/net/mld.h"
#include "support/cunit-run.h"
#include "support/poke.h"
#include "transport/roce/bth.h"
#include "transport/roce/frame.h"
#include "wire/chan-frames.h"
#include "wire/chan-stream.h"
#include "wire/solicit.h"

#define B(OFFSET, VALUE) { OFFSET, 1, VALUE }
#define MAPPED(OFFSET) { OFFSET, 2, 0 }, { (OFFSET) + 10, 2, 0xffff }
#define ETHERNET(...) 2, [5] = 1, 2, [11] = 2, __VA_ARGS__
#define IP4(LENGTH) ETHERNET(8, 0, 0x45), [16] = (LENGTH) / 256, \
    (LENGTH) % 256, [22] = 64, 17, [26] = 10, 0, 0, 2, 10, 0, 0, 1
#define IP6(LENGTH, NEXT, HOPS) ETHERNET(0x86, 0xdd, 0x60), [19] = (LENGTH), \
    NEXT, HOPS, 0xfe, 0x80, [37] = 2, 0xfe, 0x80, [53] = 1

struct row {
    struct poke pokes[N_POKES];
    size_t size;                /* 0: that of the valid frame. */
    bool is_unsealed;
};

/* No access is allowed behind the room. */
#define ROOM (1 << 17)
static uint8_t *room, *frame;

static void
put_sum(size_t at, size_t start, size_t end, uint32_t sum)
{
    for (size_t i = start; i < end; i++) {
        sum += frame[i] << (i % 2 ? 0 : 8);
    }
    sum = 0xffff - sum % 0xffff;
    frame[at] = sum >> 8;
    frame[at + 1] = sum;
}

/* Goes by the 'valid' frame's headers. */
static void
seal(const uint8_t *valid)
{
    size_t start = valid[20] ? 54 : 62, end = 54 + frame[19];
    uint32_t sum = 58 + end - start;

    if (valid[14] == 0x45) {
        put_sum(24, 14, 34, 0);
    } else if (valid[14] == 0x60 && valid[20] != 17) {
        for (size_t i = 22; i < 54; i += 2) {
            sum += frame[i] << 8 | frame[i + 1];
        }
        put_sum(start + 2, start, end, sum);
    }
}

static void
check(int line, bool (*takes)(size_t), const uint8_t *valid, size_t size,
      const struct row rows[], size_t n)
{
    uint8_t headers[32] = { 0 };

    memcpy(headers, valid, size < sizeof headers ? size : sizeof headers);
    for (size_t i = 0; i <= n; i++) {
        const struct row row = i < n ? rows[i] : (struct row) { .size = 0 };

        memset(frame, 0, ROOM);
        memcpy(frame, valid, size);
        poke_all(frame, row.pokes);
        if (!row.is_unsealed) {
            seal(headers);
        }

        size_t length = row.size ? row.size : size;
        check_row(__FILE__, line, i, takes(length), i == n);
        frame = memmove(room + ROOM - length, room, length);
        check_row(__FILE__, line, i, takes(length), i == n);
        frame = room;
    }
    while (size--) {
        CU_ASSERT(!takes(size));
        frame = memcpy(room + ROOM - size, room, size);
        CU_ASSERT(!takes(size));
        frame = room;
    }
}

#define CHECK(TAKES, VALID, ...)                                        \
    do {                                                                \
        const struct row rows[] = { __VA_ARGS__ };                      \
        check(__LINE__, TAKES, (const uint8_t *) (VALID), sizeof (VALID), \
              rows, sizeof rows / sizeof rows[0]);                      \
    } while (0)
#define ROW(...) { .pokes = { __VA_ARGS__ } }

static bool
is_question(size_t size)
{
    return solicit_decode(frame, size, &(struct solicit) { 0 });
}

static bool
is_probe(size_t size)
{
    return solicit_decode_probe(frame, size, &(struct solicit) { 0 });
}

static bool
is_claim(size_t size)
{
    uint8_t gid[16], mac[6];

    return solicit_decode_claim(frame, size, gid, mac);
}

static void
test_arp(void)
{
    uint8_t arp[] = { ETHERNET(8, 6, 0, 1, 8, 0, 6, 4, 0, 1, 2),
                      [28] = 10, 0, 0, 2, [38] = 10, 0, 0, 1 };

    CHECK(is_question, arp, ROW(B(13, 7)), ROW(B(19, 5)), ROW(B(21, 2)),
          ROW(B(22, 3)), ROW(B(28, 224)), ROW({ 28, 4, 0 }), ROW(B(31, 1)),
          ROW(B(38, 224)), ROW({ 38, 4, 0 }), { .size = 513 });
    arp[31] = 1;
    CHECK(is_claim, arp, ROW(B(21, 3)), ROW(B(22, 3)), ROW(B(31, 2)),
          ROW(B(21, 2), B(28, 224)));
    arp[28] = arp[31] = 0;
    CHECK(is_probe, arp, ROW(B(28, 10)), ROW(B(22, 3)));
}

static void
test_neighbour_discovery(void)
{
    const uint8_t nd[86] = { IP6(32, 58, 255), 135, [62] = 0xfe, 0x80,
                             [77] = 1, 1, 1, 2 };

    CHECK(is_question, nd, ROW(B(13, 0)), ROW(B(14, 0x40)), ROW(B(19, 31)),
          ROW(B(20, 17)), ROW(B(21, 254)), ROW(B(22, 0xff)), ROW(MAPPED(22)),
          ROW(B(54, 136)), ROW(B(55, 1)), ROW(B(62, 0xff)), ROW(MAPPED(62)),
          ROW(B(79, 0)), ROW(B(79, 2)), ROW(B(80, 3)), { .size = 513 },
          { .is_unsealed = true });
}

static bool
is_query(size_t size)
{
    return mld_decode_query(frame, size, &(struct mld_query) { 0 });
}

static void
test_mld(void)
{
    const uint8_t mld[90] = { IP6(36, 0, 1), 58, [62] = 130 };

    CHECK(is_query, mld, ROW(B(13, 0)), ROW(B(14, 0x40)), ROW(B(19, 34)),
          ROW(B(19, 30)), ROW(B(20, 58)), ROW(B(21, 2)), ROW(B(22, 0xfd)),
          ROW(B(54, 17)), ROW(B(62, 131)), { .is_unsealed = true });
}

static bool
is_dhcp(size_t size)
{
    return dhcp_decode(frame, size, &(struct dhcp_request) { 0 });
}

static void
test_dhcp(void)
{
    const uint8_t dhcp[287] = { IP4(273), 0, 68, 0, 67, 0, 253, [42] = 1, 1, 6,
                                [278] = 99, 130, 83, 99, 53, 1, 1 };
    uint8_t short_header[sizeof dhcp];

    CHECK(is_dhcp, dhcp, ROW(B(13, 1)), ROW(B(14, 0x55)), ROW(B(17, 16)),
          ROW(B(16, 0)), ROW(B(20, 0x20)), ROW(B(21, 1)), ROW(B(23, 6)),
          ROW(B(37, 68)), ROW(B(39, 7), B(285, 255)),
          ROW(B(39, 247), B(285, 255)), ROW(B(42, 2)), ROW(B(43, 2)),
          ROW(B(44, 5)), ROW(B(66, 1)), ROW(B(278, 0)), ROW(B(282, 54)),
          ROW(B(283, 2)),
          ROW(B(284, 2)), ROW(B(286, 12)), ROW(B(285, 12), B(286, 1)));

    memcpy(short_header, dhcp, sizeof dhcp);
    memcpy(&short_header[30], &dhcp[34], sizeof dhcp - 34);
    short_header[14] = 0x44;
    CU_ASSERT(!dhcp_decode(short_header, sizeof dhcp,
                           &(struct dhcp_request) { 0 }));
}

/* The ICRC is the last check. */
static bool
is_roce(size_t size)
{
    static const uint8_t mac[6] = { 2, [5] = 1 };
    struct packet_flow flow;
    struct frame_body body;

    return frame_decode(frame, size, mac, &flow, &body) == FRAME_BAD_ICRC;
}

static void
test_roce(void)
{
    const uint8_t v4[62] = { IP4(48), 0, 1, 0x12, 0xb7, 0, 28 };
    const uint8_t v6[82] = { IP6(28, 17, 64), 0, 1, 0x12, 0xb7, 0, 28 };

    CHECK(is_roce, v4, ROW(B(5, 3)), ROW(B(14, 0x46)), ROW(B(17, 44)),
          ROW(B(20, 0x20)), ROW(B(21, 1)), ROW(B(23, 6)), ROW(B(37, 0)),
          ROW(B(17, 40), B(39, 20)), ROW(B(17, 46), B(39, 26)),
          { .is_unsealed = true });
    CHECK(is_roce, v6, ROW(B(13, 0)), ROW(B(14, 0x40)), ROW(B(19, 24)),
          ROW(B(20, 6)), ROW(MAPPED(22)), ROW(MAPPED(38)));

    /* Another station's frame that is not RoCE. */
    struct packet_flow flow = { .own_gid = { [10] = 0xff, 0xff } };
    CU_ASSERT(frame_decode(v4, 14, v4 + 6, &flow, NULL) == FRAME_NOT_OURS);

    /* A guest names addresses of two families. */
    CU_ASSERT(!frame_can_address(&flow));
    memcpy(flow.peer_gid, flow.own_gid, sizeof flow.peer_gid);
    CU_ASSERT(frame_can_address(&flow));
}

static bool
is_message(size_t size)
{
    struct packet_flow flow;
    struct transport_rx rx;

    return size >= BTH_SIZE
           && bth_decode(frame, size, &flow, &rx) == BTH_MESSAGE;
}

static void
test_bth(void)
{
    const uint8_t read[28] = { 12, 0, 0xff, 0xff };

    CHECK(is_message, read, ROW(B(1, 1)), ROW(B(1, 0x10)), ROW(B(3, 0)),
          ROW(B(0, 0x2c)), ROW(B(0, 0x44)), { { B(0, 0x66) }, 12 },
          { .size = 32 }, { { B(0, 4) }, 12 + 4100 },
          ROW(B(0, 16), B(12, 0x20)), { { B(0, 17), B(12, 0x40) }, 16 });

    /* A READ is never solicited, and UC has none. */
    struct packet_flow flow;
    struct transport_rx rx;
    frame[1] = 0x80;
    CU_ASSERT(bth_decode(frame, sizeof read, &flow, &rx) == BTH_MESSAGE
              && !(chan_flags(rx.hdr.w0) & CHAN_SOLICITED));
    flow.unreliable = true;
    CU_ASSERT(!bth_encode(frame, rx.hdr, rx.ext, &flow));
}

static bool
is_adapter_frame(size_t size)
{
    return chan_frame_check(frame, size, &(struct chan_frame) { 0 });
}

#define HEADER(KIND, HEAD, PAYLOAD) \
    1 | CHAN_FRAME_##KIND << 8 | (uint64_t) (HEAD) << 48, PAYLOAD
#define F(MEMBER, VALUE) POKE(chan_frame, MEMBER, VALUE)
#define W0(OP, LENGTH) chan_w0(CHAN_OP_##OP, LENGTH, CHAN_FIRST | CHAN_LAST, 1)

static void
test_adapter_frames(void)
{
    const uint64_t hello[8] = { HEADER(HELLO, 16, 0) };
    const uint64_t probe[8 + 512] = { HEADER(PROBE, 16, 4096) };
    const uint64_t data[8] = { HEADER(DATA, 32, 0), W0(SEND, 0) };
    const uint64_t offer[8] = { HEADER(OFFER, 32, 1024), W0(SEND, 1024) };
    uint64_t many[256 + 2] = { HEADER(DATA, 2048 + 16, 0) };

    CHECK(is_adapter_frame, hello, ROW(F(version, 2)), ROW(F(kind, 7)),
          ROW(F(head_size, 32)), { { F(payload_size, 1) }, 65 },
          { .size = 65 });
    CHECK(is_adapter_frame, probe, ROW(F(head_size, 32)),
          { { F(payload_size, 0) }, 64 });
    CHECK(is_adapter_frame, data, ROW(F(head_size, 16)), ROW(F(head_size, 33)),
          { { F(payload_size, 1) }, 65 }, ROW({ 16, 8, W0(RECEIPT, 0) }),
          ROW({ 16, 8, 0 }), ROW({ 24, 8, UINT64_MAX }),
          ROW(F(kind, CHAN_FRAME_OFFER)),
          { { F(head_size, 48), F(payload_size, 66560),
              { 16, 8, W0(SEND, 65536) }, { 32, 8, W0(SEND, 1024) } },
            66624 });
    CHECK(is_adapter_frame, offer, ROW(F(payload_size, 1025)),
          ROW(F(head_size, 48), { 32, 8, W0(SEND, 0) }),
          ROW(F(head_size, 48), F(payload_size, 2048),
              { 32, 8, W0(SEND, 1024) }));

    for (size_t i = 2; i < sizeof many / sizeof *many; i += 2) {
        many[i] = W0(SEND, 0);
    }
    memcpy(frame, many, sizeof many);
    CU_ASSERT(!is_adapter_frame(2048 + 64));
    frame[6] = 0;
    CU_ASSERT(is_adapter_frame(2048));
}

int
main(void)
{
    frame = room = mmap(NULL, (size_t) 2 * ROOM, PROT_NONE,
                        MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    mprotect(room, ROOM, PROT_READ | PROT_WRITE);
    if (CU_initialize_registry()) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("bad-frames", NULL, NULL);
    CU_ADD_TEST(suite, test_arp);
    CU_ADD_TEST(suite, test_neighbour_discovery);
    CU_ADD_TEST(suite, test_mld);
    CU_ADD_TEST(suite, test_dhcp);
    CU_ADD_TEST(suite, test_roce);
    CU_ADD_TEST(suite, test_bth);
    CU_ADD_TEST(suite, test_adapter_frames);
    return cunit_run();
}
