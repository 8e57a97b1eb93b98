/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/worker.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/thread-sched.h"
#include "frontend/vm/vm-device.h"
#include "tool/tool.h"
#include "vm/confine.h"
#include "vm/inspector.h"
#include "vm/keeper-link.h"
#include "vm/providers.h"
#include "vm/title.h"
#include "vm/waiting.h"

/* The agent may see the predecessor's session end a little late. */
#define N_QUICK_TRIES 20
#define QUICK_TRY_US 25000

/* An agent's restart can take a port's socket away for a moment.  After so
 * many tries the port counts as removed. */
#define MAX_ABSENT 20

#define RETRY_ACCEPT_MS 1000

static_assert((int) VM_N_SLOTS <= (int) KEEPER_SLOT_WATCHDOG, "slots");

static struct vm_config config;
static struct vm_keeper keeper;
static struct ram_mappings mappings;
static const char *port;        /* Its name. */
static int slots[KEEPER_N_SLOTS];       /* What the keeper has sent. */

/* The open device or NULL.  The SIGBUS handler reads it in any thread. */
static struct vm_device *_Atomic device;

/* A file of guest memory that shrinks under its mapping raises SIGBUS. */
static void
handle_sigbus(int signal_number, siginfo_t *info, void *context)
{
    struct vm_device *dev = device;
    int saved_errno = errno;

    if (info->si_code <= 0 || !dev || !vm_device_fault(dev, info->si_addr)) {
        signal(signal_number, SIG_DFL);
        raise(signal_number);
    }
    errno = saved_errno;
}

/* The device's callbacks. */

static void
log_line(void *aux, const char *line)
{
    tool_log("%s", line);
}

static void
keep(void *aux, unsigned int slot, int fd)
{
    keeper_link_keep(slot, fd);
}

static void
stay(void *aux, const char *why)
{
    tool_log("port %s: the device cannot be handed over: %s", port, why);
    keeper_link_tell(KEEPER_STAYS);
}

static void
left_port(void *aux)
{
    keeper_link_tell(KEEPER_LINGERS);
}

/* Opening a device.  A wait ends by a signal or by a word of the keeper. */

/* Returns 0 if an agent listens at the port, else connect()'s error. */
static int
knock(void)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0) {
        return errno;
    }
    snprintf(un.sun_path, sizeof un.sun_path, "%s/sock", config.port_dir);
    int error = connect(fd, (struct sockaddr *) &un, sizeof un) ? errno : 0;
    close(fd);
    return error;
}

/* Opens 'device', however long that takes.  Returns false if the wait was
 * ended. */
static bool
open_device(void)
{
    struct vm_device *dev = NULL;
    int last_error = 0;
    int error = 0;

    ram_mappings_drop(&mappings);
    if (waiting_is_to_stop()) {
        return false;
    }
    do {
        error = vm_device_open(&config, &dev);
    } while (error && waiting_retry(port, error, &last_error));
    device = dev;
    return !error;
}

static void
close_device(void)
{
    vm_device_close(device);
    device = NULL;
}

/* Loads 'device' from 'slots'.  Returns as vm_device_load(). */
static int
try_load(bool with_objects)
{
    struct vm_device *dev = NULL;
    int n_tries = 0;
    int error = 0;

    config.lacks_port = waiting_is_to_stop();
    do {
        error = vm_device_load(&config, slots, with_objects, &dev);
    } while ((error == EUSERS || error == EEXIST)
             && ++n_tries < N_QUICK_TRIES && !usleep(QUICK_TRY_US));
    device = dev;
    return error;
}

/* Loads 'device', or exits.  Unless it is only a 'trial', waits for the port,
 * and gives up the guest's objects, or a port that is gone, rather than QEMU.
 * Returns false if the keeper has ended the wait. */
static bool
load_device(bool trial)
{
    bool with_objects = true;
    int last_error = 0;
    int n_absent = 0;
    int error = 0;

    config.may_lack_port = false;
    while ((error = try_load(with_objects)) != 0) {
        const char *lasting = vm_device_explain(error);

        if (trial || (lasting && !with_objects)) {
            fatal(tool_failure, "port %s: cannot take the VM over: %s", port,
                  lasting ? lasting : waiting_explain(error));
        } else if (lasting) {
            tool_log("port %s: the VM has lost its RDMA objects: %s; then "
                     "reload pvrdma-vm and reboot the guest", port, lasting);
            with_objects = false;
        } else if (!waiting_retry(port, error, &last_error)
                   && !waiting_is_to_stop()) {
            return false;
        }
        n_absent = error == ENOENT ? n_absent + 1 : 0;
        config.may_lack_port = n_absent >= MAX_ABSENT;
    }
    ram_mappings_drop(&mappings);
    return true;
}

/* Serving. */

/* Serves the client on 'fd', or the predecessor's for -1, and closes 'device'.
 * Returns ECANCELED or ESHUTDOWN as vm_device_serve() does, or 0. */
static int
serve_client(int fd)
{
    int error = vm_device_serve(device, fd, slots[KEEPER_SLOT_LISTENER],
                                slots[KEEPER_SLOT_NIC_LISTENER],
                                waiting_stop_fd());

    if (error != ECANCELED && error != ESHUTDOWN) {
        tool_log("port %s: the client is gone", port);
        error = 0;
    }
    close_device();
    return error;
}

/* Waits for a client, and serves it with 'device', which is open.  Returns as
 * serve_client(), or EINTR if a wait was ended. */
static int
serve_next_client(void)
{
    int listener = slots[KEEPER_SLOT_LISTENER];

    while (waiting_for(listener, -1)) {
        /* A device keeps the version, address and limits that it was opened
         * with, and the agent does not announce every change of them.  So the
         * client gets a new device, or the waiting one while the agent is
         * down. */
        if (knock() != ECONNREFUSED) {
            close_device();
            if (!open_device()) {
                break;
            }
        }
        int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
        if (fd >= 0) {
            tool_log("port %s: a client connected", port);
            return serve_client(fd);
        }
        if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
            tool_log("port %s: cannot accept a client: %s", port,
                     strerror(errno));
            waiting_for(-1, RETRY_ACCEPT_MS);
        }
    }
    close_device();
    return EINTR;
}

/* Serves what 'slots' have, and all later clients.  Returns as
 * serve_next_client(), but not 0. */
static int
serve(bool trial)
{
    bool has_client = slots[VM_SLOT_JOURNAL] >= 0;

    keeper_link_adopt(slots);
    for (unsigned int i = 0; i < VM_N_SLOTS && !has_client; i++) {
        if (slots[i] >= 0) {
            keep(NULL, i, -1);  /* A crash has left it. */
        }
    }
    bool ok = has_client ? load_device(trial) : open_device();
    keeper_close_slots(slots, VM_N_SLOTS);
    waiting_end_also_by(keeper.leave_fd);
    if (!ok) {
        return EINTR;
    }
    keeper_link_tell(KEEPER_SERVING);

    int error = has_client ? serve_client(-1) : serve_next_client();
    while (!error) {
        error = open_device() ? serve_next_client() : EINTR;
    }
    return error;
}

/* Gives the VM back to the keeper.  If the keeper has died or is ending, this
 * worker is the only possible successor. */
static void
leave(void)
{
    bool goes_on = true;

    while (goes_on && (waiting_is_to_stop()
                       || !keeper_link_tell(KEEPER_LEFT))) {
        keeper_link_release(slots);
        waiting_end_also_by(-1);
        goes_on = slots[VM_SLOT_JOURNAL] >= 0 && serve(false) == ESHUTDOWN;
    }
    keeper_link_release(slots);
    keeper_close_slots(slots, VM_N_SLOTS);
}

/* Returns the keeper's next message, or 0 if the process is to stop.  A VM
 * that the keeper has handed over before its signal comes first. */
static uint32_t
hear_keeper(void)
{
    struct pollfd keepers = { keeper.leave_fd, POLLIN };

    waiting_end_also_by(-1);
    bool ok = waiting_for(keeper.leave_fd, -1) || poll(&keepers, 1, 0) > 0;
    waiting_end_also_by(keeper.leave_fd);
    return ok ? keeper_msg_receive(keeper.leave_fd, slots) : 0;
}

static void
prepare_process(void)
{
    const struct sigaction sigbus = { .sa_sigaction = handle_sigbus,
                                      .sa_flags = SA_SIGINFO };
    bool hca = confine_can_allow_hca();

    /* The keeper's death ends all waits, but not the service of a VM. */
    prctl(PR_SET_PDEATHSIG, 0, 0, 0, 0);
    title_set("pvrdma-worker");
    if (getenv(WORKER_UNDUMPABLE)) {
        prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    }
    sigaction(SIGBUS, &sigbus, NULL);
    if (!hca) {
        providers_disable();
    }
    thread_sched_shorten_slice();
    confine_process(hca && providers_load());
}

/* Works for the keeper at the other end of 'keeper_fd', with the port and the
 * doorbells of 'options'.  Returns an exit status. */
int
worker_run(const struct vm_config *options, int keeper_fd)
{
    uint32_t type = 0;

    keeper = (struct vm_keeper) { .keep = keep, .stays = stay,
                                  .leave_fd = keeper_fd };
    config = *options;
    config.look_up_sharing = inspector_ask;
    config.keeper = &keeper;
    config.mappings = &mappings;
    config.carrier_listen_fds = &slots[KEEPER_SLOT_CARRIER];
    config.waking_fds = &slots[KEEPER_SLOT_DOORBELLS];
    config.watchdog_fd = &slots[KEEPER_SLOT_WATCHDOG];
    config.inspector_fd = &slots[KEEPER_SLOT_INSPECTOR];
    config.left_port = left_port;
    config.log = log_line;
    port = basename(config.port_dir);
    memset(slots, -1, sizeof slots);
    keeper_link_init(keeper_fd);
    waiting_obey_keeper(keeper_fd);
    prepare_process();

    /* A predecessor must not end a session that nobody could begin again. */
    for (int last_error = 0; knock() == EACCES; ) {
        if (!waiting_retry(port, EACCES, &last_error)) {
            return EXIT_SUCCESS;
        }
    }
    keeper_link_tell(KEEPER_READY);
    while ((type = hear_keeper()) != 0) {
        bool serves = type == KEEPER_SERVE || type == KEEPER_TRY;

        inspector_use(slots[KEEPER_SLOT_INSPECTOR]);
        if (serves ? serve(type == KEEPER_TRY) == ESHUTDOWN
                   : type == KEEPER_LEAVE) {
            leave();
        }
    }
    return EXIT_SUCCESS;
}
