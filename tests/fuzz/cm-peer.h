/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TESTS_FUZZ_CM_PEER_H
#define TESTS_FUZZ_CM_PEER_H 1

/* The other end of lib/cm's connections, as an input plays it. */

#include <arpa/inet.h>

#include "fuzz/fuzz.h"
#include "wire/cm-msg.h"
#include "wire/port-msg-cm.h"

/* Makes 'msg', which the product has sent, into an answer of any kind, a new
 * request for 'service', or the agent's notice that it was not delivered. */
static inline void
fuzz_cm_answer(struct port_msg_cm *msg, uint32_t service,
               struct fuzz_input *in)
{
    uint8_t how = fuzz_u8(in);
    struct cm_msg said;

    memcpy(&said, msg->data, sizeof said);

    struct cm_msg answer = {
        .version = CM_MSG_VERSION, .kind = how % 8,
        .qp_type = how & 8 ? CM_QPT_UD : CM_QPT_RC,
        .from = said.to ? said.to : htonl(1), .to = said.from,
    };
    answer.flags = fuzz_u8(in);
    if (answer.kind == CM_MSG_REQ) {
        answer.from = htonl(1 + how / 32);
        answer.to = 0;
    } else if (!answer.kind) {
        msg->error = answer.flags;
        msg->hdr.flags = how / 32;
        answer = said;
    }
    fuzz_damage(in, &answer, how & 16 ? sizeof answer
                             : offsetof(struct cm_msg, private_data));
    msg->service = answer.kind == CM_MSG_REQ ? service : 0;
    msg->size = sizeof answer;
    memcpy(msg->data, &answer, sizeof answer);
}

#endif /* tests/fuzz/cm-peer.h */
