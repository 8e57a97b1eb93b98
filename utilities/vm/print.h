/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_PRINT_H
#define UTILITIES_VM_PRINT_H 1

/* The configuration that a VM needs for the device.
 * =================================================
 *
 * The VM gets shared RAM and three functions in one PCI slot:
 *
 *     0  vmxnet3        The driver takes its addresses from this function.
 *     1  vfio-user-pci  The PVRDMA device.
 *     2  ivshmem-plain  Makes QEMU refuse to migrate or save the VM, which
 *                       would silently leave the device behind.
 *
 * Place: pvrdma-vm.c, for --print.  The output goes to stdout. */

#include <stdint.h>

struct print_vm {
    const char *socket_path;    /* Absolute; without control characters. */
    const char *tap;            /* Companion's tap; NULL for RDMA only. */
    uint64_t memory_mib;        /* The VM's RAM. */
    uint8_t mac[6];             /* The port's. */
};

void print_qemu(const struct print_vm *);
void print_libvirt(const struct print_vm *);

#endif /* utilities/vm/print.h */
