/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What ovs-vswitchd answers to dpif/show and to ofproto/trace.
 *
 * An input is the two texts, with a null byte between them. */

#include <config.h>

#include "fuzz/fuzz.h"

#include "agent/rules/half.h"
#include "agent/rules/switch-ports.h"
#include "util.h"

/* Judges 'text' for 'q', and asks for the way back by its result. */
static void
judge(struct half_question *q, const struct switch_ports *ports,
      const char *text)
{
    struct frame sent = { .vlan = 0 };
    struct departure departure;
    struct trace_text trace;
    struct half_call call;
    struct half half;

    trace_text_parse(text, &sent, &trace);
    half_judge(q, ports, &trace, &half, &departure);
    FUZZ_CHECK(half.finding != FINDING_PASS
               || (!trace.is_unreadable
                   && (trace.n_outputs || trace.is_normal)));
    trace_text_uninit(&trace);

    const struct half_question back = {
        .from = q->to, .to = q->from, .own = &departure,
        .peers = &departure.crossing,
        .flood = trace.began_misled ? &trace.misled_frame : NULL,
    };
    half_call_init(&call);
    half_ask(&back, ports, &call, &sent, &half);
    half_call_uninit(&call);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct half_question q = {
        .from = { .port = "a", .companion = "tap", .is_local = true },
        .to = { .port = "b" },
    };
    char *show = xmemdup0((const char *) data, size);
    const char *text = show + MIN(strlen(show) + 1, size);
    struct switch_ports ports;

    switch_ports_init(&ports, show);
    judge(&q, &ports, text);
    q.to.is_local = true;
    q.to.companion = "eth0";
    judge(&q, &ports, text);
    switch_ports_uninit(&ports);
    free(show);
    return 0;
}
