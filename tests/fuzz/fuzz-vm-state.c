/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A device's state.  Whatever a guest has done, its saved device must load,
 * and so must its journal after a crash.  A state that is damaged, with its
 * checksum made right, must be refused or give a device that is as harmless as
 * any.
 *
 * An input is a struct plan, then as for fuzz-vm-driver.c. */

#include "frontend/vm/journal/records.h"
#include "fuzz/vm-guest.h"

enum target { SAVED, CRASHED, RAW, N_TARGETS };

struct plan {
    uint8_t n_before;           /* Operations before the device is replaced. */
    uint8_t target;             /* enum target. */
    struct hit {
        uint8_t record;         /* An index among the records. */
        uint8_t bits;           /* To be flipped... */
        uint16_t offset;        /* ...in this byte of it. */
    } hits[3];
};

static void
damage(void *plan_, struct vm_host_log *log)
{
    const struct plan *plan = plan_;
    struct records records;
    uint8_t *bytes[3];

    FUZZ_CHECK(!records_index(&records, log->bytes, log->size));
    const struct state_record *saved = records_find(&records, STATE_SAVED, 0);
    FUZZ_CHECK(saved);

    struct state_header *header = (void *) (saved + 1);
    size_t size = header->size;
    if (plan->target != RAW) {
        free(records.all);
        FUZZ_CHECK(!records_index_saved(&records, header, saved->size));
    }
    for (size_t i = 0; i < 3; i++) {
        const struct state_record *record
            = records.all[plan->hits[i].record % records.n];

        bytes[i] = (uint8_t *) record
                   + plan->hits[i].offset % (sizeof *record + record->size);
    }
    for (size_t i = 0; i < 3; i++) {
        *bytes[i] ^= plan->hits[i].bits;
    }
    header->checksum = records_checksum(header + 1, size);
    free(records.all);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    struct plan plan;
    struct guest g;

    fuzz_bytes(&in, &plan, sizeof plan);
    plan.target %= N_TARGETS;
    guest_open(&g, &in);
    guest_operate(&g, &in, plan.n_before % 64);

    int error = plan.target == CRASHED ? vm_host_crash(g.host)
                : vm_host_reload(g.host, damage, &plan);
    FUZZ_CHECK(plan.target != CRASHED || !error);
    if (plan.target == RAW && !error) {
        /* The device may have another idea of the memory than QEMU has. */
        vm_client_reset(&g.d->client);
        vm_driver_close(g.d);
        vm_host_stop(g.host);
    } else {
        guest_operate(&g, &in, 40);
        guest_close(&g);
    }
    return 0;
}
