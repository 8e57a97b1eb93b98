/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/frame.h"

#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "flow.h"
#include "nx-match.h"
#include "openvswitch/meta-flow.h"
#include "packets.h"
#include "util.h"

static bool
is_ipv4(const struct flow *flow)
{
    return flow->dl_type == htons(ETH_TYPE_IP);
}

/* Makes '*flow' a packet of RoCEv2 without a tag, from no port. */
void
frame_init(struct flow *flow, struct eth_addr src, struct eth_addr dst,
           const struct in6_addr *ip_src, const struct in6_addr *ip_dst)
{
    memset(flow, 0, sizeof *flow);
    flow->in_port.ofp_port = OFPP_NONE;
    flow->dl_src = src;
    flow->dl_dst = dst;
    flow->dl_type = htons(IN6_IS_ADDR_V4MAPPED(ip_src) ? ETH_TYPE_IP
                                                       : ETH_TYPE_IPV6);
    if (is_ipv4(flow)) {
        flow->nw_src = in6_addr_get_mapped_ipv4(ip_src);
        flow->nw_dst = in6_addr_get_mapped_ipv4(ip_dst);
    } else {
        flow->ipv6_src = *ip_src;
        flow->ipv6_dst = *ip_dst;
    }
    flow->nw_proto = IPPROTO_UDP;
    flow->nw_ttl = 64;
    flow->tp_src = htons(FRAME_SOURCE_PORT);
    flow->tp_dst = htons(FRAME_ROCE_PORT);
}

struct in6_addr
frame_get_source(const struct flow *flow)
{
    return is_ipv4(flow) ? in6_addr_mapped_ipv4(flow->nw_src) : flow->ipv6_src;
}

struct in6_addr
frame_get_destination(const struct flow *flow)
{
    return is_ipv4(flow) ? in6_addr_mapped_ipv4(flow->nw_dst) : flow->ipv6_dst;
}

/* Returns the VLAN of the outer tag, or 0. */
uint16_t
frame_get_vlan(const struct flow *flow)
{
    return flow->vlans[0].tci & htons(VLAN_CFI)
           ? vlan_tci_to_vid(flow->vlans[0].tci) : 0;
}

bool
frame_has_two_tags(const struct flow *flow)
{
    return flow_count_vlan_headers(flow) > 1;
}

/* Priorities do not count, since a port's queues may set them. */
bool
frame_headers_equal(const struct flow *a, const struct flow *b)
{
    return eth_addr_equals(a->dl_src, b->dl_src)
           && eth_addr_equals(a->dl_dst, b->dl_dst)
           && frame_get_vlan(a) == frame_get_vlan(b)
           && frame_has_two_tags(a) == frame_has_two_tags(b)
           && a->nw_src == b->nw_src && a->nw_dst == b->nw_dst
           && ipv6_addr_equals(&a->ipv6_src, &b->ipv6_src)
           && ipv6_addr_equals(&a->ipv6_dst, &b->ipv6_dst)
           && a->nw_ttl == b->nw_ttl
           && a->tp_src == b->tp_src && a->tp_dst == b->tp_dst;
}

/* Would another host see the same of both? */
bool
frame_equals(const struct frame *a, const struct frame *b)
{
    const struct frame_tunnel *x = &a->tunnel, *y = &b->tunnel;

    return frame_headers_equal(&a->flow, &b->flow)
           && a->flow.vlans[0].tci == b->flow.vlans[0].tci
           && a->flow.nw_tos == b->flow.nw_tos
           && !strcmp(x->kind, y->kind)
           && ipv6_addr_equals(&x->local, &y->local)
           && ipv6_addr_equals(&x->remote, &y->remote)
           && x->key == y->key && x->option_class == y->option_class
           && x->option_type == y->option_type && x->option == y->option;
}

void
frame_push_vlan(struct flow *flow, uint16_t tci)
{
    flow_push_vlan_uninit(flow, NULL);
    flow->vlans[0].tpid = htons(ETH_TYPE_VLAN);
    flow->vlans[0].tci = htons(tci | VLAN_CFI);
}

/* These are in an order in which each follows its prerequisites. */
static const enum mf_field_id kept_fields[] = {
    MFF_IN_PORT, MFF_DP_HASH, MFF_PKT_MARK, MFF_ETH_SRC, MFF_ETH_DST,
    MFF_VLAN_TCI, MFF_IPV4_SRC, MFF_IPV4_DST, MFF_IPV6_SRC, MFF_IPV6_DST,
    MFF_IPV6_LABEL, MFF_IP_DSCP, MFF_IP_ECN, MFF_IP_TTL, MFF_UDP_SRC,
    MFF_UDP_DST, MFF_CT_STATE, MFF_CT_ZONE, MFF_CT_MARK, MFF_CT_LABEL,
    MFF_CT_NW_PROTO, MFF_CT_NW_SRC, MFF_CT_NW_DST, MFF_CT_IPV6_SRC,
    MFF_CT_IPV6_DST, MFF_CT_TP_SRC, MFF_CT_TP_DST,
};

/* These are kept, but not written.  Most are parts of those above. */
static const enum mf_field_id unwritten_fields[] = {
    MFF_IN_PORT_OXM, MFF_DL_VLAN, MFF_VLAN_VID, MFF_DL_VLAN_PCP, MFF_VLAN_PCP,
    MFF_IP_DSCP_SHIFTED, MFF_TUN_ID,
};

static bool
is_kept(enum mf_field_id id)
{
    bool found = false;

    for (size_t i = 0; i < ARRAY_SIZE(kept_fields); i++) {
        found = found || kept_fields[i] == id;
    }
    for (size_t i = 0; i < ARRAY_SIZE(unwritten_fields); i++) {
        found = found || unwritten_fields[i] == id;
    }
    return found;
}

/* 'field' is as in "nw_src" or "NXM_OF_IP_SRC[0..7]".  'value' is a number, or
 * has the field's own syntax, with a mask or without.  As in the switch, a
 * field that the packet lacks is left alone.  Returns false if 'value' is not
 * understood. */
bool
frame_set_field(struct flow *flow, const char *field, const char *value)
{
    struct mf_subfield part;
    char *error = mf_parse_subfield(&part, field);

    if (error || !is_kept(part.field->id)
        || !mf_are_prereqs_ok(part.field, flow, NULL)) {
        free(error);
        return true;
    }

    union mf_subvalue number;
    char *end;
    if (strchr(field, '[')
        && !parse_int_string(value, number.u8, sizeof number, &end) && !*end) {
        mf_write_subfield_flow(&part, &number, flow);
        return true;
    }

    union mf_value bits, mask;
    error = mf_parse(part.field, value, NULL, &bits, &mask);
    if (error) {
        free(error);
        return false;
    }
    mf_set_flow_value_masked(part.field, &bits, &mask, flow);
    return true;
}

/* Applies the connection tracker's 'nat', as in "src=1.1.1.1-1.1.1.9:80-90",
 * by the lowest address and port.  Returns false if it is not understood. */
bool
frame_translate(struct flow *flow, const char *nat)
{
    char side[4], address[INET6_ADDRSTRLEN], port[6], field[16];
    int n = 0;

    if (!ovs_scan(nat, "%3[a-z]=%n", side, &n)) {
        return true;            /* It has no range. */
    }
    nat += n;

    bool is_bracketed = nat[0] == '[';
    const char *end = nat + strcspn(nat, ",)");
    const char *colon = is_ipv4(flow) ? strchr(nat, ':')
                        : is_bracketed ? strstr(nat, "]:") : NULL;
    if (!ovs_scan(nat + is_bracketed,
                  is_ipv4(flow) ? "%15[0-9.]" : "%45[0-9a-f.:]", address)) {
        return false;
    }
    if (!address[strspn(address, "0.:")]) {
        return true;            /* It changes a port that clashes, at most. */
    }
    if (colon && colon < end
        && ovs_scan(colon + is_bracketed + 1, "%5[0-9]", port)) {
        snprintf(field, sizeof field, "udp_%s", side);
        if (!frame_set_field(flow, field, port)) {
            return false;
        }
    }
    snprintf(field, sizeof field, "%s_%s", is_ipv4(flow) ? "nw" : "ipv6",
             side);
    return frame_set_field(flow, field, address);
}

/* In OpenFlow's terms. */
void
frame_format(const struct flow *flow, struct ds *ds)
{
    ds_put_cstr(ds, is_ipv4(flow) ? "udp" : "udp6");
    for (size_t i = 0; i < ARRAY_SIZE(kept_fields); i++) {
        const struct mf_field *field = mf_from_id(kept_fields[i]);
        union mf_value value;

        if (!mf_are_prereqs_ok(field, flow, NULL) || !mf_is_set(field, flow)) {
            continue;
        }
        ds_put_format(ds, ",%s=", field->name);
        if (field->id == MFF_CT_STATE) {
            /* The switch cannot read its own form of these flags. */
            ds_put_format(ds, "%#x", flow->ct_state);
        } else {
            mf_get_value(field, flow, &value);
            mf_format(field, &value, NULL, NULL, ds);
        }
    }
}

static void
put_ends(struct ds *ds, const char *prefix, struct in6_addr src,
         struct in6_addr dst)
{
    char text[2][INET6_ADDRSTRLEN];

    value_format_ip(&src, text[0]);
    value_format_ip(&dst, text[1]);
    ds_put_format(ds, "%ssrc=%s,%sdst=%s", prefix, text[0], prefix, text[1]);
}

/* In the datapath's terms, as 'frame' comes out of its tunnel.  The switch
 * then finds the tunnel's port and the field of its option itself. */
void
frame_format_for_datapath(const struct frame *frame, uint32_t in_port,
                          struct ds *ds)
{
    const struct frame_tunnel *t = &frame->tunnel;
    const struct flow *flow = &frame->flow;
    ovs_be16 tci = flow->vlans[0].tci;

    ds_put_format(ds, "dp_hash(%#"PRIx32"),tunnel(tun_id=%#"PRIx64",",
                  flow->dp_hash, t->key);
    put_ends(ds, IN6_IS_ADDR_V4MAPPED(&t->local) ? "" : "ipv6_", t->local,
             t->remote);
    ds_put_cstr(ds, ",ttl=64,");
    if (t->option_class) {
        ds_put_format(ds, "geneve({class=%#x,type=%#x,len=4,0x%"PRIx32"}),",
                      t->option_class, t->option_type, t->option);
    }
    ds_put_format(ds, "flags(key)),in_port(%"PRIu32"),eth(src="ETH_ADDR_FMT
                  ",dst="ETH_ADDR_FMT"),", in_port,
                  ETH_ADDR_ARGS(flow->dl_src), ETH_ADDR_ARGS(flow->dl_dst));
    if (tci) {
        ds_put_format(ds, "eth_type(0x8100),vlan(vid=%u,pcp=%d),encap(",
                      vlan_tci_to_vid(tci), vlan_tci_to_pcp(tci));
    }
    ds_put_format(ds, "eth_type(%#06x),ipv%d(", ntohs(flow->dl_type),
                  is_ipv4(flow) ? 4 : 6);
    put_ends(ds, "", frame_get_source(flow), frame_get_destination(flow));
    ds_put_format(ds, ",proto=17,%s=%u,%s=%u,frag=no),udp(src=%u,dst=%u)%s",
                  is_ipv4(flow) ? "tos" : "tclass", flow->nw_tos,
                  is_ipv4(flow) ? "ttl" : "hlimit", flow->nw_ttl,
                  ntohs(flow->tp_src), ntohs(flow->tp_dst), tci ? ")" : "");
}
