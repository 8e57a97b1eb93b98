/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/ud/mcast.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/port/denials.h"
#include "agent/port/session.h"
#include "agent/ud/far-mcast.h"
#include "agent/ud/resolve.h"
#include "hash.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_mcast);

/* So many senders of a large group are told of a change in the time that
 * calls-per-second has for one call. */
#define SENDERS_PER_CALL 4

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

struct mcast_group {
    struct hmap_node node;      /* In 'groups', by 'mgid'. */
    uint8_t mgid[16];
    struct ovs_list roles;      /* Contains "struct mcast_role"s. */
};

/* What a session has to do with a group. */
struct mcast_role {
    struct ovs_list group_node;
    struct ovs_list session_node;       /* In session's 'mcast_roles'. */
    struct mcast_group *group;
    struct session *session;
    uint32_t n_attached;        /* QPs, as it says; 0: no member. */
    bool sends;
    bool behind;                /* To be looked at again when it has read. */

    /* A sender's: what it was told last. */
    uint32_t *channels;
    size_t n_channels;
    bool owed;                  /* It asked, and was not answered yet. */
    struct far_mcast *far;      /* What it knows of other hosts. */
};

static struct hmap groups = HMAP_INITIALIZER(&groups);

static uint32_t
hash_mgid(const uint8_t mgid[16])
{
    return hash_bytes(mgid, 16, 0);
}

static struct mcast_group *
find_group(const uint8_t mgid[16])
{
    struct mcast_group *g;

    HMAP_FOR_EACH_WITH_HASH (g, node, hash_mgid(mgid), &groups) {
        if (!memcmp(g->mgid, mgid, 16)) {
            return g;
        }
    }
    return NULL;
}

static struct mcast_role *
find_role(const struct session *s, const uint8_t mgid[16])
{
    struct mcast_role *r;

    LIST_FOR_EACH (r, session_node, &s->mcast_roles) {
        if (!memcmp(r->group->mgid, mgid, 16)) {
            return r;
        }
    }
    return NULL;
}

/* Returns what 's' has to do with 'mgid', new if it is nothing yet, or NULL
 * beyond its limit. */
static struct mcast_role *
get_role(struct session *s, const uint8_t mgid[16])
{
    struct mcast_role *r = find_role(s, mgid);

    if (r || s->n_mcast_roles >= 2 * PORT_MAX_GROUPS) {
        return r;
    }
    struct mcast_group *g = find_group(mgid);
    if (!g) {
        g = xzalloc(sizeof *g);
        memcpy(g->mgid, mgid, 16);
        ovs_list_init(&g->roles);
        hmap_insert(&groups, &g->node, hash_mgid(mgid));
    }
    r = xzalloc(sizeof *r);
    r->group = g;
    r->session = s;
    ovs_list_push_back(&g->roles, &r->group_node);
    ovs_list_push_back(&s->mcast_roles, &r->session_node);
    s->n_mcast_roles++;
    return r;
}

/* Frees 'r', and its group if nobody else has to do with it.  Returns the
 * group, or NULL if that is gone. */
static struct mcast_group *
role_destroy(struct mcast_role *r)
{
    struct mcast_group *g = r->group;

    ovs_list_remove(&r->group_node);
    ovs_list_remove(&r->session_node);
    r->session->n_mcast_roles--;
    far_mcast_destroy(r->far);
    free(r->channels);
    free(r);
    if (ovs_list_is_empty(&g->roles)) {
        hmap_remove(&groups, &g->node);
        free(g);
        return NULL;
    }
    return g;
}

/* How a sender reaches members on one port.  There may be as many pairs of
 * sessions as 65,536, but few of ports. */
struct way {
    const struct port *port;    /* NULL: free. */
    enum port_path path;
    bool full;                  /* The ports get no further channels. */
    bool is_asking;             /* Their verdict is due in a moment. */
};

#define N_WAYS 8

/* Returns the way from 's' to 'port', one of 'ways'. */
static struct way *
find_way(const struct session *s, const struct port *port,
         struct way ways[N_WAYS])
{
    struct path_decision d;
    int i;

    for (i = 0; i < N_WAYS - 1 && ways[i].port; i++) {
        if (ways[i].port == port) {
            return &ways[i];
        }
    }
    if (ways[i].port != port) {
        path_decide_ports(&s->port->path, &port->path, PORT_QP_UD, &d);
        if (d.answer == PORT_ANSWER_REFUSED
            && !strcmp(s->port->bridge, port->bridge)) {
            denials_add(&(struct denial) {
                .port = s->port,
                .kind = "multicast",
                .peer_gid = port->id.gids[0],
                .attempt = s->id,
            }, d.reason);
        }
        /* While new connections are held, only existing channels serve. */
        ways[i] = (struct way) {
            .port = port, .full = d.held_path != 0,
            .path = d.held_path ? d.held_path : d.path,
            .is_asking = d.verdict == PATH_VERDICT_ASKING,
        };
    }
    return &ways[i];
}

/* Returns the channel from the sender 's' to the member 'm', or NULL if they
 * have no path. */
static struct channel *
channel_to(struct session *s, struct session *m, struct way *way)
{
    const char *reason;

    if (m->dead
        || (way->path != PORT_PATH_MEMCPY && way->path != PORT_PATH_TCP)) {
        return NULL;
    }
    struct channel *c
        = (way->full
           ? channel_find(s, m, s == m ? PORT_PATH_MEMCPY : way->path)
           : resolve_get_channel(s, s->port->id.gids[0], m,
                                 m->port->id.gids[0], way->path, &reason));
    if (c) {
        c->ends[channel_side(c, s)].wanted = true;
    } else if (s != m && session_has_room(m, s->port->id.gids[0])
               && (channel_may_cost(s, m) || !channel_has_room(m->port))) {
        way->full = true;       /* It is not that process alone. */
    }
    return c;
}

static void
send_members(const struct mcast_role *r)
{
    struct port_msg_members msg = { .n_channels = r->n_channels };

    port_msg_init(&msg.hdr, PORT_MSG_MEMBERS, sizeof msg, 0);
    memcpy(msg.mgid, r->group->mgid, 16);
    memcpy(msg.channels, r->channels, r->n_channels * sizeof *r->channels);
    session_send(r->session, &msg, sizeof msg, NULL, 0);
}

/* Finds the ways from the sender 'r' to the members of its group, and tells
 * it if they changed, or if it 'asked'; later, if it does not read. */
static void
update_sender(struct mcast_role *r, bool asked)
{
    r->owed = r->owed || asked;
    if (session_is_behind(r->session)) {
        r->behind = true;
        return;
    }

    uint32_t *channels = xcalloc(PORT_MAX_MEMBERS, sizeof *channels);
    struct way ways[N_WAYS] = { { .port = NULL } };
    struct mcast_role *member;
    bool is_asking = false;
    size_t n = 0;

    LIST_FOR_EACH (member, group_node, &r->group->roles) {
        if (!member->n_attached) {
            continue;
        }
        if (n == PORT_MAX_MEMBERS) {
            VLOG_WARN_RL(&rl, "%s: a multicast group has more than %d members",
                         r->session->port->name, PORT_MAX_MEMBERS);
            break;
        }
        struct way *way = find_way(r->session, member->session->port, ways);
        const struct channel *c = channel_to(r->session, member->session, way);

        is_asking = is_asking || way->is_asking;
        if (c) {
            channels[n++] = c->id;
        } else if (session_is_behind(member->session)) {
            member->behind = true;
        }
    }
    n = far_mcast_collect(r->far, channels, n, PORT_MAX_MEMBERS);
    bool same = (n == r->n_channels
                 && (!n || !memcmp(channels, r->channels,
                                   n * sizeof *channels)));
    free(r->channels);
    r->channels = channels;
    r->n_channels = n;
    if (r->owed ? !is_asking && far_mcast_is_settled(r->far) : !same) {
        r->owed = false;
        send_members(r);
    }
}

/* Looks again at the ways from 's' to the members of 'mgid', to which it
 * sends. */
void
mcast_update_sender(const struct session *s, const uint8_t mgid[16])
{
    struct mcast_role *r = find_role(s, mgid);

    if (r && r->sends && !s->dead) {
        update_sender(r, false);
    }
}

/* The members of 'g' changed, or the switch did.  Returns the number of
 * senders, which were told if it concerns them. */
static size_t
update_group(struct mcast_group *g)
{
    struct mcast_role *r;
    size_t n = 0;

    LIST_FOR_EACH (r, group_node, &g->roles) {
        if (r->sends && !r->session->dead) {
            update_sender(r, false);
            n++;
        }
    }
    return n;
}

/* Returns the '*n' sessions that are members of 'mgid', in an array that the
 * caller frees. */
struct session **
mcast_get_members(const uint8_t mgid[16], size_t *n)
{
    struct mcast_group *g = find_group(mgid);
    struct session **members = NULL;
    size_t allocated = 0;

    *n = 0;
    if (g) {
        const struct mcast_role *r;

        LIST_FOR_EACH (r, group_node, &g->roles) {
            if (r->n_attached && !r->session->dead) {
                if (*n == allocated) {
                    members = x2nrealloc(members, &allocated,
                                         sizeof *members);
                }
                members[(*n)++] = r->session;
            }
        }
    }
    return members;
}

/* A QP of 's' joins 'mgid'.  Returns 0, or ENOMEM beyond a limit. */
int
mcast_attach(struct session *s, const uint8_t mgid[16])
{
    struct mcast_role *r = (s->n_attached < PORT_MAX_ATTACHED
                            ? get_role(s, mgid) : NULL);

    if (!r) {
        return ENOMEM;
    }
    s->n_attached++;
    if (!r->n_attached++) {
        port_charge(s->port, update_group(r->group) / SENDERS_PER_CALL);
        far_mcast_members_changed(mgid);
    }
    return 0;
}

/* A QP of 's' leaves 'mgid'.  Returns 0, or EINVAL if none is in it. */
int
mcast_detach(struct session *s, const uint8_t mgid[16])
{
    struct mcast_role *r = find_role(s, mgid);

    if (!r || !r->n_attached) {
        return EINVAL;
    }
    s->n_attached--;
    if (!--r->n_attached) {
        struct mcast_group *g = r->sends ? r->group : role_destroy(r);

        if (g) {
            port_charge(s->port, update_group(g) / SENDERS_PER_CALL);
        }
        far_mcast_members_changed(mgid);
    }
    return 0;
}

/* 's' sends to 'mgid' no more, and need not be told of members. */
void
mcast_remove_sender(struct session *s, const uint8_t mgid[16])
{
    struct mcast_role *r = find_role(s, mgid);

    if (!r || !r->sends) {
        return;
    } else if (!r->n_attached) {
        role_destroy(r);
        return;
    }
    r->sends = r->owed = false;
    far_mcast_destroy(r->far);
    r->far = NULL;
    free(r->channels);
    r->channels = NULL;
    r->n_channels = 0;
}

/* 's' wants to know where the members of 'mgid' are.  It is told, also from
 * now on; beyond its limit that there are none. */
void
mcast_add_sender(struct session *s, const uint8_t mgid[16])
{
    struct mcast_role *r = get_role(s, mgid);

    if (r) {
        r->sends = true;
        r->far = r->far ? r->far : far_mcast_create(s, mgid);
        update_sender(r, true);
    } else {
        struct port_msg_members msg = { .n_channels = 0 };

        port_msg_init(&msg.hdr, PORT_MSG_MEMBERS, sizeof msg, 0);
        memcpy(msg.mgid, mgid, 16);
        session_send(s, &msg, sizeof msg, NULL, 0);
    }
}

/* 's' is about to be destroyed, and its channels are gone. */
void
mcast_session_gone(struct session *s)
{
    struct mcast_role *r;

    LIST_FOR_EACH_SAFE (r, session_node, &s->mcast_roles) {
        bool member = r->n_attached != 0;
        uint8_t mgid[16];

        memcpy(mgid, r->group->mgid, sizeof mgid);
        struct mcast_group *g = role_destroy(r);
        if (g && member) {
            update_group(g);
        }
        if (member) {
            far_mcast_members_changed(mgid);
        }
    }
}

/* 's' has read all that it was told. */
void
mcast_catch_up(struct session *s)
{
    struct mcast_role *r;

    LIST_FOR_EACH (r, session_node, &s->mcast_roles) {
        bool behind = r->behind;

        r->behind = false;
        if (behind && r->n_attached) {
            port_charge(s->port, update_group(r->group) / SENDERS_PER_CALL);
        } else if (behind) {
            update_sender(r, false);
        }
    }
}

/* The switch changed. */
void
mcast_recheck(void)
{
    struct mcast_group *g;

    HMAP_FOR_EACH (g, node, &groups) {
        update_group(g);
    }
    far_mcast_recheck();
}

/* Returns how many members of 'mgid' the sender 's' was told. */
size_t
mcast_count(const struct session *s, const uint8_t mgid[16])
{
    const struct mcast_role *r = find_role(s, mgid);

    return r ? r->n_channels : 0;
}

/* Returns the ids of the mcast_count() channels to those members. */
const uint32_t *
mcast_get_channels(const struct session *s, const uint8_t mgid[16])
{
    const struct mcast_role *r = find_role(s, mgid);

    return r ? r->channels : NULL;
}
