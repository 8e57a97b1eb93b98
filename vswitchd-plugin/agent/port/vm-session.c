/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/vm-session.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-natives.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/util/history.h"
#include "openvswitch/vlog.h"
#include "packets.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_vm);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

static uint64_t seqno;

/* Returns a number that grows when a device has reported, or has gone. */
uint64_t
vm_session_get_seqno(void)
{
    return seqno;
}

/* Gives the path rules what they need to know of the VM of 'port'. */
static void
describe(struct port *port)
{
    const struct session *s;

    port->path.vm_companion = port->n_vms
                              && port_options_get_own_tap(&port->options);
    port->path.vm_version = 0;
    port->path.vm_no_hca = NULL;
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->vm) {
            port->path.vm_no_hca = session_why_no_hca(s);
            port->path.vm_version = MAX(port->path.vm_version,
                                        s->vm->device_version);
        }
    }
}

/* Sends VM_ROUTES to 's', a VM's device, if it differs from the last one.  A
 * guest that renews its lease while the arrays are unknown would lose its
 * routes, so the device then keeps what an earlier agent has sent. */
static void
tell_routes(struct session *s)
{
    const struct port *port = s->port;
    struct port_msg_vm_routes msg = { .arrays = { 0 } };
    size_t n_natives = 0, n = 0;
    const struct path_native *natives = remote_natives_get(&n_natives);

    port_msg_init(&msg.hdr, PORT_MSG_VM_ROUTES, sizeof msg, 0);
    for (size_t i = 0; port->options.dhcp_routes && i < n_natives
                       && n < ARRAY_SIZE(msg.arrays); i++) {
        struct in6_addr address;

        memcpy(&address, natives[i].gid, sizeof address);
        if (IN6_IS_ADDR_V4MAPPED(&address)
            && path_may_use_gateway(&port->path, &natives[i])) {
            msg.arrays[n++]
                = (OVS_FORCE uint32_t) in6_addr_get_mapped_ipv4(&address);
        }
    }
    if ((n || !cluster_is_awaited())
        && memcmp(&msg, &s->vm->routes, sizeof msg) != 0) {
        s->vm->routes = msg;
        session_send(s, &msg, sizeof msg, NULL, 0);
    }
}

/* Sends VM_DHCP to 's', a VM's device, if it differs from the last one.  The
 * MTU does not depend on the uplink's state, since a guest resets its vmxnet3
 * at each change. */
static void
tell_dhcp(struct session *s)
{
    const struct port_options *options = &s->port->options;
    struct port_msg_vm_dhcp msg = { .address = 0 };

    if (options->dhcp) {
        tell_routes(s);
    }
    port_msg_init(&msg.hdr, PORT_MSG_VM_DHCP, sizeof msg, 0);
    if (options->dhcp) {
        const struct roce_uplink *uplink = roce_uplinks_find(s->port->bridge);

        msg.address = (OVS_FORCE uint32_t) options->dhcp_address;
        msg.prefix = options->dhcp_prefix;
        msg.mtu = uplink ? uplink->options.mtu : 0;
    }
    if (!memcmp(&msg, &s->vm->dhcp, sizeof msg)) {
        return;
    }
    s->vm->dhcp = msg;
    session_send(s, &msg, sizeof msg, NULL, 0);
}

static void
tell_stale(struct session *s)
{
    struct port_msg_vm_stale msg = { .is_stale = s->vm->is_stale };

    port_msg_init(&msg.hdr, PORT_MSG_VM_STALE, sizeof msg, 0);
    session_send(s, &msg, sizeof msg, NULL, 0);
}

/* Brings 'port->path', and the 'port_problem' and DHCP of its VM, up to date
 * after a change of the port, the VM or the uplinks. */
void
vm_session_check_port(struct port *port)
{
    struct path_decision d;
    struct session *s;

    describe(port);
    s = staleness_update(port);
    if (s) {
        tell_stale(s);
    }
    if (!port->n_vms) {
        return;
    }
    const char *problem = port->path.native_ids && port->path.up
                          && !path_check_native(&port->path, &d)
                          ? d.reason : "";
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->vm && s->vm->dhcp.hdr.size) {
            tell_dhcp(s);
        }
        if (s->vm && strcmp(s->vm->port_problem, problem) != 0) {
            ovs_strlcpy(s->vm->port_problem, problem,
                        sizeof s->vm->port_problem);
            VLOG_INFO_RL(&rl, "%s: the VM %s%s", port->name,
                         problem[0] ? "reaches no native endpoints: "
                         : "no longer lacks anything for native mode",
                         problem);
        }
    }
}

/* Returns what a VM of 'port' has reported as its problem, or NULL. */
const char *
vm_session_get_problem(const struct port *port)
{
    const struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->vm && s->vm->problem[0]) {
            return s->vm->problem;
        }
    }
    return NULL;
}

/* Notes that 's' is the device of a VM. */
void
vm_session_begin(struct session *s)
{
    s->vm = xzalloc(sizeof *s->vm);
    s->port->n_vms++;
    vm_session_check_port(s->port);
}

static void
tell_port(struct session *s)
{
    struct port *port = s->port;

    if (port->port_id && port->port_id != port->told_id) {
        port->former_id = port->told_id;
        port->told_id = port->port_id;
        port_remember(port);
    }

    struct port_msg_vm_port msg = { .id = port->port_id,
                                    .former_id = port->former_id };
    port_msg_init(&msg.hdr, PORT_MSG_VM_PORT, sizeof msg, 0);
    session_send(s, &msg, sizeof msg, NULL, 0);
}

/* Sends VM_PORT, VM_SETTINGS and VM_DHCP to 's', if it is a VM's device. */
void
vm_session_tell_settings(struct session *s)
{
    struct port_msg_vm_settings msg = {
        .doorbells = s->port->options.doorbells,
        .max_pause_us = s->port->options.max_pause_us,
    };

    if (s->vm) {
        tell_port(s);
        port_msg_init(&msg.hdr, PORT_MSG_VM_SETTINGS, sizeof msg, 0);
        session_send(s, &msg, sizeof msg, NULL, 0);
        tell_dhcp(s);
    }
}

/* Is 's' the device of a VM that goes on in another session? */
bool
vm_session_leaves(const struct session *s)
{
    return s->vm && s->vm->leaves;
}

/* Is the VM of 'port' between two sessions? */
bool
vm_session_is_awaited(const struct port *port)
{
    return port->vm_due && time_msec() < port->vm_due;
}

/* Returns whether a session of 'port' is a trusted VM. */
bool
vm_session_any_trusted(const struct port *port)
{
    const struct session *s;

    if (port->n_vms) {
        LIST_FOR_EACH (s, node, &port->sessions) {
            if (session_is_trusted_vm(s)) {
                return true;
            }
        }
    }
    return false;
}

/* Frees what 's', which need not be a VM's, reported. */
void
vm_session_end(struct session *s)
{
    if (s->vm) {
        free(s->vm);
        s->vm = NULL;
        s->port->n_vms--;
        seqno++;
        vm_session_check_port(s->port);
    }
}

static void
note_crash(struct session *s)
{
    s->vm->has_crashed = true;
    s->port->n_crashes++;
    s->port->health.crashed_at = time_wall_msec();
    VLOG_INFO_RL(&rl, "%s: %s", s->port->name, VM_SESSION_CRASHED);
    history_add("%s: %s", s->port->name, VM_SESSION_CRASHED);
}

/* Handles VM_STATE from 's'. */
void
vm_session_handle_state(struct session *s, const struct port_msg_hdr *hdr,
                        int fds[] OVS_UNUSED)
{
    const struct port_msg_vm_state *msg
        = (const struct port_msg_vm_state *) hdr;
    char problem[PORT_VM_PROBLEM_SIZE] = "";

    if (!s->vm) {
        session_violation(s, "vm-state, though its hello named no VM");
        return;
    }

    /* The text goes to the log, to terminals and into JSON. */
    for (size_t i = 0; i < sizeof problem - 1 && msg->problem[i]; i++) {
        problem[i] = msg->problem[i];
        if (problem[i] < ' ' || problem[i] > '~') {
            problem[i] = '?';
        }
    }
    if (problem[0] && strcmp(problem, s->vm->problem) != 0) {
        VLOG_WARN_RL(&rl, "%s: the VM of pid %ld reports: %s", s->port->name,
                     (long int) s->pid, problem);
    }

    if (hdr->flags & PORT_VM_CRASHED && !s->vm->has_crashed) {
        note_crash(s);
    }

    bool was_running = s->vm->presence == PORT_VM_RUNS;
    staleness_note_presence(s, msg->presence);
    s->vm->presence = msg->presence;
    if (msg->presence == PORT_VM_RUNS && !was_running) {
        mobility_note_running(s->port);
    }
    s->vm->device_version = msg->device_version;
    s->vm->waking = hdr->flags & PORT_VM_WAKING_MASK;
    s->vm->lacks = hdr->flags & ~(PORT_VM_WAKING_MASK | PORT_VM_NO_DRIVER
                                  | PORT_VM_CRASHED);
    if (s->vm->lacks_driver != !!(hdr->flags & PORT_VM_NO_DRIVER)) {
        s->vm->lacks_driver = !s->vm->lacks_driver;
        s->vm->is_stopping = false;
    }
    seqno++;
    memcpy(s->vm->problem, problem, sizeof problem);
    vm_session_check_port(s->port);
}

/* Handles VM_STALE from 's'. */
void
vm_session_handle_stale(struct session *s, const struct port_msg_hdr *hdr,
                        int fds[] OVS_UNUSED)
{
    bool is_stale = ((const struct port_msg_vm_stale *) hdr)->is_stale != 0;

    if (!s->vm) {
        session_violation(s, "vm-stale, though its hello named no VM");
    } else if (is_stale != s->vm->is_stale) {
        if (!is_stale) {
            staleness_announce(s->port, "the VM was reset, and is no longer "
                                        "stale");
        }
        s->vm->is_stale = is_stale;
        vm_session_check_port(s->port);
        registry_refresh_port_soon(s->port->name);
    }
}

/* Lets the stale guest of 'port' reach its arrays.  Returns NULL or a
 * malloc()ed error. */
char *
vm_session_allow_stale(const struct port *port)
{
    struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->vm && s->vm->is_stale && !s->vm->leaves) {
            staleness_announce(port, "an operator has allowed the stale VM "
                                     "its arrays");
            s->vm->is_stale = false;
            tell_stale(s);
            registry_refresh_port(port->name);
            return NULL;
        }
    }
    return xasprintf("port %s has no stale VM on this host, and no permission "
                     "is kept for later; \"pvrdma-ctl status\" names such VMs "
                     "and their hosts", port->name);
}
