/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The configuration space of the PCI function. */

#include <linux/pci_regs.h>
#include <string.h>

#include "frontend/vm/vm-private.h"

#define MSIX_PBA_OFFSET 0x2000
#define MSIX_CAPABILITY 0x40    /* Offset in the configuration space. */
#define CLASS_NETWORK_OTHER 0x0280

static void
put16(uint8_t *p, uint16_t value)
{
    memcpy(p, &value, sizeof value);
}

/* Returns the bits of the byte at 'offset' that a write changes. */
static uint8_t
writable_bits(const struct vm_device *dev, unsigned int offset)
{
    unsigned int word = offset & ~3U;
    unsigned int bar = (word - PCI_BASE_ADDRESS_0) / 4;
    uint32_t bits = 0;

    if (word == PCI_COMMAND) {
        bits = PCI_COMMAND_MEMORY | PCI_COMMAND_MASTER | PCI_COMMAND_PARITY
               | PCI_COMMAND_SERR | PCI_COMMAND_INTX_DISABLE;
    } else if (bar <= ABI_BAR_UAR) {    /* Below the BARs, it has wrapped. */
        bits = -(uint32_t) dev->server.regions[bar].size;
    } else if (word == MSIX_CAPABILITY) {
        bits = (uint32_t) (PCI_MSIX_FLAGS_ENABLE | PCI_MSIX_FLAGS_MASKALL)
               << 16;
    }
    return bits >> offset % 4 * 8;
}

void
pci_init_config(uint8_t *config)
{
    put16(config + PCI_VENDOR_ID, ABI_VENDOR_ID);
    put16(config + PCI_DEVICE_ID, ABI_DEVICE_ID);
    put16(config + PCI_STATUS, PCI_STATUS_CAP_LIST);
    config[PCI_REVISION_ID] = 1;
    put16(config + PCI_CLASS_DEVICE, CLASS_NETWORK_OTHER);
    put16(config + PCI_SUBSYSTEM_VENDOR_ID, ABI_VENDOR_ID);
    put16(config + PCI_SUBSYSTEM_ID, ABI_DEVICE_ID);
    config[PCI_CAPABILITY_LIST] = MSIX_CAPABILITY;
    config[MSIX_CAPABILITY] = PCI_CAP_ID_MSIX;
    put16(config + MSIX_CAPABILITY + PCI_MSIX_FLAGS, ABI_N_VECTORS - 1);
    put16(config + MSIX_CAPABILITY + PCI_MSIX_PBA, MSIX_PBA_OFFSET);
}

bool
pci_is_master(const struct vm_device *dev)
{
    return dev->pci_config[PCI_COMMAND] & PCI_COMMAND_MASTER;
}

bool
pci_has_msix(const struct vm_device *dev)
{
    return dev->pci_config[MSIX_CAPABILITY + PCI_MSIX_FLAGS + 1]
           & PCI_MSIX_FLAGS_ENABLE >> 8;
}

bool
pci_masks_all(const struct vm_device *dev)
{
    return dev->pci_config[MSIX_CAPABILITY + PCI_MSIX_FLAGS + 1]
           & PCI_MSIX_FLAGS_MASKALL >> 8;
}

/* Takes the writable bits of 'data', without their effects. */
void
pci_store_config(struct vm_device *dev, uint32_t offset, const uint8_t *data,
                 uint32_t size)
{
    for (uint32_t i = 0; i < size; i++) {
        uint8_t *byte = &dev->pci_config[offset + i];
        uint8_t bits = writable_bits(dev, offset + i);

        *byte = (*byte & ~bits) | (data[i] & bits);
    }
}

/* Switches the bus and the interrupts as Bus Master Enable says. */
void
pci_follow_master(struct vm_device *dev)
{
    interrupt_set_master(&dev->interrupts, pci_is_master(dev));
    guest_memory_set_master(&dev->memory, dev->core, pci_is_master(dev));
}
