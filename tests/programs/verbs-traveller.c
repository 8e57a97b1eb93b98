/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A guest that can go on in another process, as a virtual machine does on
 * another host; for black-box tests.
 *
 *     verbs-traveller PORT-DIRECTORY
 *
 * It is a front end of its own on the verbs core, with one QP.  All that it
 * knows (what it sends, has received, is written to, and how far it is) lies
 * in one piece of memory at a fixed address, its RAM, which travels with the
 * QP as bytes in a file.  It leaves and arrives by endpoint/handover.h, as a
 * VM's device does:
 *
 *     freeze FILE           stops, writes all of it to FILE, and ends:
 *                           outstanding=N unpolled=M
 *     thaw FILE             instead of "qp": goes on
 *
 * Else it takes these commands as verbs-peer does, and for one QP, 0:
 *
 *     qp, connect, recv, target, verify
 *     wait 0 N SIZE MS      N is for ever
 *     mix 0 SIZE MS A K
 *     both 0 SIZE MS A K    mix and wait, at once: what either has to say
 *     enough
 *
 * It takes commands at any time; what wait, mix and both come to, it says when
 * they are over, wherever it is by then.  The clock has to be the same. */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "endpoint/handover.h"
#include "path/export.h"
#include "programs/verbs-peer.h"
#include "progress/cq-poll.h"
#include "verbs/cq.h"
#include "verbs/device.h"
#include "verbs/mr.h"
#include "verbs/qp.h"

#define KEY 0x77aa01u
#define RECEIVED (UINT64_C(1) << 63)    /* In a wr_id: it is a receive. */
#define ALL_ACCESS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                    | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC)

struct ram {
    /* See mix.h. */
    uint8_t target[DEPTH][MAX_SIZE];
    uint64_t counter;
    uint8_t send[DEPTH][MAX_SIZE];
    uint8_t recv[DEPTH][MAX_SIZE];

    bool mixes, waits;          /* What it is at. */
    uint32_t size;
    uint64_t until_ms;

    struct mix mix;
    uint32_t send_status;

    /* Receiver. */
    uint64_t n_recvs;           /* Posted. */
    uint64_t n_received, n_bad;
    uint64_t last_ms;           /* When the last one came. */
    uint32_t recv_status;

    uint32_t qpn;

    /* What the CQ had at the freeze. */
    struct wc unpolled[4 * DEPTH];
    int n_unpolled;
};

static struct ram *const ram = (struct ram *) UINT64_C(0x5a0000000000);

static struct device *device;
static struct pd *pd_;
static struct mr *mr;
static struct cq *cq;
static struct qp *qp;

static sem_t answered;          /* The agent has answered handover_ask()... */
static int answer;              /* ...with this. */

static uint64_t
clock_ms(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return ts.tv_sec * 1000ull + ts.tv_nsec / 1000000;
}

static void
device_event(void *aux, enum device_event event, void *object)
{
    (void) aux;
    (void) object;
    fprintf(stderr, "event %d\n", (int) event);
}

static void
device_left(void *aux, unsigned int step, int error)
{
    (void) aux;
    (void) step;
    if (error != PORT_VM_ASK_AGAIN) {
        answer = error;
        sem_post(&answered);
    }
}

static void
cq_event(struct cq *cq_)
{
    (void) cq_;                 /* It polls. */
}

/* What answers are made of. */
static void
say(int error)
{
    printf(error ? "error %s\n" : "ok\n", strerror(error));
}

/* Birth. */

static int
open_ram(void)
{
    static const struct cq_ops ops = { .event = cq_event };
    struct mr_extent extent = { (uint8_t *) ram, sizeof *ram };
    void *p = mmap(ram, sizeof *ram, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0);

    if (p != ram) {
        return p == MAP_FAILED ? errno : EEXIST;
    }
    int error = mr_reg(pd_, &extent, 1, (uintptr_t) ram, ALL_ACCESS, KEY, NULL,
                       &mr);
    return error ? error : cq_create(device, 4 * DEPTH, &ops, NULL, &cq);
}

/* 'qpn' is 0 for any number. */
static int
create_qp(uint32_t qpn)
{
    struct qp_init init = {
        .type = QP_RC, .send_cq = cq, .recv_cq = cq, .qpn = qpn,
        .max_send_wr = DEPTH, .max_recv_wr = DEPTH,
        .max_send_sge = 1, .max_recv_sge = 1,
    };

    return qp_create(pd_, &init, &qp);
}

static void
make_qp(void)
{
    char gid[INET6_ADDRSTRLEN];
    struct device_attr attr;
    int error = open_ram();

    error = error ? error : create_qp(0);
    if (error) {
        say(error);
        return;
    }
    ram->qpn = qp->qpn;
    device_get_attr(device, &attr);
    inet_ntop(AF_INET6, attr.gids[0].raw, gid, sizeof gid);
    printf("ok qp=0 qpn=%u gid=%s\n", qp->qpn, gid);
}

static int
connect_qp(uint32_t qpn, const char *gid)
{
    struct qp_attr attr = {
        .state = QPS_INIT, .port = 1, .access = ALL_ACCESS, .path_mtu = 5,
        .dest_qpn = qpn, .has_grh = true, .max_dest_rd_atomic = MIX_RD_ATOMIC,
        .max_rd_atomic = MIX_RD_ATOMIC, .min_rnr_timer = 12, .timeout = 18,
        .retry_cnt = 7, .rnr_retry = 7,
    };

    if (inet_pton(AF_INET6, gid, attr.dgid) != 1) {
        return EINVAL;
    }
    int error = qp_modify(qp, &attr, QP_STATE | QP_PKEY_INDEX | QP_PORT
                                     | QP_ACCESS_FLAGS);
    attr.state = QPS_RTR;
    error = error ? error
            : qp_modify(qp, &attr, QP_STATE | QP_AV | QP_PATH_MTU | QP_DEST_QPN
                                   | QP_RQ_PSN | QP_MAX_DEST_RD_ATOMIC
                                   | QP_MIN_RNR_TIMER);
    attr.state = QPS_RTS;
    return error ? error
           : qp_modify(qp, &attr, QP_STATE | QP_SQ_PSN | QP_TIMEOUT
                                  | QP_RETRY_CNT | QP_RNR_RETRY
                                  | QP_MAX_QP_RD_ATOMIC);
}

/* Life. */

static int
post_recv(uint32_t size)
{
    spin_lock(&qp->rq->lock);
    struct rwqe *wqe = rq_next(qp->rq);
    if (wqe) {
        wqe->wr_id = ram->n_recvs | RECEIVED;
        wqe->n_sge = 1;
        wqe->length = size;
        wqe->sge[0] = (struct sge) {
            (uintptr_t) ram->recv[ram->n_recvs++ % DEPTH], size, KEY };
        rq_commit(qp->rq);
    }
    spin_unlock(&qp->rq->lock);
    rq_posted(qp);
    return wqe ? 0 : ENOMEM;
}

/* Makes 'wqe' the next request of the mix. */
static void
fill_mixed(struct swqe *wqe)
{
    static const uint8_t opcodes[MIX_KINDS] = {
        [MIX_SEND] = WR_SEND,
        [MIX_WRITE] = WR_RDMA_WRITE,
        [MIX_READ] = WR_RDMA_READ,
        [MIX_ADD] = WR_ATOMIC_FETCH_AND_ADD,
    };
    const struct mix *mix = &ram->mix;
    uint8_t *data = ram->send[mix->n_posted % DEPTH];
    struct mix_request next = mix_next(mix, data);

    wqe->wr_id = mix->n_posted;
    wqe->opcode = opcodes[next.kind];
    wqe->flags = WR_SIGNALED;
    wqe->n_sge = 1;
    wqe->length = next.length;
    wqe->remote_addr = next.remote_addr;
    wqe->rkey = mix->rkey;
    wqe->compare_add = 1;
    wqe->sge[0] = (struct sge) { (uintptr_t) data, next.length, KEY };
}

static void
post_mixed(void)
{
    qp_lock(qp);
    struct swqe *wqe = sq_next(qp);
    if (wqe) {
        fill_mixed(wqe);
        if (!sq_commit(qp)) {
            ram->mix.n_posted++;
        }
    }
    qp_unlock(qp);
}

static void
take_sent(const struct wc *wc)
{
    struct mix *mix = &ram->mix;

    if (ram->send_status) {
        return;                 /* The first one counts. */
    }
    ram->send_status = wc->wr_id == mix->n_done || wc->status ? wc->status
                       : WC_GENERAL_ERR;
    if (!ram->send_status) {
        mix_executed(mix, ram->send[mix->n_done % DEPTH]);
    }
}

static void
take_received(const struct wc *wc)
{
    const uint8_t *data = ram->recv[ram->n_received % DEPTH];
    bool good = wc->wr_id == (ram->n_received | RECEIVED)
                && wc->byte_len == ram->size;

    ram->last_ms = clock_ms();
    ram->recv_status = wc->status;
    if (wc->status) {
        return;
    }
    for (uint32_t i = 0; i < ram->size; i++) {
        good = good && data[i] == (uint8_t) (ram->n_received + i);
    }
    ram->n_received++;
    ram->n_bad += !good;
    post_recv(ram->size);
}

static void
take_completions(const struct wc *wc, int n)
{
    for (int i = 0; i < n; i++) {
        if (wc[i].wr_id & RECEIVED) {
            take_received(&wc[i]);
        } else {
            take_sent(&wc[i]);
        }
    }
}

static void
print_traffic(void)
{
    printf("ok");
    if (ram->mixes) {
        mix_print(&ram->mix);
    }
    if (ram->waits) {
        printf(" done=%llu bad=%llu", (unsigned long long) ram->n_received,
               (unsigned long long) ram->n_bad);
    }
    printf(" status=%u\n", ram->mixes && ram->send_status ? ram->send_status
                           : ram->recv_status);
}

/* Says what 'mix', 'wait' and 'both' came to, when they are over. */
static void
end_traffic(uint64_t now)
{
    bool sent = !ram->mixes || ram->send_status
                || (now >= ram->until_ms && !mix_under_way(&ram->mix));
    bool received = !ram->waits || ram->recv_status
                    || (now >= ram->until_ms
                        && now >= ram->last_ms + 5 * QUIET_MS);

    if (sent && received) {
        print_traffic();
    } else if (!sent && now >= ram->until_ms + DRAIN_MS) {
        puts(DRAIN_ERROR);
    } else {
        return;
    }
    fflush(stdout);
    ram->mixes = ram->waits = false;
}

static void
run_traffic(void)
{
    uint64_t now = clock_ms();
    struct wc wc[16];

    while (ram->mixes && now < ram->until_ms && !ram->send_status
           && mix_under_way(&ram->mix) < DEPTH) {
        post_mixed();
    }
    int n = cq_poll(cq, 16, wc);
    take_completions(wc, n);
    if (!n) {
        sched_yield();
    }
    end_traffic(now);
}

static void
start_traffic(bool mixes, bool waits, uint32_t size, uint64_t ms)
{
    ram->mixes = mixes;
    ram->waits = waits;
    ram->size = size;
    ram->last_ms = clock_ms();
    ram->until_ms = ram->last_ms + ms;
}

/* Another life. */

/* A file has the RAM, and then the QP. */
static uint8_t qp_bytes[65536];

static int
write_all(const char *name, size_t qp_size)
{
    FILE *f = fopen(name, "wb");

    if (!f) {
        return errno;
    }
    bool ok = fwrite(ram, sizeof *ram, 1, f) == 1
              && fwrite(qp_bytes, qp_size, 1, f) == 1;
    return fclose(f) || !ok ? EIO : 0;
}

/* Returns 0 once the agent lets the endpoint leave. */
static int
ask_to_leave(void)
{
    uint64_t deadline = clock_ms() + DRAIN_MS;

    do {
        int error = handover_ask(device, PORT_VM_RELOAD, 0);

        if (error) {
            return error;
        }
        TEMP_FAILURE_RETRY(sem_wait(&answered));
    } while (answer == PORT_VM_QP_BUSY && clock_ms() < deadline);
    return answer;
}

static int
leave(const char *name)
{
    size_t size;
    int error = ask_to_leave();

    if (error) {
        return error;
    }
    handover_freeze(device);
    ram->n_unpolled = cq_poll(cq, 4 * DEPTH, ram->unpolled);
    error = qp_export(qp, qp_bytes, sizeof qp_bytes, &size);
    error = error ? error : write_all(name, size);
    error = error ? error : qp_destroy(qp);
    error = error ? error : cq_destroy(cq);
    error = error ? error : mr_dereg(mr);
    error = error ? error : pd_dealloc(pd_);
    if (!error) {
        device_close(device);
    }
    return error;
}

static void
freeze(const char *name)
{
    uint64_t outstanding = mix_under_way(&ram->mix);
    int error = leave(name);

    if (error) {
        say(error);
        return;
    }
    printf("ok outstanding=%llu unpolled=%d\n",
           (unsigned long long) outstanding, ram->n_unpolled);
    exit(0);
}

/* Makes the QP that was exported to 'qp_bytes'.  The agent may hear of it
 * before it has heard that the old process is gone: its number is not free
 * then. */
static int
make_qp_again(size_t size)
{
    uint64_t deadline = clock_ms() + DRAIN_MS;
    int error;

    while ((error = create_qp(ram->qpn)) && clock_ms() < deadline) {
        usleep(1000);
    }
    if (error) {
        return error;
    }
    handover_freeze(device);
    error = qp_import(qp, qp_bytes, size);
    return error ? error : handover_thaw(device);
}

static int
thaw(const char *name)
{
    FILE *f = fopen(name, "rb");
    int error = f ? open_ram() : errno;

    if (!error) {
        error = fread(ram, sizeof *ram, 1, f) == 1
                ? make_qp_again(fread(qp_bytes, 1, sizeof qp_bytes, f))
                : EINVAL;
    }
    if (!error) {
        take_completions(ram->unpolled, ram->n_unpolled);
    }
    if (f) {
        fclose(f);
    }
    return error;
}

/* Commands. */

static void
run_qp_command(const char *line)
{
    unsigned int size, qpn, rkey, more = 0;
    unsigned long long n, ms, addr;
    char word[8], gid[64];

    if (sscanf(line, "connect 0 %u %63s", &qpn, gid) == 2) {
        say(connect_qp(qpn, gid));
    } else if (sscanf(line, "recv 0 %llu %u", &n, &size) == 2
               && size <= MAX_SIZE) {
        int error = 0;
        while (n-- && !error) {
            error = post_recv(size);
        }
        say(error);
    } else if (!strcmp(line, "target 0\n")) {
        printf("ok addr=%llu rkey=%u\n",
               (unsigned long long) (uintptr_t) ram->target, KEY);
    } else if (sscanf(line, "verify 0 %llu %u %u", &n, &size, &more) >= 2
               && size >= sizeof(uint64_t) && size <= MAX_SIZE) {
        mix_verify((const uint8_t *) ram, n, size, more);
    } else if (sscanf(line, "wait 0 %llu %u %llu", &n, &size, &ms) == 3
               && size <= MAX_SIZE) {
        start_traffic(false, true, size, ms);
    } else if (!strncmp(line, "enough", strlen("enough"))) {
        ram->until_ms = clock_ms();
    } else if (sscanf(line, "%7s 0 %u %llu %llu %u", word, &size, &ms, &addr,
                      &rkey) == 5
               && (!strcmp(word, "mix") || !strcmp(word, "both"))
               && size >= sizeof(uint64_t) && size <= MAX_SIZE) {
        ram->mix = (struct mix) { .size = size, .rkey = rkey, .addr = addr };
        start_traffic(true, word[0] == 'b', size, ms);
    } else {
        puts("error no such command");
    }
}

static void
run_command(const char *line)
{
    char name[256];

    if (!strcmp(line, "qp\n") && !qp) {
        make_qp();
    } else if (sscanf(line, "thaw %255s", name) == 1 && !qp) {
        say(thaw(name));
    } else if (sscanf(line, "freeze %255s", name) == 1 && qp) {
        freeze(name);
    } else if (qp) {
        run_qp_command(line);
    } else {
        puts("error no QP");
    }
    fflush(stdout);
}

/* Runs until there is no more standard input. */
static void
run(void)
{
    char line[512];
    size_t used = 0;

    for (;;) {
        bool busy = qp && (ram->mixes || ram->waits);
        struct pollfd pfd = { .fd = 0, .events = POLLIN };

        if (poll(&pfd, 1, busy ? 0 : -1) > 0) {
            ssize_t n = read(0, line + used, 1);
            if (n <= 0 || used + 2 >= sizeof line) {
                return;
            } else if (line[used++] == '\n') {
                line[used] = '\0';
                used = 0;
                run_command(line);
            }
        } else if (busy) {
            run_traffic();
        }
    }
}

int
main(int argc, char *argv[])
{
    static const struct device_ops ops = {
        .event = device_event, .vm = true, .left = device_left,
    };

    if (argc != 2) {
        fprintf(stderr, "usage: %s PORT-DIRECTORY\n", argv[0]);
        return 2;
    }
    sem_init(&answered, 0, 0);
    int error = device_open(argv[1], &ops, NULL, &device);
    error = error ? error : pd_alloc(device, NULL, &pd_);
    say(error);
    fflush(stdout);
    if (!error) {
        run();
    }
    return error != 0;
}
