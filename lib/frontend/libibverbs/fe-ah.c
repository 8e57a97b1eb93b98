/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Address handles, made from addresses or from what stands in front of a
 * received datagram, and multicast groups. */

#include "frontend.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "frontend/testing/checks.h"
#include "frontend/testing/inject.h"
#include "real.h"
#include "ud/mcast.h"
#include "wire/chan-msg.h"
#include "wire/grh.h"

#define NO_VLAN 0xffff          /* As libibverbs says it. */

/* Creates 'ah''s core object.  Returns 0 or an errno value. */
static int
create_core(struct fe_ah *ah, struct ibv_pd *pd,
            const struct ibv_ah_attr *attr)
{
    struct device_attr port;
    struct ah_attr core_attr = {
        .sgid_index = fe_resolve_gid(pd->context, attr->grh.sgid_index, &port),
        .sl = attr->sl,
        .traffic_class = attr->grh.traffic_class,
        .hop_limit = attr->grh.hop_limit,
        .flow_label = attr->grh.flow_label & 0xfffff,
    };

    /* There is no way by LIDs alone. */
    if (!attr->is_global || attr->port_num != FE_PORT_NUM
        || core_attr.sgid_index >= port.n_gids) {
        return fe_explain(pd->context, EINVAL, "ibv_create_ah: RoCE needs "
                          "is_global, port_num 1, and an sgid_index below %u",
                          (unsigned int) port.n_gids);
    }
    memcpy(core_attr.dgid, attr->grh.dgid.raw, sizeof core_attr.dgid);

    int error = checks_gids(fe_context(pd->context)->core, &port,
                            core_attr.sgid_index, core_attr.dgid);
    return error ? error
                 : ah_create(fe_pd(pd)->core, &core_attr, ah, &ah->core);
}

FE_EXPORT struct ibv_ah *
ibv_create_ah(struct ibv_pd *pd, struct ibv_ah_attr *attr)
{
    FE_VERB;
    struct fe_ah *ah;
    int error;

    if (!fe_is_ours(pd->context)) {
        return REAL_CALL(ibv_create_ah, fe_null(EOPNOTSUPP), pd, attr);
    }
    error = fe_pd_adopt(pd);
    error = error ? error : inject_call("ibv_create_ah");
    error = error ? error : fe_context_check_room(pd->context, FE_AH);
    if (error) {
        return fe_null(error);
    }
    ah = calloc(1, sizeof *ah);
    if (!ah) {
        return fe_null(ENOMEM);
    }
    error = create_core(ah, pd, attr);
    if (error) {
        free(ah);
        return fe_null(error);
    }
    ah->ibv.context = pd->context;
    ah->ibv.pd = pd;
    ah->ibv.handle = fe_context_new_handle();
    list_init(&ah->context_node);
    fe_context_add(pd->context, FE_AH, &ah->context_node);
    return &ah->ibv;
}

FE_EXPORT int
ibv_destroy_ah(struct ibv_ah *ibv)
{
    FE_VERB;
    struct fe_ah *ah;
    int error;

    if (!fe_is_ours(ibv->context)) {
        return REAL_CALL(ibv_destroy_ah, EOPNOTSUPP, ibv);
    }
    ah = fe_ah(ibv);
    if (!device_usable(ah->core->pd->device)) {
        return 0;               /* It is the parent process's. */
    }
    error = ah_destroy(ah->core);
    if (error) {
        return fe_error(error);
    }
    fe_context_remove(ibv->context, FE_AH, &ah->context_node);
    free(ah);
    return 0;
}

static bool
is_ipv4(const uint8_t gid[16])
{
    static const uint8_t prefix[12] = { [10] = 0xff, [11] = 0xff };
    return !memcmp(gid, prefix, sizeof prefix);
}

/* Finds the GID by which to answer a datagram with 'grh' in front: the one
 * that it was sent to, or, if that is a group's, one of the sender's kind.
 * Returns its index, or -1. */
static int
find_own_gid(const struct device_attr *attr, const struct grh *grh)
{
    for (uint32_t i = 0; i < attr->n_gids; i++) {
        const struct device_gid *gid = &attr->gids[i];

        if ((gid->type != 0) == grh->v2
            && (gid_is_multicast(grh->dgid) || gid_is_ipv4_multicast(grh->dgid)
                ? is_ipv4(gid->raw) == is_ipv4(grh->sgid)
                : !memcmp(gid->raw, grh->dgid, sizeof gid->raw))) {
            return i;
        }
    }
    return -1;
}

/* Returns 0, or -1 and errno. */
static int
init_from_wc(struct ibv_context *context, uint8_t port_num,
             const struct ibv_wc *wc, const struct ibv_grh *ibv_grh,
             struct ibv_ah_attr *attr)
{
    struct device_attr device_attr;
    struct grh grh;
    int index;

    int error = fe_context_adopt(context);
    if (error) {
        return fe_minus_one(error);
    }
    if (port_num != FE_PORT_NUM || !(wc->wc_flags & IBV_WC_GRH)) {
        return fe_minus_one(fe_explain(context, EINVAL, "ibv_init_ah_from_wc: "
                                       "it needs port 1 and a GRH"));
    }
    if (!grh_decode((const uint8_t *) ibv_grh, &grh)) {
        return fe_minus_one(EPROTONOSUPPORT);
    }
    device_get_attr(fe_context(context)->core, &device_attr);
    index = find_own_gid(&device_attr, &grh);
    if (index < 0) {
        return fe_minus_one(ENODEV);
    }

    memset(attr, 0, sizeof *attr);
    attr->dlid = wc->slid;
    /* 'wc->sl' is the packet's type, as on RoCE devices, and not copied. */
    attr->src_path_bits = wc->dlid_path_bits;
    attr->port_num = port_num;
    attr->is_global = 1;
    memcpy(attr->grh.dgid.raw, grh.sgid, sizeof attr->grh.dgid.raw);
    attr->grh.sgid_index = index;
    attr->grh.flow_label = grh.class_flow & 0xfffff;
    attr->grh.traffic_class = grh.class_flow >> 20;
    attr->grh.hop_limit = grh.hop_limit;
    return 0;
}

/* Returns 0, or -1 and errno. */
FE_EXPORT int
ibv_init_ah_from_wc(struct ibv_context *context, uint8_t port_num,
                    struct ibv_wc *wc, struct ibv_grh *grh,
                    struct ibv_ah_attr *attr)
{
    FE_VERB;

    return (fe_is_ours(context)
            ? init_from_wc(context, port_num, wc, grh, attr)
            : REAL_CALL(ibv_init_ah_from_wc, fe_minus_one(EOPNOTSUPP),
                        context, port_num, wc, grh, attr));
}

FE_EXPORT struct ibv_ah *
ibv_create_ah_from_wc(struct ibv_pd *pd, struct ibv_wc *wc,
                      struct ibv_grh *grh, uint8_t port_num)
{
    FE_VERB;
    struct ibv_ah_attr attr;

    if (!fe_is_ours(pd->context)) {
        return REAL_CALL(ibv_create_ah_from_wc, fe_null(EOPNOTSUPP), pd, wc,
                         grh, port_num);
    }
    return (init_from_wc(pd->context, port_num, wc, grh, &attr)
            ? NULL
            : ibv_create_ah(pd, &attr));
}

/* Stores the MAC that goes with 'gid'.  Returns 0; or EHOSTUNREACH if that
 * cannot be told from the GID (RFC 1112, 2464, 4291). */
static int
mac_of_gid(const uint8_t gid[16], uint8_t mac[ETHERNET_LL_SIZE])
{
    static const uint8_t link_local[8] = { 0xfe, 0x80 };

    if (gid_is_multicast(gid) || gid_is_ipv4_multicast(gid)) {
        static const uint8_t ipv6[2] = { 0x33, 0x33 };
        static const uint8_t ipv4[3] = { 0x01, 0x00, 0x5e };
        bool v4 = gid[10] == 0xff && gid[11] == 0xff;

        memcpy(mac, v4 ? ipv4 : ipv6, v4 ? sizeof ipv4 : sizeof ipv6);
        memcpy(mac + 2 + v4, gid + 12 + v4, 4 - v4);
        if (v4) {
            mac[3] &= 0x7f;
        }
        return 0;
    }
    if (memcmp(gid, link_local, sizeof link_local)
        || gid[11] != 0xff || gid[12] != 0xfe) {
        return EHOSTUNREACH;
    }
    memcpy(mac, gid + 8, 3);
    memcpy(mac + 3, gid + 13, 3);
    mac[0] ^= 2;
    return 0;
}

/* Only for GIDs from which the MAC can be told: no packet of ours needs it. */
FE_EXPORT int
ibv_resolve_eth_l2_from_gid(struct ibv_context *context,
                            struct ibv_ah_attr *attr,
                            uint8_t mac[ETHERNET_LL_SIZE], uint16_t *vid)
{
    FE_VERB;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_resolve_eth_l2_from_gid, EOPNOTSUPP, context,
                         attr, mac, vid);
    }
    if (!attr->is_global) {
        return fe_error(EINVAL);
    }
    *vid = NO_VLAN;
    return fe_error(mac_of_gid(attr->grh.dgid.raw, mac));
}

/* Stores in 'to' where a datagram of 'qp' goes.  Returns 0, or EINVAL if that
 * is nowhere. */
int
fe_ah_fill(const struct fe_qp *qp, const struct ibv_ah *ibv, uint32_t qpn,
           uint32_t qkey, struct wr_address *to)
{
    if (PV_UNLIKELY(!ibv || fe_ah(ibv)->core->pd != qp->core->pd)) {
        return EINVAL;
    }
    *to = fe_ah(ibv)->core->to;
    to->qpn = qpn & CHAN_QPN_MASK;      /* As an adapter does. */
    to->qkey = qkey;
    return 0;
}

/* Multicast.  There are no LIDs. */

static int
finish_mcast(const struct ibv_qp *ibv, int error, const char *cause)
{
    return fe_error(error == EINVAL
                    ? fe_explain(ibv->context, error, "QP %#x: %s",
                                 ibv->qp_num, cause)
                    : error);
}

FE_EXPORT int
ibv_attach_mcast(struct ibv_qp *ibv, const union ibv_gid *gid, uint16_t lid)
{
    FE_VERB;

    return (fe_is_ours(ibv->context)
            ? finish_mcast(ibv, mcast_attach(fe_qp(ibv)->core, gid->raw),
                           "attaching needs a UD QP and a multicast GID")
            : REAL_CALL(ibv_attach_mcast, EOPNOTSUPP, ibv, gid, lid));
}

FE_EXPORT int
ibv_detach_mcast(struct ibv_qp *ibv, const union ibv_gid *gid, uint16_t lid)
{
    FE_VERB;

    return (fe_is_ours(ibv->context)
            ? finish_mcast(ibv, mcast_detach(fe_qp(ibv)->core, gid->raw),
                           "it is not attached to the group that it leaves")
            : REAL_CALL(ibv_detach_mcast, EOPNOTSUPP, ibv, gid, lid));
}
