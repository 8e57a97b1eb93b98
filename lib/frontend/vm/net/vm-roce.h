/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_VM_ROCE_H
#define FRONTEND_VM_NET_VM_ROCE_H 1

/* The guest among native endpoints on path roce.
 * ==============================================
 *
 * The core speaks RoCEv2 on the port's tap (verbs/tap.h).  This module does
 * the rest: admission, the input of neighbours.h, and the MADs of QP 1.  It
 * has no state for a connection, so a successor needs nothing of it.
 *
 * Place: the core calls 'vm_roce_tap_ops'; gsi.c and nic.c hand over what the
 * guest sends to an admitted endpoint.
 *
 * Thread-safety: the core's callbacks queue their work for the main loop.
 * 'lock' comes after the core's locks.  Any thread may call
 * vm_roce_traffic_class() and vm_roce_announce().
 *
 * Trust: no frame passes between guest and wire; each is decoded and written
 * anew.  A MAD passes if it names only the addresses of its packet. */

#include <pthread.h>
#include <stdatomic.h>

#include "frontend/vm/net/neighbours.h"
#include "frontend/vm/port/admission.h"

struct solicit;
struct swqe;
struct tap_ops;
struct vm_device;

struct vm_roce {
    /* From the agent's last ROCE_LINK; 'mtu' is 0 if it admitted nobody. */
    _Atomic uint16_t mtu;
    _Atomic uint8_t traffic_class;
    _Atomic uint8_t service_level;
    _Atomic uint8_t ack_timeout;

    _Atomic bool must_announce; /* The announcements are to begin anew. */

    /* Guarded by 'lock'. */
    pthread_mutex_t lock;
    struct admission admission; /* The peers. */
    struct roce_event *inbox;   /* A ring; NULL until there is a tap. */
    unsigned int head, tail;    /* Of 'inbox'; they wrap around. */
    uint64_t next_denial_ns;    /* The agent hears of none before then. */

    /* Owned by the main loop. */
    struct neighbours neighbours;       /* ARP, ND and MLD. */
};

/* vm-roce.c */
extern const struct tap_ops vm_roce_tap_ops;
void vm_roce_init(struct vm_roce *);
void vm_roce_uninit(struct vm_roce *);
void vm_roce_run(struct vm_device *);
int vm_roce_run_timer(struct vm_device *, int timeout_ms);
bool vm_roce_solicit(void *dev, const struct solicit *);
bool vm_roce_send_mad(struct vm_device *, const struct swqe *,
                      const uint8_t own_gid[16], uint8_t *mad);

/* port/roce-link.c */
void vm_roce_handle_link(void *dev, const struct port_msg_roce_link *);
bool vm_roce_admits(struct vm_roce *, const uint8_t gid[16]);
bool vm_roce_is_own(const struct vm_device *, const uint8_t gid[16]);
uint8_t vm_roce_traffic_class(struct vm_roce *, const uint8_t peer_gid[16],
                              uint8_t guest_class);
uint32_t vm_roce_limit_mtu(const struct vm_roce *, uint32_t path_mtu);
void vm_roce_announce(struct vm_device *);

#endif /* lib/frontend/vm/net/vm-roce.h */
