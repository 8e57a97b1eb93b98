/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_DOMAIN_RULES_H
#define UTILITIES_VM_DOMAIN_RULES_H 1

/* What in a libvirt domain bears on a VFIO device or on shared RAM.
 * =================================================================
 *
 * One table has each such element.  A row refuses the domain, changes the
 * element, or names something that the VM loses.  pvrdma-vm(8) has the table
 * for users, and also the elements that need no row.
 *
 * Place: domain.c.  vm-attach repeats the notes that begin with "the VM ".
 *
 * Trust: the tree is any well-formed XML. */

#include <libxml/tree.h>

char *domain_rules_check(xmlNode *root, long *linep);
void domain_rules_apply(xmlNode *root);
void domain_rules_log_losses(xmlNode *root, const char *tag);

#endif /* utilities/vm/domain-rules.h */
