/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/title.h"

#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "tool/tool.h"

static char *area;              /* What /proc/PID/cmdline shows. */
static size_t area_size;
static const char *port_name = "";

/* Replaces the strings of 'argv' by copies, so that a title can take their
 * place. */
void
title_init(char *argv[])
{
    area = argv[0];
    for (size_t i = 0; argv[i] && argv[i] == area + area_size; i++) {
        area_size += strlen(argv[i]) + 1;
        argv[i] = xasprintf("%s", argv[i]);
    }
}

/* Later titles name 'port', which must stay valid. */
void
title_set_port(const char *port)
{
    port_name = port;
}

/* Gives the process 'name', of at most 15 bytes.  The command line becomes
 * "NAME PORT", as far as that fits. */
void
title_set(const char *name)
{
    prctl(PR_SET_NAME, name, 0, 0, 0);
    if (area_size) {
        memset(area, 0, area_size);
        snprintf(area, area_size, "%s %s", name, port_name);
    }
}
