/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/testing/checks.h"

#include <netinet/in.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "base/complain.h"
#include "base/fnv.h"
#include "endpoint/cm.h"
#include "frontend/libibverbs/frontend.h"
#include "frontend/testing/board.h"
#include "verbs/device-private.h"
#include "verbs/explain.h"
#include "verbs/qp-private.h"
#include "verbs/sq.h"
#include "verbs/strict.h"

/* Writes the line about a mistake, which makes the sandbox fail. */
#define REPORT(CHECK, ...)                                              \
    (atomic_fetch_or(&board_get()->failed_checks, 1U << (CHECK)),       \
     complain(program_invocation_short_name, __VA_ARGS__))

/* Gives 'device' keys that the sandbox's other recent contexts do not have. */
void
checks_open(struct device *device)
{
    if (strict_has(STRICT_KEYS)) {
        uint64_t n = atomic_fetch_add(&board_get()->n_contexts, 1);

        spin_lock(&device->keys_lock);
        device->keys.next_new = (1 + n % (ID_TABLE_N_PAGES / 2))
                                * ID_TABLE_PAGE_SIZE;
        spin_unlock(&device->keys_lock);
    }
}

static _Atomic size_t n_pinned;         /* Bytes in the process's regions. */

/* Returns ENOMEM if an adapter's driver would not pin 'length' more bytes.
 * Hosts with adapters lift the limit, which an ordinary user's sandbox cannot
 * do.  So the sandbox's own limit stands for none. */
int
checks_pin(size_t length)
{
    struct rlimit limit;

    if (!strict_has(STRICT_MEMLOCK) || getrlimit(RLIMIT_MEMLOCK, &limit)
        || limit.rlim_cur >= board_get_memlock()
        || atomic_load(&n_pinned) + length <= limit.rlim_cur) {
        return 0;
    }
    return ENOMEM;
}

void
checks_count_pinned(size_t added, size_t removed)
{
    if (strict_has(STRICT_MEMLOCK)) {
        atomic_fetch_add(&n_pinned, added - removed);
    }
}

static bool
is_ipv4(const uint8_t gid[16])
{
    struct in6_addr address;

    memcpy(&address, gid, sizeof address);
    return IN6_IS_ADDR_V4MAPPED(&address);
}

/* Returns EINVAL, as the kernel does, if no RoCE packet can go from GID
 * 'sgid_index' of 'port' to 'dgid'. */
int
checks_gids(const struct device *device, const struct device_attr *port,
            uint32_t sgid_index, const uint8_t dgid[16])
{
    bool is_multicast = dgid[0] == 0xff;

    if (!strict_has(STRICT_GIDS) || sgid_index >= port->n_gids || is_multicast
        || is_ipv4(port->gids[sgid_index].raw) == is_ipv4(dgid)) {
        return 0;
    }
    explain(device, "check gids: dgid is an IPv%d address, and GID %u is not; "
            "choose an sgid_index of the same family", is_ipv4(dgid) ? 4 : 6,
            sgid_index);
    return EINVAL;
}

/* Returns ETIMEDOUT, as the kernel does when no neighbour answers, if nobody
 * has 'dgid'. */
int
checks_peer(struct device *device, const uint8_t dgid[16])
{
    if (!strict_has(STRICT_GIDS) || cm_look_up(device, dgid) != ENOENT) {
        return 0;
    }
    explain(device, "check gids: no port has dgid; connect to a GID that the "
            "peer has queried");
    return ETIMEDOUT;
}

/* --- What the two ends of a connection must agree on ---
 *
 * An end's name is a hash of both ends' addresses.  Its low 16 bits select a
 * word of the board.  That word has the other bits, the path MTU and
 * max_dest_rd_atomic.  If two names share a word, one end goes unchecked. */

#define MTUS_DIFFER "check peer-mtu: path_mtu is %u here, and %u at the " \
                    "peer; give both ends the same"

static uint64_t
name_end(const uint8_t gid[16], uint32_t qpn, const uint8_t peer_gid[16],
         uint32_t peer_qpn)
{
    uint32_t words[10] = { qpn, peer_qpn };

    memcpy(&words[2], gid, 16);
    memcpy(&words[6], peer_gid, 16);
    return fnv_hash(words, sizeof words);
}

static _Atomic uint64_t *
word_of(uint64_t name)
{
    return &board_get()->qps[name % BOARD_N_QPS];
}

static unsigned int
mtu_bytes(unsigned int mtu)
{
    return 128U << (mtu & 7);
}

void
checks_withdraw_qp(struct fe_qp *qp)
{
    if (qp->tested.name) {
        atomic_store(word_of(qp->tested.name), 0);
        qp->tested.name = 0;
    }
}

/* Shows the attributes of 'qp', which was modified, to its peer. */
void
checks_publish_qp(struct fe_qp *qp)
{
    struct device_attr port;
    struct qp_attr attr;

    qp_query(qp->core, &attr);
    device_get_attr(qp->core->device, &port);
    if (!attr.has_grh) {
        checks_withdraw_qp(qp);
        return;
    }

    const uint8_t *gid = port.gids[attr.sgid_index].raw;
    uint64_t name = name_end(gid, qp->core->qpn, attr.dgid, attr.dest_qpn);
    qp->tested.name = name;
    atomic_store(&qp->tested.peer_name,
                 name_end(attr.dgid, attr.dest_qpn, gid, qp->core->qpn));
    atomic_store(word_of(name), name >> 16 << 16 | attr.path_mtu << 8
                                | attr.max_dest_rd_atomic);
}

/* Returns how many READs and atomic operations of 'qp' an adapter could have
 * under way with the one at 'index', for all that the program knows. */
static unsigned int
count_reads(const struct fe_qp *qp, uint32_t index)
{
    const struct qp *core = qp->core;
    uint32_t i = strict_has(STRICT_SLOTS) ? qp->tested.reaped : core->sq.tail;
    unsigned int n = 0;

    for (; i != index + 1; i++) {
        const struct swqe *wqe = sq_entry(core, i);

        n = (wqe->flags & WR_FENCE ? 0 : n) + wqe_is_rd(wqe);
    }
    return n;
}

/* Checks the request at 'index' of 'qp'.  It fails if a peer's adapter would
 * refuse it.  A mistake that it survives gets a line. */
void
checks_request(const struct fe_qp *qp, uint32_t index)
{
    struct swqe *wqe = sq_entry(qp->core, index);
    const struct qp_attr *attr = &qp->core->attr;
    unsigned int mtu = mtu_bytes(attr->path_mtu);
    uint64_t peer_name = atomic_load(&qp->tested.peer_name);
    uint64_t peer = atomic_load(word_of(peer_name));

    if (strict_has(STRICT_PORT_MTU) && mtu > STRICT_MTU) {
        REPORT(STRICT_PORT_MTU, "check port-mtu: path_mtu is %u, and the "
               "port's active_mtu is %u; take it from ibv_query_port", mtu,
               STRICT_MTU);
    }
    if (!peer || (peer ^ peer_name) >> 16) {
        return;
    }

    unsigned int peer_mtu = mtu_bytes((uint8_t) (peer >> 8));
    unsigned int peer_depth = (uint8_t) peer;
    if (strict_has(STRICT_PEER_MTU) && mtu != peer_mtu) {
        if (qp->core->type == QP_RC && wqe->length > MIN(mtu, peer_mtu)) {
            explain(qp->device, MTUS_DIFFER, mtu, peer_mtu);
            sq_doom(wqe, WC_REM_INV_REQ_ERR);
        } else {
            REPORT(STRICT_PEER_MTU, MTUS_DIFFER, mtu, peer_mtu);
        }
    }
    if (strict_has(STRICT_READ_DEPTH) && wqe_is_rd(wqe)
        && attr->max_rd_atomic > peer_depth
        && count_reads(qp, index) > peer_depth) {
        explain(qp->device, "check read-depth: max_rd_atomic is %u; lower it "
                "to the peer's max_dest_rd_atomic, which is %u",
                attr->max_rd_atomic, peer_depth);
        sq_doom(wqe, WC_REM_INV_REQ_ERR);
    }
}
