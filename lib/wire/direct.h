/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_DIRECT_H
#define WIRE_DIRECT_H 1

/* Direct copies: the messages and the shared table.
 * =================================================
 *
 * On a memcpy channel between ports of one direct group, each endpoint is the
 * *owner* of its memory and an *initiator* on its peer's.  An owner shares
 * memfds, each under a slot number:
 *
 *     DIRECT_SLOT_TABLE   struct direct_table; read-only; one per endpoint
 *     DIRECT_SLOT_USERS   struct direct_users; one per channel
 *     the others          memory: a program's memfd, or a VM's RAM
 *
 *     owner                     agent                    initiator
 *       | <------------ GROUP ----|---- GROUP ------------> |
 *       | SHARE (+ memfd) ------> | ----------------------> |
 *       | UNSHARE --------------> | ----------------------> |
 *
 * An endpoint that knows these messages sets PORT_HELLO_DIRECT, and sends none
 * before a GROUP.  GROUP for channel 0 precedes each reply to ATTRS and says
 * whether the port is in a group.
 *
 * For each copy an initiator makes its word in 'users' odd, checks the QP's
 * gate and the region, copies, and makes the word even.  An owner clears a
 * gate or a key, then waits for each odd word to change.  Both orders are
 * sequentially consistent, so one of the two sees the other.
 *
 * A large segment of a SEND whose payload is in the table goes through the
 * ring as a reference (CHAN_REFERENCE), and the receiver copies it as an
 * initiator.  If it cannot, it answers with a sequence NAK; a repetition has
 * the payload.
 *
 * Trust: an initiator copies what it reads of the table, and checks offsets
 * against the files' sizes.  An owner waits for the users' words with a bound,
 * and takes 'mapped' as a hint.  Nothing keeps a peer from using what it has
 * mapped. */

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/port-msg.h"

#define PORT_HELLO_DIRECT 1024

#define DIRECT_SLOT_TABLE 0
#define DIRECT_SLOT_USERS 1
#define DIRECT_FIRST_FILE 2
#define DIRECT_N_SLOTS 256

/* GROUP, SHARE and UNSHARE.  SHARE's fds: [0] a memfd that cannot shrink. */
struct port_msg_direct {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t slot;              /* SHARE, UNSHARE: below DIRECT_N_SLOTS. */
    uint32_t serial;            /* SHARE, UNSHARE: the file's number among all
                                 * of the owner, > 0.  GROUP: 1 if direct
                                 * copies are allowed, else 0. */
    uint32_t reserved;
};
static_assert(sizeof(struct port_msg_direct) == 32, "wire format");

/* A QP that takes direct copies has the gate 'qpn' % DIRECT_N_GATES. */
#define DIRECT_N_GATES 4096
struct direct_gate {
    _Atomic uint64_t word;      /* direct_gate_name() | DIRECT_GATE_OPEN | the
                                 * QP's remote access_flags; 0: closed. */
    _Atomic uint64_t domain;    /* Stands for the QP's protection domain. */
};

#define DIRECT_GATE_OPEN 1
#define DIRECT_GATE_RIGHTS UINT64_C(15)

/* 'users' is the serial number of the channel's DIRECT_SLOT_USERS. */
static inline uint64_t
direct_gate_name(uint32_t users, uint32_t qpn, uint8_t binding)
{
    return (uint64_t) users << 36 | (uint64_t) qpn << 12
           | (uint64_t) binding << 4;
}

/* A region has the entry ('key' >> 8) % DIRECT_N_REGIONS.  The other members
 * do not change while 'key' is set. */
#define DIRECT_N_REGIONS 4096
struct direct_region {
    _Atomic uint32_t key;       /* 0: none. */
    uint32_t access;            /* enum access_flags. */
    uint64_t domain;            /* As in the gates. */
    uint64_t iova;              /* Of the first byte that is shared. */
    uint64_t size;              /* Bytes that are shared. */
    uint64_t offset;            /* Of that byte in the file, or in its page. */
    uint32_t slot;              /* Of the file. */
    uint32_t serial;            /* Of the file. */
    uint32_t has_pages;         /* 1: scattered, see direct_pages_at(). */
    uint32_t is_fast;           /* 1: a fast region of a guest's kernel. */
    uint32_t reserved[2];
};
static_assert(sizeof(struct direct_region) == 64, "a cache line");

/*     0       gates
 *     64 KiB  regions
 *     2 MiB   a VM's page lists, 2 MiB for each entry of 'regions' */
struct direct_table {
    struct direct_gate gates[DIRECT_N_GATES];
    struct direct_region regions[DIRECT_N_REGIONS];
};
static_assert(offsetof(struct direct_table, regions) == 65536, "layout");

#define DIRECT_PAGE_SIZE 4096
#define DIRECT_MAX_PAGES 262144
#define DIRECT_LIST_SIZE (DIRECT_MAX_PAGES * sizeof(uint64_t))

/* Returns where in the table the page list of region entry 'index' is: for
 * each page its offset in the region's file. */
static inline uint64_t
direct_pages_at(uint32_t index)
{
    return (index + UINT64_C(1)) * DIRECT_LIST_SIZE;
}

struct direct_users {
    /* By the number of the initiator's lane; odd during a copy. */
    struct {
        _Atomic uint32_t word __attribute__((aligned(128)));
    } lanes[PORT_CHANNEL_MAX_LANES];

    /* Set by an owner that has stopped waiting.  A copy that ends afterward
     * may have missed the owner's memory. */
    _Atomic uint32_t revoked __attribute__((aligned(128)));

    /* Raised by an owner after it has changed a gate, and before it waits.
     * While it stays the same, an initiator need not check the table again. */
    _Atomic uint32_t epoch;

    /* By slot: the serial number of the file that the initiator maps. */
    _Atomic uint32_t mapped[DIRECT_N_SLOTS] __attribute__((aligned(128)));
};
static_assert(sizeof(struct direct_users) == 1664, "layout");

#endif /* lib/wire/direct.h */
