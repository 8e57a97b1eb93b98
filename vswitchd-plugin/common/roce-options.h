/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_ROCE_OPTIONS_H
#define COMMON_ROCE_OPTIONS_H 1

/* Options of an uplink of type "roce".
 * ====================================
 *
 * A central definition has the same options, and "type=roce" among them.  An
 * agent without path roce refuses that key, and so says what it lacks.
 *
 * Place: the switch, the agent and pvrdma-ctl.
 *
 * Thread-safety: pure functions. */

#include <stdint.h>

struct port_options;
struct smap;

#define ROCE_TYPE "roce"

/* The key of external_ids that marks the Interface of a tap. */
#define ROCE_TAP_MARK "pvrdma-tap"

struct roce_options {
    uint16_t mtu;               /* The largest IP packet, in bytes. */
    uint8_t traffic_class;      /* For QPs and datagrams that set none. */
    uint8_t service_level;      /* For QPs and datagrams that set none. */
    uint8_t ack_timeout;        /* The least in a REQ: 4.096 us << this. */
    uint32_t queue_length;      /* Frames that may wait in a tap. */
    bool ecn;                   /* VMs take part in congestion control. */
    bool offload;               /* UDP segmentation offload is wanted. */
};

char *roce_options_parse(const char *uplink, const struct smap *,
                         struct roce_options *);
bool roce_options_are_defined(const struct smap *definition);
char *roce_options_check_definition(const char *uplink,
                                    const struct smap *definition);
const char *roce_options_check_port(const struct port_options *);

#endif /* common/roce-options.h */
