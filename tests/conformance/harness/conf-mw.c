/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/harness/conf-mw.h"

#include <string.h>

/* Opens 'w': a pair of QPs of 'qp_type', and a window of 'type'. */
bool
conf_windowed_open(struct windowed *w, enum qp_type qp_type, enum mw_type type)
{
    struct conf_opts opts = conf_default_opts();

    opts.type = qp_type;
    opts.access |= ACCESS_REMOTE_ATOMIC;
    if (!conf_pair_open(&w->p, &opts)) {
        return false;
    }
    memset(w->p.b->buf, GUARD, REGION);
    w->mr = conf_mr(w->p.b, w->p.b->buf, REGION,
                    ACCESS_LOCAL_WRITE | ACCESS_MW_BIND);
    w->mw = conf_mw(w->p.b, type);
    return w->mr && w->mw;
}

/* Posts a bind of 'mw' under its key's successor to the bytes of 'mr'. */
int
conf_post_bind(struct qp *qp, struct mw *mw, const struct mr *mr,
               uint64_t addr, uint64_t length, uint32_t access,
               uint64_t wr_id)
{
    uint32_t key = mw_key(mw);

    return conf_post(qp, &(struct conf_wr) {
        .wr_id = wr_id, .opcode = WR_BIND_MW, .flags = WR_SIGNALED,
        .rkey = (key & ~0xffu) | ((key + 1) & 0xff), .remote_addr = addr,
        .mw_length = length, .mw_lkey = mr ? mr->key : 0,
        .mw_access = access });
}

/* Binds w's window to [AT, AT + SIZE) of its region and waits for it. */
bool
conf_bind_usual(struct windowed *w, uint32_t access)
{
    return !conf_post_bind(w->p.qb, w->mw, w->mr,
                           (uintptr_t) w->p.b->buf + AT, SIZE, access, 77)
           && conf_expect(w->p.b, 77, WC_SUCCESS);
}

/* Posts a WRITE or READ of 'size' bytes by 'qp' of 'ep'. */
int
conf_post_rdma(struct conf_ep *ep, struct qp *qp, enum wr_opcode opcode,
               uint32_t size, uint64_t addr, uint32_t key, uint64_t wr_id)
{
    return conf_post(qp, &(struct conf_wr) {
        .wr_id = wr_id, .opcode = opcode, .flags = WR_SIGNALED,
        .sge = { conf_sge(ep, ep->buf, size) }, .n_sge = size != 0,
        .remote_addr = addr, .rkey = key });
}
