/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Port numbers: who has which, and who listens there. */

#include "ucma.h"

#include <errno.h>
#include <linux/capability.h>
#include <string.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/complain.h"
#include "endpoint/cm.h"

/* Ephemeral port numbers: the upper part of the kernel's default range, which
 * is 32768 to 60999. */
#define FIRST_PORT (61000 - N_PORTS)
#define N_PORTS 16384

/* So many of them may turn out to be another process's, one after another. */
#define MAX_DRAWS 100

/* Has 'id' its port number for itself until it is destroyed?  One that was
 * accepted has its listener's. */
static bool
has_number(const struct ucma_id *id)
{
    return id->conn.heard.kind != CM_MSG_REQ;
}

/* Is 'other' another id than 'id', with the same port number? */
static bool
shares_number(const struct ucma_id *id, const struct ucma_id *other)
{
    return other->number != id->number
           && other->port_space == id->port_space
           && ucma_addr_port(&other->src) == ucma_addr_port(&id->src);
}

/* May 'a' and 'b' have the same port number?  Returns 0, or what the kernel
 * says if not; the rule is that of its cma_check_port(). */
static int
compare_addresses(const struct ucma_id *a, const struct ucma_id *b)
{
    uint8_t gids[2][16];

    if (a->afonly && b->afonly
        && a->src.sa.sa_family != b->src.sa.sa_family) {
        return 0;
    } else if (ucma_addr_is_wild(&a->src) || ucma_addr_is_wild(&b->src)) {
        return EADDRNOTAVAIL;
    }
    ucma_addr_to_gid(&a->src, gids[0]);
    ucma_addr_to_gid(&b->src, gids[1]);
    return memcmp(gids[0], gids[1], sizeof gids[0]) ? 0 : EADDRINUSE;
}

/* May 'id' have its port number, or, 'listening', listen there?  Returns 0,
 * EADDRINUSE or EADDRNOTAVAIL. */
static int
check_number(const struct ucma_id *id, bool listening)
{
    struct list *all = ucma_id_all();
    int error = 0;

    for (struct list *node = all->next; node != all && !error;
         node = node->next) {
        const struct ucma_id *other = LIST_ELEMENT(node, struct ucma_id,
                                                   node);
        if (shares_number(id, other) && has_number(other)
            && (other->conn.state == CM_LISTENING || listening
                || !(id->reuses && other->reuses))) {
            error = compare_addresses(id, other);
        }
    }
    return error;
}

/* Gives 'id' another port number, one that no id has, or, 'shared', none but
 * connections.  Returns false if there is none. */
static bool
draw_from(struct ucma_id *id, bool shared)
{
    struct list *all = ucma_id_all();
    uint8_t taken[N_PORTS / 8] = { 0 };
    uint16_t random = 0;

    LIST_FOR_EACH (const struct ucma_id, other, node, all) {
        int n = ntohs(ucma_addr_port(&other->src)) - FIRST_PORT;
        if (n >= 0 && n < N_PORTS && other->port_space == id->port_space
            && has_number(other)
            && (!shared || other->conn.state <= CM_LISTENING)) {
            taken[n / 8] |= 1 << n % 8;
        }
    }
    if (getrandom(&random, sizeof random, GRND_NONBLOCK) < 0) {
        random = id->number;
    }
    for (unsigned int i = 0; i < N_PORTS; i++) {
        unsigned int n = (random + i) % N_PORTS;
        if (!(taken[n / 8] & 1 << n % 8)) {
            id->src.in.sin_port = htons(FIRST_PORT + n);
            return true;
        }
    }
    return false;
}

/* Gives 'id' any port number that is free here.  Returns 0 or
 * EADDRNOTAVAIL. */
static int
draw_number(struct ucma_id *id)
{
    id->drawn = true;
    return draw_from(id, false) || draw_from(id, true) ? 0 : EADDRNOTAVAIL;
}

/* Does this thread have CAP_NET_BIND_SERVICE? */
static bool
may_bind_reserved(void)
{
    struct __user_cap_header_struct header = {
        .version = _LINUX_CAPABILITY_VERSION_3,
    };
    struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = { { 0 } };

    return !syscall(SYS_capget, &header, data)
           && data[0].effective & CAP_TO_MASK(CAP_NET_BIND_SERVICE);
}

/* Gives 'id' the port number that it wants, or any.  Returns 0; EADDRINUSE;
 * EADDRNOTAVAIL if another id has the number at any address, or 'id' wants
 * that; EACCES for a privileged number. */
int
ucma_take_number(struct ucma_id *id)
{
    unsigned int number = ntohs(ucma_addr_port(&id->src));

    if (!number) {
        return draw_number(id);
    } else if (number < IPPORT_RESERVED && !may_bind_reserved()) {
        complain("rdma_cm", "port numbers below %d need CAP_NET_BIND_SERVICE; "
                 "grant it or choose a higher number", IPPORT_RESERVED);
        return EACCES;
    }
    return check_number(id, false);
}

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

/* Returns who listens for the request 'in', which came for 'port', or NULL.
 * '*anyp' tells whether the port number has a listener at 'port' at all, if
 * only for another address. */
struct ucma_id *
ucma_find_listener(const struct ucma_port *port, const struct port_msg_cm *in,
                   bool *anyp)
{
    struct list *all = ucma_id_all();
    struct ucma_id *best = NULL;
    int most = 0;

    *anyp = false;
    LIST_FOR_EACH (struct ucma_id, id, node, all) {
        if (id->conn.state == CM_LISTENING
            && ucma_service(id->port_space, ucma_addr_port(&id->src))
               == in->service) {
            int n = suits(id, port, in);
            *anyp = *anyp || !id->port || id->port == port;
            if (n > most) {
                most = n;
                best = id;
            }
        }
    }
    return best;
}

/* Listening.  The agents know port numbers alone, as services: ids that listen
 * at one number, but different addresses, share a service. */

/* Has another id than 'id' its port number at 'port'? */
static bool
is_served(const struct ucma_id *id, const struct ucma_port *port)
{
    struct list *all = ucma_id_all();

    LIST_FOR_EACH (const struct ucma_id, other, node, all) {
        if ((other->conn.state == CM_LISTENING || other->held)
            && shares_number(id, other)
            && (!other->port || other->port == port)) {
            return true;
        }
    }
    return false;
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
                : id->src.sa.sa_family ? check_number(id, true)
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
        error = draw_number(id);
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
        error = draw_number(id);
        error = error ? error : hold_number(number);
        id = ucma_id_find(number);
    }
    if (id && error) {
        ucma_unbind(id);
    }
    end();
    return error;
}
