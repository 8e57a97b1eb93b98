/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Channels of path tcp between two sessions of this host: policy may demand
 * them.  Their streams are Unix ones, which need no relay. */

#include <config.h>

#include "agent/channel/channel-private.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-stream.h"
#include "agent/port/session.h"
#include "agent/util/guest-pair.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_channel_stream);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Gives 'c', which has both its ends here, one lane more.  Returns NULL or a
 * malloc()ed sentence that says why there is none. */
char *
channel_stream_add(struct channel *c)
{
    const struct port_msg_lane about = { .lane = c->n_lanes };
    int fds[2];
    int error = guest_pair_create(fds);

    if (error) {
        return xasprintf("the host cannot make a lane: %s",
                         ovs_strerror(error));
    }
    for (int side = 0; side < 2; side++) {
        channel_send_lane(c, side, &about, fds[side]);
        close(fds[side]);
    }
    return NULL;
}

/* When to try again what failed since the host had no descriptors, or no
 * memory; LLONG_MAX: nothing did. */
#define RETRY_MS 500
static long long int retry_at = LLONG_MAX;

/* Gives both ends of 'c' a new stream for 'lane', as soon as they read. */
static void
renew_stream(struct channel *c, unsigned int lane)
{
    int fds[2];

    c->broken[lane] = (session_is_behind(c->ends[0].session)
                       || session_is_behind(c->ends[1].session));
    if (c->broken[lane]) {
        return;
    }
    int error = guest_pair_create(fds);

    if (error) {
        VLOG_WARN_RL(&rl, "channel %"PRIu32": no new stream: %s", c->id,
                     ovs_strerror(error));
        c->broken[lane] = true;
        retry_at = time_msec() + RETRY_MS;
        return;
    }
    struct port_msg_stream msg = { .channel = c->id, .lane = lane,
                                   .generation = ++c->generations[lane] };
    port_msg_init(&msg.hdr, PORT_MSG_STREAM, sizeof msg, 0);
    for (int side = 0; side < 2; side++) {
        channel_tell(c, side, &msg.hdr, &fds[side], 1);
        close(fds[side]);
    }
}

static void
renew_broken(struct channel *c)
{
    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        if (c->broken[lane]) {
            renew_stream(c, lane);
        }
    }
}

/* 's' has read all that it was told. */
void
channel_stream_catch_up(struct session *s)
{
    const struct channel_end *end;

    LIST_FOR_EACH (end, node, &s->ends) {
        renew_broken(end->channel);
    }
}

void
channel_stream_run(void)
{
    struct channel *c;

    if (time_msec() >= retry_at) {
        retry_at = LLONG_MAX;
        HMAP_FOR_EACH (c, id_node, channel_get_all()) {
            renew_broken(c);
        }
    }
}

void
channel_stream_wait(void)
{
    if (retry_at != LLONG_MAX) {
        poll_timer_wait_until(retry_at);
    }
}

/* BROKEN: a stream of a channel that 's' has ended. */
void
channel_handle_broken(struct session *s, const struct port_msg_hdr *hdr,
                      int fds[] OVS_UNUSED)
{
    const struct port_msg_broken *msg = (const void *) hdr;
    struct channel *c = channel_lookup(msg->channel);

    if (c && c->path == PORT_PATH_ROCE && channel_has_session(c, s)) {
        channel_revoke(c, "the tap has failed", "the tap has failed", false);
        return;
    }
    if (!c || !channel_has_session(c, s)
        || (c->path != PORT_PATH_TCP && msg->error != EMFILE)) {
        return;                 /* It may have been revoked just now. */
    }
    if (msg->error == EMFILE) {
        channel_revoke(c, PORT_REASON_PEER_FULL,
                       "a program has no descriptors, or memory, left: raise "
                       "its limits (ulimit -n)", true);
    } else if (msg->lane >= PORT_CHANNEL_MAX_LANES) {
        session_violation(s, "it says that a channel has a lane %"PRIu32,
                          msg->lane);
    } else if (msg->error == EPROTO || msg->error == EFAULT) {
        channel_revoke(c, "an end broke the protocol",
                       msg->error == EPROTO
                       ? "what came over its stream was no message"
                       : "a program took memory away that it had registered",
                       false);
    } else if (c->far) {
        c->far->awaits_claims = false;  /* Those come first. */
        far_stream_broken(c, msg->lane, msg->generation);
    } else if (msg->lane < c->n_lanes) {
        /* After an agent's restart the generation is the endpoint's to
         * know. */
        uint32_t *last = &c->generations[msg->lane];

        *last = MAX(*last, msg->generation);
        if (msg->generation == *last && channel_is_complete(c)) {
            renew_stream(c, msg->lane);
        }
    }
}
