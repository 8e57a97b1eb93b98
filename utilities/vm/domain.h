/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_DOMAIN_H
#define UTILITIES_VM_DOMAIN_H 1

/* Addition of the device to a libvirt domain.
 * ===========================================
 *
 * The domain gets the configuration of print.h and keeps everything else.  A
 * device is known by its socket.  If the domain has it already, its arguments
 * are rewritten in place, so a second run changes nothing.
 *
 * Place: pvrdma-vm.c, for --print libvirt --domain.
 *
 * Trust: the XML is any bytes. */

#include <limits.h>
#include <stddef.h>

struct print_vm;

#define DOMAIN_MAX_SIZE (10 << 20)      /* Bytes of XML. */

/* As print_vm's 'slot': the device's present slot, or else a free one. */
#define DOMAIN_FREE_SLOT UINT_MAX

char *domain_add_device(const char *xml, size_t size, const struct print_vm *,
                        char **resultp, long *linep);

#endif /* utilities/vm/domain.h */
