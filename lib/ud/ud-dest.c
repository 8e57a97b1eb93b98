/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Destinations: where datagrams with an address go.
 *
 * A QP asks the agent when it has the first datagram for an address, and
 * remembers the answer until the channel ends, the agent takes it back, or
 * the other end says that it has no such QP.  Then it asks again, with the
 * next datagram. */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "ud/ud-private.h"
#include "verbs/ah.h"
#include "verbs/cursor.h"
#include "verbs/device-private.h"
#include "verbs/qp.h"
#include "verbs/refusal.h"

/* Destinations that the agent is told of in one go, with no lock held. */
#define BATCH 16

#define GOLDEN UINT64_C(0x9e3779b97f4a7c15)

static inline struct ud_dest **
bucket_of(const struct ud *ud, const uint8_t dgid[16], uint32_t qpn)
{
    uint64_t low;

    memcpy(&low, dgid + 8, sizeof low);
    uint64_t x = (low ^ low >> 32) * GOLDEN + qpn;
    return &ud->buckets[x * GOLDEN >> 40 & ud->bucket_mask];
}

/* Is it the same place, as the agent has it? */
static inline bool
is_at(const struct wr_address *a, const struct wr_address *b)
{
    return a->qpn == b->qpn && a->sgid_index == b->sgid_index
           && !memcmp(a->dgid, b->dgid, sizeof a->dgid);
}

/* Returns what 'ud', whose home is held, knows of 'to', or NULL. */
struct ud_dest *
ud_dest_lookup(struct ud *ud, const struct wr_address *to)
{
    struct ud_dest *dest = *bucket_of(ud, to->dgid, to->qpn);
    while (dest && !ud_address_equals(&dest->to, to)) {
        dest = dest->next;
    }
    return dest;
}

static void
forget(struct ud *ud, struct ud_dest *dest)
{
    struct ud_dest **p = bucket_of(ud, dest->to.dgid, dest->to.qpn);

    while (*p != dest) {
        p = &(*p)->next;
    }
    *p = dest->next;
    list_remove(&dest->node);
    list_remove(&dest->group_node);
    list_remove(&dest->untold_node);
    list_remove(&dest->wanting_node);
    ud->n_dests--;
    atomic_fetch_sub_explicit(&ud->qp->device->ud->n_dests, 1,
                              memory_order_relaxed);
    if (ud->last == dest) {
        ud->last = NULL;
    }
    ENGINES_CALL(ud->qp->device, objects.ah_release, dest->ah);
    free(dest->routes);
    free(dest);
}

/* Gives the zeroed 'ud' no destinations. */
void
ud_dest_init_all(struct ud *ud)
{
    ud->buckets = ud->first_buckets;
    ud->bucket_mask = UD_FIRST_BUCKETS - 1;
    list_init(&ud->dests);
    list_init(&ud->groups);
    list_init(&ud->untold);
    list_init(&ud->wanting);
}

static void
free_buckets(struct ud *ud)
{
    if (ud->buckets != ud->first_buckets) {
        free((void *) ud->buckets);
    }
    memset((void *) ud->first_buckets, 0, sizeof ud->first_buckets);
}

/* Forgets all destinations of 'ud', whose home is held. */
void
ud_dest_free_all(struct ud *ud)
{
    LIST_FOR_EACH_SAFE (struct ud_dest, dest, node, &ud->dests) {
        forget(ud, dest);
    }
    free_buckets(ud);
    ud_dest_init_all(ud);
}

static void
put_in_bucket(struct ud *ud, struct ud_dest *dest)
{
    struct ud_dest **bucket = bucket_of(ud, dest->to.dgid, dest->to.qpn);

    dest->next = *bucket;
    *bucket = dest;
}

/* Without memory the chains grow longer. */
static void
double_buckets(struct ud *ud)
{
    size_t n = 2 * ((size_t) ud->bucket_mask + 1);
    struct ud_dest **buckets = calloc(n, sizeof(struct ud_dest *));

    if (buckets) {
        free_buckets(ud);
        ud->buckets = buckets;
        ud->bucket_mask = n - 1;
        LIST_FOR_EACH (struct ud_dest, dest, node, &ud->dests) {
            put_in_bucket(ud, dest);
        }
    }
}

static bool
is_full(const struct ud *ud)
{
    return ud->n_dests >= UD_OWN_DESTS
           && atomic_load_explicit(&ud->qp->device->ud->n_dests,
                                   memory_order_relaxed) >= UD_MAX_DESTS;
}

/* 'ud' has a destination. */
static void
forget_any(struct ud *ud)
{
    uint32_t i = ++ud->n_replaced * GOLDEN >> 40;

    while (!ud->buckets[i & ud->bucket_mask]) {
        i++;
    }
    struct ud_dest *first = ud->buckets[i & ud->bucket_mask], *dest = first;
    for (uint32_t steps = ud->n_replaced % 6; steps; steps--) {
        dest = dest->next ? dest->next : first;
    }
    forget(ud, dest);
}

/* Moves 'node' to the end of 'list', a list of work for the background thread.
 */
static void
add_work(struct ud *ud, struct list *list, struct list *node)
{
    list_remove(node);
    list_push_back(list, node);
    ud_wake(ud);
}

/* Has the agent asked where 'dest' is. */
void
ud_dest_ask(struct ud *ud, struct ud_dest *dest)
{
    dest->state = UD_DEST_NEW;
    add_work(ud, &ud->untold, &dest->untold_node);
}

static PV_NOINLINE struct ud_dest *
add_dest(struct ud *ud, const struct wr_address *to)
{
    struct ud_dest *dest = calloc(1, sizeof *dest);

    if (!dest) {
        return NULL;
    }
    if (is_full(ud)) {
        forget_any(ud);
    } else if (ud->n_dests > ud->bucket_mask) {
        double_buckets(ud);
    }
    memcpy(dest->to.dgid, to->dgid, sizeof dest->to.dgid);
    dest->to.sgid_index = to->sgid_index;
    dest->to.qpn = to->qpn;
    dest->to.class_flow = to->class_flow;
    dest->to.hop_limit = to->hop_limit;
    dest->serial = to->serial;
    put_in_bucket(ud, dest);
    list_push_back(&ud->dests, &dest->node);
    list_init(&dest->group_node);
    list_init(&dest->untold_node);
    list_init(&dest->wanting_node);
    if (gid_is_multicast(to->dgid)) {
        list_push_back(&ud->groups, &dest->group_node);
    }
    ud->n_dests++;
    atomic_fetch_add_explicit(&ud->qp->device->ud->n_dests, 1,
                              memory_order_relaxed);
    ud_dest_ask(ud, dest);
    return dest;
}

/* Returns the destination with the address 'to', which becomes known if it is
 * not yet: the one allocation on the way of a datagram, with the first.  The
 * home is held.  Returns NULL if there is no memory. */
struct ud_dest *
ud_dest_get(struct ud *ud, const struct wr_address *to)
{
    struct ud_dest *dest = ud_dest_lookup(ud, to);

    ud->last = PV_LIKELY(dest) ? dest : add_dest(ud, to);
    return ud->last;
}

/* Makes the destinations of all waiting requests known, so that the agent
 * finds them side by side.  The home of 'ud' is held. */
void
ud_dest_look_ahead(struct ud *ud)
{
    const struct send_queue *r = &ud->qp->sq;

    if (ud->looked_to - r->sent > r->head - r->sent) {
        ud->looked_to = r->sent;
    }
    for (; ud->looked_to != r->head && !is_full(ud); ud->looked_to++) {
        const struct swqe *wqe = sq_entry(ud->qp, ud->looked_to);

        if (!ud_wqe_status(ud->qp, wqe)) {
            ud_dest_get(ud, &wqe->to);
        }
    }
}

/* Fills 'msgs' with what the agent does not know of 'ud's destinations.
 * Returns how many. */
static size_t
collect(struct ud *ud, struct port_msg_resolve msgs[BATCH])
{
    size_t n = 0;

    spin_lock(&ud->home.lock);
    while (n < BATCH && !list_is_empty(&ud->untold)) {
        struct ud_dest *dest = LIST_ELEMENT(ud->untold.next, struct ud_dest,
                                            untold_node);

        list_remove(&dest->untold_node);
        if (dest->state != UD_DEST_NEW
            && (dest->state != UD_DEST_READY || dest->told)) {
            continue;
        }
        msgs[n] = (struct port_msg_resolve) {
            .qpn = ud->qp->qpn,
            .peer_qpn = dest->to.qpn,
            .gid_index = dest->to.sgid_index,
        };
        memcpy(msgs[n].peer_gid, dest->to.dgid, 16);
        if (dest->state == UD_DEST_READY) {
            const struct channel *channel
                = dest->route.lane ? dest->route.lane->owner : NULL;
            msgs[n].channel = channel ? channel->id : 0;
        } else {
            dest->state = UD_DEST_ASKED;
        }
        dest->told = true;
        n++;
    }
    spin_unlock(&ud->home.lock);
    return n;
}

/* Tells the agent of destinations that it does not know of.  The device's
 * mutex is held, and nothing else. */
void
ud_resolve(struct ud *ud)
{
    struct device *device = ud->qp->device;
    struct port_msg_resolve msgs[BATCH];
    size_t n;

    do {
        if (device->attach.state != ATTACH_UP
            || !session_owns_qpn(device, ud->qp->qpn)) {
            return;             /* See ud_resolve_again(). */
        }
        n = collect(ud, msgs);
        for (size_t i = 0; i < n; i++) {
            attach_notify(&device->attach, &msgs[i].hdr, PORT_MSG_RESOLVE,
                          sizeof msgs[i]);
        }
        session_sent(device);
    } while (n == BATCH);
}

/* Tells a new agent of the destinations of every QP.  The device's mutex is
 * held. */
void
ud_resolve_again(struct device *device)
{
    for (struct list *node = device->ud->uds.next; node != &device->ud->uds;
         node = node->next) {
        struct ud *ud = LIST_ELEMENT(node, struct ud, device_node);
        spin_lock(&ud->home.lock);
        for (struct list *d = ud->dests.next; d != &ud->dests; d = d->next) {
            struct ud_dest *dest = LIST_ELEMENT(d, struct ud_dest, node);
            dest->told = false;
            list_remove(&dest->untold_node);
            list_push_back(&ud->untold, &dest->untold_node);
            if (dest->state == UD_DEST_ASKED) {
                dest->state = UD_DEST_NEW;
            }
        }
        spin_unlock(&ud->home.lock);
        ud_resolve(ud);
    }
}

/* Notes the agent's answer in 'dest'. */
static void
set_route(struct ud *ud, struct ud_dest *dest,
          const struct port_msg_resolved *msg)
{
    const struct channel *channel
        = msg->channel ? channel_find(ud->qp->device, msg->channel) : NULL;
    struct lane *lane = channel && msg->side <= 1
                        ? channel->lanes[channel->loop ? msg->side : 0]
                        : NULL;

    if (!lane) {
        /* What it took back may be asked for again at once, and is no
         * mistake of the program's. */
        bool was_ready = dest->state == UD_DEST_READY;
        dest->retry_ns = was_ready ? 0 : clock_now_ns() + UD_RETRY_NS;
        dest->error = was_ready ? 0 : msg->error;
        dest->state = UD_DEST_NONE;
        return;
    }
    dest->state = UD_DEST_READY;
    dest->is_native = channel->is_hca;
    dest->gid_index = msg->device_gid_index;
    list_remove(&dest->wanting_node);
    if (channel->is_hca) {
        add_work(ud, &ud->wanting, &dest->wanting_node);
    }
    if (!dest->told) {
        add_work(ud, &ud->untold, &dest->untold_node);
    }
    dest->route.lane = lane;
    spin_lock(&lane->lock);
    dest->route.epoch = lane->epoch;
    spin_unlock(&lane->lock);
}

/* RESOLVED: where a destination is, or that it is not there (any more). */
void
ud_handle_resolved(void *device_, const struct port_msg_resolved *msg)
{
    struct device *device = device_;
    struct qp *qp = id_table_lookup(&device->qps, msg->qpn);
    struct wr_address to = { .qpn = msg->peer_qpn,
                             .sgid_index = msg->gid_index };

    if (!qp || !qp->ud || gid_is_multicast(msg->peer_gid)) {
        return;
    }
    if (!msg->channel) {
        device_log(device, "qp %#x to qp %#x: %.*s", (unsigned) msg->qpn,
                   (unsigned) msg->peer_qpn, (int) sizeof msg->reason,
                   msg->reason);
        if (port_reason_is_limit(msg->reason) || !device->attr.up) {
            refusal_report_path(device, msg->reason);
        }
    }
    memcpy(to.dgid, msg->peer_gid, sizeof to.dgid);
    spin_lock(&qp->ud->home.lock);
    for (struct ud_dest *dest = *bucket_of(qp->ud, to.dgid, to.qpn); dest;
         dest = dest->next) {
        if (is_at(&dest->to, &to)) {
            set_route(qp->ud, dest, msg);
        }
    }
    ud_run(qp, NULL);
    spin_unlock(&qp->ud->home.lock);
}

/* Is 'route' one of the 'n' at 'routes'? */
static bool
has_route(const struct ud_route *routes, size_t n,
          const struct ud_route *route)
{
    for (size_t i = 0; i < n; i++) {
        if (routes[i].lane == route->lane
            && routes[i].epoch == route->epoch) {
            return true;
        }
    }
    return false;
}

/* Gives the group 'dest' of 'ud' the 'n' ways at 'new', which become its.
 * Those that the request under way was sent on come first. */
static void
set_routes(struct ud *ud, struct ud_dest *dest, struct ud_route *new,
           uint32_t n)
{
    const struct swqe *wqe = ud->n_sent ? sq_entry(ud->qp, ud->qp->sq.sent)
                                        : NULL;
    uint32_t n_sent = 0;

    if (wqe && ud_address_equals(&wqe->to, &dest->to)) {
        for (uint32_t i = 0; i < n; i++) {
            if (has_route(dest->routes, ud->n_sent, &new[i])) {
                struct ud_route first = new[i];
                new[i] = new[n_sent];
                new[n_sent++] = first;
            }
        }
        ud->n_sent = n_sent;
    }
    free(dest->routes);
    dest->routes = new;
    dest->n_routes = n;
    dest->state = UD_DEST_READY;
    if (!dest->told) {
        add_work(ud, &ud->untold, &dest->untold_node);
    }
}

/* Stores the ways to the members that 'msg' tells in 'routes'.  Returns how
 * many. */
static uint32_t
find_routes(struct device *device, const struct port_msg_members *msg,
            struct ud_route routes[PORT_MAX_MEMBERS])
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < msg->n_channels && i < PORT_MAX_MEMBERS; i++) {
        const struct channel *channel = channel_find(device,
                                                     msg->channels[i]);
        struct lane *lane = channel ? channel->lanes[0] : NULL;
        if (lane) {
            spin_lock(&lane->lock);
            routes[n++] = (struct ud_route) { lane, lane->epoch };
            spin_unlock(&lane->lock);
        }
    }
    return n;
}

/* Sets the ways to the group 'mgid' for all destinations of 'ud' that are
 * it. */
static void
set_members(struct ud *ud, const uint8_t mgid[16],
            const struct ud_route *routes, uint32_t n)
{
    spin_lock(&ud->home.lock);
    LIST_FOR_EACH (struct ud_dest, dest, group_node, &ud->groups) {
        if (!memcmp(dest->to.dgid, mgid, sizeof dest->to.dgid)) {
            struct ud_route *copy = malloc(n * sizeof *copy + 1);
            if (copy) {
                memcpy(copy, routes, n * sizeof *copy);
                set_routes(ud, dest, copy, n);
            }
        }
    }
    ud_run(ud->qp, NULL);
    spin_unlock(&ud->home.lock);
}

/* MEMBERS: where the members of a group are. */
void
ud_handle_members(void *device_, const struct port_msg_members *msg)
{
    struct device *device = device_;
    struct ud_route routes[PORT_MAX_MEMBERS];
    uint32_t n = find_routes(device, msg, routes);

    for (struct list *node = device->ud->uds.next; node != &device->ud->uds;
         node = node->next) {
        set_members(LIST_ELEMENT(node, struct ud, device_node), msg->mgid,
                    routes, n);
    }
}

/* The endpoint at the other end of 'lane', which is held, has no QP numbered
 * 'qpn'.  What leads there is looked at by ud_forget_no_qps(). */
void
ud_no_qp(struct lane *lane, uint32_t qpn)
{
    for (uint32_t i = 0; i < lane->n_no_qps; i++) {
        if (lane->no_qps[i] == qpn) {
            return;
        }
    }
    if (atomic_load(&lane->device->ud->n_uds)
        && lane->n_no_qps < sizeof lane->no_qps / sizeof lane->no_qps[0]) {
        lane->no_qps[lane->n_no_qps++] = qpn;
        atomic_store(&lane->device->ud->has_no_qps, true);
        device_kick(lane->device);
    }
}

/* The device's mutex is held. */
static void
forget_qpn(struct ud *ud, const struct lane *lane, uint32_t qpn,
           uint64_t retry_ns)
{
    const struct device_attr *own = &ud->qp->device->attr;
    const struct channel *channel = lane->owner;
    uint32_t n_gids = !channel ? 0
                      : channel->loop ? own->n_gids : channel->n_peer_gids;

    spin_lock(&ud->home.lock);
    for (uint32_t i = 0; i < n_gids; i++) {
        const uint8_t *gid = channel->loop ? own->gids[i].raw
                                           : channel->peer_gids[i];

        for (struct ud_dest *dest = *bucket_of(ud, gid, qpn); dest;
             dest = dest->next) {
            if (dest->state == UD_DEST_READY && dest->to.qpn == qpn
                && dest->route.lane == lane) {
                dest->state = UD_DEST_NONE;
                dest->retry_ns = retry_ns;
            }
        }
    }
    spin_unlock(&ud->home.lock);
}

/* Forgets the destinations of all QPs that ud_no_qp() was told of.  The
 * device's mutex is held. */
void
ud_dest_forget_no_qps(struct device *device)
{
    for (size_t i = 1; i < device->n_lanes; i++) {
        struct lane *lane = device->lanes[i];
        uint32_t qpns[sizeof lane->no_qps / sizeof lane->no_qps[0]];

        spin_lock(&lane->lock);
        uint32_t n = lane->n_no_qps;
        memcpy(qpns, lane->no_qps, sizeof qpns);
        lane->n_no_qps = 0;
        spin_unlock(&lane->lock);
        uint64_t retry_ns = n ? clock_now_ns() + UD_RETRY_NS : 0;
        for (uint32_t j = 0; j < n; j++) {
            LIST_FOR_EACH (struct ud, ud, device_node, &device->ud->uds) {
                forget_qpn(ud, lane, qpns[j], retry_ns);
            }
        }
    }
}

/* Native endpoints as destinations of a UD QP.
 *
 * The agent says that an address is one, and by which GID of the uplink's
 * device it is reached.  Then the device's address handle is made, by the
 * background thread, since the kernel may have to ask the network; requests
 * wait for it.  A program that makes a new handle of its own for an address
 * wants to know where that is now: so the device's is made anew, too. */

/* How long a destination that the kernel does not find is not looked for. */
#define RETRY_NS (1000 * UINT64_C(1000000))

/* How long an address handle is good at least. */
#define FRESH_NS (1000 * UINT64_C(1000000))

/* QPs 0 and 1 are a device's management QPs. */
#define FIRST_ORDINARY_QPN 2

/* Returns 0 if 'qp' may send 'wqe' to a native endpoint.  Otherwise reports
 * why not, and returns EPERM.
 *
 * All ports and the host share the uplink's device, so that a management
 * datagram could speak for any of them.  A controlled Q_Key is reserved for
 * privileged senders (IBTA 10.2.5). */
int
ud_native_check(const struct qp *qp, const struct swqe *wqe)
{
    if (PV_UNLIKELY(wqe->to.qpn < FIRST_ORDINARY_QPN)) {
        refusal_report(qp->device, REFUSAL_PATHS,
                       "datagram to a native endpoint: QPs 0 and 1 are "
                       "reserved for the host; connect by rdma_cm");
        return EPERM;
    }
    if (PV_UNLIKELY(ud_qkey_of(qp, wqe) & UD_QKEY_PRIVILEGED)) {
        refusal_report(qp->device, REFUSAL_PATHS,
                       "datagram to a native endpoint: its Q_Key is a "
                       "controlled one; use one below 0x80000000");
        return EPERM;
    }
    return 0;
}

/* Sends 'wqe' of 'qp', whose home is held, to 'dest', which is native and
 * READY.  Returns as send_by(); 'held' is the lane that the caller holds, or
 * NULL.  The analysis cannot follow a lock that depends on 'held'. */
int
ud_native_send(struct qp *qp, const struct swqe *wqe, struct ud_dest *dest,
               struct lane *held) PV_NO_ANALYSIS
{
    struct lane *lane = dest->route.lane;

    if (PV_UNLIKELY(wqe->to.serial != dest->serial)) {
        dest->serial = wqe->to.serial;
        if (dest->ah && clock_now_ns() - dest->ah_ns > FRESH_NS) {
            /* The old one serves until then. */
            add_work(qp->ud, &qp->ud->wanting, &dest->wanting_node);
        }
    }
    if (PV_UNLIKELY(!dest->ah)
        || (held && held != lane && !spin_trylock(&lane->lock))) {
        ud_wake(qp->ud);        /* It will run us again. */
        return EAGAIN;
    } else if (!held) {
        spin_lock(&lane->lock);
    }
    int error = ENOTCONN;
    if (lane->offload && lane->epoch == dest->route.epoch) {
        struct transport_iov iov[CURSOR_MAX_IOV];
        struct mr_holds holds;
        size_t n = 0;

        mr_holds_init(&holds);
        bool bad = wqe->length && ud_gather(qp, wqe, iov, &n, &holds);
        error = lane->offload->send_datagram(qp, lane, wqe,
                                             ud_qkey_of(qp, wqe), dest->ah,
                                             bad ? NULL : iov, n);
        mr_holds_release(&holds);
    }
    if (held != lane) {
        spin_unlock(&lane->lock);
    }
    return error;
}

/* Finds a destination of 'ud' that needs an address handle: stores it in '*to'
 * and '*gid_index'.  Returns false if there is none. */
static bool
find_wanting(struct ud *ud, struct wr_address *to, uint8_t *gid_index)
{
    spin_lock(&ud->home.lock);
    const struct ud_dest *dest
        = list_pop(&ud->wanting, offsetof(struct ud_dest, wanting_node));
    if (dest) {
        *to = dest->to;
        *gid_index = dest->gid_index;
    }
    spin_unlock(&ud->home.lock);
    return dest;
}

/* 'ah' is what 'to' is on the device; NULL: there is none, for 'error'. */
static void
set_ah(struct ud *ud, const struct wr_address *to, struct offload_ah *ah,
       int error)
{
    spin_lock(&ud->home.lock);
    struct ud_dest *dest = ud_dest_lookup(ud, to);
    bool wanted = dest && dest->is_native && dest->state == UD_DEST_READY;
    if (wanted && ah) {
        struct offload_ah *old = dest->ah;
        dest->ah = ah;
        dest->ah_ns = clock_now_ns();
        ah = old;
    } else if (wanted && !dest->ah) {
        dest->state = UD_DEST_NONE;
        dest->error = error == ENXIO ? ENXIO : 0;
        dest->retry_ns = clock_now_ns() + RETRY_NS;
    }
    spin_unlock(&ud->home.lock);
    ENGINES_CALL(ud->qp->device, objects.ah_release, ah);
}

/* Makes the address handles that destinations of 'ud' need.  The device's
 * mutex is held, and nothing else. */
void
ud_native_run(struct ud *ud)
{
    struct wr_address to;
    uint8_t gid_index;

    while (find_wanting(ud, &to, &gid_index)) {
        struct offload_ah *ah = NULL;
        int error = 0;

        ENGINES_TRY(error, ud->qp->device, objects.ah_create, ud->qp, &to,
                    gid_index, &ah);
        if (error) {
            device_log(ud->qp->device, "qp %#x to native qp %#x: %s",
                       (unsigned) ud->qp->qpn, (unsigned) to.qpn,
                       error == ENXIO ? "made before the port had the uplink"
                                      : strerror(error));
        }
        set_ah(ud, &to, ah, error);
    }
}
