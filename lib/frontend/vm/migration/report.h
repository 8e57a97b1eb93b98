/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_REPORT_H
#define FRONTEND_VM_MIGRATION_REPORT_H 1

/* Telling the operator why a migration or a reload is refused.
 * ============================================================
 *
 * Place: everything in migration/ and above it.
 *
 * Thread-safety: the device's thread. */

#include "frontend/vm/migration/refusal.h"

struct vm_device;

#define MIGRATION_TEXT_SIZE 512

void migration_explain(struct vm_device *, enum refusal,
                       char text[MIGRATION_TEXT_SIZE]);
bool migration_refuse(struct vm_device *, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
bool migration_report(struct vm_device *, enum refusal);

#endif /* lib/frontend/vm/migration/report.h */
