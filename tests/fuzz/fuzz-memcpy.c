/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Ring and pool of the memcpy path, with a peer that writes any word of them
 * at any time: nothing may be read or written outside the channel's memory
 * and the buffers that were given. */

#include "fuzz/fuzz.h"

#include <errno.h>
#include <stdbool.h>
#include <sys/eventfd.h>
#include <sys/mman.h>

#include "transport/transport-provider.h"
#include "wire/chan-shm.h"

#define GUARD 65536             /* Not mapped, before and after. */

static uint8_t *va;
static uint8_t source[2 * CHAN_MAX_SEGMENT];

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    uint8_t *p = mmap(NULL, CHAN_SHM_SIZE + 2 * GUARD, PROT_NONE,
                      MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    FUZZ_CHECK(p != MAP_FAILED);
    va = p + GUARD;
    return 0;
}

static void
put(uint8_t *p, uint64_t word)
{
    memcpy(p, &word, sizeof word);
}

/* A message where 't' looks next: header and body as they come. */
static void
put_message(struct transport_lane *t, struct fuzz_input *in)
{
    uint8_t *slot = (uint8_t *) (t->next & ~(uintptr_t) 1);
    uint64_t phase = (uint64_t) (t->next & 1) << 63;
    uint8_t how = fuzz_u8(in);
    uint64_t w0 = (uint64_t) fuzz_u8(in) << 56
                  | (uint64_t) fuzz_u32(in) << 24;

    if (how & 1) {              /* A length that is rather small. */
        w0 &= ~(UINT64_C(0xfffc00) << 32);
    }
    for (unsigned int i = 1; i <= how % 8u; i++) {
        put(slot + 8 * i, fuzz_u64(in));
    }
    put(slot, (w0 & ~(UINT64_C(1) << 63)) | phase);
}

/* Takes the next message, if there is one, copies its payload as 'in' says,
 * and consumes it. */
static bool
take_message(struct transport_lane *t, struct fuzz_input *in)
{
    uint8_t how = fuzz_u8(in);
    struct transport_rx rx = { .taken = 0 };
    int error = t->ops->peek(t, &rx);

    FUZZ_CHECK(!error || error == EAGAIN || error == EPROTO);
    if (error) {
        return error == EAGAIN;
    }
    FUZZ_CHECK(rx.length <= CHAN_MAX_SEGMENT);
    for (uint32_t done = 0; done < rx.length; ) {
        uint32_t left = rx.length - done;
        uint32_t n = how & 1 ? 1 + fuzz_u32(in) % left : left;
        uint8_t *dst = malloc(n);
        FUZZ_CHECK(dst);
        FUZZ_CHECK(t->ops->copy(t, &rx, done, dst, n) == n);
        free(dst);
        done += n;
        if (how & 2) {
            break;
        }
    }
    if (rx.length && rx.length <= TRANSPORT_WHOLE) {
        uint32_t ofs = fuzz_u32(in) % rx.length;
        uint8_t last[8];
        uint32_t n = rx.length - ofs < 8 ? rx.length - ofs : 8;
        FUZZ_CHECK(t->ops->copy(t, &rx, ofs, last, n) == n);
    }
    if (!(how & 4)) {
        t->ops->consume(t, &rx);
    }
    return true;
}

static void
send_message(struct transport_lane *t, struct fuzz_input *in)
{
    uint8_t how = fuzz_u8(in);
    uint32_t length = fuzz_u32(in) % (how & 1 ? 300 : CHAN_MAX_SEGMENT + 1);
    uint8_t ext[CHAN_MAX_EXT] = { 1, 2, 3 };
    struct transport_iov iov[4] = { { source, 0 } };
    unsigned int n_iov = 1 + how / 2 % 4;
    struct chan_hdr hdr = { chan_w0(CHAN_OP_SEND, length, 3, 7), 8 };

    for (unsigned int i = 0; i < n_iov; i++) {
        iov[i].base = source + i;
        iov[i].size = i == n_iov - 1 ? length - length / 5 * i : length / 5;
    }
    int error = t->ops->send(t, hdr, ext, how / 8 % (CHAN_MAX_EXT + 1), iov,
                             length ? n_iov : 0, length);
    FUZZ_CHECK(!error || error == EAGAIN);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    struct transport_lane *t;
    int bell = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    bool ok = true;

    uint8_t kind = fuzz_u8(&in);
    size_t shm_size = kind & 2 ? CHAN_SMALL_SHM_SIZE : CHAN_SHM_SIZE;

    FUZZ_CHECK(!mprotect(va, CHAN_SHM_SIZE, PROT_NONE)
               && !memcpy_lane_open(-1, shm_size, kind & 1, MEMCPY_LOCAL, bell,
                                    va, &t));
    while (in.left && ok) {
        switch (fuzz_u8(&in) % 8) {
        case 0:
            put(va + fuzz_u32(&in) % (shm_size / 8) * 8, fuzz_u64(&in));
            break;
        case 1: {
            struct chan_dir *dir
                = (void *) (va + (fuzz_u8(&in) & 1) * shm_size / 2);
            atomic_store(&dir->consumed, fuzz_u64(&in));
            atomic_store(&dir->asleep, fuzz_u32(&in));
            break;
        }
        case 2: case 3:
            put_message(t, &in);
            break;
        case 4: case 5:
            ok = take_message(t, &in);
            break;
        case 6:
            send_message(t, &in);
            break;
        default:
            t->ops->flush(t);
            t->ops->pending(t);
            t->ops->set_asleep(t, fuzz_u8(&in) & 1);
            break;
        }
    }
    t->ops->close(t);
    return 0;
}
