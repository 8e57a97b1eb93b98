/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/mobility.h"

#include <limits.h>
#include <stdlib.h>

#include "agent/cluster/claims.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/last-policy.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/remote-ports.h"
#include "agent/port/active-ports.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_mobility);

/* A port stays in use for so long after its last session, which may be that of
 * a device that has crashed and is starting again. */
#define GRACE_MS 2000

/* A device replaces its session when QEMU connects, which may take so long. */
#define REOPEN_MS 5000

void
mobility_uninit(struct mobility *m)
{
    free(m->reason);
    free(m->holder);
}

static const struct ownership *
ownership_of(const struct port *port)
{
    return ownership_lookup(port->bridge, port->name);
}

static bool
follows_vm(const struct port *port)
{
    return port->mobility.turn.number || ownership_of(port)->own_counts;
}

static void
set_turn(struct port *port, uint64_t number, uint64_t image)
{
    struct turn *turn = &port->mobility.turn;

    if (turn->number != number || turn->image != image) {
        turn->number = number;
        turn->image = image;
        port_remember(port);
        cluster_port_changed(port->name);
    }
}

/* Does the start claim of 'm' hold?  Ends one that has lapsed. */
static bool
check_claim(struct mobility *m, bool has_device, bool has_qemu)
{
    bool is_over = turn_is_over(&m->turn);
    long long int now = time_msec();

    if (!m->claimed_until) {
        return false;
    }
    if (has_qemu && !is_over) {
        m->claimed_until = LLONG_MAX;
    } else if (m->claimed_until == LLONG_MAX || now >= m->claimed_until
               || (is_over && !has_device)) {
        m->claimed_until = 0;
    } else if (!has_device) {
        m->claimed_until = MIN(m->claimed_until, now + REOPEN_MS);
    }
    return m->claimed_until;
}

/* Derives the flags of the turn of 'port' from its sessions.  Returns true if
 * they have changed. */
static bool
derive_flags(struct port *port)
{
    struct mobility *m = &port->mobility;
    const struct turn old = m->turn;
    const struct session *s = NULL;
    bool runs = false;
    bool used = false;
    bool has_device = false;
    bool waits = false;

    if (!old.number) {
        m->claimed_until = 0;
        m->turn = (struct turn) { .image = old.image };
        return false;
    }
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->greeted && !vm_session_leaves(s)) {
            has_device |= s->vm != NULL;
            waits |= s->vm && s->vm->presence == PORT_VM_WAITS;
            runs |= s->vm && s->vm->presence == PORT_VM_RUNS;
            used |= !s->vm || (s->vm->presence != PORT_VM_ABSENT
                               && s->vm->presence != PORT_VM_WAITS);
        }
    }

    long long int now = time_msec();
    bool is_over = turn_is_over(&old);
    bool awaited = vm_session_is_awaited(port);
    bool boots = check_claim(m, has_device, waits || runs);

    m->used_until = used || boots ? LLONG_MAX
                                  : MIN(m->used_until, now + GRACE_MS);
    m->wanted_since = old.wanted && !old.is_early ? m->wanted_since : now;
    m->turn.in_use = !is_over && (now < m->used_until || awaited
                                  || registry_is_resuming());
    m->turn.wanted = is_over && (runs || boots);
    m->turn.is_early = m->turn.wanted && !runs;
    m->turn.moving = is_over && runs
                     ? now < m->wanted_since + MOBILITY_ARRIVAL_MS
                     : is_over && old.image && awaited;
    return m->turn.in_use != old.in_use || m->turn.wanted != old.wanted
           || m->turn.is_early != old.is_early || m->turn.moving != old.moving;
}

void
mobility_follow_sessions(struct port *port)
{
    if (derive_flags(port)) {
        registry_refresh_port_soon(port->name);
    }
}

/* Follows the sessions that have begun or ended. */
void
mobility_run(void)
{
    struct port *port = NULL;

    ACTIVE_PORT_FOR_EACH (port) {
        mobility_follow_sessions(port);
    }
}

void
mobility_wait(const struct port *port)
{
    const struct mobility *m = &port->mobility;

    if (m->turn.moving || (m->turn.in_use && m->used_until != LLONG_MAX)) {
        poll_timer_wait(GRACE_MS / 8);
    }
    if (m->claimed_until) {
        poll_timer_wait_until(m->claimed_until);
    }
}

static void
note_holder(struct port *port, const struct ownership *o)
{
    struct mobility *m = &port->mobility;

    if (o->holder && !nullable_string_is_equal(m->holder, o->holder)) {
        if (m->holder) {
            history_add("port %s moved from host %s to host %s", port->name,
                        m->holder, o->holder);
            m->moved_at = time_msec();
        }
        free(m->holder);
        m->holder = xstrdup(o->holder);
    }
}

static void
follow_database(struct port *port, const char *own_name)
{
    const struct logical_port *lp = logical_port_lookup(port->bridge,
                                                        port->name);
    const struct turn *own = &port->mobility.turn;
    const struct ownership *o = ownership_of(port);
    uint64_t number = MAX(own->number, o->own.number);

    if (!logical_port_follows_vm(lp)) {
        set_turn(port, 0, own->image);
        return;
    }
    if (own->is_early && !(number & 1)) {
        staleness_note_taken(port, number);
    }
    set_turn(port, number, own->image);
    derive_flags(port);
    if (!o->holder_is_own
        && o->latest.number >= MAX(number, CLAIMS_FIRST_TURN)) {
        set_turn(port, number | 1, 0);
        port->mobility.has_gone_on = true;
    } else if (number ? o->wanted_elsewhere && !own->in_use
               : !nullable_string_is_equal(lp->requested_host, own_name)) {
        set_turn(port, number | 1, own->image);
    }
    note_holder(port, o);
}

static char *
explain(const struct port *port)
{
    const struct turn *own = &port->mobility.turn;
    const struct ownership *o = ownership_of(port);
    bool is_elsewhere = o->holder && !o->holder_is_own
                        && !turn_is_over(&o->latest);

    if (own->is_early) {
        return xstrdup("its VM is starting here, and waits for the cluster "
                       "database and the host that had the port");
    }
    if (own->wanted) {
        return is_elsewhere && o->latest.in_use
               ? xasprintf("it is in use on host %s; stop the VM there or "
                           "here", o->holder)
               : xstrdup("its VM has arrived, and waits for the cluster "
                         "database and the host that had the port");
    }
    return is_elsewhere
           ? xasprintf("host %s has it; the port follows its VM", o->holder)
           : xstrdup("its VM is saved or moving; it comes up where that runs");
}

/* Brings the turn of 'port' and its reason up to date.  port_update_state()
 * must follow, since the port's path borrows the reason. */
void
mobility_update(struct port *port, const char *own_name)
{
    struct mobility *m = &port->mobility;

    if (cluster_is_complete() && !last_policy_is_stale()) {
        follow_database(port, own_name);
    }
    derive_flags(port);
    free(m->reason);
    m->reason = turn_is_over(&m->turn) ? explain(port) : NULL;
}

/* The device's questions. */

/* Notes that the VM of 'port' is about to be saved as 'image', unless that is
 * 0.  The database has to store the number first, which shows that it would
 * also give the port back.  The source does not know where the VM goes, so it
 * names any host with other terms in 'detail'. */
enum port_vm_answer
mobility_prepare_save(struct port *port, uint64_t image, struct ds *detail)
{
    const struct turn *own = &port->mobility.turn;
    bool needs_database = follows_vm(port) && !turn_is_over(own);

    if (needs_database && !cluster_is_connected()) {
        return PORT_VM_NO_DATABASE;
    }
    if (needs_database && ownership_of(port)->loss_elsewhere) {
        ds_put_cstr(detail, ownership_of(port)->loss_elsewhere);
        return PORT_VM_OTHER_TERMS;
    }
    if (!image) {
        return PORT_VM_AGREED;
    }
    set_turn(port, own->number, image);
    return needs_database && ownership_of(port)->own.image != image
           ? PORT_VM_STORING : PORT_VM_AGREED;
}

void
mobility_note_saved(struct port *port)
{
    const struct turn *own = &port->mobility.turn;

    if (own->number) {
        set_turn(port, own->number | 1, own->image);
        registry_refresh_port_soon(port->name);
    }
}

/* May the VM of 'image' run on 'port'?  If another host is the cause of a
 * refusal, names it in 'detail'. */
enum port_vm_answer
mobility_check_arrival(const struct port *port, uint64_t image,
                       struct ds *detail)
{
    const struct ownership *o = ownership_of(port);
    uint64_t awaited = port->mobility.turn.image;

    if (!port->path.up) {
        if (!port_stands_by(port)) {
            return PORT_VM_PORT_DOWN;
        }
        if (!cluster_is_connected() || !o->own_counts) {
            return PORT_VM_NO_DATABASE;
        }
        if (!o->holder_is_own) {
            if (o->latest.in_use && !o->holder_is_dead) {
                ds_put_format(detail, "host %s has port %s", o->holder,
                              port->name);
                return PORT_VM_PORT_IN_USE;
            }
            if (o->loss_here) {
                ds_put_cstr(detail, o->loss_here);
                return PORT_VM_OTHER_TERMS;
            }
            if (roce_port_get_arriving_mtu(port) > port->roce.mtu) {
                return PORT_VM_NO_ROCE;
            }
            awaited = o->latest.image;
        }
    }
    return image && image == awaited ? PORT_VM_AGREED : PORT_VM_STALE;
}

/* A VM has begun to run on 'port', which outdates all its saved states. */
void
mobility_note_running(struct port *port)
{
    set_turn(port, port->mobility.turn.number, 0);
    if (!port->mobility.has_gone_on) {
        port->mobility.has_gone_on = true;
        cluster_port_changed(port->name);
    }
    if (port->mobility.turn.number) {
        derive_flags(port);
        port->path.moving = port_stands_by(port) && port->mobility.turn.moving;
        registry_refresh_port_soon(port->name);
    }
}
