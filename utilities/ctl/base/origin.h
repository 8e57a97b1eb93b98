/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_BASE_ORIGIN_H
#define CTL_BASE_ORIGIN_H 1

/* The line of a file that each row comes from.
 * ============================================
 *
 * The checks of a transaction work on rows.  With this they name the line too.
 *
 * Place: apply.c notes lines; clean.c, inherit.c and the guard ask.
 *
 * Thread-safety: one thread. */

struct ctl_context;
struct uuid;

/* How a message begins, with a file's name and an unsigned line number. */
#define ORIGIN_FMT "%s: line %u: "

void origin_note(const struct uuid *row, const char *file, unsigned int line);
void origin_blame(struct ctl_context *, const struct uuid *row);
void origin_clear(void);

#endif /* ctl/base/origin.h */
