/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "relay/relay-pair.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/tcp-abort.h"
#include "common/stall-guard.h"

/* Asked for of each large pipe; less works too. */
#define PIPE_SIZE (1 << 20)

/* Moved in one go, so that pairs take turns. */
#define BATCH (1 << 20)

/* Half of the default of fs.pipe-user-pages-soft. */
#define MAX_LARGE_PIPES 32

static int spare_pipes[MAX_LARGE_PIPES][2];     /* Large and empty. */
static size_t n_spare_pipes;
static size_t n_large_pipes;                    /* Spare or borrowed. */

static bool
has_borrowed(const struct relay_flow *flow)
{
    return flow->pipe[0] != flow->own[0];
}

/* Gives 'flow' a large pipe, if its own is empty and one can be had. */
static void
borrow_pipe(struct relay_flow *flow)
{
    if (flow->n_bytes || has_borrowed(flow)) {
        return;
    }
    if (!n_spare_pipes && n_large_pipes < MAX_LARGE_PIPES
        && !pipe2(spare_pipes[0], O_CLOEXEC | O_NONBLOCK)) {
        fcntl(spare_pipes[0][0], F_SETPIPE_SZ, PIPE_SIZE);
        n_spare_pipes++;
        n_large_pipes++;
    }
    if (n_spare_pipes) {
        memcpy(flow->pipe, spare_pipes[--n_spare_pipes], sizeof flow->pipe);
    }
}

/* Takes back the large pipe of 'flow', if it has one that is empty. */
static void
return_pipe(struct relay_flow *flow)
{
    if (!flow->n_bytes && has_borrowed(flow)) {
        memcpy(spare_pipes[n_spare_pipes++], flow->pipe, sizeof flow->pipe);
        memcpy(flow->pipe, flow->own, sizeof flow->pipe);
    }
}

static void
close_pipe(struct relay_flow *flow)
{
    return_pipe(flow);
    if (has_borrowed(flow)) {   /* It holds bytes of this flow. */
        close(flow->pipe[0]);
        close(flow->pipe[1]);
        n_large_pipes--;
    }
    for (int i = 0; i < 2; i++) {
        if (flow->own[i] >= 0) {
            close(flow->own[i]);
        }
    }
}

/* Closes both streams. */
void
relay_pair_destroy(struct relay_pair *pair)
{
    for (int i = 0; i < 2; i++) {
        close(pair->fds[i]);
        close_pipe(&pair->flows[i]);
    }
    relay_share_uninit(&pair->share);
    free(pair);
}

/* Returns false if the kernel has no room to watch side 'i' for 'events'. */
static bool
set_events(int epoll_fd, struct relay_pair *pair, int i, uint32_t events)
{
    struct epoll_event event = { .events = events,
                                 .data.ptr = &pair->sides[i] };
    int op = !events ? EPOLL_CTL_DEL
             : pair->events[i] ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;

    if (events != pair->events[i]
        && epoll_ctl(epoll_fd, op, pair->fds[i], &event)) {
        return false;
    }
    pair->events[i] = events;
    return true;
}

/* Watches side 'i' of 'pair' for what it can do now: be read while its flow's
 * pipe can take more, be written while the other's is not empty.  If the other
 * host's can do neither, nothing that happens to it matters until its pipe is
 * emptied: epoll would tell of its end again and again.  The guest's end
 * always matters.  Returns as set_events(). */
[[nodiscard]] static bool
watch(int epoll_fd, struct relay_pair *pair, int i)
{
    const struct relay_flow *from = &pair->flows[i];
    const struct relay_flow *to = &pair->flows[!i];
    bool reads = !from->ended && !from->full && from->n_bytes < PIPE_SIZE / 2
                 && !(i == RELAY_GUEST && relay_share_waits(&pair->share));

    return set_events(epoll_fd, pair, i,
                      (reads ? EPOLLIN : 0) | (to->n_bytes ? EPOLLOUT : 0)
                      | (i == RELAY_GUEST ? EPOLLRDHUP : 0));
}

/* Makes a pair of 'fds', the stream to the other host and the guest's, which
 * it takes on success.  The guest is on 'port'.  Returns 0 or a positive
 * errno. */
int
relay_pair_create(int epoll_fd, const int fds[2], uint64_t port,
                  struct relay_pair **pairp)
{
    struct relay_pair *pair = calloc(1, sizeof *pair);
    int error = 0;

    if (!pair) {
        return ENOMEM;
    }
    for (int i = 0; i < 2; i++) {
        pair->sides[i] = (struct relay_side) { pair, i };
        pair->fds[i] = fds[i];
        pair->events[i] = EPOLLIN;
        pair->flows[i] = (struct relay_flow) { .pipe = { -1, -1 },
                                               .own = { -1, -1 } };
    }
    for (int i = 0; i < 2 && !error; i++) {
        struct epoll_event event = { .events = EPOLLIN,
                                     .data.ptr = &pair->sides[i] };

        if (fcntl(fds[i], F_SETFL, O_NONBLOCK)
            || pipe2(pair->flows[i].own, O_CLOEXEC | O_NONBLOCK)
            || epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fds[i], &event)) {
            error = errno;
        }
        memcpy(pair->flows[i].pipe, pair->flows[i].own,
               sizeof pair->flows[i].pipe);
    }
    if (!error) {
        error = relay_share_init(&pair->share, port);
    }
    if (error) {
        for (int i = 0; i < 2; i++) {
            epoll_ctl(epoll_fd, EPOLL_CTL_DEL, fds[i], NULL);
            close_pipe(&pair->flows[i]);
        }
        free(pair);
        return error;
    }
    list_init(&pair->node);
    tcp_silence_start(&pair->silence, fds[0]);
    tcp_abort_on_close(fds[0]);
    *pairp = pair;
    return 0;
}

/* Fills the pipe of 'flow' with at most 'max' > 0 bytes from 'fd', to which
 * 'events' happened.  Returns false if that is no use any more. */
static bool
fill(struct relay_flow *flow, int fd, size_t max, uint32_t events)
{
    size_t moved = 0;

    do {
        ssize_t n = splice(fd, NULL, flow->pipe[1], NULL, max - moved,
                           SPLICE_F_NONBLOCK | SPLICE_F_MOVE);
        if (n > 0) {
            moved += n;
            flow->n_bytes += n;
        } else if (!n) {
            flow->ended = true;
            return true;
        } else if (errno == EAGAIN) {
            /* It holds so many pieces, however small, whatever its size. */
            flow->full = !moved && flow->n_bytes;
            return moved || flow->full || !(events & (EPOLLHUP | EPOLLERR));
        } else if (errno != EINTR) {
            return false;
        }
        /* Who holds us up has had its turn. */
    } while (moved < max && !stall_guard_rang());
    return true;
}

/* Reads from side 'i' of 'pair', as far as its port may send.  As fill(). */
static bool
read_side(struct relay_pair *pair, int i, uint32_t events)
{
    struct relay_flow *flow = &pair->flows[i];
    size_t max = i == RELAY_GUEST ? relay_share_allow(&pair->share) : BATCH;
    size_t before = flow->n_bytes;

    if (!max) {
        return true;
    }
    borrow_pipe(flow);

    bool ok = fill(flow, pair->fds[i], max < BATCH ? max : BATCH, events);
    if (i == RELAY_GUEST) {
        relay_share_sent(&pair->share, flow->n_bytes - before);
    } else {
        relay_share_received(&pair->share, flow->n_bytes - before);
    }
    return ok;
}

/* Empties the pipe of 'flow' into 'fd'. */
static bool
drain(struct relay_flow *flow, int fd)
{
    while (flow->n_bytes) {
        ssize_t n = splice(flow->pipe[0], NULL, fd, NULL, flow->n_bytes,
                           SPLICE_F_NONBLOCK | SPLICE_F_MOVE);
        if (n > 0) {
            flow->n_bytes -= n;
            flow->full = false;
        } else if (n == 0 || errno != EINTR) {
            return n && errno == EAGAIN;
        }
    }
    return true;
}

/* 'events' happened to 'side'.  Returns false if its pair has to
 * end. */
bool
relay_pair_run(int epoll_fd, struct relay_side *side, uint32_t events)
{
    struct relay_pair *pair = side->pair;
    int i = side->index;
    bool ok = !(events & EPOLLRDHUP);

    if (ok && events & (EPOLLIN | EPOLLHUP | EPOLLERR)) {
        ok = read_side(pair, i, events);
    }
    /* What has just come most often can go at once. */
    for (int j = 0; j < 2 && ok; j++) {
        ok = drain(&pair->flows[j], pair->fds[!j]);
        return_pipe(&pair->flows[j]);
    }
    for (int j = 0; j < 2 && ok; j++) {
        ok = !pair->flows[j].ended || pair->flows[j].n_bytes;
    }
    return ok && watch(epoll_fd, pair, 0) && watch(epoll_fd, pair, 1);
}

/* Passes on what can go at once, and aborts the TCP stream.  Returns true if
 * 'pair' is to be destroyed now.  Otherwise the host still has packets of it,
 * and the caller calls relay_pair_look() until that fails, and then this
 * function again. */
bool
relay_pair_end(int epoll_fd, struct relay_pair *pair, uint64_t now_ns)
{
    if (pair->give_up_ns) {
        return true;
    }
    for (int i = 0; i < 2; i++) {
        read_side(pair, i, 0);
        drain(&pair->flows[i], pair->fds[!i]);
        set_events(epoll_fd, pair, i, 0);
    }
    relay_share_leave_line(&pair->share);
    pair->give_up_ns = now_ns + TCP_ABORT_RELEASE_MS * CLOCK_NS_PER_MS;
    return !tcp_abort(pair->fds[0]);
}

/* Is the other host still there?  Returns false if 'pair' has to end.  Sets
 * '*busy' if something is on its way there, so that somebody has to look
 * again soon. */
bool
relay_pair_look(struct relay_pair *pair, uint64_t now_ns, bool *busy)
{
    if (pair->give_up_ns) {
        *busy = true;
        return now_ns < pair->give_up_ns
               && tcp_abort_has_packets(pair->fds[0]);
    }

    uint64_t silent_ns = tcp_silence_look(&pair->silence, pair->fds[0],
                                          now_ns);

    *busy = *busy || pair->silence.busy;
    return silent_ns < RELAY_SILENT_MS * CLOCK_NS_PER_MS;
}
