/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* lib/transport/memcpy.c alone, first with an honest peer, then with one that
 * writes what it likes, where it likes.  AddressSanitizer, or a fault, says
 * if it led us out of bounds. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "transport/ring.h"
#include "unit/test-core.h"
#include "wire/chan-shm.h"

#define PAGE ((size_t) getpagesize())

static struct chan_shm *shm;    /* The peer's own view. */
static struct transport_lane *lanes[2];
static uint8_t *buf;            /* Exactly CHAN_MAX_SEGMENT bytes. */
static uint8_t *vas[2];
static int shm_fd;

static int
set_up(void)
{
    int doorbell[2];

    shm_fd = memfd_create("test", MFD_CLOEXEC);
    buf = malloc(CHAN_MAX_SEGMENT);
    if (shm_fd < 0 || !buf || ftruncate(shm_fd, CHAN_SHM_SIZE)
        || socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, doorbell)) {
        return -1;
    }
    shm = mmap(NULL, CHAN_SHM_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED,
               shm_fd, 0);
    for (unsigned int i = 0; i < 2; i++) {
        /* A page that cannot be touched on each side. */
        uint8_t *p = mmap(NULL, CHAN_SHM_SIZE + 2 * PAGE, PROT_NONE,
                          MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        vas[i] = p + PAGE;
        if (memcpy_lane_open(shm_fd, CHAN_SHM_SIZE, i, 0, doorbell[i],
                             vas[i], &lanes[i])) {
            return -1;
        }
    }
    return shm == MAP_FAILED;
}

static int
tear_down(void)
{
    for (int i = 0; i < 2; i++) {
        lanes[i]->ops->close(lanes[i]);
        munmap(vas[i] - PAGE, CHAN_SHM_SIZE + 2 * PAGE);
    }
    munmap(shm, CHAN_SHM_SIZE);
    close(shm_fd);
    free(buf);
    return 0;
}

static int
send_to_1(unsigned int op, unsigned int flags, uint32_t size, uint32_t psn)
{
    struct chan_hdr hdr = { chan_w0(op, size, flags, 5),
                            chan_w1(psn, 0, 0) };
    uint8_t ext[CHAN_MAX_EXT];
    struct transport_iov iov[2] = { { buf, size / 3 },
                                    { buf + size / 3, size - size / 3 } };
    memset(ext, psn, sizeof ext);
    memset(buf, psn, size);
    return lanes[0]->ops->send(lanes[0], hdr, ext, chan_ext_size(op, flags),
                               iov, size ? 2 : 0, size);
}

/* This is the first test, so the message is in the first slot. */
static void
test_memcpy_end_of_pool(void)
{
    struct transport_rx rx;

    CU_ASSERT(!send_to_1(CHAN_OP_SEND, 3, 2048, 0));
    for (int over = 1; over >= 0; over--) {
        uint32_t start = CHAN_POOL_GRANULES - 2048 / CHAN_POOL_GRANULE + over;

        memcpy(shm->dir[0].ring[0].body, &start, sizeof start);
        CU_ASSERT(lanes[1]->ops->peek(lanes[1], &rx) == (over ? EPROTO : 0));
    }
    lanes[1]->ops->consume(lanes[1], &rx);
}

/* Random sizes, with what the ring and the pool have room for. */
static void
test_memcpy_honest_peer(void)
{
    static struct { uint32_t size, psn; } sent[CHAN_N_SLOTS];
    uint32_t head = 0, tail = 0, psn = 0, n_full = 0;
    uint8_t *out = malloc(CHAN_MAX_SEGMENT);

    for (int i = 0; i < 200000; i++) {
        if (test_random() % 5 < (i >> 12) % 4 + 1u) {
            uint32_t size = test_random()
                            % (test_random() % 20 ? 400 : CHAN_MAX_SEGMENT
                                                          + 1);
            int error = send_to_1(CHAN_OP_WRITE_IMM, CHAN_FIRST | CHAN_LAST,
                                  size, ++psn & CHAN_PSN_MASK);
            n_full += error == EAGAIN;
            if (!error) {
                sent[head % CHAN_N_SLOTS].size = size;
                sent[head++ % CHAN_N_SLOTS].psn = psn & CHAN_PSN_MASK;
            }
            continue;
        }
        struct transport_rx rx;
        int error = lanes[1]->ops->peek(lanes[1], &rx);
        CU_ASSERT_EQUAL(error, head == tail ? EAGAIN : 0);
        if (error) {
            lanes[1]->ops->flush(lanes[1]);
            continue;
        }
        uint32_t size = sent[tail % CHAN_N_SLOTS].size;
        uint32_t cut = size ? test_random() % (size + 1) : 0;
        uint8_t byte = sent[tail % CHAN_N_SLOTS].psn;
        CU_ASSERT_EQUAL(rx.length, size);
        CU_ASSERT_EQUAL(chan_psn(rx.hdr.w1), sent[tail % CHAN_N_SLOTS].psn);
        CU_ASSERT_EQUAL(rx.taken, 0);
        CU_ASSERT_EQUAL(lanes[1]->ops->copy(lanes[1], &rx, cut, out + cut,
                                            size - cut), size - cut);
        CU_ASSERT_EQUAL(lanes[1]->ops->copy(lanes[1], &rx, 0, out, cut),
                        cut);
        CU_ASSERT(!size || (out[0] == byte && !memcmp(out, out + 1,
                                                      size - 1)));
        CU_ASSERT(rx.ext[0] == byte && rx.ext[19] == byte);
        lanes[1]->ops->consume(lanes[1], &rx);
        tail++;
    }
    CU_ASSERT(n_full > 0);
    free(out);
}

/* Takes up to 'n' messages as the core would.  Returns false after EPROTO. */
static bool
take_hostile(int n)
{
    struct transport_rx rx;
    uint8_t *out = malloc(CHAN_MAX_SEGMENT);
    int error = 0;

    for (int i = 0; i < n && !error; i++) {
        error = lanes[1]->ops->peek(lanes[1], &rx);
        if (!error) {
            CU_ASSERT_FATAL(rx.length <= CHAN_MAX_SEGMENT);
            uint32_t cut = rx.length ? test_random() % (rx.length + 1) : 0;
            lanes[1]->ops->copy(lanes[1], &rx, 0, out, cut);
            lanes[1]->ops->copy(lanes[1], &rx, cut, out + cut,
                                rx.length - cut);
            lanes[1]->ops->consume(lanes[1], &rx);
        }
    }
    CU_ASSERT(!error || error == EAGAIN || error == EPROTO);
    lanes[1]->ops->flush(lanes[1]);
    free(out);
    return error != EPROTO;
}

static void
test_memcpy_garbage_in_ring(void)
{
    uint32_t n_proto = 0;
    for (int round = 0; round < 300; round++) {
        uint32_t *p = (uint32_t *) (void *) shm->dir[0].ring;
        for (size_t i = 0; i < sizeof shm->dir[0].ring / 4; i++) {
            p[i] = test_random();
        }
        for (int i = 0; i < 200; i++) {
            n_proto += !take_hostile(50);
            struct chan_slot *s = &shm->dir[0].ring[test_random()
                                                    % CHAN_N_SLOTS];
            atomic_store(&s->w0, (uint64_t) test_random() << 32
                                 | test_random());
        }
    }
    CU_ASSERT(n_proto > 0);
}

/* Headers that are nearly right, in every slot. */
static void
test_memcpy_hostile_headers(void)
{
    static const uint32_t lengths[] = { 0, 1, 28, 48, 251, 252, 253, 268, 272,
                                        273, 65535, 65536, 65537, 0xffffff };
    for (int round = 0; round < 3000; round++) {
        for (uint32_t i = 0; i < CHAN_N_SLOTS; i++) {
            struct chan_slot *s = &shm->dir[0].ring[i];
            uint32_t r = test_random();
            uint64_t w0 = chan_w0(r % 20, lengths[r / 32 % 14],
                                  r >> 16 & 15, 5);
            uint32_t ref[2] = { CHAN_POOL_GRANULES - r % 5
                                - lengths[r / 1024 % 14] / 64,
                                test_random() };
            memcpy(s->body + (r >> 20 & 1 ? 0 : chan_ext_size(r % 20,
                                                             r >> 16 & 15)),
                   ref, sizeof ref);
            atomic_store(&s->w0, w0 | (uint64_t) (r >> 31) << 63);
        }
        take_hostile(100);
    }
}

/* A consumer that says nonsense about how far it is hurts only itself. */
static void
test_memcpy_hostile_consumer(void)
{
    uint32_t n_sent = 0;
    for (int i = 0; i < 200000; i++) {
        atomic_store(&shm->dir[0].consumed, (uint64_t) test_random() << 32
                                            | test_random());
        atomic_store(&shm->dir[0].asleep, test_random());
        n_sent += !send_to_1(test_random() % 6, 3,
                             test_random() % (i % 10 ? 300
                                              : CHAN_MAX_SEGMENT + 1), i);
        lanes[0]->ops->pending(lanes[0]);
    }
    CU_ASSERT(n_sent > 0);
}

/* A consumer that says that it is ahead, or stands still, makes no room. */
static void
test_memcpy_full_pool(void)
{
    for (uint32_t i = 0; i < 3; i++) {
        uint32_t size = i < 2 ? CHAN_MAX_SEGMENT : 0, n = 0;
        uint32_t most = size ? CHAN_POOL_GRANULES * 64 / size : CHAN_N_SLOTS;

        CU_ASSERT_FATAL(!tear_down() && !set_up());
        atomic_store(&shm->dir[0].consumed, i * UINT64_C(0x1000000010000000));
        while (n <= most && !send_to_1(CHAN_OP_SEND, 3, size, n)) {
            n++;
        }
        CU_ASSERT(n && n <= most);
    }
}

static void
test_memcpy_refuses_wrong_size(void)
{
    struct transport_lane *lane;
    CU_ASSERT_EQUAL(memcpy_lane_open(shm_fd, CHAN_SHM_SIZE - 1, 0, 0, -1,
                                     vas[0], &lane), EINVAL);
    CU_ASSERT_EQUAL(memcpy_lane_open(shm_fd, 0, 0, 0, -1, vas[0], &lane),
                    EINVAL);
    CU_ASSERT_EQUAL(memcpy_lane_open(shm_fd, CHAN_SHM_SIZE, 2, 0, -1, vas[0],
                                     &lane), EINVAL);
    CU_ASSERT_PTR_NULL(lane);
}

/* The request before the ACK may be unconsumed, since it has had a doorbell.
 * That is usual if both ends share a processor. */
static void
test_memcpy_one_ack_spares_a_doorbell(void)
{
    _Atomic uint32_t *asleep = &shm->dir[0].asleep;

    *asleep = 2 | CHAN_ASLEEP_NO_ACKS;
    CU_ASSERT(!send_to_1(CHAN_OP_SEND, 3, 8, 0));
    CU_ASSERT_EQUAL(*asleep, 1 | CHAN_ASLEEP_NO_ACKS);

    lanes[0]->ack = TRANSPORT_ACK_ONE_IDLE;
    CU_ASSERT(!send_to_1(CHAN_OP_ACK, 3, 0, 0));
    CU_ASSERT_EQUAL(*asleep, 1 | CHAN_ASLEEP_NO_ACKS);
    CU_ASSERT(!send_to_1(CHAN_OP_ACK, 3, 0, 0));
    CU_ASSERT_EQUAL(*asleep, 0);
}

/* Sends ACKs of the kind 'ack' to a peer whose word is 'asleep'.  Returns how
 * many have had no doorbell. */
static unsigned int
count_spared(enum transport_ack ack, uint32_t asleep)
{
    unsigned int n = 0;

    CU_ASSERT_FATAL(!tear_down() && !set_up());
    shm->dir[0].asleep = asleep;
    lanes[0]->ack = ack;
    while (!send_to_1(CHAN_OP_ACK, 3, 0, 0) && shm->dir[0].asleep == asleep) {
        n++;
    }
    return n;
}

/* A doorbell comes long before the ring is full. */
static void
test_memcpy_many_acks_spare_a_doorbell(void)
{
    const uint32_t program = 2 | CHAN_ASLEEP_NO_ACKS;
    const uint32_t gateway = program | CHAN_ASLEEP_SIGNALS;

    CU_ASSERT_EQUAL(count_spared(TRANSPORT_ACK_IDLE, 2), 0);
    CU_ASSERT_EQUAL(count_spared(TRANSPORT_ACK_IDLE, program), 0);
    CU_ASSERT_EQUAL(count_spared(TRANSPORT_ACK_URGENT, gateway), 0);
    CU_ASSERT_EQUAL(shm->dir[0].asleep, gateway - 1);
    CU_ASSERT_EQUAL(count_spared(TRANSPORT_ACK_IDLE, gateway),
                    CHAN_N_SLOTS / 8);
    CU_ASSERT_EQUAL(count_spared(TRANSPORT_ACK_EARLY, 2), CHAN_N_SLOTS / 8);
}

static void
test_memcpy_messages_share_a_doorbell(void)
{
    CU_ASSERT_FATAL(!tear_down() && !set_up());

    _Atomic uint32_t *asleep = &shm->dir[0].asleep;
    *asleep = 2;
    ring_hold_bell(lanes[0]->ring);
    CU_ASSERT(!send_to_1(CHAN_OP_SEND, 3, 8192, 0));
    CU_ASSERT(!send_to_1(CHAN_OP_SEND, 3, 16, 0));
    CU_ASSERT_EQUAL(*asleep, 2);
    ring_release_bell(lanes[0]->ring);
    CU_ASSERT_EQUAL(*asleep, 1);

    /* Much data rings at once. */
    ring_hold_bell(lanes[0]->ring);
    for (int i = 0; i < 5; i++) {
        CU_ASSERT_EQUAL(*asleep, 1);
        CU_ASSERT(!send_to_1(CHAN_OP_SEND, 3, 8192, 0));
    }
    CU_ASSERT_EQUAL(*asleep, 0);
}

void
test_add_memcpy(void)
{
    CU_pSuite suite = CU_add_suite("memcpy-doorbells", set_up, tear_down);
    CU_ADD_TEST(suite, test_memcpy_one_ack_spares_a_doorbell);
    CU_ADD_TEST(suite, test_memcpy_many_acks_spare_a_doorbell);
    CU_ADD_TEST(suite, test_memcpy_messages_share_a_doorbell);

    suite = CU_add_suite("memcpy", set_up, tear_down);
    CU_ADD_TEST(suite, test_memcpy_refuses_wrong_size);
    CU_ADD_TEST(suite, test_memcpy_end_of_pool);
    CU_ADD_TEST(suite, test_memcpy_honest_peer);
    CU_ADD_TEST(suite, test_memcpy_garbage_in_ring);
    CU_ADD_TEST(suite, test_memcpy_hostile_headers);
    CU_ADD_TEST(suite, test_memcpy_hostile_consumer);
    CU_ADD_TEST(suite, test_memcpy_full_pool);
}
