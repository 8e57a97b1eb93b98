/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-channel.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/config/host-config.h"
#include "agent/config/identity.h"
#include "agent/connect/far-binding.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/ud/far-mcast.h"
#include "agent/ud/far-resolve.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"
#include "uuid.h"

/* A channel that was asked for and not opened for so long is given up: the
 * endpoints ask again. */
#define OPEN_MS 10000

static char *own_host;

void
far_channel_set_own_host(const char *name)
{
    free(own_host);
    own_host = xstrdup(name);
}

/* Does this host open the streams to 'host'? */
bool
far_channel_drives(const char *host)
{
    return own_host && strcmp(own_host, host) < 0;
}

int
far_own_side(const struct channel *c)
{
    return c->ends[0].session ? 0 : 1;
}

struct session *
far_own_session(const struct channel *c)
{
    return c->ends[far_own_side(c)].session;
}

bool
far_channel_is_open(const struct channel *c)
{
    return c->far->streams[0].open;
}

/* Does the guest hold a relay's socket instead of the tunnel's? */
bool
far_channel_is_relayed(const struct channel *c)
{
    return c->far && c->far->streams[0].relayed;
}

const char *
far_channel_get_port(const struct channel *c)
{
    return c->far->port;
}

const char *
far_channel_get_host(const struct channel *c)
{
    return c->far ? c->far->host : NULL;
}

const uint8_t *
far_channel_get_session(const struct channel *c)
{
    return c->far->session;
}

/* Returns how many descriptors our endpoint of 'c' has for it, or may get any
 * time now. */
unsigned int
far_channel_count_fds(const struct channel *c)
{
    unsigned int n = 0;

    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        n += c->far->streams[i].open || c->far->streams[i].under_way;
    }
    return n;
}

/* Returns the channel of 'path' of 's' with 'session' of 'host', open or not,
 * or NULL.  One that is given up for another uplink does not count. */
struct channel *
far_channel_find(const struct session *s, const char *host,
                 const uint8_t session[TICKET_ID_SIZE], enum port_path path)
{
    const struct channel_end *end;

    LIST_FOR_EACH (end, node, &s->ends) {
        struct channel *c = end->channel;

        if (c->far && c->path == path && !strcmp(c->far->host, host)
            && !memcmp(c->far->session, session, TICKET_ID_SIZE)
            && !(c->hca && c->hca->stale)) {
            return c;
        }
    }
    return NULL;
}

static void
add_far(struct channel *c, const char *host, const char *port,
        const uint8_t session[TICKET_ID_SIZE], bool driver)
{
    c->far = xzalloc(sizeof *c->far);
    c->far->host = xstrdup(host);
    c->far->port = xstrdup(port);
    memcpy(c->far->session, session, TICKET_ID_SIZE);
    c->far->driver = driver;
    c->far->since = time_msec();
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        far_stream_init(&c->far->streams[i]);
    }
}

/* Makes the record of a channel of 's', which is at side 0 if we drive. */
struct channel *
far_channel_create(const uint8_t uuid[TICKET_ID_SIZE], struct session *s,
       const uint8_t gid[16], const struct far_end *end, bool driver)
{
    struct channel *c = channel_alloc(uuid, 0);
    int side = !driver;

    add_far(c, end->host, end->port, end->session, driver);
    channel_set_end(c, side, s);
    memcpy(c->ends[side].gid, gid, 16);
    memcpy(c->ends[!side].gid, end->gid, 16);
    channel_account(c, side, true);
    return c;
}

/* Asking for channels. */

/* Returns a message about 'c'. */
struct json *
far_channel_about(const struct channel *c)
{
    struct json *json = json_object_create();

    far_put_bytes(json, "channel", c->uuid, sizeof c->uuid);
    return json;
}

static void
put_ends(struct json *json, const struct session *s, const uint8_t gid[16],
         const uint8_t to_session[TICKET_ID_SIZE], const uint8_t to_gid[16])
{
    json_object_put_string(json, "switch", s->port->bridge);
    json_object_put_string(json, "from_port", s->port->name);
    far_put_bytes(json, "from_session", s->ticket_id, TICKET_ID_SIZE);
    far_put_gid(json, "from_gid", gid);
    far_put_bytes(json, "to_session", to_session, TICKET_ID_SIZE);
    far_put_gid(json, "to_gid", to_gid);
}

/* Adds to 'json' what the other agent has to know to open 'c'. */
void
far_channel_put(const struct channel *c, struct json *json)
{
    int side = far_own_side(c);

    put_ends(json, far_own_session(c), c->ends[side].gid, c->far->session,
             c->ends[!side].gid);
    if (c->hca) {
        far_hca_put(c, json);
    }
}

/* Makes a channel of 'path' between 's', by its 'gid', and 'end', and begins
 * to open it.  Returns NULL, or a malloc()ed sentence that says why there is
 * none. */
char *
far_channel_open(struct session *s, const uint8_t gid[16],
                 const struct far_end *end, enum port_path path)
{
    char *problem = channel_check_limits(s->port, 0);
    struct uuid uuid;

    if (problem) {
        return problem;
    }
    uuid_generate(&uuid);
    struct channel *c = far_channel_create((const uint8_t *) &uuid, s, gid,
                                           end, true);
    problem = path == PORT_PATH_HCA ? far_hca_init(c) : NULL;
    if (problem) {
        free(c->far->host);
        c->far->host = xstrdup("");     /* Nobody needs to be told. */
        channel_revoke(c, "the HCA is not ready", problem, true);
        return problem;
    }
    far_stream_ask(c, 0);
    return NULL;
}

/* Finds, for datagrams, the open channel between 's', by its 'gid', and 'end',
 * and stores it in '*cp'; NULL if there is none yet.  Then it is asked for:
 * far_resolve_channel_open() will tell.  Returns NULL, or a malloc()ed
 * sentence that says why there can be none. */
char *
far_channel_get(struct session *s, const uint8_t gid[16],
                const struct far_end *end, struct channel **cp)
{
    struct channel *c = far_channel_find(s, end->host, end->session,
                                         PORT_PATH_TCP);

    *cp = c && far_channel_is_open(c) ? c : NULL;
    if (c) {
        return NULL;
    } else if (far_channel_drives(end->host)) {
        return far_channel_open(s, gid, end, PORT_PATH_TCP);
    }
    struct json *json = json_object_create();
    put_ends(json, s, gid, end->session, end->gid);
    peers_want(end->host);
    return (peers_send(end->host, "want", json) ? NULL
            : xasprintf("host %s is not reached", end->host));
}

/* Who is at the other end. */

/* Tells the endpoint of 'c' by which GIDs the other may send, unless it
 * knows. */
static void
tell_gids(struct channel *c)
{
    struct port_msg_peer_gids msg = { .channel = c->id };
    struct channel_far *far = c->far;
    struct path_decision d;

    far_channel_decide(c, &d);
    if (!far_channel_is_open(c) || !d.dst || !d.dst->host || d.dst->host->local
        || strcmp(d.dst->host->name, far->host) || !d.dst->n_gids) {
        return;
    }
    msg.n_gids = MIN(d.dst->n_gids, PORT_MSG_MAX_GIDS);
    memcpy(msg.gids, d.dst->gids, msg.n_gids * sizeof msg.gids[0]);
    identity_sort_gids(&msg);
    if (msg.n_gids == far->n_gids
        && !memcmp(msg.gids, far->gids, sizeof far->gids)) {
        return;
    }
    far->n_gids = msg.n_gids;
    memcpy(far->gids, msg.gids, sizeof far->gids);
    port_msg_init(&msg.hdr, PORT_MSG_PEER_GIDS, sizeof msg, 0);
    session_send(far_own_session(c), &msg, sizeof msg, NULL, 0);
}

/* After our restart only the database knows at which port the far end of 'c'
 * is, once we have it. */
static void
learn_port(struct channel *c)
{
    struct channel_far *far = c->far;
    struct path_decision d;

    far_channel_decide(c, &d);
    if (d.dst && d.dst->host && !strcmp(d.dst->host->name, far->host)) {
        free(far->port);
        far->port = xstrdup(d.dst->name);
    }
}

/* Other hosts' ports have changed: their GIDs, perhaps. */
void
far_channel_tell_gids(void)
{
    struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        if (c->far && !c->far->port[0]) {
            learn_port(c);
        }
        if (c->far && c->path == PORT_PATH_TCP) {
            tell_gids(c);
        }
    }
}

/* Our endpoint has 'c' now. */
void
far_channel_opened(struct channel *c)
{
    tell_gids(c);
    far_wish_channel_open(c);
    far_move_channel_open(c);
    far_resolve_channel_open(c);
    far_mcast_channel_open(c);
}

/* Ending. */

/* The control connection to 'host' is up again: what broke meanwhile is
 * mended. */
void
far_channel_host_up(const char *host)
{
    struct channel *c;

    far_hca_host_up(host);
    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        if (c->far && !strcmp(c->far->host, host)) {
            far_stream_host_up(c);
        }
    }
}

/* 'c' is about to be destroyed: tells the other host. */
void
far_channel_revoked(struct channel *c, const char *reason, bool peer_gone)
{
    if (c->far) {
        far_resolve_channel_gone(c);
    }
    if (c->far && c->far->host[0] && !(c->hca && c->hca->closed)) {
        struct json *json = far_channel_about(c);

        json_object_put_string(json, "reason", reason);
        json_object_put(json, "peer_gone", json_boolean_create(peer_gone));
        far_binding_send_end(c->far->host, "close", c, json);
    }
}

/* Forgets the duplicates of streams, by which we would end them. */
void
far_channel_let_go(void)
{
    const struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        for (int i = 0; c->far && i < PORT_CHANNEL_MAX_LANES; i++) {
            struct far_stream *s = &c->far->streams[i];

            if (s->fd >= 0) {
                close(s->fd);
                s->fd = -1;
            }
        }
    }
}

void
far_channel_uninit(struct channel *c)
{
    struct channel_far *far = c->far;

    if (far) {
        for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
            far_stream_uninit(&far->streams[i]);
        }
        free(far->host);
        free(far->port);
        free(far);
        c->far = NULL;
    }
}

/* Decides anew for the ports of 'c'. */
void
far_channel_decide(const struct channel *c, struct path_decision *d)
{
    const struct port *port = far_own_session(c)->port;

    path_decide(registry_get_view(), &port->path,
                c->ends[!far_own_side(c)].gid, PORT_QP_RC, d);
    if (d->path != PORT_PATH_NONE
        && (!d->dst || !d->dst->host
            || strcmp(d->dst->host->name, c->far->host))) {
        d->path = PORT_PATH_NONE;
        ovs_strlcpy(d->reason, "the peer's port moved to another host",
                    sizeof d->reason);
        ovs_strlcpy(d->guest_reason, "the peer moved",
                    sizeof d->guest_reason);
    }
}

/* Agents' restarts. */

_Static_assert(TICKET_HOST_SIZE > HOST_CONFIG_NAME_MAX, "names fit");

/* Adds to '*body' what is to be known of the far end of 'c'. */
void
far_channel_fill_ticket(const struct channel *c, struct ticket_body *body)
{
    memcpy(body->peer_session, c->far->session, TICKET_ID_SIZE);
    ovs_strlcpy(body->peer_host, c->far->host, sizeof body->peer_host);
}

/* 'c', whose near end presented the ticket 'body', is far.  Its endpoint has
 * a stream, or will say that it broke; 'tcp': one that is no relay's. */
void
far_channel_resume(struct channel *c, const struct ticket_body *body,
                   bool tcp)
{
    char host[TICKET_HOST_SIZE];

    ovs_strlcpy(host, body->peer_host, sizeof host);
    add_far(c, host, "", body->peer_session, body->side == 0);
    learn_port(c);
    far_stream_resume(c, tcp);
    peers_want(host);
}

/* Running. */

void
far_channel_run(void)
{
    long long int now = time_msec();
    struct channel *c;

    HMAP_FOR_EACH_SAFE (c, id_node, channel_get_all()) {
        struct channel_far *far = c->far;

        if (!far) {
            continue;
        }
        if (c->hca && c->hca->revoke_at && now >= c->hca->revoke_at) {
            const char *problem = far_hca_get_problem(c);

            channel_revoke(c, problem ? problem : "the uplink is gone",
                           "not all QPs have left in time", false);
        } else if (!far_channel_is_open(c) && now >= far->since + OPEN_MS) {
            channel_revoke(c, "the peer's host is not reached",
                           "no stream came about", true);
        } else if (far->gone_at && now >= far->gone_at) {
            channel_revoke(c, "the peer's port is gone",
                           "the peer's port is gone from its host", false);
        } else {
            far_stream_run(c, now);
        }
    }
}

void
far_channel_wait(void)
{
    const struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        const struct channel_far *far = c->far;

        if (!far) {
            continue;
        }
        if (!far_channel_is_open(c)) {
            poll_timer_wait_until(far->since + OPEN_MS);
        }
        if (c->hca && c->hca->revoke_at) {
            poll_timer_wait_until(c->hca->revoke_at);
        }
        if (far->gone_at) {
            poll_timer_wait_until(far->gone_at);
        }
        far_stream_wait(c);
    }
}
