/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/roce-options.h"

#include <stdlib.h>
#include <string.h>

#include "common/port-options.h"
#include "common/uplink-options.h"
#include "common/value.h"
#include "smap.h"
#include "util.h"

/* The first hardware version with RoCE v2. */
#define MIN_HW_VERSION 14

#define MIN_MTU 576
#define MAX_MTU 16000
#define MAX_ACK_TIMEOUT 31
#define MAX_QUEUE_LENGTH (1 << 20)

/* The most that all kernels take.  An empty slot costs a pointer. */
#define DEFAULT_QUEUE_LENGTH 32767

/* Parses an option that an uplink of type hca has too. */
static char *
parse_shared(const char *uplink, const char *key, const char *value,
             struct roce_options *o)
{
    struct smap one = SMAP_INITIALIZER(&one);
    struct uplink_options hca;

    smap_add(&one, key, value);
    char *error = uplink_options_parse(uplink, &one, &hca);
    smap_destroy(&one);
    o->traffic_class |= hca.traffic_class;
    o->service_level |= hca.service_level;
    return error;
}

static char *
parse_option(const char *uplink, const char *key, const char *value,
             struct roce_options *o)
{
    char *must = NULL;
    uint64_t n = 0;

    if (!strcmp(key, "mtu")) {
        must = value_parse_number(value, MIN_MTU, MAX_MTU, &n);
        o->mtu = n;
    } else if (!strcmp(key, "ack-timeout")) {
        must = value_parse_number(value, 0, MAX_ACK_TIMEOUT, &n);
        o->ack_timeout = n;
    } else if (!strcmp(key, "queue-length")) {
        must = value_parse_number(value, 1, MAX_QUEUE_LENGTH, &n);
        o->queue_length = n;
    } else if (!strcmp(key, "offload")) {
        must = value_parse_bool(value, &o->offload);
    } else if (!strcmp(key, "ecn")) {
        must = value_parse_bool(value, &o->ecn);
    } else if (!strcmp(key, "traffic-class")
               || !strcmp(key, "service-level")) {
        return parse_shared(uplink, key, value, o);
    } else {
        return xasprintf("%s: unknown option \"%s\"; a roce uplink takes mtu, "
                         "traffic-class, service-level, ack-timeout, "
                         "queue-length, offload, ecn", uplink, key);
    }

    char *error = must ? xasprintf("%s: options:%s %s, not \"%s\"", uplink,
                                   key, must, value) : NULL;
    free(must);
    return error;
}

/* Fills '*o' from 'args', the options of 'uplink'.  Returns NULL, or a
 * malloc()ed sentence about the first mistake. */
char *
roce_options_parse(const char *uplink, const struct smap *args,
                   struct roce_options *o)
{
    const struct smap_node **nodes = smap_sort(args);
    char *error = NULL;

    *o = (struct roce_options) { .mtu = 1500, .ack_timeout = 18, .ecn = true,
                                 .queue_length = DEFAULT_QUEUE_LENGTH };
    for (size_t i = 0; i < smap_count(args) && !error; i++) {
        error = parse_option(uplink, nodes[i]->key, nodes[i]->value, o);
    }
    free((void *) nodes);
    return error;
}

/* Are these the options of a central definition of a roce uplink? */
bool
roce_options_are_defined(const struct smap *definition)
{
    return value_is_word(smap_get_def(definition, "type", ""), ROCE_TYPE);
}

/* Checks the central definition of an uplink of either type.  Returns as
 * roce_options_parse(). */
char *
roce_options_check_definition(const char *uplink,
                              const struct smap *definition)
{
    const char *type = smap_get_def(definition, "type", "hca");
    struct uplink_options hca;
    struct roce_options roce;
    struct smap options;

    smap_clone(&options, definition);
    smap_remove(&options, "type");

    char *error = value_is_word(type, ROCE_TYPE)
                  ? roce_options_parse(uplink, &options, &roce)
                  : value_is_word(type, "hca")
                  ? uplink_options_parse(uplink, &options, &hca)
                  : xasprintf("%s: type must be hca or roce, not \"%s\"",
                              uplink, type);
    smap_destroy(&options);
    return error;
}

/* Returns the option that keeps a port from having a tap, or NULL. */
const char *
roce_options_check_port(const struct port_options *options)
{
    if (port_options_has_other_nic(options)) {
        return "the rules of its companion would not apply to its tap; "
               "remove options:companion and options:companion-ip";
    }
    if (options->companion) {
        return "its tap and its companion would have one MAC; remove "
               "options:companion, start the VM without --tap, and give it "
               "another NIC for ordinary traffic";
    }
    if (options->trust_none) {
        return "options:trust=none withholds the tap; remove that option";
    }
    if (options->rocev1 || options->hw_version < MIN_HW_VERSION) {
        return "its GIDs are for RoCE v1; set options:protocol=rocev2 and an "
               "options:hw-version of 14 or more";
    }
    return NULL;
}
