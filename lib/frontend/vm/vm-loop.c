/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The device's main loop: it serves one QEMU, on all of its sockets. */

#include "frontend/vm/vm-device.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "endpoint/handover.h"
#include "frontend/vm/migration/stale-guest.h"
#include "frontend/vm/net/cm-proxy.h"
#include "frontend/vm/net/nic.h"
#include "frontend/vm/vm-private.h"

/* Between two attempts at notifications that found their ring full. */
#define DEFERRED_MS 5

/* poll() looks in this order, so with a connection that came after the client
 * left it also reports the hangup. */
enum source {
    WAKE,
    STOP,
    LEAVE,
    WATCHDOG,
    INSPECTOR,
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
        nic_set_handlers(nic, vm_dhcp_serve, vm_roce_solicit, dev);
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
        vm_gid_note_vlan(dev, vlan);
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

/* Chooses the carrier's sources.  Its connection stays as it is while a
 * message waits for the agent, and a leaving device's are the successor's. */
static void
watch_carrier(const struct vm_device *dev, struct pollfd sources[N_SOURCES])
{
    const int *listen_fds = dev->config.carrier_listen_fds;
    bool leaves = dev->life.state == LIFE_LEAVING;
    bool reads = !leaves && !quiesce_is_pending(&dev->quiesce);

    sources[CARRIER_LISTENER].fd = reads && listen_fds ? listen_fds[0] : -1;
    sources[QTEST_LISTENER].fd = reads && listen_fds ? listen_fds[1] : -1;
    sources[CARRIER].fd = reads ? dev->carrier.fd : -1;
    sources[QTEST].fd = leaves ? -1 : dev->msix.qtest.fd;
}

static bool
carrier_has_work(const struct vm_device *dev,
                 const struct pollfd sources[N_SOURCES])
{
    return (sources[CARRIER_LISTENER].revents | sources[QTEST_LISTENER].revents
            | sources[CARRIER].revents | sources[QTEST].revents
            || dev->carrier.log.bits || quiesce_is_answered(&dev->quiesce))
           && !(sources[CLIENT].revents & POLLHUP)
           && dev->life.state != LIFE_LEAVING;
}

static void
run_carrier(struct vm_device *dev, struct pollfd sources[N_SOURCES])
{
    if (sources[QTEST].revents) {
        msix_run_qtest(dev);
    }
    if (sources[CARRIER].revents || quiesce_is_answered(&dev->quiesce)) {
        carrier_run(dev, sources[STOP].fd);
    }
    if (dev->life.state == LIFE_LOADING || quiesce_is_pending(&dev->quiesce)) {
        return;
    }
    int fd = take_own_connection(dev, &sources[CARRIER_LISTENER], "vhost-user",
                                 dev->carrier.fd);
    if (fd >= 0) {
        carrier_set_fd(dev, fd);
    }
    fd = take_own_connection(dev, &sources[QTEST_LISTENER], "qtest",
                             dev->msix.qtest.fd);
    if (fd >= 0) {
        msix_set_qtest_fd(dev, fd);
    }
    carrier_run_log(dev);
}

/* Keeps the port's id for a successor, and notices the port's loss. */
static void
follow_port(struct vm_device *dev)
{
    const struct handover_port port = handover_get_port(dev->core);

    if (port.id != dev->port_id) {
        dev->port_id = port.id;
        journal_note_device(dev);
    }
    if (port.has_left && !dev->has_left_port) {
        dev->has_left_port = true;
        vm_device_log(dev, "the VM's port was deleted, and another has its "
                      "name; the VM has no RDMA until QEMU is started again");
    }
}

/* The program is to stop.  Returns 0, or ECANCELED if it does so at once. */
static int
run_stop(struct vm_device *dev, struct pollfd *source)
{
    if (!dev->config.left_port) {
        return ECANCELED;
    }
    source->fd = -1;
    dev->has_left_port = true;
    if (!vm_device_is_frozen(dev)) {
        vm_qp_fail_connected(dev);
    }
    handover_leave_port(dev->core);
    vm_device_log(dev, "the device has left its port, and answers QEMU until "
                  "that ends; the VM has no RDMA until QEMU is started again");
    dev->config.left_port(dev->config.aux);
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
    if (vm_device_is_frozen(dev)) {
        return 0;               /* state_thaw() wakes it again. */
    }
    if (atomic_exchange(&dev->missed, false)) {
        vm_port_explain_miss(dev, atomic_load(&dev->missed_addr));
    }
    if (atomic_exchange(&dev->port_changed, false)) {
        follow_port(dev);
        stale_guest_follow_agent(dev);
    }
    if (atomic_exchange(&dev->gids_changed, false)) {
        vm_gid_map(dev);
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

static struct pollfd
hangup_of(const int *fdp)
{
    return (struct pollfd) { .fd = fdp ? *fdp : -1 };
}

/* Tells the agent that 'process' is dead, if its 'source' has an event. */
static void
note_death(struct vm_device *dev, struct pollfd *source,
           enum port_vm_process process)
{
    if (source->revents) {
        source->fd = -1;
        dev->lacks |= PORT_VM_LACKS(process);
        vm_port_report(dev);
    }
}

/* The keeper has ended, as it does after a stop. */
static void
tell_of_keeper(struct vm_device *dev)
{
    if (!dev->has_left_port) {
        vm_device_log(dev, "the main process of pvrdma-vm has died, so the "
                      "device cannot be reloaded or replaced; migrate the VM "
                      "or shut it down, and start pvrdma-vm again");
    }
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
    int error = poller_map(dev, vm_port_get_doorbells(dev), -1);

    handover_set_presence(dev->core, PORT_VM_WAITS);
    vm_port_report(dev);
    vfu_init(&dev->server, fd, &dev->journal.head->stream);
    journal_start(dev);
    return check_poller(dev, error ? error : poller_start(&dev->poller));
}

/* The same for the client and the vmxnet3 of a predecessor. */
static int
resume_client(struct vm_device *dev, struct pollfd sources[N_SOURCES])
{
    succession_start(dev);
    sources[CLIENT].fd = dev->server.fd;
    set_nic(dev, &sources[NIC], dev->succession.nic_fd);
    dev->succession.nic_fd = -1;
    if (dev->nic) {
        nic_set_position(dev->nic, dev->journal.head->nic);
    }
    return dev->life.error ? dev->life.error : vfu_handle_input(&dev->server);
}

static bool
is_to_leave(const struct vm_device *dev)
{
    return quiesce_is_wanted(&dev->quiesce)
           || quiesce_is_granted(&dev->quiesce);
}

/* Ends the connection, and all that the guest has. */
static void
end_client(struct vm_device *dev, int error)
{
    if (error == ECANCELED) {
        vfu_finish(&dev->server);
    }
    journal_discard(&dev->journal);
    if (vm_device_is_frozen(dev)) {     /* Tell no peer. */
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
 * Returns 0 when the client has left; ECANCELED when 'stop_fd' is readable,
 * unless the configuration has 'left_port'; ESHUTDOWN when the device was
 * asked to leave and has, with or without a client; or another positive errno,
 * which it has logged, if the client is broken. */
int
vm_device_serve(struct vm_device *dev, int fd, int listen_fd,
                int nic_listen_fd, int stop_fd)
{
    const struct vm_keeper *keeper = dev->config.keeper;
    struct pollfd sources[N_SOURCES] = {
        [CLIENT] = { fd, POLLIN },
        [WAKE] = { dev->wake_fd, POLLIN },
        [STOP] = { stop_fd, POLLIN },
        [LEAVE] = { keeper ? keeper->leave_fd : -1, POLLIN },
        [WATCHDOG] = hangup_of(dev->config.watchdog_fd),
        [INSPECTOR] = hangup_of(dev->config.inspector_fd),
        [LISTENER] = { listen_fd, POLLIN },
        [REFUSED] = { -1, POLLIN },
        [NIC_LISTENER] = { nic_listen_fd, POLLIN },
        [NIC] = { -1, POLLIN },
        [CARRIER_LISTENER] = { -1, POLLIN },
        [QTEST_LISTENER] = { -1, POLLIN },
        [CARRIER] = { -1, POLLIN },
        [QTEST] = { -1, POLLIN },
    };
    int timeout_ms = -1;
    int error = fd >= 0 ? begin_client(dev, fd) : resume_client(dev, sources);

    while (!error) {
        watch_carrier(dev, sources);
        if (poll(sources, N_SOURCES,
                 quiesce_limit_timeout(&dev->quiesce, timeout_ms)) < 0) {
            continue;           /* Interrupted, or short of memory. */
        }
        run_nic(dev, &sources[NIC]);

        /* Connections that come after the client has left are the next VM. */
        if (!(sources[CLIENT].revents & POLLHUP)) {
            run_listener(dev, sources);
            run_nic_listener(dev, sources);
        }
        error = sources[STOP].revents ? run_stop(dev, &sources[STOP])
                : sources[WAKE].revents ? run_woken(dev) : 0;
        if (!error && sources[CLIENT].revents) {
            error = vfu_run(&dev->server);
        }
        timeout_ms = -1;
        quiesce_run(dev);
        if (!error && carrier_has_work(dev, sources)) {
            run_carrier(dev, sources);
            timeout_ms = dev->carrier.log.bits ? CARRIER_FLUSH_MS : -1;
        }
        if (!vm_device_is_frozen(dev) && interrupt_run(&dev->interrupts)) {
            timeout_ms = DEFERRED_MS;
        }
        timeout_ms = vm_roce_run_timer(dev, timeout_ms);
        timeout_ms = command_run_held(dev, timeout_ms);
        if (!error && sources[LEAVE].revents && quiesce_read_request(dev)) {
            tell_of_keeper(dev);
            note_death(dev, &sources[LEAVE], PORT_VM_KEEPER);
        }
        note_death(dev, &sources[WATCHDOG], PORT_VM_WATCHDOG);
        note_death(dev, &sources[INSPECTOR], PORT_VM_INSPECTOR);
        if (!error && (is_to_leave(dev) || vm_device_is_frozen(dev))) {
            error = vm_life_run(dev);
            timeout_ms = quiesce_is_wanted(&dev->quiesce) ? QUIESCE_ASK_MS
                                                          : timeout_ms;
        }
    }

    if (error == ESHUTDOWN) {
        close(dev->server.fd);
    } else {
        end_client(dev, error);
    }
    set_nic(dev, &sources[NIC], -1);
    set_refused(&sources[REFUSED], -1);
    if (error != ECANCELED && is_to_leave(dev)) {
        return ESHUTDOWN;
    }
    return error == ECONNRESET ? 0 : error;
}
