/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/nqn.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/value.h"
#include "openvswitch/dynamic-string.h"

/* Returns the malloc()ed clean form.  That of a clean form is itself. */
char *
nqn_clean(const char *nqn)
{
    struct ds clean = DS_EMPTY_INITIALIZER;
    char *trimmed = value_trim(nqn);

    for (const unsigned char *p = (unsigned char *) trimmed; *p; p++) {
        if ((*p < 0x80 && isalnum(*p)) || strchr(".:-_+/=%", *p)) {
            ds_put_char(&clean, (char) tolower(*p));
        } else {
            ds_put_format(&clean, "%%%02x", *p);
        }
    }
    free(trimmed);
    return ds_steal_cstr(&clean);
}

/* Appends 'nqn', in any spelling, to 'list'. */
void
nqn_put(struct ds *list, const char *nqn)
{
    char *clean = nqn_clean(nqn);

    if (clean[0]) {
        ds_put_format(list, "%s%s", list->length ? "," : "", clean);
    }
    free(clean);
}

/* Has 'list', which may be NULL, the NQN 'clean'? */
bool
nqn_find(const char *list, const char *clean)
{
    for (const char *p = list; p && *p; p += *p == ',') {
        size_t n = strcspn(p, ",");

        if (!strncmp(p, clean, n) && !clean[n]) {
            return true;
        }
        p += n;
    }
    return false;
}
