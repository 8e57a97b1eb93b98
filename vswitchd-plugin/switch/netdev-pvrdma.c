/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "switch/netdev-pvrdma.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/escape.h"
#include "common/port-options.h"
#include "common/roce-options.h"
#include "common/state-file.h"
#include "common/uplink-device.h"
#include "common/uplink-options.h"
#include "netdev-provider.h"
#include "openvswitch/list.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/thread.h"
#include "openvswitch/vlog.h"
#include "packets.h"
#include "smap.h"
#include "switch/agent-status.h"
#include "switch/forward.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(netdev_pvrdma);

struct netdev_pvrdma {
    struct netdev up;
    struct ovs_list node;       /* In 'devices'. */

    struct ovs_mutex mutex;     /* Guards what follows. */
    struct smap config;         /* In force. */
    bool configured;
    char *config_error;         /* Why the latest one is not. */
    bool has_mac;               /* Is options:mac given? */
    struct eth_addr mac;
    enum netdev_flags flags;
    struct agent_port state;    /* Last published. */
    long long int settles_at;   /* time_msec(); LLONG_MAX once it has. */
};

/* A new port is down until the agent has seen it, and "ovs-vsctl add-port"
 * would take an error in that time for a failure. */
#define SETTLE_MS 3000

static long long int next_settle = LLONG_MAX;   /* Main thread only. */

static struct ovs_mutex devices_mutex = OVS_MUTEX_INITIALIZER;
static struct ovs_list devices OVS_GUARDED_BY(devices_mutex)
    = OVS_LIST_INITIALIZER(&devices);

static struct netdev_pvrdma *
netdev_pvrdma_cast(const struct netdev *netdev)
{
    return CONTAINER_OF(netdev, struct netdev_pvrdma, up);
}

/* Main loop. */

/* Takes a new state of 'dev' over and has it published. */
static void
refresh(struct netdev_pvrdma *dev)
{
    struct agent_port state;

    agent_status_get(netdev_get_name(&dev->up), &state);
    ovs_mutex_lock(&dev->mutex);
    bool changed = !agent_port_same_state(&state, &dev->state);
    agent_port_swap(&dev->state, &state);
    ovs_mutex_unlock(&dev->mutex);
    agent_port_uninit(&state);
    if (changed) {
        netdev_change_seq_changed(&dev->up);
    }
}

/* Has the status of the ports published again that are no longer new. */
static void
settle_devices(void)
{
    struct netdev_pvrdma *dev;

    next_settle = LLONG_MAX;
    ovs_mutex_lock(&devices_mutex);
    LIST_FOR_EACH (dev, node, &devices) {
        ovs_mutex_lock(&dev->mutex);
        if (time_msec() >= dev->settles_at) {
            dev->settles_at = LLONG_MAX;
            if (!dev->state.up) {
                netdev_change_seq_changed(&dev->up);
            }
        }
        next_settle = MIN(next_settle, dev->settles_at);
        ovs_mutex_unlock(&dev->mutex);
    }
    ovs_mutex_unlock(&devices_mutex);
}

static bool
have_devices(void)
{
    ovs_mutex_lock(&devices_mutex);
    bool have = !ovs_list_is_empty(&devices);
    ovs_mutex_unlock(&devices_mutex);
    return have;
}

static void
netdev_pvrdma_run(const struct netdev_class *class OVS_UNUSED)
{
    forward_run();
    if (time_msec() >= next_settle) {
        settle_devices();
    }
    if (agent_status_run(have_devices())) {
        struct netdev_pvrdma *dev;

        ovs_mutex_lock(&devices_mutex);
        LIST_FOR_EACH (dev, node, &devices) {
            refresh(dev);
        }
        ovs_mutex_unlock(&devices_mutex);
    }
}

static void
netdev_pvrdma_wait(const struct netdev_class *class OVS_UNUSED)
{
    forward_wait();
    if (next_settle != LLONG_MAX) {
        poll_timer_wait_until(next_settle);
    }
    agent_status_wait(have_devices());
}

/* Life cycle. */

static struct netdev *
netdev_pvrdma_alloc(void)
{
    struct netdev_pvrdma *dev = xzalloc(sizeof *dev);
    return &dev->up;
}

static int
netdev_pvrdma_construct(struct netdev *netdev)
{
    struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);

    ovs_mutex_init(&dev->mutex);
    smap_init(&dev->config);
    dev->flags = NETDEV_UP;
    dev->settles_at = time_msec() + SETTLE_MS;
    next_settle = MIN(next_settle, dev->settles_at);
    agent_status_get(netdev_get_name(netdev), &dev->state);
    ovs_mutex_lock(&devices_mutex);
    ovs_list_push_back(&devices, &dev->node);
    ovs_mutex_unlock(&devices_mutex);
    return 0;
}

static void
netdev_pvrdma_destruct(struct netdev *netdev)
{
    struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);

    ovs_mutex_lock(&devices_mutex);
    ovs_list_remove(&dev->node);
    ovs_mutex_unlock(&devices_mutex);
    agent_port_uninit(&dev->state);
    smap_destroy(&dev->config);
    free(dev->config_error);
    ovs_mutex_destroy(&dev->mutex);
}

static void
netdev_pvrdma_dealloc(struct netdev *netdev)
{
    free(netdev_pvrdma_cast(netdev));
}

/* Configuration. */

/* Keeps 'error', or NULL, as what is wrong with the options asked for.
 * Returns true if that is news. */
static bool
set_config_error(struct netdev_pvrdma *dev, const char *error)
    OVS_REQUIRES(dev->mutex)
{
    bool same = (error && dev->config_error
                 ? !strcmp(error, dev->config_error)
                 : error == dev->config_error);

    if (!same) {
        free(dev->config_error);
        dev->config_error = nullable_xstrdup(error);
    }
    return !same;
}

/* Has the agent good options for 'netdev' from before this switch started? */
static bool
agent_has_options(const struct netdev *netdev)
{
    struct json *records;

    free(state_file_read_version(STATE_FILE_OPTIONS,
                                 STATE_FILE_OPTIONS_VERSION, &records));

    const struct json *type = state_file_member(
        state_file_find_options(records, netdev_get_name(netdev)), "type",
        JSON_STRING);
    bool has = type && !strcmp(json_string(type), netdev_get_type(netdev));

    json_destroy(records);
    return has;
}

/* Puts 'args' in force unless 'error', which it takes over, is a sentence
 * about a mistake in them.  'mac': the one that they give, or NULL. */
static int
take_config(struct netdev *netdev, const struct smap *args, char *error,
            const struct eth_addr *mac, char **errp)
{
    struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);
    char *raw = error;
    bool news;
    int retval = 0;

    error = escape_string(raw, TEXT_LINE);
    free(raw);
    ovs_mutex_lock(&dev->mutex);
    news = set_config_error(dev, error);
    if (!error) {
        news = news || !dev->configured || !smap_equal(&dev->config, args);
        smap_destroy(&dev->config);
        smap_clone(&dev->config, args);
        dev->has_mac = mac != NULL;
        dev->mac = mac ? *mac : eth_addr_zero;
        dev->configured = true;
    } else if (dev->configured || agent_has_options(netdev)) {
        dev->configured = true;
    } else {
        *errp = error;
        error = NULL;
        retval = EINVAL;
    }
    ovs_mutex_unlock(&dev->mutex);

    if (error && news) {
        VLOG_WARN("%s (the last good options stay in force)", error);
    }
    if (news) {
        netdev_change_seq_changed(netdev);
    }
    free(error);
    return retval;
}

static int
netdev_pvrdma_set_config(struct netdev *netdev, const struct smap *args,
                         char **errp)
{
    struct port_options options = { .companion = NULL };
    const char *name = netdev_get_name(netdev);
    char *error = port_name_check(name);

    if (!error) {
        error = port_options_parse(name, args, &options);
    }
    int retval = take_config(netdev, args, error,
                             options.has_mac ? &options.mac : NULL, errp);
    port_options_uninit(&options);
    return retval;
}

static int
netdev_hca_set_config(struct netdev *netdev, const struct smap *args,
                      char **errp)
{
    struct uplink_options options;
    char *error = uplink_options_parse(netdev_get_name(netdev), args,
                                       &options);

    /* The agent keeps the device that it has found.  Its record of good
     * options, which it may have written a moment ago, excuses no lack of
     * one. */
    if (!error && !options.device[0]
        && !netdev_pvrdma_cast(netdev)->configured) {
        char *lack = uplink_device_find(netdev_get_name(netdev), &options);

        if (lack) {
            *errp = escape_string(lack, TEXT_LINE);
            free(lack);
            return EINVAL;
        }
    }
    return take_config(netdev, args, error, NULL, errp);
}

static int
netdev_roce_set_config(struct netdev *netdev, const struct smap *args,
                       char **errp)
{
    struct roce_options options;
    char *error = roce_options_parse(netdev_get_name(netdev), args, &options);

    return take_config(netdev, args, error, NULL, errp);
}

static int
netdev_pvrdma_get_config(const struct netdev *netdev, struct smap *args)
{
    struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);
    struct smap_node *node;

    ovs_mutex_lock(&dev->mutex);
    SMAP_FOR_EACH (node, &dev->config) {
        smap_add(args, node->key, node->value);
    }
    ovs_mutex_unlock(&dev->mutex);
    return 0;
}

/* Status. */

static int
netdev_pvrdma_get_etheraddr(const struct netdev *netdev, struct eth_addr *mac)
{
    struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);

    ovs_mutex_lock(&dev->mutex);
    *mac = !eth_addr_is_zero(dev->state.mac) ? dev->state.mac : dev->mac;
    ovs_mutex_unlock(&dev->mutex);
    return 0;
}

static int
netdev_pvrdma_get_carrier(const struct netdev *netdev, bool *carrier)
{
    struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);

    ovs_mutex_lock(&dev->mutex);
    *carrier = dev->state.up;
    ovs_mutex_unlock(&dev->mutex);
    return 0;
}

static int
netdev_pvrdma_get_status(const struct netdev *netdev, struct smap *status)
{
    struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);
    struct smap_node *node;

    ovs_mutex_lock(&dev->mutex);
    SMAP_FOR_EACH (node, &dev->state.status) {
        smap_add_nocopy(status, xstrdup(node->key),
                        escape_string(node->value, TEXT_LINE));
    }
    if (dev->config_error) {
        smap_replace(status, "config_error", dev->config_error);
    }
    ovs_mutex_unlock(&dev->mutex);
    return 0;
}

static int
netdev_pvrdma_get_stats(const struct netdev *netdev,
                        struct netdev_stats *stats)
{
    struct agent_port p;

    agent_status_get(netdev_get_name(netdev), &p);
    stats->rx_packets = smap_get_ullong(&p.statistics, "rx_messages", 0);
    stats->tx_packets = smap_get_ullong(&p.statistics, "tx_messages", 0);
    stats->rx_bytes = smap_get_ullong(&p.statistics, "rx_bytes", 0);
    stats->tx_bytes = smap_get_ullong(&p.statistics, "tx_bytes", 0);
    agent_port_uninit(&p);
    return 0;
}

static int
netdev_pvrdma_get_custom_stats(const struct netdev *netdev,
                               struct netdev_custom_stats *custom)
{
    struct agent_port p;
    struct smap_node *node;
    size_t n = 0;

    agent_status_get(netdev_get_name(netdev), &p);
    custom->counters = xcalloc(smap_count(&p.statistics) + 1,
                               sizeof *custom->counters);
    SMAP_FOR_EACH (node, &p.statistics) {
        /* Those are in get_stats(). */
        if (strncmp(node->key, "rx_", 3) && strncmp(node->key, "tx_", 3)) {
            struct netdev_custom_counter *c = &custom->counters[n++];

            ovs_strlcpy(c->name, node->key, sizeof c->name);
            c->value = smap_get_ullong(&p.statistics, node->key, 0);
        }
    }
    custom->size = n;
    agent_port_uninit(&p);
    return 0;
}

static int
netdev_pvrdma_update_flags(struct netdev *netdev, enum netdev_flags off,
                           enum netdev_flags on, enum netdev_flags *old)
{
    struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);

    ovs_mutex_lock(&dev->mutex);
    *old = dev->flags;
    dev->flags = (dev->flags & ~off) | on;
    bool changed = dev->flags != *old;
    ovs_mutex_unlock(&dev->mutex);
    if (changed) {
        netdev_change_seq_changed(netdev);
    }
    return 0;
}

/* No send and no rxq_*: control only.  And no get_mtu: what RDMA sends is not
 * what the bridge's other ports take, whose MTU would follow. */
static const struct netdev_class pvrdma_class = {
    .type = "pvrdma",
    .run = netdev_pvrdma_run,
    .wait = netdev_pvrdma_wait,
    .alloc = netdev_pvrdma_alloc,
    .construct = netdev_pvrdma_construct,
    .destruct = netdev_pvrdma_destruct,
    .dealloc = netdev_pvrdma_dealloc,
    .get_config = netdev_pvrdma_get_config,
    .set_config = netdev_pvrdma_set_config,
    .get_etheraddr = netdev_pvrdma_get_etheraddr,
    .get_carrier = netdev_pvrdma_get_carrier,
    .get_stats = netdev_pvrdma_get_stats,
    .get_custom_stats = netdev_pvrdma_get_custom_stats,
    .get_status = netdev_pvrdma_get_status,
    .update_flags = netdev_pvrdma_update_flags,
};

static const struct netdev_class hca_class = {
    .type = "hca",
    .alloc = netdev_pvrdma_alloc,
    .construct = netdev_pvrdma_construct,
    .destruct = netdev_pvrdma_destruct,
    .dealloc = netdev_pvrdma_dealloc,
    .get_config = netdev_pvrdma_get_config,
    .set_config = netdev_hca_set_config,
    .get_etheraddr = netdev_pvrdma_get_etheraddr,
    .get_carrier = netdev_pvrdma_get_carrier,
    .get_status = netdev_pvrdma_get_status,
    .update_flags = netdev_pvrdma_update_flags,
};

static const struct netdev_class roce_class = {
    .type = ROCE_TYPE,
    .alloc = netdev_pvrdma_alloc,
    .construct = netdev_pvrdma_construct,
    .destruct = netdev_pvrdma_destruct,
    .dealloc = netdev_pvrdma_dealloc,
    .get_config = netdev_pvrdma_get_config,
    .set_config = netdev_roce_set_config,
    .get_etheraddr = netdev_pvrdma_get_etheraddr,
    .get_carrier = netdev_pvrdma_get_carrier,
    .get_status = netdev_pvrdma_get_status,
    .update_flags = netdev_pvrdma_update_flags,
};

/* Is 'netdev' of one of our classes? */
bool
netdev_is_pvrdma(const struct netdev *netdev)
{
    const struct netdev_class *class = netdev_get_class(netdev);

    return class == &pvrdma_class || class == &hca_class
           || class == &roce_class;
}

/* Returns false unless 'name' is a pvrdma port.  Otherwise stores the text for
 * its Interface's "error" column in '*errorp', malloc()ed, or NULL. */
bool
netdev_pvrdma_get_error(const char *name, char **errorp)
{
    struct netdev *netdev = netdev_from_name(name);
    bool is_ours = netdev && netdev_get_class(netdev) == &pvrdma_class;

    *errorp = NULL;
    if (is_ours) {
        struct netdev_pvrdma *dev = netdev_pvrdma_cast(netdev);

        ovs_mutex_lock(&dev->mutex);
        const char *reason = smap_get(&dev->state.status, "reason");
        if (reason && !dev->state.up && dev->settles_at == LLONG_MAX) {
            char *text = escape_string(reason, TEXT_LINE);

            *errorp = xasprintf("down: %s", text);
            free(text);
        }
        ovs_mutex_unlock(&dev->mutex);
    }
    netdev_close(netdev);
    return is_ours;
}

void
netdev_pvrdma_register(void)
{
    netdev_register_provider(&pvrdma_class);
    netdev_register_provider(&hca_class);
    netdev_register_provider(&roce_class);
}
