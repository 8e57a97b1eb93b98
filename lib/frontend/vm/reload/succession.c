/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/reload/succession.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "endpoint/handover.h"
#include "frontend/vm/state/state.h"

/* How long an obstacle may take to pass.  A package's upgrade restarts the
 * agent just before, and a QP may take 5 s to leave an HCA. */
#define PATIENCE_NS (10 * CLOCK_NS_PER_S)

#define ASK_AGAIN_US 1000

/* The predecessor. */

/* The keeper's 'leave_fd' is readable.  Returns 0, or ECANCELED if the keeper
 * is gone. */
int
succession_request(struct vm_device *dev)
{
    struct succession *s = &dev->succession;
    uint64_t request = 0;

    if (read(dev->config.keeper->leave_fd, &request, sizeof request) <= 0) {
        return ECANCELED;
    }
    s->deadline_ns = clock_now_ns() + PATIENCE_NS;
    s->ask_ns = 0;
    atomic_store(&s->refusal, ENOTCONN);
    return 0;
}

/* The core's 'left'. */
void
succession_handle_left(void *dev_, unsigned int step, int error)
{
    struct vm_device *dev = dev_;
    struct succession *s = &dev->succession;

    if (error == EINPROGRESS) {
        atomic_store(&s->progresses, true);
        return;
    }
    if (!error && (step == PORT_VM_RELOAD || step == PORT_VM_SAVE)) {
        atomic_store(&s->has_left, true);
        vm_device_wake(dev);
    } else if (step == PORT_VM_RELOAD) {
        atomic_store(&s->refusal, error);
    }
    if (step != PORT_VM_RELOAD && step == atomic_load(&s->step)) {
        atomic_store(&s->answer, error);
        sem_post(&s->answered);
    }
}

/* Waits until 'end_ns', and beyond that while the agent is ending wishes. */
static bool
await_answer(struct succession *s, uint64_t end_ns)
{
    struct timespec end = { .tv_sec = (time_t) (end_ns / CLOCK_NS_PER_S),
                            .tv_nsec = (long) (end_ns % CLOCK_NS_PER_S) };

    while (TEMP_FAILURE_RETRY(sem_clockwait(&s->answered, CLOCK_MONOTONIC,
                                            &end))) {
        if (!atomic_exchange(&s->progresses, false)) {
            return false;
        }
        end.tv_sec++;
    }
    return true;
}

/* Asks the agent for 'step', and waits up to 'patience_ms' for obstacles that
 * pass.  Returns as handover_ask(), or the agent's answer.  If that comes
 * later and lets the device leave, succession_run() reloads it. */
int
succession_ask(struct vm_device *dev, enum port_vm_step step, uint64_t image,
               unsigned int patience_ms)
{
    struct succession *s = &dev->succession;
    uint64_t end_ns = clock_now_ns() + patience_ms * CLOCK_NS_PER_MS;
    int error = ENOTCONN;

    atomic_store(&s->step, step);
    while (!sem_trywait(&s->answered)) {
        continue;
    }
    do {
        int own_error = handover_ask(dev->core, step, image);

        if (own_error) {
            return own_error;
        }
        if (!await_answer(s, end_ns)) {
            break;
        }
        error = atomic_load(&s->answer);
    } while ((error == EBUSY || error == EAGAIN || error == EADDRINUSE
              || error == EHOSTUNREACH)
             && clock_now_ns() < end_ns && !usleep(ASK_AGAIN_US));
    return error;
}

/* Returns cause and remedy for an 'error' that keeps a device where it is. */
const char *
succession_explain(int error)
{
    switch (error) {
    case EOPNOTSUPP:
        return "in native mode the HCA owns its QP numbers and keys; shut "
               "the VM down first";
    case ENOTCONN:
        return "the agent does not answer; start ovs-pvrdmad";
    case EPROTONOSUPPORT:
        return "the agent is too old; restart ovs-pvrdmad after its upgrade";
    case EBUSY:
        return "a QP cannot leave its HCA, or is changing its path; see "
               "pvrdma/show, and pvrdma/trace for a software path";
    case EHOSTUNREACH:
        return "a peer could not be reached again; start the agent of its "
               "host and the cluster database, and pin no pair to hca";
    case ENOSPC:
        return "the port's max-qp, max-cq or max-mr is below what was granted "
               "already; raise it";
    case ENODATA:
        return "it has no journal; shut the VM down first";
    case EALREADY:
        return "the VM is being migrated; reload after that";
    case EAGAIN:
    case ENETDOWN:
        return "the cluster database does not answer; start it";
    case EADDRINUSE:
        return "its port is in use on another host, or that host's agent or "
               "the cluster database is away; see pvrdma-ctl show, and stop "
               "any other copy of the VM";
    case EPERM:
        return "its port is down here; see pvrdma/show, and name both hosts "
               "with \"pvrdma-ctl port-set SWITCH PORT host=h1,h2\"";
    case ENETUNREACH:
        return "it would lose path roce; give this host a roce uplink with "
               "the source's MTU, and run pvrdma-vm as the VMs' user";
    case ENOPROTOOPT:
        return "a host of the switch has an older agent, which the log of "
               "ovs-pvrdmad names; upgrade it";
    case EFBIG:
        return "its state and what peers wrote during its pause exceed 2 GiB; "
               "try again with less traffic";
    default:
        return strerror(error);
    }
}

/* Goes on with a request to leave.  Returns ESHUTDOWN if 'dev' is frozen and
 * saved now, otherwise 0. */
int
succession_run(struct vm_device *dev)
{
    const struct vm_keeper *keeper = dev->config.keeper;
    struct succession *s = &dev->succession;
    const struct migration *m = &dev->journal.head->migration;
    uint64_t now_ns = clock_now_ns();

    if (atomic_load(&s->has_left) && !migration_is_frozen(m)) {
        if (!vfu_is_between_messages(&dev->server)) {
            return 0;
        }
        state_freeze(dev);
        journal_end(dev);
        return ESHUTDOWN;
    }
    if (!s->deadline_ns || now_ns < s->ask_ns) {
        return 0;
    }
    s->ask_ns = now_ns + SUCCESSION_ASK_MS * CLOCK_NS_PER_MS;

    int refusal = m->logging || dev->frozen ? EALREADY
                                            : atomic_load(&s->refusal);
    if (now_ns >= s->deadline_ns || refusal == EOPNOTSUPP || refusal == ENOSPC
        || refusal == ENODATA || refusal == EALREADY) {
        s->deadline_ns = 0;
        keeper->stays(keeper->aux, succession_explain(refusal));
        return 0;
    }
    refusal = dev->journal.keeper ? handover_ask(dev->core, PORT_VM_RELOAD, 0)
                                  : ENODATA;
    if (refusal) {
        atomic_store(&s->refusal, refusal);
    }
    return 0;
}

/* The successor. */

/* Stores a duplicate of 'fd' in '*fdp', or -1 for -1.  Returns false if there
 * is no room for it. */
static bool
duplicate(int fd, int *fdp)
{
    *fdp = fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
    return fd < 0 || *fdp >= 0;
}

static enum ram_sharing
recall_sharing(void *saved, int fd)
{
    return ((const struct state_range *) saved)->sharing;
}

static int
load_range(struct vm_device *dev, const struct state_record *record,
           const int fds[VM_N_SLOTS])
{
    const struct state_range *saved = record_payload(record, sizeof *saved);
    int fd = -1;

    if (!saved || saved->sharing > RAM_SHARED) {
        return EBADMSG;
    }
    if (saved->file != STATE_NO_FILE) {
        if (saved->file >= GUEST_MEMORY_MAX_FILES) {
            return EBADMSG;
        }
        fd = fds[VM_SLOT_FILES + saved->file];

        int error = guest_memory_open_at(&dev->memory, saved->file, fd,
                                         saved->file_writable != 0);
        if (error) {
            return error;
        }
    }
    const struct vfu_dma_map map = {
        .flags = saved->writable ? VFU_DMA_WRITE : 0,
        .offset = saved->offset, .addr = record->key, .size = saved->size,
    };
    return guest_memory_map(&dev->memory, dev->core, &map, fd, recall_sharing,
                            (void *) saved);
}

/* Loads what QEMU does not repeat. */
static int
load_client(struct vm_device *dev, const struct records *records,
            const int fds[VM_N_SLOTS])
{
    const struct state_client *saved
        = record_payload(records_find(records, STATE_CLIENT, 0),
                         sizeof *saved);
    struct succession *s = &dev->succession;
    int fd = -1;

    if (!saved || !saved->doorbells || saved->doorbells > DOORBELLS_POLLED
        || (saved->doorbells == DOORBELLS_TRAPPED) != (fds[VM_SLOT_UAR] < 0)
        || fds[VM_SLOT_CLIENT] < 0) {
        return EBADMSG;
    }
    for (unsigned int i = 0; i < ABI_N_VECTORS; i++) {
        if (!duplicate(fds[VM_SLOT_VECTORS + i], &fd)) {
            return EMFILE;
        }
        interrupt_set_fd(&dev->interrupts, i, fd);
    }
    if (!duplicate(fds[VM_SLOT_CLIENT], &s->client_fd)
        || !duplicate(fds[VM_SLOT_NIC], &s->nic_fd)
        || !duplicate(fds[VM_SLOT_CARRIER], &dev->carrier.fd)
        || !duplicate(fds[VM_SLOT_QTEST], &dev->carrier.qtest.fd)
        || !duplicate(fds[VM_SLOT_UAR], &fd)) {
        return EMFILE;
    }
    dev->memory.proven_dev = saved->proven_dev;
    dev->memory.proven_ino = saved->proven_ino;

    int error = poller_map(dev, saved->doorbells, fd);
    for (size_t i = 0; i < records->n && !error; i++) {
        if (records->all[i]->kind == STATE_RANGE) {
            error = load_range(dev, records->all[i], fds);
        }
    }
    return error;
}

static int
load_guest(struct vm_device *dev, const struct records *records,
           const struct state_record *saved, bool with_objects)
{
    struct records inner = { .all = NULL };

    dev->succession.origin = !with_objects ? ORIGIN_LOST
                             : saved ? ORIGIN_SAVED : ORIGIN_CRASHED;
    if (saved && with_objects) {
        dev->succession.n_bytes = saved->size;
        return state_load(dev, saved + 1, saved->size);
    }
    int error = saved ? records_index_saved(&inner, saved + 1, saved->size)
                      : 0;
    error = error ? error : state_load_device(dev, saved ? &inner : records);
    if (!error && with_objects) {
        error = state_load_objects(dev, records);
    }
    handover_freeze(dev->core);
    free(inner.all);
    return error;
}

/* As load_guest().  An image gets one try, so that it cannot keep the client
 * from its answer: ERESTART says that the next device will do without it. */
static int
load_guest_or_image(struct vm_device *dev, const struct records *records,
                    bool with_objects)
{
    struct migration *m = &dev->journal.head->migration;
    const struct state_record *saved
        = m->phase == MIGRATION_REFUSED
          ? NULL : records_find(records, STATE_SAVED, 0);

    if (m->phase != MIGRATION_LOADING) {
        return load_guest(dev, records, saved, with_objects);
    }
    m->phase = MIGRATION_REFUSED;

    int error = saved ? load_guest(dev, records, saved, true) : EBADMSG;
    if (error) {
        state_refuse_image(dev, error);
        return ERESTART;
    }
    m->phase = MIGRATION_LOADED;
    return 0;
}

/* The part of vm_device_load() after 'dev' has its session. */
int
succession_load(struct vm_device *dev, const int fds[VM_N_SLOTS],
                bool with_objects)
{
    struct records records = { .all = NULL };
    void *log = NULL;
    size_t size = 0;
    int error = journal_open(&dev->journal, fds, &log, &size);

    error = error ? error : records_index(&records, log, size);
    error = error ? error : load_client(dev, &records, fds);
    error = error ? error : load_guest_or_image(dev, &records, with_objects);
    dev->frozen = true;
    free(records.all);
    free(log);
    return error;
}

/* Makes 'dev', which was loaded, the guest's device.  Returns 0 or a positive
 * errno, which it has logged. */
int
succession_start(struct vm_device *dev)
{
    struct migration *m = &dev->journal.head->migration;
    struct succession *s = &dev->succession;

    vfu_resume(&dev->server, s->client_fd, &dev->journal.head->stream);
    s->client_fd = -1;
    journal_start(dev);
    if (m->phase == MIGRATION_REFUSED) {
        *m = (struct migration) { .phase = MIGRATION_RUNNING };
    }
    return migration_is_frozen(m) ? 0 : succession_go_on(dev);
}

/* The rest of that, which has to wait while the VM may run elsewhere. */
int
succession_go_on(struct vm_device *dev)
{
    const struct succession *s = &dev->succession;

    if (dev->journal.head->migration.has_run) {
        migration_note_running(dev);
    }
    pci_follow_master(dev);
    if (dev->active) {
        guest_memory_prove(&dev->memory, dev->core, dev->shared_addr
                           + offsetof(struct abi_shared, driver_version));
    }
    migration_fail_stale(dev);
    if (s->origin != ORIGIN_SAVED) {
        state_recover(dev);
    }
    if (s->origin == ORIGIN_LOST) {
        interrupt_event(dev, EVENT_DEVICE_FATAL, 1);
    }

    int error = state_thaw(dev);
    error = error ? error : poller_start(&dev->poller);
    if (error) {
        vm_device_log(dev, "cannot take the VM over: %s", strerror(error));
    } else if (s->origin == ORIGIN_SAVED) {
        int64_t ns = (int64_t) (clock_now_ns() - dev->journal.head->frozen_ns);

        vm_device_log(dev, "the device stood for %.1f ms, with %u QPs in %zu "
                      "bytes of state", (double) ns / CLOCK_NS_PER_MS,
                      dev->qps.n_used, s->n_bytes);
    }
    return error;
}
