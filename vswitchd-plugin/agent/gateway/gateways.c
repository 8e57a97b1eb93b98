/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/gateways.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/grace-period.h"
#include "agent/cluster/host-nqns.h"
#include "agent/cluster/last-policy.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cluster/reported-hosts.h"
#include "agent/gateway/gateway-files.h"
#include "agent/gateway/gateway-routes.h"
#include "agent/path/array-sources.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "base/clock.h"
#include "common/gateway-keys.h"
#include "hash.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

#define RESTART_MS 1000         /* Between two starts of a process. */

/* A gateway without links waits so long for its VM to reconnect.  If it gets
 * no new request, it waits only for its last messages to get to the VM. */
#define IDLE_MS 60000
#define DESERTED_MS 3000

/* dm-multipath uses a path again after multipathd's next check.  That comes
 * within 5 s by default, and within 10 s by some arrays' settings. */
#define SETTLE_MS 12000

/* A guest can change its paths at will.  The database follows so many changes
 * at once, and then one in LOOK_MS. */
#define MAX_CHANGES 100
#define LOOK_MS 250

static const char *const retirement_names[] = {
    [RETIRE_SAFELY] = "safely", [RETIRE_FORCED] = "forced",
};

static struct hmap gateways = HMAP_INITIALIZER(&gateways);
static long long int due = LLONG_MAX;   /* Of gateways_run(). */
static uint64_t registry_seqno;         /* At the last run. */
static uint64_t n_runs;

static void
run_soon(void)
{
    due = 0;
}

/* Look-ups. */

/* Contains "struct gateway"s. */
const struct hmap *
gateways_get_all(void)
{
    return &gateways;
}

static bool
are_siblings(const struct gateway *a, const struct gateway *b)
{
    return !strcmp(a->vm, b->vm) && !strcmp(a->bridge, b->bridge)
           && a->vlan == b->vlan;
}

#define SIBLING_FOR_EACH(SIBLING, G)                                        \
    HMAP_FOR_EACH_WITH_HASH (SIBLING, node, hash_string((G)->vm, 0),        \
                             &gateways)                                     \
        if (are_siblings(SIBLING, G))

/* Returns the gateway of 'vm' on this host that follows 'last', the first one
 * if that is NULL, or NULL. */
const struct gateway *
gateways_next(const struct port *vm, const struct gateway *last)
{
    const struct gateway key = { .vm = vm->name, .bridge = vm->bridge,
                                 .vlan = vm->vlan };
    const struct gateway *g = NULL;

    SIBLING_FOR_EACH (g, &key) {
        if (!last) {
            return g;
        }
        last = g == last ? NULL : last;
    }
    return NULL;
}

/* Returns the port of the VM of 'g', if this host has it. */
struct port *
gateways_find_vm(const struct gateway *g)
{
    struct port *vm = registry_lookup(g->vm);

    return vm && !strcmp(vm->bridge, g->bridge) && vm->vlan == g->vlan ? vm
                                                                       : NULL;
}

/* Returns the gateway whose own port is 'port', or NULL. */
const struct gateway *
gateways_find_owner(const struct port *port)
{
    const struct gateway *g = NULL;

    if (port->gateway_for) {
        HMAP_FOR_EACH_WITH_HASH (g, node, hash_string(port->gateway_for, 0),
                                 &gateways) {
            if (g->port == port) {
                return g;
            }
        }
    }
    return NULL;
}

/* Returns the link of the QP 'qpn' of 'port', if that is a gateway's. */
const struct gateway_link *
gateways_find_link(const struct port *port, uint32_t qpn)
{
    const struct gateway *g = gateways_find_owner(port);

    for (uint32_t i = 0; g && i < g->process.status->n_links; i++) {
        if (g->process.status->links[i].qpn == qpn) {
            return &g->process.status->links[i];
        }
    }
    return NULL;
}

/* As gateway_paths_find().  Tests give a shorter time in PVRDMA_SETTLE_MS. */
size_t
gateways_find_paths(const struct gateway *g, struct gateway_path **pathsp)
{
    const char *text = getenv("PVRDMA_SETTLE_MS");
    unsigned int settle_ms = 0;

    if (!text || !str_to_uint(text, 10, &settle_ms)) {
        settle_ms = SETTLE_MS;
    }
    return gateway_paths_find(g->process.status, clock_now_ms() - settle_ms,
                              pathsp);
}

/* The gateway's port. */

/* Makes the port of 'g', or gives it the present settings.  A limit holds for
 * what a port sends, so the gateway's port limits the VM's reads. */
static void
configure_port(struct gateway *g)
{
    const struct gateway_settings *s = &g->settings;
    struct port_config config = {
        .name = g->name, .bridge = g->bridge, .vlan = g->vlan,
        .options = SMAP_INITIALIZER(&config.options),
        .policy.restricted = true, .policing.burst_kb = s->burst_kb,
    };

    smap_add(&config.options, "trust", s->is_relayed ? "none" : "host");
    smap_add(&config.options, "hca", s->is_relayed ? "off" : "trusted");
    smap_add(&config.options, "fail-fast", s->fail_fast ? "true" : "false");
    smap_add_format(&config.options, "max-rate", "%"PRIu64, s->max_rate);
    sset_init(&config.policy.allowed_peers);
    sset_add(&config.policy.allowed_peers, g->vm);
    if (g->port) {
        registry_change_gateway(g->port, &config);
    } else {
        g->port = registry_add_gateway(&config, g->vm);
    }
    sset_destroy(&config.policy.allowed_peers);
    smap_destroy(&config.options);
}

static void
add_port(struct gateway *g)
{
    const struct gateway *other = NULL;

    configure_port(g);
    SIBLING_FOR_EACH (other, g) {
        if (other != g && other->port) {
            rate_limit_share(&g->port->limit, &other->port->limit);
            return;
        }
    }
}

/* Returns true if the settings have changed. */
static bool
follow_settings(struct gateway *g)
{
    const struct remote_port *remote = remote_port_lookup(g->bridge, g->vm);
    const struct port *vm = gateways_find_vm(g);
    struct gateway_settings *s = &g->settings, old = *s;

    if (vm) {
        *s = (struct gateway_settings) {
            .is_relayed = vm->options.trust_none,
            .fail_fast = vm->options.fail_fast,
            .max_pinned = vm->options.max_pinned, .max_rate = vm->limit.rate,
            .burst_kb = vm->policing.burst_kb ? vm->policing.burst_kb
                        : vm->companion_policing.burst_kb,
        };
    }
    s->max_rate = remote ? remote->max_rate : s->max_rate;
    return s->is_relayed != old.is_relayed || s->fail_fast != old.fail_fast
           || s->max_pinned != old.max_pinned || s->max_rate != old.max_rate
           || s->burst_kb != old.burst_kb;
}

/* Makes 'keys', which it takes, what other hosts know of 'port'. */
void
gateways_publish(struct port *port, struct smap *keys)
{
    if (!smap_equal(keys, &port->gateway_keys)) {
        hmap_swap(&keys->map, &port->gateway_keys.map);
        cluster_port_changed(port->name);
        poll_immediate_wake();
        run_soon();
    }
    smap_destroy(keys);
}

/* Brings the 'paths' of 'g' up to date. */
static void
follow_paths(struct gateway *g)
{
    const struct gateway_process *p = &g->process;
    struct gateway_path *paths = NULL;
    size_t n = remote_port_lookup(g->bridge, g->vm)
               && (p->socket.fd < 0 || p->has_reported)
               ? gateways_find_paths(g, &paths) : 0;
    bool is_new = !paths != !g->paths || n != g->n_paths;
    bool looks_again = false;

    for (size_t i = 0; i < n; i++) {
        is_new = is_new || !gateway_path_equals(&paths[i], &g->paths[i]);
        looks_again = looks_again || paths[i].state == GATEWAY_PATH_SETTLING;
    }
    if (is_new && token_bucket_withdraw(&g->changes, LOOK_MS)) {
        free(g->paths);
        g->paths = paths;
        g->n_paths = n;
        cluster_port_changed(g->vm);
        poll_immediate_wake();
    } else {
        free(paths);
        looks_again = looks_again || is_new;
    }
    if (looks_again) {
        due = MIN(due, time_msec() + LOOK_MS);
    }
}

static void
publish(struct gateway *g)
{
    struct smap keys = SMAP_INITIALIZER(&keys);

    smap_add(&keys, GATEWAY_KEY_UPLINK, g->uplink);
    if (g->retirement) {
        smap_add(&keys, GATEWAY_KEY_RETIRES, retirement_names[g->retirement]);
    }
    follow_paths(g);
    if (g->paths) {
        struct ds text = DS_EMPTY_INITIALIZER;

        for (size_t i = 0; i < g->n_paths; i++) {
            gateway_path_format(&g->paths[i], &text);
        }
        smap_add(&keys, GATEWAY_KEY_PATHS, ds_cstr(&text));
        ds_destroy(&text);
    }
    gateways_publish(g->port, &keys);
}

/* Retiring. */

/* Takes a value of GATEWAY_KEY_RETIRES, or NULL. */
enum retirement
gateways_parse_retirement(const char *text)
{
    return !text ? RETIRE_NO
           : !strcmp(text, retirement_names[RETIRE_FORCED]) ? RETIRE_FORCED
           : RETIRE_SAFELY;
}

static void
update_retirement(struct gateway *g)
{
    enum host_drain drain = remote_port_lookup(g->bridge, g->vm)
                            ? remote_hosts_get_own_drain() : HOST_DRAIN_NO;
    enum retirement by_drain = drain == HOST_DRAIN_ENDS_TRAFFIC ? RETIRE_FORCED
                               : drain ? RETIRE_SAFELY : RETIRE_NO;

    g->retirement = MAX(g->replacement, by_drain);
}

/* Has the gateways of the port 'only', or all, replaced by new processes.
 * While an earlier call's gateways are left, it concerns only those, so that
 * their successors stay.  Returns their number. */
size_t
gateways_retire(const struct port *only, enum retirement retirement)
{
    struct gateway *g = NULL;
    size_t n = 0;

    for (int is_first = 1; is_first >= 0 && !n; is_first--) {
        HMAP_FOR_EACH (g, node, &gateways) {
            if ((g->replacement || !is_first)
                && (!only || g->port == only || gateways_find_vm(g) == only)) {
                g->replacement = retirement;
                update_retirement(g);
                gateway_files_save(g);
                n++;
            }
        }
    }
    run_soon();
    return n;
}

/* The process. */

static uint64_t
subtract_sessions(const struct port *vm, uint64_t bytes)
{
    const struct session *s = NULL;

    LIST_FOR_EACH (s, node, &vm->sessions) {
        bytes -= MIN(bytes, pins_get_bytes(s));
    }
    return bytes;
}

/* Returns what the sessions of 'vm' leave of its max-pinned. */
uint64_t
gateways_get_limit(const struct port *vm)
{
    return subtract_sessions(vm, vm->options.max_pinned);
}

/* The VM's own sessions and its gateways share max-pinned.  Each gateway gets
 * what its links need, and an equal part of the rest. */
static void
share_pins(const struct gateway *g, struct gateway_config *config)
{
    uint64_t need = gateway_status_need(g->process.status);
    uint64_t limit = g->settings.max_pinned;
    uint64_t lent = 0, others_need = 0, n_others = 0;
    struct port *vm = gateways_find_vm(g);
    const struct gateway *other = NULL;

    SIBLING_FOR_EACH (other, g) {
        lent += other->process.status->pinned;
        if (other != g) {
            others_need += gateway_status_need(other->process.status);
            n_others++;
        }
    }
    if (vm) {
        vm->pins.lent = lent;
        pins_set_limit(&vm->pins, limit);
        limit = subtract_sessions(vm, limit);
    }
    config->room = limit - MIN(limit, others_need);
    config->max_pinned = need > config->room ? config->room
                         : need + (config->room - need) / (n_others + 1);
}

static bool
is_database_unread(void)
{
    return registry_is_resuming() && cluster_is_awaited();
}

/* A database that was made anew lists no array until the operator has applied
 * the exported file, which also ends what is inherited from the old one. */
static bool
awaits_arrays(struct gateway *g)
{
    const struct path_view *view = registry_get_view();

    g->awaits_arrays = !path_admits_natives(view, &g->port->path)
                       && (grace_period_is_open()
                           || (g->awaits_arrays && last_policy_inherits()));
    return g->awaits_arrays;
}

/* Answers the question of 'g' for a host NQN.  A new one changes the database,
 * so it may have to wait. */
static void
judge_nqn(struct gateway *g, struct gateway_config *config)
{
    const char *nqn = g->process.status->nqn;
    char *refusal = host_nqns_check(cluster_source->ports, g->bridge, g->vm,
                                    nqn, reported_hosts_has_void_claim);
    struct port *vm = gateways_find_vm(g);
    bool is_new = !refusal && vm && host_nqns_is_new(vm, nqn);

    ovs_strzcpy(config->refusal, refusal ? refusal : "",
                sizeof config->refusal);
    ovs_strzcpy(config->nqn, nqn, sizeof config->nqn);
    if (is_new && token_bucket_withdraw(&g->changes, LOOK_MS)) {
        host_nqns_add(vm, nqn);
        port_remember(vm);
        cluster_port_changed(g->vm);
        poll_immediate_wake();
    } else if (is_new) {
        memset(config->nqn, 0, sizeof config->nqn);
        due = MIN(due, time_msec() + LOOK_MS);
    }
    free(refusal);
}

/* A process keeps its routes while this agent does not know the VM's port or
 * the arrays. */
static void
configure(struct gateway *g)
{
    static struct gateway_config config;
    const struct remote_port *remote = remote_port_lookup(g->bridge, g->vm);
    const struct port *local = registry_lookup(g->vm);

    config.version = GATEWAY_MSG_VERSION;
    share_pins(g, &config);
    if ((!g->process.pid && is_database_unread()) || awaits_arrays(g)
        || !(local || remote)) {
        return;
    }

    char *key = xasprintf(GATEWAY_KEY_END "%s", g->name);
    const char *ended = smap_get(remote ? &remote->gateway_keys
                                        : &local->gateway_keys, key);
    memcpy(config.gid, g->port->id.gids[0], sizeof config.gid);
    gateway_routes_fill(&config, remote ? &remote->path : &local->path,
                        &g->port->path, g->uplink,
                        ended && g->retirement ? ended : "");
    judge_nqn(g, &config);
    config.takes_ends = 1;
    config.max_rate = g->settings.max_rate;
    config.probe = g->probe;
    gateway_process_configure(&g->process, &config);
    free(key);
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

/* Life cycle. */

/* Copies what a gateway's file has from 'model'. */
static struct gateway *
create(const struct gateway *model)
{
    struct gateway *g = xmalloc(sizeof *g);

    *g = (struct gateway) {
        .name = xstrdup(model->name), .vm = xstrdup(model->vm),
        .bridge = xstrdup(model->bridge), .vlan = model->vlan,
        .uplink = xstrdup(model->uplink),
        .settings = model->settings, .replacement = model->replacement,
        .retirement = model->replacement, .idle_since = time_msec(),
    };
    token_bucket_init(&g->changes, 1, MAX_CHANGES * LOOK_MS);
    gateway_process_init(&g->process, g->name, run_soon);
    hmap_insert(&gateways, &g->node, hash_string(g->vm, 0));
    return g;
}

static bool
is_name_taken(const struct port *vm, const char *name)
{
    const struct gateway *g = NULL;

    GATEWAYS_FOR_EACH_OF (g, vm) {
        if (!strcmp(g->name, name)) {
            return true;
        }
    }
    return registry_lookup(name);
}

static struct gateway *
create_for(const struct port *vm, const char *uplink)
{
    uint32_t hash = hash_string(vm->path.host->name, vm->vlan);
    char name[HANDOVER_NAME_SIZE];

    hash = hash_string(vm->name, hash_string(vm->bridge, hash));
    do {
        hash = hash_string(uplink, hash);
        snprintf(name, sizeof name, "%.40s-nvme-%08"PRIx32, vm->name, hash);
    } while (is_name_taken(vm, name));

    return create(&(struct gateway) {
        .name = name, .vm = vm->name, .bridge = vm->bridge, .vlan = vm->vlan,
        .uplink = CONST_CAST(char *, uplink),
    });
}

static void
adopt(const struct gateway *saved)
{
    if (!registry_lookup(saved->name)) {
        struct gateway *g = create(saved);

        g->awaits_arrays = true;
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

    if (!is_done) {
        gateway_files_load_all(adopt);
    }
    is_done = true;
}

/* With 'ends', the port goes, and the process with it. */
static void
destroy(struct gateway *g, bool ends)
{
    struct port *vm = ends ? gateways_find_vm(g) : NULL;

    if (vm) {
        vm->n_gateway_failures += g->process.n_failures;
    }
    hmap_remove(&gateways, &g->node);
    if (ends && g->port) {
        gateway_files_remove(g);
        unlink(g->process.path);
        registry_remove_gateway(g->port);
    }
    gateway_process_uninit(&g->process);
    free(g->name);
    free(g->vm);
    free(g->bridge);
    free(g->uplink);
    free(g->paths);
    free(g);
}

void
gateways_destroy(bool end_all)
{
    struct gateway *g = NULL;

    HMAP_FOR_EACH_SAFE (g, node, &gateways) {
        destroy(g, end_all);
    }
}

/* Running. */

/* Returns when 'g' is to end.  A process that has not reported may have links.
 */
static long long int
update_expiry(struct gateway *g)
{
    const struct gateway_process *p = &g->process;
    const struct port *vm = gateways_find_vm(g);

    if (p->status->n_links || (p->socket.fd >= 0 && !p->has_reported)) {
        g->idle_since = LLONG_MAX;
        return LLONG_MAX;
    }
    g->idle_since = MIN(g->idle_since, time_msec());
    return g->idle_since + (vm && vm->path.up && !g->retirement
                            ? IDLE_MS : DESERTED_MS);
}

static void
run_gateway(struct gateway *g)
{
    if (follow_settings(g) || !g->port) {
        gateway_files_save(g);
        if (g->port) {
            configure_port(g);
        } else {
            add_port(g);
            registry_refresh_port(g->port->name);
        }
    }
    update_retirement(g);
    start_if_asked(g);
    configure(g);
    publish(g);
}

/* Returns true if a gateway has begun to take requests. */
bool
gateways_run(void)
{
    struct gateway *g = NULL;
    bool has_begun = false;

    if (time_msec() < due && registry_seqno == registry_get_seqno()) {
        return false;
    }
    due = LLONG_MAX;
    registry_seqno = registry_get_seqno();
    n_runs++;
    HMAP_FOR_EACH_SAFE (g, node, &gateways) {
        run_gateway(g);
        has_begun |= g->process.status->listens && !g->listened;
        g->listened = g->process.status->listens;

        long long int expiry = update_expiry(g);
        if (time_msec() >= expiry) {
            destroy(g, true);
        } else {
            due = MIN(due, expiry);
        }
    }
    return has_begun;
}

void
gateways_wait(void)
{
    poll_timer_wait_until(registry_seqno == registry_get_seqno() ? due : 0);
}

/* Returns a number that grows when gateways, their paths or any port may have
 * changed. */
uint64_t
gateways_get_seqno(void)
{
    return n_runs;
}

/* Returns false while a new agent may not know all paths yet. */
bool
gateways_are_known(void)
{
    const struct gateway *g = NULL;

    HMAP_FOR_EACH (g, node, &gateways) {
        if (!g->process.pid && g->process.socket.fd >= 0
            && !g->process.has_reported && registry_is_resuming()) {
            return false;
        }
    }
    return !is_database_unread();
}

/* Returns the gateway by which 'vm' reaches 'array', and has it started. */
static struct gateway *
ask(const struct port *vm, const uint8_t array[16])
{
    const struct gateway *found = NULL;
    struct array_sources sources;

    array_sources_find(registry_get_view(), &vm->path, array, &sources);

    const char *uplink = sources.all[0].uplink->name;
    GATEWAYS_FOR_EACH_OF (found, vm) {
        if (!strcmp(found->uplink, uplink) && !found->replacement) {
            break;
        }
    }

    struct gateway *g = found ? CONST_CAST(struct gateway *, found)
                              : create_for(vm, uplink);
    g->idle_since = MAX(g->idle_since, time_msec());
    if (g->process.status->listens) {
        update_retirement(g);
        configure(g);
    } else if (!g->is_asked && g->process.socket.fd < 0) {
        g->is_asked = true;
        run_soon();
    }
    return g;
}

/* Returns the GID of the gateway by which 'vm' reaches 'array', or NULL while
 * that starts.  The path decision must have chosen a gateway. */
const uint8_t *
gateways_ask(const struct port *vm, const uint8_t array[16])
{
    const struct gateway *g = ask(vm, array);

    return g->process.status->listens ? g->port->id.gids[0] : NULL;
}

/* As gateways_ask(), but returns the gateway.  That gets 'probe' unless it has
 * one, until gateways_end_probe(). */
const struct gateway *
gateways_probe(const struct port *vm, const struct gateway_probe *probe)
{
    struct gateway *g = ask(vm, probe->array);

    if (!g->probe.serial) {
        g->probe = *probe;
        run_soon();
        poll_immediate_wake();
    }
    return g;
}

void
gateways_end_probe(uint32_t serial)
{
    struct gateway *g = NULL;

    HMAP_FOR_EACH (g, node, &gateways) {
        if (g->probe.serial == serial) {
            g->probe.serial = 0;
            run_soon();
            poll_immediate_wake();
        }
    }
}
