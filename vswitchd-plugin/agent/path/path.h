/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PATH_H
#define AGENT_PATH_H 1

/* The path decision.
 * ==================
 *
 * How do bytes move from a port to a destination GID?  A pure function of the
 * switch's state answers, by a table of rules that are asked in order; the
 * first that decides wins, and its name is the answer's explanation.  The
 * answer is the same from both ends, since both have to act on it.
 *
 * Place: connect.c asks when a QP connects, and again for what is bound
 * whenever the state changed; trace.c shows each rule's finding to the
 * operator.  agent/port/registry.c builds the state.  The rules are in
 * agent/path/path-rules.c.
 *
 * Life cycle: path_view_init(), path_view_add() for each port and
 * path_view_add_native() for each native endpoint, path_decide()...,
 * path_view_uninit().  The view borrows what is added.
 *
 * Thread-safety: none needed, one thread. */

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/uplink/hca-state.h"
#include "openvswitch/hmap.h"
#include "openvswitch/types.h"
#include "wire/port-msg.h"

struct path_port;
struct sset;

/* What the network's rules say of two ports, the best first. */
enum path_verdict {
    PATH_VERDICT_PASS,
    PATH_VERDICT_DOUBT,         /* They passed, and may not now: new
                                 * connections wait, and moving ones do not. */
    PATH_VERDICT_ASKING,        /* The first one is due in a moment. */
    PATH_VERDICT_NONE,
    PATH_VERDICT_DENIED,
};

/* Returns the verdict on two GIDs, or with a null 'src_gid' the best one on
 * the ports.  Stores what does not pass in '*whyp', for immediate use. */
typedef enum path_verdict path_judge(const struct path_port *src,
                                     const uint8_t *src_gid,
                                     const struct path_port *dst,
                                     const uint8_t *dst_gid,
                                     const char **whyp);

/* An RDMA device of a host that a switch has as uplink. */
struct path_uplink {
    const char *name;           /* Of its Interface. */
    const char *bridge;         /* The switch. */
    bool up;
    const char *reason;         /* Why it is down, or NULL. */
    enum hca_fabric fabric;

    /* Of another host's alone. */
    uint16_t mtu;               /* Path MTU, bytes. */
    uint32_t digest;            /* uplink_get_digest() at its host. */

    /* Of this host's alone. */
    const char *device;
    const char *netdev;         /* Its Ethernet device, or empty. */
    const struct hca_gid *gids;
    size_t n_gids;
};

/* What the rules may know about a host. */
struct path_host {
    const char *name;
    bool local;                 /* This one. */
    const char *unreachable;    /* Why no tunnel leads there; NULL: one can. */
    const struct path_uplink *uplinks;
    size_t n_uplinks;
    bool reached;               /* Its agent answers: a tunnel does. */
    path_judge *judge;          /* Of this host alone. */
};

/* A NIC of a guest that stands for its port in the network's rules. */
struct path_nic {
    struct in6_addr ip;         /* Zeros: the port stands for itself. */
    struct eth_addr mac;        /* Zeros while the NIC is not there. */
};

/* What the rules may know about a port. */
struct path_port {
    const char *name;
    const char *bridge;         /* The switch. */
    uint16_t vlan;              /* 0: none. */
    bool up;
    const char *reason;         /* Why it is down, or NULL. */
    bool moving;                /* It is down while its VM is on its way. */
    const uint8_t (*gids)[16];
    size_t n_gids;

    const struct path_host *host;       /* NULL: this host, without
                                         * uplinks. */
    unsigned int hw_version;    /* VM hardware version; 0: the default. */
    bool native_ids;            /* Shows its guest physical ids. */
    bool native_any;            /* Every GID that is no port's is that of a
                                 * native endpoint. */
    bool roce_v1;               /* Its GIDs are for RoCE v1. */
    bool hca_trusted;           /* Its guests may open the uplink's device. */
    bool hca_limited;           /* The same, but only as a transport. */
    bool is_limited;            /* It has a rate limit in force. */
    unsigned int vm_version;    /* PVRDMA version that its VM uses; 0: there is
                                 * no VM, or it has not said. */
    bool vm_companion;          /* It has a VM, and options:companion. */
    bool vm_is_stale;           /* Its VM's state has run before. */
    const char *vm_no_hca;      /* Why its VM can use no HCA, or NULL. */
    const char *roce_uplink;    /* Its bridge's, up or down; or NULL. */
    const char *no_roce;        /* Why it has no tap all the same, or NULL. */
    enum port_path pin;         /* Path that policy demands, or NONE. */
    const char *pinned_by;      /* "Interface vm1", "Switch dvs0". */
    const struct sset *allowed_peers;   /* As in common/peer-list.h; NULL:
                                         * everybody. */
    const struct sset *cluster_peers;   /* The same by the cluster's word,
                                         * which no host's replaces. */
    const char *group;          /* Its port group, or NULL. */
    const char *pod_namespace;  /* Empty or NULL if it is no pod's port. */
    const char *network_policy; /* That made 'allowed_peers', or NULL. */
    bool defined;               /* Created from a central definition? */
    bool is_protected;          /* Does not reach other protected ports. */
    bool has_companion;         /* The network's rules can see it. */
    struct path_nic nic;        /* With options:companion-ip. */
    bool is_ruled;              /* Its bridge has rules, and enforces them. */
    const struct sset *kept_peers;      /* See agent/port/reprieve.h; may be
                                         * NULL. */
    bool ignores_rules;         /* Its bridge has pvrdma-rules=warn. */
    bool hca_off;               /* Has options:hca=off. */
    bool for_vm;                /* Has or had a VM, or follows one. */
    const char *gateway_for;    /* The port whose NVMe gateway it is, or NULL.
                                 * It reaches that port whatever the policy. */
    const char *hold;           /* Why it makes no new connection, or NULL. */
};

/* An RDMA endpoint that is no port of ours. */
struct path_native {
    const char *bridge;         /* The switch. */
    uint16_t vlan;
    uint8_t gid[16];
    const char *description;
    const char *array;          /* Its array's name, or "". */
    bool is_nvme;               /* Has protocol=nvme. */
    bool has_wire_vlan;         /* Does a gateway leave only on the next? */
    uint16_t wire_vlan;
};

/* The host's route from one of its addresses to an array. */
struct path_route {
    int prefix_len;             /* 0: a default route; -1: there is none. */
    bool is_hidden;             /* It counts only if its device is named. */
    bool is_hosts_device;       /* The host itself would leave by it... */
    bool is_hosts_source;       /* ...and from that address. */
};

/* State of the switch, as this host sees it. */
struct path_view {
    struct hmap gids;           /* Contains "struct path_gid"s. */
    struct hmap names;          /* The same, by port. */
    struct hmap natives;        /* Contains "struct path_native_node"s. */
    bool (*is_stale)(void);     /* Is the database away?  May be NULL. */
    bool (*is_partial)(void);   /* Are hosts still to fill it?  Likewise. */
    bool (*is_unread)(void);    /* Is a new agent reading it?  Likewise. */
    void (*find_route)(const struct hca_gid *from, const uint8_t to[16],
                       struct path_route *);            /* Likewise. */
};

struct path_decision {
    enum port_path path;        /* PORT_PATH_NONE: there is none... */
    enum port_answer answer;    /* ...and the guest is told so; 0 if some. */
    const struct path_port *dst;    /* Destination, or NULL. */
    const struct path_native *native;   /* Instead of 'dst', or NULL. */
    int error;                  /* With REFUSED: errno for it, or 0. */
    enum port_path held_path;   /* With WAITING: the path of connections that
                                 * exist, if only new ones are held back. */
    bool by_uplinks;            /* Between ports: with PORT_PATH_HCA, and with
                                 * a PORT_PATH_TCP channel that the HCAs are to
                                 * carry as its transport. */
    bool by_gateway;            /* With REFUSED: a VM's rdma_cm requests are
                                 * redirected to its NVMe gateway. */
    enum path_verdict verdict;  /* The network's, as far as it is obeyed. */
    bool is_untraced;           /* The network's rules cannot be asked. */
    bool is_reprieved;          /* It needs the 'kept_peers' of a port. */
    bool is_asking;             /* A first one is due, obeyed or not. */
    bool pinned;                /* Policy demands it. */
    const char *rule;           /* Name of the rule that decided. */
    char reason[256];           /* A sentence for the operator, with remedy. */
    char guest_reason[PORT_MSG_REASON_SIZE];    /* Names no other port. */
};

/* Why an HCA cannot serve one QP.  NULL stands for no obstacle. */
struct path_obstacles {
    const char *no_hca;         /* It cannot execute the QP's requests. */
    const char *no_offload;     /* The same, if the peer is a port. */
    const char *no_transport;   /* It cannot carry the QP's channel. */
};

/* What one rule found, for the trace. */
struct path_step {
    const char *rule;           /* Its name. */
    const char *question;       /* What it asks. */
    char found[256];            /* What it looked at and saw. */
    bool decided;
};

#define PATH_MAX_STEPS 16

void path_view_init(struct path_view *);
void path_view_uninit(struct path_view *);
void path_view_add(struct path_view *, const struct path_port *);
void path_view_remove(struct path_view *, const char *name);
const struct path_port *path_view_find_own(const struct path_view *,
                                           const char *bridge, int vlan,
                                           const uint8_t gid[16]);
void path_view_add_native(struct path_view *, const struct path_native *);
const struct path_native *path_view_find_native(const struct path_view *,
                                                const char *bridge,
                                                uint16_t vlan,
                                                const uint8_t gid[16]);
bool path_view_has_port(const struct path_view *, const uint8_t gid[16],
                        bool only_native);
void path_view_visit_gids(const struct path_view *, bool with_ports,
                          void (*visit)(void *aux, const uint8_t gid[16]),
                          void *aux);

const struct path_uplink *path_host_get_uplink(const struct path_host *,
                                               const char *bridge);
const char *path_compare_fabrics(enum hca_fabric, enum hca_fabric);
const struct hca_gid *path_uplink_find_gid(const struct path_uplink *,
                                           const struct path_port *,
                                           const uint8_t gid[16]);

void path_decide(const struct path_view *, const struct path_port *src,
                 const uint8_t dst_gid[16], enum port_qp_type,
                 struct path_decision *);
void path_decide_qp(const struct path_view *, const struct path_port *src,
                    const uint8_t dst_gid[16], enum port_qp_type,
                    const char *no_hca, struct path_decision *);
void path_decide_pair(const struct path_view *, const struct path_port *src,
                      const uint8_t *src_gid, const uint8_t dst_gid[16],
                      enum port_qp_type, const struct path_obstacles *,
                      struct path_decision *);
void path_decide_unjudged(const struct path_view *,
                          const struct path_port *src,
                          const uint8_t dst_gid[16], struct path_decision *);
void path_decide_ports(const struct path_port *src,
                       const struct path_port *dst, enum port_qp_type,
                       struct path_decision *);
bool path_is_unseparated(const struct path_port *);
bool path_needs_reprieve(const struct path_port *,
                         const struct path_port *peer);
char *path_explain_stale(const struct path_port *);
bool path_check_native(const struct path_port *, struct path_decision *);
bool path_admits_natives(const struct path_view *, const struct path_port *);
bool path_is_for_gateway(const struct path_port *, const struct path_native *);
bool path_may_use_gateway(const struct path_port *,
                          const struct path_native *);
bool path_is_far(const struct path_port *);
bool path_is_at(const struct path_port *, const char *host, const char *port);
void path_decision_keep(struct path_decision *);
void path_decision_begin(struct path_decision *);
size_t path_trace(const struct path_view *, const struct path_port *src,
                  const uint8_t dst_gid[16], enum port_qp_type,
                  const char *no_uplinks, struct path_decision *,
                  struct path_step steps[PATH_MAX_STEPS]);

#endif /* agent/path/path.h */
