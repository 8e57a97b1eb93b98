/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/gateways.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-ports.h"
#include "agent/gateway/gateway-routes.h"
#include "agent/peer/far-json.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "dirs.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_gateways);

#define FILE_VERSION 1
#define MAX_VLAN 4095
#define RESTART_MS 1000         /* Between two starts of a process. */

/* A gateway without links waits so long for its VM to reconnect.  If the VM is
 * elsewhere, it waits only for its last messages to get there. */
#define IDLE_MS 60000
#define DESERTED_MS 3000

static struct hmap gateways = HMAP_INITIALIZER(&gateways);
static long long int due = LLONG_MAX;   /* Of gateways_run(). */
static uint64_t seqno;                  /* The registry's, at the last run. */

static void
run_soon(void)
{
    due = 0;
}

static struct gateway *
create(const char *name, const char *vm, const char *bridge, uint16_t vlan,
       bool is_relayed)
{
    struct gateway *g = xmalloc(sizeof *g);

    *g = (struct gateway) {
        .name = xstrdup(name), .vm = xstrdup(vm), .bridge = xstrdup(bridge),
        .vlan = vlan, .is_relayed = is_relayed, .idle_since = time_msec(),
    };
    gateway_process_init(&g->process, g->name, run_soon);
    hmap_insert(&gateways, &g->node, hash_string(vm, 0));
    return g;
}

static void
add_port(struct gateway *g)
{
    struct port_config config = {
        .name = g->name, .bridge = g->bridge, .vlan = g->vlan,
        .options = SMAP_CONST1(&config.options, "trust",
                               g->is_relayed ? "none" : "host"),
        .policy.restricted = true,
    };

    sset_init(&config.policy.allowed_peers);
    sset_add(&config.policy.allowed_peers, g->vm);
    g->port = registry_add_gateway(&config, g->vm);
    sset_destroy(&config.policy.allowed_peers);
}

/* The file for the next agent. */

static char *
make_path(const char *name)
{
    return xasprintf("%s/"GATEWAY_FILE_PREFIX"%s.json", ovs_rundir(), name);
}

static void
save(const struct gateway *g)
{
    struct json *json = json_object_create();

    far_put_number(json, "version", FILE_VERSION);
    json_object_put_string(json, "name", g->name);
    json_object_put_string(json, "port", g->vm);
    json_object_put_string(json, "switch", g->bridge);
    far_put_number(json, "vlan", g->vlan);
    json_object_put(json, "relayed", json_boolean_create(g->is_relayed));

    char *path = make_path(g->name), *text = json_to_string(json, 0);
    unlink(path);

    FILE *file = fopen(path, "wxe");
    if (!file || (fputs(text, file) < 0) + (fclose(file) != 0)) {
        VLOG_WARN("%s: %s; the VM of %s will reconnect to its arrays after "
                  "this agent's restart", path, ovs_strerror(errno), g->vm);
    }
    free(text);
    free(path);
    json_destroy(json);
}

static void
load(const struct json *json)
{
    const char *name = far_get_name(json, "name");
    const char *vm = far_get_name(json, "port");
    const char *bridge = far_get_name(json, "switch");
    uint32_t version = 0, vlan = 0;

    if (name && vm && bridge && !strchr(name, '/') && !registry_lookup(name)
        && far_get_number(json, "version", FILE_VERSION, &version)
        && far_get_number(json, "vlan", MAX_VLAN, &vlan)) {
        struct gateway *g = create(name, vm, bridge, vlan,
                                   far_get_bool(json, "relayed"));

        gateway_process_adopt(&g->process);
        add_port(g);
    }
}

/* Takes over the gateways of an earlier agent, in the first call.  Must
 * precede registry_update(), which removes the sockets of unknown ports. */
void
gateways_adopt(void)
{
    static bool is_done;
    char *pattern = make_path("*");
    glob_t files;

    if (!is_done && !glob(pattern, 0, NULL, &files)) {
        for (size_t i = 0; i < files.gl_pathc; i++) {
            struct json *json = json_from_file(files.gl_pathv[i]);

            if (json->type == JSON_OBJECT) {
                load(json);
            }
            json_destroy(json);
        }
        globfree(&files);
    }
    is_done = true;
    free(pattern);
}

/* Running. */

/* Returns the port of the VM of 'g', if this host has it. */
static struct port *
find_vm(const struct gateway *g)
{
    struct port *vm = registry_lookup(g->vm);

    return vm && gateways_find(vm) == g ? vm : NULL;
}

/* The VM's own sessions and its gateway share max-pinned.  Returns what the
 * gateway may have. */
static uint64_t
share_pins(const struct gateway *g)
{
    struct port *vm = find_vm(g);
    const struct session *s = NULL;

    if (!vm) {
        return 0;
    }

    uint64_t left = vm->options.max_pinned;
    vm->pins.lent = g->process.status->pinned;
    pins_set_limit(&vm->pins, left);
    LIST_FOR_EACH (s, node, &vm->sessions) {
        left -= MIN(left, pins_get_bytes(s));
    }
    return left;
}

/* A process keeps its routes while this agent does not know the VM's port, or
 * has yet to read the database. */
static void
configure(struct gateway *g)
{
    static struct gateway_config config = { .version = GATEWAY_MSG_VERSION };
    const struct remote_port *remote = remote_port_lookup(g->bridge, g->vm);
    const struct port *local = registry_lookup(g->vm);
    bool is_early = !g->process.pid && registry_is_resuming()
                    && cluster_is_awaited();

    config.max_pinned = share_pins(g);
    if (!is_early && (local || remote)) {
        memcpy(config.gid, g->port->id.gids[0], sizeof config.gid);
        gateway_routes_fill(&config, remote ? &remote->path : &local->path,
                            &g->port->path);
        gateway_process_configure(&g->process, &config);
    }
}

/* With 'ends', the port goes, and the process with it. */
static void
destroy(struct gateway *g, bool ends)
{
    hmap_remove(&gateways, &g->node);
    if (ends && g->port) {
        char *path = make_path(g->name);

        unlink(path);
        unlink(g->process.path);
        registry_remove_gateway(g->port);
        free(path);
    }
    gateway_process_uninit(&g->process);
    free(g->name);
    free(g->vm);
    free(g->bridge);
    free(g);
}

static void
start_if_asked(struct gateway *g)
{
    if (!g->is_asked || g->process.socket.fd >= 0) {
        g->is_asked = false;
    } else if (time_msec() < g->start_after) {
        due = MIN(due, g->start_after);
    } else {
        g->is_asked = false;
        g->start_after = time_msec() + RESTART_MS;
        gateway_process_start(&g->process, g->vm);
    }
}

/* Returns when 'g' is to end.  A process that has not reported may have links.
 */
static long long int
update_expiry(struct gateway *g)
{
    const struct gateway_process *p = &g->process;
    const struct port *vm = find_vm(g);

    if (p->status->n_links || (p->socket.fd >= 0 && !p->has_reported)) {
        g->idle_since = LLONG_MAX;
        return LLONG_MAX;
    }
    g->idle_since = MIN(g->idle_since, time_msec());
    return g->idle_since + (vm && vm->path.up ? IDLE_MS : DESERTED_MS);
}

/* Returns true if a gateway has begun to take requests. */
bool
gateways_run(void)
{
    struct gateway *g = NULL;
    bool has_begun = false;

    if (time_msec() < due && seqno == registry_get_seqno()) {
        return false;
    }
    due = LLONG_MAX;
    HMAP_FOR_EACH_SAFE (g, node, &gateways) {
        if (!g->port) {
            save(g);
            add_port(g);
            registry_refresh();
        }
        start_if_asked(g);
        configure(g);
        has_begun |= g->process.status->listens && !g->listened;
        g->listened = g->process.status->listens;

        long long int expiry = update_expiry(g);
        if (time_msec() >= expiry) {
            destroy(g, true);
        } else {
            due = MIN(due, expiry);
        }
    }
    seqno = registry_get_seqno();
    return has_begun;
}

void
gateways_wait(void)
{
    if (!hmap_is_empty(&gateways)) {
        poll_timer_wait_until(seqno == registry_get_seqno() ? due : 0);
    }
}

void
gateways_destroy(bool end_all)
{
    struct gateway *g = NULL;

    HMAP_FOR_EACH_SAFE (g, node, &gateways) {
        destroy(g, end_all);
    }
}

/* Returns the GID of the gateway of 'vm', or NULL while that starts. */
const uint8_t *
gateways_ask(const struct port *vm)
{
    struct gateway *g = CONST_CAST(struct gateway *, gateways_find(vm));

    if (!g) {
        uint32_t hash = hash_string(vm->path.host->name, vm->vlan);
        char *name = xasprintf(
            "%.40s-nvme-%08"PRIx32, vm->name,
            hash_string(vm->name, hash_string(vm->bridge, hash)));

        g = registry_lookup(name) ? NULL
            : create(name, vm->name, vm->bridge, vm->vlan,
                     vm->options.trust_none);
        free(name);
        if (!g) {
            return NULL;
        }
    }
    g->idle_since = MAX(g->idle_since, time_msec());
    if (g->process.status->listens) {
        configure(g);
        return g->port->id.gids[0];
    }
    if (!g->is_asked && g->process.socket.fd < 0) {
        g->is_asked = true;
        run_soon();
    }
    return NULL;
}

/* Returns the gateway of this host that has 'port' or serves it, or NULL. */
const struct gateway *
gateways_find(const struct port *port)
{
    const char *vm = port->gateway_for ? port->gateway_for : port->name;
    const struct gateway *g = NULL;

    HMAP_FOR_EACH_WITH_HASH (g, node, hash_string(vm, 0), &gateways) {
        if (!strcmp(g->vm, vm) && !strcmp(g->bridge, port->bridge)
            && g->vlan == port->vlan) {
            return g;
        }
    }
    return NULL;
}

/* Returns the link of the QP 'qpn' of 'port', if that is a gateway's. */
const struct gateway_link *
gateways_find_link(const struct port *port, uint32_t qpn)
{
    const struct gateway *g = port->gateway_for ? gateways_find(port) : NULL;

    for (uint32_t i = 0; g && i < g->process.status->n_links; i++) {
        if (g->process.status->links[i].qpn == qpn) {
            return &g->process.status->links[i];
        }
    }
    return NULL;
}
