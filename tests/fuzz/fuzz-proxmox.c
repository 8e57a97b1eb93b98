/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* pvrdma-vm --print proxmox: any text is refused without output, or gives
 * settings that a second run leaves alone.  The size of an input chooses the
 * options. */

#include "fuzz/fuzz.h"

#include "tool/tool.h"
#include "vm/print.h"
#include "vm/proxmox/args.h"
#include "vm/proxmox/proxmox.h"

/* Most inputs are refused, and their messages would fill the disk. */
void drop_log(const char *format, ...) __asm__("__wrap_tool_log");

void
drop_log(const char *format, ...)
{
}

/* Returns the output as a new string. */
static char *
run(const char *data, size_t size, const struct print_vm *vm)
{
    char *text = NULL;
    size_t n = 0;
    FILE *out = open_memstream(&text, &n);
    bool ok = proxmox_print("input", data, size, "p1", vm, out);

    fclose(out);
    FUZZ_CHECK(ok == (n > 0));
    return text;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct print_vm vm = {
        .socket_path = "/s",
        .tap = size & 1 ? "t\\'0" : NULL,
        .slot = size & 2 ? 0x11 : 0,
        .migratable = size & 4,
        .mac = { 2, 0, 0, 0, 0, 1 },
    };
    char *first = run((const char *) data, size, &vm);

    /* The device's arguments can take a longer input over the limit. */
    if (first[0] && size < ARGS_MAX) {
        const char *script = strstr(first, "\n\n#!/bin/sh\n");

        FUZZ_CHECK(script);

        char *changed = xasprintf("%.*s\n[PENDING]\n%.*s", (int) size, data,
                                  (int) (script - first), first);
        char *second = run(changed, strlen(changed), &vm);

        FUZZ_CHECK(!strcmp(first, second));
        free(second);
        free(changed);
    }
    free(first);
    return 0;
}
