/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/uplink-proof.h"

#include <stdlib.h>

#include "agent/channel/far-timers.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/port/registry.h"
#include "agent/stream/relay-cause.h"
#include "agent/stream/stream-machine.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/history.h"
#include "hash.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "wire/port-msg-transport.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_uplink_proof);

/* What an Ethernet without jumbo frames carries. */
#define ORDINARY_MTU 1024

/* All pairs of two hosts share the delay, so it stays short. */
#define MAX_DOUBLINGS 4
#define CALM_MS 60000

/* Between two attempts of QPs whose delay is over. */
#define RECHECK_MS 2000

static struct shash proofs = SHASH_INITIALIZER(&proofs);

static const struct path_uplink *
find_peer(const char *bridge, const char *name)
{
    const struct remote_host *host = remote_host_lookup(name);

    return host ? path_host_get_uplink(&host->path, bridge) : NULL;
}

static struct uplink_proof *
lookup_or_create(const char *bridge, const char *host)
{
    char *key = xasprintf("%s\n%s", bridge, host);
    struct uplink_proof *p = shash_find_data(&proofs, key);

    if (!p) {
        p = xzalloc(sizeof *p);
        p->bridge = xstrdup(bridge);
        p->host = xstrdup(host);
        shash_add(&proofs, key, p);
    }
    free(key);
    return p;
}

/* Returns NULL unless both hosts have an uplink that is up. */
struct uplink_proof *
uplink_proof_get(const char *bridge, const char *host)
{
    const struct uplink *own = uplinks_get_active(bridge);
    const struct path_uplink *peer = own ? find_peer(bridge, host) : NULL;

    if (!peer) {
        return NULL;
    }

    struct uplink_proof *p = lookup_or_create(bridge, host);
    uint32_t digest = hash_2words(uplink_get_digest(own), peer->digest);

    if (p->digest != digest || !p->since) {
        uint16_t mtu = MIN(own->state.mtu, peer->mtu);

        *p = (struct uplink_proof) {
            .bridge = p->bridge, .host = p->host, .digest = digest,
            .full_mtu = mtu, .mtu = mtu, .since = time_msec(),
            .departures = p->departures,
        };
    }
    return p;
}

enum uplink_proof_state
uplink_proof_get_state(const char *bridge, const char *host)
{
    const struct uplink_proof *p = uplink_proof_get(bridge, host);

    return p ? p->state : UPLINK_PROOF_UNKNOWN;
}

static void
set_state(struct uplink_proof *p, enum uplink_proof_state state)
{
    p->since = time_msec();
    if (p->state != state) {
        p->state = state;

        char *text = uplink_proof_describe(p);
        VLOG_INFO("uplinks to host %s: %s", p->host, text);
        history_add("uplinks to host %s: %s", p->host, text);
        free(text);
        registry_recheck_soon();
    }
}

/* Notes that a probe with a path MTU of 'mtu' has ended with 'error', or 0. */
void
uplink_proof_note(struct uplink_proof *p, int error, uint16_t mtu)
{
    if (p->state != UPLINK_PROOF_PASSED) {
        far_timers_wake_all();  /* Any channel may send the next probe. */
    }
    p->next_probe = time_msec();
    if (!error) {
        p->mtu = mtu;
        p->n_failures = 0;
        set_state(p, UPLINK_PROOF_PASSED);
    } else if (error == PORT_TRANSPORT_SHORT_ONLY && mtu > ORDINARY_MTU) {
        p->mtu = ORDINARY_MTU;
        if (p->state == UPLINK_PROOF_PASSED) {
            set_state(p, UPLINK_PROOF_UNKNOWN);
        }
    } else if (error == PORT_TRANSPORT_SHORT_ONLY
               || error == PORT_TRANSPORT_UNREACHABLE) {
        p->mtu = p->full_mtu;
        p->next_probe += stream_backoff_ms(p->n_failures++);
        set_state(p, UPLINK_PROOF_FAILED);
    }
}

/* A QP has lost its peer on the fabric, so the next one needs a new probe. */
void
uplink_proof_doubt(const char *bridge, const char *host)
{
    struct uplink_proof *p = uplink_proof_get(bridge, host);

    if (p && p->state == UPLINK_PROOF_PASSED) {
        p->mtu = p->full_mtu;
        set_state(p, UPLINK_PROOF_UNKNOWN);
    }
}

static unsigned int
count_departures(const struct uplink_proof *p)
{
    return time_msec() < p->departures.expires_at ? p->departures.n : 0;
}

static void
forget(struct shash_node *node)
{
    struct uplink_proof *p = node->data;

    free(p->bridge);
    free(p->host);
    free(p);
    shash_delete(&proofs, node);
}

/* Forgets the results of uplinks that are down or gone. */
void
uplink_proof_recheck(void)
{
    struct shash_node *node = NULL;

    SHASH_FOR_EACH_SAFE (node, &proofs) {
        struct uplink_proof *p = node->data;

        if (!uplinks_get_active(p->bridge) || !find_peer(p->bridge, p->host)) {
            p->since = 0;
            if (!count_departures(p)) {
                forget(node);
            }
        }
    }
}

void
uplink_proof_clear(void)
{
    while (!shash_is_empty(&proofs)) {
        forget(shash_first(&proofs));
    }
}

/* Returns why IPsec keeps traffic to 'host' off the uplink of 'bridge', or
 * NULL.  Until the operator chooses, only what is 'for_offload' takes the
 * uplink: probes, and the QPs that a policy pins to path hca. */
const char *
uplink_proof_check_ipsec(const char *bridge, const char *host,
                         bool for_offload)
{
    const struct uplink *u = uplinks_get_active(bridge);

    return !u || u->options.bypass_ipsec == SETTING_TRUE
           || (for_offload && u->options.bypass_ipsec != SETTING_FALSE)
           || relay_cause_of_ipsec(host) != RELAY_IPSEC ? NULL
           : "IPsec covers the tunnel, and not the uplink (its "
             "options:bypass-ipsec=true allows that)";
}

/* --- The delay of offloaded QPs --- */

/* A QP to 'host' 'leaves' the adapter, or goes there.  QPs that leave together
 * count once. */
void
uplink_proof_note_move(const char *bridge, const char *host, bool leaves)
{
    struct uplink_proof *p = lookup_or_create(bridge, host);
    unsigned int n = count_departures(p);

    if (!leaves) {
        p->departures.has_returned = true;
    } else if (!n || p->departures.has_returned) {
        p->departures = (struct uplink_departures) {
            .n = n + 1, .expires_at = time_msec() + CALM_MS,
        };
        p->return_at = 0;
    }
}

/* Returns true if the delay is over, which the first call begins.  Either way
 * all paths are decided on again in a while. */
bool
uplink_proof_may_return(struct uplink_proof *p)
{
    long long int now = time_msec();

    if (!p->return_at) {
        unsigned int n = count_departures(p);
        int delay_s = 1 << MIN(n, MAX_DOUBLINGS);

        p->return_at = now + delay_s * 1000LL;
        history_add("QPs to host %s are offloaded when that is possible for "
                    "%d s (left it %u time%s in a row)", p->host, delay_s, n,
                    n == 1 ? "" : "s");
    }
    if (now < p->return_at) {
        p->recheck_at = p->return_at;
    } else if (!p->recheck_at) {
        p->recheck_at = now + RECHECK_MS;
    }
    return now >= p->return_at;
}

void
uplink_proof_run(void)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &proofs) {
        struct uplink_proof *p = node->data;

        if (p->recheck_at && time_msec() >= p->recheck_at) {
            p->recheck_at = 0;
            registry_recheck_soon();
        }
    }
}

void
uplink_proof_wait(void)
{
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, &proofs) {
        const struct uplink_proof *p = node->data;

        if (p->recheck_at) {
            poll_timer_wait_until(p->recheck_at);
        }
    }
}

/* --- Reports --- */

/* Returns a malloc()ed sentence. */
char *
uplink_proof_describe(const struct uplink_proof *p)
{
    if (p->state == UPLINK_PROOF_UNKNOWN) {
        return xstrdup("not probed; the next connection sends a probe");
    }
    if (p->state == UPLINK_PROOF_FAILED) {
        return xstrdup("the last probe did not arrive, so QPs take tcp");
    }
    return p->mtu < p->full_mtu
           ? xasprintf("packets of %u bytes are lost, so the path MTU is %u",
                       p->full_mtu, p->mtu)
           : xasprintf("a probe passed with path MTU %u", p->mtu);
}

static struct json *
report_proof(const struct uplink *u, const struct uplink_proof *p)
{
    static const char *const states[] = { "unknown", "passed", "failed" };
    const char *mismatch = path_compare_fabrics(
        uplink_get_fabric(u), find_peer(p->bridge, p->host)->fabric);
    enum relay_cause ipsec = relay_cause_of_ipsec(p->host);
    struct json *json = json_object_create();

    json_object_put_string(json, "uplink", u->name);
    json_object_put_string(json, "bridge", p->bridge);
    json_object_put_string(json, "host", p->host);
    json_object_put_string(json, "state", mismatch ? "mismatch"
                                                   : states[p->state]);
    json_object_put(json, "text", json_string_create_nocopy(
        mismatch ? xstrdup(mismatch) : uplink_proof_describe(p)));
    json_object_put(json, "since_s",
                    json_integer_create((time_msec() - p->since) / 1000));
    json_object_put(json, "mtu", json_integer_create(p->mtu));
    json_object_put(json, "full_mtu", json_integer_create(p->full_mtu));
    if (ipsec == RELAY_IPSEC_UNKNOWN
        ? u->options.bypass_ipsec != SETTING_TRUE
        : ipsec && u->options.bypass_ipsec == SETTING_AUTO) {
        json_object_put_string(json, "ipsec", ipsec == RELAY_IPSEC
                                              ? "bypassed" : "unknown");
    }
    return json;
}

/* Returns an array with an object for each active uplink and peer host. */
struct json *
uplink_proof_report(void)
{
    struct json *array = json_array_create_empty();
    const struct remote_host *host = NULL;

    for (size_t i = 0; i < uplinks_count(); i++) {
        const struct uplink *u = uplinks_get(i);

        REMOTE_HOST_FOR_EACH (host) {
            const struct uplink_proof *p = uplink_proof_get(u->bridge,
                                                            host->name);

            if (p && u == uplinks_get_active(u->bridge)) {
                json_array_add(array, report_proof(u, p));
            }
        }
    }
    return array;
}
