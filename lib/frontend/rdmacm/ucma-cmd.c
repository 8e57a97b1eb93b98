/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Commands, as <rdma/rdma_user_cm.h> has them: a header, a structure, and in
 * most a pointer to where the answer is to be stored. */

#include "ucma.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include <infiniband/verbs.h>

/* What a handler gets. */
struct call {
    struct ucma_channel *channel;
    int cancel_state;           /* The thread's, outside. */
    const void *cmd;            /* As long as the handler's structure. */
    size_t out;                 /* Room for the answer, bytes. */
    uint32_t disconnected;      /* By the thread's last command; or 0. */
};

static __thread uint32_t disconnected;  /* As in 'struct call'. */

/* Stores as much of the 'size' bytes at 'data' as there is room for. */
static void
answer(const struct call *call, uint64_t response, const void *data,
       size_t size)
{
    if (call->out) {
        memcpy((void *) (uintptr_t) response, data,
               size < call->out ? size : call->out);
    }
}

/* Copies an address of 'size' bytes; one that is no internet address, or has
 * too many bytes, becomes none. */
static union ucma_addr
copy_addr(const void *data, size_t size)
{
    union ucma_addr addr = { .sa = { .sa_family = AF_UNSPEC } };

    if (size >= sizeof addr.in && size <= sizeof addr) {
        memcpy(&addr, data, size);
    }
    return addr;
}

/* Handlers return 0 or a positive errno.  The lock is held. */

static int
create_id(const struct call *call)
{
    const struct rdma_ucm_create_id *cmd = call->cmd;
    uint8_t qp_type = cmd->ps == RDMA_PS_UDP || cmd->ps == RDMA_PS_IPOIB
                      ? IBV_QPT_UD : cmd->ps == RDMA_PS_TCP ? IBV_QPT_RC
                      : cmd->qp_type;
    struct ucma_id *id = ucma_id_new(call->channel, cmd->uid, cmd->ps,
                                     qp_type);
    if (!id) {
        return ENOMEM;
    }
    struct rdma_ucm_create_id_resp resp = { .id = id->number };
    answer(call, cmd->response, &resp, sizeof resp);
    return 0;
}

static int
destroy_id(const struct call *call)
{
    const struct rdma_ucm_destroy_id *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    if (!id) {
        return ENOENT;
    }
    struct rdma_ucm_destroy_id_resp resp = {
        .events_reported = id->n_reported };
    answer(call, cmd->response, &resp, sizeof resp);
    ucma_id_destroy(id);
    return 0;
}

static int
bind_ip(const struct call *call)
{
    const struct rdma_ucm_bind_ip *cmd = call->cmd;
    union ucma_addr addr = copy_addr(&cmd->addr, sizeof cmd->addr);

    return ucma_bind_number(cmd->id, &addr);
}

static int
bind_addr(const struct call *call)
{
    const struct rdma_ucm_bind *cmd = call->cmd;
    union ucma_addr addr = copy_addr(&cmd->addr, cmd->addr_size);

    return ucma_bind_number(cmd->id, &addr);
}

/* Resolving takes no time here, but the answer is an event all the same. */
static int
resolve(uint32_t number, union ucma_addr src, union ucma_addr dst)
{
    struct ucma_id *id = ucma_id_find(number);

    if (!id) {
        return ENOENT;
    }
    int error = ucma_resolve(id, &src, &dst);
    if (error && error != ENODEV) {
        return error;
    }
    ucma_event_post(ucma_event_new(id, error ? UCMA_ADDR_ERROR
                                             : UCMA_ADDR_RESOLVED,
                                   -error));
    return 0;
}

static int
resolve_ip(const struct call *call)
{
    const struct rdma_ucm_resolve_ip *cmd = call->cmd;

    return resolve(cmd->id, copy_addr(&cmd->src_addr, sizeof cmd->src_addr),
                   copy_addr(&cmd->dst_addr, sizeof cmd->dst_addr));
}

static int
resolve_addr(const struct call *call)
{
    const struct rdma_ucm_resolve_addr *cmd = call->cmd;

    return resolve(cmd->id, copy_addr(&cmd->src_addr, cmd->src_size),
                   copy_addr(&cmd->dst_addr, cmd->dst_size));
}

static int
resolve_route(const struct call *call)
{
    const struct rdma_ucm_resolve_route *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    if (!id) {
        return ENOENT;
    } else if (!id->port || !id->dst.sa.sa_family) {
        return EINVAL;
    }
    id->routed = true;
    ucma_event_post(ucma_event_new(id, UCMA_ROUTE_RESOLVED, 0));
    return 0;
}

static int
query_route(const struct call *call)
{
    const struct rdma_ucm_query *cmd = call->cmd;
    const struct ucma_id *id = ucma_id_find(cmd->id);
    struct rdma_ucm_query_route_resp resp;

    if (!id) {
        return ENOENT;
    }
    memset(&resp, 0, sizeof resp);
    ucma_fill_route(id, &resp);
    answer(call, cmd->response, &resp, sizeof resp);
    return 0;
}

static int
connect_id(const struct call *call)
{
    const struct rdma_ucm_connect *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    return !id ? ENOENT
           : !cmd->conn_param.valid ? EINVAL
           : ucma_connect(id, &cmd->conn_param);
}

static int
listen_id(const struct call *call)
{
    const struct rdma_ucm_listen *cmd = call->cmd;

    return ucma_listen(cmd->id, cmd->backlog);
}

static int
accept_id(const struct call *call)
{
    const struct rdma_ucm_accept *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    return id ? ucma_accept(id, cmd->uid, &cmd->conn_param) : ENOENT;
}

static int
reject_id(const struct call *call)
{
    const struct rdma_ucm_reject *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    return id ? ucma_reject(id, cmd->private_data, cmd->private_data_len,
                            cmd->reason)
              : ENOENT;
}

static int
disconnect_id(const struct call *call)
{
    const struct rdma_ucm_disconnect *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    disconnected = cmd->id;
    return id ? ucma_disconnect(id) : ENOENT;
}

static int
init_qp_attr(const struct call *call)
{
    const struct rdma_ucm_init_qp_attr *cmd = call->cmd;
    const struct ucma_id *id = ucma_id_find(cmd->id);
    struct ib_uverbs_qp_attr resp;

    memset(&resp, 0, sizeof resp);
    int error = id ? ucma_fill_qp_attr(id, cmd->qp_state, &resp) : ENOENT;
    if (!error) {
        answer(call, cmd->response, &resp, sizeof resp);
    }
    return error;
}

/* rdma_disconnect() of a synchronous id waits for an event, even if the
 * program has read DISCONNECTED before; the kernel's is TIMEWAIT_EXIT, after
 * seconds.  Other programs have destroyed their ids by then, and are not to
 * see it. */
static void
end_disconnect(const struct call *call)
{
    struct ucma_id *id = ucma_id_find(call->disconnected);

    if (id && id->parted && id->channel == call->channel
        && list_is_empty(&call->channel->events)
        && !(fcntl(call->channel->fd, F_GETFL) & O_NONBLOCK)) {
        id->parted = false;
        ucma_event_post(ucma_event_new(id, UCMA_TIMEWAIT_EXIT, 0));
    }
}

/* Waits, if the program's descriptor does, with the lock released. */
static int
get_event(const struct call *call)
{
    const struct rdma_ucm_get_event *cmd = call->cmd;
    struct ucma_event *event;

    end_disconnect(call);
    while (!(event = ucma_event_take(call->channel))) {
        int error = ucma_event_wait(call->channel, call->cancel_state);
        if (error) {
            return error;
        }
    }
    event->id->n_reported++;
    event->id->parted = event->resp.event == UCMA_DISCONNECTED;
    if (event->group) {
        event->group->n_reported++;
    }
    answer(call, cmd->response, &event->resp, sizeof event->resp);
    free(event);
    return 0;
}

static int
set_option(const struct call *call)
{
    const struct rdma_ucm_set_option *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    if (!id) {
        return ENOENT;
    } else if (cmd->level != RDMA_OPTION_ID) {
        return ENOSYS;          /* A path of InfiniBand's. */
    }
    if (cmd->optlen == sizeof(int)) {
        int on;

        memcpy(&on, (const void *) (uintptr_t) cmd->optval, sizeof on);
        if (cmd->optname == RDMA_OPTION_ID_REUSEADDR) {
            id->reuses = on;
        } else if (cmd->optname == RDMA_OPTION_ID_AFONLY) {
            id->afonly = on;
        }
    } else if (cmd->optlen == sizeof id->traffic_class
               && cmd->optname == RDMA_OPTION_ID_TOS) {
        id->traffic_class = *(const uint8_t *) (uintptr_t) cmd->optval;
    }
    return 0;
}

static int
notify_id(const struct call *call)
{
    const struct rdma_ucm_notify *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    if (!id) {
        return ENOENT;
    } else if (cmd->event == IBV_EVENT_COMM_EST) {
        ucma_established(id);
    }
    return 0;
}

/* The group of an IPv4 address is ff0e::ffff:a.b.c.d (RFC 4291, 2.7). */
static void
fill_mgid(const union ucma_addr *addr, uint8_t mgid[16])
{
    memset(mgid, 0, 16);
    if (addr->sa.sa_family == AF_INET6) {
        memcpy(mgid, &addr->in6.sin6_addr, 16);
    } else {
        mgid[0] = 0xff;
        mgid[1] = 0x0e;
        mgid[10] = mgid[11] = 0xff;
        memcpy(mgid + 12, &addr->in.sin_addr, 4);
    }
}

static int
join(const struct call *call, uint32_t number, uint64_t uid, uint64_t response,
     union ucma_addr addr)
{
    struct ucma_id *id = ucma_id_find(number);
    uint8_t mgid[16];

    fill_mgid(&addr, mgid);
    if (!id) {
        return ENOENT;
    } else if (!id->port || id->qp_type != IBV_QPT_UD || mgid[0] != 0xff) {
        return EINVAL;
    }
    struct ucma_group *group = ucma_group_new(id, uid);
    struct ucma_event *event
        = group ? ucma_event_new(id, UCMA_MULTICAST_JOIN, 0) : NULL;
    if (!event) {
        if (group) {
            ucma_group_destroy(group);
        }
        return ENOMEM;
    }
    event->group = group;
    event->resp.uid = uid;
    event->resp.id = group->number;
    event->resp.param.ud.qp_num = 0xffffff;
    event->resp.param.ud.qkey = UCMA_QKEY;
    ucma_fill_ah(id, mgid, &event->resp.param.ud.ah_attr);
    struct rdma_ucm_create_id_resp resp = { .id = group->number };
    answer(call, response, &resp, sizeof resp);
    ucma_event_post(event);
    return 0;
}

static int
join_ip_mcast(const struct call *call)
{
    const struct rdma_ucm_join_ip_mcast *cmd = call->cmd;

    return join(call, cmd->id, cmd->uid, cmd->response,
                copy_addr(&cmd->addr, sizeof cmd->addr));
}

static int
join_mcast(const struct call *call)
{
    const struct rdma_ucm_join_mcast *cmd = call->cmd;

    return join(call, cmd->id, cmd->uid, cmd->response,
                copy_addr(&cmd->addr, cmd->addr_size));
}

static int
leave_mcast(const struct call *call)
{
    const struct rdma_ucm_destroy_id *cmd = call->cmd;
    struct ucma_group *group = ucma_group_find(cmd->id);

    if (!group) {
        return ENOENT;
    }
    struct rdma_ucm_destroy_id_resp resp = {
        .events_reported = group->n_reported };
    answer(call, cmd->response, &resp, sizeof resp);
    ucma_group_destroy(group);
    return 0;
}

static int
migrate_id(const struct call *call)
{
    const struct rdma_ucm_migrate_id *cmd = call->cmd;
    struct ucma_id *id = ucma_id_find(cmd->id);

    if (!id) {
        return ENOENT;
    }
    struct rdma_ucm_migrate_resp resp = { .events_reported = id->n_reported };
    ucma_events_move(id, call->channel);
    answer(call, cmd->response, &resp, sizeof resp);
    return 0;
}

/* Those that are not here, librdmacm asks only of a kernel that knows
 * addresses of InfiniBand's own. */
static const struct {
    size_t size;                /* Of the structure; 0: there is no such. */
    int (*run)(const struct call *);
} commands[] = {
    [RDMA_USER_CM_CMD_CREATE_ID] = { sizeof(struct rdma_ucm_create_id),
                                     create_id },
    [RDMA_USER_CM_CMD_DESTROY_ID] = { sizeof(struct rdma_ucm_destroy_id),
                                      destroy_id },
    [RDMA_USER_CM_CMD_BIND_IP] = { sizeof(struct rdma_ucm_bind_ip), bind_ip },
    [RDMA_USER_CM_CMD_RESOLVE_IP] = { sizeof(struct rdma_ucm_resolve_ip),
                                      resolve_ip },
    [RDMA_USER_CM_CMD_RESOLVE_ROUTE] = {
        sizeof(struct rdma_ucm_resolve_route), resolve_route },
    [RDMA_USER_CM_CMD_QUERY_ROUTE] = { sizeof(struct rdma_ucm_query),
                                       query_route },
    [RDMA_USER_CM_CMD_CONNECT] = { sizeof(struct rdma_ucm_connect),
                                   connect_id },
    [RDMA_USER_CM_CMD_LISTEN] = { sizeof(struct rdma_ucm_listen), listen_id },
    [RDMA_USER_CM_CMD_ACCEPT] = { sizeof(struct rdma_ucm_accept), accept_id },
    [RDMA_USER_CM_CMD_REJECT] = { sizeof(struct rdma_ucm_reject), reject_id },
    [RDMA_USER_CM_CMD_DISCONNECT] = { sizeof(struct rdma_ucm_disconnect),
                                      disconnect_id },
    [RDMA_USER_CM_CMD_INIT_QP_ATTR] = { sizeof(struct rdma_ucm_init_qp_attr),
                                        init_qp_attr },
    [RDMA_USER_CM_CMD_GET_EVENT] = { sizeof(struct rdma_ucm_get_event),
                                     get_event },
    [RDMA_USER_CM_CMD_SET_OPTION] = { sizeof(struct rdma_ucm_set_option),
                                      set_option },
    [RDMA_USER_CM_CMD_NOTIFY] = { sizeof(struct rdma_ucm_notify), notify_id },
    [RDMA_USER_CM_CMD_JOIN_IP_MCAST] = {
        sizeof(struct rdma_ucm_join_ip_mcast), join_ip_mcast },
    [RDMA_USER_CM_CMD_LEAVE_MCAST] = { sizeof(struct rdma_ucm_destroy_id),
                                       leave_mcast },
    [RDMA_USER_CM_CMD_MIGRATE_ID] = { sizeof(struct rdma_ucm_migrate_id),
                                      migrate_id },
    [RDMA_USER_CM_CMD_BIND] = { sizeof(struct rdma_ucm_bind), bind_addr },
    [RDMA_USER_CM_CMD_RESOLVE_ADDR] = { sizeof(struct rdma_ucm_resolve_addr),
                                        resolve_addr },
    [RDMA_USER_CM_CMD_JOIN_MCAST] = { sizeof(struct rdma_ucm_join_mcast),
                                      join_mcast },
};

/* Does 'command' choose a port, or use the addresses of one? */
static bool
needs_port(uint32_t command)
{
    return command == RDMA_USER_CM_CMD_BIND_IP
           || command == RDMA_USER_CM_CMD_BIND
           || command == RDMA_USER_CM_CMD_RESOLVE_IP
           || command == RDMA_USER_CM_CMD_RESOLVE_ADDR
           || command == RDMA_USER_CM_CMD_LISTEN;
}

/* Runs the command that a program writes to 'channel': 'size' bytes at
 * 'data'.  Returns 'size', or -1 and errno. */
ssize_t
ucma_write(struct ucma_channel *channel, const void *data, size_t size)
{
    union {
        uint8_t bytes[512];
        uint64_t align;
    } cmd = { .align = 0 };
    struct rdma_ucm_cmd_hdr hdr;

    if (size < sizeof hdr) {
        errno = EINVAL;
        return -1;
    }
    memcpy(&hdr, data, sizeof hdr);
    if (hdr.cmd >= sizeof commands / sizeof commands[0]
        || hdr.in > size - sizeof hdr) {
        errno = EINVAL;
        return -1;
    } else if (!commands[hdr.cmd].run) {
        errno = ENOSYS;
        return -1;
    }
    /* An older librdmacm knows less of it, a newer one more. */
    memcpy(cmd.bytes, (const uint8_t *) data + sizeof hdr,
           hdr.in < commands[hdr.cmd].size ? hdr.in : commands[hdr.cmd].size);
    struct call call = { .channel = channel, .cmd = &cmd, .out = hdr.out,
                         .disconnected = disconnected };
    disconnected = 0;
    /* write() is a cancellation point; the lock must not go with a thread. */
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &call.cancel_state);
    int refusal = (hdr.cmd == RDMA_USER_CM_CMD_GET_EVENT ? 0
                   : ucma_open_ports());
    ucma_lock();
    int error = channel->closed ? EBADF
                : refusal && needs_port(hdr.cmd) ? refusal
                : commands[hdr.cmd].run(&call);
    ucma_unlock();
    pthread_setcancelstate(call.cancel_state, NULL);
    if (error) {
        errno = error;
        return -1;
    }
    return size;
}

/* 'channel' is closed: so are its ids.  The lock is held. */
void
ucma_close(struct ucma_channel *channel)
{
    struct list *all = ucma_id_all();
    struct list *node = all->next;

    while (node != all) {
        struct ucma_id *id = LIST_ELEMENT(node, struct ucma_id, node);
        node = node->next;
        if (id->channel == channel) {
            ucma_id_destroy(id);
            node = all->next;   /* Others may have gone with it. */
        }
    }
    while (!list_is_empty(&channel->events)) {
        free(ucma_event_take(channel));
    }
}
