/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/explain.h"

#include <inttypes.h>
#include <stdio.h>

#include "verbs/device-private.h"
#include "verbs/mr-private.h"
#include "verbs/qp-private.h"

#define SAY(CAUSE, ...) snprintf(CAUSE, EXPLAIN_SIZE, __VA_ARGS__)
#define SEE_PEER "; the peer's own log has the cause"

static const struct status {
    const char *name;
    const char *cause;          /* Unless more is known. */
} statuses[] = {
    [WC_LOC_LEN_ERR] = { "LOC_LEN_ERR", "the message does not fit its SGEs" },
    [WC_LOC_QP_OP_ERR] = { "LOC_QP_OP_ERR", "it is malformed, or its path "
                           "cannot execute it" },
    [WC_LOC_PROT_ERR] = { "LOC_PROT_ERR", "an SGE's key is wrong, or its "
                          "memory is unmapped or read-only" },
    [WC_MW_BIND_ERR] = { "MW_BIND_ERR", "its key, pages or rights do not fit "
                         "a window or fast region of the QP's PD" },
    [WC_BAD_RESP_ERR] = { "BAD_RESP_ERR", "the peer's response is malformed" },
    [WC_LOC_ACCESS_ERR] = { "LOC_ACCESS_ERR", "the peer's rkey, address or "
                            "rights are wrong" },
    [WC_REM_INV_REQ_ERR] = { "REM_INV_REQ_ERR", "the peer takes no such "
                             "request, or its receive is too short" SEE_PEER },
    [WC_REM_ACCESS_ERR] = { "REM_ACCESS_ERR", "the peer refuses its rkey, "
                            "address or rights" SEE_PEER },
    [WC_REM_OP_ERR] = { "REM_OP_ERR",
                        "the peer cannot use its own buffer" SEE_PEER },
    [WC_RETRY_EXC_ERR] = { "RETRY_EXC_ERR", "the peer's QP does not answer; "
                           "\"ovs-appctl -t ovs-pvrdmad pvrdma/trace\" shows "
                           "whether there is a path" },
    [WC_RNR_RETRY_EXC_ERR] = { "RNR_RETRY_EXC_ERR", "the peer has posted no "
                               "receive, and rnr_retry is spent" },
};

static struct status
find_status(unsigned int status)
{
    return status < sizeof statuses / sizeof *statuses && statuses[status].name
           ? statuses[status]
           : (struct status) { "an error", "its path has failed" };
}

/* Returns the name of an enum wr_opcode. */
const char *
explain_opcode(unsigned int opcode)
{
    static const char *const names[WR_MALFORMED] = {
        [WR_RDMA_WRITE] = "WRITE",
        [WR_RDMA_WRITE_WITH_IMM] = "WRITE with immediate",
        [WR_SEND] = "SEND",
        [WR_SEND_WITH_IMM] = "SEND with immediate",
        [WR_RDMA_READ] = "READ",
        [WR_ATOMIC_CMP_AND_SWP] = "compare and swap",
        [WR_ATOMIC_FETCH_AND_ADD] = "fetch and add",
        [WR_LOCAL_INV] = "invalidation",
        [WR_BIND_MW] = "bind",
        [WR_SEND_WITH_INV] = "SEND with invalidate",
        [WR_REG_MR] = "fast registration",
        [WR_WRITTEN] = "WRITE",
        [WR_WAS_READ] = "READ",
    };

    return opcode < WR_MALFORMED && names[opcode] ? names[opcode] : "request";
}

void
explain_valist(const struct device *device, const char *format, va_list args)
{
    char line[2 * EXPLAIN_SIZE];

    vsnprintf(line, sizeof line, format, args);
    if (device->ops && device->ops->explain) {
        device->ops->explain(device->aux, line);
    } else {
        device_log(device, "%s", line);
    }
}

void
explain(const struct device *device, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    explain_valist(device, format, args);
    va_end(args);
}

/* --- Keys --- */

/* What a region or a window allows. */
struct grant {
    const char *noun;
    const struct pd *pd;
    uint32_t key;
    uint32_t access;
    uint64_t addr;
    uint64_t size;
};

static const char *
name_right(uint32_t access)
{
    return access & ACCESS_LOCAL_WRITE ? "IBV_ACCESS_LOCAL_WRITE"
           : access & ACCESS_REMOTE_WRITE ? "IBV_ACCESS_REMOTE_WRITE"
           : access & ACCESS_REMOTE_READ ? "IBV_ACCESS_REMOTE_READ"
           : access & ACCESS_REMOTE_ATOMIC ? "IBV_ACCESS_REMOTE_ATOMIC"
           : "IBV_ACCESS_MW_BIND";
}

static struct grant
grant_of(const struct mr *mr)
{
    return (struct grant) { "region", mr->pd, mr->key, mr->access, mr->iova,
                            mr->size };
}

/* Stores in '*grant' what the index of 'key' stands for at 'qp'.  Returns
 * NULL, or why it stands for nothing. */
static const char *
find_grant(const struct qp *qp, uint32_t key, struct grant *grant)
{
    const struct mr *mr = id_table_use(&qp->device->keys, key >> 8);

    if (!mr) {
        return "names no region: it is wrong, or was deregistered";
    }
    if (mr->is_window) {
        struct mw *mw = mr->aux;

        if (!door_enter(&mw->door)) {
            return "names a window that is not bound";
        }
        bool is_others = mw->qp && mw->qp != qp;
        *grant = (struct grant) { "window", mw->pd, mw->key, mw->access,
                                  mw->first, mw->length };
        door_leave(&mw->door);
        return is_others ? "names a window that is bound to another QP" : NULL;
    }
    if (mr->fast) {
        if (!door_enter(&mr->fast->door)) {
            return "names a fast region that is invalid";
        }
        *grant = grant_of(mr->fast->binding);
        door_leave(&mr->fast->door);
    } else {
        *grant = grant_of(mr);
    }
    return NULL;
}

/* Returns true, with the 'cause', if the key of 'range' does not give 'access'
 * to it in 'pd'.  The program knows that key as 'name'. */
static bool
blame_key(const struct qp *qp, const struct pd *pd, const char *name,
          const struct sge *range, uint32_t access, char cause[EXPLAIN_SIZE])
{
    struct grant g = { .noun = NULL };
    const char *fault = find_grant(qp, range->lkey, &g);
    uint64_t offset = range->addr - g.addr;

    if (fault) {
        SAY(cause, "%s %#"PRIx32" %s", name, range->lkey, fault);
    } else if (g.key != range->lkey) {
        SAY(cause, "%s %#"PRIx32" is wrong, or is stale: its %s was "
            "deregistered or bound anew", name, range->lkey, g.noun);
    } else if (g.pd != pd) {
        SAY(cause, "%s %#"PRIx32" is of another protection domain", name,
            g.key);
    } else if (access & ~g.access) {
        SAY(cause, "the %s of %s %#"PRIx32" lacks %s", g.noun, name, g.key,
            name_right(access & ~g.access));
    } else if (offset > g.size || range->length > g.size - offset) {
        SAY(cause, "%"PRIu32" bytes at %#"PRIx64" leave the %s of %s "
            "%#"PRIx32", which has %"PRIu64" bytes at %#"PRIx64, range->length,
            range->addr, g.noun, name, g.key, g.size, g.addr);
    } else {
        return false;
    }
    return true;
}

/* The same for the first of 'n' SGEs that is wrong. */
static bool
blame_sges(const struct qp *qp, const struct pd *pd, const struct sge *sges,
           uint32_t n, uint32_t access, char cause[EXPLAIN_SIZE])
{
    for (uint32_t i = 0; i < n; i++) {
        if (sges[i].length
            && blame_key(qp, pd, "lkey", &sges[i], access, cause)) {
            return true;
        }
    }
    return false;
}

/* --- The requester --- */

/* Returns why 'wqe' has failed with 'status', perhaps in 'buffer'; or NULL if
 * the status is all that is known. */
static const char *
blame_send(const struct qp *qp, const struct swqe *wqe, unsigned int status,
           char buffer[EXPLAIN_SIZE])
{
    if (status == WC_LOC_PROT_ERR) {
        return blame_sges(qp, qp->pd, wqe->sge, wqe->n_sge,
                          wqe_is_rd(wqe) ? ACCESS_LOCAL_WRITE : 0, buffer)
               ? buffer : NULL;
    }
    if (qp->type == QP_UD && status == WC_LOC_LEN_ERR) {
        return "a datagram has at most the port's active_mtu";
    }
    if (qp->type == QP_UD && wqe->opcode != WR_SEND
        && wqe->opcode != WR_SEND_WITH_IMM && wqe->opcode != WR_MALFORMED) {
        return "a UD QP takes only SENDs";
    }
    if (status == WC_LOC_QP_OP_ERR && wqe_is_rd(wqe)
        && !qp->attr.max_rd_atomic) {
        return "the QP's max_rd_atomic is 0";
    }
    if (status == WC_MW_BIND_ERR && wqe->opcode == WR_BIND_MW) {
        return mw_bind_fault(qp, wqe);
    }
    if (status == WC_MW_BIND_ERR && wqe->opcode == WR_LOCAL_INV) {
        SAY(buffer, "%#"PRIx32" is not the key of a bound type 2 window or "
            "a fast region in the QP's PD", wqe->imm);
        return buffer;
    }
    return NULL;
}

/* 'wqe' of 'qp' fails with 'status', for 'cause' if that is not NULL. */
void
explain_send(const struct qp *qp, const struct swqe *wqe, unsigned int status,
             const char *cause)
{
    char buffer[EXPLAIN_SIZE];
    char target[64] = "";

    if (wqe->opcode <= WR_RDMA_WRITE_WITH_IMM || wqe_is_rd(wqe)) {
        snprintf(target, sizeof target, " at %#"PRIx64" of rkey %#"PRIx32,
                 wqe->remote_addr, wqe->rkey);
    }
    cause = cause ? cause : blame_send(qp, wqe, status, buffer);
    explain(qp->device, "QP %#"PRIx32": %s (wr_id %#"PRIx64", %"PRIu32
            " bytes%s) fails with %s: %s", qp->qpn,
            explain_opcode(wqe->opcode), wqe->wr_id, wqe->length, target,
            find_status(status).name,
            cause ? cause : find_status(status).cause);
}

void
explain_completion(const struct device *device, uint32_t qpn, uint64_t wr_id,
                   unsigned int status)
{
    if (status != WC_WR_FLUSH_ERR) {
        explain(device, "QP %#"PRIx32": a request (wr_id %#"PRIx64") fails "
                "with %s: %s", qpn, wr_id, find_status(status).name,
                find_status(status).cause);
    }
}

/* Drops are no errors, and any peer can cause them, so they stay out of the
 * log of a VM's device. */
void
explain_drop(const struct device *device, uint32_t qpn, const char *cause)
{
    device_log(device, "QP %#"PRIx32": a datagram is dropped: %s", qpn, cause);
}

/* --- The responder --- */

/* 'rwqe' of 'qp' cannot take a message that has at least 'length' bytes. */
void
explain_receive(const struct qp *qp, const struct rwqe *rwqe, uint64_t length)
{
    bool is_short = length > rwqe->length;
    char cause[EXPLAIN_SIZE];

    if (is_short) {
        SAY(cause, "it has room for %"PRIu32" bytes, and the message needs at "
            "least %"PRIu64"%s", rwqe->length, length,
            qp->type == QP_UD ? ", with the GRH's 40" : "");
    } else if (!blame_sges(qp, qp->recv_pd, rwqe->sge, rwqe->n_sge,
                           ACCESS_LOCAL_WRITE, cause)) {
        SAY(cause, "its memory is unmapped or read-only");
    }
    explain(qp->device, "QP %#"PRIx32": receive (wr_id %#"PRIx64") fails with "
            "%s: %s", qp->qpn, rwqe->wr_id,
            statuses[is_short ? WC_LOC_LEN_ERR : WC_LOC_PROT_ERR].name, cause);
}

void
explain_refusal(const struct qp *qp, const char *cause)
{
    explain(qp->device, "QP %#"PRIx32": refusing a request of its peer: %s",
            qp->qpn, cause);
}

/* The peer of 'qp' does not get 'access' to 'peer_range', whose key is an
 * rkey. */
void
explain_access(const struct qp *qp, const struct sge *peer_range,
               uint32_t access)
{
    char cause[EXPLAIN_SIZE];

    if (!(qp->attr.access & access)) {
        SAY(cause, "the QP's qp_access_flags lack %s", name_right(access));
    } else if (!blame_key(qp, qp->pd, "rkey", peer_range, access, cause)) {
        SAY(cause, "the memory at %#"PRIx64" is unmapped or read-only",
            peer_range->addr);
    }
    explain_refusal(qp, cause);
}

void
explain_invalidation(const struct qp *qp, uint32_t peer_rkey)
{
    char cause[EXPLAIN_SIZE];

    SAY(cause, "it invalidates %#"PRIx32", which is not the present key of a "
        "fast region, or of a type 2 window of this QP", peer_rkey);
    explain_refusal(qp, cause);
}
