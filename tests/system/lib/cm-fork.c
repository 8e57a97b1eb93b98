/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Children of fork() make connections while their parent's traffic goes on.
 *
 *     cm-fork server IP         the echo service
 *     cm-fork once IP           one connection to it
 *     cm-fork parent IP OWN_IP  all cases; prints the name of each that passes
 */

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

#include "cm-echo.h"
#include "support/calm-fork.h"

#define PORT "7471"
#define N_FDS 64                /* A daemon opens files up to this number. */
#define N_FORKS 8               /* Each finds other locks held. */

static const char *program, *server_ip, *own_ip;
static struct echo *inherited;  /* The parent's connection. */
static _Atomic bool stop;       /* Ends the parent's threads. */

/* The parent's threads hold it for reading while they work. */
static pthread_rwlock_t work_lock
    = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

static void
connect_once(void)
{
    echo_close(echo_connect(server_ip, PORT, IBV_QPT_RC));
}

static pid_t
start(void (*function)(void))
{
    pid_t pid = calm_fork();

    CHECK(pid >= 0);
    if (!pid) {
        alarm(100);
        function();
        _exit(0);
    }
    return pid;
}

static void
finish(pid_t pid)
{
    int status;

    CHECK(waitpid(pid, &status, 0) == pid);
    CHECK(status == 0);
}

static void
do_nothing(void)
{
}

/* The cases.  Each runs in a child. */

static void
workers(void)
{
    pid_t pids[] = { start(connect_once), start(connect_once) };

    finish(pids[0]);
    finish(pids[1]);
}

static void
grandchild(void)
{
    struct echo *echo = echo_connect(server_ip, PORT, IBV_QPT_RC);

    finish(start(connect_once));
    echo_ping(echo);
}

/* The process that set up librdmacm's context is gone before its child uses
 * that. */
static void
daemonize(void)
{
    int done[2], gone[2];
    char byte;

    CHECK(!pipe(done));
    pid_t pid = calm_fork();
    if (!pid) {
        echo_connect(server_ip, PORT, IBV_QPT_RC);
        CHECK(!pipe(gone));
        if (calm_fork()) {
            _exit(0);
        }
        alarm(100);
        close(gone[1]);
        CHECK(read(gone[0], &byte, 1) == 0);
        connect_once();
        CHECK(write(done[1], "", 1) == 1);
        _exit(0);
    }
    close(done[1]);
    finish(pid);
    CHECK(read(done[0], &byte, 1) == 1);
}

static void
close_all(void)
{
    struct ibv_context *context = inherited->id->verbs;
    struct stat st;

    closefrom(3);
    for (int fd = 3; fd < N_FDS; fd++) {
        CHECK(open("/dev/null", O_RDWR) == fd);
    }
    finish(start(connect_once));
    connect_once();
    CHECK(context->async_fd >= N_FDS);
    for (int fd = 3; fd < N_FDS; fd++) {
        CHECK(!fstat(fd, &st) && S_ISCHR(st.st_mode));
    }
}

static void
connect_to_parent(void)
{
    echo_connect(own_ip, PORT, IBV_QPT_RC);
}

static void
listen_in_child(void)
{
    struct rdma_cm_id *listener = echo_listen(own_ip, PORT, IBV_QPT_RC);
    pid_t pid = start(connect_to_parent);
    pthread_t thread;

    CHECK(!pthread_create(&thread, NULL, echo_serve, listener));
    finish(pid);
}

/* The parent's objects are refused before and after the child has a session,
 * and destroying them does not reach the parent. */
static void
destroy_inherited(void)
{
    struct rdma_cm_id *id = inherited->id;
    struct ibv_send_wr wr = { .opcode = IBV_WR_SEND }, *bad;
    struct ibv_qp_init_attr attr = {
        .send_cq = id->send_cq, .recv_cq = id->recv_cq, .qp_type = IBV_QPT_RC,
    };
    struct ibv_wc wc;

    for (int i = 0; i < 2; i++) {
        CHECK(ibv_post_send(id->qp, &wr, &bad) == EIO);
        CHECK(ibv_poll_cq(id->recv_cq, 1, &wc) < 0);
        connect_once();
    }
    CHECK(!ibv_create_qp(id->pd, &attr) && errno == EIO);
    CHECK(!ibv_destroy_qp(id->qp));
    CHECK(!ibv_destroy_cq(id->recv_cq));
    CHECK(!ibv_destroy_comp_channel(id->recv_cq_channel));
    CHECK(!ibv_dereg_mr(inherited->mr));
    rdma_destroy_event_channel(id->channel);
    connect_once();
    exit(0);
}

/* An inherited PD counts the child's objects only, and an inherited 'async_fd'
 * keeps its number and flags. */
static void
plain_verbs(void)
{
    struct ibv_context *context = inherited->id->verbs;
    struct ibv_pd *pd = inherited->id->pd;
    int async_fd = context->async_fd;
    struct ibv_async_event event;
    struct ibv_port_attr port;

    CHECK(!fcntl(async_fd, F_SETFL, O_NONBLOCK));
    CHECK(!ibv_query_port(context, 1, &port));
    CHECK(port.state == IBV_PORT_ACTIVE);
    CHECK(context->async_fd == async_fd);
    CHECK(ibv_get_async_event(context, &event) && errno == EAGAIN);

    struct ibv_mr *mr = ibv_reg_mr(pd, &port, sizeof port, 0);
    CHECK(mr);
    CHECK(ibv_dealloc_pd(pd) == EBUSY);
    CHECK(!ibv_dereg_mr(mr));
    CHECK(!ibv_dealloc_pd(pd));
    CHECK(ibv_alloc_pd(context));
    CHECK(!ibv_close_device(context));
    finish(start(do_nothing));       /* No handler runs for the closed one. */
}

static void
exec_self(void)
{
    execl(program, program, "once", server_ip, NULL);
    CHECK(false);
}

/* The parent's threads. */

static void *
keep_pinging(void *aux)
{
    while (!stop) {
        pthread_rwlock_rdlock(&work_lock);
        echo_ping(inherited);
        pthread_rwlock_unlock(&work_lock);
        poll(NULL, 0, 1);
    }
    return aux;
}

static void *
keep_creating(void *aux)
{
    while (!stop) {
        pthread_rwlock_rdlock(&work_lock);

        struct ibv_cq *cq = ibv_create_cq(inherited->id->verbs, 1, NULL, NULL,
                                          0);
        struct ibv_mr *mr = ibv_reg_mr(inherited->id->pd, &aux, 1, 0);

        CHECK(cq && !ibv_destroy_cq(cq));
        CHECK(mr && !ibv_dereg_mr(mr));
        pthread_rwlock_unlock(&work_lock);
    }
    return aux;
}

/* Runs 'function' in a child of the parent, whose threads keep working during
 * fork() unless the build forbids that. */
static void
run_child(void (*function)(void))
{
    CHECK(!FORK_NEEDS_CALM || !pthread_rwlock_wrlock(&work_lock));
    pid_t pid = start(function);
    CHECK(!FORK_NEEDS_CALM || !pthread_rwlock_unlock(&work_lock));
    finish(pid);
}

static void
run_cases(void)
{
    static const struct {
        const char *name;
        void (*function)(void);
    } cases[] = {
        { "workers", workers },
        { "grandchild", grandchild },
        { "daemon", daemonize },
        { "close-all", close_all },
        { "listener", listen_in_child },
        { "destroy", destroy_inherited },
        { "verbs", plain_verbs },
        { "exec", exec_self },
    };
    pthread_t pinger, creator;

    inherited = echo_connect(server_ip, PORT, IBV_QPT_RC);
    CHECK(!pthread_create(&pinger, NULL, keep_pinging, NULL));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        run_child(cases[i].function);
        dprintf(STDOUT_FILENO, "%s\n", cases[i].name);
    }

    CHECK(!pthread_create(&creator, NULL, keep_creating, NULL));
    for (int i = 0; i < N_FORKS; i++) {
        run_child(connect_once);
    }
    stop = true;
    CHECK(!pthread_join(creator, NULL) && !pthread_join(pinger, NULL));
    echo_ping(inherited);
    CHECK(!(fcntl(inherited->id->verbs->async_fd, F_GETFL) & O_NONBLOCK));
    echo_close(inherited);
    dprintf(STDOUT_FILENO, "parent\n");
}

int
main(int argc, char *argv[])
{
    CHECK(argc >= 3);
    program = argv[0];
    server_ip = argv[2];
    own_ip = argv[argc - 1];
    if (!strcmp(argv[1], "server")) {
        echo_serve(echo_listen(server_ip, PORT, IBV_QPT_RC));
    } else if (!strcmp(argv[1], "once")) {
        connect_once();
    } else {
        run_cases();
    }
    return 0;
}
