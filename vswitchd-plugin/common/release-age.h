/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_RELEASE_AGE_H
#define COMMON_RELEASE_AGE_H 1

/* The releases whose programs are refused.
 * ========================================
 *
 * Place: the agent and pvrdma-ctl.  debian/ovs-pvrdma.preinst has the same
 * bound, and schema-age.h that of the database. */

#include <string.h>

#define RELEASE_OLDEST "0.9.0"
#define RELEASE_OUTDATED "release 0.8.0 or earlier"

#define RELEASE_REFUSAL_FMT "the agent of host %s is of " RELEASE_OUTDATED
#define RELEASE_REMEDY "upgrade that host to " RELEASE_OLDEST " first"

/* 'version' is a Host:version, which is empty until an agent writes it. */
static inline bool
release_is_outdated(const char *version)
{
    return version[0] && strverscmp(version, RELEASE_OLDEST) < 0;
}

#endif /* common/release-age.h */
