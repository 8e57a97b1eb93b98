/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_HCA_FAST_BED_H
#define CONFORMANCE_HCA_FAST_BED_H 1

/* A storage initiator and its target, on the fake HCA.
 * ====================================================
 *
 * The guest is an endpoint whose send queues are pulled and whose RAM is a
 * file.  The target is a port or, in native mode, a plain QP. */

#include <unistd.h>

#include "conformance/harness/conf.h"
#include "support/fake-ibverbs/fake.h"
#include "verbs/bus.h"
#include "verbs/device-private.h"

#define PAGE ((size_t) MR_PAGE_SIZE)
#define RAM (UINT64_C(1) << 32)
#define RAM_SIZE ((size_t) 16 << 20)
#define N_PAGES 32
#define SKIP 512                /* Bytes before an I/O in its first page. */
#define SIZE (N_PAGES * PAGE - 2 * SKIP)
#define UNTOUCHED 0x5a          /* What fill_ram() writes. */
#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ)

enum target {
    PORT,                       /* The HCA is the transport to a port. */
    OFFLOADED_PORT,             /* As the agents of 0.4.0 connect it. */
    NATIVE,
};
enum layout { CONTIGUOUS, SCATTERED };

/* A QP of the guest and the target's QP that it is connected to. */
struct link {
    struct qp *qp;
    struct qp *port_qp;
    struct ibv_qp *plain_qp;
};

/* The one guest and target of a case. */
struct fast_bed {
    struct conf_ep *ep;
    struct bus bus;
    struct bus_file file;       /* RAM. */
    uint64_t pages[N_PAGES];    /* The page list of the next registration. */
    uint64_t iova;              /* Its first address. */
    struct link link;           /* The current connection. */
    struct wc wc;               /* The guest's last completion. */

    /* The send ring, of one entry. */
    struct qp *_Atomic ring_qp; /* NULL if the ring is empty. */
    const struct swqe *ring_wqe;
    struct sge ring_sge;

    enum target target;
    uint8_t *buf;               /* The target's memory. */
    uint32_t buf_key;
    struct conf_ep *port;
    struct ibv_pd *plain_pd;
    struct ibv_mr *plain_mr;
    struct ibv_cq *plain_send_cq, *plain_recv_cq;
    struct ibv_qp *plain_qps[16];
    size_t n_plain_qps;
};

extern struct fast_bed g;

/* Evaluates CONDITION until it holds, for a limited time. */
#define EVENTUALLY(CONDITION)                                               \
    do {                                                                    \
        uint64_t end_ = clock_now_ns() + conf_ms(4000) * CLOCK_NS_PER_MS;   \
        while (!(CONDITION) && clock_now_ns() < end_) {                     \
            conf_pump();                                                    \
            usleep(100);                                                    \
        }                                                                   \
        REQUIRE(CONDITION);                                                 \
    } while (0)

void post(struct swqe *wqe);
int status(void);
uint32_t fast_key(void);
void post_reg(uint32_t *keyp, enum layout layout, uint16_t access);
int reg(uint32_t *keyp, enum layout layout);
void post_inv(uint32_t key);
int local_inv(uint32_t key);
void post_rdma(enum wr_opcode opcode, uint32_t lkey);
bool pages_hold(uint32_t seed);
void unplug_ram(void);
void track_ram(void);
bool pages_are_dirty(void);
int port_status(void);
int target_run(enum wr_opcode opcode, uint32_t key, uint64_t addr,
               uint32_t size);
bool target_fills(uint32_t key, uint32_t seed);
bool target_invalidates(uint32_t key);
bool connect_qp(void);
bool reconnect(void);
bool target_is_refused(enum wr_opcode opcode, uint32_t key, uint64_t addr,
                       uint32_t size);
void run(void (*test)(void), enum target target);
bool read_and_write(uint32_t *keyp, enum layout layout);
bool read_is_placed(uint32_t *keyp);
uint32_t warm_up(void);
void fill_ram(void);

#endif /* tests/conformance/hca/fast-bed.h */
