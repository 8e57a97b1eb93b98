/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/gateway-process.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/config/vm-user.h"
#include "agent/util/helper.h"
#include "agent/util/history.h"
#include "agent/util/memfd.h"
#include "agent/util/programs.h"
#include "common/ovs-compat.h"
#include "dirs.h"
#include "openvswitch/vlog.h"
#include "svec.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_gateway);

BUILD_ASSERT_DECL(GATEWAY_LISTEN_FD == HELPER_LISTEN_FD);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

#define ERROR_FILE_SIZE 4096

static void
make_printable(char *text)
{
    for (char *c = text; *c; c++) {
        if (*c < ' ' || *c > '~') {
            *c = '?';
        }
    }
}

/* Takes 'text'. */
static void
note_failure(struct gateway_process *p, uint32_t count, char *text)
{
    make_printable(text);
    VLOG_WARN_RL(&rl, "%s: %s", p->name, text);
    if (!nullable_string_is_equal(text, p->failure)) {
        history_add("%s: %s", p->name, text);
    }
    free(p->failure);
    p->failure = text;
    p->failed_at = time_msec();
    p->n_failures += count;
}

static void
disconnect(struct gateway_process *p)
{
    int fd = p->socket.fd;

    if (fd >= 0) {
        events_remove(&p->socket);
        close(fd);
    }
    if (p->error_fd >= 0) {
        close(p->error_fd);
    }
    helper_release(p->pid);
    free(p->config);
    memset(p->status, 0, offsetof(struct gateway_status, links));
    p->error_fd = -1;
    p->pid = 0;
    p->config = NULL;
    p->has_reported = false;
    memset(p->counted, 0, sizeof p->counted);
    p->has_told_ends = false;
    memset(&p->ends, 0, sizeof p->ends);
    memset(p->taken, 0, sizeof p->taken);
}

static void
handle_end(struct gateway_process *p)
{
    char words[256] = "";

    if (!p->status->listens && p->error_fd >= 0) {
        ovs_ignore(pread(p->error_fd, words, sizeof words - 1, 0));
        words[strcspn(words, "\n")] = '\0';
    }
    note_failure(p, 1, xasprintf(
        "ovs-pvrdma-nvme has ended: %s",
        words[0] ? words : "the guest's next connection starts another"));
    disconnect(p);
}

static void
copy_status(struct gateway_status *to, const struct gateway_status *packet)
{
    memcpy(to, packet, gateway_status_size(packet));
    to->nqn[sizeof to->nqn - 1] = '\0';
    to->n_accounts = MIN(to->n_accounts, GATEWAY_MAX_ACCOUNTS);
    to->progress.n_done = MIN(to->progress.n_done, GATEWAY_N_STEPS);
    to->progress.failure[sizeof to->progress.failure - 1] = '\0';
    make_printable(to->progress.failure);
}

static void
handle_status(struct gateway_process *p, const struct gateway_status *status)
{
    uint32_t n_new = status->n_failures - p->status->n_failures;

    /* An earlier agent has counted what an adopted process has done. */
    bool is_adopted = !p->pid && !p->has_reported;
    if (n_new && !is_adopted) {
        note_failure(p, n_new,
                     xmemdup0(status->failure, sizeof status->failure));
    }
    copy_status(p->status, status);
    for (uint32_t i = 0; is_adopted && i < p->status->n_accounts; i++) {
        p->counted[i] = p->status->accounts[i].total;
    }
    p->has_reported = true;
    if (n_new && !status->listens) {
        disconnect(p);
    }
}

/* An earlier agent has taken the ends that an adopted process has first. */
static void
handle_ends(struct gateway_process *p, const uint8_t *bytes)
{
    memcpy(&p->ends, bytes, sizeof p->ends);
    for (size_t i = 0; i < GATEWAY_MAX_ENDS; i++) {
        struct gateway_end *end = &p->ends.all[i];

        end->cause = end->cause <= PATH_CAUSE_NQN_TAKEN ? end->cause
                                                        : PATH_CAUSE_UNKNOWN;
        if (!p->pid && !p->has_told_ends) {
            p->taken[i] = end->serial;
        }
    }
    p->has_told_ends = true;
}

static void
send_config(struct gateway_process *p)
{
    bool waits = send(p->socket.fd, p->config, gateway_config_size(p->config),
                      MSG_NOSIGNAL) < 0 && errno == EAGAIN;

    events_modify(&p->socket, waits ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

static void
socket_ready(struct event_source *source, uint32_t events)
{
    struct gateway_process *p = CONTAINER_OF(source, struct gateway_process,
                                             socket);
    static union {
        struct gateway_status status;
        uint8_t bytes[sizeof(struct gateway_status)
                      + sizeof(struct gateway_ends)];
    } packet;
    const struct gateway_status *status = &packet.status;

    if (events & EPOLLOUT) {
        send_config(p);
    }

    ssize_t size = recv(source->fd, &packet, sizeof packet, 0);
    int64_t rest = size - (int64_t) gateway_status_size(status);
    if (status->version == GATEWAY_MSG_VERSION
        && status->n_links <= GATEWAY_MAX_LINKS
        && (!rest || rest == sizeof(struct gateway_ends))) {
        if (rest) {
            handle_ends(p, &packet.bytes[size - rest]);
        }
        handle_status(p, status);
    } else if (size >= 0 || (errno != EAGAIN && errno != EINTR)) {
        handle_end(p);
    }
    p->changed();
}

/* Takes 'fd', a connection or a negative errno.  Returns 0 or an errno. */
static int
attach(struct gateway_process *p, int fd)
{
    int error = fd < 0 ? -fd
                       : events_add(&p->socket, fd, EPOLLIN, socket_ready);

    if (error && fd >= 0) {
        close(fd);
    }
    return error;
}

/* Starts the gateway of the port 'vm'.  Tests name another switch's port in
 * PVRDMA_FABRIC, which then stands for the adapter. */
void
gateway_process_start(struct gateway_process *p, const char *vm)
{
    const char *fabric = getenv("PVRDMA_FABRIC");
    struct svec argv = SVEC_EMPTY_INITIALIZER;

    svec_add_nocopy(&argv, programs_find_utility("pvrdma-run"));
    svec_add_nocopy(&argv, xasprintf("--socket=%s/pvrdma/%s", ovs_rundir(),
                                     p->name));
    if (fabric) {
        svec_add_nocopy(&argv, xasprintf("--socket=%s", fabric));
    }
    svec_add(&argv, "--");
    svec_add_nocopy(&argv, programs_find("ovs-pvrdma-nvme"));
    svec_add(&argv, vm);
    svec_add_nocopy(&argv, xasprintf("%u", vm_user_get()));
    svec_terminate(&argv);
    if (memfd_create_sealed("pvrdma-errors", ERROR_FILE_SIZE, &p->error_fd)) {
        p->error_fd = -1;
    }

    int error = attach(p, helper_start(p->path, argv.names, p->error_fd,
                                       &p->pid));
    if (error) {
        note_failure(p, 1, xasprintf("cannot start %s: %s; check the "
                                     "installation", argv.names[0],
                                     ovs_strerror(error)));
        disconnect(p);
    }
    svec_destroy(&argv);
}

/* Connects to the process of an earlier agent, if that still runs. */
void
gateway_process_adopt(struct gateway_process *p)
{
    attach(p, helper_connect(p->path));
}

/* Sends '*config' unless the process has it already. */
void
gateway_process_configure(struct gateway_process *p,
                          const struct gateway_config *config)
{
    size_t size = gateway_config_size(config);

    if (p->socket.fd >= 0
        && (!p->config || p->config->n_routes != config->n_routes
            || memcmp(p->config, config, size) != 0)) {
        free(p->config);
        p->config = xmemdup(config, size);
        send_config(p);
    }
}

/* 'name' must outlive 'p'. */
void
gateway_process_init(struct gateway_process *p, const char *name,
                     void (*changed)(void))
{
    *p = (struct gateway_process) {
        .name = name, .changed = changed, .socket.fd = -1, .error_fd = -1,
        .path = xasprintf("%s/"GATEWAY_FILE_PREFIX"%s.sock", ovs_rundir(),
                          name),
        .status = xzalloc(sizeof *p->status),
    };
}

/* The process goes on as long as it has links. */
void
gateway_process_uninit(struct gateway_process *p)
{
    disconnect(p);
    free(p->status);
    free(p->failure);
    free(p->path);
}

/* Returns an end that has not been returned before, or NULL. */
const struct gateway_end *
gateway_process_take_end(struct gateway_process *p)
{
    for (size_t i = 0; i < GATEWAY_MAX_ENDS; i++) {
        if (p->taken[i] != p->ends.all[i].serial) {
            p->taken[i] = p->ends.all[i].serial;
            return &p->ends.all[i];
        }
    }
    return NULL;
}

bool
gateway_process_has_route(const struct gateway_process *p,
                          const uint8_t array[16])
{
    for (uint32_t i = 0; p->config && i < p->config->n_routes; i++) {
        if (!memcmp(p->config->routes[i].array, array, 16)) {
            return true;
        }
    }
    return false;
}
