/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/doorbell-watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tool/tool.h"
#include "vm/doorbell-mount.h"
#include "vm/doorbell-server.h"
#include "vm/title.h"

#define LOOK_MS 250             /* Between two looks at a busy server. */
#define N_LOOKS 4               /* So many without progress end the server. */
#define MAX_DOUBLINGS 6         /* A slow host doubles N_LOOKS so often. */

/* The watchdog's only descriptors.  It keeps no pipe of its starter open. */
enum { FIRST_FD = DOORBELL_FUSE_FD, REPORT_FD = DOORBELL_BUSY_FD + 1, END_FD };

/* A byte to the keeper, which has the log. */
enum report { SERVER_DIED = 1, SERVER_HUNG };

/* Gives 'fds' the numbers from FIRST_FD on.  All others are closed, and the
 * standard ones lead nowhere. */
static void
keep_only(int fds[END_FD - FIRST_FD])
{
    for (int i = 0; i < END_FD - FIRST_FD; i++) {
        fds[i] = fcntl(fds[i], F_DUPFD, END_FD);
    }
    for (int i = 0; i < END_FD - FIRST_FD; i++) {
        dup2(fds[i], FIRST_FD + i);
    }
    closefrom(END_FD);
    for (int fd = 0; fd < FIRST_FD; fd++) {
        close(fd);
        open("/dev/null", O_RDWR);
    }
}

/* Returns the events of 'fd' within 'timeout_ms'. */
static int
events_of(int fd, int timeout_ms)
{
    struct pollfd one = { fd, POLLIN };

    poll(&one, 1, timeout_ms);
    return one.revents;
}

/* Returns when the pipe 'life_fd' of a server hangs up, or when the server has
 * owed the same answer for 'max_looks'. */
static enum report
watch(const struct doorbell_requests *requests, int life_fd, int max_looks)
{
    uint32_t seen = 0;
    int n_looks = 0;

    do {
        eventfd_t unused = 0;

        /* Whatever the server begins after this ends the wait below. */
        eventfd_read(DOORBELL_BUSY_FD, &unused);

        uint32_t n_steps = requests->n_steps;
        bool owes = n_steps & 1 || events_of(DOORBELL_FUSE_FD, 0);

        n_looks = owes && n_steps == seen ? n_looks + 1 : 0;
        seen = n_steps;
        if (!owes) {
            poll((struct pollfd[]) { { DOORBELL_FUSE_FD, POLLIN },
                                     { DOORBELL_BUSY_FD, POLLIN },
                                     { life_fd, POLLIN } }, 3, -1);
        }
    } while (n_looks < max_looks && !events_of(life_fd, LOOK_MS));
    return n_looks < max_looks ? SERVER_DIED : SERVER_HUNG;
}

/* Runs one server to its end.  The pipe tells of that end also if a debugger
 * delays waitpid(). */
static enum report
run_server(struct doorbell_requests *requests, int max_looks)
{
    enum report report = SERVER_DIED;
    int life[2];

    if (pipe(life)) {
        return report;
    }
    pid_t pid = fork();
    if (!pid) {
        close(life[0]);
        close(REPORT_FD);
        doorbell_server_run(requests);
    }
    close(life[1]);
    if (pid > 0) {
        report = watch(requests, life[0], max_looks);
    }
    if (report == SERVER_HUNG) {
        kill(pid, SIGKILL);
        events_of(life[0], -1);
    }
    close(life[0]);
    return report;
}

[[noreturn]] static void
run_watchdog(void)
{
    struct doorbell_requests *requests = mmap(
        NULL, sizeof *requests, PROT_READ | PROT_WRITE,
        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int n_doublings = 0;
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    signal(SIGCHLD, SIG_IGN);
    setpgid(0, 0);
    title_set("pvrdma-watchdog");
    fcntl(DOORBELL_FUSE_FD, F_SETFL, O_NONBLOCK);
    while (requests != MAP_FAILED) {
        uint32_t before = requests->n_steps;
        char report = (char) run_server(requests, N_LOOKS << n_doublings);

        /* The mount has ended, or no server can run here at all. */
        if (events_of(DOORBELL_FUSE_FD, 0) & POLLERR
            || (report == SERVER_DIED && !requests->n_steps)) {
            break;
        }
        (void) !write(REPORT_FD, &report, 1);
        if (requests->n_steps == before) {
            n_doublings += n_doublings < MAX_DOUBLINGS;
            poll(NULL, 0, LOOK_MS);
        } else {
            n_doublings = 0;
        }
    }
    _exit(EXIT_SUCCESS);
}

/* Starts a watchdog and a server for 'mount', and closes that.  The process
 * has one thread, and no privileges. */
struct doorbell_watchdog
doorbell_watchdog_start(const struct doorbell_mount *mount)
{
    int alarm_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int busy_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int reports[2] = { -1, -1 };
    pid_t pid = alarm_fd < 0 || busy_fd < 0
                || pipe2(reports, O_CLOEXEC | O_NONBLOCK) ? -1 : fork();

    if (pid < 0) {
        fatal(tool_failure, "cannot start a process: %s", strerror(errno));
    } else if (!pid) {
        keep_only((int[]) { mount->fuse_fd, alarm_fd, busy_fd, reports[1] });
        run_watchdog();
    }
    close(busy_fd);
    close(reports[1]);
    close(mount->fuse_fd);      /* So that openat() fails, and does not block,
                                 * if the watchdog has ended. */

    struct doorbell_watchdog watchdog = {
        openat(mount->root_fd, DOORBELL_FILE_NAME, O_RDWR | O_CLOEXEC),
        alarm_fd, reports[0],
    };
    if (watchdog.file_fd < 0) {
        tool_log("cannot open the FUSE file of the doorbells: %s; the idle "
                 "device polls them, as with --no-fuse", strerror(errno));
        close(alarm_fd);
        close(reports[0]);
        watchdog = DOORBELL_WATCHDOG_NONE;
    }
    close(mount->root_fd);
    return watchdog;
}

/* Logs the report that '*report_fdp' has.  After the watchdog's death that
 * descriptor is closed, and becomes -1. */
void
doorbell_watchdog_report(int *report_fdp, const char *port)
{
    char report = 0;

    if (read(*report_fdp, &report, 1) > 0) {
        tool_log("port %s: process pvrdma-wake %s, and is replaced", port,
                 report == SERVER_HUNG ? "does not answer" : "has died");
    } else {
        tool_log("port %s: process pvrdma-watchdog has died, so the death of "
                 "pvrdma-wake would end the VM; migrate the VM or shut it "
                 "down, and then restart pvrdma-vm", port);
        close(*report_fdp);
        *report_fdp = -1;
    }
}
