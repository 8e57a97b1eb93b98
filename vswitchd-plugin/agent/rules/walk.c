/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/walk.h"

#include <stdlib.h>
#include <string.h>

#include "agent/rules/outcome.h"
#include "agent/rules/switch-ports.h"
#include "agent/rules/trace-actions.h"
#include "agent/rules/trace-text.h"
#include "bitmap.h"
#include "flow.h"
#include "packets.h"
#include "sset.h"
#include "util.h"

/* A group of type "select" chooses its bucket within the trace only if dp_hash
 * is not zero.  It looks at up to eight bits. */
#define FIRST_HASH 0x80000000
#define MAX_HASH_MASK 0xff

#define MAX_ANSWERS_SIZE (8 << 20)

struct step {
    struct ovs_list node;
    struct walk_call call;
    struct trace_headers headers;
    char *pipeline;             /* As in struct trace_event. */
    int depth;
    bool is_resumed;            /* After the connection tracker. */
    bool is_detour;             /* It is left out once the packet arrives. */
};

/* A round follows one packet.  A walk has more than one if a hash or a guess
 * has counted. */
struct round {
    struct ovs_list steps;      /* The first one is being asked. */
    int depth;                  /* Of the step that is being read, or 0. */
    int n_steps;                /* Of the whole walk... */
    size_t answers_size;        /* ...and so is this. */
    struct sset bridges;        /* Those that the packet has been on. */
    struct trace_commits commits;
    struct outcome outcome;
    bool has_failed;            /* The switch has not answered a step. */
};

struct walk {
    struct round round;
    bool has_begun;
    bool is_second_guess;       /* About the way through the router. */
    uint32_t hash, hash_mask;
    struct walk_result first;   /* Of the first round. */
};

struct walk *
walk_create(void)
{
    struct walk *walk = xzalloc(sizeof *walk);

    ovs_list_init(&walk->round.steps);
    sset_init(&walk->round.bridges);
    return walk;
}

static void
step_destroy(struct step *step)
{
    for (size_t i = 0; i < ARRAY_SIZE(step->call.arguments); i++) {
        free(step->call.arguments[i]);
    }
    free(step->pipeline);
    free(step);
}

static void
drop_steps(struct round *r, bool only_detours)
{
    struct step *step;

    LIST_FOR_EACH_SAFE (step, node, &r->steps) {
        if (step->is_detour || !only_detours) {
            ovs_list_remove(&step->node);
            step_destroy(step);
        }
    }
}

void
walk_destroy(struct walk *walk)
{
    if (walk) {
        drop_steps(&walk->round, false);
        sset_destroy(&walk->round.bridges);
        free(walk);
    }
}

/* Steps. */

/* Returns the new step, or NULL if there are too many.  Takes over 'actions'.
 */
static struct step *
add_step(struct round *r, const char *bridge, const struct trace_headers *h,
         const char *pipeline, struct ds *actions)
{
    struct ds flow = DS_EMPTY_INITIALIZER;

    if (r->depth == WALK_MAX_DEPTH || r->n_steps == WALK_MAX_STEPS
        || r->answers_size > MAX_ANSWERS_SIZE) {
        outcome_note_cause(&r->outcome, CAUSE_LOOP);
        ds_destroy(actions);
        return NULL;
    }
    r->n_steps++;
    frame_format(&h->seen, &flow);
    ds_put_cstr(&flow, pipeline);

    struct step *step = xzalloc(sizeof *step);
    step->call = (struct walk_call) { { xstrdup(bridge), ds_steal_cstr(&flow),
                                        ds_steal_cstr(actions) } };
    step->headers = *h;
    step->depth = r->depth + 1;
    step->pipeline = xstrdup(pipeline);
    ovs_list_push_back(&r->steps, &step->node);
    return step;
}

static void
add_start(struct walk *walk, const struct half_question *q,
          struct half_start *start)
{
    struct flow *flow = &start->frame.flow;
    struct ds actions = DS_EMPTY_INITIALIZER;

    flow->in_port.ofp_port = start->port ? start->port->ofport : OFPP_NONE;
    flow->dp_hash = FIRST_HASH | walk->hash;
    ds_put_cstr(&actions, "table");

    struct step *step = add_step(&walk->round, start->bridge,
                                 &(struct trace_headers) { *flow, *flow }, "",
                                 &actions);
    if (step && !q->from.is_local && start->port
        && start->port->kind == SWITCH_PORT_TUNNEL) {
        struct ds key = DS_EMPTY_INITIALIZER;
        char **arguments = step->call.arguments;

        frame_format_for_datapath(&start->frame, start->port->number, &key);
        free(arguments[0]);
        free(arguments[1]);
        arguments[0] = xstrdup(start->port->bridge->datapath);
        arguments[1] = ds_steal_cstr(&key);
    }
}

/* An action sets the input port, whose checks the packet has behind it. */
static void
add_fork(struct round *r, const struct trace_event *e,
         const struct trace_actions *datapath)
{
    for (size_t i = 0; i < datapath->n_outputs; i++) {
        const struct trace_output *out = &datapath->outputs[i];
        struct flow flow = out->frame.flow;

        if (out->is_recirculation && out->number == e->recirc_id
            && frame_headers_equal(&flow, &e->headers.real)
            && !frame_has_two_tags(&flow)) {
            struct ds actions = DS_EMPTY_INITIALIZER;

            flow.in_port.ofp_port = OFPP_NONE;
            flow.pkt_mark = e->headers.seen.pkt_mark;
            ds_put_format(&actions, "load:%u->in_port,%sresubmit(,%d)",
                          ofp_to_u16(e->headers.seen.in_port.ofp_port),
                          e->tunnel_actions, e->table);

            struct step *step = add_step(
                r, e->bridge, &(struct trace_headers) { flow, flow },
                e->pipeline, &actions);
            if (step) {
                step->is_resumed = true;
            }
            return;
        }
    }
    outcome_note_cause(&r->outcome, CAUSE_ACTION);
}

/* Is 'port' a patch port to a bridge that the packet has been on? */
static bool
leads_back(const struct round *r, const struct switch_ports *ports,
           const struct switch_port *port)
{
    const struct switch_port *peer = switch_ports_lookup(ports, port->peer);

    return peer && sset_contains(&r->bridges, peer->bridge->name);
}

/* Returns the actions that send the packet of 'e', which is in 'vlan', to the
 * ports that lead back or to the others.  The switch checks each output. */
static struct ds
spell_flood(const struct round *r, const struct outcome_scene *s,
            const struct trace_event *e, uint16_t vlan, bool is_detour)
{
    const struct switch_bridge *bridge = shash_find_data(&s->ports->bridges,
                                                         e->bridge);
    const struct flow *flow = &e->headers.seen;
    uint16_t tci = (ntohs(flow->vlans[0].tci) & VLAN_PCP_MASK) | vlan;
    struct ds actions = DS_EMPTY_INITIALIZER;
    const struct switch_port *port;

    LIST_FOR_EACH (port, list_node, &bridge->ports) {
        if (port->ofport == flow->in_port.ofp_port || !port->is_switched
            || !(port->peer[0] || outcome_is_goal(port, s->q))
            || (port->is_bonded && !port->is_live)
            || (port->vlans && !bitmap_is_set(port->vlans, vlan))
            || leads_back(r, s->ports, port) != is_detour) {
            continue;
        }
        ds_put_cstr(&actions, actions.length ? "," : e->tunnel_actions);
        ds_put_format(&actions, "clone(load:%#x->vlan_tci,output:%u)",
                      vlan && vlan != port->untagged_vlan ? tci | VLAN_CFI : 0,
                      ofp_to_u16(port->ofport));
    }
    return actions;
}

/* Does what NORMAL would do if it knew where the receiver is, for each place
 * where it might be.  A provider's bridge leads back into OVN's once for each
 * of its networks, so those ways come last. */
static void
add_flood(struct round *r, const struct outcome_scene *s,
          const struct trace_event *e, const char *pipeline)
{
    const struct flow *flow = &e->headers.seen;
    const struct switch_port *in = switch_ports_find(s->ports, e->bridge,
                                                     flow->in_port.ofp_port);
    uint16_t vlan = frame_get_vlan(flow);

    if (frame_has_two_tags(flow) || (vlan && in && in->adds_tag)) {
        outcome_note_cause(&r->outcome, CAUSE_ACTION);
        return;
    }
    if (!shash_find(&s->ports->bridges, e->bridge)
        || (in && !in->is_switched)) {
        return;
    }
    vlan = vlan || !in ? vlan : in->native_vlan;
    for (int is_detour = 0; is_detour < 2; is_detour++) {
        struct ds actions = spell_flood(r, s, e, vlan, is_detour);
        struct step *step = !actions.length ? NULL
                            : add_step(r, e->bridge, &e->headers,
                                       e->is_first_bridge ? pipeline : "",
                                       &actions);

        if (step) {
            step->is_detour = is_detour;
        }
    }
}

static void
take_events(struct walk *walk, const struct outcome_scene *s,
            const struct step *step, const struct trace_text *t)
{
    struct round *r = &walk->round;

    /* A fork's stack is lost, so the flows have seen other values. */
    bool is_wrong = step->is_resumed && t->lacks_stack;
    if (is_wrong || t->is_incomplete) {
        outcome_note_cause(&r->outcome, CAUSE_ACTION);
    }
    if (t->has_failed) {
        outcome_note_cause(&r->outcome, CAUSE_LOOP);
    }
    walk->hash_mask |= t->hash_mask;

    for (size_t i = 0; i < t->n_events; i++) {
        const struct trace_event *e = &t->events[i];

        if (e->type != TRACE_BRIDGE && (is_wrong || t->has_failed)) {
            continue;
        }
        outcome_note(&r->outcome, s, e, i + 1 == t->n_events
                                        && ovs_list_is_empty(&r->steps));
        if (e->type == TRACE_BRIDGE) {
            sset_add(&r->bridges, e->bridge);
        } else if (e->type == TRACE_FORK) {
            add_fork(r, e, s->actions);
        } else if (e->type == TRACE_NORMAL) {
            add_flood(r, s, e, step->pipeline);
        }
    }
}

/* An 'error' may quote the step's flow, and has its cause after that. */
static void
fail(struct round *r, const struct step *step, const char *error)
{
    const char *flow = step->call.arguments[1];
    const char *quote = strstr(error, flow);
    struct half *half = &r->outcome.result.half;

    error = quote ? quote + strlen(flow) : error;
    error += strspn(error, ": ");
    half_set(half, FINDING_UNREADABLE, WALK_COMMAND " fails: %.*s",
             (int) strcspn(error, "\n"), error);
    half->cause = CAUSE_ACTION;
    r->has_failed = true;
}

/* Takes in the switch's 'answer' to the last call, or NULL and its 'error'. */
void
walk_take(struct walk *walk, const struct half_question *q,
          const struct switch_ports *ports, const char *answer,
          const char *error)
{
    struct round *r = &walk->round;
    struct step *step = CONTAINER_OF(ovs_list_pop_front(&r->steps),
                                     struct step, node);
    struct trace_text t;

    r->depth = step->depth;
    r->answers_size += answer ? strlen(answer) : 0;
    trace_text_parse(answer ? answer : "", &step->headers, ports, &t);
    if (t.actions) {
        struct trace_actions actions;

        trace_actions_parse(t.actions, &step->headers.real, &r->commits,
                            &actions);
        take_events(walk, &(struct outcome_scene) { q, ports, &actions }, step,
                    &t);
        trace_actions_uninit(&actions);
    } else if (!answer && strstr(error, "no OpenFlow tunnel port")) {
        r->outcome.detail = ", where no tunnel takes its key";
    } else {
        fail(r, step, answer ? "its answer is not understood" : error);
    }
    trace_text_uninit(&t);
    step_destroy(step);
    if (r->outcome.has_arrived) {
        drop_steps(r, !q->to.is_local);
    }
}

/* Rounds. */

static void
begin_round(struct walk *walk, const struct half_question *q,
            const struct switch_ports *ports)
{
    bool by_router = q->from.router
                     && q->from.is_off_link != walk->is_second_guess;
    struct round *r = &walk->round;
    struct half_start starts[N_MEDIA];
    struct half half;
    size_t n = half_find_starts(q, ports, by_router, starts, &half);

    walk->has_begun = true;
    r->depth = 0;
    sset_clear(&r->bridges);
    r->commits.n = 0;
    r->has_failed = half.finding != FINDING_DROP;
    outcome_init(&r->outcome, &half, n ? starts[0].bridge : "");
    for (size_t i = 0; i < n; i++) {
        add_start(walk, q, &starts[i]);
    }
}

/* Returns true if another round is needed.  Else fills '*result'. */
static bool
end_round(struct walk *walk, const struct half_question *q,
          const struct switch_ports *ports, struct walk_result *result)
{
    struct outcome *o = &walk->round.outcome;
    struct half *half = &o->result.half;

    /* The flows may send packets with other ports another way. */
    if (walk->hash_mask > MAX_HASH_MASK) {
        o->has_arrived = false;
    }
    if (walk->hash_mask) {
        outcome_note_cause(o, CAUSE_HASH);
    }
    if (o->has_arrived || !walk->round.has_failed) {
        outcome_judge(o, q, ports);
    }

    bool is_first = !walk->hash && !walk->is_second_guess;
    if (is_first || (!walk->hash && half->finding < FINDING_DROP)
        || (walk->hash && half->finding != FINDING_PASS)) {
        walk->first = o->result;
    }
    if (half->finding == FINDING_PASS && walk->hash < walk->hash_mask) {
        walk->hash++;
        return true;
    }
    if (half->finding == FINDING_DROP && !walk->is_second_guess
        && q->from.router && !q->from.knows_prefix) {
        walk->is_second_guess = true;
        walk->hash = walk->hash_mask = 0;
        return true;
    }
    *result = walk->first;
    return false;
}

/* Returns what to ask the switch next.  If that is nothing, fills '*result'
 * and returns NULL. */
const struct walk_call *
walk_next(struct walk *walk, const struct half_question *q,
          const struct switch_ports *ports, struct walk_result *result)
{
    struct ovs_list *steps = &walk->round.steps;

    while (ovs_list_is_empty(steps)) {
        if (walk->has_begun && !end_round(walk, q, ports, result)) {
            return NULL;
        }
        begin_round(walk, q, ports);
    }
    return &CONTAINER_OF(ovs_list_front(steps), struct step, node)->call;
}
