/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The CM helper between a port's session and native endpoints, both of which
 * say anything.  Any call of librdmacm may fail.  Each id must
 * be destroyed in the end.
 *
 * An input is a series of steps. */

#include "fuzz/cm-peer.h"

#include "support/bridge-bed.h"

enum step { HEAR, EVENT, LISTEN, UNLISTEN, TICK, REVOKE, FAIL, N_STEPS };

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
