/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/pod-name.h"

#include <string.h>

#include "common/value.h"
#include "util.h"

#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-"

static bool
fits(const char *s, const char *characters, size_t size)
{
    size_t n = strspn(s, characters);

    return n && n < size && !s[n];
}

bool
pod_name_is_namespace(const char *s)
{
    return fits(s, LABEL_CHARACTERS,
                MEMBER_SIZEOF(struct pod_name, namespace));
}

/* Parses NAMESPACE/POD.  Returns false, and leaves '*pod' unset, if 's' is
 * NULL or has another form. */
bool
pod_name_from_string(const char *s, struct pod_name *pod)
{
    char *copy = value_trim(s ? s : "");
    char *name = copy;
    const char *namespace = strsep(&name, "/");

    memset(pod, 0, sizeof *pod);
    if (name && pod_name_is_namespace(namespace)
        && fits(name, LABEL_CHARACTERS ".", sizeof pod->name)) {
        ovs_strlcpy(pod->namespace, namespace, sizeof pod->namespace);
        ovs_strlcpy(pod->name, name, sizeof pod->name);
    }
    free(copy);
    return pod_name_is_set(pod);
}
