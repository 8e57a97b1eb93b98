/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/peer-link.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-hosts.h"
#include "common/ovs-compat.h"
#include "coverage.h"
#include "jsonrpc.h"
#include "openvswitch/shash.h"
#include "timeval.h"
#include "util.h"

/* Bytes that a peer may leave unread until he is cut off: he also has answers
 * to what he asks. */
#define MAX_UNREAD (32 << 20)

/* So many of the longest messages stay within what a peer takes as one. */
#define MAX_BATCH 8

COVERAGE_DEFINE(peer_link_write);

/* Returns what to dial, malloc()ed: "ssl:1.2.3.4:7472", "tcp:[fd00::1]:7472".
 */
char *
peer_link_format_target(const char *scheme, const char *ip, uint16_t port)
{
    return xasprintf(strchr(ip, ':') ? "%s:[%s]:%u" : "%s:%s:%u",
                     scheme, ip, port);
}

/* Makes a link of 'stream', which it takes. */
struct peer_link *
peer_link_create(struct stream *stream, bool dialed)
{
    struct peer_link *link = xzalloc(sizeof *link);

    ovs_list_init(&link->member.node);
    link->rpc = jsonrpc_open(stream);
    link->session = jsonrpc_session_open_unreliably(link->rpc, 0);
    link->dialed = dialed;
    link->heard_at = time_msec();
    jsonrpc_session_set_backlog_threshold(link->session, 0, MAX_UNREAD);
    jsonrpc_session_set_probe_interval(link->session, 0);
    return link;
}

/* Closes 'link'; takes NULL. */
void
peer_link_destroy(struct peer_link *link)
{
    if (link) {
        ovs_list_remove(&link->member.node);
        peer_link_flush(link);
        json_destroy(link->inbox);
        jsonrpc_session_close(link->session);
        free(link);
    }
}

static void
write_notification(struct peer_link *link, const char *method,
                   struct json *array)
{
    COVERAGE_INC(peer_link_write);
    jsonrpc_session_send(link->session, jsonrpc_create_notify(method, array));
}

/* Writes what peer_link_send() has gathered. */
void
peer_link_flush(struct peer_link *link)
{
    if (link->outbox) {
        write_notification(link, "batch", link->outbox);
        link->outbox = NULL;
    }
}

/* Sends a notification, at the latest in peer_link_flush(); takes 'params'. */
void
peer_link_send(struct peer_link *link, const char *method,
               struct json *params)
{
    if (!link->outbox) {
        link->outbox = json_array_create_empty();
    }
    json_array_add(link->outbox, json_string_create(method));
    json_array_add(link->outbox, params);
    if (json_array_size(link->outbox) / 2 == MAX_BATCH) {
        peer_link_flush(link);
    }
}

/* Says hello, as host 'own_name'.  The accepting end does so first.  A dialer
 * may have reached another host than it wants, which would give up its good
 * connection for this one. */
void
peer_link_greet(struct peer_link *link, const char *own_name)
{
    struct json *hello = json_object_create();

    json_object_put(hello, "version", json_integer_create(PEERS_VERSION));
    json_object_put(hello, "level", json_integer_create(PEERS_LEVEL));
    json_object_put_string(hello, "host", own_name);
    json_object_put(hello, "clock", json_integer_create(time_wall_msec()));
    json_object_put(hello, "hosts",
                    json_integer_create(remote_hosts_get_digest()));
    json_object_put(hello, "cut_off",
                    json_boolean_create(!cluster_is_connected()));
    write_notification(link, "hello", json_array_create_1(hello));
}

static bool
is_batch(const struct jsonrpc_msg *msg)
{
    if (msg->type != JSONRPC_NOTIFY || strcmp(msg->method, "batch") != 0) {
        return false;
    }

    size_t n = json_array_size(msg->params);
    for (size_t i = 0; i < n; i += 2) {
        if (json_array_at(msg->params, i)->type != JSON_STRING) {
            return false;
        }
    }
    return n && n % 2 == 0;
}

static struct jsonrpc_msg *
take_from_batch(struct peer_link *link)
{
    const struct json *method = json_array_at(link->inbox, link->n_taken++);
    const struct json *params = json_array_at(link->inbox, link->n_taken++);
    struct jsonrpc_msg *msg = jsonrpc_create_notify(
        json_string(method), json_array_create_1(json_clone(params)));

    if (link->n_taken == json_array_size(link->inbox)) {
        json_destroy(link->inbox);
        link->inbox = NULL;
    }
    return msg;
}

/* Returns the next message, or NULL if none is complete. */
struct jsonrpc_msg *
peer_link_receive(struct peer_link *link)
{
    if (link->inbox) {
        return take_from_batch(link);
    }

    struct jsonrpc_msg *msg = jsonrpc_session_recv(link->session);
    if (!msg) {
        return NULL;
    }
    link->n_bytes = jsonrpc_get_received_bytes(link->rpc);
    link->heard_at = time_msec();
    if (!link->greeted || !is_batch(msg)) {
        return msg;
    }
    link->inbox = json_clone(msg->params);
    link->n_taken = 0;
    jsonrpc_msg_destroy(msg);
    return take_from_batch(link);
}

/* Has more than 'max_bytes' come of a message that is not complete?  Probes
 * are not told from it: they may take some bytes a second. */
bool
peer_link_exceeds(const struct peer_link *link, unsigned int max_bytes)
{
    return (jsonrpc_session_is_connected(link->session)
            && jsonrpc_get_received_bytes(link->rpc) - link->n_bytes
               > max_bytes + (time_msec() - link->heard_at) / 10);
}

/* Returns the name of the host that says hello by 'params', or NULL if that is
 * not understood. */
const char *
peer_link_parse_hello(const struct json *params)
{
    const struct json *host = shash_find_data(json_object(params), "host");
    const struct json *version = shash_find_data(json_object(params),
                                                 "version");

    return (host && host->type == JSON_STRING
            && version && version->type == JSON_INTEGER
            && json_integer(version) == PEERS_VERSION
            ? json_string(host) : NULL);
}

/* Returns the object of a notification, or NULL if 'msg' is none. */
const struct json *
peer_link_params(const struct jsonrpc_msg *msg)
{
    const struct json *params = msg->params;

    if (msg->type != JSONRPC_NOTIFY || json_array_size(params) != 1
        || json_array_at(params, 0)->type != JSON_OBJECT) {
        return NULL;
    }
    return json_array_at(params, 0);
}
