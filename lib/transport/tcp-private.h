/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_TCP_PRIVATE_H
#define TRANSPORT_TCP_PRIVATE_H 1

/* The inside of a lane over a stream.
 *
 *     tcp.c       open, resume, cut, close, socket options, silence
 *     tcp-rx.c    from the stream to messages
 *     tcp-tx.c    from messages to the stream
 *
 * Everything belongs to the lane's holder. */

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "base/syscalls.h"
#include "base/tcp-silence.h"
#include "transport/transport-provider.h"
#include "wire/chan-stream.h"

/* Bytes of the receive buffer, and of the two send buffers. */
#define TCP_RX_SIZE (64u << 10)
#define TCP_SMALL_SIZE (68u << 10)
#define TCP_SPILL_SIZE (5u << 20)

/* Pieces that may wait to be sent, and large messages in them. */
#define TCP_MAX_PIECES 512
#define TCP_MAX_MARKS 64

/* Header, extension and padding at most. */
#define TCP_MAX_HEAD (sizeof(struct chan_hdr) + CHAN_MAX_EXT \
                      + CHAN_STREAM_ALIGN - 1)

struct tcp_rx {
    uint8_t *buf;               /* TCP_RX_SIZE. */
    uint32_t start, end;        /* What it holds. */
    uint32_t need;              /* Bytes that the next step takes at least. */
    uint32_t ahead;             /* Bytes to read beyond what is needed. */
    bool filled;                /* Short messages have used 'ahead' up. */
    uint32_t skip;              /* Of the stream: of a message done with. */
    uint64_t total;             /* Bytes received... */
    uint64_t sure;              /* ...and that will be: what is known to be
                                 * under way. */
    uint64_t asleep_ns;         /* When somebody slept last... */
    uint64_t asleep_total;      /* ...and 'total' then. */
    uint32_t idle;              /* Looks in a row that found nothing. */
    bool partial;               /* 'cur' is at the head: one whose payload is
                                 * taken as it comes. */
    struct transport_rx cur;
};

/* A large message that was accepted.  Counts are bytes since nothing waited to
 * be sent. */
struct tcp_mark {
    uint32_t head;              /* Where its header is in 'small'. */
    uint32_t start, end;        /* Bytes before it, and with it. */
    uint32_t rest;              /* Bytes of the message in later ones. */
};

/* Whose request a piece belongs to: the peer's QP, and the request's last PSN.
 */
struct tcp_owner {
    uint32_t qpn;               /* UINT32_MAX: it is none. */
    uint32_t psn;
};

/* What was accepted and is not sent: pieces, in order.  Headers and small
 * payloads are in 'small'; large payloads stay where they are until somebody
 * asks for their memory, and are then copied to 'spill'.  Both buffers are
 * filled from the start and begun anew when nothing is left to be sent. */
struct tcp_tx {
    uint8_t *small;             /* TCP_SMALL_SIZE. */
    uint32_t small_used;
    uint8_t *spill;             /* TCP_SPILL_SIZE. */
    uint32_t spill_used;
    uint32_t foreign;           /* Bytes of pieces in others' memory. */
    uint64_t n_changes;         /* watch_n_changes() when they were good. */
    uint32_t bytes;             /* Of all pieces. */
    uint32_t total;             /* With those that are sent. */
    uint32_t offset;            /* From the stream's beginning to the end of
                                 * what was accepted; free-running. */
    bool full;                  /* The socket did not take all pieces. */
    uint32_t n_marks;
    struct tcp_mark marks[TCP_MAX_MARKS];
    uint32_t first, n;          /* Pieces iov[first ... n - 1]. */
    struct iovec iov[TCP_MAX_PIECES];
    struct tcp_owner owners[TCP_MAX_PIECES];    /* Of those in others'
                                                 * memory. */
};

struct tcp_lane {
    struct transport_lane up;
    int fd;                     /* Owned. */
    bool is_tcp;                /* False for a relay's Unix stream, which has
                                 * no room for what a nap or a burst delays. */
    uint64_t one_way;           /* Payload accepted since a large one came. */
    int error;                  /* Why nothing more comes; 0: it may. */
    int tx_error;               /* Why nothing more goes out. */
    bool is_paused;             /* See tcp_lane_pause(). */
    bool is_cut;                /* See transport_ops. */
    bool had_packets;           /* What tcp_abort() has returned at the cut. */
    struct tcp_rx rx;
    struct tcp_tx tx;
    struct tcp_silence silence;
    uint64_t seen_total;        /* 'rx.total' at the last look for silence. */
};

static inline struct tcp_lane *
tcp_lane_cast(struct transport_lane *lane)
{
    return (struct tcp_lane *) (void *) lane;
}

/* What the data path's socket calls are to do. */
#define TCP_RECV_FLAGS MSG_DONTWAIT
#define TCP_SEND_FLAGS (MSG_DONTWAIT | MSG_NOSIGNAL)

/* tcp-rx.c */
void tcp_rx_reset(struct tcp_lane *);
int tcp_peek(struct transport_lane *, struct transport_rx *);
uint32_t tcp_copy(struct transport_lane *, const struct transport_rx *,
                  uint32_t offset, void *dst, uint32_t size);
uint32_t tcp_scatter(struct transport_lane *, const struct transport_iov *,
                     size_t n_iov);
void tcp_consume(struct transport_lane *, const struct transport_rx *);
void tcp_set_asleep(struct transport_lane *, bool asleep);
bool tcp_may_nap(struct transport_lane *);

/* tcp-tx.c */
void tcp_tx_reset(struct tcp_lane *);
int tcp_send(struct transport_lane *, struct chan_hdr, const void *ext,
             uint32_t ext_size, const struct transport_iov *, size_t n_iov,
             uint32_t length);
void tcp_push(struct transport_lane *);
void tcp_settle(struct transport_lane *);
void tcp_acked(struct transport_lane *, uint32_t qpn, uint32_t psn);

#endif /* lib/transport/tcp-private.h */
