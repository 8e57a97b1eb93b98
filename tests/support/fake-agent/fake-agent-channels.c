/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake agent's channels: how they begin, grow and end. */

#include "support/fake-agent/fake-agent-private.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "wire/chan-shm.h"

/* Makes sealed memory of 'size' bytes.  Returns the descriptor. */
int
fake_memory(size_t size)
{
    int fd = memfd_create("pvrdma-test", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (fd < 0 || ftruncate(fd, size)
        || fcntl(fd, F_ADD_SEALS,
                 F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)) {
        perror("memfd");
        abort();
    }
    return fd;
}

/* Makes a ticket that says '*body'. */
void
fake_make_ticket(struct port_ticket *ticket, const struct fake_ticket *body)
{
    memset(ticket, 0, sizeof *ticket);
    memcpy(ticket->body, body, sizeof *body);
}

/* Returns the channel between 'a' and 'b' of the kind that is made now, or
 * NULL. */
struct fake_channel *
fake_channel_find(struct fake_agent *agent, const struct fake_session *a,
                  const struct fake_session *b)
{
    for (struct list *node = agent->channels.next; node != &agent->channels;
         node = node->next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        if (!c->leaving && !c->tap
            && (c->loop || c->hca == (agent->streams == FAKE_HCA))
            && ((c->ends[0] == a && c->ends[1] == b)
                || (c->ends[0] == b && c->ends[1] == a))) {
            return c;
        }
    }
    return NULL;
}

/* Tells both ends of 'c' of it; the descriptors are 'fds[side]'. */
static void
send_channel(struct fake_channel *c, const int fds[2][2], unsigned int n_fds)
{
    for (int side = 0; side < (c->loop ? 1 : 2); side++) {
        const struct fake_ticket body = { .magic = FAKE_TICKET_MAGIC,
                                          .uuid = c->uuid, .side = side,
                                          .loop = c->loop, .n_lanes = 1,
                                          .stream = c->stream };
        struct port_msg_channel msg = {
            .channel = c->id, .path = PORT_PATH_MEMCPY, .side = side,
            .loop = c->loop, .size = CHAN_SHM_SIZE,
        };
        if (c->stream) {
            msg.path = PORT_PATH_TCP;
            msg.size = 0;
        }
        fake_make_ticket(&msg.ticket, &body);
        port_msg_init(&msg.hdr, PORT_MSG_CHANNEL, sizeof msg, 0);
        fake_session_send(c->ends[side], &msg, sizeof msg, fds[side], n_fds);
    }
}

/* Makes a channel between 'a' and 'b', and tells both. */
struct fake_channel *
fake_channel_make(struct fake_agent *agent, struct fake_session *a,
                  struct fake_session *b)
{
    struct fake_channel *c = calloc(1, sizeof *c);

    c->id = ++agent->next_channel;
    c->uuid = ++agent->next_uuid;
    c->ends[0] = a;
    c->ends[1] = b;
    c->loop = a == b;
    c->n_lanes = c->told[0] = c->told[1] = 1;
    fake_streams_init(c);
    list_push_back(&agent->channels, &c->node);
    if (agent->streams == FAKE_HCA && !c->loop) {
        fake_hca_channel_send(agent, c);
        return c;
    }
    if (agent->streams != FAKE_NO_STREAMS && agent->streams != FAKE_HCA
        && !c->loop) {
        struct fake_stream *s = &c->streams[0];
        c->stream = true;
        fake_stream_make(agent, s);
        send_channel(c, (const int[2][2]) { { s->fds[0] }, { s->fds[1] } },
                     1);
        fake_send_peer_gids(c);
        fake_transport_start(agent, c, 0);
        return c;
    }

    int shm = fake_memory(CHAN_SHM_SIZE);
    int doorbell[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0,
                   doorbell)) {
        perror("socketpair");
        abort();
    }
    send_channel(c, (const int[2][2]) { { shm, doorbell[0] },
                                        { shm, doorbell[1] } }, 2);
    close(shm);
    close(doorbell[0]);
    close(doorbell[1]);
    fake_send_peer_gids(c);
    fake_direct_tell_channel(agent, c);
    return c;
}

struct fake_channel *
fake_channel_lookup(struct fake_agent *agent, uint32_t id)
{
    LIST_FOR_EACH (struct fake_channel, c, node, &agent->channels) {
        if (c->id == id) {
            return c;
        }
    }
    return NULL;
}

/* Returns the channel between 'a' and 'b', made if there is none. */
struct fake_channel *
fake_channel_get(struct fake_agent *agent, struct fake_session *a,
                 struct fake_session *b)
{
    struct fake_channel *c = fake_channel_find(agent, a, b);
    return c ? c : fake_channel_make(agent, a, b);
}

/* Gives 'c' one lane more. */
static void
add_lane(struct fake_agent *agent, struct fake_channel *c)
{
    struct port_msg_lane msg = { .channel = c->id, .lane = c->n_lanes++,
                                 .size = c->stream ? 0 : CHAN_SHM_SIZE };
    struct fake_stream *stream = &c->streams[msg.lane];
    int shm = c->stream ? -1 : fake_memory(CHAN_SHM_SIZE);

    if (c->stream) {
        fake_stream_make(agent, stream);
    }
    port_msg_init(&msg.hdr, PORT_MSG_LANE, sizeof msg, 0);
    for (int side = 0; side < 2; side++) {
        const struct fake_ticket body = { .magic = FAKE_TICKET_MAGIC,
                                          .uuid = c->uuid, .side = side,
                                          .n_lanes = c->n_lanes,
                                          .stream = c->stream };
        c->told[side] = c->n_lanes;
        fake_make_ticket(&msg.ticket, &body);
        fake_session_send(c->ends[side], &msg, sizeof msg,
                          c->stream ? &stream->fds[side] : &shm, 1);
    }
    if (c->stream) {
        fake_transport_start(agent, c, msg.lane);
    } else {
        close(shm);
    }
}

/* WANT_LANE. */
void
fake_channel_want_lane(struct fake_agent *agent, struct fake_session *s,
                       const struct port_msg_want_lane *msg)
{
    for (struct list *node = agent->channels.next; node != &agent->channels;
         node = node->next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        int side = c->ends[0] == s ? 0 : 1;
        if (c->id == msg->channel && c->ends[side] == s && c->ends[!side]
            && !c->loop && c->n_lanes < agent->max_lanes
            && msg->n_lanes >= c->told[side]) {
            add_lane(agent, c);
        }
    }
}

/* Tells both ends that 'c' is over, and forgets it. */
void
fake_revoke(struct fake_channel *c, bool peer_gone)
{
    struct port_msg_revoke msg = { .channel = c->id };

    snprintf(msg.reason, sizeof msg.reason, "revoked");
    port_msg_init(&msg.hdr, PORT_MSG_REVOKE, sizeof msg, 0);
    msg.hdr.flags = peer_gone ? PORT_REVOKE_PEER_GONE : 0;
    for (int side = 0; side < (c->loop ? 1 : 2); side++) {
        struct fake_session *s = c->ends[side];
        if (!s) {
            continue;
        }
        fake_requests_lose_channel(s, c->id);
        if (!s->dead) {
            fake_session_send(s, &msg, sizeof msg, NULL, 0);
        }
    }
    fake_streams_end(c, true);
    list_remove(&c->node);
    free(c);
}

/* 's' ended: so do its channels. */
void
fake_session_gone(struct fake_agent *agent, struct fake_session *s)
{
    for (struct list *node = agent->channels.next, *next;
         node != &agent->channels; node = next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        next = node->next;
        if (c->ends[0] == s || c->ends[1] == s) {
            fake_revoke(c, true);
        }
    }
    fake_groups_gone(agent, s);
}

/* Policy. */

/* From now on channels are of 'kind', and all pairs that are bound move to
 * new ones. */
void
fake_agent_change_path(struct fake_agent *agent, enum fake_streams kind)
{
    pthread_mutex_lock(&agent->mutex);
    agent->streams = kind;
    for (struct list *node = agent->channels.next; node != &agent->channels;
         node = node->next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        c->leaving = !c->loop;
    }
    fake_move_pairs(agent);
    pthread_mutex_unlock(&agent->mutex);
}

/* Ends the channels that fake_agent_change_path() left behind, if all QPs have
 * said that they are elsewhere.  Returns whether they have. */
bool
fake_agent_end_old_paths(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    bool ok = fake_all_arrived(agent);
    for (struct list *node = agent->channels.next, *next;
         ok && node != &agent->channels; node = next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        next = node->next;
        if (c->leaving) {
            fake_revoke(c, false);
        }
    }
    pthread_mutex_unlock(&agent->mutex);
    return ok;
}
