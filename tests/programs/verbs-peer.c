/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A verbs program under remote control, for black-box tests.
 *
 * It uses the first device that there is.  Each line that it reads is a
 * command, and it answers with one line, "ok" and words of the form
 * NAME=VALUE, or "error" and why.
 *
 *     get qp|cq|mr N        creates up to N; got=K errno=E of the next one
 *     put qp|cq|mr N        destroys the last N
 *     qp                    a QP to connect: qp=I qpn=Q gid=G
 *     connect I Q G         to QP Q at GID G, up to RTS
 *     ud                    a UD QP, in RTS: qp=I qpn=Q gid=G
 *     to I Q G              where it sends from now on: QP Q at GID G
 *     join I G              attaches it to the multicast group G
 *     recv I N SIZE         posts N receives (at most DEPTH)
 *     send I N SIZE MS [K]  sends N messages, or for MS milliseconds if N is
 *                           0: done=K status=S ms=T; each invalidates key K
 *     wait I N SIZE MS      takes N messages, or all of MS milliseconds and
 *                           what follows without a pause, and posts as many
 *                           receives anew: done=K bad=B status=S, and key=K,
 *                           if the last one invalidated one
 *     window I              binds a memory window of type 2: rkey=K
 *     target I [sealed]     memory for "mix", in a memfd or not: addr=A rkey=K
 *     mix I SIZE MS A K     what mix.h has, for MS ms: sends=, writes=, adds=
 *                           that were acknowledged, posted=all kinds, wrong=
 *                           WRITEs that were not read back as they were, and
 *                           adds whose result was not the one before plus one,
 *                           status=S ms=T
 *     verify I N SIZE [M]   whether the memory holds the last of N WRITEs, if
 *                           up to M came after them: bad=B counter=C
 *     enough [N]            ends a "mix" or a "wait" before its time
 *     state I               state=S
 *     fail I                takes it to ERR
 *     reset I               to RESET: it may be connected again
 *     port                  state=S
 *     hog                   takes every descriptor that is left
 *     unhog                 closes those again
 *     fork                  a child that only sleeps: pid=P
 *
 * The bytes of message number K of a QP are K, K + 1 and so on, modulo 256; a
 * UD QP hears one sender, whose K need not be 0 at first.
 * 'status' is the first that was no success; 'send' stops there. */

#include <arpa/inet.h>
#include <errno.h>
#include <infiniband/verbs.h>
#include <poll.h>
#include <sched.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "programs/verbs-peer.h"
#include "support/qp-states.h"

#define MAX_QPS 128
#define MAX_HELD 70000
#define GRH_SIZE 40
#define QKEY 0x1234567

static struct ibv_context *context;
struct ibv_pd *pd;
static struct peer peers[MAX_QPS];
static unsigned int n_peers;
static size_t slot_size;        /* Of SENDs: PVRDMA_PEER_SIZE or MAX_SIZE. */

/* What "get" holds. */
static void *held[3][MAX_HELD];
static unsigned int n_held[3];
static struct ibv_cq *common_cq;
static uint8_t byte;

uint64_t
now_ms(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return ts.tv_sec * 1000ull + ts.tv_nsec / 1000000;
}

/* Nothing came.  Where PVRDMA_PEER_PAUSE_US is set others may need the
 * processor more than we do: a device that is a program of the kernel. */
void
idle(void)
{
    const char *pause = getenv("PVRDMA_PEER_PAUSE_US");

    if (pause) {
        usleep(atoi(pause));
    } else {
        sched_yield();
    }
}

/* The N of "enough N": how many messages the sender has completed. */
static uint64_t n_announced;

/* Was "enough" said while we were at something? */
bool
had_enough(void)
{
    static unsigned int n_calls;
    struct pollfd pfd = { .fd = STDIN_FILENO, .events = POLLIN };
    char line[32];

    if (++n_calls % 64 || poll(&pfd, 1, 0) <= 0
        || !fgets(line, sizeof line, stdin)
        || strncmp(line, "enough", strlen("enough"))) {
        return false;
    }
    n_announced = strtoull(line + strlen("enough"), NULL, 10);
    return true;
}

/* Objects by the number. */

static int
kind_from_string(const char *s)
{
    return !strcmp(s, "qp") ? 0 : !strcmp(s, "cq") ? 1
           : !strcmp(s, "mr") ? 2 : -1;
}

static struct ibv_qp *
create_qp(struct ibv_cq *cq, unsigned int depth, enum ibv_qp_type type)
{
    struct ibv_qp_init_attr init = {
        .send_cq = cq,
        .recv_cq = cq,
        .qp_type = type,
        .cap = { .max_send_wr = depth, .max_recv_wr = depth,
                 .max_send_sge = 1, .max_recv_sge = 1 },
    };

    return ibv_create_qp(pd, &init);
}

static void *
create_one(int kind)
{
    if (kind == 0) {
        if (!common_cq) {
            common_cq = ibv_create_cq(context, 16, NULL, NULL, 0);
        }
        return common_cq ? create_qp(common_cq, 1, IBV_QPT_RC)
                          : NULL;
    }
    return (kind == 1 ? (void *) ibv_create_cq(context, 1, NULL, NULL, 0)
            : (void *) ibv_reg_mr(pd, &byte, 1, 0));
}

static int
destroy_one(int kind, void *object)
{
    return (kind == 0 ? ibv_destroy_qp(object)
            : kind == 1 ? ibv_destroy_cq(object) : ibv_dereg_mr(object));
}

static void
get(int kind, unsigned int n)
{
    unsigned int got = 0;
    int error = 0;

    while (got < n && n_held[kind] < MAX_HELD && !error) {
        void *object = create_one(kind);

        error = object ? 0 : errno;
        if (object) {
            held[kind][n_held[kind]++] = object;
            got++;
        }
    }
    printf("ok got=%u errno=%d\n", got, error);
}

static void
put(int kind, unsigned int n)
{
    int error = 0;

    for (; n && n_held[kind] && !error; n--) {
        error = destroy_one(kind, held[kind][--n_held[kind]]);
    }
    printf(error ? "error %s\n" : "ok\n", strerror(error));
}

/* QPs that talk. */

static int
start_ud(struct peer *p)
{
    p->grh = GRH_SIZE;
    return qp_raise(p->qp, (struct ibv_qp_attr) { .port_num = 1,
                                                  .qkey = QKEY },
                    IBV_QPS_INIT, IBV_QPS_RTS);
}

static int
set_destination(struct peer *p, uint32_t qpn, const char *gid,
                unsigned int sgid_index)
{
    struct ibv_ah_attr attr = { .is_global = 1, .port_num = 1,
                                .grh = { .hop_limit = 1,
                                         .sgid_index = sgid_index } };

    if (inet_pton(AF_INET6, gid, &attr.grh.dgid) != 1) {
        return EINVAL;
    }
    if (p->ah) {
        ibv_destroy_ah(p->ah);
    }
    p->ah = ibv_create_ah(pd, &attr);
    p->to_qpn = qpn;
    return p->ah ? 0 : errno;
}

static int
join_group(struct peer *p, const char *mgid)
{
    union ibv_gid gid;

    return inet_pton(AF_INET6, mgid, &gid) == 1
           ? ibv_attach_mcast(p->qp, &gid, 0) : EINVAL;
}

/* Returns the number in the environment variable 'name', or 'otherwise'. */
static int
setting(const char *name, int otherwise)
{
    const char *value = getenv(name);

    return value ? atoi(value) : otherwise;
}

static void
make_peer(enum ibv_qp_type type)
{
    struct peer *p = &peers[n_peers];
    char gid_string[INET6_ADDRSTRLEN];
    union ibv_gid gid;

    if (n_peers == MAX_QPS) {
        puts("error too many");
        return;
    }
    p->buffer = malloc(2 * DEPTH * slot_size);
    p->cq = ibv_create_cq(context, 2 * DEPTH, NULL, NULL, 0);
    p->mr = p->buffer ? ibv_reg_mr(pd, p->buffer, 2 * DEPTH * slot_size,
                                   IBV_ACCESS_LOCAL_WRITE) : NULL;
    p->qp = p->cq ? create_qp(p->cq, DEPTH, type) : NULL;
    if (!p->qp || !p->mr
        || ibv_query_gid(context, 1, setting("PVRDMA_PEER_GID", 0), &gid)
        || (type == IBV_QPT_UD && start_ud(p))) {
        printf("error %s\n", strerror(errno));
        return;
    }
    inet_ntop(AF_INET6, &gid, gid_string, sizeof gid_string);
    printf("ok qp=%u qpn=%u gid=%s\n", n_peers++, p->qp->qp_num, gid_string);
}

static int
connect_peer(struct peer *p, uint32_t qpn, const char *gid)
{
    union ibv_gid raw;

    if (inet_pton(AF_INET6, gid, &raw) != 1) {
        return EINVAL;
    }
    struct ibv_qp_attr attr = qp_usual_attr(raw, qpn);
    attr.qp_access_flags = IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_READ
                           | IBV_ACCESS_REMOTE_ATOMIC;
    attr.path_mtu = setting("PVRDMA_PEER_MTU", IBV_MTU_4096);
    attr.ah_attr.grh.sgid_index = setting("PVRDMA_PEER_GID", 0);
    attr.max_rd_atomic = attr.max_dest_rd_atomic = MIX_RD_ATOMIC;
    /* 14: 67 ms; seven retries make half a second. */
    attr.timeout = setting("PVRDMA_PEER_TIMEOUT", 14);
    attr.retry_cnt = setting("PVRDMA_PEER_RETRIES", attr.retry_cnt);
    return qp_raise(p->qp, attr, IBV_QPS_INIT, IBV_QPS_RTS);
}

uint8_t *
slot(struct peer *p, bool received, uint64_t number)
{
    return p->buffer + (received * DEPTH + number % DEPTH) * slot_size;
}

static int
post_recv(struct peer *p, uint32_t size)
{
    struct ibv_sge sge = { (uintptr_t) slot(p, true, p->n_posted),
                           size + p->grh, p->mr->lkey };
    struct ibv_recv_wr wr = { .wr_id = p->n_posted, .sg_list = &sge,
                              .num_sge = 1 }, *bad;
    int error = ibv_post_recv(p->qp, &wr, &bad);

    p->n_posted += !error;
    return error;
}

static int
post_send(struct peer *p, uint32_t size)
{
    uint8_t *data = slot(p, false, p->n_sent);
    struct ibv_sge sge = { (uintptr_t) data, size, p->mr->lkey };
    struct ibv_send_wr wr = { .wr_id = p->n_sent, .sg_list = &sge,
                              .num_sge = 1, .opcode = IBV_WR_SEND,
                              .send_flags = IBV_SEND_SIGNALED }, *bad;

    if (p->key) {
        wr.opcode = IBV_WR_SEND_WITH_INV;
        wr.invalidate_rkey = p->key;
    }
    if (p->ah) {
        wr.wr.ud.ah = p->ah;
        wr.wr.ud.remote_qpn = p->to_qpn;
        wr.wr.ud.remote_qkey = QKEY;
    }
    for (uint32_t i = 0; i < size; i++) {
        data[i] = p->n_sent + i;
    }
    int error = ibv_post_send(p->qp, &wr, &bad);
    p->n_sent += !error;
    return error;
}

static void
send_messages(struct peer *p, uint64_t n, uint32_t size, uint64_t ms)
{
    uint64_t start = now_ms(), first = p->n_acked;
    enum ibv_wc_status status = IBV_WC_SUCCESS;
    int error = 0;

    bool more = true;
    while ((more || p->n_acked < p->n_sent) && status == IBV_WC_SUCCESS
           && !error) {
        struct ibv_wc wc;

        /* What is outstanding at the end is waited for. */
        more = now_ms() - start < ms && (!n || p->n_sent - first < n);
        if (more && p->n_sent - p->n_acked < DEPTH) {
            error = post_send(p, size);
        } else if (now_ms() - start > ms + DRAIN_MS) {
            puts(DRAIN_ERROR);
            return;
        }
        if (ibv_poll_cq(p->cq, 1, &wc) > 0) {
            status = wc.status;
            p->n_acked += status == IBV_WC_SUCCESS;
        } else {
            idle();
        }
    }
    if (error) {
        printf("error post: %s\n", strerror(error));
        return;
    }
    printf("ok done=%llu status=%d ms=%llu\n",
           (unsigned long long) (p->n_acked - first), status,
           (unsigned long long) (now_ms() - start));
}

static void
wait_messages(struct peer *p, uint64_t n, uint32_t size, uint64_t ms)
{
    uint64_t start = now_ms(), last = start, done = 0, bad = 0;
    enum ibv_wc_status status = IBV_WC_SUCCESS;
    char from[INET6_ADDRSTRLEN] = "";   /* Datagrams: the last one's GID. */
    uint32_t key = 0;

    n_announced = 0;
    while (status == IBV_WC_SUCCESS && done < n
           && (now_ms() - start < ms
               || now_ms() - last < (done && done == n_announced
                                      ? SURPLUS_MS : QUIET_MS))) {
        struct ibv_wc wc;

        if (ibv_poll_cq(p->cq, 1, &wc) <= 0) {
            if (had_enough()) {
                ms = 0;
            }
            idle();
            continue;
        }
        last = now_ms();
        status = wc.status;
        key = wc.wc_flags & IBV_WC_WITH_INV ? wc.invalidated_rkey : 0;
        if (status == IBV_WC_SUCCESS) {
            const uint8_t *data = slot(p, true, wc.wr_id) + p->grh;
            bool good = wc.wr_id == p->n_received
                        && wc.byte_len == size + p->grh;

            if (p->grh && !p->n_received) {
                p->base = data[0];      /* The sender began before. */
            }
            if (p->grh) {
                inet_ntop(AF_INET6, data - GRH_SIZE + 8, from, sizeof from);
            }

            for (uint32_t i = 0; i < size; i++) {
                good = good && data[i] == (uint8_t) (p->base + p->n_received
                                                      + i);
            }
            p->n_received++;
            bad += !good;
            done++;
            post_recv(p, size);
        }
    }
    printf("ok done=%llu bad=%llu status=%d", (unsigned long long) done,
           (unsigned long long) bad, status);
    if (key) {
        printf(" key=%u", key);
    }
    if (from[0]) {
        printf(" from=%s", from);
    }
    putchar('\n');
}

static void
fork_child(void)
{
    pid_t pid = fork();

    if (!pid) {
        /* It keeps what it inherited, but for the answers' pipe. */
        fclose(stdin);
        close(1);
        close(2);
        sleep(60);
        _exit(0);
    }
    printf("ok pid=%d\n", (int) pid);
}

/* Commands. */

static void
show_state(struct peer *p)
{
    struct ibv_qp_init_attr init;
    struct ibv_qp_attr attr;
    int error = ibv_query_qp(p->qp, &attr, IBV_QP_STATE, &init);

    printf(error ? "error\n" : "ok state=%d\n", attr.qp_state);
}

static void
change_state(struct peer *p, enum ibv_qp_state state)
{
    struct ibv_qp_attr attr = { .qp_state = state };
    int error = ibv_modify_qp(p->qp, &attr, IBV_QP_STATE);

    printf(error ? "error %s\n" : "ok\n", strerror(error));
}

static void
show_port(void)
{
    struct ibv_port_attr attr;

    memset(&attr, 0, sizeof attr);
    int error = ibv_query_port(context, 1, &attr);

    printf(error ? "error\n" : "ok state=%d\n", attr.state);
}

static void
run_peer(const char *line)
{
    unsigned int i, size, qpn, index = 0;
    unsigned long long n, ms;
    char name[8], gid[64];

    if (sscanf(line, "%7s %u", name, &i) != 2 || i >= n_peers) {
        puts("error no such QP");
        return;
    }
    struct peer *p = &peers[i];
    p->key = 0;
    if (sscanf(line, "connect %*u %u %63s", &qpn, gid) == 2) {
        int error = connect_peer(p, qpn, gid);
        printf(error ? "error %s\n" : "ok\n", strerror(error));
    } else if (sscanf(line, "to %*u %u %63s %u", &qpn, gid, &index) >= 2) {
        int error = set_destination(p, qpn, gid, index);
        printf(error ? "error %s\n" : "ok\n", strerror(error));
    } else if (sscanf(line, "join %*u %63s", gid) == 1) {
        int error = join_group(p, gid);
        printf(error ? "error %s\n" : "ok\n", strerror(error));
    } else if (sscanf(line, "recv %*u %llu %u", &n, &size) == 2
               && size + p->grh <= slot_size) {
        int error = 0;

        while (n-- && !error) {
            error = post_recv(p, size);
        }
        printf(error ? "error %s\n" : "ok\n", strerror(error));
    } else if (sscanf(line, "send %*u %llu %u %llu %u", &n, &size, &ms,
                      &p->key) >= 3 && size <= slot_size) {
        send_messages(p, n, size, ms);
    } else if (sscanf(line, "wait %*u %llu %u %llu", &n, &size, &ms) == 3
               && size + p->grh <= slot_size) {
        wait_messages(p, n, size, ms);
    } else if (!strcmp(name, "window")) {
        peer_bind_window(p);
    } else if (!strcmp(name, "state")) {
        show_state(p);
    } else if (!strcmp(name, "fail") || !strcmp(name, "reset")) {
        change_state(p, *name == 'f' ? IBV_QPS_ERR : IBV_QPS_RESET);
    } else {
        peer_run_mix_command(p, line);
    }
}

/* Takes all free descriptors, under a limit that cannot be raised, or closes
 * them again. */
static void
hog(bool take)
{
    static int fds[64];
    static int n;
    const struct rlimit limit = { 64, 64 };

    if (take && setrlimit(RLIMIT_NOFILE, &limit)) {
        printf("error setrlimit\n");
        return;
    }
    while (take && (fds[n] = dup(STDIN_FILENO)) >= 0) {
        n++;
    }
    while (!take && n) {
        close(fds[--n]);
    }
    printf("ok\n");
}

static void
run_command(const char *line)
{
    char kind[4];
    unsigned int n;

    if (sscanf(line, "get %3s %u", kind, &n) == 2
        && kind_from_string(kind) >= 0) {
        get(kind_from_string(kind), n);
    } else if (sscanf(line, "put %3s %u", kind, &n) == 2
               && kind_from_string(kind) >= 0) {
        put(kind_from_string(kind), n);
    } else if (!strcmp(line, "qp\n")) {
        make_peer(IBV_QPT_RC);
    } else if (!strcmp(line, "ud\n")) {
        make_peer(IBV_QPT_UD);
    } else if (!strcmp(line, "port\n")) {
        show_port();
    } else if (!strcmp(line, "hog\n") || !strcmp(line, "unhog\n")) {
        hog(line[0] == 'h');
    } else if (!strcmp(line, "fork\n")) {
        fork_child();
    } else if (!strncmp(line, "enough", strlen("enough"))) {
        return;                 /* It came too late. */
    } else {
        run_peer(line);
    }
    fflush(stdout);
}

int
main(void)
{
    struct ibv_device **list = ibv_get_device_list(NULL);
    const char *size = getenv("PVRDMA_PEER_SIZE");
    char line[256];

    slot_size = size ? strtoul(size, NULL, 0) : MAX_SIZE;
    if (!list || !list[0] || !(context = ibv_open_device(list[0]))) {
        printf("error no device: %s\n", strerror(errno));
        return 1;
    }
    ibv_free_device_list(list);
    pd = ibv_alloc_pd(context);
    if (!pd) {
        printf("error no PD: %s\n", strerror(errno));
        return 1;
    }
    puts("ok");
    fflush(stdout);
    while (fgets(line, sizeof line, stdin)) {
        run_command(line);
    }
    return 0;
}
