/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "hca/transport/hca-transport.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "hca/memory/shadow-memory.h"
#include "hca/transport/hca-lane.h"
#include "hca/transport/hca-ram.h"
#include "verbs/bus.h"
#include "wire/port-msg-transport.h"

/* A dead fabric stalls a lane for 2 s.  Credits rule out RNR NAKs. */
#define RETRY_COUNT 6

/* For a peer that stops, or an agent that ends, during an attempt. */
#define START_NS (10 * CLOCK_NS_PER_S)

/* An epoll event has the channel's address plus these bits: channels outlive
 * their events, and transports do not. */
#define EVENT_TAG 4
#define EVENT_LANE 3
static_assert(PORT_CHANNEL_MAX_LANES <= EVENT_LANE + 1, "lanes must fit");

enum state { MADE, CONNECTING, PROBING, PROVED, SWITCHING, CARRIES };

/* An adapter that transports use. */
struct domain {
    struct hca_lane_domain up;
    struct list node;           /* In 'domains'. */
    struct shadow_link *link;
    unsigned int n_users;
    struct hca_ram *ram;        /* May not be registered yet. */
};

struct hca_transport {
    struct hca_lane hl;
    struct list node;           /* In 'all'. */
    struct device *device;
    struct channel *channel;
    struct domain *domain;
    uint32_t epoch;             /* The lane's epoch when this was made. */
    struct port_transport_end own;      /* Without its GID and LID. */
    size_t pinned;              /* Bytes that count for max-pinned. */
    struct port_msg_transport open;     /* With the peer's end, once known. */

    enum state state;
    uint64_t deadline_ns;       /* For reaching CARRIES. */
    struct shadow_pin_job job;  /* Runs while CONNECTING. */
};

/* The engine's state of a device. */
struct hca_transports {
    struct list domains;
    struct spinlock lock;       /* With the mutex, guards changes of 'all'. */
    struct list all;
    _Atomic uint32_t n_grants[HCA_LANE_KEY_BUCKETS];
};

/* --- Adapters --- */

static int
domain_ref(struct device *device, const struct port_msg_transport *msg,
           struct domain **domainp)
{
    struct shadow_link *link = NULL;
    int error = shadow_link_get(device, msg->device, msg->device_port,
                                msg->gid_index, &link);

    if (error) {
        shadow_report_open(device, msg->device, error);
        return error;
    }
    link->max_pinned = msg->max_pinned;
    LIST_FOR_EACH (struct domain, old, node, &device->transports->domains) {
        if (old->link == link) {
            old->n_users++;
            *domainp = old;
            return 0;
        }
    }

    struct domain *domain = calloc(1, sizeof *domain);
    error = domain ? hca_pd_alloc(link->hca, &domain->up.pd) : ENOMEM;
    if (error) {
        free(domain);
        shadow_link_put(link);
        return error;
    }
    domain->up.hca = link->hca;
    domain->up.n_grants = device->transports->n_grants;
    domain->link = link;
    domain->n_users = 1;
    list_push_back(&device->transports->domains, &domain->node);
    *domainp = domain;
    return 0;
}

static void
domain_unref(struct domain *domain)
{
    struct shadow_link *link = domain->link;

    if (!--domain->n_users) {
        hca_ram_destroy(domain->ram);
        hca_pd_dealloc(domain->up.pd);
        list_remove(&domain->node);
        free(domain);
    }
    shadow_link_put(link);
}

/* Registers the guest's RAM where that is wanted and allowed, and gives it up
 * when the guest has unplugged some. */
static void
follow_ram(struct device *device)
{
    const struct bus *bus = device->bus;

    LIST_FOR_EACH (struct domain, domain, node, &device->transports->domains) {
        if (domain->ram && hca_ram_is_outdated(domain->ram)) {
            domain->up.ram = NULL;
            domain->up.wants_ram = false;
            device_pass_lanes(device);
            hca_ram_destroy(domain->ram);
            domain->ram = NULL;
        } else if (domain->ram) {
            if (!domain->up.ram && !hca_ram_get_status(domain->ram)) {
                domain->up.ram = domain->ram;
            }
        } else if (bus && domain->up.wants_ram
                   && shadow_may_pin_all(domain->link, bus)) {
            domain->ram = hca_ram_create(domain->link, domain->up.pd, bus);
        }
    }
}

/* --- Ending --- */

static void
tell(struct device *device, struct port_msg_transport *msg)
{
    if (msg->channel && !device->down) {
        attach_notify(&device->attach, &msg->hdr, PORT_MSG_TRANSPORT,
                      sizeof *msg);
        session_sent(device);
    }
}

static void
report(const struct hca_transport *x, enum port_transport_op op, int error)
{
    const struct bus *bus = x->device->bus;
    struct port_msg_transport msg = x->open;

    msg.channel = x->channel->id;
    msg.op = op;
    msg.error = error;
    msg.ram_size = bus ? atomic_load(&bus->map)->size : 0;
    msg.peer_qpn = op == PORT_TRANSPORT_CARRIES ? x->open.end.qpn : 0;
    if (op == PORT_TRANSPORT_MADE || op == PORT_TRANSPORT_CARRIES) {
        msg.end = x->own;
    }
    tell(x->device, &msg);
}

/* Is the lane, which is held, still the one that 'x' was made for? */
static bool
has_lane(const struct hca_transport *x)
{
    return x->hl.lane->transport && x->hl.lane->epoch == x->epoch;
}

/* Gives the lane its TCP transport back, as a broken stream. */
static void
leave_lane(struct hca_transport *x)
{
    struct lane *lane = x->hl.lane;

    spin_lock(&lane->lock);
    if (has_lane(x)) {
        if (x->state == CARRIES) {
            lane_push(lane);
            hca_bulk_abort(&x->hl);
            lane_swap_transport(lane, x->hl.tcp);
        }
        tcp_lane_break(lane->transport,
                       x->hl.error == EPROTO ? EPROTO : ECONNRESET);
    }
    spin_unlock(&lane->lock);
    device_kick(x->device);
}

static void
destroy(struct hca_transport *x)
{
    struct hca_transports *transports = x->device->transports;

    if (x->state == CONNECTING) {
        shadow_pinner_cancel(x->device, &x->job);
    } else if (x->state >= SWITCHING) {
        leave_lane(x);
    }
    spin_lock(&transports->lock);
    list_remove(&x->node);
    spin_unlock(&transports->lock);
    x->channel->transports[x->open.lane] = NULL;
    if (x->hl.events) {
        device_unwatch(x->device, hca_channel_fd(x->hl.events));
    }
    hca_lane_uninit(&x->hl);
    if (x->domain) {
        shadow_unpin(x->domain->link, x->pinned);
        domain_unref(x->domain);
    }
    free(x);
}

static void
fail(struct hca_transport *x, int error)
{
    device_log(x->device, "channel %"PRIu32", lane %u: not by %s: %s",
               x->channel->id, x->open.lane, x->open.device, strerror(error));
    report(x, PORT_TRANSPORT_ENDED, error);
    destroy(x);
}

/* Ends the transport of 'lane' of 'channel', if it has one. */
void
hca_transport_end(struct channel *channel, unsigned int lane)
{
    struct hca_transport *x = channel->transports[lane];

    if (x) {
        fail(x, x->hl.error ? x->hl.error : ECONNRESET);
    }
}

/* Tells a new agent of the lanes that adapters carry. */
void
hca_transport_tell_again(struct device *device)
{
    LIST_FOR_EACH_SAFE (struct hca_transport, x, node,
                        &device->transports->all) {
        if (x->state == CARRIES) {
            report(x, PORT_TRANSPORT_CARRIES, 0);
        } else {
            destroy(x);
        }
    }
}

/* --- Starting --- */

static int
connect_qp(const struct hca_transport *x, struct hca_qp *qp, uint32_t peer_qpn)
{
    const struct port_msg_transport *open = &x->open;
    const struct hca_qp_attr attr = {
        .path_mtu = hca_mtu_from_bytes(open->mtu),
        .timeout = HCA_LANE_ACK_TIMEOUT, .retry_cnt = RETRY_COUNT,
        .sl = port_hca_qos_service_level(open->qos),
        .traffic_class = port_hca_qos_traffic_class(open->qos),
    };
    struct hca_address peer = {
        .qpn = peer_qpn, .psn = open->end.psn, .lid = open->end.lid,
        .gid_index = open->gid_index,
    };

    memcpy(peer.gid, open->end.gid, sizeof peer.gid);

    int error = hca_qp_to_rtr(qp, &peer, &attr);
    return error == ETIMEDOUT || error == ENETUNREACH
           ? PORT_TRANSPORT_UNREACHABLE
           : error ? error : hca_qp_to_rts(qp, x->own.psn, &attr);
}

/* Runs without a lock: the kernel may wait a second for the peer's MAC. */
static int
connect_qps(struct shadow_pin_job *job)
{
    struct hca_transport *x = LIST_ELEMENT(job, struct hca_transport, job);
    int error = connect_qp(x, x->hl.qp, x->open.end.qpn);

    return error || !x->hl.max_sge
           ? error : connect_qp(x, x->hl.bulk_qp, x->open.end.bulk_qpn);
}

static void
connected(struct shadow_pin_job *job, int error)
{
    struct hca_transport *x = LIST_ELEMENT(job, struct hca_transport, job);

    x->state = PROBING;
    hca_lane_fail(&x->hl, error);
    if (!error && x->open.flags & PORT_TRANSPORT_PASSIVE) {
        report(x, PORT_TRANSPORT_MADE, 0);
    }
    device_kick(x->device);
}

static void
start_connecting(struct hca_transport *x, const struct port_msg_transport *msg)
{
    x->open.end = msg->end;
    x->open.mtu = msg->mtu;
    if (!msg->end.bulk_qpn) {
        x->hl.max_sge = 0;
    }
    x->job = (struct shadow_pin_job) { .run = connect_qps, .done = connected };

    int error = shadow_pinner_start(x->device, &x->job, false);
    if (error == EINPROGRESS) {
        x->state = CONNECTING;
    } else {
        fail(x, error);
    }
}

static int
make_objects(struct hca_transport *x, struct lane *lane)
{
    bool carries = x->open.flags & PORT_TRANSPORT_CARRY;
    size_t size = hca_lane_memory_size(carries);
    int error = domain_ref(x->device, &x->open, &x->domain);

    if (!error) {
        error = shadow_pin_guest(x->domain->link, x->device->bus, size);
    }
    if (!error) {
        x->pinned = size;
        error = hca_lane_init(&x->hl, lane, &x->domain->up, carries);
    }
    if (!error) {
        x->own.qpn = hca_qp_number(x->hl.qp);
        x->own.bulk_qpn = x->hl.bulk_qp ? hca_qp_number(x->hl.bulk_qp) : 0;
    }
    return error;
}

static void
handle_open(struct device *device, struct channel *channel,
            const struct port_msg_transport *msg)
{
    struct lane *lane = channel->lanes[msg->lane];
    struct hca_transport *x = lane ? calloc(1, sizeof *x) : NULL;

    if (!x) {
        struct port_msg_transport refusal = *msg;

        refusal.op = PORT_TRANSPORT_ENDED;
        refusal.error = ENOMEM;
        tell(device, &refusal);
        return;
    }
    x->device = device;
    x->channel = channel;
    x->epoch = lane->epoch;
    x->own.psn = clock_now_ns() & CHAN_PSN_MASK;
    x->open = *msg;
    x->open.device[sizeof x->open.device - 1] = '\0';
    x->deadline_ns = clock_now_ns() + START_NS;
    channel->transports[msg->lane] = x;
    spin_lock(&device->transports->lock);
    list_push_back(&device->transports->all, &x->node);
    spin_unlock(&device->transports->lock);

    int error = make_objects(x, lane);
    if (!error) {
        error = device_watch(device, hca_channel_fd(x->hl.events),
                             (char *) channel + EVENT_TAG + msg->lane);
    }
    if (error) {
        shadow_report_fallback(x->device, error);
        fail(x, error);
        return;
    }
    device_kick(device);
    if (msg->flags & PORT_TRANSPORT_PASSIVE) {
        start_connecting(x, msg);
    } else {
        report(x, PORT_TRANSPORT_MADE, 0);
    }
}

/* Handles TRANSPORT from the agent. */
void
hca_transport_handle(void *device, const struct port_msg_transport *msg)
{
    struct channel *channel = channel_find(device, msg->channel);

    if (!channel || !channel->stream || channel->is_tap
        || msg->lane >= PORT_CHANNEL_MAX_LANES) {
        return;
    }

    struct hca_transport *x = channel->transports[msg->lane];
    bool is_meant = x && x->open.attempt == msg->attempt;

    if (msg->op == PORT_TRANSPORT_OPEN) {
        if (x) {
            destroy(x);
        }
        handle_open(device, channel, msg);
    } else if (is_meant && msg->op == PORT_TRANSPORT_CLOSE) {
        destroy(x);
    } else if (is_meant && msg->op == PORT_TRANSPORT_CONNECT
               && x->state == MADE) {
        start_connecting(x, msg);
    }
}

/* --- The progress thread's turn --- */

/* Stops sending by TCP, and tells the peer where.  Returns 0 or an errno. */
static int
pause_tcp(struct hca_transport *x)
{
    struct lane *lane = x->hl.lane;
    int error = ECONNRESET;

    spin_lock(&lane->lock);
    if (has_lane(x) && !lane_stream_is_over(lane)) {
        hca_lane_send_step(&x->hl, CHAN_FRAME_SWITCH,
                           tcp_lane_pause(lane->transport));
        x->state = SWITCHING;
        error = 0;
    }
    spin_unlock(&lane->lock);
    return error;
}

static int
run_probing(struct hca_transport *x)
{
    struct hca_lane *hl = &x->hl;

    hca_lane_arm(hl, false);
    if (!hl->tx.n_posted
        && (hl->peer_step || !(x->open.flags & PORT_TRANSPORT_PASSIVE))) {
        hca_lane_send_step(hl, CHAN_FRAME_HELLO, hl->max_sge);
    }

    /* One ACK may cover both frames, and would be lost with the second. */
    if (hl->tx.n_posted == 1 && hl->tx.n_done == 1) {
        hca_lane_send_step(hl, CHAN_FRAME_PROBE, 0);
    }
    if (hl->error) {
        return hl->error == PORT_TRANSPORT_UNREACHABLE && hl->tx.n_done
               ? PORT_TRANSPORT_SHORT_ONLY : hl->error;
    }
    if (hl->tx.n_done < 2 || hl->peer_step < CHAN_FRAME_PROBE) {
        return 0;
    }
    if (x->open.flags & PORT_TRANSPORT_CARRY) {
        return pause_tcp(x);
    }
    x->state = PROVED;
    report(x, PORT_TRANSPORT_PROVED, 0);
    return 0;
}

/* Takes the lane over when its TCP stream is empty in both directions. */
static int
run_switching(struct hca_transport *x)
{
    struct hca_lane *hl = &x->hl;
    struct lane *lane = hl->lane;

    hca_lane_arm(hl, false);
    spin_lock(&lane->lock);

    int error = has_lane(x) && !lane_stream_is_over(lane) ? hl->error
                                                          : ECONNRESET;
    if (!error && hl->peer_step == CHAN_FRAME_SWITCH
        && tcp_lane_is_drained(lane->transport, hl->peer_offset)) {
        hl->tcp = lane->transport;
        lane_swap_transport(lane, &hl->up);
        x->state = CARRIES;
    }
    spin_unlock(&lane->lock);
    if (x->state == CARRIES) {
        report(x, PORT_TRANSPORT_CARRIES, 0);
        device_kick(x->device);
    }
    return error;
}

/* Returns 0, or why 'x' is to end. */
static int
run_transport(struct hca_transport *x)
{
    int error = x->state == PROBING ? run_probing(x) : x->hl.error;

    if (!error && x->state == SWITCHING) {
        error = run_switching(x);
    }
    return x->domain->link->gone ? ENODEV
           : error ? error
           : x->state != CARRIES && clock_now_ns() > x->deadline_ns ? ETIME
           : 0;
}

static void
run(struct device *device)
{
    LIST_FOR_EACH_SAFE (struct hca_transport, x, node,
                        &device->transports->all) {
        int error = run_transport(x);

        if (error) {
            fail(x, error);
        }
    }
    follow_ram(device);
}

/* Returns true, and takes the event, if 'epoll_ptr' is that of a transport. */
bool
hca_transport_handle_event(void *epoll_ptr)
{
    uintptr_t bits = (uintptr_t) epoll_ptr & (EVENT_TAG | EVENT_LANE);

    if (!(bits & EVENT_TAG)) {
        return false;
    }

    const struct channel *channel = (void *) ((char *) epoll_ptr - bits);
    struct hca_transport *x = channel->transports[bits & EVENT_LANE];
    if (x) {
        hca_lane_fail(&x->hl, hca_channel_take(x->hl.events));
        x->hl.armed = false;
        x->hl.lane->rung = true;
    }
    return true;
}

/* Returns how long the progress thread may sleep, or INT_MAX. */
int
hca_transport_timeout_ms(const struct device *device)
{
    enum { DRAIN_MS = 1, DEADLINE_MS = 1000 };
    int timeout_ms = INT_MAX;

    LIST_FOR_EACH (const struct hca_transport, x, node,
                   &device->transports->all) {
        if (x->state == SWITCHING) {
            return DRAIN_MS;
        }
        timeout_ms = x->state == CARRIES ? timeout_ms : DEADLINE_MS;
    }
    return timeout_ms;
}

/* --- The engine --- */

static void
mr_invalidated(struct mr *mr)
{
    struct hca_transports *transports = mr->pd->device->transports;

    if (transports->n_grants[(mr->key >> 8) % HCA_LANE_KEY_BUCKETS]) {
        spin_lock(&transports->lock);
        LIST_FOR_EACH (struct hca_transport, x, node, &transports->all) {
            hca_lane_invalidate(&x->hl, mr->key);
        }
        spin_unlock(&transports->lock);
    }
}

static int
init(struct device *device)
{
    device->transports = calloc(1, sizeof *device->transports);
    if (!device->transports) {
        return ENOMEM;
    }
    list_init(&device->transports->domains);
    list_init(&device->transports->all);
    spin_init(&device->transports->lock);
    return 0;
}

static void
uninit(struct device *device)
{
    free(device->transports);
}

const struct engine hca_transport_engine = {
    .objects = { .mr_invalidated = mr_invalidated },
    .device = {
        .init = init, .uninit = uninit, .run = run, .quiesce = follow_ram,
    },
};
