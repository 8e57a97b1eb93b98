/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Saved QPs and SRQs with each value at its bound, and beyond it.  The offsets
 * are those of the stored format. */

#include <errno.h>

#include "conformance/harness/conf.h"
#include "path/export.h"
#include "support/poke.h"
#include "wire/chan-msg.h"

enum { DEPTH = 4, N_SGES = 2, N_RECORDS = 16, SGE_SIZE = 16 };
enum { HEAD_SIZE = 184 + 16 * N_RECORDS, SEND_SIZE = 64, RECV_SIZE = 16 };

#define STATE(VALUE) { 45, 1, VALUE }
#define PSNS(NEXT, HIGH) { 104, 4, NEXT }, { 112, 4, HIGH }
#define SENT(BYTES) { 100, 4, BYTES }
#define PACKETS { HEAD_SIZE - 9, 1, 1 }         /* Of 256 bytes. */
#define HELD(N) { 116, 1, 1 }, { 120, 4, N }
#define RECEIVING(OP, OFFSET, LENGTH) \
    { 152, 1, OP }, { 128, 4, OFFSET }, { 132, 4, LENGTH }
#define SEND(OPCODE, FLAGS, LENGTH) { HEAD_SIZE + 8, 1, OPCODE }, \
    { HEAD_SIZE + 9, 1, FLAGS }, { HEAD_SIZE + 16, 4, LENGTH }

static const struct row {
    int error;
    struct poke pokes[N_POKES];
    uint32_t n_sends, n_recvs, n_sges;  /* Each SGE has 256 bytes. */
    int n_more;                         /* Bytes at the end. */
    enum qp_type type;
} rows[] = {
    { 0, .n_sends = DEPTH, .n_recvs = DEPTH, .n_sges = N_SGES },
    { EINVAL, .n_sends = DEPTH + 1 },
    { EINVAL, .n_recvs = DEPTH + 1 },
    { EINVAL, .n_sends = 1, .n_sges = N_SGES + 1 },
    { EINVAL, .n_recvs = 1, .n_sges = N_SGES + 1 },
    { EINVAL, .n_more = 1 },
    { EINVAL, .n_more = -1 },
    { EINVAL, .n_sends = 1, .n_more = -SEND_SIZE },
    { EINVAL, .n_sends = 1, .n_sges = 1, .n_more = -SGE_SIZE },
    { EINVAL, .n_recvs = 2, .n_more = -RECV_SIZE },
    { EINVAL, .n_recvs = 1, .n_sges = 1, .n_more = -SGE_SIZE },

    { EINVAL, { { 0, 4, 0 } } },                /* Magic. */
    { EPROTONOSUPPORT, { { 4, 4, 4 } } },
    { EINVAL, { { 8, 8, 0 } } },                /* Size. */
    { EINVAL, { { 16, 4, 1 } } },               /* QP number. */
    { EINVAL, { { 44, 1, QP_UC } } },
    { EINVAL, { { 47, 1, 1 } } },               /* Has an SRQ. */
    { EINVAL, { { 48, 1, 32 } } },              /* Timeout. */
    { EINVAL, { { 54, 1, 0 } } },               /* Port. */
    { EINVAL, { { 55, 1, 0 } } },               /* MTU. */
    { EINVAL, { STATE(QPS_INIT), { 55, 1, 6 } } },
    { EINVAL, { STATE(QPS_INIT), { 55, 1, 0 }, PACKETS } },
    { EINVAL, { { 78, 1, DEVICE_MAX_GIDS } } },
    { EINVAL, { STATE(QPS_ERR + 1) } },
    { EINVAL, { STATE(QPS_RTR) }, 1 },
    { EINVAL, { STATE(QPS_SQE) }, 1 },

    { 0, { SEND(WR_MALFORMED, WR_SIGNALED, 0) }, 1 },
    { EINVAL, { SEND(WR_MALFORMED, 0, 0) }, 1 },
    { EINVAL, { SEND(WR_MALFORMED, WR_SIGNALED, 1) }, 1 },
    { EINVAL, { SEND(WR_MALFORMED, WR_SIGNALED, 0) }, 1, 0, 1 },
    { EINVAL, { SEND(WR_BIND_MW, WR_DONE, 0) }, 1 },
    { EINVAL, { SEND(WR_SEND, WR_DONE, 0) }, 1 },
    { EINVAL, { SEND(99, 0, 0) }, 1 },
    { EINVAL, { SEND(WR_LOCAL_INV, WR_DONE, 0) }, 1, 0, N_SGES + 1 },
    { 0, { SEND(WR_SEND, WR_INLINE, 1) }, 1, .n_more = 8 },
    { EINVAL, { SEND(WR_SEND, WR_INLINE, 1) }, 1, .n_more = 1 },
    { EINVAL, { SEND(WR_SEND, WR_INLINE, 8) }, 1 },
    { EINVAL, { SEND(WR_LOCAL_INV, WR_INLINE | WR_DONE, 1024) }, 1,
      .n_more = 1024 },
    { 0, .n_sends = 1, .type = QP_UD },
    { EINVAL, { SEND(WR_RDMA_WRITE, 0, 0) }, 1, .type = QP_UD },
    { EINVAL, { { HEAD_SIZE + 24 + offsetof(struct wr_address, sgid_index), 1,
                  DEVICE_MAX_GIDS } }, 1, .type = QP_UD },

    { 0, { PACKETS, PSNS(1, 2), SENT(256) }, 1, 0, 2 },
    { EINVAL, { PACKETS, PSNS(1, 0), SENT(256) }, 1, 0, 2 },
    { EINVAL, { PACKETS, PSNS(1, 3), SENT(256) }, 1, 0, 2 },
    { EINVAL, { PACKETS, PSNS(1, 2), SENT(255) }, 1, 0, 2 },
    { EINVAL, { PACKETS, PSNS(2, 2), SENT(512) }, 1, 0, 2 },
    { 0, { HELD(1) }, 1 },
    { 0, { { 117, 1, 1 } } },                   /* Drains, and is not held. */
    { EINVAL, { HELD(2) }, 1 },

    { EINVAL, { { 153, 1, 1 } } },              /* Has begun a receive. */
    { EINVAL, { { 155, 1, N_RECORDS } } },
    { 0, { RECEIVING(CHAN_OP_WRITE, 1 << 30, 1 << 30) } },
    { EINVAL, { RECEIVING(CHAN_OP_WRITE, 0, (1 << 30) + 1) } },
    { EINVAL, { RECEIVING(CHAN_OP_WRITE, 2, 1) } },
    { EINVAL, { RECEIVING(CHAN_OP_WRITE_IMM, 2, 1) } },
    { EINVAL, { RECEIVING(CHAN_OP_SEND, (1 << 30) + 1, 0) } },
    { EINVAL, { RECEIVING(CHAN_OP_ACK, 0, 0) } },
};

/* Appends the requests of 'row' at 'p', and returns their end. */
static uint8_t *
put_requests(uint8_t *p, const struct row *row)
{
    for (uint32_t i = 0; i < row->n_sends + row->n_recvs; i++) {
        bool is_send = i < row->n_sends;

        p[8] = is_send ? WR_SEND : row->n_sges;
        p[10] = is_send ? row->n_sges : 0;
        p += is_send ? SEND_SIZE : RECV_SIZE;
        for (uint32_t j = 0; j < row->n_sges; j++, p += SGE_SIZE) {
            memcpy(p, &(struct sge) { .length = 256 }, SGE_SIZE);
        }
    }
    return p + row->n_more;
}

static int
import(struct conf_ep *ep, const struct row *row)
{
    struct conf_opts opts = { row->type, DEPTH, DEPTH, N_SGES };
    struct qp *qp = conf_qp_create(ep, &opts);
    uint8_t bytes[4096] = { 0 };
    size_t size = 0;

    CU_ASSERT(!qp_export(qp, bytes, sizeof bytes, &size) && size == HEAD_SIZE);
    size = put_requests(bytes + size, row) - bytes;
    bytes[54] = bytes[55] = 1;
    poke_all(bytes, (struct poke[]) {
        { 8, 8, size }, STATE(QPS_RTS), { 96, 4, row->n_sends },
        { 156, 4, row->n_recvs } });
    poke_all(bytes, row->pokes);

    int error = qp_import(qp, bytes, size);
    CU_ASSERT(error || qp_import(qp, bytes, size) == EINVAL);
    CU_ASSERT(!qp->sq.draining);
    conf_qp_destroy(ep, qp);
    return error;
}

static void
test_import_bounds(void)
{
    struct conf_ep *ep = conf_ep_open(0, 4096);

    REQUIRE(ep);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        CHECK_ROW(i, import(ep, &rows[i]), rows[i].error);
    }
}

static void
test_import_srq_bounds(void)
{
    static const struct row srqs[] = {
        { 0, { { 0, 4, DEPTH } }, 0, 2 * DEPTH, N_SGES },
        { EINVAL, { { 0, 4, DEPTH + 1 } } },
        { EINVAL, .n_recvs = 2 * DEPTH + 1 },
        { EINVAL, .n_recvs = 1, .n_sges = 1, .n_more = -SGE_SIZE },
        { EINVAL, .n_more = -4 },
    };
    struct conf_ep *ep = conf_ep_open(0, 4096);

    REQUIRE(ep);
    for (size_t i = 0; i < sizeof srqs / sizeof srqs[0]; i++) {
        struct srq *srq = conf_srq(ep, DEPTH, N_SGES);
        uint8_t bytes[4096] = { 0 };
        size_t size = put_requests(bytes + 4, &srqs[i]) - bytes;

        poke_all(bytes, srqs[i].pokes);
        CHECK_ROW(i, srq_import(srq, bytes, size), srqs[i].error);
        REQUIRE(!conf_srq_destroy(ep, srq));
    }
}

const struct conf_case import_cases[] = {
    CASE(test_import_bounds, ON_MEMCPY),
    CASE(test_import_srq_bounds, ON_MEMCPY),
    { NULL },
};
