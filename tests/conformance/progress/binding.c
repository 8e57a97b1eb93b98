/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Binding numbers: a reconnected QP takes nothing of its last connection.
 *
 * A tap on a lane records a real message of the old connection.  The case
 * reconnects the pair with the same QP numbers and PSNs, and then sends the
 * message again, as a slow network would deliver it. */

#include <string.h>

#include "conformance/harness/conf.h"
#include "path/channel.h"
#include "rc/marks.h"
#include "verbs/device-private.h"

#define OLD_BYTE 0x11
#define NEW_BYTE 0x22

/* More than one slot of a ring. */
#define SIZE 64

static struct {
    struct transport_ops ops;           /* 'real' with tap_send(). */
    const struct transport_ops *real;
    enum chan_op op;                    /* Of the message to record. */
    struct chan_hdr hdr;                /* The last such message; 0: none. */
} tap;

static int
tap_send(struct transport_lane *transport, struct chan_hdr hdr,
         const void *ext, uint32_t ext_size, const struct transport_iov *iov,
         size_t n_iov, uint32_t length)
{
    if (chan_op(hdr.w0) == tap.op) {
        tap.hdr = hdr;
    }
    return tap.real->send(transport, hdr, ext, ext_size, iov, n_iov, length);
}

static bool
send_one(struct conf_pair *p, uint8_t byte)
{
    memset(p->a->buf, byte, SIZE);
    return !conf_send(p->qa, 1, p->a->buf, SIZE);
}

static bool
both_complete(struct conf_pair *p)
{
    return conf_expect(p->b, 2, WC_SUCCESS)
           && conf_expect(p->a, 1, WC_SUCCESS);
}

/* Resets and connects both QPs of 'p', and waits until they are bound. */
static bool
reconnect(struct conf_pair *p)
{
    const struct qp_attr reset = { .state = QPS_RESET };

    if (conf_modify(p->qa, &reset, QP_STATE)
        || conf_modify(p->qb, &reset, QP_STATE)) {
        return false;
    }

    /* Else a QP may be bound for a moment to its peer's old request. */
    fake_agent_catch_up(conf_agent);
    return conf_connect(p->qa, 1, p->qb->qpn, NULL)
           && conf_connect(p->qb, 0, p->qa->qpn, NULL)
           && conf_lanes_become(p, 1, false);
}

/* Sends the first message of 'p', records the message with 'op' that 'sender'
 * sends for it, and reconnects. */
static bool
record_and_reconnect(struct conf_pair *p, struct qp *sender, enum chan_op op)
{
    if (!conf_lanes_become(p, 1, false)) {
        return false;
    }
    struct lane *lane = atomic_load(&sender->lane);

    spin_lock(&lane->lock);
    tap.real = lane->transport->ops;
    tap.ops = *tap.real;
    tap.ops.send = tap_send;
    tap.op = op;
    tap.hdr.w0 = 0;
    lane->transport->ops = &tap.ops;
    lane->ring = NULL;          /* Every message takes send(). */
    spin_unlock(&lane->lock);

    bool ok = !conf_recv(p->qb, 2, p->b->buf, SIZE) && send_one(p, OLD_BYTE)
              && both_complete(p);

    spin_lock(&lane->lock);
    lane->transport->ops = tap.real;
    lane->ring = lane->transport->ring;
    spin_unlock(&lane->lock);
    return ok && tap.hdr.w0 && reconnect(p);
}

/* Sends 'hdr', with a payload of OLD_BYTEs, on the lane of 'sender'. */
static bool
inject(struct qp *sender, struct chan_hdr hdr)
{
    static uint8_t payload[SIZE];
    uint32_t length = chan_length(hdr.w0);
    const struct transport_iov iov = { payload, length };
    struct lane *lane = atomic_load(&sender->lane);

    memset(payload, OLD_BYTE, sizeof payload);
    spin_lock(&lane->lock);
    int error = lane->transport->ops->send(lane->transport, hdr, NULL, 0, &iov,
                                           length != 0, length);
    lane_unlock(lane);
    return !error;
}

/* Checks that the first receive after a late SEND gets 'expected' bytes. */
static void
check_late_send(uint8_t expected)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(record_and_reconnect(&p, p.qa, CHAN_OP_SEND));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, SIZE));
    REQUIRE(inject(p.qa, tap.hdr));
    REQUIRE(send_one(&p, NEW_BYTE));
    REQUIRE(conf_expect(p.b, 2, WC_SUCCESS));
    REQUIRE(conf_is_byte(p.b->buf, SIZE, expected));
}

static void
test_binding_late_send_is_refused(void)
{
    check_late_send(NEW_BYTE);
}

/* The control for the case above: only the number tells the two apart. */
static void
test_binding_late_send_is_taken_without_numbers(void)
{
    fake_agent_set_bindings(conf_agent, false);
    check_late_send(OLD_BYTE);
}

/* A message of one slot is copied without the transport's operations. */
static void
test_binding_late_short_send_is_refused(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(record_and_reconnect(&p, p.qa, CHAN_OP_SEND));
    tap.hdr.w0 = chan_w0(CHAN_OP_SEND, 8, CHAN_FIRST | CHAN_LAST, p.qb->qpn);
    for (int i = 0; i < 100; i++) {
        REQUIRE(!conf_recv(p.qb, 2, p.b->buf, SIZE));
        REQUIRE(inject(p.qa, tap.hdr));
        REQUIRE(send_one(&p, NEW_BYTE) && both_complete(&p));
        REQUIRE(conf_is_byte(p.b->buf, SIZE, NEW_BYTE));
        tap.hdr.w1++;           /* The next PSN. */
    }
}

/* Checks that the SEND of 'p', for which no receive is posted, has not
 * completed when a later message of the peer arrives, and then completes
 * it. */
static void
check_send_is_outstanding(struct conf_pair *p)
{
    REQUIRE(!conf_recv(p->qa, 3, p->a->buf + SIZE, SIZE));
    REQUIRE(!conf_send(p->qb, 4, p->b->buf + SIZE, SIZE));
    REQUIRE(conf_expect(p->a, 3, WC_SUCCESS));
    REQUIRE(conf_expect(p->b, 4, WC_SUCCESS));
    REQUIRE(!conf_recv(p->qb, 2, p->b->buf, SIZE));
    REQUIRE(both_complete(p));
}

static void
test_binding_late_ack_is_refused(void)
{
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(record_and_reconnect(&p, p.qb, CHAN_OP_ACK));
    REQUIRE(send_one(&p, NEW_BYTE));
    REQUIRE(inject(p.qb, tap.hdr));
    check_send_is_outstanding(&p);
}

static void
test_binding_late_mark_is_refused(void)
{
    struct port_msg_marks msg = { .n_marks = 1 };
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, SIZE));
    REQUIRE(send_one(&p, OLD_BYTE) && both_complete(&p));
    msg.marks[0] = (struct port_mark) {
        p.qa->qpn, p.qb->qpn, mark_position(atomic_load(p.qb->mark))
    };
    REQUIRE(reconnect(&p) && send_one(&p, NEW_BYTE));

    pthread_mutex_lock(&p.a->device->mutex);
    msg.channel = atomic_load(&p.qa->lane)->owner->id;
    channel_handle_marks(p.a->device, &msg);
    pthread_mutex_unlock(&p.a->device->mutex);
    check_send_is_outstanding(&p);
}

/* A QP that takes the number of a destroyed one continues its numbering. */
static void
test_binding_numbers_outlive_the_qp(void)
{
    struct conf_pair p;
    struct qp *qp;

    REQUIRE(conf_pair_open(&p, NULL));
    uint8_t old = binding_own(&p.qb->binding);
    const struct qp_init init = {
        .type = QP_RC, .send_cq = p.b->cq, .recv_cq = p.b->cq,
        .max_send_wr = 1, .max_recv_wr = 1, .qpn = p.qb->qpn,
    };
    conf_qp_destroy(p.b, p.qb);
    REQUIRE(!qp_create(p.b->pd, &init, &qp));
    p.b->qps[p.b->n_qps++] = qp;
    REQUIRE(conf_connect(qp, 0, p.qa->qpn, NULL));
    REQUIRE(old && binding_own(&qp->binding) == old + 1);
}

/* UC repeats nothing, so its first message must wait for the BOUND, here ten
 * times as long as a message without a number would. */
static void
test_binding_first_message_waits_for_bound(void)
{
    struct conf_opts opts = conf_default_opts();
    struct conf_pair p;

    opts.type = QP_UC;
    REQUIRE(conf_pair_open(&p, &opts));
    REQUIRE(conf_uc_reach(p.qa, p.qb));
    p.qa = conf_qp_create(p.a, &opts);  /* A second pair on the channel. */
    p.qb = conf_qp_create(p.b, &opts);
    REQUIRE(p.qa && p.qb);
    fake_agent_set_bound_gap(conf_agent, 100);
    REQUIRE(!conf_qp_init(p.qb, &opts));
    REQUIRE(!conf_recv(p.qb, 2, p.b->buf, SIZE));
    REQUIRE(conf_connect(p.qa, 1, p.qb->qpn, &opts));
    REQUIRE(send_one(&p, NEW_BYTE));
    REQUIRE(!conf_qp_rtr(p.qb, 0, p.qa->qpn, &opts));
    REQUIRE(both_complete(&p));
}

const struct conf_case binding_cases[] = {
    CASE(test_binding_late_send_is_refused, NOT_LOSSY),
    CASE(test_binding_late_send_is_taken_without_numbers, NOT_LOSSY),
    CASE(test_binding_late_short_send_is_refused, ON_MEMCPY),
    CASE(test_binding_late_ack_is_refused, NOT_LOSSY),
    CASE(test_binding_late_mark_is_refused, ON_STREAM),
    CASE(test_binding_numbers_outlive_the_qp, ON_MEMCPY),
    CASE(test_binding_first_message_waits_for_bound, NOT_LOSSY),
    { .name = NULL },
};
