/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The checked traffic of mix.h on many QPs at once.
 *
 * usage: verbs-many ADDRESS
 *        vm-many SOCKET ADDRESS
 *
 * Each command on standard input has a line of KEY=VALUE words as its answer.
 * The first line comes unasked.
 *
 *   qp KIND SIZE       Makes a QP (enum qp_kind) for messages of up to SIZE:
 *                      i= qpn= addr= rkey=.  qpn=0 asks for another try.
 *   connect I QPN ADDR RKEY ADDRESS
 *   run I GAP          Sends batches about GAP ms apart, or with 0 no more.
 *   destroy I
 *   counts             I=COUNT,... for each QP; see print_counts().
 *   spin 0|1           Whether it polls without a pause, or waits for events.
 *   pause, cont        Stop and start all traffic, as for a VM.
 *
 * An RC QP sends runs of small or of large messages, which makes the library
 * move it between lanes. */

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "programs/many/many.h"

#define SMALL_SIZE 200
#define GRH_SIZE 40
#define TICK_MS 10

/* A QP's region has slots of its size: the targets and the counter of mix.h,
 * and then these. */
enum { FIRST_OUT = DEPTH + 1, FIRST_IN = FIRST_OUT + DEPTH,
       N_SLOTS = FIRST_IN + DEPTH };

/* A wr_id has a number, a QP's index, and one of these. */
enum queue { QUEUE_SEND, QUEUE_RECV, QUEUE_SHARED };
#define WR_ID(N, I, QUEUE) \
    ((uint64_t) (N) << 16 | (uint64_t) (I) << 2 | (QUEUE))

static struct conn {
    struct region region;       /* Stays for the next QP of this size. */
    uint32_t size;
    uint32_t qpn;               /* 0: the entry is free. */
    enum qp_kind kind;
    uint32_t peer_rkey;
    uint64_t peer_addr;
    uint64_t gap_ms, next_ms;

    struct mix mix;             /* The present run. */
    uint64_t run_length;        /* Its requests. */

    uint64_t status;            /* The first error that is no flush. */
    uint64_t n_posted, n_done, n_sends, n_adds;
    uint64_t n_recvs, n_got;    /* Receives posted, and completed. */
    uint64_t n_wrong;
    uint64_t seen[64];          /* The last datagrams' numbers, plus 1. */
} conns[MAX_QPS];
static int n_conns;

static struct region shared;
static bool spins, is_paused;
static unsigned int dice;

void
must(int error, const char *what)
{
    if (error) {
        printf("fatal: %s: %s\n", what, strerror(error));
        exit(EXIT_FAILURE);
    }
}

static uint64_t
roll(uint64_t n)
{
    return (uint64_t) rand_r(&dice) % n;
}

static uint8_t *
slot(const struct conn *c, uint64_t first, uint64_t n)
{
    return c->region.bytes + (first + n % DEPTH) * c->size;
}

static void
expect(struct conn *c, bool is_right, const char *what)
{
    if (!is_right && !c->n_wrong++) {
        fprintf(stderr, "QP %#"PRIx32": wrong %s\n", c->qpn, what);
    }
}

/* --- Requests --- */

static void
post_recv(int i)
{
    struct conn *c = &conns[i];

    nic_post_recv(i, WR_ID(c->n_recvs, i, QUEUE_RECV), (struct ibv_sge) {
        (uintptr_t) slot(c, FIRST_IN, c->n_recvs), c->size, c->region.lkey });
    c->n_recvs++;
}

static void
post_shared(uint64_t n)
{
    nic_post_recv(-1, WR_ID(n, 0, QUEUE_SHARED), (struct ibv_sge) {
        (uintptr_t) shared.bytes + n * MAX_SIZE, MAX_SIZE, shared.lkey });
}

static void
fill_mixed(struct conn *c, uint8_t *data, struct ibv_send_wr *wr)
{
    static const enum ibv_wr_opcode opcodes[MIX_KINDS] = {
        IBV_WR_SEND, IBV_WR_RDMA_WRITE, IBV_WR_RDMA_READ,
        IBV_WR_ATOMIC_FETCH_AND_ADD,
    };
    struct mix_request next = mix_next(&c->mix, data);
    uint64_t addr = c->peer_addr + next.remote_addr / MAX_SIZE * c->size;

    wr->opcode = opcodes[next.kind];
    wr->sg_list->length = next.length;
    if (next.kind == MIX_ADD) {
        wr->wr.atomic.remote_addr = addr;
        wr->wr.atomic.rkey = c->peer_rkey;
        wr->wr.atomic.compare_add = 1;
    } else {
        wr->wr.rdma.remote_addr = addr;
        wr->wr.rdma.rkey = c->peer_rkey;
    }
    c->n_sends += next.kind == MIX_SEND;
    c->mix.n_posted++;
}

static void
fill_datagram(uint8_t *data, uint64_t number)
{
    for (uint64_t i = 0; i < SMALL_SIZE; i++) {
        data[i] = number * 3 + i;
    }
    memcpy(data, &number, sizeof number);
}

static void
post_send(int i)
{
    struct conn *c = &conns[i];
    uint8_t *data = slot(c, FIRST_OUT, c->n_posted);
    struct ibv_sge sge = { (uintptr_t) data, SMALL_SIZE, c->region.lkey };
    struct ibv_send_wr wr = {
        .wr_id = WR_ID(c->n_posted, i, QUEUE_SEND), .sg_list = &sge,
        .num_sge = 1, .opcode = IBV_WR_SEND, .send_flags = IBV_SEND_SIGNALED,
    };

    if (c->kind == KIND_UD) {
        fill_datagram(data, c->n_posted);
    } else {
        fill_mixed(c, data, &wr);
    }
    nic_post_send(i, &wr);
    c->n_posted++;
}

static void
post_batch(int i)
{
    struct conn *c = &conns[i];

    if (c->mix.n_done == c->run_length) {
        bool is_bulk = !roll(3);

        c->mix = (struct mix) { .size = is_bulk ? c->size : SMALL_SIZE,
                                .first_send = c->n_sends };
        c->run_length = MIX_KINDS * (DEPTH + roll(is_bulk ? 4 : 40));
    }

    uint64_t depth = c->kind == KIND_UD ? 1
                     : c->size < MAX_SIZE ? MIX_KINDS : DEPTH;
    while (c->n_posted - c->n_done < depth
           && c->mix.n_posted < c->run_length) {
        post_send(i);
    }
}

static void
post_due(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);

    uint64_t now_ms = now.tv_sec * 1000 + now.tv_nsec / 1000000;
    for (int i = 0; i < n_conns; i++) {
        struct conn *c = &conns[i];

        if (c->qpn && c->gap_ms && !c->status && now_ms >= c->next_ms) {
            post_batch(i);
            c->next_ms = now_ms + c->gap_ms / 2 + roll(c->gap_ms);
        }
    }
}

/* --- Completions --- */

static void
check_sent(struct conn *c)
{
    const uint8_t *data = slot(c, FIRST_OUT, c->n_done);

    if (c->mix.n_done % MIX_KINDS == MIX_ADD) {
        expect(c, !memcmp(data, &c->n_adds, sizeof c->n_adds), "counter");
        c->n_adds++;
    }
    mix_executed(&c->mix, data);
    expect(c, !c->mix.n_wrong, "data of a READ");
}

/* Datagrams may be lost or reordered. */
static void
check_datagram(struct conn *c, const uint8_t *data, uint32_t size)
{
    uint8_t sent[SMALL_SIZE];
    uint64_t number = 0;

    memcpy(&number, data, sizeof number);
    fill_datagram(sent, number);
    expect(c, size == SMALL_SIZE && !memcmp(data, sent, size), "datagram");
    expect(c, c->seen[number % 64] != number + 1, "repetition");
    c->seen[number % 64] = number + 1;
}

static void
check_received(struct conn *c, const uint8_t *data, uint32_t size)
{
    uint8_t differs = size != SMALL_SIZE && size != c->size;

    if (c->kind == KIND_UD) {
        check_datagram(c, data + GRH_SIZE, size - GRH_SIZE);
        return;
    }
    for (uint32_t i = 0; i < size; i++) {
        differs |= data[i] ^ (uint8_t) (c->n_got + i);
    }
    expect(c, !differs, "data of a SEND");
}

static void
take_shared(const struct ibv_wc *wc, uint64_t n)
{
    for (struct conn *c = conns; c < conns + n_conns; c++) {
        if (c->qpn && c->qpn == wc->qp_num && !wc->status) {
            check_received(c, shared.bytes + n * MAX_SIZE, wc->byte_len);
            c->n_got++;
        }
    }
    post_shared(n);
}

static void
take_own(const struct ibv_wc *wc, int i, uint64_t n)
{
    struct conn *c = &conns[i];

    if (wc->status && (!c->status || c->status == IBV_WC_WR_FLUSH_ERR)) {
        c->status = wc->status;
    }
    if (wc->wr_id % 4 == QUEUE_SEND) {
        expect(c, n == c->n_done, "order of requests");
        if (!c->status && c->kind != KIND_UD) {
            check_sent(c);
        }
        c->n_done++;
        return;
    }
    expect(c, n == c->n_got, "order of receives");
    if (!c->status) {
        check_received(c, slot(c, FIRST_IN, n), wc->byte_len);
        post_recv(i);
    }
    c->n_got++;
}

static void
take_completions(void)
{
    struct ibv_wc wc;

    while (nic_poll(&wc)) {
        if (wc.wr_id % 4 == QUEUE_SHARED) {
            take_shared(&wc, wc.wr_id >> 16);
        } else {
            take_own(&wc, (uint16_t) wc.wr_id >> 2, wc.wr_id >> 16);
        }
    }
}

/* --- Commands --- */

static union ibv_gid
parse_gid(const char *address)
{
    union ibv_gid gid = { .raw = { [10] = 0xff, [11] = 0xff } };

    must(inet_pton(AF_INET, address, &gid.raw[12]) ? 0 : EINVAL, address);
    return gid;
}

static void
create(enum qp_kind kind, uint32_t size)
{
    int i = 0;

    while (i < n_conns && (conns[i].qpn || conns[i].size != size)) {
        i++;
    }
    must(i < MAX_QPS ? 0 : ENOSPC, "qp");

    struct conn *c = &conns[i];
    if (i == n_conns) {
        c->region = nic_register((size_t) N_SLOTS * size);
        n_conns++;
    }
    *c = (struct conn) { c->region, size, nic_create_qp(i, kind), kind };
    memset(c->region.bytes, 0, (size_t) N_SLOTS * size);
    printf(" i=%d qpn=%"PRIu32" addr=%"PRIuPTR" rkey=%"PRIu32, i, c->qpn,
           (uintptr_t) c->region.bytes, c->region.rkey);
}

/* The completions are taken first, since they return receives to the SRQ. */
static void
destroy(int i)
{
    conns[i].status = IBV_WC_WR_FLUSH_ERR;
    nic_fail_qp(i);
    take_completions();
    nic_destroy_qp(i);
    take_completions();
    conns[i].qpn = 0;
}

static void
print_counts(int i)
{
    const struct conn *c = &conns[i];
    uint64_t counts[] = { 0, c->status, c->n_posted, c->n_done, c->n_sends,
                          c->n_adds, c->n_recvs, c->n_got, c->n_wrong };

    memcpy(&counts[0], slot(c, DEPTH, 0), sizeof counts[0]);
    printf(" %d", i);
    for (size_t j = 0; j < sizeof counts / sizeof counts[0]; j++) {
        printf("%c%"PRIu64, j ? ',' : '=', counts[j]);
    }
}

static void
execute(char *line)
{
    char *rest = line;
    const char *word = strsep(&rest, " ");
    uint64_t n[4] = { 0 };

    for (int j = 0; j < 4 && rest; j++) {
        n[j] = strtoull(strsep(&rest, " "), NULL, 10);
    }

    int i = (int) (n[0] % MAX_QPS);
    if (!strcmp(word, "qp")) {
        create(n[0], n[1]);
    } else if (!strcmp(word, "connect") && rest) {
        const union ibv_gid gid = parse_gid(rest);

        conns[i].peer_addr = n[2];
        conns[i].peer_rkey = n[3];
        nic_connect(i, &gid, n[1]);
        while (conns[i].kind != KIND_SRQ && conns[i].n_recvs < DEPTH) {
            post_recv(i);
        }
    } else if (!strcmp(word, "run")) {
        conns[i].gap_ms = n[1];
    } else if (!strcmp(word, "destroy")) {
        destroy(i);
    } else if (!strcmp(word, "counts")) {
        for (i = 0; i < n_conns; i++) {
            print_counts(i);
        }
    } else if (!strcmp(word, "spin")) {
        spins = n[0];
        nic_arm();
        take_completions();
    } else {
        is_paused = !strcmp(word, "pause");
        must(is_paused || !strcmp(word, "cont") ? 0 : EINVAL, word);
    }
}

/* Unless it spins, only an event makes it poll: a lost one is a hang. */
int
main(int argc, char *argv[])
{
    const union ibv_gid gid = parse_gid(argv[argc - 1]);
    struct pollfd fds[2] = { { 0, POLLIN, 0 },
                             { nic_open(&gid, argv[1]), POLLIN, 0 } };
    char line[512];

    dice = gid.raw[15];
    shared = nic_register((size_t) N_SHARED * MAX_SIZE);
    for (int i = 0; i < N_SHARED; i++) {
        post_shared(i);
    }
    nic_arm();
    setlinebuf(stdout);
    puts("ok");
    for (;;) {
        poll(fds, is_paused ? 1 : 2, is_paused ? -1 : spins ? 0 : TICK_MS);
        if (!is_paused) {
            if (fds[1].revents && !spins) {
                nic_arm();
            }
            if (fds[1].revents || spins) {
                take_completions();
            }
            post_due();
        }
        if (fds[0].revents) {
            if (!fgets(line, sizeof line, stdin)) {
                return EXIT_SUCCESS;
            }
            line[strcspn(line, "\n")] = '\0';
            if (!nic_execute(line)) {
                execute(line);
            }
            puts(" ok");
        }
    }
}
