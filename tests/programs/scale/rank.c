/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* One rank of a job in which each rank talks to many others.
 *
 * usage: scale-rank rc|ud PEERS
 *
 *   qpns                       qpns=N,...: its QP for each peer
 *   connect ADDRESS QPN ...    names the peers, with perftest's time-out
 *   round                      exchanges a checked message with each: failed=
 */

#include <arpa/inet.h>

#include "programs/scale/scale.h"

enum { MAX_PEERS = 1024, QKEY = 0x51, GRH_SIZE = 40, N_RECEIVES = 2 };

struct message {
    uint32_t from_qpn, to_qpn;
};

static struct peer {
    struct ibv_qp *qp;
    struct ibv_ah *ah;
    struct message out;
    uint8_t in[N_RECEIVES][GRH_SIZE + sizeof(struct message)];
} peers[MAX_PEERS];

static int n_peers;
static bool is_ud;
static struct ibv_cq *cq;
static struct ibv_mr *mr;

#define SEND_ID UINT64_MAX

static void
post_receive(uint64_t id)
{
    struct peer *p = &peers[id / N_RECEIVES];
    uint8_t *in = p->in[id % N_RECEIVES];
    struct ibv_sge sge = { (uintptr_t) in, sizeof p->in[0], mr->lkey };
    struct ibv_recv_wr wr = { .wr_id = id, .sg_list = &sge, .num_sge = 1 };
    struct ibv_recv_wr *bad = NULL;

    memset(in, 0, sge.length);
    CHECK(!ibv_post_recv(p->qp, &wr, &bad));
}

static struct ibv_qp *
create_qp(void)
{
    uint32_t depth = N_RECEIVES * (is_ud ? n_peers : 1);
    struct ibv_qp_attr attr = { .qp_state = IBV_QPS_INIT, .port_num = 1,
                                .qkey = QKEY };
    struct ibv_qp *qp = ibv_create_qp(mr->pd, &(struct ibv_qp_init_attr) {
        .send_cq = cq, .recv_cq = cq, .cap = { depth, depth, 1, 1, 0 },
        .qp_type = is_ud ? IBV_QPT_UD : IBV_QPT_RC, .sq_sig_all = 1,
    });

    CHECK(qp && !ibv_modify_qp(qp, &attr,
                               IBV_QP_STATE | IBV_QP_PKEY_INDEX | IBV_QP_PORT
                               | (is_ud ? IBV_QP_QKEY : IBV_QP_ACCESS_FLAGS)));
    return qp;
}

static void
connect_peer(struct peer *p)
{
    const int rtr = IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN
                    | IBV_QP_RQ_PSN | IBV_QP_MAX_DEST_RD_ATOMIC
                    | IBV_QP_MIN_RNR_TIMER;
    const int rts = IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT | IBV_QP_RNR_RETRY
                    | IBV_QP_MAX_QP_RD_ATOMIC;
    struct ibv_qp_attr attr = {
        .qp_state = IBV_QPS_RTR, .path_mtu = IBV_MTU_1024, .min_rnr_timer = 12,
        .timeout = 14, .retry_cnt = 7, .rnr_retry = 7,
        .ah_attr = { .is_global = 1, .port_num = 1,
                     .grh = { .sgid_index = 1, .hop_limit = 64 } },
    };
    char address[64], qpn[16];

    CHECK(scanf("%63s %15s", address, qpn) == 2);
    CHECK(inet_pton(AF_INET6, address, &attr.ah_attr.grh.dgid) == 1);
    attr.dest_qp_num = strtoul(qpn, NULL, 10);
    p->out = (struct message) { p->qp->qp_num, attr.dest_qp_num };
    p->ah = is_ud ? ibv_create_ah(mr->pd, &attr.ah_attr) : NULL;
    if (!is_ud || p == peers) {
        CHECK(!ibv_modify_qp(p->qp, &attr, IBV_QP_STATE | (is_ud ? 0 : rtr)));
        attr.qp_state = IBV_QPS_RTS;
        CHECK(!ibv_modify_qp(p->qp, &attr, IBV_QP_STATE | IBV_QP_SQ_PSN
                                           | (is_ud ? 0 : rts)));
    }
}

static void
post_send(struct peer *p)
{
    struct ibv_sge sge = { (uintptr_t) &p->out, sizeof p->out, mr->lkey };
    struct ibv_send_wr wr = { .wr_id = SEND_ID, .sg_list = &sge, .num_sge = 1,
                              .opcode = IBV_WR_SEND,
                              .wr.ud = { p->ah, p->out.to_qpn, QKEY } };
    struct ibv_send_wr *bad = NULL;

    CHECK(!ibv_post_send(p->qp, &wr, &bad));
}

static void
take_message(const struct ibv_wc *wc)
{
    const struct peer *p = &peers[wc->wr_id / N_RECEIVES];
    struct message in;

    memcpy(&in, &p->in[wc->wr_id % N_RECEIVES][is_ud ? GRH_SIZE : 0],
           sizeof in);
    CHECK(in.to_qpn == wc->qp_num
          && in.from_qpn == (is_ud ? wc->src_qp : p->out.to_qpn));
    post_receive(wc->wr_id);
}

/* Returns the number of failed sends. */
static int
run_round(void)
{
    int n_ended = 0, n_received = 0, n_failed = 0;
    struct ibv_wc wc;

    for (int i = 0; i < n_peers; i++) {
        post_send(&peers[i]);
    }
    while (n_ended < n_peers || n_received + n_failed < n_peers) {
        if (!ibv_poll_cq(cq, 1, &wc)) {
            await_event(cq);
        } else if (wc.wr_id == SEND_ID) {
            n_ended++;
            n_failed += wc.status != IBV_WC_SUCCESS;
        } else if (!wc.status) {
            n_received++;
            take_message(&wc);
        }
    }
    return n_failed;
}

int
main(int argc, char *argv[])
{
    struct ibv_device **devices = ibv_get_device_list(NULL);

    CHECK(argc == 3 && devices && devices[0]);
    is_ud = !strcmp(argv[1], "ud");
    n_peers = (int) strtol(argv[2], NULL, 10);

    struct ibv_context *context = ibv_open_device(devices[0]);
    CHECK(context && n_peers <= MAX_PEERS);
    cq = create_cq(context, 2 * N_RECEIVES * n_peers);
    mr = ibv_reg_mr(ibv_alloc_pd(context), peers, sizeof peers,
                    IBV_ACCESS_LOCAL_WRITE);
    CHECK(mr);
    for (int i = 0; i < n_peers; i++) {
        peers[i].qp = is_ud && i ? peers[0].qp : create_qp();
    }
    for (int i = 0; i < N_RECEIVES * n_peers; i++) {
        post_receive(i);
    }

    setlinebuf(stdout);
    puts("ok");
    for (char command[16]; scanf("%15s", command) == 1;) {
        if (!strcmp(command, "qpns")) {
            printf("ok qpns=");
            for (int i = 0; i < n_peers; i++) {
                printf("%u,", peers[i].qp->qp_num);
            }
            puts("");
        } else if (!strcmp(command, "connect")) {
            for (int i = 0; i < n_peers; i++) {
                connect_peer(&peers[i]);
            }
            puts("ok");
        } else {
            printf("ok failed=%d\n", run_round());
        }
    }
    return EXIT_SUCCESS;
}
