/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Puts a device together from its modules and engines: open, close, fork. */

#include "endpoint/endpoint.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/container.h"
#include "base/environment.h"
#include "base/syscalls.h"
#include "direct/direct.h"
#include "endpoint/cm.h"
#include "endpoint/handover.h"
#include "hca/shadow.h"
#include "hca/transport/hca-transport.h"
#include "memory/watch.h"
#include "rc/rc.h"
#include "ud/ud.h"
#include "verbs/refusal.h"

/* How long device_open() waits for the agent. */
#define OPEN_TIMEOUT_MS 5000

/* How long one may be away while it is restarted.  A node's agent is in a pod
 * that may have to pull its image. */
#define RESTART_MS 2000
#define POD_RESTART_MS 60000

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
    LIST_FOR_EACH (struct endpoint, endpoint, node, &all_devices) {
        struct device *device = &endpoint->device;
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

/* When an agent was first seen to be away, since one was there; or 0. */
static _Atomic uint64_t refused_ns;

/* Is the agent, which is away, perhaps being restarted?  Who waited for that
 * once does not do it again. */
static bool
may_be_restarting(const char *port_dir, uint64_t now_ns)
{
    uint64_t limit_ms = container_port_is_pods(port_dir) ? POD_RESTART_MS
                                                         : RESTART_MS;
    uint64_t first_ns = 0;

    if (atomic_compare_exchange_strong(&refused_ns, &first_ns, now_ns)) {
        return true;
    }
    return now_ns < first_ns + limit_ms * CLOCK_NS_PER_MS;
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
wait_for_session(struct device *device, const char *port_dir)
{
    uint64_t deadline = clock_now_ns() + OPEN_TIMEOUT_MS * CLOCK_NS_PER_MS;
    int error;

    while (((error = attach_connect(&device->attach)) == EAGAIN
            && clock_now_ns() < deadline)
           || (error == ECONNREFUSED
               && may_be_restarting(port_dir, clock_now_ns()))) {
        sys_poll(NULL, 0, 10);
    }
    if (error) {
        return error == EAGAIN ? ETIMEDOUT : error;
    }
    device_agent_is_there();
    deadline = clock_now_ns() + OPEN_TIMEOUT_MS * CLOCK_NS_PER_MS;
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
        sys_poll(&pfd, 1, (deadline - now) / CLOCK_NS_PER_MS + 1);
        attach_run(&device->attach);
    }
    return 0;
}

/* Frees 'endpoint', which endpoint_init() may have left half made. */
static void
endpoint_free(struct endpoint *endpoint)
{
    struct device *device = &endpoint->device;

    session_uninit(device);
    cm_uninit(device);
    ENGINES_CALL(device, device.uninit, device);
    device_uninit(device);
    free(endpoint);
}

/* Prepares '*endpoint', which is zeroed.  Returns 0 or a positive errno. */
static int
endpoint_init(struct endpoint *endpoint, const struct device_ops *ops,
              void *aux)
{
    static const struct engine *const engines[] = {
        &rc_engine, &ud_engine, &hca_engine, &hca_transport_engine,
        &direct_engine, NULL
    };
    struct device *device = &endpoint->device;
    int error = device_init(device, engines, ops, aux);

    list_init(&endpoint->cm.services);
    paths_init(&endpoint->paths, device);
    ENGINES_TRY(error, device, device.init, device);
    return error;
}

/* As device_open(), for the port and in the way that 'wish' says. */
int
handover_open(const char *port_dir, const struct handover_wish *wish,
              const struct device_ops *ops, void *aux, struct device **devicep)
{
    *devicep = NULL;
    pthread_once(&fork_once, register_fork_handlers);
    struct endpoint *endpoint = calloc(1, sizeof *endpoint);
    if (!endpoint) {
        return ENOMEM;
    }
    struct device *device = &endpoint->device;
    int error = endpoint_init(endpoint, ops, aux);
    pthread_mutex_lock(&device->mutex);
    if (!error) {
        error = attach_init(&device->attach, port_dir, &session_attach_ops,
                            device);
        device->attach.port_id = wish->port_id;
        device->attach.has_left = wish->has_left;
        device->attach.is_stale = wish->is_stale;
        device->attach.is_vm = ops && ops->vm;
        device->attach.makes_sockets = !device->attach.is_vm;
        device->attach.can_roce = ops && ops->roce_link;
        device->attach.can_direct = environment_flag("PVRDMA_DIRECT", true);
        device->attach.can_hca = shadow_is_possible();
    }
    if (!error) {
        error = wait_for_session(device, port_dir);
        if (device->attach.has_left || (error == ENOENT && wish->goes_on)) {
            session_begin_without(device);
            error = 0;
        }
    }
    pthread_mutex_unlock(&device->mutex);
    if (!error) {
        error = background_start(device);
        if (error) {
            refusal_count(device, REFUSAL_MEMORY);
        }
    }
    if (error) {
        endpoint_free(endpoint);
        return error;
    }

    pthread_mutex_lock(&all_mutex);
    list_push_back(&all_devices, &endpoint->node);
    pthread_mutex_unlock(&all_mutex);
    *devicep = device;
    return 0;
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
    return handover_open(port_dir, &(struct handover_wish) { .port_id = 0 },
                         ops, aux, devicep);
}

#define LAST_WORDS_MS 1000

/* Lets the agent, if it is busy, hear what we said, such as that a QP goes on
 * elsewhere. */
void
endpoint_send_last_words(struct device *device)
{
    for (int i = 0; i < LAST_WORDS_MS && device->has_thread; i++) {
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
    list_remove(&endpoint_of(device)->node);
    pthread_mutex_unlock(&all_mutex);
    if (!device_usable(device)) {
        return;
    }
    endpoint_send_last_words(device);
    background_stop(device);
    control_cancel_all(device);
    endpoint_free(endpoint_of(device));
    watch_shut_down();
}
