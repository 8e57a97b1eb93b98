/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a device cannot carry.
 *
 * A port's attributes hold on every path; a device has limits of its own, and
 * no memory windows or scattered regions of ours.  A QP that it cannot have at
 * all is said to have FAILED when it is bound (shadow_bind()).  One that comes
 * to a request, or a receive, that cannot be there posts nothing more, and
 * UNFIT is said: then the agents give it, and its peer, a channel without a
 * device, and they leave as others do (shadow-leave.c).  Nothing is in doubt.
 *
 * With native peers there is no other path: the request fails. */

#include "hca/shadow-private.h"

#include "verbs/qp-private.h"

/* 's', whose lane is held, cannot go on on the device, for 'why', an errno
 * with SHADOW_UNFIT. */
void
shadow_unfit(struct shadow_qp *s, int why)
{
    if (!s->unfit && !s->sealed) {
        s->unfit = why & ~SHADOW_UNFIT;
        express_chill(&s->qp->express);
        atomic_store(&s->sl->device->hca->unfit, true);
        device_kick(s->sl->device);
    }
}

/* Says so to the agents, if it is so.  The mutex is held. */
void
shadow_unfit_tell(struct shadow_qp *s)
{
    struct device *device = s->sl->device;
    struct port_msg_hca_qp msg = {
        .channel = s->sl->channel ? s->sl->channel->id : 0,
        .qpn = s->qp->qpn, .peer_qpn = s->qp->peer_qpn,
        .state = PORT_HCA_QP_UNFIT, .hca_qpn = s->hca_qpn,
    };

    spin_lock(&s->sl->lane->lock);
    msg.error = s->sealed ? 0 : s->unfit;
    spin_unlock(&s->sl->lane->lock);
    if (msg.error && msg.channel) {
        s->told_unfit = true;
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_HCA_QP, sizeof msg);
        session_sent(device);
    }
}

/* Tells the agents of those that they have not heard of.  The mutex is
 * held. */
void
shadow_unfit_run(struct device *device)
{
    if (PV_LIKELY(!atomic_load_explicit(&device->hca->unfit,
                                        memory_order_relaxed))
        || !atomic_exchange(&device->hca->unfit, false)) {
        return;
    }
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        if (qp->shadow && !qp->shadow->told_unfit) {
            shadow_unfit_tell(qp->shadow);
        }
    }
}
