/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/outdated.h"

#include "agent/port/session.h"
#include "common/release-age.h"
#include "openvswitch/vlog.h"
#include "timeval.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_outdated);

#define SHOWN_MS (10 * 60 * 1000)

bool
outdated_refuses_hello(const struct session *s,
                       const struct port_msg_hello *msg)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 5);
    struct port *port = s->port;

    if (msg->version_max >= PORT_MSG_VERSION_OLDEST) {
        return false;
    }
    snprintf(port->outdated, sizeof port->outdated,
             "pid %ld (%s) is refused, since it runs " RELEASE_OUTDATED
             "; restart %s", (long int) s->pid, s->comm,
             msg->hdr.flags & PORT_HELLO_VM ? "its VM and pvrdma-vm"
                                            : "it with the installed library");
    port->outdated_until = time_msec() + SHOWN_MS;
    VLOG_WARN_RL(&rl, "%s: %s", port->name, port->outdated);
    return true;
}
