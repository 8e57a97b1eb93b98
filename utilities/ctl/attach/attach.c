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
#include "ctl/base/pvctl-options.h"
#include "openvswitch/dynamic-string.h"
#include "socket-util.h"
#include "svec.h"
#include "util.h"

#define PROGRAM "pvrdma-libvirt"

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
      NULL, NULL, "--connect=,--port=,--slot=,--host=", RW },
    { "vm-detach", 0, INT_MAX, "[SWITCH] DOMAIN", refuse_company, NULL, NULL,
      "--connect=,--port=,--if-exists", RW },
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

/* Becomes PROGRAM if 'argv[command]' is one of attach_commands[].  'argv' is
 * the command line as it was typed. */
void
attach_exec_if_named(char *const argv[], int command)
{
    const struct ctl_command_syntax *syntax = attach_commands;
    struct svec words = SVEC_EMPTY_INITIALIZER;

    while (syntax->name
           && !nullable_string_is_equal(syntax->name, argv[command])) {
        syntax++;
    }
    if (!syntax->name) {
        return;
    }
    svec_add_nocopy(&words, attach_find_program());
    svec_add(&words, syntax->name);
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
    ctl_fatal("%s: %s; install ovs-pvrdma completely, with Python 3",
              words.names[0], ovs_strerror(errno));
}
