/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/vm-device.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/clock.h"
#include "endpoint/handover.h"
#include "frontend/vm/journal/describe.h"
#include "frontend/vm/journal/records.h"
#include "frontend/vm/net/cm-proxy.h"
#include "frontend/vm/net/nic.h"
#include "frontend/vm/state/state.h"
#include "frontend/vm/vm-private.h"
#include "verbs/cq.h"
#include "verbs/qp.h"
#include "verbs/srq.h"

static_assert(VM_SLOT_FILES - VM_SLOT_VECTORS == ABI_N_VECTORS, "slots");
static_assert(VM_N_SLOTS - VM_SLOT_FILES == GUEST_MEMORY_MAX_FILES, "slots");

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
    if (object) {
        vm_explain_event(object, event);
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
handle_disks(void *dev_, const struct disks_answer *answer)
{
    struct vm_device *dev = dev_;

    pthread_mutex_lock(&dev->misc_lock);
    if (dev->nic) {
        nic_tell_disks(dev->nic, answer);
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
                 doorbells <= DOORBELLS_MAPPED ? doorbells : DOORBELLS_UNSET);
    atomic_store(&dev->poller.max_pause_ns, us * CLOCK_NS_PER_US);
    poller_wake(&dev->poller);
}

static void
handle_port_change(void *dev_)
{
    struct vm_device *dev = dev_;

    atomic_store(&dev->port_changed, true);
    vm_device_wake(dev);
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

static void
log_guest_error(void *dev, const char *line)
{
    vm_log_guest_error(dev, "%s", line);
}

static const struct device_ops core_ops = {
    .event = handle_event,
    .explain = log_guest_error,
    .cm = gsi_handle_message,
    .cm_again = gsi_handle_again,
    .neighbour = handle_neighbour,
    .disks = handle_disks,
    .hca_problem = handle_hca_problem,
    .settings = handle_settings,
    .port_changed = handle_port_change,
    .dhcp = vm_dhcp_handle_lease,
    .routes = vm_dhcp_handle_routes,
    .left = quiesce_handle_answer,
    .vm = true,
    .tap = &vm_roce_tap_ops,
    .roce_link = vm_roce_handle_link,
};

/* Life cycle. */

/* Makes an empty device.  Stores it in '*devp', where it is to be closed also
 * on failure.  Returns 0 or a positive errno. */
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
    dev->memory.changed = journal_note_range;
    dev->memory.kept = config->mappings;
    dev->journal.fd = -1;
    dev->succession.client_fd = dev->succession.nic_fd = -1;
    dev->carrier.fd = dev->carrier.pipe.fd = dev->msix.qtest.fd = -1;
    pthread_mutex_init(&dev->misc_lock, NULL);
    id_table_init_sparse(&dev->qps_by_qpn);
    interrupt_init(&dev->interrupts);
    pci_init(dev);
    vm_roce_init(&dev->roce);
    poller_init(&dev->poller);
    handle_settings(dev, DOORBELLS_UNSET, 0);

    /* Each of these is undone by vm_device_close(), whatever its result. */
    dev->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int error = dev->wake_fd < 0 ? errno : guest_memory_init(&dev->memory);
    int gsi_error = gsi_init(dev);

    return error ? error : gsi_error;
}

/* Gives 'dev' its session.  Returns as device_open(). */
static int
open_port(struct vm_device *dev, const struct handover_wish *wish)
{
    int error = handover_open(dev->config.port_dir, wish, &core_ops, dev,
                              &dev->core);

    if (!error) {
        dev->port_id = handover_get_port(dev->core).id;
        vm_port_init(dev);
        vm_gid_map(dev);
        vm_port_report(dev);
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

    error = error ? error : open_port(*devp, &(struct handover_wish) { 0 });
    error = error ? error : journal_create(&(*devp)->journal);
    error = error ? error : vm_device_make_tables(*devp);
    error = error ? error : gsi_listen(*devp);
    if (!error) {
        handover_set_presence((*devp)->core, PORT_VM_ABSENT);
        vm_port_report(*devp);
    }
    return close_on_error(devp, error);
}

/* Objects need the agent, so a device without its port has none. */
static int
load(struct vm_device *dev, const int fds[VM_N_SLOTS], bool with_objects)
{
    struct records records = { .all = NULL };
    void *log = NULL;
    int error = succession_read(dev, fds, &log, &records);
    const struct handover_wish wish = {
        .port_id = state_get_port_id(&records, STATE_CLIENT),
        .goes_on = dev->config.may_lack_port,
        .has_left = dev->config.lacks_port,
        .is_stale = !error && dev->journal.head->migration.guest_is_stale,
    };

    error = error ? error : open_port(dev, &wish);
    if (!error) {
        struct device_attr attr;

        device_get_attr(dev->core, &attr);
        error = succession_load(dev, fds, &records,
                                with_objects && attr.n_gids);
    }
    free(records.all);
    free(log);
    return error;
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
        error = error ? error : load(*devp, fds, with_objects);
        close_on_error(devp, error);
    }
    return error;
}

/* Returns the cause of an 'error' of vm_device_load() that will not pass, or
 * NULL for one that may. */
const char *
vm_device_explain(int error)
{
    return state_explain(error);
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
    close_if_open(dev->msix.qtest.fd);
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
