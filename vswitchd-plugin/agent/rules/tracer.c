/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/tracer.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/rules/pairs.h"
#include "agent/rules/question.h"
#include "agent/rules/switch-ports.h"
#include "agent/rules/vswitchd.h"
#include "agent/rules/walk.h"
#include "coverage.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "vswitch-idl.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_traces);

COVERAGE_DEFINE(rules_trace);

#define ROUTINE_MS 1000         /* Between two traces of a probe... */
#define ASKING_MS 100           /* ...and while a guest waits for the first. */

/* The pause that a walk earns, and each call.  A long answer earns more, so
 * that no flows can make the traces keep ovs-vswitchd busy. */
#define WALK_US 3000
#define CALL_US 350
#define BYTES_PER_US 8

/* A longer pause holds up only the probes that earn such pauses. */
#define LONG_PAUSE_US 10000

/* For so much the pauses may be put off: to begin a walk, and to go on. */
#define BEGIN_CREDIT_US 20000
#define STEP_CREDIT_US 200000

#define NO_SWITCH "ovs-vswitchd does not run"

/* Whether a bridge has any flow.  A restarted switch has none, and drops all.
 * The dump may be large, so it is asked for only to explain a table miss. */
struct flow_dump {
    bool has_flows;
    long long int valid_until;  /* LLONG_MAX while it is asked for. */
};

static struct ovsdb_idl *idl;
static struct switch_ports ports;
static long long int ports_read_at = LLONG_MIN; /* LLONG_MAX: asked for. */
static struct shash dumps = SHASH_INITIALIZER(&dumps);  /* By bridge. */
static long long int paused_until_us;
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

/* Answers. */

static void
finish(struct probe *probe, struct half *half)
{
    struct pair *pair = probe->pair;
    long long int now = time_msec();
    bool was_dropping = probe->timer.is_running;

    half->finding = drop_timer_confirm(&probe->timer, half->finding, now);
    if (half->finding != probe->half.finding || !pair->is_heard
        || half->cause != probe->half.cause
        || strcmp(half->why, probe->half.why) != 0) {
        pair_note_news(pair);
    }
    probe->half = *half;
    walk_destroy(probe->walk);
    probe->walk = NULL;
    probe->is_second_look = false;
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

/* Makes the drop '*half' an outage if 'bridge' has no flows.  Returns false if
 * that is yet to be found out. */
static bool
doubt_drop(struct probe *probe, const char *bridge, struct half *half)
{
    const struct flow_dump *dump = get_dump(bridge);

    if (dump && !dump->has_flows) {
        half_set(half, FINDING_UNKNOWN, "bridge %s has no flows", bridge);
        drop_timer_note_restart(&probe->timer, false, time_msec());
    }
    return dump;
}

/* Both inward halves depend on how the outward one leaves. */
static void
note_departure(struct probe *probe, struct departure *d)
{
    struct pair *pair = probe->pair;

    question_complete_departure(d);

    bool is_new = probe->half.finding != FINDING_PASS
                  || !crossing_equals(&pair->departure.crossing, &d->crossing);
    pair->departure = *d;
    pair->has_departure = true;
    if (is_new) {
        pair_note_news(pair);
        probe_restart(&pair->probes[!probe->sender]);
    }
}

static void
take_result(struct probe *probe, const struct half_question *q,
            struct walk_result *r)
{
    /* A port may have gone since the last list of them. */
    if (r->half.finding == FINDING_DROP && probe->half.finding == FINDING_PASS
        && !probe->is_second_look) {
        probe->is_second_look = true;
        ports_read_at = ports_read_at == LLONG_MAX ? LLONG_MAX : LLONG_MIN;
        probe_restart(probe);
        return;
    }
    if (r->half.finding == FINDING_DROP && r->bare_bridge[0]
        && probe->pair->verdict.value != PATH_VERDICT_DENIED
        && !doubt_drop(probe, r->bare_bridge, &r->half)) {
        probe_restart(probe);
        return;
    }
    if (r->half.finding == FINDING_PASS && !q->to.is_local) {
        note_departure(probe, &r->departure);
    }
    finish(probe, &r->half);
}

static void
earn_pause(long long int us)
{
    paused_until_us = MAX(paused_until_us, time_usec()) + us;
}

/* 'probe' has got 'answer'.  Either may be NULL. */
static void
earn_pause_by(struct probe *probe, const char *answer)
{
    static long long int long_until_us;
    long long int us = answer ? (long long int) strlen(answer) / BYTES_PER_US
                              : 0;

    if (probe && us > LONG_PAUSE_US) {
        long_until_us = MAX(long_until_us, time_usec()) + us;
        probe->not_before = long_until_us / 1000;
        us = 0;
    }
    earn_pause(MAX(CALL_US, us));
}

/* A long walk leaves a call 'spare', so that all probes get their turns. */
static bool
may_call(int spare)
{
    return vswitchd_count_calls() + spare < VSWITCHD_MAX_CALLS
           && paused_until_us < time_usec() + STEP_CREDIT_US;
}

static vswitchd_callback take_step;

/* Makes the next call of the walk of 'probe', or finishes it. */
static void
go_on(struct probe *probe, const struct half_question *q, int spare)
{
    struct walk_result result;
    const struct walk_call *call = walk_next(probe->walk, q, &ports, &result);

    if (!call) {
        take_result(probe, q, &result);
    } else if (!may_call(spare) || probe->not_before > time_msec()) {
        probe_schedule(probe, PROBE_URGENT, time_msec());
    } else {
        VLOG_DBG("%s to %s: "WALK_COMMAND" %s '%s' '%s'", q->from.port,
                 q->to.port, call->arguments[0], call->arguments[1],
                 call->arguments[2]);
        vswitchd_call(take_step, probe, WALK_COMMAND,
                      (const char *const *) call->arguments,
                      ARRAY_SIZE(call->arguments));
    }
}

static void
take_step(void *probe_, const char *text, const char *error)
{
    struct probe *probe = probe_;
    struct half_question q = { };
    struct half half;

    earn_pause_by(probe, text);
    if (question_make(probe, &q, &half)) {
        walk_take(probe->walk, &q, &ports, text, error);
        go_on(probe, &q, 1);
    } else {
        finish(probe, &half);
    }
}

static void
take_ports(void *aux OVS_UNUSED, const char *text,
           const char *error OVS_UNUSED)
{
    uint32_t controllers = ports.controllers;
    const struct ovsrec_bridge *br;
    struct pair *pair;

    earn_pause_by(NULL, text);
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
    ports_read_at = LLONG_MIN;
    shash_clear_free_data(&dumps);
    HMAP_FOR_EACH (pair, node, pairs_get_all()) {
        finish_without_switch(&pair->probes[0]);
        finish_without_switch(&pair->probes[1]);
    }
}

static void
start(struct probe *probe)
{
    struct half_question q = { };
    struct half half;

    if (!question_make(probe, &q, &half)) {
        finish(probe, &half);
    } else if (why_away) {
        finish_without_switch(probe);
    } else {
        if (!probe->walk) {
            COVERAGE_INC(rules_trace);
            earn_pause(WALK_US);
            probe->walk = walk_create();
        }
        go_on(probe, &q, 0);
    }
}

static long long int
get_due(void)
{
    long long int due = LLONG_MAX;

    if (ports_read_at == LLONG_MAX
        || vswitchd_count_calls() == VSWITCHD_MAX_CALLS) {
        return due;
    }
    for (int i = 0; i < N_PROBE_QUEUES; i++) {
        due = MIN(due, probes_get_due(i));
    }
    return MAX((paused_until_us - BEGIN_CREDIT_US) / 1000, due);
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
            ports_read_at = LLONG_MAX;
            vswitchd_call(take_ports, NULL, "dpif/show", NULL, 0);
            return;
        }
        ports_read_at = now;
    }

    for (struct probe *probe; may_call(0) && (probe = take_next(now));) {
        start(probe);
    }
}

void
tracer_wait(void)
{
    vswitchd_wait();
    poll_timer_wait_until(get_due());
}
