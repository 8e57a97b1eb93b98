/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/path/path-rules.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/path/array-sources.h"
#include "base/text.h"
#include "common/peer-list.h"
#include "common/port-options.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "util.h"

/* Least hardware versions: for a port at all, and for native endpoints. */
#define MIN_HW_VERSION 13
#define NATIVE_HW_VERSION 18
#define DEFAULT_HW_VERSION 18

/* The first PVRDMA version in which a QP's number is not its handle. */
#define NATIVE_VM_VERSION 20

#define TUNNEL_REMEDY \
    "(ovs-pvrdmad must run on both hosts and reach the other's " \
    "external_ids:pvrdma-encap-ip, at pvrdma-encap-port and the next one)"

/* Stands for whoever has a GID; its own is none. */
static const struct path_native any_native = {
    .description = "no port, and other_config:pvrdma-native=any",
};

/* Tells the operator what a rule saw, if somebody traces. */
static void OVS_PRINTF_FORMAT(2, 3)
found(const struct path_query *q, const char *format, ...)
{
    va_list args;

    if (q->step) {
        va_start(args, format);
        vsnprintf(q->step->found, sizeof q->step->found, format, args);
        va_end(args);
        text_trim(q->step->found);
    }
}

/* Decides that there is no path: to the guest 'guest_reason', to the operator
 * the rest. */
static bool OVS_PRINTF_FORMAT(5, 6)
refuse(const struct path_query *q, struct path_decision *d,
       enum port_answer answer, const char *guest_reason,
       const char *format, ...)
{
    va_list args;

    d->path = PORT_PATH_NONE;
    d->answer = answer;
    text_copy(d->guest_reason, guest_reason, sizeof d->guest_reason);
    va_start(args, format);
    vsnprintf(d->reason, sizeof d->reason, format, args);
    va_end(args);
    text_trim(d->reason);
    found(q, "%s", d->reason);
    return true;
}

static bool OVS_PRINTF_FORMAT(4, 5)
choose(const struct path_query *q, struct path_decision *d,
       enum port_path path, const char *format, ...)
{
    va_list args;

    d->path = path;
    va_start(args, format);
    vsnprintf(d->reason, sizeof d->reason, format, args);
    va_end(args);
    text_trim(d->reason);
    found(q, "%s", d->reason);
    return true;
}

static const char *
host_name(const struct path_port *port)
{
    return port->host ? port->host->name : "this host";
}

static bool
same_host(const struct path_port *a, const struct path_port *b)
{
    bool a_local = !a->host || a->host->local;
    bool b_local = !b->host || b->host->local;

    return a_local || b_local ? a_local == b_local : a->host == b->host;
}

static unsigned int
hw_version(const struct path_port *port)
{
    return port->hw_version ? port->hw_version : DEFAULT_HW_VERSION;
}

struct command {
    char text[192];
};

/* Returns the beginning of the command that changes a setting of 'port': the
 * agent would undo ovs-vsctl on a defined port.  "KEY=VALUE" follows, where
 * KEY is an 'option' or "tag". */
static struct command
set_command(const struct path_port *port, bool option)
{
    struct command c;

    if (port->defined) {
        snprintf(c.text, sizeof c.text, "pvrdma-ctl port-set %s %s ",
                 SHELL_WORD(port->bridge), SHELL_WORD(port->name));
    } else {
        snprintf(c.text, sizeof c.text, "ovs-vsctl set %s %s %s",
                 option ? "Interface" : "Port", SHELL_WORD(port->name),
                 option ? "options:" : "");
    }
    return c;
}

static bool
await_move(const struct path_query *q, struct path_decision *d,
           const struct path_port *port)
{
    d->dst = NULL;
    return refuse(q, d, PORT_ANSWER_WAITING, "a VM is moving",
                  "%s is down for now: %s", port->name, port->reason);
}

/* The rules. */

static bool
rule_source_up(struct path_query *q, struct path_decision *d)
{
    if (q->src->up) {
        found(q, "%s is up", q->src->name);
        return false;
    }
    if (q->src->moving) {
        return await_move(q, d, q->src);
    }
    return refuse(q, d, PORT_ANSWER_REFUSED, "this port is down",
                  "%s is down: %s", q->src->name,
                  q->src->reason ? q->src->reason : "no reason known");
}

/* Could the wire of 'src' lead to 'port'?  Other tenants' ports may have any
 * address. */
static bool
shares_wire(const struct path_port *src, const struct path_port *port)
{
    return port && port->vlan == src->vlan
           && (port->native_ids || !strcmp(port->bridge, src->bridge));
}

/* An operator has admitted each native endpoint, so no port replaces one. */
static void
find_destination(struct path_query *q, struct path_decision *d)
{
    q->native = path_find_native(q);
    q->dst = q->native ? NULL : path_find_port(q);
    if (!q->native && q->src->native_any && q->gid[0] != 0xff
        && !shares_wire(q->src, q->dst)) {
        q->native = &any_native;
        q->dst = NULL;
    }
    d->native = q->native;
    d->dst = q->dst;
}

static bool
rule_destination_known(struct path_query *q, struct path_decision *d)
{
    if (!q->dst) {
        find_destination(q, d);
    }
    if (q->dst) {
        found(q, "gid %s belongs to %s on %s", q->gid_string, q->dst->name,
              host_name(q->dst));
        return false;
    } else if (q->native) {
        found(q, "gid %s is a native endpoint of switch %s: %s",
              q->gid_string, q->src->bridge, q->native->description);
        return false;
    }

    const struct path_native *other = path_find_native_any_vlan(q);
    if (other) {
        return refuse(q, d, PORT_ANSWER_NO_TARGET, "no port has this GID",
                      "gid %s is a native endpoint on VLAN %u, %s is on VLAN "
                      "%u: change the port's tag, or admit the endpoint there "
                      "(pvrdma-ctl native-add %s %s %u)", q->gid_string,
                      other->vlan, q->src->name, q->src->vlan,
                      SHELL_WORD(q->src->bridge), q->gid_string, q->src->vlan);
    }
    if (q->view && q->view->is_partial && q->view->is_partial()) {
        return refuse(q, d, PORT_ANSWER_WAITING, "no port has this GID yet",
                      "no port has gid %s yet: the cluster database is new, "
                      "and other hosts are still to find it", q->gid_string);
    }
    if (q->view && q->view->is_stale && q->view->is_stale()) {
        return refuse(q, d, PORT_ANSWER_NO_TARGET, "no port has this GID",
                      "no port has gid %s as far as this host knows, but the "
                      "cluster database is not reached: see the problem in "
                      "pvrdma/show", q->gid_string);
    }
    if (q->view && q->view->is_unread && q->view->is_unread()) {
        return refuse(q, d, PORT_ANSWER_WAITING, "no port has this GID yet",
                      "no port has gid %s yet: the agent has just started, "
                      "and is waiting for the cluster database",
                      q->gid_string);
    }
    return refuse(q, d, PORT_ANSWER_NO_TARGET, "no port has this GID",
                  "no port has gid %s: check the address that the program "
                  "uses, or add it to options:ip of the port that should "
                  "have it, or admit it as a native endpoint (pvrdma-ctl "
                  "native-add)", q->gid_string);
}

static bool
rule_same_switch(struct path_query *q, struct path_decision *d)
{
    if (!q->dst || !strcmp(q->src->bridge, q->dst->bridge)) {
        found(q, "both are on %s", q->src->bridge);
        return false;
    }
    d->dst = NULL;
    return refuse(q, d, PORT_ANSWER_REFUSED,
                  "this GID is not on the port's switch and VLAN",
                  "gid %s belongs to %s on switch %s, %s is on switch %s: "
                  "only ports of one switch reach each other (%s put one "
                  "elsewhere)", q->gid_string, q->dst->name, q->dst->bridge,
                  q->src->name, q->src->bridge,
                  q->src->defined ? "pvrdma-ctl port-del and port-add"
                                  : "ovs-vsctl del-port and add-port");
}

static bool
rule_same_vlan(struct path_query *q, struct path_decision *d)
{
    if (!q->dst || q->src->vlan == q->dst->vlan) {
        found(q, "both are on VLAN %u", q->src->vlan);
        return false;
    }
    d->dst = NULL;
    return refuse(q, d, PORT_ANSWER_REFUSED,
                  "this GID is not on the port's switch and VLAN",
                  "gid %s belongs to %s on VLAN %u, %s is on VLAN %u: give "
                  "both ports one tag (%stag=%u)",
                  q->gid_string, q->dst->name, q->dst->vlan, q->src->name,
                  q->src->vlan, set_command(q->src, false).text,
                  q->dst->vlan);
}

static bool
rule_destination_up(struct path_query *q, struct path_decision *d)
{
    if (!q->dst) {
        found(q, "a native endpoint has no state that the switch knows");
        return false;
    } else if (q->dst->up) {
        found(q, "%s is up", q->dst->name);
        return false;
    }
    if (q->dst->moving) {
        return await_move(q, d, q->dst);
    }
    return refuse(q, d, PORT_ANSWER_NO_TARGET,
                  "the port of this GID is down",
                  "gid %s belongs to %s, which is down: %s", q->gid_string,
                  q->dst->name,
                  q->dst->reason ? q->dst->reason : "no reason known");
}

static bool
is_of_pod(const struct path_port *port)
{
    return port && port->pod_namespace && port->pod_namespace[0];
}

/* Returns the identity of 'port', or with NULL that of the native endpoint
 * 'gid'. */
static struct peer_identity
identify(const struct path_port *port, const uint8_t gid[16])
{
    return port ? (struct peer_identity) { port->name, port->group, port->gids,
                                           port->n_gids, port->pod_namespace }
           : (struct peer_identity) { .gids = (const uint8_t (*)[16]) gid,
                                      .n_gids = 1 };
}

static bool
is_under_network_policy(const struct path_port *port)
{
    return is_of_pod(port) && port->network_policy;
}

/* Refuses if 'by', or the cluster for it, does not allow 'other', or with NULL
 * the native endpoint. */
static bool
refuse_peer(struct path_query *q, struct path_decision *d,
            const struct path_port *by, const struct path_port *other)
{
    static const char guest_reason[] = "policy does not allow this peer";
    const char *whom = other ? other->name : q->gid_string;
    const struct peer_identity peer = identify(other, q->gid);

    if (!peer_list_admits(by->cluster_peers, &peer)) {
        struct ds item = DS_EMPTY_INITIALIZER;

        json_string_escape(whom, &item);
        d->dst = NULL;
        refuse(q, d, PORT_ANSWER_REFUSED, guest_reason,
               "the cluster's allowed peers of %s do not include %s "
               "(pvrdma-ctl add Port %s allowed_peers %s)", by->name, whom,
               SHELL_WORD(by->name), SHELL_WORD(ds_cstr(&item)));
        ds_destroy(&item);
        return true;
    } else if (!peer_list_admits(by->allowed_peers, &peer)) {
        bool is_foreign = is_of_pod(by) && is_of_pod(other)
                          && strcmp(by->pod_namespace, other->pod_namespace);

        d->dst = NULL;
        if (is_under_network_policy(by)) {
            return refuse(q, d, PORT_ANSWER_REFUSED, guest_reason,
                          "NetworkPolicy %s of namespace %s does not admit %s "
                          "to %s: allow UDP port 4791 both ways%s",
                          by->network_policy, by->pod_namespace, whom,
                          by->name, is_foreign ? ", and give both namespaces "
                          "one label ovs-pvrdma/group" : "");
        } else if (is_foreign) {
            return refuse(q, d, PORT_ANSWER_REFUSED, guest_reason,
                          "namespace %s does not admit pods of namespace %s: "
                          "give both one label ovs-pvrdma/group",
                          by->pod_namespace, other->pod_namespace);
        }
        return refuse(q, d, PORT_ANSWER_REFUSED, guest_reason,
                      "the allowed peers of %s do not include %s (ovs-vsctl "
                      "set Interface %s other_config:pvrdma-allowed-peers="
                      "...)", by->name, whom, SHELL_WORD(by->name));
    }
    return false;
}

/* A packet's addresses are of one family, so NetworkPolicies that admit a pair
 * by IPv4 at one end and by IPv6 at the other pass nothing. */
static bool
refuse_families(struct path_query *q, struct path_decision *d)
{
    static const int families[] = { AF_INET, AF_INET6 };
    const struct path_port *by = q->src, *other = q->dst;

    if (!is_under_network_policy(by)) {
        by = q->dst;
        other = q->src;
    }
    if (by == other || !is_under_network_policy(by)) {
        return false;
    }

    const struct peer_identity pod = identify(by, NULL);
    const struct peer_identity peer = identify(other, NULL);
    for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
        if (peer_list_admits_by(by->allowed_peers, &peer, families[i])
            && peer_list_admits_by(other->allowed_peers, &pod, families[i])) {
            return false;
        }
    }
    d->dst = NULL;
    return refuse(q, d, PORT_ANSWER_REFUSED, "policy does not allow this peer",
                  "%s, under NetworkPolicy %s of namespace %s, and %s admit "
                  "each other in no common address family: admit the IPv4 "
                  "addresses at both ends, or the IPv6 addresses", by->name,
                  by->network_policy, by->pod_namespace, other->name);
}

static bool
restricts_peers(const struct path_port *port)
{
    return port->allowed_peers || port->cluster_peers;
}

/* Another host can call any port of its own a gateway.  So that counts only
 * for RC, where the VM must name the peer, and only for a link-local GID. */
static bool
serves(const struct path_query *q, const struct path_port *gateway,
       const struct path_port *vm)
{
    return nullable_string_is_equal(gateway->gateway_for, vm->name)
           && q->qp_type == PORT_QP_RC && gateway->n_gids == 1
           && gateway->gids[0][0] == 0xfe;
}

/* The policy of a VM's port applies to the arrays behind its gateway. */
static bool
joins_gateway(const struct path_query *q)
{
    if (q->dst && (serves(q, q->src, q->dst) || serves(q, q->dst, q->src))) {
        found(q, "one is the NVMe gateway of the other");
        return true;
    }
    return false;
}

static bool
rule_peer_allowed(struct path_query *q, struct path_decision *d)
{
    const struct path_port *src = q->src, *dst = q->dst;

    if (joins_gateway(q)) {
        return false;
    }
    if (dst && dst != src && src->is_protected && dst->is_protected) {
        d->dst = NULL;
        return refuse(q, d, PORT_ANSWER_REFUSED,
                      "policy does not allow this peer",
                      "%s and %s are both protected ports (ovs-vsctl set "
                      "Port %s protected=false)", src->name, dst->name,
                      SHELL_WORD(src->name));
    }
    if (refuse_peer(q, d, src, dst)
        || (dst && (refuse_peer(q, d, dst, src) || refuse_families(q, d)))) {
        return true;
    }
    found(q, "%s", restricts_peers(src) || (dst && restricts_peers(dst))
          ? "each is an allowed peer of the other"
          : "neither port restricts its peers");
    return false;
}

/* Is 'port' on a bridge with rules, with neither a VLAN nor a list of peers?
 * It then reaches only what those rules can be asked about. */
bool
path_is_unseparated(const struct path_port *port)
{
    return port->is_ruled && !port->vlan && !restricts_peers(port);
}

/* Does 'port' reach 'peer', or with NULL a native endpoint, only if that is
 * one of its 'kept_peers'?  The list of a peer that cannot be traced has the
 * operator's consent in place of a trace. */
bool
path_needs_reprieve(const struct path_port *port, const struct path_port *peer)
{
    return path_is_unseparated(port)
           && (!peer || !port->has_companion
               || (!peer->has_companion && !restricts_peers(peer)));
}

/* Is 'port' closed to 'peer', or with NULL to the native endpoint 'gid'? */
static bool
is_closed_to(const struct path_port *port, const struct path_port *peer,
             const uint8_t gid[16])
{
    const struct peer_identity identity = identify(peer, gid);

    return path_needs_reprieve(port, peer)
           && !(port->kept_peers
                && peer_list_admits(port->kept_peers, &identity));
}

/* Refuses if 'by' is closed to 'other', or with NULL to the native endpoint.
 */
static bool
refuse_unseparated(struct path_query *q, struct path_decision *d,
                   const struct path_port *by, const struct path_port *other)
{
    static const char guest_reason[]
        = "the network's rules cannot be asked for this peer";

    if (!is_closed_to(by, other, q->gid)) {
        if (path_needs_reprieve(by, other)) {
            d->is_reprieved = true;
        }
        return false;
    }
    d->dst = NULL;
    if (!other) {
        return refuse(q, d, PORT_ANSWER_REFUSED, guest_reason,
                      "the OpenFlow rules of bridge %s cannot be asked for a "
                      "native endpoint: give %s a list of peers that has it, "
                      "or put both in a VLAN (%stag=VLAN)", by->bridge,
                      by->name, set_command(by, false).text);
    }

    const char *unseen = by->has_companion ? other->name : by->name;
    return refuse(q, d, PORT_ANSWER_REFUSED, guest_reason,
                  "the OpenFlow rules of bridge %s on %s cannot see %s, which "
                  "has no companion: give it one or a list of peers, or put "
                  "both ports in a VLAN", by->bridge, host_name(by), unseen);
}

/* Without a verdict the other rules go on, and path.c holds their path back.
 */
static bool
rule_network(struct path_query *q, struct path_decision *d)
{
    const struct path_port *src = q->src, *dst = q->dst;
    const char *why = "";

    if (joins_gateway(q)) {
        return false;
    }
    if (dst != src && (refuse_unseparated(q, d, src, dst)
                       || (dst && refuse_unseparated(q, d, dst, src)))) {
        return true;
    }
    d->is_untraced = dst != src
                     && (!dst || (!src->has_companion && !dst->has_companion));
    if (d->is_untraced || dst == src || q->is_unjudged) {
        found(q, "they apply between two ports, of which one has a "
              "companion%s", d->is_reprieved
              ? "; this peer is only kept from before the upgrade" : "");
        return false;
    }

    enum path_verdict verdict = src->host->judge(src, q->src_gid, dst, q->gid,
                                                 &why);
    d->is_asking = verdict == PATH_VERDICT_ASKING;
    d->verdict = src->ignores_rules ? PATH_VERDICT_PASS : verdict;
    q->why_held = why;
    if (d->verdict == PATH_VERDICT_DENIED) {
        d->dst = NULL;
        return refuse(q, d, PORT_ANSWER_REFUSED,
                      "the network's rules do not allow this peer",
                      "RoCEv2 is dropped %s", why);
    }
    if (!why[0]) {
        found(q, "RoCEv2 passes %s", src->has_companion && dst->has_companion
              ? "both ways" : "out of the port that has a companion");
    } else {
        found(q, "%s %s", src->ignores_rules
              ? "pvrdma-rules=warn ignores that RoCEv2 does not pass"
              : verdict == PATH_VERDICT_PASS
              ? "the last verdict holds, while nothing is known"
              : "RoCEv2 is not known to pass", why);
    }
    return false;
}

static bool
rule_hw_version(struct path_query *q, struct path_decision *d)
{
    const struct path_port *old
        = hw_version(q->src) < MIN_HW_VERSION ? q->src
          : q->dst && hw_version(q->dst) < MIN_HW_VERSION ? q->dst : NULL;

    if (!old) {
        found(q, "%u and %u, at least %d", hw_version(q->src),
              q->dst ? hw_version(q->dst) : hw_version(q->src),
              MIN_HW_VERSION);
        return false;
    }
    return refuse(q, d, PORT_ANSWER_REFUSED,
                  "the hardware version of a port is too old",
                  "%s has hardware version %u, RDMA needs %d "
                  "(%shw-version=%d)", old->name, hw_version(old),
                  MIN_HW_VERSION, set_command(old, true).text,
                  DEFAULT_HW_VERSION);
}

/* Returns an uplink of 'port''s host that its switch can use now, or NULL
 * with what is wrong in '*whyp'. */
static const struct path_uplink *
usable_uplink(const struct path_port *port, const char **whyp)
{
    const struct path_host *host = port->host;

    *whyp = "has no uplink of this switch";
    for (size_t i = 0; host && i < host->n_uplinks; i++) {
        const struct path_uplink *uplink = &host->uplinks[i];

        if (strcmp(uplink->bridge, port->bridge)) {
            continue;
        } else if (uplink->up) {
            return uplink;
        }
        *whyp = uplink->reason ? uplink->reason : "has its uplink down";
    }
    return NULL;
}

/* Has 'src' a GID that the device of 'uplink' has? */
static bool
has_gid_on(const struct path_port *src, const struct path_uplink *uplink)
{
    for (size_t i = 0; i < src->n_gids; i++) {
        if (path_uplink_find_gid(uplink, src, src->gids[i])) {
            return true;
        }
    }
    return false;
}

static bool OVS_PRINTF_FORMAT(4, 5)
refuse_native(struct path_query *q, struct path_decision *d, int error,
              const char *format, ...)
{
    char reason[sizeof d->reason];
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    d->error = error;
    return refuse(q, d, PORT_ANSWER_REFUSED,
                  "this port cannot reach native endpoints", "%s", reason);
}

/* An HCA leads to native endpoints for ports whose guest knows physical
 * ids. */
static bool
decide_native_hca(struct path_query *q, struct path_decision *d)
{
    const struct path_port *src = q->src;
    const char *why = NULL;

    const struct path_uplink *uplink = usable_uplink(src, &why);
    if (hw_version(src) < NATIVE_HW_VERSION) {
        return refuse_native(q, d, EPROTONOSUPPORT,
                      "native endpoints need hardware version %d, %s has %u "
                      "(%shw-version=%d)",
                      NATIVE_HW_VERSION, src->name, hw_version(src),
                      set_command(src, true).text, NATIVE_HW_VERSION);
    } else if (src->pin && src->pin != PORT_PATH_HCA) {
        return refuse_native(q, d, EACCES,
                      "pvrdma-path=%s of %s cannot be: native endpoints are "
                      "reached by an HCA alone (set it to hca, or remove it)",
                      port_path_name(src->pin), src->pinned_by);
    } else if (!src->native_ids) {
        return refuse_native(q, d, EOPNOTSUPP,
                      "native endpoints need physical ids (%sids=native), "
                      "with which "PORT_NATIVE_PRICE"%s",
                      set_command(src, true).text,
                      src->for_vm || src->vm_version
                      ? "; or protocol=nvme, or an uplink of type=roce" : "");
    } else if (!src->hca_trusted) {
        return refuse_native(q, d, EACCES,
                      "native endpoints are reached by an HCA, which %s may "
                      "not use (options:hca=trusted lets it; a VM needs no "
                      "option once its pvrdma-vm runs as the user in "
                      "external_ids:pvrdma-vm-user)", src->name);
    } else if (!uplink) {
        return refuse_native(q, d, ENETDOWN,
                      "native endpoints are reached by an HCA, and the host "
                      "of %s %s", src->name, why);
    } else if (uplink->device && !has_gid_on(src, uplink)) {
        return refuse_native(q, d, EADDRNOTAVAIL,
                      "no GID of %s is on %s, VLAN %u: give its Ethernet "
                      "device %s%s an address of options:ip (ip address add)",
                      src->name, uplink->device, src->vlan,
                      uplink->netdev, src->vlan ? ", on that VLAN," : "");
    } else if (src->vm_version && src->vm_version < NATIVE_VM_VERSION) {
        return refuse_native(q, d, EPROTONOSUPPORT,
                      "native endpoints need PVRDMA version %d, the VM of %s "
                      "uses %u: give it Linux 5.5 or later, and restart QEMU "
                      "if options:hw-version has changed", NATIVE_VM_VERSION,
                      src->name, src->vm_version);
    } else if (src->vm_companion) {
        return refuse_native(q, d, EADDRINUSE,
                      "the host and the VM of %s would both answer for its "
                      "address: remove options:companion, start the VM "
                      "without --tap, and give it another NIC for ordinary "
                      "traffic", src->name);
    } else if (q->qp.no_hca || src->vm_no_hca) {
        return refuse_native(q, d, ENODEV,
                      "native endpoints are reached by an HCA: %s",
                      q->qp.no_hca ? q->qp.no_hca : src->vm_no_hca);
    }
    return choose(q, d, PORT_PATH_HCA, "native endpoint, by uplink %s",
                  uplink->name);
}

static bool
is_group(const uint8_t gid[16])
{
    static const uint8_t ipv4[12] = { [10] = 0xff, [11] = 0xff };

    return gid[0] == 0xff
           || (!memcmp(gid, ipv4, sizeof ipv4) && gid[12] >= 224);
}

/* Decides for a port whose bridge has a roce uplink.  'no_hca' says why its
 * native mode is of no use, or is NULL in another mode. */
static bool
decide_native_roce(struct path_query *q, struct path_decision *d,
                   const char *no_hca)
{
    const struct path_port *src = q->src;

    if (src->no_roce) {
        return refuse_native(q, d, EOPNOTSUPP, "%s cannot take path roce: %s",
                             src->name, src->no_roce);
    } else if (src->pin) {
        return refuse_native(q, d, EACCES,
                      "pvrdma-path=%s of %s excludes path roce: remove it",
                      port_path_name(src->pin), src->pinned_by);
    } else if (is_group(q->gid)) {
        return refuse_native(q, d, EOPNOTSUPP, "gid %s is a group, and path "
                             "roce has no multicast", q->gid_string);
    }
    d->answer = 0;
    d->error = 0;
    d->guest_reason[0] = '\0';
    return choose(q, d, PORT_PATH_ROCE, "native endpoint, by uplink %s; not "
                  "by hca: %s", src->roce_uplink,
                  no_hca ? no_hca : "the port is not in native mode");
}

/* Returns why the VM of 'port' gets no NVMe gateway, or NULL. */
static const char *
why_no_gateway(const struct path_port *port)
{
    if (port->hca_off) {
        return "it has hca=off; remove that";
    }
    if (port->pin && port->pin != PORT_PATH_HCA) {
        return "its path is pinned; remove pvrdma-path";
    }
    for (size_t i = 0; port->host && i < port->host->n_uplinks; i++) {
        if (!strcmp(port->host->uplinks[i].bridge, port->bridge)) {
            return NULL;
        }
    }
    return "its host has no HCA as uplink; add one (pvrdma-ctl uplink-add)";
}

struct address {
    char text[INET6_ADDRSTRLEN];
};

static struct address
format_address(const uint8_t gid[16])
{
    struct in6_addr in6;
    struct address a;

    memcpy(&in6, gid, sizeof in6);
    value_format_ip(&in6, a.text);
    return a;
}

static bool
refuse_sourceless(struct path_query *q, struct path_decision *d,
                  const struct array_sources *sources)
{
    const struct path_port *src = q->src;

    if (sources->shunned_vlan >= 0) {
        return refuse_native(q, d, EADDRNOTAVAIL, "the host's route leaves on "
                             "VLAN %d, for which this address is admitted "
                             "too; if both are one array, say so (pvrdma-ctl "
                             "--may-exist native-add %s %s %u wire-vlan=%d)",
                             sources->shunned_vlan, SHELL_WORD(src->bridge),
                             format_address(q->gid).text, src->vlan,
                             sources->shunned_vlan);
    }
    return refuse_native(q, d, EADDRNOTAVAIL, "no route to %s leaves by an "
                         "uplink, and the uplinks have no address of the "
                         "array's family on VLAN %u that is no port's: add "
                         "the route (ip route add) or the address (ip address "
                         "add)", format_address(q->gid).text,
                         sources->own_vlan);
}

/* No QP has a path to the array itself. */
static bool
decide_gateway(struct path_query *q, struct path_decision *d)
{
    const struct path_port *src = q->src;
    const char *why = why_no_gateway(src);
    struct array_sources sources;

    if (why) {
        return refuse_native(q, d, EOPNOTSUPP, "%s gets no NVMe gateway: %s",
                             src->name, why);
    }
    if (!usable_uplink(src, &why)) {
        return refuse_native(q, d, ENETDOWN, "the NVMe gateway of %s has no "
                             "uplink that is up: %s", src->name, why);
    }
    array_sources_find(q->view, src, q->gid, &sources);
    if (!sources.n) {
        return refuse_sourceless(q, d, &sources);
    }

    const struct array_source *best = &sources.all[0];
    d->by_gateway = q->qp_type == PORT_QP_RC;
    return refuse_native(q, d, EOPNOTSUPP, "a gateway carries NVMe, by uplink "
                         "%s from %s%s, only for a pvrdma-vm of the VMs' user",
                         best->uplink->name,
                         format_address(best->gid->raw).text,
                         array_source_has_route(best) ? ""
                         : " (no route leaves by an uplink, so the array must "
                           "be a neighbour; see \"ip route\")");
}

/* Is a gateway the only way of 'port' to 'native'? */
bool
path_is_for_gateway(const struct path_port *port,
                    const struct path_native *native)
{
    return native->is_nvme && !port->native_ids && !is_of_pod(port)
           && !(port->roce_uplink && why_no_gateway(port));
}

/* May the VM of 'port' reach 'native' through a gateway, if the port and an
 * uplink are up? */
bool
path_may_use_gateway(const struct path_port *port,
                     const struct path_native *native)
{
    const struct peer_identity peer = { .gids = &native->gid, .n_gids = 1 };

    return native->vlan == port->vlan && !strcmp(native->bridge, port->bridge)
           && path_is_for_gateway(port, native) && !why_no_gateway(port)
           && peer_list_admits(port->cluster_peers, &peer)
           && peer_list_admits(port->allowed_peers, &peer)
           && !is_closed_to(port, NULL, native->gid);
}

/* Returns the cause and the remedy for the stale VM of 'port', malloc()ed. */
char *
path_explain_stale(const struct path_port *port)
{
    return xasprintf("the VM has resumed a state that had run before, as "
                     "after a snapshot's revert, so it reaches no array; "
                     "reboot it, or if its arrays were reverted too, run "
                     "\"pvrdma-ctl allow-stale %s\" on its host",
                     SHELL_WORD(port->name));
}

static bool
refuse_stale(struct path_query *q, struct path_decision *d)
{
    char *why = path_explain_stale(q->src);

    refuse(q, d, PORT_ANSWER_REFUSED, "this VM's state has run before", "%s",
           why);
    free(why);
    return true;
}

/* A port in native mode falls back to roce unless the host has its address:
 * both would answer for that. */
static bool
rule_native(struct path_query *q, struct path_decision *d)
{
    const struct path_port *src = q->src;
    char no_hca[sizeof d->reason];

    if (!q->native) {
        found(q, "%s is a port of the switch", q->dst->name);
        return false;
    } else if (src->vm_is_stale) {
        return refuse_stale(q, d);
    } else if (path_is_for_gateway(src, q->native)) {
        return decide_gateway(q, d);
    } else if (src->roce_uplink && !src->native_ids) {
        return decide_native_roce(q, d, NULL);
    }
    decide_native_hca(q, d);
    if (d->path || !src->roce_uplink || src->no_roce || src->pin) {
        return true;
    }
    for (size_t i = 0; src->host && i < src->host->n_uplinks; i++) {
        if (src->host->uplinks[i].up
            && has_gid_on(src, &src->host->uplinks[i])) {
            return true;
        }
    }
    text_copy(no_hca, d->reason, sizeof no_hca);
    return decide_native_roce(q, d, no_hca);
}

/* Does a rate limit keep this off an HCA?  If so, says whose in 'why'. */
static bool
is_limited(const struct path_query *q, char *why, size_t size)
{
    const struct path_port *port = q->src->is_limited ? q->src : q->dst;

    if (port->is_limited) {
        snprintf(why, size, "%s has a rate limit, which an HCA would not keep",
                 port->name);
    }
    return port->is_limited;
}

/* May the two ports join by their uplinks?  If not, says why in 'why'. */
static bool
uplinks_can(const struct path_query *q, char *why, size_t size)
{
    const struct path_port *ports[] = { q->src, q->dst };
    enum hca_fabric fabrics[2];
    const char *reason;

    for (size_t i = 0; i < ARRAY_SIZE(ports); i++) {
        const struct path_uplink *uplink = usable_uplink(ports[i], &reason);

        if (!uplink) {
            snprintf(why, size, "the host of %s (%s) %s", ports[i]->name,
                     host_name(ports[i]), reason);
            return false;
        } else if (!ports[i]->hca_trusted && !ports[i]->hca_limited) {
            snprintf(why, size, "%s may not use the HCA "
                     "(options:hca=trusted lets it)", ports[i]->name);
            return false;
        }
        fabrics[i] = uplink->fabric;
    }
    reason = q->qp_type == PORT_QP_UD ? "UD between ports does not use an HCA"
             : path_compare_fabrics(fabrics[0], fabrics[1]);
    if (reason) {
        snprintf(why, size, "%s", reason);
    }
    return !reason;
}

/* Returns the kind of channel by which the uplinks can carry this:
 * PORT_PATH_HCA to offload it, PORT_PATH_TCP as its transport, or
 * PORT_PATH_NONE.  Unless it is the first, says why in 'why'. */
static enum port_path
hca_can(const struct path_query *q, char *why, size_t size)
{
    const char *reason = q->qp.no_hca ? q->qp.no_hca : q->qp.no_offload;

    if (!uplinks_can(q, why, size)) {
        return PORT_PATH_NONE;
    } else if (reason) {
        snprintf(why, size, "%s", reason);
    } else if (!is_limited(q, why, size)) {
        return PORT_PATH_HCA;
    }
    return q->qp.no_transport ? PORT_PATH_NONE : PORT_PATH_TCP;
}

/* Returns the host at the other end of a tunnel; NULL: there is none. */
static const struct path_host *
far_host(const struct path_query *q)
{
    return q->src->host && !q->src->host->local ? q->src->host : q->dst->host;
}

/* Can a tunnel carry this?  If not, says why in '*whyp'. */
static bool
tcp_can(const struct path_query *q, const char **whyp)
{
    const struct path_host *far = far_host(q);

    *whyp = far ? far->unreachable : NULL;
    return !*whyp;
}

static bool
refuse_pin(struct path_query *q, struct path_decision *d,
           const struct path_port *by, const char *why)
{
    static const char reason[] = "policy demands a path that there is not";
    bool by_switch = !strncmp(by->pinned_by, "Switch ", 7);
    size_t n = strcspn(by->pinned_by, " ");
    char table[sizeof "Interface"];

    text_copy(table, by->pinned_by, MIN(n + 1, sizeof table));
    if (by->defined && !strncmp(by->pinned_by, "Interface ", 10)) {
        return refuse(q, d, PORT_ANSWER_REFUSED, reason,
                      "pvrdma-path=%s of %s cannot be: %s (%spath=auto lets "
                      "the rules choose)", port_path_name(by->pin),
                      by->pinned_by, why, set_command(by, true).text);
    }
    return refuse(q, d, PORT_ANSWER_REFUSED, reason,
                  "pvrdma-path=%s of %s cannot be: %s (%s remove %s %s "
                  "%s pvrdma-path lets the rules choose)",
                  port_path_name(by->pin), by->pinned_by, why,
                  by_switch ? "pvrdma-ctl" : "ovs-vsctl", SHELL_WORD(table),
                  SHELL_WORD(&by->pinned_by[n + (by->pinned_by[n] != 0)]),
                  by_switch ? "options" : "other_config");
}

static bool
rule_pinned(struct path_query *q, struct path_decision *d)
{
    const struct path_port *src = q->src, *dst = q->dst;
    const struct path_port *by = src->pin ? src : dst;
    enum port_path path = by->pin;
    char why[256];
    const char *why_tcp;

    if (!by->pin) {
        found(q, "no policy demands one");
        return false;
    }
    if (joins_gateway(q)) {
        return false;
    }
    if (src->pin && dst->pin && src->pin != dst->pin) {
        snprintf(why, sizeof why, "%s demands %s", dst->pinned_by,
                 port_path_name(dst->pin));
        return refuse_pin(q, d, src, why);
    } else if (by->pin == PORT_PATH_MEMCPY && !same_host(src, dst)) {
        snprintf(why, sizeof why, "%s is on %s, %s on %s", src->name,
                 host_name(src), dst->name, host_name(dst));
        return refuse_pin(q, d, by, why);
    } else if (by->pin == PORT_PATH_HCA && same_host(src, dst)) {
        snprintf(why, sizeof why, "%s and %s are both on %s", src->name,
                 dst->name, host_name(src));
        return refuse_pin(q, d, by, why);
    } else if (by->pin == PORT_PATH_HCA && is_limited(q, why, sizeof why)) {
        found(q, "pvrdma-path=hca of %s gives way: %s", by->pinned_by, why);
        return false;
    } else if (by->pin == PORT_PATH_HCA) {
        path = hca_can(q, why, sizeof why);
        if (!path) {
            return refuse_pin(q, d, by, why);
        }
        d->by_uplinks = true;
    } else if (by->pin == PORT_PATH_TCP && !tcp_can(q, &why_tcp)) {
        /* For the moment: that is to cut nobody off. */
        return refuse(q, d, PORT_ANSWER_WAITING,
                      "the peer's host is not reached",
                      "pvrdma-path=tcp of %s has to wait: %s " TUNNEL_REMEDY,
                      by->pinned_by, why_tcp);
    }
    d->pinned = true;
    return choose(q, d, path, "pinned by pvrdma-path of %s",
                  by->pinned_by);
}

static bool
rule_same_host(struct path_query *q, struct path_decision *d)
{
    if (!same_host(q->src, q->dst)) {
        found(q, "%s is on %s, %s on %s", q->src->name, host_name(q->src),
              q->dst->name, host_name(q->dst));
        return false;
    }
    return choose(q, d, PORT_PATH_MEMCPY, "both are on %s",
                  host_name(q->src));
}

static bool
rule_both_uplinks(struct path_query *q, struct path_decision *d)
{
    char why[256];
    const char *why_tcp;
    enum port_path path = hca_can(q, why, sizeof why);

    if (!path || (path == PORT_PATH_TCP && !tcp_can(q, &why_tcp))) {
        found(q, "%s", why);
        return false;
    }
    d->by_uplinks = true;
    return path == PORT_PATH_HCA
           ? choose(q, d, path, "both hosts have an uplink")
           : choose(q, d, path, "both hosts have an uplink, which is only a "
                    "transport: %s", why);
}

static bool
rule_tunnel(struct path_query *q, struct path_decision *d)
{
    const char *why;

    if (tcp_can(q, &why)) {
        const struct path_host *far = far_host(q);

        return choose(q, d, PORT_PATH_TCP, far && !far->reached
                      ? "whether a tunnel joins %s and %s is not known: no "
                        "program has asked for one lately"
                      : "%s and %s are joined by a tunnel",
                      host_name(q->src), host_name(q->dst));
    }
    return refuse(q, d, PORT_ANSWER_WAITING, "the peer's host is not reached",
                  "no tunnel between %s and %s: %s " TUNNEL_REMEDY,
                  host_name(q->src), host_name(q->dst), why);
}

/* Asked in this order; the last always decides. */
const struct path_rule path_rules[] = {
    { "source port down", "is the source port up?", rule_source_up },
    { "no such gid", "who has the destination GID?",
      rule_destination_known },
    { "other switch", "are both on one switch?", rule_same_switch },
    { "other VLAN", "are both on one VLAN?", rule_same_vlan },
    { "destination port down", "is the destination port up?",
      rule_destination_up },
    { "peer not allowed", "may they talk?", rule_peer_allowed },
    { PATH_RULE_NETWORK, "do the network's rules pass RoCEv2?", rule_network },
    { "hardware version", "are the hardware versions new enough?",
      rule_hw_version },
    { "native endpoint", "is the destination native?", rule_native },
    { "pinned", "is a path demanded?", rule_pinned },
    { "same host", "are both on one host?", rule_same_host },
    { "both have an uplink", "has each host an HCA as uplink?",
      rule_both_uplinks },
    { "tunnel", "does a tunnel join the hosts?", rule_tunnel },
};

const size_t n_path_rules = ARRAY_SIZE(path_rules);
BUILD_ASSERT_DECL(ARRAY_SIZE(path_rules) < PATH_MAX_STEPS);
