/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TRANSPORT_TRANSPORT_PROVIDER_H
#define TRANSPORT_TRANSPORT_PROVIDER_H 1

/* The contract between the verbs core and a transport.
 * ====================================================
 *
 * A transport carries chan-msg messages between two endpoints, in order, over
 * one lane.  It knows nothing of QPs: it moves a header, an extension and a
 * payload, and says when there is no room.  All rules of verbs live above.
 *
 * Place: the requester calls send(), the responder's loop peek(), copy() and
 * consume(), the background thread the rest.
 *
 * Life cycle: open() with what the agent granted; close() with the lane held
 * and no QP on it.
 *
 * Thread-safety: every call is made with the lane held, so a transport has
 * no lock of its own.  It must not block or allocate; on the way of a small
 * message between two polling endpoints one over shared memory makes no system
 * call, one over a stream one for each batch and direction.
 *
 * Trust: the peer may write any byte that a transport reads.  peek() gives
 * private copies of header and extension and has checked that the length it
 * reports can be copied; copy() reads payload, once, and never follows it.
 * A message that cannot be is answered by EPROTO: the lane is then dead.
 *
 * A stream shows a message before all of its payload has come, so that the
 * payload can go straight to where it belongs: copy() then takes less than it
 * was asked for, the core leaves the message where it is, and peek() shows it
 * again, with 'taken' saying how far copying got.
 *
 * Delivery is in order; a transport may lose messages only if the core can
 * find out: by a gap in the PSNs, or, at the tail, by the requester's
 * time-out. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/chan-msg.h"

struct packet_flow;
struct packet_lane;
struct qp;
struct ring_end;
struct transport_lane;

/* A piece of local memory. */
struct transport_iov {
    uint8_t *base;
    size_t size;                /* Bytes. */
};

/* A message at the head of a lane's incoming queue. */
struct transport_rx {
    struct chan_hdr hdr;        /* Private copy, phase bit cleared. */
    uint8_t ext[CHAN_MAX_EXT];  /* Private copy of the extension. */
    uint32_t length;            /* Payload, bytes; checked. */
    uint32_t taken;             /* Bytes of it that copy() took already, at
                                 * an earlier look at this message. */
    uint32_t n_direct;          /* Bytes that the core may copy from 'payload'
                                 * itself.  The core sets 0 before peek(). */

    /* The transport's. */
    const uint8_t *payload;     /* First stretch, or all in the pool. */
    uint32_t slots;
    uint32_t pool_end;          /* Granules consumed with it; free-running. */
};

/* Payload that copy() always has in full, and what it never splits; bytes. */
#define TRANSPORT_WHOLE 4096
#define TRANSPORT_TAIL 8

/* Pieces that scatter() takes. */
#define TRANSPORT_MAX_SCATTER 64

/* See may_nap(). */
#define TRANSPORT_NAP_NS (20 * CLOCK_NS_PER_US)

/* How the core paces its work on a kind of lane. */
struct transport_pace {
    uint8_t polled_ms;          /* Longest time between two looks of the
                                 * progress thread at a lane that pollers have.
                                 * Each look may preempt them. */
    uint8_t turns;              /* Turns that a lone sender takes in one go. */
    bool by_kernel;             /* A visit makes system calls, so its holder
                                 * may be preempted, and no peer rings. */
    bool no_sleepers;           /* Only the progress thread sleeps over it. */
};

struct transport_ops {
    const char *name;
    const struct transport_pace *pace;  /* NULL: as shared memory. */
    uint32_t max_segment;       /* Bytes of payload that send() takes at most:
                                 * a multiple of CHAN_MAX_SEGMENT. */

    /* Sends a message: 'ext_size' bytes at 'ext', then the 'length' bytes of
     * the 'n_iov' pieces at 'iov'.  The caller's 'hdr' lacks only the bits
     * that the transport owns.  Returns 0, or EAGAIN (no room: nothing was
     * sent; try again after the peer consumed).
     *
     * A transport that sets 'unsent' has not sent all that it accepted.  It
     * still reads the memory that 'iov' points to, which stays as it is until
     * the peer acknowledges the message or settle() is called. */
    int (*send)(struct transport_lane *, struct chan_hdr hdr,
                const void *ext, uint32_t ext_size,
                const struct transport_iov *iov, size_t n_iov,
                uint32_t length);

    /* Sends what was accepted, as far as there is room, and clears 'unsent'
     * if that is all.  To be called, if 'unsent' is set, before the lane is
     * released. */
    void (*push)(struct transport_lane *);

    /* From now on the transport reads no memory that it was given before.
     * To be called, if 'unsent' is set, before such memory may change or
     * go away. */
    void (*settle)(struct transport_lane *);

    /* The peer says that its QP 'qpn' has executed all up to 'psn', so that
     * memory may change.  To be called if 'unsent' or 'n_borrowed' is set: a
     * peer that acknowledges too early must not get what the memory will hold.
     * NULL: neither is ever set. */
    void (*acked)(struct transport_lane *, uint32_t qpn, uint32_t psn);

    /* From now on no adapter accesses memory for 'qp'.  If that is NULL, none
     * reads what send() was given, or writes to regions that are gone.  NULL:
     * the transport has no adapter. */
    void (*reclaim)(struct transport_lane *, const struct qp *qp);

    /* Looks at the next incoming message.  Returns 0 and fills '*rx', EAGAIN
     * if there is none, EPROTO if the peer broke the protocol, EFAULT if
     * memory that we were given is none, or another errno if the stream is
     * over: see resume(). */
    int (*peek)(struct transport_lane *, struct transport_rx *rx);

    /* Copies 'size' bytes of the payload of 'rx', from 'offset', to 'dst'.
     * rx->taken <= offset, offset + size <= rx->length.
     *
     * Returns the number of bytes copied.  If that is less than 'size', the
     * rest has not come yet.  Then, and if 'rx' has more than
     * TRANSPORT_WHOLE bytes, each call goes on where the last one stopped,
     * and one for at most TRANSPORT_TAIL bytes copies all of them or none.
     * A payload of up to TRANSPORT_WHOLE bytes is always there, and can be
     * copied in any order and more than once. */
    uint32_t (*copy)(struct transport_lane *, const struct transport_rx *rx,
                     uint32_t offset, void *dst, uint32_t size);

    /* As copy(), for the next bytes of a payload of more than TRANSPORT_WHOLE
     * bytes, to 'n_iov' pieces.  NULL: a copy() for each costs no more. */
    uint32_t (*scatter)(struct transport_lane *,
                        const struct transport_iov *iov, size_t n_iov);

    /* The message of the last peek() is done with: what was not copied of
     * its payload is skipped, even if it has not come yet. */
    void (*consume)(struct transport_lane *, const struct transport_rx *rx);

    /* Tells the peer how far we are, so that it has room.  Called when
     * nothing is left to do; may be called at any time. */
    void (*flush)(struct transport_lane *);

    /* Bytes or slots that the peer has not consumed yet: is anything of ours
     * still under way? */
    bool (*pending)(struct transport_lane *);

    /* Asks the peer for a doorbell with its next message (or no longer), and
     * rings the peer's.  A stream has none: a sleeper waits for its
     * socket. */
    void (*set_asleep)(struct transport_lane *, bool asleep);
    void (*ring)(struct transport_lane *);

    /* Frees memory that was not used since the last call.  To be called now
     * and then while 'has_excess' is set. */
    void (*trim)(struct transport_lane *);

    /* Nothing is there just now, and the caller is about to sleep.  Returns
     * true if so much comes so fast that he does better to nap for
     * TRANSPORT_NAP_NS, without being woken; else he calls set_asleep().
     * NULL: he always does. */
    bool (*may_nap)(struct transport_lane *);

    /* For streams only; NULL otherwise.  The stream may be over although the
     * peer lives: send() then says EAGAIN.  resume() goes on with 'fd'. */
    int (*resume)(struct transport_lane *, int fd);
    uint64_t (*silent)(struct transport_lane *, uint64_t now_ns);

    /* For streams only; NULL otherwise.  holds() returns true if a message
     * that send() has accepted may still leave this host.  cut() drops those
     * and ends the stream, but holds() may stay true for some seconds.
     * resume() and close() cut the stream too. */
    bool (*holds)(struct transport_lane *);
    void (*cut)(struct transport_lane *);

    void (*close)(struct transport_lane *);
};

/* Whether a message has to wake a peer that sleeps. */
enum transport_ack : uint8_t {
    TRANSPORT_ACK_URGENT,       /* It has; also all that is no ACK. */
    TRANSPORT_ACK_ONE_IDLE,     /* It is for one unsignaled request... */
    TRANSPORT_ACK_IDLE,         /* ...or for several. */
    TRANSPORT_ACK_EARLY,        /* An answer will follow, and wake the peer. */
};

/* First member of every transport's lane. */
struct transport_lane {
    const struct transport_ops *ops;
    bool has_stable_memory;     /* Set by the core: payload is a guest's RAM,
                                 * which stays readable while it is held. */
    bool may_lose;              /* Messages may get lost on the way. */
    uint32_t unsent;            /* The transport's, bytes: see push(). */
    uint32_t n_borrowed;        /* Messages that an adapter has yet to read. */
    bool may_borrow;            /* Set by the core before the send() of a large
                                 * payload: the memory stays until acked() or
                                 * reclaim(). */
    bool fresh;                 /* Set by the core at a visit if there may be
                                 * more than the transport saw last.  A stream
                                 * clears it when the kernel has no more. */
    bool got;                   /* Cleared by the core at each visit.  Set by a
                                 * stream: bytes came... */
    bool heard;                 /* ...since resume(). */
    uint32_t due;               /* Of a stream: bytes that are known to be
                                 * under way.  Else 0. */
    bool quiet;                 /* Of a stream: set by the core after a visit
                                 * that found nothing; cleared by the next
                                 * visit and by send(). */
    bool may_burst;             /* Of a stream: it pays to send several of the
                                 * largest segments in one go. */
    bool wants_looks;           /* Of a stream: silent() is to be called even
                                 * if nothing is outstanding. */
    bool stands_still;          /* Set by silent(): since its last call nothing
                                 * has come, and no backlog has shrunk. */
    uint32_t slack_ms;          /* Set by silent(): how long that may last
                                 * merely because the network is slow. */

    bool is_guarded;            /* Set by the core when no message can have
                                 * slipped past set_asleep().  That clears it
                                 * if the peer has used up the last request. */
    bool ignores_acks;          /* Set by the core: set_asleep() asks for no
                                 * doorbell with an ACK that completes no
                                 * signaled request. */
    bool signals_in_time;       /* Set by the core: that holds however many
                                 * such requests there are. */
    enum transport_ack ack;     /* Set by the core while it sends an ACK. */
    bool has_excess;            /* It holds memory that trim() may free. */
    int kick_fd;                /* Set by the core: an eventfd to be written
                                 * when 'has_excess' is set; 0: none. */

    uint32_t rest;              /* Set by the core before send(), which clears
                                 * it if it wants to know: bytes of payload
                                 * that follow this segment as soon as there is
                                 * room. */

    struct ring_end *ring;      /* If not NULL, the core may call ring.h in
                                 * place of send(), peek() and consume(). */

    /* Address of the 64-bit word that will change with the next message,
     * plus the value (0 or 1) that its top bit will have then; 0 if the
     * transport has no such word.  Changed by peek() and consume(). */
    uintptr_t next;

    struct packet_lane *packets;        /* See packet.h; or NULL. */
    const struct packet_flow *flow;     /* Set by the core before send(). */
};

/* memcpy.c */
enum memcpy_flags {
    MEMCPY_LOCAL = 1 << 0,      /* The peer is this process itself. */
    MEMCPY_SELF = 1 << 1,       /* So is the QP: what is sent comes back. */
    MEMCPY_BORROWS = 1 << 2,    /* The doorbell stays the caller's, who keeps
                                 * it open as long as the lane is. */
};

extern const struct transport_pace memcpy_pace;
int memcpy_lane_open(int shm_fd, uint64_t size, unsigned int side,
                     unsigned int flags, int doorbell_fd, void *va,
                     struct transport_lane **);

/* tcp.c */
int tcp_lane_open(int fd, struct transport_lane **);
bool tcp_is_socket(int fd);
uint32_t tcp_lane_pause(struct transport_lane *);
bool tcp_lane_is_drained(struct transport_lane *, uint32_t peer_offset);
void tcp_lane_break(struct transport_lane *, int error);

#endif /* lib/transport/transport-provider.h */
