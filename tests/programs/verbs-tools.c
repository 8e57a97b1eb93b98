/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A correct program for sanitizers and valgrind, which its test compiles.  Two
 * threads take turns at polling, and at times only the library's thread moves
 * the data.
 *
 * usage: verbs-tools [overflow | race]
 *
 * The argument adds a fault of the program's own. */

#include <pthread.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "programs/verbs-tour.h"

#define N_ROUNDS 16

static pthread_barrier_t barrier;
static const char *fault = "";
static volatile int unguarded;

static void
meet(void)
{
    if (!strcmp(fault, "race")) {
        unguarded++;
    }
    pthread_barrier_wait(&barrier);
}

static void *
run_receiver(void *unused)
{
    for (int i = 1; i <= N_ROUNDS; i++) {
        memset(b.buffer, 0, SIZE);
        post_recv(&b, i);
        meet();
        usleep(i % 2 * 5000);
        expect(&b, i, IBV_WC_SUCCESS);
        CHECK(b.buffer[0] == i && b.buffer[(1 << i) - 1] == i);
    }
    return unused;
}

static void *
run_worker(void *set)
{
    struct epoll_event event;

    while (epoll_wait(*(int *) set, &event, 1, -1) < 1) {
        continue;
    }
    ++*(int *) event.data.ptr;
    return NULL;
}

/* As a server's acceptor does.  Only the epoll set orders the two threads. */
static void
hand_record_over(void)
{
    static int record;
    int set = epoll_create1(0), fd = eventfd(1, 0);
    struct epoll_event event = { EPOLLIN, { .ptr = &record } };
    pthread_t worker = 0;

    CHECK(!pthread_create(&worker, NULL, run_worker, &set));
    record = 1;
    CHECK(!epoll_ctl(set, EPOLL_CTL_ADD, fd, &event));
    pthread_join(worker, NULL);
    CHECK(record == 2);
}

static void
run_child(void)
{
    pid_t child = fork();
    int status = 0;

    if (!child) {
        execl("/bin/true", "true", (char *) NULL);
        _exit(1);
    }
    CHECK(waitpid(child, &status, 0) == child && !status);
}

int
main(int argc, char *argv[])
{
    struct ibv_device **devices = ibv_get_device_list(NULL);
    pthread_t receiver = 0;

    fault = argc > 1 ? argv[1] : "";
    CHECK(devices && devices[0]);
    open_end(&a, devices[0]);
    open_end(&b, devices[0]);
    connect_ends(IBV_QPT_RC);
    run_child();
    hand_record_over();
    pthread_barrier_init(&barrier, NULL, 2);
    CHECK(!pthread_create(&receiver, NULL, run_receiver, NULL));
    for (int i = 1; i <= N_ROUNDS; i++) {
        memset(a.buffer, i, SIZE + !strcmp(fault, "overflow"));
        meet();
        post_send(&a, i, 1 << i);
        expect(&a, i, IBV_WC_SUCCESS);
    }
    pthread_join(receiver, NULL);
    disconnect_ends();
    close_end(&a);
    close_end(&b);
    ibv_free_device_list(devices);
    return 0;
}
