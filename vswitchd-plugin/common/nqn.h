/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_NQN_H
#define COMMON_NQN_H 1

/* NVMe Qualified Names, and lists of them.
 * ========================================
 *
 * Arrays differ in which spellings they take for one NQN.  Its clean form has
 * no blanks around it and is in lower case.  Each byte that a shell or a list
 * would act on is %XX there.  A list has clean forms, with commas between.
 *
 * Place: options:host-nqn, and nqn-owners.c.
 *
 * Thread-safety: pure functions. */

struct ds;

#define NQN_MAX_LENGTH 223
#define NQN_UUID_PREFIX "nqn.2014-08.org.nvmexpress:uuid:"

char *nqn_clean(const char *);
void nqn_put(struct ds *list, const char *nqn);
bool nqn_find(const char *list, const char *clean);

#endif /* common/nqn.h */
