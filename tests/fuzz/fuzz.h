/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FUZZ_FUZZ_H
#define FUZZ_FUZZ_H 1

/* What the fuzzers share.
 * =======================
 *
 * Each fuzzer is one file with LLVMFuzzerTestOneInput(), which libFuzzer calls
 * with inputs of its own making.  Most read an input as a program for a small
 * machine: an operation, its operands, the next one.  Where it ends, zeros
 * follow.  FUZZ_CHECK() is for what a sanitizer does not see. */

#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define FUZZ_CHECK(CONDITION)                                           \
    do {                                                                \
        if (!(CONDITION)) {                                             \
            fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__,          \
                    #CONDITION);                                        \
            abort();                                                    \
        }                                                               \
    } while (0)

/* Declares real_NAME() and wrap_NAME() for the linker's --wrap=NAME. */
#define FUZZ_WRAP(NAME)                                                 \
    __typeof__(NAME) real_##NAME __asm__("__real_" #NAME),              \
                     wrap_##NAME __asm__("__wrap_" #NAME)

struct fuzz_input {
    const uint8_t *p;
    size_t left;
};

/* Takes up to 'size' bytes off the input, and zeros for what is missing. */
static inline void
fuzz_bytes(struct fuzz_input *in, void *dst, size_t size)
{
    size_t n = size < in->left ? size : in->left;

    memset(dst, 0, size);
    if (n) {
        memcpy(dst, in->p, n);
        in->p += n;
        in->left -= n;
    }
}

static inline uint8_t
fuzz_u8(struct fuzz_input *in)
{
    uint8_t x;
    fuzz_bytes(in, &x, sizeof x);
    return x;
}

static inline uint16_t
fuzz_u16(struct fuzz_input *in)
{
    uint16_t x;
    fuzz_bytes(in, &x, sizeof x);
    return x;
}

/* Returns a small number, or one beside a power of two. */
static inline uint32_t
fuzz_edge(struct fuzz_input *in)
{
    uint8_t x = fuzz_u8(in);

    return x < 124 ? x % 8 : (UINT64_C(1) << (x - 124) / 4) + x % 4 - 2;
}

static inline uint32_t
fuzz_u32(struct fuzz_input *in)
{
    uint32_t x;
    fuzz_bytes(in, &x, sizeof x);
    return x;
}

static inline uint64_t
fuzz_u64(struct fuzz_input *in)
{
    uint64_t x;
    fuzz_bytes(in, &x, sizeof x);
    return x;
}

/* Overwrites up to 3 bytes of the 'size' at 'p'. */
static inline void
fuzz_damage(struct fuzz_input *in, void *p, size_t size)
{
    for (int n = fuzz_u8(in) % 4; n > 0; n--) {
        size_t at = fuzz_u8(in) % size;

        ((uint8_t *) p)[at] = fuzz_u8(in);
    }
}

/* Returns a bit for each descriptor that is open, of the lowest ones. */
static inline uint64_t
fuzz_open_fds(void)
{
    uint64_t bits = 0;

    for (int fd = 0; fd < 64; fd++) {
        bits |= (uint64_t) (fcntl(fd, F_GETFD) >= 0) << fd;
    }
    return bits;
}

/* Are no others open than 'before'?  libFuzzer has a thread that opens a file
 * now and then, for a moment. */
static inline bool
fuzz_fds_are(uint64_t before)
{
    for (int i = 0; i < 1000; i++) {
        if (!(fuzz_open_fds() & ~before)) {
            return true;
        }
        usleep(1000);
    }
    return false;
}

#endif /* tests/fuzz/fuzz.h */
