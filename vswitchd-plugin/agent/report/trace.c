/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/trace.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/direct.h"
#include "agent/channel/far-channel.h"
#include "agent/channel/uplink-proof.h"
#include "agent/cluster/remote-ports.h"
#include "agent/connect/far-wish.h"
#include "agent/connect/wish.h"
#include "agent/gateway/array-probe.h"
#include "agent/path/path.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/report/gateway-report.h"
#include "agent/stream/relay-cause.h"
#include "common/appctl.h"
#include "common/escape.h"
#include "common/path-causes.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "svec.h"
#include "timeval.h"
#include "unixctl.h"
#include "util.h"

#define PROBE_MS 4000           /* ovs-vswitchd waits 5 s for an answer. */
#define MAX_PROBE_MS 60000

struct trace {
    const struct port *src;
    uint8_t gid[16];
    char gid_string[INET6_ADDRSTRLEN];
    enum port_qp_type qp_type;
    bool as_json;
    unsigned int probe_ms;      /* 0: nothing is sent. */
    unsigned int array_port;
    const char *dst_down;       /* Why the port that was named is down. */

    struct path_decision decision;
    struct path_step steps[PATH_MAX_STEPS];
    size_t n_steps;
    struct json *probed;        /* Of array_probe_run(), or NULL. */
};

/* Returns the name of the cause if the VM has lost its path, else NULL. */
static const char *
find_loss(const struct trace *t)
{
    char text[INET6_ADDRSTRLEN];

    return smap_get(&t->src->arrays.lost,
                    gateway_report_address(t->gid, text));
}

static const struct qp_type_name {
    const char *name;
    enum port_qp_type type;
} qp_types[] = {
    { "RC", PORT_QP_RC }, { "UC", PORT_QP_UC }, { "UD", PORT_QP_UD },
};

static const char *
qp_type_name(enum port_qp_type type)
{
    for (size_t i = 0; i < ARRAY_SIZE(qp_types); i++) {
        if (qp_types[i].type == type) {
            return qp_types[i].name;
        }
    }
    return "?";
}

/* Arguments. */

/* Stores the first GID of the port 'name' in 'gid': one of this host, or one
 * of the switch of 't->src' on another host. */
static bool
find_port(const char *name, struct trace *t, uint8_t gid[16])
{
    const struct remote_port *remote = remote_port_lookup(t->src->bridge,
                                                          name);
    const struct port *port = registry_lookup(name);

    if (port && remote && port_stands_by(port)) {
        port = NULL;
    }
    t->dst_down = (port ? port->path.reason
                   : remote && !remote->path.up ? remote->path.reason : NULL);
    if (port) {
        memcpy(gid, port->id.gids[0], 16);
    } else if (remote && remote->path.n_gids) {
        memcpy(gid, remote->path.gids[0], 16);
    }
    return port || (remote && remote->path.n_gids);
}

/* A destination is a GID, an IPv4 address, or the name of a port, whose first
 * GID is meant then. */
static char *
parse_destination(const char *s, struct trace *t)
{
    struct in_addr ip4;

    if (find_port(s, t, t->gid)) {
        /* Done. */
    } else if (t->dst_down) {
        return xasprintf("port %s is down: %s", s, t->dst_down);
    } else if (inet_pton(AF_INET, s, &ip4) == 1) {
        memset(t->gid, 0, 10);
        memset(&t->gid[10], 0xff, 2);
        memcpy(&t->gid[12], &ip4, 4);
    } else if (inet_pton(AF_INET6, s, t->gid) != 1) {
        return xasprintf("\"%s\" is neither a GID (as pvrdma/show has them), "
                         "nor an IPv4 address, nor a port of this host or of "
                         "switch %s that has a GID", s, t->src->bridge);
    }
    inet_ntop(AF_INET6, t->gid, t->gid_string, sizeof t->gid_string);
    return NULL;
}

static char *
parse_qp_type(const char *s, struct trace *t)
{
    for (size_t i = 0; i < ARRAY_SIZE(qp_types); i++) {
        if (!strcasecmp(qp_types[i].name, s)) {
            t->qp_type = qp_types[i].type;
            return NULL;
        }
    }
    return xasprintf("--qp-type must be RC, UC or UD, not \"%s\"", s);
}

/* Takes the number in 'option', which is "--NAME=NUMBER". */
static char *
parse_number(const char *option, unsigned int max, unsigned int *np)
{
    int n = (int) strcspn(option, "=");

    return str_to_uint(option + n + 1, 10, np) && *np && *np <= max ? NULL
           : xasprintf("%.*s must be 1 to %u", n, option, max);
}

static char *
parse_arguments(int argc, const char *argv[], struct trace *t)
{
    const char *words[2];
    size_t n_words = 0;
    char *error = NULL;

    t->qp_type = PORT_QP_RC;
    t->array_port = GATEWAY_PORT;
    for (int i = 1; i < argc && !error; i++) {
        if (!strcmp(argv[i], "--format=json")) {
            t->as_json = true;
        } else if (!strcmp(argv[i], "--format=text")) {
            t->as_json = false;
        } else if (!strncmp(argv[i], "--qp-type=", 10)) {
            error = parse_qp_type(argv[i] + 10, t);
        } else if (!strcmp(argv[i], "--probe")) {
            t->probe_ms = PROBE_MS;
        } else if (!strncmp(argv[i], "--probe=", 8)) {
            error = parse_number(argv[i], MAX_PROBE_MS, &t->probe_ms);
        } else if (!strncmp(argv[i], "--array-port=", 13)) {
            error = parse_number(argv[i], UINT16_MAX, &t->array_port);
        } else if (argv[i][0] == '-' || n_words == 2) {
            error = xasprintf("pvrdma/trace: \"%s\" is too much; usage: "
                              "pvrdma/trace %s", argv[i],
                              appctl_get_usage("pvrdma/trace"));
        } else {
            words[n_words++] = argv[i];
        }
    }
    if (!error && n_words < 2) {
        error = xstrdup("pvrdma/trace takes a port of this host and a "
                        "destination: a GID, an IPv4 address or a port");
    }
    if (!error) {
        error = registry_find(words[0], &t->src);
    }
    return error ? error : parse_destination(words[1], t);
}

/* Deciding. */

/* Returns what is known of the uplinks toward the destination, or NULL. */
static const struct uplink_proof *
get_proof(const struct trace *t)
{
    return path_is_far(t->decision.dst)
           ? uplink_proof_get(t->src->bridge, t->decision.dst->host->name)
           : NULL;
}

static void
decide(struct trace *t)
{
    const struct path_view *view = registry_get_view();
    struct path_decision *d = &t->decision;

    path_decide(view, &t->src->path, t->gid, t->qp_type, d);

    const struct uplink_proof *p = get_proof(t);
    const char *no_uplinks
        = !p ? NULL : p->state == UPLINK_PROOF_FAILED ? UPLINK_PROOF_FAILURE
          : uplink_proof_check_ipsec(p->bridge, p->host,
                                     d->path == PORT_PATH_HCA && d->pinned);
    t->n_steps = path_trace(view, &t->src->path, t->gid, t->qp_type,
                            no_uplinks, d, t->steps);
}

static enum port_path
get_verdict(const struct trace *t)
{
    return t->decision.path && t->decision.by_uplinks ? PORT_PATH_HCA
                                                      : t->decision.path;
}

/* Output. */

static bool
has_relay_to(const struct session *s, const char *peer)
{
    const struct channel_end *end = NULL;

    LIST_FOR_EACH (end, node, &s->ends) {
        if (far_channel_is_relayed(end->channel)
            && !strcmp(far_channel_get_port(end->channel), peer)) {
            return true;
        }
    }
    return false;
}

/* Does any session of 'port' get relays to 'dst'?  Without a session: would an
 * ordinary process?  The other host's causes show only in existing streams. */
static bool
gets_relays(const struct port *port, const struct path_port *dst)
{
    const char *host = dst->host->name;
    bool unreachable = relay_cause_of_pair(
        (struct relay_pair_name) { port->name, host, dst->name });
    const struct session *s;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (!session_may_hold_tcp(s) && s->greeted && !s->reader
            && (unreachable || relay_cause_of_session(s, host)
                || has_relay_to(s, dst->name))) {
            return true;
        }
    }
    return !port->n_sessions && !port->options.trust_host
           && (unreachable || relay_cause_of_port(port, host));
}

/* Does the guest get a relay instead of the tunnel's socket? */
static bool
is_relayed(const struct trace *t)
{
    const struct path_decision *d = &t->decision;

    return get_verdict(t) == PORT_PATH_TCP && path_is_far(d->dst)
           && gets_relays(t->src, d->dst);
}

/* Returns the port of this host that 't' leads to by memcpy, if it or the
 * source is in a direct group; otherwise NULL. */
static const struct port *
find_direct_peer(const struct trace *t)
{
    const struct port *dst = t->decision.path == PORT_PATH_MEMCPY
                             ? registry_lookup(t->decision.dst->name) : NULL;

    return dst && (dst->options.direct_group || t->src->options.direct_group)
           ? dst : NULL;
}

static void
put_direct(const struct trace *t, struct ds *ds)
{
    const struct port *dst = find_direct_peer(t);
    const struct port *limited = dst ? direct_find_limited(t->src, dst) : NULL;

    if (limited) {
        escape_format(ds, "direct copies: no; %s has a rate limit, which they "
                      "would not keep\n", limited->name);
    } else if (dst && direct_ports_match(t->src, dst)
               && t->qp_type == PORT_QP_RC) {
        escape_format(ds, "direct copies: yes, in group %s; pvrdma/show says "
                      "which regions take them\n", dst->options.direct_group);
    } else if (dst) {
        ds_put_cstr(ds, t->qp_type == PORT_QP_RC
                        ? "direct copies: no; give both ports the same "
                          "options:direct-group\n"
                        : "direct copies: no; only RC makes them\n");
    }
}

/* Returns why 'w', of the port that 't' is about, is not on the path that was
 * decided, though its peer is at the destination; or NULL. */
static const char *
why_elsewhere(const struct trace *t, const struct wish *w)
{
    if (get_verdict(t) != PORT_PATH_HCA || !wish_is(w, BINDING_BOUND)
        || !path_is_at(t->decision.dst, w->far_host, w->far_port)) {
        return NULL;
    }
    return w->binding.adapter == BINDING_ADAPTER_UNFIT ? wish_why_no_hca(w)
           : channel_get_path(w->channel) == PORT_PATH_HCA ? NULL
           : session_why_no_hca(w->session) ? session_why_no_hca(w->session)
           : far_wish_get_obstacles(w).no_transport;
}

/* Adds the queue pairs that take another path to 'ds' or, if that is NULL, to
 * 'array'. */
static void
put_others(const struct trace *t, struct ds *ds, struct json *array)
{
    const struct session *s;
    const struct wish *w;

    LIST_FOR_EACH (s, node, &t->src->sessions) {
        HMAP_FOR_EACH (w, node, &s->wishes) {
            const char *why = why_elsewhere(t, w);
            const char *path = !why ? NULL
                               : w->channel->by_hca ? "hca (transport)"
                               : port_path_name(w->channel->path);

            if (why && ds) {
                ds_put_format(ds, "but qp 0x%x by %s: %s\n", w->qpn, path,
                              why);
            } else if (why) {
                struct json *json = json_object_create();

                json_object_put(json, "qpn", json_integer_create(w->qpn));
                json_object_put_string(json, "path", path);
                json_object_put_string(json, "reason", why);
                json_array_add(array, json);
            }
        }
    }
}

/* Returns the complaint of the port's VM, if it may spoil the verdict. */
static const char *
vm_problem(const struct trace *t)
{
    return t->decision.path == PORT_PATH_NONE ? NULL
                                              : vm_session_get_problem(t->src);
}

static char *
format_text(const struct trace *t)
{
    const struct path_decision *d = &t->decision;
    struct ds ds = DS_EMPTY_INITIALIZER;

    escape_format(&ds, "%s (bridge %s, vlan %u) -> %s, %s\n", t->src->name,
                  t->src->bridge, t->src->vlan, t->gid_string,
                  qp_type_name(t->qp_type));
    if (t->dst_down) {
        escape_format(&ds, "the destination is down: %s\n", t->dst_down);
    }
    ds_put_char(&ds, '\n');
    for (size_t i = 0; i < t->n_steps; i++) {
        const struct path_step *s = &t->steps[i];

        ds_put_format(&ds, "%2"PRIuSIZE". %s\n", i + 1, s->question);
        escape_format(&ds, "    %s%s\n", s->found,
                      s->decided ? "  <- decides" : "");
    }
    if (get_proof(t)) {
        char *text = uplink_proof_describe(get_proof(t));

        ds_put_format(&ds, "\nuplinks: %s", text);
        free(text);
    }
    ds_put_format(&ds, "\nverdict: %s (%s)\n",
                  d->by_gateway ? "gateway"
                  : d->path == PORT_PATH_NONE ? "no path"
                  : is_relayed(t) ? "tcp (relayed)"
                  : port_path_name(get_verdict(t)), d->rule);
    put_direct(t, &ds);
    put_others(t, &ds, NULL);
    if (vm_problem(t)) {
        escape_format(&ds, "but the VM reports: %s\n", vm_problem(t));
    }
    if (d->path == PORT_PATH_NONE && !d->by_gateway) {
        escape_format(&ds, "because: %s\n", d->reason);
        ds_put_format(&ds, "the guest is told: %s\n", d->guest_reason);
    }
    if (t->probed) {
        array_probe_format(t->probed, &ds);
    }
    if (find_loss(t)) {
        ds_put_format(&ds, "the VM's path there is lost: %s\n",
                      path_causes[path_cause_from_string(find_loss(t))].text);
    }
    return ds_steal_cstr(&ds);
}

static char *
format_json(const struct trace *t)
{
    const struct path_decision *d = &t->decision;
    struct json *top = json_object_create();
    struct json *steps = json_array_create_empty();
    struct json *others = json_array_create_empty();

    for (size_t i = 0; i < t->n_steps; i++) {
        const struct path_step *s = &t->steps[i];
        struct json *step = json_object_create();

        json_object_put_string(step, "rule", s->rule);
        json_object_put_string(step, "question", s->question);
        json_object_put_string(step, "found", s->found);
        json_object_put(step, "decided", json_boolean_create(s->decided));
        json_array_add(steps, step);
    }
    json_object_put_string(top, "port", t->src->name);
    json_object_put_string(top, "gid", t->gid_string);
    json_object_put_string(top, "qp_type", qp_type_name(t->qp_type));
    json_object_put(top, "steps", steps);
    json_object_put_string(top, "path", d->by_gateway ? "gateway"
                                        : port_path_name(get_verdict(t)));
    if (get_proof(t)) {
        json_object_put(top, "uplinks", json_string_create_nocopy(
            uplink_proof_describe(get_proof(t))));
    }
    if (get_proof(t) && get_proof(t)->state != UPLINK_PROOF_UNKNOWN) {
        json_object_put(top, "uplinks_work", json_boolean_create(
            get_proof(t)->state == UPLINK_PROOF_PASSED));
    }
    if (path_is_far(d->dst)) {
        json_object_put_string(top, "host", d->dst->host->name);
    }
    if (t->probed) {
        json_object_put(top, "probe", json_clone(t->probed));
    }
    if (find_loss(t)) {
        char text[INET6_ADDRSTRLEN];

        json_object_put_string(top, "lost_array",
                               gateway_report_address(t->gid, text));
        json_object_put_string(top, "lost_cause", find_loss(t));
    }
    json_object_put(top, "relayed", json_boolean_create(is_relayed(t)));
    if (find_direct_peer(t)) {
        json_object_put(top, "direct", json_boolean_create(
            t->qp_type == PORT_QP_RC
            && direct_ports_match(t->src, find_direct_peer(t))
            && !direct_find_limited(t->src, find_direct_peer(t))));
    }
    json_object_put(top, "untraced", json_boolean_create(
        d->is_untraced && t->src->separation.has_rules));
    json_object_put(top, "kept", json_boolean_create(d->is_reprieved));
    json_object_put_string(top, "rule", d->rule);
    json_object_put_string(top, "reason", d->reason);
    if (t->dst_down) {
        json_object_put_string(top, "destination_down", t->dst_down);
    }
    put_others(t, NULL, others);
    json_object_put(top, "others", others);
    if (vm_problem(t)) {
        json_object_put_string(top, "vm_problem", vm_problem(t));
    }
    if (d->path == PORT_PATH_NONE && !d->by_gateway) {
        json_object_put_string(top, "guest_reason", d->guest_reason);
    }
    char *s = json_to_string(top, JSSF_SORT);
    json_destroy(top);
    return s;
}

/* A command that waits for the first verdict of the network's rules, or for
 * its probe. */
struct request {
    struct ovs_list node;       /* In 'requests'. */
    struct unixctl_conn *conn;
    struct svec arguments;
    long long int started;      /* time_msec(). */
    struct array_probe probe;
};

static struct ovs_list requests = OVS_LIST_INITIALIZER(&requests);

/* Replies to 'r' and frees it, unless it 'may_wait' and has to. */
static void
answer(struct request *r, bool may_wait)
{
    struct trace t = { .as_json = false };
    char *error = parse_arguments((int) r->arguments.n,
                                  (const char **) r->arguments.names, &t);

    if (error) {
        unixctl_command_reply_error(r->conn, error);
        free(error);
    } else {
        decide(&t);
        if (t.decision.is_asking && may_wait) {
            r->probe.deadline = 0;
            return;
        }
        if (t.probe_ms && t.decision.by_gateway) {
            r->probe.deadline = may_wait ? r->started + t.probe_ms : 0;
            t.probed = array_probe_run(&r->probe, t.src, t.gid, t.array_port);
            if (!t.probed) {
                return;
            }
        }

        char *text = t.as_json ? format_json(&t) : format_text(&t);
        appctl_reply(r->conn, text);
        free(text);
        json_destroy(t.probed);
    }
    array_probe_end(&r->probe);
    ovs_list_remove(&r->node);
    svec_destroy(&r->arguments);
    free(r);
}

static void
run_trace(struct unixctl_conn *conn, int argc, const char *argv[],
          void *aux OVS_UNUSED)
{
    struct request *r = xzalloc(sizeof *r);

    r->conn = conn;
    r->started = time_msec();
    for (int i = 0; i < argc; i++) {
        svec_add(&r->arguments, argv[i]);
    }
    ovs_list_push_back(&requests, &r->node);
    answer(r, true);
}

static void
answer_all(bool may_wait)
{
    struct request *r;

    LIST_FOR_EACH_SAFE (r, node, &requests) {
        answer(r, may_wait);
    }
}

/* Must follow rules_run() in each round. */
void
trace_run(void)
{
    answer_all(true);
}

void
trace_wait(void)
{
    const struct request *r = NULL;

    LIST_FOR_EACH (r, node, &requests) {
        if (r->probe.deadline) {
            poll_timer_wait_until(r->probe.deadline);
        }
    }
}

void
trace_destroy(void)
{
    answer_all(false);
}

void
trace_init(void)
{
    appctl_register("pvrdma/trace", NULL, 1, 8, run_trace, NULL);
}
