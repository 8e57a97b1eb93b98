/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/channel/channel-private.h"
#include "agent/channel/direct.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-hca.h"
#include "agent/channel/far-stream.h"
#include "agent/channel/native-channel.h"
#include "agent/channel/roce-channel.h"
#include "agent/config/identity.h"
#include "agent/path/path.h"
#include "agent/port/counters-page.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/util/guest-pair.h"
#include "agent/util/history.h"
#include "agent/util/memfd.h"
#include "base/text.h"
#include "hash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "uuid.h"
#include "wire/chan-shm.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_channel);

const struct channel_observer *channel_observer;

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

static uint64_t seqno;
static struct hmap channels_by_id = HMAP_INITIALIZER(&channels_by_id);
static struct hmap channels_by_uuid = HMAP_INITIALIZER(&channels_by_uuid);
static uint32_t last_id;

BUILD_ASSERT_DECL(sizeof(struct uuid) == TICKET_ID_SIZE);

const struct hmap *
channel_get_all(void)
{
    return &channels_by_id;
}

/* Returns a number that grows when a channel opens or ends, or gets another
 * end or path. */
uint64_t
channel_get_seqno(void)
{
    return seqno;
}

void
channel_note_change(void)
{
    seqno++;
}

struct channel *
channel_lookup(uint32_t id)
{
    struct channel *c;

    HMAP_FOR_EACH_WITH_HASH (c, id_node, hash_int(id, 0), &channels_by_id) {
        if (c->id == id) {
            return c;
        }
    }
    return NULL;
}

struct channel *
channel_lookup_uuid(const uint8_t uuid[TICKET_ID_SIZE])
{
    struct channel *c;

    HMAP_FOR_EACH_WITH_HASH (c, uuid_node, hash_bytes(uuid, 16, 0),
                             &channels_by_uuid) {
        if (!memcmp(c->uuid, uuid, TICKET_ID_SIZE)) {
            return c;
        }
    }
    return NULL;
}

/* Have both ends' sessions presented it, or did this agent make it? */
bool
channel_is_complete(const struct channel *c)
{
    return c->far ? far_channel_is_open(c)
           : c->native ? c->ends[0].session != NULL
           : c->ends[0].session && c->ends[1].session;
}

/* Is 'c' what it should be where 'path' was decided?  What a process sends to
 * itself is copied whatever the path. */
bool
channel_suits(const struct channel *c, enum port_path path)
{
    return c->loop ? path != PORT_PATH_NONE : path == c->path;
}

/* May 'c' go on, where 'd' was decided for what is bound to it?  Between hosts
 * nobody is cut off because another path would be better now, or because this
 * one would not be chosen now. */
bool
channel_may_stay(const struct channel *c, const struct path_decision *d)
{
    return channel_suits(c, d->path)
           || (c->far && !d->pinned
               && (d->path == PORT_PATH_TCP || d->path == PORT_PATH_HCA));
}

bool
channel_has_session(const struct channel *c, const struct session *s)
{
    return c->ends[0].session == s || c->ends[1].session == s;
}

/* Returns the side of 's', which is at one end of 'c'; 0 for a loop. */
int
channel_side(const struct channel *c, const struct session *s)
{
    return c->ends[0].session == s ? 0 : 1;
}

/* Returns the complete channel of 'path' between 'a' and 'b', or NULL. */
struct channel *
channel_find(const struct session *a, const struct session *b,
             enum port_path path)
{
    const struct channel_end *end;

    LIST_FOR_EACH (end, node, &a->ends) {
        struct channel *c = end->channel;

        if (!c->far && channel_is_complete(c) && channel_has_session(c, b)
            && c->loop == (a == b) && c->path == path) {
            return c;
        }
    }
    return NULL;
}

/* Limits. */

static bool
is_crowded(const struct port *port)
{
    return port->shm_bytes >= port->options.max_shm / 4;
}

/* Returns the memory of a new lane between 'a' and 'b'.  A large pool is
 * faster for a stream of large messages, and a port's first lanes get one. */
static uint64_t
choose_shm_size(const struct session *a, const struct session *b)
{
    return is_crowded(a->port) || is_crowded(b->port)
           ? CHAN_SMALL_SHM_SIZE : CHAN_SHM_SIZE;
}

static char *
check_shm(const struct port *port, uint64_t shm_size)
{
    if (port->shm_bytes + shm_size > port->options.max_shm) {
        return xasprintf("%s has as much shared memory as its max-shm (%"
                         PRIu64" bytes) allows", port->name,
                         port->options.max_shm);
    }
    return NULL;
}

/* Returns 'problem'.  Stores 'limit' in '*limitp' if neither is NULL. */
static char *
blame(enum channel_limit limit, enum channel_limit *limitp, char *problem)
{
    if (problem && limitp) {
        *limitp = limit;
    }
    return problem;
}

/* Returns NULL, or a malloc()ed sentence if 'port' can have no further channel
 * with 'shm_size' bytes of shared memory.  '*limitp' then gets the cause,
 * unless 'limitp' is NULL. */
char *
channel_check_limits(const struct port *port, uint64_t shm_size,
                     enum channel_limit *limitp)
{
    if (port->n_channels >= port->options.max_channels) {
        return blame(CHANNEL_LIMIT_COUNT, limitp,
                     xasprintf("%s has as many channels as its max-channels (%"
                               PRIu32") allows", port->name,
                               port->options.max_channels));
    }
    return blame(CHANNEL_LIMIT_SHM, limitp, check_shm(port, shm_size));
}

/* The same for a new channel between 's' and 'peer_gid'. */
char *
channel_check_peer(const struct session *s, const uint8_t peer_gid[16],
                   uint64_t shm_size, enum channel_limit *limitp)
{
    return session_has_room(s, peer_gid)
           ? channel_check_limits(s->port, shm_size, limitp)
           : blame(CHANNEL_LIMIT_FLOOD, limitp, xstrdup(CHANNEL_FLOODED));
}

/* Returns what a guest is told of 'limit'.  It names no port. */
const char *
channel_limit_for_guest(enum channel_limit limit)
{
    switch (limit) {
    case CHANNEL_LIMIT_COUNT:
        return PORT_REASON_NO_ROOM "; raise options:max-channels of this port "
               "or the peer's";
    case CHANNEL_LIMIT_SHM:
        return PORT_REASON_NO_ROOM "; raise options:max-shm of this port or "
               "the peer's";
    case CHANNEL_LIMIT_AGENT:
        return PORT_REASON_NO_ROOM "; raise the descriptor or memory limit of "
               "ovs-pvrdmad (LimitNOFILE=)";
    case CHANNEL_LIMIT_FLOOD:
        return CHANNEL_FLOODED;
    case CHANNEL_LIMIT_OTHER:
    default:
        return CHANNEL_NO_ROOM;
    }
}

/* Adds the channel's costs to the port of end 'side', or takes them away.  A
 * channel within one port costs it once. */
void
channel_account(struct channel *c, int side, bool add)
{
    struct session *s = c->ends[side].session;
    struct session *other = c->ends[!side].session;

    if (s && (!other || other->port != s->port || !side)) {
        s->port->n_channels += add ? 1 : -1;
        s->port->shm_bytes += add ? c->shm_size : -c->shm_size;
    }
}

/* Making. */

/* Makes a channel without ends: of path tcp if it has no shared memory. */
struct channel *
channel_alloc(const uint8_t uuid[TICKET_ID_SIZE], uint64_t shm_size)
{
    struct channel *c = xzalloc(sizeof *c);

    do {
        c->id = ++last_id;
    } while (!c->id || channel_lookup(c->id));
    memcpy(c->uuid, uuid, TICKET_ID_SIZE);
    c->path = shm_size ? PORT_PATH_MEMCPY : PORT_PATH_TCP;
    c->n_lanes = 1;
    c->shm_size = shm_size;
    c->since = time_msec();
    c->loop_fd = -1;
    ovs_list_init(&c->wishes);
    c->ends[0].channel = c->ends[1].channel = c;
    hmap_insert(&channels_by_id, &c->id_node, hash_int(c->id, 0));
    hmap_insert(&channels_by_uuid, &c->uuid_node, hash_bytes(uuid, 16, 0));
    return c;
}

/* Puts 's' at end 'side' of 'c'. */
void
channel_set_end(struct channel *c, int side, struct session *s)
{
    channel_note_change();
    c->ends[side].session = s;
    if (!c->loop || !side) {
        ovs_list_push_back(&s->ends, &c->ends[side].node);
    }
}

/* Frees 'c', which nothing is bound to. */
static void
channel_destroy(struct channel *c)
{
    ovs_assert(ovs_list_is_empty(&c->wishes));
    channel_account(c, 0, false);
    channel_account(c, 1, false);
    for (int side = 0; side < 2; side++) {
        if (c->ends[side].session && (!c->loop || !side)) {
            ovs_list_remove(&c->ends[side].node);
        }
    }
    channel_note_change();
    hmap_remove(&channels_by_id, &c->id_node);
    hmap_remove(&channels_by_uuid, &c->uuid_node);
    if (c->loop_fd >= 0) {
        close(c->loop_fd);
    }
    far_channel_uninit(c);
    free(c->hca);
    free(c);
}

/* Makes the ticket of end 'side' of 'c', which is complete. */
void
channel_make_ticket(const struct channel *c, int side,
                    struct port_ticket *ticket)
{
    struct session *s = c->ends[side].session;
    const struct session *peer = c->ends[!side].session;
    const struct port *port = s->port;
    struct ticket_body body = {
        .version = TICKET_VERSION,
        .kind = TICKET_CHANNEL,
        .side = side,
        .path = c->path,
        .loop = c->loop,
        .vlan = port->vlan,
        .generation = registry_get_generation(),
        .namespace_id = port->namespace_id,
        .shm_size = c->shm_size,
        .n_lanes = c->n_lanes,
        .uplink = c->roce_link,
    };

    memcpy(body.port, port->ticket_id, TICKET_ID_SIZE);
    memcpy(body.session, s->ticket_id, TICKET_ID_SIZE);
    if (peer) {
        memcpy(body.peer_port, peer->port->ticket_id, TICKET_ID_SIZE);
        memcpy(body.peer_session, peer->ticket_id, TICKET_ID_SIZE);
    } else if (c->far) {
        far_channel_fill_ticket(c, &body);
    }
    if (c->hca && c->hca->device[0]) {
        body.uplink = host_key_uplink(registry_get_key(), c->hca->device,
                                      c->hca->port);
    }
    memcpy(body.channel, c->uuid, TICKET_ID_SIZE);
    memcpy(body.peer_gid, c->ends[!side].gid, 16);
    s->granted = true;
    ticket_make(registry_get_key(), &body, ticket);
}

/* Tells end 'side' of 'c' of it; 'fds' are 'n_fds', and the caller's. */
void
channel_send(struct channel *c, int side, const int fds[], size_t n_fds)
{
    const struct session *peer = c->ends[!side].session;
    struct port_msg_channel msg = {
        .channel = c->id,
        .path = c->path,
        .side = side,
        .loop = c->loop,
        .size = c->shm_size,
    };

    port_msg_init(&msg.hdr, PORT_MSG_CHANNEL, sizeof msg, 0);
    msg.hdr.flags = far_stream_get_flags(c, 0);
    memcpy(msg.peer_gid, c->ends[!side].gid, 16);
    text_copy(msg.peer_port,
              peer ? peer->port->name : far_channel_get_port(c),
              sizeof msg.peer_port);
    channel_make_ticket(c, side, &msg.ticket);
    c->ends[side].n_lanes = c->n_lanes;
    channel_tell(c, side, &msg.hdr, fds, n_fds);
}

/* Tells end 'side' of 'c' of a lane, with the number, size and generation that
 * 'about' has; 'fd' is the caller's. */
void
channel_send_lane(struct channel *c, int side,
                  const struct port_msg_lane *about, int fd)
{
    struct port_msg_lane msg = *about;

    port_msg_init(&msg.hdr, PORT_MSG_LANE, sizeof msg, 0);
    msg.hdr.flags = far_stream_get_flags(c, msg.lane);
    msg.channel = c->id;
    c->n_lanes = MAX(c->n_lanes, msg.lane + 1);
    c->ends[side].n_lanes = c->n_lanes;
    channel_make_ticket(c, side, &msg.ticket);
    channel_tell(c, side, &msg.hdr, &fd, 1);
}

/* Makes the memory and the doorbell.  Returns 0 or a positive errno. */
static int
make_fds(uint64_t shm_size, int *memfd, int doorbell[2])
{
    int error = memfd_create_sealed("pvrdma-channel", shm_size, memfd);

    if (!error) {
        error = guest_pair_create(doorbell);
        if (error) {
            close(*memfd);
        }
    }
    if (error) {
        VLOG_WARN_RL(&rl, "making a channel: %s", ovs_strerror(error));
    }
    return error;
}

/* Stores in '*cp' the channel of 'path' between 'sessions', which may be one
 * and the same.  If there is none, makes it and sends it to both, to
 * sessions[0] first.  The order is that of their sides, and 'gids' are those
 * that led to it.
 *
 * Returns NULL, or a malloc()ed sentence that says why there is none.
 * '*limitp' then gets the cause, unless 'limitp' is NULL. */
char *
channel_get(struct session *const sessions[2], const uint8_t *const gids[2],
            enum port_path path, struct channel **cp,
            enum channel_limit *limitp)
{
    uint64_t shm_size = path == PORT_PATH_TCP
                        ? 0 : choose_shm_size(sessions[0], sessions[1]);
    int memfd = -1, pair[2];    /* The pair is the doorbell, or the stream. */
    struct uuid uuid;

    *cp = channel_find(sessions[0], sessions[1], path);
    if (*cp) {
        return NULL;
    }
    for (int i = 0; i < 2; i++) {
        char *problem = channel_check_peer(sessions[i], gids[!i], shm_size,
                                           limitp);
        if (problem) {
            return problem;
        }
    }
    int error = (shm_size ? make_fds(shm_size, &memfd, pair)
                 : guest_pair_create(pair));
    if (error) {
        return blame(CHANNEL_LIMIT_AGENT, limitp,
                     xasprintf("the host cannot make a channel: %s",
                               ovs_strerror(error)));
    }

    uuid_generate(&uuid);
    struct channel *c = channel_alloc((const uint8_t *) &uuid, shm_size);
    c->loop = sessions[0] == sessions[1];
    for (int side = 0; side < 2; side++) {
        channel_set_end(c, side, sessions[side]);
        memcpy(c->ends[side].gid, gids[side], 16);
    }
    channel_account(c, 0, true);
    channel_account(c, 1, true);
    for (int side = 0; side < (c->loop ? 1 : 2); side++) {
        const int fds[2] = { memfd, pair[side] };

        channel_send(c, side, shm_size ? fds : &pair[side], shm_size ? 2 : 1);
        close(pair[side]);
    }
    channel_send_peer_gids(c);
    if (shm_size) {
        close(memfd);
    }
    if (c->loop) {
        c->loop_fd = pair[1];
    }
    *cp = c;
    return NULL;
}

/* Adds memory to 'c', which is complete and no loop, and sends it to both
 * ends.  Returns NULL or a malloc()ed sentence that says why there is none. */
static char *
add_lane(struct channel *c)
{
    uint64_t size = choose_shm_size(c->ends[0].session, c->ends[1].session);
    int memfd;

    for (int side = 0; side < 2; side++) {
        char *problem = check_shm(c->ends[side].session->port, size);
        if (problem) {
            return problem;
        }
    }
    int error = memfd_create_sealed("pvrdma-lane", size, &memfd);
    if (error) {
        return xasprintf("the host cannot make a lane: %s",
                         ovs_strerror(error));
    }

    channel_account(c, 0, false);
    channel_account(c, 1, false);
    c->shm_size += size;
    channel_account(c, 0, true);
    channel_account(c, 1, true);
    const struct port_msg_lane about = { .lane = c->n_lanes, .size = size };
    for (int side = 0; side < 2; side++) {
        channel_send_lane(c, side, &about, memfd);
    }
    close(memfd);
    return NULL;
}

/* Gives 'c' the lane that 's' wants.  Returns NULL or a malloc()ed sentence
 * that says why there is none. */
static char *
give_lane(struct channel *c,
          const struct session *s)
{
    int other = !channel_side(c, s);
    const struct session *peer = c->ends[other].session;

    if (c->far) {
        return far_stream_want(c, c->n_lanes);
    } else if (!session_has_room(peer, c->ends[!other].gid)) {
        return xstrdup(CHANNEL_FLOODED);
    } else if (ovs_list_is_empty(&c->wishes) && !c->ends[other].wanted
               && !channel_may_cost(s, peer)) {
        return xasprintf("%s, which did not ask, has no room for what others "
                         "want", peer->port->name);
    }
    return (c->path == PORT_PATH_TCP ? channel_stream_add : add_lane)(c);
}

/* 's' could do with one lane more.  What cannot be had is passed over: the
 * endpoint works without, and may ask again. */
void
channel_handle_want_lane(struct session *s, const struct port_msg_hdr *hdr,
                         int fds[] OVS_UNUSED)
{
    const struct port_msg_want_lane *msg = (const void *) hdr;
    struct channel *c = channel_lookup(msg->channel);

    if (!c || !channel_has_session(c, s)) {
        return;                 /* It may have been revoked just now. */
    }
    if (msg->n_lanes > PORT_CHANNEL_MAX_LANES) {
        session_violation(s, "it says that a channel has %"PRIu32" lanes",
                          msg->n_lanes);
        return;
    }
    if (c->loop || !channel_is_complete(c) || c->path == PORT_PATH_HCA
        || c->native || c->n_lanes >= PORT_CHANNEL_MAX_LANES
        || msg->n_lanes < c->ends[channel_side(c, s)].n_lanes) {
        return;
    }
    char *problem = give_lane(c, s);
    if (problem) {
        VLOG_INFO_RL(&rl, "channel %"PRIu32" gets no further lane: %s", c->id,
                     problem);
        free(problem);
    }
}

/* Does what 'body' says of path and memory fit together? */
static bool
is_path_of(const struct ticket_body *body)
{
    switch (body->path) {
    case PORT_PATH_MEMCPY:
        return body->shm_size != 0;
    case PORT_PATH_TCP:
        return !body->shm_size;
    case PORT_PATH_ROCE:
        return !body->shm_size && !body->loop && !body->side
               && !body->peer_host[0];
    case PORT_PATH_HCA:
        /* Without a host it is one to native endpoints. */
        return !body->shm_size && !body->loop
               && (body->peer_host[0] || !body->side);
    default:
        return false;
    }
}

/* Lists the end of a channel for which 's' presented a ticket that says
 * 'body', already checked against its port.  'flags' are those of RESUME.
 *
 * Returns 0 and stores the channel into '*cp', or a positive errno: EEXIST if
 * somebody is at that end, ENOMEM beyond a limit, EINVAL for what no agent
 * should have written. */
int
channel_resume(struct session *s, const struct ticket_body *body,
               uint16_t flags, struct channel **cp)
{
    struct channel *c = channel_lookup_uuid(body->channel);
    int side = body->side;

    uint8_t n_lanes = MAX(body->n_lanes, 1);

    if (side > 1 || !is_path_of(body)
        || n_lanes > PORT_CHANNEL_MAX_LANES
        || body->shm_size > UINT64_C(1) << 40) {
        return EINVAL;
    }
    if (body->path == PORT_PATH_ROCE && (!s->roce || roce_channel_find(s))) {
        return EEXIST;
    }
    if (c && (c->ends[side].session || c->loop != body->loop
              || c->path != body->path || c->far)) {
        return EEXIST;
    }
    /* A channel within one port costs it once. */
    const struct session *other = c ? c->ends[!side].session : NULL;
    char *problem = (other && other->port == s->port ? NULL
                     : channel_check_limits(s->port, body->shm_size, NULL));
    if (problem) {
        VLOG_INFO("%s", problem);
        free(problem);
        return ENOMEM;
    }
    if (!c) {
        c = channel_alloc(body->channel, body->shm_size);
        c->path = body->path;
        c->loop = body->loop;
        c->resumed = true;
    } else {
        /* The other end is accounted for alone so far. */
        channel_account(c, !side, false);
    }
    /* The agent may have died between telling the one and the other. */
    c->n_lanes = MAX(c->n_lanes, n_lanes);
    c->shm_size = MAX(c->shm_size, body->shm_size);
    c->ends[side].n_lanes = n_lanes;
    channel_set_end(c, side, s);
    memcpy(c->ends[!side].gid, body->peer_gid, 16);
    if (c->path == PORT_PATH_HCA) {
        far_hca_resume(c, body->uplink);
    }
    if (c->loop) {
        channel_set_end(c, !side, s);
    } else if (body->peer_host[0]) {
        far_channel_resume(c, body, flags);
    } else if (c->path == PORT_PATH_HCA) {
        native_resumed(c);
    } else if (c->path == PORT_PATH_ROCE) {
        roce_channel_resumed(c, body->uplink);
    }
    channel_account(c, 0, true);
    channel_account(c, 1, true);
    *cp = c;
    return 0;
}

/* Tells the ends that 'c' is over, for 'guest_reason', to the operator
 * 'reason', unbinds what is bound to it and frees it.  'peer_gone': because
 * one end is no more, not because it must not be. */
void
channel_revoke(struct channel *c, const char *guest_reason,
               const char *reason, bool peer_gone)
{
    struct port_msg_revoke msg = { .channel = c->id };

    port_msg_init(&msg.hdr, PORT_MSG_REVOKE, sizeof msg, 0);
    msg.hdr.flags = peer_gone ? PORT_REVOKE_PEER_GONE : 0;
    text_copy(msg.reason, guest_reason, sizeof msg.reason);
    history_add("channel %"PRIu32" %s%s%s revoked: %s", c->id,
                c->ends[0].session ? c->ends[0].session->port->name
                : c->far ? c->ends[1].session->port->name : "?",
                c->loop ? " loop" : " - ",
                c->loop ? ""
                : c->far ? far_channel_get_port(c)
                : c->native ? "native endpoints"
                : c->ends[1].session ? c->ends[1].session->port->name : "?",
                reason);

    /* Each end counts for both (report/usage.h), while the channel lasts. */
    for (int side = 0; side < 2 && direct_is_allowed(c); side++) {
        counters_page_sample(c->ends[side].session,
                             (struct traffic[N_TRAFFIC]) { { 0 } });
    }
    channel_observer->revoked(c, guest_reason, reason, peer_gone);
    for (int side = 0; side < (c->loop ? 1 : 2); side++) {
        if (c->ends[side].session) {
            channel_tell(c, side, &msg.hdr, NULL, 0);
        }
    }
    channel_destroy(c);
}

/* Revokes all channels of 's', as channel_revoke() does. */
void
channel_revoke_all(struct session *s, const char *reason, bool peer_gone)
{
    while (!ovs_list_is_empty(&s->ends)) {
        struct channel_end *end
            = CONTAINER_OF(ovs_list_front(&s->ends), struct channel_end,
                           node);
        channel_revoke(end->channel, reason, reason, peer_gone);
    }
}

/* Is there still room on 'port' for channels that others want? */
bool
channel_has_room(const struct port *port)
{
    const struct port_options *o = &port->options;

    return (port->n_channels < (o->max_channels + 1) / 2
            && port->shm_bytes < (o->max_shm + 1) / 2);
}

/* Returns how many descriptors 's' has for channels that it neither sends
 * datagrams by nor has connected QPs on. */
static unsigned int
count_unwanted_fds(const struct session *s)
{
    const struct channel_end *end;
    unsigned int n = 0;

    LIST_FOR_EACH (end, node, &s->ends) {
        const struct channel *c = end->channel;

        if (!end->wanted && ovs_list_is_empty(&c->wishes)) {
            /* A doorbell, and one of each lane. */
            n += (c->far ? far_channel_count_fds(c)
                  : (c->path == PORT_PATH_MEMCPY) + c->n_lanes);
        }
    }
    return n;
}

/* Does 's' read, and has it descriptors left for what others want? */
bool
channel_can_take(const struct session *s)
{
    return s->n_queued < SESSION_MAX_BEHIND
           && count_unwanted_fds(s) < CHANNEL_MAX_UNWANTED_FDS;
}

/* May 's' get something more that 'asker', on this host, wants and 's' need
 * not? */
bool
channel_may_cost(const struct session *asker, const struct session *s)
{
    return s->port == asker->port
           || (channel_has_room(s->port) && channel_can_take(s));
}

/* Tells both ends of 'c' by which GIDs the other may send, and whether it may
 * map their memory.  No-op unless both are here. */
void
channel_send_peer_gids(const struct channel *c)
{
    if (!c->ends[0].session || !c->ends[1].session) {
        return;
    }
    for (int side = 0; side < (c->loop ? 1 : 2); side++) {
        const struct port *peer = c->ends[!side].session->port;
        struct port_msg_peer_gids msg = { .channel = c->id,
                                          .n_gids = peer->id.n_gids };

        port_msg_init(&msg.hdr, PORT_MSG_PEER_GIDS, sizeof msg, 0);
        for (size_t i = 0; i < peer->id.n_gids; i++) {
            memcpy(msg.gids[i], peer->id.gids[i], 16);
        }
        identity_sort_gids(&msg);
        channel_tell(c, side, &msg.hdr, NULL, 0);
    }
    direct_tell_channel(c);
}

/* The attributes of 'port' changed: its GIDs or its direct group, perhaps. */
void
channel_port_changed(const struct port *port)
{
    struct channel *c;

    CHANNEL_FOR_EACH_SAFE (c) {
        for (int side = 0; side < 2; side++) {
            const struct session *s = c->ends[side].session;

            if (s && s->port == port) {
                channel_send_peer_gids(c);
                break;
            }
        }
    }
}
