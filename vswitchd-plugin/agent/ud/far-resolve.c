/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/ud/far-resolve.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-held.h"
#include "agent/connect/far-wish.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/ud/resolve.h"
#include "agent/util/history.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_resolve);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* How long a QP waits for an answer. */
#define WAIT_MS 3000

/* What is not answered yet, the oldest first. */
static struct ovs_list waiting = OVS_LIST_INITIALIZER(&waiting);

static bool
is_waiting(const struct resolve *r)
{
    return !ovs_list_is_empty(&r->wait_node);
}

static void
stop_waiting(struct resolve *r)
{
    if (is_waiting(r)) {
        ovs_list_remove(&r->wait_node);
        ovs_list_init(&r->wait_node);
    }
}

/* 'r' leads to 'c', or, for 'reason', nowhere. */
static void
answer(struct resolve *r, const struct channel *c, const char *reason)
{
    stop_waiting(r);
    if (c) {
        history_add("%s qp 0x%x - %s qp 0x%x of host %s: channel %"PRIu32
                    " (UD)", r->session->port->name, r->qpn, r->far_port,
                    r->peer_qpn, r->far_host, c->id);
    }
    resolve_answer(r->session, r, c, reason);
}

/* 'r' is for no other host, or is about to be freed. */
void
far_resolve_forget(struct resolve *r)
{
    stop_waiting(r);
    free(r->far_host);
    free(r->far_port);
    r->far_host = r->far_port = NULL;
    r->found = false;
}

/* Notes that 'r' is for where 'd' says. */
void
far_resolve_set(struct resolve *r, const struct path_decision *d)
{
    far_resolve_forget(r);
    r->far_host = xstrdup(d->dst->host->name);
    r->far_port = xstrdup(d->dst->name);
}

/* Is what 'r' leads to at 'dst'? */
bool
far_resolve_is_at(const struct resolve *r, const struct path_port *dst)
{
    return dst && dst->host && !dst->host->local
           && !strcmp(dst->host->name, r->far_host)
           && !strcmp(dst->name, r->far_port);
}

/* Asking. */

static void
send_resolve(const struct resolve *r)
{
    const struct port *port = r->session->port;
    struct json *json = json_object_create();

    json_object_put_string(json, "switch", port->bridge);
    json_object_put_string(json, "port", port->name);
    far_put_bytes(json, "session", r->session->ticket_id, TICKET_ID_SIZE);
    far_put_gid(json, "gid", port->id.gids[r->gid_index]);
    far_put_number(json, "qpn", r->qpn);
    far_put_gid(json, "peer_gid", r->peer_gid);
    far_put_number(json, "peer_qpn", r->peer_qpn);
    peers_send(r->far_host, "resolve", json);
}

/* Goes on with 'r', whose other end is found. */
static void
get_channel(struct resolve *r)
{
    const struct far_end end = { r->far_host, r->far_port, r->far_session,
                                 r->peer_gid };
    const struct port *port = r->session->port;
    struct channel *c;

    if (r->gid_index >= port->id.n_gids) {
        answer(r, NULL, "this port has no such GID");
        return;
    }
    char *problem = far_channel_get(r->session, port->id.gids[r->gid_index],
                                    &end, &c);
    if (problem) {
        history_add("%s: no channel for UD: %s", port->name, problem);
        answer(r, NULL, CHANNEL_NO_ROOM);
        free(problem);
    } else if (c) {
        answer(r, c, "");
    }
}

/* Goes on with 'r', whose host is reached. */
static void
go_on(struct resolve *r)
{
    if (r->found) {
        get_channel(r);
    } else if (r->gid_index < r->session->port->id.n_gids) {
        send_resolve(r);
    }
}

/* Asks where 'r' is: 'd' says on which host. */
void
far_resolve_begin(struct resolve *r, const struct path_decision *d)
{
    far_resolve_set(r, d);
    r->deadline = time_msec() + WAIT_MS;
    ovs_list_push_back(&waiting, &r->wait_node);
    peers_want(r->far_host);
    if (peers_is_up(r->far_host)) {
        go_on(r);
    }
}

/* The control connection to 'host' is up. */
void
far_resolve_host_up(const char *host)
{
    struct resolve *r;

    LIST_FOR_EACH_SAFE (r, wait_node, &waiting) {
        if (!strcmp(r->far_host, host)) {
            go_on(r);
        }
    }
}

/* Is 'r' for the other end of 'c'? */
static bool
is_for(const struct resolve *r, const struct channel *c)
{
    return r->found && channel_has_session(c, r->session)
           && !memcmp(r->far_session, far_channel_get_session(c),
                      TICKET_ID_SIZE);
}

/* Does 's' wait for a channel to 'end'? */
bool
far_resolve_wants(const struct session *s, const struct far_end *end)
{
    const struct resolve *r;

    LIST_FOR_EACH (r, wait_node, &waiting) {
        if (r->found && r->session == s && !strcmp(r->far_host, end->host)
            && !memcmp(r->far_session, end->session, TICKET_ID_SIZE)) {
            return true;
        }
    }
    return false;
}

/* 'c' is there. */
void
far_resolve_channel_open(const struct channel *c)
{
    struct resolve *r;

    LIST_FOR_EACH_SAFE (r, wait_node, &waiting) {
        if (is_for(r, c)) {
            answer(r, c, "");
        }
    }
}

/* 'c' is no more, or never was. */
void
far_resolve_channel_gone(const struct channel *c)
{
    struct resolve *r;

    LIST_FOR_EACH_SAFE (r, wait_node, &waiting) {
        if (is_for(r, c)) {
            answer(r, NULL, "no channel to the peer");
        }
    }
}

/* What the other host says. */

/* The reason by which a host refuses a destination. */
#define NO_PATH "the peer's switch has no such path"

static void
handle_resolve(const char *host, const struct json *params)
{
    const char *bridge = far_get_string(params, "switch");
    const char *from = far_get_string(params, "port");
    uint8_t session[TICKET_ID_SIZE], gid[16], peer_gid[16];
    const struct session *target = NULL;
    uint32_t qpn, peer_qpn;
    const char *reason;

    if (!bridge || !from
        || !far_get_bytes(params, "session", session, sizeof session)
        || !far_get_gid(params, "gid", gid)
        || !far_get_number(params, "qpn", 0xffffff, &qpn)
        || !far_get_gid(params, "peer_gid", peer_gid)
        || !far_get_number(params, "peer_qpn", 0xffffff, &peer_qpn)) {
        VLOG_WARN_RL(&rl, "host %s: a resolve that is not understood", host);
        return;
    }
    const struct port *port = far_held_find_port(bridge, from, peer_gid);
    if (!port) {
        reason = "no port has this GID";
    } else if (!far_held_check(port, PORT_QP_UD, host, from, gid)) {
        reason = NO_PATH;
        denials_explain(&(struct denial) {
            .port = port,
            .kind = "UD",
            .peer_gid = gid,
            .from_host = host,
            .attempt = hash_bytes(session, sizeof session,
                                  hash_2words(qpn, peer_qpn)),
        }, PORT_QP_UD, NULL);
    } else {
        target = resolve_find_target(port, peer_qpn);
        reason = "the peer has no such UD QP, or it is in RESET or ERR";
    }

    struct json *json = json_object_create();
    far_put_bytes(json, "session", session, sizeof session);
    far_put_number(json, "qpn", qpn);
    far_put_gid(json, "peer_gid", peer_gid);
    far_put_number(json, "peer_qpn", peer_qpn);
    if (target) {
        far_put_bytes(json, "target", target->ticket_id, TICKET_ID_SIZE);
    } else {
        json_object_put_string(json, "reason", reason);
    }
    peers_send(host, "resolved", json);
}

static void
handle_resolved(const char *host, const struct json *params)
{
    uint8_t session[TICKET_ID_SIZE], target[TICKET_ID_SIZE], peer_gid[16];
    const char *reason = far_get_string(params, "reason");
    bool found = far_get_bytes(params, "target", target, sizeof target);
    uint32_t qpn, peer_qpn;
    struct resolve *r;

    if (!far_get_bytes(params, "session", session, sizeof session)
        || !far_get_number(params, "qpn", 0xffffff, &qpn)
        || !far_get_gid(params, "peer_gid", peer_gid)
        || !far_get_number(params, "peer_qpn", 0xffffff, &peer_qpn)) {
        return;
    }
    LIST_FOR_EACH_SAFE (r, wait_node, &waiting) {
        if (r->qpn != qpn || r->peer_qpn != peer_qpn || r->found
            || strcmp(r->far_host, host)
            || memcmp(r->peer_gid, peer_gid, sizeof peer_gid)
            || memcmp(r->session->ticket_id, session, sizeof session)) {
            continue;
        }
        if (found) {
            memcpy(r->far_session, target, sizeof target);
            r->found = true;
            get_channel(r);
        } else {
            if (nullable_string_is_equal(reason, NO_PATH)) {
                resolve_note_denial(r, "the peer's host refuses it: "
                                    "pvrdma/history there has the reason");
            }
            answer(r, NULL, reason ? reason : "the peer is not there");
        }
    }
}

/* The other host cannot make a channel that we asked for. */
static void
handle_unwanted(const char *host, const struct json *params)
{
    const char *reason = far_get_string(params, "reason");
    uint8_t from[TICKET_ID_SIZE], to[TICKET_ID_SIZE];
    struct resolve *r;

    if (!far_get_bytes(params, "from_session", from, sizeof from)
        || !far_get_bytes(params, "to_session", to, sizeof to)) {
        return;
    }
    LIST_FOR_EACH_SAFE (r, wait_node, &waiting) {
        if (r->found && !strcmp(r->far_host, host)
            && !memcmp(r->far_session, from, sizeof from)
            && !memcmp(r->session->ticket_id, to, sizeof to)) {
            answer(r, NULL, reason ? reason : "no channel to the peer");
        }
    }
}

/* Handles a message about destinations.  Returns false if it is none. */
bool
far_resolve_handle(const char *host, const char *method,
                   const struct json *params)
{
    if (!strcmp(method, "resolve")) {
        handle_resolve(host, params);
    } else if (!strcmp(method, "resolved")) {
        handle_resolved(host, params);
    } else if (!strcmp(method, "unwanted")) {
        handle_unwanted(host, params);
    } else {
        return false;
    }
    return true;
}

/* Running. */

/* Returns what waits for longest, or NULL. */
static struct resolve *
oldest(void)
{
    return ovs_list_is_empty(&waiting) ? NULL
           : CONTAINER_OF(ovs_list_front(&waiting), struct resolve,
                          wait_node);
}

void
far_resolve_run(void)
{
    long long int now = time_msec();
    struct resolve *r;

    while ((r = oldest()) && now >= r->deadline) {
        answer(r, NULL, "the peer's host does not answer");
    }
}

void
far_resolve_wait(void)
{
    const struct resolve *r = oldest();

    if (r) {
        poll_timer_wait_until(r->deadline);
    }
}
