/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_CM_H
#define VERBS_CM_H 1

/* Connection messages of an endpoint.
 * ===================================
 *
 * A device passes on what a front end of rdma_cm says to other endpoints, and
 * tells it what they say (device_ops, 'cm'); see wire/port-msg-cm.h.  Services
 * are told an agent's successor anew.  After something was sent the front end
 * is asked now and then whether it has to be said again ('cm_again').
 *
 * Thread-safety: any thread; but from within the operations only those that
 * end in "within". */

#include <stdbool.h>
#include <stdint.h>

#include "wire/port-msg-cm.h"

struct device;
struct device_attr;

int cm_open(struct device *);
void cm_get_name(struct device *, uint8_t id[PORT_CM_ID_SIZE]);
void cm_set_name(struct device *, const uint8_t id[PORT_CM_ID_SIZE]);
int cm_listen(struct device *, uint32_t service, enum port_cm_use);
void cm_unlisten(struct device *, uint32_t service);
int cm_look_up(struct device *, const uint8_t gid[16]);
void cm_send(struct device *, struct port_msg_cm *);
void cm_send_within(struct device *, struct port_msg_cm *);
void cm_get_attr_within(const struct device *, struct device_attr *);

/* For the core. */
void cm_handle(void *device, const struct port_msg_cm *);
void cm_handle_removed(struct device *);
void cm_tell_again(struct device *);
int cm_timeout_ms(struct device *, uint64_t now_ns);
void cm_uninit(struct device *);

#endif /* lib/endpoint/cm.h */
