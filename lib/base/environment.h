/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_ENVIRONMENT_H
#define BASE_ENVIRONMENT_H 1

/* Settings of the library in a program's environment. */

bool environment_flag(const char *name, bool fallback);

#endif /* lib/base/environment.h */
