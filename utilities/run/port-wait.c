/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "port-wait.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "tool/tool.h"

#define PAUSE_S 0.05            /* Between two attempts to connect. */

/* Connects to the port in 'dir' and hangs up.  Returns 0 if an agent listens,
 * however busy, otherwise a positive errno. */
int
port_wait_connect(const char *dir)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };

    if (snprintf(un.sun_path, sizeof un.sun_path, "%s/sock", dir)
        >= (int) sizeof un.sun_path) {
        return ENAMETOOLONG;
    }
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return errno;
    }
    int error = connect(fd, (struct sockaddr *) &un, sizeof un) ? errno : 0;
    close(fd);
    return error == EAGAIN ? 0 : error;
}

static FILE *
open_down_list(const char *base)
{
    char *path = xasprintf("%s/.down", base);
    FILE *list = fopen(path, "re");

    free(path);
    return list;
}

static bool
is_locked(FILE *list)
{
    return flock(fileno(list), LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK;
}

static bool
any_port_answers(const char *base)
{
    DIR *stream = opendir(base);
    bool answers = false;

    if (!stream) {
        return false;
    }
    for (struct dirent *e; !answers && (e = readdir(stream));) {
        char *dir = xasprintf("%s/%s", base, e->d_name);

        answers = e->d_name[0] != '.' && !port_wait_connect(dir);
        free(dir);
    }
    closedir(stream);
    return answers;
}

/* Returns true if an agent is known to serve the ports in directory 'base'. */
bool
port_wait_agent_runs(const char *base)
{
    FILE *list = open_down_list(base);
    bool runs = list && is_locked(list);

    if (list) {
        fclose(list);
    }
    return runs;
}

/* Waits while the port in 'dir', or any port if 'dir' is NULL, does not answer
 * and may do so once an agent starts in 'base'.  Waits for at most '*budgetp'
 * seconds, and subtracts the time that it took. */
void
port_wait(const char *base, const char *dir, double *budgetp)
{
    const struct timespec pause = { .tv_nsec = (long int) (PAUSE_S * 1e9) };
    bool agent_ran = false;

    while (*budgetp > 0 && !access(base, F_OK)) {
        int error = dir ? port_wait_connect(dir) : ENOENT;

        /* An agent that was seen to run gets one more attempt: it may have
         * started since the attempt before. */
        if ((error != ENOENT && error != ECONNREFUSED) || agent_ran) {
            return;
        }
        agent_ran = port_wait_agent_runs(base);
        if (!dir && (agent_ran || any_port_answers(base))) {
            return;
        }
        nanosleep(&pause, NULL);
        *budgetp -= PAUSE_S;
    }
}

/* Returns the running agent's reason why port 'name' in directory 'base' is
 * down, which the caller frees, or NULL if it gives none. */
char *
port_wait_down_reason(const char *base, const char *name)
{
    FILE *list = open_down_list(base);
    size_t n = strlen(name);
    char *reason = NULL;
    char *record = NULL;
    size_t size = 0;

    if (!list) {
        return NULL;
    }
    if (is_locked(list)) {
        while (!reason && getdelim(&record, &size, '\0', list) > 0) {
            if (!strncmp(record, name, n) && record[n] == '/') {
                reason = xasprintf("%s", &record[n + 1]);
            }
        }
    }
    free(record);
    fclose(list);
    return reason;
}
