/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_FAR_DIRECT_H
#define AGENT_CHANNEL_FAR_DIRECT_H 1

/* The agents' negotiation of a direct stream.
 * ===========================================
 *
 * "open" and "opened" each have the sender's enum relay_cause as "relay".
 * With "direct" the driver asks for a direct stream, and "opened" may then
 * have a listener's offer.  If the attempt fails, the driver asks again, with
 * the failure as its cause.
 *
 * With "upgrade" in "open" the lane has a stream that works.  Either agent
 * then ends a failed attempt by "later" with its "relay", and that stream
 * stays.
 *
 * Place: far-stream.c, which makes the streams and sends the messages.
 *
 * Trust: the other host may offer only its own address or its port's. */

#include "agent/stream/relay-cause.h"

struct channel;
struct direct_offer;
struct json;
struct stream_facts;

/* A lane's part.  It outlasts the lane's streams. */
struct far_direct {
    /* The stream in use. */
    enum relay_cause cause;     /* Why it is not a direct one. */
    enum relay_cause own_cause; /* This host's settings at the last attempt. */

    /* The stream that is being made. */
    enum relay_cause failure;   /* Of the driver's attempt. */
    enum relay_cause next_cause;
};

/* The tunnel has failed too, so the direct stream may not be to blame. */
static inline void
far_direct_forget_failure(struct far_direct *d)
{
    d->failure = RELAY_NO_CAUSE;
}

void far_direct_init(void);
void far_direct_get_facts(const struct channel *, unsigned int lane,
                          struct stream_facts *);
bool far_direct_claim_upgrade(struct channel *, unsigned int lane);

void far_direct_put_open(struct channel *, unsigned int lane, struct json *);
bool far_direct_get_open(struct channel *, unsigned int lane,
                         const struct json *);
void far_direct_put_opened(const struct far_direct *,
                           const struct direct_offer *, struct json *);
bool far_direct_get_opened(struct channel *, unsigned int lane,
                           const struct json *, struct direct_offer *);
void far_direct_put_later(struct channel *, unsigned int lane, struct json *);
void far_direct_get_later(struct far_direct *, const struct json *);

void far_direct_note_stream(struct channel *, unsigned int lane,
                            bool is_direct);
const struct relay_explanation *far_direct_explain(const struct channel *);

#endif /* agent/channel/far-direct.h */
