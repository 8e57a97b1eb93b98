/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/vm-device.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "endpoint/cm.h"
#include "endpoint/handover.h"
#include "frontend/vm/cm-proxy.h"
#include "frontend/vm/nic.h"
#include "frontend/vm/vm-private.h"
#include "verbs/cq.h"
#include "verbs/qp.h"
#include "verbs/srq.h"
#include "wire/port-msg-cm.h"

/* The guest can cause log lines at will: one a second passes, after a burst of
 * this many. */
#define LOG_BURST 30
#define LOG_INTERVAL_NS (1000 * CLOCK_NS_PER_MS)

/* Between two attempts at notifications that found their ring full. */
#define DEFERRED_MS 5

_Static_assert(VM_SLOT_FILES - VM_SLOT_VECTORS == ABI_N_VECTORS, "slots");
_Static_assert(VM_N_SLOTS - VM_SLOT_FILES == GUEST_MEMORY_MAX_FILES, "slots");

/* Logs a line for the operator, if the rate allows.  Any thread may call. */
void
vm_device_log(struct vm_device *dev, const char *format, ...)
{
    uint64_t now_ns = clock_now_ns();
    char line[320];
    va_list args;

    pthread_mutex_lock(&dev->misc_lock);
    dev->log_ns = dev->log_ns > now_ns ? dev->log_ns : now_ns;
    bool allowed = dev->log_ns - now_ns < LOG_BURST * LOG_INTERVAL_NS;
    dev->log_ns += allowed ? LOG_INTERVAL_NS : 0;
    pthread_mutex_unlock(&dev->misc_lock);

    if (allowed && dev->config.log) {
        va_start(args, format);
        vsnprintf(line, sizeof line, format, args);
        va_end(args);
        dev->config.log(dev->config.aux, line);
    }
}

/* Wakes the main loop.  Async-signal-safe. */
void
vm_device_wake(struct vm_device *dev)
{
    eventfd_write(dev->wake_fd, 1);
}

/* The core's callbacks. */

static void
handle_event(void *dev_, enum device_event event, void *core)
{
    struct vm_device *dev = dev_;
    const struct vm_object *object = NULL;

    switch (event) {
    case EVENT_GID_CHANGE:      /* The guest's own table has not changed. */
        atomic_store(&dev->gids_changed, true);
        vm_device_wake(dev);
        return;
    case EVENT_PORT_ACTIVE:     /* Messages to peers were refused so far. */
        gsi_handle_again(dev, true);
        break;
    case EVENT_CQ_ERR:
        object = ((struct cq *) core)->aux;
        break;
    case EVENT_SRQ_ERR:
    case EVENT_SRQ_LIMIT_REACHED:
        object = ((struct srq *) core)->aux;
        break;
    default:
        object = core ? ((struct qp *) core)->aux : NULL;
        break;
    }
    interrupt_event(dev, event, object ? object->handle : 1);
}

static void
handle_neighbour(void *dev_, const uint8_t gid[16], const uint8_t mac[6])
{
    struct vm_device *dev = dev_;

    pthread_mutex_lock(&dev->misc_lock);
    if (dev->nic) {
        nic_answer(dev->nic, gid, mac);
    }
    pthread_mutex_unlock(&dev->misc_lock);
}

static void
handle_hca_problem(void *dev_, const char *text)
{
    struct vm_device *dev = dev_;

    pthread_mutex_lock(&dev->misc_lock);
    bool changed = strncmp(dev->hca_problem, text, VM_PROBLEM_SIZE - 1) != 0;
    snprintf(dev->hca_problem, sizeof dev->hca_problem, "%s", text);
    pthread_mutex_unlock(&dev->misc_lock);
    if (changed) {
        atomic_store(&dev->hca_changed, true);
        vm_device_wake(dev);
    }
}

static void
handle_settings(void *dev_, uint32_t doorbells, uint32_t max_pause_us)
{
    struct vm_device *dev = dev_;
    uint32_t us = dev->config.max_pause_us ? dev->config.max_pause_us
                  : max_pause_us ? max_pause_us : DOORBELLS_DEFAULT_PAUSE_US;

    atomic_store(&dev->port_doorbells,
                 doorbells <= DOORBELLS_POLLED ? doorbells : DOORBELLS_UNSET);
    atomic_store(&dev->poller.max_pause_ns, us * CLOCK_NS_PER_US);
}

static void
handle_miss(const struct bus *bus, uint64_t addr)
{
    struct vm_device *dev = LIST_ELEMENT(bus, struct vm_device, memory.bus);

    atomic_store(&dev->missed_addr, addr);
    if (!atomic_exchange(&dev->missed, true)) {
        vm_device_wake(dev);
    }
}

static const struct device_ops core_ops = {
    .event = handle_event,
    .cm = gsi_handle_message,
    .cm_again = gsi_handle_again,
    .neighbour = handle_neighbour,
    .hca_problem = handle_hca_problem,
    .settings = handle_settings,
    .left = succession_handle_left,
    .vm = true,
    .tap = &vm_roce_tap_ops,
    .roce_link = vm_roce_handle_link,
};

/* Life cycle. */

static void
destroy_all(struct vm_table *table, int (*destroy)(struct vm_object *))
{
    for (uint32_t i = 0; i < table->size && table->n_used; i++) {
        struct vm_object *object = vm_table_get(table, i);

        if (object) {
            destroy(object);
        }
    }
}

/* Destroys all objects of the guest.  On return the device does not access the
 * guest's memory until it is activated again. */
void
vm_device_reset(struct vm_device *dev)
{
    dev->active = false;
    interrupt_reset(&dev->interrupts);
    command_cancel(dev);
    destroy_all(&dev->qps, vm_qp_destroy);
    destroy_all(&dev->srqs, vm_srq_destroy);
    destroy_all(&dev->mrs, vm_mr_destroy);
    destroy_all(&dev->cqs, vm_cq_destroy);
    destroy_all(&dev->pds, vm_pd_destroy);
    memset(dev->contexts, 0, sizeof dev->contexts);
    vm_port_reset(dev);
    dev->shared_addr = 0;
    dev->error = 0;
}

/* Sizes the tables by the capabilities.  Returns 0 or ENOMEM. */
int
vm_device_make_tables(struct vm_device *dev)
{
    const struct abi_caps *caps = &dev->caps;

    if (vm_table_init(&dev->pds, 1, caps->max_pd)
        || vm_table_init(&dev->mrs, 1, caps->max_mr)
        || vm_table_init(&dev->cqs, 1, caps->max_cq)
        || vm_table_init(&dev->qps, VM_GSI + 1, caps->max_qp)
        || vm_table_init(&dev->srqs, 1, caps->max_srq)) {
        return ENOMEM;
    }
    return 0;
}

/* Takes the requests for all services, since the guest does not tell where it
 * listens.  Returns as cm_listen(). */
int
vm_device_listen(struct vm_device *dev)
{
    int error = cm_open(dev->core);

    return error ? error
                 : cm_listen(dev->core, CM_SERVICE_ANY, PORT_CM_LISTENING);
}

/* Makes a device that has only its session.  Stores it in '*devp', where it is
 * to be closed also on failure.  Returns as device_open(). */
static int
create(const struct vm_config *config, struct vm_device **devp)
{
    struct vm_device *dev = calloc(1, sizeof *dev);

    *devp = dev;
    if (!dev) {
        return ENOMEM;
    }
    dev->config = *config;
    dev->memory.bus.missed = handle_miss;
    dev->memory.poller = &dev->poller;
    dev->memory.changed = journal_note_range;
    dev->journal.fd = -1;
    dev->succession.client_fd = dev->succession.nic_fd = -1;
    dev->carrier.fd = dev->carrier.qtest.fd = -1;
    sem_init(&dev->succession.answered, 0, 0);
    pthread_mutex_init(&dev->misc_lock, NULL);
    id_table_init(&dev->qps_by_qpn);
    interrupt_init(&dev->interrupts);
    pci_init(dev);
    vm_roce_init(&dev->roce);
    poller_init(&dev->poller);
    handle_settings(dev, DOORBELLS_UNSET, 0);

    /* Each of these is undone by vm_device_close(), whatever its result. */
    dev->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int error = dev->wake_fd < 0 ? errno : guest_memory_init(&dev->memory);
    int gsi_error = gsi_init(dev);

    error = error ? error : gsi_error;
    if (!error) {
        error = device_open(config->port_dir, &core_ops, dev, &dev->core);
    }
    if (!error) {
        vm_port_init(dev);
    }
    return error;
}

static int
close_on_error(struct vm_device **devp, int error)
{
    if (error) {
        vm_device_close(*devp);
        *devp = NULL;
    }
    return error;
}

/* Makes a device on the port of 'config', whose strings must outlive it.
 * Returns 0; EADDRINUSE if the port has a VM already; or as device_open(). */
int
vm_device_open(const struct vm_config *config, struct vm_device **devp)
{
    int error = create(config, devp);

    error = error ? error : journal_create(&(*devp)->journal);
    error = error ? error : vm_device_make_tables(*devp);
    error = error ? error : vm_device_listen(*devp);
    if (!error) {
        handover_set_presence((*devp)->core, PORT_VM_ABSENT);
        vm_port_report(*devp);
    }
    return close_on_error(devp, error);
}

/* Makes the successor of a device that is closed or has crashed, from the
 * keeper's 'fds', which stay the caller's.  Nothing changes for the guest and
 * its peers until vm_device_serve().  Without 'with_objects' the guest finds
 * its objects gone, which is for when they cannot be made.
 *
 * Returns 0; EBADMSG or EPROTONOSUPPORT for a state that is damaged or of
 * another version; ENOMEM, also at a limit of the port; EEXIST if another
 * session has a QP's number; EAGAIN if the agent does not answer; or as
 * device_open(). */
int
vm_device_load(const struct vm_config *config, const int fds[VM_N_SLOTS],
               bool with_objects, struct vm_device **devp)
{
    int error = ERESTART;

    for (int i = 0; i < 2 && error == ERESTART; i++) {
        error = create(config, devp);
        error = error ? error : succession_load(*devp, fds, with_objects);
        close_on_error(devp, error);
    }
    return error;
}

/* Returns the cause of an 'error' of vm_device_load() that will not pass, or
 * NULL for one that may. */
const char *
vm_device_explain(int error)
{
    switch (error) {
    case EBADMSG:
    case EINVAL:
        return "its state is damaged; report this as a bug";
    case EPROTONOSUPPORT:
        return "its state has another version; install a newer pvrdma-vm";
    case ENOMEM:
        return "there is no room for its objects; see the port's options "
               "max-qp, max-cq and max-mr";
    case EEXIST:
        return "another session has its QP numbers; give the VM a port of "
               "its own";
    default:
        return NULL;
    }
}

static void
close_if_open(int fd)
{
    if (fd >= 0) {
        close(fd);
    }
}

/* Ends the session and frees 'dev', which serves no client; takes NULL. */
void
vm_device_close(struct vm_device *dev)
{
    if (!dev) {
        return;
    }
    poller_stop(&dev->poller);
    if (dev->core) {
        /* Objects that are left are a successor's, so nobody is told. */
        guest_memory_set_master(&dev->memory, dev->core, false);
        cm_proxy_forget(dev->gsi.proxy);
        vm_device_reset(dev);
    }
    device_close(dev->core);
    poller_uninit(dev);
    gsi_uninit(dev);
    vm_roce_uninit(&dev->roce);
    interrupt_uninit(&dev->interrupts);
    guest_memory_uninit(&dev->memory);
    vm_table_uninit(&dev->pds);
    vm_table_uninit(&dev->mrs);
    vm_table_uninit(&dev->cqs);
    vm_table_uninit(&dev->qps);
    vm_table_uninit(&dev->srqs);
    id_table_uninit(&dev->qps_by_qpn);
    journal_close(&dev->journal);
    carrier_uninit(&dev->carrier);
    sem_destroy(&dev->succession.answered);
    close_if_open(dev->succession.client_fd);
    close_if_open(dev->succession.nic_fd);
    close_if_open(dev->wake_fd);
    pthread_mutex_destroy(&dev->misc_lock);
    free(dev);
}

/* Returns the endpoint of 'dev'. */
struct device *
vm_device_core(const struct vm_device *dev)
{
    return dev->core;
}

/* Handles SIGBUS at 'addr', in any thread.  Returns true if a file of the
 * guest's memory has shrunk: the access can be repeated, and the device ends
 * the connection.  Async-signal-safe. */
bool
vm_device_fault(struct vm_device *dev, void *addr)
{
    bool handled = guest_memory_fault(&dev->memory, addr);

    if (handled) {
        vm_device_wake(dev);
    }
    return handled;
}

/* The main loop. */

/* poll() looks in this order, so with a connection that came after the client
 * left it also reports the hangup. */
enum source {
    WAKE,
    STOP,
    LEAVE,
    LISTENER,
    REFUSED,                    /* A second client, until it has spoken. */
    NIC_LISTENER,
    NIC,
    CARRIER_LISTENER,
    QTEST_LISTENER,
    CARRIER,
    QTEST,
    CLIENT,
    N_SOURCES
};

/* Replaces the vmxnet3's back end by one on 'fd', or by none if it is -1. */
static void
set_nic(struct vm_device *dev, struct pollfd *source, int fd)
{
    struct nic *nic = fd >= 0 ? nic_create(dev->core, fd) : NULL;

    if (nic) {
        nic_set_resolver(nic, vm_roce_solicit, dev);
    }
    pthread_mutex_lock(&dev->misc_lock);
    struct nic *old = dev->nic;
    dev->nic = nic;
    pthread_mutex_unlock(&dev->misc_lock);
    if (old) {
        nic_destroy(old);
    }
    source->fd = nic ? fd : -1;
    journal_keep(&dev->journal, VM_SLOT_NIC, source->fd);
}

/* Returns the process that connected 'fd'; 0 if it is in another PID
 * namespace. */
static int
get_peer_pid(int fd)
{
    struct ucred peer = { .pid = 0 };
    socklen_t size = sizeof peer;

    getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size);
    return peer.pid;
}

/* Returns a new connection of 'listener', or -1. */
static int
take_connection(const struct pollfd *listener)
{
    return listener->revents ? accept4(listener->fd, NULL, NULL,
                                       SOCK_CLOEXEC | SOCK_NONBLOCK) : -1;
}

static void
log_refusal(struct vm_device *dev, const char *socket, int fd)
{
    vm_device_log(dev, "%s socket: refusing a second QEMU (pid %d), since pid "
                  "%d has the device; give each VM a port and a pvrdma-vm of "
                  "its own", socket, get_peer_pid(fd),
                  get_peer_pid(dev->server.fd));
}

/* Refuses the waiting second client, if any, and lets 'fd' wait instead. */
static void
set_refused(struct pollfd *source, int fd)
{
    if (source->fd >= 0) {
        vfu_refuse(source->fd);
    }
    source->fd = fd;
}

static void
run_listener(struct vm_device *dev, struct pollfd sources[N_SOURCES])
{
    int fd = take_connection(&sources[LISTENER]);

    if (fd >= 0) {
        log_refusal(dev, "vfio-user", fd);
    }
    if (fd >= 0 || sources[REFUSED].revents) {
        set_refused(&sources[REFUSED], fd);
    }
}

static void
run_nic(struct vm_device *dev, struct pollfd *nic)
{
    if (!nic->revents) {
        return;
    }
    if (nic->revents & POLLHUP || nic_run(dev->nic)) {
        set_nic(dev, nic, -1);
        return;
    }
    dev->journal.head->nic = nic_get_position(dev->nic);

    unsigned int vlan = nic_take_vlan(dev->nic);
    if (vlan) {
        vm_device_log(dev, "the guest sends on VLAN %u, which the RDMA-only "
                      "vmxnet3 drops; put the address on the vmxnet3 itself, "
                      "and the port into the VLAN with tag=%u", vlan, vlan);
    }
}

/* Returns a new connection of 'listener' that is to replace 'old_fd', or -1.
 * The first connection stays, unless only the new one is the client's: two
 * QEMUs that start together may reach the sockets in different orders. */
static int
take_own_connection(struct vm_device *dev, const struct pollfd *listener,
                    const char *socket, int old_fd)
{
    int fd = take_connection(listener);

    if (fd < 0 || old_fd < 0) {
        return fd;
    }
    int client = get_peer_pid(dev->server.fd);
    if (get_peer_pid(fd) == client && get_peer_pid(old_fd) != client) {
        return fd;
    }
    log_refusal(dev, socket, fd);
    close(fd);
    return -1;
}

static void
run_nic_listener(struct vm_device *dev, struct pollfd sources[N_SOURCES])
{
    int fd = sources[NIC_LISTENER].revents
             ? take_own_connection(dev, &sources[NIC_LISTENER], "vmxnet3",
                                   sources[NIC].fd) : -1;

    if (fd >= 0) {
        dev->journal.head->nic.n_received = 0;
        set_nic(dev, &sources[NIC], fd);
    }
}

static bool
carrier_has_work(const struct vm_device *dev,
                 const struct pollfd sources[N_SOURCES])
{
    return (sources[CARRIER_LISTENER].revents | sources[QTEST_LISTENER].revents
            | sources[CARRIER].revents | sources[QTEST].revents
            || dev->carrier.log.bits)
           && !(sources[CLIENT].revents & POLLHUP);
}

/* Returns as carrier_run(). */
static int
run_carrier(struct vm_device *dev, struct pollfd sources[N_SOURCES])
{
    const struct carrier *c = &dev->carrier;

    if (sources[QTEST].revents) {
        carrier_run_qtest(dev);
    }
    int error = sources[CARRIER].revents ? carrier_run(dev, sources[STOP].fd)
                                         : 0;
    if (error) {
        return error;
    }
    int fd = take_own_connection(dev, &sources[CARRIER_LISTENER], "vhost-user",
                                 c->fd);
    if (fd >= 0) {
        carrier_set_fd(dev, fd);
    }
    fd = take_own_connection(dev, &sources[QTEST_LISTENER], "qtest",
                             c->qtest.fd);
    if (fd >= 0) {
        carrier_set_qtest_fd(dev, fd);
    }
    carrier_run_log(dev);
    sources[CARRIER].fd = c->fd;
    sources[QTEST].fd = c->qtest.fd;
    return 0;
}

/* Does what other threads have left.  Returns 0, or EFAULT if the connection
 * is to end. */
static int
run_woken(struct vm_device *dev)
{
    eventfd_t unused = 0;

    eventfd_read(dev->wake_fd, &unused);
    if (atomic_load(&dev->memory.shrunk)) {
        vm_device_log(dev, "a file of the guest's memory has shrunk; closing "
                      "the connection (a memory-backend-memfd cannot)");
        return EFAULT;
    }
    if (dev->frozen) {
        return 0;               /* state_thaw() wakes it again. */
    }
    if (atomic_exchange(&dev->missed, false)) {
        vm_port_explain_miss(dev, atomic_load(&dev->missed_addr));
    }
    if (atomic_exchange(&dev->gids_changed, false)) {
        vm_port_map_gids(dev);
    }
    if (atomic_exchange(&dev->hca_changed, false)) {
        vm_port_report(dev);
    }
    if (atomic_exchange(&dev->rings_broken, false)) {
        vm_qp_fail_broken(dev);
    }
    command_run(dev);
    gsi_run(dev);
    return 0;
}

/* Logs 'error' of the poller's start, if it is one, and returns it. */
static int
check_poller(struct vm_device *dev, int error)
{
    if (error) {
        vm_device_log(dev, "cannot watch doorbells: %s; give "
                      "--doorbells=trapped", strerror(error));
    }
    return error;
}

/* Begins with the new client on 'fd', and fixes the mode of the doorbells,
 * which QEMU asks for once.  Returns 0 or a positive errno. */
static int
begin_client(struct vm_device *dev, int fd)
{
    enum doorbells mode = dev->config.doorbells
                          ? dev->config.doorbells
                          : atomic_load(&dev->port_doorbells);
    int error = poller_map(dev, mode ? mode : DOORBELLS_AUTO, -1);

    vfu_init(&dev->server, fd, &dev->journal.head->stream);
    journal_start(dev);
    return check_poller(dev, error ? error : poller_start(&dev->poller));
}

/* The same for the client and the vmxnet3 of a predecessor. */
static int
resume_client(struct vm_device *dev, struct pollfd sources[N_SOURCES])
{
    int error = succession_start(dev);

    sources[CLIENT].fd = dev->server.fd;
    set_nic(dev, &sources[NIC], dev->succession.nic_fd);
    dev->succession.nic_fd = -1;
    if (dev->nic) {
        nic_set_position(dev->nic, dev->journal.head->nic);
    }
    sources[CARRIER].fd = dev->carrier.fd;
    sources[QTEST].fd = dev->carrier.qtest.fd;
    return error ? error : vfu_handle_input(&dev->server);
}

/* Ends the connection, and all that the guest has. */
static void
end_client(struct vm_device *dev, int error)
{
    if (error == ECANCELED) {
        vfu_finish(&dev->server);
    }
    journal_discard(&dev->journal);
    if (dev->frozen) {          /* The VM may run elsewhere: tell no peer. */
        guest_memory_set_master(&dev->memory, dev->core, false);
        cm_proxy_forget(dev->gsi.proxy);
    }
    vm_device_reset(dev);
    guest_memory_unmap(&dev->memory, dev->core, 0, UINT64_MAX);
    atomic_store(&dev->memory.shrunk, false);
    vfu_uninit(&dev->server);
}

/* Serves the vfio-user client on the connected socket 'fd', which it closes,
 * and the vmxnet3 that connects to 'nic_listen_fd'.  Refuses clients that
 * connect to 'listen_fd' meanwhile.  'fd' is -1 after vm_device_load(), and
 * the others may be.  On return 'dev' can only be closed.
 *
 * Returns 0 when the client has left; ECANCELED when 'stop_fd' is readable;
 * ESHUTDOWN when the device was asked to leave and has, with or without a
 * client; or another positive errno, which it has logged, if the client is
 * broken. */
int
vm_device_serve(struct vm_device *dev, int fd, int listen_fd,
                int nic_listen_fd, int stop_fd)
{
    const struct vm_keeper *keeper = dev->config.keeper;
    const int *carrier_fds = dev->config.carrier_listen_fds;
    struct pollfd sources[N_SOURCES] = {
        [CLIENT] = { fd, POLLIN },
        [WAKE] = { dev->wake_fd, POLLIN },
        [STOP] = { stop_fd, POLLIN },
        [LEAVE] = { keeper ? keeper->leave_fd : -1, POLLIN },
        [LISTENER] = { listen_fd, POLLIN },
        [REFUSED] = { -1, POLLIN },
        [NIC_LISTENER] = { nic_listen_fd, POLLIN },
        [NIC] = { -1, POLLIN },
        [CARRIER_LISTENER] = { carrier_fds ? carrier_fds[0] : -1, POLLIN },
        [QTEST_LISTENER] = { carrier_fds ? carrier_fds[1] : -1, POLLIN },
        [CARRIER] = { -1, POLLIN },
        [QTEST] = { -1, POLLIN },
    };
    int timeout_ms = -1;
    int error = fd >= 0 ? begin_client(dev, fd) : resume_client(dev, sources);

    while (!error) {
        if (poll(sources, N_SOURCES, timeout_ms) < 0) {
            continue;           /* Interrupted, or short of memory. */
        }
        run_nic(dev, &sources[NIC]);

        /* Connections that come after the client has left are the next VM. */
        if (!(sources[CLIENT].revents & POLLHUP)) {
            run_listener(dev, sources);
            run_nic_listener(dev, sources);
        }
        error = sources[STOP].revents ? ECANCELED
                : sources[WAKE].revents ? run_woken(dev) : 0;
        if (!error && sources[CLIENT].revents) {
            error = vfu_run(&dev->server);
        }
        timeout_ms = -1;
        if (!error && carrier_has_work(dev, sources)) {
            error = run_carrier(dev, sources);
            timeout_ms = dev->carrier.log.bits ? CARRIER_FLUSH_MS : -1;
        }
        if (!dev->frozen && interrupt_run(&dev->interrupts)) {
            timeout_ms = DEFERRED_MS;
        }
        timeout_ms = vm_roce_run_timer(dev, timeout_ms);
        if (!error && sources[LEAVE].revents) {
            error = succession_request(dev);
        }
        if (!error && succession_is_due(&dev->succession)) {
            error = succession_run(dev);
            timeout_ms = dev->frozen && !dev->succession.deadline_ns
                         ? -1 : SUCCESSION_ASK_MS;
        }
    }

    if (error == ESHUTDOWN) {
        close(dev->server.fd);
    } else {
        end_client(dev, error);
    }
    set_nic(dev, &sources[NIC], -1);
    set_refused(&sources[REFUSED], -1);
    if (error != ECANCELED && succession_is_due(&dev->succession)) {
        return ESHUTDOWN;
    }
    return error == ECONNRESET ? 0 : error;
}
