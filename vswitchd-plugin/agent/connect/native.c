/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/native.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/native-channel.h"
#include "agent/channel/roce-channel.h"
#include "agent/connect/connect-private.h"
#include "agent/connect/wish-answer.h"
#include "agent/connect/wish.h"
#include "agent/port/session.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_native);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Refuses 'w', for 'error' unless that is 0; the log has it once. */
static void
refuse(struct wish *w, int error, bool asked, const char *told,
       const char *reason)
{
    if (w->answer != PORT_ANSWER_REFUSED || strcmp(w->reason, reason)) {
        char gid[INET6_ADDRSTRLEN];

        inet_ntop(AF_INET6, w->peer_gid, gid, sizeof gid);
        VLOG_INFO_RL(&rl, "%s qp 0x%x: no path to native endpoint %s: %s (%s)",
                     w->session->port->name, w->qpn, gid, reason,
                     error ? ovs_strerror(error) : "policy");
    }
    w->error = error;
    wish_answer(w, PORT_ANSWER_REFUSED, asked, told, reason);
}

static void
bind_wish(struct wish *w, struct channel *c, uint8_t gid_index,
          const char *rule)
{
    w->rule = rule;
    w->hca_gid_index = gid_index;
    if (c->hca) {
        w->hca_qpn = w->qpn;
        w->peer_hca_qpn = w->peer_qpn;
    }
    wish_apply(w, BINDING_JOIN, c, NULL);
}

static void
evaluate_roce(struct wish *w, const struct path_decision *d, bool asked)
{
    static const char waits[] = "the port's tap is not on the bridge yet";
    static const char other[] = "another path is in force";
    struct channel *c = roce_channel_find(w->session);

    if (wish_is(w, BINDING_RESUMING) && wish_get_channel(w) != c) {
        wish_forbid(w, other, other);
    } else if (c) {
        bind_wish(w, c, 0, d->rule);
    } else if (roce_port_trusts(w->session)) {
        wish_answer(w, PORT_ANSWER_WAITING, asked, waits, waits);
    } else {
        refuse(w, EOPNOTSUPP, asked, NATIVE_UNREACHABLE, ROCE_CHANNEL_NOT_VM);
    }
}

/* 'd' has the path roce, or hca on this host, for 'w', which is not bound; or
 * none to a native endpoint. */
void
native_evaluate(struct wish *w, const struct path_decision *d, bool asked)
{
    if (d->path == PORT_PATH_NONE) {
        refuse(w, w->error, asked, d->guest_reason, d->reason);
        return;
    } else if (d->path == PORT_PATH_ROCE) {
        evaluate_roce(w, d, asked);
        return;
    }
    struct channel *c = wish_is(w, BINDING_RESUMING) ? wish_get_channel(w)
                        : native_find(w->session);

    if (!d->native) {
        wish_answer(w, PORT_ANSWER_REFUSED, asked,
                    "this version does not offer the path that policy demands",
                    "this version offers the path hca between ports of "
                    "different hosts alone");
        return;
    }
    const char *reason;
    uint8_t index;
    int error = native_find_way(w->session->port, w->gid, c, &index,
                                &reason);

    if (error) {
        refuse(w, error, asked, NATIVE_UNREACHABLE, reason);
    } else {
        bind_wish(w, c, index, d->rule);
    }
}

/* May 'w', which is bound to a native endpoint, stay so where 'd' was
 * decided? */
bool
native_may_stay(const struct wish *w, const struct path_decision *d)
{
    if (w->channel->path == PORT_PATH_ROCE) {
        return d->path == PORT_PATH_ROCE;
    }
    return (d->native && d->path == PORT_PATH_HCA
            && native_find_gid(w->session->port, w->gid, w->channel));
}

/* The endpoint of 'w', which is bound to a native endpoint, says how its QP
 * stands: the device may not take it. */
void
native_handle_qp(struct wish *w, const struct port_msg_hca_qp *msg)
{
    if (msg->state == PORT_HCA_QP_FAILED) {
        char *reason = (msg->error == ENXIO
                        ? xasprintf("the guest's QP was made before the port "
                                    "had the uplink")
                        : xasprintf("the device says: %s",
                                    ovs_strerror(msg->error)));
        w->hca_error = msg->error;
        wish_apply(w, BINDING_FAILED, NULL, reason);
        wish_apply(w, BINDING_UNFIT, NULL, NULL);
        refuse(w, msg->error, true, NATIVE_UNREACHABLE, reason);
        free(reason);
    }
}
