/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_DOORBELLS_H
#define WIRE_DOORBELLS_H 1

/* How a VM's device learns of doorbells.
 * ======================================
 *
 * These settings are flags of pvrdma-vm and options of a port, which the agent
 * sends in VM_SETTINGS.  Both take the spellings of the parsers here: any
 * letter case, with blanks around.
 *
 * A parser returns NULL and stores the value, or returns a predicate such as
 * "must be auto, mapped, trapped or polled". */

#include <stdint.h>

enum doorbells {
    DOORBELLS_UNSET = 0,
    DOORBELLS_AUTO = 1,         /* The page of the guest's kernel signals if
                                 * QEMU can do that, and else is mapped. */
    DOORBELLS_TRAPPED = 2,      /* No page is mapped. */
    DOORBELLS_POLLED = 3,       /* All are. */
    DOORBELLS_MAPPED = 4,       /* As AUTO, but never a signal. */
};

/* Returns what a guest can tell of 'setting'.  Its stored states have only
 * that, and it migrates between settings for which that is equal. */
static inline enum doorbells
doorbells_get_mode(enum doorbells setting)
{
    return !setting || setting == DOORBELLS_MAPPED ? DOORBELLS_AUTO : setting;
}

/* The longest pause between two looks at mapped pages. */
#define DOORBELLS_MIN_PAUSE_US 50
#define DOORBELLS_DEFAULT_PAUSE_US 2000
#define DOORBELLS_MAX_PAUSE_US 100000

const char *doorbells_parse_mode(const char *, enum doorbells *);
const char *doorbells_parse_pause(const char *, uint32_t *pause_us);

#endif /* lib/wire/doorbells.h */
