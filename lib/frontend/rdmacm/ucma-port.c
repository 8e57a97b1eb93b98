/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Our ports as rdma_cm uses them: each by the session that it shares with a
 * context (fe-session.c).  And the lock, at whose end is said what was noted
 * meanwhile. */

#include "ucma.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/complain.h"
#include "base/container.h"
#include "base/high-fd.h"
#include "endpoint/cm.h"
#include "frontend/libibverbs/frontend.h"
#include "verbs/refusal.h"

/* Something to be said when the lock is free. */
struct word {
    struct list node;           /* In 'words'. */
    struct ucma_port *port;
    uint32_t service;           /* Has a new 'use'; or 0, to send 'msg'. */
    enum port_cm_use use;
    struct port_msg_cm msg;
};

_Static_assert(sizeof(struct word) <= RESERVE_BLOCK_SIZE, "reserve");

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct list words = { &words, &words };

static pthread_mutex_t ports_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t listeners_lock = PTHREAD_MUTEX_INITIALIZER;
static struct ucma_port *ports; /* Once made, they stay. */
static size_t n_ports;

void
ucma_lock(void)
{
    pthread_mutex_lock(&lock);
}

static struct word *
add_word(struct ucma_port *port)
{
    struct word *word = port->device ? reserve_alloc(sizeof *word) : NULL;

    if (word) {
        word->port = port;
        list_push_back(&words, &word->node);
    }
    return word;
}

/* 'msg' is to be sent from 'port'. */
void
ucma_say(struct ucma_port *port, const struct port_msg_cm *msg)
{
    struct word *word = add_word(port);

    if (word) {
        word->msg = *msg;
        if (msg->service && !port->attr.up) {
            refusal_report(port->device, REFUSAL_PATHS, REFUSAL_PORT_DOWN);
        }
    }
}

static void
add_service(struct ucma_port *port, uint32_t service, enum port_cm_use use)
{
    struct word *word = add_word(port);

    if (word) {
        word->service = service;
        word->use = use;
    }
}

/* 'service' is no longer to be had at 'port'. */
void
ucma_unlisten(struct ucma_port *port, uint32_t service)
{
    add_service(port, service, PORT_CM_UNUSED);
}

/* Releases the lock and says what was noted.  'within' is the port whose
 * device's mutex is held, or NULL. */
static void
unlock(const struct ucma_port *within)
{
    struct list said;

    list_init(&said);
    while (!list_is_empty(&words)) {
        struct list *node = words.next;
        list_remove(node);
        list_push_back(&said, node);
    }
    pthread_mutex_unlock(&lock);
    while (!list_is_empty(&said)) {
        struct word *word = LIST_ELEMENT(said.next, struct word, node);
        if (word->use) {
            cm_listen(word->port->device, word->service, word->use);
        } else if (word->service) {
            cm_unlisten(word->port->device, word->service);
        } else if (word->port == within) {
            cm_send_within(word->port->device, &word->msg);
        } else {
            cm_send(word->port->device, &word->msg);
        }
        list_remove(&word->node);
        reserve_free(word);
    }
}

void
ucma_unlock(void)
{
    unlock(NULL);
}

static void
explain_no_port(const struct ucma_port *port, const uint8_t gid[16])
{
    char text[INET6_ADDRSTRLEN];
    union ucma_addr addr;

    ucma_addr_from_gid(&addr, gid, 0);
    inet_ntop(addr.sa.sa_family,
              addr.sa.sa_family == AF_INET ? (void *) &addr.in.sin_addr
                                           : (void *) &addr.in6.sin6_addr,
              text, sizeof text);
    complain(text,
             "rdma_cm cannot connect, since no port has this address; %s",
             container_port_is_pods(port->fe->dir)
             ? "give the address of a pod that has a port, or its name in a "
               "headless Service (clusterIP: None), and not a Service's "
               "cluster IP"
             : "give an address that is in options:ip of the peer's port");
}

/* The core's calls.  The device's mutex is held: what is answered goes by the
 * same port. */

static void
handle_message(void *port_, const struct port_msg_cm *msg)
{
    struct ucma_port *port = port_;

    ucma_lock();
    if (port->device) {
        cm_get_attr_within(port->device, &port->attr);
        if (msg->hdr.flags & PORT_CM_NO_PORT) {
            explain_no_port(port, msg->peer_gid);
        }
        cm_table_receive(&port->conns, msg);
    }
    unlock(port);
}

static bool
say_again(void *port, bool new_agent)
{
    ucma_lock();
    bool any = ucma_say_again(port, new_agent);
    unlock(port);
    return any;
}

/* As in the kernel, an id that is bound to no one device hears nothing. */
static void
handle_removed(void *port)
{
    ucma_lock();
    LIST_FOR_EACH (struct ucma_id, id, node, ucma_id_all()) {
        if (id->port == port) {
            ucma_report_removal(id);
        }
    }
    unlock(port);
}

/* A thread that holds a lock does not come along into a child. */

static void
before_fork(void)
{
    pthread_mutex_lock(&lock);
}

static void
after_fork_in_parent(void)
{
    pthread_mutex_unlock(&lock);
}

static void
after_fork_in_child(void)
{
    ucma_ids_forget();
    ucma_numbers_forget();
    for (size_t i = 0; i < n_ports; i++) {
        ucma_init_conns(&ports[i]);
    }
    ucma_host_forget();
    pthread_mutex_unlock(&lock);
    ports_lock = listeners_lock
               = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
}

__attribute__((constructor))
static void
register_fork_handlers(void)
{
    pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
}

static struct ucma_port *
make_ports(size_t *np)
{
    size_t n = 0;

    while (fe_device_get(n)) {
        n++;
    }
    struct ucma_port *array = calloc(n + 1, sizeof *array);
    for (size_t i = 0; array && i < n; i++) {
        array[i].fe = fe_device_get(i);
        ucma_init_conns(&array[i]);
    }
    *np = array ? n : 0;
    return array;
}

/* Who listens at any address does so at 'port', too, which came late. */
static void
listen_at(struct ucma_port *port)
{
    struct list *all = ucma_id_all();

    LIST_FOR_EACH (const struct ucma_id, id, node, all) {
        if ((id->conn.state == CM_LISTENING || id->held) && !id->port) {
            add_service(port, ucma_service(id->port_space,
                                           ucma_addr_port(&id->src)),
                        ucma_service_use(id));
        }
    }
}

/* Keeps who listens, and where, as it is.  Not with the lock held. */
void
ucma_lock_listeners(void)
{
    pthread_mutex_lock(&listeners_lock);
}

void
ucma_unlock_listeners(void)
{
    pthread_mutex_unlock(&listeners_lock);
}

/* 'port', which is new, has 'device'. */
static void
set_device(struct ucma_port *port, struct device *device)
{
    ucma_lock_listeners();
    ucma_lock();
    port->device = device;
    listen_at(port);
    ucma_unlock();
    ucma_unlock_listeners();
}

/* Opens the session of 'port' for connection messages, in '*devicep'.  Returns
 * 0, or an errno value after a line on stderr. */
static int
open_port(struct ucma_port *port, struct device **devicep)
{
    static const struct device_ops ops = { .cm = handle_message,
                                           .cm_again = say_again,
                                           .cm_removed = handle_removed };
    struct device *device;
    int error = fe_session_open_cm(port->fe, &ops, port, &device);

    if (error) {
        return error;
    }
    error = cm_open(device);
    if (error) {
        complain(port->fe->dir, "the agent did not register the process for "
                 "rdma_cm: %s; see the log of ovs-pvrdmad", strerror(error));
        return error;
    }
    *devicep = device;
    return 0;
}

/* Sees to it that there is a session for each port whose agent is there, and
 * reads the ports' addresses.  Not with the lock held.
 *
 * Returns an errno value if no port has a session and a limit or a permission
 * refused one, otherwise 0: an agent that is absent may yet come. */
int
ucma_open_ports(void)
{
    bool any = false;
    int refusal = 0;

    pthread_mutex_lock(&ports_lock);
    if (!ports) {
        ports = make_ports(&n_ports);
    }
    for (size_t i = 0; i < n_ports; i++) {
        struct ucma_port *port = &ports[i];
        struct device *device = port->device;
        struct device_attr attr;

        if (device && !device_usable(device)) {
            device = NULL;              /* Our parent's. */
        }
        if (!device) {
            int error = open_port(port, &device);

            if (error && error != ENOENT && error != ECONNREFUSED) {
                refusal = error;
            }
        }
        if (device) {
            any = true;
            device_get_attr(device, &attr);
            ucma_lock();
            port->attr = attr;
            ucma_unlock();
            if (port->device != device) {
                set_device(port, device);
            }
        }
    }
    pthread_mutex_unlock(&ports_lock);
    return any ? 0 : refusal;
}

/* Keeps descriptors free for the channel that the connection of 'id' may need,
 * and for those of the other connections that are being set up.  Returns 0, or
 * an errno value after a line on stderr.  The lock is held. */
int
ucma_reserve_channel(const struct ucma_id *id)
{
    unsigned int n = 1;

    if (!id->port || !id->port->device) {
        return 0;
    }
    for (size_t i = 0; i < n_ports; i++) {
        n += ports[i].conns.n_expecting;
    }
    int error = high_fd_reserve(n);
    if (error) {
        refusal_report_resource(id->port->device, "take another connection",
                                error);
    }
    return error;
}

/* Reports that 'action' failed for want of the resource that 'error' stands
 * for, and has the agent count it if there is a session. */
void
ucma_explain_resource(const char *action, int error)
{
    struct device *device = NULL;

    pthread_mutex_lock(&ports_lock);
    for (size_t i = 0; i < n_ports && !device; i++) {
        if (ports[i].device && device_usable(ports[i].device)) {
            device = ports[i].device;
        }
    }
    pthread_mutex_unlock(&ports_lock);
    if (device) {
        refusal_report_resource(device, action, error);
    } else {
        complain_resource("rdma_cm", action, error);
    }
}

/* Explains why no port suits an address of 'family', if that is because none
 * has an IPv4 address.  Programs try the addresses of all network interfaces,
 * so a miss alone is no news.  The lock is held. */
void
ucma_explain_no_address(sa_family_t family)
{
    struct device *device = NULL;

    for (size_t i = 0; family == AF_INET && i < n_ports; i++) {
        for (uint32_t j = 0; ports[i].device && j < ports[i].attr.n_gids;
             j++) {
            union ucma_addr addr;

            ucma_addr_from_gid(&addr, ports[i].attr.gids[j].raw, 0);
            if (addr.sa.sa_family == family) {
                return;
            }
            device = device ? device : ports[i].device;
        }
    }
    if (device) {
        refusal_report(device, REFUSAL_ADDRESSES,
                       "the port has no IPv4 address for rdma_cm; set "
                       "options:ip of its Interface");
    }
}

/* Returns all ports, '*np' of them. */
struct ucma_port *
ucma_get_ports(size_t *np)
{
    *np = n_ports;
    return ports;
}
