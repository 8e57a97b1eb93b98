/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef FRONTEND_LIBIBVERBS_FE_ERRNO_H
#define FRONTEND_LIBIBVERBS_FE_ERRNO_H 1

/* errno at the library's entry points.
 * ====================================
 *
 * A call that succeeds leaves errno as it was, because some bindings, such as
 * Go's, take a changed errno for a failure.  The library's own system calls
 * fail all the time without a verb failing.
 *
 * Each macro is a declaration that acts at the end of its block:
 *
 *     FE_VERB             restores errno, unless the block has called the real
 *                         library, fe_error(), fe_null() or fe_minus_one()
 *     FE_KEEP_ERRNO       restores it in any case
 *     FE_KEEP_ERRNO_FAST  the same without a call, for objects of a context
 *
 * Thread-safety: any thread. */

#include <errno.h>
#include <stdatomic.h>
#include <stddef.h>

/* True if the running verb's errno is for the program. */
extern thread_local bool fe_errno_counts
    __attribute__((tls_model("initial-exec"), visibility("hidden")));

/* From the thread pointer to errno, which is the same in each thread. */
extern _Atomic ptrdiff_t fe_errno_offset __attribute__((visibility("hidden")));

void fe_errno_init(void);

static inline int *
fe_errno_place(void)
{
    return (int *) (void *) ((char *) __builtin_thread_pointer()
                             + atomic_load_explicit(&fe_errno_offset,
                                                    memory_order_relaxed));
}

static inline void
fe_errno_restore(const int *saved)
{
    errno = *saved;
}

static inline void
fe_errno_restore_fast(const int *saved)
{
    *fe_errno_place() = *saved;
}

static inline void
fe_errno_end_verb(const int *saved)
{
    if (!fe_errno_counts) {
        errno = *saved;
    }
}

#define FE_SAVE_ERRNO(RESTORE, VALUE) \
    __attribute__((cleanup(RESTORE), unused)) const int fe_errno = (VALUE)
#define FE_VERB \
    FE_SAVE_ERRNO(fe_errno_end_verb, (fe_errno_counts = false, errno))
#define FE_KEEP_ERRNO FE_SAVE_ERRNO(fe_errno_restore, errno)
#define FE_KEEP_ERRNO_FAST \
    FE_SAVE_ERRNO(fe_errno_restore_fast, *fe_errno_place())

/* Sets errno for a function that returns an errno value. */
static inline int
fe_error(int error)
{
    if (error) {
        errno = error;
        fe_errno_counts = true;
    }
    return error;
}

/* Sets errno for a function that returns NULL. */
static inline void *
fe_null(int error)
{
    fe_error(error);
    return NULL;
}

/* Sets errno for a function that returns -1. */
static inline int
fe_minus_one(int error)
{
    fe_error(error);
    return -1;
}

#endif /* lib/frontend/libibverbs/fe-errno.h */
