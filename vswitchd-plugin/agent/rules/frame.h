/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_FRAME_H
#define AGENT_RULES_FRAME_H 1

/* The headers of a traced packet.
 * ===============================
 *
 * They are kept in Open vSwitch's "struct flow", and are changed and written
 * in its terms.  Only the headers, the input port, the packet's mark and the
 * connection tracker's fields are used.
 *
 * Place: the readers of a trace change them; walk.c words them.  Pure. */

#include <netinet/in.h>

#include "openvswitch/dynamic-string.h"
#include "openvswitch/flow.h"

/* RoCEv2's ports: the lowest for the source, and the registered one. */
#define FRAME_SOURCE_PORT 49152
#define FRAME_ROCE_PORT 4791

struct frame_tunnel {
    char kind[24];              /* As in struct switch_port; "": not known. */
    struct in6_addr local;      /* The sender's end, or zeros. */
    struct in6_addr remote;     /* The receiver's end, or zeros. */
    uint64_t key;
    uint16_t option_class;      /* Of its Geneve option; 0: it has none. */
    uint8_t option_type;
    uint32_t option;
};

struct frame {
    struct flow flow;
    struct frame_tunnel tunnel; /* It counts only at a tunnel's port. */
};

void frame_init(struct flow *, struct eth_addr src, struct eth_addr dst,
                const struct in6_addr *ip_src, const struct in6_addr *ip_dst);

struct in6_addr frame_get_source(const struct flow *);
struct in6_addr frame_get_destination(const struct flow *);
uint16_t frame_get_vlan(const struct flow *);
bool frame_has_two_tags(const struct flow *);
bool frame_headers_equal(const struct flow *, const struct flow *);
bool frame_equals(const struct frame *, const struct frame *);

void frame_push_vlan(struct flow *, uint16_t tci);
bool frame_set_field(struct flow *, const char *field, const char *value);
bool frame_translate(struct flow *, const char *nat);

void frame_format(const struct flow *, struct ds *);
void frame_format_for_datapath(const struct frame *, uint32_t in_port,
                               struct ds *);

#endif /* agent/rules/frame.h */
