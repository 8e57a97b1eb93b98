/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_H
#define AGENT_CHANNEL_H 1

/* Channels between sessions.
 * ==========================
 *
 * What joins two endpoints: shared memory and a doorbell, made here and
 * handed over; the agent keeps the record alone.
 * One channel carries all QPs between its two sessions and lives until one of
 * them ends or the switch revokes it.  It has one lane, a piece of memory or a
 * stream, and gets further ones when an end asks: who shares them out among
 * QPs is for the ends to agree on.
 *
 * Place: agent/connect/connect.c makes and binds; agent/handlers.c resumes.
 *
 * Life cycle: channel_get() sends CHANNEL to both ends.  After an agent's
 * restart channel_resume() takes one end's ticket; the channel is complete
 * when both have been presented.  channel_revoke() tells the ends and
 * destroys.
 *
 * Both ends may be one session: then 'loop' is true and its endpoint is told
 * once. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/port/session.h"
#include "agent/util/ticket.h"
#include "openvswitch/compiler.h"
#include "openvswitch/hmap.h"
#include "openvswitch/list.h"

struct far_end;
struct path_decision;
struct port;
struct session;

struct channel_end {
    struct ovs_list node;       /* In session's 'ends'. */
    struct channel *channel;
    struct session *session;    /* NULL: not back since the restart. */
    uint8_t gid[16];            /* The session's, that led here first. */
    uint8_t n_lanes;            /* Highest number it was told of, plus 1. */
    bool wanted;                /* It sends datagrams there itself. */
};

struct channel {
    struct hmap_node id_node;   /* In all channels, by 'id'. */
    struct hmap_node uuid_node; /* In all channels, by 'uuid'. */

    /* Immutable. */
    uint32_t id;                /* Unique in the agent's life. */
    uint8_t uuid[TICKET_ID_SIZE];       /* The same after a restart. */
    enum port_path path;
    bool by_hca;                /* Path tcp: see far-transport.h. */
    bool loop;                  /* Both ends are one session. */
    bool native;                /* Its peers are no ports: native.h. */
    bool resumed;               /* Made by an earlier agent. */
    long long int since;        /* time_msec(). */

    uint8_t n_lanes;            /* 1 ... PORT_CHANNEL_MAX_LANES. */
    uint64_t shm_size;          /* Of all lanes, bytes. */
    uint64_t n_carried;         /* Payload bytes of its connected QPs. */
    struct channel_way {        /* From ends[i], in a direct group... */
        uint64_t sent, received;        /* ...as each end has counted it. */
    } ways[2];
    struct channel_end ends[2];
    struct ovs_list wishes;     /* Bound to it. */
    bool awaits_wish;           /* Another host got it, though room is scarce,
                                 * for a wish, and none was bound to it yet. */
    uint32_t n_leaving;         /* Bound to another one, and not there yet. */
    uint32_t n_claims;          /* Wishes that are resuming on it. */
    /* Path tcp: of each lane's last stream. */
    uint32_t generations[PORT_CHANNEL_MAX_LANES];
    bool broken[PORT_CHANNEL_MAX_LANES];        /* Both ends here: it is to be
                                                 * renewed. */
    struct channel_far *far;    /* The other end, if it is on another host
                                 * (agent/channel/far-channel.h); or NULL. */
    struct channel_hca *hca;    /* Path hca (far-hca.h); or NULL. */
    uint64_t roce_link;         /* Path roce: stands for tap, MAC and MTU. */

    int loop_fd;                /* Loops: keeps the doorbell from looking
                                 * hung up.  -1: none. */
};

/* Returns the path that the bytes of 'c' take. */
static inline enum port_path
channel_get_path(const struct channel *c)
{
    return c->by_hca ? PORT_PATH_HCA : c->path;
}

/* Returns what packets about 'c' for its end 'side' are charged to. */
static inline struct backlog_cause
channel_get_cause(const struct channel *c, int side)
{
    struct backlog_cause cause = backlog_cause_of(c->ends[!side].gid);

    cause.channel = c->id;
    return cause;
}

/* Sends 'msg', which is about 'c', to its end 'side'. */
static inline void
channel_tell(const struct channel *c, int side, const struct port_msg_hdr *msg,
             const int fds[], size_t n_fds)
{
    session_send_for(c->ends[side].session, channel_get_cause(c, side), msg,
                     msg->size, fds, n_fds);
}

/* What has kept a channel from being made. */
enum channel_limit {
    CHANNEL_LIMIT_OTHER,        /* No limit of this host. */
    CHANNEL_LIMIT_COUNT,        /* A port's max-channels. */
    CHANNEL_LIMIT_SHM,          /* A port's max-shm. */
    CHANNEL_LIMIT_AGENT,        /* The agent's descriptors or memory. */
    CHANNEL_LIMIT_FLOOD,        /* The messages that wait for a session. */
};

char *channel_get(struct session *const sessions[2],
                  const uint8_t *const gids[2], enum port_path,
                  struct channel **, enum channel_limit *);
int channel_resume(struct session *, const struct ticket_body *,
                   uint16_t flags, struct channel **);
session_handler channel_handle_want_lane;
session_handler channel_handle_broken;
void channel_stream_catch_up(struct session *);
void channel_stream_run(void);
void channel_stream_wait(void);
void channel_revoke(struct channel *, const char *guest_reason,
                    const char *reason, bool peer_gone);
void channel_revoke_all(struct session *, const char *reason, bool peer_gone);

struct channel *channel_find(const struct session *, const struct session *,
                             enum port_path);
struct channel *channel_lookup_uuid(const uint8_t uuid[TICKET_ID_SIZE]);
bool channel_suits(const struct channel *, enum port_path);
bool channel_may_stay(const struct channel *, const struct path_decision *);
struct channel *channel_lookup(uint32_t id);
bool channel_is_complete(const struct channel *);
bool channel_has_session(const struct channel *, const struct session *);
int channel_side(const struct channel *, const struct session *);
void channel_send_peer_gids(const struct channel *);
void channel_port_changed(const struct port *);

/* Channels that only the other end wants take at most half of a port's
 * channels and shared memory, and this many of a process's descriptors, of
 * which it usually has 1,024.  A process that does not read gets none. */
#define CHANNEL_MAX_UNWANTED_FDS 512
bool channel_has_room(const struct port *);
bool channel_can_take(const struct session *);
bool channel_may_cost(const struct session *asker, const struct session *);

/* How the layers above learn of channels.  No member is NULL. */
struct channel_observer {
    /* Returns whether the session needs a channel to another host's endpoint,
     * which asks for one.  Sets '*awaits_wishp' if a pending QP needs it. */
    bool (*wants)(const struct session *, const struct far_end *,
                  enum port_path, bool *awaits_wishp);

    /* Our endpoint has received a channel to another host. */
    void (*opened)(const struct channel *);

    /* An attempt of far-transport.h has succeeded, ended, or taken long. */
    void (*transport_changed)(const struct channel *);

    /* The other host closed a channel of path hca that our QPs are still
     * leaving.  The callee may revoke it. */
    void (*deserted)(struct channel *);

    /* A channel is about to be destroyed, and its endpoints are told
     * afterward.  The arguments are those of channel_revoke(). */
    void (*revoked)(struct channel *, const char *guest_reason,
                    const char *reason, bool peer_gone);
};

/* Set once, by observers_init(). */
extern const struct channel_observer *channel_observer;

const struct hmap *channel_get_all(void);
uint64_t channel_get_seqno(void);
void channel_note_change(void);
#define CHANNEL_FOR_EACH_SAFE(CHANNEL)                                  \
    HMAP_FOR_EACH_SAFE (CHANNEL, id_node, channel_get_all())

/* Why a channel ends or is refused whose peer has queued too much. */
#define CHANNEL_FLOODED \
    "a program is stopped, or a peer floods it; resume it or end that peer, " \
    "and reconnect"

/* What a guest is told where the limit is not known. */
#define CHANNEL_NO_ROOM \
    PORT_REASON_NO_ROOM "; raise options:max-channels and max-shm of this " \
    "port or the peer's"
const char *channel_limit_for_guest(enum channel_limit);

#endif /* agent/channel/channel.h */
