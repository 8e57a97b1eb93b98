/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/peers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/host-claim.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/config/host-config.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peer-dial.h"
#include "agent/peer/peer-link.h"
#include "agent/peer/peer-listener.h"
#include "agent/peer/peer-silence.h"
#include "agent/peer/sources.h"
#include "agent/util/history.h"
#include "agent/util/parking.h"
#include "common/release-age.h"
#include "common/source-address.h"
#include "coverage.h"
#include "hash.h"
#include "jsonrpc.h"
#include "openvswitch/hmap.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "random.h"
#include "sset.h"
#include "stream-ssl.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_peers);

COVERAGE_DEFINE(peer_message_sent);
COVERAGE_DEFINE(peer_visit);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

#define REDIAL_MS 1000
#define MAX_BACKLOG (16 << 20)  /* Bytes that a peer may leave unread. */
#define MAX_MESSAGE_BYTES (1 << 20)     /* The longest, "members" of a large
                                         * group, take a tenth. */
#define MESSAGES_PER_RUN 200
#define IDLE_ROUNDS 4           /* Without a message; then a peer is parked. */

/* What those may cost us that have proven nothing: bytes of a hello, and hosts
 * that only they have heard of (without keys anybody may say any name). */
#define MAX_HELLO_BYTES 65536
#define MAX_UNKNOWN_PEERS 1024

struct peer {
    struct hmap_node node;      /* In 'peers', by name. */
    char *name;
    struct peer_link *link;     /* The one in use, or NULL. */
    struct peer_dial dial;      /* Only while there is no 'link'. */
    bool awaits_turn;           /* For start_dials(). */
    uint32_t rank;              /* Random: its order there. */
    char *target;               /* Dialed: "ssl:1.2.3.4:7472". */
    char *address;              /* As last in the database, or NULL. */
    bool moved;                 /* 'address' has changed; 'ops' is to hear. */
    bool up;
    long long int up_at;        /* time_msec() when it last came up. */
    bool greeted;               /* In this round; up at its end. */
    bool look;                  /* Has it moved?  See peers_want(). */
    long long int wanted_at;    /* The last peers_want(). */
    long long int wanted_until; /* By this agent, which dials until then. */
    long long int kept_until;   /* The peer's own connection stays so long. */
    long long int dial_after;   /* The last dial, or its link, has failed. */
    char *why;                  /* Why it is not up, or NULL. */
    struct peer_silence silence;
    struct peer_load load;
    unsigned int n_heard;       /* Bytes that 'link' had received last. */

    struct ovs_list awake_node; /* In 'awake', unless parked. */
    struct parking parking;
    unsigned int n_idle_rounds; /* Since its last message. */
};

static const struct peers_ops *ops;
static struct hmap peers = HMAP_INITIALIZER(&peers);
static struct ovs_list awake = OVS_LIST_INITIALIZER(&awake);
static char *own_name;
static bool secure;             /* Do we have keys? */
static bool keys_given;         /* As options. */
static uint64_t n_refused;      /* Peers that were not who they said. */
static int wanted_ms = 60000;   /* A connection lives on without business. */
static long long int round_at;  /* When peers_run() began last. */
static int probe_ms = PEER_LOAD_PROBE_MS;
static bool reasons_changed;    /* Since the path decision was told. */

/* The last host that was refused for its certificate.  It is a problem for as
 * long as that host keeps dialing. */
#define MISNAMED_MS 10000
static char *misnamed;
static long long int misnamed_until;

static struct peer *
peer_lookup(const char *name)
{
    struct peer *peer;

    HMAP_FOR_EACH_WITH_HASH (peer, node, hash_string(name, 0), &peers) {
        if (!strcmp(peer->name, name)) {
            return peer;
        }
    }
    return NULL;
}

/* Peers. */

static void
peer_wake(struct parking *parking)
{
    struct peer *peer = CONTAINER_OF(parking, struct peer, parking);

    peer->n_idle_rounds = 0;
    ovs_list_push_back(&awake, &peer->awake_node);
}

static void
peer_set_why(struct peer *peer, const char *why)
{
    if (!nullable_string_is_equal(peer->why, why)) {
        free(peer->why);
        peer->why = nullable_xstrdup(why);
        reasons_changed = true;
    }
}

static void
peer_close(struct peer *peer)
{
    peer_dial_cancel(&peer->dial);
    peer_link_destroy(peer->link);
    peer->link = NULL;
    peer->awaits_turn = false;
}

static void
peer_down(struct peer *peer, const char *why)
{
    peer_set_why(peer, why);
    if (peer->up) {
        peer->up = false;
        VLOG_INFO("host %s: control connection lost (%s)", peer->name, why);
        ops->down(peer->name);
    }
}

static void
peer_not_reached(struct peer *peer, int error)
{
    const char *why = error && error != ETIMEDOUT ? ovs_retval_to_string(error)
                                                  : "it does not answer";

    if (!peer->why) {
        VLOG_INFO_RL(&rl, "host %s: not reached (%s); see pvrdma/show",
                     peer->name, why);
        history_add("host %s not reached: %s", peer->name, why);
    }
    peer_set_why(peer, why);
    peer->dial_after = time_msec() + REDIAL_MS;
}

static void
peer_destroy(struct peer *peer)
{
    parking_leave(&peer->parking);
    ovs_list_remove(&peer->awake_node);
    peer_close(peer);
    hmap_remove(&peers, &peer->node);   /* Who wants it now gets another. */
    peer_down(peer, "closed");
    peer_silence_reset(&peer->silence);
    free(peer->target);
    free(peer->address);
    free(peer->why);
    free(peer->name);
    free(peer);
}

/* 'host', which may be NULL, is what the database has about 'peer'. */
static void
peer_note_address(struct peer *peer, const struct remote_host *host)
{
    if (host && host->encap_ip[0]
        && !nullable_string_is_equal(peer->address, host->encap_ip)) {
        parking_leave(&peer->parking);
        peer->moved = peer->address != NULL;
        free(peer->address);
        peer->address = xstrdup(host->encap_ip);
    }
}

static struct peer *
peer_create(const char *name)
{
    struct peer *peer = xzalloc(sizeof *peer);

    peer->name = xstrdup(name);
    peer->rank = random_uint32();
    peer_wake(&peer->parking);
    peer_note_address(peer, remote_host_lookup(name));
    hmap_insert(&peers, &peer->node, hash_string(name, 0));
    return peer;
}

/* Dials 'peer' no more.  Who has dialed this host stays. */
static void
peer_hang_up(struct peer *peer, const char *why)
{
    if (!peer->link || peer->link->dialed) {
        peer_close(peer);
        peer_down(peer, why);
    }
}

/* Has 'peer' dialed, or again where it has moved.  A host whose name is
 * another's dials nobody: it would be taken for that one, whose link would
 * go. */
static void
peer_dial(struct peer *peer)
{
    const struct remote_host *host = remote_host_lookup(peer->name);
    char *target;

    if (!host_claim_holds(own_name)) {
        peer_hang_up(peer, "this host's name may be another's");
        return;
    }
    if (!host || !host->encap_ip[0]) {
        peer_hang_up(peer, host ? "it has no external_ids:pvrdma-encap-ip"
                           : "the database does not know it");
        return;
    }
    peer_note_address(peer, host);
    target = peer_link_format_target(secure ? "ssl" : "tcp", host->encap_ip,
                                     host->control_port);
    if (!nullable_string_is_equal(target, peer->target)) {
        peer_hang_up(peer, peer->up ? "it has another address" : peer->why);
        peer->dial_after = 0;
    }
    free(peer->target);
    peer->target = target;
    peer->awaits_turn = !peer->link && !peer->dial.stream
                        && time_msec() >= peer->dial_after;
}

static void
peer_run_dial(struct peer *peer)
{
    struct stream *stream = NULL;
    int error = peer_dial_run(&peer->dial, &stream);

    if (!error) {
        peer->link = peer_link_create(stream, true);
    } else if (error != EAGAIN) {
        peer_not_reached(peer, error);
    } else if (peer->dial.is_late) {
        peer_not_reached(peer, ETIMEDOUT);
    }
}

/* A host whose silence is being timed comes first, and a lost host last.
 * Otherwise the order is random, since all hosts of a job want their peers in
 * the same order. */
static uint64_t
peer_get_rank(const struct peer *peer)
{
    return (uint64_t) (peer->silence.is_lost ? 2 : !peer->why) << 32
           | peer->rank;
}

static void
start_dials(void)
{
    while (peer_dial_has_room()) {
        struct peer *peer, *next = NULL;

        LIST_FOR_EACH (peer, awake_node, &awake) {
            if (peer->awaits_turn
                && (!next || peer_get_rank(peer) < peer_get_rank(next))) {
                next = peer;
            }
        }
        if (!next) {
            return;
        }
        next->awaits_turn = false;
        next->rank = random_uint32();

        int error = peer_dial_start(&next->dial, next->target,
                                    sources_get(next->address));
        if (error) {
            peer_not_reached(next, error);
        } else {
            peer_run_dial(next);
        }
    }
}

/* Keeps the control connection to 'name' for a while, and makes it if there
 * is none.  Calls nobody back: callers hold what that could take away. */
void
peers_want(const char *name)
{
    struct peer *peer = peer_lookup(name);

    if (!own_name || !strcmp(name, own_name)) {
        return;
    }
    peer = peer ? peer : peer_create(name);
    peer->wanted_at = time_msec();
    peer->wanted_until = peer->wanted_at + wanted_ms;
    peer->look = peer->link != NULL;
    if (!peer->look) {
        peer_dial(peer);
    }
}

/* Sends a notification; takes 'params'.  Returns false if the connection is
 * not up. */
bool
peers_send(const char *name, const char *method, struct json *params)
{
    struct peer *peer = peer_lookup(name);

    if (!peer || !peer->up) {
        json_destroy(params);
        return false;
    }
    COVERAGE_INC(peer_message_sent);
    parking_leave(&peer->parking);
    peer->n_idle_rounds = 0;
    peer_link_send(peer->link, method, params);
    if (jsonrpc_session_get_backlog(peer->link->session) > MAX_BACKLOG) {
        VLOG_WARN_RL(&rl, "host %s: does not read what it is sent", name);
        jsonrpc_session_force_reconnect(peer->link->session);
    }
    return true;
}

bool
peers_is_up(const char *name)
{
    const struct peer *peer = peer_lookup(name);
    return peer && peer->up;
}

/* Something that concerns the host 'name' waits in a queue of this agent. */
void
peers_note_backlog(const char *name)
{
    struct peer *peer = peer_lookup(name);

    if (peer && peer_load_note_backlog(&peer->load, time_msec()) && peer->up) {
        peers_send(name, "busy", json_object_create());
    }
}

/* An endpoint has got a stream to the host 'name'. */
void
peers_note_stream(const char *name)
{
    struct peer *peer = peer_lookup(name);

    if (peer) {
        peer->load.progress_until = time_msec() + PEER_LOAD_MEMORY_MS;
    }
}

/* Has this agent, or that of 'name', had a backlog with the other lately? */
bool
peers_is_behind(const char *name)
{
    const struct peer *peer = peer_lookup(name);

    return peer && peer->up && time_msec() < peer->load.behind_until;
}

/* Does the queue of streams to 'name' move, at whichever host it is? */
bool
peers_makes_streams(const char *name)
{
    const struct peer *peer = peer_lookup(name);

    return peer && peer->up && time_msec() < MAX(peer->load.progress_until,
                                                 peer->load.behind_until);
}

/* Does the connection to 'name' wait only for this agent's window, or for a
 * handshake with a host whose kernel has answered? */
bool
peers_is_connecting(const char *name)
{
    const struct peer *peer = peer_lookup(name);

    return peer && !peer->up && !peer->silence.is_lost
           && (peer->dial.has_tcp || !peer->why || (peer->link && secure));
}

/* See peer-silence.h. */
bool
peers_is_lost(const char *name)
{
    const struct peer *peer = peer_lookup(name);

    return peer && peer->silence.is_lost;
}

/* Has the connection to 'name' come up within the last 'ms'? */
bool
peers_came_up(const char *name, long long int ms)
{
    const struct peer *peer = peer_lookup(name);

    return peer && peer->up && time_msec() < peer->up_at + ms;
}

/* A dead_hosts_probe. */
bool
peers_probe(const char *name, bool dial, bool *silentp)
{
    if (dial) {
        peers_want(name);
    }

    const struct peer *peer = peer_lookup(name);
    *silentp = peer && !peer->up && peer->why;
    return peers_is_up(name);
}

/* Tells the path decision which hosts do not answer, and takes in their
 * addresses. */
void
peers_refresh_reachability(void)
{
    struct remote_host *host;

    REMOTE_HOST_FOR_EACH (host) {
        struct peer *peer = peer_lookup(host->name);

        if (peer) {
            peer_note_address(peer, host);
        }
        if (host->encap_ip[0]) {
            free(host->unreachable);
            host->unreachable = (peer && !peer->up
                                 ? nullable_xstrdup(peer->why) : NULL);
            host->path.unreachable = host->unreachable;
            host->path.reached = peer && peer->up;
        }
    }
    reasons_changed = false;
}

/* Who is it? */

#define OUTDATED "its agent is of " RELEASE_OUTDATED "; " RELEASE_REMEDY

/* A hello does not tell the release.  The row is asked only then, since a
 * restored database may have an old one for a host that is connected. */
static bool
is_outdated(const char *name)
{
    const struct remote_host *host = remote_host_lookup(name);

    return host && host->is_outdated;
}

/* 'link' has said that it is 'name'.  Returns false if it has to go. */
static bool
handle_hello(struct peer_link *link, const struct json *params,
             struct peer *known)
{
    const char *name = peer_link_parse_hello(params);

    if (!name) {
        VLOG_WARN_RL(&rl, "%s: a hello that is not understood; is its agent "
                     "of another version?",
                     jsonrpc_session_get_name(link->session));
        return false;
    }
    const char *cn = jsonrpc_session_get_id(link->session);
    if ((secure && !nullable_string_is_equal(cn, name))
        || !strcmp(name, own_name) || (known && strcmp(known->name, name))) {
        n_refused++;
        if (secure && !nullable_string_is_equal(cn, name)) {
            free(misnamed);
            misnamed = xasprintf("host %s is refused: its certificate is for "
                                 "\"%s\"; make its external_ids:system-id and "
                                 "its certificate's CN the same", name,
                                 cn ? cn : "");
            misnamed_until = time_msec() + MISNAMED_MS;
        }
        VLOG_WARN_RL(&rl, "%s: says that it is host %s, but %s%s: refused",
                     jsonrpc_session_get_name(link->session), name,
                     !strcmp(name, own_name) ? "that is this host's name"
                     : known ? "the database has another there: "
                     : "its certificate is for ",
                     !strcmp(name, own_name) ? ""
                     : known ? known->name : cn ? cn : "nobody");
        return false;
    }
    if (is_outdated(name)) {
        VLOG_WARN_RL(&rl, "host %s is refused: " OUTDATED, name);
        return false;
    }
    link->greeted = true;
    if (known) {
        return true;
    }

    /* A stranger: now it is one of ours, unless what we dialed is to stay. */
    struct peer *peer = peer_lookup(name);
    if (!peer && hmap_count(&peers) >= MAX_UNKNOWN_PEERS
        && !remote_host_lookup(name)) {
        n_refused++;
        VLOG_WARN_RL(&rl, "%s: host %s is not in the database, and there are "
                     "too many such: refused; a cluster with keys keeps "
                     "strangers out",
                     jsonrpc_session_get_name(link->session), name);
        return false;
    }
    peer = peer ? peer : peer_create(name);
    if (peer->link && peer->link->dialed && strcmp(own_name, name) < 0) {
        return false;
    }
    ovs_list_remove(&link->member.node);
    ovs_list_init(&link->member.node);
    parking_leave(&peer->parking);
    peer_close(peer);
    peer->link = link;
    peer->kept_until = time_msec() + wanted_ms;
    if (peer->up) {
        peer->up = false;       /* What was under way on the old one is. */
        ops->down(peer->name);
    }
    return true;
}

/* Those that have said hello in this round are up. */
static void
greeted_up(void)
{
    struct sset names = SSET_INITIALIZER(&names);
    struct peer *peer;

    LIST_FOR_EACH (peer, awake_node, &awake) {
        if (peer->greeted) {
            peer->greeted = false;
            peer->up = true;
            peer->up_at = time_msec();
            peer_silence_hear(&peer->silence);
            if (!peer->link->dialed) {
                sources_check(remote_host_lookup(peer->name));
            }
            peer_set_why(peer, NULL);
            VLOG_INFO("host %s: control connection is up%s", peer->name,
                      secure ? "" : ", unauthenticated");
            sset_add(&names, peer->name);
        }
    }
    if (!sset_is_empty(&names)) {
        ops->up(&names);
    }
    sset_destroy(&names);
}

/* Running. */

/* Logs that 'peer' broke the protocol, and returns that as a reason. */
static const char *
peer_blame(const struct peer *peer)
{
    VLOG_WARN_RL(&rl, "host %s: broke the protocol", peer->name);
    return "it broke the protocol";
}

/* Takes what 'peer' sent; after its hello nothing more in this round.  Returns
 * why its connection has to go, or NULL. */
static const char *
peer_receive(struct peer *peer)
{
    for (int i = 0; i < MESSAGES_PER_RUN && !peer->greeted; i++) {
        struct peer_link *link = peer->link;
        struct jsonrpc_msg *msg = peer_link_receive(link);
        const char *why = NULL;

        if (!msg) {
            return (peer_link_exceeds(link, MAX_MESSAGE_BYTES)
                    ? peer_blame(peer) : NULL);
        }
        peer->n_idle_rounds = 0;

        const struct json *params = peer_link_params(msg);
        if (!params || (!link->greeted && strcmp(msg->method, "hello") != 0)) {
            why = peer_blame(peer);
        } else if (!link->greeted) {
            if (handle_hello(link, params, peer)) {
                peer_link_greet(link, own_name);
                peer->greeted = true;
            } else if (is_outdated(peer->name)) {
                why = OUTDATED;
            } else {
                why = "the agent at its address has another name, certificate "
                      "or version";
            }
        } else if (!strcmp(msg->method, "busy")) {
            peer_load_hear_busy(&peer->load, time_msec());
        } else {
            ops->message(peer->name, msg->method, params);
        }
        jsonrpc_msg_destroy(msg);
        if (why) {
            return why;
        }
    }
    if (!peer->greeted) {
        peers_note_backlog(peer->name);
    }
    return NULL;
}

static void
peer_run(struct peer *peer)
{
    struct peer_link *link = peer->link;

    jsonrpc_session_set_probe_interval(link->session, probe_ms);
    jsonrpc_session_run(link->session);
    if (!jsonrpc_session_is_connected(link->session)) {
        int error = jsonrpc_session_get_last_error(link->session);
        bool dialed = link->dialed;

        peer_close(peer);
        peer->dial_after = dialed ? time_msec() + REDIAL_MS : 0;
        if (error && time_msec() > peer->wanted_at + wanted_ms / 4) {
            peer->wanted_until = 0;     /* It may have hung up for idleness. */
        }
        if (peer->up) {
            peer_down(peer, "the connection was closed");
        } else {
            peer_not_reached(peer, error);
        }
        return;
    }

    const char *why = peer_receive(peer);
    if (why) {
        peer_close(peer);
        peer->dial_after = time_msec() + REDIAL_MS;
        peer_down(peer, why);
    }
}

/* A host that this agent cannot dial has had no chance to answer. */
static void
peer_time_silence(struct peer *peer)
{
    const struct remote_host *host = remote_host_lookup(peer->name);
    bool was_lost = peer->silence.is_lost;

    if (peer->up) {
        /* These bytes include the answers to the connection's own probes. */
        if (jsonrpc_session_is_connected(peer->link->session)
            && jsonrpc_get_received_bytes(peer->link->rpc) != peer->n_heard) {
            peer->n_heard = jsonrpc_get_received_bytes(peer->link->rpc);
            peer_silence_hear(&peer->silence);
        }
    } else if (host && host->encap_ip[0] && host_claim_holds(own_name)
               && (peer->why || !peer->awaits_turn)) {
        if (peer->why) {
            sources_check(host);
        }
        source_address_set(sources_get(host->encap_ip));
        peer_silence_run(&peer->silence, host);
        source_address_set(NULL);
    } else {
        peer_silence_reset(&peer->silence);
    }
    if (peer->silence.is_lost && !was_lost) {
        VLOG_INFO_RL(&rl, "host %s: does not answer, so requests to it fail",
                     peer->name);
        history_add("host %s does not answer, so requests to it fail",
                    peer->name);
    }
    reasons_changed |= peer->silence.is_lost != was_lost;
}

/* Returns false if 'link', a stranger's, has to go. */
static bool
stranger_run(struct peer_link *link)
{
    if (!link->deadline) {
        peer_link_greet(link, own_name);
        link->deadline = time_msec() + PEER_LINK_HELLO_MS;
    }
    jsonrpc_session_run(link->session);
    if (!jsonrpc_session_is_alive(link->session)) {
        return false;
    }
    if (peer_link_exceeds(link, MAX_HELLO_BYTES)) {
        VLOG_WARN_RL(&rl, "%s: its hello has no end: dropped",
                     jsonrpc_session_get_name(link->session));
        return false;
    }

    struct jsonrpc_msg *msg = peer_link_receive(link);
    if (!msg) {
        return time_msec() < link->deadline;
    }
    const struct json *params = peer_link_params(msg);
    bool ok = params && !strcmp(msg->method, "hello")
              && handle_hello(link, params, NULL);
    if (ok) {
        peer_lookup(peer_link_parse_hello(params))->greeted = true;
    }
    jsonrpc_msg_destroy(msg);
    return ok;
}

/* Returns until when 'peer' stays without business.  A host that has dialed
 * and hung up is not dialed back, or the two would take turns for ever. */
static long long int
peer_get_expiry(const struct peer *peer)
{
    return peer->link && !peer->link->dialed
           ? MAX(peer->wanted_until, peer->kept_until) : peer->wanted_until;
}

/* Returns true if the path decision is to be told anew why hosts are not
 * reached. */
bool
peers_run(void)
{
    struct peer *peer;
    struct peer_link *link;

    round_at = time_msec();
    peer_listener_run();
    STRANGER_FOR_EACH_SAFE (link) {
        if (!stranger_run(link)) {
            peer_link_destroy(link);
        }
    }
    parking_run();
    if (own_name && !host_claim_holds(own_name)) {
        HMAP_FOR_EACH (peer, node, &peers) {
            parking_leave(&peer->parking);
        }
    }
    LIST_FOR_EACH_SAFE (peer, awake_node, &awake) {
        COVERAGE_INC(peer_visit);
        if (peer->greeted) {
            continue;
        }
        if (time_msec() >= peer_get_expiry(peer)) {
            if (!ops->has_business(peer->name)) {
                peer_destroy(peer);
                continue;
            }
            peer->wanted_until = time_msec() + wanted_ms;
        }
        if (peer->moved) {
            VLOG_INFO("host %s is at %s now", peer->name, peer->address);
            history_add("host %s is at %s now", peer->name, peer->address);
            peer->moved = false;
            peer->look = true;
            ops->moved(peer->name);
        }
        if (peer->look || !peer->up || !host_claim_holds(own_name)) {
            peer->look = false;
            peer_dial(peer);
        }
        if (peer->dial.stream) {
            peer_run_dial(peer);
        }
        if (peer->link) {
            peer_run(peer);
        }
        peer_time_silence(peer);
    }
    start_dials();
    greeted_up();
    return reasons_changed;
}

static void
peer_wait(struct peer *peer)
{
    long long int due = peer->moved ? 0 : peer_get_expiry(peer);

    poll_timer_wait_until(due);
    peer_silence_wait(&peer->silence);
    if (peer->dial.stream) {
        peer_dial_wait(&peer->dial);
        return;
    }
    if (!peer->link) {
        long long int pause_ms = peer->dial_after - time_msec();

        poll_timer_wait(peer->awaits_turn && peer_dial_has_room() ? 0
                        : pause_ms > 0 ? pause_ms : REDIAL_MS);
        return;
    }
    peer_link_flush(peer->link);
    parking_begin();
    jsonrpc_session_wait(peer->link->session);
    jsonrpc_session_recv_wait(peer->link->session);
    if (peer->link->inbox) {
        poll_immediate_wake();
    } else if (peer->up && ++peer->n_idle_rounds > IDLE_ROUNDS
               && parking_enter(&peer->parking, due, peer_wake)) {
        ovs_list_remove(&peer->awake_node);
    }
}

/* Also writes the messages of this round. */
void
peers_wait(void)
{
    struct peer *peer;

    peer_listener_wait();
    if (reasons_changed) {
        poll_immediate_wake();
    }
    LIST_FOR_EACH_SAFE (peer, awake_node, &awake) {
        peer_wait(peer);
    }
    parking_wait();
    probe_ms = peer_load_next_probe_ms(probe_ms, time_msec() - round_at);
}

/* Configuring. */

void
peers_init(const struct peers_ops *ops_)
{
    const char *other = getenv("PVRDMA_WANTED_MS");

    if (other && atoi(other) > 0) {
        wanted_ms = atoi(other);
    }
    keys_given = stream_ssl_is_configured();
    ops = ops_;
}

/* Closes all connections.  peers_want() makes new ones. */
void
peers_disconnect(void)
{
    while (!hmap_is_empty(&peers)) {
        peer_destroy(CONTAINER_OF(hmap_first(&peers), struct peer, node));
    }
    peer_listener_drop_strangers();
}

/* Listens, and speaks, as 'hc' says; tries again what did not go. */
void
peers_configure(const struct host_config *hc)
{
    bool keys = hc->private_key || keys_given;
    bool v6 = hc->has_encap && strchr(hc->encap_ip_string, ':');
    char *name = hc->has_encap
                 ? xasprintf(v6 ? "%s:%u:[%s]" : "%s:%u:%s",
                             keys ? "pssl" : "ptcp",
                             hc->encap_port + 1, hc->encap_ip_string)
                 : NULL;

    if (!nullable_string_is_equal(own_name, hc->name) || secure != keys
        || !peer_listener_is_at(name)) {
        peers_disconnect();
        free(own_name);
        own_name = xstrdup(hc->name);
        secure = keys;
    }
    peer_listener_configure(name);
    free(name);
}

void
peers_destroy(void)
{
    peers_disconnect();
    hmap_destroy(&peers);
    hmap_init(&peers);
    peer_listener_close();
    free(misnamed);
    misnamed = NULL;
    free(own_name);
    own_name = NULL;
}

/* Returns a sentence about a host that is being refused, or NULL. */
const char *
peers_get_problem(void)
{
    return time_msec() < misnamed_until ? misnamed : NULL;
}

/* Adds an object for each connection to 'array', for pvrdma/show. */
void
peers_report(struct json *array)
{
    const struct peer *peer;

    HMAP_FOR_EACH (peer, node, &peers) {
        struct json *json = json_object_create();

        json_object_put_string(json, "peer_host", peer->name);
        json_object_put(json, "up", json_boolean_create(peer->up));
        json_object_put(json, "authenticated", json_boolean_create(secure));
        if (peer->why) {
            json_object_put_string(json, "reason", peer->why);
        }
        if (peer->why && peer->target && !is_outdated(peer->name)) {
            json_object_put_format(json, "remedy", "check that its "
                                   "ovs-pvrdmad runs, that no firewall blocks "
                                   "%s, and that %s; its pvrdma/show and log "
                                   "tell if it refuses this host",
                                   peer->target,
                                   secure ? "both have keys of one CA"
                                   : "both hosts have keys or neither");
        }
        json_array_add(array, json);
    }
}
