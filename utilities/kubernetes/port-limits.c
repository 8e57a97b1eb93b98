/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
/* pvrdma-port-limits [KEY=VALUE]...
 *
 * Prints, as a JSON object of numbers, the limits that a port with these
 * options has.  The Kubernetes plugin compares limits by it, so that their
 * spellings and defaults have one definition.  A wrong option is explained on
 * the standard error, with exit status 1. */
#include <config.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/port-options.h"
#include "smap.h"

int
main(int argc, char *argv[])
{
    struct smap options = SMAP_INITIALIZER(&options);
    struct port_options o;

    for (int i = 1; i < argc; i++) {
        char *value = argv[i];
        const char *key = strsep(&value, "=");

        smap_replace(&options, key, value ? value : "");
    }

    char *error = port_options_parse("port", &options, &o);
    int status = error ? EXIT_FAILURE : EXIT_SUCCESS;
    if (error) {
        fprintf(stderr, "%s\n", error);
    } else {
        printf("{\"max-rate\": %"PRIu64", \"max-sessions\": %"PRIu32", "
               "\"max-qp\": %"PRIu32", \"max-cq\": %"PRIu32", "
               "\"max-mr\": %"PRIu32", \"max-channels\": %"PRIu32", "
               "\"max-shm\": %"PRIu64", \"calls-per-second\": %"PRIu32", "
               "\"max-pinned\": %"PRIu64", \"fail-fast\": %d}\n",
               o.max_rate, o.max_sessions, o.max_qp, o.max_cq, o.max_mr,
               o.max_channels, o.max_shm, o.calls_per_second, o.max_pinned,
               o.fail_fast);
    }
    free(error);
    port_options_uninit(&o);
    smap_destroy(&options);
    return status;
}
