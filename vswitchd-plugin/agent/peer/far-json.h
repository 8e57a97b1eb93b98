/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_JSON_H
#define AGENT_FAR_JSON_H 1

/* Members of the messages between agents, checked as they are read.
 *
 * Trust: messages come from another host.  Each getter says whether the member
 * is there and of the right form, which far-forms.h promises for those that a
 * message must have.  A boolean that is not there is false. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "openvswitch/json.h"

/* Handles a message of 'host'; agent/far.c has the table of them. */
typedef void far_handler(const char *host, const struct json *params);

const char *far_get_name(const struct json *, const char *name);
const char *far_get_string(const struct json *, const char *name);
bool far_get_number(const struct json *, const char *name, uint32_t max,
                    uint32_t *);
uint32_t far_number(const struct json *, const char *name);
bool far_get_bytes(const struct json *, const char *name, uint8_t *bytes,
                   size_t size);
bool far_get_bool(const struct json *, const char *name);
bool far_get_gid(const struct json *, const char *name, uint8_t gid[16]);

void far_put_bytes(struct json *, const char *name, const uint8_t *bytes,
                   size_t size);
void far_put_gid(struct json *, const char *name, const uint8_t gid[16]);
void far_put_number(struct json *, const char *name, uint32_t);

#endif /* agent/peer/far-json.h */
