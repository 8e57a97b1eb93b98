/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/device.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/high-fd.h"
#include "base/syscalls.h"
#include "base/text.h"
#include "endpoint/cm.h"
#include "hca/shadow.h"
#include "ud/ud.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/refusal.h"

/* How long device_open() waits for the agent. */
#define OPEN_TIMEOUT_MS 5000

/* How long one may be away while it is restarted. */
#define RESTART_MS 2000

/* Devices of this process, for fork. */
static pthread_mutex_t all_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct list all_devices = { &all_devices, &all_devices };
static pthread_once_t fork_once = PTHREAD_ONCE_INIT;

static void
before_fork(void)
{
    pthread_mutex_lock(&all_mutex);
}

static void
after_fork_in_parent(void)
{
    pthread_mutex_unlock(&all_mutex);
}

/* The child has our memory and descriptors but no right to the parent's
 * objects.  Its copies of the descriptors would keep the session alive when
 * the parent dies. */
static void
after_fork_in_child(void)
{
    for (struct list *node = all_devices.next; node != &all_devices;
         node = node->next) {
        struct device *device = LIST_ELEMENT(node, struct device, all_node);
        atomic_store(&device->base.forked, true);
        if (device->ops->forked) {
            device->ops->forked(device->aux);
        }
        if (device->attach.fd >= 0) {
            close(device->attach.fd);
            device->attach.fd = -1;
        }
    }
    pthread_mutex_unlock(&all_mutex);
}

static void
register_fork_handlers(void)
{
    pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
}

/* Logs to stderr if PVRDMA_DEBUG is set in the environment: we live in other
 * people's processes. */
void
device_log(const struct device *device, const char *format, ...)
{
    static _Atomic int on = -1;

    if (atomic_load(&on) < 0) {
        atomic_store(&on, getenv("PVRDMA_DEBUG") != NULL);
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

/* Lets the background thread know, with 'ptr', when 'fd' is readable. */
void
device_watch(struct device *device, int fd, void *ptr)
{
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = ptr };
    epoll_ctl(device->epoll_fd, EPOLL_CTL_ADD, fd, &event);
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

/* Reads the agent's messages, unless another thread is at it.  No lane is
 * held. */
void
device_run_control(struct device *device)
{
    if (!pthread_mutex_trylock(&device->mutex)) {
        int old;
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &old);
        atomic_store(&device->want_control, false);
        attach_run(&device->attach);
        atomic_fetch_add(&device->control_epoch, 1);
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

/* Returns when everyone who had a lane when it was called has released it.
 * The mutex is held. */
void
device_pass_lanes(struct device *device)
{
    for (size_t i = 0; i < device->n_lanes; i++) {
        spin_lock(&device->lanes[i]->lock);
        lane_settle(device->lanes[i]);
        express_forget(&device->lanes[i]->express);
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
    ud_quiesce(device);
    pthread_mutex_unlock(&device->mutex);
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

/* Makes, or reuses, a lane without a transport.  The mutex is held.  Returns
 * 0 or ENOMEM. */
int
device_new_lane(struct device *device, struct lane **lanep)
{
    for (size_t i = 1; i < device->n_lanes; i++) {
        struct lane *lane = device->lanes[i];
        spin_lock(&lane->lock);
        bool unused = lane->dead && !lane->map.n && !lane->channel;
        if (unused) {
            lane->dead = false;
            lane->unknown = false;
            lane->gone = (struct lane_gone) { .next = 0 };
            lane->stuck_ns = 0;
            lane->n_arriving = lane->n_told = 0;
            lane->spread.score = lane->spread.n_periods = 0;
            lane->spread.user = 0;
            volley_reset(&lane->volley);
        }
        spin_unlock(&lane->lock);
        if (unused) {
            *lanep = lane;
            return 0;
        }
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

/* Tells the agent, and each later one, the VM's 'device_version' and its
 * latest 'problem': a sentence for the operator, of which 255 bytes count, or
 * NULL for none.  Takes the mutex, so not for callbacks. */
void
device_report_vm(struct device *device, uint32_t device_version,
                 const char *problem)
{
    if (device_usable(device)) {
        pthread_mutex_lock(&device->mutex);
        attach_report_vm(&device->attach, device_version, problem);
        session_sent(device);
        pthread_mutex_unlock(&device->mutex);
    }
}

/* When an agent was first seen to be away, since one was there; or 0. */
static _Atomic uint64_t refused_ns;

/* Is the agent, which is away, perhaps being restarted?  Who waited for that
 * once does not do it again. */
static bool
may_be_restarting(uint64_t now_ns)
{
    uint64_t first_ns = 0;

    if (atomic_compare_exchange_strong(&refused_ns, &first_ns, now_ns)) {
        return true;
    }
    return now_ns < first_ns + RESTART_MS * CLOCK_NS_PER_MS;
}

/* An agent is there: the next one that is away may be waited for again. */
void
device_agent_is_there(void)
{
    atomic_store(&refused_ns, 0);
}

/* Connects and waits until the session is up.  The mutex is held, the
 * background thread does not run yet.  Returns 0 or a positive errno; EUSERS
 * if the port has as many sessions as it may have, ENOBUFS if the agent lacks
 * descriptors or memory. */
static int
wait_for_session(struct device *device)
{
    uint64_t deadline = clock_now_ns() + OPEN_TIMEOUT_MS * CLOCK_NS_PER_MS;
    int error;

    while (((error = attach_connect(&device->attach)) == EAGAIN
            && clock_now_ns() < deadline)
           || (error == ECONNREFUSED && may_be_restarting(clock_now_ns()))) {
        poll(NULL, 0, 10);
    }
    if (error) {
        return error == EAGAIN ? ETIMEDOUT : error;
    }
    device_agent_is_there();
    while (device->attach.state != ATTACH_UP) {
        uint64_t now = clock_now_ns();
        if (device->attach.state == ATTACH_DOWN) {
            int refused = device->attach.refused;

            return !refused ? ECONNRESET
                   : refused == ATTACH_NO_ROOM ? EMFILE
                   : refused == EMFILE || refused == ENFILE
                     || refused == ENOMEM ? ENOBUFS : refused;
        } else if (now >= deadline) {
            return ETIMEDOUT;
        }
        struct pollfd pfd = { .fd = device->attach.fd, .events = POLLIN };
        poll(&pfd, 1, (deadline - now) / CLOCK_NS_PER_MS + 1);
        attach_run(&device->attach);
    }
    return 0;
}

/* Frees 'object', malloc()ed, when as many others of 'device' have followed.
 *
 * Who destroys an object waits for the calls that are in progress on it.  But
 * until a call has taken a lock, or counted itself, nobody can see it: for
 * these few instructions the object has to stay readable. */
void
device_free_late(struct device *device, void *object)
{
    uint32_t i = atomic_fetch_add(&device->n_late, 1) % DEVICE_N_LATE;

    free(atomic_exchange(&device->late[i], object));
}

static void
device_free(struct device *device)
{
    for (int i = 0; i < DEVICE_N_LATE; i++) {
        free(atomic_load(&device->late[i]));
    }
    shadow_uninit(device);
    session_uninit(device);
    cm_uninit(device);
    attach_uninit(&device->attach);
    for (size_t i = 0; i < device->n_lanes; i++) {
        lane_uninit(device->lanes[i]);
        free(device->lanes[i]);
    }
    free(device->lanes);
    struct counters_head *counters = atomic_load(&device->counters);
    if (counters) {
        munmap(counters, device->counters_size);
    }
    if (device->epoll_fd >= 0) {
        close(device->epoll_fd);
    }
    if (device->kick_fd >= 0) {
        close(device->kick_fd);
    }
    ud_free_gids(device);
    id_table_uninit(&device->keys);
    id_table_uninit(&device->qps);
    pthread_cond_destroy(&device->cond);
    pthread_mutex_destroy(&device->mutex);
    free(device);
}

static struct device *
device_alloc(const struct device_ops *ops, void *aux)
{
    static const struct engine *const engines[] = { &ud_engine, &hca_engine,
                                                    NULL };
    struct device *device = calloc(1, sizeof *device);

    if (!device) {
        return NULL;
    }
    pthread_condattr_t condattr;
    device->ops = ops;
    device->aux = aux;
    device->engines = engines;
    device->epoll_fd = -1;
    device->kick_fd = -1;
    device->attach.fd = -1;
    list_init(&device->attach.requests);
    list_init(&device->attach.output);
    pthread_mutex_init(&device->mutex, NULL);
    pthread_condattr_init(&condattr);
    pthread_condattr_setclock(&condattr, CLOCK_MONOTONIC);
    pthread_cond_init(&device->cond, &condattr);
    pthread_condattr_destroy(&condattr);
    list_init(&device->leases);
    list_init(&device->waiting);
    list_init(&device->qp_list);
    list_init(&device->uds);
    list_init(&device->answers);
    list_init(&device->cm_services);
    spin_init(&device->mcast_lock);
    for (int i = 0; i < MCAST_N_BUCKETS; i++) {
        list_init(&device->mcast[i]);
    }
    list_init(&device->channels);
    list_init(&device->links);
    list_init(&device->ghosts);
    list_init(&device->free_ghosts);
    spin_init(&device->shadow_lock);
    list_init(&device->leaving);
    list_init(&device->dead_shadows);
    list_init(&device->dead_ahs);
    list_init(&device->dead_shadow_lanes);
    list_init(&device->moves);
    list_init(&device->closed_channels);
    device->next_serial = N_LEASE_KINDS;
    list_init(&device->all_node);
    spin_init(&device->refusals_lock);
    spin_init(&device->keys_lock);
    id_table_init(&device->keys);
    id_table_init(&device->qps);
    return device;
}

/* Attaches to the port whose directory is 'port_dir'.  Events go to 'ops',
 * which must outlive the device, with 'aux'.
 *
 * Returns 0 and the device in '*devicep'; ENOENT or ECONNREFUSED if no agent
 * serves the port, EACCES if we may not use it, ECONNRESET if the agent does
 * not want us (limits, versions: its log says), ETIMEDOUT, ENOMEM, or what
 * eventfd() and its like say. */
int
device_open(const char *port_dir, const struct device_ops *ops, void *aux,
            struct device **devicep)
{
    struct lane *limbo;

    *devicep = NULL;
    pthread_once(&fork_once, register_fork_handlers);
    struct device *device = device_alloc(ops, aux);
    if (!device) {
        return ENOMEM;
    }
    pthread_mutex_lock(&device->mutex);
    int error = device_new_lane(device, &limbo);
    if (!error) {
        error = attach_init(&device->attach, port_dir, &session_attach_ops,
                            device);
        device->attach.is_vm = ops && ops->vm;
        device->attach.can_hca = (!device->attach.is_vm
                                  && shadow_is_possible());
    }
    if (!error) {
        device->kick_fd = high_fd_move(eventfd(0, EFD_CLOEXEC
                                                  | EFD_NONBLOCK));
        error = device->kick_fd < 0 ? errno : 0;
    }
    if (!error) {
        error = background_init(device);
    }
    if (!error) {
        error = wait_for_session(device);
    }
    pthread_mutex_unlock(&device->mutex);
    if (!error) {
        error = background_start(device);
        if (error) {
            refusal_count(device, REFUSAL_MEMORY);
        }
    }
    if (error) {
        device_free(device);
        return error;
    }

    pthread_mutex_lock(&all_mutex);
    list_push_back(&all_devices, &device->all_node);
    pthread_mutex_unlock(&all_mutex);
    *devicep = device;
    return 0;
}

#define LAST_WORDS_MS 1000

/* Lets the agent, if it is busy, hear what we said, such as that a QP goes on
 * elsewhere. */
static void
send_last_words(struct device *device)
{
    for (int i = 0; i < LAST_WORDS_MS; i++) {
        pthread_mutex_lock(&device->mutex);
        bool more = attach_wants_write(&device->attach);
        pthread_mutex_unlock(&device->mutex);
        if (!more) {
            break;
        }
        usleep(1000);
    }
}

/* Detaches and frees 'device', whose objects must be gone; control operations
 * that wait are cancelled.  Takes NULL.  In a forked child it only forgets
 * it. */
void
device_close(struct device *device)
{
    if (!device) {
        return;
    }
    pthread_mutex_lock(&all_mutex);
    list_remove(&device->all_node);
    pthread_mutex_unlock(&all_mutex);
    if (!device_usable(device)) {
        return;
    }
    send_last_words(device);
    background_stop(device);
    control_cancel_all(device);
    device_free(device);
}
