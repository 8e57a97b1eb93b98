/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/data-paths.h"

#include <errno.h>
#include <stdlib.h>

#include "agent/cluster/remote-hosts.h"
#include "agent/peer/ipsec.h"
#include "agent/peer/peers.h"
#include "agent/peer/sources.h"
#include "agent/util/history.h"
#include "common/data-probe.h"
#include "common/source-address.h"
#include "openvswitch/json.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_data_paths);

#define PROBE_MS 3000           /* A probe's time-out. */
#define REST_MS 2000            /* Between two probes of a host. */

struct suspect {
    struct data_probe probe;    /* The last one. */
    bool due;                   /* Is another probe to follow? */
    long long int rest_until;   /* In time_msec(). */
    int error;                  /* As in the last probe that ended. */
    bool is_repeated;           /* The probe before had that error too. */
    char *problem;              /* A sentence about 'error', or NULL. */
};

static struct shash suspects = SHASH_INITIALIZER(&suspects);   /* By host. */
static uint64_t seqno;

/* A stream with 'host' has failed, or is new: one that loses only its large
 * segments hangs without a sign. */
void
data_paths_suspect(const char *host)
{
    struct suspect *s = shash_find_data(&suspects, host);

    if (!s) {
        s = xzalloc(sizeof *s);
        shash_add(&suspects, host, s);
    }
    s->due = true;
}

static char *
describe(const struct remote_host *host, const struct data_probe *probe)
{
    if (probe->error == EMSGSIZE) {
        return xasprintf("the way to host %s drops TCP segments of %d bytes, "
                         "so transfers stall and then use small ones: "
                         DATA_PROBE_MTU_REMEDY,
                         host->name, probe->size);
    }
    return xasprintf("the data port %u of host %s at %s is not reached (%s), "
                     "so path tcp carries nothing: open it in the firewalls%s",
                     host->data_port, host->name, host->encap_ip,
                     ovs_strerror(probe->error),
                     ipsec_covers(host->encap_ip, 0, host->data_port)
                     ? ", and check that IPsec has keys (ip xfrm state)" : "");
}

static void
take_result(struct suspect *s, const struct remote_host *host)
{
    int was_lasting = s->is_repeated ? s->error : 0;

    s->is_repeated = s->probe.error == s->error;
    seqno += was_lasting != (s->is_repeated ? s->error : 0);
    if (!s->is_repeated) {
        s->error = s->probe.error;
        free(s->problem);
        s->problem = s->error ? describe(host, &s->probe) : NULL;
        if (s->problem) {
            VLOG_INFO("%s", s->problem);
            history_add("%s", s->problem);
        }
    }
    if (s->error) {
        s->due = true;
        peers_want(host->name);         /* The report outlasts the program. */
    }
    s->rest_until = time_msec() + REST_MS;
}

/* Returns false if 's' is no longer a suspect. */
static bool
run_suspect(struct suspect *s, const struct remote_host *host)
{
    if (s->probe.error != EAGAIN) {
        if (time_msec() < s->rest_until) {
            return true;
        }
        if (!s->due) {
            return false;
        }
        s->due = false;
        source_address_set(sources_get_for_tunnel(host->encap_ip,
                                                  host->data_port));
        data_probe_start(&s->probe, host->encap_ip, host->data_port, PROBE_MS);
        source_address_set(NULL);
    }
    if (!data_probe_run(&s->probe)) {
        take_result(s, host);
    }
    return true;
}

static void
delete_suspect(struct shash_node *node)
{
    struct suspect *s = node->data;

    seqno += s->error != 0;
    data_probe_cancel(&s->probe);
    free(s->problem);
    free(s);
    shash_delete(&suspects, node);
}

void
data_paths_run(void)
{
    struct shash_node *node;

    SHASH_FOR_EACH_SAFE (node, &suspects) {
        const struct remote_host *host = remote_host_lookup(node->name);

        /* peers.c reports a host whose agent does not answer. */
        if (!host || !peers_is_up(host->name)
            || !run_suspect(node->data, host)) {
            delete_suspect(node);
        }
    }
}

void
data_paths_wait(void)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &suspects) {
        const struct suspect *s = node->data;

        if (s->probe.error == EAGAIN) {
            data_probe_wait(&s->probe);
        } else {
            poll_timer_wait_until(s->rest_until);
        }
    }
}

void
data_paths_clear(void)
{
    struct shash_node *node;

    SHASH_FOR_EACH_SAFE (node, &suspects) {
        delete_suspect(node);
    }
}

/* Returns what is known to be wrong with the data port of 'host', as in struct
 * data_probe, or 0. */
int
data_paths_get_error(const char *host)
{
    const struct suspect *s = shash_find_data(&suspects, host);

    return s ? s->error : 0;
}

/* The same, if two probes in a row have found it. */
int
data_paths_get_lasting_error(const char *host)
{
    const struct suspect *s = shash_find_data(&suspects, host);

    return s && s->is_repeated ? s->error : 0;
}

/* Returns a number that grows when that error of any host changes. */
uint64_t
data_paths_get_seqno(void)
{
    return seqno;
}

/* Adds an object for each problem to 'array', for pvrdma/show. */
void
data_paths_report(struct json *array)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, &suspects) {
        const struct suspect *s = node->data;

        if (s->problem) {
            struct json *json = json_object_create();

            json_object_put_string(json, "problem", s->problem);
            json_array_add(array, json);
        }
    }
}
