/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_RDMACM_UCMA_H
#define FRONTEND_RDMACM_UCMA_H 1

/* The rdma_cm front end.
 * ======================
 *
 * Programs connect QPs by address and port number with librdmacm, which is
 * left as it is: here we are the kernel that it talks to.  It opens
 * /dev/infiniband/rdma_cm, writes commands to it (<rdma/rdma_user_cm.h>) and
 * reads events by another command; so open(), write(), close() and fstat() are
 * defined here, and take care of those descriptors alone.
 *
 *     librdmacm --> write() --> ucma-cmd.c --> ucma-addr.c   addresses
 *                                         |--> ucma-listen.c port numbers
 *                                         |--> ucma-conn.c   connections
 *                                         |--> ucma-option.c options
 *                                         |--> ucma-attr.c   queries
 *                                         |--> ucma-side.c   port or host
 *                                         '--> ucma-host.c   host devices
 *     agent --> endpoint/cm.h --> cm/conn.h --> ucma-peer.c --> GET_EVENT
 *
 * An address is one of a port's GIDs: 10.0.0.1 is ::ffff:10.0.0.1.  A QP that
 * is connected so goes by the path that the switch chooses, as any other.
 *
 * Place: beside the libibverbs front end, in the same module; speaks to other
 * endpoints by the verbs core's connection messages.
 *
 * Thread-safety: all state is guarded by ucma_lock(); what has to be said to
 * the agent is noted meanwhile, and said by ucma_unlock(), since the agent's
 * messages come with a device's mutex held.  ucma_lock_listeners() comes
 * before it, for what has to wait for an agent.
 *
 * Fork: a child starts without ids.  Its commands on a channel of the parent
 * fail with EACCES, as the kernel's do.
 *
 * Trust: as wire/cm-msg.h for what peers say; the program can hurt only
 * itself. */

#include <infiniband/verbs.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include <rdma/rdma_user_cm.h>

#include "base/list.h"
#include "base/range-tree.h"
#include "base/reserve.h"
#include "cm/conn.h"
#include "verbs/device.h"

struct fe_device;

/* One of our ports. */
struct ucma_port {
    struct device *device;      /* Its session, shared with a context; NULL:
                                 * there is no agent, or it refused. */
    struct fe_device *fe;
    struct device_attr attr;    /* As of the present command or message. */
    struct cm_table conns;      /* Of the ids that have another end. */
};

/* What a program has opened.  The memory is used again, but never freed: a
 * program may write to what it closes in another thread. */
struct ucma_channel {
    struct ucma_channel *next;  /* Of those to be used again. */
    int fd;                     /* The program's, readable while there are
                                 * events. */
    unsigned int n_waiting;
    bool closed;
    ino_t inode;                /* Of 'fd': is it still that? */
    pid_t pid;
    struct list events;         /* Contains "struct ucma_event"s. */
    struct list ids;            /* Contains "struct ucma_id"s. */
};

union ucma_addr {
    struct sockaddr sa;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
};

/* An address of family AF_IB: the kernel's "struct sockaddr_ib". */
struct ucma_addr_ib {
    sa_family_t family;         /* AF_IB. */
    __be16 pkey;                /* Partition key. */
    __be32 flowinfo;            /* Traffic class and flow label. */
    uint8_t gid[16];            /* The address itself. */
    __be64 sid;                 /* Service ID. */
    __be64 sid_mask;            /* The bits of 'sid' that are given. */
    uint64_t scope_id;          /* Interface of a link-local 'gid'. */
};

/* What rdma_create_id() makes, or a request for a connection. */
struct ucma_id {
    struct list node;           /* In the list of all. */
    struct list channel_node;   /* In its channel's 'ids'. */
    struct range_node by_number;        /* See ucma-numbers.c. */
    struct list events;         /* Its unread ones, by 'id_node'. */
    struct list groups;         /* Contains "struct ucma_group"s. */
    uint32_t number;
    uint64_t uid;               /* librdmacm's; 0: not accepted yet. */
    struct ucma_channel *channel;
    uint32_t n_reported;        /* Events that were read. */
    bool parted;                /* DISCONNECTED was the last of them. */
    bool removed;               /* DEVICE_REMOVAL was posted. */
    uint16_t port_space;        /* enum rdma_ucm_port_space. */
    uint8_t qp_type;            /* enum ibv_qp_type. */
    bool drawn;                 /* We chose its port number. */
    bool held;                  /* The agents keep that for it. */
    bool reuses;                /* Its address may be another's, too, until one
                                 * of them listens. */
    bool afonly;                /* A wildcard matches its own family only. */
    bool afonly_set;            /* The program chose 'afonly'. */

    uint8_t traffic_class;      /* RDMA_OPTION_ID_TOS. */
    uint8_t ack_timeout;        /* RDMA_OPTION_ID_ACK_TIMEOUT. */
    bool ack_timeout_set;       /* The program chose 'ack_timeout'. */
    uint8_t path_timeout;       /* The ack timeout of the route, which holds
                                 * for an end that has chosen none. */

    bool disconnects;           /* The program has called rdma_disconnect(). */
    bool timewait;              /* DISCONNECTED was posted, TIMEWAIT_EXIT was
                                 * not. */

    struct ucma_port *port;     /* NULL: none, or any. */
    uint8_t sgid[16];           /* Of the port. */
    uint8_t dgid[16];
    union ucma_addr src, dst;
    bool resolved;              /* 'port', 'dst' and 'dgid' are valid. */
    bool routed;                /* The program may know the path to 'dst'. */

    uint32_t n_requests;        /* Of a listener: not read yet. */
    uint32_t backlog;

    /* Its ids in the host's kernel. */
    bool on_host;               /* twins[0] executes its commands. */
    uint32_t *twins;            /* A wildcard listener has one an address. */
    size_t n_twins;

    struct cm_conn conn;        /* Its state, and its other end. */
    uint8_t responder_resources, initiator_depth, retry_count;
    uint32_t psn;               /* Of our first request. */
};

/* A group that an id has joined. */
struct ucma_group {
    struct list node;           /* In its id's 'groups'. */
    uint32_t number;
    uint64_t uid;
    struct ucma_id *id;
    uint32_t n_reported;
    bool has_twin;              /* The host's kernel has joined for it. */
    uint32_t twin;              /* The kernel's number of the group. */
};

/* As enum rdma_cm_event_type counts them. */
enum ucma_event_type {
    UCMA_ADDR_RESOLVED = 0,
    UCMA_ADDR_ERROR = 1,
    UCMA_ROUTE_RESOLVED = 2,
    UCMA_CONNECT_REQUEST = 4,
    UCMA_CONNECT_RESPONSE = 5,
    UCMA_UNREACHABLE = 7,
    UCMA_REJECTED = 8,
    UCMA_CONNECTED = 9,         /* ESTABLISHED there. */
    UCMA_DISCONNECTED = 10,
    UCMA_DEVICE_REMOVAL = 11,
    UCMA_MULTICAST_JOIN = 12,
    UCMA_TIMEWAIT_EXIT = 15,
    UCMA_USER = 18,             /* From rdma_write_cm_event(). */
    UCMA_INTERNAL = 19,         /* The same, for librdmacm's own use. */
};

struct ucma_event {
    struct list node;           /* In its channel's. */
    struct list id_node;        /* In its id's. */
    struct ucma_id *id;         /* For which it counts. */
    struct ucma_id *request;    /* The new one; or NULL. */
    struct ucma_group *group;   /* Or NULL. */
    struct rdma_ucm_event_resp resp;
};

/* ucma-fd.c */
struct ucma_channel *ucma_find_channel(int fd);
bool ucma_channel_has_fd(const struct ucma_channel *);
void ucma_channel_put(struct ucma_channel *);

/* ucma-port.c */
void ucma_lock(void);
void ucma_unlock(void);
void ucma_say(struct ucma_port *, const struct port_msg_cm *);
void ucma_unlisten(struct ucma_port *, uint32_t service);
struct ucma_port *ucma_get_ports(size_t *np);
int ucma_open_ports(void);
int ucma_reserve_channel(const struct ucma_id *);
void ucma_explain_resource(const char *action, int error);
void ucma_explain_no_address(sa_family_t);
void ucma_lock_listeners(void);
void ucma_unlock_listeners(void);

/* ucma-event.c */
struct ucma_event *ucma_event_new(struct ucma_id *, enum ucma_event_type,
                                  int status);
void ucma_event_post(struct ucma_event *);
struct ucma_event *ucma_event_take(struct ucma_channel *);
int ucma_event_wait(struct ucma_channel *, int cancel_state);
void ucma_events_forget(const struct ucma_id *, const struct ucma_group *);
void ucma_events_move(struct ucma_id *, struct ucma_channel *);

/* ucma-cmd.c */
ssize_t ucma_write(struct ucma_channel *, const void *, size_t);
void ucma_close(struct ucma_channel *);

/* ucma-id.c */
struct ucma_id *ucma_id_new(struct ucma_channel *, uint64_t uid,
                            uint16_t port_space, uint8_t qp_type);
struct ucma_id *ucma_id_find(uint32_t number);
void ucma_id_set_channel(struct ucma_id *, struct ucma_channel *);
void ucma_id_destroy(struct ucma_id *);
struct list *ucma_id_all(void);
void ucma_ids_forget(void);
struct ucma_group *ucma_group_new(struct ucma_id *, uint64_t uid);
struct ucma_group *ucma_group_find(uint32_t number);
void ucma_group_destroy(struct ucma_group *);

/* ucma-addr.c */
int ucma_bind(struct ucma_id *, const union ucma_addr *);
void ucma_unbind(struct ucma_id *);
int ucma_resolve(struct ucma_id *, const union ucma_addr *src,
                 const union ucma_addr *dst);
int ucma_resolve_route(struct ucma_id *);
bool ucma_addr_is_of_port(const union ucma_addr *);

/* ucma-sockaddr.c */
bool ucma_gid_is_ipv4(const uint8_t gid[16]);
bool ucma_addr_is_loopback(const union ucma_addr *);
bool ucma_addr_is_any(const union ucma_addr *);
void ucma_addr_from_gid(union ucma_addr *, const uint8_t gid[16],
                        in_port_t port);
void ucma_addr_to_gid(const union ucma_addr *, uint8_t gid[16]);
in_port_t ucma_addr_port(const union ucma_addr *);
bool ucma_addr_is_wild(const union ucma_addr *);
uint32_t ucma_service(uint16_t port_space, in_port_t port);

/* ucma-numbers.c */
typedef bool ucma_id_visitor(struct ucma_id *, void *aux);
int ucma_take_number(struct ucma_id *);
int ucma_draw_number(struct ucma_id *);
int ucma_check_number(const struct ucma_id *, bool listening);
void ucma_drop_number(struct ucma_id *);
bool ucma_visit_service(uint32_t service, ucma_id_visitor *, void *aux);
void ucma_numbers_forget(void);

/* ucma-listen.c */
int ucma_bind_number(uint32_t number, const union ucma_addr *);
int ucma_listen(uint32_t number, uint32_t backlog);
void ucma_listen_no_more(const struct ucma_id *);
struct ucma_id *ucma_find_listener(const struct ucma_port *,
                                   const struct port_msg_cm *, bool *anyp);

/* ucma-side.c */
int ucma_side_bind(uint32_t number, const union ucma_addr *);
void ucma_side_resolve(uint32_t number, const union ucma_addr *src,
                       const union ucma_addr *dst);
void ucma_side_listen(uint32_t number);

/* ucma-host.c */
bool ucma_host_open(void);
void ucma_host_forget(void);
int ucma_host_bind(struct ucma_id *, const union ucma_addr *,
                   uint32_t backlog);
int ucma_host_forward(struct ucma_id *, uint32_t command, void *cmd,
                      size_t size, size_t id_ofs, size_t out);
void ucma_host_leave(struct ucma_id *);
void ucma_host_leave_group(const struct ucma_group *);

/* ucma-option.c */
int ucma_set_option(struct ucma_id *, uint32_t level, uint32_t name,
                    const void *value, size_t size);

/* ucma-conn.c */
int ucma_connect(struct ucma_id *, const struct rdma_ucm_conn_param *,
                 const struct rdma_ucm_ece *);
int ucma_accept(struct ucma_id *, uint64_t uid,
                const struct rdma_ucm_conn_param *,
                const struct rdma_ucm_ece *);
int ucma_notify(struct ucma_id *, uint32_t event);
void ucma_exit_timewait(struct ucma_id *);
int ucma_reject(struct ucma_id *, const void *private_data, uint8_t size,
                uint8_t reason);
int ucma_disconnect(struct ucma_id *);
void ucma_leave(struct ucma_id *);

/* ucma-peer.c */
void ucma_init_conns(struct ucma_port *);
bool ucma_say_again(struct ucma_port *, bool new_agent);
void ucma_established(struct ucma_id *);
void ucma_report_removal(struct ucma_id *);
uint8_t ucma_data_size(const struct ucma_id *, enum cm_msg_kind);

/* ucma-attr.c */
void ucma_fill_route(const struct ucma_id *,
                     struct rdma_ucm_query_route_resp *);
void ucma_fill_addr(const struct ucma_id *, bool gids,
                    struct rdma_ucm_query_addr_resp *);
void ucma_fill_path(const struct ucma_id *, struct ib_path_rec_data *);
int ucma_fill_mgid(const struct ucma_id *, const union ucma_addr *,
                   uint8_t mgid[16]);
int ucma_fill_qp_attr(const struct ucma_id *, uint32_t state,
                      struct ib_uverbs_qp_attr *);
void ucma_fill_ah(const struct ucma_id *, const uint8_t dgid[16],
                  struct ib_uverbs_ah_attr *);

#define UCMA_CDEV_PATH "/dev/infiniband/rdma_cm"

#define UCMA_MAX_COMMAND 512    /* Bytes of the largest structure. */

#define UCMA_QKEY 0x01234567u   /* Of all UD QPs, as librdmacm has it. */

/* Requests that wait to be read, where a program does not say how many. */
#define UCMA_MAX_BACKLOG 1024

/* The flags of a path record that serves a connection. */
#define UCMA_PATH_FLAGS (IB_PATH_GMP | IB_PATH_PRIMARY | IB_PATH_BIDIRECTIONAL)

/* Returns what the agents are told of the port number of 'id'. */
static inline enum port_cm_use
ucma_service_use(const struct ucma_id *id)
{
    return id->conn.state == CM_LISTENING ? PORT_CM_LISTENING : PORT_CM_BOUND;
}

static inline bool
ucma_is_datagram(const struct ucma_id *id)
{
    return id->qp_type == IBV_QPT_UD;
}

#endif /* lib/frontend/rdmacm/ucma.h */
