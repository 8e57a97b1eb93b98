/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/waiting.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "tool/tool.h"

/* Pause between attempts while the port or its agent is absent, and after any
 * other error, which the agent may log each time. */
#define RETRY_ABSENT_MS 100
#define RETRY_REFUSED_MS 1000

static const int stop_signals[] = { SIGHUP, SIGINT, SIGTERM };
static sigset_t stop_set;       /* Those of them that are not ignored. */
static int stop_fd = -1;
static int other_fd = -1;

/* In a worker. */
static pid_t keeper_pid;
static int keeper_fd;

void
waiting_init(void)
{
    sigset_t set;

    signal(SIGCHLD, SIG_DFL);
    signal(SIGPIPE, SIG_IGN);

    sigemptyset(&set);
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++) {
        struct sigaction old;

        /* A signal that nohup(1) or a shell ignores for us stays ignored. */
        sigaction(stop_signals[i], NULL, &old);
        if (old.sa_handler != SIG_IGN) {
            sigaddset(&set, stop_signals[i]);
        }
    }
    stop_set = set;
    stop_fd = signalfd(-1, &set, SFD_CLOEXEC);
    if (stop_fd < 0) {
        fatal(tool_failure, "cannot make a signalfd: %s", strerror(errno));
    }

    /* pkill(1) sends the keeper's signal to its children too. */
    sigaddset(&set, SIGUSR2);
    sigprocmask(SIG_SETMASK, &set, NULL);
}

static void
handle_stop(int signal_number, siginfo_t *info, void *context)
{
    struct pollfd hangup = { keeper_fd, 0 };
    int saved_errno = errno;

    if (info->si_pid == keeper_pid || poll(&hangup, 1, 0) > 0) {
        eventfd_write(stop_fd, 1);
    } else {
        signal(signal_number, SIG_DFL);
        raise(signal_number);
    }
    errno = saved_errno;
}

/* Lets only the parent, at the other end of 'fd', stop this process in order,
 * which takes the VM's port for good.  While the parent lives, the signal of
 * any other sender is a crash, so the parent replaces this process. */
void
waiting_obey_keeper(int fd)
{
    const struct sigaction action = { .sa_sigaction = handle_stop,
                                      .sa_flags = SA_SIGINFO | SA_RESTART };

    keeper_pid = getppid();
    keeper_fd = fd;
    close(stop_fd);
    stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (stop_fd < 0) {
        fatal(tool_failure, "cannot make an eventfd: %s", strerror(errno));
    }
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++) {
        if (sigismember(&stop_set, stop_signals[i])) {
            sigaction(stop_signals[i], &action, NULL);
        }
    }
    sigprocmask(SIG_UNBLOCK, &stop_set, NULL);
}

/* Returns a descriptor that is readable once the process is to stop.  In the
 * keeper that is a signalfd. */
int
waiting_stop_fd(void)
{
    return stop_fd;
}

bool
waiting_is_to_stop(void)
{
    return poll(&(struct pollfd) { stop_fd, POLLIN }, 1, 0) > 0;
}

/* Lets 'fd' end all waits while it is readable, as a signal does. */
void
waiting_end_also_by(int fd)
{
    other_fd = fd;
}

/* Waits until 'fd', which may be -1, is readable, or for 'timeout_ms'.
 * Returns false if the wait was ended instead. */
bool
waiting_for(int fd, int timeout_ms)
{
    struct pollfd fds[] = { { stop_fd, POLLIN }, { other_fd, POLLIN },
                            { fd, POLLIN } };

    TEMP_FAILURE_RETRY(poll(fds, 3, timeout_ms));
    return !fds[0].revents && !fds[1].revents;
}

/* Returns the cause of, and the remedy for, an 'error' of device_open(). */
const char *
waiting_explain(int error)
{
    switch (error) {
    case ENOENT:
        return "it does not exist; add it with \"pvrdma-ctl vm-attach\", "
               "\"port-add\" or \"ovs-vsctl add-port\", and check that "
               "ovs-pvrdmad runs";
    case ECONNREFUSED:
    case ETIMEDOUT:
        return "the agent does not answer; start ovs-pvrdmad";
    case EACCES:
    case EPERM:
        return "this user may not open its socket; set the port's "
               "options:socket-owner";
    case EUSERS:
        return "it has as many sessions as it may have; end one, or raise "
               "options:max-sessions";
    case EPROTONOSUPPORT:
        return "the agent is of a release that is too old; restart "
               "ovs-pvrdmad after its upgrade";
    case ECONNRESET:
        return "the agent refused the session; see the log of ovs-pvrdmad";
    case ENAMETOOLONG:
        return "its socket's name is too long; use a shorter run directory";
    default:
        return strerror(error);
    }
}

/* Pauses after an attempt to open 'port' failed with 'error'.  Logs the cause
 * unless it is that of '*last_errorp', the previous attempt's error or 0.
 * Returns as waiting_for(). */
bool
waiting_retry(const char *port, int error, int *last_errorp)
{
    if (error == ENAMETOOLONG) {
        fatal(tool_failure, "port %s: %s", port, waiting_explain(error));
    }
    if (error != *last_errorp) {
        tool_log("waiting for port %s: %s", port, waiting_explain(error));
        *last_errorp = error;
    }
    return waiting_for(-1, error == ENOENT || error == ECONNREFUSED
                           ? RETRY_ABSENT_MS : RETRY_REFUSED_MS);
}
