/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/tracer.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/remote-ports.h"
#include "agent/port/registry.h"
#include "agent/rules/pairs.h"
#include "agent/rules/switch-ports.h"
#include "agent/rules/vswitchd.h"
#include "coverage.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"
#include "vswitch-idl.h"

COVERAGE_DEFINE(rules_trace);

#define ROUTINE_MS 1000         /* Between two traces of a probe... */
#define ASKING_MS 100           /* ...and while a guest waits for the first. */
#define TRACE_US 3500           /* The pause that each trace earns. */

#define NO_SWITCH "ovs-vswitchd does not run"

/* Whether a bridge has any flow.  A restarted switch has none, and drops all.
 * The dump may be large, so it is asked for only to explain a table miss. */
struct flow_dump {
    bool has_flows;
    long long int valid_until;  /* LLONG_MAX while it is asked for. */
};

static struct ovsdb_idl *idl;
static struct switch_ports ports;
static long long int ports_read_at = LLONG_MIN;
static struct shash dumps = SHASH_INITIALIZER(&dumps);  /* By bridge. */
static long long int next_batch_at;
static const char *why_away = NO_SWITCH;        /* NULL: it forwards. */

void
tracer_init(struct ovsdb_idl *ovs_idl)
{
    idl = ovs_idl;
    switch_ports_add_columns(idl);
    switch_ports_init(&ports, "");
}

void
tracer_destroy(void)
{
    vswitchd_close();
    switch_ports_uninit(&ports);
    shash_destroy_free_data(&dumps);
}

/* Questions. */

static void
describe_end(const struct pair *pair, int i, struct half_end *out)
{
    const struct pair_end *end = &pair->ends[i];
    const struct port *port = end->host ? NULL : registry_lookup(end->port);
    const struct remote_port *remote
        = end->host ? remote_port_lookup(pair->bridge, end->port) : NULL;

    *out = (struct half_end) { .port = end->port, .is_local = !end->host,
                               .mac = end->mac, .address = end->address };
    if (port) {
        out->companion = port->options.companion;
        out->router = port->options.has_router_mac ? &port->options.router_mac
                                                   : NULL;
        out->vlan = port->vlan;
    } else if (remote) {
        out->tunnel = remote->tunnel;
    }
}

/* Fills '*q'.  Returns false, and fills '*half', if 'probe' needs no trace. */
static bool
make_question(const struct probe *probe, struct half_question *q,
              struct half *half)
{
    const struct pair *pair = probe->pair;
    const struct pair_end *from = &pair->ends[probe->sender];
    const struct pair_end *to = &pair->ends[!probe->sender];

    if (!from->is_up || !to->is_up) {
        half_set(half, FINDING_UNKNOWN, "a VM is moving");
        return false;
    }
    if (!from->has_companion || (from->host && !to->has_companion)) {
        *half = (struct half) { .finding = FINDING_PASS };
        return false;
    }
    if (from->host && (!pair->has_crossing || !pair->has_departure)) {
        half_set(half, FINDING_UNKNOWN, "it is not known how packets come");
        return false;
    }
    describe_end(pair, probe->sender, &q->from);
    describe_end(pair, !probe->sender, &q->to);
    q->by_router = probe->by_router && q->from.router;
    q->own = pair->has_departure ? &pair->departure : NULL;
    q->peers = &pair->crossing;
    q->flood = probe->floods ? &probe->sent : NULL;
    return true;
}

/* Answers. */

static void
finish(struct probe *probe, struct half *half)
{
    struct pair *pair = probe->pair;
    long long int now = time_msec();
    bool was_dropping = probe->timer.is_running;

    half->finding = drop_timer_confirm(&probe->timer, half->finding, now);
    if (half->finding != probe->half.finding || !pair->is_heard
        || strcmp(half->why, probe->half.why) != 0) {
        pair_note_news(pair);
    }
    probe->half = *half;
    probe->is_second_try = probe->floods = false;
    pair_update(pair);

    if (probe->timer.is_running && !was_dropping) {
        probe_schedule(probe, PROBE_URGENT, now + VERDICT_CONFIRM_MS);
    } else if (pair->verdict.value == PATH_VERDICT_ASKING) {
        probe_schedule(probe, half->finding ? PROBE_URGENT : PROBE_ROUTINE,
                       now + ASKING_MS);
    } else {
        probe_schedule(probe, pair->verdict.value == PATH_VERDICT_DENIED
                              ? PROBE_DENIED : PROBE_ROUTINE,
                       ROUND_UP(now + 1, ROUTINE_MS));
    }
}

static void
take_dump(void *dump_, const char *text, const char *error OVS_UNUSED)
{
    static const char hidden[] = "table_id=254,";
    struct flow_dump *dump = dump_;

    /* The flows come by table, and the switch's own come last. */
    dump->has_flows = text && text[0] && strncmp(text, hidden, strlen(hidden));
    dump->valid_until = time_msec() + ROUTINE_MS;
}

/* Returns what is known of the flows of 'bridge', or asks and returns NULL. */
static const struct flow_dump *
get_dump(const char *bridge)
{
    struct flow_dump *dump = shash_find_data(&dumps, bridge);

    if (!dump) {
        dump = xzalloc(sizeof *dump);
        shash_add(&dumps, bridge, dump);
    }
    if (time_msec() >= dump->valid_until) {
        dump->valid_until = LLONG_MAX;
        vswitchd_call(take_dump, dump, "bridge/dump-flows", &bridge, 1);
    }
    return dump->valid_until == LLONG_MAX ? NULL : dump;
}

/* Looks further into a drop.  Returns true if that needs another trace. */
static bool
doubt_drop(struct probe *probe, const struct half_question *q,
           const struct trace_text *t, struct half *half)
{
    if (t->is_miss && probe->pair->verdict.value != PATH_VERDICT_DENIED) {
        const struct flow_dump *dump = get_dump(t->bridge);

        if (!dump) {
            return true;
        }
        if (!dump->has_flows) {
            half_set(half, FINDING_UNKNOWN, "bridge %s has no flows",
                     t->bridge);
            drop_timer_note_restart(&probe->timer, false, time_msec());
            return false;
        }
    }
    if (q->from.router && !probe->is_second_try) {
        probe->is_second_try = true;
        probe->by_router = !probe->by_router;
        return true;
    }
    return false;
}

/* Both inward halves depend on how the outward one leaves. */
static void
note_departure(struct probe *probe, const struct departure *d)
{
    struct pair *pair = probe->pair;
    bool is_new = probe->half.finding != FINDING_PASS
                  || !crossing_equals(&pair->departure.crossing, &d->crossing);

    pair->departure = *d;
    pair->has_departure = true;
    if (is_new) {
        pair_note_news(pair);
        probe_schedule(&pair->probes[!probe->sender], PROBE_URGENT,
                       time_msec());
    }
}

static void
take_trace(void *probe_, const char *text, const char *error)
{
    struct probe *probe = probe_;
    struct half_question q;
    struct departure d;
    struct trace_text t;
    struct half half;

    if (!text) {
        half_set(&half, FINDING_UNREADABLE, "ofproto/trace fails: %.*s",
                 (int) strcspn(error, "\n"), error);
    } else if (make_question(probe, &q, &half)) {
        trace_text_parse(text, &probe->sent, &t);
        half_judge(&q, &ports, &t, &half, &d);

        probe->floods = !q.flood && t.began_misled
                        && (half.finding == FINDING_UNKNOWN
                            || half.finding == FINDING_DROP);
        probe->sent = t.misled_frame;

        bool again = probe->floods || (half.finding == FINDING_DROP
                                       && doubt_drop(probe, &q, &t, &half));
        trace_text_uninit(&t);
        if (again) {
            probe_schedule(probe, PROBE_URGENT, time_msec());
            return;
        }
        if (half.finding == FINDING_PASS && !q.to.is_local) {
            note_departure(probe, &d);
        }
    }
    finish(probe, &half);
}

static void
take_ports(void *aux OVS_UNUSED, const char *text,
           const char *error OVS_UNUSED)
{
    uint32_t controllers = ports.controllers;
    const struct ovsrec_bridge *br;
    struct pair *pair;

    switch_ports_uninit(&ports);
    switch_ports_init(&ports, text ? text : "");
    OVSREC_BRIDGE_FOR_EACH (br, idl) {
        switch_ports_describe(&ports, br);
    }

    /* Until its flows are restored, a bridge's default flow passes all. */
    const struct ovsrec_open_vswitch *ovs = ovsrec_open_vswitch_first(idl);
    why_away = !text || !ovs ? NO_SWITCH
               : smap_get_bool(&ovs->other_config, "flow-restore-wait", false)
               ? "ovs-vswitchd has other_config:flow-restore-wait" : NULL;
    ports_read_at = time_msec();
    if (ports.controllers == controllers) {
        return;
    }
    HMAP_FOR_EACH (pair, node, pairs_get_all()) {
        for (int i = 0; i < 2 && pair->verdict.value == PATH_VERDICT_PASS;
             i++) {
            drop_timer_note_restart(&pair->probes[i].timer, true,
                                    ports_read_at);
        }
    }
}

/* Batches. */

static void
finish_without_switch(struct probe *probe)
{
    struct half half;

    half_set(&half, FINDING_UNKNOWN, "%s", why_away);
    drop_timer_note_restart(&probe->timer, false, time_msec());
    finish(probe, &half);
}

/* The next ovs-vswitchd begins without flows, however soon it comes. */
static void
lose_switch(void)
{
    struct pair *pair;

    why_away = NO_SWITCH;
    shash_clear_free_data(&dumps);
    HMAP_FOR_EACH (pair, node, pairs_get_all()) {
        finish_without_switch(&pair->probes[0]);
        finish_without_switch(&pair->probes[1]);
    }
}

static void
start(struct probe *probe)
{
    struct half_question q;
    struct half_call call;
    struct frame sent;
    struct half half;
    bool needs_switch = make_question(probe, &q, &half);

    half_call_init(&call);
    if (needs_switch && why_away) {
        finish_without_switch(probe);
    } else if (needs_switch && half_ask(&q, &ports, &call, &sent, &half)) {
        const char *arguments[ARRAY_SIZE(call.arguments)];

        for (size_t i = 0; i < call.n_arguments; i++) {
            arguments[i] = ds_cstr(&call.arguments[i]);
        }
        COVERAGE_INC(rules_trace);
        probe->sent = sent;
        vswitchd_call(take_trace, probe, call.command, arguments,
                      call.n_arguments);
    } else {
        finish(probe, &half);
    }
    half_call_uninit(&call);
}

static long long int
get_due(void)
{
    long long int due = LLONG_MAX;

    for (int i = 0; i < N_PROBE_QUEUES && !vswitchd_count_calls(); i++) {
        due = MIN(due, probes_get_due(i));
    }
    return MAX(next_batch_at, due);
}

/* Returns a probe that is due, from the next queue that has one, or NULL. */
static struct probe *
take_next(long long int now)
{
    static unsigned int turn;
    struct probe *probe = NULL;

    for (int i = 0; i < N_PROBE_QUEUES && !probe; i++) {
        probe = probes_take(turn++ % N_PROBE_QUEUES, now);
    }
    return probe;
}

/* A new pair may have a companion that the last list lacks. */
static bool
are_ports_stale(long long int now)
{
    return now - (probes_get_due(PROBE_URGENT) <= now ? ASKING_MS
                  : ROUTINE_MS / 2) >= ports_read_at;
}

void
tracer_run(void)
{
    if (vswitchd_run()) {
        lose_switch();
    }

    long long int now = time_msec();
    if (now < get_due()) {
        return;
    }
    if (are_ports_stale(now)) {
        if (vswitchd_connect()) {
            vswitchd_call(take_ports, NULL, "dpif/show", NULL, 0);
            return;
        }
        ports_read_at = now;
    }

    for (struct probe *probe; vswitchd_count_calls() < VSWITCHD_MAX_CALLS
                              && (probe = take_next(now));) {
        start(probe);
    }
    next_batch_at = now + DIV_ROUND_UP(vswitchd_count_calls() * TRACE_US,
                                       1000);
}

void
tracer_wait(void)
{
    vswitchd_wait();
    poll_timer_wait_until(get_due());
}
