/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RATE_LIMIT_H
#define AGENT_RATE_LIMIT_H 1

/* The agent's side of a port's rate limit (lib/wire/rate.h).
 * ==========================================================
 *
 * Chooses among the settings that limit a port, and gives the port's sessions
 * the limit and their common bucket.
 *
 * Place: a part of struct port.
 *
 * Life cycle: the bucket is made for the first session of a limited port, and
 * stays as long as the port, with its count of waiting time.
 *
 * Trust: guests write the bucket at any time.  What is read here is for
 * operators alone. */

#include <stdint.h>

struct ds;
struct json;
struct port;
struct session;

struct rate_limit {
    uint64_t wanted;            /* Bits a second, as configured; 0: none. */
    const char *setting;        /* The name of the setting that gives it. */
    uint64_t rate;              /* 'wanted' if that is in force, else 0. */
    uint64_t burst_ns;

    struct rate_bucket *bucket; /* NULL: not made yet. */
    int fd;                     /* Of 'bucket'. */
};

bool rate_limit_update(struct port *);
void rate_limit_uninit(struct rate_limit *);

void rate_limit_share(struct rate_limit *, struct rate_limit *other);
bool rate_limit_tell(struct session *);

uint64_t rate_limit_get_waited_ns(const struct rate_limit *);
void rate_limit_put_warning(const struct port *, struct ds *);
void rate_limit_put_json(const struct rate_limit *, struct json *object);

#endif /* agent/port/rate-limit.h */
