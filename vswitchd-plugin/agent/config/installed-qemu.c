/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/installed-qemu.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/util/helper.h"
#include "agent/util/programs.h"
#include "common/qemu-program.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_qemu);

#define LOOK_MS 5000            /* Between two looks at the file. */
#define MAX_PAUSE_MS (60 * 60 * 1000)
#define MAX_OUTPUT_SIZE 1000

static char *program;           /* NULL: the host has no QEMU. */
static char *stamp;             /* Of its file, or NULL. */
static long long int look_at;

static enum host_qemu verdict = HOST_QEMU_UNKNOWN;
static bool blocks;             /* By the last trial that has ended. */
static long long int retry_at = LLONG_MAX;
static int pause_ms;            /* Before the next repetition. */

/* The trial. */
static pid_t pid;               /* 0: none runs. */
static int output_fd = -1;
static struct ds output = DS_EMPTY_INITIALIZER;

/* Returns a malloc()ed text that changes with the file 'path'. */
static char *
make_stamp(const char *path)
{
    struct stat st = { .st_ino = 0 };

    stat(path, &st);
    return xasprintf("%ju %jd.%ld %s", (uintmax_t) st.st_ino,
                     (intmax_t) st.st_ctim.tv_sec, st.st_ctim.tv_nsec, path);
}

/* Returns 0 or a positive errno. */
static int
spawn_check(int fd)
{
    char *ctl = programs_find_utility("pvrdma-ctl");
    const char *argv[] = { ctl, "qemu-check", program, NULL };
    posix_spawn_file_actions_t actions;

    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, fd, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, fd, STDERR_FILENO);
    posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);

    int error = posix_spawn(&pid, ctl, &actions, NULL, (char *const *) argv,
                            environ);
    pid = error ? 0 : pid;
    posix_spawn_file_actions_destroy(&actions);
    free(ctl);
    return error;
}

/* pvrdma-ctl ends its QEMU when it gets the signal. */
static void
stop_trial(void)
{
    if (pid) {
        kill(pid, SIGTERM);
        helper_release(pid);
        pid = 0;
    }
    if (output_fd >= 0) {
        close(output_fd);
        output_fd = -1;
    }
    ds_clear(&output);
    retry_at = LLONG_MAX;
}

static void
end_trial(enum host_qemu result)
{
    ds_chomp(&output, '\n');
    if (result == HOST_QEMU_BLOCKS) {
        VLOG_WARN("%s; " QEMU_REMEDY, ds_cstr(&output));
    } else if (result != HOST_QEMU_UNKNOWN) {
        VLOG_INFO("%s", ds_cstr(&output));
    } else if (pause_ms == LOOK_MS) {
        VLOG_WARN("whether %s blocks migration is unknown: %s", program,
                  ds_cstr(&output));
    }
    stop_trial();
    verdict = result;
    blocks = result == HOST_QEMU_BLOCKS;
    if (result == HOST_QEMU_UNKNOWN) {
        retry_at = time_msec() + pause_ms;
        pause_ms = MIN(2 * pause_ms, MAX_PAUSE_MS);
    }
}

static void
start_trial(void)
{
    int fds[2];
    int error = pipe2(fds, O_CLOEXEC | O_NONBLOCK) ? errno : 0;

    retry_at = LLONG_MAX;
    if (!error) {
        output_fd = fds[0];
        error = spawn_check(fds[1]);
        close(fds[1]);
    }
    if (error) {
        ds_put_format(&output, "pvrdma-ctl cannot be started (%s)",
                      ovs_strerror(error));
        end_trial(HOST_QEMU_UNKNOWN);
    }
}

/* The pipe closes only when pvrdma-ctl exits, so waitpid() returns at once. */
static void
run_trial(void)
{
    char buffer[MAX_OUTPUT_SIZE];
    ssize_t n = read(output_fd, buffer, sizeof buffer);
    int status = 0;

    if (n > 0) {
        ds_put_buffer(&output, buffer,
                      MIN((size_t) n, MAX_OUTPUT_SIZE - output.length));
    } else if (!n) {
        bool has_exited = TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) > 0
                          && WIFEXITED(status);
        int code = has_exited ? WEXITSTATUS(status) : HOST_QEMU_UNKNOWN;

        pid = 0;
        end_trial(code == HOST_QEMU_MIGRATES || code == HOST_QEMU_LIFTS
                  || code == HOST_QEMU_BLOCKS || code == HOST_QEMU_USELESS
                  ? (enum host_qemu) code : HOST_QEMU_UNKNOWN);
    }
}

/* Notices now if another QEMU has been installed. */
void
installed_qemu_look(void)
{
    const char *named = getenv("PVRDMA_QEMU");

    if (named && !named[0]) {
        look_at = LLONG_MAX;
        return;
    }
    look_at = time_msec() + LOOK_MS;
    free(program);
    program = named ? xstrdup(named) : qemu_program_find();

    char *old = stamp;
    stamp = program ? make_stamp(program) : NULL;
    if (!nullable_string_is_equal(stamp, old)) {
        stop_trial();
        verdict = program ? HOST_QEMU_UNTRIED : HOST_QEMU_UNKNOWN;
        blocks = blocks && program;
        pause_ms = LOOK_MS;
        retry_at = program ? 0 : LLONG_MAX;
    }
    free(old);
}

void
installed_qemu_run(void)
{
    if (time_msec() >= look_at) {
        installed_qemu_look();
    }
    if (pid) {
        run_trial();
    } else if (time_msec() >= retry_at) {
        start_trial();
    }
}

void
installed_qemu_wait(void)
{
    poll_timer_wait_until(MIN(look_at, retry_at));
    if (pid) {
        poll_fd_wait(output_fd, POLLIN);
    }
}

void
installed_qemu_destroy(void)
{
    stop_trial();
    ds_destroy(&output);
    free(program);
    free(stamp);
}

enum host_qemu
installed_qemu_get(void)
{
    return verdict;
}

/* While a new QEMU is tried, this is the answer for the one before. */
bool
installed_qemu_blocks(void)
{
    return blocks;
}
