/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/guard/forecast.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/config/identity.h"
#include "agent/path/path.h"
#include "common/gateway-keys.h"
#include "common/peer-list.h"
#include "common/port-terms.h"
#include "common/roce-options.h"
#include "common/uplink-options.h"
#include "common/value.h"
#include "ctl/guard/change.h"
#include "packets.h"
#include "util.h"

enum step {
    STEP_BEFORE,
    STEP_BETWEEN,               /* The cluster's rows are new. */
    STEP_AFTER,                 /* So are the host's own. */
    N_STEPS
};

struct host {
    struct path_host path;
    struct path_uplink *uplinks;        /* Of 'path'. */
    unsigned int *priorities;   /* For each of those. */
    bool is_unsure;             /* Is the state of an uplink unknown? */
    bool has_roce;              /* Is an uplink of type roce defined? */
    uint16_t roce_mtu;          /* That uplink's. */
};

struct port {
    struct path_port path;
    struct identity id;
    struct sset own_peers;      /* The host's list, if that is no copy. */
    char *pod_namespace;
    bool lacks_companion;       /* Has it only options:companion-ip? */
    bool is_closed;             /* Is it down for lack of a companion? */
    bool is_retraced;           /* Will the network's rules see new frames? */
};

/* The switch after one step. */
struct state {
    struct path_view view;
    struct shash hosts;         /* Contains "struct host"s. */
    struct shash ports;         /* Contains "struct port"s. */
};

struct forecast {
    struct state states[N_STEPS];
};

/* Hosts. */

/* Returns the definition of the uplink 'name' that 'host' acts on, or NULL. */
static const struct uplink_options *
find_definition(const struct host_state *host, const char *name)
{
    return host->is_member ? shash_find_data(&host->defined, name) : NULL;
}

/* Does 'new' select an adapter or an address that 'report' is not about? */
static bool
selects_other(const struct uplink_options *old,
              const struct uplink_options *new,
              const struct uplink_report *report)
{
    return strcmp(old->device, new->device) != 0 || old->port != new->port
           || (new->gid_index != UPLINK_GID_AUTO
               && new->gid_index != old->gid_index)
           || (new->has_address
               && !uplink_options_match(new, report->gid.s6_addr));
}

/* Keeps the agent's order: by falling priority, and then by name. */
static struct path_uplink *
add_uplink(struct host *host, const char *bridge, const char *name,
           unsigned int priority)
{
    size_t i = host->path.n_uplinks++;

    for (; i && (host->priorities[i - 1] == priority
                 ? strcmp(host->uplinks[i - 1].name, name) > 0
                 : host->priorities[i - 1] < priority); i--) {
        host->priorities[i] = host->priorities[i - 1];
        host->uplinks[i] = host->uplinks[i - 1];
    }
    host->priorities[i] = priority;
    host->uplinks[i] = (struct path_uplink) { .name = name, .bridge = bridge };
    return &host->uplinks[i];
}

/* An uplink whose state is unknown counts as down. */
static void
add_uplinks(struct host *host, const char *bridge,
            const struct host_state *old, const struct host_state *new)
{
    size_t n = shash_count(&old->reported) + shash_count(&new->defined);
    const struct shash_node *node = NULL;

    host->path.uplinks = host->uplinks = xcalloc(n, sizeof *host->uplinks);
    host->priorities = xcalloc(n, sizeof *host->priorities);
    SHASH_FOR_EACH (node, &old->reported) {
        const struct uplink_options *was = find_definition(old, node->name);
        const struct uplink_options *is = find_definition(new, node->name);
        const struct uplink_report *report = node->data;

        if (is || !was) {
            bool is_other = was && was != is && selects_other(was, is, report);
            struct path_uplink *u = add_uplink(
                host, bridge, node->name,
                was ? is->priority : report->priority);

            u->up = report->is_up && !is_other;
            u->fabric = report->fabric;
            host->is_unsure |= is_other;
        }
    }
    SHASH_FOR_EACH (node, &new->defined) {
        const struct uplink_options *is = find_definition(new, node->name);

        if (is && !shash_find(&old->reported, node->name)) {
            add_uplink(host, bridge, node->name, is->priority);
            host->is_unsure = true;
        }
    }
}

/* Only a host can trace; find_risk() has the doubt. */
static enum path_verdict
assume_pass(const struct path_port *src OVS_UNUSED,
            const uint8_t *src_gid OVS_UNUSED,
            const struct path_port *dst OVS_UNUSED,
            const uint8_t *dst_gid OVS_UNUSED, const char **whyp OVS_UNUSED)
{
    return PATH_VERDICT_PASS;
}

static void
add_host(struct state *state, const struct change *c, enum step step,
         const char *name, const struct host_state *old)
{
    static const struct host_state none = {
        .defined = SHASH_INITIALIZER(&none.defined),
    };
    const struct host_state *is = shash_find_data(&c->new->host_states, name);
    const struct host_state *new = step != STEP_AFTER ? old : is ? is : &none;
    struct host *host = xzalloc(sizeof *host);

    host->path.name = name;
    host->path.judge = assume_pass;
    add_uplinks(host, c->old->name, old, new);
    host->has_roce = new->is_member && new->has_roce;
    host->roce_mtu = host->has_roce ? new->roce_mtu : 0;
    shash_add(&state->hosts, name, host);
}

/* Ports. */

static enum port_path
parse_pin(const char *text)
{
    for (int path = PORT_PATH_MEMCPY; text && path <= PORT_PATH_TCP; path++) {
        if (value_is_word(text, port_path_name(path))) {
            return path;
        }
    }
    return PORT_PATH_NONE;
}

/* Fills 'port' with what the holder of 'old' reports. */
static void
describe_reported(struct port *port, const struct port_state *old)
{
    const struct smap *report = &old->bound_options;
    const char *peers = smap_get(report, "allowed-peers");
    const char *hca = smap_get_def(report, "hca", "");
    const char *pod = smap_get(report, "pod");
    const char *gid = NULL;

    SSET_FOR_EACH (gid, &old->bound_gids) {
        port->id.n_gids += port->id.n_gids < PORT_MSG_MAX_GIDS
                           && inet_pton(AF_INET6, gid,
                                        port->id.gids[port->id.n_gids]) == 1;
    }
    port->id.mac = old->bound_mac;
    sset_from_delimited_string(&port->own_peers, peers ? peers : "", ",");
    port->pod_namespace = pod ? xmemdup0(pod, strcspn(pod, "/")) : NULL;
    port->path = (struct path_port) {
        .name = old->name, .bridge = old->sw->name, .vlan = old->bound_vlan,
        .gids = (const uint8_t (*)[16]) port->id.gids,
        .n_gids = port->id.n_gids,
        .hw_version = old->bound_hw_version, .native_ids = old->native_ids,
        .hca_trusted = !strcmp(hca, "trusted"),
        .hca_limited = !strcmp(hca, "transport"),
        .hca_off = smap_get(report, GATEWAY_KEY_OFF),
        .is_limited = smap_get(report, "max-rate"),
        .no_roce = smap_get(report, ROCE_TYPE) ? NULL : "it has no tap",
        .pin = parse_pin(smap_get(report, "pin")), .pinned_by = "Port",
        .allowed_peers = peers ? &port->own_peers : NULL,
        .pod_namespace = port->pod_namespace,
        .network_policy = smap_get(report, "network-policy"),
        .is_protected = smap_get_bool(report, "protected", false),
        .has_companion = smap_get(report, "companion"),
        .is_ruled = old->is_ruled, .kept_peers = &old->kept_peers,
        .gateway_for = old->gateway_for,
    };
}

static bool
differs(const struct port_state *old, const struct port_state *new,
        const char *key)
{
    return !nullable_string_is_equal(smap_get(&old->options, key),
                                     smap_get(&new->options, key));
}

/* A companion's MAC is known only while the port has it. */
static void
define_identity(struct port *port, const struct port_state *old,
                const struct port_state *new, const struct port_options *o)
{
    bool is_other = differs(old, new, "companion");
    bool has_companion = is_other ? o->companion != NULL
                         : smap_get(&old->bound_options, "companion") != NULL;
    const struct eth_addr *mac = is_other || smap_get(&old->options, "mac")
                                 ? &eth_addr_zero : &old->bound_mac;
    bool has_own_tap = has_companion && !port_options_has_other_nic(o);

    identity_init(&port->id, port->path.bridge, old->name, o,
                  has_own_tap ? mac : NULL);
    port->path.n_gids = port->id.n_gids;
    port->path.roce_v1 = o->rocev1;
    port->path.has_companion = has_companion;
    port->path.vm_companion = has_own_tap && old->has_vm;
    port->lacks_companion = !has_companion && port_options_has_other_nic(o);
    port->is_retraced = has_companion
                        && (is_other || differs(old, new, "mac")
                            || differs(old, new, "companion-ip")
                            || differs(old, new, "router-mac")
                            || (o->has_router_mac
                                && differs(old, new, "ip")));
}

/* A host may withhold hca=trusted, so that counts only where it has worked. */
static void
define_adapter(struct path_port *p, const struct port_state *old,
               const struct port_state *new, const struct port_options *o)
{
    bool was_trusted = p->hca_trusted || p->hca_limited;
    bool had_option = value_is_word(smap_get_def(&old->options, "hca", ""),
                                    "trusted");
    bool is_vm = old->has_trusted_vm || (was_trusted && !had_option);
    bool is_trusted = (o->hca_trusted && had_option && was_trusted)
                      || (is_vm && !o->hca_off && !o->trust_none);

    p->native_ids = o->ids == PORT_IDS_NATIVE;
    p->is_limited = (differs(old, new, "max-rate") ? o->max_rate != 0
                                                   : p->is_limited)
                    && !(p->native_ids && is_trusted);
    p->hca_trusted = is_trusted && !p->is_limited;
    p->hca_limited = is_trusted && p->is_limited;
    p->hca_off = o->hca_off;
}

/* Gives 'port' what its host makes of the definition 'new'. */
static void
describe_defined(struct port *port, const struct port_state *old,
                 const struct port_state *new)
{
    struct path_port *p = &port->path;
    struct port_options options;
    char *error = port_options_parse(old->name, &new->options, &options);

    if (!error) {
        define_identity(port, old, new, &options);
        define_adapter(p, old, new, &options);
        p->hw_version = options.hw_version;
        p->no_roce = p->no_roce ? p->no_roce
                                : roce_options_check_port(&options);
    }
    port_options_uninit(&options);
    free(error);

    p->vlan = MAX(new->vlan, 0);
    if (old->path || new->path) {
        p->pin = parse_pin(new->path);
    }
    if (!smap_get(&old->bound_options, PORT_TERMS_OWN_PEERS)) {
        p->allowed_peers = new->peers;
    }
}

static bool
allows_gids(const struct port_state *rules, const struct identity *id)
{
    for (size_t i = 0; i < id->n_gids; i++) {
        char gid[INET6_ADDRSTRLEN];

        inet_ntop(AF_INET6, id->gids[i], gid, sizeof gid);
        if (!sset_contains(&rules->allowed_gids, gid)) {
            return sset_is_empty(&rules->allowed_gids);
        }
    }
    return true;
}

/* Gives 'port' what all agents read in the cluster's row 'rules'. */
static void
describe_rules(struct port *port, const struct port_state *old,
               const struct port_state *rules, const struct switch_state *sw)
{
    struct path_port *p = &port->path;

    if (old->realised && rules->vlan >= 0) {
        p->vlan = rules->vlan;
    }
    p->up = (rules->vlan < 0 || rules->vlan == p->vlan)
            && allows_gids(rules, &port->id);
    p->cluster_peers = rules->peers;
    if (port->lacks_companion || (path_is_unseparated(p) && !p->has_companion
                                  && sset_is_empty(p->kept_peers))) {
        p->up = false;
        port->is_closed = true;
    }
    p->group = rules->group;
    p->pin = parse_pin(sw->path) ? parse_pin(sw->path) : p->pin;
}

static void
add_port(struct state *state, const struct change *c, enum step step,
         const struct port_state *old)
{
    const struct host_state *was = shash_find_data(&c->old->host_states,
                                                   old->holder);
    const struct host *host = shash_find_data(&state->hosts, old->holder);
    const struct port_state *new = change_get_new(c, old);
    struct port *port = xzalloc(sizeof *port);

    describe_reported(port, old);
    port->path.host = &host->path;
    if (host->has_roce || (!port->path.no_roce && !was->has_roce)) {
        port->path.roce_uplink = ROCE_TYPE;
    }
    if (old->realised && old->is_operators) {
        describe_defined(port, old,
                         step == STEP_AFTER && new->is_operators ? new : old);
    }
    describe_rules(port, old, step == STEP_BEFORE ? old : new,
                   step == STEP_BEFORE ? c->old : c->new);
    shash_add(&state->ports, old->name, port);
    path_view_add(&state->view, &port->path);
}

/* The host's routes do not change, and one leads to each array in use. */
static void
assume_route(const struct hca_gid *from OVS_UNUSED,
             const uint8_t to[16] OVS_UNUSED, struct path_route *route)
{
    route->prefix_len = 0;
}

static void
state_init(struct state *state, const struct change *c, enum step step)
{
    const struct switch_state *sw = step == STEP_BEFORE ? c->old : c->new;
    const struct shash_node *node = NULL;

    path_view_init(&state->view);
    state->view.find_route = assume_route;
    shash_init(&state->hosts);
    shash_init(&state->ports);
    SHASH_FOR_EACH (node, &c->old->host_states) {
        add_host(state, c, step, node->name, node->data);
    }
    SHASH_FOR_EACH (node, &c->old->ports) {
        if (((const struct port_state *) node->data)->holder) {
            add_port(state, c, step, node->data);
        }
    }
    SHASH_FOR_EACH (node, &sw->natives) {
        const struct native_state *native = node->data;

        path_view_add_native(&state->view, &native->path);
    }
}

static void
state_uninit(struct state *state)
{
    const struct shash_node *node = NULL;

    path_view_uninit(&state->view);
    SHASH_FOR_EACH (node, &state->hosts) {
        struct host *host = node->data;

        free(host->uplinks);
        free(host->priorities);
    }
    SHASH_FOR_EACH (node, &state->ports) {
        struct port *port = node->data;

        sset_destroy(&port->own_peers);
        free(port->pod_namespace);
    }
    shash_destroy_free_data(&state->hosts);
    shash_destroy_free_data(&state->ports);
}

struct forecast *
forecast_create(const struct change *c)
{
    struct forecast *f = xmalloc(sizeof *f);

    for (int step = 0; step < N_STEPS; step++) {
        state_init(&f->states[step], c, step);
    }
    return f;
}

void
forecast_destroy(struct forecast *f)
{
    for (int step = 0; f && step < N_STEPS; step++) {
        state_uninit(&f->states[step]);
    }
    free(f);
}

/* Judging. */

static struct port *
find_port(const struct forecast *f, enum step step,
          const struct port_state *port)
{
    return shash_find_data(&f->states[step].ports, port->name);
}

static struct host *
find_host(const struct forecast *f, enum step step, const char *name)
{
    return shash_find_data(&f->states[step].hosts, name);
}

/* 'name' may be NULL. */
static struct path_uplink *
find_uplink(const struct host *host, const char *name)
{
    for (size_t i = 0; name && i < host->path.n_uplinks; i++) {
        if (!strcmp(host->uplinks[i].name, name)) {
            return &host->uplinks[i];
        }
    }
    return NULL;
}

/* Decides for 'k' as its host does, when that has come to step 'own' and knows
 * the peer as of step 'far'. */
static void
decide(const struct forecast *f, enum step own, enum step far,
       const struct connection *k, struct path_decision *d)
{
    struct host *host = find_host(f, own, k->host);
    struct path_uplink *uplink = find_uplink(host, k->uplink);
    struct path_port src = find_port(f, own, k->port)->path;
    struct hca_gid source = { .v2 = true, .vlan = k->wire_vlan };
    const struct path_obstacles qp = {
        .no_hca = k->lacks_adapter ? "no adapter can carry it" : NULL,
        .no_transport = k->lacks_adapter ? "no adapter can carry it" : NULL,
    };
    enum port_qp_type type = k->kind == CONNECTION_DATAGRAMS ? PORT_QP_UD
                                                             : PORT_QP_RC;

    /* A peer that was never admitted shows that the bridge admits any. */
    src.native_any = !k->peer && !path_view_find_native(
        &f->states[STEP_BEFORE].view, src.bridge,
        find_port(f, STEP_BEFORE, k->port)->path.vlan, k->peer_gid.s6_addr);
    src.host = &host->path;
    host->path.local = true;
    if (uplink && k->kind == CONNECTION_NVME) {
        memcpy(source.raw, &k->gid, sizeof source.raw);
        uplink->gids = &source;
        uplink->n_gids = 1;
    }
    if (k->peer && !ipv6_addr_is_set(&k->peer_gid)) {
        path_decide_ports(&src, &find_port(f, far, k->peer)->path, type, d);
    } else {
        path_decide_pair(&f->states[far].view, &src, NULL, k->peer_gid.s6_addr,
                         type, &qp, d);
    }
    if (uplink) {
        uplink->gids = NULL;
        uplink->n_gids = 0;
    }
    host->path.local = false;
}

/* Does 'id' have each address that 'k' may use in 'old'?  A QP names its
 * address by the index.  A sender of datagrams only needs that to exist. */
static bool
keeps_address(const struct connection *k, const struct identity *old,
              const struct identity *id)
{
    bool is_any = !ipv6_addr_is_set(&k->gid);

    for (size_t i = 0; i < old->n_gids; i++) {
        if ((is_any || !memcmp(old->gids[i], &k->gid, sizeof k->gid))
            && (i >= id->n_gids
                || (k->kind == CONNECTION_QP
                    && memcmp(old->gids[i], id->gids[i], sizeof k->gid)))) {
            return false;
        }
    }
    return true;
}

/* A connection cannot leave the adapter or the tap that it has begun on. */
static const char *
find_native_obstacle(const struct forecast *f, enum step step,
                     const struct connection *k, const struct path_decision *d)
{
    const struct port *old = find_port(f, STEP_BEFORE, k->port);
    const struct port *new = find_port(f, step, k->port);
    const struct host *host = find_host(f, step, k->host);
    const struct path_uplink *uplink = find_uplink(host, k->uplink);

    if (k->uplink && (!uplink || !uplink->up)) {
        return "uplink lost";
    }
    if (k->kind == CONNECTION_NVME ? !d->by_gateway
        : !d->native
          || d->path != (k->uplink ? PORT_PATH_HCA : PORT_PATH_ROCE)) {
        return d->rule;
    }
    if (old->path.vlan != new->path.vlan) {
        return "other VLAN";
    }
    if (k->kind != CONNECTION_NVME && old->path.roce_v1 != new->path.roce_v1) {
        return "other protocol";
    }
    return !k->uplink
           && (!eth_addr_equals(old->id.mac, new->id.mac)
               || find_host(f, STEP_BEFORE, k->host)->roce_mtu
                  != host->roce_mtu) ? "other MAC or MTU" : NULL;
}

static bool
keeps_mac(const struct forecast *f, enum step step,
          const struct port_state *port)
{
    return eth_addr_equals(find_port(f, STEP_BEFORE, port)->id.mac,
                           find_port(f, step, port)->id.mac);
}

/* Returns why 'k' has no path in the state that decide() describes, or NULL.
 */
static const char *
find_obstacle(const struct forecast *f, enum step own, enum step far,
              const struct connection *k)
{
    bool is_multicast = !ipv6_addr_is_set(&k->peer_gid);
    struct path_decision d;

    if (k->kind != CONNECTION_NVME && !is_multicast
        && !keeps_address(k, &find_port(f, STEP_BEFORE, k->port)->id,
                          &find_port(f, own, k->port)->id)) {
        return "address removed or moved in its list";
    }

    /* Hosts know each other's senders and members by link-local addresses. */
    if (is_multicast && k->peer && strcmp(k->host, k->peer->holder) != 0
        && !(keeps_mac(f, own, k->port) && keeps_mac(f, far, k->peer))) {
        return "other MAC in a multicast group";
    }
    if (find_port(f, own, k->port)->is_closed
        || (k->peer && find_port(f, far, k->peer)->is_closed)) {
        return "no companion, VLAN or list on a bridge with rules";
    }
    decide(f, own, far, k, &d);
    return !k->peer ? find_native_obstacle(f, own, k, &d)
           : !d.dst && d.native ? "address is now a native endpoint's"
           : d.path == PORT_PATH_NONE ? d.rule
           : d.dst != &find_port(f, far, k->peer)->path
           ? "address given to another port" : NULL;
}

/* Does the host of 'k' come to prefer another uplink than it did?  That of 'k'
 * must be up before and after. */
static bool
prefers_other_uplink(const struct forecast *f, const struct connection *k)
{
    const struct host *old = find_host(f, STEP_BEFORE, k->host);
    const struct host *new = find_host(f, STEP_AFTER, k->host);
    const struct path_uplink *was = path_host_get_uplink(&old->path,
                                                         k->port->sw->name);

    for (const struct path_uplink *u = new->uplinks;
         strcmp(u->name, k->uplink) != 0; u++) {
        if (u->up || new->is_unsure) {
            return strcmp(u->name, was->name) != 0;
        }
    }
    return false;
}

/* Returns what may end 'k' although it has a path, or NULL. */
static const char *
find_risk(const struct forecast *f, const struct connection *k)
{
    if (k->peer) {
        return k->peer != k->port && !k->peer->gateway_for
               && !k->port->gateway_for
               && (find_port(f, STEP_AFTER, k->port)->is_retraced
                   || find_port(f, STEP_AFTER, k->peer)->is_retraced)
               ? "the network's rules have yet to judge the new frames" : NULL;
    }
    return k->uplink && k->kind != CONNECTION_NVME
           && prefers_other_uplink(f, k)
           ? "the uplink that comes first may lack the address" : NULL;
}

/* Does 'k' depend on an uplink that only its host can tell the state of? */
static bool
needs_unknown_uplink(const struct forecast *f, const struct connection *k)
{
    const struct host *host = find_host(f, STEP_AFTER, k->host);
    const struct path_uplink *uplink = find_uplink(host, k->uplink);

    if (!k->peer) {
        return uplink && !uplink->up;
    }
    return find_port(f, STEP_AFTER, k->port)->path.pin == PORT_PATH_HCA
           && (host->is_unsure
               || find_host(f, STEP_AFTER, k->peer->holder)->is_unsure);
}

static bool
lacks_only_adapter(const struct forecast *f, const struct connection *k)
{
    struct connection carried = *k;

    carried.lacks_adapter = false;
    return k->lacks_adapter
           && !find_obstacle(f, STEP_AFTER, STEP_AFTER, &carried);
}

struct outlook
forecast_judge(const struct forecast *f, const struct connection *k)
{
    const char *before = find_obstacle(f, STEP_BEFORE, STEP_BEFORE, k);
    const char *cause = find_obstacle(f, STEP_AFTER, STEP_AFTER, k);

    /* A connection may rest on a setting that its hosts keep from an earlier
     * database, and that the change adopts. */
    if (before) {
        return cause ? (struct outlook) { OUTLOOK_IMPOSSIBLE, before }
                     : (struct outlook) { OUTLOOK_LASTS, NULL };
    }
    if (cause && needs_unknown_uplink(f, k)) {
        return (struct outlook) { OUTLOOK_UNSURE,
                                  "the new uplink may not be up" };
    }
    if (cause && lacks_only_adapter(f, k)) {
        return (struct outlook) { OUTLOOK_UNSURE,
                                  "no adapter is known to carry it" };
    }
    if (!cause && k->kind != CONNECTION_DATAGRAMS
        && (find_obstacle(f, STEP_BETWEEN, STEP_BETWEEN, k)
            || (k->peer && strcmp(k->host, k->peer->holder) != 0
                && find_obstacle(f, STEP_AFTER, STEP_BETWEEN, k)))) {
        cause = "while the hosts apply the change; make it in steps";
    }
    if (cause) {
        return (struct outlook) { OUTLOOK_ENDS, cause };
    }
    cause = find_risk(f, k);
    return (struct outlook) { cause ? OUTLOOK_UNSURE : OUTLOOK_LASTS, cause };
}
