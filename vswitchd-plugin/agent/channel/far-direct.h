/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CHANNEL_FAR_DIRECT_H
#define AGENT_CHANNEL_FAR_DIRECT_H 1

/* The choice between a direct stream and the tunnel.
 * ==================================================
 *
 * "open" and "opened" each have the sender's enum relay_cause as "relay"; an
 * agent without that member knows only the tunnel.  With "direct" the driver
 * asks for a direct stream, and "opened" may then have a listener's offer.  If
 * the attempt fails, the driver asks again, with the failure as its cause.
 *
 * The retry budgets of QPs run while a stream is broken, and an attempt can
 * take seconds.  So the tunnel replaces a broken stream, and the driver then
 * upgrades a relayed stream for which neither agent has a cause.
 *
 * Place: far-stream.c, which makes the streams and sends the messages.
 *
 * Trust: the other host may offer only its own address or its port's. */

#include <stdbool.h>

#include "agent/stream/relay-cause.h"

struct channel;
struct direct_offer;
struct json;

/* A lane's part.  It outlasts the lane's streams. */
struct far_direct {
    /* The stream in use. */
    bool in_use;                /* It is a direct one. */
    enum relay_cause cause;     /* Otherwise why not. */
    bool was_forbidden;         /* This agent had a cause when it was made. */
    long long int upgrade_at;   /* When the driver replaces it, or 0. */
    int backoff_ms;             /* Before the next such upgrade. */

    /* The stream that is being made. */
    bool is_asked;              /* The driver awaits an offer. */
    enum relay_cause failure;   /* Of the driver's attempt. */
    enum relay_cause next_cause;
};

void far_direct_init(void);

void far_direct_put_open(struct channel *, unsigned int lane, struct json *);
bool far_direct_get_open(struct channel *, unsigned int lane,
                         const struct json *);
void far_direct_put_opened(const struct far_direct *,
                           const struct direct_offer *, struct json *);
bool far_direct_get_opened(struct channel *, unsigned int lane,
                           const struct json *, struct direct_offer *);

void far_direct_note_stream(struct channel *, unsigned int lane,
                            bool is_direct);
bool far_direct_is_outdated(const struct channel *, unsigned int lane);
const struct relay_explanation *far_direct_explain(const struct channel *);

#endif /* agent/channel/far-direct.h */
