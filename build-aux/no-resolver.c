/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The archive's libunbound, which cannot make a resolver.
 *
 * Open vSwitch then resolves no host names, as if it were built without
 * unbound, and calls no other function of it.  A sandbox uses only addresses.
 * Debian's libunbound would need glibc 2.36, for its libevent. */

#include <stddef.h>

void *ub_ctx_create(void);

void *
ub_ctx_create(void)
{
    return NULL;
}
