/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/vm-host.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "frontend/vm/journal/journal.h"
#include "frontend/vm/poller/poller.h"
#include "frontend/vm/vm-device.h"

#define MAX_HOSTS 32

struct vm_host {
    /* Immutable after creation. */
    struct vm_config config;
    int waking_fds[2];          /* Of 'config'. */
    pthread_t thread;
    int fd;                     /* The connection; the device closes it. */
    int stop_fd;                /* An eventfd that ends the thread. */
    int ended_fd;               /* An eventfd: the device is closed. */
    int carrier_listen_fds[2];
    int nic_listen_fd;
    size_t slot;                /* In 'devices'. */

    /* The thread's, but for a reload's request and result. */
    struct vm_keeper keeper;
    int kept[VM_N_SLOTS];
    vm_host_edit_func *edit;    /* Or NULL. */
    void *edit_aux;
    int result;
    sem_t reloaded;

    pthread_mutex_t mutex;
    char log[32768];            /* The first lines; guarded by 'mutex'. */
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

/* The keeper. */

static void
keep(void *host_, unsigned int slot, int fd)
{
    struct vm_host *host = host_;

    if (host->kept[slot] >= 0) {
        close(host->kept[slot]);
    }
    host->kept[slot] = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

static void
stay(void *host_, const char *why)
{
    struct vm_host *host = host_;

    keep_line(host, why);
    host->result = EBUSY;
    sem_post(&host->reloaded);
}

static void
must_transfer(ssize_t n, size_t size)
{
    if (n != (ssize_t) size) {
        abort();
    }
}

/* Returns a copy of the journal's log.  The device executes no command. */
struct vm_host_log
vm_host_read_log(struct vm_host *host)
{
    struct journal journal = { .fd = -1 };
    struct vm_host_log log = { .size = 0 };
    void *bytes = NULL;

    if (journal_open(&journal, host->kept, &bytes, &log.size)) {
        abort();
    }
    journal_close(&journal);
    log.bytes = bytes;
    return log;
}

/* Makes 'log' the journal's, and frees it. */
static void
write_log(struct vm_host *host, struct vm_host_log log)
{
    const struct journal_extent extent = { sizeof(struct journal_head),
                                           log.size };
    const struct journal_extent both[2] = { extent, extent };
    int fd = host->kept[VM_SLOT_JOURNAL];

    must_transfer(pwrite(fd, log.bytes, log.size, (off_t) extent.offset),
                  log.size);
    must_transfer(pwrite(fd, both, sizeof both,
                         offsetof(struct journal_head, extents)), sizeof both);
    free(log.bytes);
}

static struct vm_device *
load_successor(struct vm_host *host)
{
    struct vm_device *dev = NULL;

    host->result = 0;
    if (host->edit) {
        struct vm_host_log original = vm_host_read_log(host);
        struct vm_host_log edited = vm_host_read_log(host);

        host->edit(host->edit_aux, &edited);
        write_log(host, edited);
        host->result = vm_device_load(&host->config, host->kept, true, &dev);
        write_log(host, original);
    }
    int error = dev ? 0
                : vm_device_load(&host->config, host->kept, true, &dev);
    if (error) {
        fprintf(stderr, "a saved device is refused: %s\n", strerror(error));
        abort();
    }
    return dev;
}

/* Replaces the device by a successor, from the log as 'edit' leaves it, if
 * that is not NULL.  Returns 0; EBUSY if the device stays; or the error for
 * the edited log, and then the successor has the original one. */
int
vm_host_reload(struct vm_host *host, vm_host_edit_func *edit, void *aux)
{
    host->edit = edit;
    host->edit_aux = aux;
    eventfd_write(host->keeper.leave_fd, 1);
    TEMP_FAILURE_RETRY(sem_wait(&host->reloaded));
    return host->result;
}

static void
replace_log(void *other, struct vm_host_log *log)
{
    free(log->bytes);
    *log = *(struct vm_host_log *) other;
}

/* The same with a successor that finds the journal as after a crash. */
int
vm_host_crash(struct vm_host *host)
{
    struct vm_host_log log = vm_host_read_log(host);

    return vm_host_reload(host, replace_log, &log);
}

/* The carrier, and the vmxnet3. */

/* Returns a listening socket whose abstract name the kernel has chosen. */
static int
listen_anywhere(void)
{
    const struct sockaddr_un un = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0 || bind(fd, (const void *) &un, sizeof un.sun_family)
        || listen(fd, 1)) {
        abort();
    }
    return fd;
}

static int
connect_to(int listen_fd)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_un un;
    socklen_t size = sizeof un;

    if (fd < 0 || getsockname(listen_fd, (void *) &un, &size)
        || connect(fd, (void *) &un, size)) {
        abort();
    }
    return fd;
}

/* Returns a connection to the device's vhost-user socket, or its 'qtest'
 * one. */
int
vm_host_connect_carrier(const struct vm_host *host, bool qtest)
{
    return connect_to(host->carrier_listen_fds[qtest]);
}

/* Returns a connection for the frames of an RDMA-only vmxnet3. */
int
vm_host_connect_nic(const struct vm_host *host)
{
    return connect_to(host->nic_listen_fd);
}

/* Life cycle. */

static void *
serve(void *host_)
{
    struct vm_host *host = host_;
    struct vm_device *dev = vm_host_device(host);

    for (int fd = host->fd; dev; fd = -1) {
        int error = vm_device_serve(dev, fd, -1, host->nic_listen_fd,
                                    host->stop_fd);

        atomic_store(&devices[host->slot], NULL);
        vm_device_close(dev);
        dev = error == ESHUTDOWN ? load_successor(host) : NULL;
        atomic_store(&devices[host->slot], dev);
        sem_post(&host->reloaded);
    }
    eventfd_write(host->ended_fd, 1);
    return NULL;
}

static void
free_host(struct vm_host *host)
{
    for (int i = 0; i < 2 && host->waking_fds[i] >= 0; i++) {
        close(host->waking_fds[i]);
    }
    close(host->stop_fd);
    close(host->ended_fd);
    close(host->carrier_listen_fds[0]);
    close(host->carrier_listen_fds[1]);
    close(host->nic_listen_fd);
    close(host->keeper.leave_fd);
    sem_destroy(&host->reloaded);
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
    return vm_host_start_waking(port_dir, doorbells, hostp, fdp, NULL);
}

/* The same.  Unless 'alarm_fdp' is NULL, the poller sleeps when it is idle,
 * and the driver has to get '*alarm_fdp', which stays the host's. */
int
vm_host_start_waking(const char *port_dir, enum doorbells doorbells,
                     struct vm_host **hostp, int *fdp, int *alarm_fdp)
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
        .keeper = &host->keeper,
        .carrier_listen_fds = host->carrier_listen_fds,
        .waking_fds = host->waking_fds,
    };
    host->waking_fds[0] = -1;
    if (alarm_fdp) {
        host->waking_fds[0] = memfd_create("doorbells", MFD_CLOEXEC);
        host->waking_fds[1] = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        *alarm_fdp = host->waking_fds[1];
        if (ftruncate(host->waking_fds[0], VM_UAR_SIZE)) {
            abort();
        }
    }
    host->carrier_listen_fds[0] = listen_anywhere();
    host->carrier_listen_fds[1] = listen_anywhere();
    host->nic_listen_fd = listen_anywhere();
    host->keeper = (struct vm_keeper) {
        .keep = keep, .stays = stay, .leave_fd = eventfd(0, EFD_CLOEXEC),
        .aux = host,
    };
    memset(host->kept, -1, sizeof host->kept);
    sem_init(&host->reloaded, 0, 0);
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

/* Returns the device, which is valid until it is replaced or its connection
 * ends. */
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

/* Returns how often the log contains 'text', which is not empty. */
size_t
vm_host_count_logged(struct vm_host *host, const char *text)
{
    size_t n = 0;

    pthread_mutex_lock(&host->mutex);
    for (const char *p = host->log; (p = strstr(p, text)); p++) {
        n++;
    }
    pthread_mutex_unlock(&host->mutex);
    return n;
}
