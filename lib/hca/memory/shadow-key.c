/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Keys of peers on the device, and of ours for them.
 *
 * Each lane has a table of what its peer told.  A request that needs a key
 * which is not there waits while the peer is asked.  The table is the lane
 * holder's, as all that posts is, so when an entry was taken out no request
 * with it can be posted any more, and the peer may be told so.
 *
 * Where the agent wants it (mode "translated") nobody has to ask for what is
 * registered while there is a peer: it is told, and registering waits until
 * the peer has heard. */

#include "hca/memory/shadow-memory.h"
#include "hca/state/shadow-state.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "verbs/mr-private.h"
#include "verbs/mw.h"
#include "verbs/qp-private.h"

/* Keys that a peer may make us remember. */
#define MAX_KEYS (1u << 20)

#define REMOTE_ACCESS (ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                       | ACCESS_REMOTE_ATOMIC)

/* How long peers are waited for that are told of a region; and how long one
 * that did not hear in time is told nothing, at first: twice as long the next
 * time.  What it needs it asks for. */
#define HEAR_MS 1000
#define PAUSE_NS (10 * 1000 * CLOCK_NS_PER_MS)

/* When a peer that was asked for a key has to show that it is there; and how
 * often, later. */
#define PROBE_NS (100 * CLOCK_NS_PER_MS)
#define PROBE_AGAIN_NS (10 * 1000 * CLOCK_NS_PER_MS)

/* Keys that may wait for peers to forget them.  If there are more, no peer is
 * told anything that it did not ask for. */
#define MAX_GHOSTS 4096

/* A peer's question for a key whose region is being pinned. */
struct question {
    struct list node;           /* In the lane's 'questions'. */
    uint32_t key;
};

/* Returns 0 or ENOMEM. */
int
shadow_keys_init(struct shadow_keys *keys)
{
    keys->mask = 63;
    keys->n = 0;
    keys->entries = calloc(keys->mask + 1, sizeof *keys->entries);
    return keys->entries ? 0 : ENOMEM;
}

static void
insert(struct shadow_keys *keys, const struct shadow_key *key)
{
    uint32_t i = shadow_key_hash(key->key);

    while (keys->entries[i & keys->mask].key) {
        i++;
    }
    keys->entries[i & keys->mask] = *key;
    keys->n++;
}

/* Makes room, by dropping what is not known or by growing. */
static int
rehash(struct shadow_keys *keys)
{
    struct shadow_keys new = { .mask = keys->mask };
    uint32_t n = 0;

    for (uint32_t i = 0; i <= keys->mask; i++) {
        n += keys->entries[i].key
             && keys->entries[i].state != SHADOW_KEY_UNKNOWN;
    }
    if (n * 4 > keys->mask) {
        new.mask = keys->mask * 2 + 1;
    }
    if (new.mask > MAX_KEYS) {
        return ENOMEM;
    }
    new.entries = calloc(new.mask + 1, sizeof *new.entries);
    if (!new.entries) {
        return ENOMEM;
    }
    for (uint32_t i = 0; i <= keys->mask; i++) {
        const struct shadow_key *e = &keys->entries[i];
        if (e->key && e->state != SHADOW_KEY_UNKNOWN) {
            insert(&new, e);
        }
    }
    free(keys->entries);
    *keys = new;
    return 0;
}

/* Returns the entry for 'key', not 0, made if there is none, or NULL without
 * memory.  The lane is held. */
struct shadow_key *
shadow_key_add(struct shadow_keys *keys, uint32_t key)
{
    struct shadow_key *e = shadow_key_find(keys, key);

    if (!e && keys->n * 2 > keys->mask && rehash(keys)) {
        return NULL;
    }
    if (!e) {
        insert(keys, &(struct shadow_key) { .key = key });
        e = shadow_key_find(keys, key);
    }
    return e;
}

/* Says '*from', in which the channel is still to be named, to the peer of
 * 'sl'.  The mutex is held. */
static void
say(struct shadow_lane *sl, const struct port_msg_hca_key *from)
{
    struct port_msg_hca_key msg = *from;

    msg.channel = sl->channel->id;
    if (msg.channel) {
        attach_notify(&sl->device->attach, &msg.hdr, PORT_MSG_HCA_KEY,
                      sizeof msg);
        session_sent(sl->device);
    }
}

static void
notify(struct shadow_lane *sl, enum port_hca_key_op op, uint32_t key,
       uint32_t hca_rkey, int error)
{
    say(sl, &(struct port_msg_hca_key) {
        .op = op, .rkey = key, .hca_rkey = error ? 0 : hca_rkey,
        .error = error });
}

/* Asks the peer for 'key', unless that is known or was done.  The mutex is
 * held, and no lane.  Returns 0 or ENOMEM. */
int
shadow_key_ask(struct shadow_lane *sl, uint32_t key)
{
    spin_lock(&sl->lane->lock);
    struct shadow_key *e = shadow_key_add(&sl->keys, key);
    bool ask = e && e->state == SHADOW_KEY_UNKNOWN;
    if (ask) {
        e->state = SHADOW_KEY_ASKED;
    }
    int error = e ? 0 : ENOMEM;
    spin_unlock(&sl->lane->lock);
    if (ask) {
        notify(sl, PORT_HCA_KEY_ASK, key, 0, 0);
    }
    return error;
}

/* 's', whose lane is held, needs a key that the peer was asked for: it goes on
 * when there is an answer. */
void
shadow_key_await(struct shadow_qp *s)
{
    if (list_is_empty(&s->awaiting_node) && !s->sealed) {
        list_push_back(&s->sl->awaiting, &s->awaiting_node);
        s->probe_ns = clock_now_ns() + PROBE_NS;
    }
}

/* Lets all that await a key of 'sl', whose lane is held, look again. */
static void
go_on(struct shadow_lane *sl)
{
    LIST_FOR_EACH_POP (struct shadow_qp, s, awaiting_node, &sl->awaiting) {
        shadow_block(s);
    }
    atomic_store(&sl->work, true);
}

/* Is the device of 's', which awaits a key, to tell now whether there is a
 * peer?  Stores in '*opcode' what asks it: as the request that waits, since
 * the peer's QP may refuse others.  Of atomic operations there are no empty
 * ones. */
static bool
is_to_probe(const struct shadow_qp *s, uint64_t now_ns, uint32_t *opcode)
{
    const struct send_queue *r = &s->qp->sq;

    if (now_ns < s->probe_ns || s->qp->type != QP_RC || !s->rts || s->sealed
        || r->sent == r->head || r->sent - r->tail >= s->max_send) {
        return false;
    }
    *opcode = sq_entry(s->qp, r->sent)->opcode;
    if (*opcode == WR_RDMA_WRITE_WITH_IMM) {
        *opcode = WR_RDMA_WRITE;
    }
    return *opcode == WR_RDMA_WRITE || *opcode == WR_RDMA_READ;
}

/* Does 's', whose lane is held, await a key?  If it is time, has the device
 * write or read nothing, which needs none (IBTA C9-88): with no peer there
 * that fails, as the request would, when the retries are used up. */
bool
shadow_key_probe(struct shadow_qp *s, uint64_t now_ns)
{
    const struct send_queue *r = &s->qp->sq;
    struct hca_send_wr *bad, wr = {
        /* Completes what was sent before, which has completed by then. */
        .wr_id = s->wr_id | (uint32_t) (r->sent - 1),
        .send_flags = WR_SIGNALED, .rkey = SHADOW_BAD_KEY,
    };

    if (list_is_empty(&s->awaiting_node)) {
        return false;
    } else if (is_to_probe(s, now_ns, &wr.opcode)) {
        s->probe_ns = now_ns + PROBE_AGAIN_NS;
        int error = hca_post_send(s->hca, &wr, &bad);
        qp_express(s->qp)->next_psn += !error;
        s->n_probes += !error;
        if ((error == EIO || error == ENODEV) && !s->sl->native) {
            shadow_lose(s);
        }
    }
    return true;
}

/* Asks again for what was not answered.  The mutex is held. */
void
shadow_key_repeat(struct shadow_lane *sl)
{
    for (uint32_t i = 0; i <= sl->keys.mask; i++) {
        spin_lock(&sl->lane->lock);
        struct shadow_key e = i <= sl->keys.mask
                              ? sl->keys.entries[i]
                              : (struct shadow_key) { 0 };
        spin_unlock(&sl->lane->lock);
        if (e.key && e.state == SHADOW_KEY_ASKED) {
            notify(sl, PORT_HCA_KEY_ASK, e.key, 0, 0);
        }
    }
    shadow_repeat_ghosts(sl->device, sl->channel);
}

/* Registers 'mr' on the device of 'sl', notes that the peer there knows it,
 * and stores its key there in '*hca_rkeyp'.  Returns 0 or a positive errno;
 * 'urgent' and EINPROGRESS are as for shadow_mr_make(). */
static int
translate(struct shadow_lane *sl, struct mr *mr, bool urgent,
          uint32_t *hca_rkeyp)
{
    int error = shadow_mr_make(mr, sl->link, urgent);

    if (!error) {
        error = shadow_atomic_take(mr, sl->link);
    }
    if (!error) {
        error = shadow_tell(mr, sl->channel);
    }
    if (!error) {
        *hca_rkeyp = shadow_mr_find(mr, sl->link)->rkey;
    }
    /* EINVAL is to mean that there is no such key. */
    return error == EINVAL ? EOPNOTSUPP : error == ENOENT ? EINVAL : error;
}

/* Tells the peer what our 'key' is on the device.  Returns false instead if a
 * guest's region has to be pinned first, which starts if 'may_pin'. */
static bool
answer(struct shadow_lane *sl, uint32_t key, bool may_pin)
{
    /* Who deregisters takes the region out of the table, and frees it only
     * after it had the mutex, which is ours. */
    struct mr *mr = (struct mr *) mr_lookup(sl->device, key);
    uint32_t hca_rkey = 0;
    int error = EINVAL;

    if (mw_is_key(sl->device, key) || mr_fast_is_key(sl->device, key)) {
        error = EOPNOTSUPP;
    } else if (mr && mr->access & REMOTE_ACCESS) {
        error = !may_pin && mr->bus && !shadow_mr_find(mr, sl->link)
                ? EINPROGRESS : translate(sl, mr, false, &hca_rkey);
    }
    if (error == ENODEV || error == EIO) {
        shadow_link_gone(sl->link);
    } else if (error != EINPROGRESS) {
        notify(sl, PORT_HCA_KEY_ANSWER, key, hca_rkey, error);
    }
    return error != EINPROGRESS;
}

/* The peer asks for our 'key'.  One region at a time is pinned for it. */
static void
handle_ask(struct shadow_lane *sl, uint32_t key)
{
    if (answer(sl, key, list_is_empty(&sl->questions))) {
        return;
    }
    LIST_FOR_EACH (const struct question, old, node, &sl->questions) {
        if (old->key == key) {
            return;
        }
    }
    struct question *question = malloc(sizeof *question);
    if (!question) {
        notify(sl, PORT_HCA_KEY_ANSWER, key, 0, ENOMEM);
        return;
    }
    question->key = key;
    list_push_back(&sl->questions, &question->node);
}

/* Answers the deferred questions of all peers, in order, as far as their
 * regions are pinned.  The mutex is held. */
void
shadow_key_answer_waiting(struct device *device)
{
    LIST_FOR_EACH (struct channel, channel, node, &device->channels) {
        const struct lane *lane = channel->lanes[0];
        struct shadow_lane *sl = lane ? lane->shadow : NULL;

        while (sl && !list_is_empty(&sl->questions)) {
            struct question *question = LIST_ELEMENT(sl->questions.next,
                                                     struct question, node);

            if (!answer(sl, question->key, true)) {
                break;
            }
            list_remove(&question->node);
            free(question);
        }
    }
}

/* Drops the deferred questions of the peer of 'sl', which ends. */
void
shadow_key_end_lane(struct shadow_lane *sl)
{
    LIST_FOR_EACH_POP (struct question, question, node, &sl->questions) {
        free(question);
    }
}

/* Returns the entry of 'mr' for the peer of 'channel', or NULL.  The keys'
 * lock is held. */
static struct shadow_told *
find_told(const struct mr *mr, const struct channel *channel)
{
    struct shadow_told *t = mr->told;

    while (t && t->channel != channel->serial) {
        t = t->next;
    }
    return t;
}

/* Returns the lane of 'channel' if its peer is to be told of new regions at
 * 'now_ns', or NULL. */
static struct shadow_lane *
lane_to_tell(const struct channel *channel, uint64_t now_ns)
{
    const struct lane *lane = channel->lanes[0];
    struct shadow_lane *sl = lane ? lane->shadow : NULL;

    return sl && sl->tell_keys && channel->id && now_ns >= sl->tell_ns
           ? sl : NULL;
}

/* Tells 'mr' to the peers that are to know it and do not.  The mutex is held.
 * Returns true if it is being pinned for some. */
static bool
tell_peers(struct mr *mr)
{
    struct device *device = mr->pd->device;
    uint64_t now_ns = clock_now_ns();
    bool pinning = false;

    for (struct list *node = device->channels.next;
         node != &device->channels && device->hca->n_ghosts < MAX_GHOSTS;
         node = node->next) {
        const struct channel *channel = LIST_ELEMENT(node, struct channel,
                                                     node);
        struct shadow_lane *sl = lane_to_tell(channel, now_ns);
        uint32_t hca_rkey;

        spin_lock(&device->keys_lock);
        bool told = find_told(mr, channel) != NULL;
        spin_unlock(&device->keys_lock);

        int error = sl && !told ? translate(sl, mr, true, &hca_rkey) : ENOENT;
        if (!error) {
            spin_lock(&device->keys_lock);
            find_told(mr, channel)->unheard = true;
            spin_unlock(&device->keys_lock);
            notify(sl, PORT_HCA_KEY_TELL, mr->key, hca_rkey, 0);
        }
        pinning = pinning || error == EINPROGRESS;
    }
    return pinning;
}

/* Tells 'mr', which is new, to the peers that are not to have to ask.  What
 * cannot be on the device is not told: who needs it asks, and hears why. */
void
shadow_announce(struct mr *mr)
{
    struct device *device = mr->pd->device;

    if (PV_LIKELY(!atomic_load(&device->hca->tell_keys))
        || !(mr->access & REMOTE_ACCESS)) {
        return;
    }
    uint64_t deadline_ns = shadow_pinner_deadline();
    pthread_mutex_lock(&device->mutex);
    while (tell_peers(mr) && shadow_pinner_wait(device, deadline_ns)) {
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Is there a peer that was told 'mr', has not heard yet, and is worth waiting
 * for?  With 'give_up' none is, from now on.  The mutex is held. */
static bool
is_unheard(const struct mr *mr, bool give_up)
{
    struct device *device = mr->pd->device;
    uint64_t now_ns = clock_now_ns();
    bool unheard = false;

    LIST_FOR_EACH (const struct channel, channel, node, &device->channels) {
        struct shadow_lane *sl = lane_to_tell(channel, now_ns);

        if (sl) {
            spin_lock(&device->keys_lock);
            const struct shadow_told *t = find_told(mr, channel);
            bool waits = t && t->unheard;
            spin_unlock(&device->keys_lock);
            if (waits && give_up) {
                sl->pause_ns = sl->pause_ns ? 2 * sl->pause_ns : PAUSE_NS;
                sl->tell_ns = now_ns + sl->pause_ns;
            }
            unheard = unheard || (waits && !give_up);
        }
    }
    return unheard;
}

/* Waits until the peers that 'mr' was announced to have heard, but not for
 * long. */
void
shadow_await_heard(struct mr *mr)
{
    struct device *device = mr->pd->device;
    uint64_t end_ns = clock_now_ns() + HEAR_MS * CLOCK_NS_PER_MS;

    if (PV_LIKELY(!atomic_load(&device->hca->tell_keys))
        || pthread_equal(pthread_self(), device->thread)) {
        return;
    }
    pthread_mutex_lock(&device->mutex);
    bool in_time = true;
    while (device->attach.state == ATTACH_UP && is_unheard(mr, !in_time)) {
        in_time = device_wait(device, end_ns);
    }
    pthread_mutex_unlock(&device->mutex);
}

/* The peer has heard of our 'key', which may be gone already. */
static void
handle_told(struct shadow_lane *sl, uint32_t key)
{
    struct device *device = sl->device;
    const struct mr *mr = mr_lookup(device, key);       /* As answer(). */

    spin_lock(&device->keys_lock);
    struct shadow_told *t = mr ? find_told(mr, sl->channel) : NULL;
    if (t) {
        t->unheard = false;
    }
    spin_unlock(&device->keys_lock);
    pthread_cond_broadcast(&device->cond);
}

static void
handle_answer(struct shadow_lane *sl, const struct port_msg_hca_key *msg)
{
    spin_lock(&sl->lane->lock);
    struct shadow_key *e = shadow_key_find(&sl->keys, msg->rkey);
    if (e && e->state == SHADOW_KEY_ASKED) {
        e->state = !msg->error ? SHADOW_KEY_KNOWN
                   : msg->error == EINVAL ? SHADOW_KEY_REFUSED
                   : SHADOW_KEY_UNFIT;
        e->rkey = msg->error ? msg->error : msg->hca_rkey;
    }
    go_on(sl);
    spin_unlock(&sl->lane->lock);
}

/* The peer tells what its new key is on its device. */
static void
handle_tell(struct shadow_lane *sl, const struct port_msg_hca_key *msg)
{
    spin_lock(&sl->lane->lock);
    /* Without being asked it may not fill what there is room for. */
    struct shadow_key *e = sl->keys.n < MAX_KEYS / 4
                           ? shadow_key_add(&sl->keys, msg->rkey)
                           : shadow_key_find(&sl->keys, msg->rkey);
    if (e) {                    /* Or it is asked for. */
        e->state = SHADOW_KEY_KNOWN;
        e->rkey = msg->hca_rkey;
    }
    go_on(sl);
    spin_unlock(&sl->lane->lock);
    notify(sl, PORT_HCA_KEY_TOLD, msg->rkey, 0, 0);
}

static void
handle_invalidate(struct shadow_lane *sl, uint32_t key)
{
    spin_lock(&sl->lane->lock);
    struct shadow_key *e = shadow_key_find(&sl->keys, key);
    if (e && e->state != SHADOW_KEY_ASKED) {
        e->state = SHADOW_KEY_UNKNOWN;
    }
    express_forget(lane_express(sl->lane));
    spin_unlock(&sl->lane->lock);
    notify(sl, PORT_HCA_KEY_INVALIDATED, key, 0, 0);
}

/* Handles HCA_KEY.  Returns true if QPs that awaited a key may go on. */
bool
shadow_key_receive(struct device *device, const struct port_msg_hca_key *msg)
{
    struct channel *channel = channel_find(device, msg->channel);
    struct shadow_lane *sl = channel && channel->lanes[0]
                             ? channel->lanes[0]->shadow : NULL;

    if (!sl || !msg->rkey || !port_msg_hca_key_is_valid(msg)) {
        return false;
    }
    switch (msg->op) {
    case PORT_HCA_KEY_ASK:
        handle_ask(sl, msg->rkey);
        break;
    case PORT_HCA_KEY_ANSWER:
        handle_answer(sl, msg);
        return true;
    case PORT_HCA_KEY_INVALIDATE:
        handle_invalidate(sl, msg->rkey);
        break;
    case PORT_HCA_KEY_TELL:
        handle_tell(sl, msg);
        return true;
    case PORT_HCA_KEY_TOLD:
        handle_told(sl, msg->rkey);
        break;
    case PORT_HCA_KEY_INVALIDATED:
        shadow_untold(device, channel->serial, msg->rkey);
        break;
    }
    return false;
}
