/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cm/cm.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/far-held.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/grace-period.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cm/cm-native.h"
#include "agent/cm/cm-private.h"
#include "agent/gateway/gateways.h"
#include "agent/gateway/vm-paths.h"
#include "agent/path/path.h"
#include "agent/peer/far-forms.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peers.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "hash.h"
#include "openvswitch/hmap.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "timeval.h"
#include "util.h"
#include "wire/cm-msg.h"
#include "wire/port-msg-cm.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_cm);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* How long a message waits for the connection to another host, and how many of
 * a session may. */
#define WAIT_MS 5000
#define MAX_WAITING 64

/* Of two programs one may ask before the other listens, which a network's
 * delay would hide: its request is tried again, at first after so long. */
#define TRY_MS 25

/* So long a KEEP with CM_MSG_FIRST waits for the answer that replaces it. */
#define FIRST_KEEP_MS 100

/* Partners of a session that are told of its end; others find out. */
#define MAX_PARTNERS 2048

/* Messages of one peer that may wait for a session.  The peer has to repeat
 * further ones. */
#define MAX_UNREAD 1024

/* In place of a host: a request waits for its gateway to start, or for the
 * verdict of the network's rules. */
#define OWN_HOST ""
#define TCP_PORT_SPACE 0x106U

/* A message to be sent again. */
struct waiting {
    struct ovs_list node;       /* In 'waiting', the oldest first. */
    struct cm_end *end;
    char *host;                 /* Not reached yet; NULL: nobody listened. */
    long long int deadline;
    struct port_msg_cm msg;
};

static struct hmap ends = HMAP_INITIALIZER(&ends);
static struct hmap services = HMAP_INITIALIZER(&services);
static struct ovs_list waiting = OVS_LIST_INITIALIZER(&waiting);
static long long int due = LLONG_MAX;   /* When the first has waited. */
static bool may_retry;                  /* What waits for OWN_HOST. */

/* Hosts whose control connections have broken or come up in this round. */
static struct sset changed_hosts = SSET_INITIALIZER(&changed_hosts);

static const uint8_t nobody[PORT_CM_ID_SIZE];

/* Returns 'msg', of a session of 'port', as "cm" in
 * Documentation/ref/agents.rst. */
static struct json *
cm_msg_to_json(const struct port_msg_cm *msg, const struct port *port)
{
    struct json *json = json_object_create();
    size_t n_bytes = msg->size;

    while (n_bytes && !msg->data[n_bytes - 1]) {
        n_bytes--;
    }
    json_object_put_string(json, "switch", port->bridge);
    json_object_put_string(json, "port", port->name);
    far_put_gid(json, "gid", msg->own_gid);
    far_put_bytes(json, "endpoint", msg->own, sizeof msg->own);
    far_put_gid(json, "peer_gid", msg->peer_gid);
    far_put_bytes(json, "peer", msg->peer, sizeof msg->peer);
    far_put_number(json, "service", msg->service);
    far_put_number(json, "tries", msg->tries);
    far_put_number(json, "size", msg->size);
    far_put_bytes(json, "data", msg->data, n_bytes);
    json_object_put(json, "gone",
                    json_boolean_create(msg->hdr.flags & PORT_CM_GONE));
    return json;
}

/* Reads 'json' into '*msg'.  Returns false if it is none. */
static bool
cm_msg_from_json(const struct json *json, struct port_msg_cm *msg)
{
    size_t n_bytes = strlen(far_get_string(json, "data")) / 2;

    memset(msg, 0, sizeof *msg);
    msg->hdr.flags = far_get_bool(json, "gone") ? PORT_CM_GONE : 0;
    far_get_gid(json, "gid", msg->own_gid);
    far_get_bytes(json, "endpoint", msg->own, sizeof msg->own);
    far_get_gid(json, "peer_gid", msg->peer_gid);
    far_get_bytes(json, "peer", msg->peer, sizeof msg->peer);
    msg->service = far_number(json, "service");
    msg->tries = far_number(json, "tries");
    msg->size = far_number(json, "size");
    return !port_cm_is_native(msg->own) && n_bytes <= msg->size
           && far_get_bytes(json, "data", msg->data, n_bytes);
}

/* Who takes part. */

static uint32_t
hash_id(const uint8_t id[PORT_CM_ID_SIZE])
{
    return hash_bytes(id, PORT_CM_ID_SIZE, 0);
}

/* Returns the end with 'id' at 'port', or NULL. */
struct cm_end *
cm_find_end(const struct port *port, const uint8_t id[PORT_CM_ID_SIZE])
{
    struct cm_end *end;

    HMAP_FOR_EACH_WITH_HASH (end, node, hash_id(id), &ends) {
        if (!memcmp(end->id, id, sizeof end->id)
            && end->session->port == port) {
            return end;
        }
    }
    return NULL;
}

/* Returns the end of 's', which calls itself 'id', or NULL if that is
 * another's name, or none. */
static struct cm_end *
get_end(struct session *s, const uint8_t id[PORT_CM_ID_SIZE])
{
    struct cm_end *end = cm_find_end(s->port, id);

    if (end) {
        return end->session == s ? end : NULL;
    } else if (!memcmp(id, nobody, sizeof nobody) || port_cm_is_native(id)
               || s->cm) {
        return NULL;
    }
    end = xzalloc(sizeof *end);
    end->session = s;
    memcpy(end->id, id, sizeof end->id);
    hmap_init(&end->partners);
    ovs_list_init(&end->services);
    hmap_insert(&ends, &end->node, hash_id(id));
    s->cm = end;
    cm_native_end_created(end);
    return end;
}

struct service *
cm_find_service(const struct port *port, uint32_t number)
{
    struct service *service;

    HMAP_FOR_EACH_WITH_HASH (service, node, hash_int(number, 0), &services) {
        if (service->number == number && service->end->session->port == port) {
            return service;
        }
    }
    return NULL;
}

/* Answers the CM_LISTEN of 'service' with 'error', if it still waits. */
void
cm_answer_listen(struct service *service, int error)
{
    const struct port_msg_hdr request = { .type = PORT_MSG_CM_LISTEN,
                                          .xid = service->xid };

    if (service->unanswered) {
        service->unanswered = false;
        session_send_error(service->end->session, &request, error);
    }
}

void
cm_remove_service(struct service *service)
{
    cm_answer_listen(service, 0);
    cm_native_unlisten(service);
    hmap_remove(&services, &service->node);
    ovs_list_remove(&service->end_node);
    service->end->n_services--;
    free(service);
}

/* 's' says what it is called, and which service is to be had there.  Returns
 * 0, a positive errno, or EINPROGRESS if the answer waits for the bridge. */
static int
listen_to(struct session *s, const struct port_msg_cm_listen *msg)
{
    struct cm_end *end = get_end(s, msg->own);

    if (!end) {
        return EEXIST;
    } else if (!msg->service) {
        return 0;
    }
    struct service *service = cm_find_service(s->port, msg->service);
    if (!msg->on) {
        if (service && service->end == end) {
            cm_remove_service(service);
        }
        return 0;
    } else if (service && service->end != end) {
        return EADDRINUSE;
    } else if (service) {
        service->listens = msg->on != PORT_CM_BOUND;
        return 0;
    } else if (end->n_services >= PORT_CM_MAX_SERVICES) {
        return ENOSPC;
    }
    if (msg->service == CM_SERVICE_ANY && !s->port->mobility.turn.image) {
        s->port->vm_due = 0;
    }
    service = xzalloc(sizeof *service);
    service->end = end;
    service->number = msg->service;
    service->listens = msg->on != PORT_CM_BOUND;
    end->n_services++;
    hmap_insert(&services, &service->node, hash_int(service->number, 0));
    ovs_list_push_back(&end->services, &service->end_node);
    service->xid = msg->hdr.xid;
    service->unanswered = cm_native_listen(service);
    return service->unanswered ? EINPROGRESS : 0;
}

void
cm_handle_listen(struct session *s, const struct port_msg_hdr *hdr,
                 int fds[] OVS_UNUSED)
{
    int error = listen_to(s, (const struct port_msg_cm_listen *) hdr);

    if (error != EINPROGRESS) {
        session_send_error(s, hdr, error);
    }
}

/* Does 'gid' mean a port to 'port'?  Those of other switches and VLANs count,
 * so that a program does not take their addresses for the host's.  Refusals
 * tell it as much already. */
static bool
is_of_port(const struct port *port, const uint8_t gid[16])
{
    const struct path_view *view = registry_get_view();
    struct path_decision d;

    path_decide(view, &port->path, gid, PORT_QP_RC, &d);
    return !d.native && path_view_has_port(view, gid, false);
}

void
cm_handle_lookup(struct session *s, const struct port_msg_hdr *hdr,
                 int fds[] OVS_UNUSED)
{
    const struct path_view *view = registry_get_view();
    const uint8_t *gid = ((const struct port_msg_cm_lookup *) hdr)->gid;
    struct path_decision d;

    path_decide(view, &s->port->path, gid, PORT_QP_RC, &d);
    session_send_error(s, hdr, is_of_port(s->port, gid) ? EEXIST
                               : d.native && port_is_native(s->port) ? EREMOTE
                               : registry_is_resuming() ? ENOBUFS : ENOENT);
}

/* Returns an array of the services that 's' listens for, in no order. */
struct json *
cm_services_to_json(const struct session *s)
{
    struct json *array = json_array_create_empty();
    const struct service *service;

    if (s->cm) {
        LIST_FOR_EACH (service, end_node, &s->cm->services) {
            if (service->listens) {
                json_array_add(array, json_integer_create(service->number));
            }
        }
    }
    return array;
}

/* Partners. */

/* Returns who calls himself 'id' at 'gid', or NULL. */
static struct partner *
find_partner(const struct cm_end *end, const uint8_t id[PORT_CM_ID_SIZE],
             const uint8_t gid[16])
{
    struct partner *p;

    HMAP_FOR_EACH_WITH_HASH (p, node, hash_id(id), &end->partners) {
        if (!memcmp(p->id, id, sizeof p->id)
            && !memcmp(p->gid, gid, sizeof p->gid)) {
            return p;
        }
    }
    return NULL;
}

/* 'end' has to do with 'id' at 'gid', which it knows by its own 'own_gid'. */
static void
note_partner(struct cm_end *end, const uint8_t id[PORT_CM_ID_SIZE],
             const uint8_t own_gid[16], const uint8_t gid[16])
{
    if (!memcmp(id, nobody, sizeof nobody) || find_partner(end, id, gid)
        || hmap_count(&end->partners) >= MAX_PARTNERS) {
        return;
    }
    struct partner *p = xzalloc(sizeof *p);
    memcpy(p->id, id, sizeof p->id);
    memcpy(p->own_gid, own_gid, sizeof p->own_gid);
    memcpy(p->gid, gid, sizeof p->gid);
    hmap_insert(&end->partners, &p->node, hash_id(id));
}

void
cm_remove_partner(struct cm_end *end, struct partner *p)
{
    if (p) {
        hmap_remove(&end->partners, &p->node);
        free(p);
    }
}

/* Delivering. */

/* Sends 'msg' to 'end', at the cost of the peer that it names. */
void
cm_tell(const struct cm_end *end, const struct port_msg_cm *msg)
{
    session_send_for(end->session, backlog_cause_of(msg->peer_gid), msg,
                     sizeof *msg, NULL, 0);
}

/* 'msg', from another port, is for 'port'.  Returns 0; ECONNREFUSED if nobody
 * takes it; ENOBUFS if now is not the time. */
int
cm_deliver(const struct port *port, const struct port_msg_cm *msg)
{
    bool gone = msg->hdr.flags & PORT_CM_GONE;
    struct port_msg_cm out = *msg;
    struct cm_end *end;

    if (memcmp(msg->peer, nobody, sizeof nobody)) {
        end = cm_find_end(port, msg->peer);
    } else {
        struct service *service = cm_find_service(port, msg->service);

        if (!service && msg->service) {
            service = cm_find_service(port, CM_SERVICE_ANY);
        }
        end = service && service->listens ? service->end : NULL;
    }
    if (!end || vm_session_leaves(end->session)
        || (end->session->vm && end->session->vm->presence == PORT_VM_ABSENT
            && vm_session_is_awaited(port))) {
        return vm_session_is_awaited(port) ? ENOBUFS : ECONNREFUSED;
    } else if (gone && !find_partner(end, msg->own, msg->own_gid)) {
        return 0;                       /* It never heard of that. */
    } else if (!gone
               && !session_takes(end->session, backlog_cause_of(msg->own_gid),
                                 MAX_UNREAD)) {
        return ENOBUFS;
    }
    memcpy(out.own_gid, msg->peer_gid, sizeof out.own_gid);
    memcpy(out.peer_gid, msg->own_gid, sizeof out.peer_gid);
    memcpy(out.own, end->id, sizeof out.own);
    memcpy(out.peer, msg->own, sizeof out.peer);
    out.error = 0;
    port_msg_init(&out.hdr, PORT_MSG_CM, sizeof out, 0);
    if (gone) {
        out.hdr.flags = PORT_CM_GONE;
        cm_remove_partner(end, find_partner(end, out.peer, out.peer_gid));
    } else {
        note_partner(end, out.peer, out.own_gid, out.peer_gid);
    }
    cm_tell(end, &out);
    return 0;
}

static bool
is_first_keep(const struct port_msg_cm *msg)
{
    return msg->data[offsetof(struct cm_msg, flags)] & CM_MSG_FIRST
           && msg->size == sizeof(struct cm_msg);
}

/* 'msg', which 'end' said, waits: for 'host', or, NULL, to be tried again. */
static void
put_off(struct cm_end *end, const struct port_msg_cm *msg, const char *host)
{
    struct waiting *w = xmalloc(sizeof *w);

    w->end = end;
    w->host = nullable_xstrdup(host);
    w->deadline = time_msec() + (host ? WAIT_MS
                                 : is_first_keep(msg) ? FIRST_KEEP_MS
                                 : TRY_MS << msg->tries / 3);
    w->msg = *msg;
    end->n_waiting++;
    ovs_list_push_back(&waiting, &w->node);
    due = MIN(due, w->deadline);
}

/* Returns 'error', or ENOBUFS where it may come from this agent's being new:
 * then it may be different soon. */
static int
unless_new(int error)
{
    return registry_is_resuming() ? ENOBUFS : error;
}

/* Is the process of the gateway at 'port' known, or known to have ended?  A
 * new agent then expects no further session there. */
static bool
is_settled_gateway(const struct port *port)
{
    const struct gateway *g = gateways_find_owner(port);
    bool is_settled = g && g->process.socket.fd < 0;
    const struct session *s = NULL;

    if (g) {
        LIST_FOR_EACH (s, node, &port->sessions) {
            is_settled = is_settled || s->cm;
        }
    }
    return is_settled;
}

/* As cm_deliver(), but a named endpoint may be yet to find a new agent. */
static int
deliver_or_await(const struct port *port, const struct port_msg_cm *msg)
{
    int error = cm_deliver(port, msg);

    return error == ECONNREFUSED && memcmp(msg->peer, nobody, sizeof nobody)
           && !is_settled_gateway(port) ? unless_new(error) : error;
}

/* Returns the same for each repeat of the request 'msg'. */
uint32_t
cm_hash_attempt(const struct port_msg_cm *msg)
{
    return hash_bytes(msg->data, MIN(msg->size, sizeof msg->data),
                      hash_id(msg->own));
}

/* Records that the switch refuses 'msg' with 'error', if it is a request for a
 * connection.  It is from 'port', or else from 'host' for 'port'. */
static void
note_denial(const struct port *port, const char *host,
            const struct port_msg_cm *msg, int error)
{
    if (memcmp(msg->peer, nobody, sizeof nobody) || error == ECONNREFUSED
        || error == ENOBUFS) {
        return;
    }
    denials_explain(&(struct denial) {
        .port = port,
        .kind = "rdma_cm",
        .peer_gid = host ? msg->own_gid : msg->peer_gid,
        .from_host = host,
        .attempt = cm_hash_attempt(msg),
    }, PORT_QP_RC,
       error == EADDRNOTAVAIL ? "the source address is not the port's; add "
                                  "it to options:ip"
       : "the peer's host refuses it or is not reached; see pvrdma/show here "
         "and pvrdma/history there");
}

/* Does a port that the view lacks not exist?  A database that was made anew
 * has yet to be filled. */
static bool
knows_ports(void)
{
    return cluster_is_connected() && !grace_period_is_open();
}

/* 'msg', which 'end' said, was not delivered.  'has_no_port' is true if the
 * peer's port is known to be gone, although the view still has it. */
static void
give_back(struct cm_end *end, const struct port_msg_cm *msg, int error,
          bool has_no_port)
{
    bool asks = !memcmp(msg->peer, nobody, sizeof nobody);
    struct port_msg_cm out = *msg;

    if (error == ECONNREFUSED && asks && msg->tries < CM_MAX_TRIES) {
        if (end->n_waiting < MAX_WAITING) {
            put_off(end, msg, NULL);
            return;
        }
        error = ENOBUFS;
    } else if (error == ECONNREFUSED && asks) {
        error = unless_new(error);
    } else if (error == ECONNREFUSED) {
        cm_remove_partner(end, find_partner(end, msg->peer, msg->peer_gid));
    }
    note_denial(end->session->port, NULL, msg, error);
    port_msg_init(&out.hdr, PORT_MSG_CM, sizeof out, 0);
    out.error = error;
    if (error == EHOSTUNREACH
        && (has_no_port
            || ((asks || (end->session->vm && knows_ports()))
                && !is_of_port(end->session->port, msg->peer_gid)))) {
        out.hdr.flags = PORT_CM_NO_PORT;
    }
    cm_tell(end, &out);
}

/* Tells 'end' to send the request 'msg' to its gateway.  Returns as route().
 */
static int
redirect(struct cm_end *end, const struct port_msg_cm *msg, const char **hostp)
{
    struct port_msg_cm out = *msg;

    if (!session_is_trusted_vm(end->session)
        || !(msg->data[offsetof(struct cm_msg, flags)] & CM_MSG_FOLLOWS)
        || msg->service >> 16 != TCP_PORT_SPACE) {
        return EOPNOTSUPP;
    }

    const uint8_t *gid = gateways_ask(end->session->port, msg->peer_gid);
    if (!gid) {
        *hostp = OWN_HOST;
        return EAGAIN;
    }
    port_msg_init(&out.hdr, PORT_MSG_CM, sizeof out, 0);
    out.hdr.flags = PORT_CM_REDIRECT;
    out.error = EREMCHG;
    out.service = TCP_PORT_SPACE << 16 | GATEWAY_PORT;
    memcpy(out.peer, gid, sizeof out.peer);
    cm_tell(end, &out);
    return 0;
}

/* 'msg' is a request of 'end' to an array.  NVMe's private data begin with a
 * format and the queue's number, of two bytes each. */
static void
note_array_request(const struct cm_end *end, const struct port_msg_cm *msg)
{
    const uint8_t *data = &msg->data[offsetof(struct cm_msg, private_data)];

    if (session_is_trusted_vm(end->session)
        && msg->data[offsetof(struct cm_msg, kind)] == CM_MSG_REQ) {
        vm_paths_note_request(end->session->port, msg->peer_gid,
                              data[2] || data[3]);
    }
}

/* Sends 'msg', of 'end', on its way.  Returns 0; EAGAIN, with the name in
 * '*hostp', if a host is not reached yet; or another errno. */
static int
route(struct cm_end *end, const struct port_msg_cm *msg, const char **hostp)
{
    const struct port *port = end->session->port;
    struct path_decision d;

    path_decide_pair(registry_get_view(), &port->path, msg->own_gid,
                     msg->peer_gid, PORT_QP_RC, NULL, &d);
    bool waits = d.dst && d.answer == PORT_ANSWER_WAITING;  /* For a host. */
    bool asks = !memcmp(msg->peer, nobody, sizeof nobody);

    /* Policy refuses without an errno. */
    if (asks && d.native && d.native->is_nvme && d.error) {
        note_array_request(end, msg);
    }
    if (asks && port->gateway_for) {
        return EACCES;
    } else if (asks && d.by_gateway) {
        return redirect(end, msg, hostp);
    } else if (asks && d.dst && d.verdict != PATH_VERDICT_PASS) {
        *hostp = OWN_HOST;
        return EAGAIN;
    } else if (asks && d.held_path) {
        return unless_new(ENETDOWN);    /* A request for a new connection. */
    } else if (d.answer == PORT_ANSWER_WAITING && !d.dst && !d.native) {
        return ENOBUFS;                 /* A VM is moving. */
    } else if (port_cm_is_native(msg->peer) || (asks && d.native)) {
        int error = cm_native_send(end, msg, &d);

        return error == ECONNREFUSED && !asks ? unless_new(error) : error;
    } else if ((d.path == PORT_PATH_NONE && !waits) || !d.dst) {
        return d.error ? d.error : unless_new(EHOSTUNREACH);
    } else if (!path_is_far(d.dst)) {
        return deliver_or_await(
            CONTAINER_OF(CONST_CAST(struct path_port *, d.dst), struct port,
                         path), msg);
    }
    *hostp = d.dst->host->name;
    peers_want(*hostp);
    if (!peers_is_up(*hostp)) {
        return EAGAIN;
    }
    peers_send(*hostp, "cm", cm_msg_to_json(msg, port));
    return 0;
}

/* Sends 'msg', of 'end', to another endpoint. */
static void
send_message(struct cm_end *end, const struct port_msg_cm *msg)
{
    const struct port *port = end->session->port;
    const char *host;
    int error = port_has_gid(port, msg->own_gid) ? route(end, msg, &host)
                                                 : EADDRNOTAVAIL;

    if (!error || error == EAGAIN) {
        note_partner(end, msg->peer, msg->own_gid, msg->peer_gid);
    }
    if (error == EAGAIN && end->n_waiting < MAX_WAITING) {
        put_off(end, msg, host);
    } else if (error) {
        give_back(end, msg, error == EAGAIN ? ENOBUFS : error, false);
    }
}

static void
stop_waiting(struct waiting *w)
{
    ovs_list_remove(&w->node);
    w->end->n_waiting--;
    free(w->host);
    free(w);
}

static bool
is_far(const struct port *port, const uint8_t gid[16])
{
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, gid, PORT_QP_RC, &d);
    return d.dst && path_is_far(d.dst);
}

/* Drops the first KEEP of the connection of 'msg', if that still waits. */
static void
drop_first_keep(const struct cm_end *end, const struct port_msg_cm *msg)
{
    const size_t from = offsetof(struct cm_msg, from);
    struct waiting *w;

    LIST_FOR_EACH (w, node, &waiting) {
        if (w->end == end && is_first_keep(&w->msg)
            && !memcmp(&w->msg.data[from], &msg->data[from],
                       sizeof(uint32_t))) {
            stop_waiting(w);
            return;
        }
    }
}

void
cm_handle_message(struct session *s, const struct port_msg_hdr *hdr,
                  int fds[] OVS_UNUSED)
{
    struct port_msg_cm msg = *(const struct port_msg_cm *) hdr;
    struct cm_end *end = get_end(s, msg.own);

    if (!end || msg.size > sizeof msg.data) {
        session_violation(s, "a connection message that cannot be");
        return;
    }
    msg.tries = 0;
    msg.hdr.flags = 0;
    if (end->n_waiting) {
        drop_first_keep(end, &msg);
    }
    if (is_first_keep(&msg) && end->n_waiting < MAX_WAITING / 2
        && is_far(s->port, msg.peer_gid)) {
        put_off(end, &msg, NULL);
    } else {
        send_message(end, &msg);
    }
}

/* 's' is about to be destroyed: tells its partners. */
void
cm_session_gone(struct session *s)
{
    struct cm_end *end = s->cm;
    struct service *service;
    struct waiting *w;
    struct partner *p;
    const char *host;

    if (!end) {
        return;
    }
    cm_native_end_gone(end);
    LIST_FOR_EACH_SAFE (w, node, &waiting) {
        if (w->end == end) {
            /* The peer must know this end to hear that it is gone. */
            if (is_first_keep(&w->msg)
                && port_has_gid(s->port, w->msg.own_gid)) {
                route(end, &w->msg, &host);
            }
            stop_waiting(w);
        }
    }
    HMAP_FOR_EACH_SAFE (p, node, &end->partners) {
        struct port_msg_cm msg = { .hdr.flags = PORT_CM_GONE };

        memcpy(msg.own_gid, p->own_gid, sizeof msg.own_gid);
        memcpy(msg.peer_gid, p->gid, sizeof msg.peer_gid);
        memcpy(msg.own, end->id, sizeof msg.own);
        memcpy(msg.peer, p->id, sizeof msg.peer);
        cm_remove_partner(end, p);         /* It may be itself. */
        if (memcmp(msg.peer, end->id, sizeof end->id)
            && !port_cm_is_native(msg.peer) && !vm_session_leaves(s)) {
            route(end, &msg, &host);
        }
    }
    hmap_destroy(&end->partners);
    LIST_FOR_EACH_SAFE (service, end_node, &end->services) {
        cm_remove_service(service);
    }
    hmap_remove(&ends, &end->node);
    free(end);
    s->cm = NULL;
}

/* Other hosts. */

/* Delivers 'msg' to 'port', if the port 'from' of 'host' may send it. */
static int
take_far(const struct port *port, const char *host, const char *from,
         const struct port_msg_cm *msg)
{
    bool asks = !memcmp(msg->peer, nobody, sizeof nobody);
    struct path_decision d;

    path_decide_pair(registry_get_view(), &port->path, msg->peer_gid,
                     msg->own_gid, PORT_QP_RC, NULL, &d);
    if (!asks) {
        path_decision_keep(&d);
    }
    if (!path_is_at(d.dst, host, from) || (asks && d.dst->gateway_for)) {
        return unless_new(EHOSTUNREACH);
    }
    return asks && d.verdict != PATH_VERDICT_PASS ? ENOBUFS
           : d.path == PORT_PATH_TCP || d.path == PORT_PATH_HCA
           ? deliver_or_await(port, msg) : unless_new(EHOSTUNREACH);
}

void
cm_handle_far(const char *host, const struct json *params)
{
    const char *bridge = far_get_name(params, "switch");
    const char *from = far_get_name(params, "port");
    struct port_msg_cm msg;

    if (!cm_msg_from_json(params, &msg)) {
        VLOG_WARN_RL(&rl, "host %s: a connection message that is not "
                     "understood", host);
        return;
    }
    const struct port *port = far_held_find_port(bridge, from, msg.peer_gid);
    int error = port ? take_far(port, host, from, &msg)
                     : unless_new(EHOSTUNREACH);
    if (error == EHOSTUNREACH && port
        && (port_stands_by(port)
            || logical_port_follows_vm(logical_port_lookup(bridge, from)))) {
        error = ENOBUFS;        /* One of the hosts has yet to see a move. */
    }
    if (error && !(msg.hdr.flags & PORT_CM_GONE)) {
        struct json *json = json_deep_clone(params);

        if (port) {
            note_denial(port, host, &msg, error);
        }
        far_put_number(json, "error", error);
        json_object_put(json, "no_port", json_boolean_create(!port));
        peers_send(host, "cm-failed", json);
    }
}

/* 'host' has given 'msg' of 'end' back, with 'params'.  That counts only where
 * such messages go to 'host', since a request may be sent again in the name of
 * 'end'. */
static void
take_back(struct cm_end *end, const char *host, const struct port_msg_cm *msg,
          const struct json *params)
{
    struct path_decision d;

    path_decide(registry_get_view(), &end->session->port->path, msg->peer_gid,
                PORT_QP_RC, &d);

    bool asks = !memcmp(msg->peer, nobody, sizeof nobody);
    if (path_is_at(d.dst, host, NULL)) {
        /* A gateway's port never moves, and a new agent has it at once.  The
         * database may hear of its end much later. */
        bool is_gone = !asks && d.dst->gateway_for
                       && far_get_bool(params, "no_port");

        give_back(end, msg,
                  is_gone ? EHOSTUNREACH : (int) far_number(params, "error"),
                  is_gone);
    } else if (!d.dst && !d.native && find_partner(end, msg->peer,
                                                   msg->peer_gid)) {
        give_back(end, msg, ENOBUFS, false);    /* The port went meanwhile. */
    }
}

/* 'host' could not deliver what a session of ours said to a port there. */
void
cm_handle_failed(const char *host, const struct json *params)
{
    struct port_msg_cm msg;
    struct cm_end *end;

    if (!cm_msg_from_json(params, &msg)) {
        return;
    }
    HMAP_FOR_EACH_WITH_HASH (end, node, hash_id(msg.own), &ends) {
        const struct port *port = end->session->port;

        if (!memcmp(end->id, msg.own, sizeof end->id)
            && port_has_gid(port, msg.own_gid)
            && session_takes(end->session, backlog_cause_of(msg.peer_gid),
                             SESSION_MAX_QUEUE)) {
            take_back(end, host, &msg, params);
        }
    }
}

/* Returns true if 'msg' of 'end' is from or for a pod.  An upgrade stops that
 * node's agent for longer than WAIT_MS, so the sender is to repeat it. */
static bool
concerns_pod(const struct cm_end *end, const struct port_msg_cm *msg)
{
    const struct port *port = end->session->port;
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, msg->peer_gid, PORT_QP_RC,
                &d);
    return port_is_of_pod(port)
           || (d.dst && d.dst->pod_namespace && d.dst->pod_namespace[0]);
}

/* Sends again what waits for 'host', or, NULL, what it is time for. */
static void
retry(const char *host)
{
    struct ovs_list old = OVS_LIST_INITIALIZER(&old);
    long long int now = time_msec();
    struct waiting *w;

    LIST_FOR_EACH_SAFE (w, node, &waiting) {
        if (host ? w->host && !strcmp(w->host, host) : now >= w->deadline) {
            ovs_list_remove(&w->node);
            ovs_list_push_back(&old, &w->node);
        }
    }
    LIST_FOR_EACH_SAFE (w, node, &old) {
        struct port_msg_cm msg = w->msg;
        struct cm_end *end = w->end;
        bool in_vain = w->host && !host;
        bool may_come = in_vain && (!strcmp(w->host, OWN_HOST)
                                    || peers_is_connecting(w->host));

        msg.tries += !w->host;
        stop_waiting(w);
        if (in_vain) {
            give_back(end, &msg, may_come || concerns_pod(end, &msg)
                                 ? ENOBUFS : EHOSTUNREACH, false);
        } else {
            send_message(end, &msg);
        }
    }
}

/* May messages between 'end' and 'p' have gone by one of 'changed_hosts'?  A
 * gateway's port can be gone before its host is missed. */
static bool
may_have_missed(const struct cm_end *end, const struct partner *p)
{
    struct path_decision d;

    path_decide_unjudged(registry_get_view(), &end->session->port->path,
                         p->gid, &d);
    return path_is_far(d.dst)
           ? sset_contains(&changed_hosts, d.dst->host->name)
           : end->session->vm && !d.dst && !port_cm_is_native(p->id);
}

static void
resume_partners(const struct cm_end *end)
{
    const struct partner *p = NULL;

    HMAP_FOR_EACH (p, node, &end->partners) {
        struct port_msg_cm msg = { .size = 0 };

        if (may_have_missed(end, p)
            && session_takes(end->session, backlog_cause_of(p->gid),
                             MAX_UNREAD)) {
            port_msg_init(&msg.hdr, PORT_MSG_CM, sizeof msg, 0);
            msg.hdr.flags = PORT_CM_RESUME;
            memcpy(msg.own_gid, p->own_gid, sizeof msg.own_gid);
            memcpy(msg.peer_gid, p->gid, sizeof msg.peer_gid);
            memcpy(msg.own, end->id, sizeof msg.own);
            memcpy(msg.peer, p->id, sizeof msg.peer);
            cm_tell(end, &msg);
        }
    }
}

/* The control connection to 'host' is up. */
void
cm_host_up(const char *host)
{
    retry(host);
    sset_add(&changed_hosts, host);
}

/* That connection has broken.  A connection to a gateway then asks until it
 * has an answer, which also keeps 'host' dialed. */
void
cm_host_down(const char *host)
{
    sset_add(&changed_hosts, host);
    poll_immediate_wake();
}

/* The switch changed: a request may have its verdict. */
void
cm_recheck(void)
{
    cm_native_recheck();
    may_retry = true;
    if (!ovs_list_is_empty(&waiting)) {
        poll_immediate_wake();
    }
}

/* 'has_new_gateway' is the result of this round's gateways_run(). */
void
cm_run(bool has_new_gateway)
{
    const struct waiting *w;

    if (has_new_gateway || may_retry) {
        may_retry = false;
        retry(OWN_HOST);
    }
    if (!sset_is_empty(&changed_hosts)) {
        const struct cm_end *end = NULL;

        HMAP_FOR_EACH (end, node, &ends) {
            resume_partners(end);
        }
        sset_clear(&changed_hosts);
    }
    if (time_msec() >= due) {
        retry(NULL);
        due = LLONG_MAX;
        LIST_FOR_EACH (w, node, &waiting) {
            due = MIN(due, w->deadline);
        }
    }
}

void
cm_wait(void)
{
    if (due != LLONG_MAX) {
        poll_timer_wait_until(due);
    }
}
