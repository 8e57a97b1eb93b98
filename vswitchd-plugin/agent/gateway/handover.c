/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/handover.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-ports.h"
#include "agent/gateway/gateway-files.h"
#include "agent/gateway/gateway-rows.h"
#include "agent/gateway/gateways.h"
#include "agent/path/array-sources.h"
#include "agent/peer/peers.h"
#include "agent/port/registry.h"
#include "agent/util/history.h"
#include "common/appctl.h"
#include "common/gateway-keys.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "unixctl.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_handover);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(20, 60);

/* Nothing tells that another host answers again. */
#define LOOK_MS 1000

/* Of one VM.  The work of a plan grows with the cube of their number. */
#define MAX_PATHS 256

/* A VM of this host with a gateway that retires. */
struct handover {
    struct handover_step step;
    char *saved;                /* The step as its file has it, or NULL. */
    struct handover_path *paths;        /* Gathered by the present run. */
    size_t n_paths;
    bool has_more;              /* The VM has more than MAX_PATHS. */
};

static struct shash handovers = SHASH_INITIALIZER(&handovers);  /* By port. */
static uint64_t seqno;                  /* The gateways', at the last run. */
static long long int due = LLONG_MAX;   /* Of the next run, at the latest. */

/* Gathering. */

static void
begin(const struct port *vm)
{
    if (vm && vm->path.up && !shash_find(&handovers, vm->name)) {
        struct handover *h = xzalloc(sizeof *h);

        h->saved = gateway_files_load_step(vm->name, &h->step);
        shash_add(&handovers, vm->name, h);
    }
}

/* Sets the 'way' and the 'uplink' of 'p'. */
static void
find_way(const struct port *vm, struct handover_path *p)
{
    const uint8_t *array = p->path.array.s6_addr;
    struct array_sources sources;
    struct path_decision d;

    path_decide(registry_get_view(), &vm->path, array, PORT_QP_RC, &d);
    p->way = HANDOVER_NO_GATEWAY;
    p->uplink = NULL;
    if (d.by_gateway) {
        array_sources_find(registry_get_view(), &vm->path, array, &sources);
        p->way = array_source_has_route(sources.all) ? HANDOVER_ROUTED
                                                     : HANDOVER_NO_ROUTE;
        p->uplink = sources.all[0].uplink->name;
    }
}

/* Adds the 'n' 'paths' of 'gateway' to the handover of 'vm'.  Frees them. */
static void
add_paths(const struct port *vm, struct handover_path gateway,
          struct gateway_path *paths, size_t n)
{
    struct handover *h = shash_find_data(&handovers, vm->name);

    h->has_more = h->has_more || n > MAX_PATHS - h->n_paths;
    n = MIN(n, MAX_PATHS - h->n_paths);
    h->paths = xrealloc(h->paths, (h->n_paths + n + 1) * sizeof *h->paths);
    for (size_t i = 0; i < n; i++) {
        gateway.path = paths[i];
        find_way(vm, &gateway);
        h->paths[h->n_paths++] = gateway;
    }
    free(paths);
}

/* Returns the port of this host that the gateway 'p' serves, or NULL. */
static const struct port *
find_served(const struct remote_port *p)
{
    const struct port *vm = p->gateway_for ? registry_lookup(p->gateway_for)
                                           : NULL;

    return vm && !strcmp(vm->bridge, p->bridge) && vm->vlan == p->path.vlan
           && strlen(p->name) < HANDOVER_NAME_SIZE ? vm : NULL;
}

static void
add_local(const struct port *vm, const struct gateway *g)
{
    struct handover_path one = { .retirement = g->retirement,
                                 .is_reached = true, .is_local = true };
    struct gateway_path *paths = NULL;
    size_t n = gateways_find_paths(g, &paths);

    ovs_strlcpy(one.gateway, g->name, sizeof one.gateway);
    add_paths(vm, one, paths, n);
}

static void
add_remote(const struct port *vm, const struct remote_port *p)
{
    struct handover_path one = {
        .retirement = gateways_parse_retirement(
            smap_get(&p->gateway_keys, GATEWAY_KEY_RETIRES)),
        .is_reached = cluster_is_connected()
                      && peers_is_up(p->path.host->name),
    };
    struct gateway_path *paths = NULL;
    size_t n = gateway_rows_find(p, &paths);

    ovs_strlcpy(one.gateway, p->name, sizeof one.gateway);
    add_paths(vm, one, paths, n);
}

static void
gather(void)
{
    const struct remote_port *p = NULL;
    const struct gateway *g = NULL;

    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        begin(g->retirement ? gateways_find_vm(g) : NULL);
    }
    HMAP_FOR_EACH (p, node, remote_ports_get_gateways()) {
        begin(p->gateway_for && smap_get(&p->gateway_keys, GATEWAY_KEY_RETIRES)
              ? find_served(p) : NULL);
    }
    if (shash_is_empty(&handovers)) {
        return;
    }
    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        if (gateways_find_vm(g) && shash_find(&handovers, g->vm)) {
            add_local(gateways_find_vm(g), g);
        }
    }
    HMAP_FOR_EACH (p, node, remote_ports_get_gateways()) {
        if (find_served(p) && shash_find(&handovers, p->gateway_for)) {
            add_remote(find_served(p), p);
        }
    }
}

/* Deciding. */

static char *
describe(enum handover_verdict verdict, const struct in6_addr *array)
{
    char text[INET6_ADDRSTRLEN];

    value_format_ip(array, text);
    switch (verdict) {
    case HANDOVER_ENDING:
        return xasprintf("the path to %s ends when the array has answered "
                         "its open writes", text);
    case HANDOVER_AWAITING:
        return xasprintf("the guest has yet to reconnect to %s; no further "
                         "path ends before that, unless the command is "
                         "repeated with --end-traffic", text);
    case HANDOVER_SETTLING:
        return xstrdup("a path has changed in the last seconds, and the "
                       "guest's multipathd needs time to use it");
    case HANDOVER_LAST_ACCESSIBLE:
        return xasprintf("ANA makes namespaces accessible by %s that no other "
                         "one path has; let the array fail over, or repeat "
                         "the command with --end-traffic", text);
    case HANDOVER_NO_ROOM:
        return xasprintf("the path to %s would not fit into max-pinned on the "
                         "VM's host, or into its gateway's %d queues; raise "
                         "max-pinned, or connect with fewer queues", text,
                         GATEWAY_MAX_LINKS);
    case HANDOVER_LAST_PATH:
        return xasprintf("%s is the last live path of a subsystem; give the "
                         "guest another path, or repeat the command with "
                         "--end-traffic", text);
    case HANDOVER_UNKNOWN_PATH:
        return xasprintf("%s may be a last usable path, since the VM has "
                         "over %d paths; repeat the command with "
                         "--end-traffic to end one address after the other",
                         text, MAX_PATHS);
    case HANDOVER_NO_WAY_BACK:
        return xasprintf("the VM's host has no route to %s by an uplink; see "
                         "pvrdma/trace there, or repeat the command with "
                         "--end-traffic", text);
    case HANDOVER_UNREACHED:
        return xasprintf("the host with the path to %s, or the database, does "
                         "not answer; see pvrdma-ctl doctor", text);
    case HANDOVER_DONE:
    default:
        return NULL;
    }
}

static void
put_order(const struct handover_step *step, struct smap *keys)
{
    struct sset addresses = SSET_INITIALIZER(&addresses);

    for (size_t i = 0; i < step->n; i++) {
        char text[INET6_ADDRSTRLEN];

        value_format_ip(&step->paths[i].path.array, text);
        sset_add(&addresses, text);
    }
    smap_add_nocopy(keys, xasprintf(GATEWAY_KEY_END "%s",
                                    step->paths[0].gateway),
                    sset_join(&addresses, " ", ""));
    sset_destroy(&addresses);
}

/* Takes 'keys'. */
static void
publish(struct port *vm, struct smap *keys)
{
    const char *was = smap_get(&vm->gateway_keys, GATEWAY_KEY_HANDOVER);
    const char *is = smap_get(keys, GATEWAY_KEY_HANDOVER);

    if (!nullable_string_is_equal(was, is)) {
        is = is ? is : "no path is left to hand over";
        VLOG_INFO_RL(&rl, "%s: handover: %s", vm->name, is);
        history_add("port %s: handover: %s", vm->name, is);
    }
    gateways_publish(vm, keys);
}

/* Returns false if 'h' is over.  'vm' is NULL if its port is gone. */
static bool
advance(struct handover *h, struct port *vm)
{
    struct smap keys = SMAP_INITIALIZER(&keys);
    enum handover_verdict verdict = HANDOVER_DONE;
    struct in6_addr array = IN6ADDR_ANY_INIT;

    if (vm && vm->path.moving) {
        return true;
    }
    for (size_t i = 0; h->has_more && i < h->n_paths; i++) {
        h->paths[i].path.state = GATEWAY_PATH_UNKNOWN;
    }
    if (vm && vm->path.up) {
        verdict = handover_plan(&h->step, h->paths, h->n_paths,
                                gateways_get_limit(vm), &array);
    }
    if (verdict == HANDOVER_ENDING) {
        put_order(&h->step, &keys);
    }
    if (verdict != HANDOVER_DONE) {
        smap_add_nocopy(&keys, xstrdup(GATEWAY_KEY_HANDOVER),
                        describe(verdict, &array));
    }
    if (vm) {
        publish(vm, &keys);
    }
    return verdict != HANDOVER_DONE;
}

static void
destroy(struct shash_node *node)
{
    struct handover *h = node->data;

    free(h->step.paths);
    free(h->saved);
    free(h->paths);
    free(h);
    shash_delete(&handovers, node);
}

void
handover_run(void)
{
    struct shash_node *node = NULL;

    if (time_msec() < due && seqno == gateways_get_seqno()) {
        return;
    }
    seqno = gateways_get_seqno();
    due = time_msec() + LOOK_MS;
    if (!gateways_are_known()) {
        return;
    }
    gather();
    SHASH_FOR_EACH_SAFE (node, &handovers) {
        struct handover *h = node->data;
        bool goes_on = advance(h, registry_lookup(node->name));

        h->n_paths = 0;
        h->has_more = false;
        h->step.n = goes_on ? h->step.n : 0;
        gateway_files_save_step(node->name, &h->step, &h->saved);
        if (!goes_on) {
            destroy(node);
        }
    }
    due = shash_is_empty(&handovers) ? LLONG_MAX : due;
}

void
handover_wait(void)
{
    poll_timer_wait_until(seqno == gateways_get_seqno() ? due : 0);
}

/* The command. */

static void
run_replace(struct unixctl_conn *conn, int argc, const char *argv[],
            void *aux OVS_UNUSED)
{
    enum retirement retirement = RETIRE_SAFELY;
    const struct port *only = NULL;
    char *text = NULL;

    for (int i = 1; i < argc && !text; i++) {
        if (!strcmp(argv[i], "--end-traffic")) {
            retirement = RETIRE_FORCED;
        } else {
            text = argv[i][0] == '-' || only
                   ? xasprintf("%s: unexpected %s, usage: %s %s", argv[0],
                               argv[i], argv[0], appctl_get_usage(argv[0]))
                   : registry_find(argv[i], &only);
        }
    }
    if (text) {
        unixctl_command_reply_error(conn, text);
    } else {
        text = xasprintf("gateways to be replaced: %"PRIuSIZE"; pvrdma/show "
                         "has the progress",
                         gateways_retire(only, retirement));
        appctl_reply(conn, text);
    }
    free(text);
}

void
handover_init(void)
{
    appctl_register("pvrdma/replace-gateways", NULL, 0, 2, run_replace, NULL);
}

/* The files stay. */
void
handover_destroy(void)
{
    struct shash_node *node = NULL;

    SHASH_FOR_EACH_SAFE (node, &handovers) {
        destroy(node);
    }
}
