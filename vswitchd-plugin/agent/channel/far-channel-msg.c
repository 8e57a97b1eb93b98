/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What another host's agent says of channels. */

#include <config.h>

#include "agent/channel/far-channel-private.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-hca.h"
#include "agent/channel/far-held.h"
#include "agent/cluster/remote-ports.h"
#include "agent/connect/far-move.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/wish.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/ud/far-mcast.h"
#include "agent/ud/far-resolve.h"
#include "agent/ud/resolve.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_channel_msg);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* How long a host may take to say what becomes of the QPs of a port that the
 * database does not know there any more. */
#define GONE_MS 1000

/* Returns the channel that 'params' of 'host' is about, if it has an end
 * there, or NULL. */
static struct channel *
find_channel(const char *host, const struct json *params,
             uint8_t uuid[TICKET_ID_SIZE])
{
    struct channel *c;

    if (!far_get_bytes(params, "channel", uuid, TICKET_ID_SIZE)) {
        return NULL;
    }
    c = channel_lookup_uuid(uuid);
    return c && c->far && !strcmp(c->far->host, host) ? c : NULL;
}

static void
reply(const char *host, const char *method, const uint8_t *uuid,
      uint32_t lane, const char *reason)
{
    struct json *json = json_object_create();

    far_put_bytes(json, "channel", uuid, TICKET_ID_SIZE);
    far_put_number(json, "lane", lane);
    json_object_put_string(json, "reason", reason);
    peers_send(host, method, json);
}

/* Refuses the channel 'uuid', for 'reason'; 'peer_gone': the process at our
 * end is no more. */
static void
refuse(const char *host, const uint8_t *uuid, const char *reason,
       bool peer_gone)
{
    struct json *json = json_object_create();

    far_put_bytes(json, "channel", uuid, TICKET_ID_SIZE);
    json_object_put_string(json, "reason", reason);
    json_object_put(json, "peer_gone", json_boolean_create(peer_gone));
    peers_send(host, "refused", json);
}

/* Returns the session of this host that tickets call 'id', or NULL. */
struct session *
far_find_session(const uint8_t id[TICKET_ID_SIZE])
{
    const struct port *port;

    REGISTRY_FOR_EACH_PORT (port) {
        struct session *s;

        LIST_FOR_EACH (s, node, &port->sessions) {
            if (s->greeted && !s->dead
                && !memcmp(s->ticket_id, id, TICKET_ID_SIZE)) {
                return s;
            }
        }
    }
    return NULL;
}

/* The two ends of a channel that another host asks for. */
struct ends {
    struct session *session;    /* Ours... */
    uint8_t gid[16];            /* ...which is led to by this. */
    struct far_end far;         /* The other host's. */
    uint8_t far_session[TICKET_ID_SIZE];
    uint8_t far_gid[16];
};

/* Fills '*e', which borrows from the others, by what 'host' says in 'params'.
 * Returns NULL, or, a constant, why there can be no such channel. */
static const char *
check_ends(const char *host, const struct json *params, struct ends *e)
{
    const char *bridge = far_get_string(params, "switch");
    uint8_t to[TICKET_ID_SIZE];

    e->far = (struct far_end) {
        .host = host, .port = far_get_string(params, "from_port"),
        .session = e->far_session, .gid = e->far_gid,
    };
    if (!bridge || !e->far.port
        || !far_get_bytes(params, "from_session", e->far_session,
                          sizeof e->far_session)
        || !far_get_bytes(params, "to_session", to, sizeof to)
        || !far_get_gid(params, "from_gid", e->far_gid)
        || !far_get_gid(params, "to_gid", e->gid)) {
        return "the request is not understood";
    }
    e->session = far_find_session(to);
    if (!e->session || strcmp(e->session->port->bridge, bridge)) {
        return "there is no such session";
    }
    return far_held_check(e->session->port, PORT_QP_RC, host, e->far.port,
                          e->far_gid)
           ? NULL : "the switch has no such path";
}

/* Makes 'c', a new one, one of path hca, as 'params' have it.  Returns it; or
 * NULL, and it is no more, with the reason in '*reasonp', a constant. */
static struct channel *
accept_hca(struct channel *c, const struct json *params,
           const char **reasonp)
{
    char *problem = far_hca_init(c);

    if (problem || !far_hca_take(c, params)) {
        *reasonp = problem ? "the uplink is not ready"
                   : "the request is not understood";
        VLOG_INFO_RL(&rl, "host %s: no channel: %s", c->far->host,
                     problem ? problem : *reasonp);
        free(problem);
        free(c->far->host);
        c->far->host = xstrdup("");     /* It is told otherwise. */
        channel_revoke(c, *reasonp, *reasonp, true);
        return NULL;
    }
    return c;
}

/* Tells 'host' of our uplink for 'c', which it opened, and our endpoint of
 * both, if it does not know yet. */
static void
answer_hca(const char *host, struct channel *c)
{
    struct json *json = far_channel_about(c);

    if (!far_channel_is_open(c)) {
        far_hca_hand_over(c);
    }
    far_put_number(json, "lane", 0);
    far_put_number(json, "generation", 0);
    far_hca_put(c, json);
    peers_send(host, "opened", json);
}

/* May 'e' be joined by path hca, as the other host asks? */
static bool
may_be_hca(const struct ends *e)
{
    struct path_decision d;

    path_decide_qp(registry_get_view(), &e->session->port->path, e->far_gid,
                   PORT_QP_RC, session_why_no_hca(e->session), &d);
    return d.path == PORT_PATH_HCA;
}

/* Does our end of 'e' want a channel of 'path', too?  It may want one for each
 * of its QPs that name the other port and have none, and one for datagrams.
 * Stores in '*awaits_wish' whether it is for such a QP: then it counts until
 * one is bound to it. */
static bool
is_wanted(const struct ends *e, enum port_path path, bool *awaits_wish)
{
    const struct far_end *far = &e->far;
    const struct channel_end *end;
    const struct wish *w;
    long int n = 0;

    if (far_channel_find(e->session, far->host, far->session, path)) {
        return false;
    }
    if (far_resolve_wants(e->session, far)
        || far_mcast_wants(e->session, far)) {
        return true;
    }
    HMAP_FOR_EACH (w, node, &e->session->wishes) {
        if (!w->far_host || strcmp(w->far_host, far->host)
            || strcmp(w->far_port, far->port)) {
            continue;
        }
        if (w->state == WISH_BOUND && w->channel->far
            && !memcmp(w->channel->far->session, far->session,
                       TICKET_ID_SIZE)) {
            return true;        /* It is to change its path. */
        }
        n += w->state == WISH_PENDING;
    }
    LIST_FOR_EACH (end, node, &e->session->ends) {
        const struct channel *c = end->channel;

        n -= (c->awaits_wish && c->path == path
              && !strcmp(c->far->host, far->host)
              && !strcmp(c->far->port, far->port));
    }
    *awaits_wish = n > 0;
    return n > 0;
}

/* May 's' get a channel that only the other host wants? */
static bool
has_room(const struct session *s)
{
    return resolve_has_room(s->port) && resolve_can_take(s);
}

/* Makes our record of the channel that 'host' opens by 'params'.  Returns it,
 * or NULL with the reason in '*reasonp', a constant. */
static struct channel *
accept_channel(const char *host, const struct json *params,
               const uint8_t uuid[TICKET_ID_SIZE], const char **reasonp)
{
    const char *path = far_get_string(params, "path");
    bool hca = path && !strcmp(path, port_path_name(PORT_PATH_HCA));
    struct ends e;

    *reasonp = check_ends(host, params, &e);
    if (!*reasonp && hca && !may_be_hca(&e)) {
        *reasonp = "the switch has no such path";
    }
    if (*reasonp) {
        return NULL;
    }
    char *problem = channel_check_limits(e.session->port, 0);
    if (problem) {
        VLOG_INFO_RL(&rl, "%s", problem);
        free(problem);
    }
    bool awaits_wish = false;
    if (problem
        || (!has_room(e.session)
            && !is_wanted(&e, hca ? PORT_PATH_HCA : PORT_PATH_TCP,
                          &awaits_wish))) {
        *reasonp = CHANNEL_NO_ROOM;
        return NULL;
    }
    struct channel *c = far_channel_create(uuid, e.session, e.gid, &e.far,
                                           false);
    c->awaits_wish = awaits_wish;
    return hca ? accept_hca(c, params, reasonp) : c;
}

/* The other host, which does not drive, wants a channel for datagrams. */
static void
handle_want(const char *host, const struct json *params)
{
    struct ends e;
    const char *reason = check_ends(host, params, &e);

    if (!reason && !far_channel_drives(host)) {
        reason = "the other host drives";
    } else if (!reason && !far_channel_find(e.session, host, e.far.session,
                                            PORT_PATH_TCP)) {
        char *problem = (has_room(e.session)
                         ? far_channel_open(e.session, e.gid, &e.far,
                                            PORT_PATH_TCP)
                         : xstrdup("others want no more of the port"));
        if (problem) {
            VLOG_INFO_RL(&rl, "%s: no channel for datagrams: %s",
                         e.session->port->name, problem);
            free(problem);
            reason = CHANNEL_NO_ROOM;
        }
    }
    if (reason) {
        uint8_t from[TICKET_ID_SIZE], to[TICKET_ID_SIZE];

        if (far_get_bytes(params, "from_session", from, sizeof from)
            && far_get_bytes(params, "to_session", to, sizeof to)) {
            struct json *json = json_object_create();

            far_put_bytes(json, "to_session", from, sizeof from);
            far_put_bytes(json, "from_session", to, sizeof to);
            json_object_put_string(json, "reason", reason);
            peers_send(host, "unwanted", json);
        }
    }
}

static bool
get_lane(const struct json *params, uint32_t *lane)
{
    return far_get_number(params, "lane", PORT_CHANNEL_MAX_LANES - 1, lane);
}

/* May our end of 'c' have one lane more, which the other wants?  It wants it,
 * too, if it sends by 'c'. */
static bool
may_grow(const struct channel *c)
{
    return (c->ends[far_own_side(c)].wanted || !ovs_list_is_empty(&c->wishes)
            || resolve_can_take(far_own_session(c)));
}

/* May our end of 'c' have a stream for 'lane' now? */
static bool
may_have_stream(const struct channel *c, uint32_t lane)
{
    return (c->far->streams[lane].open ? far_stream_may_follow(c, lane)
            : !lane || may_grow(c));
}

static void
handle_open(const char *host, const struct json *params)
{
    uint8_t uuid[TICKET_ID_SIZE];
    struct channel *c = find_channel(host, params, uuid);
    const char *reason = "the channel is not known";
    uint32_t lane, generation;

    if (!far_get_bytes(params, "channel", uuid, sizeof uuid)
        || !get_lane(params, &lane)
        || !far_get_number(params, "generation", UINT32_MAX, &generation)) {
        return;
    }
    if (!c && !generation && !channel_lookup_uuid(uuid)) {
        c = accept_channel(host, params, uuid, &reason);
    } else if (!c && registry_get_age_ms() < REGISTRY_RESUME_MS) {
        reply(host, "later", uuid, lane, "endpoints are coming back");
        return;
    }
    if (!c) {
        refuse(host, uuid, reason, generation != 0);
    } else if (lane && !far_channel_is_open(c)) {
        reply(host, "later", uuid, lane, "the first lane is missing");
    } else if (c->hca && !c->far->driver) {
        answer_hca(host, c);
    } else if (!may_have_stream(c, lane)) {
        reply(host, "later", uuid, lane, "no room for another stream");
    } else {
        far_stream_expect(c, lane, generation);
    }
}

static void
handle_opened(struct channel *c, uint32_t lane, const struct json *params)
{
    if (!c->hca) {
        far_stream_dial(c, lane, params);
    } else if (c->far->driver && !far_channel_is_open(c)
               && far_hca_take(c, params)) {
        far_hca_hand_over(c);
        far_wish_channel_open(c);
        far_move_channel_open(c);
    }
}

/* The other end of 'c' could do with one lane more. */
static void
handle_want_lane(struct channel *c, const struct json *params)
{
    uint32_t n_lanes;

    if (c->far->driver && c->path == PORT_PATH_TCP && far_channel_is_open(c)
        && may_grow(c)
        && far_get_number(params, "lanes", PORT_CHANNEL_MAX_LANES,
                          &n_lanes)) {
        free(far_stream_want(c, n_lanes));
    }
}

static const char *
get_reason(const struct json *params)
{
    const char *reason = far_get_string(params, "reason");
    return reason ? reason : "no reason given";
}

static void
handle_close(const char *host, struct channel *c, const struct json *params)
{
    bool peer_gone = far_get_bool(params, "peer_gone");

    if (c->hca && c->n_leaving && !peer_gone) {
        /* Its QPs have left.  Ours have heard so, and may take their time: to
         * have the device taken away now would fail them. */
        c->hca->closed = c->hca->stale = true;
        far_move_recheck(c);
        return;
    }
    char *reason = xasprintf("host %s: %s", host, get_reason(params));

    c->far->driver = false;     /* It knows: no need to tell it. */
    free(c->far->host);
    c->far->host = xstrdup("");
    channel_revoke(c, !strcmp(get_reason(params), PORT_REASON_PEER_FULL)
                   ? PORT_REASON_PEER_FULL
                   : port_reason_is_limit(get_reason(params)) ? CHANNEL_NO_ROOM
                   : peer_gone ? "the peer's session ended"
                   : "the peer's switch closed the channel", reason,
                   peer_gone);
    free(reason);
}

/* Does the database not know the port at the far end of 'c' on its host any
 * more?  That host, where it is reached, says itself what is to become of the
 * port's QPs, which may go on elsewhere; but the database may be faster.
 * Returns true if it is to be waited for. */
bool
far_channel_awaits(struct channel *c)
{
    struct channel_far *far = c->far;
    const struct remote_port *port
        = remote_port_lookup(far_own_session(c)->port->bridge, far->port);

    if ((port && !strcmp(port->path.host->name, far->host))
        || !far->port[0] || !peers_is_up(far->host)) {
        far->gone_at = 0;
        return false;
    }
    far->gone_at = far->gone_at ? far->gone_at : time_msec() + GONE_MS;
    return time_msec() < far->gone_at;
}

/* Handles a message about channels.  Returns false if it is none. */
bool
far_channel_handle(const char *host, const char *method,
                   const struct json *params)
{
    static const char *const others[] = { "opened", "refused", "later",
                                          "broken", "close", "want-lane" };
    uint8_t uuid[TICKET_ID_SIZE];
    bool ours = !strcmp(method, "open") || !strcmp(method, "want");

    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        ours = ours || !strcmp(method, others[i]);
    }
    if (!ours) {
        return false;
    }
    if (!strcmp(method, "open")) {
        handle_open(host, params);
        return true;
    } else if (!strcmp(method, "want")) {
        handle_want(host, params);
        return true;
    }
    struct channel *c = find_channel(host, params, uuid);
    uint32_t lane, generation;
    if (!c) {
        /* It may have been revoked just now; or its process ended when the
         * other host could not hear of it. */
        if (!strcmp(method, "broken")
            && registry_get_age_ms() >= REGISTRY_RESUME_MS
            && far_get_bytes(params, "channel", uuid, sizeof uuid)
            && !channel_lookup_uuid(uuid)) {
            refuse(host, uuid, "the channel is not known", true);
        }
        return true;
    }
    if (!strcmp(method, "refused") || !strcmp(method, "close")) {
        handle_close(host, c, params);
    } else if (!strcmp(method, "want-lane")) {
        handle_want_lane(c, params);
    } else if (!get_lane(params, &lane)) {
        return true;
    } else if (!strcmp(method, "opened")) {
        handle_opened(c, lane, params);
    } else if (!strcmp(method, "later")) {
        if (c->far->driver && c->far->streams[lane].under_way) {
            far_stream_retry_later(c, lane);
        }
    } else if (far_get_number(params, "generation", UINT32_MAX,
                              &generation)) {
        far_stream_broken(c, lane, generation);
    }
    return true;
}
