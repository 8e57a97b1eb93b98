/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The core's part in connection messages: takes notes. */

#include "test-frontend-core.h"

#include <errno.h>

#include <CUnit/CUnit.h>

#include "endpoint/cm.h"
#include "verbs/device-private.h"

/* The linker has the front end call these instead. */
#define WRAPS(NAME) __typeof__(NAME) fake_##NAME __asm__("__wrap_" #NAME)
WRAPS(cm_open);
WRAPS(cm_listen);
WRAPS(cm_look_up);
WRAPS(cm_unlisten);
WRAPS(cm_send);
WRAPS(cm_send_within) __attribute__((alias("__wrap_cm_send")));

struct fake_cm fake_cm;

int
fake_cm_open(struct device *device)
{
    fake_cm.device = device;
    return 0;
}

/* Returns which service 'number' is at 'device'; 'n_services': none. */
static unsigned int
find_service(const struct device *device, uint32_t number)
{
    unsigned int i = 0;

    while (i < fake_cm.n_services
           && (fake_cm.services[i].device != device
               || fake_cm.services[i].number != number)) {
        i++;
    }
    return i;
}

int
fake_cm_listen(struct device *device, uint32_t number, enum port_cm_use use)
{
    unsigned int i = find_service(device, number);

    if (i < fake_cm.n_services) {
        fake_cm.services[i].listens |= use == PORT_CM_LISTENING;
        return use == PORT_CM_LISTENING ? 0 : EADDRINUSE;
    } else if (fake_cm.n_refused) {
        fake_cm.n_refused--;
        return EADDRINUSE;
    }
    CU_ASSERT_FATAL(i < sizeof fake_cm.services / sizeof fake_cm.services[0]);
    fake_cm.services[i].device = device;
    fake_cm.services[i].number = number;
    fake_cm.services[i].listens = use == PORT_CM_LISTENING;
    fake_cm.n_services++;
    return 0;
}

/* Every address is a port's, so that no test reaches the host's rdma_cm. */
int
fake_cm_look_up(struct device *device, const uint8_t gid[16])
{
    return EEXIST;
}

void
fake_cm_unlisten(struct device *device, uint32_t number)
{
    unsigned int i = find_service(device, number);

    if (i < fake_cm.n_services) {
        fake_cm.services[i] = fake_cm.services[--fake_cm.n_services];
    }
}

void
fake_cm_send(struct device *device, struct port_msg_cm *msg)
{
    fake_cm.device = device;
    fake_cm.said = *msg;
    fake_cm.n_said++;
}

/* Another endpoint says 'msg' to 'device'; or, NULL, its agent is new. */
void
fake_cm_say(struct device *device, const struct port_msg_cm *msg)
{
    if (msg) {
        device->ops->cm(device->aux, msg);
    } else {
        device->ops->cm_again(device->aux, true);
    }
}

/* Asks whether something has to be said again.  Returns true if it wants to be
 * asked once more. */
bool
fake_cm_look(void)
{
    return fake_cm.device->ops->cm_again(fake_cm.device->aux, false);
}
