/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PORT_MSG_H
#define WIRE_PORT_MSG_H 1

/* Messages of the port socket.
 * ============================
 *
 * An endpoint (a process that opened a port's verbs device) and the host's
 * agent talk over one SOCK_SEQPACKET socket, '<rundir>/pvrdma/<port>/sock'.
 * One packet is one message: a 'struct port_msg_hdr' and the fixed structure
 * that belongs to its type.  Descriptors travel beside it as SCM_RIGHTS, only
 * where the table in port-msg.c expects them.  Both ends are on one machine,
 * so integers are in host order; GIDs and MACs are as on the wire.
 *
 * Requests go from endpoint to agent with an 'xid' that is not 0; the reply
 * has the same type and xid, and a 'status' that is 0 or a positive errno
 * (then only the header is sent).  Notices, either way, have xid 0.
 *
 *     endpoint                                     agent
 *        | HELLO (+ its own pidfd) ----------------> |
 *        | <--- HELLO (+ counters page, port's pins) |
 *        | ATTRS ----------------------------------> |
 *        | <---------------------------------- ATTRS |
 *        | LEASE (QP numbers, MR, CQ quota) -------> |
 *        | <------------------------- LEASE + ticket |
 *        | CONNECT (a wish; RESET..RTR) -----------> |   other endpoint
 *        | <--------------- ANSWER (waiting, ...)    | <------- CONNECT
 *        | <- CHANNEL (+ memory, doorbell)           | CHANNEL --->
 *        | <- BOUND                                  | BOUND ----->
 *        | RESOLVE (a UD QP's destination) --------> |   other endpoint
 *        | <- CHANNEL, PEER_GIDS, if there is none   | CHANNEL, ... --->
 *        | <- RESOLVED                               |
 *
 * What belongs to path hca is in port-msg-hca.h, connection messages are in
 * port-msg-cm.h, those of a VM's device in port-msg-vm.h.
 *
 * Place: lib/attach speaks the endpoint's side, vswitchd-plugin/agent the
 * agent's.  Layouts and checks only; no I/O here.
 *
 * Trust: the agent treats every byte from an endpoint as hostile; it checks a
 * packet with port_msg_validate() before it looks into it, and the values
 * against the port's limits after.  The endpoint trusts its agent (it is the
 * host) but still validates: a version skew is an error, no crash. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PORT_MSG_MAGIC 0x50565244u      /* "PVRD" */
#define PORT_MSG_VERSION_OLDEST 4       /* An earlier one is refused. */
#define PORT_MSG_VERSION_STALE 5        /* Adds VM_STALE, VM_DISKS and
                                         * PORT_VM_HAS_RUN. */

#define PORT_MSG_MAX_FDS 4
#define PORT_MSG_MAX_GIDS 32
#define PORT_MSG_NAME_SIZE 64           /* With the final null. */
#define PORT_MSG_REASON_SIZE 128        /* With the final null. */

/* Who may send a message, and as what. */
enum port_msg_type {
    /* Requests of the endpoint; the reply has the same type. */
    PORT_MSG_HELLO = 1,         /* First on every connection, once. */
    PORT_MSG_ATTRS = 2,         /* What the port's device looks like. */
    PORT_MSG_LEASE = 3,         /* Ids or quota, in a block. */
    PORT_MSG_RESUME = 4,        /* Presents a ticket to a restarted agent. */
    PORT_MSG_ATTACH = 5,        /* A UD QP joins a multicast group... */
    PORT_MSG_DETACH = 6,        /* ...or leaves it. */
    PORT_MSG_CM_LISTEN = 7,     /* Takes connection messages. */
    PORT_MSG_TRAFFIC = 12,      /* The port's counters. */
    PORT_MSG_CM_LOOKUP = 13,    /* What the switch knows of a GID. */

    /* Notices of the endpoint. */
    PORT_MSG_RELEASE = 16,      /* Gives a whole lease back. */
    PORT_MSG_CONNECT = 17,      /* Wish: this QP wants that QP. */
    PORT_MSG_DISCONNECT = 18,   /* The wish, or the binding, is over. */
    PORT_MSG_WANT_LANE = 24,    /* A channel could do with one lane more. */
    PORT_MSG_BROKEN = 25,       /* A channel's stream is over. */
    PORT_MSG_RESOLVE = 19,      /* A UD QP sends to that QP or group. */

    /* Notices of the endpoint, which reach the peer's as the same. */
    PORT_MSG_HCA_QP = 26,       /* Where a QP's physical one stands. */
    PORT_MSG_HCA_KEY = 27,      /* What a memory key is on the device. */
    PORT_MSG_CM = 28,           /* A connection message. */
    PORT_MSG_MARKS = 48,        /* What responders executed: marks.h. */

    /* Direct streams: port-msg-socket.h. */
    PORT_MSG_SOCKET = 45,

    /* An adapter as a transport: port-msg-transport.h. */
    PORT_MSG_TRANSPORT = 46,

    /* Faults: port-msg-faults.h. */
    PORT_MSG_HOST_LOST = 52,
    PORT_MSG_FAILED = 53,
    PORT_MSG_HELD_STREAM = 54,

    /* Path roce: port-msg-roce.h. */
    PORT_MSG_ROCE_LINK = 64,
    PORT_MSG_ROCE_DENIED = 65,
    PORT_MSG_ROCE_TAP = 66,

    /* Direct copies: direct.h. */
    PORT_MSG_DIRECT_GROUP = 56,
    PORT_MSG_DIRECT_SHARE = 57,
    PORT_MSG_DIRECT_UNSHARE = 58,

    /* Notices of a VM's device; the agent answers the last three in kind. */
    PORT_MSG_VM_STATE = 29,     /* Its device version and latest problem. */
    PORT_MSG_NEIGHBOUR = 30,    /* The MAC of another port. */
    PORT_MSG_VM_LEAVE = 49,     /* It goes on in another session. */
    PORT_MSG_VM_DISKS = 67,     /* The arrays that its guest is to have. */

    /* A notice of either. */
    PORT_MSG_VM_STALE = 63,     /* The guest's state has run before. */

    /* Notices of the agent. */
    PORT_MSG_VM_SETTINGS = 31,  /* Options of the port for a VM's device. */
    PORT_MSG_VM_DETAIL = 50,    /* What the next VM_LEAVE is about. */
    PORT_MSG_VM_DHCP = 51,      /* What a VM's device tells its guest. */
    PORT_MSG_VM_ROUTES = 59,    /* The routes that it adds to that. */
    PORT_MSG_VM_PORT = 55,      /* Which port of that name it is. */
    PORT_MSG_CHANNEL = 32,      /* A channel to another endpoint. */
    PORT_MSG_BOUND = 33,        /* A QP's path is this channel. */
    PORT_MSG_ANSWER = 34,       /* Why a wish is not bound yet. */
    PORT_MSG_REVOKE = 35,       /* A channel, or one QP's binding, ends. */
    PORT_MSG_CHANGED = 36,      /* Ask for ATTRS again. */
    PORT_MSG_LANE = 40,         /* A further lane of a channel. */
    PORT_MSG_STREAM = 41,       /* A new stream for a channel. */
    PORT_MSG_RESOLVED = 37,     /* Where a UD QP's destination is. */
    PORT_MSG_PEER_GIDS = 38,    /* GIDs of a channel's other end. */
    PORT_MSG_MEMBERS = 39,      /* Where a multicast group's members are. */
    PORT_MSG_HCA_CHANNEL = 42,  /* A channel by an RDMA device. */
    PORT_MSG_HCA_AGAIN = 43,    /* What was said on it may be lost. */
    PORT_MSG_RATE = 44,         /* The port's rate limit: rate.h. */
};

struct port_msg_hdr {
    uint32_t size;              /* Of the whole packet, bytes. */
    uint16_t type;              /* enum port_msg_type. */
    uint16_t flags;             /* 0, but for HELLO, RESUME's request,
                                 * REVOKE and CHANGED. */
    uint32_t xid;               /* Of the request; 0: a notice. */
    uint32_t status;            /* Replies: 0 or a positive errno. */
};

/* Something that only the agent that made it can have made: a body that the
 * endpoint need not understand, and a MAC over it with the host's key.
 * Presented to the agent's successor it proves what was held. */
#define PORT_TICKET_BODY_SIZE 224
#define PORT_TICKET_MAC_SIZE 32
struct port_ticket {
    uint8_t body[PORT_TICKET_BODY_SIZE];
    uint8_t mac[PORT_TICKET_MAC_SIZE];
};

/* HELLO.  Request fds: [0] a pidfd of the sender, if it can make one; without
 * one, only the socket's end ends the session.  Reply fds: [0] the
 * session's counters page, see counters.h; [1] the port's pins, see pins.h.
 *
 * With PORT_HELLO_HCA in the request's 'hdr.flags' the endpoint can open RDMA
 * devices of the host.  Without, none of its QPs takes path hca. */
#define PORT_HELLO_HCA 1
#define PORT_HELLO_RESUMES 2    /* It has tickets of an earlier agent. */
#define PORT_HELLO_VM 4         /* See port-msg-vm.h. */
#define PORT_HELLO_TRAFFIC 64   /* See TRAFFIC. */
#define PORT_HELLO_ROCE 32768   /* See port-msg-roce.h. */

/* Release 0.9.0 also sets 8, 32, 128 to 512, and 2048 to 16384, and its reply
 * repeats some flags.  Nothing reads those. */

struct port_msg_hello {
    struct port_msg_hdr hdr;
    uint32_t magic;             /* PORT_MSG_MAGIC. */
    uint16_t version_min;       /* Spoken by the sender... */
    uint16_t version_max;       /* ...from, to. */
    char comm[16];              /* Program's name, for pvrdma/show. */
};

struct port_msg_hello_reply {
    struct port_msg_hdr hdr;
    uint32_t magic;             /* PORT_MSG_MAGIC. */
    uint16_t version;           /* Chosen. */
    uint16_t pins_slot;         /* The session's, among the port's pins. */
    uint32_t session;           /* Id, unique in the agent's life. */
    uint32_t counters_rows;     /* Rows of the counters page. */
    uint64_t namespace_id;      /* Of the port. */
};

/* ATTRS.  A retry budget starts after PORT_PATIENCE_MS of silence between
 * hosts, or at once with PORT_ATTRS_FAIL_FAST in the reply's 'hdr.flags'. */
#define PORT_PATIENCE_MS 9000
#define PORT_ATTRS_FAIL_FAST 1

/* Device attributes that no option changes. */
#define PORT_MAX_MSG_SIZE (1u << 30)
#define PORT_MAX_INLINE 512
#define PORT_MAX_SGE 32
#define PORT_MAX_QP_WR 32768
#define PORT_MAX_CQE 4194303
#define PORT_MTU 4096

enum port_gid_type {            /* As enum ibv_gid_type_sysfs counts. */
    PORT_GID_ROCE_V1 = 0,
    PORT_GID_ROCE_V2 = 1,
};

struct port_msg_gid {
    uint8_t raw[16];
    uint8_t type;               /* enum port_gid_type. */
    uint8_t reserved[7];
};

struct port_msg_attrs {         /* Request. */
    struct port_msg_hdr hdr;
};

struct port_msg_attrs_reply {
    struct port_msg_hdr hdr;
    char port[PORT_MSG_NAME_SIZE];
    char bridge[PORT_MSG_NAME_SIZE];
    uint8_t mac[6];
    uint16_t vlan;              /* 0: none. */
    uint8_t guid[8];            /* EUI-64 of 'mac', network order. */
    uint8_t up;                 /* Port state: 1 ACTIVE, 0 DOWN. */
    uint8_t link_layer;         /* 2 Ethernet, 1 InfiniBand (verbs' values). */
    uint16_t active_mtu;        /* Bytes: 256 ... 4096. */
    uint32_t hw_version;        /* VM hardware version. */
    uint32_t max_msg_size;      /* Bytes. */
    uint32_t max_inline;        /* Bytes. */
    uint32_t max_sge;
    uint32_t max_qp_wr;         /* Per work queue. */
    uint32_t max_cqe;           /* Per CQ. */
    uint32_t max_qp, max_cq, max_mr;    /* The port's, over all sessions. */
    uint32_t n_gids;            /* 1 ... PORT_MSG_MAX_GIDS. */
    struct port_msg_gid gids[PORT_MSG_MAX_GIDS];
};

/* TRAFFIC.  The request is a bare header.  An endpoint may send it only if it
 * set PORT_HELLO_TRAFFIC in HELLO.  The reply has sums over all sessions that
 * the port has had under this agent.  Such a session only reads: it may send
 * ATTRS and TRAFFIC, and does not count toward the port's max-sessions. */
struct port_msg_traffic_reply {
    struct port_msg_hdr hdr;
    uint64_t tx_bytes;          /* Payload, also of READs' answers. */
    uint64_t tx_messages;       /* Requests sent. */
    uint64_t rx_bytes;          /* Likewise. */
    uint64_t rx_messages;       /* Requests executed. */
    uint64_t retries;           /* Replays after a NAK or time-out. */
    uint64_t rnr_naks;          /* RNR NAKs sent. */
    uint64_t tx_drops;          /* Datagrams without a target. */
    uint64_t rx_drops;          /* Datagrams dropped on arrival. */
};
_Static_assert(sizeof(struct port_msg_traffic_reply) == 80, "wire format");

/* LEASE.  QP numbers are leased as ranges; each number has one row of the
 * counters page: row + (qpn - first).  MR and CQ leases are quota: counts
 * without numbers, 'first' and 'row' are 0. */
enum port_lease_kind {
    PORT_LEASE_QP = 1,
    PORT_LEASE_CQ = 2,
    PORT_LEASE_MR = 3,
};

struct port_msg_lease {
    struct port_msg_hdr hdr;
    uint32_t kind;              /* enum port_lease_kind. */
    uint32_t first;             /* QP: wanted first number, 0 for any. */
    uint32_t count;             /* Wanted; the agent may grant less. */
    uint32_t reserved;
};

struct port_msg_lease_reply {   /* Of LEASE, and of RESUME for a lease. */
    struct port_msg_hdr hdr;
    uint32_t kind;
    uint32_t first;
    uint32_t count;             /* Granted, > 0. */
    uint32_t row;
    struct port_ticket ticket;
};

/* RESUME.  The reply is a 'struct port_msg_lease_reply'; for a channel's
 * ticket its kind is 0 and 'first' the channel's id in the new agent.
 *
 * With PORT_RESUME_TCP in the request's 'hdr.flags' the endpoint holds a TCP
 * socket of the channel's, and not only a relay's: options:trust may have
 * changed while there was no agent. */
#define PORT_RESUME_TCP 1
struct port_msg_resume {
    struct port_msg_hdr hdr;
    struct port_ticket ticket;
};

/* RELEASE: the lease that begins with 'first' (QP), or 'count' units. */
struct port_msg_release {
    struct port_msg_hdr hdr;
    uint32_t kind;
    uint32_t first;
    uint32_t count;
    uint32_t reserved;
};

/* CONNECT.  A wish of a QP in RTR or later.  It may be repeated (the answer
 * is then given anew); it does not wait.  When both QPs name each other each
 * end gets BOUND, after CHANNEL where the two endpoints had none yet.
 *
 * A bound QP may leave its endpoint to go on in another one.  Its DISCONNECT
 * says so in 'hdr.flags'; the peer is told by BOUND with channel 0 to get off
 * the channel and to wait.  The CONNECT from the other endpoint, and the
 * peer's if it repeats its own, has PORT_CONNECT_TRAVELS: only two QPs of
 * which both say so, or neither does, are bound.  The exception is a traveller
 * with PORT_CONNECT_UNTOUCHED: it has neither executed nor completed a
 * request, and its peer may never have heard of their first binding.
 *
 * 'binding' numbers the wish; a repeated wish repeats it.
 *
 * With PORT_CONNECT_KERNEL the QP is of a guest's kernel, and is not to be
 * offloaded if its peer is a port.
 *
 * Release 0.9.0 refuses a CONNECT without PORT_CONNECT_CAN_REST. */
#define PORT_CONNECT_TRAVELS 1
#define PORT_CONNECT_KERNEL 2
#define PORT_CONNECT_UNTOUCHED 4
#define PORT_CONNECT_CAN_REST 8
#define PORT_DISCONNECT_TRAVELS 1

enum port_qp_type {             /* As enum ibv_qp_type counts. */
    PORT_QP_RC = 2,
    PORT_QP_UC = 3,
    PORT_QP_UD = 4,
};

struct port_msg_connect {
    struct port_msg_hdr hdr;
    uint32_t qpn;               /* One of the session's. */
    uint32_t peer_qpn;
    uint8_t peer_gid[16];
    uint32_t gid_index;         /* The sender's GID. */
    uint8_t qp_type;            /* enum port_qp_type. */
    uint8_t binding;            /* Up to CHAN_MAX_BINDING; 0: none. */
    uint8_t reserved[2];
    /* After an agent's restart: the resumed channel that the QP is bound to
     * (its id in the new agent), else 0. */
    uint32_t channel;
};

struct port_msg_disconnect {
    struct port_msg_hdr hdr;
    uint32_t qpn;
    uint32_t reserved;
};

/* CHANNEL.  fds of a memcpy channel: [0] shared memory (sealed memfd, see
 * chan-shm.h), [1] doorbell (a connected Unix stream: send one byte to wake
 * the peer, become readable to be woken).  The peer's pidfd is not among them:
 * by pidfd_getfd(2) it would open the peer's files to us.
 *
 * Of a tcp channel: [0] a connected stream socket, TCP or, to a relay, Unix.
 * Whatever the agents had to say to each other on it was said: the next byte
 * either way begins a message, see chan-stream.h.  'loop' and 'size' are 0; an
 * endpoint's channel to itself is a memcpy one. */
enum port_path {
    PORT_PATH_NONE = 0,
    PORT_PATH_MEMCPY = 1,
    PORT_PATH_HCA = 2,
    PORT_PATH_TCP = 3,
    PORT_PATH_ROCE = 4,         /* See port-msg-roce.h. */
};

struct port_msg_channel {
    struct port_msg_hdr hdr;
    uint32_t channel;           /* Id, unique in the agent's life. */
    uint8_t path;               /* enum port_path. */
    uint8_t side;               /* 0 or 1: which end is ours. */
    uint8_t loop;               /* 1: peer is this endpoint itself. */
    uint8_t vnet_hdr;           /* 1: a tap with virtio-net headers. */
    uint64_t size;              /* Bytes of shared memory. */
    uint8_t peer_gid[16];       /* The first GID that led to it. */
    char peer_port[PORT_MSG_NAME_SIZE];
    struct port_ticket ticket;
};

/* BOUND.  With PORT_BOUND_MOVE in 'hdr.flags' a QP that is bound to another
 * channel moves to this one with its peer, which is told likewise: nothing is
 * lost, and the old channel lives until both have said, by CONNECT, that they
 * are on the new one.  The end whose 'side' is 0 begins.  Without, the QP
 * leaves the old channel at once, and repeats what was not acknowledged; with
 * 'channel' 0 it waits before it does, for another BOUND.
 *
 * The high byte of 'hdr.flags' repeats the 'binding' of the CONNECT that is
 * answered.  If that is 0, so is 'peer_binding'. */
#define PORT_BOUND_MOVE 1
#define PORT_BOUND_BINDING_SHIFT 8

struct port_msg_bound {
    struct port_msg_hdr hdr;
    uint32_t qpn;
    uint32_t peer_qpn;
    uint32_t channel;
    uint8_t path;               /* enum port_path. */
    /* For a channel whose two ends are one endpoint: the end (side) that
     * this QP uses.  Else the channel's. */
    uint8_t side;
    uint8_t gid_index;          /* Native peer: on the device, of our GID. */
    uint8_t peer_binding;       /* From the peer's CONNECT; 0: none. */
};

/* WANT_LANE and LANE.  A channel begins with lane 0.  When either end asks,
 * the agent makes the next one and sends it to both; it sends nothing if a
 * limit is reached, or if 'n_lanes' shows that one is under way.
 *
 * LANE's fds: [0] as CHANNEL's: shared memory or, of a tcp channel, a stream
 * of its own.  The ticket takes the place of the channel's. */
#define PORT_CHANNEL_MAX_LANES 4

struct port_msg_want_lane {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t n_lanes;           /* The highest number that the sender was
                                 * told of, plus 1. */
};

struct port_msg_lane {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t lane;              /* 1 ... PORT_CHANNEL_MAX_LANES - 1; the same
                                 * at both ends. */
    uint64_t size;              /* Bytes of shared memory; tcp: 0. */
    uint32_t generation;        /* Of the stream; memcpy: 0. */
    uint32_t reserved;
    struct port_ticket ticket;
};

/* BROKEN and STREAM.  The stream of a tcp channel's lane may end although the
 * peer lives.  The lane's QPs then wait, as long as their retry budgets allow,
 * for another one: an endpoint that finds a stream at an end tells the agent,
 * and the agents hand a new one to both ends, also to one that has not
 * noticed.  What of the old one was not delivered is repeated.  A peer that is
 * gone, or whose host is, is told by REVOKE with PORT_REVOKE_PEER_GONE.
 *
 * With ETIMEDOUT the stream may only be silent, and still in use.
 *
 * With EPROTO (the peer broke the protocol) or EFAULT (a program took memory
 * away that it had registered) the sender has closed the channel for good: the
 * agent revokes it, whatever the generation.  So it does with EMFILE, of a
 * channel of any path: the sender could not open it.  STREAM's fds: [0] as
 * CHANNEL's. */
struct port_msg_broken {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t generation;        /* Of the stream that broke. */
    uint32_t error;             /* Positive errno; ECONNRESET also where the
                                 * peer just closed it; see above. */
    uint32_t lane;
};

struct port_msg_stream {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t generation;        /* CHANNEL's is 0; larger each time. */
    uint32_t lane;
    uint32_t reserved;
};

/* ANSWER.  With PORT_ANSWER_AGAIN in 'hdr.flags' the QP has lost its peer, and
 * another one names it: the endpoint repeats CONNECT if since RTR it received
 * nothing, and nothing that it sent was acknowledged.
 *
 * With PORT_ANSWER_UNREADY, WAITING has no other cause than the peer's QP,
 * which is in INIT or names another QP.  That runs the retry budget.
 *
 * With PORT_ANSWER_REST the agents are working on the wish.  The endpoint does
 * not repeat it before the next ANSWER or BOUND, which comes unasked. */
#define PORT_ANSWER_AGAIN 1
#define PORT_ANSWER_UNREADY 2
#define PORT_ANSWER_REST 4
enum port_answer {
    PORT_ANSWER_WAITING = 1,    /* The target exists, names us not yet. */
    PORT_ANSWER_NO_TARGET = 2,  /* No such GID or QP, or it is in RESET or
                                 * ERR: runs the retry budget. */
    PORT_ANSWER_REFUSED = 3,    /* The switch forbids it, see 'reason'. */
};

struct port_msg_answer {
    struct port_msg_hdr hdr;
    uint32_t qpn;
    uint32_t answer;            /* enum port_answer. */
    uint32_t error;             /* REFUSED: a positive errno, or 0. */
    char reason[PORT_MSG_REASON_SIZE];  /* Null-terminated, one sentence. */
};

/* Beginnings of the 'reason' in ANSWER, REVOKE and RESOLVED that stand for a
 * limit.  They are part of the protocol, also between agents. */
#define PORT_REASON_NO_ROOM "no room for another channel"
#define PORT_REASON_PEER_FULL "an end could not open the channel"
bool port_reason_is_limit(const char *reason);

/* REVOKE.  'qpn' 0: the whole channel, which the endpoint unmaps.  Its QPs go
 * to ERR first; but with PORT_REVOKE_PEER_GONE in 'hdr.flags' nobody is to
 * blame and QPs with nothing to send stay as they are. */
#define PORT_REVOKE_PEER_GONE 1
struct port_msg_revoke {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t qpn;
    char reason[PORT_MSG_REASON_SIZE];
};

/* CHANGED.  With PORT_CHANGED_REMOVED in 'hdr.flags' the port was taken off
 * the switch: it is down, and the agent closes the session. */
#define PORT_CHANGED_REMOVED 1
struct port_msg_changed {
    struct port_msg_hdr hdr;
};

/* RESOLVE and RESOLVED.  A UD QP of the session wants to send to QP
 * 'peer_qpn' of the port with 'peer_gid'.  Each RESOLVE is answered by one
 * RESOLVED; a further one, without a channel, follows when what was said is
 * not true any more: the endpoint then asks again, when it has something to
 * send.  DISCONNECT of the QP ends its interest in all its destinations. */
struct port_msg_resolve {
    struct port_msg_hdr hdr;
    uint32_t qpn;               /* One of the session's. */
    uint32_t peer_qpn;
    uint8_t peer_gid[16];
    uint32_t gid_index;         /* The sender's GID. */
    /* After an agent's restart: the resumed channel that leads there (its id
     * in the new agent), else 0. */
    uint32_t channel;
};

struct port_msg_resolved {
    struct port_msg_hdr hdr;
    uint32_t qpn;
    uint32_t peer_qpn;
    uint8_t peer_gid[16];
    uint32_t gid_index;
    uint32_t channel;           /* 0: there is no way, see 'reason'. */
    uint8_t side;               /* Of a channel whose two ends are one
                                 * endpoint: the one to send from. */
    uint8_t device_gid_index;   /* Native endpoint: as in BOUND. */
    uint16_t error;             /* No channel: errno; 0: nobody is there. */
    char reason[PORT_MSG_REASON_SIZE];  /* Null-terminated, one sentence. */
};

/* ATTACH and DETACH; the replies are bare headers.  When ATTACH is answered
 * all who send to the group have been told. */
struct port_msg_attach {
    struct port_msg_hdr hdr;
    uint32_t qpn;               /* One of the session's. */
    uint32_t reserved;
    uint8_t mgid[16];
};

#define PORT_MAX_ATTACHED 1024  /* QPs x groups of a session. */
#define PORT_MAX_GROUPS 256     /* That a session's QPs are attached to, and,
                                 * as many again, that they send to. */

/* MEMBERS.  Answers a RESOLVE for a multicast GID, and comes again when the
 * members change: the channels to all endpoints with a QP in the group. */
#define PORT_MAX_MEMBERS 448

struct port_msg_members {
    struct port_msg_hdr hdr;
    uint8_t mgid[16];
    uint32_t n_channels;        /* 0 ... PORT_MAX_MEMBERS. */
    uint32_t reserved;
    uint32_t channels[PORT_MAX_MEMBERS];
};

/* PEER_GIDS.  Follows each CHANNEL, and comes again when they changed, and
 * after RESUME.  The smallest is first: a datagram names its source by its
 * place in this list. */
struct port_msg_peer_gids {
    struct port_msg_hdr hdr;
    uint32_t channel;
    uint32_t n_gids;            /* 1 ... PORT_MSG_MAX_GIDS. */
    uint8_t gids[PORT_MSG_MAX_GIDS][16];
};

/* Largest packet either way, bytes. */
#define PORT_MSG_MAX_SIZE 2048

enum port_msg_from { PORT_MSG_FROM_ENDPOINT, PORT_MSG_FROM_AGENT };
int port_msg_validate(const void *packet, size_t size, unsigned int n_fds,
                      enum port_msg_from);
const char *port_msg_type_name(uint16_t type);
const char *port_path_name(uint8_t path);
void port_msg_init(struct port_msg_hdr *, enum port_msg_type, size_t size,
                   uint32_t xid);

#endif /* lib/wire/port-msg.h */
