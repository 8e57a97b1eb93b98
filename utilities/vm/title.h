/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_TITLE_H
#define UTILITIES_VM_TITLE_H 1

/* The names of pvrdma-vm's children in ps(1).
 * ===========================================
 *
 * Life cycle: main() calls title_init() first; a child calls title_set()
 * before it confines itself.
 *
 * Thread-safety: the process has one thread. */

void title_init(char *argv[]);
void title_set_port(const char *port);
void title_set(const char *name);

#endif /* utilities/vm/title.h */
