/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What librdmacm asks of an id: where it is, and how its QP is to be set. */

#include "ucma.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include <infiniband/sa.h>
#include <infiniband/verbs.h>

#include "frontend/libibverbs/frontend.h"

#define PORT_NUM 1
#define PKEY 0xffff
#define HOP_LIMIT 64

/* The kernel's RNR timer: code 0 is 655 ms. */
#define MIN_RNR_TIMER 0

/* A path record's selector for "exactly this value". */
#define EXACTLY 2

/* Returns 'bytes' as enum ibv_mtu. */
static uint8_t
mtu_of(uint32_t bytes)
{
    uint8_t mtu = IBV_MTU_256;

    while (mtu < IBV_MTU_4096 && 128u << (mtu + 1) <= bytes) {
        mtu++;
    }
    return mtu;
}

/* Fills '*resp', zeros, with addresses and path of 'id'. */
void
ucma_fill_route(const struct ucma_id *id,
                struct rdma_ucm_query_route_resp *resp)
{
    memcpy(&resp->src_addr, &id->src, sizeof resp->src_addr);
    memcpy(&resp->dst_addr, &id->dst, sizeof resp->dst_addr);
    resp->ibdev_index = UINT32_MAX;     /* None: by GUID. */
    if (!id->port) {
        return;
    }
    struct ib_user_path_rec *path = &resp->ib_route[0];
    const struct device_attr *attr = &id->port->attr;
    resp->node_guid = fe_device_tell_guid(id->port->fe, attr);
    resp->port_num = PORT_NUM;
    memcpy(path->sgid, id->sgid, sizeof path->sgid);
    memcpy(path->dgid, id->dgid, sizeof path->dgid);
    path->pkey = htobe16(PKEY);
    path->traffic_class = id->traffic_class;
    path->rate_selector = EXACTLY;
    path->packet_life_time_selector = EXACTLY;
    path->packet_life_time = id->routed ? id->path_timeout - 1 : 0;
    path->mtu_selector = EXACTLY;
    path->mtu = mtu_of(attr->active_mtu);
    path->hop_limit = HOP_LIMIT;
    path->reversible = 1;
    path->numb_path = 1;
    /* librdmacm allocates memory for them each time it sees some. */
    resp->num_paths = id->routed;
}

/* Stores 'addr' in '*out' and returns its size, 0 if there is none. */
static uint16_t
store_addr(struct __kernel_sockaddr_storage *out, const union ucma_addr *addr)
{
    size_t size = addr->sa.sa_family == AF_INET ? sizeof addr->in
                  : addr->sa.sa_family == AF_INET6 ? sizeof addr->in6 : 0;

    memcpy(out, addr, size);
    return size;
}

/* Returns the service ID of the port number of 'addr' (IBTA A11.2). */
static __be64
service_id(const struct ucma_id *id, const union ucma_addr *addr)
{
    return htobe64(ucma_service(id->port_space, ucma_addr_port(addr)));
}

/* Stores 'gid' and 'sid' in '*out' as an AF_IB address and returns its
 * size. */
static uint16_t
store_gid(struct __kernel_sockaddr_storage *out, const uint8_t gid[16],
          __be64 sid, __be16 pkey)
{
    struct ucma_addr_ib addr = { .family = AF_IB, .pkey = pkey, .sid = sid };

    memcpy(addr.gid, gid, sizeof addr.gid);
    memcpy(out, &addr, sizeof addr);
    return sizeof addr;
}

/* Fills '*resp', zeros, with the device of 'id' and with its IP addresses or,
 * if 'gids', its GIDs. */
void
ucma_fill_addr(const struct ucma_id *id, bool gids,
               struct rdma_ucm_query_addr_resp *resp)
{
    resp->ibdev_index = UINT32_MAX;
    if (id->port) {
        resp->node_guid = fe_device_tell_guid(id->port->fe, &id->port->attr);
        resp->port_num = PORT_NUM;
        resp->pkey = PKEY;
    }
    if (gids) {
        resp->src_size = store_gid(&resp->src_addr, id->sgid,
                                   service_id(id, &id->src), resp->pkey);
        resp->dst_size = store_gid(&resp->dst_addr, id->dgid,
                                   service_id(id, &id->dst), resp->pkey);
    } else {
        resp->src_size = store_addr(&resp->src_addr, &id->src);
        resp->dst_size = store_addr(&resp->dst_addr, &id->dst);
    }
}

/* Fills '*data' with the route of 'id', which has one, as a path record (IBTA
 * 15.2.5.16). */
void
ucma_fill_path(const struct ucma_id *id, struct ib_path_rec_data *data)
{
    struct ibv_path_record path = {
        .service_id = service_id(id, &id->dst),
        .flowlabel_hoplimit = htobe32(HOP_LIMIT),
        .tclass = id->traffic_class,
        .reversible_numpath = IBV_PATH_RECORD_REVERSIBLE,
        .pkey = htobe16(PKEY),
        .mtu = EXACTLY << 6 | mtu_of(id->port->attr.active_mtu),
        .rate = EXACTLY << 6,
        .packetlifetime = EXACTLY << 6 | (id->path_timeout - 1),
    };

    memcpy(path.sgid.raw, id->sgid, sizeof path.sgid.raw);
    memcpy(path.dgid.raw, id->dgid, sizeof path.dgid.raw);
    *data = (struct ib_path_rec_data) { .flags = UCMA_PATH_FLAGS };
    memcpy(data->path_rec, &path, sizeof data->path_rec);
}

/* Returns where the port of 'id' has the GID that 'id' speaks by; 0 if it is
 * gone. */
static uint32_t
gid_index(const struct ucma_id *id)
{
    const struct device_attr *attr = &id->port->attr;

    for (uint32_t i = 0; i < attr->n_gids; i++) {
        if (!memcmp(attr->gids[i].raw, id->sgid, sizeof id->sgid)) {
            return i;
        }
    }
    return 0;
}

/* Fills '*ah', zeros, with the way from 'id' to 'dgid'. */
void
ucma_fill_ah(const struct ucma_id *id, const uint8_t dgid[16],
             struct ib_uverbs_ah_attr *ah)
{
    memcpy(ah->grh.dgid, dgid, sizeof ah->grh.dgid);
    ah->grh.sgid_index = gid_index(id);
    ah->grh.hop_limit = HOP_LIMIT;
    ah->grh.traffic_class = id->traffic_class;
    ah->is_global = 1;
    ah->port_num = PORT_NUM;
}

/* Stores the GID of the multicast group at 'addr' for 'id', which has a port.
 * An IPv4 group is ::ffff:a.b.c.d on RoCEv2 and ff0e::ffff:a.b.c.d on RoCEv1;
 * the core takes both for one group.  Returns 0 or EINVAL. */
int
ucma_fill_mgid(const struct ucma_id *id, const union ucma_addr *addr,
               uint8_t mgid[16])
{
    if (ucma_addr_is_any(addr)) {
        return EINVAL;
    }
    ucma_addr_to_gid(addr, mgid);
    if (addr->sa.sa_family == AF_INET
        && !(id->port->attr.gids[gid_index(id)].type
             && gid_is_ipv4_multicast(mgid))) {
        mgid[0] = 0xff;
        mgid[1] = 0x0e;
    }
    return gid_is_multicast(mgid) || gid_is_ipv4_multicast(mgid) ? 0 : EINVAL;
}

/* A peer may write to a QP once a connection is asked for, and may read from
 * it if this end grants responder resources. */
static uint32_t
access_flags(const struct ucma_id *id)
{
    if (id->conn.state <= CM_LISTENING) {
        return 0;
    }
    return IBV_ACCESS_REMOTE_WRITE
           | (id->responder_resources
              ? IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_ATOMIC : 0);
}

static void
fill_init(const struct ucma_id *id, struct ib_uverbs_qp_attr *attr)
{
    attr->qp_attr_mask |= IBV_QP_PKEY_INDEX | IBV_QP_PORT;
    attr->port_num = PORT_NUM;
    if (id->qp_type == IBV_QPT_UD) {
        attr->qp_attr_mask |= IBV_QP_QKEY;
        attr->qkey = UCMA_QKEY;
    } else {
        attr->qp_attr_mask |= IBV_QP_ACCESS_FLAGS;
        attr->qp_access_flags = access_flags(id);
    }
}

static void
fill_rtr(const struct ucma_id *id, struct ib_uverbs_qp_attr *attr)
{
    attr->qp_attr_mask |= IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN
                          | IBV_QP_RQ_PSN;
    ucma_fill_ah(id, id->dgid, &attr->ah_attr);
    attr->path_mtu = port_cm_is_native(id->conn.peer)
                     ? id->conn.heard.path_mtu
                     : mtu_of(id->port->attr.active_mtu);
    attr->dest_qp_num = ntohl(id->conn.heard.qpn);
    attr->rq_psn = ntohl(id->conn.heard.psn);
    if (id->qp_type == IBV_QPT_RC) {
        attr->qp_attr_mask |= IBV_QP_MAX_DEST_RD_ATOMIC | IBV_QP_MIN_RNR_TIMER;
        attr->max_dest_rd_atomic = id->responder_resources;
        attr->min_rnr_timer = MIN_RNR_TIMER;
    }
}

static void
fill_rts(const struct ucma_id *id, struct ib_uverbs_qp_attr *attr)
{
    attr->qp_attr_mask |= IBV_QP_SQ_PSN;
    attr->sq_psn = ucma_is_datagram(id) ? 0 : id->psn;
    if (id->qp_type == IBV_QPT_RC) {
        attr->qp_attr_mask |= IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT
                              | IBV_QP_RNR_RETRY | IBV_QP_MAX_QP_RD_ATOMIC;
        attr->timeout = id->ack_timeout_set ? id->ack_timeout
                                            : id->path_timeout;
        attr->retry_cnt = id->retry_count;
        attr->rnr_retry = id->conn.heard.rnr_retry_count;
        attr->max_rd_atomic = id->initiator_depth;
    }
}

/* Fills '*attr', zeros, with what the QP of 'id' needs to go to 'state' (enum
 * ibv_qp_state).  Returns 0 or EINVAL. */
int
ucma_fill_qp_attr(const struct ucma_id *id, uint32_t state,
                  struct ib_uverbs_qp_attr *attr)
{
    bool connected = !ucma_is_datagram(id);

    attr->qp_state = state;
    attr->qp_attr_mask = IBV_QP_STATE;
    if (!id->port || state > IBV_QPS_ERR
        || (connected && id->conn.state > CM_ESTABLISHED)) {
        return EINVAL;
    }

    /* Before a connection is asked for, the kernel answers every state with
     * the attributes of INIT. */
    if (state == IBV_QPS_INIT || (connected && id->conn.state == CM_IDLE)) {
        fill_init(id, attr);
    } else if ((connected && !id->conn.heard.kind)
               || (state != IBV_QPS_RTR && state != IBV_QPS_RTS)) {
        return EINVAL;
    } else if (state == IBV_QPS_RTS) {
        fill_rts(id, attr);
    } else if (connected) {
        fill_rtr(id, attr);
    }
    return 0;
}
