/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/base/deadline.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util.h"

static unsigned int limit_s;    /* 0 if there is none. */
static char *volatile message;  /* Replaced whole; read by expire(). */

static void
expire(int signal_number OVS_UNUSED)
{
    const char *text = message;
    ssize_t n OVS_UNUSED = write(STDERR_FILENO, text, strlen(text));

    _exit(EXIT_FAILURE);
}

/* Ends the program after 'timeout_s' seconds; with 0, after those of
 * $OVS_CTL_TIMEOUT, if it is set. */
void
deadline_start(unsigned int timeout_s)
{
    const char *env = getenv("OVS_CTL_TIMEOUT");
    struct sigaction action = { .sa_handler = expire };

    limit_s = timeout_s;
    if (!limit_s && env && env[0] && !str_to_uint(env, 10, &limit_s)) {
        ovs_fatal(0, "OVS_CTL_TIMEOUT=%s: it is a number of seconds", env);
    }
    if (limit_s) {
        deadline_describe(xstrdup("this host's ovsdb-server does not answer; "
                                  "check that it runs"));
        sigaction(SIGALRM, &action, NULL);
        alarm(limit_s);
    }
}

/* Returns 'ms', or less if a wait so long would take more than a quarter of
 * the time limit. */
int
deadline_limit_ms(int ms)
{
    return limit_s ? (int) MIN(ms, limit_s * 250LL) : ms;
}

/* Makes 'sentence', which it takes over, the cause that a timeout reports. */
void
deadline_describe(char *sentence)
{
    char *old = message;

    message = xasprintf("%s: timeout after %u s: %s\n", program_name, limit_s,
                        sentence);
    free(old);
    free(sentence);
}
