/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* lib/base. */

#include <errno.h>
#include <pthread.h>
#include <string.h>

#include "base/clock.h"
#include "base/copy.h"
#include "base/id-table.h"
#include "base/list.h"
#include "base/pages.h"
#include "base/spinlock.h"
#include "unit/test-core.h"

static struct id_table table;

static void
test_id_table_keys_are_unique(void)
{
    static uint16_t objects[5000];
    static uint32_t keys[5000];
    id_table_init(&table);
    for (int i = 0; i < 5000; i++) {
        CU_ASSERT_EQUAL(id_table_add(&table, &objects[i], &keys[i]), 0);
        CU_ASSERT(keys[i] >> 8 != 0);
        CU_ASSERT(!i || keys[i] >> 8 != keys[i - 1] >> 8);
    }
    for (int i = 0; i < 5000; i++) {
        CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, keys[i] >> 8),
                            &objects[i]);
    }
    CU_ASSERT_PTR_NULL(id_table_lookup(&table, 0));
    CU_ASSERT_PTR_NULL(id_table_lookup(&table, 5001));
    CU_ASSERT_PTR_NULL(id_table_lookup(&table, 0xffffff));
    CU_ASSERT_PTR_NULL(id_table_lookup(&table, 0x1000000));
    CU_ASSERT_PTR_NULL(id_table_lookup(&table, UINT32_MAX));
    id_table_uninit(&table);
}

static void
test_id_table_generations(void)
{
    int object;
    uint32_t last[256] = { 0 }, key;
    id_table_init(&table);
    for (int i = 0; i < 10000; i++) {
        CU_ASSERT_EQUAL(id_table_add(&table, &object, &key), 0);
        CU_ASSERT_FATAL(key >> 8 < 256);
        /* Not the key it had last, and not soon again. */
        CU_ASSERT_NOT_EQUAL(key, last[key >> 8]);
        if (last[key >> 8]) {
            CU_ASSERT_EQUAL(key & 255, ((last[key >> 8] & 255) + 1) & 255);
        }
        last[key >> 8] = key;
        id_table_remove(&table, key >> 8);
        CU_ASSERT_PTR_NULL(id_table_lookup(&table, key >> 8));
        id_table_remove(&table, key >> 8);      /* Nothing there. */
    }
    id_table_uninit(&table);
}

static void
test_id_table_random_model(void)
{
    static uint32_t held[1000];
    static uint16_t objects[1000];
    id_table_init(&table);
    memset(held, 0, sizeof held);
    for (int i = 0; i < 100000; i++) {
        uint32_t j = test_random() % 1000;
        if (held[j]) {
            CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, held[j] >> 8),
                                &objects[j]);
            id_table_remove(&table, held[j] >> 8);
            held[j] = 0;
        } else {
            CU_ASSERT_EQUAL(id_table_add(&table, &objects[j], &held[j]), 0);
        }
    }
    id_table_uninit(&table);
}

static void
test_id_table_add_at(void)
{
    int a, b;
    id_table_init(&table);
    CU_ASSERT_EQUAL(id_table_add_at(&table, 77, &a), 0);
    CU_ASSERT_EQUAL(id_table_add_at(&table, 77, &b), EEXIST);
    CU_ASSERT_EQUAL(id_table_add_at(&table, 0xffffff, &b), 0);
    CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, 77), &a);
    CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, 0xffffff), &b);
    for (int i = 0; i < 100; i++) {
        id_table_remove(&table, 77);
        CU_ASSERT_EQUAL(id_table_add_at(&table, 77, &b), 0);
    }
    CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, 77), &b);
    id_table_uninit(&table);
}

static size_t
count_resident_bytes(void)
{
    const size_t size = ID_TABLE_PAGE_SIZE * sizeof(struct id_table_entry);
    size_t page_size = pages_round_up(1), n = 0;

    for (uint32_t i = 0; i < ID_TABLE_N_PAGES; i++) {
        unsigned char pages[16] = { 0 };

        CU_ASSERT(!table.pages[i] || !mincore(table.pages[i], size, pages));
        for (size_t j = 0; j < size / page_size; j++) {
            n += pages[j] & 1 ? page_size : 0;
        }
    }
    return n;
}

/* Waves of QPs walk through the numbers, and one of every 100 waves leaves a
 * QP behind. */
static void
test_id_table_forgets_past_indexes(void)
{
    enum { WAVE = 1000, N_WAVES = 500, STAYS = 100 };
    static int object;

    id_table_init_sparse(&table);
    for (uint32_t wave = 0; wave < N_WAVES; wave++) {
        uint32_t first = 1 + wave * WAVE;

        for (uint32_t i = 0; i < WAVE; i++) {
            CU_ASSERT_FATAL(!id_table_add_at(&table, first + i, &object));
        }
        for (uint32_t i = !(wave % STAYS); i < WAVE; i++) {
            id_table_remove_at(&table, first + i);
        }
    }
    CU_ASSERT(count_resident_bytes()
              <= (ID_TABLE_N_EMPTY + N_WAVES / STAYS) * pages_round_up(1));
    for (uint32_t i = 0; i < N_WAVES * WAVE; i++) {
        CU_ASSERT_FATAL(id_table_lookup(&table, 1 + i)
                        == (i % (STAYS * WAVE) ? NULL : &object));
    }
    id_table_uninit(&table);
}

/* Keys of two origins in one table. */
static void
test_id_table_tells_of_use(void)
{
    static int a, b;
    uint32_t key;

    id_table_init(&table);
    CU_ASSERT_EQUAL(id_table_add(&table, &a, &key), 0);
    CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, key >> 8), &a);
    CU_ASSERT_FALSE(id_table_remove(&table, key >> 8));
    CU_ASSERT_PTR_NULL(id_table_use(&table, key >> 8));
    CU_ASSERT_PTR_NULL(id_table_use(&table, UINT32_MAX));
    CU_ASSERT_EQUAL(id_table_add_at(&table, key >> 8, &a), 0);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_PTR_EQUAL(id_table_use(&table, key >> 8), &a);
        CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, key >> 8), &a);
    }
    /* It was this one that was found, not the next. */
    CU_ASSERT_TRUE(id_table_replace(&table, key >> 8, &b));
    CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, key >> 8), &b);
    CU_ASSERT_FALSE(id_table_remove(&table, key >> 8));
    CU_ASSERT_FALSE(id_table_remove(&table, key >> 8));
    id_table_uninit(&table);
}

static void
test_id_table_add_key(void)
{
    static uint16_t objects[1000];
    uint32_t keys[1000];
    int given, other;
    id_table_init(&table);
    CU_ASSERT_EQUAL(id_table_add_key(&table, 0xff, &given), EINVAL);
    CU_ASSERT_EQUAL(id_table_add_key(&table, 5 << 8 | 9, &given), 0);
    CU_ASSERT_EQUAL(id_table_add_key(&table, 5 << 8 | 7, &other), EEXIST);
    for (int i = 0; i < 1000; i++) {
        CU_ASSERT_EQUAL(id_table_add(&table, &objects[i], &keys[i]), 0);
        CU_ASSERT_NOT_EQUAL(keys[i] >> 8, 5);
    }
    CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, 5), &given);
    for (int i = 0; i < 1000; i++) {
        id_table_remove(&table, keys[i] >> 8);
    }
    id_table_remove(&table, 5);
    /* Freed ones, taken out of turn and freed again, are queued once. */
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(id_table_add_key(&table, keys[500], &given), 0);
        id_table_remove(&table, keys[500] >> 8);
    }
    CU_ASSERT_EQUAL(table.n_free, 1001);
    CU_ASSERT_EQUAL(id_table_add_key(&table, keys[400], &given), 0);
    for (int i = 0; i < 900; i++) {
        uint32_t key;
        CU_ASSERT_EQUAL(id_table_add(&table, &objects[i], &key), 0);
        CU_ASSERT_NOT_EQUAL(key >> 8, keys[400] >> 8);
        CU_ASSERT(key >> 8 != 5 || (key & 255) == 10);
    }
    CU_ASSERT_PTR_EQUAL(id_table_lookup(&table, keys[400] >> 8), &given);
    id_table_uninit(&table);
}

struct element {
    int value;
    struct list node;
};

static void
test_list_order_and_removal(void)
{
    struct element e[4] = { { .value = 0 }, { .value = 1 }, { .value = 2 },
                            { .value = 3 } };
    struct list list;
    list_init(&list);
    CU_ASSERT(list_is_empty(&list));
    for (int i = 0; i < 4; i++) {
        list_init(&e[i].node);
        list_push_back(&list, &e[i].node);
    }
    list_remove(&e[1].node);
    list_remove(&e[1].node);            /* In no list: nothing happens. */
    CU_ASSERT(list_is_empty(&e[1].node));
    list_push_back(&list, &e[1].node);
    static const int want[] = { 0, 2, 3, 1 };
    int i = 0;
    for (struct list *n = list.next; n != &list; n = n->next) {
        CU_ASSERT_EQUAL(LIST_ELEMENT(n, struct element, node)->value,
                        want[i++]);
    }
    CU_ASSERT_EQUAL(i, 4);
    while (!list_is_empty(&list)) {
        list_remove(list.next);
    }
    CU_ASSERT(list_is_empty(&list));
}

static void
test_copy_small_every_size(void)
{
    uint8_t src[400], dst[400];
    for (size_t i = 0; i < sizeof src; i++) {
        src[i] = test_random();
    }
    for (size_t size = 0; size <= 300; size++) {
        for (size_t skew = 0; skew < 8; skew++) {
            memset(dst, 0xa6, sizeof dst);
            copy_small(dst + 16 + skew, src + skew, size);
            CU_ASSERT(!memcmp(dst + 16 + skew, src + skew, size));
            CU_ASSERT_EQUAL(dst[15 + skew], 0xa6);
            CU_ASSERT_EQUAL(dst[16 + skew + size], 0xa6);
        }
    }
}

/* Wherever source and destination lie in their pages. */
static void
test_copy_large_everywhere(void)
{
    enum { PAGE = 4096, SIZE = 3000 };
    static uint8_t src[2 * PAGE], dst[2 * PAGE];

    for (size_t i = 0; i < sizeof src; i++) {
        src[i] = i * 7 + i / 251;
    }
    for (size_t at = 0; at < 2 * PAGE - SIZE; at++) {
        size_t size = SIZE - at % 70;
        for (int to_reader = 0; to_reader < 2; to_reader++) {
            memset(dst, 0xaa, sizeof dst);
            (to_reader ? copy_to_reader : copy_large)(dst + at, src + 100,
                                                      size);
            CU_ASSERT_FALSE(memcmp(dst + at, src + 100, size));
            CU_ASSERT((!at || dst[at - 1] == 0xaa) && dst[at + size] == 0xaa);
        }
    }
}

static void
test_copy_tail_every_alignment(void)
{
    _Alignas(16) uint8_t dst[64];
    const uint8_t src[8] = { 1, 2, 3, 4, 5, 6, 7, 8 };
    for (size_t ofs = 8; ofs < 24; ofs++) {
        for (size_t size = 0; size <= 8; size++) {
            memset(dst, 0xa6, sizeof dst);
            copy_tail(dst + ofs, src, size);
            CU_ASSERT(!memcmp(dst + ofs, src, size));
            CU_ASSERT_EQUAL(dst[ofs - 1], 0xa6);
            CU_ASSERT_EQUAL(dst[ofs + size], 0xa6);
            size_t n = copy_tail_size(dst + ofs, size);
            /* One aligned store, as large as can be. */
            CU_ASSERT(n <= size && (n & (n - 1)) == 0 && (n || !size));
            CU_ASSERT(!n || (ofs + size - n) % n == 0);
            CU_ASSERT(n == 8 || !n || 2 * n > size
                      || (ofs + size) % (2 * n) != 0);
        }
    }
}

/* How long one that takes a lock again and again has it, and how often at most
 * while another waits N_WAITS times.  That takes some twenty, on a machine
 * that is busy some hundreds, and for who is not let by thousands. */
#define HOLD_NS (200 * CLOCK_NS_PER_US)
#define N_WAITS 10
#define MAX_HOLDS 1500

struct hog {
    struct spinlock lock;
    _Atomic uint32_t n;         /* Times that it had it. */
    _Atomic bool stop;
};

static void
pause_ns(uint64_t ns)
{
    uint64_t end_ns = clock_now_ns() + ns;

    while (clock_now_ns() < end_ns) {
        spin_pause();
    }
}

static void *
hog_main(void *hog_)
{
    struct hog *hog = hog_;

    while (!atomic_load(&hog->stop)) {
        if (spin_trylock(&hog->lock)) {
            pause_ns(HOLD_NS);
            atomic_fetch_add(&hog->n, 1);
            spin_unlock(&hog->lock);
        }
    }
    return NULL;
}

/* Who waits for a lock gets it, although another hardly ever lets go. */
static void
test_spinlock_is_left_to_waiters(void)
{
    struct hog hog = { .n = 0 };
    uint32_t n_holds = 0;
    pthread_t thread;

    spin_init(&hog.lock);
    CU_ASSERT_FATAL(!pthread_create(&thread, NULL, hog_main, &hog));
    for (int i = 0; i < N_WAITS && n_holds < MAX_HOLDS; i++) {
        uint32_t before = atomic_load(&hog.n);
        while (atomic_load(&hog.n) == before) {
            spin_pause();
        }
        pause_ns(HOLD_NS / 2);  /* It has it. */
        before = atomic_load(&hog.n);
        spin_lock(&hog.lock);
        n_holds += atomic_load(&hog.n) - before;
        spin_unlock(&hog.lock);
    }
    CU_ASSERT(n_holds < MAX_HOLDS);
    atomic_store(&hog.stop, true);
    CU_ASSERT(!pthread_join(thread, NULL));
}

/* Has padding after 'tag', and a union whose first member is the smaller. */
struct sparse {
    uint8_t tag;
    union {
        uint8_t small;
        uint64_t large[4];
    };
};

[[gnu::noinline]] static void
dirty_stack(void)
{
    volatile uint8_t bytes[512];
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = 0xff;
    }
}

[[gnu::noinline]] static int
count_set_bytes(const volatile void *object, size_t size)
{
    int n = 0;
    for (size_t i = 0; i < size; i++) {
        n += ((const volatile uint8_t *) object)[i] != 0;
    }
    return n;
}

[[gnu::noinline]] static void
check_initializers(uint8_t one)
{
    struct sparse named = { .tag = one, .small = one };
    CU_ASSERT_EQUAL(count_set_bytes(&named, sizeof named), 2);

    struct sparse assigned;
    memset(&assigned, 0xff, sizeof assigned);
    assigned = (struct sparse) { .tag = one, .large = { 0, 0, 0, one } };
    CU_ASSERT_EQUAL(count_set_bytes(&assigned, sizeof assigned), 2);

    union {
        uint8_t small;
        uint64_t large[4];
    } zero = { 0 };
    CU_ASSERT_EQUAL(count_set_bytes(&zero, sizeof zero), 0);
}

/* C does not promise this.  The compiler must, by configure's PV_ZEROING. */
static void
test_initializers_clear_unions_and_padding(void)
{
    dirty_stack();
    check_initializers(1);
}

void
test_add_base(void)
{
    CU_pSuite suite = CU_add_suite("base", NULL, NULL);
    CU_ADD_TEST(suite, test_id_table_keys_are_unique);
    CU_ADD_TEST(suite, test_id_table_generations);
    CU_ADD_TEST(suite, test_id_table_random_model);
    CU_ADD_TEST(suite, test_id_table_add_at);
    CU_ADD_TEST(suite, test_id_table_forgets_past_indexes);
    CU_ADD_TEST(suite, test_id_table_tells_of_use);
    CU_ADD_TEST(suite, test_id_table_add_key);
    CU_ADD_TEST(suite, test_list_order_and_removal);
    CU_ADD_TEST(suite, test_copy_small_every_size);
    CU_ADD_TEST(suite, test_copy_large_everywhere);
    CU_ADD_TEST(suite, test_copy_tail_every_alignment);
    CU_ADD_TEST(suite, test_spinlock_is_left_to_waiters);
    CU_ADD_TEST(suite, test_initializers_clear_unions_and_padding);
}
