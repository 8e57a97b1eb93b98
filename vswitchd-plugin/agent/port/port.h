/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_H
#define AGENT_PORT_H 1

/* One pvrdma port of this host.
 * =============================
 *
 * Joins what the database wants (ovs-view.h) and what there is: the
 * identity, the listening socket, the ids and budgets that its sessions
 * share.
 *
 * Place: owned by registry.c; sessions (agent/port/session.h) hang on it.
 *
 * Life cycle: port_create(), port_configure() whenever the database changed,
 * port_destroy() when the Interface is gone, after its sessions.
 *
 * Configuration: a wrong option keeps its last good value (see
 * agent/config/last-good.h); 'config_error' says what is wrong then. */

#include <string.h>
#include <sys/types.h>

#include "agent/config/identity.h"
#include "agent/config/ovs-view.h"
#include "agent/config/policy.h"
#include "agent/path/path.h"
#include "agent/port/backlog.h"
#include "agent/port/lease.h"
#include "agent/port/mobility.h"
#include "agent/port/pins.h"
#include "agent/port/rate-limit.h"
#include "agent/port/roce-port.h"
#include "agent/port/separation.h"
#include "agent/port/staleness.h"
#include "agent/port/stuck-vms.h"
#include "agent/util/events.h"
#include "agent/util/ticket.h"
#include "common/port-options.h"
#include "openvswitch/hmap.h"
#include "openvswitch/list.h"
#include "openvswitch/token-bucket.h"
#include "openvswitch/shash.h"
#include "smap.h"

struct json;
struct port;

/* Traffic, as endpoints claim it. */
struct traffic {
    uint64_t tx_bytes, tx_messages;
    uint64_t rx_bytes, rx_messages;
    uint64_t retries, rnr_naks;
    uint64_t tx_drops, rx_drops;        /* Datagrams. */
};

/* It is summed up by path (enum port_path); under PORT_PATH_NONE that of UD
 * QPs, which count all their destinations together. */
#define N_TRAFFIC (PORT_PATH_ROCE + 1)

/* N_REFUSALS of wire/counters.h.  That header is not included here because
 * with clang its <stdatomic.h> conflicts with Open vSwitch's "coverage.h". */
#define PORT_N_REFUSALS 11

/* See agent/report/qp-failures.h. */
#define PORT_N_STATUSES 22
struct port_failures {
    uint64_t counts[PORT_N_STATUSES];   /* By enum ibv_wc_status. */
    struct token_bucket lines;          /* Of the log. */
    uint64_t n_unlogged;                /* Since the last line. */
};

/* Of a VM's or a gateway's port: agent/report/vm-health.h. */
struct port_health {
    struct sset live_arrays;    /* A VM's. */
    struct sset slow_arrays;    /* A gateway's. */
    bool is_starved;            /* In the last window... */
    long long int window_start; /* ...before this time_msec()... */
    uint64_t waited_ns;         /* ...when the port had waited so long. */
    long long int crashed_at;   /* time_wall_msec() of the last crash, or 0. */
    uint64_t told_crashes;      /* The port's 'n_crashes' at the last look. */
};

/* How far the guest of a port is, as this host has last seen it. */
enum port_guest {
    PORT_GUEST_UNSEEN,
    PORT_GUEST_STOPPED,         /* Or about to stop. */
    PORT_GUEST_BOOTS,           /* Its driver does not run. */
    PORT_GUEST_RUNS,
};

/* The state of agent/gateway/vm-paths.c for a port. */
struct port_arrays {
    struct shash watches;       /* "struct path_watch"es, by address. */
    struct smap lost;           /* By address, the name of the cause... */
    long long int published_at; /* ...since this time_msec(). */
    bool knows_lost;            /* It has read those of the database. */
    enum port_guest guest;
    long long int since;        /* time_msec() of that value. */
};

struct port {
    struct hmap_node node;      /* In the registry, by name. */
    struct ovs_list active_node;        /* In active-ports.h's list... */
    bool is_active;                     /* ...if this is true. */
    char *name;                 /* Immutable. */
    char *gateway_for;          /* As in struct path_port.  Such a port has no
                                 * Interface. */
    struct smap gateway_keys;   /* What agent/gateway tells other hosts. */
    struct port_arrays arrays;

    /* Configuration. */
    char *bridge;
    uint16_t vlan;
    bool defined;               /* Created from a central definition? */
    char *mark;                 /* As in struct port_config, as is the next. */
    bool is_disabled;
    bool configured;            /* Were the options ever all right? */
    struct port_options options;
    char *options_key;          /* The options as one string. */
    struct policy policy;
    struct policing policing, companion_policing;
    char *config_error;         /* Why the latest options are not in force. */
    char *problem;              /* The database's reason to be down. */
    char *no_tap;               /* As in struct port_config. */
    struct separation separation;       /* On a bridge with rules. */
    struct in6_addr tunnel;     /* As in struct port_config. */
    char *socket_error;         /* Why there is no socket, or not its owner's;
                                 * tried again at 'mend_at'. */
    long long int mend_at;
    char *conflict;             /* Which other port has one of our GIDs. */
    bool refused;               /* One had when it was looked last, maybe by an
                                 * earlier agent. */
    bool has_gids;              /* No other port had one of them last time. */
    bool forgetful;             /* What is to be remembered was not written. */
    char *loss;                 /* Which other host has the port, or a GID. */
    bool denied;                /* The cluster says that it may not be so. */
    struct mobility mobility;
    struct staleness staleness;
    struct stuck_vm stuck;
    char *companion;            /* Its name, or NULL. */
    bool has_companion_mac;     /* As in struct port_config, or before. */
    struct eth_addr companion_mac;
    struct identity id;
    uint64_t port_id;           /* As in struct port_msg_vm_port. */
    uint64_t told_id, former_id;        /* The last two that a VM was told. */
    char *host_nqns;            /* That its VM has used, the latest last, with
                                 * commas; or NULL.  See host-nqns.h. */
    uint64_t namespace_id;
    uint8_t ticket_id[TICKET_ID_SIZE];
    struct path_port path;      /* For the path decision; borrows. */

    /* Sockets. */
    struct event_group calls_group;     /* The listening one's, sessions'. */
    bool throttled;             /* Paused for want of budget. */
    uid_t vm_user;              /* That the socket was last opened to. */
    int listen_fd;              /* -1: none. */
    struct event_source listen_source;
    long long int accept_after; /* Paused for want of descriptors; msec. */

    /* Sessions and what they share. */
    struct ovs_list sessions;   /* Contains "struct session"s. */
    size_t n_sessions;
    size_t n_resolves;          /* Of all of them; see ud/resolve.h. */
    size_t n_vms;               /* Sessions that claim to be a VM. */
    long long int vm_due;       /* One has left, and its successor is awaited
                                 * until then; or 0. */
    bool for_vm;                /* It has, or last had, a trusted VM. */
    size_t queued_bytes, queued_fds;    /* Of their own packets that wait. */
    struct backlog backlog;     /* The packets that peers have caused. */
    struct lease_space qps;
    uint32_t n_cqs, n_mrs;      /* Quota leased. */
    uint32_t n_channels;
    uint64_t shm_bytes;
    struct port_pins pins;      /* What they have pinned. */
    struct rate_limit limit;    /* What they may send. */
    struct roce_port roce;      /* Its VM's tap. */
    struct token_bucket calls;  /* In thousandths of a message. */

    /* Counters. */
    uint64_t n_accepted;        /* Connections. */
    uint64_t n_refused;         /* HELLOs refused. */
    uint64_t n_denied;          /* Connections refused: port/denials.h. */
    uint64_t n_rule_denials;    /* Pairs that the network's rules denied. */
    uint64_t n_violations;      /* Sessions closed for misbehaviour. */
    uint64_t n_tickets_refused; /* Forged, foreign, replayed, over limits. */
    uint64_t past_refusals[PORT_N_REFUSALS]; /* Of sessions that ended. */
    uint64_t peak_refusals[PORT_N_REFUSALS]; /* refusals_update_peaks(). */
    struct traffic past[N_TRAFFIC];     /* Of sessions that ended. */
    struct port_failures failures;
    uint64_t n_gateway_failures;        /* Of its gateways that have ended. */
    uint64_t n_crashes;         /* Of its VM's device. */
    struct port_health health;
    uint64_t waited_ns;         /* For a processor: report/cpu-wait.h. */
    uint64_t n_retransmissions; /* Of TCP, on its streams to other hosts. */
    uint64_t n_replaced;        /* Such streams that got a successor. */
    char outdated[160];         /* The last refusal of port/outdated.h... */
    long long int outdated_until;       /* ...and until when it is shown. */
    uint64_t reported_activity; /* See report_port_changes(). */
    uint64_t n_refreshes;       /* By registry.c. */
};

/* Returns what of the configuration is not in force although 'port' may be up,
 * or NULL. */
static inline const char *
port_get_config_error(const struct port *port)
{
    return port->config_error && port->configured ? port->config_error
           : port->listen_fd >= 0 ? port->socket_error : NULL;
}

static inline bool
port_is_of_pod(const struct port *port)
{
    return pod_name_is_set(&port->policy.pod);
}

/* Is 'port' down only because its VM is elsewhere, or on its way? */
static inline bool
port_stands_by(const struct port *port)
{
    return port->path.reason && port->path.reason == port->mobility.reason;
}

/* The same, and no VM waits for it here, so nothing is wrong. */
static inline bool
port_is_spare(const struct port *port)
{
    return port_stands_by(port) && !port->mobility.turn.wanted;
}

static inline bool
port_has_gid(const struct port *port, const uint8_t gid[16])
{
    for (size_t i = 0; i < port->id.n_gids; i++) {
        if (!memcmp(port->id.gids[i], gid, 16)) {
            return true;
        }
    }
    return false;
}

/* Does 'port' claim its GIDs?  It does so also while it is down, unless it may
 * be any tenant's. */
static inline bool
port_wants_gids(const struct port *port)
{
    return port->configured && !port->separation.reason;
}

/* Is 'port' down for a reason of its own? */
static inline bool
port_is_faulty(const struct port *port)
{
    return !port_wants_gids(port) || port->problem || port->listen_fd < 0;
}

/* Returns whether the options of 'port' leave the HCA to a trusted VM. */
static inline bool
port_lends_hca_to_vm(const struct port *port)
{
    return !port->options.hca_off && !port->options.trust_none;
}

/* Returns whether the operator trusts some sessions of 'port' with an HCA. */
static inline bool
port_is_trusted_with_hca(const struct port *port)
{
    return port->options.hca_trusted
           || (port->for_vm && port_lends_hca_to_vm(port));
}

/* Returns whether some sessions of 'port' may use an HCA, which would know
 * nothing of a rate limit.  session_why_no_hca() tells which. */
static inline bool
port_may_use_hca(const struct port *port)
{
    return port_is_trusted_with_hca(port) && !port->limit.rate;
}

static inline bool
port_is_native(const struct port *port)
{
    return port->options.ids == PORT_IDS_NATIVE
           && port_is_trusted_with_hca(port);
}

struct port *port_create(const char *name, uint32_t first_qpn);
void port_destroy(struct port *, bool remove_socket);
void port_add_switches(struct sset *names);

bool port_configure(struct port *, const struct port_config *,
                    const struct host_key *);
void port_remember(struct port *);
bool port_is_superseded(const struct port *);
bool port_follow_vlan(struct port *);
void port_set_conflict(struct port *, char *conflict);
bool port_check_vm(struct port *);
void port_set_refused(struct port *, bool refused);
void port_set_loss(struct port *, const char *loss);
bool port_update_state(struct port *, const struct path_host *);

void port_put_warning(const struct port *, struct json *object);
void port_get_attrs(const struct port *, struct port_msg_attrs_reply *);
void port_count_call(struct port *);
void port_charge(struct port *, size_t n_calls);
void port_run(struct port *);
void port_restore_socket(struct port *);
bool port_mend_socket(struct port *);
void port_wait(struct port *);

#endif /* agent/port/port.h */
