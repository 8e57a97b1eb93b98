/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake agent's rate limit, which only port 0 can have. */

#include "support/fake-agent/fake-agent-private.h"

#include <stdlib.h>
#include <unistd.h>

#include "wire/rate.h"

/* Sends RATE to 's', if it knows limits. */
void
fake_rate_tell(const struct fake_agent *agent, struct fake_session *s)
{
    struct port_msg_rate msg = { .rate = s->port ? 0 : agent->rate,
                                 .burst_ns = FAKE_BURST_NS };

    port_msg_init(&msg.hdr, PORT_MSG_RATE, sizeof msg, 0);
    fake_session_send(s, &msg, sizeof msg, &agent->bucket_fd, msg.rate != 0);
}

/* Limits port 0 to 'rate' bits a second, with a new bucket; 0 ends the limit.
 * Sessions learn it when they ask for their attributes. */
void
fake_agent_set_rate(struct fake_agent *agent, uint64_t rate)
{
    pthread_mutex_lock(&agent->mutex);
    if (agent->rate) {
        close(agent->bucket_fd);
    }
    agent->rate = rate;
    agent->bucket_fd = rate ? fake_memory(sizeof(struct rate_bucket)) : -1;
    pthread_mutex_unlock(&agent->mutex);
}

/* Returns for how long the senders of port 0, which is limited, say that they
 * have waited. */
uint64_t
fake_agent_get_waited_ns(struct fake_agent *agent)
{
    uint64_t ns = 0;

    if (pread(agent->bucket_fd, &ns, sizeof ns,
              offsetof(struct rate_bucket, waited_ns)) != sizeof ns) {
        abort();
    }
    return ns;
}
