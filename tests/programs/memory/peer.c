/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The peer's process, and the owner's commands to it. */

#include "programs/memory/memory.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* The part of the peer's buffer that is filled and searched. */
#define CHECKED_SIZE (32 * MIB)

enum verb { CONNECT, REQUEST, REQUEST_ALONE, FIND, STORM, SCRIBBLE };

struct command {
    enum verb verb;
    int number;                 /* Of QPs or threads, a byte, or a pid. */
    struct request request;
};

static int other_fd;            /* The socket to the other process. */

size_t
peer_buffer_size(void)
{
    const char *size = getenv("MEMORY_CASES_MIB");

    return size ? strtoul(size, NULL, 10) * MIB : CHECKED_SIZE;
}

/* The peer's part. */

static void
post(const struct request *request)
{
    memset(side.mr->addr, PAYLOAD, request->length);
    side_post(0, request, side.mr);
}

/* Returns whether 'request' succeeds while the process 'owner' is stopped. */
static bool
request_alone(const struct request *request, pid_t owner)
{
    enum ibv_wc_status status = IBV_WC_GENERAL_ERR;

    stop_process(owner);
    post(request);

    bool alone = side_poll(0, 50, &status);
    CHECK(!kill(owner, SIGCONT));
    CHECK((alone ? status : side_wait(0)) == IBV_WC_SUCCESS);
    return alone;
}

struct storm {
    pthread_t thread;
    int qp;
    uint32_t length;            /* Of each request. */
};

/* Writes to the board's target, and with several threads also reads it, until
 * a request fails or the board says stop. */
static void *
storm_main(void *storm_)
{
    const struct storm *storm = storm_;
    struct ibv_mr local = *side.mr;

    if (storm->qp % 2) {
        local.addr = (uint8_t *) local.addr
                     + storm->qp * (size_t) storm->length;
    }
    while (!board->stop) {
        struct request request = {
            storm->qp % 2 ? IBV_WR_RDMA_READ : IBV_WR_RDMA_WRITE,
            board->address, board->rkey, storm->length,
        };

        board->n_started++;
        side_post(storm->qp, &request, &local);

        enum ibv_wc_status status = side_wait(storm->qp);
        board->status = (int) status;
        if (status != IBV_WC_SUCCESS) {
            break;
        }
        board->n_done++;
    }
    return NULL;
}

static void
run_storm(int n_threads, uint32_t length)
{
    struct storm storms[N_QPS];

    memset(side.mr->addr, PAYLOAD, length);
    for (int i = 0; i < n_threads; i++) {
        storms[i] = (struct storm) { .qp = i, .length = length };
        CHECK(!pthread_create(&storms[i].thread, NULL, storm_main,
                              &storms[i]));
    }
    for (int i = 0; i < n_threads; i++) {
        CHECK(!pthread_join(storms[i].thread, NULL));
    }
}

/* Overwrites the owner's words of users, and tries that with its table.
 * Returns the number of such mappings. */
static int
scribble(void)
{
    FILE *maps = fopen("/proc/self/maps", "r");
    char line[512];
    int n = 0;

    while (maps && fgets(line, sizeof line, maps)) {
        char *rest = NULL;
        uintptr_t start = strtoul(line, &rest, 16);
        size_t size = strtoul(rest + 1, &rest, 16) - start;
        /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
        void *base = (void *) start;

        if (strstr(line, "pvrdma-direct") && rest[2] != 'w') {
            CHECK(mprotect(base, size, PROT_READ | PROT_WRITE) != 0);
            n++;
        } else if (strstr(line, "pvrdma-direct") && size == PAGE) {
            memset(base, 0xff, size);
            n++;
        }
    }
    CHECK(maps && !fclose(maps));
    return n;
}

static int
execute(const struct command *command)
{
    struct request remote;

    switch (command->verb) {
    case CONNECT:
        side_connect(other_fd, command->number, &remote);
        return 0;
    case REQUEST:
        post(&command->request);
        return (int) side_wait(0);
    case REQUEST_ALONE:
        return request_alone(&command->request, command->number);
    case FIND:
        return memchr(side.mr->addr, command->number, CHECKED_SIZE) != NULL;
    case STORM:
        run_storm(command->number, command->request.length);
        return 0;
    case SCRIBBLE:
        return scribble();
    }
    return -1;
}

void
peer_main(int fd)
{
    struct command command;

    other_fd = fd;
    board->peer = getpid();
    side_open(true, peer_buffer_size());
    while (receive_all(fd, &command, sizeof command)) {
        int result = execute(&command);

        send_all(fd, &result, sizeof result);
    }
}

/* The owner's part. */

void
peer_attach(int fd)
{
    other_fd = fd;
}

static void
start(enum verb verb, int number, struct request request)
{
    const struct command command = { verb, number, request };

    send_all(other_fd, &command, sizeof command);
}

static int
finish(void)
{
    int result = 0;

    CHECK(receive_all(other_fd, &result, sizeof result));
    return result;
}

static struct request
request_for(enum ibv_wr_opcode opcode, const struct ibv_mr *mr, size_t offset,
            size_t length)
{
    return (struct request) {
        opcode, (uintptr_t) mr->addr + offset, mr->rkey,
        opcode == IBV_WR_ATOMIC_FETCH_AND_ADD ? sizeof(uint64_t) : length,
    };
}

/* Replaces 'n_qps' QPs.  Returns an empty WRITE to the peer's buffer. */
struct request
peer_connect(int n_qps)
{
    struct request remote;

    start(CONNECT, n_qps, (struct request) { 0 });
    side_connect(other_fd, n_qps, &remote);
    finish();
    return remote;
}

/* Has the peer access 'length' bytes at 'offset' of 'mr'. */
enum ibv_wc_status
peer_request(enum ibv_wr_opcode opcode, const struct ibv_mr *mr, size_t offset,
             size_t length)
{
    start(REQUEST, 0, request_for(opcode, mr, offset, length));
    return finish();
}

/* The same, for a request that must succeed.  Returns whether it did so while
 * this process was stopped. */
bool
peer_request_alone(enum ibv_wr_opcode opcode, const struct ibv_mr *mr,
                   size_t offset, size_t length)
{
    start(REQUEST_ALONE, getpid(), request_for(opcode, mr, offset, length));
    return finish();
}

/* Waits until the peer has mapped 'mr', and can write to its middle without
 * this process. */
void
peer_await_direct(const struct ibv_mr *mr)
{
    double end = now_s() + 60;
    size_t middle = mr->length / 2;
    uint8_t *byte = (uint8_t *) mr->addr + middle;
    uint8_t before = *byte;

    while (!peer_request_alone(IBV_WR_RDMA_WRITE, mr, middle, 1)) {
        CHECK(now_s() < end);
    }
    CHECK(*byte == PAYLOAD);
    *byte = before;
}

/* Checks that a WRITE of the peer arrives at 'offset' of 'mr'. */
void
peer_check_write(const struct ibv_mr *mr, size_t offset, size_t length)
{
    uint8_t *target = memset((uint8_t *) mr->addr + offset, OLD, length);

    CHECK(peer_request(IBV_WR_RDMA_WRITE, mr, offset, length)
          == IBV_WC_SUCCESS);
    CHECK(is_all(target, length, PAYLOAD));
}

/* Returns whether 'byte' occurs in the peer's buffer. */
bool
peer_has_byte(int byte)
{
    start(FIND, byte, (struct request) { 0 });
    return finish();
}

/* Has 'n_threads' threads of the peer send requests of 'length' bytes to the
 * board's target, and waits until some have succeeded. */
void
peer_start_storm(int n_threads, size_t length)
{
    double end = now_s() + 60;

    board->stop = false;
    board->n_started = board->n_done = 0;
    start(STORM, n_threads, (struct request) { .length = length });
    while (board->n_done < (uint32_t) n_threads) {
        CHECK(now_s() < end);
        usleep(200);
    }
}

void
peer_end_storm(void)
{
    board->stop = true;
    finish();
}

void
peer_scribble(void)
{
    start(SCRIBBLE, 0, (struct request) { 0 });
    CHECK(finish() >= 2);
}
