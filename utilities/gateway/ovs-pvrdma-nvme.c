/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The NVMe gateway of one VM and one uplink: its start, and its socket to the
 * agent.  It runs under pvrdma-run, so it has its port and the host's adapters
 * as RDMA devices. */

#include <errno.h>
#include <infiniband/verbs.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "gateway/accounts.h"
#include "gateway/connections.h"
#include "pvrdma-commit.h"
#include "tool/tool.h"
#include "vm/confine.h"
#include "vm/identity.h"

#define TIMING_MS 1000          /* Between two looks at the open commands. */

enum { AGENT, LISTENER, CONNECTIONS, N_FDS = CONNECTIONS + CONNECTIONS_N_FDS };

static struct pollfd fds[N_FDS];
static uid_t agent_uid;
static bool takes_ends;         /* The present agent has said so. */

static void
set_agent(int fd)
{
    if (fds[AGENT].fd >= 0) {
        close(fds[AGENT].fd);
    }
    fds[AGENT].fd = fd;
    takes_ends = false;
}

static void
accept_agent(void)
{
    int fd = accept4(GATEWAY_LISTEN_FD, NULL, NULL, SOCK_NONBLOCK);
    struct ucred cred;
    socklen_t size = sizeof cred;

    if (fd >= 0 && !getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &size)
        && cred.uid == agent_uid) {
        set_agent(fd);
    } else if (fd >= 0) {
        close(fd);
    }
}

/* Takes all that the agent has sent, which may admit the next request. */
static void
read_agent(void)
{
    static struct gateway_config received, config;

    while (fds[AGENT].fd >= 0) {
        ssize_t size = recv(fds[AGENT].fd, &received, sizeof received, 0);

        if (size < 0 && errno == EAGAIN) {
            break;
        }
        if (received.version == GATEWAY_MSG_VERSION
            && size == (int64_t) gateway_config_size(&received)) {
            takes_ends = received.takes_ends;
            connections_configure(memcpy(&config, &received, size));
        } else {
            set_agent(-1);
        }
    }
}

/* Waits as poll() does, or until the status has changed with the time. */
static void
await_news(int timeout_ms)
{
    for (bool has_news = false; !has_news;) {
        bool ticks = connections_are_timed()
                     && (timeout_ms < 0 || timeout_ms > TIMING_MS);

        has_news = poll(fds, N_FDS, ticks ? TIMING_MS : timeout_ms)
                   || timeout_ms >= 0;
        has_news = connections_time_commands() || has_news;
    }
}

static bool
send_status(const struct gateway_status *status)
{
    struct iovec parts[] = {
        { (void *) status, gateway_status_size(status) },
        { (void *) accounts_get_ends(), sizeof(struct gateway_ends) },
    };
    const struct msghdr msg = { .msg_iov = parts,
                                .msg_iovlen = takes_ends ? 2 : 1 };

    return sendmsg(fds[AGENT].fd, &msg, MSG_NOSIGNAL) > 0;
}

static void
serve(void)
{
    for (size_t i = 0; i < N_FDS; i++) {
        fds[i].events = POLLIN;
    }
    for (;;) {
        accept_agent();
        read_agent();

        int timeout_ms = connections_run();
        const struct gateway_status *status = connections_get_status();
        if (fds[AGENT].fd >= 0) {
            fds[AGENT].events = POLLIN | (send_status(status) ? 0 : POLLOUT);
        } else if (!status->n_links) {
            return;
        }
        await_news(timeout_ms);
    }
}

/* The kernel's devices serve only the credentials that opened them, so this
 * comes first.  Listing the devices loads their providers. */
static void
confine(const char *user)
{
    struct identity id;

    if (strtoul(user, NULL, 10) == geteuid()) {
        identity_init_current(&id);
    } else if (!identity_init_user(&id, user)) {
        id = (struct identity) { .uid = strtoul(user, NULL, 10) };
        id.gid = id.uid;
    }

    /* An agent that is not root can start it only as its own user. */
    int error = geteuid() ? 0 : identity_assume(&id);
    if (error) {
        fatal(tool_failure, "cannot become user %s: %s", user,
              strerror(error));
    }
    identity_uninit(&id);
    ibv_free_device_list(ibv_get_device_list(NULL));
    confine_gateway();
}

static bool
is_option(const char *arg, const char *brief, const char *name)
{
    return !strcmp(arg, brief) || !strcmp(arg, name);
}

int
main(int argc, char *argv[])
{
    int listens = 0, others[CONNECTIONS_N_FDS];
    socklen_t size = sizeof listens;

    tool_name = "ovs-pvrdma-nvme";
    tool_failure = EXIT_FAILURE;
    if (argc == 2 && is_option(argv[1], "-h", "--help")) {
        puts("ovs-pvrdma-nvme: NVMe between a VM and arrays, by any adapter\n"
             "usage: ovs-pvrdma-nvme PORT UID\n"
             "ovs-pvrdmad starts it; see ovs-pvrdma-nvme(8).");
        return EXIT_SUCCESS;
    }
    if (argc == 2 && is_option(argv[1], "-V", "--version")) {
        printf("ovs-pvrdma-nvme (ovs-pvrdma) %s\n%s", PVRDMA_VERSION,
               PVRDMA_COMMIT_LINE);
        return EXIT_SUCCESS;
    }
    if (argc != 3 || getsockopt(GATEWAY_LISTEN_FD, SOL_SOCKET, SO_ACCEPTCONN,
                                &listens, &size) || !listens) {
        fatal(2, "it has no socket from the agent; let ovs-pvrdmad start it");
    }
    close_range(GATEWAY_LISTEN_FD + 1, ~0U, 0);
    agent_uid = geteuid();
    confine(argv[2]);
    connections_init(others);
    fds[AGENT].fd = -1;
    fds[LISTENER].fd = GATEWAY_LISTEN_FD;
    for (size_t i = 0; i < CONNECTIONS_N_FDS; i++) {
        fds[CONNECTIONS + i].fd = others[i];
    }
    serve();
    _exit(EXIT_SUCCESS);
}
