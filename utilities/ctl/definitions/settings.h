/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_SETTINGS_H
#define CTL_DEFINITIONS_SETTINGS_H 1

/* The KEY=VALUE words of pvrdma-ctl's definition commands.
 * ========================================================
 *
 * Place: define.c applies them to rows.  Option values are stored as they
 * were typed; inherit.c checks them once port and group are merged.
 *
 * Thread-safety: one thread.
 *
 * Trust: the operator's words.  A mistake sets ctx->error. */

#include <stdint.h>

#include "smap.h"
#include "sset.h"

struct ctl_context;
struct pvrec_switch;

struct settings {
    const char *switch_;        /* Of the object that they are for. */
    int64_t vlan;               /* -1 if not given. */
    const char *host;           /* NULL if not given; points into argv. */
    const char *group;          /* NULL if not given; points into argv. */
    bool has_peers;             /* Is "peers" given? */
    struct sset peers;          /* As Port:allowed_peers. */
    struct sset arrays;         /* As Port:arrays; empty if not given. */
    struct smap options;        /* All other keys. */
};

bool settings_init(struct settings *, struct ctl_context *,
                   const char *switch_, int first_arg);
void settings_init_empty(struct settings *, const char *switch_);
void settings_add(struct settings *, struct ctl_context *, const char *key,
                  const char *value);
void settings_uninit(struct settings *);

bool settings_are_options(const struct settings *);
void settings_apply_to_switch(const struct settings *, struct ctl_context *,
                              struct smap *options);
bool settings_protect_traffic(const struct pvrec_switch *);

char *settings_normalize_key(const char *word);
bool settings_check_name(struct ctl_context *, const char *kind,
                         const char *name);

#endif /* ctl/definitions/settings.h */
