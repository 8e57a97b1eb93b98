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
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/denials.h"
#include "agent/port/session.h"
#include "agent/ud/resolve.h"
#include "agent/util/history.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_resolve);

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
                    " (UD)", r->session->port->name, r->qpn, r->far.port,
                    r->peer_qpn, r->far.host, c->id);
    }
    resolve_answer(r->session, r, c, reason);
}

/* 'r' is for no other host, or is about to be freed. */
void
far_resolve_forget(struct resolve *r)
{
    stop_waiting(r);
    far_end_uninit(&r->far);
    r->found = false;
}

/* Notes that 'r' is for where 'd' says. */
void
far_resolve_set(struct resolve *r, const struct path_decision *d)
{
    far_resolve_forget(r);
    r->far.host = xstrdup(d->dst->host->name);
    r->far.port = xstrdup(d->dst->name);
    memcpy(r->far.gid, r->peer_gid, sizeof r->far.gid);
}

/* Asking. */

static void
send_resolve(const struct resolve *r)
{
    const struct port *port = r->session->port;
    struct json *json = far_end_encode(r->session,
                                       port->id.gids[r->gid_index]);

    json_object_put_string(json, "switch", port->bridge);
    far_put_number(json, "qpn", r->qpn);
    far_put_gid(json, "peer_gid", r->peer_gid);
    far_put_number(json, "peer_qpn", r->peer_qpn);
    peers_send(r->far.host, "resolve", json);
}

/* Goes on with 'r', whose other end is found. */
static void
get_channel(struct resolve *r)
{
    const struct port *port = r->session->port;
    struct channel *c;

    char *problem = far_channel_get(r->session, port->id.gids[r->gid_index],
                                    &r->far, PORT_PATH_TCP, &c, NULL);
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
    if (r->gid_index >= r->session->port->id.n_gids) {
        answer(r, NULL, "this port has no such GID");
    } else if (r->found) {
        get_channel(r);
    } else {
        send_resolve(r);
    }
}

/* Asks where 'r' is: 'd' says on which host. */
void
far_resolve_begin(struct resolve *r, const struct path_decision *d)
{
    far_resolve_set(r, d);
    r->asked_at = time_msec();
    r->deadline = r->asked_at + WAIT_MS;
    ovs_list_push_back(&waiting, &r->wait_node);
    peers_want(r->far.host);
    if (peers_is_up(r->far.host)) {
        go_on(r);
    }
}

/* The control connection to 'host' is up. */
void
far_resolve_host_up(const char *host)
{
    struct resolve *r;

    LIST_FOR_EACH_SAFE (r, wait_node, &waiting) {
        if (!strcmp(r->far.host, host)) {
            go_on(r);
        }
    }
}

/* Is 'r' for the other end of 'c'? */
static bool
is_for(const struct resolve *r, const struct channel *c)
{
    /* A channel that its other host has ended names no host. */
    const char *host = far_channel_get_host(c);

    return r->found && channel_has_session(c, r->session)
           && (!host[0] || !strcmp(r->far.host, host))
           && !memcmp(r->far.session, far_channel_get_session(c),
                      TICKET_ID_SIZE);
}

/* Does 's' wait for a channel to 'end'? */
bool
far_resolve_wants(const struct session *s, const struct far_end *end)
{
    const struct resolve *r;

    LIST_FOR_EACH (r, wait_node, &waiting) {
        if (r->found && r->session == s && !strcmp(r->far.host, end->host)
            && !memcmp(r->far.session, end->session, TICKET_ID_SIZE)) {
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

void
far_resolve_handle_resolve(const char *host, const struct json *params)
{
    const char *bridge = far_get_string(params, "switch");
    const struct session *target = NULL;
    struct far_end from;
    uint8_t peer_gid[16];
    uint32_t qpn = far_number(params, "qpn");
    uint32_t peer_qpn = far_number(params, "peer_qpn");
    const char *reason;

    far_end_decode(&from, host, params);
    far_get_gid(params, "peer_gid", peer_gid);
    const struct port *port = far_held_find_port(bridge, from.port, peer_gid);
    if (!port) {
        reason = "no port has this GID";
    } else if (!far_held_check(port, PORT_QP_UD, host, from.port, from.gid)) {
        reason = NO_PATH;
        denials_explain(&(struct denial) {
            .port = port,
            .kind = "UD",
            .peer_gid = from.gid,
            .from_host = host,
            .attempt = hash_bytes(from.session, sizeof from.session,
                                  hash_2words(qpn, peer_qpn)),
        }, PORT_QP_UD, NULL);
    } else {
        target = resolve_find_target(port, peer_qpn);
        reason = "the peer has no such UD QP, or it is in RESET or ERR";
    }

    struct json *json = json_object_create();
    far_put_bytes(json, "session", from.session, sizeof from.session);
    far_put_number(json, "qpn", qpn);
    far_put_gid(json, "peer_gid", peer_gid);
    far_put_number(json, "peer_qpn", peer_qpn);
    if (target) {
        far_put_bytes(json, "target", target->ticket_id, TICKET_ID_SIZE);
    } else {
        VLOG_DBG("host %s: resolve for %s: %s", host, from.port, reason);
        json_object_put_string(json, "reason", reason);
    }
    peers_send(host, "resolved", json);
}

void
far_resolve_handle_resolved(const char *host, const struct json *params)
{
    uint8_t session[TICKET_ID_SIZE], target[TICKET_ID_SIZE], peer_gid[16];
    const char *reason = far_get_string(params, "reason");
    bool found = far_get_bytes(params, "target", target, sizeof target);
    uint32_t qpn = far_number(params, "qpn");
    uint32_t peer_qpn = far_number(params, "peer_qpn");
    struct resolve *r;

    far_get_bytes(params, "session", session, sizeof session);
    far_get_gid(params, "peer_gid", peer_gid);
    LIST_FOR_EACH_SAFE (r, wait_node, &waiting) {
        if (r->qpn != qpn || r->peer_qpn != peer_qpn || r->found
            || strcmp(r->far.host, host)
            || memcmp(r->peer_gid, peer_gid, sizeof peer_gid)
            || memcmp(r->session->ticket_id, session, sizeof session)) {
            continue;
        }
        if (found) {
            memcpy(r->far.session, target, sizeof target);
            r->found = true;
            go_on(r);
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
void
far_resolve_handle_unwanted(const char *host, const struct json *params)
{
    const char *reason = far_get_string(params, "reason");
    uint8_t from[TICKET_ID_SIZE], to[TICKET_ID_SIZE];
    struct resolve *r;

    far_get_bytes(params, "from_session", from, sizeof from);
    far_get_bytes(params, "to_session", to, sizeof to);
    LIST_FOR_EACH_SAFE (r, wait_node, &waiting) {
        if (r->found && !strcmp(r->far.host, host)
            && !memcmp(r->far.session, from, sizeof from)
            && !memcmp(r->session->ticket_id, to, sizeof to)) {
            answer(r, NULL, reason ? reason : "no channel to the peer");
        }
    }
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
        if (now < r->asked_at + PEER_LOAD_MAX_WAIT_MS
            && (r->found ? peers_makes_streams(r->far.host)
                         : peers_is_behind(r->far.host)
                           || peers_is_connecting(r->far.host))) {
            r->deadline = now + WAIT_MS;
            ovs_list_remove(&r->wait_node);
            ovs_list_push_back(&waiting, &r->wait_node);
        } else {
            answer(r, NULL, "the peer's host does not answer");
        }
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
