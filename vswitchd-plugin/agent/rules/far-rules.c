/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/far-rules.h"

#include <string.h>

#include "agent/cluster/remote-ports.h"
#include "agent/peer/far-forms.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/rules/pairs.h"
#include "openvswitch/shash.h"
#include "packets.h"
#include "timeval.h"
#include "util.h"

BUILD_ASSERT_DECL(MAX_FINDING == FINDING_DROP);

static const char *const media[N_MEDIA] = { "tunnel", "nic" };

static void
put_address(struct json *json, const char *name, struct in6_addr address)
{
    far_put_gid(json, name, address.s6_addr);
}

static struct json *
encode_frame(const struct frame *frame)
{
    const struct frame_tunnel *t = &frame->tunnel;
    const struct flow *flow = &frame->flow;
    struct json *json = json_object_create();
    struct json *more = json_object_create();
    ovs_be64 key = htonll(t->key);

    far_put_bytes(json, "src", flow->dl_src.ea, ETH_ADDR_LEN);
    far_put_bytes(json, "dst", flow->dl_dst.ea, ETH_ADDR_LEN);
    far_put_number(json, "vlan", frame_get_vlan(flow));
    far_put_bytes(json, "key", (const uint8_t *) &key, sizeof key);
    far_put_number(json, "class", t->option_class);
    far_put_number(json, "type", t->option_type);
    far_put_number(json, "option", t->option);

    far_put_number(more, "pcp", vlan_tci_to_pcp(flow->vlans[0].tci));
    put_address(more, "ip_src", frame_get_source(flow));
    put_address(more, "ip_dst", frame_get_destination(flow));
    far_put_number(more, "tos", flow->nw_tos);
    far_put_number(more, "ttl", flow->nw_ttl);
    far_put_number(more, "udp_src", ntohs(flow->tp_src));
    far_put_number(more, "udp_dst", ntohs(flow->tp_dst));
    json_object_put_string(more, "kind", t->kind);
    put_address(more, "local", t->local);
    put_address(more, "remote", t->remote);
    json_object_put(json, "more", more);
    return json;
}

/* An agent of 0.9.0 sends none of these.  With options:companion-ip even the
 * family of the addresses may differ from the pair's. */
static bool
decode_more(const struct json *json, struct frame *frame, uint32_t *pcp)
{
    struct frame_tunnel *t = &frame->tunnel;
    struct flow *flow = &frame->flow;
    uint32_t tos, ttl, src_port, dst_port;
    struct in6_addr src, dst;

    if (json->type != JSON_OBJECT || !far_get_number(json, "pcp", 7, pcp)
        || !far_get_gid(json, "ip_src", src.s6_addr)
        || !far_get_gid(json, "ip_dst", dst.s6_addr)
        || !far_get_number(json, "tos", UINT8_MAX, &tos)
        || !far_get_number(json, "ttl", UINT8_MAX, &ttl)
        || !far_get_number(json, "udp_src", UINT16_MAX, &src_port)
        || !far_get_number(json, "udp_dst", UINT16_MAX, &dst_port)
        || !far_get_string(json, "kind")
        || !far_get_gid(json, "local", t->local.s6_addr)
        || !far_get_gid(json, "remote", t->remote.s6_addr)) {
        return false;
    }
    frame_init(flow, flow->dl_src, flow->dl_dst, &src, &dst);
    flow->nw_tos = tos;
    flow->nw_ttl = ttl;
    flow->tp_src = htons(src_port);
    flow->tp_dst = htons(dst_port);
    ovs_strlcpy(t->kind, far_get_string(json, "kind"), sizeof t->kind);
    return true;
}

/* 'frame' has the addresses of its pair. */
static bool
decode_frame(const struct json *json, struct frame *frame)
{
    struct frame_tunnel *t = &frame->tunnel;
    struct flow *flow = &frame->flow;
    uint32_t vlan, class, type, pcp = 0;
    ovs_be64 key;

    if (json->type != JSON_OBJECT
        || !far_get_bytes(json, "src", flow->dl_src.ea, ETH_ADDR_LEN)
        || !far_get_bytes(json, "dst", flow->dl_dst.ea, ETH_ADDR_LEN)
        || !far_get_number(json, "vlan", VLAN_VID_MASK, &vlan)
        || !far_get_bytes(json, "key", (uint8_t *) &key, sizeof key)
        || !far_get_number(json, "class", UINT16_MAX, &class)
        || !far_get_number(json, "type", UINT8_MAX, &type)
        || !far_get_number(json, "option", UINT32_MAX, &t->option)) {
        return false;
    }

    const struct json *more = shash_find_data(json_object(json), "more");
    if (more && !decode_more(more, frame, &pcp)) {
        return false;
    }
    if (vlan || pcp) {
        frame_push_vlan(flow, vlan | pcp << VLAN_PCP_SHIFT);
    }
    t->key = ntohll(key);
    t->option_class = class;
    t->option_type = type;
    return true;
}

static bool
decode_crossing(const struct json *params, struct crossing *crossing)
{
    struct in6_addr src, dst;

    far_get_gid(params, "gid", src.s6_addr);
    far_get_gid(params, "peer_gid", dst.s6_addr);
    memset(crossing, 0, sizeof *crossing);
    for (int m = 0; m < N_MEDIA; m++) {
        const struct json *json = shash_find_data(json_object(params),
                                                  media[m]);
        struct frame *frame = &crossing->frames[m];

        crossing->takes[m] = json;
        if (!json) {
            continue;
        }
        frame_init(&frame->flow, eth_addr_zero, eth_addr_zero, &src, &dst);
        if (!decode_frame(json, frame)) {
            return false;
        }
    }
    return true;
}

/* The names of the members for a half. */
struct half_members {
    const char *finding, *reason;
    const char *cause;          /* Optional. */
};

static const struct half_members outward = { "out", "out_reason",
                                             "out_cause" };
static const struct half_members inward = { "in", "in_reason", "in_cause" };

static void
encode_half(struct json *json, const struct half_members *names,
            const struct half *half)
{
    far_put_number(json, names->finding, half->finding);
    json_object_put_string(json, names->reason, half->why);
    if (half->cause) {
        json_object_put_string(json, names->cause,
                               cause_get_words(half->cause)->keyword);
    }
}

static void
decode_half(const struct json *json, const struct half_members *names,
            struct half *half)
{
    half_set(half, far_number(json, names->finding), "%s",
             far_get_string(json, names->reason));
    half->cause = cause_from_keyword(far_get_string(json, names->cause));
}

static void
send_pair(const struct pair *pair, int far)
{
    const struct pair_end *own = &pair->ends[!far], *peer = &pair->ends[far];
    const struct crossing *crossing = &pair->departure.crossing;
    struct json *json = json_object_create();

    json_object_put_string(json, "switch", pair->bridge);
    json_object_put_string(json, "port", own->port);
    json_object_put_string(json, "peer_port", peer->port);
    far_put_gid(json, "gid", own->address.s6_addr);
    far_put_gid(json, "peer_gid", peer->address.s6_addr);
    encode_half(json, &outward, &pair->probes[!far].half);
    encode_half(json, &inward, &pair->probes[far].half);
    for (int m = 0; m < N_MEDIA && pair->has_departure; m++) {
        if (crossing->takes[m]) {
            json_object_put(json, media[m],
                            encode_frame(&crossing->frames[m]));
        }
    }
    json_object_put(json, "wanted", json_boolean_create(pair->is_wanted));
    json_object_put(json, "heard", json_boolean_create(pair->is_heard));
    json_object_put(json, "passes", json_boolean_create(
        pair->verdict.value <= PATH_VERDICT_DOUBT));
    peers_send(peer->host, "rules", json);
}

/* Tells other hosts what has changed, and ends the pairs that nobody wants. */
void
far_rules_send_news(void)
{
    for (struct pair *pair; (pair = pairs_take_news());) {
        int far = pair_get_far_end(pair);

        if (far >= 0 && (pair->ends[far].has_companion || pair->is_heard)) {
            if (pair->is_wanted) {
                peers_want(pair->ends[far].host);
            }
            send_pair(pair, far);
        }
        if (!pair->is_wanted && !pair->peer_wants) {
            pair_destroy(pair);
        }
    }
}

static bool
has_address(const struct path_port *port, const struct in6_addr *address)
{
    for (size_t i = 0; i < port->n_gids; i++) {
        if (!memcmp(port->gids[i], address, sizeof *address)) {
            return true;
        }
    }
    return false;
}

/* Returns the pair that 'host' speaks of, or NULL.  It repeats a message that
 * comes before the database's news. */
static struct pair *
get_pair(const char *host, const struct json *params)
{
    const char *bridge = far_get_name(params, "switch");
    const char *its_name = far_get_name(params, "port");
    const char *own_name = far_get_name(params, "peer_port");
    const struct remote_port *its = remote_port_lookup(bridge, its_name);
    const struct port *own = registry_lookup(own_name);
    int far = strcmp(its_name, own_name) > 0;
    struct in6_addr addresses[2];
    const char *ports[2];

    ports[far] = its_name;
    ports[!far] = own_name;
    far_get_gid(params, "gid", addresses[far].s6_addr);
    far_get_gid(params, "peer_gid", addresses[!far].s6_addr);
    if (!its || !path_is_at(&its->path, host, NULL) || !own || !own->path.up
        || own->vlan != its->path.vlan
        || !has_address(&its->path, &addresses[far])
        || !has_address(&own->path, &addresses[!far])
        || IN6_IS_ADDR_V4MAPPED(&addresses[0])
           != IN6_IS_ADDR_V4MAPPED(&addresses[1])) {
        return NULL;
    }

    struct pair *pair = pairs_lookup(bridge, ports, addresses);
    if (!pair && far_get_bool(params, "wanted")) {
        pair = pair_create(bridge, ports, addresses);
    }
    return pair && pair_get_far_end(pair) == far ? pair : NULL;
}

void
far_rules_handle(const char *host, const struct json *params)
{
    struct crossing crossing;
    struct pair *pair = decode_crossing(params, &crossing)
                        ? get_pair(host, params) : NULL;
    if (!pair) {
        return;
    }

    int far = pair_get_far_end(pair);
    decode_half(params, &outward, &pair->peer_halves[far]);
    decode_half(params, &inward, &pair->peer_halves[!far]);
    if (pair->peer_halves[far].finding == FINDING_PASS
        && (!pair->has_crossing
            || !crossing_equals(&crossing, &pair->crossing))) {
        pair->has_crossing = true;
        pair->crossing = crossing;
        probe_restart(&pair->probes[far]);

        /* That tells which of a flood's tunnels leads to its host. */
        const struct crossing *own = &pair->departure.crossing;
        if (pair->has_departure && own->takes[MEDIUM_TUNNEL]
            && !ipv6_addr_equals(
                &own->frames[MEDIUM_TUNNEL].tunnel.remote,
                &crossing.frames[MEDIUM_TUNNEL].tunnel.local)) {
            probe_restart(&pair->probes[!far]);
        }
    }

    pair->is_heard = true;
    pair->peer_wants = far_get_bool(params, "wanted");
    if (!far_get_bool(params, "heard")
        || (!pair->peer_wants && !pair->is_wanted)) {
        pair_note_news(pair);
    }
    if (far_get_bool(params, "passes")) {
        pair_inherit_pass(pair);
    }
    pair_update(pair);
}

/* The connection to 'host' has ended or begun: each side says all again. */
void
far_rules_forget_host(const char *host)
{
    struct pair *pair;

    HMAP_FOR_EACH (pair, node, pairs_get_all()) {
        int far = pair_get_far_end(pair);

        if (far >= 0 && !strcmp(pair->ends[far].host, host)) {
            pair_forget_peer(pair);
            pair_update(pair);
        }
    }
}
