/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/tunnel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/config/host-config.h"
#include "agent/peer/crowd.h"
#include "agent/peer/ipsec.h"
#include "agent/peer/sources.h"
#include "agent/peer/tcp-stats.h"
#include "agent/peer/tunnel-socket.h"
#include "agent/util/events.h"
#include "byte-order.h"
#include "common/source-address.h"
#include "common/value.h"
#include "coverage.h"
#include "openvswitch/list.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "socket-util.h"
#include "timeval.h"
#include "util.h"
#include "wire/chan-stream.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_tunnel);

/* Streams between hosts, by what became of them: coverage/show. */
COVERAGE_DEFINE(tunnel_accepted);
COVERAGE_DEFINE(tunnel_made);
COVERAGE_DEFINE(tunnel_dialed);
COVERAGE_DEFINE(tunnel_failed);
COVERAGE_DEFINE(tunnel_bad_hello);
COVERAGE_DEFINE(tunnel_bad_ticket);
COVERAGE_DEFINE(tunnel_timed_out);
COVERAGE_DEFINE(tunnel_crowded_out);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Connections taken in one go. */
#define ACCEPT_BATCH 64
#define PAUSE_MS 500            /* When that fails, for want of descriptors. */

/* A stream that is not yet the endpoints'. */
struct conn {
    struct crowd_member member; /* In 'accepted' or 'dialed', eldest first. */
    struct event_source source;
    long long int deadline;

    /* Bytes of the hello or the answer, so far. */
    union {
        struct tunnel_hello hello;
        struct tunnel_answer answer;
    };
    size_t n_bytes;

    /* Dialed only. */
    struct sockaddr_storage target;
    struct in6_addr from;       /* Unspecified: the route chooses. */
    bool hello_sent;
    struct tunnel_purpose purpose;
    tunnel_func *done;
};

/* A ticket that waits for its stream. */
struct expected {
    struct ovs_list node;       /* In 'expected', eldest first. */
    uint8_t ticket[TUNNEL_TICKET_SIZE];
    struct tunnel_purpose purpose;
    tunnel_func *done;
    long long int deadline;
};

static struct ovs_list accepted = OVS_LIST_INITIALIZER(&accepted);
static struct ovs_list dialed = OVS_LIST_INITIALIZER(&dialed);
static struct ovs_list expected = OVS_LIST_INITIALIZER(&expected);
static struct event_source listener = { .fd = -1 };
static char *listen_address;    /* "ip port", as 'listener' was made for. */
static char *problem;           /* Why there is no listener. */
static long long int accept_after;      /* Paused until then; 0: not. */

/* Returns why other hosts cannot send data here, or NULL. */
const char *
tunnel_get_problem(void)
{
    return problem;
}

/* The last stream that was refused for going round IPsec.  It is a problem for
 * as long as its dialer keeps trying. */
#define REFUSAL_MS 10000
static char refusal[400];
static long long int refusal_until;

/* Returns a sentence about that stream, or NULL. */
const char *
tunnel_get_refusal(void)
{
    return time_msec() < refusal_until ? refusal : NULL;
}

/* Returns ENOKEY if 'conn', which is connected for 'purpose', goes round
 * IPsec, or else 0. */
static int
check_ipsec(const struct conn *conn, const struct tunnel_purpose *purpose)
{
    bool is_dialed = conn->done != NULL;
    char source[INET6_ADDRSTRLEN];
    struct tcp_stats ends;

    if (!ipsec_get_seqno()) {
        return 0;
    }
    if (!purpose->peer_ip[0]) {
        return ENOKEY;          /* A new agent has yet to read the database. */
    }
    if (!tcp_stats_init(&ends, conn->source.fd)
        || !sources_evades_ipsec(&ends, purpose->peer_ip, is_dialed)) {
        return 0;
    }
    value_format_ip(&ends.ips[!is_dialed], source);
    snprintf(refusal, sizeof refusal, "a stream with the host at %s is "
             "refused: IPsec covers that host, but not the stream's source "
             "%s; give both hosts the same policies and release, or add a "
             "policy for that source", purpose->peer_ip, source);
    refusal_until = time_msec() + REFUSAL_MS;
    VLOG_INFO_RL(&rl, "%s", refusal);
    return ENOKEY;
}

static void
conn_close(struct conn *conn, bool keep_fd)
{
    int fd = conn->source.fd;

    events_remove(&conn->source);
    if (!keep_fd && fd >= 0) {
        close(fd);
    }
    ovs_list_remove(&conn->member.node);
    free(conn);
}

/* Gives the stream to whoever waits for it, and forgets it. */
static void
conn_done(struct conn *conn, const struct tunnel_purpose *purpose_,
          tunnel_func *done, int error)
{
    struct tunnel_purpose purpose = *purpose_;
    int fd = error ? -1 : conn->source.fd;

    conn_close(conn, !error);
    done(&purpose, fd, error);
}

/* Reads until 'size' bytes are there.  Returns 0, EAGAIN if they are not yet,
 * or what is wrong. */
static int
conn_read(struct conn *conn, size_t size)
{
    while (conn->n_bytes < size) {
        ssize_t n = recv(conn->source.fd,
                         (char *) &conn->hello + conn->n_bytes,
                         size - conn->n_bytes, MSG_DONTWAIT);
        if (n > 0) {
            conn->n_bytes += n;
        } else if (!n) {
            return ECONNRESET;
        } else if (errno != EINTR) {
            return errno;
        }
    }
    return 0;
}

/* Expecting. */

/* Takes the ticket of 'hello' out of those that wait.  Returns NULL if there
 * is none, or if it is for something else. */
static struct expected *
take_expected(const struct tunnel_hello *hello)
{
    struct expected *e;

    LIST_FOR_EACH (e, node, &expected) {
        /* Whoever guesses learns nothing from how long it takes. */
        if (!CRYPTO_memcmp(e->ticket, hello->ticket, sizeof e->ticket)) {
            ovs_list_remove(&e->node);
            if (!memcmp(e->purpose.channel, hello->channel,
                        sizeof hello->channel)
                && e->purpose.lane == ntohl(hello->lane)
                && e->purpose.generation == ntohl(hello->generation)) {
                return e;
            }
            e->done(&e->purpose, -1, EPROTO);
            free(e);
            return NULL;
        }
    }
    return NULL;
}

static bool
hello_is_good(const struct tunnel_hello *hello)
{
    static const uint8_t zeros[sizeof hello->reserved];

    return hello->magic == htonll(TUNNEL_MAGIC)
           && hello->version == htons(TUNNEL_VERSION)
           && hello->stream_version == htons(CHAN_STREAM_VERSION)
           && !memcmp(hello->reserved, zeros, sizeof zeros);
}

static void
handle_hello(struct conn *conn)
{
    const struct tunnel_answer answer = { .magic = htonll(TUNNEL_MAGIC) };

    if (!hello_is_good(&conn->hello)) {
        COVERAGE_INC(tunnel_bad_hello);
        conn_close(conn, false);
        return;
    }
    struct expected *e = take_expected(&conn->hello);
    if (!e) {
        COVERAGE_INC(tunnel_bad_ticket);
        VLOG_INFO_RL(&rl, "a stream with a ticket that does not wait, or not "
                     "any more, was refused");
        conn_close(conn, false);
        return;
    }
    int error = check_ipsec(conn, &e->purpose);

    /* The socket is fresh: its buffer has room. */
    if (!error && send(conn->source.fd, &answer, sizeof answer,
                       MSG_DONTWAIT | MSG_NOSIGNAL) != sizeof answer) {
        error = ECONNRESET;
    }
    if (!error) {
        COVERAGE_INC(tunnel_made);
    }
    conn_done(conn, &e->purpose, e->done, error);
    free(e);
}

static void
accepted_ready(struct event_source *source, uint32_t events OVS_UNUSED)
{
    struct conn *conn = CONTAINER_OF(source, struct conn, source);
    int error = conn_read(conn, sizeof conn->hello);

    if (!error) {
        handle_hello(conn);
    } else if (error != EAGAIN) {
        COVERAGE_INC(tunnel_bad_hello);
        conn_close(conn, false);
    }
}

/* Makes room for one more connection from 'peer'. */
static void
crowd_out(const struct in6_addr *peer)
{
    struct crowd_member *surplus = crowd_find_surplus(&accepted, peer);

    if (surplus) {
        COVERAGE_INC(tunnel_crowded_out);
        conn_close(CONTAINER_OF(surplus, struct conn, member), false);
    }
}

static void
listener_ready(struct event_source *source, uint32_t events OVS_UNUSED)
{
    for (int i = 0; i < ACCEPT_BATCH; i++) {
        struct sockaddr_storage ss;
        socklen_t len = sizeof ss;
        int fd = accept4(source->fd, (struct sockaddr *) &ss, &len,
                         SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
                VLOG_WARN_RL(&rl, "accept: %s", ovs_strerror(errno));
                events_modify(source, 0);       /* It stays ready. */
                accept_after = time_msec() + PAUSE_MS;
            }
            return;
        }
        struct conn *conn = xzalloc(sizeof *conn);

        conn->member.address = ss_get_address(&ss);
        conn->deadline = time_msec() + TUNNEL_HELLO_MS;
        COVERAGE_INC(tunnel_accepted);
        crowd_out(&conn->member.address);
        ovs_list_push_back(&accepted, &conn->member.node);
        tunnel_socket_set_options(fd);
        if (events_add(&conn->source, fd, EPOLLIN, accepted_ready)) {
            conn->source.fd = fd;
            conn_close(conn, false);
            continue;
        }
        /* Who has said hello already is not to be crowded out by the next. */
        accepted_ready(&conn->source, EPOLLIN);
    }
}

/* Makes a ticket for a stream with 'purpose', good for TUNNEL_TICKET_MS; what
 * becomes of it, 'done' is told. */
void
tunnel_expect(const struct tunnel_purpose *purpose, tunnel_func *done,
              uint8_t ticket[TUNNEL_TICKET_SIZE])
{
    struct expected *e = xzalloc(sizeof *e);

    if (getrandom(e->ticket, sizeof e->ticket, 0) != sizeof e->ticket) {
        VLOG_FATAL("getrandom: %s", ovs_strerror(errno));
    }
    e->purpose = *purpose;
    e->done = done;
    e->deadline = time_msec() + TUNNEL_TICKET_MS;
    ovs_list_push_back(&expected, &e->node);
    memcpy(ticket, e->ticket, sizeof e->ticket);
}

/* Dialing. */

static void dialed_ready(struct event_source *, uint32_t events);

/* Dials the next of those that wait for 'peer', unless so many are under way
 * that it would take them for a crowd of strangers. */
static void
dial_next(const struct in6_addr *peer)
{
    struct conn *conn, *next = NULL;
    size_t n = 0;

    LIST_FOR_EACH (conn, member.node, &dialed) {
        if (memcmp(&conn->member.address, peer, sizeof *peer)
            || !conn->deadline) {
            continue;
        } else if (conn->source.fd >= 0) {
            n++;
        } else if (!next) {
            next = conn;
        }
    }
    /* The probes of this agent and of the doctor count at the peer too. */
    if (!next || n >= CROWD_MAX_PER_SOURCE - 2) {
        return;
    }
    source_address_set(&next->from);
    int fd = tunnel_socket_dial(&next->target, next->purpose.is_narrow);
    source_address_set(NULL);
    if (fd < 0 || events_add(&next->source, fd, EPOLLOUT, dialed_ready)) {
        if (fd >= 0) {
            close(fd);
        }
        next->deadline = 0;     /* Told by tunnel_run(). */
        poll_immediate_wake();
    }
}

/* 'conn', which was dialed, has come to an end: well, if 'error' is 0. */
static void
dial_done(struct conn *conn, int error)
{
    struct in6_addr peer = conn->member.address;

    if (error) {
        COVERAGE_INC(tunnel_failed);
    }
    conn_done(conn, &conn->purpose, conn->done, error);
    dial_next(&peer);
}

static void
dialed_ready(struct event_source *source, uint32_t events OVS_UNUSED)
{
    struct conn *conn = CONTAINER_OF(source, struct conn, source);
    int error = 0;

    if (!conn->hello_sent) {
        error = check_connection_completion(source->fd);
        error = error ? error : check_ipsec(conn, &conn->purpose);
        if (!error && send(source->fd, &conn->hello, sizeof conn->hello,
                           MSG_DONTWAIT | MSG_NOSIGNAL)
                      != sizeof conn->hello) {
            error = ECONNRESET;
        }
        if (!error) {
            conn->hello_sent = true;
            events_modify(source, EPOLLIN);
            return;
        }
    } else {
        error = conn_read(conn, sizeof conn->answer);
        if (error == EAGAIN) {
            return;
        }
        if (!error && (conn->answer.magic != htonll(TUNNEL_MAGIC)
                       || conn->answer.status || conn->answer.reserved)) {
            error = EACCES;
        }
    }
    dial_done(conn, error);
}

/* Makes a stream with 'purpose' to the agent at 'ip' and 'port', who gave us
 * 'ticket'.  'done' is told what becomes of it. */
void
tunnel_dial(const char *ip, uint16_t port,
            const uint8_t ticket[TUNNEL_TICKET_SIZE],
            const struct tunnel_purpose *purpose, tunnel_func *done)
{
    struct conn *conn = xzalloc(sizeof *conn);
    char *target = xasprintf(strchr(ip, ':') ? "[%s]:%u" : "%s:%u", ip, port);
    const struct in6_addr *from = sources_get_for_tunnel(ip, port);

    conn->from = from ? *from : in6addr_any;
    conn->source.fd = -1;
    conn->purpose = *purpose;
    conn->done = done;
    conn->deadline = time_msec() + TUNNEL_DIAL_MS;
    conn->hello.magic = htonll(TUNNEL_MAGIC);
    conn->hello.version = htons(TUNNEL_VERSION);
    conn->hello.stream_version = htons(CHAN_STREAM_VERSION);
    conn->hello.lane = htonl(purpose->lane);
    conn->hello.generation = htonl(purpose->generation);
    memcpy(conn->hello.ticket, ticket, sizeof conn->hello.ticket);
    memcpy(conn->hello.channel, purpose->channel,
           sizeof conn->hello.channel);
    ovs_list_push_back(&dialed, &conn->member.node);
    COVERAGE_INC(tunnel_dialed);

    if (inet_parse_active(target, 0, &conn->target, false, NULL)) {
        conn->member.address = ss_get_address(&conn->target);
        dial_next(&conn->member.address);
    } else {
        conn->deadline = 0;
        poll_immediate_wake();
    }
    free(target);
}

/* Running. */

static void
close_listener(void)
{
    int fd = listener.fd;

    if (fd >= 0) {
        events_remove(&listener);
        close(fd);
    }
}

/* Listens on 'address', "port:ip".  Returns 0 or a positive errno. */
static int
open_listener(const char *address, uint16_t port)
{
    int fd = inet_open_passive(SOCK_STREAM, address, port, NULL, 0, false);
    if (fd < 0) {
        return -fd;
    }
    /* Again: that was for ten at a time.  Who finds no room comes back after a
     * second. */
    int error = listen(fd, CROWD_MAX)
                ? errno : events_add(&listener, fd, EPOLLIN, listener_ready);
    if (error) {
        close(fd);
    }
    return error;
}

/* Listens where 'hc' says, if it says; tries again what did not go. */
void
tunnel_configure(const struct host_config *hc)
{
    char *address = hc->has_encap
                    ? xasprintf(strchr(hc->encap_ip_string, ':')
                                ? "%u:[%s]" : "%u:%s", hc->encap_port,
                                hc->encap_ip_string)
                    : NULL;

    if (nullable_string_is_equal(address, listen_address) && !problem) {
        free(address);
        return;
    }
    close_listener();
    free(listen_address);
    listen_address = address;
    char *was = problem;
    problem = NULL;
    if (!address) {
        free(was);
        return;
    }
    int error = open_listener(address, hc->encap_port);
    if (error) {
        problem = xasprintf("cannot listen for other hosts on %s port %u: %s "
                            "(external_ids:pvrdma-encap-ip and "
                            "pvrdma-encap-port)", hc->encap_ip_string,
                            hc->encap_port, ovs_strerror(error));
        if (!nullable_string_is_equal(problem, was)) {
            VLOG_WARN("%s", problem);
        }
    }
    free(was);
}

void
tunnel_run(void)
{
    long long int now = time_msec();
    struct expected *e;
    struct conn *conn;

    if (accept_after && now >= accept_after) {
        accept_after = 0;
        events_modify(&listener, EPOLLIN);
    }
    LIST_FOR_EACH_SAFE (conn, member.node, &accepted) {
        if (now < conn->deadline) {
            break;
        }
        COVERAGE_INC(tunnel_timed_out);
        conn_close(conn, false);
    }
    LIST_FOR_EACH_SAFE (conn, member.node, &dialed) {
        if (now < conn->deadline) {
            continue;
        }
        if (conn->deadline && conn->purpose.is_delayed(&conn->purpose)) {
            conn->deadline = now + TUNNEL_DIAL_MS;
        } else {
            dial_done(conn, ETIMEDOUT);
        }
    }
    LIST_FOR_EACH_SAFE (e, node, &expected) {
        if (now < e->deadline) {
            break;
        }
        ovs_list_remove(&e->node);
        if (e->purpose.is_delayed(&e->purpose)) {
            e->deadline = now + TUNNEL_TICKET_MS;
            ovs_list_push_back(&expected, &e->node);
        } else {
            e->done(&e->purpose, -1, ETIMEDOUT);
            free(e);
        }
    }
}

void
tunnel_wait(void)
{
    const struct expected *e;
    const struct conn *conn;

    if (accept_after) {
        poll_timer_wait_until(accept_after);
    }
    LIST_FOR_EACH (conn, member.node, &accepted) {
        poll_timer_wait_until(conn->deadline);
        break;
    }
    LIST_FOR_EACH (conn, member.node, &dialed) {
        poll_timer_wait_until(conn->deadline);
    }
    LIST_FOR_EACH (e, node, &expected) {
        poll_timer_wait_until(e->deadline);
        break;
    }
}

/* Forgets all streams that are not the endpoints' yet; nobody is told. */
void
tunnel_destroy(void)
{
    struct expected *e;
    struct conn *conn;

    close_listener();
    LIST_FOR_EACH_SAFE (conn, member.node, &accepted) {
        conn_close(conn, false);
    }
    LIST_FOR_EACH_SAFE (conn, member.node, &dialed) {
        conn_close(conn, false);
    }
    LIST_FOR_EACH_SAFE (e, node, &expected) {
        ovs_list_remove(&e->node);
        free(e);
    }
    free(listen_address);
    free(problem);
    listen_address = problem = NULL;
}
