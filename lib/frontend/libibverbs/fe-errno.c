/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include "frontend/libibverbs/fe-errno.h"

thread_local bool fe_errno_counts;
_Atomic ptrdiff_t fe_errno_offset;

/* Must precede FE_KEEP_ERRNO_FAST.  A constructor would be too late for a
 * program that opens a device in one of its own. */
void
fe_errno_init(void)
{
    atomic_store(&fe_errno_offset,
                 (char *) &errno - (char *) __builtin_thread_pointer());
}
