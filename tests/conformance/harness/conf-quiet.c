/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Shows that nothing completes.
 *
 * On a busy machine a time can pass in which the thread that would cause the
 * completion never runs.  So each other thread of the process, which has the
 * agent, the devices and the progress threads, must also get some turns. */

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "conformance/harness/conf.h"

#define N_TURNS 5               /* A request and its answer change threads. */
#define TURN_NS 100000          /* Processor time that counts as one turn. */
#define PAUSE_US 50

static bool
is_runnable(pid_t tid)
{
    char text[128];

    snprintf(text, sizeof text, "/proc/self/task/%d/stat", tid);
    FILE *file = fopen(text, "re");
    if (!file) {
        return false;
    }
    const char *state = fgets(text, sizeof text, file) ? strrchr(text, ')')
                                                       : NULL;
    fclose(file);
    return state && !strncmp(state, ") R", 3);
}

/* Returns the processor time of thread 'tid', or 0 if it has ended.  Linux
 * derives the number of a thread's clock from the thread's. */
static uint64_t
cpu_ns(pid_t tid)
{
    struct timespec used = { 0 };

    clock_gettime((clockid_t) (~(unsigned int) tid << 3 | 6), &used);
    return used.tv_sec * 1000 * CLOCK_NS_PER_MS + used.tv_nsec;
}

/* Waits until each other thread sleeps or has run for TURN_NS. */
static void
give_turns(void)
{
    DIR *tasks = opendir("/proc/self/task");

    if (!tasks) {               /* A case has taken all descriptors. */
        return;
    }
    for (const struct dirent *task; (task = readdir(tasks)); ) {
        pid_t tid = (pid_t) strtol(task->d_name, NULL, 10);

        if (tid && tid != gettid()) {
            uint64_t goal_ns = cpu_ns(tid) + TURN_NS;

            CONF_WHILE (conf_ms(2000),
                        is_runnable(tid) && cpu_ns(tid) < goal_ns) {
                usleep(PAUSE_US);
            }
        }
    }
    closedir(tasks);
}

/* Returns whether nothing completes at 'ep' for at least 'for_ms'.  A time of
 * less than N_TURNS ms is a mere pause, and gets fewer turns. */
bool
conf_quiet(struct conf_ep *ep, uint64_t for_ms)
{
    uint64_t end_ns = clock_now_ns() + for_ms * CLOCK_NS_PER_MS;

    for (uint64_t i = 0; ep->head == ep->tail; i++) {
        if (i < N_TURNS && i < for_ms) {
            give_turns();
        } else if (clock_now_ns() >= end_ns) {
            return true;
        }
        conf_pump();
        usleep(PAUSE_US);
    }
    return false;
}
