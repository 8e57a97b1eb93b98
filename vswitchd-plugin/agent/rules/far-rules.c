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

static struct json *
encode_frame(const struct frame *frame)
{
    struct json *json = json_object_create();
    ovs_be64 key = htonll(frame->key);

    far_put_bytes(json, "src", frame->src.ea, ETH_ADDR_LEN);
    far_put_bytes(json, "dst", frame->dst.ea, ETH_ADDR_LEN);
    far_put_number(json, "vlan", frame->vlan);
    far_put_bytes(json, "key", (const uint8_t *) &key, sizeof key);
    far_put_number(json, "class", frame->option_class);
    far_put_number(json, "type", frame->option_type);
    far_put_number(json, "option", frame->option);
    return json;
}

static bool
decode_frame(const struct json *json, struct frame *frame)
{
    uint32_t vlan = 0, class = 0, type = 0;
    ovs_be64 key = 0;
    bool ok = json->type == JSON_OBJECT
              && far_get_bytes(json, "src", frame->src.ea, ETH_ADDR_LEN)
              && far_get_bytes(json, "dst", frame->dst.ea, ETH_ADDR_LEN)
              && far_get_number(json, "vlan", VLAN_VID_MASK, &vlan)
              && far_get_bytes(json, "key", (uint8_t *) &key, sizeof key)
              && far_get_number(json, "class", UINT16_MAX, &class)
              && far_get_number(json, "type", UINT8_MAX, &type)
              && far_get_number(json, "option", UINT32_MAX, &frame->option);

    frame->vlan = vlan;
    frame->key = ntohll(key);
    frame->option_class = class;
    frame->option_type = type;
    return ok;
}

static bool
decode_crossing(const struct json *params, struct crossing *crossing)
{
    memset(crossing, 0, sizeof *crossing);
    for (int m = 0; m < N_MEDIA; m++) {
        const struct json *json = shash_find_data(json_object(params),
                                                  media[m]);

        crossing->takes[m] = json;
        if (json && !decode_frame(json, &crossing->frames[m])) {
            return false;
        }
    }
    return true;
}

static void
send_pair(const struct pair *pair, int far)
{
    const struct pair_end *own = &pair->ends[!far], *peer = &pair->ends[far];
    const struct half *out = &pair->probes[!far].half;
    const struct half *in = &pair->probes[far].half;
    const struct crossing *crossing = &pair->departure.crossing;
    struct json *json = json_object_create();

    json_object_put_string(json, "switch", pair->bridge);
    json_object_put_string(json, "port", own->port);
    json_object_put_string(json, "peer_port", peer->port);
    far_put_gid(json, "gid", own->address.s6_addr);
    far_put_gid(json, "peer_gid", peer->address.s6_addr);
    far_put_number(json, "out", out->finding);
    json_object_put_string(json, "out_reason", out->why);
    far_put_number(json, "in", in->finding);
    json_object_put_string(json, "in_reason", in->why);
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

/* Tells other hosts what has changed, and ends the pairs that nobody wants.
 * An agent of 0.8.0 reports no companion, and is told nothing. */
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
    half_set(&pair->peer_halves[far], far_number(params, "out"), "%s",
             far_get_string(params, "out_reason"));
    half_set(&pair->peer_halves[!far], far_number(params, "in"), "%s",
             far_get_string(params, "in_reason"));
    if (pair->peer_halves[far].finding == FINDING_PASS
        && (!pair->has_crossing
            || !crossing_equals(&crossing, &pair->crossing))) {
        pair->has_crossing = true;
        pair->crossing = crossing;
        probe_schedule(&pair->probes[far], PROBE_URGENT, time_msec());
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
