/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_COUNTERS_H
#define WIRE_COUNTERS_H 1

/* The counters page of a session.
 * ===============================
 *
 * The agent makes a sealed memfd for each session and hands it over in HELLO.
 * The endpoint writes what the agent shows: how many objects it has, and one
 * row for each QP with its state and traffic.  So creating, modifying and
 * destroying objects, and counting bytes, costs no message.
 *
 *     0      struct counters_head
 *     1024   enum counters_roce, 8 bytes each
 *     2016   struct counters_blockage
 *     2040   counters_lost_mtu()
 *     2048   struct counters_memory
 *     3200   struct failures (failures.h)
 *     4096   struct counters_row    x n_rows, 64 bytes each
 *     then   execution marks        x n_rows, 8 bytes each (marks.h)
 *
 * Row r of a QP follows from its lease: row + (qpn - first).
 *
 * Thread-safety: each word has one writer (the owner of the QP's lane, or a
 * relaxed fetch-add for the head); readers take relaxed loads.
 *
 * Trust: every word is the endpoint's claim about itself.  The agent copies
 * a word once and uses it for display, and to answer whether a QP that a
 * peer asks for exists; lying here harms only the liar. */

#include <stdatomic.h>
#include <stdint.h>

#define COUNTERS_HEAD_SIZE 4096
#define COUNTERS_MAX_ROWS 16384 /* So a process's session has no more QPs. */

/* Twice a VM's QPs: rows are leased in blocks, which are seldom full. */
#define COUNTERS_VM_ROWS 65536

/* What a program was refused.  New kinds go to the end. */
enum counters_refusal {
    REFUSAL_QPS,                /* options:max-qp. */
    REFUSAL_CQS,                /* options:max-cq. */
    REFUSAL_MRS,                /* options:max-mr. */
    REFUSAL_CHANNELS,           /* options:max-channels or max-shm, or the
                                 * descriptors of the agent or the peer. */
    REFUSAL_PINNED,             /* options:max-pinned, RLIMIT_MEMLOCK. */
    REFUSAL_GROUPS,             /* PORT_MAX_ATTACHED, PORT_MAX_GROUPS. */
    REFUSAL_LISTENERS,          /* PORT_CM_MAX_SERVICES. */
    REFUSAL_DESCRIPTORS,        /* RLIMIT_NOFILE. */
    REFUSAL_MEMORY,             /* RLIMIT_AS, RLIMIT_NPROC and their like. */
    REFUSAL_ADDRESSES,          /* The port has none of the wanted family. */
    REFUSAL_PATHS,              /* The switch forbids it, or the port is
                                 * down. */
    N_REFUSALS
};

struct counters_head {
    _Atomic uint32_t n_qps;     /* Live QPs. */
    _Atomic uint32_t n_cqs;
    _Atomic uint32_t n_mrs;
    _Atomic uint32_t n_pds;
    _Atomic uint32_t n_channels;
    _Atomic uint32_t n_strays;  /* Datagrams that no QP could be found for;
                                 * wraps around. */
    _Atomic uint64_t mr_bytes;  /* Registered now. */
    _Atomic uint32_t n_refusals[N_REFUSALS];    /* In this session. */
};

/* Events on the session's tap.  New kinds go to the end. */
enum counters_roce {
    ROCE_TX_PACKETS,            /* Frames written. */
    ROCE_RX_PACKETS,            /* Frames read. */
    ROCE_TX_ERRORS,             /* Frames that could not be sent. */
    ROCE_TX_TOO_LONG,           /* Packets that exceed the link's MTU. */
    ROCE_RX_MALFORMED,          /* A wrong header or length. */
    ROCE_RX_BAD_ICRC,           /* A wrong invariant CRC. */
    ROCE_RX_BAD_ADDRESS,        /* Not from the QP's peer or an admitted
                                 * endpoint, or not for this port. */
    ROCE_RX_NO_QP,              /* For no QP of that type that receives. */
    ROCE_RX_BAD_QKEY,           /* A datagram with a wrong Q_Key. */
    ROCE_RX_DUPLICATES,         /* Requests that were executed before. */
    ROCE_RX_OUT_OF_SEQUENCE,    /* Requests and responses behind a gap. */
    ROCE_TX_NAKS,               /* NAKs sent, other than RNR. */
    ROCE_RX_NAKS,               /* NAKs received, other than RNR. */
    ROCE_RETRANSMITS,           /* Request packets that were sent again. */
    ROCE_TIMEOUTS,              /* Expirations of a QP's ACK time-out. */
    ROCE_TX_CNPS,               /* Congestion notifications sent. */
    ROCE_RX_CNPS,               /* Congestion notifications received. */
    ROCE_TX_REMINDERS,          /* Sequence NAKs sent after a silence. */
    ROCE_TX_BATCHES,            /* Writes of several packets. */
    ROCE_TX_BATCH_ERRORS,       /* Such writes that the kernel refused. */
    ROCE_SLOWDOWNS,             /* Ticks in which a QP had a CNP. */
    N_ROCE_COUNTERS
};

#define COUNTERS_ROCE_OFS 1024

/* Returns the N_ROCE_COUNTERS words of the page 'head'. */
static inline _Atomic uint64_t *
counters_roce(struct counters_head *head)
{
    return (_Atomic uint64_t *) (void *) ((char *) head + COUNTERS_ROCE_OFS);
}

/* The lane whose first message has waited longest for its QP. */
#define COUNTERS_BLOCKAGE_OFS 2016
struct counters_blockage {
    _Atomic uint32_t seconds;   /* Of the wait so far; 0: there is none. */
    _Atomic uint32_t channel;   /* The agent's id. */
    _Atomic uint32_t lane;      /* The lane's number in the channel. */
    _Atomic uint32_t qpn;       /* The QP that the message names. */
};

static inline struct counters_blockage *
counters_blockage(struct counters_head *head)
{
    return (struct counters_blockage *) (void *) ((char *) head
                                                  + COUNTERS_BLOCKAGE_OFS);
}

/* Not a counter: the link MTU that the packets of a QP need while only its
 * short ones seem to pass, or 0.  See rc/black-hole.h. */
#define COUNTERS_LOST_MTU_OFS 2040

static inline _Atomic uint32_t *
counters_lost_mtu(struct counters_head *head)
{
    return (_Atomic uint32_t *) (void *) ((char *) head
                                          + COUNTERS_LOST_MTU_OFS);
}

/* Why a region takes no direct copies.  New kinds go to the end. */
enum counters_not_direct {
    /* 0 and 2 are no longer counted. */
    NOT_DIRECT_KIND = 1,        /* It is in no shared mapping of a memfd. */
    NOT_DIRECT_LIMIT = 3,       /* There are too many such regions. */
    NOT_DIRECT_RESOURCES,       /* Memory or descriptors are lacking. */
    NOT_DIRECT_FILE,            /* It is not in one open, sealed file. */
    NOT_DIRECT_HCA,             /* An HCA executes its atomic operations. */
    NOT_DIRECT_STOPPED,         /* A peer stopped during a copy. */
    N_NOT_DIRECT
};

/* The state of a session's registered memory. */
#define COUNTERS_MEMORY_OFS 2048
#define COUNTERS_N_DIRECT 16
struct counters_memory {
    _Atomic uint32_t unwatched; /* Why some region is not protected against
                                 * free(), as an errno; 0: all are. */
    _Atomic uint32_t n_direct;  /* Regions that take direct copies now. */
    _Atomic uint32_t n_not_direct[N_NOT_DIRECT];        /* In this session. */

    /* Direct copies that this session made; lanes add to different words. */
    struct {
        _Atomic uint64_t n_copies __attribute__((aligned(64)));
    } direct[COUNTERS_N_DIRECT];
};
_Static_assert(COUNTERS_MEMORY_OFS + sizeof(struct counters_memory)
               <= COUNTERS_HEAD_SIZE, "memory");

static inline struct counters_memory *
counters_memory(struct counters_head *head)
{
    return (struct counters_memory *) (void *) ((char *) head
                                                + COUNTERS_MEMORY_OFS);
}

/* QP states as enum ibv_qp_state counts (0 RESET ... 6 ERR). */
struct counters_row {
    /* bits 0-23 QPN (0: no QP), 24-27 state, 28-31 type (enum
     * port_qp_type). */
    _Atomic uint32_t qp;
    _Atomic uint32_t retries;           /* Replays after a NAK or time-out. */
    _Atomic uint64_t tx_bytes;          /* Payload, also of READs' answers. */
    _Atomic uint64_t tx_messages;
    _Atomic uint64_t rx_bytes;          /* Likewise. */
    _Atomic uint64_t rx_messages;
    _Atomic uint64_t rnr_naks;          /* Sent for want of a receive. */
    _Atomic uint64_t tx_drops;          /* Datagrams without a target... */
    _Atomic uint64_t rx_drops;          /* ...without a receive in time, or
                                         * with a wrong Q_Key or address. */
};

_Static_assert(sizeof(struct counters_head) <= COUNTERS_ROCE_OFS, "head");
_Static_assert(sizeof(struct counters_row) == 64, "one row a cache line");

static inline uint64_t
counters_size(uint32_t n_rows)
{
    return COUNTERS_HEAD_SIZE
           + (uint64_t) n_rows * sizeof(struct counters_row);
}

/* As counters_size(), of a page that has marks. */
static inline uint64_t
counters_size_with_marks(uint32_t n_rows)
{
    return counters_size(n_rows) + (uint64_t) n_rows * sizeof(uint64_t);
}

/* Returns the marks of the page 'head', which has them and 'n_rows' rows. */
static inline _Atomic uint64_t *
counters_marks(struct counters_head *head, uint32_t n_rows)
{
    return (_Atomic uint64_t *) (void *) ((char *) head
                                          + counters_size(n_rows));
}

/* Adds to a word that has one writer. */
static inline void
counters_add(_Atomic uint64_t *word, uint64_t n)
{
#if defined(__x86_64__)
    __asm__("addq %1, %0" : "+m"(*word) : "er"(n) : "cc");
#else
    atomic_store_explicit(
        word, atomic_load_explicit(word, memory_order_relaxed) + n,
        memory_order_relaxed);
#endif
}

static inline uint32_t
counters_qp_word(uint32_t qpn, unsigned int state, unsigned int type)
{
    return (qpn & 0xffffff) | (state & 15u) << 24 | (type & 15u) << 28;
}

#endif /* lib/wire/counters.h */
