/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/report.h"

#include <stdarg.h>
#include <stdio.h>

#include "endpoint/handover.h"
#include "frontend/vm/vm-private.h"

/* Writes cause and remedy of 'refusal' to 'text'. */
void
migration_explain(struct vm_device *dev, enum refusal refusal,
                  char text[MIGRATION_TEXT_SIZE])
{
    char detail[PORT_VM_DETAIL_SIZE] = "";

    if (refusal_has_detail(refusal)) {
        handover_get_detail(dev->core, detail, sizeof detail);
    }
    snprintf(text, MIGRATION_TEXT_SIZE, detail[0] ? "%s (%s)" : "%s%s",
             refusal_explain(refusal), detail);
}

/* Logs why the VM cannot be saved or loaded.  Returns false. */
bool
migration_refuse(struct vm_device *dev, const char *format, ...)
{
    char cause[MIGRATION_TEXT_SIZE];
    va_list args;

    va_start(args, format);
    vsnprintf(cause, sizeof cause, format, args);
    va_end(args);
    vm_device_log(dev, "cannot migrate the VM: %s", cause);
    return false;
}

/* The same for 'refusal'.  Returns true if there is none. */
bool
migration_report(struct vm_device *dev, enum refusal refusal)
{
    char cause[MIGRATION_TEXT_SIZE];

    if (refusal && refusal != REFUSAL_IMAGE && refusal != REFUSAL_PENDING) {
        migration_explain(dev, refusal, cause);
        migration_refuse(dev, "%s", cause);
    }
    return !refusal;
}
