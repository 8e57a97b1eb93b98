/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/rules.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/rules/far-rules.h"
#include "agent/rules/pairs.h"
#include "agent/rules/tracer.h"
#include "base/text.h"
#include "common/ovs-compat.h"
#include "common/value.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "timeval.h"
#include "util.h"

/* A pair without a connection is traced for once or twice this time. */
#define AGE_MS 30000

static long long int age_at;

/* Returns the finding of 'pair' with its remedy, until the next call.  That
 * leaves room for the words that a refusal puts before it. */
static const char *
explain(const struct pair *pair)
{
    static char text[232];
    const char *remedy = cause_get_words(pair->cause)->remedy;

    if (pair->verdict.value != PATH_VERDICT_DENIED && !pair->cause) {
        return pair->why;
    }
    text_copy(text, pair->why, sizeof text - strlen(remedy) - strlen(" ()"));
    snprintf(strchr(text, '\0'), sizeof text - strlen(text), " (%s)", remedy);
    return text;
}

static enum path_verdict
judge(const struct path_port *src, const uint8_t *src_gid,
      const struct path_port *dst, const uint8_t *dst_gid, const char **whyp)
{
    int i = strcmp(src->name, dst->name) > 0;
    const struct path_port *ports[2];
    const uint8_t *gids[2];
    const char *names[2];
    struct in6_addr addresses[2];

    ports[i] = src;
    ports[!i] = dst;
    gids[i] = src_gid;
    gids[!i] = dst_gid;
    names[i] = src->name;
    names[!i] = dst->name;
    verdict_choose_addresses(ports, gids, addresses);

    struct pair *pair = pairs_lookup(src->bridge, names,
                                     src_gid ? addresses : NULL);
    if (hmap_is_empty(pairs_get_all())) {
        age_at = time_msec() + AGE_MS;
    }
    pair = pair ? pair : pair_create(src->bridge, names, addresses);
    if (!pair) {
        *whyp = "since a port is being removed";
        return PATH_VERDICT_NONE;
    }
    pair_use(pair);
    *whyp = explain(pair);
    return pair->verdict.value;
}

void
rules_init(struct ovsdb_idl *ovs_idl)
{
    tracer_init(ovs_idl);
    registry_set_judge(judge);
}

void
rules_follow_ports(void)
{
    pairs_follow_ports();
}

/* Looking at all connections also shows which pairs are in use. */
void
rules_run(void)
{
    long long int now = time_msec();
    bool ages = now >= age_at && !hmap_is_empty(pairs_get_all());

    tracer_run();
    pairs_end_asking();
    far_rules_send_news();
    if (pairs_take_change() || ages) {
        port_observer->switch_changed();
    }
    if (ages) {
        pairs_age(now - AGE_MS);
        age_at = now + AGE_MS;
    }
}

void
rules_wait(void)
{
    tracer_wait();
    if (!hmap_is_empty(pairs_get_all())) {
        poll_timer_wait_until(MIN(age_at, pairs_end_asking()));
    }
}

void
rules_destroy(void)
{
    struct pair *pair;

    HMAP_FOR_EACH_SAFE (pair, node, pairs_get_all()) {
        pair_destroy(pair);
    }
    tracer_destroy();
}

/* Reports. */

static void
put_address(struct json *json, const char *name, const struct in6_addr *ip)
{
    char text[INET6_ADDRSTRLEN];

    value_format_ip(ip, text);
    json_object_put_string(json, name, text);
}

/* Returns why rules may go unseen on the way from 'port' to 'peer', or NULL.
 */
static const char *
why_partial(const struct port *port, const struct pair_end *peer)
{
    return peer->has_companion ? NULL
           : port->separation.has_rules ? "it has no companion" : NULL;
}

static struct json *
pair_to_json(const struct pair *pair, int own)
{
    static const char *const words[] = {
        [PATH_VERDICT_PASS] = "pass",
        [PATH_VERDICT_DOUBT] = "doubt",
        [PATH_VERDICT_ASKING] = "unknown",
        [PATH_VERDICT_NONE] = "unknown",
        [PATH_VERDICT_DENIED] = "denied",
    };
    const struct port *port = registry_lookup(pair->ends[own].port);
    const struct pair_end *peer = &pair->ends[!own];
    const char *partial = why_partial(port, peer);
    struct json *json = json_object_create();

    json_object_put_string(json, "peer_port", peer->port);
    put_address(json, "address", &pair->ends[own].address);
    put_address(json, "peer_address", &peer->address);
    json_object_put_string(json, "verdict", words[pair->verdict.value]);
    if (pair->why[0]) {
        json_object_put_string(json, "reason", pair->why);
    }
    if (pair->cause) {
        const struct cause_words *cause = cause_get_words(pair->cause);

        json_object_put_string(json, "cause", cause->keyword);
        json_object_put_string(json, "remedy", cause->remedy);
    }
    if (port->policy.ignores_rules) {
        json_object_put(json, "ignored", json_boolean_create(true));
    }
    if (partial) {
        json_object_put_string(json, "partial", partial);
    }
    return json;
}

/* Adds the array "rules" to each of the objects in 'ports', by name, whose
 * port has pairs. */
void
rules_report(const struct shash *ports)
{
    const struct pair *pair;

    HMAP_FOR_EACH (pair, node, pairs_get_all()) {
        for (int i = 0; i < 2; i++) {
            struct json *port = pair->ends[i].host ? NULL
                                : shash_find_data(ports, pair->ends[i].port);
            if (!port) {
                continue;
            }
            if (!shash_find(json_object(port), "rules")) {
                json_object_put(port, "rules", json_array_create_empty());
            }
            json_array_add(shash_find_data(json_object(port), "rules"),
                           pair_to_json(pair, i));
        }
    }
}
