/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/journal/records.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static uint64_t
padded(uint64_t size)
{
    return (size + 7) / 8 * 8;
}

/* Appends 'size' zeros.  Returns where, or NULL. */
static void *
extend(struct record_writer *w, uint64_t size)
{
    if (!w->error && size >= STATE_MAX_SIZE - w->size) {
        w->error = EFBIG;
    }
    if (!w->error && (!w->bytes || size > w->allocated - w->size)) {
        size_t allocated = 2 * w->size + size;
        uint8_t *bytes = realloc(w->bytes, allocated);

        if (bytes) {
            w->bytes = bytes;
            w->allocated = allocated;
        } else {
            w->error = ENOMEM;
        }
    }
    if (w->error) {
        return NULL;
    }
    w->size += size;
    return memset(w->bytes + w->size - size, 0, size);
}

/* Appends a record.  Returns its 'size' bytes of payload, zeroed and valid
 * until the next call, or NULL if 'w' has an error. */
void *
record_add(struct record_writer *w, enum state_kind kind, uint64_t key,
           size_t size)
{
    struct state_record *record = extend(w, sizeof *record + padded(size));

    if (!record) {
        return NULL;
    }
    *record = (struct state_record) { .kind = kind, .size = size, .key = key };
    return record + 1;
}

/* Adds a STATE_SAVED with the bytes of 'saved', and frees those. */
void
record_add_saved(struct record_writer *w, struct record_writer *saved)
{
    w->error = w->error ? w->error : saved->error;

    void *payload = record_add(w, STATE_SAVED, 0, saved->size);
    if (payload) {
        memcpy(payload, saved->bytes, saved->size);
    }
    free(saved->bytes);
}

/* Each step is a bijection, so any damage within one word changes the sum. */
uint64_t
records_checksum(const void *bytes, size_t size)
{
    uint64_t sum = size;

    for (size_t i = 0; i + sizeof sum <= size; i += sizeof sum) {
        uint64_t word = 0;

        memcpy(&word, (const uint8_t *) bytes + i, sizeof word);
        sum = (sum ^ word) * UINT64_C(0x9e3779b97f4a7c15);
        sum ^= sum >> 32;
    }
    return sum;
}

/* Begins a saved device in 'w', which is empty. */
void
records_begin_saved(struct record_writer *w)
{
    extend(w, sizeof(struct state_header));
}

void
records_end_saved(struct record_writer *w, enum state_version version)
{
    if (!w->error) {
        struct state_header *header = (void *) w->bytes;

        header->magic = STATE_MAGIC;
        header->version = version;
        header->size = w->size - sizeof *header;
        header->checksum = records_checksum(header + 1, header->size);
    }
}

static int
compare_names(const void *a_, const void *b_)
{
    const struct state_record *a = *(const struct state_record *const *) a_;
    const struct state_record *b = *(const struct state_record *const *) b_;

    return a->kind != b->kind ? (a->kind > b->kind) - (a->kind < b->kind)
                              : (a->key > b->key) - (a->key < b->key);
}

static int
compare_names_and_ages(const void *a_, const void *b_)
{
    const struct state_record *a = *(const struct state_record *const *) a_;
    const struct state_record *b = *(const struct state_record *const *) b_;
    int order = compare_names(a_, b_);

    return order ? order : (a > b) - (a < b);
}

/* Counts the records in the 'size' bytes at 'bytes', and lists them if there
 * is 'records->all'.  Returns false if those bytes are no records. */
static bool
scan(struct records *records, const uint8_t *bytes, size_t size)
{
    records->n = 0;
    for (size_t at = 0; at < size; records->n++) {
        const struct state_record *record = (const void *) (bytes + at);

        if (size - at < sizeof *record
            || padded(record->size) > size - at - sizeof *record
            || !record->kind || record->kind >= STATE_N_KINDS) {
            return false;
        }
        if (records->all) {
            records->all[records->n] = record;
        }
        at += sizeof *record + padded(record->size);
    }
    return true;
}

/* Initializes 'records' from the 'size' bytes at 'bytes', which must outlive
 * it.  Returns 0; or EBADMSG or ENOMEM, and then it is empty. */
int
records_index(struct records *records, const void *bytes, size_t size)
{
    struct records raw = { .all = NULL };

    *records = raw;
    if (!scan(&raw, bytes, size)) {
        return EBADMSG;
    }
    raw.all = calloc(raw.n + 1, sizeof(void *));
    if (!raw.all) {
        return ENOMEM;
    }
    scan(&raw, bytes, size);
    qsort(raw.all, raw.n, sizeof(void *), compare_names_and_ages);

    records->all = raw.all;
    for (const struct state_record **p = raw.all; *p; p++) {
        if ((*p)->size && (!p[1] || compare_names(p, p + 1))) {
            records->all[records->n++] = *p;
        }
    }
    return 0;
}

/* The same for a saved device.  EPROTONOSUPPORT: it has another version. */
int
records_index_saved(struct records *records, const void *bytes, size_t size)
{
    const struct state_header *header = bytes;

    *records = (struct records) { .all = NULL };
    if (size < sizeof *header || header->magic != STATE_MAGIC) {
        return EBADMSG;
    }
    if (header->version < STATE_VERSION_FIRST
        || header->version > STATE_VERSION_LAST) {
        return EPROTONOSUPPORT;
    }
    size -= sizeof *header;
    return header->size != size
           || header->checksum != records_checksum(header + 1, size)
           ? EBADMSG : records_index(records, header + 1, size);
}

/* Returns the record of 'kind' with 'key', or NULL. */
const struct state_record *
records_find(const struct records *records, enum state_kind kind, uint64_t key)
{
    const struct state_record *name = &(struct state_record) { kind, 0, key };
    const struct state_record **found
        = records->n ? bsearch(&name, records->all, records->n, sizeof(void *),
                               compare_names) : NULL;

    return found ? *found : NULL;
}
