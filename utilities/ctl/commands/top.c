/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/commands/top.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "ctl/base/probe.h"
#include "ctl/base/pvctl-options.h"
#include "db-ctl-base.h"
#include "util.h"

#define TIMEOUT_MS 15000        /* Well above the longest interval. */

/* Returns the exit status. */
int
top_main(int argc, char *argv[])
{
    struct json *words = json_array_create_empty();
    struct probe top;

    for (int i = 1; i < argc; i++) {
        if (!pvctl_options_take_format(argv[i])) {
            json_array_add(words, json_string_create(argv[i]));
        }
    }
    pvctl_options_require_plain(argv[0]);
    if (pvctl_wants_json()) {
        json_array_add(words, json_string_create("--format=json"));
    }

    char *params = json_to_string(words, 0);
    probe_start_appctl(&top, "ovs-pvrdmad", "pvrdma/top", params);
    probe_run(&top, 1, TIMEOUT_MS);
    if (top.error || top.result->type != JSON_STRING) {
        ctl_fatal("top: ovs-pvrdmad: %s%s", probe_strerror(&top),
                  top.refusal ? "" : "; run this command as root on a host, "
                                     "and start the agent");
    }
    if (printf("%s%s", json_string(top.result), pvctl_wants_json() ? "\n" : "")
        < 0 || fflush(stdout)) {
        ctl_fatal("standard output: %s", ovs_strerror(errno));
    }
    probe_uninit(&top);
    free(params);
    json_destroy(words);
    return EXIT_SUCCESS;
}
