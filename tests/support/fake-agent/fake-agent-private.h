/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_FAKE_AGENT_PRIVATE_H
#define CONFORMANCE_FAKE_AGENT_PRIVATE_H 1

/* The inside of the fake agent.
 *
 *     fake-agent.c          life cycle, thread, sockets
 *     fake-agent-msgs.c     what it answers
 *     fake-agent-binding.c  bindings
 *     fake-agent-channels.c channels
 *     fake-agent-stream.c   channels over streams
 *     fake-agent-hca.c      channels by a device
 *     fake-agent-roce.c     taps
 *     fake-agent-direct.c   the direct group
 *     fake-agent-rate.c     the rate limit
 *     fake-agent-ud.c       the same, for UD
 *
 * Everything but 'mutex' is guarded by it. */

#include <pthread.h>

#include "base/list.h"
#include "support/fake-agent/fake-agent.h"
#include "wire/counters.h"
#include "wire/pins.h"
#include "wire/port-msg-hca.h"
#include "wire/port-msg-transport.h"
#include "wire/port-msg-vm.h"

#define FAKE_MAX_ROWS 8192

/* What a session has to do with a multicast group. */
struct fake_group {
    struct list node;           /* In session's 'groups'. */
    uint8_t mgid[16];
    unsigned int n_attached;    /* QPs. */
    bool sends;                 /* Asked where the members are. */
};

struct fake_lease {
    struct list node;           /* In session's 'leases'. */
    uint32_t first, count, row;
};

/* The stream of a lane. */
struct fake_stream {
    bool broken;                /* It waits for another. */
    uint32_t generation;
    int fds[2];                 /* Copies of the ends; -1: none. */
    uint32_t attempt;           /* At a transport by the adapter; or 0. */
    unsigned int n_carrying;    /* Ends that have said CARRIES. */
};

struct fake_channel {
    struct list node;           /* In agent's 'channels'. */
    uint32_t id;
    uint64_t uuid;
    struct fake_session *ends[2];       /* NULL: not resumed, or gone. */
    bool loop;
    unsigned int n_lanes;
    unsigned int told[2];       /* Lanes that each end knows of. */

    bool hca;                   /* By a device. */
    bool tap;                   /* Of path roce. */
    bool leaving;               /* Its QPs are to be on another one. */

    bool stream;                /* Its lanes are streams... */
    struct fake_stream streams[PORT_CHANNEL_MAX_LANES]; /* ...these. */
};

struct fake_session {
    struct list node;           /* In agent's 'sessions'. */
    unsigned int port;
    uint32_t id;
    int fd;
    bool greeted;
    struct counters_head *counters;
    struct pins_slot *pins;     /* NULL before its hello. */
    struct list leases;         /* Of QP numbers. */
    struct list requests;       /* See fake-agent-binding.c. */
    struct list groups;         /* struct fake_group. */
    bool dead;                  /* To be closed. */
    bool takes_link;            /* It has set PORT_HELLO_ROCE. */
    bool resumes;               /* It has tickets of an earlier agent. */
    bool is_vm;
    bool leaves;                /* Its VM_LEAVE was accepted. */
    uint32_t native;            /* Channel to native endpoints, or 0. */
};

struct fake_agent {
    char dir[64];
    char port_dirs[FAKE_AGENT_PORTS][96];

    pthread_mutex_t mutex;
    pthread_t thread;
    bool running;
    bool stop;
    int wake[2];                /* Pipe: ends the thread's poll. */
    int listeners[FAKE_AGENT_PORTS];
    struct list sessions;
    struct list channels;
    uint32_t next_session, next_channel;
    uint64_t next_uuid;
    uint32_t next_qpn[FAKE_AGENT_PORTS];
    unsigned int n_resumed, n_resolves;
    unsigned int max_lanes;     /* Per channel. */
    bool native;                /* Port 0 is in native mode. */
    bool fails_fast;            /* All ports have options:fail-fast. */
    uint32_t max_objects;       /* Of each kind; 0: a real port's limits. */
    unsigned int hw_version;    /* Of all ports. */
    bool refuse_leases;         /* As a port at its limits would. */
    unsigned int direct_ports;  /* A bit for each in the direct group. */
    unsigned int ring_owners;  /* A bit for each whose memory is not passed. */
    uint32_t awaited_ports;     /* A bit for each whose VM has left. */
    bool no_bindings;           /* It knows no binding numbers. */
    unsigned int bound_gap_ms;  /* Between the BOUNDs of both ends. */
    uint64_t max_pinned;        /* Bytes, of each port. */
    uint64_t rate;              /* Of port 0, in bits a second; or 0. */
    int bucket_fd;              /* With 'rate'. */
    uint16_t qos;               /* 'hdr.flags' of HCA_CHANNEL. */
    bool translated;            /* Ports are in mode "translated". */
    unsigned int lost_keys;     /* HCA_KEYs that do not arrive: a bit for each
                                 * operation. */
    unsigned int n_keys[PORT_HCA_KEY_TOLD + 1];         /* HCA_KEYs by op. */
    struct pins *pins[FAKE_AGENT_PORTS];
    int pins_fds[FAKE_AGENT_PORTS];

    struct fake_router *router; /* For FAKE_ROCE; or NULL. */
    uint32_t tap_mtu;           /* If not 0, the next session gets 'tap_fd'. */
    int tap_fd;

    enum fake_streams streams;
    uint32_t cut_after;         /* Mean bytes until a stream breaks, or 0. */
    bool hold_streams;          /* Broken ones are not replaced. */
    unsigned int n_streams;     /* Made so far. */
    unsigned int seed;
    _Atomic unsigned int n_relays;      /* Threads. */
    bool down[FAKE_AGENT_PORTS];        /* The ports' state. */
    bool ipv4;                  /* See fake_agent_use_ipv4(). */
    unsigned int n_more_gids[FAKE_AGENT_PORTS];         /* Beyond one. */
};

/* What a ticket of ours says. */
struct fake_ticket {
    uint32_t magic;
    uint32_t kind;              /* enum port_lease_kind; 0: a channel. */
    uint32_t first, count;      /* Leases. */
    uint64_t uuid;              /* Channels... */
    uint8_t side;
    uint8_t loop;
    uint8_t n_lanes;
    uint8_t stream;
    uint8_t hca;
    uint8_t tap;
};

#define FAKE_TICKET_MAGIC 0x46414b45u

void fake_session_send(struct fake_session *, const void *msg, size_t size,
                       const int *fds, unsigned int n_fds);
void fake_handle(struct fake_agent *, struct fake_session *,
                 const struct port_msg_hdr *, const int *fds,
                 unsigned int n_fds);
void fake_streams_init(struct fake_channel *);
void fake_stream_make(struct fake_agent *, struct fake_stream *);
void fake_streams_end(struct fake_channel *, bool shut);
void fake_relays_wait(struct fake_agent *);
void fake_stream_handle_broken(struct fake_agent *, struct fake_session *,
                               const struct port_msg_broken *);
void fake_revoke(struct fake_channel *, bool peer_gone);
int fake_memory(size_t size);
void fake_make_ticket(struct port_ticket *, const struct fake_ticket *);
struct fake_channel *fake_channel_lookup(struct fake_agent *, uint32_t id);
struct fake_channel *fake_channel_find(struct fake_agent *,
                                       const struct fake_session *,
                                       const struct fake_session *);
struct fake_channel *fake_channel_make(struct fake_agent *,
                                       struct fake_session *,
                                       struct fake_session *);
struct fake_channel *fake_channel_get(struct fake_agent *,
                                      struct fake_session *,
                                      struct fake_session *);
void fake_channel_want_lane(struct fake_agent *, struct fake_session *,
                            const struct port_msg_want_lane *);
void fake_session_gone(struct fake_agent *, struct fake_session *);
struct fake_session *fake_find_owner(struct fake_agent *,
                                     const uint8_t gid[16], uint32_t qpn);
bool fake_is_alive(struct fake_session *, uint32_t qpn);

/* fake-agent-binding.c */
void fake_handle_connect(struct fake_agent *, struct fake_session *,
                         const struct port_msg_connect *);
void fake_handle_disconnect(struct fake_agent *, struct fake_session *,
                            const struct port_msg_disconnect *);
void fake_handle_vm_leave(struct fake_agent *, struct fake_session *,
                          const struct port_msg_vm_leave *);
void fake_requests_free(struct fake_session *);
void fake_requests_lose_channel(struct fake_session *, uint32_t id);
void fake_move_pairs(struct fake_agent *);
bool fake_all_arrived(struct fake_agent *);
void fake_not_by_hca(struct fake_agent *, struct fake_session *,
                     uint32_t qpn, bool live);

/* fake-agent-hca.c */
void fake_pins_init(struct fake_agent *);
void fake_pins_uninit(struct fake_agent *);
uint16_t fake_pins_join(struct fake_agent *, struct fake_session *);
void fake_hca_channel_send(struct fake_agent *, struct fake_channel *);
void fake_hca_choose_device(struct port_msg_hca_channel *);
void fake_hca_again(struct fake_channel *);
void fake_native_offer(struct fake_agent *, struct fake_session *);
void fake_hca_handle_qp(struct fake_agent *, struct fake_session *,
                        const struct port_msg_hca_qp *);
void fake_hca_handle_key(struct fake_agent *, struct fake_session *,
                         const struct port_msg_hca_key *);

/* fake-agent-transport.c */
void fake_transport_start(struct fake_agent *, struct fake_channel *,
                          unsigned int lane);
void fake_transport_handle(struct fake_agent *, struct fake_session *,
                           const struct port_msg_transport *);

/* fake-agent-roce.c */
uint32_t fake_tap_get(struct fake_agent *, struct fake_session *);
uint32_t fake_tap_to(struct fake_agent *, struct fake_session *,
                     struct fake_session *target);

/* fake-agent-direct.c */
void fake_direct_tell_session(struct fake_agent *, struct fake_session *);
void fake_direct_tell_channel(struct fake_agent *, struct fake_channel *);
void fake_direct_pass(struct fake_agent *, struct fake_session *,
                      const struct port_msg_hdr *, const int *fds,
                      unsigned int n_fds);

/* fake-agent-rate.c */
void fake_rate_tell(const struct fake_agent *, struct fake_session *);

/* fake-agent-ud.c */
void fake_send_peer_gids(struct fake_channel *);
void fake_handle_resolve(struct fake_agent *, struct fake_session *,
                         const struct port_msg_resolve *);
void fake_handle_attach(struct fake_agent *, struct fake_session *,
                        const struct port_msg_attach *);
void fake_groups_gone(struct fake_agent *, struct fake_session *);

#endif /* tests/support/fake-agent/fake-agent-private.h */
