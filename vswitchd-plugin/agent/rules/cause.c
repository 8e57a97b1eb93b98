/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/rules/cause.h"

#include "util.h"

#define OTHER_MEANS "use VLANs or lists of peers, and pvrdma-rules=warn"

/* A refusal has 256 bytes for the ports, the cause, a flow and the remedy. */
static const struct cause_words words[N_CAUSES] = {
    [CAUSE_NONE] = { NULL, NULL, "allow UDP port 4791 both ways" },
    [CAUSE_NO_ROUTER] = {
        "no-router", NULL,
        "allow UDP port 4791, or set options:router-mac behind a router" },
    [CAUSE_MIDDLEBOX] = {
        "middlebox", "it goes to another guest or to the host",
        "let the flows deliver UDP port 4791 themselves" },
    [CAUSE_CONTROLLER] = {
        "controller", "it goes to the controller",
        "add flows for UDP port 4791 beforehand" },
    [CAUSE_HASH] = {
        "hash", "a group's hash decides",
        "let each bucket deliver UDP port 4791" },
    [CAUSE_MEDIA] = {
        "media", "the two directions take different kinds of uplink",
        "put the router on one of the two hosts, or tunnel both ways" },
    [CAUSE_OUTER_ROUTER] = {
        "outer-router", "its router is on neither host",
        "use one network, or a distributed router" },
    [CAUSE_THIRD_HOST] = {
        "third-host", "its tunnel leads to a third host",
        "use a distributed router, or a gateway on one of the two hosts" },
    [CAUSE_NEIGHBOUR] = {
        "neighbour", "OVN has yet to learn the next hop's MAC",
        "ping the peer, or add a static MAC binding" },
    [CAUSE_LOOP] = {
        "loop", "its way has too many steps",
        "look for a ct() that returns to its own table" },
    [CAUSE_ACTION] = {
        "action", "the trace has an action that cannot be followed",
        OTHER_MEANS },
};

const struct cause_words *
cause_get_words(enum cause cause)
{
    return &words[cause];
}

/* Returns CAUSE_NONE for NULL, and for the keyword of a later release. */
enum cause
cause_from_keyword(const char *keyword)
{
    for (int cause = 0; cause < N_CAUSES; cause++) {
        if (nullable_string_is_equal(keyword, words[cause].keyword)) {
            return cause;
        }
    }
    return CAUSE_NONE;
}
