/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_VM_SESSION_H
#define AGENT_PORT_VM_SESSION_H 1

/* Sessions of VMs' devices.
 * =========================
 *
 * Keeps what the device of a virtual machine reports about itself, for the log
 * and for pvrdma/show.
 *
 * Place: agent/handlers.c begins and ends it, agent/report/report.c reads it.
 *
 * Life cycle: from a HELLO with PORT_HELLO_VM to the end of the session.
 *
 * Trust: all of it is the endpoint's claim and alone grants no privilege; see
 * agent/config/vm-user.h for what does. */

#include <stdint.h>

#include "wire/port-msg-vm.h"

struct port;
struct session;

#define VM_SESSION_CRASHED \
    "the VM's device has crashed and was started again, so its QPs have failed"

struct vm_session {
    bool has_crashed;           /* Its predecessor has. */
    bool takes_stale;           /* It knows VM_STALE. */
    bool is_stale;              /* Its guest is; see staleness.h. */
    bool lacks_driver;          /* As reported. */
    bool is_stopping;           /* Its guest has said that it shuts down. */
    bool leaves;                /* Its VM_LEAVE was accepted. */
    long long int held_at;      /* time_msec() when that last held a QP. */
    uint32_t presence;          /* enum port_vm_presence, as reported. */
    uint32_t device_version;    /* As reported; 0: not yet. */
    enum port_vm_waking waking; /* As reported. */
    uint8_t lacks;              /* PORT_VM_LACKS() bits, as reported. */
    char problem[PORT_VM_PROBLEM_SIZE]; /* Printable ASCII; empty: none. */

    /* The last VM_DHCP; all zeros before the first ATTRS. */
    struct port_msg_vm_dhcp dhcp;
    struct port_msg_vm_routes routes;   /* Likewise. */

    /* The agent's finding: what native mode lacks, or empty. */
    char port_problem[PORT_VM_PROBLEM_SIZE];

    /* The device repeats a refused VM_LEAVE, and the log has it once. */
    long long int refused_since;        /* time_msec() of the first... */
    long long int refused_at;           /* ...and of the last refusal. */
    uint32_t logged;                    /* Hash of the last line since. */
};

uint64_t vm_session_get_seqno(void);
void vm_session_begin(struct session *);
bool vm_session_any_trusted(const struct port *);
bool vm_session_leaves(const struct session *);
bool vm_session_is_awaited(const struct port *);
void vm_session_end(struct session *);
const char *vm_session_get_problem(const struct port *);
void vm_session_tell_settings(struct session *);
void vm_session_check_port(struct port *);
void vm_session_handle_state(struct session *, const struct port_msg_hdr *,
                             int fds[]);
void vm_session_handle_stale(struct session *, const struct port_msg_hdr *,
                             int fds[]);
char *vm_session_allow_stale(const struct port *);

#endif /* agent/port/vm-session.h */
