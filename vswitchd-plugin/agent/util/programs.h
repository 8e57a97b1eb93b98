/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UTIL_PROGRAMS_H
#define AGENT_UTIL_PROGRAMS_H 1

/* Where the programs are that the agent starts. */

char *programs_find(const char *name);
char *programs_find_utility(const char *name);

#endif /* agent/util/programs.h */
