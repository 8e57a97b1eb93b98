/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/qp-ids.h"

#include <stdlib.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-hca.h"
#include "agent/connect/wish.h"
#include "agent/gateway/gateways.h"
#include "agent/port/registry.h"
#include "agent/report/report-private.h"
#include "agent/uplink/uplinks.h"
#include "common/appctl.h"
#include "common/escape.h"
#include "common/ovs-compat.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/shash.h"
#include "util.h"

#define MAX_QPN 0xffffff

/* A gateway's link is listed for the VM's QP, or for the gateway's own once
 * the VM is on another host. */
static const struct gateway_link *
find_link(const struct wish *w)
{
    const struct wish *at = w->peer ? w->peer : w;

    return gateways_find_link(at->session->port, at->qpn);
}

static bool
uses_adapter(const struct wish *w)
{
    return w->hca_qpn || (w->channel && w->channel->by_hca) || find_link(w);
}

static void
describe_link(struct qp_ids *ids, const struct gateway_link *link)
{
    ids->peer_port = NULL;
    ids->is_carried = false;
    ids->hca_qpns[0] = link->hca_qpn;
    ids->n_hca_qpns = 1;
    ids->peer_hca_qpn = link->array_qpn;
    for (size_t i = 0; i < uplinks_count(); i++) {
        const struct uplink *u = uplinks_get(i);

        for (size_t j = 0; j < u->state.n_gids; j++) {
            if (!memcmp(u->state.gids[j].raw, link->route.source, 16)) {
                ids->device = u->options.device;
            }
        }
    }
}

static const char *
get_device(const struct wish *w)
{
    const struct uplink *uplink = uplinks_get_active(w->session->port->bridge);
    const struct channel *c = w->channel;

    return !uses_adapter(w) ? ""
           : c && c->hca && c->hca->device[0] ? c->hca->device
           : uplink ? uplink->options.device : "";
}

static void
describe(struct qp_ids *ids, const struct wish *w)
{
    const struct gateway_link *link = find_link(w);
    struct in6_addr gid;

    *ids = (struct qp_ids) {
        .port = w->session->port, .qpn = w->qpn, .peer_qpn = w->peer_qpn,
        .peer_port = w->peer ? wish_peer_port(w) : w->far_port,
        .device = get_device(w), .is_carried = uses_adapter(w) && !w->hca_qpn,
        .hca_qpns = { w->hca_qpn }, .n_hca_qpns = w->hca_qpn != 0,
        .peer_hca_qpn = w->peer_hca_qpn,
    };
    memcpy(&gid, link ? link->route.array : w->peer_gid, sizeof gid);
    value_format_ip(&gid, ids->peer_address);
    if (link) {
        describe_link(ids, link);
    } else if (ids->is_carried) {
        ids->n_hca_qpns = far_transport_get_qpns(w->channel, ids->hca_qpns,
                                                 &ids->peer_hca_qpn);
    }
}

static int
compare(const void *a_, const void *b_)
{
    const struct qp_ids *a = a_, *b = b_;

    return a->qpn < b->qpn ? -1 : a->qpn > b->qpn;
}

/* Returns the '*np' connected QPs of 'port', or with 'only_hca' those that use
 * an adapter.  They are sorted by number, and the caller frees the array. */
struct qp_ids *
qp_ids_list(const struct port *port, bool only_hca, size_t *np)
{
    const struct session *s = NULL;
    const struct wish *w = NULL;
    struct qp_ids *list = NULL;
    size_t n = 0, allocated = 0;

    LIST_FOR_EACH (s, node, &port->sessions) {
        HMAP_FOR_EACH (w, node, &s->wishes) {
            if (only_hca && !uses_adapter(w)) {
                continue;
            }
            if (n == allocated) {
                list = x2nrealloc(list, &allocated, sizeof *list);
            }
            describe(&list[n++], w);
        }
    }
    if (n) {
        qsort(list, n, sizeof *list, compare);
    }
    *np = n;
    return list;
}

const char *
qp_ids_get_peer(const struct qp_ids *ids)
{
    return ids->peer_port ? ids->peer_port : ids->peer_address;
}

struct json *
qp_ids_to_json(const struct qp_ids *ids)
{
    struct json *shared = json_array_create_empty();
    struct json *json = json_object_create();

    put_int(json, "qpn", ids->qpn);
    put_int(json, "hca_qpn", ids->hca_qpns[0]);
    put_int(json, "peer_qpn", ids->peer_qpn);
    put_int(json, "peer_hca_qpn", ids->peer_hca_qpn);
    json_object_put_string(json, "peer", qp_ids_get_peer(ids));
    if (ids->device[0]) {
        json_object_put_string(json, "device", ids->device);
    }
    for (size_t i = 0; ids->is_carried && i < ids->n_hca_qpns; i++) {
        json_array_add(shared, json_integer_create(ids->hca_qpns[i]));
    }
    json_object_put(json, "shared_hca_qpns", shared);
    return json;
}

static const struct json *
get(const struct json *object, const char *name)
{
    return shash_find_data(json_object(object), name);
}

/* Appends a line for 'json', a result of qp_ids_to_json(). */
void
qp_ids_format(const struct json *json, struct ds *ds)
{
    const struct json *shared = get(json, "shared_hca_qpns");
    const struct json *device = get(json, "device");

    ds_put_format(ds, "qp 0x%"PRIx64" %s 0x%"PRIx64,
                  json_integer(get(json, "qpn")),
                  json_array_size(shared) ? "shares" : "is",
                  json_integer(get(json, "hca_qpn")));
    for (size_t i = 1; i < json_array_size(shared); i++) {
        ds_put_format(ds, ",0x%"PRIx64,
                      json_integer(json_array_at(shared, i)));
    }
    ds_put_format(ds, " on %s, its peer 0x%"PRIx64" %s 0x%"PRIx64" (%s)\n",
                  device ? json_string(device) : "its device",
                  json_integer(get(json, "peer_qpn")),
                  json_array_size(shared) ? "shares" : "is",
                  json_integer(get(json, "peer_hca_qpn")),
                  json_string(get(json, "peer")));
}

/* pvrdma/find-qp. */

static bool
has_number(const struct qp_ids *ids, int64_t hca_qpn)
{
    for (size_t i = 0; i < ids->n_hca_qpns; i++) {
        if (ids->hca_qpns[i] == hca_qpn) {
            return true;
        }
    }
    return false;
}

static struct json *
find_users(int64_t hca_qpn)
{
    struct json *array = json_array_create_empty();
    const struct port *port = NULL;

    REGISTRY_FOR_EACH_PORT (port) {
        size_t n = 0;
        struct qp_ids *list = qp_ids_list(port, true, &n);

        for (size_t i = 0; i < n; i++) {
            if (has_number(&list[i], hca_qpn)) {
                struct json *json = qp_ids_to_json(&list[i]);

                json_object_put_string(json, "port", port->name);
                json_array_add(array, json);
            }
        }
        free(list);
    }
    return array;
}

/* Returns the text for 'users', which it destroys. */
static char *
format_users(struct json *users, bool as_json)
{
    struct ds ds = DS_EMPTY_INITIALIZER;

    if (as_json) {
        ds_put_and_free_cstr(&ds, json_to_string(users, JSSF_SORT));
    } else {
        users = escape_json(users);
        for (size_t i = 0; i < json_array_size(users); i++) {
            const struct json *json = json_array_at(users, i);

            ds_put_format(&ds, "port %s ", json_string(get(json, "port")));
            qp_ids_format(json, &ds);
        }
        ds_put_cstr(&ds, ds.length ? "" : "no connection of this host's ports "
                                          "has that number on an adapter\n");
    }
    json_destroy(users);
    return ds_steal_cstr(&ds);
}

static void
run_find(struct unixctl_conn *conn, int argc, const char *argv[],
         void *aux OVS_UNUSED)
{
    bool as_json = false, is_valid = true;
    long long int number = -1;

    for (int i = 1; i < argc; i++) {
        if (!strcmp(argv[i], "--format=json")) {
            as_json = true;
        } else if (strcmp(argv[i], "--format=text") != 0) {
            int base = strpbrk(argv[i], "xX") ? 16 : 10;

            is_valid = is_valid && number < 0
                       && str_to_llong(argv[i], base, &number) && number >= 0;
        }
    }
    if (!is_valid || number < 0 || number > MAX_QPN) {
        unixctl_command_reply_error(
            conn, "pvrdma/find-qp takes one QP number; give the lqpn of "
            "\"rdma resource show qp\", as 291 or 0x123");
        return;
    }

    char *text = format_users(find_users(number), as_json);
    appctl_reply(conn, text);
    free(text);
}

/* Registers the command. */
void
qp_ids_init(void)
{
    appctl_register("pvrdma/find-qp", NULL, 1, 2, run_find, NULL);
}
