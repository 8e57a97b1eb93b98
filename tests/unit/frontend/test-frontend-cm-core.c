/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The core's part in connection messages: takes notes. */

#include "test-frontend-core.h"

#include <errno.h>

#include <CUnit/CUnit.h>

#include "endpoint/cm.h"
#include "verbs/refusal.h"

struct fake_cm fake_cm;

int
cm_open(struct device *device)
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
cm_listen(struct device *device, uint32_t number, enum port_cm_use use)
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
cm_look_up(struct device *device, const uint8_t gid[16])
{
    return EEXIST;
}

void
cm_unlisten(struct device *device, uint32_t number)
{
    unsigned int i = find_service(device, number);

    if (i < fake_cm.n_services) {
        fake_cm.services[i] = fake_cm.services[--fake_cm.n_services];
    }
}

void
cm_send(struct device *device, struct port_msg_cm *msg)
{
    fake_cm.device = device;
    fake_cm.said = *msg;
    fake_cm.n_said++;
}

void
cm_send_within(struct device *device, struct port_msg_cm *msg)
{
    cm_send(device, msg);
}

void
cm_get_attr_within(const struct device *device, struct device_attr *attr)
{
    device_get_attr((struct device *) device, attr);
}

void
refusal_report(struct device *device, enum counters_refusal kind,
               const char *format, ...)
{
}

void
refusal_report_resource(struct device *device, const char *action, int error)
{
}
