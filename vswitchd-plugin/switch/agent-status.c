/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "switch/agent-status.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/thread.h"
#include "openvswitch/vlog.h"
#include "packets.h"
#include "switch/agent-call.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_status);

#define POLL_INTERVAL_MS 1000
#define POLL_TIMEOUT_MS 5000

/* Main thread only. */
static struct agent_call *call;         /* In progress, or NULL. */
static char *token;                     /* Of the last changes, or NULL. */
static long long int next_poll;         /* time_msec(). */

static struct ovs_mutex mutex = OVS_MUTEX_INITIALIZER;
static struct json *latest OVS_GUARDED_BY(mutex);   /* By port, or NULL. */
static char *problem OVS_GUARDED_BY(mutex);     /* Why there is none. */

/* Keeps 'json', the status of all ports, which it takes, or the reason 'error'
 * that there is none.  Returns true if anything differs from before. */
static bool
take_whole(struct json *json, const char *error)
{
    bool changed;

    if (json && json->type != JSON_OBJECT) {
        json_destroy(json);
        json = NULL;
        error = "the agent's answer is malformed";
    }

    ovs_mutex_lock(&mutex);
    if (!json && (latest || !problem)) {
        VLOG_INFO("%s", error);
    } else if (json && !latest) {
        VLOG_INFO("connected to the agent");
    }
    changed = (json && latest ? !json_equal(json, latest)
               : json || latest || !problem || !error
                 || strcmp(problem, error));
    json_destroy(latest);
    latest = json;
    free(problem);
    problem = json ? NULL : nullable_xstrdup(error);
    ovs_mutex_unlock(&mutex);
    return changed;
}

/* Replaces the status of the ports that the object 'ports' has.  Returns true
 * if anything differs from before. */
static bool
take_some(const struct json *ports)
{
    const struct shash_node *node;
    bool changed = false;

    ovs_mutex_lock(&mutex);
    SHASH_FOR_EACH (node, json_object(ports)) {
        const struct json *old = shash_find_data(json_object(latest),
                                                 node->name);

        if (((const struct json *) node->data)->type == JSON_NULL) {
            json_destroy(shash_find_and_delete(json_object(latest),
                                               node->name));
            changed = true;
        } else if (!old || !json_equal(old, node->data)) {
            json_object_put(latest, node->name, json_clone(node->data));
            changed = true;
        }
    }
    ovs_mutex_unlock(&mutex);
    return changed;
}

static const struct json *
get_member(const struct json *object, const char *name, enum json_type type)
{
    const struct json *member = object->type == JSON_OBJECT
                                ? shash_find_data(json_object(object), name)
                                : NULL;

    return member && member->type == type ? member : NULL;
}

/* Takes 'json', the answer to pvrdma/port-changes.  Returns true if anything
 * differs from before. */
static bool
take_changes(struct json *json)
{
    const struct json *ports = get_member(json, "ports", JSON_OBJECT);
    const struct json *next = get_member(json, "token", JSON_STRING);
    bool changed = ports && token && get_member(json, "whole", JSON_FALSE)
                   ? take_some(ports)
                   : take_whole(ports ? json_clone(ports) : NULL,
                                "the agent's answer is malformed");

    free(token);
    token = ports && next ? xstrdup(json_string(next)) : NULL;
    json_destroy(json);
    return changed;
}

/* Polls the agent if that is 'wanted', that is, if there are ports.  Returns
 * true if its answer changed. */
bool
agent_status_run(bool wanted)
{
    char *result, *error;

    if (!call && wanted && time_msec() >= next_poll) {
        const char *argv[] = { token };

        next_poll = time_msec() + POLL_INTERVAL_MS;
        call = agent_call_start("pvrdma/port-changes", token != NULL, argv,
                                POLL_TIMEOUT_MS);
    }
    if (!call || !agent_call_run(call, &result, &error)) {
        return false;
    }

    agent_call_destroy(call);
    call = NULL;

    struct json *json = result ? json_from_string(result) : NULL;
    bool changed = false;
    if (json) {
        changed = take_changes(json);
    } else {
        free(token);
        token = NULL;
        changed = take_whole(NULL, error);
    }
    free(result);
    free(error);
    return changed;
}

void
agent_status_wait(bool wanted)
{
    if (call) {
        agent_call_wait(call);
    } else if (wanted) {
        poll_timer_wait_until(next_poll);
    }
}

/* Adds the strings and numbers of 'json', an object or NULL, to 'smap'. */
static void
add_members(const struct json *json, struct smap *smap)
{
    struct shash_node *node;

    if (!json || json->type != JSON_OBJECT) {
        return;
    }
    SHASH_FOR_EACH (node, json_object(json)) {
        const struct json *member = node->data;

        if (member->type == JSON_STRING) {
            smap_add(smap, node->name, json_string(member));
        } else if (member->type == JSON_INTEGER) {
            smap_add_format(smap, node->name, "%"PRId64,
                            json_integer(member));
        }
    }
}

static void
parse_port(const struct json *json, struct agent_port *p)
{
    const struct shash *members = json_object(json);
    const struct json *up = shash_find_data(members, "up");
    const struct json *mac = shash_find_data(members, "mac");

    p->up = up && up->type == JSON_TRUE;
    if (mac && mac->type == JSON_STRING) {
        eth_addr_from_string(json_string(mac), &p->mac);
    }
    add_members(shash_find_data(members, "status"), &p->status);
    add_members(shash_find_data(members, "statistics"), &p->statistics);
}

/* Fills '*p', which the caller agent_port_uninit()s, with what is known of
 * 'port'. */
void
agent_status_get(const char *port, struct agent_port *p)
{
    agent_port_init(p);
    ovs_mutex_lock(&mutex);
    const struct json *json = (latest
                               ? shash_find_data(json_object(latest), port)
                               : NULL);
    if (json && json->type == JSON_OBJECT) {
        parse_port(json, p);
    } else {
        smap_add(&p->status, "state", "down");
        smap_add(&p->status, "reason",
                 latest ? "the agent does not know this port yet"
                 : problem ? problem : "the agent was not asked yet");
    }
    ovs_mutex_unlock(&mutex);
}

void
agent_port_init(struct agent_port *p)
{
    p->up = false;
    p->mac = eth_addr_zero;
    smap_init(&p->status);
    smap_init(&p->statistics);
}

void
agent_port_uninit(struct agent_port *p)
{
    smap_destroy(&p->status);
    smap_destroy(&p->statistics);
}

/* Exchanges what 'a' and 'b' hold; a plain assignment would leave the maps'
 * pointers into the old place. */
void
agent_port_swap(struct agent_port *a, struct agent_port *b)
{
    bool up = a->up;
    struct eth_addr mac = a->mac;

    a->up = b->up;
    a->mac = b->mac;
    b->up = up;
    b->mac = mac;
    hmap_swap(&a->status.map, &b->status.map);
    hmap_swap(&a->statistics.map, &b->statistics.map);
}

/* Do 'a' and 'b' differ in nothing but statistics? */
bool
agent_port_same_state(const struct agent_port *a, const struct agent_port *b)
{
    return (a->up == b->up && eth_addr_equals(a->mac, b->mac)
            && smap_equal(&a->status, &b->status));
}
