/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/keeper.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "frontend/vm/vm-device.h"
#include "tool/tool.h"
#include "vm/keeper-msg.h"
#include "vm/notify.h"
#include "vm/waiting.h"
#include "vm/worker.h"

/* For each step of a new program.  Peers wait 60 s for a device. */
#define STEP_TIMEOUT_S 25

/* So many crashes in a row, each before a second of service, end the
 * program. */
#define MAX_CRASHES 20

struct worker {
    pid_t pid;                  /* 0: there is none. */
    int fd;                     /* The socket to it, or -1. */
    int program_fd;             /* Its executable; -1: this one. */
    bool ready;                 /* It waits for the VM. */
};

struct keeper {
    const struct keeper_config *config;
    const char *port;
    int slots[KEEPER_N_SLOTS];
    int reload_fd;              /* A signalfd for SIGUSR2. */
    int child_fd;               /* A signalfd for SIGCHLD. */
    int report_fd;              /* Of the doorbells' watchdog, or -1. */

    struct worker current;
    struct worker next;         /* During an upgrade. */
    struct worker *owner;       /* Which of them has the VM, or NULL. */
    uint64_t deadline_ns;       /* For the step that 'next' is at. */
    bool asked;                 /* 'current' has yet to answer LEAVE. */

    bool announced;             /* The program has said that it is ready. */
    uint64_t serving_ns;        /* Since when 'current' serves, or 0. */
    int n_crashes;

    int stop_signal;            /* That has come, or 0. */
    bool has_signalled;         /* 'current' has been sent it. */
    bool lingers;               /* 'current' has answered with LINGERS. */
};

static const struct worker no_worker = { .fd = -1, .program_fd = -1 };

/* Returns the name by which this program was started. */
static const char *
program_path(void)
{
    return (const char *) getauxval(AT_EXECFN);
}

/* Starting and ending workers. */

/* Runs the executable 'program_fd' as a worker on the socket 'fd'. */
[[noreturn]] static void
exec_worker(const struct keeper *k, int program_fd, int fd)
{
    char **argv = k->config->argv;
    size_t n = 1;

    while (argv[n]) {
        n++;
    }
    char **args = calloc(n + 3, sizeof *args);
    if (args) {
        args[0] = argv[0];
        args[1] = xasprintf("--keeper=%d", fcntl(fd, F_DUPFD, 3));
        args[2] = xasprintf("--port=%s", k->port);
        memcpy(args + 3, argv + 1, n * sizeof *args);
        if (prctl(PR_GET_DUMPABLE, 0, 0, 0, 0) != 1) {
            setenv(WORKER_UNDUMPABLE, "1", true);
        }
        fexecve(program_fd, args, environ);
    }
    tool_log("cannot run %s: %s", program_path(), strerror(errno));
    _exit(tool_failure);
}

/* Becomes a worker on the socket 'fd', in a new child. */
[[noreturn]] static void
become_worker(struct keeper *k, int program_fd, int fd)
{
    int own_fds[] = { k->current.fd, k->next.fd, k->next.program_fd,
                      k->reload_fd, k->child_fd, k->report_fd,
                      k->config->notify_fd };

    /* For a released worker, which cannot go on without its keeper. */
    prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    if (program_fd >= 0) {
        exec_worker(k, program_fd, fd);
    }
    keeper_close_slots(k->slots, KEEPER_N_SLOTS);
    keeper_close_slots(own_fds, sizeof own_fds / sizeof own_fds[0]);
    exit(worker_run(k->config->worker, fd));
}

/* Starts the program of 'w'.  Returns false after logging a failure. */
static bool
start_worker(struct keeper *k, struct worker *w)
{
    const struct timeval timeout = { .tv_sec = STEP_TIMEOUT_S };
    int fds[2] = { -1, -1 };
    pid_t pid = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds)
                ? -1 : fork();

    if (pid < 0) {
        tool_log("cannot start a process: %s", strerror(errno));
        keeper_close_slots(fds, 2);
        return false;
    }
    w->fd = fds[0];
    if (!pid) {
        become_worker(k, w->program_fd, fds[1]);
    }
    w->pid = pid;
    close(fds[1]);
    setsockopt(w->fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    return true;
}

/* Ends the process of 'w', if any, by 'signal_number', and takes the
 * descriptors that it has sent.  Returns its wait status, or 0 if it lingers
 * for a QEMU that has only just come. */
static int
end_worker(struct keeper *k, struct worker *w, int signal_number)
{
    int status = 0;

    if (w->pid) {
        kill(w->pid, signal_number);
        for (int type = 1; k->owner == w && type;) {
            type = keeper_msg_receive(w->fd, k->slots);
            if (type == KEEPER_LINGERS && signal_number != SIGKILL) {
                k->lingers = true;
                return 0;
            }
        }
        close(w->fd);
        waitpid(w->pid, &status, 0);
    }
    *w = (struct worker) { .fd = -1, .program_fd = w->program_fd };
    k->owner = k->owner == w ? NULL : k->owner;
    return status;
}

static void
log_end(const struct keeper *k, const char *who, int status)
{
    if (WIFSIGNALED(status)) {
        tool_log("port %s: %s died of signal %d (%s)", k->port, who,
                 WTERMSIG(status), strsignal(WTERMSIG(status)));
    } else {
        tool_log("port %s: %s exited with status %d", k->port, who,
                 WEXITSTATUS(status));
    }
}

/* 'current' has ended with 'status'.  Starts it again, or exits. */
static void
restart(struct keeper *k, int status)
{
    bool has_served = k->serving_ns
                      && clock_now_ns() - k->serving_ns >= CLOCK_NS_PER_S;

    /* It has said why it cannot start. */
    if (WIFEXITED(status) && !k->announced) {
        exit(WEXITSTATUS(status));
    }
    log_end(k, "the device", status);
    k->n_crashes = has_served ? 1 : k->n_crashes + 1;
    k->serving_ns = 0;
    k->asked = k->has_signalled = false;
    if (k->n_crashes > MAX_CRASHES) {
        fatal(tool_failure, "port %s: the device keeps crashing; report this "
              "as a bug", k->port);
    }
    tool_log("port %s: starting the device again; the VM's QPs fail", k->port);
    if (!start_worker(k, &k->current)) {
        exit(tool_failure);
    }
}

/* Upgrades. */

static void
begin_step(struct keeper *k)
{
    k->deadline_ns = clock_now_ns() + STEP_TIMEOUT_S * CLOCK_NS_PER_S;
}

static void
abandon_upgrade(struct keeper *k)
{
    end_worker(k, &k->next, SIGKILL);
    keeper_close_slots(&k->next.program_fd, 1);
    tool_log("port %s: not reloaded; the running program goes on", k->port);
}

static void
begin_upgrade(struct keeper *k)
{
    begin_step(k);
    k->next.program_fd = open(program_path(), O_PATH | O_CLOEXEC);
    if (k->next.program_fd < 0) {
        tool_log("cannot open %s: %s; install it where user id %u can run it",
                 program_path(), strerror(errno), (unsigned) getuid());
    }
    if (k->next.program_fd < 0 || !start_worker(k, &k->next)) {
        abandon_upgrade(k);
    }
}

static void
finish_upgrade(struct keeper *k)
{
    end_worker(k, &k->current, SIGKILL);
    keeper_close_slots(&k->current.program_fd, 1);
    k->current = k->next;
    k->next = no_worker;
    k->owner = &k->current;
    tool_log("port %s: reloaded %s", k->port, program_path());
}

/* The main loop. */

static void
give_vm(struct keeper *k, struct worker *w, enum keeper_msg_type type)
{
    bool ok = true;

    for (uint32_t i = 0; i < KEEPER_N_SLOTS && ok; i++) {
        ok = k->slots[i] < 0
             || keeper_msg_send(w->fd, KEEPER_SLOT, i, k->slots[i]);
    }
    if (!ok || !keeper_msg_send(w->fd, type, 0, -1)) {
        kill(w->pid, SIGKILL);
    }
    w->ready = false;
    k->owner = w;
}

/* Takes the step that the workers are ready for, if any. */
static void
advance(struct keeper *k)
{
    if (k->next.pid && clock_now_ns() >= k->deadline_ns) {
        tool_log("port %s: the new program has not taken over within %d s",
                 k->port, STEP_TIMEOUT_S);
        abandon_upgrade(k);
    }
    if (!k->owner && k->next.ready) {
        begin_step(k);
        give_vm(k, &k->next, KEEPER_TRY);
    } else if (!k->owner && k->current.ready) {
        give_vm(k, &k->current, KEEPER_SERVE);
    } else if (k->next.ready && !k->asked) {
        begin_step(k);
        k->asked = keeper_msg_send(k->current.fd, KEEPER_LEAVE, 0, -1);
    }
}

static void
announce(struct keeper *k)
{
    k->announced = true;
    tool_log("port %s: ready at %s for -device vfio-user-pci, which needs "
             "QEMU 10.1 or later", k->port, k->config->socket_path);
    notify_send(k->config->notify_fd, "READY=1", -1);
}

static void
hear(struct keeper *k, struct worker *w)
{
    bool owns = k->owner == w;
    uint32_t type = keeper_msg_receive(w->fd, owns ? k->slots : NULL);

    if (!type && w == &k->current) {
        restart(k, end_worker(k, w, SIGKILL));
    } else if (!type) {
        log_end(k, "the new program", end_worker(k, w, SIGKILL));
        abandon_upgrade(k);
    } else if (!owns) {
        w->ready = w->ready || type == KEEPER_READY;
    } else if (type == KEEPER_SERVING) {
        k->serving_ns = clock_now_ns();
        if (w == &k->next) {
            finish_upgrade(k);
        } else if (!k->announced) {
            announce(k);
        }
    } else if (type == KEEPER_LEFT) {
        k->asked = false;
        k->owner = NULL;
        w->ready = true;
    } else if (type == KEEPER_LINGERS) {
        k->lingers = true;
    } else if (type == KEEPER_STAYS && k->asked) {
        k->asked = false;
        abandon_upgrade(k);
    }
}

/* Returns the next signal of the signalfd 'fd', which is readable. */
static int
take_signal(int fd)
{
    struct signalfd_siginfo info;

    return read(fd, &info, sizeof info) > 0 ? (int) info.ssi_signo : SIGTERM;
}

static void
continue_children(const struct keeper *k)
{
    siginfo_t child = { 0 };

    while (!waitid(P_ALL, 0, &child, WSTOPPED | WNOHANG) && child.si_pid) {
        tool_log("port %s: process %d was stopped, and is continued, because "
                 "the VM would freeze", k->port, (int) child.si_pid);
        kill(child.si_pid, SIGCONT);
    }
}

/* Waits for an event and handles it.  Returns false if the program is to stop.
 * Signals wait while an upgrade is under way and they would disturb it. */
static bool
run_once(struct keeper *k)
{
    bool has_server = k->owner == &k->current || !k->next.pid;
    struct pollfd fds[] = {
        { has_server ? waiting_stop_fd() : -1, POLLIN },
        { k->next.fd, POLLIN },
        { k->announced && !k->next.pid ? k->reload_fd : -1, POLLIN },
        { k->current.fd, POLLIN },
        { k->report_fd, POLLIN },
        { k->child_fd, POLLIN },
    };

    poll(fds, sizeof fds / sizeof fds[0], k->next.pid ? 1000 : -1);
    if (fds[0].revents) {
        k->stop_signal = take_signal(waiting_stop_fd());
        return false;
    }
    if (fds[4].revents) {
        doorbell_watchdog_report(&k->report_fd, k->port);
    } else if (fds[5].revents) {
        take_signal(k->child_fd);
        continue_children(k);
    } else if (fds[1].revents) {
        hear(k, &k->next);
    } else if (fds[2].revents) {
        take_signal(k->reload_fd);
        begin_upgrade(k);
    } else if (fds[3].revents) {
        hear(k, &k->current);
    }
    advance(k);
    return true;
}

static void
do_nothing(int signal_number)
{
}

/* Shows in /proc that this process outlives SIGUSR2, which stays blocked.
 * pvrdma-reload-vms looks for that. */
void
keeper_catch_signals(void)
{
    signal(SIGUSR2, do_nothing);
}

/* Blocks 'signal_number'.  Returns a signalfd for it, or -1. */
static int
open_signal(int signal_number)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, signal_number);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

/* QEMU aborts if its socket is closed over an unread message. */
static void
discard_input(int fd)
{
    char bytes[4096];

    if (fd >= 0 && !shutdown(fd, SHUT_RD)) {
        while (recv(fd, bytes, sizeof bytes, MSG_DONTWAIT) > 0) {
            continue;
        }
    }
}

/* QEMU would abort without its device.  So the worker only leaves the port,
 * and outlives this process.  One that a terminal's signal has killed is
 * replaced first.  Returns false if there is no QEMU, or at a second signal.
 */
static bool
leave_qemu_a_worker(struct keeper *k)
{
    char byte = 0;

    if (k->next.pid) {
        abandon_upgrade(k);
    }

    /* The signal may have overtaken the news of a QEMU. */
    while (k->slots[VM_SLOT_JOURNAL] < 0
           && recv(k->current.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0) {
        hear(k, &k->current);
    }
    while (k->slots[VM_SLOT_JOURNAL] >= 0 && !k->lingers) {
        if (k->owner == &k->current && !k->has_signalled) {
            k->has_signalled = true;
            kill(k->current.pid, k->stop_signal);
        }
        if (!run_once(k)) {
            break;
        }
    }
    return k->lingers;
}

/* Passes the signal on, and returns an exit status.  A terminal or a
 * service manager may have sent it to the worker too, which then has died. */
static int
stop(struct keeper *k)
{
    int signal_number = k->slots[VM_SLOT_JOURNAL] >= 0 ? SIGKILL
                                                       : k->stop_signal;

    end_worker(k, &k->next, SIGKILL);

    int status = end_worker(k, &k->current, signal_number);
    if (k->lingers) {
        return EXIT_SUCCESS;
    }
    discard_input(k->slots[VM_SLOT_CLIENT]);
    if (status && !(WIFSIGNALED(status)
                    && WTERMSIG(status) == signal_number)) {
        log_end(k, "the device", status);
        return tool_failure;
    }
    return EXIT_SUCCESS;
}

/* Keeps a worker running until a signal asks the program to stop.  Returns an
 * exit status. */
int
keeper_run(const struct keeper_config *config)
{
    struct keeper k = { .config = config, .current = no_worker,
                        .next = no_worker,
                        .port = basename(config->worker->port_dir) };

    memset(k.slots, -1, sizeof k.slots);
    k.slots[KEEPER_SLOT_LISTENER] = config->listen_fd;
    k.slots[KEEPER_SLOT_NIC_LISTENER] = config->nic_listen_fd;
    k.slots[KEEPER_SLOT_CARRIER] = config->carrier_listen_fd;
    k.slots[KEEPER_SLOT_QTEST] = config->qtest_listen_fd;
    k.slots[KEEPER_SLOT_INSPECTOR] = config->inspector_fd;
    k.slots[KEEPER_SLOT_DOORBELLS] = config->doorbells.file_fd;
    k.slots[KEEPER_SLOT_ALARM] = config->doorbells.alarm_fd;
    k.report_fd = config->doorbells.report_fd;
    k.slots[KEEPER_SLOT_WATCHDOG] = fcntl(k.report_fd, F_DUPFD_CLOEXEC, 0);
    k.reload_fd = open_signal(SIGUSR2);
    k.child_fd = open_signal(SIGCHLD);
    if (k.reload_fd < 0 || k.child_fd < 0
        || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) {
        fatal(tool_failure, "cannot prepare the process: %s", strerror(errno));
    }
    if (!start_worker(&k, &k.current)) {
        return tool_failure;
    }
    while (run_once(&k)) {
        continue;
    }
    return leave_qemu_a_worker(&k) ? EXIT_SUCCESS : stop(&k);
}
