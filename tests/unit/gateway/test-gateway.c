/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The queue of an NVMe gateway, its pool and its decoders. */

#include <string.h>

#include <CUnit/Basic.h>

#include "support/cunit-run.h"
#include "unit/gateway/queue-bed.h"
#include "wire/gateway-msg.h"

enum { WRITE = 1, READ = 2, COMPARE = 5, IDENTIFY = 6, EVENT = 12 };
enum { KEEP_ALIVE = 0x18 };
enum { FIRST = 1 << 8, SECOND = 2 << 8, FABRICS = 0x7f };
enum { INLINE = 1, LIST = 0x31, KEYED = 0x4f, FAILED = 4, MOST = 512 << 10 };

/* Byte 4 has the id too, as the type of a fabrics command. */
static void
send_as(uint8_t type, uint16_t opcode, uint8_t id, uint32_t size)
{
    const uint8_t command[64] = {
        opcode, opcode >> 8, id, 0, id, [32] = size, size >> 8, size >> 16,
        [39] = type, 1,
    };

    bed_send(command, type == INLINE ? 64 + size : 80);
    bed_settle();
}

static void
send_keyed(uint16_t opcode, uint8_t id, uint32_t size)
{
    send_as(KEYED, opcode, id, size);
}

static void
reply(unsigned int held, uint16_t status, bool writes)
{
    bed_reply(held, status, writes);
    bed_settle();
}

static struct queue_facts
facts(void)
{
    return queue_get_facts(bed.queue);
}

static void
count_wake(void *n)
{
    ++*(int *) n;
}

static void
test_gateway_passes_all_kinds(void)
{
    const uint8_t authentication_send = 5, authentication_receive = 6;

    bed_start();
    send_keyed(EVENT, 1, 0);
    send_as(INLINE, WRITE, 2, 16384);
    CU_ASSERT(bed.passed_size == 64 + 16384);
    send_keyed(FABRICS, authentication_send, 100);
    send_keyed(FABRICS, authentication_receive, 4096);
    reply(3, 0, true);
    CU_ASSERT(bed.n_stored == 1);
    reply(2, 0, false);
    reply(1, 0, false);
    reply(0, 0, false);
    CU_ASSERT(!bed.violation && bed.n_responses == 4 && bed.n_stored == 1);
}

/* The bed checks that the send queue does not overflow, also while the array's
 * QP completes nothing.  Inline data wait for their completion. */
static void
test_gateway_signals_few_commands(void)
{
    unsigned int n_signaled = 0;

    bed_start();
    for (int i = 0; i < 10 * (QUEUE_MAX_SILENT + 1); i++) {
        send_keyed(READ, 1, 4096);
        n_signaled += bed.to_array.head == bed.to_array.tail;
        reply(0, 0, true);
    }
    CU_ASSERT(n_signaled == 10 && bed.n_responses == bed.n_sent);

    for (int i = 0; i < 2 * QUEUE_ARRAY_REQUESTS(BED_DEPTH); i++) {
        bed_send((const uint8_t[64]) { READ, 0, i, [39] = KEYED }, 64);
        bed_reply(0, 0, false);
        while (bed_run_guest()) {
        }
    }
    CU_ASSERT_EQUAL(bed.to_array.tail - bed.to_array.head,
                    QUEUE_ARRAY_REQUESTS(BED_DEPTH));

    bed_start();
    send_as(INLINE, WRITE, 1, 4096);
    CU_ASSERT(bed.n_passed && bed.to_array.head == bed.to_array.tail);
}

/* Does 'n' reads, one after the other.  Returns the completions of the guest's
 * send queue, each of which would wake the gateway. */
static unsigned int
read_in_turn(unsigned int n, uint32_t size, uint64_t gap_ns)
{
    unsigned int n_before = bed.n_signaled;

    for (unsigned int i = 0; i < n; i++, bed.now_ns += gap_ns) {
        send_keyed(READ, i, size);
        reply(0, 0, true);
    }
    CU_ASSERT(!bed.violation && bed.n_responses == bed.n_sent);
    CU_ASSERT_EQUAL(queue_get_work(bed.queue).n_commands[GATEWAY_READ],
                    bed.n_sent);
    return bed.n_signaled - n_before;
}

static void
start_live(void)
{
    bed_start_io();
    read_in_turn(1, 4096, 0);
}

static void
test_gateway_signals_few_responses(void)
{
    const unsigned int n = QUEUE_MAX_PARKED(BED_DEPTH) + 1;

    start_live();
    CU_ASSERT_EQUAL(read_in_turn(10 * n, 8192, 0), 10);
    CU_ASSERT_EQUAL(read_in_turn(10, 65536, 0), 10);

    /* Rare commands renew the lease in time, and so need no probe. */
    start_live();
    CU_ASSERT_EQUAL(read_in_turn(11, 8192, QUEUE_LEASE_NS * 2 / 5), 5);
}

/* No command waits for a later one, whatever a parked one holds. */
static void
test_gateway_frees_what_is_parked(void)
{
    enum { N = POOL_SEGMENT_PAGES / 2 };
    struct pool_request all[N];
    struct pool_user other;
    int n_wakes = 0;

    start_live();
    CU_ASSERT_EQUAL(read_in_turn(1, 8192, 0), 0);
    bed.window = 8192;
    CU_ASSERT_EQUAL(read_in_turn(1, 8192, 0), 2);

    /* Another queue needs the pages. */
    start_live();
    CU_ASSERT_EQUAL(read_in_turn(1, 8192, 0), 0);
    pool_join(&other, count_wake, &n_wakes);
    for (size_t i = 0; i < N; i++) {
        all[i] = (struct pool_request) { .user = &other, .n_pages = 2 };
        CU_ASSERT(pool_take(&bed.pool, &all[i]) == (i < N - 1));
    }
    bed_settle();
    CU_ASSERT_FATAL(n_wakes == 1 && pool_next_granted(&bed.pool, &other));
    for (size_t i = 0; i < N; i++) {
        pool_release(&bed.pool, all[i].segment, all[i].page, all[i].n_pages);
    }
    pool_leave(&bed.pool, &other);

    /* The pool may shrink. */
    start_live();
    bed_add_segment();
    read_in_turn(1, 8192, 0);
    CU_ASSERT(bed.pool.segments[0]->n_taken[1] == 2);
    pool_age(&bed.pool);
    bed_settle();
    CU_ASSERT(!bed.pool.segments[0]->n_taken[1]);
}

static void
test_gateway_gives_no_earlier_data(void)
{
    bed_start();
    for (int id = 0; id < 3; id++) {
        send_keyed(READ, id, 65536);
        reply(0, id == 2 ? FAILED : 0, id != 1);
    }
    CU_ASSERT(bed.n_responses == 3 && bed.n_stored == 2);
}

static void
test_gateway_waits_for_its_pool(void)
{
    bed_start();
    for (int id = 0; id < BED_DEPTH; id++) {
        send_keyed(id % 2 ? READ : WRITE, id, MOST);
    }
    for (int left = BED_DEPTH; left > 1; left--) {
        CU_ASSERT(bed.n_held == 2);
        reply(0, 0, true);
    }
    CU_ASSERT(!bed.violation && bed.n_passed == BED_DEPTH);
}

/* In the middle of the pool, the first would leave no room for the second. */
static void
test_gateway_keeps_fused_commands_together(void)
{
    bed_start();
    send_keyed(READ, 1, 65536);
    send_keyed(COMPARE | FIRST, 2, MOST);
    send_keyed(WRITE | SECOND, 3, MOST);
    CU_ASSERT(bed.n_held == 1);
    reply(0, 0, true);
    CU_ASSERT(bed.n_held == 2);

    /* The second has its data first, and so has the next command. */
    bed_start();
    bed_send((uint8_t[64]) { COMPARE, FIRST >> 8, 1, [33] = 2, [39] = KEYED },
             64);
    bed_send((uint8_t[64]) { WRITE, SECOND >> 8, 2, [39] = INLINE }, 64 + 512);
    send_keyed(READ, 3, 512);
    CU_ASSERT(bed.n_held == 3 && bed.held[0].command[2] == 3);
}

static void
test_gateway_lets_small_commands_overtake(void)
{
    bed_start();
    for (int id = 0; id < 4; id++) {
        send_keyed(READ, id, MOST);
    }
    send_as(INLINE, WRITE, 4, 4096);
    send_keyed(WRITE, 5, 32768);
    send_keyed(EVENT, 6, 0);
    CU_ASSERT(bed.n_held == 5 && bed.n_unpassed == 2);
}

static void
test_gateway_uses_a_new_segment(void)
{
    bed_start();
    for (int id = 0; id < 4; id++) {
        send_keyed(WRITE, id, MOST);
    }
    pool_set_limit(&bed.pool, 2);
    CU_ASSERT(bed.n_held == 2 && pool_needs_segment(&bed.pool));
    bed_add_segment();
    bed_settle();
    CU_ASSERT(bed.n_held == 4 && !pool_needs_segment(&bed.pool));

    /* It goes after a whole round without use, and the first one stays. */
    pool_age(&bed.pool);
    CU_ASSERT(!pool_remove(&bed.pool, true));
    while (bed.n_held) {
        reply(0, 0, false);
    }
    send_keyed(READ, 1, 4096);
    reply(0, 0, true);
    CU_ASSERT(pool_remove(&bed.pool, true) != NULL);
    pool_age(&bed.pool);
    CU_ASSERT(!pool_remove(&bed.pool, true));
}

/* Another queue keeps the pool full of small commands. */
static void
test_gateway_does_not_starve_large_commands(void)
{
    enum { N = POOL_SEGMENT_PAGES / POOL_SMALL_PAGES };
    struct pool_request small[N];
    struct pool_user other;
    int n_wakes = 0, n_small = 0;

    bed_start();
    pool_join(&other, count_wake, &n_wakes);
    for (int i = 0; i < N; i++) {
        small[i] = (struct pool_request) { .user = &other,
                                           .n_pages = POOL_SMALL_PAGES };
        CU_ASSERT(pool_take(&bed.pool, &small[i]));
    }
    send_keyed(READ, 1, MOST);
    for (; n_small < N && !bed.n_held; n_small++) {
        struct pool_request *r = &small[n_small];

        pool_release(&bed.pool, r->segment, r->page, r->n_pages);
        r->segment = NULL;
        CU_ASSERT(pool_take(&bed.pool, r)
                  == (n_small < POOL_RESERVE_PAGES / POOL_SMALL_PAGES));
        bed_settle();
    }
    CU_ASSERT(bed.n_held == 1 && !n_wakes);

    /* The end of the large one serves the small ones that have waited. */
    reply(0, 0, true);
    CU_ASSERT(n_wakes == 1);
    while (pool_next_granted(&bed.pool, &other)) {
        continue;
    }
    for (const struct pool_request *r = small; r < &small[N]; r++) {
        CU_ASSERT_FATAL(r->segment != NULL);
        pool_release(&bed.pool, r->segment, r->page, r->n_pages);
    }
    pool_leave(&bed.pool, &other);
}

static void
test_gateway_tells_its_subsystem(void)
{
    const uint8_t connect = 1;
    uint8_t a[1024] = { [256] = 'a' }, b[1024] = { [256] = 'b' };

    CU_ASSERT(nvme_hash_subsystem(a, 1024) != nvme_hash_subsystem(b, 1024));
    b[256] = 'a';
    b[16] = 7;                  /* The controller's id. */
    CU_ASSERT(nvme_hash_subsystem(a, 1024) == nvme_hash_subsystem(b, 1024));

    bed_start();
    for (int i = 0; i < 2; i++) {
        send_keyed(FABRICS, connect, 1024);
        CU_ASSERT(facts().subsystem && !facts().is_live);
        bed_reply(0, i ? 0 : FAILED, false);
        while (bed_run_array()) {
        }
        CU_ASSERT(!facts().is_live);    /* The guest has no answer. */
        bed_settle();
    }
    CU_ASSERT(facts().is_live);
}

static void
test_gateway_passes_only_an_admitted_host(void)
{
    const uint8_t connect = 1, authenticate = 5;
    uint8_t command[64] = { FABRICS, [4] = connect, [39] = INLINE };
    uint8_t data[1024] = { [512] = 'a' };

    CU_ASSERT(nvme_get_host(command, data, 1024) == (char *) &data[512]);
    CU_ASSERT(!nvme_get_host(command, data, 1023));
    command[24] = 8;            /* The array would read at this offset. */
    CU_ASSERT(!nvme_get_host(command, data, 1024));
    command[24] = 0;
    memset(&data[512], 'a', 224);
    CU_ASSERT(!nvme_get_host(command, data, 1024));

    bed_start();
    bed.is_agent_late = true;
    send_keyed(FABRICS, connect, 1024);
    CU_ASSERT(!bed.n_passed && !strcmp(queue_get_host(bed.queue), "n"));
    bed.is_agent_late = false;
    bed_settle();
    CU_ASSERT(bed.n_passed == 1
              && !strcmp((const char *) &bed.held[0].data[512], "n"));
    reply(0, FAILED, false);

    /* The data of authentication name no host. */
    bed.other_host = true;
    send_keyed(FABRICS, authenticate, 1024);
    CU_ASSERT(!bed.violation && bed.n_passed == 2);
    reply(0, FAILED, false);
    send_keyed(FABRICS, connect, 1024);
    CU_ASSERT(bed.violation && bed.n_passed == 2);
}

static void
test_gateway_tells_why_connect_fails(void)
{
    const uint8_t connect = 1, authenticate = 6, get_property = 4;
    const struct {
        uint16_t status;
        enum path_cause cause;
    } answers[] = { { 0x4182, PATH_CAUSE_DENIED },
                    { 0x4184, PATH_CAUSE_DENIED }, { 0x191, PATH_CAUSE_KEY },
                    { 0x181, PATH_CAUSE_REJECTED },
                    { 0, PATH_CAUSE_UNKNOWN } };

    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        bed_start();
        send_keyed(FABRICS, connect, 1024);
        reply(0, answers[i].status << 1, false);
        CU_ASSERT_EQUAL(facts().refusal, answers[i].cause);
        CU_ASSERT_EQUAL(facts().is_live, !answers[i].status);
    }

    /* The gateway answers for an NQN that is another's, however often. */
    bed_start();
    bed.is_agent_refusing = true;
    for (unsigned int i = 1; i <= 3 * BED_DEPTH; i++) {
        send_keyed(FABRICS, connect, 1024);
        CU_ASSERT(bed.n_responses == i && bed.status == 0x4184 << 1);
    }
    CU_ASSERT(!bed.n_passed && !bed.violation && !facts().is_live);
    CU_ASSERT_EQUAL(facts().refusal, PATH_CAUSE_NQN_TAKEN);

    /* An admin queue is of no use until the guest has authenticated. */
    bed_start();
    bed.result = 1 << 17;
    send_keyed(FABRICS, connect, 1024);
    reply(0, 0, false);
    send_keyed(FABRICS, authenticate, 1024);
    reply(0, 0, true);
    CU_ASSERT(facts().refusal == PATH_CAUSE_KEY && !facts().is_live);
    send_keyed(FABRICS, get_property, 0);
    reply(0, 0, false);
    CU_ASSERT(!facts().refusal && facts().is_live);
}

static void
test_gateway_passes_no_late_write(void)
{
    const uint8_t write[64] = { WRITE, [39] = INLINE };

    bed_start();
    send_keyed(READ, 1, 4096);
    bed.now_ns += QUEUE_LEASE_NS;
    bed_send(write, 4096);
    bed.now_ns += QUEUE_LEASE_NS;
    CU_ASSERT(bed_run_guest() && bed.n_passed == 1);    /* An old answer. */
    CU_ASSERT(bed_run_guest() && bed.n_passed == 2);
}

static void
test_gateway_tells_its_limits(void)
{
    static const struct {
        uint8_t mdts, new_mdts;
        uint32_t ioccsz;
        bool has_offsets, has_icdoff;
        uint32_t max_inline;
    } all[] = {
        { 0, 7, 260, true, false, 4096 }, { 8, 7, 4, true, false, 0 },
        { 5, 5, UINT32_MAX, true, false, 16384 },
        { 7, 7, 260, false, false, 0 }, { 7, 7, 260, true, true, 0 },
        { 1, 1, 0, true, false, 0 },    /* A discovery controller. */
    };
    uint8_t too_short[4096] = {};

    bed_start();
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        uint32_t ioccsz = all[i].ioccsz;

        send_keyed(IDENTIFY, 1, 4096);

        uint8_t *data = bed.held[0].data;
        data[77] = all[i].mdts;
        data[538] = all[i].has_offsets << 4;
        memcpy(&data[1792], &ioccsz, sizeof ioccsz);
        data[1800] = all[i].has_icdoff;
        data[1803] = 16;
        reply(0, 0, true);
        memcpy(&ioccsz, &data[1792], sizeof ioccsz);
        CU_ASSERT(data[77] == all[i].new_mdts && data[538] == 1 << 4
                  && !data[1800] && data[1803] == 1);
        CU_ASSERT_EQUAL(ioccsz, all[i].ioccsz ? (64 + 16384) / 16 : 0);
        CU_ASSERT_EQUAL(facts().max_inline, all[i].max_inline);
    }
    CU_ASSERT(!nvme_adapt_controller(too_short, 1803) && !too_short[1803]);
}

/* The bed checks the data that the array can fetch. */
static void
test_gateway_keeps_to_the_arrays_capsule(void)
{
    static const struct {
        uint8_t opcode, offset;
        uint16_t length, n_fetched;     /* Of 8192 bytes behind the command. */
    } rows[] = {
        { WRITE, 0, 8192, 8192 }, { WRITE, 16, 512, 512 },
        { WRITE, 16, 8192, 0 }, { WRITE, 0, 8448, 0 }, { READ, 0, 8192, 0 },
    };

    bed_start_io();
    send_as(INLINE, WRITE, 1, 512);
    CU_ASSERT(bed.passed_size == 64 && bed.held[0].size == 512);
    bed_allow_inline(4096);
    send_as(INLINE, WRITE, 2, 4096);
    CU_ASSERT(bed.passed_size == 64 + 4096);

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        bed_start_io();
        bed_allow_inline(4096);
        bed_send((uint8_t[64]) { rows[i].opcode, [24] = rows[i].offset,
                                 [33] = rows[i].length >> 8, [39] = INLINE },
                 64 + 8192);
        bed_settle();
        CU_ASSERT(bed.n_held == 1 && bed.passed_size == 64);
        CU_ASSERT_EQUAL(bed.held[0].size, rows[i].n_fetched);
        reply(0, 0, false);
        CU_ASSERT(!bed.violation == (rows[i].n_fetched != 0));
    }
}

/* Lets 'ns' pass, with each call that the queue asks for. */
static void
watch_for(uint64_t ns, bool guest_answers)
{
    uint64_t end_ns = bed.now_ns + ns;

    for (uint64_t due_ns; (due_ns = bed_watch()) && due_ns <= end_ns
                          && !bed.violation;) {
        CU_ASSERT_FATAL(due_ns > bed.now_ns);
        if (guest_answers) {
            bed_settle();
        }
        bed.now_ns = due_ns;
    }
}

static void
test_gateway_leaves_without_its_guest(void)
{
    static const struct { uint8_t opcode; bool leaves; } rows[] = {
        { WRITE, true }, { 8, true }, { READ }, { EVENT }, { KEEP_ALIVE },
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        bed_start();
        send_keyed(rows[i].opcode, 1, rows[i].opcode <= READ ? 8192 : 0);
        watch_for(10 * QUEUE_LOST_NS, true);
        CU_ASSERT(!bed.violation && bed.n_held == 1);
        watch_for(10 * QUEUE_LOST_NS, false);
        CU_ASSERT(!bed.violation == !rows[i].leaves);
        CU_ASSERT(bed.now_ns <= bed.proven_ns + QUEUE_LOST_NS);
    }
}

/* The bed checks the window, and the data of each piece. */
static void
test_gateway_moves_pieces(void)
{
    bed_start();
    bed.window = 3 * POOL_PAGE;
    for (int id = 0; id < 4; id++) {
        send_keyed(id % 2 ? READ : WRITE, id, 10 * POOL_PAGE + id);
    }
    for (int id = 0; id < 4; id++) {
        bed_reply(0, 0, true);
    }
    bed_run_guest();
    bed.window = QUEUE_MAX_WINDOW;      /* While a piece is under way. */
    bed_settle();
    CU_ASSERT(!bed.violation && bed.n_responses == 4 && bed.n_stored == 2);
}

/* Each command takes longer than QUEUE_LOST_NS, and a write stays open. */
static void
test_gateway_keeps_a_busy_guest(void)
{
    for (int opcode = WRITE; opcode <= READ; opcode++) {
        const uint8_t command[64] = { opcode, 0, 2, [34] = MOST >> 16,
                                      [39] = KEYED };

        bed_start();
        send_keyed(WRITE, 1, 8192);
        bed.window = 4 * POOL_PAGE;
        bed.rate = MOST / 10;
        bed_send(command, 64);
        bed_reply(1, 0, true);
        while (bed_run_guest()) {
            bed_watch();
            CU_ASSERT(bed.now_ns < bed.proven_ns + QUEUE_LEASE_NS);
        }
        CU_ASSERT(!bed.violation && bed.n_passed == 2
                  && bed.now_ns > 3 * QUEUE_LOST_NS);
    }
}

/* From 1 Mbit/s on, all full windows together take less than half a lease. */
static void
test_gateway_chooses_its_window(void)
{
    CU_ASSERT(queue_choose_window(0, 1) == QUEUE_MAX_WINDOW);
    CU_ASSERT(queue_choose_window(UINT64_MAX, 1) == QUEUE_MAX_WINDOW);
    CU_ASSERT(queue_choose_window(1, GATEWAY_MAX_LINKS) > 0);
    for (uint64_t rate = 1 << 20; rate < UINT64_C(1) << 40; rate *= 2) {
        for (uint32_t n = 1; n <= GATEWAY_MAX_LINKS; n *= 2) {
            CU_ASSERT((uint64_t) queue_choose_window(rate, n) * n * NBBY
                      <= rate / 2);
        }
    }
}

static void
test_gateway_quiesces(void)
{
    bed_start();
    send_keyed(WRITE, 1, 8192);
    queue_set_quiescing(bed.queue, true);
    send_keyed(WRITE, 2, 8192);
    send_keyed(READ, 3, 8192);
    send_keyed(KEEP_ALIVE, 4, 0);
    CU_ASSERT(bed.n_passed == 2 && queue_has_open_write(bed.queue));
    reply(0, 0, false);
    CU_ASSERT(bed.n_passed == 2 && !queue_has_open_write(bed.queue));

    queue_set_quiescing(bed.queue, false);
    queue_resume(bed.queue, bed.now_ns);
    CU_ASSERT(bed.n_passed == 4 && queue_has_open_write(bed.queue));
}

/* Each character of 'states' is a group with one namespace, or without one for
 * a blank.  The log lacks its last 'cut' bytes. */
static uint32_t
judge(const char *states, size_t cut)
{
    uint8_t log[256] = { [8] = strlen(states) }, *group = log + 16;

    for (size_t i = 0; states[i]; i++) {
        group[0] = i + 1;
        group[4] = states[i] != ' ';
        group[16] = states[i] == ' ' ? 3 : states[i] - '0';
        group += 32 + 4 * group[4];
    }
    return nvme_judge_ana((uint8_t[64]) { 0 }, log, group - log - cut);
}

static void
test_gateway_reads_ana(void)
{
    const uint8_t get_log[64] = { READ, [33] = 1, [39] = KEYED, 0x0c };

    CU_ASSERT(judge("", 0) == GATEWAY_ANA_ALL);
    CU_ASSERT(judge("1 2", 0) == GATEWAY_ANA_ALL);
    CU_ASSERT(judge("34?", 0) == GATEWAY_ANA_NONE);
    CU_ASSERT(judge("13", 0) > GATEWAY_ANA_SOME);
    CU_ASSERT(judge("13", 0) == judge("24", 0));
    CU_ASSERT(judge("13", 0) != judge("31", 0));
    CU_ASSERT(judge("13", 5) == GATEWAY_ANA_UNTOLD);
    CU_ASSERT(judge("", 1) == GATEWAY_ANA_UNTOLD);

    bed_start();
    bed_send(get_log, sizeof get_log);
    bed_settle();
    memcpy(bed.held[0].data + 8, (uint8_t[]) { 1, [12] = 1, [24] = 3 }, 25);
    reply(0, 0, false);
    CU_ASSERT(facts().ana == GATEWAY_ANA_NONE);

    for (uint16_t status = 0x300; status <= 0x304; status++) {
        const uint8_t response[16] = { [14] = status * 2 % 256, status / 128 };

        CU_ASSERT(nvme_response_is_ana(response) == (status % 4 != 0));
    }
}

static void
test_gateway_refuses(void)
{
    struct nvme_request request;

    CU_ASSERT(nvme_decode_request((uint8_t[76]) { [6] = 31 }, 75, &request));
    CU_ASSERT(nvme_decode_request((uint8_t[76]) { 1, [6] = 31 }, 76,
                                  &request));
    for (int depth = 1; depth <= NVME_MAX_DEPTH + 1; depth++) {
        const uint8_t data[76] = { [6] = (depth - 1) % 256,
                                   (depth - 1) / 256 };

        CU_ASSERT(!nvme_decode_request(data, sizeof data, &request)
                  == (depth > 1 && depth <= NVME_MAX_DEPTH));
    }
    for (int fault = 0; fault < 6; fault++) {
        bed_start();
        send_as(fault == 5 ? LIST : KEYED, READ, 1, MOST + (fault == 4));
        CU_ASSERT(!bed.violation && !bed.held[0].size == (fault >= 4));
        if (!fault) {
            bed_send((uint8_t[64]) { READ }, 63);
        } else if (fault == 1) {
            send_keyed(READ, 1, 0);
        } else {
            bed_reply_raw(fault == 2 ? 257 : 1, 0, fault == 3 ? 15 : 16);
        }
        CU_ASSERT(bed.violation && bed.to_guest.head == bed.to_guest.tail);
    }
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "all kinds", test_gateway_passes_all_kinds },
        { "few signals", test_gateway_signals_few_commands },
        { "few completions", test_gateway_signals_few_responses },
        { "parked commands", test_gateway_frees_what_is_parked },
        { "no earlier data", test_gateway_gives_no_earlier_data },
        { "a full pool", test_gateway_waits_for_its_pool },
        { "fused commands", test_gateway_keeps_fused_commands_together },
        { "small commands", test_gateway_lets_small_commands_overtake },
        { "large commands", test_gateway_does_not_starve_large_commands },
        { "segments", test_gateway_uses_a_new_segment },
        { "subsystems", test_gateway_tells_its_subsystem },
        { "why Connect fails", test_gateway_tells_why_connect_fails },
        { "only an admitted host",
          test_gateway_passes_only_an_admitted_host },
        { "no late write", test_gateway_passes_no_late_write },
        { "a lost guest", test_gateway_leaves_without_its_guest },
        { "pieces", test_gateway_moves_pieces },
        { "a busy guest", test_gateway_keeps_a_busy_guest },
        { "windows", test_gateway_chooses_its_window },
        { "quiescing", test_gateway_quiesces },
        { "ANA", test_gateway_reads_ana },
        { "limits", test_gateway_tells_its_limits },
        { "capsules", test_gateway_keeps_to_the_arrays_capsule },
        { "refusals", test_gateway_refuses },
        CU_TEST_INFO_NULL,
    };
    CU_SuiteInfo suites[] = {
        { "gateway", NULL, NULL, NULL, NULL, tests },
        CU_SUITE_INFO_NULL,
    };

    if (CU_initialize_registry() || CU_register_suites(suites)) {
        return 99;
    }
    return cunit_run();
}
