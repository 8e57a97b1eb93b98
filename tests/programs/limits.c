/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Programs that run into limits, by plain libibverbs and librdmacm.
 *
 *     limits serve IP N [hog]   accepts N clients and checks their messages;
 *                               with "hog" it first uses up its descriptors
 *     limits connect IP N       runs N client processes, which all stay until
 *                               the last is served or one has failed
 *     limits channels           prints the descriptors that channels cost
 *     limits exhaust KIND       creates objects until that fails three times
 *
 * The outcome goes to stdout, which leaves stderr to the library. */

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <infiniband/verbs.h>
#include <rdma/rdma_cma.h>

#define MAX_CLIENTS 4096
#define MAX_OBJECTS 100000
#define TIMEOUT_MS 60000

#define MUST(CONDITION) must(CONDITION, #CONDITION)

static struct rdma_conn_param param = { .retry_count = 7,
                                        .rnr_retry_count = 7 };

/* The message of client i is i + 1, and arrives in slot i. */
static uint32_t slots[MAX_CLIENTS];

struct queues {
    struct ibv_pd *pd;
    struct ibv_comp_channel *channel;
    struct ibv_cq *cq;
    struct ibv_mr *mr;
};

static void
must(bool ok, const char *what)
{
    if (!ok) {
        printf("%s: %s\n", what, strerror(errno));
        exit(EXIT_FAILURE);
    }
}

static int
number(const char *text)
{
    return (int) strtol(text, NULL, 10);
}

static struct sockaddr *
address(const char *ip)
{
    static struct sockaddr_in in = { .sin_family = AF_INET };

    in.sin_port = htons(7100);
    MUST(inet_pton(AF_INET, ip, &in.sin_addr) == 1);
    return (struct sockaddr *) &in;
}

static void
await(int fd)
{
    MUST(poll(&(struct pollfd) { fd, POLLIN, 0 }, 1, TIMEOUT_MS) == 1);
}

static struct rdma_cm_event
next_event(struct rdma_event_channel *channel)
{
    struct rdma_cm_event *event;

    await(channel->fd);
    MUST(!rdma_get_cm_event(channel, &event));

    struct rdma_cm_event copy = *event;
    rdma_ack_cm_event(event);
    return copy;
}

static void
queues_init(struct queues *q, struct ibv_context *context)
{
    MUST((q->pd = ibv_alloc_pd(context)));
    MUST((q->channel = ibv_create_comp_channel(context)));
    MUST((q->cq = ibv_create_cq(context, MAX_CLIENTS, NULL, q->channel, 0)));
    MUST((q->mr = ibv_reg_mr(q->pd, slots, sizeof slots,
                             IBV_ACCESS_LOCAL_WRITE)));
}

static struct ibv_qp_init_attr
qp_attr(const struct queues *q, enum ibv_qp_type type)
{
    return (struct ibv_qp_init_attr) { .send_cq = q->cq, .recv_cq = q->cq,
                                       .qp_type = type, .sq_sig_all = 1,
                                       .cap = { 1, 1, 1, 1, 0 } };
}

static enum ibv_wc_status
next_completion(const struct queues *q)
{
    for (;;) {
        struct ibv_cq *cq;
        struct ibv_wc wc;
        void *context;

        MUST(!ibv_req_notify_cq(q->cq, 0));
        if (ibv_poll_cq(q->cq, 1, &wc) == 1) {
            return wc.status;
        }
        await(q->channel->fd);
        MUST(!ibv_get_cq_event(q->channel, &cq, &context));
        ibv_ack_cq_events(cq, 1);
    }
}

/* Returns how many descriptors below 'limit' are open. */
static int
count_below(rlim_t limit)
{
    int n = 0;

    for (rlim_t fd = 0; fd < limit; fd++) {
        n += fcntl((int) fd, F_GETFD) >= 0;
    }
    return n;
}

/* Accepts the request 'id' as that of client 'i'.  Returns 0 or errno. */
static int
accept_client(struct rdma_cm_id *id, const struct queues *q, int i)
{
    struct ibv_qp_init_attr attr = qp_attr(q, IBV_QPT_RC);
    struct ibv_sge sge = { (uintptr_t) &slots[i], sizeof *slots, q->mr->lkey };
    struct ibv_recv_wr wr = { .sg_list = &sge, .num_sge = 1 }, *bad;

    MUST(!rdma_create_qp(id, q->pd, &attr));
    MUST(!ibv_post_recv(id->qp, &wr, &bad));
    return rdma_accept(id, &param) ? errno : 0;
}

static void
serve(const char *ip, int n, bool hog)
{
    struct rdma_event_channel *channel = rdma_create_event_channel();
    struct rlimit before, after;
    struct rdma_cm_id *listener = NULL;
    struct queues q;
    int i = 0;

    MUST(channel && !rdma_create_id(channel, &listener, NULL, RDMA_PS_TCP));
    MUST(!rdma_bind_addr(listener, address(ip)) && !rdma_listen(listener, 8));
    queues_init(&q, listener->verbs);
    while (hog && dup(STDOUT_FILENO) >= 0) {
        continue;
    }
    MUST(!getrlimit(RLIMIT_NOFILE, &before));

    int n_open = count_below(before.rlim_cur);
    printf("listening\n");
    while (i < n) {
        struct rdma_cm_event event = next_event(channel);

        if (event.event == RDMA_CM_EVENT_CONNECT_REQUEST) {
            int error = accept_client(event.id, &q, i);

            if (error) {
                printf("rdma_accept: %s\n", strerror(error));
                return;
            }
            MUST(next_completion(&q) == IBV_WC_SUCCESS);
            MUST(slots[i] == (uint32_t) i + 1);
            i++;
        }
    }
    MUST(!getrlimit(RLIMIT_NOFILE, &after));
    MUST(after.rlim_cur == before.rlim_cur);
    MUST(after.rlim_max == before.rlim_max);
    MUST(waitpid(-1, NULL, WNOHANG | __WALL) < 0 && errno == ECHILD);
    printf("served %d; %d more descriptors below the limit\n", i,
           count_below(after.rlim_cur) - n_open);
}

/* Connects to 'ip' and sends the message of client 'i'.  Returns NULL, or what
 * went wrong. */
static const char *
run_client(const char *ip, int i)
{
    struct rdma_event_channel *channel = rdma_create_event_channel();
    enum rdma_cm_event_type event;
    struct rdma_cm_id *id = NULL;
    struct queues q;

    MUST(channel && !rdma_create_id(channel, &id, NULL, RDMA_PS_TCP));
    if (rdma_resolve_addr(id, NULL, address(ip), TIMEOUT_MS)) {
        return strerror(errno);
    }
    event = next_event(channel).event;
    if (event != RDMA_CM_EVENT_ADDR_RESOLVED) {
        return rdma_event_str(event);
    }
    MUST(!rdma_resolve_route(id, TIMEOUT_MS));
    MUST(next_event(channel).event == RDMA_CM_EVENT_ROUTE_RESOLVED);
    queues_init(&q, id->verbs);

    struct ibv_qp_init_attr attr = qp_attr(&q, IBV_QPT_RC);
    MUST(!rdma_create_qp(id, q.pd, &attr) && !rdma_connect(id, &param));
    event = next_event(channel).event;
    if (event != RDMA_CM_EVENT_ESTABLISHED) {
        return rdma_event_str(event);
    }

    struct ibv_sge sge = { (uintptr_t) slots, sizeof *slots, q.mr->lkey };
    struct ibv_send_wr wr = { .sg_list = &sge, .num_sge = 1,
                              .opcode = IBV_WR_SEND }, *bad;
    slots[0] = i + 1;
    MUST(!ibv_post_send(id->qp, &wr, &bad));
    return next_completion(&q) == IBV_WC_SUCCESS ? NULL : "the SEND failed";
}

static void
run_clients(const char *ip, int n)
{
    bool ok = true;
    int hold[2];
    int i;

    MUST(!pipe(hold));
    for (i = 0; i < n && ok; i += ok) {
        int tell[2];
        char byte = 0;

        MUST(!pipe(tell));
        pid_t pid = fork();
        MUST(pid >= 0);
        if (!pid) {
            close(hold[1]);

            const char *problem = run_client(ip, i);
            if (problem) {
                printf("%s\n", problem);
            }
            _exit(problem || write(tell[1], &byte, 1) != 1
                  || read(hold[0], &byte, 1));
        }
        close(tell[1]);
        ok = read(tell[0], &byte, 1) == 1;
        close(tell[0]);
    }
    printf("connected %d\n", i);
    close(hold[1]);
    while (wait(NULL) > 0) {
        continue;
    }
}

static int
count_all(void)
{
    DIR *dir = opendir("/proc/self/fd");
    int n = 0;

    MUST(dir);
    while (readdir(dir)) {
        n++;
    }
    closedir(dir);
    return n;
}

static struct ibv_context *
open_device(void)
{
    struct ibv_device **list = ibv_get_device_list(NULL);

    MUST(list && list[0]);

    struct ibv_context *context = ibv_open_device(list[0]);
    MUST(context);
    ibv_free_device_list(list);
    return context;
}

static void
count_channels(void)
{
    struct rlimit limit;

    MUST(!getrlimit(RLIMIT_NOFILE, &limit));

    int n = count_below(limit.rlim_cur);
    struct ibv_context *context = open_device();
    printf("context, below the limit: %d\n", count_below(limit.rlim_cur) - n);

    n = count_all();
    int n_below = count_below(limit.rlim_cur);
    for (int i = 0; i < 10; i++) {
        MUST(ibv_create_comp_channel(context));
    }
    printf("10 completion channels: %d, below the limit: %d\n",
           count_all() - n, count_below(limit.rlim_cur) - n_below);

    MUST(rdma_create_event_channel());  /* librdmacm initializes itself. */
    n = count_all();

    struct rdma_event_channel *channel = rdma_create_event_channel();
    MUST(channel);
    printf("event channel: %d\n", count_all() - n);
    rdma_destroy_event_channel(channel);
    printf("destroyed: %d\n", count_all() - n);
}

/* Creates object 'i' of 'kind'.  Returns false and errno if that fails. */
static bool
create_object(const char *kind, const struct queues *q, struct ibv_qp *ud,
              int i)
{
    struct ibv_qp_init_attr attr = qp_attr(q, IBV_QPT_RC);
    union ibv_gid group = { .raw = { 0xff, 0x0e, [14] = i >> 8, [15] = i } };

    return !strcmp(kind, "qp") ? ibv_create_qp(q->pd, &attr) != NULL
           : !strcmp(kind, "cq")
           ? ibv_create_cq(q->pd->context, 1, NULL, NULL, 0) != NULL
           : !strcmp(kind, "mr") ? ibv_reg_mr(q->pd, slots, 1, 0) != NULL
           : !strcmp(kind, "group")
           ? !(errno = ibv_attach_mcast(ud, &group, 0))
           : ibv_create_comp_channel(q->pd->context) != NULL;
}

static void
exhaust(const char *kind)
{
    struct queues q;
    int n_failed = 0;

    queues_init(&q, open_device());

    struct ibv_qp_init_attr attr = qp_attr(&q, IBV_QPT_UD);
    struct ibv_qp *ud = ibv_create_qp(q.pd, &attr);
    MUST(ud);
    for (int i = 0; i < MAX_OBJECTS && n_failed < 3; i++) {
        n_failed += !create_object(kind, &q, ud, i);
    }
    printf("%s\n", n_failed ? strerror(errno) : "no limit");
}

int
main(int argc, char *argv[])
{
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (argc >= 4 && !strcmp(argv[1], "serve")
        && number(argv[3]) <= MAX_CLIENTS) {
        serve(argv[2], number(argv[3]), argc > 4);
    } else if (argc == 4 && !strcmp(argv[1], "connect")) {
        run_clients(argv[2], number(argv[3]));
    } else if (argc == 2 && !strcmp(argv[1], "channels")) {
        count_channels();
    } else if (argc == 3 && !strcmp(argv[1], "exhaust")) {
        exhaust(argv[2]);
    } else {
        fprintf(stderr, "limits: the head of limits.c has the usage\n");
        return 2;
    }
    return 0;
}
