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
 * Life cycle: channel_create() sends CHANNEL to both ends.  After an agent's
 * restart channel_resume() takes one end's ticket; the channel is complete
 * when both have been presented.  channel_revoke() tells the ends and
 * destroys.
 *
 * Both ends may be one session: then 'loop' is true and its endpoint is told
 * once. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/util/ticket.h"
#include "openvswitch/compiler.h"
#include "openvswitch/hmap.h"
#include "openvswitch/list.h"

struct path_decision;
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
    bool loop;                  /* Both ends are one session. */
    bool native;                /* Its peers are no ports: native.h. */
    bool resumed;               /* Made by an earlier agent. */
    long long int since;        /* time_msec(). */

    uint8_t n_lanes;            /* 1 ... PORT_CHANNEL_MAX_LANES. */
    uint64_t shm_size;          /* Of all lanes, bytes. */
    uint64_t n_carried;         /* Payload bytes of its connected QPs. */
    struct channel_end ends[2];
    struct ovs_list wishes;     /* Bound to it. */
    bool awaits_wish;           /* Another host got it, though room is scarce,
                                 * for a wish, and none was bound to it yet. */
    uint32_t n_leaving;         /* Bound to another one, and not there yet. */
    /* Path tcp: of each lane's last stream. */
    uint32_t generations[PORT_CHANNEL_MAX_LANES];
    bool broken[PORT_CHANNEL_MAX_LANES];        /* Both ends here: it is to be
                                                 * renewed. */
    struct channel_far *far;    /* The other end, if it is on another host
                                 * (agent/channel/far-channel.h); or NULL. */
    struct channel_hca *hca;    /* Path hca (far-hca.h); or NULL. */

    int loop_fd;                /* Loops: keeps the doorbell from looking
                                 * hung up.  -1: none. */
};

char *channel_create(const struct host_key *, uint64_t generation,
                     struct session *const sessions[2],
                     const uint8_t *const gids[2], struct channel **);
char *channel_create_stream(const struct host_key *, uint64_t generation,
                            struct session *const sessions[2],
                            const uint8_t *const gids[2], struct channel **);
int channel_resume(struct session *, const struct ticket_body *, bool tcp,
                   struct channel **);
void channel_handle_want_lane(const struct host_key *, uint64_t generation,
                              struct session *,
                              const struct port_msg_want_lane *);
void channel_handle_broken(struct session *, const struct port_msg_broken *);
void channel_stream_catch_up(struct session *);
void channel_stream_run(void);
void channel_stream_wait(void);
void channel_revoke(struct channel *, const char *guest_reason,
                    const char *reason, bool peer_gone);
void channel_revoke_all(struct session *, const char *reason);

struct channel *channel_find(const struct session *, const struct session *,
                             enum port_path);
struct channel *channel_lookup_uuid(const uint8_t uuid[TICKET_ID_SIZE]);
bool channel_suits(const struct channel *, enum port_path);
bool channel_may_stay(const struct channel *, const struct path_decision *);
struct channel *channel_lookup(uint32_t id);
bool channel_is_complete(const struct channel *);
bool channel_has_session(const struct channel *, const struct session *);
int channel_side(const struct channel *, const struct session *);

const struct hmap *channel_get_all(void);
#define CHANNEL_FOR_EACH_SAFE(CHANNEL)                                  \
    HMAP_FOR_EACH_SAFE (CHANNEL, id_node, channel_get_all())

/* What a guest is told where the limit is not known. */
#define CHANNEL_NO_ROOM \
    PORT_REASON_NO_ROOM "; raise options:max-channels and max-shm of this " \
    "port or the peer's"
const char *channel_problem_for_guest(const char *problem);

#endif /* agent/channel/channel.h */
