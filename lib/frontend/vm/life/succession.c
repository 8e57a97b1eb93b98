/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/life/succession.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "endpoint/handover.h"
#include "frontend/vm/migration/image.h"

/* Stores a duplicate of 'fd' in '*fdp', or -1 for -1.  Returns false if there
 * is no room for it. */
static bool
duplicate(int fd, int *fdp)
{
    *fdp = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return fd < 0 || *fdp >= 0;
}

static enum ram_sharing
recall_sharing(void *saved, int fd)
{
    return ((const struct state_range *) saved)->sharing;
}

static int
load_range(struct vm_device *dev, const struct state_record *record,
           const int fds[VM_N_SLOTS])
{
    const struct state_range *saved = record_payload(record, sizeof *saved);
    int fd = -1;

    if (!saved || saved->sharing > RAM_SHARED) {
        return EBADMSG;
    }
    if (saved->file != STATE_NO_FILE) {
        if (saved->file >= GUEST_MEMORY_MAX_FILES) {
            return EBADMSG;
        }
        fd = fds[VM_SLOT_FILES + saved->file];

        int error = guest_memory_open_at(&dev->memory, saved->file, fd,
                                         saved->file_writable != 0);
        if (error) {
            return error;
        }
    }
    const struct vfu_dma_map map = {
        .flags = saved->writable ? VFU_DMA_WRITE : 0,
        .offset = saved->offset, .addr = record->key, .size = saved->size,
    };
    return guest_memory_map(&dev->memory, dev->core, &map, fd, recall_sharing,
                            (void *) saved);
}

/* Loads what QEMU does not repeat. */
static int
load_client(struct vm_device *dev, const struct records *records,
            const int fds[VM_N_SLOTS])
{
    const struct state_client *saved
        = record_payload(records_find(records, STATE_CLIENT, 0),
                         sizeof *saved);
    struct succession *s = &dev->succession;
    int fd = -1;

    if (!saved || !saved->doorbells || saved->doorbells > DOORBELLS_POLLED
        || (saved->doorbells == DOORBELLS_TRAPPED) != (fds[VM_SLOT_UAR] < 0)
        || fds[VM_SLOT_CLIENT] < 0) {
        return EBADMSG;
    }
    for (unsigned int i = 0; i < ABI_N_VECTORS; i++) {
        if (!duplicate(fds[VM_SLOT_VECTORS + i], &fd)) {
            return EMFILE;
        }
        interrupt_set_fd(&dev->interrupts, i, fd);
    }
    if (!duplicate(fds[VM_SLOT_CLIENT], &s->client_fd)
        || !duplicate(fds[VM_SLOT_NIC], &s->nic_fd)
        || !duplicate(fds[VM_SLOT_CARRIER], &dev->carrier.fd)
        || !duplicate(fds[VM_SLOT_QTEST], &dev->msix.qtest.fd)
        || !duplicate(fds[VM_SLOT_UAR], &fd)) {
        return EMFILE;
    }
    dev->memory.proven_dev = saved->proven_dev;
    dev->memory.proven_ino = saved->proven_ino;

    int error = poller_map(dev, saved->doorbells, fd);
    for (size_t i = 0; i < records->n && !error; i++) {
        if (records->all[i]->kind == STATE_RANGE) {
            error = load_range(dev, records->all[i], fds);
        }
    }
    return error;
}

static int
load_guest(struct vm_device *dev, const struct records *records,
           const struct state_record *saved, bool with_objects)
{
    struct records inner = { .all = NULL };

    dev->succession.origin = !with_objects ? ORIGIN_LOST
                             : saved ? ORIGIN_SAVED : ORIGIN_CRASHED;
    if (saved && with_objects) {
        dev->succession.n_bytes = saved->size;
        return state_load(dev, saved + 1, saved->size);
    }
    int error = saved ? records_index_saved(&inner, saved + 1, saved->size)
                      : 0;
    error = error ? error : state_load_device(dev, saved ? &inner : records);
    if (!error && with_objects) {
        error = state_load_objects(dev, records);
    }
    if (!error) {
        state_load_fences(dev, saved ? &inner : records);
    }
    handover_freeze(dev->core);
    free(inner.all);
    return error;
}

/* As load_guest().  An image gets one try, so that it cannot keep the client
 * from its answer: ERESTART says that the next device will do without it. */
static int
load_guest_or_image(struct vm_device *dev, const struct records *records,
                    bool with_objects)
{
    const struct state_record *saved = records_find(records, STATE_SAVED, 0);

    if (dev->life.state == LIFE_TRYING) {
        dev->journal.head->migration.stale = false;
        return load_guest(dev, records, NULL, with_objects);
    }
    if (dev->life.state != LIFE_LOADING) {
        int error = load_guest(dev, records, saved, with_objects);

        dev->life.has_written = dev->journal.head->migration.has_run
                                || dev->shared_addr;
        return error;
    }
    vm_life_handle(dev, LIFE_TRIES_IMAGE);

    int error = saved ? load_guest(dev, records, saved, true) : EBADMSG;
    if (error) {
        state_refuse_image(dev, error);
        return ERESTART;
    }
    dev->life.untracked = REFUSAL_NONE;
    dev->life.has_written = dev->shared_addr != 0;
    vm_life_handle(dev, LIFE_HAS_IMAGE);
    return 0;
}

/* Opens the journal among 'fds'.  Stores its log in '*logp' and an index of
 * that in 'records', which the caller frees also on failure. */
int
succession_read(struct vm_device *dev, const int fds[VM_N_SLOTS], void **logp,
                struct records *records)
{
    size_t size = 0;
    int error = journal_open(&dev->journal, fds, logp, &size);

    error = error ? error : vm_life_recall(dev) ? 0 : EBADMSG;
    return error ? error : records_index(records, *logp, size);
}

/* The part of vm_device_load() after 'dev' has its session. */
int
succession_load(struct vm_device *dev, const int fds[VM_N_SLOTS],
                const struct records *records, bool with_objects)
{
    int error = load_client(dev, records, fds);

    return error ? error : load_guest_or_image(dev, records, with_objects);
}

/* Makes 'dev', which was loaded, the guest's device. */
void
succession_start(struct vm_device *dev)
{
    struct succession *s = &dev->succession;

    vfu_resume(&dev->server, s->client_fd, &dev->journal.head->stream);
    s->client_fd = -1;
    journal_start(dev);
    msix_update_interrupts(dev);
    vm_life_handle(dev, LIFE_TAKES_OVER);
}
