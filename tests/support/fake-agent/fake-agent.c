/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/fake-agent/fake-agent-private.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/fd-msg.h"

#define MAX_SESSIONS 64

static void
die(const char *what)
{
    perror(what);
    abort();
}

/* Sends a packet.  An endpoint that does not read loses its session. */
void
fake_session_send(struct fake_session *s, const void *data, size_t size,
                  const int *fds, unsigned int n_fds)
{
    struct fd_msg m;

    fd_msg_out(&m, data, size, fds, n_fds);
    /* Waits: an endpoint always reads, if slowly. */
    struct pollfd pfd = { .fd = s->fd, .events = POLLOUT };
    if (poll(&pfd, 1, 5000) <= 0
        || sendmsg(s->fd, &m.hdr, MSG_NOSIGNAL | MSG_DONTWAIT) < 0) {
        s->dead = true;
    }
}

static void
session_open(struct fake_agent *agent, unsigned int port)
{
    int fd = accept4(agent->listeners[port], NULL, NULL,
                     SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) {
        return;
    }
    struct fake_session *s = calloc(1, sizeof *s);
    if (!s) {
        die("calloc");
    }
    s->port = port;
    s->id = ++agent->next_session;
    s->fd = fd;
    list_init(&s->leases);
    list_init(&s->requests);
    list_init(&s->groups);
    list_push_back(&agent->sessions, &s->node);
}

static void
session_close(struct fake_agent *agent, struct fake_session *s, bool tell)
{
    list_remove(&s->node);
    if (tell) {
        fake_session_gone(agent, s);
    }
    while (!list_is_empty(&s->groups)) {
        struct fake_group *g = LIST_ELEMENT(s->groups.next, struct fake_group,
                                            node);
        list_remove(&g->node);
        free(g);
    }
    fake_requests_free(s);
    while (!list_is_empty(&s->leases)) {
        struct fake_lease *l = LIST_ELEMENT(s->leases.next, struct fake_lease,
                                            node);
        list_remove(&l->node);
        free(l);
    }
    if (s->counters) {
        munmap(s->counters, counters_size_with_marks(FAKE_MAX_ROWS));
    }
    if (s->pins) {
        atomic_store(&s->pins->session, 0);
    }
    close(s->fd);
    free(s);
}

/* Takes one packet of 's'.  Returns false if there is none. */
static bool
session_receive(struct fake_agent *agent, struct fake_session *s)
{
    union {
        struct port_msg_hdr hdr;
        uint8_t bytes[PORT_MSG_MAX_SIZE];
        uint64_t align;
    } packet;
    struct fd_msg m;

    fd_msg_in(&m, &packet, sizeof packet, PORT_MSG_MAX_FDS);
    ssize_t n = recvmsg(s->fd, &m.hdr, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (n <= 0) {
        s->dead = s->dead || !n || errno != EAGAIN;
        return false;
    }
    int fds[PORT_MSG_MAX_FDS];
    unsigned int n_fds = fd_msg_take(&m, fds);
    if (port_msg_validate(&packet, n, n_fds, PORT_MSG_FROM_ENDPOINT)) {
        fprintf(stderr, "fake agent: bad message\n");
        s->dead = true;
        for (unsigned int i = 0; i < n_fds; i++) {
            close(fds[i]);
        }
        return false;
    }
    fake_handle(agent, s, &packet.hdr, fds, n_fds);
    return true;
}

static void
serve_sessions(struct fake_agent *agent)
{
    for (struct list *node = agent->sessions.next, *next;
         node != &agent->sessions; node = next) {
        struct fake_session *s = LIST_ELEMENT(node, struct fake_session,
                                              node);
        while (!s->dead && session_receive(agent, s)) {
            continue;
        }
        next = node->next;
        if (s->dead) {
            session_close(agent, s, true);
        }
    }
}

static void *
agent_main(void *agent_)
{
    struct fake_agent *agent = agent_;

    pthread_mutex_lock(&agent->mutex);
    while (!agent->stop) {
        struct pollfd pfds[1 + FAKE_AGENT_PORTS + MAX_SESSIONS];
        unsigned int n = 0;

        pfds[n++] = (struct pollfd) { agent->wake[0], POLLIN, 0 };
        for (int i = 0; i < FAKE_AGENT_PORTS; i++) {
            pfds[n++] = (struct pollfd) { agent->listeners[i], POLLIN, 0 };
        }
        for (struct list *node = agent->sessions.next;
             node != &agent->sessions
             && n < sizeof pfds / sizeof pfds[0]; node = node->next) {
            struct fake_session *s = LIST_ELEMENT(node, struct fake_session,
                                                  node);
            pfds[n++] = (struct pollfd) { s->fd, POLLIN, 0 };
        }
        pthread_mutex_unlock(&agent->mutex);
        poll(pfds, n, -1);
        pthread_mutex_lock(&agent->mutex);
        for (unsigned int i = 0; i < FAKE_AGENT_PORTS; i++) {
            if (pfds[1 + i].revents) {
                session_open(agent, i);
            }
        }
        serve_sessions(agent);
    }
    pthread_mutex_unlock(&agent->mutex);
    return NULL;
}

static void
sock_path(const struct fake_agent *agent, unsigned int port,
          struct sockaddr_un *un)
{
    *un = (struct sockaddr_un) { .sun_family = AF_UNIX };
    snprintf(un->sun_path, sizeof un->sun_path, "%.90s/sock",
             agent->port_dirs[port]);
}

/* Makes the sockets and begins to serve. */
void
fake_agent_start(struct fake_agent *agent)
{
    for (unsigned int i = 0; i < FAKE_AGENT_PORTS; i++) {
        struct sockaddr_un un;
        sock_path(agent, i, &un);
        agent->listeners[i] = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC
                                     | SOCK_NONBLOCK, 0);
        if (agent->listeners[i] < 0
            || bind(agent->listeners[i], (struct sockaddr *) &un, sizeof un)
            || listen(agent->listeners[i], 16)) {
            die("fake agent");
        }
    }
    if (pipe2(agent->wake, O_CLOEXEC)) {
        die("pipe");
    }
    fake_pins_init(agent);
    agent->stop = false;
    if (pthread_create(&agent->thread, NULL, agent_main, agent)) {
        die("pthread_create");
    }
    agent->running = true;
}

/* Ends it as a kill would: endpoints see their sockets close, and nothing
 * is remembered but which numbers were given out. */
void
fake_agent_stop(struct fake_agent *agent)
{
    if (!agent->running) {
        return;
    }
    pthread_mutex_lock(&agent->mutex);
    agent->stop = true;
    pthread_mutex_unlock(&agent->mutex);
    /* Closing it is not enough: forked peers have copies. */
    ssize_t n = write(agent->wake[1], "", 1);
    (void) n;
    close(agent->wake[1]);
    pthread_join(agent->thread, NULL);
    close(agent->wake[0]);
    agent->running = false;
    for (unsigned int i = 0; i < FAKE_AGENT_PORTS; i++) {
        struct sockaddr_un un;
        sock_path(agent, i, &un);
        unlink(un.sun_path);
        close(agent->listeners[i]);
    }
    while (!list_is_empty(&agent->sessions)) {
        session_close(agent, LIST_ELEMENT(agent->sessions.next,
                                          struct fake_session, node), false);
    }
    while (!list_is_empty(&agent->channels)) {
        struct fake_channel *c = LIST_ELEMENT(agent->channels.next,
                                              struct fake_channel, node);
        list_remove(&c->node);
        fake_streams_end(c, false);
        free(c);
    }
    fake_pins_uninit(agent);
}

/* Makes an agent, which runs. */
struct fake_agent *
fake_agent_create(void)
{
    struct fake_agent *agent = calloc(1, sizeof *agent);
    if (!agent) {
        die("calloc");
    }
    strcpy(agent->dir, "/tmp/pvrdma-conf-XXXXXX");
    if (!mkdtemp(agent->dir)) {
        die("mkdtemp");
    }
    for (unsigned int i = 0; i < FAKE_AGENT_PORTS; i++) {
        snprintf(agent->port_dirs[i], sizeof agent->port_dirs[i], "%s/p%u",
                 agent->dir, i);
        if (mkdir(agent->port_dirs[i], 0700)) {
            die("mkdir");
        }
        agent->next_qpn[i] = 0x11;
    }
    pthread_mutex_init(&agent->mutex, NULL);
    agent->max_lanes = PORT_CHANNEL_MAX_LANES;
    agent->hw_version = FAKE_HW_VERSION;
    agent->max_pinned = UINT64_MAX;
    list_init(&agent->sessions);
    list_init(&agent->channels);
    fake_agent_start(agent);
    return agent;
}

void
fake_agent_destroy(struct fake_agent *agent)
{
    fake_agent_stop(agent);
    fake_relays_wait(agent);
    fake_router_destroy(agent->router);
    fake_agent_set_rate(agent, 0);
    for (unsigned int i = 0; i < FAKE_AGENT_PORTS; i++) {
        rmdir(agent->port_dirs[i]);
    }
    rmdir(agent->dir);
    pthread_mutex_destroy(&agent->mutex);
    free(agent);
}

const char *
fake_agent_dir(const struct fake_agent *agent, unsigned int port)
{
    return agent->port_dirs[port];
}

/* Stores the GID of 'port'. */
void
fake_agent_gid(unsigned int port, uint8_t gid[16])
{
    memset(gid, 0, 16);
    gid[0] = 0xfe;
    gid[1] = 0x80;
    gid[15] = port + 1;
}

/* Sets options:fail-fast for the sessions that begin from now on. */
void
fake_agent_set_fail_fast(struct fake_agent *agent, bool fails_fast)
{
    pthread_mutex_lock(&agent->mutex);
    agent->fails_fast = fails_fast;
    pthread_mutex_unlock(&agent->mutex);
}

/* Limits the QPs, CQs and regions of sessions that begin from now on. */
void
fake_agent_set_max_objects(struct fake_agent *agent, uint32_t n)
{
    pthread_mutex_lock(&agent->mutex);
    agent->max_objects = n;
    pthread_mutex_unlock(&agent->mutex);
}

/* Gives all ports the VM hardware version 'hw_version'. */
void
fake_agent_set_hw_version(struct fake_agent *agent, unsigned int hw_version)
{
    pthread_mutex_lock(&agent->mutex);
    agent->hw_version = hw_version;
    pthread_mutex_unlock(&agent->mutex);
}

/* Tells all sessions that their port's attributes may have changed. */
void
fake_agent_send_changed(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    for (struct list *node = agent->sessions.next; node != &agent->sessions;
         node = node->next) {
        struct port_msg_changed msg;
        port_msg_init(&msg.hdr, PORT_MSG_CHANGED, sizeof msg, 0);
        fake_session_send(LIST_ELEMENT(node, struct fake_session, node),
                          &msg, sizeof msg, NULL, 0);
    }
    pthread_mutex_unlock(&agent->mutex);
}

/* Sets the state of 'port' and how many GIDs it has, for who asks from now
 * on. */
void
fake_agent_set_port(struct fake_agent *agent, unsigned int port, bool up,
                    unsigned int n_gids)
{
    pthread_mutex_lock(&agent->mutex);
    agent->down[port] = !up;
    agent->n_more_gids[port] = n_gids - 1;
    pthread_mutex_unlock(&agent->mutex);
}

/* Gives every port the GIDs fe80::1 for RoCEv1 and ::ffff:10.0.0.1 for RoCEv2,
 * for tests in which no ports talk. */
void
fake_agent_use_ipv4(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    agent->ipv4 = true;
    pthread_mutex_unlock(&agent->mutex);
}

/* Lets channels have up to 'n' lanes, which are made when an end asks. */
void
fake_agent_set_max_lanes(struct fake_agent *agent, unsigned int n)
{
    pthread_mutex_lock(&agent->mutex);
    agent->max_lanes = n;
    pthread_mutex_unlock(&agent->mutex);
}

/* Revokes all channels. */
void
fake_agent_revoke_all(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    while (!list_is_empty(&agent->channels)) {
        fake_revoke(LIST_ELEMENT(agent->channels.next, struct fake_channel,
                                 node), false);
    }
    pthread_mutex_unlock(&agent->mutex);
}

/* Refuses leases from now on, or no longer. */
void
fake_agent_set_native(struct fake_agent *agent, bool native)
{
    pthread_mutex_lock(&agent->mutex);
    agent->native = native;
    pthread_mutex_unlock(&agent->mutex);
}

void
fake_agent_refuse_leases(struct fake_agent *agent, bool refuse)
{
    pthread_mutex_lock(&agent->mutex);
    agent->refuse_leases = refuse;
    pthread_mutex_unlock(&agent->mutex);
}

/* With 'known' false, new requests lose their binding numbers. */
void
fake_agent_set_bindings(struct fake_agent *agent, bool known)
{
    pthread_mutex_lock(&agent->mutex);
    agent->no_bindings = !known;
    pthread_mutex_unlock(&agent->mutex);
}

/* As if the ends were on two hosts: who wished first hears first. */
void
fake_agent_set_bound_gap(struct fake_agent *agent, unsigned int ms)
{
    pthread_mutex_lock(&agent->mutex);
    agent->bound_gap_ms = ms;
    pthread_mutex_unlock(&agent->mutex);
}

/* Of every port. */
void
fake_agent_set_max_pinned(struct fake_agent *agent, uint64_t max_pinned)
{
    pthread_mutex_lock(&agent->mutex);
    agent->max_pinned = max_pinned;
    for (int i = 0; i < FAKE_AGENT_PORTS; i++) {
        atomic_store(&agent->pins[i]->limit, max_pinned + 1);
    }
    pthread_mutex_unlock(&agent->mutex);
}

/* Handles all that the sessions have sent by now, and their ends. */
void
fake_agent_catch_up(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    if (agent->running) {
        serve_sessions(agent);
    }
    pthread_mutex_unlock(&agent->mutex);
}

unsigned int
fake_agent_n_sessions(struct fake_agent *agent)
{
    unsigned int n = 0;

    pthread_mutex_lock(&agent->mutex);
    for (struct list *node = agent->sessions.next; node != &agent->sessions;
         node = node->next) {
        n++;
    }
    pthread_mutex_unlock(&agent->mutex);
    return n;
}

/* Returns how many tickets were presented in the agent's life. */
unsigned int
fake_agent_n_resumed(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    unsigned int n = agent->n_resumed;
    pthread_mutex_unlock(&agent->mutex);
    return n;
}

/* Returns how often the agent was asked, or told, for a UD destination. */
unsigned int
fake_agent_n_resolves(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    unsigned int n = agent->n_resolves;
    pthread_mutex_unlock(&agent->mutex);
    return n;
}
