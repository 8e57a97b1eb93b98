/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/carrier/carrier.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "frontend/vm/carrier/vhost-user.h"
#include "frontend/vm/migration/image.h"
#include "frontend/vm/migration/report.h"

/* Without PAGEFAULT, QEMU refuses post-copy. */
#define FEATURES (VHU_F_LOG_ALL | VHU_F_PROTOCOL_FEATURES | VHU_F_VERSION_1)
#define PROTOCOL_FEATURES                                       \
    (VHU_PROTOCOL_LOG_SHMFD | VHU_PROTOCOL_REPLY_ACK            \
     | VHU_PROTOCOL_RESET_DEVICE | VHU_PROTOCOL_MEM_SLOTS       \
     | VHU_PROTOCOL_DEVICE_STATE)

static struct carrier_status *
status_of(const struct vm_device *dev)
{
    return &dev->journal.head->carrier;
}

/* The log. */

static void
close_log(struct carrier *c)
{
    if (c->log.bits) {
        munmap(c->log.bits, c->log.size);
        c->log.bits = NULL;
    }
}

/* Without a log, all written pages travel in the image. */
static void
open_log(struct carrier *c, const struct vhu_request *r)
{
    int seals = fcntl(r->fd, F_GET_SEALS);
    struct stat st;

    close_log(c);
    if (seals >= 0 && seals & F_SEAL_SHRINK && !fstat(r->fd, &st)
        && r->log.size <= (uint64_t) st.st_size
        && r->log.offset <= st.st_size - r->log.size) {
        void *bits = mmap(NULL, r->log.size, PROT_READ | PROT_WRITE,
                          MAP_SHARED, r->fd, (off_t) r->log.offset);

        c->log = (struct dirty_log) { .bits = bits == MAP_FAILED ? NULL : bits,
                                      .size = r->log.size };
        c->pass_ns = clock_now_ns();
    }
}

/* A large VM's marks take a while to search, so the pause grows with that. */
void
carrier_run_log(struct vm_device *dev)
{
    struct carrier *c = &dev->carrier;
    uint64_t start_ns = clock_now_ns();

    if (start_ns < c->flush_ns || dev->life.state != LIFE_COPYING) {
        return;
    }

    uint64_t n_pages = dirty_count_taken(&c->log);
    if (n_pages) {
        migration_end_pass(dev, n_pages, start_ns - c->pass_ns);
        c->pass_ns = start_ns;
    }
    dirty_flush(dev, &c->log);
    c->flush_ns = start_ns + 4 * (clock_now_ns() - start_ns)
                  + CARRIER_FLUSH_MS * CLOCK_NS_PER_MS;
}

static bool
set_logging(struct vm_device *dev, bool on)
{
    bool ok = migration_report(
        dev, vm_life_handle(dev, on ? LIFE_COPY_BEGINS : LIFE_COPY_ENDS));

    if ((!on || !ok) && !quiesce_is_pending(&dev->quiesce)) {
        close_log(&dev->carrier);
    }
    return ok;
}

/* Stopping. */

/* QEMU reads the log for the last time when it has the answer. */
static void
stop(struct vm_device *dev)
{
    enum life_state old = dev->life.state;
    struct carrier *c = &dev->carrier;

    vm_life_handle(dev, LIFE_VM_STOPS);
    if (dev->life.state != old) {
        msix_note_stop(dev);
        dirty_flush(dev, &c->log);
        close_log(c);
    }
}

/* The carrier is reset, or gone.  QEMU tells it of no migration then. */
static void
reset(struct vm_device *dev)
{
    vm_life_handle(dev, LIFE_REPORTS_END);
    close_log(&dev->carrier);
}

/* The state. */

/* The device may be frozen also after a refusal. */
static enum refusal
make_image(struct vm_device *dev, struct record_writer *w)
{
    enum life_event event = dev->life.has_written ? LIFE_SAVE
                                                  : LIFE_SAVE_UNUSED;
    enum refusal refusal = vm_life_foresee(dev, event);
    struct state_pci pci;
    uint32_t pending = 0;

    refusal = refusal ? refusal : msix_get(dev, &pci, &pending);
    refusal = refusal ? refusal : vm_life_handle(dev, event);
    return refusal ? refusal : migration_put_image(dev, &pci, pending, w);
}

static bool
save(struct vm_device *dev, int stop_fd)
{
    struct record_writer w = { .bytes = NULL };
    bool ok = migration_report(dev, make_image(dev, &w));
    int error = ok ? vhu_write_state(dev->carrier.pipe.fd, stop_fd, w.bytes,
                                     w.size) : 0;

    free(w.bytes);
    return error ? migration_refuse(dev, "QEMU does not take its state (%s); "
                                    "see QEMU's log", strerror(error)) : ok;
}

static bool
load(struct vm_device *dev, int stop_fd)
{
    struct carrier_pipe *p = &dev->carrier.pipe;
    int error = p->bytes ? 0 : vhu_read_state(p->fd, stop_fd, STATE_MAX_SIZE,
                                              &p->bytes, &p->size);

    return error ? state_refuse_image(dev, error) : migration_report(
        dev, dev->msix.qtest.fd < 0 ? REFUSAL_NO_QTEST
             : vm_life_load(dev, p->bytes, p->size, &status_of(dev)->pci));
}

static void
close_pipe(struct carrier_pipe *p)
{
    if (p->fd >= 0) {
        close(p->fd);
    }
    free(p->bytes);
    *p = (struct carrier_pipe) { .fd = -1 };
}

/* Follows the answer to SET_DEVICE_STATE_FD. */
static void
run_pipe(struct vm_device *dev, int stop_fd)
{
    struct carrier_status *status = status_of(dev);
    struct carrier_pipe *p = &dev->carrier.pipe;
    bool ok = p->is_load ? load(dev, stop_fd) : save(dev, stop_fd);

    if (quiesce_is_pending(&dev->quiesce)) {
        return;
    }
    if (p->is_load) {
        status->transfer = ok ? CARRIER_LOADING : CARRIER_NOT_LOADED;
        status->has_pci = ok;
    } else if (ok) {
        status->transfer = CARRIER_SAVED;
    }
    close_pipe(p);
}

/* Returns true if the last transfer has succeeded. */
static bool
check_transfer(struct vm_device *dev)
{
    const struct carrier_status *status = status_of(dev);
    unsigned int slot = (CARRIER_FIRST_SLOT + status->last_queue - 1)
                        % CARRIER_N_SLOTS;
    struct msix *m = &dev->msix;

    if (status->transfer == CARRIER_SAVED
        || status->transfer == CARRIER_FAILED) {
        return status->transfer == CARRIER_SAVED;
    }
    if (status->transfer == CARRIER_LOADING
        && dev->life.state == LIFE_LOADED) {
        m->restoring = qtest_restore_pci(&m->qtest,
                                         slot ? 0 : CARRIER_ROOT_PORT_BUS,
                                         slot, dev->pci_config, &status->pci);
        if (migration_report(dev, m->restoring ? REFUSAL_NONE
                                               : REFUSAL_NO_QTEST)) {
            return true;
        }
    }
    vm_device_log(dev, "without the capability return-path the source does "
                  "not learn that; give its QEMU the command \"cont\"");
    return false;
}

/* Requests. */

/* Returns the reply to 'r'. */
static uint64_t
handle_request(struct vm_device *dev, const struct vhu_request *r)
{
    struct carrier_status *status = status_of(dev);

    switch (r->header.type) {
    case VHU_GET_FEATURES:
        return FEATURES;
    case VHU_GET_PROTOCOL_FEATURES:
        return PROTOCOL_FEATURES;
    case VHU_GET_MAX_MEM_SLOTS:
        return GUEST_MEMORY_MAX_FILES;
    case VHU_SET_VRING_CALL:
        if ((uint8_t) r->value > status->last_queue) {
            status->last_queue = r->value;
        }
        return 0;
    case VHU_SET_LOG_BASE:
        open_log(&dev->carrier, r);
        return 0;
    case VHU_SET_FEATURES:
        return !set_logging(dev, r->value & VHU_F_LOG_ALL);
    case VHU_SET_VRING_ENABLE:
        if (r->ring.value) {
            vm_life_handle(dev, LIFE_VM_STARTS);
        }
        return 0;
    case VHU_GET_VRING_BASE:
        stop(dev);
        return r->ring.index;
    case VHU_RESET_DEVICE:
        reset(dev);
        return 0;
    case VHU_SET_DEVICE_STATE_FD:
        status->transfer = CARRIER_FAILED;
        return VHU_STATE_ACCEPTED;
    case VHU_CHECK_DEVICE_STATE:
        return !check_transfer(dev);
    default:
        return 0;
    }
}

/* Handles a request, if there is one.  A request that has to wait for the
 * agent stays in the socket. */
static void
run_request(struct vm_device *dev)
{
    struct carrier *c = &dev->carrier;
    struct vhu_request r;
    int broken = vhu_peek(c->fd, &r);
    uint64_t reply = broken ? 0 : handle_request(dev, &r);

    if (!broken && !quiesce_is_pending(&dev->quiesce)) {
        broken = vhu_answer(c->fd, &r, reply);
    }
    if (!broken && r.header.type == VHU_SET_DEVICE_STATE_FD) {
        c->pipe = (struct carrier_pipe) { .is_open = true, .fd = r.fd,
                                          .is_load = r.is_load };
        r.fd = -1;
    }
    if (r.fd >= 0) {
        close(r.fd);
    }
    if (broken == EPROTO) {
        vm_device_log(dev, "vhost-user: a malformed message; closing the "
                      "connection, without which the VM cannot migrate");
    }
    if (broken && broken != EAGAIN) {
        carrier_set_fd(dev, -1);

        /* A saved VM's QEMU is ending, and must not get the port back. */
        if (!vm_device_is_frozen(dev)) {
            reset(dev);
        }
    }
}

/* To be called when the connection is readable, or a quiesce request has been
 * answered; not while one is pending. */
void
carrier_run(struct vm_device *dev, int stop_fd)
{
    if (!dev->carrier.pipe.is_open) {
        run_request(dev);
    }
    if (dev->carrier.pipe.is_open) {
        run_pipe(dev, stop_fd);
    }
    if (quiesce_is_answered(&dev->quiesce)) {
        migration_end_request(dev);
    }
}

/* The connection. */

/* Takes 'fd', or -1, in the place of the present connection. */
void
carrier_set_fd(struct vm_device *dev, int fd)
{
    if (dev->carrier.fd >= 0) {
        close(dev->carrier.fd);
    }
    dev->carrier.fd = fd;
    journal_keep(&dev->journal, VM_SLOT_CARRIER, fd);
}

void
carrier_uninit(struct carrier *c)
{
    close_log(c);
    close_pipe(&c->pipe);
    if (c->fd >= 0) {
        close(c->fd);
    }
}
