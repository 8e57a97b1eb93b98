/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_ROCE_TEST_ROCE_H
#define CONFORMANCE_ROCE_TEST_ROCE_H 1

/* What the cases of test-roce share.  Each case has its own agent. */

#include <string.h>

#include "conformance/roce/peer.h"

#define MTU ((size_t) 1024)     /* The path's, unless a case changes it. */
#define ACK 0x1f                /* The syndrome without credits. */
#define FAR_ADDRESS 0x1122334455660000
#define FAR_KEY 0xa1b2c3d4

#define COUNTER(NAME) peer_counter(peer.ep, ROCE_##NAME)
#define TEST(FUNCTION) { #FUNCTION, FUNCTION }

extern CU_TestInfo requester_tests[], responder_tests[], link_tests[],
    network_tests[], adapter_tests[], small_mtu_tests[], offload_tests[];

extern struct conf_mode mode;   /* A case may change it. */
extern struct peer peer;        /* Zeroed before each case. */
extern struct peer_packet got;  /* The packet that expect() has read. */
extern _Atomic unsigned int n_allocations;

bool expect(enum peer_opcode, uint32_t seq, size_t size);
bool expect_ack(uint32_t seq, uint32_t msn);
bool expect_nak(uint32_t seq, uint8_t syndrome);
bool send_data(enum peer_opcode, uint32_t seq, size_t length);
bool send_rdma(enum peer_opcode, uint32_t seq, uint32_t rkey, size_t offset,
               size_t length);
bool send_answer(enum peer_opcode, uint32_t seq, uint8_t syndrome,
                 size_t length);
bool post(enum wr_opcode, size_t length);

#endif /* tests/conformance/roce/test-roce.h */
