/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_SPINLOCK_H
#define BASE_SPINLOCK_H 1

/* A small spin lock.
 * ==================
 *
 * For sections of at most some microseconds, on the data path, where most
 * callers only try.  Waiters back off to the scheduler: with more threads
 * than cores the owner may be waiting for ours.  Who yields may be chosen
 * again at once, as long as he had less of the processor than the owner; so
 * after some time waiters sleep.
 *
 * Some have a lock nearly all the time, and take it again at once when they
 * gave it up: who sleeps would hardly ever find it free.  So those who only
 * try leave it to him, but not for ever: he may never get the processor.
 *
 * Annotated for clang's thread-safety analysis. */

#include <errno.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#if defined(__clang__) && !defined(__cplusplus)
#define PV_LOCKABLE __attribute__((capability("mutex")))
#define PV_ACQUIRES(...) __attribute__((acquire_capability(__VA_ARGS__)))
#define PV_TRY(...) __attribute__((try_acquire_capability(true, __VA_ARGS__)))
#define PV_RELEASES(...) __attribute__((release_capability(__VA_ARGS__)))
#define PV_REQUIRES(...) __attribute__((requires_capability(__VA_ARGS__)))
#define PV_GUARDED_BY(X) __attribute__((guarded_by(X)))
#define PV_NO_ANALYSIS __attribute__((no_thread_safety_analysis))
#else
#define PV_LOCKABLE
#define PV_ACQUIRES(...)
#define PV_TRY(...)
#define PV_RELEASES(...)
#define PV_REQUIRES(...)
#define PV_GUARDED_BY(X)
#define PV_NO_ANALYSIS
#endif

/* What such a function calls in its own file becomes a part of it. */
#define PV_FLATTEN __attribute__((flatten))

/* For the steps of a message, and for the rare cases that must not use up
 * their registers. */
#define PV_INLINE inline __attribute__((always_inline))
#define PV_NOINLINE __attribute__((noinline))

#define PV_LIKELY(X) __builtin_expect(!!(X), 1)
#define PV_UNLIKELY(X) __builtin_expect(!!(X), 0)

struct PV_LOCKABLE spinlock {
    _Atomic bool taken;
    _Atomic uint16_t n_asleep;  /* Who wait for it, and sleep meanwhile. */
    _Atomic uint32_t n_left;    /* Times that it was left to them. */
};

/* Times that a lock is left to who sleeps before somebody else has it all the
 * same: some milliseconds or less. */
#define SPIN_LEAVE 65536

/* Tells the processor that we spin. */
static inline void
spin_pause(void)
{
#if defined(__x86_64__) || defined(__i386__)
    __builtin_ia32_pause();
#elif defined(__aarch64__)
    __asm__ volatile("yield");
#endif
}

/* Adds one to '*word', which others may read at any time, and, losing a count,
 * write. */
static inline void
count_loosely(_Atomic uint32_t *word)
{
#if defined(__x86_64__)
    __asm__("incl %0" : "+m"(*word) : : "cc");
#else
    atomic_store_explicit(
        word, atomic_load_explicit(word, memory_order_relaxed) + 1,
        memory_order_relaxed);
#endif
}

static inline void
spin_init(struct spinlock *lock)
{
    atomic_init(&lock->taken, false);
    atomic_init(&lock->n_asleep, 0);
    atomic_init(&lock->n_left, 0);
}

/* Returns true if 'lock' is now the caller's, who expects that it is free:
 * what others hold it does not leave alone. */
static inline bool
spin_take(struct spinlock *lock) PV_TRY(lock) PV_NO_ANALYSIS
{
    /* Acquire: pairs with the release in spin_unlock(). */
    return !atomic_exchange_explicit(&lock->taken, true,
                                     memory_order_acquire);
}

/* Has anybody 'lock' just now? */
static inline bool
spin_is_taken(const struct spinlock *lock)
{
    return atomic_load_explicit(&lock->taken, memory_order_relaxed);
}

/* Should who tries to take 'lock' leave it to others? */
static inline bool
spin_is_awaited(struct spinlock *lock)
{
    if (PV_LIKELY(!atomic_load_explicit(&lock->n_asleep,
                                        memory_order_relaxed))) {
        return false;
    }
    count_loosely(&lock->n_left);
    return atomic_load_explicit(&lock->n_left, memory_order_relaxed)
           % SPIN_LEAVE;
}

/* Returns true if 'lock' is now the caller's. */
static inline bool
spin_trylock(struct spinlock *lock) PV_TRY(lock) PV_NO_ANALYSIS
{
    return !spin_is_taken(lock) && !spin_is_awaited(lock) && spin_take(lock);
}

/* Waits for 'lock' as long as that takes no sleep: some ten microseconds.
 * Returns true if it is now the caller's. */
static inline bool
spin_wait(struct spinlock *lock) PV_TRY(lock) PV_NO_ANALYSIS
{
    for (unsigned int i = 1;; i++) {
        if (!spin_is_taken(lock) && spin_take(lock)) {
            return true;
        } else if (i % 128) {
            spin_pause();
        } else if (i < 8 * 128) {
            sched_yield();
        } else {
            return false;
        }
    }
}

/* Sleeps for a moment.  Unlike sched_yield(), this lets a thread of a lower
 * real-time priority run. */
static inline void
spin_nap(void)
{
    int saved_errno = errno;

    /* Not by the C library's call, in which a thread can be cancelled. */
    syscall(SYS_nanosleep, &(struct timespec) { .tv_nsec = 20000 }, NULL);
    errno = saved_errno;
}

/* Waits in the 'round'th round, from 1, of a loop that waits for another
 * thread: spins at first, then yields, then sleeps. */
static inline void
spin_back_off(unsigned int round)
{
    if (round % 128) {
        spin_pause();
    } else if (round < 8 * 128) {
        sched_yield();
    } else {
        spin_nap();
    }
}

static PV_NOINLINE __attribute__((cold, unused)) void
spin_lock_slow(struct spinlock *lock) PV_ACQUIRES(lock) PV_NO_ANALYSIS
{
    if (PV_LIKELY(spin_wait(lock))) {
        return;
    }
    /* From now on those who only try leave it to us. */
    atomic_fetch_add(&lock->n_asleep, 1);
    do {
        spin_nap();
    } while (!spin_wait(lock));
    atomic_fetch_sub(&lock->n_asleep, 1);
}

static inline void
spin_lock(struct spinlock *lock) PV_ACQUIRES(lock) PV_NO_ANALYSIS
{
    if (PV_UNLIKELY(!spin_take(lock))) {
        spin_lock_slow(lock);
    }
}

static inline void
spin_unlock(struct spinlock *lock) PV_RELEASES(lock) PV_NO_ANALYSIS
{
    atomic_store_explicit(&lock->taken, false, memory_order_release);
}

#endif /* lib/base/spinlock.h */
