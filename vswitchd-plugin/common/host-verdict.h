/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_HOST_VERDICT_H
#define COMMON_HOST_VERDICT_H 1

/* Whether a host is dead.
 * =======================
 *
 * A host is dead when its heartbeat has stopped and its agent cannot be
 * reached either.  One of the two alone has other causes, while the host's
 * guests work on: a firewall, an upgrade of the agent, or a lost connection to
 * the database.
 *
 * Place: four observers collect evidence, and each fills in what it knows.
 *
 *     agent/cluster/witness.c          times the heartbeats of two hosts
 *     agent/cluster/dead-hosts.c       times and dials a rival for a port
 *     agent/cluster/reported-hosts.c   dials a host that witnesses report
 *     utilities/ctl/db/liveness.c      asks a host through the database
 *
 * Thread-safety: the function is pure. */

#include <stdint.h>

/* How long a host must have been silent.  That is enough for a host with a
 * contested port, which has a faster heartbeat.  The heartbeat of any other
 * host must have stopped for HEARTBEAT_DEAD_MS. */
#define HOST_SILENCE_MS 30000

enum host_contact {
    HOST_UNTRIED,
    HOST_ANSWERS,
    HOST_UNREACHABLE,           /* The observer has tried in vain. */
};

/* A witness's report on the host's present heartbeat (heartbeat.h). */
enum host_report {
    HOST_UNREPORTED,
    HOST_REPORTED_LATE,         /* A living witness says that the heartbeat
                                 * is recent. */
    HOST_REPORTED_DEAD,         /* This counts over any other report. */
};

/* All zeros is a host of which nothing bad is known. */
struct host_evidence {
    /* The heartbeat. */
    int64_t unchanged_ms;       /* By the observer's monotonic clock. */
    bool is_contested;          /* Another host wants one of its ports. */
    int64_t apparent_age_ms;    /* By two wall clocks, which may differ. */
    enum host_report report;

    /* The agent. */
    enum host_contact contact;
    bool answered_lately;       /* Within HOST_SILENCE_MS. */
    bool has_open_question;     /* Its row has HEARTBEAT_UNANSWERED. */

    /* The observer. */
    bool is_cut_off;            /* It would not have seen a heartbeat. */
    bool was_dead;              /* It has declared the host dead, and has seen
                                 * no heartbeat since. */
};

enum host_verdict {
    HOST_ALIVE,
    HOST_SUSPECT,               /* Counts as alive.  A witness reports it, and
                                 * other observers try to reach it. */
    HOST_DEAD,
};

enum host_verdict host_verdict(const struct host_evidence *, int silence_ms);

#endif /* common/host-verdict.h */
