/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Traffic through the PVRDMA device, from the tests' driver.
 *
 * usage: vm-path [-c] [-g] [-p] [-1] [-i N] [-d SOCKET,IPV4]... TEST N SIZE
 *
 *   -d  a running pvrdma-vm and its port's address; twice for two guests.
 *       Without, the devices and an agent are threads of this process.
 *   -p  those threads poll the doorbells
 *   -g  those devices are in a direct group
 *   -1  both QPs belong to one guest
 *   -i  with count and objects: a guest also has N idle QPs and CQs
 *       with pause: N + 1 more connected QPs, N with ten regions each
 *   -c  the pages of the buffers are contiguous
 *
 * TEST is one of:
 *
 *   lat     N round trips of a SEND; prints microseconds for half of one
 *   stream  N SENDs one way; prints MiB/s and the interrupts that they caused
 *   events  the same in batches, each of which the receiver sleeps for
 *   empty   N poll doorbells for an empty CQ
 *   pause   SENDs in turn until standard input ends; for each empty line,
 *           prints the milliseconds of the longest one since the last; other
 *           lines are for the first guest, as in support/vm-monitor.h
 *   objects N times, a QP with its CQ and a region are created and
 *           destroyed; prints a line as growth-scenes does
 *   count   for tests/bench/instructions, with -p: N SENDs in a ping-pong and
 *           N in a stream, with this thread in place of the devices' threads
 *
 * One thread drives both QPs.  tests/bench/vm runs this program. */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "endpoint/endpoint.h"
#include "frontend/vm/vm-device.h"
#include "frontend/vm/vm-private.h"
#include "support/fake-agent/fake-agent.h"
#include "support/vm-driver.h"
#include "support/vm-monitor.h"
#include "verbs/qp.h"

#define DEPTH 256U              /* Of each queue. */
#define BATCH 32U               /* Messages for one event. */
#define LARGE (64U << 10)       /* From this size on the driver sleeps. */
#define LARGE_WINDOW 16U
#define TIMEOUT_NS (240000 * CLOCK_NS_PER_MS)

struct guest {
    const char *socket;         /* NULL: 'device' serves it. */
    uint8_t gid[16];
    struct vm_device *device;
    int device_fd;
    pthread_t thread;
    struct vm_driver *driver;
    struct drv_context context;
    struct drv_pd pd;
};

struct end {
    struct guest *guest;
    struct drv_cq cq;           /* Of both queues. */
    struct drv_qp qp;
    struct drv_mr mr;
    uint8_t *data;
    struct pvrdma_sge sge;
    uint64_t n_sent, n_received;        /* Completions so far. */
};

static struct guest guests[2];
static struct end ends[2];
static uint64_t deadline_ns;
static unsigned long n_idle_qps;

static void
check(int error, const char *what)
{
    if (error) {
        fprintf(stderr, "vm-path: %s: %s\n", what, strerror(error));
        _exit(EXIT_FAILURE);
    }
}

static void *
serve(void *guest_)
{
    struct guest *guest = guest_;

    check(vm_device_serve(guest->device, guest->device_fd, -1, -1, -1),
          "serving");
    return NULL;
}

/* Returns a connection to a new device on 'port' of 'agent'. */
static int
start_device(struct guest *guest, const struct fake_agent *agent,
             unsigned int port, bool polled)
{
    const struct vm_config config = {
        .port_dir = fake_agent_dir(agent, port),
        .doorbells = polled ? DOORBELLS_POLLED : DOORBELLS_TRAPPED,
    };
    int fds[2];

    fake_agent_gid(port, guest->gid);
    check(vm_device_open(&config, &guest->device), "opening the device");
    check(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) ? errno : 0, "socketpair");
    guest->device_fd = fds[0];
    check(pthread_create(&guest->thread, NULL, serve, guest), "thread");
    return fds[1];
}

static void
open_guest(struct guest *guest, int fd, bool contiguous)
{
    const struct drv_config config = { .ram_size = 64 << 20,
                                       .contiguous = contiguous };

    check(vm_driver_open(fd, &config, &guest->driver), "probing");
    check(fcntl(guest->driver->ram.fd, F_ADD_SEALS, F_SEAL_SHRINK) ? errno : 0,
          "sealing the RAM");
    check(vm_driver_bind(guest->driver, 0, guest->gid), "binding the GID");
    check(vm_driver_create_context(guest->driver, &guest->context), "context");
    check(vm_driver_create_pd(&guest->context, &guest->pd), "PD");
}

static void
open_end(struct end *end, struct guest *guest, uint32_t size)
{
    const struct drv_qp_init init = {
        .type = DRV_QP_RC, .send_cq = &end->cq, .recv_cq = &end->cq,
        .max_send_wr = DEPTH, .max_recv_wr = DEPTH, .sig_all = true,
    };
    struct vm_buffer *buffer = vm_ram_alloc(&guest->driver->ram, size);

    check(buffer ? 0 : ENOMEM, "buffer");
    end->guest = guest;
    end->data = buffer->va;
    check(vm_driver_create_cq(&guest->context, 2 * DEPTH, &end->cq), "CQ");
    check(vm_driver_create_mr(&guest->pd, end->data, size, ACCESS_LOCAL_WRITE,
                              &end->mr), "region");
    check(vm_driver_create_qp(&guest->pd, &init, &end->qp), "QP");
    end->sge = (struct pvrdma_sge) {
        (uintptr_t) end->data, size, end->mr.lkey,
    };
}

static void
post_send(struct end *end)
{
    const struct pvrdma_sq_wqe_hdr send = {
        .num_sge = 1, .opcode = PVRDMA_WR_SEND,
    };

    check(vm_driver_post_send(&end->qp, &send, &end->sge), "posting a send");
}

static void
post_recv(struct end *end)
{
    check(vm_driver_post_recv(&end->qp, 0, &end->sge, 1), "posting a receive");
}

/* Takes one completion of 'end', and replaces a receive.  With 'ring' an empty
 * CQ gets the poll doorbell, as from rdma-core.  Returns false if there is
 * none. */
static bool
take(struct end *end, bool ring)
{
    struct pvrdma_cqe cqe;

    if (ring ? vm_driver_poll(&end->cq, 1, &cqe) != 1
             : !vm_driver_consume(&end->cq.ring, &cqe)) {
        return false;
    }
    check(cqe.status ? EIO : 0, "completion");
    if (cqe.opcode == WC_RECV) {
        end->n_received++;
        post_recv(end);
    } else {
        end->n_sent++;
    }
    return true;
}

/* Nothing has come: lets the devices have the processor. */
static void
idle(bool sleep)
{
    check(clock_now_ns() > deadline_ns ? ETIMEDOUT : 0, "waiting");
    if (sleep) {
        usleep(200);
    } else {
        sched_yield();
    }
}

static void
run_lat(uint64_t n)
{
    uint64_t start_ns = clock_now_ns();

    for (uint64_t i = 0; i < 2 * n; i++) {
        struct end *to = &ends[!(i % 2)];

        post_send(&ends[i % 2]);
        while (to->n_received <= i / 2) {
            if (!take(to, true)) {
                idle(false);
            }
        }
    }
    double us = (double) (clock_now_ns() - start_ns) / 1e3;
    printf("%.2f us\n", us / 2 / (double) n);
}

static uint64_t
count_interrupts(void)
{
    uint64_t n = 0;

    for (int i = 0; i < 2 && guests[i].driver; i++) {
        vm_driver_wait_irq(guests[i].driver, DRV_VECTOR_CQ, 0);
        n += guests[i].driver->n_interrupts[DRV_VECTOR_CQ];
    }
    return n;
}

static void
take_notices(struct vm_driver *driver)
{
    uint32_t handle = 0;

    while (vm_driver_consume(&driver->notice_ring, &handle)) {
    }
}

static void
run_stream(uint64_t n, uint32_t size)
{
    uint64_t window = size >= LARGE ? LARGE_WINDOW : DEPTH / 2;
    uint64_t start_ns = clock_now_ns();
    uint64_t n_posted = 0;

    while (ends[0].n_sent < n || ends[1].n_received < n) {
        bool any = false;

        for (; n_posted < n && n_posted - ends[0].n_sent < window
               && n_posted - ends[1].n_received < window; n_posted++) {
            post_send(&ends[0]);
        }
        for (int i = 0; i < 2; i++) {
            while (take(&ends[i], false)) {
                any = true;
            }
            take_notices(ends[i].guest->driver);
        }
        if (!any) {
            idle(size >= LARGE);
        }
    }
    double seconds = (double) (clock_now_ns() - start_ns) / 1e9;
    printf("%.1f MiB/s\n%"PRIu64" interrupts\n",
           (double) (n * size) / seconds / (1 << 20), count_interrupts());
}

static void
run_events(uint64_t n)
{
    struct vm_driver *receiver = ends[1].guest->driver;
    uint64_t n_batches = n / BATCH;

    for (uint64_t i = 1; i <= n_batches; i++) {
        check(vm_driver_arm(&ends[1].cq, false), "arming");
        for (uint32_t j = 0; j < BATCH; j++) {
            post_send(&ends[0]);
        }
        check(vm_driver_wait_irq(receiver, DRV_VECTOR_CQ, 60000)
              ? 0 : ETIMEDOUT, "interrupt");
        take_notices(receiver);
        while (ends[0].n_sent < i * BATCH || ends[1].n_received < i * BATCH) {
            if (!take(&ends[0], false) && !take(&ends[1], false)) {
                idle(false);
            }
        }
    }
    printf("%"PRIu64" batches\n%"PRIu64" interrupts\n", n_batches,
           count_interrupts());
}

/* tests/bench/instructions knows these by their names. */
void run_begins(const char *pattern);
void run_ends(uint64_t n);
void measured_round(struct vm_poller *);

__attribute__((noinline)) void
run_begins(const char *pattern)
{
    printf("vm %s ", pattern);
}

__attribute__((noinline)) void
run_ends(uint64_t n)
{
    printf("%"PRIu64"\n", n);
}

__attribute__((noinline)) void
measured_round(struct vm_poller *poller)
{
    poller_run_round(poller, true);
}

/* Until the devices' threads have ended, the number of rounds depends on when
 * they get a processor. */
static bool threads_have_ended;

/* Does a round of the poller of 'end', and takes the completions. */
static void
step(struct end *end)
{
    struct vm_poller *poller = &end->guest->device->poller;

    check(clock_now_ns() > deadline_ns ? ETIMEDOUT : 0, "waiting");
    if (threads_have_ended) {
        measured_round(poller);
    } else {
        poller_run_round(poller, true);
    }
    while (take(end, false)) {
    }
}

/* Sends 'n' messages, 'burst' at a time; the ends take turns if that is 1. */
static void
exchange(uint64_t n, uint64_t burst)
{
    for (uint64_t i = 0; i < n / burst; i++) {
        struct end *from = &ends[burst == 1 && i % 2];
        struct end *to = &ends[from == ends];
        uint64_t n_received = to->n_received + burst;

        for (uint64_t j = 0; j < burst; j++) {
            post_send(from);
        }
        step(from);
        while (to->n_received < n_received) {
            step(to);
        }
    }
}

/* They are UD QPs in RTS, which take less time to set up under valgrind. */
static void
add_idle_qps(struct guest *guest)
{
    static const uint32_t masks[] = {
        [QPS_INIT] = QP_PKEY_INDEX | QP_PORT | QP_QKEY, [QPS_RTS] = QP_SQ_PSN,
    };

    for (unsigned long i = 0; i < n_idle_qps; i++) {
        struct drv_cq cq;
        struct drv_qp qp;
        const struct drv_qp_init init = { DRV_QP_UD, &cq, &cq, NULL, 1, 1, 1,
                                          false };

        check(vm_driver_create_cq(&guest->context, 1, &cq), "an idle CQ");
        check(vm_driver_create_qp(&guest->pd, &init, &qp), "an idle QP");
        for (uint32_t state = QPS_INIT; state <= QPS_RTS; state++) {
            const struct drv_qp_attr attr = { .state = state, .port = 1 };

            check(vm_driver_modify_qp(&qp, &attr, QP_STATE | masks[state]),
                  "its state");
        }
    }
}

static void
run_objects(uint64_t n)
{
    struct guest *guest = &guests[0];
    struct drv_cq cq;
    struct drv_qp qp;
    struct drv_mr mr;
    const struct drv_qp_init init = { DRV_QP_RC, &cq, &cq, NULL, 1, 1, 1,
                                      false };

    add_idle_qps(guest);

    uint64_t start_ns = clock_now_ns();
    for (uint64_t i = 0; i < n; i++) {
        check(vm_driver_create_cq(&guest->context, 1, &cq), "CQ");
        check(vm_driver_create_qp(&guest->pd, &init, &qp), "QP");
        check(vm_driver_create_mr(&guest->pd, ends[0].data, 1, 0, &mr), "MR");
        check(vm_driver_destroy_mr(&mr), "destroying the region");
        check(vm_driver_destroy_qp(&qp), "destroying the QP");
        check(vm_driver_destroy_cq(&cq), "destroying the CQ");
    }
    printf("%g %"PRIu64" create, destroy QP, CQ and region\n",
           (double) (clock_now_ns() - start_ns) / 1e3 / (double) n, n);
}

static void
run_count(uint64_t n)
{
    post_send(&ends[0]);
    post_send(&ends[1]);
    while (!ends[0].n_received || !ends[1].n_received) {
        if (!take(&ends[0], true) && !take(&ends[1], true)) {
            idle(true);
        }
    }
    for (int i = 0; i < 2; i++) {
        struct vm_device *device = guests[i].device;

        check(device && device->poller.started ? 0 : EINVAL,
              "count needs -p and two guests");
        poller_stop(&device->poller);
    }
    /* A poller serves the lanes of CQs that have had completions lately. */
    exchange(2, 1);
    add_idle_qps(ends[0].guest);
    add_idle_qps(ends[1].guest);
    background_stop(guests[0].device->core);
    background_stop(guests[1].device->core);
    threads_have_ended = true;
    for (uint64_t burst = 1; burst <= DEPTH / 4; burst *= DEPTH / 4) {
        exchange(n / 2, burst);
        run_begins(burst == 1 ? "ping-pong" : "stream");
        exchange(n, burst);
        run_ends(n);
    }
}

/* Makes both ends anew, in the first guest and in 'second'. */
static void
connect_ends(struct guest *second, uint32_t size)
{
    open_end(&ends[0], &guests[0], size);
    open_end(&ends[1], second, size);
    for (uint32_t i = 0; i < size; i++) {
        ends[0].data[i] = i % 251 + 1;
    }
    for (int i = 0; i < 2; i++) {
        check(vm_driver_connect(&ends[i].qp, ends[!i].guest->gid,
                                ends[!i].qp.qpn), "connecting the QPs");
        for (uint32_t j = 0; j < DEPTH; j++) {
            post_recv(&ends[i]);
        }
    }
}

/* Connects 'n_idle_qps' more pairs of QPs. */
static void
add_connections(void)
{
    const struct drv_command create_mr = {
        .opcode = DRV_CREATE_MR,
        .create_mr = { .length = 1, .pd = guests[0].pd.handle, .n_pages = 1,
                       .directory = ends[0].mr.directory->pages[0] },
    };
    struct drv_response unused;

    for (unsigned long i = 0; i < n_idle_qps; i++) {
        struct drv_qp qps[2];

        for (int j = 0; j < 2; j++) {
            const struct drv_qp_init init = { DRV_QP_RC, &ends[j].cq,
                                              &ends[j].cq, NULL, 1, 1, 1,
                                              false };

            check(vm_driver_create_qp(&ends[j].guest->pd, &init, &qps[j]),
                  "an idle QP");
        }
        for (int j = 0; j < 2; j++) {
            check(vm_driver_connect(&qps[j], ends[!j].guest->gid, qps[!j].qpn),
                  "connecting it");

            /* The next QP gets the same empty rings.  A mapping for each page
             * would pass the kernel's limit. */
            if (i + 1 < n_idle_qps) {
                struct vm_ram *ram = &ends[j].guest->driver->ram;

                vm_ram_free(ram, qps[j].pages.directory);
                vm_ram_free(ram, qps[j].pages.buffer);
            }
        }
        for (int j = 0; j < 10; j++) {
            check(vm_driver_command(guests[0].driver, &create_mr, &unused),
                  "its regions");
        }
    }
}

static void
run_pause(void)
{
    struct pollfd input = { .fd = STDIN_FILENO, .events = POLLIN };
    uint64_t longest_ns = 0;
    char line[512];

    /* The newest QP is the last to get its path back. */
    add_connections();
    connect_ends(ends[1].guest, ends[0].sge.length);
    for (uint64_t i = 0, start_ns = clock_now_ns(); ; i++) {
        post_send(&ends[i % 2]);
        while (ends[!(i % 2)].n_received <= i / 2) {
            if (!take(&ends[!(i % 2)], false)) {
                idle(true);
            }
        }
        uint64_t ns = clock_now_ns() - start_ns;
        longest_ns = ns > longest_ns ? ns : longest_ns;
        start_ns += ns;
        if (poll(&input, 1, 0) > 0) {
            if (!fgets(line, sizeof line, stdin)) {
                return;
            }
            bool is_command = vm_monitor_execute(guests[0].driver, line);
            dprintf(STDOUT_FILENO, "%.1f\n", (double) longest_ns / 1e6);
            longest_ns = is_command ? longest_ns : 0;
        }
    }
}

static void
run(const char *test, uint64_t n, uint32_t size)
{
    deadline_ns = clock_now_ns() + TIMEOUT_NS;
    if (!strcmp(test, "lat")) {
        run_lat(n);
    } else if (!strcmp(test, "stream")) {
        run_stream(n, size);
    } else if (!strcmp(test, "events")) {
        run_events(n);
    } else if (!strcmp(test, "pause")) {
        run_pause();
    } else if (!strcmp(test, "count")) {
        run_count(n);
    } else if (!strcmp(test, "objects")) {
        run_objects(n);
        return;
    } else {
        check(strcmp(test, "empty") != 0 ? EINVAL : 0, test);
        for (uint64_t i = 0; i < n; i++) {
            check(take(&ends[0], true) ? EIO : 0, "an empty CQ");
        }
        return;
    }
    check(memcmp(ends[0].data, ends[1].data, size) != 0 ? EBADMSG : 0,
          "comparing the data");
}

static void
parse_device(char *arg, struct guest *guest)
{
    char *comma = strrchr(arg, ',');

    check(comma && inet_pton(AF_INET, comma + 1, guest->gid + 12) == 1
          ? 0 : EINVAL, "-d SOCKET,IPV4");
    *comma = '\0';
    guest->socket = arg;
    guest->gid[10] = 0xff;
    guest->gid[11] = 0xff;
}

int
main(int argc, char *argv[])
{
    bool contiguous = false;
    bool polled = false;
    bool direct = false;
    unsigned int n_guests = 2;
    unsigned int n_sockets = 0;
    int option = 0;

    while ((option = getopt(argc, argv, "cgp1d:i:")) != -1) {
        check(option == '?' || (option == 'd' && n_sockets == 2) ? EINVAL : 0,
              "options");
        contiguous = contiguous || option == 'c';
        direct = direct || option == 'g';
        polled = polled || option == 'p';
        n_guests = option == '1' ? 1 : n_guests;
        if (option == 'd') {
            parse_device(optarg, &guests[n_sockets++]);
        } else if (option == 'i') {
            n_idle_qps = strtoul(optarg, NULL, 10);
        }
    }
    check(argc - optind == 3 && (!n_sockets || n_sockets >= n_guests)
          ? 0 : EINVAL, "usage: see tests/bench/vm-path.c");
    uint64_t n = strtoull(argv[optind + 1], NULL, 10);
    uint32_t size = strtoul(argv[optind + 2], NULL, 10);
    struct fake_agent *agent = n_sockets ? NULL : fake_agent_create();

    if (agent && direct) {
        fake_agent_set_direct(agent, ~0u, 0);
    }
    for (unsigned int i = 0; i < n_guests; i++) {
        int fd = agent ? start_device(&guests[i], agent, i, polled) : -1;

        check(agent ? 0 : vm_client_connect(guests[i].socket, &fd), "connect");
        open_guest(&guests[i], fd, contiguous);
    }
    connect_ends(&guests[n_guests - 1], size);
    run(argv[optind], n, size);
    if (!strcmp(argv[optind], "count")) {
        (void) fflush(stdout);
        _exit(EXIT_SUCCESS);    /* The devices have no threads to close. */
    }

    for (unsigned int i = 0; i < n_guests; i++) {
        vm_driver_close(guests[i].driver);
        if (agent) {
            pthread_join(guests[i].thread, NULL);
            vm_device_close(guests[i].device);
        }
    }
    if (agent) {
        fake_agent_destroy(agent);
    }
    return 0;
}
