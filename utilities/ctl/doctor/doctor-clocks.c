/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's comparison of the hosts' wall clocks with this machine's. */

#include <config.h>

#include <stdlib.h>

#include "ctl/base/probe.h"
#include "ctl/db/liveness.h"
#include "ctl/doctor/doctor.h"
#include "ovsdb/pvrdma-idl.h"
#include "util.h"

/* Less may be the delay of an answer. */
#define TOLERANCE_MS 5000

/* The difference between a host's clock and this machine's. */
struct skew {
    int64_t ahead_ms;           /* Negative if the host's is behind. */
    bool is_minimum;            /* From a heartbeat, whose age is unknown. */
};

static void
note_skew(struct doctor *doctor, const char *host, struct skew skew)
{
    free(shash_replace(&doctor->clocks, host, xmemdup(&skew, sizeof skew)));
}

/* Notes the differences that the heartbeats in 'idl' prove. */
void
doctor_read_heartbeats(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    const struct pvrec_host_private *row;

    PVREC_HOST_PRIVATE_FOR_EACH (row, idl) {
        int64_t ms = liveness_get_skew_ms(row->host);

        if (llabs(ms) > TOLERANCE_MS
            && !shash_find(&doctor->clocks, row->host)) {
            note_skew(doctor, row->host, (struct skew) { ms, true });
        }
    }
}

/* Notes the time that the agent of 'host' told 'probe', if it did. */
void
doctor_read_clock(struct doctor *doctor, const char *host,
                  const struct probe *probe)
{
    long long int clock = probe_get_integer(probe->result, "clock");

    if (clock > 0) {
        note_skew(doctor, host,
                  (struct skew) { clock - probe->result_at, false });
    }
}

void
doctor_check_clocks(struct doctor *doctor)
{
    const struct shash_node **nodes = shash_sort(&doctor->clocks);
    size_t n = shash_count(&doctor->clocks);
    bool agree = true;

    for (size_t i = 0; i < n; i++) {
        const struct skew *skew = nodes[i]->data;
        long long int ms = llabs(skew->ahead_ms);

        if (ms > TOLERANCE_MS) {
            doctor_report(doctor, DOCTOR_WARN, "clock",
                          "synchronize both clocks, as with NTP; certificates "
                          "and the times in logs depend on them",
                          "the clock of host %s is %s%lld s %s this machine's",
                          nodes[i]->name, skew->is_minimum ? "at least " : "",
                          ms / 1000 + (!skew->is_minimum && ms % 1000 >= 500),
                          skew->ahead_ms > 0 ? "ahead of" : "behind");
            agree = false;
        }
    }
    if (agree && n > 1) {
        doctor_report(doctor, DOCTOR_OK, "clock", NULL,
                      "%"PRIuSIZE" hosts agree with this machine", n);
    }
    free((void *) nodes);
}
