/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the agent has said of the port's link on path roce.  net/vm-roce.h has
 * the structure, and the rules for threads. */

#include <string.h>

#include "frontend/vm/vm-private.h"

/* IPv6, UDP, BTH, RETH, immediate data and ICRC. */
#define MAX_OVERHEAD (40 + 8 + 12 + 16 + 4 + 4)
#define MIN_PATH_MTU 256

bool
vm_roce_admits(struct vm_roce *roce, const uint8_t gid[16])
{
    pthread_mutex_lock(&roce->lock);
    bool admitted = admission_has(&roce->admission, gid);
    pthread_mutex_unlock(&roce->lock);
    return admitted;
}

/* Has the guest bound 'gid', and does the port have it? */
bool
vm_roce_is_own(const struct vm_device *dev, const uint8_t gid[16])
{
    for (uint32_t i = 0; i < VM_N_GIDS; i++) {
        if (vm_port_gid(dev, i) != VM_NO_GID
            && !memcmp(dev->gids[i], gid, 16)) {
            return true;
        }
    }
    return false;
}

/* Returns the traffic class of packets for 'peer_gid'. */
uint8_t
vm_roce_traffic_class(struct vm_roce *roce, const uint8_t peer_gid[16],
                      uint8_t guest_class)
{
    uint8_t class = atomic_load(&roce->traffic_class);

    return class && !guest_class && vm_roce_admits(roce, peer_gid)
           ? class : guest_class;
}

/* Returns the largest path MTU up to 'path_mtu' that the link carries. */
uint32_t
vm_roce_limit_mtu(const struct vm_roce *roce, uint32_t path_mtu)
{
    uint32_t mtu = atomic_load(&roce->mtu);

    while (mtu && path_mtu > MIN_PATH_MTU && path_mtu + MAX_OVERHEAD > mtu) {
        path_mtu /= 2;
    }
    return path_mtu;
}

/* Has the guest's addresses announced, so that switches and peers learn where
 * they are now. */
void
vm_roce_announce(struct vm_device *dev)
{
    if (atomic_load(&dev->roce.mtu)) {
        atomic_store(&dev->roce.must_announce, true);
        vm_device_wake(dev);
    }
}

/* The core's 'roce_link'. */
void
vm_roce_handle_link(void *dev_, const struct port_msg_roce_link *msg)
{
    struct vm_device *dev = dev_;
    struct vm_roce *roce = &dev->roce;

    pthread_mutex_lock(&roce->lock);
    bool was_empty = !roce->admission.n_ranges;
    bool is_complete = admission_update(&roce->admission, msg);
    atomic_store(&roce->mtu, roce->admission.n_ranges ? msg->mtu : 0);
    atomic_store(&roce->traffic_class, msg->traffic_class);
    atomic_store(&roce->service_level, msg->service_level);
    atomic_store(&roce->ack_timeout, msg->ack_timeout);
    pthread_mutex_unlock(&roce->lock);
    if (is_complete && was_empty) {
        vm_roce_announce(dev);
    }
}
