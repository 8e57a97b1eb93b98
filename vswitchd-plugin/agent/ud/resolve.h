/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RESOLVE_H
#define AGENT_RESOLVE_H 1

/* Destinations of UD QPs.
 * =======================
 *
 * A UD QP has no peer that must agree: it asks where a QP number of a GID is,
 * and if there is a path, and a UD QP with that number that can receive, the
 * two sessions get a channel, if they have none, and the asker is told which.
 * What was answered is kept, to be shown, and to be taken back when the
 * switch changes.  Where the GID is on another host, that one's agent is asked
 * first (agent/ud/far-resolve.h).
 *
 * Place: agent/handlers.c brings messages, registry.c asks for a new
 * look, connect.c says what is gone, agent/report/report.c shows.
 *
 * Limits: a session's latest RESOLVE_OWN are kept, and more while its port has
 * fewer than RESOLVE_MAX.  An older one works on, but is neither shown nor
 * taken back (its channel may still be revoked).
 *
 * Trust: whether the target exists is what its own endpoint claims. */

#include <stdbool.h>
#include <stdint.h>

#include "agent/channel/far-held.h"
#include "agent/path/path.h"
#include "agent/port/session.h"
#include "openvswitch/hmap.h"
#include "openvswitch/list.h"
#include "wire/port-msg.h"

struct channel;
struct port;
struct session;

#define RESOLVE_OWN 4096
#define RESOLVE_MAX 131072

/* One answer. */
struct resolve {
    struct hmap_node node;      /* In session's 'resolves', by all that the
                                 * request said. */
    struct ovs_list qp_node;    /* In its QP's 'resolves'. */
    struct ovs_list age_node;   /* In session's 'resolve_ages', or
                                 * 'group_ages'. */
    uint32_t qpn;               /* The session's. */
    uint32_t peer_qpn;
    uint8_t peer_gid[16];
    uint32_t gid_index;
    uint32_t channel;           /* Id; may be gone.  0: there was no way... */
    int error;                  /* ...and this is the errno for it; 0: nobody
                                 * is there. */
    char *reason;               /* Why there was no way; NULL: there is one,
                                 * or nobody knows yet. */
    long long int since;        /* time_msec(): so long it has been so. */
    bool awaits_verdict;        /* Its answer waits for the network's rules. */
    uint8_t device_gid_index;   /* With a native endpoint. */
    const struct port *port;    /* That it leads to, on this host; only to be
                                 * compared. */

    /* Of another host, see agent/ud/far-resolve.h. */
    struct far_end far;         /* Its 'host' is NULL if it is none. */
    bool found;                 /* Is 'far.session' known? */
    struct ovs_list wait_node;  /* In all that are not answered yet; empty
                                 * if this one is. */
    struct session *session;    /* Whose it is. */
    long long int asked_at;     /* time_msec(). */
    long long int deadline;     /* Of the answer. */
};

const struct ovs_list *resolve_list(const struct session *, uint32_t qpn);
struct channel *resolve_get_channel(struct session *, const uint8_t gid[16],
                                    struct session *target,
                                    const uint8_t target_gid[16],
                                    enum port_path, const char **reason);
struct session *resolve_find_target(const struct port *, uint32_t qpn);
void resolve_answer(struct session *, struct resolve *,
                    const struct channel *, const char *reason);
void resolve_note_denial(const struct resolve *, const char *reason);
session_handler resolve_handle;
void resolve_qp_gone(struct session *, uint32_t qpn);
void resolve_session_gone(struct session *);
void resolve_recheck(void);

#endif /* agent/ud/resolve.h */
