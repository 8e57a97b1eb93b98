/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Processor time of path roce for each GiB, beside that of a bare tap.
 *
 * One thread drives two endpoints whose taps are on a Linux bridge, and
 * charges each call to its side.  The sender pays for the kernel's forwarding.
 * The bare tap copies the payload, takes a CRC and makes one system call for
 * each packet, and has no ACKs.  Needs root. */

#include <libdeflate.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "conformance/roce/bridge.h"
#include "endpoint/endpoint.h"
#include "transport/roce/bth.h"
#include "transport/roce/frame.h"

#define MESSAGE_SIZE (256 << 10)
#define N_ROUNDS 21
#define BATCH 64
#define MAX_POLLS 1000000

enum way { BARE, WRITE, READ, N_WAYS };
enum side { SENDER, RECEIVER, N_SIDES };

static struct conf_pair pair;
static int taps[N_SIDES];
static double spent[N_SIDES];   /* Seconds. */

static void
need(bool ok, const char *what)
{
    if (!ok) {
        fprintf(stderr, "roce-path: %s failed\n", what);
        exit(EXIT_FAILURE);
    }
}

/* Charges the processor time since the last call to 'side'. */
static void
charge(enum side side)
{
    static double last;
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    double now = (double) t.tv_sec + (double) t.tv_nsec / 1e9;
    spent[side] += now - last;
    last = now;
}

static void
move_bare(size_t mtu)
{
    static const uint8_t mac[6] = { 2, [5] = 1 };
    const size_t headers = FRAME_MAX_HEADERS + BTH_SIZE;
    struct packet_flow flow = { .peer_mac = { 2, [5] = 2 } };
    uint8_t out[2 * BTH_MAX_PAYLOAD] = { 0 };
    uint8_t in[sizeof out];

    fake_agent_gid(0, flow.own_gid);
    fake_agent_gid(1, flow.peer_gid);
    size_t size = frame_encode(out, mac, &flow, BTH_SIZE + mtu);
    for (size_t at = 0; at < pair.a->size; at += BATCH * mtu) {
        for (size_t i = 0; i < BATCH; i++) {
            memcpy(out + headers, pair.a->buf + at + i * mtu, mtu);
            uint32_t crc = libdeflate_crc32(0, out, headers + mtu);
            memcpy(out + headers + mtu, &crc, sizeof crc);
            need(write(taps[SENDER], out, size) > 0, "write");
        }
        charge(SENDER);
        for (size_t i = 0, n = 0; i < BATCH; n++) {
            need(n < MAX_POLLS, "read");
            if (read(taps[RECEIVER], in, sizeof in) == (ssize_t) size) {
                uint32_t crc = libdeflate_crc32(0, in, headers + mtu);
                need(!memcmp(in + headers + mtu, &crc, sizeof crc), "a CRC");
                memcpy(pair.b->buf + at + i++ * mtu, in + headers, mtu);
            }
        }
        charge(RECEIVER);
    }
}

static void
move_by_verbs(bool reads)
{
    struct conf_ep *near = reads ? pair.b : pair.a;
    struct conf_ep *far = reads ? pair.a : pair.b;

    for (size_t at = 0; at < near->size; at += MESSAGE_SIZE) {
        struct wc wc;

        need(!conf_post(reads ? pair.qb : pair.qa, &(struct conf_wr) {
            .opcode = reads ? WR_RDMA_READ : WR_RDMA_WRITE,
            .flags = WR_SIGNALED, .n_sge = 1,
            .sge = { conf_sge(near, near->buf + at, MESSAGE_SIZE) },
            .remote_addr = (uintptr_t) far->buf + at, .rkey = far->mr->key }),
             "posting");
        for (int n = 0; !cq_poll(near->cq, 1, &wc); n++) {
            charge(reads ? RECEIVER : SENDER);
            need(!cq_poll(far->cq, 1, &wc) && n < MAX_POLLS, "polling");
            charge(reads ? SENDER : RECEIVER);
        }
        need(!wc.status, "a request");
    }
    charge(reads ? RECEIVER : SENDER);
}

/* Moves the sender's buffer to the receiver's, and sets 'spent'. */
static void
move(enum way way, size_t mtu)
{
    memset(pair.b->buf, 0, pair.b->size);
    charge(SENDER);
    spent[SENDER] = spent[RECEIVER] = 0;
    if (way == BARE) {
        move_bare(mtu);
    } else {
        move_by_verbs(way == READ);
    }
    need(!memcmp(pair.a->buf, pair.b->buf, pair.a->size), "the comparison");
}

static int
compare(const void *a_, const void *b_)
{
    const double *a = a_;
    const double *b = b_;

    return (*a > *b) - (*a < *b);
}

static double
median_per_gib(double seconds[N_ROUNDS])
{
    qsort(seconds, N_ROUNDS, sizeof seconds[0], compare);
    return seconds[N_ROUNDS / 2] * (1 << 30) / (double) pair.a->size;
}

static void
open_pair(bool offload)
{
    need((offload ? bridge_open_offload_taps : bridge_open_taps)(8192, taps),
         "making taps, which needs root,");
    need(bridge_open_pair((int[]) { dup(taps[0]), dup(taps[1]) }, &pair),
         "connecting");
    background_stop(pair.a->device);
    background_stop(pair.b->device);
    conf_fill(pair.a->buf, pair.a->size, 1);
}

static void
measure(size_t mtu)
{
    double seconds[N_SIDES][N_WAYS][N_ROUNDS];

    open_pair(false);
    for (int round = 0; round < N_ROUNDS; round++) {
        for (int way = 0; way < N_WAYS; way++) {
            move(way, mtu);
            seconds[SENDER][way][round] = spent[SENDER];
            seconds[RECEIVER][way][round] = spent[RECEIVER];
        }
    }
    for (int side = 0; side < N_SIDES; side++) {
        double bare = median_per_gib(seconds[side][BARE]);
        double writes = median_per_gib(seconds[side][WRITE]);
        double reads = median_per_gib(seconds[side][READ]);

        printf("MTU %zu, %-9s s/GiB: bare tap %.2f, WRITE %.2f (x %.2f), "
               "READ %.2f (x %.2f)\n", mtu, side ? "receiving" : "sending",
               bare, writes, writes / bare, reads, reads / bare);
    }
}

/* Compares the sender's time with and without batches.  It includes the
 * segmentation and the UDP checksums, which a NIC may take over. */
static void
measure_offload(size_t mtu)
{
    double seconds[2][N_ROUNDS];

    open_pair(true);
    for (int way = WRITE; way <= READ; way++) {
        for (int i = 0; i < 2 * N_ROUNDS; i++) {
            bridge_configure(pair.a,
                             (struct packet_settings) { .may_batch = i % 2 });
            move(way, mtu);
            seconds[i % 2][i / 2] = spent[SENDER];
        }

        double with = median_per_gib(seconds[1]);
        printf("MTU %zu, offload   s/GiB: %s %.2f (x %.2f of single frames)\n",
               mtu, way == READ ? "READ" : "WRITE", with,
               with / median_per_gib(seconds[0]));
    }
}

int
main(void)
{
    static struct conf_mode mode = { .name = "roce" };

    conf_mode = &mode;
    conf_agent = fake_agent_create();
    for (mode.path_mtu = 3; mode.path_mtu <= 5; mode.path_mtu += 2) {
        measure(128U << mode.path_mtu);
        measure_offload(128U << mode.path_mtu);
    }
    fake_agent_destroy(conf_agent);
    return EXIT_SUCCESS;
}
