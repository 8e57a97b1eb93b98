/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#include <config.h>

#include "agent/gateway/path-checks.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/gateway/gateways.h"
#include "agent/gateway/vm-paths.h"
#include "agent/port/registry.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "random.h"
#include "timeval.h"
#include "util.h"

/* Linux gives an array as long to answer. */
#define ANSWER_MS 3000

/* A path of one gateway that is live, or awaits its check. */
struct check {
    struct hmap_node node;      /* In 'checks'. */
    char *vm;
    char *gateway;
    bool is_live;
    struct gateway_probe probe; /* Its 'serial' is 0 until it begins. */
    long long int deadline;     /* time_msec(), once it has begun. */
};

static struct hmap checks = HMAP_INITIALIZER(&checks);
static uint64_t seqno;                  /* The gateways', at the last run. */
static long long int due = LLONG_MAX;

static void
stop(struct check *c)
{
    if (c->probe.serial) {
        gateways_end_probe(c->probe.serial);
        c->probe.serial = 0;
    }
}

static void
note_live(const struct gateway *g, const struct gateway_link *link)
{
    const uint8_t *array = link->route.array;
    uint32_t hash = hash_bytes(array, 16, hash_string(g->name, 0));
    struct check *c = NULL;

    HMAP_FOR_EACH_WITH_HASH (c, node, hash, &checks) {
        if (!strcmp(c->gateway, g->name)
            && !memcmp(c->probe.array, array, sizeof c->probe.array)) {
            break;
        }
    }
    if (!c) {
        c = xzalloc(sizeof *c);
        c->vm = xstrdup(g->vm);
        c->gateway = xstrdup(g->name);
        memcpy(c->probe.array, array, sizeof c->probe.array);
        hmap_insert(&checks, &c->node, hash);
    }
    stop(c);
    c->probe.port = link->port;
    c->is_live = true;
}

/* Returns the gateway of 'c', unless that has ended or is giving way. */
static const struct gateway *
find_gateway(const struct check *c, const struct port *vm)
{
    const struct gateway *g = NULL;

    GATEWAYS_FOR_EACH_OF (g, vm) {
        if (!strcmp(g->name, c->gateway) && !g->retirement
            && gateway_process_has_route(&g->process, c->probe.array)) {
            break;
        }
    }
    return g;
}

/* Returns false when 'c' is done. */
static bool
run_check(struct check *c)
{
    struct port *vm = registry_lookup(c->vm);
    const struct gateway *g = vm ? find_gateway(c, vm) : NULL;

    if (!g || !vm_paths_lacks(vm, c->probe.array)) {
        return false;
    }
    if (!c->probe.serial) {
        if (g->probe.serial) {
            return true;        /* It makes one attempt at a time. */
        }
        c->probe.serial = random_uint32() | 1;
        c->deadline = time_msec() + ANSWER_MS;
        gateways_begin_probe(g, &c->probe);
    }

    const struct gateway_progress *progress = &g->process.status->progress;
    bool has_begun = progress->serial == c->probe.serial;
    if (has_begun && progress->n_done == GATEWAY_N_STEPS) {
        return false;
    }
    if (time_msec() < c->deadline && !(has_begun && progress->failure[0])) {
        due = MIN(due, c->deadline);
        return true;
    }
    if (has_begun) {
        vm_paths_lose(vm, c->probe.array);
    }
    return false;
}

void
path_checks_run(void)
{
    const struct gateway *g = NULL;
    struct check *c = NULL;

    if (seqno == gateways_get_seqno() && time_msec() < due) {
        return;
    }
    seqno = gateways_get_seqno();
    due = LLONG_MAX;
    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        for (uint32_t i = 0; i < g->process.status->n_links; i++) {
            const struct gateway_link *link = &g->process.status->links[i];

            if (link->is_live && link->queue) {
                note_live(g, link);
            }
        }
    }
    HMAP_FOR_EACH_SAFE (c, node, &checks) {
        if (c->is_live) {
            c->is_live = false;
        } else if (!run_check(c)) {
            stop(c);
            hmap_remove(&checks, &c->node);
            free(c->vm);
            free(c->gateway);
            free(c);
        }
    }
}

void
path_checks_wait(void)
{
    poll_timer_wait_until(due);
}
