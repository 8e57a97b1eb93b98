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
#include "agent/connect/far-wish.h"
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
        return w->state == WISH_CLAIMED
               || (w->state == WISH_PENDING && far_wish_is_being_bound(w))
               ? EBUSY : 0;
    }
    path_decide_qp(registry_get_view(), &w->session->port->path, w->peer_gid,
                   w->qp_type, "its device is handed over", &d);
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
    bool busy = false;

    if (port->qps.n_qpns > port->options.max_qp
        || port->n_cqs > port->options.max_cq
        || port->n_mrs > port->options.max_mr) {
        return ENOSPC;
    }
    HMAP_FOR_EACH (w, node, &s->wishes) {
        int error = check_wish(w);

        if (error && error != EBUSY) {
            return error;
        }
        busy |= error == EBUSY;
    }
    return busy ? EBUSY : 0;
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

static int
prepare(struct session *s, const struct port_msg_vm_leave *msg)
{
    int error = msg->step == PORT_VM_RELOAD
                ? 0 : mobility_prepare_save(s->port, msg->image);

    return error ? error : check_session(s);
}

static int
leave(struct session *s, const struct port_msg_vm_leave *msg)
{
    if (!s->vm->leaves) {
        int error = prepare(s, msg);

        if (error) {
            return error;
        }
        s->vm->leaves = true;
        s->port->vm_due = time_msec() + WISH_TRAVEL_MS;
        history_add("%s: the VM%s", s->port->name,
                    msg->step == PORT_VM_SAVE ? " is saved, or moves"
                                              : "'s device is handed over");
    }
    if (!end_wishes(s)) {
        return EINPROGRESS;
    }
    if (msg->step == PORT_VM_SAVE) {
        mobility_note_saved(s->port);
    }
    return 0;
}

static int
arrive(struct port *port, uint64_t image)
{
    int error = mobility_check_arrival(port, image);

    if (!error) {
        port->vm_due = time_msec() + WISH_TRAVEL_MS;
    }
    return error;
}

void
connect_handle_vm_leave(struct session *s, const struct port_msg_hdr *hdr,
                        int fds[] OVS_UNUSED)
{
    struct port_msg_vm_leave msg = *(const struct port_msg_vm_leave *) hdr;

    if (!s->vm) {
        session_violation(s, "vm-leave, though its hello named no VM");
        return;
    }
    msg.error = msg.step == PORT_VM_RELOAD || msg.step == PORT_VM_SAVE
                ? leave(s, &msg)
                : msg.step == PORT_VM_PREPARE ? prepare(s, &msg)
                : msg.step == PORT_VM_ARRIVE ? arrive(s->port, msg.image)
                : EPROTONOSUPPORT;
    port_msg_init(&msg.hdr, PORT_MSG_VM_LEAVE, sizeof msg, 0);
    session_send(s, &msg, sizeof msg, NULL, 0);
}
