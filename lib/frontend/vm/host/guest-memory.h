/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_HOST_GUEST_MEMORY_H
#define FRONTEND_VM_HOST_GUEST_MEMORY_H 1

/* The guest's memory, as QEMU maps it.
 * ====================================
 *
 * QEMU passes a file and a range of it for each range of bus addresses.  With
 * a virtual IOMMU that is one message for each page, so each file is mapped
 * once, whole, and the ranges point into that mapping.
 *
 * The bus has only the ranges whose file is known to be shared with the guest,
 * and only while the function is a bus master.  To its readers, the end of
 * that looks like a DMA_UNMAP of everything.
 *
 * Place: the device feeds it DMA_MAP and DMA_UNMAP.  Rings, commands and the
 * core's regions read 'bus'.
 *
 * Thread-safety: one thread maps and unmaps.  Readers follow verbs/bus.h.
 *
 * Trust: addresses are the guest's; files, offsets and sizes are QEMU's, and a
 * file may shrink at any time. */

#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

#include "frontend/vm/host/ram-mappings.h"
#include "frontend/vm/host/ram-sharing.h"
#include "verbs/bus.h"

#define GUEST_MEMORY_MAX_FILES 512
#define GUEST_MEMORY_MAX_RANGES 65535

struct device;
struct vfu_dma_map;

/* The mapping of one file. */
struct guest_file {
    uint8_t *_Atomic base;      /* NULL: this entry is free. */
    _Atomic size_t size;        /* Bytes. */
    dev_t st_dev;               /* The file system... */
    ino_t st_ino;               /* ...and the file in it. */
    bool writable;              /* The mapping allows writes. */
    enum ram_sharing sharing;   /* How QEMU maps it. */
    struct bus_file shared;     /* For the ranges; owns its descriptor. */
    size_t n_ranges;            /* Ranges that point into it. */
};

/* Returns the bytes of 'file->shared.dirty'. */
static inline size_t
guest_file_dirty_size(const struct guest_file *file)
{
    return (file->size / BUS_PAGE_SIZE / 64 + 1) * sizeof(uint64_t);
}

struct guest_memory {
    struct bus bus;             /* What the device may access. */
    struct bus_map *all;        /* What QEMU has mapped.  A range that came
                                 * without a descriptor has no 'file'. */
    struct bus_map *empty;      /* For 'bus'; taking memory away cannot wait
                                 * for an allocation to succeed. */
    bool master;                /* Bus Master Enable is set. */
    bool tracked;               /* As in struct bus_map. */
    struct guest_file files[GUEST_MEMORY_MAX_FILES];
    struct ram_mappings *kept;  /* As in struct vm_config. */
    dev_t proven_dev;           /* The file of guest_memory_prove()... */
    ino_t proven_ino;           /* ...which QEMU may unmap and map again. */
    _Atomic bool shrunk;        /* An access went past the end of a file. */

    /* Is told that 'range' has begun or ceased to exist. */
    void (*changed)(struct guest_memory *, const struct bus_range *range,
                    bool exists);
};

int guest_memory_init(struct guest_memory *);
void guest_memory_uninit(struct guest_memory *);

struct guest_file *guest_file_of(const struct bus_range *);
int guest_memory_open_at(struct guest_memory *, size_t index, int fd,
                         bool writable);
uint64_t guest_memory_size(const struct guest_memory *);
int guest_memory_map(struct guest_memory *, struct device *,
                     const struct vfu_dma_map *, int fd,
                     enum ram_sharing (*look_up)(void *aux, int fd),
                     void *aux);
int guest_memory_unmap(struct guest_memory *, struct device *, uint64_t addr,
                       uint64_t size);
void guest_memory_set_master(struct guest_memory *, struct device *, bool);
void guest_memory_track(struct guest_memory *, struct device *, bool on);
void guest_memory_prove(struct guest_memory *, struct device *, uint64_t addr);
bool guest_memory_is_withheld(const struct guest_memory *, uint64_t addr,
                              enum ram_sharing *);
bool guest_memory_fault(struct guest_memory *, const void *);

bool guest_memory_read(const struct bus *, uint64_t addr, void *, size_t);
bool guest_memory_write(const struct bus *, uint64_t addr, const void *,
                        size_t);
bool guest_memory_read_pages(const struct bus *, uint64_t directory,
                             uint32_t n_pages, uint64_t pages[]);

#endif /* lib/frontend/vm/host/guest-memory.h */
