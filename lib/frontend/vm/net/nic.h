/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_NIC_H
#define FRONTEND_VM_NET_NIC_H 1

/* The back end of an RDMA-only vmxnet3.
 * =====================================
 *
 * The guest's RDMA stack resolves a peer's address by ARP or neighbour
 * discovery on its vmxnet3.  This back end takes the frames of QEMU's "stream"
 * netdev, asks the agent about each solicited address, and answers for the
 * ports that the guest may reach.  The guest's question for its disks
 * (wire/disks.h) goes to the agent too, and a server may answer further
 * frames.  The rest is dropped, also all with a VLAN tag: the port decides the
 * VLAN.
 *
 * Place: vm-loop.c owns it.
 *
 * Thread-safety: nic_answer() and nic_tell_disks() may run in any thread
 * beside nic_run().
 *
 * Trust: frames are the guest's, their framing is QEMU's. */

#include <stddef.h>
#include <stdint.h>

#define NIC_MAX_ANSWER 1280     /* Bytes of a frame for the guest. */

struct device;
struct disks_answer;
struct nic;
struct solicit;

/* Returns true if it takes the question, and the agent is not to be asked. */
typedef bool nic_resolver(void *aux, const struct solicit *);

/* Writes its answer to 'frame' to 'answer' and returns the answer's size, or
 * returns 0 if the frame is not for it. */
typedef size_t nic_server(void *aux, const uint8_t *frame, size_t size,
                          uint8_t *answer);

/* How far the stream has been read, for a successor. */
struct nic_position {
    uint32_t n_received;        /* Bytes of the current prefix and frame. */
    uint8_t prefix[4];
};

struct nic *nic_create(struct device *, int fd);
void nic_destroy(struct nic *);
void nic_set_handlers(struct nic *, nic_server *, nic_resolver *, void *aux);
int nic_run(struct nic *);
struct nic_position nic_get_position(const struct nic *);
void nic_set_position(struct nic *, struct nic_position);
uint16_t nic_take_vlan(struct nic *);
void nic_tell_disks(struct nic *, const struct disks_answer *);
void nic_forget_vlans(struct nic *);
void nic_answer(struct nic *, const uint8_t gid[16], const uint8_t mac[6]);
void nic_announce(struct nic *, const uint8_t gid[16], const uint8_t mac[6]);

#endif /* lib/frontend/vm/net/nic.h */
