/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/doctor/qemu-probe.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/pci_regs.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/base/probe.h"
#include "fatal-signal.h"
#include "frontend/vm/host/vfio-user.h"
#include "openvswitch/dynamic-string.h"
#include "timeval.h"
#include "util.h"

#define MAX_OUTPUT_SIZE (4 << 20)       /* QEMU's types take about 100 KiB. */
#define MAX_COMPLAINT_SIZE 300

/* Not in $TMPDIR, which may be too long for a socket's name. */
#define DIRECTORY "/tmp/pvrdma-doctor.XXXXXX"

/* The descriptors of a run.  Each is -1 while it is not open. */
enum { MONITOR, ERRORS, LISTENER, DEVICE, N_FDS };

struct run {
    struct qemu_probe *probe;
    pid_t pid;                  /* Of QEMU and its process group, or 0. */
    struct pollfd fds[N_FDS];
    size_t output_size;         /* Read from MONITOR and ERRORS so far. */
    struct ds line;             /* The incomplete last line of MONITOR. */
    struct ds errors;           /* All that ERRORS has brought. */

    /* The PCI function. */
    char directory[sizeof DIRECTORY];   /* Empty if there is none. */
    struct sockaddr_un address;         /* Of LISTENER, in 'directory'. */
    struct vfu_server server;           /* On DEVICE. */
    struct vfu_stream stream;           /* For 'server'. */
};

/* The run that a fatal signal has to end, or NULL. */
static struct run *current_run;

/* A PCI function without BARs and interrupts, whose registers are zero. */

static int
function_dma_map(void *aux OVS_UNUSED,
                 const struct vfu_dma_map *map OVS_UNUSED, int fd OVS_UNUSED)
{
    return 0;
}

static int
function_dma_unmap(void *aux OVS_UNUSED, uint64_t addr OVS_UNUSED,
                   uint64_t size OVS_UNUSED)
{
    return 0;
}

static int
function_read(void *aux OVS_UNUSED, const struct vfu_access *access,
              uint8_t *data)
{
    memset(data, 0, access->count);
    return 0;
}

static int
function_write(void *aux OVS_UNUSED,
               const struct vfu_access *access OVS_UNUSED,
               const uint8_t *data OVS_UNUSED)
{
    return 0;
}

static void
function_set_vector(void *aux OVS_UNUSED, unsigned int vector OVS_UNUSED,
                    int fd)
{
    if (fd >= 0) {
        close(fd);
    }
}

static void
function_reset(void *aux OVS_UNUSED)
{
}

/* QEMU reports each refusal that matters to it. */
static void
function_complain(void *aux OVS_UNUSED, const char *line OVS_UNUSED)
{
}

static const struct vfu_ops function_ops = {
    .dma_map = function_dma_map,
    .dma_unmap = function_dma_unmap,
    .read = function_read,
    .write = function_write,
    .set_vector = function_set_vector,
    .reset = function_reset,
    .complain = function_complain,
};

static void
close_fd(struct run *run, size_t i)
{
    if (run->fds[i].fd < 0) {
        return;
    }
    if (i == DEVICE) {
        vfu_uninit(&run->server);
    } else {
        close(run->fds[i].fd);
    }
    run->fds[i].fd = -1;
}

/* Opens the function's socket.  Returns 0 or a positive errno. */
static int
listen_for_qemu(struct run *run)
{
    ovs_strlcpy(run->directory, DIRECTORY, sizeof run->directory);
    if (!mkdtemp(run->directory)) {
        run->directory[0] = '\0';
        return errno;
    }
    run->address.sun_family = AF_UNIX;
    snprintf(run->address.sun_path, sizeof run->address.sun_path, "%s/sock",
             run->directory);

    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    run->fds[LISTENER].fd = fd;
    return (fd < 0
            || bind(fd, (struct sockaddr *) &run->address, sizeof run->address)
            || listen(fd, 1)) ? errno : 0;
}

static void
accept_qemu(struct run *run)
{
    int fd = accept4(run->fds[LISTENER].fd, NULL, NULL, SOCK_CLOEXEC);

    close_fd(run, LISTENER);
    if (fd < 0) {
        return;
    }
    run->server.ops = &function_ops;
    for (size_t i = 0; i < ARRAY_SIZE(run->server.regions); i++) {
        run->server.regions[i].fd = -1;
    }
    run->server.regions[VFIO_PCI_CONFIG_REGION_INDEX].size
        = PCI_CFG_SPACE_SIZE;
    vfu_init(&run->server, fd, &run->stream);
    run->fds[DEVICE].fd = fd;
}

/* The process. */

/* Starts 'argv' in a new process group, with 'monitor' as its standard input
 * and output and 'errors' as its standard error. */
static int
spawn(struct run *run, char *const argv[], int monitor, int errors)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    pid_t pid = 0;

    if (posix_spawn_file_actions_init(&actions)
        || posix_spawn_file_actions_adddup2(&actions, monitor, STDIN_FILENO)
        || posix_spawn_file_actions_adddup2(&actions, monitor, STDOUT_FILENO)
        || posix_spawn_file_actions_adddup2(&actions, errors, STDERR_FILENO)
        || posix_spawnattr_init(&attributes)
        || posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP)) {
        out_of_memory();
    }

    int error = posix_spawnp(&pid, argv[0], &actions, &attributes, argv,
                             environ);
    run->pid = error ? 0 : pid;
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

/* Returns the far end of a new connection for run->fds[i], or -1. */
static int
open_pair(struct run *run, size_t i)
{
    int fds[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds)) {
        return -1;
    }
    run->fds[i].fd = fds[0];
    return fds[1];
}

/* Starts 'program', with the function if that has a socket.  Returns 0 or a
 * positive errno. */
static int
start_qemu(struct run *run, const char *program)
{
    bool has_function = run->directory[0];
    char *device = xasprintf("{\"driver\":\"vfio-user-pci\",\"socket\":"
                             "{\"type\":\"unix\",\"path\":\"%s\"}}",
                             run->address.sun_path);

    /* TCG needs executable memory, which SELinux and the agent's unit deny.
     * qtest needs nothing, but a QEMU may lack it. */
    bool has_kvm = !access("/dev/kvm", R_OK | W_OK);
    const char *argv[] = {
        program, "-S", "-nodefaults", "-no-user-config", "-display", "none",
        "-qmp", "stdio", "-accel", "qtest",
        "-accel", has_kvm ? "kvm" : "tcg", "-accel", has_kvm ? "tcg" : "kvm",
        has_function ? "-device" : "-machine", has_function ? device : "none",
        NULL,
    };
    int monitor = open_pair(run, MONITOR);
    int errors = monitor < 0 ? -1 : open_pair(run, ERRORS);
    int error = errors < 0 ? errno
                : spawn(run, (char *const *) argv, monitor, errors);

    if (monitor >= 0) {
        close(monitor);
    }
    if (errors >= 0) {
        close(errors);
    }
    free(device);
    return error;
}

/* Kills QEMU and removes the socket.  Returns QEMU's wait status. */
static int
end_run(struct run *run)
{
    int status = 0;

    if (run->pid) {
        kill(-run->pid, SIGKILL);

        /* The process may have left its group, or become another user's. */
        if (!kill(run->pid, SIGKILL)) {
            TEMP_FAILURE_RETRY(waitpid(run->pid, &status, 0));
        }
        run->pid = 0;
    }
    if (run->directory[0]) {
        unlink(run->address.sun_path);
        rmdir(run->directory);
        run->directory[0] = '\0';
    }
    return status;
}

static void
end_current_run(void *aux OVS_UNUSED)
{
    if (current_run) {
        end_run(current_run);
    }
}

/* The monitor. */

static void
send_commands(const struct run *run, const char *command)
{
    char *text = xasprintf("{\"execute\":\"qmp_capabilities\"}\n"
                           "{\"execute\":\"%s\",\"id\":1}\n"
                           "{\"execute\":\"quit\"}\n", command);

    /* This fails only if QEMU has ended, which reading shows too. */
    send(run->fds[MONITOR].fd, text, strlen(text), MSG_NOSIGNAL);
    free(text);
}

/* Lines that are no JSON are skipped: a wrapper script may print some. */
static void
handle_line(struct qemu_probe *probe, const char *line)
{
    struct json *json = json_from_string(line);
    const struct json *version = probe_get(probe_get(json, "QMP", JSON_OBJECT),
                                           "version", JSON_OBJECT);
    const struct json *error = probe_get(json, "error", JSON_OBJECT);

    if (version && !probe->version) {
        probe->version = json_clone(version);
    } else if (error) {
        probe->error = xasprintf("its monitor has refused a command: %.*s",
                                 MAX_COMPLAINT_SIZE,
                                 probe_get_string(error, "desc"));
    } else if (probe_get(json, "id", JSON_INTEGER)) {
        const struct json *result = probe_get(json, "return", JSON_ARRAY);

        result = result ? result : probe_get(json, "return", JSON_OBJECT);
        probe->result = result ? json_clone(result) : NULL;
    }
    json_destroy(json);
}

static bool
is_over(const struct qemu_probe *probe)
{
    return probe->result || probe->error;
}

/* Reads once from MONITOR or ERRORS. */
static void
read_output(struct run *run, size_t i)
{
    char buffer[16384];
    ssize_t n = recv(run->fds[i].fd, buffer, sizeof buffer, MSG_DONTWAIT);

    if (n <= 0) {
        if (!n || errno != EAGAIN) {
            close_fd(run, i);
        }
        return;
    }
    run->output_size += n;
    if (i == ERRORS) {
        ds_put_buffer(&run->errors, buffer, n);
        return;
    }
    for (ssize_t k = 0; k < n && !is_over(run->probe); k++) {
        if (buffer[k] == '\n') {
            handle_line(run->probe, ds_cstr(&run->line));
            ds_clear(&run->line);
        } else {
            ds_put_char(&run->line, buffer[k]);
        }
    }
}

/* Serves QEMU until it has answered or closed its outputs.  Returns NULL then,
 * or else why it was given up. */
static const char *
converse(struct run *run, long long int deadline_ms)
{
    while (!is_over(run->probe)
           && (run->fds[MONITOR].fd >= 0 || run->fds[ERRORS].fd >= 0)) {
        long long int left_ms = deadline_ms - time_msec();

        if (left_ms <= 0) {
            return "it has not answered in time";
        } else if (run->output_size > MAX_OUTPUT_SIZE) {
            return "it prints much, but no answer";
        }

        /* A signal that comes just before poll() waits for up to 1 s. */
        int n_ready = poll(run->fds, N_FDS, (int) MIN(left_ms, 1000));
        fatal_signal_run();
        for (size_t i = 0; n_ready > 0 && i < N_FDS; i++) {
            if (!run->fds[i].revents) {
                continue;
            } else if (i == LISTENER) {
                accept_qemu(run);
            } else if (i != DEVICE) {
                read_output(run, i);
            } else if (vfu_run(&run->server)) {
                close_fd(run, DEVICE);
            }
        }
    }
    return NULL;
}

/* Returns the error of a run without an answer, with the last line that QEMU
 * has printed.  'cause' is from converse(), and 'status' from end_run(). */
static char *
explain(struct run *run, const char *cause, int status)
{
    struct ds error = DS_EMPTY_INITIALIZER;

    if (cause) {
        ds_put_cstr(&error, cause);
    } else if (WIFSIGNALED(status)) {
        ds_put_format(&error, "it has died of signal %d", WTERMSIG(status));
    } else {
        ds_put_format(&error, "it has exited with status %d",
                      WEXITSTATUS(status));
    }
    while (ds_chomp(&run->errors, '\n')) {
        continue;
    }

    const char *text = ds_cstr(&run->errors);
    const char *newline = strrchr(text, '\n');
    if (text[0]) {
        ds_put_format(&error, " (%.*s)", MAX_COMPLAINT_SIZE,
                      newline ? newline + 1 : text);
    }
    return ds_steal_cstr(&error);
}

/* Starts 'program' with 'machine', gives it the QMP command 'command', which
 * takes no arguments, and ends it.  A 'program' without a slash is looked up
 * in $PATH.  'deadline_ms' is in time_msec().  Afterward 'probe' has either a
 * result or an error. */
void
qemu_probe_run(struct qemu_probe *probe, const char *program,
               enum qemu_probe_machine machine, const char *command,
               long long int deadline_ms)
{
    static bool has_hook;
    struct run *run = xzalloc(sizeof *run);
    const char *cause = NULL;

    *probe = (struct qemu_probe) { .error = NULL };
    run->probe = probe;
    for (size_t i = 0; i < N_FDS; i++) {
        run->fds[i] = (struct pollfd) { .fd = -1, .events = POLLIN };
    }
    if (!has_hook) {
        has_hook = true;
        fatal_signal_add_hook(end_current_run, NULL, NULL, true);
    }
    current_run = run;
    run->server.keeps_blocker = machine == QEMU_PROBE_PLAIN_VFIO_USER;

    int error = machine != QEMU_PROBE_EMPTY ? listen_for_qemu(run) : 0;
    if (error) {
        probe->error = xasprintf("no socket can be made in /tmp: %s",
                                 ovs_strerror(error));
    } else {
        error = start_qemu(run, program);
        if (error) {
            probe->error = xstrdup(ovs_strerror(error));
        } else {
            send_commands(run, command);
            cause = converse(run, deadline_ms);
        }
    }

    int status = end_run(run);
    current_run = NULL;
    if (!is_over(probe)) {
        probe->error = explain(run, cause, status);
    }
    for (size_t i = 0; i < N_FDS; i++) {
        close_fd(run, i);
    }
    ds_destroy(&run->line);
    ds_destroy(&run->errors);
    free(run);
}

void
qemu_probe_uninit(struct qemu_probe *probe)
{
    free(probe->error);
    json_destroy(probe->version);
    json_destroy(probe->result);
}
