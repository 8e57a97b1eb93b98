/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_COPY_H
#define BASE_COPY_H 1

/* Copies for the data path.
 * =========================
 *
 * copy_once() reads memory that somebody else may change meanwhile;
 * copy_small() is for sizes where a call of memcpy() costs more than the copy;
 * copy_large() for payload;
 * copy_to_reader() for many bytes that another processor waits for;
 * copy_tail() is for memory on whose last byte somebody spins. */

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/cpu.h"
#include "base/spinlock.h"

/* Copies the 'size' bytes at 'src', which a peer may write at any time, to
 * private memory at 'dst'.  The compiler must not read 'src' again where the
 * caller uses 'dst'. */
static inline void
copy_once(void *dst, const void *src, size_t size)
{
    memcpy(dst, src, size);
    __asm__ volatile("" : : : "memory");
}

/* Copies 'size' bytes, best for up to 64. */
static PV_INLINE void
copy_small(void *dst_, const void *src_, size_t size)
{
    uint8_t *dst = dst_;
    const uint8_t *src = src_;

    if (size - 8 <= 8) {
        memcpy(dst, src, 8);
        memcpy(dst + size - 8, src + size - 8, 8);
    } else if (size > 16) {
        memcpy(dst, src, 16);
        if (size > 32) {
            memcpy(dst + 16, src + 16, 16);
            for (size_t i = 32; PV_UNLIKELY(size - i > 32); i += 32) {
                memcpy(dst + i, src + i, 32);
                __asm__ volatile("" : : : "memory");    /* No memcpy() call. */
            }
            memcpy(dst + size - 32, src + size - 32, 16);
        }
        memcpy(dst + size - 16, src + size - 16, 16);
    } else if (size >= 4) {
        uint32_t a, b;
        memcpy(&a, src, 4);
        memcpy(&b, src + size - 4, 4);
        memcpy(dst, &a, 4);
        memcpy(dst + size - 4, &b, 4);
    } else if (size) {
        dst[0] = src[0];
        dst[size / 2] = src[size / 2];
        dst[size - 1] = src[size - 1];
    }
}

/* For many bytes libraries let the processor copy ("rep movsb").  AMD's Zen 3
 * takes twenty times as long for it if the destination is this much ahead of
 * the source, modulo 4096.  That is no rare case: large pieces that malloc()
 * gives out begin 16 bytes behind a page's beginning, and ours with the page.
 * Others were not measured; ordinary copies cost them little. */
static inline bool
copy_is_slow(const void *dst, const void *src)
{
    return ((uintptr_t) dst - (uintptr_t) src - 1) % 4096 < 31;
}

/* Copies 'size' bytes by ordinary loads and stores.  Not inline: those who
 * call it have short messages to send, too. */
static __attribute__((noinline, unused)) void
copy_lines(uint8_t *dst, const uint8_t *src, size_t size)
{
    for (; size >= 64; size -= 64, dst += 64, src += 64) {
        memcpy(dst, src, 64);
        /* Lest the compiler make one call of memcpy() of it. */
        __asm__ volatile("" : : : "memory");
    }
    memcpy(dst, src, size);
}

/* Copies 'size' bytes of payload. */
static inline void
copy_large(void *dst, const void *src, size_t size)
{
    if (PV_UNLIKELY(copy_is_slow(dst, src))) {
        copy_lines(dst, src, size);
    } else {
        memcpy(dst, src, size);
    }
}

/* Copies 'size' bytes, many, to memory that another processor has just read,
 * and is about to read again.
 *
 * If the processor copies it need not fetch what it overwrites.  On AMD's that
 * is up to three times as fast as ordinary stores, which wait for each line to
 * come from the other one; on Intel's, ordinary stores are faster by a tenth.
 */
static inline void
copy_to_reader(void *dst, const void *src, size_t size)
{
    if (cpu_is_intel()) {
        copy_lines(dst, src, size);
    } else {
        copy_large(dst, src, size);
    }
}

/* Stores the last 'size' <= 8 bytes of a message, from private memory at
 * 'src', so that whoever sees the last byte of it sees all that was stored
 * before: as one store where they lie within an aligned word, else byte by
 * byte, ascending. */
static inline void
copy_tail(uint8_t *dst, const uint8_t *src, size_t size)
{
    atomic_thread_fence(memory_order_release);
    uintptr_t a = (uintptr_t) dst;
    if (size == 8 && !(a & 7)) {
        uint64_t v;
        memcpy(&v, src, 8);
        __atomic_store_n((uint64_t *) (void *) dst, v, __ATOMIC_RELEASE);
    } else if (size == 4 && !(a & 3)) {
        uint32_t v;
        memcpy(&v, src, 4);
        __atomic_store_n((uint32_t *) (void *) dst, v, __ATOMIC_RELEASE);
    } else if (size == 2 && !(a & 1)) {
        uint16_t v;
        memcpy(&v, src, 2);
        __atomic_store_n((uint16_t *) (void *) dst, v, __ATOMIC_RELEASE);
    } else {
        for (size_t i = 0; i < size; i++) {
            __atomic_store_n(&dst[i], src[i], __ATOMIC_RELEASE);
        }
    }
}

/* How many bytes at the end of a range of 'size' bytes at 'dst' copy_tail()
 * is to store: as many as one aligned store can take. */
static inline size_t
copy_tail_size(const uint8_t *dst, size_t size)
{
    uintptr_t end = (uintptr_t) dst + size;
    if (size >= 8 && !(end & 7)) {
        return 8;
    }
    return size >= 4 && !(end & 3) ? 4 : size >= 2 && !(end & 1) ? 2
           : size ? 1 : 0;
}

/* Fetches the cache line at 'p', which we are about to write, for us alone.
 * (Compilers make a prefetch for reading of __builtin_prefetch(p, 1), unless
 * they are told that all processors have the instruction; to those that do
 * not, it does nothing.) */
static inline void
prefetch_write(const void *p)
{
#if defined(__x86_64__) || defined(__i386__)
    __asm__ volatile("prefetchw %0" : : "m" (*(const char *) p));
#else
    __builtin_prefetch(p, 1);
#endif
}

#endif /* lib/base/copy.h */
