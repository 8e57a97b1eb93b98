/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_HOST_RAM_MAPPINGS_H
#define FRONTEND_VM_HOST_RAM_MAPPINGS_H 1

/* Mappings of a guest's RAM that outlast their device.
 * ====================================================
 *
 * Unmapping takes about 45 ms for each GiB that a device has touched, and the
 * guest would wait for that in each reload.  So a device that closes leaves
 * its mappings here.  The process then ends, or its next device takes them.
 *
 * Place: guest-memory.c puts and takes.  The owner of the devices drops what
 * is left when no guest waits.
 *
 * Thread-safety: the devices' thread. */

#include <stddef.h>
#include <sys/types.h>

#define RAM_MAPPINGS_MAX 512

/* Of a whole file. */
struct ram_mapping {
    void *base;
    size_t size;
    dev_t st_dev;
    ino_t st_ino;
    bool writable;
};

/* All zeros is empty. */
struct ram_mappings {
    struct ram_mapping all[RAM_MAPPINGS_MAX];
    size_t n;
};

/* The first two take NULL, which keeps nothing. */
void ram_mappings_put(struct ram_mappings *, const struct ram_mapping *);
void *ram_mappings_take(struct ram_mappings *, const struct ram_mapping *,
                        int fd);
void ram_mappings_drop(struct ram_mappings *);

#endif /* lib/frontend/vm/host/ram-mappings.h */
