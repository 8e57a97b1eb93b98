/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "common/host-verdict.h"

#include "common/heartbeat.h"

/* Returns the verdict on 'e'.  'silence_ms' is HOST_SILENCE_MS, unless a test
 * shortens all times. */
enum host_verdict
host_verdict(const struct host_evidence *e, int silence_ms)
{
    int64_t limit_ms = e->is_contested ? silence_ms
                       : (int64_t) silence_ms * HEARTBEAT_DEAD_MS
                         / HOST_SILENCE_MS;
    bool is_reported = e->report == HOST_REPORTED_DEAD;
    bool seems_old = e->apparent_age_ms >= limit_ms;
    bool is_in_doubt = is_reported || seems_old || e->has_open_question
                       || e->apparent_age_ms <= -limit_ms
                       || e->unchanged_ms >= limit_ms;

    if (e->contact == HOST_ANSWERS) {
        return HOST_ALIVE;
    }
    if (e->was_dead) {
        return HOST_DEAD;
    }
    if (!is_in_doubt || e->is_cut_off) {
        return HOST_ALIVE;
    }

    /* The host also counts as unreachable if an earlier question is open,
     * or if both a witness and its heartbeat's age indicate its death. */
    bool has_failed = e->contact == HOST_UNREACHABLE || e->has_open_question
                      || (is_reported && seems_old);
    if (!has_failed || e->answered_lately) {
        return HOST_SUSPECT;
    }
    return e->report == HOST_REPORTED_LATE ? HOST_ALIVE : HOST_DEAD;
}
