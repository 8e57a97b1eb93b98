/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/thread-sched.h"

#include <sched.h>
#include <stdint.h>
#include <string.h>
#include <sys/resource.h>

#include "base/spinlock.h"

/* A set of processors for the largest configuration of Linux. */
struct cpus {
    cpu_set_t sets[8192 / CPU_SETSIZE];
};

/* The settings of the process when the library was loaded. */
static struct {
    struct cpus cpus;
    int policy;                 /* SCHED_OTHER or SCHED_IDLE. */
    int nice;
} initial;

/* Stores the processors of 'thread' in '*cpus'.  Returns false on failure. */
static bool
get_cpus(pthread_t thread, struct cpus *cpus)
{
    return !pthread_getaffinity_np(thread, sizeof *cpus, cpus->sets);
}

/* The kernel limits 'cpus' to the cpuset. */
static void
set_cpus(pthread_t thread, const struct cpus *cpus)
{
    pthread_setaffinity_np(thread, sizeof *cpus, cpus->sets);
}

static bool
set_policy(pthread_t thread, int policy, int priority)
{
    const struct sched_param param = { .sched_priority = priority };

    return !pthread_setschedparam(thread, policy, &param);
}

static void __attribute__((constructor))
note_initial_settings(void)
{
    int policy = sched_getscheduler(0) & ~SCHED_RESET_ON_FORK;

    get_cpus(pthread_self(), &initial.cpus);
    initial.nice = getpriority(PRIO_PROCESS, 0);

    /* SCHED_BATCH is not kept: its threads preempt nothing when they wake. */
    initial.policy = policy == SCHED_IDLE ? SCHED_IDLE : SCHED_OTHER;
}

/* Returns the calling thread's real-time priority, or 0 if it has none. */
static int
caller_priority(void)
{
    struct sched_param param;

    return sched_getparam(0, &param) ? 0 : param.sched_priority;
}

/* Lets 'thread' run on all processors of the cpuset, if it shares its only
 * one with the calling thread. */
static void
avoid_caller(pthread_t thread)
{
    struct cpus own;
    struct cpus cpus;

    if (!get_cpus(pthread_self(), &own) || !get_cpus(thread, &cpus)) {
        return;
    }
    CPU_OR_S(sizeof cpus, cpus.sets, cpus.sets, own.sets);
    if (CPU_COUNT_S(sizeof cpus, cpus.sets) == 1) {
        memset(&cpus, 0xff, sizeof cpus);
        set_cpus(thread, &cpus);
    }
}

/* Keeps 'thread' from starving behind the calling thread, if that has a
 * real-time priority.  Costs one system call if it has none. */
void
thread_sched_outrank_caller(pthread_t thread)
{
    int priority = caller_priority();
    struct sched_param param;
    int policy;

    if (priority && !pthread_getschedparam(thread, &policy, &param)
        && param.sched_priority <= priority
        && !set_policy(thread, SCHED_FIFO, priority + 1)) {
        avoid_caller(thread);
    }
}

/* Replaces the processors and the policy that 'thread' has just inherited from
 * the calling thread.  The creator does this because 'thread' may not get to
 * run before. */
void
thread_sched_detach(pthread_t thread)
{
    int policy = sched_getscheduler(0) & ~SCHED_RESET_ON_FORK;
    int priority = caller_priority();
    struct cpus cpus;

    if (get_cpus(thread, &cpus)) {
        CPU_OR_S(sizeof cpus, cpus.sets, cpus.sets, initial.cpus.sets);
        set_cpus(thread, &cpus);
    }
    if (priority) {
        /* Failing that, the inherited priority is the best there is. */
        thread_sched_outrank_caller(thread);
    } else if (policy != SCHED_OTHER) {
        set_policy(thread, initial.policy, 0);
    }
}

/* Lowers the calling thread's nice value to the initial one. */
void
thread_sched_reset_nice(void)
{
    if (getpriority(PRIO_PROCESS, 0) > initial.nice) {
        setpriority(PRIO_PROCESS, 0, initial.nice);
    }
}

/* Waits until the exiting thread 'tid' is gone, or for a second if a debugger
 * keeps it.  unshare() still counts it when pthread_join() returns. */
void
thread_sched_await_exit(pid_t tid)
{
    for (int i = 0; i < 10000 && !syscall(SYS_tgkill, getpid(), tid, 0); i++) {
        spin_nap();
    }
}

/* Asks for the shortest time slice, for the calling thread and its later ones.
 * Since Linux 6.12 such a thread preempts others when it wakes.  Its share of
 * the processor stays the same. */
void
thread_sched_shorten_slice(void)
{
    enum { SLICE_NS = 100000 };
    struct {                    /* The kernel's first struct sched_attr. */
        uint32_t size, policy;
        uint64_t flags;
        int32_t nice, priority;
        uint64_t runtime_ns, deadline_ns, period_ns;
    } attr = { 0 };

    if (!syscall(SYS_sched_getattr, 0, &attr, sizeof attr, 0)
        && attr.policy == SCHED_OTHER) {
        attr.runtime_ns = SLICE_NS;
        syscall(SYS_sched_setattr, 0, &attr, 0);
    }
}
