/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "unit/gateway/queue-bed.h"

#include "fuzz/fuzz.h"

#define POOL_KEY 0x1234abcdU

struct bed bed;

static uint8_t messages[QUEUE_MESSAGES_SIZE(BED_DEPTH)];
static uint8_t pool[QUEUE_MIN_POOL];

/* Data are a mark at the start of each page, which depends on the command. */
static void
put_marks(uint8_t *data, uint32_t size, uint8_t id)
{
    for (uint32_t i = 0; i < size; i += QUEUE_PAGE) {
        data[i] = id | 0x80;
    }
}

static void
check_marks(const uint8_t *data, uint32_t size, uint8_t id, bool may_lack)
{
    for (uint32_t i = 0; i < size; i += QUEUE_PAGE) {
        FUZZ_CHECK(data[i] == (id | 0x80) || (may_lack && !data[i]));
    }
}

static void
hold(const struct queue_work *work)
{
    const uint8_t *sent = bed.sent[bed.n_passed++ % BED_RING], *c = work->data;
    struct bed_held *h = &bed.held[bed.n_held++];
    uint64_t address = 0;
    uint32_t key = 0;

    FUZZ_CHECK(bed.n_held <= BED_DEPTH
               && bed.now_ns < bed.proven_ns + QUEUE_LEASE_NS);
    FUZZ_CHECK(!memcmp(c, sent, sent[39] == 1 ? 64 : 24)
               && !memcmp(c + 40, sent + 40, 24));
    *h = (struct bed_held) { .data = pool };
    memcpy(h->command, c, sizeof h->command);
    bed.passed_size = work->size;
    if (sent[39] == 1) {
        return;
    }
    memcpy(&address, c + 24, 8);
    memcpy(&h->size, c + 32, 3);
    memcpy(&key, c + 35, 4);
    FUZZ_CHECK(c[39] == 0x40 && work->size == 64
               && key == (h->size ? POOL_KEY : 0));
    if (h->size) {
        h->data = (uint8_t *) (uintptr_t) address;
        FUZZ_CHECK(h->data >= pool && h->data + h->size <= pool + sizeof pool);
        check_marks(h->data, h->size, c[2], !(c[c[0] == 0x7f ? 4 : 0] & 1));
    }
    for (const struct bed_held *other = bed.held; other < h; other++) {
        FUZZ_CHECK(other->data + other->size <= h->data
                   || h->data + h->size <= other->data);
    }
}

static void
post(void *aux, const struct queue_work *work)
{
    struct bed_fifo *fifo = work->step == QUEUE_CAPSULE ? &bed.capsules
                            : work->step == QUEUE_REPLY ? &bed.replies
                            : work->step == QUEUE_PASS ? &bed.to_array
                            : &bed.to_guest;

    fifo->items[fifo->tail % BED_RING].work = *work;
    fifo->items[fifo->tail++ % BED_RING].posted_ns = bed.now_ns;
    FUZZ_CHECK(fifo->tail - fifo->head <= (fifo == &bed.to_guest
                                           ? QUEUE_GUEST_REQUESTS(BED_DEPTH)
                                           : BED_DEPTH));
    if (work->step == QUEUE_PASS) {
        hold(work);
    }
}

static const struct queue_work *
take(struct bed_fifo *fifo)
{
    return bed.violation || fifo->head == fifo->tail ? NULL
           : &fifo->items[fifo->head++ % BED_RING].work;
}

static bool
complete(const struct queue_work *work, uint32_t size)
{
    if (work) {
        bed.violation = queue_complete(bed.queue, work->step, work->index,
                                       size, bed.now_ns);
    }
    return work != NULL;
}

void
bed_start(void)
{
    queue_destroy(bed.queue);
    memset(&bed, 0, sizeof bed);
    put_marks(pool, sizeof pool, UINT8_MAX);
    bed.now_ns = 2 * QUEUE_LEASE_NS;
    bed.queue = queue_create(&(struct queue_config) {
        .depth = BED_DEPTH, .is_admin = true, .messages = messages,
        .pool = pool, .pool_size = sizeof pool, .pool_key = POOL_KEY,
        .post = post,
    });
}

/* The guest sends a capsule of 'size' bytes, if a receive is posted. */
void
bed_send(const uint8_t command[64], uint32_t size)
{
    const struct queue_work *work = take(&bed.capsules);

    if (work) {
        memcpy(bed.sent[bed.n_sent++ % BED_RING], command, 64);
        memcpy(work->data, command, 64);
        complete(work, size);
    }
}

/* The guest's QP executes a request.  Returns false if there is none. */
bool
bed_run_guest(void)
{
    uint64_t posted_ns = bed.to_guest.items[bed.to_guest.head % BED_RING]
                         .posted_ns;
    const struct queue_work *work = take(&bed.to_guest);

    if (!work) {
        return false;
    }
    if (work->step == QUEUE_STORE) {
        check_marks(work->data, work->size, work->command->id, true);
        bed.n_stored++;
        return true;
    }
    if (work->step == QUEUE_FETCH) {
        put_marks(work->data, work->size, work->command->id);
    } else if (work->step == QUEUE_RESPOND) {
        FUZZ_CHECK(!memcmp(work->data + 12, &work->command->id, 2));
        bed.n_responses++;
    }
    bed.proven_ns = posted_ns;
    return complete(work, 0);
}

/* The array's QP acknowledges a capsule. */
bool
bed_run_array(void)
{
    return complete(take(&bed.to_array), 0);
}

void
bed_reply_raw(uint16_t id, uint16_t status, uint32_t size)
{
    const struct queue_work *work = take(&bed.replies);

    for (unsigned int i = 0; work && i < bed.n_held; i++) {
        if (!memcmp(&bed.held[i].command[2], &id, 2)) {
            bed.held[i] = bed.held[--bed.n_held];
        }
    }
    if (work) {
        memcpy(work->data + 12, &id, 2);
        memcpy(work->data + 14, &status, 2);
        complete(work, size);
    }
}

/* The array answers a command that it has, and first 'writes' its buffer. */
void
bed_reply(unsigned int held, uint16_t status, bool writes)
{
    if (held < bed.n_held) {
        const struct bed_held *h = &bed.held[held];

        put_marks(h->data, writes ? h->size : 0, h->command[2]);
        bed_reply_raw(h->command[2] | h->command[3] << 8, status, 16);
    }
}

void
bed_settle(void)
{
    while (bed_run_guest() || bed_run_array()) {
        continue;
    }
}
