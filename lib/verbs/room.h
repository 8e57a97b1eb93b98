/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_ROOM_H
#define VERBS_ROOM_H 1

/* Bytes that an object of the core reserves for a higher layer.
 * =============================================================
 *
 * That layer reaches its state without following a pointer, and the core need
 * not know the type.  The core only fills the bytes with zeros, when it
 * allocates the object. */

#include <stdint.h>

#define ROOM_OF(SIZE) struct { uint64_t words[(SIZE) / 8]; }

/* Defines NAME(), which returns the TYPE in MEMBER of an OWNER. */
#define ROOM_ACCESSOR(NAME, TYPE, OWNER, MEMBER)                        \
    static inline typeof(TYPE) *                                        \
    NAME(const typeof(OWNER) *owner)                                    \
    {                                                                   \
        static_assert(sizeof(TYPE) <= sizeof owner->MEMBER              \
                      && alignof(TYPE) <= alignof(uint64_t),            \
                      "make " #MEMBER " larger");                       \
        return (void *) &owner->MEMBER;                                 \
    }

#endif /* lib/verbs/room.h */
