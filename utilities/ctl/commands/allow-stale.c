/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/commands/allow-stale.h"

#include <stdlib.h>

#include "ctl/base/probe.h"
#include "ctl/base/pvctl-options.h"
#include "db-ctl-base.h"
#include "util.h"

#define TIMEOUT_MS 15000

/* Returns the exit status. */
int
allow_stale_main(int argc, char *argv[])
{
    if (argc != 2 || argv[1][0] == '-' || pvctl_options.dry_run) {
        ctl_fatal("%s: it takes one port and no option; usage: pvrdma-ctl %s "
                  "PORT", argv[0], argv[0]);
    }

    struct json *words = json_array_create_1(json_string_create(argv[1]));
    char *params = json_to_string(words, 0);
    char *command = xasprintf("pvrdma/%s", argv[0]);
    struct probe call;

    probe_start_appctl(&call, "ovs-pvrdmad", command, params);
    probe_run(&call, 1, TIMEOUT_MS);
    if (call.error) {
        ctl_fatal("%s: ovs-pvrdmad: %s%s", argv[0], probe_strerror(&call),
                  call.refusal ? "" : "; run this command as root on the VM's "
                                      "host, and start the agent");
    }
    probe_uninit(&call);
    free(command);
    free(params);
    json_destroy(words);
    return EXIT_SUCCESS;
}
