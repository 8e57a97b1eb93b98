/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The tables of the guest's objects as a whole. */

#include <errno.h>
#include <string.h>

#include "frontend/vm/net/nic.h"
#include "frontend/vm/vm-private.h"

/* Sizes the tables by the capabilities.  Returns 0 or ENOMEM. */
int
vm_device_make_tables(struct vm_device *dev)
{
    const struct abi_caps *caps = &dev->caps;

    if (vm_table_init(&dev->pds, 1, caps->max_pd)
        || vm_table_init(&dev->mrs, 1, caps->max_mr)
        || vm_table_init(&dev->cqs, 1, caps->max_cq)
        || vm_table_init(&dev->qps, VM_GSI + 1, caps->max_qp)
        || vm_table_init(&dev->srqs, 1, caps->max_srq)) {
        return ENOMEM;
    }
    return 0;
}

static void
destroy_all(struct vm_table *table, int (*destroy)(struct vm_object *))
{
    for (uint32_t i = 0; i < table->size && table->n_used; i++) {
        struct vm_object *object = vm_table_get(table, i);

        if (object) {
            destroy(object);
        }
    }
}

/* Destroys all objects of the guest.  On return the device does not access the
 * guest's memory until it is activated again. */
void
vm_device_reset(struct vm_device *dev)
{
    bool was_running = dev->active && !vm_device_is_frozen(dev);

    dev->active = false;
    if (was_running) {
        vm_port_report(dev);    /* Before the ends of its connections. */
    }
    interrupt_reset(&dev->interrupts);
    command_cancel(dev);
    vm_stop_before_reset(dev);
    destroy_all(&dev->qps, vm_qp_destroy);
    destroy_all(&dev->srqs, vm_srq_destroy);
    destroy_all(&dev->mrs, vm_mr_destroy);
    destroy_all(&dev->cqs, vm_cq_destroy);
    destroy_all(&dev->pds, vm_pd_destroy);
    memset(dev->contexts, 0, sizeof dev->contexts);
    vm_gid_reset(dev);
    if (dev->nic) {
        nic_forget_vlans(dev->nic);
    }
    dev->shared_addr = 0;
    dev->error = 0;
}
