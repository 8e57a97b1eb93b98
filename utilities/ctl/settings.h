/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_SETTINGS_H
#define CTL_SETTINGS_H 1

/* The KEY=VALUE words of pvrdma-ctl's definition commands.
 * ========================================================
 *
 * Place: ctl/define.c applies them to rows.  Option values are stored as they
 * were typed; ctl/inherit.c checks them once port and group are merged.
 *
 * Thread-safety: one thread.
 *
 * Trust: the operator's words.  A mistake sets ctx->error. */

#include <stdbool.h>
#include <stdint.h>

#include "smap.h"
#include "sset.h"

struct ctl_context;

struct settings {
    int64_t vlan;               /* -1 if not given. */
    const char *host;           /* NULL if not given; points into argv. */
    const char *group;          /* NULL if not given; points into argv. */
    bool has_peers;             /* Is "peers" given? */
    struct sset peers;          /* As Port:allowed_peers. */
    struct smap options;        /* All other keys. */
};

bool settings_init(struct settings *, struct ctl_context *, int first_arg);
void settings_uninit(struct settings *);

char *settings_normalize_key(const char *word);
bool settings_check_name(struct ctl_context *, const char *kind,
                         const char *name);

#endif /* ctl/settings.h */
