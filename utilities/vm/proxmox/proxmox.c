/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/proxmox/proxmox.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "tool/tool.h"
#include "vm/domain.h"
#include "vm/print.h"
#include "vm/proxmox/args.h"
#include "vm/proxmox/conf.h"
#include "vm/proxmox/slots.h"
#include "vm/qemu-option.h"

#define RAM_ID PRINT_ID "-ram"
#define DEFAULT_MEMORY_MIB 512
#define MIN_MEMORY_MIB 16

struct proxmox {
    struct conf conf;
    struct args args;
    struct print_vm vm;         /* The device to add. */
    char *old_tap;              /* The device's tap in the input, or NULL. */
};

/* --- Arguments that the VM has --- */

/* Returns true if 'id' is that of RAM which --print has defined. */
static bool
is_printed_ram(const char *id)
{
    size_t n = strlen(PRINT_ID);

    if (strncmp(id, PRINT_ID, n) != 0) {
        return false;
    }
    id += n;
    if (id[0] == '-' && isxdigit((unsigned char) id[1])
        && isxdigit((unsigned char) id[2])) {
        id += strlen("-1d");
    }
    return !strcmp(id, "-ram");
}

/* The VM's size or NUMA settings may have changed. */
static void
drop_old_ram(struct proxmox *p)
{
    static const char key[] = "memory-backend=";

    ARGS_FOR_EACH (arg, &p->args) {
        char *id = args_get(arg, "-object", "id");

        arg->is_dropped = id ? is_printed_ram(id)
                          : !strcmp(arg->option, "-machine")
                            && !strncmp(arg->value, key, strlen(key))
                            && is_printed_ram(arg->value + strlen(key));
        free(id);
    }
}

static bool
belongs(const struct arg *arg, const char *device_id)
{
    char *id = arg->option[0] ? qemu_option_get(arg->value, "id") : NULL;
    bool result = id && print_id_belongs(id, device_id);

    free(id);
    return result;
}

/* Drops the parts of the device 'id', and keeps its tap and its carrier. */
static void
drop_parts(struct proxmox *p, const char *id)
{
    ARGS_FOR_EACH (arg, &p->args) {
        if (belongs(arg, id)) {
            arg->is_dropped = true;
            p->vm.migratable |= args_is(arg, "-device", "vhost-user-fs-pci");
            if (!p->vm.tap) {
                p->vm.tap = p->old_tap = args_get(arg, "-netdev", "ifname");
            }
        }
    }
}

static void
drop_old_device(struct proxmox *p)
{
    ARGS_FOR_EACH (arg, &p->args) {
        if (!args_is(arg, "-device", "vfio-user-pci")
            || !args_has(arg, "-device", "path", p->vm.socket_path)) {
            continue;
        }

        char *id = args_get(arg, "-device", "id");
        int slot = qemu_option_root_slot(arg->value);

        if (id && !strncmp(id, PRINT_ID, strlen(PRINT_ID))) {
            p->vm.slot = p->vm.slot || slot < 0 ? p->vm.slot : slot;
            drop_parts(p, id);
        } else {
            conf_refuse(&p->conf, p->args.setting, "a device that --print did "
                        "not write uses %s; remove its arguments",
                        p->vm.socket_path);
        }
        free(id);
    }
}

static void
check_other_devices(struct proxmox *p)
{
    char *id = print_device_id(&p->vm);
    const char *flaw = NULL;

    ARGS_FOR_EACH (arg, &p->args) {
        if (belongs(arg, id)) {
            flaw = "an argument has an id that the device needs; remove it, "
                   "or give another --slot";
        } else if (p->vm.migratable
                   && (args_is(arg, "-device", "vfio-user-pci")
                       || args_is(arg, "-object", "qtest"))) {
            flaw = "a VM with a second vfio-user device or qtest object "
                   "cannot migrate; remove that, or leave --migratable out";
        }
    }
    if (flaw) {
        conf_refuse(&p->conf, p->args.setting, "%s", flaw);
    }
    free(id);
}

/* --- RAM --- */

/* Returns the VM's size, or 0 after a refusal. */
static uint64_t
get_memory_mib(struct conf *conf)
{
    const struct conf_setting *memory = conf_get(conf, "memory");
    char *text = conf_property(memory, "current", true);
    uint64_t mib = memory ? 0 : DEFAULT_MEMORY_MIB;

    if (text && !text[strspn(text, "0123456789")]) {
        mib = strtoull(text, NULL, 10);
    }
    free(text);
    if (mib < MIN_MEMORY_MIB || mib > UINT32_MAX) {
        conf_refuse(conf, memory, "this is not a VM's size; give a number of "
                    "MiB, as 4096 or current=4096");
        return 0;
    }
    return mib;
}

/* Returns true if Proxmox VE defines backends for the RAM.  Refuses private
 * ones, which no later argument can change. */
static bool
check_proxmox_ram(struct conf *conf)
{
    const struct conf_setting *numa = conf_get(conf, "numa");
    const struct conf_setting *hugepages = conf_get(conf, "hugepages");
    const struct conf_setting *hotplug = conf_get(conf, "hotplug");
    bool has_virtiofs = conf_get_any(conf, "virtiofs", 0, 10);
    int has_numa = conf_boolean(numa ? numa->value : NULL);

    if (has_numa < 0) {
        conf_refuse(conf, numa, "this is not a Boolean value; give 0 or 1");
    } else if (has_numa && !hugepages && !has_virtiofs) {
        conf_refuse(conf, numa, "the RAM of NUMA nodes is private, and the "
                    "device must map it; set numa to 0, or set hugepages");
    } else if (!has_numa && hugepages) {
        conf_refuse(conf, hugepages, "Proxmox VE starts such a VM only with "
                    "NUMA; set numa to 1, or delete hugepages");
    }
    if (conf_lists(hotplug, "memory") && !hugepages) {
        conf_refuse(conf, hotplug, "plugged memory is private, and the device "
                    "must map it; take \"memory\" from the list, or set "
                    "hugepages");
    }
    return has_numa || has_virtiofs;
}

static bool
is_shared_backend(const struct args *args, const char *id)
{
    ARGS_FOR_EACH (arg, args) {
        if (args_has(arg, "-object", "id", id)) {
            char *share = args_get(arg, "-object", "share");
            bool is_shared = share ? conf_boolean(share) > 0
                             : args_is(arg, "-object", "memory-backend-memfd");

            free(share);
            return is_shared;
        }
    }
    return false;
}

/* Returns true if "args" defines backends for the RAM.  Refuses private
 * ones. */
static bool
check_args_ram(struct proxmox *p)
{
    bool has_ram = false;

    ARGS_FOR_EACH (arg, &p->args) {
        char *id = args_get(arg, "-machine", "memory-backend");

        id = id ? id : args_get(arg, "-numa", "memdev");
        has_ram |= id != NULL;
        if (args_is(arg, "-device", "pc-dimm")
            || args_is(arg, "-device", "nvdimm")
            || args_is(arg, "-device", "virtio-mem-pci")) {
            id = args_get(arg, "-device", "memdev");
        }
        if (id && !is_shared_backend(&p->args, id)) {
            conf_refuse(&p->conf, p->args.setting, "the RAM \"%s\" is not "
                        "shared, and the device must map it; give its -object "
                        "share=on, or remove its arguments", id);
        }
        free(id);
    }
    return has_ram;
}

static void
share_ram(struct proxmox *p)
{
    const struct conf_setting *balloon = conf_get(&p->conf, "balloon");
    uint64_t least_mib = balloon ? strtoull(balloon->value, NULL, 10) : 0;
    uint64_t mib = get_memory_mib(&p->conf);
    bool has_ram = check_proxmox_ram(&p->conf);

    has_ram |= check_args_ram(p);
    p->vm.memory_mib = has_ram ? 0 : mib;
    ARGS_FOR_EACH (arg, &p->args) {
        if (!has_ram && (!strcmp(arg->option, "-m")
                         || !strcmp(arg->option, "-mem-path"))) {
            conf_refuse(&p->conf, p->args.setting, "%s conflicts with the "
                        "shared RAM that the device needs; remove it",
                        arg->option);
        }
    }
    if (least_mib && least_mib < mib) {
        conf_note(&p->conf, balloon, "the balloon takes memory from the guest "
                  "and frees none, since QEMU discards no RAM of a VM with "
                  "the device; delete the setting");
    }
}

/* --- Other settings --- */

static void
check_platform(struct conf *conf, const char *machine_type)
{
    static const struct {
        const char *key;
        const char *message;
    } never[] = {
        { "amd-sev", "the device cannot read encrypted RAM; delete the "
                     "setting" },
        { "intel-tdx", "the device cannot read encrypted RAM; delete the "
                       "setting" },
        { "vmstate", "the VM is hibernated, and would not resume with other "
                     "devices; resume it first" },
        { "rootfs", "this is a container; give a VM's file, in "
                    "/etc/pve/qemu-server" },
    };
    const struct conf_setting *arch = conf_get(conf, "arch");
    const struct conf_setting *ostype = conf_get(conf, "ostype");

    for (size_t i = 0; i < sizeof never / sizeof *never; i++) {
        const struct conf_setting *setting = conf_get(conf, never[i].key);

        if (setting) {
            conf_refuse(conf, setting, "%s", never[i].message);
        }
    }
    if (arch && strcmp(arch->value, "x86_64") != 0) {
        conf_refuse(conf, arch, "the guest's driver exists only for x86_64; "
                    "give such a VM");
    }
    if (ostype && ostype->value[0] == 'w') {
        conf_refuse(conf, ostype, "Windows has no driver for the device; for "
                    "a Linux guest set ostype to l26");
    }
    if (strcmp(machine_type, "pc") != 0 && strcmp(machine_type, "q35") != 0
        && strncmp(machine_type, "pc-", strlen("pc-")) != 0) {
        conf_refuse(conf, conf_get(conf, "machine"), "the device needs an "
                    "i440fx or q35 machine; give pc or q35, or a version of "
                    "either");
    }
}

/* A VM with these settings has RDMA, so they are not refused. */
static void
note_migration(const struct conf *conf)
{
    const struct conf_setting *machine = conf_get(conf, "machine");
    const struct conf_setting *local[] = {
        conf_get(conf, "ivshmem"),
        conf_get_any(conf, "virtiofs", 0, 10),
    };
    char *viommu = conf_property(machine, "viommu", false);

    for (size_t i = 0; i < sizeof local / sizeof local[0]; i++) {
        if (local[i]) {
            conf_note(conf, local[i], "Proxmox VE does not migrate a running "
                      "VM with this setting; delete it if the VM is to move");
        }
    }
    if (viommu) {
        conf_note(conf, machine, "the VM cannot migrate while its virtual "
                  "IOMMU translates; remove viommu, or boot the guest with "
                  "iommu=pt");
    }
    free(viommu);
}

/* --- Output --- */

static void
write_option(void *out, const char *option, char *value)
{
    fprintf(out, " %s ", option);
    args_write_word(out, value);
    free(value);
}

static void
write_args(const struct proxmox *p, FILE *out)
{
    fputs("args:", out);
    ARGS_FOR_EACH (arg, &p->args) {
        fprintf(out, " %.*s", (int) arg->text_size, arg->text);
    }
    if (p->vm.memory_mib) {
        fprintf(out, " -machine memory-backend=" RAM_ID " -object "
                "memory-backend-memfd,id=" RAM_ID ",size=%" PRIu64 "M,"
                "share=on", p->vm.memory_mib);
    }
    print_options(&p->vm, true, write_option, out);
    fputc('\n', out);
}

/* Returns the id of the VM whose file is 'name', or 0. */
static unsigned long
get_vm_id(const char *name)
{
    const char *slash = strrchr(name, '/');
    const char *base = slash ? slash + 1 : name;

    return strcmp(base + strspn(base, "0123456789"), ".conf") != 0
           ? 0 : strtoul(base, NULL, 10);
}

/* A clone keeps its original's "args" and "hookscript". */
static void
write_owner_check(const char *name, const char *port, FILE *out)
{
    unsigned long id = get_vm_id(name);

    if (!id) {
        tool_log("%s: the name has no VM's id, so the hookscript cannot keep "
                 "a clone from the port; give /etc/pve/qemu-server/ID.conf",
                 name);
        return;
    }
    fprintf(out, "owner=%lu\n"
            "if [ \"$2\" = pre-start ] && [ \"$1\" != \"$owner\" ]; then\n"
            "    echo \"port %s belongs to VM $owner; remove the device "
            "from\" \\\n"
            "        \"'args' and 'hookscript' of VM $1, or change 'owner' in "
            "$0\" >&2\n"
            "    exit 1\n"
            "fi\n", id, port);
}

/* A VM has one hookscript, and keeps the one that it has. */
static void
write_hookscript(const struct conf *conf, const char *port, FILE *out)
{
    const struct conf_setting *old = conf_get(conf, "hookscript");
    char *volume = xasprintf("local:snippets/pvrdma-%s.sh", port);
    const char *in_storage = strchr(volume, ':');

    if (old && strcmp(strchrnul(old->value, ':'), in_storage) != 0) {
        conf_note(conf, old, "a VM has only one, so this one stays; install "
                  "the printed script too, and make this one call it: "
                  "/var/lib/vz/%s \"$@\" || exit", in_storage + 1);
    }
    fprintf(out, "hookscript: %s\n\n", old ? old->value : volume);
    free(volume);

    fputs("#!/bin/sh\n"
          "# Proxmox VE calls this with a VM's id and a phase.  It runs the "
          "VM's\n"
          "# PVRDMA device, and must exist on each node that may run the "
          "VM.\n", out);
    write_owner_check(conf->name, port, out);
    fputs("unit=", out);
    args_write_word(out, PVRDMA_PKGLIBEXECDIR "/pvrdma-vm-unit");
    fprintf(out, "\nboot=--boot\n"
            "[ -z \"$PVE_MIGRATED_FROM\" ] || boot=\n"
            "case $2 in\n"
            "pre-start) exec \"$unit\" --vm \"$1\" $boot start %s ;;\n"
            "post-stop) exec \"$unit\" --vm \"$1\" stop %s ;;\n"
            "esac\n", port, port);
}

/* Writes to 'out' what gives the device 'vm' on 'port' to the VM whose file,
 * 'name', has the 'size' bytes of 'data'.  If settings cannot work, logs each
 * with its remedy, writes nothing, and returns false.  'port' needs no
 * quotes in a shell. */
bool
proxmox_print(const char *name, const char *data, size_t size,
              const char *port, const struct print_vm *vm, FILE *out)
{
    struct proxmox p = { .vm = *vm };
    bool may_be_any = vm->slot == DOMAIN_FREE_SLOT;

    p.vm.slot = may_be_any ? 0 : vm->slot;
    if (conf_init(&p.conf, name, data, size)) {
        char *type = conf_property(conf_get(&p.conf, "machine"), "type", true);
        const char *machine_type = type ? type : "pc";

        check_platform(&p.conf, machine_type);
        args_init(&p.args, &p.conf);
        drop_old_ram(&p);
        drop_old_device(&p);
        share_ram(&p);
        p.vm.slot = slots_choose(&p.conf, &p.args, machine_type, p.vm.slot,
                                 may_be_any);
        check_other_devices(&p);
        if (p.vm.migratable) {
            note_migration(&p.conf);
        }
        free(type);
    }

    bool ok = !p.conf.refused;
    if (ok) {
        write_args(&p, out);
        write_hookscript(&p.conf, port, out);
    }
    free(p.old_tap);
    args_uninit(&p.args);
    conf_uninit(&p.conf);
    return ok;
}
