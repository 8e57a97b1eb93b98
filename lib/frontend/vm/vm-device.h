/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_VM_DEVICE_H
#define FRONTEND_VM_VM_DEVICE_H 1

/* The PVRDMA device of one virtual machine.
 * =========================================
 *
 * A vfio-user server that shows QEMU the PCI function which Linux's vmw_pvrdma
 * drives, and an endpoint of a port that executes what the driver asks for.
 *
 * Place: utilities/vm/worker.c calls this; the device calls the verbs core.
 *
 * Life cycle: one device serves one QEMU.  Closing it ends the session with
 * the agent, which reclaims everything that the guest had.
 *
 *     vm_device_open(&config, &dev);
 *     vm_device_serve(dev, accept(...), listen_fd, nic_listen_fd, stop_fd);
 *     vm_device_close(dev);
 *
 * With a keeper, a successor can take the QEMU over after the device has left
 * or crashed.  It begins with vm_device_load() instead.
 *
 * Thread-safety: one thread calls all functions but vm_device_fault().  The
 * core runs a second thread.
 *
 * Trust: the guest and QEMU are not trusted. */

#include <stdint.h>

#include "frontend/vm/host/ram-mappings.h"
#include "frontend/vm/host/ram-sharing.h"
#include "wire/doorbells.h"

struct vm_device;

/* The descriptors that a successor needs. */
enum vm_slot {
    VM_SLOT_JOURNAL,            /* Without it there is no client. */
    VM_SLOT_CLIENT,
    VM_SLOT_NIC,
    VM_SLOT_UAR,                /* The doorbells' pages, or their eventfd. */
    VM_SLOT_CARRIER,
    VM_SLOT_QTEST,
    VM_SLOT_VECTORS,
    VM_SLOT_FILES = VM_SLOT_VECTORS + 3,        /* Of the guest's memory. */
    VM_N_SLOTS = VM_SLOT_FILES + 512
};

/* Something that outlives the device. */
struct vm_keeper {
    /* Keeps a duplicate of 'fd' in 'slot', or nothing for -1. */
    void (*keep)(void *aux, unsigned int slot, int fd);

    /* Up to 8 bytes on this descriptor ask the device to leave.  It does so by
     * returning from vm_device_serve(), or calls 'stays' with cause and
     * remedy.  If the agent was only late, it then still leaves. */
    int leave_fd;
    void (*stays)(void *aux, const char *why);
    void *aux;
};

struct vm_config {
    const char *port_dir;       /* Directory of the port's socket. */

    /* Each of these that is 0 is the port's option, or else the default. */
    enum doorbells doorbells;
    uint32_t max_pause_us;

    /* For a process that cannot call ram_sharing_look_up() itself, or NULL. */
    ram_sharing_func *look_up_sharing;

    const struct vm_keeper *keeper;     /* Or NULL. */
    struct ram_mappings *mappings;      /* For those of closed devices, or
                                         * NULL. */

    /* The listening sockets for vhost-user and qtest (migration/carrier.h), or
     * NULL.  They take a keeper. */
    const int *carrier_listen_fds;

    /* A file of VM_UAR_SIZE bytes for the doorbell pages, and an eventfd.  The
     * first access to a page after MADV_REMOVE signals the eventfd, so an idle
     * poller can sleep.  NULL, or -1 for both: the poller only pauses. */
    const int *waking_fds;

    /* Each of these hangs up when the process of that name dies, which the
     * device then reports.  NULL, or -1: there is no such process. */
    const int *watchdog_fd, *inspector_fd;

    /* For vm_device_load(): the device goes on without its port if there is
     * none of that name, or in any case. */
    bool may_lack_port, lacks_port;

    /* Unless this is NULL, a device that is to stop only gives its port up,
     * and then calls this.  QEMU would abort without the device. */
    void (*left_port)(void *aux);

    /* Takes a line for the operator, without a newline.  Any thread may call
     * it; the device limits the rate. */
    void (*log)(void *aux, const char *line);
    void *aux;
};

int vm_device_open(const struct vm_config *, struct vm_device **);
int vm_device_load(const struct vm_config *, const int fds[VM_N_SLOTS],
                   bool with_objects, struct vm_device **);
int vm_device_serve(struct vm_device *, int fd, int listen_fd,
                    int nic_listen_fd, int stop_fd);
const char *vm_device_explain(int load_error);
void vm_device_close(struct vm_device *);

struct device *vm_device_core(const struct vm_device *);
bool vm_device_fault(struct vm_device *, void *addr);

#endif /* lib/frontend/vm/vm-device.h */
