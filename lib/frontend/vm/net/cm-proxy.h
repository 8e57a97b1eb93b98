/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_CM_PROXY_H
#define FRONTEND_VM_NET_CM_PROXY_H 1

/* The guest's connection manager among the switch's endpoints.
 * ============================================================
 *
 * A guest's kernel connects by management datagrams (MADs) on QP 1.  Endpoints
 * of the switch connect by wire/cm-msg.h, through the agents.  The proxy
 * translates between the two, whether the peer is a process, another VM, or
 * the bridge to native endpoints.
 *
 * PSNs: a MAD names the first PSN that its sender expects to receive, and a
 * cm_msg the first that its sender sends.  The proxy chooses the guest's send
 * PSN, but guest and peer each pick one for the other direction.  The peer's
 * counts: the device passes the receive PSN of each RC QP that goes to RTR
 * through cm_proxy_correct_rtr().  With a native endpoint, the host's kernel
 * has put PSNs and a path MTU of its own on the wire, and the guest's QP gets
 * all three.
 *
 * Gateways: the agent may redirect a request to a port that stands in for the
 * peer.  The guest goes on naming the peer, and its QP gets that port's GID.
 * An I/O queue goes to the gateway that has its admin queue.  See cm-fence.h
 * for the end of such a connection.
 *
 * Place: gsi.c owns the proxy and moves its messages.  The proxy does no I/O.
 *
 * Thread-safety: none; the device's thread calls everything.
 *
 * Trust: MADs are the guest's and messages the peer's.  Both are private
 * copies with unchecked contents. */

#include <stdint.h>

#define CM_PROXY_MAD_SIZE 256

/* Connections in any state.  A request beyond that is rejected. */
#define CM_PROXY_MAX_CONNS 8192

/* Requests of peers that are not established yet, in all and from one address.
 * A request beyond that is dropped, and the peer repeats it. */
#define CM_PROXY_MAX_PENDING 1024
#define CM_PROXY_MAX_PENDING_PER_GID 256

struct cm_proxy;
struct port_msg_cm;

struct cm_proxy_ops {
    /* Delivers 'mad' from 'peer_gid' to the guest's 'own_gid'.  The MAD is
     * lost if the guest has posted no receive. */
    void (*to_guest)(void *aux, const uint8_t mad[CM_PROXY_MAD_SIZE],
                     const uint8_t own_gid[16], const uint8_t peer_gid[16]);

    /* Sends a message as cm_send() does. */
    void (*to_peer)(void *aux, struct port_msg_cm *);

    /* Returns whether the guest has a QP with the number 'qpn' on the HCA. */
    bool (*is_native_qp)(void *aux, uint32_t qpn);

    /* As qp_get_rq_psn() for the guest's QP 'qpn', which may not exist. */
    bool (*get_rq_psn)(void *aux, uint32_t qpn, uint32_t *psnp);

    /* Returns a number that changes when the guest posts to that QP's send
     * queue. */
    uint32_t (*get_sq_index)(void *aux, uint32_t qpn);

    /* Moves that QP to the error state, and tells the guest. */
    void (*fail_qp)(void *aux, uint32_t qpn);
};

/* The attributes of the change to RTR that the guest's CM cannot know. */
struct cm_proxy_rtr {
    uint32_t rq_psn;
    uint8_t path_mtu;           /* As enum ibv_mtu. */
    const uint8_t *gateway;     /* Replaces the peer's GID; or NULL. */
};

struct cm_proxy *cm_proxy_create(const struct cm_proxy_ops *, void *aux);
void cm_proxy_destroy(struct cm_proxy *);

bool cm_proxy_from_guest(struct cm_proxy *,
                         const uint8_t raw[CM_PROXY_MAD_SIZE],
                         const uint8_t own_gid[16],
                         const uint8_t peer_gid[16]);
bool cm_proxy_is_redirected(const struct cm_proxy *,
                            const uint8_t raw[CM_PROXY_MAD_SIZE],
                            const uint8_t own_gid[16],
                            const uint8_t peer_gid[16]);
void cm_proxy_from_peer(struct cm_proxy *, const struct port_msg_cm *);
bool cm_proxy_again(struct cm_proxy *, bool new_agent);
void cm_proxy_reset(struct cm_proxy *);
void cm_proxy_forget(struct cm_proxy *);

void cm_proxy_correct_rtr(const struct cm_proxy *, uint32_t qpn,
                          const uint8_t peer_gid[16], uint32_t dest_qpn,
                          struct cm_proxy_rtr *);

#endif /* lib/frontend/vm/net/cm-proxy.h */
