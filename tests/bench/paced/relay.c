/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* usage: paced-relay [PORT]
 *
 * Copies between its clients and that PORT of 127.0.0.1.  Without one it is
 * the disk of paced-array.  It prints its own port first. */

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "bench/paced/paced.h"

#define MAX_FDS 1024
#define MAX_HELD 8192
#define MAX_EVENTS 16

static struct held {
    struct nvme_command command;
    uint64_t due_ns;
    int fd;
} held[MAX_HELD];
static size_t n_taken, n_answered;      /* Free-running. */

static int epoll_fd;
static int other_ends[MAX_FDS];

static int
watch(int fd)
{
    struct epoll_event event = { EPOLLIN, { .fd = fd } };
    const int on = 1;

    CHECK(fd >= 0 && fd < MAX_FDS);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    CHECK(!epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event));
    return fd;
}

static struct sockaddr_in
make_address(uint16_t port)
{
    return (struct sockaddr_in) { AF_INET, htons(port),
                                  { htonl(INADDR_LOOPBACK) } };
}

static void
connect_other_end(int fd, const char *port)
{
    const struct sockaddr_in sin = make_address(strtoul(port, NULL, 10));
    int other = watch(socket(AF_INET, SOCK_STREAM, 0));

    CHECK(!connect(other, (const struct sockaddr *) &sin, sizeof sin));
    other_ends[fd] = other;
    other_ends[other] = fd;
}

/* These two return false at the end of the stream. */

static bool
copy(int fd)
{
    static uint8_t buffer[65536];
    ssize_t n = recv(fd, buffer, sizeof buffer, 0);

    return n > 0 && send(other_ends[fd], buffer, n, MSG_NOSIGNAL) == n;
}

static bool
take_command(int fd)
{
    static uint8_t data[IO_SIZE];
    struct held *h = &held[n_taken % MAX_HELD];

    if (recv(fd, &h->command, sizeof h->command, MSG_WAITALL) <= 0
        || (h->command.opcode == NVME_WRITE
            && recv(fd, data, sizeof data, MSG_WAITALL) <= 0)) {
        return false;
    }
    h->fd = fd;
    h->due_ns = get_due_ns(&h->command);
    CHECK(++n_taken - n_answered < MAX_HELD);
    return true;
}

/* Returns when the disk ends its next I/O, or 0 for none. */
static uint64_t
run_disk(void)
{
    static struct {
        struct nvme_response response;
        uint64_t words[IO_WORDS];
    } answer;

    for (; n_answered != n_taken; n_answered++) {
        const struct held *h = &held[n_answered % MAX_HELD];

        if (h->due_ns > clock_now_ns()) {
            return h->due_ns;
        }
        answer.response.id = h->command.id;
        answer.words[0] = h->command.io.first * BLOCK;
        answer.words[IO_WORDS - 1] = answer.words[0];
        send(h->fd, &answer, h->command.opcode == NVME_READ
             ? sizeof answer : sizeof answer.response, MSG_NOSIGNAL);
    }
    return 0;
}

/* Returns the number of 'events'. */
static int
await_events(struct epoll_event events[MAX_EVENTS])
{
    uint64_t due_ns = run_disk();

    if (due_ns) {
        poll_until(&(struct pollfd) { epoll_fd, POLLIN }, 1, due_ns);
    }
    return epoll_wait(epoll_fd, events, MAX_EVENTS, due_ns ? 0 : -1);
}

int
main(int argc, char *argv[])
{
    struct sockaddr_in own = make_address(0);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof own;

    make_timers_exact();
    epoll_fd = epoll_create1(0);
    CHECK(!bind(listener, (struct sockaddr *) &own, size)
          && !listen(listener, 64)
          && !getsockname(watch(listener), (struct sockaddr *) &own, &size));
    printf("%d\n", ntohs(own.sin_port));
    fflush(stdout);
    for (;;) {
        struct epoll_event events[MAX_EVENTS];
        int n = await_events(events);

        for (int i = 0; i < n; i++) {
            int fd = events[i].data.fd;

            if (fd == listener) {
                fd = watch(accept(listener, NULL, NULL));
                if (argc > 1) {
                    connect_other_end(fd, argv[1]);
                }
            } else if (!(argc > 1 ? copy : take_command)(fd)) {
                epoll_ctl(epoll_fd, EPOLL_CTL_DEL, fd, NULL);
            }
        }
    }
}
