/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "unit/gateway/queue-bed.h"

#include "fuzz/fuzz.h"

#define POOL_KEY 0x1234abcdU

struct bed bed;

static uint8_t capsules[QUEUE_CAPSULES_SIZE(BED_DEPTH)];
static uint8_t messages[QUEUE_MESSAGES_SIZE(BED_DEPTH)];
static uint8_t memory[2][POOL_SEGMENT_SIZE];
static struct pool_segment segments[2];

/* Data are a mark at the start of each page, which depends on the command. */
static void
put_marks(uint8_t *data, uint32_t size, uint8_t id)
{
    for (uint32_t i = 0; i < size; i += POOL_PAGE) {
        data[i] = id | 0x80;
    }
}

static void
check_marks(const uint8_t *data, uint32_t size, uint8_t id, bool may_lack)
{
    for (uint32_t i = 0; i < size; i += POOL_PAGE) {
        FUZZ_CHECK(data[i] == (id | 0x80) || (may_lack && !data[i]));
    }
}

/* Takes the oldest command with the id of 'c' out of 'bed.sent'. */
static struct bed_sent
take_sent(const uint8_t c[64])
{
    struct bed_sent *at = bed.sent, *end = &bed.sent[bed.n_unpassed--];

    while (at < end && memcmp(&at->command[2], &c[2], 2) != 0) {
        at++;
    }
    FUZZ_CHECK(at < end
               && (!bed.next_number || at->number == bed.next_number));

    const struct bed_sent sent = *at;
    bool is_fused = at + 1 < end && at[1].number == sent.number + 1
                    && c[1] % 4 == 1 && at[1].command[1] % 4 == 2;
    bed.next_number = is_fused ? sent.number + 1 : 0;
    memmove(at, at + 1, (end - at - 1) * sizeof *at);
    return sent;
}

/* 'moved' is the guest's command if that had its data in the capsule. */
static void
check_buffer(struct bed_held *h, const struct queue_work *work,
             const uint8_t *moved)
{
    const uint8_t *c = h->command;
    uint64_t address = 0, offset = 0;
    uint32_t key = 0;

    if (moved) {
        memcpy(&offset, moved + 24, 8);
    }
    memcpy(&address, c + 24, 8);
    memcpy(&h->size, c + 32, 3);
    memcpy(&key, c + 35, 4);
    FUZZ_CHECK(c[39] == 0x40 && !work->payload_size
               && (h->size ? key - POOL_KEY < bed.pool.n_segments : !key));
    if (h->size) {
        const uint8_t *start = memory[key - POOL_KEY];

        h->data = (uint8_t *) (uintptr_t) address;
        FUZZ_CHECK(h->data >= start
                   && h->data + h->size <= start + POOL_SEGMENT_SIZE);
        FUZZ_CHECK(!moved || (!memcmp(&h->size, moved + 32, 4)
                              && offset + h->size <= NVME_MAX_INLINE));
        check_marks(h->data - offset, offset + h->size, c[2],
                    !(c[c[0] == 0x7f ? 4 : 0] & 1));
    }
}

static void
hold(const struct queue_work *work)
{
    const uint8_t *c = work->message;
    const struct bed_sent sent = take_sent(c);
    struct bed_held *h = &bed.held[bed.n_held++];
    bool is_inline = c[39] == 1;

    FUZZ_CHECK(bed.n_held <= BED_DEPTH && work->message_size == 64
               && bed.now_ns < bed.proven_ns + QUEUE_LEASE_NS);
    FUZZ_CHECK(!memcmp(c, sent.command, is_inline ? 64 : 24)
               && !memcmp(c + 40, sent.command + 40, 24));
    FUZZ_CHECK(bed.has_admitted || c[0] != 0x7f || c[4] != 1);  /* Connect. */
    FUZZ_CHECK(work->payload_size <= bed.max_inline);
    *h = (struct bed_held) { .data = memory[0] };
    memcpy(h->command, c, sizeof h->command);
    bed.n_passed++;
    bed.passed_size = work->message_size + work->payload_size;
    if (is_inline) {
        check_marks(work->payload, work->payload_size, c[2], false);
        return;
    }
    check_buffer(h, work, sent.command[39] == 1 ? sent.command : NULL);
    for (const struct bed_held *other = bed.held; other < h; other++) {
        FUZZ_CHECK(other->data + other->size <= h->data
                   || h->data + h->size <= other->data);
    }
}

static void
wake(void *aux)
{
    bed.is_woken = true;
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
                                           : fifo == &bed.to_array
                                           ? QUEUE_ARRAY_REQUESTS(BED_DEPTH)
                                           : BED_DEPTH));
    if (work->step == QUEUE_PASS) {
        hold(work);
    } else if (work->payload_size) {
        bed.n_posted_bytes += work->payload_size;
        FUZZ_CHECK(bed.n_posted_bytes <= bed.window
                   && work->offset + work->payload_size
                      <= work->command->size);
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
bed_add_segment(void)
{
    size_t n = bed.pool.n_segments;

    if (n < sizeof segments / sizeof *segments) {
        put_marks(memory[n], sizeof memory[n], UINT8_MAX);
        segments[n] = (struct pool_segment) { .data = memory[n],
                                              .key = POOL_KEY + n };
        pool_set_limit(&bed.pool, n + 1);
        pool_add(&bed.pool, &segments[n]);
    }
}

static void
start(bool is_admin)
{
    if (bed.queue) {
        queue_destroy(bed.queue);
        while (bed.pool.n_segments) {
            FUZZ_CHECK(pool_remove(&bed.pool, false));
        }
    }
    memset(&bed, 0, sizeof bed);
    pool_init(&bed.pool);
    bed_add_segment();
    bed.window = QUEUE_MAX_WINDOW;
    bed.max_inline = is_admin ? NVME_MAX_INLINE : 0;
    bed.now_ns = 2 * QUEUE_LEASE_NS;
    bed.queue = queue_create(&(struct queue_config) {
        .depth = BED_DEPTH, .is_admin = is_admin, .capsules = capsules,
        .messages = messages, .pool = &bed.pool, .window = &bed.window,
        .post = post, .wake = wake,
    });
}

/* Begins anew with an admin queue. */
void
bed_start(void)
{
    start(true);
}

void
bed_start_io(void)
{
    start(false);
}

void
bed_allow_inline(uint32_t size)
{
    bed.max_inline = size;
    queue_allow_inline(bed.queue, size);
}

/* The guest sends a capsule of 'size' bytes, if a receive is posted. */
void
bed_send(const uint8_t command[64], uint32_t size)
{
    const struct queue_work *work = take(&bed.capsules);

    if (work) {
        struct bed_sent *sent = &bed.sent[bed.n_unpassed++];

        sent->number = ++bed.n_sent;
        memcpy(sent->command, command, 64);
        memcpy(work->message, command, 64);
        put_marks(work->message + 64, work->message_size - 64, command[2]);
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
    bed.n_posted_bytes -= work->payload_size;
    if (bed.rate) {
        bed.now_ns += work->payload_size * CLOCK_NS_PER_S / bed.rate;
    }
    if (work->step == QUEUE_STORE) {
        check_marks(work->payload, work->payload_size, work->command->id,
                    true);
        bed.n_stored += work->offset + work->payload_size
                        == work->command->size;
    }
    if (work->step == QUEUE_FETCH) {
        put_marks(work->payload, work->payload_size, work->command->id);
        if (work->payload_size >= 1024) {
            work->payload[512] = 'n' + bed.other_host;
            work->payload[513] = '\0';
        }
    } else if (work->step == QUEUE_RESPOND) {
        FUZZ_CHECK(!memcmp(work->message + 12, &work->command->id, 2));
        memcpy(&bed.status, work->message + 14, sizeof bed.status);
        bed.n_responses++;
    }
    if (work->is_silent) {
        return true;
    }
    bed.n_signaled++;
    bed.proven_ns = posted_ns;
    return complete(work, 0);
}

/* The array's QP acknowledges capsules, up to one that has a completion.  The
 * silent ones keep their place in the send queue until then. */
bool
bed_run_array(void)
{
    struct bed_fifo *fifo = &bed.to_array;

    for (unsigned int i = fifo->head; i != fifo->tail; i++) {
        if (!fifo->items[i % BED_RING].work.is_silent) {
            fifo->head = i;
            return complete(take(fifo), 0);
        }
    }
    return false;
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
        memcpy(work->message, &bed.result, sizeof bed.result);
        memcpy(work->message + 12, &id, 2);
        memcpy(work->message + 14, &status, 2);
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

/* Returns the time for the next call, as queue_watch(). */
uint64_t
bed_watch(void)
{
    uint64_t due_ns = 0;

    if (!bed.violation) {
        bed.violation = queue_watch(bed.queue, bed.now_ns, &due_ns);
    }
    return due_ns;
}

static bool
run_pool(void)
{
    bed.is_woken = false;
    pool_wake(&bed.pool);
    if (bed.is_woken && !bed.violation) {
        bed.violation = queue_resume(bed.queue, bed.now_ns);
    }
    return bed.is_woken;
}

static bool
run_agent(void)
{
    bool admits = !bed.violation && !bed.is_agent_late
                  && queue_get_facts(bed.queue).awaits_host;

    if (admits) {
        bed.has_admitted = !bed.is_agent_refusing;
        queue_judge_host(bed.queue, bed.has_admitted);
        bed.violation = queue_resume(bed.queue, bed.now_ns);
    }
    return admits;
}

void
bed_settle(void)
{
    while (bed_run_guest() || bed_run_array() || run_pool() || run_agent()) {
        continue;
    }
}
