/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "fuzz/vm-calls.h"

#include <poll.h>

#include "frontend/vm/vm-private.h"
#include "fuzz/fuzz.h"
#include "support/vm-driver.h"
#include "support/vm-host.h"

#define MAIN_LOOP_FDS 10        /* Its thread's other waits have fewer. */

/* Main loops hold it for reading while they work, and a call for writing. */
static pthread_rwlock_t loops_lock = PTHREAD_RWLOCK_INITIALIZER;
static _Thread_local bool is_loop;

static struct vm_device *callee;
static void (*on_request)(void *);
static void *on_request_aux;

FUZZ_WRAP(poll);
FUZZ_WRAP(vm_client_read32);
FUZZ_WRAP(vm_client_write32);
FUZZ_WRAP(vm_device_serve);

/* Saves the reading of /proc/self/maps, which a sanitizer makes long. */
static enum ram_sharing
assume_shared(int client_fd, int fd)
{
    return RAM_SHARED;
}

int
wrap_vm_device_serve(struct vm_device *dev, int fd, int listen_fd,
                     int nic_listen_fd, int stop_fd)
{
    dev->config.look_up_sharing = assume_shared;
    pthread_rwlock_rdlock(&loops_lock);
    is_loop = true;

    int error = real_vm_device_serve(dev, fd, listen_fd, nic_listen_fd,
                                     stop_fd);
    is_loop = false;
    pthread_rwlock_unlock(&loops_lock);
    return error;
}

int
wrap_poll(struct pollfd *fds, nfds_t n, int timeout_ms)
{
    if (!is_loop || n < MAIN_LOOP_FDS) {
        return real_poll(fds, n, timeout_ms);
    }
    pthread_rwlock_unlock(&loops_lock);

    int result = real_poll(fds, n, timeout_ms);
    pthread_rwlock_rdlock(&loops_lock);
    return result;
}

static int
call(bool writes, uint32_t region, uint64_t offset, void *value)
{
    const struct vfu_access access = { offset, region, sizeof(uint32_t) };

    pthread_rwlock_wrlock(&loops_lock);

    int error = writes ? callee->server.ops->write(callee, &access, value)
                       : callee->server.ops->read(callee, &access, value);
    pthread_rwlock_unlock(&loops_lock);
    return error;
}

int
wrap_vm_client_write32(struct vm_client *client, uint32_t region,
                       uint64_t offset, uint32_t value)
{
    if (callee && region == DRV_BAR_REGS && offset == DRV_REG_REQUEST) {
        on_request(on_request_aux);
    }
    return callee ? call(true, region, offset, &value)
                  : real_vm_client_write32(client, region, offset, value);
}

int
wrap_vm_client_read32(struct vm_client *client, uint32_t region,
                      uint64_t offset, uint32_t *valuep)
{
    return callee ? call(false, region, offset, valuep)
                  : real_vm_client_read32(client, region, offset, valuep);
}

void
vm_calls_begin(struct vm_host *host, void (*requested)(void *), void *aux)
{
    callee = vm_host_device(host);
    on_request = requested;
    on_request_aux = aux;
}

void
vm_calls_end(void)
{
    callee = NULL;
}
