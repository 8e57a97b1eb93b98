/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the fake agent answers.  See vswitchd-plugin/agent/handlers.c for the
 * real thing. */

#include "support/fake-agent/fake-agent-private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "wire/chan-shm.h"
#include "wire/marks.h"
#include "wire/port-msg-vm.h"
#include "wire/rate.h"

#define MAX_QPNS 256

static void
send_error(struct fake_session *s, const struct port_msg_hdr *request,
           int error)
{
    struct port_msg_hdr hdr;
    port_msg_init(&hdr, request->type, sizeof hdr, request->xid);
    hdr.status = error;
    fake_session_send(s, &hdr, sizeof hdr, NULL, 0);
}

static void
handle_hello(struct fake_agent *agent, struct fake_session *s,
             const struct port_msg_hdr *hdr)
{
    size_t size = counters_size_with_marks(FAKE_MAX_ROWS);
    const int fds[] = { fake_memory(size), agent->pins_fds[s->port] };
    struct port_msg_hello_reply reply = {
        .magic = PORT_MSG_MAGIC, .version = PORT_MSG_VERSION_OLDEST,
        .pins_slot = fake_pins_join(agent, s),
        .session = s->id, .counters_rows = FAKE_MAX_ROWS,
        .namespace_id = s->port + 1,
    };

    s->greeted = true;
    s->resumes = hdr->flags & PORT_HELLO_RESUMES;
    s->takes_link = hdr->flags & PORT_HELLO_ROCE;
    s->counters = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fds[0],
                       0);
    if (s->counters == MAP_FAILED) {
        perror("mmap");
        abort();
    }
    port_msg_init(&reply.hdr, PORT_MSG_HELLO, sizeof reply, hdr->xid);
    s->is_vm = hdr->flags & PORT_HELLO_VM;
    fake_session_send(s, &reply, sizeof reply, fds, 2);
    close(fds[0]);
}

static void
handle_attrs(const struct fake_agent *agent, struct fake_session *s,
             const struct port_msg_hdr *hdr)
{
    struct port_msg_attrs_reply reply = {
        .mac = { 2, 0, 0, 0, 0, s->port + 1 },
        .guid = { 2, 0, 0, 0xff, 0xfe, 0, 0, s->port + 1 },
        .up = !agent->down[s->port], .link_layer = 2, .active_mtu = 4096,
        .hw_version = agent->hw_version,
        .max_msg_size = 1u << 30, .max_inline = 512, .max_sge = 32,
        .max_qp_wr = 32768, .max_cqe = 65536, .max_qp = 16384,
        .max_cq = 16384, .max_mr = 262144,
        .n_gids = 1 + agent->n_more_gids[s->port],
    };

    if (agent->max_objects) {
        reply.max_qp = reply.max_cq = reply.max_mr = agent->max_objects;
    }
    snprintf(reply.port, sizeof reply.port, "p%u", s->port);
    snprintf(reply.bridge, sizeof reply.bridge, "dvs0");
    fake_agent_gid(s->port, reply.gids[0].raw);
    reply.gids[0].type = PORT_GID_ROCE_V2;
    for (uint32_t i = 1; i < reply.n_gids; i++) {
        reply.gids[i] = reply.gids[0];
        reply.gids[i].raw[14] = i;
    }
    if (agent->ipv4) {
        reply.n_gids = 2;
        reply.gids[0] = (struct port_msg_gid) { { 0xfe, 0x80, [15] = 1 } };
        reply.gids[1] = (struct port_msg_gid) {
            { [10] = 0xff, 0xff, 10, 0, 0, 1 }, PORT_GID_ROCE_V2 };
    }
    fake_rate_tell(agent, s);
    port_msg_init(&reply.hdr, PORT_MSG_ATTRS, sizeof reply, hdr->xid);
    reply.hdr.flags = agent->fails_fast ? PORT_ATTRS_FAIL_FAST : 0;
    fake_session_send(s, &reply, sizeof reply, NULL, 0);
}

/* Returns the first of 'count' rows that no lease of 's' has.  The leases are
 * sorted by row; the new one belongs before '*nextp'. */
static uint32_t
find_rows(struct fake_session *s, uint32_t count, struct list **nextp)
{
    uint32_t row = 0;

    *nextp = &s->leases;
    LIST_FOR_EACH (struct fake_lease, l, node, &s->leases) {
        if (l->row - row >= count) {
            *nextp = &l->node;
            break;
        }
        row = l->row + l->count;
    }
    return row;
}

/* Leases 'count' QP numbers from 'first' on to 's', and answers. */
static void
grant_lease(struct fake_session *s, const struct port_msg_hdr *hdr,
            uint32_t kind, uint32_t first, uint32_t count)
{
    struct port_msg_lease_reply reply = { .kind = kind, .count = count };
    struct fake_ticket body = { .magic = FAKE_TICKET_MAGIC, .kind = kind,
                                .first = first, .count = count };

    if (kind == PORT_LEASE_QP) {
        struct list *next = NULL;
        uint32_t row = find_rows(s, count, &next);

        if (row + count > FAKE_MAX_ROWS) {
            send_error(s, hdr, ENOMEM);
            return;
        }
        struct fake_lease *l = calloc(1, sizeof *l);
        l->first = reply.first = first;
        l->count = count;
        l->row = reply.row = row;
        list_push_back(next, &l->node);
    }
    fake_make_ticket(&reply.ticket, &body);
    port_msg_init(&reply.hdr, hdr->type, sizeof reply, hdr->xid);
    fake_session_send(s, &reply, sizeof reply, NULL, 0);
}

/* Does somebody at 'port' have one of these QP numbers? */
static bool
is_leased(struct fake_agent *agent, unsigned int port, uint32_t first,
          uint32_t count)
{
    for (struct list *node = agent->sessions.next; node != &agent->sessions;
         node = node->next) {
        struct fake_session *s = LIST_ELEMENT(node, struct fake_session,
                                              node);
        for (struct list *n = s->leases.next;
             s->port == port && n != &s->leases; n = n->next) {
            struct fake_lease *l = LIST_ELEMENT(n, struct fake_lease, node);
            if (first < l->first + l->count && l->first < first + count) {
                return true;
            }
        }
    }
    return false;
}

static void
handle_lease(struct fake_agent *agent, struct fake_session *s,
             const struct port_msg_lease *msg)
{
    uint32_t *next = &agent->next_qpn[s->port];
    uint32_t count = msg->count;
    uint32_t first = msg->first;

    if (agent->refuse_leases) {
        send_error(s, &msg->hdr, ENOMEM);
        return;
    }
    if (msg->kind == PORT_LEASE_QP && first) {
        if (first + count > 0xffffff || is_leased(agent, s->port, first,
                                                  count)) {
            send_error(s, &msg->hdr, first + count > 0xffffff ? EINVAL
                                                              : EADDRINUSE);
            return;
        }
    } else if (msg->kind == PORT_LEASE_QP) {
        count = count < MAX_QPNS ? count : MAX_QPNS;
        while (is_leased(agent, s->port, *next, count)) {
            *next += count;
        }
        first = *next;
        *next += count;
    }
    grant_lease(s, &msg->hdr, msg->kind, first, count);
}

static struct fake_lease *
find_lease(struct fake_session *s, uint32_t qpn)
{
    for (struct list *node = s->leases.next; node != &s->leases;
         node = node->next) {
        struct fake_lease *l = LIST_ELEMENT(node, struct fake_lease, node);
        if (qpn - l->first < l->count) {
            return l;
        }
    }
    return NULL;
}

static void
handle_release(struct fake_session *s, const struct port_msg_release *msg)
{
    struct fake_lease *l = msg->kind == PORT_LEASE_QP
                           ? find_lease(s, msg->first) : NULL;
    if (l) {
        list_remove(&l->node);
        free(l);
    }
}

static struct fake_session *
find_owner(struct fake_agent *agent, unsigned int port, uint32_t qpn)
{
    for (struct list *node = agent->sessions.next; node != &agent->sessions;
         node = node->next) {
        struct fake_session *s = LIST_ELEMENT(node, struct fake_session,
                                              node);
        if (s->port == port && find_lease(s, qpn)) {
            return s;
        }
    }
    return NULL;
}

static void
resume_channel(struct fake_agent *agent, struct fake_session *s,
               const struct port_msg_hdr *hdr, const struct fake_ticket *body)
{
    struct fake_channel *c = NULL;

    for (struct list *node = agent->channels.next; node != &agent->channels;
         node = node->next) {
        struct fake_channel *d = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        c = d->uuid == body->uuid ? d : c;
    }
    if (c && c->ends[body->side]) {
        send_error(s, hdr, EEXIST);
        return;
    }
    if (!c) {
        c = calloc(1, sizeof *c);
        c->id = ++agent->next_channel;
        c->uuid = body->uuid;
        c->loop = body->loop;
        c->stream = body->stream;
        c->hca = body->hca;
        c->tap = body->tap;
        fake_streams_init(c);
        list_push_back(&agent->channels, &c->node);
    }
    c->told[body->side] = body->n_lanes;
    if (body->n_lanes > c->n_lanes) {
        c->n_lanes = body->n_lanes;
    }
    c->ends[body->side] = s;
    if (c->loop) {
        c->ends[!body->side] = s;
    }
    struct port_msg_lease_reply reply = { .first = c->id, .count = 1 };
    fake_make_ticket(&reply.ticket, body);
    port_msg_init(&reply.hdr, hdr->type, sizeof reply, hdr->xid);
    fake_session_send(s, &reply, sizeof reply, NULL, 0);
    fake_send_peer_gids(c);
    fake_direct_tell_channel(agent, c);
    if (c->hca && c->ends[0] && c->ends[1]) {
        fake_hca_again(c);
    }
}

static void
handle_resume(struct fake_agent *agent, struct fake_session *s,
              const struct port_msg_resume *msg)
{
    struct fake_ticket body;

    agent->n_resumed++;
    memcpy(&body, msg->ticket.body, sizeof body);
    if (body.magic != FAKE_TICKET_MAGIC) {
        send_error(s, &msg->hdr, EACCES);
    } else if (!body.kind) {
        resume_channel(agent, s, &msg->hdr, &body);
    } else if (body.kind == PORT_LEASE_QP
               && find_owner(agent, s->port, body.first)) {
        send_error(s, &msg->hdr, EEXIST);
    } else {
        grant_lease(s, &msg->hdr, body.kind, body.first, body.count);
    }
}

/* QPs. */

/* Does 's' say that its QP 'qpn' can take requests? */
bool
fake_is_alive(struct fake_session *s, uint32_t qpn)
{
    struct fake_lease *l = find_lease(s, qpn);
    struct counters_row *rows = (struct counters_row *) (void *)
        ((char *) s->counters + COUNTERS_HEAD_SIZE);
    uint32_t word = atomic_load_explicit(&rows[l->row + qpn - l->first].qp,
                                         memory_order_relaxed);
    unsigned int state = word >> 24 & 15;

    return (word & 0xffffff) == qpn && state != 0 && state != 6;
}

/* Returns the session that has QP number 'qpn' on the port with 'gid', or
 * NULL. */
struct fake_session *
fake_find_owner(struct fake_agent *agent, const uint8_t gid[16],
                uint32_t qpn)
{
    for (unsigned int port = 0; port < FAKE_AGENT_PORTS; port++) {
        uint8_t port_gid[16];
        fake_agent_gid(port, port_gid);
        if (!memcmp(port_gid, gid, 16)) {
            return find_owner(agent, port, qpn);
        }
    }
    return NULL;
}

/* Passes MARKS to the other end of the channel. */
static void
handle_marks(struct fake_agent *agent, const struct fake_session *s,
             const struct port_msg_marks *msg)
{
    const struct fake_channel *c = fake_channel_lookup(agent, msg->channel);
    struct fake_session *to = c ? c->ends[c->ends[0] == s] : NULL;

    if (to && !to->dead) {
        fake_session_send(to, msg, sizeof *msg, NULL, 0);
    }
}

/* Handles a well-formed message. */
void
fake_handle(struct fake_agent *agent, struct fake_session *s,
            const struct port_msg_hdr *hdr, const int *fds,
            unsigned int n_fds)
{
    if (hdr->type == PORT_MSG_HELLO && !s->greeted) {
        if (n_fds) {
            close(fds[0]);
        }
        handle_hello(agent, s, hdr);
        return;
    }
    fake_direct_pass(agent, s, hdr, fds, n_fds);
    for (unsigned int i = 0; i < n_fds; i++) {
        close(fds[i]);
    }
    switch (hdr->type) {
    case PORT_MSG_ATTRS:
        fake_native_offer(agent, s);
        fake_direct_tell_session(agent, s);
        handle_attrs(agent, s, hdr);
        if (!s->resumes) {
            fake_tap_get(agent, s);
        }
        break;
    case PORT_MSG_LEASE:
        handle_lease(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_RELEASE:
        handle_release(s, (const void *) hdr);
        break;
    case PORT_MSG_RESUME:
        handle_resume(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_CONNECT:
        if (!s->leaves) {
            fake_handle_connect(agent, s, (const void *) hdr);
        }
        break;
    case PORT_MSG_VM_LEAVE:
        fake_handle_vm_leave(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_WANT_LANE:
        fake_channel_want_lane(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_BROKEN:
        fake_stream_handle_broken(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_HCA_QP:
        fake_hca_handle_qp(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_TRANSPORT:
        fake_transport_handle(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_HCA_KEY:
        fake_hca_handle_key(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_DISCONNECT:
        fake_handle_disconnect(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_ATTACH:
    case PORT_MSG_DETACH:
        fake_handle_attach(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_RESOLVE:
        fake_handle_resolve(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_MARKS:
        handle_marks(agent, s, (const void *) hdr);
        break;
    case PORT_MSG_CM_LOOKUP:
        send_error(s, hdr, ENOBUFS);    /* It does not tell. */
        break;
    case PORT_MSG_CM_LISTEN: {
        struct port_msg_hdr reply;

        agent->awaited_ports &= ~(1U << s->port);
        port_msg_init(&reply, hdr->type, sizeof reply, hdr->xid);
        fake_session_send(s, &reply, sizeof reply, NULL, 0);
        break;
    }
    default:
        break;
    }
}
