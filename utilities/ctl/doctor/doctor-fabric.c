/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of the way from an uplink to other hosts' uplinks. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "ctl/base/probe.h"
#include "ctl/doctor/doctor.h"
#include "openvswitch/json.h"
#include "util.h"

#define GIB (1LL << 30)

/* Returns the remedy for what the agent says of 'peer', or NULL if all is
 * well. */
static const char *
find_remedy(const struct json *peer)
{
    const char *state = probe_get_string(peer, "state");

    if (!strcmp(state, "failed")) {
        return "try ib_write_bw between the hosts; allow UDP port 4791 and "
               "the uplinks' MTU on the way, and choose addresses that reach "
               "each other with options:address";
    }
    if (!strcmp(state, "mismatch")) {
        return "give both hosts uplinks on one fabric, and choose addresses "
               "of one family with options:address";
    }
    if (probe_get_integer(peer, "mtu") < probe_get_integer(peer, "full_mtu")) {
        return "enable jumbo frames on the way, and take the uplink down and "
               "up; or lower the MTU of its Ethernet device";
    }
    return NULL;
}

static void
check_peer(struct doctor *doctor, const char *uplink, const struct json *peer)
{
    const char *host = probe_get_string(peer, "host");
    const char *ipsec = probe_get_string(peer, "ipsec");
    const char *remedy = find_remedy(peer);

    doctor_report(doctor, remedy ? DOCTOR_WARN : DOCTOR_OK, "uplink", remedy,
                  "%s to host %s: %s (for %lld s)", uplink, host,
                  probe_get_string(peer, "text"),
                  probe_get_integer(peer, "since_s"));
    if (!strcmp(ipsec, "bypassed")) {
        doctor_report(doctor, DOCTOR_WARN, "uplink",
                      "set options:bypass-ipsec of the uplinks on both hosts: "
                      "true to send all unencrypted, false to keep all on tcp",
                      "%s to host %s: IPsec covers the tunnel, so QPs stay on "
                      "tcp unless a policy pins them to path hca",
                      uplink, host);
    } else if (ipsec[0]) {
        doctor_report(doctor, DOCTOR_WARN, "uplink",
                      "start the agent as root, or set the uplink's "
                      "options:bypass-ipsec=true",
                      "%s to host %s: path hca is not encrypted, and the "
                      "agent cannot tell whether IPsec covers the tunnel",
                      uplink, host);
    }
}

void
doctor_check_fabric(struct doctor *doctor, const char *uplink)
{
    const struct json *peers = probe_get(doctor->health, "uplink_peers",
                                         JSON_ARRAY);
    const struct json *peer = NULL;

    for (size_t i = 0; (peer = probe_get_element(peers, i)); i++) {
        if (!strcmp(probe_get_string(peer, "uplink"), uplink)) {
            check_peer(doctor, uplink, peer);
        }
    }
}

/* Says what a larger max-pinned would do for the VM of 'port'. */
void
doctor_check_copies(struct doctor *doctor, const char *port)
{
    long long int size = probe_get_integer(
        probe_get(doctor->health, "copying", JSON_OBJECT), port);

    if (size > 0) {
        doctor_report(doctor, DOCTOR_OK, "max-pinned", NULL,
                      "%s copies what it sends and receives by the adapter; "
                      "options:max-pinned=%lldG saves that from 32 KiB on, "
                      "and keeps all RAM of the VM allocated and out of swap",
                      port, (size - 1) / GIB + 1);
    }
}
