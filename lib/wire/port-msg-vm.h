/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_PORT_MSG_VM_H
#define WIRE_PORT_MSG_VM_H 1

/* Messages of a VM's device on the port socket.
 * =============================================
 *
 * The device of a virtual machine sets PORT_HELLO_VM in its HELLO.  Only such
 * a session has these messages.  All are notices.
 *
 *     endpoint                                     agent
 *        | VM_STATE -------------------------------> |
 *        | <---------- VM_PORT, VM_SETTINGS, VM_DHCP |
 *        | NEIGHBOUR (an address) -----------------> |
 *        | <--- NEIGHBOUR (its MAC), if it was found |
 *        | VM_DISKS (the guest's host NQN) --------> |
 *        | <----- VM_DISKS (its arrays, and its NQN) |
 *        | <--------------- VM_STALE --------------> |
 *        | VM_LEAVE -------------------------------> |
 *        | <----- BOUND, REVOKE, VM_DETAIL, VM_LEAVE |
 *
 * Trust: any endpoint can set the flag, so it grants no privilege. */

#include <errno.h>
#include <stdint.h>

#include "wire/disks.h"
#include "wire/port-msg.h"

#define PORT_VM_PROBLEM_SIZE 256        /* With the final null. */
#define PORT_VM_DETAIL_SIZE 512         /* With the final null. */

enum port_vm_presence {
    PORT_VM_UNKNOWN,            /* The device is frozen. */
    PORT_VM_ABSENT,             /* No guest has used the device yet. */
    PORT_VM_RUNS,
    PORT_VM_WAITS,              /* As ABSENT, but the device has a QEMU. */
};

/* How an idle device learns of a doorbell. */
enum port_vm_waking {
    PORT_VM_WAKING_UNKNOWN,     /* The device has no QEMU. */
    PORT_VM_BY_TRAP,
    PORT_VM_BY_POLLING,
    PORT_VM_BY_FAULT,
    PORT_VM_BY_SIGNAL = 64 | PORT_VM_BY_TRAP,   /* 0.9.0 lacks that bit. */
};
#define PORT_VM_WAKING_MASK (64 | 3)

/* The processes of pvrdma-vm that are not replaced when they die. */
enum port_vm_process {
    PORT_VM_KEEPER,
    PORT_VM_WATCHDOG,
    PORT_VM_INSPECTOR,
    PORT_VM_N_PROCESSES
};
#define PORT_VM_LACKS(PROCESS) (4U << (PROCESS))

/* No driver has started the device since its last reset.  A device of release
 * 0.9.0 does not tell. */
#define PORT_VM_NO_DRIVER 32

/* In one VM_STATE only: the device's last process has crashed. */
#define PORT_VM_CRASHED 128

static inline const char *
port_vm_process_name(enum port_vm_process process)
{
    return process == PORT_VM_KEEPER ? "pvrdma-vm"
           : process == PORT_VM_WATCHDOG ? "pvrdma-watchdog"
           : "pvrdma-inspect";
}

/* VM_STATE.  Replaces what the session reported before.  The header's flags
 * have an enum port_vm_waking, PORT_VM_LACKS() of each dead process, and the
 * two above. */
struct port_msg_vm_state {
    struct port_msg_hdr hdr;
    uint32_t device_version;    /* PVRDMA device version; 0: not known. */
    uint32_t presence;          /* enum port_vm_presence. */
    char problem[PORT_VM_PROBLEM_SIZE]; /* For the operator; empty: none. */
};

/* NEIGHBOUR.  The agent answers if 'gid' belongs to another port that is up,
 * or to a native endpoint, and the session's port may reach that; otherwise it
 * sends nothing. */
struct port_msg_neighbour {
    struct port_msg_hdr hdr;
    uint8_t gid[16];            /* IPv4 as ::ffff:a.b.c.d. */
    uint8_t mac[6];             /* Of the port found; zeros in a question. */
    uint8_t reserved[2];
};

/* VM_PORT.  Precedes each reply to ATTRS.
 *
 * A name may pass to another tenant's port, so a device remembers the id.  It
 * ends the session if it later hears neither member equal to that.  The id of
 * a port can change while it lives, as by a restore of the database. */
#define PORT_VM_ID_BY_HAND (UINT64_C(1) << 63)  /* No definition has it. */
struct port_msg_vm_port {
    struct port_msg_hdr hdr;
    uint64_t id;                /* 0: the agent does not know it yet. */
    uint64_t former_id;         /* 0: none. */
};

/* VM_SETTINGS.  Precedes each reply to ATTRS.  0 means that the port has no
 * such option. */
struct port_msg_vm_settings {
    struct port_msg_hdr hdr;
    uint32_t doorbells;         /* enum doorbells, of wire/doorbells.h. */
    uint32_t max_pause_us;
};

/* VM_DHCP.  Precedes the first reply to ATTRS, and comes again at each change.
 * All zeros: the port has no DHCP. */
struct port_msg_vm_dhcp {
    struct port_msg_hdr hdr;
    uint32_t address;           /* The guest's, IPv4, in network order. */
    uint16_t prefix;            /* Its prefix length. */
    uint16_t mtu;               /* Of the switch's roce uplink; 0: none. */
};

/* VM_ROUTES.  Precedes the first VM_DHCP, and comes again at each change. */
#define PORT_VM_MAX_ROUTES 28
struct port_msg_vm_routes {
    struct port_msg_hdr hdr;
    uint32_t arrays[PORT_VM_MAX_ROUTES];        /* IPv4, in network order; the
                                                 * unused ones are 0. */
};

/* VM_DISKS, from PORT_MSG_VERSION_STALE on.  The device passes both on between
 * its guest and the agent. */
struct port_msg_vm_disks_question {
    struct port_msg_hdr hdr;
    struct disks_question question;
};

struct port_msg_vm_disks {
    struct port_msg_hdr hdr;
    struct disks_answer answer;
};

/* VM_STALE, from PORT_MSG_VERSION_STALE on.  A stale guest has resumed a state
 * that had run before, and reaches no native endpoint.
 *
 * The device keeps that mark.  It reports each change that it makes itself,
 * and repeats the mark before the first ATTRS of each session.  The agent
 * sends the message to set or lift the mark, and gets no answer. */
struct port_msg_vm_stale {
    struct port_msg_hdr hdr;
    uint32_t is_stale;          /* A truth value. */
    uint32_t reserved;
};

/* The questions of VM_LEAVE. */
enum port_vm_step {
    /* The device is to go on in another session.  The agent ends the session's
     * wishes and takes no new ones.  Both ends of each binding get BOUND with
     * channel 0.  Until a VM listens at the port again, rdma_cm peers are told
     * to try later.  Channels to dead hosts are revoked, so their QPs fail. */
    PORT_VM_RELOAD,

    /* The same for a VM that is saved as 'image'.  A port that follows its VM
     * goes down. */
    PORT_VM_SAVE,

    /* Answers as PORT_VM_SAVE would, and also refuses what a destination
     * would.  It changes nothing, except that HCA channels to dead hosts are
     * revoked. */
    PORT_VM_PREPARE,

    /* May the VM of 'image' run on this port? */
    PORT_VM_ARRIVE,
};

/* The answers.  Their values are those of released agents. */
enum port_vm_answer {
    PORT_VM_AGREED = 0,
    PORT_VM_ASK_AGAIN = EINPROGRESS,    /* Some wishes have yet to be ended. */

    /* Refusals of RELOAD, SAVE and PREPARE, which change nothing. */
    PORT_VM_QP_BUSY = EBUSY,            /* On an HCA, or changing its path. */
    PORT_VM_PEER_AWAY = EHOSTUNREACH,   /* A QP could not be bound again. */
    PORT_VM_OVER_QUOTA = ENOSPC,        /* More objects than the limits. */

    /* For a port that follows its VM. */
    PORT_VM_OTHER_TERMS = EXDEV,        /* It differs between its hosts. */
    PORT_VM_NO_RETURN = ENOEXEC,        /* A QEMU that blocks awaits it. */
    PORT_VM_NO_DATABASE = ENETDOWN,     /* The cluster's is not reached. */
    PORT_VM_STORING = EAGAIN,           /* It has yet to store 'image'. */

    /* Of ARRIVE.  The first two are no refusals. */
    PORT_VM_STALE = ESTALE,             /* Its connections are out of date. */
    PORT_VM_HAS_RUN = EALREADY,         /* The same, and the guest is stale. */
    PORT_VM_PORT_IN_USE = EADDRINUSE,   /* On another host. */
    PORT_VM_PORT_DOWN = EPERM,          /* It would not follow the VM here. */
    PORT_VM_NO_ROCE = ENETUNREACH,      /* The VM would lose that path. */
    PORT_VM_HOST_UNFIT = ENONET,        /* It cannot serve connections. */

    /* The endpoint's own.  The last also answers an unknown step. */
    PORT_VM_NATIVE = EOPNOTSUPP,        /* An HCA owns its ids. */
    PORT_VM_NO_AGENT = ENOTCONN,
    PORT_VM_OLD_AGENT = EPROTONOSUPPORT,
};

/* An answer repeats its question. */
struct port_msg_vm_leave {
    struct port_msg_hdr hdr;
    uint32_t error;             /* enum port_vm_answer; 0 in a question. */
    uint32_t step;              /* enum port_vm_step. */
    uint64_t image;             /* A random number for each saved state. */
};

/* VM_DETAIL.  Precedes each answer to VM_LEAVE. */
struct port_msg_vm_detail {
    struct port_msg_hdr hdr;
    char text[PORT_VM_DETAIL_SIZE];     /* Names the QP, peer or host that
                                         * causes a refusal; or is empty. */
};

static_assert(sizeof(struct port_msg_vm_detail) == 528, "wire format");
static_assert(sizeof(struct port_msg_vm_dhcp) == 24, "wire format");
static_assert(sizeof(struct port_msg_vm_disks) == 1272, "wire format");
static_assert(sizeof(struct port_msg_vm_disks_question) == 248, "wire format");
static_assert(sizeof(struct port_msg_vm_routes) == 128, "wire format");
static_assert(sizeof(struct port_msg_vm_leave) == 32, "wire format");
static_assert(sizeof(struct port_msg_vm_port) == 32, "wire format");
static_assert(sizeof(struct port_msg_vm_settings) == 24, "wire format");
static_assert(sizeof(struct port_msg_vm_stale) == 24, "wire format");
static_assert(sizeof(struct port_msg_vm_state) == 280, "wire format");
static_assert(sizeof(struct port_msg_neighbour) == 40, "wire format");

#endif /* lib/wire/port-msg-vm.h */
