/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/trace-text.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "packets.h"
#include "util.h"

#define MAX_DEPTH 16            /* Of actions within actions. */
#define MAX_FORKS 32            /* Recirculations that wait for their trace. */

/* The packet, as the actions so far have left it. */
struct packet {
    struct trace_output headers;
    bool is_wrapped;            /* Its outputs are the underlay's. */
    bool is_cut;                /* The next output is a truncated copy. */
    bool is_hashed;
};

struct fork {
    uint32_t id;
    struct packet packet;
};

struct parser {
    struct trace_text *trace;
    struct packet packet;       /* For the next "Datapath actions:". */
    struct fork forks[MAX_FORKS];
    size_t n_forks;
    char bridge[64];            /* That the lines are about. */
    char first_bridge[64];
    bool has_actions;
    bool has_misled_frame;
};

/* Returns what follows 'prefix' in 's', or NULL if 's' begins otherwise. */
static char *
after(char *s, const char *prefix)
{
    size_t n = strlen(prefix);

    return strncmp(s, prefix, n) ? NULL : s + n;
}

/* Cuts the first item off the list '*listp'.  Returns NULL at its end. */
static char *
take_item(char **listp)
{
    char *item = *listp;
    char *p = item;

    for (int depth = 0; *p && (depth || *p != ','); p++) {
        depth += (*p == '(') - (*p == ')');
    }
    *listp = p + (*p == ',');
    *p = '\0';
    return *item ? item : NULL;
}

/* Splits "NAME(ARGUMENTS)", leaving the name.  Returns the arguments, or NULL
 * if 'action' has another form. */
static char *
take_arguments(char *action)
{
    char *open = strchr(action, '(');
    char *last = action + strlen(action) - 1;

    if (!open || *last != ')') {
        return NULL;
    }
    *open = *last = '\0';
    return open + 1;
}

/* Returns what follows the first 'name' in 's' that is a whole word, or "". */
static const char *
find_field(const char *s, const char *name)
{
    for (const char *p = s; (p = strstr(p, name)); p++) {
        if (p == s || strchr("(,", p[-1])) {
            return p + strlen(name);
        }
    }
    return "";
}

static bool
scan_address(const char *s, struct in6_addr *address)
{
    char word[INET6_ADDRSTRLEN];
    ovs_be32 ip4;

    if (!ovs_scan(s, "%45[0-9a-f.:]", word)) {
        return false;
    }
    if (inet_pton(AF_INET, word, &ip4) == 1) {
        *address = in6_addr_mapped_ipv4(ip4);
        return true;
    }
    return inet_pton(AF_INET6, word, address) == 1;
}

/* Reads the key and the option of a tunnel.  One option of four bytes is
 * understood, which is what OVN sends. */
static bool
scan_tunnel_header(const char *s, struct frame *frame)
{
    const char *option = strstr(s, "{class=");
    int n = 0;

    frame->key = frame->option = frame->option_class = frame->option_type = 0;
    if (!ovs_scan(find_field(s, "tun_id="), "%"SCNi64, &frame->key)
        && !ovs_scan(find_field(s, "vni="), "%"SCNi64, &frame->key)) {
        ovs_scan(find_field(s, "key="), "%"SCNi64, &frame->key);
    }
    return !option
           || (ovs_scan(option, "{class=%"SCNi16",type=%"SCNi8",len=4,%"SCNi32
                        "}%n", &frame->option_class, &frame->option_type,
                        &frame->option, &n)
               && !strchr(option + n, '{'));
}

/* The kernel's datapath: "set(tunnel(...))", and then an output. */
static bool
set_tunnel(const char *s, struct trace_output *o)
{
    if (!scan_address(find_field(s, "src="), &o->local)
        && !scan_address(find_field(s, "ipv6_src="), &o->local)) {
        o->local = in6addr_any;
    }
    return (scan_address(find_field(s, "dst="), &o->remote)
            || scan_address(find_field(s, "ipv6_dst="), &o->remote))
           && scan_tunnel_header(s, &o->frame);
}

static void
add_output(struct parser *p, struct packet *packet, uint32_t port)
{
    struct trace_text *t = p->trace;

    if (!packet->is_wrapped && !packet->is_cut) {
        if (t->n_outputs == t->allocated) {
            t->outputs = x2nrealloc(t->outputs, &t->allocated,
                                    sizeof *t->outputs);
        }
        packet->headers.port = port;
        t->outputs[t->n_outputs++] = packet->headers;
    }
    packet->is_cut = false;
}

/* The userspace datapath writes the outer headers itself. */
static bool
push_tunnel(struct parser *p, struct packet *packet, const char *s)
{
    struct trace_output *o = &packet->headers;
    const char *ip4 = find_field(s, "ipv4(");
    const char *ip = ip4[0] ? ip4 : find_field(s, "ipv6(");
    uint32_t port;

    if (!ovs_scan(s, "tnl_port(%"SCNu32")", &port)
        || !scan_address(find_field(ip, "src="), &o->local)
        || !scan_address(find_field(ip, "dst="), &o->remote)
        || !scan_tunnel_header(ip, &o->frame)) {
        return false;
    }
    add_output(p, packet, port);
    packet->is_wrapped = true;
    return true;
}

/* A field with a mask is set in part, which is not understood. */
static bool
set_field(char *s, struct trace_output *o)
{
    const char *eth = after(s, "eth(");

    if (eth) {
        ovs_scan(find_field(eth, "src="), ETH_ADDR_SCAN_FMT,
                 ETH_ADDR_SCAN_ARGS(o->frame.src));
        ovs_scan(find_field(eth, "dst="), ETH_ADDR_SCAN_FMT,
                 ETH_ADDR_SCAN_ARGS(o->frame.dst));
        return !strchr(eth, '/');
    }
    return !after(s, "tunnel(") || set_tunnel(s, o);
}

/* The trace goes on after a connection tracker, but not after a bond's hash.
 */
static bool
recirculate(struct parser *p, struct packet *packet, const char *id)
{
    if (packet->is_hashed) {
        packet->is_hashed = false;
        add_output(p, packet, TRACE_BOND);
        return true;
    }
    if (p->n_forks == MAX_FORKS) {
        return false;
    }
    p->forks[p->n_forks++] = (struct fork) { strtoul(id, NULL, 0), *packet };
    return true;
}

static bool
changes_no_way(const char *name)
{
    static const char *const names[] = {
        "ct", "ct_clear", "drop", "meter", "psample", "sample", "userspace",
    };

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (!strcmp(name, names[i])) {
            return true;
        }
    }
    return false;
}

/* Applies an action that has no actions within it. */
static bool
apply(struct parser *p, struct packet *packet, const char *name, char *args)
{
    uint16_t *vlan = &packet->headers.frame.vlan;
    unsigned int port;

    if (changes_no_way(name)) {
        return true;
    }
    if (!strcmp(name, "pop_vlan")) {
        *vlan = 0;
        return true;
    }
    if (!args) {
        if (!str_to_uint(name, 10, &port)) {
            return false;
        }
        add_output(p, packet, port);
    } else if (!strcmp(name, "lb_output")) {
        packet->is_hashed = false;
        add_output(p, packet, TRACE_BOND);
    } else if (!strcmp(name, "hash")) {
        packet->is_hashed = true;
    } else if (!strcmp(name, "trunc")) {
        packet->is_cut = true;
    } else if (!strcmp(name, "push_vlan")) {
        return ovs_scan(find_field(args, "vid="), "%"SCNu16, vlan)
               && *vlan <= VLAN_VID_MASK;
    } else {
        return !strcmp(name, "set") ? set_field(args, &packet->headers)
               : !strcmp(name, "recirc") ? recirculate(p, packet, args)
               : !strcmp(name, "tnl_push") && push_tunnel(p, packet, args);
    }
    return true;
}

/* Returns the actions of check_pkt_len() for a small packet, or NULL. */
static char *
find_small_branch(char *args)
{
    for (char *item; (item = take_item(&args));) {
        if (after(item, "le(")) {
            return take_arguments(item);
        }
    }
    return NULL;
}

static bool
apply_all(struct parser *p, char *actions)
{
    struct level {
        char *rest;
        struct packet packet;
    } levels[MAX_DEPTH] = { { actions, p->packet } };

    for (int depth = 0; depth >= 0;) {
        struct level *level = &levels[depth];
        char *name = take_item(&level->rest);
        if (!name) {
            depth--;
            continue;
        }

        char *args = take_arguments(name);
        char *inner = !args ? NULL
                      : !strcmp(name, "clone") ? args
                      : !strcmp(name, "check_pkt_len")
                      ? find_small_branch(args) : NULL;
        if (inner && depth + 1 < MAX_DEPTH) {
            levels[++depth] = (struct level) { inner, level->packet };
        } else if (!apply(p, &level->packet, name, args)) {
            return false;
        }
    }
    return true;
}

/* The trace goes on with the packet that "recirc('id')" has forked. */
static bool
resume(struct parser *p, uint32_t id)
{
    for (size_t i = 0; i < p->n_forks; i++) {
        if (p->forks[i].id == id) {
            p->packet = p->forks[i].packet;
            p->forks[i] = p->forks[--p->n_forks];
            return true;
        }
    }
    return false;
}

/* 'rule' is "MATCH, priority N, cookie C".  A long match is what is cut. */
static void
note_flow(struct parser *p, int table, char *rule)
{
    struct trace_text *t = p->trace;
    char *priority = strstr(rule, "priority ");
    int n = priority && priority > rule + 2 ? (int) (priority - rule) - 2 : 0;

    snprintf(t->flow, sizeof t->flow, "table %d, %s%s%.*s", table,
             priority ? priority : "no match", n ? ": " : "", n, rule);
    text_trim(t->flow);
    text_copy(t->bridge, p->bridge, sizeof t->bridge);
    t->is_miss = !table && after(rule, "No match");
    t->is_normal = t->is_misled = false;
}

static bool
has_any(const char *line, const char *const phrases[])
{
    while (*phrases && !strstr(line, *phrases)) {
        phrases++;
    }
    return *phrases;
}

static void
note_remark(struct parser *p, const char *line)
{
    struct trace_text *t = p->trace;
    static const char *const outages[] = {
        "neighbor cache miss", "tunnel routing failed", "no live bucket",
        "Nonexistent output port", "STP not in forwarding", NULL,
    };
    static const char *const tables[] = {
        "learned port", "refused admissibility", "looped back", NULL,
    };

    t->has_outage |= has_any(line, outages);
    t->is_misled = has_any(line, tables)
                   || (t->is_misled && !strstr(line, "skipping output"));
    if (t->is_normal && !strcmp(p->bridge, p->first_bridge)) {
        t->began_misled = t->is_misled;
    }
}

/* 'flow' is "unchanged", or has every field. */
static void
note_final_flow(struct parser *p, const char *flow)
{
    struct frame *f = &p->trace->misled_frame;

    if (p->has_misled_frame) {
        return;
    }
    p->has_misled_frame = p->trace->began_misled;
    if (ovs_scan(find_field(flow, "dl_src="), ETH_ADDR_SCAN_FMT,
                 ETH_ADDR_SCAN_ARGS(f->src))) {
        ovs_scan(find_field(flow, "dl_dst="), ETH_ADDR_SCAN_FMT,
                 ETH_ADDR_SCAN_ARGS(f->dst));
        f->vlan = strtoul(find_field(flow, "dl_vlan="), NULL, 10)
                  & VLAN_VID_MASK;
    }
}

static bool
parse_line(struct parser *p, char *line)
{
    struct trace_text *t = p->trace;
    char *actions = after(line, "Datapath actions: ");
    const char *final_flow = after(line, "Final flow: ");
    uint32_t id;
    int table, n = 0;

    if (actions) {
        p->has_actions = true;
        return apply_all(p, actions);
    }
    if (ovs_scan(line, "recirc(%"SCNi32") - resume", &id)) {
        return resume(p, id);
    }
    if (after(line, "Translation failed")) {
        return false;
    }

    line += strspn(line, " ");
    if (ovs_scan(line, "%d. %n", &table, &n)) {
        note_flow(p, table, line + n);
    } else if (!strcmp(line, "NORMAL")) {
        t->is_normal = true;
        sset_add(&t->normal_bridges, p->bridge);
    } else if (after(line, "->") || after(line, ">>")) {
        note_remark(p, line);
    } else if (final_flow) {
        note_final_flow(p, final_flow);
    } else if (ovs_scan(line, "bridge(\"%63[^\"]", p->bridge)
               && !p->first_bridge[0]) {
        text_copy(p->first_bridge, p->bridge, sizeof p->first_bridge);
        text_copy(t->bridge, p->bridge, sizeof t->bridge);
    }
    return true;
}

/* Fills '*trace' by 'text', the trace of a packet with the headers 'sent'. */
void
trace_text_parse(const char *text, const struct frame *sent,
                 struct trace_text *trace)
{
    struct parser p = { .trace = trace, .packet.headers.frame = *sent };
    char *copy = xstrdup(text);
    char *save = NULL;
    bool ok = true;

    *trace = (struct trace_text) { .misled_frame = *sent };
    sset_init(&trace->normal_bridges);
    for (char *line = strtok_r(copy, "\n", &save); line && ok;
         line = strtok_r(NULL, "\n", &save)) {
        ok = parse_line(&p, line);
    }
    trace->is_unreadable = !ok || !p.has_actions || p.n_forks;
    free(copy);
}

void
trace_text_uninit(struct trace_text *trace)
{
    free(trace->outputs);
    sset_destroy(&trace->normal_bridges);
}
