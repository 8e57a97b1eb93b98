/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "test-agent.h"
#include "wire/port-msg-hca.h"

#include <errno.h>
#include <string.h>

static int
validate(uint16_t type, size_t size, uint32_t xid, unsigned int n_fds,
         enum port_msg_from from)
{
    union {
        struct port_msg_hdr hdr;
        char bytes[PORT_MSG_MAX_SIZE];
    } packet;

    memset(&packet, 0, sizeof packet);
    port_msg_init(&packet.hdr, type, size, xid);
    return port_msg_validate(&packet, size, n_fds, from);
}

static void
test_port_msg_accepts_its_own(void)
{
    CU_ASSERT_EQUAL(validate(PORT_MSG_HELLO, sizeof(struct port_msg_hello),
                             1, 1, PORT_MSG_FROM_ENDPOINT), 0);
    CU_ASSERT_EQUAL(validate(PORT_MSG_CONNECT,
                             sizeof(struct port_msg_connect), 0, 0,
                             PORT_MSG_FROM_ENDPOINT), 0);
    CU_ASSERT_EQUAL(validate(PORT_MSG_CHANNEL,
                             sizeof(struct port_msg_channel), 0, 2,
                             PORT_MSG_FROM_AGENT), 0);
    CU_ASSERT_EQUAL(validate(PORT_MSG_WANT_LANE,
                             sizeof(struct port_msg_want_lane), 0, 0,
                             PORT_MSG_FROM_ENDPOINT), 0);
    CU_ASSERT_EQUAL(validate(PORT_MSG_LANE, sizeof(struct port_msg_lane), 0,
                             1, PORT_MSG_FROM_AGENT), 0);
}

static void
test_port_msg_hca_qp_values(void)
{
    static const struct {
        struct port_msg_hca_qp msg;
        bool valid;
    } cases[] = {
        { { .state = PORT_HCA_QP_MADE, .hca_qpn = 0x11, .psn = 0xffffff },
          true },
        { { .state = PORT_HCA_QP_READY, .hca_qpn = 0xffffff, .to = 5 },
          true },
        { { .state = PORT_HCA_QP_READY, .hca_qpn = 1 }, false },
        { { .state = PORT_HCA_QP_READY, .hca_qpn = 1, .to = 1 << 24 },
          false },
        { { .state = PORT_HCA_QP_MADE, .hca_qpn = 1, .to = 5 }, false },
        { { .state = PORT_HCA_QP_SEALED, .hca_qpn = 1, .psn = 7 }, true },
        { { .state = PORT_HCA_QP_FAILED, .error = ENODEV }, true },
        { { .state = 0, .hca_qpn = 1 }, false },
        { { .state = PORT_HCA_QP_READY, .hca_qpn = 1, .goal = 1, .to = 5 },
          false },
        { { .state = PORT_HCA_QP_LEAVING, .hca_qpn = 1 }, false },
        { { .state = PORT_HCA_QP_LEAVING, .hca_qpn = 1, .goal = 9 }, true },
        { { .state = PORT_HCA_QP_DRAINED, .hca_qpn = 1, .goal = 9,
            .psn = 1 }, false },
        { { .state = PORT_HCA_QP_LEFT, .hca_qpn = 1, .psn = 7 }, true },
        { { .state = PORT_HCA_QP_LEFT, .hca_qpn = 1, .goal = 9,
            .error = EIO }, true },
        { { .state = PORT_HCA_QP_LEFT, .hca_qpn = 1, .psn = 7,
            .error = EIO }, false },
        { { .state = PORT_HCA_QP_LEFT, .hca_qpn = 1, .psn = 1 << 24 },
          false },
        { { .state = PORT_HCA_QP_UNFIT, .hca_qpn = 1, .error = ENOMEM },
          true },
        { { .state = PORT_HCA_QP_UNFIT, .hca_qpn = 1 }, false },
        { { .state = PORT_HCA_QP_UNFIT, .error = ENOMEM }, false },
        { { .state = PORT_HCA_QP_UNFIT, .hca_qpn = 1, .error = ENOMEM,
            .goal = 1 }, false },
        { { .state = 9, .hca_qpn = 1 }, false },
        { { .state = PORT_HCA_QP_MADE, .hca_qpn = 0 }, false },
        { { .state = PORT_HCA_QP_MADE, .hca_qpn = 1 << 24 }, false },
        { { .state = PORT_HCA_QP_READY, .hca_qpn = 1, .psn = 1 << 24 },
          false },
        { { .state = PORT_HCA_QP_READY, .hca_qpn = 1, .error = EIO }, false },
        { { .state = PORT_HCA_QP_READY, .hca_qpn = 1, .qpn = 1 << 24 },
          false },
        { { .state = PORT_HCA_QP_READY, .hca_qpn = 1, .peer_qpn = 1 << 24 },
          false },
        { { .state = PORT_HCA_QP_FAILED, .error = 0 }, false },
        { { .state = PORT_HCA_QP_FAILED, .error = 4096 }, false },
        { { .state = PORT_HCA_QP_FAILED, .hca_qpn = 1, .error = EIO },
          false },
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        CU_ASSERT_EQUAL(port_msg_hca_qp_is_valid(&cases[i].msg),
                        cases[i].valid);
    }
}

static void
test_port_msg_hca_key_values(void)
{
    static const struct {
        struct port_msg_hca_key msg;
        bool valid;
    } cases[] = {
        { { .op = PORT_HCA_KEY_ASK, .rkey = 0xffffffff }, true },
        { { .op = PORT_HCA_KEY_ANSWER, .rkey = 1, .hca_rkey = 0x1234 },
          true },
        { { .op = PORT_HCA_KEY_ANSWER, .rkey = 1, .error = EINVAL }, true },
        { { .op = PORT_HCA_KEY_INVALIDATE, .rkey = 1 }, true },
        { { .op = PORT_HCA_KEY_INVALIDATED, .rkey = 1 }, true },
        { { .op = 0 }, false },
        { { .op = 5 }, false },
        { { .op = 9 }, false },
        { { .op = PORT_HCA_KEY_TELL, .rkey = 1, .hca_rkey = 2 }, true },
        { { .op = PORT_HCA_KEY_TOLD, .rkey = 1 }, true },
        { { .op = PORT_HCA_KEY_ASK, .hca_rkey = 1 }, false },
        { { .op = PORT_HCA_KEY_ASK, .error = EIO }, false },
        { { .op = PORT_HCA_KEY_INVALIDATE, .hca_rkey = 1 }, false },
        { { .op = PORT_HCA_KEY_INVALIDATED, .error = EIO }, false },
        { { .op = PORT_HCA_KEY_ANSWER, .hca_rkey = 1, .error = EIO },
          false },
        { { .op = PORT_HCA_KEY_ANSWER, .error = 70000 }, false },
        { { .op = PORT_HCA_KEY_TELL, .error = EIO }, false },
        { { .op = PORT_HCA_KEY_TOLD, .hca_rkey = 1 }, false },
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        CU_ASSERT_EQUAL(port_msg_hca_key_is_valid(&cases[i].msg),
                        cases[i].valid);
    }
}

static void
test_port_msg_refuses_the_rest(void)
{
    size_t attrs = sizeof(struct port_msg_attrs);
    const struct port_msg_hdr liar = { 1, PORT_MSG_ATTRS, .xid = 1 };

    CU_ASSERT(port_msg_validate(&liar, attrs, 0, PORT_MSG_FROM_ENDPOINT));
    CU_ASSERT(port_msg_validate(NULL, 0, 0, PORT_MSG_FROM_ENDPOINT));
    CU_ASSERT_STRING_EQUAL(port_msg_type_name(999), "unknown");
    CU_ASSERT_STRING_EQUAL(port_path_name(200), "unknown");
    CU_ASSERT_EQUAL(port_msg_validate("x", 1, 0, PORT_MSG_FROM_ENDPOINT),
                    EMSGSIZE);
    CU_ASSERT_EQUAL(validate(99, attrs, 1, 0, PORT_MSG_FROM_ENDPOINT),
                    ENOMSG);
    CU_ASSERT_EQUAL(validate(PORT_MSG_CHANNEL,
                             sizeof(struct port_msg_channel), 0, 2,
                             PORT_MSG_FROM_ENDPOINT), ENOMSG);
    CU_ASSERT_EQUAL(validate(PORT_MSG_ATTRS, attrs, 0, 0,
                             PORT_MSG_FROM_ENDPOINT), EBADMSG);
    CU_ASSERT_EQUAL(validate(PORT_MSG_ATTRS, attrs + 1, 1, 0,
                             PORT_MSG_FROM_ENDPOINT), EMSGSIZE);
    CU_ASSERT_EQUAL(validate(PORT_MSG_ATTRS, attrs, 1, 1,
                             PORT_MSG_FROM_ENDPOINT), EBADF);
    CU_ASSERT_EQUAL(validate(PORT_MSG_HELLO, sizeof(struct port_msg_hello),
                             1, 2, PORT_MSG_FROM_ENDPOINT), EBADF);
}

CU_TestInfo port_msg_tests[] = {
    { "accepts its own", test_port_msg_accepts_its_own },
    { "values of an HCA's QP", test_port_msg_hca_qp_values },
    { "values of an HCA's key", test_port_msg_hca_key_values },
    { "refuses the rest", test_port_msg_refuses_the_rest },
    CU_TEST_INFO_NULL,
};
