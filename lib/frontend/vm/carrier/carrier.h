/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_CARRIER_CARRIER_H
#define FRONTEND_VM_CARRIER_CARRIER_H 1

/* Migration under a QEMU whose vfio-user client knows none.
 * =========================================================
 *
 * The VM has an idle vhost-user-fs device, the carrier, and this is its back
 * end.  Once the guest's virtiofs driver has bound it, QEMU gives it a dirty
 * log, tells it when the VM stops and starts, and carries its state.
 *
 *     SET_FEATURES            LIFE_COPY_BEGINS with LOG_ALL, or LIFE_COPY_ENDS
 *     SET_VRING_ENABLE        LIFE_VM_STARTS
 *     GET_VRING_BASE          LIFE_VM_STOPS
 *     RESET_DEVICE            LIFE_REPORTS_END: the stop was the driver's
 *     SET_DEVICE_STATE_FD     LIFE_SAVE, LIFE_SAVE_UNUSED or LIFE_LOAD
 *     CHECK_DEVICE_STATE      their result; qtest_restore_pci() after a load
 *
 * Place: vm-loop.c calls this.  It makes events for life/vm-life.c.
 *
 * Thread-safety: the device's thread.
 *
 * Trust: QEMU may send anything, in any order. */

#include <stdint.h>

#include "frontend/vm/migration/dirty.h"
#include "frontend/vm/migration/migration.h"

/* No message tells the device its PCI slot, so the carrier's number of request
 * queues does: one for this slot, two for the next, and so on around the
 * bus.  Slot 0, which the host bridge has on the root bus, stands for the slot
 * behind the device's own root port.  An expander fixes that bus's number. */
#define CARRIER_FIRST_SLOT 0x10
#define CARRIER_N_SLOTS 32
#define CARRIER_EXPANDER_BUS 126
#define CARRIER_ROOT_PORT_BUS (CARRIER_EXPANDER_BUS + 1)

enum carrier_transfer {
    CARRIER_FAILED,
    CARRIER_SAVED,
    CARRIER_LOADING,
    CARRIER_NOT_LOADED,
};

/* In the journal's head. */
struct carrier_status {
    struct state_pci pci;
    uint8_t has_pci;            /* 'pci' is that of the present stop. */
    uint8_t started;            /* Of a struct life_record. */
    uint8_t last_queue;         /* Its highest index. */
    uint8_t transfer;           /* The last one: enum carrier_transfer. */
};

/* The pipe of SET_DEVICE_STATE_FD, until the state has passed. */
struct carrier_pipe {
    bool is_open;
    bool is_load;
    int fd;                     /* -1 also if QEMU has sent none. */
    uint8_t *bytes;             /* The image to be loaded, once it is read. */
    size_t size;
};

struct carrier {
    int fd;                     /* The vhost-user connection, or -1. */
    struct carrier_pipe pipe;
    struct dirty_log log;       /* While QEMU reads it. */
    uint64_t flush_ns;          /* When 'log' is due. */
    uint64_t pass_ns;           /* When QEMU began its present pass. */
};

void carrier_uninit(struct carrier *);
void carrier_set_fd(struct vm_device *, int fd);

void carrier_run(struct vm_device *, int stop_fd);

/* To be called at least this often while there is a log. */
#define CARRIER_FLUSH_MS 20
void carrier_run_log(struct vm_device *);

#endif /* lib/frontend/vm/carrier/carrier.h */
