/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The bridge's process: its agent, its sessions and its main loop. */

#include "cm-bridge/bridge.h"

#include <cap-ng.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/fd-msg.h"
#include "pvrdma-commit.h"

#define TICK_NS (2000 * CLOCK_NS_PER_MS)

struct bridge_config bridge_config;

static struct list sessions = { &sessions, &sessions };
static int epoll_fd = -1;
static int agent_fd = -1;       /* -1 while the agent is away. */
static uint64_t tick_ns;        /* When the next tick is due; 0: never. */
static bool exiting;

static bool
watch(int fd)
{
    struct epoll_event event = { .events = EPOLLIN, .data.fd = fd };

    return !epoll_ctl(epoll_fd, EPOLL_CTL_ADD, fd, &event);
}

/* The agent holds a duplicate of some descriptors, which would keep them
 * registered. */
static void
unwatch_and_close(int fd)
{
    epoll_ctl(epoll_fd, EPOLL_CTL_DEL, fd, NULL);
    close(fd);
}

/* This may wait, because the agent never waits for the bridge.  The message is
 * lost if the agent is away. */
static void
send_to_agent(struct bridge_msg *msg)
{
    msg->version = BRIDGE_MSG_VERSION;
    if (agent_fd >= 0) {
        send(agent_fd, msg, sizeof *msg, MSG_NOSIGNAL);
    }
}

/* Sends the agent a message of 'type', with 'cm' unless that is NULL. */
void
bridge_send(enum bridge_msg_type type, const struct port_msg_cm *cm)
{
    struct bridge_msg msg = { .type = type };

    if (cm) {
        msg.cm = *cm;
    }
    send_to_agent(&msg);
}

/* Has the agent log a sentence about the port, unless it was the last one. */
void
bridge_note(const char *format, ...)
{
    static struct bridge_msg last;
    struct bridge_msg msg = { .type = BRIDGE_NOTE };
    va_list args;

    va_start(args, format);
    vsnprintf(msg.text, sizeof msg.text, format, args);
    va_end(args);
    if (strcmp(msg.text, last.text) != 0) {
        last = msg;
        send_to_agent(&msg);
    }
}

/* Asks for one round of repeats, within TICK_NS. */
void
bridge_want_tick(void)
{
    if (!tick_ns) {
        tick_ns = clock_now_ns() + TICK_NS;
    }
}

/* Sessions. */

static struct bridge_session *
session_find(const uint8_t name[PORT_CM_ID_SIZE])
{
    LIST_FOR_EACH (struct bridge_session, session, node, &sessions) {
        if (!memcmp(session->name, name, sizeof session->name)) {
            return session;
        }
    }
    return NULL;
}

/* Takes over 'pidfd'. */
static void
session_create(const uint8_t name[PORT_CM_ID_SIZE], int pidfd)
{
    struct bridge_session *session = calloc(1, sizeof *session);

    if (!session) {
        exiting = true;         /* The agent starts another bridge. */
        close(pidfd);
        return;
    }
    memcpy(session->name, name, sizeof session->name);
    session->pidfd = pidfd;
    bridge_conn_init(session);
    list_push_back(&sessions, &session->node);
}

/* The agent reports the end of a session behind its last messages, which the
 * pidfd would overtake.  So that counts only from the agent's end until the
 * next one attaches the session. */
static void
watch_sessions(void)
{
    LIST_FOR_EACH (struct bridge_session, session, node, &sessions) {
        if (!watch(session->pidfd) && errno != EEXIST) {
            exiting = true;
        }
    }
}

static void
session_destroy(struct bridge_session *session)
{
    bridge_unlisten(session, CM_SERVICE_ANY);
    bridge_conn_end_all(session, NULL);
    unwatch_and_close(session->pidfd);
    list_remove(&session->node);
    free(session);
    if (list_is_empty(&sessions)) {
        bridge_send(BRIDGE_IDLE, NULL);
        exiting = exiting || agent_fd < 0;
    }
}

/* The agent. */

static void
handle_session_msg(struct bridge_session *session, struct bridge_msg *msg)
{
    switch (msg->type) {
    case BRIDGE_ATTACH:
        epoll_ctl(epoll_fd, EPOLL_CTL_DEL, session->pidfd, NULL);
        bridge_unlisten(session, CM_SERVICE_ANY);
        bridge_conn_repeat(session, true);
        break;
    case BRIDGE_DETACH:
        session_destroy(session);
        break;
    case BRIDGE_LISTEN:
        msg->cm.error = bridge_listen(session, msg->cm.service);
        bridge_send(BRIDGE_LISTENED, &msg->cm);
        break;
    case BRIDGE_UNLISTEN:
        bridge_unlisten(session, msg->cm.service);
        break;
    case BRIDGE_REVOKE:
        bridge_conn_end_all(session, msg->cm.peer_gid);
        break;
    case BRIDGE_CM:
        bridge_conn_handle_msg(session, &msg->cm);
        break;
    default:
        break;
    }
}

/* Receives a message, and stores its descriptor or -1 in '*fdp'.  Returns
 * false if the agent is gone or speaks another version. */
static bool
receive(struct bridge_msg *msg, int *fdp)
{
    struct fd_msg m;
    ssize_t size = recvmsg(agent_fd, fd_msg_in(&m, msg, sizeof *msg, 1),
                           MSG_CMSG_CLOEXEC | MSG_TRUNC);

    if (size <= 0 || !fd_msg_take(&m, fdp)) {
        *fdp = -1;
    }
    return size == sizeof *msg && msg->version == BRIDGE_MSG_VERSION;
}

static void
lose_agent(void)
{
    struct stat st;

    unwatch_and_close(agent_fd);
    agent_fd = -1;
    exiting = list_is_empty(&sessions) || fstat(BRIDGE_FILE_FD, &st)
              || !st.st_nlink;
    watch_sessions();
}

static void
handle_agent(void)
{
    struct bridge_msg msg;
    int fd = -1;

    if (!receive(&msg, &fd)) {
        lose_agent();
    } else if (msg.type == BRIDGE_CONFIGURE) {
        bridge_config = msg.config;
        bridge_listen_refresh();
    } else {
        struct bridge_session *session = session_find(msg.cm.own);

        if (session) {
            handle_session_msg(session, &msg);
        } else if (msg.type == BRIDGE_ATTACH) {
            session_create(msg.cm.own, fd);
            fd = -1;
        } else if (msg.type == BRIDGE_DETACH && list_is_empty(&sessions)) {
            bridge_send(BRIDGE_IDLE, NULL);     /* The pidfd came first. */
        }
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* A new agent replaces the old one, whose end may not have been read yet. */
static void
accept_agent(void)
{
    int fd = accept4(BRIDGE_LISTEN_FD, NULL, NULL, SOCK_CLOEXEC);
    struct ucred cred;
    socklen_t size = sizeof cred;

    if (fd < 0) {
        exiting = errno != EAGAIN && errno != ECONNABORTED;
    } else if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &size)
               || cred.uid != geteuid() || !watch(fd)) {
        close(fd);
    } else {
        if (agent_fd >= 0) {
            unwatch_and_close(agent_fd);
            watch_sessions();
        }
        agent_fd = fd;
    }
}

/* The kernel. */

/* Handles one event.  It is copied and acknowledged first, because
 * rdma_destroy_id() waits for that. */
static void
handle_channel(void)
{
    uint8_t private_data[UINT8_MAX];
    struct rdma_cm_event *original = NULL;

    if (rdma_get_cm_event(bridge_channel, &original)) {
        return;
    }

    struct rdma_cm_event event = *original;
    if (event.param.conn.private_data) {
        event.param.conn.private_data
            = memcpy(private_data, event.param.conn.private_data,
                     event.param.conn.private_data_len);
    }
    rdma_ack_cm_event(original);

    if (event.event == RDMA_CM_EVENT_DEVICE_REMOVAL) {
        /* librdmacm keeps a device open for as long as the process lives. */
        bridge_send(BRIDGE_REMOVED, NULL);
        exiting = true;
    } else if (event.event == RDMA_CM_EVENT_CONNECT_REQUEST) {
        bridge_listen_handle_request(&event);
    } else if (event.event != RDMA_CM_EVENT_ADDR_CHANGE
               && event.event != RDMA_CM_EVENT_TIMEWAIT_EXIT) {
        bridge_conn_handle_event(&event);
    }
}

/* The main loop. */

static void
dispatch(int fd)
{
    if (fd == agent_fd) {
        handle_agent();
    } else if (fd == BRIDGE_LISTEN_FD) {
        accept_agent();
    } else if (bridge_channel && fd == bridge_channel->fd) {
        handle_channel();
    } else {
        LIST_FOR_EACH (struct bridge_session, session, node, &sessions) {
            if (session->pidfd == fd) {
                session_destroy(session);
                break;
            }
        }
    }
}

/* Runs the tick if it is due.  Returns the time-out for epoll_wait(). */
static int
run_tick(void)
{
    uint64_t now_ns = tick_ns ? clock_now_ns() : 0;

    if (tick_ns && now_ns >= tick_ns) {
        tick_ns = 0;
        bridge_listen_refresh();
        LIST_FOR_EACH (struct bridge_session, session, node, &sessions) {
            bridge_conn_repeat(session, false);
        }
    }
    return tick_ns ? (int) ((tick_ns - now_ns) / CLOCK_NS_PER_MS) + 1 : -1;
}

/* Takes one descriptor at a time, since a handler may close others.  epoll
 * serves those that stay ready in turn. */
static void
serve(void)
{
    bool watches_channel = false;

    while (!exiting) {
        int timeout_ms = run_tick();
        struct epoll_event event;

        if (bridge_channel && !watches_channel) {
            watches_channel = watch(bridge_channel->fd);
        }
        if (epoll_wait(epoll_fd, &event, 1, timeout_ms) == 1) {
            dispatch(event.data.fd);
        }
    }
}

static bool
drop_capabilities(void)
{
    capng_clear(CAPNG_SELECT_CAPS);
    return !capng_apply(CAPNG_SELECT_CAPS)
           && !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
}

static bool
is_option(const char *arg, const char *brief, const char *name)
{
    return !strcmp(arg, brief) || !strcmp(arg, name);
}

int
main(int argc, char *argv[])
{
    struct stat st;

    if (argc == 2 && is_option(argv[1], "-h", "--help")) {
        printf("ovs-pvrdma-cm: rdma_cm between a port and native endpoints\n"
               "usage: ovs-pvrdma-cm PORT\n"
               "ovs-pvrdmad starts it; see ovs-pvrdma-cm(8).\n");
        return EXIT_SUCCESS;
    }
    if (argc == 2 && is_option(argv[1], "-V", "--version")) {
        printf("ovs-pvrdma-cm (ovs-pvrdma) %s\n", PVRDMA_VERSION);
        fputs(PVRDMA_COMMIT_LINE, stdout);
        return EXIT_SUCCESS;
    }
    if (argc != 2 || fstat(BRIDGE_FILE_FD, &st) || !S_ISSOCK(st.st_mode)) {
        fprintf(stderr, "ovs-pvrdma-cm: it has no socket from the agent; let "
                "ovs-pvrdmad start it\n");
        return 2;
    }
    close_range(BRIDGE_FILE_FD + 1, ~0U, 0);
    epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (chdir("/") || !drop_capabilities() || !watch(BRIDGE_LISTEN_FD)) {
        return EXIT_FAILURE;
    }
    serve();

    /* The kernel disconnects the remaining ids. */
    _exit(EXIT_SUCCESS);
}
