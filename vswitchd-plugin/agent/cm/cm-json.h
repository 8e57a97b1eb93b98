/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CM_JSON_H
#define AGENT_CM_JSON_H 1

/* Connection messages as hosts send them to each other: "cm" in
 * Documentation/ref/agents.rst.
 *
 * Trust: as agent/peer/far-json.h. */

#include <stdbool.h>

#define CM_MAX_TRIES 10         /* Of a message that nobody listens to. */

struct json;
struct port;
struct port_msg_cm;

struct json *cm_msg_to_json(const struct port_msg_cm *, const struct port *);
bool cm_msg_from_json(const struct json *, struct port_msg_cm *);

#endif /* agent/cm/cm-json.h */
