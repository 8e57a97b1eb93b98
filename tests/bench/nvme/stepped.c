/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Devices in this process whose pollers' rounds this thread does, in turn with
 * the guests.  The counts then depend on no scheduler, and the times are those
 * of pollers that never lack work. */

#include <errno.h>
#include <pthread.h>
#include <sched.h>

#include "base/clock.h"
#include "bench/nvme/load.h"
#include "endpoint/endpoint.h"
#include "frontend/vm/poller/pace.h"
#include "frontend/vm/vm-private.h"
#include "progress/progress.h"
#include "support/vm-host.h"
#include "verbs/device-private.h"

#define STALLED_NS (120 * CLOCK_NS_PER_S)

/* After which an idle guest has woken for an interrupt. */
#define WAKE_NS (5 * CLOCK_NS_PER_US)

static struct vm_host *hosts[N_SIDES];

/* Opens the device of 'side'.  Returns the guest's socket. */
int
stepped_open(enum side side, const char *port_dir)
{
    int fd = -1;

    must(vm_host_start(port_dir, DOORBELLS_AUTO, &hosts[side], &fd), port_dir);
    return fd;
}

/* Ends the devices' threads, and leaves the lanes as the progress thread does
 * beside a poller that spins. */
void
stepped_take_over(void)
{
    for (enum side side = 0; side < N_SIDES; side++) {
        struct vm_device *dev = vm_host_device(hosts[side]);

        poller_stop(&dev->poller);
        background_stop(dev->core);
        for (size_t i = 1; i < dev->core->n_lanes; i++) {
            atomic_store(&dev->core->lanes[i]->server, SERVER_POLLER);
            lane_stream_unlist(dev->core->lanes[i]);
        }
    }
}

/* Does a round of 'dev', and a tick unless 'tick_ns' is 0.  Returns true if a
 * message has come or a request was taken. */
static bool
step(struct vm_device *dev, uint64_t tick_ns)
{
    const struct device *core = dev->core;
    uint32_t n_heard = 0;

    for (size_t i = 1; i < core->n_lanes; i++) {
        struct lane *lane = core->lanes[i];

        n_heard -= lane->n_heard;
        if (!dev->poller.n_busy_cqs) {  /* The progress thread's part. */
            spin_lock(&lane->lock);
            lane_progress(lane, NULL);
            lane_unlock(lane);
        }
    }
    bool work = poller_run_round(&dev->poller, true);
    if (tick_ns) {
        poller_tick_cqs(&dev->poller, tick_ns, false);
    }
    for (size_t i = 1; i < core->n_lanes; i++) {
        n_heard += core->lanes[i]->n_heard;
    }
    return work || n_heard;
}

/* Finishes the I/Os.  The pollers' clock advances only while nothing moves.
 * Returns the nanoseconds that the devices took. */
uint64_t
stepped_run(void)
{
    static uint64_t tick_ns;
    uint64_t moved_ns = clock_now_ns(), spent_ns = 0;
    bool stalled = false;

    tick_ns = tick_ns ? tick_ns : moved_ns;
    while (!guests_are_done()) {
        bool moved = false;

        tick_ns += stalled ? PACE_MIN_PAUSE_NS : 0;
        for (enum side side = 0; side < N_SIDES; side++) {
            struct vm_device *dev = vm_host_device(hosts[side]);

            do {
                uint64_t start_ns = clock_now_ns();

                moved |= step(dev, stalled && !moved ? tick_ns : 0);
                spent_ns += clock_now_ns() - start_ns;
                moved_ns = moved ? start_ns : moved_ns;
                must(start_ns - moved_ns > STALLED_NS ? ETIMEDOUT : 0, "I/O");
            } while (guests_handle_notices(side));
        }
        stalled = !guests_run_disk() && !moved;
    }
    return spent_ns;
}

/* Each side with a processor of its own. */

static _Atomic bool pair_is_done;

/* Moves this thread to the 'index'th of the processors that it may use. */
static void
take_processor(int index)
{
    cpu_set_t allowed, one;

    CPU_ZERO(&one);
    must(sched_getaffinity(0, sizeof allowed, &allowed) ? errno : 0, "CPUs");
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET(cpu, &allowed) && !index--) {
            CPU_SET(cpu, &one);
            sched_setaffinity(0, sizeof one, &one);
        }
    }
}

/* Polls the device 'host_', and runs its guest in between. */
static void *
run_side(void *host_)
{
    enum side side = host_ == hosts[TARGET] ? TARGET : INITIATOR;
    uint64_t tick_ns = 0, wake_ns = 0, woken_ns = clock_now_ns();

    take_processor(side);
    while (side == TARGET ? !pair_is_done : !guests_are_done()) {
        uint64_t now_ns = clock_now_ns();

        tick_ns = now_ns - tick_ns >= PACE_MIN_PAUSE_NS ? now_ns : tick_ns;
        step(vm_host_device(host_), tick_ns == now_ns ? now_ns : 0);
        if (!wake_ns && guests_have_notice(side)) {
            wake_ns = now_ns + WAKE_NS;
        }
        if (wake_ns && clock_now_ns() >= wake_ns) {
            guests_handle_notices(side);
            woken_ns = now_ns;
            wake_ns = 0;
        }
        if (side == TARGET) {
            guests_run_disk();
        }
        must(now_ns - woken_ns > STALLED_NS ? ETIMEDOUT : 0, "I/O");
    }
    pair_is_done = true;
    return NULL;
}

/* Finishes the I/Os, as on a host with many processors. */
void
stepped_run_pair(void)
{
    pthread_t threads[N_SIDES];

    pair_is_done = false;
    for (enum side side = 0; side < N_SIDES; side++) {
        must(pthread_create(&threads[side], NULL, run_side, hosts[side]),
             "a thread");
    }
    for (enum side side = 0; side < N_SIDES; side++) {
        pthread_join(threads[side], NULL);
    }
}
