/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/top.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/connect/connect.h"
#include "agent/port/counters-page.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/report/report.h"
#include "agent/report/top-arrays.h"
#include "base/clock.h"
#include "common/appctl.h"
#include "common/escape.h"
#include "common/ovs-compat.h"
#include "common/value.h"
#include "hash.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "timeval.h"
#include "unixctl.h"
#include "util.h"

#define INTERVAL_MS 1000
#define MIN_INTERVAL_MS 100
#define MAX_INTERVAL_MS 4000    /* ovs-vswitchd waits 5 s for an answer. */

/* The peer, and the path, of datagrams: a QP's counters do not tell. */
#define ANY_PEER "*"
#define ANY_PATH "datagrams"

#define DOWN_PATH "down"        /* In the row of a port that is down. */
#define LIMIT_PATH "limit"      /* In the row of a port's rate limit. */

/* Somebody who waits for the second reading. */
struct top {
    struct ovs_list node;       /* In 'tops'. */
    struct unixctl_conn *conn;
    char *only;                 /* Name of a port, or NULL. */
    bool as_json;
    long long int started;      /* time_msec()... */
    long long int deadline;
    struct hmap readings;       /* Contains "struct reading"s. */
    struct shash waited_ns;     /* A uint64_t for each port, by name. */
    struct shash cpu_waits;     /* Of top_arrays_begin(). */
};

/* A QP's counters, first time. */
struct reading {
    struct hmap_node node;      /* In top's 'readings'. */
    uint32_t session, qpn;
    struct traffic traffic;
};

/* A row of the answer. */
struct pair {
    char *ports[2];             /* By name. */
    const char *path;           /* A constant. */
    uint64_t n_qps;             /* Connections, and UD QPs. */
    uint64_t bytes[2];          /* In the interval; [0] from ports[0]... */
    uint64_t messages[2];       /* ...to ports[1], [1] the other way. */
    uint64_t received[2];       /* The same bytes, as their receivers count. */
};

static struct ovs_list tops = OVS_LIST_INITIALIZER(&tops);

/* Readings. */

static uint32_t
hash_qp(const struct session *s, uint32_t qpn)
{
    return hash_2words(s->id, qpn);
}

static const struct reading *
find_reading(const struct top *top, const struct session *s, uint32_t qpn)
{
    const struct reading *r;

    HMAP_FOR_EACH_WITH_HASH (r, node, hash_qp(s, qpn), &top->readings) {
        if (r->session == s->id && r->qpn == qpn) {
            return r;
        }
    }
    return NULL;
}

static void
add_reading(void *top_, const struct session *s, uint32_t qpn,
            const struct counters_qp *qp OVS_UNUSED,
            const struct traffic *traffic)
{
    struct reading *r = xmalloc(sizeof *r);
    struct top *top = top_;

    r->session = s->id;
    r->qpn = qpn;
    r->traffic = *traffic;
    hmap_insert(&top->readings, &r->node, hash_qp(s, qpn));
}

/* Calls 'cb' for each live QP of each session. */
static void
for_each_qp(void (*cb)(void *aux, const struct session *, uint32_t qpn,
                       const struct counters_qp *, const struct traffic *),
            void *aux)
{
    const struct port *port;

    REGISTRY_FOR_EACH_PORT (port) {
        for (size_t i = 0; i < port->qps.n; i++) {
            const struct lease *lease = &port->qps.leases[i];
            const struct session *s = lease->owner;

            for (uint32_t j = 0; s->counters && j < lease->count; j++) {
                struct counters_qp qp;
                struct traffic traffic;

                if (counters_page_get_qp(s, lease, lease->first + j, &qp,
                                         &traffic)) {
                    cb(aux, s, lease->first + j, &qp, &traffic);
                }
            }
        }
    }
}

/* Pairs. */

struct pairs {
    const struct top *top;
    struct shash rows;          /* Contains "struct pair"s. */
};

/* Returns the row of 'a' and 'b', made if need be.  Stores in '*way' which of
 * its ways is from 'a' to 'b'. */
static struct pair *
get_pair(struct pairs *pairs, const char *a, const char *b, const char *path,
         int *way)
{
    *way = strcmp(a, b) > 0 && strcmp(b, ANY_PEER);

    const char *first = *way ? b : a;
    const char *second = *way ? a : b;
    char *key = xasprintf("%s %s %s", first, second, path);
    struct pair *pair = shash_find_data(&pairs->rows, key);

    if (!pair) {
        pair = xzalloc(sizeof *pair);
        pair->ports[0] = xstrdup(first);
        pair->ports[1] = xstrdup(second);
        pair->path = path;
        shash_add(&pairs->rows, key, pair);
    }
    free(key);
    return pair;
}

static uint64_t
since(uint64_t now, uint64_t before)
{
    return now > before ? now - before : 0;
}

/* Adds what QP 'qpn' of 's' did since the first reading. */
static void
add_to_pair(void *pairs_, const struct session *s, uint32_t qpn,
            const struct counters_qp *qp, const struct traffic *now)
{
    static const struct traffic none;
    struct pairs *pairs = pairs_;
    const struct reading *r = find_reading(pairs->top, s, qpn);
    const struct traffic *before = r ? &r->traffic : &none;
    const struct wish *w = connect_lookup(s, qpn);
    bool bound = w && wish_is(w, BINDING_BOUND);
    char gid[INET6_ADDRSTRLEN];
    struct pair *pair;
    int way;

    if (bound) {
        inet_ntop(AF_INET6, w->peer_gid, gid, sizeof gid);
        pair = get_pair(pairs, s->port->name,
                        w->channel->native ? gid : wish_peer_port(w),
                        report_path_name(w->channel), &way);
    } else if (qp->type == PORT_QP_UD) {
        pair = get_pair(pairs, s->port->name, ANY_PEER, ANY_PATH, &way);
    } else {
        return;
    }

    /* A peer on this host has its own turn. */
    const struct wish *peer = bound ? w->peer : NULL;
    pair->n_qps += !peer || peer <= w;
    pair->bytes[way] += since(now->tx_bytes, before->tx_bytes);
    pair->received[!way] += since(now->rx_bytes, before->rx_bytes);
    pair->messages[way] += since(now->tx_messages, before->tx_messages);
    if (!peer || peer->session->port == s->port) {
        pair->messages[!way] += since(now->rx_messages, before->rx_messages);
    }
}

static bool
pair_is_of(const struct pair *pair, const char *port)
{
    return (!port || !strcmp(pair->ports[0], port)
            || !strcmp(pair->ports[1], port));
}

static int
compare_pairs(const void *a_, const void *b_)
{
    const struct pair *const *a = a_;
    const struct pair *const *b = b_;
    uint64_t bytes[2] = { (*a)->bytes[0] + (*a)->bytes[1],
                          (*b)->bytes[0] + (*b)->bytes[1] };
    uint64_t messages[2] = { (*a)->messages[0] + (*a)->messages[1],
                             (*b)->messages[0] + (*b)->messages[1] };

    if (bytes[0] != bytes[1]) {
        return bytes[0] > bytes[1] ? -1 : 1;
    } else if (messages[0] != messages[1]) {
        return messages[0] > messages[1] ? -1 : 1;
    }
    int order = strcmp((*a)->ports[0], (*b)->ports[0]);
    return order ? order : strcmp((*a)->ports[1], (*b)->ports[1]);
}

/* Output. */

static void
put_rate(struct json *json, const char *name, uint64_t n, long long int ms)
{
    json_object_put(json, name,
                    json_integer_create(MIN(n, UINT64_MAX / 1000) * 1000
                                        / ms));
}

static struct json *
pair_to_json(const struct pair *pair, long long int ms)
{
    struct json *json = json_object_create();

    json_object_put_string(json, "port", pair->ports[0]);
    json_object_put_string(json, "peer", pair->ports[1]);
    json_object_put_string(json, "path", pair->path);
    json_object_put(json, "qps", json_integer_create(pair->n_qps));
    put_rate(json, "tx_bytes_s", pair->bytes[0], ms);
    put_rate(json, "tx_messages_s", pair->messages[0], ms);
    put_rate(json, "rx_bytes_s", pair->bytes[1], ms);
    put_rate(json, "rx_messages_s", pair->messages[1], ms);
    return json;
}

static int64_t
get_int(const struct json *row, const char *name)
{
    return json_integer(shash_find_data(json_object(row), name));
}

static const char *
get_string(const struct json *row, const char *name)
{
    return json_string(shash_find_data(json_object(row), name));
}

static char *
format_text(const struct json *rows)
{
    struct ds ds = DS_EMPTY_INITIALIZER;

    ds_put_format(&ds, "%-15s %-15s %-13s %6s %14s %12s %14s %12s\n", "port",
                  "peer", "path", "qps", "-> bytes/s", "-> msgs/s",
                  "<- bytes/s", "<- msgs/s");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const struct json *row = json_array_at(rows, i);

        if (!strcmp(get_string(row, "path"), TOP_ARRAY_PATH)) {
            continue;
        }
        if (!strcmp(get_string(row, "path"), DOWN_PATH)) {
            ds_put_format(&ds, "port %s is down: %s\n",
                          get_string(row, "port"), get_string(row, "reason"));
            continue;
        }
        if (!strcmp(get_string(row, "path"), LIMIT_PATH)) {
            char rate[VALUE_RATE_SIZE];

            value_format_rate(get_int(row, "max_rate_bits_s"), rate);
            ds_put_format(&ds, "port %s is limited to %s, and waited %"PRId64
                          " %% of the time\n", get_string(row, "port"), rate,
                          get_int(row, "waited_percent"));
            continue;
        }
        ds_put_format(&ds, "%-15s %-15s %-13s %6"PRId64" %14"PRId64" %12"PRId64
                      " %14"PRId64" %12"PRId64"\n", get_string(row, "port"),
                      get_string(row, "peer"), get_string(row, "path"),
                      get_int(row, "qps"), get_int(row, "tx_bytes_s"),
                      get_int(row, "tx_messages_s"),
                      get_int(row, "rx_bytes_s"),
                      get_int(row, "rx_messages_s"));
    }
    top_arrays_format(rows, &ds);
    return ds_steal_cstr(&ds);
}

/* Takes the second reading.  Returns an array of rows. */
static struct json *
compare_readings(const struct top *top)
{
    struct pairs pairs = { .top = top,
                           .rows = SHASH_INITIALIZER(&pairs.rows) };
    long long int ms = MAX(1, time_msec() - top->started);
    struct json *rows = json_array_create_empty();
    struct pair **sorted;
    struct shash_node *node;
    size_t n = 0;

    for_each_qp(add_to_pair, &pairs);
    sorted = xcalloc(shash_count(&pairs.rows) + 1, sizeof *sorted);
    SHASH_FOR_EACH (node, &pairs.rows) {
        struct pair *pair = node->data;

        /* Only one end knows of a direct copy, and of a far peer's bytes. */
        for (int way = 0; way < 2; way++) {
            pair->bytes[way] = MAX(pair->bytes[way], pair->received[way]);
        }
        sorted[n++] = pair;
    }
    qsort(sorted, n, sizeof *sorted, compare_pairs);
    for (size_t i = 0; i < n; i++) {
        if (pair_is_of(sorted[i], top->only)) {
            json_array_add(rows, pair_to_json(sorted[i], ms));
        }
        free(sorted[i]->ports[0]);
        free(sorted[i]->ports[1]);
    }
    free(sorted);
    shash_destroy_free_data(&pairs.rows);
    return rows;
}

/* Adds an idle row, with the reason, for each port that is down. */
static void
add_down_ports(struct json *rows, const char *only)
{
    size_t n;
    const struct port **sorted = registry_get_sorted(&n);

    for (size_t i = 0; i < n; i++) {
        const struct pair pair = { .ports = { sorted[i]->name, ANY_PEER },
                                   .path = DOWN_PATH };

        if (sorted[i]->path.reason && pair_is_of(&pair, only)) {
            struct json *row = pair_to_json(&pair, 1);

            json_object_put_string(row, "reason", sorted[i]->path.reason);
            json_array_add(rows, row);
        }
    }
    free(sorted);
}

static void
read_waits(struct top *top)
{
    const struct port *port;

    REGISTRY_FOR_EACH_PORT (port) {
        uint64_t ns = rate_limit_get_waited_ns(&port->limit);

        shash_add(&top->waited_ns, port->name, xmemdup(&ns, sizeof ns));
    }
}

/* Adds an idle row for each port with a rate limit. */
static void
add_limited_ports(struct json *rows, const struct top *top)
{
    uint64_t ns = MAX(1, time_msec() - top->started) * CLOCK_NS_PER_MS;
    size_t n;
    const struct port **sorted = registry_get_sorted(&n);

    for (size_t i = 0; i < n; i++) {
        const struct rate_limit *limit = &sorted[i]->limit;
        const struct pair pair = { .ports = { sorted[i]->name, ANY_PEER },
                                   .path = LIMIT_PATH };

        if (limit->rate && pair_is_of(&pair, top->only)) {
            const uint64_t *before = shash_find_data(&top->waited_ns,
                                                     sorted[i]->name);
            uint64_t waited_ns = since(rate_limit_get_waited_ns(limit),
                                       before ? *before : 0);
            struct json *row = pair_to_json(&pair, 1);

            rate_limit_put_json(limit, row);
            json_object_put(row, "waited_percent", json_integer_create(
                                MIN(waited_ns, ns) * 100 / ns));
            json_array_add(rows, row);
        }
    }
    free(sorted);
}

/* Adds an idle row for each VM and array.  Their bytes are in the rows of the
 * gateways' ports already. */
static void
add_arrays(struct json *rows, const struct top *top)
{
    static const char *const zeros[] = {
        "qps", "tx_bytes_s", "tx_messages_s", "rx_bytes_s", "rx_messages_s",
    };
    struct json *arrays = top_arrays_end(
        &top->cpu_waits, MAX(1, time_msec() - top->started), top->only);

    for (size_t i = 0; i < json_array_size(arrays); i++) {
        struct json *row = json_deep_clone(json_array_at(arrays, i));

        for (size_t j = 0; j < ARRAY_SIZE(zeros); j++) {
            json_object_put(row, zeros[j], json_integer_create(0));
        }
        json_array_add(rows, row);
    }
    json_destroy(arrays);
}

/* The command. */

static void
free_top(struct top *top)
{
    struct reading *r;

    HMAP_FOR_EACH_POP (r, node, &top->readings) {
        free(r);
    }
    hmap_destroy(&top->readings);
    shash_destroy_free_data(&top->waited_ns);
    shash_destroy_free_data(&top->cpu_waits);
    ovs_list_remove(&top->node);
    free(top->only);
    free(top);
}

static void
finish(struct top *top)
{
    struct json *rows = compare_readings(top);

    add_limited_ports(rows, top);
    add_down_ports(rows, top->only);
    add_arrays(rows, top);
    rows = top->as_json ? rows : escape_json(rows);

    char *text = top->as_json ? json_to_string(rows, JSSF_SORT)
                              : format_text(rows);

    appctl_reply(top->conn, text);
    free(text);
    json_destroy(rows);
    free_top(top);
}

/* Takes the arguments.  Returns NULL or a malloc()ed error. */
static char *
parse_arguments(int argc, const char *argv[], bool *as_json,
                unsigned int *interval, const struct port **only)
{
    static const char option[] = "--interval=";
    size_t n = strlen(option);

    for (int i = 1; i < argc; i++) {
        if (!strcmp(argv[i], "--format=json")) {
            *as_json = true;
        } else if (!strcmp(argv[i], "--format=text")) {
            *as_json = false;
        } else if (!strncmp(argv[i], option, n)) {
            if (!str_to_uint(argv[i] + n, 10, interval)
                || *interval < MIN_INTERVAL_MS
                || *interval > MAX_INTERVAL_MS) {
                return xasprintf("--interval must be %d to %d, milliseconds",
                                 MIN_INTERVAL_MS, MAX_INTERVAL_MS);
            }
        } else if (argv[i][0] == '-' || *only) {
            return xasprintf("pvrdma/top: \"%s\" is too much; usage: "
                             "pvrdma/top [port] [--interval=ms] "
                             "[--format=json]", argv[i]);
        } else {
            char *error = registry_find(argv[i], only);
            if (error) {
                return error;
            }
        }
    }
    return NULL;
}

static void
run_command(struct unixctl_conn *conn, int argc, const char *argv[],
            void *aux OVS_UNUSED)
{
    unsigned int interval = INTERVAL_MS;
    const struct port *only = NULL;
    bool as_json = false;
    char *error = parse_arguments(argc, argv, &as_json, &interval, &only);

    if (error) {
        unixctl_command_reply_error(conn, error);
        free(error);
        return;
    }

    struct top *top = xmalloc(sizeof *top);
    *top = (struct top) {
        .conn = conn,
        .only = only ? xstrdup(only->name) : NULL,
        .as_json = as_json,
        .started = time_msec(),
        .deadline = time_msec() + interval,
    };
    hmap_init(&top->readings);
    shash_init(&top->waited_ns);
    shash_init(&top->cpu_waits);
    ovs_list_push_back(&tops, &top->node);
    for_each_qp(add_reading, top);
    read_waits(top);
    top_arrays_begin(&top->cpu_waits);
}

void
top_init(void)
{
    appctl_register("pvrdma/top", NULL, 0, 8, run_command, NULL);
}

/* Answers those whose time has come. */
void
top_run(void)
{
    struct top *top;

    LIST_FOR_EACH_SAFE (top, node, &tops) {
        if (time_msec() >= top->deadline) {
            finish(top);
        }
    }
}

void
top_wait(void)
{
    const struct top *top;

    LIST_FOR_EACH (top, node, &tops) {
        poll_timer_wait_until(top->deadline);
    }
}

/* Tells those who wait that the agent stops. */
void
top_destroy(void)
{
    struct top *top;

    LIST_FOR_EACH_SAFE (top, node, &tops) {
        unixctl_command_reply_error(top->conn, "the agent stops");
        free_top(top);
    }
}
