/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The dialing end of agent/stream/direct-stream.h. */

#include <config.h>

#include "agent/stream/direct-stream.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>

#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

/* TCP repeats a lost SYN after one second. */
#define CONNECT_MS 1500

/* TCP sends a lost probe four times in this time. */
#define PROBES_MS 2000

struct dial {
    struct ovs_list node;       /* In 'dials'. */
    struct guest_socket socket;
    struct tunnel_purpose purpose;
    struct direct_offer offer;
    direct_done_func *done;
    long long int deadline;     /* Of the present step. */
    long long int end;          /* The deadline for all steps up to the
                                 * proof. */
    enum relay_cause if_late;   /* What a missed deadline means. */
};

static struct ovs_list dials = OVS_LIST_INITIALIZER(&dials);

static void
finish(struct dial *d, enum relay_cause cause)
{
    int fd = cause ? -1 : guest_socket_steal(&d->socket);

    ovs_list_remove(&d->node);
    guest_socket_uninit(&d->socket);
    d->done(&d->purpose, cause, fd);
    free(d);
}

static void
handle_empty_probe(struct guest_socket *gs, int error)
{
    error = error ? error : guest_socket_receive_probe(gs);
    if (error != EAGAIN) {
        finish(CONTAINER_OF(gs, struct dial, socket),
               error ? RELAY_UNREACHABLE : RELAY_NO_CAUSE);
    }
}

static void
handle_full_probe(struct guest_socket *gs, int error)
{
    error = error ? error : guest_socket_receive_probe(gs);
    if (error == EAGAIN) {
        return;
    }
    gs->ready = handle_empty_probe;
    if (error || guest_socket_send_probe(gs, true)) {
        finish(CONTAINER_OF(gs, struct dial, socket), RELAY_UNREACHABLE);
    }
}

static void
handle_proof(struct guest_socket *gs, int error)
{
    struct dial *d = CONTAINER_OF(gs, struct dial, socket);

    error = error ? error : guest_socket_receive_secret(gs);
    if (error == EAGAIN) {
        return;
    }
    if (error || !guest_socket_has_secret(gs, d->offer.proof)) {
        finish(d, RELAY_UNREACHABLE);
    } else {
        gs->ready = handle_full_probe;
        d->deadline = time_msec() + PROBES_MS;
        d->if_late = RELAY_MTU;
    }
}

static void
handle_connected(struct guest_socket *gs, int error)
{
    struct dial *d = CONTAINER_OF(gs, struct dial, socket);
    struct in6_addr ip;
    uint16_t port = 0;

    if (error && relay_cause_from_errno(guest_socket_get_error(gs))
                 == RELAY_NO_ROUTE) {
        finish(d, RELAY_NO_ROUTE);
        return;
    }
    d->deadline = d->end;
    d->if_late = RELAY_SLOW;
    if (error || guest_socket_get_address(gs, true, &ip, &port)
        || !IN6_ARE_ADDR_EQUAL(&ip, &d->offer.ip) || port != d->offer.port
        || guest_socket_send_secret(gs, d->offer.ticket)
        || guest_socket_watch(gs, EPOLLIN, handle_proof)) {
        finish(d, RELAY_UNREACHABLE);
    }
}

static void
handle_made(struct guest_socket *gs, int error)
{
    struct dial *d = CONTAINER_OF(gs, struct dial, socket);

    if (time_msec() + CONNECT_MS < d->end) {
        d->deadline = time_msec() + CONNECT_MS;
        d->if_late = RELAY_UNREACHABLE;
    }
    error = error ? error : guest_socket_watch(gs, EPOLLOUT, handle_connected);
    if (error) {
        finish(d, relay_cause_from_errno(error));
    }
}

/* Has 's' connect to the listener of 'offer'. */
void
direct_dial(struct session *s, const struct tunnel_purpose *purpose,
            const struct direct_offer *offer, direct_done_func *done)
{
    const struct port_msg_socket request = {
        .op = PORT_SOCKET_CONNECT, .first_port = offer->port,
        .n_addresses = IN6_IS_ADDR_UNSPECIFIED(&offer->from) ? 1 : 2,
        .addresses = { offer->ip, offer->from },
    };
    struct dial *d = xmalloc(sizeof *d);

    *d = (struct dial) { .purpose = *purpose, .offer = *offer, .done = done };
    d->deadline = d->end = time_msec() + DIRECT_STREAM_ENDPOINT_MS;
    d->if_late = RELAY_SLOW;
    ovs_list_push_back(&dials, &d->node);
    guest_socket_ask(&d->socket, s, &request, -1, handle_made);
}

void
direct_dial_run(void)
{
    long long int now = time_msec();
    struct dial *d = NULL;

    LIST_FOR_EACH_SAFE (d, node, &dials) {
        if (now < d->deadline) {
            continue;
        }
        if (d->if_late == RELAY_UNREACHABLE) {
            /* A busy agent may not have seen the connection yet. */
            handle_connected(&d->socket, 0);
        } else if (d->purpose.is_delayed(&d->purpose)) {
            d->deadline = d->end = now + DIRECT_STREAM_ENDPOINT_MS;
        } else {
            finish(d, d->if_late);
        }
    }
}

void
direct_dial_wait(void)
{
    const struct dial *d = NULL;

    LIST_FOR_EACH (d, node, &dials) {
        poll_timer_wait_until(d->deadline);
    }
}
