/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the CM helper refuses of a session and of a native endpoint. */

#define MAX_UNHEARD 1024        /* As in bridge-conn.c. */
#define N_IDS (MAX_UNHEARD + 1)
#include "support/bridge-bed.h"

#include <arpa/inet.h>

#include "support/cunit-run.h"
#include "support/poke.h"

#define SERVICE(SPACE) (RDMA_PS_##SPACE << 16 | 7000)

static struct bridge_session session = { .name = { 1 } };

struct trial {
    struct bridge_config config;
    struct port_msg_cm msg;
    struct cm_msg req;
};
#define SET(MEMBER, VALUE) POKE(trial, MEMBER, VALUE)
#define DATAGRAM SET(msg.service, SERVICE(UDP)), SET(req.qp_type, CM_QPT_UD)

static struct port_msg_cm
begin(const struct poke pokes[N_POKES])
{
    struct trial t = {
        { 1, 1, { { OWN_GID, "hca0" } } },
        { .own_gid = OWN_GID, .peer_gid = NATIVE_GID, .service = SERVICE(TCP),
          .size = sizeof t.req },
        { CM_MSG_VERSION, CM_MSG_REQ, .qp_type = CM_QPT_RC, .from = 1,
          .responder_resources = 17, .initiator_depth = 17 },
    };

    bridge_conn_end_all(&session, NULL);
    poke_all(&t, pokes);
    bridge_config = t.config;
    memcpy(t.msg.data, &t.req, sizeof t.req);
    return t.msg;
}

static struct cm_msg
last_said(void)
{
    struct cm_msg msg;

    memcpy(&msg, said.data, sizeof msg);
    return msg;
}

/* Returns the number of the kernel's events up to the session's answer. */
static int
connect_out(struct port_msg_cm msg)
{
    int n = 0;

    bridge_conn_handle_msg(&session, &msg);
    for (; n < 3 && ids[0]; n++) {
        bridge_conn_handle_event(&(struct rdma_cm_event) {
            .id = &ids[0]->up, .event = ids[0]->next });
    }
    return n;
}

/* Returns true if the session hears of the native endpoint's request. */
static bool
connect_in(struct port_msg_cm msg)
{
    struct rdma_cm_event event = { .event = RDMA_CM_EVENT_CONNECT_REQUEST };
    uint32_t n = session.table.n_conns;
    union bridge_addr addr;

    if (rdma_create_id(NULL, &event.id, NULL, msg.service >> 16)) {
        abort();
    }
    bridge_addr_from_gid(&addr, msg.own_gid, 1, msg.own_gid);
    event.id->route.addr.src_addr = addr.sa;
    bridge_addr_from_gid(&addr, msg.peer_gid, 1, msg.own_gid);
    event.id->route.addr.dst_addr = addr.sa;
    bridge_conn_handle_request(&session, msg.service, &event);
    return session.table.n_conns > n;
}

static void
test_bridge_checks_requests(void)
{
    enum { OUT = 1, IN = 2 };
    static const struct {
        int possible, n_events;
        struct poke pokes[N_POKES];
    } rows[] = {
        { OUT + IN, 3 },
        { OUT + IN, 3, { DATAGRAM } },
        { IN, 0, { SET(msg.service, SERVICE(IB)) } },
        { IN, 0, { SET(msg.service, SERVICE(UDP)) } },
        { IN, 0, { SET(req.qp_type, CM_QPT_UD) } },
        { 0, 0, { SET(config.max_conns, 0) } },
        { 0, 0, { SET(msg.own_gid[15], 4) } },
        { 0, 2, { SET(config.gids[0].device[3], '1') } },
        { 0, 2, { DATAGRAM, SET(config.gids[0].device[3], '1') } },
        { 0, 3, { SET(config.gids[0].index, 1) } },
        { 0, 3, { SET(msg.peer_gid[15], 4) } },
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        CHECK_ROW(i, connect_out(begin(rows[i].pokes)), rows[i].n_events);
        CHECK_ROW(i, last_said().kind,
                  rows[i].possible & OUT ? CM_MSG_REP : CM_MSG_REJ);
        CHECK_ROW(i, connect_in(begin(rows[i].pokes)), rows[i].possible / IN);
    }
}

static void
test_bridge_limits(void)
{
    static const struct poke many[N_POKES] = { SET(config.max_conns, N_IDS) };
    const struct port_msg_cm msg = begin(many);

    connect_out(msg);
    bridge_conn_end_all(&session, msg.own_gid);
    CU_ASSERT(ids[0] && ids[0]->param.responder_resources == 16
              && ids[0]->param.initiator_depth == 16);
    bridge_conn_end_all(&session, msg.peer_gid);
    for (size_t i = 0; i <= MAX_UNHEARD; i++) {
        CHECK_ROW(i, connect_in(msg), i < MAX_UNHEARD);
    }

    /* The session has not replied yet. */
    bridge_conn_handle_event(&(struct rdma_cm_event) {
        .id = &ids[0]->up, .event = RDMA_CM_EVENT_ESTABLISHED });
    CM_TABLE_FOR_EACH (conn, &session.table) {
        CU_ASSERT(conn->state == CM_REQ_SENT);
    }
    bridge_conn_end_all(&session, NULL);
}

int
main(void)
{
    static struct rdma_event_channel channel;

    bridge_channel = &channel;
    bridge_conn_init(&session);
    CU_initialize_registry();

    CU_pSuite suite = CU_add_suite("bridge", NULL, NULL);
    CU_ADD_TEST(suite, test_bridge_checks_requests);
    CU_ADD_TEST(suite, test_bridge_limits);
    return cunit_run();
}
