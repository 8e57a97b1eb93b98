/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What ovs-vswitchd answers to dpif/show and to the steps of a walk.
 *
 * An input is those texts, with null bytes between them.  The last one answers
 * all further steps. */

#include <config.h>

#include "fuzz/fuzz.h"

#include "agent/rules/switch-ports.h"
#include "agent/rules/walk.h"
#include "packets.h"
#include "util.h"

static void
walk_by(const struct half_question *q, const struct switch_ports *ports,
        const char *text, const char *end, struct walk_result *result)
{
    struct walk *walk = walk_create();
    bool has_actions = false;

    for (int n = 0; walk_next(walk, q, ports, result); n++) {
        FUZZ_CHECK(n < WALK_MAX_STEPS);
        walk_take(walk, q, ports, text, "");
        has_actions = has_actions || strstr(text, "\nDatapath actions: ");
        text = strchr(text, '\0') < end ? strchr(text, '\0') + 1 : text;
    }
    FUZZ_CHECK(result->half.finding != FINDING_PASS || has_actions);
    walk_destroy(walk);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct half_question q = {
        .from = { .port = "a", .companion = "tap", .is_local = true,
                  .address = in6_addr_mapped_ipv4(htonl(0x0a090001)) },
        .to = { .port = "b",
                .address = in6_addr_mapped_ipv4(htonl(0x0a090002)) },
    };
    char *show = xmemdup0((const char *) data, size);
    const char *text = show + MIN(strlen(show) + 1, size);
    struct walk_result out, result;
    const struct shash_node *node;
    struct switch_ports ports;

    switch_ports_init(&ports, show);
    SHASH_FOR_EACH (node, &ports.by_name) {
        ((struct switch_port *) node->data)->is_switched = true;
    }
    walk_by(&q, &ports, text, show + size, &out);

    const struct half_question back = {
        .from = q.to, .to = q.from, .own = &out.departure,
        .peers = &out.departure.crossing,
    };
    walk_by(&back, &ports, text, show + size, &result);

    q.to.is_local = true;
    q.to.companion = "eth0";
    walk_by(&q, &ports, text, show + size, &result);
    switch_ports_uninit(&ports);
    free(show);
    return 0;
}
