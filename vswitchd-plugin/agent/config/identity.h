/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_IDENTITY_H
#define AGENT_IDENTITY_H 1

/* Who a port is: MAC, device GUID and GIDs.
 * =========================================
 *
 * All of it follows from the configuration, the same on every host: the MAC
 * is options:mac, else the companion's, else 02: and 40 bits of a hash of
 * switch and port name; the GUID is the MAC's EUI-64; GID 0 is fe80:: and
 * that GUID, the others are options:ip in the order given.
 *
 * Place: agent/port/port.c.  Pure. */

#include <stddef.h>
#include <stdint.h>

#include "common/port-options.h"
#include "wire/port-msg.h"

struct identity {
    struct eth_addr mac;
    uint8_t guid[8];            /* Network order. */
    uint8_t gids[PORT_MSG_MAX_GIDS][16];
    size_t n_gids;
    enum port_gid_type gid_type;
};

void identity_init(struct identity *, const char *bridge, const char *port,
                   const struct port_options *,
                   const struct eth_addr *companion_mac);
void identity_sort_gids(struct port_msg_peer_gids *);

#endif /* agent/config/identity.h */
