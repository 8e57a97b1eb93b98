/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_ROCE_PORT_H
#define AGENT_PORT_ROCE_PORT_H 1

/* What ports and sessions have of path roce.
 * ==========================================
 *
 * Decides whether a port may have a tap, and keeps the path's counters.
 *
 * Place: port.c and agent/channel/roce-channel.c; agent/report/ reads it.
 *
 * Trust: a tap goes only to a session that agent/config/vm-user.h vouches
 * for.  The counters are the device's claims, except for the tap's drops. */

#include <stddef.h>
#include <stdint.h>

#include "wire/port-msg-roce.h"

struct port;
struct session;

/* Those of enum counters_roce, and the drops of the tap's queue. */
#define ROCE_PORT_N_COUNTERS 22

struct roce_port {
    char uplink[PORT_MSG_NAME_SIZE];    /* For 'path.roce_uplink'. */
    char problem[192];          /* For 'path.no_roce'. */
    uint16_t mtu;               /* 0: it cannot take the path, even if up. */
    long long int keep_until;   /* Its tap awaits a device until then. */
    uint64_t counters[ROCE_PORT_N_COUNTERS];    /* They never decrease. */
    uint64_t seen_drops;        /* The tap's own count, when last read. */
    unsigned int seen_ifindex;  /* That tap. */
    uint8_t refused_gid[16];    /* The sender that was refused last. */
    long long int refused_at;   /* The time_msec() of that; 0: none was. */
};

/* Of a VM's session whose HELLO had PORT_HELLO_ROCE. */
struct roce_session {
    bool ready;                 /* It has been sent its attributes. */
    bool brought_tap;           /* It has a tap of an earlier agent. */
    bool will_resume;           /* Its ticket for that tap is still to come. */
    bool told;                  /* It has been sent a ROCE_LINK. */
    long long int next_offer;   /* It gets no new channel before then. */
    struct port_msg_roce_link link;     /* As last sent, without ranges. */
    struct port_gid_range *ranges;      /* As last sent, or NULL. */
    uint64_t seen[ROCE_PORT_N_COUNTERS];        /* Already in the port's. */
};

bool roce_port_may_have_tap(const struct port *);
bool roce_port_trusts(const struct session *);
bool roce_port_describe(struct port *);
uint16_t roce_port_get_arriving_mtu(const struct port *);

void roce_port_sample(struct port *);
const char *roce_port_counter_name(size_t i);
void roce_port_session_gone(struct session *);

#endif /* agent/port/roce-port.h */
