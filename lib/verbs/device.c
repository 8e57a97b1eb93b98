/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/device.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/high-fd.h"
#include "base/syscalls.h"
#include "base/text.h"
#include "verbs/device-private.h"

/* Logs to stderr if PVRDMA_DEBUG is set in the environment: we live in other
 * people's processes. */
void
device_log(const struct device *device, const char *format, ...)
{
    static _Atomic int on = -1;

    if (atomic_load(&on) < 0) {
        atomic_store(&on, secure_getenv("PVRDMA_DEBUG") != NULL);
    }
    if (atomic_load(&on) > 0) {
        char raw[640];
        char line[sizeof raw];
        va_list args;
        int n = snprintf(raw, sizeof raw, "%.128s: ", device->attr.port);

        va_start(args, format);
        vsnprintf(raw + n, sizeof raw - n, format, args);
        va_end(args);
        text_escape(line, sizeof line, raw, TEXT_LINE);
        fprintf(stderr, "pvrdma: %s\n", line);
    }
}

/* Reports an asynchronous event to the front end. */
void
device_event(struct device *device, enum device_event event, void *object)
{
    if (device->ops && device->ops->event) {
        device->ops->event(device->aux, event, object);
    }
}

/* Wakes the background thread. */
void
device_kick(struct device *device)
{
    if (!atomic_exchange(&device->kicked, true)) {
        uint64_t one = 1;
        ssize_t n = sys_write(device->kick_fd, &one, sizeof one);
        (void) n;
    }
}

/* Lets the background thread know, with 'ptr', when 'fd' is readable.
 * Returns 0 or a positive errno. */
int
device_watch(struct device *device, int fd, void *ptr)
{
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = ptr };

    return !epoll_ctl(device->epoll_fd, EPOLL_CTL_ADD, fd, &event)
           || errno == EEXIST ? 0 : errno;
}

/* No longer.  Closing 'fd' is not enough: other processes have copies of it,
 * and as long as one is open its events would come, with a stale 'ptr'. */
void
device_unwatch(struct device *device, int fd)
{
    epoll_ctl(device->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
}

/* Something was sent to the agent: if the socket is full, the rest is for the
 * background thread. */
void
session_sent(struct device *device)
{
    if (attach_wants_write(&device->attach)) {
        device_kick(device);
    }
}

/* Asks that the agent's messages be read soon. */
void
device_want_control(struct device *device)
{
    atomic_store(&device->want_control, true);
    device_kick(device);
}

/* Talks with the agent.  The mutex is held. */
void
device_read_agent(struct device *device)
{
    atomic_store(&device->want_control, false);
    attach_run(&device->attach);
    atomic_fetch_add(&device->control_epoch, 1);
}

/* Reads the agent's messages, unless another thread is at it.  No lane is
 * held. */
void
device_run_control(struct device *device)
{
    if (!pthread_mutex_trylock(&device->mutex)) {
        int old;
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &old);
        device_read_agent(device);
        pthread_mutex_unlock(&device->mutex);
        pthread_setcancelstate(old, NULL);
    }
}

/* Waits until 'device''s condition is signalled, or it is 'end_ns'.  Returns
 * false if it is.  The mutex is held, and let go of meanwhile.  Nobody is
 * cancelled here, who would leave with it. */
bool
device_wait(struct device *device, uint64_t end_ns)
{
    const uint64_t second = 1000 * CLOCK_NS_PER_MS;
    const struct timespec end = { .tv_sec = end_ns / second,
                                  .tv_nsec = end_ns % second };

    int old;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &old);
    int error = pthread_cond_timedwait(&device->cond, &device->mutex, &end);
    pthread_setcancelstate(old, NULL);
    return !error;
}

void
device_set_handler(struct device *device, struct device_handler *handler)
{
    atomic_store(&device->handler, handler);
}

struct device_handler *
device_get_handler(const struct device *device)
{
    return atomic_load(&device->handler);
}

/* Returns when everyone who had a lane when it was called has released it.
 * The mutex is held. */
void
device_pass_lanes(struct device *device)
{
    for (size_t i = 0; i < device->n_lanes; i++) {
        spin_lock(&device->lanes[i]->lock);
        lane_reclaim(device->lanes[i], NULL);
        lane_forget_mrs(device->lanes[i]);
        ENGINES_CALL(device, device.lane_quiesce, device->lanes[i]);
        spin_unlock(&device->lanes[i]->lock);
    }
}

/* The same: nobody uses what was found under a lane any more, nor what a
 * transport was given to send.  The mutex is not held. */
void
device_quiesce(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    device_pass_lanes(device);
    ENGINES_CALL(device, device.quiesce, device);
    pthread_mutex_unlock(&device->mutex);
}

/* Lets 'device' receive 'rate' bytes a second (intake.h), or with 0 any. */
void
device_limit_intake(struct device *device, uint64_t rate)
{
    intake_set_rate(&device->intake, rate);
}

/* Counts a region of 'size' bytes, or one less. */
void
device_count_mr(struct device *device, uint64_t size, bool add)
{
    pthread_mutex_lock(&device->mutex);
    struct counters_head *counters = atomic_load(&device->counters);
    if (counters) {
        atomic_fetch_add(&counters->n_mrs, add ? 1 : -1);
        atomic_fetch_add(&counters->mr_bytes, add ? size : -size);
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Adds 'n_regions' to those that take direct copies.  The mutex is held. */
void
device_count_direct(struct device *device, int n_regions)
{
    struct counters_head *counters = atomic_load(&device->counters);

    if (counters) {
        atomic_fetch_add(&counters_memory(counters)->n_direct, n_regions);
    }
}

/* Counts a region that takes no direct copies, and 'why'.  Any lock may be
 * held. */
void
device_note_not_direct(struct device *device, enum counters_not_direct why)
{
    spin_lock(&device->refusals_lock);
    if (device->refusals_page) {
        atomic_fetch_add(
            &counters_memory(device->refusals_page)->n_not_direct[why], 1);
    }
    spin_unlock(&device->refusals_lock);
}

/* Shows in the counters page 'why' a region gets no events: see watch_start().
 * Any thread may call it, also the device's own. */
void
device_note_unwatched(struct device *device, int why)
{
    spin_lock(&device->refusals_lock);
    if (device->refusals_page) {
        atomic_store(&counters_memory(device->refusals_page)->unwatched, why);
    }
    spin_unlock(&device->refusals_lock);
}

/* Returns true if 'lane' has neither a channel nor a QP, and then makes it as
 * good as new.  The mutex is held. */
static bool
recycle_lane(struct device *device, struct lane *lane)
{
    spin_lock(&lane->lock);
    bool unused = lane->dead && !lane->map.n && !lane->channel;
    if (unused) {
        lane->unknown = false;
        lane->gone = (struct lane_gone) { .next = 0 };
        lane->stuck_ns = 0;
        lane->n_arriving = lane->n_told = 0;
        lane->spread.score = lane->spread.n_periods = 0;
        lane->spread.user = 0;
        volley_reset(&lane->volley);
        deferral_reset(&lane->deferral);
        lane->deferred_ns = 0;
        lane_forget_mrs(lane);
        ENGINES_CALL(device, device.lane_quiesce, lane);
    }
    spin_unlock(&lane->lock);
    return unused;
}

/* Moves unused lanes behind the others, where no loop visits them.  The mutex
 * is held. */
void
device_retire_lanes(struct device *device)
{
    for (size_t i = device->n_lanes; i > 1; i--) {
        struct lane *lane = device->lanes[i - 1];

        if (!lane->owner && recycle_lane(device, lane)) {
            device->lanes[i - 1] = device->lanes[--device->n_lanes];
            device->lanes[device->n_lanes] = lane;
            device->n_spare_lanes++;
        }
    }
}

/* Makes, or reuses, a lane without a transport.  The mutex is held.  Returns
 * 0 or ENOMEM. */
int
device_new_lane(struct device *device, struct lane **lanep)
{
    device_retire_lanes(device);
    if (device->n_spare_lanes) {
        struct lane *lane = *lanep = device->lanes[device->n_lanes++];

        device->n_spare_lanes--;
        spin_lock(&lane->lock);
        lane->dead = false;
        spin_unlock(&lane->lock);
        return 0;
    }

    if (device->n_lanes == device->allocated_lanes) {
        size_t n = device->allocated_lanes ? device->allocated_lanes * 2 : 8;
        struct lane **lanes = realloc(device->lanes, n * sizeof *lanes);
        if (!lanes) {
            return ENOMEM;
        }
        device->lanes = lanes;
        device->allocated_lanes = n;
    }
    struct lane *lane = aligned_alloc(64, (sizeof *lane + 63) / 64 * 64);
    if (!lane) {
        return ENOMEM;
    }
    int error = lane_init(lane, device);
    if (error) {
        free(lane);
        return error;
    }
    ENGINES_CALL(device, device.lane_init, lane);
    device->lanes[device->n_lanes++] = lane;
    *lanep = lane;
    return 0;
}

/* Copies the attributes of 'device', as the agent told them last, to
 * '*attr'. */
void
device_get_attr(struct device *device, struct device_attr *attr)
{
    if (!device_usable(device)) {
        *attr = device->attr;
        return;
    }
    pthread_mutex_lock(&device->mutex);
    *attr = device->attr;
    pthread_mutex_unlock(&device->mutex);
}

/* Asks for the MAC of the port that has 'gid'.  ops->neighbour gets the answer
 * if it is another port, which this one may reach.  Does not wait for the
 * agent: the question is dropped while that is away or behind.  Takes the
 * mutex, so not for callbacks. */
void
device_ask_neighbour(struct device *device, const uint8_t gid[16])
{
    if (device_usable(device)) {
        pthread_mutex_lock(&device->mutex);
        attach_ask_neighbour(&device->attach, gid);
        session_sent(device);
        pthread_mutex_unlock(&device->mutex);
    }
}

/* The same for a guest's 'question', and ops->disks. */
void
device_ask_disks(struct device *device, const struct disks_question *question)
{
    if (device_usable(device)) {
        pthread_mutex_lock(&device->mutex);
        attach_ask_disks(&device->attach, question);
        session_sent(device);
        pthread_mutex_unlock(&device->mutex);
    }
}

/* Tells the agent, and each later one, the VM's 'device_version' and its
 * latest 'problem': a sentence for the operator, of which 255 bytes count, or
 * NULL for none.  'flags' are those of VM_STATE.  Takes the mutex, so not
 * for callbacks. */
void
device_report_vm(struct device *device, uint32_t device_version,
                 uint8_t flags, const char *problem)
{
    if (device_usable(device)) {
        pthread_mutex_lock(&device->mutex);
        device->attach.vm_flags &= PORT_VM_CRASHED;
        device->attach.vm_flags |= flags;
        attach_report_vm(&device->attach, device_version, problem);
        session_sent(device);
        pthread_mutex_unlock(&device->mutex);
    }
}

/* Frees 'object', from malloc(), when no call on the front end's 'handle' is
 * in progress (base/hazard.h). */
void
device_free_late(struct device *device, void *object, const void *handle)
{
    hazard_retire(&device->retired, object, handle);
}

/* Frees what device_init() and the core left in 'device'. */
void
device_uninit(struct device *device)
{
    attach_uninit(&device->attach);
    for (size_t i = 0; i < device->n_lanes + device->n_spare_lanes; i++) {
        lane_uninit(device->lanes[i]);
        free(device->lanes[i]);
    }
    free(device->lanes);
    struct counters_head *counters = atomic_load(&device->counters);
    if (counters) {
        munmap(counters, device->counters_size);
    }
    stream_set_uninit(&device->streams);
    if (device->epoll_fd >= 0) {
        close(device->epoll_fd);
    }
    if (device->kick_fd >= 0) {
        close(device->kick_fd);
    }
    id_table_uninit(&device->keys);
    id_table_uninit(&device->qps);
    hazard_list_uninit(&device->retired);
    pthread_cond_destroy(&device->cond);
    pthread_mutex_destroy(&device->mutex);
}

/* Prepares the core's part of '*device', which is zeroed.  Returns 0 or a
 * positive errno; device_uninit() is needed in both cases. */
int
device_init(struct device *device, const struct engine *const engines[],
            const struct device_ops *ops, void *aux)
{
    pthread_condattr_t condattr;
    struct lane *limbo;

    device->ops = ops;
    device->aux = aux;
    device->engines = engines;
    device->epoll_fd = device->streams.epoll_fd = -1;
    device->attach.fd = -1;
    list_init(&device->attach.requests);
    list_init(&device->attach.output);
    pthread_mutex_init(&device->mutex, NULL);
    pthread_condattr_init(&condattr);
    pthread_condattr_setclock(&condattr, CLOCK_MONOTONIC);
    pthread_cond_init(&device->cond, &condattr);
    pthread_condattr_destroy(&condattr);
    list_init(&device->leases);
    for (size_t i = 0; i < N_LEASE_KINDS; i++) {
        list_init(&device->quotas[i].open);
    }
    list_init(&device->waiting);
    list_init(&device->qp_list);
    hazard_list_init(&device->retired);
    list_init(&device->answers);
    list_init(&device->channels);
    device->next_serial = N_LEASE_KINDS;
    spin_init(&device->refusals_lock);
    spin_init(&device->keys_lock);
    id_table_init(&device->keys);
    id_table_init_sparse(&device->qps);
    device->kick_fd = high_fd_move(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (device->kick_fd >= 0) {
        device->epoll_fd = high_fd_move(epoll_create1(EPOLL_CLOEXEC));
    }

    int error = device->epoll_fd < 0
                ? errno : stream_set_init(&device->streams, device->kick_fd);
    return error ? error : device_new_lane(device, &limbo);
}
