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
#include "agent/channel/far-statistics.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/peer/data-paths.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/peer/relay.h"
#include "agent/peer/tunnel.h"
#include "agent/port/session.h"
#include "agent/stream/direct-stream.h"
#include "coverage.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "wire/port-msg-faults.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_stream);

/* Streams that endpoints were given, and those of them that were a relay's. */
COVERAGE_DEFINE(far_stream_all);
COVERAGE_DEFINE(far_stream_relayed);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* A tunnel that drops large packets gets streams with small segments.  If
 * those hang too, a lane gets one in this time, so that its requests can
 * fail. */
#define BLACK_HOLE_MS 60000

/* Less than the 4 s that an endpoint always gives a broken stream. */
#define TURN_CHECK_MS 2000

BUILD_ASSERT_DECL(STREAM_ATTEMPT_MS
                  > DIRECT_STREAM_ENDPOINT_MS + TUNNEL_TICKET_MS);

void
far_stream_init(struct channel *c, unsigned int lane)
{
    c->far->streams[lane] = (struct far_stream) {
        .channel = c, .machine.drives = c->far->driver, .fd = -1,
    };
}

/* Ends the stream, and gives up the lane's place in the window. */
void
far_stream_uninit(struct channel *c, unsigned int lane)
{
    struct far_stream *s = &c->far->streams[lane];

    attempt_end(&s->attempt, false);
    if (s->fd >= 0) {
        far_statistics_sample_lane(c, lane);
        shutdown(s->fd, SHUT_RDWR);
        close(s->fd);
        s->fd = -1;
    }
}

static bool
has_black_hole(const struct channel *c)
{
    return data_paths_get_lasting_error(c->far->host) == EMSGSIZE;
}

static struct stream_facts
get_facts(const struct channel *c, unsigned int lane)
{
    struct stream_facts f = { .adapter_at = STREAM_NEVER };

    if (c->path == PORT_PATH_TCP) {
        f.may_hold_tunnel = session_may_hold_tcp(far_own_session(c));
        f.adapter = c->far->transport.lanes[lane].use;
        f.adapter_at = far_transport_get_next_attempt(c, lane);
        far_direct_get_facts(c, lane, &f);
    }
    return f;
}

static bool
is_outdated(const struct channel *c, unsigned int lane)
{
    const struct stream_facts f = get_facts(c, lane);

    return stream_is_outdated(&c->far->streams[lane].machine, &f);
}

/* An earlier agent opened 'c'.  Our endpoint has a stream for each lane, or
 * will say that it broke.  The 'flags' of RESUME say what those are, whatever
 * the switch wants now. */
void
far_stream_resume(struct channel *c, uint16_t flags)
{
    enum stream_kind kind = c->path != PORT_PATH_TCP ? STREAM_ADAPTER
                            : !(flags & PORT_RESUME_TCP) ? STREAM_RELAYED
                            : flags & PORT_RESUME_DIRECT ? STREAM_DIRECT
                            : STREAM_TUNNEL;

    for (int i = 0; i < c->n_lanes; i++) {
        struct far_stream *s = &c->far->streams[i];

        stream_machine_set_socket(&s->machine, kind, time_msec());
        s->direct.cause = RELAY_RESUMED;
        s->direct.own_cause = relay_cause_of_session(far_own_session(c),
                                                     c->far->host);
    }
}

/* Returns the 'hdr.flags' with which an endpoint gets 'lane' of any 'c'. */
uint16_t
far_stream_get_flags(const struct channel *c, unsigned int lane)
{
    return c->far && c->far->streams[lane].machine.socket == STREAM_DIRECT
           ? PORT_STREAM_DIRECT : 0;
}

/* The machine's actions. */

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
           || is_outdated(c, lane);
}

static bool
tunnel_would_hang(const struct channel *c, unsigned int lane)
{
    const struct far_stream *s = &c->far->streams[lane];

    return s->is_narrow && time_msec() < s->since + BLACK_HOLE_MS
           && has_black_hole(c) && !is_outdated(c, lane);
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
    return purpose->generation != s->wanted_generation || s->attempt.is_queued
           || !stream_machine_accepts(&s->machine, STREAM_MADE);
}

/* Returns true if the running attempt of 'lane' may wait for one of the
 * agents.  This one is behind if the check comes late, or if it finds unread
 * messages of the endpoint twice in a row. */
static bool
check_delay(struct channel *c, unsigned int lane, long long int now)
{
    struct far_stream *s = &c->far->streams[lane];
    const struct session *session = far_own_session(c);
    bool has_unread = !session->n_queued && session_has_unread(session);

    if (now >= s->check_at + PEER_LOAD_TELL_MS
        || (has_unread && s->had_unread)) {
        peers_note_backlog(c->far->host);
    }
    s->had_unread = has_unread;
    s->check_at = now + PEER_LOAD_TELL_MS;
    return now < s->started_at + PEER_LOAD_MAX_WAIT_MS
           && peers_is_behind(c->far->host);
}

static bool
is_delayed(const struct tunnel_purpose *purpose)
{
    struct channel *c = channel_lookup(purpose->channel_id);

    return !is_stale(c, purpose) && check_delay(c, purpose->lane, time_msec());
}

/* Returns what the tunnel has to know of the next stream for 'lane'. */
static struct tunnel_purpose
get_purpose(const struct channel *c, unsigned int lane)
{
    const struct remote_host *host = remote_host_lookup(c->far->host);
    struct tunnel_purpose purpose = { .channel_id = c->id, .lane = lane,
                                      .is_delayed = is_delayed,
                                      .is_narrow = has_black_hole(c) };

    memcpy(purpose.channel, c->uuid, sizeof purpose.channel);
    ovs_strlcpy(purpose.peer_ip, host ? host->encap_ip : "",
                sizeof purpose.peer_ip);
    return purpose;
}

static struct json *
about_lane(const struct channel *c, unsigned int lane, uint32_t generation)
{
    struct json *json = far_channel_about(c);

    far_put_number(json, "lane", lane);
    far_put_number(json, "generation", generation);
    return json;
}

/* Asks the other agent for a stream; for lane 0 of a channel that it does not
 * know yet, for the channel.  One that is not open here may be open there: the
 * tunnel's last answer can be lost, or our endpoint's end.  So each has a
 * larger generation than the last that was asked for, be it just now.
 *
 * Returns false if nothing was sent. */
static bool
ask(struct channel *c, unsigned int lane, long long int now)
{
    struct far_stream *s = &c->far->streams[lane];
    const struct stream_facts f = get_facts(c, lane);
    bool is_upgrade = s->machine.state == STREAM_UPGRADING;

    s->asked = stream_choose(&s->machine, &f, now);
    if ((far_stream_is_open(s) && !far_stream_may_follow(c, lane))
        || (s->asked != STREAM_DIRECT && tunnel_would_hang(c, lane))
        || (is_upgrade && !far_direct_claim_upgrade(c, lane))) {
        return false;
    }
    if (far_stream_is_open(s) || s->answered || lane) {
        uint32_t last = MAX(c->generations[lane], s->wanted_generation);
        s->wanted_generation = MAX(last + 1, get_clock());
    }

    struct json *json = about_lane(c, lane, s->wanted_generation);
    far_channel_put(c, json);
    if (c->path == PORT_PATH_TCP) {
        far_direct_put_open(c, lane, json);
    }
    if (is_upgrade) {
        json_object_put(json, "upgrade", json_boolean_create(true));
    }
    peers_want(c->far->host);
    return peers_send(c->far->host, "open", json);
}

/* Ends the attempt at the other agent too, and says why it made no direct
 * stream. */
static void
send_later(struct channel *c, unsigned int lane)
{
    struct json *json = about_lane(c, lane,
                                   c->far->streams[lane].wanted_generation);

    far_direct_put_later(c, lane, json);
    peers_send(c->far->host, "later", json);
}

/* With 'current' the report is about the stream that the driver knows.  After
 * a restart this agent can only guess that one's generation. */
static void
send_broken(const struct channel *c, unsigned int lane, bool current)
{
    struct json *json = about_lane(c, lane, MAX(c->generations[lane],
                                                current ? get_clock() : 0));

    if (current) {
        json_object_put(json, "current", json_boolean_create(true));
    }
    peers_want(c->far->host);
    peers_send(c->far->host, "broken", json);
}

static void
note_start(struct far_stream *s, long long int now)
{
    s->started_at = now;
    s->had_unread = false;
    s->check_at = now + PEER_LOAD_TELL_MS;
    s->machine.deadline = now + STREAM_ATTEMPT_MS;
}

/* The window has let the attempt of 'lane' run. */
static void
start(struct channel *c, unsigned int lane, long long int now)
{
    struct far_stream *s = &c->far->streams[lane];

    if (s->queued_at) {
        c->far->since += now - s->queued_at;
        s->queued_at = 0;
    }
    note_start(s, now);
    if (!ask(c, lane, now)) {
        far_direct_forget_failure(&s->direct);
        stream_machine_step(&s->machine, STREAM_FAILED, now);
        attempt_end(&s->attempt, true);
    }
}

/* Retry budgets may run while a stream is replaced, so that goes first.  A
 * channel of path hca has no stream, and needs no window. */
static void
start_or_queue(struct channel *c, unsigned int lane, long long int now)
{
    struct far_stream *s = &c->far->streams[lane];

    if (c->hca || attempt_begin(&s->attempt, c->far->host,
                                far_own_session(c)->port->name,
                                s->machine.state == STREAM_REPLACING)) {
        start(c, lane, now);
    } else {
        s->machine.deadline = STREAM_NEVER;
        s->queued_at = s->queued_at ? s->queued_at : now;
    }
}

/* Starts the attempts for which others have made room. */
void
far_stream_start_queued(void)
{
    for (struct attempt *a; (a = attempt_window_next());) {
        struct far_stream *s = CONTAINER_OF(a, struct far_stream, attempt);

        start(s->channel, s - s->channel->far->streams, time_msec());
        far_timers_wake(s->channel);
    }
}

static void
step(struct channel *c, unsigned int lane, enum stream_event event,
     long long int now)
{
    struct far_stream *s = &c->far->streams[lane];
    enum stream_action action = stream_machine_step(&s->machine, event, now);

    if (event != STREAM_NO_EVENT) {
        far_timers_wake(c);
    }
    if (!stream_machine_is_attempting(&s->machine)) {
        attempt_end(&s->attempt, true);
    }
    switch (action) {
    case STREAM_ASK:
        start_or_queue(c, lane, now);
        break;
    case STREAM_CANCEL:
        send_later(c, lane);
        break;
    case STREAM_REPORT:
    case STREAM_REPORT_CURRENT:
        send_broken(c, lane, action == STREAM_REPORT_CURRENT);
        break;
    case STREAM_START_PROBE:
        far_transport_start(c, lane);
        break;
    case STREAM_END_PROBE:
        far_transport_give_up(c, lane);
        break;
    case STREAM_NO_ACTION:
        break;
    }
}

/* Asking. */

/* The tunnel has made no stream, for 'why'. */
static void
stream_failed(struct channel *c, unsigned int lane, const char *why)
{
    VLOG_INFO_RL(&rl, "channel %"PRIu32" to host %s: no stream: %s", c->id,
                 c->far->host, why);
    data_paths_suspect(c->far->host);
    far_direct_forget_failure(&c->far->streams[lane].direct);
    step(c, lane, STREAM_FAILED, time_msec());
}

/* The driver begins to open 'lane', unless it has begun. */
void
far_stream_open(struct channel *c, unsigned int lane)
{
    step(c, lane, STREAM_WANTS_LANE, time_msec());
}

/* The other agent ends the attempt by "later", with 'params'. */
void
far_stream_put_off(struct channel *c, unsigned int lane,
                   const struct json *params)
{
    struct far_stream *s = &c->far->streams[lane];
    uint32_t generation = 0;

    if (!far_get_number(params, "generation", UINT32_MAX, &generation)
        || generation == s->wanted_generation) {
        far_direct_get_later(&s->direct, params);
        step(c, lane, STREAM_FAILED, time_msec());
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
        far_stream_open(c, c->n_lanes);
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
    enum stream_kind kind = is_direct ? STREAM_DIRECT
                            : session_may_hold_tcp(far_own_session(c))
                            ? STREAM_TUNNEL : STREAM_RELAYED;
    bool first = !far_stream_is_open(s);
    int guest_fd = fd;

    if (kind == STREAM_RELAYED) {
        int error = relay_start(fd, far_own_session(c)->port, &guest_fd);
        if (error) {
            return error;
        }
        COVERAGE_INC(far_stream_relayed);
    }
    COVERAGE_INC(far_stream_all);
    far_direct_note_stream(c, lane, is_direct);
    far_stream_uninit(c, lane);
    far_own_session(c)->port->n_replaced += !first;
    tcp_stats_init(&s->stats, fd);
    s->since = time_msec();
    s->is_narrow = false;
    s->ipsec_seqno = 0;
    s->broken_at = 0;
    peers_note_stream(c->far->host);
    far_timers_wake(c);
    stream_machine_set_socket(&s->machine, kind, s->since);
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
        channel_tell(c, far_own_side(c), &msg.hdr, &guest_fd, 1);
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

/* A stream that was expected or dialed is there, or is not. */
static void
stream_done(const struct tunnel_purpose *purpose, int fd, int error)
{
    struct channel *c = channel_lookup(purpose->channel_id);
    bool stale = is_stale(c, purpose);

    if (!error && !stale) {
        data_paths_suspect(c->far->host);
        error = hand_over(c, purpose->lane, fd, purpose->generation, false);
        c->far->streams[purpose->lane].is_narrow
            = !error && purpose->is_narrow && has_black_hole(c);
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
    struct channel *c = channel_lookup(purpose->channel_id);

    if (is_stale(c, purpose)) {
        if (fd >= 0) {
            shutdown(fd, SHUT_RDWR);    /* The endpoint may have a copy. */
        }
    } else if (!cause) {
        data_paths_suspect(c->far->host);
        hand_over(c, purpose->lane, fd, purpose->generation, true);
    } else if (c->far->driver) {
        c->far->streams[purpose->lane].direct.failure = cause;
        step(c, purpose->lane, STREAM_DIAL_FAILED, time_msec());
    } else {
        step(c, purpose->lane, STREAM_FAILED, time_msec());
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* Answers "open" with 'offer' or, if that is NULL, for the tunnel. */
static void
send_opened(const struct tunnel_purpose *purpose, enum relay_cause cause,
            const struct direct_offer *offer)
{
    struct channel *c = channel_lookup(purpose->channel_id);

    if (is_stale(c, purpose)) {
        return;
    }

    struct far_stream *s = &c->far->streams[purpose->lane];
    s->direct.next_cause = cause;
    if (!offer && (s->machine.state == STREAM_UPGRADING
                   || tunnel_would_hang(c, purpose->lane))) {
        send_later(c, purpose->lane);
        step(c, purpose->lane, STREAM_FAILED, time_msec());
        return;
    }

    struct json *json = about_lane(c, purpose->lane, purpose->generation);
    far_direct_put_opened(&s->direct, offer, json);
    if (!offer) {
        uint8_t ticket[TUNNEL_TICKET_SIZE];

        tunnel_expect(purpose, stream_done, ticket);
        far_put_bytes(json, "ticket", ticket, sizeof ticket);
        json_object_put(json, "narrow",
                        json_boolean_create(purpose->is_narrow));
    }
    peers_send(c->far->host, "opened", json);
}

/* The other agent, which drives, asks for a stream for 'c' by 'params'. */
void
far_stream_expect(struct channel *c, unsigned int lane, uint32_t generation,
                  const struct json *params)
{
    struct far_stream *s = &c->far->streams[lane];
    struct tunnel_purpose purpose = get_purpose(c, lane);

    if (c->far->driver) {
        return;                 /* It does not keep to the rules. */
    }
    if (far_stream_is_open(s) && generation <= c->generations[lane]) {
        /* It was restarted, and its clock is behind the last generation. */
        send_broken(c, lane, false);
        peers_send(c->far->host, "later", about_lane(c, lane, generation));
        return;
    }
    s->wanted_generation = purpose.generation = generation;
    step(c, lane, far_get_bool(params, "upgrade") ? STREAM_ASKED_UPGRADE
                                                  : STREAM_ASKED, time_msec());
    note_start(s, time_msec());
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
    struct tunnel_purpose purpose = get_purpose(c, lane);
    uint8_t ticket[TUNNEL_TICKET_SIZE];
    struct direct_offer offer;

    if (!c->far->driver || !stream_machine_accepts(&s->machine, STREAM_FAILED)
        || s->attempt.is_queued
        || !far_get_number(params, "generation", UINT32_MAX,
                           &purpose.generation)
        || purpose.generation != s->wanted_generation) {
        return;
    }
    s->answered = true;
    purpose.is_narrow |= far_get_bool(params, "narrow");
    if (far_direct_get_opened(c, lane, params, &offer)) {
        if (s->direct.failure) {
            step(c, lane, STREAM_DIAL_FAILED, time_msec());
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

/* The stream with 'generation' of 'lane' has ended, or is silent. */
void
far_stream_broken(struct channel *c, unsigned int lane, uint32_t generation)
{
    if (c->path == PORT_PATH_TCP && generation >= c->generations[lane]) {
        struct far_stream *s = &c->far->streams[lane];

        if (!s->broken_at) {
            s->broken_at = time_msec();
            s->check_at = s->broken_at + PEER_LOAD_TELL_MS;
        }
        /* After a restart the generation is the endpoint's to know. */
        c->generations[lane] = generation;
        data_paths_suspect(c->far->host);
        step(c, lane, STREAM_BROKEN, time_msec());
    }
}

/* The control connection to the other host of 'c' is up again: what broke
 * meanwhile is mended, and what we asked for is asked for again, since the
 * answer may be lost. */
void
far_stream_host_up(struct channel *c)
{
    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        far_direct_forget_failure(&c->far->streams[lane].direct);
        step(c, lane, STREAM_HOST_UP, time_msec());
    }
}

/* Gives up the attempts under way, and asks for new streams for 'c'.  Each old
 * stream carries traffic, if it can, until the new one is there. */
void
far_stream_replace(struct channel *c)
{
    far_stream_host_up(c);
    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        step(c, lane, STREAM_BROKEN, time_msec());
    }
}

/* Asks for a successor of the working stream of 'lane'. */
void
far_stream_renew(struct channel *c, unsigned int lane)
{
    step(c, lane, STREAM_OUTDATED, time_msec());
}

/* Running. */

/* Replaces a stream with small segments once large ones pass again. */
static void
widen(struct channel *c, unsigned int lane, long long int now)
{
    struct far_stream *s = &c->far->streams[lane];

    if (s->is_narrow && !has_black_hole(c)) {
        s->is_narrow = false;
        step(c, lane, STREAM_OUTDATED, now);
    }
}

static bool
is_running(const struct far_stream *s)
{
    return stream_machine_is_attempting(&s->machine) && !s->attempt.is_queued;
}

/* Does 's' lack a stream, and wait for the driver to start an attempt? */
static bool
awaits_turn(const struct far_stream *s)
{
    return s->machine.drives
           ? s->machine.state == STREAM_REPLACING && s->attempt.is_queued
           : s->machine.state == STREAM_DOWN && !s->machine.n_pauses;
}

/* Keeps the retry budgets on a broken stream from running out. */
static void
ask_for_patience(struct channel *c, unsigned int lane, long long int now)
{
    struct far_stream *s = &c->far->streams[lane];
    struct session *session = far_own_session(c);

    if (s->broken_at && now < s->broken_at + PEER_LOAD_MAX_WAIT_MS
        && session->n_queued < SESSION_MAX_BEHIND) {
        struct port_msg_host_lost msg = { .channel = c->id,
                                          .patience_ms = c->far->patience_ms };

        port_msg_init(&msg.hdr, PORT_MSG_HOST_LOST, sizeof msg, 0);
        msg.hdr.flags = PORT_HOST_BUSY;
        channel_tell(c, far_own_side(c), &msg.hdr, NULL, 0);
    }
}

/* Extends the deadlines of 'lane' if it waits for the agents themselves. */
static void
excuse_delay(struct channel *c, unsigned int lane, long long int now)
{
    struct far_stream *s = &c->far->streams[lane];

    if (now < s->check_at) {
        return;
    }
    if (awaits_turn(s)) {
        s->check_at = now + TURN_CHECK_MS;
        if (peers_makes_streams(c->far->host)) {
            ask_for_patience(c, lane, now);
        }
    } else if (is_running(s) && check_delay(c, lane, now)) {
        s->machine.deadline = now + STREAM_ATTEMPT_MS;
        c->far->since = now;
        ask_for_patience(c, lane, now);
    }
}

void
far_stream_run(struct channel *c, long long int now)
{
    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        const struct stream_machine *m = &c->far->streams[lane].machine;

        if (m->state != STREAM_CLOSED) {
            const struct stream_facts f = get_facts(c, lane);

            excuse_delay(c, lane, now);
            step(c, lane, stream_machine_poll(m, &f, now), now);
            widen(c, lane, now);
        }
    }
}

/* Returns when far_stream_run() is due, unless a fact changes. */
long long int
far_stream_get_due(const struct channel *c)
{
    long long int due = STREAM_NEVER;

    for (int lane = 0; lane < PORT_CHANNEL_MAX_LANES; lane++) {
        const struct far_stream *s = &c->far->streams[lane];

        if (s->machine.state != STREAM_CLOSED) {
            const struct stream_facts f = get_facts(c, lane);
            long long int poll_at = stream_machine_next_poll(&s->machine, &f);

            due = MIN(due, poll_at);
        }
        if (is_running(s) || awaits_turn(s)) {
            due = MIN(due, s->check_at);
        }
    }
    return due;
}
