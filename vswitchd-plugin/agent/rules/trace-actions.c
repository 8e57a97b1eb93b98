/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/trace-actions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "flow.h"
#include "packets.h"
#include "util.h"

#define MAX_DEPTH 32            /* Of actions within actions. */

/* The packet, as the actions so far have left it. */
struct packet {
    struct frame frame;
    bool is_wrapped;            /* Its outputs are the underlay's... */
    uint32_t tunnel_port;       /* ...and count for this port. */
    bool is_cut;                /* The next output is a truncated copy. */
    bool is_hashed;             /* A bond chooses its member. */
};

struct parser {
    struct trace_actions *actions;
    struct trace_commits *commits;
};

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
    char *error = NULL;
    bool ok = ovs_scan(s, "%45[0-9a-f.:]", word)
              && !(error = value_parse_ip(word, address));

    free(error);
    return ok;
}

/* Reads the key and the option of a tunnel.  One option of four bytes is
 * understood, which is what OVN sends. */
static bool
scan_tunnel_header(const char *s, struct frame_tunnel *t)
{
    const char *option = strstr(s, "{class=");
    int n = 0;

    t->key = t->option = t->option_class = t->option_type = 0;
    if (!ovs_scan(find_field(s, "tun_id="), "%"SCNi64, &t->key)
        && !ovs_scan(find_field(s, "vni="), "%"SCNi64, &t->key)) {
        ovs_scan(find_field(s, "key="), "%"SCNi64, &t->key);
    }
    return !option
           || (ovs_scan(option, "{class=%"SCNi16",type=%"SCNi8",len=4,%"SCNi32
                        "}%n", &t->option_class, &t->option_type, &t->option,
                        &n)
               && !strchr(option + n, '{'));
}

/* The kernel's datapath: "set(tunnel(...))", and then an output. */
static bool
set_tunnel(const char *s, struct frame_tunnel *t)
{
    if (!scan_address(find_field(s, "src="), &t->local)
        && !scan_address(find_field(s, "ipv6_src="), &t->local)) {
        t->local = in6addr_any;
    }
    return (scan_address(find_field(s, "dst="), &t->remote)
            || scan_address(find_field(s, "ipv6_dst="), &t->remote))
           && scan_tunnel_header(s, t);
}

/* The userspace datapath writes the outer headers itself. */
static bool
push_tunnel(struct packet *packet, const char *s)
{
    struct frame_tunnel *t = &packet->frame.tunnel;
    const char *ip4 = find_field(s, "ipv4(");
    const char *ip = ip4[0] ? ip4 : find_field(s, "ipv6(");

    packet->is_wrapped = true;
    return ovs_scan(s, "tnl_port(%"SCNu32")", &packet->tunnel_port)
           && scan_address(find_field(ip, "src="), &t->local)
           && scan_address(find_field(ip, "dst="), &t->remote)
           && scan_tunnel_header(ip, t);
}

/* A wrapped packet has left its tunnel's port once the underlay takes it. */
static void
add_output(struct parser *p, struct packet *packet, bool is_recirculation,
           uint32_t number)
{
    struct trace_actions *a = p->actions;

    if (!packet->is_cut && (packet->is_wrapped || !packet->is_hashed)) {
        if (a->n_outputs == a->allocated) {
            a->outputs = x2nrealloc(a->outputs, &a->allocated,
                                    sizeof *a->outputs);
        }
        a->outputs[a->n_outputs++] = (struct trace_output) {
            .is_recirculation = is_recirculation && !packet->is_wrapped,
            .number = packet->is_wrapped ? packet->tunnel_port : number,
            .frame = packet->frame,
        };
    }
    packet->is_cut = packet->is_cut && packet->is_wrapped;
    packet->is_hashed = false;
}

/* 'value' is the whole byte, with a mask or without. */
static bool
set_tos(struct flow *flow, const char *value)
{
    uint8_t bits, mask = UINT8_MAX;

    if (!ovs_scan(value, "%"SCNi8"/%"SCNi8, &bits, &mask)
        && !ovs_scan(value, "%"SCNi8, &bits)) {
        return false;
    }
    flow->nw_tos = (flow->nw_tos & ~mask) | (bits & mask);
    return true;
}

/* 'header' is "HEADER(KEY=VALUE,...)". */
static bool
set_header(char *header, struct frame *frame)
{
    char *items = take_arguments(header);
    bool ok = items;

    if (ok && !strcmp(header, "tunnel")) {
        return set_tunnel(items, &frame->tunnel);
    }
    for (char *item; ok && (item = take_item(&items));) {
        const char *key = strsep(&item, "=");
        char field[32];

        snprintf(field, sizeof field, "%s_%s",
                 !strcmp(header, "ipv4") ? "nw" : header, key);
        ok = !item
             || (!strcmp(key, "tos") || !strcmp(key, "tclass")
                 ? set_tos(&frame->flow, item)
                 : frame_set_field(&frame->flow, !strcmp(key, "hlimit")
                                                 ? "nw_ttl" : field, item));
    }
    return ok;
}

/* A new entry takes the place of the oldest one. */
static struct trace_commit *
find_commit(struct trace_commits *c, uint32_t key, bool adds)
{
    for (size_t i = 0; i < MIN(c->n, ARRAY_SIZE(c->entries)); i++) {
        if (c->entries[i].key == key) {
            return &c->entries[i];
        }
    }
    if (!adds) {
        return NULL;
    }

    struct trace_commit *commit = &c->entries[c->n++ % ARRAY_SIZE(c->entries)];
    *commit = (struct trace_commit) { .key = key };
    return commit;
}

/* Nothing replies to a packet of RoCEv2, so its connection stays new. */
static bool
track(struct parser *p, struct flow *flow, char *args)
{
    bool commits = !strncmp(args, "commit", strlen("commit"))
                   || !strncmp(args, "force_commit", strlen("force_commit"));

    flow->ct_zone = strtoul(find_field(args, "zone="), NULL, 10);
    flow->ct_nw_proto = flow->nw_proto;
    flow->ct_nw_src = flow->nw_src;
    flow->ct_nw_dst = flow->nw_dst;
    flow->ct_ipv6_src = flow->ipv6_src;
    flow->ct_ipv6_dst = flow->ipv6_dst;
    flow->ct_tp_src = flow->tp_src;
    flow->ct_tp_dst = flow->tp_dst;
    flow->ct_state = CS_TRACKED | CS_NEW;

    struct trace_commit *commit
        = find_commit(p->commits, flow_hash_5tuple(flow, flow->ct_zone),
                      commits);
    bool ok = true;
    flow->ct_mark = commit ? commit->mark : 0;
    flow->ct_label = commit ? commit->label : OVS_U128_ZERO;
    for (char *item; ok && commits && (item = take_item(&args));) {
        char *nat = strncmp(item, "nat(", 4) ? NULL : take_arguments(item);

        if (nat) {
            ok = frame_translate(flow, nat);
            flow->ct_state |= nat[0] == 's' ? CS_SRC_NAT : CS_DST_NAT;
        } else if (!strncmp(item, "mark=", 5)) {
            ok = frame_set_field(flow, "ct_mark", item + 5);
        } else if (!strncmp(item, "label=", 6)) {
            ok = frame_set_field(flow, "ct_label", item + 6);
        }
    }
    if (commit) {
        commit->mark = flow->ct_mark;
        commit->label = flow->ct_label;
    }
    return ok;
}

static bool
changes_no_way(const char *name)
{
    static const char *const names[] = {
        "ct_clear", "drop", "meter", "psample", "sample", "userspace",
    };

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (!strcmp(name, names[i])) {
            return true;
        }
    }
    return false;
}

/* Applies an action that changes the headers. */
static bool
change(struct parser *p, struct packet *packet, const char *name, char *args)
{
    struct flow *flow = &packet->frame.flow;
    uint16_t vid, pcp;

    if (!strcmp(name, "pop_vlan")) {
        flow_pop_vlan(flow, NULL);
        return true;
    }
    if (!strcmp(name, "push_vlan")
        && ovs_scan(find_field(args, "vid="), "%"SCNu16",pcp=%"SCNu16, &vid,
                    &pcp)) {
        frame_push_vlan(flow, (vid & VLAN_VID_MASK) | pcp << VLAN_PCP_SHIFT);
        return true;
    }
    return !strcmp(name, "set") ? args[0] && set_header(args, &packet->frame)
           : !strcmp(name, "ct") ? track(p, flow, args)
           : !strcmp(name, "tnl_push") && push_tunnel(packet, args);
}

/* Applies an action that has no actions within it. */
static bool
apply(struct parser *p, struct packet *packet, const char *name, char *args)
{
    unsigned int port;

    if (str_to_uint(name, 10, &port)) {
        add_output(p, packet, false, port);
    } else if (!strcmp(name, "recirc")) {
        add_output(p, packet, true, strtoul(args, NULL, 0));
    } else if (!strcmp(name, "lb_output")) {
        packet->is_hashed = true;
        add_output(p, packet, false, 0);
    } else if (!strcmp(name, "hash")) {
        packet->is_hashed = true;
    } else if (!strcmp(name, "trunc")) {
        packet->is_cut = true;
    } else if (!packet->is_wrapped && !changes_no_way(name)) {
        return change(p, packet, name, args);
    }
    return true;
}

/* Returns the actions of check_pkt_len() for a small packet, or NULL. */
static char *
find_small_branch(char *args)
{
    for (char *item; (item = take_item(&args));) {
        if (!strncmp(item, "le(", 3)) {
            return take_arguments(item);
        }
    }
    return NULL;
}

struct level {
    char *rest;
    struct packet packet;
};

/* 'levels' has room for MAX_DEPTH, and its first one is filled. */
static bool
apply_all(struct parser *p, struct level *levels)
{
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
        } else if (inner || !apply(p, &level->packet, name,
                                   args ? args : strchr(name, '\0'))) {
            return false;
        }
    }
    return true;
}

/* Fills '*actions' by 'line', up to its end or a newline, for a packet with
 * the headers 'sent'. */
void
trace_actions_parse(const char *line, const struct flow *sent,
                    struct trace_commits *commits,
                    struct trace_actions *actions)
{
    struct parser p = { actions, commits };
    struct level *levels = xmalloc(MAX_DEPTH * sizeof *levels);
    char *copy = xmemdup0(line, strcspn(line, "\n"));

    *actions = (struct trace_actions) { };
    levels[0] = (struct level) { copy, { .frame.flow = *sent } };
    actions->is_unreadable = !apply_all(&p, levels);
    free(levels);
    free(copy);
}

void
trace_actions_uninit(struct trace_actions *actions)
{
    free(actions->outputs);
}
