/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* ticket_open(): a ticket that this host's key did not make is refused, and
 * one that it made opens to what was put in. */

#include <config.h>

#include "fuzz/fuzz.h"

#include <errno.h>

#include "agent/util/ticket.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct host_key key = { { 1, 2, 3 } };
    struct fuzz_input in = { data, size };
    uint8_t how = fuzz_u8(&in);
    struct port_ticket ticket;
    struct ticket_body body, opened;

    if (!(how & 1)) {           /* Made up. */
        fuzz_bytes(&in, &ticket, sizeof ticket);
        FUZZ_CHECK(ticket_open(&key, &ticket, &opened));
        return 0;
    }
    fuzz_bytes(&in, &body, sizeof body);
    body.version = how & 2 ? body.version : TICKET_VERSION;
    ticket_make(&key, &body, &ticket);
    int error = ticket_open(&key, &ticket, &opened);
    FUZZ_CHECK(error == (body.version == TICKET_VERSION ? 0
                                                        : EPROTONOSUPPORT));
    FUZZ_CHECK(error || !memcmp(&body, &opened, sizeof body));

    /* One bit of it is wrong. */
    uint32_t bit = fuzz_u32(&in) % (sizeof ticket * 8);
    ((uint8_t *) &ticket)[bit / 8] ^= 1 << bit % 8;
    FUZZ_CHECK(ticket_open(&key, &ticket, &opened));
    return 0;
}
