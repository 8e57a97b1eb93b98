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
 * A VM that can migrate has the carrier (frontend/vm/carrier/carrier.h) as
 * function 2 instead, and a qtest object, of which QEMU allows one.
 *
 * QEMU's ids of these contain the slot, unless that is the default, so that a
 * VM can have several devices.
 *
 * On q35 the VM's own NICs are behind root ports, and the name of a vmxnet3 on
 * the root bus sorts before theirs.  cloud-init then configures only the
 * vmxnet3.  With 'has_root_port' the slot holds an expander instead, and the
 * functions are behind that expander's root port.  An expander has fixed bus
 * numbers, so it renames no NIC, and no later bridge renames the vmxnet3.
 *
 * Unplugging a function ejects the whole slot, and QEMU then aborts.  libvirt
 * refuses to unplug an element that shares its slot with another.  So if the
 * vmxnet3 is an element, function 3 is the guard, an empty virtio-serial
 * controller.  QEMU itself refuses only on a bus without hot-plug, which
 * 'has_fixed_bus' makes.  Such a bus cannot be the default: it depends on the
 * machine, renames the vmxnet3, and takes no VM that was started without it.
 * So on any other bus print_qemu() gives the functions no id for device_del.
 *
 * Place: pvrdma-vm.c, for --print, domain.c and proxmox/.  The output goes to
 * stdout. */

#include <stdint.h>

/* QEMU and libvirt assign slots from the lowest upwards. */
#define PRINT_DEFAULT_SLOT 0x10

#define PRINT_ID "pvrdma"       /* The beginning of each id. */
#define PRINT_EXPANDER_ID PRINT_ID "-expander"
#define PRINT_ROOT_PORT_ID PRINT_ID "-root-port"
#define PRINT_PHYSICAL_SLOT "127"       /* udev names the vmxnet3 after it. */
#define PRINT_GUARD_FUNCTION "0x3"
#define PRINT_GUARD_PORTS "2"           /* With one, Linux adds a console. */
#define PRINT_MAC_SIZE sizeof "00:00:00:00:00:00"
#define PRINT_QEMU_XMLNS "http://libvirt.org/schemas/domain/qemu/1.0"

struct print_vm {
    const char *socket_path;    /* Absolute; see print_check(). */
    const char *tap;            /* Companion's tap; NULL for RDMA only. */
    uint64_t memory_mib;        /* The VM's RAM; 0 leaves it out. */
    unsigned int slot;          /* 1 to 31; 0 lets domain.c choose. */
    const char *bus;            /* The functions' bus; NULL: QEMU's choice. */
    bool has_root_port;         /* 'bus' is the device's own root port. */
    bool has_fixed_bus;         /* For print_qemu(): no hot-plug on that port,
                                 * or else an expander of the machine pc. */
    bool is_nameless;           /* The functions have no ids. */
    bool reserves_slot;         /* For domain.c: the vmxnet3 is an element. */
    bool is_brief;              /* For domain.c: a program reads the log. */
    bool migratable;
    uint8_t mac[6];             /* The port's. */
};

char *print_check(const struct print_vm *, bool as_xml);
void print_qemu(const struct print_vm *);
void print_libvirt(const struct print_vm *);

/* Takes an option of QEMU and its value, and frees the value. */
typedef void print_option_func(void *aux, const char *option, char *value);

void print_netdev(const struct print_vm *, print_option_func *, void *aux);
void print_options(const struct print_vm *, bool with_nic, print_option_func *,
                   void *aux);
char *print_device_id(const struct print_vm *);
bool print_id_belongs(const char *id, const char *device_id);
void print_format_mac(const struct print_vm *, char text[PRINT_MAC_SIZE]);

#endif /* utilities/vm/print.h */
