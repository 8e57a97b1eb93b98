/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/host-names.h"

#include <ctype.h>

#include "openvswitch/dynamic-string.h"
#include "simap.h"
#include "smap.h"
#include "util.h"
#include "uuid.h"

static struct smap hostnames = SMAP_INITIALIZER(&hostnames);    /* By UUID. */
static struct simap n_uses = SIMAP_INITIALIZER(&n_uses);        /* By name. */

void
host_names_clear(void)
{
    smap_clear(&hostnames);
    simap_clear(&n_uses);
}

/* Can 'name' stand for a host? */
bool
host_names_is_hostname(const char *name)
{
    const char *p = name;

    while (isalnum((unsigned char) *p) || (*p && strchr("._-", *p))) {
        p++;
    }
    return p != name && !*p && strcmp(name, "localhost") != 0;
}

void
host_names_add(const char *id, const char *hostname)
{
    struct uuid unused;

    simap_increase(&n_uses, id, 1);
    simap_increase(&n_uses, hostname, 1);
    if (uuid_from_string(&unused, id) && host_names_is_hostname(hostname)) {
        smap_replace(&hostnames, id, hostname);
    }
}

/* Returns the hostname for the UUID that 'text' begins with, or NULL. */
static const char *
look_up(const char *text)
{
    char id[UUID_LEN + 1];
    struct uuid unused;

    if (!uuid_from_string_prefix(&unused, text)) {
        return NULL;
    }
    ovs_strlcpy(id, text, sizeof id);

    const char *name = smap_get(&hostnames, id);
    return name && simap_get(&n_uses, name) == 1 ? name : NULL;
}

/* Appends 'line' with hostnames in place of ids.  An id stays in quotes, in a
 * command, and in a line that mentions "system-id". */
static void
put_line(struct ds *ds, const char *line)
{
    const char *end = strstr(line, "system-id") ? line : strchr(line, '\0');
    bool in_quotes = false, in_command = false;
    const char *p = line;

    while (p < end) {
        const char *name = in_quotes || in_command ? NULL : look_up(p);

        if (name) {
            ds_put_cstr(ds, name);
            p += UUID_LEN;
        } else {
            if (*p == '\\' && p[1]) {
                ds_put_char(ds, *p++);
            } else if (*p == '"' || *p == ';') {
                in_quotes ^= *p == '"';
                in_command = false;
            } else if (!strncmp(p, "ctl ", strlen("ctl "))) {
                in_command = true;
            }
            ds_put_char(ds, *p++);
        }
    }
    ds_put_cstr(ds, p);
}

/* Returns 'text', which it takes, with hostnames.  JSON and the labels of
 * metrics have all ids in quotes, and so do not change. */
char *
host_names_apply(char *text)
{
    struct ds ds = DS_EMPTY_INITIALIZER;

    if (!text || smap_is_empty(&hostnames)) {
        return text;
    }
    for (char *rest = text; rest;) {
        put_line(&ds, strsep(&rest, "\n"));
        ds_put_cstr(&ds, rest ? "\n" : "");
    }
    free(text);
    return ds_steal_cstr(&ds);
}
