/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/vm-host.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "frontend/vm/vm-device.h"

#define MAX_HOSTS 32

struct vm_host {
    /* Immutable after creation. */
    struct vm_config config;
    pthread_t thread;
    int fd;                     /* The connection; the device closes it. */
    int stop_fd;                /* An eventfd that ends the thread. */
    int ended_fd;               /* An eventfd: the device is closed. */
    size_t slot;                /* In 'devices'. */

    pthread_mutex_t mutex;
    char log[8192];             /* The first lines; guarded by 'mutex'. */
};

/* The open devices, for the signal handler. */
static struct vm_device *_Atomic devices[MAX_HOSTS];
static _Atomic bool slot_is_taken[MAX_HOSTS];
static struct sigaction old_sigbus;

static void
handle_sigbus(int signr, siginfo_t *info, void *context)
{
    for (size_t i = 0; i < MAX_HOSTS; i++) {
        struct vm_device *dev = atomic_load(&devices[i]);

        if (dev && vm_device_fault(dev, info->si_addr)) {
            return;
        }
    }
    /* The access is repeated, and then is fatal. */
    sigaction(SIGBUS, &old_sigbus, NULL);
}

static void
install_sigbus_handler(void)
{
    const struct sigaction action = { .sa_sigaction = handle_sigbus,
                                      .sa_flags = SA_SIGINFO };

    sigaction(SIGBUS, &action, &old_sigbus);
}

static void
keep_line(void *host_, const char *line)
{
    struct vm_host *host = host_;

    pthread_mutex_lock(&host->mutex);
    size_t used = strlen(host->log);
    snprintf(&host->log[used], sizeof host->log - used, "%s\n", line);
    pthread_mutex_unlock(&host->mutex);
    if (getenv("PVRDMA_TEST_VM_LOG")) {
        fprintf(stderr, "  device %zu: %s\n", host->slot, line);
    }
}

static void *
serve(void *host_)
{
    struct vm_host *host = host_;
    struct vm_device *dev = vm_host_device(host);

    vm_device_serve(dev, host->fd, -1, -1, host->stop_fd);
    atomic_store(&devices[host->slot], NULL);
    vm_device_close(dev);
    eventfd_write(host->ended_fd, 1);
    return NULL;
}

static void
free_host(struct vm_host *host)
{
    close(host->stop_fd);
    close(host->ended_fd);
    pthread_mutex_destroy(&host->mutex);
    atomic_store(&slot_is_taken[host->slot], false);
    free(host);
}

/* Opens a device on the port whose directory is 'port_dir' and serves it.
 * Stores the client's end of the connection, the caller's to close, in '*fdp'.
 * Returns 0 or the error of vm_device_open(). */
int
vm_host_start(const char *port_dir, enum doorbells doorbells,
              struct vm_host **hostp, int *fdp)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct vm_host *host = calloc(1, sizeof *host);
    struct vm_device *dev;
    int fds[2];

    if (!host) {
        abort();
    }
    pthread_once(&once, install_sigbus_handler);
    while (atomic_exchange(&slot_is_taken[host->slot], true)) {
        if (++host->slot == MAX_HOSTS) {
            abort();
        }
    }
    host->config = (struct vm_config) {
        .port_dir = port_dir, .log = keep_line, .aux = host,
        .doorbells = doorbells ? doorbells : DOORBELLS_TRAPPED,
    };
    host->stop_fd = eventfd(0, EFD_CLOEXEC);
    host->ended_fd = eventfd(0, EFD_CLOEXEC);
    pthread_mutex_init(&host->mutex, NULL);

    int error = vm_device_open(&host->config, &dev);
    if (error) {
        free_host(host);
        return error;
    }
    if (host->stop_fd < 0 || host->ended_fd < 0
        || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds)) {
        abort();
    }
    host->fd = fds[0];
    atomic_store(&devices[host->slot], dev);
    if (pthread_create(&host->thread, NULL, serve, host)) {
        abort();
    }
    *hostp = host;
    *fdp = fds[1];
    return 0;
}

/* Ends the device, if it still runs, and frees 'host', which may be NULL. */
void
vm_host_stop(struct vm_host *host)
{
    if (host) {
        eventfd_write(host->stop_fd, 1);
        pthread_join(host->thread, NULL);
        free_host(host);
    }
}

/* Returns the device, which is valid until its connection ends. */
struct vm_device *
vm_host_device(struct vm_host *host)
{
    return atomic_load(&devices[host->slot]);
}

/* Returns true if the device is closed within 'timeout_ms'. */
bool
vm_host_wait_for_end(struct vm_host *host, int timeout_ms)
{
    struct pollfd pfd = { .fd = host->ended_fd, .events = POLLIN };

    return poll(&pfd, 1, timeout_ms) > 0;
}

/* Returns true if a line of the log contains 'text'; for "", if there is any
 * line. */
bool
vm_host_has_logged(struct vm_host *host, const char *text)
{
    pthread_mutex_lock(&host->mutex);
    bool found = host->log[0] && strstr(host->log, text);
    pthread_mutex_unlock(&host->mutex);
    return found;
}
