/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_INSTALLED_H
#define BASE_INSTALLED_H 1

/* Where a program finds the project's other files.
 * ================================================
 *
 * It runs from a build tree, or from an installed tree that may have been
 * moved to another root. */

char *installed_find(const char *built, const char *own_dir,
                     const char *installed);

#endif /* lib/base/installed.h */
