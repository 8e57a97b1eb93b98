/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Listeners, and the port numbers that the agents keep for this process. */

#include "ucma.h"

#include <errno.h>
#include <string.h>

#include "endpoint/cm.h"

/* So many ephemeral port numbers may turn out to be another process's, one
 * after another. */
#define MAX_DRAWS 100

/* How well does 'id', which listens, suit the request 'in', which came for
 * 'port'?  0: not at all.  Who asks for a loopback address comes from the same
 * GID, of whatever kind that is. */
static int
suits(const struct ucma_id *id, const struct ucma_port *port,
      const struct port_msg_cm *in)
{
    bool loopback = !memcmp(in->own_gid, in->peer_gid, sizeof in->own_gid);
    union ucma_addr addr;

    if (!id->port) {
        ucma_addr_from_gid(&addr, in->own_gid, 0);
        return addr.sa.sa_family == id->src.sa.sa_family ? 2
               : loopback || !id->afonly;
    } else if (id->port != port) {
        return 0;
    }
    return memcmp(in->own_gid, id->sgid, sizeof in->own_gid) ? 0 : 4;
}

struct search {
    const struct ucma_port *port;
    const struct port_msg_cm *in;
    struct ucma_id *best;
    int most;                   /* suits() of 'best'. */
    bool any;
};

static bool
consider_listener(struct ucma_id *id, void *search_)
{
    struct search *search = search_;

    if (id->conn.state == CM_LISTENING) {
        int n = suits(id, search->port, search->in);

        search->any = search->any || !id->port || id->port == search->port;
        if (n > search->most) {
            search->most = n;
            search->best = id;
        }
    }
    return false;
}

/* Returns who listens for the request 'in', which came for 'port', or NULL.
 * '*anyp' tells whether the port number has a listener at 'port' at all, if
 * only for another address. */
struct ucma_id *
ucma_find_listener(const struct ucma_port *port, const struct port_msg_cm *in,
                   bool *anyp)
{
    struct search search = { .port = port, .in = in };

    ucma_visit_service(in->service, consider_listener, &search);
    *anyp = search.any;
    return search.best;
}

/* Listening.  The agents know port numbers alone, as services: ids that listen
 * at one number, but different addresses, share a service. */

struct place {
    uint32_t except;            /* An id's number. */
    const struct ucma_port *port;
};

static bool
serves(struct ucma_id *id, void *place_)
{
    const struct place *place = place_;

    return (id->conn.state == CM_LISTENING || id->held)
           && id->number != place->except
           && (!id->port || id->port == place->port);
}

/* Has another id than 'id' its port number at 'port'? */
static bool
is_served(const struct ucma_id *id, const struct ucma_port *port)
{
    return ucma_visit_service(
        ucma_service(id->port_space, ucma_addr_port(&id->src)), serves,
        &(struct place) { id->number, port });
}

/* The agents are to send requests for 'id' here no longer, unless another id
 * wants them. */
void
ucma_listen_no_more(const struct ucma_id *id)
{
    size_t n_ports;
    struct ucma_port *ports = ucma_get_ports(&n_ports);

    for (size_t i = 0; i < n_ports; i++) {
        if ((!id->port || id->port == &ports[i])
            && !is_served(id, &ports[i])) {
            ucma_unlisten(&ports[i],
                          ucma_service(id->port_space,
                                       ucma_addr_port(&id->src)));
        }
    }
}

/* Tells the agents that 'id' is bound, or listens.  Returns 0, ENODEV if there
 * is none, or what cm_listen() says.  The lock is released meanwhile. */
static int
tell_agents(const struct ucma_id *id)
{
    uint32_t service = ucma_service(id->port_space, ucma_addr_port(&id->src));
    size_t n_ports;
    struct ucma_port *ports = ucma_get_ports(&n_ports);
    int error = ENODEV;

    for (size_t i = 0; i < n_ports; i++) {
        if (!ports[i].device || (id->port && id->port != &ports[i])) {
            continue;
        }
        error = 0;
        if (id->conn.state == CM_LISTENING || !is_served(id, &ports[i])) {
            ucma_unlock();
            error = cm_listen(ports[i].device, service, ucma_service_use(id));
            ucma_lock();
        }
        if (error) {
            break;
        }
    }
    return error;
}

/* Lets the id with 'number', which is bound, listen.  Returns 0 or a positive
 * errno.  The lock is released meanwhile. */
static int
start(uint32_t number, uint32_t backlog)
{
    struct ucma_id *id = ucma_id_find(number);

    id->backlog = backlog;
    id->conn.state = CM_LISTENING;
    const struct ucma_id self = *id;
    int error = tell_agents(&self);
    id = ucma_id_find(number);
    if (!id) {                  /* Destroyed meanwhile. */
        error = ENOENT;
    } else if (error) {
        id->conn.state = CM_IDLE;
        id->backlog = 0;
    }
    if (error && (!id || !self.held)) {
        ucma_listen_no_more(&self);
    }
    return error;
}

/* As ucma_listen(), but who listens does not change meanwhile. */
static int
listen_alone(uint32_t number, uint32_t backlog)
{
    struct ucma_id *id = ucma_id_find(number);
    union ucma_addr any = { .sa = { .sa_family = AF_INET } };

    if (!id) {
        return ENOENT;
    }
    int error = id->conn.state != CM_IDLE || id->resolved ? EINVAL
                : id->src.sa.sa_family ? ucma_check_number(id, true)
                : ucma_bind(id, &any);
    if (error) {
        return error;
    }
    backlog = backlog && backlog < UCMA_MAX_BACKLOG ? backlog
                                                    : UCMA_MAX_BACKLOG;
    error = start(number, backlog);
    /* A number that we chose may be another process's.  librdmacm reads the
     * address again after listening. */
    for (int i = 0; error == EADDRINUSE && id->drawn && i < MAX_DRAWS; i++) {
        error = ucma_draw_number(id);
        error = error ? error : start(number, backlog);
    }
    return error;
}

/* What is between these happens while nobody else begins to listen.  The lock
 * is released meanwhile. */

static void
begin(void)
{
    ucma_unlock();
    ucma_lock_listeners();
    ucma_lock();
}

static void
end(void)
{
    ucma_unlock();              /* Says what is to be had no longer. */
    ucma_unlock_listeners();
    ucma_lock();
}

/* Makes the agents send requests for the id with 'number' here; 'backlog' of
 * them may wait to be read, 0: as many as we allow.  The lock is released
 * meanwhile.  Returns 0 or a positive errno. */
int
ucma_listen(uint32_t number, uint32_t backlog)
{
    begin();
    int error = listen_alone(number, backlog);
    end();
    if (!error) {
        ucma_side_listen(number);
    }
    return error;
}

/* Makes the agents keep the port number of the id with 'number', which is
 * bound, for it.  Returns 0, or EADDRINUSE if another process has it.  The
 * lock is released meanwhile. */
static int
hold_number(uint32_t number)
{
    struct ucma_id *id = ucma_id_find(number);

    if (!id || id->conn.state != CM_IDLE) {
        return 0;
    }
    const struct ucma_id self = *id;
    int error = tell_agents(&self);
    id = ucma_id_find(number);
    if (id && !error) {
        id->held = true;
    } else {
        ucma_listen_no_more(&self);
    }
    return error == EADDRINUSE ? error : 0;     /* It works without. */
}

/* Binds the id with 'number' to 'addr'.  Returns 0 or what ucma_bind() says;
 * EADDRINUSE also if another process has the port number that the program
 * chose.  The lock is released meanwhile. */
int
ucma_bind_number(uint32_t number, const union ucma_addr *addr)
{
    struct ucma_id *id = ucma_id_find(number);
    int error = id ? ucma_bind(id, addr) : ENOENT;

    if (error == EADDRNOTAVAIL && !ucma_addr_is_of_port(addr)) {
        return ucma_side_bind(number, addr);
    } else if (error) {
        return error;
    }
    begin();
    error = hold_number(number);
    id = ucma_id_find(number);
    for (int i = 0; error && id && id->drawn && i < MAX_DRAWS; i++) {
        error = ucma_draw_number(id);
        error = error ? error : hold_number(number);
        id = ucma_id_find(number);
    }
    if (id && error) {
        ucma_unbind(id);
    }
    end();
    return error;
}
