/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_ACCOUNTS_H
#define GATEWAY_ACCOUNTS_H 1

/* The work for each array, and the end of its last link.
 * ======================================================
 *
 * Place: connections.c adds its links' work and ends.  One thread. */

#include "wire/gateway-msg.h"

#define ACCOUNTS_PERIOD_MS 1000

void accounts_add(struct gateway_status *, const uint8_t array[16],
                  const struct gateway_work *now,
                  const struct gateway_work *before);
bool accounts_close_period(struct gateway_status *, int64_t now_ms);

void accounts_note_end(const uint8_t array[16], enum path_cause);
const struct gateway_ends *accounts_get_ends(void);

#endif /* gateway/accounts.h */
