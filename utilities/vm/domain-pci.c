/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/domain-pci.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "frontend/vm/carrier/carrier.h"
#include "vm/xml-edit.h"

#define FOR_EACH_DEVICE(DEVICE, ROOT) \
    XML_FOR_EACH (DEVICE, xml_child(ROOT, "devices"))

#define NUMBER_SIZE sizeof "0xffffffff"

static unsigned int
get_number(const xmlNode *node, const char *attribute)
{
    return strtoul(xml_get(node, attribute), NULL, 0);
}

static void
set_number(xmlNode *node, const char *attribute, bool hex, unsigned int value)
{
    char text[NUMBER_SIZE];

    snprintf(text, sizeof text, hex ? "0x%02x" : "%u", value);
    xml_set(node, attribute, text);
}

/* Returns the alias of 'device', which may be NULL, or "". */
const char *
domain_pci_get_alias(xmlNode *device)
{
    return xml_get(xml_child(device, "alias"), "name");
}

static bool
is_bus(const xmlNode *device)
{
    return xml_is(device, NULL, "controller")
           && xml_has(device, "type", "pci");
}

/* Returns the PCI controller with 'alias', or NULL. */
xmlNode *
domain_pci_find(xmlNode *root, const char *alias)
{
    FOR_EACH_DEVICE (device, root) {
        if (is_bus(device) && !strcmp(domain_pci_get_alias(device), alias)) {
            return device;
        }
    }
    return NULL;
}

/* Makes 'device' function 0 of 'slot'.  'bus' is a controller's index. */
void
domain_pci_set_address(xmlNode *device, unsigned int bus, unsigned int slot)
{
    xmlNode *address = xml_ensure(device, "address");

    xml_set(address, "type", "pci");
    xml_set(address, "domain", "0x0000");
    set_number(address, "bus", true, bus);
    set_number(address, "slot", true, slot);
    xml_set(address, "function", "0x0");
}

/* --- The guard of print.h --- */

static bool
is_serial_controller(const xmlNode *device)
{
    return xml_is(device, NULL, "controller")
           && xml_has(device, "type", "virtio-serial");
}

/* Returns the guard of the device with 'device_id', or NULL. */
xmlNode *
domain_pci_find_guard(xmlNode *root, const char *device_id)
{
    FOR_EACH_DEVICE (device, root) {
        const char *alias = domain_pci_get_alias(device);

        if (is_serial_controller(device) && !strncmp(alias, "ua-", 3)
            && print_id_belongs(alias + 3, device_id)) {
            return device;
        }
    }
    return NULL;
}

/* Returns a new guard, which has no alias and no address yet.  libvirt gives
 * each new channel to the controller with the lowest index. */
xmlNode *
domain_pci_add_guard(xmlNode *root)
{
    unsigned int index = PRINT_DEFAULT_SLOT;

    FOR_EACH_DEVICE (device, root) {
        if (is_serial_controller(device)
            && get_number(device, "index") >= index) {
            index = get_number(device, "index") + 1;
        }
    }

    xmlNode *guard = xml_add(xml_ensure(root, "devices"), NULL, NULL,
                             "controller");
    xml_set(guard, "type", "virtio-serial");
    set_number(guard, "index", false, index);
    xml_set(guard, "ports", PRINT_GUARD_PORTS);
    return guard;
}

/* --- <qemu:override> --- */

/* Returns the child <qemu:NAME KEY='VALUE'> of 'parent', or NULL.  'key' may
 * be NULL. */
static xmlNode *
find_child(xmlNode *parent, const char *name, const char *key,
           const char *value)
{
    XML_FOR_EACH (child, parent) {
        if (xml_is(child, PRINT_QEMU_XMLNS, name)
            && (!key || xml_has(child, key, value))) {
            return child;
        }
    }
    return NULL;
}

/* The same, but adds a child that is missing. */
static xmlNode *
ensure_child(xmlNode *parent, const char *name, const char *key,
             const char *value)
{
    xmlNode *child = find_child(parent, name, key, value);

    if (!child) {
        const xmlChar *uri = BAD_CAST PRINT_QEMU_XMLNS;
        xmlNs *ns = xmlSearchNsByHref(parent->doc, parent, uri);

        child = xml_add(parent, NULL, ns, name);
        xmlSetNs(child, ns ? ns : xmlNewNs(child, uri, BAD_CAST "qemu"));
        if (key) {
            xml_set(child, key, value);
        }
    }
    return child;
}

/* Sets QEMU's property 'name' of the device with 'alias'. */
void
domain_pci_override(xmlNode *root, const char *alias, const char *name,
                    const char *type, const char *value)
{
    xmlNode *node = ensure_child(root, "override", NULL, NULL);

    node = ensure_child(node, "device", "alias", alias);
    node = ensure_child(node, "frontend", NULL, NULL);
    node = ensure_child(node, "property", "name", name);
    xml_set(node, "type", type);
    xml_set(node, "value", value);
}

void
domain_pci_remove_override(xmlNode *root, const char *alias)
{
    xmlNode *override = find_child(root, "override", NULL, NULL);
    xmlNode *device = find_child(override, "device", "alias", alias);

    if (device) {
        xml_remove(xmlChildElementCount(override) > 1 ? device : override);
    }
}

/* --- The expander and its root port --- */

static bool
is_expander(const xmlNode *device)
{
    return is_bus(device) && strstr(xml_get(device, "model"), "expander-bus");
}

bool
domain_pci_has_expander(xmlNode *root)
{
    FOR_EACH_DEVICE (device, root) {
        if (is_expander(device)) {
            return true;
        }
    }
    return false;
}

static bool
is_own(xmlNode *device)
{
    return !strcmp(domain_pci_get_alias(device), DOMAIN_PCI_EXPANDER)
           || !strcmp(domain_pci_get_alias(device), DOMAIN_PCI_ROOT_PORT);
}

/* Returns how many bus numbers the firmware gives to the bridges behind the
 * controller with 'index'.  libvirt lists a bridge after its parent. */
static unsigned int
count_buses_behind(xmlNode *root, uint8_t index)
{
    bool is_behind[UINT8_MAX + 1] = { false };
    unsigned int n = 0;

    is_behind[index] = true;
    FOR_EACH_DEVICE (device, root) {
        const xmlNode *address = xml_child(device, "address");

        if (address && is_bus(device) && !is_expander(device)
            && !is_own(device)
            && is_behind[(uint8_t) get_number(address, "bus")]) {
            is_behind[(uint8_t) get_number(device, "index")] = true;
            n++;
        }
    }
    return n;
}

/* Returns a root of PCI buses that needs the number of the device's expander
 * or of its root port, or NULL. */
xmlNode *
domain_pci_find_bus_rival(xmlNode *root)
{
    FOR_EACH_DEVICE (device, root) {
        unsigned int first = get_number(xml_child(device, "target"), "busNr");

        if ((is_expander(device) || xml_has(device, "model", "pcie-root"))
            && !is_own(device) && first <= CARRIER_ROOT_PORT_BUS
            && first + count_buses_behind(root, get_number(device, "index"))
               >= CARRIER_EXPANDER_BUS) {
            return device;
        }
    }
    return NULL;
}

/* libvirt adds a controller for each index that only an address names. */
static unsigned int
get_free_index(xmlNode *root)
{
    unsigned int last = 0;

    FOR_EACH_DEVICE (device, root) {
        const xmlNode *address = xml_child(device, "address");
        unsigned int index = is_bus(device) ? get_number(device, "index")
                             : xml_has(address, "type", "pci")
                             ? get_number(address, "bus") : 0;

        last = index > last ? index : last;
    }
    return last + 1;
}

static xmlNode *
ensure_controller(xmlNode *root, const char *alias, const char *model)
{
    xmlNode *node = domain_pci_find(root, alias);

    if (!node) {
        unsigned int index = get_free_index(root);

        node = xml_add(xml_ensure(root, "devices"), NULL, NULL, "controller");
        xml_set(node, "type", "pci");
        set_number(node, "index", false, index);
        xml_set(node, "model", model);
        xml_set(xml_ensure(node, "alias"), "name", alias);
    }
    return node;
}

/* Writes the bridges of print.h, with the expander in 'slot'.  Returns the
 * root port's index. */
unsigned int
domain_pci_write_root_port(xmlNode *root, unsigned int slot)
{
    xmlNode *expander = ensure_controller(root, DOMAIN_PCI_EXPANDER,
                                          "pcie-expander-bus");
    xmlNode *port = ensure_controller(root, DOMAIN_PCI_ROOT_PORT,
                                      "pcie-root-port");

    set_number(xml_ensure(expander, "target"), "busNr", false,
               CARRIER_EXPANDER_BUS);
    domain_pci_set_address(expander, 0, slot);
    domain_pci_set_address(port, get_number(expander, "index"), 0);
    domain_pci_override(root, DOMAIN_PCI_ROOT_PORT, "slot", "unsigned",
                        PRINT_PHYSICAL_SLOT);
    domain_pci_override(root, DOMAIN_PCI_ROOT_PORT, "io-reserve", "unsigned",
                        "0");
    return get_number(port, "index");
}
