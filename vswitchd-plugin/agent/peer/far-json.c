/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/far-json.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "openvswitch/shash.h"
#include "util.h"

static const struct json *
get(const struct json *object, const char *name, enum json_type type)
{
    const struct json *json = shash_find_data(json_object(object), name);

    return json && json->type == type ? json : NULL;
}

/* Returns the string 'name' of 'object', or NULL. */
const char *
far_get_string(const struct json *object, const char *name)
{
    const struct json *json = get(object, name, JSON_STRING);

    return json ? json_string(json) : NULL;
}

/* The same for the name of a switch or port.  What is too long for the path of
 * a socket is none, and takes no room here. */
const char *
far_get_name(const struct json *object, const char *name)
{
    const char *s = far_get_string(object, name);

    return s && strlen(s) < sizeof ((struct sockaddr_un *) 0)->sun_path
           ? s : NULL;
}

bool
far_get_bool(const struct json *object, const char *name)
{
    return get(object, name, JSON_TRUE) != NULL;
}

/* Stores the integer 'name' of 'object', from 0 to 'max', in '*value'. */
bool
far_get_number(const struct json *object, const char *name, uint32_t max,
               uint32_t *value)
{
    const struct json *json = get(object, name, JSON_INTEGER);

    if (!json || json_integer(json) < 0 || json_integer(json) > max) {
        return false;
    }
    *value = json_integer(json);
    return true;
}

/* Stores the 'size' bytes that the string 'name' of 'object' has in
 * hexadecimal digits in 'bytes'. */
bool
far_get_bytes(const struct json *object, const char *name, uint8_t *bytes,
              size_t size)
{
    const char *s = far_get_string(object, name);

    if (!s || strlen(s) != 2 * size) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        bool ok;

        bytes[i] = hexits_value(s + 2 * i, 2, &ok);
        if (!ok) {
            return false;
        }
    }
    return true;
}

bool
far_get_gid(const struct json *object, const char *name, uint8_t gid[16])
{
    const char *s = far_get_string(object, name);

    return s && inet_pton(AF_INET6, s, gid) == 1;
}

void
far_put_bytes(struct json *object, const char *name, const uint8_t *bytes,
              size_t size)
{
    static const char digits[] = "0123456789abcdef";
    char *s = xmalloc(2 * size + 1);

    s[2 * size] = '\0';
    for (size_t i = 0; i < size; i++) {
        s[2 * i] = digits[bytes[i] >> 4];
        s[2 * i + 1] = digits[bytes[i] & 15];
    }
    json_object_put_string(object, name, s);
    free(s);
}

void
far_put_gid(struct json *object, const char *name, const uint8_t gid[16])
{
    char s[INET6_ADDRSTRLEN];

    inet_ntop(AF_INET6, gid, s, sizeof s);
    json_object_put_string(object, name, s);
}

void
far_put_number(struct json *object, const char *name, uint32_t value)
{
    json_object_put(object, name, json_integer_create(value));
}

/* Returns a number that far_forms_check() has found within its bounds. */
uint32_t
far_number(const struct json *object, const char *name)
{
    uint32_t value = 0;

    far_get_number(object, name, UINT32_MAX, &value);
    return value;
}
