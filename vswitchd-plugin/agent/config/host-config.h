/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_HOST_CONFIG_H
#define AGENT_HOST_CONFIG_H 1

/* What this host is in the cluster.
 * =================================
 *
 * Read from the table Open_vSwitch, where OVN's users look for such things:
 *
 *     external_ids:system-id             name; default: the host name; cut to
 *                                        HOST_CONFIG_NAME_MAX
 *     external_ids:pvrdma-remote         the Pvrdma database, several remotes
 *                                        with commas between; default: this
 *                                        host's ovsdb-server
 *     external_ids:pvrdma-encap-ip       where other hosts reach this one;
 *                                        without it no other host does
 *     external_ids:pvrdma-encap-port     default 7471: data streams; the next
 *                                        one: control connections
 *     external_ids:pvrdma-monitor-all    "true": see all switches, not only
 *                                        those of this host
 *
 * common/host-keys.h has the settings for keys.
 *
 * Place: ovs-view.c fills it, cluster.c and agent/peer/peers.c act. */

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/setting.h"

#define HOST_CONFIG_DATA_PORT 7471
#define HOST_CONFIG_NAME_MAX 64 /* Bytes: those of Linux, and the common names
                                 * of certificates, are no longer. */

struct ovsrec_open_vswitch;

#define HOST_CONFIG_STREAM_PORTS "7500-7755"

struct host_config {
    char *name;                 /* Never NULL once filled. */
    char *hostname;
    char *remote;
    bool has_remote;            /* Is 'remote' given, not the default? */
    bool has_encap;
    struct in6_addr encap_ip;   /* IPv4 as ::ffff:a.b.c.d. */
    char *encap_ip_string;      /* As configured; NULL: none. */
    uint16_t encap_port;
    enum setting_choice direct_streams;
    uint16_t first_stream_port; /* The range for their listeners. */
    uint16_t last_stream_port;
    bool monitor_all;
    char *problem;              /* A sentence about a mistake, or NULL. */

    /* Files; all three or none. */
    char *private_key;
    char *certificate;
    char *ca_cert;
};

void host_config_init(struct host_config *,
                      const struct ovsrec_open_vswitch *,
                      const char *default_remote);
void host_config_uninit(struct host_config *);
bool host_config_has_own_database(void);
bool host_config_equal(const struct host_config *,
                       const struct host_config *);

#endif /* agent/config/host-config.h */
