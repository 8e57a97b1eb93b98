/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_BASE_WARNINGS_H
#define CTL_BASE_WARNINGS_H 1

/* The warnings of a transaction, and its codes for programs.
 * ==========================================================
 *
 * The commands may run several times.  Only the warnings of the run that is
 * committed are printed, each once.  A code names a warning or a refusal in
 * the JSON output, so that no program has to match English text.
 *
 * Place: any check adds to these; the guard clears and prints them.
 *
 * Thread-safety: one thread. */

#include "compiler.h"
#include "sset.h"
#include "svec.h"

/* The codes are released: pvrdma-ctl(8). */
#define WARNINGS_DENIED "denied"
#define WARNINGS_PORT_IN_USE "port-in-use"

struct warnings {
    struct svec sentences;      /* Not yet printed. */
    struct sset codes;
};
extern struct warnings warnings;

void warnings_add(const char *format, ...) OVS_PRINTF_FORMAT(1, 2);
void warnings_clear(void);
void warnings_print(void);

#endif /* ctl/base/warnings.h */
