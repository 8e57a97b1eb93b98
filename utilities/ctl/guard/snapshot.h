/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_GUARD_SNAPSHOT_H
#define CTL_GUARD_SNAPSHOT_H 1

/* The switches at one moment of a transaction.
 * ============================================
 *
 * A copy of what decides whom each port reaches: its effective definition, and
 * what its host reports of it.
 *
 * Place: the guard takes one before the commands and one after.
 *
 * Thread-safety: one thread.
 *
 * Trust: hosts write the reports.  Definitions in rows that hosts made are
 * ignored, as agents ignore them. */

#include "agent/path/path.h"
#include "openvswitch/shash.h"
#include "openvswitch/types.h"
#include "openvswitch/uuid.h"
#include "smap.h"
#include "sset.h"

struct ovsdb_idl;

/* A port, or a port group, which uses the first two parts and 'options'. */
struct port_state {
    char *name;
    struct uuid uuid;           /* Of its row. */
    const struct switch_state *sw;      /* That it is part of. */
    bool is_group;              /* Is it a port group? */

    /* Its allowed peers.  Equal lists of all snapshots are one object. */
    const struct sset *peers;   /* Clean items; NULL: everybody. */
    bool has_peers;             /* Is there a list, be it "everybody"? */
    bool inherits_peers;        /* Is the list none of its own? */
    bool wrote_peers;           /* Has the transaction written the list? */

    /* The rest of its definition. */
    bool is_operators;          /* If not, it has none. */
    uint64_t id;                /* As in common/definition.h. */
    char *domain;               /* Its DEFINITION_DOMAIN, or NULL. */
    char *group;                /* Or NULL. */
    char *host;                 /* Where it is defined to be, or NULL. */
    int vlan;                   /* -1: its host decides. */
    struct sset allowed_gids;   /* Canonical; empty: any. */
    struct smap options;        /* Its own over its group's. */
    char *path;                 /* Or NULL. */

    /* What hosts report. */
    bool by_hand;               /* Does a host have it without definition? */
    char *holder;               /* The host that has it, or NULL. */
    bool realised;              /* Did 'holder' create it from a definition? */
    bool native_ids;            /* Is it in native mode there? */
    char *gateway_for;          /* Whose NVMe gateway it is, or NULL. */
    char *gateway_uplink;       /* That gateway's; NULL if it may use all. */
    int bound_vlan;             /* Its VLAN there. */
    struct sset bound_gids;     /* Its GIDs there. */
    struct eth_addr bound_mac;  /* Its MAC there. */
    unsigned int bound_hw_version;      /* Its hardware version there. */
    struct smap bound_options;  /* Those of its binding there. */
    bool is_ruled;              /* As in struct path_port, there. */
    struct sset kept_peers;     /* The same. */
    bool has_vm;                /* Is a VM known to run there? */
    bool has_trusted_vm;        /* With a device of the VMs' user? */
    bool is_moving;             /* Is its VM between two hosts? */
    bool in_use;                /* Has it a program or a VM? */
    bool is_awaited;            /* By a VM that is saved or on its way? */
    struct smap host_peers;     /* A host whose own list has it, by item. */
};

struct native_state {
    struct uuid uuid;           /* Of its row. */
    struct path_native path;    /* Borrows the name of its switch. */
};

/* A row of Uplink. */
struct uplink_report {
    bool is_up;
    unsigned int priority;
    struct in6_addr gid;        /* Zeros if it has none. */
    enum hca_fabric fabric;
};

/* A host that is in a switch, or has a port or an uplink there. */
struct host_state {
    bool is_member;             /* If not, it ignores the definitions. */
    struct shash defined;       /* "struct uplink_options" by name. */
    struct shash reported;      /* "struct uplink_report"s by name. */
    bool has_roce;              /* Is an uplink of type roce defined? */
    uint16_t roce_mtu;          /* That uplink's. */
};

struct switch_state {
    char *name;
    bool has_row;               /* If not, only other rows name it. */
    bool has_definitions;       /* Does a row of an operator name it? */
    bool protects_traffic;      /* See settings_protect_traffic(). */
    char *path;                 /* That it demands, or NULL. */
    struct sset hosts;          /* Switch:hosts. */
    struct shash host_states;   /* "struct host_state"s by name. */
    struct shash natives;       /* "struct native_state"s, by
                                 * snapshot_address(). */
    bool has_arrays;            /* Has one of those protocol=nvme? */
    struct shash uplinks;       /* The options of each defined hca uplink, as
                                 * a "struct smap", by "HOST/NAME". */
    struct shash groups;        /* "struct port_state"s by name. */
    struct shash ports;         /* The same. */
};

struct snapshot {
    struct shash switches;      /* "struct switch_state"s by name. */
    struct smap spellings;      /* Names of Switch rows, by lower case. */
    struct shash rows;          /* All ports and groups, by UUID as text. */
    struct smap unreported;     /* By host: why Live_Connection may lack some
                                 * of its connections, as a predicate. */
};

void snapshot_init(struct snapshot *, const struct ovsdb_idl *);
void snapshot_uninit(struct snapshot *);

const char *snapshot_find_spelling(const struct snapshot *, const char *name);
struct switch_state *snapshot_get_switch(struct snapshot *, const char *name);
const struct port_state *snapshot_find_row(const struct snapshot *,
                                           const struct uuid *);
void snapshot_get_defined_gids(const struct port_state *, struct sset *gids);
bool snapshot_admits(const struct sset *peers, const char *name,
                     const char *group, const struct sset *gids);
char *snapshot_address(int vlan, const char *gid);

#endif /* ctl/guard/snapshot.h */
