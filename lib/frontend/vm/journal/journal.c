/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/journal/journal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "frontend/vm/journal/describe.h"

#define JOURNAL_MAGIC 0x4c4a5650U       /* "PVJL" */

/* What a log may grow by, beyond doubling. */
#define SLACK_BYTES (256 << 10)

/* The file. */

static int
map_head(struct journal *j)
{
    void *head = mmap(NULL, sizeof *j->head, PROT_READ | PROT_WRITE,
                      MAP_SHARED, j->fd, 0);

    if (head == MAP_FAILED) {
        return ENOMEM;
    }
    j->head = head;
    return 0;
}

/* Gives 'j' an empty file.  Returns 0 or a positive errno. */
int
journal_create(struct journal *j)
{
    j->fd = memfd_create("pvrdma-journal", MFD_CLOEXEC);
    if (j->fd < 0 || ftruncate(j->fd, sizeof *j->head)) {
        return errno;
    }
    int error = map_head(j);
    if (!error) {
        j->head->magic = JOURNAL_MAGIC;
        j->head->version = JOURNAL_VERSION_FIRST;
        j->head->extents[0].offset = sizeof *j->head;
    }
    return error;
}

static struct journal_extent
get_extent(const struct journal *j)
{
    return j->head->extents[j->head->current & 1];
}

/* Opens the journal among the keeper's 'fds', which stay the caller's.  Stores
 * a copy of its log, for the caller to free also on failure, in '*logp' and
 * its size in '*sizep'.  Returns as the loaders of state.h. */
int
journal_open(struct journal *j, const int fds[VM_N_SLOTS], void **logp,
             size_t *sizep)
{
    uint32_t start[2] = { 0, 0 };       /* Magic and version. */
    struct stat st;

    for (size_t i = 0; i < VM_N_SLOTS; i++) {
        j->kept[i] = fds[i] >= 0;
    }
    j->fd = fcntl(fds[VM_SLOT_JOURNAL], F_DUPFD_CLOEXEC, 0);
    if (j->fd < 0 || fstat(j->fd, &st)
        || pread(j->fd, start, sizeof start, 0) < 0
        || start[0] != JOURNAL_MAGIC) {
        return EBADMSG;
    }
    int error = start[1] < JOURNAL_VERSION_FIRST
                || start[1] > JOURNAL_VERSION_LAST ? EPROTONOSUPPORT
                : (uint64_t) st.st_size < sizeof *j->head ? EBADMSG
                : map_head(j);
    if (error) {
        return error;
    }

    struct journal_extent log = get_extent(j);
    if (log.offset < sizeof *j->head || log.size >= STATE_MAX_SIZE
        || log.size > (uint64_t) st.st_size) {
        return EBADMSG;
    }
    *sizep = log.size;
    *logp = malloc(log.size + 1);
    return !*logp ? ENOMEM
           : pread(j->fd, *logp, log.size, (off_t) log.offset)
             != (ssize_t) log.size ? EBADMSG : 0;
}

/* Frees what 'j' has in this process. */
void
journal_close(struct journal *j)
{
    if (j->head) {
        munmap(j->head, sizeof *j->head);
    }
    if (j->fd >= 0) {
        close(j->fd);
    }
}

/* The keeper. */

/* Has the keeper hold 'fd', or nothing for -1, in 'slot'. */
void
journal_keep(struct journal *j, unsigned int slot, int fd)
{
    if (j->keeper && (fd >= 0 || j->kept[slot])) {
        j->kept[slot] = fd >= 0;
        j->keeper->keep(j->keeper->aux, slot, fd);
    }
}

/* There will be no successor: has the keeper drop everything. */
void
journal_discard(struct journal *j)
{
    for (unsigned int slot = 0; slot < VM_N_SLOTS; slot++) {
        journal_keep(j, slot, -1);
    }
    j->keeper = NULL;
}

/* The log. */

/* Appends the records of 'w' to the log or, with 'anew', replaces it by them.
 * Frees them.  Returns 0, or a positive errno with the log as it was. */
static int
try_write(struct journal *j, struct record_writer *w, bool anew)
{
    struct journal_extent log = get_extent(j);
    int error = w->error;

    if (anew) {
        log.offset = sizeof *j->head + w->size <= log.offset
                     ? sizeof *j->head : log.offset + log.size;
        log.size = 0;
    }
    if (!error && pwrite(j->fd, w->bytes, w->size,
                         (off_t) (log.offset + log.size))
                  != (ssize_t) w->size) {
        error = ENOMEM;
    }
    free(w->bytes);
    if (error) {
        return error;
    }
    log.size += w->size;
    j->head->extents[~j->head->current & 1] = log;
    j->head->current++;
    if (anew && !ftruncate(j->fd, (off_t) (log.offset + log.size))) {
        j->max_size = 2 * log.size + SLACK_BYTES;
    }
    return 0;
}

/* The same, but gives the journal up on failure: a successor must not take a
 * stale one for the truth. */
static void
write_log(struct vm_device *dev, struct record_writer *w, bool anew)
{
    int error = try_write(&dev->journal, w, anew);

    if (error) {
        vm_device_log(dev, "cannot write the journal: %s; the VM's device "
                      "will outlive neither a crash nor an upgrade until "
                      "QEMU is started again", strerror(error));
        journal_discard(&dev->journal);
    }
}

static void
put_client(struct record_writer *w, const struct vm_device *dev)
{
    struct state_client *saved = record_add(w, STATE_CLIENT, 0, sizeof *saved);

    if (saved) {
        saved->proven_dev = dev->memory.proven_dev;
        saved->proven_ino = dev->memory.proven_ino;
        saved->doorbells = dev->poller.mode;
    }
    state_put_port_id(w, dev, STATE_CLIENT);
}

static void
put_range(struct record_writer *w, const struct guest_memory *memory,
          const struct bus_range *range)
{
    const struct guest_file *file = guest_file_of(range);
    struct state_range *saved = record_add(w, STATE_RANGE, range->addr,
                                           sizeof *saved);

    if (!saved) {
        return;
    }
    saved->size = range->size;
    saved->writable = range->writable;
    saved->file = STATE_NO_FILE;
    if (file) {
        saved->offset = range->base - file->shared.base;
        saved->file = file - memory->files;
        saved->file_writable = file->writable;
        saved->sharing = file->sharing;
    }
}

static void
put_client_and_ranges(struct record_writer *w, const struct vm_device *dev)
{
    const struct bus_map *map = dev->memory.all;

    put_client(w, dev);
    for (size_t i = 0; i < map->n_ranges; i++) {
        put_range(w, &dev->memory, &map->ranges[i]);
    }
}

static void
write_anew(struct vm_device *dev)
{
    struct record_writer w = { .bytes = NULL };

    put_client_and_ranges(&w, dev);
    state_put_objects(&w, dev, true);
    VM_TABLE_FOR_EACH (const struct vm_qp, qp, &dev->qps) {
        state_put_fence(&w, qp);
    }
    write_log(dev, &w, true);
    dev->journal.device_checksum = 0;
}

/* Makes the journal that of 'dev', which has its client, if there is a keeper.
 * A saved device in it is gone then. */
void
journal_start(struct vm_device *dev)
{
    struct journal *j = &dev->journal;

    j->keeper = dev->config.keeper;
    if (j->keeper) {
        write_anew(dev);
        journal_keep(j, VM_SLOT_CLIENT, dev->server.fd);
        journal_note_doorbells(dev);
        journal_keep(j, VM_SLOT_JOURNAL, j->fd);
    }
}

/* Leaves the journal to a successor, with 'saved' of state_save(), which it
 * frees.  If that fails, the journal is as after a crash. */
void
journal_end(struct vm_device *dev, struct record_writer *saved)
{
    struct record_writer w = { .bytes = NULL };

    put_client_and_ranges(&w, dev);
    record_add_saved(&w, saved);

    int error = try_write(&dev->journal, &w, true);
    if (error) {
        vm_device_log(dev, "cannot save the device: %s; its connections will "
                      "end", strerror(error));
    }
    dev->journal.keeper = NULL;
}

/* Leaves the journal to a successor, with 'saved', the STATE_SAVED of another
 * device.  It keeps what it says of 'dev', in case that cannot be loaded.
 * Returns 0, or a positive errno with the journal as it was. */
int
journal_end_with(struct vm_device *dev, const struct state_record *saved)
{
    struct record_writer w = { .bytes = NULL };

    put_client_and_ranges(&w, dev);
    state_put_objects(&w, dev, true);

    void *payload = record_add(&w, STATE_SAVED, 0, saved->size);
    if (payload) {
        memcpy(payload, saved + 1, saved->size);
    }
    int error = try_write(&dev->journal, &w, true);
    if (!error) {
        dev->journal.keeper = NULL;
    }
    return error;
}

/* Has the keeper hold what QEMU rings: the pages, or the eventfd. */
void
journal_note_doorbells(struct vm_device *dev)
{
    struct journal *j = &dev->journal;

    if (dev->poller.is_signalled) {
        j->head->version = JOURNAL_VERSION_SIGNAL;
    }
    journal_keep(j, VM_SLOT_UAR, dev->poller.is_signalled
                                 ? dev->poller.alarm_fd
                                 : dev->server.regions[ABI_BAR_UAR].fd);
}

void
journal_note_stale(struct journal *j, bool guest_is_stale)
{
    j->head->migration.guest_is_stale = guest_is_stale;
    if (j->head->version <= JOURNAL_VERSION_STALE) {
        j->head->version = guest_is_stale ? JOURNAL_VERSION_STALE
                                          : JOURNAL_VERSION_FIRST;
    }
}

/* Notes what has changed of the registers.  The caller is between two changes
 * of objects or memory. */
void
journal_note_device(struct vm_device *dev)
{
    struct record_writer w = { .bytes = NULL };
    struct journal *j = &dev->journal;

    if (!j->keeper) {
        return;
    }
    if (get_extent(j).size > j->max_size) {
        write_anew(dev);
        return;
    }
    put_client(&w, dev);

    struct state_device *saved = record_add(&w, STATE_DEVICE, 0,
                                            sizeof *saved);
    if (saved) {
        state_describe_device(dev, saved);
    }
    uint64_t checksum = records_checksum(w.bytes, w.size);
    if (saved && checksum == j->device_checksum) {
        free(w.bytes);
    } else {
        j->device_checksum = checksum;
        write_log(dev, &w, false);
    }
}

/* Notes 'object' as it is, or that it ceases to exist. */
void
journal_note_object(const struct vm_object *object, bool exists)
{
    struct record_writer w = { .bytes = NULL };

    if (!object->dev->journal.keeper) {
        return;
    }

    enum state_kind kind = state_kind_of(object);
    if (exists) {
        state_put_object(&w, object, true);
    } else {
        record_add(&w, kind, object->handle, 0);
    }
    if (kind == STATE_QP && exists) {
        state_put_fence(&w, (const struct vm_qp *) object);
    } else if (kind == STATE_QP) {
        record_add(&w, STATE_CONNECTION, object->handle, 0);
    }
    write_log(object->dev, &w, false);
}

/* The 'changed' of a device's memory. */
void
journal_note_range(struct guest_memory *memory, const struct bus_range *range,
                   bool exists)
{
    struct vm_device *dev = LIST_ELEMENT(memory, struct vm_device, memory);
    const struct guest_file *file = guest_file_of(range);
    unsigned int slot = file ? VM_SLOT_FILES + (file - memory->files) : 0;
    struct record_writer w = { .bytes = NULL };

    if (!dev->journal.keeper) {
        return;
    }
    if (exists) {
        put_range(&w, memory, range);
    } else {
        record_add(&w, STATE_RANGE, range->addr, 0);
    }
    if (exists && file && file->n_ranges == 1) {
        journal_keep(&dev->journal, slot, file->shared.fd);
    }
    write_log(dev, &w, false);
    if (file && !file->n_ranges) {
        journal_keep(&dev->journal, slot, -1);
    }
}
