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

#include "openvswitch/shash.h"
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
    bool has_tap;               /* Can its VM take path roce there? */
    char *gateway_for;          /* Whose NVMe gateway it is, or NULL. */
    char *gateway_uplink;       /* That gateway's; NULL if it may use all. */
    bool has_gateway;           /* Is a gateway of it in use, on any host? */
    int bound_vlan;             /* Its VLAN there. */
    struct sset bound_gids;     /* Its GIDs there. */
    bool in_use;                /* Has it a program or a VM? */
    bool is_awaited;            /* By a VM that is saved or on its way? */
    struct smap host_peers;     /* A host whose own list has it, by item. */
    struct smap partners;       /* The path to each port that it talks with. */
};

struct switch_state {
    char *name;
    bool has_row;               /* If not, only other rows name it. */
    bool has_definitions;       /* Does a row of an operator name it? */
    bool protects_traffic;      /* See settings_protect_traffic(). */
    char *path;                 /* That it demands, or NULL. */
    struct sset hosts;          /* Switch:hosts. */
    struct sset uplink_hosts;   /* The hosts with a defined hca uplink. */
    struct smap roce_mtus;      /* By host: of its defined roce uplink. */
    struct shash natives;       /* Rows' UUIDs, by snapshot_address(). */
    struct smap arrays;         /* The wire-vlan, or "", of those with
                                 * protocol=nvme. */
    struct shash uplinks;       /* The options of each defined hca uplink, as
                                 * a "struct smap", by "HOST/NAME". */
    struct shash groups;        /* "struct port_state"s by name. */
    struct shash ports;         /* The same. */
};

struct snapshot {
    struct shash switches;      /* "struct switch_state"s by name. */
    struct smap spellings;      /* Names of Switch rows, by lower case. */
    struct shash rows;          /* All ports and groups, by UUID as text. */
    bool partners_missing;      /* Has a host more pairs than it reports? */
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
