/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/connect/far-back.h"

#include <limits.h>

#include "agent/channel/channel.h"
#include "agent/connect/far-move.h"
#include "agent/connect/wish.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/util/history.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

/* How long an HCA has to be there for who never left one, and how often that
 * is doubled at most. */
#define FIRST_MS 1000
#define MAX_DOUBLED 6

/* Who has been there for so long did not leave it "again". */
#define CALM_MS (5 * 60 * 1000)

/* When it is tried again if nothing came of it. */
#define AGAIN_MS 2000

static long long int next = LLONG_MAX;  /* When far_back_run() looks. */

static long long int
wait_ms(const struct wish *w)
{
    return (long long int) FIRST_MS << MIN(w->back.n_left, MAX_DOUBLED);
}

static void
wait_for(struct wish *w, long long int ms)
{
    w->back.at = time_msec() + ms;
    next = MIN(next, w->back.at);
}

/* An HCA could carry 'w', which is bound to a channel of path tcp.  Returns
 * whether it has been so for long enough. */
bool
far_back_is_due(struct wish *w)
{
    if (!w->back.at) {
        long long int ms = wait_ms(w);

        wait_for(w, ms);
        wish_set_state(w, WISH_BOUND, "goes to hca when that is possible for "
                       "%lld s (left it %u time%s in a row)", ms / 1000,
                       w->back.n_left, w->back.n_left == 1 ? "" : "s");
        history_add("%s qp 0x%x - %s qp 0x%x of host %s: %s",
                    w->session->port->name, w->qpn, w->far_port, w->peer_qpn,
                    w->far_host, w->reason);
    }
    return time_msec() >= w->back.at && !w->from;
}

/* No HCA can carry 'w', or one does. */
void
far_back_stop(struct wish *w)
{
    if (w->back.at && !w->back.lost) {
        w->back.at = 0;
        if (w->state == WISH_BOUND) {
            wish_set_state(w, WISH_BOUND, "%s", w->rule ? w->rule : "");
        }
    }
}

/* 'w', which is bound to an HCA, is about to leave it. */
void
far_back_note_left(struct wish *w)
{
    bool calm = time_msec() >= w->since + CALM_MS;

    w->back.n_left = calm ? 1 : w->back.n_left + 1;
    if (w->back.lost) {
        wait_for(w, wait_ms(w));
    } else {
        w->back.at = 0;
    }
}

/* 'w', which is bound to an HCA, left it although the switch knows of nothing
 * that is wrong with that. */
void
far_back_note_lost(struct wish *w)
{
    w->back.lost = true;
    wait_for(w, wait_ms(w));
}

static void
run_wish(struct wish *w, long long int now)
{
    if (!w->back.at || w->state != WISH_BOUND || w->peer) {
        return;
    } else if (now < w->back.at) {
        next = MIN(next, w->back.at);
        return;
    }
    if (w->back.lost && w->channel->path != PORT_PATH_HCA) {
        w->back.lost = false;
        w->back.at = now;       /* It has waited. */
    }
    far_move_again(w);
    if (w->back.at) {
        /* A channel is being opened, or the other end drives, or is busy. */
        next = MIN(next, now + AGAIN_MS);
    }
}

/* Lets go whose time has come. */
void
far_back_run(void)
{
    long long int now = time_msec();
    const struct port *port;

    if (now < next) {
        return;
    }
    next = LLONG_MAX;
    REGISTRY_FOR_EACH_PORT (port) {
        struct session *s;

        LIST_FOR_EACH (s, node, &port->sessions) {
            struct wish *w;

            HMAP_FOR_EACH (w, node, &s->wishes) {
                run_wish(w, now);
            }
        }
    }
}

void
far_back_wait(void)
{
    if (next != LLONG_MAX) {
        poll_timer_wait_until(next);
    }
}
