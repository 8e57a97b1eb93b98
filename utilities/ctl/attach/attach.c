/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/attach/attach.h"

#include <errno.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/installed.h"
#include "ctl/base/probe.h"
#include "ctl/base/pvctl-options.h"
#include "openvswitch/dynamic-string.h"
#include "socket-util.h"
#include "svec.h"
#include "util.h"

#define PROGRAM "pvrdma-libvirt"
#define NO_FORWARDING "PVRDMA_NO_FORWARDING"    /* forward.py sets it. */
#define AGENT_TIMEOUT_MS 3000

static void
refuse_company(struct ctl_context *ctx)
{
    ctl_error(ctx, "%s cannot be combined with other commands; run it alone",
              ctx->argv[0]);
}

const struct ctl_command_syntax attach_commands[] = {
    { "bundle", 1, 1, "FILE", refuse_company, NULL, NULL, "", RO },
    { "qemu-build", 0, 0, "", refuse_company, NULL, NULL,
      "--output=,--patches=,--ccache=", RO },
    { "vm-attach", 0, INT_MAX, "SWITCH DOMAIN [SETTING]...", refuse_company,
      NULL, NULL, "--connect=,--port=,--slot=,--host=,--take-over", RW },
    { "vm-detach", 0, INT_MAX, "[SWITCH] DOMAIN", refuse_company, NULL, NULL,
      "--connect=,--port=,--host=,--if-exists", RW },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};

/* Returns PROGRAM's path: beside this program in a build tree, otherwise where
 * it is installed, also if the installed tree was moved to another root. */
static char *
attach_find_program(void)
{
    char *path = installed_find(PROGRAM, PVRDMA_BINDIR,
                                PVRDMA_PKGLIBEXECDIR "/" PROGRAM);

    if (!path) {
        out_of_memory();
    }
    return path;
}

/* Starts PROGRAM with 'fd' as its output.  Returns its pid, or 0. */
static pid_t
start_question(const char *question, int fd, int timeout_ms)
{
    char *argv[] = { attach_find_program(), CONST_CAST(char *, question),
                     xasprintf("%.3f", timeout_ms / 1000.0), NULL };
    posix_spawn_file_actions_t actions;
    pid_t pid = 0;

    if (posix_spawn_file_actions_init(&actions)
        || posix_spawn_file_actions_adddup2(&actions, fd, STDOUT_FILENO)) {
        out_of_memory();
    }

    int error = posix_spawn(&pid, argv[0], &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    free(argv[0]);
    free(argv[2]);
    return error ? 0 : pid;
}

/* Runs PROGRAM's command 'question', which keeps 'timeout_ms' itself, and adds
 * its output to 'lines'.  Returns its exit status, or -1 if it has none. */
int
attach_ask(const char *question, int timeout_ms, struct svec *lines)
{
    struct ds line = DS_EMPTY_INITIALIZER;
    int status = 0;
    int fds[2];

    xpipe(fds);

    pid_t pid = start_question(question, fds[1], timeout_ms);
    FILE *output = fdopen(fds[0], "r");
    if (!output) {
        out_of_memory();
    }
    close(fds[1]);
    while (!ds_get_line(&line, output)) {
        svec_add(lines, ds_cstr(&line));
    }
    fclose(output);
    ds_destroy(&line);
    if (!pid || TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0) {
        return -1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

/* Becomes PROGRAM, for the command 'argv[command]'.  Returns a malloc()ed
 * message if it cannot. */
static char *
exec_program(char *const argv[], int command)
{
    struct svec words = SVEC_EMPTY_INITIALIZER;

    svec_add_nocopy(&words, attach_find_program());
    svec_add(&words, argv[command]);
    if (pvctl_wants_json()) {
        svec_add(&words, "--json");
    }
    for (int i = 1; argv[i]; i++) {
        if (i == command) {
            svec_add(&words, "--");
        } else if (i > command || strcmp(argv[i], "--") != 0) {
            svec_add(&words, argv[i]);
        }
    }
    svec_terminate(&words);
    execv(words.names[0], words.names);

    char *error = xasprintf("%s: %s; install ovs-pvrdma completely, with "
                            "Python 3", words.names[0], ovs_strerror(errno));
    svec_destroy(&words);
    return error;
}

/* Does this host's agent have 'port', other than for a VM that may come? */
static bool
is_here(const char *port)
{
    struct json *words = json_array_create_2(
        json_string_create("--format=json"), json_string_create(port));
    char *params = json_to_string(words, 0);
    struct probe show;

    probe_start_appctl(&show, "ovs-pvrdmad", "pvrdma/show", params);
    probe_run(&show, 1, AGENT_TIMEOUT_MS);
    probe_parse_text(&show, JSON_ARRAY);

    const struct json *row = probe_get_element(show.result, 0);
    bool here = row && !probe_get(row, "standby", JSON_TRUE);
    probe_uninit(&show);
    json_destroy(words);
    free(params);
    return here;
}

/* For "top" and "ping": becomes PROGRAM if the command is for another host. */
static void
forward(char *const argv[], int command)
{
    const char *port = NULL;

    for (int i = 1; argv[i]; i++) {
        if (!strcmp(argv[i], "--host")
            || !strncmp(argv[i], "--host=", strlen("--host="))) {
            ctl_fatal("%s", exec_program(argv, command));
        } else if (i > command && !port && argv[i][0] != '-') {
            port = argv[i];
        }
    }
    if (port && !getenv(NO_FORWARDING) && !is_here(port)) {
        free(exec_program(argv, command));      /* Else the agent answers. */
    }
}

/* Becomes PROGRAM if that runs 'argv[command]'.  'argv' is the command line as
 * it was typed. */
void
attach_exec_if_named(char *const argv[], int command)
{
    if (nullable_string_is_equal("top", argv[command])
        || nullable_string_is_equal("ping", argv[command])) {
        forward(argv, command);
    }
    for (const struct ctl_command_syntax *syntax = attach_commands;
         syntax->name; syntax++) {
        if (nullable_string_is_equal(syntax->name, argv[command])) {
            ctl_fatal("%s", exec_program(argv, command));
        }
    }
}
