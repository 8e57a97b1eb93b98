/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* rdma_cm: values, limits and errors that are taken from the kernel's ucma.c,
 * cma.c and cm.c. */

#include "test-frontend-cm.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <CUnit/CUnit.h>
#include <infiniband/sa.h>

#define WRITE_CM_EVENT 24

/* Runs the command NAME, whose structure is "struct rdma_ucm_TYPE", with room
 * for OUT bytes of answer.  Evaluates to 0 or errno. */
#define RUN(NAME, TYPE, OUT, ...)                                   \
    command(channel, RDMA_USER_CM_CMD_##NAME,                       \
            &(struct rdma_ucm_##TYPE) { __VA_ARGS__ },              \
            sizeof(struct rdma_ucm_##TYPE), OUT)

static int channel;             /* Each test has a new one. */

static void
set_up(void)
{
    channel = open_channel();
}

static void
tear_down(void)
{
    CU_ASSERT_EQUAL(close(channel), 0);
}

static struct sockaddr_in6
address(const char *ip, uint16_t port)
{
    struct sockaddr_in in = { .sin_family = AF_INET, .sin_port = htons(port) };
    struct sockaddr_in6 in6 = { .sin6_family = AF_INET6,
                                .sin6_port = htons(port) };

    if (inet_pton(AF_INET, ip, &in.sin_addr) == 1) {
        memcpy(&in6, &in, sizeof in);
    } else {
        CU_ASSERT_EQUAL(inet_pton(AF_INET6, ip, &in6.sin6_addr), 1);
    }
    return in6;
}

static uint32_t
new_id(uint8_t qp_type)
{
    struct rdma_ucm_create_id_resp resp = { 0 };

    CU_ASSERT_EQUAL(RUN(CREATE_ID, create_id, sizeof resp, .uid = 1,
                        .ps = RDMA_PS_IB, .qp_type = qp_type,
                        .response = (uintptr_t) &resp), 0);
    return resp.id;
}

static int
resolve(uint32_t id, const char *ip)
{
    return RUN(RESOLVE_IP, resolve_ip, 0, .id = id,
               .dst_addr = address(ip, 7000));
}

static int
bind_to(uint32_t id, const char *ip, uint16_t port)
{
    return RUN(BIND_IP, bind_ip, 0, .id = id, .addr = address(ip, port));
}

static int
set_option(uint32_t id, uint32_t name, const void *value, uint32_t size)
{
    return RUN(SET_OPTION, set_option, 0, .id = id, .level = RDMA_OPTION_ID,
               .optname = name, .optval = (uintptr_t) value, .optlen = size);
}

/* Resolves the address and the route of 'id', and returns 'id'. */
static uint32_t
route(uint32_t id)
{
    CU_ASSERT_EQUAL(resolve(id, "fe80::2"), 0);
    take_event(channel, ADDR_RESOLVED);
    resolve_route(channel, id);
    return id;
}

static int
connect_id(uint32_t id, uint8_t size)
{
    return RUN(CONNECT, connect, 0, .id = id,
               .conn_param = { .valid = 1, .private_data_len = size });
}

static int
accept_id(uint32_t id, uint8_t size)
{
    return RUN(ACCEPT, accept, 0, .id = id, .uid = 2,
               .conn_param = { .valid = 1, .private_data_len = size });
}

static int
disconnect_id(uint32_t id)
{
    return RUN(DISCONNECT, disconnect, 0, .id = id);
}

static void
say(enum cm_msg_kind kind, uint32_t id)
{
    struct port_msg_cm in = make_msg(kind, id);

    fake_cm_say(fake_cm.device, &in);
}

/* Makes a listener for 'qp_type' and sends it 'req' from the other end. */
static uint32_t
send_request(uint8_t qp_type, struct cm_msg req)
{
    struct port_msg_cm in = make_msg(CM_MSG_REQ, 0);
    static uint32_t psn;
    uint32_t listener = new_id(qp_type);

    CU_ASSERT_EQUAL(bind_to(listener, "::", 7000), 0);
    CU_ASSERT_EQUAL(RUN(LISTEN, listen, 0, .id = listener), 0);
    req.version = CM_MSG_VERSION;
    req.kind = CM_MSG_REQ;
    req.from = htonl(PEER_NUMBER);
    req.psn = htonl(++psn);
    in.service = RDMA_PS_IB << 16 | 7000;
    memcpy(in.data, &req, sizeof req);
    fake_cm_say(fake_cm.device, &in);
    return listener;
}

/* Returns the CONNECT_REQUEST that 'req' causes. */
static struct rdma_ucm_event_resp
request(struct cm_msg req)
{
    uint32_t listener = send_request(req.qp_type, req);
    struct rdma_ucm_event_resp event = take_event(channel, CONNECT_REQUEST);

    destroy_id(channel, listener);
    return event;
}

static uint32_t
requested_id(uint8_t qp_type)
{
    return request((struct cm_msg) { .qp_type = qp_type }).id;
}

static struct ib_uverbs_qp_attr
qp_attr(uint32_t id, enum ibv_qp_state state)
{
    struct ib_uverbs_qp_attr attr = { 0 };

    CU_ASSERT_EQUAL(RUN(INIT_QP_ATTR, init_qp_attr, sizeof attr, .id = id,
                        .qp_state = state, .response = (uintptr_t) &attr), 0);
    return attr;
}

static void
test_cm_retries_and_timers(void)
{
    uint32_t id = route(new_id(IBV_QPT_RC));

    CU_ASSERT_EQUAL(RUN(CONNECT, connect, 0, .id = id,
                        .conn_param = { .valid = 1, .retry_count = 8,
                                        .rnr_retry_count = 10 }), 0);
    struct cm_msg req = last_said();
    CU_ASSERT_EQUAL(req.retry_count, 7);
    CU_ASSERT_EQUAL(req.rnr_retry_count, 7);
    say(CM_MSG_REP, id);
    take_event(channel, CONNECT_RESPONSE);
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTR).min_rnr_timer, 0);
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).retry_cnt, 7);
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).timeout, 19);

    /* The released library clamps nothing and names no timeout. */
    id = request((struct cm_msg) { .qp_type = IBV_QPT_RC, .retry_count = 8,
                                   .rnr_retry_count = 10 }).id;
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).retry_cnt, 7);
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).rnr_retry, 7);
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).timeout, 19);
}

static void
test_cm_ack_timeout(void)
{
    /* What the active end chooses, and what the passive end gets. */
    static const uint8_t cases[][2] = {
        { 0, 19 }, { 8, 15 }, { 14, 16 }, { 16, 17 }, { 17, 17 }, { 31, 31 },
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint32_t id = new_id(IBV_QPT_RC);
        uint8_t own = 3;

        CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_ACK_TIMEOUT, cases[i],
                                   1), 0);
        CU_ASSERT_EQUAL(connect_id(route(id), 0), 0);
        struct cm_msg req = last_said();
        say(CM_MSG_REP, id);
        take_event(channel, CONNECT_RESPONSE);
        CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).timeout, cases[i][0]);

        id = request(req).id;
        CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).timeout, cases[i][1]);
        CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_ACK_TIMEOUT, &own, 1),
                        0);
        CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).timeout, own);
    }
}

static void
test_cm_qp_attributes(void)
{
    uint32_t id = route(new_id(IBV_QPT_RC));

    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_INIT).qp_access_flags, 0);
    id = requested_id(IBV_QPT_RC);
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_INIT).qp_access_flags,
                    IBV_ACCESS_REMOTE_WRITE);
    id = request((struct cm_msg) { .qp_type = IBV_QPT_RC,
                                   .initiator_depth = 1 }).id;
    CU_ASSERT(qp_attr(id, IBV_QPS_INIT).qp_access_flags
              & IBV_ACCESS_REMOTE_READ);

    id = requested_id(IBV_QPT_UC);
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTR).qp_attr_mask,
                    IBV_QP_STATE | IBV_QP_AV | IBV_QP_PATH_MTU
                    | IBV_QP_DEST_QPN | IBV_QP_RQ_PSN);
    CU_ASSERT_EQUAL(qp_attr(id, IBV_QPS_RTS).qp_attr_mask,
                    IBV_QP_STATE | IBV_QP_SQ_PSN);
}

static void
test_cm_private_data_limits(void)
{
    static const struct {
        uint8_t qp_type, req, rep, rej;
    } cases[] = {
        { IBV_QPT_RC, 56, 196, 148 },
        { IBV_QPT_UC, 56, 196, 148 },
        { IBV_QPT_UD, 180, 136, 136 },
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint8_t type = cases[i].qp_type;
        uint32_t id = route(new_id(type));

        CU_ASSERT_EQUAL(connect_id(id, cases[i].req + 1), EINVAL);
        CU_ASSERT_EQUAL(connect_id(id, cases[i].req), 0);
        say(CM_MSG_REJ, id);
        if (type == IBV_QPT_UD) {
            CU_ASSERT_EQUAL(take_event(channel, UNREACHABLE)
                            .param.ud.private_data_len, cases[i].rej);
        } else {
            CU_ASSERT_EQUAL(take_event(channel, REJECTED)
                            .param.conn.private_data_len, cases[i].rej);
        }

        CU_ASSERT_EQUAL(accept_id(requested_id(type), cases[i].rep), 0);
        CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REP);
        CU_ASSERT_EQUAL(accept_id(requested_id(type), cases[i].rep + 1),
                        EINVAL);
        CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REJ);

        id = requested_id(type);
        CU_ASSERT_EQUAL(RUN(REJECT, reject, 0, .id = id,
                            .private_data_len = cases[i].rej + 1), EINVAL);
        CU_ASSERT_EQUAL(RUN(REJECT, reject, 0, .id = id, .reason = 8), EINVAL);
        CU_ASSERT_EQUAL(RUN(REJECT, reject, 0, .id = id,
                            .private_data_len = cases[i].rej), 0);
    }
}

static void
test_cm_reject_reasons(void)
{
    struct cm_msg req = { .qp_type = IBV_QPT_UC, .private_size = 1,
                          .private_data = "x" };

    destroy_id(channel, send_request(IBV_QPT_RC, req));
    CU_ASSERT_EQUAL(last_said().reason, 28);

    uint32_t id = route(new_id(IBV_QPT_RC));
    CU_ASSERT_EQUAL(connect_id(id, 0), 0);
    say(CM_MSG_KEEP, id);
    destroy_id(channel, id);
    CU_ASSERT_EQUAL(last_said().reason, 4);

    id = request(req).id;
    CU_ASSERT_EQUAL(accept_id(id, 0), 0);
    destroy_id(channel, id);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REJ);

    /* The data of the request does not come back as that of a rejection. */
    id = request(req).id;
    CU_ASSERT_EQUAL(accept_id(id, 0), 0);
    struct port_msg_cm gone = make_msg(CM_MSG_KEEP, id);
    gone.hdr.flags = PORT_CM_GONE;
    fake_cm_say(fake_cm.device, &gone);
    CU_ASSERT_EQUAL(take_event(channel, REJECTED).param.conn.private_data[0],
                    0);

    /* A listener without a type takes any. */
    send_request(0, req);
    take_event(channel, CONNECT_REQUEST);
}

static void
test_cm_order_of_steps(void)
{
    uint32_t id = new_id(IBV_QPT_RC);

    CU_ASSERT_EQUAL(disconnect_id(id), EINVAL);
    CU_ASSERT_EQUAL(bind_to(id, "10.0.0.1", 0), 0);
    CU_ASSERT_EQUAL(RUN(RESOLVE_ROUTE, resolve_route, 0, .id = id,
                        .timeout_ms = 1), EINVAL);
    CU_ASSERT_EQUAL(resolve(id, "fe80::2"), EINVAL);
    CU_ASSERT_EQUAL(resolve(id, "10.0.0.2"), 0);
    take_event(channel, ADDR_RESOLVED);
    CU_ASSERT_EQUAL(resolve(id, "10.0.0.2"), EINVAL);
    CU_ASSERT_EQUAL(RUN(LISTEN, listen, 0, .id = id), EINVAL);
    CU_ASSERT_EQUAL(connect_id(id, 0), EINVAL);
    CU_ASSERT_EQUAL(RUN(RESOLVE_ROUTE, resolve_route, 0, .id = id), EINVAL);
    resolve_route(channel, id);
    CU_ASSERT_EQUAL(RUN(RESOLVE_ROUTE, resolve_route, 0, .id = id,
                        .timeout_ms = 1), EINVAL);
    CU_ASSERT_EQUAL(connect_id(id, 0), 0);
    CU_ASSERT_EQUAL(disconnect_id(id), 0);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REQ);

    id = new_id(IBV_QPT_RC);
    CU_ASSERT_EQUAL(resolve(id, "127.0.0.1"), 0);
    take_event(channel, ADDR_RESOLVED);
    struct sockaddr_in6 src = query_route(channel, id).src_addr;
    struct sockaddr_in6 loopback = address("127.0.0.1", ntohs(src.sin6_port));
    CU_ASSERT_EQUAL(memcmp(&src, &loopback, sizeof src), 0);
    CU_ASSERT(ntohs(src.sin6_port) >= 32768 && ntohs(src.sin6_port) <= 60999);
}

static void
test_cm_notify_and_timewait(void)
{
    uint32_t id = requested_id(IBV_QPT_RC);
    struct rdma_ucm_notify notify = { .id = id, .event = IBV_EVENT_COMM_EST };

    CU_ASSERT_EQUAL(RUN(NOTIFY, notify, 0, id, notify.event), EINVAL);
    CU_ASSERT_EQUAL(accept_id(id, 0), 0);
    CU_ASSERT_EQUAL(RUN(NOTIFY, notify, 0, id, IBV_EVENT_CQ_ERR), EINVAL);
    CU_ASSERT_EQUAL(RUN(NOTIFY, notify, 0, id, notify.event), 0);
    take_event(channel, ESTABLISHED);
    CU_ASSERT_EQUAL(RUN(NOTIFY, notify, 0, id, notify.event), EISCONN);

    say(CM_MSG_DREQ, id);
    take_event(channel, DISCONNECTED);
    for (int i = 0; i < 3; i++) {
        CU_ASSERT(fake_cm_look());
    }
    CU_ASSERT_EQUAL(disconnect_id(id), 0);
    CU_ASSERT(fake_cm_look());
    assert_no_event(channel);
    fake_cm_look();
    take_event(channel, TIMEWAIT_EXIT);
    CU_ASSERT(!fake_cm_look());
    assert_no_event(channel);

    /* A disconnect before the RTU waits for it. */
    id = requested_id(IBV_QPT_RC);
    CU_ASSERT_EQUAL(accept_id(id, 0), 0);
    CU_ASSERT_EQUAL(disconnect_id(id), 0);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REP);
    say(CM_MSG_RTU, id);
    take_event(channel, ESTABLISHED);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_DREQ);
}

static void
test_cm_options(void)
{
    const int on = 1, off = 0;
    uint32_t id = new_id(IBV_QPT_UD);

    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_TOS, &on, 4), EINVAL);
    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_TOS, NULL, 1), EFAULT);
    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_AFONLY, &on, 1), EINVAL);
    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_ACK_TIMEOUT, &on, 1),
                    EINVAL);
    CU_ASSERT_EQUAL(set_option(id, 4, &on, 4), ENOSYS);
    CU_ASSERT_EQUAL(bind_to(id, "::", 0), 0);
    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_REUSEADDR, &on, 4), 0);
    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_REUSEADDR, &off, 4), EINVAL);
    CU_ASSERT_EQUAL(RUN(LISTEN, listen, 0, .id = id), 0);
    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_REUSEADDR, &on, 4), EINVAL);
    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_AFONLY, &on, 4), EINVAL);
}

/* A path that is read from one id is the route of another. */
static void
test_cm_queries(void)
{
    struct { uint32_t n, reserved; struct ibv_path_data data; } path = { 0 };
    struct rdma_ucm_query_addr_resp addr = { 0 };
    uint32_t id = new_id(IBV_QPT_RC);
    const uint8_t tos = 0x68;

    CU_ASSERT_EQUAL(set_option(id, RDMA_OPTION_ID_TOS, &tos, 1), 0);
    route(id);
    CU_ASSERT_EQUAL(RUN(QUERY, query, sizeof addr, (uintptr_t) &addr, id,
                        RDMA_USER_CM_QUERY_ADDR), 0);
    CU_ASSERT_EQUAL(addr.dst_size, sizeof(struct sockaddr_in6));
    CU_ASSERT_EQUAL(addr.port_num, 1);
    CU_ASSERT_EQUAL(RUN(QUERY, query, sizeof addr, (uintptr_t) &addr, id,
                        RDMA_USER_CM_QUERY_GID), 0);
    CU_ASSERT_EQUAL(addr.dst_addr.ss_family, AF_IB);
    CU_ASSERT_EQUAL(addr.dst_size, 48);
    CU_ASSERT_EQUAL(RUN(QUERY, query, sizeof path, (uintptr_t) &path, id,
                        RDMA_USER_CM_QUERY_PATH), 0);
    CU_ASSERT_EQUAL(path.n, 1);
    CU_ASSERT_EQUAL(path.data.path.dgid.raw[15], 2);

    id = new_id(IBV_QPT_RC);
    CU_ASSERT_EQUAL(resolve(id, "fe80::2"), 0);
    take_event(channel, ADDR_RESOLVED);
    CU_ASSERT_EQUAL(RUN(SET_OPTION, set_option, 0, (uintptr_t) &path.data, id,
                        RDMA_OPTION_IB, RDMA_OPTION_IB_PATH, sizeof path.data),
                    0);
    take_event(channel, ROUTE_RESOLVED);
    CU_ASSERT_EQUAL(query_route(channel, id).ib_route[0].traffic_class, tos);
}

static void
test_cm_malformed_commands(void)
{
    struct rdma_ucm_create_id_resp resp;
    uint32_t id = new_id(IBV_QPT_RC);
    uint64_t response = (uintptr_t) &resp;

    CU_ASSERT_EQUAL(RUN(CREATE_ID, create_id, sizeof resp, .ps = 5,
                        .response = response), EINVAL);
    CU_ASSERT_EQUAL(RUN(CREATE_ID, create_id, sizeof resp - 1,
                        .ps = RDMA_PS_TCP, .response = response), ENOSPC);
    CU_ASSERT_EQUAL(RUN(DESTROY_ID, destroy_id, 4, .id = id), EFAULT);
    CU_ASSERT_EQUAL(RUN(BIND_IP, bind_ip, 0, .id = id), EINVAL);
    CU_ASSERT_EQUAL(RUN(BIND, bind, 0, .id = id, .addr_size = 20,
                        .addr = { .ss_family = AF_INET }), EINVAL);
    CU_ASSERT_EQUAL(disconnect_id(id + 1000), ENOENT);

    int other = open_channel();
    id = create_id(other, 1);
    CU_ASSERT_EQUAL(bind_to(id, "::", 0), EINVAL);
    CU_ASSERT_EQUAL(RUN(MIGRATE_ID, migrate_id, 4, response, id, channel),
                    EINVAL);
    CU_ASSERT_EQUAL(RUN(MIGRATE_ID, migrate_id, 4, response, id, other), 0);
    CU_ASSERT_EQUAL(bind_to(id, "::", 0), 0);
    CU_ASSERT_EQUAL(close(other), 0);
}

static void
test_cm_ece(void)
{
    uint32_t id = route(new_id(IBV_QPT_RC));

    CU_ASSERT_EQUAL(RUN(CONNECT, connect, 0, .id = id, .ece = { 0x15b3, 77 },
                        .conn_param = { .valid = 1 }), 0);
    struct rdma_ucm_event_resp event = request(last_said());
    CU_ASSERT_EQUAL(event.ece.vendor_id, 0x15b3);
    CU_ASSERT_EQUAL(event.ece.attr_mod, 77);
    CU_ASSERT_EQUAL(event.param.conn.private_data_len, 56);
}

static void
test_cm_write_event(void)
{
    struct { uint32_t id, reserved, event, status; uint64_t arg[38]; } cmd = {
        .id = new_id(IBV_QPT_RC), .event = ESTABLISHED, .status = 5,
        .arg = { UINT64_C(0x1122334455667788) },
    };

    CU_ASSERT_EQUAL(command(channel, WRITE_CM_EVENT, &cmd, sizeof cmd, 0),
                    EINVAL);
    cmd.event = USER;
    CU_ASSERT_EQUAL(command(channel, WRITE_CM_EVENT, &cmd, sizeof cmd, 0), 0);
    struct rdma_ucm_event_resp event = take_event(channel, USER);
    CU_ASSERT_EQUAL(event.status, 5);
    CU_ASSERT_EQUAL(memcmp(&event.param, cmd.arg, sizeof cmd.arg[0]), 0);
    CU_ASSERT_EQUAL(destroy_id(channel, cmd.id), 1);
}

static int
join(uint32_t id, const char *ip)
{
    struct rdma_ucm_create_id_resp resp;

    return RUN(JOIN_IP_MCAST, join_ip_mcast, sizeof resp, .id = id,
               .addr = address(ip, 0), .response = (uintptr_t) &resp);
}

static void
test_cm_join(void)
{
    uint32_t id = new_id(IBV_QPT_UD);

    CU_ASSERT_EQUAL(join(id, "239.1.1.1"), EINVAL);
    CU_ASSERT_EQUAL(bind_to(id, "10.0.0.1", 0), 0);
    CU_ASSERT_EQUAL(join(id, "0.0.0.0"), EINVAL);
    CU_ASSERT_EQUAL(join(id, "239.1.1.1"), 0);
    take_event(channel, MULTICAST_JOIN);
    CU_ASSERT_EQUAL(join(route(new_id(IBV_QPT_UD)), "ff0e::1"), EINVAL);
}

static void
test_cm_wrong_requests(void)
{
    static const uint8_t types[][2] = {
        { IBV_QPT_RC, IBV_QPT_UC }, { 0, IBV_QPT_RC - 1 },
        { 0, IBV_QPT_UD + 1 },
    };

    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        const struct cm_msg req = { .qp_type = types[i][1] };
        uint32_t listener = send_request(types[i][0], req);

        assert_no_event(channel);
        CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REJ);
        destroy_id(channel, listener);
    }

    /* Private data that reaches the place of the ECE is no ECE. */
    CU_ASSERT(!request((struct cm_msg) {
        .qp_type = IBV_QPT_RC, .private_size = CM_MSG_MAX_PRIVATE,
        .private_data[CM_MSG_ECE_OFS] = 1 }).ece.vendor_id);
}

void
test_add_cm_kernel(void)
{
    CU_pSuite suite = CU_add_suite_with_setup_and_teardown(
        "frontend-cm-kernel", NULL, NULL, set_up, tear_down);

    CU_ADD_TEST(suite, test_cm_retries_and_timers);
    CU_ADD_TEST(suite, test_cm_ack_timeout);
    CU_ADD_TEST(suite, test_cm_qp_attributes);
    CU_ADD_TEST(suite, test_cm_private_data_limits);
    CU_ADD_TEST(suite, test_cm_reject_reasons);
    CU_ADD_TEST(suite, test_cm_order_of_steps);
    CU_ADD_TEST(suite, test_cm_notify_and_timewait);
    CU_ADD_TEST(suite, test_cm_options);
    CU_ADD_TEST(suite, test_cm_queries);
    CU_ADD_TEST(suite, test_cm_malformed_commands);
    CU_ADD_TEST(suite, test_cm_ece);
    CU_ADD_TEST(suite, test_cm_wrong_requests);
    CU_ADD_TEST(suite, test_cm_write_event);
    CU_ADD_TEST(suite, test_cm_join);
}
