/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/start-claim.h"

#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/replica.h"
#include "agent/port/port.h"
#include "openvswitch/dynamic-string.h"
#include "ovsdb/pvrdma-idl.h"
#include "timeval.h"

/* From the last question until QEMU has connected. */
#define LEASE_MS 30000

/* Returns NULL unless this agent watches 'host'. */
static const struct pvrec_host_private *
find_heartbeat(const char *host)
{
    const struct replica *db = cluster_get_replica();
    const struct pvrec_host_private *row = NULL;

    if (db) {
        PVREC_HOST_PRIVATE_FOR_EACH (row, db->idl) {
            if (!strcmp(row->host, host)) {
                break;
            }
        }
    }
    return row;
}

/* Has 'holder' confirmed, since the claim of 'm' began, that a QEMU or a
 * program has 'port' open?  The rows of a crashed host say so too, but each
 * new heartbeat comes with the present list. */
static bool
confirms_use(const char *holder, const char *port, struct mobility *m)
{
    const struct pvrec_host_private *row = find_heartbeat(holder);

    if (row && !m->holder_alive_at) {
        m->holder_alive_at = row->alive_at;
    }
    if (row && row->alive_at != m->holder_alive_at && !row->resuming) {
        for (size_t i = 0; i < row->n_ports_in_use; i++) {
            if (!strcmp(row->ports_in_use[i], port)) {
                return true;
            }
        }
    }
    return false;
}

/* Returns the answer for 'port', whose turn is over on this host.  Sets
 * '*wantsp' if this host is to ask for the next turn. */
static enum start_claim_answer
judge(struct port *port, bool *wantsp, struct ds *reason)
{
    const struct ownership *o = ownership_lookup(port->bridge, port->name);
    bool is_last_here = o->holder ? o->holder_is_own
                                  : port->mobility.turn.image != 0;

    if (!cluster_is_connected()) {
        ds_put_cstr(reason, "only the cluster's database can give it to this "
                    "host, and that does not answer; see \"pvrdma-cluster "
                    "status\" on its servers");
        *wantsp = !is_last_here;
        return is_last_here ? START_CLAIM_READY : START_CLAIM_WAITING;
    }
    if (!o->own_counts) {
        ds_put_format(reason, "it is down here: %s", port->path.reason);
        return START_CLAIM_WAITING;
    }
    if (ownership_awaits_image(o)) {
        ds_put_format(reason, "its VM is migrating from host %s; see "
                      "\"pvrdma-ctl show\" for where it arrives", o->holder);
        return o->latest.moving && !o->holder_is_own && !o->holder_is_dead
               ? START_CLAIM_WAITING : START_CLAIM_READY;
    }

    bool is_held = o->holder && !o->holder_is_own && !o->holder_is_dead
                   && !turn_is_over(&o->latest);
    if (is_held && o->latest.in_use
        && confirms_use(o->holder, port->name, &port->mobility)) {
        ds_put_format(reason, "it is in use on host %s; stop the VM there "
                      "first, or migrate it", o->holder);
        return START_CLAIM_REFUSED;
    }
    if (is_held) {
        ds_put_format(reason, "host %s has neither given it up nor been "
                      "silent for long enough; stop the VM there, or power "
                      "that host off", o->holder);
    } else {
        ds_put_cstr(reason, "the cluster's database has not stored this "
                    "host's claim; see \"pvrdma-ctl doctor\"");
    }
    *wantsp = true;
    return START_CLAIM_WAITING;
}

/* Claims 'port' for the VM that its device is about to get, or renews that
 * claim.  Unless the VM may start, puts cause and remedy into 'reason'. */
enum start_claim_answer
start_claim_ask(struct port *port, struct ds *reason)
{
    enum start_claim_answer answer = START_CLAIM_READY;
    struct mobility *m = &port->mobility;
    bool wants = !turn_is_over(&m->turn);

    if (!m->claimed_until) {
        m->holder_alive_at = 0;
    }
    if (!wants && !port->n_vms) {
        ds_put_cstr(reason, "it has no device on this host; start pvrdma-vm");
        answer = START_CLAIM_WAITING;
    } else if (!wants) {
        answer = judge(port, &wants, reason);
    }
    if (port->n_vms) {
        m->claimed_until = wants ? time_msec() + LEASE_MS : 0;
        mobility_follow_sessions(port);
    }
    if (answer == START_CLAIM_READY) {
        ds_clear(reason);
    }
    return answer;
}
