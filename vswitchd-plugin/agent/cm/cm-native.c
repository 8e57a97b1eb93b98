/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cm/cm-native.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/native-channel.h"
#include "agent/channel/roce-channel.h"
#include "agent/cluster/cluster.h"
#include "agent/cm/bridge-link.h"
#include "agent/cm/cm-private.h"
#include "agent/port/active-ports.h"
#include "agent/port/denials.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/helper.h"
#include "agent/util/history.h"
#include "hash.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"
#include "wire/cm-msg.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_cm_native);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* Messages that may wait for a bridge; a session repeats those beyond. */
#define MAX_UNREAD 1024

/* The pause before a bridge that has failed is started again. */
#define RESTART_MS 2000

#define PORT_SPACE_TCP 0x106    /* RDMA_PS_TCP. */
#define QP_TYPE_UD 4            /* IBV_QPT_UD. */
#define REJ_CONSUMER 28         /* IBTA 12.6.7.2. */

struct bridge {
    struct bridge_link link;
    char *port;                 /* Its name; the port may be gone. */
    struct bridge_config config;        /* As it was sent last. */
    uint32_t listen_hash;       /* Of options:native-listen, likewise. */
};

static struct shash bridges = SHASH_INITIALIZER(&bridges);      /* By port. */
static long long int recheck_at = LLONG_MAX;
static bool leaving;            /* The agent is about to exit. */

static void handle_bridge(struct bridge_link *, struct bridge_msg *);

/* Iterates over the sessions S of PORT that take part in rdma_cm. */
#define FOR_EACH_CM_SESSION(S, PORT) \
    LIST_FOR_EACH (S, node, &(PORT)->sessions) if ((S)->cm)

static struct bridge *
find_bridge(const struct port *port)
{
    return shash_find_data(&bridges, port->name);
}

static void
send_cm(struct bridge *b, enum bridge_msg_type type,
        const struct port_msg_cm *cm, int fd)
{
    struct bridge_msg msg = { .version = BRIDGE_MSG_VERSION, .type = type };

    msg.cm = *cm;
    bridge_link_send(&b->link, &msg, fd);
}

/* Sends a message of 'type' about 'end' and 'service'. */
static void
tell(struct bridge *b, enum bridge_msg_type type, const struct cm_end *end,
     uint32_t service)
{
    struct port_msg_cm cm = { .service = service };

    memcpy(cm.own, end->id, sizeof cm.own);
    send_cm(b, type, &cm,
            type == BRIDGE_ATTACH ? end->session->process.fd : -1);
}

/* Configuration. */

/* Adds 'gid' of 'port' to 'config' if an uplink that is up has it. */
static void
add_gid(struct bridge_config *config, const struct port *port,
        const uint8_t gid[16])
{
    size_t n = 0;
    const struct path_uplink *uplinks = uplinks_get_paths(&n);

    for (size_t i = 0; i < n; i++) {
        const struct path_uplink *u = &uplinks[i];
        const struct hca_gid *found = path_uplink_find_gid(u, &port->path,
                                                           gid);
        if (found && u->up && !strcmp(u->bridge, port->bridge)) {
            struct bridge_gid *g = &config->gids[config->n_gids++];

            memcpy(g->raw, gid, sizeof g->raw);
            ovs_strlcpy(g->device, u->device, sizeof g->device);
            g->traffic_class = uplinks_get(i)->options.traffic_class;
            g->index = found->index;
            return;
        }
    }
}

/* Fills '*config' for 'port', which may be NULL.  Returns false if the port
 * has no address at which native endpoints could reach it. */
static bool
make_config(const struct port *port, struct bridge_config *config)
{
    memset(config, 0, sizeof *config);
    if (port && port_is_native(port)) {
        config->max_conns = port->options.max_qp;
        for (size_t i = 0; i < port->id.n_gids; i++) {
            add_gid(config, port, port->id.gids[i]);
        }
    }
    return config->n_gids > 0;
}

static void
configure(struct bridge *b, const struct bridge_config *config)
{
    if (memcmp(&b->config, config, sizeof *config) != 0) {
        struct bridge_msg msg = { .version = BRIDGE_MSG_VERSION,
                                  .type = BRIDGE_CONFIGURE,
                                  .config = *config };

        b->config = *config;
        bridge_link_send(&b->link, &msg, -1);
    }
}

static uint32_t
hash_listen(const struct port *port)
{
    return hash_bytes(port->options.native_listen,
                      sizeof port->options.native_listen, 0);
}

/* Returns the bridge of 'port', or NULL if there is none.  With 'start' one is
 * started if the port can use it. */
static struct bridge *
get_bridge(const struct port *port, bool start)
{
    struct bridge *b = find_bridge(port);
    struct bridge_config config;

    if (b || leaving) {
        return b;
    }
    start = make_config(port, &config) && start;
    b = xzalloc(sizeof *b);

    int error = bridge_link_open(&b->link, port->name, start, handle_bridge);
    if (error) {
        if (start) {
            VLOG_WARN_RL(&rl, "%s: cannot start ovs-pvrdma-cm (%s), so "
                         "rdma_cm reaches no native endpoint; check that it "
                         "is installed", port->name, ovs_strerror(error));
        }
        free(b);
        return NULL;
    }
    b->port = xstrdup(port->name);
    b->listen_hash = hash_listen(port);
    shash_add(&bridges, b->port, b);
    configure(b, &config);
    return b;
}

static void
bridge_destroy(struct bridge *b, bool end_bridge)
{
    shash_find_and_delete(&bridges, b->port);
    bridge_link_close(&b->link, end_bridge);
    free(b->port);
    free(b);
}

/* Listeners. */

/* Sends LISTEN or UNLISTEN for 'service'.  A VM's catch-all stands for the
 * numbers of options:native-listen. */
static void
tell_service(struct bridge *b, enum bridge_msg_type type,
             const struct service *service)
{
    const struct port_options *options = &service->end->session->port->options;

    if (service->number != CM_SERVICE_ANY) {
        tell(b, type, service->end, service->number);
        return;
    }
    for (size_t i = 0; i < options->n_native_listen; i++) {
        tell(b, type, service->end,
             PORT_SPACE_TCP << 16 | options->native_listen[i]);
    }
}

/* Makes 'end' and all its services known to 'b'. */
static void
attach(struct bridge *b, struct cm_end *end)
{
    const struct service *service = NULL;

    end->bridged = true;
    tell(b, BRIDGE_ATTACH, end, 0);
    LIST_FOR_EACH (service, end_node, &end->services) {
        tell_service(b, BRIDGE_LISTEN, service);
    }
}

/* Can native endpoints be heard for 'service'? */
static bool
needs_bridge(const struct service *service)
{
    const struct session *s = service->end->session;

    return s->hca && s->process.fd >= 0 && port_is_native(s->port)
           && (service->number != CM_SERVICE_ANY
               || s->port->options.n_native_listen);
}

/* Has the host listen for 'service', which is new.  Returns true if the caller
 * is to leave the answer to this module. */
bool
cm_native_listen(struct service *service)
{
    struct cm_end *end = service->end;
    struct bridge *b = (needs_bridge(service)
                        ? get_bridge(end->session->port, true) : NULL);

    if (b && end->bridged) {
        tell_service(b, BRIDGE_LISTEN, service);
    } else if (b) {
        attach(b, end);
    }
    return b && service->number != CM_SERVICE_ANY;
}

/* 'service' is about to be removed. */
void
cm_native_unlisten(const struct service *service)
{
    if (service->end->bridged) {
        tell_service(find_bridge(service->end->session->port), BRIDGE_UNLISTEN,
                     service);
    }
}

/* A listener that ports can reach is of use without the host's, so only the
 * errors that bind() would give are passed on.  A service that is presented to
 * a new agent has been granted already. */
static void
handle_listened(const struct port *port, const struct port_msg_cm *cm)
{
    struct service *service = cm_find_service(port, cm->service);
    bool refused = ((cm->error == EADDRINUSE || cm->error == ENOSPC)
                    && !registry_is_resuming());

    if (service && service->unanswered
        && !memcmp(service->end->id, cm->own, sizeof cm->own)) {
        cm_answer_listen(service, refused ? (int) cm->error : 0);
        if (refused) {
            cm_remove_service(service);
        }
    }
}

/* Ending connections. */

/* Tells 'end' that its connections to 'peer_gid' are gone.  'error' is ENODEV
 * if the reason is the removal of the device, otherwise 0. */
static void
send_gone(struct cm_end *end, const uint8_t own_gid[16],
          const uint8_t peer_gid[16], int error)
{
    struct port_msg_cm out = { .error = error };

    port_msg_init(&out.hdr, PORT_MSG_CM, sizeof out, 0);
    out.hdr.flags = PORT_CM_GONE;
    memcpy(out.own, end->id, sizeof out.own);
    memcpy(out.own_gid, own_gid, sizeof out.own_gid);
    memcpy(out.peer_gid, peer_gid, sizeof out.peer_gid);
    port_cm_set_native(out.peer);
    cm_tell(end, &out);
}

/* Ends the connections between 'end' and 'peer_gid' on both sides. */
static void
revoke_peer(struct cm_end *end, const uint8_t own_gid[16],
            const uint8_t peer_gid[16])
{
    struct bridge *b = find_bridge(end->session->port);
    struct port_msg_cm cm = { .service = 0 };

    if (b) {
        memcpy(cm.own, end->id, sizeof cm.own);
        memcpy(cm.peer_gid, peer_gid, sizeof cm.peer_gid);
        send_cm(b, BRIDGE_REVOKE, &cm, -1);
    }
    send_gone(end, own_gid, peer_gid, 0);
}

/* Ends 'b' with all its connections.  'error' is as for send_gone(). */
static void
stop(struct bridge *b, int error)
{
    const struct port *port = registry_lookup(b->port);
    struct service *service = NULL;
    struct partner *p = NULL;
    struct session *s = NULL;

    bridge_destroy(b, true);
    if (!port) {
        return;
    }
    FOR_EACH_CM_SESSION (s, port) {
        s->cm->bridged = false;
        LIST_FOR_EACH (service, end_node, &s->cm->services) {
            cm_answer_listen(service, 0);
        }
        HMAP_FOR_EACH_SAFE (p, node, &s->cm->partners) {
            if (port_cm_is_native(p->id)) {
                send_gone(s->cm, p->own_gid, p->gid, error);
                cm_remove_partner(s->cm, p);
            }
        }
    }
}

/* Admission. */

static bool
admits_new(const struct path_decision *d)
{
    return d->native && d->path == PORT_PATH_HCA;
}

/* May an existing connection between 'own_gid' of 'port' and a peer stay, for
 * which 'd' was decided?  A new agent may not have heard yet that the peer is
 * admitted. */
static bool
admits_old(const struct port *port, const uint8_t own_gid[16],
           const struct path_decision *d)
{
    struct bridge_config config = { .n_gids = 0 };

    add_gid(&config, port, own_gid);
    return config.n_gids
           && (admits_new(d) || (d->native && d->held_path == PORT_PATH_HCA)
               || registry_is_resuming() || cluster_is_awaited());
}

static void
deny(const struct port *port, const struct port_msg_cm *cm, const char *reason)
{
    denials_add(&(struct denial) {
        .port = port,
        .kind = "rdma_cm",
        .peer_gid = cm->peer_gid,
        .attempt = cm_hash_attempt(cm),
    }, reason);
}

/* Returns false if 'cm' is a REQ or a REP that names a QP other than a
 * physical one of 'port'.  A process leases those one by one, by any session:
 * it has one for each context.  A VM may have leased the number ahead, in a
 * block, and marks its other QPs.  A request for UD names no QP. */
static bool
names_own_qp(const struct port *port, const struct port_msg_cm *cm)
{
    struct cm_msg msg;

    memcpy(&msg, cm->data, sizeof msg);
    if (msg.kind != CM_MSG_REP
        && (msg.kind != CM_MSG_REQ || msg.qp_type == QP_TYPE_UD)) {
        return true;
    }

    const struct lease *lease = lease_lookup(&port->qps, ntohl(msg.qpn));
    const struct session *owner = lease ? lease->owner : NULL;
    return owner && (lease->count == 1 || owner->vm) && native_find(owner)
           && !(msg.flags & CM_MSG_QPN_VIRTUAL);
}

/* Checks the request 'cm' of 's' for a new connection.  Returns 0 or a
 * positive errno. */
static int
check_request(const struct session *s, const struct port_msg_cm *cm,
              const struct path_decision *d)
{
    const char *reason = NULL;
    uint8_t index = 0;

    if (d->path == PORT_PATH_ROCE && !roce_port_trusts(s)) {
        deny(s->port, cm, ROCE_CHANNEL_NOT_VM);
        return EOPNOTSUPP;
    }
    if (!admits_new(d)) {
        return d->error ? d->error : EHOSTUNREACH;
    }

    int error = native_find_way(s->port, cm->own_gid, native_find(s), &index,
                                &reason);
    if (error) {
        deny(s->port, cm, reason);
    }
    return error;
}

/* Ends the connection whose REQ or REP 'cm' of 'end' is refused. */
static void
reject_both(struct cm_end *end, const struct port_msg_cm *cm)
{
    struct bridge *b = find_bridge(end->session->port);
    struct port_msg_cm out = *cm;
    struct cm_msg msg;

    memcpy(&msg, cm->data, sizeof msg);

    struct cm_msg rej = { .version = CM_MSG_VERSION, .kind = CM_MSG_REJ,
                          .reason = REJ_CONSUMER, .error = htonl(ENXIO),
                          .from = msg.from, .to = msg.to };
    out.service = 0;
    out.error = 0;
    out.size = sizeof rej;
    memcpy(out.data, &rej, sizeof rej);
    if (b && b->link.n_queued < MAX_UNREAD) {
        send_cm(b, BRIDGE_CM, &out, -1);
    }

    rej.from = msg.to;
    rej.to = msg.from;
    memcpy(out.data, &rej, sizeof rej);
    port_msg_init(&out.hdr, PORT_MSG_CM, sizeof out, 0);
    cm_tell(end, &out);
}

/* Passes 'cm' of 'end' to a native endpoint, for which 'd' was decided.
 * Returns 0, or the errno with which to give it back. */
int
cm_native_send(struct cm_end *end, const struct port_msg_cm *cm,
               const struct path_decision *d)
{
    const struct session *s = end->session;
    bool is_new = !port_cm_is_native(cm->peer);
    int error = is_new ? check_request(s, cm, d) : 0;

    if (error) {
        return error;
    }
    if (!names_own_qp(s->port, cm)) {
        if (registry_is_resuming()) {
            return ENOBUFS;
        }
        deny(s->port, cm, "the QP is not one that the port has on the "
             "uplink; create it after the uplink is up");
        if (is_new) {
            return ENXIO;
        }
        reject_both(end, cm);
        return 0;
    }

    struct bridge *b = get_bridge(s->port, is_new);
    if (!is_new && (!b || !admits_old(s->port, cm->own_gid, d))) {
        revoke_peer(end, cm->own_gid, cm->peer_gid);
        return 0;
    }
    if (!b || s->process.fd < 0) {
        return ENODEV;
    }
    if (b->link.n_queued >= MAX_UNREAD) {
        return ENOBUFS;
    }
    if (!end->bridged) {
        attach(b, end);
    }

    struct port_msg_cm out = *cm;
    out.error = 0;
    send_cm(b, BRIDGE_CM, &out, -1);
    return 0;
}

/* Checks a native endpoint's request 'cm'.  Returns 0 or a positive errno. */
static int
check_peer_request(const struct port *port, const struct port_msg_cm *cm)
{
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, cm->peer_gid, PORT_QP_RC,
                &d);
    if (admits_new(&d)) {
        return 0;
    }
    if (!registry_is_resuming()) {
        denials_add(&(struct denial) {
            .port = port,
            .kind = "rdma_cm",
            .peer_gid = cm->peer_gid,
            .from_native = true,
            .attempt = cm_hash_attempt(cm),
        }, d.path == PORT_PATH_NONE ? d.reason
           : "that is a port's address, but the request came from the host's "
             "own rdma_cm; run the program on the port");
    }
    return EACCES;
}

/* Passes 'cm' from 'b' to its session, or returns it. */
static void
handle_cm(struct bridge *b, const struct port *port, struct port_msg_cm *cm)
{
    struct port_msg_cm out = *cm;
    int error = cm->service ? check_peer_request(port, cm) : 0;

    /* cm_deliver() takes a message as its sender sees it. */
    port_cm_set_native(out.own);
    memcpy(out.peer, cm->own, sizeof out.peer);
    memcpy(out.own_gid, cm->peer_gid, sizeof out.own_gid);
    memcpy(out.peer_gid, cm->own_gid, sizeof out.peer_gid);
    out.hdr.flags = 0;
    error = error ? error : cm_deliver(port, &out);
    if (error && error != ENOBUFS && !registry_is_resuming()) {
        cm->error = error;
        send_cm(b, BRIDGE_CM, cm, -1);
    }
}

static bool
is_in_use(const struct port *port)
{
    const struct session *s = NULL;

    FOR_EACH_CM_SESSION (s, port) {
        if (s->cm->bridged) {
            return true;
        }
    }
    return false;
}

static void
handle_bridge(struct bridge_link *link, struct bridge_msg *msg)
{
    struct bridge *b = CONTAINER_OF(link, struct bridge, link);
    const struct port *port = registry_lookup(b->port);

    if (!msg || !port || msg->type == BRIDGE_REMOVED) {
        if (!msg && port && is_in_use(port)) {
            VLOG_WARN_RL(&rl, "%s: ovs-pvrdma-cm has ended, and with it the "
                         "connections to native endpoints; if that repeats, "
                         "check that librdmacm is installed", b->port);
        }
        stop(b, msg ? ENODEV : 0);
        recheck_at = time_msec() + RESTART_MS;
    } else if (msg->type == BRIDGE_CM) {
        handle_cm(b, port, &msg->cm);
    } else if (msg->type == BRIDGE_LISTENED) {
        handle_listened(port, &msg->cm);
    } else if (msg->type == BRIDGE_NOTE) {
        msg->text[sizeof msg->text - 1] = '\0';
        history_add("%s: %s", b->port, msg->text);
        VLOG_INFO_RL(&rl, "%s: %s", b->port, msg->text);
    } else if (msg->type == BRIDGE_IDLE && !is_in_use(port)) {
        stop(b, 0);
    }
}

/* Following the switch. */

/* Returns true if 'b' has to end, because it holds a device that 'config' no
 * longer has.  '*errorp' is then as for send_gone(). */
static bool
loses_device(const struct bridge *b, const struct bridge_config *config,
             int *errorp)
{
    *errorp = 0;
    for (uint32_t i = 0; i < b->config.n_gids; i++) {
        const char *device = b->config.gids[i].device;
        bool stays = false;

        for (uint32_t j = 0; j < config->n_gids; j++) {
            stays = stays || !strcmp(config->gids[j].device, device);
        }
        for (size_t j = 0; !stays && j < uplinks_count(); j++) {
            const struct uplink *u = uplinks_get(j);

            if (!strcmp(u->options.device, device) && !u->state.present) {
                *errorp = ENODEV;
            }
        }
        if (!stays) {
            return true;
        }
    }
    return !config->n_gids;
}

static void
recheck_partners(struct cm_end *end)
{
    const struct port *port = end->session->port;
    struct partner *p = NULL;

    HMAP_FOR_EACH_SAFE (p, node, &end->partners) {
        struct path_decision d;

        if (port_cm_is_native(p->id)) {
            path_decide(registry_get_view(), &port->path, p->gid, PORT_QP_RC,
                        &d);
            if (!admits_old(port, p->own_gid, &d)) {
                revoke_peer(end, p->own_gid, p->gid);
                cm_remove_partner(end, p);
            }
        }
    }
}

static void
recheck_bridge(struct bridge *b)
{
    const struct port *port = registry_lookup(b->port);
    struct bridge_config config;
    struct session *s = NULL;
    int error = 0;

    make_config(port, &config);
    if (loses_device(b, &config, &error) || !port) {
        stop(b, error);
        return;
    }
    configure(b, &config);
    FOR_EACH_CM_SESSION (s, port) {
        recheck_partners(s->cm);
        if (s->cm->bridged && b->listen_hash != hash_listen(port)) {
            attach(b, s->cm);
        }
    }
    b->listen_hash = hash_listen(port);
}

/* Lets the listeners of 'end' hear native endpoints, if they can by now. */
static void
resume_listening(struct cm_end *end)
{
    const struct service *service = NULL;

    LIST_FOR_EACH (service, end_node, &end->services) {
        if (!end->bridged && needs_bridge(service)) {
            struct bridge *b = get_bridge(end->session->port, true);

            if (!b) {
                return;
            }
            attach(b, end);
        }
    }
}

/* Ports, uplinks or policy have changed. */
void
cm_native_recheck(void)
{
    struct shash_node *node = NULL;
    const struct port *port = NULL;
    struct session *s = NULL;

    SHASH_FOR_EACH_SAFE (node, &bridges) {
        recheck_bridge(node->data);
    }
    ACTIVE_PORT_FOR_EACH (port) {
        if (port_is_native(port)) {
            FOR_EACH_CM_SESSION (s, port) {
                resume_listening(s->cm);
            }
        }
    }
}

/* 'end' is new.  If an earlier agent has left it a bridge, that has to follow
 * the switch from now on. */
void
cm_native_end_created(struct cm_end *end)
{
    const struct session *s = end->session;

    if (s->resumes && !find_bridge(s->port) && get_bridge(s->port, false)) {
        recheck_at = time_msec();
    }
}

/* 'end' is about to be destroyed. */
void
cm_native_end_gone(struct cm_end *end)
{
    if (end->bridged) {
        tell(find_bridge(end->session->port), BRIDGE_DETACH, end, 0);
        end->bridged = false;
    }
}

/* The agent is about to exit.  Without 'end_bridges' they keep their
 * connections for the next one. */
void
cm_native_let_go(bool end_bridges)
{
    struct shash_node *node = NULL;
    const struct port *port = NULL;
    struct session *s = NULL;

    leaving = true;
    SHASH_FOR_EACH_SAFE (node, &bridges) {
        bridge_destroy(node->data, end_bridges);
    }
    ACTIVE_PORT_FOR_EACH (port) {
        FOR_EACH_CM_SESSION (s, port) {
            s->cm->bridged = false;
        }
    }
}

void
cm_native_run(void)
{
    helper_reap();
    if (time_msec() >= recheck_at) {
        recheck_at = LLONG_MAX;
        cm_native_recheck();
    }
}

void
cm_native_wait(void)
{
    if (recheck_at != LLONG_MAX) {
        poll_timer_wait_until(recheck_at);
    }
}
