/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* port_options_parse(): any text as names and values of a port's options,
 * "NAME=VALUE" in lines.  Each value also stands for a gateway's paths. */

#include <config.h>

#include "fuzz/fuzz.h"

#include "agent/gateway/gateway-paths.h"
#include "common/pod-name.h"
#include "common/port-options.h"
#include "common/roce-options.h"
#include "openvswitch/dynamic-string.h"
#include "smap.h"
#include "util.h"

static void
check_gateway_paths(const char *text)
{
    struct gateway_path *paths = NULL, *again = NULL;
    struct ds ds = DS_EMPTY_INITIALIZER;
    size_t n = gateway_paths_parse(text, &paths);

    for (size_t i = 0; i < n; i++) {
        gateway_path_format(&paths[i], &ds);
    }
    FUZZ_CHECK(gateway_paths_parse(ds_cstr(&ds), &again) == n);
    ds_destroy(&ds);
    free(again);
    free(paths);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct smap options = SMAP_INITIALIZER(&options);
    struct port_options parsed;
    char *text = xmemdup0((const char *) data, size);
    char *save_ptr = NULL;
    struct pod_name pod;

    if (pod_name_from_string(text, &pod)) {
        FUZZ_CHECK(pod_name_is_namespace(pod.namespace));
        FUZZ_CHECK(strstr(text, pod.name));
    }
    for (char *line = strtok_r(text, "\n", &save_ptr); line;
         line = strtok_r(NULL, "\n", &save_ptr)) {
        char *value = strchr(line, '=');
        if (value) {
            *value++ = '\0';
            smap_replace(&options, line, value);
            check_gateway_paths(value);
        }
    }
    char *error = port_options_parse("p1", &options, &parsed);
    if (error) {
        FUZZ_CHECK(*error);
    } else {
        FUZZ_CHECK(parsed.n_ips <= PORT_OPTIONS_MAX_IPS);
        FUZZ_CHECK(parsed.hw_version >= 13);
        FUZZ_CHECK(*port_ids_name(&parsed));
    }
    port_options_uninit(&parsed);
    free(error);
    free(roce_options_check_definition("u1", &options));
    free(port_name_check(text));
    free(text);
    smap_destroy(&options);
    return 0;
}
