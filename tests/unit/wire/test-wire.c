/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* lib/wire: what port_msg_validate() lets pass, rule by rule. */

#include <errno.h>
#include <string.h>

#include "unit/test-core.h"
#include "wire/chan-stream.h"
#include "wire/port-msg-cm.h"
#include "wire/port-msg-hca.h"

static const struct rule {
    uint16_t type;
    uint16_t sizes[2];          /* From endpoint, agent; 0: never. */
    uint8_t fds[2];
    bool request[2];
} rules[] = {
    { PORT_MSG_HELLO, { sizeof(struct port_msg_hello),
                        sizeof(struct port_msg_hello_reply) },
      { 1, 2 }, { true, true } },
    { PORT_MSG_ATTRS, { sizeof(struct port_msg_attrs),
                        sizeof(struct port_msg_attrs_reply) },
      { 0, 0 }, { true, true } },
    { PORT_MSG_LEASE, { sizeof(struct port_msg_lease),
                        sizeof(struct port_msg_lease_reply) },
      { 0, 0 }, { true, true } },
    { PORT_MSG_RESUME, { sizeof(struct port_msg_resume),
                         sizeof(struct port_msg_lease_reply) },
      { 0, 0 }, { true, true } },
    { PORT_MSG_RELEASE, { sizeof(struct port_msg_release), 0 },
      { 0, 0 }, { false, false } },
    { PORT_MSG_CONNECT, { sizeof(struct port_msg_connect), 0 },
      { 0, 0 }, { false, false } },
    { PORT_MSG_DISCONNECT, { sizeof(struct port_msg_disconnect), 0 },
      { 0, 0 }, { false, false } },
    { PORT_MSG_CHANNEL, { 0, sizeof(struct port_msg_channel) },
      { 0, 2 }, { false, false } },
    { PORT_MSG_BOUND, { 0, sizeof(struct port_msg_bound) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_ANSWER, { 0, sizeof(struct port_msg_answer) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_REVOKE, { 0, sizeof(struct port_msg_revoke) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_CHANGED, { 0, sizeof(struct port_msg_changed) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_WANT_LANE, { sizeof(struct port_msg_want_lane), 0 },
      { 0, 0 }, { false, false } },
    { PORT_MSG_LANE, { 0, sizeof(struct port_msg_lane) },
      { 0, 1 }, { false, false } },
    { PORT_MSG_BROKEN, { sizeof(struct port_msg_broken), 0 },
      { 0, 0 }, { false, false } },
    { PORT_MSG_HOST_LOST, { 0, 24 }, { 0, 0 }, { false, false } },
    { PORT_MSG_FAILED, { 16, 0 }, { 0, 0 }, { false, false } },
    { PORT_MSG_HELD_STREAM, { 32, 0 }, { 1, 0 }, { false, false } },
    { PORT_MSG_STREAM, { 0, sizeof(struct port_msg_stream) },
      { 0, 1 }, { false, false } },
    { PORT_MSG_RESOLVE, { sizeof(struct port_msg_resolve), 0 },
      { 0, 0 }, { false, false } },
    { PORT_MSG_RESOLVED, { 0, sizeof(struct port_msg_resolved) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_PEER_GIDS, { 0, sizeof(struct port_msg_peer_gids) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_ATTACH, { sizeof(struct port_msg_attach),
                         sizeof(struct port_msg_hdr) },
      { 0, 0 }, { true, true } },
    { PORT_MSG_DETACH, { sizeof(struct port_msg_attach),
                         sizeof(struct port_msg_hdr) },
      { 0, 0 }, { true, true } },
    { PORT_MSG_CM_LISTEN, { sizeof(struct port_msg_cm_listen),
                            sizeof(struct port_msg_hdr) },
      { 0, 0 }, { true, true } },
    { PORT_MSG_CM, { sizeof(struct port_msg_cm), sizeof(struct port_msg_cm) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_MARKS, { 1560, 1560 }, { 0, 0 }, { false, false } },
    { PORT_MSG_DIRECT_GROUP, { 0, 32 }, { 0, 0 }, { false, false } },
    { PORT_MSG_DIRECT_SHARE, { 32, 32 }, { 1, 1 }, { false, false } },
    { PORT_MSG_DIRECT_UNSHARE, { 32, 32 }, { 0, 0 }, { false, false } },
    { PORT_MSG_CM_LOOKUP, { 32, 16 }, { 0, 0 }, { true, true } },
    { PORT_MSG_TRAFFIC, { 16, 80 }, { 0, 0 }, { true, true } },
    { PORT_MSG_VM_STATE, { 280, 0 }, { 0, 0 }, { false, false } },
    { PORT_MSG_NEIGHBOUR, { 40, 40 }, { 0, 0 }, { false, false } },
    { PORT_MSG_VM_LEAVE, { 32, 32 }, { 0, 0 }, { false, false } },
    { PORT_MSG_VM_STALE, { 24, 24 }, { 0, 0 }, { false, false } },
    { PORT_MSG_VM_DETAIL, { 0, 528 }, { 0, 0 }, { false, false } },
    { PORT_MSG_VM_DHCP, { 0, 24 }, { 0, 0 }, { false, false } },
    { PORT_MSG_VM_DISKS, { 248, 1272 }, { 0, 0 }, { false, false } },
    { PORT_MSG_VM_ROUTES, { 0, 128 }, { 0, 0 }, { false, false } },
    { PORT_MSG_VM_PORT, { 0, 32 }, { 0, 0 }, { false, false } },
    { PORT_MSG_VM_SETTINGS, { 0, 24 }, { 0, 0 }, { false, false } },
    { PORT_MSG_MEMBERS, { 0, sizeof(struct port_msg_members) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_HCA_QP, { sizeof(struct port_msg_hca_qp),
                         sizeof(struct port_msg_hca_qp) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_HCA_KEY, { sizeof(struct port_msg_hca_key),
                          sizeof(struct port_msg_hca_key) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_HCA_CHANNEL, { 0, sizeof(struct port_msg_hca_channel) },
      { 0, 0 }, { false, false } },
    { PORT_MSG_ROCE_LINK, { 0, 2016 }, { 0, 0 }, { false, false } },
    { PORT_MSG_ROCE_DENIED, { 32, 0 }, { 0, 0 }, { false, false } },
    { PORT_MSG_RATE, { 0, 32 }, { 0, 0 }, { false, false } },
    { PORT_MSG_SOCKET, { 164, 164 }, { 1, 0 }, { false, false } },
    { PORT_MSG_TRANSPORT, { 160, 160 }, { 0, 0 }, { false, false } },
    { PORT_MSG_ROCE_TAP, { 16, 0 }, { 1, 0 }, { false, false } },
    { PORT_MSG_HCA_AGAIN, { 0, sizeof(struct port_msg_hca_again) },
      { 0, 0 }, { false, false } },
};
#define N_RULES (sizeof rules / sizeof rules[0])

static union {
    struct port_msg_hdr hdr;
    uint8_t bytes[PORT_MSG_MAX_SIZE + 8];
} packet;

static int
validate(uint16_t type, size_t claimed, size_t size, uint32_t xid,
         uint32_t status, unsigned int n_fds, enum port_msg_from from)
{
    memset(&packet, 0, sizeof packet);
    port_msg_init(&packet.hdr, type, claimed, xid);
    packet.hdr.status = status;
    return port_msg_validate(&packet, size, n_fds, from);
}

static void
test_wire_every_rule(void)
{
    for (size_t i = 0; i < N_RULES; i++) {
        const struct rule *r = &rules[i];
        for (int from = 0; from < 2; from++) {
            size_t size = r->sizes[from];
            uint32_t xid = r->request[from] ? 5 : 0;
            unsigned int n = r->fds[from];
            if (!size) {
                size = r->sizes[!from];
                CU_ASSERT_EQUAL(validate(r->type, size, size, 0, 0, 0, from),
                                ENOMSG);
                continue;
            }
            CU_ASSERT(size <= PORT_MSG_MAX_SIZE);
            CU_ASSERT_EQUAL(validate(r->type, size, size, xid, 0, n, from),
                            0);
            CU_ASSERT_EQUAL(validate(r->type, size, size, !xid, 0, n, from),
                            EBADMSG);
            for (unsigned int m = 0; m <= PORT_MSG_MAX_FDS; m++) {
                bool lacks_pidfd = !m && r->type == PORT_MSG_HELLO
                                   && from == PORT_MSG_FROM_ENDPOINT;

                CU_ASSERT_EQUAL(validate(r->type, size, size, xid, 0, m, from),
                                m == n || lacks_pidfd ? 0 : EBADF);
            }
        }
    }
}

static void
test_wire_every_size(void)
{
    for (size_t i = 0; i < N_RULES; i++) {
        const struct rule *r = &rules[i];
        for (int from = 0; from < 2; from++) {
            uint32_t xid = r->request[from] ? 5 : 0;
            for (size_t size = 0; size <= PORT_MSG_MAX_SIZE && r->sizes[from];
                 size++) {
                int error = validate(r->type, size, size, xid, 0,
                                     r->fds[from], from);
                CU_ASSERT_EQUAL(error, size == r->sizes[from] ? 0 : EMSGSIZE);
                /* One that lies about its size. */
                CU_ASSERT_EQUAL(validate(r->type, size + 1, size, xid, 0,
                                         r->fds[from], from), EMSGSIZE);
            }
        }
    }
}

static void
test_wire_error_replies(void)
{
    size_t bare = sizeof(struct port_msg_hdr);
    for (size_t i = 0; i < N_RULES; i++) {
        const struct rule *r = &rules[i];
        int want = !r->sizes[1] ? ENOMSG : r->request[1] ? 0 : EBADMSG;
        CU_ASSERT_EQUAL(validate(r->type, bare, bare, r->request[1] ? 5 : 0,
                                 ENOMEM, 0, PORT_MSG_FROM_AGENT), want);
        if (!want) {
            CU_ASSERT_EQUAL(validate(r->type, bare, bare, 5, ENOMEM, 1,
                                     PORT_MSG_FROM_AGENT), EBADF);
            if (r->sizes[1] != bare) {
                CU_ASSERT_EQUAL(validate(r->type, r->sizes[1], r->sizes[1],
                                         5, ENOMEM, r->fds[1],
                                         PORT_MSG_FROM_AGENT), EMSGSIZE);
            }
        }
        if (r->sizes[0]) {      /* An endpoint has no errors to tell. */
            CU_ASSERT_EQUAL(validate(r->type, r->sizes[0], r->sizes[0],
                                     r->request[0] ? 5 : 0, 1, r->fds[0],
                                     PORT_MSG_FROM_ENDPOINT), EBADMSG);
        }
    }
}

static void
test_wire_unknown_types(void)
{
    for (uint32_t type = 0; type <= UINT16_MAX; type++) {
        bool known = false;
        for (size_t i = 0; i < N_RULES; i++) {
            known = known || rules[i].type == type;
        }
        if (!known) {
            for (int from = 0; from < 2; from++) {
                CU_ASSERT_EQUAL(validate(type, 16 + 4, 16 + 4, 0, 0, 0, from),
                                ENOMSG);
            }
        }
    }
}

static void
test_wire_chan_headers(void)
{
    for (int i = 0; i < 100000; i++) {
        unsigned int op = test_random() & 0x7f, flags = test_random() & 255;
        unsigned int syndrome = test_random() & 255;
        uint32_t length = test_random() & 0xffffff;
        uint32_t qpn = test_random() & 0xffffff;
        uint32_t psn = test_random() & 0xffffff;
        uint32_t acked = test_random() & 0xffffff;
        uint64_t w0 = chan_w0(op, length, flags, qpn);
        uint64_t w1 = chan_w1(psn, syndrome, acked);
        CU_ASSERT(chan_op(w0) == op && chan_length(w0) == length);
        CU_ASSERT(chan_flags(w0) == flags && chan_qpn(w0) == qpn);
        CU_ASSERT(!(w0 >> 63));
        CU_ASSERT(chan_psn(w1) == psn && chan_acked(w1) == acked);
        CU_ASSERT(chan_syndrome(w1) == syndrome);
        CU_ASSERT(chan_ext_size(op, flags) <= CHAN_MAX_EXT);
    }
    CU_ASSERT_EQUAL(chan_psn_diff(0, 0xffffff), 1);
    CU_ASSERT_EQUAL(chan_psn_diff(0xffffff, 0), -1);
    CU_ASSERT_EQUAL(chan_psn_diff(0x7fffff, 0), 0x7fffff);
}

/* A tcp channel comes with its stream alone. */
static void
test_wire_channel_of_a_stream(void)
{
    struct port_msg_channel *msg = (void *) &packet;

    for (unsigned int n = 0; n <= PORT_MSG_MAX_FDS; n++) {
        for (uint8_t path = 0; path < 6; path++) {
            bool has_one = path == PORT_PATH_TCP || path == PORT_PATH_ROCE;

            memset(&packet, 0, sizeof packet);
            port_msg_init(&msg->hdr, PORT_MSG_CHANNEL, sizeof *msg, 0);
            msg->path = path;
            CU_ASSERT_EQUAL(port_msg_validate(msg, sizeof *msg, n,
                                              PORT_MSG_FROM_AGENT),
                            n == (has_one ? 1 : 2) ? 0 : EBADF);
        }
    }
}

/* On a stream nothing passes that a sender of ours would not send. */
static void
test_wire_stream_headers(void)
{
    static const uint8_t any[] = { CHAN_OP_SEND, CHAN_OP_SEND_IMM,
                                   CHAN_OP_SEND_INV, CHAN_OP_WRITE,
                                   CHAN_OP_WRITE_IMM, CHAN_OP_READ_RESP };
    static const uint8_t bare[] = { CHAN_OP_READ_REQ, CHAN_OP_CMP_SWP,
                                    CHAN_OP_FETCH_ADD, CHAN_OP_ACK,
                                    CHAN_OP_NO_QP, CHAN_OP_ATOMIC_RESP,
                                    CHAN_OP_MOVE_ASK, CHAN_OP_MOVE_AGREE,
                                    CHAN_OP_MOVE_DECLINE };
    static const uint8_t datagrams[] = { CHAN_OP_UD, CHAN_OP_UD_IMM };

    for (unsigned int op = 0; op < 128; op++) {
        bool is_any = memchr(any, op, sizeof any);
        bool is_datagram = memchr(datagrams, op, sizeof datagrams);
        bool is_bare = memchr(bare, op, sizeof bare) || is_datagram;
        for (unsigned int flags = 0; flags < 256; flags++) {
            struct chan_hdr hdr = { chan_w0(op, 0, flags, 5),
                                    chan_w1(7, 0, 9) };
            bool ok = !(flags & CHAN_POOL) && flags < 2 * CHAN_ACK_REQ
                      && (is_any || (is_bare && (flags & 3) == 3));
            CU_ASSERT_EQUAL(chan_stream_check(hdr), ok ? 0 : EPROTO);
            hdr.w0 = chan_w0(op, CHAN_MAX_DATAGRAM, flags, 5);
            CU_ASSERT_EQUAL(chan_stream_check(hdr),
                            ok && (is_any || is_datagram) ? 0 : EPROTO);
            hdr.w0 = chan_w0(op, CHAN_MAX_SEGMENT, flags, 5);
            CU_ASSERT_EQUAL(chan_stream_check(hdr),
                            ok && is_any ? 0 : EPROTO);
            hdr.w0 = chan_w0(op, CHAN_STREAM_MAX_SEGMENT, flags, 5);
            CU_ASSERT_EQUAL(chan_stream_check(hdr),
                            ok && is_any ? 0 : EPROTO);
            hdr.w0 = chan_w0(op, CHAN_STREAM_MAX_SEGMENT + 1, flags, 5);
            CU_ASSERT_EQUAL(chan_stream_check(hdr), EPROTO);
            hdr.w0 = chan_w0(op, 0, flags, 5) | UINT64_C(1) << 63;
            CU_ASSERT_EQUAL(chan_stream_check(hdr), EPROTO);
            hdr.w0 = chan_w0(op, 0, flags, 5);
            hdr.w1 = chan_w1(1, 2, 3) | UINT64_C(5) << 24;
            CU_ASSERT_EQUAL(chan_stream_check(hdr),
                            chan_stream_check((struct chan_hdr) {
                                .w0 = hdr.w0 }));
            CU_ASSERT_EQUAL(chan_stream_more(hdr.w1), 5 * CHAN_STREAM_UNIT);
        }
    }
}

void
test_add_wire(void)
{
    CU_pSuite suite = CU_add_suite("wire", NULL, NULL);
    CU_ADD_TEST(suite, test_wire_every_rule);
    CU_ADD_TEST(suite, test_wire_every_size);
    CU_ADD_TEST(suite, test_wire_error_replies);
    CU_ADD_TEST(suite, test_wire_unknown_types);
    CU_ADD_TEST(suite, test_wire_chan_headers);
    CU_ADD_TEST(suite, test_wire_channel_of_a_stream);
    CU_ADD_TEST(suite, test_wire_stream_headers);
}
