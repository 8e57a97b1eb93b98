/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The least that the I/Os can cost on a tap.  One thread has both ends.  It
 * moves packets of RoCE's sizes, with one system call, one copy and one CRC at
 * each end, and one ACK for all requests that a queue has under way. */

#include <errno.h>
#include <fcntl.h>
#include <libdeflate.h>
#include <linux/if_tun.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/nvme/load.h"

#define HEADERS_SIZE 54         /* Ethernet, IPv4, UDP and BTH. */
#define READ_REQUEST_SIZE 16
#define ACK_SIZE 4
#define MAX_BURST 128           /* Packets; a QP's first window. */

static struct work work;
static uint8_t *memory[N_SIDES];
static int taps[N_SIDES];

/* A tap drops frames for up to a second after it is opened.  Setting its flags
 * waits for the lock under which the kernel ends that. */
static void
await_carrier(struct ifreq ifr)
{
    int fd = socket(AF_INET, SOCK_DGRAM, 0);

    for (int i = 0; ioctl(fd, SIOCGIFFLAGS, &ifr)
                    || !(ifr.ifr_flags & IFF_RUNNING); i++) {
        must(i < 1000 ? 0 : ENETDOWN, "the tap");
        usleep(10000);
    }
    must(ioctl(fd, SIOCSIFFLAGS, &ifr) ? errno : 0, "the tap's flags");
    close(fd);
}

/* Opens the tap "bare" in each of the network 'namespaces'. */
void
bare_tap_open(const struct work *work_, char *const namespaces[N_SIDES])
{
    work = *work_;
    for (enum side side = 0; side < N_SIDES; side++) {
        struct ifreq ifr = { .ifr_name = "bare",
                             .ifr_flags = IFF_TAP | IFF_NO_PI };
        size_t size = (size_t) work.n_queues * work.depth * work.size;

        must(setns(open(namespaces[side], O_RDONLY), CLONE_NEWNET) ? errno : 0,
             namespaces[side]);
        taps[side] = open("/dev/net/tun", O_RDWR);
        must(ioctl(taps[side], TUNSETIFF, &ifr) ? errno : 0, "the tap");
        await_carrier(ifr);
        memory[side] = aligned_alloc(PAGE, size);
        must(memory[side] ? 0 : ENOMEM, "the buffers");
        memset(memory[side], 1, size);
    }
}

static void
send_packet(enum side from, const uint8_t *payload, size_t size)
{
    static uint8_t frame[HEADERS_SIZE + PAGE + sizeof(uint32_t)] = {
        [0] = 2, [ETH_ALEN] = 2, [2 * ETH_ALEN] = 0x88, 0xb5,
    };

    frame[ETH_ALEN - 1] = !from;
    frame[2 * ETH_ALEN - 1] = from;
    memcpy(frame + HEADERS_SIZE, payload, size);
    size += HEADERS_SIZE;

    uint32_t crc = libdeflate_crc32(0, frame, size);
    memcpy(frame + size, &crc, sizeof crc);
    must(write(taps[from], frame, size + sizeof crc) < 0 ? errno : 0,
         "sending");
}

static void
receive_packet(enum side to, uint8_t *payload, size_t size)
{
    static uint8_t frame[HEADERS_SIZE + PAGE + sizeof(uint32_t)];

    must(read(taps[to], frame, sizeof frame) < 0 ? errno : 0, "receiving");

    uint32_t crc = libdeflate_crc32(0, frame, HEADERS_SIZE + size);
    must(memcmp(frame + HEADERS_SIZE + size, &crc, sizeof crc) ? EBADMSG : 0,
         "a packet");
    memcpy(payload, frame + HEADERS_SIZE, size);
}

/* Moves 'n' packets with payloads of 'size' bytes away from 'from'. */
static void
pass(enum side from, size_t n, size_t size)
{
    for (size_t first = 0; first < n; first += MAX_BURST) {
        size_t end = MIN(first + MAX_BURST, n);

        for (size_t i = first; i < end; i++) {
            send_packet(from, memory[from] + i * size, size);
        }
        for (size_t i = first; i < end; i++) {
            receive_packet(!from, memory[!from] + i * size, size);
        }
    }
}

void
bare_tap_run(uint64_t n)
{
    alarm(MAX_SILENCE_S);       /* A lost packet would block for ever. */
    while (n) {
        size_t batch = MIN(n, (uint64_t) work.n_queues * work.depth);
        size_t n_acks = MIN(batch, work.n_queues);

        pass(INITIATOR, batch, COMMAND_SIZE);
        pass(TARGET, n_acks, ACK_SIZE);
        if (work.writes && work.size > PAGE) {
            pass(TARGET, batch, READ_REQUEST_SIZE);
        }
        pass(work.writes ? INITIATOR : TARGET,
             batch * work.size / work.path_mtu, work.path_mtu);
        pass(TARGET, batch, RESPONSE_SIZE);
        pass(INITIATOR, n_acks, ACK_SIZE);
        n -= batch;
    }
    alarm(0);
}
