/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The listening end of agent/stream/direct-stream.h. */

#include <config.h>

#include "agent/stream/direct-stream.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "agent/config/host-config.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

/* Connections without a ticket yet, beyond one for each expected stream. */
#define MAX_STRANGERS 8

/* One session's.  Only direct_listen_run() frees a listener. */
struct listener {
    struct ovs_list node;       /* In 'listeners'. */
    struct port_msg_socket request;
    struct guest_socket socket;
    enum relay_cause failure;   /* Ends all of 'expected'. */
    struct in6_addr ip;
    uint16_t port;              /* 0 until the endpoint has answered. */
    struct ovs_list expected;   /* "struct expected"s. */
    struct ovs_list callers;    /* "struct caller"s, the oldest first. */
};

struct expected {
    struct ovs_list node;
    struct tunnel_purpose purpose;
    struct direct_offer offer;  /* Its 'port' is 0 until it is made. */
    direct_offer_func *offered;
    direct_done_func *done;
    long long int deadline;     /* For the offer, and then for the stream. */
    struct guest_socket socket; /* The connection that has shown the ticket. */
};

/* A connection that has not shown a ticket. */
struct caller {
    struct ovs_list node;
    struct listener *listener;
    struct guest_socket socket;
};

static struct ovs_list listeners = OVS_LIST_INITIALIZER(&listeners);
static const struct host_config *host;

/* 'hc' must stay valid. */
void
direct_listen_configure(const struct host_config *hc)
{
    host = hc;
}

/* --- Expected streams --- */

static void
finish(struct expected *e, enum relay_cause cause)
{
    int fd = cause ? -1 : guest_socket_steal(&e->socket);

    ovs_list_remove(&e->node);
    guest_socket_uninit(&e->socket);
    if (e->offer.port) {
        e->done(&e->purpose, cause, fd);
    } else {
        e->offered(&e->purpose, cause, NULL);
    }
    free(e);
}

static void
handle_probe(struct guest_socket *gs, int error)
{
    error = error ? error : guest_socket_receive_probe(gs);
    if (error != EAGAIN) {
        finish(CONTAINER_OF(gs, struct expected, socket),
               error || guest_socket_send_probe(gs, false)
               ? RELAY_UNREACHABLE : RELAY_NO_CAUSE);
    }
}

/* Takes over 'fd', on which the ticket of 'e' has come. */
static void
greet(struct expected *e, int fd)
{
    struct guest_socket *gs = &e->socket;

    guest_socket_adopt(gs, fd);
    if (guest_socket_send_secret(gs, e->offer.proof)
        || guest_socket_send_probe(gs, true)
        || guest_socket_watch(gs, EPOLLIN, handle_probe)) {
        finish(e, RELAY_UNREACHABLE);
    }
}

/* --- Callers --- */

static void
caller_destroy(struct caller *c)
{
    ovs_list_remove(&c->node);
    guest_socket_uninit(&c->socket);
    free(c);
}

static void
handle_ticket(struct guest_socket *gs, int error)
{
    struct caller *c = CONTAINER_OF(gs, struct caller, socket);
    struct expected *e = NULL;

    error = error ? error : guest_socket_receive_secret(gs);
    if (error == EAGAIN) {
        return;
    }
    LIST_FOR_EACH (e, node, &c->listener->expected) {
        if (!error && guest_socket_has_secret(gs, e->offer.ticket)
            && e->socket.fd < 0) {
            greet(e, guest_socket_steal(gs));
            break;
        }
    }
    caller_destroy(c);
}

static guest_socket_func handle_call;

static void
handle_accepted(struct guest_socket *gs, int error)
{
    struct caller *c = CONTAINER_OF(gs, struct caller, socket);
    struct listener *l = c->listener;

    if (error || guest_socket_watch(gs, EPOLLIN, handle_ticket)) {
        caller_destroy(c);
    }
    if ((error && error != EAGAIN && error != ECONNABORTED)
        || guest_socket_watch(&l->socket, EPOLLIN, handle_call)) {
        l->failure = RELAY_NO_SOCKET;
    }
}

/* The endpoint gets one request at a time. */
static void
handle_call(struct guest_socket *gs, int error)
{
    static const struct port_msg_socket request = { .op = PORT_SOCKET_ACCEPT };
    struct listener *l = CONTAINER_OF(gs, struct listener, socket);
    struct session *s = session_lookup(gs->session);

    guest_socket_unwatch(gs);
    if (error || !s) {
        l->failure = RELAY_NO_SOCKET;
        return;
    }
    if (ovs_list_size(&l->callers)
        >= ovs_list_size(&l->expected) + MAX_STRANGERS) {
        caller_destroy(CONTAINER_OF(ovs_list_front(&l->callers), struct caller,
                                    node));
    }

    struct caller *c = xmalloc(sizeof *c);
    c->listener = l;
    ovs_list_push_back(&l->callers, &c->node);
    guest_socket_ask(&c->socket, s, &request, gs->fd, handle_accepted);
}

/* --- Listeners --- */

/* Otherwise an endpoint could make its peer connect anywhere. */
static bool
is_as_requested(const struct listener *l)
{
    for (size_t i = 0; i < l->request.n_addresses; i++) {
        if (IN6_ARE_ADDR_EQUAL(&l->ip, &l->request.addresses[i])) {
            return l->port >= l->request.first_port
                   && l->port <= l->request.last_port;
        }
    }
    return false;
}

static void
handle_listening(struct guest_socket *gs, int error)
{
    struct listener *l = CONTAINER_OF(gs, struct listener, socket);

    if (error) {
        l->failure = relay_cause_from_errno(error);
    } else if (guest_socket_get_address(gs, false, &l->ip, &l->port)
               || !is_as_requested(l)
               || guest_socket_watch(gs, EPOLLIN, handle_call)) {
        l->failure = RELAY_NO_SOCKET;
    }
}

/* A process in the host's network uses the tunnel's address, and any other
 * one of its port's. */
static struct listener *
listener_create(struct session *s)
{
    struct listener *l = xzalloc(sizeof *l);
    struct port_msg_socket *r = &l->request;
    const struct port_options *options = &s->port->options;

    r->op = PORT_SOCKET_LISTEN;
    r->first_port = host->first_stream_port;
    r->last_port = host->last_stream_port;
    if (host->has_encap) {
        r->addresses[r->n_addresses++] = host->encap_ip;
    }
    for (size_t i = 0; i < options->n_ips
                       && r->n_addresses < ARRAY_SIZE(r->addresses); i++) {
        if (!IN6_IS_ADDR_LINKLOCAL(&options->ips[i])) {
            r->addresses[r->n_addresses++] = options->ips[i];
        }
    }
    ovs_list_init(&l->expected);
    ovs_list_init(&l->callers);
    ovs_list_push_back(&listeners, &l->node);
    guest_socket_ask(&l->socket, s, r, -1, handle_listening);
    return l;
}

static struct listener *
listener_get(struct session *s)
{
    struct listener *l = NULL;

    LIST_FOR_EACH (l, node, &listeners) {
        if (l->socket.session == s->id && !l->failure) {
            return l;
        }
    }
    return listener_create(s);
}

static void
listener_destroy(struct listener *l)
{
    struct caller *c = NULL;

    LIST_FOR_EACH_SAFE (c, node, &l->callers) {
        caller_destroy(c);
    }
    guest_socket_uninit(&l->socket);
    ovs_list_remove(&l->node);
    free(l);
}

/* Has 's' listen for a stream.  Calls 'offered' and, unless that gets a cause,
 * later 'done'. */
void
direct_listen(struct session *s, const struct tunnel_purpose *purpose,
              direct_offer_func *offered, direct_done_func *done)
{
    struct expected *e = xzalloc(sizeof *e);

    guest_socket_adopt(&e->socket, -1);
    e->purpose = *purpose;
    e->offered = offered;
    e->done = done;
    e->deadline = time_msec() + DIRECT_STREAM_ENDPOINT_MS;
    if (getentropy(e->offer.ticket, sizeof e->offer.ticket)
        || getentropy(e->offer.proof, sizeof e->offer.proof)) {
        ovs_fatal(errno, "getentropy");
    }
    ovs_list_push_back(&listener_get(s)->expected, &e->node);
}

static void
run_expected(const struct listener *l, struct expected *e, long long int now)
{
    if (!l->failure && l->port && !e->offer.port) {
        e->offer.ip = l->ip;
        e->offer.port = l->port;
        e->deadline = now + TUNNEL_TICKET_MS;
        e->offered(&e->purpose, RELAY_NO_CAUSE, &e->offer);
    } else if (l->failure) {
        finish(e, l->failure);
    } else if (now >= e->deadline && e->purpose.is_delayed(&e->purpose)) {
        e->deadline = now + TUNNEL_TICKET_MS;
    } else if (now >= e->deadline) {
        finish(e, RELAY_SLOW);
    }
}

void
direct_listen_run(void)
{
    long long int now = time_msec();
    struct listener *l = NULL;
    struct expected *e = NULL;

    LIST_FOR_EACH_SAFE (l, node, &listeners) {
        LIST_FOR_EACH_SAFE (e, node, &l->expected) {
            run_expected(l, e, now);
        }
        if (ovs_list_is_empty(&l->expected)) {
            listener_destroy(l);
        }
    }
}

void
direct_listen_wait(void)
{
    const struct listener *l = NULL;
    const struct expected *e = NULL;

    LIST_FOR_EACH (l, node, &listeners) {
        if (l->failure || ovs_list_is_empty(&l->expected)) {
            poll_immediate_wake();
        }
        LIST_FOR_EACH (e, node, &l->expected) {
            poll_timer_wait_until(l->port && !e->offer.port ? 0 : e->deadline);
        }
    }
}
