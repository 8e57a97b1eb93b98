/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/remote-hosts.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster-rows.h"
#include "agent/cluster/remote-uplinks.h"
#include "agent/config/host-config.h"
#include "common/gateway-keys.h"
#include "common/host-digest.h"
#include "common/release-age.h"
#include "common/host-names.h"
#include "hash.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "sset.h"
#include "util.h"

static struct hmap hosts = HMAP_INITIALIZER(&hosts);
static char *encap_clash;       /* Who else has our address, or NULL. */
static uint32_t digest;         /* See common/host-digest.h. */
static enum host_drain own_drain;

struct remote_host *
remote_host_lookup(const char *name)
{
    struct remote_host *host;

    HMAP_FOR_EACH_WITH_HASH (host, node, hash_string(name, 0), &hosts) {
        if (!strcmp(host->name, name)) {
            return host;
        }
    }
    return NULL;
}

const struct hmap *
remote_hosts_get_all(void)
{
    return &hosts;
}

uint32_t
remote_hosts_get_digest(void)
{
    return digest;
}

static void
remote_host_destroy(struct remote_host *host)
{
    hmap_remove(&hosts, &host->node);
    free(host->name);
    free(host->encap_ip);
    free(host->instance);
    free(host->unreachable);
    remote_uplinks_clear(host);
    free(host);
}

static void
forget_summary(void)
{
    free(encap_clash);
    encap_clash = NULL;
    digest = 0;
}

void
remote_hosts_clear(void)
{
    struct remote_host *host;

    HMAP_FOR_EACH_SAFE (host, node, &hosts) {
        remote_host_destroy(host);
    }
    forget_summary();
}

/* Returns a sentence about another host with our address, or NULL. */
const char *
remote_hosts_get_clash(void)
{
    return encap_clash;
}

/* Looks whether 'row', another host's, says the address of 'own'. */
static void
check_encap(const struct pvrec_host *row, const struct pvrec_host *own)
{
    if (own && own->encap_ip[0] && !strcmp(row->encap_ip, own->encap_ip)
        && row->encap_port == own->encap_port) {
        free(encap_clash);
        encap_clash = xasprintf(
            "host %s has the same pvrdma-encap-ip %s and port as this one, "
            "%s: correct the wrong one (ovs-vsctl set Open_vSwitch . "
            "external_ids:pvrdma-encap-ip=ADDRESS), or delete the one that "
            "is gone (pvrdma-ctl host-del NAME)", row->name, row->encap_ip,
            own->name);
    }
}

/* Returns true if the host is new, or has changed its drain. */
static bool
read_host(const struct pvrec_host *row)
{
    struct remote_host *host = remote_host_lookup(row->name);
    uint16_t port = row->encap_port ? row->encap_port : HOST_CONFIG_DATA_PORT;
    bool matters = !host || host->drained != row->drain;

    if (!host) {
        host = xzalloc(sizeof *host);
        host->name = xstrdup(row->name);
        hmap_insert(&hosts, &host->node, hash_string(host->name, 0));
    }
    remote_uplinks_clear(host);
    free(host->encap_ip);
    free(host->instance);
    host->encap_ip = xstrdup(row->encap_ip);
    host->data_port = port;
    host->control_port = smap_get_int(&row->features, "control-port",
                                      port + 1);
    host->instance = xstrdup(row->instance);
    host->drained = row->drain;
    host->is_outdated = release_is_outdated(row->version);
    host->hca = remote_uplinks_has_word(
        smap_get_def(&row->features, "paths", ""), "hca");
    host->path = (struct path_host) {
        .name = host->name,
        .unreachable = row->encap_ip[0]
                       ? NULL : "it has no external_ids:pvrdma-encap-ip",
    };
    return matters;
}

static enum host_drain
read_own_drain(const struct pvrec_host *own)
{
    return !own || !own->drain ? HOST_DRAIN_NO
           : smap_get_bool(&own->external_ids, GATEWAY_DRAIN_ENDS_TRAFFIC,
                           false)
           ? HOST_DRAIN_ENDS_TRAFFIC : HOST_DRAIN_KEEPS_TRAFFIC;
}

/* Reads all, with their uplinks, as the host 'own_name'.  Adds those to
 * 'claimants' whose claims count differently now. */
void
remote_hosts_read(struct ovsdb_idl *idl, const char *own_name,
                  const char *instance, struct sset *claimants)
{
    const struct pvrec_host *own = cluster_rows_find_host(idl, own_name);
    struct sset present = SSET_INITIALIZER(&present);
    const struct pvrec_host *row;
    struct remote_host *host;

    forget_summary();
    host_names_clear();
    PVREC_HOST_FOR_EACH (row, idl) {
        host_names_add(row->name, row->hostname);
        digest += host_digest_term(row->name, row->encap_ip);
        if (!strcmp(row->name, own_name) || !strcmp(row->instance, instance)) {
            continue;           /* The second is what it was called. */
        }
        check_encap(row, own);
        sset_add(&present, row->name);
        if (read_host(row)) {
            sset_add(claimants, row->name);
        }
    }
    HMAP_FOR_EACH_SAFE (host, node, &hosts) {
        if (!sset_contains(&present, host->name)) {
            sset_add(claimants, host->name);
            remote_host_destroy(host);
        }
    }
    if (own_drain != read_own_drain(own)) {
        own_drain = read_own_drain(own);
        sset_add(claimants, own_name);
    }
    remote_uplinks_read(idl);
    sset_destroy(&present);
}

/* As the database last had it. */
enum host_drain
remote_hosts_get_own_drain(void)
{
    return own_drain;
}
