/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/accounts.h"

#include <sys/param.h>

/* Each account's total at the start of the period. */
static struct gateway_work opening[GATEWAY_MAX_ACCOUNTS];

/* A link to 'array' has gone from 'before' to 'now'. */
void
accounts_add(struct gateway_status *status, const uint8_t array[16],
             const struct gateway_work *now, const struct gateway_work *before)
{
    for (uint32_t i = 0; i < GATEWAY_MAX_ACCOUNTS; i++) {
        struct gateway_account *account = &status->accounts[i];

        if (i == status->n_accounts) {
            memcpy(account->array, array, sizeof account->array);
            status->n_accounts++;
        }
        if (!memcmp(account->array, array, sizeof account->array)) {
            gateway_work_add(&account->total, now, before);
            return;
        }
    }
}

/* Returns true if the recent work of an array has changed. */
bool
accounts_close_period(struct gateway_status *status, int64_t now_ms)
{
    bool has_changed = false;

    for (uint32_t i = 0; i < status->n_accounts; i++) {
        struct gateway_account *account = &status->accounts[i];
        struct gateway_work recent = { .array_ns = 0 };

        gateway_work_add(&recent, &account->total, &opening[i]);
        has_changed = has_changed
                      || memcmp(&recent, &account->recent, sizeof recent) != 0;
        account->recent = recent;
        opening[i] = account->total;
    }
    status->recent_ms = MIN(now_ms - status->counted_ms, UINT32_MAX);
    status->counted_ms = now_ms;
    return has_changed;
}

static struct gateway_ends ends;

void
accounts_note_end(const uint8_t array[16], enum path_cause cause)
{
    for (size_t i = 0; i < GATEWAY_MAX_ENDS; i++) {
        struct gateway_end *end = &ends.all[i];

        if (!end->serial || !memcmp(end->array, array, sizeof end->array)) {
            memcpy(end->array, array, sizeof end->array);
            end->serial = end->serial % UINT32_MAX + 1;
            end->cause = cause;
            return;
        }
    }
}

const struct gateway_ends *
accounts_get_ends(void)
{
    return &ends;
}
