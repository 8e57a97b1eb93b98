/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/memory-report.h"
#include "agent/report/report-private.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/far-direct.h"
#include "agent/channel/far-statistics.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/host-claim.h"
#include "agent/cluster/last-policy.h"
#include "agent/cluster/outage.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/server-certificates.h"
#include "agent/cm/cm.h"
#include "agent/config/certificate.h"
#include "agent/config/complaints.h"
#include "agent/config/vm-user.h"
#include "agent/connect/connect.h"
#include "agent/peer/data-paths.h"
#include "agent/peer/own-address.h"
#include "agent/peer/peer-listener.h"
#include "agent/peer/peers.h"
#include "agent/peer/tunnel.h"
#include "agent/port/counters-page.h"
#include "agent/port/refusals.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/report/blocked-lanes.h"
#include "agent/report/gateway-report.h"
#include "agent/report/ports-in-use.h"
#include "agent/report/roce-report.h"
#include "agent/report/translations.h"
#include "agent/report/usage.h"
#include "agent/rules/rules.h"
#include "agent/ud/companion.h"
#include "agent/ud/mcast.h"
#include "agent/ud/resolve.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/uplink/tap-device.h"
#include "agent/uplink/uplinks.h"
#include "common/escape.h"
#include "common/ovs-compat.h"
#include "common/peer-list.h"
#include "hash.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "packets.h"
#include "timeval.h"
#include "util.h"

static void
put_gid(struct json *json, const char *name, const uint8_t gid[16])
{
    char s[INET6_ADDRSTRLEN];

    inet_ntop(AF_INET6, gid, s, sizeof s);
    json_object_put_string(json, name, s);
}

static void
put_seconds(struct json *json, const char *name, long long int since)
{
    put_int(json, name, MAX(0, time_msec() - since) / 1000);
}

static const char *
state_name(unsigned int state)
{
    static const char *const names[] = { "RESET", "INIT", "RTR", "RTS",
                                         "SQD", "SQE", "ERR" };
    return state < ARRAY_SIZE(names) ? names[state] : "?";
}

static const char *
type_name(unsigned int type)
{
    return (type == PORT_QP_RC ? "RC" : type == PORT_QP_UC ? "UC"
            : type == PORT_QP_UD ? "UD" : "?");
}

/* Returns the path of 'c' as operators read it. */
const char *
report_path_name(const struct channel *c)
{
    return (far_channel_is_relayed(c) && !c->by_hca ? "tcp (relayed)"
            : port_path_name(channel_get_path(c)));
}

static const char *
wish_path_name(const struct wish *w)
{
    switch (w->binding.state) {
    case BINDING_BOUND:
        return (!w->binding.from ? report_path_name(w->channel) : "moving");
    case BINDING_RESUMING:
        return "resuming";
    case BINDING_NONE:
    case BINDING_UNBOUND:
    case BINDING_CLOSED:
        return "unbound";
    case BINDING_PENDING:
    case BINDING_MIGRATING:
    default:
        return (w->answer == PORT_ANSWER_WAITING ? "waiting"
                : w->answer == PORT_ANSWER_NO_TARGET ? "no-target"
                : "refused");
    }
}

/* QPs. */

static void
put_channel(struct json *json, const struct channel *c)
{
    enum stream_kind kind = far_statistics_get_kind(c, 0);

    put_int(json, "channel", c->id);
    if (kind) {
        json_object_put_string(json, "stream", stream_kind_name(kind));
    }
}

static void
put_wish(struct json *json, const struct wish *w)
{
    struct path_decision d;

    put_gid(json, "peer_gid", w->peer_gid);
    put_int(json, "peer_qpn", w->peer_qpn);
    if (wish_is(w, BINDING_BOUND)) {
        json_object_put_string(json, "peer_port", wish_peer_port(w));
        if (!w->peer && w->far_host) {
            json_object_put_string(json, "peer_host", w->far_host);
        }
        put_channel(json, w->channel);
        if (channel_get_path(w->channel) == PORT_PATH_HCA && w->channel->far
            && !w->binding.from) {
            json_object_put_string(json, "hca_kind",
                                   w->channel->by_hca
                                   ? "transport" : "offload");
        }
    } else {
        path_decide(registry_get_view(), &w->session->port->path,
                    w->peer_gid, w->qp_type, &d);
        if (d.dst) {
            json_object_put_string(json, "peer_port", d.dst->name);
        }
    }
    json_object_put_string(json, "path", wish_path_name(w));
    put_seconds(json, "since_s", w->since);
    if (w->rule) {
        json_object_put_string(json, "rule", w->rule);
    }
    json_object_put_string(json, "reason", w->reason);
}

void
report_put_traffic(struct json *json, const struct traffic *t)
{
    put_int(json, "tx_bytes", t->tx_bytes);
    put_int(json, "tx_messages", t->tx_messages);
    put_int(json, "rx_bytes", t->rx_bytes);
    put_int(json, "rx_messages", t->rx_messages);
    put_int(json, "retries", t->retries);
    put_int(json, "rnr_naks", t->rnr_naks);
    put_int(json, "tx_drops", t->tx_drops);
    put_int(json, "rx_drops", t->rx_drops);
}

/* Since when 'r' of 's' leads where it does, by 'c' or nowhere, and why. */
static void
put_why(struct json *json, const struct session *s, const struct resolve *r,
        const struct channel *c)
{
    struct path_decision d;

    path_decide_qp(registry_get_view(), &s->port->path, r->peer_gid,
                   PORT_QP_UD, session_why_no_hca(s), &d);
    put_seconds(json, "since_s", r->since);
    json_object_put_string(json, "reason",
                           c ? d.rule
                           : d.path == PORT_PATH_NONE ? d.reason
                           : r->reason ? r->reason : "");
}

/* Where UD QP 'qpn' of 's' sends to, as far as it is remembered. */
static struct json *
destinations_of(const struct session *s, uint32_t qpn)
{
    struct json *array = json_array_create_empty();
    const struct resolve *r;

    LIST_FOR_EACH (r, qp_node, resolve_list(s, qpn)) {
        const struct channel *c = channel_lookup(r->channel);
        struct json *json = json_object_create();

        put_gid(json, "peer_gid", r->peer_gid);
        put_int(json, "peer_qpn", r->peer_qpn);
        if (r->peer_gid[0] == 0xff) {
            put_int(json, "members", mcast_count(s, r->peer_gid));
        } else {
            put_why(json, s, r, c);
        }
        json_object_put_string(json, "path",
                               r->peer_gid[0] == 0xff ? "group"
                               : c ? report_path_name(c)
                               : "no-target");
        if (r->far.host) {
            json_object_put_string(json, "peer_host", r->far.host);
        }
        if (c) {
            json_object_put_string(json, "peer_port",
                                   c->native ? "native endpoint"
                                   : r->far.port ? r->far.port
                                   : r->port ? r->port->name : "?");
            put_channel(json, c);
        }
        json_array_add(array, json);
    }
    return array;
}

/* Adds the QPs of 'lease' that 's' has, by its own claim or by a wish. */
static void
add_qps(const struct session *s, const struct lease *lease,
        struct json *array)
{
    for (uint32_t qpn = lease->first; qpn < lease->first + lease->count;
         qpn++) {
        struct counters_qp qp;
        struct traffic traffic;
        bool live = counters_page_get_qp(s, lease, qpn, &qp, &traffic);
        const struct wish *w = connect_lookup(s, qpn);

        if (!live && !w) {
            continue;
        }

        struct json *json = json_object_create();
        put_int(json, "qpn", qpn);
        json_object_put_string(json, "type",
                               type_name(live ? qp.type : w->qp_type));
        json_object_put_string(json, "state",
                               live ? state_name(qp.state) : "?");
        report_put_traffic(json, &traffic);
        if (w) {
            put_wish(json, w);
        }
        if (live && qp.type == PORT_QP_UD) {
            json_object_put(json, "destinations", destinations_of(s, qpn));
        }
        json_array_add(array, json);
    }
}

static struct json *
qps_of_session(const struct session *s)
{
    const struct lease_space *space = &s->port->qps;
    struct json *array = json_array_create_empty();

    for (size_t i = 0; i < space->n; i++) {
        if (space->leases[i].owner == s && s->counters) {
            add_qps(s, &space->leases[i], array);
        }
    }
    return array;
}

/* Ports and sessions. */

static struct json *
vm_to_json(const struct session *s)
{
    static const char *const wakings[PORT_VM_WAKING_MASK + 1] = {
        [PORT_VM_BY_TRAP] = "trap",
        [PORT_VM_BY_POLLING] = "polling",
        [PORT_VM_BY_FAULT] = "page fault",
        [PORT_VM_BY_SIGNAL] = "signal",
    };
    struct json *json = json_object_create();

    put_int(json, "device_version", s->vm->device_version);
    if (wakings[s->vm->waking]) {
        json_object_put_string(json, "wakes_by", wakings[s->vm->waking]);
    }
    json_object_put(json, "relayed",
                    json_boolean_create(!session_may_hold_tcp(s)));
    if (s->vm->problem[0]) {
        json_object_put_string(json, "problem", s->vm->problem);
    }
    if (s->vm->port_problem[0]) {
        json_object_put_string(json, "port_problem", s->vm->port_problem);
    }
    if (companion_get_problem(s->port)) {
        json_object_put_string(json, "companion_problem",
                               companion_get_problem(s->port));
    }
    return json;
}

/* Adds each cause for which 's' has a relay, with one peer as an example. */
static void
put_relays(struct json *json, const struct session *s)
{
    struct hmapx seen = HMAPX_INITIALIZER(&seen);
    const struct channel_end *end = NULL;
    struct json *array = NULL;

    LIST_FOR_EACH (end, node, &s->ends) {
        const struct relay_explanation *why = far_direct_explain(end->channel);

        if (why && hmapx_add(&seen, (void *) why)) {
            struct json *relay = json_object_create();

            json_object_put_string(relay, "peer_port",
                                   far_channel_get_port(end->channel));
            json_object_put_string(relay, "cause", why->cause);
            if (why->remedy) {
                json_object_put_string(relay, "remedy", why->remedy);
            }
            array = array ? array : json_array_create_empty();
            json_array_add(array, relay);
        }
    }
    if (array) {
        json_object_put(json, "relays", array);
    }
    hmapx_destroy(&seen);
}

static struct json *
session_to_json(const struct session *s, bool with_qps)
{
    struct json *json = json_object_create();
    uint32_t n_qps, n_cqs, n_mrs;

    counters_page_get_objects(s, &n_qps, &n_cqs, &n_mrs);
    put_int(json, "session", s->id);
    put_int(json, "pid", s->pid);
    put_int(json, "uid", s->uid);
    json_object_put_string(json, "program", s->comm);
    put_seconds(json, "since_s", s->since);
    put_int(json, "qps", n_qps);
    put_int(json, "cqs", n_cqs);
    put_int(json, "mrs", n_mrs);
    memory_report_put(json, s);
    put_relays(json, s);
    if (s->vm) {
        json_object_put(json, "vm", vm_to_json(s));
    }
    if (with_qps) {
        far_statistics_put(json, s);
        json_object_put(json, "qp", qps_of_session(s));
        json_object_put(json, "listens", cm_services_to_json(s));
    }
    return json;
}

static void
put_separation(struct json *json, const struct port *port)
{
    const struct reprieve *reprieve = &port->separation.reprieve;

    if (port->path.reason && port->path.reason == port->separation.reason) {
        json_object_put(json, "unseparated", json_boolean_create(true));
    }
    if (reprieve->is_surveying) {
        json_object_put(json, "surveying", json_boolean_create(true));
    } else if (path_is_unseparated(&port->path)
               && !sset_is_empty(&reprieve->peers)) {
        json_object_put(json, "kept_peers", json_string_create_nocopy(
            peer_list_format(&reprieve->peers)));
    } else if (path_is_unseparated(&port->path) && port->path.up
               && path_admits_natives(registry_get_view(), &port->path)) {
        json_object_put(json, "natives_closed", json_boolean_create(true));
    }
}

static struct json *
port_to_json(const struct port *port)
{
    struct json *json = json_object_create();
    struct json *gids = json_array_create_empty();

    json_object_put_string(json, "port", port->name);
    json_object_put_string(json, "bridge", port->bridge);
    put_int(json, "vlan", port->vlan);
    json_object_put_format(json, "mac", ETH_ADDR_FMT,
                           ETH_ADDR_ARGS(port->id.mac));
    for (size_t i = 0; i < port->id.n_gids; i++) {
        char s[INET6_ADDRSTRLEN];

        inet_ntop(AF_INET6, port->id.gids[i], s, sizeof s);
        json_array_add(gids, json_string_create(s));
    }
    json_object_put(json, "gids", gids);
    json_object_put_format(json, "namespace", "0x%016"PRIx64,
                           port->namespace_id);
    json_object_put_string(json, "ids", port_ids_name(&port->options));
    json_object_put_string(json, "state", port->path.up ? "up" : "down");
    if (port->path.reason) {
        json_object_put_string(json, "reason", port->path.reason);
    }
    if (port_get_config_error(port)) {
        json_object_put_string(json, "config_error",
                               port_get_config_error(port));
    }
    if (port_is_of_pod(port)) {
        json_object_put_format(json, "pod", "%s/%s",
                               port->policy.pod.namespace,
                               port->policy.pod.name);
    }
    if (port_is_spare(port)
        || (port->no_tap && port->path.reason == port->no_tap
            && !ports_in_use_has(port))) {
        json_object_put(json, "standby", json_boolean_create(true));
    }
    put_separation(json, port);
    port_put_warning(port, json);
    rate_limit_put_json(&port->limit, json);
    return json;
}

/* Adds what the agent counted of 'port'. */
void
report_put_calls(struct json *json, const struct port *port)
{
    put_int(json, "calls", port->calls_group.n_served);
    put_int(json, "calls_overtaken", port->calls_group.n_overtaken);
    put_int(json, "refused", port->n_refused + port->n_denied);
    if (port->n_denied) {
        put_int(json, "refused_connections", port->n_denied);
    }
    put_int(json, "tickets_refused", port->n_tickets_refused);
    put_int(json, "violations", port->n_violations);
    refusals_put(json, port);
}

static struct json *
sessions_of_port(const struct port *port, bool with_qps)
{
    struct json *array = json_array_create_empty();
    const struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->greeted && !s->dead) {
            json_array_add(array, session_to_json(s, with_qps));
        }
    }
    return array;
}

/* Appends a line for each port that is down, or only for 'only'. */
void
report_format_down(const struct port *only, struct ds *ds)
{
    size_t n;
    const struct port **sorted = registry_get_sorted(&n);

    for (size_t i = 0; i < n; i++) {
        if (sorted[i]->path.reason && (!only || sorted[i] == only)) {
            escape_format(ds, "port %s is down: %s\n", sorted[i]->name,
                          sorted[i]->path.reason);
        }
    }
    free(sorted);
}

/* Adds an object for each thing that is wrong with this host. */
static void
report_problems(struct json *array)
{
    const char *const problems[] = {
        outage_get_problem(), certificate_get_problem(), peers_get_problem(),
        host_claim_get_loss(), host_claim_get_rival(),
        remote_hosts_get_clash(), cluster_get_problem(),
        own_address_get_problem(), server_certificates_get_problem(),
        peer_listener_get_problem(), tunnel_get_problem(),
        vm_user_get_problem(), last_policy_get_problem(),
        tap_device_get_problem(), tunnel_get_refusal(),
    };

    for (size_t i = 0; i < ARRAY_SIZE(problems); i++) {
        if (problems[i]) {
            struct json *json = json_object_create();

            json_object_put_string(json, "problem", problems[i]);
            json_array_add(array, json);
        }
    }
}

static void
put_uplink_usage(const struct uplink *u, struct json *json)
{
    const struct uplink_usage usage = usage_get(u);

    put_int(json, "qps", usage.n_qps);
    put_int(json, "nvme_queues", usage.n_queues);
}

struct json *
report_show(const struct port *only)
{
    struct shash shown = SHASH_INITIALIZER(&shown);
    struct json *array = json_array_create_empty();
    size_t n;
    const struct port **sorted = registry_get_sorted(&n);

    for (size_t i = 0; i < n; i++) {
        if (!only || sorted[i] == only) {
            struct json *json = port_to_json(sorted[i]);

            report_put_calls(json, sorted[i]);
            roce_report_put(json, sorted[i]);
            gateway_report_put(json, sorted[i]);
            if (sorted[i]->n_crashes) {
                put_int(json, "crash_age_s",
                        MAX(0, time_wall_msec() - sorted[i]->health.crashed_at)
                        / 1000);
            }
            if (only && port_is_of_pod(only)) {
                json_object_put(json, "published", json_boolean_create(
                    cluster_has_port(only->bridge, only->name)));
            }
            json_object_put(json, "sessions",
                            sessions_of_port(sorted[i], true));
            json_array_add(array, json);
            shash_add(&shown, sorted[i]->name, json);
        }
    }
    rules_report(&shown);
    shash_destroy(&shown);
    for (size_t i = 0; i < n && !only; i++) {
        blocked_lanes_report(array, sorted[i]);
    }
    free(sorted);
    if (!only) {
        uplinks_report(array, put_uplink_usage);
        roce_uplinks_report(array);
        peers_report(array);
        report_problems(array);
        data_paths_report(array);
        complaints_report(array);
    }
    return array;
}

struct json *
report_qps(const struct port *only)
{
    struct json *array = json_array_create_empty();
    size_t n;
    const struct port **sorted = registry_get_sorted(&n);

    for (size_t i = 0; i < n; i++) {
        const struct session *s;

        if (only && sorted[i] != only) {
            continue;
        }
        LIST_FOR_EACH (s, node, &sorted[i]->sessions) {
            struct json *qps = qps_of_session(s);

            for (size_t j = 0; j < json_array_size(qps); j++) {
                struct json *qp = json_clone(json_array_at(qps, j));

                json_object_put_string(qp, "port", sorted[i]->name);
                put_int(qp, "session", s->id);
                json_array_add(array, qp);
            }
            json_destroy(qps);
        }
    }
    free(sorted);
    return array;
}

/* Channels. */

static struct json *
end_to_json(const struct channel *c, int side)
{
    const struct channel_end *end = &c->ends[side];
    struct json *json = json_object_create();

    if (end->session) {
        json_object_put_string(json, "port", end->session->port->name);
        put_int(json, "session", end->session->id);
        put_int(json, "pid", end->session->pid);
    } else if (c->far) {
        if (far_channel_get_port(c)[0]) {
            json_object_put_string(json, "port", far_channel_get_port(c));
        }
        json_object_put_string(json, "host", far_channel_get_host(c));
    } else if (c->native) {
        json_object_put_string(json, "port", "native endpoints");
    }
    return json;
}

static int
compare_channels(const void *a_, const void *b_)
{
    const struct channel *const *a = a_;
    const struct channel *const *b = b_;

    return (*a)->id < (*b)->id ? -1 : (*a)->id > (*b)->id;
}

static bool
channel_is_of(const struct channel *c, const struct port *port)
{
    return ((c->ends[0].session && c->ends[0].session->port == port)
            || (c->ends[1].session && c->ends[1].session->port == port));
}

/* Brings the count of bytes that 'c' has carried up to date. */
static void
count_carried(const struct channel *c)
{
    const struct wish *w;

    LIST_FOR_EACH (w, channel_node, &c->wishes) {
        if (!w->binding.from) {
            counters_page_set_channel(w->session, w->qpn, c);
        }
    }
}

struct json *
report_channels(const struct port *only)
{
    const struct hmap *all = channel_get_all();
    const struct channel **sorted = xcalloc(hmap_count(all) + 1,
                                            sizeof *sorted);
    struct json *array = json_array_create_empty();
    const struct channel *c;
    size_t n = 0;

    HMAP_FOR_EACH (c, id_node, all) {
        if (!only || channel_is_of(c, only)) {
            sorted[n++] = c;
        }
    }
    qsort(sorted, n, sizeof *sorted, compare_channels);
    for (size_t i = 0; i < n; i++) {
        struct json *json = json_object_create();

        c = sorted[i];
        count_carried(c);
        put_int(json, "channel", c->id);
        json_object_put_string(json, "path",
                               port_path_name(channel_get_path(c)));
        json_object_put(json, "ends",
                        json_array_create_2(end_to_json(c, 0),
                                            end_to_json(c, 1)));
        json_object_put(json, "loop", json_boolean_create(c->loop));
        json_object_put(json, "resumed", json_boolean_create(c->resumed));
        json_object_put(json, "complete",
                        json_boolean_create(channel_is_complete(c)));
        put_int(json, "lanes", c->n_lanes);
        put_int(json, "bytes",
                c->path == PORT_PATH_TCP || c->path == PORT_PATH_ROCE
                ? c->n_carried : c->shm_size);
        put_int(json, "carried_bytes", c->n_carried);
        put_int(json, "qps", ovs_list_size(&c->wishes));
        put_seconds(json, "since_s", c->since);
        json_array_add(array, json);
    }
    free(sorted);
    return array;
}

/* Ids. */

struct json *
report_ids(const struct port *only)
{
    struct json *array = json_array_create_empty();
    size_t n;
    const struct port **sorted = registry_get_sorted(&n);

    for (size_t i = 0; i < n; i++) {
        const struct port *port = sorted[i];
        struct json *leases = json_array_create_empty();

        if (only && port != only) {
            json_destroy(leases);
            continue;
        }
        for (size_t j = 0; j < port->qps.n; j++) {
            const struct lease *l = &port->qps.leases[j];
            struct json *lease = json_object_create();

            put_int(lease, "first", l->first);
            put_int(lease, "count", l->count);
            put_int(lease, "session", ((struct session *) l->owner)->id);
            json_array_add(leases, lease);
        }

        struct json *json = port_to_json(port);
        put_int(json, "qps_leased", port->qps.n_qpns);
        put_int(json, "max_qp", port->options.max_qp);
        put_int(json, "cqs_leased", port->n_cqs);
        put_int(json, "max_cq", port->options.max_cq);
        put_int(json, "mrs_leased", port->n_mrs);
        put_int(json, "max_mr", port->options.max_mr);
        put_int(json, "channels", port->n_channels);
        put_int(json, "max_channels", port->options.max_channels);
        put_int(json, "shm_bytes", port->shm_bytes);
        put_int(json, "max_shm", port->options.max_shm);
        json_object_put(json, "leases", leases);
        translations_report(port, json);
        json_array_add(array, json);
    }
    free(sorted);
    return array;
}
