/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/ud/far-mcast.h"

#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/remote-ports.h"
#include "agent/peer/far-json.h"
#include "agent/peer/far-share.h"
#include "agent/peer/peers.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/ud/mcast.h"
#include "common/ovs-compat.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_far_mcast);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* How long the first answer waits, and when we look again at what is not
 * there by then. */
#define FIRST_MS 1000
#define AGAIN_MS 2000

/* What other hosts may leave here at most. */
#define MAX_FAR_SENDERS 100000

/* What a host said of a group. */
struct far_host {
    bool answered;
    struct far_end *members;
    size_t n_members;
};

/* A sender of this host. */
struct far_mcast {
    struct ovs_list node;       /* In 'senders'. */
    struct session *session;
    uint8_t mgid[16];
    struct shash hosts;         /* Contains "struct far_host"s. */
    long long int first_by;     /* When the first answer goes out. */
    long long int look_at;      /* Something is not there yet; else 0. */
};

static struct ovs_list senders = OVS_LIST_INITIALIZER(&senders);

/* A sender of another host. */
struct far_sender {
    struct hmap_node node;      /* In 'far_senders', by 'mgid'. */
    struct far_end end;
    uint8_t mgid[16];

    /* What it was told last. */
    struct session **told;      /* Only to be compared. */
    size_t n_told;
};

static struct hmap far_senders = HMAP_INITIALIZER(&far_senders);
static struct far_share share = FAR_SHARE_INITIALIZER(&share);

/* Senders of this host. */

static void
send_mcast(const struct far_mcast *fm, const char *host, const char *method)
{
    const struct port *port = fm->session->port;
    struct json *json = far_end_encode(fm->session, port->id.gids[0]);

    json_object_put_string(json, "switch", port->bridge);
    far_put_gid(json, "mgid", fm->mgid);
    peers_send(host, method, json);
}

static void
free_members(struct far_host *fh)
{
    for (size_t i = 0; i < fh->n_members; i++) {
        far_end_uninit(&fh->members[i]);
    }
    free(fh->members);
    fh->members = NULL;
    fh->n_members = 0;
}

static void
drop_host(struct far_mcast *fm, struct shash_node *node)
{
    struct far_host *fh = node->data;

    free_members(fh);
    free(fh);
    shash_delete(&fm->hosts, node);
}

/* Makes what 's', which sends to 'mgid', knows of other hosts' members. */
struct far_mcast *
far_mcast_create(struct session *s, const uint8_t mgid[16])
{
    struct far_mcast *fm = xzalloc(sizeof *fm);

    fm->session = s;
    memcpy(fm->mgid, mgid, sizeof fm->mgid);
    shash_init(&fm->hosts);
    fm->first_by = time_msec() + FIRST_MS;
    ovs_list_push_back(&senders, &fm->node);
    return fm;
}

void
far_mcast_destroy(struct far_mcast *fm)
{
    struct shash_node *node;

    if (fm) {
        SHASH_FOR_EACH_SAFE (node, &fm->hosts) {
            send_mcast(fm, node->name, "unmcast");
            drop_host(fm, node);
        }
        shash_destroy(&fm->hosts);
        ovs_list_remove(&fm->node);
        free(fm);
    }
}

/* Asks the hosts that may have members and were not asked, and forgets those
 * that may have none any more. */
static void
update_hosts(struct far_mcast *fm)
{
    const struct port *port = fm->session->port;
    struct sset names = SSET_INITIALIZER(&names);
    struct shash_node *node;
    const char *name;

    if (!cluster_is_complete()) {
        return;
    }
    remote_ports_get_hosts(port->bridge, port->vlan, &names);
    SHASH_FOR_EACH_SAFE (node, &fm->hosts) {
        if (!sset_contains(&names, node->name)) {
            send_mcast(fm, node->name, "unmcast");
            drop_host(fm, node);
        }
    }
    SSET_FOR_EACH (name, &names) {
        if (!shash_find(&fm->hosts, name)) {
            shash_add(&fm->hosts, name, xzalloc(sizeof(struct far_host)));
            peers_want(name);
            if (peers_is_up(name)) {
                send_mcast(fm, name, "mcast");
            }
        }
    }
    sset_destroy(&names);
}

/* May a port of this host have a channel for datagrams with 'end'?  That its
 * host is not reached at the moment does not matter.  A refusal is recorded
 * once for each 'attempt'; 'sends' tells whether 'port' is the sender's.
 * Stores whether a new channel has to wait for a verdict in '*is_heldp'. */
static bool
may_reach(const struct port *port, const struct far_end *end, bool sends,
          uint32_t attempt, bool *is_heldp)
{
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, end->gid, PORT_QP_UD, &d);
    if (d.answer == PORT_ANSWER_REFUSED
        && remote_port_lookup(port->bridge, end->port)) {
        denials_add(&(struct denial) {
            .port = port,
            .kind = "multicast",
            .peer_gid = end->gid,
            .from_host = sends ? NULL : end->host,
            .attempt = attempt,
        }, d.reason);
    }
    *is_heldp = d.verdict > PATH_VERDICT_DOUBT;
    return (d.path == PORT_PATH_TCP || d.answer == PORT_ANSWER_WAITING)
           && path_is_at(d.dst, end->host, end->port);
}

/* Returns the channel from the sender 's' to the member 'm', or NULL if there
 * is none (yet: then '*complete' becomes false). */
static const struct channel *
channel_to(struct session *s, const struct far_end *m, bool *complete)
{
    struct channel *c;
    bool is_held;

    if (!may_reach(s->port, m, true, s->id, &is_held)) {
        return NULL;
    }
    if (is_held && !far_channel_find(s, m->host, m->session, PORT_PATH_TCP)) {
        *complete = false;
        return NULL;
    }
    char *problem = far_channel_get(s, s->port->id.gids[0], m, PORT_PATH_TCP,
                                    &c, NULL);
    if (problem) {
        VLOG_INFO_RL(&rl, "%s: no channel to a group's member on host %s: %s",
                     s->port->name, m->host, problem);
        free(problem);
    }
    if (c) {
        c->ends[channel_side(c, s)].wanted = true;
    }
    *complete = *complete && c;
    return c;
}

/* Adds the ids of the channels that lead 'fm' to members to the 'n' in
 * 'channels', up to 'max'.  Returns the new number. */
size_t
far_mcast_collect(struct far_mcast *fm, uint32_t channels[], size_t n,
                  size_t max)
{
    struct shash_node *node;
    /* An agent that has just started knows of no other host, yet, but its
     * predecessor had told the sender. */
    bool complete = !cluster_is_awaited();

    if (!fm->session->port->id.n_gids) {
        return n;
    }
    update_hosts(fm);
    SHASH_FOR_EACH (node, &fm->hosts) {
        const struct remote_host *host = remote_host_lookup(node->name);
        const struct far_host *fh = node->data;

        if (!fh->answered && host && !host->path.unreachable) {
            complete = false;
        }
        for (size_t i = 0; i < fh->n_members && n < max; i++) {
            const struct channel *c = channel_to(fm->session, &fh->members[i],
                                                 &complete);
            if (c) {
                channels[n++] = c->id;
            }
        }
    }
    long long int now = time_msec();
    fm->look_at = complete ? 0 : now < fm->first_by ? fm->first_by
                  : now + AGAIN_MS;
    return n;
}

/* May what far_mcast_collect() found be the first answer? */
bool
far_mcast_is_settled(const struct far_mcast *fm)
{
    return !fm->look_at || time_msec() >= fm->first_by;
}

/* Senders of other hosts. */

static uint32_t
hash_mgid(const uint8_t mgid[16])
{
    return hash_bytes(mgid, 16, 0);
}

static void
far_sender_destroy(struct far_sender *fs)
{
    if (fs) {
        far_share_give_back(&share, fs->end.host);
        hmap_remove(&far_senders, &fs->node);
        far_end_uninit(&fs->end);
        free(fs->told);
        free(fs);
    }
}

static struct far_sender *
far_sender_lookup(const char *host, const uint8_t session[TICKET_ID_SIZE],
                  const uint8_t mgid[16])
{
    struct far_sender *fs;

    HMAP_FOR_EACH_WITH_HASH (fs, node, hash_mgid(mgid), &far_senders) {
        if (!memcmp(fs->mgid, mgid, sizeof fs->mgid)
            && !memcmp(fs->end.session, session, sizeof fs->end.session)
            && !strcmp(fs->end.host, host)) {
            return fs;
        }
    }
    return NULL;
}

void
far_mcast_clear(void)
{
    struct far_sender *fs;

    HMAP_FOR_EACH_SAFE (fs, node, &far_senders) {
        far_sender_destroy(fs);
    }
}

/* Tells the host of 'fs' who 'members' are. */
static void
send_members(const struct far_sender *fs, struct session *const *members,
             size_t n)
{
    struct json *array = json_array_create_empty();
    struct json *json = json_object_create();

    for (size_t i = 0; i < n; i++) {
        const struct session *s = members[i];

        json_array_add(array, far_end_encode(s, s->port->id.gids[0]));
    }
    far_put_bytes(json, "session", fs->end.session, TICKET_ID_SIZE);
    far_put_gid(json, "mgid", fs->mgid);
    json_object_put(json, "members", array);
    peers_want(fs->end.host);
    peers_send(fs->end.host, "members", json);
}

/* Finds who is a member for 'fs', and tells if that changed, or if it
 * 'asked'. */
static void
update_far_sender(struct far_sender *fs, bool asked)
{
    size_t n, n_reached = 0;
    struct session **members = mcast_get_members(fs->mgid, &n);

    for (size_t i = 0; i < n && n_reached < PORT_MAX_MEMBERS; i++) {
        const struct port *port = members[i]->port;
        bool is_held;

        if (port->id.n_gids
            && may_reach(port, &fs->end, false, members[i]->id, &is_held)) {
            members[n_reached++] = members[i];
        }
    }
    if (asked || n_reached != fs->n_told
        || (n_reached && memcmp(members, fs->told,
                                n_reached * sizeof *members))) {
        send_members(fs, members, n_reached);
    }
    free(fs->told);
    fs->told = members;
    fs->n_told = n_reached;
}

/* The members of 'mgid' on this host changed. */
void
far_mcast_members_changed(const uint8_t mgid[16])
{
    struct far_sender *fs;

    HMAP_FOR_EACH_WITH_HASH (fs, node, hash_mgid(mgid), &far_senders) {
        if (!memcmp(fs->mgid, mgid, sizeof fs->mgid)) {
            update_far_sender(fs, false);
        }
    }
}

/* The switch changed. */
void
far_mcast_recheck(void)
{
    struct far_sender *fs;

    if (!cluster_is_complete()) {
        return;
    }
    HMAP_FOR_EACH_SAFE (fs, node, &far_senders) {
        if (remote_host_lookup(fs->end.host)) {
            update_far_sender(fs, false);
        } else {
            far_sender_destroy(fs);
        }
    }
}

/* What the other host says. */

static void
set_far_sender(const char *host, const struct json *params, bool sends)
{
    struct far_end end;
    uint8_t mgid[16];

    far_end_decode(&end, host, params);
    far_get_gid(params, "mgid", mgid);
    far_sender_destroy(far_sender_lookup(host, end.session, mgid));
    if (!sends) {
        return;
    } else if (!far_share_take(&share, host, MAX_FAR_SENDERS)) {
        VLOG_WARN_RL(&rl, "host %s: too many senders to groups", host);
        return;
    }
    struct far_sender *fs = xzalloc(sizeof *fs);
    fs->end = far_end_clone(&end);
    memcpy(fs->mgid, mgid, sizeof fs->mgid);
    hmap_insert(&far_senders, &fs->node, hash_mgid(mgid));
    update_far_sender(fs, true);
}

void
far_mcast_handle_mcast(const char *host, const struct json *params)
{
    set_far_sender(host, params, true);
}

void
far_mcast_handle_unmcast(const char *host, const struct json *params)
{
    set_far_sender(host, params, false);
}

static struct far_mcast *
find_sender(const uint8_t session[TICKET_ID_SIZE], const uint8_t mgid[16])
{
    struct far_mcast *fm;

    LIST_FOR_EACH (fm, node, &senders) {
        if (!memcmp(fm->session->ticket_id, session, TICKET_ID_SIZE)
            && !memcmp(fm->mgid, mgid, sizeof fm->mgid)) {
            return fm;
        }
    }
    return NULL;
}

/* Reads 'array' of 'host' into 'fh'.  What is not understood is left out. */
static void
read_members(const char *host, const struct json *array, struct far_host *fh)
{
    size_t n = MIN(json_array_size(array), PORT_MAX_MEMBERS);

    free_members(fh);
    fh->members = xcalloc(n + 1, sizeof *fh->members);
    for (size_t i = 0; i < n; i++) {
        const struct json *json = json_array_at(array, i);
        struct far_end end;

        if (json->type == JSON_OBJECT && far_end_decode(&end, host, json)) {
            fh->members[fh->n_members++] = far_end_clone(&end);
        }
    }
}

void
far_mcast_handle_members(const char *host, const struct json *params)
{
    const struct json *array = shash_find_data(json_object(params),
                                               "members");
    uint8_t session[TICKET_ID_SIZE], mgid[16];

    far_get_bytes(params, "session", session, sizeof session);
    far_get_gid(params, "mgid", mgid);
    struct far_mcast *fm = find_sender(session, mgid);
    struct far_host *fh = fm ? shash_find_data(&fm->hosts, host) : NULL;
    if (fh) {
        read_members(host, array, fh);
        fh->answered = true;
        mcast_update_sender(fm->session, mgid);
    }
}

/* The control connection to 'host' is up: each end says all again. */
void
far_mcast_host_up(const char *host)
{
    struct far_sender *fs;
    struct far_mcast *fm;

    HMAP_FOR_EACH_SAFE (fs, node, &far_senders) {
        if (!strcmp(fs->end.host, host)) {
            far_sender_destroy(fs);
        }
    }
    LIST_FOR_EACH (fm, node, &senders) {
        if (shash_find(&fm->hosts, host)) {
            send_mcast(fm, host, "mcast");
        }
    }
}

/* Does 's' send to a group that 'end' is a member of? */
bool
far_mcast_wants(const struct session *s, const struct far_end *end)
{
    const struct far_mcast *fm;

    LIST_FOR_EACH (fm, node, &senders) {
        const struct far_host *fh
            = fm->session == s ? shash_find_data(&fm->hosts, end->host) : NULL;

        for (size_t i = 0; fh && i < fh->n_members; i++) {
            if (!memcmp(fh->members[i].session, end->session,
                        TICKET_ID_SIZE)) {
                return true;
            }
        }
    }
    return false;
}

/* 'c' is there. */
void
far_mcast_channel_open(const struct channel *c)
{
    struct far_mcast *fm;

    LIST_FOR_EACH (fm, node, &senders) {
        if (fm->look_at && channel_has_session(c, fm->session)) {
            mcast_update_sender(fm->session, fm->mgid);
        }
    }
}

/* Running. */

void
far_mcast_run(void)
{
    struct far_mcast *fm;

    LIST_FOR_EACH (fm, node, &senders) {
        if (fm->look_at && !fm->session->n_queued
            && time_msec() >= fm->look_at) {
            mcast_update_sender(fm->session, fm->mgid);
        }
    }
}

void
far_mcast_wait(void)
{
    const struct far_mcast *fm;

    LIST_FOR_EACH (fm, node, &senders) {
        if (fm->look_at && !fm->session->n_queued) {
            poll_timer_wait_until(fm->look_at);
        }
    }
}
