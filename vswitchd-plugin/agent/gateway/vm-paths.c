/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/vm-paths.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cluster/replica.h"
#include "agent/gateway/gateway-rows.h"
#include "agent/gateway/gateways.h"
#include "agent/gateway/path-watch.h"
#include "agent/gateway/vm-arrays.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "common/gateway-keys.h"
#include "common/path-causes.h"
#include "common/value.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "ovsdb/pvrdma-idl.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_vm_paths);

/* A guest has so long from its driver's start to ask for a declared path, and
 * DRIVER_FACTOR times as long from a reset to that start. */
#define BOOT_MS 120000
#define DRIVER_FACTOR 3

/* The same from a new declaration.  The guest asks for those every 10 s. */
#define NEWS_MS 15000

/* Between two looks at a path that is neither idle nor live by a gateway. */
#define LOOK_MS 1000

static uint64_t seqno;                  /* Of all inputs, at the last run. */
static long long int due = LLONG_MAX;   /* Of the next run, at the latest. */

/* What one look at a VM has found.  The sets have addresses. */
struct survey {
    struct sset declared;
    struct sset live_here, live_elsewhere;
    struct sset admins;         /* With a live admin queue here. */
    struct sset linked;         /* With any queue here. */
    bool is_held_up;            /* By a handover, or by a gateway's start. */
    long long int connect_by;   /* As in struct path_facts. */
};

static const char *
format_gid(const uint8_t gid[16], char text[INET6_ADDRSTRLEN])
{
    struct in6_addr address;

    memcpy(&address, gid, sizeof address);
    value_format_ip(&address, text);
    return text;
}

static struct path_watch *
get_watch(struct port *vm, const char *address)
{
    struct path_watch *w = shash_find_data(&vm->arrays.watches, address);

    if (!w) {
        w = xzalloc(sizeof *w);
        shash_add(&vm->arrays.watches, address, w);
    }
    return w;
}

/* Facts. */

static void
survey_local(const struct port *vm, struct survey *s)
{
    const struct gateway *g = NULL;
    char text[INET6_ADDRSTRLEN];

    s->is_held_up = smap_get(&vm->gateway_keys, GATEWAY_KEY_HANDOVER);
    GATEWAYS_FOR_EACH_OF (g, vm) {
        const struct gateway_status *status = g->process.status;

        s->is_held_up |= g->process.socket.fd >= 0 && !status->listens;
        for (uint32_t i = 0; i < status->n_links; i++) {
            const struct gateway_link *link = &status->links[i];

            sset_add(&s->linked, format_gid(link->route.array, text));
            if (link->is_live) {
                sset_add(link->queue ? &s->live_here : &s->admins, text);
            }
        }
    }
}

static void
survey_remote(const struct port *vm, struct survey *s)
{
    const struct remote_port *p = NULL;
    char text[INET6_ADDRSTRLEN];

    HMAP_FOR_EACH_WITH_HASH (p, node, hash_string(vm->name, 0),
                             remote_ports_get_gateways()) {
        struct gateway_path *paths = NULL;
        size_t n = nullable_string_is_equal(p->gateway_for, vm->name)
                   && !strcmp(p->bridge, vm->bridge)
                   ? gateway_rows_find(p, &paths) : 0;

        for (size_t i = 0; i < n; i++) {
            if (paths[i].state != GATEWAY_PATH_ADMIN) {
                value_format_ip(&paths[i].array, text);
                sset_add(&s->live_elsewhere, text);
            }
        }
        free(paths);
    }
}

/* Has the facts of the gateways. */
static void
survey_init(struct survey *s, const struct port *vm)
{
    *s = (struct survey) {};
    sset_init(&s->declared);
    sset_init(&s->live_here);
    sset_init(&s->live_elsewhere);
    sset_init(&s->admins);
    sset_init(&s->linked);
    survey_local(vm, s);
    survey_remote(vm, s);
}

static void
survey_uninit(struct survey *s)
{
    sset_destroy(&s->declared);
    sset_destroy(&s->live_here);
    sset_destroy(&s->live_elsewhere);
    sset_destroy(&s->admins);
    sset_destroy(&s->linked);
}

static void
survey_declared(const struct port *vm, vm_paths_counter *count_qps,
                struct survey *s)
{
    const struct path_native *found[DISKS_MAX_ADDRESSES];
    size_t n = vm_arrays_find(vm, found);
    char text[INET6_ADDRSTRLEN];

    for (size_t i = 0; i < n; i++) {
        sset_add(&s->declared, format_gid(found[i]->gid, text));
        if (!path_is_for_gateway(&vm->path, found[i])) {
            if (count_qps(vm, found[i]->gid) > 1) {
                sset_add(&s->live_here, text);
            }
            due = MIN(due, time_msec() + LOOK_MS);
        }
    }
}

/* Tests give a shorter time in PVRDMA_BOOT_MS. */
static long long int
find_connect_by(const struct port_arrays *a)
{
    const char *text = getenv("PVRDMA_BOOT_MS");
    long long int boot_ms = 0;

    if (!text || !str_to_llong(text, 10, &boot_ms)) {
        boot_ms = BOOT_MS;
    }
    return MAX(time_msec() + MIN(NEWS_MS, boot_ms),
               a->since + boot_ms * (a->guest == PORT_GUEST_BOOTS
                                     ? DRIVER_FACTOR : 1));
}

/* Returns false while that is not known, as between two sessions. */
static bool
find_guest(const struct port *vm, enum port_guest *guestp)
{
    const struct session *s = NULL;

    LIST_FOR_EACH (s, node, &vm->sessions) {
        if (s->vm) {
            *guestp = s->vm->presence == PORT_VM_ABSENT || s->vm->is_stopping
                      ? PORT_GUEST_STOPPED
                      : s->vm->lacks_driver ? PORT_GUEST_BOOTS
                      : PORT_GUEST_RUNS;
            return s->vm->presence != PORT_VM_UNKNOWN && !s->vm->leaves;
        }
    }
    *guestp = PORT_GUEST_STOPPED;
    return !vm_session_is_awaited(vm) && !registry_is_resuming();
}

/* Returns false if 'address' is none. */
static bool
decide(const struct port *vm, const char *address, struct path_decision *d)
{
    struct in6_addr gid;
    char *problem = value_parse_ip(address, &gid);

    if (problem) {
        free(problem);
        return false;
    }
    path_decide(registry_get_view(), &vm->path, gid.s6_addr, PORT_QP_RC, d);
    return true;
}

/* Returns the cause of the lost path 'w', or forgets the path if its address
 * is no array's any more. */
static enum path_cause
review_loss(const struct port *vm, const char *address, struct path_watch *w)
{
    struct path_decision d;

    if (!decide(vm, address, &d)
        || !(w->is_declared || !vm->path.up
             || (d.native && d.native->is_nvme))) {
        w->state = PATH_WATCH_IDLE;
        return PATH_CAUSE_UNKNOWN;
    }
    return vm->arrays.guest == PORT_GUEST_BOOTS ? PATH_CAUSE_NO_DRIVER
           : d.path == PORT_PATH_NONE && !d.by_gateway ? PATH_CAUSE_NO_WAY
           : w->cause;
}

/* Results. */

/* Adds the live paths of 'vm' to 'addresses'.  A gateway's rows outlast its
 * host, so a lost path counts as live only by a gateway of this one. */
void
vm_paths_find_live(const struct port *vm, struct sset *addresses)
{
    const struct shash_node *node = NULL;
    const char *address = NULL;
    struct survey s;

    survey_init(&s, vm);
    SSET_FOR_EACH (address, &s.live_here) {
        sset_add(addresses, address);
    }
    SSET_FOR_EACH (address, &s.live_elsewhere) {
        if (!smap_get(&vm->arrays.lost, address)) {
            sset_add(addresses, address);
        }
    }
    SHASH_FOR_EACH (node, &vm->arrays.watches) {
        if (((const struct path_watch *) node->data)->state
            == PATH_WATCH_LIVE) {
            sset_add(addresses, node->name);
        }
    }
    survey_uninit(&s);
}

static void
announce(const struct port *vm, const char *array, const char *news,
         const char *cause)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(30, 60);

    VLOG_INFO_RL(&rl, "%s: the path to the array %s %s%s", vm->name, array,
                 news, cause);
    history_add("%s: the path to the array %s %s%s", vm->name, array, news,
                cause);
}

/* Makes 'lost', which it takes, the lost paths of 'vm'.  A guest can change a
 * cause at will, so a change of causes alone waits for LOOK_MS. */
static void
publish(struct port *vm, struct smap *lost)
{
    struct port_arrays *a = &vm->arrays;
    const struct smap_node *node = NULL;
    bool has_news = false;

    SMAP_FOR_EACH (node, lost) {
        if (!smap_get(&a->lost, node->key)) {
            announce(vm, node->key, "is lost: ",
                     path_causes[path_cause_from_string(node->value)].text);
            has_news = true;
        }
    }
    SMAP_FOR_EACH (node, &a->lost) {
        const struct path_watch *w = shash_find_data(&a->watches, node->key);

        if (!smap_get(lost, node->key)) {
            announce(vm, node->key, w && w->state == PATH_WATCH_LIVE
                                    ? "is live again" : "is no longer wanted",
                     "");
            has_news = true;
        }
    }
    if (has_news || (time_msec() >= a->published_at + LOOK_MS
                     && !smap_equal(lost, &a->lost))) {
        hmap_swap(&lost->map, &a->lost.map);
        a->published_at = time_msec();
        cluster_port_changed(vm->name);
        poll_immediate_wake();
    }
    smap_destroy(lost);
}

/* Events. */

/* The guest of 'vm' asks for a queue to 'array', which it may reach. */
void
vm_paths_note_request(const struct port *vm, const uint8_t array[16],
                      bool is_io)
{
    char text[INET6_ADDRSTRLEN];
    struct survey s;

    survey_init(&s, vm);
    if (!sset_contains(&s.live_here, format_gid(array, text))) {
        path_watch_request(get_watch(CONST_CAST(struct port *, vm), text),
                           is_io, time_msec());
        due = 0;
    }
    survey_uninit(&s);
}

static void
take_ends(void)
{
    const struct gateway_end *end = NULL;
    char text[INET6_ADDRSTRLEN];
    struct gateway *g = NULL;

    HMAP_FOR_EACH (g, node, gateways_get_all()) {
        while ((end = gateway_process_take_end(&g->process))) {
            const struct port *vm = gateways_find_vm(g);
            struct path_watch *w = !vm ? NULL : shash_find_data(
                &vm->arrays.watches, format_gid(end->array, text));

            if (w) {
                path_watch_end(w, end->cause);
            }
        }
    }
}

/* A guest that starts its driver has new time for what it has not asked for.
 * One that has no driver any more has no wishes either. */
static void
follow_guest(struct port_arrays *a, enum port_guest guest)
{
    struct shash_node *node = NULL;

    if (guest == a->guest) {
        return;
    }
    SHASH_FOR_EACH_SAFE (node, &a->watches) {
        const struct path_watch *w = node->data;

        if (guest != PORT_GUEST_RUNS || (a->guest == PORT_GUEST_BOOTS
                                         && w->state != PATH_WATCH_TRIED)) {
            free(node->data);
            shash_delete(&a->watches, node);
        }
    }
    a->guest = guest;
    a->since = time_msec();
}

static void
step_all(struct port *vm, const struct survey *s, struct smap *lost)
{
    const struct sset *const wanted[] = { &s->declared, &s->live_here,
                                          &s->live_elsewhere };
    struct shash_node *node = NULL;
    const char *address = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(wanted); i++) {
        SSET_FOR_EACH (address, wanted[i]) {
            get_watch(vm, address);
        }
    }
    SHASH_FOR_EACH_SAFE (node, &vm->arrays.watches) {
        const struct path_facts facts = {
            .is_declared = sset_contains(&s->declared, node->name),
            .is_live_here = sset_contains(&s->live_here, node->name),
            .is_live_elsewhere = sset_contains(&s->live_elsewhere, node->name),
            .has_admin = sset_contains(&s->admins, node->name),
            .is_busy = s->is_held_up || sset_contains(&s->linked, node->name),
            .connect_by = s->connect_by,
        };
        struct path_watch *w = node->data;

        path_watch_step(w, &facts, time_msec());

        enum path_cause cause = w->state == PATH_WATCH_LOST
                                ? review_loss(vm, node->name, w) : 0;
        if (w->state == PATH_WATCH_LOST) {
            smap_add(lost, node->name, path_causes[cause].name);
        }
        if (w->state == PATH_WATCH_IDLE) {
            shash_delete(&vm->arrays.watches, node);
            free(w);
        } else if (w->state != PATH_WATCH_LIVE) {
            due = MIN(due, time_msec() + LOOK_MS);
        }
    }
}

static void
look_at(struct port *vm, vm_paths_counter *count_qps)
{
    struct smap lost = SMAP_INITIALIZER(&lost);
    enum port_guest guest = PORT_GUEST_STOPPED;

    if (port_stands_by(vm)) {
        vm->arrays.guest = PORT_GUEST_UNSEEN;
        return;
    }
    if (!find_guest(vm, &guest) || !gateways_are_known()) {
        due = MIN(due, time_msec() + LOOK_MS);
        return;
    }
    follow_guest(&vm->arrays, guest);
    if (guest == PORT_GUEST_STOPPED) {
        shash_clear_free_data(&vm->arrays.watches);
    } else {
        struct survey s;

        survey_init(&s, vm);
        survey_declared(vm, count_qps, &s);
        s.connect_by = find_connect_by(&vm->arrays);
        if (guest == PORT_GUEST_BOOTS) {        /* Their ends are under way. */
            sset_clear(&s.live_here);
            sset_clear(&s.live_elsewhere);
        }
        step_all(vm, &s, &lost);
        survey_uninit(&s);
    }
    publish(vm, &lost);
}

static uint64_t
get_seqno(void)
{
    return gateways_get_seqno() + vm_session_get_seqno();
}

void
vm_paths_run(vm_paths_counter *count_qps)
{
    struct port *vm = NULL;

    if (seqno == get_seqno() && time_msec() < due) {
        return;
    }
    due = LLONG_MAX;
    seqno = get_seqno();
    take_ends();
    REGISTRY_FOR_EACH_PORT (vm) {
        if (vm->n_vms || vm->arrays.guest > PORT_GUEST_STOPPED
            || !shash_is_empty(&vm->arrays.watches)) {
            look_at(vm, count_qps);
        }
    }
}

void
vm_paths_wait(void)
{
    poll_timer_wait_until(seqno == get_seqno() ? due : 0);
}

/* Another host's, or the last agent's. */

static void
adopt(struct port *vm, const struct pvrec_port_binding *row)
{
    struct port_arrays *a = &vm->arrays;

    smap_clear(&a->lost);
    shash_clear_free_data(&a->watches);
    for (size_t i = 0; i < row->n_lost_arrays; i++) {
        const char *address = row->lost_arrays[i];
        enum path_cause cause
            = path_cause_from_string(smap_get(&row->lost_causes, address));

        *get_watch(vm, address) = (struct path_watch) {
            .state = PATH_WATCH_LOST, .cause = cause, .needs_io = true,
        };
        smap_add(&a->lost, address, path_causes[cause].name);
    }
    a->knows_lost = true;
}

/* A port takes the lost paths of the host that has its VM.  In a new agent
 * that may be this host. */
void
vm_paths_read(const struct replica *db, const struct scope *scope)
{
    const struct pvrec_port_binding *row = NULL;

    SELECTION_FOR_EACH (row, replica_select(db, REPLICA_BINDINGS, scope)) {
        struct port *vm = row->up ? registry_lookup(row->port) : NULL;

        if (vm && !strcmp(vm->bridge, row->switch_)
            && (port_stands_by(vm) || !vm->arrays.knows_lost)) {
            adopt(vm, row);
        }
    }
    due = 0;                    /* Declarations may have changed too. */
}
