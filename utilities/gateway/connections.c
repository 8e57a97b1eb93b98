/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/connections.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <unistd.h>

#include "gateway/accounts.h"
#include "gateway/dial.h"
#include "gateway/link.h"
#include "gateway/probe.h"
#include "gateway/watchdog.h"

#define MAX_FETCHES 16          /* READs from the guest at once. */

/* Pools do not grow into this part of max-pinned, which is for new queues. */
#define SPARE_DIVISOR 4

/* A guest that leaves a command which the array has had for so long has given
 * the array up. */
#define SILENT_S 2

#define MEMLOCK_REMEDY \
    "; raise the agent's limit of locked memory (LimitMEMLOCK=)"

static_assert(POOL_SEGMENT_SIZE == GATEWAY_POOL_BYTES, "the agent's count");

struct connection {
    struct link link;           /* In use if it has the guest's id. */
    struct nvme_request request;
    uint8_t max_fetches;        /* READs that the guest answers at once. */
    uint8_t traffic_class;      /* The guest's. */
    bool is_answered;           /* The guest has its reply or rejection. */
    bool awaits_room;           /* To open its link. */
    bool awaits_host;           /* As in struct queue_facts. */
    bool is_over;               /* For end_those_over(). */
    bool had_io;                /* An admin queue has had an I/O queue. */
    enum path_cause cause;      /* Of its end, once that is known. */
    struct gateway_link shown;
    struct gateway_work counted;        /* What its array's account has. */
};

static struct connection connections[GATEWAY_MAX_LINKS];
static size_t n_initialized;    /* Of 'connections'. */
static struct rdma_event_channel *channel;
static int wake_fd, watch_fd;
static const struct gateway_config *config;
static struct gateway_status status;
static uint64_t links_bytes;    /* The sum of the links' sizes. */

#define FOR_EACH_CONNECTION(C)                                              \
    for (struct connection *(C) = connections;                              \
         (C) < &connections[n_initialized]; (C)++)                          \
        if ((C)->link.guest.id)

/* Records a failure for the agent.  'request' may be NULL. */
static void __attribute__((format(printf, 2, 3)))
note_failure(const struct nvme_request *request, const char *format, ...)
{
    va_list args;
    int n = 0;

    if (request) {
        union dial_address a = dial_make_address(request->array, 0);
        char text[INET6_ADDRSTRLEN];

        inet_ntop(a.any.sa_family,
                  a.any.sa_family == AF_INET ? (void *) &a.v4.sin_addr
                                             : (void *) &a.v6.sin6_addr,
                  text, sizeof text);
        n = sprintf(status.failure, "%s port %u: ", text, request->port);
    }
    va_start(args, format);
    vsnprintf(status.failure + n, sizeof status.failure - n, format, args);
    va_end(args);
    status.n_failures++;
}

static void
reject(struct rdma_cm_id *id, enum nvme_rejection why)
{
    const uint8_t data[4] = { [2] = why };

    rdma_reject(id, data, sizeof data);
}

static bool
may_be_admin(const struct connection *c, const struct connection *io)
{
    return !c->request.queue && c->shown.subsystem == io->shown.subsystem
           && gateway_link_is_beside(&c->shown, &io->shown);
}

/* Returns the admin queue of the I/O queue 'io', or NULL. */
static struct connection *
find_admin(const struct connection *io)
{
    FOR_EACH_CONNECTION (c) {
        if (may_be_admin(c, io)) {
            return c;
        }
    }
    return NULL;
}

/* Returns the most data that the controller of 'io' takes in a capsule.  A
 * guest may have several of one subsystem at one address; the least counts. */
static uint32_t
find_max_inline(const struct connection *io)
{
    uint32_t size = NVME_MAX_INLINE;

    FOR_EACH_CONNECTION (c) {
        if (may_be_admin(c, io)) {
            const struct queue_facts facts = link_get_facts(&c->link);

            size = MIN(size, facts.max_inline);
        }
    }
    return size;
}

static void
count_work(struct connection *c)
{
    struct gateway_work before = c->counted;

    if (c->request.queue) {
        link_get_work(&c->link, &c->counted);
        accounts_add(&status, c->request.array, &c->counted, &before);
    }
}

static enum path_cause
find_cause(struct connection *c)
{
    const struct queue_facts facts = link_get_facts(&c->link);

    if (facts.refusal || c->cause) {
        return facts.refusal ? facts.refusal : c->cause;
    }
    if (link_has_failed(&c->link) && path_cause_is_fault(c->link.cause)) {
        return c->link.cause;
    }
    return c->shown.oldest_s >= SILENT_S || !facts.is_heard ? PATH_CAUSE_SILENT
           : c->request.queue || c->had_io ? PATH_CAUSE_DISCONNECTED
           : PATH_CAUSE_NOT_OFFERED;
}

/* A controller's other queues follow its first fault, and follow its admin
 * queue.  Whoever ends them then, they have that cause. */
static void
note_end(struct connection *ended)
{
    enum path_cause cause = find_cause(ended);

    accounts_note_end(ended->request.array, cause);
    if (!ended->shown.is_live
        || (ended->request.queue && !path_cause_is_fault(cause))) {
        return;
    }
    FOR_EACH_CONNECTION (c) {
        if (!c->cause && c->shown.is_live
            && c->shown.subsystem == ended->shown.subsystem
            && gateway_link_is_beside(&c->shown, &ended->shown)) {
            c->cause = cause;
        }
    }
}

/* Gives 'c' the 'cause' unless it has one.  Returns false, for the steps. */
static bool
blame(struct connection *c, enum path_cause cause)
{
    c->cause = c->cause ? c->cause : cause;
    return false;
}

static void
end(struct connection *c)
{
    struct connection *admin = c->request.queue ? find_admin(c) : NULL;

    note_end(c);
    if (admin) {                /* The guest may be ending the whole path. */
        admin->shown.changed_ms = clock_now_ms();
    }
    if (link_has_failed(&c->link) && c->link.failure[0]) {
        note_failure(&c->request, "%s", c->link.failure);
    }
    if (!c->is_answered) {
        reject(c->link.guest.id, NVME_NO_RESOURCES);
    }
    count_work(c);
    c->counted = (struct gateway_work) { .array_ns = 0 };
    links_bytes -= c->link.size;
    link_close(&c->link);
    if (c->link.array.id) {
        rdma_destroy_id(c->link.array.id);
    }
    rdma_destroy_id(c->link.guest.id);
    c->link.guest.id = c->link.array.id = NULL;
}

/* At the end of a path's first queue the guest repeats the commands of all on
 * another path.  So it hears of none before the array has lost them all. */
static void
end_those_over(void)
{
    FOR_EACH_CONNECTION (c) {
        if (c->is_over) {
            link_leave_array(&c->link);
        }
    }
    FOR_EACH_CONNECTION (c) {
        if (c->is_over) {
            end(c);
        }
    }
}

/* Returns the first route to 'array', from 'source' unless that is NULL. */
static const struct gateway_route *
find_route(const uint8_t array[16], const uint8_t *source)
{
    for (uint32_t i = 0; i < config->n_routes; i++) {
        const struct gateway_route *route = &config->routes[i];

        if (!memcmp(route->array, array, sizeof route->array)
            && (!source
                || !memcmp(route->source, source, sizeof route->source))) {
            return route;
        }
    }
    return NULL;
}

static struct connection *
find_unused(void)
{
    for (size_t i = 0; i < GATEWAY_MAX_LINKS; i++) {
        if (i == n_initialized) {
            link_init(&connections[n_initialized++].link, wake_fd, watch_fd);
            watchdog_add(&connections[i].link);
        }
        if (!connections[i].link.guest.id) {
            return &connections[i];
        }
    }
    return NULL;
}

/* The steps of a connection.  Each returns false if the connection ends. */

static bool
check_call(struct connection *c, int result, const char *call)
{
    if (result) {
        note_failure(&c->request, "%s: %s", call, strerror(errno));
    }
    return !result || blame(c, PATH_CAUSE_GATEWAY);
}

static bool
resolve_address(struct connection *c)
{
    struct rdma_cm_id **idp = &c->link.array.id;

    if (rdma_create_id(channel, idp, c, RDMA_PS_TCP)
        || dial_begin(*idp, &c->shown.route, c->request.port,
                      c->traffic_class)) {
        note_failure(&c->request, DIAL_BEGIN_FAILURE, strerror(errno));
        return blame(c, PATH_CAUSE_GATEWAY);
    }
    return true;
}

static void
handle_request(const struct rdma_cm_event *event)
{
    const struct rdma_conn_param *guest = &event->param.conn;
    struct nvme_request request;
    enum nvme_rejection rejection = nvme_decode_request(
        guest->private_data, guest->private_data_len, &request);
    const struct gateway_route *route = find_route(request.array, NULL);
    struct connection *c = find_unused();

    if (!rejection && route && route->is_ending) {
        reject(event->id, NVME_NO_RESOURCES);   /* The guest tries again. */
        rdma_destroy_id(event->id);
        return;
    }
    if (rejection || !route || !c) {
        note_failure(&request, "%s",
                     rejection == NVME_INVALID_QUEUE_SIZE
                     ? "a queue has more than 4096 entries; connect with a "
                       "smaller --queue-size"
                     : rejection ? "the request is not NVMe's; give other "
                                   "services an address without protocol=nvme"
                     : !route ? "the VM may not reach it; see pvrdma/trace"
                     : "the VM has 1024 queues; connect with fewer");
        if (route) {
            accounts_note_end(request.array, PATH_CAUSE_GATEWAY);
        }
        reject(event->id, rejection ? rejection : NVME_NO_RESOURCES);
        rdma_destroy_id(event->id);
        return;
    }
    event->id->context = c;
    c->link.guest.id = event->id;
    c->request = request;
    c->max_fetches = MIN(guest->initiator_depth, MAX_FETCHES);
    c->traffic_class = event->id->route.num_paths
                       ? event->id->route.path_rec->traffic_class : 0;
    c->is_answered = c->awaits_room = c->awaits_host = c->is_over = false;
    c->had_io = false;
    c->cause = PATH_CAUSE_UNKNOWN;
    c->shown = (struct gateway_link) {
        .route = *route, .port = request.port, .queue = request.queue,
        .n_bytes = link_get_size(&request),
    };
    if (!resolve_address(c)) {
        end(c);
    }
}

static bool
has_room(const struct connection *c)
{
    bool has_portal = portal_find(&c->request, c->link.array.id->verbs);

    return links_bytes + portals_count_bytes() + c->shown.n_bytes
           + (has_portal ? 0 : POOL_SEGMENT_SIZE) <= config->max_pinned;
}

static bool
open_link(struct connection *c)
{
    int error = link_open(&c->link, &c->request);
    links_bytes += c->link.size;
    if (error) {
        note_failure(&c->request, "cannot make a queue: %s%s", strerror(error),
                     error == ENOMEM ? MEMLOCK_REMEDY : "");
    }
    return !error || blame(c, PATH_CAUSE_GATEWAY);
}

/* A queue that fits into 'room' waits for the agent to raise this gateway's
 * share, or for the pools to shrink. */
static bool
connect_array(struct connection *c)
{
    c->awaits_room = !has_room(c);
    if (c->awaits_room
        && gateway_status_need(connections_get_status()) > config->room) {
        note_failure(&c->request, "queue %u exceeds the port's max-pinned; "
                     "raise that, or connect with fewer queues",
                     c->request.queue);
        return blame(c, PATH_CAUSE_GATEWAY);
    }
    return c->awaits_room
           || (open_link(c)
               && check_call(c,
                             dial_connect(c->link.array.id, c->request.data),
                             "rdma_connect"));
}

static bool
accept_guest(struct connection *c, const struct rdma_conn_param *array)
{
    struct rdma_conn_param param = {
        .private_data = array->private_data,
        .private_data_len = MIN(array->private_data_len, NVME_PRIVATE_SIZE),
        .initiator_depth = c->max_fetches, .flow_control = 1,
        .rnr_retry_count = DIAL_MAX_RETRIES,
    };

    c->shown.qpn = c->link.guest.id->qp->qp_num;
    c->shown.hca_qpn = c->link.array.id->qp->qp_num;
    c->shown.array_qpn = array->qp_num;
    c->is_answered = check_call(c, rdma_accept(c->link.guest.id, &param),
                                "rdma_accept");
    return c->is_answered;
}

static bool
pass_rejection(struct connection *c, const struct rdma_cm_event *event)
{
    const struct rdma_conn_param *array = &event->param.conn;
    char text[DIAL_TEXT_SIZE];

    note_failure(&c->request, "%s", dial_explain(event, text));
    rdma_reject(c->link.guest.id, array->private_data,
                MIN(array->private_data_len, NVME_PRIVATE_SIZE));
    c->is_answered = true;
    return blame(c, PATH_CAUSE_REJECTED);
}

static bool
handle_array_event(struct connection *c, const struct rdma_cm_event *event)
{
    char text[DIAL_TEXT_SIZE];

    switch ((int) event->event) {
    case RDMA_CM_EVENT_ADDR_RESOLVED:
        return check_call(c, rdma_resolve_route(event->id, DIAL_RESOLVE_MS),
                          "rdma_resolve_route");
    case RDMA_CM_EVENT_ROUTE_RESOLVED:
        return connect_array(c);
    case RDMA_CM_EVENT_ESTABLISHED:
        return accept_guest(c, &event->param.conn);
    case RDMA_CM_EVENT_REJECTED:
        return pass_rejection(c, event);
    case RDMA_CM_EVENT_DISCONNECTED:
        return link_has_failed(&c->link) ? false : blame(c, PATH_CAUSE_ENDED);
    default:
        note_failure(&c->request, "%s", dial_explain(event, text));
        return blame(c, PATH_CAUSE_SILENT);
    }
}

/* Handles one event.  It is copied and acknowledged first, because
 * rdma_destroy_id() waits for that. */
static void
handle_event(void)
{
    uint8_t private_data[UINT8_MAX];
    struct rdma_cm_event *original = NULL;

    if (!channel || rdma_get_cm_event(channel, &original)) {
        return;
    }

    struct rdma_cm_event event = *original;
    struct rdma_conn_param *param = &event.param.conn;
    if (param->private_data_len) {
        param->private_data = memcpy(private_data, param->private_data,
                                     param->private_data_len);
    }
    rdma_ack_cm_event(original);

    struct connection *c = event.id->context;
    if (event.event == RDMA_CM_EVENT_DEVICE_REMOVAL) {
        _exit(0);               /* The port or an adapter is gone. */
    } else if (event.event == RDMA_CM_EVENT_CONNECT_REQUEST) {
        handle_request(&event);
    } else if (probe_owns(event.id)) {
        probe_handle_event(&event, &status.progress);
    } else if (c && (event.id == c->link.array.id
                     ? !handle_array_event(c, &event)
                     : event.event != RDMA_CM_EVENT_ESTABLISHED)) {
        end(c);
    }
}

static int
run_portals(void)
{
    static int last_error;
    uint64_t most = config->max_pinned - config->max_pinned / SPARE_DIVISOR;
    int timeout_ms = -1;

    FOR_EACH_CONNECTION (c) {
        most -= MIN(most, c->shown.n_bytes);
    }

    int error = portals_run(most, &timeout_ms);
    if (error && error != last_error) {
        note_failure(NULL, "commands wait for buffers: %s%s", strerror(error),
                     error == ENOMEM ? MEMLOCK_REMEDY : "");
    }
    last_error = error ? error : timeout_ms < 0 ? 0 : last_error;
    return timeout_ms;
}

/* Takes in what the links' threads have found. */
static void
read_news(void)
{
    struct queue_facts facts;

    FOR_EACH_CONNECTION (c) {
        c->is_over = c->is_over || link_has_failed(&c->link);
        if (!link_take_facts(&c->link, &facts)) {
            continue;
        }
        if (c->shown.is_live != facts.is_live || c->shown.ana != facts.ana) {
            c->shown.changed_ms = clock_now_ms();
        }
        c->awaits_host = facts.awaits_host;
        c->shown.is_live = facts.is_live;
        c->shown.ana = facts.ana;
        if (c->shown.subsystem != facts.subsystem) {
            c->shown.subsystem = facts.subsystem;

            struct connection *admin = c->request.queue ? find_admin(c) : NULL;
            if (admin) {
                admin->had_io = true;
                link_allow_inline(&c->link, find_max_inline(c));
            } else if (c->request.queue) {
                /* A handover could take a part of a path for the whole. */
                note_failure(&c->request, "queue %u has its admin queue on "
                             "another gateway, or none; the guest must "
                             "connect the path again", c->request.queue);
                c->is_over = true;
            }
        }
    }
}

/* Acts on the agent's answer for a host NQN, and asks for the next one. */
static void
run_hosts(void)
{
    const char *next = NULL;

    FOR_EACH_CONNECTION (c) {
        const char *nqn = c->awaits_host ? link_get_host(&c->link) : NULL;

        if (!nqn || c->is_over) {
            continue;
        }
        if (strncmp(nqn, config->nqn, sizeof config->nqn) != 0) {
            next = !next || !strcmp(nqn, status.nqn) ? nqn : next;
            continue;
        }
        if (config->refusal[0]) {
            note_failure(&c->request, "%.*s", (int) sizeof config->refusal,
                         config->refusal);
        }
        c->awaits_host = false;
        link_judge_host(&c->link, !config->refusal[0]);
    }
    if (next) {
        memcpy(status.nqn, next, sizeof status.nqn);
    } else {
        /* The agent would give it to a later port of the same name. */
        memset(status.nqn, 0, sizeof status.nqn);
    }
}

/* Marks the links to the array of 'route' as over, unless a write is open. */
static void
finish_handover(const struct gateway_route *route)
{
    for (int is_quiet = 0; is_quiet < 2; is_quiet++) {
        FOR_EACH_CONNECTION (c) {
            if (memcmp(c->request.array, route->array, sizeof route->array)
                != 0) {
                continue;
            }
            if (!is_quiet && link_has_open_write(&c->link)) {
                return;
            }
            c->is_over = c->is_over || is_quiet;
        }
    }
}

/* Returns the milliseconds until the next call is due, or -1. */
int
connections_run(void)
{
    eventfd_t n_wakes = 0;

    if (!eventfd_read(wake_fd, &n_wakes)) {
        read_news();
    }
    run_hosts();
    for (uint32_t i = 0; config && i < config->n_routes; i++) {
        if (config->routes[i].is_ending) {
            finish_handover(&config->routes[i]);
        }
    }
    end_those_over();
    handle_event();
    if (!config) {
        return -1;
    }
    links_set_rate(config->max_rate, status.n_links);

    int timeout_ms = run_portals();
    FOR_EACH_CONNECTION (c) {
        if (c->awaits_room && !connect_array(c)) {
            end(c);
        }
    }
    return timeout_ms;
}

/* Is connections_time_commands() due each second?  If not, the first
 * descriptor will tell. */
bool
connections_are_timed(void)
{
    FOR_EACH_CONNECTION (c) {
        if (c->request.queue && c->link.is_timed) {
            return true;
        }
    }
    return false;
}

/* Returns true if the status has changed.  An admin queue is left out, since
 * an array holds its requests for events. */
bool
connections_time_commands(void)
{
    int64_t now_ms = clock_now_ms();
    bool has_changed = false;

    if (now_ms - status.counted_ms >= ACCOUNTS_PERIOD_MS) {
        FOR_EACH_CONNECTION (c) {
            count_work(c);
        }
        has_changed = accounts_close_period(&status, now_ms);
    }
    FOR_EACH_CONNECTION (c) {
        uint32_t s = c->request.queue
                     ? link_get_oldest_ns(&c->link) / CLOCK_NS_PER_S : 0;

        has_changed = has_changed || s != c->shown.oldest_s;
        c->shown.oldest_s = s;
    }
    return has_changed;
}

static void
start_listening(void)
{
    union dial_address own = dial_make_address(config->gid, GATEWAY_PORT);
    static struct rdma_cm_id *listener;

    status.listens = !rdma_create_id(channel, &listener, NULL, RDMA_PS_TCP)
                     && !rdma_bind_addr(listener, &own.any)
                     && !rdma_listen(listener, GATEWAY_MAX_LINKS);
    if (!status.listens) {
        note_failure(NULL, "cannot listen on its port: %s", strerror(errno));
    }
}

/* '*config_' must stay as it is until the next call. */
void
connections_configure(const struct gateway_config *config_)
{
    bool is_first = !config;

    config = config_;
    if (is_first && channel) {
        start_listening();
    }
    if (channel && config->probe.serial != status.progress.serial) {
        probe_start(channel, &config->probe,
                    find_route(config->probe.array, NULL), &status.progress);
    }
    FOR_EACH_CONNECTION (c) {
        const struct gateway_route *route = find_route(c->request.array,
                                                       c->shown.route.source);

        if (route && c->is_answered) {
            link_set_quiescing(&c->link, route->is_ending);
        } else if (!route || route->is_ending) {
            blame(c, PATH_CAUSE_WITHDRAWN);
            c->is_over = true;
        }
    }
    end_those_over();
}

/* Stores the descriptors to poll, or -1.  The status tells of a failure. */
void
connections_init(int fds[CONNECTIONS_N_FDS])
{
    wake_fd = eventfd(0, EFD_NONBLOCK);
    watch_fd = wake_fd < 0 ? -1 : watchdog_start();
    channel = watch_fd < 0 ? NULL : rdma_create_event_channel();
    if (!channel || fcntl(channel->fd, F_SETFL, O_NONBLOCK)) {
        note_failure(NULL, "cannot open rdma_cm: %s", strerror(errno));
        channel = NULL;
    }
    fds[0] = wake_fd;
    fds[1] = channel ? channel->fd : -1;
}

const struct gateway_status *
connections_get_status(void)
{
    status.version = GATEWAY_MSG_VERSION;
    status.pinned = links_bytes + portals_count_bytes();
    status.n_links = 0;
    FOR_EACH_CONNECTION (c) {
        status.links[status.n_links++] = c->shown;
    }
    return &status;
}
