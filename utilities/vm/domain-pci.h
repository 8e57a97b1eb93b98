/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_DOMAIN_PCI_H
#define UTILITIES_VM_DOMAIN_PCI_H 1

/* The elements that tell libvirt of the device's place on the PCI bus.
 * ====================================================================
 *
 * libvirt does not parse <qemu:commandline>, and gives a slot that only those
 * arguments use to the next disk.  It keeps away from a slot whose function 0
 * is an element.  <qemu:override> then sets the properties for which that
 * element has no attribute.
 *
 * Place: domain.c.  'root' is the <domain>.
 *
 * Trust: the tree is any well-formed XML. */

#include <libxml/tree.h>

#include "vm/print.h"

/* libvirt passes an alias with the prefix "ua-" to QEMU as the id. */
#define DOMAIN_PCI_EXPANDER "ua-" PRINT_EXPANDER_ID
#define DOMAIN_PCI_ROOT_PORT "ua-" PRINT_ROOT_PORT_ID

const char *domain_pci_get_alias(xmlNode *device);
xmlNode *domain_pci_find(xmlNode *root, const char *alias);
void domain_pci_set_address(xmlNode *device, unsigned int bus,
                            unsigned int slot);

xmlNode *domain_pci_find_guard(xmlNode *root, const char *device_id);
xmlNode *domain_pci_add_guard(xmlNode *root);

void domain_pci_override(xmlNode *root, const char *alias, const char *name,
                         const char *type, const char *value);
void domain_pci_remove_override(xmlNode *root, const char *alias);

bool domain_pci_has_expander(xmlNode *root);
xmlNode *domain_pci_find_bus_rival(xmlNode *root);
unsigned int domain_pci_write_root_port(xmlNode *root, unsigned int slot);

#endif /* utilities/vm/domain-pci.h */
