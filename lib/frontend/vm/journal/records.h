/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_JOURNAL_RECORDS_H
#define FRONTEND_VM_JOURNAL_RECORDS_H 1

/* Writing and finding the records of a state.
 * ===========================================
 *
 * This module knows the framing of format.h, and no payload.
 *
 * Thread-safety: none.
 *
 * Trust: the bytes that it reads may be anything, but must not change, and
 * must be aligned to 8. */

#include <stddef.h>
#include <stdint.h>

#include "frontend/vm/journal/format.h"

/* All zeros is empty.  The user frees 'bytes'. */
struct record_writer {
    uint8_t *bytes;
    size_t size, allocated;
    int error;                  /* The first, after which nothing is added. */
};

void *record_add(struct record_writer *, enum state_kind, uint64_t key,
                 size_t size);
void record_add_saved(struct record_writer *, struct record_writer *saved);
void records_begin_saved(struct record_writer *);
void records_end_saved(struct record_writer *, enum state_version);

/* The records that count, sorted by kind and key.  The user frees 'all'. */
struct records {
    const struct state_record **all;
    size_t n;
};

int records_index(struct records *, const void *bytes, size_t size);
int records_index_saved(struct records *, const void *bytes, size_t size);
const struct state_record *records_find(const struct records *,
                                        enum state_kind, uint64_t key);
uint64_t records_checksum(const void *bytes, size_t size);

/* Returns the payload of 'record', which may be NULL, if it has at least
 * 'size' bytes; otherwise NULL. */
static inline const void *
record_payload(const struct state_record *record, size_t size)
{
    return record && record->size >= size ? record + 1 : NULL;
}

#endif /* lib/frontend/vm/journal/records.h */
