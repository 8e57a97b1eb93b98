/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/domain.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "frontend/vm/carrier/carrier.h"
#include "tool/tool.h"
#include "vm/domain-pci.h"
#include "vm/domain-rules.h"
#include "vm/print.h"
#include "vm/qemu-option.h"
#include "vm/xml-edit.h"

/* Returns a message about 'NODE' of the domain 'd', and notes its line.  The
 * functions below that return a string return such a message, which the caller
 * frees, or NULL on success. */
#define ERROR_AT(NODE, ...) \
    (*d->error_linep = xmlGetLineNo(NODE), xasprintf(__VA_ARGS__))

struct domain {
    long *error_linep;          /* Gets the line that a message is about. */
    xmlNode *root;              /* <domain>. */
    xmlNode *devices;           /* <devices>, or NULL. */
    struct print_vm vm;         /* The device to add. */
    char mac[PRINT_MAC_SIZE];   /* 'vm.mac' as text. */
    char *old_id;               /* The device's id in the input, or NULL. */
    int old_slot;               /* The device's slot in the input, or -1. */
    xmlNode *expander;          /* The device's own in the input, or NULL. */
    xmlNode *nic;               /* The <interface> for function 0, or NULL. */
    xmlNode *guard;             /* The element for function 3, or NULL. */
    xmlNode *commandline;       /* The parent of new arguments. */
    xmlNode *next_arg;          /* The sibling after them, or NULL. */
};

static char *
check_root(const struct domain *d)
{
    const char *type = xml_get(d->root, "type");

    if (!xml_is(d->root, NULL, "domain")) {
        return ERROR_AT(d->root, "<%s> is not a libvirt domain; give the "
                        "output of \"virsh dumpxml\"", d->root->name);
    }
    if (type[0] && strcmp(type, "kvm") != 0 && strcmp(type, "qemu") != 0) {
        return ERROR_AT(d->root, "a domain of type \"%s\" cannot have the "
                        "device; give one of type kvm or qemu", type);
    }
    return print_check(&d->vm, true);
}

/* --- Arguments that the domain has --- */

/* Returns the <qemu:arg> after 'arg', the first if 'arg' is NULL, or NULL.
 * libvirt concatenates all <qemu:commandline> elements. */
static xmlNode *
arg_after(const struct domain *d, xmlNode *arg)
{
    xmlNode *parent = arg ? arg->parent : xmlFirstElementChild(d->root);

    for (; parent; parent = xmlNextElementSibling(parent), arg = NULL) {
        if (xml_is(parent, PRINT_QEMU_XMLNS, "commandline")) {
            do {
                arg = arg ? xmlNextElementSibling(arg)
                          : xmlFirstElementChild(parent);
            } while (arg && !xml_is(arg, PRINT_QEMU_XMLNS, "arg"));
            if (arg) {
                return arg;
            }
        }
    }
    return NULL;
}

/* An option of a kind that print_options() gives, as two <qemu:arg>. */
struct option_pair {
    xmlNode *name_arg;
    xmlNode *value_arg;
    const char *value;          /* The attribute of 'value_arg'. */
    bool is_device;             /* The option is -device. */
};

/* Advances '*pair', all zeros at first.  Returns false at the end. */
static bool
next_option(const struct domain *d, struct option_pair *pair)
{
    for (xmlNode *arg = arg_after(d, pair->value_arg); arg;
         arg = arg_after(d, arg)) {
        const char *name = xml_get(arg, "value");

        name += !strncmp(name, "--", 2);
        pair->is_device = !strcmp(name, "-device");
        if (pair->is_device || !strcmp(name, "-netdev")
            || !strcmp(name, "-object") || !strcmp(name, "-chardev")) {
            pair->name_arg = arg;
            pair->value_arg = arg_after(d, arg);
            pair->value = xml_get(pair->value_arg, "value");
            return pair->value_arg != NULL;
        }
    }
    return false;
}

static bool
option_has(const struct option_pair *pair, const char *key, const char *wanted)
{
    char *value = qemu_option_get(pair->value, key);
    bool equal = value && !strcmp(value, wanted);

    free(value);
    return equal;
}

/* Returns true if 'pair' is a part of the device 'device_id', which may be
 * NULL. */
static bool
option_belongs(const struct option_pair *pair, const char *device_id)
{
    char *id = qemu_option_get(pair->value, "id");
    bool belongs = id && device_id && print_id_belongs(id, device_id);

    free(id);
    return belongs;
}

static bool
has_old_carrier(const struct domain *d)
{
    for (struct option_pair pair = { 0 }; next_option(d, &pair);) {
        if (option_belongs(&pair, d->old_id)
            && option_has(&pair, "driver", "vhost-user-fs-pci")) {
            return true;
        }
    }
    return false;
}

static char *
find_old_device(struct domain *d)
{
    struct option_pair pair = { 0 };

    while (next_option(d, &pair)) {
        if (pair.is_device && option_has(&pair, "driver", "vfio-user-pci")
            && option_has(&pair, "path", d->vm.socket_path)) {
            bool is_first = !d->old_id;

            free(d->old_id);
            d->old_id = qemu_option_get(pair.value, "id");
            d->old_slot = qemu_option_root_slot(pair.value);
            if (option_has(&pair, "bus", DOMAIN_PCI_ROOT_PORT)) {
                d->vm.has_root_port = true;
                d->expander = domain_pci_find(d->root, DOMAIN_PCI_EXPANDER);
            }
            if (!is_first || !d->old_id
                || strncmp(d->old_id, PRINT_ID, strlen(PRINT_ID)) != 0) {
                return ERROR_AT(pair.value_arg, "a device that --print did "
                                "not write uses %s; remove its arguments",
                                d->vm.socket_path);
            }
        }
    }
    if (pair.name_arg && !pair.value_arg) {
        return ERROR_AT(pair.name_arg, "the last argument, %s, has no value; "
                        "add one, or remove it",
                        xml_get(pair.name_arg, "value"));
    }
    return NULL;
}

/* --- The slot --- */

/* Returns the slot of the root bus that the element 'device' has, or -1. */
static int
slot_of(xmlNode *device)
{
    const xmlNode *address = xml_child(device, "address");
    unsigned long slot = strtoul(xml_get(address, "slot"), NULL, 0);

    return xml_has(address, "type", "pci") && slot < QEMU_N_SLOTS
           && !strtoul(xml_get(address, "domain"), NULL, 0)
           && !strtoul(xml_get(address, "bus"), NULL, 0) ? (int) slot : -1;
}

static bool
is_q35(const struct domain *d)
{
    return strstr(xml_get(xml_child(xml_child(d->root, "os"), "type"),
                          "machine"), "q35");
}

/* Sets 'd->vm.bus' wherever QEMU would choose an expander. */
static char *
choose_bus(struct domain *d)
{
    if (!d->vm.has_root_port) {
        if (domain_pci_has_expander(d->root)) {
            d->vm.bus = is_q35(d) ? "pcie.0" : "pci.0";
        }
        return NULL;
    }
    if (!is_q35(d)) {
        return ERROR_AT(d->root, "only a q35 machine has root ports; leave "
                        "--root-port out");
    }

    const xmlNode *rival = domain_pci_find_bus_rival(d->root);
    if (d->expander) {
        d->old_slot = slot_of(d->expander);
    } else if (!rival) {
        rival = domain_pci_find(d->root, DOMAIN_PCI_EXPANDER);
    }
    if (rival) {
        return ERROR_AT(rival, "the root port needs the PCI buses %d and %d, "
                        "and controller %s takes one; give that another "
                        "busNr%s",
                        CARRIER_EXPANDER_BUS, CARRIER_ROOT_PORT_BUS,
                        xml_get(rival, "index"),
                        d->vm.is_brief ? "" : ", or leave --root-port out");
    }
    d->vm.bus = DOMAIN_PCI_ROOT_PORT;
    d->vm.reserves_slot = true;
    return NULL;
}

/* Stores the element that occupies each slot in 'owners', apart from those of
 * the device itself. */
static void
find_slot_owners(const struct domain *d, xmlNode *owners[QEMU_N_SLOTS])
{
    xmlNode *type = xml_child(xml_child(d->root, "os"), "type");

    /* The chipset's own functions need no element. */
    if (is_q35(d)) {
        owners[0x1f] = type;
    } else {
        owners[1] = type;
    }
    XML_FOR_EACH (device, d->devices) {
        int slot = slot_of(device);

        if (slot >= 0 && device != d->nic && device != d->guard
            && device != d->expander) {
            owners[slot] = device;
        }
    }
    for (struct option_pair pair = { 0 }; next_option(d, &pair);) {
        int slot = pair.is_device ? qemu_option_root_slot(pair.value) : -1;

        if (slot >= 0 && !option_belongs(&pair, d->old_id)) {
            owners[slot] = pair.value_arg;
        }
    }
}

/* Returns the first slot without an owner from the default on, or 0. */
static unsigned int
find_free_slot(xmlNode *const owners[QEMU_N_SLOTS])
{
    for (unsigned int i = 0; i < QEMU_N_SLOTS; i++) {
        unsigned int slot = (PRINT_DEFAULT_SLOT + i) % QEMU_N_SLOTS;

        if (slot && !owners[slot]) {
            return slot;
        }
    }
    return 0;
}

/* Completes 'd->vm.slot', and checks that the slot is free. */
static char *
choose_slot(struct domain *d)
{
    xmlNode *owners[QEMU_N_SLOTS] = { NULL };
    char remedy[32] = "free a slot of the root bus";
    bool may_be_any = d->vm.slot == DOMAIN_FREE_SLOT;

    find_slot_owners(d, owners);

    unsigned int free_slot = find_free_slot(owners);
    if (!d->vm.slot || may_be_any) {
        d->vm.slot = d->old_slot > 0 ? d->old_slot : PRINT_DEFAULT_SLOT;
    }
    if (may_be_any && owners[d->vm.slot] && free_slot) {
        d->vm.slot = free_slot;
    }

    const xmlNode *owner = owners[d->vm.slot];
    if (!owner) {
        return NULL;
    }
    if (free_slot) {
        snprintf(remedy, sizeof remedy, "give --slot 0x%02x", free_slot);
    }
    if (strstr(xml_get(owner, "value"), PRINT_ID)) {
        return ERROR_AT(owner, "PCI slot 0x%02x has the device of another "
                        "socket; remove its arguments or, for a second "
                        "device, %s", d->vm.slot, remedy);
    }
    return ERROR_AT(owner, "PCI slot 0x%02x is taken by %s<%s>; %s",
                    d->vm.slot,
                    xml_is(owner, NULL, "type") ? "the chipset of " : "",
                    owner->name, remedy);
}

/* A device that was moved by hand keeps the ids of its former slot. */
static char *
check_ids(const struct domain *d)
{
    char *id = print_device_id(&d->vm);
    char *error = NULL;

    for (struct option_pair pair = { 0 }; !error && next_option(d, &pair);) {
        if (option_belongs(&pair, id) && !option_belongs(&pair, d->old_id)) {
            error = ERROR_AT(pair.value_arg, "this argument has an id that "
                             "the device in slot 0x%02x needs; remove it, or "
                             "give another --slot", d->vm.slot);
        } else if (d->vm.migratable && !option_belongs(&pair, d->old_id)
                   && option_has(&pair, "driver", "vfio-user-pci")) {
            error = ERROR_AT(pair.value_arg, "a VM with two devices cannot "
                             "migrate; remove this one%s", d->vm.is_brief ? ""
                             : ", or leave --migratable out");
        }
    }
    free(id);
    return error;
}

/* --- The vmxnet3 as an <interface> --- */

/* Returns true if 'device' is the <interface> that reserves the slot of the
 * device in the input. */
static bool
is_placeholder(const struct domain *d, xmlNode *device)
{
    const char *alias = domain_pci_get_alias(device);

    return d->old_id && !strncmp(alias, "ua-", 3)
           && print_id_belongs(alias + 3, d->old_id);
}

static bool
is_in_old_slot(const struct domain *d, xmlNode *device)
{
    if (!d->expander) {
        return d->old_slot > 0 && slot_of(device) == d->old_slot;
    }

    const xmlNode *port = domain_pci_find(d->root, DOMAIN_PCI_ROOT_PORT);
    return port && strtoul(xml_get(port, "index"), NULL, 0) == strtoul(
        xml_get(xml_child(device, "address"), "bus"), NULL, 0);
}

static bool
is_companion(const struct domain *d, xmlNode *device)
{
    const char *mac = xml_get(xml_child(device, "mac"), "address");

    return xml_is(device, NULL, "interface")
           && (!strcasecmp(mac, d->mac)
               || (d->vm.tap
                   && xml_has(xml_child(device, "target"), "dev", d->vm.tap))
               || (is_in_old_slot(d, device)
                   && xml_has(xml_child(device, "model"), "type", "vmxnet3")));
}

static char *
find_nic(struct domain *d)
{
    d->guard = d->old_id ? domain_pci_find_guard(d->root, d->old_id) : NULL;
    XML_FOR_EACH (device, d->devices) {
        if (!is_companion(d, device)) {
            continue;
        }
        if (d->nic) {
            return ERROR_AT(device, "this <interface> and that in line %ld "
                            "both have the port's MAC, tap or slot; remove "
                            "one", xmlGetLineNo(d->nic));
        }
        if (!xml_has(xml_child(device, "model"), "type", "vmxnet3")) {
            return ERROR_AT(device, "<interface> has the port's MAC or tap, "
                            "but the driver needs a vmxnet3 there; give it "
                            "<model type='vmxnet3'/>, or remove it; with the "
                            "port's options:companion-ip and without --tap it "
                            "can stay as it is");
        }
        d->nic = device;
    }
    return NULL;
}

/* libvirt has no type of <interface> for the device's socket.  QEMU gets an
 * unused back end of type "user", which opens nothing on the host. */
static void
connect_placeholder(struct domain *d)
{
    char *id = print_device_id(&d->vm);
    char *alias = xasprintf("ua-%s-nic", id);
    char *netdev = xasprintf("%s-net", id);

    if (strcmp(domain_pci_get_alias(d->nic), alias) != 0) {
        domain_pci_remove_override(d->root, domain_pci_get_alias(d->nic));
        xml_set(xml_ensure(d->nic, "alias"), "name", alias);
    }
    domain_pci_override(d->root, alias, "netdev", "string", netdev);
    free(netdev);
    free(alias);
    free(id);
}

static void
write_guard(struct domain *d, unsigned int bus, unsigned int slot)
{
    char *id = print_device_id(&d->vm);
    char *alias = xasprintf("ua-%s-guard", id);

    d->guard = d->guard ? d->guard : domain_pci_add_guard(d->root);
    xml_set(xml_ensure(d->guard, "alias"), "name", alias);
    domain_pci_set_address(d->guard, bus, slot);
    xml_set(xml_child(d->guard, "address"), "function", PRINT_GUARD_FUNCTION);
    free(alias);
    free(id);
}

static void
write_nic(struct domain *d, bool as_placeholder)
{
    if (!as_placeholder && is_placeholder(d, d->nic)) {
        domain_pci_remove_override(d->root, domain_pci_get_alias(d->nic));
        xml_remove(d->nic);
        d->nic = NULL;
    }

    bool is_new = !d->nic;
    if (is_new) {
        d->nic = xml_add(xml_ensure(d->root, "devices"), d->guard, NULL,
                         "interface");
        xml_set(d->nic, "type", as_placeholder ? "user" : "ethernet");
    }
    xml_set(xml_ensure(d->nic, "mac"), "address", d->mac);
    if (as_placeholder) {
        connect_placeholder(d);
    } else if (d->vm.tap) {
        xml_set(xml_ensure(d->nic, "target"), "dev", d->vm.tap);
        if (is_new) {
            xml_set(xml_child(d->nic, "target"), "managed", "no");
        }
    }
    if (is_new) {
        xml_set(xml_ensure(d->nic, "model"), "type", "vmxnet3");
        xml_set(xml_ensure(d->nic, "rom"), "enabled", "no");
    }

    unsigned int bus = d->vm.has_root_port
                       ? domain_pci_write_root_port(d->root, d->vm.slot) : 0;
    unsigned int slot = d->vm.has_root_port ? 0 : d->vm.slot;

    domain_pci_set_address(d->nic, bus, slot);
    xml_set(xml_child(d->nic, "address"), "multifunction", "on");
    write_guard(d, bus, slot);
}

/* --- RAM --- */

/* A <source> of type file can be shared too, and stays. */
static void
share_ram(struct domain *d)
{
    xmlNode *backing = xml_child(d->root, "memoryBacking");

    if (!backing) {
        backing = xml_add(d->root, xml_child(d->root, "vcpu"), NULL,
                          "memoryBacking");
    }

    xmlNode *source = xml_ensure(backing, "source");
    if (xml_has(source, "type", "")) {
        xml_set(source, "type", "memfd");
    }
    xml_set(xml_ensure(backing, "access"), "mode", "shared");
}

/* --- New arguments --- */

/* Chooses the place of the new arguments: that of the old ones, or else the
 * end of the last <qemu:commandline>, before its <qemu:env> elements. */
static char *
find_place(struct domain *d)
{
    for (struct option_pair pair = { 0 }; next_option(d, &pair);) {
        if (option_belongs(&pair, d->old_id)) {
            d->commandline = pair.name_arg->parent;
            d->next_arg = pair.name_arg;
            return NULL;
        }
    }
    XML_FOR_EACH (child, d->root) {
        if (xml_is(child, PRINT_QEMU_XMLNS, "commandline")) {
            d->commandline = child;
        }
    }
    for (xmlNode *child = xmlLastElementChild(d->commandline);
         child && !xml_is(child, PRINT_QEMU_XMLNS, "arg");
         child = xmlPreviousElementSibling(child)) {
        d->next_arg = child;
    }
    if (!d->commandline) {
        const xmlChar *uri = BAD_CAST PRINT_QEMU_XMLNS;
        xmlNs *ns = xmlSearchNsByHref(d->root->doc, d->root, uri);

        ns = ns ? ns : xmlNewNs(d->root, uri, BAD_CAST "qemu");
        if (!ns) {
            return ERROR_AT(d->root, "xmlns:qemu is not libvirt's namespace; "
                            "set it to " PRINT_QEMU_XMLNS);
        }
        d->commandline = xml_add(d->root, NULL, ns, "commandline");
    }
    return NULL;
}

static void
add_option(void *d_, const char *option, char *value)
{
    struct domain *d = d_;
    xmlNode *parent = d->commandline;

    xml_set(xml_add(parent, d->next_arg, parent->ns, "arg"), "value", option);
    xml_set(xml_add(parent, d->next_arg, parent->ns, "arg"), "value", value);
    free(value);
}

/* Adds the new arguments, and removes the old ones, which all follow them. */
static void
write_options(struct domain *d, bool has_placeholder)
{
    if (has_placeholder) {
        print_netdev(&d->vm, add_option, d);
    }
    print_options(&d->vm, !d->nic, add_option, d);
    if (d->old_id) {
        struct option_pair pair = {
            .value_arg = xmlPreviousElementSibling(d->next_arg),
        };

        for (bool more = next_option(d, &pair); more;) {
            const struct option_pair old = pair;

            more = next_option(d, &pair);
            if (option_belongs(&old, d->old_id)) {
                xml_remove(old.name_arg);
                xml_remove(old.value_arg);
            }
        }
    }
}

static char *
edit(struct domain *d)
{
    char *error = check_root(d);

    error = error ? error : domain_rules_check(d->root, d->error_linep);
    error = error ? error : find_old_device(d);

    bool was_migratable = !error && has_old_carrier(d);
    d->vm.migratable |= was_migratable;
    error = error ? error : choose_bus(d);
    error = error ? error : find_nic(d);
    error = error ? error : choose_slot(d);
    error = error ? error : check_ids(d);
    error = error ? error : find_place(d);
    if (!error) {
        bool has_placeholder = !d->vm.tap
            && (d->nic ? is_placeholder(d, d->nic) : d->vm.reserves_slot);

        domain_rules_apply(d->root);
        share_ram(d);
        if (has_placeholder || d->nic || d->vm.tap) {
            write_nic(d, has_placeholder);
        } else if (d->guard) {
            xml_remove(d->guard);
        }
        write_options(d, has_placeholder);
        if (!d->old_id || d->vm.migratable != was_migratable) {
            domain_rules_log_losses(d->root, d->vm.is_brief ? "loss: " : "");
        }
    }
    return error;
}

/* Adds the device 'vm' to the domain in the 'size' bytes of 'xml'.  Returns
 * NULL and stores the new XML in '*resultp', or returns a message with the
 * cause and the remedy.  The caller frees either.  '*linep' gets the line that
 * the message is about, or 0. */
char *
domain_add_device(const char *xml, size_t size, const struct print_vm *vm,
                  char **resultp, long *linep)
{
    struct domain d = { .error_linep = linep, .vm = *vm, .old_slot = -1 };
    xmlDoc *doc = NULL;

    *resultp = NULL;
    *linep = 0;
    if (!size) {
        return xasprintf("it is empty; give the output of \"virsh dumpxml\"");
    }
    if (size > DOMAIN_MAX_SIZE) {
        return xasprintf("it is larger than %d MiB; give the output of "
                         "\"virsh dumpxml\"", DOMAIN_MAX_SIZE >> 20);
    }

    char *error = xml_parse(xml, size, &doc, linep);
    if (!error) {
        d.root = xmlDocGetRootElement(doc);
        d.devices = xml_child(d.root, "devices");
        print_format_mac(vm, d.mac);
        error = edit(&d);
    }
    if (!error) {
        *resultp = xml_format(doc);
    }
    free(d.old_id);
    xmlFreeDoc(doc);
    return error;
}
