/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/answer.h"

#include <errno.h>

#include "base/clock.h"
#include "verbs/device-private.h"

/* How long a call waits for the agent. */
#define TIMEOUT_MS 10000

/* Makes '*answer' one that is about to be asked for. */
void
answer_expect(struct device *device, struct answer *answer)
{
    *answer = (struct answer) { .cookie = ++device->answer_cookie };
    list_push_back(&device->answers, &answer->node);
}

/* Waits for 'answer'.  Returns what it is; 0 if the agent went; EAGAIN if it
 * does not answer. */
int
answer_wait(struct device *device, struct answer *answer)
{
    uint64_t deadline_ns = clock_now_ns() + TIMEOUT_MS * CLOCK_NS_PER_MS;

    while (!answer->given && device_wait(device, deadline_ns)) {
        continue;
    }
    list_remove(&answer->node);
    return !answer->given ? EAGAIN
           : answer->error == ECONNRESET ? 0 : answer->error;
}

/* The agent's answer to who has 'cookie'. */
void
answer_handle(void *device_, uintptr_t cookie, int error)
{
    struct device *device = device_;

    LIST_FOR_EACH (struct answer, answer, node, &device->answers) {
        if (answer->cookie == cookie) {
            answer->given = true;
            answer->error = error;
            pthread_cond_broadcast(&device->cond);
        }
    }
}
