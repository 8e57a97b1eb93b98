/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_DOMAIN_BLOCKS_H
#define UTILITIES_VM_DOMAIN_BLOCKS_H 1

/* The blocks of a libvirt domain's virtio-mem devices.
 * ====================================================
 *
 * QEMU maps each block for a VFIO device on its own.  It does not start, and
 * aborts on a hot plug, if all blocks and memory slots together could exceed
 * the device's 65,535 ranges.
 *
 * Place: domain-rules.c.
 *
 * Trust: the tree is any well-formed XML. */

#include <libxml/tree.h>

char *domain_blocks_check(xmlNode *root, long *linep);

#endif /* utilities/vm/domain-blocks.h */
