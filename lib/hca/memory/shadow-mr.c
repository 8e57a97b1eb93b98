/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Devices, and what protection domains and regions are there.  The device's
 * mutex is held. */

#include "hca/memory/shadow-memory.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/complain.h"
#include "hca/memory/shadow-bus.h"
#include "hca/memory/shadow-fast.h"
#include "hca/memory/shadow-map.h"
#include "verbs/bus.h"
#include "verbs/mr-private.h"
#include "verbs/refusal.h"
#include "verbs/wr.h"
#include "wire/pins.h"

#define MR_ACCESS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                   | ACCESS_REMOTE_READ | ACCESS_REMOTE_ATOMIC)

/* Opens the device 'name', unless we have it open, and uses it in '*linkp'.
 * Returns 0 or what hca_open() says. */
int
shadow_link_get(struct device *device, const char *name, unsigned int port,
                int gid_index, struct shadow_link **linkp)
{
    LIST_FOR_EACH (struct shadow_link, link, node, &device->hca->links) {
        const struct hca_attr *attr = hca_get_attr(link->hca);
        if (!link->gone && attr->port == port && attr->gid_index == gid_index
            && !strcmp(attr->device, name)) {
            link->n_users++;
            *linkp = link;
            return 0;
        }
    }
    struct shadow_link *link = calloc(1, sizeof *link);
    int error = link ? hca_open(name, port, gid_index, &link->hca) : ENOMEM;
    if (!error) {
        error = device_watch(device, hca_async_fd(link->hca), link);
        if (error) {
            hca_close(link->hca);
        }
    }
    if (error) {
        free(link);
        return error;
    }
    link->device = device;
    list_init(&link->pds);
    list_init(&link->mrs);
    list_init(&link->new_mrs);
    link->n_users = 1;
    list_push_back(&device->hca->links, &link->node);
    *linkp = link;
    return 0;
}

/* Tells the front end that opening the HCA 'name' has had 'error'. */
void
shadow_report_open(struct device *device, const char name[PORT_MSG_NAME_SIZE],
                   int error)
{
    char text[256];

    snprintf(text, sizeof text, "cannot open %.*s (%s); install "
             "ibverbs-providers, load ib_uverbs, and let the user of the "
             "process open /dev/infiniband/uverbs*", PORT_MSG_NAME_SIZE, name,
             strerror(error));
    refusal_set_hca_problem(device, text);
    if (!refusal_hears_hca_problems(device)) {
        complain(device->attr.port, "%s", text);
    }
}

/* Tells a program why a QP between ports does without the HCA, if the HCA's
 * 'error' has a remedy.  A VM's device has its own reports. */
void
shadow_report_fallback(struct device *device, int error)
{
    if (!refusal_hears_hca_problems(device)
        && (error == ENOMEM || error == EPERM)) {
        complain(device->attr.port, "cannot pin memory for the HCA, so QPs "
                 "take path tcp; raise \"ulimit -l\" (LimitMEMLOCK= of a "
                 "container's runtime) or give root IPC_LOCK, and see the "
                 "port's max-pinned");
    }
}

/* Takes 's' out of its region's list. */
static void
unlink_mr(struct shadow_mr *s)
{
    struct mr *mr = s->owner;
    struct shadow_mr *prev = atomic_load(&mr->shadows);

    if (prev == s) {
        atomic_store(&mr->shadows, s->next);
    } else {
        while (prev->next != s) {
            prev = prev->next;
        }
        prev->next = s->next;
    }
    if (atomic_load(&mr->executor) == s) {
        atomic_store(&mr->executor, NULL);
    }
}

/* Ends those of the 'new_mrs' of 'link' that belong to 'mr', or to any region
 * if it is NULL, and have a page in the 'size' bytes at bus address 'addr'. */
static void
end_new_mrs(struct shadow_link *link, const struct mr *mr, uint64_t addr,
            uint64_t size)
{
    for (struct list *node = link->new_mrs.next, *next; node != &link->new_mrs;
         node = next) {
        struct shadow_mr *s = LIST_ELEMENT(node, struct shadow_mr, node);

        next = node->next;
        if ((!mr || s->owner == mr)
            && (!s->map || shadow_map_overlaps(s->map, addr, size))) {
            shadow_mr_unmake(s);
        }
    }
}

/* Ends the registrations of 'mr' that it has not taken. */
void
shadow_mr_end_new(const struct mr *mr)
{
    const struct list *links = &mr->pd->device->hca->links;

    LIST_FOR_EACH (struct shadow_link, link, node, links) {
        end_new_mrs(link, mr, 0, UINT64_MAX);
    }
}

/* Ends the regions that are on 'link', where nobody can use them any more but
 * for atomic operations. */
static void
end_mrs(struct shadow_link *link)
{
    end_new_mrs(link, NULL, 0, UINT64_MAX);
    for (struct list *node = link->mrs.next; node != &link->mrs;
         node = node->next) {
        unlink_mr(LIST_ELEMENT(node, struct shadow_mr, node));
    }
    device_pass_lanes(link->device);
    while (!list_is_empty(&link->mrs)) {
        struct shadow_mr *s = LIST_ELEMENT(link->mrs.next, struct shadow_mr,
                                           node);
        shadow_mr_unmake(s);
    }
}

/* Ends what 's' is.  Returns 0, or why the device still has it, unless that
 * 'closes'. */
static int
end_pd(struct shadow_pd *s, bool closes)
{
    struct shadow_pd **sp = &s->owner->shadows;

    shadow_atomic_end(s);
    shadow_bus_revoke(s->link, s->owner, 0, UINT64_MAX);
    int error = hca_pd_dealloc(s->pd);
    if (error && !closes) {
        return error;
    }
    while (*sp != s) {
        sp = &(*sp)->next;
    }
    *sp = s->next;
    list_remove(&s->node);
    shadow_map_free_spares(s);
    free(s);
    return 0;
}

/* Takes one use back.  A device that nobody uses is closed, with the regions
 * that are there: should they be needed again they are registered again. */
void
shadow_link_put(struct shadow_link *link)
{
    if (!--link->n_users) {
        end_mrs(link);
        while (!list_is_empty(&link->pds)) {
            end_pd(LIST_ELEMENT(link->pds.next, struct shadow_pd, node), true);
        }
        shadow_bus_close(link);
        device_unwatch(link->device, hca_async_fd(link->hca));
        list_remove(&link->node);
        hca_close(link->hca);
        free(link);
    }
}

/* Finds, or makes, what 'pd' is on 'link'.  Returns 0 or a positive errno. */
int
shadow_pd_find(struct pd *pd, struct shadow_link *link, struct shadow_pd **sp)
{
    struct shadow_pd *s = pd->shadows;

    while (s && s->link != link) {
        s = s->next;
    }
    if (!s) {
        s = calloc(1, sizeof *s);
        int error = s ? hca_pd_alloc(link->hca, &s->pd) : ENOMEM;
        if (error) {
            free(s);
            return error;
        }
        s->link = link;
        s->owner = pd;
        list_push_back(&link->pds, &s->node);
        s->next = pd->shadows;
        pd->shadows = s;
    }
    *sp = s;
    return 0;
}

/* The same, for the physical domain alone. */
int
shadow_pd_get(struct pd *pd, struct shadow_link *link, struct hca_pd **pdp)
{
    struct shadow_pd *s;
    int error = shadow_pd_find(pd, link, &s);

    *pdp = error ? NULL : s->pd;
    return error;
}

/* Ends what 'pd', in which nothing is left, has on devices.  Returns 0 or
 * EBUSY. */
int
shadow_forget_pd(struct pd *pd)
{
    int error = 0;

    while (pd->shadows && !error) {
        error = end_pd(pd->shadows, false);
    }
    return error;
}

/* Deregisters 'mr' of 'link'; takes NULL. */
void
shadow_deregister(struct shadow_link *link, struct hca_mr *mr)
{
    uint32_t key = mr ? hca_mr_rkey(mr) : 0;
    int error = hca_mr_dereg(mr);

    if (error) {
        device_log(link->device, "device: cannot deregister key %#x: %s",
                   (unsigned) key, strerror(error));
    }
}

/* Undoes prepare_mr() and as much as pin_mr() has done. */
static void
deregister_mr(struct shadow_mr *s)
{
    shadow_deregister(s->link, s->remote);
    shadow_deregister(s->link, s->mr);
    shadow_map_destroy(s->map);
    shadow_unpin(s->link, s->size);
}

/* Accounts for 'mr' in 'pd', maps it if it is a guest's, and fills in 's' for
 * pin_mr().  Returns 0, or as shadow_mr_make(). */
static int
prepare_mr(struct shadow_mr *s, struct mr *mr, struct shadow_pd *pd)
{
    /* The device would pin what is at the region's addresses now, and takes no
     * empty region. */
    int error = !watch_is_intact(&mr->watch) || !mr->size
                ? EOPNOTSUPP : shadow_pin_guest(pd->link, mr->bus, mr->size);
    if (error) {
        return error;
    }
    *s = (struct shadow_mr) { .link = pd->link, .owner = mr, .pd = pd->pd,
                              .size = mr->size };
    list_init(&s->node);
    if (mr->kind == MR_PAGES) {
        error = shadow_map_create(pd, mr, mr->iova, mr->size,
                                  (mr->access & ACCESS_LOCAL_WRITE) != 0,
                                  &s->map);
    }
    if (error) {
        deregister_mr(s);
        return error;
    }
    s->base = s->map ? s->map->base : mr->extents[0].base;
    s->to_pointer = (uintptr_t) s->base - mr->iova;
    return 0;
}

/* Makes the registrations of a region; shadow-sge.h says why there may be two.
 * Needs no lock. */
static int
pin_mr(struct shadow_pin_job *job)
{
    struct shadow_mr *s = LIST_ELEMENT(job, struct shadow_mr, job);
    uint32_t access = s->owner->access & MR_ACCESS;
    uint32_t local = access & ACCESS_LOCAL_WRITE;
    int error = hca_mr_reg(s->pd, s->base, s->size, (uintptr_t) s->base,
                           s->to_pointer ? local : access, &s->mr);

    if (!error && s->to_pointer && access != local) {
        error = hca_mr_reg(s->pd, s->base, s->size, s->owner->iova, access,
                           &s->remote);
    }
    return error;
}

/* Gives 's' to its region, or frees it if pin_mr() has had 'error'. */
static void
finish_mr(struct shadow_mr *s, int error)
{
    struct mr *mr = s->owner;

    s->pinning = false;
    if (error) {
        shadow_mr_unmake(s);
        return;
    }
    s->lkey = hca_mr_lkey(s->mr);
    s->rkey = hca_mr_rkey(s->remote ? s->remote : s->mr);
    list_remove(&s->node);
    list_push_back(&s->link->mrs, &s->node);
    s->next = atomic_load(&mr->shadows);
    /* Release: pairs with the acquire in shadow_mr_find(). */
    atomic_store_explicit(&mr->shadows, s, memory_order_release);
}

/* Notes that registering 'mr' on 'link' has had 'error'. */
static void
note_error(struct shadow_link *link, struct mr *mr, int error)
{
    struct device *device = link->device;

    if (error == ENODEV || error == EIO) {
        shadow_link_gone(link);
    } else {
        device_log(device, "key %#x: device: %s", (unsigned) mr->key,
                   strerror(error));
        atomic_store(&mr->shadow_error,
                     (uint64_t) atomic_load(&device->hca->epoch) << 16
                     | error);
    }
}

/* Finishes a guest's region.  If eviction makes room, the error is dropped and
 * the next shadow_mr_make() starts again. */
static void
guest_mr_done(struct shadow_pin_job *job, int error)
{
    struct shadow_mr *s = LIST_ELEMENT(job, struct shadow_mr, job);
    struct shadow_link *link = s->link;
    struct mr *mr = s->owner;

    finish_mr(s, error);
    if (error && (error != ENOMEM || !shadow_bus_evict(link))) {
        shadow_report_guest_error(link, error);
        note_error(link, mr, error);
    }
}

/* Registers 'mr' in 'pd', or for a guest starts to.  Returns as
 * shadow_mr_make(). */
static int
register_mr(struct mr *mr, struct shadow_pd *pd, bool urgent)
{
    struct shadow_mr *s = malloc(sizeof *s);
    int error = s ? prepare_mr(s, mr, pd) : ENOMEM;

    if (error) {
        free(s);
        return error;
    }
    s->job = (struct shadow_pin_job) { .run = pin_mr, .done = guest_mr_done };
    error = mr->bus ? shadow_pinner_start(pd->link->device, &s->job, urgent)
                    : pin_mr(&s->job);
    if (error == EINPROGRESS) {
        s->pinning = true;
        list_push_back(&pd->link->new_mrs, &s->node);
    } else {
        finish_mr(s, error);
    }
    return error;
}

/* Returns EINPROGRESS if 'mr', a guest's region, is being pinned on 'link';
 * the error if that has failed; otherwise 0. */
static int
check_guest_mr(const struct mr *mr, struct shadow_link *link, bool urgent)
{
    LIST_FOR_EACH (struct shadow_mr, s, node, &link->new_mrs) {
        if (s->owner == mr && s->pinning) {
            if (urgent) {
                shadow_pinner_hurry(link->device, &s->job);
            }
            return EINPROGRESS;
        }
    }
    int why = shadow_mr_why_not(mr);
    return link->gone ? ENODEV : why & SHADOW_UNFIT ? why & ~SHADOW_UNFIT : 0;
}

/* Tells the operator that registering a guest's memory on 'link' had 'error',
 * if there is a remedy. */
void
shadow_report_guest_error(struct shadow_link *link, int error)
{
    if (error == ENOMEM) {
        refusal_report(link->device, REFUSAL_PINNED,
                       "cannot pin the guest's memory for the HCA; raise "
                       "options:max-pinned of the Interface, RLIMIT_MEMLOCK "
                       "or vm.max_map_count");
    } else if (error == EOPNOTSUPP) {
        refusal_report(link->device, REFUSAL_PINNED,
                       "cannot map scattered pages of the guest for the HCA: "
                       "the host's pages are larger than 4 KiB; give the VM "
                       "memory that is not on hugetlbfs");
    }
}

/* Registers 'mr' on 'link', unless it is.  No lane is held.  Returns 0;
 * EINPROGRESS for a guest's region, whose job is 'urgent' or not (see
 * shadow-pinner.h); EOPNOTSUPP for a region of several pieces of memory;
 * ENOMEM if the port may not have so much pinned; what mapping or registering
 * says. */
int
shadow_mr_make(struct mr *mr, struct shadow_link *link, bool urgent)
{
    struct shadow_pd *pd;

    if (shadow_mr_find(mr, link)) {
        return 0;
    } else if (!shadow_mr_is_possible(mr)) {
        return EOPNOTSUPP;
    }
    int error = mr->bus ? check_guest_mr(mr, link, urgent) : 0;
    error = error ? error : shadow_pd_find(mr->pd, link, &pd);
    if (error) {
        return error;
    }
    do {
        error = register_mr(mr, pd, urgent);
    } while (error == ENOMEM && shadow_bus_evict(link));
    if (mr->bus) {
        shadow_report_guest_error(link, error);
    }
    return error;
}

/* Ends the registration 's', which nothing refers to any more. */
void
shadow_mr_unmake(struct shadow_mr *s)
{
    if (s->pinning) {
        shadow_pinner_cancel(s->link->device, &s->job);
    }
    if (s->map) {
        atomic_store(&s->link->bad_receives, true);
    }
    deregister_mr(s);
    list_remove(&s->node);
    free(s);
}

/* The device of 'link' is gone: its QPs leave it, and so do their peers'. */
void
shadow_link_gone(struct shadow_link *link)
{
    link->gone = true;
    atomic_store(&link->device->hca->lost, true);
}

/* Registers what 'sge' needs of 'mr' on 'link'. */
static int
register_sge(struct shadow_link *link, struct mr *mr, const struct sge *sge,
             bool urgent)
{
    if (mr->kind != MR_DMA) {
        return shadow_mr_make(mr, link, urgent);
    }
    int error = shadow_bus_register(link, mr, sge, urgent);
    shadow_report_guest_error(link, error);
    return error;
}

/* Registers the memory of the 'n' 'sges' on 'link', as far as their keys are
 * those of regions.  Returns 0, or as shadow_mr_make() for the first SGE that
 * is not registered.  A request thus has one job at a time, and QPs take
 * turns. */
int
shadow_register(struct shadow_link *link, const struct sge *sges,
                unsigned int n, bool urgent)
{
    for (unsigned int i = 0; i < n; i++) {
        /* Who deregisters takes the region out of the table, and frees it
         * only after it had the mutex, which is ours. */
        struct mr *mr = (struct mr *) mr_lookup(link->device, sges[i].lkey);
        int error = mr && !mr->fast && sges[i].length
                    ? register_sge(link, mr, &sges[i], urgent) : 0;

        if (error && error != EINPROGRESS) {
            note_error(link, mr, error);
        }
        if (error) {
            return error;
        }
    }
    return 0;
}

/* Returns a ghost, for shadow_bury(), or NULL without memory.  The mutex is
 * not held. */
static struct shadow_ghost *
make_ghost(struct device *device)
{
    struct shadow_ghost *ghost = NULL;

    pthread_mutex_lock(&device->mutex);
    if (!list_is_empty(&device->hca->free_ghosts)) {
        ghost = LIST_ELEMENT(device->hca->free_ghosts.next,
                             struct shadow_ghost, node);
        list_remove(&ghost->node);
    }
    pthread_mutex_unlock(&device->mutex);
    if (!ghost) {
        ghost = calloc(1, sizeof *ghost);
        if (ghost) {
            list_init(&ghost->node);
        }
    }
    return ghost;
}

/* Takes 'mr' out of the table of keys.  If a peer knows what it is on a
 * device, a ghost keeps its key taken.  As 'mr_unlist' in engine.h. */
int
shadow_bury(struct mr *mr, bool *usedp)
{
    struct device *device = mr->pd->device;
    struct shadow_ghost *ghost = mr->ghost ? mr->ghost : make_ghost(device);

    mr->ghost = ghost;          /* shadow_forget_mr() disposes of it. */
    spin_lock(&device->keys_lock);
    int error = mr->n_windows ? EBUSY : 0;
    if (!error && ghost && mr->told) {
        ghost->key = mr->key;
        ghost->told = mr->told;
        mr->told = NULL;
        *usedp = id_table_replace(&device->keys, mr->key >> 8, &ghost->entry);
    } else if (!error) {
        *usedp = id_table_remove(&device->keys, mr->key >> 8);
    }
    spin_unlock(&device->keys_lock);
    return error;
}

/* Tells the peer on 'channel' to forget 'key'. */
static void
invalidate(struct device *device, uint32_t key, const struct channel *channel)
{
    struct port_msg_hca_key msg = { .channel = channel->id,
                                    .op = PORT_HCA_KEY_INVALIDATE,
                                    .rkey = key };
    if (channel->id) {
        attach_notify(&device->attach, &msg.hdr, PORT_MSG_HCA_KEY,
                      sizeof msg);
    }
}

/* Says again what was not confirmed on 'channel'. */
void
shadow_repeat_ghosts(struct device *device, const struct channel *channel)
{
    LIST_FOR_EACH (struct shadow_ghost, ghost, node, &device->hca->ghosts) {
        for (struct shadow_told *t = ghost->told; t; t = t->next) {
            if (t->channel == channel->serial) {
                invalidate(device, ghost->key, channel);
            }
        }
    }
}

/* The key of 'ghost', which nobody knows any more, can be given out again.
 * The ghost's memory stays one: lookups may still be looking at it. */
static void
release_ghost(struct device *device, struct shadow_ghost *ghost)
{
    if (ghost->key) {
        spin_lock(&device->keys_lock);
        id_table_remove(&device->keys, ghost->key >> 8);
        spin_unlock(&device->keys_lock);
        ghost->key = 0;
    }
    device->hca->n_ghosts--;
    list_remove(&ghost->node);
    list_push_back(&device->hca->free_ghosts, &ghost->node);
}

static void
remove_told(struct shadow_told **tp, uintptr_t serial)
{
    while (*tp) {
        struct shadow_told *t = *tp;
        if (t->channel == serial) {
            *tp = t->next;
            free(t);
        } else {
            tp = &t->next;
        }
    }
}

/* The channel with 'serial' is over: its peer was told nothing of regions. */
static void
forget_told(struct device *device, uintptr_t serial)
{
    LIST_FOR_EACH (struct shadow_link, link, node, &device->hca->links) {
        for (struct list *j = link->mrs.next; j != &link->mrs; j = j->next) {
            struct mr *mr = LIST_ELEMENT(j, struct shadow_mr, node)->owner;
            spin_lock(&device->keys_lock);
            remove_told(&mr->told, serial);
            spin_unlock(&device->keys_lock);
        }
    }
}

/* The peer on the channel with 'serial' does not know 'key' any more, or, 0,
 * none at all. */
void
shadow_untold(struct device *device, uintptr_t serial, uint32_t key)
{
    if (!key) {
        forget_told(device, serial);
    }
    for (struct list *node = device->hca->ghosts.next, *next;
         node != &device->hca->ghosts; node = next) {
        struct shadow_ghost *ghost = LIST_ELEMENT(node, struct shadow_ghost,
                                                  node);
        next = node->next;
        if (!key || ghost->key == key) {
            remove_told(&ghost->told, serial);
            if (!ghost->told) {
                release_ghost(device, ghost);
            }
        }
    }
}

/* Notes that the peer on 'channel' is told what 'mr' is on a device.  Returns
 * 0; ENOMEM; ENOENT if its key is none any more: nobody would take back what
 * is told now. */
int
shadow_tell(struct mr *mr, const struct channel *channel)
{
    struct device *device = mr->pd->device;
    struct shadow_told *new = malloc(sizeof *new);

    if (!new) {
        return ENOMEM;
    }
    spin_lock(&device->keys_lock);
    bool is_buried = id_table_lookup(&device->keys, mr->key >> 8) != mr;
    struct shadow_told *t = mr->told;
    while (t && t->channel != channel->serial) {
        t = t->next;
    }
    if (!t && !is_buried) {
        *new = (struct shadow_told) { .next = mr->told,
                                      .channel = channel->serial };
        mr->told = new;
        new = NULL;
    }
    spin_unlock(&device->keys_lock);
    free(new);
    return is_buried ? ENOENT : 0;
}

/* Asks the peers that know the key of 'ghost', which is in the list, to forget
 * it.  Those whose channels have ended do not know it any more. */
static void
ask_to_forget(struct device *device, struct shadow_ghost *ghost)
{
    struct shadow_told **tp = &ghost->told;

    while (*tp) {
        struct shadow_told *t = *tp;
        const struct channel *channel = channel_find_serial(device,
                                                            t->channel);
        if (channel) {
            invalidate(device, ghost->key, channel);
            tp = &t->next;
        } else {
            *tp = t->next;
            free(t);
        }
    }
    session_sent(device);
    if (!ghost->told) {
        release_ghost(device, ghost);
    }
}

/* Ends what 'mr', which was buried and which nobody uses any more, has on
 * devices.  The mutex is not held. */
void
shadow_forget_mr(struct mr *mr)
{
    struct shadow_ghost *ghost = mr->ghost;
    struct device *device = mr->pd->device;

    if (mr->fast) {
        shadow_fast_forget(mr);
    }
    if (!ghost && !atomic_load(&mr->shadows) && !mr->told
        && mr->kind != MR_PAGES) {
        return;
    }
    pthread_mutex_lock(&device->mutex);
    shadow_mr_end_new(mr);
    for (struct shadow_mr *s = atomic_load(&mr->shadows), *next; s; s = next) {
        next = s->next;
        shadow_mr_unmake(s);
    }
    atomic_store(&mr->shadows, NULL);
    while (mr->told) {          /* There was no memory for a ghost. */
        remove_told(&mr->told, mr->told->channel);
    }
    if (ghost && ghost->told) {
        list_push_back(&device->hca->ghosts, &ghost->node);
        device->hca->n_ghosts++;
        ask_to_forget(device, ghost);
    } else if (ghost) {
        list_push_back(&device->hca->free_ghosts, &ghost->node);
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Frees all ghosts of 'device', which is about to go. */
void
shadow_free_ghosts(struct device *device)
{
    struct list *lists[] = { &device->hca->ghosts, &device->hca->free_ghosts };

    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        while (!list_is_empty(lists[i])) {
            struct shadow_ghost *ghost
                = LIST_ELEMENT(lists[i]->next, struct shadow_ghost, node);
            while (ghost->told) {
                remove_told(&ghost->told, ghost->told->channel);
            }
            list_remove(&ghost->node);
            free(ghost);
        }
    }
}

/* How much memory may be pinned: see wire/pins.h.  The device's mutex is
 * held. */

/* Returns our slot, or NULL if there is none, or none any more: an agent that
 * has ended our session may have given it to another one. */
static struct pins_slot *
own_slot(const struct device *device)
{
    const struct shadow_device *hca = device->hca;
    struct pins_slot *slot = hca->pins ? &hca->pins->slots[hca->pins_slot]
                                       : NULL;

    return slot && atomic_load(&slot->session) == device->session ? slot
                                                                  : NULL;
}

/* Shows what we have pinned, on the device where that is most.  Returns it. */
static uint64_t
show(const struct device *device)
{
    struct pins_slot *slot = own_slot(device);
    uint64_t most = 0;

    LIST_FOR_EACH (const struct shadow_link, link, node, &device->hca->links) {
        most = link->pinned > most ? link->pinned : most;
    }
    if (slot) {
        atomic_store(&slot->bytes, most);
    }
    return most;
}

/* Have the port's other sessions pinned no more than 'room' bytes? */
static bool
others_fit(const struct device *device, uint64_t room)
{
    struct pins *pins = device->hca->pins;
    const struct pins_slot *own = own_slot(device);
    uint32_t n = pins ? atomic_load(&pins->n_slots) : 0;

    for (uint32_t i = 0; i < n && i < PINS_MAX_SLOTS; i++) {
        struct pins_slot *slot = &pins->slots[i];
        uint64_t bytes = slot != own && atomic_load(&slot->session)
                         ? atomic_load(&slot->bytes) : 0;
        if (bytes > room) {
            return false;
        }
        room -= bytes;
    }
    return true;
}

/* Returns how many bytes the port may have pinned on 'link'. */
static uint64_t
get_limit(const struct shadow_link *link)
{
    struct pins *pins = link->device->hca->pins;
    uint64_t limit = pins ? atomic_load(&pins->limit) : 0;

    return limit ? limit - 1 : link->max_pinned;
}

/* Returns whether the port may have all memory of 'bus' pinned on 'link'. */
bool
shadow_may_pin_all(const struct shadow_link *link, const struct bus *bus)
{
    return atomic_load(&bus->map)->size <= get_limit(link);
}

/* 'size' bytes are about to be registered on 'link', of 'bus' or, if that is
 * NULL, of this process.  A page counts once for each registration, but a
 * guest never for more than its memory.  Returns 0, or ENOMEM if the port may
 * not have so much pinned. */
int
shadow_pin_guest(struct shadow_link *link, const struct bus *bus,
                 uint64_t size)
{
    uint64_t limit = get_limit(link);
    uint64_t before = link->pinned;
    uint64_t after = before + size;

    if (after < before) {
        return ENOMEM;
    }
    if (bus) {
        uint64_t all = atomic_load(&bus->map)->size;

        link->guest = bus;
        after = after < all ? after : all > before ? all : before;
    }
    if (after > limit) {
        return ENOMEM;
    }
    link->pinned = after;
    uint64_t ours = show(link->device);
    if (ours > limit || !others_fit(link->device, limit - ours)) {
        link->pinned = before;
        show(link->device);
        return ENOMEM;
    }
    link->registered += size;
    return 0;
}

/* The same for memory of this process. */
int
shadow_pin(struct shadow_link *link, uint64_t size)
{
    return shadow_pin_guest(link, NULL, size);
}

/* They are not registered any more, or were not after all. */
void
shadow_unpin(struct shadow_link *link, uint64_t size)
{
    link->registered -= size;
    if (link->pinned > link->registered) {
        link->pinned = link->registered;
    }
    show(link->device);
}

/* An agent has given us 'slot' of what 'fd', which is ours, is. */
void
shadow_pins_open(struct device *device, int fd, uint32_t slot)
{
    void *p = mmap(NULL, sizeof *device->hca->pins, PROT_READ | PROT_WRITE,
                   MAP_SHARED, fd, 0);

    close(fd);
    shadow_pins_close(device);
    if (p == MAP_FAILED || slot >= PINS_MAX_SLOTS) {
        device_log(device, "max-pinned holds for this process alone: %s",
                   p == MAP_FAILED ? strerror(errno) : "no slot");
        if (p != MAP_FAILED) {
            munmap(p, sizeof *device->hca->pins);
        }
        return;
    }
    device->hca->pins = p;
    device->hca->pins_slot = slot;
    show(device);
}

void
shadow_pins_close(struct device *device)
{
    if (device->hca->pins) {
        munmap(device->hca->pins, sizeof *device->hca->pins);
        device->hca->pins = NULL;
    }
}

/* Memory that a guest unplugs.  The device's mutex is held. */

/* Tells the peers that know the physical key of 'mr' to ask for it again. */
static void
withdraw_key(struct device *device, const struct mr *mr)
{
    LIST_FOR_EACH (const struct channel, channel, node, &device->channels) {
        spin_lock(&device->keys_lock);
        const struct shadow_told *t = mr->told;
        while (t && t->channel != channel->serial) {
            t = t->next;
        }
        spin_unlock(&device->keys_lock);
        if (t) {
            invalidate(device, mr->key, channel);
            session_sent(device);
        }
    }
}

/* Ends the regions on 'link' with a page in the 'size' bytes at bus address
 * 'addr'. */
static void
revoke_mrs(struct shadow_link *link, uint64_t addr, uint64_t size)
{
    struct list revoked;

    end_new_mrs(link, NULL, addr, size);
    list_init(&revoked);
    for (struct list *node = link->mrs.next, *next; node != &link->mrs;
         node = next) {
        struct shadow_mr *s = LIST_ELEMENT(node, struct shadow_mr, node);

        next = node->next;
        if (s->map && shadow_map_overlaps(s->map, addr, size)) {
            withdraw_key(link->device, s->owner);
            unlink_mr(s);
            list_remove(&s->node);
            list_push_back(&revoked, &s->node);
        }
    }
    if (!list_is_empty(&revoked)) {
        device_pass_lanes(link->device);
    }
    LIST_FOR_EACH_POP (struct shadow_mr, s, node, &revoked) {
        shadow_mr_unmake(s);
    }
}

/* Deregisters what the guest of 'device' has just unplugged, if anything.
 * Requests that the HCA has for those pages fail there.  No lane is held. */
void
shadow_follow_bus(struct device *device)
{
    LIST_FOR_EACH (struct shadow_link, link, node, &device->hca->links) {
        const struct bus_map *map = link->guest
                                    ? atomic_load(&link->guest->map) : NULL;

        if (map && map->gone_size && map->serial != link->guest_serial) {
            link->guest_serial = map->serial;
            atomic_store(&link->bad_receives, true);
            revoke_mrs(link, map->gone_addr, map->gone_size);
            shadow_bus_revoke(link, NULL, map->gone_addr, map->gone_size);
        }
    }
}
