/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "rc/flow.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "rc/requester.h"
#include "rc/responder.h"
#include "verbs/device-private.h"
#include "verbs/tap.h"

/* The window halves at each loss, and grows by one packet with each ACK. */
#define MIN_WINDOW 8U
#define FIRST_WINDOW 128U
#define MAX_WINDOW 256U

/* No NAK reports the loss of a last packet, an ACK or a NAK, and the time-outs
 * that applications choose last seconds.  So the requester repeats earlier,
 * without spending a retry.  These are the limits of 'probe_ns'. */
#define MIN_PROBE_NS (4 * CLOCK_NS_PER_MS)
#define MAX_PROBE_NS (128 * CLOCK_NS_PER_MS)
#define MAX_PROBES 24

static struct rc_flow *
flow_of(const struct qp *qp)
{
    return &qp_rc(qp)->flow;
}

static void
count(const struct qp *qp, enum counters_roce counter)
{
    packet_count(lane_packets(qp_lane(qp)), counter);
}

static bool
is_requester(const struct qp *qp)
{
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);

    return qp->type == QP_RC && (state == QPS_RTS || state == QPS_SQD);
}

/* Each window has at least two packets that ask for an ACK. */
static void
set_window(struct rc_flow *flow, uint32_t window)
{
    uint32_t interval = MIN_WINDOW / 2;

    flow->window = MIN(MAX(window, MIN_WINDOW), MAX_WINDOW);
    while (interval * 4 < flow->window) {
        interval *= 2;
    }
    flow->header.ack_mask = interval - 1;
}

static void
set_probe(struct rc_flow *flow, uint64_t probe_ns)
{
    flow->probe_ns = MIN(MAX(probe_ns, MIN_PROBE_NS), MAX_PROBE_NS);
}

/* Takes the addresses of the packets of 'qp' from its attributes. */
void
flow_set_addresses(struct qp *qp)
{
    struct packet_flow *header = &flow_of(qp)->header;
    const struct qp_attr *attr = &qp->attr;

    memcpy(header->own_gid, qp->device->attr.gids[attr->sgid_index].raw,
           sizeof header->own_gid);
    memcpy(header->peer_gid, attr->dgid, sizeof header->peer_gid);
    memcpy(header->peer_mac, attr->dmac, sizeof header->peer_mac);
    header->hop_limit = attr->hop_limit;
    header->unreliable = qp->type == QP_UC;
    header->class_flow = (uint32_t) attr->sl << PACKET_SL_SHIFT
                         | (uint32_t) attr->traffic_class << 20
                         | attr->flow_label;
    header->own_qpn = qp->qpn;
}

/* Lets a PSN of 'qp', which is rewound, stand for 2**'shift' bytes.  Another
 * unit means another peer, which has seen none of the requests and cannot
 * continue a message. */
void
flow_set_psn_shift(struct qp *qp, unsigned int shift)
{
    struct send_queue *sq = &qp->sq;

    if (sq->psn_shift != shift) {
        sq->psn_shift = shift;
        sq->psn_high = sq->psn;
        sq->n_rd = 0;
        if (sq->sent_ofs) {
            sq_fail(qp, WC_RETRY_EXC_ERR, ENETRESET, NULL);
        }
    }
}

/* Adapts 'qp' to the lane, of any transport, that it has just been bound
 * to. */
void
flow_bind(struct qp *qp)
{
    struct lane *lane = qp_lane(qp);
    struct rc_flow *flow = flow_of(qp);
    bool resumes = qp_has_packets(qp);

    flow->congestion = (struct congestion) { 0 };
    if (!lane_packets(lane)) {
        flow_set_psn_shift(qp, CHAN_SEGMENT_SHIFT);
        return;
    }
    flow_set_addresses(qp);
    set_window(flow, FIRST_WINDOW);
    flow->header.ack_psn = PACKET_NO_ACK;
    flow->started_ns = 0;
    flow->probe_ns = MAX_PROBE_NS;
    reminder_init(qp);
    flow->black_hole = (struct black_hole) { 0 };
    flow_set_psn_shift(qp, qp->attr.path_mtu + FLOW_MTU_SHIFT);
    tap_check_mtu(lane, &flow->header, 1U << qp->sq.psn_shift);
    lane->stream.watched = true;
    lane->stream.busy_ns = 0;

    /* The peer need not wait for its time-out to repeat what it sent while the
     * QP was away.  It ignores the NAK if it sent nothing. */
    if (resumes && qp->type == QP_RC && atomic_load(&qp->state) != QPS_ERR) {
        qp->resp.syndrome = CHAN_NAK_SEQUENCE;
        responder_owe(qp);
        responder_send_ack(qp);
    }
}

static void
receive_ack(struct qp *qp, uint64_t w1, struct cq_poller *poller)
{
    struct send_queue *sq = &qp->sq;
    struct rc_flow *flow = flow_of(qp);
    unsigned int syndrome = chan_syndrome(w1);
    uint32_t before = sq->acked;

    if (syndrome >= CHAN_NAK_SEQUENCE) {
        count(qp, ROCE_RX_NAKS);
    }
    if (!requester_acked(qp, NULL, chan_acked(w1), poller)
        || (sq->wait && sq->acked == before)) {
        return;                 /* A duplicate does not end an RNR wait. */
    }
    if (syndrome && chan_acked(w1) == sq->acked && sq_is_outstanding(sq)) {
        set_window(flow, flow->window / 2);
        if (syndrome == CHAN_NAK_SEQUENCE) {
            set_probe(flow, flow->probe_ns / 2);
        } else {
            flow->started_ns = 0;       /* RNR NAKs have their own count. */
            qp_rc(qp)->retry_left = qp->attr.retry_cnt;
        }
    } else if (sq->acked != before) {
        set_window(flow, flow->window + 1);
    }
    requester_handle_ack(qp, w1, poller);

    /* The turn comes after the batch, which may have a NAK behind this ACK. */
    if (sq->sent != sq->head) {
        turn_wait(qp_lane(qp), &sq->turn);
    }
}

static void
receive_response(struct qp *qp, const struct transport_rx *rx,
                 struct cq_poller *poller)
{
    requester_rd_handle(qp, rx, poller);
    if (chan_psn_diff(chan_psn(rx->hdr.w1), qp->sq.acked) > 1) {
        count(qp, ROCE_RX_OUT_OF_SEQUENCE);
        set_probe(flow_of(qp), flow_of(qp)->probe_ns / 2);
    }
}

/* Returns the op that the earlier packets of a message with 'op' have. */
static unsigned int
plain_op(unsigned int op)
{
    return op == CHAN_OP_SEND_IMM || op == CHAN_OP_SEND_INV ? CHAN_OP_SEND
           : op == CHAN_OP_WRITE_IMM ? CHAN_OP_WRITE : op;
}

/* An ACK names only a packet of a SEND or WRITE.  Soft-RoCE would take the ACK
 * of a READ or an atomic operation for its lost response, and report success
 * without the data.  execute_finish() notes the packets that are new. */
static void
note_duplicate_data(struct packet_flow *header, uint32_t psn)
{
    if (header->ack_psn == PACKET_NO_ACK
        || chan_psn_is_before(header->ack_psn, psn)) {
        header->ack_psn = psn;
    }
}

static void
receive_request(struct qp *qp, struct transport_rx *rx,
                struct cq_poller *poller)
{
    struct responder *resp = &qp->resp;
    unsigned int op = chan_op(rx->hdr.w0);
    unsigned int flags = chan_flags(rx->hdr.w0);
    int32_t ahead = chan_psn_diff(chan_psn(rx->hdr.w1), resp->psn);
    uint32_t mtu = 1U << qp->sq.psn_shift;
    bool is_asked = flags & (CHAN_ACK_REQ | CHAN_LAST)
                    || !list_is_empty(&resp->ack_node);

    if (!op || rx->length > mtu
        || (rx->length < mtu && !(flags & CHAN_LAST))) {
        /* The responder answers op 0 as an invalid request. */
        count(qp, ROCE_RX_MALFORMED);
        rx->hdr.w0 = chan_w0(0, rx->length, flags, qp->qpn);
    } else if (ahead > 0) {
        count(qp, ROCE_RX_OUT_OF_SEQUENCE);
    } else if (ahead < 0) {
        count(qp, ROCE_RX_DUPLICATES);
        if (op < CHAN_OP_READ_REQ) {
            note_duplicate_data(qp_flow(qp), chan_psn(rx->hdr.w1));
        }
    } else if (op >= CHAN_OP_READ_REQ) {
        qp_flow(qp)->ack_psn = PACKET_NO_ACK;   /* Its response implies it. */
        reply_drop_completed(qp);
    } else if (plain_op(resp->op) == plain_op(op)) {
        resp->op = op;
    }
    responder_handle(qp, rx, poller);
    if (qp->type == QP_RC) {
        reminder_note_request(qp, chan_psn(rx->hdr.w1), ahead);
    }

    /* An ACK costs as much as a packet of data. */
    if (!is_asked && !resp->again) {
        list_remove(&resp->ack_node);
    }
}

/* Checks the addresses 'from' of a packet for 'qp'. */
static bool
is_from_peer(const struct qp *qp, const struct packet_flow *from)
{
    const struct packet_flow *own = &flow_of(qp)->header;

    if (memcmp(from->peer_gid, own->peer_gid, sizeof own->peer_gid) != 0
        || memcmp(from->own_gid, own->own_gid, sizeof own->own_gid) != 0) {
        count(qp, ROCE_RX_BAD_ADDRESS);
        return false;
    }
    return true;
}

/* Handles the packet 'rx' at the head of the lane of 'qp', and may change
 * '*rx'. */
void
flow_receive(struct qp *qp, struct transport_rx *rx, struct cq_poller *poller)
{
    const struct packet_flow *from = &qp_lane(qp)->transport->packets->from;
    uint8_t state = atomic_load_explicit(&qp->state, memory_order_relaxed);
    unsigned int op = chan_op(rx->hdr.w0);
    struct rc_flow *flow = flow_of(qp);
    const struct packet_flow *own = &flow->header;

    if (!is_from_peer(qp, from)) {
        return;
    }
    if (from->unreliable != own->unreliable || state < QPS_RTR
        || (op >= CHAN_OP_ACK && !is_requester(qp))) {
        count(qp, ROCE_RX_NO_QP);
        return;
    }
    tap_answer_congestion(qp_lane(qp), own, qp->peer_qpn, &flow->notified_ns);
    if (op >= CHAN_OP_ACK) {
        black_hole_note_answer(qp, rx);
    } else if (qp->type == QP_RC && state != QPS_ERR) {
        black_hole_note_request(qp, rx);
    }
    if (op == CHAN_OP_ACK) {
        receive_ack(qp, rx->hdr.w1, poller);
    } else if (op > CHAN_OP_ACK) {
        receive_response(qp, rx, poller);
    } else if (state != QPS_ERR) {
        receive_request(qp, rx, poller);
    } else {
        count(qp, ROCE_RX_NO_QP);
        responder_repeat_refusal(qp, chan_psn(rx->hdr.w1));
    }
}

/* Congestion. */

/* Handles the CNP at the head of the lane of 'qp', which may be NULL.  The
 * CNPs of a tick take at most half of the window. */
void
flow_receive_cnp(struct qp *qp, const struct packet_flow *from)
{
    if (!qp || qp->type != QP_RC || !is_from_peer(qp, from)) {
        return;
    }

    struct rc_flow *flow = flow_of(qp);
    if (!flow->congestion.n_cnps++) {
        flow->least_window = flow->window / 2;
        lane_packets(qp_lane(qp))->wants_timers = true;
        count(qp, ROCE_SLOWDOWNS);
    }
    if (flow->window >= flow->least_window + CONGESTION_CUT) {
        set_window(flow, flow->window - CONGESTION_CUT);
    }
}

/* Counts a response packet of 'qp'.  Returns false if the packet has to wait
 * for the next tick. */
bool
flow_take_response(struct qp *qp)
{
    struct congestion *c = &flow_of(qp)->congestion;

    if (!c->n_sent) {
        tap_start_timers(qp_lane(qp));
    }
    return congestion_take(c);
}

static void
begin_tick(struct qp *qp)
{
    struct congestion *c = &flow_of(qp)->congestion;
    bool was_paced = c->budget != 0;

    congestion_tick(c);
    if (was_paced && qp->resp.n_replies) {
        reply_run(qp, NULL);
    }
}

/* The timer. */

/* Adapts the time before a probe to an answer that took 'waited_ns'.  After a
 * probe it is unknown which transmission was answered. */
static void
note_progress(struct rc_flow *flow, uint64_t waited_ns)
{
    uint64_t step_ns = flow->probe_ns / 4;

    set_probe(flow, flow->n_probes
                    ? flow->probe_ns + step_ns
                    : MAX(flow->probe_ns - step_ns, 4 * waited_ns));
}

static void
retransmit(struct qp *qp)
{
    set_window(flow_of(qp), flow_of(qp)->window / 2);
    requester_restart(qp);
}

/* IBTA 9.7.6.1.3. */
static void
time_out(struct qp *qp)
{
    count(qp, ROCE_TIMEOUTS);
    black_hole_note_timeout(qp);
    if (qp_rc(qp)->retry_left) {
        qp_rc(qp)->retry_left--;
        retransmit(qp);
    } else {
        sq_fail(qp, WC_RETRY_EXC_ERR, 0, NULL);
    }
}

/* Stops the time of 'qp' while it waits for its port's rate.  The last packet
 * that it sent may have asked for no ACK. */
static void
leave_out_pacing(const struct qp *qp, uint64_t now_ns)
{
    struct rc_flow *flow = flow_of(qp);

    if (flow->started_ns && qp_lane(qp)->pacer.inner
        && turn_is_in_line(&qp->sq.turn)) {
        flow->started_ns += now_ns - flow->ran_ns;
    }
    flow->ran_ns = now_ns;
}

/* Repeats the requests of 'qp', or fails them, if its peer is silent.  Time
 * runs from the first call that finds them unanswered, so sending reads no
 * clock.  Also sends reminders.  Returns true if the QP needs more calls. */
bool
flow_run_timer(struct qp *qp, uint64_t now_ns)
{
    const struct send_queue *sq = &qp->sq;
    struct rc_flow *flow = flow_of(qp);

    if (flow->congestion.n_sent || flow->congestion.n_cnps) {
        begin_tick(qp);
    }
    leave_out_pacing(qp, now_ns);
    uint64_t waited_ns = now_ns - flow->started_ns;
    if (flow->started_ns && flow->acked != sq->acked) {
        note_progress(flow, waited_ns);
        flow->started_ns = 0;
    }
    if (!is_requester(qp) || sq->wait
        || chan_psn_diff(sq->psn_high, sq->acked) == 1) {
        flow->started_ns = 0;
    } else if (!flow->started_ns) {
        flow->started_ns = now_ns;
        flow->acked = sq->acked;
        flow->n_probes = 0;
    } else if (waited_ns >= sq_ack_timeout_ns(qp)) {
        flow->started_ns = now_ns;
        flow->n_probes = MAX_PROBES;
        time_out(qp);
    } else if (flow->n_probes < MAX_PROBES && qp->attr.retry_cnt
               && waited_ns >= flow->probe_ns << flow->n_probes) {
        flow->n_probes++;
        retransmit(qp);
    }
    return (qp->type == QP_RC && reminder_run(qp, now_ns))
           || sq->tail != sq->head || flow->congestion.n_sent;
}
