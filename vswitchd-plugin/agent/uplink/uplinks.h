/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UPLINKS_H
#define AGENT_UPLINKS_H 1

/* The uplinks of this host: its ports of type "hca".
 * ==================================================
 *
 * Each gives one port of an RDMA device to a switch.  Of several of one switch
 * that are up, the one with the highest priority is active, and the others
 * stand by; of equals the name decides.
 *
 * The state is looked at some times a second, and at once when the kernel
 * says that a device came or went.
 *
 * Place: main loop of ovs-pvrdmad.c; registry.c puts the uplinks into
 * what paths are decided by, agent/cluster/cluster-rows.c into the database,
 * agent/channel/far-channel.c takes the active one for a channel.
 *
 * Life cycle: uplinks_init() once, uplinks_configure() for each change of the
 * database, uplinks_run() and uplinks_wait() in each round, uplinks_destroy().
 *
 * Thread-safety: none needed, one thread. */

#include <stdbool.h>
#include <stddef.h>

#include "agent/path/path.h"
#include "agent/uplink/hca-state.h"
#include "common/uplink-options.h"

struct json;
struct shash;
struct smap;

/* What the database wants one uplink to be. */
struct uplink_config {
    char *name;
    char *bridge;
    char *problem;              /* Why it cannot be up, or NULL. */
    struct smap *options;       /* As they stand, not validated. */
    const char *options_error;  /* Why they are not the latest, or NULL. */
};

struct uplink {
    char *name;
    char *bridge;

    /* Configuration. */
    bool configured;            /* Are 'options' good? */
    struct uplink_options options;      /* The last good ones. */
    bool finds_device;          /* Is options:device left out? */
    char *config_error;         /* Why the latest ones are not in force. */
    char *problem;              /* Why the database has it down, or NULL. */
    char *conflict;             /* Whose device it has, or NULL. */

    /* State. */
    struct hca_state state;
    bool up;
    char *reason;               /* Why it is down, or NULL. */
    long long int since;        /* time_msec() of this state. */
    uint64_t tx_bytes, rx_bytes;        /* Payload: report/usage.h. */
};

void uplinks_init(void);
void uplinks_destroy(void);
void uplinks_configure(const struct shash *configs);
bool uplinks_run(void);
void uplinks_wait(void);

const struct path_uplink *uplinks_get_paths(size_t *n);
const struct uplink *uplinks_get_active(const char *bridge);
const struct uplink *uplinks_get(size_t i);
size_t uplinks_count(void);
uint32_t uplink_get_digest(const struct uplink *);
enum hca_fabric uplink_get_fabric(const struct uplink *);

void uplinks_report(struct json *array,
                    void (*put_usage)(const struct uplink *, struct json *));
void uplinks_report_status(struct json *,
                           uint64_t (*get_pinned)(const struct uplink *));

void uplink_configs_clear(struct shash *configs);

#endif /* agent/uplink/uplinks.h */
