/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Ids on the host's own devices.
 *
 * Such an id has a twin in the kernel's rdma_cm, which executes its commands.
 * All twins are on one kernel channel.  A thread copies their events to the
 * program's channels, so those remain one descriptor each and migration needs
 * nothing of the kernel.  ucma-side.c decides which ids come here.
 *
 * The lock is held. */

#include "ucma.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/high-fd.h"
#include "base/tools.h"
#include "frontend/libibverbs/port-list.h"

/* The kernel's uid of a twin is the number of its id, or that of its group
 * with this bit. */
#define UID_GROUP (UINT64_C(1) << 32)

static int kernel_fd = -1;
static dev_t kernel_rdev;       /* Of 'kernel_fd'. */
static bool has_thread;

/* A program may close descriptors that it does not know, and use their numbers
 * again. */
static bool
fd_is_ours(void)
{
    struct stat st;

    return kernel_fd >= 0 && !syscall(SYS_fstat, kernel_fd, &st)
           && st.st_rdev == kernel_rdev;
}

/* Runs 'command' with the 'size' bytes at 'cmd' and room for an answer of
 * 'out' bytes.  Returns 0 or a positive errno. */
static int
call(uint32_t command, const void *cmd, size_t size, size_t out)
{
    const struct rdma_ucm_cmd_hdr hdr = { .cmd = command, .in = size,
                                          .out = out };
    uint8_t packet[sizeof hdr + UCMA_MAX_COMMAND];

    if (!fd_is_ours()) {
        return EBADF;
    }
    memcpy(packet, &hdr, sizeof hdr);
    memcpy(packet + sizeof hdr, cmd, size);
    return syscall(SYS_write, kernel_fd, packet, sizeof hdr + size) < 0
           ? errno : 0;
}

/* Runs DESTROY_ID or LEAVE_MCAST. */
static void
destroy_twin(uint32_t command, uint32_t twin)
{
    struct rdma_ucm_destroy_id_resp resp;
    const struct rdma_ucm_destroy_id cmd = { .response = (uintptr_t) &resp,
                                             .id = twin };

    call(command, &cmd, sizeof cmd, sizeof resp);
}

/* Returns false if there is no memory. */
static bool
add_twin(struct ucma_id *id, uint32_t twin)
{
    uint32_t *twins = realloc(id->twins, (id->n_twins + 1) * sizeof *twins);

    if (twins) {
        id->twins = twins;
        id->twins[id->n_twins++] = twin;
    }
    return twins != NULL;
}

/* Events. */

/* Gives 'event' a new id for the request in it.  Returns false if the request
 * is to be rejected. */
static bool
add_request(struct ucma_event *event, uint32_t twin)
{
    struct ucma_id *listener = event->id;
    struct ucma_id *id = listener->n_requests < UCMA_MAX_BACKLOG
                         ? ucma_id_new(listener->channel, 0,
                                       listener->port_space, listener->qp_type)
                         : NULL;

    if (!id) {
        return false;
    }
    if (!add_twin(id, twin)) {
        ucma_id_destroy(id);
        return false;
    }
    id->on_host = true;
    listener->n_requests++;
    event->request = id;
    event->resp.id = id->number;
    return true;
}

static void
post_event(const struct rdma_ucm_event_resp *resp)
{
    bool is_request = resp->event == UCMA_CONNECT_REQUEST;
    struct ucma_group *group = resp->uid & UID_GROUP
                               ? ucma_group_find((uint32_t) resp->uid) : NULL;
    struct ucma_id *id = group ? group->id
                         : resp->uid & UID_GROUP ? NULL
                         : ucma_id_find((uint32_t) resp->uid);

    /* A wildcard listener outlives any one device, as the kernel's does. */
    struct ucma_event *event = id && (id->on_host || is_request)
                               ? ucma_event_new(id, resp->event, 0) : NULL;
    if (event) {
        event->resp = *resp;
        event->group = group;
        event->resp.uid = group ? group->uid : id->uid;
        event->resp.id = group ? group->number : id->number;
    }
    if (is_request && !(event && add_request(event, resp->id))) {
        destroy_twin(RDMA_USER_CM_CMD_DESTROY_ID, resp->id);
        reserve_free(event);
    } else {
        ucma_event_post(event);
    }
}

/* An event is read and posted under one hold of the lock, so its id cannot be
 * destroyed in between. */
static void *
copy_events(void *unused)
{
    int error = 0;

    tools_hide_thread(true);
    (void) unused;
    while (error != EBADF && error != EACCES) {
        struct rdma_ucm_event_resp resp = { .uid = 0 };
        const struct rdma_ucm_get_event cmd = { (uintptr_t) &resp };

        ucma_lock();
        struct pollfd pfd = { .fd = kernel_fd, .events = POLLIN };
        error = call(RDMA_USER_CM_CMD_GET_EVENT, &cmd, sizeof cmd,
                     sizeof resp);
        if (!error) {
            post_event(&resp);
        }
        ucma_unlock();
        if (error == EAGAIN) {
            poll(&pfd, 1, -1);
        }
    }
    tools_hide_thread(false);
    return NULL;
}

/* Returns 0 or a positive errno. */
static int
start_thread(void)
{
    pthread_t thread;
    sigset_t all;
    sigset_t old;

    if (has_thread) {
        return 0;
    }
    sigfillset(&all);
    sigdelset(&all, SIGSYS);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int error = pthread_create(&thread, NULL, copy_events, NULL);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    if (!error) {
        pthread_detach(thread);
        has_thread = true;
    }
    return error;
}

/* Life cycle. */

/* Opens the kernel's rdma_cm if need be.  Returns false if the host has none
 * or withholds it. */
bool
ucma_host_open(void)
{
    struct stat st;

    if (kernel_fd < 0 && !port_list_hides_host()) {
        int fd = (int) syscall(SYS_openat, AT_FDCWD, UCMA_CDEV_PATH,
                               O_RDWR | O_CLOEXEC | O_NONBLOCK);

        if (fd >= 0 && !syscall(SYS_fstat, fd, &st) && S_ISCHR(st.st_mode)) {
            kernel_fd = high_fd_move(fd);
            kernel_rdev = st.st_rdev;
        } else if (fd >= 0) {
            syscall(SYS_close, fd);
        }
    }
    return kernel_fd >= 0;
}

/* In the child of a fork(): the twins are the parent's. */
void
ucma_host_forget(void)
{
    if (fd_is_ours()) {
        syscall(SYS_close, kernel_fd);
    }
    kernel_fd = -1;
    has_thread = false;
}

static void
set_option(uint32_t twin, uint32_t name, const void *value, size_t size)
{
    const struct rdma_ucm_set_option cmd = {
        .optval = (uintptr_t) value, .id = twin, .level = RDMA_OPTION_ID,
        .optname = name, .optlen = size,
    };

    call(RDMA_USER_CM_CMD_SET_OPTION, &cmd, sizeof cmd, 0);
}

/* Gives 'twin' the options that the program has set on 'id'. */
static void
copy_options(const struct ucma_id *id, uint32_t twin)
{
    const int afonly = id->afonly;
    const int on = 1;

    if (id->traffic_class) {
        set_option(twin, RDMA_OPTION_ID_TOS, &id->traffic_class, 1);
    }
    if (id->ack_timeout_set) {
        set_option(twin, RDMA_OPTION_ID_ACK_TIMEOUT, &id->ack_timeout, 1);
    }
    if (id->reuses) {
        set_option(twin, RDMA_OPTION_ID_REUSEADDR, &on, sizeof on);
    }
    if (id->afonly_set) {
        set_option(twin, RDMA_OPTION_ID_AFONLY, &afonly, sizeof afonly);
    }
}

/* Gives 'id' a twin that is bound to 'addr' and, unless 'backlog' is 0,
 * listens there.  Returns 0 or a positive errno; ENODEV if no RDMA device has
 * 'addr'. */
int
ucma_host_bind(struct ucma_id *id, const union ucma_addr *addr,
               uint32_t backlog)
{
    struct rdma_ucm_create_id_resp resp = { .id = 0 };
    const struct rdma_ucm_create_id create = {
        .uid = id->number, .response = (uintptr_t) &resp,
        .ps = id->port_space, .qp_type = id->qp_type,
    };
    int error = call(RDMA_USER_CM_CMD_CREATE_ID, &create, sizeof create,
                     sizeof resp);
    if (error) {
        return error;
    }
    copy_options(id, resp.id);

    const struct rdma_ucm_bind_ip bind = { .addr = addr->in6, .id = resp.id };
    const struct rdma_ucm_listen listen = { resp.id, backlog };
    error = call(RDMA_USER_CM_CMD_BIND_IP, &bind, sizeof bind, 0);
    if (!error) {
        error = start_thread();
    }
    if (!error && backlog) {
        error = call(RDMA_USER_CM_CMD_LISTEN, &listen, sizeof listen, 0);
    }
    if (!error && !add_twin(id, resp.id)) {
        error = ENOMEM;
    }
    if (error) {
        destroy_twin(RDMA_USER_CM_CMD_DESTROY_ID, resp.id);
    }
    return error;
}

/* Destroys the twins of 'id'. */
void
ucma_host_leave(struct ucma_id *id)
{
    for (size_t i = 0; i < id->n_twins; i++) {
        destroy_twin(RDMA_USER_CM_CMD_DESTROY_ID, id->twins[i]);
    }
    free(id->twins);
}

/* Destroys the twin of 'group', if it has one. */
void
ucma_host_leave_group(const struct ucma_group *group)
{
    if (group->has_twin) {
        destroy_twin(RDMA_USER_CM_CMD_LEAVE_MCAST, group->twin);
    }
}

/* Commands. */

static int
forward_accept(struct ucma_id *id, struct rdma_ucm_accept *cmd, size_t size)
{
    uint64_t uid = cmd->uid;

    cmd->uid = id->number;

    int error = call(RDMA_USER_CM_CMD_ACCEPT, cmd, size, 0);
    if (!error && cmd->conn_param.valid) {
        id->uid = uid;
    }
    return error;
}

/* Both commands that join start with 'response' and 'uid'. */
static int
forward_join(struct ucma_id *id, uint32_t command,
             struct rdma_ucm_join_mcast *cmd, size_t size)
{
    struct ucma_group *group = ucma_group_new(id, cmd->uid);
    void *response = (void *) (uintptr_t) cmd->response;

    if (!group) {
        return ENOMEM;
    }
    cmd->response = (uintptr_t) &group->twin;
    cmd->uid = UID_GROUP | group->number;

    int error = call(command, cmd, size, sizeof group->twin);
    if (error) {
        ucma_group_destroy(group);
    } else {
        group->has_twin = true;
        memcpy(response, &group->number, sizeof group->number);
    }
    return error;
}

/* Has the twin of 'id' execute 'command': the 'size' bytes at 'cmd', which it
 * changes, with the id's number at 'id_ofs'.  The answer may have 'out' bytes.
 * Returns 0 or a positive errno. */
int
ucma_host_forward(struct ucma_id *id, uint32_t command, void *cmd, size_t size,
                  size_t id_ofs, size_t out)
{
    memcpy((char *) cmd + id_ofs, &id->twins[0], sizeof id->twins[0]);
    switch (command) {
    case RDMA_USER_CM_CMD_ACCEPT:
        return forward_accept(id, cmd, size);
    case RDMA_USER_CM_CMD_JOIN_IP_MCAST:
    case RDMA_USER_CM_CMD_JOIN_MCAST:
        return forward_join(id, command, cmd, size);
    default:
        return call(command, cmd, size, out);
    }
}
