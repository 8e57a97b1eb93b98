/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_NET_CM_PROXY_PRIVATE_H
#define FRONTEND_VM_NET_CM_PROXY_PRIVATE_H 1

/* The inside of the proxy.
 * ========================
 *
 * For cm-proxy.c and cm-fence.c, and for journal/ and state/, which save and
 * load it. */

#include "cm/conn.h"
#include "frontend/vm/net/cm-fence.h"
#include "frontend/vm/net/cm-mad.h"
#include "frontend/vm/net/cm-proxy.h"

/* The guest's end of a connection.  It knows the peer by 'cm.number'. */
struct conn {
    struct cm_conn cm;          /* The peer's end. */
    struct list pending_node;   /* In the proxy's 'pending', or alone. */
    uint64_t tid;               /* Transaction ID of the request. */
    unsigned int n_silent;      /* Ticks without a MAD in this state. */
    bool owes_drep;             /* Closed, but the guest has yet to answer. */

    bool is_redirected;         /* 'cm.peer_gid' is a gateway's. */
    uint8_t target[16];         /* If so, the peer's GID for the guest. */
    struct cm_fence fence;      /* If so, it keeps a closed one alive. */

    /* Each is 0 until the guest has named it. */
    uint32_t guest_id;          /* Communication ID. */
    uint32_t guest_qpn;         /* QP number. */
    uint32_t guest_psn;         /* Receive PSN that the guest chose. */

    struct cm_mad mad;          /* Last REQ, REP, REJ or DREQ to the guest. */
};

struct cm_proxy {
    const struct cm_proxy_ops *ops;     /* Moves the messages. */
    void *aux;                  /* For 'ops'. */
    struct cm_table table;      /* At most CM_PROXY_MAX_CONNS. */

    /* Peers' requests.  Those that are settled leave at the next request. */
    struct list pending;

    struct list fences;         /* Contains the open "struct cm_fence"s. */
    int64_t looked_ms;          /* When a stop last looked at their QPs. */
};

static inline struct conn *
conn_cast(const struct cm_conn *cm)
{
    return cm ? LIST_ELEMENT(cm, struct conn, cm) : NULL;
}

/* The private data of NVMe's request have the queue's number at offset 2. */
static inline bool
is_admin_queue(const struct cm_conn *cm)
{
    return !cm->sent.private_data[2] && !cm->sent.private_data[3];
}

#endif /* lib/frontend/vm/net/cm-proxy-private.h */
