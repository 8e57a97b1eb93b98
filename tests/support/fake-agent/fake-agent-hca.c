/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The fake agent's channels by a device: what the two ends say to each other
 * is passed on. */

#include "support/fake-agent/fake-agent-private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define GID_INDEX 1

/* Makes what ports show of their pinned memory. */
void
fake_pins_init(struct fake_agent *agent)
{
    for (int i = 0; i < FAKE_AGENT_PORTS; i++) {
        agent->pins_fds[i] = fake_memory(sizeof(struct pins));
        agent->pins[i] = mmap(NULL, sizeof(struct pins),
                              PROT_READ | PROT_WRITE, MAP_SHARED,
                              agent->pins_fds[i], 0);
        if (agent->pins[i] == MAP_FAILED) {
            perror("mmap");
            abort();
        }
    }
}

void
fake_pins_uninit(struct fake_agent *agent)
{
    for (int i = 0; i < FAKE_AGENT_PORTS; i++) {
        munmap(agent->pins[i], sizeof(struct pins));
        close(agent->pins_fds[i]);
    }
}

/* Returns a slot for 's'. */
uint16_t
fake_pins_join(struct fake_agent *agent, struct fake_session *s)
{
    struct pins *pins = agent->pins[s->port];
    uint32_t i = 0;

    atomic_store(&pins->limit, agent->max_pinned + 1);
    while (atomic_load(&pins->slots[i].session)) {
        i++;
    }
    s->pins = &pins->slots[i];
    atomic_store(&s->pins->bytes, 0);
    atomic_store(&s->pins->session, s->id);
    if (i >= atomic_load(&pins->n_slots)) {
        atomic_store(&pins->n_slots, i + 1);
    }
    return i;
}

/* Fills in the device: that of fake-ibverbs, or the real one that the
 * environment names. */
void
fake_hca_choose_device(struct port_msg_hca_channel *msg)
{
    static const uint8_t fake_gid[16] = { [10] = 0xff, 0xff, 192, 0, 2, 1 };
    const char *real = getenv("PVRDMA_TEST_HCA");
    const char *index = getenv("PVRDMA_TEST_GID_INDEX");
    char path[128];
    unsigned int word;

    snprintf(msg->device, sizeof msg->device, "%s", real ? real : "fake0");
    memcpy(msg->gid, fake_gid, sizeof msg->gid);
    if (real) {
        msg->gid_index = index ? atoi(index) : GID_INDEX;
        snprintf(path, sizeof path, "/sys/class/infiniband/%s/ports/1/gids/%d",
                 real, msg->gid_index);
        FILE *file = fopen(path, "re");
        for (int i = 0; file && i < 8 && fscanf(file, "%x%*c", &word) == 1;
             i++) {
            msg->gid[2 * i] = word >> 8;
            msg->gid[2 * i + 1] = word;
        }
        if (file) {
            fclose(file);
        }
    }
    memcpy(msg->peer_hca_gid, msg->gid, sizeof msg->peer_hca_gid);
}

/* Tells both ends of 'c', which is new, of it. */
void
fake_hca_channel_send(struct fake_agent *agent, struct fake_channel *c)
{
    c->hca = true;
    for (int side = 0; side < 2; side++) {
        const struct fake_ticket body = { .magic = FAKE_TICKET_MAGIC,
                                          .uuid = c->uuid, .side = side,
                                          .n_lanes = 1, .hca = 1 };
        struct port_msg_hca_channel msg = {
            .channel = c->id, .side = side, .mtu = 1024, .device_port = 1,
            .gid_index = GID_INDEX, .tell_keys = agent->translated,
            .max_pinned = agent->max_pinned,
        };
        fake_hca_choose_device(&msg);
        fake_make_ticket(&msg.ticket, &body);
        port_msg_init(&msg.hdr, PORT_MSG_HCA_CHANNEL, sizeof msg, 0);
        msg.hdr.flags = agent->qos;
        fake_session_send(c->ends[side], &msg, sizeof msg, NULL, 0);
    }
}

/* Gives 's' a channel to native endpoints, if its port is in native mode and
 * it has none. */
void
fake_native_offer(struct fake_agent *agent, struct fake_session *s)
{
    struct port_msg_hca_channel msg = {
        .native = 1, .mtu = 1024, .device_port = 1, .gid_index = GID_INDEX,
        .max_pinned = agent->max_pinned,
    };

    if (!agent->native || s->port || s->native) {
        return;
    }
    msg.channel = s->native = ++agent->next_channel;
    fake_hca_choose_device(&msg);
    port_msg_init(&msg.hdr, PORT_MSG_HCA_CHANNEL, sizeof msg, 0);
    msg.hdr.flags = agent->qos;
    fake_session_send(s, &msg, sizeof msg, NULL, 0);
}

/* Both ends of 'c' are there again: what they said meanwhile was lost. */
void
fake_hca_again(struct fake_channel *c)
{
    for (int side = 0; side < 2; side++) {
        struct port_msg_hca_again msg = { .channel = c->id };
        port_msg_init(&msg.hdr, PORT_MSG_HCA_AGAIN, sizeof msg, 0);
        fake_session_send(c->ends[side], &msg, sizeof msg, NULL, 0);
    }
}

/* Returns the other end of the channel that 's' calls 'id', or NULL. */
static struct fake_session *
other_end(struct fake_agent *agent, const struct fake_session *s, uint32_t id)
{
    for (struct list *node = agent->channels.next; node != &agent->channels;
         node = node->next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        if (c->id == id && c->hca && (c->ends[0] == s || c->ends[1] == s)) {
            return c->ends[0] == s ? c->ends[1] : c->ends[0];
        }
    }
    return NULL;
}

/* HCA_QP. */
void
fake_hca_handle_qp(struct fake_agent *agent, struct fake_session *s,
                   const struct port_msg_hca_qp *from)
{
    struct fake_session *peer = other_end(agent, s, from->channel);
    struct port_msg_hca_qp msg = *from;

    if (!peer || peer->dead || !port_msg_hca_qp_is_valid(from)) {
        return;
    } else if (from->state != PORT_HCA_QP_UNFIT) {
        msg.qpn = from->peer_qpn;
        msg.peer_qpn = from->qpn;
        fake_session_send(peer, &msg, sizeof msg, NULL, 0);
    }
    if (from->state == PORT_HCA_QP_UNFIT
        || from->state == PORT_HCA_QP_FAILED) {
        fake_not_by_hca(agent, s, from->qpn,
                        from->state == PORT_HCA_QP_UNFIT);
    }
}

/* Puts ports into mode "translated", for channels to come. */
void
fake_agent_set_translated(struct fake_agent *agent, bool translated)
{
    pthread_mutex_lock(&agent->mutex);
    agent->translated = translated;
    pthread_mutex_unlock(&agent->mutex);
}

/* Sets the uplink's defaults, PORT_HCA_QOS or 0, for channels to come. */
void
fake_agent_set_qos(struct fake_agent *agent, uint16_t qos)
{
    pthread_mutex_lock(&agent->mutex);
    agent->qos = qos;
    pthread_mutex_unlock(&agent->mutex);
}

/* A stalled agent relays nothing, like one on a busy host.  Call no other
 * function of 'agent' meanwhile. */
void
fake_agent_stall(struct fake_agent *agent, bool stall)
{
    if (stall) {
        pthread_mutex_lock(&agent->mutex);
    } else {
        pthread_mutex_unlock(&agent->mutex);
    }
}

/* From now on HCA_KEYs with an operation of 'ops', a bit each, get lost. */
void
fake_agent_lose_keys(struct fake_agent *agent, unsigned int ops)
{
    pthread_mutex_lock(&agent->mutex);
    agent->lost_keys = ops;
    pthread_mutex_unlock(&agent->mutex);
}

/* Has everything said again that is about devices. */
void
fake_agent_say_again(struct fake_agent *agent)
{
    pthread_mutex_lock(&agent->mutex);
    for (struct list *node = agent->channels.next; node != &agent->channels;
         node = node->next) {
        struct fake_channel *c = LIST_ELEMENT(node, struct fake_channel,
                                              node);
        if (c->hca) {
            fake_hca_again(c);
        }
    }
    pthread_mutex_unlock(&agent->mutex);
}

/* Returns how many HCA_KEYs with 'op' were sent so far. */
unsigned int
fake_agent_n_keys(struct fake_agent *agent, unsigned int op)
{
    pthread_mutex_lock(&agent->mutex);
    unsigned int n = agent->n_keys[op];
    pthread_mutex_unlock(&agent->mutex);
    return n;
}

/* HCA_KEY. */
void
fake_hca_handle_key(struct fake_agent *agent, struct fake_session *s,
                    const struct port_msg_hca_key *from)
{
    struct fake_session *peer = other_end(agent, s, from->channel);
    struct port_msg_hca_key msg = *from;

    if (peer && !peer->dead && port_msg_hca_key_is_valid(from)) {
        agent->n_keys[from->op]++;
        if (!(agent->lost_keys >> from->op & 1)) {
            fake_session_send(peer, &msg, sizeof msg, NULL, 0);
        }
    }
}
