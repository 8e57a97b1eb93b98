/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_ARRAYS_H
#define CTL_DEFINITIONS_ARRAYS_H 1

/* The names of arrays, and the setting "arrays" of ports and groups.
 * ==================================================================
 *
 * common/array-names.h has their meaning.  No transaction may leave a
 * declaration without its array, since nothing would then watch the VM's disk.
 *
 * Place: the commands and "apply" write the columns.  pvrdma-ctl.c calls
 * arrays_begin() before the first command, and arrays_check() after the last.
 *
 * Thread-safety: one thread.
 *
 * Trust: the operator's words.  A mistake sets ctx->error. */

#include <stddef.h>

struct ctl_context;
struct ovsdb_idl;
struct pvrec_native_endpoint;
struct sset;

void arrays_parse(struct ctl_context *, const char *value, struct sset *names);
void arrays_name_native(struct ctl_context *,
                        const struct pvrec_native_endpoint *, const char *);
size_t arrays_count_addresses(const char *switch_, const char *name);

void arrays_begin(const struct ovsdb_idl *);
void arrays_check(struct ctl_context *);

#endif /* ctl/definitions/arrays.h */
