/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The parser of definition files: any bytes.  What it accepts must come back
 * the same when it is printed and read again. */

#include <config.h>

#include <string.h>

#include "ctl/file/statement.h"
#include "fuzz/fuzz.h"
#include "openvswitch/dynamic-string.h"

static void
check_round_trip(const struct statements *list)
{
    struct ds text = DS_EMPTY_INITIALIZER;
    struct statements again;
    unsigned int line = 0;

    statements_init(&again);
    statements_format(list, &text);
    FUZZ_CHECK(!strchr(ds_cstr(&text), '\033'));
    FUZZ_CHECK(!statements_parse(&again, text.string, text.length, &line));
    FUZZ_CHECK(again.n == list->n);
    for (size_t i = 0; i < list->n; i++) {
        FUZZ_CHECK(!statement_compare(list->all[i], again.all[i]));
        FUZZ_CHECK(smap_equal(&list->all[i]->settings,
                              &again.all[i]->settings));
    }
    statements_uninit(&again);
    ds_destroy(&text);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct statements list;
    unsigned int line = 0;

    statements_init(&list);

    char *error = statements_parse(&list, (const char *) data, size, &line);
    if (error) {
        FUZZ_CHECK(*error && line >= 1 && line <= size + 1);
    } else {
        statements_sort(&list);
        check_round_trip(&list);
    }
    free(error);
    statements_uninit(&list);
    return 0;
}
