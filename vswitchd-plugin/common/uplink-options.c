/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/uplink-options.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/value.h"
#include "packets.h"
#include "smap.h"
#include "util.h"

/* A device's name is also that of a directory in sysfs. */
static bool
is_device_name(const char *s)
{
    size_t n = strlen(s);

    if (!n || n >= UPLINK_DEVICE_SIZE || s[0] == '.') {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (!isalnum((unsigned char) s[i]) && !strchr("_-.:", s[i])) {
            return false;
        }
    }
    return true;
}

/* Is 's' a decimal number from 'min' to 'max'?  Then stores it. */
static bool
parse_number(const char *s, unsigned int min, unsigned int max,
             unsigned int *np)
{
    return isdigit((unsigned char) s[0]) && strlen(s) <= 5
           && str_to_uint(s, 10, np) && *np >= min && *np <= max;
}

/* Is 's' a decimal or "0x" number up to 'max'?  Then stores it. */
static bool
parse_bits(const char *s, unsigned int max, unsigned int *np)
{
    if (strncasecmp(s, "0x", 2)) {
        return parse_number(s, 0, max, np);
    }
    s += 2;
    return s[0] && strlen(s) <= 4 && !s[strspn(s, "0123456789abcdefABCDEF")]
           && str_to_uint(s, 16, np) && *np <= max;
}

/* Is 's' a DSCP: "dscp 26", or a name of RFC 2474, 2597 or 3246 such as CS3,
 * AF31 or EF?  Then stores it. */
static bool
parse_dscp(const char *s, unsigned int *np)
{
    unsigned int n;

    if (!strncasecmp(s, "dscp", 4)) {
        s += 4 + strspn(s + 4, " :=");
        if (parse_bits(s, 63, np)) {
            return true;
        }
    }
    if (!strcasecmp(s, "ef")) {
        *np = 46;
    } else if (!strncasecmp(s, "cs", 2) && parse_number(s + 2, 0, 7, &n)) {
        *np = n << 3;
    } else if (!strncasecmp(s, "af", 2) && parse_number(s + 2, 11, 43, &n)
               && n % 10 >= 1 && n % 10 <= 3) {
        *np = n / 10 << 3 | n % 10 << 1;
    } else {
        return false;
    }
    return true;
}

static bool
parse_ip(const char *s, struct in6_addr *address)
{
    ovs_be32 ip = 0;

    if (ip_parse(s, &ip)) {
        in6_addr_set_mapped_ipv4(address, ip);
        return true;
    }
    return ipv6_parse(s, address);
}

/* Is 's' an address, a subnet or "auto"?  Then stores it. */
static bool
parse_address(const char *s, struct uplink_options *o)
{
    char *address = xmemdup0(s, strcspn(s, "/"));
    const char *slash = strchr(s, '/');
    unsigned int most = strchr(address, ':') ? 128 : 32;
    unsigned int n = most;

    o->has_address = !value_is_word(s, "auto");

    bool ok = !o->has_address
              || (parse_ip(address, &o->address)
                  && (!slash || parse_number(slash + 1, 0, most, &n)));
    o->prefix = 128 - most + n;
    free(address);
    return ok;
}

/* Returns whether options:address, which 'o' has, names 'gid'. */
bool
uplink_options_match(const struct uplink_options *o, const uint8_t gid[16])
{
    for (unsigned int i = 0; i < o->prefix; i++) {
        if ((gid[i / 8] ^ o->address.s6_addr[i / 8]) & 0x80 >> i % 8) {
            return false;
        }
    }
    return true;
}

/* Stores option 'key' = 'value'.  Returns NULL, or a half sentence, constant,
 * that says what it must be; "" if there is no such option. */
static const char *
parse_option(const char *key, const char *value, struct uplink_options *o)
{
    unsigned int n;

    if (!strcmp(key, "device")) {
        if (!is_device_name(value)) {
            return "must name an RDMA device, as \"rdma link\" shows them";
        }
        ovs_strlcpy(o->device, value, sizeof o->device);
    } else if (!strcmp(key, "port")) {
        if (!parse_number(value, 1, 255, &n)) {
            return "must be a number from 1 to 255";
        }
        o->port = n;
    } else if (!strcmp(key, "gid-index")) {
        if (value_is_word(value, "auto")) {
            o->gid_index = UPLINK_GID_AUTO;
        } else if (parse_number(value, 0, 255, &n)) {
            o->gid_index = n;
        } else {
            return "must be auto or a number from 0 to 255";
        }
    } else if (!strcmp(key, "address")) {
        if (!parse_address(value, o)) {
            return "must be auto, an IP address, or a subnet such as "
                   "192.0.2.0/24";
        }
    } else if (!strcmp(key, "bypass-ipsec")) {
        char *error = setting_parse_choice(value, &o->bypass_ipsec);

        if (error) {
            free(error);
            return "must be auto, true or false";
        }
    } else if (!strcmp(key, "priority")) {
        if (!parse_number(value, 0, UINT16_MAX, &n)) {
            return "must be a number from 0 to 65535";
        }
        o->priority = n;
    } else if (!strcmp(key, "traffic-class")) {
        if (parse_bits(value, UINT8_MAX, &n)) {
            o->traffic_class = n;
        } else if (parse_dscp(value, &n)) {
            o->traffic_class = n << 2;
        } else {
            return "must be a number from 0 to 255, or a DSCP such as dscp26 "
                   "or AF31";
        }
    } else if (!strcmp(key, "service-level")) {
        if (!parse_bits(value, 15, &n)) {
            return "must be a number from 0 to 15";
        }
        o->service_level = n;
    } else {
        return "";
    }
    return NULL;
}

/* Fills '*o' from 'args', the options of the uplink so named.  Returns NULL,
 * or a malloc()ed sentence about the first mistake found. */
char *
uplink_options_parse(const char *uplink, const struct smap *args,
                     struct uplink_options *o)
{
    const struct smap_node **nodes = smap_sort(args);
    size_t n = smap_count(args);
    char *error = NULL;

    *o = (struct uplink_options) { .port = 1,
                                   .gid_index = UPLINK_GID_AUTO };
    for (size_t i = 0; i < n && !error; i++) {
        char *value = value_trim(nodes[i]->value);
        const char *must = parse_option(nodes[i]->key, value, o);

        free(value);
        if (must && must[0]) {
            error = xasprintf("%s: options:%s %s, not \"%s\"", uplink,
                              nodes[i]->key, must, nodes[i]->value);
        } else if (must) {
            error = xasprintf("%s: unknown option \"%s\"; an hca port takes "
                              "device, " UPLINK_OPTION_NAMES, uplink,
                              nodes[i]->key);
        }
    }
    if (!error && o->has_address && o->gid_index != UPLINK_GID_AUTO) {
        error = xasprintf("%s: options:address and options:gid-index both "
                          "choose the GID; remove one of them", uplink);
    }
    free(nodes);
    return error;
}
