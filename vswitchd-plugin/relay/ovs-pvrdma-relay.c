/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* ovs-pvrdma-relay: moves bytes between a guest's Unix stream and the TCP
 * stream to its peer's host.  The agent starts it, hands it pairs of sockets,
 * and may end and come back meanwhile: that is why it is a process of its
 * own.  It ends by itself when there is neither a pair nor an agent.
 *
 * With --foreground a container runtime starts it and ends it instead. */

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/fd-msg.h"
#include "base/text.h"
#include "common/stall-guard.h"
#include "pvrdma-commit.h"
#include "relay/jail.h"
#include "relay/relay-msg.h"
#include "relay/relay-pair.h"

/* How long it waits for its first agent, in milliseconds. */
#define LONELY_MS 10000

/* How often we look whether other hosts are still there, while it matters. */
#define LOOK_MS 500

/* How long no agent is accepted after that failed for want of descriptors. */
#define PAUSE_MS 500

#define MAX_EVENTS 64           /* Handled in one round. */

static int epoll_fd = -1;
static int listen_fd = -1;
static int agent_fd = -1;       /* -1: none. */
static uid_t agent_uid;         /* The user that started the relay. */
static uint64_t accept_ns;      /* When to accept again; 0: we do. */
static struct list pairs = { &pairs, &pairs };

/* Told apart from relay_sides in epoll's data by their addresses. */
static char listener_tag, agent_tag;

static void
usage(void)
{
    printf("usage: ovs-pvrdma-relay [--foreground] SOCKET\n"
           "Moves bytes between guests and other hosts, for ovs-pvrdmad, "
           "which starts it\nand hands it sockets over SOCKET.  Ends when "
           "nothing is left to move.\n"
           "  --foreground   neither detach nor end when idle\n"
           "  -h, --help     this text\n"
           "  -V, --version  the version\n");
}

static int
watch_tag(int fd, void *tag)
{
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = tag };
    return epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event) ? errno : 0;
}

/* Listens on 'path', for this user alone.  Returns 0 or a positive errno. */
static int
open_listener(const char *path)
{
    struct sockaddr_un sun = { .sun_family = AF_UNIX };

    if (snprintf(sun.sun_path, sizeof sun.sun_path, "%s" RELAY_VERSION_SUFFIX,
                 path) >= (int) sizeof sun.sun_path) {
        return ENAMETOOLONG;
    }
    listen_fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC,
                       0);
    if (listen_fd < 0) {
        return errno;
    }
    unlink(sun.sun_path);       /* Of one that is no more. */
    umask(077);
    if (bind(listen_fd, (struct sockaddr *) &sun, sizeof sun)
        || listen(listen_fd, 4) || rename(sun.sun_path, path)) {
        return errno;
    }
    return watch_tag(listen_fd, &listener_tag);
}

static void
drop_agent(void)
{
    if (agent_fd >= 0) {
        close(agent_fd);
        agent_fd = -1;
    }
}

/* The latest agent is the one. */
static void
accept_agent(void)
{
    struct ucred cred;
    socklen_t len = sizeof cred;
    int fd = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (fd < 0) {
        if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
            /* It stays ready. */
            epoll_ctl(epoll_fd, EPOLL_CTL_DEL, listen_fd, NULL);
            accept_ns = clock_now_ns() + PAUSE_MS * CLOCK_NS_PER_MS;
        }
        return;
    }
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &len)
        || (cred.uid != agent_uid && cred.uid != 0)
        || watch_tag(fd, &agent_tag)) {
        close(fd);
        return;
    }
    drop_agent();
    agent_fd = fd;
}

/* Accepts agents again when it is time.  Returns 'timeout_ms', of epoll, or
 * less if that has to be looked at earlier. */
static int
end_pause(int timeout_ms)
{
    if (accept_ns && clock_now_ns() >= accept_ns
        && !watch_tag(listen_fd, &listener_tag)) {
        accept_ns = 0;
    }
    return (accept_ns && (timeout_ms < 0 || timeout_ms > PAUSE_MS)
            ? PAUSE_MS : timeout_ms);
}

/* Takes one message of the agent. */
static void
receive_message(void)
{
    static struct relay_msg msg;
    int fds[2] = { -1, -1 };
    struct relay_pair *pair;
    struct fd_msg m;

    msg.hdr = (struct relay_msg_hdr) { .port = 0 };     /* For version 1. */
    ssize_t n = recvmsg(agent_fd, fd_msg_in(&m, &msg, sizeof msg, 2),
                        MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

    if (n < 0) {
        if (errno != EAGAIN && errno != EINTR) {
            drop_agent();
        }
        return;
    }
    if (!n) {
        drop_agent();
    }
    /* One alone if there was no descriptor left for the other. */
    fd_msg_take(&m, fds);
    if (msg.hdr.type == RELAY_MSG_LIMITS && n >= (ssize_t) sizeof msg.hdr) {
        relay_cap_set_limits(msg.limits,
                             (n - sizeof msg.hdr) / sizeof msg.limits[0]);
    } else if (n && msg.hdr.type == RELAY_MSG_PAIR && fds[1] >= 0
               && !relay_pair_create(epoll_fd, fds, msg.hdr.port, &pair)) {
        list_push_back(&pairs, &pair->node);
        return;
    }
    for (int i = 0; i < 2 && fds[i] >= 0; i++) {
        close(fds[i]);
    }
}

static void
end_pair(struct relay_pair *pair)
{
    if (relay_pair_end(epoll_fd, pair, clock_now_ns())) {
        list_remove(&pair->node);
        relay_pair_destroy(pair);
    }
}

/* Handles what happened.  A pair that is over is destroyed at the end, since
 * both its sides may be among the events. */
static void
handle_events(const struct epoll_event *events, int n)
{
    struct relay_pair *dead[MAX_EVENTS];
    int n_dead = 0;

    for (int i = 0; i < n; i++) {
        void *ptr = events[i].data.ptr;
        if (ptr == &listener_tag) {
            accept_agent();
        } else if (ptr == &agent_tag) {
            receive_message();
        } else {
            struct relay_side *side = ptr;

            if (!side->pair->dead
                && !relay_pair_run(epoll_fd, side, events[i].events)) {
                side->pair->dead = true;
                dead[n_dead++] = side->pair;
            }
        }
    }
    for (int i = 0; i < n_dead; i++) {
        end_pair(dead[i]);
    }
}

/* Lets the guests go on that have waited for their ports' caps. */
static void
serve_capped(void)
{
    for (int i = 0; i < MAX_EVENTS; i++) {
        struct relay_share *share = relay_cap_next_ready();
        if (!share) {
            break;
        }

        struct relay_pair *pair = LIST_ELEMENT(&share->node, struct relay_pair,
                                               share.node);
        if (!relay_pair_run(epoll_fd, &pair->sides[RELAY_GUEST], EPOLLIN)) {
            end_pair(pair);
        }
    }
}

/* Ends pairs whose other host is silent.  'moved' says whether anything has
 * happened since the last call.  Returns after how many milliseconds to call
 * again, or -1 if only something that happens makes that necessary. */
static int
look_for_silence(bool moved)
{
    static uint64_t next_ns;
    static bool needed;

    needed = needed || moved;
    if (!needed) {
        return -1;
    }
    uint64_t now_ns = clock_now_ns();
    if (now_ns >= next_ns) {
        struct list *next;

        needed = false;
        for (struct list *node = pairs.next; node != &pairs; node = next) {
            struct relay_pair *pair = LIST_ELEMENT(node, struct relay_pair,
                                                   node);
            next = node->next;
            if (!relay_pair_look(pair, now_ns, &needed)) {
                end_pair(pair);
            }
        }
        next_ns = now_ns + LOOK_MS * CLOCK_NS_PER_MS;
    }
    return needed ? (next_ns - now_ns) / CLOCK_NS_PER_MS + 1 : -1;
}

static void
serve(bool stays)
{
    struct epoll_event events[MAX_EVENTS];
    int timeout_ms = LONELY_MS;

    for (;;) {
        stall_guard_rest();
        int n = epoll_wait(epoll_fd, events,
                           sizeof events / sizeof events[0], timeout_ms);
        if (n < 0 && errno == EINTR) {
            continue;           /* Stopped and continued, or the guard. */
        } else if (n < 0) {
            return;
        }
        stall_guard_work();
        handle_events(events, n);
        serve_capped();
        if (!stays && list_is_empty(&pairs) && agent_fd < 0) {
            return;
        }
        timeout_ms = relay_cap_timeout_ms(end_pause(look_for_silence(n > 0)));
    }
}

/* Ends the first process, with the status that the relay writes to 'fd'. */
static void
exit_as_told(int fd)
{
    unsigned char status;

    _exit(read(fd, &status, 1) == 1 ? status : EXIT_FAILURE);
}

/* Leaves the terminal and the parent, and confines the process.  The first
 * process ends when that is done.  Returns 0 or a positive errno. */
static int
detach(const char *socket_path)
{
    int ready[2];

    if (chdir("/") || pipe2(ready, O_CLOEXEC)) {
        return errno;
    }
    pid_t pid = fork();
    if (pid < 0) {
        return errno;
    } else if (pid) {
        close(ready[1]);
        exit_as_told(ready[0]);
    }
    close(ready[0]);
    setsid();

    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = 0; fd < 3 && null >= 0; fd++) {
        dup2(null, fd);
    }
    if (null > STDERR_FILENO) {
        close(null);
    }
    stall_guard_init();         /* Without it, it works for the honest. */

    unsigned char status = (jail_enter(socket_path) ? EXIT_SUCCESS
                            : JAIL_EXIT_INCOMPLETE);
    int error = write(ready[1], &status, 1) < 0 ? errno : 0;
    close(ready[1]);
    return error;
}

static void
end_at_once(int signal_number)
{
    (void) signal_number;
    _exit(EXIT_SUCCESS);
}

/* Confines the process in place.  As process 1 of a container it gets only
 * the signals that have a handler. */
static void
stay_in_foreground(const char *socket_path)
{
    signal(SIGINT, end_at_once);
    signal(SIGTERM, end_at_once);
    stall_guard_init();
    if (!jail_enter(socket_path)) {
        fprintf(stderr, "ovs-pvrdma-relay: runs, but could not confine itself "
                "fully; allow seccomp(), CAP_SETUID, CAP_SETGID and "
                "CAP_SETPCAP\n");
    }
}

static void
raise_limits(void)
{
    struct rlimit limit;

    if (!getrlimit(RLIMIT_NOFILE, &limit)) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit(RLIMIT_NOFILE, &limit);
    }
}

int
main(int argc, char *argv[])
{
    if (argc == 2 && (!strcmp(argv[1], "-h") || !strcmp(argv[1], "--help"))) {
        usage();
        return EXIT_SUCCESS;
    }
    if (argc == 2 && (!strcmp(argv[1], "-V")
                      || !strcmp(argv[1], "--version"))) {
        printf("ovs-pvrdma-relay (ovs-pvrdma) %s\n", PVRDMA_VERSION);
        fputs(PVRDMA_COMMIT_LINE, stdout);
        return EXIT_SUCCESS;
    }

    bool foreground = argc > 1 && !strcmp(argv[1], "--foreground");
    argc -= foreground;
    argv += foreground;
    if (argc != 2 || argv[1][0] != '/') {
        fprintf(stderr, "ovs-pvrdma-relay: takes one socket's absolute path; "
                "see --help\n");
        return 2;
    }
    /* The agent's descriptors, its listening sockets above all, are none of
     * our business. */
    close_range(3, ~0U, 0);
    signal(SIGPIPE, SIG_IGN);
    raise_limits();
    epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    int error = epoll_fd < 0 ? errno : open_listener(argv[1]);
    agent_uid = geteuid();
    if (!error && foreground) {
        stay_in_foreground(argv[1]);
    } else if (!error) {
        error = detach(argv[1]);
    }
    if (error) {
        char path[512];

        text_escape(path, sizeof path, argv[1], TEXT_LINE);
        fprintf(stderr, "ovs-pvrdma-relay: %s: %s\n", path, strerror(error));
        return EXIT_FAILURE;
    }
    serve(foreground);

    /* The socket's file stays until the next relay replaces it.  Exit handlers
     * are skipped: those of sanitizers need calls that the filter refuses. */
    _exit(EXIT_SUCCESS);
}
