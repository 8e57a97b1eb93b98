/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/carrier.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "frontend/vm/migration/vhost-user.h"
#include "frontend/vm/state/state.h"

/* Without PAGEFAULT, QEMU refuses post-copy. */
#define FEATURES (VHU_F_LOG_ALL | VHU_F_PROTOCOL_FEATURES | VHU_F_VERSION_1)
#define PROTOCOL_FEATURES                                       \
    (VHU_PROTOCOL_LOG_SHMFD | VHU_PROTOCOL_REPLY_ACK            \
     | VHU_PROTOCOL_RESET_DEVICE | VHU_PROTOCOL_MEM_SLOTS       \
     | VHU_PROTOCOL_DEVICE_STATE)

#define NO_QTEST \
    "QEMU has no qtest connection to the device; start it with all that " \
    "--print --migratable gives"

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

        c->log = (struct dirty_log) { bits == MAP_FAILED ? NULL : bits,
                                      r->log.size };
    }
}

/* A large VM's marks take a while to search, so the pause grows with that. */
void
carrier_run_log(struct vm_device *dev)
{
    struct carrier *c = &dev->carrier;
    uint64_t start_ns = clock_now_ns();

    if (start_ns >= c->flush_ns && status_of(dev)->started) {
        dirty_flush(dev, &c->log);
        c->flush_ns = start_ns + 4 * (clock_now_ns() - start_ns)
                      + CARRIER_FLUSH_MS * CLOCK_NS_PER_MS;
    }
}

/* A carrier that is starting must not fail.  Its VM is refused at the save. */
static bool
set_logging(struct vm_device *dev, bool on)
{
    bool started = status_of(dev)->started;
    struct migration *m = &dev->journal.head->migration;

    if (on && !started && m->phase == MIGRATION_RUNNING) {
        m->logging = true;
        return true;
    }
    bool ok = on && started && dev->carrier.qtest.fd < 0
              ? migration_refuse(dev, NO_QTEST)
              : migration_set_logging(dev, on);
    if (!on || !ok) {
        close_log(&dev->carrier);
    }
    return ok;
}

/* Stopping and starting. */

/* QEMU would not carry an interrupt that is raised while the VM stands, and
 * cannot route one before it has the table. */
static void
update_interrupts(struct vm_device *dev)
{
    interrupt_set_paused(&dev->interrupts,
                         dev->journal.head->migration.phase
                         != MIGRATION_RUNNING || dev->carrier.restoring);
}

/* QEMU reads the log for the last time when it has the answer. */
static void
stop(struct vm_device *dev)
{
    struct carrier *c = &dev->carrier;

    migration_pause(dev);
    update_interrupts(dev);
    qtest_read_pci(&c->qtest, dev->pci_config);
    dirty_flush(dev, &c->log);
    close_log(c);
    status_of(dev)->started = status_of(dev)->has_pci = false;
}

static int
resume(struct vm_device *dev)
{
    update_interrupts(dev);

    int error = migration_resume(dev);
    if (!dev->frozen) {
        update_interrupts(dev);
    }
    return error;
}

/* The carrier is reset, or gone.  QEMU tells it of no migration then. */
static int
reset(struct vm_device *dev)
{
    status_of(dev)->started = false;
    set_logging(dev, false);
    return dev->journal.head->migration.phase != MIGRATION_RUNNING
           ? resume(dev) : 0;
}

/* Reads what the qtest connection has. */
void
carrier_run_qtest(struct vm_device *dev)
{
    struct carrier_status *status = status_of(dev);
    struct carrier *c = &dev->carrier;
    struct state_pci pci;
    int error = qtest_run(&c->qtest, &pci);

    if (error == EAGAIN) {
        return;
    }
    if (error) {
        carrier_set_qtest_fd(dev, -1);
    } else if (c->restoring && status->has_pci
               && memcmp(&pci, &status->pci, sizeof pci) != 0) {
        vm_device_log(dev, "QEMU has not taken the device's PCI state; keep "
                      "the addresses that --print gives, and reboot the "
                      "guest");
    } else {
        status->pci = pci;
        status->has_pci = true;
    }
    c->restoring = false;
    update_interrupts(dev);
}

/* The state. */

static bool
may_save(struct vm_device *dev)
{
    carrier_run_qtest(dev);
    if (dev->journal.head->migration.phase == MIGRATION_RUNNING) {
        return migration_refuse(dev, "the guest has no driver on the "
                                "vhost-user-fs device; run \"modprobe "
                                "virtiofs\" in it");
    }
    return status_of(dev)->has_pci
           || migration_refuse(dev, dev->carrier.qtest.fd < 0 ? NO_QTEST
                               : "QEMU left no time to read the PCI state; "
                                 "set the capability pause-before-switchover, "
                                 "or stop the VM first");
}

static bool
save(struct vm_device *dev, int fd, int stop_fd)
{
    struct record_writer w = { .bytes = NULL };
    bool ok = may_save(dev) && migration_save(dev, &status_of(dev)->pci, &w);
    int error = ok ? vhu_write_state(fd, stop_fd, w.bytes, w.size) : 0;

    free(w.bytes);
    return error ? migration_refuse(dev, "QEMU does not take its state (%s); "
                                    "see QEMU's log", strerror(error)) : ok;
}

static bool
load(struct vm_device *dev, int fd, int stop_fd)
{
    uint8_t *bytes = NULL;
    size_t size = 0;
    int error = vhu_read_state(fd, stop_fd, STATE_MAX_SIZE, &bytes, &size);
    bool ok = error ? state_refuse_image(dev, error)
              : dev->carrier.qtest.fd < 0 ? migration_refuse(dev, NO_QTEST)
              : migration_load(dev, bytes, size, &status_of(dev)->pci);

    free(bytes);
    return ok;
}

/* Follows the answer to SET_DEVICE_STATE_FD.  Returns as carrier_run(). */
static int
transfer(struct vm_device *dev, const struct vhu_request *r, int stop_fd)
{
    struct carrier_status *status = status_of(dev);

    if (!r->is_load && save(dev, r->fd, stop_fd)) {
        status->transfer = CARRIER_SAVED;
    } else if (r->is_load && load(dev, r->fd, stop_fd)) {
        status->transfer = CARRIER_LOADING;
        status->started = false;
        status->has_pci = true;
        return ESHUTDOWN;
    }
    return 0;
}

/* Returns true if the last transfer has succeeded. */
static bool
check_transfer(struct vm_device *dev)
{
    const struct carrier_status *status = status_of(dev);
    unsigned int slot = (CARRIER_FIRST_SLOT + status->last_queue - 1)
                        % CARRIER_N_SLOTS;
    struct carrier *c = &dev->carrier;

    if (status->transfer != CARRIER_LOADING) {
        return status->transfer == CARRIER_SAVED;
    }
    if (dev->journal.head->migration.phase != MIGRATION_LOADED) {
        return false;
    }
    c->restoring = qtest_restore_pci(&c->qtest, slot, dev->pci_config,
                                     &status->pci);
    return c->restoring || migration_refuse(dev, NO_QTEST);
}

/* Requests. */

/* Stores the reply to 'r' in '*valuep', unless that is 0.  Returns 0, or a
 * positive errno if the device cannot go on. */
static int
handle_request(struct vm_device *dev, const struct vhu_request *r,
               uint64_t *valuep)
{
    struct carrier_status *status = status_of(dev);

    switch (r->header.type) {
    case VHU_GET_FEATURES:
        *valuep = FEATURES;
        break;
    case VHU_GET_PROTOCOL_FEATURES:
        *valuep = PROTOCOL_FEATURES;
        break;
    case VHU_GET_MAX_MEM_SLOTS:
        *valuep = GUEST_MEMORY_MAX_FILES;
        break;
    case VHU_SET_VRING_CALL:
        if ((uint8_t) r->value > status->last_queue) {
            status->last_queue = r->value;
        }
        break;
    case VHU_SET_LOG_BASE:
        open_log(&dev->carrier, r);
        break;
    case VHU_SET_FEATURES:
        *valuep = !set_logging(dev, r->value & VHU_F_LOG_ALL);
        break;
    case VHU_SET_VRING_ENABLE:
        if (r->ring.value && !status->started) {
            int error = resume(dev);

            status->started = true;
            return error;
        }
        break;
    case VHU_GET_VRING_BASE:
        if (status->started) {
            stop(dev);
        }
        *valuep = r->ring.index;
        break;
    case VHU_RESET_DEVICE:
        return reset(dev);
    case VHU_SET_DEVICE_STATE_FD:
        status->transfer = CARRIER_FAILED;
        *valuep = VHU_STATE_ACCEPTED;
        break;
    case VHU_CHECK_DEVICE_STATE:
        *valuep = !check_transfer(dev);
        break;
    default:
        break;
    }
    return 0;
}

/* Handles a request, if there is one.  Returns 0, ESHUTDOWN if the client is a
 * successor's now, or another positive errno if the device cannot go on. */
int
carrier_run(struct vm_device *dev, int stop_fd)
{
    struct vhu_request r;
    uint64_t value = 0;
    int broken = vhu_peek(dev->carrier.fd, &r);
    int error = broken ? 0 : handle_request(dev, &r, &value);

    broken = broken ? broken : vhu_answer(dev->carrier.fd, &r, value);
    if (!broken && r.header.type == VHU_SET_DEVICE_STATE_FD) {
        error = transfer(dev, &r, stop_fd);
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
        error = error || dev->frozen ? error : reset(dev);
    }
    return error;
}

/* Connections. */

static void
replace_fd(int *fdp, int fd)
{
    if (*fdp >= 0) {
        close(*fdp);
    }
    *fdp = fd;
}

/* These two take 'fd', or -1, in the place of the present connection. */
void
carrier_set_fd(struct vm_device *dev, int fd)
{
    replace_fd(&dev->carrier.fd, fd);
    journal_keep(&dev->journal, VM_SLOT_CARRIER, fd);
}

void
carrier_set_qtest_fd(struct vm_device *dev, int fd)
{
    replace_fd(&dev->carrier.qtest.fd, fd);
    journal_keep(&dev->journal, VM_SLOT_QTEST, fd);
}

void
carrier_uninit(struct carrier *c)
{
    close_log(c);
    replace_fd(&c->fd, -1);
    replace_fd(&c->qtest.fd, -1);
}
