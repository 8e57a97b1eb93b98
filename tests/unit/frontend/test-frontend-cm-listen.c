/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* rdma_cm: who may have which port number, and who gets a request. */

#include "test-frontend-cm.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <CUnit/CUnit.h>

#define PORT 7000               /* That of SERVICE. */
#define N_DRAWN 16384           /* Numbers for who asks for none. */

static void
set_option(int fd, uint32_t id, uint32_t option)
{
    int on = 1;
    struct rdma_ucm_set_option cmd = { .id = id, .level = RDMA_OPTION_ID,
                                       .optname = option, .optlen = sizeof on,
                                       .optval = (uintptr_t) &on };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_SET_OPTION, &cmd, sizeof cmd,
                            0), 0);
}

/* Binds 'id' to 'ip' and 'port'.  Returns 0 or errno. */
static int
bind_to(int fd, uint32_t id, const char *ip, uint16_t port)
{
    struct rdma_ucm_bind cmd = { .id = id };
    struct sockaddr_in in = { .sin_family = AF_INET, .sin_port = htons(port) };
    struct sockaddr_in6 in6 = { .sin6_family = AF_INET6,
                                .sin6_port = htons(port) };

    if (inet_pton(AF_INET, ip, &in.sin_addr) == 1) {
        cmd.addr_size = sizeof in;
        memcpy(&cmd.addr, &in, sizeof in);
    } else {
        CU_ASSERT_EQUAL(inet_pton(AF_INET6, ip, &in6.sin6_addr), 1);
        cmd.addr_size = sizeof in6;
        memcpy(&cmd.addr, &in6, sizeof in6);
    }
    return command(fd, RDMA_USER_CM_CMD_BIND, &cmd, sizeof cmd, 0);
}

/* Returns 0 or errno. */
static int
listen_by(int fd, uint32_t id, uint32_t backlog)
{
    struct rdma_ucm_listen cmd = { .id = id, .backlog = backlog };

    return command(fd, RDMA_USER_CM_CMD_LISTEN, &cmd, sizeof cmd, 0);
}

/* Somebody at 'from' asks for SERVICE at 'ip', IPv4 as "::ffff:1.2.3.4". */
static void
ask_from(const char *from, const char *ip)
{
    static uint32_t psn;
    struct port_msg_cm in = make_msg(CM_MSG_REQ, 0);
    struct cm_msg msg;

    memcpy(&msg, in.data, sizeof msg);
    msg.psn = htonl(++psn);
    memcpy(in.data, &msg, sizeof msg);
    in.service = SERVICE;
    CU_ASSERT_EQUAL(inet_pton(AF_INET6, ip, in.own_gid), 1);
    CU_ASSERT_EQUAL(inet_pton(AF_INET6, from, in.peer_gid), 1);
    fake_cm_say(fake_cm.device, &in);
}

static void
ask(const char *ip)
{
    ask_from("fe80::2", ip);
}

/* Listeners at different addresses have one port number, as the kernel allows
 * it, and each gets its requests. */
static void
test_cm_one_number(void)
{
    static const struct {
        const char *ips[2];
        bool afonly;
        int error;
    } cases[] = {
        { { "0.0.0.0", "::" }, true, 0 },
        { { "0.0.0.0", "::" }, false, EADDRNOTAVAIL },
        { { "10.0.0.1", "fe80::1" }, false, 0 },
        { { "10.0.0.1", "::" }, true, 0 },
        { { "10.0.0.1", "0.0.0.0" }, true, EADDRNOTAVAIL },
        { { "10.0.0.1", "10.0.0.1" }, true, EADDRINUSE },
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int fd = open_channel();
        uint32_t ids[2] = { create_id(fd, 1), create_id(fd, 2) };

        for (int j = 0; j < 2; j++) {
            if (cases[i].afonly) {
                set_option(fd, ids[j], RDMA_OPTION_ID_AFONLY);
            }
            int error = j ? cases[i].error : 0;
            CU_ASSERT_EQUAL(bind_to(fd, ids[j], cases[i].ips[j], PORT), error);
            CU_ASSERT_EQUAL(error ? 0 : listen_by(fd, ids[j], 0), 0);
        }
        if (!cases[i].error) {
            ask("fe80::1");
            CU_ASSERT_EQUAL(take_event(fd, CONNECT_REQUEST).uid, 2);
            ask("::ffff:10.0.0.1");
            CU_ASSERT_EQUAL(take_event(fd, CONNECT_REQUEST).uid, 1);
            destroy_id(fd, ids[0]);
            ask("fe80::1");             /* It is still there... */
            CU_ASSERT_EQUAL(take_event(fd, CONNECT_REQUEST).uid, 2);
            ask("::ffff:10.0.0.1");     /* ...but not for these. */
            CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REJ);
        }
        CU_ASSERT(fake_cm.n_services > 0);
        CU_ASSERT_EQUAL(close(fd), 0);
        CU_ASSERT_EQUAL(fake_cm.n_services, 0);
    }
}

/* Who asks for 127.0.0.1 finds who listens there, or anywhere, which is the
 * same: no port has that address. */
static void
test_cm_loopback(void)
{
    static const char *const ips[] = { "0.0.0.0", "127.0.0.1", "::1" };

    for (size_t i = 0; i < sizeof ips / sizeof ips[0]; i++) {
        int fd = open_channel();
        uint32_t id = create_id(fd, 1);

        CU_ASSERT_EQUAL(bind_to(fd, id, ips[i], PORT), 0);
        CU_ASSERT_EQUAL(query_route(fd, id).port_num, 0);
        CU_ASSERT_EQUAL(listen_by(fd, id, 0), 0);
        ask_from("fe80::1", "fe80::1");
        take_event(fd, CONNECT_REQUEST);
        ask("::ffff:10.0.0.1");
        take_event(fd, CONNECT_REQUEST);
        CU_ASSERT_EQUAL(close(fd), 0);
    }
}

/* Returns the port number of 'id'. */
static uint16_t
get_number(int fd, uint32_t id)
{
    return ntohs(query_route(fd, id).src_addr.sin6_port);
}

/* Another process listens at the number that we chose: we choose again; but
 * not where the program did, nor for ever. */
static void
test_cm_draws_again(void)
{
    int fd = open_channel();
    uint32_t id = create_id(fd, 1);

    fake_cm.n_refused = 3;
    CU_ASSERT_EQUAL(bind_to(fd, id, "0.0.0.0", 0), 0);
    CU_ASSERT_EQUAL(fake_cm.n_refused, 0);
    uint16_t number = get_number(fd, id);       /* It stays. */
    CU_ASSERT_EQUAL(fake_cm.n_services, 2);
    CU_ASSERT_EQUAL(fake_cm.services[1].number, RDMA_PS_TCP << 16 | number);
    CU_ASSERT_FALSE(fake_cm.services[1].listens);
    CU_ASSERT_EQUAL(listen_by(fd, id, 0), 0);
    CU_ASSERT_TRUE(fake_cm.services[1].listens);
    CU_ASSERT_EQUAL(get_number(fd, id), number);
    CU_ASSERT_EQUAL(fake_cm.n_services, 2);

    id = create_id(fd, 2);
    fake_cm.n_refused = 3;
    CU_ASSERT_EQUAL(listen_by(fd, id, 0), 0);
    CU_ASSERT_EQUAL(fake_cm.n_refused, 0);
    id = create_id(fd, 3);
    fake_cm.n_refused = 1;
    CU_ASSERT_EQUAL(bind_to(fd, id, "0.0.0.0", PORT), EADDRINUSE);
    fake_cm.n_refused = 1000000;
    CU_ASSERT_EQUAL(bind_to(fd, id, "0.0.0.0", 0), EADDRINUSE);
    fake_cm.n_refused = 0;
    CU_ASSERT_EQUAL(close(fd), 0);
    CU_ASSERT_EQUAL(fake_cm.n_services, 0);
}

/* With a full backlog nothing is answered: who asks comes again. */
static void
test_cm_backlog(void)
{
    int fd = open_channel();
    uint32_t id = create_id(fd, 1);

    CU_ASSERT_EQUAL(bind_to(fd, id, "::", PORT), 0);
    CU_ASSERT_EQUAL(listen_by(fd, id, 1), 0);
    ask("fe80::1");
    fake_cm.n_said = 0;
    ask("fe80::1");
    CU_ASSERT_EQUAL(fake_cm.n_said, 0);
    take_event(fd, CONNECT_REQUEST);
    ask("fe80::1");
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_KEEP);
    take_event(fd, CONNECT_REQUEST);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* Who waits by epoll's edges, and reads one event each time, gets all. */
static void
test_cm_edges(void)
{
    struct epoll_event event = { .events = EPOLLIN | EPOLLET };
    int fd = open_channel();
    int epoll_fd = epoll_create1(0);
    uint32_t id = create_id(fd, 1);

    CU_ASSERT_EQUAL(epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event), 0);
    CU_ASSERT_EQUAL(bind_to(fd, id, "::", PORT), 0);
    CU_ASSERT_EQUAL(listen_by(fd, id, 0), 0);
    for (int i = 0; i < 3; i++) {
        ask("fe80::1");
    }
    for (int i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(epoll_wait(epoll_fd, &event, 1, 0), 1);
        take_event(fd, CONNECT_REQUEST);
    }
    CU_ASSERT_EQUAL(epoll_wait(epoll_fd, &event, 1, 0), 0);
    CU_ASSERT_EQUAL(close(epoll_fd), 0);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* With RDMA_OPTION_ID_REUSEADDR ids share an address, but a listener has it
 * alone. */
static void
test_cm_reuse(void)
{
    int fd = open_channel();
    uint32_t ids[3];

    for (int i = 0; i < 3; i++) {
        ids[i] = create_id(fd, i);
        set_option(fd, ids[i], RDMA_OPTION_ID_REUSEADDR);
    }
    CU_ASSERT_EQUAL(bind_to(fd, ids[0], "10.0.0.1", PORT), 0);
    CU_ASSERT_EQUAL(bind_to(fd, ids[1], "10.0.0.1", PORT), 0);
    CU_ASSERT_EQUAL(listen_by(fd, ids[0], 0), EADDRINUSE);
    destroy_id(fd, ids[1]);
    CU_ASSERT_EQUAL(listen_by(fd, ids[0], 0), 0);
    CU_ASSERT_EQUAL(bind_to(fd, ids[2], "10.0.0.1", PORT), EADDRINUSE);
    destroy_id(fd, ids[0]);
    CU_ASSERT_EQUAL(bind_to(fd, ids[2], "10.0.0.1", PORT), 0);
    CU_ASSERT_EQUAL(listen_by(fd, ids[2], 0), 0);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* Another process has the number that the program wants: binding tells.  Who
 * has it does not listen there yet. */
static void
test_cm_bind_elsewhere(void)
{
    int fd = open_channel();
    uint32_t id = create_id(fd, 1);

    fake_cm.n_refused = 1;
    CU_ASSERT_EQUAL(bind_to(fd, id, "0.0.0.0", PORT), EADDRINUSE);
    CU_ASSERT_EQUAL(bind_to(fd, id, "0.0.0.0", PORT), 0);
    CU_ASSERT_EQUAL(fake_cm.n_services, 2);
    ask("::ffff:10.0.0.1");
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REJ);
    CU_ASSERT_EQUAL(listen_by(fd, id, 0), 0);
    ask("::ffff:10.0.0.1");
    take_event(fd, CONNECT_REQUEST);

    /* Another id is bound there, too, and does not end that. */
    id = create_id(fd, 2);
    set_option(fd, id, RDMA_OPTION_ID_AFONLY);
    CU_ASSERT_EQUAL(bind_to(fd, id, "::1", PORT), 0);
    CU_ASSERT_EQUAL(fake_cm.n_services, 2);
    CU_ASSERT_EQUAL(close(fd), 0);
    CU_ASSERT_EQUAL(fake_cm.n_services, 0);
}

/* Resolves fe80::2 for 'id', which gets a port number, and connects. */
static void
connect_by(int fd, uint32_t id)
{
    struct rdma_ucm_resolve_ip resolve = {
        .id = id, .dst_addr = { .sin6_family = AF_INET6 } };
    struct rdma_ucm_connect connect = { .id = id,
                                        .conn_param = { .valid = 1 } };

    inet_pton(AF_INET6, "fe80::2", &resolve.dst_addr.sin6_addr);
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_RESOLVE_IP, &resolve,
                            sizeof resolve, 0), 0);
    take_event(fd, ADDR_RESOLVED);
    resolve_route(fd, id);
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_CONNECT, &connect,
                            sizeof connect, 0), 0);
}

/* A connection has its number until it is destroyed; but if there is no other
 * any more, two have one. */
static void
test_cm_keeps_number(void)
{
    static bool seen[65536];
    int fd = open_channel();
    uint32_t id = 0;

    for (int i = 0; i < N_DRAWN; i++) {
        id = create_id(fd, i);
        connect_by(fd, id);
        CU_ASSERT(!seen[get_number(fd, id)]);
        seen[get_number(fd, id)] = true;
    }
    uint32_t other = create_id(fd, 1);
    CU_ASSERT_EQUAL(bind_to(fd, other, "fe80::1", get_number(fd, id)),
                    EADDRINUSE);
    connect_by(fd, other);
    CU_ASSERT(seen[get_number(fd, other)]);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* Returns the traffic class of a QP for 'id'. */
static uint8_t
get_class(int fd, uint32_t id)
{
    struct ib_uverbs_qp_attr attr = { 0 };
    struct rdma_ucm_init_qp_attr init = { .id = id,
                                          .qp_state = IBV_QPS_RTR,
                                          .response = (uintptr_t) &attr };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_INIT_QP_ATTR, &init,
                            sizeof init, sizeof attr), 0);
    return attr.ah_attr.grh.traffic_class;
}

/* Both ends send with the type of service that the one who connects wants. */
static void
test_cm_type_of_service(void)
{
    const uint8_t tos = 0x68;
    int fd = open_channel();
    uint32_t id = create_id(fd, 1);
    struct rdma_ucm_set_option cmd = { .id = id, .level = RDMA_OPTION_ID,
                                       .optname = RDMA_OPTION_ID_TOS,
                                       .optlen = sizeof tos,
                                       .optval = (uintptr_t) &tos };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_SET_OPTION, &cmd, sizeof cmd,
                            0), 0);
    connect_by(fd, id);
    struct cm_msg req = last_said();
    CU_ASSERT_EQUAL(req.traffic_class, tos);
    struct port_msg_cm in = make_msg(CM_MSG_REP, id);
    fake_cm_say(fake_cm.device, &in);
    take_event(fd, CONNECT_RESPONSE);
    CU_ASSERT_EQUAL(get_class(fd, id), tos);

    id = create_id(fd, 2);
    CU_ASSERT_EQUAL(bind_to(fd, id, "fe80::1", PORT), 0);
    CU_ASSERT_EQUAL(listen_by(fd, id, 1), 0);
    in = make_msg(CM_MSG_REQ, 0);
    in.service = SERVICE;
    memcpy(in.data, &req, sizeof req);
    fake_cm_say(fake_cm.device, &in);
    CU_ASSERT_EQUAL(get_class(fd, take_event(fd, CONNECT_REQUEST).id), tos);
    CU_ASSERT_EQUAL(close(fd), 0);
}

void
test_add_cm_listen(void)
{
    CU_pSuite suite = CU_add_suite("frontend-cm-listen", NULL, NULL);

    CU_add_test(suite, "test_cm_one_number", test_cm_one_number);
    CU_add_test(suite, "test_cm_loopback", test_cm_loopback);
    CU_add_test(suite, "test_cm_draws_again", test_cm_draws_again);
    CU_add_test(suite, "test_cm_backlog", test_cm_backlog);
    CU_add_test(suite, "test_cm_edges", test_cm_edges);
    CU_add_test(suite, "test_cm_reuse", test_cm_reuse);
    CU_add_test(suite, "test_cm_bind_elsewhere", test_cm_bind_elsewhere);
    CU_add_test(suite, "test_cm_keeps_number", test_cm_keeps_number);
    CU_add_test(suite, "test_cm_type_of_service", test_cm_type_of_service);
}
