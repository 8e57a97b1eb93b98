/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/trace-text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/rules/switch-ports.h"
#include "base/text.h"
#include "flow.h"
#include "util.h"

#define NO_EVENT SIZE_MAX

/* What a line stands within.  A clone and the branch for large packets have no
 * indentation of their own, and are told by their actions. */
enum scope_type {
    SCOPE_BRIDGE,
    SCOPE_TABLE,
    SCOPE_BUCKET,
    SCOPE_CLONE,
    SCOPE_LARGE,
};

/* What the actions have made of the packet. */
struct state {
    struct trace_headers headers;
    size_t tunnel_start, tunnel_end;    /* Within 'tunnel_actions'. */
    bool has_action_set;
};

struct scope {
    enum scope_type type;
    size_t level;               /* The least indentation of its lines. */
    bool is_copy;               /* Nothing within it counts... */
    bool is_mirrored;           /* ...since it is a mirror's. */
    bool is_at_normal;          /* Its last action is NORMAL. */
    const char *bridge;
    bool is_first_bridge;
    size_t bridge_event;        /* Or NO_EVENT. */
    size_t flooding_event;      /* The output that goes on after its end. */

    /* SCOPE_CLONE: the actions to come.  SCOPE_LARGE: its first action, with
     * which the branch for small packets begins too; NULL before that. */
    const char *next;
    bool has_run_action_set;

    bool restores;              /* Its end brings back 'saved'. */
    struct state saved;
};

struct parser {
    struct trace_text *trace;
    const struct switch_ports *ports;
    struct scope *scopes;       /* The first one is the first bridge. */
    size_t n_scopes, allocated;
    struct state state;
    struct ds tunnel_actions;
    const char *next_fork;      /* Where its section is to be sought. */

    /* NAT has changed a mirror's copy.  Some versions change the packet itself
     * with it, and only the datapath's actions would tell. */
    bool has_stray_nat;

    /* The last action. */
    size_t event;               /* Its TRACE_OUTPUT, or NO_EVENT. */
    bool is_in_ct;              /* Lines are those of its exec() or nat(). */
    bool is_committing;         /* That ct() commits. */
};

/* Returns what follows 'prefix' in 's', or NULL if 's' begins otherwise. */
static const char *
after(const char *s, const char *prefix)
{
    size_t n = strlen(prefix);

    return strncmp(s, prefix, n) ? NULL : s + n;
}

/* Scopes. */

static struct scope *
top(const struct parser *p)
{
    return &p->scopes[p->n_scopes - 1];
}

static struct scope *
enter(struct parser *p, enum scope_type type, size_t level)
{
    if (p->n_scopes == p->allocated) {
        p->scopes = x2nrealloc(p->scopes, &p->allocated, sizeof *p->scopes);
    }

    struct scope *s = &p->scopes[p->n_scopes++];
    s->type = type;
    s->level = level;
    s->is_copy = s != p->scopes && s[-1].is_copy;
    s->is_mirrored = s != p->scopes && s[-1].is_mirrored;
    s->is_at_normal = false;
    s->bridge = s != p->scopes ? s[-1].bridge : "";
    s->is_first_bridge = s == p->scopes || s[-1].is_first_bridge;
    s->bridge_event = s != p->scopes ? s[-1].bridge_event : NO_EVENT;
    s->flooding_event = NO_EVENT;
    s->next = NULL;
    s->has_run_action_set = false;
    s->restores = type != SCOPE_TABLE;
    if (s->restores) {
        s->saved = p->state;
    }
    return s;
}

static void
leave(struct parser *p)
{
    if (top(p)->restores) {
        p->state = top(p)->saved;
        ds_truncate(&p->tunnel_actions, p->state.tunnel_end);
    }
    p->event = top(p)->flooding_event;
    p->n_scopes--;
}

/* Ends the clones that 'action' is no part of, and the branch for large
 * packets if it begins the other one. */
static void
place_action(struct parser *p, const char *action)
{
    for (;; leave(p)) {
        struct scope *s = top(p);

        if (s->type == SCOPE_CLONE) {
            const char *rest = after(s->next, action);

            if (rest && (*rest == ',' || *rest == ')')) {
                s->next = rest + 1;
                return;
            }
        } else if (s->type != SCOPE_LARGE) {
            return;
        } else if (!s->next || strcmp(s->next, action) != 0) {
            s->next = s->next ? s->next : action;
            return;
        }
    }
}

/* Events. */

static struct trace_event *
add_event(struct parser *p, enum trace_event_type type)
{
    static struct trace_event ignored;
    struct trace_text *t = p->trace;

    if (top(p)->is_copy) {
        return &ignored;
    }
    if (t->n_events == t->allocated) {
        t->events = x2nrealloc(t->events, &t->allocated, sizeof *t->events);
    }

    struct trace_event *e = &t->events[t->n_events++];
    *e = (struct trace_event) {
        .type = type,
        .headers = p->state.headers,
        .port = OFPP_ALL,
        .is_first_bridge = top(p)->is_first_bridge,
    };
    text_copy(e->bridge, top(p)->bridge, sizeof e->bridge);
    if (type == TRACE_NORMAL || type == TRACE_FORK) {
        e->tunnel_actions = xstrdup(ds_cstr(&p->tunnel_actions)
                                    + p->state.tunnel_start);
    }
    return e;
}

static void
add_output(struct parser *p, ofp_port_t port)
{
    if (port == OFPP_IN_PORT) {
        port = p->state.headers.seen.in_port.ofp_port;
    } else if (port == OFPP_FLOOD) {
        port = OFPP_ALL;
    }
    add_event(p, TRACE_OUTPUT)->port = port;
    p->event = top(p)->is_copy ? NO_EVENT : p->trace->n_events - 1;
}

/* Appends to 'ds' the items of the flow 'line' that begin with one of
 * 'prefixes'. */
static void
copy_fields(const char *line, const char *const prefixes[], struct ds *ds)
{
    for (size_t n; (n = strcspn(line, ",\n")); line += n + (line[n] == ',')) {
        for (size_t i = 0; prefixes[i]; i++) {
            if (after(line, prefixes[i])) {
                ds_put_format(ds, ",%.*s", (int) n, line);
            }
        }
    }
}

/* Each fork has a section after the trace, in the same order.  Its flow has
 * the registers; a tunnel's key may be in its megaflow alone. */
static void
add_fork(struct parser *p, int table)
{
    static const char *const in_flow[] = {
        "reg", "metadata=", "tun_id=", "tun_src=", "tun_dst=", "tun_ipv6_",
        "tun_gbp_", "tun_metadata", NULL,
    };
    static const char *const in_megaflow[] = { "tun_id=", NULL };
    const char *section = strstr(p->next_fork, "=\nrecirc(");
    const char *flow = section ? strstr(section, "\nFlow: ") : NULL;
    const char *megaflow = flow ? strstr(flow, "\nMegaflow: ") : NULL;

    p->next_fork = megaflow ? megaflow : "";
    if (top(p)->is_copy) {
        return;
    }
    if (!megaflow || p->state.has_action_set) {
        p->trace->is_incomplete = true;
        return;
    }

    struct trace_event *e = add_event(p, TRACE_FORK);
    struct ds pipeline = DS_EMPTY_INITIALIZER;

    copy_fields(after(flow, "\nFlow: "), in_flow, &pipeline);
    if (!strstr(ds_cstr(&pipeline), ",tun_id=")) {
        copy_fields(after(megaflow, "\nMegaflow: "), in_megaflow, &pipeline);
    }
    e->table = table;
    e->recirc_id = strtoul(after(section, "=\nrecirc("), NULL, 0);
    e->pipeline = ds_steal_cstr(&pipeline);
}

/* Headers. */

static void
set_field(struct parser *p, const char *field, const char *value)
{
    struct trace_headers *h = &p->state.headers;

    if (strcasestr(field, "tun")) {
        bool is_number = strchr(field, '[') && after(value, "0x");

        ds_put_format(&p->tunnel_actions, "%s:%s->%.*s,",
                      is_number ? "load" : "set_field", value,
                      (int) strcspn(field, is_number ? "" : "["), field);
        p->state.tunnel_end = p->tunnel_actions.length;
    }

    /* The datapath is not told to set what the flows believe to be there. */
    struct flow before = h->seen;
    if (!frame_set_field(&h->seen, field, value)
        || (!flow_equal(&before, &h->seen)
            && !frame_set_field(&h->real, field, value))) {
        p->trace->is_incomplete = true;
    }
}

/* Returns the field that 'action' sets, as "mod_dl_src:..." does, or NULL. */
static const char *
find_modified_field(const char *action)
{
    static const char *const fields[][2] = {
        { "mod_dl_src:", "eth_src" }, { "mod_dl_dst:", "eth_dst" },
        { "mod_vlan_vid:", "dl_vlan" }, { "mod_vlan_pcp:", "dl_vlan_pcp" },
        { "set_vlan_vid:", "dl_vlan" }, { "set_vlan_pcp:", "dl_vlan_pcp" },
        { "mod_nw_src:", "nw_src" }, { "mod_nw_dst:", "nw_dst" },
        { "mod_nw_tos:", "nw_tos" }, { "mod_nw_ecn:", "nw_ecn" },
        { "mod_nw_ttl:", "nw_ttl" }, { "mod_tp_src:", "udp_src" },
        { "mod_tp_dst:", "udp_dst" }, { "set_tunnel:", "tun_id" },
        { "set_tunnel64:", "tun_id" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        if (after(action, fields[i][0])) {
            return fields[i][1];
        }
    }
    return NULL;
}

static void
change_headers(struct parser *p, const char *action)
{
    struct trace_headers *h = &p->state.headers;
    struct flow *flows[] = { &h->seen, &h->real };
    const char *modified = find_modified_field(action);
    char value[128], field[64];

    if (modified) {
        set_field(p, modified, strchr(action, ':') + 1);
    } else if (ovs_scan(action, "set_field:%127[^-]->%63s", value, field)
               || ovs_scan(action, "load:%127[^-]->%63s", value, field)) {
        set_field(p, field, value);
    }
    for (size_t i = 0; i < ARRAY_SIZE(flows); i++) {
        if (after(action, "push_vlan")) {
            frame_push_vlan(flows[i], 0);
        } else if (after(action, "pop_vlan") || after(action, "strip_vlan")) {
            flow_pop_vlan(flows[i], NULL);
        } else if (after(action, "dec_ttl") && flows[i]->nw_ttl > 1) {
            flows[i]->nw_ttl--;
        }
    }
}

/* Lines. */

/* Returns the port that 'action' sends all of the packet to, or OFPP_NONE. */
static ofp_port_t
find_output(const char *action)
{
    uint16_t port, size;

    if (ovs_scan(action, "output:%"SCNu16, &port)
        || ovs_scan(action, "enqueue:%"SCNu16, &port)
        || (ovs_scan(action, "output(port=%"SCNu16",max_len=%"SCNu16, &port,
                     &size) && size == UINT16_MAX)) {
        return u16_to_ofp(port);
    }
    return !strcmp(action, "IN_PORT") ? OFPP_IN_PORT
           : !strcmp(action, "LOCAL") ? OFPP_LOCAL
           : !strcmp(action, "FLOOD") || !strcmp(action, "ALL")
             || after(action, "bundle(") ? OFPP_ALL : OFPP_NONE;
}

static void
read_action(struct parser *p, const char *action)
{
    const char *nat = after(action, "nat(");

    if (p->is_in_ct) {
        if (nat && p->is_committing) {
            p->trace->is_incomplete |= !frame_translate(&p->state.headers.real,
                                                        nat);
            p->has_stray_nat |= top(p)->is_mirrored && strchr(nat, '=');
        }
        return;
    }
    place_action(p, action);
    p->event = NO_EVENT;
    top(p)->is_at_normal = !strcmp(action, "NORMAL");
    p->trace->keeps_state |= !top(p)->is_copy && (after(action, "ct(")
                                                  || after(action, "learn("));

    if (find_output(action) != OFPP_NONE) {
        add_output(p, find_output(action));
    } else if (after(action, "ct(")) {
        p->is_in_ct = true;
        p->is_committing = after(action, "ct(commit");
    } else if (after(action, "clone(")) {
        enter(p, SCOPE_CLONE, top(p)->level)->next = after(action, "clone(");
    } else if (after(action, "check_pkt_larger(")) {
        /* Neither branch changes the packet for the caller's actions. */
        if (!top(p)->restores) {
            top(p)->restores = true;
            top(p)->saved = p->state;
        }
        enter(p, SCOPE_LARGE, top(p)->level)->is_copy = true;
    } else if (after(action, "write_actions(")
               || after(action, "clear_actions")) {
        p->state.has_action_set = action[0] == 'w';
    } else if (after(action, "controller(userdata=00.00.00.00.")
               || after(action, "controller(userdata=00.00.00.09.")) {
        add_event(p, TRACE_NEIGHBOUR);  /* OVN's actions arp and nd_ns. */
    } else if (after(action, "CONTROLLER")
               || (after(action, "controller") && !strstr(action, "userdata"))
               || strstr(action, "pause")) {
        add_event(p, TRACE_CONTROLLER);
    } else {
        change_headers(p, action);
    }
}

/* Is 'remark' on NORMAL about its table of MACs, or about a bond's member? */
static bool
follows_admission(const char *remark)
{
    return strstr(remark, "learned") || strstr(remark, "admissibility")
           || strstr(remark, "looped back");
}

static void
read_remark_on_output(struct parser *p, const char *remark)
{
    struct trace_event *e = &p->trace->events[p->event];

    if (e->port == OFPP_ALL) {
        e->has_underlay |= after(remark, "output to native tunnel") != NULL;
        return;                 /* It is about one port of many. */
    }
    if (after(remark, "Nonexistent output port")) {
        e->type = TRACE_ABSENT;
    } else if (strstr(remark, "STP not in forwarding")) {
        e->type = TRACE_BLOCKED;
    } else if (strstr(remark, "skipping output")
               || after(remark, "Tunneling decided against")) {
        p->trace->n_events = p->event;
    } else {
        return;
    }
    p->event = NO_EVENT;
}

static void
read_remark(struct parser *p, const char *remark)
{
    const char *fork = strstr(remark, "will be resumed at table ");
    char field[64], value[128];
    uint16_t port;

    if (p->is_in_ct) {
        if (fork) {
            add_fork(p, (int) strtol(strrchr(fork, ' '), NULL, 10));
        }
        p->is_in_ct = !after(remark, "Sets the packet to an untracked");
    } else if (p->event != NO_EVENT) {
        read_remark_on_output(p, remark);
    } else if (ovs_scan(remark, "output port is %"SCNu16, &port)) {
        if (u16_to_ofp(port) == OFPP_NORMAL) {
            top(p)->is_at_normal = true;
        } else {
            add_output(p, u16_to_ofp(port));
        }
    } else if (top(p)->is_at_normal && follows_admission(remark)) {
        if (p->has_stray_nat) {
            p->trace->is_incomplete = true;
        } else {
            add_event(p, TRACE_NORMAL);
        }
    } else if (ovs_scan(remark, "%63s is now %127s", field, value)) {
        set_field(p, field, value);
    } else if (strstr(remark, "no live bucket")) {
        add_event(p, TRACE_ABSENT);
    } else if (strstr(remark, "stack underflow")) {
        p->trace->lacks_stack |= !top(p)->is_copy && top(p)->is_first_bridge;
    } else if (strstr(remark, "TTL exception")
               && top(p)->type == SCOPE_CLONE) {
        top(p)->next = "";
    }
}

/* 'rule' is "MATCH, priority N, cookie C".  A long match is what is cut. */
static void
read_table(struct parser *p, int table, const char *rule)
{
    const char *priority = strstr(rule, "priority ");
    int n = priority && priority > rule + 2 ? (int) (priority - rule) - 2 : 0;

    if (top(p)->is_copy) {
        return;
    }
    if (top(p)->bridge_event == NO_EVENT) {
        add_event(p, TRACE_BRIDGE);
        for (size_t i = p->n_scopes; i--;) {
            p->scopes[i].bridge_event = p->trace->n_events - 1;
            if (p->scopes[i].type == SCOPE_BRIDGE) {
                break;
            }
        }
    }

    struct trace_event *e = &p->trace->events[top(p)->bridge_event];
    snprintf(e->flow, sizeof e->flow, "table %d, %s%s%.*s", table,
             priority ? priority : "no match", n ? ": " : "", n, rule);
    text_trim(e->flow);
    e->is_miss = !table && after(rule, "No match");
}

/* A clone runs the action set before its caller does. */
static void
read_action_set(struct parser *p)
{
    while (top(p)->type == SCOPE_CLONE && top(p)->has_run_action_set) {
        leave(p);
    }
    top(p)->has_run_action_set = true;
    p->state.has_action_set = false;
}

/* The packet itself comes to another bridge only by an output to a patch port.
 */
static void
read_bridge(struct parser *p, const char *name, size_t level)
{
    bool is_first = !p->n_scopes;
    size_t flooding_event = NO_EVENT;
    const struct switch_port *in = NULL;

    if (!is_first && p->event != NO_EVENT) {
        const struct trace_event *e = &p->trace->events[p->event];

        in = switch_ports_find_entry(p->ports, e->bridge, e->port, name);
        if (e->port == OFPP_ALL) {
            flooding_event = p->event;
            p->trace->is_incomplete |= !in && !e->has_underlay;
        }
    }

    bool is_mirrored = !is_first && !in && !top(p)->is_copy
                       && !top(p)->is_at_normal;
    struct scope *s = enter(p, SCOPE_BRIDGE, level);
    s->is_mirrored |= is_mirrored;
    s->bridge = name;
    s->is_first_bridge = is_first;
    s->is_copy = !is_first && !in;
    s->bridge_event = NO_EVENT;
    s->flooding_event = flooding_event;
    if (in) {
        p->state.headers.seen.in_port.ofp_port = in->ofport;
        p->state.headers.seen.tunnel.tun_id = 0;
        p->state.tunnel_start = p->state.tunnel_end;
        p->state.has_action_set = false;
    }
}

/* The lines within a node are indented by eight more than its list's, unless
 * the node is the last of that list.  Its own line is then indented by four
 * more, or not at all. */
static void
read_line(struct parser *p, char *line)
{
    size_t indent = strspn(line, " ");
    size_t level = indent / 4, within = ROUND_UP(level, 2);
    char *s = line + indent;
    int table, n = 0;

    if (after(s, "---")) {
        return;                 /* It underlines a bridge. */
    }
    while (p->n_scopes > 1 && top(p)->level > level) {
        leave(p);
    }
    if (after(s, "bridge(\"")) {
        s += strlen("bridge(\"");
        s[strcspn(s, "\"")] = '\0';
        read_bridge(p, s, within);
    } else if (!p->n_scopes) {
        return;
    } else if (after(s, "-> ") || after(s, ">>")) {
        read_remark(p, s + strspn(s, "-> "));
        return;
    } else if (ovs_scan(s, "%d. %n", &table, &n)) {
        read_table(p, table, s + n);
        enter(p, SCOPE_TABLE, within);
    } else if (after(s, "--. ")) {
        read_action_set(p);
        enter(p, SCOPE_TABLE, within);
    } else if (after(s, "bucket ")) {
        enter(p, SCOPE_BUCKET, within);
    } else {
        read_action(p, s);
        return;
    }
    p->event = NO_EVENT;
}

/* Fills '*trace' by 'text', the trace of a packet with the headers 'sent'.
 * '*trace' refers to 'text'. */
void
trace_text_parse(const char *text, const struct trace_headers *sent,
                 const struct switch_ports *ports, struct trace_text *trace)
{
    const char *end = strstr(text, "\nFinal flow: ");
    const char *megaflow = end ? strstr(end, "\nMegaflow: ") : NULL;
    const char *actions = megaflow ? strstr(megaflow, "\nDatapath actions: ")
                                   : NULL;

    *trace = (struct trace_text) { };
    if (!actions) {
        return;
    }
    trace->actions = after(actions, "\nDatapath actions: ");
    trace->has_failed = after(strchrnul(trace->actions, '\n'),
                              "\nTranslation failed");

    const char *hash = strstr(megaflow, "dp_hash=");
    uint32_t value;
    if (hash && hash < actions
        && !ovs_scan(hash, "dp_hash=%"SCNi32"/%"SCNi32, &value,
                     &trace->hash_mask)) {
        trace->hash_mask = UINT32_MAX;
    }

    struct parser p = {
        .trace = trace, .ports = ports, .state.headers = *sent,
        .next_fork = actions, .event = NO_EVENT,
    };
    char *copy = xmemdup0(text, end - text);
    char *save = NULL;

    ds_init(&p.tunnel_actions);
    for (char *line = strtok_r(copy, "\n", &save); line;
         line = strtok_r(NULL, "\n", &save)) {
        read_line(&p, line);
    }
    ds_destroy(&p.tunnel_actions);
    free(p.scopes);
    free(copy);
}

void
trace_text_uninit(struct trace_text *trace)
{
    for (size_t i = 0; i < trace->n_events; i++) {
        free(trace->events[i].tunnel_actions);
        free(trace->events[i].pipeline);
    }
    free(trace->events);
}
