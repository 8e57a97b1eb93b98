/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/qemu-option.h"

#include <stdlib.h>
#include <string.h>

#include "tool/tool.h"

#define BLANKS " \t\r\n"

/* Copies the JSON string, number or punctuation mark at 'p' to 'token',
 * without quotes.  Returns the start of the next one. */
static const char *
read_json_token(const char *p, char *token)
{
    if (*p == '"' || *p == '\'') {
        char quote = *p++;

        while (*p && *p != quote) {
            p += p[0] == '\\' && p[1];
            *token++ = *p++;
        }
        p += *p != '\0';
    } else if (*p) {
        size_t n = strcspn(p, "{}[]:,\"'" BLANKS);

        n += !n;
        token = mempcpy(token, p, n);
        p += n;
    }
    *token = '\0';
    return p + strspn(p, BLANKS);
}

static bool
find_in_json(const char *p, const char *key, char *result)
{
    while (*p) {
        p = read_json_token(p, result);
        if (*p == ':' && !strcmp(result, key)) {
            p = read_json_token(p, result);
            read_json_token(p, result);
            return true;
        }
    }
    return false;
}

static bool
find_in_list(const char *p, const char *key, char *result)
{
    size_t n = strlen(key);

    while (*p) {
        bool found = !strncmp(p, key, n) && p[n] == '=';
        char *out = result;

        /* Two commas stand for one. */
        for (p += found ? n + 1 : 0; *p && (*p != ',' || *++p == ','); p++) {
            *out++ = *p;
        }
        *out = '\0';
        if (found) {
            return true;
        }
    }
    return false;
}

/* Returns the property 'key' of 'value' as a new string, or NULL if there is
 * none.  In JSON it may be a member of a nested object. */
char *
qemu_option_get(const char *value, const char *key)
{
    char *result = xasprintf("%s", value);      /* Enough room. */

    if (!(value[0] == '{' ? find_in_json : find_in_list)(value, key, result)) {
        free(result);
        return NULL;
    }
    return result;
}

/* Returns the slot of the root bus that 'value', of a -device option, asks
 * for, or -1. */
int
qemu_option_root_slot(const char *value)
{
    char *bus = qemu_option_get(value, "bus");
    char *addr = qemu_option_get(value, "addr");
    unsigned long slot = QEMU_N_SLOTS;

    if (addr && (!bus || !strcmp(bus, "pci.0") || !strcmp(bus, "pcie.0"))) {
        /* A JSON number is the slot and the function in one byte. */
        const char *key = strstr(value, "\"addr\"");
        const char *json = key ? key + strlen("\"addr\"") : "\"";

        slot = strchr("\"'", json[strspn(json, ":" BLANKS)])
               ? strtoul(addr, NULL, 16) : strtoul(addr, NULL, 10) >> 3;
    }
    free(addr);
    free(bus);
    return slot < QEMU_N_SLOTS ? (int) slot : -1;
}
