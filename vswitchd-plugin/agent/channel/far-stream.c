/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/channel/far-stream.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/channel/far-channel-private.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/peer/data-paths.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/peer/relay.h"
#include "agent/peer/tunnel.h"
#include "agent/port/session.h"
#include "agent/stream/direct-stream.h"
#include "coverage.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_stream);

/* Streams that endpoints were given, and those of them that were a relay's. */
COVERAGE_DEFINE(far_stream_all);
COVERAGE_DEFINE(far_stream_relayed);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Between two attempts at a new stream. */
#define RETRY_MIN_MS 50
#define RETRY_MAX_MS 1000

/* From "open" until there is a stream, or it has failed: the other agent may
 * never answer.  Longer than the ticket and the dialing take. */
#define OPEN_MS (TUNNEL_DIAL_MS + 5000)

void
far_stream_init(struct far_stream *s)
{
    *s = (struct far_stream) { .fd = -1, .backoff_ms = RETRY_MIN_MS };
}

/* Ends the stream. */
void
far_stream_uninit(struct far_stream *s)
{
    if (s->fd >= 0) {
        shutdown(s->fd, SHUT_RDWR);
        close(s->fd);
        s->fd = -1;
    }
}

/* Does the switch want our endpoint of 'c' to have relays, on the tunnel? */
static bool
is_to_be_relayed(const struct channel *c)
{
    return (c->path == PORT_PATH_TCP
            && !session_may_hold_tcp(far_own_session(c)));
}

/* Has our endpoint a stream for 'lane' that it must not have, or a relay that
 * it does not need? */
static bool
has_wrong_stream(const struct channel *c, unsigned int lane)
{
    const struct far_stream *s = &c->far->streams[lane];

    return (!s->direct.in_use && s->relayed != is_to_be_relayed(c))
           || far_direct_is_outdated(c, lane)
           || c->far->transport.lanes[lane].is_outdated;
}

/* An earlier agent opened 'c'.  Our endpoint has a stream for each lane, or
 * will say that it broke.  The 'flags' of RESUME say what those are, whatever
 * the switch wants now. */
void
far_stream_resume(struct channel *c, uint16_t flags)
{
    const struct session *session = far_own_session(c);

    for (int i = 0; i < c->n_lanes; i++) {
        struct far_stream *s = &c->far->streams[i];

        s->open = true;
        s->relayed = c->path == PORT_PATH_TCP && !(flags & PORT_RESUME_TCP);
        s->direct.in_use = !s->relayed && flags & PORT_RESUME_DIRECT;
        s->direct.cause = RELAY_RESUMED;
        s->direct.was_forbidden = relay_cause_of_session(session, c->far->host)
                                  != RELAY_NO_CAUSE;
    }
}

/* Returns the 'hdr.flags' with which an endpoint gets 'lane' of any 'c'. */
uint16_t
far_stream_get_flags(const struct channel *c, unsigned int lane)
{
    return c->far && c->far->streams[lane].direct.in_use ? PORT_STREAM_DIRECT
                                                         : 0;
}

/* Asking. */

/* The attempt at a stream failed. */
void
far_stream_retry_later(struct channel *c, unsigned int lane)
{
    struct far_stream *s = &c->far->streams[lane];

    s->under_way = false;
    s->broken = s->open || c->far->driver;      /* Else it is asked again. */
    s->retry_at = time_msec() + s->backoff_ms;
    s->backoff_ms = MIN(s->backoff_ms * 2, RETRY_MAX_MS);
}

/* As above, for 'why', which the log is to tell. */
static void
stream_failed(struct channel *c, unsigned int lane, const char *why)
{
    VLOG_INFO_RL(&rl, "channel %"PRIu32" to host %s: no stream: %s", c->id,
                 c->far->host, why);
    data_paths_suspect(c->far->host);
    far_stream_retry_later(c, lane);
}

/* Returns a generation that is larger than those before, also after a restart,
 * when nobody here knows the last one. */
static uint32_t
get_clock(void)
{
    return time_wall_msec() / 100;
}

/* May our end of 'c' have a stream for 'lane' in place of another?  Where it
 * does not read they would fill its queue, but for the one that takes from it
 * what is not to be its any more. */
bool
far_stream_may_follow(const struct channel *c, unsigned int lane)
{
    return far_own_session(c)->n_queued < SESSION_MAX_BEHIND
           || has_wrong_stream(c, lane);
}

/* Asks the other agent for a stream; for lane 0 of a channel that it does not
 * know yet, for the channel.  One that is not open here may be open there: the
 * tunnel's last answer can be lost, or our endpoint's end.  So each has a
 * larger generation than the last that was asked for, be it just now. */
void
far_stream_ask(struct channel *c, unsigned int lane)
{
    struct channel_far *far = c->far;
    struct far_stream *s = &far->streams[lane];

    if (s->open && !far_stream_may_follow(c, lane)) {
        far_stream_retry_later(c, lane);
        return;
    }
    struct json *json = far_channel_about(c);
    if (s->open || s->answered || lane) {
        uint32_t last = MAX(c->generations[lane], s->wanted_generation);
        s->wanted_generation = MAX(last + 1, get_clock());
    }
    s->under_way = true;
    s->retry_at = time_msec() + OPEN_MS;
    far_put_number(json, "lane", lane);
    far_put_number(json, "generation", s->wanted_generation);
    far_channel_put(c, json);
    if (c->path == PORT_PATH_TCP) {
        far_direct_put_open(c, lane, json);
    }
    peers_want(far->host);
    if (!peers_send(far->host, "open", json)) {
        far_stream_retry_later(c, lane);
    }
}

/* Our endpoint of 'c', or the other one, could do with one lane more than
 * 'n_lanes'.  Returns NULL, or a malloc()ed sentence that says why there will
 * be none. */
char *
far_stream_want(struct channel *c, uint32_t n_lanes)
{
    struct channel_far *far = c->far;

    if (!far->driver) {
        struct json *json = far_channel_about(c);

        far_put_number(json, "lanes", n_lanes);
        return (peers_send(far->host, "want-lane", json) ? NULL
                : xasprintf("host %s is not reached", far->host));
    }
    if (n_lanes >= c->n_lanes && c->n_lanes < PORT_CHANNEL_MAX_LANES) {
        const struct far_stream *next = &far->streams[c->n_lanes];

        if (!next->under_way && !next->broken) {
            far_stream_ask(c, c->n_lanes);
        }
    }
    return NULL;
}

/* Handing over. */

/* Gives our endpoint of 'c' its end of the stream 'fd', of which we keep a
 * duplicate, with 'generation'.  Returns 0 or a positive errno. */
static int
hand_over(struct channel *c, unsigned int lane, int fd, uint32_t generation,
          bool is_direct)
{
    struct far_stream *s = &c->far->streams[lane];
    bool relayed = !is_direct && is_to_be_relayed(c), first = !s->open;
    int guest_fd = fd;

    if (relayed) {
        int error = relay_start(fd, far_own_session(c)->port, &guest_fd);
        if (error) {
            return error;
        }
        COVERAGE_INC(far_stream_relayed);
    }
    COVERAGE_INC(far_stream_all);
    far_direct_note_stream(c, lane, is_direct);

    const struct far_direct direct = s->direct;
    far_stream_uninit(s);
    far_stream_init(s);
    s->direct = direct;
    s->open = true;
    s->relayed = relayed;
    s->fd = fcntl(guest_fd, F_DUPFD_CLOEXEC, 0);
    c->generations[lane] = first && !lane ? 0 : generation;     /* CHANNEL. */
    if (first && !lane) {
        channel_send(c, far_own_side(c), &guest_fd, 1);
    } else if (first) {
        const struct port_msg_lane about = { .lane = lane,
                                             .generation = generation };
        channel_send_lane(c, far_own_side(c), &about, guest_fd);
    } else {
        struct port_msg_stream msg = { .channel = c->id, .lane = lane,
                                       .generation = generation };
        port_msg_init(&msg.hdr, PORT_MSG_STREAM, sizeof msg, 0);
        msg.hdr.flags = far_stream_get_flags(c, lane);
        session_send(far_own_session(c), &msg, sizeof msg, &guest_fd, 1);
        far_transport_note_stream(c, lane);
    }
    if (guest_fd != fd) {
        close(guest_fd);
    }
    if (first && !lane) {
        far_channel_opened(c);
    }
    return 0;
}

/* Is 'purpose' of 'c', which may be NULL, over?  Another stream may have come
 * for the same one, since several tickets can be out. */
static bool
is_stale(const struct channel *c, const struct tunnel_purpose *purpose)
{
    if (!c || !c->far) {
        return true;
    }
    const struct far_stream *s = &c->far->streams[purpose->lane];
    return purpose->generation != s->wanted_generation
           || (s->open && !s->under_way);
}

/* A stream that was expected or dialed is there, or is not. */
static void
stream_done(const struct tunnel_purpose *purpose, int fd, int error)
{
    struct channel *c = channel_lookup_uuid(purpose->channel);
    bool stale = is_stale(c, purpose);

    if (!error && !stale) {
        data_paths_suspect(c->far->host);
        error = hand_over(c, purpose->lane, fd, purpose->generation, false);
    }
    if (fd >= 0) {
        close(fd);
    }
    if (error && !stale) {
        stream_failed(c, purpose->lane, ovs_strerror(error));
    }
}

/* The same for a direct stream. */
static void
direct_done(const struct tunnel_purpose *purpose, enum relay_cause cause,
            int fd)
{
    struct channel *c = channel_lookup_uuid(purpose->channel);

    if (is_stale(c, purpose)) {
        if (fd >= 0) {
            shutdown(fd, SHUT_RDWR);    /* The endpoint may have a copy. */
        }
    } else if (!cause) {
        data_paths_suspect(c->far->host);
        hand_over(c, purpose->lane, fd, purpose->generation, true);
    } else if (c->far->driver) {
        c->far->streams[purpose->lane].direct.failure = cause;
        far_stream_ask(c, purpose->lane);
    } else {
        far_stream_retry_later(c, purpose->lane);
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* Says 'method' about the stream with 'generation' to the other agent.  With
 * 'current', about the stream that 'lane' has now, if that is a later one. */
static void
send_about_lane(const struct channel *c, const char *method, unsigned int lane,
                uint32_t generation, bool current)
{
    struct json *json = far_channel_about(c);

    far_put_number(json, "lane", lane);
    far_put_number(json, "generation", generation);
    if (current) {
        json_object_put(json, "current", json_boolean_create(true));
    }
    peers_send(c->far->host, method, json);
}

/* Answers "open" with 'offer' or, if that is NULL, for the tunnel. */
static void
send_opened(const struct tunnel_purpose *purpose, enum relay_cause cause,
            const struct direct_offer *offer)
{
    struct channel *c = channel_lookup_uuid(purpose->channel);

    if (is_stale(c, purpose)) {
        return;
    }

    struct far_direct *direct = &c->far->streams[purpose->lane].direct;
    struct json *json = far_channel_about(c);

    far_put_number(json, "lane", purpose->lane);
    far_put_number(json, "generation", purpose->generation);
    direct->next_cause = cause;
    far_direct_put_opened(direct, offer, json);
    if (!offer) {
        uint8_t ticket[TUNNEL_TICKET_SIZE];

        tunnel_expect(purpose, stream_done, ticket);
        far_put_bytes(json, "ticket", ticket, sizeof ticket);
    }
    peers_send(c->far->host, "opened", json);
}

/* The other agent, which drives, asks for a stream for 'c' by 'params'. */
void
far_stream_expect(struct channel *c, unsigned int lane, uint32_t generation,
                  const struct json *params)
{
    struct far_stream *s = &c->far->streams[lane];
    struct tunnel_purpose purpose = { .lane = lane, .generation = generation };

    if (c->far->driver) {
        return;                 /* It does not keep to the rules. */
    }
    if (s->open && generation <= c->generations[lane]) {
        /* It was restarted, and its clock is behind the last generation. */
        send_about_lane(c, "broken", lane, c->generations[lane], false);
        send_about_lane(c, "later", lane, generation, false);
        return;
    }
    memcpy(purpose.channel, c->uuid, sizeof purpose.channel);
    s->wanted_generation = generation;
    s->under_way = true;
    if (far_direct_get_open(c, lane, params)) {
        direct_listen(far_own_session(c), &purpose, send_opened, direct_done);
    } else {
        send_opened(&purpose, s->direct.next_cause, NULL);
    }
}

/* The other agent expects the stream that we asked for, as 'params' say. */
void
far_stream_dial(struct channel *c, unsigned int lane,
                const struct json *params)
{
    struct far_stream *s = &c->far->streams[lane];
    const struct remote_host *remote = remote_host_lookup(c->far->host);
    struct tunnel_purpose purpose = { .lane = lane };
    uint8_t ticket[TUNNEL_TICKET_SIZE];
    struct direct_offer offer;

    if (!c->far->driver || !s->under_way
        || !far_get_number(params, "generation", UINT32_MAX,
                           &purpose.generation)
        || purpose.generation != s->wanted_generation) {
        return;
    }
    s->answered = true;
    memcpy(purpose.channel, c->uuid, sizeof purpose.channel);
    if (far_direct_get_opened(c, lane, params, &offer)) {
        if (s->direct.failure) {
            far_stream_ask(c, lane);
        } else {
            direct_dial(far_own_session(c), &purpose, &offer, direct_done);
        }
        return;
    }
    if (!far_get_bytes(params, "ticket", ticket, sizeof ticket)) {
        return;
    }
    if (!remote) {
        /* After our restart the database may be away. */
        stream_failed(c, lane, "the host's address is not known yet");
        return;
    }
    tunnel_dial(remote->encap_ip, remote->data_port, ticket, &purpose,
                stream_done);
}

/* Breaking. */

/* As far_stream_broken().  'current': 'generation' is a guess at that of the
 * stream in use. */
static void
mend(struct channel *c, unsigned int lane, uint32_t generation, bool current)
{
    struct channel_far *far = c->far;
    struct far_stream *s = &far->streams[lane];

    if (c->path != PORT_PATH_TCP) {
        return;
    }
    /* After a restart the generation is the endpoint's to know. */
    c->generations[lane] = MAX(c->generations[lane], generation);
    if (!s->open || s->under_way || generation < c->generations[lane]) {
        return;
    }
    s->broken = true;
    data_paths_suspect(far->host);
    if (far->driver) {
        far_stream_ask(c, lane);
    } else {
        s->retry_at = time_msec() + RETRY_MAX_MS;
        peers_want(far->host);
        send_about_lane(c, "broken", lane, generation, current);
    }
}

/* The stream with 'generation' of 'lane' has ended. */
void
far_stream_broken(struct channel *c, unsigned int lane, uint32_t generation)
{
    mend(c, lane, generation, false);
}

/* The control connection to the other host of 'c' is up again: what broke
 * meanwhile is mended, and what we asked for is asked for again, since the
 * answer may be lost. */
void
far_stream_host_up(struct channel *c)
{
    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        struct far_stream *s = &c->far->streams[lane];

        s->broken = s->broken || (s->under_way && c->far->driver);
        s->under_way = false;
        if (s->broken) {
            s->retry_at = 0;
            if (!c->far->driver) {
                far_stream_broken(c, lane, c->generations[lane]);
            }
        }
    }
}

/* Gives up the attempts under way, and asks for new streams for 'c'.  Each old
 * stream carries traffic, if it can, until the new one is there. */
void
far_stream_replace(struct channel *c)
{
    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        struct far_stream *s = &c->far->streams[lane];

        s->broken = s->broken || s->open;
    }
    far_stream_host_up(c);
}

/* Running. */

/* Is the lane to be seen to at 's->retry_at'?  Who does not drive has tickets,
 * which expire. */
static bool
has_timer(const struct channel *c, const struct far_stream *s)
{
    return s->under_way ? c->far->driver : s->broken;
}

static void
run_lane(struct channel *c, unsigned int lane, long long int now)
{
    struct far_stream *s = &c->far->streams[lane];

    if (s->under_way && has_timer(c, s) && now >= s->retry_at) {
        stream_failed(c, lane, "it was not made in time");
    }
    if (s->broken && !s->under_way && now >= s->retry_at) {
        if (c->far->driver) {
            far_stream_ask(c, lane);
        } else {
            /* What we said may have been too low for the other host, where
             * the last one is known: streams can follow each other faster than
             * get_clock() counts.  Here it stays, lest its answer is too low
             * for us. */
            uint32_t last = c->generations[lane];
            mend(c, lane, MAX(last, get_clock()), true);
            c->generations[lane] = last;
        }
    } else if (s->open && !s->broken && c->path == PORT_PATH_TCP
               && !s->under_way && has_wrong_stream(c, lane)) {
        /* A setting has changed.  After our restart nobody here knows the
         * stream's generation. */
        mend(c, lane, MAX(c->generations[lane], get_clock()), true);
    } else if (s->direct.upgrade_at && now >= s->direct.upgrade_at) {
        s->direct.upgrade_at = 0;
        far_stream_ask(c, lane);
    }
}

void
far_stream_run(struct channel *c, long long int now)
{
    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        run_lane(c, lane, now);
    }
}

void
far_stream_wait(const struct channel *c)
{
    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        const struct far_stream *s = &c->far->streams[lane];

        if (has_timer(c, s)) {
            poll_timer_wait_until(s->retry_at);
        } else if (s->direct.upgrade_at) {
            poll_timer_wait_until(s->direct.upgrade_at);
        }
    }
}
