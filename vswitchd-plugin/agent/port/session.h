/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_SESSION_H
#define AGENT_SESSION_H 1

/* One connection of an endpoint to its port.
 * ==========================================
 *
 * Reads packets, checks their form, hands them to agent/handlers.c, and
 * queues what the endpoint is too slow to take.  A session ends when its
 * socket closes, when its process ends (its pidfd becomes readable), or when
 * it misbehaves; everything it held is then reclaimed.
 *
 * Place: above port.c, below agent/connect/connect.c and agent/handlers.c,
 * which it calls for messages and at the end.
 *
 * Life cycle: session_accept() creates; session_kill() marks as dead, at any
 * time and from anywhere; session_reap(), from the main loop only, destroys.
 * So a session that a function was given stays valid until the main loop.
 *
 * Budgets: one message each time it is the session's turn (events.h),
 * the port's calls-per-second (port.h), and no reading while answers
 * wait in the queue.  Only a session's own packets can end it: answers to its
 * requests, and news of its port.  A packet that a peer can cause goes through
 * session_send_for(), and counts against that peer (backlog.h).
 *
 * Trust: every byte read is the guest's.  Form is checked here, values by the
 * handlers.  The counters page is written by the guest at any time: each word
 * is copied once. */

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/port/port.h"
#include "agent/util/events.h"
#include "hmapx.h"
#include "openvswitch/compiler.h"
#include "openvswitch/hmap.h"
#include "openvswitch/list.h"

/* Packets that may wait: of a session's own, or about one channel or QP. */
#define SESSION_MAX_QUEUE 4096

/* So many more: one change of the switch may have news for each QP. */
#define SESSION_QUEUE_PER_WISH 4

/* Of the own packets of a port's sessions; then the one with most ends. */
#define SESSION_MAX_QUEUED_BYTES (64 << 20)
#define SESSION_MAX_QUEUED_FDS 1024

struct session {
    struct ovs_list node;       /* In port's 'sessions'. */
    struct hmap_node id_node;   /* In all sessions, by 'id'. */
    struct port *port;          /* Immutable. */
    uint32_t id;                /* Immutable, unique in the agent's life. */

    /* The process. */
    struct event_source socket;
    struct event_source process;        /* Its pidfd. */
    pid_t pid;
    uid_t uid;
    char comm[16];              /* The guest's claim, made printable. */
    long long int since;        /* time_msec() of its arrival. */

    /* State. */
    bool greeted;               /* HELLO done. */
    bool hca;                   /* Can it open RDMA devices? */
    uint64_t ram_size;          /* Bytes of its VM by its own word, or 0. */
    bool resumes;               /* It has tickets of an earlier agent. */
    bool direct;                /* It makes and takes direct copies. */
    bool makes_sockets;         /* It can have direct streams. */
    bool owes_socket;           /* It has not answered SOCKET in time. */
    bool reader;                /* It only reads the port's values for sysfs,
                                 * and does not count toward max-sessions. */
    bool closing;               /* Ends when the queue is empty. */
    bool dead;                  /* Waits for session_reap(). */
    struct ovs_list reap_node;  /* In the list of the dead, if dead. */
    uint8_t ticket_id[TICKET_ID_SIZE];  /* In its tickets. */
    bool granted;               /* Has any ticket been issued? */
    struct hmapx presented;     /* Serial numbers of leases' tickets that
                                 * were taken: each is good once. */

    /* What it holds. */
    uint32_t n_qps, n_cqs, n_mrs;       /* Leased. */
    struct hmap wishes;         /* Contains "struct wish"es, by QPN. */
    struct ovs_list ends;       /* Contains "struct channel_end"s. */
    struct hmap resolves_by_qpn;        /* Private to ud/resolve.c. */
    struct hmap resolves;       /* Contains "struct resolve"s... */
    struct ovs_list resolve_ages;       /* ...and this, the oldest first... */
    struct ovs_list group_ages; /* ...or this, if they are for groups. */
    struct ovs_list mcast_roles;        /* Contains "struct mcast_role"s. */
    uint32_t n_mcast_roles;
    uint32_t n_attached;        /* QPs x groups. */
    int pins_slot;              /* See agent/port/pins.h; -1: none. */
    struct cm_end *cm;          /* See agent/cm/cm.c; NULL: takes no part. */
    struct roce_session *roce;  /* NULL unless it can take a tap. */
    struct vm_session *vm;      /* NULL unless it claims to be a VM. */

    /* Counters page, shared with the guest. */
    void *counters;             /* NULL before HELLO. */
    uint32_t n_rows;
    unsigned long *rows_used;
    struct counters_seen *seen; /* By row: what was in it last time. */
    struct traffic traffic[N_TRAFFIC];  /* Up to then. */
    uint64_t waited_ns;         /* At the last cpu_wait_get_ns(). */

    /* Packets that wait for room. */
    struct ovs_list queue;
    size_t n_queued;
    size_t n_own;               /* Those of them that no peer has caused. */
    bool awaited;               /* Something is put off until it has read. */
};

/* Packets that may wait for a program that has not read for long, so that it
 * gets what its peers need; beyond that, what others can cause again and again
 * is put off. */
#define SESSION_MAX_BEHIND 16

void session_set_comm(struct session *, const char guest_comm[16]);
void session_accept(struct event_source *listen_source, uint32_t events);
void session_send(struct session *, const void *packet, size_t size,
                  const int fds[], size_t n_fds);
void session_send_for(struct session *, struct backlog_cause,
                      const void *packet, size_t size, const int fds[],
                      size_t n_fds);
void session_send_error(struct session *, const struct port_msg_hdr *request,
                        int error);
bool session_is_behind(struct session *);
bool session_has_room(const struct session *, const uint8_t peer_gid[16]);
bool session_takes(const struct session *, struct backlog_cause,
                   size_t max_packets);
struct session *session_take_flood(struct backlog_cause *);
bool session_has_read_all(const struct session *);
bool session_has_unread(const struct session *);
void session_kill(struct session *);
void session_close(struct session *);
void session_violation(struct session *, const char *format, ...)
    OVS_PRINTF_FORMAT(2, 3);
void session_reap(void);
void session_wait(void);
void session_keep_spare(void);

bool session_may_hold_tcp(const struct session *);
bool session_is_trusted_vm(const struct session *);
bool session_may_use_hca(const struct session *);
bool session_may_use_transport(const struct session *);
const char *session_why_no_hca(const struct session *);
size_t session_count(void);
struct session *session_lookup(uint32_t id);

/* Handles a well-formed message of a session.  'fds' are as many as
 * lib/wire/port-msg.c says; one that is kept must be replaced by -1. */
typedef void session_handler(struct session *, const struct port_msg_hdr *,
                             int fds[]);

/* How the layers above learn of ports and sessions.  No member is NULL. */
struct port_observer {
    /* A session sent a message. */
    session_handler *message;

    /* A session that was behind has read all of its queue. */
    void (*caught_up)(struct session *);

    /* A connected QP on the channel with id 'channel' moved more payload.
     * Returns true if that is counted in the sessions' 'traffic' now. */
    bool (*carried)(struct session *, uint32_t channel, uint64_t tx_bytes,
                    uint64_t rx_bytes);

    /* A session's port is being removed; the session is told afterward. */
    void (*withdrawn)(struct session *);

    /* A session is about to be freed. */
    void (*session_gone)(struct session *);

    /* Ports, uplinks, hosts or policy changed, so any path may have. */
    void (*switch_changed)(void);

    /* A port's attributes changed, and its sessions have been told. */
    void (*port_changed)(const struct port *);
};

/* Set once, by observers_init(). */
extern const struct port_observer *port_observer;

#endif /* agent/port/session.h */
