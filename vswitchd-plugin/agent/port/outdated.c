/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/outdated.h"

#include <errno.h>

#include "agent/port/session.h"
#include "openvswitch/vlog.h"
#include "timeval.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_outdated);

#define SHOWN_MS (10 * 60 * 1000)

static void
note(const struct session *s, bool is_vm)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 5);
    struct port *port = s->port;

    snprintf(port->outdated, sizeof port->outdated,
             "pid %ld (%s) is refused, since it runs release 0.6.0 or "
             "earlier; restart %s", (long int) s->pid, s->comm,
             is_vm ? "its VM and pvrdma-vm" : "it with the installed library");
    port->outdated_until = time_msec() + SHOWN_MS;
    VLOG_WARN_RL(&rl, "%s: %s", port->name, port->outdated);
}

/* A reader of sysfs says version 1 in release 0.8.0 too. */
bool
outdated_refuses_hello(const struct session *s,
                       const struct port_msg_hello *msg)
{
    bool refuses = msg->version_max < PORT_MSG_VERSION_OLDEST
                   && !(msg->hdr.flags & PORT_HELLO_TRAFFIC);

    if (refuses) {
        note(s, msg->hdr.flags & PORT_HELLO_VM);
    }
    return refuses;
}

/* Answers a CONNECT that it refuses. */
bool
outdated_refuses_connect(struct session *s, const struct port_msg_connect *msg)
{
    struct port_msg_answer answer = {
        .qpn = msg->qpn,
        .answer = PORT_ANSWER_REFUSED,
        .error = EPROTONOSUPPORT,
        .reason = "this library is older than the agent serves; restart the "
                  "program with the installed one",
    };

    if (msg->hdr.flags & PORT_CONNECT_CAN_REST) {
        return false;
    }
    note(s, s->vm);
    port_msg_init(&answer.hdr, PORT_MSG_ANSWER, sizeof answer, 0);
    session_send(s, &answer, sizeof answer, NULL, 0);
    return true;
}
