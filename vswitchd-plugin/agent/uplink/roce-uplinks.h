/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UPLINK_ROCE_UPLINKS_H
#define AGENT_UPLINK_ROCE_UPLINKS_H 1

/* The uplinks of type "roce".
 * ===========================
 *
 * Such an uplink says that the Ethernet of its bridge leads to native
 * endpoints.  It has no device and carries no frame itself.
 *
 * Other hosts take each row of the table Uplink for an HCA, so these uplinks
 * are published in Host:features instead.
 *
 * Place: the main loop configures them; agent/port/roce-port.c looks them up.
 *
 * Life cycle: an uplink is valid until the next roce_uplinks_configure(). */

#include "common/roce-options.h"

struct json;
struct shash;

struct roce_uplink {
    char *name;                 /* Of its Interface. */
    char *bridge;               /* Its switch. */
    struct roce_options options;        /* Valid if it is up. */
    char *reason;               /* Why it is down, or NULL. */
    char *config_error;         /* Why the latest options are not in force. */
    long long int since;        /* time_msec() of this state. */
};

void roce_uplinks_configure(const struct shash *configs);
const struct roce_uplink *roce_uplinks_find(const char *bridge);
const struct shash *roce_uplinks_get_all(void);

void roce_uplinks_add_features(struct smap *features);
void roce_uplinks_report(struct json *array);
void roce_uplinks_report_status(struct json *object);

#endif /* agent/uplink/roce-uplinks.h */
