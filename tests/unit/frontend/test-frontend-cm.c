/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* rdma_cm, as librdmacm speaks to the kernel; the other end is played here. */

#include "test-frontend-cm.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CUnit/CUnit.h>

/* Writes 'cmd', of 'size' bytes, with room for 'out'.  Returns 0 or errno. */
int
command(int fd, uint32_t number, const void *cmd, size_t size, size_t out)
{
    struct {
        struct rdma_ucm_cmd_hdr hdr;
        uint8_t bytes[512];
    } packet = { { number, size, out }, { 0 } };

    memcpy(packet.bytes, cmd, size);
    ssize_t n = write(fd, &packet, sizeof packet.hdr + size);
    CU_ASSERT(n < 0 || n == (ssize_t) (sizeof packet.hdr + size));
    return n < 0 ? errno : 0;
}

uint32_t
create_id(int fd, uint64_t uid)
{
    struct rdma_ucm_create_id_resp resp = { 0 };
    struct rdma_ucm_create_id cmd = { .uid = uid, .ps = RDMA_PS_TCP,
                                      .qp_type = IBV_QPT_RC,
                                      .response = (uintptr_t) &resp };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_CREATE_ID, &cmd, sizeof cmd,
                            sizeof resp), 0);
    CU_ASSERT(resp.id != 0);
    return resp.id;
}

/* Returns how many events of 'id' were read. */
uint32_t
destroy_id(int fd, uint32_t id)
{
    struct rdma_ucm_destroy_id_resp resp = { .events_reported = 99 };
    struct rdma_ucm_destroy_id cmd = { .id = id,
                                       .response = (uintptr_t) &resp };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_DESTROY_ID, &cmd, sizeof cmd,
                            sizeof resp), 0);
    return resp.events_reported;
}

/* Returns the next event, which has to be there, and of type 'event'. */
struct rdma_ucm_event_resp
take_event(int fd, uint32_t event)
{
    struct pollfd pfd = { .fd = fd, .events = POLLIN };
    struct rdma_ucm_event_resp resp = { 0 };
    struct rdma_ucm_get_event cmd = { .response = (uintptr_t) &resp };

    CU_ASSERT_EQUAL(poll(&pfd, 1, 0), 1);
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_GET_EVENT, &cmd, sizeof cmd,
                            sizeof resp), 0);
    CU_ASSERT_EQUAL(resp.event, event);
    return resp;
}

struct rdma_ucm_query_route_resp
query_route(int fd, uint32_t id)
{
    struct rdma_ucm_query_route_resp resp = { 0 };
    struct rdma_ucm_query cmd = { .id = id, .response = (uintptr_t) &resp };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_QUERY_ROUTE, &cmd, sizeof cmd,
                            sizeof resp), 0);
    return resp;
}

/* Checks that the non-blocking channel 'fd' has no event. */
void
assert_no_event(int fd)
{
    struct rdma_ucm_event_resp resp;
    struct rdma_ucm_get_event cmd = { .response = (uintptr_t) &resp };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_GET_EVENT, &cmd, sizeof cmd,
                            sizeof resp), EAGAIN);
}

/* As what was built for an old glibc calls fstat(). */
int __fxstat(int version, int fd, struct stat *);

/* Returns a non-blocking channel. */
int
open_channel(void)
{
    int fd = open("/dev/infiniband/rdma_cm", O_RDWR | O_CLOEXEC | O_NONBLOCK);
    struct stat st;

    CU_ASSERT_FATAL(fd >= 0);
    CU_ASSERT_EQUAL(fstat(fd, &st), 0);
    CU_ASSERT(S_ISCHR(st.st_mode));
    CU_ASSERT_EQUAL(__fxstat(0, fd, &st), 0);
    CU_ASSERT(S_ISCHR(st.st_mode));
    assert_no_event(fd);
    return fd;
}

/* Resolves the route of 'id', whose address is resolved. */
void
resolve_route(int fd, uint32_t id)
{
    struct rdma_ucm_resolve_route cmd = { .id = id, .timeout_ms = 1 };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_RESOLVE_ROUTE, &cmd,
                            sizeof cmd, 0), 0);
    take_event(fd, ROUTE_RESOLVED);
}

/* Returns a message of the other end's, for the id with 'number'. */
struct port_msg_cm
make_msg(enum cm_msg_kind kind, uint32_t number)
{
    struct cm_msg msg = { .version = CM_MSG_VERSION, .kind = kind,
                          .qp_type = IBV_QPT_RC, .from = htonl(PEER_NUMBER),
                          .to = htonl(number), .qpn = htonl(0x123),
                          .psn = htonl(0x456), .responder_resources = 3,
                          .initiator_depth = 5, .private_size = 2,
                          .private_data = "hi" };
    struct port_msg_cm in = { .own_gid = { 0xfe, 0x80, [15] = 1 },
                              .peer_gid = { 0xfe, 0x80, [15] = 2 },
                              .peer = "the other one",
                              .size = sizeof msg };

    memcpy(in.data, &msg, sizeof msg);
    return in;
}

static void
say(enum cm_msg_kind kind, uint32_t number)
{
    struct port_msg_cm in = make_msg(kind, number);
    fake_cm_say(fake_cm.device, &in);
}

struct cm_msg
last_said(void)
{
    struct cm_msg msg;

    memcpy(&msg, fake_cm.said.data, sizeof msg);
    return msg;
}

/* Binds 'id' to port number 7000 and listens. */
static void
listen_by(int fd, uint32_t id)
{
    struct rdma_ucm_bind_ip bind_ip = {
        .id = id, .addr = { .sin6_family = AF_INET6,
                            .sin6_port = htons(7000) } };
    struct rdma_ucm_listen listen = { .id = id, .backlog = 2 };

    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_BIND_IP, &bind_ip,
                            sizeof bind_ip, 0), 0);
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_LISTEN, &listen,
                            sizeof listen, 0), 0);
    CU_ASSERT_EQUAL(fake_cm.n_services, 2);     /* There are two ports. */
    CU_ASSERT_EQUAL(fake_cm.services[0].number, SERVICE);
}

static void
test_cm_passive(void)
{
    int fd = open_channel();
    uint32_t listener = create_id(fd, 1000);

    listen_by(fd, listener);
    struct port_msg_cm in = make_msg(CM_MSG_REQ, 0);
    in.service = SERVICE;
    fake_cm_say(fake_cm.device, &in);
    fake_cm_say(fake_cm.device, &in);   /* Said again: one is enough. */
    struct rdma_ucm_event_resp e = take_event(fd, CONNECT_REQUEST);
    CU_ASSERT_EQUAL(e.uid, 1000);
    CU_ASSERT_EQUAL(e.param.conn.qp_num, 0x123);
    CU_ASSERT_EQUAL(e.param.conn.responder_resources, 5);
    CU_ASSERT_EQUAL(e.param.conn.initiator_depth, 3);
    CU_ASSERT_EQUAL(e.param.conn.private_data_len, 56);
    CU_ASSERT_EQUAL(query_route(fd, e.id).num_paths, 1);
    CU_ASSERT_EQUAL(memcmp(e.param.conn.private_data, "hi", 2), 0);

    struct rdma_ucm_accept accept = { .id = e.id, .uid = 2000,
                                      .conn_param = { .qp_num = 9,
                                                      .valid = 1 } };
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_ACCEPT, &accept,
                            sizeof accept, 0), 0);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REP);
    CU_ASSERT_EQUAL(ntohl(last_said().to), PEER_NUMBER);
    CU_ASSERT_EQUAL(memcmp(fake_cm.said.peer_gid, in.peer_gid, 16), 0);
    say(CM_MSG_RTU, e.id);
    CU_ASSERT_EQUAL(take_event(fd, ESTABLISHED).uid, 2000);

    /* Not from another endpoint, nor from another port. */
    in = make_msg(CM_MSG_DREQ, e.id);
    in.peer[0]++;
    fake_cm_say(fake_cm.device, &in);
    in = make_msg(CM_MSG_DREQ, e.id);
    in.peer_gid[15]++;
    fake_cm_say(fake_cm.device, &in);
    say(CM_MSG_DREQ, e.id);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_DREP);
    take_event(fd, DISCONNECTED);
    CU_ASSERT_EQUAL(destroy_id(fd, e.id), 2);
    CU_ASSERT_EQUAL(destroy_id(fd, listener), 1);
    CU_ASSERT_EQUAL(fake_cm.n_services, 0);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* Resolves fe80::2 for 'id' and connects to it. */
static void
connect_by(int fd, uint32_t id)
{
    struct rdma_ucm_resolve_ip resolve = {
        .id = id, .dst_addr = { .sin6_family = AF_INET6,
                                .sin6_port = htons(7000) } };
    struct rdma_ucm_connect connect = { .id = id,
                                        .conn_param = { .valid = 1 } };

    inet_pton(AF_INET6, "fe80::2", &resolve.dst_addr.sin6_addr);
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_CONNECT, &connect,
                            sizeof connect, 0), EINVAL);
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_RESOLVE_IP, &resolve,
                            sizeof resolve, 0), 0);
    take_event(fd, ADDR_RESOLVED);
    CU_ASSERT_EQUAL(query_route(fd, id).num_paths, 0);
    CU_ASSERT_EQUAL(query_route(fd, id).ib_route[0].dgid[15], 2);
    resolve_route(fd, id);
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_CONNECT, &connect,
                            sizeof connect, 0), 0);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REQ);
    CU_ASSERT_EQUAL(fake_cm.said.service, SERVICE);
}

static void
test_cm_active(void)
{
    int fd = open_channel();
    uint32_t id = create_id(fd, 1);

    connect_by(fd, id);
    say(CM_MSG_REP, id);
    struct rdma_ucm_event_resp e = take_event(fd, CONNECT_RESPONSE);
    CU_ASSERT_EQUAL(e.param.conn.qp_num, 0x123);

    struct ib_uverbs_qp_attr attr;
    struct rdma_ucm_init_qp_attr init = { .id = id,
                                          .qp_state = IBV_QPS_RTR,
                                          .response = (uintptr_t) &attr };
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_INIT_QP_ATTR, &init,
                            sizeof init, sizeof attr), 0);
    CU_ASSERT_EQUAL(attr.dest_qp_num, 0x123);
    CU_ASSERT_EQUAL(attr.rq_psn, 0x456);
    CU_ASSERT_EQUAL(attr.ah_attr.grh.dgid[15], 2);
    struct rdma_ucm_accept accept = { .id = id };
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_ACCEPT, &accept,
                            sizeof accept, 0), 0);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_RTU);

    /* The other process ends. */
    struct port_msg_cm gone = make_msg(CM_MSG_KEEP, id);
    gone.hdr.flags = PORT_CM_GONE;
    fake_cm_say(fake_cm.device, &gone);
    take_event(fd, DISCONNECTED);
    CU_ASSERT_EQUAL(destroy_id(fd, id), 4);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* librdmacm asks for paths after each step, and forgets those that it had: it
 * may see them only once. */
static void
test_cm_paths(void)
{
    int fd = open_channel();
    uint32_t id = create_id(fd, 1);

    connect_by(fd, id);                 /* Has seen none before the route. */
    CU_ASSERT_EQUAL(query_route(fd, id).num_paths, 1);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* librdmacm finds a device by the GUID that it was told, perhaps before there
 * was an agent. */
static void
test_cm_guid(void)
{
    struct fe_device *device = fe_device_get(0);
    uint64_t guid = atomic_exchange(&device->guid, 5);
    int fd = open_channel();
    uint32_t id = create_id(fd, 1);

    connect_by(fd, id);
    CU_ASSERT_EQUAL(query_route(fd, id).node_guid, 5);
    CU_ASSERT_EQUAL(close(fd), 0);
    device->guid = guid;
}

/* What could not be delivered comes back. */
static void
test_cm_refused(void)
{
    static const struct { int error; uint32_t event; int status; } cases[] = {
        { ECONNREFUSED, REJECTED, 8 },
        { EHOSTUNREACH, UNREACHABLE, -EHOSTUNREACH },
    };
    int fd = open_channel();

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint32_t id = create_id(fd, 1);
        connect_by(fd, id);
        struct port_msg_cm back = fake_cm.said;
        back.error = cases[i].error;
        fake_cm_say(fake_cm.device, &back);
        CU_ASSERT_EQUAL((int) take_event(fd, cases[i].event).status,
                        cases[i].status);
        destroy_id(fd, id);
    }
    uint32_t id = create_id(fd, 1);
    connect_by(fd, id);
    fake_cm.n_said = 0;
    fake_cm_say(fake_cm.device, NULL);  /* A new agent. */
    CU_ASSERT_EQUAL(fake_cm.n_said, 1);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REQ);
    struct port_msg_cm back = fake_cm.said;
    back.error = ENOBUFS;               /* That passes. */
    fake_cm_say(fake_cm.device, &back);
    CU_ASSERT(fake_cm_look());          /* Said just now... */
    CU_ASSERT_EQUAL(fake_cm.n_said, 1);
    CU_ASSERT(fake_cm_look());          /* ...and so long ago. */
    CU_ASSERT_EQUAL(fake_cm.n_said, 2);
    say(CM_MSG_KEEP, id);               /* It thinks: not to the listener. */
    fake_cm_look();
    fake_cm_look();
    CU_ASSERT_EQUAL(fake_cm.n_said, 3);
    CU_ASSERT_EQUAL(fake_cm.said.peer[0], 't');
    CU_ASSERT_EQUAL(close(fd), 0);      /* With the id. */
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REJ);
    CU_ASSERT_EQUAL(ntohl(last_said().to), PEER_NUMBER);
    CU_ASSERT(!fake_cm_look());
    say(CM_MSG_REP, id);                /* Too late. */
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REJ);
    say(CM_MSG_DREQ, id);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_DREP);
}

/* A connection stands while the way to the other end is away, or an agent is
 * new, and ends when that end is not there. */
static void
test_cm_keeps(void)
{
    int fd = open_channel();
    uint32_t id = create_id(fd, 1);

    connect_by(fd, id);
    say(CM_MSG_REP, id);
    take_event(fd, CONNECT_RESPONSE);
    struct rdma_ucm_accept accept = { .id = id };
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_ACCEPT, &accept,
                            sizeof accept, 0), 0);
    say(CM_MSG_REP, id);                /* It has not heard. */
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_RTU);
    fake_cm_say(fake_cm.device, NULL);
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_KEEP);
    struct port_msg_cm back = fake_cm.said;
    back.error = EHOSTUNREACH;
    fake_cm_say(fake_cm.device, &back);
    CU_ASSERT(fake_cm_look());
    CU_ASSERT_EQUAL(poll(&(struct pollfd) { .fd = fd, .events = POLLIN }, 1,
                         0), 0);
    back.error = ECONNREFUSED;
    fake_cm_say(fake_cm.device, &back);
    take_event(fd, DISCONNECTED);
    say(CM_MSG_KEEP, id);               /* It lives, after all: too late. */
    CU_ASSERT_EQUAL(last_said().kind, CM_MSG_REJ);
    destroy_id(fd, id);

    /* The other end does not answer: a request... */
    id = create_id(fd, 2);
    connect_by(fd, id);
    for (int i = 0; i < 100 && fake_cm_look(); i++) {
        continue;
    }
    CU_ASSERT_EQUAL((int) take_event(fd, UNREACHABLE).status, -ETIMEDOUT);

    /* ...or that it goes. */
    id = create_id(fd, 3);
    connect_by(fd, id);
    say(CM_MSG_REP, id);
    take_event(fd, CONNECT_RESPONSE);
    accept.id = id;
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_ACCEPT, &accept,
                            sizeof accept, 0), 0);
    struct rdma_ucm_disconnect disconnect = { .id = id };
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_DISCONNECT, &disconnect,
                            sizeof disconnect, 0), 0);
    for (int i = 0; i < 100 && fake_cm_look(); i++) {
        continue;
    }
    CU_ASSERT_EQUAL((int) take_event(fd, DISCONNECTED).status, -ETIMEDOUT);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* Who disconnects after the other end did, and waits for an event at once, as
 * librdmacm does for synchronous ids, gets one; others do not. */
static void
test_cm_disconnects_late(void)
{
    struct rdma_ucm_event_resp resp = { 0 };
    struct rdma_ucm_get_event get = { .response = (uintptr_t) &resp };
    int fd = open_channel();
    struct rdma_ucm_disconnect disconnect = { .id = create_id(fd, 1) };

    connect_by(fd, disconnect.id);
    say(CM_MSG_REP, disconnect.id);
    take_event(fd, CONNECT_RESPONSE);
    struct rdma_ucm_accept accept = { .id = disconnect.id };
    CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_ACCEPT, &accept,
                            sizeof accept, 0), 0);
    say(CM_MSG_DREQ, disconnect.id);
    take_event(fd, DISCONNECTED);
    for (int flags = O_NONBLOCK; flags >= 0; flags -= O_NONBLOCK) {
        CU_ASSERT_EQUAL(fcntl(fd, F_SETFL, flags), 0);
        CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_DISCONNECT, &disconnect,
                                sizeof disconnect, 0), 0);
        alarm(10);              /* It used to wait for ever. */
        CU_ASSERT_EQUAL(command(fd, RDMA_USER_CM_CMD_GET_EVENT, &get,
                                sizeof get, sizeof resp),
                        flags ? EAGAIN : 0);
        alarm(0);
    }
    CU_ASSERT_EQUAL(resp.event, 15);    /* TIMEWAIT_EXIT. */
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* Peers may say anything, and programs write anything. */
static void
test_cm_garbage(void)
{
    int fd = open_channel();
    uint32_t ids[2] = { create_id(fd, 1), create_id(fd, 2) };

    srandom(1);
    listen_by(fd, ids[0]);
    connect_by(fd, ids[1]);
    for (int i = 0; i < 200000; i++) {
        struct port_msg_cm in = make_msg(random() % 9, ids[random() % 2]);
        in.service = SERVICE;
        in.hdr.flags = random() % 16 == 0;
        in.error = random() % 16 ? 0 : ECONNREFUSED;
        in.size = random() % 16 ? in.size : random() % sizeof in.data;
        for (int j = random() % 4; j; j--) {
            in.data[random() % 40] = random();
        }
        fake_cm_say(fake_cm.device, random() % 1000 ? &in : NULL);
        if (i % 100 == 0) {
            uint8_t cmd[300];
            for (size_t j = 0; j < sizeof cmd; j++) {
                cmd[j] = random() % 8 ? 0 : random();
            }
            memset(cmd, 0, 16);         /* No answer to just anywhere. */
            command(fd, 20 + random() % 8, cmd, random() % sizeof cmd, 0);
        }
    }
    CU_ASSERT_EQUAL(close(fd), 0);
    CU_ASSERT_EQUAL(fake_cm.n_services, 0);
}

static _Atomic int waiter;              /* Thread ID. */

static void *
wait_for_event(void *fdp)
{
    struct rdma_ucm_event_resp resp;
    struct rdma_ucm_get_event cmd = { .response = (uintptr_t) &resp };

    waiter = gettid();
    return (void *) (intptr_t) command(*(int *) fdp,
                                       RDMA_USER_CM_CMD_GET_EVENT, &cmd,
                                       sizeof cmd, sizeof resp);
}

/* Does the thread 'waiter' sleep? */
static bool
sleeps(void)
{
    char path[64], stat[512] = "";
    snprintf(path, sizeof path, "/proc/self/task/%d/stat", waiter);
    int fd = open(path, O_RDONLY);

    if (fd < 0 || read(fd, stat, sizeof stat - 1) < 0) {
        stat[0] = '\0';
    }
    close(fd);
    const char *end = strrchr(stat, ')');
    return end && end[2] == 'S';
}

static void
ignore_signal(int number)
{
    (void) number;
}

/* A thread waits for events, and another closes the channel: the first goes on
 * waiting, as in the kernel, until a signal comes. */
static void
test_cm_closed_meanwhile(void)
{
    struct sigaction action = { .sa_handler = ignore_signal }, old;
    int fd = open_channel(), closed = fd;
    pthread_t thread;
    void *error;

    sigaction(SIGUSR1, &action, &old);
    CU_ASSERT_EQUAL(fcntl(fd, F_SETFL, 0), 0);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&thread, NULL, wait_for_event,
                                         &closed), 0);
    for (int i = 0; i < 10000 && !(waiter && sleeps()); i++) {
        usleep(1000);
    }
    CU_ASSERT_EQUAL(close(fd), 0);
    fd = open_channel();                /* With the same number. */
    CU_ASSERT_EQUAL(fd, closed);
    usleep(10000);
    CU_ASSERT(sleeps());
    pthread_kill(thread, SIGUSR1);
    CU_ASSERT_EQUAL(pthread_join(thread, &error), 0);
    CU_ASSERT_EQUAL((intptr_t) error, EINTR);
    sigaction(SIGUSR1, &old, NULL);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* A thread that waits for events is cancelled: others go on. */
static void
test_cm_cancelled(void)
{
    int fd = open_channel();
    pthread_t thread;
    void *result;

    waiter = 0;
    CU_ASSERT_EQUAL(fcntl(fd, F_SETFL, 0), 0);
    CU_ASSERT_EQUAL_FATAL(pthread_create(&thread, NULL, wait_for_event, &fd),
                          0);
    for (int i = 0; i < 10000 && !(waiter && sleeps()); i++) {
        usleep(1000);
    }
    CU_ASSERT_EQUAL(pthread_cancel(thread), 0);
    CU_ASSERT_EQUAL(pthread_join(thread, &result), 0);
    CU_ASSERT_PTR_EQUAL(result, PTHREAD_CANCELED);
    CU_ASSERT_EQUAL(destroy_id(fd, create_id(fd, 1)), 0);
    CU_ASSERT_EQUAL(close(fd), 0);
}

/* A child has nothing of ours, and its own descriptors. */
static void
test_cm_forked(void)
{
    int fd = open_channel();
    pid_t pid = fork();

    if (!pid) {
        bool good = write(fd, "", 1) < 0 && errno == EACCES && !close(fd);
        int other = open("/dev/null", O_WRONLY);
        good = good && other == fd && write(other, "", 1) == 1;
        _exit(good ? 0 : 1);
    }
    int status = -1;
    CU_ASSERT_EQUAL(waitpid(pid, &status, 0), pid);
    CU_ASSERT_EQUAL(status, 0);

    /* Before exec() a child of vfork() closes what it has. */
    pid = vfork();
    if (!pid) {
        close(fd);
        _exit(0);
    }
    CU_ASSERT_EQUAL(waitpid(pid, &status, 0), pid);
    CU_ASSERT_EQUAL(destroy_id(fd, create_id(fd, 1)), 0);
    CU_ASSERT_EQUAL(close(fd), 0);
}

void
test_add_cm(void)
{
    CU_pSuite suite = CU_add_suite("frontend-cm", NULL, NULL);

    CU_add_test(suite, "test_cm_passive", test_cm_passive);
    CU_add_test(suite, "test_cm_active", test_cm_active);
    CU_add_test(suite, "test_cm_paths", test_cm_paths);
    CU_add_test(suite, "test_cm_guid", test_cm_guid);
    CU_add_test(suite, "test_cm_refused", test_cm_refused);
    CU_add_test(suite, "test_cm_keeps", test_cm_keeps);
    CU_add_test(suite, "test_cm_disconnects_late", test_cm_disconnects_late);
    CU_add_test(suite, "test_cm_garbage", test_cm_garbage);
    CU_add_test(suite, "test_cm_closed_meanwhile", test_cm_closed_meanwhile);
    CU_add_test(suite, "test_cm_cancelled", test_cm_cancelled);
    CU_add_test(suite, "test_cm_forked", test_cm_forked);
}
