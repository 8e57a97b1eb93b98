/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/channel/channel.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/util/events.h"
#include "common/appctl.h"
#include "fatal-signal.h"
#include "jsonrpc.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/vlog.h"
#include "socket-util.h"
#include "unixctl.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_snapshot);

/* With fewer QPs, destinations and channels, the main loop writes a listing in
 * about 30 ms. */
#define MIN_ITEMS 600

#define MAX_CHILDREN 8
#define READ_SIZE 65536

struct snapshot {
    struct event_source pipe;
    pid_t pid;
    struct unixctl_conn *conn;  /* Stays until it has its reply. */
    struct ds text;             /* The serialized result, so far. */
};

static int n_children;

/* unixctl would serialize a listing in the main loop, at about 10 ms for each
 * megabyte.  So the agent is linked with a wrapper, which puts the child's
 * result into the reply. */
static struct json *next_result;

struct jsonrpc_msg *real_create_reply(struct json *, const struct json *id)
    __asm__("__real_jsonrpc_create_reply") __attribute__((weak));
struct jsonrpc_msg *snapshot_create_reply(struct json *, const struct json *id)
    __asm__("__wrap_jsonrpc_create_reply");

struct jsonrpc_msg *
snapshot_create_reply(struct json *result, const struct json *id)
{
    if (next_result) {
        json_destroy(result);
        result = next_result;
        next_result = NULL;
    }
    return real_create_reply(result, id);
}

static size_t
count_items(void)
{
    size_t n = hmap_count(channel_get_all());
    const struct port *port = NULL;
    const struct session *s = NULL;

    REGISTRY_FOR_EACH_PORT (port) {
        n += port->qps.n_qpns;
        LIST_FOR_EACH (s, node, &port->sessions) {
            n += hmap_count(&s->resolves);
        }
    }
    return n;
}

static void
finish(struct snapshot *s)
{
    int fd = s->pipe.fd, status = -1;

    events_remove(&s->pipe);
    close(fd);
    while (waitpid(s->pid, &status, 0) < 0 && errno == EINTR) {
        continue;
    }
    if (status) {
        unixctl_command_reply_error(s->conn, "the process that writes this "
                                    "listing was killed; name one port, which "
                                    "takes less memory");
    } else {
        next_result = json_string_create_nocopy(ds_steal_cstr(&s->text));
        next_result->type = JSON_SERIALIZED_OBJECT;
        appctl_reply(s->conn, NULL);
        if (next_result) {
            VLOG_ERR("a listing was lost, since this agent was linked with "
                     "-flto; build Open vSwitch and the agent with -fno-lto");
            json_destroy(next_result);
            next_result = NULL;
        }
    }
    ds_destroy(&s->text);
    free(s);
    n_children--;
}

static void
handle_text(struct event_source *source, uint32_t events OVS_UNUSED)
{
    struct snapshot *s = CONTAINER_OF(source, struct snapshot, pipe);
    char buffer[READ_SIZE];
    ssize_t n = read(source->fd, buffer, sizeof buffer);

    if (n > 0) {
        ds_put_buffer(&s->text, buffer, n);
    } else if (!n || errno != EINTR) {
        finish(s);
    }
}

/* The child shares the agent's sockets, so it must not outlive the agent. */
static OVS_NO_RETURN void
run_child(int fd, pid_t parent, struct unixctl_conn *conn,
          snapshot_writer *writer, const void *aux)
{
    size_t n_written = 0;

    fatal_signal_fork();
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent) {
        _exit(EXIT_FAILURE);
    }

    struct ds text = DS_EMPTY_INITIALIZER, result = DS_EMPTY_INITIALIZER;
    ds_put_and_free_cstr(&text, writer(aux));
    if (text.length && ds_last(&text) != '\n') {
        ds_put_char(&text, '\n');
    }
    json_to_ds(appctl_make_result(conn, ds_cstr(&text)), 0, &result);
    _exit(write_fully(fd, result.string, result.length, &n_written) != 0);
}

static bool
start_child(struct unixctl_conn *conn, snapshot_writer *writer,
            const void *aux)
{
    pid_t parent = getpid();
    int fds[2];

    if (pipe2(fds, O_CLOEXEC)) {
        return false;
    }

    struct snapshot *s = xzalloc(sizeof *s);
    s->conn = conn;
    s->pid = events_add(&s->pipe, fds[0], EPOLLIN, handle_text) ? -1 : fork();
    if (!s->pid) {
        run_child(fds[1], parent, conn, writer, aux);
    }
    close(fds[1]);
    if (s->pid < 0) {
        events_remove(&s->pipe);
        close(fds[0]);
        free(s);
        return false;
    }
    n_children++;
    return true;
}

/* Answers 'conn' with the text of 'writer', now or later.  'aux' need not
 * outlast the call. */
void
snapshot_reply(struct unixctl_conn *conn, snapshot_writer *writer,
               const void *aux)
{
    if (count_items() < MIN_ITEMS || n_children >= MAX_CHILDREN
        || !start_child(conn, writer, aux)) {
        char *text = writer(aux);

        appctl_reply(conn, text);
        free(text);
    }
}
