/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/peer-listener.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "agent/peer/peer-link.h"
#include "jsonrpc.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "socket-util.h"
#include "stream.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_peer_listener);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

#define ACCEPT_BATCH 64         /* Connections without keys in one round. */
#define PAUSE_MS 500            /* When there are no descriptors. */

static struct ovs_list strangers = OVS_LIST_INITIALIZER(&strangers);
static struct pstream *listener;
static char *listen_name;       /* "ptcp:7472:1.2.3.4", or NULL: nowhere. */
static char *problem;           /* Why there is no listener. */
static long long int accept_after;      /* time_msec(). */

/* Weak, for the tests that are linked without the wrapper. */
int real_listen(int fd, int backlog)
    __asm__("__real_listen") __attribute__((weak));
int peer_listener_listen(int fd, int backlog) __asm__("__wrap_listen");

static bool is_opening;

/* Open vSwitch 3.1 lets only ten connections wait.  The kernel drops further
 * SYNs, and their dialers take this host for silent. */
int
peer_listener_listen(int fd, int backlog)
{
    return real_listen(fd, is_opening ? SOMAXCONN : backlog);
}

/* Returns why other hosts' agents cannot connect to this one, or NULL. */
const char *
peer_listener_get_problem(void)
{
    return problem;
}

struct ovs_list *
peer_listener_get_strangers(void)
{
    return &strangers;
}

/* Is 'name' what we were to listen on last? */
bool
peer_listener_is_at(const char *name)
{
    return nullable_string_is_equal(name, listen_name);
}

static void
open_listener(void)
{
    char *was = problem;

    problem = NULL;
    if (listen_name) {
        is_opening = true;
        int error = pstream_open(listen_name, &listener, 0);
        is_opening = false;
        if (error) {
            listener = NULL;
            problem = xasprintf("cannot listen for other hosts' agents on "
                                "%s: %s", listen_name, ovs_strerror(error));
            if (!nullable_string_is_equal(problem, was)) {
                VLOG_WARN("%s", problem);
            }
        }
    }
    free(was);
}

/* Listens on 'name', or nowhere if that is NULL; tries again what did not
 * go. */
void
peer_listener_configure(const char *name)
{
    if (!peer_listener_is_at(name)) {
        pstream_close(listener);
        listener = NULL;
        free(listen_name);
        listen_name = nullable_xstrdup(name);
        open_listener();
    } else if (problem) {
        open_listener();
    }
}

/* Returns where 'stream' comes from: its name is like "tcp:1.2.3.4:56789". */
static struct in6_addr
get_source(const struct stream *stream)
{
    const char *colon = strchr(stream_get_name(stream), ':');
    struct sockaddr_storage ss;

    return (colon && inet_parse_active(colon + 1, 0, &ss, false, NULL)
            ? ss_get_address(&ss) : in6addr_any);
}

static void
add_stranger(struct stream *stream)
{
    struct in6_addr source = get_source(stream);
    struct crowd_member *surplus = crowd_find_surplus(&strangers, &source);

    if (surplus) {
        peer_link_destroy(CONTAINER_OF(surplus, struct peer_link, member));
    }

    struct peer_link *link = peer_link_create(stream, false);
    link->member.address = source;
    ovs_list_push_back(&strangers, &link->member.node);
}

/* Lets strangers in.  A TLS handshake takes milliseconds, so then all but one
 * wait in the kernel while the agent serves its links. */
void
peer_listener_run(void)
{
    if (!listener || time_msec() < accept_after) {
        return;
    }
    for (int n = strncmp(listen_name, "pssl:", 5) ? ACCEPT_BATCH : 1; n--;) {
        struct stream *stream;
        int error = pstream_accept(listener, &stream);

        if (error == EMFILE || error == ENFILE || error == ENOMEM
            || error == ENOBUFS) {
            VLOG_WARN_RL(&rl, "accept: %s", ovs_strerror(error));
            accept_after = time_msec() + PAUSE_MS;
        }
        if (error) {
            return;
        }
        add_stranger(stream);
    }
}

void
peer_listener_wait(void)
{
    const struct peer_link *link;

    if (listener && time_msec() < accept_after) {
        poll_timer_wait_until(accept_after);
    } else if (listener) {
        pstream_wait(listener);
    }
    LIST_FOR_EACH (link, member.node, &strangers) {
        jsonrpc_session_wait(link->session);
        jsonrpc_session_recv_wait(link->session);
        poll_timer_wait_until(link->deadline);
    }
}

void
peer_listener_drop_strangers(void)
{
    struct peer_link *link;

    STRANGER_FOR_EACH_SAFE (link) {
        peer_link_destroy(link);
    }
}

void
peer_listener_close(void)
{
    peer_listener_drop_strangers();
    pstream_close(listener);
    listener = NULL;
    free(listen_name);
    free(problem);
    listen_name = problem = NULL;
}
