/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A program that is not linked with libibverbs but loads it, as NCCL does:
 * looks its functions up in the handle, by version, sends itself a message
 * through its first device, closes the handle with all that open, goes on
 * sending, and ends it through another handle.
 *
 * usage: verbs-dlopen [--is-transparent]
 *
 * Prints what went well, one word a line.  With --is-transparent it only
 * looks whether dlopen() takes it for the caller. */

#include <dlfcn.h>
#include <infiniband/verbs.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "support/qp-states.h"

#define SIZE 4096
#define N_MESSAGES 1000
#define WAIT_S 20

#define CHECK(CONDITION) check(CONDITION, #CONDITION, __LINE__)

static void
check(bool ok, const char *what, int line)
{
    if (!ok) {
        const char *error = dlerror();
        fprintf(stderr, "line %d: not so: %s (%s)\n", line, what,
                error ? error : "");
        exit(1);
    }
}

/* What the program looks up.  <infiniband/verbs.h> makes macros of some. */
#undef ibv_query_port
#undef ibv_reg_mr
static struct {
    struct ibv_device **(*get_device_list)(int *);
    void (*free_device_list)(struct ibv_device **);
    struct ibv_context *(*open_device)(struct ibv_device *);
    int (*close_device)(struct ibv_context *);
    int (*query_gid)(struct ibv_context *, uint8_t, int, union ibv_gid *);
    struct ibv_pd *(*alloc_pd)(struct ibv_context *);
    int (*dealloc_pd)(struct ibv_pd *);
    struct ibv_mr *(*reg_mr)(struct ibv_pd *, void *, size_t, int);
    int (*dereg_mr)(struct ibv_mr *);
    struct ibv_cq *(*create_cq)(struct ibv_context *, int, void *,
                                struct ibv_comp_channel *, int);
    int (*destroy_cq)(struct ibv_cq *);
    struct ibv_qp *(*create_qp)(struct ibv_pd *, struct ibv_qp_init_attr *);
    int (*modify_qp)(struct ibv_qp *, struct ibv_qp_attr *, int);
    int (*destroy_qp)(struct ibv_qp *);
    const char *(*wc_status_str)(enum ibv_wc_status);
} verbs;

static void *
open_verbs(const char *file)
{
    void *handle = dlopen(file, RTLD_NOW);

    CHECK(handle != NULL);
#define LOOK_UP(NAME)                                                   \
    do {                                                                \
        void *symbol = dlvsym(handle, "ibv_" #NAME, "IBVERBS_1.1");     \
        CHECK(symbol != NULL);                                          \
        memcpy(&verbs.NAME, &symbol, sizeof symbol);                    \
    } while (0)
    LOOK_UP(get_device_list);
    LOOK_UP(free_device_list);
    LOOK_UP(open_device);
    LOOK_UP(close_device);
    LOOK_UP(query_gid);
    LOOK_UP(alloc_pd);
    LOOK_UP(dealloc_pd);
    LOOK_UP(reg_mr);
    LOOK_UP(dereg_mr);
    LOOK_UP(create_cq);
    LOOK_UP(destroy_cq);
    LOOK_UP(create_qp);
    LOOK_UP(modify_qp);
    LOOK_UP(destroy_qp);
    LOOK_UP(wc_status_str);     /* The real library's, in any case. */
    return handle;
}

static struct ibv_context *context;
static struct ibv_pd *pd;
static struct ibv_cq *cq;
static struct ibv_mr *mr;
static struct ibv_qp *qp;
static uint8_t buffer[2 * SIZE];

/* Connects 'qp' to itself. */
static void
connect_qp(void)
{
    union ibv_gid gid;

    CHECK(!verbs.query_gid(context, 1, 0, &gid));
    struct ibv_qp_attr attr = qp_usual_attr(gid, qp->qp_num);
    while (attr.qp_state++ < IBV_QPS_RTS) {
        CHECK(!verbs.modify_qp(qp, &attr,
                               qp_state_mask(IBV_QPT_RC, attr.qp_state)));
    }
}

static void
open_all(void)
{
    struct ibv_device **list = verbs.get_device_list(NULL);

    CHECK(list && list[0]);
    puts(list[0]->name);
    context = verbs.open_device(list[0]);
    verbs.free_device_list(list);
    CHECK(context != NULL);
    pd = verbs.alloc_pd(context);
    cq = verbs.create_cq(context, 16, NULL, NULL, 0);
    CHECK(pd && cq);
    mr = verbs.reg_mr(pd, buffer, sizeof buffer, IBV_ACCESS_LOCAL_WRITE);
    qp = verbs.create_qp(pd, &(struct ibv_qp_init_attr) {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC,
        .cap = { .max_send_wr = 4, .max_recv_wr = 4, .max_send_sge = 1,
                 .max_recv_sge = 1 } });
    CHECK(mr && qp);
    connect_qp();
}

static void
await_completion(void)
{
    time_t deadline = time(NULL) + WAIT_S;
    struct ibv_wc wc;
    int n;

    while (!(n = ibv_poll_cq(cq, 1, &wc))) {
        CHECK(time(NULL) <= deadline);
    }
    CHECK(n == 1);
    if (wc.status) {
        fprintf(stderr, "%s\n", verbs.wc_status_str(wc.status));
    }
    CHECK(!wc.status);
}

/* Sends N_MESSAGES, each of bytes of its own. */
static void
send_messages(uint8_t first)
{
    struct ibv_sge from = { (uintptr_t) buffer, SIZE, mr->lkey };
    struct ibv_sge to = { (uintptr_t) buffer + SIZE, SIZE, mr->lkey };
    struct ibv_recv_wr recv = { .sg_list = &to, .num_sge = 1 }, *bad_recv;
    struct ibv_send_wr send = { .sg_list = &from, .num_sge = 1,
                                .opcode = IBV_WR_SEND,
                                .send_flags = IBV_SEND_SIGNALED }, *bad;

    for (unsigned int i = 0; i < N_MESSAGES; i++) {
        memset(buffer, (uint8_t) (first + i), SIZE);
        CHECK(!ibv_post_recv(qp, &recv, &bad_recv));
        CHECK(!ibv_post_send(qp, &send, &bad));
        await_completion();
        await_completion();
        CHECK(!memcmp(buffer, buffer + SIZE, SIZE));
    }
}

/* The C library's dlopen() takes $ORIGIN for the directory of its caller,
 * where this program is: so it finds it, and will not load a program. */
static void
is_transparent(const char *program)
{
    const char *slash = strrchr(program, '/');
    char path[1024];

    snprintf(path, sizeof path, "$ORIGIN/%s", slash ? slash + 1 : program);
    CHECK(!dlopen(path, RTLD_NOW));
    const char *error = dlerror();
    CHECK(error != NULL);
    puts(strstr(error, "cannot dynamically load") ? "transparent" : error);
}

int
main(int argc, char *argv[])
{
    if (argc > 1 && !strcmp(argv[1], "--is-transparent")) {
        is_transparent(argv[0]);
        return 0;
    }

    void *handle = open_verbs("libibverbs.so.1");
    open_all();
    send_messages(1);
    puts("sent");

    CHECK(!dlclose(handle));
    send_messages(101);         /* And our thread runs on. */
    puts("sent-after-dlclose");

    handle = open_verbs("libibverbs.so.1");
    CHECK(!strcmp(verbs.wc_status_str(IBV_WC_SUCCESS), "success"));
    CHECK(!verbs.destroy_qp(qp) && !verbs.dereg_mr(mr));
    CHECK(!verbs.destroy_cq(cq) && !verbs.dealloc_pd(pd));
    CHECK(!verbs.close_device(context));
    CHECK(!dlclose(handle));
    puts("closed");

    CHECK(!dlopen("libibverbs.so.1.none", RTLD_NOW));
    CHECK(dlerror() != NULL);
    return 0;
}
