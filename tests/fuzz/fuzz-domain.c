/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* pvrdma-vm --domain: any text is refused, or gives a domain that a second run
 * leaves alone.  The size of an input chooses the options. */

#include "fuzz/fuzz.h"

#include "tool/tool.h"
#include "vm/domain.h"
#include "vm/print.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct print_vm vm = {
        .socket_path = "/s",
        .tap = size & 1 ? "t0" : NULL,
        .slot = size & 2 ? 0x11 : 0,
        .reserves_slot = size & 4,
        .has_root_port = size & 8,
        .mac = { 2, 0, 0, 0, 0, 1 },
    };
    char *first = NULL;
    char *second = NULL;
    long line = 0;

    free(domain_add_device((const char *) data, size, &vm, &first, &line));
    if (first) {
        FUZZ_CHECK(!domain_add_device(first, strlen(first), &vm, &second,
                                      &line));
        FUZZ_CHECK(!strcmp(first, second));
    }
    free(second);
    free(first);
    return 0;
}
