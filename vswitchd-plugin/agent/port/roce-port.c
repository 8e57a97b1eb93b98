/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/roce-port.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/remote-ports.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/uplink/taps.h"
#include "base/text.h"
#include "util.h"
#include "wire/counters.h"

#define TAP_DROPS N_ROCE_COUNTERS
BUILD_ASSERT_DECL(ROCE_PORT_N_COUNTERS == TAP_DROPS + 1);

static const char *const counter_names[ROCE_PORT_N_COUNTERS] = {
    [ROCE_TX_PACKETS] = "tx_packets",
    [ROCE_RX_PACKETS] = "rx_packets",
    [ROCE_TX_ERRORS] = "tx_errors",
    [ROCE_TX_TOO_LONG] = "tx_too_long",
    [ROCE_RX_MALFORMED] = "rx_malformed",
    [ROCE_RX_BAD_ICRC] = "rx_bad_icrc",
    [ROCE_RX_BAD_ADDRESS] = "rx_bad_address",
    [ROCE_RX_NO_QP] = "rx_no_qp",
    [ROCE_RX_BAD_QKEY] = "rx_bad_qkey",
    [ROCE_RX_DUPLICATES] = "rx_duplicates",
    [ROCE_RX_OUT_OF_SEQUENCE] = "rx_out_of_sequence",
    [ROCE_TX_NAKS] = "tx_naks",
    [ROCE_RX_NAKS] = "rx_naks",
    [ROCE_RETRANSMITS] = "retransmits",
    [ROCE_TIMEOUTS] = "timeouts",
    [ROCE_TX_CNPS] = "tx_cnps",
    [ROCE_RX_CNPS] = "rx_cnps",
    [ROCE_TX_REMINDERS] = "tx_reminders",
    [ROCE_TX_BATCHES] = "tx_batches",
    [ROCE_TX_BATCH_ERRORS] = "tx_batch_errors",
    [ROCE_SLOWDOWNS] = "slowdowns",
    [TAP_DROPS] = "tap_drops",
};

/* Returns why no session of 'port' gets a tap, or NULL. */
static const char *
check_sessions(const struct port *port)
{
    const char *why = "that path is for VMs, and no pvrdma-vm runs on the "
                      "port; a process needs options:ids=native and an uplink "
                      "of type=hca";
    const struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (roce_port_trusts(s)) {
            return NULL;
        }
        if (s->vm && !s->dead) {
            why = s->roce ? "its pvrdma-vm does not run as the VMs' user; set "
                            "external_ids:pvrdma-vm-user of Open_vSwitch"
                          : "its pvrdma-vm is too old; upgrade and reload it";
        }
    }
    return why;
}

/* Does the configuration allow a tap for 'port'? */
bool
roce_port_may_have_tap(const struct port *port)
{
    const struct roce_uplink *uplink = roce_uplinks_find(port->bridge);

    return uplink && !uplink->reason && port->path.up
           && !roce_options_check_port(&port->options);
}

/* May 's' hold the tap of its port? */
bool
roce_port_trusts(const struct session *s)
{
    return s->roce && !s->dead && session_is_trusted_vm(s);
}

/* Tells the path rules whether 'port' can take roce.  Returns true if that, or
 * the reason, has changed. */
bool
roce_port_describe(struct port *port)
{
    const struct roce_uplink *uplink = roce_uplinks_find(port->bridge);
    struct roce_port *roce = &port->roce;
    char problem[sizeof roce->problem] = "";

    if (uplink && uplink->reason) {
        snprintf(problem, sizeof problem, "uplink %s is down: %s",
                 uplink->name, uplink->reason);
        text_trim(problem);
    } else if (uplink) {
        const struct tap *tap = taps_lookup(port->ticket_id);
        const char *why = roce_options_check_port(&port->options);

        why = why ? why : check_sessions(port);
        why = why || !tap ? why : tap->problem;
        text_copy(problem, why ? why : "", sizeof problem);
    }

    bool changed = strcmp(problem, roce->problem) != 0;
    text_copy(roce->problem, problem, sizeof roce->problem);
    text_copy(roce->uplink, uplink ? uplink->name : "", sizeof roce->uplink);
    port->path.roce_uplink = uplink ? roce->uplink : NULL;
    port->path.no_roce = problem[0] ? roce->problem : NULL;
    roce->mtu = uplink && !problem[0] ? uplink->options.mtu : 0;
    return changed;
}

/* Returns the MTU with which the VM that another host has on 'port' takes path
 * roce, or 0 if it does not. */
uint16_t
roce_port_get_arriving_mtu(const struct port *port)
{
    const struct remote_port *there = remote_port_lookup(port->bridge,
                                                         port->name);

    return there && path_admits_natives(registry_get_view(), &port->path)
           ? there->roce_mtu : 0;
}

/* Counters. */

const char *
roce_port_counter_name(size_t i)
{
    return counter_names[i];
}

/* Adds the growth from '*seen' to 'value' to '*sum', which fits in JSON. */
static void
add_growth(uint64_t *sum, uint64_t *seen, uint64_t value)
{
    if (value > *seen) {
        *sum += MIN(value - *seen, INT64_MAX - *sum);
        *seen = value;
    }
}

static void
sample_session(const struct session *s)
{
    for (int i = 0; s->roce && s->counters && i < N_ROCE_COUNTERS; i++) {
        add_growth(&s->port->roce.counters[i], &s->roce->seen[i],
                   atomic_load_explicit(&counters_roce(s->counters)[i],
                                        memory_order_relaxed));
    }
}

/* Brings the counters of 'port' up to date. */
void
roce_port_sample(struct port *port)
{
    const struct tap *tap = taps_lookup(port->ticket_id);
    struct roce_port *roce = &port->roce;
    const struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        sample_session(s);
    }
    if (tap && tap->fd >= 0) {
        if (roce->seen_ifindex != tap->ifindex) {
            roce->seen_ifindex = tap->ifindex;
            roce->seen_drops = 0;
        }
        add_growth(&roce->counters[TAP_DROPS], &roce->seen_drops,
                   tap_device_count_drops(tap->name));
    }
}

/* Keeps the counts of 's', which ends, and frees its 'roce'. */
void
roce_port_session_gone(struct session *s)
{
    sample_session(s);
    free(s->roce->ranges);
    free(s->roce);
    s->roce = NULL;
}
