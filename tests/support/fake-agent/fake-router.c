/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/fake-agent/fake-router.h"

#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/list.h"

#define MAX_FRAME 4352
#define QUEUE_SIZE (4 << 20)
#define BATCH 64
#define IDLE_MS 20

/* How long a frame waits for room in a tap. */
#define PATIENCE_MS 1000

/* The last byte of the destination address is the port's number plus 1. */
#define PORT_OFS 53

struct tap {
    struct list node;           /* In the router's 'taps'. */
    unsigned int port;          /* Of its session. */
    int fd;                     /* The router's end. */
    bool stuck;                 /* Waiting for room was in vain. */
};

struct frame {
    ssize_t size;               /* Bytes; 0: there is none. */
    uint8_t data[MAX_FRAME];    /* From the Ethernet header on. */
};

struct fake_router {
    pthread_t thread;           /* Routes. */
    int epoll_fd;               /* Has all taps. */
    pthread_mutex_t mutex;      /* Guards the rest. */
    bool stop;                  /* The thread is to end. */
    struct list taps;           /* Of struct tap. */
    struct fake_router_faults faults;   /* For the next frames. */
    unsigned int seed;          /* Decides their fates. */
    struct frame late;          /* The one that is held back. */
};

static void
need(bool ok)
{
    if (!ok) {
        perror("fake router");
        abort();
    }
}

static void
deliver(struct fake_router *router, struct frame *frame)
{
    const uint8_t mac[6] = { 2, [5] = frame->data[PORT_OFS] };

    memcpy(frame->data, mac, sizeof mac);
    LIST_FOR_EACH (struct tap, tap, node, &router->taps) {
        if (frame->size > PORT_OFS && tap->port + 1 == mac[5]) {
            struct pollfd room = { .fd = tap->fd, .events = POLLOUT };
            ssize_t n = send(tap->fd, frame->data, frame->size, MSG_NOSIGNAL);

            if (n < 0 && !tap->stuck && poll(&room, 1, PATIENCE_MS) > 0) {
                n = send(tap->fd, frame->data, frame->size, MSG_NOSIGNAL);
            }
            tap->stuck = n < 0;
        }
    }
}

static void
deliver_late(struct fake_router *router)
{
    deliver(router, &router->late);
    router->late.size = 0;
}

static bool
happens(struct fake_router *router, int per_mille)
{
    return rand_r(&router->seed) % 1000 < per_mille;
}

static void
route(struct fake_router *router, struct frame *frame)
{
    if (happens(router, router->faults.lost)) {
        return;
    }
    if (!router->late.size && happens(router, router->faults.late)) {
        router->late = *frame;
        return;
    }
    deliver(router, frame);
    deliver_late(router);
    if (happens(router, router->faults.doubled)) {
        deliver(router, frame);
    }
}

static void
serve(struct fake_router *router, struct tap *tap)
{
    struct frame frame = { 0 };

    for (int i = 0; i < BATCH; i++) {
        frame.size = recv(tap->fd, frame.data, sizeof frame.data, 0);
        if (frame.size <= 0) {
            break;
        }
        route(router, &frame);
    }
    if (!frame.size) {
        epoll_ctl(router->epoll_fd, EPOLL_CTL_DEL, tap->fd, NULL);
        list_remove(&tap->node);
        close(tap->fd);
        free(tap);
    }
}

static void *
router_main(void *router_)
{
    struct fake_router *router = router_;

    for (bool stop = false; !stop;) {
        struct epoll_event event;
        int n = epoll_wait(router->epoll_fd, &event, 1, IDLE_MS);

        pthread_mutex_lock(&router->mutex);
        if (n > 0) {
            serve(router, event.data.ptr);
        } else {
            deliver_late(router);
        }
        stop = router->stop;
        pthread_mutex_unlock(&router->mutex);
    }
    return NULL;
}

struct fake_router *
fake_router_create(void)
{
    struct fake_router *router = calloc(1, sizeof *router);

    need(router);
    router->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    pthread_mutex_init(&router->mutex, NULL);
    list_init(&router->taps);
    need(!pthread_create(&router->thread, NULL, router_main, router));
    return router;
}

void
fake_router_destroy(struct fake_router *router)
{
    if (!router) {
        return;
    }
    pthread_mutex_lock(&router->mutex);
    router->stop = true;
    pthread_mutex_unlock(&router->mutex);
    pthread_join(router->thread, NULL);
    for (struct list *node = router->taps.next; node != &router->taps;) {
        struct tap *tap = LIST_ELEMENT(node, struct tap, node);

        node = node->next;
        close(tap->fd);
        free(tap);
    }
    close(router->epoll_fd);
    free(router);
}

/* Returns a new tap of 'port', which the caller owns. */
int
fake_router_add_tap(struct fake_router *router, unsigned int port)
{
    struct tap *tap = calloc(1, sizeof *tap);
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = tap };
    const int size = QUEUE_SIZE;
    int fds[2] = { -1, -1 };

    need(tap && !socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK
                            | SOCK_CLOEXEC, 0, fds));
    for (int i = 0; i < 2; i++) {
        setsockopt(fds[i], SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
        setsockopt(fds[i], SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size);
    }
    pthread_mutex_lock(&router->mutex);
    tap->port = port;
    tap->fd = fds[0];
    list_push_back(&router->taps, &tap->node);
    need(!epoll_ctl(router->epoll_fd, EPOLL_CTL_ADD, tap->fd, &event));
    pthread_mutex_unlock(&router->mutex);
    return fds[1];
}

void
fake_router_set_faults(struct fake_router *router,
                       struct fake_router_faults faults)
{
    pthread_mutex_lock(&router->mutex);
    router->faults = faults;
    pthread_mutex_unlock(&router->mutex);
}
