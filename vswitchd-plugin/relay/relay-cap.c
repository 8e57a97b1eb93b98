/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "relay/relay-cap.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/clock.h"

/* Of the cap over the limit: a header of 32 bytes on 128 of payload. */
#define HEADROOM 1.25

/* An endpoint sends a segment whole, and pays for it afterward. */
#define EXTRA_BURST (128 << 10)

/* A guest that receives n bytes at once may answer with n / EARN_DIVISOR, and
 * with as many as it received up to EARN_PER_READ. */
#define EARN_DIVISOR 64
#define EARN_PER_READ 256
#define MAX_EARNED (64 << 10)

/* The least that a stream waits for. */
#define MIN_READ 4096

#define BITS_PER_BYTE 8

struct relay_cap {
    struct list node;           /* In 'caps'. */
    struct list busy_node;      /* In 'busy_caps' while 'line' is not empty. */
    uint64_t port;
    size_t n_shares;

    double bytes_per_ns;        /* 0: no limit. */
    double burst;               /* Bytes. */
    double tokens;              /* Bytes, at 'filled_ns'. */
    uint64_t filled_ns;
    struct list line;           /* Contains "struct relay_share"s. */
    struct relay_share *served; /* Has just left the line; or NULL. */
};

static struct list caps = { &caps, &caps };
static struct list busy_caps = { &busy_caps, &busy_caps };
static struct relay_limit all_limits[RELAY_MAX_LIMITS];
static size_t n_limits;

static void
refill(struct relay_cap *cap)
{
    uint64_t now_ns = clock_now_ns();

    cap->tokens += (double) (now_ns - cap->filled_ns) * cap->bytes_per_ns;
    cap->tokens = MIN(cap->tokens, cap->burst);
    cap->filled_ns = now_ns;
}

static void
follow_limit(struct relay_cap *cap)
{
    bool was_limited = cap->bytes_per_ns > 0;

    refill(cap);
    cap->bytes_per_ns = 0;
    for (size_t i = 0; i < n_limits; i++) {
        const struct relay_limit *limit = &all_limits[i];

        if (limit->port == cap->port) {
            cap->bytes_per_ns = HEADROOM * (double) limit->rate
                                / BITS_PER_BYTE / CLOCK_NS_PER_S;
            cap->burst = cap->bytes_per_ns * (double) limit->burst_ns
                         + EXTRA_BURST;
            cap->tokens = was_limited ? cap->tokens : cap->burst;
        }
    }
}

/* Replaces all limits by the 'n' <= RELAY_MAX_LIMITS at 'limits'. */
void
relay_cap_set_limits(const struct relay_limit limits[], size_t n)
{
    memcpy(all_limits, limits, n * sizeof *limits);
    n_limits = n;
    LIST_FOR_EACH (struct relay_cap, cap, node, &caps) {
        follow_limit(cap);
    }
}

/* Returns in how many nanoseconds 'cap' has enough for a read. */
static double
lack_ns(struct relay_cap *cap)
{
    refill(cap);
    return cap->bytes_per_ns > 0 && cap->tokens < MIN_READ
           ? (MIN_READ - cap->tokens) / cap->bytes_per_ns : 0;
}

/* Ends the wait of 'share', if it has one. */
void
relay_share_leave_line(struct relay_share *share)
{
    list_remove(&share->node);
    if (list_is_empty(&share->cap->line)) {
        list_remove(&share->cap->busy_node);
    }
}

/* Returns a share that has waited and may now read once, or NULL. */
struct relay_share *
relay_cap_next_ready(void)
{
    LIST_FOR_EACH (struct relay_cap, cap, busy_node, &busy_caps) {
        if (lack_ns(cap) <= 0) {
            cap->served = LIST_ELEMENT(cap->line.next, struct relay_share,
                                       node);
            relay_share_leave_line(cap->served);
            return cap->served;
        }
    }
    return NULL;
}

/* Returns 'timeout_ms', of epoll, or less if a share is ready earlier. */
int
relay_cap_timeout_ms(int timeout_ms)
{
    LIST_FOR_EACH (struct relay_cap, cap, busy_node, &busy_caps) {
        int ms = (int) (lack_ns(cap) / CLOCK_NS_PER_MS) + 1;

        timeout_ms = timeout_ms < 0 ? ms : MIN(timeout_ms, ms);
    }
    return timeout_ms;
}

/* Makes '*share' a part of the cap of 'port'.  Returns 0 or ENOMEM. */
int
relay_share_init(struct relay_share *share, uint64_t port)
{
    *share = (struct relay_share) { .cap = NULL };
    list_init(&share->node);
    LIST_FOR_EACH (struct relay_cap, cap, node, &caps) {
        if (cap->port == port) {
            share->cap = cap;
            cap->n_shares++;
            return 0;
        }
    }

    struct relay_cap *cap = malloc(sizeof *cap);
    if (!cap) {
        return ENOMEM;
    }
    *cap = (struct relay_cap) { .port = port, .n_shares = 1 };
    list_init(&cap->line);
    list_init(&cap->busy_node);
    list_push_back(&caps, &cap->node);
    follow_limit(cap);
    share->cap = cap;
    return 0;
}

void
relay_share_uninit(struct relay_share *share)
{
    struct relay_cap *cap = share->cap;

    relay_share_leave_line(share);
    if (!--cap->n_shares) {
        list_remove(&cap->node);
        free(cap);
    }
}

/* Returns how many bytes may be read from the guest of 'share' now.  If its
 * port has none left, 'share' waits in line. */
size_t
relay_share_allow(struct relay_share *share)
{
    struct relay_cap *cap = share->cap;
    bool has_turn = cap->served == share || list_is_empty(&cap->line);

    cap->served = NULL;
    if (cap->bytes_per_ns <= 0) {
        return SIZE_MAX;
    }
    if (has_turn && lack_ns(cap) <= 0) {
        return share->earned + (size_t) cap->tokens;
    }
    if (list_is_empty(&share->node)) {
        if (list_is_empty(&cap->line)) {
            list_push_back(&busy_caps, &cap->busy_node);
        }
        list_push_back(&cap->line, &share->node);
    }
    return share->earned;
}

/* Counts 'n' bytes from the guest, which relay_share_allow() allowed. */
void
relay_share_sent(struct relay_share *share, size_t n)
{
    size_t answers = MIN(n, share->earned);

    share->earned -= answers;
    share->cap->tokens -= (double) (n - answers);
}

/* Counts 'n' bytes that came for the guest at once. */
void
relay_share_received(struct relay_share *share, size_t n)
{
    size_t earned = MIN(n, EARN_PER_READ + n / EARN_DIVISOR);

    share->earned = MIN(share->earned + earned, MAX_EARNED);
}
