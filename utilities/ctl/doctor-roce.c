/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of path roce. */

#include <config.h>

#include "ctl/doctor.h"
#include "ctl/probe.h"
#include "util.h"

/* A counter is reported if it exceeds this share of the packets. */
#define TOLERATED_PERCENT 1

/* Checks an uplink of type roce, which the agent shows as 'uplink'. */
void
doctor_check_roce_uplink(struct doctor *doctor, const struct json *uplink)
{
    const char *name = probe_get_string(uplink, "uplink");
    const char *reason = probe_get_string(uplink, "reason");
    const char *error = probe_get_string(uplink, "config_error");

    if (reason[0] || error[0]) {
        doctor_report(doctor, DOCTOR_FAIL, "uplink", NULL, "%s %s: %s", name,
                      reason[0] ? "is down"
                                : "has a setting that is not in force",
                      reason[0] ? reason : error);
    } else {
        doctor_report(doctor, DOCTOR_OK, "uplink", NULL,
                      "%s is up, for path roce with MTU %lld", name,
                      probe_get_integer(uplink, "mtu"));
    }
}

static void
check_counters(struct doctor *doctor, const char *name,
               const struct json *counters)
{
    static const struct {
        const char *counter, *total, *what, *remedy;
    } faults[] = {
        { "tap_drops", "rx_packets", "found the tap's queue full",
          "raise the uplink's options:queue-length, or give pvrdma-vm more "
          "processor time" },
        { "retransmits", "tx_packets", "were sent again",
          "look for drops and for a smaller MTU on the way to the peer" },
        { "rx_out_of_sequence", "rx_packets", "came after a lost one",
          "look for drops on the way from the peer" },
        { "rx_bad_icrc", "rx_packets", "had a wrong ICRC",
          "see that nothing on the way rewrites IP headers, as NAT does" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        long long int n = probe_get_integer(counters, faults[i].counter);
        long long int total = probe_get_integer(counters, faults[i].total);

        if (n > total / 100 * TOLERATED_PERCENT) {
            doctor_report(doctor, DOCTOR_WARN, "roce", faults[i].remedy,
                          "%s: %lld packets %s", name, n, faults[i].what);
        }
    }
}

/* Checks the tap of the port 'name', which the agent shows as 'port'. */
void
doctor_check_tap(struct doctor *doctor, const char *name,
                 const struct json *port)
{
    const struct json *roce = probe_get(port, "roce", JSON_OBJECT);
    long long int bridge_mtu = probe_get_integer(roce, "bridge_mtu");
    long long int mtu = probe_get_integer(roce, "mtu");
    const char *problem = probe_get_string(roce, "problem");

    if (problem[0]) {
        doctor_report(doctor, DOCTOR_WARN, "roce", NULL, "%s has no tap: %s",
                      name, problem);
    } else if (bridge_mtu && bridge_mtu < mtu) {
        doctor_report(doctor, DOCTOR_FAIL, "roce",
                      "raise the NIC's MTU, or lower the uplink's options:mtu",
                      "%s: the uplink has MTU %lld, the bridge's devices at "
                      "most %lld", name, mtu, bridge_mtu);
    } else if (roce) {
        doctor_report(doctor, DOCTOR_OK, "roce", NULL, "%s has tap %s", name,
                      probe_get_string(roce, "tap"));
    }
    check_counters(doctor, name, probe_get(roce, "counters", JSON_OBJECT));
}
