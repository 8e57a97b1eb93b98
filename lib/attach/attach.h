/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef ATTACH_ATTACH_H
#define ATTACH_ATTACH_H 1

/* The endpoint's side of the port socket.
 * =======================================
 *
 * Connects to the agent, says hello, and from then on sends requests and
 * notices and hands what the agent says to its user's callbacks.  Nothing
 * here waits: attach_run() does what can be done now.
 *
 *     DOWN --attach_connect()--> HELLO --reply--> ATTRS --reply--> UP
 *       ^------------------ socket closed, garbage ------------------'
 *
 * Place: lib/verbs/device.c owns one for each device; wire/port-msg.h has
 * the protocol.
 *
 * Life cycle: attach_init(), attach_connect() again and again,
 * attach_uninit().
 *
 * Thread-safety: none: the owner serializes (the device's mutex).
 *
 * Trust: the agent is the host's; its messages are validated against a
 * version skew, not against malice. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/list.h"
#include "wire/direct.h"
#include "wire/marks.h"
#include "wire/port-msg-cm.h"
#include "wire/port-msg-faults.h"
#include "wire/port-msg-hca.h"
#include "wire/port-msg-roce.h"
#include "wire/port-msg-transport.h"
#include "wire/port-msg-vm.h"
#include "wire/rate.h"

struct attach;

struct attach_ops {
    /* The session exists; 'fds' (counters page, port's pins) are the
     * callee's. */
    void (*hello)(void *aux, const struct port_msg_hello_reply *,
                  const int fds[2]);
    void (*attrs)(void *aux, const struct port_msg_attrs_reply *);

    /* Reply to a LEASE or RESUME with 'cookie'; 'reply' is NULL and 'error'
     * a positive errno if it was refused, or ECONNRESET if the agent went
     * before it answered. */
    void (*leased)(void *aux, uintptr_t cookie, int error,
                   const struct port_msg_lease_reply *reply);

    /* 'fds' (memory, doorbell; or stream, -1) are the callee's. */
    void (*channel)(void *aux, const struct port_msg_channel *,
                    const int fds[2]);
    /* A channel was refused for want of descriptors.  May be NULL. */
    void (*no_room)(void *aux);
    /* So is 'fd'; -1: this process had no room for it. */
    void (*lane)(void *aux, const struct port_msg_lane *, int fd);
    /* 'fd' is the callee's; -1: this process has no room for it. */
    void (*stream)(void *aux, const struct port_msg_stream *, int fd);
    void (*host_lost)(void *aux, const struct port_msg_host_lost *);
    void (*bound)(void *aux, const struct port_msg_bound *);
    void (*answer)(void *aux, const struct port_msg_answer *);
    void (*revoke)(void *aux, const struct port_msg_revoke *);
    void (*removed)(void *aux);         /* The port is no more. */
    void (*resolved)(void *aux, const struct port_msg_resolved *);
    void (*hca_channel)(void *aux, const struct port_msg_hca_channel *);
    void (*hca_qp)(void *aux, const struct port_msg_hca_qp *);
    void (*hca_key)(void *aux, const struct port_msg_hca_key *);
    void (*hca_again)(void *aux, const struct port_msg_hca_again *);
    void (*transport)(void *aux, const struct port_msg_transport *);
    void (*peer_gids)(void *aux, const struct port_msg_peer_gids *);
    void (*members)(void *aux, const struct port_msg_members *);

    /* Reply to attach_group() or attach_listen() with 'cookie'; 'error' as of
     * 'leased'. */
    void (*answered)(void *aux, uintptr_t cookie, int error);

    void (*cm)(void *aux, const struct port_msg_cm *);
    void (*marks)(void *aux, const struct port_msg_marks *);

    /* Answer to attach_ask_neighbour(); called only with 'is_vm'. */
    void (*neighbour)(void *aux, const struct port_msg_neighbour *);

    /* Called only with 'is_vm'. */
    void (*vm_settings)(void *aux, const struct port_msg_vm_settings *);
    void (*vm_dhcp)(void *aux, const struct port_msg_vm_dhcp *);
    void (*vm_routes)(void *aux, const struct port_msg_vm_routes *);
    void (*vm_disks)(void *aux, const struct port_msg_vm_disks *);
    void (*vm_leave)(void *aux, const struct port_msg_vm_leave *);
    void (*vm_stale)(void *aux);        /* The agent has set 'is_stale'. */

    /* Called only with 'can_roce'. */
    void (*roce_link)(void *aux, const struct port_msg_roce_link *);

    /* Called only with 'can_direct'.  'fd' is the callee's, or -1. */
    void (*direct)(void *aux, const struct port_msg_direct *, int fd);

    /* 'fd' is the callee's, or -1. */
    void (*rate)(void *aux, const struct port_msg_rate *, int fd);

    /* The connection is gone. */
    void (*down)(void *aux);
};

enum attach_state { ATTACH_DOWN, ATTACH_HELLO, ATTACH_ATTRS, ATTACH_UP };

/* This process had no room for the descriptors that came with HELLO. */
#define ATTACH_NO_ROOM (-1)

struct attach {
    char *path;                 /* Of the socket. */
    const struct attach_ops *ops;
    void *aux;

    int fd;                     /* -1: down. */
    enum attach_state state;
    uint32_t next_xid;
    uint32_t n_received;        /* Packets and ends, free-running. */
    bool can_hca;               /* Said in HELLO.  The owner sets it before
                                 * attach_connect(). */
    bool can_direct;            /* As 'can_hca', for direct copies. */
    bool direct_agreed;         /* This agent has sent a message on those. */
    bool makes_sockets;         /* As 'can_hca', for direct streams. */
    bool can_roce;              /* As 'can_hca', for path roce. */
    bool was_up;                /* Said in HELLO, too: it has been UP. */
    int refused;                /* Errno value with which the agent answered
                                 * the last HELLO; 0: it did not refuse;
                                 * ATTACH_NO_ROOM. */
    struct list requests;       /* struct attach_request: not answered. */
    struct list output;         /* struct attach_packet: not sent. */

    /* The device of a VM. */
    bool is_vm;                 /* Said in HELLO.  The owner sets it before
                                 * attach_connect(). */
    bool stale_agreed;          /* It speaks PORT_MSG_VERSION_STALE. */
    bool is_stale;              /* As in VM_STALE.  The owner may set it before
                                 * attach_connect(). */
    uint64_t port_id;           /* Of VM_PORT; 0: any port will do.  The owner
                                 * may set it before attach_connect(). */
    bool has_left;              /* For good: another port has the name, or
                                 * attach_leave() was called. */
    uint32_t max_qp, max_cq, max_mr;    /* Of the latest ATTRS. */
    bool vm_state_due;          /* It has yet to be sent 'vm_state'. */
    struct port_msg_vm_state vm_state;  /* The latest report. */
    uint8_t vm_flags;           /* Of that report's header. */
    char vm_detail[PORT_VM_DETAIL_SIZE];        /* The latest VM_DETAIL. */
};

/* Has the agent answered HELLO? */
static inline bool
attach_is_greeted(const struct attach *attach)
{
    return attach->state >= ATTACH_ATTRS;
}

int attach_init(struct attach *, const char *port_dir,
                const struct attach_ops *, void *aux);
void attach_uninit(struct attach *);

int attach_open_pidfd(int *fdp);
int attach_connect(struct attach *);
void attach_leave(struct attach *);
void attach_report_stale(struct attach *);
void attach_run(struct attach *);
bool attach_is_backlogged(const struct attach *);
bool attach_wants_write(const struct attach *);

void attach_lease(struct attach *, enum port_lease_kind, uint32_t first,
                  uint32_t count, uintptr_t cookie);
void attach_look_up(struct attach *, const uint8_t gid[16], uintptr_t cookie);
void attach_resume(struct attach *, const struct port_ticket *,
                   uint16_t flags, uintptr_t cookie);
void attach_group(struct attach *, enum port_msg_type, uint32_t qpn,
                  const uint8_t mgid[16], uintptr_t cookie);
void attach_listen(struct attach *, const uint8_t own[PORT_CM_ID_SIZE],
                   uint32_t service, enum port_cm_use, uintptr_t cookie);
void attach_ask_neighbour(struct attach *, const uint8_t gid[16]);
void attach_ask_disks(struct attach *, const struct disks_question *);
void attach_report_vm(struct attach *, uint32_t device_version,
                      const char *problem);
void attach_refuse_channel(struct attach *, uint32_t id);
void attach_notify(struct attach *, struct port_msg_hdr *,
                   enum port_msg_type, size_t size);
void attach_notify_fd(struct attach *, struct port_msg_hdr *,
                      enum port_msg_type, size_t size, int fd);
void attach_notify_flags(struct attach *, struct port_msg_hdr *,
                         enum port_msg_type, size_t size, uint16_t flags);

#endif /* lib/attach/attach.h */
