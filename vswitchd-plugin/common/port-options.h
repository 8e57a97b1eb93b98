/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_PORT_OPTIONS_H
#define COMMON_PORT_OPTIONS_H 1

/* Options of a pvrdma port.
 * =========================
 *
 * What an operator may write into 'Interface:options' of an Interface of type
 * "pvrdma": one table of names, parsers and defaults, so that the switch (who
 * refuses a bad option in 'Interface:error') and the agent (who acts on good
 * ones) can never disagree.
 *
 * Place: called by switch/netdev-pvrdma.c and port.c.  Pure: looks at
 * its arguments alone, resolves no name and touches no file.
 *
 * Life cycle: port_options_parse() fills a structure that the caller clears
 * with port_options_uninit(), also after a failure.
 *
 * Trust: the options are the operator's; mistakes are answered with a
 * sentence that names the remedy. */

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "openvswitch/types.h"
#include "wire/doorbells.h"

struct smap;

/* GID 0 comes from the MAC, the others from 'ip'. */
#define PORT_OPTIONS_MAX_IPS 31

#define PORT_OPTIONS_MAX_LISTEN 32
#define PORT_OPTIONS_MAX_NQNS 16

enum port_ids {
    PORT_IDS_AUTO,              /* As the hardware version allows. */
    PORT_IDS_TRANSLATED,
    PORT_IDS_NAMESPACE,
    PORT_IDS_NATIVE,
};

/* For each message that recommends PORT_IDS_NATIVE. */
#define PORT_NATIVE_PRICE "a VM cannot be migrated, saved or reloaded"

struct port_options {
    /* Identity. */
    char *companion;            /* Ethernet Interface to follow, or NULL. */
    struct in6_addr companion_ip;       /* Zeros: that is the vmxnet3's. */
    int companion_prefix;       /* As value_get_prefix() has it. */
    bool has_mac;               /* Is 'mac' given? */
    struct eth_addr mac;
    bool has_router_mac;        /* Is 'router_mac' given? */
    struct eth_addr router_mac; /* Of the guest's next hop to other subnets. */
    struct in6_addr ips[PORT_OPTIONS_MAX_IPS];  /* IPv4 as ::ffff:a.b.c.d. */
    int16_t prefixes[PORT_OPTIONS_MAX_IPS];     /* Lengths; -1: not given. */
    size_t n_ips;
    bool rocev1;                /* Type of the GIDs. */
    unsigned int hw_version;    /* VM hardware version, 13 or more. */
    enum port_ids ids;

    /* The rdma_cm port numbers at which a VM hears native endpoints. */
    uint16_t native_listen[PORT_OPTIONS_MAX_LISTEN];    /* Then zeros. */
    size_t n_native_listen;

    /* For a VM's device; 0: not given. */
    enum doorbells doorbells;
    uint32_t max_pause_us;

    /* For DHCP on a VM's RDMA-only vmxnet3. */
    bool dhcp;                  /* Does the device answer? */
    bool dhcp_routes;           /* With routes to arrays? */
    ovs_be32 dhcp_address;      /* The first IPv4 address in 'ips', or 0. */
    int dhcp_prefix;            /* Its prefix length; -1: not given. */

    char *host_nqns;            /* A list of common/nqn.h, or NULL. */
    char *first_host_nqn;       /* Its first item as it was typed. */
    bool fail_fast;             /* Retry budgets run while TCP is silent. */

    /* Trust. */
    bool trust_host;            /* May hold a socket of the host's network. */
    bool trust_none;            /* Is trust=none given, not the default? */
    bool hca_trusted;           /* May open the uplink's device. */
    bool hca_off;               /* Is hca=off given, not the default? */
    char *direct_group;         /* Ports that may map each other, or NULL. */
    char *socket_owner;         /* "user[:group]", or NULL. */

    /* Limits, over all sessions of the port. */
    uint32_t max_sessions;
    uint32_t max_qp;
    uint32_t max_cq;
    uint32_t shown_max_qp;      /* These two as a device reports them. */
    uint32_t shown_max_cq;
    uint32_t max_mr;
    uint32_t max_channels;
    uint32_t calls_per_second;  /* Messages on the port socket. */
    uint64_t max_pinned;        /* Bytes. */
    uint64_t max_shm;           /* Bytes of channels' shared memory. */
    uint64_t max_rate;          /* Bits of payload a second; 0: no limit. */
};

char *port_options_parse(const char *port, const struct smap *,
                         struct port_options *);
void port_options_merge(const char *port, const struct smap *asked,
                        const struct smap *good, struct smap *merged);
void port_options_uninit(struct port_options *);

char *port_option_check(const char *port, const char *key, const char *value);
const char *port_option_name(size_t i);
const char *port_option_feature(const char *key);
const char *port_option_nearest(const char *key);

char *port_name_check(const char *name);
bool port_options_has_other_nic(const struct port_options *);
const char *port_options_get_own_tap(const struct port_options *);
const char *port_ids_name(const struct port_options *);
bool port_ids_are_translated(const struct port_options *);

#endif /* common/port-options.h */
