/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A VM's device goes on in another session: VM_LEAVE of wire/port-msg-vm.h.
 *
 * The agent says which QPs travel, because a BOUND may be on its way to the
 * device, and a QP there may have lost its peer without knowing. */

#include <config.h>

#include <errno.h>

#include "agent/channel/channel.h"
#include "agent/connect/connect-private.h"
#include "agent/path/path.h"
#include "agent/peer/peers.h"
#include "agent/port/port.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "timeval.h"
#include "util.h"

/* Bindings that one question ends.  Each queues a packet for both endpoints,
 * and an endpoint with SESSION_MAX_QUEUE of those is given up. */
#define BATCH 128

/* Only an HCA knows what it has executed. */
static bool
may_be_on_hca(const struct wish *w)
{
    return w->channel->path == PORT_PATH_HCA || w->from;
}

/* Returns 0 if the QP of 'w' would lose nothing, else the error for VM_LEAVE's
 * answer. */
static int
check_wish(const struct wish *w)
{
    struct path_decision d;

    if (w->state != WISH_BOUND) {
        return w->state == WISH_CLAIMED ? EBUSY : 0;
    }
    path_decide(registry_get_view(), &w->session->port->path, w->peer_gid,
                w->qp_type, &d);
    if (d.path == PORT_PATH_NONE || d.held_path
        || (w->far_host && !peers_is_up(w->far_host))) {
        return EHOSTUNREACH;
    }
    return may_be_on_hca(w) ? EBUSY : 0;
}

static int
check_session(const struct session *s)
{
    const struct port *port = s->port;
    const struct wish *w = NULL;

    if (port->qps.n_qpns > port->options.max_qp
        || port->n_cqs > port->options.max_cq
        || port->n_mrs > port->options.max_mr) {
        return ENOSPC;
    }
    HMAP_FOR_EACH (w, node, &s->wishes) {
        int error = check_wish(w);

        if (error) {
            return error;
        }
    }
    return 0;
}

/* Ends wishes of 's'.  Returns true if none is left. */
static bool
end_wishes(struct session *s)
{
    unsigned int n_bindings = 0;
    struct wish *w = NULL;

    HMAP_FOR_EACH_SAFE (w, node, &s->wishes) {
        if (w->state == WISH_BOUND && !may_be_on_hca(w)) {
            if (n_bindings++ >= BATCH) {
                continue;
            }
            wish_send_hold(w);
            wish_let_travel(w);
        }
        wish_destroy(w, "the peer disconnected");
    }
    return hmap_is_empty(&s->wishes);
}

void
connect_handle_vm_leave(struct session *s,
                        const struct port_msg_hdr *hdr OVS_UNUSED,
                        int fds[] OVS_UNUSED)
{
    struct port_msg_vm_leave answer = { .error = 0 };

    if (!s->vm) {
        session_violation(s, "vm-leave, though its hello named no VM");
        return;
    }
    if (!s->vm->leaves) {
        answer.error = check_session(s);
        s->vm->leaves = !answer.error;
        if (s->vm->leaves) {
            s->port->vm_due = time_msec() + WISH_TRAVEL_MS;
            history_add("%s: the VM's device is handed over", s->port->name);
        }
    }
    if (s->vm->leaves && !end_wishes(s)) {
        answer.error = EINPROGRESS;
    }
    port_msg_init(&answer.hdr, PORT_MSG_VM_LEAVE, sizeof answer, 0);
    session_send(s, &answer, sizeof answer, NULL, 0);
}
