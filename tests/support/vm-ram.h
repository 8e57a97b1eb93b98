/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_VM_RAM_H
#define SUPPORT_VM_RAM_H 1

/* The memory of a guest that a test plays.
 * ========================================
 *
 * A memfd with two banks, one below and one above 4 GiB on the bus, between
 * guards that the device is not given:
 *
 *     file    | guard | bank 0 | guard | bank 1 | guard |
 *
 * Pages are handed out in an order without neighbors, so that a buffer that is
 * contiguous for the test is scattered for the device.
 *
 * Place: below vm-driver.h.
 *
 * Thread-safety: one thread at a time. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VM_RAM_N_BANKS 2

/* Pages that are mapped side by side. */
struct vm_buffer {
    struct vm_buffer *next;     /* In the RAM's 'buffers'. */
    uint8_t *va;                /* The first byte. */
    bool is_in_file;            /* 'va' is no mapping of its own. */
    uint32_t n_pages;
    uint64_t pages[];           /* Bus addresses. */
};

struct vm_ram {
    int fd;                     /* The memfd. */
    uint8_t *file;              /* All of it, mapped. */
    uint64_t bank_size;         /* Bytes. */
    bool is_contiguous;         /* Pages are handed out in ascending order. */
    uint32_t *free_pages;       /* A stack of page numbers. */
    uint32_t n_free;            /* Entries of 'free_pages'. */
    uint32_t n_fresh;           /* The first of them, which were never used. */
    struct vm_buffer *buffers;  /* A list of all that are allocated. */
};

int vm_ram_init(struct vm_ram *, size_t size, bool contiguous);
void vm_ram_uninit(struct vm_ram *);

uint64_t vm_ram_bank_addr(unsigned int bank);
uint64_t vm_ram_bank_offset(const struct vm_ram *, unsigned int bank);
bool vm_ram_guards_are_intact(const struct vm_ram *);

struct vm_buffer *vm_ram_alloc(struct vm_ram *, size_t size);
void vm_ram_free(struct vm_ram *, struct vm_buffer *);
const uint64_t *vm_ram_pages(const struct vm_ram *, const void *, size_t size);
uint64_t vm_ram_bus_addr(const struct vm_ram *, const void *);
struct vm_buffer *vm_ram_directory(struct vm_ram *, const uint64_t *pages,
                                   uint32_t n_pages);

#endif /* tests/support/vm-ram.h */
