/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The background thread.
 *
 * It serves lanes that nobody polls, rings peers that sleep over what we
 * sent, runs timers, listens to the agent, and notices when a peer dies.
 * Polled lanes it leaves alone, but looks every tick whether they still are.
 * When there is nothing to do it sleeps without a time-out; before that it
 * asks every peer to ring (the 'asleep' flag), looks at the rings once more,
 * naps one tick and looks again: see "sleeping" in
 * Documentation/topics/progress.rst for why this order needs no fence in the
 * peer's way of sending.
 *
 * What it does with lanes is in background-lanes.c. */

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread-sched.h"
#include "base/tools.h"
#include "endpoint/cm.h"
#include "endpoint/endpoint.h"
#include "hca/shadow.h"
#include "hca/transport/hca-transport.h"
#include "path/qp-goal.h"
#include "path/qp-move.h"
#include "path/spread.h"
#include "progress/blockage.h"
#include "progress/progress.h"
#include "ud/ud.h"
#include "verbs/cq.h"
#include "verbs/failure.h"
#include "verbs/qp.h"
#include "verbs/qp-private.h"

#define RECONNECT_NS (100 * CLOCK_NS_PER_MS)

/* Between two looks at what QPs wait for. */
#define ASK_MS 5

/* Tries to connect that find no port's socket, after which the port counts as
 * removed: an agent that restarts leaves it, but for a moment. */
#define MAX_ABSENT 20

/* The thread's own state. */
struct background {
    struct watched_lanes watched;
    uint32_t n_received;        /* The agent's packets at the last look. */
    bool had_timers;            /* Others than the lanes', in the sleep. */
    uint64_t retry_ns;          /* When to try again. */
    uint32_t n_absent;          /* Tries in a row that found no port. */
    uint64_t ask_ns;            /* When to look what QPs wait for,
                                 * at the earliest. */
};

/* Takes what lies in the doorbell of 'channel', as much as it takes to be
 * heard again: a peer could fill it as fast as we empty it.  Returns false if
 * the peer has closed it: it ended its side of the channel. */
static bool
drain_doorbell(struct channel *channel)
{
    char buf[4096];
    ssize_t n = recv(channel->doorbell, buf, sizeof buf, MSG_DONTWAIT);

    if (!n || (n < 0 && errno != EAGAIN && errno != EINTR)) {
        return false;
    }
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        if (channel->lanes[i]) {
            channel->lanes[i]->guarded = false;
            channel->lanes[i]->rung = true;
        }
    }
    return true;
}

/* Handles an event of the doorbell or of a stream of 'channel'. */
static void
handle_channel_event(struct device *device, struct watched_lanes *watched,
                     struct channel *channel)
{
    if (channel->doorbell >= 0 && !drain_doorbell(channel)) {
        device_log(device, "channel %u: peer hung up", (unsigned) channel->id);
        channel_hang_up(device, channel);
    } else if (channel->stream) {
        channel_stream_event(channel);
    }
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        if (channel->lanes[i]) {
            background_wake_lane(watched, channel->lanes[i]);
        }
    }
}

/* Handles epoll's 'events'; the mutex is held. */
static void
handle_events(struct device *device, struct watched_lanes *watched,
              const struct epoll_event *events, int n)
{
    for (int i = 0; i < n; i++) {
        void *ptr = events[i].data.ptr;
        if (ptr == &device->kick_fd) {
            uint64_t count;
            ssize_t m = read(device->kick_fd, &count, sizeof count);
            (void) m;
            atomic_store(&device->kicked, false);
            for (size_t j = 1; j < device->n_lanes; j++) {
                device->lanes[j]->rung = true;
                /* Who kicks may have been rung instead of us: await.c. */
                device->lanes[j]->guarded = false;
            }
        } else if (ptr != &device->attach && !shadow_is_link(device, ptr)
                   && !hca_transport_handle_event(ptr)) {
            struct channel *channel = ptr;
            if (channel->is_hca) {
                shadow_channel_event(channel);
            } else {
                handle_channel_event(device, watched, channel);
                continue;
            }
        }
        watched->is_stale = true;       /* Any lane may have work. */
    }
    channel_reap(device);
}

/* Connects to the agent's successor when it is time. */
static void
reconnect(struct device *device, struct background *bg, uint64_t now)
{
    if (device->attach.state == ATTACH_DOWN && now >= bg->retry_ns) {
        channel_close_hung_up(device);
        int error = attach_connect(&device->attach);
        if (!error
            && device_watch(device, device->attach.fd, &device->attach)) {
            /* The next round reads that as the agent's end. */
            shutdown(device->attach.fd, SHUT_RDWR);
            device_kick(device);
        }
        bg->n_absent = error == ENOENT ? bg->n_absent + 1 : 0;
        if (bg->n_absent == MAX_ABSENT) {
            device_event(device, EVENT_DEVICE_FATAL, NULL);
            cm_handle_removed(device);  /* The agent may have been away. */
        }
        bg->retry_ns = now + RECONNECT_NS;
    }
}

/* Moves QPs whose completions were lost to the error state.  The mutex is
 * held. */
static void
fail_qps_of_failed_cqs(struct device *device)
{
    if (PV_LIKELY(!atomic_load(&device->cq_failed))
        || !atomic_exchange(&device->cq_failed, false)) {
        return;
    }
    LIST_FOR_EACH (struct qp, qp, device_node, &device->qp_list) {
        qp_lock(qp);
        if ((atomic_load(&qp->send_cq->overflowed)
             || atomic_load(&qp->recv_cq->overflowed))
            && atomic_load(&qp->state) != QPS_RESET
            && atomic_load(&qp->state) != QPS_ERR) {
            device_event(device, EVENT_QP_FATAL, qp);
            failure_record(qp, WC_FATAL_ERR, FAILURE_CQ_OVERFLOW);
            qp_set_error(qp, NULL);
        }
        qp_unlock(qp);
    }
}

/* Asks the agent again for what QPs wait for.  That looks at each QP, so not
 * each time that we are woken, but soon after.  Returns the time-out for our
 * sleep, in milliseconds. */
static int
ask_again(struct device *device, struct background *bg, uint64_t now)
{
    if (!device_limbo(device)->map.n && !shadow_is_used(device)) {
        return INT_MAX;
    } else if (now < bg->ask_ns) {
        return (bg->ask_ns - now) / CLOCK_NS_PER_MS + 1;
    }
    bg->ask_ns = now + ASK_MS * CLOCK_NS_PER_MS;
    bool any = channel_ask_again(device, now);
    return shadow_ask_again(device, now) || any ? ASK_MS : INT_MAX;
}

static void
shorten(int *timeout, int at_most)
{
    *timeout = at_most < *timeout ? at_most : *timeout;
}

/* Prepares everything for our sleep.  Returns the time-out for it, in
 * milliseconds. */
static int
prepare_sleep(struct device *device, struct background *bg)
{
    uint64_t now = clock_now_ns();
    int timeout = INT_MAX;

    reconnect(device, bg, now);
    if (device->attach.state != ATTACH_UP && !device->attach.has_left) {
        timeout = 20;
    }
    if (!list_is_empty(&device->paths->moves) || shadow_any_leaving(device)) {
        timeout = BACKGROUND_TICK_MS;
    } else if (spread_timeout(device) < timeout) {
        timeout = spread_timeout(device);
    }
    shorten(&timeout, ask_again(device, bg, now));
    shorten(&timeout, qp_goal_timeout_ms(device, now));
    shorten(&timeout, hca_transport_timeout_ms(device));

    /* The agent's messages and the work of those timers may touch any lane. */
    bool has_timers = timeout != INT_MAX;
    bg->watched.is_stale |= bg->had_timers || has_timers
                            || bg->n_received != device->attach.n_received;
    bg->had_timers = has_timers;
    bg->n_received = device->attach.n_received;
    shorten(&timeout, control_timeout_ms(device, now));
    shorten(&timeout, cm_timeout_ms(device, now));
    shorten(&timeout, background_prepare_lanes(device, &bg->watched, now));
    shorten(&timeout, blockage_run(device, now));
    if (ud_run_device(device) || attach_wants_write(&device->attach)) {
        timeout = BACKGROUND_TICK_MS;   /* Nobody tells when there is room. */
        bg->had_timers = true;
    }
    return timeout == INT_MAX ? -1 : timeout;
}

/* Takes the mutex.  From here on we may have any lane: see spread.h. */
static void
begin_control(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    atomic_store_explicit(&device->controlling, true, memory_order_relaxed);
}

static void
end_control(struct device *device)
{
    atomic_store_explicit(&device->controlling, false, memory_order_relaxed);
    pthread_mutex_unlock(&device->mutex);
}

static void
log_hand_overs(struct device *device)
{
    _Atomic unsigned int *n = device->n_hand_overs;

    device_log(device, "lanes handed to the progress thread: %u armed, "
               "%u silent, %u contended, %u posted, %u for a WRITE",
               n[HAND_OVER_ARMED], n[HAND_OVER_SILENCE],
               n[HAND_OVER_CONTENDED], n[HAND_OVER_POSTED],
               n[HAND_OVER_VOLLEY]);
}

static void *
background_main(void *device_)
{
    struct device *device = device_;
    struct background bg = { .watched.is_stale = true };
    struct epoll_event events[32];
    struct list ready;
    bool more = false;

    tools_hide_thread(true);
    device->thread_id = gettid();
    thread_sched_reset_nice();
    thread_sched_shorten_slice();
    list_init(&ready);
    begin_control(device);
    while (!atomic_load(&device->stop)) {
        int timeout = prepare_sleep(device, &bg);
        end_control(device);
        int n = epoll_wait(device->epoll_fd, events,
                           sizeof events / sizeof events[0],
                           more ? 0 : timeout);
        begin_control(device);
        handle_events(device, &bg.watched, events, n < 0 ? 0 : n);
        device_read_agent(device);
        qp_move_run(device, clock_now_ns());
        qp_goal_run(device, clock_now_ns());
        spread_run(device, bg.watched.lanes, bg.watched.n_active,
                   clock_now_ns());
        ud_run_device(device);
        ENGINES_CALL(device, device.run, device);
        fail_qps_of_failed_cqs(device);
        failure_tell_agent(device);
        control_collect(device, &ready);
        background_watch_lanes(device, &bg.watched);
        end_control(device);
        control_end(&ready);
        more = background_serve(device, &bg.watched);
        begin_control(device);
    }
    log_hand_overs(device);
    end_control(device);
    free(bg.watched.lanes);
    tools_hide_thread(false);
    return NULL;
}

/* Starts the background thread.  Returns 0 or a positive errno: ECHILD if
 * the caller's children go to another PID namespace. */
int
background_start(struct device *device)
{
    sigset_t all, old;

    int error = device_watch(device, device->kick_fd, &device->kick_fd);
    if (!error && device->attach.fd >= 0) {
        error = device_watch(device, device->attach.fd, &device->attach);
    }
    if (error) {
        return error;
    }

    /* The program's signals are for its own threads.  But a fault goes to the
     * thread that caused it, and kills the process if it is blocked there. */
    sigfillset(&all);
    sigdelset(&all, SIGBUS);
    sigdelset(&all, SIGSYS);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    error = pthread_create(&device->thread, NULL, background_main, device);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    device->has_thread = !error;
    if (!error) {
        thread_sched_detach(device->thread);
    }
    return error == EINVAL ? ECHILD : error;
}

/* Ends the background thread, if it runs. */
void
background_stop(struct device *device)
{
    if (device->has_thread) {
        atomic_store(&device->stop, true);
        device_kick(device);
        pthread_join(device->thread, NULL);
        thread_sched_await_exit(device->thread_id);
        device->has_thread = false;
    }
}
