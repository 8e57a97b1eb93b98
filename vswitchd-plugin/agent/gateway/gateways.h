/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_GATEWAY_GATEWAYS_H
#define AGENT_GATEWAY_GATEWAYS_H 1

/* The NVMe gateways of this host.
 * ===============================
 *
 * A gateway is a process on a port of its own, which the agent adds to the
 * switch and VLAN of a VM's port.  So the VM's QPs are ordinary ones between
 * two ports, and stay connected to this host when the VM moves.
 *
 * A VM has a gateway for each uplink that leads to one of its arrays, so that
 * fabrics fail apart.  Those gateways share the VM's max-pinned and max-rate.
 *
 * Place: agent/cm/cm.c asks for a gateway at a VM's request for an array.
 *
 * Life cycle: a gateway lasts from that request until it has been without a
 * link for a while.  It *retires* when the operator has it replaced, and while
 * its host is drained and its VM is elsewhere.  It then gets no new request,
 * and ends the paths that the VM's host names (handover.h).  A file in the run
 * directory tells the next agent of its port. */

#include "agent/gateway/gateway-process.h"
#include "agent/gateway/handover-plan.h"
#include "openvswitch/hmap.h"
#include "openvswitch/token-bucket.h"

struct port;
struct smap;

/* What a gateway takes from its VM's port.  It keeps the last values that this
 * host has known. */
struct gateway_settings {
    bool is_relayed;            /* The port has trust=none. */
    bool fail_fast;
    uint64_t max_pinned;        /* Bytes, for all of its gateways here. */
    uint64_t max_rate;          /* Bits a second, likewise; 0: no limit. */
    uint32_t burst_kb;          /* As in struct policing. */
};

struct gateway {
    /* Immutable. */
    struct hmap_node node;      /* By 'vm'. */
    char *name;                 /* Of its port. */
    char *vm;                   /* The name of the port that it serves. */
    char *bridge;
    uint16_t vlan;
    char *uplink;               /* Its name. */

    struct gateway_settings settings;
    enum retirement replacement;        /* By pvrdma/replace-gateways. */
    enum retirement retirement;         /* That, or by the host's drain. */

    struct port *port;          /* NULL until gateways_run(). */
    struct gateway_process process;

    /* What other hosts are told while the VM is elsewhere. */
    struct gateway_path *paths; /* NULL: nothing. */
    size_t n_paths;
    struct token_bucket changes;        /* Of those. */

    struct gateway_probe probe;         /* Of gateways_probe(). */

    bool is_asked;              /* A request waits for a process. */
    bool awaits_arrays;         /* A new database has yet to list them. */
    bool listened;              /* At the last gateways_run(). */
    long long int start_after;  /* time_msec(), as is the next. */
    long long int idle_since;   /* LLONG_MAX while it has links. */
};

void gateways_adopt(void);
void gateways_destroy(bool end_all);
bool gateways_run(void);
void gateways_wait(void);

const uint8_t *gateways_ask(const struct port *vm, const uint8_t array[16]);
const struct gateway *gateways_probe(const struct port *vm,
                                     const struct gateway_probe *);
void gateways_end_probe(uint32_t serial);

/* Look-ups. */
const struct hmap *gateways_get_all(void);
const struct gateway *gateways_next(const struct port *vm,
                                    const struct gateway *);
#define GATEWAYS_FOR_EACH_OF(G, VM) \
    for ((G) = NULL; ((G) = gateways_next(VM, G));)

struct port *gateways_find_vm(const struct gateway *);
const struct gateway *gateways_find_owner(const struct port *);
const struct gateway_link *gateways_find_link(const struct port *,
                                              uint32_t qpn);

/* For handover.c. */
size_t gateways_find_paths(const struct gateway *, struct gateway_path **);
uint64_t gateways_get_limit(const struct port *vm);
uint64_t gateways_get_seqno(void);
bool gateways_are_known(void);
size_t gateways_retire(const struct port *only, enum retirement);
enum retirement gateways_parse_retirement(const char *);
void gateways_publish(struct port *, struct smap *keys);

#endif /* agent/gateway/gateways.h */
