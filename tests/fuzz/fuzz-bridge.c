/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The CM helper between a port's session and native endpoints, both of which
 * say anything.  The fuzzer takes the place of librdmacm, any of whose calls
 * may fail.  Each id must be destroyed in the end.
 *
 * An input is a series of steps. */

#include "fuzz/cm-peer.h"

#include <errno.h>

#include "cm-bridge/bridge.h"

#define N_IDS 16
#define OWN_GID { [10] = 0xff, 0xff, 10, 0, 0, 3 }
#define NATIVE_GID { [10] = 0xff, 0xff, 10, 0, 0, 9 }

enum step { HEAR, EVENT, LISTEN, UNLISTEN, TICK, REVOKE, FAIL, N_STEPS };

struct id {
    struct rdma_cm_id up;
    enum rdma_cm_event_type next;       /* If all goes well. */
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
    FUZZ_CHECK(port_cm_is_native(msg->peer));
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
CALL(rdma_connect, id->ps == RDMA_PS_UDP ? RDMA_CM_EVENT_ESTABLISHED
                                         : RDMA_CM_EVENT_CONNECT_RESPONSE,
     struct rdma_conn_param *conn_param)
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

/* Steps. */

static void
raise_event(struct id *id, struct fuzz_input *in)
{
    static const uint8_t private_data[UINT8_MAX];
    struct rdma_cm_event event = { &id->up, &id->up, id->next };
    union bridge_addr from;

    event.status = fuzz_u8(in) % 64;
    event.status = event.status < 32 ? event.status : 32 - event.status;
    event.param.conn.private_data = private_data;
    event.param.conn.private_data_len = fuzz_u8(in);
    if (id->next != RDMA_CM_EVENT_CONNECT_REQUEST) {
        event.event = event.status ? RDMA_CM_EVENT_REJECTED : id->next;
        id->next = RDMA_CM_EVENT_DISCONNECTED;
        bridge_conn_handle_event(&event);
    } else if (!rdma_create_id(NULL, &event.id, NULL, id->up.ps)) {
        bridge_addr_from_gid(&from, native_gid, 1, native_gid);
        event.id->route.addr.src_addr = id->up.route.addr.src_addr;
        event.id->route.addr.dst_addr = from.sa;
        bridge_listen_handle_request(&event);
    }
}

static void
run_step(struct bridge_session *session, struct fuzz_input *in)
{
    static const uint32_t spaces[] = { RDMA_PS_TCP, RDMA_PS_UDP, RDMA_PS_IB };
    uint8_t step = fuzz_u8(in), which = step / N_STEPS;
    uint32_t service = spaces[which % 3] << 16 | 7000;
    struct port_msg_cm msg = said;

    switch (step % N_STEPS) {
    case HEAR:
        fuzz_cm_answer(&msg, service, in);
        msg.own_gid[0] = which / 32;
        msg.peer_gid[0] = which / 16 % 2;
        bridge_conn_handle_msg(session, &msg);
        break;
    case EVENT:
        if (ids[which % N_IDS]) {
            raise_event(ids[which % N_IDS], in);
        }
        break;
    case LISTEN:
        bridge_listen(session, service);
        break;
    case UNLISTEN:
        bridge_unlisten(session, service);
        break;
    case TICK:
        bridge_listen_refresh();
        for (int i = 0; i <= which; i++) {
            bridge_conn_repeat(session, !which);
        }
        break;
    case REVOKE:
        bridge_conn_end_all(session, native_gid);
        break;
    default:
        failures = which;
        break;
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct rdma_event_channel channel;
    struct bridge_session session = { .name = { 1 } };
    struct fuzz_input in = { data, size };

    bridge_channel = &channel;
    said = (struct port_msg_cm) { .own_gid = OWN_GID, .peer_gid = NATIVE_GID };
    failures = 0;
    bridge_conn_init(&session);
    for (int i = 0; i < 64 && in.left; i++) {
        run_step(&session, &in);
    }
    bridge_unlisten(&session, CM_SERVICE_ANY);
    bridge_conn_end_all(&session, NULL);
    for (size_t i = 0; i < N_IDS; i++) {
        FUZZ_CHECK(!ids[i]);
    }
    return 0;
}
