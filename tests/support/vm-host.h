/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_VM_HOST_H
#define SUPPORT_VM_HOST_H 1

/* A VM's device in a thread of the test.
 * ======================================
 *
 * Does what pvrdma-vm does for one QEMU, on a socketpair: it serves the device
 * until the connection ends, closes the device, keeps its log, and passes
 * SIGBUS to vm_device_fault().  It is the device's keeper too.
 *
 *     vm_host_start(port_dir, DOORBELLS_AUTO, &host, &fd);
 *     vm_driver_open(fd, &config, &driver);
 *     ...
 *     vm_driver_close(driver);
 *     vm_host_stop(host);
 *
 * With PVRDMA_TEST_VM_LOG in the environment, the log also goes to stderr.
 *
 * Thread-safety: one thread per host. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/doorbells.h"

struct vm_device;
struct vm_host;

int vm_host_start(const char *port_dir, enum doorbells, struct vm_host **,
                  int *fdp);
int vm_host_start_waking(const char *port_dir, enum doorbells,
                         struct vm_host **, int *fdp, int *alarm_fdp);
void vm_host_stop(struct vm_host *);

/* The records of a device's journal, in memory from malloc(). */
struct vm_host_log {
    uint8_t *bytes;
    size_t size;
};
typedef void vm_host_edit_func(void *aux, struct vm_host_log *);

struct vm_host_log vm_host_read_log(struct vm_host *);
int vm_host_reload(struct vm_host *, vm_host_edit_func *, void *aux);
int vm_host_crash(struct vm_host *);
int vm_host_connect_carrier(const struct vm_host *, bool qtest);
int vm_host_connect_nic(const struct vm_host *);

struct vm_device *vm_host_device(struct vm_host *);
bool vm_host_wait_for_end(struct vm_host *, int timeout_ms);
bool vm_host_has_logged(struct vm_host *, const char *text);
size_t vm_host_count_logged(struct vm_host *, const char *text);

#endif /* tests/support/vm-host.h */
