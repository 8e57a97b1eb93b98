/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/ud/companion.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/port/active-ports.h"
#include "agent/port/registry.h"
#include "agent/ud/neighbour.h"
#include "agent/util/events.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/token-bucket.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "wire/solicit.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_companion);

#define HEAD_START_MS 100       /* For an answer from the bridge. */
#define VERDICT_MS 20           /* Between two looks at a first verdict. */
#define CHECK_MS 1000           /* Between two looks at the device. */
#define MAX_QUESTIONS 128       /* Open at a time; more are dropped. */
#define FRAMES_PER_MS 2         /* The budget's rate. */
#define FRAMES_BURST 256        /* The budget's size. */

struct question {
    struct solicit solicit;     /* What the guest asked. */
    long long int due;          /* time_msec() when the agent answers. */
};

struct responder {
    char *port;                 /* The name of the VM's port. */
    char *device;               /* The name of its companion. */
    unsigned int ifindex;       /* The device that the socket is bound to. */
    struct event_source source; /* The packet socket; 'fd' -1: none. */
    char *problem;              /* Why there is no socket, or NULL. */
    long long int check_at;     /* time_msec() of the next look. */
    struct token_bucket budget; /* One token for each frame read. */
    struct question questions[MAX_QUESTIONS];   /* The oldest first. */
    size_t n_questions;
};

/* Contains "struct responder"s, by port name. */
static struct shash responders = SHASH_INITIALIZER(&responders);

/* Questions. */

static void
add_question(struct responder *r, const struct solicit *solicit)
{
    const struct port *port = registry_lookup(r->port);

    /* Other addresses must not take the room of ports' addresses. */
    if (r->n_questions == MAX_QUESTIONS || !port
        || !neighbour_may_exist(port, solicit->target)) {
        return;
    }
    for (size_t i = 0; i < r->n_questions; i++) {
        if (!memcmp(&r->questions[i].solicit, solicit, sizeof *solicit)) {
            return;
        }
    }
    r->questions[r->n_questions++] = (struct question) {
        .solicit = *solicit, .due = time_msec() + HEAD_START_MS };
}

/* The bridge has answered for 'target'. */
static void
drop_questions(struct responder *r, const uint8_t target[16])
{
    size_t n = 0;

    for (size_t i = 0; i < r->n_questions; i++) {
        if (memcmp(r->questions[i].solicit.target, target, 16) != 0) {
            r->questions[n++] = r->questions[i];
        }
    }
    r->n_questions = n;
}

/* Answers the questions that are due.  The guest repeats one whose answer is
 * lost. */
static void
answer_questions(struct responder *r, const struct port *port)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(1, 5);
    size_t n = 0;

    for (; n < r->n_questions && r->questions[n].due <= time_msec(); n++) {
        const struct solicit *solicit = &r->questions[n].solicit;
        uint8_t frame[SOLICIT_MAX_ANSWER];
        uint8_t mac[6];

        if (neighbour_is_asked_for(port, solicit->target)) {
            r->questions[n].due = time_msec() + VERDICT_MS;
            break;
        }
        if (neighbour_lookup(port, solicit->target, mac)
            && send(r->source.fd, frame,
                    solicit_encode_answer(solicit, mac, frame), 0) < 0) {
            VLOG_INFO_RL(&rl, "%s: cannot write to companion %s: %s", r->port,
                         r->device, ovs_strerror(errno));
        }
    }
    r->n_questions -= n;
    memmove(r->questions, &r->questions[n],
            r->n_questions * sizeof *r->questions);
}

/* The socket. */

/* Callback of a responder's socket: reads what the budget allows. */
static void
socket_ready(struct event_source *source, uint32_t events OVS_UNUSED)
{
    struct responder *r = CONTAINER_OF(source, struct responder, source);

    /* The first read is made in any case: it takes a pending error, which
     * epoll reports even while the socket is paused. */
    for (int i = 0; i < 16 && (!i || source->events); i++) {
        uint8_t frame[SOLICIT_MAX_FRAME + 1];
        struct sockaddr_ll from = { .sll_family = AF_PACKET };
        socklen_t from_size = sizeof from;
        struct solicit solicit;
        uint8_t target[16];

        ssize_t size = recvfrom(source->fd, frame, sizeof frame, 0,
                                (struct sockaddr *) &from, &from_size);
        if (size < 0) {
            return;
        }
        if (from.sll_pkttype == PACKET_OUTGOING) {
            if (solicit_decode_answer(frame, (size_t) size, target)) {
                drop_questions(r, target);
            }
        } else if (solicit_decode(frame, (size_t) size, &solicit)) {
            add_question(r, &solicit);
        }
        if (!token_bucket_withdraw(&r->budget, 1)) {
            events_modify(source, 0);
        }
    }
}

/* Lets only untagged frames reach 'fd': questions that the guest sends, and
 * answers on their way to it.  Returns 0 or a positive errno. */
static int
attach_filter(int fd)
{
#define LOAD(SIZE, AT) BPF_STMT(BPF_LD | (SIZE) | BPF_ABS, (uint32_t) (AT))
#define IF(K, THEN, ELSE) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, K, THEN, ELSE)
    /* A reply's ARP operation is its request's plus 1, and so is the ICMPv6
     * type.  X becomes 1 for an outgoing frame, and is subtracted. */
    struct sock_filter code[] = {
        /* 0 */ LOAD(BPF_W, SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT),
        /* 1 */ IF(0, 0, 16),
        /* 2 */ BPF_STMT(BPF_LDX | BPF_IMM, 0),
        /* 3 */ LOAD(BPF_W, SKF_AD_OFF + SKF_AD_PKTTYPE),
        /* 4 */ IF(PACKET_OUTGOING, 0, 1),
        /* 5 */ BPF_STMT(BPF_LDX | BPF_IMM, 1),
        /* 6 */ LOAD(BPF_H, 12),                /* Ethernet type. */
        /* 7 */ IF(ETH_P_ARP, 0, 3),
        /* 8 */ LOAD(BPF_H, 20),                /* ARP operation. */
        /* 9 */ BPF_STMT(BPF_ALU | BPF_SUB | BPF_X, 0),
        /* 10 */ IF(1, 6, 7),
        /* 11 */ IF(ETH_P_IPV6, 0, 6),
        /* 12 */ LOAD(BPF_B, 20),               /* Next header. */
        /* 13 */ IF(IPPROTO_ICMPV6, 0, 4),
        /* 14 */ LOAD(BPF_B, 54),               /* ICMPv6 type. */
        /* 15 */ BPF_STMT(BPF_ALU | BPF_SUB | BPF_X, 0),
        /* 16 */ IF(ND_NEIGHBOR_SOLICIT, 0, 1),
        /* 17 */ BPF_STMT(BPF_RET | BPF_K, SOLICIT_MAX_FRAME + 1),
        /* 18 */ BPF_STMT(BPF_RET | BPF_K, 0),
    };
#undef IF
#undef LOAD
    struct sock_fprog program = { .len = ARRAY_SIZE(code), .filter = code };

    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program,
                      sizeof program) ? errno : 0;
}

/* Returns 0 or a positive errno. */
static int
open_socket(struct responder *r)
{
    /* The kernel datapath takes a port's frames before a socket that is bound
     * to one protocol sees them. */
    struct sockaddr_ll address = { .sll_family = AF_PACKET,
                                   .sll_protocol = htons(ETH_P_ALL),
                                   .sll_ifindex = (int) r->ifindex };
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0) {
        return errno;
    }
    int error = attach_filter(fd);
    if (!error && bind(fd, (struct sockaddr *) &address, sizeof address)) {
        error = errno;
    }
    if (!error) {
        error = events_add(&r->source, fd, EPOLLIN, socket_ready);
    }
    if (error) {
        r->source.fd = -1;
        close(fd);
    }
    return error;
}

static void
close_socket(struct responder *r)
{
    int fd = r->source.fd;

    if (fd >= 0) {
        events_remove(&r->source);
        close(fd);
    }
    r->n_questions = 0;
}

/* Is the socket still bound?  It is not after its device was deleted, even if
 * another one has the same index. */
static bool
is_bound(const struct responder *r)
{
    struct sockaddr_ll address = { .sll_family = AF_PACKET };
    socklen_t size = sizeof address;

    return r->source.fd >= 0
           && !getsockname(r->source.fd, (struct sockaddr *) &address, &size)
           && address.sll_ifindex == (int) r->ifindex;
}

static char *
describe_error(const struct responder *r, int error)
{
    const char *cause = ovs_strerror(error);

    if (error == ENODEV) {
        cause = "there is no such network device; start the VM, or make "
                "options:companion name its tap";
    } else if (error == EPERM || error == EACCES) {
        cause = "ovs-pvrdmad lacks CAP_NET_RAW; grant it, or give the VM an "
                "RDMA-only vmxnet3";
    }
    return xasprintf("ARP and neighbour discovery on companion %s are not "
                     "answered: %s", r->device, cause);
}

/* Follows the device, which QEMU makes anew each time that it starts. */
static void
check_device(struct responder *r)
{
    r->check_at = time_msec() + CHECK_MS;
    r->ifindex = if_nametoindex(r->device);
    if (is_bound(r)) {
        return;
    }
    close_socket(r);

    int error = r->ifindex ? open_socket(r) : ENODEV;
    char *problem = error ? describe_error(r, error) : NULL;

    if (!problem) {
        VLOG_INFO("%s: answering ARP and neighbour discovery on companion %s",
                  r->port, r->device);
    } else if (!nullable_string_is_equal(problem, r->problem)) {
        /* A tap that comes after the device process is no fault. */
        VLOG(error == ENODEV ? VLL_INFO : VLL_WARN, "%s: %s", r->port,
             problem);
    }
    free(r->problem);
    r->problem = problem;
}

/* Responders. */

static bool
needs_responder(const struct port *port)
{
    return port && port->n_vms && port_options_get_own_tap(&port->options);
}

static void
responder_create(const struct port *port)
{
    struct responder *r = xzalloc(sizeof *r);

    r->port = xstrdup(port->name);
    r->device = xstrdup(port->options.companion);
    r->source.fd = -1;
    token_bucket_init(&r->budget, FRAMES_PER_MS, FRAMES_BURST);
    shash_add(&responders, r->port, r);
    check_device(r);
}

static void
responder_destroy(struct shash_node *node)
{
    struct responder *r = node->data;

    shash_delete(&responders, node);
    close_socket(r);
    free(r->port);
    free(r->device);
    free(r->problem);
    free(r);
}

static bool
is_paused(const struct responder *r)
{
    return r->source.fd >= 0 && !r->source.events;
}

void
companion_run(void)
{
    struct shash_node *node;
    const struct port *port;

    SHASH_FOR_EACH_SAFE (node, &responders) {
        struct responder *r = node->data;

        port = registry_lookup(r->port);
        if (!needs_responder(port)
            || strcmp(r->device, port->options.companion) != 0) {
            responder_destroy(node);
            continue;
        }
        if (time_msec() >= r->check_at) {
            check_device(r);
        }
        if (is_paused(r) && token_bucket_withdraw(&r->budget, 1)) {
            events_modify(&r->source, EPOLLIN);
        }
        answer_questions(r, port);
    }
    ACTIVE_PORT_FOR_EACH (port) {
        if (needs_responder(port) && !shash_find(&responders, port->name)) {
            responder_create(port);
        }
    }
}

void
companion_wait(void)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &responders) {
        struct responder *r = node->data;

        poll_timer_wait_until(r->check_at);
        if (r->n_questions) {
            poll_timer_wait_until(r->questions[0].due);
        }
        if (is_paused(r)) {
            token_bucket_wait(&r->budget, FRAMES_BURST / 8);
        }
    }
}

/* Destroys all responders. */
void
companion_clear(void)
{
    struct shash_node *node;

    SHASH_FOR_EACH_SAFE (node, &responders) {
        responder_destroy(node);
    }
}

/* Returns why the VM of 'port' gets no answers on its companion, or NULL. */
const char *
companion_get_problem(const struct port *port)
{
    const struct responder *r = shash_find_data(&responders, port->name);

    return r ? r->problem : NULL;
}
