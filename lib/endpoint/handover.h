/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef ENDPOINT_HANDOVER_H
#define ENDPOINT_HANDOVER_H 1

/* The end of a VM's session whose QPs go on in another.
 * =====================================================
 *
 *     old endpoint                        new endpoint
 *     handover_ask(), until 'left'        device_open(); makes the objects
 *     handover_freeze()                   handover_freeze()
 *     path/export.h  ------ bytes ----->  path/export.h
 *     device_close()                      handover_thaw()
 *
 * A frozen endpoint has no progress thread and no QP on a lane.  Only its
 * caller changes it, and calls that wait for the agent must not be made.
 *
 * Thread-safety: one thread. */

#include <stddef.h>

#include "wire/port-msg-vm.h"

struct device;
struct device_attr;
struct device_ops;

/* A successor's port.  If the name leads to another one, the device opens
 * without a session, and its port is down. */
struct handover_wish {
    uint64_t port_id;           /* Of VM_PORT; 0: any. */
    bool goes_on;               /* The same if no port has the name. */
    bool has_left;              /* The same in any case. */
    bool is_stale;              /* The guest is, as in VM_STALE. */
};

struct handover_port {
    uint64_t id;                /* Of VM_PORT; 0: not known. */
    bool has_left;              /* The device will never have it again. */
    bool is_stale;              /* The guest is, as in VM_STALE. */
    bool knows_stale;           /* The agent keeps such a guest from arrays. */
};

int handover_open(const char *port_dir, const struct handover_wish *,
                  const struct device_ops *, void *aux, struct device **);
struct handover_port handover_get_port(struct device *);
void handover_get_offer(struct device *, struct device_attr *);
void handover_leave_port(struct device *);
int handover_claim_writes(struct device *, bool on);
void handover_set_presence(struct device *, enum port_vm_presence);
void handover_set_stale(struct device *, bool is_stale);
int handover_ask(struct device *, enum port_vm_step, uint64_t image);
void handover_get_detail(struct device *, char *text, size_t size);
void handover_freeze(struct device *);
int handover_thaw(struct device *);

/* For the core. */
void handover_handle_answer(void *device, const struct port_msg_vm_leave *);

#endif /* lib/endpoint/handover.h */
