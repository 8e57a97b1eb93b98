/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/departure.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/wish.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/port/vm-session.h"
#include "hash.h"
#include "timeval.h"
#include "util.h"

#define MAX_DEPARTURES 65536

struct departure {
    struct hmap_node node;      /* In 'departures', by 'channel'. */
    struct ovs_list age_node;   /* In 'by_age', the oldest first. */
    long long int until;        /* time_msec(). */
    uint8_t channel[TICKET_ID_SIZE];
    char *host;                 /* The peer's. */
    struct json *close;         /* The parameters of "close". */
};

static struct hmap departures = HMAP_INITIALIZER(&departures);
static struct ovs_list by_age = OVS_LIST_INITIALIZER(&by_age);

/* Forgets the expired departures, and the oldest beyond 'n_kept'. */
static void
forget(size_t n_kept)
{
    struct departure *d = NULL;

    LIST_FOR_EACH_SAFE (d, age_node, &by_age) {
        if (hmap_count(&departures) <= n_kept && time_msec() < d->until) {
            break;
        }
        hmap_remove(&departures, &d->node);
        ovs_list_remove(&d->age_node);
        json_destroy(d->close);
        free(d->host);
        free(d);
    }
}

void
departure_clear(void)
{
    forget(0);
}

/* The far channel 'c' ends for 'reason'.  If its VM has left, tells the other
 * host and returns true. */
bool
departure_close(const struct channel *c, const char *reason)
{
    if (c->hca || !c->far->host[0] || !vm_session_leaves(far_own_session(c))) {
        return false;
    }
    forget(MAX_DEPARTURES - 1);

    struct departure *d = xmalloc(sizeof *d);
    d->until = time_msec() + WISH_TRAVEL_MS;
    memcpy(d->channel, c->uuid, sizeof d->channel);
    d->host = xstrdup(c->far->host);
    d->close = far_channel_about(c);
    json_object_put_string(d->close, "reason", reason);
    json_object_put(d->close, "peer_gone", json_boolean_create(true));
    json_object_put(d->close, "travels", json_boolean_create(true));
    hmap_insert(&departures, &d->node, hash_bytes(c->uuid, sizeof c->uuid, 0));
    ovs_list_push_back(&by_age, &d->age_node);
    peers_send(d->host, "close", json_clone(d->close));
    return true;
}

static const struct departure *
lookup(const char *host, const struct json *params)
{
    const struct departure *d = NULL;
    uint8_t uuid[TICKET_ID_SIZE];

    forget(MAX_DEPARTURES);
    if (far_get_bytes(params, "channel", uuid, sizeof uuid)) {
        HMAP_FOR_EACH_WITH_HASH (d, node, hash_bytes(uuid, sizeof uuid, 0),
                                 &departures) {
            if (!memcmp(d->channel, uuid, sizeof uuid)
                && !strcmp(d->host, host)) {
                return d;
            }
        }
    }
    return NULL;
}

/* Answers a message of 'host' and returns true, if the message is about a
 * channel whose VM has left.  A claim gets "await". */
bool
departure_answer(const char *host, const char *method,
                 const struct json *params)
{
    const struct departure *d = lookup(host, params);

    if (d && strcmp(method, "wish") != 0) {
        peers_send(host, "close", json_clone(d->close));
    } else if (d) {
        far_binding_send_await(host, d->channel,
                               far_number(params, "peer_qpn"),
                               far_number(params, "qpn"));
    }
    return d != NULL;
}

void
departure_host_up(const char *host)
{
    const struct departure *d = NULL;

    LIST_FOR_EACH (d, age_node, &by_age) {
        if (time_msec() < d->until && !strcmp(d->host, host)) {
            peers_send(host, "close", json_clone(d->close));
        }
    }
}

/* Handles "close" and "refused".
 *
 * A resumed endpoint presents a channel before the QPs on it, and a REVOKE in
 * between would fail those.  Such a channel stays until the endpoint reports
 * the end of its stream, which brings another "close". */
void
departure_handle_close(struct channel *c, const struct json *params)
{
    struct wish *w = NULL;

    c->far->peer_travels |= !c->hca && far_get_bool(params, "travels");
    if (c->far->peer_travels) {
        HMAP_FOR_EACH (w, node, &far_own_session(c)->wishes) {
            if (wish_apply(w, BINDING_AWAIT, c, NULL) & BINDING_HOLD) {
                registry_recheck_soon();
            }
        }
    }
    if (!c->far->peer_travels || !c->far->awaits_claims
        || time_msec() >= c->far->since + REGISTRY_RESUME_MS) {
        far_channel_handle_close(c, params);
    }
}
