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
#include "agent/channel/far-held.h"
#include "agent/channel/uplink-proof.h"
#include "agent/cluster/dead-hosts.h"
#include "agent/cluster/grace-period.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/remote-ports.h"
#include "agent/config/host-config.h"
#include "agent/config/identity.h"
#include "agent/peer/data-paths.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/active-ports.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "uuid.h"
#include "wire/port-msg-faults.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_channel_msg);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* How long a host may take to say what becomes of the QPs of a port that the
 * database does not know there any more. */
#define GONE_MS 1000

/* The same for a port that follows its VM.  Either of the VM's hosts may say
 * it, after an outage or an agent's restart. */
#define VM_GONE_MS 15000

/* Programs may run on although the cluster takes their host for dead. */
#define DEAD_PATIENCE_MS 1000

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
    return far_stream_is_open(&c->far->streams[0]);
}

/* Does the guest hold a relay's socket instead of the tunnel's? */
bool
far_channel_is_relayed(const struct channel *c)
{
    return c->far && c->far->streams[0].machine.socket == STREAM_RELAYED;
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
        n += c->far->streams[i].machine.state != STREAM_CLOSED;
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
        far_stream_init(c, i);
    }
    far_timers_add(c);
}

/* Makes the record of a channel of 's', which is at side 0 if we drive. */
static struct channel *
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
 * to open it.  Returns as far_channel_get(). */
static char *
far_channel_open(struct session *s, const uint8_t gid[16],
                 const struct far_end *end, enum port_path path,
                 enum channel_limit *limitp)
{
    char *problem = channel_check_peer(s, end->gid, 0, limitp);
    struct uuid uuid;

    if (problem) {
        return problem;
    }
    uuid_generate(&uuid);
    struct channel *c = far_channel_create((const uint8_t *) &uuid, s, gid,
                                           end, true);
    problem = path == PORT_PATH_HCA ? far_hca_init(c) : NULL;
    if (problem) {
        c->far->host[0] = '\0';     /* Nobody needs to be told. */
        channel_revoke(c, "the HCA is not ready", problem, true);
        return problem;
    }
    far_stream_open(c, 0);
    return NULL;
}

/* Finds the open channel of 'path' between 's', by its 'gid', and 'end', and
 * stores it in '*cp'; NULL if there is none yet.  Then it is asked for, and
 * the observer hears when it is open.  A host that does not drive may ask only
 * for path tcp.  Returns NULL, or a malloc()ed sentence that says why there
 * can be none.  If the cause is a limit of this host, '*limitp' gets it,
 * unless 'limitp' is NULL. */
char *
far_channel_get(struct session *s, const uint8_t gid[16],
                const struct far_end *end, enum port_path path,
                struct channel **cp, enum channel_limit *limitp)
{
    struct channel *c = far_channel_find(s, end->host, end->session, path);

    *cp = c && far_channel_is_open(c) ? c : NULL;
    if (c) {
        return NULL;
    } else if (far_channel_drives(end->host)) {
        return far_channel_open(s, gid, end, path, limitp);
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
    if (!far_channel_is_open(c) || !path_is_at(d.dst, far->host, NULL)
        || !d.dst->n_gids) {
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
    channel_tell(c, far_own_side(c), &msg.hdr, NULL, 0);
}

/* After our restart only the database knows at which port the far end of 'c'
 * is, once we have it. */
static void
learn_port(struct channel *c)
{
    struct channel_far *far = c->far;
    struct path_decision d;

    far_channel_decide(c, &d);
    if (path_is_at(d.dst, far->host, NULL)) {
        free(far->port);
        far->port = xstrdup(d.dst->name);
        channel_note_change();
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

/* Tells the endpoint of any 'c' whether the peer's host is lost, unless the
 * endpoint knows. */
void
far_channel_tell_of_host(struct channel *c)
{
    if (!c->far || c->path != PORT_PATH_TCP || !far_channel_is_open(c)) {
        return;
    }

    const char *host = c->far->host;
    bool is_lost = peers_is_lost(host);
    bool is_dead = dead_hosts_contains(host) && !peers_is_up(host);
    struct port_msg_host_lost msg = {
        .channel = c->id,
        .patience_ms = is_lost && is_dead ? DEAD_PATIENCE_MS
                       : is_lost || is_dead ? PORT_PATIENCE_MS : 0,
    };

    if (c->far->patience_ms != msg.patience_ms) {
        c->far->patience_ms = msg.patience_ms;
        port_msg_init(&msg.hdr, PORT_MSG_HOST_LOST, sizeof msg, 0);
        channel_tell(c, far_own_side(c), &msg.hdr, NULL, 0);
    }
}

/* Returns true if 'c', which may be NULL, does not open because it needs a
 * tunnel that stays blocked. */
bool
far_channel_lacks_tunnel(const struct channel *c)
{
    int error = c ? data_paths_get_lasting_error(c->far->host) : 0;

    return error && error != EMSGSIZE && !far_channel_is_open(c)
           && (c->far->streams[0].machine.n_pauses
               || attempt_follows_failure(&c->far->streams[0].attempt));
}

/* Our endpoint has 'c' now. */
void
far_channel_opened(struct channel *c)
{
    channel_note_change();
    tell_gids(c);
    channel_observer->opened(c);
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

/* Replaces the streams to 'host', or with NULL to all hosts, because one end
 * has a new address. */
void
far_channel_replace_streams(const char *host)
{
    struct channel *c;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        if (c->far && c->path == PORT_PATH_TCP && c->far->host[0]
            && (!host || !strcmp(c->far->host, host))) {
            far_stream_replace(c);
        }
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
        far_transport_uninit(c);
        for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
            far_stream_uninit(c, i);
        }
        far_timers_remove(c);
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
    if (d->path != PORT_PATH_NONE && !path_is_at(d->dst, c->far->host, NULL)) {
        d->path = PORT_PATH_NONE;
        d->by_uplinks = false;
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
 * a stream, or will say that it broke.  'flags' are those of RESUME. */
void
far_channel_resume(struct channel *c, const struct ticket_body *body,
                   uint16_t flags)
{
    char host[TICKET_HOST_SIZE];

    ovs_strlcpy(host, body->peer_host, sizeof host);
    add_far(c, host, "", body->peer_session, body->side == 0);
    c->far->awaits_claims = true;
    learn_port(c);
    far_stream_resume(c, flags);
    peers_want(host);
}

/* What another host's agent says of channels. */

/* Returns the channel 'uuid' if it has an end at 'host', or NULL. */
struct channel *
far_channel_lookup_uuid(const char *host, const uint8_t uuid[TICKET_ID_SIZE])
{
    struct channel *c = channel_lookup_uuid(uuid);

    return c && c->far && !strcmp(c->far->host, host) ? c : NULL;
}

/* Returns the channel that 'params' of 'host' is about, if it has an end
 * there, or NULL. */
struct channel *
far_channel_lookup(const char *host, const struct json *params)
{
    uint8_t uuid[TICKET_ID_SIZE];

    far_get_bytes(params, "channel", uuid, sizeof uuid);
    return far_channel_lookup_uuid(host, uuid);
}

/* Tells 'host' to ask again for 'lane' of the channel 'uuid'. */
static void
put_off(const char *host, const uint8_t *uuid, uint32_t lane,
        const char *reason)
{
    struct json *json = json_object_create();

    far_put_bytes(json, "channel", uuid, TICKET_ID_SIZE);
    far_put_number(json, "lane", lane);
    json_object_put_string(json, "reason", reason);
    peers_send(host, "later", json);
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

    ACTIVE_PORT_FOR_EACH (port) {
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
};

/* Fills '*e', which borrows from the others, by what 'host' says in 'params'.
 * Returns NULL, or, a constant, why there can be no such channel. */
static const char *
check_ends(const char *host, const struct json *params, struct ends *e)
{
    const char *bridge = far_get_string(params, "switch");
    uint8_t to[TICKET_ID_SIZE];

    e->far.host = CONST_CAST(char *, host);
    e->far.port = CONST_CAST(char *, far_get_string(params, "from_port"));
    far_get_bytes(params, "from_session", e->far.session, TICKET_ID_SIZE);
    far_get_bytes(params, "to_session", to, sizeof to);
    far_get_gid(params, "from_gid", e->far.gid);
    far_get_gid(params, "to_gid", e->gid);
    e->session = far_find_session(to);
    if (!e->session || strcmp(e->session->port->bridge, bridge)) {
        return "there is no such session";
    }
    if (!port_has_gid(e->session->port, e->gid)) {
        return "the session's port has no such GID";
    }
    return far_held_check(e->session->port, PORT_QP_RC, host, e->far.port,
                          e->far.gid)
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
        c->far->host[0] = '\0';     /* It is told otherwise. */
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
        channel_note_change();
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

    path_decide_qp(registry_get_view(), &e->session->port->path, e->far.gid,
                   PORT_QP_RC, session_why_no_hca(e->session), &d);
    return d.path == PORT_PATH_HCA
           && !uplink_proof_check_ipsec(e->session->port->bridge, e->far.host,
                                        true);
}

/* May 's' get a channel that only the other host wants? */
static bool
has_room(const struct session *s)
{
    return channel_has_room(s->port) && channel_can_take(s);
}

/* Makes our record of the channel that 'host' opens by 'params'.  Returns it,
 * or NULL with the reason in '*reasonp', a constant. */
static struct channel *
accept_channel(const char *host, const struct json *params,
               const uint8_t uuid[TICKET_ID_SIZE], const char **reasonp)
{
    const char *name = far_get_string(params, "path");
    bool hca = name && !strcmp(name, port_path_name(PORT_PATH_HCA));
    enum port_path path = hca ? PORT_PATH_HCA : PORT_PATH_TCP;
    struct ends e;

    *reasonp = check_ends(host, params, &e);
    if (!*reasonp && hca && !may_be_hca(&e)) {
        *reasonp = "the switch has no such path";
    }
    if (*reasonp) {
        return NULL;
    }
    char *problem = channel_check_peer(e.session, e.far.gid, 0, NULL);
    if (problem) {
        VLOG_INFO_RL(&rl, "%s", problem);
        free(problem);
    }
    bool awaits_wish = false;
    if (problem
        || (!has_room(e.session)
            && (far_channel_find(e.session, host, e.far.session, path)
                || !channel_observer->wants(e.session, &e.far, path,
                                            &awaits_wish)))) {
        *reasonp = CHANNEL_NO_ROOM;
        return NULL;
    }
    struct channel *c = far_channel_create(uuid, e.session, e.gid, &e.far,
                                           false);
    c->awaits_wish = awaits_wish;
    return hca ? accept_hca(c, params, reasonp) : c;
}

/* The other host, which does not drive, wants a channel for datagrams. */
void
far_channel_handle_want(const char *host, const struct json *params)
{
    struct ends e;
    const char *reason = check_ends(host, params, &e);

    if (!reason && !far_channel_drives(host)) {
        reason = "the other host drives";
    } else if (!reason && !far_channel_find(e.session, host, e.far.session,
                                            PORT_PATH_TCP)) {
        char *problem = (has_room(e.session)
                         ? far_channel_open(e.session, e.gid, &e.far,
                                            PORT_PATH_TCP, NULL)
                         : xstrdup("others want no more of the port"));
        if (problem) {
            VLOG_INFO_RL(&rl, "%s: no channel for datagrams: %s",
                         e.session->port->name, problem);
            free(problem);
            reason = CHANNEL_NO_ROOM;
        }
    }
    if (reason) {
        struct json *json = json_object_create();

        far_put_bytes(json, "to_session", e.far.session, TICKET_ID_SIZE);
        json_object_put_string(json, "from_session",
                               far_get_string(params, "to_session"));
        json_object_put_string(json, "reason", reason);
        peers_send(host, "unwanted", json);
    }
}

/* May our end of 'c' have one lane more, which the other wants?  It wants it,
 * too, if it sends by 'c'. */
static bool
may_grow(const struct channel *c)
{
    int side = far_own_side(c);

    return session_has_room(far_own_session(c), c->ends[!side].gid)
           && (c->ends[side].wanted || !ovs_list_is_empty(&c->wishes)
               || channel_can_take(far_own_session(c)));
}

/* May our end of 'c' have a stream for 'lane' now? */
static bool
may_have_stream(const struct channel *c, uint32_t lane)
{
    return (far_stream_is_open(&c->far->streams[lane])
            ? far_stream_may_follow(c, lane) : !lane || may_grow(c));
}

void
far_channel_handle_open(const char *host, const struct json *params)
{
    uint8_t uuid[TICKET_ID_SIZE];
    struct channel *c = far_channel_lookup(host, params);
    const char *reason = "the channel is not known";
    uint32_t lane = far_number(params, "lane");
    uint32_t generation = far_number(params, "generation");

    far_get_bytes(params, "channel", uuid, sizeof uuid);
    if (!c && !generation && !channel_lookup_uuid(uuid)) {
        c = accept_channel(host, params, uuid, &reason);
    } else if (!c && (registry_get_age_ms() < REGISTRY_RESUME_MS
                      || far_get_bool(params, "upgrade"))) {
        put_off(host, uuid, lane, "endpoints are coming back");
        return;
    }
    if (!c) {
        refuse(host, uuid, reason, generation != 0);
    } else if (lane && !far_channel_is_open(c)) {
        put_off(host, uuid, lane, "the first lane is missing");
    } else if (c->hca && !c->far->driver) {
        answer_hca(host, c);
    } else if (!may_have_stream(c, lane)) {
        put_off(host, uuid, lane, "no room for another stream");
    } else {
        far_stream_expect(c, lane, generation, params);
    }
}

void
far_channel_handle_opened(struct channel *c, const struct json *params)
{
    if (!c->hca) {
        far_stream_dial(c, far_number(params, "lane"), params);
    } else if (c->far->driver && !far_channel_is_open(c)
               && far_hca_take(c, params)) {
        far_hca_hand_over(c);
        channel_note_change();
        channel_observer->opened(c);
    }
}

/* The other end of 'c' could do with one lane more. */
void
far_channel_handle_want_lane(struct channel *c, const struct json *params)
{
    if (c->far->driver && c->path == PORT_PATH_TCP && far_channel_is_open(c)
        && may_grow(c)) {
        free(far_stream_want(c, far_number(params, "lanes")));
    }
}

static const char *
get_reason(const struct json *params)
{
    const char *reason = far_get_string(params, "reason");
    return reason ? reason : "no reason given";
}

void
far_channel_handle_close(struct channel *c, const struct json *params)
{
    bool peer_gone = far_get_bool(params, "peer_gone");

    if (c->hca && c->n_leaving && !peer_gone) {
        /* Its QPs have left.  Ours have heard so, and may take their time: to
         * have the device taken away now would fail them. */
        c->hca->closed = c->hca->stale = true;
        channel_observer->deserted(c);
        return;
    }
    char *reason = xasprintf("host %s: %s", c->far->host, get_reason(params));

    far_transport_uninit(c);
    c->far->driver = false;     /* It knows: no need to tell it. */
    c->far->host[0] = '\0';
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
    const char *bridge = far_own_session(c)->port->bridge;
    const struct remote_port *port = remote_port_lookup(bridge, far->port);
    const char *name = far->port;
    struct path_decision d = { .dst = NULL };

    if (!port) {                /* It is here now, or its name is unknown. */
        far_channel_decide(c, &d);
        name = d.dst && !name[0] ? d.dst->name : name;
        port = remote_port_lookup(bridge, name);
    }

    bool is_vm = (port || d.dst) && !dead_hosts_contains(far->host)
                 && logical_port_follows_vm(logical_port_lookup(bridge, name));

    if ((port && !strcmp(port->path.host->name, far->host))
        || (!is_vm && (!far->port[0] || !peers_is_up(far->host)
                       || (!port && grace_period_is_open())))) {
        far->gone_at = 0;
        return false;
    }
    if (grace_period_awaits(far->host)) {
        far->gone_at = 0;       /* The database has the port's earlier host. */
        return true;
    }
    if (!far->gone_at) {
        far->gone_at = time_msec() + (is_vm ? VM_GONE_MS : GONE_MS);
        far_timers_wake(c);
    }
    return time_msec() < far->gone_at;
}

/* The other host ends the attempt at a stream. */
void
far_channel_handle_later(struct channel *c, const struct json *params)
{
    far_stream_put_off(c, far_number(params, "lane"), params);
}

/* The other host's endpoint noticed that a stream broke. */
void
far_channel_handle_broken(const char *host, const struct json *params)
{
    struct channel *c = far_channel_lookup(host, params);
    uint8_t uuid[TICKET_ID_SIZE];
    uint32_t lane = far_number(params, "lane");
    uint32_t generation = far_number(params, "generation");

    far_get_bytes(params, "channel", uuid, sizeof uuid);
    if (!c) {
        /* It may have been revoked just now; or its process ended when the
         * other host could not hear of it. */
        if (registry_get_age_ms() >= REGISTRY_RESUME_MS
            && !channel_lookup_uuid(uuid)) {
            refuse(host, uuid, "the channel is not known", true);
        }
    } else {
        if (far_get_bool(params, "current")) {
            /* After its restart it guesses the generation by its clock. */
            generation = MAX(generation, c->generations[lane]);
        }
        far_stream_broken(c, lane, generation);
    }
}
