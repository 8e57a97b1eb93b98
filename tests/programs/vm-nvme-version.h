/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRAMS_VM_NVME_VERSION_H
#define PROGRAMS_VM_NVME_VERSION_H 1

/* How a simulated guest lets nvme-array tell old data from new ones. */

#include <stdint.h>

#define NVME_VERSION_MAGIC UINT64_C(0x6e6f69737265762e)

/* At the start of a write's data.  A repeated write keeps its number. */
struct nvme_version {
    uint64_t magic;
    uint64_t number;            /* The time of the first attempt. */
};

#endif /* tests/programs/vm-nvme-version.h */
