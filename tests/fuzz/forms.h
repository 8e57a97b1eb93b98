/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FUZZ_FORMS_H
#define FUZZ_FORMS_H 1

/* The messages of the port socket, found out.
 * ===========================================
 *
 * Asks port_msg_validate() which types, sizes and numbers of descriptors it
 * takes, so that a fuzzer knows them all, those too that come to be. */

#include "wire/port-msg.h"

#define FUZZ_MAX_FORMS 64
#define FUZZ_MAX_TYPE 128

struct fuzz_form {
    uint16_t type;
    uint16_t size;
    uint8_t n_fds;
    bool request;               /* Has an xid. */
};

static inline bool
fuzz_find_form(uint16_t type, enum port_msg_from from,
               struct fuzz_form *form)
{
    union {
        struct port_msg_hdr hdr;
        uint8_t bytes[PORT_MSG_MAX_SIZE];
    } packet = { .bytes = { 0 } };

    for (size_t size = sizeof packet.hdr; size <= sizeof packet; size += 4) {
        for (unsigned int i = 0; i < 2 * (PORT_MSG_MAX_FDS + 1); i++) {
            port_msg_init(&packet.hdr, type, size, i % 2);
            if (!port_msg_validate(&packet, size, i / 2, from)) {
                *form = (struct fuzz_form) { type, size, i / 2, i % 2 };
                return true;
            }
        }
    }
    return false;
}

/* Stores all messages of 'from' into 'forms'.  Returns how many. */
static inline size_t
fuzz_find_forms(enum port_msg_from from,
                struct fuzz_form forms[FUZZ_MAX_FORMS])
{
    size_t n = 0;

    for (uint16_t type = 0; type < FUZZ_MAX_TYPE; type++) {
        if (n < FUZZ_MAX_FORMS && fuzz_find_form(type, from, &forms[n])) {
            n++;
        }
    }
    return n;
}

/* Returns the form of 'type', or some other if 'from' has no such message.  A
 * program asks for one direction only. */
static inline const struct fuzz_form *
fuzz_get_form(uint8_t type, enum port_msg_from from)
{
    static struct fuzz_form forms[FUZZ_MAX_FORMS];
    static size_t n;

    n = n ? n : fuzz_find_forms(from, forms);
    for (size_t i = 0; i < n; i++) {
        if (forms[i].type == type) {
            return &forms[i];
        }
    }
    return &forms[n ? type % n : 0];
}

#endif /* tests/fuzz/forms.h */
