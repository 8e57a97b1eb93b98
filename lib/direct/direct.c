/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Links, the agent's messages, and the engine's table.  The device's mutex is
 * held unless engine.h says otherwise. */

#include "direct/direct-private.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/high-fd.h"

/* Returns the mapping of a new memfd of 'size' bytes, which has 'seals' and
 * cannot change its size, and stores the descriptor in '*fdp'.  Returns NULL
 * on failure. */
void *
direct_make_file(size_t size, int seals, int *fdp)
{
    int fd = high_fd_move(memfd_create("pvrdma-direct",
                                       MFD_CLOEXEC | MFD_ALLOW_SEALING));
    if (fd < 0) {
        return NULL;
    }
    void *base = ftruncate(fd, (off_t) size)
                 ? MAP_FAILED
                 : mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (base != MAP_FAILED
        && !fcntl(fd, F_ADD_SEALS,
                  seals | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)) {
        madvise(base, size, MADV_DONTDUMP);
        *fdp = fd;
        return base;
    }
    if (base != MAP_FAILED) {
        munmap(base, size);
    }
    close(fd);
    return NULL;
}

/* Sends the file 'fd', which stays the caller's, to the peer of 'link', or
 * with -1 takes it back.  A new agent asks for everything again. */
void
direct_share(struct device *device, const struct direct_link *link,
             uint32_t slot, uint32_t serial, int fd)
{
    struct port_msg_direct msg = { .channel = link->channel->id, .slot = slot,
                                   .serial = serial };

    if (device->attach.direct_agreed && msg.channel
        && !(link->is_revoked && fd >= 0)) {
        attach_notify_fd(&device->attach, &msg.hdr,
                         fd >= 0 ? PORT_MSG_DIRECT_SHARE
                                 : PORT_MSG_DIRECT_UNSHARE,
                         sizeof msg, fd);
        session_sent(device);
    }
}

/* The peer's files. */

static void
drop_view(struct device *device, struct direct_link *link, uint32_t slot)
{
    struct direct_view *view = &link->views[slot];

    if (atomic_exchange(&view->serial, 0)) {
        if (slot < DIRECT_FIRST_FILE) {
            atomic_store(&link->peer_serial, 0);
        }
        device_pass_lanes(device);
        munmap(view->base, view->size);
    }
}

/* Maps 'peer_fd' at 'slot', which is free.  A file that cannot be used leaves
 * its regions to the ring. */
static void
make_view(struct direct_link *link, uint32_t slot, uint32_t serial,
          int peer_fd)
{
    size_t min_size = slot == DIRECT_SLOT_TABLE ? sizeof(struct direct_table)
                      : slot == DIRECT_SLOT_USERS ? sizeof(struct direct_users)
                      : 1;
    int protection = PROT_READ | (slot == DIRECT_SLOT_TABLE ? 0 : PROT_WRITE);
    int seals = fcntl(peer_fd, F_GET_SEALS);
    struct direct_view *view = &link->views[slot];
    struct stat status;

    /* An access beyond the end of a file would raise SIGBUS. */
    if (seals < 0 || !(seals & F_SEAL_SHRINK) || fstat(peer_fd, &status)
        || (uint64_t) status.st_size < min_size) {
        return;
    }
    view->size = status.st_size;
    view->base = mmap(NULL, view->size, protection, MAP_SHARED | MAP_NORESERVE,
                      peer_fd, 0);
    if (view->base != MAP_FAILED) {
        madvise(view->base, view->size, MADV_DONTDUMP);
        madvise(view->base, view->size, MADV_DONTFORK);
        atomic_store(&view->serial, serial);
    }
}

/* Lets lanes use the views of 'link', and tells the peer which they are. */
static void
publish_views(struct direct_link *link)
{
    const struct direct_view *view = &link->views[DIRECT_SLOT_USERS];

    if (view->serial && link->views[DIRECT_SLOT_TABLE].serial) {
        struct direct_users *users = (void *) view->base;

        atomic_store(&link->peer_serial, view->serial);
        for (uint32_t slot = 0; slot < DIRECT_N_SLOTS; slot++) {
            atomic_store_explicit(&users->mapped[slot],
                                  link->views[slot].serial,
                                  memory_order_relaxed);
        }
    }
}

/* Links. */

static struct direct_link *
find_link(const struct device *device, const struct channel *channel)
{
    LIST_FOR_EACH (struct direct_link, link, node, &device->direct->links) {
        if (link->channel == channel) {
            return link;
        }
    }
    return NULL;
}

static struct direct_link *
open_link(struct device *device, const struct channel *channel)
{
    struct direct_link *link = offer_start(device) ? NULL
                                                   : calloc(1, sizeof *link);
    if (!link) {
        return NULL;
    }
    link->users = direct_make_file(sizeof *link->users, 0, &link->users_fd);
    if (!link->users) {
        free(link);
        return NULL;
    }
    for (int i = 0; i < PORT_CHANNEL_MAX_LANES; i++) {
        link->lanes[i].bypass = (struct bypass) {
            copy_post, copy_execute, copy_can_refer, copy_fetch, gate_update,
        };
        link->lanes[i].link = link;
    }
    link->channel = channel;
    link->users_serial = ++device->direct->last_serial;
    spin_lock(&device->direct->links_lock);
    list_push_back(&device->direct->links, &link->node);
    spin_unlock(&device->direct->links_lock);
    gate_update_link(link, true);
    return link;
}

static void
close_link(struct device *device, struct direct_link *link)
{
    gate_update_link(link, false);
    offer_await_users(device);
    spin_lock(&device->direct->links_lock);
    list_remove(&link->node);
    spin_unlock(&device->direct->links_lock);
    for (uint32_t slot = 0; slot < DIRECT_N_SLOTS; slot++) {
        if (link->views[slot].serial) {
            munmap(link->views[slot].base, link->views[slot].size);
        }
    }
    munmap(link->users, sizeof *link->users);
    close(link->users_fd);
    free(link);
}

/* 'channel' is about to lose its lanes. */
void
direct_channel_closed(struct device *device, const struct channel *channel)
{
    struct direct_link *link = find_link(device, channel);

    if (link) {
        close_link(device, link);
    }
}

static void
handle_group(struct device *device, const struct channel *channel,
             bool allowed)
{
    struct direct_link *link = find_link(device, channel);

    if (!allowed) {
        direct_channel_closed(device, channel);
        return;
    }
    link = link ? link : open_link(device, channel);
    if (link) {
        offer_share_all(device, link);
    } else {
        device_note_not_direct(device, NOT_DIRECT_RESOURCES);
    }
}

/* Handles GROUP, SHARE and UNSHARE.  'fd' becomes ours; it is -1 unless a
 * SHARE brought one. */
void
direct_handle(void *device_, const struct port_msg_direct *msg, int fd)
{
    struct device *device = device_;
    const struct channel *channel
        = msg->channel ? channel_find(device, msg->channel) : NULL;
    struct direct_link *link = channel ? find_link(device, channel) : NULL;

    if (msg->hdr.type == PORT_MSG_DIRECT_GROUP) {
        if (!msg->channel) {
            atomic_store(&device->direct->in_group, msg->serial != 0);
        } else if (channel && !channel->stream && !channel->is_hca) {
            handle_group(device, channel, msg->serial != 0);
        }
    } else if (link && msg->slot < DIRECT_N_SLOTS && msg->serial) {
        bool has_it = link->views[msg->slot].serial == msg->serial;

        if (fd >= 0 ? !has_it : has_it) {
            drop_view(device, link, msg->slot);
        }
        if (fd >= 0 && !has_it) {
            make_view(link, msg->slot, msg->serial, fd);
            publish_views(link);
        }
    }
    if (fd >= 0) {
        close(fd);
    }
}

/* The engine. */

static int
init(struct device *device)
{
    device->direct = calloc(1, sizeof *device->direct);
    if (!device->direct) {
        return ENOMEM;
    }
    list_init(&device->direct->links);
    spin_init(&device->direct->links_lock);
    list_init(&device->direct->regions);
    return 0;
}

static void
uninit(struct device *device)
{
    if (device->direct) {
        offer_stop(device);
        free(device->direct);
    }
}

static void
lane_added(struct device *device, struct lane *lane,
           const struct channel *channel)
{
    struct direct_link *link = find_link(device, channel);

    if (link) {
        spin_lock(&lane->lock);
        lane->bypass = &link->lanes[lane->number].bypass;
        spin_unlock(&lane->lock);
    }
}

/* A view or the counters may be about to go. */
static void
lane_quiesce(struct lane *lane)
{
    if (lane->bypass) {
        direct_lane_of(lane->bypass)->target.qp = NULL;
    }
}

/* No copy that came by a closed gate goes on after the program's call. */
static void
await_closed_gates(struct device *device)
{
    if (atomic_load(&device->direct->gate_closed)) {
        offer_await_users(device);
    }
}

static int
qp_modified(struct qp *qp, uint8_t from, uint8_t to, uint32_t mask)
{
    await_closed_gates(qp->device);
    return 0;
}

static void
qp_unbound(struct qp *qp, bool destroyed)
{
    await_closed_gates(qp->device);
}

const struct engine direct_engine = {
    .device = {
        .init = init,
        .uninit = uninit,
        .run = offer_shut_revoked,
        .quiesce = offer_follow_bus,
        .lane_added = lane_added,
        .lane_quiesce = lane_quiesce,
    },
    .objects = {
        .mr_create = offer_create_mr,
        .mr_listed = offer_list_mr,
        .mr_bound = offer_fast_open,
        .mr_invalidated = offer_fast_close,
        .mr_offloading = offer_bar,
        .mr_destroy = offer_destroy_mr,
        .qp_modified = qp_modified,
        .qp_unbound = qp_unbound,
    },
};
