/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PVCTL_OPTIONS_H
#define PVCTL_OPTIONS_H 1

/* What pvrdma-ctl's command line says before the commands.
 * ========================================================
 *
 * Place: main() calls pvctl_options_parse() once, with the default database
 * set, and everybody reads the result.
 *
 * Thread-safety: one thread. */

#include <stdbool.h>

#include "ctl/db/pvctl.h"
#include "table.h"

struct shash;

struct pvctl_options {
    const char *db;             /* Where the database is. */
    bool oneline;               /* --oneline. */
    bool dry_run;               /* --dry-run. */
    bool end_traffic;           /* --end-traffic. */
    bool leader_only;           /* --leader-only. */
    bool wait_hosts;            /* --wait=hosts. */
    bool format_given;          /* --format or --bare. */
    unsigned int timeout;       /* --timeout, in seconds, or 0. */
    const char *private_key;    /* --private-key, or NULL. */
    const char *certificate;    /* --certificate, or NULL. */
    const char *ca_cert;        /* --ca-cert, or NULL. */
    struct table_style style;   /* How tables look. */
    struct pvctl_local local;   /* For init-local. */
};
extern struct pvctl_options pvctl_options;

int pvctl_options_parse(int argc, char *argv[],
                        struct shash *command_options);
void pvctl_options_set_timeout(const char *);

static inline bool
pvctl_wants_json(void)
{
    return pvctl_options.style.format == TF_JSON;
}
bool pvctl_options_take_format(const char *word);
void pvctl_options_require_plain(const char *command);

#endif /* pvctl-options.h */
