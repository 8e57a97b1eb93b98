/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/remote-ports.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/claims.h"
#include "agent/cluster/host-nqns.h"
#include "agent/cluster/last-policy.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/outage.h"
#include "agent/cluster/ownership.h"
#include "agent/cluster/grace-period.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/remote-natives.h"
#include "agent/cluster/replica.h"
#include "agent/cluster/reported-hosts.h"
#include "agent/config/policy.h"
#include "agent/util/port-map.h"
#include "base/text.h"
#include "common/gateway-keys.h"
#include "common/value.h"
#include "hash.h"
#include "openvswitch/shash.h"
#include "ovsdb/pvrdma-idl.h"
#include "packets.h"
#include "smap.h"
#include "util.h"

/* All bindings of one port. */
struct contest {
    const struct pvrec_port_binding **bindings;
    size_t n, allocated;
    const struct pvrec_port_binding *holder;    /* NULL: nobody. */
};

static struct port_map ports = PORT_MAP_INITIALIZER(&ports);
static struct hmap gateways = HMAP_INITIALIZER(&gateways);  /* Of 'ports'. */
static struct port_map losses = PORT_MAP_INITIALIZER(&losses);

/* The ports whose holders depend on more than rows.  Each reading decides them
 * again, and so finds all contenders. */
static struct sset unsettled = SSET_INITIALIZER(&unsettled);
static struct sset contenders = SSET_INITIALIZER(&contenders);
static struct sset rivals = SSET_INITIALIZER(&rivals);
static remote_host_is_dead_func *is_dead;

void
remote_ports_set_is_dead(remote_host_is_dead_func *is_dead_)
{
    is_dead = is_dead_;
}

const struct remote_port *
remote_port_lookup(const char *bridge, const char *name)
{
    return port_map_find(&ports, bridge, name);
}

/* Returns the remote port that 'path' is part of; 'path' must be of one. */
const struct remote_port *
remote_port_from_path(const struct path_port *path)
{
    return CONTAINER_OF(path, struct remote_port, path);
}

/* Adds the names of the hosts with ports on 'bridge' and 'vlan' to
 * 'names'. */
void
remote_ports_get_hosts(const char *bridge, uint16_t vlan, struct sset *names)
{
    const struct port_map_node *node;

    PORT_MAP_FOR_EACH (node, &ports) {
        const struct remote_port *port = node->data;

        if (port->path.vlan == vlan && !strcmp(port->bridge, bridge)) {
            sset_add(names, port->path.host->name);
        }
    }
}

/* Returns why this host does not hold its port 'port', or NULL if it does. */
const char *
remote_ports_get_loss(const char *bridge, const char *port)
{
    return port_map_find(&losses, bridge, port);
}

/* Returns the names of the hosts that have bound a port that another one has
 * bound, too. */
const struct sset *
remote_ports_get_contenders(void)
{
    return &contenders;
}

/* Has another host bound a port of ours? */
bool
remote_ports_has_rivals(void)
{
    return !sset_is_empty(&rivals);
}

/* Is 'host' one of those, for a port of ours? */
bool
remote_ports_is_rival(const char *host)
{
    return sset_contains(&rivals, host);
}

/* Forgetting. */

static void
remote_port_destroy(void *port_)
{
    struct remote_port *port = port_;

    if (port->gateway_for) {
        hmap_remove(&gateways, &port->node);
    }
    free(port->name);
    free(port->bridge);
    free(port->reason);
    free(port->pinned_by);
    free(port->pod_namespace);
    free(port->network_policy);
    free(port->gateway_for);
    smap_destroy(&port->gateway_keys);
    sset_destroy(&port->allowed_peers);
    sset_destroy(&port->kept_peers);
    free(port->gids);
    free(port);
}

static void
forget(const struct scope *scope)
{
    port_map_drop(&ports, scope, remote_port_destroy);
    port_map_drop(&losses, scope, free);
    ownership_forget(scope);
    sset_clear(&unsettled);
    sset_clear(&contenders);
    sset_clear(&rivals);
}

void
remote_ports_clear(void)
{
    forget(&scope_of_all);
    remote_hosts_clear();
    remote_natives_clear();
    host_nqns_forget(&scope_of_all);
}

/* Reading. */

/* Puts the bindings in 'scope' into 'contests', by port. */
static void
gather_contests(const struct replica *db, const struct scope *scope,
                struct port_map *contests)
{
    const struct pvrec_port_binding *row;

    SELECTION_FOR_EACH (row, replica_select(db, REPLICA_BINDINGS, scope)) {
        struct contest *c = port_map_find(contests, row->switch_, row->port);

        if (!c) {
            c = xzalloc(sizeof *c);
            port_map_add(contests, row->switch_, row->port, c);
        }
        if (c->n == c->allocated) {
            c->bindings = x2nrealloc(c->bindings, &c->allocated,
                                     sizeof *c->bindings);
        }
        c->bindings[c->n++] = row;
    }
}

static void
contest_destroy(void *c)
{
    free(((struct contest *) c)->bindings);
    free(c);
}

static char *
claim_key(const char *bridge, const char *port, const char *host)
{
    return xasprintf("%s\t%s\t%s", bridge, port, host);
}

/* Adds the keys of the bindings with 'gids' that their ports may not have to
 * 'excess'. */
static void
find_excess_gids(const struct selection *gids, struct sset *excess)
{
    for (size_t i = 0; i < gids->n; i++) {
        const struct pvrec_port_gid *row = gids->items[i];
        const struct logical_port *lp = logical_port_lookup(row->switch_,
                                                            row->port);

        if (lp && !logical_port_allows_gid(lp, row->gid)) {
            sset_add_and_free(excess, claim_key(row->switch_, row->port,
                                                row->host));
        }
    }
}

/* Returns the VLAN of 'binding'.  A centrally defined port is in the cluster's
 * VLAN before its host has rewritten the row; see port_follow_vlan(). */
static int64_t
get_vlan(const struct pvrec_port_binding *binding,
         const struct logical_port *lp)
{
    return lp && lp->vlan >= 0 && smap_get(&binding->options, "defined")
           ? lp->vlan : binding->vlan;
}

/* Returns the VLAN in which the GID of 'row' counts. */
static int64_t
get_gid_vlan(const struct pvrec_port_gid *row)
{
    const struct logical_port *lp = logical_port_lookup(row->switch_,
                                                        row->port);

    return lp && lp->vlan >= 0 ? lp->vlan : row->vlan;
}

/* Is 'binding' not what the port is to be? */
static bool
is_unfit(const struct pvrec_port_binding *binding,
         const struct logical_port *lp, const struct sset *excess)
{
    if (lp && lp->vlan >= 0 && lp->vlan != get_vlan(binding, lp)) {
        return true;
    } else if (sset_is_empty(excess)) {
        return false;
    }
    char *key = claim_key(binding->switch_, binding->port, binding->host);
    bool unfit = sset_contains(excess, key);

    free(key);
    return unfit;
}

/* Returns the binding of 'host' in 'c', or NULL. */
static const struct pvrec_port_binding *
find_binding(const struct contest *c, const char *host)
{
    for (size_t i = 0; i < c->n; i++) {
        if (!strcmp(c->bindings[i]->host, host)) {
            return c->bindings[i];
        }
    }
    return NULL;
}

/* Returns what the host of 'binding' is to a claim.  'own' is this host's
 * binding of the port that is at issue, or NULL.  'is_lost': another host,
 * which was not the first, says that it has it. */
static struct claim
make_claim(const struct pvrec_port_binding *binding,
           const struct pvrec_port_binding *own, bool is_lost,
           const char *own_name, bool own_drained)
{
    const struct remote_host *host = remote_host_lookup(binding->host);
    bool is_own = !strcmp(binding->host, own_name);

    return (struct claim) {
        .host = binding->host,
        .dead = !is_own && (!host || (is_dead && is_dead(host->name, own,
                                                         is_lost))),
        .drained = is_own ? own_drained : host && host->drained,
    };
}

/* Does another one than binding 'i' of 'c' have the port, as make_claim()
 * wants to know? */
static bool
is_lost(const struct contest *c, size_t i, const char *own_name)
{
    for (size_t j = 0; j < c->n; j++) {
        const struct pvrec_port_binding *b = c->bindings[j];

        if (j != i && b->up && b->claim[0] && strcmp(b->host, own_name)) {
            return true;
        }
    }
    return false;
}

/* Notes that 'host' has claimed for 'port' what another one has, too, or
 * 'is_ours'. */
static void
add_contender(const char *host, const char *port, const char *own_name,
              bool is_ours)
{
    sset_add(&unsettled, port);
    if (strcmp(host, own_name)) {
        sset_add(&contenders, host);
        if (is_ours) {
            sset_add(&rivals, host);
        }
    }
}

/* The rest of decide_contest() for a port that follows its VM.  Its holder may
 * be taken for dead only after the full time, which witnesses may have
 * measured, and only a host whose VM waits needs signs of life. */
static void
decide_turn(struct contest *c, const struct logical_port *lp,
            struct claim claims[], const char *own_name)
{
    const struct pvrec_port_binding *own = find_binding(c, own_name);
    bool is_unsettled = false;

    for (size_t i = 0; i < c->n; i++) {
        const struct pvrec_port_binding *b = c->bindings[i];

        claims[i].dead = make_claim(b, NULL, false, own_name, false).dead
                         || reported_hosts_is_dead(b->host);
        claims[i].unfit |= !logical_port_lists_host(lp, b->host);
        is_unsettled |= smap_get(&b->options, "wanted")
                        || smap_get(&b->options, "moving");
    }
    const struct claim *holder = ownership_read(c->bindings, claims, c->n,
                                                lp->requested_host, own_name);
    c->holder = holder ? c->bindings[holder - claims] : NULL;
    if (own && holder && reported_hosts_dial(holder->host)) {
        sset_add(&unsettled, own->port);
    }
    for (size_t i = 0; is_unsettled && i < c->n; i++) {
        if (&claims[i] == holder
            || smap_get(&c->bindings[i]->options, "wanted")) {
            add_contender(claims[i].host, c->bindings[i]->port, own_name, own);
        }
    }
    if (own && !logical_port_lists_host(lp, own_name)) {
        port_map_add(&losses, own->switch_, own->port, xasprintf(
            "port %s may not be on host %s: remove it here, or add the host "
            "(pvrdma-ctl add Port %s hosts %s)", own->port, own_name,
            SHELL_WORD(own->port), SHELL_WORD(own_name)));
    }
}

/* Decides who holds the port of 'c'; notes it if that is a loss for us. */
static void
decide_contest(struct contest *c, const struct logical_port *lp,
               const struct sset *excess, const char *own_name,
               bool own_drained)
{
    const struct pvrec_port_binding *own_binding = find_binding(c, own_name);
    struct claim *claims = xcalloc(c->n, sizeof *claims);

    for (size_t i = 0; i < c->n; i++) {
        claims[i] = make_claim(c->bindings[i], own_binding,
                               is_lost(c, i, own_name), own_name,
                               own_drained);
        claims[i].first = !c->bindings[i]->claim[0];
        claims[i].claimed_at = c->bindings[i]->claimed_at;
        claims[i].unfit = is_unfit(c->bindings[i], lp, excess);
    }
    if (logical_port_follows_vm(lp)) {
        decide_turn(c, lp, claims, own_name);
        free(claims);
        return;
    }
    const struct claim *holder
        = claims_get_holder(claims, c->n, lp ? lp->requested_host : NULL);
    c->holder = holder ? c->bindings[holder - claims] : NULL;
    if (holder && own_binding && strcmp(holder->host, own_name)) {
        port_map_add(&losses, c->holder->switch_, c->holder->port, xasprintf(
            "host %s holds port %s%s: %slet this host have it (pvrdma-ctl set "
            "Port %s requested_host=%s)", holder->host, c->holder->port,
            own_drained ? ", this host is drained" : "",
            smap_get(&c->holder->options, "defined") ? ""
                                                     : "remove it there, or ",
            SHELL_WORD(c->holder->port), SHELL_WORD(own_name)));
    }
    for (size_t i = 0; c->n > 1 && i < c->n; i++) {
        add_contender(claims[i].host, c->bindings[i]->port, own_name,
                      own_binding);
    }
    free(claims);
}

static void
read_gateway_keys(const struct smap *options, struct smap *keys)
{
    const struct smap_node *node;

    smap_init(keys);
    SMAP_FOR_EACH (node, options) {
        if (!strncmp(node->key, GATEWAY_KEY_PREFIX,
                     strlen(GATEWAY_KEY_PREFIX))) {
            smap_add(keys, node->key, node->value);
        }
    }
}

static struct path_nic
read_nic(const struct pvrec_port_binding *binding)
{
    struct path_nic nic = { .ip = in6addr_any };

    if (binding->companion_ip[0]) {
        free(value_parse_ip(binding->companion_ip, &nic.ip));
        eth_addr_from_string(binding->companion_mac, &nic.mac);
    }
    return nic;
}

/* Adds the port that a remote host holds by 'binding'. */
static void
add_port(const struct pvrec_port_binding *binding,
         const struct logical_port *lp, const struct remote_host *host)
{
    struct remote_port *port = xzalloc(sizeof *port);
    const struct smap *options = &binding->options;
    const struct switch_pin *pin = switch_pin_lookup(binding->switch_);
    const char *peers = smap_get(options, "allowed-peers");
    const char *pod = smap_get(options, "pod");
    const struct ownership *o = ownership_lookup(binding->switch_,
                                                 binding->port);

    port->name = xstrdup(binding->port);
    port->bridge = xstrdup(binding->switch_);
    port->reason = xstrdup(binding->reason[0] ? binding->reason
                           : "its host does not say why");
    port->pinned_by = xstrdup(pin ? pin->by
                              : smap_get_def(options, "pinned-by",
                                             binding->port));
    sset_from_delimited_string(&port->allowed_peers, peers ? peers : "",
                               ",");
    sset_init(&port->kept_peers);
    sset_add_array(&port->kept_peers, binding->kept_peers,
                   binding->n_kept_peers);
    port->may_be_open = !binding->n_ruled && !smap_get(options, "idle");
    port->pod_namespace = pod ? xmemdup0(pod, strcspn(pod, "/")) : NULL;
    port->network_policy = nullable_xstrdup(smap_get(options,
                                                     "network-policy"));
    port->gateway_for = nullable_xstrdup(smap_get(options, GATEWAY_KEY_FOR));
    read_gateway_keys(options, &port->gateway_keys);
    port->max_rate = smap_get_ullong(options, "max-rate", 0);
    port->namespace_id = lp ? lp->namespace_id : 0;
    port->roce_mtu = smap_get_uint(options, "roce", 0);
    port->has_mac = eth_addr_from_string(binding->mac, &port->mac);
    free(value_parse_ip(smap_get_def(options, "companion", ""),
                        &port->tunnel));
    port->path = (struct path_port) {
        .name = port->name, .bridge = port->bridge,
        .vlan = get_vlan(binding, lp),
        .up = binding->up, .reason = port->reason,
        .moving = o->latest.moving && !o->holder_is_dead,
        .host = &host->path, .hw_version = binding->hw_version,
        .native_ids = !strcmp(binding->ids, "native"),
        .hca_trusted = !strcmp(smap_get_def(options, "hca", ""), "trusted"),
        .hca_limited = !strcmp(smap_get_def(options, "hca", ""), "transport"),
        .is_limited = smap_get(options, "max-rate"),
        .pin = (pin ? pin->path
                : policy_path_from_string(smap_get_def(options, "pin", ""))),
        .pinned_by = port->pinned_by,
        .allowed_peers = peers ? &port->allowed_peers : NULL,
        .cluster_peers = logical_port_get_peers(lp),
        .group = lp ? lp->group : NULL,
        .pod_namespace = port->pod_namespace,
        .network_policy = port->network_policy,
        .gateway_for = port->gateway_for,
        .has_companion = smap_get(options, "companion"),
        .nic = read_nic(binding),
        .is_ruled = binding->n_ruled && binding->ruled[0],
        .kept_peers = &port->kept_peers,
        .hca_off = smap_get(options, GATEWAY_KEY_OFF),
        .defined = smap_get(options, "defined"),
        .is_protected = smap_get_bool(options, "protected", false),
    };
    port_map_add(&ports, port->bridge, port->name, port);
    if (port->gateway_for) {
        hmap_insert(&gateways, &port->node, hash_string(port->gateway_for, 0));
    }
}

static void
read_ports(const struct port_map *contests, const struct selection *gids,
           const char *own_name, bool own_drained)
{
    struct sset excess = SSET_INITIALIZER(&excess);
    const struct port_map_node *node;

    find_excess_gids(gids, &excess);
    PORT_MAP_FOR_EACH (node, contests) {
        const struct logical_port *lp = logical_port_lookup(node->bridge,
                                                            node->name);
        struct contest *c = node->data;

        decide_contest(c, lp, &excess, own_name, own_drained);
        const struct remote_host *host
            = c->holder ? remote_host_lookup(c->holder->host) : NULL;
        if (host) {
            add_port(c->holder, lp, host);
        }
    }
    sset_destroy(&excess);
}

/* Returns the binding that 'row' is of, if it holds its port, or NULL. */
static const struct pvrec_port_binding *
get_holder(const struct pvrec_port_gid *row, const struct port_map *contests)
{
    const struct contest *c = port_map_find(contests, row->switch_, row->port);

    return c && c->holder && claims_gid_is_formatted(row->gid)
           && !strcmp(c->holder->host, row->host)
           && c->holder->vlan == row->vlan ? c->holder : NULL;
}

static void
add_gid(const struct pvrec_port_gid *row)
{
    struct remote_port *port
        = CONST_CAST(struct remote_port *,
                     remote_port_lookup(row->switch_, row->port));
    uint8_t gid[16];

    if (!port || port->path.n_gids >= PORT_MSG_MAX_GIDS
        || inet_pton(AF_INET6, row->gid, gid) != 1) {
        return;
    }
    port->gids = xrealloc(port->gids,
                          (port->path.n_gids + 1) * sizeof *port->gids);
    memcpy(port->gids[port->path.n_gids++], gid, 16);
    port->path.gids = (const uint8_t (*)[16]) port->gids;
}

static char *
gid_key(const struct pvrec_port_gid *row)
{
    return xasprintf("%s\t%"PRId64"\t%s", row->switch_, get_gid_vlan(row),
                     row->gid);
}

/* A host's claim to a GID. */
struct gid_claim {
    const struct pvrec_port_gid *row;
    const struct pvrec_port_binding *binding;
    bool first;                 /* On another of its hosts. */
};

static bool
is_first(const struct pvrec_port_gid *row)
{
    return !row->claim[0] && row->vlan == get_gid_vlan(row);
}

/* A port that follows its VM stays the first with a GID on all its hosts.
 * Maps the key of each such GID to its port in 'firsts'. */
static void
find_moving_firsts(const struct selection *gids, struct smap *firsts)
{
    for (size_t i = 0; i < gids->n; i++) {
        const struct pvrec_port_gid *row = gids->items[i];

        if (ownership_lookup(row->switch_, row->port)->holder
            && is_first(row)) {
            smap_add_nocopy(firsts, gid_key(row), xstrdup(row->port));
        }
    }
}

static struct claim
make_gid_claim(const struct gid_claim *c, const struct gid_claim *rival,
               const struct pvrec_port_binding *own, const char *own_name,
               bool own_drained)
{
    bool is_lost = rival->binding->up && rival->row->claim[0] && !rival->first
                   && strcmp(rival->row->host, own_name);
    struct claim claim = make_claim(c->binding, own, is_lost, own_name,
                                    own_drained);

    claim.idle = smap_get_bool(&c->binding->options, "idle", false);
    claim.first = c->first || is_first(c->row);
    claim.claimed_at = c->row->claimed_at;
    return claim;
}

/* Who has a GID. */
struct gid_owner {
    struct gid_claim claim;
    const struct pvrec_port_binding *own;       /* This host's port with it. */
};

/* Decides between 'owner' and 'rival'. */
static void
contest_gid(struct gid_owner *owner, const struct gid_claim *rival,
            const char *own_name, bool own_drained)
{
    const struct claim claims[] = {
        make_gid_claim(&owner->claim, rival, owner->own, own_name,
                       own_drained),
        make_gid_claim(rival, &owner->claim, owner->own, own_name,
                       own_drained),
    };

    add_contender(owner->claim.row->host, owner->claim.row->port, own_name,
                  owner->own);
    add_contender(rival->row->host, rival->row->port, own_name, owner->own);
    if (claims_get_holder(claims, 2, NULL) == &claims[1]) {
        owner->claim = *rival;
    }
}

/* Adds 'row' to 'owners', if it is of the binding that holds its port. */
static void
gather_gid(struct shash *owners, const struct pvrec_port_gid *row,
           const struct port_map *contests, const struct smap *firsts,
           const char *own_name, bool own_drained)
{
    struct gid_claim claim = { .row = row,
                               .binding = get_holder(row, contests) };

    if (!claim.binding) {
        return;
    }
    char *key = gid_key(row);
    struct gid_owner *owner = shash_find_data(owners, key);

    claim.first = nullable_string_is_equal(smap_get(firsts, key), row->port);
    if (owner) {
        contest_gid(owner, &claim, own_name, own_drained);
    } else {
        owner = xmalloc(sizeof *owner);
        *owner = (struct gid_owner) {
            .claim = claim,
            .own = strcmp(row->host, own_name) ? NULL : claim.binding,
        };
        shash_add(owners, key, owner);
    }
    free(key);
}

/* Notes that our port of 'row' lost its GID, if that is so. */
static void
check_own_gid(const struct pvrec_port_gid *row, const struct shash *owners,
              const char *own_name)
{
    char *key = gid_key(row);
    const struct gid_owner *owner = shash_find_data(owners, key);

    if (owner && strcmp(owner->claim.row->host, own_name)
        && strcmp(owner->claim.row->port, row->port) != 0
        && !port_map_find(&losses, row->switch_, row->port)) {
        port_map_add(&losses, row->switch_, row->port, xasprintf(
            "port %s of host %s has gid %s: give one of them another address",
            owner->claim.row->port, owner->claim.row->host, row->gid));
    }
    free(key);
}

/* Gives each GID to one port, by the rule for ports.  Ours are looked at
 * first, so that it is known who is in our way. */
static void
read_gids(const struct port_map *contests, const struct selection *gids,
          const char *own_name, bool own_drained)
{
    struct shash owners = SHASH_INITIALIZER(&owners);
    struct smap firsts = SMAP_INITIALIZER(&firsts);
    const struct pvrec_port_gid *row;
    struct shash_node *node;

    find_moving_firsts(gids, &firsts);
    for (int own = 1; own >= 0; own--) {
        for (size_t i = 0; i < gids->n; i++) {
            row = gids->items[i];
            if (own == !strcmp(row->host, own_name)) {
                gather_gid(&owners, row, contests, &firsts, own_name,
                           own_drained);
            }
        }
    }
    for (size_t i = 0; i < gids->n; i++) {
        row = gids->items[i];
        if (!strcmp(row->host, own_name)) {
            check_own_gid(row, &owners, own_name);
        }
    }
    SHASH_FOR_EACH (node, &owners) {
        const struct gid_owner *owner = node->data;

        add_gid(owner->claim.row);
    }
    shash_destroy_free_data(&owners);
    smap_destroy(&firsts);
}

/* Reads the hosts.  Adds the ports to 'scope' that they claim differently. */
static void
read_hosts(struct ovsdb_idl *idl, const char *own_name, const char *instance,
           struct scope *scope)
{
    struct sset claimants = SSET_INITIALIZER(&claimants);
    const struct pvrec_port_binding *row;

    remote_hosts_read(idl, own_name, instance, &claimants);
    host_nqns_read(idl, scope);
    if (!sset_is_empty(&claimants)) {
        PVREC_PORT_BINDING_FOR_EACH (row, idl) {
            if (sset_contains(&claimants, row->host)) {
                sset_add(&scope->ports, row->port);
            }
        }
    }
    sset_destroy(&claimants);
}

/* Reads what is in 'scope' anew, as the host 'own_name', and widens 'scope' to
 * all that may have changed with it. */
void
remote_ports_update(const struct replica *db, const char *own_name,
                    const char *instance, struct scope *scope)
{
    struct port_map contests = PORT_MAP_INITIALIZER(&contests);
    const char *name;

    last_policy_update(db, scope);
    if (scope->all) {
        remote_natives_clear();
        remote_natives_read(last_policy_get_rules(), db);
    }
    if (scope->all || !sset_is_empty(&scope->hosts)) {
        read_hosts(db->idl, own_name, instance, scope);
    }
    SSET_FOR_EACH (name, &unsettled) {
        sset_add(&scope->ports, name);
    }
    replica_add_gid_sharers(db, scope);
    forget(scope);

    struct selection gids = replica_select(db, REPLICA_PORT_GIDS, scope);
    bool drained = remote_hosts_get_own_drain() != HOST_DRAIN_NO;

    gather_contests(db, scope, &contests);
    read_ports(&contests, &gids, own_name, drained);
    read_gids(&contests, &gids, own_name, drained);
    port_map_drop(&contests, &scope_of_all, contest_destroy);
    selection_uninit(&gids);
}

/* Adds those in 'scope' to 'view'.  After an update they must be replaced
 * there, and after one of everything the native endpoints too. */
void
remote_ports_add_to_view(struct path_view *view, const struct scope *scope)
{
    const struct port_map_node *node;

    SELECTION_FOR_EACH (node, port_map_select(&ports, scope)) {
        path_view_add(view, &((const struct remote_port *) node->data)->path);
    }
    if (scope->all) {
        remote_natives_add_to_view(view);
    }
    view->is_stale = outage_is_reported;
    view->is_partial = grace_period_is_open;
}

/* Contains the "struct remote_port"s of gateways, by 'gateway_for'. */
const struct hmap *
remote_ports_get_gateways(void)
{
    return &gateways;
}
