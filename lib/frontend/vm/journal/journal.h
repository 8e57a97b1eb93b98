/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_JOURNAL_JOURNAL_H
#define FRONTEND_VM_JOURNAL_JOURNAL_H 1

/* What a successor needs, however the device ends.
 * ================================================
 *
 * The keeper (vm-device.h) holds the client's descriptors and a memfd with the
 * journal.  That has a head, which the device maps and changes in place, and a
 * log of records (format.h) for the guest's objects and memory.  The data path
 * writes only to the head.
 *
 * The journal is valid after any instruction: a record counts when the head's
 * extent covers it.  An object is in the log before the guest learns of it.  A
 * log that has doubled is written anew beside the old one.
 *
 * A device without a keeper has a head and no log.
 *
 * Thread-safety: the device's thread calls everything.
 *
 * Trust: none in the predecessor, which the guest may have subverted. */

#include <stddef.h>
#include <stdint.h>

#include "frontend/vm/carrier/carrier.h"
#include "frontend/vm/host/vfio-user.h"
#include "frontend/vm/life/life-cycle.h"
#include "frontend/vm/migration/migration.h"
#include "frontend/vm/net/nic.h"
#include "frontend/vm/poller/poller.h"
#include "frontend/vm/vm-device.h"

struct bus_range;
struct guest_memory;
struct record_writer;
struct state_record;
struct vm_object;

/* For each ring of a QP, the index behind the last request that has a
 * completion.  Written just before the completion, since a driver survives a
 * missing one better than a second one. */
struct journal_marks {
    uint32_t send, recv;
};

/* A journal has the lowest version that describes it, so that an older release
 * can take the device over. */
enum journal_version {
    JOURNAL_VERSION_FIRST = 1,
    JOURNAL_VERSION_STALE,      /* It has 'guest_is_stale' set. */
    JOURNAL_VERSION_SIGNAL,     /* VM_SLOT_UAR has an eventfd, and no pages. */
    JOURNAL_VERSION_LAST = JOURNAL_VERSION_SIGNAL
};

/* A change needs a new version. */
struct journal_head {
    uint32_t magic, version;
    volatile uint64_t current;  /* Its lowest bit selects of 'extents'. */
    volatile struct journal_extent {
        uint64_t offset, size;  /* Of the log in the file, bytes. */
    } extents[2];
    uint64_t frozen_ns;         /* When the last predecessor stopped. */
    struct nic_position nic;
    struct migration migration;
    struct carrier_status carrier;
    struct journal_marks marks[VM_MAX_QUEUES];  /* By handle. */
    struct vfu_stream stream;
};

/* The released layout and numbers.  tests/system/vm/vm-formats.py checks
 * their meanings. */
#define HEAD(CONDITION) static_assert(CONDITION, "the journal's head")
#define HEAD_AT(MEMBER, OFFSET) \
    HEAD(offsetof(struct journal_head, MEMBER) == (OFFSET))

HEAD_AT(version, 4);
HEAD_AT(current, 8);
HEAD_AT(extents[0].offset, 16);
HEAD_AT(extents[0].size, 24);
HEAD_AT(extents[1].offset, 32);
HEAD_AT(frozen_ns, 48);
HEAD_AT(nic.n_received, 56);
HEAD_AT(nic.prefix, 60);

HEAD(sizeof(struct migration) == 16);
HEAD_AT(migration.image, 64);
HEAD_AT(migration.phase, 72);
HEAD_AT(migration.logging, 76);
HEAD_AT(migration.has_run, 77);
HEAD_AT(migration.stale, 78);
HEAD_AT(migration.guest_is_stale, 79);
HEAD(LIFE_PHASE_RUNNING == 0 && LIFE_PHASE_PAUSED == 1
     && LIFE_PHASE_SAVED == 2 && LIFE_PHASE_LOADING == 3
     && LIFE_PHASE_REFUSED == 4 && LIFE_PHASE_LOADED == 5);

HEAD(sizeof(struct carrier_status) == 60);
HEAD_AT(carrier.pci, 80);
HEAD_AT(carrier.has_pci, 136);
HEAD_AT(carrier.started, 137);
HEAD_AT(carrier.last_queue, 138);
HEAD_AT(carrier.transfer, 139);
HEAD(CARRIER_FAILED == 0 && CARRIER_SAVED == 1 && CARRIER_LOADING == 2
     && CARRIER_NOT_LOADED == 3);

HEAD_AT(marks[0].send, 140);
HEAD_AT(marks[0].recv, 144);
HEAD_AT(marks[1].send, 148);

#ifdef __LP64__                 /* The stream has pointers. */
HEAD_AT(stream.greeted, 262288);
HEAD_AT(stream.n_bytes, 262292);
HEAD_AT(stream.n_done, 262296);
HEAD_AT(stream.rx_start, 262300);
HEAD_AT(stream.tx_end, 262304);
HEAD_AT(stream.rx, 262312);
HEAD_AT(stream.tx, 262376);
HEAD_AT(stream.input, 262440);
HEAD(sizeof(struct journal_head) == 278824);
#endif

#undef HEAD_AT
#undef HEAD

struct journal {
    int fd;                     /* The memfd, or -1. */
    struct journal_head *head;
    const struct vm_keeper *keeper;     /* NULL: nothing is written. */
    bool kept[VM_N_SLOTS];      /* The keeper has a descriptor there. */
    uint64_t max_size;          /* Of the log, until it is written anew. */
    uint64_t device_checksum;   /* Of the last STATE_DEVICE. */
};

int journal_create(struct journal *);
int journal_open(struct journal *, const int fds[VM_N_SLOTS], void **logp,
                 size_t *sizep);
void journal_close(struct journal *);

void journal_start(struct vm_device *);
void journal_end(struct vm_device *, struct record_writer *saved);
int journal_end_with(struct vm_device *, const struct state_record *saved);
void journal_discard(struct journal *);

void journal_keep(struct journal *, unsigned int slot, int fd);
void journal_note_doorbells(struct vm_device *);
void journal_note_stale(struct journal *, bool guest_is_stale);
void journal_note_device(struct vm_device *);
void journal_note_object(const struct vm_object *, bool exists);
void journal_note_range(struct guest_memory *, const struct bus_range *,
                        bool exists);

#endif /* lib/frontend/vm/journal/journal.h */
