/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_TESTING_CHECKS_H
#define FRONTEND_TESTING_CHECKS_H 1

/* The strict checks on keys, memory and addresses.
 * ================================================
 *
 * Each function does nothing unless its check is on (verbs/strict.h).
 *
 * Thread-safety: any thread.  No lane is held, except for checks_request(). */

#include <stddef.h>
#include <stdint.h>

struct device;
struct device_attr;
struct fe_qp;

void checks_open(struct device *);
int checks_pin(size_t length);
void checks_count_pinned(size_t added, size_t removed);
int checks_gids(const struct device *, const struct device_attr *,
                uint32_t sgid_index, const uint8_t dgid[16]);
int checks_peer(struct device *, const uint8_t dgid[16]);
void checks_publish_qp(struct fe_qp *);
void checks_withdraw_qp(struct fe_qp *);
void checks_request(const struct fe_qp *, uint32_t index);

#endif /* lib/frontend/testing/checks.h */
