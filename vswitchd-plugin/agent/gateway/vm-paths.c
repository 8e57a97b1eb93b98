/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/vm-paths.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cluster/replica.h"
#include "agent/gateway/gateway-rows.h"
#include "agent/gateway/gateways.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "common/value.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_vm_paths);

/* A request repeats an earlier one if it comes within these times. */
#define MIN_RETRY_MS 1000
#define MAX_RETRY_MS (5 * 60 * 1000LL)

/* Nothing tells this module that a VM has stopped. */
#define LOOK_MS 1000

/* A request that has led to no live queue yet. */
struct request {
    char *port;
    char array[INET6_ADDRSTRLEN];
    long long int at;           /* time_msec(). */
    uint32_t attempt;           /* The same in a retransmission. */
    bool is_io;                 /* An admin queue does not answer it. */
};

static struct shash requests = SHASH_INITIALIZER(&requests);
static uint64_t seqno;                  /* The gateways', at the last run. */
static long long int due = LLONG_MAX;   /* Of the next run, at the latest. */

static char *
make_key(const char *port, const char *array)
{
    return xasprintf("%s\t%s", port, array);
}

static void
format_gid(const uint8_t gid[16], char text[INET6_ADDRSTRLEN])
{
    struct in6_addr address;

    memcpy(&address, gid, sizeof address);
    value_format_ip(&address, text);
}

/* Adds the arrays to which a gateway of this host has a live queue of 'vm'. */
static void
find_local(const struct port *vm, bool only_io, struct sset *addresses)
{
    const struct gateway *g = NULL;
    char text[INET6_ADDRSTRLEN];

    GATEWAYS_FOR_EACH_OF (g, vm) {
        for (uint32_t i = 0; i < g->process.status->n_links; i++) {
            const struct gateway_link *link = &g->process.status->links[i];

            if (link->is_live && (link->queue || !only_io)) {
                format_gid(link->route.array, text);
                sset_add(addresses, text);
            }
        }
    }
}

/* Adds the live paths of 'vm' to 'addresses'.  A gateway's rows outlast its
 * host, so a lost path counts as live only by a gateway of this one. */
void
vm_paths_find_live(const struct port *vm, struct sset *addresses)
{
    const struct remote_port *p = NULL;
    char text[INET6_ADDRSTRLEN];

    find_local(vm, true, addresses);
    HMAP_FOR_EACH_WITH_HASH (p, node, hash_string(vm->name, 0),
                             remote_ports_get_gateways()) {
        struct gateway_path *paths = NULL;
        size_t n = nullable_string_is_equal(p->gateway_for, vm->name)
                   && !strcmp(p->bridge, vm->bridge)
                   ? gateway_rows_find(p, &paths) : 0;

        for (size_t i = 0; i < n; i++) {
            value_format_ip(&paths[i].array, text);
            if (paths[i].state != GATEWAY_PATH_ADMIN
                && !sset_contains(&vm->lost_arrays, text)) {
                sset_add(addresses, text);
            }
        }
        free(paths);
    }
}

static void
announce(const struct port *vm, const char *array, const char *news)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(30, 60);

    VLOG_INFO_RL(&rl, "%s: the path to the array %s %s", vm->name, array,
                 news);
    history_add("%s: the path to the array %s %s", vm->name, array, news);
    cluster_port_changed(vm->name);
    due = 0;
    poll_immediate_wake();
}

void
vm_paths_lose(struct port *vm, const uint8_t array[16])
{
    char text[INET6_ADDRSTRLEN];

    format_gid(array, text);
    if (sset_add(&vm->lost_arrays, text)) {
        announce(vm, text, "is lost");
    }
}

static bool
is_answered(const struct port *vm, const struct request *r)
{
    struct sset live = SSET_INITIALIZER(&live);

    find_local(vm, r->is_io, &live);

    bool result = sset_contains(&live, r->array);
    sset_destroy(&live);
    return result;
}

static void
forget(struct shash_node *node)
{
    struct request *r = node->data;

    free(r->port);
    free(r);
    shash_delete(&requests, node);
}

/* The guest of 'vm' asks for a queue to 'array', which it may reach. */
void
vm_paths_note_request(const struct port *vm, const uint8_t array[16],
                      bool is_io, uint32_t attempt)
{
    struct request new = { .at = time_msec(), .attempt = attempt,
                           .is_io = is_io };

    format_gid(array, new.array);

    char *key = make_key(vm->name, new.array);
    struct request *old = shash_find_data(&requests, key);
    if (old) {
        old->is_io = old->is_io || is_io;
        if (attempt != old->attempt && new.at >= old->at + MIN_RETRY_MS) {
            vm_paths_lose(CONST_CAST(struct port *, vm), array);
        }
    } else if (!is_answered(vm, &new)) {
        new.port = xstrdup(vm->name);
        shash_add(&requests, key, xmemdup(&new, sizeof new));
    }
    free(key);
}

/* Has the VM of 'vm', which is up, stopped?  A new agent does not know yet. */
static bool
has_stopped(const struct port *vm)
{
    const struct session *s = NULL;

    LIST_FOR_EACH (s, node, &vm->sessions) {
        if (s->vm) {
            return s->vm->presence == PORT_VM_ABSENT;
        }
    }
    return !vm_session_is_awaited(vm) && !registry_is_resuming();
}

/* Does 'vm' run on this host, without a live path to 'array' from here? */
bool
vm_paths_lacks(const struct port *vm, const uint8_t array[16])
{
    struct request any = { .is_io = true };

    format_gid(array, any.array);
    return vm->path.up && !has_stopped(vm) && !is_answered(vm, &any);
}

static bool
is_array(const struct port *vm, const char *address)
{
    struct path_decision d;
    struct in6_addr gid;
    char *problem = value_parse_ip(address, &gid);

    if (problem) {
        free(problem);
        return false;
    }
    path_decide(registry_get_view(), &vm->path, gid.s6_addr, PORT_QP_RC, &d);
    return (d.native && d.native->is_nvme) || !gateways_are_known();
}

static void
review_losses(struct port *vm)
{
    const char *array = NULL;

    SSET_FOR_EACH_SAFE (array, &vm->lost_arrays) {
        char *key = make_key(vm->name, array);
        const struct request *r = shash_find_data(&requests, key);
        struct request any = { .is_io = true };

        ovs_strlcpy(any.array, array, sizeof any.array);

        bool is_back = is_answered(vm, r ? r : &any);
        if (is_back || has_stopped(vm) || !is_array(vm, array)) {
            announce(vm, array, is_back ? "is live again"
                                        : "is no longer wanted");
            sset_delete(&vm->lost_arrays, SSET_NODE_FROM_NAME(array));
        }
        free(key);
    }
}

void
vm_paths_run(void)
{
    struct shash_node *node = NULL;
    struct port *vm = NULL;

    if (seqno == gateways_get_seqno() && time_msec() < due) {
        return;
    }
    due = LLONG_MAX;
    seqno = gateways_get_seqno();
    REGISTRY_FOR_EACH_PORT (vm) {
        if (vm->path.up && !sset_is_empty(&vm->lost_arrays)) {
            review_losses(vm);
            due = time_msec() + LOOK_MS;
        }
    }
    SHASH_FOR_EACH_SAFE (node, &requests) {
        const struct request *r = node->data;

        vm = registry_lookup(r->port);
        if (!vm || time_msec() > r->at + MAX_RETRY_MS || is_answered(vm, r)
            || !vm->path.up || has_stopped(vm)) {
            forget(node);
        }
    }
}

void
vm_paths_wait(void)
{
    poll_timer_wait_until(due);
}

/* A port takes the lost paths of the host that has its VM.  In a new agent
 * that may be this host. */
void
vm_paths_read(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_port_binding *row = NULL;

    SELECTION_FOR_EACH (row, replica_select(db, REPLICA_BINDINGS, scope)) {
        struct port *vm = row->up ? registry_lookup(row->port) : NULL;

        if (vm && !strcmp(vm->bridge, row->switch_)
            && (port_stands_by(vm) || !vm->knows_lost_arrays)) {
            sset_clear(&vm->lost_arrays);
            sset_add_array(&vm->lost_arrays, row->lost_arrays,
                           row->n_lost_arrays);
            vm->knows_lost_arrays = true;
            due = row->n_lost_arrays ? 0 : due;
        }
    }
}
