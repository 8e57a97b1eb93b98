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

enum { LARGE = 240 };

struct plan {
    uint8_t n_before;           /* Operations before the device is replaced.
                                 * From LARGE on, regions come first. */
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

/* Registers so many GiBs that the device saves runs.  Each has one table of
 * adjacent pages again and again. */
static void
register_gibs(const struct guest *g)
{
    enum { N_GIBS = 3, N = DRV_PAGE_SIZE / sizeof(uint64_t) };
    struct vm_buffer *lists = vm_ram_alloc(&g->d->ram, 2 * (size_t) N * 8);
    uint64_t *words = (void *) lists->va;
    const struct drv_command command = {
        .opcode = DRV_CREATE_MR,
        .create_mr = { .length = 1 << 30, .directory = lists->pages[0],
                       .pd = g->pds[PROGRAM].handle, .n_pages = N * N },
    };

    for (uint64_t i = 0; i < N; i++) {
        words[i] = lists->pages[1];
        words[N + i] = vm_ram_bank_addr(1) + i * DRV_PAGE_SIZE;
    }
    for (int i = 0; i < N_GIBS; i++) {
        vm_driver_command(g->d, &command, NULL);
    }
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
    if (plan.n_before >= LARGE) {
        register_gibs(&g);
    }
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
