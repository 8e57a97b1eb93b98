/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Devices in this process whose pollers' rounds this thread does, in turn with
 * the guests.  The counts then depend on no scheduler, and the times are those
 * of pollers that never lack work. */

#include <errno.h>

#include "base/clock.h"
#include "bench/nvme/load.h"
#include "endpoint/endpoint.h"
#include "frontend/vm/poller/pace.h"
#include "frontend/vm/vm-private.h"
#include "progress/progress.h"
#include "support/vm-host.h"
#include "verbs/device-private.h"

#define STALLED_NS (120 * CLOCK_NS_PER_S)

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
        poller_tick_cqs(&dev->poller, tick_ns);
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
        stalled = !moved;
    }
    return spent_ns;
}
