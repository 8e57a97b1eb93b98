/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* The scenes about queue pairs and their peers. */

#include <stdlib.h>

#include "bench/growth/growth.h"
#include "support/qp-states.h"

static struct ibv_qp **targets;
static size_t n_targets;
static struct ibv_ah *ah;

static void
send_once(void)
{
    post_recv(&b, 1);
    post_send(&a, 2, 8);
    complete(2);
}

static void
use_pair(void)
{
    connect_ends(IBV_QPT_RC);
    send_once();
    disconnect_ends();
}

static struct ibv_ah *
make_ah(union ibv_gid gid)
{
    struct ibv_ah_attr attr = qp_usual_attr(gid, 0).ah_attr;
    struct ibv_ah *made = ibv_create_ah(a.pd, &attr);

    CHECK(made != NULL);
    return made;
}

static void
make_objects(void)
{
    struct ibv_cq *cq = ibv_create_cq(a.context, 16, NULL, NULL, 0);

    make_qp(&a, IBV_QPT_RC, NULL);
    CHECK(cq && !ibv_destroy_cq(cq) && !ibv_destroy_qp(a.qp)
          && !ibv_destroy_ah(make_ah(b.gid)));
}

/* Makes 'b' a new peer of 'a', on the same port. */
static void
add_peer(void)
{
    open_end(&b, b.context->device);
    connect_ends(IBV_QPT_RC);
    send_once();
}

static void
visit(void)
{
    struct end last = b;

    add_peer();
    disconnect_ends();
    close_end(&b);
    b = last;
}

void
beside_qps(size_t size)
{
    for (size_t i = 0; i < size; i++) {
        connect_ends(IBV_QPT_RC);
        send_once();
        make_ah(b.gid);
    }
    measure("SEND", send_once, 1000, 1);
    measure("create, destroy QP, CQ and AH", make_objects, 100, 1);
    measure("connect, use, destroy a pair", use_pair, 10, 1);
    measure("a peer comes, receives, goes", visit, 5, 1);
}

void
beside_peers(size_t size)
{
    for (size_t i = 0; i < size; i++) {
        add_peer();
    }
    measure("SEND", send_once, 1000, 1);
    measure("a peer comes, receives, goes", visit, 5, 1);
}

static struct ibv_qp *
add_ud_qp(struct end *end)
{
    make_qp(end, IBV_QPT_UD, NULL);
    CHECK(!qp_raise(end->qp, qp_usual_attr(end->gid, 0), IBV_QPS_INIT,
                    IBV_QPS_RTS));
    return end->qp;
}

static void
add_targets(size_t size)
{
    n_targets = size;
    targets = (struct ibv_qp **) calloc(size, sizeof(void *));
    CHECK(targets != NULL && !ibv_resize_cq(b.cq, (int) size + 1));
    for (size_t i = 0; i < size; i++) {
        targets[i] = add_ud_qp(&b);
    }
    add_ud_qp(&a);
}

static void
post_datagram(uint32_t qpn)
{
    struct ibv_sge sge = { (uintptr_t) a.buffer, 64, a.mr->lkey };
    struct ibv_send_wr *bad = NULL, wr = {
        .wr_id = 2, .sg_list = &sge, .num_sge = 1, .opcode = IBV_WR_SEND,
        .send_flags = IBV_SEND_SIGNALED,
        .wr.ud = { ah, qpn, qp_usual_attr(a.gid, 0).qkey },
    };

    CHECK(!ibv_post_send(a.qp, &wr, &bad));
}

static void
send_to_next(void)
{
    static size_t next;

    b.qp = targets[next++ % n_targets];
    post_recv(&b, 1);
    post_datagram(b.qp->qp_num);
    complete(2);
}

void
to_destinations(size_t size)
{
    add_targets(size);
    ah = make_ah(b.gid);
    measure("a datagram to each in turn", send_to_next, size, 1);
}

static void
send_to_all(void)
{
    for (size_t i = 0; i < n_targets; i++) {
        b.qp = targets[i];
        post_recv(&b, 1);
    }
    post_datagram(0xffffff);
    complete(n_targets + 1);
}

void
to_members(size_t size)
{
    const union ibv_gid group = { .raw = { 0xff, 0x0e, [15] = 1 } };

    add_targets(size);
    for (size_t i = 0; i < size; i++) {
        CHECK(!ibv_attach_mcast(targets[i], &group, 0));
    }
    ah = make_ah(group);
    measure("multicast; a receiver", send_to_all, 10, size);
}
