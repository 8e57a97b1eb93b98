/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/far-binding.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/connect/connect.h"
#include "agent/connect/wish.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "openvswitch/list.h"
#include "timeval.h"
#include "util.h"

/* Last words. */

/* How long they are kept, and how many. */
#define LAST_WORDS_MS 60000
#define MAX_LAST_WORDS 1000

/* What a host was told of the end of a channel. */
struct last_word {
    struct ovs_list node;       /* In 'last_words', eldest first. */
    long long int until;
    uint8_t channel[TICKET_ID_SIZE];
    char *host;
    const char *method;
    struct json *params;
};

static struct ovs_list last_words = OVS_LIST_INITIALIZER(&last_words);
static size_t n_last_words;

/* Forgets the eldest. */
static void
forget_word(void)
{
    struct last_word *word = CONTAINER_OF(ovs_list_pop_front(&last_words),
                                          struct last_word, node);

    n_last_words--;
    json_destroy(word->params);
    free(word->host);
    free(word);
}

/* Forgets those that are too many, or too old. */
static void
forget_words(void)
{
    while (n_last_words
           && (n_last_words > MAX_LAST_WORDS
               || time_msec() >= CONTAINER_OF(ovs_list_front(&last_words),
                                              struct last_word,
                                              node)->until)) {
        forget_word();
    }
}

/* Tells 'host' of the end of 'c'.  Takes 'params'.  'method' is a constant.
 *
 * Nobody knows whether what is said shortly before a connection is lost
 * arrives.  far_binding_host_up() repeats it. */
void
far_binding_send_end(const char *host, const char *method,
                     const struct channel *c, struct json *params)
{
    struct last_word *word = xzalloc(sizeof *word);

    word->until = time_msec() + LAST_WORDS_MS;
    memcpy(word->channel, c->uuid, sizeof word->channel);
    word->host = xstrdup(host);
    word->method = method;
    word->params = json_clone(params);
    ovs_list_push_back(&last_words, &word->node);
    n_last_words++;
    forget_words();
    peers_send(host, method, params);
}

/* Tells the other host that 'c', which is far, is about to be destroyed. */
void
far_binding_send_close(const struct channel *c, const char *reason,
                       bool peer_gone)
{
    if (c->far->host[0] && !(c->hca && c->hca->closed)) {
        struct json *json = far_channel_about(c);

        json_object_put_string(json, "reason", reason);
        json_object_put(json, "peer_gone", json_boolean_create(peer_gone));
        far_binding_send_end(c->far->host, "close", c, json);
    }
}

/* The control connection to 'host' is up again: repeats what it was told of
 * ends, and still holds.  If it knows, none of its QPs is bound so, either. */
void
far_binding_host_up(const char *host)
{
    const struct last_word *word;

    forget_words();
    LIST_FOR_EACH (word, node, &last_words) {
        if (!strcmp(word->host, host) && !channel_lookup_uuid(word->channel)) {
            peers_send(host, word->method, json_clone(word->params));
        }
    }
}

void
far_binding_clear(void)
{
    while (n_last_words) {
        forget_word();
    }
}

/* Bindings. */

/* Returns what all messages about the binding of our QP 'qpn' to 'peer_qpn' on
 * the channel with 'uuid' say. */
static struct json *
about(const uint8_t uuid[TICKET_ID_SIZE], uint32_t qpn, uint32_t peer_qpn,
      const char *reason)
{
    struct json *json = json_object_create();

    far_put_bytes(json, "channel", uuid, TICKET_ID_SIZE);
    far_put_number(json, "qpn", qpn);
    far_put_number(json, "peer_qpn", peer_qpn);
    json_object_put_string(json, "reason", reason);
    return json;
}

/* Tells the other host of 'c', if it is to hear, something about the binding
 * of 'w' to 'c'. */
void
far_binding_send(const struct wish *w, const char *method,
                 const struct channel *c, const char *reason)
{
    if (!c->far->host[0]) {
        return;
    }

    peers_send(c->far->host, method,
               about(c->uuid, w->qpn, w->peer_qpn, reason));
}

/* Sends "bind" or "bound", for the peer's wish that has 'number'. */
void
far_binding_send_for(const struct wish *w, const char *method,
                     const struct channel *c, uint32_t number)
{
    struct json *json = about(c->uuid, w->qpn, w->peer_qpn, "");

    far_put_number(json, "binding", number);
    peers_send(c->far->host, method, json);
}

/* 'host' says that its QP 'far_qpn' is bound to our 'qpn', which is not, on
 * the channel with 'uuid': that this is over was said, and lost. */
void
far_binding_refute(const char *host, const uint8_t uuid[TICKET_ID_SIZE],
                   uint32_t qpn, uint32_t far_qpn)
{
    /* Shortly after an agent's start the QP may not be back yet. */
    if (far_channel_lookup_uuid(host, uuid)
        && registry_get_age_ms() >= REGISTRY_RESUME_MS) {
        peers_send(host, "unbind", about(uuid, qpn, far_qpn,
                                         "the peer is not bound any more"));
    }
}

/* The same for a 'qpn' that travels.  The channel may be unknown here. */
void
far_binding_send_await(const char *host, const uint8_t uuid[TICKET_ID_SIZE],
                       uint32_t qpn, uint32_t far_qpn)
{
    peers_send(host, "await", about(uuid, qpn, far_qpn, WISH_MIGRATES));
}

/* Returns our wish that 'params', a message about a binding to 'c', means, or
 * NULL. */
struct wish *
far_binding_find(const struct channel *c, const struct json *params)
{
    struct wish *w = connect_lookup(far_own_session(c),
                                    far_number(params, "peer_qpn"));

    return far_channel_is_open(c) && w
           && w->peer_qpn == far_number(params, "qpn")
           && (w->binding.channel == c->id
               || nullable_string_is_equal(w->far_host, c->far->host))
           ? w : NULL;
}
