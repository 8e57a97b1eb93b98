/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_POKE_H
#define SUPPORT_POKE_H 1

/* Changes to valid input, for the rows of a table of refusals. */

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <CUnit/CUnit.h>

#define N_POKES 4

/* An integer, on a little-endian host.  One with 'size' 0 changes nothing. */
struct poke {
    size_t offset, size;
    uint64_t value;
};

#define POKE(TYPE, MEMBER, VALUE)                                       \
    { offsetof(struct TYPE, MEMBER), sizeof ((struct TYPE *) 0)->MEMBER,   \
      VALUE }

static inline void
poke_all(void *bytes, const struct poke pokes[N_POKES])
{
    for (const struct poke *p = pokes; p < &pokes[N_POKES]; p++) {
        memcpy((char *) bytes + p->offset, &p->value, p->size);
    }
}

/* Like CU_ASSERT_EQUAL(), and names the row. */
#define CHECK_ROW(ROW, FOUND, WANTED)                                   \
    check_row(__FILE__, __LINE__, ROW, FOUND, WANTED)

static inline void
check_row(const char *file, int line, size_t row, long int found,
          long int wanted)
{
    char text[80];

    snprintf(text, sizeof text, "row %zu: %ld, not %ld", row, found, wanted);
    CU_assertImplementation(found == wanted, line, text, file, "", CU_FALSE);
}

#endif /* tests/support/poke.h */
