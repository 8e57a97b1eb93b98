/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/image.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/text.h"
#include "endpoint/handover.h"
#include "frontend/vm/migration/dirty.h"
#include "frontend/vm/migration/report.h"

/* Returns how far the wall clock is ahead of clock_now_ns(). */
static uint64_t
wall_offset_ns(void)
{
    struct timespec now = { .tv_sec = 0 };

    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * CLOCK_NS_PER_S + now.tv_nsec - clock_now_ns();
}

/* Returns when the device of 'image' was frozen, by this host's
 * clock_now_ns().  It is only as right as the hosts' wall clocks. */
uint64_t
state_image_frozen_ns(const struct state_image *image)
{
    return image->saved_ns - wall_offset_ns();
}

/* QEMU saves neither an interrupt that is 'pending' behind its mask, nor one
 * that it has yet to read.  Those for the event rings do no harm if they come
 * twice. */
static void
repeat_interrupts(struct vm_device *dev, uint32_t pending)
{
    if (dev->active) {
        interrupt_take_back(&dev->interrupts, pending | 1U << ABI_VECTOR_ASYNC
                                              | 1U << ABI_VECTOR_CQ);
    }
}

/* Writes the image of 'dev', which is frozen, to 'w', which is empty. */
void
state_put_image(struct record_writer *w, struct vm_device *dev,
                const struct state_pci *pci, uint32_t pending)
{
    const struct journal_head *head = dev->journal.head;
    struct record_writer saved = { .bytes = NULL };
    struct device_attr attr;

    device_get_attr(dev->core, &attr);
    records_begin_saved(w);

    struct state_image *image = record_add(w, STATE_IMAGE, 0, sizeof *image);
    if (image) {
        image->number = head->migration.image;
        image->saved_ns = head->frozen_ns + wall_offset_ns();
        text_copy(image->port, attr.port, sizeof image->port);
        for (uint32_t i = 0; i < VM_N_GIDS; i++) {
            image->port_gids[i] = vm_port_gid(dev, i);
        }
        image->doorbells = dev->poller.mode;
        image->pci = *pci;
    }
    state_put_port_id(w, dev, STATE_IMAGE);
    if (head->migration.guest_is_stale) {
        record_add(w, STATE_IMAGE, STATE_STALE_KEY, sizeof(uint64_t));
    }
    repeat_interrupts(dev, pending);
    state_save(&saved, dev);
    record_add_saved(w, &saved);
    dirty_put_pages(w, &dev->memory);
    records_end_saved(w, head->migration.guest_is_stale ? STATE_VERSION_STALE
                                                        : STATE_VERSION_FIRST);
}

/* Logs 'error' of a loader as the reason to refuse an image.  Returns
 * false. */
bool
state_refuse_image(struct vm_device *dev, int error)
{
    const char *cause
        = error == EBADMSG ? "its state is damaged, cut short, or not that of "
                             "this device; see the source's log, or restore "
                             "another copy"
          : state_explain(error);

    return migration_refuse(dev, "%s", cause ? cause : strerror(error));
}

/* Ports that are made by hand have no id that holds on all hosts. */
static bool
check_port_id(struct vm_device *dev, uint64_t id)
{
    struct device_attr attr;

    if (!id || !dev->port_id || id == dev->port_id
        || id & PORT_VM_ID_BY_HAND) {
        return true;
    }
    device_get_attr(dev->core, &attr);
    return migration_refuse(dev, "its port was deleted, and another has the "
                            "name; if that is this VM's, give \"pvrdma-ctl "
                            "set Port %s external_ids:definition-id=%016"
                            PRIx64"\"", SHELL_WORD(attr.port), id);
}

/* QPs and queued datagrams name their GIDs by the port's indexes. */
static bool
check_port(struct vm_device *dev, const struct state_image *image,
           const struct state_device *saved)
{
    struct device_attr attr;

    device_get_attr(dev->core, &attr);
    if (strncmp(image->port, attr.port, sizeof image->port - 1) != 0) {
        return migration_refuse(dev, "it was on another port than %s; give "
                                "pvrdma-vm the same --port", attr.port);
    }
    for (size_t i = 0; i < VM_N_GIDS; i++) {
        uint8_t index = image->port_gids[i];
        char gid[INET6_ADDRSTRLEN];

        if (index != VM_NO_GID
            && (index >= attr.n_gids
                || memcmp(attr.gids[index].raw, saved->gids[i], 16) != 0)) {
            inet_ntop(AF_INET6, saved->gids[i], gid, sizeof gid);
            return migration_refuse(dev, "GID %u of port %s is not %s here; "
                                    "give it the same options:mac and "
                                    "options:ip", index, attr.port, gid);
        }
    }
    return true;
}

/* 'wanted' and 'offered' include 'n_reserved' handles that no object has. */
static bool
check_limit(struct vm_device *dev, const char *option, uint32_t wanted,
            uint32_t offered, uint32_t n_reserved)
{
    return wanted <= offered
           || migration_refuse(dev, "the port has a lower limit here; set its "
                               "options:%s to %u or more", option,
                               wanted - n_reserved);
}

/* Can a device that 'offers' this, with 'doorbells', be the one that a guest
 * knows with 'caps' and 'its_doorbells'? */
static bool
check_offer(struct vm_device *dev, const struct abi_caps *caps,
            uint32_t its_doorbells, const struct abi_caps *offers,
            uint32_t doorbells)
{
    if (caps->hw_ver > offers->hw_ver
        || caps->gid_types != offers->gid_types) {
        return migration_refuse(dev, "the port has an older device or another "
                                "protocol here; give it the same "
                                "options:hw-version and options:protocol");
    }
    if (its_doorbells != doorbells) {
        return migration_refuse(dev, "its doorbells have another mode here; "
                                "give the same options:doorbells and "
                                "--doorbells");
    }
    return check_limit(dev, "max-qp", caps->max_qp, offers->max_qp, 2)
           && check_limit(dev, "max-cq", caps->max_cq, offers->max_cq, 1)
           && check_limit(dev, "max-mr", caps->max_mr, offers->max_mr, 1);
}

static bool
check_device(struct vm_device *dev, const struct state_image *image,
             const struct state_device *saved)
{
    enum ram_sharing sharing = RAM_SHARED;
    struct abi_caps caps = saved->caps;

    guest_memory_is_withheld(&dev->memory, saved->shared_addr, &sharing);
    if (saved->active && sharing == RAM_PRIVATE) {
        return migration_refuse(dev, "its RAM is not shared here; give QEMU "
                                "all RAM with share=on");
    }
    caps.hw_ver = saved->version;
    return check_offer(dev, &caps, image->doorbells, &dev->caps,
                       dev->poller.mode);
}

/* Would a new device on the port of 'dev' take its image?  Logs why not.
 * Without a return path a refusal by the destination loses the VM. */
bool
state_check_own_image(struct vm_device *dev)
{
    struct device_attr attr;
    struct abi_caps offers;

    handover_get_offer(dev->core, &attr);
    vm_port_describe(&attr, &offers);
    return check_offer(dev, &dev->caps, dev->poller.mode, &offers,
                       vm_port_get_doorbells(dev));
}

/* Returns the STATE_IMAGE of 'records' if its guest would find in 'dev' all
 * that it was promised.  Otherwise logs why not, and returns NULL. */
const struct state_image *
state_check_image(struct vm_device *dev, const struct records *records)
{
    const struct state_image *image
        = record_payload(records_find(records, STATE_IMAGE, 0), sizeof *image);
    const struct state_record *record = records_find(records, STATE_SAVED, 0);
    struct records inner = { .all = NULL };
    int error = record ? records_index_saved(&inner, record + 1, record->size)
                       : EBADMSG;
    const struct state_device *saved
        = record_payload(records_find(&inner, STATE_DEVICE, 0), sizeof *saved);
    bool ok = image && saved
              ? check_port(dev, image, saved)
                && check_port_id(dev, state_get_port_id(records, STATE_IMAGE))
                && check_device(dev, image, saved)
              : state_refuse_image(dev, error ? error : EBADMSG);

    free(inner.all);
    return ok ? image : NULL;
}
