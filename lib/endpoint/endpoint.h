/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef ENDPOINT_ENDPOINT_H
#define ENDPOINT_ENDPOINT_H 1

/* A device with the state of the modules above the core.  The device's mutex
 * guards all of it but 'node'. */

#include "path/channel.h"

/* See cm.h. */
struct cm_relay {
    struct list services;       /* Of struct cm_service. */
    uint8_t id[PORT_CM_ID_SIZE];
    bool has_id;
    uint64_t again_ns;          /* When to ask the front end; 0: never. */
};

struct endpoint {
    struct device device;       /* First. */
    struct list node;           /* In 'all_devices'. */
    struct paths paths;
    struct cm_relay cm;
};

static inline struct endpoint *
endpoint_of(const struct device *device)
{
    return (struct endpoint *) device;
}

/* endpoint.c */
void device_agent_is_there(void);
void endpoint_send_last_words(struct device *);

/* session.c */
extern const struct attach_ops session_attach_ops;
void session_begin_without(struct device *);
void session_uninit(struct device *);

/* background.c */
int background_start(struct device *);
void background_stop(struct device *);

#endif /* lib/endpoint/endpoint.h */
