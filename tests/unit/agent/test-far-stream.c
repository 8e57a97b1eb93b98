/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The streams of a channel whose other end, another host's agent, is played by
 * the tests.  Takes the place of all that agent/channel/far-stream.c calls. */

#include <config.h>

#include "agent/channel/far-stream.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <CUnit/Basic.h>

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
#include "support/cunit-run.h"
#include "timeval.h"
#include "util.h"

/* More than any answer may take. */
#define LONG_MS 20000

static char port_name[] = "p1";
static struct port port = { .name = port_name };
static struct session session = { .port = &port };
static struct channel_far far;
static struct channel channel;
static char remote_ip[] = "192.0.2.2";
static struct remote_host remote = { .encap_ip = remote_ip };

/* What the other agent was told last, and how often. */
static char said[16];
static uint32_t said_generation;
static int n_said;
static uint32_t broken_generation;      /* In the last "broken". */
static bool said_current;

static bool remote_is_known;
static bool is_behind;
static int tunnel_error;
static int n_dialed;
static struct tunnel_purpose dialed;
static tunnel_func *dial_done;

/* What far-stream.c calls. */

int
far_own_side(const struct channel *c OVS_UNUSED)
{
    return 0;
}

struct session *
far_own_session(const struct channel *c)
{
    return c->ends[0].session;
}

struct json *
far_channel_about(const struct channel *c OVS_UNUSED)
{
    return json_object_create();
}

void
far_channel_put(const struct channel *c OVS_UNUSED,
                struct json *json OVS_UNUSED)
{
}

void
far_channel_opened(struct channel *c OVS_UNUSED)
{
}

struct channel *
channel_lookup(uint32_t id OVS_UNUSED)
{
    return &channel;
}

void
channel_send(struct channel *c OVS_UNUSED, int side OVS_UNUSED,
             const int fds[] OVS_UNUSED, size_t n_fds OVS_UNUSED)
{
}

void
channel_send_lane(struct channel *c OVS_UNUSED, int side OVS_UNUSED,
                  const struct port_msg_lane *about OVS_UNUSED,
                  int fd OVS_UNUSED)
{
}

void
session_send_for(struct session *s OVS_UNUSED,
                 struct backlog_cause cause OVS_UNUSED,
                 const void *msg OVS_UNUSED, size_t size OVS_UNUSED,
                 const int fds[] OVS_UNUSED, size_t n_fds OVS_UNUSED)
{
}

bool
session_may_hold_tcp(const struct session *s)
{
    return s->port->options.trust_host;
}

int
relay_start(int fd OVS_UNUSED, const struct port *owner OVS_UNUSED,
            int *guest_fd OVS_UNUSED)
{
    return EMFILE;
}

void
data_paths_suspect(const char *host OVS_UNUSED)
{
}

int
data_paths_get_lasting_error(const char *host OVS_UNUSED)
{
    return tunnel_error;
}

void
peers_want(const char *host OVS_UNUSED)
{
}

void
peers_note_backlog(const char *host OVS_UNUSED)
{
}

void
peers_note_stream(const char *host OVS_UNUSED)
{
}

bool
peers_is_behind(const char *host OVS_UNUSED)
{
    return is_behind;
}

bool
peers_makes_streams(const char *host)
{
    return peers_is_behind(host);
}

bool
session_has_unread(const struct session *s OVS_UNUSED)
{
    return false;
}

void
far_timers_wake(const struct channel *c OVS_UNUSED)
{
}

void
far_timers_wake_all(void)
{
}

bool
peers_send(const char *host OVS_UNUSED, const char *method,
           struct json *params)
{
    ovs_strlcpy(said, method, sizeof said);
    far_get_number(params, "generation", UINT32_MAX, &said_generation);
    said_current = far_get_bool(params, "current");
    if (!strcmp(method, "broken")) {
        broken_generation = said_generation;
    }
    n_said++;
    json_destroy(params);
    return true;
}

struct remote_host *
remote_host_lookup(const char *name OVS_UNUSED)
{
    return remote_is_known ? &remote : NULL;
}

void
tunnel_expect(const struct tunnel_purpose *purpose OVS_UNUSED,
              tunnel_func *done OVS_UNUSED,
              uint8_t ticket[TUNNEL_TICKET_SIZE])
{
    memset(ticket, 0, TUNNEL_TICKET_SIZE);
}

void
tunnel_dial(const char *ip OVS_UNUSED, uint16_t data_port OVS_UNUSED,
            const uint8_t ticket[TUNNEL_TICKET_SIZE] OVS_UNUSED,
            const struct tunnel_purpose *purpose, tunnel_func *done)
{
    dialed = *purpose;
    dial_done = done;
    n_dialed++;
}

void
far_transport_note_stream(struct channel *c OVS_UNUSED,
                          unsigned int lane OVS_UNUSED)
{
}

long long int
far_transport_get_next_attempt(const struct channel *c OVS_UNUSED,
                               unsigned int lane OVS_UNUSED)
{
    return STREAM_NEVER;
}

void
far_transport_start(struct channel *c OVS_UNUSED, unsigned int lane OVS_UNUSED)
{
    CU_FAIL("there is no uplink");
}

void
far_transport_give_up(struct channel *c, unsigned int lane)
{
    far_transport_start(c, lane);
}

void
far_statistics_sample_lane(const struct channel *c OVS_UNUSED,
                           unsigned int lane OVS_UNUSED)
{
}

void
far_channel_decide(const struct channel *c OVS_UNUSED,
                   struct path_decision *decision)
{
    decision->path = PORT_PATH_NONE;
}

const struct hmap *
channel_get_all(void)
{
    return NULL;
}

void
direct_listen(struct session *s OVS_UNUSED,
              const struct tunnel_purpose *purpose OVS_UNUSED,
              direct_offer_func *offered OVS_UNUSED,
              direct_done_func *done OVS_UNUSED)
{
    CU_FAIL("the endpoint makes no sockets");
}

void
direct_dial(struct session *s, const struct tunnel_purpose *purpose,
            const struct direct_offer *offer OVS_UNUSED,
            direct_done_func *done)
{
    direct_listen(s, purpose, NULL, done);
}

/* The tests. */

/* Begins with a channel that we drive and that an earlier agent opened. */
static void
begin(void)
{
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        attempt_end(&far.streams[i].attempt, false);
    }
    is_behind = false;
    far = (struct channel_far) { .host = "h2", .driver = true };
    channel = (struct channel) { .path = PORT_PATH_TCP, .n_lanes = 1,
                                 .far = &far };
    channel.ends[0].session = &session;
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        far_stream_init(&channel, i);
    }
    port.options.trust_host = true;
    far_stream_resume(&channel, PORT_RESUME_TCP);
    remote_is_known = true;
    n_said = n_dialed = tunnel_error = 0;
    session.n_queued = 0;
}

/* The other agent expects the stream that it was asked for. */
static void
answer(void)
{
    static const uint8_t ticket[TUNNEL_TICKET_SIZE];
    struct json *json = json_object_create();

    far_put_number(json, "generation", said_generation);
    far_put_bytes(json, "ticket", ticket, sizeof ticket);
    far_stream_dial(&channel, 0, json);
    json_destroy(json);
}

/* Lets the stream that was dialed come about, or not, by 'error'. */
static void
end_dial(int error)
{
    int fds[2] = { -1, -1 };

    if (!error && socketpair(AF_UNIX, SOCK_STREAM, 0, fds)) {
        CU_FAIL_FATAL("socketpair");
    }
    dial_done(&dialed, fds[0], error);
    if (!error) {
        close(fds[1]);
    }
}

/* Until the database says where a host is, streams to it are not given up. */
static void
test_far_stream_host_unknown(void)
{
    begin();
    remote_is_known = false;
    far_stream_broken(&channel, 0, 5);
    CU_ASSERT_STRING_EQUAL(said, "open");
    answer();
    CU_ASSERT_EQUAL(n_dialed, 0);

    remote_is_known = true;
    far_stream_run(&channel, time_msec() + 1000);
    CU_ASSERT_EQUAL(n_said, 2);
    answer();
    CU_ASSERT_EQUAL_FATAL(n_dialed, 1);
    end_dial(0);
    CU_ASSERT_EQUAL(far.streams[0].machine.state, STREAM_UP);
    CU_ASSERT_TRUE(far.streams[0].fd >= 0);
    far_stream_uninit(&channel, 0);
}

/* Who does not answer is asked again. */
static void
test_far_stream_no_answer(void)
{
    begin();
    far_stream_broken(&channel, 0, 5);
    far_stream_run(&channel, time_msec() + 1000);
    CU_ASSERT_EQUAL(n_said, 1);
    far_stream_run(&channel, time_msec() + LONG_MS);
    CU_ASSERT_EQUAL(n_said, 2);
}

/* The other end may have the stream that did not come about here: the next one
 * is newer, however soon it is asked for. */
static void
test_far_stream_generations_grow(void)
{
    begin();
    far_stream_broken(&channel, 0, 5);
    for (int i = 0; i < 5; i++) {
        uint32_t last = said_generation;

        answer();
        CU_ASSERT_EQUAL_FATAL(n_dialed, i + 1);
        end_dial(EMFILE);
        far_stream_run(&channel, time_msec() + 1000);
        CU_ASSERT_EQUAL(n_said, i + 2);
        CU_ASSERT_TRUE(said_generation > last);
    }
}

/* An answer that was lost with the control connection is asked for again when
 * there is another one. */
static void
test_far_stream_host_comes_back(void)
{
    begin();
    CU_ASSERT_PTR_NULL(far_stream_want(&channel, 1));
    far_stream_host_up(&channel);
    far_stream_run(&channel, time_msec());
    CU_ASSERT_EQUAL(n_said, 2);

    /* What is whole stays. */
    begin();
    far_stream_host_up(&channel);
    far_stream_run(&channel, time_msec());
    CU_ASSERT_EQUAL(n_said, 0);
}

/* An endpoint that does not read gets no new stream, however often the other
 * says that the last one broke: they would fill its queue. */
static void
test_far_stream_unread(void)
{
    begin();
    session.n_queued = SESSION_MAX_BEHIND;
    far_stream_broken(&channel, 0, 5);
    far_stream_run(&channel, time_msec() + 1000);
    CU_ASSERT_EQUAL(n_said, 0);
    session.n_queued = 0;
    far_stream_run(&channel, time_msec() + 2000);
    CU_ASSERT_EQUAL(n_said, 1);
    /* But it loses the one that it is not to have any more. */
    session.n_queued = SESSION_MAX_BEHIND;
    port.options.trust_host = false;
    CU_ASSERT(far_stream_may_follow(&channel, 0));
}

/* A restarted agent guesses generations by its clock, which may be behind the
 * other host's. */
static void
test_far_stream_clocks_differ(void)
{
    begin();
    far.driver = far.streams[0].machine.drives = false;
    channel.generations[0] = 2000;
    far_stream_expect(&channel, 0, 1000, NULL);
    CU_ASSERT_EQUAL(broken_generation, 2000);
    CU_ASSERT_STRING_EQUAL(said, "later");

    begin();
    far.driver = far.streams[0].machine.drives = false;
    far_stream_replace(&channel);
    CU_ASSERT_FALSE(said_current);
    far_stream_run(&channel, time_msec() + 1000);
    CU_ASSERT_STRING_EQUAL(said, "broken");
    CU_ASSERT_TRUE(said_current);
}

/* New streams that hang at once would keep the requests from failing. */
static void
test_far_stream_black_hole(void)
{
    begin();
    tunnel_error = EMSGSIZE;
    far_stream_broken(&channel, 0, 5);
    answer();
    CU_ASSERT_EQUAL_FATAL(n_dialed, 1);
    end_dial(0);
    far_stream_broken(&channel, 0, said_generation);
    far_stream_run(&channel, time_msec() + 1000);
    CU_ASSERT_EQUAL(n_said, 1);

    tunnel_error = 0;
    far_stream_run(&channel, time_msec() + 2000);
    CU_ASSERT_EQUAL(n_said, 2);
    far_stream_uninit(&channel, 0);
}

/* An agent that is behind is not asked again, up to a bound. */
static void
test_far_stream_behind(void)
{
    begin();
    is_behind = true;
    far_stream_broken(&channel, 0, 5);
    far_stream_run(&channel, time_msec() + LONG_MS);
    CU_ASSERT_EQUAL(n_said, 1);
    answer();
    CU_ASSERT_TRUE(dialed.is_delayed(&dialed));
    far_stream_run(&channel, time_msec() + PEER_LOAD_MAX_WAIT_MS);
    CU_ASSERT_EQUAL(n_said, 2);
    CU_ASSERT_FALSE(dialed.is_delayed(&dialed));
}

/* No deadline runs in the queue, and an answer there is an old one. */
static void
test_far_stream_queued(void)
{
    static struct attempt others[ATTEMPT_WINDOW];

    begin();
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        attempt_begin(&others[i], far.host, port.name, false);
    }
    far_stream_broken(&channel, 0, 5);
    far_stream_run(&channel, time_msec() + LONG_MS);
    said_generation = far.streams[0].wanted_generation;
    answer();
    CU_ASSERT_EQUAL(n_said + n_dialed, 0);
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        attempt_end(&others[i], false);
    }
    far_stream_start_queued();
    CU_ASSERT_EQUAL(n_said, 1);
    far_stream_run(&channel, time_msec() + LONG_MS);
    CU_ASSERT_EQUAL(n_said, 2);
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "host unknown", test_far_stream_host_unknown },
        { "no answer", test_far_stream_no_answer },
        { "generations grow", test_far_stream_generations_grow },
        { "host comes back", test_far_stream_host_comes_back },
        { "unread", test_far_stream_unread },
        { "clocks differ", test_far_stream_clocks_differ },
        { "black hole", test_far_stream_black_hole },
        { "behind", test_far_stream_behind },
        { "queued", test_far_stream_queued },
        CU_TEST_INFO_NULL,
    };
    CU_SuiteInfo suites[] = {
        { "far-stream", NULL, NULL, NULL, NULL, tests },
        CU_SUITE_INFO_NULL,
    };

    if (CU_initialize_registry() || CU_register_suites(suites)) {
        return 99;
    }
    return cunit_run();
}
