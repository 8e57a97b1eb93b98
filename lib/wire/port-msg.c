/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "wire/port-msg.h"

#include <errno.h>
#include <string.h>

#include "wire/direct.h"
#include "wire/marks.h"
#include "wire/port-msg-cm.h"
#include "wire/port-msg-faults.h"
#include "wire/port-msg-hca.h"
#include "wire/port-msg-roce.h"
#include "wire/port-msg-socket.h"
#include "wire/port-msg-transport.h"
#include "wire/port-msg-vm.h"
#include "wire/rate.h"

/* What a message may look like, by direction.  'size' 0: not in that
 * direction.  An error reply is a bare header. */
struct port_msg_rule {
    uint16_t type;
    const char *name;
    struct {
        size_t size;            /* Exact, bytes. */
        unsigned int n_fds;     /* Exact. */
        bool request;           /* xid != 0? */
    } endpoint, agent;
};

#define NONE { 0, 0, false }

static const struct port_msg_rule rules[] = {
    { PORT_MSG_HELLO, "hello",
      { sizeof(struct port_msg_hello), 1, true },
      { sizeof(struct port_msg_hello_reply), 2, true } },
    { PORT_MSG_ATTRS, "attrs",
      { sizeof(struct port_msg_attrs), 0, true },
      { sizeof(struct port_msg_attrs_reply), 0, true } },
    { PORT_MSG_LEASE, "lease",
      { sizeof(struct port_msg_lease), 0, true },
      { sizeof(struct port_msg_lease_reply), 0, true } },
    { PORT_MSG_RESUME, "resume",
      { sizeof(struct port_msg_resume), 0, true },
      { sizeof(struct port_msg_lease_reply), 0, true } },
    { PORT_MSG_ATTACH, "attach",
      { sizeof(struct port_msg_attach), 0, true },
      { sizeof(struct port_msg_hdr), 0, true } },
    { PORT_MSG_DETACH, "detach",
      { sizeof(struct port_msg_attach), 0, true },
      { sizeof(struct port_msg_hdr), 0, true } },
    { PORT_MSG_CM_LISTEN, "cm-listen",
      { sizeof(struct port_msg_cm_listen), 0, true },
      { sizeof(struct port_msg_hdr), 0, true } },
    { PORT_MSG_CM_LOOKUP, "cm-lookup",
      { sizeof(struct port_msg_cm_lookup), 0, true },
      { sizeof(struct port_msg_hdr), 0, true } },
    { PORT_MSG_TRAFFIC, "traffic",
      { sizeof(struct port_msg_hdr), 0, true },
      { sizeof(struct port_msg_traffic_reply), 0, true } },
    { PORT_MSG_RELEASE, "release",
      { sizeof(struct port_msg_release), 0, false }, NONE },
    { PORT_MSG_CONNECT, "connect",
      { sizeof(struct port_msg_connect), 0, false }, NONE },
    { PORT_MSG_DISCONNECT, "disconnect",
      { sizeof(struct port_msg_disconnect), 0, false }, NONE },
    { PORT_MSG_RESOLVE, "resolve",
      { sizeof(struct port_msg_resolve), 0, false }, NONE },
    { PORT_MSG_WANT_LANE, "want-lane",
      { sizeof(struct port_msg_want_lane), 0, false }, NONE },
    { PORT_MSG_BROKEN, "broken",
      { sizeof(struct port_msg_broken), 0, false }, NONE },
    { PORT_MSG_HCA_QP, "hca-qp",
      { sizeof(struct port_msg_hca_qp), 0, false },
      { sizeof(struct port_msg_hca_qp), 0, false } },
    { PORT_MSG_HCA_KEY, "hca-key",
      { sizeof(struct port_msg_hca_key), 0, false },
      { sizeof(struct port_msg_hca_key), 0, false } },
    { PORT_MSG_TRANSPORT, "transport",
      { sizeof(struct port_msg_transport), 0, false },
      { sizeof(struct port_msg_transport), 0, false } },
    { PORT_MSG_CM, "cm",
      { sizeof(struct port_msg_cm), 0, false },
      { sizeof(struct port_msg_cm), 0, false } },
    { PORT_MSG_MARKS, "marks",
      { sizeof(struct port_msg_marks), 0, false },
      { sizeof(struct port_msg_marks), 0, false } },
    { PORT_MSG_DIRECT_GROUP, "direct-group",
      NONE, { sizeof(struct port_msg_direct), 0, false } },
    { PORT_MSG_DIRECT_SHARE, "direct-share",
      { sizeof(struct port_msg_direct), 1, false },
      { sizeof(struct port_msg_direct), 1, false } },
    { PORT_MSG_DIRECT_UNSHARE, "direct-unshare",
      { sizeof(struct port_msg_direct), 0, false },
      { sizeof(struct port_msg_direct), 0, false } },
    { PORT_MSG_VM_STATE, "vm-state",
      { sizeof(struct port_msg_vm_state), 0, false }, NONE },
    { PORT_MSG_NEIGHBOUR, "neighbour",
      { sizeof(struct port_msg_neighbour), 0, false },
      { sizeof(struct port_msg_neighbour), 0, false } },
    { PORT_MSG_VM_LEAVE, "vm-leave",
      { sizeof(struct port_msg_vm_leave), 0, false },
      { sizeof(struct port_msg_vm_leave), 0, false } },
    { PORT_MSG_VM_STALE, "vm-stale",
      { sizeof(struct port_msg_vm_stale), 0, false },
      { sizeof(struct port_msg_vm_stale), 0, false } },
    { PORT_MSG_VM_DETAIL, "vm-detail",
      NONE, { sizeof(struct port_msg_vm_detail), 0, false } },
    { PORT_MSG_VM_DHCP, "vm-dhcp",
      NONE, { sizeof(struct port_msg_vm_dhcp), 0, false } },
    { PORT_MSG_VM_ROUTES, "vm-routes",
      NONE, { sizeof(struct port_msg_vm_routes), 0, false } },
    { PORT_MSG_VM_DISKS, "vm-disks",
      { sizeof(struct port_msg_vm_disks_question), 0, false },
      { sizeof(struct port_msg_vm_disks), 0, false } },
    { PORT_MSG_VM_PORT, "vm-port",
      NONE, { sizeof(struct port_msg_vm_port), 0, false } },
    { PORT_MSG_VM_SETTINGS, "vm-settings",
      NONE, { sizeof(struct port_msg_vm_settings), 0, false } },
    { PORT_MSG_CHANNEL, "channel",      /* fds: n_channel_fds(). */
      NONE, { sizeof(struct port_msg_channel), 3, false } },
    { PORT_MSG_BOUND, "bound",
      NONE, { sizeof(struct port_msg_bound), 0, false } },
    { PORT_MSG_ANSWER, "answer",
      NONE, { sizeof(struct port_msg_answer), 0, false } },
    { PORT_MSG_REVOKE, "revoke",
      NONE, { sizeof(struct port_msg_revoke), 0, false } },
    { PORT_MSG_CHANGED, "changed",
      NONE, { sizeof(struct port_msg_changed), 0, false } },
    { PORT_MSG_LANE, "lane",
      NONE, { sizeof(struct port_msg_lane), 1, false } },
    { PORT_MSG_STREAM, "stream",
      NONE, { sizeof(struct port_msg_stream), 1, false } },
    { PORT_MSG_HOST_LOST, "host-lost",
      NONE, { sizeof(struct port_msg_host_lost), 0, false } },
    { PORT_MSG_FAILED, "failed",
      { sizeof(struct port_msg_hdr), 0, false }, NONE },
    { PORT_MSG_HELD_STREAM, "held-stream",
      { sizeof(struct port_msg_stream), 1, false }, NONE },
    { PORT_MSG_RESOLVED, "resolved",
      NONE, { sizeof(struct port_msg_resolved), 0, false } },
    { PORT_MSG_PEER_GIDS, "peer-gids",
      NONE, { sizeof(struct port_msg_peer_gids), 0, false } },
    { PORT_MSG_MEMBERS, "members",
      NONE, { sizeof(struct port_msg_members), 0, false } },
    { PORT_MSG_HCA_CHANNEL, "hca-channel",
      NONE, { sizeof(struct port_msg_hca_channel), 0, false } },
    { PORT_MSG_ROCE_LINK, "roce-link",
      NONE, { sizeof(struct port_msg_roce_link), 0, false } },
    { PORT_MSG_ROCE_DENIED, "roce-denied",
      { sizeof(struct port_msg_roce_denied), 0, false }, NONE },
    { PORT_MSG_ROCE_TAP, "roce-tap",
      { sizeof(struct port_msg_hdr), 1, false }, NONE },
    { PORT_MSG_HCA_AGAIN, "hca-again",
      NONE, { sizeof(struct port_msg_hca_again), 0, false } },
    { PORT_MSG_RATE, "rate",            /* fds: n_rate_fds(). */
      NONE, { sizeof(struct port_msg_rate), 1, false } },
    { PORT_MSG_SOCKET, "socket",        /* fds: n_socket_fds(). */
      { sizeof(struct port_msg_socket), 1, false },
      { sizeof(struct port_msg_socket), 1, false } },
};

static const struct port_msg_rule *
find_rule(uint16_t type)
{
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (rules[i].type == type) {
            return &rules[i];
        }
    }
    return NULL;
}

/* Returns the number of descriptors of a CHANNEL message. */
static unsigned int
n_channel_fds(const void *packet)
{
    struct port_msg_channel msg;

    memcpy(&msg, packet, sizeof msg);
    return msg.path == PORT_PATH_TCP || msg.path == PORT_PATH_ROCE ? 1 : 2;
}

/* Returns the number of descriptors of a RATE message. */
static unsigned int
n_rate_fds(const void *packet)
{
    struct port_msg_rate msg;

    memcpy(&msg, packet, sizeof msg);
    return msg.rate != 0;
}

/* Returns the number of descriptors of a SOCKET message. */
static unsigned int
n_socket_fds(const void *packet, bool from_agent)
{
    struct port_msg_socket msg;

    memcpy(&msg, packet, sizeof msg);
    return from_agent ? msg.op == PORT_SOCKET_ACCEPT : !msg.error;
}

/* Checks that the 'size' bytes at 'packet', which came with 'n_fds'
 * descriptors from 'from', are one well-formed message: a known type in that
 * direction, of the exact size, with the right number of descriptors.  The
 * values inside are the caller's to check.
 *
 * Returns 0; EMSGSIZE for a wrong size, ENOMSG for an unknown or misdirected
 * type, EBADMSG for a wrong xid, EBADF for wrong descriptors. */
int
port_msg_validate(const void *packet, size_t size, unsigned int n_fds,
                  enum port_msg_from from)
{
    struct port_msg_hdr hdr;

    if (size < sizeof hdr) {
        return EMSGSIZE;
    }
    memcpy(&hdr, packet, sizeof hdr);
    if (hdr.size != size) {
        return EMSGSIZE;
    }

    const struct port_msg_rule *rule = find_rule(hdr.type);
    if (!rule) {
        return ENOMSG;
    }

    bool agent = from == PORT_MSG_FROM_AGENT;
    size_t want_size = agent ? rule->agent.size : rule->endpoint.size;
    unsigned int want_fds = agent ? rule->agent.n_fds : rule->endpoint.n_fds;
    bool request = agent ? rule->agent.request : rule->endpoint.request;
    if (!want_size) {
        return ENOMSG;
    }
    if (request != (hdr.xid != 0)) {
        return EBADMSG;
    }
    if (hdr.status) {
        if (!agent || !request) {
            return EBADMSG;
        }
        want_size = sizeof hdr;
        want_fds = 0;
    }
    if (size != want_size) {
        return EMSGSIZE;
    }
    if (hdr.type == PORT_MSG_CHANNEL) {
        want_fds = n_channel_fds(packet);
    } else if (hdr.type == PORT_MSG_HELLO && !agent && !n_fds) {
        want_fds = 0;
    } else if (hdr.type == PORT_MSG_RATE) {
        want_fds = n_rate_fds(packet);
    } else if (hdr.type == PORT_MSG_SOCKET) {
        want_fds = n_socket_fds(packet, agent);
    }
    return n_fds == want_fds ? 0 : EBADF;
}

/* Returns a static name for message type 'type', for logs. */
const char *
port_msg_type_name(uint16_t type)
{
    const struct port_msg_rule *rule = find_rule(type);
    return rule ? rule->name : "unknown";
}

/* Returns a static name for 'path' (enum port_path). */
const char *
port_path_name(uint8_t path)
{
    static const char *const names[] = { "none", "memcpy", "hca", "tcp",
                                         "roce" };
    return path < sizeof names / sizeof names[0] ? names[path] : "unknown";
}

/* Fills '*hdr' for a message of 'type' and 'size' bytes. */
void
port_msg_init(struct port_msg_hdr *hdr, enum port_msg_type type, size_t size,
              uint32_t xid)
{
    hdr->size = size;
    hdr->type = type;
    hdr->flags = 0;
    hdr->xid = xid;
    hdr->status = 0;
}

/* Does 'reason' say that a limit refused a channel?  It is null-terminated or
 * has PORT_MSG_REASON_SIZE bytes. */
bool
port_reason_is_limit(const char *reason)
{
    return !strncmp(reason, PORT_REASON_NO_ROOM, strlen(PORT_REASON_NO_ROOM))
           || !strncmp(reason, PORT_REASON_PEER_FULL,
                       strlen(PORT_REASON_PEER_FULL));
}
