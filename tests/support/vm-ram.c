/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/vm-ram.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "support/vm-driver-abi.h"

#define PAGE ((size_t) DRV_PAGE_SIZE)
#define GUARD_SIZE PAGE
#define GUARD_BYTE 0xc6

uint64_t
vm_ram_bank_addr(unsigned int bank)
{
    return bank ? UINT64_C(1) << 32 : UINT64_C(1) << 20;
}

/* Returns where 'bank' begins in the file; for VM_RAM_N_BANKS, the file's
 * size. */
uint64_t
vm_ram_bank_offset(const struct vm_ram *ram, unsigned int bank)
{
    return GUARD_SIZE + bank * (ram->bank_size + GUARD_SIZE);
}

static uint8_t *
guard_before(const struct vm_ram *ram, unsigned int bank)
{
    return ram->file + vm_ram_bank_offset(ram, bank) - GUARD_SIZE;
}

/* Makes at least 'size' <= 4 GiB bytes of RAM.  With 'contiguous', pages are
 * handed out in ascending order, as in a guest that uses huge pages. */
int
vm_ram_init(struct vm_ram *ram, size_t size, bool contiguous)
{
    uint32_t n_pages = drv_pow2(size / PAGE + (size % PAGE != 0));

    *ram = (struct vm_ram) {
        .fd = memfd_create("guest-ram", MFD_CLOEXEC | MFD_ALLOW_SEALING),
        .file = MAP_FAILED,
        .bank_size = n_pages * PAGE / VM_RAM_N_BANKS,
        .free_pages = malloc(n_pages * sizeof *ram->free_pages),
        .n_free = n_pages, .n_fresh = n_pages, .is_contiguous = contiguous,
    };

    uint64_t file_size = vm_ram_bank_offset(ram, VM_RAM_N_BANKS);
    if (ram->fd >= 0 && !ftruncate(ram->fd, (off_t) file_size)) {
        ram->file = mmap(NULL, file_size, PROT_READ | PROT_WRITE, MAP_SHARED,
                         ram->fd, 0);
    }
    if (ram->file == MAP_FAILED || !ram->free_pages) {
        vm_ram_uninit(ram);
        return ENOMEM;
    }
    for (unsigned int i = 0; i <= VM_RAM_N_BANKS; i++) {
        memset(guard_before(ram, i), GUARD_BYTE, GUARD_SIZE);
    }
    for (uint32_t i = 0; i < n_pages; i++) {
        /* An odd factor permutes the numbers below a power of two. */
        ram->free_pages[n_pages - 1 - i] = (contiguous ? i : i * 2654435761U)
                                           & (n_pages - 1);
    }
    return 0;
}

static void
destroy_buffer(struct vm_buffer *buffer)
{
    if (!buffer->is_in_file) {
        munmap(buffer->va, buffer->n_pages * PAGE);
    }
    free(buffer);
}

/* Frees 'ram' and all of its buffers. */
void
vm_ram_uninit(struct vm_ram *ram)
{
    while (ram->buffers) {
        struct vm_buffer *buffer = ram->buffers;

        ram->buffers = buffer->next;
        destroy_buffer(buffer);
    }
    if (ram->file != MAP_FAILED) {
        munmap(ram->file, vm_ram_bank_offset(ram, VM_RAM_N_BANKS));
    }
    if (ram->fd >= 0) {
        close(ram->fd);
    }
    free(ram->free_pages);
}

/* Returns false if something has written beside the banks. */
bool
vm_ram_guards_are_intact(const struct vm_ram *ram)
{
    for (unsigned int i = 0; i <= VM_RAM_N_BANKS; i++) {
        const uint8_t *guard = guard_before(ram, i);

        if (*guard != GUARD_BYTE
            || memcmp(guard, guard + 1, GUARD_SIZE - 1) != 0) {
            return false;
        }
    }
    return true;
}

/* Returns the next 'n_pages' in 'file' if they lie side by side in the first
 * bank, or NULL. */
static uint8_t *
find_run(const struct vm_ram *ram, size_t n_pages)
{
    const uint32_t *next = &ram->free_pages[ram->n_free - 1];

    for (size_t i = 0; i < n_pages; i++) {
        if (*(next - i) != *next + i || (*next + i) * PAGE >= ram->bank_size) {
            return NULL;
        }
    }
    return ram->file + vm_ram_bank_offset(ram, 0) + *next * PAGE;
}

/* Allocates 'size' > 0 bytes of zeros in whole pages.  Returns NULL if the RAM
 * is used up. */
struct vm_buffer *
vm_ram_alloc(struct vm_ram *ram, size_t size)
{
    size_t n_pages = (size + PAGE - 1) / PAGE;

    if (!n_pages || n_pages > ram->n_free) {
        return NULL;
    }

    struct vm_buffer *buffer = malloc(sizeof *buffer
                                      + n_pages * sizeof *buffer->pages);
    uint8_t *run = ram->is_contiguous ? find_run(ram, n_pages) : NULL;
    uint8_t *va = run ? run
                  : mmap(NULL, n_pages * PAGE, PROT_NONE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (!buffer || va == MAP_FAILED) {
        abort();
    }
    for (size_t i = 0; i < n_pages; i++) {
        uint64_t at = ram->free_pages[--ram->n_free] * PAGE;
        unsigned int bank = at / ram->bank_size;

        at %= ram->bank_size;
        buffer->pages[i] = vm_ram_bank_addr(bank) + at;
        at += vm_ram_bank_offset(ram, bank);
        if (!run && mmap(va + i * PAGE, PAGE, PROT_READ | PROT_WRITE,
                         MAP_SHARED | MAP_FIXED, ram->fd,
                         (off_t) at) == MAP_FAILED) {
            abort();
        }
        if (ram->n_free < ram->n_fresh) {
            ram->n_fresh = ram->n_free;
        } else {
            memset(va + i * PAGE, 0, PAGE);
        }
    }
    buffer->va = va;
    buffer->is_in_file = run != NULL;
    buffer->n_pages = n_pages;
    buffer->next = ram->buffers;
    ram->buffers = buffer;
    return buffer;
}

/* Frees 'buffer', which may be NULL. */
void
vm_ram_free(struct vm_ram *ram, struct vm_buffer *buffer)
{
    struct vm_buffer **link = &ram->buffers;

    if (!buffer) {
        return;
    }
    while (*link != buffer) {
        link = &(*link)->next;
    }
    *link = buffer->next;
    for (uint32_t i = buffer->n_pages; i-- > 0;) {
        unsigned int bank = buffer->pages[i] >= vm_ram_bank_addr(1);
        uint64_t at = buffer->pages[i] - vm_ram_bank_addr(bank);

        ram->free_pages[ram->n_free++] = (bank * ram->bank_size + at) / PAGE;
    }
    destroy_buffer(buffer);
}

/* Returns the bus addresses of the pages of the 'size' bytes at 'p', or NULL
 * if those are not within one buffer. */
const uint64_t *
vm_ram_pages(const struct vm_ram *ram, const void *p, size_t size)
{
    for (const struct vm_buffer *b = ram->buffers; b; b = b->next) {
        uintptr_t offset = (uintptr_t) p - (uintptr_t) b->va;

        if (offset < b->n_pages * PAGE) {
            return size <= b->n_pages * PAGE - offset
                   ? &b->pages[offset / PAGE] : NULL;
        }
    }
    return NULL;
}

/* Returns the bus address of 'p', which is in a buffer. */
uint64_t
vm_ram_bus_addr(const struct vm_ram *ram, const void *p)
{
    const uint64_t *page = vm_ram_pages(ram, p, 1);

    if (!page) {
        abort();
    }
    return *page + (uintptr_t) p % PAGE;
}

/* Writes a page directory for the 'n_pages' <= DRV_MAX_PAGES addresses in
 * 'pages'.  Returns a buffer whose first page is the directory and whose other
 * pages are the tables, or NULL if the RAM is used up. */
struct vm_buffer *
vm_ram_directory(struct vm_ram *ram, const uint64_t *pages, uint32_t n_pages)
{
    struct vm_buffer *buffer = vm_ram_alloc(ram,
                                            PAGE + n_pages * sizeof *pages);

    if (buffer && n_pages) {
        memcpy(buffer->va, &buffer->pages[1],
               (buffer->n_pages - 1) * sizeof *pages);
        memcpy(buffer->va + PAGE, pages, n_pages * sizeof *pages);
    }
    return buffer;
}
