/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/vm-monitor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "support/vm-driver.h"

static int spare_fd = -1;
static struct vm_region spare_uar;

static void
swap(struct vm_driver *d)
{
    struct vm_region uar = d->uar;
    int fd = d->client.fd;

    d->uar = spare_uar;
    d->client.fd = spare_fd;
    spare_uar = uar;
    spare_fd = fd;
}

static void
plug(struct vm_driver *d, const char *path)
{
    bool failed = spare_fd >= 0 || vm_client_connect(path, &spare_fd);

    swap(d);
    failed = failed
             || vm_client_greet(&d->client, d->offers_signals, DRV_BAR_UAR,
                                &d->uar)
             || vm_client_set_irqs(&d->client, d->irq_fds, DRV_N_VECTORS);
    for (unsigned int i = 0; i < VM_RAM_N_BANKS; i++) {
        failed = failed || vm_driver_map_bank(d, i);
    }
    swap(d);
    if (failed) {
        printf("fatal: cannot plug %s\n", path);
        exit(EXIT_FAILURE);
    }
}

static bool
execute(struct vm_driver *d, char *line)
{
    line[strcspn(line, "\n")] = '\0';
    if (!strncmp(line, "plug ", strlen("plug "))) {
        plug(d, line + strlen("plug "));
    } else if (!strcmp(line, "swap")) {
        swap(d);
    } else if (!strcmp(line, "unplug")) {
        vm_client_region_close(&spare_uar);
        close(spare_fd);
        spare_fd = -1;
    } else {
        return false;
    }
    return true;
}

/* Executes 'line' and returns true if it is one of the commands.  The caller
 * then answers with a line. */
bool
vm_monitor_execute(struct vm_driver *d, char *line)
{
    char next[512];

    if (strcmp(line, "pause\n") != 0) {
        return execute(d, line);
    }
    do {
        dprintf(STDOUT_FILENO, "paused\n");
    } while (fgets(next, sizeof next, stdin) && execute(d, next));
    return true;
}
