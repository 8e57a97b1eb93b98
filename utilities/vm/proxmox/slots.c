/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/proxmox/slots.h"

#include <stdlib.h>
#include <string.h>

#include "vm/proxmox/args.h"
#include "vm/proxmox/conf.h"
#include "vm/qemu-option.h"

/* The chipset, the bridges, and controllers that most VMs have. */
#define STANDARD "a standard device of Proxmox VE"

/* The functions below store in 'owners' what takes each slot. */

static void
take(const char *owners[], unsigned int slot,
     const struct conf_setting *setting)
{
    if (setting) {
        owners[slot] = setting->key;
    }
}

/* A Linux guest of machine version 7.1 or later has its USB devices behind a
 * bridge. */
static bool
has_xhci(const struct conf *conf, const char *machine_type)
{
    const char *version = strrchr(machine_type, '-');

    return conf_lists(conf_get(conf, "ostype"), "l26")
           && (!version || strverscmp(version + 1, "7.1") >= 0);
}

static void
find_i440fx(const struct conf *conf, const char *machine_type,
            const char *owners[])
{
    for (unsigned int slot = 0x01; slot <= 0x09; slot++) {
        owners[slot] = STANDARD;
    }
    owners[0x1e] = owners[0x1f] = STANDARD;
    for (unsigned int i = 0; i < 6; i++) {
        take(owners, 0x0a + i, conf_get_any(conf, "virtio", i, 1));
        take(owners, 0x12 + i, conf_get_any(conf, "net", i, 1));
    }
    for (unsigned int i = 0; i < 2; i++) {
        take(owners, 0x10 + i, conf_get_any(conf, "hostpci", i, 1));
        take(owners, 0x1b + i, conf_get_any(conf, "hostpci", 2 + i, 1));
    }
    if (!has_xhci(conf, machine_type)) {
        take(owners, 0x1d, conf_get_any(conf, "usb", 0, 14));
    }
}

static void
find_q35(const struct conf *conf, const char *owners[])
{
    owners[0x01] = STANDARD;
    for (unsigned int slot = 0x1a; slot <= 0x1f; slot++) {
        owners[slot] = STANDARD;
    }
    take(owners, 0x14, conf_get(conf, "ivshmem"));

    /* The root ports beyond the four of slot 0x1c. */
    for (unsigned int i = 4; i < 16; i++) {
        const struct conf_setting *hostpci = conf_get_any(conf, "hostpci", i,
                                                          1);
        char *pcie = conf_property(hostpci, "pcie", false);

        if (conf_boolean(pcie)) {
            take(owners, i < 12 ? 0x10 : 0x11, hostpci);
        }
        free(pcie);
    }
}

/* QEMU gives a device without an address the lowest free slot. */
static void
take_lowest(const char *owners[], const struct conf_setting *setting)
{
    for (unsigned int slot = 1; slot < QEMU_N_SLOTS; slot++) {
        if (!owners[slot]) {
            take(owners, slot, setting);
            return;
        }
    }
}

static void
find_others(const struct conf *conf, const struct args *args, bool is_q35,
            const char *owners[])
{
    const struct conf_setting *machine = conf_get(conf, "machine");

    take_lowest(owners, conf_lists(machine, "viommu=virtio") ? machine : NULL);
    for (unsigned int i = 0; i < 10; i++) {
        take_lowest(owners, conf_get_any(conf, "virtiofs", i, 1));
    }
    ARGS_FOR_EACH (arg, args) {
        int slot = qemu_option_root_slot(arg->value);

        /* On q35 "pci.0" is a bridge. */
        if (slot >= 0 && !strcmp(arg->option, "-device")
            && !(is_q35 && args_has(arg, "-device", "bus", "pci.0"))) {
            take(owners, slot, args->setting);
        }
    }
}

/* Returns 'wanted' or, if that is 0, a free slot.  If 'wanted' is taken,
 * refuses 'conf' unless 'may_be_any'. */
unsigned int
slots_choose(struct conf *conf, const struct args *args,
             const char *machine_type, unsigned int wanted, bool may_be_any)
{
    const char *owners[QEMU_N_SLOTS] = { STANDARD };
    bool is_q35 = strstr(machine_type, "q35");

    if (is_q35) {
        find_q35(conf, owners);
    } else {
        find_i440fx(conf, machine_type, owners);
    }
    find_others(conf, args, is_q35, owners);

    /* Settings that are added later are least likely to need these slots.
     * 0x18 and 0x19 serve only Windows guests. */
    unsigned int slot = is_q35 ? 0x10 : 0x1d;
    for (unsigned int i = 0; owners[slot] && i < QEMU_N_SLOTS; i++) {
        slot = (0x18 + i) % QEMU_N_SLOTS;
    }

    if (wanted && !owners[wanted]) {
        return wanted;
    }
    if (owners[slot]) {
        conf_refuse(conf, NULL, "all PCI slots of the root bus are taken; "
                    "remove a device");
    } else if (wanted && !may_be_any) {
        conf_refuse(conf, NULL, "PCI slot 0x%02x is taken by %s; give --slot "
                    "0x%02x", wanted, owners[wanted], slot);
    }
    return slot;
}
