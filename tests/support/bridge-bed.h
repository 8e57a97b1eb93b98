/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_BRIDGE_BED_H
#define SUPPORT_BRIDGE_BED_H 1

/* Takes the place of librdmacm and of the CM helper's main file, for one file
 * of a program. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cm-bridge/bridge.h"

#ifndef N_IDS
#define N_IDS 16
#endif
#define OWN_GID { [10] = 0xff, 0xff, 10, 0, 0, 3 }
#define NATIVE_GID { [10] = 0xff, 0xff, 10, 0, 0, 9 }

struct id {
    struct rdma_cm_id up;
    enum rdma_cm_event_type next;       /* If all goes well. */
    struct rdma_conn_param param;       /* Of rdma_connect(). */
};

struct bridge_config bridge_config = { 6, 1, { { OWN_GID, "hca0" } } };

static const uint8_t native_gid[16] = NATIVE_GID;
static struct id *ids[N_IDS];
static struct port_msg_cm said;
static uint8_t failures;        /* A bit for each of the next calls. */

/* The helper's main file. */

void
bridge_send(enum bridge_msg_type type, const struct port_msg_cm *msg)
{
    if (!port_cm_is_native(msg->peer)) {
        abort();
    }
    memcpy(said.data, msg->data, sizeof said.data);
}

void
bridge_note(const char *format, ...)
{
}

void
bridge_want_tick(void)
{
}

/* librdmacm. */

static int
call(struct rdma_cm_id *id, enum rdma_cm_event_type next)
{
    bool fails = failures % 2;

    failures /= 2;
    errno = EINVAL;
    if (!fails) {
        ((struct id *) id)->next = next;
    }
    return -fails;
}

/* Defines a call after which NEXT is the id's next event. */
#define CALL(NAME, NEXT, ...)                                           \
    int NAME(struct rdma_cm_id *id, ##__VA_ARGS__)                      \
    {                                                                   \
        return call(id, NEXT);                                          \
    }
#define SAME (((struct id *) id)->next)

CALL(rdma_listen, RDMA_CM_EVENT_CONNECT_REQUEST, int backlog)
CALL(rdma_resolve_addr, RDMA_CM_EVENT_ADDR_RESOLVED, struct sockaddr *src_addr,
     struct sockaddr *dst_addr, int timeout_ms)
CALL(rdma_resolve_route, RDMA_CM_EVENT_ROUTE_RESOLVED, int timeout_ms)
CALL(rdma_accept, RDMA_CM_EVENT_ESTABLISHED,
     struct rdma_conn_param *conn_param)
CALL(rdma_establish, RDMA_CM_EVENT_DISCONNECTED)
CALL(rdma_disconnect, RDMA_CM_EVENT_DISCONNECTED)
CALL(rdma_notify, SAME, enum ibv_event_type event)
CALL(rdma_reject, SAME, const void *private_data, uint8_t private_data_len)
CALL(rdma_reject_ece, SAME, const void *private_data, uint8_t private_data_len)
CALL(rdma_set_option, SAME, int level, int optname, void *optval,
     size_t optlen)

int
rdma_connect(struct rdma_cm_id *id, struct rdma_conn_param *conn_param)
{
    ((struct id *) id)->param = *conn_param;
    return call(id, id->ps == RDMA_PS_UDP ? RDMA_CM_EVENT_ESTABLISHED
                                          : RDMA_CM_EVENT_CONNECT_RESPONSE);
}

int
rdma_bind_addr(struct rdma_cm_id *id, struct sockaddr *addr)
{
    id->route.addr.src_addr = *addr;
    return call(id, SAME);
}

int
rdma_init_qp_attr(struct rdma_cm_id *id, struct ibv_qp_attr *qp_attr,
                  int *qp_attr_mask)
{
    *qp_attr_mask = 0;
    memcpy(qp_attr->ah_attr.grh.dgid.raw, native_gid, sizeof native_gid);
    return call(id, SAME);
}

int
rdma_create_id(struct rdma_event_channel *channel, struct rdma_cm_id **id,
               void *context, enum rdma_port_space ps)
{
    static struct ibv_device device = { .name = "hca0" };
    static struct ibv_context verbs = { .device = &device };

    for (size_t i = 0; i < N_IDS; i++) {
        if (!ids[i]) {
            ids[i] = malloc(sizeof *ids[i]);
            *ids[i] = (struct id) {
                { .verbs = &verbs, .context = context, .ps = ps,
                  .qp_type = ps == RDMA_PS_UDP ? IBV_QPT_UD : IBV_QPT_RC },
                RDMA_CM_EVENT_REJECTED,
            };
            *id = &ids[i]->up;
            return 0;
        }
    }
    errno = ENOMEM;
    return -1;
}

int
rdma_destroy_id(struct rdma_cm_id *id)
{
    for (size_t i = 0; i < N_IDS; i++) {
        ids[i] = ids[i] == (struct id *) id ? NULL : ids[i];
    }
    free(id);
    return 0;
}

int
ibv_query_device(struct ibv_context *context,
                 struct ibv_device_attr *device_attr)
{
    device_attr->max_qp_rd_atom = device_attr->max_qp_init_rd_atom = 16;
    return 0;
}

#endif /* tests/support/bridge-bed.h */
