/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The last request of a connection whose receiver stops right after it.
 *
 *     last-send receiver|sender RECEIVER_ADDRESS SOCKET
 *
 * Both roles go through the same cases, each in a new process, and keep in
 * step over the Unix socket.  A request that the receiver saw must succeed at
 * the sender, and one that was not executed must fail.  The sender prints a
 * line for each case that ends otherwise. */

#include <arpa/inet.h>
#include <errno.h>
#include <infiniband/verbs.h>
#include <rdma/rdma_cma.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "wire/chan-shm.h"

#define ROUNDS 3
#define MAX_QPS (CHAN_N_MARKS + 1)
#define MAX_SIZE (200 * 1024)
#define LIMIT_S 100
#define POLL_NS (30 * CLOCK_NS_PER_MS)

#define CHECK(X) ((X) ? (void) 0 : fail(#X, __LINE__))

enum ending {
    END_EXIT,                   /* exit(). */
    END_QUICK_EXIT,             /* _exit(). */
    END_KILL,                   /* SIGKILL. */
    END_DESTROY,                /* Destroys its QP, then _exit(). */
    END_DISCONNECT,             /* Both ends call rdma_disconnect(). */
    END_LEAVE,                  /* Destroys its QP and id, and lives on.  The
                                 * sender calls rdma_disconnect(). */
    END_UNSEEN,                 /* _exit() without a receive for the request,
                                 * on QPs that use their PSNs a second time. */
};

static const struct trial {
    const char *name;
    enum ending ending;
    enum ibv_wr_opcode opcode;
    uint32_t size;              /* Bytes. */
    int n_qps;                  /* The first and the last one are used. */
} trials[] = {
    { "exit", END_EXIT, IBV_WR_SEND, 8, 1 },
    { "_exit", END_QUICK_EXIT, IBV_WR_SEND, 64, 1 },
    { "signal", END_KILL, IBV_WR_SEND_WITH_IMM, 8, 1 },
    { "several segments", END_KILL, IBV_WR_SEND, MAX_SIZE, 1 },
    { "write", END_KILL, IBV_WR_RDMA_WRITE_WITH_IMM, 5000, 1 },
    { "destroy", END_DESTROY, IBV_WR_SEND, 8, 1 },
    { "disconnect", END_DISCONNECT, IBV_WR_SEND, 8, 1 },
    { "leave", END_LEAVE, IBV_WR_SEND, 8, 1 },
    { "QPs that share a mark", END_KILL, IBV_WR_SEND, 8, MAX_QPS },
    { "not executed", END_UNSEEN, IBV_WR_SEND, 8, 1 },
};

static bool is_receiver;
static int side_fd;
static struct rdma_event_channel *events;
static struct rdma_cm_id *ids[MAX_QPS];
static struct ibv_pd *pd;
static struct ibv_cq *cq;
static struct ibv_mr *mr;
static uint8_t buffer[MAX_SIZE];

static void
fail(const char *what, int line)
{
    printf("%s, line %d: %s (%s)\n", is_receiver ? "receiver" : "sender", line,
           what, strerror(errno));
    fflush(stdout);
    _exit(EXIT_FAILURE);
}

/* Exchanges '*value' with the other role's. */
static void
swap(uint64_t *value)
{
    CHECK(write(side_fd, value, sizeof *value) == sizeof *value);
    CHECK(recv(side_fd, value, sizeof *value, MSG_WAITALL) == sizeof *value);
}

static void
meet(void)
{
    uint64_t nothing = 0;

    swap(&nothing);
}

static struct rdma_cm_id *
await_event(enum rdma_cm_event_type type)
{
    struct rdma_cm_event *event;

    CHECK(!rdma_get_cm_event(events, &event) && event->event == type);

    struct rdma_cm_id *id = event->id;
    rdma_ack_cm_event(event);
    return id;
}

static void
make_qp(struct rdma_cm_id *id)
{
    if (!pd) {
        CHECK(pd = ibv_alloc_pd(id->verbs));
        CHECK(cq = ibv_create_cq(id->verbs, 16, NULL, NULL, 0));
        CHECK(mr = ibv_reg_mr(pd, buffer, sizeof buffer,
                              IBV_ACCESS_LOCAL_WRITE
                              | IBV_ACCESS_REMOTE_WRITE));
    }

    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .cap = { 4, 4, 1, 1, 0 },
        .qp_type = IBV_QPT_RC, .sq_sig_all = 1,
    };
    CHECK(!rdma_create_qp(id, pd, &init));
}

static void
connect_qps(struct sockaddr_in *address, int n)
{
    struct rdma_conn_param param = { .retry_count = 7, .rnr_retry_count = 7 };
    struct rdma_cm_id *listener;

    CHECK(events = rdma_create_event_channel());
    if (is_receiver) {
        CHECK(!rdma_create_id(events, &listener, NULL, RDMA_PS_TCP));
        CHECK(!rdma_bind_addr(listener, (struct sockaddr *) address));
        CHECK(!rdma_listen(listener, 1));
    }
    for (int i = 0; i < n; i++) {
        meet();
        if (is_receiver) {
            ids[i] = await_event(RDMA_CM_EVENT_CONNECT_REQUEST);
            make_qp(ids[i]);
            CHECK(!rdma_accept(ids[i], &param));
        } else {
            CHECK(!rdma_create_id(events, &ids[i], NULL, RDMA_PS_TCP));
            CHECK(!rdma_resolve_addr(ids[i], NULL, (struct sockaddr *) address,
                                     LIMIT_S * 1000));
            await_event(RDMA_CM_EVENT_ADDR_RESOLVED);
            CHECK(!rdma_resolve_route(ids[i], LIMIT_S * 1000));
            await_event(RDMA_CM_EVENT_ROUTE_RESOLVED);
            make_qp(ids[i]);
            CHECK(!rdma_connect(ids[i], &param));
        }
        await_event(RDMA_CM_EVENT_ESTABLISHED);
    }
}

/* Resets the QP of 'id' and connects it to the same peer with the same PSNs.
 * The retry budget is short. */
static void
connect_again(struct rdma_cm_id *id)
{
    struct ibv_qp_attr reset = { .qp_state = IBV_QPS_RESET };

    CHECK(!ibv_modify_qp(id->qp, &reset, IBV_QP_STATE));
    meet();
    for (int state = IBV_QPS_INIT; state <= IBV_QPS_RTS; state++) {
        struct ibv_qp_attr attr = { .qp_state = (enum ibv_qp_state) state };
        int mask;

        CHECK(!rdma_init_qp_attr(id, &attr, &mask));
        attr.timeout = 13;
        CHECK(!ibv_modify_qp(id->qp, &attr, mask));
    }
}

/* Returns the status of the next completion.  The alarm bounds the wait. */
static enum ibv_wc_status
await_completion(void)
{
    struct ibv_wc wc;
    int n;

    while (!(n = ibv_poll_cq(cq, 1, &wc))) {
        if (!is_receiver) {
            usleep(100);
        }
    }
    CHECK(n == 1);
    return wc.status;
}

/* Posts this role's half of the request of 't' to 'qp'.  The receiver's buffer
 * has 'address' and 'rkey'. */
static void
post(const struct trial *t, struct ibv_qp *qp, uint64_t address, uint32_t rkey)
{
    struct ibv_sge sge = { (uintptr_t) buffer, t->size, mr->lkey };

    if (is_receiver) {
        struct ibv_recv_wr wr = { .sg_list = &sge, .num_sge = 1 }, *bad;

        CHECK(!ibv_post_recv(qp, &wr, &bad));
    } else {
        struct ibv_send_wr wr = { .sg_list = &sge, .num_sge = 1,
                                  .opcode = t->opcode,
                                  .wr.rdma = { address, rkey } }, *bad;

        CHECK(!ibv_post_send(qp, &wr, &bad));
    }
}

/* Transfers one request of 't' on its first and last QP, filled with 'byte'.
 * Returns the number of requests.  The receiver has seen them on return. */
static int
transfer(const struct trial *t, uint8_t byte)
{
    uint64_t address = (uintptr_t) buffer;
    uint64_t rkey = mr->rkey;
    int n = t->n_qps > 1 ? 2 : 1;
    struct ibv_wc wc;

    memset(buffer, is_receiver ? 0 : byte, t->size);
    for (int i = 0; is_receiver && i < n; i++) {
        post(t, ids[i ? t->n_qps - 1 : 0]->qp, 0, 0);
    }
    swap(&address);
    /* A program that polls executes requests itself, and acknowledges them
     * later than the progress thread would. */
    for (uint64_t end_ns = clock_now_ns() + POLL_NS;
         is_receiver && clock_now_ns() < end_ns;) {
        CHECK(!ibv_poll_cq(cq, 1, &wc));
    }
    swap(&rkey);
    for (int i = 0; !is_receiver && i < n; i++) {
        post(t, ids[i ? t->n_qps - 1 : 0]->qp, address, (uint32_t) rkey);
    }
    meet();
    for (int i = 0; is_receiver && i < n; i++) {
        CHECK(await_completion() == IBV_WC_SUCCESS);
    }
    CHECK(buffer[0] == byte && buffer[t->size - 1] == byte);
    return n;
}

static void
stop_receiver(const struct trial *t)
{
    if (t->ending == END_EXIT) {
        exit(EXIT_SUCCESS);
    } else if (t->ending == END_KILL) {
        raise(SIGKILL);
    } else if (t->ending == END_DESTROY) {
        rdma_destroy_qp(ids[0]);
    } else if (t->ending == END_DISCONNECT) {
        CHECK(!rdma_disconnect(ids[0]));
        meet();
    } else if (t->ending == END_LEAVE) {
        rdma_destroy_ep(ids[0]);
        meet();
    }
    _exit(EXIT_SUCCESS);
}

/* Returns true if the sender's 'n' requests complete as 't' expects. */
static bool
judge(const struct trial *t, int n)
{
    enum ibv_wc_status expected = t->ending == END_UNSEEN
                                  ? IBV_WC_RETRY_EXC_ERR : IBV_WC_SUCCESS;
    bool ok = true;

    if (t->ending == END_DISCONNECT || t->ending == END_LEAVE) {
        await_event(RDMA_CM_EVENT_DISCONNECTED);
        CHECK(!rdma_disconnect(ids[0]));
        meet();
    }
    for (int i = 0; i < n; i++) {
        enum ibv_wc_status status = await_completion();

        if (status != expected) {
            printf("%s: %s\n", t->name, ibv_wc_status_str(status));
            ok = false;
        }
    }
    return ok;
}

static void
run_trial(const struct trial *t, struct sockaddr_in *address)
{
    alarm(LIMIT_S);
    connect_qps(address, t->n_qps);
    CHECK(!is_receiver || !((ids[0]->qp->qp_num
                             - ids[t->n_qps - 1]->qp->qp_num) % CHAN_N_MARKS));

    int n = transfer(t, 1);     /* The QPs have their path after this. */
    for (int i = 0; !is_receiver && i < n; i++) {
        CHECK(await_completion() == IBV_WC_SUCCESS);
    }
    if (t->ending == END_UNSEEN) {
        meet();
        connect_again(ids[0]);
        meet();
        if (!is_receiver) {
            post(t, ids[0]->qp, 0, 0);
        }
        meet();
        if (is_receiver) {
            usleep(50 * 1000);  /* The case is stronger with a path. */
        }
    } else {
        transfer(t, 2);
    }
    if (is_receiver) {
        stop_receiver(t);
    }
    exit(judge(t, n) ? EXIT_SUCCESS : EXIT_FAILURE);
}

static void
open_side_channel(const char *path)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    snprintf(un.sun_path, sizeof un.sun_path, "%s", path);
    if (is_receiver) {
        CHECK(!bind(fd, (struct sockaddr *) &un, sizeof un) && !listen(fd, 1));
        CHECK((side_fd = accept(fd, NULL, NULL)) >= 0);
        unlink(path);
        return;
    }
    for (int i = 0; connect(fd, (struct sockaddr *) &un, sizeof un); i++) {
        CHECK(i < LIMIT_S * 100);
        usleep(10 * 1000);
    }
    side_fd = fd;
}

int
main(int argc, char *argv[])
{
    struct sockaddr_in address = { .sin_family = AF_INET };
    size_t n_trials = sizeof trials / sizeof trials[0];
    bool ok = true;

    CHECK(argc == 4 && inet_pton(AF_INET, argv[2], &address.sin_addr) == 1);
    is_receiver = !strcmp(argv[1], "receiver");
    open_side_channel(argv[3]);
    for (size_t i = 0; i < ROUNDS * n_trials; i++) {
        const struct trial *t = &trials[i % n_trials];
        pid_t pid = fork();
        int status;

        if (!pid) {
            address.sin_port = htons((uint16_t) (7000 + i));
            run_trial(t, &address);
        }
        CHECK(pid > 0 && waitpid(pid, &status, 0) == pid);
        if (is_receiver) {
            CHECK(status == (t->ending == END_KILL ? SIGKILL : 0));
        }
        ok = ok && (is_receiver || !status);
        meet();
    }
    return ok ? EXIT_SUCCESS : EXIT_FAILURE;
}
