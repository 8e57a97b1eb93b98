/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_TRANSPORT_HCA_LANE_H
#define HCA_TRANSPORT_HCA_LANE_H 1

/* A lane's transport over two QPs of an adapter.
 * ==============================================
 *
 * wire/chan-frames.h has the protocol, and topics/hca the reasons.
 *
 *     hca-lane.c        the adapter's objects, completions, sleeping
 *     hca-lane-tx.c     from messages to frames; offers
 *     hca-lane-rx.c     from frames to messages
 *     hca-lane-grant.c  where the payload of an offer goes
 *     hca-lane-bulk.c   requests of the bulk QP
 *
 * Place: hca-transport.c connects it, and makes it a lane's transport.
 *
 * Thread-safety: the device's mutex guards it until then, and the lane
 * afterward.  hca_lane_invalidate() needs neither. */

#include <stdatomic.h>

#include "base/spinlock.h"
#include "hca/ibv/hca.h"
#include "transport/transport-provider.h"
#include "wire/chan-frames.h"

struct hca_ram;
struct lane;
struct mr;
struct qp;

/* A shorter payload is copied, which costs less than a round trip. */
#define HCA_LANE_MIN_OFFER (32U << 10)

#define HCA_LANE_MAX_CHUNKS \
    (CHAN_FRAME_MAX_PAYLOAD / CHAN_FRAME_PAGE / (CHAN_FRAME_MIN_SGE - 1))
#define HCA_LANE_MAX_SGES (CHAN_FRAME_MAX_SGE + HCA_LANE_MAX_CHUNKS)

/* CONTROL frames whose completions may be outstanding. */
#define HCA_LANE_CONTROLS 16

/* 268 ms, the least that mlx5 keeps. */
#define HCA_LANE_ACK_TIMEOUT 16

#define HCA_LANE_KEY_BUCKETS 1024

/* The upper half of a wr_id.  The lower half is an index. */
enum hca_lane_request {
    HCA_LANE_SEND,              /* In 'tx.frames'. */
    HCA_LANE_CONTROL,
    HCA_LANE_RECV,              /* Of a receive buffer. */
    HCA_LANE_BULK_SEND,         /* In 'tx.frames'. */
    HCA_LANE_BULK_RECV,         /* In 'rx.frames'. */
};

/* What the lanes on one adapter share. */
struct hca_lane_domain {
    struct hca *hca;
    struct hca_pd *pd;
    const struct hca_ram *_Atomic ram;  /* NULL unless all is registered. */
    _Atomic bool wants_ram;             /* A lane has had a large payload. */

    /* The device's count of open grants, by the index of their key modulo
     * HCA_LANE_KEY_BUCKETS. */
    _Atomic uint32_t *n_grants;
};

/* Where the payload of an offer is, as requests of the bulk QP. */
struct hca_bulk {
    uint32_t n_chunks;
    uint8_t ends[HCA_LANE_MAX_CHUNKS];  /* Of each chunk, in 'sges'. */
    struct hca_sge sges[HCA_LANE_MAX_SGES];
};

struct hca_tx_frame {
    struct chan_frame header;
    uint8_t *bytes;             /* The payloads follow the longest head. */
    uint8_t n_requests;         /* Completions that it waits for. */

    /* An offer. */
    bool is_borrowed;           /* 'bulk' points into the guest's memory. */
    bool is_granted;            /* 'bulk' is posted. */
    struct chan_hdr hdr;        /* Of the offered message. */
    struct hca_bulk bulk;
};

struct hca_rx_frame {
    struct chan_frame header;
    uint32_t buffer;            /* Index of its receive buffer. */
    struct chan_record record;  /* The first that is not consumed. */

    /* An offer. */
    uint32_t n_missing;         /* Bytes that have not come. */
    struct hca_bulk bulk;

    /* An offer that goes straight to the guest's pages. */
    const struct qp *qp;        /* NULL for any other frame. */
    const struct mr *mr;        /* Only for comparison. */
    _Atomic uint32_t key;       /* Of that region; 0 for any other frame. */
    uint64_t end_addr;          /* A WRITE: where its next segment goes. */
};

struct hca_lane {
    struct transport_lane up;

    /* Immutable. */
    struct lane *lane;
    struct hca_lane_domain *domain;
    struct hca_channel *events;
    struct hca_cq *cq;
    struct hca_qp *qp;
    uint8_t *memory;            /* All buffers. */
    size_t memory_size;
    struct hca_mr *mr;
    uint32_t lkey;
    uint8_t *controls;          /* Buffers of CONTROL frames. */
    uint8_t *receives;          /* Receive buffers. */
    uint32_t buffer_size;       /* Bytes for each frame. */

    /* An invalidation on another lane may destroy the bulk QP. */
    struct spinlock bulk_lock;  /* No lock is taken under it. */
    struct hca_qp *bulk_qp;     /* Guarded by 'bulk_lock'; or NULL. */
    _Atomic int error;          /* Why the transport is over, or 0. */

    uint32_t max_sge;           /* Of the bulk QPs; 0: there are no offers. */
    uint8_t peer_step;          /* The peer's latest HELLO, PROBE or SWITCH. */
    uint32_t peer_offset;       /* From its SWITCH. */
    bool peer_wants_offers;
    struct transport_lane *tcp; /* Owned while this is the lane's transport. */
    bool hung_up;               /* The TCP stream has ended. */
    bool is_cut;                /* The adapter sends nothing any more. */
    bool armed;                 /* Guarded by the device's mutex. */

    struct {
        struct hca_tx_frame frames[CHAN_FRAME_CREDITS];
        struct hca_tx_frame *open;      /* Being filled; or NULL. */
        uint64_t n_posted;      /* Frames so far, without CONTROL. */
        uint64_t n_done;        /* Those that the adapter has delivered. */
        uint64_t ungranted;     /* No earlier frame waits for a grant. */
        uint32_t credits;
        uint32_t n_controls;    /* CONTROL frames posted, free-running. */
        uint32_t n_controls_done;
    } tx;

    struct {
        struct hca_rx_frame frames[CHAN_FRAME_CREDITS];
        uint64_t head, tail;    /* Frames consumed, and received. */
        uint64_t ungranted;     /* No earlier frame waits for a grant. */
        uint32_t owed_credits;
        uint32_t owed_grants;
        uint64_t n_granted;     /* Offers so far. */
        uint64_t n_filled;      /* Those whose payloads have come. */

        /* For each of the last CONTROL frames with grants, the 'n_filled' that
         * shows that the peer has seen it. */
        uint64_t seen_at[CHAN_FRAME_GRANT_FRAMES];
        uint32_t oldest_seen_at;

        /* The SGE of the head's 'bulk' that copy() used last. */
        uint32_t sge, sge_offset;
    } rx;
};

static inline struct hca_lane *
hca_lane_cast(struct transport_lane *t)
{
    return (struct hca_lane *) (void *) t;
}

static inline uint64_t
hca_lane_wr_id(enum hca_lane_request request, uint32_t index)
{
    return (uint64_t) request << 32 | index;
}

static inline struct hca_rx_frame *
hca_lane_rx_frame(struct hca_lane *hl, uint64_t number)
{
    return &hl->rx.frames[number % CHAN_FRAME_CREDITS];
}

static inline uint8_t *
hca_lane_rx_buffer(const struct hca_lane *hl, uint32_t buffer)
{
    return hl->receives + (size_t) buffer * hl->buffer_size;
}

/* Is 'record' of 'frame' one whose payload comes by the bulk QP? */
static inline bool
hca_lane_is_offered(const struct hca_rx_frame *frame,
                    const struct chan_record *record)
{
    return frame->header.kind == CHAN_FRAME_OFFER
           && record->next == frame->header.head_size;
}

/* hca-lane.c */
size_t hca_lane_memory_size(bool carries);
int hca_lane_init(struct hca_lane *, struct lane *, struct hca_lane_domain *,
                  bool carries);
void hca_lane_uninit(struct hca_lane *);
void hca_lane_fail(struct hca_lane *, int error);
bool hca_lane_poll(struct hca_lane *);
bool hca_lane_poll_until(struct hca_lane *, uint64_t limit_ns,
                         uint64_t *deadline_nsp);
void hca_lane_arm(struct hca_lane *, bool solicited_only);
const struct hca_ram *hca_lane_want_ram(struct hca_lane *);
bool hca_lane_may_place(const struct hca_lane *);
void hca_lane_reclaim(struct transport_lane *, const struct qp *);

/* hca-lane-tx.c */
void hca_lane_send_step(struct hca_lane *, enum chan_frame_kind,
                        uint32_t value);
void hca_lane_take_feedback(struct hca_lane *, const struct chan_frame *);
void hca_lane_sent(struct hca_lane *, enum hca_lane_request, uint32_t index);
void hca_lane_return_borrowed(struct hca_lane *, const struct qp *);
int hca_lane_send(struct transport_lane *, struct chan_hdr, const void *ext,
                  uint32_t ext_size, const struct transport_iov *,
                  size_t n_iov, uint32_t length);
void hca_lane_push(struct transport_lane *);
void hca_lane_flush(struct transport_lane *);
void hca_lane_acked(struct transport_lane *, uint32_t qpn, uint32_t psn);

/* hca-lane-rx.c */
void hca_lane_post_buffer(struct hca_lane *, uint32_t buffer);
void hca_lane_received(struct hca_lane *, uint32_t buffer, uint32_t size);
void hca_lane_filled(struct hca_lane *, uint32_t index, uint32_t size);
bool hca_lane_has_message(struct hca_lane *);
int hca_lane_peek(struct transport_lane *, struct transport_rx *);
uint32_t hca_lane_copy(struct transport_lane *, const struct transport_rx *,
                       uint32_t offset, void *dst, uint32_t size);
void hca_lane_consume(struct transport_lane *, const struct transport_rx *);

/* hca-lane-grant.c */
void hca_lane_grant(struct hca_lane *);
void hca_lane_end_grant(struct hca_lane *, struct hca_rx_frame *);
void hca_lane_revoke_grants(struct hca_lane *, const struct qp *);
void hca_lane_invalidate(struct hca_lane *, uint32_t key);

/* hca-lane-bulk.c */
bool hca_bulk_init(struct hca_bulk *, const struct hca_lane *,
                   const struct hca_ram *, const struct transport_iov *,
                   size_t n_iov);
void hca_bulk_init_buffer(struct hca_bulk *, const struct hca_lane *,
                          const uint8_t *buffer, uint32_t size);
void hca_bulk_post_sends(struct hca_bulk *, struct hca_lane *, uint32_t index);
void hca_bulk_post_receives(struct hca_bulk *, struct hca_lane *,
                            uint32_t index);
void hca_bulk_abort(struct hca_lane *);

#endif /* lib/hca/transport/hca-lane.h */
