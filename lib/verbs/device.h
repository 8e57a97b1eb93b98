/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_DEVICE_H
#define VERBS_DEVICE_H 1

/* An endpoint: one attachment to a port.
 * ======================================
 *
 * A device is what a front end opens: its session with the agent, its
 * objects, the lanes to its peers, and one background thread that serves
 * what nobody polls, rings peers that sleep, runs timers and listens to the
 * agent.
 *
 * Life cycle: device_open() .. device_close().  All objects must be gone
 * before device_close().
 *
 * Fork: in a child, every call on a device of the parent returns EIO
 * (device_usable() is false) and the parent's traffic is untouched.  The child
 * may open devices of its own.
 *
 * Thread-safety: every function may be called from any thread.
 *
 * Example:
 *
 *     device_open("/run/openvswitch/pvrdma/vm1", &ops, aux, &device);
 *     pd_alloc(device, NULL, &pd);
 *     mr_reg(pd, &extent, 1, (uintptr_t) extent.base, access, 0, NULL, &mr);
 *     cq_create(device, 256, &cq_ops, NULL, &cq);
 *     qp_create(pd, &init, &qp);          ... qp_modify() to RTS ...
 *     qp_lock(qp); wqe = sq_next(qp); ...; sq_commit(qp); qp_unlock(qp); */

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct device;
struct port_msg_cm;
struct port_msg_roce_link;
struct port_msg_vm_dhcp;
struct port_msg_vm_routes;
struct disks_answer;
struct disks_question;
struct qp;
struct cq;
struct tap_ops;

enum device_event {             /* As enum ibv_event_type. */
    EVENT_CQ_ERR = 0,
    EVENT_QP_FATAL = 1,
    EVENT_QP_REQ_ERR = 2,
    EVENT_QP_ACCESS_ERR = 3,
    EVENT_COMM_EST = 4,
    EVENT_SQ_DRAINED = 5,
    EVENT_DEVICE_FATAL = 8,
    EVENT_PORT_ACTIVE = 9,
    EVENT_PORT_ERR = 10,
    EVENT_SRQ_ERR = 14,
    EVENT_SRQ_LIMIT_REACHED = 15,
    EVENT_QP_LAST_WQE_REACHED = 16,
    EVENT_GID_CHANGE = 18,
};

/* A front end's work in the progress thread (wire/served-channel.h).  Both
 * functions are called without a lock, around each round of visits. */
struct device_handler {
    bool (*begin_round)(struct device_handler *);
    void (*end_round)(struct device_handler *);     /* If that said true. */
    bool signals_in_time, answers_sends;
};

/* The handler must last as long as the device. */
void device_set_handler(struct device *, struct device_handler *);
struct device_handler *device_get_handler(const struct device *);

struct device_ops {
    /* An asynchronous event; 'object' is a qp, a cq, an srq, or NULL for the
     * port.
     * May be called with a lane held: must not block nor call back. */
    void (*event)(void *aux, enum device_event, void *object);

    /* A connection message came, see cm.h.  The device's mutex is held: must
     * not block, nor call back but as cm.h says.  NULL: there is no rdma_cm.
     */
    void (*cm)(void *aux, const struct port_msg_cm *);

    /* It is time to say again what was not answered, or the agent is a new
     * one: what was said lately may be lost.  Returns true if it is to be
     * called again in a while.  As above. */
    bool (*cm_again)(void *aux, bool new_agent);

    /* The port was taken off the switch.  May come more than once.  As
     * above. */
    void (*cm_removed)(void *aux);

    /* This is a child of the process that opened the device, before anything
     * else happens in it: device_usable() is false from now on.  NULL: the
     * front end asks that often enough. */
    void (*forked)(void *aux);

    /* The endpoint is the device of a VM.  It never takes path hca. */
    bool vm;

    /* The port that has 'gid' has 'mac': the answer to device_ask_neighbour()
     * for an address that was found.  The device's mutex is held: must not
     * block nor call back.  May be NULL. */
    void (*neighbour)(void *aux, const uint8_t gid[16], const uint8_t mac[6]);

    /* Takes the port's options as struct port_msg_vm_settings has them, with
     * the mutex held; may be NULL. */
    void (*settings)(void *aux, uint32_t doorbells, uint32_t max_pause_us);

    /* Takes a line of explain.h in the place of stderr; may be NULL.  As
     * 'event'. */
    void (*explain)(void *aux, const char *line);

    /* handover_get_port() may say something new.  The mutex is held; may be
     * NULL. */
    void (*port_changed)(void *aux);

    /* Take VM_DHCP and VM_ROUTES, with the mutex held; may be NULL. */
    void (*dhcp)(void *aux, const struct port_msg_vm_dhcp *);
    void (*routes)(void *aux, const struct port_msg_vm_routes *);

    /* Takes the answer to device_ask_disks(), likewise. */
    void (*disks)(void *aux, const struct disks_answer *);

    /* Takes the agent's answers to handover_ask(), with the mutex held. */
    void (*left)(void *aux, unsigned int step, int error);

    /* The endpoint cannot use the HCA fully: 'text' has cause and remedy, or
     * is empty when an HCA was opened anew.  Any lock may be held: must not
     * block nor call back.  May be NULL. */
    void (*hca_problem)(void *aux, const char *text);

    /* See tap.h.  NULL: the endpoint cannot take path roce. */
    const struct tap_ops *tap;

    /* Takes ROCE_LINK, with the device's mutex held.  NULL without 'tap'. */
    void (*roce_link)(void *aux, const struct port_msg_roce_link *);
};

#define DEVICE_MAX_GIDS 32

struct device_gid {
    uint8_t raw[16];
    uint8_t type;               /* 0 RoCEv1, 1 RoCEv2. */
};

struct device_attr {
    char port[64];              /* Port's name on the switch. */
    uint8_t guid[8];            /* Network order. */
    uint8_t mac[6];             /* The port's. */
    uint32_t hw_version;        /* The port's VM hardware version. */
    bool up;                    /* Port state. */
    uint8_t link_layer;         /* 1 InfiniBand, 2 Ethernet. */
    uint32_t active_mtu;        /* Bytes. */
    uint32_t max_msg_size;      /* Bytes. */
    uint32_t max_inline;        /* Bytes. */
    uint32_t max_sge;
    uint32_t max_qp_wr;
    uint32_t max_cqe;
    uint32_t max_qp, max_cq, max_mr;
    uint32_t n_gids;
    struct device_gid gids[DEVICE_MAX_GIDS];
};

int device_open(const char *port_dir, const struct device_ops *, void *aux,
                struct device **);
void device_close(struct device *);
void device_free_late(struct device *, void *, const void *handle);
void device_quiesce(struct device *);
void device_limit_intake(struct device *, uint64_t rate);

/* What of a device can be seen from outside: its first member. */
struct device_base {
    _Atomic bool forked;        /* We are a child that did not open it. */
};

/* Is this the process that opened 'device'? */
static inline bool
device_usable(const struct device *device)
{
    const struct device_base *base = (const void *) device;
    return !atomic_load_explicit(&base->forked, memory_order_relaxed);
}

void device_get_attr(struct device *, struct device_attr *);

/* For the device of a VM. */
void device_ask_neighbour(struct device *, const uint8_t gid[16]);
void device_ask_disks(struct device *, const struct disks_question *);
void device_report_vm(struct device *, uint32_t device_version,
                      uint8_t flags, const char *problem);

#endif /* lib/verbs/device.h */
