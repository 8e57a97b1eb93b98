/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What QEMU gets for the watched doorbells: pages to map, or eventfds. */

#include <errno.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "frontend/vm/vm-private.h"

enum { SIGNAL_QP, SIGNAL_CQ, N_SIGNALS };

/* Returns a file for the pages of a poller that never sleeps, or -1.  Takes
 * 'fd' for that, unless it is -1. */
static int
prepare_plain_pages(int fd)
{
    if (fd < 0) {
        fd = memfd_create("pvrdma-uar", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    }
    if (fd >= 0 && (ftruncate(fd, VM_UAR_SIZE)
                    || fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW))) {
        close(fd);
        return -1;
    }
    return fd;
}

static bool
are_plain_pages(int fd)
{
    int seals = fcntl(fd, F_GET_SEALS);

    return seals > 0 && seals & F_SEAL_SHRINK;
}

static bool
is_eventfd(int fd)
{
    struct stat st;

    return !fstat(fd, &st) && !(st.st_mode & S_IFMT);
}

static void
close_if_open(int *fdp)
{
    if (*fdp >= 0) {
        close(*fdp);
    }
    *fdp = -1;
}

/* Takes the eventfds for the kernel's two words.  Nobody reads 'sink_fd',
 * since a kernel's CQ counts as armed at all times. */
static void
use_signal(struct vm_device *dev, int fd, int sink_fd)
{
    struct vfu_region *region = &dev->server.regions[ABI_BAR_UAR];
    struct vm_poller *poller = &dev->poller;

    region->signals[SIGNAL_QP] = (struct vfu_signal) { ABI_UAR_QP, fd };
    region->signals[SIGNAL_CQ] = (struct vfu_signal) { ABI_UAR_CQ, sink_fd };
    region->n_signals = N_SIGNALS;
    poller->alarm_fd = fd;
    poller->is_signalled = poller->may_sleep = true;
    poller->handler = (struct device_handler) {
        .begin_round = poller_begin_pushes, .end_round = poller_end_pushes,
    };
    device_set_handler(dev->core, &poller->handler);
}

/* Makes the UAR pages that QEMU is to map in 'mode', if any.  Takes 'fd'
 * unless that is -1: a predecessor's pages or eventfd.  Returns 0 or a
 * positive errno. */
int
poller_map(struct vm_device *dev, enum doorbells mode, int fd)
{
    struct vfu_region *region = &dev->server.regions[ABI_BAR_UAR];
    struct vm_poller *poller = &dev->poller;

    poller->mode = mode;
    if (mode == DOORBELLS_TRAPPED) {
        return 0;
    }
    poller->n_pages = mode == DOORBELLS_POLLED ? VM_N_UARS : 1;
    if (mode == DOORBELLS_AUTO && is_eventfd(fd)) {
        int sink_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

        use_signal(dev, fd, sink_fd);
        return sink_fd < 0 ? EMFILE : 0;
    }
    region->map_size = (uint64_t) poller->n_pages * ABI_PAGE_SIZE;

    const int *waking = dev->config.waking_fds;
    poller->may_sleep = waking && waking[0] >= 0
                        && (fd < 0 || !are_plain_pages(fd));
    if (poller->may_sleep) {
        region->fd = fd >= 0 ? fd : fcntl(waking[0], F_DUPFD_CLOEXEC, 0);
        poller->alarm_fd = fcntl(waking[1], F_DUPFD_CLOEXEC, 0);
    } else {
        region->fd = prepare_plain_pages(fd);
        poller->alarm_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    }
    if (region->fd < 0 || poller->alarm_fd < 0) {
        return errno;
    }
    void *uar = mmap(NULL, VM_UAR_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED,
                     region->fd, 0);
    if (uar == MAP_FAILED) {
        return errno;
    }
    poller->uar = uar;
    return 0;
}

/* Replaces the pages of a stopped poller without objects by a signal.  Returns
 * 0, or a positive errno with nothing changed. */
int
poller_replace_pages(struct vm_device *dev)
{
    int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int sink_fd = fd < 0 ? -1 : eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

    if (sink_fd < 0) {
        int error = errno;

        close_if_open(&fd);
        return error;
    }
    poller_unmap(dev);
    use_signal(dev, fd, sink_fd);
    return 0;
}

/* The thread has ended. */
void
poller_unmap(struct vm_device *dev)
{
    struct vfu_region *region = &dev->server.regions[ABI_BAR_UAR];
    struct vm_poller *poller = &dev->poller;

    if (poller->uar) {
        munmap(poller->uar, VM_UAR_SIZE);
        poller->uar = NULL;
    }
    if (region->n_signals) {
        close_if_open(&region->signals[SIGNAL_CQ].fd);
    }
    close_if_open(&region->fd);
    close_if_open(&poller->alarm_fd);
}
