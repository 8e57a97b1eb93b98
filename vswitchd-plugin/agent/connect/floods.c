/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/floods.h"

#include "agent/channel/channel.h"
#include "agent/connect/connect.h"
#include "agent/connect/wish-answer.h"
#include "agent/connect/wish.h"
#include "agent/port/session.h"

/* 'w' then hears nothing of its peer until its own endpoint asks again. */
static void
refuse(struct wish *w)
{
    wish_answer(w, PORT_ANSWER_REFUSED, false, CHANNEL_FLOODED,
                CHANNEL_FLOODED);
    wish_set_no_room(w, false);
    wish_set_far(w, NULL, NULL);
    wish_apply(w, BINDING_ABANDON, NULL, CHANNEL_FLOODED);
}

/* The notice of an end may overdraw an account again.  Its subject is then
 * gone or closed, so the loop ends. */
void
floods_run(void)
{
    struct backlog_cause cause;

    for (const struct session *s; (s = session_take_flood(&cause));) {
        struct wish *w = cause.qpn ? connect_lookup(s, cause.qpn) : NULL;
        struct channel *c = w ? w->channel : channel_lookup(cause.channel);

        if (c) {
            channel_revoke(c, CHANNEL_FLOODED, CHANNEL_FLOODED, false);
        } else if (w && binding_waits(w->binding.state)) {
            refuse(w);
        }
    }
}
