/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_ACCOUNTS_H
#define GATEWAY_ACCOUNTS_H 1

/* The work for each array, in the status.
 * =======================================
 *
 * Place: connections.c adds its links' work.  One thread. */

#include "wire/gateway-msg.h"

#define ACCOUNTS_PERIOD_MS 1000

void accounts_add(struct gateway_status *, const uint8_t array[16],
                  const struct gateway_work *now,
                  const struct gateway_work *before);
bool accounts_close_period(struct gateway_status *, int64_t now_ms);

#endif /* gateway/accounts.h */
