/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Commands, as <rdma/rdma_user_cm.h> has them: a header, a structure, and in
 * most a pointer to where the answer is to be stored. */

#include "frontend/libibverbs/fe-errno.h"
#include "frontend/testing/inject.h"
#include "ucma.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include <infiniband/verbs.h>

#include "base/complain.h"

/* rdma_write_cm_event() is in Linux 6.18 and later, so the system's header may
 * lack it.  This is the part of its command that the kernel uses. */
#define CMD_WRITE_CM_EVENT 24
struct write_cm_event {
    uint32_t id;
    uint32_t reserved;
    uint32_t event;             /* UCMA_USER or UCMA_INTERNAL. */
    uint32_t status;            /* The program's, for the event. */
    uint64_t arg;               /* The program's, for the event. */
};

/* What a handler gets. */
struct call {
    struct ucma_channel *channel;
    int cancel_state;           /* The thread's, outside. */
    uint32_t command;           /* RDMA_USER_CM_CMD_*. */
    void *cmd;                  /* As long as the handler's structure. */
    size_t in;                  /* Bytes of it that the program gave. */
    struct ucma_id *id;         /* The id that the command names, or NULL. */
    size_t out;                 /* Room for the answer, bytes. */
    uint32_t disconnected;      /* By the thread's last command; or 0. */
};

static __thread uint32_t disconnected;  /* As in 'struct call'. */

/* Stores as much of the 'size' bytes at 'data' as there is room for. */
static void
answer(const struct call *call, uint64_t response, const void *data,
       size_t size)
{
    memcpy((void *) (uintptr_t) response, data,
           size < call->out ? size : call->out);
}

/* Returns the size of the address at 'data', by its family; 0 if rdma_cm does
 * not know the family. */
static size_t
addr_size(const void *data)
{
    sa_family_t family;

    memcpy(&family, data, sizeof family);
    return family == AF_INET ? sizeof(struct sockaddr_in)
           : family == AF_INET6 ? sizeof(struct sockaddr_in6)
           : family == AF_IB ? sizeof(struct ucma_addr_ib) : 0;
}

/* Returns the size of 'addr' in a command that has room for IP addresses only;
 * 0 if it is none. */
static size_t
ip_size(const struct sockaddr_in6 *addr)
{
    return addr->sin6_family == AF_IB ? 0 : addr_size(addr);
}

/* Copies the address at 'data', for which the program gives 'size' bytes, to
 * '*addr'.  Returns 0, EINVAL, or EAFNOSUPPORT for AF_IB. */
static int
copy_addr(union ucma_addr *addr, const void *data, size_t size)
{
    memset(addr, 0, sizeof *addr);
    if (!size || size != addr_size(data)) {
        return EINVAL;
    } else if (size > sizeof *addr) {
        complain("rdma_cm", "addresses of family AF_IB are not offered.  "
                 "libfabric tries one if no network interface but \"lo\" has "
                 "a device's IP address; add that address to an interface, or "
                 "choose another device by FI_VERBS_DEVICE_NAME");
        return EAFNOSUPPORT;
    }
    memcpy(addr, data, size);
    return 0;
}

static int forward(const struct call *, struct ucma_id *);

/* Handlers return 0 or a positive errno.  The lock is held. */

static int
create_id(const struct call *call)
{
    const struct rdma_ucm_create_id *cmd = call->cmd;
    uint8_t qp_type = cmd->qp_type;

    if (cmd->ps == RDMA_PS_UDP || cmd->ps == RDMA_PS_IPOIB) {
        qp_type = IBV_QPT_UD;
    } else if (cmd->ps == RDMA_PS_TCP) {
        qp_type = IBV_QPT_RC;
    } else if (cmd->ps != RDMA_PS_IB) {
        return EINVAL;
    }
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
    struct rdma_ucm_destroy_id_resp resp = {
        .events_reported = call->id->n_reported };

    answer(call, cmd->response, &resp, sizeof resp);
    ucma_id_destroy(call->id);
    return 0;
}

static int
bind_ip(const struct call *call)
{
    const struct rdma_ucm_bind_ip *cmd = call->cmd;
    union ucma_addr addr;
    int error = copy_addr(&addr, &cmd->addr, ip_size(&cmd->addr));

    return error ? error : ucma_bind_number(cmd->id, &addr);
}

/* Returns true for the bind by which librdmacm asks whether the kernel knows
 * AF_IB.  If that bind fails, librdmacm itself refuses such addresses, and
 * gives no cause. */
static bool
is_af_ib_probe(const struct call *call)
{
    static const uint8_t any[16];
    const struct rdma_ucm_bind *cmd = call->cmd;
    struct ucma_addr_ib addr;

    memcpy(&addr, &cmd->addr, sizeof addr);
    return call->id->port_space == RDMA_PS_IB && addr.family == AF_IB
           && cmd->addr_size == sizeof addr
           && !memcmp(addr.gid, any, sizeof any)
           && !(uint16_t) be64toh(addr.sid);
}

static int
bind_addr(const struct call *call)
{
    const struct rdma_ucm_bind *cmd = call->cmd;
    union ucma_addr addr;

    if (!cmd->reserved && is_af_ib_probe(call)) {
        return 0;
    }

    int error = cmd->reserved ? EINVAL
                              : copy_addr(&addr, &cmd->addr, cmd->addr_size);

    return error ? error : ucma_bind_number(cmd->id, &addr);
}

/* Resolving takes no time here, but the answer is an event all the same.  A
 * 'src_size' of 0 means that there is no source address. */
static int
resolve(const struct call *call, const void *src_data, size_t src_size,
        const void *dst_data, size_t dst_size)
{
    union ucma_addr src = { .sa = { .sa_family = AF_UNSPEC } }, dst;
    int error = copy_addr(&dst, dst_data, dst_size);

    if (!error && src_size) {
        error = copy_addr(&src, src_data, src_size);
    }
    if (error) {
        return error;
    }

    uint32_t number = call->id->number;
    ucma_side_resolve(number, &src, &dst);

    struct ucma_id *id = ucma_id_find(number);
    if (!id) {
        return ENOENT;
    } else if (id->on_host) {
        return forward(call, id);
    }
    error = ucma_resolve(id, &src, &dst);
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
    size_t src_size = ip_size(&cmd->src_addr);

    return cmd->src_addr.sin6_family && !src_size
           ? EINVAL : resolve(call, &cmd->src_addr, src_size,
                              &cmd->dst_addr, ip_size(&cmd->dst_addr));
}

static int
resolve_addr(const struct call *call)
{
    const struct rdma_ucm_resolve_addr *cmd = call->cmd;

    return cmd->reserved ? EINVAL
                         : resolve(call, &cmd->src_addr, cmd->src_size,
                                   &cmd->dst_addr, cmd->dst_size);
}

static int
resolve_route(const struct call *call)
{
    const struct rdma_ucm_resolve_route *cmd = call->cmd;

    return cmd->timeout_ms ? ucma_resolve_route(call->id) : EINVAL;
}

static int
query_route(const struct call *call)
{
    const struct rdma_ucm_query *cmd = call->cmd;
    struct rdma_ucm_query_route_resp resp;

    memset(&resp, 0, sizeof resp);
    ucma_fill_route(call->id, &resp);
    answer(call, cmd->response, &resp, sizeof resp);
    return 0;
}

/* Answers with the number of paths, and with the path if there is room. */
static void
query_path(const struct call *call, uint64_t response)
{
    struct {
        uint32_t num_paths;
        uint32_t reserved;
        struct ib_path_rec_data path;
    } resp = { .num_paths = call->id->routed };
    size_t size = sizeof(struct rdma_ucm_query_path_resp);

    if (resp.num_paths && call->out >= sizeof resp) {
        ucma_fill_path(call->id, &resp.path);
        size = sizeof resp;
    }
    answer(call, response, &resp, size);
}

static int
query(const struct call *call)
{
    const struct rdma_ucm_query *cmd = call->cmd;
    struct rdma_ucm_query_addr_resp resp;

    if (cmd->option == RDMA_USER_CM_QUERY_PATH) {
        query_path(call, cmd->response);
        return 0;
    } else if (cmd->option > RDMA_USER_CM_QUERY_GID) {
        return ENOSYS;
    } else if (call->out < offsetof(struct rdma_ucm_query_addr_resp,
                                    ibdev_index)) {
        return ENOSPC;
    }
    memset(&resp, 0, sizeof resp);
    ucma_fill_addr(call->id, cmd->option == RDMA_USER_CM_QUERY_GID, &resp);
    answer(call, cmd->response, &resp, sizeof resp);
    return 0;
}

static int
connect_id(const struct call *call)
{
    const struct rdma_ucm_connect *cmd = call->cmd;

    return ucma_connect(call->id, &cmd->conn_param, &cmd->ece);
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

    return ucma_accept(call->id, cmd->uid, &cmd->conn_param, &cmd->ece);
}

static int
reject_id(const struct call *call)
{
    const struct rdma_ucm_reject *cmd = call->cmd;

    return ucma_reject(call->id, cmd->private_data, cmd->private_data_len,
                       cmd->reason);
}

static int
disconnect_id(const struct call *call)
{
    disconnected = call->id->number;
    return ucma_disconnect(call->id);
}

static int
init_qp_attr(const struct call *call)
{
    const struct rdma_ucm_init_qp_attr *cmd = call->cmd;
    struct ib_uverbs_qp_attr resp;

    memset(&resp, 0, sizeof resp);
    int error = ucma_fill_qp_attr(call->id, cmd->qp_state, &resp);
    if (!error) {
        answer(call, cmd->response, &resp, sizeof resp);
    }
    return error;
}

/* rdma_disconnect() of a synchronous id waits for an event, even if the
 * program has read DISCONNECTED before.  That event is TIMEWAIT_EXIT, and
 * there is no reason to make the thread wait seconds for it. */
static void
end_disconnect(const struct call *call)
{
    struct ucma_id *id = ucma_id_find(call->disconnected);

    if (id && id->parted && id->channel == call->channel
        && list_is_empty(&call->channel->events)
        && !(fcntl(call->channel->fd, F_GETFL) & O_NONBLOCK)) {
        ucma_exit_timewait(id);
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
    reserve_free(event);
    return 0;
}

static int
write_cm_event(const struct call *call)
{
    const struct write_cm_event *cmd = call->cmd;

    if (cmd->event != UCMA_USER && cmd->event != UCMA_INTERNAL) {
        return EINVAL;
    }
    struct ucma_event *event = ucma_event_new(call->id, cmd->event,
                                              (int) cmd->status);
    if (!event) {
        return ENOMEM;
    }
    memcpy(&event->resp.param, &cmd->arg, sizeof cmd->arg);
    ucma_event_post(event);
    return 0;
}

static int
set_option(const struct call *call)
{
    const struct rdma_ucm_set_option *cmd = call->cmd;

    return ucma_set_option(call->id, cmd->level, cmd->optname,
                           (const void *) (uintptr_t) cmd->optval,
                           cmd->optlen);
}

static int
notify_id(const struct call *call)
{
    const struct rdma_ucm_notify *cmd = call->cmd;

    return ucma_notify(call->id, cmd->event);
}

/* librdmacm attaches the QP when it reads the event, unless the id joins only
 * to send. */
static int
join(const struct call *call, uint64_t uid, uint64_t response,
     const void *addr_data, size_t size)
{
    struct ucma_id *id = call->id;
    union ucma_addr addr;
    uint8_t mgid[16];

    if (!id->port || !ucma_is_datagram(id) || id->conn.state != CM_IDLE
        || id->routed || copy_addr(&addr, addr_data, size)
        || ucma_fill_mgid(id, &addr, mgid)) {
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

    return join(call, cmd->uid, cmd->response, &cmd->addr,
                ip_size(&cmd->addr));
}

static int
join_mcast(const struct call *call)
{
    const struct rdma_ucm_join_mcast *cmd = call->cmd;

    return cmd->join_flags >= RDMA_MC_JOIN_FLAG_RESERVED
           ? EINVAL : join(call, cmd->uid, cmd->response, &cmd->addr,
                           cmd->addr_size);
}

static int
leave_mcast(const struct call *call)
{
    const struct rdma_ucm_destroy_id *cmd = call->cmd;
    struct ucma_group *group = ucma_group_find(cmd->id);

    if (!group) {
        return ENOENT;
    } else if (group->id->channel != call->channel) {
        return EINVAL;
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
    } else if (id->channel->fd != (int) cmd->fd) {
        return EINVAL;
    }
    struct rdma_ucm_migrate_resp resp = { .events_reported = id->n_reported };
    ucma_events_move(id, call->channel);
    answer(call, cmd->response, &resp, sizeof resp);
    return 0;
}

struct command {
    int (*run)(const struct call *);    /* NULL: there is no such command. */
    size_t size;                /* Of its structure. */
    size_t min_in;              /* Bytes that the program must give. */
    bool names_id;              /* It acts on an id of the channel. */
    bool local;                 /* It runs here for an id on the host too. */
    size_t id_ofs;              /* Of the id's number in the structure. */
    size_t min_out;             /* Room that its answer needs; 0: none. */
    size_t response_ofs;        /* Of the answer's address in the structure. */
};

#define COMMAND(TYPE) .size = sizeof(struct TYPE)
#define FOR_ID(TYPE) \
    COMMAND(TYPE), .names_id = true, .id_ofs = offsetof(struct TYPE, id)
#define ANSWER(TYPE, MIN_OUT) \
    .min_out = (MIN_OUT), .response_ofs = offsetof(struct TYPE, response)

static const struct command commands[] = {
    [RDMA_USER_CM_CMD_CREATE_ID] = {
        .run = create_id, COMMAND(rdma_ucm_create_id),
        ANSWER(rdma_ucm_create_id, sizeof(struct rdma_ucm_create_id_resp)),
    },
    [RDMA_USER_CM_CMD_DESTROY_ID] = {
        .run = destroy_id, FOR_ID(rdma_ucm_destroy_id), .local = true,
        ANSWER(rdma_ucm_destroy_id, sizeof(struct rdma_ucm_destroy_id_resp)),
    },
    [RDMA_USER_CM_CMD_BIND_IP] = {
        .run = bind_ip, FOR_ID(rdma_ucm_bind_ip),
    },
    [RDMA_USER_CM_CMD_RESOLVE_IP] = {
        .run = resolve_ip, FOR_ID(rdma_ucm_resolve_ip),
    },
    [RDMA_USER_CM_CMD_RESOLVE_ROUTE] = {
        .run = resolve_route, FOR_ID(rdma_ucm_resolve_route),
    },
    [RDMA_USER_CM_CMD_QUERY_ROUTE] = {
        .run = query_route, FOR_ID(rdma_ucm_query),
        ANSWER(rdma_ucm_query,
               offsetof(struct rdma_ucm_query_route_resp, ibdev_index)),
    },
    [RDMA_USER_CM_CMD_CONNECT] = {
        .run = connect_id, FOR_ID(rdma_ucm_connect),
        .min_in = offsetof(struct rdma_ucm_connect, ece),
    },
    [RDMA_USER_CM_CMD_LISTEN] = {
        .run = listen_id, FOR_ID(rdma_ucm_listen),
    },
    [RDMA_USER_CM_CMD_ACCEPT] = {
        .run = accept_id, FOR_ID(rdma_ucm_accept),
        .min_in = offsetof(struct rdma_ucm_accept, ece),
    },
    [RDMA_USER_CM_CMD_REJECT] = {
        .run = reject_id, FOR_ID(rdma_ucm_reject),
    },
    [RDMA_USER_CM_CMD_DISCONNECT] = {
        .run = disconnect_id, FOR_ID(rdma_ucm_disconnect),
    },
    [RDMA_USER_CM_CMD_INIT_QP_ATTR] = {
        .run = init_qp_attr, FOR_ID(rdma_ucm_init_qp_attr),
        ANSWER(rdma_ucm_init_qp_attr, sizeof(struct ib_uverbs_qp_attr)),
    },
    [RDMA_USER_CM_CMD_GET_EVENT] = {
        .run = get_event, COMMAND(rdma_ucm_get_event),
        ANSWER(rdma_ucm_get_event,
               offsetof(struct rdma_ucm_event_resp, reserved)),
    },
    [RDMA_USER_CM_CMD_SET_OPTION] = {
        .run = set_option, FOR_ID(rdma_ucm_set_option),
    },
    [RDMA_USER_CM_CMD_NOTIFY] = {
        .run = notify_id, FOR_ID(rdma_ucm_notify),
    },
    [RDMA_USER_CM_CMD_JOIN_IP_MCAST] = {
        .run = join_ip_mcast, FOR_ID(rdma_ucm_join_ip_mcast),
        ANSWER(rdma_ucm_join_ip_mcast,
               sizeof(struct rdma_ucm_create_id_resp)),
    },
    [RDMA_USER_CM_CMD_LEAVE_MCAST] = {
        .run = leave_mcast, COMMAND(rdma_ucm_destroy_id),
        ANSWER(rdma_ucm_destroy_id, sizeof(struct rdma_ucm_destroy_id_resp)),
    },
    [RDMA_USER_CM_CMD_MIGRATE_ID] = {
        .run = migrate_id, COMMAND(rdma_ucm_migrate_id),
        ANSWER(rdma_ucm_migrate_id, sizeof(struct rdma_ucm_migrate_resp)),
    },
    [RDMA_USER_CM_CMD_QUERY] = {
        .run = query, FOR_ID(rdma_ucm_query),
        ANSWER(rdma_ucm_query, sizeof(struct rdma_ucm_query_path_resp)),
    },
    [RDMA_USER_CM_CMD_BIND] = {
        .run = bind_addr, FOR_ID(rdma_ucm_bind),
    },
    [RDMA_USER_CM_CMD_RESOLVE_ADDR] = {
        .run = resolve_addr, FOR_ID(rdma_ucm_resolve_addr),
    },
    [RDMA_USER_CM_CMD_JOIN_MCAST] = {
        .run = join_mcast, FOR_ID(rdma_ucm_join_mcast),
        ANSWER(rdma_ucm_join_mcast, sizeof(struct rdma_ucm_create_id_resp)),
    },
    [CMD_WRITE_CM_EVENT] = {
        .run = write_cm_event, FOR_ID(write_cm_event), .local = true,
    },
};

/* Passes 'call' to the kernel for 'id', which is on the host. */
static int
forward(const struct call *call, struct ucma_id *id)
{
    return ucma_host_forward(id, call->command, call->cmd, call->in,
                             commands[call->command].id_ofs, call->out);
}

/* Makes the checks that all commands have in common, then runs 'command'.
 * Returns 0 or a positive errno.  The lock is held. */
static int
run_command(const struct command *command, struct call *call)
{
    const uint8_t *cmd = call->cmd;

    if (command->min_out) {
        uint64_t response;

        memcpy(&response, cmd + command->response_ofs, sizeof response);
        if (call->out < command->min_out) {
            return ENOSPC;
        } else if (!response) {
            return EFAULT;
        }
    }
    if (command->names_id) {
        uint32_t number;

        memcpy(&number, cmd + command->id_ofs, sizeof number);
        call->id = ucma_id_find(number);
        if (!call->id) {
            return ENOENT;
        } else if (call->id->channel != call->channel) {
            return EINVAL;
        } else if (call->id->on_host && !command->local) {
            return forward(call, call->id);
        }
    }
    return command->run(call);
}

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

/* Returns the errno with which a rule of --fail fails 'command', or 0. */
static int
inject_command(uint32_t command)
{
    static const char *const names[sizeof commands / sizeof commands[0]] = {
        [RDMA_USER_CM_CMD_CREATE_ID] = "rdma_create_id",
        [RDMA_USER_CM_CMD_BIND_IP] = "rdma_bind_addr",
        [RDMA_USER_CM_CMD_BIND] = "rdma_bind_addr",
        [RDMA_USER_CM_CMD_RESOLVE_IP] = "rdma_resolve_addr",
        [RDMA_USER_CM_CMD_RESOLVE_ADDR] = "rdma_resolve_addr",
        [RDMA_USER_CM_CMD_RESOLVE_ROUTE] = "rdma_resolve_route",
        [RDMA_USER_CM_CMD_LISTEN] = "rdma_listen",
        [RDMA_USER_CM_CMD_CONNECT] = "rdma_connect",
        [RDMA_USER_CM_CMD_ACCEPT] = "rdma_accept",
    };

    return names[command] ? inject_call(names[command]) : 0;
}

/* Runs the command that a program writes to 'channel': 'size' bytes at
 * 'data'.  Returns 'size', or -1 and errno. */
ssize_t
ucma_write(struct ucma_channel *channel, const void *data, size_t size)
{
    FE_VERB;
    union {
        uint8_t bytes[UCMA_MAX_COMMAND];
        uint64_t align;
    } cmd = { .bytes = { 0 } };
    struct rdma_ucm_cmd_hdr hdr;

    if (size < sizeof hdr) {
        return fe_minus_one(EINVAL);
    }
    memcpy(&hdr, data, sizeof hdr);
    if (hdr.cmd >= sizeof commands / sizeof commands[0]
        || hdr.in > size - sizeof hdr || hdr.in < commands[hdr.cmd].min_in) {
        return fe_minus_one(EINVAL);
    } else if (!commands[hdr.cmd].run) {
        return fe_minus_one(ENOSYS);
    }
    /* An older librdmacm knows less of it, a newer one more. */
    size_t in = hdr.in < commands[hdr.cmd].size ? hdr.in
                                                : commands[hdr.cmd].size;
    memcpy(cmd.bytes, (const uint8_t *) data + sizeof hdr, in);
    struct call call = { .channel = channel, .command = hdr.cmd, .cmd = &cmd,
                         .in = in, .out = hdr.out,
                         .disconnected = disconnected };
    disconnected = 0;
    /* write() is a cancellation point; the lock must not go with a thread. */
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &call.cancel_state);
    int injected = inject_command(hdr.cmd);
    int refusal = (hdr.cmd == RDMA_USER_CM_CMD_GET_EVENT ? 0
                   : ucma_open_ports());
    ucma_lock();
    int error = channel->closed ? EBADF
                : injected ? injected
                : refusal && needs_port(hdr.cmd) ? refusal
                : run_command(&commands[hdr.cmd], &call);
    ucma_unlock();
    pthread_setcancelstate(call.cancel_state, NULL);
    if (error) {
        return fe_minus_one(error);
    }
    return size;
}

/* 'channel' is closed: so are its ids, with their events.  An unread request
 * follows its listener in the list, and ends with it.  The lock is held. */
void
ucma_close(struct ucma_channel *channel)
{
    LIST_FOR_EACH_POP (struct ucma_id, id, channel_node, &channel->ids) {
        ucma_id_destroy(id);
    }
}
