/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QEMU's accesses to the PCI function: configuration space, registers and
 * doorbells.
 *
 * QEMU emulates the MSI-X table in BAR 0 itself and passes an eventfd for each
 * vector. */

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "frontend/vm/migration/stale-guest.h"
#include "frontend/vm/vm-private.h"
#include "verbs/srq.h"
#include "wire/disks.h"

#define MSIX_BAR_SIZE 0x4000

/* Configuration space. */

/* The mark of wire/disks.h is not stored, so no saved state has it. */
static void
read_config(const struct vm_device *dev, const struct vfu_access *access,
            uint8_t *data)
{
    static const uint8_t mark[DISKS_MAGIC_SIZE] = DISKS_MAGIC;
    uint8_t config[sizeof dev->pci_config];

    memcpy(config, dev->pci_config, sizeof config);
    if (dev->nic) {
        memcpy(&config[DISKS_CONFIG_OFFSET], mark, sizeof mark);
    }
    memcpy(data, &config[access->offset], access->count);
}

static void
write_config(struct vm_device *dev, const struct vfu_access *access,
             const uint8_t *data)
{
    bool was_master = pci_is_master(dev);
    bool had_msix = pci_has_msix(dev);

    pci_store_config(dev, access->offset, data, access->count);

    /* A kernel that starts by kexec disables MSI-X when it scans the bus.  Its
     * driver sets Bus Master Enable before it first writes a register, which
     * must not give the old kernel's objects their memory back. */
    if (dev->active && had_msix && !pci_has_msix(dev)) {
        vm_device_reset(dev);
    }
    if (was_master != pci_is_master(dev)) {
        pci_follow_master(dev);
        vm_qp_resume_absent(dev);
    }
    msix_note_change(dev);
}

/* Registers. */

/* Logs that the driver cannot start, for 'cause'.  Returns 'error'. */
static int
refuse_start(struct vm_device *dev, int error, const char *cause)
{
    vm_log_guest_error(dev, "shared region at %#"PRIx64": the driver cannot "
                       "start: %s", dev->shared_addr, cause);
    return error;
}

/* The driver has told where its shared region is.  A driver that starts while
 * the device is active, as after kexec, finds none of the old objects. */
static void
publish_caps(struct vm_device *dev)
{
    uint64_t addr = dev->shared_addr;

    if (dev->active) {
        vm_device_reset(dev);
        dev->shared_addr = addr;
    }

    guest_memory_prove(&dev->memory, dev->core,
                       addr + offsetof(struct abi_shared, driver_version));
    if (!guest_memory_write(&dev->memory.bus,
                            addr + offsetof(struct abi_shared, caps),
                            &dev->caps, sizeof dev->caps)) {
        refuse_start(dev, EFAULT, "the device cannot write there");
        vm_port_explain_miss(dev, addr);
    }
}

static int
activate(struct vm_device *dev)
{
    if (dev->active) {
        return 0;
    }
    if (!guest_memory_read(&dev->memory.bus, dev->shared_addr, &dev->shared,
                           sizeof dev->shared)) {
        return refuse_start(dev, EFAULT, "the device cannot read there");
    }
    dev->common_version = dev->shared.driver_version < dev->version
                          ? dev->shared.driver_version : dev->version;
    vm_port_claim(dev);

    int error = interrupt_activate(dev);
    dev->active = !error;
    vm_port_report(dev);
    return error ? refuse_start(dev, error, "an event ring has a wrong size "
                                "or is outside the guest's RAM") : 0;
}

static int
control(struct vm_device *dev, uint32_t value)
{
    switch (value) {
    case ABI_CTL_ACTIVATE:
        return activate(dev);
    case ABI_CTL_UNQUIESCE:
        return 0;
    case ABI_CTL_RESET:
        vm_device_reset(dev);
        return 0;
    default:
        vm_log_guest_error(dev, "register CTL: refusing the unknown value "
                           "%"PRIu32, value);
        return EINVAL;
    }
}

static void
write_register(struct vm_device *dev, uint64_t offset, uint32_t value)
{
    switch (offset) {
    case ABI_REG_DSR_LOW:
        dev->shared_addr = value;
        break;
    case ABI_REG_DSR_HIGH:
        dev->shared_addr = (uint32_t) dev->shared_addr
                           | (uint64_t) value << 32;
        publish_caps(dev);
        break;
    case ABI_REG_CTL:
        dev->error = control(dev, value);
        break;
    case ABI_REG_REQUEST:
        dev->error = command_execute(dev);
        poller_wake(&dev->poller);
        break;
    case ABI_REG_IMR:
        interrupt_set_mask(&dev->interrupts, value);
        break;
    default:
        break;
    }
}

static uint32_t
read_register(struct vm_device *dev, uint64_t offset)
{
    struct device_attr attr;
    uint64_t mac = 0;

    switch (offset) {
    case ABI_REG_VERSION:
        return dev->version;
    case ABI_REG_ERR:
        return dev->error;
    case ABI_REG_ICR:
        return interrupt_take_causes(&dev->interrupts);
    case ABI_REG_IMR:
        return dev->interrupts.mask;    /* Only this thread writes it. */
    case ABI_REG_MAC_LOW:
    case ABI_REG_MAC_HIGH:
        device_get_attr(dev->core, &attr);
        memcpy(&mac, attr.mac, sizeof attr.mac);
        return offset == ABI_REG_MAC_LOW ? (uint32_t) mac : mac >> 32;
    default:
        return 0;
    }
}

/* Doorbells. */

/* Returns the object of 'table' that 'value' names, if UAR 'page' may ring for
 * it: a program rings for its own objects only.  Otherwise logs the doorbell
 * with the objects' 'kind', and returns NULL. */
static void *
find_rung(struct vm_device *dev, const struct vm_table *table,
          const char *kind, uint64_t page, uint32_t value)
{
    uint32_t handle = value & ABI_UAR_HANDLE_MASK;
    struct vm_object *object = vm_table_get(table, handle);

    if (object && (!page || object->context == page)) {
        return object;
    }
    vm_log_guest_error(dev, "context %"PRIu64": ignoring a doorbell: the "
                       "context has no %s with handle %"PRIu32, page, kind,
                       handle);
    return NULL;
}

static void
write_doorbell(struct vm_device *dev, uint64_t offset, uint32_t value)
{
    uint64_t page = offset / ABI_PAGE_SIZE;

    if (offset % ABI_PAGE_SIZE == ABI_UAR_QP) {
        struct vm_qp *qp = find_rung(dev, &dev->qps, "QP", page, value);
        if (qp) {
            vm_qp_doorbell(qp, value);
        }
    } else if (offset % ABI_PAGE_SIZE == ABI_UAR_CQ) {
        struct vm_cq *cq = find_rung(dev, &dev->cqs, "CQ", page, value);
        if (cq) {
            vm_cq_doorbell(cq, value);
        }
    } else if (offset % ABI_PAGE_SIZE == ABI_UAR_SRQ) {
        struct vm_srq *srq = find_rung(dev, &dev->srqs, "SRQ", page, value);
        if (srq) {
            srq_posted(srq->core);
        }
    }
}

/* The server's operations.  As on a bus, an access that means nothing reads
 * zeros and writes nothing. */

static int
pci_read(void *dev_, const struct vfu_access *access, uint8_t *data)
{
    struct vm_device *dev = dev_;

    memset(data, 0, access->count);
    if (access->region == VFIO_PCI_CONFIG_REGION_INDEX) {
        read_config(dev, access, data);
    } else if (access->region == ABI_BAR_REGS && access->count == 4) {
        uint32_t value = read_register(dev, access->offset);

        memcpy(data, &value, sizeof value);
    }
    return 0;
}

static int
pci_write(void *dev_, const struct vfu_access *access, const uint8_t *data)
{
    struct vm_device *dev = dev_;
    uint32_t value = 0;

    if (access->region == VFIO_PCI_CONFIG_REGION_INDEX) {
        write_config(dev, access, data);
        journal_note_device(dev);
    } else if (access->count == sizeof value) {
        memcpy(&value, data, sizeof value);
        if (access->region == ABI_BAR_UAR) {
            write_doorbell(dev, access->offset, value);
        } else if (access->region == ABI_BAR_REGS) {
            vm_life_handle(dev, LIFE_GUEST_WRITES);
            dev->life.has_written = true;
            write_register(dev, access->offset, value);
            journal_note_device(dev);
        }
    }
    return 0;
}

static enum ram_sharing
look_up_sharing(void *dev_, int fd)
{
    const struct vm_device *dev = dev_;

    return dev->config.look_up_sharing
           ? dev->config.look_up_sharing(dev->server.fd, fd)
           : ram_sharing_look_up(dev->server.fd, fd);
}

static int
pci_dma_map(void *dev_, const struct vfu_dma_map *map, int fd)
{
    struct vm_device *dev = dev_;
    int error = guest_memory_map(&dev->memory, dev->core, map, fd,
                                 look_up_sharing, dev);

    if (error == ENOSPC
        && dev->memory.all->n_ranges == GUEST_MEMORY_MAX_RANGES) {
        vm_device_log(dev, "the guest's memory has more than %d ranges, so "
                      "RDMA to further ones fails; boot a guest that has an "
                      "IOMMU with iommu=pt, or give virtio-mem larger blocks",
                      GUEST_MEMORY_MAX_RANGES);
    }
    vm_qp_resume_absent(dev);
    return error;
}

static int
pci_dma_unmap(void *dev_, uint64_t addr, uint64_t size)
{
    struct vm_device *dev = dev_;
    int error = guest_memory_unmap(&dev->memory, dev->core, addr, size);

    vm_port_review_ram(dev);
    journal_note_device(dev);
    return error;
}

static void
pci_set_vector(void *dev_, unsigned int vector, int fd)
{
    struct vm_device *dev = dev_;

    journal_keep(&dev->journal, VM_SLOT_VECTORS + vector, fd);
    interrupt_set_fd(&dev->interrupts, vector, fd);
    msix_note_change(dev);
}

/* The VM is reset, and has no more use for what its RAM holds. */
static void
pci_reset(void *dev_)
{
    struct vm_device *dev = dev_;

    dev->life.has_written = false;
    vm_device_reset(dev);
    stale_guest_set(dev, false);
    journal_note_device(dev);
}

/* The guest has no objects yet, so the poller can begin anew.  A successor
 * knows the signal by the kind of its descriptor. */
static bool
pci_offer_signals(void *dev_)
{
    struct vm_device *dev = dev_;

    if (!dev->poller.is_signalled && vm_port_allows_signal(dev)) {
        int error = poller_take_signal(dev);

        if (error) {
            vm_device_log(dev, "cannot take the doorbells' signal: %s; give "
                          "--doorbells=mapped", strerror(error));
        }
        journal_note_doorbells(dev);
        vm_port_report(dev);
    }
    return dev->poller.is_signalled;
}

static void
pci_complain(void *dev, const char *line)
{
    vm_device_log(dev, "%s", line);
}

/* Describes the function to the device's vfio-user server. */
void
pci_init(struct vm_device *dev)
{
    static const struct vfu_ops ops = {
        .dma_map = pci_dma_map,
        .dma_unmap = pci_dma_unmap,
        .read = pci_read,
        .write = pci_write,
        .set_vector = pci_set_vector,
        .reset = pci_reset,
        .offer_signals = pci_offer_signals,
        .complain = pci_complain,
    };
    struct vfu_server *server = &dev->server;

    server->ops = &ops;
    server->aux = dev;
    server->n_vectors = ABI_N_VECTORS;
    for (int i = 0; i < VFIO_PCI_NUM_REGIONS; i++) {
        server->regions[i].fd = -1;
    }
    server->regions[ABI_BAR_MSIX].size = MSIX_BAR_SIZE;
    server->regions[ABI_BAR_REGS].size = ABI_PAGE_SIZE;
    server->regions[ABI_BAR_UAR].size = (uint64_t) VM_N_UARS * ABI_PAGE_SIZE;
    server->regions[VFIO_PCI_CONFIG_REGION_INDEX].size
        = sizeof dev->pci_config;
    pci_init_config(dev->pci_config);
}
